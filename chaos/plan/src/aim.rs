//! The targets of aimed faults: kinds of requests, kinds of files, and named steps.

use std::fmt;

use ottla_client::messages::ApiKey;
use serde::{Deserialize, Serialize};

/// An API of Kafka's protocol. A plan's text refers to it by name, such as `"AlterPartition"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Api(pub ApiKey);

impl Api {
    /// The APIs whose requests may arrive twice without breaking a guarantee.
    pub const REPEATABLE: [ApiKey; 11] = [
        ApiKey::Produce,
        ApiKey::Fetch,
        ApiKey::AlterPartition,
        ApiKey::BrokerHeartbeat,
        ApiKey::BrokerRegistration,
        ApiKey::AllocateProducerIds,
        ApiKey::Vote,
        ApiKey::BeginQuorumEpoch,
        ApiKey::EndQuorumEpoch,
        ApiKey::WriteTxnMarkers,
        ApiKey::Heartbeat,
    ];

    /// The API with this key.
    pub fn of(key: i16) -> Option<Api> {
        let found = ApiKey::ALL.binary_search_by_key(&key, |api| *api as i16);
        found.ok().map(|at| Api(ApiKey::ALL[at]))
    }
}

impl TryFrom<String> for Api {
    type Error = String;

    fn try_from(name: String) -> Result<Api, String> {
        let found = ApiKey::ALL.iter().find(|api| api.spec().name == name);
        found.map(|api| Api(*api)).ok_or(format!("{name} is no API: use a name such as \"AlterPartition\""))
    }
}

impl From<Api> for String {
    fn from(api: Api) -> String {
        api.to_string()
    }
}

impl fmt::Display for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.spec().name)
    }
}

/// What happens to a request or a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Fate {
    /// The message arrives this many milliseconds late, and delays later data on its connection.
    Delay(u64),
    /// The message never arrives, and its connection is reset.
    Drop,
    /// The request arrives a second time, this many milliseconds later.
    Repeat(u64),
}

/// The kind of disk operation that fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Operations {
    Reads,
    Writes,
    Syncs,
}

/// How a file is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Damage {
    /// One bit changes.
    Flip,
    /// The file loses its contents.
    Empty,
    /// The file is removed.
    Remove,
}

/// A kind of file in a log directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum File {
    /// A segment of a topic's partition.
    Segment,
    /// A compacted segment that is not in use yet.
    Compacted,
    /// An offset index.
    OffsetIndex,
    /// A time index.
    TimeIndex,
    /// An index of aborted transactions.
    TransactionIndex,
    /// A snapshot of producers' state.
    ProducerSnapshot,
    /// `leader-epoch-checkpoint`.
    LeaderEpochs,
    /// `recovery-point-offset-checkpoint`.
    RecoveryPoints,
    /// `log-start-offset-checkpoint`.
    LogStarts,
    /// `replication-offset-checkpoint`.
    HighWatermarks,
    /// `cleaner-offset-checkpoint`.
    CleanerOffsets,
    /// A segment of the metadata log.
    MetadataSegment,
    /// A snapshot of the metadata.
    MetadataSnapshot,
    /// `quorum-state`, which holds the node's vote.
    Vote,
    /// Any other file, or a directory. For the fault `Corrupt`, a file of the journal.
    Other,
}

impl File {
    /// Every kind.
    pub const ALL: [File; 15] = [
        File::Segment,
        File::Compacted,
        File::OffsetIndex,
        File::TimeIndex,
        File::TransactionIndex,
        File::ProducerSnapshot,
        File::LeaderEpochs,
        File::RecoveryPoints,
        File::LogStarts,
        File::HighWatermarks,
        File::CleanerOffsets,
        File::MetadataSegment,
        File::MetadataSnapshot,
        File::Vote,
        File::Other,
    ];

    /// The kind of the file at `path`. Temporary files (`.tmp`, `.part`) and files awaiting deletion
    /// (`.deleted`) have the kind of the name without that suffix.
    pub fn of(path: &str) -> File {
        let name = path.rsplit('/').next().unwrap_or(path);
        let name =
            [".tmp", ".part", ".deleted"].iter().find_map(|end| name.strip_suffix(end)).unwrap_or(name);
        match name.rsplit('.').next().unwrap_or(name) {
            "log" if path.starts_with("__cluster_metadata") => File::MetadataSegment,
            "log" => File::Segment,
            "cleaned" => File::Compacted,
            "index" => File::OffsetIndex,
            "timeindex" => File::TimeIndex,
            "txnindex" => File::TransactionIndex,
            "snapshot" => File::ProducerSnapshot,
            "checkpoint" => File::MetadataSnapshot,
            "leader-epoch-checkpoint" => File::LeaderEpochs,
            "recovery-point-offset-checkpoint" => File::RecoveryPoints,
            "log-start-offset-checkpoint" => File::LogStarts,
            "replication-offset-checkpoint" => File::HighWatermarks,
            "cleaner-offset-checkpoint" => File::CleanerOffsets,
            "quorum-state" => File::Vote,
            _ => File::Other,
        }
    }

