//! Remembers when records arrived that were already old by their timestamps, as in a backfill.
//!
//! A record ages from the later of its timestamp and its first arrival at a leader. Most records arrive within a moment of
//! their timestamps and need no entry, so most logs have neither entries nor a file. A segment gets at most one entry, with the
//! latest such arrival. Followers and links copy the entry, and uploads and restores that time, instead of using their own clocks.

use std::{io, ops::Range};

use prost::Message as _;

use super::{Log, segment::Segment};
use crate::{
    env::{Disk, File, disk::read_file},
    framed::{frame, unframe},
    types::{Offset, Timestamp},
};

/// The name of the file in a partition's directory. Full checkpoints write it.
pub const LATE_ARRIVALS_FILE: &str = "late-arrival-checkpoint";

/// A record that arrives within this time of its timestamp ages from the timestamp.
const TOLERANCE_MS: i64 = 1_000;
/// By how much the delays of live records differ at most. It is a producer's default timeout.
const DELAY_VARIES_MS: i64 = 120_000;

/// Whether records whose largest timestamp is `timestamp_ms` are late at `arrival`. Records without timestamps age by their file.
pub(super) fn is_late(timestamp_ms: i64, arrival: Timestamp) -> bool {
    timestamp_ms >= 0 && arrival.0.saturating_sub(timestamp_ms) > TOLERANCE_MS
}

/// When a range of late records had arrived at a leader.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct Arrival {
    /// The first offset.
    #[prost(int64, tag = "1")]
    pub start: i64,
    /// The offset after the last.
    #[prost(int64, tag = "2")]
    pub end: i64,
    /// The time by which all had arrived.
    #[prost(int64, tag = "3")]
    pub at_ms: i64,
    /// When the first of them had arrived, or 0 if that is unknown.
    #[prost(int64, tag = "4")]
    pub first_ms: i64,
}

impl Arrival {
    /// The arrival of all records that come with it.
    pub fn at(at: Timestamp) -> Arrival {
        Arrival { start: 0, end: i64::MAX, at_ms: at.0, first_ms: at.0 }
    }

