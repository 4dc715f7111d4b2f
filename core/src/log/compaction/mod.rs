//! Compaction: of the records with one key, the last one stays (`cleanup.policy=compact`).
//!
//! A run has two passes over sealed segments that are committed and durable: the first notes where each key was written last,
//! the second writes the segments again without what was replaced. Small segments become one. Offsets stay, and where all
//! records of a batch are gone, an empty one stands for their offsets: whoever reads the log can still tell damage from
//! compaction.
//!
//! [`Compaction`] reads and writes without the log's lock, which goes on meanwhile. What it returns is synced, and takes the
//! place of the old segments by [`Log::replace`]; once that is synced too, the old files are removed. A crash in between leaves
//! old segments beside a new one that covers them, which the next start sees.
//!
//! The base timestamp of an empty batch is 0 if a marker may have been among its offsets, else -1. Its largest timestamp is -1 if the
//! first of its records had none, else 0.

mod latest;
mod pass;

use std::{collections::BTreeSet, io};

pub use self::pass::{Compaction, Step};
use self::{latest::Latest, pass::Source};
use super::{
    Log,
    index::Index,
    retention_clock::Expiry,
    segment::{self, Segment},
};
use crate::{
    env::Disk,
    types::{Offset, Timestamp},
};

/// The ending that a file has until it takes the place of another one.
pub(super) const CLEANED: &str = ".cleaned";

/// The settings of a run.
#[derive(Clone, Copy, Debug)]
pub struct CompactionRules {
    /// The time for tombstones that are seen for the first time.
    pub now: Timestamp,
    /// The time that it is at least: what may go then goes.
    pub expiry: Expiry,
    /// `log.cleaner.dedupe.buffer.size`: the memory for keys. Without room for all of them, a run goes less far.
    pub memory_bytes: usize,
    /// A random number.
    pub seed: u64,
}

/// How much of a log could be compacted.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Dirt {
    /// The part of the bytes that was written since the last run.
    pub ratio: f64,
    /// Those bytes.
    pub bytes: u64,
    /// Whether a run is due.
    pub is_due: bool,
}

/// A segment that is to take the place of those between two offsets.
pub struct Replacement<D: Disk> {
    /// The new segment, with files that have other names yet.
    segment: Segment<D>,
    /// When the newest of the old segments was written, for records without a timestamp.
    written_at: Option<Timestamp>,
    /// The segment's files: they are synced before [`Log::replace`].
    pub files: Vec<D::File>,
    generation: u64,
}

impl<D: Disk> Log<D> {
    /// How many segments could be compacted: sealed ones up to `limit` that are old enough by the time that retention
    /// believes.
    fn compactable(&self, limit: Offset, expiry: &Expiry) -> usize {
        if !self.config.compact {
            return 0;
        }
        let lag_ms = self.config.min_compaction_lag_ms;
        let is_old = |s: &Segment<D>| {
            lag_ms == 0 || s.newest_ms(&self.disk).is_ok_and(|newest| lag_ms < expiry.age_ms(newest))
        };
        let sealed = &self.segments[..self.segments.len() - 1];
        sealed.iter().take_while(|s| s.end <= limit && is_old(s)).count()
    }

    /// Up to where the log was compacted.
    pub fn compacted_to(&self) -> Offset {
        self.compacted_to
    }

    /// Takes in up to where the log was compacted.
    pub fn compacted(&mut self, to: Offset) {
        self.compacted_to = to.min(self.log_end);
    }

    /// Returns how much was written since the log was last compacted; `None` if nothing can be. Up to `limit` all is committed,
    /// its transactions have ended, and the directory's checkpoint has it below the recovery point.
    pub fn dirt(&self, limit: Offset, now: Timestamp, expiry: &Expiry) -> Option<Dirt> {
        self.dirt_after_checkpoint(limit.min(self.recovery_point), now, expiry)
    }

    /// Returns what [`Log::dirt`] will, once a checkpoint covers the log.
    pub fn dirt_after_checkpoint(&self, limit: Offset, now: Timestamp, expiry: &Expiry) -> Option<Dirt> {
        let found = &self.segments[..self.compactable(limit, expiry)];
        found.last().filter(|last| self.compacted_to < last.end)?;
        let first = found.partition_point(|s| s.end <= self.compacted_to);
        let [bytes, all] = [&found[first..], found].map(|some| some.iter().map(|s| s.size).sum::<u64>());
        let ratio = bytes as f64 / all.max(1) as f64;
        let waits = |timestamp: i64| self.config.max_compaction_lag_ms < now.0.saturating_sub(timestamp);
        let is_late = found[first].first_timestamp.is_some_and(|t| 0 <= t && waits(t));
        Some(Dirt { ratio, bytes, is_due: is_late || self.config.min_cleanable_ratio < ratio })
    }

