//! One `.log` file with its indexes.

use std::{
    io,
    sync::{Arc, Mutex, MutexGuard},
};

pub use super::placed::Placed;
use super::{
    buffer::{SegmentReader, Tail},
    index::{Index, OffsetEntry, TimeEntry},
};
use crate::{
    env::{Disk, File, OpenMode},
    record::{BatchView, HEADER_BYTES, marker::MARKER_BYTES_MAX},
    types::{Mono, Offset, Timestamp},
};

/// The extensions of a segment's files.
pub(super) const EXTENSIONS: [&str; 4] = ["log", "index", "timeindex", TXNINDEX];
/// The extension of the aborted transaction index.
pub(super) const TXNINDEX: &str = "txnindex";

/// Removes a segment's files, ignoring those that do not exist.
pub(super) fn remove_segment<D: Disk>(disk: &D, dir: &str, base: Offset) -> io::Result<()> {
    for extension in EXTENSIONS {
        match disk.remove(&path(dir, base, extension)) {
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
    /// The base offset, which is also the name of the segment's files.
    pub base: Offset,
    /// The offset after its last record.
    pub end: Offset,
    /// The segment's size in bytes, writes in flight included.
    pub size: u64,
    /// The number of bytes whose writes have completed, and which can therefore be read.
    pub readable: u64,
    /// The largest timestamp and the last offset of the batch that has it.
    pub max_timestamp: Option<(i64, Offset)>,
    /// The largest timestamp of its first batch that has records.
    pub first_timestamp: Option<i64>,
    /// The wall-clock time at which the segment was created or opened.
    pub created: Timestamp,
    /// The wall-clock time of the last append, if there was one since the segment was opened.
    pub written_at: Option<Timestamp>,
    /// The last retention check before that append, if there was one in this process.
    pub written_after: Option<Mono>,
    /// Whether some records have no timestamp. If an earlier process wrote the segment, this reflects only its first
    /// and last batches.
    pub has_untimed: bool,
    /// Offset to position.
    pub offsets: Index<OffsetEntry>,
    /// Timestamp to offset.
    pub times: Index<TimeEntry>,
    since_entry_bytes: u64,
    path: String,
    /// The file while it is open. It is opened on demand, because a log may have thousands of segments and each open
    /// file uses a descriptor.
    file: Mutex<Option<D::File>>,
    /// The readable bytes that the file lacks.
    pub(super) tail: Option<Arc<Tail>>,
}

/// Bytes read at a time to walk from header to header.
const WALK_WINDOW_BYTES: usize = 4096;

/// Returns the path of a segment file: the base offset in 20 digits, as in Kafka, and an extension.
pub fn path(dir: &str, base: Offset, extension: &str) -> String {
    format!("{dir}/{base:020}.{extension}", base = base.0)
}

/// Splits a segment file's name into its base offset and extension. Returns `None` for any other name.
pub fn parse_file_name(name: &str) -> Option<(Offset, &str)> {
    let (digits, extension) = name.split_at_checked(20)?;
    let base = digits.bytes().all(|b| b.is_ascii_digit()).then(|| digits.parse().ok())??;
    Some((Offset(base), extension.strip_prefix('.').filter(|extension| !extension.contains('.'))?))
}

impl<D: Disk> Segment<D> {
    /// Creates an empty segment and its file.
    ///
    /// # Errors
    /// A disk operation fails.
    pub fn create(disk: &D, dir: &str, base: Offset, now: Timestamp) -> io::Result<Segment<D>> {
        Ok(Segment::empty(disk.open(&path(dir, base, "log"), OpenMode::Truncate)?, dir, base, now))
    }

    /// Describes a segment whose empty file was just created.
    pub(super) fn empty(file: D::File, dir: &str, base: Offset, now: Timestamp) -> Segment<D> {
        let path = path(dir, base, "log");
        Segment {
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
            tail: None,
        }
    }

    /// Describes an existing segment whose indexes the caller has validated.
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
            tail: None,
        }
    }

    /// Describes an existing segment whose indexes must be rebuilt from its batches.
    pub fn unindexed(dir: &str, base: Offset, size: u64, now: Timestamp) -> Segment<D> {
        let (offsets, times) = (path(dir, base, "index"), path(dir, base, "timeindex"));
        Segment::existing(dir, base, size, now, Index::new(offsets), Index::new(times))
    }

    /// Writes the index entries that are not yet in the index files.
    ///
    /// # Errors
    /// A disk operation fails.
    pub fn persist_indexes(&mut self, disk: &D) -> io::Result<()> {
        self.index_max_timestamp();
        self.offsets.persist(disk)?;
        self.times.persist(disk).map(drop)
    }

    /// Closes the file until it is next needed, so that an idle partition uses no file descriptor.
    pub fn close(&self) {
        *self.held() = None;
    }

    fn held(&self) -> MutexGuard<'_, Option<D::File>> {
        self.file.lock().expect("no thread panics with the lock")
    }

    /// Whether the file still exists at its path with all its batches. A closed file stays closed.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub fn is_in_place(&self, disk: &D) -> io::Result<bool> {
        let holds = |file: &D::File| disk.holds(&self.path, file, self.file_bytes());
        match &*self.held() {
            Some(file) => Ok(holds(file)),
            None => disk.open(&self.path, OpenMode::Existing).map(|file| holds(&file)),
        }
    }

    /// Whether the file is open and begins with a hole, because it was emptied between two writes.
    pub(super) fn has_hole(&self) -> bool {
        0 < self.readable && self.held().as_ref().is_some_and(File::begins_with_hole)
    }

    /// Opens the file for appending if it is closed. Rejects a file that has shrunk, because appending would leave a
    /// hole.
    ///
    /// # Errors
    /// The file cannot be opened, or is shorter than expected ([`io::ErrorKind::NotFound`]).
    pub(super) fn open_to_append(&self, disk: &D) -> io::Result<()> {
        if self.is_open() || disk.holds(&self.path, &self.file(disk)?, self.file_bytes()) {
            return Ok(());
        }
        self.close();
        Err(io::Error::new(
            io::ErrorKind::NotFound,
            format!("{} is shorter than the data written to it", self.path),
        ))
    }

    /// Whether its file is open.
    pub(super) fn is_open(&self) -> bool {
        self.held().is_some()
    }

    /// Returns the segment's file, which is opened when it is first needed.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub fn file(&self, disk: &D) -> io::Result<D::File> {
        let mut held = self.held();
        if let Some(file) = &*held {
            return Ok(file.clone());
        }
        let file = disk.open(&self.path, OpenMode::Existing)?;
        *held = Some(file.clone());
        Ok(file)
    }

    /// Returns a reader of the file and the tail.
    pub(super) fn reader(&self, disk: &D) -> io::Result<SegmentReader<D::File>> {
        Ok(SegmentReader { file: self.file(disk)?, tail: self.tail.clone(), may_block: true })
    }

    /// The position from which the file lacks the readable bytes, if it lacks any.
    pub(super) fn buffered_from(&self) -> Option<u64> {
        self.tail.as_ref()?.start()
    }

    /// The number of readable bytes that are in the file.
    pub(super) fn file_bytes(&self) -> u64 {
        self.buffered_from().unwrap_or(self.readable)
    }

    /// The same, with the offset at which those bytes end.
    pub(super) fn file_extent(&self, completed_end: Offset) -> (u64, Offset) {
        let buffered = self.tail.as_ref().and_then(|tail| tail.first());
        buffered
            .map_or((self.readable, self.end.min(completed_end)), |first| (first.position, first.base_offset))
    }

    /// Returns a reader that fails instead of waiting for the device. A closed file stays closed.
    pub(super) fn try_reader(&self, disk: &D) -> io::Result<SegmentReader<D::File>> {
        let file = self.open_file().map_or_else(|| disk.try_open(&self.path), Ok)?;
        Ok(SegmentReader { file, tail: self.tail.clone(), may_block: false })
    }

    pub(super) fn open_file(&self) -> Option<D::File> {
        self.held().clone()
    }

    /// The path of the `.log` file.
    pub(super) fn log_path(&self) -> &str {
        &self.path
    }

    /// Updates the segment's metadata for an appended batch, and adds index entries when they are due.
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
            self.index_max_timestamp();
            self.since_entry_bytes = 0;
        }
        self.since_entry_bytes += batch.size;
        self.size = batch.position + batch.size;
        self.end = batch.last_offset + 1;
    }

    /// Updates the segment's metadata for the batch at the last index entry, where recovery starts its scan.
    pub fn resume(&mut self, batch: &Placed) {
        if self.max_timestamp.is_none_or(|(max, _)| max < batch.max_timestamp) {
            self.max_timestamp = Some((batch.max_timestamp, batch.last_offset));
        }
        self.has_untimed |= batch.is_untimed();
        self.since_entry_bytes = batch.size;
        self.size = batch.position + batch.size;
        self.end = batch.last_offset + 1;
    }

    /// Returns the time from which retention counts, normally the largest timestamp. As in Kafka, records without a
    /// timestamp count from the file's modification time.
    ///
    /// # Errors
    /// The modification time cannot be read.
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

    /// Returns when an earlier process last wrote to the segment. Returns `None` if this process has written to it or
    /// the disk has no modification times.
    ///
    /// # Errors
    /// The modification time cannot be read.
    pub fn stored_before(&self, disk: &D) -> io::Result<Option<Timestamp>> {
        match &*self.held() {
            _ if self.written_at.is_some() => Ok(None),
            Some(file) => file.modified(),
            // Do not keep the file open, because the segment has no readers.
            None => disk.open(&self.path, OpenMode::Existing)?.modified(),
        }
    }

    /// Checks against the batches that the segment really has expired, because the time index has no checksum.
    pub fn confirm_expired(&self, disk: &D, is_old: impl Fn(i64) -> bool) -> bool {
        let Some((newest, offset)) = self.max_timestamp.filter(|(newest, _)| 0 <= *newest) else {
            return true;
        };
        let found = self.find(disk, offset).ok().flatten();
        // With an empty time index, `max_timestamp` reflects only the last batches, so a full scan is needed.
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

    /// Whether the segment is known to have records without a timestamp.
    pub fn is_untimed(&self) -> bool {
        self.has_untimed || self.first_timestamp.is_some_and(|first| first < 0)
    }

    /// Adds a time index entry for the largest timestamp, unless there already is one.
    pub fn index_max_timestamp(&mut self) {
        let Some((timestamp, offset)) = self.max_timestamp else { return };
        let entry = TimeEntry { timestamp, relative: (offset - self.base) as u32 };
        if 0 <= timestamp && self.times.last_key().is_none_or(|last| last < timestamp) {
            self.times.push(entry);
        }
    }

    /// Finds the first batch whose last offset is at least `offset`. Neither base offsets nor the index have a
    /// checksum, so they are checked against each other.
    ///
    /// # Errors
    /// A read fails, or the batch and the index disagree ([`io::ErrorKind::InvalidData`]).
    pub fn find(&self, disk: &D, offset: Offset) -> io::Result<Option<Placed>> {
        let relative = (offset - self.base).max(0);
        // A segment with a tail has its index in memory.
        let floor =
            || self.offsets.floor(disk, relative).ok().flatten().map_or(0, |entry| entry.position.into());
        if let Some(buffered) = self.tail.as_ref().and_then(|tail| tail.find(offset, floor)) {
            return Ok(Some(buffered));
        }
        let around = self.offsets.around(disk, relative)?;
        self.find_between(&self.reader(disk)?, around, offset)
    }

    /// Does that with the index entries around `offset`.
    pub(super) fn find_between(
        &self,
        file: &SegmentReader<D::File>,
        (floor, after): (Option<OffsetEntry>, Option<OffsetEntry>),
        offset: Offset,
    ) -> io::Result<Option<Placed>> {
        let relative = (offset - self.base).max(0);
        let from = floor.map_or(0, |entry| entry.position.into());
        // Batches larger than the index interval each have an entry. The next entry then points at the wanted batch,
        // which saves reading the batch before it.
        let is_readable = |position: u32| u64::from(position) + HEADER_BYTES as u64 <= self.readable;
        if let Some(after) =
            after.filter(|a| from + WALK_WINDOW_BYTES as u64 <= a.position.into() && is_readable(a.position))
            && floor.is_none_or(|f| i64::from(f.relative) < relative)
        {
            let mut header = [0; HEADER_BYTES];
            let read = file.read_at(after.position.into(), &mut header)?;
            let placed = self.placed(&header[..read], after.position.into())?.1;
            if placed.base_offset <= offset && placed.last_offset == self.base + i64::from(after.relative) {
                return Ok(Some(placed));
            }
        }
        let mut indexed = floor.map(|entry| self.base + i64::from(entry.relative));
        let (mut next, mut last) = (self.base, None);
        self.walk_in(file, from, |view, placed| {
            next = indexed.take().unwrap_or(next + i64::from(view.last_offset_delta())) + 1;
            last = Some(*placed);
            next <= offset
        })?;
        match last {
            Some(batch) if batch.last_offset != next + -1 => {
                let message =
                    format!("the batch at byte {} of {} has an unexpected offset", batch.position, self.path);
                Err(io::Error::new(io::ErrorKind::InvalidData, message))
            }
            _ => Ok(last.filter(|_| offset < next)),
        }
    }

    /// Calls `visit` with the header of each readable batch from position `from`, until it returns false. For a
    /// transaction marker, the view contains the whole batch.
    ///
    /// # Errors
    /// A disk read fails.
    pub fn walk(
        &self,
        disk: &D,
        from: u64,
        visit: impl FnMut(&BatchView<'_>, &Placed) -> bool,
    ) -> io::Result<()> {
        self.walk_in(&self.reader(disk)?, from, visit)
    }

    pub(super) fn walk_in(
        &self,
        file: &SegmentReader<D::File>,
        from: u64,
        mut visit: impl FnMut(&BatchView<'_>, &Placed) -> bool,
    ) -> io::Result<()> {
        let mut window = [0; WALK_WINDOW_BYTES];
        let (mut window_at, mut window_len) = (from, 0);
        let mut position = from;
        while position + HEADER_BYTES as u64 <= self.readable {
            let wanted = ((HEADER_BYTES + MARKER_BYTES_MAX) as u64).min(self.readable - position);
            if position < window_at || window_at + (window_len as u64) < position + wanted {
                window_at = position;
                // A read beyond the end of the file would take a second system call.
                let left = (self.readable - position).min(WALK_WINDOW_BYTES as u64);
                window_len = file.read_at(position, &mut window[..left as usize])?;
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

    /// Truncates the segment at the start of the batch that contains `to`.
    ///
    /// # Errors
    /// A disk operation fails.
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

    /// Parses the batch header that was read at `position`.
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
            // Roll, because recovery infers from a segment's first batch whether its records age by their timestamps.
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

/// The limits at which a segment is rolled.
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
