//! The replication model: the leaders of one partition and the controller, with late metadata and lost or late messages.
//!
//! A request and its response are one step, unless that step has a [`StepFault`]. The logs, and the rule by which a follower
//! truncates, are stand-ins for those of the broker.

mod broker;

use std::time::Duration;

use ottla_core::{
    errors::ErrorCode,
    replica::Proposal,
    types::{BrokerEpoch, LeaderEpoch, Mono, NodeId, Offset, PartitionEpoch},
};

use self::broker::{Broker, NOW, View};
use super::metadata::{Controller, Directory, summary};
use crate::{
    bounds::{Bound, Bounds},
    fingerprint::Shared,
    machine::{Checked, Halt, Machine, Notes, check, probes, stay_within},
    model::Model,
};

pub(super) const MODEL: Model = Model::of::<Cluster>(
    "replicas",
    "commits and the in-sync set of one partition, between its leaders and the controller",
    &[
        Bound::new("replicas", 3, (2, 4), "brokers, each with a replica").within(2, 7),
        Bound::new("min_in_sync", 2, (1, 3), "min.insync.replicas").within(1, 7),
        Bound::new("records", 1, (3, 20), "records that leaders append"),
        Bound::new("changes", 3, (20, 60), "changes of the partition by the controller"),
        Bound::new("fences", 1, (0, 10), "sessions that expire; the broker keeps running"),
        Bound::new("restarts", 1, (0, 5), "restarts: clean, without the last record, or with an empty disk"),
        Bound::new("stalls", 0, (0, 5), "times that a broker stops receiving metadata for a while"),
        Bound::new("delays", 0, (0, 8), "fetches, proposals and refusals that arrive at any later time"),
    ],
    PROBES,
)
.with_passes(&["changes=2 fences=0 stalls=1", "replicas=2 min_in_sync=1 fences=2 restarts=0 delays=1"]);

probes! {
    COMMITTED = "a record is committed",
    COMMITTED_UNDER_PROPOSAL = "a record is committed while a proposal is pending",
    SHRUNK = "the in-sync set shrinks at a leader's request",
    GROWN = "the in-sync set grows",
    REFUSED = "a leader drops a refused proposal",
    TWO_LEADERS = "two brokers act as leaders at once",
    TRUNCATED = "a follower truncates its log",
}

#[derive(Clone, Copy, PartialEq)]
enum Action {
    Append(usize),
    Fetch(usize),
    /// The leader looks for a change of the in-sync set. If `is_lag_over`, every follower that is behind has lagged too long.
    Propose {
        leader: usize,
        is_lag_over: bool,
    },
    SendProposal(usize),
    Expire(usize),
    Heartbeat(usize),
    Restart(usize, Loss),
    CatchUp(usize),
    /// The late message at this position arrives.
    Deliver(usize),
}

#[derive(Clone, Copy, PartialEq)]
enum Loss {
    Nothing,
    LastRecord,
    Disk,
}

/// What goes wrong within a step.
#[derive(Clone, Copy, PartialEq)]
enum StepFault {
    LostResponse,
    /// The sender gives up waiting, so the response is dropped.
    LateRequest,
    LateResponse,
    /// This broker does not receive the step's metadata, nor later metadata until it catches up.
    Stall(usize),
}

#[derive(Clone, Copy, Hash)]
struct Fetch {
    follower: NodeId,
    broker_epoch: BrokerEpoch,
    leader: usize,
    leader_epoch: LeaderEpoch,
    end: usize,
    last_epoch: Option<LeaderEpoch>,
}

enum Fetched {
    /// At most one record, and the high watermark.
    Records(Option<LeaderEpoch>, usize),
    /// The last epoch that both logs may share, and its end.
    Diverges(Option<LeaderEpoch>, usize),
}

#[derive(Clone, Hash)]
enum Late {
    Fetch(Fetch),
    Proposal(usize, Proposal),
    Refusal(usize, LeaderEpoch, PartitionEpoch),
}

/// What may still happen.
#[derive(Clone, Hash)]
struct Budget {
    records: u8,
    fences: u8,
    restarts: u8,
    stalls: u8,
    delays: u8,
}