    /// Begins to compact the log, up to the same limit.
    pub fn compact(&self, limit: Offset, rules: &CompactionRules) -> Compaction<D> {
        let cleaned = self.compacted_to;
        let found = &self.segments[..self.compactable(limit.min(self.recovery_point), &rules.expiry)];
        let source = |s: &Segment<D>| Source {
            base: s.base,
            end: s.end,
            size: s.size,
            written_at: s.newest_ms(&self.disk).ok().filter(|_| s.is_untimed()).map(Timestamp),
        };
        let end = found.last().map_or(self.log_start, |last| last.end);
        let records = usize::try_from(end - cleaned.max(self.segments[0].base)).unwrap_or_default();
        Compaction::new(
            self.disk.clone(),
            self.dir.clone(),
            self.config.clone(),
            found.iter().map(source).collect(),
            Latest::new(rules.seed, records, rules.memory_bytes),
            rules,
            pass::Known {
                cleaned,
                aborted: self.aborted.between(self.segments[0].base, end),
                last_of_producers: self.producers.last_offsets().collect::<BTreeSet<_>>(),
                epochs: self.epochs.clone(),
                generation: self.generation,
            },
        )
    }

    /// Puts a compacted segment in the place of the old ones. Returns those, to be retired once the log's directory is
    /// synced; or `None` if the log stays as it is: meanwhile it was cut, lost some of the segments, or got another policy.
    ///
    /// # Errors
    /// The disk refuses: the log cannot be used further.
    pub fn replace(&mut self, new: Replacement<D>) -> io::Result<Option<Replaced>> {
        let Replacement { segment: cleaned, written_at, generation, .. } = new;
        let (base, end) = (cleaned.base, cleaned.end);
        let first = self.segments.partition_point(|s| s.base < base);
        let last = self.segments.partition_point(|s| s.end <= end);
        let covers = self.segments.get(first).is_some_and(|s| s.base == base) && first < last;
        let is_same = self.config.compact && generation == self.generation && last < self.segments.len();
        if !covers || !is_same || self.segments[last - 1].end != end {
            discard(&self.disk, &self.dir, base);
            return Ok(None);
        }
        let path = |base, ending| segment::path(&self.dir, base, ending);
        let cleaned_path = |ending| format!("{}{CLEANED}", path(base, ending));
        let offsets = Index::sealed(&self.disk, cleaned_path("index"));
        let times = Index::sealed(&self.disk, cleaned_path("timeindex"));
        let (Ok(offsets), Ok(times)) = (offsets, times) else {
            // There may be no descriptor left now: the log stays as it is until the next run.
            discard(&self.disk, &self.dir, base);
            return Ok(None);
        };
        let (offsets, times) = (offsets.renamed(path(base, "index")), times.renamed(path(base, "timeindex")));
        for ending in ["index", "timeindex", "log"] {
            let path = path(base, ending);
            self.disk.rename(&format!("{path}{CLEANED}"), &path)?;
        }
        let created = self.segments[first].created;
        let mut segment = Segment::existing(&self.dir, base, cleaned.size, created, offsets, times);
        (segment.end, segment.written_at) = (end, written_at);
        (segment.max_timestamp, segment.first_timestamp) = (cleaned.max_timestamp, cleaned.first_timestamp);
        segment.has_untimed = cleaned.has_untimed;
        let old: Vec<Offset> = self.segments.splice(first..last, [segment]).map(|s| s.base).collect();
        // No record of an aborted transaction is left that ended here.
        self.aborted.begins_at(end);
        Ok(Some(Replaced { base, others: old[1..].to_vec(), generation }))
    }

    /// Renames what replaced segments have left to end in `.deleted`, and returns the renamed paths, to be removed later: by
    /// then a segment may begin again at one of their offsets, and have the name.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn retire(&self, replaced: &Replaced) -> io::Result<Vec<String>> {
        let mut renamed = Vec::new();
        if replaced.generation == self.generation {
            let aborted = segment::path(&self.dir, replaced.base, segment::TXNINDEX);
            renamed.extend(segment::rename_deleted(&self.disk, &aborted)?);
        }
        let is_there = |base: &Offset| self.segments.binary_search_by_key(base, |s| s.base).is_ok();
        for base in replaced.others.iter().filter(|base| !is_there(base)) {
            for ending in segment::ENDINGS {
                let path = segment::path(&self.dir, *base, ending);
                renamed.extend(segment::rename_deleted(&self.disk, &path)?);
            }
        }
        Ok(renamed)
    }
}

/// Segments that a compacted one has taken the place of.
pub struct Replaced {
    base: Offset,
    /// The bases of those behind the first.
    others: Vec<Offset>,
    generation: u64,
}

/// Removes what was written for a segment that is not replaced. What stays is removed at the next start.
pub(super) fn discard<D: Disk>(disk: &D, dir: &str, base: Offset) {
    for ending in ["index", "timeindex", "log"] {
        let _ = disk.remove(&format!("{}{CLEANED}", segment::path(dir, base, ending)));
    }
}

#[cfg(test)]
mod tests;
