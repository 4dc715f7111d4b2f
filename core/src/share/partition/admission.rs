//! How much more a share partition may take on: its bounds on locks, on the window and on ranges.

use super::window::Window;
use crate::share::limits::PACKED_RANGES_MAX;
use crate::{
    share::{
        config::{BackoffMode, ShareGroupConfig},
        limits::{RANGES_AND_LOCKS_MAX, RANGES_MAX},
    },
    types::Offset,
};

/// What the bounds allow at one moment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Admission {
    /// How many records may be acquired, before rounding up to a batch.
    pub(super) records: i64,
    /// How many more records may be locked, before rounding up to a batch.
    pub(super) locks: i64,
    /// New records are taken only below this offset.
    pub(super) new_below: Offset,
    /// How many more ranges new records may add.
    pub(super) new_ranges: i64,
    /// How many more ranges and locked records there may be.
    pub(super) ranges_and_locks: i64,
}

impl Admission {
    pub(super) fn new(window: &Window, config: &ShareGroupConfig) -> Admission {
        let locks_max = config.record_locks_max as i64;
        let locks = locks_max - window.index().locked_records;
        let may_wait = config.delay_header.is_some()
            || config.is_ordered
            || config.backoff_mode != BackoffMode::Off
            || config.dead_letter_topic.is_some()
            || !window.index().letters.is_empty();
        let (records, new_below) = if may_wait {
            // A record that waits pins the start, so a bound on the window would stop all others.
            (locks, Offset(i64::MAX))
        } else {
            // In Kafka's full window, the records inside it can still be acquired.
            let limit = Offset(window.start().0.saturating_add(locks_max));
            (if window.end() < limit { limit - window.end() } else { i64::MAX }, limit)
        };
        Admission {
            records,
            locks,
            new_below,
            new_ranges: (RANGES_MAX as i64 - window.range_count() as i64)
                .min(PACKED_RANGES_MAX as i64 - window.index().packed_ranges),
            ranges_and_locks: RANGES_AND_LOCKS_MAX as i64 - window.ranges_and_locks(),
        }
    }

    pub(super) fn has_room_for_ranges(&self) -> bool {
        0 < self.new_ranges && 0 < self.ranges_and_locks
    }

    /// Whether the window may grow at `offset`.
    pub(super) fn admits_new(&self, offset: Offset) -> bool {
        offset < self.new_below && self.has_room_for_ranges()
    }

    /// How many records of the ready range `first..end` may be locked. At the bound, a record is still delivered if that
    /// adds no range or moves the start. Otherwise a full partition would stay full.
    pub(super) fn lockable(&self, window: &Window, first: Offset, end: Offset) -> i64 {
        self.ranges_and_locks.max(i64::from(first == window.start() || end - first == 1))
    }

    /// The first offset that a fetch can do something with.
    pub(super) fn next_read(&self, window: &Window) -> Option<Offset> {
        let next = match window.ready_from(window.start()).next() {
            Some((first, range)) => (0 < self.lockable(window, first, range.end)).then_some(first),
            None => self.admits_new(window.end()).then_some(window.end()),
        };
        next.filter(|_| 0 < self.records)
    }
}
