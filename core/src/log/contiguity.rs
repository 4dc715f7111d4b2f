//! Checks that the batches in a range of a segment are contiguous, and verifies their checksums.
//!
//! A batch's checksum does not cover its length, or the base offset and leader epoch that the leader sets. A
//! corrupt length or offset would make a consumer skip records silently. A leader epoch above the log's
//! latest would make it wait forever for that leader.
//!
//! The broker therefore checks the headers of a range before sending it. Neighbouring batches determine the
//! correct length and offset, because a log has no offset gaps: compaction fills them with empty batches.

use std::{io, ops::Range};

use super::{
    Log,
    buffer::SegmentReader,
    contents::BatchSummary,
    lookup::{Slice, wrong_checksum},
    segment,
};
use crate::{
    env::{Disk, File},
    limits::ANSWER_SIZE_MAX_BYTES,
    record::{BatchView, Crc32c, HEADER_BYTES, batch::SUMMED_FROM},
    types::{LeaderEpoch, Offset},
};

/// The read size while batches are small. With 16 KiB batches the check takes a quarter as long as sending
/// the range over loopback, and with 1 KiB batches half as long.
const WINDOW_BYTES: usize = 16 * 1024;
/// The read size while every byte is read for its checksum. It still fits the CPU's second-level cache.
const VERIFY_WINDOW_BYTES: usize = 128 * 1024;
/// The window size for short ranges, which are usual at the tail of a log. Zeroing a full window for them
/// would evict the CPU cache.
const SHORT_BYTES: usize = 2560;
/// The batch size from which only headers are read.
const LONG_BATCH_BYTES: usize = WINDOW_BYTES / 4;
/// The range size from which the range is prefetched, so that headers are not read from the device one by
/// one.
const PREFETCH_MIN_BYTES: u64 = 64 * 1024;

/// Reads batch headers sequentially.
struct Headers<'a, F> {
    file: &'a SegmentReader<F>,
    window: &'a mut [u8],
    window_at: u64,
    window_len: usize,
    wanted: usize,
    /// The position and length of the range to prefetch once a header is not in the cache.
    prefetch: Option<(u64, u64)>,
    /// The file position at which the readable data ends.
    until: u64,
    /// The log's latest leader epoch.
    epoch: LeaderEpoch,
    /// Whole batches are read, and not only their headers.
    verifies: bool,
}

impl<F: File> Headers<'_, F> {
    /// Fills the window from `position` and returns the number of bytes read.
    fn fill(&mut self, position: u64) -> io::Result<usize> {
        let wanted = if self.verifies { self.window.len() } else { self.wanted };
        let window = &mut self.window[..wanted.min((self.until - position) as usize)];
        if self.prefetch.is_some() && self.file.file.read_cached(position, window) {
            return Ok(window.len());
        }
        if let Some((at, len)) = self.prefetch.take() {
            self.file.file.prefetch(at, len);
        }
        self.file.read_at(position, window)
    }

    /// Reads the header at `position`. Returns `None` if it is invalid or `is_next` rejects it.
    fn read(
        &mut self,
        position: u64,
        is_next: impl FnOnce(&BatchView<'_>) -> bool,
    ) -> io::Result<Option<BatchSummary>> {
        if self.window_at + (self.window_len as u64) < position + HEADER_BYTES as u64 {
            self.window_len = self.fill(position)?;
            self.window_at = position;
        }
        let header = &self.window[(position - self.window_at) as usize..self.window_len];
        let is_whole = |view: &BatchView<'_>| {
            view.magic() == 2 && 0 <= view.last_offset_delta() && view.leader_epoch() <= self.epoch
        };
        let Some(view) = BatchView::new(header).filter(|view| is_whole(view) && is_next(view)) else {
            return Ok(None);
        };
        let Some(size) = view.size() else { return Ok(None) };
        self.wanted = if size < LONG_BATCH_BYTES { WINDOW_BYTES } else { HEADER_BYTES };
        let (last_offset, is_empty) = (view.last_offset(), size == HEADER_BYTES);
        // Check more than the control bit, so that one corrupt bit cannot hide records.
        let is_control = view.is_control()
            && view.last_offset_delta() == 0
            && view.base_sequence() < 0
            && view.is_transactional();
        let (base_offset, is_sparse) = (view.base_offset(), view.is_sparse());
        Ok(Some(BatchSummary {
            position,
            size: size as u64,
            base_offset,
            last_offset,
            is_empty,
            is_control,
            is_sparse,
        }))
    }

    /// Verifies the checksum of the batch whose header was read last.
    fn verify(&mut self, batch: BatchSummary) -> io::Result<()> {
        let end = batch.position + batch.size;
        let start = (batch.position - self.window_at) as usize;
        let view = BatchView::new(&self.window[start..self.window_len]).expect("its header is in the window");
        if end <= self.window_at + self.window_len as u64 {
            return if view.is_intact() { Ok(()) } else { Err(wrong_checksum(batch.position)) };
        }
        let (wanted, mut sum) = (view.crc(), Crc32c::default());
        sum.add(&self.window[start + SUMMED_FROM..self.window_len]);
        while self.window_at + (self.window_len as u64) < end {
            let position = self.window_at + self.window_len as u64;
            (self.window_len, self.window_at) = (self.fill(position)?, position);
            if self.window_len == 0 {
                return Err(wrong_checksum(batch.position));
            }
            sum.add(&self.window[..self.window_len.min((end - position) as usize)]);
        }
        if sum.sum() == wanted { Ok(()) } else { Err(wrong_checksum(batch.position)) }
    }
}

