//! Reads a repartition topic's partition in the order of time, although several tasks have written it at different speeds.
//!
//! Each batch names the task that wrote it. The reader has a position and a few batches for each writer, and merges them as if they
//! were partitions. The writers share one fetch. One that has no room for a response fetches those offsets again later.

use std::{collections::BTreeSet, ops::Range};

use bytes::Bytes;
use ottla_base::record::BatchView;
use ottla_client::batches::Place;

use super::input::Backlog;
use crate::{
    Result,
    engine::{Input, WRITER_HEADER},
};

/// About how much the writers of one partition buffer together, and the least that each does.
const BUFFER_BYTES: usize = 8 << 20;
const WRITER_MIN_BYTES: usize = 64 << 10;
/// The index that stands for batches without a known writer, such as those of release 0.3.0.
const UNKNOWN: usize = 0;

/// The next record of a writer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Head {
    time: i64,
    writer: usize,
    offset: i64,
}

pub(super) struct Merge {
    /// [`UNKNOWN`], and then one for each task.
    writers: Vec<Backlog>,
    heads: BTreeSet<Head>,
    has_head: Vec<bool>,
    /// The offset up to which the partition has been fetched at least once.
    fetched: i64,
    /// The lowest position of a writer.
    position: i64,
    /// The offset from which no record has been taken.
    untouched_from: i64,
    /// Whether each writer has a head, or no record before `fetched`.
    is_complete: bool,
}

impl Merge {
    /// Begins at a position for [`UNKNOWN`], and one for each task.
    pub(super) fn new(place: &Place, positions: &[i64]) -> Merge {
        let mut merge = Merge {
            writers: positions.iter().map(|position| Backlog::new(place.clone(), *position)).collect(),
            heads: BTreeSet::new(),
            has_head: vec![false; positions.len()],
            fetched: 0,
            position: 0,
            untouched_from: positions.iter().copied().max().unwrap_or(0),
            is_complete: false,
        };
        merge.summarize();
        merge
    }

    /// The number of its positions.
    pub(super) fn len(&self) -> usize {
        self.writers.len()
    }

    /// The offset before which all records have been taken.
    pub(super) fn position(&self) -> i64 {
        self.position
    }

    /// The offset from which no record has been taken, if that is beyond the position.
    pub(super) fn ahead_until(&self) -> Option<i64> {
        (self.untouched_from > self.position).then_some(self.untouched_from)
    }

    /// The position of each writer, unless [one offset](Self::position) describes them all.
    pub(super) fn positions(&self) -> Option<Vec<i64>> {
        self.ahead_until().map(|_| self.writers.iter().map(|writer| writer.position).collect())
    }

    /// Whether its records come in the order of time. A record without a known writer may be from any, so only the order of offsets
    /// is safe while there is one.
    pub(super) fn is_by_time(&self) -> bool {
        !self.has_head[UNKNOWN]
    }

    pub(super) fn fetched(&self) -> i64 {
        self.fetched
    }

    pub(super) fn is_complete(&self) -> bool {
        self.is_complete
    }

    fn writer_bytes(&self) -> usize {
        (BUFFER_BYTES / self.writers.len()).max(WRITER_MIN_BYTES)
    }

    /// Where the next fetch begins: with the writer that is furthest behind among those that run low.
    pub(super) fn next_fetch(&self) -> i64 {
        let low = self.writers.iter().filter(|writer| writer.bytes <= self.writer_bytes() / 2);
        low.map(|writer| writer.fetched).min().unwrap_or(self.fetched)
    }

    /// Takes in the batches that a fetch has found at these offsets.
    pub(super) fn add(&mut self, offsets: Range<i64>, batches: impl Iterator<Item = Bytes>) -> Result<()> {
        let max_bytes = self.writer_bytes();
        let accepts = |writer: &Backlog| writer.fetched >= offsets.start && writer.bytes <= max_bytes;
        let accepting = Vec::from_iter(self.writers.iter().map(accepts));
        for batch in batches {
            let at = self.writer_of(batch.clone())?;
            let is_new = |batch: BatchView<'_>| batch.last_offset().0 >= self.writers[at].fetched;
            if accepting[at] && BatchView::new(&batch).is_some_and(is_new) {
                // A slice would keep the whole response in memory.
                self.writers[at].push(Bytes::copy_from_slice(&batch));
            }
        }
        let next = offsets.end;
        for at in (0..self.writers.len()).filter(|at| accepting[*at]) {
            self.writers[at].fetched = self.writers[at].fetched.max(next);
            if !self.has_head[at] {
                self.find_head(at)?;
            }
        }
        self.fetched = self.fetched.max(next);
        self.summarize();
        Ok(())
    }

    fn writer_of(&self, batch: Bytes) -> Result<usize> {
        let mut reader = Backlog::new(self.writers[UNKNOWN].place.clone(), 0);
        reader.push(batch);
        let task = |input: Input<'_>| {
            let (_, task) = input.record.headers().find(|(name, _)| *name == WRITER_HEADER)?;
            str::from_utf8(task?).ok()?.parse::<usize>().ok()
        };
        let task = if reader.fill()? { reader.with_next(task)?.0 } else { None };
        Ok(task.filter(|task| *task < self.writers.len() - 1).map_or(UNKNOWN, |task| task + 1))
    }

    fn find_head(&mut self, writer: usize) -> Result<()> {
        let backlog = &mut self.writers[writer];
        self.has_head[writer] = backlog.fill()?;
        if self.has_head[writer] {
            let head = |input: Input<'_>| Head { time: input.timestamp, writer, offset: input.offset };
            self.heads.insert(backlog.with_next(head)?.0);
        }
        Ok(())
    }

    fn summarize(&mut self) {
        self.fetched = self.writers.iter().map(|writer| writer.fetched).fold(self.fetched, i64::max);
        self.position = self.writers.iter().map(|writer| writer.position).fold(self.fetched, i64::min);
        let mut writers = self.writers.iter().zip(&self.has_head);
        self.is_complete = writers.all(|(writer, has_head)| *has_head || writer.fetched == self.fetched);
    }

    fn head(&self) -> Option<Head> {
        match self.is_by_time() {
            true => self.heads.first().copied(),
            false => self.heads.iter().min_by_key(|head| head.offset).copied(),
        }
    }

    /// The time and the offset of the next record.
    pub(super) fn next(&self) -> Option<(i64, i64)> {
        self.head().filter(|_| self.is_complete).map(|head| (head.time, head.offset))
    }

    /// The time of the earliest record that waits here, or -1 if that is not known.
    pub(super) fn earliest(&self) -> i64 {
        if self.is_complete { self.heads.first().map_or(i64::MAX, |head| head.time) } else { -1 }
    }

    /// The backlog that begins with the [next](Self::next) record.
    pub(super) fn current(&self) -> &Backlog {
        &self.writers[self.head().expect("there is a next record").writer]
    }

    /// Takes the next record, which has this length.
    pub(super) fn pass(&mut self, length: usize) -> Result<()> {
        let head = self.head().expect("there is a next record");
        let was_lowest = self.writers[head.writer].position == self.position;
        self.heads.remove(&head);
        self.untouched_from = self.untouched_from.max(head.offset + 1);
        self.writers[head.writer].pass(head.offset, length);
        self.find_head(head.writer)?;
        if was_lowest || !self.has_head[head.writer] {
            self.summarize();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
