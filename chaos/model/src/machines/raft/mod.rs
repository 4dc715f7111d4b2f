//! The Raft model: voters and observers, with crashes, slow disks, late messages and changes of the voters.
//!
//! A request and its response are one step, unless that step has a [`StepFault`]. A crashed node restarts at once: one that stays
//! down is one that the schedule does not choose.

mod driver;
mod node;
mod properties;

use std::rc::Rc;

use ottla_core::{
    raft::{ElectionState, Input, ReplicaKey, Voter, VoterSet, majority},
    types::{LeaderEpoch, NodeId, Uuid},
};

use self::{
    driver::{Message, Turn},
    node::{Content, Entry, Node, first_directory, log_end, membership},
    properties::History,
};
use crate::{
    bounds::{Bound, Bounds},
    fingerprint::Shared,
    machine::{Checked, Machine, Notes, probes, stay_within},
    model::Model,
};

pub(super) const MODEL: Model = Model::of::<Quorum>(
    "raft",
    "elections, replication and voter changes of the metadata quorum",
    &[
        Bound::new("voters", 3, (2, 5), "nodes that vote at the start").within(1, 7),
        Bound::new("observers", 0, (0, 1), "further nodes, which can become voters").within(0, 2),
        Bound::new("formed", 1, (0, 1), "1 starts with a formed quorum, 0 with empty disks").within(0, 1),
        Bound::new(
            "symmetry",
            1,
            (0, 0),
            "1 lets the voters enter their first election in the order of their ids",
        )
        .within(0, 1),
        Bound::new("elections", 2, (4, 20), "new epochs; each leader appends a record"),
        Bound::new("records", 0, (0, 4), "further records"),
        Bound::new("crashes", 0, (0, 6), "restarts, with or without the unsynced records"),
        Bound::new("slow_writes", 0, (0, 4), "writes of a vote or an epoch that take longer than a step"),
        Bound::new("delays", 0, (0, 6), "messages that arrive at any later time"),
        Bound::new("resignations", 0, (0, 2), "leaders that resign on request"),
        Bound::new("changes", 0, (0, 3), "voters that are added or removed"),
        Bound::new(
            "lost_disks",
            0,
            (0, 1),
            "nodes that return with an empty disk, while a majority keeps its own",
        ),
    ],
    PROBES,
)
.with_passes(&[
    "voters=2 records=1",
    "elections=1 crashes=1",
    "voters=2 elections=1 crashes=1 slow_writes=1",
    "voters=2 elections=1 delays=1",
    "voters=2 resignations=1",
    "voters=2 observers=1 symmetry=0 elections=1 changes=1",
    "elections=1 lost_disks=1",
    "voters=2 formed=0 elections=1",
]);

probes! {
    ELECTED = "a leader is elected",
    REELECTED = "a later epoch has another leader",
    COMMITTED = "a record is committed",
    TRUNCATED = "a follower truncates its log",
    VOTE_REFUSED = "a vote is refused",
    QUORUM_LOST = "a leader steps down for lack of fetches",
    VOTE_FORGOTTEN = "a node crashes while it writes its election state",
    VOTERS_CHANGED = "a change of the voters is appended",
    FORMED = "a new quorum is formed",
}

#[derive(Clone, Copy, PartialEq)]
enum Action {
    Timeout(usize),
    RequestVote {
        from: usize,
        to: usize,
    },
    Announce {
        from: usize,
        to: usize,
    },
    AnnounceEnd {
        from: usize,
        to: usize,
    },
    Fetch(usize),
    Disconnect(usize),
    Append(usize),
    Sync(usize),
    FinishWrite(usize),
    Resign(usize),
    /// The leader adds the node to the voters, or removes it.
    Change {
        leader: usize,
        node: usize,
    },
    Crash {
        node: usize,
        keeps_unsynced: bool,
    },
    LoseDisk(usize),
    /// The late message at this position arrives.
    Deliver(usize),
}

/// What goes wrong within a step.
#[derive(Clone, Copy, PartialEq)]
enum StepFault {
    LateRequest,
    LateResponse,
    LostResponse,
    SlowWrite,
}

/// What may still happen.
#[derive(Clone, Hash)]
struct Budget {
    records: u8,
    crashes: u8,
    slow_writes: u8,
    delays: u8,
    resignations: u8,
    changes: u8,
    lost_disks: u8,
}

