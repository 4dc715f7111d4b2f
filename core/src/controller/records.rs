//! The records of the metadata log: protobuf bodies behind a kind and a version.
//!
//! A reader that meets a kind or version it does not know stops: skipping one, as protobuf would, makes
//! two nodes disagree.
//!
//! Access control, links, health, the object store and the retention defaults have typed records, which are
//! stored as [`Config`] records with resource types of their own. A release preserves a `Config` record of a
//! resource type that it does not know.
//!
//! Snapshots hold the same records. Voters and epochs are Kafka's control records. The vote, in the file `quorum-state`, is
//! protobuf behind a length and a CRC-32.

mod access;
mod health;
mod links;
mod retention;
mod store;

use prost::Message as _;

pub(super) use self::access::{join, split};
pub use self::{
    access::AccessRecord,
    health::HealthRecord,
    links::LinkRecord,
    retention::RetentionRecord,
    store::{Binding, StoreRecord},
};
use crate::{
    framed::{frame, unframe},
    types::{BrokerEpoch, LeaderEpoch, NodeId, Uuid},
};

/// A topic was created.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Topic {
    /// The topic's id.
    #[prost(bytes = "vec", tag = "1")]
    pub id: Vec<u8>,
    /// The topic's name.
    #[prost(string, tag = "2")]
    pub name: String,
}

/// A partition was created, or this is how it stands in a snapshot.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Partition {
    /// The topic.
    #[prost(bytes = "vec", tag = "1")]
    pub topic_id: Vec<u8>,
    /// The partition's number.
    #[prost(int32, tag = "2")]
    pub index: i32,
    /// The nodes that hold it, the preferred leader first.
    #[prost(int32, repeated, tag = "3")]
    pub replicas: Vec<i32>,
    /// Replicas in sync.
    #[prost(int32, repeated, tag = "4")]
    pub in_sync: Vec<i32>,
    /// The leader, -1 for none.
    #[prost(int32, tag = "5")]
    pub leader: i32,
    /// Rises with each election, and when a replica is removed.
    #[prost(int32, tag = "6")]
    pub leader_epoch: i32,
    /// How often it was changed.
    #[prost(int32, tag = "7")]
    pub partition_epoch: i32,
    /// Replicas that have everything committed, though they are not in sync.
    #[prost(int32, repeated, tag = "8")]
    pub eligible: Vec<i32>,
    /// Replicas that a reassignment adds.
    #[prost(int32, repeated, tag = "9")]
    pub adding: Vec<i32>,
    /// Replicas that it removes.
    #[prost(int32, repeated, tag = "10")]
    pub removing: Vec<i32>,
    /// Replicas whose copy could not be opened.
    #[prost(int32, repeated, tag = "11")]
    pub damaged: Vec<i32>,
    /// Log directories that have everything committed, while their brokers run with others.
    #[prost(message, repeated, tag = "12")]
    pub absent: Vec<AbsentDirectory>,
}

/// A log directory that has everything that a partition has committed, while its broker runs with another one.
///
/// A directory is known by the broker epochs that it was served in: a copy of it that is older, and lacks records, was
/// served in earlier ones.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct AbsentDirectory {
    /// The broker.
    #[prost(int32, tag = "1")]
    pub node: i32,
    /// The directory's id, for operators.
    #[prost(bytes = "vec", tag = "2")]
    pub directory: Vec<u8>,
    /// The last broker epoch in which the broker was active with it.
    #[prost(int64, tag = "3")]
    pub active_epoch: i64,
    /// The broker's last epoch before it ran with another directory.
    #[prost(int64, tag = "4")]
    pub last_epoch: i64,
    /// Broker epochs in which it was served again since, and was not active.
    #[prost(int64, repeated, tag = "5")]
    pub later_epochs: Vec<i64>,
}

impl AbsentDirectory {
    /// How many of the later epochs are remembered. A directory says the last one, or one shortly before if its broker
    /// crashed before it had written that down.
    const LATER_EPOCHS_MAX: usize = 8;

    /// Whether a broker ran with this directory in an epoch.
    pub fn was_served_in(&self, epoch: BrokerEpoch) -> bool {
        let BrokerEpoch(epoch) = epoch;
        (self.active_epoch..=self.last_epoch).contains(&epoch) || self.later_epochs.contains(&epoch)
    }

