//! Stored states that come from a backup, and may be newer than the logs and the metadata that were restored with them.

use super::{
    entry::Entry,
    history::EpochHistory,
    messages::{ShareKey, StoredState},
    records::{Record, Snapshot},
    runs::Runs,
    totals::Totals,
};
use crate::types::{Offset, Timestamp};

/// Returns the snapshot that fits a state to a log that ends at `end`, unless it fits already.
///
/// What the state says about later offsets would make the group skip the records that get those offsets next. The leader epochs
/// are dropped, because the restored partition may have a lower one.
pub(super) fn fitted(key: &ShareKey, entry: &Entry, end: Offset, now: Timestamp) -> Option<Record> {
    let mut snapshot =
        Snapshot { leader_epoch: None, history: EpochHistory::default(), ..entry.snapshot(now) };
    snapshot.state.writer_epoch = None;
    snapshot.truncate(end);
    let is_changed = entry.leader_epoch.is_some()
        || snapshot.state != entry.unpacked_state()
        || snapshot.packed != entry.packed;
    is_changed.then(|| Record::Snapshot(key.clone(), Some(snapshot)))
}

/// Leaves the offsets from `end` on out of [`finished`](super::ShareStates::finished) ones.
pub fn finished_below(finished: &[u8], end: Offset) -> Vec<u8> {
    let mut runs = Runs::decode(finished).unwrap_or_default();
    runs.remove(end..Offset(i64::MAX));
    runs.encode()
}

/// Returns the first record of a share partition whose group is restored with this start and state epoch, unless nothing after the
/// start is `finished`. The group's coordinator then finds the state initialized.
pub fn restored_state(
    key: ShareKey,
    state_epoch: i32,
    start: Offset,
    finished: &[u8],
    now: Timestamp,
) -> Option<Record> {
    let mut packed = Runs::decode(finished)?;
    packed.remove(Offset(0)..start);
    let snapshot = Snapshot {
        snapshot_epoch: 0,
        leader_epoch: None,
        state: StoredState { state_epoch, start: Some(start), ..StoredState::default() },
        history: EpochHistory::default(),
        initial_start: Some(start),
        created: now,
        written: now,
        totals: Totals::default(),
        packed,
    };
    (!snapshot.packed.is_empty()).then_some(Record::Snapshot(key, Some(snapshot)))
}
