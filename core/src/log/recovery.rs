//! Opens a log and recovers it after a crash.
//!
//! Everything below the recovery point was durable and is trusted. Corruption found there is reported, and the log is
//! left unchanged. Above it, recovery validates each batch and truncates the log at the first that is torn, out of
//! sequence or fails its checksum. All later data is removed, and the caller syncs before appending, so that old
//! batches cannot reappear after new ones.
//!
//! The [state](super::state) of a light checkpoint takes the place of the recovery point in these rules. It also has what
//! the derived files lack up to its end.
//!
//! A backup copied from a running broker is not a point-in-time image: its recovery point may be newer than its
//! segments. Segments are append-only, so such a copy can only be short at the tail of the log. [`Log::open_copy`]
//! accepts and reports a missing tail, but still rejects other corruption.

mod opening;

use std::{io, sync::Arc};

use self::opening::SegmentLoader;
pub(super) use self::opening::intact_end;
pub use super::open_error::OpenError;
use super::{
    EPOCHS_FILE, Log, LogConfig,
    aborted::AbortedIndex,
    base_of,
    compaction::CLEANED,
    index::{Index, OffsetEntry},
    late_arrivals::LATE_ARRIVALS_FILE,
    leader_epochs::LeaderEpochs,
    local_start::{LOCAL_START_FILE, LocalStart},
    producer_state::ProducerState,
    segment::{self, Placed, Segment, remove_segment},
    state::LogState,
};
use crate::{
    env::{Disk, File, OpenMode, disk::read_file},
    record::BatchView,
    situations::{Situation, reached},
    types::{LeaderEpoch, Offset, ProducerId, Timestamp},
};

/// What is known about a log before it is opened.
#[derive(Clone, Copy, Debug, Default)]
pub struct Known {
    /// The recovery point, from the directory's checkpoint.
    pub recovery_point: Offset,
    /// The log start offset, from the directory's checkpoint.
    pub log_start: Offset,
    /// The directory was closed cleanly, so the whole log is trusted.
    pub clean: bool,
    /// A sync has failed since boot, so the page cache may hold data that is not on the device.
    pub cache_in_doubt: bool,
}

impl Known {
    /// Whether everything known to be durable is below the log start offset, where missing data is not corruption.
    fn needs_nothing_below_start(&self) -> bool {
        !self.clean && self.recovery_point <= self.log_start
    }
}

/// How a log is opened.
#[derive(Clone, Copy, Debug, Default)]
pub struct Recovery<'a> {
    /// Allows what [`Log::open_copy`] does after a crash.
    pub is_copy: bool,
    /// See [`Log::writable_from`].
    pub writable_from: LeaderEpoch,
    /// The stored state of the log. It is ignored unless it extends the known recovery point.
    pub state: Option<&'a LogState>,
}

/// The results of opening a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The number of bytes read for validation.
    pub scanned_bytes: u64,
    /// The number of bytes truncated.
    pub cut_bytes: u64,
    /// The log end offset of a backup copy that is missing its tail.
    pub copied_to: Option<Offset>,
    /// The largest producer id in the log.
    pub last_producer: Option<ProducerId>,
    /// The number of segments renamed to `.stray` because they are beyond the end of the log.
    pub strays: u32,
}

/// Finishes an interrupted deletion by removing the segments below both the log start offset and the recovery point.
/// Directory changes become durable in any order, so a crash can leave gaps between these segments.
fn remove_leftovers<D: Disk>(
    disk: &D,
    dir: &str,
    bases: &mut Vec<Offset>,
    known: &Known,
) -> Result<(), OpenError> {
    let kept_from = known.log_start.min(known.recovery_point);
    let below = bases.partition_point(|base| *base <= kept_from).saturating_sub(1);
    // A segment that compaction merged from several may reach past the start. Those that it replaced may be only partly there.
    let reaches_start =
        |base: &Offset| end_of(disk, dir, *base).is_some_and(|end| bases[below + 1..].contains(&end));
    let count = bases[..below].iter().position(reaches_start).unwrap_or(below);
    crate::planted!("log/removes-merged-segment": count = below);
    for base in bases.drain(..count) {
        step("removing a segment before the log's start", remove_segment(disk, dir, base))?;
    }
    Ok(())
}

