//! Generates the cores of a plan's machines, and the frozen disks that block them.

use ottla_sim::draw::Draws;

use super::{ErraticPlan, Event, Fault, Plan};

/// The duration of a long freeze. It exceeds the deadline by which the cluster must work around a blocked
/// node.
const LONG_MS: u64 = 10_000;
/// The latest start of a long freeze.
const LATEST_MS: u64 = 5_000;

impl Plan {
    pub(super) fn with_frozen_disks(mut self) -> Plan {
        let draw = &mut Draws::new(self.seed).stream("frozen disks", 0);
        self.machine.cores = draw.range(1, 4) as usize;
        // Half of the freezes hit the active controller.
        let node = if draw.below(2) == 0 { 0 } else { draw.range(1, self.nodes as u64) as usize };
        if draw.below(8) == 0 && self.can_fail_over() && self.tiering.is_none() && self.queue.is_none() {
            // Use the production defaults, so that a short session timeout does not hide slow detection.
            self.session_ms = 9_000;
            self.settings.push(("ottla.disk.stall.ms".into(), "2000".into()));
            self.hold = None;
            self.operator.clear();
            self.erratic.sticky_producers = false;
            let is_quiet = Draws::new(self.seed).stream("quiet freeze", 0).below(3) != 0;
            let fault = Fault::FrozenDisk { node: if is_quiet { 0 } else { node }, for_ms: LONG_MS };
            self.events = vec![Event::at(draw.range(4_000, LATEST_MS), fault)];
            if is_quiet {
                self.keep_some_cores_running();
            }
        } else if draw.below(8) == 0 && self.events.len() > 1 && !self.erratic.sticky_producers {
            let at_ms = draw.range(1_500, 1_000 * self.seconds - 1_500);
            let fault = Fault::FrozenDisk { node, for_ms: draw.range(100, 5_000) };
            let place = self.events.partition_point(|event| event.at_ms <= at_ms);
            self.events.insert(place, Event::at(at_ms, fault));
        }
        self
    }

    /// Whether another controller and another leader can take over from any one node.
    pub(super) fn can_fail_over(&self) -> bool {
        self.voters() >= 3 && self.replicas() >= 3
    }

    /// Keeps only the producers among the clients. Under more load, a frozen disk blocks all cores at once, and the node
    /// merely looks dead.
    fn keep_some_cores_running(&mut self) {
        self.machine.cores = self.machine.cores.max(2);
        self.members.clear();
        self.shared = None;
        self.erratic = ErraticPlan::default();
        (self.readers, self.auditors, self.images) = (0, 0, 0);
        (self.transactional, self.zombies) = (0, 0);
        // The deadline for a blocked node applies only over fast links, and only until the faults end.
        (self.latency_ms, self.lost_one_in) = (1, 0);
        self.seconds = (LATEST_MS + LONG_MS).div_ceil(1_000);
    }
}