impl<D: Disk> Slice<D> {
    /// Checks that the first batch contains `from`, and ends the range before the first corrupt batch.
    ///
    /// Only headers are checked, and no lock is needed. The caller must repeat the lookup if the log may have
    /// been truncated in the meantime.
    ///
    /// # Errors
    /// A read fails, or the first batch is corrupt ([`io::ErrorKind::InvalidData`]).
    pub fn check(&mut self, from: Offset) -> io::Result<()> {
        let is_short = self.until - self.at <= SHORT_BYTES as u64;
        let window: &mut [u8] = if is_short { &mut [0; SHORT_BYTES] } else { &mut [0; WINDOW_BYTES] };
        self.scan(from, window, false)
    }

    /// Works like [`Slice::check`], and also verifies the checksum of every whole batch. The range also ends before a batch
    /// that the disk cannot read.
    ///
    /// # Errors
    /// The first batch cannot be read, or is corrupt ([`io::ErrorKind::InvalidData`]).
    #[inline(never)]
    pub fn verify(&mut self, from: Offset) -> io::Result<()> {
        let is_short = self.len <= WINDOW_BYTES as u64;
        let window: &mut [u8] = if is_short { &mut [0; WINDOW_BYTES] } else { &mut [0; VERIFY_WINDOW_BYTES] };
        self.scan(from, window, true)
    }

    fn scan(&mut self, from: Offset, window: &mut [u8], verifies: bool) -> io::Result<()> {
        let is_long = PREFETCH_MIN_BYTES <= self.len;
        // Only the header after the range is needed. More than that may not be in the page cache.
        let until =
            if verifies { self.until.min(self.at + self.len + HEADER_BYTES as u64) } else { self.until };
        let (window_at, epoch) = (self.at, self.epoch);
        let mut headers = Headers {
            file: &self.file,
            window,
            window_at,
            window_len: 0,
            wanted: if is_long { HEADER_BYTES } else { WINDOW_BYTES },
            prefetch: (is_long && self.file.buffered_from().is_none()).then_some((self.at, self.len)),
            until,
            epoch,
            verifies,
        };
        let first = headers.read(self.at, |b| (b.base_offset()..=b.last_offset()).contains(&from))?;
        let mut last = first.filter(|first| first.position + first.size <= self.until).ok_or_else(|| {
            let message = format!("no batch with offset {from} found at byte {}", self.at);
            io::Error::new(io::ErrorKind::InvalidData, message)
        })?;
        if verifies {
            // A corrupt length may reach beyond the range.
            (last.size <= self.len).then_some(()).ok_or_else(|| wrong_checksum(self.at))?;
            headers.verify(last)?;
        }
        self.contents = Default::default();
        self.contents.add(last);
        // A batch's length is confirmed by a valid header at its end, so read the header after each whole
        // batch. Clients discard a partial one, whose end may be far away and not cached.
        while last.position + last.size < self.until && last.position + last.size <= self.at + self.len {
            let end = last.position + last.size;
            let next = headers.read(end, |b| b.base_offset() == last.last_offset + 1);
            let next = next.map(|next| next.filter(|next| next.position + next.size <= self.until));
            let is_inside = |next: &BatchSummary| next.position + next.size <= self.at + self.len;
            if verifies
                && !matches!(next, Ok(Some(next)) if !is_inside(&next) || headers.verify(next).is_ok())
            {
                self.len = end - self.at;
                return Ok(());
            }
            let Some(next) = next? else { return self.end_at_corruption(last) };
            if is_inside(&next) {
                self.contents.add(next);
            }
            last = next;
        }
        Ok(())
    }

