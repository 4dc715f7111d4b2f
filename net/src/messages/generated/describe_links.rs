//! DescribeLinks (API key 20001), versions 0 to 0. Generated from `net/schema/describe_links.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's DescribeLinks request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribeLinksRequest {
        /// Every version.
        pub link: Option<Str>,
        /// Every version.
        pub copies_groups: bool,
    }

    impl Default for DescribeLinksRequest {
        fn default() -> Self {
            Self {
                link: Some(Str::new()),
                copies_groups: false,
            }
        }
    }

    impl Message for DescribeLinksRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.link = r.nullable_string()?;
            self.copies_groups = r.bool()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { link, copies_groups } = self;
            w.nullable_string(link.as_deref());
            w.bool(*copies_groups);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.link = if s.null("link") { None } else { Some(s.string("link")) };
            m.copies_groups = s.bool("copies_groups");
            m
        }
    }
}
pub use request::DescribeLinksRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's DescribeLinks response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribeLinksResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub links: Vec<DescribedLink>,
    }

    impl Default for DescribeLinksResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                links: Vec::new(),
            }
        }
    }

    impl Message for DescribeLinksResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            r.array_into(&mut self.links, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code, links } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
            w.array(links, |w, x| x.encode(w, v));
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
            m.links = (0..s.length("links")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the response: `DescribedLink`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribedLink {
        /// Every version.
        pub name: Str,
        /// Every version.
        pub source: Str,
        /// Every version.
        pub problems: Vec<Str>,
        /// Every version.
        pub source_groups: i32,
        /// Every version.
        pub copied_groups: i32,
        /// Every version.
        pub topics: Vec<DescribedLinkTopic>,
        /// Every version.
        pub partitions: Vec<DescribedLinkPartition>,
    }

    impl Default for DescribedLink {
        fn default() -> Self {
            Self {
                name: Str::new(),
                source: Str::new(),
                problems: Vec::new(),
                source_groups: 0,
                copied_groups: 0,
                topics: Vec::new(),
                partitions: Vec::new(),
            }
        }
    }

    impl Message for DescribedLink {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.name = r.string()?;
            self.source = r.string()?;
            r.array_into(&mut self.problems, |r, x| { *x = r.string()?; Ok(()) })?;
            self.source_groups = r.i32()?;
            self.copied_groups = r.i32()?;
            r.array_into(&mut self.topics, |r, x| x.read(r, v))?;
            r.array_into(&mut self.partitions, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { name, source, problems, source_groups, copied_groups, topics, partitions } = self;
            w.string(name);
            w.string(source);
            w.array(problems, |w, x| w.string(x));
            w.i32(*source_groups);
            w.i32(*copied_groups);
            w.array(topics, |w, x| x.encode(w, v));
            w.array(partitions, |w, x| x.encode(w, v));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.name = s.string("name");
            m.source = s.string("source");
            m.problems = (0..s.length("problems")).map(|_| s.string("problems")).collect();
            m.source_groups = s.i32("source_groups");
            m.copied_groups = s.i32("copied_groups");
            m.topics = (0..s.length("topics")).map(|_| Message::sample(s, v)).collect();
            m.partitions = (0..s.length("partitions")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the response: `DescribedLinkTopic`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribedLinkTopic {
        /// Every version.
        pub name: Str,
        /// Every version.
        pub partition_count: i32,
        /// Every version.
        pub is_promoted: bool,
    }

    impl Default for DescribedLinkTopic {
        fn default() -> Self {
            Self {
                name: Str::new(),
                partition_count: 0,
                is_promoted: false,
            }
        }
    }

    impl Message for DescribedLinkTopic {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.name = r.string()?;
            self.partition_count = r.i32()?;
            self.is_promoted = r.bool()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { name, partition_count, is_promoted } = self;
            w.string(name);
            w.i32(*partition_count);
            w.bool(*is_promoted);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.name = s.string("name");
            m.partition_count = s.i32("partition_count");
            m.is_promoted = s.bool("is_promoted");
            m
        }
    }

    /// A part of the response: `DescribedLinkPartition`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribedLinkPartition {
        /// Every version.
        pub topic: Str,
        /// Every version.
        pub index: i32,
        /// Every version.
        pub leader_epoch: i32,
        /// Every version.
        pub state: i8,
        /// Every version.
        pub problem: Str,
        /// Every version.
        pub end_offset: i64,
        /// Every version.
        pub source_end_offset: i64,
        /// Every version.
        pub lag_ms: i64,
        /// Every version.
        pub open_since: i64,
        /// Every version.
        pub copied_bytes: i64,
    }

    impl Default for DescribedLinkPartition {
        fn default() -> Self {
            Self {
                topic: Str::new(),
                index: 0,
                leader_epoch: 0,
                state: 0,
                problem: Str::new(),
                end_offset: 0,
                source_end_offset: 0,
                lag_ms: 0,
                open_since: 0,
                copied_bytes: 0,
            }
        }
    }

    impl Message for DescribedLinkPartition {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.topic = r.string()?;
            self.index = r.i32()?;
            self.leader_epoch = r.i32()?;
            self.state = r.i8()?;
            self.problem = r.string()?;
            self.end_offset = r.i64()?;
            self.source_end_offset = r.i64()?;
            self.lag_ms = r.i64()?;
            self.open_since = r.i64()?;
            self.copied_bytes = r.i64()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { topic, index, leader_epoch, state, problem, end_offset, source_end_offset, lag_ms, open_since, copied_bytes } = self;
            w.string(topic);
            w.i32(*index);
            w.i32(*leader_epoch);
            w.i8(*state);
            w.string(problem);
            w.i64(*end_offset);
            w.i64(*source_end_offset);
            w.i64(*lag_ms);
            w.i64(*open_since);
            w.i64(*copied_bytes);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.topic = s.string("topic");
            m.index = s.i32("index");
            m.leader_epoch = s.i32("leader_epoch");
            m.state = s.i8("state");
            m.problem = s.string("problem");
            m.end_offset = s.i64("end_offset");
            m.source_end_offset = s.i64("source_end_offset");
            m.lag_ms = s.i64("lag_ms");
            m.open_since = s.i64("open_since");
            m.copied_bytes = s.i64("copied_bytes");
            m
        }
    }
}
pub use response::DescribeLinksResponse;
