//! The requests and responses of the group coordinator.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;

use super::{
    member::{PROTOCOL_BYTES, State},
    records::CommittedOffset,
    share_messages as share,
    stored::{Classic, Places, Subscription},
    streams_model::messages as streams,
};
use crate::{
    acl::Requester,
    controller::Image,
    errors::ErrorCode,
    shard::Within,
    types::{Offset, PartitionId, PartitionIndex, Uuid},
};

/// A request to a group coordinator.
#[derive(Clone, Debug, PartialEq)]
pub enum Request {
    /// JoinGroup.
    Join(String, Join),
    /// SyncGroup.
    Sync(String, Sync),
    /// Heartbeat, with the current cluster metadata.
    Heartbeat(String, Identity, Arc<Image>),
    /// LeaveGroup: members by id and instance.
    Leave(String, Vec<(String, Option<String>)>),
    /// OffsetCommit.
    Commit(Commit),
    /// OffsetFetch.
    Fetch(Fetch),
    /// ConsumerGroupHeartbeat.
    Consumer(String, Box<Heartbeat>),
    /// ConsumerGroupDescribe.
    DescribeConsumers(String),
    /// StreamsGroupHeartbeat.
    Streams(String, Box<streams::Heartbeat>),
    /// StreamsGroupDescribe.
    DescribeStreams(String),
    /// ShareGroupHeartbeat.
    Share(String, Box<share::Heartbeat>),
    /// ShareGroupDescribe.
    DescribeShare(String),
    /// Asks for the initialized partitions of a share group.
    SharePartitions(String),
    /// AlterShareGroupOffsets, for partitions of the image. Answered with [`Answer::Accepted`].
    AlterShareOffsets(String, BTreeMap<PartitionId, Option<Offset>>, Arc<Image>),
    /// DeleteShareGroupOffsets. Answered with [`Answer::Accepted`].
    DeleteShareOffsets(String, BTreeSet<Uuid>),
    /// Reports what the driver has done for a share group in the share coordinator. Answered with [`Answer::Work`].
    AdvanceShare(String, share::Progress, Arc<Image>),
    /// OffsetDelete.
    DeleteOffsets(String, Vec<(String, PartitionIndex)>),
    /// DescribeGroups.
    Describe(String),
    /// DeleteGroups. Answered with [`Answer::Accepted`] for a share group.
    Delete(String),
    /// ListGroups.
    List,
    /// Deletes the committed offsets of a deleted topic, but not those of another topic with the same name.
    /// The id is `None` if there is no such other topic.
    TopicDeleted(String, Option<Uuid>),
    /// The log end offsets of partitions that were restored from a backup and may lack later records.
    /// Committed offsets beyond them are lowered to the log end.
    LogsEnd(BTreeMap<(String, PartitionIndex), i64>),
}

/// The sender of a request, as it identifies itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// The member's id.
    pub member: String,
    /// The member's `group.instance.id`.
    pub instance: Option<String>,
    /// The generation that the member joined; -1 for none.
    pub generation: i32,
}

/// An OffsetCommit request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    /// The group.
    pub group: String,
    /// The member that commits.
    pub who: Identity,
    /// The offsets to commit, by topic and partition.
    pub offsets: Vec<(String, PartitionIndex, CommittedOffset)>,
    /// Whether the client supports member epoch errors (version 9 and later, KIP-848).
    pub knows_epochs: bool,
    /// The transaction that the offsets are committed with (TxnOffsetCommit).
    pub within: Option<Within>,
}

/// An OffsetFetch request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fetch {
    /// The group.
    pub group: String,
    /// The sender's member id, if it provides one (version 9 and later, KIP-848).
    pub member: Option<String>,
    /// The member's epoch; -1 for none.
    pub epoch: i32,
    /// The requested partitions, or `None` for all that have a committed offset.
    pub places: Option<Vec<(String, PartitionIndex)>>,
    /// Whether to return an error for offsets that an open transaction may replace (KIP-447).
    pub is_stable: bool,
}

/// The result for one requested partition: its committed offset, if it has one.
pub type Fetched = (String, PartitionIndex, Result<Option<CommittedOffset>, ErrorCode>);