    /// Whether a node can rebuild such a file from its own logs, or do without it.
    pub fn is_derived(self) -> bool {
        matches!(
            self,
            File::OffsetIndex
                | File::TimeIndex
                | File::TransactionIndex
                | File::ProducerSnapshot
                | File::LeaderEpochs
                | File::HighWatermarks
                | File::CleanerOffsets
        )
    }

    /// Whether a node can detect this damage. A removed vote or log start offset looks like one that never
    /// existed, and a time index has no checksum.
    pub fn reveals(self, damage: Damage) -> bool {
        match self {
            File::Compacted => false,
            // A changed byte in the journal is repaired, and any crash can leave one.
            File::Other => damage != Damage::Flip,
            File::TimeIndex => damage != Damage::Flip,
            File::Vote | File::LogStarts | File::RecoveryPoints | File::MetadataSegment => {
                damage == Damage::Flip
            }
            _ => true,
        }
    }
}

/// A race point: a place in the broker's code between two steps that belong together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Point {
    /// Metadata is in the node's image, and its replicas have not applied it.
    MetadataReplayed,
    /// A vote is durable, but the response has not been sent to the candidate.
    Voted,
    /// A transaction's markers are written, but the transaction is not yet complete.
    MarkersWritten,
    /// A coordinator's change is committed, but the response has not been sent to the client.
    CoordinatorCommitted,
    /// A sync has completed, but its waiters have not been notified.
    Synced,
    /// A follower has a fetch response, and has not appended it.
    Fetched,
    /// A leader has proposed an in-sync set, and not sent the proposal.
    Proposed,
    /// A leader has the controller's response to its proposal, and has not applied it.
    ProposalDecided,
}

impl Point {
    /// Every point, with the name that the broker gives to `Env::race`.
    pub const ALL: [(Point, &'static str); 8] = [
        (Point::MetadataReplayed, "replayed, and not taken in"),
        (Point::Voted, "voted, and not told"),
        (Point::MarkersWritten, "a transaction has its markers, and is not complete"),
        (Point::CoordinatorCommitted, "a coordinator's change is committed, and not told"),
        (Point::Synced, "synced, and not told"),
        (Point::Fetched, "fetched, and not appended"),
        (Point::Proposed, "made a proposal, and not sent it"),
        (Point::ProposalDecided, "heard what was decided, and not followed it"),
    ];

    /// Returns the point with this name.
    pub fn named(name: &str) -> Option<Point> {
        Point::ALL.iter().find(|(_, known)| *known == name).map(|(point, _)| *point)
    }
}

/// A step of a node. A fault can be injected right after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Step {
    /// It has written to a file, and not synced it.
    Write(File),
    /// It has started a sync, which has not completed.
    Sync(File),
    /// A sync has completed, and the node has not acted on that.
    Synced(File),
    /// It has renamed a file, and not synced the directory.
    Rename(File),
    /// It has removed a file, and not synced the directory.
    Remove(File),
    /// It has truncated a file, and not synced it.
    Truncate(File),
    /// It has sent a request.
    Request(Api),
    /// It has sent a response.
    Response(Api),
    /// A task is at a race point.
    Point(Point),
}

/// A topic of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Topic {
    /// The topic of the plan's `clients`.
    History,
    /// The topic of the plan's `shared` workload.
    Shared,
    /// The topic of the plan's `transactional` writers and `zombies`.
    Written,
    /// The log of the group coordinators.
    Offsets,
    /// The log of the transaction coordinators.
    Transactions,
}

impl Topic {
    /// The topic's name.
    pub const fn name(self) -> &'static str {
        match self {
            Topic::History => "history",
            Topic::Shared => "shared",
            Topic::Written => "written",
            Topic::Offsets => "__consumer_offsets",
            Topic::Transactions => "__transaction_state",
        }
    }
}
