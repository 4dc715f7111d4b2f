//! The state of one share partition in the share coordinator, and the records that change it.

use super::{
    history::EpochHistory,
    messages::{StateWrite, StoredState, Summary},
    ranges::StateRanges,
    records::{Snapshot, Update},
};
use super::{
    ranges::{DeliveryState, StateBatch},
    runs::Runs,
    totals::Totals,
};
use crate::share::limits::UNPACKED_RANGES_MAX;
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
    pub(super) totals: Totals,
    pub(super) ranges: StateRanges,
    /// Unless it is empty, it has all finished offsets, and `ranges` has none.
    pub(super) packed: Runs,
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
            totals: snapshot.totals,
            packed: snapshot.packed.clone(),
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
        self.totals = self.totals.raised_to(update.totals.values());
        update.batches.iter().for_each(|batch| self.ranges.merge(*batch));
        let start = self.start.unwrap_or_default();
        self.ranges.trim(start);
        if !self.packed.is_empty() {
            self.pack_finished(&update.batches);
            self.packed.remove(Offset(0)..start);
        }
    }

    /// Whether the finished ranges should be packed from this update on.
    pub(super) fn should_pack(&self, update: &Update) -> bool {
        self.packed.is_empty()
            && self.ranges.len() + update.batches.len() > UNPACKED_RANGES_MAX
            && update.batches.iter().any(|batch| batch.state.is_finished())
    }

    pub(super) fn pack(&mut self) {
        self.pack_finished(&self.ranges.to_vec());
    }

    /// Moves the finished offsets of `batches` out of the ranges, including those that a late write has put there again.
    fn pack_finished(&mut self, batches: &[StateBatch]) {
        self.packed.extend(
            batches.iter().filter(|batch| batch.state.is_finished()).map(|batch| batch.first..batch.last + 1),
        );
        for batch in batches {
            if batch.state.is_finished() {
                self.ranges.remove(batch.first..batch.last + 1);
            } else {
                self.packed
                    .after(batch.first)
                    .take_while(|run| run.start <= batch.last)
                    .for_each(|run| self.ranges.remove(run));
            }
        }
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
            totals: Totals::default(),
        }))
    }

    /// Returns the update for a leader's write.
    pub(super) fn write(&self, write: StateWrite, totals: Totals) -> Result<Update, Refusal> {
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
            totals,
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
        let mut state = self.unpacked_state();
        state.batches.extend(self.packed.after(Offset(0)).map(|run| StateBatch {
            first: run.start,
            last: run.end + -1,
            state: DeliveryState::Archived,
            delivery_count: 0,
        }));
        state.batches.sort_by_key(|batch| batch.first);
        state
    }

    pub(super) fn finished(&self) -> Runs {
        let (mut runs, batches) = (self.packed.clone(), self.ranges.to_vec());
        runs.extend(
            batches.iter().filter(|batch| batch.state.is_finished()).map(|batch| batch.first..batch.last + 1),
        );
        runs
    }

    pub(super) fn unpacked_state(&self) -> StoredState {
        let Entry { state_epoch, start, skipped, writer_epoch, .. } = *self;
        StoredState { state_epoch, start, batches: self.ranges.to_vec(), skipped, writer_epoch }
    }

    pub(super) fn summary(&self) -> Summary {
        let finished = self.start.map(|_| self.ranges.finished_records() + self.packed.offsets());
        planted!("share/lag-unknown-after-reset": finished = finished.filter(|_| 0 < self.updates));
        let Entry { state_epoch, leader_epoch, start, skipped, .. } = *self;
        Summary { state_epoch, leader_epoch, start, finished, skipped }
    }

    /// Returns the next snapshot.
    pub(super) fn snapshot(&self, now: Timestamp) -> Snapshot {
        let state = self.unpacked_state();
        planted!("share/snapshot-omits-ranges": state = StoredState { batches: Vec::new(), ..state });
        Snapshot {
            snapshot_epoch: self.snapshot_epoch.wrapping_add(1),
            leader_epoch: self.leader_epoch,
            state,
            history: self.history.clone(),
            initial_start: self.initial_start,
            totals: self.totals,
            packed: self.packed.clone(),
            created: self.created,
            written: now,
        }
    }
}
