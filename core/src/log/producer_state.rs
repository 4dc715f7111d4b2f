//! The state of a partition's producers (KIP-98), which detects duplicates and sequence gaps and tracks open
//! transactions. Recovery rebuilds it from a snapshot and the batches that follow.
//!
//! A snapshot has Kafka's version 1 format plus a trailer. The trailer begins with each producer's earlier batches, so
//! that retries are recognised after a restart. Two rows follow for each segment with aborted transactions. The first
//! has the segment's base offset, end offset, size and number of aborted transactions. The second has the base offset
//! inverted and their CRC-32 in place of the number. A `.txnindex` file that is missing or does not match is rebuilt
//! from the markers.

use std::collections::BTreeMap;

use crate::{
    errors::ErrorCode,
    limits::PRODUCER_BATCHES_MAX,
    planted,
    record::{self, BatchView, batch::sequence_after, marker::Marker},
    situations::{Situation, reached},
    types::{LeaderEpoch, Mono, Offset, ProducerId},
};

/// One batch that was appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppendedBatch {
    /// The first sequence number.
    pub first_sequence: i32,
    /// The last offset.
    pub last_offset: Offset,
    /// The difference between the last and first offsets, which is also that between the sequence numbers.
    pub delta: i32,
    /// The largest timestamp.
    pub timestamp: i64,
}

impl AppendedBatch {
    fn last_sequence(&self) -> i32 {
        sequence_after(self.first_sequence, self.delta)
    }

    /// Returns the first offset.
    pub fn base_offset(&self) -> Offset {
        self.last_offset + -i64::from(self.delta)
    }
}

/// One producer: its epoch and its last batches, oldest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Producer {
    epoch: i16,
    /// If `count` is 0, the first element holds only the timestamp of the epoch's marker.
    batches: [AppendedBatch; PRODUCER_BATCHES_MAX],
    count: usize,
    /// The first offset of the producer's open transaction.
    open_since: Option<Offset>,
    /// The epoch of the coordinator that ended its last transaction; -1 before the first.
    coordinator_epoch: i32,
}

const NO_BATCH: AppendedBatch =
    AppendedBatch { first_sequence: -1, last_offset: Offset(-1), delta: 0, timestamp: -1 };

impl Producer {
    fn new(epoch: i16) -> Producer {
        let batches = [NO_BATCH; PRODUCER_BATCHES_MAX];
        Producer { epoch, batches, count: 0, open_since: None, coordinator_epoch: -1 }
    }

    /// Switches to `epoch`, clearing the batches if it is new. An open transaction stays open until its marker arrives.
    fn enter(&mut self, epoch: i16) {
        if self.epoch != epoch {
            (self.epoch, self.batches, self.count) = (epoch, [NO_BATCH; PRODUCER_BATCHES_MAX], 0);
        }
    }

    fn batches(&self) -> &[AppendedBatch] {
        &self.batches[..self.count]
    }

    /// The timestamp of the last append. As in Kafka's snapshot, a marker overwrites the last batch's timestamp.
    fn last_timestamp(&mut self) -> &mut i64 {
        &mut self.batches[self.count.saturating_sub(1)].timestamp
    }

    fn add(&mut self, batch: AppendedBatch) {
        if self.count == PRODUCER_BATCHES_MAX {
            self.batches.rotate_left(1);
            self.count -= 1;
        }
        self.batches[self.count] = batch;
        self.count += 1;
    }
}

/// The decision on a client's batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The batch is next in sequence and can be appended.
    Append,
    /// The batch was appended before.
    Duplicate(AppendedBatch),
    /// The batch is rejected with this error.
    Refuse(ErrorCode),
}

/// A transaction that a marker has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ended {
    /// The producer.
    pub producer: ProducerId,
    /// The offset of the transaction's first record.
    pub first: Offset,
    /// The offset of the marker.
    pub marker: Offset,
    /// Whether the transaction was committed.
    pub is_committed: bool,
}

