//! The share coordinator: a shard that stores the states of share partitions in `__share_group_state`.
//!
//! A share partition's state is its last snapshot and the updates after it. Compaction would keep only the last update,
//! so the topic is truncated at its front instead. When [`ShareStates::needs_pruning`], the driver sends
//! [`Request::Prune`]. The shard replaces the old snapshots, and replies with the offset of the oldest one that it still
//! needs. Like every reply, this one waits until the new snapshots are committed. The driver then deletes the records below
//! that offset. Only writes make pruning necessary, so an idle shard has no timer.

mod entry;
mod history;
mod messages;
mod ranges;
mod records;
mod restore;
mod runs;
mod totals;

use std::collections::BTreeMap;

use self::entry::Entry;
pub use self::{
    history::{CommonPrefix, EpochHistory},
    messages::{Reply, Request, ShareKey, StateWrite, StoredState, Summary},
    ranges::{DeliveryState, StateBatch},
    records::{Record, Snapshot, Update},
    restore::{finished_below, restored_state},
    totals::Totals,
};
pub(crate) use self::{ranges::StateRanges, runs::take_number};
use super::{
    limits::{GROUP_ID_MAX_BYTES, STATES_PER_SHARD_MAX, STORED_RANGES_MAX},
    refusal::{Refusal, require},
};
use crate::{
    controller::Image,
    errors::ErrorCode,
    planted,
    shard::{Decided, Now, Shard, Ticket},
    types::{LeaderEpoch, Mono, Offset, PartitionId, Timestamp},
};

/// The log is pruned when it has room for this many snapshots of one key with their updates.
const SNAPSHOTS_PER_PRUNING: i64 = 100;
/// The approximate size of the snapshots that one pruning writes.
const PRUNING_MAX_BYTES: usize = 1024 * 1024;

/// The share partitions of one partition of `__share_group_state`.
#[derive(Clone, Debug, Hash)]
pub struct ShareStates {
    /// Each state, behind the offset of the batch that has its snapshot.
    entries: BTreeMap<ShareKey, (Offset, Entry)>,
    updates_per_snapshot: u32,
    /// The offset of the batch that was replayed last.
    position: Offset,
    /// Where the log begins, once the last pruning is carried out. `None` until a batch is replayed.
    log_start: Option<Offset>,
}

impl ShareStates {
    /// Returns an empty shard that writes a snapshot after so many updates of a key.
    pub fn new(updates_per_snapshot: u32) -> ShareStates {
        ShareStates { entries: BTreeMap::new(), updates_per_snapshot, position: Offset(0), log_start: None }
    }

    /// Whether the log has grown enough for a [`Request::Prune`].
    pub fn needs_pruning(&self) -> bool {
        self.log_start.is_some_and(|start| self.log_records_max() < self.position - start)
    }

    /// The share partitions with a stored state, in order.
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &ShareKey> {
        self.entries.keys()
    }

    /// Returns what is stored for `key`, without fencing anybody.
    pub fn state(&self, key: &ShareKey) -> Option<StoredState> {
        self.entry(key).map(Entry::state)
    }

    /// The share partitions with records that wait for their dead letters.
    pub fn keys_with_letters(&self) -> Vec<ShareKey> {
        self.entries
            .iter()
            .filter(|(_, (_, entry))| entry.ranges.has_archiving())
            .map(|(key, _)| key.clone())
            .collect()
    }

    /// Returns the finished offsets after the start of `key`, in the form that [`restored_state`] takes.
    pub fn finished(&self, key: &ShareKey) -> Vec<u8> {
        self.entry(key).map(|entry| entry.finished().encode()).unwrap_or_default()
    }

    /// Returns the summary of `key`.
    pub fn summary(&self, key: &ShareKey) -> Summary {
        self.entry(key).map(Entry::summary).unwrap_or_default()
    }

    /// Returns the records that fit the states to logs from a backup, which end at `ends`. Other partitions stay as they are.
    pub fn fitted_to(&self, ends: &BTreeMap<PartitionId, Offset>, now: Timestamp) -> Vec<Record> {
        let entries = self.entries.iter();
        entries
            .filter_map(|(key, (_, entry))| restore::fitted(key, entry, *ends.get(&key.partition)?, now))
            .collect()
    }

    /// Whether both shards have the same durable state.
    pub fn stores_the_same_as(&self, other: &ShareStates) -> bool {
        let theirs = other.entries.iter().map(|(key, (_, entry))| (key, entry));
        self.entries.iter().map(|(key, (_, entry))| (key, entry)).eq(theirs)
    }

    /// The term for the keys keeps the snapshots of idle keys a small share of all writes.
    fn log_records_max(&self) -> i64 {
        SNAPSHOTS_PER_PRUNING * (i64::from(self.updates_per_snapshot) + 1) + 8 * self.entries.len() as i64
    }

