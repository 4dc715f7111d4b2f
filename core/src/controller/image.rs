//! The metadata image: what the replay of the metadata log amounts to.

use std::{collections::BTreeMap, sync::Arc};

use super::{
    access::Access,
    health::Health,
    links::Links,
    records::{self, AbsentDirectory, Endpoint, Record, RetentionRecord, uuid},
    store_state::StoreState,
};
use crate::{
    shared_map::SharedMap,
    types::{BrokerEpoch, ClusterId, LeaderEpoch, NodeId, PartitionEpoch, PartitionIndex, TopicName, Uuid},
};

/// The broker setting that lists the log directories which take no new replicas.
pub(super) const CORDONED: &str = "cordoned.log.dirs";
/// Kafka's number for a broker as what settings are of.
pub(super) const BROKER: i32 = 4;
/// The same for a subscription to metrics of clients.
pub(super) const SUBSCRIPTION: i32 = 16;
/// The same for a group.
pub(super) const GROUP: i32 = 32;
/// The setting of how many replicas must be in sync, for topics without their own.
pub(super) const MIN_IN_SYNC: &str = "min.insync.replicas";
/// The setting by which a replica that lacks records may lead, for topics without their own.
pub(super) const UNCLEAN: &str = "unclean.leader.election.enable";

/// The features of this release with their lowest and highest levels. Clusters that never said otherwise have the highest,
/// except of `ottla.version` and of what it gates. Where both are the same, Ottla does only as Kafka does at that level.
pub fn supported_features() -> impl Iterator<Item = (&'static str, i16, i16)> {
    [
        ("eligible.leader.replicas.version", 1, 1),
        ("group.version", 0, 1),
        ("kraft.version", 1, 1),
        // Of Kafka 4.3.
        ("metadata.version", 30, 30),
        (records::Feature::VERSION, 1, records::Feature::VERSION_MAX),
        ("streams.version", 0, 1),
        ("transaction.version", 0, 2),
        (records::Feature::SHARE, 0, 1),
    ]
    .into_iter()
}

/// A broker.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct BrokerImage {
    /// The broker's id.
    pub node: NodeId,
    /// The start of its process.
    pub incarnation: Uuid,
    /// The broker epoch: the offset of the broker's registration in the log.
    pub epoch: BrokerEpoch,
    /// The last epoch in which it was active: what it held then is what it must still hold.
    pub active_epoch: BrokerEpoch,
    /// Where clients and other nodes reach it.
    pub endpoints: Vec<Endpoint>,
    /// The broker's rack.
    pub rack: Option<String>,
    /// The broker's log directories.
    pub directories: Vec<Uuid>,
    /// The broker leads nothing and is in no in-sync set.
    pub is_fenced: bool,
    /// The broker is about to stop: it gets nothing to lead.
    pub is_stopping: bool,
    /// The disk is full, so the broker refuses records. Other replicas lead, and are in sync, where there are enough of them.
    pub is_disk_full: bool,
    /// The newest kind of metadata record that it reads; 0 for releases that do not say.
    pub newest_kind: i32,
}

impl BrokerImage {
    /// Whether it may lead and be in sync.
    pub fn is_active(&self) -> bool {
        !self.is_fenced && !self.is_stopping
    }

    /// Where it is reached by a listener's name; any of its endpoints if it has none of that name.
    pub fn endpoint(&self, listener: &str) -> Option<&Endpoint> {
        self.endpoints.iter().find(|e| e.listener == listener).or(self.endpoints.first())
    }
}

/// A partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PartitionImage {
    /// The nodes that hold it, the preferred leader first.
    pub replicas: Vec<i32>,
    /// Replicas in sync.
    pub in_sync: Vec<i32>,
    /// Replicas that are not in sync, but have everything committed (eligible leader replicas, KIP-966).
    pub eligible: Vec<i32>,
    /// Replicas that a reassignment adds.
    pub adding: Vec<i32>,
    /// Replicas that it removes.
    pub removing: Vec<i32>,
    /// Replicas whose copy could not be opened, until they are in sync again or their broker begins anew: none of them
    /// leads.
    pub damaged: Vec<i32>,
    /// Log directories that have everything committed, while their brokers run with others. Such a replica is eligible
    /// again once its broker is active with that directory.
    pub absent: Vec<AbsentDirectory>,
    /// The leader.
    pub leader: Option<NodeId>,
    /// Rises with each election, and when a replica is removed.
    pub leader_epoch: LeaderEpoch,
    /// How often it changed.
    pub partition_epoch: PartitionEpoch,
}

