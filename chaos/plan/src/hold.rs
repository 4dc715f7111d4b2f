//! The part of a plan that suspends a long operation half-way. Simulated logs are tiny, so the operation
//! would otherwise finish before any fault could overlap with it.

use ottla_sim::draw::Draws;
use serde::{Deserialize, Serialize};

use super::{Plan, faults::pick, section::Section};

/// An operation that is held, and what happens meanwhile.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldPlan {
    /// The kind of operation.
    pub operation: LongOperation,
    /// Operations are held from this time on, one after the other.
    pub at_ms: u64,
    /// How long each operation is held.
    pub for_ms: u64,
    /// How many operations are held.
    pub times: u64,
    /// What happens during each hold.
    pub meanwhile: Meanwhile,
}

/// An operation that takes long in production.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LongOperation {
    /// Compaction reads a log.
    Compaction,
    /// Compaction puts a new segment in place.
    Replacement,
    /// A checkpoint syncs its logs.
    Checkpoint,
    /// A follower truncates its log.
    Truncation,
    /// A node installs its leader's snapshot of the metadata.
    Snapshot,
    /// A replica moves to another log directory.
    Move,
    /// A leader uploads segments.
    Upload,
    /// A replica deletes uploaded segments from its disk.
    LocalRetention,
    /// A follower restarts its log after the uploaded records.
    RemoteRestart,
    /// A share group's state is initialized, reset or deleted.
    ShareState,
}

/// What happens while an operation is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Meanwhile {
    /// Clients, retention and the plan's faults go on.
    Nothing,
    /// The node's process crashes.
    Crash,
    /// The node loses power.
    Power,
    /// The node is cut off from the others, so that leaders change.
    Cut,
    /// An operator removes records.
    Trim,
    /// An operator reassigns partitions.
    Reassign,
}

impl LongOperation {
    /// The name that the broker passes to `Env::race` half-way through the operation.
    pub fn race_point(self) -> &'static str {
        match self {
            LongOperation::Compaction => "a compaction is under way",
            LongOperation::Replacement => "a compacted segment is durable, and not in use",
            LongOperation::Checkpoint => "a checkpoint is under way",
            LongOperation::Truncation => "a truncation is prepared, and not done",
            LongOperation::Snapshot => "the leader's snapshot is durable, and not installed",
            LongOperation::Move => "a replica is partly copied",
            LongOperation::Upload => "segments are uploaded, and not committed",
            LongOperation::LocalRetention => "the local start is durable, and its segments are not deleted",
            LongOperation::RemoteRestart => "the local start is durable, and the log has not restarted",
            LongOperation::ShareState => {
                "a share group's state has changed, and its coordinator does not know"
            }
        }
    }
}

impl Default for HoldPlan {
    fn default() -> HoldPlan {
        HoldPlan {
            operation: LongOperation::Compaction,
            at_ms: 0,
            for_ms: 1_000,
            times: 1,
            meanwhile: Meanwhile::Nothing,
        }
    }
}

impl Section for HoldPlan {
    const NAME: &'static str = "hold";
    const NOUN: &'static str = "a hold";
    const ALWAYS_LISTED: &'static str = "operation";
}

impl Plan {
    /// Gives a hold to half of the plans.
    pub(super) fn with_hold_by_chance(self) -> Plan {
        if Draws::new(self.seed).stream("has hold", 0).below(2) == 0 { self.with_hold() } else { self }
    }

    pub(super) fn with_hold(mut self) -> Plan {
        use LongOperation::{
            Checkpoint, Compaction, LocalRetention, RemoteRestart, Replacement, ShareState, Snapshot,
            Truncation, Upload,
        };
        use Meanwhile::{Crash, Cut, Nothing, Power, Reassign, Trim};
        let draw = &mut Draws::new(self.seed).stream("hold", 0);
        let operations: &[_] = match self.nodes {
            _ if self.tiering.is_some() => &[Upload, Upload, LocalRetention, RemoteRestart],
            _ if self.queue.is_some() => &[ShareState, Compaction, Replacement],
            1 => &[Compaction, Replacement, Checkpoint],
            _ => &[Compaction, Compaction, Replacement, Replacement, Checkpoint, Truncation, Snapshot],
        };
        self.hold = Some(HoldPlan {
            operation: pick(draw, operations),
            at_ms: draw.below(500 * self.seconds + 1),
            for_ms: draw.range(300, 3_000),
            times: draw.range(1, 3),
            meanwhile: pick(draw, &[Nothing, Crash, Power, Cut, Trim, Trim, Reassign]),
        });
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_hundred_seeds_have_every_section() {
        for from in [0, 100, 1_000, 1 << 40] {
            let plans: Vec<_> = (from..from + 100).map(Plan::from_seed).collect();
            assert!(plans.iter().any(|plan| plan.queue.is_some()));
            assert!(plans.iter().any(|plan| plan.tiering.is_some() && plan.hold.is_some()));
            assert!(plans.iter().any(|plan| plan.machine.descriptors > 0));
        }
    }

    #[test]
    fn a_hold_is_set_by_its_fields() {
        let plan = Plan::short(3).with([("hold.operation", "Upload")]).unwrap();
        assert_eq!(plan.hold.unwrap().operation, LongOperation::Upload);
        assert!(plan.settings.is_empty());
        assert!(plan.with([("hold.for_ms", "60000")]).unwrap_err().contains("hold.for_ms"));
    }
}
