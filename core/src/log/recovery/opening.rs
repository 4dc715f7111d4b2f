//! The segments of a log that is opened: which are believed, which are read again, and where the log ends.

use std::io;

use super::{Known, OpenError, Report, step};
use crate::{
    env::{Disk, File, OpenMode, disk::Trouble},
    log::{
        LogConfig,
        index::{Index, OffsetEntry, TimeEntry},
        segment::{self, Placed, Segment},
    },
    record::{BatchView, HEADER_BYTES},
    situations::{Situation, reached},
    types::{LeaderEpoch, Offset, Timestamp},
};

/// One opening in progress.
pub(super) struct Opening<'a, D: Disk> {
    pub(super) disk: &'a D,
    pub(super) dir: &'a str,
    pub(super) known: Known,
    pub(super) is_copy: bool,
    pub(super) config: &'a LogConfig,
    pub(super) report: Report,
    /// The last batch's leader epoch: epochs never go back.
    pub(super) epoch: LeaderEpoch,
    /// The leader epoch of the last batch that was looked at, also in a segment that is believed.
    pub(super) last_epoch: Option<LeaderEpoch>,
    /// Indexes that were made anew. After a power loss one of a segment's two would be the old one, unless they are synced.
    pub(super) written: Vec<String>,
}

/// Whether a segment that is believed has its index. It may be lost between two steps of a compaction.
enum Indexed {
    Yes,
    No,
}

