//! Key order: which records wait until an earlier record with their key is durably finished.
//!
//! Nothing of this is stored. A leader reads the keys of the unfinished records from the log, in order, before it delivers them.
//! Keys are known by their hashes, so a collision makes two keys wait for each other, and never breaks the order.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::Range,
};

use super::{
    fetch::{Contents, Keys, LogBatch},
    range::State,
    window::Window,
    writes::WriteId,
};
use crate::{planted, share::limits::ORDERED_RECORDS_MAX, types::Offset};

/// Some clients fetch the next records while their application works on the last ones.
const FETCHES_PER_MEMBER: usize = 2;
/// The other keys stay free, so that a fetch rarely has to wait.
const SHARED_PERCENT: usize = 85;

/// The records with keys that are not durably finished, as far as the log has been read.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct KeyOrder {
    /// The keys of all unfinished records below this offset are known.
    scanned_to: Offset,
    records: BTreeMap<Offset, Link>,
    last_of_key: BTreeMap<u64, Offset>,
    /// The records that are not the first of their key.
    waiting: BTreeSet<Offset>,
    /// Offsets that are finished once their write is stored, in the order of the writes.
    finishing: VecDeque<(WriteId, Range<Offset>)>,
    /// The last write that finishes offsets whose keys were never read.
    unknown_keys_write: WriteId,
    /// A record with an unreadable key may have any key. It waits for all records before it, and all later ones wait for it.
    is_at_barrier: bool,
    /// The window was full, and most of its records have waited for their keys ever since.
    are_keys_scarce: bool,
}

/// A record's place in the list of the unfinished records with its key.
#[derive(Clone, Copy, Debug, Hash)]
struct Link {
    key: u64,
    previous: Option<Offset>,
    next: Option<Offset>,
}

impl KeyOrder {
    /// Returns an order that knows no key. `latest` is the write with the last change so far.
    pub(super) fn new(latest: WriteId) -> KeyOrder {
        KeyOrder { unknown_keys_write: latest, ..KeyOrder::default() }
    }

    pub(super) fn scanned_to(&self) -> Offset {
        self.scanned_to
    }

    pub(super) fn records(&self) -> usize {
        self.records.len()
    }

