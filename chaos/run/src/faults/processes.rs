//! Starts and stops the processes of a run's brokers.

use std::{sync::atomic::Ordering, time::Duration};

use ottla_broker::Running;
use ottla_sim::Crash;

use super::Nemesis;
use crate::common::{hosts::name, spent};

/// How long the supervisor waits before it restarts a process whose disk has failed. Short disk faults last
/// one second.
const RESTART_AFTER: Duration = Duration::from_secs(2);

impl Nemesis<'_, '_> {
    /// Restarts the processes that have exited, as a process supervisor would.
    pub(crate) async fn restart_exited(&mut self) {
        for node in 1..=self.plan.nodes {
            if self.cluster.nodes[node].served.lock().is_some() {
                self.faults.losses.refusals.entry(node).and_modify(|refusals| *refusals = 0);
            }
            let has_lost =
                self.cluster.nodes[node].served.lock().as_ref().is_some_and(Running::has_lost_metadata);
            let since = self.cluster.nodes[node].ended.unwrap_or(self.world.elapsed());
            self.cluster.nodes[node].ended = has_lost.then_some(since);
            // A restart does not repair a disk, so wait until a short fault has ended.
            let is_due = has_lost && RESTART_AFTER <= self.world.elapsed() - since;
            if is_due {
                self.cluster.nodes[node].refused.store(true, Ordering::Relaxed);
            }
            if self.cluster.nodes[node].refused.swap(false, Ordering::Relaxed)
                && self.world.is_up(&name(node))
            {
                self.world.remark(&name(node), format_args!("supervisor: starts the ended process again"));
                self.down(node, Crash::Process).await;
                self.replace_if_refused(node);
                self.cluster.boot(node);
            }
        }
    }

    pub(crate) async fn down(&mut self, node: usize, how: Crash) {
        if how == Crash::Power {
            let before = spent::now();
            self.checker.recover_images(self.cluster, node).await;
            self.checker.spent.images += spent::now() - before;
        }
        let running = self.cluster.nodes[node].served.lock().take();
        if let Some(running) = &running {
            self.cluster.groups += running.group_stats();
        }
        if self.world.is_up(&name(node)) {
            self.world.crash(&name(node), how).await;
        }
        self.cluster.outages.abandon_syncs(node, self.world.elapsed());
        self.damage_journal_block(node);
        self.checker.watch.lock().excuses.disks.process_ended(node);
        self.set_disk_faults(node, self.faults.losses.failing.get(&node).copied().unwrap_or_default());
    }
}
