//! Reading a log: by offset, and by time.

use std::{io, ops::ControlFlow, sync::atomic::Ordering};

use super::{
    Log,
    aborted::Aborted,
    buffer::SegmentReader,
    contents::Contents,
    segment::{Placed, Segment},
};
use crate::{
    env::{Disk, File},
    limits::LOOKUP_BATCHES_MAX,
    record::{
        BatchView, HEADER_BYTES,
        compression::DecompressError,
        stream::{StreamError, walk},
    },
    types::{LeaderEpoch, Offset, Timestamp},
};

/// A byte range of one segment file. It holds whole batches, except that a size limit may truncate the last one.
#[derive(Clone)]
pub struct Slice<D: Disk> {
    pub(super) file: SegmentReader<D::File>,
    pub(super) at: u64,
    /// The range's length in bytes.
    pub len: u64,
    /// Whether compaction has left no record in the first batch.
    pub begins_empty: bool,
    /// Whether each batch has a record at each offset and is no marker, as far as this process has appended the range.
    pub is_dense: bool,
    /// When the range's late records had arrived at a leader, if it may have any.
    pub arrival: Option<super::late_arrivals::Arrival>,
    /// What [`Slice::check`] has seen in the batch headers.
    pub(super) contents: Contents,
    /// A later segment has more that may be read.
    pub(super) is_followed: bool,
    /// The file position at which the readable data ends. Unlike the end of the range, it is a batch boundary.
    pub(super) until: u64,
    /// The log's latest leader epoch.
    pub(super) epoch: LeaderEpoch,
}

impl<D: Disk> Slice<D> {
    /// Returns the range as a file region to send over the network.
    pub fn region(&self) -> D::Region {
        self.file.file.region(self.at, self.len)
    }

    /// Appends the range's bytes to `buf`, which is left unchanged on failure.
    ///
    /// # Errors
    /// The range cannot be read in full.
    pub fn read_into(&self, buf: &mut bytes::BytesMut) -> io::Result<()> {
        let start = buf.len();
        buf.resize(start + self.len as usize, 0);
        let read = self.file.read_at(self.at, &mut buf[start..]);
        if !matches!(read, Ok(n) if n == self.len as usize) {
            buf.truncate(start);
            return Err(read.err().unwrap_or_else(|| io::ErrorKind::UnexpectedEof.into()));
        }
        Ok(())
    }
}

/// A record found by time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FoundRecord {
    /// The record's timestamp.
    pub timestamp: i64,
    /// The record's offset.
    pub offset: Offset,
    /// The epoch of the leader that appended it.
    pub leader_epoch: LeaderEpoch,
}

/// Why a record cannot be found by time.
#[derive(Debug)]
pub enum LookupError {
    /// A disk read fails.
    Disk(io::Error),
    /// A producer's records cannot be decompressed. The log itself is intact.
    Unreadable(String),
}

impl From<io::Error> for LookupError {
    fn from(e: io::Error) -> LookupError {
        LookupError::Disk(e)
    }
}

/// A batch that may contain the result of a timestamp lookup. It is read and decompressed without the log's lock,
/// because the producer controls how long decompression takes.
pub struct Candidate<D: Disk> {
    pub(super) batch: Slice<D>,
    /// The minimum timestamp of a matching record.
    pub(super) timestamp: i64,
    /// The minimum offset of a matching record.
    pub(super) from: Offset,
    /// The offset after the batch, where the search continues.
    pub next: Offset,
}

/// The result of one step of a timestamp lookup.
#[allow(clippy::large_enum_variant, reason = "there is one at a time, and it is taken apart at once")]
pub enum Searched<D: Disk> {
    /// The record may be in this batch.
    In(Candidate<D>),
    /// No record below this offset matches, and the search continues there.
    UpTo(Offset),
}

pub(super) fn wrong_checksum(position: u64) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the batch at byte {position} has the wrong checksum"))
}

impl<D: Disk> Candidate<D> {
    /// Returns the batch's first record at or after the target timestamp.
    ///
    /// Decompresses at most `budget` bytes and subtracts the amount used. If the budget runs out, returns the batch's
    /// first eligible offset instead, so a consumer that starts there misses nothing.
    ///
    /// # Errors
    /// See [`LookupError`].
    pub fn search(&self, budget: &mut usize) -> Result<Option<FoundRecord>, LookupError> {
        let mut batch = bytes::BytesMut::new();
        self.batch.read_into(&mut batch)?;
        if !BatchView::new(&batch).is_some_and(|batch| batch.is_intact()) {
            return Err(wrong_checksum(self.batch.at).into());
        }
        search_batch(&batch, self.timestamp, self.from, budget)
    }
}

