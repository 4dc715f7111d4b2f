//! Compares a segment's index of aborted transactions, and a snapshot of producers, with a replay of the segment's batches.

use std::collections::BTreeMap;

use ottla_core::{
    log::producer_state::ProducerState,
    record::{BatchView, marker::Marker},
    types::{Offset, ProducerId},
};

use super::Segment;

/// The size of an entry of a `.txnindex` file: a version, and four numbers.
const ENTRY_BYTES: usize = 34;

/// A transaction with a batch in the segment.
#[derive(Clone, Copy)]
struct Open {
    first: Offset,
    /// The segment has the producer's previous marker too, so the transaction has not begun earlier.
    is_exact: bool,
}

impl Open {
    fn may_begin_at(self, offset: Offset) -> bool {
        offset == self.first || offset < self.first && !self.is_exact
    }
}

/// What a segment shows of its producers, from the local start on.
#[derive(Default)]
struct Replay<'a> {
    last: BTreeMap<ProducerId, BatchView<'a>>,
    open: BTreeMap<ProducerId, Open>,
}

impl<'a> Replay<'a> {
    /// Replays the next batch, and returns the transaction that it ends.
    fn note(&mut self, segment: &Segment<'_>, batch: BatchView<'a>) -> Option<Open> {
        let producer = batch.producer_id().filter(|_| segment.start <= batch.base_offset())?;
        let previous = self.last.insert(producer, batch);
        if batch.is_control() {
            return self.open.remove(&producer);
        }
        if batch.is_transactional() {
            let is_exact = previous.is_some_and(|previous| previous.is_control());
            self.open.entry(producer).or_insert(Open { first: batch.base_offset(), is_exact });
        }
        None
    }
}

fn is_abort(batch: &BatchView<'_>) -> bool {
    batch.is_control() && Marker::of(batch).is_some_and(|marker| !marker.is_committed)
}

/// Checks the index of aborted transactions. An error describes a wrong entry, or a missing one if the index
/// `must_be_complete`.
pub(super) fn check_aborts(segment: &Segment<'_>, must_be_complete: bool) -> Result<(), String> {
    let mut entries = BTreeMap::new();
    for entry in segment.read(segment.base, "txnindex").as_chunks::<ENTRY_BYTES>().0 {
        let (numbers, _) = entry[2..].as_chunks::<8>();
        let [producer, first, last, last_stable] = [0, 1, 2, 3].map(|at| i64::from_be_bytes(numbers[at]));
        // Recovery stops at the zeros that a power loss can leave.
        if last <= first || segment.end().0 <= last {
            break;
        }
        let marker = segment.ending_at(Offset(last)).map(|at| segment.batches[at].1);
        if !marker
            .is_some_and(|marker| is_abort(&marker) && marker.producer_id() == Some(ProducerId(producer)))
        {
            return Err(format!(
                "its transaction index names offset {last}, which is no abort marker of producer {producer}"
            ));
        }
        entries.insert(Offset(last), (Offset(first), Offset(last_stable)));
    }
    if !segment.is_dense() {
        return Ok(());
    }
    let mut replay = Replay::default();
    for (_, batch) in &segment.batches {
        let Some(ended) = replay.note(segment, *batch).filter(|_| is_abort(batch)) else { continue };
        let marker = batch.base_offset();
        let stable = replay.open.values().map(|open| open.first).fold(marker + 1, Offset::min);
        match entries.get(&marker) {
            None if must_be_complete => {
                return Err(format!("its transaction index lacks the abort at offset {marker}"));
            }
            Some((first, last_stable)) if !ended.may_begin_at(*first) || stable < *last_stable => {
                return Err(format!(
                    "its transaction index has the first offset {first} and the last stable offset {last_stable} for the abort at offset {marker}, where its segment shows {} and {stable}",
                    ended.first
                ));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Checks the producer snapshot at the offset `end`. The caller adds the start of an error's message.
pub(super) fn check_snapshot(
    segment: &Segment<'_>,
    end: Offset,
    keeps_idle_producers: bool,
) -> Result<(), String> {
    let bytes = segment.read(end, "snapshot");
    let restored = ProducerState::restore(&bytes).filter(|(state, trailer)| state.snapshot(trailer) == bytes);
    let Some((state, _)) = restored else {
        return Err(format!("its producer snapshot at offset {end} is not restored as it was written"));
    };
    if !segment.is_dense() {
        return Ok(());
    }
    let mut replay = Replay::default();
    for (_, batch) in segment.batches.iter().take_while(|(_, batch)| batch.last_offset() < end) {
        replay.note(segment, *batch);
    }
    for (producer, last) in &replay.last {
        let (stored, open) =
            (state.active().find(|stored| stored.id == *producer), replay.open.get(producer));
        let is_right = stored.map_or(open.is_none() && !keeps_idle_producers, |stored| {
            let has_last = match Some(last).filter(|last| last.is_control()).and_then(Marker::of) {
                Some(marker) => {
                    stored.open_since.is_none() && marker.coordinator_epoch <= stored.coordinator_epoch
                }
                None => last.base_sequence() < 0 || stored.last_sequence == last.last_sequence(),
            };
            let has_open =
                open.is_none_or(|open| stored.open_since.is_some_and(|first| open.may_begin_at(first)));
            stored.epoch == last.producer_epoch() && has_last && has_open
        });
        if !is_right {
            return Err(format!(
                "its producer snapshot at offset {end} has {stored:?} for producer {}, whose last batch is at offset {}",
                producer.0,
                last.base_offset()
            ));
        }
    }
    Ok(())
}