    fn entry(&self, key: &ShareKey) -> Option<&Entry> {
        self.entries.get(key).map(|(_, entry)| entry)
    }

    fn initialized(&self, key: &ShareKey) -> Result<&Entry, Refusal> {
        let message = "The share partition is not initialized: no member of the group was assigned to it.";
        self.entry(key).ok_or(Refusal { code: ErrorCode::InvalidRequest, message })
    }

    fn initialize(
        &self,
        now: Timestamp,
        key: ShareKey,
        state_epoch: i32,
        start: Option<Offset>,
        writer_epoch: Option<LeaderEpoch>,
    ) -> Result<Option<Record>, Refusal> {
        let is_named = (1..=GROUP_ID_MAX_BYTES).contains(&key.group.len());
        require(is_named, ErrorCode::InvalidGroupId, "The group id must have 1 to 32767 bytes.")?;
        let is_valid = 0 <= key.partition.index.0 && 0 <= state_epoch && start.is_none_or(|s| 0 <= s.0);
        let message = "The partition, the state epoch and the start offset cannot be negative.";
        require(is_valid, ErrorCode::InvalidRequest, message)?;
        let old = self.entry(&key);
        if let Some(old) = old.filter(|old| state_epoch <= old.state_epoch) {
            let is_retry = state_epoch == old.state_epoch && (start.is_none() || start == old.initial_start);
            let message = "The share partition was already initialized with this or a higher state epoch.";
            return require(is_retry, ErrorCode::FencedStateEpoch, message).map(|()| None);
        }
        let has_room = old.is_some() || self.entries.len() < STATES_PER_SHARD_MAX;
        let message = "The share coordinator stores too many share partitions; delete unused share groups.";
        require(has_room, ErrorCode::PolicyViolation, message)?;
        let skipped = old.map_or(0, |old| old.skipped);
        let snapshot = Snapshot {
            snapshot_epoch: old.map_or(0, |old| old.snapshot_epoch.wrapping_add(1)),
            leader_epoch: old.and_then(|old| old.leader_epoch).max(writer_epoch),
            state: StoredState { state_epoch, start, batches: Vec::new(), skipped, writer_epoch },
            history: EpochHistory::default(),
            initial_start: start,
            totals: old.map(|old| old.totals).unwrap_or_default(),
            packed: runs::Runs::default(),
            created: now,
            written: now,
        };
        Ok(Some(Record::Snapshot(key, Some(snapshot))))
    }

    fn read(
        &self,
        now: Timestamp,
        key: ShareKey,
        leader_epoch: LeaderEpoch,
        records: &mut Vec<Record>,
    ) -> Result<&Entry, Refusal> {
        let entry = self.initialized(&key)?;
        if let Some(update) = entry.read(leader_epoch)? {
            records.push(self.record(now, key, entry, update)?);
        }
        Ok(entry)
    }

    fn write(
        &self,
        now: Timestamp,
        key: ShareKey,
        write: StateWrite,
        history: EpochHistory,
        totals: Totals,
        may_pack: bool,
    ) -> Result<Record, Refusal> {
        let StateWrite { leader_epoch, start, truncate_to, .. } = write;
        let is_valid = write.batches.iter().all(StateBatch::is_valid)
            && start.into_iter().chain(truncate_to).all(|offset| 0 <= offset.0);
        let message = "An offset or a delivery count is negative, or a state batch ends before it begins.";
        require(is_valid, ErrorCode::InvalidRequest, message)?;
        require(write.batches.len() <= STORED_RANGES_MAX, ErrorCode::InvalidRequest, TOO_MANY_RANGES)?;
        let entry = self.initialized(&key)?;
        let update = entry.write(write, totals)?;
        let starts_packing = may_pack && entry.should_pack(&update);
        let is_first = entry.writer_epoch < Some(leader_epoch);
        // An initialization names a writer without its history.
        let adds_history =
            entry.writer_epoch == Some(leader_epoch) && entry.history.is_empty() && !history.is_empty();
        if !is_first && !adds_history && !starts_packing {
            return self.record(now, key, entry, update);
        }
        // A leader's first write is a snapshot, because an update has neither the writer's epoch nor a way back.
        let mut changed = entry.clone();
        changed.apply(&update);
        if starts_packing {
            changed.pack();
        }
        require(changed.ranges.len() <= STORED_RANGES_MAX, ErrorCode::InvalidRequest, TOO_MANY_RANGES)?;
        let mut snapshot = changed.snapshot(now);
        if is_first || adds_history {
            snapshot.state.writer_epoch = Some(leader_epoch);
            snapshot.history = history;
        }
        if let Some(end) = truncate_to.filter(|_| is_first) {
            snapshot.truncate(end);
        }
        Ok(Record::Snapshot(key, Some(snapshot)))
    }

