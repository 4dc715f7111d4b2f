//! The health conditions that a node's tasks raise and clear themselves.
//!
//! A task states its problem, or that it has none, each time it looks. The broker reports those that last.
//! `docs/tests/log-messages.txt` ties each warning and error in the log to a condition.

use std::{collections::BTreeMap, fmt::Display, io, time::Duration};

use ottla_core::{
    env::disk::Trouble,
    health::{Condition, Severity},
    planted,
    types::{Mono, NodeId},
};
use parking_lot::Mutex;

/// A problem is reported once it has lasted this long, so that a retry that succeeds changes no metadata.
const LASTING: Duration = Duration::from_secs(5);

/// A kind of problem. A node has at most one condition of each kind.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Kind {
    id: &'static str,
    severity: Severity,
    remedy: &'static str,
}

pub(crate) const CLOCK_WRONG: Kind = Kind {
    id: "clock-wrong",
    severity: Severity::Failure,
    remedy: "check the time synchronization of all brokers, because the majority may be the ones that are wrong",
};

pub(crate) const CLOCK_JUMPED: Kind = Kind {
    id: "clock-jumped",
    severity: Severity::Warning,
    remedy: "correct the clock if it is wrong. Otherwise this ends once the broker has run for as long as the jump was",
};

pub(crate) const COORDINATOR_FAILED: Kind = Kind {
    id: ottla_core::health::COORDINATOR_FAILED,
    severity: Severity::Failure,
    remedy: "see 'A partition is damaged' in docs/operations/repair.md, or start the release that wrote it",
};

pub(crate) const CREDENTIALS_STALE: Kind = Kind {
    id: "credentials-stale",
    severity: Severity::Warning,
    remedy: "correct this before clients are refused or the broker restarts",
};

pub(crate) const DESCRIPTORS_LOW: Kind = Kind {
    id: "descriptors-low",
    severity: Severity::Warning,
    remedy: "raise its open file limit (ulimit -n, LimitNOFILE)",
};

pub(crate) const DISK_SATURATED: Kind = Kind {
    id: "disk-saturated",
    severity: Severity::Warning,
    remedy: "give the volume more writes or bytes a second, or add a broker (docs/reference/sizing.md)",
};

pub(crate) const SETTING_IGNORED: Kind = Kind {
    id: "setting-ignored",
    severity: Severity::Warning,
    remedy: "correct or delete the setting with `ottla cluster alter`",
};

const STARTUP_PROBLEM: Kind = Kind {
    id: "startup-problem",
    severity: Severity::Warning,
    remedy: "correct its settings or limits, and restart it",
};

pub(crate) const TASK_FAILING: Kind = Kind {
    id: "task-failing",
    severity: Severity::Warning,
    remedy: "remove the cause of the error. The broker tries again by itself",
};

struct Problem {
    cause: String,
    /// When a report first saw it.
    since: Option<Mono>,
}

/// The current problems of a node, by kind and by a key that distinguishes those of one kind.
#[derive(Default)]
pub struct NodeConditions(Mutex<BTreeMap<Kind, BTreeMap<String, Problem>>>);

impl NodeConditions {
    /// Raises a problem, or clears it if `cause` is `None`. The cause should not change while the problem stays the same,
    /// because each change is written to the metadata log.
    pub(crate) fn set(&self, kind: Kind, key: &str, cause: Option<String>) {
        let mut all = self.0.lock();
        if let Some(cause) = cause {
            let problems = all.entry(kind).or_default();
            let since = problems.get(key).and_then(|problem| problem.since);
            problems.insert(key.to_owned(), Problem { cause, since });
        } else if let Some(problems) = all.get_mut(&kind) {
            problems.remove(key);
            all.retain(|_, problems| !problems.is_empty());
        }
    }

    /// Records the outcome of a background task that is tried again after a failure. `task` is a phrase such as "writing X".
    pub fn note_attempt(&self, task: &str, error: Option<&impl Display>) {
        self.set(TASK_FAILING, task, error.map(|e| format!("{task} fails ({e})")));
    }

    /// The same for a task that writes to a log directory. A full disk has a condition of its own.
    pub(crate) fn note_write<T>(&self, task: &str, result: &io::Result<T>) {
        self.note_attempt(task, result.as_ref().err().filter(|e| Trouble::of(e) != Trouble::Full));
    }

    /// Raises or clears a problem with the settings or limits that the process was started with.
    pub fn note_startup(&self, key: &str, cause: Option<String>) {
        self.set(STARTUP_PROBLEM, key, cause);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// Returns a condition for each kind that has a lasting problem. A problem's age counts from the first call that sees it.
    pub(crate) fn lasting(&self, node: NodeId, now: Mono) -> Vec<Condition> {
        planted!("health/only-logs-problems", return Vec::new(););
        let mut conditions = Vec::new();
        for (kind, problems) in self.0.lock().iter_mut() {
            let mut causes = Vec::new();
            for problem in problems.values_mut() {
                let since = *problem.since.get_or_insert(now);
                if now >= since + LASTING {
                    causes.push(problem.cause.as_str());
                }
            }
            let cause = match causes[..] {
                [] => continue,
                [only] => format!("on broker {node}, {only}"),
                [first, ..] => {
                    format!("on broker {node}, {first}, and its log has {} more", causes.len() - 1)
                }
            };
            let condition = Condition::new(kind.id, format!("broker {node}"), cause, kind.remedy);
            conditions.push(condition.with_severity(kind.severity));
        }
        conditions
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_is_reported_while_it_lasts() {
        let conditions = NodeConditions::default();
        let causes = |second: u64| {
            let lasting = conditions.lasting(NodeId(2), Mono(second * 1_000_000_000));
            Vec::from_iter(lasting.into_iter().map(|condition| condition.cause))
        };
        conditions.note_attempt("writing a", Some(&"first error"));
        assert!(causes(1).is_empty());
        conditions.note_attempt("writing a", Some(&"second error"));
        conditions.note_attempt("writing b", Some(&"error"));
        assert_eq!(causes(6), ["on broker 2, writing a fails (second error)"]);
        assert_eq!(causes(11), ["on broker 2, writing a fails (second error), and its log has 1 more"]);
        conditions.note_write("writing a", &Ok(()));
        conditions.note_write::<()>("writing b", &Err(io::ErrorKind::StorageFull.into()));
        assert!(conditions.is_empty());
    }
}
