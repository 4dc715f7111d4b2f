//! The steps of nodes that belong to any story: faults, restarts, errors, decisions and changes of files.

use std::time::Duration;

use ottla_core::{controller::PartitionImage, env::disk::parent};
use ottla_sim::Crash;

use super::{
    culprit::{number_after, words},
    step::{Cause, Kind, Step},
};
use crate::journal::{Entry, Fact};

/// When the restart of all nodes begins, if the run gets that far.
pub(super) fn final_restart(journal: &[Entry]) -> Duration {
    journal
        .iter()
        .find(|entry| matches!(entry.fact, Fact::FinalRestart))
        .map_or(Duration::MAX, |entry| entry.at)
}

fn is_broker(entry: &Entry) -> bool {
    entry.node.starts_with('b')
}

/// The step of a crash, in a run whose final restart begins at `end`.
pub(super) fn crash(entry: &Entry, end: Duration) -> Option<Step> {
    let Fact::Crashed(how) = entry.fact else { return None };
    let what = if how == Crash::Power { "loses power" } else { "crashes" };
    Some(match end <= entry.at {
        true => Step::of(entry, Kind::End, format!("{what}, as all nodes do at the end of a run")),
        false => Step::of(entry, Kind::Fault, what),
    })
}

/// What faults have done to brokers and their messages, and each refusal to start.
pub(super) fn faults(journal: &[Entry]) -> Vec<Step> {
    let (end, mut steps) = (final_restart(journal), Vec::<Step>::new());
    for entry in journal.iter().filter(|entry| is_broker(entry) || matches!(entry.fact, Fact::Struck(_))) {
        // A node that refuses to start is ended and started again and again.
        let is_refusing =
            steps.iter().rfind(|step| step.node == entry.node).is_some_and(|step| step.kind == Kind::Refusal);
        steps.extend(match &entry.fact {
            Fact::Crashed(_) | Fact::Refused(_) if is_refusing => None,
            Fact::Crashed(_) => crash(entry, end),
            Fact::Refused(why) => Some(Step::of(entry, Kind::Refusal, format!("does not start: {why}"))),
            Fact::Serves if is_refusing => Some(Step::of(entry, Kind::Trouble, "starts after all")),
            Fact::DiskLost => Some(Step::of(entry, Kind::Fault, "loses its disk")),
            Fact::Damaged(path) => {
                Some(Step::of(entry, Kind::Damage, format!("has {path} damaged by a fault")))
            }
            Fact::Held(is_held) => {
                Some(Step::of(entry, Kind::Fault, if *is_held { "is suspended" } else { "goes on" }))
            }
            Fact::Struck(what) => Some(Step::of(entry, Kind::Trouble, what)),
            _ => None,
        });
    }
    steps
}

pub(super) fn is_named(sentence: &str, partition: &str) -> bool {
    words(sentence).flat_map(|word| word.split('/')).any(|word| word == partition)
}

/// The errors of brokers, and their warnings about a partition.
pub(super) fn logs(journal: &[Entry], partition: &str) -> Vec<Step> {
    let step = |entry: &Entry| match &entry.fact {
        Fact::Logged { is_error, text } if *is_error || is_named(text, partition) => Some(Step::of(
            entry,
            Kind::Trouble,
            format!("logs {} {text}", if *is_error { "ERROR" } else { "WARN" }),
        )),
        _ => None,
    };
    journal.iter().filter(|entry| is_broker(entry)).filter_map(step).collect()
}

/// What has changed the files of a partition, other than appends: on one node, or on all.
pub(super) fn files(journal: &[Entry], partition: &str, node: Option<&str>) -> Vec<Step> {
    let is_segment = |path: &str| parent(path) == partition && path.ends_with(".log");
    let step = |entry: &Entry| {
        let (kind, what) = match &entry.fact {
            Fact::Truncated { path, len } if is_segment(path) => {
                (Kind::Cut, format!("truncates {path} to {len} bytes"))
            }
            Fact::Renamed { to, .. } if is_segment(to) => {
                (Kind::Compaction, format!("replaces {to} by a compacted segment"))
            }
            Fact::Renamed { from, to } if from == partition => {
                (Kind::Cut, format!("renames its replica to {to}"))
            }
            Fact::Lost { path, from: None } if is_segment(path) => {
                (Kind::Damage, format!("loses the file {path}"))
            }
            Fact::Lost { path, from: Some(from) } if is_segment(path) => {
                (Kind::Damage, format!("loses {path} from byte {from} on"))
            }
            _ => return None,
        };
        Some(Step::of(entry, kind, what))
    };
    journal
        .iter()
        .filter(|entry| is_broker(entry) && node.is_none_or(|node| node == entry.node))
        .filter_map(step)
        .collect()
}

/// A committed change of a partition.
pub(super) struct Decision<'a> {
    pub(super) before: Option<&'a PartitionImage>,
    pub(super) after: &'a PartitionImage,
    pub(super) step: Step,
}

