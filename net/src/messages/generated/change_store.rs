//! ChangeStore (API key 20010), versions 0 to 0. Generated from `net/schema/change_store.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's ChangeStore request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct ChangeStoreRequest {
        /// Every version.
        pub broker_id: i32,
        /// Every version.
        pub change: Bytes,
    }

    impl Default for ChangeStoreRequest {
        fn default() -> Self {
            Self {
                broker_id: 0,
                change: Bytes::new(),
            }
        }
    }

    impl Message for ChangeStoreRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.broker_id = r.i32()?;
            self.change = r.bytes()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { broker_id, change } = self;
            w.i32(*broker_id);
            w.bytes(change);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.broker_id = s.i32("broker_id");
            m.change = s.bytes("change");
            m
        }
    }
}
pub use request::ChangeStoreRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's ChangeStore response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct ChangeStoreResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub error_message: Option<Str>,
    }

    impl Default for ChangeStoreResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                error_message: None,
            }
        }
    }

    impl Message for ChangeStoreResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            self.error_message = r.nullable_string()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code, error_message } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
            w.nullable_string(error_message.as_deref());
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
            m
        }
    }
}
pub use response::ChangeStoreResponse;
