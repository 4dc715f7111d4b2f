//! AcknowledgeLoss (API key 20008), versions 0 to 0. Generated from `net/schema/acknowledge_loss.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's AcknowledgeLoss request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct AcknowledgeLossRequest {
        /// Every version.
        pub id: Str,
        /// Every version.
        pub subject: Option<Str>,
    }

    impl Default for AcknowledgeLossRequest {
        fn default() -> Self {
            Self {
                id: Str::new(),
                subject: None,
            }
        }
    }

    impl Message for AcknowledgeLossRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.id = r.string()?;
            self.subject = r.nullable_string()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { id, subject } = self;
            w.string(id);
            w.nullable_string(subject.as_deref());
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.id = s.string("id");
            m.subject = if s.null("subject") { None } else { Some(s.string("subject")) };
            m
        }
    }
}
pub use request::AcknowledgeLossRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's AcknowledgeLoss response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct AcknowledgeLossResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub error_message: Option<Str>,
        /// Every version.
        pub subjects: Vec<Str>,
    }

    impl Default for AcknowledgeLossResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                error_message: None,
                subjects: Vec::new(),
            }
        }
    }

    impl Message for AcknowledgeLossResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            self.error_message = r.nullable_string()?;
            r.array_into(&mut self.subjects, |r, x| { *x = r.string()?; Ok(()) })?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code, error_message, subjects } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
            w.nullable_string(error_message.as_deref());
            w.array(subjects, |w, x| w.string(x));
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
            m.subjects = (0..s.length("subjects")).map(|_| s.string("subjects")).collect();
            m
        }
    }
}
pub use response::AcknowledgeLossResponse;