#[derive(Clone, Hash)]
struct Quorum {
    nodes: Vec<Shared<Node>>,
    /// Late messages, with their senders and receivers.
    late: Vec<(usize, usize, Message)>,
    history: Shared<History>,
    left: Budget,
    voters: u8,
    /// How many voters may leave the first epoch. Voters start alike, so any other order only renames them.
    may_advance: usize,
    first_epoch: LeaderEpoch,
    last_epoch: LeaderEpoch,
}

fn id(at: usize) -> NodeId {
    NodeId(at as i32 + 1)
}

fn position(node: NodeId) -> usize {
    node.0 as usize - 1
}

impl Quorum {
    /// Whether every voter set in use keeps a majority of its disks if this node loses its own.
    fn may_lose_disk(&self, at: usize) -> bool {
        let survives = |voters: &VoterSet| {
            let others = self.nodes.iter().filter(|node| node.key.node != id(at));
            majority(voters.len()) <= others.filter(|node| voters.has(node.key)).count()
        };
        let committed = membership(self.voters, &self.history.committed);
        let mut named = self.nodes.iter().filter(|node| node.members.at.is_some());
        committed.is_formed && survives(&committed.voters) && named.all(|node| survives(&node.members.voters))
    }

    fn leader_actions(&self, at: usize, actions: &mut Vec<Action>) {
        let leader = &self.nodes[at];
        actions.extend((leader.durable < leader.log.len()).then_some(Action::Sync(at)));
        actions.extend((0 < self.left.records).then_some(Action::Append(at)));
        actions.extend((0 < self.left.resignations).then_some(Action::Resign(at)));
        for (to, other) in self.nodes.iter().enumerate() {
            if to != at && other.raft.leader() != leader.raft.leader() {
                actions.push(Action::Announce { from: at, to });
            }
            // The driver adds only a node that has caught up.
            let is_voter = leader.members.voters.get(id(to)).is_some();
            if 0 < self.left.changes && (is_voter || other.has_synced(&self.history.committed)) {
                actions.push(Action::Change { leader: at, node: to });
            }
        }
    }

    fn actions(&self) -> Vec<Action> {
        let mut actions: Vec<Action> = (0..self.late.len()).map(Action::Deliver).collect();
        for (at, node) in self.nodes.iter().enumerate() {
            actions.push(Action::Timeout(at));
            actions.extend(
                node.vote_requests
                    .iter()
                    .map(|(to, _)| Action::RequestVote { from: at, to: position(to.node) }),
            );
            actions.extend((!node.writing.is_empty()).then_some(Action::FinishWrite(at)));
            if node.follows.is_some() {
                actions.extend([Action::Fetch(at), Action::Disconnect(at)]);
            }
            if node.raft.leads().is_some() {
                self.leader_actions(at, &mut actions);
            }
            if node.resigned.is_some() {
                let others = (0..self.nodes.len()).filter(|to| *to != at);
                actions.extend(others.map(|to| Action::AnnounceEnd { from: at, to }));
            }
            if 0 < self.left.crashes {
                actions.push(Action::Crash { node: at, keeps_unsynced: false });
                let has_unsynced = node.durable < node.log.len();
                actions.extend(has_unsynced.then_some(Action::Crash { node: at, keeps_unsynced: true }));
            }
            if 0 < self.left.lost_disks && self.may_lose_disk(at) {
                actions.push(Action::LoseDisk(at));
            }
        }
        actions
    }
}

impl Machine for Quorum {
    type Step = (Action, Option<StepFault>);

