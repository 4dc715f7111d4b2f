//! Postpones a fault that would otherwise find no target or be weakened.

use std::time::Duration;

use ottla_sim::Crash;

use super::{Nemesis, action::Action, rot::is_harmless};
use crate::plan::{Fault, Flush, Harm, Operations, Oracle, Who};

/// The longest time that a fault is postponed. It is retried after each `PAUSE`.
const WAIT_MAX: Duration = Duration::from_secs(4);
const PAUSE: Duration = Duration::from_millis(100);

impl Nemesis<'_, '_> {
    /// Begins a fault that was planned for the time `planned`, or tries again a little later.
    pub(crate) fn try_fault(&mut self, fault: Fault, planned: Duration) {
        let now = self.world.elapsed();
        let last = (planned + WAIT_MAX).min(Duration::from_secs(self.plan.seconds));
        if now < last && !self.can_strike(fault) {
            return self.schedule(now + PAUSE, Action::Try(fault, planned));
        }
        self.inject(now.as_millis() as u64, fault);
    }

    fn can_strike(&self, fault: Fault) -> bool {
        // Waiting does not help a cluster that never survives the loss of a disk.
        let can_lose = self.plan.oracle == Oracle::Everything
            || !self.survives_a_lost_disk()
            || self.tolerates_data_loss();
        let keeps_cache = self.plan.flush == Flush::Each;
        match fault {
            Fault::At { who, harm, .. } => {
                self.cluster.find(who).is_some()
                    && (can_lose || harm != Harm::Disk && (harm != Harm::Power || keeps_cache))
            }
            Fault::Rot { node, partition } | Fault::BadSector { node, partition } => {
                can_lose && self.oldest_segment(node, partition).is_some()
            }
            Fault::Corrupt { node, file, damage, .. } => {
                (can_lose || is_harmless(file, damage)) && !self.damageable(node, file).is_empty()
            }
            Fault::Down { how: Crash::Process, .. }
            | Fault::FailingDisk { fails: Operations::Writes, .. } => true,
            Fault::Down { .. } | Fault::FailingDisk { fails: Operations::Syncs, .. } => {
                can_lose || keeps_cache
            }
            Fault::Copy { .. } => self.is_calm(),
            Fault::SplitVote { .. } => self.cluster.find(Who::Controller).is_some(),
            _ => can_lose,
        }
    }
}
