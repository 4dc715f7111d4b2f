//! The configuration of a plan's nodes.

use std::time::Duration;

use ottla_core::{config::BrokerConfig, controller::records::Feature};
use ottla_sim::net::LinkFaults;

use super::hosts::name;
use crate::plan::{DaysPlan, Fault, File, Flush, Plan, TieringPlan, Topic, WrongVoters};

/// The simulated environment opens any URL as a simulated bucket.
pub(crate) const URL: &str = "file:///bucket";

pub(crate) const ENABLE: &str = "remote.storage.enable";

pub(crate) const AUTO_JOIN: &str = "controller.quorum.auto.join.enable";

/// The log directory of a node that has only one.
pub(crate) const LOG_DIR: &str = "data";
/// The directory of the metadata log.
pub(crate) const METADATA_LOG: &str = "__cluster_metadata-0";

/// How long a producer must be idle before a broker may expire it, less 1% for clock drift.
pub(crate) fn producer_expiry(plan: &Plan) -> Duration {
    plan.setting("producer.id.expiration.ms").map_or(Duration::MAX, |ms| Duration::from_millis(ms - ms / 100))
}

/// Whether brokers remember an idle producer for as long as it retries a batch. If not, a retry may be stored again, as in Kafka.
pub(crate) fn remembers_producers(plan: &Plan) -> bool {
    plan.setting("producer.id.expiration.ms").is_none_or(|ms| 3_600_000 <= ms)
}

pub(crate) fn config(plan: &Plan, node: usize) -> BrokerConfig {
    config_at(plan, node, name)
}

/// The configuration of a node, with the host names that `host` returns.
pub(crate) fn config_at(plan: &Plan, node: usize, host: impl Fn(usize) -> String) -> BrokerConfig {
    let mut config = BrokerConfig::default();
    // The slowest simulated disks take seconds for a sync, and must not count as hung.
    config.set("ottla.disk.stall.ms", "10000").expect("the timeout is valid");
    config.set("log.dirs", LOG_DIR).expect("the directory is valid");
    if plan.is_upgraded() {
        config.set_first_format_version(Feature::VERSION_MAX - 1);
    }
    let addresses = |node: usize| (format!("{}:9092", host(node)), format!("{}:9093", host(node)));
    for (name, value) in settings(plan, node, addresses) {
        config.set(name, &value).expect("the plan's settings are legal");
    }
    config
}

/// Replaces the settings that name a node's quorum.
pub(crate) fn set_wrong_voters(config: &mut BrokerConfig, node: usize, voters: WrongVoters) {
    let host = name(node);
    let list = match voters {
        WrongVoters::OnlyItself => format!("{node}@{host}:9093"),
        WrongVoters::Standalone => {
            config.set("listeners", &format!("PLAINTEXT://{host}:9092")).expect("the listener is valid");
            String::new()
        }
    };
    config.set("controller.quorum.voters", &list).expect("the list is valid");
    config.set("controller.quorum.bootstrap.servers", "").expect("the list is valid");
}

