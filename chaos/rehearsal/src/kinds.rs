//! Reduces partitions to their distinct kinds, and builds plans with one partition of each kind.

use std::collections::BTreeMap;

use crate::{
    cluster::{Cluster, FIRST_STAND_IN, Fate, Partition},
    plan::{self, Plan, Roles, Settings, State},
};

/// Once a plan has this many nodes, further replicas go to nodes that it has already.
const NODES_KEPT: usize = 9;

/// Everything about a partition that decides what a fault does to it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Kind<'a> {
    replicas: Vec<(State, &'a Fate)>,
    settings: Settings,
}

/// The replicas of a partition: its leader, and then the others by state and fate.
fn ordered(cluster: &Cluster, partition: &Partition) -> Vec<(i32, State)> {
    let mut replicas = partition.replicas.clone();
    replicas.sort_by_key(|&(id, state)| (Some(id) != partition.leader, state, &cluster.nodes[&id].fate));
    replicas
}

/// Returns the first partition of each kind, and for each partition the index of its kind.
pub(crate) fn reduce<'a>(cluster: &Cluster, partitions: &'a [Partition]) -> (Vec<&'a Partition>, Vec<usize>) {
    let (mut known, mut examples, mut kinds) = (BTreeMap::new(), Vec::new(), Vec::new());
    for partition in partitions {
        let replicas = ordered(cluster, partition).into_iter();
        let replicas = replicas.map(|(id, state)| (state, &cluster.nodes[&id].fate)).collect();
        let kind = *known.entry(Kind { replicas, settings: partition.settings }).or_insert(examples.len());
        if kind == examples.len() {
            examples.push(partition);
        }
        kinds.push(kind);
    }
    (examples, kinds)
}

/// Builds the plan of these partitions. It has every voter, but only the brokers that it needs.
pub(crate) fn plan(cluster: &Cluster, partitions: &[&Partition], seed: u64) -> Plan {
    let mut chosen = Chosen { cluster, nodes: BTreeMap::new() };
    let voters = cluster.nodes.iter().filter(|(_, node)| node.roles.is_voter()).map(|(id, _)| *id);
    voters.for_each(|id| chosen.add_real(id));
    let partitions = partitions.iter().map(|partition| {
        let mut replicas = Vec::new();
        for (id, state) in ordered(cluster, partition) {
            replicas.push(chosen.place(id, state, partition, &replicas));
        }
        plan::Partition { name: partition.name(), replicas, settings: partition.settings }
    });
    let partitions = partitions.collect();
    let faults = cluster.harms.iter().enumerate().map(|(index, harm)| {
        let hit = chosen.nodes.iter().filter(|(_, (_, fate))| fate.contains(&index));
        plan::Fault { harm: *harm, nodes: hit.map(|(id, _)| *id).collect() }
    });
    Plan {
        seed,
        session_ms: cluster.session_ms,
        nodes: chosen.nodes.values().map(|(node, _)| *node).collect(),
        partitions,
        faults: faults.filter(|fault| !fault.nodes.is_empty()).collect(),
    }
}

/// The nodes of a plan so far.
struct Chosen<'a> {
    cluster: &'a Cluster,
    nodes: BTreeMap<i32, (plan::Node, &'a Fate)>,
}

impl Chosen<'_> {
    fn state_of(&self, id: i32) -> State {
        if self.cluster.nodes[&id].is_down { State::Down } else { State::Up }
    }

    fn add_real(&mut self, id: i32) {
        let (cluster, state) = (self.cluster, self.state_of(id));
        let node = &cluster.nodes[&id];
        self.nodes.insert(id, (plan::Node { id, roles: node.roles, state }, &node.fate));
    }

    /// Returns the simulated broker for a replica of `partition` on the real broker `id`. It is none of `taken`.
    fn place(&mut self, id: i32, state: State, partition: &Partition, taken: &[i32]) -> i32 {
        let cluster = self.cluster;
        let fate = &cluster.nodes[&id].fate;
        let is_suitable = self.state_of(id) == state;
        if is_suitable && (self.nodes.contains_key(&id) || self.nodes.len() < NODES_KEPT) {
            self.add_real(id);
            return id;
        }
        // The partition's other real brokers stay free for their own replicas.
        let is_free = |id: i32| !taken.contains(&id) && partition.replicas.iter().all(|(own, _)| *own != id);
        let alike = self.nodes.values().find(|(node, other)| {
            node.roles.is_broker() && node.state == state && *other == fate && is_free(node.id)
        });
        if let Some((node, _)) = alike {
            return node.id;
        }
        if is_suitable {
            self.add_real(id);
            return id;
        }
        // The replica's state is not that of its broker, so another broker with the same fate stands in.
        let is_unused = |id: &i32| !self.nodes.contains_key(id) && !cluster.nodes.contains_key(id);
        let id = (FIRST_STAND_IN..).find(is_unused).expect("some id is free");
        self.nodes.insert(id, (plan::Node { id, roles: Roles::Broker, state }, fate));
        id
    }
}
