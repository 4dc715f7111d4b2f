//! Opening a log: what survived a crash, and what is cut.
//!
//! Below the recovery point everything was durable, so it is believed; damage found there is reported and
//! nothing is changed. Above it batches are read one by one, and the log ends before the first that is
//! torn, does not follow its predecessor, or fails its checksum. What lies behind is removed, so that old
//! batches cannot come back behind new ones; the caller syncs before it appends.
//!
//! A copy that was made while the log was written is of no single moment: the recovery point may be newer than the
//! segments. A segment only grows at its end, so such a copy lacks the end of the log and nothing else. That much
//! [`Log::open_copy`] accepts, and reports; any other damage is damage there too.

mod opening;

use std::{fmt, io, sync::Arc};

use self::opening::Opening;
use super::{
    EPOCHS_FILE, Log, LogConfig,
    aborted::AbortedIndex,
    base_of,
    compaction::CLEANED,
    leader_epochs::LeaderEpochs,
    producer_state::ProducerState,
    segment::{self, Placed, Segment, remove_segment},
};
use crate::{
    env::{
        Disk,
        disk::{Trouble, read_file},
    },
    record::BatchView,
    situations::{Situation, reached},
    types::{LeaderEpoch, Offset, ProducerId, Timestamp},
};

/// Why a log could not be opened.
#[derive(Debug)]
pub enum OpenError {
    /// The disk refused while we were `doing` this.
    Disk {
        /// The step.
        doing: &'static str,
        /// The disk's error.
        source: io::Error,
    },
    /// A part of the log that was durable is damaged. Nothing was changed.
    Damaged {
        /// The segment's file.
        file: String,
        /// Where in it.
        position: u64,
        /// The defect.
        why: &'static str,
    },
    /// The first segments of the log are missing.
    Beheaded {
        /// The log's directory.
        dir: String,
        /// Where the log starts by the directory's checkpoint.
        log_start: Offset,
        /// Where the first segment begins that is there.
        first: Offset,
    },
}

impl OpenError {
    /// Returns what the error says about the disk.
    pub fn trouble(&self) -> Trouble {
        match self {
            OpenError::Disk { source, .. } => Trouble::of(source),
            OpenError::Damaged { .. } | OpenError::Beheaded { .. } => Trouble::Damaged,
        }
    }
}

impl fmt::Display for OpenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OpenError::Disk { doing, source } => write!(f, "the disk failed while {doing}: {source}"),
            OpenError::Damaged { file, position, why } => {
                write!(f, "{file} is damaged at byte {position}, where it was durable: {why}")
            }
            OpenError::Beheaded { dir, log_start, first } => {
                write!(
                    f,
                    "{dir} starts at offset {log_start}, and its first segment is missing: the next begins at {first}"
                )
            }
        }
    }
}

impl std::error::Error for OpenError {}

/// The state of a log, as far as it is known before the log is opened.
#[derive(Clone, Copy, Debug, Default)]
pub struct Known {
    /// The recovery point, from the directory's checkpoint.
    pub recovery_point: Offset,
    /// The log start offset, from the directory's checkpoint.
    pub log_start: Offset,
    /// The directory was closed cleanly: the whole log is believed.
    pub clean: bool,
    /// The cache may show what the medium lacks: a sync has failed since the machine was started.
    pub cache_in_doubt: bool,
}

impl Known {
    /// Whether all that is known to be durable lies before the log's start: what is missing there is no damage.
    fn needs_nothing_below_start(&self) -> bool {
        !self.clean && self.recovery_point <= self.log_start
    }
}

/// The results of opening a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// Bytes that were read to be checked.
    pub scanned_bytes: u64,
    /// Bytes that were cut off.
    pub cut_bytes: u64,
    /// The end of a copy that lacks the end of its original.
    pub copied_to: Option<Offset>,
    /// The largest producer id in the log.
    pub last_producer: Option<ProducerId>,
    /// Segments that were moved aside: a log that was closed cleanly ended before them.
    pub strays: u32,
}

/// Removes segments that retention was about to remove: those before the one that holds the log's start, as far as the
/// recovery point goes. Their names are made durable in any order, so that some may be gone between others.
fn remove_leftovers<D: Disk>(
    disk: &D,
    dir: &str,
    bases: &mut Vec<Offset>,
    known: &Known,
) -> Result<(), OpenError> {
    let kept_from = known.log_start.min(known.recovery_point);
    let count = bases.partition_point(|base| *base <= kept_from).saturating_sub(1);
    for base in bases.drain(..count) {
        step("removing a segment before the log's start", remove_segment(disk, dir, base))?;
    }
    Ok(())
}

/// Whether a file is one that the log has renamed to remove it, or was about to rename, or has not finished.
fn is_old(name: &str) -> bool {
    let of = name.strip_suffix(".deleted").or(name.strip_suffix(CLEANED));
    of.is_some_and(|of| segment::parse_file_name(of).is_some())
        || name.strip_suffix(".tmp") == Some(EPOCHS_FILE)
}

