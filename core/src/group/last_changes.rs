//! Tracks when each consumer or streams group last changed, which is when its offsets begin to age.
//!
//! Unlike a classic group's, these groups' records have no field for that time. Every change of membership writes a record, and
//! compaction keeps the last one, so its timestamp serves instead.

use std::collections::BTreeMap;

use crate::types::Timestamp;

/// The timestamp of each group's latest record.
#[derive(Clone, Debug, Default)]
pub(super) struct LastChanges {
    /// The timestamp of the records that are being replayed.
    replayed_at: Option<Timestamp>,
    groups: BTreeMap<String, Timestamp>,
}

impl LastChanges {
    pub(super) fn replays_at(&mut self, time: Timestamp) {
        self.replayed_at = Some(time);
    }

    /// Notes a replayed record of a group, after which the group `exists` or not.
    pub(super) fn note(&mut self, group: &str, exists: bool) {
        match (self.replayed_at.filter(|_| exists), self.groups.get_mut(group)) {
            (Some(time), Some(last)) => *last = time,
            (Some(time), None) => drop(self.groups.insert(group.to_owned(), time)),
            (None, _) => drop(self.groups.remove(group)),
        }
    }

    pub(super) fn of(&self, group: &str) -> Option<Timestamp> {
        self.groups.get(group).copied()
    }
}
