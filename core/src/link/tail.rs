//! Detects that a source no longer has the records that were copied from it.
//!
//! A copied batch gets the leader epoch of the target, so the source's epochs are not stored. Instead, a leader fetches its
//! last batches again whenever it reconnects, and compares them.

use std::collections::VecDeque;

use crate::{
    record::{
        BatchView,
        retain::{delete_horizon, is_filler},
    },
    types::{LeaderEpoch, Offset, ProducerId},
};

/// After an unclean election, a producer's retries can land at their old offsets. One equal batch is therefore no proof, and
/// a tail has more batches than a producer has in flight, unless they are large.
const BATCHES_MAX: usize = 8;
const BATCHES_MIN: usize = 2;
const BYTES_MAX: usize = 256 << 10;

/// The result of comparing two batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finding {
    /// They are the same batch.
    Same,
    /// Nothing contradicts that, but compaction has changed or removed one.
    Unknown,
    /// They hold different records.
    Different,
}

/// What identifies a batch in any cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fingerprint {
    pub(super) first: Offset,
    pub(super) last: Offset,
    producer: (Option<ProducerId>, i16, i32),
    pub(super) crc: u32,
    pub(super) records: i32,
    /// Compaction has not rewritten the batch.
    is_original: bool,
}

impl Fingerprint {
    pub(super) fn of(batch: &BatchView<'_>) -> Fingerprint {
        let is_whole = i64::from(batch.record_count()) == i64::from(batch.last_offset_delta()) + 1;
        Fingerprint {
            first: batch.base_offset(),
            last: batch.last_offset(),
            producer: (batch.producer_id(), batch.producer_epoch(), batch.base_sequence()),
            crc: batch.crc(),
            records: batch.record_count(),
            is_original: is_whole && delete_horizon(batch).is_none(),
        }
    }

    pub(super) fn compare(&self, other: &Fingerprint) -> Finding {
        if (self.first, self.last, self.producer) != (other.first, other.last, other.producer) {
            return Finding::Different;
        }
        match (self.crc == other.crc, self.is_original && other.is_original) {
            (true, _) => Finding::Same,
            (false, true) => Finding::Different,
            (false, false) => Finding::Unknown,
        }
    }
}

struct Entry {
    print: Fingerprint,
    bytes: usize,
    /// Known once this process has seen the batch in the source.
    source_epoch: Option<LeaderEpoch>,
}

/// The last batches of a linked partition, oldest first.
#[derive(Default)]
pub struct Tail(VecDeque<Entry>);

impl Tail {
    /// Whether the log has no batch to compare.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether earlier batches are of no use.
    pub fn is_full(&self) -> bool {
        BATCHES_MAX <= self.0.len()
            || BATCHES_MIN <= self.0.len() && BYTES_MAX <= self.0.iter().map(|entry| entry.bytes).sum()
    }

    /// Adds a batch from this cluster's log, which is read backwards.
    pub fn push_earlier(&mut self, batch: &BatchView<'_>) {
        if !is_filler(batch) {
            self.0.push_front(Entry {
                print: Fingerprint::of(batch),
                bytes: batch.payload().len(),
                source_epoch: None,
            });
        }
    }

    /// Adds a batch that was just copied from the source.
    pub fn push_copied(&mut self, batch: &BatchView<'_>) {
        // With its epoch, one batch identifies the whole log before it.
        self.0.clear();
        self.0.push_back(Entry {
            print: Fingerprint::of(batch),
            bytes: 0,
            source_epoch: Some(batch.leader_epoch()),
        });
    }

    /// The offset from which the source has to be fetched for a comparison.
    pub fn first_offset(&self) -> Option<Offset> {
        self.0.front().map(|entry| entry.print.first)
    }

    /// Compares a batch of the source that begins below the end of this cluster's log. Only the last batch can be
    /// [`Finding::Same`], which shows that the logs agree.
    pub fn compare(&mut self, batch: &BatchView<'_>) -> Finding {
        let theirs = Fingerprint::of(batch);
        let overlaps = |entry: &Entry| entry.print.first <= theirs.last && theirs.first <= entry.print.last;
        let Some(at) = self.0.iter().position(overlaps) else { return Finding::Unknown };
        let finding = match self.0[at].source_epoch {
            Some(epoch) if epoch != batch.leader_epoch() => Finding::Different,
            _ => self.0[at].print.compare(&theirs),
        };
        match finding {
            Finding::Same if at + 1 == self.0.len() => self.push_copied(batch),
            Finding::Same => return Finding::Unknown,
            Finding::Unknown | Finding::Different => {}
        }
        finding
    }
}

#[cfg(test)]
pub(super) mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::record::{
        BatchBuilder, Codec,
        retain::{plain, retain},
    };

    pub(in crate::link) fn batch(base: i64, epoch: i32, values: &[&str]) -> Bytes {
        let mut builder = BatchBuilder::new(Codec::None);
        (builder.base_offset, builder.leader_epoch) = (Offset(base), LeaderEpoch(epoch));
        values.iter().for_each(|value| builder.push(1, None, Some(value.as_bytes()), &[]));
        builder.build()
    }

    pub(in crate::link) fn compacted(batch: &[u8]) -> Bytes {
        retain(batch, &plain(&view(batch)).unwrap(), None, |record| 0 < record.offset_delta).unwrap()
    }

    fn view(batch: &[u8]) -> BatchView<'_> {
        BatchView::new(batch).unwrap()
    }

    #[test]
    fn an_equal_last_batch_does_not_hide_an_earlier_difference() {
        let mut tail = Tail::default();
        tail.push_earlier(&view(&batch(2, 9, &["c"])));
        tail.push_earlier(&view(&batch(0, 9, &["a", "b"])));
        assert_eq!(tail.first_offset(), Some(Offset(0)));
        assert_eq!(tail.compare(&view(&batch(0, 1, &["b", "a"]))), Finding::Different);
        assert_eq!(tail.compare(&view(&batch(0, 1, &["a"]))), Finding::Different);
        assert_eq!(tail.compare(&view(&compacted(&batch(0, 1, &["a", "b"])))), Finding::Unknown);
        assert_eq!(tail.compare(&view(&batch(2, 1, &["c"]))), Finding::Same);
        // From now on the source's epoch tells a retry from the original.
        assert_eq!(tail.first_offset(), Some(Offset(2)));
        assert_eq!(tail.compare(&view(&batch(2, 2, &["c"]))), Finding::Different);
    }
}
