//! Runs that erase what no new record would make compaction remove: trimmed records in a segment that is still needed, and
//! expired tombstones.
//!
//! Such a run first reads up to the first batch that it would change, and writes nothing if there is none. So a log need not
//! store what it has erased, and only looks again after a restart.

use super::{
    Compaction, CompactionRules,
    pass::{Goal, has_expired},
};
use crate::{
    env::Disk,
    log::{Log, retention_clock::Expiry},
    types::{Offset, Timestamp},
};

/// Data that a log may still have, and should not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Erasable {
    /// The records below the log start offset in the first segment, which has this base offset.
    Trimmed(Offset),
    /// Tombstones that have outlived `delete.retention.ms`.
    Tombstones,
}

/// What the runs of this process have found out about a log.
#[derive(Clone, Copy, Default)]
pub(in crate::log) struct Erased {
    /// The log's generation, and the offset below which it then had no records.
    trimmed: (u64, Offset),
    first_horizon: Option<Timestamp>,
}

impl<D: Disk> Log<D> {
    /// Returns what [`Log::erase_trimmed`] and [`Log::erase_tombstones`] should look for.
    pub fn erasable(&self, expiry: &Expiry) -> [Option<Erasable>; 2] {
        let first = &self.segments[0];
        let has_trimmed = self.trimmed_to() < self.log_start && self.log_start < first.end;
        let has_expired =
            |horizon: Timestamp| has_expired(expiry, horizon.0, self.config.delete_retention_ms);
        let has_tombstones = self.config.compact
            && first.base < self.compacted_to
            && self.erased.first_horizon.is_none_or(has_expired);
        [has_trimmed.then_some(Erasable::Trimmed(first.base)), has_tombstones.then_some(Erasable::Tombstones)]
    }

    /// The earliest delete horizon of the tombstones that compaction has retained. It is `i64::MAX` if there are none, and
    /// unknown before the first run of this process.
    pub fn first_delete_horizon(&self) -> Option<Timestamp> {
        self.erased.first_horizon
    }

    fn trimmed_to(&self) -> Offset {
        let (generation, offset) = self.erased.trimmed;
        self.segments[0].base.max(if generation == self.generation() { offset } else { Offset(0) })
    }

    /// Starts to erase the records below `start`, a durable log start offset. Returns `None` unless the first segment has
    /// some, is sealed, and ends at or below `limit`, which must be committed and covered by a checkpoint.
    pub fn erase_trimmed(
        &self,
        start: Offset,
        limit: Offset,
        rules: &CompactionRules,
    ) -> Option<Compaction<D>> {
        let start = start.min(self.log_start);
        let is_ready = self.segments.len() > 1 && self.segments[0].end <= limit.min(self.recovery_point());
        (is_ready && self.trimmed_to() < start).then(|| self.begin_run(1, Goal::EraseTrimmed(start), rules))
    }

    /// Starts to remove the expired tombstones. Returns `None` unless all of the compacted part may be rewritten. `limit` has
    /// the same meaning as in [`Log::dirty_ratio`].
    pub fn erase_tombstones(&self, limit: Offset, rules: &CompactionRules) -> Option<Compaction<D>> {
        let count = self.segments.partition_point(|s| s.base < self.compacted_to);
        (count <= self.compactable(limit.min(self.recovery_point()), &rules.expiry))
            .then(|| self.begin_run(count, Goal::ExpireTombstones, rules))
    }

    /// Records the result of a run that has returned [`Step::Done`](super::Step::Done), unless the log was truncated meanwhile.
    pub fn finish_run(&mut self, run: &Compaction<D>) {
        if run.generation() != self.generation() {
            return;
        }
        if let Goal::EraseTrimmed(start) = run.goal() {
            self.erased.trimmed = (run.generation(), start);
        } else {
            self.erased.first_horizon = Some(run.first_horizon());
            self.compacted(run.compacted_to());
        }
    }
}
