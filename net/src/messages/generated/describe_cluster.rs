//! DescribeCluster (API key 60), versions 0 to 2. Generated from `net/schema/describe_cluster.api` by `cargo codegen`.

use super::prelude::*;

/// The request and its structs.
pub mod request {
    use super::*;

    /// Kafka's DescribeCluster request.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribeClusterRequest {
        /// Every version.
        pub include_cluster_authorized_operations: bool,
        /// Version 1 and later.
        pub endpoint_type: i8,
        /// Version 2 and later.
        pub include_fenced_brokers: bool,
        /// Every version, tag 1000.
        pub about_node: i32,
        /// Every version, tag 1001.
        pub about_directory: Uuid,
    }

    impl Default for DescribeClusterRequest {
        fn default() -> Self {
            Self {
                include_cluster_authorized_operations: false,
                endpoint_type: 1,
                include_fenced_brokers: false,
                about_node: -1,
                about_directory: Uuid::ZERO,
            }
        }
    }

    impl Message for DescribeClusterRequest {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.endpoint_type = 1;
            self.include_fenced_brokers = false;
            self.about_node = -1;
            self.about_directory = Uuid::ZERO;
            self.include_cluster_authorized_operations = r.bool()?;
            if 1 <= v { self.endpoint_type = r.i8()?; }
            if 2 <= v { self.include_fenced_brokers = r.bool()?; }
            r.tagged(|tag, r| {
                match tag {
                    1000 => self.about_node = r.i32()?,
                    1001 => self.about_directory = r.uuid()?,
                    _ => return Ok(false),
                }
                Ok(true)
            })
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { include_cluster_authorized_operations, endpoint_type, include_fenced_brokers, about_node, about_directory } = self;
            w.bool(*include_cluster_authorized_operations);
            if 1 <= v { w.i8(*endpoint_type); }
            if 2 <= v { w.bool(*include_fenced_brokers); }
            let _ = about_node;
            let _ = about_directory;
            w.tagged(|tags| {
                if *about_node != -1 { tags.put(1000, |w| w.i32(*about_node)); }
                if *about_directory != Uuid::ZERO { tags.put(1001, |w| w.uuid(*about_directory)); }
            });
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.include_cluster_authorized_operations = s.bool("include_cluster_authorized_operations");
            if 1 <= v { m.endpoint_type = s.i8("endpoint_type"); }
            if 2 <= v { m.include_fenced_brokers = s.bool("include_fenced_brokers"); }
            m.about_node = s.i32("about_node");
            m.about_directory = s.uuid("about_directory");
            m
        }
    }
}
pub use request::DescribeClusterRequest;

/// The response and its structs.
pub mod response {
    use super::*;

