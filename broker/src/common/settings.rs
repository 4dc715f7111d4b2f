//! The settings that a running broker uses, typed. They are published whole, as the metadata is: a task that needs a setting
//! reads the latest, so that a change is one publication.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_core::{
    collect::CollectTree,
    config::{BrokerConfig, RemoteConfig},
    controller::{
        TopicDefaults,
        balancer::{BalancerSettings, PAUSE_SETTING},
        demotion::DemotionSettings,
    },
    env::net::split_listener,
    group::{
        GroupConfig,
        assignor::Assignor,
        consumer::{ConsumerConfig, Migration},
        streams::StreamsConfig,
    },
    limits::{RECORDS_MAX_BYTES, TRANSACTIONAL_IDS_MAX},
    raft::Timing,
    share::config::{STATE_TOPIC, ShareBrokerConfig},
    transaction::TransactionConfig,
};

/// Idle time for connections that never expire: a hundred years.
const IDLE_FOR_EVER: Duration = Duration::from_secs(100 * 365 * 86_400);
/// A leader from which nothing arrives for so long beyond the wait that it was asked for is given up: a firewall that
/// forgets a connection tells neither side. Kafka waits for `replica.socket.timeout.ms`, and nothing that needs this
/// follower is acknowledged meanwhile.
const SILENCE_MAX: Duration = Duration::from_millis(2_500);
/// The least `segment.bytes` of a topic.
const SEGMENT_BYTES_MIN: i64 = 1024 * 1024;
/// The topic whose partitions are the shards of the group coordinator.
pub(crate) const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// The topic whose partitions are the shards of the transaction coordinator.
pub(crate) const TRANSACTIONS_TOPIC: &str = "__transaction_state";

/// All of them.
pub(crate) struct Settings {
    /// By Kafka's names, as they are in force.
    pub(crate) config: Arc<BrokerConfig>,
    /// As the node was started with them.
    pub(crate) given: Arc<BrokerConfig>,
    /// The settings that were given at run time: to all brokers, and to this one.
    pub(crate) changes: [BTreeMap<String, String>; 2],
    /// The values that the metadata has decided for all brokers, where they override all of those.
    pub(crate) of_cluster: BTreeMap<String, String>,
    /// Why values of `changes` or `of_cluster` are not in force.
    pub(crate) ignored: Vec<String>,
    pub(crate) connections: ConnectionSettings,
    pub(crate) replication: ReplicationSettings,
    pub(crate) groups: GroupSettings,
    pub(crate) share: ShareBrokerConfig,
    pub(crate) share_state_topic: InternalTopic,
    pub(crate) transactions: TransactionSettings,
    pub(crate) quorum: QuorumSettings,
    pub(crate) intervals: Intervals,
    pub(crate) compaction: CompactionSettings,
    /// `None` if the journal is turned off.
    pub(crate) journal: Option<JournalSettings>,
    pub(crate) disks: DiskSettings,
    pub(crate) demotion: DemotionSettings,
    /// `None` if the balancer is off.
    pub(crate) balancer: Option<BalancerSettings>,
    /// `None` if this broker has no object store.
    pub(crate) remote: Option<RemoteConfig>,
    /// `fetch.max.bytes`.
    pub(crate) fetch_max_bytes: u64,
    /// `max.incremental.fetch.session.cache.slots`.
    pub(crate) fetch_sessions_max: usize,
    /// For topics that do not say how many partitions and copies they get.
    pub(crate) topic_defaults: TopicDefaults,
    /// `auto.create.topics.enable`.
    pub(crate) creates_topics_by_use: bool,
    /// `delete.topic.enable`.
    pub(crate) deletes_topics: bool,
    /// `producer.id.expiration.ms`.
    pub(crate) producer_expiration_ms: i64,
    /// `max.request.partition.size.limit`.
    pub(crate) described_partitions_max: i64,
    /// `broker.rack`.
    pub(crate) rack: Option<String>,
    /// Leaders send consumers to a replica in their rack (`replica.selector.class`).
    pub(crate) reads_by_rack: bool,
}