/// The settings of a node, except for its log directory. `addresses` returns a node's client address and
/// controller address.
pub(crate) fn settings(
    plan: &Plan,
    node: usize,
    addresses: impl Fn(usize) -> (String, String),
) -> Vec<(&str, String)> {
    let (clients, controllers) = addresses(node);
    let mut all = Vec::new();
    if 1 < plan.nodes {
        let nodes = 1..=plan.voters();
        // A controller that is added later must not have a list of voters that lacks it.
        if plan.quorum.is_found || node > plan.voters() && plan.is_controller(node) {
            let servers: Vec<String> = nodes.map(|n| addresses(n).1).collect();
            all.push(("controller.quorum.bootstrap.servers", servers.join(",")));
        } else {
            let voters: Vec<String> = nodes.map(|n| format!("{n}@{}", addresses(n).1)).collect();
            all.push(("controller.quorum.voters", voters.join(",")));
        }
        all.push(("node.id", node.to_string()));
        if 0 < plan.racks {
            all.push(("broker.rack", format!("rack{}", node % plan.racks)));
            all.push((
                "replica.selector.class",
                "org.apache.kafka.common.replica.RackAwareReplicaSelector".to_owned(),
            ));
        }
        all.extend(plan.is_controller(node).then(|| (AUTO_JOIN, "true".to_owned())));
        if node <= plan.dedicated() {
            all.push(("process.roles", "controller".to_owned()));
            all.push(("listeners", format!("CONTROLLER://{controllers}")));
        } else if plan.is_controller(node) {
            all.push(("listeners", format!("PLAINTEXT://{clients},CONTROLLER://{controllers}")));
        } else {
            all.push(("process.roles", "broker".to_owned()));
            all.push(("listeners", format!("PLAINTEXT://{clients}")));
        }
        all.push(("broker.session.timeout.ms", plan.session_ms.to_string()));
        all.push(("broker.heartbeat.interval.ms", (plan.session_ms / 4).max(1).to_string()));
    } else {
        all.push(("listeners", format!("PLAINTEXT://{clients}")));
    }
    let damages = |fault| {
        matches!(
            fault,
            Fault::Rot { .. }
                | Fault::BadSector { .. }
                | Fault::Corrupt { file: File::Segment | File::OffsetIndex | File::LeaderEpochs, .. }
        )
    };
    if plan.events.iter().any(|event| damages(event.fault)) {
        // Readers detect corruption that no checksum covers. The scrub detects the rest, so it must run
        // before the end.
        all.push(("ottla.scrub.interval.ms", "5000".to_owned()));
    }
    let flush = if plan.flush == Flush::Each { 1 } else { i64::MAX };
    all.extend([
        ("metadata.log.max.record.bytes.between.snapshots", plan.quorum.snapshot_bytes.to_string()),
        ("metadata.max.retention.bytes", plan.quorum.retention_bytes.to_string()),
        ("ottla.http.listener", String::new()),
        ("ottla.demotion.recovery.ms", "3000".to_owned()),
        ("min.insync.replicas", plan.min_in_sync.to_string()),
        ("unclean.leader.election.enable", plan.unclean.to_string()),
        ("log.flush.interval.messages", flush.to_string()),
        ("default.replication.factor", plan.replicas().to_string()),
        ("offsets.topic.replication.factor", plan.replicas().to_string()),
        ("offsets.topic.num.partitions", "2".to_owned()),
        ("transaction.state.log.replication.factor", plan.replicas().to_string()),
        ("transaction.state.log.min.isr", plan.min_in_sync.to_string()),
        ("transaction.state.log.num.partitions", "2".to_owned()),
        ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "1000".to_owned()),
        // A client that requests the topic too early would create it with the wrong settings.
        ("auto.create.topics.enable", "false".to_owned()),
        ("replica.lag.time.max.ms", plan.lag_ms.to_string()),
        ("leader.imbalance.check.interval.seconds", plan.rebalance_s.to_string()),
        ("log.flush.offset.checkpoint.interval.ms", plan.checkpoint_ms.to_string()),
        // Clocks jump by hours. A broker would be right to refuse such timestamps, but that is not under
        // test.
        ("log.message.timestamp.after.max.ms", "9223372036854775807".to_owned()),
        ("log.segment.bytes", "1048576".to_owned()),
        ("ottla.journal.buffer.bytes", "262144".to_owned()),
        ("ottla.journal.bytes", "262144".to_owned()),
        ("log.retention.check.interval.ms", "1000".to_owned()),
        ("log.index.interval.bytes", "1024".to_owned()),
        // The coordinators' topics are compacted continuously.
        ("log.cleaner.backoff.ms", "500".to_owned()),
        ("log.cleaner.max.compaction.lag.ms", "2000".to_owned()),
        ("log.cleaner.delete.retention.ms", "20000".to_owned()),
        ("group.initial.rebalance.delay.ms", "300".to_owned()),
        ("group.min.session.timeout.ms", "1000".to_owned()),
        ("group.consumer.min.session.timeout.ms", plan.group_session_ms.to_string()),
        ("group.consumer.session.timeout.ms", plan.group_session_ms.to_string()),
        ("group.consumer.heartbeat.interval.ms", "1000".to_owned()),
    ]);
    if plan.queue.is_some() {
        all.extend([
            ("share.coordinator.state.topic.replication.factor", plan.replicas().to_string()),
            ("share.coordinator.state.topic.min.isr", plan.min_in_sync.to_string()),
            ("share.coordinator.state.topic.num.partitions", "2".to_owned()),
            ("group.share.min.heartbeat.interval.ms", "500".to_owned()),
            ("group.share.heartbeat.interval.ms", "500".to_owned()),
            ("group.share.min.session.timeout.ms", "3000".to_owned()),
            ("group.share.session.timeout.ms", "3000".to_owned()),
            ("group.share.assignment.interval.ms", "100".to_owned()),
            ("group.share.min.record.lock.duration.ms", "1000".to_owned()),
            ("group.share.max.record.lock.duration.ms", "3600000".to_owned()),
        ]);
    }
    if let Some(defaults) = plan.defaults {
        let endings =
            ["replication.factor", "min.isr", "min.insync.replicas", "election.enable", "interval.messages"];
        all.retain(|(name, _)| !endings.iter().any(|ending| name.ends_with(ending)));
        all.extend(
            defaults
                .retention_line(node > 1 && node == plan.nodes)
                .map(|(name, value)| (name, value.to_owned())),
        );
    }
    all.extend(plan.tiering.iter().flat_map(|tiering| broker_settings(tiering, URL)));
    all.extend(
        plan.settings.iter().map(|(name, value)| (name.as_str(), value.replace("{node}", &node.to_string()))),
    );
    if plan.idle_week().is_some() {
        all.retain(|(name, _)| !DaysPlan::decides(name));
        all.extend(DaysPlan::CHECK_INTERVALS.map(|name| (name, "1000".to_owned())));
    }
    all
}

