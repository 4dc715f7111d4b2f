//! Loads cold records for a follower in the background. Its fetch does not wait for them, because producers
//! wait for the other partitions of the same fetch.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use ottla_core::{
    env::Env,
    types::{Mono, Offset, PartitionId},
};
use tokio::sync::Notify;

use crate::storage::partition::Partition;

/// The maximum number of partitions that one connection loads concurrently.
const LOADS_MAX: usize = 8;
/// A finished load that was not fetched releases its slot this long after it began.
const SLOT_TIMEOUT: Duration = Duration::from_secs(5);
/// A load counts as a repeat if the previous one finished within this time.
const REPEAT_WINDOW: Duration = Duration::from_millis(500);
/// If records are evicted right after this many loads in a row, they are read directly. Otherwise the
/// follower would never get them.
const REPEATS_MAX: u8 = 3;

struct Load {
    partition: PartitionId,
    from: Offset,
    began: Mono,
    repeats: u8,
    ended: Arc<OnceLock<Mono>>,
}

impl Load {
    fn is_fresh(&self, from: Offset, now: Mono) -> bool {
        self.from == from && self.ended.get().is_some_and(|at| now.since(*at) < REPEAT_WINDOW)
    }
}

/// The loads of one connection.
#[derive(Default)]
pub(super) struct Loads(Vec<Load>);

impl Loads {
    /// Whether the partition can be read without waiting. If not, `signal` is notified when the caller should
    /// check again.
    pub(super) fn is_ready<E: Env>(
        &mut self,
        env: &E,
        partition: &Arc<Partition<E>>,
        from: Offset,
        max_bytes: u64,
        signal: &Arc<Notify>,
    ) -> bool {
        let is_done = |load: &Load| load.ended.get().is_some();
        let mut repeats = 0;
        if let Some(at) = self.0.iter().position(|load| load.partition == partition.id()) {
            if !is_done(&self.0[at]) {
                return false;
            }
            // A checkpoint may have dropped the segment's index from memory since the load, so the cache is
            // probed again.
            let load = self.0.swap_remove(at);
            repeats = if load.is_fresh(from, env.now()) { load.repeats + 1 } else { 0 };
        }
        if REPEATS_MAX <= repeats || !partition.is_cold(from, max_bytes) {
            return true;
        }
        let now = env.now();
        self.0.retain(|load| !is_done(load) || now.since(load.began) < SLOT_TIMEOUT);
        if self.0.len() < LOADS_MAX {
            let (partition, signal, ended, clock) =
                (partition.clone(), signal.clone(), Arc::new(OnceLock::new()), env.clone());
            self.0.push(Load { partition: partition.id(), began: now, repeats, from, ended: ended.clone() });
            env.spawn("load-for-follower", async move {
                partition.load(from, max_bytes).await;
                ended.get_or_init(|| clock.now());
                signal.notify_one();
            });
        }
        false
    }
}