    /// Notes that the broker runs with this directory in an epoch.
    pub(super) fn serve_in(&mut self, epoch: i64) {
        if self.later_epochs.len() == Self::LATER_EPOCHS_MAX {
            self.later_epochs.remove(0);
        }
        self.later_epochs.push(epoch);
    }
}

/// A list of nodes, where none given is something else than none.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Nodes {
    /// The nodes.
    #[prost(int32, repeated, tag = "1")]
    pub nodes: Vec<i32>,
}

/// A partition changed: what is given is new, the rest stays. Its partition epoch is one more.
#[derive(Clone, PartialEq, prost::Message)]
pub struct PartitionChange {
    /// The topic.
    #[prost(bytes = "vec", tag = "1")]
    pub topic_id: Vec<u8>,
    /// The partition's number.
    #[prost(int32, tag = "2")]
    pub index: i32,
    /// The leader, -1 for none. Given, it begins a new leader epoch, whether it led before or not.
    #[prost(int32, optional, tag = "3")]
    pub leader: Option<i32>,
    /// Replicas in sync.
    #[prost(message, optional, tag = "4")]
    pub in_sync: Option<Nodes>,
    /// Replicas that have everything committed, though they are not in sync.
    #[prost(message, optional, tag = "5")]
    pub eligible: Option<Nodes>,
    /// The nodes that hold it.
    #[prost(message, optional, tag = "6")]
    pub replicas: Option<Nodes>,
    /// Replicas that a reassignment adds.
    #[prost(message, optional, tag = "7")]
    pub adding: Option<Nodes>,
    /// Replicas that it removes.
    #[prost(message, optional, tag = "8")]
    pub removing: Option<Nodes>,
    /// Replicas whose copy could not be opened.
    #[prost(message, optional, tag = "9")]
    pub damaged: Option<Nodes>,
    /// Log directories that have everything committed, while their brokers run with others: all of them, changed or not. A
    /// controller of a release that does not know them forgets them with each change, as it may let others commit.
    #[prost(message, repeated, tag = "10")]
    pub absent: Vec<AbsentDirectory>,
    /// With `leader`: the new leader epoch, if that is not simply the next. It needs format version 7.
    #[prost(int32, optional, tag = "11")]
    pub leader_epoch: Option<i32>,
}

/// A topic was deleted.
#[derive(Clone, PartialEq, prost::Message)]
pub struct RemoveTopic {
    /// The topic's id.
    #[prost(bytes = "vec", tag = "1")]
    pub id: Vec<u8>,
}

/// A topic's setting was set, or returned to its default.
#[derive(Clone, PartialEq, prost::Message)]
pub struct TopicConfig {
    /// The topic.
    #[prost(bytes = "vec", tag = "1")]
    pub topic_id: Vec<u8>,
    /// The setting.
    #[prost(string, tag = "2")]
    pub name: String,
    /// The setting's value; absent is the default.
    #[prost(string, optional, tag = "3")]
    pub value: Option<String>,
}

/// A broker came up. Every partition that it leads gets a new leader epoch: no incarnation appends in an
/// epoch of an earlier one.
#[derive(Clone, PartialEq, prost::Message)]
pub struct RegisterBroker {
    /// The node.
    #[prost(int32, tag = "1")]
    pub node: i32,
    /// The start of its process.
    #[prost(bytes = "vec", tag = "2")]
    pub incarnation: Vec<u8>,
    /// Where clients reach it.
    #[prost(message, repeated, tag = "3")]
    pub endpoints: Vec<Endpoint>,
    /// The broker's rack.
    #[prost(string, optional, tag = "4")]
    pub rack: Option<String>,
    /// The broker epoch: the offset of this record in the log.
    #[prost(int64, tag = "5")]
    pub epoch: i64,
    /// The broker leads nothing and is in no in-sync set until it has caught up with the metadata.
    #[prost(bool, tag = "6")]
    pub is_fenced: bool,
    /// The broker is about to stop.
    #[prost(bool, tag = "7")]
    pub is_stopping: bool,
    /// The broker's log directories.
    #[prost(bytes = "vec", repeated, tag = "8")]
    pub directories: Vec<Vec<u8>>,
    /// The last broker epoch in which it was active.
    #[prost(int64, tag = "9")]
    pub active_epoch: i64,
    /// The broker epoch that its directory was served in last; absent for none, and in a snapshot.
    #[prost(int64, optional, tag = "10")]
    pub previous_epoch: Option<i64>,
    /// The broker's disk is full.
    #[prost(bool, tag = "11")]
    pub is_disk_full: bool,
    /// The newest kind of metadata record that the broker reads; 0 for releases that do not say.
    #[prost(int32, tag = "12")]
    pub newest_kind: i32,
}

