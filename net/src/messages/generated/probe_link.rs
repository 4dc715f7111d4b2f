//! ProbeLink (API key 20002), versions 0 to 0. Generated from `net/schema/probe_link.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's ProbeLink request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct ProbeLinkRequest {
        /// Every version.
        pub link: Str,
        /// Every version.
        pub settings: Vec<ProbeSetting>,
        /// Every version.
        pub topic: Option<Str>,
        /// Every version.
        pub index: i32,
        /// Every version.
        pub offset: i64,
        /// Every version.
        pub max_bytes: i32,
    }

    impl Default for ProbeLinkRequest {
        fn default() -> Self {
            Self {
                link: Str::new(),
                settings: Vec::new(),
                topic: Some(Str::new()),
                index: 0,
                offset: 0,
                max_bytes: 0,
            }
        }
    }

    impl Message for ProbeLinkRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.link = r.string()?;
            r.array_into(&mut self.settings, |r, x| x.read(r, v))?;
            self.topic = r.nullable_string()?;
            self.index = r.i32()?;
            self.offset = r.i64()?;
            self.max_bytes = r.i32()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { link, settings, topic, index, offset, max_bytes } = self;
            w.string(link);
            w.array(settings, |w, x| x.encode(w, v));
            w.nullable_string(topic.as_deref());
            w.i32(*index);
            w.i64(*offset);
            w.i32(*max_bytes);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.link = s.string("link");
            m.settings = (0..s.length("settings")).map(|_| Message::sample(s, v)).collect();
            m.topic = if s.null("topic") { None } else { Some(s.string("topic")) };
            m.index = s.i32("index");
            m.offset = s.i64("offset");
            m.max_bytes = s.i32("max_bytes");
            m
        }
    }

    /// A part of the request: `ProbeSetting`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct ProbeSetting {
        /// Every version.
        pub name: Str,
        /// Every version.
        pub value: Bytes,
    }

    impl Default for ProbeSetting {
        fn default() -> Self {
            Self {
                name: Str::new(),
                value: Bytes::new(),
            }
        }
    }

    impl Message for ProbeSetting {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.name = r.string()?;
            self.value = r.bytes()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { name, value } = self;
            w.string(name);
            w.bytes(value);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.name = s.string("name");
            m.value = s.bytes("value");
            m
        }
    }
}
pub use request::ProbeLinkRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's ProbeLink response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct ProbeLinkResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub error_message: Option<Str>,
        /// Every version.
        pub topics: Vec<ProbedTopic>,
        /// Every version.
        pub comparison: Comparison,
        /// Every version, tag 0.
        pub survey: Bytes,
    }

    impl Default for ProbeLinkResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                error_message: Some(Str::new()),
                topics: Vec::new(),
                comparison: Comparison::default(),
                survey: Bytes::new(),
            }
        }
    }

    impl Message for ProbeLinkResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.survey = Bytes::new();
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            self.error_message = r.nullable_string()?;
            r.array_into(&mut self.topics, |r, x| x.read(r, v))?;
            self.comparison.read(r, v)?;
            r.tagged(|tag, r| {
                match tag {
                    0 => self.survey = r.bytes()?,
                    _ => return Ok(false),
                }
                Ok(true)
            })
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code, error_message, topics, comparison, survey } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
            w.nullable_string(error_message.as_deref());
            w.array(topics, |w, x| x.encode(w, v));
            comparison.encode(w, v);
            let _ = survey;
            w.tagged(|tags| {
                if *survey != Bytes::new() { tags.put(0, |w| w.bytes(survey)); }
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
            m.error_message = if s.null("error_message") { None } else { Some(s.string("error_message")) };
            m.topics = (0..s.length("topics")).map(|_| Message::sample(s, v)).collect();
            m.comparison = Message::sample(s, v);
            m.survey = s.bytes("survey");
            m
        }
    }

    /// A part of the response: `ProbedTopic`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct ProbedTopic {
        /// Every version.
        pub name: Str,
        /// Every version.
        pub id: Uuid,
        /// Every version.
        pub end_offsets: Vec<i64>,
        /// Every version.
        pub configs: Vec<ProbedConfig>,
    }

    impl Default for ProbedTopic {
        fn default() -> Self {
            Self {
                name: Str::new(),
                id: Uuid::ZERO,
                end_offsets: Vec::new(),
                configs: Vec::new(),
            }
        }
    }

    impl Message for ProbedTopic {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.name = r.string()?;
            self.id = r.uuid()?;
            r.array_into(&mut self.end_offsets, |r, x| { *x = r.i64()?; Ok(()) })?;
            r.array_into(&mut self.configs, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { name, id, end_offsets, configs } = self;
            w.string(name);
            w.uuid(*id);
            w.array(end_offsets, |w, x| w.i64(*x));
            w.array(configs, |w, x| x.encode(w, v));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.name = s.string("name");
            m.id = s.uuid("id");
            m.end_offsets = (0..s.length("end_offsets")).map(|_| s.i64("end_offsets")).collect();
            m.configs = (0..s.length("configs")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the response: `ProbedConfig`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct ProbedConfig {
        /// Every version.
        pub name: Str,
        /// Every version.
        pub value: Str,
    }

    impl Default for ProbedConfig {
        fn default() -> Self {
            Self {
                name: Str::new(),
                value: Str::new(),
            }
        }
    }

    impl Message for ProbedConfig {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.name = r.string()?;
            self.value = r.string()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { name, value } = self;
            w.string(name);
            w.string(value);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.name = s.string("name");
            m.value = s.string("value");
            m
        }
    }

    /// A part of the response: `Comparison`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct Comparison {
        /// Every version.
        pub first_offset: i64,
        /// Every version.
        pub end_offset: i64,
        /// Every version.
        pub next_offset: i64,
        /// Every version.
        pub records: i64,
        /// Every version.
        pub uncompared: i64,
        /// Every version.
        pub source_digest: i64,
        /// Every version.
        pub target_digest: i64,
        /// Every version.
        pub differs_at: i64,
    }

    impl Default for Comparison {
        fn default() -> Self {
            Self {
                first_offset: 0,
                end_offset: 0,
                next_offset: 0,
                records: 0,
                uncompared: 0,
                source_digest: 0,
                target_digest: 0,
                differs_at: 0,
            }
        }
    }

    impl Message for Comparison {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.first_offset = r.i64()?;
            self.end_offset = r.i64()?;
            self.next_offset = r.i64()?;
            self.records = r.i64()?;
            self.uncompared = r.i64()?;
            self.source_digest = r.i64()?;
            self.target_digest = r.i64()?;
            self.differs_at = r.i64()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { first_offset, end_offset, next_offset, records, uncompared, source_digest, target_digest, differs_at } = self;
            w.i64(*first_offset);
            w.i64(*end_offset);
            w.i64(*next_offset);
            w.i64(*records);
            w.i64(*uncompared);
            w.i64(*source_digest);
            w.i64(*target_digest);
            w.i64(*differs_at);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.first_offset = s.i64("first_offset");
            m.end_offset = s.i64("end_offset");
            m.next_offset = s.i64("next_offset");
            m.records = s.i64("records");
            m.uncompared = s.i64("uncompared");
            m.source_digest = s.i64("source_digest");
            m.target_digest = s.i64("target_digest");
            m.differs_at = s.i64("differs_at");
            m
        }
    }
}
pub use response::ProbeLinkResponse;
