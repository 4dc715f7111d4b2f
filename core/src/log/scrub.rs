//! Reading a log through, to find damage while other copies are good.
//!
//! An old segment is otherwise read only when a consumer asks for it. A scrub checks the same as recovery:
//! that batches follow each other, that their checksums hold, and that each is of the epoch in which its
//! offset was written.

use std::{io, ops::Range};

use super::{Log, leader_epochs::LeaderEpochs, segment};
use crate::{
    env::{Disk, File, OpenMode},
    limits::ANSWER_SIZE_MAX_BYTES,
    record::{BatchView, HEADER_BYTES, batch::batches},
    types::Offset,
};

/// Bytes read at a time, but for a batch that is longer.
const READ_BYTES: u64 = 512 * 1024;

/// A segment that is being read through, up to where it was written when that began. It needs no lock: the log goes on
/// meanwhile, and may be cut.
pub struct Scrub<D: Disk> {
    file: D::File,
    path: String,
    size: u64,
    at: u64,
    next: Offset,
    end: Offset,
    epochs: LeaderEpochs,
    /// How often the log had been cut when this began: after another cut what is found here says nothing.
    pub generation: u64,
}

impl<D: Disk> Log<D> {
    /// Begins to read the first segment through that begins at `from` or later.
    ///
    /// # Errors
    /// The segment's file cannot be opened.
    pub fn scrub(&self, from: Offset) -> io::Result<Option<Scrub<D>>> {
        let Some(found) = self.segments.iter().find(|s| from <= s.base && 0 < s.readable) else {
            return Ok(None);
        };
        let offsets = found.base..found.end.min(self.completed_end);
        Scrub::open(&self.disk, &self.dir, offsets, found.readable, self.epochs.clone(), self.generation)
            .map(Some)
    }
}

impl<D: Disk> Scrub<D> {
    /// Opens the segment that has these offsets in its first `size` bytes.
    pub(super) fn open(
        disk: &D,
        dir: &str,
        offsets: Range<Offset>,
        size: u64,
        epochs: LeaderEpochs,
        generation: u64,
    ) -> io::Result<Scrub<D>> {
        let path = segment::path(dir, offsets.start, "log");
        // A handle of its own: it is open no longer than it is read.
        let file = disk.open(&path, OpenMode::Existing)?;
        file.prefetch(0, READ_BYTES);
        Ok(Scrub { file, path, size, at: 0, next: offsets.start, end: offsets.end, epochs, generation })
    }

    /// Reads on for half a megabyte, which the disk was told to fetch before; returns how many bytes that were, 0 at the end.
    ///
    /// # Errors
    /// The disk cannot read; or, as [`io::ErrorKind::InvalidData`], the segment is damaged at [`Scrub::next`].
    pub fn step(&mut self) -> io::Result<u64> {
        self.sound_batches(READ_BYTES).map(|bytes| bytes.len() as u64)
    }

    /// Returns the next batches that fit into `window_bytes`, or one that is longer; none at the segment's end.
    pub(super) fn sound_batches(&mut self, window_bytes: u64) -> io::Result<Vec<u8>> {
        let from = self.at;
        // Where the disk cannot read all of it, one batch at a time shows which.
        let mut bytes = self.read(window_bytes).or_else(|_| self.read(HEADER_BYTES as u64))?;
        if let Some(size) = BatchView::new(&bytes).and_then(|first| first.size())
            && bytes.len() < size
            && size <= ANSWER_SIZE_MAX_BYTES
        {
            bytes = self.read(size as u64)?;
        }
        for (_, batch) in batches(&bytes) {
            self.check(&batch).map_err(|why| self.damaged(why))?;
            self.at += batch.size().expect("it is whole") as u64;
            self.next = batch.last_offset() + 1;
        }
        if self.at == from && self.at < self.size {
            return Err(self.damaged("no whole batch lies there"));
        }
        if self.at == self.size && self.next != self.end {
            return Err(self.damaged("the segment ends too early"));
        }
        self.file.prefetch(self.at, READ_BYTES);
        bytes.truncate((self.at - from) as usize);
        Ok(bytes)
    }

    fn read(&self, wanted: u64) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; wanted.min(self.size - self.at) as usize];
        let read = self.file.read_at(self.at, &mut bytes)?;
        bytes.truncate(read);
        Ok(bytes)
    }

    fn check(&self, batch: &BatchView<'_>) -> Result<(), &'static str> {
        // The epochs of what lies before the log's start may be forgotten.
        let epoch = self.epochs.epoch_at(self.next);
        if batch.magic() != 2 || !batch.is_intact() {
            return Err("a checksum is wrong");
        }
        if batch.base_offset() != self.next {
            return Err("an offset does not follow its predecessor");
        }
        if epoch.is_some_and(|epoch| epoch != batch.leader_epoch()) {
            return Err("a leader epoch is not the one of its offset");
        }
        Ok(())
    }

    fn damaged(&self, why: &str) -> io::Error {
        let message = format!("{} is damaged at byte {}: {why}", self.path, self.at);
        io::Error::new(io::ErrorKind::InvalidData, message)
    }

    /// The offset of the next batch: what lies below is sound.
    pub fn next(&self) -> Offset {
        self.next
    }

    /// Ends it: what was read for this alone leaves the cache to others.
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

    /// Where a scrub of everything finds damage.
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
