//! Leader election and commitment for the metadata log.
//!
//! This is Raft (Ongaro and Ousterhout, 2014) with fetch-based replication (KIP-595) and pre-vote (KIP-996). A leader
//! that loses contact with the majority steps down (§6.2 of Ongaro's dissertation).
//!
//! | in role                            | on                                        | becomes                                           |
//! |------------------------------------|-------------------------------------------|---------------------------------------------------|
//! | Down                               | it starts                                 | Unattached                                        |
//! | Down                               | it starts as the only voter               | Candidate                                         |
//! | Unattached, Follower               | an election timeout                       | Prospective: starts a pre-vote                    |
//! | Unattached, Follower               | a timeout as the only voter               | Candidate                                         |
//! | Follower                           | a timeout as an observer                  | Unattached                                        |
//! | Prospective                        | a majority of pre-votes                   | Candidate: the next epoch, its own vote, on disk  |
//! | Prospective                        | a lost or expired pre-vote                | Unattached, for a random backoff                  |
//! | Prospective                        | granting its vote, or yielding a pre-vote | Unattached                                        |
//! | Candidate                          | a majority of votes                       | Leader: the driver appends a leader change record |
//! | Candidate                          | a majority of refusals                    | Unattached, for a random backoff                  |
//! | Candidate                          | an expired election                       | Prospective                                       |
//! | Leader                             | no recent fetch from a majority           | Unattached                                        |
//! | Leader                             | it resigns                                | Unattached                                        |
//! | Leader                             | its removal from the voters has committed | Unattached: it resigns                            |
//! | Unattached, Follower               | its leader resigns and has chosen it      | Candidate                                         |
//! | Follower                           | its leader resigns and has chosen another | Unattached, until its turn                        |
//! | Follower                           | the connection to its leader is lost      | Follower, until its turn in the order of the ids  |
//! | Unattached, Prospective, Candidate | learning its epoch's leader               | Follower                                          |
//! | Prospective, Candidate             | its removal from the voters               | Unattached                                        |
//! | any                                | seeing a later epoch                      | Unattached in it, or Follower of its leader       |
//!
//! A follower's fetch offset shows how much of the log it has on disk. A vote is sent only after it is durable. An
//! entry is committed once it is durable on a majority, and it or a later such entry belongs to the leader's own epoch
//! (§5.4.2). A single voter is a quorum of one.
//!
//! A non-voter normally only follows. It runs for election if a node with a less up-to-date log asks for its vote,
//! which happens when the nodes disagree about a membership change. That node cannot win without this vote, and no
//! other node could win either. The non-voter resigns once it has committed its log.
//!
//! The latest voter set in the log applies even before it is committed (dissertation, §4.1). Voters are added or
//! removed one at a time, and only after the previous change and an entry of the leader's epoch are committed. The
//! [`voters`](VoterSet) module describes how a new quorum learns its voters' directory ids.
//!
//! A vote does not record the candidate's directory id. A node that returns with a new directory has forgotten its
//! epochs, but it can only run in a later epoch than the one in which it was added.

pub mod control;
#[cfg(test)]
mod examples;
mod history;
mod leading;
mod members;
mod mutants;
mod timing;
mod voters;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

pub use history::VoterHistory;
pub use timing::Timing;
pub use voters::{Membership, ReplicaKey, Voter, VoterEndpoint, VoterSet};

use crate::{
    collect::CollectTree,
    invariant, planted,
    situations::{Situation, reached},
    types::{LeaderEpoch, Mono, NodeId, Offset, Uuid},
};

/// The election state that a voter must remember across restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Hash)]
pub struct ElectionState {
    /// The latest epoch that the node knows of.
    pub epoch: LeaderEpoch,
    /// The node's vote in that epoch.
    pub voted_for: Option<NodeId>,
}

/// The end of a log: its last record's epoch and its end offset. The greater value is more up to date (§5.4.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Default, Hash)]
pub struct LogEnd {
    /// The epoch of the last record.
    pub epoch: LeaderEpoch,
    /// The offset after the last record.
    pub offset: Offset,
}

