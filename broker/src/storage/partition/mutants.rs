//! Bugs that tests can inject into a partition.

use ottla_core::{
    controller::PartitionImage,
    env::Env,
    log::Log,
    planted,
    types::{LeaderEpoch, NodeId, Offset},
};

use super::{Inner, Partition, replication::Role};

impl<E: Env> Inner<E> {
    /// Returns `persisted`, or the written end offset if the bug that acknowledges before the sync is
    /// injected.
    pub(super) fn or_planted(&self, persisted: Offset) -> Offset {
        planted!("partition/acknowledges-before-sync": persisted = self.log.as_ref().map_or(Offset(0), Log::completed_end));
        persisted
    }
}

impl<E: Env> Partition<E> {
    /// Resigns the current role before following a new leader, and returns the epoch and the high watermark.
    /// Only an injected bug uses this, to truncate to the high watermark as followers did before KIP-101.
    pub(in crate::storage) async fn planted_resign(
        &self,
        me: NodeId,
        image: &PartitionImage,
    ) -> Option<(LeaderEpoch, Offset)> {
        if image.leader == Some(me) || self.lock().has_role(image) {
            return None;
        }
        self.quiesce().await;
        let mut inner = self.lock();
        inner.suspensions.end_role_change();
        inner.role = Role::Follower(None);
        Some((inner.epoch, inner.high_watermark))
    }
}
