//! Syncs and checkpoints of a partition: which files they must cover.

use std::sync::Arc;

use ottla_core::{env::Env, log::SyncSet, types::Offset};

use super::{Inner, Partition, is_exhausted};

/// The flusher's steps for one partition: it asks for the files to sync, and reports when they are durable.
pub(crate) struct SyncSteps<'a, E: Env> {
    partition: &'a Arc<Partition<E>>,
}

impl<E: Env> Partition<E> {
    /// Returns the flusher's steps for this partition.
    pub(crate) fn syncs(self: &Arc<Self>) -> SyncSteps<'_, E> {
        SyncSteps { partition: self }
    }

    /// Returns the last known high watermark, even if the log is offline.
    pub(crate) fn last_high_watermark(&self) -> Offset {
        self.lock().high_watermark
    }

    /// Whether a newly opened log ends before its checkpointed high watermark, which means that it has lost
    /// records. Logs an error if so, unless that `is_expected`.
    pub(crate) fn ends_before(&self, committed: Offset, is_expected: impl FnOnce() -> bool) -> bool {
        let is_cut = self.ends().is_ok_and(|(end, _)| end < committed);
        if is_cut && !is_expected() {
            tracing::error!(
                name: "log-cut",
                "{}-{} ends before offset {committed}, which it previously reached: its file was damaged or \
                 truncated",
                self.topic,
                self.index
            );
        }
        is_cut
    }

    /// Returns the high watermark to checkpoint, which is capped at the locally durable offset.
    pub(crate) fn durable_high_watermark(&self) -> Offset {
        let mut inner = self.lock();
        let now = match &inner.log {
            Ok(log) => inner.high_watermark.min(log.durable_end()),
            Err(offline) if offline.deferred.is_some() => inner.high_watermark,
            Err(_) => Offset(0),
        };
        inner.ever_committed = inner.ever_committed.map(|ever| ever.max(now));
        inner.ever_committed.unwrap_or(now)
    }

    /// Acknowledges the records that have become durable, and queues the partition again if it has more.
    pub(super) fn became_durable(self: &Arc<Self>, inner: &mut Inner<E>) {
        if inner.log.is_err() {
            return;
        }
        self.end_unsynced_listing(inner);
        self.advance(inner);
        self.written(inner);
    }
}

impl<E: Env> SyncSteps<'_, E> {
    /// Returns the files to sync in this round of the flusher.
    pub(crate) fn sync_set(&self) -> Option<SyncSet<E::Disk>> {
        self.partition.marks.sync_began();
        let mut inner = self.partition.lock();
        let set = inner.log.as_mut().ok()?.sync_set();
        if is_exhausted(&set) {
            // Close this log's files, because the logs waiting for a sync may hold all descriptors while each
            // needs one more.
            if self.partition.shared.is_short()
                && let Ok(log) = &inner.log
            {
                log.close_all();
            }
            self.partition.marks.retry_sync(self.partition);
            return None;
        }
        inner.disk_result("opening files to sync", set).ok()
    }

    /// Begins a checkpoint and returns the files that it must sync.
    pub(crate) fn checkpoint_set(&self) -> Option<SyncSet<E::Disk>> {
        self.partition.marks.checkpoint_began();
        let mut inner = self.partition.lock();
        let log = inner.log.as_mut().ok()?;
        let set = if self.partition.shared.node.descriptors.exceeds_lazy_threshold() {
            log.light_checkpoint_set()
        } else {
            log.checkpoint_set()
        };
        if is_exhausted(&set) {
            self.partition.marks.request_checkpoint(self.partition);
            return None;
        }
        inner.disk_result("writing indexes and snapshots", set).ok()
    }

    /// Records that `set` has been synced, by a flusher round or a checkpoint.
    pub(crate) fn synced(&self, set: &SyncSet<E::Disk>) {
        let mut inner = self.partition.lock();
        let Ok(log) = &mut inner.log else { return };
        log.synced(set);
        if self.partition.shared.is_short() {
            log.close_idle();
        }
        self.partition.became_durable(&mut inner);
    }

    /// Removes the producer snapshots that the checkpoint has made obsolete.
    pub(crate) fn drop_snapshots(&self) {
        let Inner { log, checkpointed, .. } = &mut *self.partition.lock();
        if let Ok(log) = log
            && log.recovery_point() <= checkpointed.recovery_point
        {
            log.drop_snapshots();
        }
    }

    /// Ends an attempt at the partition's first checkpoint. If it failed, the partition is queued again.
    pub(crate) fn end_first_checkpoint(&self) {
        self.partition.marks.first_checkpoint_ended();
        self.partition.written(&self.partition.lock());
    }
}
