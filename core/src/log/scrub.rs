//! Scrubbing reads a whole log to find corruption while other replicas are still intact.
//!
//! Otherwise an old segment is read only when a consumer fetches it. Like recovery, a scrub checks that
//! batches are contiguous, that their checksums match and that each has the right leader epoch for its
//! offset.

use std::{io, ops::Range};

use super::{Log, leader_epochs::LeaderEpochs, segment};
use crate::{
    env::{Disk, File, OpenMode},
    limits::ANSWER_SIZE_MAX_BYTES,
    record::{BatchView, HEADER_BYTES, batch::batches},
    types::Offset,
};

/// The size of a read, unless a single batch is larger.
const READ_BYTES: u64 = 512 * 1024;

/// A scrub of one segment, up to the size that it had when the scrub began. It holds no lock, so the log may
/// be appended to or truncated in the meantime.
#[derive(Clone)]
pub struct Scrub<D: Disk> {
    file: D::File,
    path: String,
    size: u64,
    at: u64,
    next: Offset,
    end: Offset,
    epochs: LeaderEpochs,
    /// The log's generation when the scrub began. If the log has been truncated since, the findings must be
    /// ignored.
    pub generation: u64,
}

impl<D: Disk> Log<D> {
    /// Starts a scrub of the first non-empty segment whose base offset is at least `from`.
    ///
    /// # Errors
    /// The segment's file cannot be opened.
    pub fn scrub(&self, from: Offset) -> io::Result<Option<Scrub<D>>> {
        let Some(found) = self.segments.iter().find(|s| from <= s.base && 0 < s.readable) else {
            return Ok(None);
        };
        let (bytes, end) = found.file_extent(self.completed_end);
        Scrub::open(
            &self.disk,
            &self.dir,
            found.base..end,
            bytes,
            self.epochs.clone(),
            self.durability.generation(),
        )
        .map(Some)
    }
}

impl<D: Disk> Scrub<D> {
    /// Opens the segment whose first `size` bytes hold `offsets`.
    pub(super) fn open(
        disk: &D,
        dir: &str,
        offsets: Range<Offset>,
        size: u64,
        epochs: LeaderEpochs,
        generation: u64,
    ) -> io::Result<Scrub<D>> {
        let path = segment::path(dir, offsets.start, "log");
        // Use a separate handle, so that the file is closed when the scrub ends.
        let file = disk.open(&path, OpenMode::Existing)?;
        file.prefetch(0, READ_BYTES);
        Ok(Scrub { file, path, size, at: 0, next: offsets.start, end: offsets.end, epochs, generation })
    }

    /// Continues at the batch that has this position and base offset.
    pub(super) fn skip_to(&mut self, position: u64, offset: Offset) {
        (self.at, self.next) = (position, offset);
    }

    /// Checks the next 512 KiB, which were prefetched. Returns the number of bytes checked, or 0 at the
    /// segment's end.
    ///
    /// # Errors
    /// A read fails, or the segment is corrupt at [`Scrub::next`] ([`io::ErrorKind::InvalidData`]).
    pub fn step(&mut self) -> io::Result<u64> {
        self.read_valid_batches(READ_BYTES).map(|bytes| bytes.len() as u64)
    }

    /// Validates and returns the next batches that fit in `window_bytes`, or one larger batch. The result is
    /// empty at the segment's end.
    pub(super) fn read_valid_batches(&mut self, window_bytes: u64) -> io::Result<Vec<u8>> {
        self.read_valid_batches_into(Vec::new(), window_bytes)
    }

