//! The state of one share partition in the share coordinator, and the records that change it.

use super::{
    history::EpochHistory,
    messages::{StateWrite, StoredState, Summary},
    ranges::StateRanges,
    records::{Snapshot, Update},
};
use crate::{
    errors::ErrorCode,
    planted,
    share::refusal::{Refusal, require},
    types::{LeaderEpoch, Offset, Timestamp},
};

/// The last snapshot of a share partition, with the updates after it applied.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Entry {
    pub(super) snapshot_epoch: i32,
    pub(super) state_epoch: i32,
    pub(super) leader_epoch: Option<LeaderEpoch>,
    pub(super) writer_epoch: Option<LeaderEpoch>,
    pub(super) history: EpochHistory,
    pub(super) initial_start: Option<Offset>,
    pub(super) skipped: i64,
    pub(super) ranges: StateRanges,
    /// How many updates follow the snapshot.
    pub(super) updates: u32,
    start: Option<Offset>,
    created: Timestamp,
}

impl Entry {
    pub(super) fn new(snapshot: &Snapshot) -> Entry {
        let mut ranges = StateRanges::default();
        snapshot.state.batches.iter().for_each(|batch| ranges.merge(*batch));
        ranges.trim(snapshot.state.start.unwrap_or_default());
        Entry {
            snapshot_epoch: snapshot.snapshot_epoch,
            state_epoch: snapshot.state.state_epoch,
            leader_epoch: snapshot.leader_epoch,
            writer_epoch: snapshot.state.writer_epoch,
            history: snapshot.history.clone(),
            initial_start: snapshot.initial_start,
            skipped: snapshot.state.skipped,
            ranges,
            updates: 0,
            start: snapshot.state.start,
            created: snapshot.created,
        }
    }

    pub(super) fn apply(&mut self, update: &Update) {
        self.leader_epoch = update.leader_epoch;
        self.start = update.start;
        self.skipped = update.skipped;
        self.updates = self.updates.saturating_add(1);
        update.batches.iter().for_each(|batch| self.ranges.merge(*batch));
        self.ranges.trim(self.start.unwrap_or_default());
    }

    /// Returns the update for a leader's read, unless that leader has read before.
    pub(super) fn read(&self, leader_epoch: LeaderEpoch) -> Result<Option<Update>, Refusal> {
        self.check_leader(leader_epoch)?;
        Ok((self.leader_epoch != Some(leader_epoch)).then(|| Update {
            snapshot_epoch: self.snapshot_epoch,
            leader_epoch: Some(leader_epoch),
            start: self.start,
            batches: Vec::new(),
            skipped: self.skipped,
        }))
    }

    /// Returns the update for a leader's write.
    pub(super) fn write(&self, write: StateWrite) -> Result<Update, Refusal> {
        let fenced = self.check_writer(&write);
        planted!("share/write-moves-epoch": fenced = Ok(()));
        fenced?;
        let leader_epoch = self.leader_epoch;
        planted!("share/write-moves-epoch": leader_epoch = Some(write.leader_epoch));
        Ok(Update {
            snapshot_epoch: self.snapshot_epoch,
            leader_epoch,
            start: self.start.max(write.start),
            batches: write.batches,
            skipped: self.skipped.max(write.skipped),
        })
    }

    fn check_leader(&self, leader_epoch: LeaderEpoch) -> Result<(), Refusal> {
        require(0 <= leader_epoch.0, ErrorCode::InvalidRequest, "The leader epoch cannot be negative.")?;
        let is_current = self.leader_epoch <= Some(leader_epoch);
        require(is_current, ErrorCode::FencedLeaderEpoch, "A newer leader has read the share partition.")
    }

    fn check_writer(&self, write: &StateWrite) -> Result<(), Refusal> {
        self.check_leader(write.leader_epoch)?;
        // A group that was deleted and created again starts with low epochs. These two checks fence its former leaders.
        let message = "The share partition was initialized with another state epoch; read it again.";
        require(write.state_epoch == self.state_epoch, ErrorCode::FencedStateEpoch, message)?;
        let message = "The share partition must be read before it is written.";
        require(self.leader_epoch.is_some(), ErrorCode::FencedStateEpoch, message)
    }

    pub(super) fn state(&self) -> StoredState {
        let Entry { state_epoch, start, skipped, writer_epoch, .. } = *self;
        StoredState { state_epoch, start, batches: self.ranges.to_vec(), skipped, writer_epoch }
    }

    pub(super) fn summary(&self) -> Summary {
        let finished = self.start.map(|_| self.ranges.finished_records());
        planted!("share/lag-unknown-after-reset": finished = finished.filter(|_| 0 < self.updates));
        let Entry { state_epoch, leader_epoch, start, skipped, .. } = *self;
        Summary { state_epoch, leader_epoch, start, finished, skipped }
    }

    /// Returns the next snapshot.
    pub(super) fn snapshot(&self, now: Timestamp) -> Snapshot {
        let state = self.state();
        planted!("share/snapshot-omits-ranges": state = StoredState { batches: Vec::new(), ..state });
        Snapshot {
            snapshot_epoch: self.snapshot_epoch.wrapping_add(1),
            leader_epoch: self.leader_epoch,
            state,
            history: self.history.clone(),
            initial_start: self.initial_start,
            created: self.created,
            written: now,
        }
    }
}