/// A topic.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TopicImage {
    /// The topic's id.
    pub id: Uuid,
    /// The topic's name.
    pub name: TopicName,
    /// The topic's partitions, by number.
    pub partitions: Vec<PartitionImage>,
    /// The topic's settings that are not at their default.
    pub configs: BTreeMap<String, String>,
}

impl TopicImage {
    /// The partition with this index.
    pub fn partition(&self, index: PartitionIndex) -> Option<&PartitionImage> {
        self.partitions.get(index.place()?)
    }

    /// The partitions with their indexes.
    pub fn indexed(&self) -> impl Iterator<Item = (PartitionIndex, &PartitionImage)> + Clone {
        (0..).map(PartitionIndex).zip(&self.partitions)
    }
}

/// Only reported to clients: no decision depends on it, so it does not make two images differ.
#[derive(Clone, Debug, Default)]
struct LastLeaders(SharedMap<(Uuid, PartitionIndex), NodeId>);

impl PartialEq for LastLeaders {
    fn eq(&self, _: &LastLeaders) -> bool {
        true
    }
}

/// Topics, brokers and counters. A clone shares all that grows with the cluster, so each change can work on one.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Image {
    topics: SharedMap<String, Arc<TopicImage>>,
    topics_version: u64,
    names: SharedMap<Uuid, String>,
    /// The topics that have each name in metrics, in order. Only one request can create several.
    metric_names: SharedMap<String, Vec<TopicName>>,
    brokers: BTreeMap<NodeId, BrokerImage>,
    next_producer_id: i64,
    partition_count: usize,
    min_in_sync: i32,
    unclean: bool,
    cluster_id: Option<ClusterId>,
    founder: Option<Uuid>,
    /// The last leader of each partition that has none. Snapshots do not hold it.
    last_leaders: LastLeaders,
    /// The levels of features that were changed, each with the number of its change.
    features: BTreeMap<String, (i16, i64)>,
    /// The settings of all else than topics, by Kafka's number for what it is and by its name.
    configs: SharedMap<(i32, String), BTreeMap<String, String>>,
    access: Access,
    links: Links,
    pub(super) health: Health,
    pub(super) store: StoreState,
    retention: BTreeMap<Option<NodeId>, String>,
}

/// The settings of whatever has none.
static NO_CONFIGS: BTreeMap<String, String> = BTreeMap::new();

impl Image {
    /// The ACLs, users and quotas.
    pub fn access(&self) -> &Access {
        &self.access
    }

    /// The links to other clusters.
    pub fn links(&self) -> &Links {
        &self.links
    }

    /// Whether the cluster has format version 2 or later. Builds before `ottla.version` used version 2 without its record.
    pub fn is_finalized(&self) -> bool {
        !self.features.is_empty()
            || !self.configs.is_empty()
            || !self.store.is_empty()
            || !self.retention.is_empty()
            || self.founder.is_some()
            || self.topics.contains_key("__transaction_state")
    }

    /// Whether a record has given a feature its level.
    pub(super) fn has_feature(&self, name: &str) -> bool {
        self.features.contains_key(name)
    }

    /// The level of a feature; 0 if this release does not know it.
    pub fn feature(&self, name: &str) -> i16 {
        if name == records::Feature::VERSION && !self.has_feature(name) {
            return if self.is_finalized() { records::Feature::VERSION_TRANSACTIONS } else { 1 };
        }
        if name == records::Feature::SHARE
            && self.feature(records::Feature::VERSION) < records::Feature::VERSION_SHARE_GROUPS
        {
            return 0;
        }
        let highest =
            || supported_features().find(|(known, ..)| *known == name).map_or(0, |(.., highest)| highest);
        self.features.get(name).map_or_else(highest, |(level, _)| *level)
    }