/// The offset after a sealed segment's last batch, unless the segment cannot be read to its end.
fn end_of<D: Disk>(disk: &D, dir: &str, base: Offset) -> Option<Offset> {
    let size = disk.open(&segment::path(dir, base, "log"), OpenMode::Existing).ok()?.len().ok()?;
    let index = Index::<OffsetEntry>::sealed(disk, segment::path(dir, base, "index")).ok()?;
    let from = index.last(disk).ok()?.map_or(0, |entry| u64::from(entry.position));
    let mut end = None;
    let walked = Segment::unindexed(dir, base, size, Timestamp(0)).walk(disk, from, |_, batch| {
        end = (batch.position + batch.size == size).then_some(batch.last_offset + 1);
        true
    });
    walked.ok().and(end)
}

/// Whether `name` is a leftover `.deleted`, `.cleaned` or `.tmp` file of the log.
pub(super) fn is_leftover(name: &str) -> bool {
    let of = name.strip_suffix(".deleted").or(name.strip_suffix(CLEANED));
    of.is_some_and(|of| segment::parse_file_name(of).is_some())
        || matches!(name.strip_suffix(".tmp"), Some(EPOCHS_FILE | LATE_ARRIVALS_FILE | LOCAL_START_FILE))
}

fn step<T>(doing: &'static str, result: io::Result<T>) -> Result<T, OpenError> {
    result.map_err(|source| OpenError::Disk { doing, source })
}

impl<D: Disk> Log<D> {
    /// Opens and recovers the log in `dir`.
    ///
    /// # Errors
    /// A disk operation fails, or durable data is corrupt.
    pub fn open(
        disk: D,
        dir: &str,
        config: Arc<LogConfig>,
        known: Known,
        now: Timestamp,
    ) -> Result<(Log<D>, Report), OpenError> {
        Log::recover(disk, dir, config, known, Recovery::default(), now)
    }

    /// Opens a backup copy, which may have been taken while the log was being written.
    ///
    /// # Errors
    /// A disk operation fails, or the copy is corrupt in a way that concurrent writes cannot explain.
    pub fn open_copy(
        disk: D,
        dir: &str,
        config: Arc<LogConfig>,
        known: Known,
        now: Timestamp,
    ) -> Result<(Log<D>, Report), OpenError> {
        // After a clean shutdown the checkpoint cannot be newer than the segments, so the normal rules apply.
        Log::recover(disk, dir, config, known, Recovery { is_copy: !known.clean, ..Recovery::default() }, now)
    }

