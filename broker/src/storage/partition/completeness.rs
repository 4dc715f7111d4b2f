//! What a replica knows about how its log compares with the object store. The `manifest_check` acts on it.

use ottla_core::{
    controller::PartitionImage,
    types::{NodeId, PartitionEpoch},
};

/// A leadership that waits for the comparison with the manifest.
pub(super) struct PendingLeadership {
    pub(super) me: NodeId,
    pub(super) image: PartitionImage,
    /// The topic's `min.insync.replicas`.
    pub(super) min_in_sync: usize,
}

/// Whether a replica is known to have all uploaded records.
#[derive(Default)]
pub(super) struct Completeness {
    /// The partition is new, or this replica has led it or caught up with a leader, and has been in sync
    /// since.
    is_complete: bool,
    /// The partition epoch of the last metadata, and whether this replica was in sync there.
    seen: Option<(PartitionEpoch, bool)>,
    pending: Option<Box<PendingLeadership>>,
    /// The log was restarted from the manifest in order to lead. No leader will send the markers of its open
    /// transactions.
    lacks_markers: bool,
    /// Set if the log has records but the manifest has more. The log must catch up before this replica leads
    /// again.
    is_behind: bool,
}

impl Completeness {
    pub(super) fn is_complete(&self) -> bool {
        self.is_complete
    }

    pub(super) fn is_behind(&self) -> bool {
        self.is_behind
    }

    pub(super) fn has_pending_leadership(&self) -> bool {
        self.pending.is_some()
    }

    /// Applies new partition metadata. If this broker has skipped a partition epoch, the replica may have
    /// been out of sync meanwhile.
    pub(super) fn note_image(&mut self, me: NodeId, image: &PartitionImage) {
        let is_in_sync = image.in_sync.contains(&me.0);
        let is_next = self.seen.is_none_or(|(seen, _)| image.partition_epoch.0 <= seen.0 + 1);
        self.is_complete &= (is_in_sync || image.eligible.contains(&me.0)) && is_next;
        self.seen = Some((image.partition_epoch, is_in_sync));
    }

    /// Applies the role that `image` assigns. With `must_wait`, the leadership is put off until the log has
    /// been compared.
    pub(super) fn note_role(
        &mut self,
        me: NodeId,
        image: &PartitionImage,
        min_in_sync: usize,
        must_wait: bool,
    ) {
        self.pending =
            must_wait.then(|| Box::new(PendingLeadership { me, image: image.clone(), min_in_sync }));
        self.is_complete |= !must_wait && image.leader == Some(me);
    }

    /// Records that the object store has no records that the log lacks.
    pub(super) fn note_new(&mut self) {
        self.is_complete = true;
    }

    /// Records that a follower has reached its leader's high watermark.
    pub(super) fn note_caught_up(&mut self) {
        self.is_behind = false;
        self.is_complete |= self.seen.is_some_and(|(_, is_in_sync)| is_in_sync);
    }

    pub(super) fn note_truncated(&mut self) {
        self.is_complete = false;
    }

    /// Records that the log has caught up with the manifest.
    pub(super) fn note_compared(&mut self) {
        self.is_complete = true;
        self.is_behind = false;
    }

    /// Records that the log ends where the manifest does. Only a leader could send the markers that follow.
    pub(super) fn note_restarted(&mut self, is_leaderless: bool) {
        self.lacks_markers = is_leaderless;
    }

    pub(super) fn set_behind(&mut self, is_behind: bool) {
        self.is_behind = is_behind;
    }

    pub(super) fn take_pending_leadership(&mut self) -> Option<Box<PendingLeadership>> {
        self.pending.take()
    }

    pub(super) fn take_lacks_markers(&mut self) -> bool {
        std::mem::take(&mut self.lacks_markers)
    }
}
