//! The story of a queue's record: its life in the shared topic, and the leaders of the share coordinators.

use super::{
    nodes,
    step::{Kind, Step},
};
use crate::journal::{Entry, Fact};

const STATE_TOPIC: &str = "__share_group_state";
const IDS: [&str; 11] = [
    "TWO HOLDERS",
    "RETURNED",
    "WRONG COUNT",
    "DELETED",
    "NOT DUE",
    "UNPROCESSED",
    "UNCOUNTED",
    "WRONG LETTER",
    "NO START",
    "WRONG LAG",
    "EPOCH FELL",
];

/// Whether a violation is about the queue. Its sentence then numbers a partition of the shared topic.
pub(super) fn is_of_queue(violation: &str) -> bool {
    violation.split(':').next().is_some_and(|id| IDS.contains(&id) || id.starts_with("QUEUE"))
}

/// What else decides a delivery: the elections of share coordinators, and the crashes of workers.
pub(super) fn steps(journal: &[Entry]) -> Vec<Step> {
    let (mut steps, end) = (Vec::new(), nodes::final_restart(journal));
    for entry in journal {
        match &entry.fact {
            Fact::Decided { partition, before: Some(before), after, .. }
                if partition.starts_with(STATE_TOPIC) && before.leader != after.leader =>
            {
                let leader = after.leader.map_or("no broker".to_owned(), |leader| format!("b{leader}"));
                let what =
                    format!("decides as the controller: {leader} is the share coordinator of {partition}");
                steps.push(Step::of(entry, Kind::Decision, what));
            }
            Fact::Crashed(_) if entry.node.starts_with('q') && entry.at < end => {
                steps.extend(nodes::crash(entry, end))
            }
            _ => {}
        }
    }
    steps
}
