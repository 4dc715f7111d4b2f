//! The mutable state of a node in the quorum, behind one lock.
//!
//! The lock is a leaf: code that holds it does no I/O, and at most publishes the image. The active
//! controller's image is not part of this state, because a decision may take long and must not delay votes.

use std::{collections::BTreeMap, ops::Range, sync::Arc, time::Duration};

use ottla_core::{
    controller::Image,
    raft::{Input, Raft, ReplicaKey, Vote, VoterSet},
    types::{ClusterId, LeaderEpoch, Mono, NodeId, Offset, Timestamp},
};
use tokio::sync::{Notify, oneshot};

/// An observer that has not fetched for this long is forgotten, as in Kafka.
const OBSERVER_MAX: Duration = Duration::from_secs(300);
/// The most observers that a leader remembers.
const OBSERVERS_MAX: usize = 10_000;

pub(super) struct State {
    pub(super) raft: Raft,
    /// Inputs that the driver has not yet given to `raft`.
    pub(super) inbox: Vec<Input>,
    /// Candidates that wait for the response to a pre-vote (`true`) or a vote.
    pub(super) pending_votes: BTreeMap<(NodeId, bool), oneshot::Sender<Vote>>,
    pub(super) replayed: Replayed,
    pub(super) applied: Applied,
    pub(super) followers: Followers,
    pub(super) contact: Contact,
    pub(super) tasks: Tasks,
    pub(super) cluster_id: Option<ClusterId>,
    /// Why this node has left the quorum.
    pub(super) why_ended: Option<String>,
}

impl State {
    pub(super) fn new(raft: Raft, replayed: Replayed, cluster_id: Option<ClusterId>) -> State {
        State {
            raft,
            inbox: Vec::new(),
            pending_votes: BTreeMap::new(),
            applied: Applied { end: replayed.end, ..Applied::default() },
            replayed,
            followers: Followers::default(),
            contact: Contact::default(),
            tasks: Tasks::default(),
            cluster_id,
            why_ended: None,
        }
    }

    /// The progress of the voters and of the observers. Only a leader knows it.
    pub(super) fn progress(&self, now: Mono) -> (Vec<ReplicaProgress>, Vec<ReplicaProgress>) {
        let standing = |(replica, end, at): (ReplicaKey, Offset, Option<Mono>)| ReplicaProgress {
            replica,
            end,
            fetched_ago: at.map(|at| now.since(at)),
            caught_up_ago: self.followers.caught_up.get(&replica).map(|at| now.since(*at)),
        };
        let observers =
            self.followers.observers.iter().map(|(replica, (end, at))| (*replica, *end, Some(*at)));
        (self.raft.progress().into_iter().map(standing).collect(), observers.map(standing).collect())
    }
}

/// The image of the committed metadata.
#[derive(Clone, Default)]
pub(super) struct Replayed {
    /// The offset at which the image ends.
    pub(super) end: Offset,
    pub(super) image: Arc<Image>,
    /// The timestamp of the last record.
    pub(super) last: Timestamp,
    /// The bytes replayed since the last snapshot, or since the start.
    pub(super) bytes: u64,
}

/// How much of the committed metadata the rest of the node has applied.
#[derive(Default)]
pub(super) struct Applied {
    pub(super) end: Offset,
    /// A snapshot has replaced the image, and has not been applied yet.
    pub(super) has_new_snapshot: bool,
    pub(super) waiting: Vec<Arc<Notify>>,
}

impl Applied {
    /// Whether everything below `end` is applied. If not, `signal` is notified at the next advance.
    pub(super) fn has_reached(&mut self, end: Offset, signal: &Arc<Notify>) -> bool {
        if self.end < end {
            self.waiting.push(signal.clone());
        }
        end <= self.end
    }
}

/// The progress of one replica of the metadata log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReplicaProgress {
    pub(crate) replica: ReplicaKey,
    pub(crate) end: Offset,
    /// The time since the replica's last fetch, or `None` if it has not fetched in this epoch.
    pub(crate) fetched_ago: Option<Duration>,
    /// The time since the replica was last caught up, if it ever was.
    pub(crate) caught_up_ago: Option<Duration>,
}

/// The follower state that a leader tracks in addition to Raft's.
#[derive(Default)]
pub(super) struct Followers {
    /// The log end offset and last fetch time of each observer.
    pub(super) observers: BTreeMap<ReplicaKey, (Offset, Mono)>,
    /// When each replica was last caught up with the leader.
    caught_up: BTreeMap<ReplicaKey, Mono>,
    /// The highest `ottla.version` that each voter supports.
    pub(super) versions: BTreeMap<NodeId, i16>,
}

impl Followers {
    /// Records that `replica` has fetched from `end`, while the leader's log ends at `log_end`.
    pub(super) fn record_fetch(
        &mut self,
        voters: &VoterSet,
        replica: ReplicaKey,
        end: Offset,
        log_end: Offset,
        now: Mono,
    ) {
        let is_voter = voters.has(replica);
        if log_end <= end {
            self.caught_up.retain(|replica, at| voters.has(*replica) || now.since(*at) < OBSERVER_MAX);
            if is_voter || self.caught_up.len() < OBSERVERS_MAX {
                self.caught_up.insert(replica, now);
            }
        }
        if is_voter {
            self.observers.remove(&replica);
            return;
        }
        self.observers.retain(|_, (_, at)| now.since(*at) < OBSERVER_MAX);
        if self.observers.len() < OBSERVERS_MAX || self.observers.contains_key(&replica) {
            self.observers.insert(replica, (end, now));
        }
    }
}

/// This node's contact with the other controllers.
#[derive(Default)]
pub(super) struct Contact {
    /// An offset that covers everything committed before this process started, once a leader has shown one.
    pub(super) first_commit: Option<Offset>,
    /// The leader whose connection was lost last, with its epoch, unless it has responded since.
    pub(super) lost: Option<(LeaderEpoch, NodeId)>,
    /// When this node last heard from the leader, or was the leader.
    pub(super) heard_at: Option<Mono>,
    /// When this node last had a response from the leader, or a fetch from a voter.
    pub(super) last_at: Mono,
    /// The period during which the local metadata counts as recent.
    pub(super) recent: Option<Range<Mono>>,
    /// The addresses of voters whose directory id differs from the one in the voter set.
    pub(super) changed_disks: BTreeMap<NodeId, String>,
    /// The address of a node that turned out to belong to another cluster.
    pub(super) foreign_node: Option<String>,
}

/// The background tasks of which only one may run at a time.
#[derive(Default)]
pub(super) struct Tasks {
    /// The generation of the current follower task. Tasks of earlier generations exit.
    pub(super) follower: u64,
    pub(super) finds_leader: bool,
    /// A task asks the leader to add this node as a voter, or to update its address.
    pub(super) updates_voter: bool,
}

impl Tasks {
    /// Supersedes the current follower task, and returns the generation for the next one.
    pub(super) fn next_follower(&mut self) -> u64 {
        self.follower += 1;
        self.follower
    }
}
