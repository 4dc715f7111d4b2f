//! Preserves the evidence that a replica has lost records, until the controller knows of it.
//!
//! Startup detects such a replica by the boot id in `.ottla-unsynced`, or by a checkpointed high watermark
//! past the end of its log. A metadata snapshot can trigger a checkpoint before the broker has reported the
//! replica. If that checkpoint overwrote the evidence and the process then exited, the next startup would
//! trust the replica.

use ottla_core::{
    log::checkpoint::Offsets,
    types::{METADATA_TOPIC, Offset, PartitionIndex},
};
use parking_lot::Mutex;

/// The previous process's checkpointed high watermarks, or `None` once the suspect replicas have been
/// reported.
#[derive(Default)]
pub(super) struct Evidence(Mutex<Option<Offsets>>);

impl Evidence {
    pub(super) fn hold(&self, mut high_watermarks: Offsets) {
        // The quorum is responsible for its own log.
        high_watermarks.retain(|(topic, _), _| topic != METADATA_TOPIC);
        *self.0.lock() = Some(high_watermarks);
    }

    pub(super) fn is_held(&self) -> bool {
        self.0.lock().is_some()
    }

    pub(super) fn release(&self) {
        *self.0.lock() = None;
    }

    /// Drops the high watermarks of partitions whose names may belong to newer topics.
    pub(super) fn forget(&self, gone: &[(String, PartitionIndex)]) {
        if let Some(held) = &mut *self.0.lock() {
            for partition in gone {
                held.remove(partition);
            }
        }
    }

    /// The lowest high watermark that a checkpoint may have for a partition.
    pub(super) fn high_watermark(&self, topic: &str, index: PartitionIndex) -> Offset {
        let held = self.0.lock();
        held.as_ref().and_then(|held| held.get(&(topic.to_owned(), index)).copied()).unwrap_or(Offset(0))
    }
}
