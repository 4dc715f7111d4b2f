//! The roles of a plan's nodes, and the nodes that its operator adds and removes.

use std::ops::RangeInclusive;

use ottla_client::messages::ApiKey;
use ottla_sim::draw::{Draws, Stream};

use super::{Fault, OddFile, OperatorStep, Plan, faults::pick};

/// A generated cluster grows to at most this many nodes, because each adds to the cost of its run.
const NODES_MAX: usize = 6;

impl Plan {
    /// How many of the first nodes are only controllers.
    pub fn dedicated(&self) -> usize {
        self.dedicated.min(self.voters()).min(self.nodes.saturating_sub(1))
    }

    /// The nodes that are brokers while they belong to the cluster.
    pub fn brokers(&self) -> RangeInclusive<usize> {
        self.dedicated() + 1..=self.nodes
    }

    /// Whether a node is a controller while it belongs to the cluster.
    pub fn is_controller(&self, node: usize) -> bool {
        let adds_voter = |step: &OperatorStep| matches!(step, OperatorStep::AddNode { votes: true, .. });
        node <= self.voters() || self.added_node() == Some(node) && self.operator.iter().any(adds_voter)
    }

    /// The node that does not run until the operator adds it.
    pub fn added_node(&self) -> Option<usize> {
        let is_added = self.operator.iter().any(|step| matches!(step, OperatorStep::AddNode { .. }));
        let is_spare = self.nodes > self.voters() && self.brokers().count() > self.replicas();
        (is_added && is_spare && self.can_change_members()).then_some(self.nodes)
    }

    /// The node that the operator tries to remove. A plan has at most one.
    pub fn removed_node(&self) -> Option<usize> {
        self.operator.iter().find_map(|step| match *step {
            OperatorStep::RemoveNode { node, .. } => self.can_remove(node).then_some(node),
            _ => None,
        })
    }

    /// Whether a cluster of `members` still meets the plan's guarantees without `node`.
    pub fn can_spare(&self, members: &[usize], node: usize) -> bool {
        let brokers = members.iter().filter(|member| self.brokers().contains(*member)).count();
        let voters = members.iter().filter(|member| self.is_controller(**member)).count();
        members.contains(&node)
            && (!self.brokers().contains(&node) || brokers > self.replicas())
            && (!self.is_controller(node) || voters > 3)
    }

    fn can_remove(&self, node: usize) -> bool {
        // A registration that arrives late registers a removed broker again, as in Kafka.
        let holds_registrations = self.events.iter().any(
            |event| matches!(event.fault, Fault::Message { api, .. } if api.0 == ApiKey::BrokerRegistration),
        );
        let all = Vec::from_iter(1..=self.nodes);
        self.can_change_members() && self.can_spare(&all, node) && !holds_registrations
    }

    /// Whether the operator may add or remove nodes. If one broker has a different settings file, its checker
    /// expects all brokers to stay registered throughout the run.
    fn can_change_members(&self) -> bool {
        let has_odd_file = self.defaults.is_some_and(|defaults| defaults.odd_file != OddFile::Same);
        self.nodes >= 3 && self.scenario.is_none() && !has_odd_file
    }

    /// Gives some plans dedicated controllers, and some operators a node to add or to remove.
    pub(super) fn with_members_by_chance(mut self) -> Plan {
        let draw = &mut Draws::new(self.seed).stream("cluster members", 0);
        let is_dedicated = draw.below(6) == 0;
        let changes_members = draw.below(3) == 0;
        if is_dedicated && self.nodes >= 3 && self.defaults.is_none() {
            self.dedicate_controllers(draw);
        }
        if changes_members && !self.operator.is_empty() && self.can_change_members() {
            self.change_members(draw);
        }
        self
    }

    /// Makes some controllers dedicated. Only a plan with an operator gets additional nodes for this, because
    /// in other plans a network partition may already list every node.
    fn dedicate_controllers(&mut self, draw: &mut Stream) {
        let nodes_max = if self.operator.is_empty() { self.nodes } else { NODES_MAX };
        let wanted = pick(draw, &[1, 3, 3]).min(self.voters());
        let dedicated = wanted.min(nodes_max - self.replicas());
        self.grow_to(dedicated + self.replicas());
        self.dedicated = dedicated;
    }

    /// Adds a node, removes one, or replaces one by doing both.
    fn change_members(&mut self, draw: &mut Stream) {
        // The first step is a wait, and the last may be one that waits for the end of the faults.
        let at = if self.operator.len() > 2 { draw.range(1, 2) as usize } else { 1 };
        let later = self.operator.split_off(at);
        let removes = draw.below(3) != 0;
        let is_tight = self.brokers().count() == self.replicas();
        if (!removes || is_tight || draw.below(3) == 0) && self.nodes < NODES_MAX {
            self.grow_to(self.nodes + 1);
            let votes = draw.below(2) == 0;
            self.operator.push(OperatorStep::AddNode { votes, gives_up: draw.below(5) == 0 });
        }
        let spare = Vec::from_iter((1..=self.nodes).filter(|node| removes && self.can_remove(*node)));
        if !spare.is_empty() {
            let node = pick(draw, &spare);
            self.operator.push(OperatorStep::RemoveNode { node, gives_up: draw.below(5) == 0 });
        }
        self.operator.extend(later);
    }

    /// Adds brokers, and keeps the numbers of voters and replicas.
    fn grow_to(&mut self, nodes: usize) {
        self.voters = self.voters();
        self.replicas = self.replicas();
        self.nodes = self.nodes.max(nodes);
    }
}