    /// Like `read_valid_batches`, but reuses `buffer` and overwrites its contents.
    pub(super) fn read_valid_batches_into(
        &mut self,
        buffer: Vec<u8>,
        window_bytes: u64,
    ) -> io::Result<Vec<u8>> {
        let from = self.at;
        // If the window cannot be read, read one batch at a time to locate the failure.
        let mut bytes =
            self.read(buffer, window_bytes).or_else(|_| self.read(Vec::new(), HEADER_BYTES as u64))?;
        if let Some(size) = BatchView::new(&bytes).and_then(|first| first.size())
            && bytes.len() < size
            && size <= ANSWER_SIZE_MAX_BYTES
        {
            bytes = self.read(bytes, size as u64)?;
        }
        for (_, batch) in batches(&bytes) {
            self.check(&batch).map_err(|why| self.damaged(why))?;
            self.at += batch.size().expect("the batch is complete") as u64;
            self.next = batch.last_offset() + 1;
        }
        if self.at == from && self.at < self.size {
            return Err(self.damaged("no complete batch at this position"));
        }
        if self.at == self.size && self.next != self.end {
            return Err(self.damaged("the segment ends too early"));
        }
        self.file.prefetch(self.at, READ_BYTES);
        bytes.truncate((self.at - from) as usize);
        Ok(bytes)
    }

    fn read(&self, mut bytes: Vec<u8>, wanted: u64) -> io::Result<Vec<u8>> {
        let length = wanted.min(self.size - self.at) as usize;
        if bytes.capacity() < length {
            bytes = vec![0; length];
        }
        bytes.resize(length, 0);
        let read = self.file.read_at(self.at, &mut bytes)?;
        bytes.truncate(read);
        Ok(bytes)
    }

    fn check(&self, batch: &BatchView<'_>) -> Result<(), &'static str> {
        // The epoch may be unknown for offsets below the log start offset.
        let epoch = self.epochs.epoch_at(self.next);
        if batch.magic() != 2 || !batch.is_intact() {
            return Err("a checksum is wrong");
        }
        if batch.base_offset() != self.next {
            return Err("an offset does not follow its predecessor");
        }
        if epoch.is_some_and(|epoch| epoch != batch.leader_epoch()) {
            return Err("a leader epoch does not match the epoch recorded for its offset");
        }
        Ok(())
    }

    fn damaged(&self, why: &str) -> io::Error {
        let message = format!("{} is damaged at byte {}: {why}", self.path, self.at);
        io::Error::new(io::ErrorKind::InvalidData, message)
    }

    /// The offset of the next batch. All earlier batches of the segment are valid.
    pub fn next(&self) -> Offset {
        self.next
    }

    /// Ends the scrub and drops the file's clean pages, to leave the page cache to other data.
    pub fn finish(self) {
        self.file.forget_clean();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        env::{mem::MemDisk, ready},
        log::contiguity::tests::log_of_batches,
    };

    /// Scrubs the whole log. Returns its end offset, or the offset of the first corrupt batch as the error.
    fn scrub(log: &Log<MemDisk>) -> Result<Offset, Offset> {
        let mut from = Offset(0);
        while let Some(mut scrub) = log.scrub(from).unwrap() {
            while 0 < scrub.step().map_err(|_| scrub.next())? {}
            from = scrub.next();
        }
        Ok(from)
    }

    #[test]
    fn a_scrub_finds_each_damaged_byte() {
        for segment_bytes in [u64::MAX, 1_000] {
            let disk = MemDisk::default();
            let log = log_of_batches(&disk, 30, segment_bytes);
            assert_eq!(scrub(&log), Ok(log.log_end()));
            // The second batch of the first segment.
            let file = disk.open("t-0/00000000000000000000.log", OpenMode::Existing).unwrap();
            let batch = log.segments[0].find(&disk, Offset(2)).unwrap().unwrap();
            for at in batch.position..batch.position + batch.size {
                let mut original = [0];
                file.read_at(at, &mut original).unwrap();
                let write = |value: u8| {
                    assert!(ready(&mut disk.submit(&file, at, &mut vec![vec![value].into()])).is_some())
                };
                write(original[0] ^ 1);
                assert_eq!(scrub(&log), Err(Offset(2)), "byte {}", at - batch.position);
                write(original[0]);
            }
        }
    }
}
