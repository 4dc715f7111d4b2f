//! Clones of nodes that run beside the originals, as when somebody tries out a backup. The cluster must
//! refuse them.

use ottla_broker::Broker;
use ottla_core::env::Env;
use ottla_sim::{Crash, World};

use super::Nemesis;
use crate::common::{
    hosts::{copy_name, name},
    settings::config_at,
};

/// The shortest session timeout with which clones start. With a shorter one, or with packet loss, a live node
/// may appear to be down.
const SESSION_MIN_MS: u64 = 3_000;

impl Nemesis<'_, '_> {
    /// Starts clones of `nodes` at other addresses, from copies of their current disks. The clones list each
    /// other as voters.
    ///
    /// No clone starts while any node is unhealthy, because a clone of an absent node cannot be distinguished
    /// from that node with an old disk.
    pub(crate) async fn start_copies(&mut self, nodes: &[usize]) {
        if !self.is_calm() || !nodes.iter().all(|node| self.cluster.is_member(*node)) {
            return self.soften();
        }
        for &node in nodes {
            let (world, copy) = (self.world, copy_name(node));
            let make = if self.plan.machine.copies_files { World::copy_files } else { World::copy_disks };
            world.put_disks(&copy, make(world, &name(node)));
            let host = |other: usize| if nodes.contains(&other) { copy_name(other) } else { name(other) };
            let (env, config) = (world.boot(&copy), config_at(self.plan, node, host));
            self.cluster.outages.copied.insert(node);
            world.spawn(&copy, async move {
                let started = Broker::start(env.clone(), config).await;
                env.trace(format_args!("a copy of node {node} serves: {}", started.is_ok()));
                // A refused clone exits by itself. One that serves keeps running until `end_copies` stops it.
                if started.is_ok() {
                    std::future::pending::<()>().await;
                }
            });
        }
    }

    /// Stops all clones.
    pub(crate) async fn end_copies(&mut self) {
        for node in std::mem::take(&mut self.cluster.outages.copied) {
            self.world.crash(&copy_name(node), Crash::Process).await;
        }
    }

    /// Whether every member is up, serves, and can reach the others, with no fault that could make it appear
    /// to be down.
    pub(crate) fn is_calm(&self) -> bool {
        let is_well = |node: usize| {
            let serves = self.cluster.nodes[node].served.lock().is_some();
            serves && self.cluster.nodes[node].downs == 0 && !self.cluster.outages.held.contains(&node)
        };
        self.cluster.members().into_iter().all(is_well)
            && !self.cluster.is_changing_voters()
            && self.cluster.outages.blocks.values().all(|count| *count == 0)
            && self.cluster.outages.copied.is_empty()
            && !self.faults.aims.lock().is_armed(self.world.elapsed())
            && self.faults.losses.failing.is_empty()
            && self.world.elapsed() >= self.cluster.outages.freezes_end
            && SESSION_MIN_MS <= self.plan.session_ms
            && self.plan.lost_one_in == 0
    }
}
