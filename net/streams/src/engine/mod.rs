//! Runs a topology's operators on one record at a time. It does no I/O, so the runtime and the test driver share it.
//!
//! Operators are closures that all tasks share. Whatever they remember is in the task's stores, and so is covered by its
//! transactions.

mod buffer;
mod context;
pub(crate) mod keys;
mod port;
mod rows;

pub(crate) use buffer::Buffer;
pub(crate) use context::{Counters, Cx, Input, Outgoing, Output, Rules, Step};
pub(crate) use port::Port;
pub(crate) use rows::{decoded, encoded};

/// The latest time that a record may have: the end of the year 9999. Sums of times and window sizes cannot overflow below it.
pub(crate) const TIME_MAX: i64 = 253_402_300_799_999;

/// A duration in milliseconds. One beyond [`TIME_MAX`] has the same effect as that.
pub(crate) fn millis(duration: std::time::Duration) -> i64 {
    duration.as_millis().min(TIME_MAX as u128 + 1) as i64
}
