//! ReadShareGroupStateSummary (API key 87), versions 0 to 1. Generated from `net/schema/read_share_group_state_summary.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's ReadShareGroupStateSummary request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct ReadShareGroupStateSummaryRequest {
        /// Every version.
        pub group_id: Str,
        /// Every version.
        pub topics: Vec<ReadStateSummaryData>,
    }

    impl Default for ReadShareGroupStateSummaryRequest {
        fn default() -> Self {
            Self {
                group_id: Str::new(),
                topics: Vec::new(),
            }
        }
    }

    impl Message for ReadShareGroupStateSummaryRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.group_id = r.string()?;
            r.array_into(&mut self.topics, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { group_id, topics } = self;
            w.string(group_id);
            w.array(topics, |w, x| x.encode(w, v));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.group_id = s.string("group_id");
            m.topics = (0..s.length("topics")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the request: `ReadStateSummaryData`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct ReadStateSummaryData {
        /// Every version.
        pub topic_id: Uuid,
        /// Every version.
        pub partitions: Vec<PartitionData>,
    }

    impl Default for ReadStateSummaryData {
        fn default() -> Self {
            Self {
                topic_id: Uuid::ZERO,
                partitions: Vec::new(),
            }
        }
    }

    impl Message for ReadStateSummaryData {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.topic_id = r.uuid()?;
            r.array_into(&mut self.partitions, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { topic_id, partitions } = self;
            w.uuid(*topic_id);
            w.array(partitions, |w, x| x.encode(w, v));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.topic_id = s.uuid("topic_id");
            m.partitions = (0..s.length("partitions")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the request: `PartitionData`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct PartitionData {
        /// Every version.
        pub partition: i32,
        /// Every version.
        pub leader_epoch: i32,
    }

    impl Default for PartitionData {
        fn default() -> Self {
            Self {
                partition: 0,
                leader_epoch: 0,
            }
        }
    }

    impl Message for PartitionData {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.partition = r.i32()?;
            self.leader_epoch = r.i32()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { partition, leader_epoch } = self;
            w.i32(*partition);
            w.i32(*leader_epoch);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.partition = s.i32("partition");
            m.leader_epoch = s.i32("leader_epoch");
            m
        }
    }
}
pub use request::ReadShareGroupStateSummaryRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's ReadShareGroupStateSummary response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct ReadShareGroupStateSummaryResponse {
        /// Every version.
        pub results: Vec<ReadStateSummaryResult>,
    }

    impl Default for ReadShareGroupStateSummaryResponse {
        fn default() -> Self {
            Self {
                results: Vec::new(),
            }
        }
    }

    impl Message for ReadShareGroupStateSummaryResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            r.array_into(&mut self.results, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { results } = self;
            w.array(results, |w, x| x.encode(w, v));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.results = (0..s.length("results")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the response: `ReadStateSummaryResult`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct ReadStateSummaryResult {
        /// Every version.
        pub topic_id: Uuid,
        /// Every version.
        pub partitions: Vec<PartitionResult>,
    }

    impl Default for ReadStateSummaryResult {
        fn default() -> Self {
            Self {
                topic_id: Uuid::ZERO,
                partitions: Vec::new(),
            }
        }
    }

    impl Message for ReadStateSummaryResult {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.topic_id = r.uuid()?;
            r.array_into(&mut self.partitions, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { topic_id, partitions } = self;
            w.uuid(*topic_id);
            w.array(partitions, |w, x| x.encode(w, v));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.topic_id = s.uuid("topic_id");
            m.partitions = (0..s.length("partitions")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the response: `PartitionResult`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct PartitionResult {
        /// Every version.
        pub partition: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub error_message: Option<Str>,
        /// Every version.
        pub state_epoch: i32,
        /// Every version.
        pub leader_epoch: i32,
        /// Every version.
        pub start_offset: i64,
        /// Version 1 and later.
        pub delivery_complete_count: i32,
    }

    impl Default for PartitionResult {
        fn default() -> Self {
            Self {
                partition: 0,
                error_code: 0,
                error_message: None,
                state_epoch: 0,
                leader_epoch: 0,
                start_offset: 0,
                delivery_complete_count: -1,
            }
        }
    }

    impl Message for PartitionResult {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.delivery_complete_count = -1;
            self.partition = r.i32()?;
            self.error_code = r.i16()?;
            self.error_message = r.nullable_string()?;
            self.state_epoch = r.i32()?;
            self.leader_epoch = r.i32()?;
            self.start_offset = r.i64()?;
            if 1 <= v { self.delivery_complete_count = r.i32()?; }
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { partition, error_code, error_message, state_epoch, leader_epoch, start_offset, delivery_complete_count } = self;
            w.i32(*partition);
            w.i16(*error_code);
            w.nullable_string(error_message.as_deref());
            w.i32(*state_epoch);
            w.i32(*leader_epoch);
            w.i64(*start_offset);
            if 1 <= v { w.i32(*delivery_complete_count); }
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.partition = s.i32("partition");
            m.error_code = s.i16("error_code");
            m.error_message = if s.null("error_message") { None } else { Some(s.string("error_message")) };
            m.state_epoch = s.i32("state_epoch");
            m.leader_epoch = s.i32("leader_epoch");
            m.start_offset = s.i64("start_offset");
            if 1 <= v { m.delivery_complete_count = s.i32("delivery_complete_count"); }
            m
        }
    }
}
pub use response::ReadShareGroupStateSummaryResponse;