    fn new(bounds: &Bounds) -> Result<Quorum, String> {
        let (voters, is_formed) = (bounds.get("voters"), bounds.get("formed") == 1);
        let epoch = LeaderEpoch(is_formed.into());
        let mut log = Vec::new();
        if is_formed {
            let voter = |node| (node, Voter { directory: first_directory(node), endpoints: Vec::new() });
            let named: VoterSet = (0..usize::from(voters)).map(id).map(voter).collect();
            log.extend(
                [Content::Voters(Rc::new(named)), Content::Formed].map(|content| Entry { epoch, content }),
            );
        }
        let node = |node: NodeId| {
            let key = ReplicaKey { node, directory: first_directory(node) };
            Shared::new(Node::new(
                key,
                voters,
                log.clone(),
                log.len(),
                ElectionState { epoch, voted_for: None },
            ))
        };
        let mut quorum = Quorum {
            nodes: (0..usize::from(voters + bounds.get("observers"))).map(id).map(node).collect(),
            late: Vec::new(),
            history: Shared::new(History::new(log, bounds.get("changes") + bounds.get("lost_disks") == 0)),
            left: Budget {
                records: bounds.get("records"),
                crashes: bounds.get("crashes"),
                slow_writes: bounds.get("slow_writes"),
                delays: bounds.get("delays"),
                resignations: bounds.get("resignations"),
                changes: bounds.get("changes"),
                lost_disks: bounds.get("lost_disks"),
            },
            voters,
            may_advance: if bounds.get("symmetry") == 1 { 1 } else { voters.into() },
            first_epoch: epoch,
            last_epoch: LeaderEpoch(epoch.0 + i32::from(bounds.get("elections"))),
        };
        for at in 0..quorum.nodes.len() {
            let mut turn = Turn { quorum: &mut quorum, fault: None, notes: &mut Notes::default() };
            turn.start(at).map_err(|_| "a single voter elects itself at once: elections must be above 0")?;
        }
        Ok(quorum)
    }

    fn steps(&self) -> Vec<Self::Step> {
        let (may_delay, may_stall) = (0 < self.left.delays, 0 < self.left.slow_writes);
        let mut steps = Vec::new();
        for action in self.actions() {
            let has_response = matches!(action, Action::RequestVote { .. } | Action::Fetch(_));
            let is_notice = matches!(action, Action::Announce { .. } | Action::AnnounceEnd { .. });
            let may_write = is_notice
                || matches!(action, Action::RequestVote { .. } | Action::Timeout(_) | Action::Deliver(_));
            steps.push((action, None));
            for (fault, is_possible) in [
                (StepFault::LostResponse, has_response),
                (StepFault::LateResponse, has_response && may_delay),
                (StepFault::LateRequest, (has_response || is_notice) && may_delay),
                (StepFault::SlowWrite, may_write && may_stall),
            ] {
                if is_possible {
                    steps.push((action, Some(fault)));
                }
            }
        }
        steps
    }

    fn is_fault(&self, (action, fault): Self::Step) -> bool {
        let is_fault = match action {
            // While no node leads or campaigns, only a timeout brings progress.
            Action::Timeout(_) => {
                self.nodes.iter().any(|node| node.raft.leads().is_some() || !node.vote_requests.is_empty())
            }
            Action::Disconnect(_) | Action::Resign(_) | Action::Crash { .. } | Action::LoseDisk(_) => true,
            _ => false,
        };
        is_fault || fault.is_some()
    }

    fn ends_delay((action, _): Self::Step) -> bool {
        matches!(action, Action::Deliver(_) | Action::FinishWrite(_))
    }

    fn describe(&self, (action, fault): Self::Step) -> String {
        let action = match action {
            Action::Timeout(at) => format!("node {} times out", id(at)),
            Action::RequestVote { from, to } => {
                let is_pre_vote = self.nodes[from]
                    .vote_requests
                    .iter()
                    .any(|request| request.0.node == id(to) && request.1.is_pre_vote);
                let what = if is_pre_vote { "pre-vote" } else { "vote" };
                format!("node {} asks node {} for a {what}", id(from), id(to))
            }
            Action::Announce { from, to } => format!("node {} tells node {} that it leads", id(from), id(to)),
            Action::AnnounceEnd { from, to } => {
                format!("node {} tells node {} that it has resigned", id(from), id(to))
            }
            Action::Fetch(at) => format!("node {} syncs its log and fetches", id(at)),
            Action::Disconnect(at) => format!("node {} loses the connection to its leader", id(at)),
            Action::Append(at) => format!("node {} appends a record", id(at)),
            Action::Sync(at) => format!("node {} syncs its log", id(at)),
            Action::FinishWrite(at) => format!("node {} finishes writing its election state", id(at)),
            Action::Resign(at) => format!("node {} resigns", id(at)),
            Action::Change { leader, node } => {
                let verb =
                    if self.nodes[leader].members.voters.get(id(node)).is_some() { "remove" } else { "add" };
                format!("node {} is asked to {verb} voter {}", id(leader), id(node))
            }
            Action::Crash { node, keeps_unsynced: true } => {
                format!("node {} restarts with its unsynced records", id(node))
            }
            Action::Crash { node, keeps_unsynced: false } => {
                format!("node {} loses power and restarts", id(node))
            }
            Action::LoseDisk(at) => format!("node {} restarts with an empty disk", id(at)),
            Action::Deliver(at) => {
                let (from, to, message) = &self.late[at];
                format!(
                    "late message {} arrives: {} from node {} to node {}",
                    at + 1,
                    message.name(),
                    id(*from),
                    id(*to)
                )
            }
        };
        let fault = match fault {
            None => "",
            Some(StepFault::LateRequest) => "; the request is delayed",
            Some(StepFault::LateResponse) => "; the response is delayed",
            Some(StepFault::LostResponse) => "; the response is lost",
            Some(StepFault::SlowWrite) => "; a write of the election state is slow",
        };
        action + fault
    }

