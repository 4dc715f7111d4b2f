//! AttachHistory (API key 20011), versions 0 to 0. Generated from `net/schema/attach_history.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's AttachHistory request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct AttachHistoryRequest {
        /// Every version.
        pub topic: Str,
        /// Every version.
        pub create_as: Option<Str>,
        /// Every version.
        pub timestamp: i64,
        /// Every version.
        pub validate_only: bool,
    }

    impl Default for AttachHistoryRequest {
        fn default() -> Self {
            Self {
                topic: Str::new(),
                create_as: None,
                timestamp: -1,
                validate_only: false,
            }
        }
    }

    impl Message for AttachHistoryRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.topic = r.string()?;
            self.create_as = r.nullable_string()?;
            self.timestamp = r.i64()?;
            self.validate_only = r.bool()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { topic, create_as, timestamp, validate_only } = self;
            w.string(topic);
            w.nullable_string(create_as.as_deref());
            w.i64(*timestamp);
            w.bool(*validate_only);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.topic = s.string("topic");
            m.create_as = if s.null("create_as") { None } else { Some(s.string("create_as")) };
            m.timestamp = s.i64("timestamp");
            m.validate_only = s.bool("validate_only");
            m
        }
    }
}
pub use request::AttachHistoryRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's AttachHistory response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct AttachHistoryResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub error_message: Option<Str>,
        /// Every version.
        pub partitions: Vec<AttachedPartition>,
    }

    impl Default for AttachHistoryResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                error_message: None,
                partitions: Vec::new(),
            }
        }
    }

    impl Message for AttachHistoryResponse {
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

    /// A part of the response: `AttachedPartition`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct AttachedPartition {
        /// Every version.
        pub index: i32,
        /// Every version.
        pub start_offset: i64,
        /// Every version.
        pub end_offset: i64,
        /// Every version.
        pub problem: Option<Str>,
    }

    impl Default for AttachedPartition {
        fn default() -> Self {
            Self {
                index: 0,
                start_offset: 0,
                end_offset: 0,
                problem: None,
            }
        }
    }

    impl Message for AttachedPartition {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.index = r.i32()?;
            self.start_offset = r.i64()?;
            self.end_offset = r.i64()?;
            self.problem = r.nullable_string()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { index, start_offset, end_offset, problem } = self;
            w.i32(*index);
            w.i64(*start_offset);
            w.i64(*end_offset);
            w.nullable_string(problem.as_deref());
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.index = s.i32("index");
            m.start_offset = s.i64("start_offset");
            m.end_offset = s.i64("end_offset");
            m.problem = if s.null("problem") { None } else { Some(s.string("problem")) };
            m
        }
    }
}
pub use response::AttachHistoryResponse;
