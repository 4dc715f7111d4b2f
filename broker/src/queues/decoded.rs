//! Batches whose records a queue has decoded, for their keys or in order to send only some of them.
//!
//! A large batch is delivered in many small parts, so it is decompressed once and kept for the next fetches. An ordered
//! queue delivers from many batches at a time, and takes them from here without reading the log again.

use std::{
    borrow::Cow,
    collections::BTreeMap,
    hash::{DefaultHasher, Hasher},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

use bytes::Bytes;
use ottla_core::{
    limits::DECOMPRESSED_SIZE_MAX_BYTES,
    record::{
        BatchView, Codec, HEADER_BYTES, Record,
        retain::{plain, with_plain_records},
    },
    share::partition::{Acquired, Keys},
    types::Offset,
};

use super::limits::{DECODED_MAX_BYTES, DECODED_TOTAL_MAX_BYTES};

/// A smaller batch is not decoded just to send a part of it.
pub(super) const PART_OF_MIN_BYTES: u64 = 2_048;
/// What a batch takes in a cache besides its records.
const ENTRY_BYTES: usize = 256;

/// The uncompressed records of one batch.
pub(super) struct Decoded {
    /// The batch as the log has it.
    pub(super) stored: Bytes,
    plain: Bytes,
    /// Each record's offset and its end in `plain`. Empty if the records cannot be decoded.
    ends: Vec<(Offset, usize)>,
    keys: OnceLock<Arc<[(Offset, u64)]>>,
}

impl Decoded {
    /// Returns `None` if the batch fails its checksum.
    pub(super) fn new(stored: Bytes) -> Option<Decoded> {
        let view = BatchView::new(&stored).filter(BatchView::is_intact)?;
        let plain = match plain(&view).unwrap_or_default() {
            Cow::Borrowed(plain) => stored.slice_ref(plain),
            Cow::Owned(plain) => plain.into(),
        };
        let (mut ends, mut end, mut next) = (Vec::new(), 0, view.base_offset());
        while let Some((record, size)) = Record::read(&plain[end..])
            && (next - view.base_offset()..=view.last_offset_delta().into()).contains(&record.offset_delta)
        {
            let offset = view.base_offset() + record.offset_delta;
            (end, next) = (end + size, offset + 1);
            ends.push((offset, end));
        }
        // The records inside a compressed batch may never have been validated.
        if ends.len() != view.record_count() as usize {
            ends.clear();
        }
        Some(Decoded { stored, plain, ends, keys: OnceLock::new() })
    }

    pub(super) fn view(&self) -> BatchView<'_> {
        BatchView::new(&self.stored).expect("the batch is intact")
    }

    /// Its size in memory, with the keys.
    fn bytes(&self) -> usize {
        let decompressed = if self.view().codec() == Some(Codec::None) { 0 } else { self.plain.len() };
        ENTRY_BYTES + self.stored.len() + decompressed + 2 * size_of_val(&self.ends[..])
    }

    /// The uncompressed bytes that decoding it has cost. A failed attempt may have cost as much as the largest batch.
    pub(super) fn cost_bytes(&self) -> usize {
        if self.ends.is_empty() { DECOMPRESSED_SIZE_MAX_BYTES } else { self.plain.len() }
    }

    /// Where the record with this index begins in `plain`.
    fn start_of(&self, index: usize) -> usize {
        index.checked_sub(1).map_or(0, |before| self.ends[before].1)
    }

    pub(super) fn keys(&self) -> Keys {
        if self.ends.is_empty() {
            return Keys::Unreadable;
        }
        let hashed = |index: usize| {
            let (record, _) = Record::read(&self.plain[self.start_of(index)..])?;
            let mut hasher = DefaultHasher::new();
            hasher.write(record.key?);
            Some((self.ends[index].0, hasher.finish()))
        };
        Keys::Hashes(self.keys.get_or_init(|| (0..self.ends.len()).filter_map(hashed).collect()).clone())
    }

    /// Returns a batch with only the `acquired` records, unless it would save little.
    pub(super) fn part(&self, acquired: &[Acquired]) -> Option<Bytes> {
        let index_of = |at: Offset| self.ends.partition_point(|(offset, _)| *offset < at);
        let indexes = acquired.iter().map(|range| index_of(range.first)..index_of(range.last + 1));
        let count: usize = indexes.clone().map(|indexes| indexes.len()).sum();
        let runs =
            indexes.map(|indexes| &self.plain[self.start_of(indexes.start)..self.start_of(indexes.end)]);
        let bytes = HEADER_BYTES + runs.clone().map(<[u8]>::len).sum::<usize>();
        let saves_much = 2 * bytes <= self.stored.len();
        (count > 0 && saves_much).then(|| with_plain_records(&self.stored, runs, count as i32))
    }
}

/// The batches that a queue has decoded last.
pub(super) struct DecodedCache {
    /// By last offset, each with the number of its insertion.
    batches: BTreeMap<Offset, (u64, Arc<Decoded>)>,
    by_age: BTreeMap<u64, Offset>,
    insertions: u64,
    bytes: usize,
    /// The bytes in the caches of all queues.
    total: Arc<AtomicUsize>,
}

impl DecodedCache {
    pub(super) fn new(total: &Arc<AtomicUsize>) -> DecodedCache {
        DecodedCache {
            batches: BTreeMap::new(),
            by_age: BTreeMap::new(),
            insertions: 0,
            bytes: 0,
            total: total.clone(),
        }
    }

    /// Returns the batch that contains `offset`. Committed batches stay valid within a queue's leader epoch.
    pub(super) fn get(&self, offset: Offset) -> Option<&Arc<Decoded>> {
        let (_, (_, batch)) = self.batches.range(offset..).next()?;
        (batch.view().base_offset() <= offset).then_some(batch)
    }

    pub(super) fn insert(&mut self, last: Offset, batch: &Arc<Decoded>) {
        self.remove(last);
        let fits_broker =
            |total: &AtomicUsize| total.load(Relaxed) + batch.bytes() <= DECODED_TOTAL_MAX_BYTES;
        while (self.bytes + batch.bytes() > DECODED_MAX_BYTES || !fits_broker(&self.total))
            && let Some((_, oldest)) = self.by_age.first_key_value()
        {
            self.remove(*oldest);
        }
        if fits_broker(&self.total) {
            self.insertions += 1;
            self.bytes += batch.bytes();
            self.total.fetch_add(batch.bytes(), Relaxed);
            self.by_age.insert(self.insertions, last);
            self.batches.insert(last, (self.insertions, batch.clone()));
        }
    }

    /// Drops the batches that end below `start`.
    pub(super) fn drop_below(&mut self, start: Offset) {
        while let Some((last, _)) = self.batches.first_key_value().filter(|(last, _)| **last < start) {
            self.remove(*last);
        }
    }

    pub(super) fn clear(&mut self) {
        self.drop_below(Offset(i64::MAX));
    }

    fn remove(&mut self, last: Offset) {
        if let Some((insertion, batch)) = self.batches.remove(&last) {
            self.by_age.remove(&insertion);
            self.bytes -= batch.bytes();
            self.total.fetch_sub(batch.bytes(), Relaxed);
        }
    }
}

impl Drop for DecodedCache {
    fn drop(&mut self) {
        self.total.fetch_sub(self.bytes, Relaxed);
    }
}
