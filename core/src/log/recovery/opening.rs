//! Loads a log's segments during recovery: decides which to trust and which to scan, and finds the log end.

use std::io;

use super::{Known, OpenError, Report, step};
use crate::{
    env::{Disk, File, OpenMode, disk::Trouble},
    log::{
        LogConfig,
        index::{Index, OffsetEntry, TimeEntry},
        segment::{self, Placed, Segment},
        state::Derived,
    },
    record::{BatchView, HEADER_BYTES},
    situations::{Situation, reached},
    types::{LeaderEpoch, Offset, Timestamp},
};

/// The state of recovery while it loads the segments of one log.
pub(super) struct SegmentLoader<'a, D: Disk> {
    pub(super) disk: &'a D,
    pub(super) dir: &'a str,
    /// Its recovery point is the end of the last checkpoint, light or full.
    pub(super) known: Known,
    /// The offset below which the index files are durable.
    pub(super) full_point: Offset,
    pub(super) derived: Option<&'a Derived>,
    pub(super) is_copy: bool,
    pub(super) config: &'a LogConfig,
    pub(super) report: Report,
    /// The leader epoch of the last scanned batch. Epochs must never decrease.
    pub(super) epoch: LeaderEpoch,
    /// The leader epoch of the last batch seen, including batches in trusted segments.
    pub(super) last_epoch: Option<LeaderEpoch>,
    /// The paths of rebuilt indexes. They must be synced, or a power loss could leave a segment with one old
    /// and one new index.
    pub(super) written: Vec<String>,
    /// The paths of the segments that compaction had replaced, for removal once the log is accepted.
    pub(super) replaced: Vec<String>,
}

/// Whether a trusted segment has its offset index. A crash between two steps of compaction can lose it.
enum Indexed {
    Yes,
    No,
}

