//! BrokerHeartbeat (API key 63), versions 0 to 2. Generated from `net/schema/broker_heartbeat.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's BrokerHeartbeat request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct BrokerHeartbeatRequest {
        /// Every version.
        pub broker_id: i32,
        /// Every version.
        pub broker_epoch: i64,
        /// Every version.
        pub current_metadata_offset: i64,
        /// Every version.
        pub want_fence: bool,
        /// Every version.
        pub want_shut_down: bool,
        /// Version 1 and later, tag 0.
        pub offline_log_dirs: Vec<Uuid>,
        /// Version 2 and later, tag 1.
        pub cordoned_log_dirs: Option<Vec<Uuid>>,
        /// Every version, tag 1000.
        pub wall_clock_ms: i64,
        /// Every version, tag 1001.
        pub round_trip_ms: i32,
        /// Every version, tag 1002.
        pub is_disk_full: bool,
        /// Every version, tag 1003.
        pub doubted_ms: i64,
        /// Every version, tag 1004.
        pub newest_kind: i32,
        /// Every version, tag 1005.
        pub retention: Option<Str>,
    }

    impl Default for BrokerHeartbeatRequest {
        fn default() -> Self {
            Self {
                broker_id: 0,
                broker_epoch: -1,
                current_metadata_offset: 0,
                want_fence: false,
                want_shut_down: false,
                offline_log_dirs: Vec::new(),
                cordoned_log_dirs: None,
                wall_clock_ms: -1,
                round_trip_ms: -1,
                is_disk_full: false,
                doubted_ms: 0,
                newest_kind: 0,
                retention: None,
            }
        }
    }

    impl Message for BrokerHeartbeatRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.offline_log_dirs.clear();
            self.cordoned_log_dirs = None;
            self.wall_clock_ms = -1;
            self.round_trip_ms = -1;
            self.is_disk_full = false;
            self.doubted_ms = 0;
            self.newest_kind = 0;
            self.retention = None;
            self.broker_id = r.i32()?;
            self.broker_epoch = r.i64()?;
            self.current_metadata_offset = r.i64()?;
            self.want_fence = r.bool()?;
            self.want_shut_down = r.bool()?;
            r.tagged(|tag, r| {
                match tag {
                    0 if 1 <= v => r.array_into(&mut self.offline_log_dirs, |r, x| { *x = r.uuid()?; Ok(()) })?,
                    1 if 2 <= v => self.cordoned_log_dirs = r.nullable_array(|r| Ok(r.uuid()?))?,
                    1000 => self.wall_clock_ms = r.i64()?,
                    1001 => self.round_trip_ms = r.i32()?,
                    1002 => self.is_disk_full = r.bool()?,
                    1003 => self.doubted_ms = r.i64()?,
                    1004 => self.newest_kind = r.i32()?,
                    1005 => self.retention = r.nullable_string()?,
                    _ => return Ok(false),
                }
                Ok(true)
            })
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { broker_id, broker_epoch, current_metadata_offset, want_fence, want_shut_down, offline_log_dirs, cordoned_log_dirs, wall_clock_ms, round_trip_ms, is_disk_full, doubted_ms, newest_kind, retention } = self;
            w.i32(*broker_id);
            w.i64(*broker_epoch);
            w.i64(*current_metadata_offset);
            w.bool(*want_fence);
            w.bool(*want_shut_down);
            let _ = offline_log_dirs;
            let _ = cordoned_log_dirs;
            let _ = wall_clock_ms;
            let _ = round_trip_ms;
            let _ = is_disk_full;
            let _ = doubted_ms;
            let _ = newest_kind;
            let _ = retention;
            w.tagged(|tags| {
                if 1 <= v && !offline_log_dirs.is_empty() { tags.put(0, |w| w.array(offline_log_dirs, |w, x| w.uuid(*x))); }
                if 2 <= v && *cordoned_log_dirs != None { tags.put(1, |w| w.nullable_array(cordoned_log_dirs.as_deref(), |w, x| w.uuid(*x))); }
                if *wall_clock_ms != -1 { tags.put(1000, |w| w.i64(*wall_clock_ms)); }
                if *round_trip_ms != -1 { tags.put(1001, |w| w.i32(*round_trip_ms)); }
                if *is_disk_full != false { tags.put(1002, |w| w.bool(*is_disk_full)); }
                if *doubted_ms != 0 { tags.put(1003, |w| w.i64(*doubted_ms)); }
                if *newest_kind != 0 { tags.put(1004, |w| w.i32(*newest_kind)); }
                if *retention != None { tags.put(1005, |w| w.nullable_string(retention.as_deref())); }
            });
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.broker_id = s.i32("broker_id");
            m.broker_epoch = s.i64("broker_epoch");
            m.current_metadata_offset = s.i64("current_metadata_offset");
            m.want_fence = s.bool("want_fence");
            m.want_shut_down = s.bool("want_shut_down");
            if 1 <= v { m.offline_log_dirs = (0..s.length("offline_log_dirs")).map(|_| s.uuid("offline_log_dirs")).collect(); }
            if 2 <= v { m.cordoned_log_dirs = if s.null("cordoned_log_dirs") { None } else { Some((0..s.length("cordoned_log_dirs")).map(|_| s.uuid("cordoned_log_dirs")).collect()) }; }
            m.wall_clock_ms = s.i64("wall_clock_ms");
            m.round_trip_ms = s.i32("round_trip_ms");
            m.is_disk_full = s.bool("is_disk_full");
            m.doubted_ms = s.i64("doubted_ms");
            m.newest_kind = s.i32("newest_kind");
            m.retention = if s.null("retention") { None } else { Some(s.string("retention")) };
            m
        }
    }
}
pub use request::BrokerHeartbeatRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's BrokerHeartbeat response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct BrokerHeartbeatResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub is_caught_up: bool,
        /// Every version.
        pub is_fenced: bool,
        /// Every version.
        pub should_shut_down: bool,
        /// Every version, tag 1000.
        pub clock_skew_ms: i64,
        /// Every version, tag 1001.
        pub doubted_ms: i64,
    }

    impl Default for BrokerHeartbeatResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                is_caught_up: false,
                is_fenced: true,
                should_shut_down: false,
                clock_skew_ms: -9223372036854775808,
                doubted_ms: 0,
            }
        }
    }

    impl Message for BrokerHeartbeatResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.clock_skew_ms = -9223372036854775808;
            self.doubted_ms = 0;
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            self.is_caught_up = r.bool()?;
            self.is_fenced = r.bool()?;
            self.should_shut_down = r.bool()?;
            r.tagged(|tag, r| {
                match tag {
                    1000 => self.clock_skew_ms = r.i64()?,
                    1001 => self.doubted_ms = r.i64()?,
                    _ => return Ok(false),
                }
                Ok(true)
            })
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code, is_caught_up, is_fenced, should_shut_down, clock_skew_ms, doubted_ms } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
            w.bool(*is_caught_up);
            w.bool(*is_fenced);
            w.bool(*should_shut_down);
            let _ = clock_skew_ms;
            let _ = doubted_ms;
            w.tagged(|tags| {
                if *clock_skew_ms != -9223372036854775808 { tags.put(1000, |w| w.i64(*clock_skew_ms)); }
                if *doubted_ms != 0 { tags.put(1001, |w| w.i64(*doubted_ms)); }
            });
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
            m.is_caught_up = s.bool("is_caught_up");
            m.is_fenced = s.bool("is_fenced");
            m.should_shut_down = s.bool("should_shut_down");
            m.clock_skew_ms = s.i64("clock_skew_ms");
            m.doubted_ms = s.i64("doubted_ms");
            m
        }
    }
}
pub use response::BrokerHeartbeatResponse;
