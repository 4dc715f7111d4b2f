//! DescribeTiers (API key 20004), versions 0 to 0. Generated from `net/schema/describe_tiers.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's DescribeTiers request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribeTiersRequest {
        /// Every version.
        pub topics: Option<Vec<Str>>,
    }

    impl Default for DescribeTiersRequest {
        fn default() -> Self {
            Self {
                topics: None,
            }
        }
    }

    impl Message for DescribeTiersRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.topics = r.nullable_array(|r| Ok(r.string()?))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { topics } = self;
            w.nullable_array(topics.as_deref(), |w, x| w.string(x));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.topics = if s.null("topics") { None } else { Some((0..s.length("topics")).map(|_| s.string("topics")).collect()) };
            m
        }
    }
}
pub use request::DescribeTiersRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's DescribeTiers response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribeTiersResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub error_message: Option<Str>,
        /// Every version.
        pub store_problem: Option<Str>,
        /// Every version.
        pub is_store_unchecked: bool,
        /// Every version.
        pub restore_point_timestamp: i64,
        /// Every version.
        pub restore_point_problem: Option<Str>,
        /// Every version.
        pub topics: Vec<DescribedTierTopic>,
    }

    impl Default for DescribeTiersResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                error_message: None,
                store_problem: None,
                is_store_unchecked: false,
                restore_point_timestamp: -1,
                restore_point_problem: None,
                topics: Vec::new(),
            }
        }
    }

    impl Message for DescribeTiersResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            self.error_message = r.nullable_string()?;
            self.store_problem = r.nullable_string()?;
            self.is_store_unchecked = r.bool()?;
            self.restore_point_timestamp = r.i64()?;
            self.restore_point_problem = r.nullable_string()?;
            r.array_into(&mut self.topics, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code, error_message, store_problem, is_store_unchecked, restore_point_timestamp, restore_point_problem, topics } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
            w.nullable_string(error_message.as_deref());
            w.nullable_string(store_problem.as_deref());
            w.bool(*is_store_unchecked);
            w.i64(*restore_point_timestamp);
            w.nullable_string(restore_point_problem.as_deref());
            w.array(topics, |w, x| x.encode(w, v));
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
            m.store_problem = if s.null("store_problem") { None } else { Some(s.string("store_problem")) };
            m.is_store_unchecked = s.bool("is_store_unchecked");
            m.restore_point_timestamp = s.i64("restore_point_timestamp");
            m.restore_point_problem = if s.null("restore_point_problem") { None } else { Some(s.string("restore_point_problem")) };
            m.topics = (0..s.length("topics")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the response: `DescribedTierTopic`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribedTierTopic {
        /// Every version.
        pub name: Str,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub partitions: Vec<DescribedTierPartition>,
    }

    impl Default for DescribedTierTopic {
        fn default() -> Self {
            Self {
                name: Str::new(),
                error_code: 0,
                partitions: Vec::new(),
            }
        }
    }

    impl Message for DescribedTierTopic {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.name = r.string()?;
            self.error_code = r.i16()?;
            r.array_into(&mut self.partitions, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { name, error_code, partitions } = self;
            w.string(name);
            w.i16(*error_code);
            w.array(partitions, |w, x| x.encode(w, v));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.name = s.string("name");
            m.error_code = s.i16("error_code");
            m.partitions = (0..s.length("partitions")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the response: `DescribedTierPartition`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribedTierPartition {
        /// Every version.
        pub index: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub local_start_offset: i64,
        /// Every version.
        pub uploaded_end_offset: i64,
        /// Every version.
        pub local_bytes: i64,
        /// Every version.
        pub remote_bytes: i64,
        /// Every version.
        pub remote_segments: i64,
        /// Every version.
        pub oldest_pending_timestamp: i64,
        /// Every version.
        pub problem: Option<Str>,
    }

    impl Default for DescribedTierPartition {
        fn default() -> Self {
            Self {
                index: 0,
                error_code: 0,
                local_start_offset: -1,
                uploaded_end_offset: -1,
                local_bytes: -1,
                remote_bytes: -1,
                remote_segments: -1,
                oldest_pending_timestamp: -1,
                problem: None,
            }
        }
    }

    impl Message for DescribedTierPartition {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.index = r.i32()?;
            self.error_code = r.i16()?;
            self.local_start_offset = r.i64()?;
            self.uploaded_end_offset = r.i64()?;
            self.local_bytes = r.i64()?;
            self.remote_bytes = r.i64()?;
            self.remote_segments = r.i64()?;
            self.oldest_pending_timestamp = r.i64()?;
            self.problem = r.nullable_string()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { index, error_code, local_start_offset, uploaded_end_offset, local_bytes, remote_bytes, remote_segments, oldest_pending_timestamp, problem } = self;
            w.i32(*index);
            w.i16(*error_code);
            w.i64(*local_start_offset);
            w.i64(*uploaded_end_offset);
            w.i64(*local_bytes);
            w.i64(*remote_bytes);
            w.i64(*remote_segments);
            w.i64(*oldest_pending_timestamp);
            w.nullable_string(problem.as_deref());
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.index = s.i32("index");
            m.error_code = s.i16("error_code");
            m.local_start_offset = s.i64("local_start_offset");
            m.uploaded_end_offset = s.i64("uploaded_end_offset");
            m.local_bytes = s.i64("local_bytes");
            m.remote_bytes = s.i64("remote_bytes");
            m.remote_segments = s.i64("remote_segments");
            m.oldest_pending_timestamp = s.i64("oldest_pending_timestamp");
            m.problem = if s.null("problem") { None } else { Some(s.string("problem")) };
            m
        }
    }
}
pub use response::DescribeTiersResponse;