    /// Opens any log.
    ///
    /// # Errors
    /// Fails like [`Log::open`] or [`Log::open_copy`].
    pub fn recover(
        disk: D,
        dir: &str,
        config: Arc<LogConfig>,
        known: Known,
        Recovery { is_copy, writable_from, state }: Recovery<'_>,
        now: Timestamp,
    ) -> Result<(Log<D>, Report), OpenError> {
        let full_point = known.recovery_point;
        let state = state.filter(|state| !known.clean && state.recovery_point() == full_point);
        let known = Known { recovery_point: state.map_or(full_point, LogState::end), ..known };
        crate::planted!("checkpoint/advances-the-recovery-point": full_point = known.recovery_point);
        // In a copy, the state may be newer than the segments.
        let derived = state.filter(|_| !is_copy).and_then(LogState::derived);
        let mut bases = Vec::new();
        let (mut snapshots, mut indexes, mut old) = (Vec::new(), Vec::new(), Vec::new());
        let (mut has_derived_files, mut stored) = (false, None);
        let mut has_late_arrivals = false;
        for name in step("listing a log's directory", disk.list(dir))? {
            has_late_arrivals |= name == LATE_ARRIVALS_FILE;
            has_derived_files |= name.starts_with(EPOCHS_FILE) || name.ends_with("index");
            match segment::parse_file_name(&name) {
                Some((base, "log")) => bases.push(base),
                Some((offset, "snapshot")) => snapshots.push(offset),
                Some((base, "index" | "timeindex" | segment::TXNINDEX)) => indexes.push((base, name)),
                _ if name == LOCAL_START_FILE => stored = LocalStart::read(&disk, dir)?,
                _ if is_leftover(&name) => old.push(format!("{dir}/{name}")),
                // Ignore unknown files, such as an operator's backup of a segment.
                _ => {}
            }
        }
        // A crash can remove a segment and keep its indexes. A later segment with that base offset would take them for its own.
        let orphans = indexes.extract_if(.., |(base, _)| bases.binary_search(base).is_err());
        old.extend(orphans.map(|(_, name)| format!("{dir}/{name}")));
        let is_txnindex = |(_, name): &&(Offset, String)| name.ends_with(segment::TXNINDEX);
        let mut aborting = Vec::from_iter(indexes.iter().filter(is_txnindex).map(|(base, _)| *base));
        let (counts, has_leftovers) = ((bases.len(), snapshots.len()), !old.is_empty());
        let log_start =
            stored.as_ref().map_or(known.log_start, |stored| stored.log_start.max(known.log_start));
        let stored_local_start = stored.map(|stored| stored.offset);
        // The segments begin at the local start, so the rules below take that for the log's start.
        let known =
            Known { log_start: stored_local_start.map_or(log_start, |at| at.max(log_start)), ..known };
        let is_partly_remote = log_start < known.log_start;
        if let Some(&first) =
            bases.first().filter(|first| is_copy && is_partly_remote && known.log_start < **first)
        {
            // The log cannot simply start later, as other copies do, because its remote records would be deleted.
            return Err(OpenError::Beheaded { dir: dir.to_owned(), log_start: known.log_start, first });
        }
        // After a crash of the process, the local start may exist only in the page cache. If no deletion has visibly begun, its
        // segments are left to retention, which runs after the directory has been synced.
        let is_intact =
            |pair: &[Offset]| pair[1] <= log_start || end_of(&disk, dir, pair[0]) == Some(pair[1]);
        let are_kept = is_partly_remote
            && !known.clean
            && bases.windows(2).take_while(|pair| pair[1] <= known.log_start).all(is_intact);
        remove_leftovers(
            &disk,
            dir,
            &mut bases,
            &if are_kept { Known { log_start, ..known } } else { known },
        )?;
        let mut strays = 0;
        if known.clean && Offset(0) < known.recovery_point {
            // After a clean shutdown the log ends at its recovery point. Any later segment was copied in from
            // elsewhere.
            let own = bases.partition_point(|base| *base <= known.recovery_point);
            for base in bases.drain(own..) {
                let path = segment::path(dir, base, "log");
                step("moving a segment aside", disk.rename(&path, &format!("{path}.stray")))?;
                strays += 1;
            }
        }
        let mut opening = SegmentLoader {
            disk: &disk,
            dir,
            known,
            full_point,
            derived: derived.as_ref(),
            is_copy,
            config: &config,
            report: Report { strays, ..Report::default() },
            epoch: LeaderEpoch(-1),
            last_epoch: None,
            written: Vec::new(),
            replaced: Vec::new(),
        };
        let mut segments = opening.segments(&bases, now)?;
        if (is_partly_remote || !is_copy && known.needs_nothing_below_start())
            && segments.last().is_some_and(|s| s.end < known.log_start)
        {
            // Retention deleted the whole log, and a power loss then restored a deleted segment's directory entry and
            // lost the new segment's. If everything below the log start was durable, the old segment cannot be empty.
            let last = segments.last().expect("the last segment ends before the log start");
            if last.size == 0 && known.recovery_point == known.log_start {
                return Err(opening.damaged(last.base, 0, "the file is empty but should contain records"));
            }
            opening.remove_from(&bases)?;
            segments.clear();
        }
        // Remove these files only after validation, so that a rejected log keeps them.
        for path in old.iter().chain(&opening.replaced) {
            match disk.remove(path) {
                // While a log is being reopened, retention may still be removing files that it renamed earlier.
                Err(e) if e.kind() == io::ErrorKind::NotFound => {}
                removed => step("removing an old file", removed)?,
            }
        }
        let are_segments_kept =
            !segments.is_empty() && segments.len() == counts.0 && opening.replaced.is_empty();
        if segments.is_empty() {
            segments.push(step("making a segment", Segment::create(&disk, dir, known.log_start, now))?);
        }
        let SegmentLoader { mut report, written, last_epoch, .. } = opening;
        segments.shrink_to_fit();
        let mut log = Log::assemble(disk, dir, config, segments);
        log.has_derived_files = has_derived_files || !written.is_empty();
        written.into_iter().for_each(|path| log.dirty.add_path(path));
        log.writable_from = writable_from;
        log.snapshots = snapshots;
        log.stored_local_start = stored_local_start.map(|at| at.min(log.log_end));
        crate::planted!("remote/log-start-is-local-start": log_start = known.log_start);
        if is_partly_remote {
            log.log_start = log.log_start.min(log_start);
        }
        aborting.retain(|base| log.segments.binary_search_by_key(base, |s| s.base).is_ok());
        log.aborted =
            step("reading aborted transactions", AbortedIndex::load(&log.disk, &log.dir, &aborting))?;
        let recovery_point = full_point.clamp(log.segments[0].base, log.log_end);
        log.durability.restart_at(if known.clean { log.log_end } else { recovery_point });
        let end = known.recovery_point;
        let derived = derived.filter(|_| (recovery_point..=log.log_end).contains(&end));
        log.durability.found_synced(end.min(log.log_end));
        // Read epochs and producers from where their checkpoints end, not from the beginning of the log.
        let epochs = derived.as_ref().map(|derived| (end, derived.epochs.as_str()));
        log.load_epochs((!is_copy).then_some(known.log_start), epochs)?;
        if last_epoch.is_some() && last_epoch < log.epochs.latest() {
            // The epoch file has no checksum. A corrupt epoch above that of the last batch would make this log look
            // like the most up-to-date replica.
            log.rebuild_epochs()?;
        }
        log.drop_later_snapshots()?;
        let (taken_at, summary) = match derived.as_ref().and_then(|of| ProducerState::restore(&of.producers))
        {
            Some((producers, summary)) => {
                reached(Situation::StateRestored);
                crate::planted!("checkpoint/forgets-producers": producers = ProducerState::default());
                log.producers = log.replay_transactions(end, producers)?;
                (Some(end), summary.to_vec())
            }
            None => {
                let summary = log.load_producers()?;
                (log.snapshots.last().copied(), summary)
            }
        };
        log.lacks_snapshot = log.snapshots.is_empty();
        if taken_at.is_some_and(|at| log.aborted.differs_from(&summary, at, &log.segments)) {
            let (first, producers) = log.first_producers()?;
            log.replay_transactions(first, producers)?;
            step("writing aborted transactions", log.persist_aborted())?;
        }
        log.advance_start(log_start.clamp(log.log_start, log.log_end));
        let arrivals = derived.map(|derived| (end, derived.late_arrivals));
        step("reading the arrival times", log.load_late_arrivals(arrivals, has_late_arrivals, now))?;
        if is_copy {
            // The copied files may exist only in the page cache.
            log.durability.restart_at(log.segments[0].base);
        }
        report.last_producer = log.producers.last();

        log.dirty.recovered(known.clean);
        // Rewrite the epoch file, because the version just read may exist only in the page cache. The next recovery
        // point must not rely on epochs that are not on the device.
        log.epochs_dirty |= !known.clean;
        log.is_as_found = are_segments_kept
            && log.snapshots.len() == counts.1
            && !has_leftovers
            && aborting.is_empty()
            && report.cut_bytes == 0;
        // Release the file descriptors, because startup may open thousands of logs.
        log.segments.iter().for_each(Segment::close);
        log.check();
        Ok((log, report))
    }

