//! Protection against sequence gaps after a rejected batch.
//!
//! A producer that is unknown to a partition may start at any sequence number (KIP-360). If its first batch
//! gets a retriable error and the next one is accepted, the log has a gap that no sequence check detects.
//! librdkafka concludes from the second response that the first batch was stored too, and reports it as
//! delivered (KAFKA-14312, KAFKA-14920). Both batches arrive on the same connection, so the connection
//! rejects later batches until the producer resends the earlier one.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash},
};

use ottla_core::{
    errors::ErrorCode,
    record::BatchView,
    types::{PartitionIndex, ProducerId},
};

/// The maximum number of gaps that a connection tracks. A limit is needed because a client can name any
/// number of producers and partitions.
const GAPS_MAX: usize = 16 * 1024;
/// Sequence numbers wrap around at 2^31. One that is less than half of that ahead counts as later.
const AHEAD_MAX: i32 = 1 << 30;

/// Identifies the batches that one producer sends to one partition in one producer epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Series {
    producer: ProducerId,
    epoch: i16,
    /// A hash of the topic name or id in the request, because this broker may not know the topic yet.
    topic: u64,
    index: PartitionIndex,
}

/// A batch's series and base sequence number.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchSequence {
    series: Series,
    sequence: i32,
}

impl BatchSequence {
    /// Returns the sequence position of a batch, or `None` if its producer is not idempotent.
    pub(super) fn of(
        batch: &BatchView<'_>,
        topic: impl Hash,
        index: PartitionIndex,
    ) -> Option<BatchSequence> {
        let producer = batch.producer_id().filter(|_| 0 <= batch.base_sequence())?;
        let topic = BuildHasherDefault::<DefaultHasher>::default().hash_one(topic);
        let series = Series { producer, epoch: batch.producer_epoch(), topic, index };
        Some(BatchSequence { series, sequence: batch.base_sequence() })
    }

    pub(super) fn producer(&self) -> ProducerId {
        self.series.producer
    }

    fn is_after(&self, sequence: i32) -> bool {
        (1..AHEAD_MAX).contains(&(self.sequence.wrapping_sub(sequence) & i32::MAX))
    }
}

/// The sequence number of the latest batch that was refused and will be sent again, for each series of one connection.
#[derive(Default)]
pub(super) struct Gaps(BTreeMap<Series, i32>);

impl Gaps {
    /// Records a rejection if the producer will retry the batch. Corrupt batches are ignored because their
    /// headers cannot be trusted.
    pub(super) fn refused(&mut self, batch: BatchSequence, code: ErrorCode) {
        if !code.is_retriable() || code == ErrorCode::CorruptMessage {
            return;
        }
        if GAPS_MAX <= self.0.len() && !self.0.contains_key(&batch.series) {
            self.0.pop_first();
        }
        let latest = self.0.entry(batch.series).or_insert(batch.sequence);
        if batch.is_after(*latest) {
            *latest = batch.sequence;
        }
    }

    /// Whether a batch comes after a rejected one. Any other batch shows that the producer has seen the error
    /// and is resending. In both cases the gap is forgotten, unless this batch is rejected too.
    pub(super) fn follows_gap(&mut self, batch: BatchSequence) -> bool {
        self.0.remove(&batch.series).is_some_and(|latest| batch.is_after(latest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(index: PartitionIndex, sequence: i32) -> BatchSequence {
        BatchSequence { series: Series { producer: ProducerId(7), epoch: 0, topic: 1, index }, sequence }
    }

    #[test]
    fn a_gap_concerns_one_partition_and_outlasts_the_wrap_of_its_numbers() {
        let mut gaps = Gaps::default();
        gaps.refused(batch(PartitionIndex(0), i32::MAX - 1), ErrorCode::NotEnoughReplicas);
        assert!(!gaps.follows_gap(batch(PartitionIndex(1), 3)));
        assert!(gaps.follows_gap(batch(PartitionIndex(0), 3)));
    }

    #[test]
    fn a_batch_that_is_not_sent_again_leaves_no_gap() {
        let mut gaps = Gaps::default();
        gaps.refused(batch(PartitionIndex(0), 0), ErrorCode::MessageTooLarge);
        assert!(!gaps.follows_gap(batch(PartitionIndex(0), 1)));
    }

    #[test]
    fn gaps_take_bounded_memory() {
        let mut gaps = Gaps::default();
        (0..2 * GAPS_MAX as i32).for_each(|index| {
            gaps.refused(batch(PartitionIndex(index), 0), ErrorCode::UnknownTopicOrPartition)
        });
        assert_eq!(gaps.0.len(), GAPS_MAX);
    }
}
