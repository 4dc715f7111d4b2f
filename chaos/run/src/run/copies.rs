//! Copies of nodes that are started beside them, as a backup is that somebody tries out: the cluster must refuse them.

use ottla_broker::Broker;
use ottla_core::{env::Env, types::NodeId};
use ottla_sim::Crash;

use super::{Run, config_at, name};

/// With a shorter session, or where links lose segments, a node may seem gone that is not.
const SESSION_MIN_MS: u64 = 3_000;

/// The machine of a node's copy.
fn copy_name(node: usize) -> String {
    format!("x{node}")
}

impl Run<'_> {
    /// Starts copies of nodes, as their disks are now, at other addresses; the copies name each other as
    /// voters. No copy starts while anything is wrong with a node: a copy of a node that is away is that node
    /// with an old disk.
    pub(super) async fn start_copies(&mut self, nodes: &[usize]) {
        if !self.is_calm() {
            return self.soften();
        }
        for &node in nodes {
            let (world, copy) = (self.world, copy_name(node));
            world.put_disks(&copy, world.copy_disks(&name(node)));
            let host = |other: usize| if nodes.contains(&other) { copy_name(other) } else { name(other) };
            let (env, config) = (world.boot(&copy), config_at(self.plan, node, host));
            self.outages.copied.insert(node);
            world.spawn(&copy, async move {
                let started = Broker::start(env.clone(), config).await;
                env.trace(format_args!("a copy of node {node} serves: {}", started.is_ok()));
                // A refused copy ends by itself; a copy that serves does so until it is ended.
                if started.is_ok() {
                    std::future::pending::<()>().await;
                }
            });
        }
    }

    /// Ends all copies.
    pub(super) async fn end_copies(&mut self) {
        for node in std::mem::take(&mut self.outages.copied) {
            self.world.crash(&copy_name(node), Crash::Process).await;
        }
    }

    /// Whether every node is up, serves, and hears the others.
    pub(super) fn is_calm(&self) -> bool {
        let is_well = |node: usize| {
            let serves = self.nodes[node].served.lock().expect(crate::NO_PANIC).is_some();
            serves && self.nodes[node].downs == 0 && !self.outages.held.contains(&node)
        };
        (1..=self.plan.nodes).all(is_well)
            && self.outages.blocks.values().all(|count| *count == 0)
            && self.outages.copied.is_empty()
            && !self.monitor.watch().aims.is_armed(self.world.elapsed())
            && self.losses.failing.is_empty()
            && SESSION_MIN_MS <= self.plan.session_ms
            && self.plan.lost_one_in == 0
    }

    /// APART: the cluster reaches no node at the address of its copy.
    pub(super) fn check_copies(&self) -> Result<(), String> {
        if self.outages.copied.is_empty() {
            return Ok(());
        }
        let views = self.quorum();
        let Some((_, newest)) = views.iter().max_by_key(|(_, view)| view.replayed) else { return Ok(()) };
        for &node in &self.outages.copied {
            let Some(broker) = newest.image.broker(NodeId(node as i32)) else { continue };
            if let Some(at) = broker.endpoints.iter().find(|endpoint| endpoint.host == copy_name(node)) {
                return Err(format!(
                    "APART: a copy of node {node} took its place in the cluster, at {}:{}",
                    at.host, at.port
                ));
            }
        }
        Ok(())
    }
}
