//! Generates the cores of a plan's machines, and the frozen disks that block them.

use ottla_sim::draw::Draws;

use super::{Event, Fault, Plan};

/// Longer than the time in which the cluster must work around a blocked node.
const LONG_MS: u64 = 10_000;

impl Plan {
    pub(super) fn with_frozen_disks(mut self) -> Plan {
        let draw = &mut Draws::new(self.seed).stream("frozen disks", 0);
        self.machine.cores = draw.range(1, 4) as usize;
        // Half of the freezes strike the active controller.
        let node = if draw.below(2) == 0 { 0 } else { draw.range(1, self.nodes as u64) as usize };
        let can_fail_over = self.voters() >= 3 && self.replicas() >= 3;
        if draw.below(8) == 0 && can_fail_over && self.tiering.is_none() && self.queue.is_none() {
            // The defaults of production, so that no short session hides a slow detection.
            self.session_ms = 9_000;
            self.settings.push(("ottla.disk.stall.ms".into(), "2000".into()));
            self.hold = None;
            self.operator.clear();
            self.erratic.sticky_producers = false;
            let fault = Fault::FrozenDisk { node, for_ms: LONG_MS };
            self.events = vec![Event { at_ms: draw.range(4_000, 5_000), fault }];
        } else if draw.below(8) == 0 && self.events.len() > 1 && !self.erratic.sticky_producers {
            let at_ms = draw.range(1_500, 1_000 * self.seconds - 1_500);
            let fault = Fault::FrozenDisk { node, for_ms: draw.range(100, 5_000) };
            let place = self.events.partition_point(|event| event.at_ms <= at_ms);
            self.events.insert(place, Event { at_ms, fault });
        }
        self
    }
}
