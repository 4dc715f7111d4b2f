//! One `.log` file with its indexes.

use std::{
    io,
    sync::{Mutex, MutexGuard},
};

use super::index::{Index, OffsetEntry, TimeEntry};
use crate::{
    env::{Disk, File, OpenMode},
    record::{BatchView, HEADER_BYTES, marker::MARKER_BYTES_MAX},
    types::{LeaderEpoch, Mono, Offset, Timestamp},
};

/// A batch as its header places it in a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Placed {
    /// Position in the file.
    pub position: u64,
    /// Size in bytes.
    pub size: u64,
    /// First offset.
    pub base_offset: Offset,
    /// Last offset.
    pub last_offset: Offset,
    /// Largest timestamp.
    pub max_timestamp: i64,
    /// Epoch of the leader that appended it.
    pub leader_epoch: LeaderEpoch,
    /// Whether records are left in it: compaction leaves batches that stand for offsets alone.
    pub has_records: bool,
}

impl Placed {
    /// Describes a batch of `size` bytes at `position`.
    pub(super) fn of(view: &BatchView<'_>, position: u64, size: usize) -> Placed {
        Placed {
            position,
            size: size as u64,
            base_offset: view.base_offset(),
            last_offset: view.last_offset(),
            max_timestamp: view.max_timestamp(),
            leader_epoch: view.leader_epoch(),
            has_records: 0 < view.record_count(),
        }
    }

    /// Whether the batch has records, and none of them has a timestamp.
    pub(super) fn is_untimed(&self) -> bool {
        self.has_records && self.max_timestamp < 0
    }
}

/// The endings of a segment's files.
pub(super) const ENDINGS: [&str; 4] = ["log", "index", "timeindex", TXNINDEX];
/// The ending of the file of aborted transactions.
pub(super) const TXNINDEX: &str = "txnindex";

/// Removes the files of a segment, as far as they are there.
pub(super) fn remove_segment<D: Disk>(disk: &D, dir: &str, base: Offset) -> io::Result<()> {
    for ending in ENDINGS {
        match disk.remove(&path(dir, base, ending)) {
            Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
            _ => {}
        }
    }
    Ok(())
}

/// Renames a file to end in `.deleted`; returns the new path, if there was such a file.
pub(super) fn rename_deleted<D: Disk>(disk: &D, path: &str) -> io::Result<Option<String>> {
    let deleted = format!("{path}.deleted");
    match disk.rename(path, &deleted) {
        Ok(()) => Ok(Some(deleted)),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(e),
    }
}

/// A segment: batches from `base` up to `end`.
pub struct Segment<D: Disk> {
    /// The offset that names it.
    pub base: Offset,
    /// The offset after its last record.
    pub end: Offset,
    /// The segment's size in bytes, writes in flight included.
    pub size: u64,
    /// How many of them can be read: the writes are complete.
    pub readable: u64,
    /// The largest timestamp and the last offset of the batch that has it.
    pub max_timestamp: Option<(i64, Offset)>,
    /// The largest timestamp of its first batch that has records.
    pub first_timestamp: Option<i64>,
    /// When it was made or opened, by the wall clock.
    pub created: Timestamp,
    /// When a batch was last placed in it, by the wall clock, if that was since it was opened.
    pub written_at: Option<Timestamp>,
    /// The last run of retention before that, if there was one in this process.
    pub written_after: Option<Mono>,
    /// Some records have no timestamp. Of a segment that an earlier process wrote, only the first and the last batches tell.
    pub has_untimed: bool,
    /// Offset to position.
    pub offsets: Index<OffsetEntry>,
    /// Timestamp to offset.
    pub times: Index<TimeEntry>,
    since_entry_bytes: u64,
    path: String,
    /// Its file while it is open: a descriptor each, and a log may have thousands of segments.
    file: Mutex<Option<D::File>>,
}

/// Bytes read at a time to walk from header to header.
const WALK_WINDOW_BYTES: usize = 4096;

/// The path of a segment's file: Kafka's 20 digits and an ending.
pub fn path(dir: &str, base: Offset, ending: &str) -> String {
    format!("{dir}/{base:020}.{ending}", base = base.0)
}

/// Offset and ending of such a file. Any other name is no segment's.
pub fn parse_file_name(name: &str) -> Option<(Offset, &str)> {
    let (digits, ending) = name.split_at_checked(20)?;
    let base = digits.bytes().all(|b| b.is_ascii_digit()).then(|| digits.parse().ok())??;
    Some((Offset(base), ending.strip_prefix('.').filter(|ending| !ending.contains('.'))?))
}

