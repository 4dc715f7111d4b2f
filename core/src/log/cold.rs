//! Finds the file range on which a read would block, so that another thread can load it first.
//!
//! This is only a hint. The read that follows is correct without it, and is the one that reports errors.

use std::{io, ops::ControlFlow};

use super::{
    Log,
    index::{Entry, Index},
    segment::Segment,
};
use crate::{
    env::{Disk, File, OpenMode},
    types::Offset,
};

/// The distance between page cache probes. The kernel reads ahead and evicts contiguous runs of pages, so an
/// uncached gap between two probes is rare.
const PROBE_EVERY_BYTES: usize = 256 * 1024;
/// The margin added to a range, because a read also checks the adjacent batch headers.
const MARGIN_BYTES: u64 = 32 * 1024;
/// The maximum number of bytes loaded for the scan from an index entry to the requested batch.
const WALK_MAX_BYTES: u64 = 16 << 20;
/// The number of bytes that a timestamp search reads, counted from its starting batch.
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
    /// Returns the first range on which a read of `max_bytes` at `from` would block, checking the index
    /// before the records. This call never blocks on the device.
    pub fn cold_read(&self, from: Offset, max_bytes: u64) -> Option<ColdRange<D>> {
        let segments = self.segments[self.segment_of(from)..].iter().filter(|_| self.first_base() <= from);
        let mut starts =
            segments.map(|s| (s, from.max(s.base))).take_while(|(_, from)| *from < self.completed_end);
        starts.try_for_each(|(segment, from)| self.cold_part(segment, from, max_bytes)).break_value()?
    }

    /// Implements `cold_read` for one segment. Returns `Continue` if a consumer would skip the rest of the
    /// segment and read the next one.
    fn cold_part(
        &self,
        segment: &Segment<D>,
        from: Offset,
        max_bytes: u64,
    ) -> ControlFlow<Option<ColdRange<D>>> {
        let (floor, after) = match segment.offsets.try_around(&self.disk, from - segment.base) {
            Ok(entries) => entries,
            Err(e) => return ControlFlow::Break(self.cold_index(&e, &segment.offsets)),
        };
        let range = |at: u64, bytes: u64| {
            at..at.saturating_add(bytes).saturating_add(MARGIN_BYTES).min(segment.file_bytes())
        };
        // Until the first batch is found, the range must include the scan from the index entry to that batch.
        let at = floor.map_or(0, |entry| u64::from(entry.position));
        let walk = after
            .map_or(self.config.index_interval_bytes, |entry| u64::from(entry.position).saturating_sub(at));
        let mut needed = range(at, walk.min(WALK_MAX_BYTES).saturating_add(max_bytes));
        let is_skipped = segment.try_reader(&self.disk).and_then(|file| {
            let Some(first) = segment.find_between(&file, (floor, after), from)? else { return Ok(false) };
            // The first batch is sent whole, even if it exceeds `max_bytes`.
            needed = range(first.position, max_bytes.max(first.size));
            // Probe the last byte first, because that is where a sequential reader first misses the cache.
            let mut positions = needed
                .clone()
                .next_back()
                .into_iter()
                .chain(needed.clone().step_by(PROBE_EVERY_BYTES).skip(1));
            positions.try_for_each(|position| file.read_at(position, &mut [0]).map(drop))?;
            let mut is_skipped = needed.end == segment.file_bytes() && segment.end < self.completed_end;
            if is_skipped {
                segment.walk_in(&file, first.position, |view, batch| {
                    // Compaction may have removed a batch's records from `from` on.
                    is_skipped = batch.base_offset < from
                        || !batch.has_records
                        || view.is_control()
                        || self.abort_of(view).is_some();
                    is_skipped
                })?;
            }
            Ok(is_skipped)
        });
        match is_skipped {
            Ok(true) => ControlFlow::Continue(()),
            Ok(false) => ControlFlow::Break(None),
            Err(e) => ControlFlow::Break(self.cold_range(
                &e,
                segment.log_path(),
                needed.start,
                needed.end.max(needed.start),
            )),
        }
    }

    /// Like `cold_read`, but for [`Log::search_time`]. A `timestamp` later than all records selects the range
    /// for [`Log::search_latest`].
    pub fn cold_search(&self, timestamp: i64, from: Offset) -> Option<ColdRange<D>> {
        let from = if timestamp == i64::MAX { from } else { from.max(self.local_start()) };
        let later = self.segments[self.segment_of(from)..].iter();
        let mut maxima = later.filter_map(|segment| Some((segment.max_timestamp?, segment)));
        // If several segments share the largest timestamp, use the first.
        let latest = maxima.clone().rev().map(|(max, _)| max).max_by_key(|(timestamp, _)| *timestamp)?;
        let Some((_, segment)) = maxima.find(|((max, _), _)| timestamp <= *max) else {
            return self.cold_read(latest.1, SEARCH_BYTES);
        };
        match segment.times.try_around(&self.disk, timestamp.saturating_sub(1)) {
            Ok((floor, _)) => {
                let offset = segment.base + floor.map_or(0, |entry| entry.relative.into());
                self.cold_read(offset.max(from), SEARCH_BYTES)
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