/// A producer as DescribeProducers reports it (KIP-664).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ActiveProducer {
    /// The producer's id.
    pub id: ProducerId,
    /// The producer's epoch.
    pub epoch: i16,
    /// The last sequence number, or -1.
    pub last_sequence: i32,
    /// The largest timestamp of its last batch, or -1.
    pub last_timestamp: i64,
    /// The epoch of the coordinator that ended its last transaction, or -1.
    pub coordinator_epoch: i32,
    /// The first offset of the producer's open transaction.
    pub open_since: Option<Offset>,
}

/// The producers of a partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProducerState {
    producers: BTreeMap<ProducerId, Producer>,
    /// The open transactions, by first offset.
    open: BTreeMap<Offset, ProducerId>,
}

/// Each producer's latest activity and the time of the retention check that first saw it. Times are milliseconds on the
/// monotonic clock, and can be negative for batches that an earlier process stored.
///
/// Wall-clock time cannot measure idleness. Clients set record timestamps, and those of a mirrored topic are already
/// old on arrival. Also, correcting a broker clock that was behind would make every producer look idle.
#[derive(Clone, Debug, Default)]
pub struct IdleProducers(BTreeMap<ProducerId, (Activity, i64)>);

/// A producer's latest activity. It includes the epoch because, when every transaction has its own epoch, a marker
/// clears the batches and only the epoch changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Activity {
    epoch: i16,
    offset: Option<Offset>,
}

/// The producer epoch of a batch that has none.
const NO_EPOCH: i16 = -1;
const SNAPSHOT_VERSION: i16 = 1;
const SNAPSHOT_HEADER_BYTES: usize = 6;
const SNAPSHOT_ENTRY_BYTES: usize = 46;

impl ProducerState {
    /// The number of known producers.
    pub fn len(&self) -> usize {
        self.producers.len()
    }

    /// Whether no producer is known.
    pub fn is_empty(&self) -> bool {
        self.producers.is_empty()
    }

    /// The largest id of a producer.
    pub fn last(&self) -> Option<ProducerId> {
        self.producers.keys().next_back().copied()
    }

    /// The first offset of the oldest open transaction.
    pub fn first_open(&self) -> Option<Offset> {
        self.open.first_key_value().map(|(first, _)| *first)
    }

    /// Whether a producer has an open transaction in any epoch.
    pub fn is_open(&self, id: ProducerId) -> bool {
        self.producers.get(&id).is_some_and(|producer| producer.open_since.is_some())
    }

    /// Whether a producer has an open transaction in this epoch.
    pub fn is_open_in(&self, id: ProducerId, epoch: i16) -> bool {
        self.is_open(id) && self.producers[&id].epoch == epoch
    }

    /// Whether a producer is known.
    pub fn is_known(&self, id: ProducerId) -> bool {
        self.producers.contains_key(&id)
    }

    /// Returns the last offset of each producer's latest batch.
    pub fn last_offsets(&self) -> impl Iterator<Item = Offset> {
        self.producers.values().filter_map(|producer| Some(producer.batches().last()?.last_offset))
    }

    /// Lists the producers for DescribeProducers.
    pub fn active(&self) -> impl Iterator<Item = ActiveProducer> {
        self.producers.iter().map(|(id, producer)| {
            let last = producer.batches().last();
            ActiveProducer {
                id: *id,
                epoch: producer.epoch,
                last_sequence: last.map_or(-1, AppendedBatch::last_sequence),
                last_timestamp: producer.batches[producer.count.saturating_sub(1)].timestamp,
                coordinator_epoch: producer.coordinator_epoch,
                open_since: producer.open_since,
            }
        })
    }

