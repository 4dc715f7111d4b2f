//! Syncs and checkpoints of a partition: which files they must cover.

use std::sync::Arc;

use ottla_core::{
    env::{Disk, Env},
    log::SyncSet,
    planted,
    types::{Offset, PartitionIndex},
};

use super::{Inner, Partition, is_exhausted, replication::Role};

/// Unsynced records go to the device in pieces of this size. A cloud volume counts each as one write.
pub(in crate::storage) const WRITEBACK_BYTES: u64 = 256 * 1024;
/// A log gets a full checkpoint after so many light ones. The number differs among logs, so that they do not all at once.
const LIGHT_CHECKPOINTS: std::ops::Range<u8> = 8..24;

/// Whether a checkpoint must write a log's derived files and advance its recovery point.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Depth {
    /// It stores the log's [state](ottla_core::log::state) instead, if it can.
    Light,
    Full,
}

/// The flusher's steps for one partition: it asks for the files to sync, and reports when they are durable.
pub(crate) struct SyncSteps<'a, E: Env> {
    partition: &'a Arc<Partition<E>>,
}

impl<E: Env> Partition<E> {
    /// Returns the flusher's steps for this partition.
    pub(crate) fn syncs(self: &Arc<Self>) -> SyncSteps<'_, E> {
        SyncSteps { partition: self }
    }

    /// The partition's name in the checkpoint files.
    pub(crate) fn checkpoint_key(&self) -> (String, PartitionIndex) {
        (self.topic.as_str().to_owned(), self.index)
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

    pub(crate) fn request_checkpoint(&self) {
        self.partition.marks.request_checkpoint(self.partition);
    }

    /// Whether the last checkpoint of the log was light.
    pub(crate) fn has_state(&self) -> bool {
        self.partition.lock().log.as_ref().is_ok_and(|log| log.recovery_point() < log.checkpointed_end())
    }

    /// Notes that a checkpoint of the directory begins. The log is queued if it needs a full one, even without new records.
    pub(crate) fn age_state(&self, depth: Depth) {
        let Inner { log: Ok(log), state_age, .. } = &mut *self.partition.lock() else { return };
        let has_state = log.recovery_point() < log.checkpointed_end();
        *state_age = match depth {
            Depth::Full if log.recovery_point() < log.log_end() => u8::MAX,
            Depth::Light if has_state => state_age.saturating_add(1),
            _ => 0,
        };
        planted!("checkpoint/stays-light", return;);
        if *state_age >= self.light_checkpoints() {
            self.partition.marks.request_checkpoint(self.partition);
        }
    }

    fn light_checkpoints(&self) -> u8 {
        let number = self.partition.topic_id.0[0].wrapping_add(self.partition.index.0 as u8);
        LIGHT_CHECKPOINTS.start + number % LIGHT_CHECKPOINTS.len() as u8
    }

    /// Begins a checkpoint and returns the files that it must sync.
    pub(crate) fn checkpoint_set(&self, depth: Depth) -> Option<SyncSet<E::Disk>> {
        self.partition.marks.checkpoint_began();
        let (mut inner, shared) = (self.partition.lock(), &self.partition.shared);
        // The metadata log is opened before the states are read.
        let may_be_light = depth == Depth::Light
            && shared.log_states.is_enabled()
            && inner.state_age < self.light_checkpoints()
            && !matches!(inner.role, Role::Quorum { .. });
        let log = inner.log.as_mut().ok()?;
        let is_lazy = shared.node.descriptors.exceeds_lazy_threshold();
        let light =
            if may_be_light && !(is_lazy && log.is_bare()) { log.light_checkpoint_set() } else { Ok(None) };
        let full = || if is_lazy { log.lazy_checkpoint_set() } else { log.checkpoint_set() };
        let set = light.transpose().unwrap_or_else(full);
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
        let is_covered = |end| set.generation == log.generation() && end == log.checkpointed_end();
        if let Some(state) = set.state.as_ref().filter(|state| is_covered(state.end())) {
            let Partition { shared, topic_id, .. } = &**self.partition;
            shared.log_states.insert(self.partition.checkpoint_key(), *topic_id, state.clone());
        }
        if self.partition.shared.is_short() {
            log.close_idle();
        }
        self.partition.became_durable(&mut inner);
    }

    /// Returns the file and the position of the next [`WRITEBACK_BYTES`] to write back. The partition is queued again if it has more.
    pub(crate) fn take_dirty(&self) -> Option<(<E::Disk as Disk>::File, u64)> {
        self.partition.marks.writeback_began();
        let mut inner = self.partition.lock();
        let piece = inner.log.as_mut().ok()?.take_dirty(WRITEBACK_BYTES)?;
        self.partition.written(&inner);
        Some(piece)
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