    /// Kafka's DescribeCluster response.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribeClusterResponse {
        /// Every version.
        pub throttle_time_ms: i32,
        /// Every version.
        pub error_code: i16,
        /// Every version.
        pub error_message: Option<Str>,
        /// Version 1 and later.
        pub endpoint_type: i8,
        /// Every version.
        pub cluster_id: Str,
        /// Every version.
        pub controller_id: i32,
        /// Every version.
        pub brokers: Vec<DescribeClusterBroker>,
        /// Every version.
        pub cluster_authorized_operations: i32,
        /// Every version, tag 1000.
        pub node_id: i32,
        /// Every version, tag 1001.
        pub directory_id: Uuid,
        /// Every version, tag 1002.
        pub incarnation_id: Uuid,
        /// Every version, tag 1003.
        pub last_broker_epoch: i64,
    }

    impl Default for DescribeClusterResponse {
        fn default() -> Self {
            Self {
                throttle_time_ms: 0,
                error_code: 0,
                error_message: None,
                endpoint_type: 1,
                cluster_id: Str::new(),
                controller_id: -1,
                brokers: Vec::new(),
                cluster_authorized_operations: -2147483648,
                node_id: -1,
                directory_id: Uuid::ZERO,
                incarnation_id: Uuid::ZERO,
                last_broker_epoch: -1,
            }
        }
    }

    impl Message for DescribeClusterResponse {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.endpoint_type = 1;
            self.node_id = -1;
            self.directory_id = Uuid::ZERO;
            self.incarnation_id = Uuid::ZERO;
            self.last_broker_epoch = -1;
            self.throttle_time_ms = r.i32()?;
            self.error_code = r.i16()?;
            self.error_message = r.nullable_string()?;
            if 1 <= v { self.endpoint_type = r.i8()?; }
            self.cluster_id = r.string()?;
            self.controller_id = r.i32()?;
            r.array_into(&mut self.brokers, |r, x| x.read(r, v))?;
            self.cluster_authorized_operations = r.i32()?;
            r.tagged(|tag, r| {
                match tag {
                    1000 => self.node_id = r.i32()?,
                    1001 => self.directory_id = r.uuid()?,
                    1002 => self.incarnation_id = r.uuid()?,
                    1003 => self.last_broker_epoch = r.i64()?,
                    _ => return Ok(false),
                }
                Ok(true)
            })
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { throttle_time_ms, error_code, error_message, endpoint_type, cluster_id, controller_id, brokers, cluster_authorized_operations, node_id, directory_id, incarnation_id, last_broker_epoch } = self;
            w.i32(*throttle_time_ms);
            w.i16(*error_code);
            w.nullable_string(error_message.as_deref());
            if 1 <= v { w.i8(*endpoint_type); }
            w.string(cluster_id);
            w.i32(*controller_id);
            w.array(brokers, |w, x| x.encode(w, v));
            w.i32(*cluster_authorized_operations);
            let _ = node_id;
            let _ = directory_id;
            let _ = incarnation_id;
            let _ = last_broker_epoch;
            w.tagged(|tags| {
                if *node_id != -1 { tags.put(1000, |w| w.i32(*node_id)); }
                if *directory_id != Uuid::ZERO { tags.put(1001, |w| w.uuid(*directory_id)); }
                if *incarnation_id != Uuid::ZERO { tags.put(1002, |w| w.uuid(*incarnation_id)); }
                if *last_broker_epoch != -1 { tags.put(1003, |w| w.i64(*last_broker_epoch)); }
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
            if 1 <= v { m.endpoint_type = s.i8("endpoint_type"); }
            m.cluster_id = s.string("cluster_id");
            m.controller_id = s.i32("controller_id");
            m.brokers = (0..s.length("brokers")).map(|_| Message::sample(s, v)).collect();
            m.cluster_authorized_operations = s.i32("cluster_authorized_operations");
            m.node_id = s.i32("node_id");
            m.directory_id = s.uuid("directory_id");
            m.incarnation_id = s.uuid("incarnation_id");
            m.last_broker_epoch = s.i64("last_broker_epoch");
            m
        }
    }

    /// A part of the response: `DescribeClusterBroker`.
    #[derive(Clone, Debug, PartialEq)]
    pub struct DescribeClusterBroker {
        /// Every version.
        pub broker_id: i32,
        /// Every version.
        pub host: Str,
        /// Every version.
        pub port: i32,
        /// Every version.
        pub rack: Option<Str>,
        /// Version 2 and later.
        pub is_fenced: bool,
    }

    impl Default for DescribeClusterBroker {
        fn default() -> Self {
            Self {
                broker_id: 0,
                host: Str::new(),
                port: 0,
                rack: None,
                is_fenced: false,
            }
        }
    }

    impl Message for DescribeClusterBroker {
        fn read(&mut self, r: &mut Reader, v: i16) -> Result<(), DecodeError> {
            let _ = v;
            self.is_fenced = false;
            self.broker_id = r.i32()?;
            self.host = r.string()?;
            self.port = r.i32()?;
            self.rack = r.nullable_string()?;
            if 2 <= v { self.is_fenced = r.bool()?; }
            r.skip_tags()
        }

        fn encode(&self, w: &mut Writer<'_>, v: i16) {
            let _ = v;
            let Self { broker_id, host, port, rack, is_fenced } = self;
            w.i32(*broker_id);
            w.string(host);
            w.i32(*port);
            w.nullable_string(rack.as_deref());
            if 2 <= v { w.bool(*is_fenced); }
            w.no_tags();
        }

        #[inline]
        fn sample(s: &mut dyn Sampler, v: i16) -> Self {
            let _ = (&s, v);
            let mut m = Self::default();
            m.broker_id = s.i32("broker_id");
            m.host = s.string("host");
            m.port = s.i32("port");
            m.rack = if s.null("rack") { None } else { Some(s.string("rack")) };
            if 2 <= v { m.is_fenced = s.bool("is_fenced"); }
            m
        }
    }
}
pub use response::DescribeClusterResponse;
