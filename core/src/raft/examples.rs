//! Raft by example: the inputs of node 1 in a quorum of three, and what it decides.

use std::{ops::RangeInclusive, time::Duration};

use super::{
    Ballot,
    Effect::{self, *},
    ElectionState,
    Input::{self, *},
    LogEnd, Membership, Raft, ReplicaKey, Timing, Vote, Voter, VoterSet,
};
use crate::types::{LeaderEpoch, Mono, NodeId, Offset, Uuid};

/// Node 1 starts with ten entries of epoch 4, of which five are known to be committed.
const LOG: LogEnd = log(4, 10);
const EPOCH: LeaderEpoch = LeaderEpoch(5);

#[test]
fn an_election_begins_with_a_pre_vote_and_a_durable_vote() {
    elected();
}

fn elected() -> Node {
    let mut node = Node::start();
    let pre_vote = Ballot { is_pre_vote: true, ..ballot(1, 4, LOG) };
    node.times_out([Ask(replica(2), pre_vote), Ask(replica(3), pre_vote)]);
    // Only now does the epoch rise. No request is sent until the node's own vote is on disk.
    node.on(Answered(Vote { is_pre_vote: true, ..vote(2, 4, true) }), [Persist(state(5, Some(1)))]);
    let request = ballot(1, 5, LOG);
    node.on(Persisted(state(5, Some(1))), [Ask(replica(2), request), Ask(replica(3), request)]);
    node.on(Answered(vote(3, 5, false)), []);
    node.on(Answered(vote(2, 5, true)), [Lead(EPOCH)]);
    node.on(EpochBegan(Offset(10)), []);
    node
}

#[test]
fn a_voter_grants_one_vote_and_only_to_an_up_to_date_log() {
    let mut node = Node::start();
    // This log is longer, but ends in an older epoch.
    node.on(Asked(ballot(2, 5, log(3, 20))), [Persist(state(5, None)), FindLeader]);
    node.on(Persisted(state(5, None)), [Answer(NodeId(2), vote(1, 5, false))]);
    node.on(Asked(ballot(3, 5, LOG)), [Persist(state(5, Some(3)))]);
    node.on(Persisted(state(5, Some(3))), [Answer(NodeId(3), vote(1, 5, true))]);
    node.on(Asked(ballot(2, 5, log(4, 20))), [Answer(NodeId(2), vote(1, 5, false))]);
}

#[test]
fn followers_of_a_dead_leader_run_in_the_order_of_their_ids() {
    let deadline = |id| {
        let (mut node, mut effects) = (Node::start(), Vec::new());
        node.raft.me = replica(id);
        for input in [Leads(LOG.epoch, NodeId(2)), Lost(LOG.epoch, NodeId(2))] {
            node.raft.step(node.now, 0, input, &mut effects);
        }
        node.raft.deadline().since(node.now).as_millis()
    };
    assert_eq!([deadline(1), deadline(3)], [10, 110]);
}

#[test]
fn only_one_of_two_simultaneous_pre_votes_goes_on() {
    for (other_log, goes_on) in [(LOG, true), (log(4, 11), false)] {
        let mut node = Node::start();
        let pre_vote = Ballot { is_pre_vote: true, ..ballot(1, 4, LOG) };
        node.times_out([Ask(replica(2), pre_vote), Ask(replica(3), pre_vote)]);
        let granted = |voter| Vote { is_pre_vote: true, ..vote(voter, 4, true) };
        node.on(
            Asked(Ballot { is_pre_vote: true, ..ballot(2, 4, other_log) }),
            [Answer(NodeId(2), granted(1))],
        );
        node.raft.step(node.now, 0, Answered(granted(2)), &mut Vec::new());
        assert_eq!(node.raft.role() == "Candidate", goes_on);
    }
}

#[test]
#[should_panic(expected = "RAFT-11")]
fn a_node_stops_rather_than_change_its_vote() {
    elected().raft.check((state(5, Some(2)), Offset(5)), &[]);
}

/// Figure 8 of the Raft paper.
#[test]
fn earlier_entries_commit_only_with_one_of_the_leaders_epoch() {
    let mut node = elected();
    node.on(Log(log(5, 11), Offset(10)), []);
    // A majority has all ten entries of epoch 4, but another leader could still replace them.
    node.on(Fetched(replica(2), EPOCH, Offset(10)), []);
    // The new entry is on one disk only, because the leader's own sync is still running.
    node.on(Fetched(replica(2), EPOCH, Offset(11)), []);
    node.on(Log(log(5, 11), Offset(11)), [Commit(Offset(11))]);
}

#[test]
fn a_leader_without_fetches_steps_down() {
    elected().times_out([StepDown, FindLeader]);
}

#[test]
fn a_resigning_leader_prefers_the_longest_log() {
    let mut node = elected();
    node.on(Fetched(replica(3), EPOCH, Offset(7)), []);
    node.on(Fetched(replica(2), EPOCH, Offset(9)), []);
    node.on(Resign, [EndEpoch(EPOCH, vec![NodeId(2), NodeId(3)]), StepDown, FindLeader]);
}

#[test]
fn a_returning_node_cannot_depose_a_working_leader() {
    let mut node = Node::start();
    let epoch = LeaderEpoch(4);
    node.on(Leads(epoch, NodeId(2)), [Follow(epoch, NodeId(2))]);
    node.on(Heard(epoch, Offset(8)), [Commit(Offset(8))]);
    let refusal = Vote { is_pre_vote: true, leader: Some(NodeId(2)), ..vote(1, 4, false) };
    node.on(Asked(Ballot { is_pre_vote: true, ..ballot(3, 4, LOG) }), [Answer(NodeId(3), refusal)]);
}