    /// The settings that were given to one broker at run time, or to all.
    pub fn broker_configs(&self, node: Option<NodeId>) -> &BTreeMap<String, String> {
        let name = node.map_or(String::new(), |node| node.to_string());
        self.configs.get(&(BROKER, name)).unwrap_or(&NO_CONFIGS)
    }

    /// The stored retention defaults: those that each broker has stated, and the cluster's under `None`.
    pub(super) fn retention_fields(&self) -> &BTreeMap<Option<NodeId>, String> {
        &self.retention
    }

    /// The settings that a group has of its own.
    pub fn group_configs(&self, group: &str) -> &BTreeMap<String, String> {
        self.configs.get(&(GROUP, group.to_owned())).unwrap_or(&NO_CONFIGS)
    }

    /// The groups that have settings of their own.
    pub fn configured_groups(&self) -> impl Iterator<Item = &str> {
        self.configs.keys().filter(|(kind, _)| *kind == GROUP).map(|(_, name)| name.as_str())
    }

    /// The settings of a subscription to metrics of clients.
    pub fn client_metrics(&self, subscription: &str) -> &BTreeMap<String, String> {
        self.configs.get(&(SUBSCRIPTION, subscription.to_owned())).unwrap_or(&NO_CONFIGS)
    }

    /// The names of the subscriptions to metrics of clients.
    pub fn subscriptions(&self) -> impl Iterator<Item = &str> {
        self.configs.keys().filter(|(kind, _)| *kind == SUBSCRIPTION).map(|(_, name)| name.as_str())
    }

    /// How often features were changed.
    pub fn features_epoch(&self) -> i64 {
        self.features.values().map(|(_, epoch)| *epoch).max().unwrap_or_default()
    }

    /// The log directory of the cluster's first controller, if that is known: it tells two clusters with one id apart.
    pub fn founder(&self) -> Option<Uuid> {
        self.founder
    }

    /// The cluster's id, once a controller has said it.
    pub fn cluster_id(&self) -> Option<ClusterId> {
        self.cluster_id.clone()
    }

    /// The topics, in the order of their names.
    pub fn topics(&self) -> impl Iterator<Item = &TopicImage> {
        self.topics.values().map(Arc::as_ref)
    }

    /// How often topics and partitions were made or removed: an image of the same log that has the same number has
    /// the same ones.
    pub fn topics_version(&self) -> u64 {
        self.topics_version
    }

    /// The topic of a name.
    pub fn topic(&self, name: &str) -> Option<&TopicImage> {
        self.topics.get(name).map(Arc::as_ref)
    }

    /// The topic of an id.
    pub fn topic_by_id(&self, id: Uuid) -> Option<&TopicImage> {
        self.topic(self.names.get(&id)?)
    }

    /// The first topic that has the same name in metrics as `name`.
    pub(super) fn colliding_topic(&self, name: &TopicName) -> Option<&TopicName> {
        self.metric_names.get(&name.in_metrics())?.first()
    }

    /// A partition, by its topic's id and its number.
    pub fn partition(&self, id: Uuid, index: PartitionIndex) -> Option<&PartitionImage> {
        self.topic_by_id(id)?.partition(index)
    }

    /// The brokers, in the order of their ids.
    pub fn brokers(&self) -> impl Iterator<Item = &BrokerImage> {
        self.brokers.values()
    }

    /// A broker.
    #[inline]
    pub fn broker(&self, node: NodeId) -> Option<&BrokerImage> {
        self.brokers.get(&node)
    }

    /// Whether a node is a broker that may lead.
    pub fn is_active(&self, node: i32) -> bool {
        self.broker(NodeId(node)).is_some_and(BrokerImage::is_active)
    }

    /// The first producer id that was not taken.
    pub fn next_producer_id(&self) -> i64 {
        self.next_producer_id
    }

    /// Whether all log directories of a broker are cordoned.
    pub(super) fn is_cordoned(&self, node: NodeId) -> bool {
        self.broker_configs(Some(node)).get(CORDONED).is_some_and(|dirs| dirs.trim() == "*")
    }

    /// Whether a node takes records: its disk is not known to be full.
    pub fn has_room(&self, node: i32) -> bool {
        self.broker(NodeId(node)).is_none_or(|broker| !broker.is_disk_full)
    }

    /// How many partitions there are.
    pub fn partition_count(&self) -> usize {
        self.partition_count
    }

