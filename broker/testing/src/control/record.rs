//! The record of all faults, and of what became of each.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use serde::Serialize;

use crate::{
    fault::{Fault, Step, Time, Trigger},
    proxy::{Effect, Hit, Moment, Rule, api_name},
};

/// Beyond this many faults, the oldest that needs no further attention is forgotten.
const ENTRIES_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct FaultId(u64);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Request,
    Chaos,
}

/// What a fault has done so far.
#[derive(Clone)]
pub(super) struct Outcome {
    pub(super) text: String,
    pub(super) node: Option<i32>,
}

impl From<String> for Outcome {
    fn from(text: String) -> Outcome {
        Outcome { text, node: None }
    }
}

/// A rule stays in the proxy for as long as its state lasts.
pub(super) enum State {
    /// Waits for its trigger. The rule of a trigger on traffic counts the matches.
    Armed(Option<Rule>),
    /// Is due, but has had no effect yet: for example, it is looking for its node.
    Due,
    /// Has begun to take effect, so `heal` lets it finish.
    Applying,
    /// Affects requests.
    InForce(Rule),
    Applied(Outcome),
    Failed(String),
    Cancelled {
        progress: Outcome,
        was_unused: bool,
    },
}

/// A fault as the routes show it.
#[derive(Serialize)]
pub(super) struct Report {
    id: FaultId,
    pub(super) fault: String,
    state: &'static str,
    hit: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<i32>,
    /// It is still `waiting`, but clients may notice it already.
    taking_effect: bool,
    /// It would be reported if the cluster ended now.
    missed: bool,
}

#[derive(Default)]
pub(super) struct Record(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    by_id: BTreeMap<FaultId, Entry>,
    added: u64,
}

struct Entry {
    step: Step,
    origin: Origin,
    state: State,
}

impl Record {
    pub(super) fn add(&self, step: Step, origin: Origin, state: State) -> FaultId {
        let Entries { by_id, added } = &mut *self.0.lock();
        if ENTRIES_MAX <= by_id.len() {
            let oldest = by_id.iter().find(|(_, entry)| !entry.is_open() && entry.complaint().is_none());
            if let Some(id) = oldest.map(|(id, _)| *id) {
                by_id.remove(&id);
            }
        }
        *added += 1;
        by_id.insert(FaultId(*added), Entry { step, origin, state });
        FaultId(*added)
    }

    /// Forgets a fault whose failure the sender was told.
    pub(super) fn remove(&self, id: FaultId) {
        self.0.lock().by_id.remove(&id);
    }

    /// Changes a fault's state, unless it was cancelled. Returns whether it did.
    pub(super) fn advance(&self, id: FaultId, state: State) -> bool {
        let mut entries = self.0.lock();
        let entry =
            entries.by_id.get_mut(&id).filter(|entry| !matches!(entry.state, State::Cancelled { .. }));
        entry.map(|entry| entry.state = state).is_some()
    }

    /// Removes the rule of a fault whose `for` has passed.
    pub(super) fn expire(&self, id: FaultId) {
        let mut entries = self.0.lock();
        let Some(entry) = entries.by_id.get_mut(&id) else { return };
        if matches!(entry.state, State::InForce(_)) {
            entry.state = if entry.needs_a_hit() {
                State::Failed("no matching request came before its time was over".into())
            } else {
                State::Applied(entry.outcome())
            };
        }
    }

    /// Cancels the faults that wait, and removes all rules.
    pub(super) fn cancel_all(&self) {
        for entry in self.0.lock().by_id.values_mut() {
            entry.state = match &entry.state {
                State::Armed(_) | State::Due => {
                    State::Cancelled { progress: entry.outcome(), was_unused: true }
                }
                State::InForce(_) if entry.is_waiting() || entry.needs_a_hit() => {
                    State::Cancelled { progress: entry.outcome(), was_unused: entry.needs_a_hit() }
                }
                State::InForce(_) => State::Applied(entry.outcome()),
                State::Applying | State::Applied(_) | State::Failed(_) | State::Cancelled { .. } => continue,
            };
        }
    }

    /// Removes the rules that are used up, and returns how many faults still wait or have a rule.
    pub(super) fn count_open(&self) -> usize {
        let mut entries = self.0.lock();
        for entry in entries.by_id.values_mut() {
            if matches!(entry.state, State::InForce(_)) && entry.times().is_some() && !entry.is_waiting() {
                entry.state = State::Applied(entry.outcome());
            }
        }
        entries.by_id.values().filter(|entry| entry.is_open()).count()
    }

    pub(super) fn reports(&self, ids: &[FaultId]) -> Vec<Report> {
        let entries = self.0.lock();
        ids.iter().filter_map(|id| Some(entries.by_id.get(id)?.report(*id))).collect()
    }

    pub(super) fn all(&self) -> Vec<Report> {
        self.0.lock().by_id.iter().map(|(id, entry)| entry.report(*id)).collect()
    }

