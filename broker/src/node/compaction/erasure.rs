//! Erases trimmed records and expired tombstones within `delete.retention.ms`, also on idle partitions.
//!
//! Each erasure waits for a random part of that time. So a segment that is trimmed all the time is rarely rewritten, partitions
//! do not all come due together, and a broker that restarts more often than that still gets to it.

use std::{collections::BTreeMap, io, sync::Arc};

use ottla_core::{
    controller::records::Feature,
    env::Env,
    log::compaction::Erasable,
    types::{Mono, PartitionId},
};

use super::{Cleaner, Rests};
use crate::storage::partition::Partition;

/// When each pending erasure is due.
#[derive(Default)]
pub(super) struct Erasures(BTreeMap<(PartitionId, Erasable), Mono>);

impl<E: Env> Cleaner<E> {
    pub(super) async fn erase_due(&self, erasures: &mut Erasures, resting: &mut Rests) {
        // An earlier release would take a batch without its trimmed records for another one.
        if self.quorum.image().feature(Feature::VERSION) < Feature::VERSION_SAFE_DEFAULTS {
            return;
        }
        let (now, expiry) = (self.env.now(), self.clock.expiry());
        let before = std::mem::take(&mut erasures.0);
        let mut due = Vec::new();
        for partition in self.replicas.filter_map(|p| self.dir.holds(p).then(|| p.clone())) {
            for (what, limit) in partition.compaction().erasable(&expiry) {
                let key = (partition.id(), what);
                let delay = || limit.mul_f64(f64::from(self.env.random_u64() as u32) / f64::from(u32::MAX));
                let at = before.get(&key).copied().unwrap_or_else(|| now + delay());
                erasures.0.insert(key, at);
                if at <= now {
                    due.push((partition.clone(), what));
                }
            }
        }
        for (partition, what) in due {
            if self.may_compact(&partition, resting) {
                let result = self.erase(&partition, what).await;
                if matches!(result, Ok(true)) {
                    erasures.0.remove(&(partition.id(), what));
                }
                self.rest_if_failed(&partition, result.map(drop), resting).await;
                self.compact_urgent(resting).await;
            }
        }
    }

    /// Returns `false` if the erasure has to wait.
    async fn erase(&self, partition: &Arc<Partition<E>>, what: Erasable) -> io::Result<bool> {
        match what {
            Erasable::Tombstones if !self.are_all_in_sync(partition) => return Ok(false),
            Erasable::Tombstones => {}
            Erasable::Trimmed(base) => {
                partition.compaction().seal_below(Some(base + 1), self.clock.wall(&self.env));
                self.dir.flusher.checkpoint_some(std::slice::from_ref(partition)).await;
                if partition.checkpoint_state().has_unstored_start() {
                    self.replicas.checkpoint_starts(&self.dir).await;
                }
            }
        }
        let rules = self.prepare(partition);
        let Some(mut run) = partition.compaction().begin_erasure(what, &rules) else { return Ok(false) };
        let is_finished = self.carry_out(partition, &mut run).await?;
        if is_finished {
            let what = if what == Erasable::Tombstones { "expired tombstones" } else { "trimmed records" };
            tracing::debug!(target: "ottla::compaction", "{}-{}: erased its {what}", partition.topic, partition.index);
        }
        Ok(is_finished)
    }
}
