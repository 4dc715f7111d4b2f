//! DescribeQueues (API key 20003), versions 0 to 0. Generated from `net/schema/describe_queues.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's DescribeQueues request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribeQueuesRequest {
        /// Every version.
        pub group_id: Str,
        /// Every version.
        pub topics: Option<Vec<QueueTopic>>,
    }

    impl Default for DescribeQueuesRequest {
        fn default() -> Self {
            Self {
                group_id: Str::new(),
                topics: None,
            }
        }
    }

    impl Message for DescribeQueuesRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.group_id = r.string()?;
            self.topics = r.nullable_array(|r| Ok(Message::decode(r, v)?))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { group_id, topics } = self;
            w.string(group_id);
            w.nullable_array(topics.as_deref(), |w, x| x.encode(w, v));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.group_id = s.string("group_id");
            m.topics = if s.null("topics") { None } else { Some((0..s.length("topics")).map(|_| Message::sample(s, v)).collect()) };
            m
        }
    }

    /// A part of the request: `QueueTopic`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct QueueTopic {
        /// Every version.
        pub name: Str,
        /// Every version.
        pub partitions: Option<Vec<i32>>,
    }

    impl Default for QueueTopic {
        fn default() -> Self {
            Self {
                name: Str::new(),
                partitions: None,
            }
        }
    }

    impl Message for QueueTopic {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.name = r.string()?;
            self.partitions = r.nullable_array(|r| Ok(r.i32()?))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { name, partitions } = self;
            w.string(name);
            w.nullable_array(partitions.as_deref(), |w, x| w.i32(*x));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.name = s.string("name");
            m.partitions = if s.null("partitions") { None } else { Some((0..s.length("partitions")).map(|_| s.i32("partitions")).collect()) };
            m
        }
    }
}
pub use request::DescribeQueuesRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's DescribeQueues response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribeQueuesResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub error_message: Option<Str>,
        /// Every version.
        pub topics: Vec<DescribedQueueTopic>,
    }

    impl Default for DescribeQueuesResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                error_message: None,
                topics: Vec::new(),
            }
        }
    }

    impl Message for DescribeQueuesResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            self.error_message = r.nullable_string()?;
            r.array_into(&mut self.topics, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code, error_message, topics } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
            w.nullable_string(error_message.as_deref());
            w.array(topics, |w, x| x.encode(w, v));
            w.no_tags();
        }

        fn throttle(&mut self, ms: i32) {
            self.throttle_time_ms = ms;
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.throttle_time_ms = s.i32("throttle_time_ms");
            m.error_code = s.i16("error_code");
            m.error_message = if s.null("error_message") { None } else { Some(s.string("error_message")) };
            m.topics = (0..s.length("topics")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the response: `DescribedQueueTopic`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribedQueueTopic {
        /// Every version.
        pub name: Str,
        /// Every version.
        pub topic_id: Uuid,
        /// Every version.
        pub partitions: Vec<DescribedQueuePartition>,
    }

    impl Default for DescribedQueueTopic {
        fn default() -> Self {
            Self {
                name: Str::new(),
                topic_id: Uuid::ZERO,
                partitions: Vec::new(),
            }
        }
    }

    impl Message for DescribedQueueTopic {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.name = r.string()?;
            self.topic_id = r.uuid()?;
            r.array_into(&mut self.partitions, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { name, topic_id, partitions } = self;
            w.string(name);
            w.uuid(*topic_id);
            w.array(partitions, |w, x| x.encode(w, v));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.name = s.string("name");
            m.topic_id = s.uuid("topic_id");
            m.partitions = (0..s.length("partitions")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the response: `DescribedQueuePartition`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribedQueuePartition {
        /// Every version.
        pub index: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub error_message: Option<Str>,
        /// Every version.
        pub start_offset: i64,
        /// Every version.
        pub in_flight: i64,
        /// Every version.
        pub awaiting_retry: i64,
        /// Every version.
        pub redelivered: i64,
        /// Every version.
        pub not_due: i64,
        /// Every version.
        pub archiving: i64,
        /// Every version.
        pub dead_letter_error: Option<Str>,
        /// Every version.
        pub oldest_timestamp: i64,
        /// Every version.
        pub removed_unfinished: i64,
        /// Every version.
        pub next_due_timestamp: i64,
        /// Every version.
        pub invalid_due_times: i64,
        /// Every version.
        pub due_beyond_retention: i64,
        /// Every version.
        pub limit_reached: Option<Str>,
        /// Every version, tag 0.
        pub is_ordered: bool,
        /// Every version, tag 1.
        pub waiting_for_key: i64,
        /// Every version, tag 2.
        pub blocked: i64,
        /// Every version, tag 3.
        pub blocked_offsets: Vec<i64>,
    }

    impl Default for DescribedQueuePartition {
        fn default() -> Self {
            Self {
                index: 0,
                error_code: 0,
                error_message: None,
                start_offset: -1,
                in_flight: 0,
                awaiting_retry: 0,
                redelivered: 0,
                not_due: 0,
                archiving: 0,
                dead_letter_error: None,
                oldest_timestamp: -1,
                removed_unfinished: 0,
                next_due_timestamp: -1,
                invalid_due_times: 0,
                due_beyond_retention: 0,
                limit_reached: None,
                is_ordered: false,
                waiting_for_key: 0,
                blocked: 0,
                blocked_offsets: Vec::new(),
            }
        }
    }

    impl Message for DescribedQueuePartition {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.is_ordered = false;
            self.waiting_for_key = 0;
            self.blocked = 0;
            self.blocked_offsets.clear();
            self.index = r.i32()?;
            self.error_code = r.i16()?;
            self.error_message = r.nullable_string()?;
            self.start_offset = r.i64()?;
            self.in_flight = r.i64()?;
            self.awaiting_retry = r.i64()?;
            self.redelivered = r.i64()?;
            self.not_due = r.i64()?;
            self.archiving = r.i64()?;
            self.dead_letter_error = r.nullable_string()?;
            self.oldest_timestamp = r.i64()?;
            self.removed_unfinished = r.i64()?;
            self.next_due_timestamp = r.i64()?;
            self.invalid_due_times = r.i64()?;
            self.due_beyond_retention = r.i64()?;
            self.limit_reached = r.nullable_string()?;
            r.tagged(|tag, r| {
                match tag {
                    0 => self.is_ordered = r.bool()?,
                    1 => self.waiting_for_key = r.i64()?,
                    2 => self.blocked = r.i64()?,
                    3 => r.array_into(&mut self.blocked_offsets, |r, x| { *x = r.i64()?; Ok(()) })?,
                    _ => return Ok(false),
                }
                Ok(true)
            })
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { index, error_code, error_message, start_offset, in_flight, awaiting_retry, redelivered, not_due, archiving, dead_letter_error, oldest_timestamp, removed_unfinished, next_due_timestamp, invalid_due_times, due_beyond_retention, limit_reached, is_ordered, waiting_for_key, blocked, blocked_offsets } = self;
            w.i32(*index);
            w.i16(*error_code);
            w.nullable_string(error_message.as_deref());
            w.i64(*start_offset);
            w.i64(*in_flight);
            w.i64(*awaiting_retry);
            w.i64(*redelivered);
            w.i64(*not_due);
            w.i64(*archiving);
            w.nullable_string(dead_letter_error.as_deref());
            w.i64(*oldest_timestamp);
            w.i64(*removed_unfinished);
            w.i64(*next_due_timestamp);
            w.i64(*invalid_due_times);
            w.i64(*due_beyond_retention);
            w.nullable_string(limit_reached.as_deref());
            let _ = is_ordered;
            let _ = waiting_for_key;
            let _ = blocked;
            let _ = blocked_offsets;
            w.tagged(|tags| {
                if *is_ordered != false { tags.put(0, |w| w.bool(*is_ordered)); }
                if *waiting_for_key != 0 { tags.put(1, |w| w.i64(*waiting_for_key)); }
                if *blocked != 0 { tags.put(2, |w| w.i64(*blocked)); }
                if !blocked_offsets.is_empty() { tags.put(3, |w| w.array(blocked_offsets, |w, x| w.i64(*x))); }
            });
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.index = s.i32("index");
            m.error_code = s.i16("error_code");
            m.error_message = if s.null("error_message") { None } else { Some(s.string("error_message")) };
            m.start_offset = s.i64("start_offset");
            m.in_flight = s.i64("in_flight");
            m.awaiting_retry = s.i64("awaiting_retry");
            m.redelivered = s.i64("redelivered");
            m.not_due = s.i64("not_due");
            m.archiving = s.i64("archiving");
            m.dead_letter_error = if s.null("dead_letter_error") { None } else { Some(s.string("dead_letter_error")) };
            m.oldest_timestamp = s.i64("oldest_timestamp");
            m.removed_unfinished = s.i64("removed_unfinished");
            m.next_due_timestamp = s.i64("next_due_timestamp");
            m.invalid_due_times = s.i64("invalid_due_times");
            m.due_beyond_retention = s.i64("due_beyond_retention");
            m.limit_reached = if s.null("limit_reached") { None } else { Some(s.string("limit_reached")) };
            m.is_ordered = s.bool("is_ordered");
            m.waiting_for_key = s.i64("waiting_for_key");
            m.blocked = s.i64("blocked");
            m.blocked_offsets = (0..s.length("blocked_offsets")).map(|_| s.i64("blocked_offsets")).collect();
            m
        }
    }
}
pub use response::DescribeQueuesResponse;
