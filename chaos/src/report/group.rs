//! The story of the group: who owns partitions, and who commits.

use std::collections::BTreeMap;

use ottla_client::{assignor::Partitions, group_admin::Offsets};

use super::{
    culprit::{Culprit, numbers_after},
    nodes,
    step::{Cause, Kind, Step, Story},
};
use crate::{
    group::Told,
    journal::{Entry, Fact},
};

/// How the violations of a group begin.
const IDS: [&str; 8] =
    ["BOTH OWN", "EVICTED", "GROUP-", "TWO OWNERS", "COMMIT ", "SKIPPED", "GENERATION", "UNSTABLE"];

/// A member's assignment, or its confirmed commit.
struct Act {
    member: String,
    generation: i64,
    is_commit: bool,
    partitions: Vec<i32>,
    step: Step,
}

fn indexes(partitions: &Partitions) -> Vec<i32> {
    partitions.values().flatten().copied().collect()
}

/// The story of a violation, if that is one of the group.
pub(super) fn story(violation: &str, culprit: &Culprit, journal: &[Entry]) -> Option<Story> {
    IDS.iter().find(|id| violation.starts_with(**id))?;
    let mut life = [nodes::faults(journal), nodes::logs(journal, "")].concat();
    let (mut acts, mut pending) = (Vec::new(), BTreeMap::<&str, (i32, &Offsets)>::new());
    for entry in journal.iter().filter(|entry| entry.node.starts_with('m')) {
        let mut act = |generation: i32, is_commit, partitions, what: String| {
            let step = Step::of(entry, Kind::Client, format!("{what} in generation {generation}"));
            acts.push(Act {
                member: entry.node.clone(),
                generation: generation.into(),
                is_commit,
                partitions,
                step,
            });
        };
        match &entry.fact {
            Fact::Member(Told::Owns(generation, owned)) => {
                act(*generation, false, indexes(owned), format!("owns the partitions {:?}", indexes(owned)))
            }
            Fact::Member(Told::Commits(_, generation, offsets)) => {
                _ = pending.insert(&entry.node, (*generation, offsets))
            }
            Fact::Member(Told::Committed(_)) => {
                let Some((generation, offsets)) = pending.remove(&*entry.node) else { continue };
                let places: Vec<String> =
                    offsets.iter().map(|((topic, index), at)| format!("{topic}-{index} at {at}")).collect();
                act(
                    generation,
                    true,
                    offsets.keys().map(|(_, index)| *index).collect(),
                    format!("has committed {}", places.join(" and ")),
                );
            }
            Fact::Member(Told::GaveUp(given)) => life.push(Step::of(
                entry,
                Kind::Client,
                format!("gives up the partitions {:?}", indexes(given)),
            )),
            Fact::Member(Told::Lost) => {
                life.push(Step::of(entry, Kind::Client, "learns that it has lost its partitions"))
            }
            Fact::Held(is_held) => {
                life.push(Step::of(entry, Kind::Fault, if *is_held { "is suspended" } else { "goes on" }))
            }
            Fact::Crashed(_) => life.push(Step::of(entry, Kind::Fault, "crashes")),
            _ => {}
        }
    }
    let cause = cause(violation, culprit, &acts);
    life.extend(acts.into_iter().map(|act| act.step));
    Some(Story::new("the group", life, cause))
}

fn cause(violation: &str, culprit: &Culprit, acts: &[Act]) -> Option<Cause> {
    let numbers = |word| numbers_after(violation, word).collect::<Vec<_>>();
    let of = |member: i64, generation: i64, is_commit: bool| {
        let is_it = move |act: &&Act| {
            act.member == format!("m{member}") && (act.generation, act.is_commit) == (generation, is_commit)
        };
        acts.iter()
            .filter(is_it)
            .filter(|act| culprit.partition.is_none_or(|partition| act.partitions.contains(&partition)))
    };
    match (&numbers("member")[..], &numbers("generation")[..]) {
        (&[one, other], &[generation]) => {
            let steps = [of(one, generation, false).next()?, of(other, generation, false).next()?]
                .map(|act| act.step.clone());
            Cause::new(
                "the coordinator has given the partition to two members without a new generation",
                steps,
            )
        }
        (&[member], &[old, new]) if violation.starts_with("TWO OWNERS") => {
            let newer = acts.iter().find(|act| act.is_commit && act.generation == new)?;
            let steps = [newer.step.clone(), of(member, old, true).next_back()?.step.clone()];
            Cause::new("the coordinator has accepted a commit of an outdated generation", steps)
        }
        _ => None,
    }
}
