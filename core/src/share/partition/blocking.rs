//! Failed records that keep their keys blocked until an operator retries or skips them.
//!
//! A blocked record is stored as available with all its deliveries used up. A retry is stored as acquired, which leaders store
//! for nothing else, and a skip as the wait for a dead letter. Both outrank the blocked state at the same delivery count.

use super::{
    SharePartition,
    acknowledgements::RETRY_BLOCKED,
    range::{Cause, Range, State},
};
use crate::{share::state::DeliveryState, types::Offset};

impl SharePartition {
    /// The offsets of the blocked records, in order.
    pub fn blocked(&self) -> impl Iterator<Item = Offset> {
        let ranges = self.window.index().blocked.iter();
        ranges.flat_map(|first| (first.0..self.window.at(*first).1.end.0).map(Offset))
    }

    /// Whether a record that is stored as available after so many deliveries is blocked.
    pub(super) fn blocks_at(&self, delivery_count: i16) -> bool {
        self.config.blocks_on_failure && delivery_count >= self.config.delivery_count_limit
    }

    pub(super) fn block(&mut self, first: Offset, range: Range) {
        let delivery_count = range.delivery_count.max(self.config.delivery_count_limit);
        self.writes.note(first, range.end, DeliveryState::Available, delivery_count);
        self.window.set(first, Range { delivery_count, ..Range::plain(range.end, State::Blocked) });
    }

    /// Gives blocked records one more delivery, or their dead letters.
    pub(super) fn resolve(&mut self, first: Offset, range: Range, kind: i8) {
        if kind != RETRY_BLOCKED {
            return self.archive(first, range, Cause::Exhausted);
        }
        let write = self.writes.note(first, range.end, DeliveryState::Acquired, range.delivery_count);
        self.window.set(first, Range { state: State::Releasing { write, backoff_until: None }, ..range });
    }

    /// Retries the records that new settings no longer block, as a load would.
    pub(super) fn unblock_by_settings(&mut self) {
        for first in self.window.index().blocked.clone() {
            let range = self.window.at(first).1.clone();
            if !self.blocks_at(range.delivery_count) {
                self.resolve(first, range, RETRY_BLOCKED);
            }
        }
    }
}
