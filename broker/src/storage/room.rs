//! The free space of a log directory.

use std::sync::atomic::{AtomicBool, Ordering};

use ottla_core::{
    env::{Disk, Env},
    errors::ErrorCode,
};
use tokio::sync::Notify;

/// The disk space reserved for the coordinators' logs, so that consumers can join groups and commit offsets
/// even on a full disk.
const COORDINATORS_BYTES: u64 = 2 * 1024 * 1024;
/// The free space that a full disk needs before it accepts records again.
const RESUME_FREE_BYTES: u64 = 1024 * 1024;

/// Tracks whether one directory's disk is full.
pub(crate) struct DiskSpace<E: Env> {
    /// The directory's name in messages.
    name: String,
    disk: E::Disk,
    /// Set while the disk has no free space for records.
    is_full: AtomicBool,
    /// Forces the disk to count as full regardless of its free space. Only a node of `ottla test` sets this.
    stays_full: AtomicBool,
    /// Notified when `is_full` changes.
    changed: Notify,
}

impl<E: Env> DiskSpace<E> {
    pub(super) fn new(name: &str, disk: E::Disk) -> DiskSpace<E> {
        DiskSpace {
            name: name.to_owned(),
            disk,
            is_full: false.into(),
            stays_full: false.into(),
            changed: Notify::new(),
        }
    }

    /// The directory's name in messages.
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Whether the disk was full at the last check.
    pub(crate) fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    /// Waits until the disk has become full, or has free space again.
    pub(crate) async fn changed_from(&self, was_full: bool) {
        let changed = self.changed.notified();
        if self.is_full() == was_full {
            changed.await;
        }
    }

    /// Checks that `bytes` more bytes of records fit on the disk.
    ///
    /// # Errors
    /// The disk is full. A retry succeeds once space has been freed.
    pub(crate) fn check(&self, bytes: u64) -> Result<(), ErrorCode> {
        let was_full = self.is_full();
        // A full disk counts as full until it has space for more than one request.
        let wanted = if was_full { bytes.max(RESUME_FREE_BYTES) } else { bytes };
        let is_full = was_full && self.stays_full.load(Ordering::Relaxed)
            || !self.disk.has_room(wanted.saturating_add(COORDINATORS_BYTES));
        if is_full != was_full && is_full != self.is_full.swap(is_full, Ordering::Relaxed) {
            self.changed.notify_waiters();
            let name = &self.name;
            if is_full {
                tracing::error!(
                    name: "disk-full",
                    "the disk of {name} is full, or a limit is reached (see df, df -i, quota and ulimit \
                     -f): writes are rejected until space is freed; reading, deleting and retention \
                     continue"
                );
            } else {
                tracing::warn!("the disk of {name} has free space again: accepting writes");
            }
        }
        if is_full { Err(ErrorCode::KafkaStorageError) } else { Ok(()) }
    }

    /// Starts or stops simulating a disk that records have filled.
    pub(crate) fn fill(&self, is_full: bool) {
        self.stays_full.store(is_full, Ordering::Relaxed);
        if !is_full {
            let _ = self.check(0);
        } else if !self.is_full.swap(true, Ordering::Relaxed) {
            self.changed.notify_waiters();
            tracing::error!("the disk of {} is full, as a test has asked: writes are rejected", self.name);
        }
    }

    /// Whether the disk has space for a coordinator's records.
    pub(crate) fn has_space_for_coordinators(&self) -> bool {
        // Another program may have used the space that was left for the coordinators.
        self.disk.has_room(0) || self.disk.has_reserve()
    }
}
