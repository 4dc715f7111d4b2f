//! The requests and responses of streams groups.

use std::{collections::BTreeMap, sync::Arc};

pub use super::topology::Status;
use super::{
    stored::{Stored, Tasks},
    topology::{InternalTopic, Layout, Topology},
};
use crate::controller::Image;

/// A StreamsGroupHeartbeat request. `None` means that a field is unchanged.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Heartbeat {
    /// The member's id.
    pub member: String,
    /// The member's epoch; 0 to join, and -1 to leave.
    pub epoch: i32,
    /// The version of the endpoints that the member knows.
    pub endpoints_epoch: i32,
    /// The member's rack.
    pub rack: Option<String>,
    /// The client's `client.id`.
    pub client_id: String,
    /// The client's host.
    pub client_host: String,
    /// How long the member may take to revoke tasks.
    pub rebalance_timeout_ms: Option<i32>,
    /// The topology, when joining.
    pub topology: Option<Arc<Topology>>,
    /// The tasks that the member owns.
    pub owned: Option<Tasks>,
    /// The instance of the application.
    pub process: Option<String>,
    /// Where the instance serves queries.
    pub endpoint: Option<(String, u16)>,
    /// The member's tags.
    pub tags: Option<BTreeMap<String, String>>,
    /// Asks all members to shut down.
    pub shuts_down: bool,
    /// The current cluster metadata.
    pub image: Arc<Image>,
}

/// Partition numbers by topic.
pub type Partitions = BTreeMap<String, Vec<i32>>;

/// The input partitions whose state can be queried at an endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Served {
    /// The host and port.
    pub endpoint: (String, u16),
    /// The input partitions of active tasks.
    pub active: Partitions,
    /// The input partitions of standby tasks.
    pub standby: Partitions,
}

/// The response to a heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Beaten {
    /// The member's epoch.
    pub epoch: i32,
    /// The time until the next heartbeat, in milliseconds.
    pub interval_ms: i32,
    /// The conditions that hold now.
    pub statuses: Vec<(Status, String)>,
    /// All tasks of the member. Sent if it is joining, its tasks have changed, or it reports different ones.
    pub assignment: Option<Tasks>,
    /// The version of the endpoints.
    pub endpoints_epoch: i32,
    /// The endpoints, if the member has another version.
    pub endpoints: Option<Vec<Served>>,
    /// The topics that the broker should create on the member's behalf.
    pub missing: Vec<InternalTopic>,
}

/// A group in a StreamsGroupDescribe response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    /// The group's durable state.
    pub stored: Stored,
    /// The partition counts, if a member has sent a heartbeat since the coordinator started.
    pub layout: Option<Layout>,
    /// The estimated size in a response, in bytes.
    pub bytes: usize,
}
