//! What the committed log of the share coordinators says about each share partition's snapshots and epochs.

use std::collections::BTreeMap;

use ottla_chaos_check::{Subject, Violation};
use ottla_core::{
    record::{BatchView, batch::records, retain::plain},
    shard::LogRecord,
    share::state::{Record, ShareKey},
    types::LeaderEpoch,
};

use super::share_snapshots::Snapshots;

struct Stored {
    /// The partition of `__share_group_state`.
    shard: i32,
    /// The offset of the batch with the last snapshot.
    snapshot: i64,
    state_epoch: i32,
    leader_epoch: Option<LeaderEpoch>,
}

#[derive(Default)]
pub(super) struct ShareStates {
    stored: BTreeMap<ShareKey, Stored>,
    snapshots: Snapshots,
}

impl ShareStates {
    /// Applies a committed batch. The state epoch and the leader epoch fence former leaders, so neither may
    /// decrease.
    pub(super) fn append(&mut self, shard: i32, batch: &BatchView<'_>) -> Result<(), Violation> {
        if batch.is_control() {
            return Ok(());
        }
        for record in records(&plain(batch).unwrap_or_default()) {
            let record = Record::decode(record.key, record.value)?;
            record.iter().try_for_each(|record| self.snapshots.append(record))?;
            let (key, new) = match record {
                Some(Record::Snapshot(key, Some(snapshot))) => {
                    let (state_epoch, leader_epoch) = (snapshot.state.state_epoch, snapshot.leader_epoch);
                    (key, Stored { shard, snapshot: batch.base_offset().0, state_epoch, leader_epoch })
                }
                Some(Record::Snapshot(key, None)) => {
                    self.stored.remove(&key);
                    continue;
                }
                Some(Record::Update(key, update)) if self.stored.contains_key(&key) => {
                    let new = Stored { leader_epoch: update.leader_epoch, ..self.stored[&key] };
                    (key, new)
                }
                _ => continue,
            };
            if let Some(old) = self.stored.get(&key)
                && (new.state_epoch < old.state_epoch || new.leader_epoch < old.leader_epoch)
            {
                let epochs = |of: &Stored| (of.state_epoch, of.leader_epoch.map_or(-1, |epoch| epoch.0));
                return Err(Violation::new(format!(
                    "EPOCH FELL: the state epoch and the leader epoch of the share partition {key} are {:?} after {:?}",
                    epochs(&new),
                    epochs(old)
                )).about(Subject::Group(key.group.to_string())));
            }
            self.stored.insert(key, new);
        }
        Ok(())
    }

    /// The offset of the oldest snapshot that a shard needs, below which its log may be truncated.
    pub(super) fn first_needed(&self, shard: i32) -> i64 {
        self.stored
            .values()
            .filter(|stored| stored.shard == shard)
            .map(|s| s.snapshot)
            .min()
            .unwrap_or(i64::MAX)
    }
}
