//! The changes of a share partition that are not stored yet. One write is under way at a time, and the changes made
//! meanwhile are collected into the next.

use crate::{
    share::state::{DeliveryState, StateBatch, StateRanges, StateWrite},
    types::{LeaderEpoch, Offset},
};

/// The number of a state write. It rises by one with each write of a loaded share partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub u64);

#[derive(Clone, Debug, Hash)]
pub(super) struct Writes {
    state_epoch: i32,
    leader_epoch: LeaderEpoch,
    changes: StateRanges,
    has_changes: bool,
    /// The last write that was handed to the driver.
    taken: WriteId,
    stored: WriteId,
}

impl Writes {
    pub(super) fn new(state_epoch: i32, leader_epoch: LeaderEpoch) -> Writes {
        let (changes, none) = (StateRanges::default(), WriteId(0));
        Writes { state_epoch, leader_epoch, changes, has_changes: false, taken: none, stored: none }
    }

    pub(super) fn stored(&self) -> WriteId {
        self.stored
    }

    /// The write that has the latest change.
    pub(super) fn latest(&self) -> WriteId {
        WriteId(self.taken.0 + u64::from(self.has_changes))
    }

    /// Asks for a write, which has the start and the count of skipped offsets even if no range changes.
    pub(super) fn request(&mut self) -> WriteId {
        self.has_changes = true;
        self.latest()
    }

    /// Notes the new state of `first..end`, and returns the write that will store it.
    pub(super) fn note(&mut self, first: Offset, end: Offset, state: DeliveryState, count: i16) -> WriteId {
        self.changes.merge(StateBatch { first, last: end + -1, state, delivery_count: count });
        self.request()
    }

    /// Drops the changes below the start, which says all about them.
    pub(super) fn trim(&mut self, start: Offset) {
        self.changes.trim(start);
    }

    pub(super) fn is_due(&self) -> bool {
        self.has_changes && self.taken == self.stored
    }

    pub(super) fn take(&mut self, start: Offset, skipped: i64) -> Option<(WriteId, StateWrite)> {
        if !self.is_due() {
            return None;
        }
        self.taken = self.latest();
        self.has_changes = false;
        let batches = std::mem::take(&mut self.changes).to_vec();
        let Writes { state_epoch, leader_epoch, .. } = *self;
        let (start, truncate_to) = (Some(start), None);
        Some((self.taken, StateWrite { state_epoch, leader_epoch, start, batches, skipped, truncate_to }))
    }

    pub(super) fn confirm(&mut self, write: WriteId) {
        assert!(write == self.taken, "QUEUE-4");
        self.stored = write;
    }
}
