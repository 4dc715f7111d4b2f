//! What a share partition reports to tools and metrics. All counts are of offsets, so they include transaction markers.

use super::range::Range;
use super::{admission::Admission, order::KeyOrder, range::State, window::Window};
use crate::share::state::Totals;
use crate::types::{Offset, Timestamp};

/// The state of a share partition at one moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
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
    /// Records that a fetch has found to wait for an earlier one with their key.
    pub waiting_for_key: i64,
    /// Failed records that wait for an operator.
    pub blocked: i64,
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
    /// No new records are delivered, because the bound on an ordered queue's records is reached.
    pub is_at_order_limit: bool,
}

impl Status {
    pub(super) fn new(
        window: &Window,
        order: Option<&KeyOrder>,
        admission: &Admission,
        skipped: i64,
        now: Timestamp,
    ) -> Status {
        let mut status = Status {
            start: window.start(),
            end: window.end(),
            first_due: window.end(),
            in_flight: window.index().locked_records,
            waiting_for_key: order.map_or(0, |order| order.waiting_records() as i64),
            is_at_order_limit: order.is_some_and(KeyOrder::is_full),
            skipped,
            ranges: window.range_count(),
            is_at_lock_limit: admission.records <= 0 || admission.new_below <= window.end(),
            is_at_range_limit: !admission.has_room_for_ranges(),
            ..Status::default()
        };
        window.ranges_from(window.start()).for_each(|(first, range)| status.count(first, range, now));
        status.retries += status.awaiting_retry;
        status
    }

    fn count(&mut self, mut first: Offset, range: &Range, now: Timestamp) {
        let records = range.end - first;
        let if_above = |deliveries| if deliveries < range.delivery_count { records } else { 0 };
        self.redelivered += if_above(1);
        match &range.state {
            State::Finished => {
                self.finished += records;
                return;
            }
            State::Delayed { first_due, .. } if *first_due > now => {
                return self.count_delayed(records, *first_due);
            }
            State::Packed(pack) if pack.first_due > now => {
                self.finished += pack.finished_records;
                return self.count_delayed(records - pack.finished_records, pack.first_due);
            }
            State::Packed(pack) => {
                for (length, piece) in pack.pieces() {
                    self.count(first, &Range::of_piece(first + length, piece), now);
                    first = first + length;
                }
                return;
            }
            State::Available
            | State::Delayed { .. }
            | State::Due { .. }
            | State::Releasing { .. }
            | State::WaitingForKey => self.awaiting_retry += if_above(0),
            State::Acquired { .. } => self.retries += if_above(1),
            State::BackingOff { .. } => {
                self.awaiting_retry += records;
                self.backing_off += records;
            }
            State::Blocked => self.blocked += records,
            State::Archiving { .. } => self.archiving += records,
        }
        self.first_due = self.first_due.min(first);
    }

    fn count_delayed(&mut self, records: i64, due: Timestamp) {
        self.delayed += records;
        self.next_due = Some(self.next_due.map_or(due, |next| next.min(due)));
    }
}

/// What has happened to records since the counters were last taken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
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
    /// Offsets whose records compaction has removed.
    pub compacted: u64,
    /// Deliveries that were taken back, because no application got them.
    pub handed_back: u64,
    pub(super) rejected_without_letter: u64,
    pub(super) exhausted_without_letter: u64,
    pub(super) without_job: u64,
}

impl Counters {
    /// Adds the finished offsets to `totals`.
    pub fn add_to(&self, totals: &mut Totals) {
        for (total, count) in [
            (&mut totals.accepted, self.accepted),
            (&mut totals.dead_lettered, self.dead_lettered),
            (&mut totals.rejected, self.rejected_without_letter),
            (&mut totals.exhausted, self.exhausted_without_letter),
            (&mut totals.compacted, self.compacted),
            (&mut totals.letters_dropped, self.letters_dropped),
            (&mut totals.without_job, self.without_job),
        ] {
            *total = total.saturating_add_unsigned(count);
        }
    }
}