    /// Validates a transaction marker and returns whether to append it.
    ///
    /// A repeated marker is appended only if it comes from a newer coordinator. When a producer keeps its epoch, that
    /// coordinator epoch in the log is all that stops the old coordinator from ending the next transaction.
    ///
    /// # Errors
    /// The marker comes from an older coordinator or belongs to an earlier transaction. From transaction version 2, a
    /// marker has a higher producer epoch than the records that it ends (KIP-890, KIP-1228).
    pub fn check_marker(
        &self,
        id: ProducerId,
        epoch: i16,
        marker: Marker,
        version: i8,
    ) -> Result<bool, ErrorCode> {
        let Some(producer) = self.producers.get(&id) else { return Ok(true) };
        let is_stale = marker.coordinator_epoch < producer.coordinator_epoch;
        planted!("transaction/markers-of-old-coordinators": is_stale = false);
        if is_stale {
            return Err(ErrorCode::TransactionCoordinatorFenced);
        }
        let is_open = producer.open_since.is_some();
        let is_late = epoch < producer.epoch || 2 <= version && is_open && epoch == producer.epoch;
        planted!("transaction/late-markers": is_late = false);
        if is_late {
            return Err(ErrorCode::InvalidProducerEpoch);
        }
        let is_new_coordinator = producer.coordinator_epoch < marker.coordinator_epoch.max(0);
        let judged = Ok(is_open || producer.epoch < epoch || is_new_coordinator);
        planted!(
            "transaction/refuses-a-second-marker",
            if judged == Ok(false) {
                return Err(ErrorCode::InvalidTxnState);
            }
        );
        judged
    }

    /// Checks a batch's producer epoch and sequence numbers. An unknown producer may start at any sequence number
    /// (KIP-360). As in Kafka, so may a producer whose last batch had no epoch.
    #[inline]
    pub fn judge(&self, batch: &BatchView<'_>) -> Verdict {
        let Some(producer) = batch.producer_id().and_then(|id| self.producers.get(&id)) else {
            return Verdict::Append;
        };
        let (epoch, first) = (batch.producer_epoch(), batch.base_sequence());
        let may_begin_anywhere = producer.epoch == NO_EPOCH;
        if epoch < producer.epoch {
            reached(Situation::EpochFenced);
            return Verdict::Refuse(ErrorCode::InvalidProducerEpoch);
        }
        if first < 0 {
            // Transactional offset commits, which the coordinator writes, have no sequence numbers.
            return Verdict::Append;
        }
        if producer.epoch < epoch {
            return if first == 0 || may_begin_anywhere {
                Verdict::Append
            } else {
                Verdict::Refuse(ErrorCode::OutOfOrderSequenceNumber)
            };
        }
        let same =
            |b: &&AppendedBatch| b.first_sequence == first && b.last_sequence() == batch.last_sequence();
        if let Some(duplicate) = producer.batches().iter().find(same) {
            planted!("producer/appends-duplicates", return Verdict::Append;);
            // After an abort, librdkafka reuses the sequence numbers of an unacknowledged batch. Acknowledging the new
            // batch as a duplicate would lose its records. Rejecting it is safe, because no client waits for a batch of
            // a completed transaction.
            let has_ended = producer.open_since.is_none_or(|since| duplicate.last_offset < since);
            if batch.is_transactional() && has_ended {
                reached(Situation::OutOfOrder);
                return Verdict::Refuse(ErrorCode::OutOfOrderSequenceNumber);
            }
            reached(Situation::Duplicate);
            return Verdict::Duplicate(*duplicate);
        }
        match producer.batches().last() {
            Some(last) if first != sequence_after(last.last_sequence(), 1) && !may_begin_anywhere => {
                reached(Situation::OutOfOrder);
                Verdict::Refuse(ErrorCode::OutOfOrderSequenceNumber)
            }
            // A marker started this epoch, so its first batch must have sequence number 0.
            None if first != 0 && !may_begin_anywhere => {
                reached(Situation::OutOfOrder);
                Verdict::Refuse(ErrorCode::OutOfOrderSequenceNumber)
            }
            _ => Verdict::Append,
        }
    }