/// Limits of connections.
pub(crate) struct ConnectionSettings {
    /// The delay before a failed authentication is reported.
    pub(crate) failure_delay: Duration,
    /// `max.connections.per.ip.overrides`.
    pub(crate) count_by_host_max: BTreeMap<String, usize>,
    /// The limits of single listeners, by their names.
    pub(crate) count_by_listener_max: BTreeMap<String, usize>,
    pub(crate) rate_by_listener_max: BTreeMap<String, usize>,
    /// New connections per second.
    pub(crate) rate_max: usize,
    /// Largest request.
    pub(crate) frame_max_bytes: usize,
    pub(crate) idle_max: Duration,
    pub(crate) count_max: usize,
    pub(crate) count_per_host_max: usize,
}

/// How a broker replicates.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplicationSettings {
    /// A follower that has not had all of the log for so long is not in sync.
    pub(crate) lag_max: Duration,
    /// Longest time in which nothing arrives from a leader.
    pub(crate) contact_gap_max: Duration,
    /// Longest time that one answer may take.
    pub(crate) fetch_timeout: Duration,
    pub(crate) fetch_max_bytes: i32,
    pub(crate) response_max_bytes: i32,
    pub(crate) wait_max_ms: i32,
    pub(crate) min_bytes: i32,
    /// `leader.replication.throttled.rate`, if it is set.
    pub(crate) leader_bytes_per_s: Option<u64>,
    /// `follower.replication.throttled.rate`, if it is set.
    pub(crate) follower_bytes_per_s: Option<u64>,
}

/// How the journal of a log directory is used.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JournalSettings {
    /// `ottla.journal.bytes`.
    pub(crate) file_bytes: u64,
    /// `ottla.journal.min.partitions`.
    pub(crate) min_partitions: usize,
}

/// How the log directories are used.
pub(crate) struct DiskSettings {
    /// `ottla.disk.stall.ms`.
    pub(crate) stall: Duration,
    /// `ottla.lazy.partitions`.
    pub(crate) lazy_above: usize,
    /// `cordoned.log.dirs`.
    pub(crate) cordoned: Vec<String>,
    /// `replica.alter.log.dirs.io.max.bytes.per.second`, or else the balancer's throttle.
    pub(crate) move_bytes_per_s: Option<u64>,
}

/// How groups are coordinated.
pub(crate) struct GroupSettings {
    pub(crate) config: GroupConfig,
    /// `group.coordinator.rebalance.protocols` has `consumer`.
    pub(crate) serves_consumers: bool,
    /// It has `streams`.
    pub(crate) serves_streams: bool,
    pub(crate) streams: StreamsConfig,
    /// `offsets.commit.timeout.ms`.
    pub(crate) commit_timeout: Duration,
    pub(crate) topic: InternalTopic,
}

