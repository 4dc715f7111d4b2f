//! The story of a violation that a scenario has found: the steps that its workload has noted, and the faults.

use std::collections::BTreeSet;

use super::{
    nodes,
    step::{Kind, Step, Story},
};
use crate::{
    journal::{Entry, Fact},
    plan::Plan,
};

/// So many of the last notes are shown, whatever they are about.
const LAST_NOTES: usize = 6;

/// The names in a sentence that tell one thing from its like, such as `orders-1`. Hosts and plain numbers do not.
fn names(sentence: &str) -> impl Iterator<Item = &str> {
    let words = sentence.split(|sign: char| !sign.is_alphanumeric() && !"-_".contains(sign));
    words.filter(|word| word.starts_with(char::is_alphabetic) && word.contains(['-', '_']))
}

/// Whether a check of the scenario has found a violation, and not one of the cluster.
fn is_of_scenario(violation: &str) -> bool {
    const IDS: [&str; 10] = [
        "SEC-",
        "REG-",
        "DIRS-",
        "LINK-",
        "MIRROR-",
        "CONNECT-",
        "S3-",
        "STREAMS-",
        "SCENARIO:",
        "PROCESS FAILED:",
    ];
    let is_of_cluster = violation.contains("after the last fault");
    IDS.iter().any(|id| violation.starts_with(id)) || violation.starts_with("STUCK:") && !is_of_cluster
}

/// It names no cause: the notes show what clients were told, and not why.
pub(super) fn story(plan: &Plan, violation: &str, journal: &[Entry]) -> Option<Story> {
    let scenario = plan.scenario().filter(|_| is_of_scenario(violation))?;
    let named: BTreeSet<&str> = names(violation.split_once(": ")?.1).collect();
    let hosts = BTreeSet::from_iter((plan.nodes + 1..=plan.hosts()).map(|node| plan.host(node)));
    let (end, mut life) = (nodes::final_restart(journal), nodes::faults(journal));
    let mut later_notes = journal.iter().filter(|entry| matches!(entry.fact, Fact::Noted(_))).count();
    for entry in journal {
        let is_further = hosts.contains(&entry.node);
        life.extend(match &entry.fact {
            Fact::Noted(words) => {
                later_notes -= 1;
                let is_shown = later_notes < LAST_NOTES || names(words).any(|name| named.contains(name));
                is_shown.then(|| Step::of(entry, Kind::Client, words))
            }
            Fact::Crashed(_) if is_further => nodes::crash(entry, end),
            Fact::DiskLost if is_further => Some(Step::of(entry, Kind::Fault, "loses its disk")),
            Fact::Held(is_held) if is_further => {
                Some(Step::of(entry, Kind::Fault, if *is_held { "is suspended" } else { "goes on" }))
            }
            Fact::Logged { is_error, text } if *is_error || is_further => {
                Some(Step::of(entry, Kind::Trouble, format!("logs: {text}")))
            }
            _ => None,
        });
    }
    Some(Story::new(&format!("the scenario {scenario}"), life, None))
}
