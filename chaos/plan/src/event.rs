//! When a fault begins: at a time, after the fault before it, or once the cluster is in some state.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Fault;

/// A fault and when it begins. It waits for `after`, then for `when`, and then for `at_ms`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Event {
    /// What the previous event of the plan must have reached.
    #[serde(default, skip_serializing_if = "is_default")]
    pub after: After,
    /// The state that the cluster must have reached.
    #[serde(default, skip_serializing_if = "is_default")]
    pub when: When,
    /// The delay in milliseconds after those conditions are met, or after the start of the run if there are
    /// none.
    #[serde(default)]
    pub at_ms: u64,
    /// The fault.
    pub fault: Fault,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Event {
    /// Creates an event that begins `at_ms` after the start of the run.
    pub fn at(at_ms: u64, fault: Fault) -> Event {
        Event { after: After::Nothing, when: When::Always, at_ms, fault }
    }

    /// Whether the event waits for a condition, so that its time is known only during the run.
    pub fn waits(&self) -> bool {
        (self.after, self.when) != (After::Nothing, When::Always)
    }
}

/// The stage of the previous fault that an event waits for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum After {
    /// The event does not depend on the previous fault.
    #[default]
    Nothing,
    /// The previous fault has begun.
    Start,
    /// The previous fault's `for_ms` has elapsed.
    End,
}

/// A state of the committed metadata. Partitions are those of the plan's `clients`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum When {
    /// Any state.
    #[default]
    Always,
    /// The partition has exactly this many in-sync replicas.
    InSync(i32, usize),
    /// The partition's leader has changed since the wait began.
    NewLeader(i32),
    /// The partition has no leader.
    NoLeader(i32),
    /// The active controller has changed since the wait began.
    NewController,
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seconds, fault) = (self.at_ms as f64 / 1_000.0, self.fault);
        let after = match self.after {
            After::Nothing => None,
            After::Start => Some("the previous fault has begun".to_owned()),
            After::End => Some("the previous fault has ended".to_owned()),
        };
        let when = match self.when {
            When::Always => None,
            When::InSync(partition, count) => Some(format!("partition {partition} has {count} in sync")),
            When::NewLeader(partition) => Some(format!("partition {partition} has a new leader")),
            When::NoLeader(partition) => Some(format!("partition {partition} has no leader")),
            When::NewController => Some("there is a new controller".to_owned()),
        };
        match (fault, Vec::from_iter(after.into_iter().chain(when)).join(" and ")) {
            (Fault::AtEvent { .. }, _) => fault.fmt(f),
            (_, reached) if reached.is_empty() => write!(f, "at {seconds:.3} s {fault}"),
            (_, reached) => write!(f, "{seconds:.3} s after {reached}, {fault}"),
        }
    }
}

/// An ordered list of up to nine brokers. A plan's text writes it as a list.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<i32>", into = "Vec<i32>")]
pub struct Replicas(
    /// The brokers' ids. Unused slots are 0.
    pub [i32; 9],
);

impl Replicas {
    /// The brokers.
    pub fn to_vec(self) -> Vec<i32> {
        self.0.into_iter().take_while(|node| *node != 0).collect()
    }
}

impl fmt::Debug for Replicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_vec().fmt(f)
    }
}

impl TryFrom<Vec<i32>> for Replicas {
    type Error = String;

    fn try_from(nodes: Vec<i32>) -> Result<Replicas, String> {
        let is_valid = |(at, node): (usize, &i32)| (1..=9).contains(node) && !nodes[..at].contains(node);
        if nodes.is_empty() || !nodes.iter().enumerate().all(is_valid) {
            return Err(format!("{nodes:?}: replicas are different nodes from 1 to 9, and at least one"));
        }
        Ok(Replicas(std::array::from_fn(|at| nodes.get(at).copied().unwrap_or(0))))
    }
}

impl From<Replicas> for Vec<i32> {
    fn from(replicas: Replicas) -> Vec<i32> {
        replicas.to_vec()
    }
}