#[derive(Clone, Hash)]
struct Cluster {
    controller: Shared<Controller>,
    /// The controller's metadata, as a broker would apply it.
    latest: Shared<View>,
    brokers: Vec<Shared<Broker>>,
    late: Vec<Late>,
    committed: Vec<LeaderEpoch>,
    left: Budget,
    last_change: PartitionEpoch,
}

fn id(at: usize) -> i32 {
    at as i32 + 1
}

impl Cluster {
    fn delay(&mut self, message: Late) {
        self.left.delays -= 1;
        self.late.push(message);
    }

    /// Lets a leader raise its high watermark.
    fn advance(&mut self, at: usize, notes: &mut Notes) -> Checked {
        let broker = &self.brokers[at];
        let Some(leader) = &broker.leader else { return Ok(()) };
        let end = leader.committed_or_planted(broker.end()).map_or(0, |end| end.0 as usize);
        if end <= broker.high_watermark {
            return Ok(());
        }
        notes.log_effect(format_args!("broker {} raises the high watermark to {end}", id(at)));
        check!(end <= broker.log.len(), "REPL-4", "broker {} commits beyond the end of its log", id(at));
        let known = self.committed.len().min(end);
        let agrees = broker.log[..known] == self.committed[..known];
        check!(
            agrees,
            "CHANGED",
            "broker {} commits another record than was committed at that offset",
            id(at)
        );
        notes.reach_if(known < end, COMMITTED);
        notes.reach_if(known < end && leader.proposal().is_some(), COMMITTED_UNDER_PROPOSAL);
        self.committed.extend_from_slice(&broker.log[known..end]);
        self.brokers[at].high_watermark = end;
        Ok(())
    }

    /// Gives the controller's latest metadata to the brokers that keep up.
    fn publish(&mut self, fault: Option<StepFault>, notes: &mut Notes) -> Checked {
        let view = View::of(&self.controller);
        if view == *self.latest {
            return stay_within(!matches!(fault, Some(StepFault::Stall(_))));
        }
        stay_within(view.partition.partition_epoch <= self.last_change)?;
        if view.partition != self.latest.partition {
            let PartitionEpoch(version) = view.partition.partition_epoch;
            notes.log_effect(format_args!("{}, partition epoch {version}", summary(&view.partition)));
        }
        self.latest = Shared::new(view);
        if let Some(StepFault::Stall(at)) = fault {
            self.left.stalls -= 1;
            self.brokers[at].is_behind = true;
        }
        for at in 0..self.brokers.len() {
            if !self.brokers[at].is_behind {
                self.brokers[at].apply(&self.latest);
                self.advance(at, notes)?;
            }
        }
        Ok(())
    }

    /// Returns the fetch that a broker would send, if it follows.
    fn next_fetch(&self, at: usize) -> Option<Fetch> {
        let broker = &self.brokers[at];
        let leader = broker.view.partition.leader.filter(|leader| *leader != broker.node)?;
        Some(Fetch {
            follower: broker.node,
            broker_epoch: broker.epoch,
            leader: leader.0 as usize - 1,
            leader_epoch: broker.view.partition.leader_epoch,
            end: broker.log.len(),
            last_epoch: broker.log.last().copied(),
        })
    }

    /// Returns `None` if the broker does not lead in the epoch of the fetch.
    fn serve(&mut self, fetch: Fetch, notes: &mut Notes) -> Result<Option<Fetched>, Halt> {
        let broker = &mut *self.brokers[fetch.leader];
        let log_end = broker.end();
        let Some(leader) = broker.leader.as_mut().filter(|leader| leader.epoch() == fetch.leader_epoch)
        else {
            return Ok(None);
        };
        if broker.log.get(..fetch.end).map(|log| log.last().copied()) != Some(fetch.last_epoch) {
            let shared = broker.log.partition_point(|epoch| Some(*epoch) <= fetch.last_epoch);
            return Ok(Some(Fetched::Diverges(broker.log[..shared].last().copied(), shared)));
        }
        leader.fetched(NOW, fetch.follower, fetch.broker_epoch, Offset(fetch.end as i64), log_end);
        self.advance(fetch.leader, notes)?;
        let broker = &self.brokers[fetch.leader];
        Ok(Some(Fetched::Records(broker.log.get(fetch.end).copied(), broker.high_watermark)))
    }

