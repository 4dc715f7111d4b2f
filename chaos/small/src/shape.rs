//! The nodes and the settings that a seed chooses.

use std::{collections::BTreeMap, ops::RangeInclusive, sync::Arc, time::Duration};

use ottla_core::{config::BrokerConfig, log::LogConfig};
use ottla_sim::draw::Stream;

use crate::history::Simulation;

pub(crate) const TOPIC: &str = "t";

/// The two limits on ages. No sum of [leaps](crate::operations) comes close to either, so the error of a clock decides nothing.
const SHORT_MS: &str = "630000";
const LONG_MS: &str = "3690000";
pub(crate) const LONG: Duration = Duration::from_secs(3_690);
/// More than the clocks of a history can differ, and than the timestamps of its records do from them.
pub(crate) const MARGIN: Duration = Duration::from_secs(20);

pub(crate) fn pick<T: Copy>(draw: &mut Stream, among: &[T]) -> T {
    among[draw.below(among.len() as u64) as usize]
}

pub(crate) fn host(node: usize) -> String {
    format!("b{node}")
}

/// Background work comes often, and failures are noticed soon, so that a history is short.
const BROKER: [(&str, &str); 27] = [
    ("ottla.http.listener", ""),
    ("auto.create.topics.enable", "false"),
    ("auto.leader.rebalance.enable", "false"),
    ("log.retention.check.interval.ms", "200"),
    ("log.cleaner.backoff.ms", "200"),
    ("log.cleaner.dedupe.buffer.size", "65536"),
    ("log.segment.delete.delay.ms", "50"),
    ("replica.high.watermark.checkpoint.interval.ms", "200"),
    ("replica.lag.time.max.ms", "800"),
    ("replica.fetch.wait.max.ms", "400"),
    ("broker.session.timeout.ms", "800"),
    ("broker.heartbeat.interval.ms", "200"),
    ("controller.quorum.fetch.timeout.ms", "800"),
    ("controller.quorum.election.timeout.ms", "200"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("ottla.groups.max", "2"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.consumer.assignment.interval.ms", "0"),
    ("offset.metadata.max.bytes", "8"),
    ("ottla.scrub.interval.ms", "1000"),
    ("ottla.demotion.recovery.ms", "1000"),
    ("ottla.remote.upload.max.delay.ms", "300"),
    ("ottla.remote.backup.all.topics", "false"),
    // A leap may end in the middle of a sync or a transaction.
    ("ottla.demotion.enable", "false"),
    ("ottla.disk.stall.ms", "2147483647"),
    ("transaction.max.timeout.ms", "2147483647"),
];

pub(crate) struct Shape {
    pub(crate) nodes: usize,
    /// Any node after these is only a controller.
    pub(crate) brokers: RangeInclusive<usize>,
    pub(crate) partitions: i32,
    pub(crate) dirs: &'static [&'static str],
    pub(crate) cores: usize,
    pub(crate) has_cold_reads: bool,
    pub(crate) is_tiered: bool,
    /// The brokers open and checkpoint logs as they do with very many partitions.
    pub(crate) is_lazy: bool,
    /// A process has fewer file descriptors than it wants.
    pub(crate) lacks_descriptors: bool,
    /// A broker forgets a producer that has been idle for [`LONG`].
    pub(crate) expires_producers: bool,
    pub(crate) topic: BTreeMap<String, String>,
    /// The same settings, parsed.
    pub(crate) log: Arc<LogConfig>,
    broker: Vec<(&'static str, &'static str)>,
}

impl Shape {
    pub(crate) fn generate(simulation: Simulation, draw: &mut Stream) -> Shape {
        let (brokers, nodes, partitions) = match simulation {
            Simulation::Directory => (1, 1, pick(draw, &[1, 2, 3])),
            Simulation::Replicas => (3, pick(draw, &[3, 4]), 1),
        };
        let mut topic = vec![
            ("segment.ms", pick(draw, &["15", "15", "60", SHORT_MS])),
            ("segment.bytes", "1048576"),
            ("segment.index.bytes", pick(draw, &["48", "10485760", "10485760"])),
            ("index.interval.bytes", pick(draw, &["0", "150", "600", "4096"])),
            ("retention.ms", "-1"),
            ("delete.retention.ms", LONG_MS),
            ("min.cleanable.dirty.ratio", "0"),
        ];
        let policies: [&[_]; 9] = [
            &[],
            &[],
            &[],
            &[("retention.ms", LONG_MS)],
            &[("retention.bytes", "2000")],
            &[("cleanup.policy", "compact")],
            &[("cleanup.policy", "compact")],
            &[("cleanup.policy", "compact"), ("min.compaction.lag.ms", SHORT_MS)],
            &[("cleanup.policy", "compact,delete"), ("retention.ms", LONG_MS)],
        ];
        let policy = pick(draw, &policies);
        let is_tiered = draw.below(5) == 0 && policy.iter().all(|(name, _)| *name != "cleanup.policy");
        topic.extend(policy);
        let rare: [&[_]; 3] = [
            &[("flush.messages", "1000"), ("flush.ms", "100")],
            &[("message.timestamp.type", "LogAppendTime")],
            &[("compression.type", "lz4")],
        ];
        topic.extend(rare.into_iter().filter(|_| draw.below(7) == 0).flatten());
        let mut broker = vec![
            ("log.flush.offset.checkpoint.interval.ms", pick(draw, &["20", "100", "600"])),
            ("ottla.journal.min.partitions", pick(draw, &["1", "1", "2", "4"])),
            ("ottla.journal.bytes", pick(draw, &["32768", "262144"])),
            ("ottla.journal.buffer.bytes", pick(draw, &["0", "8192", "262144"])),
            ("replica.fetch.max.bytes", pick(draw, &["1", "500", "1048576"])),
            (
                "metadata.log.max.record.bytes.between.snapshots",
                pick(draw, &["1000", "20971520", "20971520", "20971520"]),
            ),
            ("metadata.max.retention.bytes", "0"),
        ];
        let is_lazy = draw.below(6) == 0;
        broker.extend(is_lazy.then_some(("ottla.lazy.partitions", "0")));
        let expires_producers = draw.below(4) == 0;
        if expires_producers {
            broker.extend([
                ("producer.id.expiration.ms", LONG_MS),
                ("producer.id.expiration.check.interval.ms", "200"),
            ]);
        }
        if is_tiered {
            topic.extend([("remote.storage.enable", "true"), ("local.retention.bytes", "1")]);
            broker.push(("remote.log.storage.system.enable", "true"));
            broker.push(("ottla.remote.storage.url", "file:///bucket"));
        }
        let topic =
            BTreeMap::from_iter(topic.iter().map(|(name, value)| (name.to_string(), value.to_string())));
        Shape {
            nodes,
            brokers: 1..=brokers,
            partitions,
            dirs: if draw.below(5) == 0 { &["data", "more"] } else { &["data"] },
            cores: pick(draw, &[1, 1, 2]),
            has_cold_reads: draw.below(5) == 0,
            is_tiered,
            is_lazy,
            lacks_descriptors: draw.below(10) == 0,
            expires_producers,
            log: BrokerConfig::default().log_config(&topic),
            topic,
            broker,
        }
    }

    pub(crate) fn is_replicated(&self) -> bool {
        self.nodes > 1
    }

    /// Whether retention may remove records.
    pub(crate) fn has_retention(&self) -> bool {
        self.log.delete && (self.log.retention_ms.is_some() || self.log.retention_bytes.is_some())
    }

    /// Whether a broker knows each producer until an operator deletes its records.
    pub(crate) fn remembers_producers(&self) -> bool {
        !self.has_retention() && !self.expires_producers
    }

    pub(crate) fn config(&self, node: usize) -> BrokerConfig {
        let mut config = BrokerConfig::default();
        let mut set = |name: &str, value: &str| config.set(name, value).expect("the settings are valid");
        BROKER.iter().chain(&self.broker).for_each(|(name, value)| set(name, value));
        let is_broker = self.brokers.contains(&node);
        set("log.dirs", &self.dirs[..if is_broker { self.dirs.len() } else { 1 }].join(","));
        let (clients, controllers) =
            (format!("PLAINTEXT://b{node}:9092"), format!("CONTROLLER://b{node}:9093"));
        set("listeners", &clients);
        if !self.is_replicated() {
            return config;
        }
        set("node.id", &node.to_string());
        set("min.insync.replicas", "2");
        if self.brokers.contains(&self.nodes) {
            set("controller.quorum.voters", "1@b1:9093,2@b2:9093,3@b3:9093");
            set("listeners", &format!("{clients},{controllers}"));
        } else {
            set("controller.quorum.voters", "4@b4:9093");
            set("process.roles", if is_broker { "broker" } else { "controller" });
            set("listeners", if is_broker { &clients } else { &controllers });
        }
        config
    }
}
