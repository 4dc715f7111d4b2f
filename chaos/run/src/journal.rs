//! The history of a run as structured events. Reports are built from these, and never from the wording of the
//! trace.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use ottla_broker::inspect::ReplicaState;
use ottla_chaos_check::Subject;
use ottla_core::{controller::PartitionImage, env::decision::Effect};
use ottla_net::messages::{Request, Response};
use ottla_sim::Crash;

use crate::{plan::Api, workloads::group::MemberEvent};

/// An event of a run.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The simulated time of the event.
    pub at: Duration,
    /// The node or client, or `plan`.
    pub node: String,
    /// What happened.
    pub fact: Fact,
}

/// What a node did, or what was done to it. Paths are relative to its log directory.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub enum Fact {
    /// It sent a TCP segment, which may begin a `request`. `takes` is `None` if the segment could not be
    /// delivered.
    Sent { to: String, bytes: usize, takes: Option<Duration>, request: Option<Api> },
    /// It wrote to a file.
    Wrote { path: Arc<str>, at: u64, bytes: Bytes },
    /// A sync of these files and directories has ended. It covers what was written before it `began`.
    Synced { paths: Vec<Arc<str>>, began: Duration, has_failed: bool },
    /// It set the length of a file.
    Truncated { path: String, len: u64 },
    /// It renamed a file or directory.
    Renamed { from: String, to: String },
    /// It removed a file or directory.
    Removed(String),
    /// A crash lost a log segment's data from byte `from` on, or, with `None`, its directory entry.
    Lost { path: String, from: Option<u64> },
    /// A fault damaged this file.
    Damaged(String),
    /// Its disk was replaced by an empty or an older one.
    DiskLost,
    /// Its process started.
    Booted,
    /// It has begun to serve.
    Serves,
    /// It refused to start, for this reason.
    Refused(String),
    /// It went down.
    Crashed(Crash),
    /// It was paused (`true`) or resumed (`false`).
    Held(bool),
    /// It logged a warning or an error.
    Logged { is_error: bool, text: String },
    /// It logged a line at the level INFO.
    Informed(String),
    /// A fault took effect on it, as the text describes.
    Struck(String),
    /// A fault of the plan found its target, found none, or was weakened, as the text describes.
    Deviated(String),
    /// The restart of all nodes that ends each run begins.
    FinalRestart,
    /// The link from it to another host was blocked (`true`), or works again.
    Blocked { to: String, is_blocked: bool },
    /// One of its state machines made a decision. `peer` is the other broker that caused it, if any.
    Decision { subject: Subject, effect: Effect, peer: Option<i32>, words: String },
    /// It has sent a request to a broker.
    Requested { to: String, request: Arc<Request> },
    /// It has responded to a request.
    Responded { to: String, request: Arc<Request>, response: Box<Response> },
    /// One of its replicas has changed. The change is sampled before the node sends anything, or else within
    /// 10 ms. The node has replayed the metadata below the offset `replayed`.
    Replica { state: Box<ReplicaState>, replayed: i64 },
    /// Its view of the quorum has changed. This is sampled in the same way as `Replica`.
    Quorum(QuorumState),
    /// The committed metadata of a partition has changed. This is sampled within 10 ms.
    Placed { partition: String, image: Box<PartitionImage> },
    /// A description of a step of a scenario's client or process.
    Noted(String),
    /// A sink's target has stored the records with these names.
    Stored(Vec<String>),
    /// A sink's target has reported to a task that it has a partition's records below this offset.
    Resumed { partition: String, offset: i64 },
    /// A scenario's client has received the acknowledgement of a record.
    Acknowledged { partition: String, offset: i64 },
    /// A scenario's checker knows the cause of a violation. Each step has a time, a host and a description.
    Explained { violation: String, finding: String, steps: Vec<(Duration, String, String)> },
    /// A member of the group did or learned something.
    Member(MemberEvent),
    /// A client has learned the outcome of a transaction; `None` if it is unknown.
    Outcome { transaction: String, is_committed: Option<bool> },
}

/// What a node knows of the quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumState {
    /// The latest epoch.
    pub epoch: i32,
    /// The leader of that epoch.
    pub leader: Option<i32>,
    /// Whether the node is the active controller.
    pub is_controller: bool,
    /// The voters according to the node's log.
    pub voters: Vec<i32>,
    /// The offset below which it has replayed the metadata.
    pub replayed: i64,
}