fn step<T>(doing: &'static str, result: io::Result<T>) -> Result<T, OpenError> {
    result.map_err(|source| OpenError::Disk { doing, source })
}

impl<D: Disk> Log<D> {
    /// Opens the log that lies in `dir`.
    ///
    /// # Errors
    /// The disk fails, or what was durable is damaged.
    pub fn open(
        disk: D,
        dir: &str,
        config: Arc<LogConfig>,
        known: Known,
        now: Timestamp,
    ) -> Result<(Log<D>, Report), OpenError> {
        Log::recover(disk, dir, config, known, false, now)
    }

    /// Opens a copy of a log that may have been written while it was copied.
    ///
    /// # Errors
    /// The disk fails, or more is missing than a copy may lack.
    pub fn open_copy(
        disk: D,
        dir: &str,
        config: Arc<LogConfig>,
        known: Known,
        now: Timestamp,
    ) -> Result<(Log<D>, Report), OpenError> {
        // After a clean stop there is nothing that could be newer.
        Log::recover(disk, dir, config, known, !known.clean, now)
    }

    fn recover(
        disk: D,
        dir: &str,
        config: Arc<LogConfig>,
        known: Known,
        is_copy: bool,
        now: Timestamp,
    ) -> Result<(Log<D>, Report), OpenError> {
        let mut bases = Vec::new();
        let (mut snapshots, mut aborting, mut old) = (Vec::new(), Vec::new(), Vec::new());
        for name in step("listing a log's directory", disk.list(dir))? {
            match segment::parse_file_name(&name) {
                Some((base, "log")) => bases.push(base),
                Some((offset, "snapshot")) => snapshots.push(offset),
                Some((base, segment::TXNINDEX)) => aborting.push(base),
                _ if is_old(&name) => old.push(format!("{dir}/{name}")),
                // A copy that somebody has made beside the log, say.
                _ => {}
            }
        }
        remove_leftovers(&disk, dir, &mut bases, &known)?;
        let mut strays = 0;
        if known.clean && Offset(0) < known.recovery_point {
            // After a clean stop the log ends at its recovery point. Behind it lies what a copy has mixed in.
            let own = bases.partition_point(|base| *base <= known.recovery_point);
            for base in bases.drain(own..) {
                let path = segment::path(dir, base, "log");
                step("moving a segment aside", disk.rename(&path, &format!("{path}.stray")))?;
                strays += 1;
            }
        }
        let mut opening = Opening {
            disk: &disk,
            dir,
            known,
            is_copy,
            config: &config,
            report: Report { strays, ..Report::default() },
            epoch: LeaderEpoch(-1),
            last_epoch: None,
            written: Vec::new(),
        };
        let mut segments = opening.segments(&bases, now)?;
        if !is_copy
            && known.needs_nothing_below_start()
            && segments.last().is_some_and(|s| s.end < known.log_start)
        {
            // Retention had removed the whole log. A power loss brought the name of a removed segment back, and took that
            // of the new one. Where everything up to the log's start was durable, such a segment has its records.
            let last = segments.last().expect("it ends before the start");
            if last.size == 0 && known.recovery_point == known.log_start {
                return Err(opening.damaged(last.base, 0, "the file is empty, and had records"));
            }
            opening.remove_from(&bases)?;
            segments.clear();
        }
        // A log that is refused stays as it was found.
        for path in old {
            match disk.remove(&path) {
                // While a log is opened again, retention may still remove files that it renamed before.
                Err(e) if e.kind() == io::ErrorKind::NotFound => {}
                removed => step("removing an old file", removed)?,
            }
        }
        if segments.is_empty() {
            segments.push(step("making a segment", Segment::create(&disk, dir, known.log_start, now))?);
        }
        let Opening { mut report, written, last_epoch, .. } = opening;
        let mut log = Log::assemble(disk, dir, config, segments);
        log.beside_closed = written;
        log.snapshots = snapshots;
        aborting.retain(|base| log.segments.binary_search_by_key(base, |s| s.base).is_ok());
        log.aborted =
            step("reading aborted transactions", AbortedIndex::load(&log.disk, &log.dir, &aborting))?;
        log.recovery_point = known.recovery_point.clamp(log.segments[0].base, log.log_end);
        if known.clean {
            log.recovery_point = log.log_end;
        }
        // Read epochs and producers from where their checkpoints end, not from the beginning of the log.
        log.load_epochs(!is_copy)?;
        if last_epoch.is_some() && last_epoch < log.epochs.latest() {
            // The file has no checksum. With an epoch that no batch has, this log would pass for the newest.
            log.distrust_epochs()?;
        }
        log.drop_later_snapshots()?;
        let census = log.load_producers()?;
        if log.snapshots.last().is_some_and(|at| log.aborted.lacks(&census, *at, &log.segments)) {
            log.replay_transactions(log.segments[0].base, ProducerState::default())?;
            step("writing aborted transactions", log.persist_aborted())?;
        }
        log.advance_start(known.log_start.clamp(log.log_start, log.log_end));
        if is_copy {
            // The copy may be in the page cache alone.
            log.recovery_point = log.segments[0].base;
        }
        report.last_producer = log.producers.last();
        log.durable_end = log.recovery_point;
        log.entries_dirty = !known.clean || !log.beside.is_empty();
        // Write the epochs again: the file that was read may be in the page cache alone, and must not cover
        // more than the medium has.
        log.epochs_dirty |= !known.clean;
        // Thousands of logs are opened one after the other.
        log.segments.iter().for_each(Segment::close);
        log.check();
        Ok((log, report))
    }

