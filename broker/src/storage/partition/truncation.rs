//! A follower's truncation: lower the checkpoint, truncate the log, and sync.
//!
//! A truncation does not begin while a role change is pending. A role change waits for one that has begun.

use std::io;

use ottla_core::{
    env::Env,
    errors::ErrorCode,
    log::SyncSet,
    situations::{Situation, reached},
    types::{LeaderEpoch, Offset, Timestamp},
};

use super::{Partition, replication::Role};

#[derive(Default)]
pub(super) struct Truncation {
    is_running: bool,
    /// The directory's checkpoint may hold a later recovery point than the log's own, or a state. This outlasts an
    /// abandoned truncation.
    is_above_checkpoint: bool,
    /// The log start offset to checkpoint while the log may be about to be emptied and restarted.
    restart_at: Option<Offset>,
}

impl Truncation {
    /// Returns whether a checkpoint must be written first.
    pub(super) fn begin(&mut self, restart_at: Option<Offset>, lowers_recovery_point: bool) -> bool {
        self.is_running = true;
        self.restart_at = restart_at;
        self.is_above_checkpoint |= lowers_recovery_point;
        self.is_above_checkpoint || restart_at.is_some()
    }

    pub(super) fn checkpoint_written(&mut self) {
        self.is_above_checkpoint = false;
    }

    pub(super) fn log_truncated(&mut self) {
        self.restart_at = None;
    }

    /// The truncation has been synced or abandoned.
    pub(super) fn end(&mut self) {
        self.is_running = false;
        self.restart_at = None;
    }

    pub(super) fn is_running(&self) -> bool {
        self.is_running
    }

    pub(super) fn restart_at(&self) -> Option<Offset> {
        self.restart_at
    }
}

/// The steps of a truncation, in the order in which the flusher takes them.
pub(crate) struct TruncationSteps<'a, E: Env> {
    partition: &'a Partition<E>,
}

impl<E: Env> Partition<E> {
    /// Returns the steps of a truncation.
    pub(crate) fn truncation(&self) -> TruncationSteps<'_, E> {
        TruncationSteps { partition: self }
    }
}