/// A response from the group coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The JoinGroup response.
    Join(Joined),
    /// The SyncGroup response.
    Sync(Synced),
    /// The Heartbeat response.
    Heartbeat(ErrorCode),
    /// The LeaveGroup response: the top-level error code, and one for each member.
    Leave(ErrorCode, Vec<ErrorCode>),
    /// The OffsetCommit response: an error code for each partition.
    Commit(Vec<ErrorCode>),
    /// Committed offsets by topic and partition.
    Offsets(Result<Vec<Fetched>, ErrorCode>),
    /// The OffsetDelete response: the top-level error code, and one for each partition.
    DeleteOffsets(ErrorCode, Vec<ErrorCode>),
    /// The description of a classic group. The error is `true` if the group exists but has another type.
    Group(Result<Box<Description>, bool>),
    /// The ConsumerGroupHeartbeat response.
    Consumer(Result<Beaten, Refused>),
    /// The ConsumerGroupDescribe response.
    Consumers(Result<Box<ConsumerDescription>, Refused>),
    /// The StreamsGroupHeartbeat response.
    Streams(Result<Box<streams::Beaten>, Refused>),
    /// The StreamsGroupDescribe response.
    StreamsGroup(Result<Box<streams::Description>, Refused>),
    /// The ShareGroupHeartbeat response, and whether the group has [`share::Work`] for the driver.
    Share(Result<Beaten, Refused>, bool),
    /// The ShareGroupDescribe response. The members have no separate target.
    ShareGroup(Result<Box<ConsumerDescription>, Refused>),
    /// The initialized partitions of a share group, in order.
    SharePartitions(Vec<PartitionId>),
    /// The change of a share group is stored as [`share::Work`] for the driver. It concerns these topics.
    Accepted(Result<BTreeSet<Uuid>, Refused>),
    /// What is left to do for a share group.
    Work(share::Work),
    /// The DeleteGroups response.
    Delete(ErrorCode),
    /// All groups.
    Groups(Vec<Listed>),
    /// The request was carried out.
    Done,
}

/// A group in a ListGroups response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// The group's name.
    pub group: String,
    /// The protocol type. Empty for a group that is used only to commit offsets.
    pub protocol_type: String,
    /// The name of the group's state.
    pub state: &'static str,
    /// `classic`, `consumer`, `streams` or `share`.
    pub kind: &'static str,
}

/// A classic group in a DescribeGroups response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    /// The group's state.
    pub state: State,
    /// The protocol type.
    pub protocol_type: String,
    /// The protocol that was chosen.
    pub protocol: String,
    /// The group's members.
    pub members: Vec<Described>,
}

/// A group in a ConsumerGroupDescribe response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerDescription {
    /// The name of the group's state.
    pub state: &'static str,
    /// The group's epoch.
    pub epoch: i32,
    /// The epoch of the target assignment.
    pub target_epoch: i32,
    /// The assignor's name.
    pub assignor: &'static str,
    /// The group's members.
    pub members: Vec<ConsumerMember>,
}

/// A member in a ConsumerGroupDescribe response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerMember {
    /// The member's id.
    pub id: String,
    /// The properties that the member reports.
    pub subscription: Subscription,
    /// The member's epoch.
    pub epoch: i32,
    /// The partitions that the member owns, including those pending revocation.
    pub held: Places,
    /// The member's target assignment.
    pub target: Places,
}

/// A member in a DescribeGroups response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Described {
    /// The member's id.
    pub id: String,
    /// The member's `group.instance.id`.
    pub instance: Option<String>,
    /// The client's `client.id`.
    pub client_id: String,
    /// The client's host.
    pub client_host: String,
    /// The member's metadata. Empty unless the group is stable.
    pub metadata: Bytes,
    /// The member's assignment; empty until the leader has assigned once.
    pub assignment: Bytes,
}

/// A JoinGroup request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Join {
    /// The member's id; empty if it has none yet.
    pub member: String,
    /// The member's `group.instance.id`.
    pub instance: Option<String>,
    /// The id to assign if the member has none. The caller generates it.
    pub new_id: String,
    /// The client's `client.id`.
    pub client_id: String,
    /// The client's host.
    pub client_host: String,
    /// How long the member may go without a heartbeat.
    pub session_timeout_ms: i32,
    /// How long the member may take to rejoin during a rebalance.
    pub rebalance_timeout_ms: i32,
    /// `consumer` for consumers.
    pub protocol_type: String,
    /// The protocols that the member supports, in order of preference, each with its metadata.
    pub protocols: Vec<(String, Bytes)>,
    /// Whether the client handles `MEMBER_ID_REQUIRED` by rejoining with the assigned id (version 4 and
    /// later, KIP-394).
    pub knows_member_ids: bool,
    /// Whether the client supports `skip_assignment` (version 9 and later, KIP-814).
    pub skips_assignment: bool,
    /// The current cluster metadata.
    pub image: Arc<Image>,
}

