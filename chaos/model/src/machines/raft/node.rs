//! One node of the quorum: its state machine, and what its driver and disk hold.

use std::{fmt, rc::Rc, time::Duration};

use ottla_core::{
    raft::{
        Ballot, ElectionState, LogEnd, Membership, Raft, ReplicaKey, Timing, Voter, VoterHistory, VoterSet,
        control::Control,
    },
    types::{LeaderEpoch, NodeId, Offset, Uuid},
};

/// With timeouts of zero, every timer is always due, and the schedule decides when it fires. No state depends on a clock.
const TIMING: Timing = Timing { election_timeout: Duration::ZERO, fetch_timeout: Duration::ZERO };

/// A record. Its epoch and offset identify it, because an epoch has one leader.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Entry {
    pub(super) epoch: LeaderEpoch,
    pub(super) content: Content,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Content {
    /// A leader change or a metadata record.
    Plain,
    Voters(Rc<VoterSet>),
    Formed,
}

pub(super) fn log_end(log: &[Entry]) -> LogEnd {
    LogEnd { epoch: log.last().map_or(LeaderEpoch(0), |entry| entry.epoch), offset: Offset(log.len() as i64) }
}

/// Shows the epochs of a log's records.
pub(super) fn epochs(log: &[Entry]) -> impl fmt::Display {
    fmt::from_fn(move |f| f.debug_list().entries(log.iter().map(|entry| entry.epoch.0)).finish())
}

/// Returns the membership according to `log`, in a cluster that was configured with the first `voters` nodes.
pub(super) fn membership(voters: u8, log: &[Entry]) -> Membership {
    let voters = (1..=i32::from(voters)).map(|id| (NodeId(id), Voter::default())).collect();
    let mut history = VoterHistory::new(Membership { voters, ..Membership::default() });
    for (at, entry) in log.iter().enumerate() {
        let control = match &entry.content {
            Content::Voters(voters) => Control::Voters(VoterSet::clone(voters)),
            Content::Formed => Control::Formed,
            Content::Plain => continue,
        };
        history.note(Offset(at as i64), &control);
    }
    history.latest()
}

pub(super) fn first_directory(node: NodeId) -> Uuid {
    Uuid([node.0 as u8; 16])
}

#[derive(Clone, Hash)]
pub(super) struct Node {
    pub(super) key: ReplicaKey,
    pub(super) raft: Raft,
    pub(super) log: Vec<Entry>,
    /// How many records are synced.
    pub(super) durable: usize,
    /// How many records the node knows to be committed when it starts.
    pub(super) snapshot: usize,
    /// The election state on disk.
    pub(super) stored: ElectionState,
    /// Election states that wait for a slow write.
    pub(super) writing: Vec<ElectionState>,
    /// The vote requests and timeouts that were handled during that write.
    pub(super) handled_while_writing: u8,
    /// The membership that the state machine was last given.
    pub(super) members: Rc<Membership>,
    /// The node's current vote requests. Each can be sent any number of times.
    pub(super) vote_requests: Vec<(ReplicaKey, Ballot)>,
    pub(super) follows: Option<(LeaderEpoch, NodeId)>,
    /// The epoch that the node has resigned from, and its preferred successors.
    pub(super) resigned: Option<(LeaderEpoch, Vec<NodeId>)>,
}

impl Node {
    /// Returns a node that has not started yet.
    pub(super) fn new(
        key: ReplicaKey,
        voters: u8,
        log: Vec<Entry>,
        snapshot: usize,
        stored: ElectionState,
    ) -> Node {
        let members = membership(voters, &log);
        Node {
            key,
            raft: Raft::new(key, members.clone(), TIMING, stored, Offset(snapshot as i64)),
            durable: log.len(),
            log,
            snapshot,
            stored,
            writing: Vec::new(),
            handled_while_writing: 0,
            members: Rc::new(members),
            vote_requests: Vec::new(),
            follows: None,
            resigned: None,
        }
    }

    pub(super) fn has_synced(&self, records: &[Entry]) -> bool {
        self.log[..self.durable].starts_with(records)
    }
}
