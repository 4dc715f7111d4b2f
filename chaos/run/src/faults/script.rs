//! Starts the faults of a scripted plan: one that names roles, or whose faults wait for another fault or for
//! a cluster state.

use std::time::Duration;

use super::{Nemesis, action::Action};
use crate::plan::{After, Event, Fault, When, Who};

/// The progress of an event.
#[derive(Clone, Copy)]
enum Stage {
    /// The event waits for the previous event.
    Waiting,
    /// The event waits for its `when` condition. The value is the leader or controller at the start of that
    /// wait.
    Watching(Option<usize>),
    /// The event's start is on the timeline.
    Due,
    /// The event has resolved its roles to nodes, and began at this time.
    Begun(Fault, Duration),
    /// No node had one of the event's roles, or two roles resolved to the same node.
    Missed,
}

/// The events of a scripted plan.
pub(super) struct Script(Vec<(Event, Stage)>);

impl Script {
    pub(super) fn new(events: &[Event]) -> Script {
        Script(events.iter().map(|event| (*event, Stage::Waiting)).collect())
    }

    /// Abandons the events that are still waiting, and describes them.
    pub(super) fn end(&mut self) -> Vec<String> {
        let waiting =
            self.0.drain(..).filter(|(_, stage)| matches!(stage, Stage::Waiting | Stage::Watching(_)));
        waiting.map(|(event, _)| format!("the moment for \"{event}\" never comes")).collect()
    }
}

impl Nemesis<'_, '_> {
    /// Schedules the events that have nothing more to wait for.
    pub(crate) fn advance_script(&mut self) {
        let now = self.world.elapsed();
        for index in 0..self.faults.script.0.len() {
            let (event, stage) = self.faults.script.0[index];
            let (reached, before) = match stage {
                Stage::Waiting => match self.moment_of_previous(index, event.after) {
                    Some(at) if at <= now || event.when == When::Always => (at, self.watched(event.when)),
                    _ => continue,
                },
                Stage::Watching(before) => (now, before),
                _ => continue,
            };
            self.faults.script.0[index].1 = if self.holds(event.when, before) {
                let from = if event.when == When::Always { reached } else { now };
                self.schedule(from + Duration::from_millis(event.at_ms), Action::Begin(index));
                Stage::Due
            } else {
                Stage::Watching(before.or(self.watched(event.when)))
            };
        }
    }

    /// Returns when the event before `index` starts or ends, as `after` selects, if that is known yet.
    fn moment_of_previous(&self, index: usize, after: After) -> Option<Duration> {
        if after == After::Nothing {
            return Some(Duration::ZERO);
        }
        let (_, Stage::Begun(mut fault, began)) = self.faults.script.0[index - 1] else { return None };
        let start = match fault {
            Fault::AtStep { .. } | Fault::NextMessage { .. } => self.faults.aims.lock().struck_at(fault)?,
            _ => began,
        };
        let lasts_ms = fault.lasts_ms().filter(|_| after == After::End).map_or(0, |ms| *ms);
        Some(start + Duration::from_millis(lasts_ms))
    }

    /// The node whose replacement a condition waits for.
    fn watched(&self, when: When) -> Option<usize> {
        match when {
            When::NewLeader(index) => self.cluster.find(Who::Leader(index)),
            When::NewController => self.cluster.find(Who::Controller),
            _ => None,
        }
    }

    fn holds(&self, when: When, before: Option<usize>) -> bool {
        match when {
            When::Always => true,
            When::InSync(index, count) => {
                self.cluster.partition(index).is_some_and(|now| now.in_sync.len() == count)
            }
            When::NoLeader(index) => self.cluster.partition(index).is_some_and(|now| now.leader.is_none()),
            When::NewLeader(_) | When::NewController => {
                self.watched(when).is_some_and(|node| Some(node) != before)
            }
        }
    }

    pub(super) fn begin_event(&mut self, index: usize) {
        let (now, (Event { fault, .. }, _)) = (self.world.elapsed(), self.faults.script.0[index]);
        let mut resolved = fault.resolved(|who| self.cluster.find(who));
        // One node may have two roles.
        resolved.take_if(|fault| matches!(&fault.nodes_mut()[..], [one, other] if one == other));
        self.faults.script.0[index].1 = resolved.map_or(Stage::Missed, |fault| Stage::Begun(fault, now));
        match resolved {
            Some(fault) => self.inject(now.as_millis() as u64, fault),
            None => self.miss(),
        }
        self.advance_script();
    }
}