impl<D: Disk> Segment<D> {
    /// Makes an empty segment and its file.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn create(disk: &D, dir: &str, base: Offset, now: Timestamp) -> io::Result<Segment<D>> {
        let path = path(dir, base, "log");
        let file = disk.open(&path, OpenMode::Truncate)?;
        Ok(Segment {
            base,
            end: base,
            size: 0,
            readable: 0,
            max_timestamp: None,
            first_timestamp: None,
            created: now,
            written_at: None,
            written_after: None,
            has_untimed: false,
            offsets: Index::new(super::segment::path(dir, base, "index")),
            times: Index::new(super::segment::path(dir, base, "timeindex")),
            since_entry_bytes: 0,
            path,
            file: Mutex::new(Some(file)),
        })
    }

    /// A segment that lies on the disk, with indexes that the caller found good.
    pub fn existing(
        dir: &str,
        base: Offset,
        size: u64,
        now: Timestamp,
        offsets: Index<OffsetEntry>,
        times: Index<TimeEntry>,
    ) -> Segment<D> {
        Segment {
            base,
            end: base,
            size,
            readable: size,
            max_timestamp: None,
            first_timestamp: None,
            created: now,
            written_at: None,
            written_after: None,
            has_untimed: false,
            offsets,
            times,
            since_entry_bytes: 0,
            path: path(dir, base, "log"),
            file: Mutex::default(),
        }
    }

    /// A segment that lies on the disk, whose indexes are to be made anew from its batches.
    pub fn unindexed(dir: &str, base: Offset, size: u64, now: Timestamp) -> Segment<D> {
        let (offsets, times) = (path(dir, base, "index"), path(dir, base, "timeindex"));
        Segment::existing(dir, base, size, now, Index::new(offsets), Index::new(times))
    }

    /// Writes what the files of its indexes lack.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn persist_indexes(&mut self, disk: &D) -> io::Result<()> {
        self.time_entry_due();
        self.offsets.persist(disk)?;
        self.times.persist(disk).map(drop)
    }

    /// Closes its file until it is needed: a partition that nobody writes to takes no descriptor.
    pub fn close(&self) {
        *self.held() = None;
    }

    fn held(&self) -> MutexGuard<'_, Option<D::File>> {
        self.file.lock().expect("no thread panics with the lock")
    }

    /// Whether its file has its name and its batches still; keeps no file open for the look.
    ///
    /// # Errors
    /// The disk cannot open it.
    pub fn is_in_place(&self, disk: &D) -> io::Result<bool> {
        let holds = |file: &D::File| disk.holds(&self.path, file, self.readable);
        match &*self.held() {
            Some(file) => Ok(holds(file)),
            None => disk.open(&self.path, OpenMode::Existing).map(|file| holds(&file)),
        }
    }

    /// Whether its file is open, and was emptied between two writes.
    pub(super) fn has_hole(&self) -> bool {
        0 < self.readable && self.held().as_ref().is_some_and(File::begins_with_hole)
    }

    /// Opens its file for more batches, unless it is open. Behind a file that has become shorter they would follow a hole.
    ///
    /// # Errors
    /// The disk cannot open it; or, as [`io::ErrorKind::NotFound`], the file lacks batches.
    pub(super) fn open_to_append(&self, disk: &D) -> io::Result<()> {
        if self.is_open() || disk.holds(&self.path, &self.file(disk)?, self.readable) {
            return Ok(());
        }
        self.close();
        Err(io::Error::new(io::ErrorKind::NotFound, format!("{} is shorter than it was written", self.path)))
    }

    /// Whether its file is open.
    pub(super) fn is_open(&self) -> bool {
        self.held().is_some()
    }

    /// Returns the segment's file, which is opened when it is first needed.
    ///
    /// # Errors
    /// The disk cannot open it.
    pub fn file(&self, disk: &D) -> io::Result<D::File> {
        let mut held = self.held();
        if let Some(file) = &*held {
            return Ok(file.clone());
        }
        let file = disk.open(&self.path, OpenMode::Existing)?;
        *held = Some(file.clone());
        Ok(file)
    }

    /// Takes in the header of a batch that was placed at the end, and adds index entries when due.
    pub fn note(&mut self, batch: &Placed, interval_bytes: u64) {
        let relative = (batch.last_offset - self.base) as u32;
        if self.max_timestamp.is_none_or(|(max, _)| max < batch.max_timestamp) {
            self.max_timestamp = Some((batch.max_timestamp, batch.last_offset));
        }
        if batch.has_records {
            self.first_timestamp.get_or_insert(batch.max_timestamp);
            self.has_untimed |= batch.is_untimed();
        }
        if interval_bytes < self.since_entry_bytes {
            self.offsets.push(OffsetEntry { relative, position: batch.position as u32 });
            self.time_entry_due();
            self.since_entry_bytes = 0;
        }
        self.since_entry_bytes += batch.size;
        self.size = batch.position + batch.size;
        self.end = batch.last_offset + 1;
    }

    /// Takes in the batch that the last index entry points at, when a segment is read again from there.
    pub fn resume(&mut self, batch: &Placed) {
        if self.max_timestamp.is_none_or(|(max, _)| max < batch.max_timestamp) {
            self.max_timestamp = Some((batch.max_timestamp, batch.last_offset));
        }
        self.has_untimed |= batch.is_untimed();
        self.since_entry_bytes = batch.size;
        self.size = batch.position + batch.size;
        self.end = batch.last_offset + 1;
    }

    /// The time that retention counts from: the largest timestamp. Records without one count from when the segment was
    /// last written to (Kafka's rule, by the file's time of modification).
    ///
    /// # Errors
    /// The disk cannot tell when the file was written.
    pub fn newest_ms(&self, disk: &D) -> io::Result<i64> {
        let stamped = self.max_timestamp.map_or(-1, |(timestamp, _)| timestamp);
        if 0 <= stamped && !self.is_untimed() {
            return Ok(stamped);
        }
        let written_at = match self.written_at {
            Some(at) => Some(at),
            None => self.stored_before(disk)?,
        };
        Ok(stamped.max(written_at.unwrap_or(self.created).0))
    }

    /// When an earlier process wrote its last record; `None` if this one has written to it, or the disk does not know.
    ///
    /// # Errors
    /// The disk cannot tell.
    pub fn stored_before(&self, disk: &D) -> io::Result<Option<Timestamp>> {
        match &*self.held() {
            _ if self.written_at.is_some() => Ok(None),
            Some(file) => file.modified(),
            // Not kept open: nobody reads it.
            None => disk.open(&self.path, OpenMode::Existing)?.modified(),
        }
    }

    /// Whether its own batches are as old as its time index says, which has no checksum.
    pub fn is_truly(&self, disk: &D, is_old: impl Fn(i64) -> bool) -> bool {
        let Some((newest, offset)) = self.max_timestamp.filter(|(newest, _)| 0 <= *newest) else {
            return true;
        };
        let found = self.find(disk, offset).ok().flatten();
        // Without entries, only the last batches have told their time.
        if 0 < self.times.count() && found.is_some_and(|batch| batch.max_timestamp == newest) {
            return true;
        }
        let mut newest = -1;
        let walked = self.walk(disk, 0, |_, batch| {
            newest = newest.max(batch.max_timestamp);
            true
        });
        walked.is_ok() && is_old(newest)
    }

    /// Whether it is known to have records without a timestamp.
    pub fn is_untimed(&self) -> bool {
        self.has_untimed || self.first_timestamp.is_some_and(|first| first < 0)
    }

    /// Adds a time entry for the largest timestamp, unless it has one.
    pub fn time_entry_due(&mut self) {
        let Some((timestamp, offset)) = self.max_timestamp else { return };
        let entry = TimeEntry { timestamp, relative: (offset - self.base) as u32 };
        if 0 <= timestamp && self.times.last_key().is_none_or(|last| last < timestamp) {
            self.times.push(entry);
        }
    }

    /// The first batch whose last offset is at least `offset`. No checksum covers the offset of a batch, or the index: each must
    /// confirm the other.
    ///
    /// # Errors
    /// The disk cannot read; or, as [`io::ErrorKind::InvalidData`], that batch or the index has a wrong offset.
    pub fn find(&self, disk: &D, offset: Offset) -> io::Result<Option<Placed>> {
        let relative = (offset - self.base).max(0);
        let (floor, after) = self.offsets.around(disk, relative)?;
        let from = floor.map_or(0, |entry| entry.position.into());
        // Batches that are larger than the index's interval have an entry each: then the next one is the
        // batch itself, and the one before need not be read to get there.
        let is_readable = |position: u32| u64::from(position) + HEADER_BYTES as u64 <= self.readable;
        if let Some(after) =
            after.filter(|a| from + WALK_WINDOW_BYTES as u64 <= a.position.into() && is_readable(a.position))
            && floor.is_none_or(|f| i64::from(f.relative) < relative)
        {
            let mut header = [0; HEADER_BYTES];
            let read = self.file(disk)?.read_at(after.position.into(), &mut header)?;
            let placed = self.placed(&header[..read], after.position.into())?.1;
            if placed.base_offset <= offset && placed.last_offset == self.base + i64::from(after.relative) {
                return Ok(Some(placed));
            }
        }
        let mut indexed = floor.map(|entry| self.base + i64::from(entry.relative));
        let (mut next, mut last) = (self.base, None);
        self.walk(disk, from, |view, placed| {
            next = indexed.take().unwrap_or(next + i64::from(view.last_offset_delta())) + 1;
            last = Some(*placed);
            next <= offset
        })?;
        match last {
            Some(batch) if batch.last_offset != next + -1 => {
                let message = format!(
                    "the batch at byte {} of {} is not where its offset belongs",
                    batch.position, self.path
                );
                Err(io::Error::new(io::ErrorKind::InvalidData, message))
            }
            _ => Ok(last.filter(|_| offset < next)),
        }
    }

    /// Shows `visit` the header of each batch that can be read from position `from` on, while it says to go on. Of a marker it
    /// sees all.
    ///
    /// # Errors
    /// The disk cannot read.
    pub fn walk(
        &self,
        disk: &D,
        from: u64,
        mut visit: impl FnMut(&BatchView<'_>, &Placed) -> bool,
    ) -> io::Result<()> {
        let file = self.file(disk)?;
        let mut window = [0; WALK_WINDOW_BYTES];
        let (mut window_at, mut window_len) = (from, 0);
        let mut position = from;
        while position + HEADER_BYTES as u64 <= self.readable {
            let wanted = ((HEADER_BYTES + MARKER_BYTES_MAX) as u64).min(self.readable - position);
            if position < window_at || window_at + (window_len as u64) < position + wanted {
                window_at = position;
                window_len = file.read_at(position, &mut window)?;
            }
            let header = &window[(position - window_at) as usize..window_len];
            let (view, placed) = self.placed(header, position)?;
            if !visit(&view, &placed) {
                return Ok(());
            }
            position += placed.size;
        }
        Ok(())
    }

    /// Cuts the batch that holds `to` and what lies behind it.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn cut(&mut self, disk: &D, to: Offset) -> io::Result<()> {
        let Some(first) = (if self.end <= to { None } else { self.find(disk, to)? }) else {
            // The segment is the active one again: load its indexes.
            let end = self.end - self.base;
            self.offsets.cut(disk, |entry| i64::from(entry.relative) < end)?;
            return self.times.cut(disk, |_| true);
        };
        let (position, relative) = (first.position, first.base_offset - self.base);
        self.offsets.cut(disk, |e| u64::from(e.position) < position && i64::from(e.relative) < relative)?;
        self.times.cut(disk, |entry| i64::from(entry.relative) < relative)?;
        self.file(disk)?.set_len(position)?;
        (self.size, self.readable, self.end) = (position, position, self.base);
        let last = self.times.last(disk)?;
        self.max_timestamp = last.map(|e| (e.timestamp, self.base + i64::from(e.relative)));
        let from = self.offsets.last(disk)?.map_or(0, |entry| u64::from(entry.position));
        let (mut end, mut max) = (self.base, self.max_timestamp);
        self.walk(disk, from, |_, batch| {
            end = batch.last_offset + 1;
            if max.is_none_or(|(t, _)| t < batch.max_timestamp) {
                max = Some((batch.max_timestamp, batch.last_offset));
            }
            true
        })?;
        (self.end, self.max_timestamp) = (end, max);
        self.since_entry_bytes = position - from;
        if position == 0 {
            self.first_timestamp = None;
        }
        Ok(())
    }

    /// The batch whose header, at least, was read from `position`.
    fn placed<'a>(&self, header: &'a [u8], position: u64) -> io::Result<(BatchView<'a>, Placed)> {
        let placed = BatchView::new(header).and_then(|v| Some((v, Placed::of(&v, position, v.size()?))));
        placed.ok_or_else(|| {
            let message = format!("{} has no batch at {position}", self.path);
            io::Error::new(io::ErrorKind::InvalidData, message)
        })
    }

    /// Whether a batch must go to a new segment (Kafka's rules: size, time between first and last
    /// timestamp, full indexes, offsets that no longer fit).
    pub fn is_full(&self, batch: &Placed, now: Timestamp, limits: &RollLimits) -> bool {
        if self.size == 0 {
            return false;
        }
        let age_ms = match self.first_timestamp {
            // A start sees by a segment's first batch whether its records age by their timestamps.
            Some(0..) if limits.expires && batch.is_untimed() => return true,
            Some(first @ 0..) => batch.max_timestamp.saturating_sub(first),
            _ => now.0.saturating_sub(self.created.0),
        };
        limits.bytes < self.size + batch.size
            || limits.ms < age_ms
            || limits.index_bytes / 8 <= self.offsets.count() as u64
            || limits.index_bytes / 12 <= self.times.count() as u64 + 1
            || i64::from(i32::MAX) < batch.last_offset - self.base
    }
}

/// When a segment is full.
#[derive(Clone, Copy, Debug)]
pub struct RollLimits {
    /// Kafka's `segment.bytes`.
    pub bytes: u64,
    /// Kafka's `segment.ms`, less this partition's jitter.
    pub ms: i64,
    /// Kafka's `segment.index.bytes`.
    pub index_bytes: u64,
    /// Whether the topic has a `retention.ms`.
    pub expires: bool,
}
