//! The [states](ottla_core::log::state) of a directory's light checkpoints, and when their file must be written.
//!
//! Recovery trusts a stored state whose recovery point is that of its log. A state that is *withdrawn* here stays in the file
//! until the next write. That write must come before a recovery point is stored that would bring it into effect (LOG-12).

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, Ordering},
};

use ottla_core::{
    log::{
        checkpoint::Offsets,
        state::{LogState, LogStates},
    },
    planted,
    types::{Offset, PartitionIndex, Uuid},
};
use parking_lot::Mutex;

/// A topic's name and a partition, as in the checkpoint files.
type Key = (String, PartitionIndex);
type Withdrawn = BTreeSet<(Key, Offset)>;

#[derive(Default)]
pub(crate) struct LogStateTable {
    is_enabled: AtomicBool,
    /// Lock order: take this lock after a partition's lock.
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    current: LogStates,
    /// The recovery points of withdrawn states that the file may have.
    withdrawn: Withdrawn,
    /// The file lacks a current state.
    is_behind: bool,
}

impl Table {
    fn withdraw(&mut self, key: &Key) -> bool {
        let Some((key, (_, state))) = self.current.remove_entry(key) else { return false };
        self.withdrawn.insert((key, state.recovery_point()));
        true
    }
}

/// A write of the file. Unless it is [done](Rewrite::done), the next one makes up for it.
pub(super) struct Rewrite<'a> {
    table: &'a LogStateTable,
    withdrawn: Option<Withdrawn>,
}

impl Rewrite<'_> {
    pub(super) fn done(mut self) {
        self.withdrawn = None;
    }
}

impl Drop for Rewrite<'_> {
    fn drop(&mut self) {
        if let Some(withdrawn) = self.withdrawn.take() {
            let mut table = self.table.table.lock();
            table.withdrawn.extend(withdrawn);
            table.is_behind = true;
        }
    }
}

impl LogStateTable {
    /// Takes over the states that the previous process has stored.
    pub(super) fn inherit(&self, states: LogStates) {
        self.table.lock().current = states;
    }

    /// Allows light checkpoints. An earlier release would not remove a state before it truncates its log.
    pub(super) fn set_enabled(&self, is_enabled: bool) {
        self.is_enabled.store(is_enabled, Ordering::Relaxed);
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.is_enabled.load(Ordering::Relaxed)
    }

    /// Adds the state of a light checkpoint whose files are synced.
    pub(super) fn insert(&self, key: Key, topic: Uuid, state: LogState) {
        let mut table = self.table.lock();
        if table.current.get(&key).is_some_and(|(_, old)| old.recovery_point() != state.recovery_point()) {
            table.withdraw(&key);
        }
        table.current.insert(key, (topic, state));
        table.is_behind = true;
    }

    /// Returns the state of a log that is opened with this recovery point. Any other state under its name is withdrawn.
    pub(super) fn for_recovery(&self, key: &Key, topic: Uuid, recovery_point: Offset) -> Option<LogState> {
        let mut table = self.table.lock();
        let (id, state) = table.current.get(key)?;
        if *id == topic && state.recovery_point() == recovery_point {
            return Some(state.clone());
        }
        table.withdraw(key);
        None
    }

    /// Withdraws the state of a log that is truncated or replaced. Returns whether it had one.
    pub(super) fn withdraw(&self, key: &Key) -> bool {
        self.table.lock().withdraw(key)
    }

    /// Prepares for storing the recovery `points`. Returns the file's new contents if it must be written first, or if it
    /// `should_be_current` and is not.
    pub(super) fn before_storing(
        &self,
        points: &Offsets,
        should_be_current: bool,
    ) -> Option<(LogStates, Rewrite<'_>)> {
        let Table { current, withdrawn, is_behind } = &mut *self.table.lock();
        let outdated =
            current.extract_if(.., |key, (_, state)| points.get(key) != Some(&state.recovery_point()));
        withdrawn.extend(outdated.map(|(key, (_, state))| (key, state.recovery_point())));
        let would_mislead = withdrawn.iter().any(|(key, point)| points.get(key) == Some(point));
        planted!("checkpoint/state-outlives-truncation": would_mislead = false);
        if !would_mislead && !(should_be_current && (*is_behind || !withdrawn.is_empty())) {
            return None;
        }
        *is_behind = false;
        Some((current.clone(), Rewrite { table: self, withdrawn: Some(std::mem::take(withdrawn)) }))
    }
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;

    fn key() -> Key {
        ("t".into(), PartitionIndex(0))
    }

    /// A table whose file has a state from offset 5 to 9.
    fn stored() -> LogStateTable {
        let (table, state) = (LogStateTable::default(), LogState::decode(&[8, 5, 16, 9][..]).unwrap());
        table.inherit([(key(), (Uuid::ZERO, state))].into());
        table
    }

    /// The write that must precede storing this recovery point.
    fn needed(table: &LogStateTable, point: i64) -> Option<(LogStates, Rewrite<'_>)> {
        table.before_storing(&[(key(), Offset(point))].into(), false)
    }

    #[test]
    fn a_withdrawn_state_leaves_the_file_before_its_recovery_point_is_stored() {
        let table = stored();
        assert!(needed(&table, 5).is_none());
        assert!(table.withdraw(&key()));
        // A write that fails does not count.
        drop(needed(&table, 5).unwrap());
        let (states, rewrite) = needed(&table, 5).unwrap();
        assert!(states.is_empty());
        rewrite.done();
        assert!(needed(&table, 5).is_none());
    }

    #[test]
    fn a_recovery_point_that_returns_does_not_revive_a_state() {
        let table = stored();
        assert!(needed(&table, 0).is_none());
        assert!(needed(&table, 5).unwrap().0.is_empty());
        assert!(table.for_recovery(&key(), Uuid::ZERO, Offset(5)).is_none());
    }
}