    /// `min.insync.replicas` for a partition of `replicas` whose topic does not set it. If the cluster does not set it either,
    /// a partition of three or more replicas needs two, so that it survives the loss of a disk and still tolerates a restart.
    pub fn default_min_in_sync(&self, replicas: usize) -> i32 {
        let given = self.broker_configs(None).get(MIN_IN_SYNC).and_then(|value| value.parse().ok());
        let is_current =
            || self.feature(records::Feature::VERSION) >= records::Feature::VERSION_SAFE_DEFAULTS;
        match given.unwrap_or(self.min_in_sync) {
            0 if replicas >= 3 && is_current() => 2,
            count => count.max(1),
        }
    }

    /// `min.insync.replicas` of the controllers' own settings, or 0 if they do not set it.
    pub fn controllers_min_in_sync(&self) -> i32 {
        self.min_in_sync
    }

    /// The defaults that the active controller has published from its own settings.
    pub fn defaults(&self) -> records::Defaults {
        records::Defaults { min_in_sync: self.min_in_sync, unclean: self.unclean }
    }

    /// `unclean.leader.election.enable` where a topic does not say, if it was given at run time.
    pub fn default_unclean(&self) -> Option<bool> {
        Some(self.broker_configs(None).get(UNCLEAN)?.eq_ignore_ascii_case("true"))
    }

    /// How many replicas of a partition must be in sync for it to commit: the topic's `min.insync.replicas`, or fewer
    /// where it has fewer. Those that a reassignment is adding do not count as `replicas`.
    pub fn min_in_sync(&self, topic: &TopicImage, replicas: usize) -> usize {
        self.min_in_sync_with(&topic.configs, replicas)
    }

    /// [`Self::min_in_sync`] of a topic with settings `configs`, which need not exist yet.
    pub(super) fn min_in_sync_with(&self, configs: &BTreeMap<String, String>, replicas: usize) -> usize {
        let given = configs.get(MIN_IN_SYNC).and_then(|value| value.trim().parse().ok());
        let wanted: i32 = given.unwrap_or_else(|| self.default_min_in_sync(replicas));
        (wanted.max(1) as usize).min(replicas.max(1))
    }

    fn by_id(&mut self, id: &[u8]) -> &mut TopicImage {
        let name = self.names.get(&uuid(id)).expect("META-1: a record names a topic that exists");
        let topic = self.topics.get_mut(name).expect("META-1: names and topics agree");
        Arc::make_mut(topic)
    }

    fn broker_of(&mut self, node: i32, epoch: BrokerEpoch) -> &mut BrokerImage {
        let broker =
            self.brokers.get_mut(&NodeId(node)).expect("META-1: a record names a broker that exists");
        assert_eq!(broker.epoch, epoch, "META-1");
        broker
    }

