//! A partition's places in the flusher's queues. It is in each queue at most once.
//!
//! A mark is cleared before the flusher reads the log, so a write in between queues the partition again.

use std::{sync::Arc, time::Duration};

use ottla_core::env::Env;

use super::Partition;
use crate::storage::backlog::Mark;

pub(super) struct FlushMarks {
    sync: Mark,
    /// A sync is due after `flush.ms`.
    delayed_sync: Mark,
    checkpoint: Mark,
    first_checkpoint: Mark,
    writeback: Mark,
}

impl FlushMarks {
    pub(super) fn new() -> FlushMarks {
        FlushMarks {
            sync: Mark::new(),
            delayed_sync: Mark::new(),
            checkpoint: Mark::new(),
            first_checkpoint: Mark::new(),
            writeback: Mark::new(),
        }
    }

    pub(super) fn request_sync<E: Env>(&self, partition: &Arc<Partition<E>>) {
        partition.shared.queues.enqueue(&self.sync, partition);
    }

    /// Requests a sync after a pause, because the process has run out of file descriptors.
    pub(super) fn retry_sync<E: Env>(&self, partition: &Arc<Partition<E>>) {
        partition.shared.queues.enqueue_later(&self.sync, partition);
    }

    pub(super) fn sync_began(&self) {
        self.sync.clear();
    }

    pub(super) fn request_sync_after<E: Env>(&self, partition: &Arc<Partition<E>>, delay: Duration) {
        partition.shared.queues.enqueue_after(&self.delayed_sync, partition, delay);
    }

    pub(super) fn delay_elapsed(&self) {
        self.delayed_sync.clear();
    }

    pub(super) fn request_checkpoint<E: Env>(&self, partition: &Arc<Partition<E>>) {
        partition.shared.queues.touch(&self.checkpoint, partition);
    }

    pub(super) fn checkpoint_began(&self) {
        self.checkpoint.clear();
    }

    pub(super) fn request_first_checkpoint<E: Env>(&self, partition: &Arc<Partition<E>>) {
        partition.shared.queues.enqueue_first_checkpoint(&self.first_checkpoint, partition);
    }

    pub(super) fn first_checkpoint_ended(&self) {
        self.first_checkpoint.clear();
    }

    pub(super) fn request_writeback<E: Env>(&self, partition: &Arc<Partition<E>>) {
        partition.shared.queues.enqueue_writeback(&self.writeback, partition);
    }

    pub(super) fn writeback_began(&self) {
        self.writeback.clear();
    }
}
