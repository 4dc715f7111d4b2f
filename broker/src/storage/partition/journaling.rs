//! The partition's interface to its directory's journal.

use std::{io, sync::Arc};

use ottla_core::{
    env::{Disk, Env},
    log::{Log, journal::Range},
    types::Offset,
};

use super::{Inner, Partition, replication::Role};

/// The maximum size of one partition's range in a journal record. Writing a larger range twice would take
/// longer than syncing its segment.
const RANGE_MAX_BYTES: usize = 128 * 1024;

/// The segments of an offline log that must be synced before the journal forgets their records.
pub(super) struct OfflineSegments<D: Disk>(Vec<D::File>);

impl<D: Disk> OfflineSegments<D> {
    pub(super) fn none() -> Self {
        OfflineSegments(Vec::new())
    }

    /// Keeps those segments of a log that is about to go offline.
    pub(super) fn of(log: &Log<D>) -> Self {
        OfflineSegments(log.journaled_files(log.log_end()).unwrap_or_default())
    }
}

impl<E: Env> Inner<E> {
    pub(super) fn may_journal(&self) -> bool {
        // The metadata log is opened before the journal is read.
        let is_excluded = self.truncation.is_running() || matches!(self.role, Role::Quorum { .. });
        !is_excluded && self.log.as_ref().is_ok_and(|log| log.config().sync_each())
    }
}

impl<E: Env> Partition<E> {
    /// Returns the range to add to the journal, and takes the partition off the flusher's queue. Returns
    /// `None` if its segments have to be synced instead. It then counts as queued until
    /// [`sync_set`](super::checkpoints::SyncSteps::sync_set).
    pub(crate) fn journal_range(&self) -> Option<Range<E::Disk>> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok().filter(|_| inner.may_journal())?;
        let range = log.journal_range(RANGE_MAX_BYTES)?;
        // Writers queue the partition under the same lock, so none is missed.
        self.marks.sync_began();
        Some(range)
    }

    /// Records that `range` is durable in the journal.
    pub(crate) fn journaled(self: &Arc<Self>, range: &Range<E::Disk>) {
        let mut inner = self.lock();
        if let Ok(log) = &mut inner.log {
            log.journaled(range);
        }
        self.became_durable(&mut inner);
    }

    /// Returns the segments to sync before the journal may forget the records below `end`.
    ///
    /// # Errors
    /// A segment cannot be opened.
    pub(crate) fn journaled_files(&self, end: Offset) -> io::Result<Vec<<E::Disk as Disk>::File>> {
        let inner = self.lock();
        match &inner.log {
            Ok(log) => log.journaled_files(end),
            Err(_) => Ok(inner.offline_segments.0.clone()),
        }
    }
}
