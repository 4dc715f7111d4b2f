//! The story of a violation that a scenario has found: the steps that its workload has noted, the faults, and the first wrong step
//! of its subsystem.

mod connect;
mod copying;
mod disks;
mod registry;
mod streams;

use std::collections::BTreeSet;

use ottla_core::collect::{CollectTree, FromItems};

use super::{
    image, nodes,
    step::{Cause, Kind, Step, Story},
};
use crate::{
    journal::{Entry, Fact},
    plan::Plan,
};

/// This many of the last notes are shown, whatever they are about.
const LAST_NOTES: usize = 6;

/// The names in a sentence that identify a topic, subject or the like, such as `orders-1`. Hosts and plain numbers do not.
fn names(sentence: &str) -> impl Iterator<Item = &str> {
    let words = sentence.split(|sign: char| !sign.is_alphanumeric() && !"-_".contains(sign));
    words.filter(|word| word.starts_with(char::is_alphabetic) && word.contains(['-', '_']))
}

/// Whether a check of the scenario has found a violation, and not one of the cluster.
fn is_of_scenario(violation: &str) -> bool {
    const IDS: [&str; 14] = [
        "APP-",
        "JOB-",
        "HEALTH-",
        "SEC-",
        "REG-",
        "DIRS-",
        "LINK-",
        "MIRROR-",
        "CONNECT-",
        "S3-",
        "BACKUP-",
        "STREAMS-",
        "SCENARIO:",
        "PROCESS FAILED:",
    ];
    let is_of_cluster = violation.contains("after the last fault");
    IDS.iter().any(|id| violation.starts_with(id)) && !violation.starts_with("HEALTH-1")
        || violation.starts_with("STUCK:") && !is_of_cluster
}

/// The cause that the scenario's checker has recorded for a violation.
fn recorded(violation: &str, journal: &[Entry]) -> Option<Cause> {
    journal.iter().find_map(|entry| match &entry.fact {
        Fact::Explained { violation: of, finding, steps } if violation.starts_with(of.as_str()) => {
            Cause::new(finding, steps.iter().map(|(at, host, what)| Step::new(*at, host, Kind::Client, what)))
        }
        _ => None,
    })
}

/// The first step of a scenario's subsystem that the logs show to be wrong.
fn first_wrong(scenario: &str, violation: &str, journal: &[Entry]) -> Option<Cause> {
    match scenario {
        "connect" | "s3-sink" => connect::cause(violation, journal),
        "disks" => disks::cause(violation, journal),
        "link" | "mirror" => copying::cause(violation, journal),
        "registry" => registry::cause(violation, journal),
        "security" => image::ignored_change_of_access(journal),
        "streams" => streams::cause(journal),
        _ => None,
    }
}

/// The story of a violation, if a scenario has found it.
pub(super) fn story(plan: &Plan, violation: &str, journal: &[Entry]) -> Option<Story> {
    let scenario = plan.scenario().filter(|_| is_of_scenario(violation))?;
    let named: BTreeSet<&str> = names(violation.split_once(": ")?.1).collect_tree();
    let hosts = BTreeSet::from_items((plan.nodes + 1..=plan.hosts()).map(|node| plan.host(node)));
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
            Fact::Informed(text) if entry.node.starts_with(scenario) => {
                Some(Step::of(entry, Kind::Client, format!("logs: {text}")))
            }
            _ => None,
        });
    }
    let cause = Cause::followed_by(first_wrong(scenario, violation, journal), recorded(violation, journal));
    Some(Story::new(&format!("the scenario {scenario}"), life, cause))
}

#[cfg(test)]
mod tests {
    use super::{first_wrong, image};
    use crate::run::observe;

    #[test]
    fn a_correct_run_has_no_wrong_step() {
        for (name, violation) in [
            ("connect", "STUCK: nothing"),
            ("streams", "STREAMS-1: nothing"),
            ("security", "SEC-1: nothing"),
            ("mirror", "MIRROR-4: readers skips something of events or table"),
        ] {
            let mut plan = ottla_chaos_scenarios::find(name).unwrap().plan(1);
            plan.events.clear();
            let (verdict, observed) = observe(&plan);
            assert_eq!(verdict.violation, None, "{name}");
            let cause = first_wrong(name, violation, &observed.journal)
                .or_else(|| image::diverging(&observed.journal));
            assert_eq!(cause.map(|cause| (cause.finding, cause.steps)), None, "{name}");
        }
    }
}
