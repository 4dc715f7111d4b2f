//! Finds the part of a file for which a read would wait, so that another thread can load it first.
//!
//! This is only a hint. The read that follows is correct without it, and is the one that reports errors.

use std::io;

use super::{
    Log,
    index::{Entry, Index},
};
use crate::{
    env::{Disk, File, OpenMode},
    types::Offset,
};

/// The distance between the bytes that are probed. The kernel reads ahead and evicts in runs, so gaps between them are rare.
const PROBE_EVERY_BYTES: usize = 256 * 1024;
/// A read also checks the headers around its range.
const MARGIN_BYTES: u64 = 32 * 1024;
/// The longest walk from an index entry to a batch that is covered.
const WALK_MAX_BYTES: u64 = 16 << 20;
/// What a search by timestamp reads from the batch at which it begins.
const SEARCH_BYTES: u64 = 1 << 20;
const LOAD_STEP_BYTES: u64 = 128 * 1024;

/// A range of a file that is not in the page cache.
pub struct ColdRange<D: Disk> {
    disk: D,
    path: String,
    at: u64,
    end: u64,
}

impl<D: Disk> ColdRange<D> {
    /// Reads the range into the page cache, on another thread.
    pub async fn load(self) {
        let disk = self.disk.clone();
        let _ = disk.run_blocking(move || self.read()).await;
    }

    fn read(&self) -> io::Result<()> {
        let file = self.disk.open(&self.path, OpenMode::Existing)?;
        file.prefetch(self.at, self.end - self.at);
        let mut buf = vec![0; LOAD_STEP_BYTES.min(self.end - self.at) as usize];
        for at in (self.at..self.end).step_by(LOAD_STEP_BYTES as usize) {
            file.read_at(at, &mut buf[..LOAD_STEP_BYTES.min(self.end - at) as usize])?;
        }
        Ok(())
    }
}

impl<D: Disk> Log<D> {
    /// Returns the first range for which a read of `max_bytes` at `from` would wait: its index, or else its records. Never waits
    /// for the device itself.
    pub fn cold_read(&self, from: Offset, max_bytes: u64) -> Option<ColdRange<D>> {
        if from < self.local_start() || self.completed_end <= from {
            return None;
        }
        let segment = &self.segments[self.segment_of(from)];
        let (floor, after) = match segment.offsets.try_around(&self.disk, (from - segment.base).max(0)) {
            Ok(entries) => entries,
            Err(e) => return self.cold_index(&e, &segment.offsets),
        };
        let end_of =
            |at: u64, bytes: u64| at.saturating_add(bytes).saturating_add(MARGIN_BYTES).min(segment.readable);
        let found = segment
            .try_reader(&self.disk)
            .and_then(|file| Ok((segment.find_between(&file, (floor, after), from)?, file)));
        let (first, file) = match found {
            Ok((first, file)) => (first?, file),
            Err(e) => {
                let at = floor.map_or(0, |entry| u64::from(entry.position));
                let walk_end =
                    after.map_or(at + self.config.index_interval_bytes, |entry| entry.position.into());
                let end = end_of(walk_end.min(at + WALK_MAX_BYTES), max_bytes);
                return self.cold_range(&e, segment.log_path(), at, end.max(at));
            }
        };
        // The first batch is sent whole, whatever the limit is.
        let (at, end) =
            (first.position, end_of(first.position, max_bytes.max(first.size)).min(segment.file_bytes()));
        let last = (at..end).next_back()?;
        // The last byte comes first, because a sequential reader misses it first.
        let mut positions = [last].into_iter().chain((at..end).step_by(PROBE_EVERY_BYTES).skip(1));
        let missed = positions.find_map(|position| file.read_at(position, &mut [0]).err())?;
        self.cold_range(&missed, segment.log_path(), at, end)
    }

    /// Does the same for [`Log::search_time`]. A `timestamp` beyond all records stands for [`Log::search_latest`].
    pub fn cold_search(&self, timestamp: i64, from: Offset) -> Option<ColdRange<D>> {
        let later = self.segments[self.segment_of(from)..].iter();
        let mut maxima = later.filter_map(|segment| Some((segment.max_timestamp?, segment)));
        let latest = maxima.clone().map(|(max, _)| max).max()?;
        let Some((_, segment)) = maxima.find(|((max, _), _)| timestamp <= *max) else {
            return self.cold_read(latest.1, SEARCH_BYTES);
        };
        match segment.times.try_around(&self.disk, timestamp.saturating_sub(1)) {
            Ok((floor, _)) => {
                let offset = segment.base + floor.map_or(0, |entry| entry.relative.into());
                self.cold_read(offset.max(from).max(self.local_start()), SEARCH_BYTES)
            }
            Err(e) => self.cold_index(&e, &segment.times),
        }
    }

    fn cold_index<T: Entry>(&self, e: &io::Error, index: &Index<T>) -> Option<ColdRange<D>> {
        self.cold_range(e, index.path(), 0, index.size_bytes())
    }

    fn cold_range(&self, e: &io::Error, path: &str, at: u64, end: u64) -> Option<ColdRange<D>> {
        let range = || ColdRange { disk: self.disk.clone(), path: path.to_owned(), at, end };
        (e.kind() == io::ErrorKind::WouldBlock).then(range)
    }
}
