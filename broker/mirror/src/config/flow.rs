//! The settings of one direction.

use std::{collections::BTreeSet, time::Duration};

use ottla_base::{collect::CollectTree, env::ReadFile};
use ottla_client::{ClientConfig, Security};

use super::{
    file::{File, Scope},
    filter::Filter,
    policy::Policy,
};

pub(crate) const EXCLUDED_CONFIGS: &str = r"follower\.replication\.throttled\.replicas, leader\.replication\.throttled\.replicas, message\.timestamp\.difference\.max\.ms, message\.timestamp\.type, unclean\.leader\.election\.enable, min\.insync\.replicas";

/// A cluster of the file.
#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    pub(crate) alias: String,
    pub(crate) client: ClientConfig,
    pub(crate) security: Security,
}

/// Where a partition without a stored position begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Start {
    Earliest,
    Latest,
    /// At the offset where the target's partition ends. The two have the same offsets if one was promoted from a link.
    TargetEnd,
}

/// Replication factors. Without one, a topic gets MirrorMaker's default or as many replicas as there are brokers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Factors {
    pub(crate) topics: Option<i16>,
    pub(crate) checkpoints: Option<i16>,
    pub(crate) heartbeats: Option<i16>,
    pub(crate) offset_syncs: Option<i16>,
    pub(crate) positions: Option<i16>,
}

/// One direction between two clusters.
#[derive(Debug)]
pub struct FlowConfig {
    pub(crate) source: Cluster,
    pub(crate) target: Cluster,
    pub(crate) policy: Policy,
    pub(crate) topics: [Filter; 2],
    groups: [Filter; 2],
    /// Whether a selected share group is a problem, since it has no offsets to translate.
    pub(crate) reports_share_groups: bool,
    pub(crate) excluded_configs: Filter,
    pub(crate) copies_defaults: bool,
    /// A setting that the source's topic inherits is copied if the target's default would keep less.
    pub(crate) extends_retention: bool,
    copies_heartbeats: bool,
    pub(crate) factors: Factors,
    pub(crate) positions_topic: String,
    pub(crate) syncs_on_target: bool,
    pub(crate) offset_lag_max: i64,
    pub(crate) is_exactly_once: bool,
    pub(crate) read_committed: bool,
    pub(crate) start: Start,
    /// The topics whose stopped partitions may go on, although records were lost.
    pub(crate) resumed: BTreeSet<String>,
    /// The topics whose copies may lose the keys that the source lacks.
    pub(crate) repaired: BTreeSet<String>,
    pub(crate) session_timeout: Duration,
    pub(crate) refresh_topics: Option<Duration>,
    pub(crate) sync_configs: Option<Duration>,
    pub(crate) sync_acls: Option<Duration>,
    pub(crate) heartbeats: Option<Duration>,
    /// MirrorMaker also writes heartbeats to the source, unless the opposite flow does so or forbids it.
    pub(crate) source_heartbeats: Option<Duration>,
    pub(crate) checkpoints: Option<Duration>,
    pub(crate) sync_groups: Option<Duration>,
    pub(crate) emits_syncs: bool,
    /// The group of MirrorMaker's workers for this direction.
    pub(crate) mirror_maker_group: String,
}

impl Cluster {
    fn read<'a>(file: &'a File<'a>, alias: &str, files: ReadFile<'_>) -> Result<Cluster, String> {
        let [own, admin, consumer, producer] =
            ["", "admin.", "consumer.", "producer."].map(|role| format!("{alias}.{role}"));
        let scope = file.scope([&own, &admin, &consumer, &producer, ""]);
        let properties =
            scope.starting_with(&["bootstrap.servers", "request.timeout.ms", "security.", "ssl.", "sasl."]);
        if !properties.contains_key("bootstrap.servers") {
            return Err(format!("{alias}.bootstrap.servers is missing: give the addresses of that cluster"));
        }
        let (properties, failed) = (properties.iter().collect(), |e| format!("cluster {alias}: {e}"));
        let client = ClientConfig {
            client_id: "ottla-mirror".into(),
            ..ClientConfig::from_properties(&properties).map_err(failed)?
        };
        client.check().map_err(failed)?;
        Ok(Cluster {
            alias: alias.into(),
            client,
            security: Security::load(&properties, files).map_err(failed)?,
        })
    }
}

fn policy(scope: &Scope<'_>, start: Start) -> Result<Policy, String> {
    let separator = scope.get("replication.policy.separator").unwrap_or(".").to_owned();
    if separator.is_empty() {
        return Err("replication.policy.separator is empty: to keep the names of topics, use IdentityReplicationPolicy".into());
    }
    let is_used_inside = scope.flag("replication.policy.internal.topic.separator.enabled", true)?;
    let is_identity = scope
        .choice("replication.policy.class", &["DefaultReplicationPolicy", "IdentityReplicationPolicy"])?
        == 1;
    Ok(Policy {
        is_identity,
        is_way_back: is_identity && start == Start::TargetEnd,
        internal_separator: if is_used_inside { separator.clone() } else { ".".into() },
        separator,
        aliases: Vec::new(),
    })
}

