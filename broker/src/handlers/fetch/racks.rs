//! Lets consumers fetch from a replica in their own rack (KIP-392). The leader selects the replica, which
//! serves the records that it knows to be committed.

use ottla_core::{
    controller::Image,
    types::{NodeId, PartitionId},
};

/// The replica that serves a consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// The leader.
    Leader,
    /// This broker, as a follower.
    LocalFollower,
    /// The preferred read replica, to which the leader redirects the consumer.
    Preferred(NodeId),
}

/// Selects the replica for a consumer in `rack` that fetches from `node`. Only in-sync replicas are eligible,
/// because others may be far behind.
pub(super) fn source(image: &Image, node: NodeId, id: PartitionId, rack: &str) -> Source {
    let Some(partition) = image.partition(id.topic, id.index) else { return Source::Leader };
    let is_near = |node: &NodeId| image.broker(*node).is_some_and(|b| b.rack.as_deref() == Some(rack));
    let mut near = partition.in_sync.iter().copied().map(NodeId).filter(is_near);
    match (partition.leader == Some(node), near.clone().any(|near| near == node)) {
        (true, false) => near.next().map_or(Source::Leader, Source::Preferred),
        (false, true) => Source::LocalFollower,
        (true, true) | (false, false) => Source::Leader,
    }
}