/// A request for a vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Ballot {
    /// The candidate only asks whether it would get the vote.
    pub is_pre_vote: bool,
    /// The candidate's epoch. In a pre-vote, it has not been incremented yet.
    pub epoch: LeaderEpoch,
    /// The candidate.
    pub candidate: NodeId,
    /// The end of the candidate's log.
    pub last: LogEnd,
}

/// The response to a vote request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Vote {
    /// Whether this responds to a pre-vote.
    pub is_pre_vote: bool,
    /// The voter's epoch.
    pub epoch: LeaderEpoch,
    /// The voter.
    pub voter: NodeId,
    /// Whether the vote is granted.
    pub is_granted: bool,
    /// The leader of the voter's epoch, if the voter hears from it.
    pub leader: Option<NodeId>,
}

/// An input of the state machine.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Input {
    /// The node has started. Its log is open, and its end has been reported with [`Input::Log`].
    Start,
    /// Time has passed.
    Tick,
    /// The given state is on disk.
    Persisted(ElectionState),
    /// The log's current end, and the offset up to which it is durable.
    Log(LogEnd, Offset),
    /// The leader change record was appended; the leader's epoch begins at its offset.
    EpochBegan(Offset),
    /// A candidate asks for a vote.
    Asked(Ballot),
    /// A voter has answered a request for its vote.
    Answered(Vote),
    /// The given node leads the epoch, according to a BeginQuorumEpoch request or a fetch response.
    Leads(LeaderEpoch, NodeId),
    /// The leader of the epoch has responded to a fetch with this high watermark.
    Heard(LeaderEpoch, Offset),
    /// The connection to the leader of the epoch was lost.
    Lost(LeaderEpoch, NodeId),
    /// A replica has fetched in this epoch from this offset: it has everything below on disk.
    Fetched(ReplicaKey, LeaderEpoch, Offset),
    /// The leader of the epoch has resigned and named its preferred successors, in order.
    Ended(LeaderEpoch, Vec<NodeId>),
    /// A request to give up leadership.
    Resign,
    /// The membership has changed because the log was appended to or truncated.
    Members(Membership),
    /// A request to change to this voter set.
    Change(VoterSet),
}

/// The reason a voter change was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum NoChange {
    /// The node is not the leader.
    NotLeader,
    /// The leader has committed nothing in its epoch, the quorum is not formed, or another change has not committed.
    NotYet,
    /// The change adds or removes more than one voter, or leaves none.
    TooMuch,
    /// No majority of the new voter set is reachable, so nothing could be committed after the change.
    TooFew,
}

/// An action that the driver must take.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Effect {
    /// Persist the state durably, then report [`Input::Persisted`].
    Persist(ElectionState),
    /// Send a vote request to this voter. The same node with a different directory id is not that voter.
    Ask(ReplicaKey, Ballot),
    /// Send a vote response to a candidate.
    Answer(NodeId, Vote),
    /// Append a leader change record in this epoch, report [`Input::EpochBegan`], and announce the leader to all
    /// voters.
    Lead(LeaderEpoch),
    /// Stop acting as the leader.
    StepDown,
    /// Notify all voters that the epoch has ended, and name the preferred successors.
    EndEpoch(LeaderEpoch, Vec<NodeId>),
    /// Fetch from this leader.
    Follow(LeaderEpoch, NodeId),
    /// Ask other nodes for the leader, because none is known.
    FindLeader,
    /// All entries below the offset are committed.
    Commit(Offset),
    /// Append a record with this voter set in this epoch, then report [`Input::Members`].
    WriteVoters(LeaderEpoch, VoterSet),
    /// Append the record that marks the quorum as formed, then report [`Input::Members`].
    WriteFormed(LeaderEpoch),
    /// Reject the most recently requested voter change.
    NoChange(NoChange),
}

impl Effect {
    /// Whether other nodes learn the election state from it.
    fn reveals_state(&self) -> bool {
        matches!(self, Effect::Ask(..) | Effect::Answer(..) | Effect::Lead(_))
    }
}

/// A voter's fetch offset and the time of its last fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Progress {
    directory: Uuid,
    end: Offset,
    heard_at: Mono,
    has_fetched: bool,
}