impl FlowConfig {
    /// Returns `None` if the direction is not enabled.
    pub(super) fn read<'a>(
        file: &'a File<'a>,
        source: &str,
        target: &str,
        files: ReadFile<'_>,
    ) -> Result<Option<FlowConfig>, String> {
        let own = format!("{source}->{target}.");
        let (flow, back) = (file.scope([&own, ""]), file.scope([&format!("{target}->{source}."), ""]));
        if !file.scope([&own]).flag("enabled", false)? {
            return Ok(None);
        }
        let worker = file.scope([&own, &format!("{target}."), ""]);
        let consumer = file.scope([
            &format!("{own}source.consumer."),
            &format!("{own}consumer."),
            &format!("{source}.consumer."),
            "source.consumer.",
            "consumer.",
        ]);
        // Classes that change which records are copied, or how, cannot be ignored.
        flow.choice("topic.filter.class", &["DefaultTopicFilter"])?;
        flow.choice("group.filter.class", &["DefaultGroupFilter"])?;
        flow.choice("config.property.filter.class", &["DefaultConfigPropertyFilter"])?;
        if flow.get("transforms").is_some_and(|names| !names.is_empty()) {
            return Err(
                "transforms: the mirror copies records unchanged: remove the setting, or use MirrorMaker"
                    .into(),
            );
        }
        let is_latest = consumer.choice("auto.offset.reset", &["earliest", "latest"])? == 1;
        let start = match flow.choice("ottla.start.at", &["auto.offset.reset", "target.end"])? {
            1 => Start::TargetEnd,
            _ if is_latest => Start::Latest,
            _ => Start::Earliest,
        };
        let names = |setting| {
            flow.get(setting).unwrap_or_default().split(',').map(|name| name.trim().to_owned()).collect_tree()
        };
        let has_way_back = file.scope([&format!("{target}->{source}.")]).flag("enabled", false)?;
        let policy = policy(&flow, start)?;
        let (excluded_topics, excluded_groups) = match policy.is_way_back {
            true => (r"mm2.*\.internal, .*\.checkpoints\.internal, __.*", "__.*"),
            false => (r"mm2.*\.internal, .*\.replica, __.*", "console-consumer-.*, connect-.*, __.*"),
        };
        Ok(Some(FlowConfig {
            source: Cluster::read(file, source, files)?,
            target: Cluster::read(file, target, files)?,
            policy,
            reports_share_groups: true,
            topics: [flow.filter("topics", ".*")?, flow.filter("topics.exclude", excluded_topics)?],
            groups: [flow.filter("groups", ".*")?, flow.filter("groups.exclude", excluded_groups)?],
            excluded_configs: flow.filter("config.properties.exclude", EXCLUDED_CONFIGS)?,
            copies_defaults: flow.choice("use.defaults.from", &["target", "source"])? == 1,
            extends_retention: flow.choice("use.defaults.from", &["source", "target"])? == 0,
            copies_heartbeats: flow.flag("heartbeats.replication.enabled", true)?,
            factors: Factors {
                topics: flow.number("replication.factor")?,
                checkpoints: flow.number("checkpoints.topic.replication.factor")?,
                heartbeats: flow.number("heartbeats.topic.replication.factor")?,
                offset_syncs: flow.number("offset-syncs.topic.replication.factor")?,
                positions: worker.number("offset.storage.replication.factor")?,
            },
            positions_topic: worker
                .get("offset.storage.topic")
                .map_or_else(|| format!("mm2-offsets.{source}.internal"), str::to_owned),
            syncs_on_target: flow.choice("offset-syncs.topic.location", &["source", "target"])? == 1,
            offset_lag_max: flow.number::<u32>("offset.lag.max")?.unwrap_or(100).max(1).into(),
            is_exactly_once: worker
                .choice("exactly.once.source.support", &["enabled", "preparing", "disabled"])?
                != 2,
            read_committed: consumer.choice("isolation.level", &["read_committed", "read_uncommitted"])? == 0,
            start,
            resumed: names("ottla.resume.topics"),
            repaired: names("ottla.repair.topics"),
            session_timeout: Duration::from_millis(
                worker.number::<u32>("session.timeout.ms")?.unwrap_or(10_000).into(),
            ),
            refresh_topics: flow.period("refresh.topics", true, 10)?,
            sync_configs: flow.period("sync.topic.configs", true, 30)?,
            sync_acls: flow.period("sync.topic.acls", true, 30)?,
            heartbeats: flow.period("emit.heartbeats", true, 1)?,
            source_heartbeats: back.period("emit.heartbeats", true, 1)?.filter(|_| !has_way_back),
            checkpoints: flow.period("emit.checkpoints", true, 5)?,
            sync_groups: flow.period("sync.group.offsets", false, 5)?,
            emits_syncs: flow.flag("emit.offset-syncs.enabled", true)?,
            mirror_maker_group: worker.get("group.id").map_or_else(|| format!("{source}-mm2"), str::to_owned),
        }))
    }

    /// The flow's name in the file, as in `A->B`.
    pub fn name(&self) -> String {
        format!("{}->{}", self.source.alias, self.target.alias)
    }

    /// The name of a topic of the source on the target, if the flow copies it.
    pub(crate) fn copy_of(&self, topic: &str) -> Option<String> {
        let [included, excluded] = &self.topics;
        let is_selected = !excluded.matches(topic)
            && (included.matches(topic) || self.copies_heartbeats && self.policy.is_heartbeats(topic));
        (is_selected && !self.policy.is_internal(topic) && !self.policy.came_from(&self.target.alias, topic))
            .then(|| self.policy.target_name(&self.source.alias, topic))
    }

    pub(crate) fn copies_group(&self, group: &str) -> bool {
        self.groups[0].matches(group) && !self.groups[1].matches(group)
    }

    /// The settings that all instances must share, because each copies only its share of what they select.
    pub(crate) fn selection(&self) -> String {
        let filters = Vec::from_iter(self.topics.iter().chain(&self.groups).map(Filter::text)).join("\n");
        format!("{filters}\n{}\n{}", self.policy.target_name(&self.source.alias, ""), self.positions_topic)
    }

    pub(crate) fn syncs_topic(&self) -> String {
        self.policy.offset_syncs(if self.syncs_on_target { &self.source.alias } else { &self.target.alias })
    }
}