/// Node 1 has appended its own removal as leader, and may be the only one with that record (dissertation, §4.2.2).
#[test]
fn a_removed_voter_leads_until_its_removal_is_committed() {
    let mut node = Node::start();
    let before = voters(1..=3);
    node.on(Members(Membership { voters: voters(2..=3), at: Some(Offset(9)), before, is_formed: true }), []);
    node.wins_without_its_own_vote();
    node.on(EpochBegan(Offset(10)), []);
    node.on(Log(log(5, 11), Offset(11)), []);
    node.on(Fetched(replica(2), EPOCH, Offset(11)), []);
    let resignation = EndEpoch(EPOCH, vec![NodeId(3), NodeId(2)]);
    node.on(Fetched(replica(3), EPOCH, Offset(11)), [Commit(Offset(11)), resignation, StepDown, FindLeader]);
    node.times_out([FindLeader]);
}

/// The voter set in the log names node 1 with its earlier directory.
#[test]
fn a_node_with_a_new_disk_does_not_count_its_own_vote() {
    let mut node = Node::start();
    node.raft.set_directory(Uuid([9; 16]));
    node.times_out([FindLeader]);
    node.refuses_a_shorter_log();
    node.wins_without_its_own_vote();
}

#[test]
fn a_node_with_a_new_disk_does_not_count_towards_a_commit() {
    let mut node = elected();
    node.on(Log(log(5, 11), Offset(11)), []);
    node.on(Fetched(ReplicaKey { directory: Uuid([9; 16]), ..replica(2) }, EPOCH, Offset(11)), []);
    node.on(Fetched(replica(3), EPOCH, Offset(11)), [Commit(Offset(11))]);
}

/// Node 2 counts node 1 as a voter, by a change that no other node has. It needs that vote, and cannot get it.
#[test]
fn an_observer_campaigns_once_a_candidate_with_a_shorter_log_needs_it() {
    let mut node = Node::start();
    node.on(Members(membership(2..=3)), []);
    node.times_out([FindLeader]);
    node.refuses_a_shorter_log();
    node.wins_without_its_own_vote();
}

struct Node {
    raft: Raft,
    now: Mono,
}

impl Node {
    fn start() -> Node {
        let members = membership(1..=3);
        let timing =
            Timing { election_timeout: Duration::from_secs(1), fetch_timeout: Duration::from_secs(2) };
        let mut node =
            Node { raft: Raft::new(replica(1), members, timing, state(4, None), Offset(5)), now: Mono(0) };
        node.on(Log(LOG, LOG.offset), []);
        node.on(Start, [FindLeader]);
        node
    }

    fn refuses_a_shorter_log(&mut self) {
        let refusal = Vote { is_pre_vote: true, ..vote(1, 4, false) };
        self.on(Asked(Ballot { is_pre_vote: true, ..ballot(2, 4, log(4, 8)) }), [Answer(NodeId(2), refusal)]);
    }

    /// Campaigns, and needs both other nodes in the pre-vote and in the vote.
    fn wins_without_its_own_vote(&mut self) {
        let pre_vote = Ballot { is_pre_vote: true, ..ballot(1, 4, LOG) };
        self.times_out([Ask(replica(2), pre_vote), Ask(replica(3), pre_vote)]);
        self.on(Answered(Vote { is_pre_vote: true, ..vote(2, 4, true) }), []);
        self.on(Answered(Vote { is_pre_vote: true, ..vote(3, 4, true) }), [Persist(state(5, Some(1)))]);
        let request = ballot(1, 5, LOG);
        self.on(Persisted(state(5, Some(1))), [Ask(replica(2), request), Ask(replica(3), request)]);
        self.on(Answered(vote(2, 5, true)), []);
        self.on(Answered(vote(3, 5, true)), [Lead(EPOCH)]);
    }

    #[track_caller]
    fn on<const N: usize>(&mut self, input: Input, expected: [Effect; N]) {
        let mut effects = Vec::new();
        self.raft.step(self.now, 0, input, &mut effects);
        assert_eq!(effects, expected);
    }

    #[track_caller]
    fn times_out<const N: usize>(&mut self, expected: [Effect; N]) {
        self.now = self.raft.deadline();
        self.on(Tick, expected);
    }
}

const fn log(epoch: i32, end: i64) -> LogEnd {
    LogEnd { epoch: LeaderEpoch(epoch), offset: Offset(end) }
}

fn replica(id: i32) -> ReplicaKey {
    ReplicaKey { node: NodeId(id), directory: Uuid([id as u8; 16]) }
}

fn voters(ids: RangeInclusive<i32>) -> VoterSet {
    ids.map(|id| (NodeId(id), Voter { directory: replica(id).directory, endpoints: Vec::new() })).collect()
}

/// A formed quorum whose voter set is committed.
fn membership(ids: RangeInclusive<i32>) -> Membership {
    Membership { voters: voters(ids), at: Some(Offset(0)), is_formed: true, ..Membership::default() }
}

fn state(epoch: i32, voted_for: Option<i32>) -> ElectionState {
    ElectionState { epoch: LeaderEpoch(epoch), voted_for: voted_for.map(NodeId) }
}

fn ballot(candidate: i32, epoch: i32, last: LogEnd) -> Ballot {
    Ballot { is_pre_vote: false, epoch: LeaderEpoch(epoch), candidate: NodeId(candidate), last }
}

fn vote(voter: i32, epoch: i32, is_granted: bool) -> Vote {
    Vote { is_pre_vote: false, epoch: LeaderEpoch(epoch), voter: NodeId(voter), is_granted, leader: None }
}