    fn apply(&mut self, (action, fault): Self::Step, notes: &mut Notes) -> Checked {
        let mut turn = Turn { quorum: self, fault, notes };
        turn.act(action)?;
        // If the fault had no occasion, this is the same step as the one without it.
        stay_within(turn.fault.is_none())
    }
}

impl Turn<'_> {
    fn act(&mut self, action: Action) -> Checked {
        match action {
            Action::Timeout(at) => self.time_out(at),
            Action::RequestVote { from, to } => {
                let request = self.node(from).vote_requests.iter().find(|(voter, _)| voter.node == id(to));
                let (voter, ballot) = *request.expect("the step is possible");
                self.request(from, to, Message::VoteRequest(voter.directory, ballot))
            }
            Action::Announce { from, to } => {
                let (epoch, _) = self.node(from).raft.leader();
                self.request(from, to, Message::Notice(Input::Leads(epoch, id(from))))
            }
            Action::AnnounceEnd { from, to } => {
                let (epoch, successors) = self.node(from).resigned.clone().expect("the step is possible");
                self.request(from, to, Message::Notice(Input::Ended(epoch, successors)))
            }
            Action::Fetch(at) => {
                let (epoch, leader) = self.node(at).follows.expect("the step is possible");
                self.sync(at)?;
                let message = Message::Fetch(self.node(at).key, epoch, log_end(&self.node(at).log));
                self.request(at, position(leader), message)
            }
            Action::Disconnect(at) => {
                let (epoch, leader) = self.node(at).follows.expect("the step is possible");
                self.input(at, Input::Lost(epoch, leader))
            }
            Action::Append(at) => {
                self.quorum.left.records -= 1;
                let (epoch, _) = self.node(at).raft.leader();
                self.append(at, Entry { epoch, content: Content::Plain })
            }
            Action::Sync(at) => self.sync(at),
            Action::FinishWrite(at) => {
                let state = self.quorum.nodes[at].writing.remove(0);
                self.persisted(at, state)
            }
            Action::Resign(at) => {
                self.quorum.left.resignations -= 1;
                self.input(at, Input::Resign)
            }
            Action::Change { leader, node } => {
                self.quorum.left.changes -= 1;
                let voters = &self.node(leader).members.voters;
                let voters = match voters.get(id(node)) {
                    Some(_) => voters.without(id(node)),
                    None => voters.with(
                        id(node),
                        Voter { directory: self.node(node).key.directory, endpoints: Vec::new() },
                    ),
                };
                self.input(leader, Input::Change(voters))
            }
            Action::Crash { node: at, keeps_unsynced } => {
                self.quorum.left.crashes -= 1;
                let old = self.quorum.nodes[at].clone();
                self.notes.reach_if(!old.writing.is_empty(), VOTE_FORGOTTEN);
                let log = old.log[..if keeps_unsynced { old.log.len() } else { old.durable }].to_vec();
                self.quorum.nodes[at] =
                    Shared::new(Node::new(old.key, self.quorum.voters, log, old.snapshot, old.stored));
                self.start(at)
            }
            Action::LoseDisk(at) => {
                self.quorum.left.lost_disks -= 1;
                self.quorum.late.retain(|(_, to, _)| *to != at);
                let key =
                    ReplicaKey { node: id(at), directory: Uuid([100 + self.quorum.left.lost_disks; 16]) };
                let node = Node::new(key, self.quorum.voters, Vec::new(), 0, ElectionState::default());
                self.quorum.nodes[at] = Shared::new(node);
                self.start(at)
            }
            Action::Deliver(at) => {
                let (from, to, message) = self.quorum.late.remove(at);
                self.deliver(from, to, message)
            }
        }
    }
}