    /// Takes in a record of the log.
    ///
    /// # Panics
    /// The record contradicts the image: the log is not what a controller wrote.
    pub fn replay(&mut self, record: &Record) {
        if matches!(record, Record::Topic(_) | Record::Partition(_) | Record::RemoveTopic(_)) {
            self.topics_version += 1;
        }
        match record {
            Record::Topic(r) => {
                let name = TopicName::new(&r.name).expect("META-1: the controller checked the name");
                let alike = self.metric_names.get_or_default(name.in_metrics());
                let at = alike.partition_point(|other| *other < name);
                alike.insert(at, name.clone());
                let topic =
                    TopicImage { id: uuid(&r.id), name, partitions: Vec::new(), configs: BTreeMap::new() };
                self.names.insert(topic.id, r.name.clone());
                assert!(self.topics.insert(r.name.clone(), Arc::new(topic)).is_none(), "META-1");
            }
            Record::Partition(r) => {
                let topic = self.by_id(&r.topic_id);
                assert_eq!(topic.partitions.len(), r.index as usize, "META-1");
                topic.partitions.push(PartitionImage {
                    replicas: r.replicas.clone(),
                    in_sync: r.in_sync.clone(),
                    eligible: r.eligible.clone(),
                    adding: r.adding.clone(),
                    removing: r.removing.clone(),
                    damaged: r.damaged.clone(),
                    absent: r.absent.clone(),
                    leader: (0 <= r.leader).then_some(NodeId(r.leader)),
                    leader_epoch: LeaderEpoch(r.leader_epoch),
                    partition_epoch: PartitionEpoch(r.partition_epoch),
                });
                self.partition_count += 1;
            }
            Record::PartitionChange(r) => {
                self.note_last_leader(r);
                self.change_partition(r);
            }
            Record::RemoveTopic(r) => {
                let name = self.names.remove(&uuid(&r.id)).expect("META-1: a topic is removed once");
                let topic = self.topics.remove(&name).expect("META-1: names and topics agree");
                let alike = self.metric_names.get_or_default(topic.name.in_metrics());
                alike.retain(|other| *other != topic.name);
                if alike.is_empty() {
                    self.metric_names.remove(&topic.name.in_metrics());
                }
                for (index, _) in topic.indexed() {
                    self.last_leaders.0.remove(&(topic.id, index));
                }
                self.partition_count -= topic.partitions.len();
            }
            Record::TopicConfig(r) => {
                let configs = &mut self.by_id(&r.topic_id).configs;
                match &r.value {
                    Some(value) => configs.insert(r.name.clone(), value.clone()),
                    None => configs.remove(&r.name),
                };
            }
            Record::RegisterBroker(r) => self.register(r),
            Record::BrokerChange(r) => {
                let broker = self.broker_of(r.node, BrokerEpoch(r.epoch));
                broker.is_fenced = r.is_fenced.unwrap_or(broker.is_fenced);
                if !broker.is_fenced {
                    broker.active_epoch = broker.epoch;
                }
                broker.is_stopping = r.is_stopping.unwrap_or(broker.is_stopping);
                broker.is_disk_full = r.is_disk_full.unwrap_or(broker.is_disk_full);
                broker.newest_kind = r.newest_kind.unwrap_or(broker.newest_kind);
            }
            Record::UnregisterBroker(r) => {
                self.broker_of(r.node, BrokerEpoch(r.epoch));
                self.brokers.remove(&NodeId(r.node));
            }
            Record::ProducerIds(r) => {
                assert!(self.next_producer_id <= r.next, "META-2");
                self.next_producer_id = r.next;
            }
            Record::Defaults(r) => (self.min_in_sync, self.unclean) = (r.min_in_sync, r.unclean),
            Record::Cluster(r) => {
                self.cluster_id = Some(ClusterId::from_bytes(&r.id));
                self.founder = r.founder[..].try_into().ok().map(Uuid);
            }
            Record::Counters(r) => self.topics_version = r.topics_version,
            Record::Feature(r) => {
                self.features.insert(r.name.clone(), (r.level as i16, r.epoch));
            }
            Record::Access(r) => self.access.replay(r),
            Record::Link(r) => self.links.replay(r),
            Record::Health(r) => self.health.replay(r),
            Record::Store(r) => self.store.replay(*r),
            Record::Retention(r) => {
                match &r.values {
                    Some(values) => self.retention.insert(r.broker, values.clone()),
                    None => self.retention.remove(&r.broker),
                };
            }
            Record::Config(r) => {
                let key = (r.resource_type, r.resource.clone());
                let configs = self.configs.get_or_default(key.clone());
                match &r.value {
                    Some(value) => configs.insert(r.name.clone(), value.clone()),
                    None => configs.remove(&r.name),
                };
                if configs.is_empty() {
                    self.configs.remove(&key);
                }
            }
        }
    }

