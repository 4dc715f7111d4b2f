//! ReportHealth (API key 20006), versions 0 to 0. Generated from `net/schema/report_health.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's ReportHealth request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct ReportHealthRequest {
        /// Every version.
        pub broker_id: i32,
        /// Every version.
        pub report: Bytes,
    }

    impl Default for ReportHealthRequest {
        fn default() -> Self {
            Self {
                broker_id: 0,
                report: Bytes::new(),
            }
        }
    }

    impl Message for ReportHealthRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.broker_id = r.i32()?;
            self.report = r.bytes()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { broker_id, report } = self;
            w.i32(*broker_id);
            w.bytes(report);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.broker_id = s.i32("broker_id");
            m.report = s.bytes("report");
            m
        }
    }
}
pub use request::ReportHealthRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's ReportHealth response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct ReportHealthResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
    }

    impl Default for ReportHealthResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
            }
        }
    }

    impl Message for ReportHealthResponse {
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
pub use response::ReportHealthResponse;