    pub(super) fn has_applied_chaos(&self) -> bool {
        let has_hit =
            |entry: &Entry| matches!(entry.state, State::Applying) || entry.outcome().node.is_some();
        self.0.lock().by_id.values().any(|entry| entry.origin == Origin::Chaos && has_hit(entry))
    }

    /// Returns a message for each fault that a test has asked for and not received.
    pub(super) fn complaints(&self) -> Vec<String> {
        self.0.lock().by_id.values().filter_map(Entry::complaint).collect()
    }
}

impl Entry {
    /// The count of a fault with `next`.
    fn times(&self) -> Option<u32> {
        if let Fault::Requests { times, .. } = &self.step.fault { *times } else { None }
    }

    fn is_optional(&self) -> bool {
        matches!(self.step.fault, Fault::Requests { is_optional: true, .. })
    }

    /// Whether this is a fault on requests that is in force, has hit none, and has no `if any`.
    fn needs_a_hit(&self) -> bool {
        matches!(&self.state, State::InForce(rule) if rule.count() == 0) && !self.is_optional()
    }

    fn is_waiting(&self) -> bool {
        match &self.state {
            State::Armed(_) | State::Due | State::Applying => true,
            State::InForce(rule) => self.times().is_some_and(|times| rule.count() < times),
            State::Applied(_) | State::Failed(_) | State::Cancelled { .. } => false,
        }
    }

    fn is_open(&self) -> bool {
        self.is_waiting() || matches!(self.state, State::InForce(_))
    }

    fn report(&self, id: FaultId) -> Report {
        let state = match &self.state {
            State::Armed(_) | State::Due | State::Applying => "waiting",
            State::InForce(_) if self.is_waiting() => "waiting",
            State::InForce(_) | State::Applied(_) => "applied",
            State::Failed(_) => "failed",
            State::Cancelled { .. } => "cancelled",
        };
        let Outcome { text: hit, node } = self.outcome();
        let (taking_effect, missed) = (matches!(self.state, State::Applying), self.complaint().is_some());
        Report { id, fault: self.step.to_string(), state, hit, node, taking_effect, missed }
    }

    fn complaint(&self) -> Option<String> {
        let verdict = match &self.state {
            // Chaos does not know what the application sends, or when the test ends.
            _ if self.origin == Origin::Chaos && !matches!(self.state, State::Failed(_)) => return None,
            State::Armed(_) => "was still waiting, because its trigger never fired",
            State::Due => "was still waiting",
            State::InForce(_) if self.is_waiting() && !self.is_optional() => "was still waiting",
            State::InForce(_) if self.needs_a_hit() => "hit nothing",
            State::Failed(_) => "failed",
            State::Cancelled { was_unused: true, .. } => "was cancelled by heal before it hit anything",
            State::Applying | State::InForce(_) | State::Applied(_) | State::Cancelled { .. } => return None,
        };
        Some(format!("the fault '{}' {verdict}: {}", self.step, self.outcome().text))
    }

    fn outcome(&self) -> Outcome {
        match &self.state {
            State::Armed(rule) => {
                let seen = rule.as_ref().map_or(0, Rule::count);
                self.step.trigger.as_ref().map(|trigger| progress(trigger, seen)).unwrap_or_default().into()
            }
            State::Due => "it is due, but has not taken effect".to_owned().into(),
            State::Applying => "it is taking effect".to_owned().into(),
            State::InForce(rule) => affected(&self.step.fault, rule),
            State::Applied(outcome) | State::Cancelled { progress: outcome, .. } => outcome.clone(),
            State::Failed(why) => why.clone().into(),
        }
    }
}

/// Describes how far a trigger has got.
fn progress(trigger: &Trigger, seen: u32) -> String {
    match trigger {
        Trigger::Time(time) => format!("less than {} had passed", Time(*time)),
        Trigger::Traffic { moment, nth, selector } => {
            let noun = if *moment == Moment::Request { "request" } else { "response" };
            format!("saw {seen} of {}", counted(*nth, &format!("{} {noun}", api_name(selector.api))))
        }
    }
}

/// Describes what the rule of a fault on requests has hit.
fn affected(fault: &Fault, rule: &Rule) -> Outcome {
    let Fault::Requests { selector, effect, times, .. } = fault else {
        unreachable!("only a fault on requests is in force");
    };
    let (verb, noun) = match effect {
        Effect::LoseRequest => ("lost", "request"),
        Effect::LoseResponse => ("lost", "response"),
        Effect::Fail(_) => ("failed", "request"),
        Effect::Delay(_) => ("delayed", "request"),
    };
    let (count, noun) = (rule.count(), format!("{} {noun}", api_name(selector.api)));
    let text = match times {
        Some(times) => format!("{verb} {count} of {}", counted(*times, &noun)),
        None => format!("{verb} {}", counted(count, &noun)),
    };
    match rule.last_hit() {
        Some(Hit { node, client_id }) => Outcome {
            text: format!("{text}, last from client '{client_id}' on node {node}"),
            node: Some(node),
        },
        None => text.into(),
    }
}

/// A number with its noun, such as `1 member` or `2 members`.
pub(super) fn counted(count: u32, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