impl<D: Disk> Opening<'_, D> {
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
            // No part of the log was durable, not even the first segment's name: the log ends where it
            // starts. The only sign of that is a line that the checkpoint lacks. An operator may have removed
            // the line, so the segments are kept under other names.
            for base in bases {
                let path = segment::path(self.dir, *base, "log");
                step("moving a segment aside", self.disk.rename(&path, &format!("{path}.stray")))?;
                self.report.strays += 1;
            }
            self.remove_from(bases)?;
            return Ok(Vec::new());
        }
        let mut segments: Vec<Segment<D>> = Vec::new();
        // Where a compacted segment ends that has taken the place of several.
        let mut covered_to = None;
        for (at, base) in bases.iter().enumerate() {
            let follows = segments.last().is_none_or(|last| last.end <= *base);
            if !follows && covered_to.is_some_and(|end| *base < end) {
                // A compaction had not come to remove what it has written again.
                self.set_aside(*base)?;
                continue;
            }
            if !follows {
                self.remove_from(&bases[at..])?;
                break;
            }
            // A sealed segment ends where the next one begins.
            let mut next = bases.get(at + 1);
            let believed = self.known.clean || next.is_some_and(|next| *next <= self.known.recovery_point);
            let (mut segment, size) = self.open_segment(*base, believed, next.is_some(), now)?;
            let judged = if believed {
                self.believe(&mut segment, size, &bases[at + 1..]).map(Some)
            } else {
                Ok(None)
            };
            let whole = match judged {
                Ok(Some(Indexed::Yes)) => true,
                Ok(Some(Indexed::No)) => {
                    let until = segment.end;
                    segment = Segment::unindexed(self.dir, *base, size, now);
                    let end = self.scan(&mut segment, size, Some(until))?;
                    self.write_indexes(&mut segment)?;
                    end == size
                }
                Err(e) if e.trouble() == Trouble::Damaged && 0 < segment.offsets.count() => {
                    // The index may be what is damaged: the segment itself tells.
                    segment = Segment::unindexed(self.dir, *base, size, now);
                    let end = self.scan(&mut segment, size, next.copied())?;
                    self.write_indexes(&mut segment)?;
                    end == size
                }
                Err(e) => return Err(e),
                Ok(None) => self.scan(&mut segment, size, next.copied())? == size,
            };
            if self.overlaps(segment.end, &bases[at + 1..]) {
                let why =
                    "the next segment begins within it: files of two logs were copied into one directory";
                return Err(self.damaged(*base, size, why));
            }
            let is_merged = believed && next.is_some_and(|next| *next < segment.end);
            if is_merged {
                covered_to = Some(segment.end);
                next = bases[at + 1..].iter().find(|base| segment.end <= **base);
            }
            let torn_between = next.is_some_and(|next| segment.end != *next);
            if self.is_copy && !believed && torn_between {
                return Err(self.damaged(*base, size, "the segment ends before the next one begins"));
            }
            if !believed && !self.is_copy && self.known.recovery_point < segment.end {
                // These records came after the last checkpoint: whatever the file's time says, they are new.
                segment.written_at = Some(now);
            }
            // A log may have more segments than the process may have files.
            segment.close();
            segments.push(segment);
            if !believed && (!whole || torn_between) {
                self.remove_from(&bases[at + 1..])?;
                break;
            }
        }
        Ok(segments)
    }

    fn open_segment(
        &self,
        base: Offset,
        believed: bool,
        sealed: bool,
        now: Timestamp,
    ) -> Result<(Segment<D>, u64), OpenError> {
        let path = |ending| segment::path(self.dir, base, ending);
        let file = step("opening a segment", self.disk.open(&path("log"), OpenMode::Existing))?;
        if self.known.cache_in_doubt && !believed {
            // A length may be in the cache alone, too.
            file.forget_clean();
        }
        let size = step("opening a segment", file.len())?;
        let (offsets, times) = if believed && sealed {
            (Index::sealed(self.disk, path("index")), Index::sealed(self.disk, path("timeindex")))
        } else {
            // The index of a copy may be newer than its segment.
            let is_known = |relative| !self.is_copy && base + i64::from(relative) < self.known.recovery_point;
            let below = |relative: u32| believed || is_known(relative);
            let offsets = Index::load(self.disk, path("index"), |e: &OffsetEntry| {
                below(e.relative) && u64::from(e.position) < size
            });
            (offsets, Index::load(self.disk, path("timeindex"), |e: &TimeEntry| below(e.relative)))
        };
        let (offsets, times) = (step("reading an index", offsets)?, step("reading an index", times)?);
        // Without the time index, the last batches alone would say how old the segment is.
        let is_missing = || {
            self.disk
                .open(times.path(), OpenMode::Existing)
                .is_err_and(|e| e.kind() == std::io::ErrorKind::NotFound)
        };
        if 0 < offsets.count() && times.count() == 0 && is_missing() {
            return Ok((Segment::unindexed(self.dir, base, size, now), size));
        }
        Ok((Segment::existing(self.dir, base, size, now, offsets, times), size))
    }

    /// Takes a segment as it is; looks only behind its last index entry, where it must go on to the end of the file.
    fn believe(
        &mut self,
        segment: &mut Segment<D>,
        size: u64,
        later: &[Offset],
    ) -> Result<Indexed, OpenError> {
        let next = later.first().copied();
        self.seed(segment)?;
        let entry = step("reading an index", segment.offsets.last(self.disk))?;
        let from = entry.map_or(0, |e| u64::from(e.position));
        let (mut end, mut max, mut reached) = (segment.end, segment.max_timestamp, from);
        // The index of a segment that was compacted since says otherwise.
        let (mut is_its, mut last_at) = (true, from);
        let (mut has_untimed, mut counted, mut is_in_place) = (false, segment.base, true);
        let walked = segment.walk(self.disk, from, |view, batch| {
            let is_indexed = entry.is_some() && batch.position == from;
            is_in_place = is_indexed || batch.base_offset == end || batch.base_offset == counted;
            counted =
                if is_indexed { batch.last_offset } else { counted + i64::from(view.last_offset_delta()) }
                    + 1;
            has_untimed |= batch.is_untimed();
            if let Some(entry) = entry.filter(|_| batch.position == from) {
                is_its = batch.last_offset == segment.base + i64::from(entry.relative);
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
        if !is_its {
            return Err(self.damaged(segment.base, from, "its index is of another segment"));
        }
        if !is_in_place {
            // The last batch tells where the segment ends. With a raised offset, later segments would pass for compacted ones.
            return Err(self.damaged(segment.base, last_at, "its offset does not follow its predecessor's"));
        }
        if reached != size {
            return Err(self.damaged(segment.base, reached, "the file does not end with a whole batch"));
        }
        let is_short = next.is_some_and(|next| end < next);
        if is_short || next.is_none() && end < self.known.recovery_point {
            return Err(self.damaged(segment.base, reached, "the segment ends too early"));
        }
        // A compacted segment may go on to where a later one begins: those between are covered by it.
        let is_merged = later.contains(&end);
        segment.end = if is_merged || self.overlaps(end, later) { end } else { next.unwrap_or(end) };
        segment.max_timestamp = max;
        let lacks_entries = entry.is_none() && self.config.index_interval_bytes < last_at;
        Ok(if lacks_entries { Indexed::No } else { Indexed::Yes })
    }

    /// Whether a segment ends amid a later one. No clean stop leaves that: a compacted segment covers whole segments.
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
    fn seed(&self, segment: &mut Segment<D>) -> Result<(), OpenError> {
        let last = step("reading an index", segment.times.last(self.disk))?;
        segment.max_timestamp = last.map(|e| (e.timestamp, segment.base + i64::from(e.relative)));
        let (mut first, mut has_untimed) = (None, false);
        let walked = segment.walk(self.disk, 0, |_, batch| {
            has_untimed |= batch.max_timestamp < 0;
            first = batch.has_records.then_some(batch.max_timestamp);
            first.is_none()
        });
        // A first batch that is torn is found by the scan.
        if walked.is_ok() {
            segment.first_timestamp = first;
            segment.has_untimed |= has_untimed;
        }
        Ok(())
    }

    /// Reads the batches behind the last index entry that is believed; cuts the file before the first that
    /// is wrong. Returns where the good batches end.
    fn scan(&mut self, segment: &mut Segment<D>, size: u64, next: Option<Offset>) -> Result<u64, OpenError> {
        let is_last = next.is_none();
        // How far this segment must reach.
        let recovery_point = self.known.recovery_point.min(next.unwrap_or(Offset(i64::MAX)));
        // All that a copy may lack is the end of its last segment: there the file ends, within a batch or behind one.
        let is_damage = |end: Offset, file_ends: bool| match self.is_copy {
            true if is_last => end < recovery_point && !file_ends,
            true => true,
            // A removed segment whose name came back may be shorter than it was. Where the file goes on, records that are
            // needed may follow.
            false => end < recovery_point && !(file_ends && self.known.needs_nothing_below_start()),
        };
        self.seed(segment)?;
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
        loop {
            let verdict = step("reading a segment", reader.next(expected, self.epoch))?;
            let is_entrys = matches!(&verdict, Next::Batch(batch) if batch.last_offset == segment.end);
            if expected.is_none() && !is_entrys {
                // The index may be what is damaged: the segment itself tells.
                *segment = Segment::unindexed(self.dir, segment.base, size, segment.created);
                return self.scan(segment, size, next);
            }
            match verdict {
                Next::End => break,
                Next::Batch(batch) => {
                    // The first batch read is the one that the last entry points at: it has its entry.
                    if expected.is_some() || entry.is_none() {
                        segment.note(&batch, self.config.index_interval_bytes);
                    } else {
                        segment.resume(&batch);
                    }
                    (self.epoch, self.last_epoch) = (batch.leader_epoch, Some(batch.leader_epoch));
                    expected = Some(batch.last_offset + 1);
                }
                Next::Wrong { why, file_ends } if is_damage(segment.end, file_ends) => {
                    return Err(self.damaged(segment.base, reader.at, why));
                }
                Next::Wrong { .. } => {
                    self.report.cut_bytes += size - reader.at;
                    reached(Situation::TornTail);
                    step("cutting a torn segment", file.set_len(reader.at))?;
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

    /// Renames a segment that a compacted one covers: the next start removes it.
    fn set_aside(&mut self, base: Offset) -> Result<(), OpenError> {
        let path = segment::path(self.dir, base, "log");
        step("moving a segment aside", self.disk.rename(&path, &format!("{path}.deleted")))?;
        self.remove_from(&[base])
    }

    pub(super) fn remove_from(&mut self, bases: &[Offset]) -> Result<(), OpenError> {
        for base in bases {
            for ending in segment::ENDINGS {
                match self.disk.remove(&segment::path(self.dir, *base, ending)) {
                    Err(e) if e.kind() != io::ErrorKind::NotFound => {
                        return Err(OpenError::Disk {
                            doing: "removing a segment behind the cut",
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

enum Next {
    Batch(Placed),
    End,
    /// There is no whole batch; `file_ends` if that is because the file ends within one.
    Wrong {
        why: &'static str,
        file_ends: bool,
    },
}

/// Reports the defect of a batch whose bytes are all there.
fn wrong(why: &'static str) -> io::Result<Next> {
    Ok(Next::Wrong { why, file_ends: false })
}

/// Reads whole batches one after the other and judges them.
struct BatchReader<'a, F> {
    file: &'a F,
    size: u64,
    /// The largest batch that the topic takes.
    batch_max_bytes: usize,
    at: u64,
    buf: Vec<u8>,
    buf_at: u64,
}

const READ_BYTES: usize = 1 << 20;

impl<F: File> BatchReader<'_, F> {
    /// Makes `len` bytes from `at` on available; says whether the file has them.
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
            return Ok(Next::Wrong { why: "a header is cut off", file_ends: true });
        }
        let view = BatchView::new(&self.buf[(self.at - self.buf_at) as usize..]).expect("it was filled");
        let Some(size) = view.size().filter(|_| view.magic() == 2) else {
            return wrong("no batch begins here");
        };
        if self.size - self.at < size as u64 || !self.fill(size)? {
            // A damaged length seems to reach behind the file's end too, but hardly as one that a batch may have.
            return Ok(Next::Wrong { why: "a batch is cut off", file_ends: size <= self.batch_max_bytes });
        }
        let start = (self.at - self.buf_at) as usize;
        let view = BatchView::new(&self.buf[start..start + size]).expect("it was filled");
        if !view.is_intact() {
            return wrong("a checksum is wrong");
        }
        let follows = expected.is_none_or(|expected| expected == view.base_offset());
        if !follows || view.last_offset_delta() < 0 {
            return wrong("its offset does not follow its predecessor's");
        }
        if view.leader_epoch() < epoch {
            return wrong("leader epochs go back");
        }
        let placed = Placed::of(&view, self.at, size);
        self.at += size as u64;
        Ok(Next::Batch(placed))
    }
}
