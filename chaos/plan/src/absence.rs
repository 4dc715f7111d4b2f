//! Starts a plan with an absence: a replica returns with its old log after compaction has removed tombstones
//! that it never saw.
//!
//! Random operator steps hardly ever reach this state. Tombstones are retained while any replica is out of
//! sync, a backup is restored only in a healthy cluster, and a later record with the same key hides a missed
//! tombstone.

use ottla_sim::draw::{Draws, Stream};

use super::{OperatorStep, Plan, SharedPlan, operator::invalidates_backups};

const TOMBSTONE_MS: u64 = 1_000;
/// Enough time for a key to be deleted, its segment to roll, and two compactions to pass its tombstone.
const ABSENCE_MS: u64 = TOMBSTONE_MS + 5_000;
/// The operator begins after 1.5 s, and a broker takes a second to stop.
const START_AND_STOP_MS: u64 = 2_500;
/// The number of the node that is backed up. Four nodes are the smallest cluster with a non-voter beside
/// three voters.
const BACKUP_NODE: usize = 4;

impl Plan {
    /// Adds an absence to half of the plans that have an operator, and whose shared topic may be changed.
    pub(super) fn with_absence_by_chance(self) -> Plan {
        let draw = &mut Draws::new(self.seed).stream("absence", 0);
        let is_plain = self.queue.is_none() && self.tiering.is_none() && self.defaults.is_none();
        let is_chosen = draw.below(2) == 0 && is_plain && !self.operator.is_empty();
        if is_chosen { self.with_absence(draw) } else { self }
    }

    /// Adds an absence. The plan's faults and other steps are moved after it, so that they overlap with the
    /// rebuild of the replica.
    fn with_absence(mut self, draw: &mut Stream) -> Plan {
        let shared = self.shared.unwrap_or(SharedPlan { every_ms: 80, ..SharedPlan::default() });
        self.shared = Some(SharedPlan {
            deletes_keys: true,
            every_ms: shared.every_ms.max(self.latency_ms),
            compact: true,
            segment_ms: shared.segment_ms.min(500),
            retained_ms: 0,
            retained_bytes: 0,
            tombstone_ms: TOMBSTONE_MS,
            compaction_lag_ms: 0,
            ..shared
        });
        self.min_in_sync = self.min_in_sync.max(2);
        let wait_ms = draw.range(1_000, 2_000);
        let for_ms = ABSENCE_MS + draw.below(1_000);
        let step = if draw.below(2) == 0 {
            self.replicas = self.replicas.max(3);
            // The first node may be the only voter.
            OperatorStep::MoveAndBack { node: draw.range(2, 3) as usize, for_ms }
        } else {
            // With three replicas, the topic would usually be placed on the voters, because they register
            // first.
            self.nodes = self.nodes.max(BACKUP_NODE);
            self.replicas = self.replicas.max(BACKUP_NODE);
            self.voters = BACKUP_NODE - 1;
            self.events.retain(|event| !invalidates_backups(event.fault));
            OperatorStep::BackUpAndRestore {
                node: BACKUP_NODE,
                for_ms,
                starts_first: draw.below(2) == 0,
                keeps_running: false,
            }
        };
        self.operator.retain(|other| {
            !matches!(other, OperatorStep::MoveAndBack { .. } | OperatorStep::BackUpAndRestore { .. })
        });
        self.operator.splice(..0, [OperatorStep::Wait { for_ms: wait_ms }, step]);

        // Few faults begin in a plan's first second.
        let delay_s = (START_AND_STOP_MS + wait_ms + for_ms).div_ceil(1_000) - 1;
        self.seconds += delay_s;
        for event in &mut self.events {
            event.at_ms += 1_000 * delay_s;
        }
        if let Some(hold) = &mut self.hold {
            hold.at_ms += 1_000 * delay_s;
        }
        self.without_misfits()
    }
}
