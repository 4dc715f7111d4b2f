//! Prefetches data into the page cache, so that a read does not block on the disk on a serving thread or
//! under the partition's lock.

use std::sync::Arc;

use ottla_core::{
    env::{Env, until},
    log::cold::ColdRange,
    types::Offset,
};
use tokio::sync::Notify;

use super::{Inner, Partition, replication::DAMAGED, waiters::Reached};

/// The maximum number of prefetches per read. A read needs an index and two ranges of each segment that it
/// visits. If these keep being evicted, the read proceeds anyway.
const LOADS_MAX: usize = 64;

impl<E: Env> Inner<E> {
    pub(super) fn cold_read(&self, env: &E, from: Offset, max_bytes: u64) -> Option<ColdRange<E::Disk>> {
        ottla_core::planted!("fetch/reads-cold-records", return None;);
        // Before a follower rebuilds its replica, the leader checks its own first batch.
        let from = if from == DAMAGED { Offset(0) } else { from };
        let log = self.log.as_ref().ok().filter(|log| from < log.completed_end())?;
        let (from, now) = (from.max(log.local_start()), env.now());
        let is_recent = |from| log.active_base() <= from && self.arrivals.is_recent(from, now);
        let cold = |from, bytes| (!is_recent(from)).then(|| log.cold_read(from, bytes))?;
        // A consumer's read also looks up the batch at which it has to stop.
        let limits = [self.high_watermark, log.last_stable(self.high_watermark)];
        cold(from, max_bytes)
            .or_else(|| limits.into_iter().filter(|limit| from < *limit).find_map(|limit| cold(limit, 0)))
    }
}

impl<E: Env> Partition<E> {
    /// Whether a read of `max_bytes` at `from` would wait for the disk.
    pub(crate) fn is_cold(&self, from: Offset, max_bytes: u64) -> bool {
        self.lock().cold_read(&self.env, from, max_bytes).is_some()
    }

    /// Prepares a read of `max_bytes` at `from`.
    pub(crate) async fn load(&self, from: Offset, max_bytes: u64) {
        self.load_all(|inner| inner.cold_read(&self.env, from, max_bytes)).await;
    }

    /// Prepares [`Partition::search_time`], or with `i64::MAX` [`Partition::search_latest`].
    pub(crate) async fn load_for_search(&self, timestamp: i64, from: Offset) {
        self.load_all(|inner| inner.log.as_ref().ok()?.cold_search(timestamp, from)).await;
    }

    async fn load_all(&self, next: impl Fn(&Inner<E>) -> Option<ColdRange<E::Disk>>) {
        for _ in 0..LOADS_MAX {
            let range = next(&self.lock());
            let Some(range) = range else { return };
            // Box the future, or it would increase the size of every connection's task.
            Box::pin(until(self.goes_offline(), range.load())).await;
        }
    }

    /// Returns once the log is offline, as it is when its disk hangs.
    async fn goes_offline(&self) {
        let signal = Arc::new(Notify::new());
        loop {
            {
                let mut inner = self.lock();
                if inner.log.is_err() {
                    return;
                }
                inner.waiters.wait(Reached::Committed, Offset(i64::MAX), &signal);
            }
            signal.notified().await;
        }
    }
}