    /// Applies a batch of a log whose own producers write from leader epoch `writable_from` on.
    ///
    /// The producer ids in earlier batches are another cluster's, and this one may give out the same. Their sequence numbers
    /// would make a new producer's batches look like duplicates, so they are known only while they have an open transaction.
    pub(super) fn note_in(&mut self, batch: &BatchView<'_>, writable_from: LeaderEpoch) -> Option<Ended> {
        if writable_from == LeaderEpoch(0) {
            return self.note(batch);
        }
        let id = batch.producer_id()?;
        let ends_copied = batch.is_control() && self.is_open_in(id, NO_EPOCH);
        let is_copied = batch.leader_epoch() < writable_from || ends_copied;
        planted!("link/keeps-foreign-producers": is_copied = false);
        if !is_copied {
            return self.note(batch);
        }
        let ended = self.note(batch);
        match self.producers.get(&id)?.open_since {
            Some(first) => {
                self.producers.insert(id, Producer { open_since: Some(first), ..Producer::new(NO_EPOCH) })
            }
            None => self.producers.remove(&id),
        };
        ended
    }

    /// The open transactions by first offset, each with its producer and that producer's epoch, which is -1 for another
    /// cluster's.
    pub(super) fn open(&self) -> impl Iterator<Item = (Offset, ProducerId, i16)> {
        self.open.iter().map(|(first, id)| (*first, *id, self.producers[id].epoch))
    }

    /// Applies an appended batch, whose offsets must be set. Returns the transaction that it ends, if any.
    pub fn note(&mut self, batch: &BatchView<'_>) -> Option<Ended> {
        planted!("producer/notes-nothing", return None;);
        let id = batch.producer_id()?;
        let epoch = batch.producer_epoch();
        let producer = self.producers.entry(id).or_insert_with(|| Producer::new(epoch));
        producer.enter(epoch);
        if batch.is_control() {
            let marker = Marker::of(batch)?;
            producer.coordinator_epoch = producer.coordinator_epoch.max(marker.coordinator_epoch);
            *producer.last_timestamp() = batch.max_timestamp();
            let first = producer.open_since.take()?;
            self.open.remove(&first);
            let (marker, is_committed) = (batch.base_offset(), marker.is_committed);
            return Some(Ended { producer: id, first, marker, is_committed });
        }
        if batch.is_transactional() && producer.open_since.is_none() {
            producer.open_since = Some(batch.base_offset());
            self.open.insert(batch.base_offset(), id);
        }
        if 0 <= batch.base_sequence() {
            producer.add(AppendedBatch {
                first_sequence: batch.base_sequence(),
                last_offset: batch.last_offset(),
                delta: batch.last_offset_delta(),
                timestamp: batch.max_timestamp(),
            });
        }
        None
    }

    /// Removes producers that have been idle for `expiration_ms` and have no open transaction. `idle_ms` returns how
    /// long ago an earlier process stored an offset, or 0 if this process stored it.
    pub fn expire(
        &mut self,
        idle: &mut IdleProducers,
        now: Mono,
        expiration_ms: i64,
        mut idle_ms: impl FnMut(Offset) -> i64,
    ) {
        let (before, now_ms) = (std::mem::take(&mut idle.0), (now.0 / 1_000_000) as i64);
        self.producers.retain(|id, producer| {
            let offset = producer.batches().last().map(|batch| batch.last_offset);
            let last = Activity { epoch: producer.epoch, offset };
            let since = match before.get(id) {
                Some((seen, since)) if *seen == last => *since,
                Some(_) => now_ms,
                None => now_ms - offset.map_or(0, &mut idle_ms),
            };
            let is_known = producer.open_since.is_some() || now_ms - since < expiration_ms;
            if is_known {
                idle.0.insert(*id, (last, since));
            }
            is_known
        });
    }

