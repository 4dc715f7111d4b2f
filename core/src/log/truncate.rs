//! The follower's side of a log: appending fetched batches, and truncating records that the leader does not
//! have.
//!
//! The [journal](super::journal) must have no entries of the log. Truncation then has three steps, and the
//! caller waits for the disk in the first and the last:
//!
//! 1. Call [`Log::lower_recovery_point`] and make the directory's checkpoint durable. A crash during the
//!    truncation is then recovered like any torn tail.
//! 2. Call [`Log::truncate`] or [`Log::restart_at`].
//! 3. Sync the returned set before appending, so that truncated batches cannot reappear after new ones.

use std::io;

use bytes::Bytes;

use super::{
    LeaderEpochs, Log, SyncSet,
    aborted::AbortedIndex,
    segment::{Segment, remove_segment},
};
use crate::{
    env::Disk,
    planted,
    record::{
        BatchView,
        retain::{Gap, is_filler},
    },
    types::{LeaderEpoch, Offset, Timestamp},
};

/// The reason a fetched batch was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RejectedBatch {
    /// The batch is incomplete or fails its checksum.
    Damaged,
    /// The batch begins below the log end offset.
    Overlaps,
    /// The batch begins above the log end offset, so the leader's log is corrupt or is missing records.
    Gap,
    /// The batch's leader epoch is below the log's latest epoch or above the epoch of the fetch.
    Epoch,
}

impl<D: Disk> Log<D> {
    /// Stages a fetched batch for the next [`Log::submit`], keeping its offsets and leader epoch. An epoch
    /// above `fetched_in` is rejected, because it shows that the leader's log changed while the response was
    /// being sent.
    ///
    /// # Errors
    /// The outer error means that a segment cannot be opened or created. The inner error rejects the batch.
    pub fn stage_fetched(
        &mut self,
        batch: Bytes,
        fetched_in: LeaderEpoch,
        now: Timestamp,
    ) -> io::Result<Result<(), RejectedBatch>> {
        let Some(view) = BatchView::new(&batch).filter(|view| {
            view.magic() == 2
                && view.size() == Some(batch.len())
                && view.is_intact()
                && 0 <= view.last_offset_delta()
        }) else {
            return Ok(Err(RejectedBatch::Damaged));
        };
        if view.base_offset() < self.log_end {
            // After compaction on the leader, a filler batch can span this log's end. Append only its new
            // part.
            let spans_log_end = is_filler(&view) && self.log_end <= view.last_offset();
            if !spans_log_end || fetched_in < view.leader_epoch() {
                return Ok(Err(RejectedBatch::Overlaps));
            }
            let rest = Gap { first: self.log_end, ..Gap::of(&view) }.filler();
            return self.stage_fetched(rest, fetched_in, now);
        }
        let has_gap = self.log_end < view.base_offset();
        // The injected bug also accepts gaps, so it disables this check too.
        planted!("replica/appends-of-older-epochs": has_gap = false);
        if has_gap {
            return Ok(Err(RejectedBatch::Gap));
        }
        let epoch = view.leader_epoch();
        let is_earlier = self.epochs.latest().is_some_and(|latest| epoch < latest);
        planted!("replica/appends-of-older-epochs": is_earlier = false);
        if fetched_in < epoch || is_earlier {
            return Ok(Err(RejectedBatch::Epoch));
        }
        self.place(batch, now).map(Ok)
    }

    /// Whether writes are staged or in flight.
    pub fn is_writing(&self) -> bool {
        !self.staged.is_empty() || !self.writes.is_empty()
    }

    /// Prepares for truncation at `to` by lowering the recovery point to the base of the segment that will be
    /// last. Lowering it to `to` is not enough, because a batch that spans `to` is removed whole. Returns
    /// whether the directory's checkpoint needs rewriting.
    pub fn lower_recovery_point(&mut self, to: Offset) -> bool {
        let kept = self.segments.partition_point(|s| s.base < to).max(1);
        let begins = to.min(self.segments[kept - 1].base);
        let is_above = self.durability.prepare_truncation(begins);
        self.compacted_to = self.compacted_to.min(begins);
        is_above
    }

    /// Removes all records at or after `to`, including the whole batch that contains `to`.
    ///
    /// # Errors
    /// A disk operation fails. The log is then unusable.
    ///
    /// # Panics
    /// Writes are in flight, or `to` is below the local start or the recovery point.
    pub fn truncate(&mut self, to: Offset, now: Timestamp) -> io::Result<SyncSet<D>> {
        assert!(!self.is_writing(), "LOG-6: no write is in flight during a truncation");
        assert!(
            self.local_start() <= to && self.durability.recovery_point() <= to.max(self.segments[0].base),
            "LOG-6"
        );
        assert!(!self.has_buffered_below(self.log_end), "BUFFER-2");
        if to < self.log_end {
            let kept = self.segments.partition_point(|s| s.base < to).max(1);
            // A stale `.txnindex` file would refer to offsets that new records are about to reuse.
            self.aborted.remove_stale(&self.disk, &self.dir, self.segments[kept - 1].base..)?;
            for gone in self.segments.drain(kept..).rev() {
                // The file's space is freed only when its last handle is closed.
                gone.close();
                remove_segment(&self.disk, &self.dir, gone.base)?;
            }
            let disk = self.disk.clone();
            self.active().cut(&disk, to)?;
            self.reserved = 0;
            self.log_end = self.active().end;
            if self.log_end < self.log_start {
                // The log start offset was inside the batch that was removed.
                return self.restart_at(self.log_start, now);
            }
            self.reset_to_log_end()?;
        }
        self.truncation_sync_set()
    }

    /// Deletes all segments and restarts the log, empty, at offset `start`. For a tiered log, see
    /// [`Log::has_local_start`].
    ///
    /// # Errors
    /// A disk operation fails. The log is then unusable.
    ///
    /// # Panics
    /// Writes are in flight.
    pub fn restart_at(&mut self, start: Offset, now: Timestamp) -> io::Result<SyncSet<D>> {
        assert!(!self.is_writing(), "LOG-6: no write is in flight during a truncation");
        self.aborted.remove_stale(&self.disk, &self.dir, ..)?;
        for gone in self.segments.drain(..).rev() {
            gone.close();
            remove_segment(&self.disk, &self.dir, gone.base)?;
        }
        self.segments = vec![Segment::create(&self.disk, &self.dir, start, now)?];
        (self.log_start, self.stored_local_start, self.log_end) = (start, None, start);
        self.durability.restart_at(start);
        self.reserved = 0;
        // The old epochs may not match the leader's records below `start`.
        self.epochs = LeaderEpochs::default();
        // The `.txnindex` files were removed with their segments.
        self.aborted = AbortedIndex::default();
        self.reset_to_log_end()?;
        self.truncation_sync_set()
    }

    /// Resets the tracked offsets, leader epochs and producer state to the new log end.
    fn reset_to_log_end(&mut self) -> io::Result<()> {
        let end = self.log_end;

        self.completed_end = end;
        self.durability.truncate(end);
        self.compacted_to = self.compacted_to.min(end);
        self.epochs.truncate_from_end(end);
        self.late_arrivals.retain(self.log_start..end);
        (self.epochs_dirty, self.snapshot_dirty) = (true, true);
        planted!("log/truncation-keeps-producers", return Ok(()););
        self.load_producers()?;
        Ok(())
    }

    /// Returns the set that makes the truncation durable, including the removal of files.
    fn truncation_sync_set(&mut self) -> io::Result<SyncSet<D>> {
        self.dirty.mark_entries();
        self.check();
        self.sync_set()
    }
}
