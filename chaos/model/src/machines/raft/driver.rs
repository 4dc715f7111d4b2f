//! Stands in for the broker's quorum driver: it carries out the effects of the state machines, and passes their messages.

use std::rc::Rc;

use ottla_core::{
    raft::{Ballot, Effect, ElectionState, Input, LogEnd, ReplicaKey, Vote},
    types::{LeaderEpoch, Mono, Offset, Uuid},
};

use super::{
    ELECTED, FORMED, QUORUM_LOST, Quorum, StepFault, TRUNCATED, VOTE_REFUSED, VOTERS_CHANGED, id,
    node::{Content, Entry, Node, epochs, log_end, membership},
    position, properties,
};
use crate::machine::{Checked, Halt, Notes, check, stay_within};

/// The state machine holds its responses back during a slow write, so their number needs a bound.
const HANDLED_WHILE_WRITING_MAX: u8 = 2;

#[derive(Clone, Hash)]
pub(super) enum Message {
    /// A vote request to the voter with this directory; zero means any.
    VoteRequest(Uuid, Ballot),
    VoteResponse(Vote),
    /// BeginQuorumEpoch or EndQuorumEpoch.
    Notice(Input),
    Fetch(ReplicaKey, LeaderEpoch, LogEnd),
    /// The response to a fetch in this epoch and from this end.
    Fetched(LeaderEpoch, LogEnd, Fetched),
}

#[derive(Clone, Hash)]
pub(super) enum Fetched {
    /// At most one record, and the high watermark.
    Records(Option<Entry>, Offset),
    /// The end of the last epoch that both logs may share.
    Diverges(LogEnd),
}

impl Message {
    pub(super) fn name(&self) -> &'static str {
        match self {
            Message::VoteRequest(..) => "a vote request",
            Message::VoteResponse(_) => "a vote response",
            Message::Notice(_) => "an announcement",
            Message::Fetch(..) => "a fetch request",
            Message::Fetched(..) => "a fetch response",
        }
    }
}

/// One step of the quorum.
pub(super) struct Turn<'a> {
    pub(super) quorum: &'a mut Quorum,
    /// The step's fault, until it has happened.
    pub(super) fault: Option<StepFault>,
    pub(super) notes: &'a mut Notes,
}

