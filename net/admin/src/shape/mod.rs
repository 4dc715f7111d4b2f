//! The shape of a cluster: everything that decides which topics a fault stops. It contains no records and no addresses.
//!
//! `None` always means that a value could not be read. Users save shapes as JSON, so the field names are an interface.

mod read;

use serde::{Deserialize, Serialize};

/// A cluster at one moment.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Shape {
    /// Whether the brokers are Ottla's.
    pub is_ottla: Option<bool>,
    /// A broker's `broker.session.timeout.ms`.
    pub session_ms: Option<u64>,
    /// The brokers, including fenced ones.
    pub brokers: Vec<Broker>,
    /// The metadata quorum.
    pub quorum: Option<Quorum>,
    /// The topics, including internal ones.
    pub topics: Vec<Topic>,
    /// The names of the groups, as far as they could be listed.
    #[serde(default)]
    pub groups: Vec<String>,
    /// The partitions that are being reassigned. They have both their old and their new replicas.
    #[serde(default)]
    pub reassigning: Vec<String>,
    /// Whether the user lacks the permission to describe every topic. Brokers omit the others without an error.
    #[serde(default)]
    pub may_hide_topics: bool,
    /// Why values are missing.
    #[serde(default)]
    pub errors: Vec<String>,
}

/// A broker.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Broker {
    /// Its node id.
    pub id: i32,
    /// Its `broker.rack`.
    pub rack: Option<String>,
    /// Whether it is out of service.
    #[serde(default)]
    pub is_fenced: bool,
    /// Whether it counts as active, but has not responded. It may have just failed.
    #[serde(default)]
    pub is_silent: bool,
}

/// The voters of the metadata quorum.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Quorum {
    /// Their node ids. One that no broker has is a dedicated controller.
    pub voters: Vec<i32>,
    /// The active controller.
    pub leader: Option<i32>,
    /// The voters that do not follow it.
    #[serde(default)]
    pub missing: Vec<i32>,
}

/// A topic, with the settings in force.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Topic {
    /// Its name.
    pub name: String,
    /// `min.insync.replicas`.
    pub min_in_sync: Option<usize>,
    /// `unclean.leader.election.enable`.
    pub unclean: Option<bool>,
    /// `flush.messages`.
    pub flush_messages: Option<i64>,
    /// Its partitions. There are none if the topic could not be described.
    pub partitions: Vec<Partition>,
}

/// A partition.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Partition {
    /// Its number.
    pub index: i32,
    /// The brokers that hold it, the preferred leader first.
    pub replicas: Vec<i32>,
    /// The current leader, or -1.
    pub leader: i32,
    /// The in-sync replicas.
    pub in_sync: Vec<i32>,
    /// The replicas that are not in sync, but have all committed records (KIP-966).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub eligible: Vec<i32>,
    /// The replicas that a reassignment is adding.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub adding: Vec<i32>,
    /// The replicas that a reassignment will remove.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removing: Vec<i32>,
}