    fn register(&mut self, r: &records::RegisterBroker) {
        let node = NodeId(r.node);
        let broker = BrokerImage {
            node,
            incarnation: uuid(&r.incarnation),
            epoch: BrokerEpoch(r.epoch),
            active_epoch: BrokerEpoch(if r.is_fenced { r.active_epoch } else { r.epoch }),
            endpoints: r.endpoints.clone(),
            rack: r.rack.clone(),
            directories: r.directories.iter().map(|id| uuid(id)).collect(),
            is_fenced: r.is_fenced,
            is_stopping: r.is_stopping,
            is_disk_full: r.is_disk_full,
            newest_kind: r.newest_kind,
        };
        self.brokers.insert(node, broker);
        let is_touched = |p: &PartitionImage| {
            let is_absent = p.absent.iter().any(|absent| absent.node == r.node);
            p.leader == Some(node) || p.damaged.contains(&r.node) || is_absent
        };
        let touched = self.topics().filter(|topic| topic.partitions.iter().any(is_touched));
        let touched: Vec<Uuid> = touched.map(|topic| topic.id).collect();
        for id in touched {
            for partition in self.by_id(&id.0).partitions.iter_mut().filter(|p| is_touched(p)) {
                // The broker reports again which copies it cannot open, before it is active.
                partition.damaged.retain(|damaged| *damaged != r.node);
                for absent in partition.absent.iter_mut().filter(|absent| absent.node == r.node) {
                    if r.previous_epoch.is_some_and(|previous| absent.was_served_in(BrokerEpoch(previous))) {
                        absent.serve_in(r.epoch);
                    }
                }
                if partition.leader == Some(node) {
                    partition.leader_epoch.0 += 1;
                    partition.partition_epoch.0 += 1;
                }
            }
        }
    }

    fn change_partition(&mut self, r: &records::PartitionChange) {
        let topic = self.by_id(&r.topic_id);
        let partition = topic.partitions.get_mut(r.index as usize).expect("META-1: the partition exists");
        let set = |to: &mut Vec<i32>, given: &Option<records::Nodes>| {
            if let Some(given) = given {
                to.clone_from(&given.nodes);
            }
        };
        set(&mut partition.replicas, &r.replicas);
        set(&mut partition.in_sync, &r.in_sync);
        set(&mut partition.eligible, &r.eligible);
        set(&mut partition.adding, &r.adding);
        set(&mut partition.removing, &r.removing);
        set(&mut partition.damaged, &r.damaged);
        partition.absent.clone_from(&r.absent);
        if let Some(leader) = r.leader {
            partition.leader = (0 <= leader).then_some(NodeId(leader));
            partition.leader_epoch.0 = r.leader_epoch.unwrap_or(partition.leader_epoch.0 + 1);
        }
        partition.partition_epoch.0 += 1;
        partition.check();
    }

    fn note_last_leader(&mut self, change: &records::PartitionChange) {
        let key @ (topic, index) = (uuid(&change.topic_id), PartitionIndex(change.index));
        match (change.leader, self.partition(topic, index).and_then(|partition| partition.leader)) {
            (Some(0..), _) => drop(self.last_leaders.0.remove(&key)),
            (Some(_), Some(last)) => drop(self.last_leaders.0.insert(key, last)),
            _ => {}
        }
    }

    /// The last leader of a partition that has none. After a snapshot was loaded, an eligible replica stands in for it.
    pub fn last_leader(&self, topic: Uuid, index: PartitionIndex) -> Option<NodeId> {
        let partition = self.partition(topic, index).filter(|partition| partition.leader.is_none())?;
        self.last_leaders.0.get(&(topic, index)).copied().or(partition.eligible.first().copied().map(NodeId))
    }