impl Turn<'_> {
    pub(super) fn node(&self, at: usize) -> &Node {
        &self.quorum.nodes[at]
    }

    fn take_fault(&mut self, fault: StepFault) -> bool {
        self.fault.take_if(|planned| *planned == fault).is_some()
    }

    pub(super) fn start(&mut self, at: usize) -> Checked {
        self.report_log(at)?;
        self.input(at, Input::Start)
    }

    pub(super) fn time_out(&mut self, at: usize) -> Checked {
        let node = self.node(at);
        let is_alone = node.members.voters.len() == 1 && node.members.voters.has(node.key);
        let needs_fetches = node.raft.leads().is_some() && !is_alone;
        self.notes.reach_if(needs_fetches, QUORUM_LOST);
        self.input(at, Input::Tick)?;
        let still_leads = needs_fetches && self.node(at).raft.leads().is_some();
        check!(
            !still_leads,
            "RAFT-8",
            "node {} still leads, although no majority has fetched in time",
            id(at)
        );
        Ok(())
    }

    pub(super) fn input(&mut self, at: usize, input: Input) -> Checked {
        let node = &mut *self.quorum.nodes[at];
        if !node.writing.is_empty() && matches!(input, Input::Asked(_) | Input::Tick) {
            node.handled_while_writing += 1;
            stay_within(node.handled_while_writing <= HANDLED_WHILE_WRITING_MAX)?;
        }
        // A change of the voters needs recent fetches, and with timeouts of zero only a later one is recent.
        let now = Mono(u64::from(!matches!(input, Input::Change(_))));
        let (before, mut effects) = ((node.raft.role(), node.raft.leader().0), Vec::new());
        node.raft.step(now, 0, input, &mut effects);
        let (role, epoch) = (node.raft.role(), node.raft.leader().0);
        stay_within(epoch <= self.quorum.last_epoch)?;
        let voters = usize::from(self.quorum.voters);
        if self.quorum.first_epoch < epoch && at < voters {
            stay_within(at < self.quorum.may_advance)?;
            self.quorum.may_advance = self.quorum.may_advance.max(at + 2).min(voters);
        }
        if before != (role, epoch) {
            self.notes.log_effect(format_args!("node {} becomes {role} in epoch {epoch}", id(at)));
        }
        effects.into_iter().try_for_each(|effect| self.carry_out(at, effect))?;
        let node = &mut *self.quorum.nodes[at];
        if !matches!(node.raft.role(), "Prospective" | "Candidate") {
            node.vote_requests.clear();
        }
        if node.raft.role() != "Follower" {
            node.follows = None;
        }
        Ok(())
    }

    fn carry_out(&mut self, at: usize, effect: Effect) -> Checked {
        match effect {
            Effect::Persist(state) => {
                if self.node(at).writing.is_empty() {
                    if !self.take_fault(StepFault::SlowWrite) {
                        return self.persisted(at, state);
                    }
                    self.quorum.left.slow_writes -= 1;
                }
                self.notes.log_effect(format_args!("node {} begins to write its election state", id(at)));
                self.quorum.nodes[at].writing.push(state);
            }
            Effect::Ask(to, ballot) => {
                let vote_requests = &mut self.quorum.nodes[at].vote_requests;
                vote_requests.retain(|(voter, _)| voter.node != to.node);
                vote_requests.push((to, ballot));
                vote_requests.sort_by_key(|(voter, _)| voter.node);
            }
            Effect::Answer(to, vote) => {
                self.notes.reach_if(!vote.is_granted, VOTE_REFUSED);
                let verb = if vote.is_granted { "grants" } else { "refuses" };
                self.notes.log_effect(format_args!("node {} {verb} the request of node {to}", id(at)));
                return self.respond(at, position(to), Message::VoteResponse(vote));
            }
            Effect::Lead(epoch) => {
                self.notes.reach(ELECTED);
                properties::elected(self.quorum, at, epoch, self.notes)?;
                let start = log_end(&self.node(at).log).offset;
                self.append(at, Entry { epoch, content: Content::Plain })?;
                return self.input(at, Input::EpochBegan(start));
            }
            Effect::StepDown | Effect::FindLeader => {}
            Effect::EndEpoch(epoch, successors) => self.quorum.nodes[at].resigned = Some((epoch, successors)),
            Effect::Follow(epoch, leader) => self.quorum.nodes[at].follows = Some((epoch, leader)),
            Effect::Commit(end) => return properties::committed(self.quorum, at, end.0 as usize, self.notes),
            Effect::WriteVoters(epoch, voters) => {
                let is_change = self.node(at).members.is_formed;
                self.notes.reach_if(is_change, VOTERS_CHANGED);
                return self.append(at, Entry { epoch, content: Content::Voters(Rc::new(voters)) });
            }
            Effect::WriteFormed(epoch) => {
                self.notes.reach(FORMED);
                return self.append(at, Entry { epoch, content: Content::Formed });
            }
            // A refused change alters nothing, and must not use up the budget.
            Effect::NoChange(_) => return Err(Halt::Discard),
        }
        Ok(())
    }

    pub(super) fn persisted(&mut self, at: usize, state: ElectionState) -> Checked {
        let node = &mut *self.quorum.nodes[at];
        node.stored = state;
        if node.writing.is_empty() {
            node.handled_while_writing = 0;
        }
        self.input(at, Input::Persisted(state))
    }

    pub(super) fn append(&mut self, at: usize, entry: Entry) -> Checked {
        let is_plain = entry.content == Content::Plain;
        self.quorum.nodes[at].log.push(entry);
        self.log_changed(at, !is_plain)
    }

    pub(super) fn sync(&mut self, at: usize) -> Checked {
        let end = self.node(at).log.len();
        if self.node(at).durable == end {
            return Ok(());
        }
        self.quorum.nodes[at].durable = end;
        self.report_log(at)
    }

    /// Reports the voters first, so that the state machine counts the new records with them.
    fn log_changed(&mut self, at: usize, may_change_voters: bool) -> Checked {
        let log = &self.quorum.nodes[at].log;
        self.notes.log_effect(format_args!("node {} has records of the epochs {}", id(at), epochs(log)));
        let members = may_change_voters.then(|| membership(self.quorum.voters, log));
        if let Some(members) = members.filter(|members| *members != *self.node(at).members) {
            let voters: Vec<i32> = members.voters.nodes().map(|node| node.0).collect();
            self.notes.log_effect(format_args!("node {} counts the voters {voters:?}", id(at)));
            self.quorum.nodes[at].members = Rc::new(members.clone());
            self.input(at, Input::Members(members))?;
        }
        self.report_log(at)
    }

    fn report_log(&mut self, at: usize) -> Checked {
        let (end, durable) = (log_end(&self.node(at).log), Offset(self.node(at).durable as i64));
        self.input(at, Input::Log(end, durable))
    }

    pub(super) fn request(&mut self, from: usize, to: usize, message: Message) -> Checked {
        self.send(from, to, message, StepFault::LateRequest)
    }

    fn respond(&mut self, from: usize, to: usize, message: Message) -> Checked {
        if self.take_fault(StepFault::LostResponse) {
            return Ok(());
        }
        self.send(from, to, message, StepFault::LateResponse)
    }

    fn send(&mut self, from: usize, to: usize, message: Message, delay: StepFault) -> Checked {
        if !self.take_fault(delay) {
            return self.deliver(from, to, message);
        }
        self.quorum.left.delays -= 1;
        self.quorum.late.push((from, to, message));
        Ok(())
    }

    pub(super) fn deliver(&mut self, from: usize, to: usize, message: Message) -> Checked {
        let node = self.node(to);
        match message {
            Message::VoteRequest(directory, ballot)
                if [Uuid::ZERO, node.key.directory].contains(&directory) =>
            {
                self.input(to, Input::Asked(ballot))
            }
            Message::VoteResponse(vote) => self.input(to, Input::Answered(vote)),
            Message::Notice(input) => self.input(to, input),
            Message::Fetch(replica, epoch, end) if node.raft.leads() == Some(epoch) => {
                let fetched = self.serve(to, replica, epoch, end)?;
                self.respond(to, from, Message::Fetched(epoch, end, fetched))
            }
            Message::Fetched(epoch, end, fetched)
                if node.follows == Some((epoch, id(from))) && log_end(&node.log) == end =>
            {
                self.take_fetched(to, epoch, fetched)
            }
            // The message is for another disk, another epoch or an earlier fetch.
            Message::VoteRequest(..) | Message::Fetch(..) | Message::Fetched(..) => Ok(()),
        }
    }

    fn serve(
        &mut self,
        at: usize,
        replica: ReplicaKey,
        epoch: LeaderEpoch,
        end: LogEnd,
    ) -> Result<Fetched, Halt> {
        let (log, from) = (&self.node(at).log, end.offset.0 as usize);
        if log.get(..from).map(log_end) != Some(end) {
            return Ok(Fetched::Diverges(log_end(
                &log[..log.partition_point(|entry| entry.epoch <= end.epoch)],
            )));
        }
        let next = log.get(from).cloned();
        self.input(at, Input::Fetched(replica, epoch, end.offset))?;
        Ok(Fetched::Records(next, self.node(at).raft.high_watermark()))
    }

    fn take_fetched(&mut self, at: usize, epoch: LeaderEpoch, fetched: Fetched) -> Checked {
        match fetched {
            Fetched::Records(entry, high_watermark) => {
                if let Some(entry) = entry {
                    self.append(at, entry)?;
                }
                self.input(at, Input::Heard(epoch, high_watermark))
            }
            Fetched::Diverges(shared) => {
                let node = &mut *self.quorum.nodes[at];
                let end = node
                    .log
                    .partition_point(|entry| entry.epoch <= shared.epoch)
                    .min(shared.offset.0 as usize);
                let known = node.raft.high_watermark().0 as usize;
                check!(
                    known <= end,
                    "RAFT-5",
                    "node {} truncates at {end}, below its high watermark {known}",
                    id(at)
                );
                node.log.truncate(end);
                node.durable = node.durable.min(end);
                self.notes.reach(TRUNCATED);
                self.log_changed(at, true)?;
                self.input(at, Input::Heard(epoch, Offset(0)))
            }
        }
    }
}