    fn joined(self, other: Arrival) -> Arrival {
        Arrival {
            start: self.start.min(other.start),
            end: self.end.max(other.end),
            at_ms: self.at_ms.max(other.at_ms),
            first_ms: self.first_ms.min(other.first_ms),
        }
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct Stored {
    #[prost(message, repeated, tag = "1")]
    arrivals: Vec<Arrival>,
}

/// The late arrivals of one log, in offset order and without overlaps.
#[derive(Default)]
pub(super) struct LateArrivals {
    arrivals: Vec<Arrival>,
    /// The file lacks a change.
    is_dirty: bool,
}

impl LateArrivals {
    pub(super) fn is_empty(&self) -> bool {
        self.arrivals.is_empty()
    }

    pub(super) fn all(&self) -> &[Arrival] {
        &self.arrivals
    }

    /// The latest arrival of a late record among `offsets`.
    pub(super) fn latest(&self, offsets: Range<Offset>) -> Option<Timestamp> {
        self.arrivals[self.overlapping(offsets)].iter().map(|arrival| Timestamp(arrival.at_ms)).max()
    }

    /// The entry for some offsets of one segment.
    pub(super) fn within(&self, offsets: Range<Offset>) -> Option<Arrival> {
        self.arrivals[self.overlapping(offsets)].iter().copied().reduce(Arrival::joined)
    }

    fn overlapping(&self, offsets: Range<Offset>) -> Range<usize> {
        let first = self.arrivals.partition_point(|arrival| arrival.end <= offsets.start.0);
        first..first + self.arrivals[first..].partition_point(|arrival| arrival.start < offsets.end.0)
    }

    /// Notes an arrival, as far as it concerns the last `offsets` of the segment that begins at `base`.
    fn note(&mut self, base: Offset, offsets: Range<Offset>, arrival: Arrival) {
        let (start, end) = (arrival.start.max(offsets.start.0), arrival.end.min(offsets.end.0));
        if start < end {
            self.join(base..offsets.end, Some(Arrival { start, end, ..arrival }));
        }
    }

    /// Joins the entries of segments that compaction has merged.
    pub(super) fn merge(&mut self, segment: Range<Offset>) {
        self.join(segment, None);
    }

    /// Replaces the entries that overlap `offsets`, and `new`, by one.
    fn join(&mut self, offsets: Range<Offset>, new: Option<Arrival>) {
        let places = self.overlapping(offsets);
        let joined = self.arrivals[places.clone()].iter().copied().chain(new).reduce(Arrival::joined);
        self.is_dirty |= self.arrivals[places.clone()] != *joined.as_slice();
        self.arrivals.splice(places, joined);
    }

    /// Forgets the records outside `offsets`.
    pub(super) fn retain(&mut self, offsets: Range<Offset>) {
        self.arrivals.retain_mut(|arrival| {
            let (start, end) = (arrival.start.max(offsets.start.0), arrival.end.min(offsets.end.0));
            // The file need not follow a rising start, but the offsets of truncated records are used again.
            self.is_dirty |= end < arrival.end;
            (arrival.start, arrival.end) = (start, end);
            start < end
        });
    }

    /// Returns the file's new contents, if they have changed.
    pub(super) fn changed(&self) -> Option<Vec<u8>> {
        self.is_dirty.then(|| frame(&Stored { arrivals: self.arrivals.clone() }.encode_to_vec()))
    }

    /// Notes that a checkpoint is writing [`LateArrivals::changed`].
    pub(super) fn written(&mut self) {
        self.is_dirty = false;
    }
}

impl<D: Disk> Log<D> {
    /// Notes that the staged records from offset `from` on had arrived at a leader later than their timestamps.
    pub fn note_late_arrival(&mut self, from: Offset, arrival: Arrival) {
        for segment in self.segments[self.segment_of(from)..].iter().filter(|s| s.base.max(from) < s.end) {
            self.late_arrivals.note(segment.base, segment.base.max(from)..segment.end, arrival);
        }
    }

    /// Estimates when the batch at `offset` had first arrived at a leader, from its largest timestamp. This replica had it by `seen_at`,
    /// which says little after a restart or a reassignment.
    pub(super) fn estimate_arrival(
        &self,
        segment: &Segment<D>,
        offset: Offset,
        timestamp_ms: i64,
        seen_at: Option<Timestamp>,
    ) -> io::Result<Option<Timestamp>> {
        let all = &self.late_arrivals;
        let estimate = match all.arrivals[all.overlapping(offset..offset + 1)].first() {
            _ if timestamp_ms < 0 => return Ok(None),
            None => timestamp_ms.saturating_add(TOLERANCE_MS),
            // This replica has seen it arrive.
            Some(late) if seen_at.is_some_and(|seen_at| seen_at.0 < late.at_ms) => return Ok(None),
            Some(late) => {
                // It is taken to have been as late as the last late batch. That fails for a backfill, whose timestamps run faster.
                let mut delay_ms = 0;
                if let Some(last) = segment.find(&self.disk, Offset(late.end - 1))? {
                    segment.walk(&self.disk, last.position, |view, _| {
                        delay_ms = late.at_ms.saturating_sub(view.max_timestamp());
                        false
                    })?;
                }
                let guess = timestamp_ms.saturating_add(delay_ms);
                let is_plausible = late.first_ms > 0 && guess >= late.first_ms - DELAY_VARIES_MS;
                if is_plausible { guess.max(late.first_ms).min(late.at_ms) } else { late.at_ms }
            }
        };
        Ok(Some(Timestamp(estimate)))
    }

    /// Takes the arrivals of a light checkpoint, or else reads the file if the directory `has_file`. Then bounds the arrival of
    /// the records that those do not cover.
    pub(super) fn load_late_arrivals(
        &mut self,
        checkpointed: Option<(Offset, Vec<Arrival>)>,
        has_file: bool,
        now: Timestamp,
    ) -> io::Result<()> {
        let mut unknown_from = self.durability.recovery_point();
        if let Some((end, arrivals)) = checkpointed {
            unknown_from = unknown_from.max(end);
            self.late_arrivals = LateArrivals { is_dirty: has_file || !arrivals.is_empty(), arrivals };
        } else if has_file {
            let bytes = read_file(&self.disk, &format!("{}/{LATE_ARRIVALS_FILE}", self.dir))?;
            match bytes.map(|bytes| Stored::decode(unframe(&bytes)?).ok()) {
                Some(Some(stored)) => self.late_arrivals.arrivals = stored.arrivals,
                // The file is corrupt.
                Some(None) => (unknown_from, self.late_arrivals.is_dirty) = (self.segments[0].base, true),
                None => {}
            }
        }
        self.late_arrivals.retain(self.log_start..self.log_end);
        for segment in self.segments.iter().filter(|s| s.base.max(unknown_from) < s.end) {
            let written_at = segment.file(&self.disk)?.modified()?.unwrap_or(now);
            segment.close();
            if segment.max_timestamp.is_some_and(|(newest_ms, _)| is_late(newest_ms, written_at)) {
                self.late_arrivals.note(
                    segment.base,
                    segment.base.max(unknown_from)..segment.end,
                    Arrival::at(written_at),
                );
            }
        }
        Ok(())
    }
}