    fn take_fetched(&mut self, at: usize, fetched: Fetched, notes: &mut Notes) -> Checked {
        let broker = &mut *self.brokers[at];
        match fetched {
            Fetched::Records(record, high_watermark) => {
                if let Some(record) = record {
                    notes.log_effect(format_args!("broker {} stores offset {}", id(at), broker.log.len()));
                    broker.log.push(record);
                }
                broker.high_watermark = broker.high_watermark.max(high_watermark.min(broker.log.len()));
            }
            Fetched::Diverges(epoch, end) => {
                let end = broker.log.partition_point(|own| Some(*own) <= epoch).min(end);
                notes.reach(TRUNCATED);
                notes.log_effect(format_args!("broker {} truncates its log at {end}", id(at)));
                check!(
                    broker.high_watermark <= end,
                    "LOST",
                    "broker {} truncates a committed record",
                    id(at)
                );
                broker.log.truncate(end);
            }
        }
        Ok(())
    }

    fn propose(&mut self, at: usize, is_lag_over: bool, notes: &mut Notes) {
        let broker = &mut *self.brokers[at];
        let (now, end) = (Mono(NOW.0 + u64::from(is_lag_over)), broker.end());
        let (high_watermark, active) = (Offset(broker.high_watermark as i64), &broker.view.active);
        let leader = broker.leader.as_mut().expect("only a leader proposes");
        let is_eligible = |node: NodeId, epoch: BrokerEpoch| active.contains(&(node, epoch));
        if let Some(proposal) = leader.propose(now, high_watermark, end, Duration::ZERO, is_eligible) {
            let nodes: Vec<i32> = proposal.in_sync.iter().map(|(node, _)| *node).collect();
            notes.log_effect(format_args!("it proposes {nodes:?}"));
        }
    }

    /// Lets the controller decide. Returns whether it refuses in a way that makes the leader drop the proposal.
    fn decide(&mut self, from: usize, proposal: &Proposal, notes: &mut Notes) -> bool {
        let before = self.controller.partition().in_sync.len();
        let Err(code) = self.controller.alter(id(from), proposal) else {
            let after = self.controller.partition().in_sync.len();
            notes.reach_if(after < before, SHRUNK);
            notes.reach_if(before < after, GROWN);
            return false;
        };
        notes.log_effect(format_args!("the controller refuses: {code}"));
        // After these codes, the decision about an earlier send may still be on its way in the metadata.
        !matches!(
            code,
            ErrorCode::InvalidUpdateVersion | ErrorCode::FencedLeaderEpoch | ErrorCode::NotController
        )
    }

    fn refused(
        &mut self,
        at: usize,
        epoch: LeaderEpoch,
        version: PartitionEpoch,
        notes: &mut Notes,
    ) -> Checked {
        if let Some(leader) = self.brokers[at].leader.as_mut().filter(|leader| leader.epoch() == epoch) {
            notes.reach(REFUSED);
            leader.refused(version);
        }
        self.advance(at, notes)
    }

    fn send_proposal(&mut self, at: usize, fault: Option<StepFault>, notes: &mut Notes) -> Checked {
        let pending = self.brokers[at].leader.as_ref().and_then(|leader| leader.proposal());
        let proposal = pending.expect("the step is possible");
        if fault == Some(StepFault::LateRequest) {
            self.delay(Late::Proposal(at, proposal));
            return Ok(());
        }
        let is_refused = self.decide(at, &proposal, notes);
        match fault {
            Some(StepFault::LostResponse) => {}
            Some(StepFault::LateResponse) => {
                // The leader acts on no other response.
                stay_within(is_refused)?;
                self.delay(Late::Refusal(at, proposal.leader_epoch, proposal.partition_epoch));
            }
            _ if is_refused => self.refused(at, proposal.leader_epoch, proposal.partition_epoch, notes)?,
            _ => {}
        }
        self.publish(fault, notes)
    }

    fn restart(&mut self, at: usize, loss: Loss) {
        self.left.restarts -= 1;
        self.late.retain(|message| !matches!(message, Late::Refusal(to, ..) if *to == at));
        let mut log = self.brokers[at].log.clone();
        let mut directory = Directory { last_epoch: self.brokers[at].epoch, ..Directory::default() };
        match loss {
            Loss::Nothing => {}
            Loss::LastRecord => directory.is_suspect = log.pop().is_some(),
            Loss::Disk => (log, directory) = (Vec::new(), Directory::default()),
        }
        let epoch = self.controller.register(id(at), directory);
        // A broker serves nothing until it has the metadata of its registration.
        let view = Shared::new(View::of(&self.controller));
        self.brokers[at] = Shared::new(Broker::new(NodeId(id(at)), epoch, log, &view));
    }