impl<E: Env> TruncationSteps<'_, E> {
    /// Returns the effective offset for a truncation to `to`. Remote records cannot be truncated here, so a
    /// truncation into them empties the log, which is then rebuilt from the leader.
    pub(crate) fn target(&self, to: Offset) -> Offset {
        let inner = self.partition.lock();
        inner.log.as_ref().ok().filter(|log| to < log.local_start()).map_or(to, |log| to.min(log.log_start()))
    }

    /// Prepares to truncate the log to `to`, as a follower in `epoch`. Returns whether the checkpoint must be
    /// written first.
    ///
    /// # Errors
    /// This broker no longer follows in that epoch, or the log is offline.
    pub(crate) fn begin(&self, epoch: LeaderEpoch, to: Offset, reset: bool) -> Result<bool, ErrorCode> {
        let mut inner = self.partition.lock();
        if inner.epoch != epoch || inner.leads() || inner.suspensions.is_changing_role() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let is_quorum = matches!(inner.role, Role::Quorum { .. });
        let stored_start = inner.checkpointed.log_start;
        let log = inner.log.as_mut().map_err(|_| ErrorCode::KafkaStorageError)?;
        // The metadata log restarts at the end of a snapshot only if it does not already extend past it.
        if is_quorum && reset && to < log.log_end() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let is_reset = reset || to < log.local_start();
        let had_state = self.partition.shared.log_states.withdraw(&self.partition.checkpoint_key());
        let is_above = log.lower_recovery_point(to) || had_state;
        let start = log.log_start();
        // A log also restarts, at its start, if that is inside the batch that contains `to`. The lowered
        // recovery point is then below the start. The metadata log always starts between two batches.
        let may_restart = !is_quorum && to < log.log_end() && log.recovery_point() < start;
        // The checkpoint must be valid for the log both before and after the truncation.
        let restart_at = if is_reset {
            Some(to.max(start))
        } else {
            (may_restart && stored_start < start).then_some(start)
        };
        Ok(inner.truncation.begin(restart_at, is_above))
    }

    /// Lowers the high watermark before a truncation to `to` that may remove committed records: after an
    /// unclean election, or in a partition that is or was linked. Returns whether it has to be checkpointed
    /// first, because after a crash a log that ends below its high watermark counts as damaged.
    pub(crate) fn uncommit(&self, to: Offset, reset: bool) -> bool {
        let mut inner = self.partition.lock();
        let is_unclean = !reset && to < inner.high_watermark;
        ottla_core::planted!("replica/keeps-high-watermark-above-cut": is_unclean = false);
        let is_concerned = inner
            .log
            .as_ref()
            .is_ok_and(|log| (is_unclean || LeaderEpoch(0) < log.writable_from()) && to < log.log_end());
        if is_concerned {
            inner.high_watermark = inner.high_watermark.min(to);
            inner.uncommits = inner.uncommits.wrapping_add(1);
        }
        is_concerned
    }

    /// Handles the result of the high watermark checkpoint that follows `uncommit`.
    ///
    /// # Errors
    /// The checkpoint was not written.
    pub(crate) fn may_truncate_committed(&self, written: io::Result<()>) -> Result<(), ErrorCode> {
        self.partition.lock().disk_result("writing the high watermarks before truncation", written)
    }

    /// Handles the result of the checkpoint write that precedes a truncation. If the disk was full, nothing
    /// is truncated and the replica stays usable.
    ///
    /// # Errors
    /// The checkpoint was not written.
    pub(crate) fn may_truncate(&self, written: io::Result<()>) -> Result<(), ErrorCode> {
        let mut inner = self.partition.lock();
        inner.disk_result("writing the checkpoint before truncation", written)?;
        inner.truncation.checkpoint_written();
        Ok(())
    }

    /// Truncates the log to `to`. With `reset`, or if `to` is below the local start, empties the log and
    /// restarts it there. Returns the files that must be synced before the next append.
    ///
    /// # Errors
    /// Fails like [`TruncationSteps::begin`], or if the disk fails.
    pub(crate) fn truncate(
        &self,
        epoch: LeaderEpoch,
        to: Offset,
        reset: bool,
        now: Timestamp,
    ) -> Result<SyncSet<E::Disk>, ErrorCode> {
        let mut inner = self.partition.lock();
        if inner.epoch != epoch || inner.leads() || inner.suspensions.is_changing_role() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let is_quorum = matches!(inner.role, Role::Quorum { .. });
        let high_watermark = inner.high_watermark;
        let log = inner.log.as_mut().map_err(|_| ErrorCode::KafkaStorageError)?;
        // The metadata log may have grown since `begin_truncation`.
        if is_quorum && reset && to < log.log_end() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        assert!(
            !is_quorum || high_watermark <= to,
            "RAFT-5: truncation to offset {to}, with {high_watermark} committed"
        );
        let start = log.local_start();
        reached(if reset || to < start { Situation::BegunAnew } else { Situation::Cut });
        let truncated = if reset || to < start { log.restart_at(to, now) } else { log.truncate(to, now) };
        inner.completeness.note_truncated();
        // A log that goes offline here keeps the start at which it was to restart.
        let set = inner.truncation_result(truncated)?;
        inner.truncation.log_truncated();
        let end = inner.end()?;
        inner.relaxed_end = inner.relaxed_end.min(end);
        inner.high_watermark = inner.high_watermark.min(end);
        if reset {
            inner.high_watermark = end;
        }
        Ok(set)
    }

    /// Ends a truncation that has been synced or abandoned, and notifies all waiters.
    pub(crate) fn end(&self) {
        let mut inner = self.partition.lock();
        inner.truncation.end();
        inner.waiters.notify_all();
    }
}