/// The settings of a broker whose bucket is at `url`.
pub(crate) fn broker_settings(plan: &TieringPlan, url: &str) -> [(&'static str, String); 7] {
    [
        ("remote.log.storage.system.enable", "true".to_owned()),
        ("ottla.remote.storage.url", url.to_owned()),
        ("ottla.remote.upload.max.delay.ms", plan.upload_delay_ms.to_string()),
        ("ottla.remote.cache.bytes", plan.cache_bytes.to_string()),
        // The scenario `backup` covers topics that are only backed up.
        ("ottla.remote.backup.all.topics", "false".to_owned()),
        ("ottla.remote.backup.interval.ms", plan.backup_ms.to_string()),
        ("ottla.remote.backup.retention.ms", plan.backup_retention_ms.to_string()),
    ]
}

/// Returns the settings with which a topic is created: its own, and those of tiering if it can be tiered.
pub(crate) fn topic_configs(
    plan: Option<TieringPlan>,
    topic: &str,
    mut own: Vec<(String, String)>,
) -> Vec<(String, String)> {
    let is_compacted = own.iter().any(|(name, value)| name == "cleanup.policy" && value.contains("compact"));
    let Some(plan) = plan.filter(|_| !is_compacted) else { return own };
    for (unit, local) in [("ms", plan.local_ms), ("bytes", plan.local_bytes)] {
        let total = own.iter().find(|(name, _)| name.strip_prefix("retention.") == Some(unit));
        let total = total.and_then(|(_, value)| value.parse::<u64>().ok()).unwrap_or(u64::MAX);
        own.extend((0 < local).then(|| (format!("local.retention.{unit}"), local.min(total).to_string())));
    }
    let is_late = 0 < plan.on_at_ms && [Topic::History.name(), Topic::Shared.name()].contains(&topic);
    own.push((ENABLE.to_owned(), (!is_late).to_string()));
    own.push(("remote.log.delete.on.disable".to_owned(), "true".to_owned()));
    own
}

/// The latency and loss of network links while faults are injected.
pub(crate) fn links(plan: &Plan) -> LinkFaults {
    let loss = 1_000_000_u64.checked_div(plan.lost_one_in).unwrap_or(0);
    LinkFaults { latency_max_us: 1_000 * plan.latency_ms, loss, ..LinkFaults::default() }
}
