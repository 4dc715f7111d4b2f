//! Makes a log durable: selects the files for a sync or checkpoint, and closes them afterwards.

use std::{io, ops::Range};

use super::{
    EPOCHS_FILE, Log,
    late_arrivals::LATE_ARRIVALS_FILE,
    segment::{self, Segment},
    state::LogState,
};
use crate::{
    env::{Disk, OpenMode, disk::begin_write},
    types::Offset,
};

/// The size up to which recovery reads a log as quickly as it would read its indexes, snapshot and epoch
/// file.
const SMALL_BYTES: u64 = 4096;

/// The files and directories to sync in one round, and the offset up to which the log is then durable.
pub struct SyncSet<D: Disk> {
    /// Files with writes.
    pub files: Vec<D::File>,
    /// Directories with new entries.
    pub dirs: Vec<String>,
    /// The end of the log when the set was made.
    pub end: Offset,
    /// The recovery point that may be checkpointed once this set is synced.
    pub recovery_point: Option<Offset>,
    /// The state of a light checkpoint. It may be stored once [`Log::checkpointed_end`] has reached its end.
    pub state: Option<LogState>,
    /// More sets must follow. The work is split because one set of all files could exhaust the file
    /// descriptors.
    pub is_partial: bool,
    /// The number of appended bytes that no earlier sync has covered.
    pub bytes: u64,
    /// The total bytes appended since the log was opened.
    pub written: u64,
    /// The log's generation when the set was made.
    pub generation: u64,
    /// The number of retried writes and the completed end offset when the set was made.
    pub retries: (u64, Offset),
    /// The files to rename once their contents are durable, as `(from, to)`.
    pub renames: Vec<(String, String)>,
}

impl<D: Disk> Log<D> {
    /// The number of sealed segments with unsynced records. Each holds a file descriptor until it is synced.
    pub fn unsynced_segments(&self) -> usize {
        let sealed = &self.segments[..self.segments.len() - 1];
        sealed.iter().rev().take_while(|s| self.durability.synced_end() < s.end).count()
    }

    /// Whether a sync would make more of the log durable.
    pub fn needs_sync(&self) -> bool {
        self.durability.durable_end() < self.log_end
    }

    /// Whether the page cache has at least `bytes` of the active segment whose writeback has not been started.
    pub fn has_dirty(&self, bytes: u64) -> bool {
        self.dirty_range().is_some_and(|range| range.start + bytes <= range.end)
    }

    fn dirty_range(&self) -> Option<Range<u64>> {
        let active = self.segments.last()?;
        Some(active.size.saturating_sub(self.durability.dirty_bytes())..active.file_bytes())
    }

    /// Returns the active segment's file and the position of the next `bytes` to write back, if it [has them](Log::has_dirty).
    pub fn take_dirty(&mut self, bytes: u64) -> Option<(D::File, u64)> {
        let at = self.dirty_range().filter(|_| self.has_dirty(bytes))?.start;
        let active = self.segments.last()?;
        self.durability.leave_dirty(active.size - at - bytes);
        Some((active.open_file()?, at))
    }

    /// Returns the files and directories to sync, so that everything up to the log's end is durable.
    ///
    /// # Errors
    /// A file cannot be opened.
    pub fn sync_set(&mut self) -> io::Result<SyncSet<D>> {
        let synced = self.durability.synced_end();
        let last = self.segments.len() - 1;
        crate::planted!("log/syncs-only-the-last-segment": synced = synced.max(self.segments[last].base));
        let dirty = self
            .segments
            .iter()
            .enumerate()
            .filter(|(at, s)| synced < s.end || self.dirty.has_new_entries() && *at == last)
            .map(|(_, s)| s);
        let mut files = dirty.map(|s| s.file(&self.disk)).collect::<io::Result<Vec<_>>>()?;
        let dirs = self.dirty.take(&self.disk, &self.dir, &mut files)?;
        Ok(self.set_of(files, dirs))
    }

    fn set_of(&self, files: Vec<D::File>, dirs: Vec<String>) -> SyncSet<D> {
        self.durability.begin_sync(files, dirs, self.log_end, self.completed_end)
    }

    /// Returns a set of at most `count` of the oldest unsynced sealed segments, if there are any.
    ///
    /// A newly opened log may have more such segments than the process has file descriptors. The caller must
    /// finish with [`Log::sync_set`], which includes the directories.
    ///
    /// # Errors
    /// A file cannot be opened.
    pub fn oldest_set(&self, count: usize) -> io::Result<Option<SyncSet<D>>> {
        let (sealed, unsynced) = (self.segments.len() - 1, self.unsynced_segments());
        let oldest = &self.segments[sealed - unsynced..][..unsynced.min(count)];
        let Some(last) = oldest.last() else { return Ok(None) };
        let files = oldest.iter().map(|s| s.file(&self.disk)).collect::<io::Result<_>>()?;
        Ok(Some(SyncSet { end: last.end, is_partial: true, ..self.set_of(files, Vec::new()) }))
    }

    /// Adds the final entry to the active segment's time index, when no more appends will follow. Returns
    /// whether an entry was added, which the next checkpoint then writes.
    pub fn finish(&mut self) -> bool {
        let before = self.active().times.count();
        self.active().index_max_timestamp();
        before < self.active().times.count()
    }

