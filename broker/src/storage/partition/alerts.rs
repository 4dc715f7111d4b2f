//! Notifies the node that partitions need attention, so that it does not have to poll all of them.

use std::sync::atomic::{AtomicU64, Ordering};

use ottla_core::{health::Condition, types::PartitionId};
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The alerts of all partitions.
#[derive(Default)]
pub(crate) struct Alerts {
    /// Notified when a replica needs a retry or a repair while the broker is running.
    pub(crate) needs_repair: Notify,
    /// The number of times a partition has gone offline.
    outages: AtomicU64,
    /// The value of `outages` when a search last found no offline partitions.
    cleared: AtomicU64,
    /// The deferred partitions that clients have asked for.
    asked: Mutex<Vec<PartitionId>>,
    /// The losses that the controller has not stored yet.
    losses: Mutex<Vec<Condition>>,
    /// The health conditions for records that the last retention run retained for share groups.
    pub(crate) queue_holds: Mutex<Vec<Condition>>,
    /// The warning about topics that only the object store has, if there are any. `None` until the store has been scanned.
    pub(crate) unknown_topics: Mutex<Option<Vec<Condition>>>,
}

impl Alerts {
    /// Whether the object store has topics that the metadata lacks. `None` until the store has been scanned.
    pub(crate) fn has_unknown_topics(&self) -> Option<bool> {
        self.unknown_topics.lock().as_ref().map(|found| !found.is_empty())
    }

    /// Reports lost records of the partition with this name.
    pub(super) fn note_loss(&self, id: &str, partition: &str, cause: &str) {
        self.raise(Condition::loss(id, format!("partition {partition}"), cause));
    }

    /// Reports a loss, which stays until an operator acknowledges it.
    pub(crate) fn raise(&self, loss: Condition) {
        let mut losses = self.losses.lock();
        if losses.last() != Some(&loss) {
            losses.push(loss);
        }
    }

    /// Whether the controller has yet to store this loss.
    pub(crate) fn has(&self, loss: &Condition) -> bool {
        self.losses.lock().contains(loss)
    }

    pub(crate) fn losses(&self) -> Vec<Condition> {
        self.losses.lock().clone()
    }

    /// Forgets the first `count` losses, which the controller has stored.
    pub(crate) fn forget_losses(&self, count: usize) {
        self.losses.lock().drain(..count);
    }

    pub(super) fn record_requested(&self, partition: PartitionId) {
        self.asked.lock().push(partition);
    }

    /// Returns the deferred partitions that clients have asked for since the last call.
    pub(crate) fn take_asked(&self) -> Vec<PartitionId> {
        std::mem::take(&mut self.asked.lock())
    }

    /// Call this after a partition has gone offline, or an offline one was added.
    pub(in crate::storage) fn note_offline(&self) {
        self.outages.fetch_add(1, Ordering::SeqCst);
    }

    /// Returns the offline partitions that `search` finds. It is not called if there can be none.
    pub(in crate::storage) fn offline<T>(&self, search: impl FnOnce() -> Vec<T>) -> Vec<T> {
        let outages = self.outages.load(Ordering::SeqCst);
        let found = if outages == self.cleared.load(Ordering::SeqCst) { Vec::new() } else { search() };
        if found.is_empty() {
            self.cleared.fetch_max(outages, Ordering::SeqCst);
        }
        found
    }
}
