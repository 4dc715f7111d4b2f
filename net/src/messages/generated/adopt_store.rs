//! AdoptStore (API key 20012), versions 0 to 0. Generated from `net/schema/adopt_store.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's AdoptStore request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct AdoptStoreRequest {
        /// Every version.
        pub take_over: bool,
    }

    impl Default for AdoptStoreRequest {
        fn default() -> Self {
            Self {
                take_over: false,
            }
        }
    }

    impl Message for AdoptStoreRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.take_over = r.bool()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { take_over } = self;
            w.bool(*take_over);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.take_over = s.bool("take_over");
            m
        }
    }
}
pub use request::AdoptStoreRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's AdoptStore response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct AdoptStoreResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub error_message: Option<Str>,
        /// Every version.
        pub notes: Vec<Str>,
    }

    impl Default for AdoptStoreResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                error_message: None,
                notes: Vec::new(),
            }
        }
    }

    impl Message for AdoptStoreResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            self.error_message = r.nullable_string()?;
            r.array_into(&mut self.notes, |r, x| { *x = r.string()?; Ok(()) })?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code, error_message, notes } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
            w.nullable_string(error_message.as_deref());
            w.array(notes, |w, x| w.string(x));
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
            m.notes = (0..s.length("notes")).map(|_| s.string("notes")).collect();
            m
        }
    }
}
pub use response::AdoptStoreResponse;