impl Join {
    /// Returns the memory that the coordinator keeps for the member's protocols, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.protocols.iter().map(|(name, metadata)| PROTOCOL_BYTES + name.len() + metadata.len()).sum()
    }
}

/// A JoinGroup response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Joined {
    /// The error code.
    pub code: ErrorCode,
    /// The generation; -1 if there is none.
    pub generation: i32,
    /// The protocol type.
    pub protocol_type: Option<String>,
    /// The protocol that was chosen.
    pub protocol: Option<String>,
    /// The id of the group leader, which computes the assignment.
    pub leader: String,
    /// Whether the leader must skip computing the assignment.
    pub skip_assignment: bool,
    /// The member's own id.
    pub member: String,
    /// All members with their instances and metadata, for the leader.
    pub members: Vec<(String, Option<String>, Bytes)>,
}

impl Joined {
    /// Creates an error response.
    pub fn refused(code: ErrorCode, member: &str) -> Joined {
        Joined {
            code,
            generation: -1,
            protocol_type: None,
            protocol: None,
            leader: String::new(),
            skip_assignment: false,
            member: member.to_owned(),
            members: Vec::new(),
        }
    }
}

/// A SyncGroup request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Sync {
    /// The generation that the member joined.
    pub generation: i32,
    /// The member's id.
    pub member: String,
    /// The member's `group.instance.id`.
    pub instance: Option<String>,
    /// The protocol type (version 5 and later).
    pub protocol_type: Option<String>,
    /// The protocol name (version 5 and later).
    pub protocol: Option<String>,
    /// The leader's assignments by member.
    pub assignments: Vec<(String, Bytes)>,
    /// The current cluster metadata.
    pub image: Arc<Image>,
}

/// A SyncGroup response, which carries the member's assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Synced {
    /// The error code.
    pub code: ErrorCode,
    /// The protocol type.
    pub protocol_type: Option<String>,
    /// The protocol.
    pub protocol: Option<String>,
    /// The assignment.
    pub assignment: Bytes,
}

impl Synced {
    /// Creates an error response.
    pub fn refused(code: ErrorCode) -> Synced {
        Synced { code, protocol_type: None, protocol: None, assignment: Bytes::new() }
    }
}

impl From<Joined> for Answer {
    fn from(joined: Joined) -> Answer {
        Answer::Join(joined)
    }
}

impl From<Synced> for Answer {
    fn from(synced: Synced) -> Answer {
        Answer::Sync(synced)
    }
}

/// A ConsumerGroupHeartbeat request.
#[derive(Clone, Debug, PartialEq)]
pub struct Heartbeat {
    /// The member's id.
    pub member: String,
    /// The member's epoch: 0 to join, -1 to leave, or -2 for a static member to leave temporarily.
    pub epoch: i32,
    /// The member's `group.instance.id`.
    pub instance: Option<String>,
    /// The member's rack.
    pub rack: Option<String>,
    /// The client's `client.id`.
    pub client_id: String,
    /// The client's host.
    pub client_host: String,
    /// How long the member may take to revoke partitions, or -1 if unchanged.
    pub rebalance_timeout_ms: i32,
    /// The subscribed topic names, or `None` if unchanged.
    pub topics: Option<BTreeSet<String>>,
    /// The subscribed regular expression, or `None` if unchanged. An empty string clears it.
    pub regex: Option<String>,
    /// The requested assignor, or `None` if unchanged.
    pub assignor: Option<String>,
    /// The partitions that the member owns, or `None` if unchanged.
    pub owned: Option<Places>,
    /// The properties that only a member of the classic protocol has; `None` for others.
    pub classic: Option<Classic>,
    /// The sender, if ACLs restrict it. Its regular expression matches only the topics that it may describe.
    pub requester: Option<Requester>,
    /// The current cluster metadata.
    pub image: Arc<Image>,
}

/// A ConsumerGroupHeartbeat response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Beaten {
    /// The member's id.
    pub member: String,
    /// The member's epoch.
    pub epoch: i32,
    /// The time until the next heartbeat, in milliseconds; 0 if the member left.
    pub interval_ms: i32,
    /// The member's full assignment, or `None` if it does not need to be sent.
    pub assignment: Option<Places>,
}

/// An error response of the consumer protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused {
    /// The error code.
    pub code: ErrorCode,
    /// The error message.
    pub why: String,
}

impl Refused {
    pub(crate) fn new<T>(code: ErrorCode, why: impl Into<String>) -> Result<T, Refused> {
        Err(Refused { code, why: why.into() })
    }
}