impl Decision<'_> {
    pub(super) fn is_election(&self) -> bool {
        self.after.leader.is_some() && self.before.is_some_and(|before| before.leader != self.after.leader)
    }
}

/// Whether a broker leads a partition, is in sync, and is eligible.
fn roles(partition: &PartitionImage, broker: i32) -> [bool; 3] {
    let leads = partition.leader.is_some_and(|leader| leader.0 == broker);
    [leads, partition.in_sync.contains(&broker), partition.eligible.contains(&broker)]
}

/// The controller's decisions about a partition.
pub(super) fn decisions<'a>(journal: &'a [Entry], name: &str) -> Vec<Decision<'a>> {
    let decision = |entry: &'a Entry| {
        let Fact::Decided { partition, before, after, cause } = &entry.fact else { return None };
        let leader = match (after.leader, before) {
            (None, _) => "no broker leads".to_owned(),
            (Some(node), Some(before)) if before.leader != after.leader => {
                let how = match [&before.in_sync, &before.eligible].map(|set| set.contains(&node.0)) {
                    [true, _] => "",
                    [_, true] => " as eligible",
                    _ => " though it was neither in sync nor eligible",
                };
                format!("b{node} is elected{how}")
            }
            (Some(node), _) => format!("b{node} leads"),
        };
        let mut what = format!(
            "decides as the controller: {leader} in epoch {}, in sync {:?}",
            after.leader_epoch, after.in_sync
        );
        for (set, nodes) in
            [("eligible", &after.eligible), ("damaged", &after.damaged), ("adding", &after.adding)]
        {
            what.extend((!nodes.is_empty()).then(|| format!(", {set} {nodes:?}")));
        }
        if let Some(cause) = cause {
            // The journal only says that both changes were seen together.
            let broker = number_after(cause, "broker").and_then(|id| i32::try_from(id).ok());
            let is_affected = broker
                .zip(before.as_deref())
                .is_some_and(|(id, before)| roles(before, id) != roles(after, id));
            what.push_str(if is_affected { ", because " } else { ", while " });
            what.push_str(cause);
        }
        (partition == name).then(|| Decision {
            before: before.as_deref(),
            after,
            step: Step::of(entry, Kind::Decision, what),
        })
    };
    journal.iter().filter_map(decision).collect()
}

/// The cause of a partition or cluster that does not serve, if a node refuses to start or no replica may lead.
pub(super) fn outage(journal: &[Entry], partition: Option<&str>, until: Duration) -> Option<Cause> {
    let journal = &journal[..journal.partition_point(|entry| entry.at < until)];
    let faults = faults(journal);
    let is_lasting = |step: &&Step| faults.iter().rfind(|last| last.node == step.node) == Some(*step);
    if let Some(refusal) = faults.iter().filter(|step| step.kind == Kind::Refusal).find(is_lasting) {
        let earlier = || faults.iter().filter(|step| step.node == refusal.node && step.at < refusal.at);
        let before =
            [Kind::Fault, Kind::End, Kind::Damage].map(|kind| earlier().rfind(|step| step.kind == kind));
        return Cause::new(
            format!("{} does not start any more", refusal.node),
            before.into_iter().flatten().chain([refusal]).cloned(),
        );
    }
    let last = decisions(journal, partition?).pop().filter(|last| last.after.leader.is_none())?;
    Cause::new("the controller has elected no leader since its last decision", [last.step])
}

/// The cause of damage to a partition on a node, if a power loss has followed the rename of a file whose contents were not synced.
pub(super) fn unsynced_rename(journal: &[Entry], partition: &str, node: &str) -> Option<Cause> {
    let mut unsynced = std::collections::BTreeSet::<&str>::new();
    // The segments that such a file has replaced, and that no sync has covered since.
    let mut renamed = Vec::<(&str, Step)>::new();
    for entry in journal.iter().filter(|entry| &*entry.node == node) {
        match &entry.fact {
            Fact::Wrote { path, .. } if parent(path) == partition => _ = unsynced.insert(path),
            Fact::Synced { paths, has_failed: false, .. } => {
                paths.iter().for_each(|path| _ = unsynced.remove(&**path));
                renamed.retain(|(segment, _)| !paths.iter().any(|path| **path == **segment));
            }
            Fact::Renamed { from, to } if unsynced.remove(from.as_str()) && to.ends_with(".log") => {
                renamed.push((to.as_str(), Step::of(entry, Kind::Disk, format!("renames {from} to {to}"))));
            }
            Fact::Crashed(Crash::Power) if !renamed.is_empty() => {
                let rename = renamed.pop().map(|(_, step)| step);
                let steps = rename.into_iter().chain(crash(entry, final_restart(journal)));
                return Cause::new("a segment was replaced by a file whose contents were not synced", steps);
            }
            _ => {}
        }
    }
    None
}
