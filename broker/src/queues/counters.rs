//! What has happened to the records of each share group on this broker.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use ottla_core::share::partition::Counters;
use parking_lot::Mutex;

use super::limits::COUNTED_GROUPS_MAX;

/// The values of the label `event`.
pub(crate) const EVENTS: [&str; 13] = [
    "acquired",
    "redelivered",
    "accepted",
    "released",
    "rejected",
    "renewed",
    "expired",
    "exhausted",
    "dead_lettered",
    "removed",
    "letter_dropped",
    "invalid_due_time",
    "due_beyond_retention",
];

/// One group's counts, in the order of [`EVENTS`].
#[derive(Default)]
pub(super) struct GroupCounts([AtomicU64; EVENTS.len()]);

impl GroupCounts {
    pub(super) fn add(&self, counters: &Counters) {
        let Counters { acquired, redelivered, accepted, released, rejected, renewed, .. } = *counters;
        let Counters { expired, exhausted, dead_lettered, skipped, letters_dropped, .. } = *counters;
        let amounts = [
            acquired,
            redelivered,
            accepted,
            released,
            rejected,
            renewed,
            expired,
            exhausted,
            dead_lettered,
            skipped,
            letters_dropped,
        ];
        for (count, amount) in self.0.iter().zip(amounts).filter(|(_, amount)| 0 < *amount) {
            count.fetch_add(amount, Relaxed);
        }
    }

    pub(super) fn add_due_times(&self, invalid: u64, beyond_retention: u64) {
        let [.., invalid_count, beyond_retention_count] = &self.0;
        invalid_count.fetch_add(invalid, Relaxed);
        beyond_retention_count.fetch_add(beyond_retention, Relaxed);
    }
}

/// The counts of the groups that have a loaded queue.
#[derive(Default)]
pub(super) struct Counts(Mutex<BTreeMap<Arc<str>, Arc<GroupCounts>>>);

impl Counts {
    /// Returns a group's counts. The groups beyond the limit share those of the empty name.
    pub(super) fn of(&self, group: &Arc<str>) -> Arc<GroupCounts> {
        let mut groups = self.0.lock();
        let has_room = groups.len() < COUNTED_GROUPS_MAX || groups.contains_key(group);
        groups.entry(if has_room { group.clone() } else { Arc::from("") }).or_default().clone()
    }

    /// Forgets the groups without a loaded queue.
    pub(super) fn forget_unused(&self) {
        self.0.lock().retain(|_, counts| 1 < Arc::strong_count(counts));
    }

    pub(super) fn read(&self) -> Vec<(Arc<str>, [u64; EVENTS.len()])> {
        let groups = self.0.lock();
        let read = |counts: &GroupCounts| counts.0.each_ref().map(|count| count.load(Relaxed));
        groups.iter().map(|(group, counts)| (group.clone(), read(counts))).collect()
    }
}