    /// Notes that the files which recovery has just found were durable. Returns whether it has left them unchanged, so that
    /// they need no sync.
    pub fn found_durable(&mut self) -> bool {
        let is_as_found = std::mem::take(&mut self.is_as_found);
        if is_as_found {
            self.dirty.found_durable();
            self.durability.found_synced(self.log_end);
        }
        is_as_found
    }

    /// Rebuilds the leader epochs from the batches, ignoring the epoch file.
    ///
    /// In a backup, that file may have been copied at a different time than the segments, for example after a
    /// truncation. With wrong epochs a follower would truncate endlessly, or fail to truncate.
    ///
    /// # Errors
    /// A disk operation fails, or a batch is corrupt.
    pub fn rebuild_epochs(&mut self) -> Result<(), OpenError> {
        self.load_epochs(None, None)
    }

    /// `trusted_from` is the checkpointed start of the local records, or `None` if the epoch file is to be ignored. The end and
    /// the text of a light checkpoint take the place of the recovery point and the file.
    fn load_epochs(
        &mut self,
        trusted_from: Option<Offset>,
        checkpointed: Option<(Offset, &str)>,
    ) -> Result<(), OpenError> {
        let (trusted_to, text) = match checkpointed {
            Some((end, text)) => (end, Some(text.as_bytes().to_vec())),
            None if self.has_derived_files => {
                let text = read_file(&self.disk, &format!("{}/{EPOCHS_FILE}", self.dir));
                (self.recovery_point(), step("reading the leader epochs", text)?)
            }
            None => (self.recovery_point(), None),
        };
        let stored = text.and_then(|bytes| LeaderEpochs::parse(std::str::from_utf8(&bytes).ok()?));
        let stored = stored.filter(|_| trusted_from.is_some());
        let known = stored.is_some();
        self.epochs = stored.unwrap_or_default();
        let (first, latest) = (self.epochs.first_offset(), self.epochs.latest());
        // Trust the file only below the recovery point, because later entries may predate a truncation. Without the
        // file, scan every batch.
        self.epochs.truncate_from_end(trusted_to);
        // Retention shortens the file before the new log start is checkpointed, so a crash can bring back records that it lacks.
        if let Some((start, first)) = trusted_from.zip(first).filter(|(start, first)| start < first) {
            let mut earlier = LeaderEpochs::default();
            self.walk_between(start, first, |_, batch| {
                earlier.assign(batch.leader_epoch, batch.base_offset.max(start));
            })?;
            self.epochs.replace_below(first, earlier);
        }
        let mut from = if known { trusted_to } else { self.log_start };
        if self.log_start < self.local_start()
            && let Some(stored) = LocalStart::read(&self.disk, &self.dir)?
        {
            // No batches are left for these epochs, and the epoch file may predate a restart of the log.
            self.epochs.replace_below(stored.offset, stored.epochs);
            self.epochs.truncate_from_start(self.log_start);
            from = from.max(stored.offset);
        }
        let mut epochs = std::mem::take(&mut self.epochs);
        let mut dirty = !known || self.epochs.latest() != latest;
        self.walk_from(from, |_, batch| dirty |= epochs.assign(batch.leader_epoch, batch.base_offset))?;
        // The file may predate a restart of the log at a later offset. Its last epoch would then seem to reach up to that offset.
        epochs.truncate_from_start(self.log_start);
        self.epochs = epochs;
        self.epochs_dirty = dirty;
        Ok(())
    }