    fn act(&mut self, action: Action, fault: Option<StepFault>, notes: &mut Notes) -> Checked {
        match action {
            Action::Append(at) => {
                self.left.records -= 1;
                let broker = &mut *self.brokers[at];
                broker.log.push(broker.view.partition.leader_epoch);
                return self.advance(at, notes);
            }
            Action::Fetch(at) => {
                let fetch = self.next_fetch(at).expect("the step is possible");
                if fault == Some(StepFault::LateRequest) {
                    self.delay(Late::Fetch(fetch));
                    return Ok(());
                }
                let fetched = self.serve(fetch, notes)?.filter(|_| fault.is_none());
                return fetched.map_or(Ok(()), |fetched| self.take_fetched(at, fetched, notes));
            }
            Action::Propose { leader, is_lag_over } => {
                self.propose(leader, is_lag_over, notes);
                return Ok(());
            }
            Action::SendProposal(at) => return self.send_proposal(at, fault, notes),
            Action::CatchUp(at) => {
                self.brokers[at].apply(&self.latest);
                return self.advance(at, notes);
            }
            Action::Expire(at) => {
                self.left.fences -= 1;
                self.controller.expire(id(at));
            }
            Action::Heartbeat(at) => self.controller.heartbeat(id(at), false, false),
            Action::Restart(at, loss) => self.restart(at, loss),
            Action::Deliver(at) => match self.late.remove(at) {
                Late::Fetch(fetch) => {
                    self.serve(fetch, notes)?;
                }
                Late::Proposal(from, proposal) => {
                    self.decide(from, &proposal, notes);
                }
                Late::Refusal(to, epoch, version) => self.refused(to, epoch, version, notes)?,
            },
        }
        self.publish(fault, notes)
    }

    fn actions(&self) -> Vec<Action> {
        let mut actions: Vec<Action> = (0..self.late.len()).map(Action::Deliver).collect();
        for (at, broker) in self.brokers.iter().enumerate() {
            match &broker.leader {
                Some(leader) if leader.proposal().is_some() => actions.push(Action::SendProposal(at)),
                Some(_) => actions
                    .extend([false, true].map(|is_lag_over| Action::Propose { leader: at, is_lag_over })),
                None => actions.extend(self.next_fetch(at).map(|_| Action::Fetch(at))),
            }
            actions.extend((broker.leader.is_some() && 0 < self.left.records).then_some(Action::Append(at)));
            actions.extend(broker.is_behind.then_some(Action::CatchUp(at)));
            if self.controller.broker(id(at)).is_fenced {
                actions.push(Action::Heartbeat(at));
            } else if 0 < self.left.fences {
                actions.push(Action::Expire(at));
            }
            if 0 < self.left.restarts {
                actions.extend([Loss::Nothing, Loss::Disk].map(|loss| Action::Restart(at, loss)));
                actions.extend(broker.log.last().map(|_| Action::Restart(at, Loss::LastRecord)));
            }
        }
        actions
    }
}

impl Machine for Cluster {
    type Step = (Action, Option<StepFault>);

    fn new(bounds: &Bounds) -> Result<Cluster, String> {
        let count = bounds.get("replicas");
        let controller = Controller::new(count, count, bounds.get("min_in_sync"), true);
        let latest = Shared::new(View::of(&controller));
        let broker = |node| Shared::new(Broker::new(NodeId(node), BrokerEpoch(1), Vec::new(), &latest));
        let brokers = (1..=i32::from(count)).map(broker).collect();
        Ok(Cluster {
            controller: Shared::new(controller),
            latest,
            brokers,
            late: Vec::new(),
            committed: Vec::new(),
            left: Budget {
                records: bounds.get("records"),
                fences: bounds.get("fences"),
                restarts: bounds.get("restarts"),
                stalls: bounds.get("stalls"),
                delays: bounds.get("delays"),
            },
            last_change: PartitionEpoch(bounds.get("changes").into()),
        })
    }