    pub(super) fn waiting_records(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn is_full(&self) -> bool {
        self.records.len() >= ORDERED_RECORDS_MAX
    }

    /// The write that must be stored before a delivery is sent. A record that was removed from this replica may have had any
    /// key, and the next leader may still have it.
    pub(super) fn unknown_keys_write(&self) -> WriteId {
        self.unknown_keys_write
    }

    /// Where to read so as to get to the unfinished record `next`, unless that is not possible now.
    pub(super) fn next_read(&self, window: &Window, next: Offset) -> Option<Offset> {
        if next < self.scanned_to {
            return Some(next);
        }
        let from = unfinished_from(window, self.scanned_to.max(window.start()));
        planted!("share/order-skips-loaded-records": from = next);
        self.can_scan().then_some(from)
    }

    fn can_scan(&self) -> bool {
        !self.is_full() && !self.is_at_barrier
    }

    /// Returns the batch that contains `offset`, as far as its keys are known. This first reads the unscanned batches before it.
    pub(super) fn read(
        &mut self,
        window: &Window,
        offset: Offset,
        read: &mut dyn FnMut(Offset) -> Option<LogBatch>,
    ) -> Option<LogBatch> {
        loop {
            let batch = read(self.next_read(window, offset)?)?;
            if batch.last >= self.scanned_to && self.can_scan() {
                self.scanned_to = self.scan(window, &batch);
                self.are_keys_scarce |= self.is_full();
            }
            if offset <= batch.last && offset < self.scanned_to {
                let (first, last) = (batch.first.min(self.scanned_to), batch.last.min(self.scanned_to + -1));
                return Some(LogBatch { first, last, ..batch });
            }
        }
    }

    /// Notes the keys of a batch, and returns the offset that it has come to.
    fn scan(&mut self, window: &Window, batch: &LogBatch) -> Offset {
        let from = self.scanned_to.max(window.start()).max(batch.first);
        match &batch.keys {
            Keys::Hashes(keys) if batch.contents == Contents::Records => {
                let later = &keys[keys.partition_point(|(offset, _)| *offset < from)..];
                for &(offset, key) in later.iter().take_while(|(offset, _)| *offset <= batch.last) {
                    if self.is_full() {
                        return offset;
                    }
                    if unfinished_from(window, offset) == offset {
                        self.insert(offset, key);
                    }
                }
            }
            Keys::Unreadable if batch.contents == Contents::Records => {
                let from = unfinished_from(window, from);
                if from > batch.last {
                    return batch.last + 1;
                }
                self.is_at_barrier = true;
                if !self.records.is_empty() {
                    return from;
                }
                self.insert(from, 0);
                return from + 1;
            }
            Keys::None | Keys::Hashes(_) | Keys::Unreadable => {}
        }
        batch.last + 1
    }

    fn insert(&mut self, offset: Offset, key: u64) {
        let previous = self.last_of_key.insert(key, offset);
        if let Some(previous) = previous {
            self.link(previous).next = Some(offset);
            self.waiting.insert(offset);
        }
        self.records.insert(offset, Link { key, previous, next: None });
    }

    /// Removes the first record in `offsets` from its key's list.
    fn remove_first(&mut self, offsets: Range<Offset>) -> Option<(Offset, Link)> {
        let (offset, link) = self.records.extract_if(offsets, |_, _| true).next()?;
        if let Some(previous) = link.previous {
            self.link(previous).next = link.next;
        }
        match (link.previous, link.next) {
            (previous, Some(next)) => self.link(next).previous = previous,
            (Some(previous), None) => _ = self.last_of_key.insert(link.key, previous),
            (None, None) => _ = self.last_of_key.remove(&link.key),
        }
        Some((offset, link))
    }

    fn link(&mut self, offset: Offset) -> &mut Link {
        self.records.get_mut(&offset).expect("a key's list has only known records")
    }

    /// The first of `offsets` that waits for its key.
    pub(super) fn first_waiting(&self, offsets: Range<Offset>) -> Option<Offset> {
        self.waiting.range(offsets).next().copied()
    }

    /// The end of the run of waiting records at the front of `offsets`.
    pub(super) fn waiting_end(&self, offsets: Range<Offset>) -> Offset {
        let run = self.waiting.range(offsets.clone()).zip(0..);
        offsets.start + run.take_while(|(offset, at)| **offset == offsets.start + *at).count() as i64
    }

    /// Notes that `write` finishes these offsets.
    pub(super) fn finish(&mut self, offsets: Range<Offset>, write: WriteId) {
        if offsets.end > self.scanned_to {
            self.unknown_keys_write = write;
        }
        self.finishing.push_back((write, offsets));
    }

    /// Notes that `write` finishes offsets whose records are no longer in the log.
    pub(super) fn note_removal(&mut self, write: WriteId) {
        self.unknown_keys_write = write;
    }

    /// Forgets the records that are finished up to `write`, and makes the next record of each of their keys available.
    pub(super) fn write_stored(&mut self, window: &mut Window, write: WriteId) {
        while let Some((_, mut offsets)) = self.finishing.pop_front_if(|(finishes, _)| *finishes <= write) {
            while !offsets.is_empty()
                && let Some((offset, link)) = self.remove_first(offsets.clone())
            {
                offsets.start = offset + 1;
                if link.previous.is_some() {
                    // A record that was waiting itself has not held its key.
                    self.waiting.remove(&offset);
                } else if let Some(next) = link.next {
                    self.waiting.remove(&next);
                    planted!("share/order-forgets-next-record", continue;);
                    window.end_key_wait(next);
                }
            }
        }
        self.is_at_barrier &= !self.records.is_empty();
        self.are_keys_scarce &= 2 * self.waiting.len() > self.records.len();
    }

    /// How many records a fetch should get with so many members, if the keys that are known are all that can be reached.
    pub(super) fn fair_share(&self, log_end: Offset, members: usize) -> Option<usize> {
        let is_exhausted = self.scanned_to >= log_end || self.are_keys_scarce;
        let keys = self.last_of_key.len();
        (is_exhausted && !self.waiting.is_empty() && members > 1)
            .then(|| (keys * SHARED_PERCENT / 100 / (FETCHES_PER_MEMBER * members)).max(1))
    }
}

/// The first offset from `offset` on that is not finished. Finished neighbours are one range.
fn unfinished_from(window: &Window, offset: Offset) -> Offset {
    let range = (offset < window.end()).then(|| window.at(offset).1);
    range.filter(|range| range.state == State::Finished).map_or(offset, |range| range.end)
}