    /// Removes the snapshots above the recovery point. They may have survived a power loss without the aborted
    /// transaction entries that they depend on.
    fn drop_later_snapshots(&mut self) -> Result<(), OpenError> {
        while let Some(offset) = self.snapshots.pop_if(|offset| self.durability.recovery_point() < *offset) {
            let removed = self.disk.remove(&segment::path(&self.dir, offset, "snapshot"));
            step("removing a snapshot", removed)?;
        }
        Ok(())
    }

    /// Loads the latest valid snapshot within the log, removes later snapshots and replays the batches after it.
    /// Returns the snapshot's summary of the aborted transaction index.
    pub(super) fn load_producers(&mut self) -> Result<Vec<u8>, OpenError> {
        let (mut producers, mut summary) = Default::default();
        while let Some(&offset) = self.snapshots.last() {
            let path = segment::path(&self.dir, offset, "snapshot");
            let bytes = step("reading a snapshot", read_file(&self.disk, &path))?;
            let state = bytes.as_deref().and_then(ProducerState::restore);
            if state.is_some() {
                reached(Situation::SnapshotRestored);
            }
            // A snapshot below the first segment is unusable, because the batches in between can no longer be replayed.
            let is_within_log = (self.segments[0].base..=self.log_end).contains(&offset);
            if let Some((state, trailer)) = state.filter(|_| is_within_log) {
                (producers, summary) = (state, trailer.to_vec());
                break;
            }
            step("removing a snapshot", self.disk.remove(&path))?;
            self.snapshots.pop();
        }
        let (from, producers) = match self.snapshots.last() {
            Some(offset) => (*offset, producers),
            None => self.first_producers()?,
        };
        crate::planted!("log/replays-only-the-active-segment": from = from.max(self.segments[self.segments.len() - 1].base));
        self.producers = self.replay_transactions(from, producers)?;
        Ok(summary)
    }