impl Progress {
    /// Returns the progress of a voter that has not fetched yet.
    fn new(now: Mono) -> Progress {
        Progress { directory: Uuid::ZERO, end: Offset(0), heard_at: now, has_fetched: false }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Role {
    /// Not started.
    Down,
    Unattached,
    Prospective {
        granted: BTreeSet<NodeId>,
        refused: BTreeSet<NodeId>,
    },
    Candidate {
        granted: BTreeSet<NodeId>,
        refused: BTreeSet<NodeId>,
    },
    Follower {
        leader: NodeId,
        /// The leader is confirmed: it has answered a fetch, and the connection to it was not lost since.
        has_answered: bool,
    },
    Leader {
        epoch_start: Option<Offset>,
        /// The other voters.
        voters: BTreeMap<NodeId, Progress>,
        /// A membership record is being appended.
        is_changing: bool,
    },
}

/// A node of the quorum.
#[derive(Clone, Debug, Hash)]
pub struct Raft {
    me: ReplicaKey,
    members: Membership,
    timing: Timing,
    /// A lower bound of the election timeout, which grows with each epoch until an entry is committed.
    backoff: Duration,
    state: ElectionState,
    /// The state that is on disk.
    persisted: ElectionState,
    /// Effects that must wait until the state is on disk.
    held: Vec<Effect>,
    role: Role,
    log: LogEnd,
    durable: Offset,
    high_watermark: Offset,
    /// This node is not a voter, but a candidate with a less up-to-date log has asked for its vote.
    is_needed_as_candidate: bool,
    /// The time at which the current role's timeout expires.
    deadline: Mono,
}

impl Raft {
    /// Creates a node from its persisted state. All entries below `committed` are known to be committed.
    pub fn new(
        me: ReplicaKey,
        members: Membership,
        timing: Timing,
        state: ElectionState,
        committed: Offset,
    ) -> Raft {
        planted!("raft/restart-forgets-the-vote": state = ElectionState { voted_for: None, ..state });
        Raft {
            me,
            members,
            timing,
            backoff: Duration::ZERO,
            state,
            persisted: state,
            held: Vec::new(),
            role: Role::Down,
            log: LogEnd::default(),
            durable: Offset(0),
            high_watermark: committed,
            is_needed_as_candidate: false,
            deadline: Mono::NEVER,
        }
    }

    /// Changes this node's directory id. The voter set in the log still has the old id, so the node loses its vote.
    pub fn set_directory(&mut self, directory: Uuid) {
        self.me.directory = directory;
    }

    /// The epoch that this node leads, if it does.
    pub fn leads(&self) -> Option<LeaderEpoch> {
        matches!(self.role, Role::Leader { .. }).then_some(self.state.epoch)
    }

    /// Returns the latest known epoch, and its leader if that is known.
    pub fn leader(&self) -> (LeaderEpoch, Option<NodeId>) {
        let leader = match &self.role {
            Role::Leader { .. } => Some(self.me.node),
            Role::Follower { leader, .. } => Some(*leader),
            Role::Down | Role::Unattached | Role::Prospective { .. } | Role::Candidate { .. } => None,
        };
        (self.state.epoch, leader)
    }

    /// The node that this one has voted for in its epoch.
    pub fn voted_for(&self) -> Option<NodeId> {
        self.state.voted_for
    }

    /// The role, as in the table of this module.
    pub fn role(&self) -> &'static str {
        match self.role {
            Role::Down => "Down",
            Role::Unattached => "Unattached",
            Role::Prospective { .. } => "Prospective",
            Role::Candidate { .. } => "Candidate",
            Role::Follower { .. } => "Follower",
            Role::Leader { .. } => "Leader",
        }
    }

    /// The offset below which all entries are committed.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// Returns each other voter's durable end offset and last fetch time, which is `None` before its first fetch. The
    /// result is empty unless this node is the leader.
    pub fn progress(&self) -> Vec<(ReplicaKey, Offset, Option<Mono>)> {
        match &self.role {
            Role::Leader { voters, .. } => {
                let one = |voter: ReplicaKey| {
                    let p = voters.get(&voter.node)?;
                    let directory = if p.has_fetched { p.directory } else { voter.directory };
                    Some((ReplicaKey { directory, ..voter }, p.end, p.has_fetched.then_some(p.heard_at)))
                };
                self.others().filter_map(one).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Voters that have not fetched in the epoch that this node leads.
    pub fn silent_voters(&self) -> Vec<ReplicaKey> {
        let silent = self.progress().into_iter().filter(|(_, _, fetched_at)| fetched_at.is_none());
        silent.map(|(voter, ..)| voter).collect()
    }

    /// The time at which the driver must send the next [`Input::Tick`].
    pub fn deadline(&self) -> Mono {
        self.deadline
    }

    /// The current election timeout. It grows while elections fail.
    pub fn election_timeout(&self) -> Duration {
        self.timing.election_timeout.max(self.backoff)
    }

    /// Processes an input and appends the resulting actions to `effects`. `random` adds jitter to timeouts, which
    /// breaks ties between nodes.
    pub fn step(&mut self, now: Mono, random: u64, input: Input, effects: &mut Vec<Effect>) {
        let (first, before) = (effects.len(), (self.state, self.high_watermark));
        let is_accepted_while_down =
            matches!(input, Input::Start | Input::Log(..) | Input::Persisted(_) | Input::Members(_));
        if self.role == Role::Down && !is_accepted_while_down {
            return;
        }
        match input {
            Input::Start => self.start(now, random, effects),
            Input::Tick if self.deadline <= now => self.on_timeout(now, random, effects),
            Input::Tick => {}
            Input::Persisted(state) => {
                self.persisted = state;
                if state == self.state {
                    effects.append(&mut self.held);
                    self.count_own_vote(now, effects);
                }
            }
            Input::Log(end, durable) => {
                planted!("raft/counts-own-unsynced-log": durable = end.offset);
                (self.log, self.durable) = (end, durable);
                self.commit(effects);
            }
            Input::EpochBegan(offset) => {
                if let Role::Leader { epoch_start, .. } = &mut self.role {
                    *epoch_start = Some(offset);
                    self.commit(effects);
                }
            }
            Input::Asked(ballot) => self.on_vote_request(now, random, ballot, effects),
            Input::Answered(vote) => self.on_vote_response(now, random, vote, effects),
            Input::Leads(epoch, leader) => self.follow(now, random, epoch, leader, effects),
            Input::Heard(epoch, high_watermark) => {
                if epoch == self.state.epoch
                    && let Role::Follower { has_answered, .. } = &mut self.role
                {
                    *has_answered = true;
                    self.is_needed_as_candidate = false;
                    self.deadline = now + self.timing.fetch(random);
                    self.advance(high_watermark.min(self.log.offset), effects);
                }
            }
            Input::Lost(epoch, lost) => {
                if epoch == self.state.epoch
                    && let Role::Follower { leader, has_answered } = &mut self.role
                    && *leader == lost
                {
                    *has_answered = false;
                    let rank = self.others().filter(|voter| voter.node != lost && voter.node < self.me.node);
                    self.deadline = self.deadline.min(now + self.timing.lost(rank.count(), random));
                }
            }
            Input::Fetched(voter, epoch, end) => self.fetched(now, voter, epoch, end, effects),
            Input::Ended(epoch, successors) => {
                if epoch == self.state.epoch && matches!(self.role, Role::Follower { .. } | Role::Unattached)
                {
                    let rank = successors.iter().position(|node| *node == self.me.node);
                    self.detach(now, random, effects);
                    match rank {
                        // The first successor skips the pre-vote, which voters that have not yet seen the resignation
                        // would refuse.
                        Some(0) if self.may_campaign() => self.become_candidate(now, random, effects),
                        rank => self.deadline = now + self.timing.successor(rank, random),
                    }
                }
            }
            Input::Resign => self.resign(now, effects),
            Input::Members(members) => self.apply_membership(now, random, members, effects),
            Input::Change(voters) => self.change(now, voters, effects),
        }
        self.advance_membership(now, effects);
        self.hold_back(effects, first);
        self.check(before, &effects[first..]);
    }

    /// Stops the node before its driver acts on a wrong step. These hold for any input.
    fn check(&self, (state, high_watermark): (ElectionState, Offset), effects: &[Effect]) {
        let keeps_vote = state.voted_for.is_none() || state.voted_for == self.state.voted_for;
        invariant!(
            state.epoch < self.state.epoch || state.epoch == self.state.epoch && keeps_vote,
            "RAFT-11: the election state goes from {state:?} to {:?}",
            self.state
        );
        invariant!(
            self.persisted == self.state || !effects.iter().any(Effect::reveals_state),
            "RAFT-10: {:?} is sent before it is on disk",
            self.state
        );
        invariant!(
            self.leads().is_none() || self.state.voted_for == Some(self.me.node),
            "RAFT-13: the node leads epoch {} without having run for it",
            self.state.epoch
        );
        invariant!(
            high_watermark == self.high_watermark
                || high_watermark < self.high_watermark && self.high_watermark <= self.log.offset,
            "RAFT-15: the high watermark goes from {high_watermark} to {}, in a log that ends at {}",
            self.high_watermark,
            self.log.offset
        );
    }

    /// Holds back the effects that reveal the election state to other nodes until that state is durable.
    fn hold_back(&mut self, effects: &mut Vec<Effect>, first: usize) {
        planted!("raft/votes-before-disk", return;);
        if self.persisted == self.state {
            return;
        }
        let (held, rest): (Vec<Effect>, Vec<Effect>) =
            effects.drain(first..).partition(Effect::reveals_state);
        self.held.extend(held);
        effects.extend(rest);
    }

    fn start(&mut self, now: Mono, random: u64, effects: &mut Vec<Effect>) {
        if self.role != Role::Down {
            return;
        }
        // Begin unattached: the node must not lead an epoch again that it may have led before the restart.
        self.detach(now, random, effects);
        if self.is_alone() {
            self.become_candidate(now, random, effects);
        }
    }

    fn is_alone(&self) -> bool {
        self.members.voters.len() == 1 && self.is_voter()
    }

    fn is_voter(&self) -> bool {
        self.members.voters.has(self.me)
    }

    /// Whether this node may run for election. Besides voters, that includes a node whose removal is not yet committed,
    /// because it may be the only one with all committed entries (dissertation, §4.2.2), and a non-voter without which
    /// no leader can be elected.
    fn may_campaign(&self) -> bool {
        let is_committed = self.members.at.is_none_or(|at| at < self.high_watermark);
        let was = self.members.before.get(self.me.node).map(|voter| voter.directory);
        self.is_voter() || self.is_needed_as_candidate || !is_committed && was == Some(self.me.directory)
    }

    /// Returns the node's own vote, if it has one: a candidate need not be a voter any more.
    fn own_vote(&self) -> BTreeSet<NodeId> {
        self.is_voter().then_some(self.me.node).into_iter().collect_tree()
    }

    /// The number of voters needed to elect or commit: a majority, or all of them until the quorum is formed. This
    /// stops nodes with empty disks, which know only the configured voters, from electing a leader of their own when a
    /// quorum already exists.
    fn needed(&self) -> usize {
        let voters = self.members.voters.len();
        self.needed_or_injected(if self.members.is_formed { majority(voters) } else { voters.max(1) })
    }

    fn others(&self) -> impl Iterator<Item = ReplicaKey> {
        let me = self.me.node;
        let key = |(node, voter): (NodeId, &Voter)| ReplicaKey { node, directory: voter.directory };
        self.members.voters.iter().map(key).filter(move |voter| voter.node != me)
    }

    /// Becomes unattached, with no known leader.
    fn detach(&mut self, now: Mono, random: u64, effects: &mut Vec<Effect>) {
        if matches!(self.role, Role::Leader { .. }) {
            effects.push(Effect::StepDown);
        }
        self.role = Role::Unattached;
        self.deadline = now + self.timing.election(self.backoff, random);
        effects.push(Effect::FindLeader);
    }

    fn on_timeout(&mut self, now: Mono, random: u64, effects: &mut Vec<Effect>) {
        match &self.role {
            Role::Down => self.deadline = Mono::NEVER,
            Role::Leader { .. } => self.check_quorum(now, random, effects),
            Role::Unattached | Role::Follower { .. } if !self.may_campaign() => {
                self.detach(now, random, effects);
            }
            Role::Unattached | Role::Follower { .. } | Role::Candidate { .. } => {
                self.start_pre_vote(now, random, effects);
            }
            // Too few voters answer: ask again after a random time, which differs from node to node.
            Role::Prospective { .. } => self.detach(now, random, effects),
        }
    }

    /// Starts a pre-vote, so that a node that cannot win does not disrupt the quorum (KIP-996).
    fn start_pre_vote(&mut self, now: Mono, random: u64, effects: &mut Vec<Effect>) {
        self.role = Role::Prospective { granted: self.own_vote(), refused: BTreeSet::new() };
        self.deadline = now + self.timing.election(self.backoff, random);
        self.ask_all(true, effects);
        self.count(now, random, effects);
    }

    /// Becomes a candidate in the next epoch.
    fn become_candidate(&mut self, now: Mono, random: u64, effects: &mut Vec<Effect>) {
        // A peer can announce an epoch just below the last one.
        let Some(epoch) = self.state.epoch.0.checked_add(1).map(LeaderEpoch) else {
            return self.detach(now, random, effects);
        };
        self.write(ElectionState { epoch, voted_for: Some(self.me.node) }, effects);
        self.role = Role::Candidate { granted: BTreeSet::new(), refused: BTreeSet::new() };
        self.deadline = now + self.timing.election(self.backoff, random);
        self.ask_all(false, effects);
    }

    fn ask_all(&self, is_pre_vote: bool, effects: &mut Vec<Effect>) {
        let (epoch, candidate, last) = (self.state.epoch, self.me.node, self.log);
        let ballot = Ballot { is_pre_vote, epoch, candidate, last };
        effects.extend(self.others().map(|voter| Effect::Ask(voter, ballot)));
    }

    fn write(&mut self, state: ElectionState, effects: &mut Vec<Effect>) {
        // Drop the effects that were held back for an earlier state.
        self.held.clear();
        if self.state.epoch < state.epoch {
            self.backoff = self.timing.next_backoff(self.backoff);
        }
        self.state = state;
        effects.push(Effect::Persist(state));
    }

    /// Counts a candidate's own vote, now that it is durable.
    fn count_own_vote(&mut self, now: Mono, effects: &mut Vec<Effect>) {
        let own = self.own_vote();
        if let Role::Candidate { granted, .. } = &mut self.role {
            granted.extend(own);
            self.count(now, 0, effects);
        }
    }

    /// Counts the votes, and acts once enough voters have granted or refused theirs.
    fn count(&mut self, now: Mono, random: u64, effects: &mut Vec<Effect>) {
        let (needed, voters) = (self.needed(), &self.members.voters);
        let count = |responders: &BTreeSet<NodeId>| {
            responders.iter().filter(|node| voters.get(**node).is_some()).count()
        };
        let is_lost = |refused: &BTreeSet<NodeId>| voters.len() < needed + count(refused);
        match &self.role {
            Role::Prospective { granted, .. } if needed <= count(granted) => {
                self.become_candidate(now, random, effects)
            }
            Role::Candidate { granted, .. } if needed <= count(granted) => self.lead(now, effects),
            Role::Prospective { refused, .. } | Role::Candidate { refused, .. } if is_lost(refused) => {
                self.detach(now, random, effects);
            }
            _ => {}
        }
    }

    fn lead(&mut self, now: Mono, effects: &mut Vec<Effect>) {
        let voters = self.others().map(|voter| (voter.node, Progress::new(now))).collect_tree();
        self.role = Role::Leader { epoch_start: None, voters, is_changing: false };
        self.deadline = self.quorum_deadline();
        effects.push(Effect::Lead(self.state.epoch));
    }

    fn on_vote_request(&mut self, now: Mono, random: u64, ballot: Ballot, effects: &mut Vec<Effect>) {
        self.observe_epoch(now, random, ballot.epoch, effects);
        let is_current = ballot.epoch == self.state.epoch;
        let is_up_to_date = self.log <= ballot.last;
        planted!("raft/votes-by-offset-alone": is_up_to_date = self.log.offset <= ballot.last.offset);
        planted!("raft/elects-shorter-logs": is_up_to_date = true);
        // A node in contact with its leader grants no votes (dissertation, §4.2.3). An unconfirmed leader does not
        // block a pre-vote. Otherwise nodes that keep referring each other to a dead leader would never elect a new
        // one.
        let has_leader = match self.role {
            Role::Leader { .. } => true,
            Role::Follower { has_answered, .. } => has_answered || !ballot.is_pre_vote,
            Role::Down | Role::Unattached | Role::Prospective { .. } | Role::Candidate { .. } => false,
        };
        let is_granted = is_current
            && is_up_to_date
            && !has_leader
            && (ballot.is_pre_vote
                || self.state.voted_for.is_none_or(|voted_for| voted_for == ballot.candidate));
        if is_granted && !ballot.is_pre_vote && self.state.voted_for.is_none() {
            let epoch = self.state.epoch;
            self.write(ElectionState { epoch, voted_for: Some(ballot.candidate) }, effects);
            // Give the candidate time to win.
            self.role = Role::Unattached;
            self.deadline = now + self.timing.election(self.backoff, random);
        }
        if is_granted && ballot.is_pre_vote {
            self.make_way_for(now, ballot);
        }
        self.is_needed_as_candidate |= is_current && !is_up_to_date && !has_leader && !self.is_voter();
        let epoch = self.state.epoch;
        let leader = match self.role {
            Role::Leader { .. } => Some(self.me.node),
            Role::Follower { leader, has_answered: true } => Some(leader),
            _ => None,
        };
        if !is_granted {
            reached(Situation::VoteRefused);
        }
        let vote = Vote { is_pre_vote: ballot.is_pre_vote, epoch, voter: self.me.node, is_granted, leader };
        effects.push(Effect::Answer(ballot.candidate, vote));
    }

    /// Keeps this node from running beside a candidate to which it grants a pre-vote. They would split the vote, and wait for
    /// an election timeout. Of two simultaneous pre-votes, that of the longer log or else the lower id goes on.
    fn make_way_for(&mut self, now: Mono, ballot: Ballot) {
        let goes_first = self.log < ballot.last || ballot.candidate < self.me.node;
        let next_turn = now + self.timing.turn();
        match self.role {
            Role::Prospective { .. } if goes_first => {
                (self.role, self.deadline) = (Role::Unattached, next_turn)
            }
            Role::Unattached | Role::Follower { .. } => self.deadline = self.deadline.max(next_turn),
            _ => {}
        }
    }

    fn on_vote_response(&mut self, now: Mono, random: u64, vote: Vote, effects: &mut Vec<Effect>) {
        self.observe_epoch(now, random, vote.epoch, effects);
        if vote.epoch != self.state.epoch || self.members.voters.get(vote.voter).is_none() {
            return;
        }
        if let Some(leader) = vote.leader {
            return self.follow(now, random, vote.epoch, leader, effects);
        }
        match (&mut self.role, vote.is_pre_vote) {
            (Role::Prospective { granted, refused }, true)
            | (Role::Candidate { granted, refused }, false) => {
                let counted = if vote.is_granted { granted } else { refused };
                counted.insert(vote.voter);
            }
            _ => return,
        }
        self.count(now, random, effects);
    }

    /// Moves to `epoch` if it is newer than the current epoch.
    fn observe_epoch(&mut self, now: Mono, random: u64, epoch: LeaderEpoch, effects: &mut Vec<Effect>) {
        // Ignore the maximum epoch, because no election could follow it.
        if self.state.epoch < epoch && epoch.0 < i32::MAX {
            self.write(ElectionState { epoch, voted_for: None }, effects);
            self.detach(now, random, effects);
        }
    }

    fn follow(
        &mut self,
        now: Mono,
        random: u64,
        epoch: LeaderEpoch,
        leader: NodeId,
        effects: &mut Vec<Effect>,
    ) {
        self.observe_epoch(now, random, epoch, effects);
        let lacks_leader = !matches!(self.role, Role::Down | Role::Leader { .. } | Role::Follower { .. });
        if epoch != self.state.epoch || leader == self.me.node || !lacks_leader {
            return;
        }
        self.role = Role::Follower { leader, has_answered: false };
        self.deadline = now + self.timing.fetch(random);
        effects.push(Effect::Follow(epoch, leader));
    }
}

/// Returns the smallest number that is more than half of `voters`.
pub fn majority(voters: usize) -> usize {
    voters / 2 + 1
}
