//! AbandonPartitions (API key 20009), versions 0 to 0. Generated from `net/schema/abandon_partitions.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's AbandonPartitions request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct AbandonPartitionsRequest {
        /// Every version.
        pub partitions: Option<Vec<LostPartition>>,
    }

    impl Default for AbandonPartitionsRequest {
        fn default() -> Self {
            Self {
                partitions: Some(Vec::new()),
            }
        }
    }

    impl Message for AbandonPartitionsRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.partitions = r.nullable_array(|r| Ok(Message::decode(r, v)?))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { partitions } = self;
            w.nullable_array(partitions.as_deref(), |w, x| x.encode(w, v));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.partitions = if s.null("partitions") { None } else { Some((0..s.length("partitions")).map(|_| Message::sample(s, v)).collect()) };
            m
        }
    }

    /// A part of the request: `LostPartition`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct LostPartition {
        /// Every version.
        pub topic: Str,
        /// Every version.
        pub index: i32,
    }

    impl Default for LostPartition {
        fn default() -> Self {
            Self {
                topic: Str::new(),
                index: 0,
            }
        }
    }

    impl Message for LostPartition {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.topic = r.string()?;
            self.index = r.i32()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { topic, index } = self;
            w.string(topic);
            w.i32(*index);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.topic = s.string("topic");
            m.index = s.i32("index");
            m
        }
    }
}
pub use request::AbandonPartitionsRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's AbandonPartitions response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct AbandonPartitionsResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub error_message: Option<Str>,
        /// Every version.
        pub partitions: Vec<AbandonedPartition>,
    }

    impl Default for AbandonPartitionsResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                error_message: None,
                partitions: Vec::new(),
            }
        }
    }

    impl Message for AbandonPartitionsResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            self.error_message = r.nullable_string()?;
            r.array_into(&mut self.partitions, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code, error_message, partitions } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
            w.nullable_string(error_message.as_deref());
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
            m.error_message = if s.null("error_message") { None } else { Some(s.string("error_message")) };
            m.partitions = (0..s.length("partitions")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the response: `AbandonedPartition`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct AbandonedPartition {
        /// Every version.
        pub topic: Str,
        /// Every version.
        pub index: i32,
    }

    impl Default for AbandonedPartition {
        fn default() -> Self {
            Self {
                topic: Str::new(),
                index: 0,
            }
        }
    }

    impl Message for AbandonedPartition {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.topic = r.string()?;
            self.index = r.i32()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { topic, index } = self;
            w.string(topic);
            w.i32(*index);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.topic = s.string("topic");
            m.index = s.i32("index");
            m
        }
    }
}
pub use response::AbandonPartitionsResponse;