impl<D: Disk> SegmentLoader<'_, D> {
    pub(super) fn segments(
        &mut self,
        bases: &[Offset],
        now: Timestamp,
    ) -> Result<Vec<Segment<D>>, OpenError> {
        // Retention makes the log's start durable before it removes a segment.
        let first = bases.first().copied().unwrap_or(self.known.recovery_point);
        // Retention may have removed the first segments while the log was copied.
        let is_shortened = self.is_copy && !bases.is_empty();
        if self.known.log_start < first && !is_shortened {
            if self.known.clean || self.known.log_start < self.known.recovery_point {
                let (dir, log_start) = (self.dir.to_owned(), self.known.log_start);
                return Err(match bases.is_empty() {
                    true => self.damaged(log_start, 0, "the segment is missing, and so are all others"),
                    false => OpenError::Beheaded { dir, log_start, first },
                });
            }
            // Nothing in the log was durable, not even the first segment's directory entry, so the log is
            // empty. The only evidence is a missing checkpoint line, which an operator may have removed, so
            // rename the segments instead of deleting them.
            for base in bases {
                let path = segment::path(self.dir, *base, "log");
                step("moving a segment aside", self.disk.rename(&path, &format!("{path}.stray")))?;
                self.report.strays += 1;
            }
            self.remove_from(bases)?;
            return Ok(Vec::new());
        }
        let mut segments: Vec<Segment<D>> = Vec::new();
        // The end offset of the latest segment that compaction merged from several.
        let mut covered_to = None;
        for (at, base) in bases.iter().enumerate() {
            let follows = segments.last().is_none_or(|last| last.end <= *base);
            if !follows && covered_to.is_some_and(|end| *base < end) {
                // Compaction replaced this segment but was interrupted before removing it.
                self.mark_deleted(*base)?;
                continue;
            }
            if !follows {
                self.remove_from(&bases[at..])?;
                break;
            }
            // A sealed segment ends where the next one begins.
            let mut next = bases.get(at + 1);
            let trusted = self.known.clean || next.is_some_and(|next| *next <= self.full_point);
            let (mut segment, size) = self.open_segment(*base, trusted, next.is_some(), now)?;
            let loaded = if trusted {
                self.load_trusted(&mut segment, size, &bases[at + 1..]).map(Some)
            } else {
                Ok(None)
            };
            let whole = match loaded {
                Ok(Some(Indexed::Yes)) => true,
                Ok(Some(Indexed::No)) => {
                    let until = segment.end;
                    segment = Segment::unindexed(self.dir, *base, size, now);
                    let end = self.scan(&mut segment, size, Some(until))?;
                    self.write_indexes(&mut segment)?;
                    end == size
                }
                Err(e) if e.trouble() == Trouble::Damaged && 0 < segment.offsets.count() => {
                    // The corruption may be in the index, so scan the segment without it.
                    segment = Segment::unindexed(self.dir, *base, size, now);
                    let end = self.scan(&mut segment, size, next.copied())?;
                    self.write_indexes(&mut segment)?;
                    end == size
                }
                Err(e) => return Err(e),
                Ok(None) => self.scan(&mut segment, size, next.copied())? == size,
            };
            if self.overlaps(segment.end, &bases[at + 1..]) {
                let why = "the next segment overlaps it: files of two logs were copied into one directory";
                return Err(self.damaged(*base, size, why));
            }
            let is_merged = trusted && next.is_some_and(|next| *next < segment.end);
            if is_merged {
                covered_to = Some(segment.end);
                next = bases[at + 1..].iter().find(|base| segment.end <= **base);
            }
            let torn_between = next.is_some_and(|next| segment.end != *next);
            let lacks_successor = is_merged && self.lacks_successor(segment.end, &bases[at + 1..]);
            if self.is_copy && (!trusted || lacks_successor) && torn_between {
                return Err(self.damaged(*base, size, "the segment ends before the next one begins"));
            }
            if !trusted && !self.is_copy && self.known.recovery_point < segment.end {
                // These records were written after the last checkpoint, so treat them as new regardless of
                // the file's mtime.
                segment.written_at = Some(now);
            }
            // A log may have more segments than the process has file descriptors.
            if next.is_some() {
                segment.close();
            }
            let end = segment.end;
            segments.push(segment);
            if lacks_successor {
                let (replaced, beyond) = bases.split_at(bases.partition_point(|base| *base < end));
                replaced[at + 1..].iter().try_for_each(|base| self.mark_deleted(*base))?;
                self.remove_from(beyond)?;
                self.report.copied_to = (end < self.known.recovery_point).then_some(end);
                segments.push(step("making a segment", Segment::create(self.disk, self.dir, end, now))?);
                break;
            }
            if !trusted && (!whole || torn_between) {
                self.remove_from(&bases[at + 1..])?;
                break;
            }
        }
        Ok(segments)
    }

    fn open_segment(
        &self,
        base: Offset,
        trusted: bool,
        sealed: bool,
        now: Timestamp,
    ) -> Result<(Segment<D>, u64), OpenError> {
        let path = |extension| segment::path(self.dir, base, extension);
        let file = step("opening a segment", self.disk.open(&path("log"), OpenMode::Existing))?;
        if self.known.cache_in_doubt && !trusted {
            // The file's length may also exist only in the page cache.
            file.forget_clean();
        }
        let size = step("opening a segment", file.len())?;
        let (offsets, times) = if trusted && sealed {
            (Index::sealed(self.disk, path("index")), Index::sealed(self.disk, path("timeindex")))
        } else {
            // In a backup, an index may be newer than its segment.
            let is_known = |relative| !self.is_copy && base + i64::from(relative) < self.full_point;
            // Even after a clean stop, the files may have entries of records that were truncated after the last append.
            let below =
                |relative: u32| is_known(relative) || trusted && self.full_point == Offset(0) && size > 0;
            let offsets = Index::load(self.disk, path("index"), |e: &OffsetEntry| {
                below(e.relative) && u64::from(e.position) < size
            });
            (offsets, Index::load(self.disk, path("timeindex"), |e: &TimeEntry| below(e.relative)))
        };
        let (offsets, times) = (step("reading an index", offsets)?, step("reading an index", times)?);
        // Rebuild a missing time index. Otherwise only the last batches would determine the segment's age.
        let is_missing = || {
            self.disk
                .open(times.path(), OpenMode::Existing)
                .is_err_and(|e| e.kind() == std::io::ErrorKind::NotFound)
        };
        if 0 < offsets.count() && times.count() == 0 && is_missing() {
            return Ok((Segment::unindexed(self.dir, base, size, now), size));
        }
        let extended = self
            .derived
            .filter(|derived| derived.base == base.0 && derived.size <= size)
            .and_then(|derived| offsets.with_tail(&derived.offsets).zip(times.with_tail(&derived.times)));
        let (offsets, times) = extended.unwrap_or((offsets, times));
        Ok((Segment::existing(self.dir, base, size, now, offsets, times), size))
    }

    /// Loads a segment without a full scan. Checks only the headers after the last index entry, which must
    /// reach exactly to the end of the file.
    fn load_trusted(
        &mut self,
        segment: &mut Segment<D>,
        size: u64,
        later: &[Offset],
    ) -> Result<Indexed, OpenError> {
        let next = later.first().copied();
        self.load_timestamps(segment)?;
        let entry = step("reading an index", segment.offsets.last(self.disk))?;
        let from = entry.map_or(0, |e| u64::from(e.position));
        let (mut end, mut max, mut reached) = (segment.end, segment.max_timestamp, from);
        // An index from before the segment was compacted does not match the batch that it points at.
        let (mut index_matches, mut last_at) = (true, from);
        let (mut has_untimed, mut counted, mut is_in_place) = (false, segment.base, true);
        let walked = segment.walk(self.disk, from, |view, batch| {
            let is_indexed = entry.is_some() && batch.position == from;
            is_in_place = is_indexed || batch.base_offset == end || batch.base_offset == counted;
            counted =
                if is_indexed { batch.last_offset } else { counted + i64::from(view.last_offset_delta()) }
                    + 1;
            has_untimed |= batch.is_untimed();
            if let Some(entry) = entry.filter(|_| batch.position == from) {
                index_matches = batch.last_offset == segment.base + i64::from(entry.relative);
            }
            (end, last_at) = (batch.last_offset + 1, batch.position);
            reached = batch.position + batch.size;
            self.last_epoch = Some(batch.leader_epoch);
            if max.is_none_or(|(t, _)| t < batch.max_timestamp) {
                max = Some((batch.max_timestamp, batch.last_offset));
            }
            true
        });
        segment.has_untimed |= has_untimed;
        step("reading the last batches of a segment", walked)?;
        if !index_matches {
            return Err(self.damaged(segment.base, from, "its index belongs to another segment"));
        }
        if !is_in_place {
            // The last batch determines the segment's end. If corruption raised its offset, later segments
            // would be mistaken for leftovers of compaction.
            return Err(self.damaged(segment.base, last_at, "its offset does not follow its predecessor's"));
        }
        if reached != size {
            return Err(self.damaged(segment.base, reached, "the file does not end with a whole batch"));
        }
        let is_short = next.is_some_and(|next| end < next);
        if is_short || next.is_none() && end < self.known.recovery_point {
            return Err(self.damaged(segment.base, reached, "the segment ends too early"));
        }
        // A merged segment ends at the base offset of a later segment, and covers the segments in between.
        let mut is_merged = later.contains(&end);
        if self.lacks_successor(end, later) {
            // No file name confirms this end, so the checksums must.
            let file = step("opening a segment", segment.file(self.disk))?;
            is_merged = step("reading a segment", intact_end(&file, segment.base))? == (size, end);
        }
        segment.end = if is_merged || self.overlaps(end, later) { end } else { next.unwrap_or(end) };
        segment.max_timestamp = max;
        let lacks_entries = entry.is_none() && self.config.index_interval_bytes < last_at;
        Ok(if lacks_entries { Indexed::No } else { Indexed::Yes })
    }

    /// Whether a segment that ends at `end` was merged from several, and a power loss has removed the one that followed them.
    /// Compaction stops at the recovery point, and only a segment that begins there can still lack a durable directory entry.
    /// A copy may lack any segment that was started while it was taken.
    fn lacks_successor(&self, end: Offset, later: &[Offset]) -> bool {
        let covers_next = later.first().is_some_and(|next| *next < end);
        let may_be_last = end == self.known.recovery_point || self.is_copy && end < self.known.recovery_point;
        !self.known.clean && may_be_last && covers_next && !later.contains(&end)
    }

    /// Whether a segment ends inside a later one after a clean shutdown. The broker cannot have caused that,
    /// because a merged segment covers whole segments.
    fn overlaps(&self, end: Offset, later: &[Offset]) -> bool {
        let is_passed = |next: &Offset| self.known.log_start < *next && *next < end;
        self.known.clean && later.first().is_some_and(is_passed) && !later.contains(&end)
    }

    fn write_indexes(&mut self, segment: &mut Segment<D>) -> Result<(), OpenError> {
        step("rewriting an index", segment.persist_indexes(self.disk))?;
        self.written.extend([segment.offsets.path(), segment.times.path()].map(str::to_owned));
        Ok(())
    }

    /// Sets a segment's timestamps from its last time entry and its first batch with records.
    fn load_timestamps(&self, segment: &mut Segment<D>) -> Result<(), OpenError> {
        let last = step("reading an index", segment.times.last(self.disk))?;
        segment.max_timestamp = last.map(|e| (e.timestamp, segment.base + i64::from(e.relative)));
        let (mut first, mut has_untimed) = (None, false);
        let walked = segment.walk(self.disk, 0, |_, batch| {
            has_untimed |= batch.max_timestamp < 0;
            first = batch.has_records.then_some(batch.max_timestamp);
            first.is_none()
        });
        // If the first batch is torn, the scan detects it.
        if walked.is_ok() {
            segment.first_timestamp = first;
            segment.has_untimed |= has_untimed;
        }
        Ok(())
    }

    /// Validates the batches from the last trusted index entry on, and truncates the file at the first
    /// invalid one. Returns the position at which the valid batches end.
    fn scan(&mut self, segment: &mut Segment<D>, size: u64, next: Option<Offset>) -> Result<u64, OpenError> {
        let is_last = next.is_none();
        // The offset that this segment must reach.
        let recovery_point = self.known.recovery_point.min(next.unwrap_or(Offset(i64::MAX)));
        // A backup may be missing only the tail of its last segment. The file then simply ends, within a
        // batch or after one.
        let is_damage = |end: Offset, file_ends: bool| match self.is_copy {
            true if is_last => end < recovery_point && !file_ends,
            true => true,
            // A deleted segment that reappeared after a power loss may be shorter than it was. But if the
            // file continues after the invalid batch, it may hold records that are still needed.
            false => end < recovery_point && !(file_ends && self.known.needs_nothing_below_start()),
        };
        self.load_timestamps(segment)?;
        let entry = step("reading an index", segment.offsets.last(self.disk))?;
        let from = entry.map_or(0, |e| u64::from(e.position));
        if entry.is_none() {
            segment.max_timestamp = None;
            segment.first_timestamp = None;
        }
        let file = step("opening a segment", segment.file(self.disk))?;
        if self.known.cache_in_doubt {
            file.forget_clean();
        }
        let batch_max_bytes = self.config.max_message_bytes;
        let mut reader =
            BatchReader { file: &file, size, batch_max_bytes, at: from, buf: Vec::new(), buf_at: from };
        let mut expected = if entry.is_none() { Some(segment.base) } else { None };
        segment.size = from;
        segment.end = segment.base + entry.map_or(0, |e| i64::from(e.relative));
        let mut may_trust_cache = self.known.clean || self.known.cache_in_doubt;
        crate::planted!("log/forgets-a-failed-sync", may_trust_cache = true;);
        loop {
            // The last process may have died before it could record a failed sync. Records that no checkpoint covers are
            // therefore read from the device. A log without any stays in the page cache.
            if !may_trust_cache && reader.at < size && expected >= Some(self.known.recovery_point) {
                may_trust_cache = true;
                file.forget_clean();
                (reader.buf, reader.buf_at) = (Vec::new(), reader.at);
            }
            let verdict = step("reading a segment", reader.next(expected, self.epoch))?;
            let matches_entry = matches!(&verdict, Next::Batch(batch) if batch.last_offset == segment.end);
            if expected.is_none() && !matches_entry {
                // The corruption may be in the index, so scan the segment without it.
                *segment = Segment::unindexed(self.dir, segment.base, size, segment.created);
                return self.scan(segment, size, next);
            }
            match verdict {
                Next::End => break,
                Next::Batch(batch) => {
                    // The first batch read is the one that the last index entry points at, so do not index it
                    // again.
                    if expected.is_some() || entry.is_none() {
                        segment.note(&batch, self.config.index_interval_bytes);
                    } else {
                        segment.resume(&batch);
                    }
                    (self.epoch, self.last_epoch) = (batch.leader_epoch, Some(batch.leader_epoch));
                    expected = Some(batch.last_offset + 1);
                }
                Next::Invalid { why, file_ends } if is_damage(segment.end, file_ends) => {
                    return Err(self.damaged(segment.base, reader.at, why));
                }
                Next::Invalid { .. } => {
                    self.report.cut_bytes += size - reader.at;
                    reached(Situation::TornTail);
                    step("truncating a torn segment", file.set_len(reader.at))?;
                    break;
                }
            }
        }
        segment.readable = segment.size;
        self.report.scanned_bytes += reader.at - from;
        let is_needed = self.is_copy || !self.known.needs_nothing_below_start();
        if segment.end < recovery_point && is_needed {
            if !self.is_copy || !is_last {
                return Err(self.damaged(segment.base, reader.at, "the segment ends too early"));
            }
            self.report.copied_to = Some(segment.end);
        }
        Ok(reader.at)
    }

    pub(super) fn damaged(&self, base: Offset, position: u64, why: &'static str) -> OpenError {
        OpenError::Damaged { file: segment::path(self.dir, base, "log"), position, why }
    }

    /// Marks a segment that a compacted one covers as `.deleted`.
    fn mark_deleted(&mut self, base: Offset) -> Result<(), OpenError> {
        let path = segment::path(self.dir, base, "log");
        let renamed = format!("{path}.deleted");
        step("moving a segment aside", self.disk.rename(&path, &renamed))?;
        self.replaced.push(renamed);
        self.remove_from(&[base])
    }

    pub(super) fn remove_from(&mut self, bases: &[Offset]) -> Result<(), OpenError> {
        for base in bases {
            for extension in segment::EXTENSIONS {
                match self.disk.remove(&segment::path(self.dir, *base, extension)) {
                    Err(e) if e.kind() != io::ErrorKind::NotFound => {
                        return Err(OpenError::Disk {
                            doing: "removing a segment after the truncation point",
                            source: e,
                        });
                    }
                    _ => {}
                }
            }
        }
        Ok(())
    }
}

