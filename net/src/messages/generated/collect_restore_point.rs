//! CollectRestorePoint (API key 20005), versions 0 to 0. Generated from `net/schema/collect_restore_point.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's CollectRestorePoint request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct CollectRestorePointRequest {
        /// Every version.
        pub round: i64,
        /// Every version.
        pub step: i8,
    }

    impl Default for CollectRestorePointRequest {
        fn default() -> Self {
            Self {
                round: 0,
                step: 0,
            }
        }
    }

    impl Message for CollectRestorePointRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.round = r.i64()?;
            self.step = r.i8()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { round, step } = self;
            w.i64(*round);
            w.i8(*step);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.round = s.i64("round");
            m.step = s.i8("step");
            m
        }
    }
}
pub use request::CollectRestorePointRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's CollectRestorePoint response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct CollectRestorePointResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub error_message: Option<Str>,
        /// Every version.
        pub coordinators: Vec<LedCoordinator>,
        /// Every version.
        pub positions: Bytes,
    }

    impl Default for CollectRestorePointResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                error_message: None,
                coordinators: Vec::new(),
                positions: Bytes::new(),
            }
        }
    }

    impl Message for CollectRestorePointResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            self.error_message = r.nullable_string()?;
            r.array_into(&mut self.coordinators, |r, x| x.read(r, v))?;
            self.positions = r.bytes()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code, error_message, coordinators, positions } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
            w.nullable_string(error_message.as_deref());
            w.array(coordinators, |w, x| x.encode(w, v));
            w.bytes(positions);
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
            m.coordinators = (0..s.length("coordinators")).map(|_| Message::sample(s, v)).collect();
            m.positions = s.bytes("positions");
            m
        }
    }

    /// A part of the response: `LedCoordinator`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct LedCoordinator {
        /// Every version.
        pub topic: Str,
        /// Every version.
        pub index: i32,
        /// Every version.
        pub leader_epoch: i32,
    }

    impl Default for LedCoordinator {
        fn default() -> Self {
            Self {
                topic: Str::new(),
                index: 0,
                leader_epoch: 0,
            }
        }
    }

    impl Message for LedCoordinator {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.topic = r.string()?;
            self.index = r.i32()?;
            self.leader_epoch = r.i32()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { topic, index, leader_epoch } = self;
            w.string(topic);
            w.i32(*index);
            w.i32(*leader_epoch);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.topic = s.string("topic");
            m.index = s.i32("index");
            m.leader_epoch = s.i32("leader_epoch");
            m
        }
    }
}
pub use response::CollectRestorePointResponse;