    /// Calls `visit` for each whole batch of a checked range, passing its byte range for [`Slice::bytes`] and
    /// its header.
    ///
    /// # Errors
    /// A read fails.
    pub fn visit_headers(&self, visit: &mut dyn FnMut(Range<u64>, &BatchView<'_>)) -> io::Result<()> {
        let is_short = self.len <= SHORT_BYTES as u64;
        let window: &mut [u8] = if is_short { &mut [0; SHORT_BYTES] } else { &mut [0; WINDOW_BYTES] };
        let (window_at, until, epoch) = (self.at, self.at + self.len, self.epoch);
        let mut headers = Headers {
            file: &self.file,
            window,
            window_at,
            window_len: 0,
            wanted: HEADER_BYTES,
            prefetch: None,
            until,
            epoch,
            verifies: false,
        };
        let mut at = 0;
        while at < self.len {
            let found = headers.read(self.at + at, |view| {
                let end = view.size().map(|size| at + size as u64).filter(|end| *end <= self.len);
                end.inspect(|end| visit(at..*end, view)).is_some()
            })?;
            let Some(found) = found else { break };
            at += found.size;
        }
        Ok(())
    }

    /// Returns the subrange `place`, which is relative to the start of this range.
    pub fn bytes(&self, place: Range<u64>) -> Slice<D> {
        assert!(place.start <= place.end && place.end <= self.len, "the subrange is within the slice");
        self.part(self.at + place.start..self.at + place.end)
    }

    /// Verifies the checksum of the first batch. Call this after [`Slice::check`] has succeeded.
    ///
    /// # Errors
    /// A read fails, or the checksum does not match ([`io::ErrorKind::InvalidData`]).
    pub fn verify_first_checksum(&self) -> io::Result<()> {
        let (mut window, mut sum) = ([0; WINDOW_BYTES], Crc32c::default());
        let read = self.file.read_at(self.at, &mut window)?;
        let first = BatchView::new(&window[..read]);
        let (wanted, size) = first.map_or((0, 0), |batch| (batch.crc(), batch.size().unwrap_or_default()));
        let mut summed = read.min(size);
        sum.add(window.get(SUMMED_FROM..summed).unwrap_or_default());
        while summed < size {
            let piece = &mut window[..WINDOW_BYTES.min(size - summed)];
            let read = self.file.read_at(self.at + summed as u64, piece)?;
            if read == 0 {
                break;
            }
            sum.add(&piece[..read]);
            summed += read;
        }
        if 0 < size && summed == size && sum.sum() == wanted {
            return Ok(());
        }
        Err(wrong_checksum(self.at))
    }

    /// Shortens the range when no valid header follows `last`. The checksum of `last` shows whether it or its
    /// successor is corrupt, and the range ends before the corrupt batch.
    fn end_at_corruption(&mut self, last: BatchSummary) -> io::Result<()> {
        let mut bytes = vec![0; (last.size as usize).min(ANSWER_SIZE_MAX_BYTES)];
        let read = self.file.read_at(last.position, &mut bytes)?;
        let is_intact = BatchView::new(&bytes[..read]).is_some_and(|batch| batch.is_intact());
        let good_until = last.position + if is_intact { last.size } else { 0 };
        if good_until == self.at {
            let message = format!("the batch at byte {} has the wrong length or checksum", self.at);
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        self.len = self.len.min(good_until - self.at);
        Ok(())
    }
}

impl<D: Disk> Log<D> {
    /// The path of the file that holds `offset`.
    pub fn file_of(&self, offset: Offset) -> String {
        let at = self.segments.partition_point(|s| s.base <= offset).saturating_sub(1);
        segment::path(&self.dir, self.segments[at].base, "log")
    }

    /// The base offset of the first segment.
    pub fn first_base(&self) -> Offset {
        self.segments[0].base
    }

    /// Returns the base offset of the second segment, if `offset` is below it.
    pub fn after_first_segment(&self, offset: Offset) -> Option<Offset> {
        self.segments.get(1).map(|second| second.base).filter(|second| offset < *second)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::sync::Arc;

    use bytes::BytesMut;

    use super::*;
    use crate::{
        env::{OpenMode, mem::MemDisk, ready},
        log::{LogConfig, tests::CONFIG},
        record::{BatchBuilder, Codec},
        types::{LeaderEpoch, Timestamp},
    };

    const BATCHES: i64 = 40;

    /// A log of batches with two records each.
    pub(in crate::log) fn log_of_batches(
        disk: &MemDisk,
        value_bytes: usize,
        segment_bytes: u64,
    ) -> Log<MemDisk> {
        let config = Arc::new(LogConfig { segment_bytes, ..CONFIG });
        let mut log = Log::create(disk.clone(), "t-0", config, Offset(0), Timestamp(0)).unwrap();
        for _ in 0..BATCHES {
            let mut batch = BatchBuilder::new(Codec::None);
            (0..2).for_each(|_| batch.push(0, None, Some(&vec![7; value_bytes]), &[]));
            log.stage(BytesMut::from(&batch.build()[..]), LeaderEpoch(0), Timestamp(0)).unwrap();
        }
        log.submit().unwrap();
        let mut cx = std::task::Context::from_waker(std::task::Waker::noop());
        assert!(log.poll_writes(&mut cx).is_ready());
        log
    }

    /// Fetches until the log end or an error. Returns the offset reached and whether all reads succeeded.
    fn read(log: &Log<MemDisk>) -> (i64, bool) {
        let mut next = Offset(0);
        while next < log.log_end() {
            let found = log.read(next, 1_000, true, log.log_end());
            let slice = found.and_then(|slice| {
                let mut slice = slice.expect("the log has more batches");
                slice.check(next)?;
                Ok(slice)
            });
            let Ok(slice) = slice else { return (next.0, false) };
            let mut bytes = BytesMut::new();
            slice.read_into(&mut bytes).unwrap();
            for (_, batch) in crate::record::batch::batches(&bytes) {
                assert!(batch.base_offset() <= next && batch.is_intact(), "at {next}");
                next = batch.last_offset() + 1;
            }
        }
        (next.0, true)
    }

    #[test]
    fn a_wrong_byte_of_a_value_is_found_by_the_checksum_alone() {
        // The second size is larger than the read window.
        for value_bytes in [10, 30_000] {
            let disk = MemDisk::default();
            let log = log_of_batches(&disk, value_bytes, u64::MAX);
            let slice = || log.read(Offset(0), 1, true, log.log_end()).unwrap().expect("there are records");
            slice().verify_first_checksum().unwrap();
            let file = disk.open("t-0/00000000000000000000.log", OpenMode::Existing).unwrap();
            let last = log.size_bytes() / BATCHES as u64 - 2;
            assert!(ready(&mut disk.submit(&file, last, &mut vec![vec![8].into()])).is_some());
            slice().check(Offset(0)).unwrap();
            assert_eq!(slice().verify_first_checksum().unwrap_err().kind(), io::ErrorKind::InvalidData);
        }
    }

    #[test]
    fn a_verified_range_ends_before_any_corrupt_batch() {
        // The batches are smaller than the window, straddle it, and exceed it.
        for value_bytes in [10, 30_000, 100_000] {
            for corrupt in [0, 1, 7, BATCHES as u64 - 1] {
                let disk = MemDisk::default();
                let log = log_of_batches(&disk, value_bytes, u64::MAX);
                let size = log.size_bytes() / BATCHES as u64;
                let verified = || {
                    let mut slice = log.read(Offset(0), u64::MAX, true, log.log_end()).unwrap().unwrap();
                    slice.verify(Offset(0)).map(|()| slice.len).map_err(|e| e.kind())
                };
                assert_eq!(verified(), Ok(log.size_bytes()));
                let file = disk.open("t-0/00000000000000000000.log", OpenMode::Existing).unwrap();
                assert!(
                    ready(&mut disk.submit(&file, (corrupt + 1) * size - 2, &mut vec![vec![8].into()]))
                        .is_some()
                );
                assert_eq!(
                    verified(),
                    if corrupt == 0 { Err(io::ErrorKind::InvalidData) } else { Ok(corrupt * size) }
                );
            }
        }
    }

    #[test]
    fn a_reader_stops_at_a_batch_whose_offset_length_or_epoch_is_damaged() {
        for value_bytes in [10, 3_000] {
            let disk = MemDisk::default();
            let log = log_of_batches(&disk, value_bytes, u64::MAX);
            let middle = log.size_bytes() / 2;
            assert_eq!(read(&log), (2 * BATCHES, true));
            let file = disk.open("t-0/00000000000000000000.log", OpenMode::Existing).unwrap();
            // Base offset, length, leader epoch without its sign, and magic.
            for byte in 0..17 {
                for bit in (0..8).filter(|bit| (byte, *bit) != (12, 7)) {
                    let at = middle + byte;
                    let mut original = [0];
                    file.read_at(at, &mut original).unwrap();
                    let write = |value: u8| {
                        assert!(ready(&mut disk.submit(&file, at, &mut vec![vec![value].into()])).is_some())
                    };
                    write(original[0] ^ 1 << bit);
                    assert_eq!(read(&log), (BATCHES, false), "bit {bit} of byte {byte}, {value_bytes}");
                    write(original[0]);
                }
            }
            assert_eq!(read(&log), (2 * BATCHES, true));
        }
    }
}
