//! What operators learn about remote reads: their failures and the cache's figures.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use ottla_core::{
    env::Env,
    types::{Mono, Offset, PartitionId},
};

use super::{
    Reads,
    failures::{LoadError, Target},
    plan::Demand,
};
use crate::storage::partition::Partition;

/// A failure of this age is tried again before it is reported. Its readers may have given up, and its cause may be gone.
const STALE_AFTER: Duration = Duration::from_secs(5);
/// How long a report waits for those attempts, in steps.
const RECHECK_STEPS: u32 = 10;
const RECHECK_STEP: Duration = Duration::from_millis(50);
/// An entry that is unread for this long leaves the cache at retention's next run.
const IDLE_MAX: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(super) struct Counters {
    pub(super) hits: AtomicU64,
    pub(super) misses: AtomicU64,
    failures: AtomicU64,
}

/// The figures of remote reads since the broker's start.
pub(crate) struct ReadFigures {
    /// The memory that the cache uses now.
    pub(crate) cache_bytes: u64,
    /// The reads that got records from the cache.
    pub(crate) hits: u64,
    /// The loads that a reader had to start, because they were not read ahead.
    pub(crate) misses: u64,
    pub(crate) failures: u64,
}

impl<E: Env> Reads<E> {
    /// Records a failure. It is counted and logged unless its records have been deleted meanwhile.
    ///
    /// Corruption is also reported as a loss. Only a read finds it, so the next leader would not know of it otherwise.
    pub(super) fn fail(&self, partition: &Partition<E>, target: Target, error: &LoadError) {
        let (now, &LoadError { ref why, is_corrupt }) = (self.common.env.now(), error);
        let sentence = format!("offset {} cannot be read: {why}", target.from);
        let is_new_loss = is_corrupt && !self.failures.lock().has_corruption(partition.id());
        self.failures.lock().add(
            partition.id(),
            target,
            LoadError { why: sentence.clone(), is_corrupt },
            now,
        );
        if partition.tier_state().is_some_and(|state| state.log_start <= target.from) {
            self.counters.failures.fetch_add(1, Relaxed);
            let (topic, index) = (&partition.topic, partition.index);
            self.common
                .metrics
                .warn_once(&format!("{topic}-{index} cannot be read from the object store: {why}"), now);
            if is_new_loss {
                partition.report_loss("object-corrupt", &format!("{topic}-{index}: {sentence}"));
            }
        }
    }

    /// The cause and the fix of a partition's latest failure, as of the last [`Reads::recheck`].
    pub(crate) fn problem(&self, partition: PartitionId) -> Option<String> {
        self.failures.lock().latest(partition).map(str::to_owned)
    }

    /// Tries old failures again, and waits a moment for the results.
    pub(crate) async fn recheck(self: &Arc<Self>) {
        let (env, began) = (&self.common.env, self.common.env.now());
        let is_stale = |at: Mono| STALE_AFTER <= began.since(at);
        let mut has_started = false;
        for (partition, target, at) in self.relevant_failures() {
            has_started |= is_stale(at)
                && self.start(&partition, Demand { target, max_bytes: 0, ahead: None, streak: 0 }, None);
        }
        for _ in 0..if has_started { RECHECK_STEPS } else { 0 } {
            env.sleep(RECHECK_STEP).await;
            if !self.failures.lock().all().iter().any(|(_, _, at)| is_stale(*at)) {
                return;
            }
        }
    }

    /// Returns the failures whose records this broker still serves as the leader, and forgets the others.
    fn relevant_failures(&self) -> Vec<(Arc<Partition<E>>, Target, Mono)> {
        let (all, mut relevant) = (self.failures.lock().all(), Vec::new());
        for (id, target, at) in all {
            let partition = self.common.replicas.find_by_id(id.topic, id.index);
            let log_start =
                partition.as_ref().and_then(|partition| Some(partition.positions().ok()?.log_start));
            let log_start = log_start.unwrap_or(Offset(i64::MAX));
            match partition {
                Some(partition) if log_start <= target.from => relevant.push((partition, target, at)),
                _ => self.failures.lock().clear(id, Offset(i64::MIN)..log_start, true),
            }
        }
        relevant
    }

    /// Frees what is no longer used. This follows retention's runs, and so needs no timer.
    pub(crate) fn sweep(&self) {
        self.cache.lock().evict_idle(IDLE_MAX, self.common.env.now());
        self.relevant_failures();
    }

    pub(crate) fn figures(&self) -> ReadFigures {
        let Counters { hits, misses, failures } = &self.counters;
        ReadFigures {
            cache_bytes: self.cache.lock().used_bytes(),
            hits: hits.load(Relaxed),
            misses: misses.load(Relaxed),
            failures: failures.load(Relaxed),
        }
    }
}