/// A broker's state changed: what is given is new.
#[derive(Clone, PartialEq, prost::Message)]
pub struct BrokerChange {
    /// The node.
    #[prost(int32, tag = "1")]
    pub node: i32,
    /// The broker epoch.
    #[prost(int64, tag = "2")]
    pub epoch: i64,
    /// Whether it is fenced.
    #[prost(bool, optional, tag = "3")]
    pub is_fenced: Option<bool>,
    /// Whether it is about to stop.
    #[prost(bool, optional, tag = "4")]
    pub is_stopping: Option<bool>,
    /// Whether its disk is full.
    #[prost(bool, optional, tag = "5")]
    pub is_disk_full: Option<bool>,
    /// The newest kind of metadata record that the broker reads.
    #[prost(int32, optional, tag = "6")]
    pub newest_kind: Option<i32>,
}

/// A broker is no part of the cluster any more.
#[derive(Clone, PartialEq, prost::Message)]
pub struct UnregisterBroker {
    /// The node.
    #[prost(int32, tag = "1")]
    pub node: i32,
    /// The broker epoch.
    #[prost(int64, tag = "2")]
    pub epoch: i64,
}

/// The controller's own settings, as defaults for topics that do not set them.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Defaults {
    /// `min.insync.replicas`, or 0 if no controller sets it.
    #[prost(int32, tag = "1")]
    pub min_in_sync: i32,
    /// `unclean.leader.election.enable`. Brokers only report it: each controller decides by its own setting, so a release
    /// that drops this field elects the same leaders.
    #[prost(bool, tag = "2")]
    pub unclean: bool,
}

/// One listener of a broker, as clients see it.
#[derive(Clone, PartialEq, Hash, prost::Message)]
pub struct Endpoint {
    /// The listener.
    #[prost(string, tag = "1")]
    pub listener: String,
    /// The host.
    #[prost(string, tag = "2")]
    pub host: String,
    /// The port.
    #[prost(uint32, tag = "3")]
    pub port: u32,
    /// Kafka's number of its security protocol.
    #[prost(int32, tag = "4")]
    pub security_protocol: i32,
}

/// Producer ids below this are taken.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ProducerIds {
    /// The first that is free.
    #[prost(int64, tag = "1")]
    pub next: i64,
}

/// The cluster's id.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Cluster {
    /// The id.
    #[prost(bytes = "vec", tag = "1")]
    pub id: Vec<u8>,
    /// The log directory of its first controller; empty in earlier releases. Nodes that all start without their data begin
    /// another cluster, and settings may give it the same id.
    #[prost(bytes = "vec", tag = "2")]
    pub founder: Vec<u8>,
}

/// Counters of an image that its snapshot must carry, as the other records do not imply them.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Counters {
    /// How often topics and partitions were made or removed.
    #[prost(uint64, tag = "1")]
    pub topics_version: u64,
}

/// A feature of the cluster has another level.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Feature {
    /// The feature's name.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The level.
    #[prost(int32, tag = "2")]
    pub level: i32,
    /// How often features were changed by then.
    #[prost(int64, tag = "3")]
    pub epoch: i64,
}

impl Feature {
    /// The feature that gates formats on disk and between nodes.
    pub const VERSION: &str = "ottla.version";
    /// The highest level of it that this release reads.
    pub const VERSION_MAX: i16 = 7;
    /// The level of a cluster that has `Config` records or transactions, but no record of its level.
    pub const VERSION_TRANSACTIONS: i16 = 2;
    /// The level at which coordinators may store share groups and their state.
    pub const VERSION_SHARE_GROUPS: i16 = 4;
    /// The level at which the metadata has the states of log directories, demotions and losses.
    pub(super) const VERSION_HEALTH: i16 = 6;
    /// The level at which `min.insync.replicas` may be left unset in the metadata, and the bucket is rewritten after erasures.
    pub const VERSION_SAFE_DEFAULTS: i16 = 7;
    /// The level at which checkpoints may be [light](crate::log::state).
    pub const VERSION_LIGHT_CHECKPOINTS: i16 = 7;
    /// The level at which a share group may be ordered. A broker of an earlier release would ignore that.
    pub const VERSION_ORDERED_QUEUES: i16 = 7;
    /// Kafka's feature for share groups. It is at level 0 below [`VERSION_SHARE_GROUPS`](Self::VERSION_SHARE_GROUPS).
    pub const SHARE: &str = "share.version";

