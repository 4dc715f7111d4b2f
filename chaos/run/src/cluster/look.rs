//! The nodes that serve at one moment.

use ottla_broker::{
    Running,
    inspect::{QuorumView, ReplicaState},
};
use ottla_sim::SimEnv;

/// A node that is up: its number, its incarnation, and what it runs.
pub(crate) type Up<'a> = (usize, u64, &'a Running<SimEnv>);

/// A replica in one look, with its node.
pub(crate) type Replica<'a> = (&'a Up<'a>, ReplicaState);

/// The nodes that serve at one moment.
pub(crate) struct Look<'a> {
    pub(crate) up: &'a [Up<'a>],
    /// One for each of them.
    pub(crate) views: Vec<QuorumView>,
    pub(crate) replicas: Vec<Replica<'a>>,
}

impl<'a> Look<'a> {
    pub(crate) fn at(up: &'a [Up<'a>]) -> Look<'a> {
        let views = up.iter().map(|(.., running)| running.quorum()).collect();
        let replicas = up
            .iter()
            .flat_map(|node @ (.., running)| running.replicas().into_iter().map(move |state| (node, state)));
        Look { up, views, replicas: replicas.collect() }
    }
}
