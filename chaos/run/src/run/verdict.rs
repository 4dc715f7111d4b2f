//! The result of a run, and the order of its violations.

use std::{collections::BTreeMap, time::Duration};

use ottla_broker::GroupStats;
use ottla_chaos_check::Violation;
use ottla_core::situations::Reached;
use ottla_sim::world::Counts;

use crate::{
    check::Misplaced, checks::excused::Excused, common::spent::Spent, excuses::PROBE_PREFIX,
    workloads::group::check::Seen,
};

/// The result of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// The most severe violation, if there is one.
    pub violation: Option<Violation>,
    /// The first violation of each kind, the most severe first. A broken invariant ends a run.
    pub violations: Vec<Violation>,
    /// A failed assertion ended the run before its records were checked.
    pub has_panicked: bool,
    /// The trace's hash.
    pub trace_hash: u64,
    /// The number of events in the trace.
    pub events: u64,
    /// The number of events in the trace before the faults ended.
    pub events_under_load: u64,
    /// The number of acknowledged records.
    pub acknowledged: u64,
    /// The longest time in which a producer got no acknowledgement.
    pub silence: Duration,
    /// When the last producer got its first acknowledgement; `None` if one never did.
    pub served_at: Option<Duration>,
    /// Records that are duplicated or reordered, whether or not their producer is idempotent.
    pub misplaced: Misplaced,
    /// The number of records that readers, group members and queue workers received.
    pub read: u64,
    /// Simulated time, without the leaps of an idle week.
    pub simulated: Duration,
    /// Counts of the world's faults and their effects.
    pub counts: Counts,
    /// Counts from the group's coordinators.
    pub groups: GroupStats,
    /// Counts from the history of the group's members.
    pub seen: Seen,
    /// The nodes that aimed faults hit, in time order.
    pub hit: Vec<usize>,
    /// Descriptions of the faults that found no target.
    pub missed: Vec<String>,
    /// The number of faults that were weakened because no guarantee covers them (under the oracle `Promise`).
    pub softened: u64,
    /// The operator's steps and the idle week, if they were skipped or not completed, each with the reason.
    pub incomplete: Vec<String>,
    /// The coverage probes that the code under test has reached, by the faults active at the time
    /// ([`super::FAULT_NAMES`]).
    pub reached: Reached,
    /// The finer coverage probes that the run has reached, each with the first time.
    pub probes: BTreeMap<String, Duration>,
    /// How long the run's faults have relaxed checks.
    pub excused: Excused,
    /// The logs whose model was dropped, because the observed writes did not show what was committed. From
    /// then on, only the history checks and the invariants covered them.
    pub unmodelled: Vec<String>,
    /// The real time that the run took, by activity.
    pub spent: Spent,
    /// The last lines of the trace.
    pub trace: Vec<String>,
}

impl Verdict {
    /// Describes the checks that the run has relaxed. All others were enforced throughout.
    pub fn relaxed(&self) -> impl Iterator<Item = &str> {
        self.probes.keys().filter_map(|probe| probe.strip_prefix(PROBE_PREFIX))
    }

    /// The id of the violation: the name of an anomaly or an invariant, or `PANIC`.
    pub fn id(&self) -> Option<&str> {
        self.violation.as_ref().map(Violation::id)
    }

    /// Fails a run in which a fault has missed. Such a run says nothing about the scenario that its author meant.
    pub fn require_faults(&mut self) {
        if !self.missed.is_empty() {
            self.violations.push(format!("FAULT MISSED: {}", self.missed.join("; ")).into());
            self.violation = self.violations.first().cloned();
        }
    }
}

/// Whether a violation begins with the id of an invariant, such as `REPL-5`.
pub fn is_invariant(violation: &str) -> bool {
    let id = violation.split(':').next().unwrap_or_default();
    id.contains('-') && id.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '-')
}

/// Whether a violation says only that something did not happen in time.
pub(super) fn is_late(violation: &str) -> bool {
    matches!(violation.split(':').next(), Some("UNREADABLE" | "STUCK" | "UNSTABLE" | "UNSERVED"))
}

/// Ranks a violation, the most severe first: a broken invariant, which causes the others; a loss; a wrong
/// record; a missed deadline.
pub(super) fn severity_rank(violation: &str) -> usize {
    match violation.split(':').next().unwrap_or_default() {
        _ if is_invariant(violation) => 0,
        "LOST" | "READ AND LOST" | "CHANGED" | "REMOVED" | "COMMIT LOST" | "TORN" | "MISSED" | "SKIPPED" => 1,
        "UNPROCESSED" | "RETURNED" => 1,
        _ if is_late(violation) => 3,
        _ => 2,
    }
}