    fn known(self) -> Result<Feature, String> {
        let Feature { name, level, .. } = &self;
        if name == Self::VERSION && i32::from(Self::VERSION_MAX) < *level {
            return Err(format!(
                "the cluster has {name} {level}, but this release supports up to {}",
                Self::VERSION_MAX
            ));
        }
        Ok(self)
    }
}

/// A setting of something else than a topic was set, or returned to its default.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Config {
    /// Kafka's number for what it is a setting of.
    #[prost(int32, tag = "1")]
    pub resource_type: i32,
    /// The name of that; empty for all brokers.
    #[prost(string, tag = "2")]
    pub resource: String,
    /// The setting.
    #[prost(string, tag = "3")]
    pub name: String,
    /// The setting's value; absent is the default.
    #[prost(string, optional, tag = "4")]
    pub value: Option<String>,
}

impl Config {
    fn new(resource_type: i32, resource: &str, name: &str, value: Option<String>) -> Config {
        Config { resource_type, resource: resource.to_owned(), name: name.to_owned(), value }
    }

    /// Parses the value, which is absent in a removal. The outer `None` means that it is invalid.
    fn parse_value<T>(&self, parse: impl FnOnce(&str) -> Option<T>) -> Option<Option<T>> {
        match self.value.as_deref() {
            Some(text) => parse(text).map(Some),
            None => Some(None),
        }
    }

    /// Returns the record that is stored in this form.
    fn into_record(self) -> Result<Record, String> {
        let record = match self.resource_type {
            access::ACL..=access::HAD_USERS => AccessRecord::from_config(&self).map(Record::Access),
            links::LINK..=links::COPIED_ACCESS => LinkRecord::from_config(&self).map(Record::Link),
            health::BROKER_STATE..=health::CONDITION => HealthRecord::from_config(&self).map(Record::Health),
            StoreRecord::RESOURCE if StoreRecord::is_known(&self) => {
                StoreRecord::from_config(&self).map(Record::Store)
            }
            retention::RETENTION => RetentionRecord::from_config(&self).map(Record::Retention),
            _ => return Ok(Record::Config(self)),
        };
        // The value may be a secret.
        let Config { resource_type, resource, name, .. } = self;
        record.ok_or_else(|| {
            format!("a metadata record of resource type {resource_type} is invalid: resource {resource:?}, name {name:?}")
        })
    }
}

/// The newest kind of record that this release reads. Brokers register with it, so it also tells which format versions they
/// read: 14 means version 2, and 15 to 19, which no record has, mean versions 3 to 7.
pub const NEWEST_KIND: i32 = 19;

/// A record of the metadata log.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum Record {
    Topic(Topic),
    Partition(Partition),
    RemoveTopic(RemoveTopic),
    TopicConfig(TopicConfig),
    RegisterBroker(RegisterBroker),
    ProducerIds(ProducerIds),
    PartitionChange(PartitionChange),
    BrokerChange(BrokerChange),
    UnregisterBroker(UnregisterBroker),
    Defaults(Defaults),
    Cluster(Cluster),
    Counters(Counters),
    Feature(Feature),
    Config(Config),
    Access(AccessRecord),
    Link(LinkRecord),
    Health(HealthRecord),
    Store(StoreRecord),
    Retention(RetentionRecord),
}

/// The version of every record so far.
const VERSION: u16 = 0;

