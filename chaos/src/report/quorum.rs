//! The story of the quorum: votes, leaders, and the copies of the metadata log.

use std::collections::BTreeMap;

use ottla_core::record::varint::read_unsigned;

use super::{
    copies::{Copy, copies},
    culprit::{Culprit, number_after},
    nodes,
    step::{Cause, Kind, Step, Story},
};
use crate::{
    journal::{Entry, Fact},
    plan::File,
};

pub(super) const TOPIC: &str = "__cluster_metadata";
const LOG: &str = "__cluster_metadata-0";

/// A vote that a node has written to its disk.
struct Vote {
    epoch: i64,
    candidate: u64,
    step: Step,
}

/// Reads a `quorum-state`: a frame of eight bytes, the epoch as field 1, and the candidate as field 2 if there is one.
fn vote(entry: &Entry) -> Option<Vote> {
    let Fact::Wrote { path, bytes, .. } = &entry.fact else { return None };
    let body = bytes.get(8..).filter(|_| File::of(path) == File::Vote)?.strip_prefix(&[0x08])?;
    let (epoch, len) = read_unsigned(body)?;
    let (candidate, _) = read_unsigned(body[len..].strip_prefix(&[0x10])?)?;
    let step = Step::of(entry, Kind::Decision, format!("votes for b{candidate} in epoch {epoch}"));
    Some(Vote { epoch: epoch as i64, candidate, step })
}

/// The story of a violation, if that is one of the quorum.
pub(super) fn story(violation: &str, culprit: &Culprit, journal: &[Entry]) -> Option<Story> {
    ["RAFT", "META", "REPL-1: the quorum", "NOT DONE"].iter().find(|id| violation.starts_with(**id))?;
    let votes: Vec<Vote> =
        journal.iter().filter(|entry| entry.node.starts_with('b')).filter_map(vote).collect();
    let lead = |entry: &Entry| match entry.fact {
        Fact::LeadsQuorum(epoch) => Some((
            i64::from(epoch),
            Step::of(entry, Kind::Replica, format!("leads the quorum in epoch {epoch}")),
        )),
        _ => None,
    };
    let (leaders, faults): (Vec<(i64, Step)>, _) =
        (journal.iter().filter_map(lead).collect(), nodes::faults(journal));
    let copies = culprit
        .offset
        .filter(|_| violation.starts_with("RAFT-9"))
        .map(|offset| copies(journal, LOG, offset))
        .unwrap_or_default();
    let cause = match number_after(violation, "epoch").filter(|_| violation.starts_with("RAFT-2")) {
        Some(epoch) => {
            let leads = leaders.iter().filter(|(led, _)| *led == epoch).map(|(_, step)| step.clone());
            two_leaders(&votes.iter().filter(|vote| vote.epoch == epoch).collect::<Vec<_>>(), leads, &faults)
        }
        None if copies.is_empty() => None,
        None => Cause::new(
            "the record was committed before a majority had synced it",
            copies.iter().flat_map(Copy::steps),
        ),
    };
    let mut life = [faults, nodes::logs(journal, LOG), nodes::files(journal, LOG, None)].concat();
    life.extend(votes.into_iter().map(|vote| vote.step).chain(leaders.into_iter().map(|(_, step)| step)));
    Some(Story::new("the quorum", life, cause))
}

/// Why an epoch with these votes has two leaders.
fn two_leaders(votes: &[&Vote], leads: impl Iterator<Item = Step>, faults: &[Step]) -> Option<Cause> {
    let mut first = BTreeMap::<&str, &Vote>::new();
    for vote in votes {
        let earlier = *first.entry(&vote.step.node).or_insert(vote);
        if earlier.candidate != vote.candidate {
            let between = faults.iter().filter(|step| {
                step.node == vote.step.node && (earlier.step.at..vote.step.at).contains(&step.at)
            });
            let steps = between.chain([&earlier.step, &vote.step]).cloned();
            return Cause::new(
                format!("{} has voted twice in one epoch", vote.step.node),
                steps.chain(leads),
            );
        }
    }
    let steps = first.into_values().map(|vote| vote.step.clone()).chain(leads);
    Cause::new(
        "no node has written two votes, so one of the leaders lacks a majority of written votes",
        steps,
    )
}
