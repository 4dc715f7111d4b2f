//! A snapshot of the state of the running nodes.

use ottla_broker::{
    Running,
    inspect::{QuorumView, ReplicaState},
};
use ottla_sim::SimEnv;

/// A running node: its number, its incarnation, and its broker.
pub(crate) type Up<'a> = (usize, u64, &'a Running<SimEnv>);

/// The state of a replica in a snapshot, with the node that hosts it.
pub(crate) type Replica<'a> = (&'a Up<'a>, ReplicaState);

/// A snapshot of the running nodes, with their views of the quorum and their replicas.
pub(crate) struct ClusterView<'a> {
    pub(crate) up: &'a [Up<'a>],
    /// The quorum view of each node, in the order of `up`.
    pub(crate) views: Vec<QuorumView>,
    pub(crate) replicas: Vec<Replica<'a>>,
}

impl<'a> ClusterView<'a> {
    pub(crate) fn at(up: &'a [Up<'a>]) -> ClusterView<'a> {
        let views = up.iter().map(|(.., running)| running.quorum()).collect();
        let replicas = up
            .iter()
            .flat_map(|node @ (.., running)| running.replicas().into_iter().map(move |state| (node, state)));
        ClusterView { up, views, replicas: replicas.collect() }
    }
}
