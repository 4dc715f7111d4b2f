//! Takes each step from its trigger to its effect.
//!
//! Every triggered step has a task of its own, and only changes of the same node wait for each other. So a fault that waits
//! for an election does not hold up the timer that would make the election possible. All tasks run on one thread.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{
    sync::oneshot,
    task::JoinHandle,
    time::{Instant, sleep, sleep_until},
};
use tokio_util::sync::CancellationToken;

use super::{
    fencing::{fence_producer, rebalance_group},
    lookup::Lookup,
    nodes::{Cause, Nodes},
    record::{FaultId, Origin, Outcome, Record, Report, State},
};
use crate::{
    cluster::{Cluster, NODES_MAX},
    fault::{Action, Fault, Step, Target, Time, Trigger},
    proxy::{Held, Proxy},
};

/// The most faults that wait or have a rule in the proxy.
const OPEN_FAULTS_MAX: usize = 1_000;

const CANCELLED: &str = "heal has cancelled it";

pub(super) struct Engine {
    nodes: Nodes,
    record: Record,
    stopping: CancellationToken,
    /// Is cancelled and replaced by each `heal`.
    healed: Mutex<CancellationToken>,
}

/// Why the steps of a request were not all accepted.
pub(super) enum Refusal {
    /// No cluster could honour a step. Nothing was applied.
    Invalid(String),
    /// This cluster cannot be given a step now. The `accepted` steps before it stay in effect.
    Conflict { why: String, accepted: Vec<Report> },
}

/// What a triggered step waits for.
enum Cue {
    Time(Instant),
    Traffic(oneshot::Receiver<Held>),
}

impl Engine {
    pub(super) fn new(cluster: Cluster, stopping: CancellationToken) -> Engine {
        Engine { nodes: Nodes::new(cluster), record: Record::default(), stopping, healed: Mutex::default() }
    }

    pub(super) fn record(&self) -> &Record {
        &self.record
    }

    /// Runs a task until the control server stops.
    pub(super) fn spawn<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<Option<T>> {
        let stopping = self.stopping.clone();
        tokio::spawn(async move { stopping.run_until_cancelled(task).await })
    }

    /// Returns a token that the next `heal` cancels.
    pub(super) fn healed(&self) -> CancellationToken {
        self.healed.lock().clone()
    }

    /// Applies the steps without a trigger one after the other, and arms each of the others when it is reached.
    pub(super) async fn submit(self: Arc<Self>, steps: Vec<Step>) -> Result<Vec<Report>, Refusal> {
        self.check(&steps)?;
        // Consecutive timers count from the same instant, so that their order is that of their durations.
        let (mut ids, mut reached_at) = (Vec::new(), Instant::now());
        for step in steps {
            if let Some(trigger) = &step.trigger {
                ids.push(self.arm(&step, trigger, reached_at));
                continue;
            }
            match self.apply_now(&step, Origin::Request, None).await {
                Ok(id) => ids.push(id),
                Err(why) => return Err(conflict(&step, &why, self.record.reports(&ids))),
            }
            reached_at = Instant::now();
        }
        Ok(self.record.reports(&ids))
    }

    /// Finds what is wrong with any step before the first is applied.
    fn check(&self, steps: &[Step]) -> Result<(), Refusal> {
        let mut open = self.record.count_open();
        for step in steps {
            let invalid = |why: String| Refusal::Invalid(format!("cannot apply '{step}': {why}"));
            if let Some(Trigger::Traffic { selector, .. }) = &step.trigger {
                Proxy::check(selector, None).map_err(invalid)?;
            }
            if let Fault::Requests { selector, effect, .. } = &step.fault {
                Proxy::check(selector, Some(effect)).map_err(invalid)?;
            }
            if let Fault::Node { action, target, .. } = &step.fault {
                if matches!(target, Target::Node(node) if !(1..=i32::from(NODES_MAX)).contains(node)) {
                    return Err(invalid(format!(
                        "nodes are numbered from 1, and there are at most {NODES_MAX}"
                    )));
                }
                self.nodes.check(*action, target).map_err(|why| conflict(step, &why, Vec::new()))?;
            }
            if step.trigger.is_some() || matches!(step.fault, Fault::Requests { .. }) {
                open += 1;
                if OPEN_FAULTS_MAX < open {
                    let why =
                        format!("at most {OPEN_FAULTS_MAX} faults can wait at once: 'heal' cancels them");
                    return Err(conflict(step, &why, Vec::new()));
                }
            }
        }
        Ok(())
    }

    /// Applies a step without waiting for its trigger. A failure is only returned, not recorded.
    pub(super) async fn apply_now(
        self: &Arc<Self>,
        step: &Step,
        origin: Origin,
        due_at: Option<Instant>,
    ) -> Result<FaultId, String> {
        let id = self.record.add(step.clone(), origin, State::Due);
        self.apply(id, &step.fault, due_at).await.map(|()| id).inspect_err(|_| self.record.remove(id))
    }

    fn arm(self: &Arc<Self>, step: &Step, trigger: &Trigger, reached_at: Instant) -> FaultId {
        let (rule, cue) = match trigger {
            Trigger::Time(time) => (None, Cue::Time(reached_at + *time)),
            Trigger::Traffic { moment, nth, selector } => {
                let (rule, held) =
                    self.nodes.cluster().proxy().rules().watch(selector.clone(), *moment, *nth);
                (Some(rule), Cue::Traffic(held))
            }
        };
        let id = self.record.add(step.clone(), Origin::Request, State::Armed(rule));
        self.spawn(self.clone().apply_on(cue, id, step.fault.clone(), self.healed()));
        id
    }

