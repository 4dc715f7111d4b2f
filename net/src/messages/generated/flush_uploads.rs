//! FlushUploads (API key 20013), versions 0 to 0. Generated from `net/schema/flush_uploads.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's FlushUploads request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct FlushUploadsRequest {
        /// Every version.
        pub topic_ids: Vec<Uuid>,
    }

    impl Default for FlushUploadsRequest {
        fn default() -> Self {
            Self {
                topic_ids: Vec::new(),
            }
        }
    }

    impl Message for FlushUploadsRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            r.array_into(&mut self.topic_ids, |r, x| { *x = r.uuid()?; Ok(()) })?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { topic_ids } = self;
            w.array(topic_ids, |w, x| w.uuid(*x));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.topic_ids = (0..s.length("topic_ids")).map(|_| s.uuid("topic_ids")).collect();
            m
        }
    }
}
pub use request::FlushUploadsRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's FlushUploads response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct FlushUploadsResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
    }

    impl Default for FlushUploadsResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
            }
        }
    }

    impl Message for FlushUploadsResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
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
            m
        }
    }
}
pub use response::FlushUploadsResponse;
