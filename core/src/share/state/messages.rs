//! The requests and replies of the share coordinator. Each concerns one share partition.

use std::{collections::BTreeMap, fmt, sync::Arc};

use super::{history::EpochHistory, ranges::StateBatch, totals::Totals};
use crate::{
    share::Refusal,
    types::{LeaderEpoch, Offset, PartitionId},
};

/// A share partition: a partition as one group consumes it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ShareKey {
    /// The group's id.
    pub group: Arc<str>,
    /// The partition.
    pub partition: PartitionId,
}

/// `group:topicId:partition`: the key of FindCoordinator. Its `group::partition_of` is the partition of
/// `__share_group_state` that stores it.
impl fmt::Display for ShareKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.group, self.partition.topic, self.partition.index)
    }
}

/// What is stored for a share partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredState {
    /// Rises with each initialization.
    pub state_epoch: i32,
    /// The first unfinished offset; `None` (-1 in the protocol) until a leader or a reset has chosen it.
    pub start: Option<Offset>,
    /// The states from `start` on, in order. An offset in no batch is available.
    pub batches: Vec<StateBatch>,
    /// How many offsets were removed from the log before they were finished.
    pub skipped: i64,
    /// The epoch of the last leader that has written, or in whose log the start was chosen. The offsets refer to that leader's log.
    pub writer_epoch: Option<LeaderEpoch>,
}

impl StoredState {
    /// The offset after the last one that has a state; `None` without a start.
    pub fn end(&self) -> Option<Offset> {
        self.start.max(self.batches.last().map(|batch| batch.last + 1))
    }

    /// Whether each record that `other` has finished is finished here too.
    pub fn has_finished_all_of(&self, other: &StoredState) -> bool {
        let finished = |state: &StoredState| {
            let batches = state.batches.iter().filter(|batch| batch.state.is_finished());
            let mut runs = Vec::from_iter([Offset(0)..state.start.unwrap_or_default()]);
            for batch in batches {
                match runs.last_mut().filter(|last| batch.first <= last.end) {
                    Some(last) => last.end = last.end.max(batch.last + 1),
                    None => runs.push(batch.first..batch.last + 1),
                }
            }
            runs
        };
        let own = finished(self);
        finished(other)
            .iter()
            .all(|run| run.end <= own[own.partition_point(|own| own.start <= run.start) - 1].end)
    }

    /// Forgets the states from `end` on, because the log has lost those records.
    pub fn truncate(&mut self, end: Offset) {
        self.start = self.start.map(|start| start.min(end));
        self.batches.retain(|batch| batch.first < end);
        if let Some(batch) = self.batches.last_mut() {
            batch.last = batch.last.min(end + -1);
        }
    }
}

/// A leader's changes to the stored state. Applying them twice is harmless, so a write may be retried.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StateWrite {
    /// The state epoch that the leader has read.
    pub state_epoch: i32,
    /// The leader's epoch.
    pub leader_epoch: LeaderEpoch,
    /// The first unfinished offset. The stored one never moves back; `None` leaves it as it is.
    pub start: Option<Offset>,
    /// The changed ranges.
    pub batches: Vec<StateBatch>,
    /// The total for [`StoredState::skipped`], not an increment. The stored one never falls.
    pub skipped: i64,
    /// Applies [`StoredState::truncate`], which is the only way to move the start back. It counts only in the first write of a
    /// leader epoch, so a copy that arrives late does no harm.
    pub truncate_to: Option<Offset>,
}

/// What the lag of a share partition is computed from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// The state epoch; 0 if nothing is stored.
    pub state_epoch: i32,
    /// The epoch of the last leader that has read the state.
    pub leader_epoch: Option<LeaderEpoch>,
    /// The first unfinished offset.
    pub start: Option<Offset>,
    /// The finished offsets above `start`, counted from the stored ranges; `None` without a start.
    pub finished: Option<i64>,
    /// How many offsets were removed from the log before they were finished.
    pub skipped: i64,
}

/// A request to the share coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Creates or resets the state (key 83), and fences older state epochs. Each reset needs a higher epoch: a request
    /// with the stored epoch is taken for a retry, and changes nothing. Answered with [`Reply::Done`].
    Initialize {
        /// The share partition.
        key: ShareKey,
        /// The new state epoch.
        state_epoch: i32,
        /// The new start; `None` leaves the choice to the leader.
        start: Option<Offset>,
        /// The epoch of a leader whose log has reached `start`; ignored without a start. That leader counts as having
        /// read and written the state, so a later one notices if the log has lost records below the start.
        leader_epoch: Option<LeaderEpoch>,
    },
    /// Reads the state for a leader (key 84), and fences older leaders. Answered with [`Reply::State`].
    Read(ShareKey, LeaderEpoch),
    /// Stores a leader's changes (key 85). Answered with [`Reply::Done`].
    Write {
        /// The share partition.
        key: ShareKey,
        /// The changes.
        write: StateWrite,
        /// The epochs of the leader's log. Only its first write needs them.
        history: EpochHistory,
        /// The totals, including these changes.
        totals: Totals,
        /// Whether the cluster's format version allows packed ranges.
        may_pack: bool,
    },
    /// Deletes the state, if there is any (key 86). Answered with [`Reply::Done`].
    Delete(ShareKey),
    /// Reads the summary (key 87), which is empty for an unknown key. Answered with [`Reply::Summary`].
    Summarize(ShareKey),
    /// Replaces old snapshots with new ones. Answered with [`Reply::Pruned`].
    Prune,
    /// Applies [`ShareStates::fitted_to`](super::ShareStates::fitted_to) with these log ends. Answered with [`Reply::Done`].
    FitToLogs(BTreeMap<PartitionId, Offset>),
}

/// A reply of the share coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The change is stored.
    Done,
    /// The stored state, the epochs of its writer's log, and the totals.
    State(StoredState, EpochHistory, Totals),
    /// The summary.
    Summary(Summary),
    /// The records of the shard's log below this offset are not needed any more.
    Pruned(Offset),
    /// The request was refused.
    Refused(Refusal),
}
