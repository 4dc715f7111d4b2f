//! What brokers decide while they recover their logs.

use ottla_core::env::disk::parent;

use super::{
    nodes::{final_restart, is_named},
    step::{Cause, Kind, Step},
};
use crate::{
    journal::{Entry, Fact},
    plan::File,
};

/// The line that a broker logs when it has recovered a log directory.
const RECOVERED: &str = "logs opened";

/// Whether a node's recovery is over with this fact. A node without logs only begins to serve.
pub(super) fn is_end(fact: &Fact) -> bool {
    matches!(fact, Fact::Serves) || matches!(fact, Fact::Informed(text) if text.starts_with(RECOVERED))
}

/// The decisions about a partition in each recovery after a crash, and the end of that recovery.
pub(super) fn steps(journal: &[Entry], partition: &str) -> Vec<Step> {
    let (mut recovering, mut steps) = (std::collections::BTreeSet::new(), Vec::new());
    let end = final_restart(journal);
    for entry in journal.iter().filter(|entry| entry.node.starts_with('b')) {
        if matches!(entry.fact, Fact::Crashed(_)) {
            recovering.insert(entry.node.as_str());
        }
        if !recovering.contains(entry.node.as_str()) {
            continue;
        }
        let is_own = |path: &str| parent(path) == partition || path == partition;
        // Indexes are rebuilt in most recoveries, and decide nothing about records.
        let matters =
            |path: &str| is_own(path) && !matches!(File::of(path), File::OffsetIndex | File::TimeIndex);
        let what = match &entry.fact {
            Fact::Informed(text) if is_end(&entry.fact) => {
                recovering.remove(entry.node.as_str());
                let clean = if text.contains("clean=true") { "a clean shutdown" } else { "a crash" };
                format!("has recovered its logs, as after {clean}")
            }
            Fact::Serves => {
                recovering.remove(entry.node.as_str());
                continue;
            }
            Fact::Informed(text) if is_named(text, partition) => format!("decides in recovery: {text}"),
            Fact::Truncated { path, len } if matters(path) => {
                format!("truncates {path} to {len} bytes in recovery")
            }
            Fact::Removed(path) if matters(path) => format!("removes {path} in recovery"),
            Fact::Renamed { from, to } if matters(to) || matters(from) => {
                format!("renames {from} to {to} in recovery")
            }
            _ => continue,
        };
        steps.push(Step::of(entry, if end <= entry.at { Kind::End } else { Kind::Decision }, what));
    }
    steps
}

/// The cause of RECOVERY-1. A further image of the node's disk was recovered on the machine `image`, just before the power loss.
pub(super) fn of_image(violation: &str, journal: &[Entry], partition: &str, node: &str) -> Option<Cause> {
    let is_power_loss =
        |entry: &Entry| entry.node == node && matches!(entry.fact, Fact::Crashed(ottla_sim::Crash::Power));
    let at = journal.iter().rposition(is_power_loss)?;
    let earlier = journal[..at].iter().rposition(is_power_loss).unwrap_or(0);
    let decisions = journal[earlier..at].iter().filter(|entry| entry.node == "image").filter_map(|entry| {
        let (Fact::Logged { text, .. } | Fact::Informed(text)) = &entry.fact else { return None };
        let what = format!("decides in the recovery of a possible disk image: {text}");
        is_named(text, partition).then(|| Step::new(entry.at, node, Kind::Decision, what))
    });
    let result = violation.splitn(3, ": ").nth(2)?.split(" Unit ").next()?.trim_end_matches(", and");
    let recovery = Step::of(
        &journal[at],
        Kind::Decision,
        format!("recovers a possible image of its disk wrongly: {result}"),
    );
    Cause::new(
        "recovery does not return the durable records from all that a power loss can leave",
        decisions.chain([recovery]),
    )
}
