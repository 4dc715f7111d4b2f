//! Consecutive records of a share partition that have the same state in its leader's memory.

use std::sync::Arc;

use super::pack::{Pack, Piece};
use super::writes::WriteId;
use crate::types::{Mono, Offset, Timestamp};

/// Why a record gets a dead letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Cause {
    /// A member has rejected it.
    Rejected,
    /// Its last permitted delivery has failed.
    Exhausted,
    /// Its delay header holds no time, so it was never delivered.
    InvalidDueTime,
}

impl Cause {
    /// The text of the header `__dlq.errors.message` (KIP-1191).
    pub fn message(self) -> &'static str {
        match self {
            Cause::Rejected => "Offset rejected by client.",
            Cause::Exhausted => "Offset delivery count exceeded the threshold.",
            Cause::InvalidDueTime => {
                "The delay header holds no time in milliseconds since 1970 or in RFC 3339."
            }
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum State {
    Available,
    /// Not due yet. The due times do not fall from one record to the next, so a steady delay needs only one range.
    Delayed {
        first_due: Timestamp,
        last_due: Timestamp,
    },
    /// A delayed range whose first record is due. The next fetch finds out how many others are.
    Due {
        last_due: Timestamp,
    },
    /// A fetch has found that an earlier record with the same key is not durably finished.
    WaitingForKey,
    /// It has failed for good, and waits for an operator.
    Blocked,
    /// Its first record is unfinished.
    Packed(Arc<Pack>),
    Acquired {
        member: Arc<str>,
        until: Mono,
        /// The delivery counts only once the member confirms that its application gets the records.
        is_tentative: bool,
    },
    /// Available once `write` is stored and the backoff, if any, is over.
    Releasing {
        write: WriteId,
        backoff_until: Option<Mono>,
    },
    BackingOff {
        until: Mono,
    },
    /// Waits for its dead letter, which may be written once `write` is stored.
    Archiving {
        cause: Cause,
        write: Option<WriteId>,
    },
    Finished,
}

/// The records that were first acquired together: Kafka's in-flight batch. They are delivered again together, and halved
/// when they keep failing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Bundle {
    pub(super) first: Offset,
    pub(super) end: Offset,
}

/// A range, without its first offset.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Range {
    /// The offset after the last.
    pub(super) end: Offset,
    pub(super) state: State,
    pub(super) delivery_count: i16,
    pub(super) bundle: Option<Bundle>,
}

impl Range {
    /// Returns a range without a count or a bundle.
    pub(super) fn plain(end: Offset, state: State) -> Range {
        Range { end, state, delivery_count: 0, bundle: None }
    }

    /// Returns a piece of a pack as a range.
    pub(super) fn of_piece(end: Offset, piece: Piece) -> Range {
        Range::plain(
            end,
            match piece {
                Piece::Finished => State::Finished,
                Piece::Unread => State::Available,
                Piece::Delayed { first_due, last_due } => State::Delayed { first_due, last_due },
            },
        )
    }

    /// Returns the state of the union with the next range, if they can be one range.
    pub(super) fn joined_state(&self, next: &Range) -> Option<State> {
        if (self.delivery_count, self.bundle) != (next.delivery_count, next.bundle) {
            return None;
        }
        match (&self.state, &next.state) {
            (State::Delayed { first_due, last_due: left }, State::Delayed { first_due: right, last_due }) => {
                (left <= right).then_some(State::Delayed { first_due: *first_due, last_due: *last_due })
            }
            (State::Due { .. } | State::Packed(_), _) => None,
            (left, right) => (left == right).then(|| left.clone()),
        }
    }
}
