//! The story of the quorum: votes, leaders, and the copies of the metadata log.

use std::collections::{BTreeMap, BTreeSet};

use ottla_core::{collect::CollectTree, record::varint::read_unsigned};

use super::{
    copies::{Copy, copies},
    culprit::{Culprit, number_after, numbers_after, words},
    metadata, nodes,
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

fn votes(journal: &[Entry]) -> Vec<Vote> {
    journal.iter().filter(|entry| entry.node.starts_with('b')).filter_map(vote).collect()
}

/// The leaders of the quorum, with their epochs.
pub(super) fn leaders(journal: &[Entry]) -> Vec<(i64, Step)> {
    let lead = |entry: &Entry| match entry.fact {
        Fact::LeadsQuorum(epoch) => Some((
            i64::from(epoch),
            Step::of(entry, Kind::Replica, format!("leads the quorum in epoch {epoch}")),
        )),
        _ => None,
    };
    journal.iter().filter_map(lead).collect()
}

/// The story of a violation, if that is one of the quorum.
pub(super) fn story(violation: &str, culprit: &Culprit, journal: &[Entry]) -> Option<Story> {
    let is_of_controller = violation.starts_with("EARLY RESPONSE") && violation.contains("the controller");
    let ids = ["RAFT", "META", "REPL-1: the quorum", "NOT DONE"];
    if !is_of_controller && !ids.iter().any(|id| violation.starts_with(*id)) {
        return None;
    }
    let (votes, leaders, faults) = (votes(journal), leaders(journal), nodes::faults(journal));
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
        None if copies.is_empty() => {
            disagreement(journal).or_else(|| from_snapshot(violation, culprit, journal))
        }
        None => Cause::new(
            "the record was committed before it was durable on a majority",
            copies.iter().flat_map(Copy::steps),
        ),
    };
    let mut life = [faults, nodes::logs(journal, LOG), nodes::files(journal, LOG, None)].concat();
    life.retain(|step| step.kind != Kind::Damage || step.what.contains(LOG));
    // Snapshots matter to images, and not to elections or commits.
    let is_shown = |step: &Step| step.kind != Kind::Compaction || violation.starts_with("META");
    life.extend(journal.iter().filter_map(own_step).filter(is_shown));
    life.extend(votes.into_iter().map(|vote| vote.step));
    // Only the steps of the nodes that are involved are shown. Any leader is.
    let guilty = cause.iter().flat_map(|cause| &cause.steps).map(|step| step.node.clone());
    let involved: BTreeSet<String> = guilty.chain(named_nodes(violation)).collect_tree();
    life.retain(|step| involved.is_empty() || involved.contains(&step.node));
    life.extend(leaders.into_iter().map(|(_, step)| step));
    Some(Story::new("the quorum", life, cause))
}

/// The nodes that a sentence names, as `node 2` or `b2`.
fn named_nodes(sentence: &str) -> impl Iterator<Item = String> {
    let hosts = words(sentence).filter_map(|word| word.strip_prefix('b')?.parse::<i64>().ok());
    numbers_after(sentence, "node").chain(hosts).map(|node| format!("b{node}"))
}

/// A node's start, its snapshots, and whom it follows.
fn own_step(entry: &Entry) -> Option<Step> {
    let (kind, what) = match &entry.fact {
        _ if !entry.node.starts_with('b') => return None,
        Fact::Booted if !entry.at.is_zero() => (Kind::Trouble, "starts".to_owned()),
        Fact::Renamed { to, .. } if File::of(to) == File::MetadataSnapshot => {
            (Kind::Compaction, format!("completes the snapshot {to}"))
        }
        Fact::KnowsQuorum { leader: None, epoch } => {
            (Kind::Trouble, format!("knows no leader in epoch {epoch}"))
        }
        Fact::KnowsQuorum { leader: Some(leader), epoch } if entry.node != format!("b{leader}") => {
            (Kind::Replica, format!("follows b{leader} in epoch {epoch}"))
        }
        _ => return None,
    };
    Some(Step::of(entry, kind, what))
}

