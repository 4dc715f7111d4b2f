//! A partition whose log is opened after the broker has begun to serve. It is offline until then.

use std::sync::atomic::Ordering;

use ottla_core::{
    env::{Env, disk::Trouble},
    log::recovery::Known,
    types::Offset,
};

use super::{
    Offline, Partition,
    storage_errors::{Checkpointed, Deferred},
};

impl Offline {
    /// Creates the state for a deferred log, which will be opened with `known`.
    pub(crate) fn deferred(known: Known, compacted_to: Offset) -> Offline {
        let checkpointed = Checkpointed { recovery_point: known.recovery_point, log_start: known.log_start };
        let deferred = Some(Deferred { clean: known.clean, compacted_to });
        Offline { deferred, ..Offline::new("it is not open yet", Trouble::Exhausted, checkpointed) }
    }
}

impl<E: Env> Partition<E> {
    /// Returns the recovery parameters and the compacted offset, if the log is still deferred.
    pub(crate) fn deferred(&self) -> Option<(Known, Offset)> {
        let inner = self.lock();
        let offline = inner.log.as_ref().err().filter(|offline| offline.trouble == Trouble::Exhausted)?;
        let (Deferred { clean, compacted_to }, Offline { recovery_point, log_start, .. }) =
            (offline.deferred?, offline);
        Some((
            Known { recovery_point: *recovery_point, log_start: *log_start, clean, cache_in_doubt: false },
            compacted_to,
        ))
    }

    /// Lets the next client request prioritize the log again, after it was moved to the back of the queue.
    pub(crate) fn forget_asked(&self) {
        self.is_unasked.store(true, Ordering::Relaxed);
    }

    /// Records a client's request for the partition, so that a deferred log is opened ahead of the others.
    pub(crate) fn note_asked(&self) {
        if self.is_unasked.load(Ordering::Relaxed) && self.is_unasked.swap(false, Ordering::Relaxed) {
            self.shared.node.alerts.record_requested(self.id());
        }
    }
}
