//! The stored states of a share partition's records, as ranges that do not overlap.

use std::collections::BTreeMap;

use crate::{share::limits::EXACT_RANGES_MAX, types::Offset};

/// The state of a record, with the protocol's numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(i8)]
pub enum DeliveryState {
    /// It may be delivered.
    Available = 0,
    /// A member holds it. Leaders store this state only for a blocked record that is retried, and load it as available.
    Acquired = 1,
    /// A member has accepted it.
    Acknowledged = 2,
    /// It waits for its dead letter.
    Archiving = 3,
    /// It will not be delivered again.
    Archived = 4,
}

impl DeliveryState {
    /// Returns the state with this number in the protocol.
    pub fn of(number: i8) -> Option<DeliveryState> {
        use DeliveryState::{Acknowledged, Acquired, Archived, Archiving, Available};
        [Available, Acquired, Acknowledged, Archiving, Archived].into_iter().find(|s| *s as i8 == number)
    }

    /// Whether nothing more happens to the record.
    pub fn is_finished(self) -> bool {
        matches!(self, DeliveryState::Acknowledged | DeliveryState::Archived)
    }
}

/// Consecutive records with the same state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct StateBatch {
    /// The first offset.
    pub first: Offset,
    /// The last offset, inclusive.
    pub last: Offset,
    /// The state of each record.
    pub state: DeliveryState,
    /// How often each was delivered.
    pub delivery_count: i16,
}

impl StateBatch {
    /// Whether the offsets and the count are possible.
    pub(super) fn is_valid(&self) -> bool {
        0 <= self.first.0 && self.first <= self.last && self.last.0 < i64::MAX && 0 <= self.delivery_count
    }

    /// Where ranges overlap, the higher rank wins. Kafka compares only count and state. Here a finished record also
    /// stays finished when a write arrives late, after its sender has given up and loaded the state again.
    fn rank(&self) -> (bool, i16, DeliveryState) {
        (self.state.is_finished(), self.delivery_count, self.state)
    }
}

/// Ranges by their first offsets. An offset in no range is available and was never delivered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct StateRanges(BTreeMap<Offset, StateBatch>);

impl StateRanges {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn to_vec(&self) -> Vec<StateBatch> {
        self.0.values().copied().collect()
    }

    pub(super) fn finished_records(&self) -> i64 {
        self.0.values().filter(|range| range.state.is_finished()).map(|r| r.last - r.first + 1).sum()
    }

    /// Gives each offset of `batch` the state with the higher rank.
    pub(crate) fn merge(&mut self, batch: StateBatch) {
        let end = batch.last + 1;
        let mut near = self.0.range(..=end).rev().peekable();
        let touches_right = near.next_if(|(first, _)| **first == end).is_some();
        let left_end = near.next().map(|(_, left)| left.last + 1);
        // Most batches overlap no range.
        if left_end <= Some(batch.first) {
            self.0.insert(batch.first, batch);
            if left_end == Some(batch.first) {
                self.join(batch.first);
            }
            if touches_right {
                self.join(end);
            }
            return;
        }
        self.split(batch.first);
        self.split(end);
        let mut first = batch.first;
        while first < end {
            let piece = match self.0.range(first..end).next() {
                Some((_, old)) if first < old.first => StateBatch { first, last: old.first + -1, ..batch },
                Some((_, old)) if batch.rank() <= old.rank() => *old,
                Some((_, old)) => StateBatch { first, last: old.last, ..batch },
                None => StateBatch { first, ..batch },
            };
            self.0.insert(first, piece);
            self.join(first);
            first = piece.last + 1;
        }
        self.join(end);
    }

    pub(super) fn has_archiving(&self) -> bool {
        self.0.values().any(|range| range.state == DeliveryState::Archiving)
    }

    pub(super) fn remove(&mut self, offsets: std::ops::Range<Offset>) {
        self.split(offsets.start);
        self.split(offsets.end);
        self.0.extract_if(offsets, |_, _| true).for_each(drop);
    }

    /// Forgets the offsets below `start`.
    pub(crate) fn trim(&mut self, start: Offset) {
        self.split(start);
        while self.0.first_key_value().is_some_and(|(first, _)| *first < start) {
            self.0.pop_first();
        }
    }

    /// Makes sure that no range has offsets on both sides of `at`.
    fn split(&mut self, at: Offset) {
        if let Some((_, left)) = self.0.range_mut(..at).next_back().filter(|(_, left)| at <= left.last) {
            let right = StateBatch { first: at, ..*left };
            left.last = at + -1;
            self.0.insert(at, right);
        }
    }

    /// Joins the range that begins at `at` to the one before it, if they are alike.
    fn join(&mut self, at: Offset) {
        let is_crowded = EXACT_RANGES_MAX < self.0.len();
        let mut near = self.0.range_mut(..=at).rev();
        let Some((_, right)) = near.next().filter(|(first, _)| **first == at) else { return };
        let Some((_, left)) = near.next() else { return };
        let are_finished = left.state.is_finished() && right.state.is_finished();
        if left.last + 1 == at && (left.rank() == right.rank() || is_crowded && are_finished) {
            left.last = right.last;
            left.state = left.state.max(right.state);
            left.delivery_count = left.delivery_count.max(right.delivery_count);
            self.0.remove(&at);
        }
    }
}