/// Works like [`Candidate::search`] for a batch in memory: returns its first record from offset `from` on whose timestamp is
/// at least `target`.
///
/// # Errors
/// The records cannot be decompressed.
pub fn search_batch(
    batch: &[u8],
    target: i64,
    from: Offset,
    budget: &mut usize,
) -> Result<Option<FoundRecord>, LookupError> {
    let corrupt = |why: &str| LookupError::Unreadable(why.to_owned());
    let view = BatchView::new(batch).ok_or_else(|| corrupt("a batch is truncated"))?;
    let codec = view.codec().ok_or_else(|| corrupt("a batch names an unknown codec"))?;
    let is_append_time = view.attributes() & crate::record::batch::attributes::LOG_APPEND_TIME != 0;
    let leader_epoch = view.leader_epoch();
    let mut found = None;
    let outcome = walk(codec, view.payload(), budget, |record| {
        let offset = view.base_offset() + record.offset_delta;
        let timestamp = if is_append_time {
            view.max_timestamp()
        } else {
            view.base_timestamp().saturating_add(record.timestamp_delta)
        };
        found = (target <= timestamp && from <= offset).then_some(FoundRecord {
            timestamp,
            offset,
            leader_epoch,
        });
        if found.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    let (base, next) = (view.base_offset(), view.last_offset() + 1);
    match outcome {
        Ok(()) | Err(StreamError::Malformed) => Ok(found),
        Err(StreamError::Decompress(DecompressError::TooLarge)) => {
            *budget = 0;
            Ok(Some(FoundRecord { timestamp: view.max_timestamp(), offset: base.max(from), leader_epoch }))
        }
        Err(StreamError::Decompress(why)) => {
            Err(corrupt(&format!("in the batch at offset {base}, {why}; the next starts at {next}")))
        }
    }
}

impl<D: Disk> Log<D> {
    /// Records that `segment` is being read, and closes the sealed segment that was read before. Otherwise a consumer
    /// of a long log would leave a file descriptor open for every segment.
    fn track_read(&self, segment: &Segment<D>) {
        let before = Offset(self.last_read.swap(segment.base.0, Ordering::Relaxed));
        let Some((_, sealed)) = self.segments.split_last() else { return };
        if before != segment.base
            && let Ok(at) = sealed.binary_search_by_key(&before, |s| s.base)
            && sealed[at].end <= self.durability.synced_end()
        {
            sealed[at].close();
        }
    }

    /// Closes the segment that was read last, to save file descriptors, unless it has unsynced writes. A region that
    /// was read holds its own handle until it is sent.
    pub fn close_read(&self) {
        let Some((active, sealed)) = self.segments.split_last() else { return };
        let read = Offset(self.last_read.load(Ordering::Relaxed));
        if let Ok(at) = sealed.binary_search_by_key(&read, |s| s.base)
            && sealed[at].end <= self.durability.synced_end()
        {
            sealed[at].close();
        }
        if !self.is_writing() && self.durability.synced_end() == self.log_end {
            active.close();
        }
    }

    /// Returns the maximum timestamp of the first non-empty data batch that ends at or after `offset`, or `None` if
    /// there is none within a bounded number of batches.
    ///
    /// # Errors
    /// A disk read fails.
    pub fn time_at(&self, offset: Offset) -> io::Result<Option<i64>> {
        let from = offset.max(self.local_start());
        for segment in &self.segments[self.segment_of(from)..] {
            self.track_read(segment);
            let Some(first) = segment.find(&self.disk, from)? else { continue };
            let (mut found, mut seen) = (None, 0);
            segment.walk(&self.disk, first.position, |view, batch| {
                seen += 1;
                found = (batch.has_records && !view.is_control()).then_some(batch.max_timestamp);
                found.is_none() && seen < LOOKUP_BATCHES_MAX
            })?;
            if found.is_some() || seen == LOOKUP_BATCHES_MAX {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// Finds the first batch from `offset` on that a `read_committed` consumer may get. Returns its offset, and about when it had
    /// first arrived at a leader. Inside a very long aborted transaction, the search gives up and takes the offset after the marker.
    ///
    /// `seen_at` gives the time by which this replica had an offset.
    ///
    /// # Errors
    /// A disk read fails.
    pub fn next_visible(
        &self,
        offset: Offset,
        seen_at: impl Fn(Offset) -> Option<Timestamp>,
    ) -> io::Result<Option<(Offset, Option<Timestamp>)>> {
        let (from, mut seen) = (offset.max(self.local_start()), 0);
        for segment in &self.segments[self.segment_of(from)..] {
            self.track_read(segment);
            let Some(first) = segment.find(&self.disk, from)? else { continue };
            let (mut found, mut timestamp) = (None, -1);
            segment.walk(&self.disk, first.position, |view, batch| {
                let aborted = self.abort_of(view);
                seen += 1;
                if batch.has_records && !view.is_control() && aborted.is_none() {
                    (found, timestamp) = (Some(batch.base_offset), view.max_timestamp());
                } else if seen == LOOKUP_BATCHES_MAX {
                    found = Some(aborted.map_or(batch.last_offset, |aborted| aborted.last) + 1);
                }
                found.is_none()
            })?;
            if let Some(offset) = found {
                let is_buffered = segment.buffered_from().is_some();
                let written_at =
                    if is_buffered { segment.written_at } else { segment.file(&self.disk)?.modified()? };
                let seen_at = seen_at(offset.max(from));
                let estimate = self.estimate_arrival(segment, offset, timestamp, seen_at)?;
                let arrived_at = [written_at, seen_at, estimate].into_iter().flatten().min();
                return Ok((offset < self.log_end).then_some((offset, arrived_at)));
            }
        }
        Ok(None)
    }

    /// The aborted transaction to which a batch belongs.
    pub(super) fn abort_of(&self, batch: &BatchView<'_>) -> Option<Aborted> {
        let overlapping = batch
            .is_transactional()
            .then(|| self.aborted.between(batch.base_offset(), batch.last_offset() + 1))?;
        overlapping.into_iter().find(|aborted| Some(aborted.producer) == batch.producer_id())
    }

    pub(super) fn segment_of(&self, offset: Offset) -> usize {
        self.segments.partition_point(|s| s.base <= offset).saturating_sub(1)
    }

    /// Returns up to `max_bytes` of one segment, from the batch that contains `from` up to `limit`. With
    /// `at_least_one`, the first batch is returned whole even if it is larger. Returns `None` if there is nothing to
    /// read or no batch fits.
    ///
    /// `limit` must be a batch boundary at or below the completed end.
    ///
    /// # Errors
    /// A disk read fails.
    pub fn read(
        &self,
        from: Offset,
        max_bytes: u64,
        at_least_one: bool,
        limit: Offset,
    ) -> io::Result<Option<Slice<D>>> {
        assert!(limit <= self.completed_end, "LOG-5");
        if limit <= from || max_bytes == 0 && !at_least_one {
            return Ok(None);
        }
        for segment in &self.segments[self.segment_of(from)..] {
            if limit <= segment.base {
                break;
            }
            self.track_read(segment);
            let Some(first) = segment.find(&self.disk, from)? else { continue };
            let end = if segment.end <= limit {
                segment.size
            } else {
                // Bytes after the last completed write cannot be read yet.
                segment.find(&self.disk, limit)?.map_or(segment.readable, |batch| batch.position)
            };
            let mut len = (end.saturating_sub(first.position)).min(max_bytes);
            // A client cannot make progress with only part of a batch (KIP-74).
            if len < first.size {
                len = if at_least_one { first.size } else { 0 };
            }
            let (file, epoch) = (segment.reader(&self.disk)?, self.latest_epoch());
            let slice = Slice {
                file,
                at: first.position,
                len,
                begins_empty: !first.has_records,
                is_dense: self.dense_from <= first.base_offset && segment.end == self.log_end,
                arrival: self.late_arrivals.within(from..segment.end),
                contents: Contents::default(),
                is_followed: segment.end < limit,
                until: end,
                epoch,
            };
            return Ok((0 < len).then_some(slice));
        }
        Ok(None)
    }

    /// Skips the empty batches at `from` and returns the next offset. Returns `from` if that offset is not below
    /// `limit`.
    ///
    /// # Errors
    /// A disk read fails.
    pub fn skip_empty_batches(&self, from: Offset, limit: Offset) -> io::Result<Offset> {
        let (mut next, mut seen) = (from, 0);
        for segment in &self.segments[self.segment_of(from)..] {
            self.track_read(segment);
            let Some(first) = segment.find(&self.disk, next)? else { break };
            segment.walk(&self.disk, first.position, |view, batch| {
                // Stop at a corrupt batch, so that the read reports it.
                let is_empty = batch.size == HEADER_BYTES as u64 && view.is_intact();
                let follows = batch.base_offset == next || seen == 0 && batch.base_offset < next;
                let goes_on = is_empty && follows && seen < LOOKUP_BATCHES_MAX;
                if goes_on {
                    (next, seen) = (batch.last_offset + 1, seen + 1);
                }
                goes_on
            })?;
            if next != segment.end {
                break;
            }
        }
        Ok(if next < limit { next } else { from })
    }

    /// Returns the aborted transactions that overlap `slice`, which was read at offset `from`.
    ///
    /// # Errors
    /// A disk read fails.
    pub fn aborted_in(&self, from: Offset, slice: &Slice<D>) -> io::Result<Vec<Aborted>> {
        crate::planted!("transaction/names-nothing-aborted", return Ok(Vec::new()););
        if !self.aborted.has_abort_from(from) {
            return Ok(Vec::new());
        }
        let segment = &self.segments[self.segment_of(from)];
        let end =
            segment.offsets.behind(&self.disk, |entry| u64::from(entry.position) < slice.at + slice.len)?;
        let last = end.map(|entry| segment.base + i64::from(entry.relative));
        // Verify the index entry. If corruption had lowered its offset, the result would omit aborted transactions.
        let is_behind = |last: &Offset| {
            segment
                .find(&self.disk, *last)
                .is_ok_and(|found| found.is_some_and(|batch| slice.at + slice.len <= batch.position))
        };
        let end = last.filter(is_behind).map_or(segment.end, |last| last + 1);
        Ok(self.aborted.between(from, end))
    }

    /// Runs one step of the search for the first record in `from..limit` whose timestamp is at least `timestamp`.
    /// Returns `None` if there is no such record.
    ///
    /// A step reads a bounded number of batch headers, because it blocks other users of the log.
    ///
    /// # Errors
    /// A disk read fails.
    pub fn search_time(
        &self,
        timestamp: i64,
        from: Offset,
        limit: Offset,
    ) -> io::Result<Option<Searched<D>>> {
        let from = from.max(self.local_start());
        for segment in &self.segments[self.segment_of(from)..] {
            if limit <= segment.base {
                break;
            }
            if segment.end <= from || segment.max_timestamp.is_none_or(|(max, _)| max < timestamp) {
                continue;
            }
            self.track_read(segment);
            // Every batch up to the entry's offset has smaller timestamps than the one looked for.
            let entry = segment.times.floor(&self.disk, timestamp.saturating_sub(1))?;
            let offset = segment.base + entry.map_or(0, |e| e.relative.into());
            let mut first = segment.find(&self.disk, offset.max(from))?;
            if entry.is_some_and(|e| {
                from < offset && first.is_none_or(|batch| batch.max_timestamp != e.timestamp)
            }) {
                // The index entry is corrupt and may point past the record.
                first = segment.find(&self.disk, from)?;
            }
            let Some(first) = first else { continue };
            let (mut found, mut next, mut seen) = (None, from, 0);
            segment.walk(&self.disk, first.position, |_, batch| {
                if limit <= batch.base_offset || seen == LOOKUP_BATCHES_MAX {
                    return false;
                }
                (next, seen) = (batch.last_offset + 1, seen + 1);
                found = (timestamp <= batch.max_timestamp && from <= batch.last_offset).then_some(*batch);
                found.is_none()
            })?;
            if let Some(batch) = found {
                return self.candidate(segment, &batch, timestamp, from).map(Searched::In).map(Some);
            }
            // The next segment may have to be loaded first.
            if seen == LOOKUP_BATCHES_MAX || next == segment.end && next < limit {
                return Ok(Some(Searched::UpTo(next)));
            }
        }
        Ok(None)
    }

    /// The batch with the largest timestamp of the log (KIP-734).
    ///
    /// # Errors
    /// A disk read fails.
    pub fn search_latest(&self) -> io::Result<Option<Candidate<D>>> {
        let mut best: Option<(i64, Offset, &Segment<D>)> = None;
        for segment in &self.segments {
            if let Some((timestamp, offset)) = segment.max_timestamp
                && best.is_none_or(|(max, ..)| max < timestamp)
            {
                best = Some((timestamp, offset, segment));
            }
        }
        let Some((timestamp, offset, segment)) = best else { return Ok(None) };
        self.track_read(segment);
        let Some(batch) = segment.find(&self.disk, offset)? else { return Ok(None) };
        self.candidate(segment, &batch, timestamp, Offset(0)).map(Some)
    }

    fn latest_epoch(&self) -> LeaderEpoch {
        self.epochs.latest().unwrap_or(LeaderEpoch(i32::MAX))
    }

    fn candidate(
        &self,
        segment: &Segment<D>,
        batch: &Placed,
        timestamp: i64,
        from: Offset,
    ) -> io::Result<Candidate<D>> {
        let file = segment.reader(&self.disk)?;
        let (at, len, epoch) = (batch.position, batch.size, self.latest_epoch());
        let slice = Slice {
            arrival: None,
            file,
            at,
            len,
            begins_empty: !batch.has_records,
            is_dense: false,
            contents: Contents::default(),
            is_followed: false,
            until: at + len,
            epoch,
        };
        Ok(Candidate { batch: slice, timestamp, from, next: batch.last_offset + 1 })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::BytesMut;

    use super::*;
    use crate::{
        env::mem::MemDisk,
        log::tests::{CONFIG, complete},
        record::{BatchBuilder, builder::seal},
        types::Timestamp,
    };

    const NOW: Timestamp = Timestamp(0);
    const VALUE_BYTES: usize = 10_000;

    /// Builds a log of one-record batches. Each pair is the record's timestamp and the maximum that the header claims.
    fn log_of(value_bytes: usize, batches: &[(i64, i64)]) -> Log<MemDisk> {
        let config = Arc::new(crate::log::LogConfig { segment_bytes: 1 << 20, ..CONFIG });
        let mut log = Log::create(MemDisk::default(), "t-0", config, Offset(0), NOW).unwrap();
        for (timestamp, claimed) in batches {
            let mut builder = BatchBuilder::new(crate::record::Codec::Gzip);
            builder.push(*timestamp, None, Some(&vec![7; value_bytes]), &[]);
            let mut batch = builder.build().to_vec();
            batch[35..43].copy_from_slice(&claimed.to_be_bytes());
            seal(&mut batch);
            log.stage(BytesMut::from(&batch[..]), LeaderEpoch(0), NOW).unwrap();
            complete(&mut log);
        }
        log
    }

    fn candidate(log: &Log<MemDisk>, timestamp: i64, from: Offset) -> Option<Candidate<MemDisk>> {
        match log.search_time(timestamp, from, log.completed_end()).unwrap() {
            Some(Searched::In(batch)) => Some(batch),
            Some(Searched::UpTo(next)) => panic!("it gives up at {next}"),
            None => None,
        }
    }

    #[test]
    fn batches_that_claim_what_no_record_has_are_searched_within_a_budget() {
        let log = log_of(VALUE_BYTES, &[(1, 1), (2, 900), (3, 900), (4, 900), (500, 500)]);
        let mut budget = VALUE_BYTES * 3 / 2;
        let first = candidate(&log, 400, Offset(0)).expect("a batch header claims a late timestamp");
        assert_eq!((first.next, first.search(&mut budget).unwrap()), (Offset(2), None));
        // The next batch exceeds the remaining budget, so the search returns its first offset, which precedes the
        // record.
        let second = candidate(&log, 400, first.next).expect("a batch header claims a late timestamp");
        let found = second.search(&mut budget).unwrap().map(|found| (found.offset, found.timestamp));
        assert_eq!((found, budget), (Some((Offset(2), 900)), 0));
        // With a large enough budget, the search finds the record.
        let last = candidate(&log, 400, Offset(4)).expect("the last batch has a late timestamp");
        let found = last.search(&mut { usize::MAX }).unwrap().map(|found| (found.offset, found.timestamp));
        assert_eq!(found, Some((Offset(4), 500)));
        assert!(candidate(&log, 901, Offset(0)).is_none());
    }

    #[test]
    fn one_step_looks_at_a_bounded_number_of_batches() {
        let late = [(1, 900)].into_iter().chain((0..LOOKUP_BATCHES_MAX as i64).map(|_| (2, 2)));
        let log = log_of(1, &late.collect::<Vec<_>>());
        let first = candidate(&log, 800, Offset(0)).expect("a batch header claims a late timestamp");
        let step = log.search_time(800, first.next, log.completed_end()).unwrap();
        let Some(Searched::UpTo(next)) = step else { panic!("it looks at all of them") };
        assert_eq!(next, Offset(LOOKUP_BATCHES_MAX as i64 + 1));
        assert!(candidate(&log, 800, next).is_none());
    }
}
