//! The dead letters that a share partition waits for (KIP-1191).

use super::{
    SharePartition,
    range::{Cause, State},
};
use crate::{share::state::DeliveryState, types::Offset};

/// Consecutive records that each need a dead letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeadLetters {
    /// The first offset.
    pub first: Offset,
    /// The last offset, inclusive.
    pub last: Offset,
    /// How often each was delivered.
    pub delivery_count: i16,
    /// The cause is not stored. After a load it follows from the count.
    pub cause: Cause,
}

/// Why an offset no longer waits for a dead letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LetterEnd {
    /// The letter is stored.
    Written,
    /// The offset has a transaction marker.
    Marker,
    /// Compaction has removed the record.
    Compacted,
    /// The record gets no letter.
    Dropped,
}

impl SharePartition {
    /// Whether any dead letter is to be written.
    pub fn has_dead_letters(&self) -> bool {
        !self.window.index().letters.is_empty()
    }

    /// Returns the dead letters to write for at most `records_max` records from offset `from` on, in order. They are
    /// returned again until [`SharePartition::end_dead_letters`] archives them.
    pub fn dead_letters(&self, from: Offset, records_max: usize) -> Vec<DeadLetters> {
        let mut left = i64::try_from(records_max).unwrap_or(i64::MAX);
        let mut letters = Vec::new();
        for first in self.window.index().letters.range(self.window.floor(from)..) {
            let (_, range) = self.window.at(*first);
            let first = from.max(*first);
            let count = left.min(range.end - first);
            let (State::Archiving { cause, .. }, 1..) = (&range.state, count) else { break };
            let (last, delivery_count) = (first + (count - 1), range.delivery_count);
            letters.push(DeadLetters { first, last, delivery_count, cause: *cause });
            left -= count;
        }
        letters
    }

    /// Archives those of the offsets `first..=last` that wait for a dead letter.
    pub fn end_dead_letters(&mut self, first: Offset, last: Offset, how: LetterEnd) {
        let count = usize::try_from(last - first + 1).unwrap_or(0);
        for letters in self.dead_letters(first, count).into_iter().filter(|letters| letters.first <= last) {
            let end = letters.last.min(last) + 1;
            let count = match how {
                LetterEnd::Written => &mut self.counters.dead_lettered,
                LetterEnd::Marker => &mut self.counters.without_job,
                LetterEnd::Compacted => &mut self.counters.compacted,
                LetterEnd::Dropped => &mut self.counters.letters_dropped,
            };
            *count += (end - letters.first) as u64;
            self.finish(letters.first, end, DeliveryState::Archived, letters.delivery_count);
        }
        self.settle();
    }

    /// Archives the records that wait for a dead letter, if the group no longer has a dead-letter topic.
    pub(super) fn drop_unwanted_dead_letters(&mut self) {
        if self.config.dead_letter_topic.is_none() && !self.config.has_default_letters {
            for letters in self.dead_letters(self.window.start(), usize::MAX) {
                self.counters.letters_dropped += (letters.last - letters.first + 1) as u64;
                self.finish(letters.first, letters.last + 1, DeliveryState::Archived, letters.delivery_count);
            }
        }
    }
}