impl Record {
    /// Encodes the record: kind and version as big-endian `u16`, then the body.
    pub fn encode(&self) -> Vec<u8> {
        let (kind, body) = match self {
            Record::Topic(r) => (1u16, r.encode_to_vec()),
            Record::Partition(r) => (2, r.encode_to_vec()),
            Record::RemoveTopic(r) => (3, r.encode_to_vec()),
            Record::TopicConfig(r) => (4, r.encode_to_vec()),
            Record::RegisterBroker(r) => (5, r.encode_to_vec()),
            Record::ProducerIds(r) => (6, r.encode_to_vec()),
            Record::PartitionChange(r) => (7, r.encode_to_vec()),
            Record::BrokerChange(r) => (8, r.encode_to_vec()),
            Record::UnregisterBroker(r) => (9, r.encode_to_vec()),
            Record::Defaults(r) => (10, r.encode_to_vec()),
            Record::Cluster(r) => (11, r.encode_to_vec()),
            Record::Counters(r) => (12, r.encode_to_vec()),
            Record::Feature(r) => (13, r.encode_to_vec()),
            Record::Config(r) => (14, r.encode_to_vec()),
            Record::Access(r) => (14, r.to_config().encode_to_vec()),
            Record::Link(r) => (14, r.to_config().encode_to_vec()),
            Record::Health(r) => (14, r.to_config().encode_to_vec()),
            Record::Store(r) => (14, r.to_config().encode_to_vec()),
            Record::Retention(r) => (14, r.to_config().encode_to_vec()),
        };
        [&kind.to_be_bytes()[..], &VERSION.to_be_bytes(), &body].concat()
    }

    /// Reads a record.
    ///
    /// # Errors
    /// A kind or version that this release does not know, or an invalid body.
    pub fn decode(bytes: &[u8]) -> Result<Record, String> {
        let (head, body) = bytes.split_first_chunk::<4>().ok_or("a metadata record is truncated")?;
        let (kind, version) =
            (u16::from_be_bytes([head[0], head[1]]), u16::from_be_bytes([head[2], head[3]]));
        let unknown = || {
            format!(
                "this release does not know metadata records of kind {kind}, version {version}: start a newer one"
            )
        };
        if version != VERSION {
            return Err(unknown());
        }
        let wrong = |e: prost::DecodeError| format!("a metadata record of kind {kind} cannot be read: {e}");
        Ok(match kind {
            1 => Record::Topic(Topic::decode(body).map_err(wrong)?),
            2 => Record::Partition(Partition::decode(body).map_err(wrong)?),
            3 => Record::RemoveTopic(RemoveTopic::decode(body).map_err(wrong)?),
            4 => Record::TopicConfig(TopicConfig::decode(body).map_err(wrong)?),
            5 => Record::RegisterBroker(RegisterBroker::decode(body).map_err(wrong)?),
            6 => Record::ProducerIds(ProducerIds::decode(body).map_err(wrong)?),
            7 => Record::PartitionChange(PartitionChange::decode(body).map_err(wrong)?),
            8 => Record::BrokerChange(BrokerChange::decode(body).map_err(wrong)?),
            9 => Record::UnregisterBroker(UnregisterBroker::decode(body).map_err(wrong)?),
            10 => Record::Defaults(Defaults::decode(body).map_err(wrong)?),
            11 => Record::Cluster(Cluster::decode(body).map_err(wrong)?),
            12 => Record::Counters(Counters::decode(body).map_err(wrong)?),
            13 => Record::Feature(Feature::decode(body).map_err(wrong)?.known()?),
            14 => Config::decode(body).map_err(wrong)?.into_record()?,
            _ => return Err(unknown()),
        })
    }
}

impl From<&[i32]> for Nodes {
    fn from(nodes: &[i32]) -> Nodes {
        Nodes { nodes: nodes.to_vec() }
    }
}

/// Reads an id of a record.
///
/// # Panics
/// The id has not 16 bytes: no release writes that.
pub fn uuid(bytes: &[u8]) -> Uuid {
    Uuid(bytes.try_into().expect("an id has 16 bytes"))
}

/// The election state that a voter persists ([`crate::raft::ElectionState`]), in a file of its own.
#[derive(Clone, PartialEq, prost::Message)]
pub struct QuorumState {
    /// The epoch.
    #[prost(int32, tag = "1")]
    pub epoch: i32,
    /// The vote.
    #[prost(int32, optional, tag = "2")]
    pub voted_for: Option<i32>,
}

impl QuorumState {
    /// The file's bytes, framed.
    pub fn to_file(state: crate::raft::ElectionState) -> Vec<u8> {
        let state = QuorumState { epoch: state.epoch.0, voted_for: state.voted_for.map(|n| n.0) };
        frame(&state.encode_to_vec())
    }

