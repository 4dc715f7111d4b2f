//! The part of a log that goes into the journal next.

use std::io;

use crate::{
    env::Disk,
    log::{Log, buffer::SegmentReader},
    types::{LeaderEpoch, Offset},
};

/// A range of whole batches at the end of a log's active segment. It includes every batch that is not yet
/// durable.
pub struct Range<D: Disk> {
    file: SegmentReader<D::File>,
    position: u64,
    len: usize,
    /// The leader epoch of the batch before the range.
    pub(super) follows: Option<LeaderEpoch>,
    end: Offset,
    /// The bytes appended since the log was opened, up to the end of the range.
    written: u64,
    generation: u64,
}

impl<D: Disk> Range<D> {
    /// The range's length in bytes.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether the whole log is durable already.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The offset after the range's last record.
    pub fn end(&self) -> Offset {
        self.end
    }

    /// Reads the range into `buf`, which must have the same length. Fails instead of blocking on the disk: if
    /// an earlier sync covered the range, the page cache may have evicted it.
    pub(super) fn read(&self, buf: &mut [u8]) -> io::Result<()> {
        let read = match (SegmentReader { may_block: false, ..self.file.clone() }).read_at(self.position, buf)
        {
            // Not every file system supports non-blocking reads.
            Err(e) if e.kind() != io::ErrorKind::WouldBlock => self.file.read_at(self.position, buf),
            read => read,
        };
        if read? == self.len { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }
}

impl<D: Disk> Log<D> {
    /// Returns the range that makes the whole log durable once it is in the journal.
    ///
    /// Returns `None` if the segments have to be synced instead: the range would exceed `max_bytes`, a write
    /// is in flight, or the active segment has never been synced. The journal thus only extends files whose
    /// names survive a power loss.
    pub fn journal_range(&self, max_bytes: usize) -> Option<Range<D>> {
        let active = self.segments.last()?;
        let (from, len) = self.durability.unjournaled();
        if from <= active.base || self.is_writing() || (max_bytes as u64) < len {
            return None;
        }
        Some(Range {
            file: active.reader(&self.disk).ok()?,
            position: active.size - len,
            len: len as usize,
            follows: self.epochs.epoch_at(from + -1),
            end: self.log_end,
            written: self.durability.written_bytes(),
            generation: self.durability.generation(),
        })
    }

    /// Records that `range` is durable in the journal. A range from before a truncation does not advance the
    /// durable end.
    pub fn journaled(&mut self, range: &Range<D>) {
        self.durability.journaled(range.generation, range.end, range.written);
        self.check();
    }

    /// Returns the segments to sync before the journal may discard the records below `end`.
    ///
    /// # Errors
    /// A segment cannot be opened.
    pub fn journaled_files(&self, end: Offset) -> io::Result<Vec<D::File>> {
        let end = end.min(self.durability.durable_end());
        if end <= self.durability.synced_end() {
            return Ok(Vec::new());
        }
        let unsynced =
            self.segments.iter().rev().take_while(|segment| self.durability.synced_end() < segment.end);
        unsynced.filter(|segment| segment.base < end).map(|segment| segment.file(&self.disk)).collect()
    }
}
