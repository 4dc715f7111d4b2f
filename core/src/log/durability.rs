//! How much of a log survives a power loss: `recovery_point <= synced_end <= durable_end`.
//!
//! Syncs run without the log's lock. A truncation or a retried write in the meantime limits what one has
//! covered.

use super::syncing::SyncSet;
use crate::{env::Disk, planted, types::Offset};

#[derive(Default)]
pub(super) struct Durability {
    /// Below this offset, the indexes and the producer snapshot are synced too.
    recovery_point: Offset,
    /// The end of the last light checkpoint, or a lower offset if there has been a full one since.
    state_end: Offset,
    /// Below this offset, the segments are synced. From there to the durable end, the journal has the
    /// records.
    synced_end: Offset,
    durable_end: Offset,
    /// A durable offset from which the journal can continue, and `written_bytes` when the log ended there.
    journal_start: (Offset, u64),
    /// The bytes appended since the log was opened. `synced_bytes` counts those that have been synced.
    written_bytes: u64,
    synced_bytes: u64,
    /// The bytes whose writeback has been started.
    written_back_bytes: u64,
    /// Increases with every truncation. An earlier sync does not cover the records that later take the same
    /// offsets.
    generation: u64,
    /// The number of retried writes. A sync that began before a retry does not cover the retried write.
    retries: u64,
}

impl Durability {
    pub(super) fn new(start: Offset) -> Durability {
        Durability { recovery_point: start, synced_end: start, durable_end: start, ..Durability::default() }
    }

    pub(super) fn recovery_point(&self) -> Offset {
        self.recovery_point
    }

    pub(super) fn checkpointed_end(&self) -> Offset {
        self.recovery_point.max(self.state_end)
    }

    /// The bytes at the end of the log that are neither synced nor on their way to the device.
    pub(super) fn dirty_bytes(&self) -> u64 {
        self.written_bytes - self.synced_bytes.max(self.written_back_bytes)
    }

    /// Records that the writeback of all but the last `bytes` has been started.
    pub(super) fn leave_dirty(&mut self, bytes: u64) {
        self.written_back_bytes = self.written_bytes - bytes;
    }

    pub(super) fn synced_end(&self) -> Offset {
        self.synced_end
    }

    pub(super) fn durable_end(&self) -> Offset {
        self.durable_end
    }

    pub(super) fn written_bytes(&self) -> u64 {
        self.written_bytes
    }

    pub(super) fn generation(&self) -> u64 {
        self.generation
    }

    pub(super) fn appended(&mut self, bytes: u64) {
        self.written_bytes += bytes;
    }

    pub(super) fn write_retried(&mut self) {
        self.retries += 1;
    }

    pub(super) fn begin_sync<D: Disk>(
        &self,
        files: Vec<D::File>,
        dirs: Vec<String>,
        log_end: Offset,
        completed_end: Offset,
    ) -> SyncSet<D> {
        SyncSet {
            files,
            dirs,
            end: log_end,
            recovery_point: None,
            state: None,
            is_partial: false,
            bytes: self.written_bytes - self.synced_bytes,
            written: self.written_bytes,
            generation: self.generation,
            retries: (self.retries, completed_end),
            renames: Vec::new(),
        }
    }

    /// Advances the offsets that `set` covers. Returns `false` if it precedes a truncation, and so covers
    /// nothing.
    pub(super) fn synced<D: Disk>(&mut self, set: &SyncSet<D>, completed_end: Offset) -> bool {
        self.synced_bytes = self.synced_bytes.max(set.written);
        if set.generation != self.generation {
            return false;
        }
        let (retries, completed_before) = set.retries;
        let covered = if retries == self.retries { set.end } else { completed_before };
        self.synced_end = self.synced_end.max(covered.min(completed_end));
        self.durable_end = self.durable_end.max(self.synced_end);
        if !set.is_partial && set.end <= self.synced_end {
            self.journal_start = self.journal_start.max((set.end, set.written));
        }
        if let Some(point) = set.recovery_point {
            self.recovery_point = self.recovery_point.max(point.min(self.synced_end));
        }
        if let Some(state) = set.state.as_ref().filter(|state| state.end() <= self.synced_end) {
            self.state_end = state.end();
        }
        true
    }

    /// Returns the offset from which the journal can continue, and the bytes appended after it.
    pub(super) fn unjournaled(&self) -> (Offset, u64) {
        let (from, written) = self.journal_start;
        (from, self.written_bytes - written)
    }

    pub(super) fn journaled(&mut self, generation: u64, end: Offset, written_bytes: u64) {
        if generation == self.generation {
            self.durable_end = self.durable_end.max(end);
            self.journal_start = self.journal_start.max((end, written_bytes));
            planted!("journal/counts-as-synced", self.synced_end = self.durable_end;);
        }
    }

    /// Lowers the recovery point to `to`, and voids the syncs in flight. Returns whether it was higher.
    pub(super) fn prepare_truncation(&mut self, to: Offset) -> bool {
        let was_higher = self.recovery_point > to;
        self.generation += 1;
        self.state_end = Offset(0);
        self.recovery_point = self.recovery_point.min(to);
        was_higher
    }

    pub(super) fn truncate(&mut self, end: Offset) {
        self.generation += 1;
        self.state_end = Offset(0);
        self.recovery_point = self.recovery_point.min(end);
        self.synced_end = self.synced_end.min(end);
        self.durable_end = self.durable_end.min(end);
        self.journal_start = (Offset(0), 0);
    }

    /// Counts everything below `offset` as checkpointed, and nothing after it as durable.
    pub(super) fn restart_at(&mut self, offset: Offset) {
        self.recovery_point = offset;
        self.state_end = Offset(0);
        self.synced_end = offset;
        self.durable_end = offset;
    }

    /// Records that the segments were already synced up to `end` when the log was opened.
    pub(super) fn found_synced(&mut self, end: Offset) {
        self.synced_end = self.synced_end.max(end);
        self.durable_end = self.synced_end;
    }

    #[inline]
    pub(super) fn check(&self, completed_end: Offset) {
        assert!(self.durable_end <= completed_end, "LOG-1");
        assert!(self.synced_end <= self.durable_end, "LOG-1");
        assert!(self.recovery_point <= self.synced_end, "LOG-2");
    }
}
