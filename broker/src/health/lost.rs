//! The rules for replicas in a log directory that their broker was started without.

use ottla_core::{
    controller::{Image, health_view::HealthView},
    health::directory::DirState,
    types::{NodeId, PartitionId},
};

/// Whether the replica can be given up and fetched again, because another broker leads and has its own directory.
pub(crate) fn can_be_rebuilt(image: &Image, id: PartitionId, me: NodeId) -> bool {
    let leader = image
        .partition(id.topic, id.index)
        .and_then(|partition| partition.leader)
        .filter(|leader| *leader != me);
    leader
        .and_then(|leader| HealthView::of(image).directory_of(leader, id))
        .is_some_and(|dir| !dir.state().is_offline())
}

/// Whether all other replicas are known to be missing too, and this broker is the one to start the partition empty.
pub(crate) fn may_start_empty(image: &Image, id: PartitionId, me: NodeId) -> bool {
    let Some(partition) = image.partition(id.topic, id.index) else { return false };
    let is_missing = |node: &i32| {
        let directory = HealthView::of(image).directory_of(NodeId(*node), id);
        *node == me.0
            || image.is_active(*node) && directory.is_some_and(|dir| dir.state() == DirState::Absent)
    };
    let is_electable = |node: &i32| partition.in_sync.contains(node) || partition.eligible.contains(node);
    let first =
        partition.replicas.iter().min_by_key(|node| (!is_electable(node), partition.damaged.contains(node)));
    first == Some(&me.0) && partition.replicas.iter().all(is_missing)
}