    /// Reads the leader epochs from all batches. The file of a copy may be of another moment than its segments: of after a
    /// cut, say, that they do not show. By such epochs a follower would be cut for ever, or never.
    ///
    /// # Errors
    /// The disk fails, or a batch is damaged.
    pub fn distrust_epochs(&mut self) -> Result<(), OpenError> {
        self.load_epochs(false)
    }

    fn load_epochs(&mut self, is_believed: bool) -> Result<(), OpenError> {
        let path = format!("{}/{EPOCHS_FILE}", self.dir);
        let text = step("reading the leader epochs", read_file(&self.disk, &path))?;
        let stored = text.and_then(|bytes| LeaderEpochs::parse(std::str::from_utf8(&bytes).ok()?));
        let stored = stored.filter(|_| is_believed);
        let known = stored.is_some();
        self.epochs = stored.unwrap_or_default();
        let latest = self.epochs.latest();
        // The file covers what lies below the recovery point; without it every batch is asked. What it says of the rest
        // may be of before a cut, when other batches were there.
        self.epochs.truncate_from_end(self.recovery_point);
        let from = if known { self.recovery_point } else { self.log_start };
        let mut epochs = std::mem::take(&mut self.epochs);
        let mut dirty = !known || self.epochs.latest() != latest;
        self.walk_from(from, |_, batch| dirty |= epochs.assign(batch.leader_epoch, batch.base_offset))?;
        self.epochs = epochs;
        self.epochs_dirty = dirty;
        Ok(())
    }

    /// Removes the snapshots behind the recovery point. A loss of power may have left them, and not what they need of the index
    /// of aborted transactions.
    fn drop_later_snapshots(&mut self) -> Result<(), OpenError> {
        while let Some(offset) = self.snapshots.pop_if(|offset| self.recovery_point < *offset) {
            let removed = self.disk.remove(&segment::path(&self.dir, offset, "snapshot"));
            step("removing a snapshot", removed)?;
        }
        Ok(())
    }

    /// Loads the latest snapshot that the log reaches, replays what follows, removes later ones. Returns the snapshot's census
    /// of aborted transactions.
    pub(super) fn load_producers(&mut self) -> Result<Vec<u8>, OpenError> {
        let (mut producers, mut census) = Default::default();
        while let Some(&offset) = self.snapshots.last() {
            let path = segment::path(&self.dir, offset, "snapshot");
            let bytes = step("reading a snapshot", read_file(&self.disk, &path))?;
            let state = bytes.as_deref().and_then(ProducerState::restore);
            if state.is_some() {
                reached(Situation::SnapshotRestored);
            }
            // Between one below the first segment and that segment producers did what nobody knows any more.
            let is_bridged = (self.segments[0].base..=self.log_end).contains(&offset);
            if let Some((state, trailer)) = state.filter(|_| is_bridged) {
                (producers, census) = (state, trailer.to_vec());
                break;
            }
            step("removing a snapshot", self.disk.remove(&path))?;
            self.snapshots.pop();
        }
        let from = self.snapshots.last().copied().unwrap_or(self.segments[0].base);
        self.producers = self.replay_transactions(from, producers)?;
        Ok(census)
    }

    /// Finds the transactions again that end from an offset on, given the producers there. Returns those at the log's end.
    fn replay_transactions(
        &mut self,
        from: Offset,
        mut producers: ProducerState,
    ) -> Result<ProducerState, OpenError> {
        let segments = &self.segments;
        let cut = self.aborted.cut(&self.disk, &self.dir, from, |offset| base_of(segments, offset));
        step("cutting aborted transactions", cut)?;
        let mut ended = Vec::new();
        self.walk_from(from, |view, _| {
            ended.extend(producers.note(view).map(|transaction| (transaction, producers.first_open())));
        })?;
        self.settling.clear();
        ended
            .into_iter()
            .for_each(|(transaction, first_open)| self.transaction_ended(transaction, first_open));
        Ok(producers)
    }

    fn walk_from(
        &self,
        from: Offset,
        mut visit: impl FnMut(&BatchView<'_>, &Placed),
    ) -> Result<(), OpenError> {
        for segment in self.segments.iter().filter(|s| from < s.end) {
            let was_open = segment.is_open();
            if let Some(first) = step("reading batch headers", segment.find(&self.disk, from))? {
                let walked = segment.walk(&self.disk, first.position, |view, batch| {
                    visit(view, batch);
                    true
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