/// Returns the position and the offset at which the valid batches of the segment at `base` end.
pub(in crate::log) fn intact_end<F: File>(file: &F, base: Offset) -> io::Result<(u64, Offset)> {
    let size = file.len()?;
    let mut reader =
        BatchReader { file, size, batch_max_bytes: usize::MAX, at: 0, buf: Vec::new(), buf_at: 0 };
    let mut end = base;
    while let Next::Batch(batch) = reader.next(Some(end), LeaderEpoch(-1))? {
        end = batch.last_offset + 1;
    }
    Ok((reader.at, end))
}

enum Next {
    Batch(Placed),
    End,
    /// The batch is invalid. `file_ends` is true if the reason is that the file ends within it.
    Invalid {
        why: &'static str,
        file_ends: bool,
    },
}

/// Reports an invalid batch that the end of the file does not explain.
fn invalid(why: &'static str) -> io::Result<Next> {
    Ok(Next::Invalid { why, file_ends: false })
}

/// Reads and validates whole batches in order.
struct BatchReader<'a, F> {
    file: &'a F,
    size: u64,
    /// The largest batch that the topic accepts.
    batch_max_bytes: usize,
    at: u64,
    buf: Vec<u8>,
    buf_at: u64,
}

const READ_BYTES: usize = 1 << 20;

