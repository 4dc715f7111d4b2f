//! A log whose batches are, or were, copied from another cluster by a link.
//!
//! A copied batch is unchanged except for its leader epoch, which is replaced with this cluster's. Empty
//! batches fill the offsets that the source no longer has, because a local log must have no gaps.

use std::io;

use bytes::Bytes;

use super::{Log, truncate::RejectedBatch};
use crate::{
    env::Disk,
    limits::LINK_GAP_MAX,
    record::{BatchView, marker::Marker, retain::Gap},
    types::{LeaderEpoch, Offset, ProducerId, Timestamp},
};

/// The maximum number of offsets that one empty batch covers. A segment's index stores relative offsets in 31
/// bits.
const FILLER_MAX: i64 = 1 << 30;

impl<D: Disk> Log<D> {
    /// The first leader epoch in which this cluster's producers may write. It is 0 unless the topic has
    /// followed a link.
    pub fn writable_from(&self) -> LeaderEpoch {
        self.writable_from
    }

    /// Sets [`writable_from`](Self::writable_from). Call this before appending any batch of that epoch.
    pub fn set_writable_from(&mut self, epoch: LeaderEpoch) {
        self.writable_from = epoch;
    }

    /// Stages a batch from the source and fills any gap before it. The batch's leader epoch must already be
    /// `epoch`.
    ///
    /// # Errors
    /// Fails like [`Log::stage_fetched`].
    pub fn stage_linked(
        &mut self,
        batch: Bytes,
        epoch: LeaderEpoch,
        now: Timestamp,
    ) -> io::Result<Result<(), RejectedBatch>> {
        let Some(view) = BatchView::new(&batch) else { return Ok(Err(RejectedBatch::Damaged)) };
        match self.stage_gap(view.base_offset(), epoch, now)? {
            Ok(()) => self.stage_fetched(batch, epoch, now),
            rejected => Ok(rejected),
        }
    }

    /// Stages empty batches up to the offset `to`.
    ///
    /// # Errors
    /// The outer error means that a segment cannot be opened or created. The inner one rejects a gap beyond
    /// the limit.
    pub fn stage_gap(
        &mut self,
        to: Offset,
        epoch: LeaderEpoch,
        now: Timestamp,
    ) -> io::Result<Result<(), RejectedBatch>> {
        if LINK_GAP_MAX < to - self.log_end {
            return Ok(Err(RejectedBatch::Gap));
        }
        while self.log_end < to {
            let (first, last) = (self.log_end, to.min(self.log_end + FILLER_MAX) + -1);
            self.place(
                Gap { first, last, epoch, hides_marker: false, hides_deletion: false, begins_untimed: false }
                    .filler(),
                now,
            )?;
        }
        Ok(Ok(()))
    }

    /// Stages abort markers, at offsets below `before`, for the open transactions that this cluster's
    /// coordinators will not end. Returns the number of markers staged.
    ///
    /// # Errors
    /// A segment cannot be opened or created.
    pub fn abort_copied(&mut self, before: Offset, epoch: LeaderEpoch, now: Timestamp) -> io::Result<usize> {
        let is_copied = |(first, _, producer_epoch): &(Offset, ProducerId, i16)| {
            // The transaction's first records may have been deleted, together with their epoch. The epoch at
            // the log start offset is then an upper bound.
            let began = self.epochs.epoch_at((*first).max(self.log_start));
            *producer_epoch < 0 || began.is_some_and(|began| began < self.writable_from)
        };
        let free_offsets = usize::try_from(before - self.log_end).unwrap_or(0);
        let open: Vec<_> = self.producers.open().filter(is_copied).take(free_offsets).collect();
        for (_, producer, producer_epoch) in &open {
            let marker = Marker { is_committed: false, coordinator_epoch: 0 };
            self.stage(marker.batch(*producer, 0.max(*producer_epoch), now), epoch, now)?;
        }
        Ok(open.len())
    }
}