    /// Encodes a snapshot in Kafka's format: version, CRC-32C, and one entry per producer with its last batch.
    ///
    /// The earlier batches follow the entries, where Kafka's reader ignores them. They let the broker recognise retries
    /// after a restart. The log's `trailer` comes last.
    pub fn snapshot(&self, trailer: &[u8]) -> Vec<u8> {
        let mut out = SNAPSHOT_VERSION.to_be_bytes().to_vec();
        out.extend([0; 4]);
        out.extend((self.producers.len() as i32).to_be_bytes());
        for (id, producer) in &self.producers {
            let last = producer.batches[producer.count.saturating_sub(1)];
            out.extend(id.0.to_be_bytes());
            out.extend(producer.epoch.to_be_bytes());
            let last_sequence = if producer.count == 0 { -1 } else { last.last_sequence() };
            out.extend(last_sequence.to_be_bytes());
            out.extend(last.last_offset.0.to_be_bytes());
            out.extend(last.delta.to_be_bytes());
            out.extend(last.timestamp.to_be_bytes());
            out.extend(producer.coordinator_epoch.to_be_bytes());
            out.extend(producer.open_since.map_or(-1, |first| first.0).to_be_bytes());
        }
        for producer in self.producers.values() {
            let earlier = &producer.batches()[..producer.count.saturating_sub(1)];
            out.push(earlier.len() as u8);
            for batch in earlier {
                out.extend(batch.first_sequence.to_be_bytes());
                out.extend(batch.last_offset.0.to_be_bytes());
                out.extend(batch.delta.to_be_bytes());
                out.extend(batch.timestamp.to_be_bytes());
            }
        }
        out.extend(trailer);
        let crc = record::crc32c(&out[SNAPSHOT_HEADER_BYTES..]);
        out[2..SNAPSHOT_HEADER_BYTES].copy_from_slice(&crc.to_be_bytes());
        out
    }

    /// Decodes a snapshot and its trailer, or returns `None` if it is corrupt. Kafka's snapshots have no earlier
    /// batches.
    pub fn restore(bytes: &[u8]) -> Option<(ProducerState, &[u8])> {
        planted!("producer/loses-snapshots", return Some(Default::default()););
        let body = bytes.get(SNAPSHOT_HEADER_BYTES..)?;
        if bytes[..2] != SNAPSHOT_VERSION.to_be_bytes() || bytes[2..6] != record::crc32c(body).to_be_bytes() {
            return None;
        }
        let mut rest = body;
        let count = usize::try_from(i32::from_be_bytes(take(&mut rest)?)).ok()?;
        if rest.len() / SNAPSHOT_ENTRY_BYTES < count {
            return None;
        }
        let mut state = ProducerState::default();
        for _ in 0..count {
            let id = ProducerId(i64::from_be_bytes(take(&mut rest)?));
            let epoch = i16::from_be_bytes(take(&mut rest)?);
            let last_sequence = i32::from_be_bytes(take(&mut rest)?);
            let last_offset = Offset(i64::from_be_bytes(take(&mut rest)?));
            let delta = i32::from_be_bytes(take(&mut rest)?);
            let timestamp = i64::from_be_bytes(take(&mut rest)?);
            let coordinator_epoch = i32::from_be_bytes(take(&mut rest)?);
            let open_since = Some(Offset(i64::from_be_bytes(take(&mut rest)?))).filter(|first| 0 <= first.0);
            let mut producer = Producer { coordinator_epoch, open_since, ..Producer::new(epoch) };
            if 0 <= last_sequence {
                let first_sequence = sequence_after(last_sequence, -delta);
                producer.add(AppendedBatch { first_sequence, last_offset, delta, timestamp });
            } else {
                *producer.last_timestamp() = timestamp;
            }
            planted!("log/snapshot-leaves-open-transactions-stable": open_since = None);
            state.open.extend(open_since.map(|first| (first, id)));
            state.producers.insert(id, producer);
        }
        if rest.is_empty() {
            return Some((state, rest));
        }
        for producer in state.producers.values_mut() {
            let last = producer.batches().first().copied();
            producer.count = 0;
            for _ in 0..take::<1>(&mut rest)?[0] {
                producer.add(AppendedBatch {
                    first_sequence: i32::from_be_bytes(take(&mut rest)?),
                    last_offset: Offset(i64::from_be_bytes(take(&mut rest)?)),
                    delta: i32::from_be_bytes(take(&mut rest)?),
                    timestamp: i64::from_be_bytes(take(&mut rest)?),
                });
            }
            last.into_iter().for_each(|last| producer.add(last));
        }
        Some((state, rest))
    }
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (taken, after) = rest.split_first_chunk()?;
    *rest = after;
    Some(*taken)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{BatchBuilder, Codec};