impl<F: File> BatchReader<'_, F> {
    /// Buffers `len` bytes starting at `at`. Returns whether the file has that many.
    fn fill(&mut self, len: usize) -> io::Result<bool> {
        let have = self.buf_at + self.buf.len() as u64;
        if self.at + len as u64 <= have {
            return Ok(true);
        }
        self.buf.drain(..(self.at - self.buf_at) as usize);
        self.buf_at = self.at;
        let start = self.buf.len();
        let left = self.size.saturating_sub(self.at).min(READ_BYTES as u64);
        self.buf.resize(len.max(left as usize), 0);
        let read = self.file.read_at(self.buf_at + start as u64, &mut self.buf[start..])?;
        self.buf.truncate(start + read);
        Ok(len <= self.buf.len())
    }

    fn next(&mut self, expected: Option<Offset>, epoch: LeaderEpoch) -> io::Result<Next> {
        if self.at == self.size {
            return Ok(Next::End);
        }
        if !self.fill(HEADER_BYTES)? {
            return Ok(Next::Invalid { why: "a header is truncated", file_ends: true });
        }
        let view =
            BatchView::new(&self.buf[(self.at - self.buf_at) as usize..]).expect("the header is buffered");
        let Some(size) = view.size().filter(|_| view.magic() == 2) else {
            return invalid("no batch begins here");
        };
        if self.size - self.at < size as u64 || !self.fill(size)? {
            // A corrupt length can also point past the end of the file, but is unlikely to be within the
            // batch size limit.
            return Ok(Next::Invalid {
                why: "a batch is truncated",
                file_ends: size <= self.batch_max_bytes,
            });
        }
        let start = (self.at - self.buf_at) as usize;
        let view = BatchView::new(&self.buf[start..start + size]).expect("the header is buffered");
        if !view.is_intact() {
            return invalid("a checksum is wrong");
        }
        let follows = expected.is_none_or(|expected| expected == view.base_offset());
        if !follows || view.last_offset_delta() < 0 {
            return invalid("its offset does not follow its predecessor's");
        }
        if view.leader_epoch() < epoch {
            return invalid("the leader epoch decreases");
        }
        let placed = Placed::of(&view, self.at, size);
        self.at += size as u64;
        Ok(Next::Batch(placed))
    }
}
