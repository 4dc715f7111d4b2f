//! The location of a batch in its segment.

use crate::{
    record::BatchView,
    types::{LeaderEpoch, Offset},
};

/// A batch's position in a segment, and its main header fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Placed {
    /// Position in the file.
    pub position: u64,
    /// Size in bytes.
    pub size: u64,
    /// First offset.
    pub base_offset: Offset,
    /// Last offset.
    pub last_offset: Offset,
    /// Largest timestamp.
    pub max_timestamp: i64,
    /// Epoch of the leader that appended it.
    pub leader_epoch: LeaderEpoch,
    /// Whether the batch has records. Compaction leaves empty batches that only cover offsets.
    pub has_records: bool,
}

impl Placed {
    /// Describes a batch of `size` bytes at `position`.
    #[inline]
    pub(super) fn of(view: &BatchView<'_>, position: u64, size: usize) -> Placed {
        Placed {
            position,
            size: size as u64,
            base_offset: view.base_offset(),
            last_offset: view.last_offset(),
            max_timestamp: view.max_timestamp(),
            leader_epoch: view.leader_epoch(),
            has_records: 0 < view.record_count(),
        }
    }

    /// Whether the batch has records, and none of them has a timestamp.
    pub(super) fn is_untimed(&self) -> bool {
        self.has_records && self.max_timestamp < 0
    }
}