/// How transactions are coordinated.
pub(crate) struct TransactionSettings {
    pub(crate) config: TransactionConfig,
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`.
    pub(crate) sweep_interval: Duration,
    pub(crate) topic: InternalTopic,
}

/// How a topic is made whose partitions are the shards of a coordinator.
pub(crate) struct InternalTopic {
    pub(crate) name: &'static str,
    pub(crate) partitions: i32,
    /// Copies that are wanted.
    pub(crate) copies: i16,
    /// The setting of the copies.
    pub(crate) copies_setting: &'static str,
    /// Whether the operator has given that setting.
    pub(crate) are_copies_given: bool,
    /// The topic's own `min.insync.replicas`, as far as it has copies. A topic that has one allows no unclean election.
    pub(crate) min_in_sync: Option<i64>,
    pub(crate) segment_bytes: i64,
    /// The noun for those that wait until the topic is there.
    pub(crate) serves: &'static str,
}

/// How a node takes part in the quorum, and decides as the controller.
#[derive(Clone, Copy)]
pub(crate) struct QuorumSettings {
    pub(crate) timing: Timing,
    /// A node that may vote asks by itself to become a voter (KIP-1186).
    pub(crate) joins: bool,
    /// `ottla.form.cluster`.
    pub(crate) may_form: bool,
    /// The format version of a new cluster, if that is not the newest.
    pub(crate) first_format_version: Option<i16>,
    /// How often preferred leaders are let lead again; `None` for never.
    pub(crate) rebalance_every: Option<Duration>,
    /// `min.insync.replicas`, if it is given.
    pub(crate) min_in_sync: Option<i32>,
    /// `unclean.leader.election.enable`.
    pub(crate) unclean: bool,
    pub(crate) snapshots: SnapshotLimits,
}

/// When the metadata gets a snapshot, and how long snapshots and the log behind them are kept.
#[derive(Clone, Copy)]
pub(crate) struct SnapshotLimits {
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub(crate) bytes_between: u64,
    /// `metadata.log.max.snapshot.interval.ms`; never for its sake, if that is 0.
    pub(crate) interval_ms: u64,
    /// `metadata.max.retention.bytes`; -1 for any number.
    pub(crate) retention_bytes: i64,
    /// `metadata.max.retention.ms`; -1 for ever.
    pub(crate) retention_ms: i64,
}

/// How often a broker does what is to be done again and again.
#[derive(Clone, Copy)]
pub(crate) struct Intervals {
    pub(crate) heartbeat: Duration,
    /// A broker that has sent no heartbeat for so long is fenced.
    pub(crate) session: Duration,
    pub(crate) checkpoint: Duration,
    pub(crate) high_watermarks: Duration,
    pub(crate) retention: Duration,
    pub(crate) producer_expiry: Duration,
    /// Between two searches for damage; zero for none.
    pub(crate) scrub: Duration,
}

/// How topics with `cleanup.policy=compact` are compacted.
#[derive(Clone, Copy)]
pub(crate) struct CompactionSettings {
    /// `log.cleaner.enable`.
    pub(crate) is_on: bool,
    /// Between two looks for what is due.
    pub(crate) backoff: Duration,
    /// The memory for keys.
    pub(crate) memory_bytes: usize,
    /// The most that is read in a second.
    pub(crate) bytes_per_s: f64,
}

/// The least and the most memory for keys.
const COMPACTION_BYTES: [usize; 2] = [1 << 10, 1 << 31];
/// The lowest rate: a look at the setting comes within some seconds.
const COMPACTION_RATE_MIN: f64 = 65_536.0;

impl CompactionSettings {
    fn read(config: &BrokerConfig) -> CompactionSettings {
        let memory_bytes =
            usize::try_from(config.number("log.cleaner.dedupe.buffer.size")).unwrap_or_default();
        let bytes_per_s = config.get("log.cleaner.io.max.bytes.per.second");
        CompactionSettings {
            is_on: config.boolean("log.cleaner.enable"),
            backoff: ms(config, "log.cleaner.backoff.ms"),
            memory_bytes: memory_bytes.clamp(COMPACTION_BYTES[0], COMPACTION_BYTES[1]),
            bytes_per_s: bytes_per_s
                .and_then(|rate| rate.parse().ok())
                .unwrap_or(f64::MAX)
                .max(COMPACTION_RATE_MIN),
        }
    }
}

/// A time of at least a millisecond.
fn ms(config: &BrokerConfig, name: &str) -> Duration {
    Duration::from_millis(config.number(name).max(1) as u64)
}

impl Settings {
    /// Reads those that the node was started with.
    pub(crate) fn read(given: Arc<BrokerConfig>) -> Settings {
        Settings::of(given.clone(), given, Default::default())
    }

    /// Returns them with what was given at run time to all brokers, and to this one.
    pub(crate) fn changed(&self, changes: [BTreeMap<String, String>; 2]) -> Settings {
        let (config, mistakes) = self.given.changed(&changes);
        for mistake in &mistakes {
            tracing::warn!("ignoring a dynamic setting: {mistake}");
        }
        Settings { ignored: mistakes, ..Settings::of(self.given.clone(), Arc::new(config), changes) }
    }

    /// Returns them with the values that the metadata has decided.
    pub(crate) fn with_cluster(self, of_cluster: BTreeMap<String, String>) -> Settings {
        let mut config = BrokerConfig::clone(&self.config);
        let mut ignored = self.ignored;
        for (name, value) in &of_cluster {
            if let Err(mistake) = config.set(name, value) {
                tracing::warn!("ignoring a setting of the cluster: {mistake}");
                ignored.push(mistake.to_string());
            }
        }
        Settings { of_cluster, ignored, ..Settings::of(self.given, Arc::new(config), self.changes) }
    }

    /// Each was checked when it was given.
    fn of(
        given: Arc<BrokerConfig>,
        in_force: Arc<BrokerConfig>,
        changes: [BTreeMap<String, String>; 2],
    ) -> Settings {
        let config = &*in_force;
        let count = |name: &str| usize::try_from(config.number(name)).unwrap_or_default();
        let balancer = config.boolean("ottla.balancer.enable").then(|| BalancerSettings {
            is_paused: config.boolean(PAUSE_SETTING),
            absent: ms(config, "ottla.balancer.absent.ms"),
            disk_percent: count("ottla.balancer.disk.percent") as u64,
            bytes_per_s: count("ottla.balancer.bytes.per.second") as u64,
            delete_delay: ms(config, "log.segment.delete.delay.ms"),
        });
        Settings {
            balancer,
            demotion: DemotionSettings {
                is_enabled: config.boolean("ottla.demotion.enable"),
                limit_ms: count("ottla.demotion.latency.ms") as u32,
                recovery: ms(config, "ottla.demotion.recovery.ms"),
            },
            connections: ConnectionSettings::read(config),
            replication: ReplicationSettings::read(config),
            groups: GroupSettings::read(config),
            share: ShareBrokerConfig::new(config),
            share_state_topic: share_state_topic(config),
            transactions: TransactionSettings::read(config),
            quorum: QuorumSettings::read(config),
            intervals: Intervals {
                heartbeat: ms(config, "broker.heartbeat.interval.ms"),
                session: ms(config, "broker.session.timeout.ms"),
                checkpoint: ms(config, "log.flush.offset.checkpoint.interval.ms"),
                high_watermarks: ms(config, "replica.high.watermark.checkpoint.interval.ms"),
                retention: ms(config, "log.retention.check.interval.ms"),
                producer_expiry: ms(config, "producer.id.expiration.check.interval.ms"),
                scrub: Duration::from_millis(config.number("ottla.scrub.interval.ms") as u64),
            },
            compaction: CompactionSettings::read(config),
            journal: Some(JournalSettings {
                file_bytes: count("ottla.journal.bytes") as u64,
                min_partitions: count("ottla.journal.min.partitions"),
            })
            .filter(|journal| 0 < journal.file_bytes),
            disks: DiskSettings {
                stall: ms(config, "ottla.disk.stall.ms"),
                lazy_above: count("ottla.lazy.partitions"),
                cordoned: config.list("cordoned.log.dirs"),
                move_bytes_per_s: config
                    .get("replica.alter.log.dirs.io.max.bytes.per.second")
                    .and_then(|rate| rate.parse().ok())
                    .or(balancer.map(|balancer| balancer.bytes_per_s)),
            },
            remote: config.remote_config().ok().flatten(),
            fetch_max_bytes: count("fetch.max.bytes") as u64,
            fetch_sessions_max: count("max.incremental.fetch.session.cache.slots"),
            topic_defaults: TopicDefaults {
                ignores_case: false,
                partitions: config.number("num.partitions") as i32,
                replication_factor: config.given("default.replication.factor").and_then(|n| n.parse().ok()),
            },
            creates_topics_by_use: config.boolean("auto.create.topics.enable"),
            deletes_topics: config.boolean("delete.topic.enable"),
            producer_expiration_ms: config.number("producer.id.expiration.ms"),
            described_partitions_max: config.number("max.request.partition.size.limit"),
            reads_by_rack: config.reads_by_rack(),
            rack: config.get("broker.rack").map(str::to_owned),
            config: in_force,
            given,
            changes,
            of_cluster: BTreeMap::new(),
            ignored: Vec::new(),
        }
    }
}

impl ConnectionSettings {
    fn read(config: &BrokerConfig) -> ConnectionSettings {
        let count = |name: &str| usize::try_from(config.number(name)).unwrap_or_default();
        let listeners = config.list("listeners");
        let by_listener = |key: &str| {
            listeners
                .iter()
                .filter_map(|listener| {
                    let (name, _) = split_listener(listener)?;
                    Some((name.to_owned(), config.overrides(name).get(key)?.parse().ok()?))
                })
                .collect_tree()
        };
        ConnectionSettings {
            failure_delay: Duration::from_millis(count("connection.failed.authentication.delay.ms") as u64),
            count_by_host_max: config.connection_overrides().into_iter().flatten().collect_tree(),
            count_by_listener_max: by_listener("max.connections"),
            rate_by_listener_max: by_listener("max.connection.creation.rate"),
            rate_max: count("max.connection.creation.rate"),
            frame_max_bytes: count("socket.request.max.bytes"),
            idle_max: match config.number("connections.max.idle.ms") {
                // Never, as in Kafka.
                ..0 => IDLE_FOR_EVER,
                ms => Duration::from_millis(ms.max(1) as u64).min(IDLE_FOR_EVER),
            },
            count_max: count("max.connections"),
            count_per_host_max: count("max.connections.per.ip"),
        }
    }
}

impl ReplicationSettings {
    fn read(config: &BrokerConfig) -> ReplicationSettings {
        let number = |name: &str| config.number(name);
        let rate = |name: &str| config.optional_number(name).map(|rate| rate as u64);
        let wait_max_ms = number("replica.fetch.wait.max.ms") as i32;
        let fetch_timeout =
            Duration::from_millis(number("replica.socket.timeout.ms").max(wait_max_ms as i64 + 1) as u64);
        let wait_max = Duration::from_millis(wait_max_ms.max(0) as u64);
        ReplicationSettings {
            lag_max: ms(config, "replica.lag.time.max.ms"),
            contact_gap_max: fetch_timeout.min(wait_max + SILENCE_MAX),
            fetch_timeout,
            fetch_max_bytes: number("replica.fetch.max.bytes") as i32,
            response_max_bytes: number("replica.fetch.response.max.bytes").min(RECORDS_MAX_BYTES as i64)
                as i32,
            wait_max_ms,
            min_bytes: number("replica.fetch.min.bytes") as i32,
            leader_bytes_per_s: rate("leader.replication.throttled.rate"),
            follower_bytes_per_s: rate("follower.replication.throttled.rate"),
        }
    }
}

impl QuorumSettings {
    fn read(config: &BrokerConfig) -> QuorumSettings {
        let number = |name: &str| config.number(name);
        let rebalance = Duration::from_secs(number("leader.imbalance.check.interval.seconds").max(1) as u64);
        QuorumSettings {
            timing: Timing {
                election_timeout: ms(config, "controller.quorum.election.timeout.ms"),
                fetch_timeout: ms(config, "controller.quorum.fetch.timeout.ms"),
            },
            joins: config.boolean("controller.quorum.auto.join.enable"),
            may_form: config.boolean("ottla.form.cluster"),
            first_format_version: config.first_format_version(),
            rebalance_every: config.boolean("auto.leader.rebalance.enable").then_some(rebalance),
            min_in_sync: config.given("min.insync.replicas").map(|_| number("min.insync.replicas") as i32),
            unclean: config.boolean("unclean.leader.election.enable"),
            snapshots: SnapshotLimits {
                bytes_between: number("metadata.log.max.record.bytes.between.snapshots").max(1) as u64,
                interval_ms: number("metadata.log.max.snapshot.interval.ms").max(0) as u64,
                retention_bytes: number("metadata.max.retention.bytes"),
                retention_ms: number("metadata.max.retention.ms"),
            },
        }
    }
}

impl TransactionSettings {
    fn read(config: &BrokerConfig) -> TransactionSettings {
        const COPIES: &str = "transaction.state.log.replication.factor";
        let number = |name: &str| config.number(name);
        let partitions = number("transaction.state.log.num.partitions") as i32;
        TransactionSettings {
            config: TransactionConfig {
                timeout_max_ms: number("transaction.max.timeout.ms") as i32,
                expiration_ms: number("transactional.id.expiration.ms"),
                ids_max: TRANSACTIONAL_IDS_MAX.div_ceil(partitions as usize),
            },
            sweep_interval: ms(config, "transaction.abort.timed.out.transaction.cleanup.interval.ms")
                .min(ms(config, "transaction.remove.expired.transaction.cleanup.interval.ms")),
            topic: InternalTopic {
                name: TRANSACTIONS_TOPIC,
                partitions,
                copies: number(COPIES) as i16,
                copies_setting: COPIES,
                are_copies_given: config.given(COPIES).is_some(),
                segment_bytes: number("transaction.state.log.segment.bytes").max(SEGMENT_BYTES_MIN),
                min_in_sync: Some(number("transaction.state.log.min.isr")),
                serves: "transaction",
            },
        }
    }
}

fn share_state_topic(config: &BrokerConfig) -> InternalTopic {
    const COPIES: &str = "share.coordinator.state.topic.replication.factor";
    InternalTopic {
        name: STATE_TOPIC,
        partitions: config.number("share.coordinator.state.topic.num.partitions") as i32,
        copies: config.number(COPIES) as i16,
        copies_setting: COPIES,
        are_copies_given: config.given(COPIES).is_some(),
        segment_bytes: config.number("share.coordinator.state.topic.segment.bytes").max(SEGMENT_BYTES_MIN),
        min_in_sync: Some(config.number("share.coordinator.state.topic.min.isr")),
        serves: "share group",
    }
}

impl GroupSettings {
    fn read(config: &BrokerConfig) -> GroupSettings {
        const COPIES: &str = "offsets.topic.replication.factor";
        let number = |name: &str| config.number(name);
        let partitions = number("offsets.topic.num.partitions") as i32;
        let policy = config.get("group.consumer.migration.policy").unwrap_or_default();
        // The list has nothing else in it, and something.
        let assignors = config.list("group.consumer.assignors");
        let consumer = ConsumerConfig {
            session_ms: number("group.consumer.session.timeout.ms") as u64,
            heartbeat_ms: number("group.consumer.heartbeat.interval.ms") as i32,
            size_max: number("group.consumer.max.size") as usize,
            assignors: assignors.iter().filter_map(|name| Assignor::of(name)).collect(),
            assignment_interval_ms: number("group.consumer.assignment.interval.ms"),
            migration: Migration::of(policy).expect("the setting was checked"),
        };
        let serves = |wanted: &str| {
            config.list("group.coordinator.rebalance.protocols").iter().any(|protocol| protocol == wanted)
        };
        GroupSettings {
            config: GroupConfig {
                groups_max: (number("ottla.groups.max") as usize).div_ceil(partitions as usize),
                size_max: number("group.max.size") as usize,
                initial_rebalance_delay_ms: number("group.initial.rebalance.delay.ms").max(0) as u64,
                session_min_ms: number("group.min.session.timeout.ms") as i32,
                session_max_ms: number("group.max.session.timeout.ms") as i32,
                metadata_max_bytes: number("offset.metadata.max.bytes") as usize,
                retention_ms: number("offsets.retention.minutes") * 60_000,
                check_interval_ms: number("offsets.retention.check.interval.ms") as u64,
                consumer,
                share_session_ms: number("group.share.session.timeout.ms") as i32,
            },
            serves_consumers: serves("consumer"),
            serves_streams: serves("streams"),
            streams: StreamsConfig {
                session_ms: number("group.streams.session.timeout.ms"),
                heartbeat_ms: number("group.streams.heartbeat.interval.ms") as i32,
                size_max: number("group.streams.max.size") as usize,
                standbys: number("group.streams.num.standby.replicas") as usize,
                initial_delay_ms: number("group.streams.initial.rebalance.delay.ms"),
                assignment_interval_ms: number("group.streams.assignment.interval.ms"),
            },
            commit_timeout: ms(config, "offsets.commit.timeout.ms"),
            topic: InternalTopic {
                name: OFFSETS_TOPIC,
                partitions,
                copies: number(COPIES) as i16,
                copies_setting: COPIES,
                are_copies_given: config.given(COPIES).is_some(),
                // The setting may be less than any topic can have.
                segment_bytes: number("offsets.topic.segment.bytes").max(SEGMENT_BYTES_MIN),
                min_in_sync: None,
                serves: "group",
            },
        }
    }
}
