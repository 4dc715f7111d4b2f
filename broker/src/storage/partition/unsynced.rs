//! Whether a partition acknowledges what no sync has covered.

use std::sync::Arc;

use ottla_core::{env::Env, log::LogConfig};

use super::Partition;

impl<E: Env> Partition<E> {
    /// Queues the partition for a sync, as its `flush.ms` is over.
    pub(crate) fn has_aged(self: &Arc<Self>) {
        self.aging.clear();
        self.shared.queues.enqueue(&self.queued, self);
    }

    /// Takes new settings.
    pub(crate) fn set_config(self: &Arc<Self>, config: Arc<LogConfig>) {
        let mut inner = self.lock();
        if let Ok(log) = &mut inner.log {
            log.set_config(config);
        }
        // The new settings may demand a sync of records that needed none before.
        self.written(&inner);
    }

    /// Whether it acknowledges what no sync has covered, or may not only because that is not noted.
    pub(crate) fn is_unsynced(&self) -> bool {
        let inner = self.lock();
        inner.log.as_ref().is_ok_and(|log| inner.is_noted || !log.config().sync_each())
    }

    /// Whether it syncs everything only until it is noted that it does not.
    pub(crate) fn waits_for_note(&self) -> bool {
        let inner = self.lock();
        inner.log.as_ref().is_ok_and(|log| !inner.is_noted && !log.config().sync_each())
    }

    /// Notes that the directory lists this partition as unsynced.
    pub(crate) fn noted(&self) {
        let mut inner = self.lock();
        inner.is_noted = true;
        inner.advance();
    }
}
