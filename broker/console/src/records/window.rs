//! One page of records, merged from all partitions by their timestamps.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
    time::Duration,
};

use ottla_base::{collect::CollectTree, types::Mono};
use ottla_client::Env;

use super::{Excerpt, Reader};
use crate::view::PAGE_ROWS;

const READ_WITHIN: Duration = Duration::from_secs(4);
/// The records that are held for merging, and their bytes.
const HELD_MAX: usize = 2_000;
const HELD_MAX_BYTES: usize = 16 << 20;
pub(super) const EXCERPT_MAX_BYTES: usize = 64 << 10;
/// A page has fewer rows if its records are large.
const READ_MAX_BYTES: usize = 32 << 20;

pub(crate) struct Window {
    pub(crate) records: Vec<Excerpt>,
    /// The ranges that the next page in the same direction has to cover.
    pub(crate) rest: BTreeMap<i32, Range<i64>>,
}

/// A partition's records that have been read and not yet merged, in the page's order.
#[derive(Default)]
struct Queue {
    records: VecDeque<Excerpt>,
    unread: Range<i64>,
    /// Its leader has failed. This page goes on without it, and the next tries again.
    has_failed: bool,
}

struct Reading<'a, E: Env> {
    reader: &'a mut Reader<E>,
    queues: BTreeMap<i32, Queue>,
    /// How many records of each partition are held.
    quota: usize,
    deadline: Mono,
    read_bytes: usize,
}

/// Reads the first records of the ranges, or the last ones, newest first. `record_bytes` is their average size.
pub(crate) async fn read<E: Env>(
    reader: &mut Reader<E>,
    ranges: BTreeMap<i32, Range<i64>>,
    is_backwards: bool,
    record_bytes: u64,
) -> Window {
    let partitions = ranges.len().max(1);
    let affordable = READ_MAX_BYTES / partitions / record_bytes.max(1) as usize;
    let quota = (HELD_MAX / partitions).min(affordable).clamp(1, PAGE_ROWS);
    let queues = ranges
        .iter()
        .map(|(index, range)| (*index, Queue { unread: range.clone(), ..Queue::default() }))
        .collect_tree();
    let deadline = reader.client.env().now() + READ_WITHIN;
    let mut reading = Reading { reader, queues, quota, deadline, read_bytes: 0 };
    // Markers and compaction leave offsets without a record, so the steps grow until there are enough records.
    let mut step = quota as i64;
    while reading.read_step(step, is_backwards).await {
        step = step.saturating_mul(8);
    }
    merge(reading.queues, ranges, is_backwards)
}

impl<E: Env> Reading<'_, E> {
    /// Reads up to `step` more offsets of each partition that lacks records. Returns whether any was read.
    async fn read_step(&mut self, step: i64, is_backwards: bool) -> bool {
        // What was unread before this step, and what the step has found.
        let mut fresh: BTreeMap<i32, (Range<i64>, VecDeque<Excerpt>)> = BTreeMap::new();
        for (index, Queue { records, unread, has_failed }) in &mut self.queues {
            let is_wanted =
                records.is_empty() || records.len() < self.quota && self.read_bytes < READ_MAX_BYTES;
            if is_wanted && !*has_failed && unread.start < unread.end {
                fresh.insert(*index, (unread.clone(), VecDeque::new()));
                let length = step.min(unread.end - unread.start);
                let cut = if is_backwards { unread.end - length } else { unread.start + length };
                let (low, high) = (unread.start..cut, cut..unread.end);
                let now;
                (now, *unread) = if is_backwards { (high, low) } else { (low, high) };
                self.reader.assign(*index, now);
            }
        }
        let most = (HELD_MAX_BYTES / (self.quota * self.queues.len().max(1))).min(EXCERPT_MAX_BYTES);
        while let Some(batches) = self.reader.next(self.deadline).await {
            for batch in batches {
                self.read_bytes += batch.bytes.len();
                let (Some((_, found)), index) = (fresh.get_mut(&batch.partition), batch.partition) else {
                    continue;
                };
                let Ok(opened) = batch.open().map_err(|why| self.reader.problems.insert(index, why)) else {
                    continue;
                };
                for record in opened.records() {
                    if is_backwards {
                        found.push_front(Excerpt::of(index, &record, most));
                        found.truncate(self.quota + 1);
                    } else if found.len() <= self.quota {
                        found.push_back(Excerpt::of(index, &record, most));
                    } else {
                        self.reader.assign(index, 0..0);
                        break;
                    }
                }
            }
            self.reader.client.env().yield_now().await;
        }
        let has_read = !fresh.is_empty();
        for (index, (unread, mut found)) in fresh {
            let Some(queue) = self.queues.get_mut(&index) else { continue };
            if self.reader.is_unfinished(index) {
                self.reader.lacks(index);
                self.reader.assign(index, 0..0);
                (queue.unread, queue.has_failed) = (unread, true);
                continue;
            }
            if let Some(surplus) = found.get(self.quota).map(|record| record.offset) {
                // The records from there on were dropped.
                queue.unread =
                    if is_backwards { queue.unread.start..surplus + 1 } else { surplus..queue.unread.end };
                found.truncate(self.quota);
            }
            queue.records.extend(found);
        }
        has_read && self.reader.client.env().now() < self.deadline
    }
}

/// Takes records in the order of their timestamps, and within a partition in the order of their offsets.
fn merge(
    mut queues: BTreeMap<i32, Queue>,
    mut rest: BTreeMap<i32, Range<i64>>,
    is_backwards: bool,
) -> Window {
    let rank = |record: &Excerpt| {
        if is_backwards { (!record.timestamp, !record.offset) } else { (record.timestamp, record.offset) }
    };
    let mut records = Vec::new();
    while records.len() < PAGE_ROWS {
        let first = queues
            .values_mut()
            .filter_map(|queue| Some((rank(queue.records.front()?), queue)))
            .min_by_key(|(rank, _)| *rank);
        let Some((_, queue)) = first else { break };
        records.extend(queue.records.pop_front());
        // This partition's next record is not known, and may belong before all the others.
        if queue.records.is_empty() && !queue.unread.is_empty() && !queue.has_failed {
            break;
        }
    }
    for (range, queue) in rest.values_mut().zip(queues.values()) {
        let next = queue.records.front().map(|record| record.offset);
        match (next, is_backwards) {
            (Some(offset), true) => range.end = offset + 1,
            (Some(offset), false) => range.start = offset,
            (None, true) => range.end = if queue.unread.is_empty() { range.start } else { queue.unread.end },
            (None, false) => {
                range.start = if queue.unread.is_empty() { range.end } else { queue.unread.start }
            }
        }
    }
    Window { records, rest }
}

/// Reads one whole record. `None` means that the offset has none.
pub(crate) async fn read_one<E: Env>(reader: &mut Reader<E>, partition: i32, offset: i64) -> Option<Excerpt> {
    let deadline = reader.client.env().now() + READ_WITHIN * 2;
    reader.assign(partition, offset..offset.saturating_add(1).min(i64::MAX - 1));
    while let Some(batches) = reader.next(deadline).await {
        for batch in batches {
            let opened = batch.open().map_err(|why| reader.problems.insert(partition, why)).ok()?;
            if let Some(found) = opened.records().next() {
                return Some(Excerpt::of(partition, &found, usize::MAX));
            }
        }
    }
    if reader.is_unfinished(partition) {
        reader.lacks(partition);
    }
    None
}