    fn steps(&self) -> Vec<Self::Step> {
        let mut steps = Vec::new();
        for action in self.actions() {
            steps.push((action, None));
            let (is_request, is_for_controller) = match action {
                Action::Fetch(_) => (true, false),
                Action::SendProposal(_) => (true, true),
                Action::Expire(_) | Action::Heartbeat(_) | Action::Restart(..) => (false, true),
                Action::Deliver(at) => (false, matches!(self.late[at], Late::Proposal(..))),
                Action::Append(_) | Action::Propose { .. } | Action::CatchUp(_) => (false, false),
            };
            let may_delay = is_request && 0 < self.left.delays;
            steps.extend(is_request.then_some((action, Some(StepFault::LostResponse))));
            steps.extend(may_delay.then_some((action, Some(StepFault::LateRequest))));
            steps.extend((may_delay && is_for_controller).then_some((action, Some(StepFault::LateResponse))));
            if is_for_controller && 0 < self.left.stalls {
                let may_stall = |at: &usize| {
                    !self.brokers[*at].is_behind && !matches!(action, Action::Restart(own, _) if own == *at)
                };
                steps.extend(
                    (0..self.brokers.len()).filter(may_stall).map(|at| (action, Some(StepFault::Stall(at)))),
                );
            }
        }
        steps
    }

    fn is_fault(&self, (action, fault): Self::Step) -> bool {
        fault.is_some() || matches!(action, Action::Expire(_) | Action::Restart(..))
    }

    fn ends_delay((action, _): Self::Step) -> bool {
        matches!(action, Action::Deliver(_) | Action::CatchUp(_))
    }

    fn describe(&self, (action, fault): Self::Step) -> String {
        let action = match action {
            Action::Append(at) => format!("broker {} appends a record", id(at)),
            Action::Fetch(at) => format!("broker {} fetches", id(at)),
            Action::Propose { leader, is_lag_over: false } => {
                format!("broker {} looks for followers that have caught up", id(leader))
            }
            Action::Propose { leader, is_lag_over: true } => {
                format!("replica.lag.time.max.ms passes on broker {}", id(leader))
            }
            Action::SendProposal(at) => format!("broker {} sends its proposal to the controller", id(at)),
            Action::Expire(at) => format!("the session of broker {} expires", id(at)),
            Action::Heartbeat(at) => format!("broker {} sends a heartbeat, and is unfenced", id(at)),
            Action::Restart(at, Loss::Nothing) => format!("broker {} restarts", id(at)),
            Action::Restart(at, Loss::LastRecord) => {
                format!("broker {} restarts without its last record", id(at))
            }
            Action::Restart(at, Loss::Disk) => format!("broker {} restarts with an empty disk", id(at)),
            Action::CatchUp(at) => format!("broker {} catches up with the metadata", id(at)),
            Action::Deliver(at) => {
                let what = match &self.late[at] {
                    Late::Fetch(fetch) => format!("a fetch of broker {}", fetch.follower),
                    Late::Proposal(from, _) => format!("a proposal of broker {}", id(*from)),
                    Late::Refusal(to, ..) => format!("a refusal for broker {}", id(*to)),
                };
                format!("late message {} arrives: {what}", at + 1)
            }
        };
        match fault {
            None => action,
            Some(StepFault::LostResponse) => format!("{action}; the response is lost"),
            Some(StepFault::LateRequest) => format!("{action}; the request is delayed"),
            Some(StepFault::LateResponse) => format!("{action}; the response is delayed"),
            Some(StepFault::Stall(at)) => format!("{action}; broker {} stops receiving metadata", id(at)),
        }
    }

    fn apply(&mut self, (action, fault): Self::Step, notes: &mut Notes) -> Checked {
        self.act(action, fault, notes)?;
        notes.reach_if(1 < self.brokers.iter().filter(|broker| broker.leader.is_some()).count(), TWO_LEADERS);
        let partition = &self.latest.partition;
        for node in partition.in_sync.iter().chain(&partition.eligible) {
            let has_all = self.brokers[*node as usize - 1].log.starts_with(&self.committed);
            check!(has_all, "REPL-6", "broker {node} is in sync or eligible, and lacks a committed record");
        }
        Ok(())
    }
}