    fn batch(epoch: i16, sequence: i32, count: usize, base_offset: i64) -> bytes::Bytes {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.producer = Some((ProducerId(9), epoch));
        builder.base_sequence = sequence;
        builder.base_offset = Offset(base_offset);
        (0..count).for_each(|_| builder.push(1, None, None, &[]));
        builder.build()
    }

    /// Checks a batch and, if it is accepted, appends it at `offset`.
    fn offer(
        state: &mut ProducerState,
        epoch: i16,
        sequence: i32,
        count: usize,
        offset: i64,
    ) -> Result<Option<i64>, ErrorCode> {
        let bytes = batch(epoch, sequence, count, offset);
        let view = BatchView::new(&bytes).unwrap();
        match state.judge(&view) {
            Verdict::Append => {
                state.note(&view);
                Ok(None)
            }
            Verdict::Duplicate(batch) => Ok(Some(batch.base_offset().0)),
            Verdict::Refuse(code) => Err(code),
        }
    }

    #[test]
    fn a_batch_of_a_transaction_that_has_ended_is_no_duplicate() {
        let within = |sequence: i32, offset: i64| {
            let mut builder = BatchBuilder::new(Codec::None);
            (builder.producer, builder.flags) =
                (Some((ProducerId(9), 0)), crate::record::batch::attributes::TRANSACTIONAL);
            (builder.base_sequence, builder.base_offset) = (sequence, Offset(offset));
            builder.push(1, None, None, &[]);
            builder.build()
        };
        let judged = |state: &ProducerState, bytes: &[u8]| state.judge(&BatchView::new(bytes).unwrap());
        let (mut state, first, second) = (ProducerState::default(), within(0, 0), within(1, 2));
        state.note(&BatchView::new(&first).unwrap());
        assert!(matches!(judged(&state, &first), Verdict::Duplicate(_)));
        let abort = Marker { is_committed: false, coordinator_epoch: 0 };
        state.note(&BatchView::new(&abort.batch(ProducerId(9), 0, crate::types::Timestamp(1))).unwrap());
        let refused = Verdict::Refuse(ErrorCode::OutOfOrderSequenceNumber);
        assert_eq!(judged(&state, &first), refused);
        state.note(&BatchView::new(&second).unwrap());
        assert_eq!(judged(&state, &first), refused);
        assert!(matches!(judged(&state, &second), Verdict::Duplicate(_)));
    }

    /// Regression test: a coordinator stalled and its successor repeated the abort. When the old coordinator resumed,
    /// it aborted the producer's next transaction.
    #[test]
    fn a_repeated_marker_of_a_later_coordinator_fences_the_earlier_one() {
        let mut state = ProducerState::default();
        let mut end = |coordinator_epoch| {
            let abort = Marker { is_committed: false, coordinator_epoch };
            let is_appended = state.check_marker(ProducerId(9), 0, abort, 0)?;
            if is_appended {
                state.note(
                    &BatchView::new(&abort.batch(ProducerId(9), 0, crate::types::Timestamp(1))).unwrap(),
                );
            }
            Ok(is_appended)
        };
        let fenced = Err(ErrorCode::TransactionCoordinatorFenced);
        assert_eq!([0, 0, 1, 1, 0].map(&mut end), [Ok(true), Ok(false), Ok(true), Ok(false), fenced]);
    }