    /// The records that make this image of an empty one.
    pub fn snapshot(&self) -> Vec<Record> {
        let mut records = vec![Record::Defaults(self.defaults())];
        let (cluster, founder) =
            (self.cluster_id.as_ref(), self.founder.map_or(Vec::new(), |id| id.0.to_vec()));
        records.extend(cluster.map(|id| Record::Cluster(records::Cluster { id: id.to_bytes(), founder })));
        records.push(Record::ProducerIds(records::ProducerIds { next: self.next_producer_id }));
        records.extend(self.features.iter().map(|(name, (level, epoch))| {
            Record::Feature(records::Feature { name: name.clone(), level: (*level).into(), epoch: *epoch })
        }));
        for ((resource_type, resource), configs) in &self.configs {
            records.extend(configs.iter().map(|(name, value)| {
                let (resource_type, resource) = (*resource_type, resource.clone());
                let (name, value) = (name.clone(), Some(value.clone()));
                Record::Config(records::Config { resource_type, resource, name, value })
            }));
        }
        self.store.snapshot(&mut records);
        let mut retention = Vec::from_iter(
            self.retention
                .iter()
                .map(|(broker, values)| RetentionRecord { broker: *broker, values: Some(values.clone()) }),
        );
        retention.sort_by_cached_key(RetentionRecord::name);
        records.extend(retention.into_iter().map(Record::Retention));
        self.access.snapshot(&mut records);
        self.links.snapshot(&mut records);
        self.health.snapshot(&mut records);
        records.extend(self.brokers.values().map(|b| {
            Record::RegisterBroker(records::RegisterBroker {
                node: b.node.0,
                incarnation: b.incarnation.0.to_vec(),
                endpoints: b.endpoints.clone(),
                rack: b.rack.clone(),
                epoch: b.epoch.0,
                is_fenced: b.is_fenced,
                is_stopping: b.is_stopping,
                directories: b.directories.iter().map(|id| id.0.to_vec()).collect(),
                active_epoch: b.active_epoch.0,
                previous_epoch: None,
                is_disk_full: b.is_disk_full,
                newest_kind: b.newest_kind,
            })
        }));
        for topic in self.topics.values() {
            let id = topic.id.0.to_vec();
            records.push(Record::Topic(records::Topic { id: id.clone(), name: topic.name.to_string() }));
            records.extend(topic.configs.iter().map(|(name, value)| {
                let (name, value) = (name.clone(), Some(value.clone()));
                Record::TopicConfig(records::TopicConfig { topic_id: id.clone(), name, value })
            }));
            records.extend(topic.partitions.iter().enumerate().map(|(index, p)| {
                let eligible = p.eligible.clone();
                crate::planted!("controller/snapshot-omits-eligible": eligible = Vec::new());
                Record::Partition(records::Partition {
                    topic_id: id.clone(),
                    index: index as i32,
                    replicas: p.replicas.clone(),
                    in_sync: p.in_sync.clone(),
                    leader: p.leader.map_or(-1, |node| node.0),
                    leader_epoch: p.leader_epoch.0,
                    partition_epoch: p.partition_epoch.0,
                    eligible,
                    adding: p.adding.clone(),
                    removing: p.removing.clone(),
                    damaged: p.damaged.clone(),
                    absent: p.absent.clone(),
                })
            }));
        }
        records.push(Record::Counters(records::Counters { topics_version: self.topics_version }));
        records
    }
}

impl PartitionImage {
    /// Whether a node holds it.
    pub fn has_replica(&self, node: i32) -> bool {
        self.replicas.contains(&node)
    }

    /// Returns the directory that `broker` runs with, if it counts as absent still: it has everything committed.
    pub fn returned(&self, broker: &BrokerImage) -> Option<&AbsentDirectory> {
        self.absent.iter().find(|absent| absent.node == broker.node.0 && absent.was_served_in(broker.epoch))
    }

    /// ISR-1: who is in sync, or eligible, holds the partition; nobody is both, nor is its copy damaged, nor its directory
    /// absent; a leader is in sync.
    fn check(&self) {
        let held = |nodes: &[i32]| nodes.iter().all(|node| self.has_replica(*node));
        assert!(held(&self.in_sync) && held(&self.eligible), "ISR-1: {self:?}");
        assert!(self.in_sync.iter().all(|node| !self.eligible.contains(node)), "ISR-1: {self:?}");
        assert!(self.leader.is_none_or(|leader| self.in_sync.contains(&leader.0)), "ISR-1: {self:?}");
        let is_trusted = |node: &i32| self.in_sync.contains(node) || self.eligible.contains(node);
        assert!(held(&self.damaged) && !self.damaged.iter().any(is_trusted), "ISR-1: {self:?}");
        let absent: Vec<i32> = self.absent.iter().map(|absent| absent.node).collect();
        assert!(held(&absent) && !absent.iter().any(is_trusted), "ISR-1: {self:?}");
    }
}

impl records::Config {
    /// Whether this is a setting of one broker or of all, which topics may inherit.
    pub fn is_about_brokers(&self) -> bool {
        self.resource_type == BROKER
    }
}

impl Links {
    /// The first leader epoch in which a partition's batches come from this cluster's producers.
    pub fn writable_from(&self, topic: &TopicImage, index: PartitionIndex) -> LeaderEpoch {
        self.topic(topic.name.as_str(), topic.id).map_or(LeaderEpoch(0), |entry| entry.writable_from(index))
    }
}
