//! Wrong rules of a partition, which tests plant.

use ottla_core::{
    controller::PartitionImage,
    env::Env,
    log::Log,
    planted,
    types::{LeaderEpoch, NodeId, Offset},
};

use super::{Inner, Partition, replication::Role};

impl<E: Env> Inner<E> {
    /// Returns `kept`, unless a bug is planted in its place.
    pub(super) fn or_planted(&self, kept: Offset) -> Offset {
        planted!("partition/acknowledges-before-sync": kept = self.log.as_ref().map_or(Offset(0), Log::completed_end));
        kept
    }
}

impl<E: Env> Partition<E> {
    /// Gives up the role before it follows in another, and returns its epoch and high watermark: followers truncated there before
    /// KIP-101. Only tests plant that.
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
        (inner.is_changing, inner.role) = (false, Role::Follower(None));
        Some((inner.epoch, inner.high_watermark))
    }
}