    /// Returns the record for an update: the update itself, or a snapshot that includes it.
    fn record(
        &self,
        now: Timestamp,
        key: ShareKey,
        entry: &Entry,
        update: Update,
    ) -> Result<Record, Refusal> {
        // Each batch adds at most two boundaries, and may fill the gaps between the ranges that it covers.
        let surely_fits = 2 * (entry.ranges.len() + update.batches.len()) <= STORED_RANGES_MAX;
        let is_update = entry.updates < self.updates_per_snapshot;
        if is_update && surely_fits {
            return Ok(Record::Update(key, update));
        }
        let mut changed = entry.clone();
        changed.apply(&update);
        require(changed.ranges.len() <= STORED_RANGES_MAX, ErrorCode::InvalidRequest, TOO_MANY_RANGES)?;
        Ok(if is_update {
            Record::Update(key, update)
        } else {
            Record::Snapshot(key, Some(changed.snapshot(now)))
        })
    }

    /// Replaces the snapshots in the older half of the log, oldest first. Returns the first offset that is still needed.
    fn prune(&mut self, now: Timestamp, records: &mut Vec<Record>) -> Offset {
        let mut needed = self.position;
        let recent = self.position + -(self.log_records_max() / 2);
        let mut by_age: Vec<_> = self.entries.iter().collect();
        by_age.sort_by_key(|(_, (offset, _))| *offset);
        let mut bytes = 0;
        for (key, (offset, entry)) in by_age {
            if recent <= *offset || PRUNING_MAX_BYTES <= bytes {
                needed = *offset;
                break;
            }
            planted!("share/prunes-idle-snapshot", continue;);
            bytes += 100 + key.group.len() + 20 * entry.ranges.len() + entry.packed.bytes();
            records.push(Record::Snapshot(key.clone(), Some(entry.snapshot(now))));
        }
        self.log_start = self.log_start.max(Some(needed));
        needed
    }
}

const TOO_MANY_RANGES: &str = "The share partition would have more than 125000 state batches.";

impl Shard for ShareStates {
    type Request = Request;
    type Reply = Reply;
    type Record = Record;

    fn only_reads(&self, request: &Request) -> bool {
        match request {
            Request::Summarize(_) => true,
            Request::Read(key, epoch) => self.entry(key).is_none_or(|e| Some(*epoch) <= e.leader_epoch),
            Request::Initialize { .. }
            | Request::Write { .. }
            | Request::Delete(_)
            | Request::Prune
            | Request::FitToLogs(_) => false,
        }
    }

    fn put_off(&mut self, _: Now, _: &Request) {}

    fn handle(&mut self, now: Now, ticket: Ticket, request: Request, out: &mut Decided<Self>) {
        let records = &mut out.records;
        let store = |record| {
            records.push(record);
            Reply::Done
        };
        let reply = match request {
            Request::Initialize { key, state_epoch, start, leader_epoch } => {
                let writer_epoch = start.and(leader_epoch);
                self.initialize(now.wall, key, state_epoch, start, writer_epoch).map(|record| {
                    records.extend(record);
                    Reply::Done
                })
            }
            Request::Read(key, epoch) => self
                .read(now.wall, key, epoch, records)
                .map(|entry| Reply::State(entry.state(), entry.history.clone(), entry.totals)),
            Request::Write { key, write, history, totals, may_pack } => {
                self.write(now.wall, key, write, history, totals, may_pack).map(store)
            }
            Request::Delete(key) => {
                if self.entries.contains_key(&key) {
                    records.push(Record::Snapshot(key, None));
                }
                Ok(Reply::Done)
            }
            Request::Summarize(key) => Ok(Reply::Summary(self.summary(&key))),
            Request::FitToLogs(ends) => {
                records.extend(self.fitted_to(&ends, now.wall));
                Ok(Reply::Done)
            }
            Request::Prune => Ok(Reply::Pruned(self.prune(now.wall, records))),
        };
        out.replies.push((ticket, reply.unwrap_or_else(Reply::Refused)));
    }

    fn next_alarm(&self) -> Mono {
        Mono::NEVER
    }

    fn alarm(&mut self, _: Now, _: &mut Decided<Self>) {}

    fn replays_from(&mut self, offset: Offset) {
        self.position = offset;
        self.log_start.get_or_insert(offset);
    }

    fn replay(&mut self, record: &Record) {
        match record {
            Record::Snapshot(key, Some(snapshot)) => {
                self.entries.insert(key.clone(), (self.position, Entry::new(snapshot)));
            }
            Record::Snapshot(key, None) => {
                self.entries.remove(key);
            }
            // If the update's snapshot was pruned, a newer snapshot or a tombstone follows.
            Record::Update(key, update) => {
                if let Some((_, entry)) = self.entries.get_mut(key) {
                    entry.apply(update);
                }
            }
        }
    }

    fn loaded(&mut self, _: Now, _: &Image) {}
}