    #[test]
    fn the_window_holds_five_batches_and_numbers_wrap() {
        let mut state = ProducerState::default();
        let start = i32::MAX - 5;
        for n in 0..7 {
            assert_eq!(
                offer(&mut state, 0, sequence_after(start, 2 * n), 2, 10 + 2 * i64::from(n)),
                Ok(None)
            );
        }
        // The third batch is the oldest of the five.
        assert_eq!(offer(&mut state, 0, sequence_after(start, 4), 2, 99), Ok(Some(14)));
        assert_eq!(
            offer(&mut state, 0, sequence_after(start, 2), 2, 99),
            Err(ErrorCode::OutOfOrderSequenceNumber)
        );
        // Part of a known batch does not count as a duplicate.
        assert_eq!(
            offer(&mut state, 0, sequence_after(start, 4), 1, 99),
            Err(ErrorCode::OutOfOrderSequenceNumber)
        );
        assert_eq!(offer(&mut state, 0, 99, 1, 99), Err(ErrorCode::OutOfOrderSequenceNumber));
        let restored = ProducerState::restore(&state.snapshot(&[])).unwrap().0;
        assert_eq!(restored, state);
    }

    #[test]
    fn a_producer_is_forgotten_when_it_was_idle_and_not_when_its_records_are_old() {
        let (mut state, mut idle) = (ProducerState::default(), IdleProducers::default());
        let after = |ms: u64| Mono(ms * 1_000_000);
        // The producer's records have timestamps from 1970.
        assert_eq!(offer(&mut state, 0, 0, 1, 0), Ok(None));
        state.expire(&mut idle, after(0), 100, |_| 0);
        state.expire(&mut idle, after(99), 100, |_| 0);
        assert_eq!(offer(&mut state, 0, 0, 1, 1), Ok(Some(0)), "a retry");
        assert_eq!(offer(&mut state, 0, 1, 1, 1), Ok(None));
        state.expire(&mut idle, after(150), 100, |_| 0);
        assert!(!state.is_empty());
        state.expire(&mut idle, after(250), 100, |_| 0);
        assert!(state.is_empty());
    }

    #[test]
    fn a_new_epoch_begins_at_zero_and_an_old_one_is_fenced() {
        let mut state = ProducerState::default();
        assert_eq!(offer(&mut state, 3, 7, 1, 0), Ok(None));
        assert_eq!(offer(&mut state, 2, 8, 1, 1), Err(ErrorCode::InvalidProducerEpoch));
        assert_eq!(offer(&mut state, 4, 8, 1, 1), Err(ErrorCode::OutOfOrderSequenceNumber));
        assert_eq!(offer(&mut state, 4, 0, 1, 1), Ok(None));
        assert_eq!(offer(&mut state, 4, 1, 1, 2), Ok(None));
    }

    #[test]
    fn a_producer_without_an_epoch_may_begin_anywhere() {
        let mut state = ProducerState::default();
        assert_eq!(offer(&mut state, -1, 7, 1, 0), Ok(None));
        assert_eq!(offer(&mut state, -1, 7, 1, 1), Ok(Some(0)));
        assert_eq!(offer(&mut state, -1, 3, 1, 1), Ok(None));
        assert_eq!(offer(&mut state, 2, 9, 1, 2), Ok(None));
        assert_eq!(offer(&mut state, 2, 5, 1, 3), Err(ErrorCode::OutOfOrderSequenceNumber));
    }

    #[test]
    fn a_damaged_snapshot_is_not_believed() {
        let mut state = ProducerState::default();
        offer(&mut state, 3, 7, 1, 0).unwrap();
        let bytes = state.snapshot(b"trailer");
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 4;
            assert_eq!(ProducerState::restore(&damaged), None, "byte {at}");
            assert_eq!(ProducerState::restore(&bytes[..at]), None, "cut at {at}");
        }
    }

    #[test]
    fn a_producer_that_ends_transactions_is_not_idle() {
        let (mut state, mut idle) = (ProducerState::default(), IdleProducers::default());
        let marker = Marker { is_committed: true, coordinator_epoch: 0 };
        for second in 0..5 {
            state.note(
                &BatchView::new(&marker.batch(ProducerId(1), second, crate::types::Timestamp(0))).unwrap(),
            );
            state.expire(&mut idle, Mono(second as u64 * 1_000_000_000), 2_000, |_| 9_000);
            assert_eq!(state.producers.len(), 1);
        }
        state.expire(&mut idle, Mono(6_000_000_000), 2_000, |_| 0);
        assert!(state.producers.is_empty());
    }
}
