//! DescribeHealth (API key 20007), versions 0 to 0. Generated from `net/schema/describe_health.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's DescribeHealth request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribeHealthRequest {
        /// Every version.
        pub include_replicas: bool,
    }

    impl Default for DescribeHealthRequest {
        fn default() -> Self {
            Self {
                include_replicas: false,
            }
        }
    }

    impl Message for DescribeHealthRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.include_replicas = r.bool()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { include_replicas } = self;
            w.bool(*include_replicas);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.include_replicas = s.bool("include_replicas");
            m
        }
    }
}
pub use request::DescribeHealthRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's DescribeHealth response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribeHealthResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub description: Bytes,
    }

    impl Default for DescribeHealthResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                description: Bytes::new(),
            }
        }
    }

    impl Message for DescribeHealthResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            self.description = r.bytes()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code, description } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
            w.bytes(description);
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
            m.description = s.bytes("description");
            m
        }
    }
}
pub use response::DescribeHealthResponse;
