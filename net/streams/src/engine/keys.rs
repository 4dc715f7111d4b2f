//! The parts of which store keys are made. Their bytes sort as the parts do.

use super::Buffer;

/// The tag of a store's rows, where it has clocks or an index too.
pub(crate) const ROWS: u8 = 1;
/// The tag of an index by time.
pub(crate) const INDEX: u8 = 2;

impl Buffer {
    pub(crate) fn tagged(tag: u8) -> Buffer {
        Buffer::of(&[tag])
    }

    /// Appends a time. A negative one counts as 0, which suits the bounds of ranges.
    pub(crate) fn time(self, time: i64) -> Buffer {
        self.with(&time.max(0).to_be_bytes())
    }

    /// Appends a key that something else follows.
    pub(crate) fn delimited(self, key: &[u8]) -> Buffer {
        self.with(&(key.len() as u32).to_be_bytes()).with(key)
    }
}

/// The time that starts at a position. A key that is too short, from a store of another kind, gives 0.
pub(crate) fn time_at(key: &[u8], at: usize) -> i64 {
    key.get(at..).and_then(|rest| rest.first_chunk()).map_or(0, |bytes| i64::from_be_bytes(*bytes))
}

/// The time that ends `back` bytes before the key does.
pub(crate) fn time_before(key: &[u8], back: usize) -> i64 {
    time_at(key, key.len().saturating_sub(back + 8))
}

/// The bytes between the first `front` and the last `back` ones.
pub(crate) fn between(key: &[u8], front: usize, back: usize) -> &[u8] {
    key.get(front..key.len().saturating_sub(back)).unwrap_or_default()
}
