//! What a share partition reports to tools and metrics. All counts are of offsets, so they include transaction markers.

use super::{admission::Admission, range::State, window::Window};
use crate::types::{Offset, Timestamp};

/// The state of a share partition at one moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// The first unfinished offset. Its record is the oldest unfinished one, if the log has it yet.
    pub start: Offset,
    /// The offset after the last one that was looked at.
    pub end: Offset,
    /// The first offset that is neither finished nor waiting for its due time. It may be the end.
    pub first_due: Offset,
    /// Records that members hold.
    pub in_flight: i64,
    /// Records that have failed at least once, and are held again or will be delivered again.
    pub retries: i64,
    /// The retries that no member holds.
    pub awaiting_retry: i64,
    /// Unfinished records that were delivered more than once.
    pub redelivered: i64,
    /// Records that wait for their backoff. They are among the retries.
    pub backing_off: i64,
    /// Records that a fetch has found not to be due.
    pub delayed: i64,
    /// The earliest due time of those.
    pub next_due: Option<Timestamp>,
    /// Records that wait for their dead letters.
    pub archiving: i64,
    /// Finished records above the start. The lag is the log's end less the start and these.
    pub finished: i64,
    /// Offsets that were removed from the log before they were finished, since the state was created.
    pub skipped: i64,
    /// The ranges in memory.
    pub ranges: usize,
    /// No new records are delivered, because `share.partition.max.record.locks` is reached.
    pub is_at_lock_limit: bool,
    /// No new records are delivered, because the bound on ranges is reached.
    pub is_at_range_limit: bool,
}

impl Status {
    pub(super) fn new(window: &Window, admission: &Admission, skipped: i64) -> Status {
        let mut status = Status {
            start: window.start(),
            end: window.end(),
            first_due: window
                .ranges_from(window.start())
                .find(|(_, range)| !matches!(range.state, State::Finished | State::Delayed { .. }))
                .map_or(window.end(), |(first, _)| first),
            in_flight: window.index().locked_records,
            next_due: window.index().delays.first().map(|(due, _)| *due),
            skipped,
            ranges: window.range_count(),
            is_at_lock_limit: admission.records <= 0 || admission.new_below <= window.end(),
            is_at_range_limit: !admission.has_room_for_ranges(),
            ..Status::default()
        };
        for (first, range) in window.ranges_from(window.start()) {
            let records = range.end - first;
            let if_above = |deliveries| if deliveries < range.delivery_count { records } else { 0 };
            status.redelivered += if_above(1);
            match range.state {
                State::Available | State::Due { .. } | State::Releasing { .. } => {
                    status.awaiting_retry += if_above(0)
                }
                State::Acquired { .. } => status.retries += if_above(1),
                State::BackingOff { .. } => {
                    status.awaiting_retry += records;
                    status.backing_off += records;
                }
                State::Delayed { .. } => status.delayed += records,
                State::Archiving { .. } => status.archiving += records,
                State::Finished => status.finished += records,
            }
        }
        status.retries += status.awaiting_retry;
        status
    }
}

/// What has happened to records since the counters were last taken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Counters {
    /// Deliveries.
    pub acquired: u64,
    /// Deliveries other than a record's first.
    pub redelivered: u64,
    /// Accepted by a member.
    pub accepted: u64,
    /// Released by a member, or by the end of its session.
    pub released: u64,
    /// Rejected by a member.
    pub rejected: u64,
    /// Locks that were renewed.
    pub renewed: u64,
    /// Locks that have expired.
    pub expired: u64,
    /// Records that have reached the delivery limit.
    pub exhausted: u64,
    /// Records whose dead letters were confirmed.
    pub dead_lettered: u64,
    /// Records that waited for a dead letter when the group's dead-letter topic was unset.
    pub letters_dropped: u64,
    /// Offsets that were removed from the log before they were finished.
    pub skipped: u64,
}