    /// Begins a full checkpoint. Writes pending index entries, leader epochs and a producer snapshot, and returns them
    /// with the data files to sync. After that sync, recovery can begin at the durable end. If the set is partial, sync it
    /// and call again.
    ///
    /// # Errors
    /// A disk operation fails.
    pub fn checkpoint_set(&mut self) -> io::Result<SyncSet<D>> {
        self.has_derived_files = true;
        let recovery_point = self.durability.recovery_point();
        let active = self.active().base;
        // Record each file as soon as it is written, so that the next sync covers it even if a later step
        // fails.
        for segment in self.segments.iter_mut().filter(|s| recovery_point < s.end || s.base == active) {
            // Each segment adds up to two index files.
            if !self.dirty.can_add_paths(2) {
                return Ok(SyncSet { is_partial: true, ..self.sync_set()? });
            }
            if segment.offsets.persist(&self.disk)?.is_some() {
                self.dirty.add_path(segment.offsets.path().to_owned());
            }
            if segment.times.persist(&self.disk)?.is_some() {
                self.dirty.add_path(segment.times.path().to_owned());
            }
        }
        self.persist_aborted()?;
        if let Some(snapshot) = self.write_snapshot()? {
            self.dirty.add_file(snapshot);
            self.snapshot_dirty = false;
        }
        let mut renames = Vec::new();
        let epochs = self.epochs_dirty.then(|| self.epochs.print().into_bytes());
        for (name, contents) in [(EPOCHS_FILE, epochs), (LATE_ARRIVALS_FILE, self.late_arrivals.changed())] {
            let Some(contents) = contents else { continue };
            let name = format!("{}/{name}", self.dir);
            let temporary = format!("{name}.tmp");
            let file = self.disk.open(&temporary, OpenMode::Truncate)?;
            begin_write(&self.disk, &file, 0, contents.into())?;
            self.dirty.add_temporary(file);
            renames.push((temporary, name));
        }
        let mut set = self.sync_set()?;
        self.epochs_dirty = false;
        self.late_arrivals.written();
        (set.recovery_point, set.renames) = (Some(set.end), renames);
        Ok(set)
    }

    /// Whether the log consists of a single segment file, small enough that recovery needs no auxiliary
    /// files.
    pub fn is_bare(&self) -> bool {
        let has_files =
            self.has_derived_files || !self.snapshots.is_empty() || !self.late_arrivals.is_empty();
        let is_small = matches!(&self.segments[..], [only] if only.size <= SMALL_BYTES);
        is_small && !has_files && !self.needs_snapshot()
    }

    /// Whether a segment below the log start must stay until the next checkpoint, because recovery would need
    /// its batches to rebuild the producer state.
    pub fn needs_snapshot(&self) -> bool {
        self.lacks_snapshot && !self.producers.is_empty() && self.has_segments_below_start()
    }

    /// Like [`Log::checkpoint_set`], but a [bare](Log::is_bare) log stays bare and frees the unused memory of
    /// its queues.
    ///
    /// # Errors
    /// A disk operation fails.
    pub fn lazy_checkpoint_set(&mut self) -> io::Result<SyncSet<D>> {
        if !self.is_bare() {
            return self.checkpoint_set();
        }
        self.persist_aborted()?;
        let set = self.sync_set()?;
        self.writes.shrink_to_fit();
        self.staged.shrink_to_fit();
        self.dirty.shrink_to_fit();
        Ok(SyncSet { recovery_point: Some(set.end), ..set })
    }

    /// Records that `set` has been synced. A set made before a truncation does not advance the durable end.
    pub fn synced(&mut self, set: &SyncSet<D>) {
        self.dirty.synced(&set.dirs);
        if !self.durability.synced(set, self.completed_end) {
            return;
        }
        if set.recovery_point.is_some() {
            // The checkpoint of a bare log has no snapshot.
            self.lacks_snapshot = !self.has_derived_files;
        } else if set.state.is_none() {
            self.close_sealed();
            return self.check();
        }
        // A partition that is rarely written should hold no file descriptor between writes.
        self.close_idle();
        for segment in &mut self.segments {
            segment.tail.take_if(|tail| tail.start().is_none());
        }
        let (_, sealed) = self.segments.split_last_mut().expect("a log has an active segment");
        for segment in sealed.iter_mut().filter(|s| s.end <= self.durability.recovery_point()) {
            segment.offsets.seal();
            segment.times.seal();
        }
        self.check();
    }

    /// Closes the sealed segments that are synced. Reads reopen them on demand.
    fn close_sealed(&mut self) {
        let (synced, last) = (self.durability.synced_end(), self.segments.len() - 1);
        self.segments[..last].iter().filter(|s| s.end <= synced).for_each(Segment::close);
    }

    /// Closes all fully synced segments, including the active one.
    pub fn close_idle(&mut self) {
        self.close_sealed();
        if !self.is_writing() && self.durability.synced_end() == self.log_end {
            self.active().close();
        }
    }

    /// Closes all segments, unless a write is in flight or some records are durable only in the journal. The
    /// next sync reopens them.
    pub fn close_all(&self) {
        if !self.is_writing() && self.durability.synced_end() == self.durability.durable_end() {
            self.segments.iter().for_each(Segment::close);
        }
    }

    /// Removes obsolete producer snapshots at or below the recovery point, which must already be in the
    /// directory's checkpoint. Keeps the latest one for recovery, and those at segment base offsets for
    /// truncation.
    pub fn drop_snapshots(&mut self) {
        let covered = self.snapshots.iter().filter(|s| **s <= self.durability.recovery_point()).count();
        let Some(last) = covered.checked_sub(1) else { return };
        let segments = &self.segments;
        let is_base = |offset: &Offset| segments.binary_search_by_key(offset, |s| s.base).is_ok();
        let (disk, dir, mut at) = (&self.disk, &self.dir, 0);
        self.snapshots.retain(|offset| {
            let is_kept = last <= at || is_base(offset);
            at += 1;
            if !is_kept {
                // A failure only leaves an extra file, which is removed after the next startup.
                let _ = disk.remove(&segment::path(dir, *offset, "snapshot"));
            }
            is_kept
        });
    }
}