    /// Reads the file; `None` if it is damaged.
    pub fn from_file(bytes: &[u8]) -> Option<crate::raft::ElectionState> {
        let state = QuorumState::decode(unframe(bytes)?).ok()?;
        Some(crate::raft::ElectionState {
            epoch: LeaderEpoch(state.epoch),
            voted_for: state.voted_for.map(NodeId),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_kinds_and_versions_stop_the_reader() {
        let bytes = Record::ProducerIds(ProducerIds { next: 1000 }).encode();
        assert_eq!(Record::decode(&bytes), Ok(Record::ProducerIds(ProducerIds { next: 1000 })));
        assert!(Record::decode(&[0, 99, 0, 0]).unwrap_err().contains("kind 99"));
        assert!(Record::decode(&[0, 1, 0, 7]).unwrap_err().contains("version 7"));
    }

    const ID: &str = "AQEBAQEBAQEBAQEBAQEBAQ";

    fn stored(resource_type: i32, resource: &str, name: &str, value: Option<&str>) -> Vec<u8> {
        Record::Config(Config::new(resource_type, resource, name, value.map(str::to_owned))).encode()
    }

    #[test]
    fn typed_records_keep_their_stored_form() {
        let binding = format!("{ID} 3 {ID}");
        let deleted = format!("deleted.{ID}");
        for (resource_type, resource, name, value) in [
            (1_000, "1:21:36:orders", "1:31:36:User:a1:*", ""),
            (1_001, "alice", "SCRAM-SHA-256", "salt=x"),
            (1_002, "6:=alice1:*0:", "producer_byte_rate", "1024"),
            (2_000, "east", "topics", "orders"),
            (2_001, "orders", "stopped.0", "why"),
            (2_002, "east", "key", ""),
            (3_000, "1", "", "CAc"),
            (3_001, "1", ID, ""),
            (3_002, "CAE", "", "CAc"),
            (3_003, "a", "", "CgFh"),
            (4_000, "", "binding", binding.as_str()),
            (4_000, "", "backs.up.all", "true"),
            (4_000, "", "stale.producers.below", "1000"),
            (4_000, "", deleted.as_str(), "77"),
            (5_000, "", "cluster", "log.retention.ms=5 later=1"),
            (5_000, "", "2", ""),
        ] {
            for value in [Some(value), None] {
                let bytes = stored(resource_type, resource, name, value);
                let record = Record::decode(&bytes).unwrap();
                assert!(!matches!(record, Record::Config(_)), "{record:?}");
                assert_eq!(record.encode(), bytes, "{record:?}");
            }
        }
        assert_eq!(
            Record::decode(&stored(1_003, "", "", Some(""))),
            Ok(Record::Access(AccessRecord::HadUsers))
        );
    }

    #[test]
    fn unknown_resource_types_and_store_fields_are_preserved() {
        for resource_type in [1_004, 4_000, 6_000] {
            let record = Record::Config(Config::new(resource_type, "", "later", Some("x".to_owned())));
            assert_eq!(Record::decode(&record.encode()), Ok(record));
        }
    }

    #[test]
    fn an_invalid_typed_record_stops_the_reader() {
        for (resource_type, resource, name, value) in [
            (1_000, "orders", "", ""),
            (1_002, "6:=alice1:*0:", "producer_byte_rate", "fast"),
            (3_000, "one", "", "CAc"),
            (3_003, "a", "", "not base64"),
            (4_000, "", "binding", ID),
            (5_000, "", "one", ""),
        ] {
            let error = Record::decode(&stored(resource_type, resource, name, Some(value))).unwrap_err();
            assert!(error.contains(&format!("resource type {resource_type}")), "{error}");
        }
    }

    #[test]
    fn debug_output_has_no_secrets() {
        for resource_type in [1_001, 2_000] {
            let record = Record::decode(&stored(resource_type, "a", "b", Some("hunter2"))).unwrap();
            assert!(!format!("{record:?}").contains("hunter2"));
        }
    }

    #[test]
    fn a_damaged_vote_is_not_believed() {
        let state = crate::raft::ElectionState { epoch: LeaderEpoch(7), voted_for: Some(NodeId(1)) };
        let bytes = QuorumState::to_file(state);
        assert_eq!(QuorumState::from_file(&bytes), Some(state));
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1;
            assert_eq!(QuorumState::from_file(&damaged), None);
        }
    }
}