    /// Replays the log from `from` to rebuild the transactions that end there or later. Takes the producer state at
    /// `from` and returns the state at the log end.
    fn replay_transactions(
        &mut self,
        from: Offset,
        mut producers: ProducerState,
    ) -> Result<ProducerState, OpenError> {
        let segments = &self.segments;
        let cut = self.aborted.truncate(&self.disk, &self.dir, from, |offset| base_of(segments, offset));
        step("truncating aborted transactions", cut)?;
        let (mut ended, writable_from) = (Vec::new(), self.writable_from);
        self.walk_from(from, |view, _| {
            ended.extend(
                producers
                    .note_in(view, writable_from)
                    .map(|transaction| (transaction, producers.first_open())),
            );
        })?;
        self.unreplicated.clear();
        ended
            .into_iter()
            .for_each(|(transaction, first_open)| self.transaction_ended(transaction, first_open));
        Ok(producers)
    }

    fn walk_from(&self, from: Offset, visit: impl FnMut(&BatchView<'_>, &Placed)) -> Result<(), OpenError> {
        self.walk_between(from, Offset(i64::MAX), visit)
    }

    /// Does the same for the batches that begin before `end`.
    fn walk_between(
        &self,
        from: Offset,
        end: Offset,
        mut visit: impl FnMut(&BatchView<'_>, &Placed),
    ) -> Result<(), OpenError> {
        for segment in self.segments.iter().filter(|s| from < s.end && s.base < end) {
            let was_open = segment.is_open();
            if let Some(first) = step("reading batch headers", segment.find(&self.disk, from))? {
                let walked = segment.walk(&self.disk, first.position, |view, batch| {
                    let is_within = batch.base_offset < end;
                    if is_within {
                        visit(view, batch);
                    }
                    is_within
                });
                step("reading batch headers", walked)?;
            }
            if !was_open {
                segment.close();
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod copies;
