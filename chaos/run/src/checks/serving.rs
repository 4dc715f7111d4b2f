//! Checks that the whole cluster serves again within a time limit after the last fault.

use std::time::Duration;

use ottla_broker::{Running, inspect::ReplicaState};
use ottla_core::{
    controller::PartitionImage,
    types::{NodeId, PartitionIndex, Uuid},
};

use super::{Checker, health};
use crate::{cluster::Cluster, workloads::producers::stuck};

/// The time that a cluster has after the last fault to serve everything again.
pub(crate) const HEAL: Duration = Duration::from_secs(60);

/// Describes the state of a partition and of its replicas.
fn describe(p: &PartitionImage, states: &[(usize, ReplicaState)]) -> String {
    let mut words = p.leader.map_or("has no leader".to_owned(), |leader| format!("is led by b{leader}"));
    words += &format!(" in epoch {}, with {:?} of {:?} in sync", p.leader_epoch, p.in_sync, p.replicas);
    let lists = [
        ("eligible", &p.eligible),
        ("damaged", &p.damaged),
        ("being added", &p.adding),
        ("being removed", &p.removing),
    ];
    for (what, nodes) in lists.into_iter().filter(|(_, nodes)| !nodes.is_empty()) {
        words += &format!(", {nodes:?} {what}");
    }
    for (node, state) in states {
        words += &format!(", b{node} ends at {} in epoch {}", state.log_end, state.epoch);
    }
    words
}

impl Checker<'_> {
    /// A partition's replicas, by their nodes.
    fn states_of(&self, cluster: &Cluster<'_>, topic: Uuid, index: i32) -> Vec<(usize, ReplicaState)> {
        let mut states = Vec::new();
        for (node, own) in cluster.nodes[..=self.plan.nodes].iter().enumerate().skip(1) {
            let served = own.served.lock();
            let all = served.as_ref().map_or_else(Vec::new, Running::replicas);
            states.extend(
                all.into_iter()
                    .filter(|s| (s.topic_id, s.index) == (topic, PartitionIndex(index)))
                    .map(|s| (node, s)),
            );
        }
        states
    }

    /// Returns the reasons why the cluster does not serve everything yet.
    pub(crate) fn missing(&self, cluster: &Cluster<'_>, marks: &[usize]) -> Vec<String> {
        let mut missing = Vec::new();
        let mut views = Vec::new();
        for node in cluster.members() {
            match &*cluster.nodes[node].served.lock() {
                Some(running) => views.push(running.quorum()),
                None => missing.push(format!("node {node} does not serve")),
            }
        }
        let Some(newest) = views.iter().max_by_key(|view| view.replayed) else { return missing };
        for view in &views {
            if self.plan.is_controller(view.replica.node.0 as usize)
                && !newest.members.voters.has(view.replica)
            {
                missing.push(format!("b{} is no voter with its present disk", view.replica.node));
            }
        }
        for node in 1..=self.plan.nodes {
            let id = NodeId(node as i32);
            let is_member = cluster.is_member(node);
            if newest.image.broker(id).is_some() && !(is_member && self.plan.brokers().contains(&node)) {
                missing.push(format!("b{node} is registered, and is not one of the cluster's brokers"));
            }
            if newest.members.voters.get(id).is_some() && !(is_member && self.plan.is_controller(node)) {
                missing.push(format!("b{node} is a voter, and is not one of the cluster's controllers"));
            }
        }
        for topic in newest.image.topics() {
            for (index, p) in topic.partitions.iter().enumerate() {
                let is_moving = !p.adding.is_empty() || !p.removing.is_empty();
                let is_preferred = p.leader.map(|leader| leader.0) == p.replicas.first().copied();
                let is_led = p.leader.is_some() && (is_preferred || HEAL.as_secs() < self.plan.rebalance_s);
                if !is_led || p.in_sync.len() < p.replicas.len() || is_moving {
                    let states = self.states_of(cluster, topic.id, index as i32);
                    missing.push(format!("{}-{index} {}", topic.name, describe(p, &states)));
                }
            }
        }
        missing.extend(stuck(&self.clients.histories, marks));
        let (disagreements, failures): (Vec<_>, Vec<_>) = health::failures(&newest.image)
            .into_iter()
            .partition(|failure| failure.id == "retention-differs");
        // A plan may leave a clock wrong.
        let odd_clocks = health::odd_clocks(self.world, &newest.image);
        let unexplained = failures
            .iter()
            .filter(|failure| failure.id != "clock-wrong" || !odd_clocks.contains(&failure.subject));
        missing.extend(unexplained.map(|failure| format!("health says that {}", failure.cause)));
        // Health must name the broker whose configuration has a different retention setting, and no other.
        let odd_line = self.plan.defaults.and_then(|defaults| defaults.retention_line(true));
        let expected = Vec::from_iter(odd_line.map(|_| format!("broker {}", self.plan.nodes)));
        let named = Vec::from_iter(disagreements.into_iter().map(|condition| condition.subject));
        if self.plan.defaults.is_some() && named != expected {
            missing
                .push(format!("health names {named:?} for their retention settings, and not {expected:?}"));
        }
        missing
    }
}
