//! CountQueues (API key 20014), versions 0 to 0. Generated from `net/schema/count_queues.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's CountQueues request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct CountQueuesRequest {
        /// Every version.
        pub group_id: Str,
        /// Every version.
        pub partitions: Vec<CountedPartition>,
    }

    impl Default for CountQueuesRequest {
        fn default() -> Self {
            Self {
                group_id: Str::new(),
                partitions: Vec::new(),
            }
        }
    }

    impl Message for CountQueuesRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.group_id = r.string()?;
            r.array_into(&mut self.partitions, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { group_id, partitions } = self;
            w.string(group_id);
            w.array(partitions, |w, x| x.encode(w, v));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.group_id = s.string("group_id");
            m.partitions = (0..s.length("partitions")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the request: `CountedPartition`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct CountedPartition {
        /// Every version.
        pub topic_id: Uuid,
        /// Every version.
        pub index: i32,
    }

    impl Default for CountedPartition {
        fn default() -> Self {
            Self {
                topic_id: Uuid::ZERO,
                index: 0,
            }
        }
    }

    impl Message for CountedPartition {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.topic_id = r.uuid()?;
            self.index = r.i32()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { topic_id, index } = self;
            w.uuid(*topic_id);
            w.i32(*index);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.topic_id = s.uuid("topic_id");
            m.index = s.i32("index");
            m
        }
    }
}
pub use request::CountQueuesRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's CountQueues response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct CountQueuesResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub partitions: Vec<QueueCounts>,
    }

    impl Default for CountQueuesResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                partitions: Vec::new(),
            }
        }
    }

    impl Message for CountQueuesResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            r.array_into(&mut self.partitions, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code, partitions } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
            w.array(partitions, |w, x| x.encode(w, v));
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
            m.partitions = (0..s.length("partitions")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the response: `QueueCounts`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct QueueCounts {
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub unfinished: i64,
        /// Every version.
        pub accepted: i64,
        /// Every version.
        pub dead_lettered: i64,
        /// Every version.
        pub rejected: i64,
        /// Every version.
        pub exhausted: i64,
        /// Every version.
        pub removed: i64,
        /// Every version.
        pub compacted: i64,
        /// Every version.
        pub letters_dropped: i64,
        /// Every version.
        pub without_job: i64,
        /// Every version.
        pub has_unreported_loss: bool,
        /// Every version.
        pub is_compacted_ahead: bool,
        /// Every version.
        pub is_fetched: bool,
        /// Every version.
        pub is_neglected: bool,
    }

    impl Default for QueueCounts {
        fn default() -> Self {
            Self {
                error_code: 0,
                unfinished: 0,
                accepted: 0,
                dead_lettered: 0,
                rejected: 0,
                exhausted: 0,
                removed: 0,
                compacted: 0,
                letters_dropped: 0,
                without_job: 0,
                has_unreported_loss: false,
                is_compacted_ahead: false,
                is_fetched: false,
                is_neglected: false,
            }
        }
    }

    impl Message for QueueCounts {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.error_code = r.i16()?;
            self.unfinished = r.i64()?;
            self.accepted = r.i64()?;
            self.dead_lettered = r.i64()?;
            self.rejected = r.i64()?;
            self.exhausted = r.i64()?;
            self.removed = r.i64()?;
            self.compacted = r.i64()?;
            self.letters_dropped = r.i64()?;
            self.without_job = r.i64()?;
            self.has_unreported_loss = r.bool()?;
            self.is_compacted_ahead = r.bool()?;
            self.is_fetched = r.bool()?;
            self.is_neglected = r.bool()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { error_code, unfinished, accepted, dead_lettered, rejected, exhausted, removed, compacted, letters_dropped, without_job, has_unreported_loss, is_compacted_ahead, is_fetched, is_neglected } = self;
            w.i16(*error_code);
            w.i64(*unfinished);
            w.i64(*accepted);
            w.i64(*dead_lettered);
            w.i64(*rejected);
            w.i64(*exhausted);
            w.i64(*removed);
            w.i64(*compacted);
            w.i64(*letters_dropped);
            w.i64(*without_job);
            w.bool(*has_unreported_loss);
            w.bool(*is_compacted_ahead);
            w.bool(*is_fetched);
            w.bool(*is_neglected);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.error_code = s.i16("error_code");
            m.unfinished = s.i64("unfinished");
            m.accepted = s.i64("accepted");
            m.dead_lettered = s.i64("dead_lettered");
            m.rejected = s.i64("rejected");
            m.exhausted = s.i64("exhausted");
            m.removed = s.i64("removed");
            m.compacted = s.i64("compacted");
            m.letters_dropped = s.i64("letters_dropped");
            m.without_job = s.i64("without_job");
            m.has_unreported_loss = s.bool("has_unreported_loss");
            m.is_compacted_ahead = s.bool("is_compacted_ahead");
            m.is_fetched = s.bool("is_fetched");
            m.is_neglected = s.bool("is_neglected");
            m
        }
    }
}
pub use response::CountQueuesResponse;