/// The first point at which nodes disagree about the committed metadata, and the decision that has led to it.
pub(super) fn disagreement(journal: &[Entry]) -> Option<Cause> {
    let found = metadata::first_disagreement(journal)?;
    let (offset, commit, leader) = (found.offset, &found.commit, &found.beginning.node);
    let copies = copies(journal, LOG, offset);
    let copies: Vec<&Copy> = copies.iter().filter(|copy| copy.epoch == found.written_in).collect();
    let is_durable = |copy: &Copy| copy.synced.as_ref().is_some_and(|synced| synced.at <= commit.at);
    let votes = votes(journal);
    let elects =
        |vote: &&Vote| vote.epoch == i64::from(found.epoch) && *leader == format!("b{}", vote.candidate);
    // A majority had the batch if it was committed rightly, and one of them has then voted.
    let witness = votes.iter().filter(elects).find_map(|vote| {
        let copy = copies.iter().rfind(|copy| copy.node() == vote.step.node && is_durable(copy))?;
        Some((vote, *copy))
    });
    let (finding, evidence): (String, Vec<Step>) = match witness {
        Some((vote, copy)) if copy.removal.last().is_some_and(|removal| removal.at <= vote.step.at) => (
            format!(
                "{} has lost committed metadata, and then voted for {leader}, which lacks it too",
                copy.node()
            ),
            copy.removal.iter().chain([&vote.step]).cloned().collect(),
        ),
        Some((vote, _)) if found.written_in < found.committed_in => (
            format!(
                "{} has committed a batch of an earlier epoch, and {leader} was then elected without it",
                commit.node
            ),
            vec![vote.step.clone()],
        ),
        Some((vote, copy)) => (
            format!(
                "{} has voted for {leader}, whose log lacks a committed batch that its own has",
                copy.node()
            ),
            copy.synced.iter().chain([&vote.step]).cloned().collect(),
        ),
        None if copies.is_empty() || !votes.iter().any(|vote| elects(&vote)) => {
            (format!("{leader} has begun an epoch without a committed batch"), Vec::new())
        }
        None => (
            format!(
                "{leader} was elected without a committed batch: none of its voters had synced that when {} committed it",
                commit.node
            ),
            votes.iter().filter(elects).map(|vote| vote.step.clone()).collect(),
        ),
    };
    Cause::new(finding, evidence.into_iter().chain([commit.clone(), found.beginning.clone()]))
}

/// The snapshot that a node with a wrong image had when it last rebuilt that. The journal has no reads to show that it was loaded.
fn from_snapshot(violation: &str, culprit: &Culprit, journal: &[Entry]) -> Option<Cause> {
    let node = format!(
        "b{}",
        culprit.node.filter(|_| violation.starts_with("META-3") || violation.starts_with("META-4"))?
    );
    let own: Vec<&Entry> = journal.iter().filter(|entry| entry.node == node).collect();
    let loads = |entry: &&Entry| match &entry.fact {
        Fact::Informed(text) => text.starts_with("the metadata log restarts after the leader's snapshot"),
        fact => matches!(fact, Fact::Booted),
    };
    let at = own.iter().rposition(loads)?;
    let snapshot = own[..at]
        .iter()
        .rev()
        .take_while(|entry| !matches!(entry.fact, Fact::DiskLost))
        .filter_map(|entry| own_step(entry))
        .find(|step| step.kind == Kind::Compaction)?;
    let load = Step::of(own[at], Kind::Decision, "rebuilds its image");
    Cause::new(format!("{node} has rebuilt its image after it had completed a snapshot"), [snapshot, load])
}

/// The cause of an outage, if no node led the quorum when the faults were over and the run gave up.
pub(super) fn without_leader(journal: &[Entry]) -> Option<Cause> {
    let (end, mut last) = (nodes::final_restart(journal), BTreeMap::<&str, &Entry>::new());
    for entry in journal.iter().take_while(|entry| entry.at < end) {
        match entry.fact {
            Fact::KnowsQuorum { .. } => _ = last.insert(&entry.node, entry),
            Fact::Crashed(_) => _ = last.remove(entry.node.as_str()),
            _ => {}
        }
    }
    let knows_none = |entry: &&Entry| matches!(entry.fact, Fact::KnowsQuorum { leader: None, .. });
    if last.is_empty() || !last.values().all(knows_none) {
        return None;
    }
    let lead = leaders(journal)
        .into_iter()
        .map(|(_, step)| step)
        .rfind(|step| u128::from(step.at) < end.as_micros());
    let steps = lead.into_iter().chain(last.into_values().filter_map(own_step));
    Cause::new("the quorum has elected no leader since its last one", steps)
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
    if first.is_empty() {
        return None;
    }
    let steps = first.into_values().map(|vote| vote.step.clone()).chain(leads);
    Cause::new("the epoch has two leaders, although no node has written two votes in it", steps)
}