    async fn apply_on(self: Arc<Self>, cue: Cue, id: FaultId, fault: Fault, healed: CancellationToken) {
        // The request or response that has fired the trigger is held until this function returns.
        let (due_at, _held) = match cue {
            Cue::Time(at) => {
                healed.run_until_cancelled(sleep_until(at)).await;
                (Some(at), None)
            }
            Cue::Traffic(held) => match healed.run_until_cancelled(held).await {
                Some(Ok(held)) => (None, Some(held)),
                Some(Err(_)) | None => return,
            },
        };
        if self.record.advance(id, State::Due)
            && let Err(why) = self.apply(id, &fault, due_at).await
        {
            self.record.advance(id, State::Failed(why));
        }
    }

    /// Applies a fault that is due, and records what it has hit. `due_at` is the time of its timer.
    async fn apply(
        self: &Arc<Self>,
        id: FaultId,
        fault: &Fault,
        due_at: Option<Instant>,
    ) -> Result<(), String> {
        let (cluster, lookup, healed) = (self.nodes.cluster(), Lookup(&self.nodes), self.healed());
        let outcome: Outcome = match fault {
            Fault::Node { action, target, duration } => {
                self.apply_to_node(id, *action, target, *duration, due_at).await?
            }
            Fault::Requests { selector, effect, times, duration, .. } => {
                self.record.advance(
                    id,
                    State::InForce(cluster.proxy().rules().add(selector.clone(), *effect, *times)),
                );
                if let Some(duration) = *duration {
                    let engine = self.clone();
                    self.spawn(async move {
                        healed.run_until_cancelled(sleep(duration)).await;
                        engine.record.expire(id);
                    });
                }
                return Ok(());
            }
            Fault::Fence(producer) => {
                healed.run_until_cancelled(fence_producer(&lookup, producer)).await.ok_or(CANCELLED)??.into()
            }
            Fault::Rebalance(group) => {
                healed.run_until_cancelled(rebalance_group(&lookup, group)).await.ok_or(CANCELLED)??.into()
            }
            Fault::Compact(topic) => {
                self.record.advance(id, State::Applying);
                cluster.compact(topic).await?;
                format!("compacted {topic}").into()
            }
            Fault::Heal => {
                self.record.advance(id, State::Applying);
                self.heal().await?;
                "undid all faults, and all nodes serve".to_owned().into()
            }
        };
        self.record.advance(id, State::Applied(outcome));
        Ok(())
    }

    async fn apply_to_node(
        self: &Arc<Self>,
        id: FaultId,
        action: Action,
        target: &Target,
        duration: Option<Duration>,
        due_at: Option<Instant>,
    ) -> Result<Outcome, String> {
        let (lookup, healed) = (Lookup(&self.nodes), self.healed());
        let is_role = !matches!(target, Target::Node(_));
        let node = if is_role && action == Action::Resume {
            self.nodes.paused_as(target)?
        } else {
            healed.run_until_cancelled(lookup.find(target)).await.ok_or(CANCELLED)??
        };
        let absence = match action {
            Action::Resume => None,
            _ => healed.run_until_cancelled(lookup.absence(target, node)).await.ok_or(CANCELLED)?,
        };
        // From here on, a `heal` gets its turn after this fault, and undoes it.
        if !self.record.advance(id, State::Applying) {
            return Err(CANCELLED.into());
        }
        let turn = self.nodes.turn(node, &self.record).await;
        // A timed fault on a numbered node keeps to its schedule even if it is late. Otherwise a slow machine would make
        // the faults of a replayed sequence overlap.
        let begins_at = due_at.filter(|_| !is_role).unwrap_or_else(Instant::now);
        let ends_at = duration.map(|duration| begins_at + duration);
        turn.apply(action, Cause { id, target: target.clone(), ends_at }).await?;
        if let Some(ends_at) = ends_at {
            let engine = self.clone();
            self.spawn(async move {
                if healed.run_until_cancelled(sleep_until(ends_at)).await.is_some() {
                    // Taking the turn undoes what is overdue.
                    drop(engine.nodes.turn(node, &engine.record).await);
                }
            });
        }
        let mut text = format!("{} node {node}", past_tense(action));
        if is_role && action != Action::Resume {
            text +=
                &format!(", {} {target}", if matches!(target, Target::Follower(_)) { "a" } else { "the" });
            text += if duration.is_some() { "," } else { "" };
        }
        text.extend(duration.map(|duration| format!(" for {}", Time(duration))));
        text.extend(absence.map(|absence| format!(" ({absence})")));
        Ok(Outcome { text, node: Some(node) })
    }

    async fn heal(&self) -> Result<(), String> {
        self.record.cancel_all();
        self.nodes.cluster().proxy().rules().end_delays();
        std::mem::take(&mut *self.healed.lock()).cancel();
        self.nodes.heal(&self.record).await?;
        self.nodes.cluster().until_serving().await
    }
}

fn conflict(step: &Step, why: &str, accepted: Vec<Report>) -> Refusal {
    let mut why = format!("cannot apply '{step}': {why}");
    if !accepted.is_empty() {
        let steps: Vec<&str> = accepted.iter().map(|report| report.fault.as_str()).collect();
        why += &format!(". Only the steps before it were applied: {}", steps.join("; "));
    }
    Refusal::Conflict { why, accepted }
}

fn past_tense(action: Action) -> &'static str {
    match action {
        Action::Kill => "killed",
        Action::Pause => "paused",
        Action::Isolate => "isolated",
        Action::FillDisk => "filled the disk of",
        Action::Stop => "stopped",
        Action::Start => "started",
        Action::Restart => "restarted",
        Action::Resume => "resumed",
    }
}
