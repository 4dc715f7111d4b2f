//! AlterLink (API key 20000), versions 0 to 0. Generated from `net/schema/alter_link.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's AlterLink request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct AlterLinkRequest {
        /// Every version.
        pub link: Str,
        /// Every version.
        pub operation: i8,
        /// Every version.
        pub settings: Vec<LinkSetting>,
        /// Every version.
        pub topics: Vec<LinkTopic>,
        /// Every version.
        pub partitions: Vec<LinkPartition>,
    }

    impl Default for AlterLinkRequest {
        fn default() -> Self {
            Self {
                link: Str::new(),
                operation: 0,
                settings: Vec::new(),
                topics: Vec::new(),
                partitions: Vec::new(),
            }
        }
    }

    impl Message for AlterLinkRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.link = r.string()?;
            self.operation = r.i8()?;
            r.array_into(&mut self.settings, |r, x| x.read(r, v))?;
            r.array_into(&mut self.topics, |r, x| x.read(r, v))?;
            r.array_into(&mut self.partitions, |r, x| x.read(r, v))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { link, operation, settings, topics, partitions } = self;
            w.string(link);
            w.i8(*operation);
            w.array(settings, |w, x| x.encode(w, v));
            w.array(topics, |w, x| x.encode(w, v));
            w.array(partitions, |w, x| x.encode(w, v));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.link = s.string("link");
            m.operation = s.i8("operation");
            m.settings = (0..s.length("settings")).map(|_| Message::sample(s, v)).collect();
            m.topics = (0..s.length("topics")).map(|_| Message::sample(s, v)).collect();
            m.partitions = (0..s.length("partitions")).map(|_| Message::sample(s, v)).collect();
            m
        }
    }

    /// A part of the request: `LinkSetting`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct LinkSetting {
        /// Every version.
        pub name: Str,
        /// Every version.
        pub value: Bytes,
    }

    impl Default for LinkSetting {
        fn default() -> Self {
            Self {
                name: Str::new(),
                value: Bytes::new(),
            }
        }
    }

    impl Message for LinkSetting {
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

    /// A part of the request: `LinkTopic`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct LinkTopic {
        /// Every version.
        pub name: Str,
        /// Every version.
        pub source_id: Uuid,
        /// Every version.
        pub partition_count: i32,
        /// Every version.
        pub end_offsets: Vec<i64>,
        /// Every version.
        pub configs: Option<Vec<LinkTopicConfig>>,
    }

    impl Default for LinkTopic {
        fn default() -> Self {
            Self {
                name: Str::new(),
                source_id: Uuid::ZERO,
                partition_count: 0,
                end_offsets: Vec::new(),
                configs: Some(Vec::new()),
            }
        }
    }

    impl Message for LinkTopic {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.name = r.string()?;
            self.source_id = r.uuid()?;
            self.partition_count = r.i32()?;
            r.array_into(&mut self.end_offsets, |r, x| { *x = r.i64()?; Ok(()) })?;
            self.configs = r.nullable_array(|r| Ok(Message::decode(r, v)?))?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { name, source_id, partition_count, end_offsets, configs } = self;
            w.string(name);
            w.uuid(*source_id);
            w.i32(*partition_count);
            w.array(end_offsets, |w, x| w.i64(*x));
            w.nullable_array(configs.as_deref(), |w, x| x.encode(w, v));
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.name = s.string("name");
            m.source_id = s.uuid("source_id");
            m.partition_count = s.i32("partition_count");
            m.end_offsets = (0..s.length("end_offsets")).map(|_| s.i64("end_offsets")).collect();
            m.configs = if s.null("configs") { None } else { Some((0..s.length("configs")).map(|_| Message::sample(s, v)).collect()) };
            m
        }
    }

    /// A part of the request: `LinkTopicConfig`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct LinkTopicConfig {
        /// Every version.
        pub name: Str,
        /// Every version.
        pub value: Str,
    }

    impl Default for LinkTopicConfig {
        fn default() -> Self {
            Self {
                name: Str::new(),
                value: Str::new(),
            }
        }
    }

    impl Message for LinkTopicConfig {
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

    /// A part of the request: `LinkPartition`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct LinkPartition {
        /// Every version.
        pub topic: Str,
        /// Every version.
        pub index: i32,
        /// Every version.
        pub leader_epoch: i32,
        /// Every version.
        pub offset: i64,
        /// Every version.
        pub truncates: bool,
        /// Every version.
        pub reason: Str,
    }

    impl Default for LinkPartition {
        fn default() -> Self {
            Self {
                topic: Str::new(),
                index: 0,
                leader_epoch: 0,
                offset: 0,
                truncates: false,
                reason: Str::new(),
            }
        }
    }

    impl Message for LinkPartition {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.topic = r.string()?;
            self.index = r.i32()?;
            self.leader_epoch = r.i32()?;
            self.offset = r.i64()?;
            self.truncates = r.bool()?;
            self.reason = r.string()?;
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { topic, index, leader_epoch, offset, truncates, reason } = self;
            w.string(topic);
            w.i32(*index);
            w.i32(*leader_epoch);
            w.i64(*offset);
            w.bool(*truncates);
            w.string(reason);
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.topic = s.string("topic");
            m.index = s.i32("index");
            m.leader_epoch = s.i32("leader_epoch");
            m.offset = s.i64("offset");
            m.truncates = s.bool("truncates");
            m.reason = s.string("reason");
            m
        }
    }
}
pub use request::AlterLinkRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's AlterLink response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct AlterLinkResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub error_message: Option<Str>,
    }

    impl Default for AlterLinkResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                error_message: Some(Str::new()),
            }
        }
    }

    impl Message for AlterLinkResponse {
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
pub use response::AlterLinkResponse;
