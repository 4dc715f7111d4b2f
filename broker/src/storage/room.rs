//! The room of a log directory: bytes on its disk, and a descriptor for each partition.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use ottla_core::{
    env::{Disk, Env},
    errors::ErrorCode,
};
use tokio::sync::Notify;

/// The room that clients' records leave to the logs of coordinators: groups are joined and commit on a full disk, too.
const COORDINATORS_BYTES: u64 = 2 * 1024 * 1024;
/// The room that a full disk must have before records are taken again.
const ROOM_AGAIN_BYTES: u64 = 1024 * 1024;

/// The room of one directory.
pub(crate) struct Room<E: Env> {
    env: E,
    disk: E::Disk,
    /// The disk has no room for records.
    is_full: AtomicBool,
    /// Notified when `is_full` changes.
    changed: Notify,
    /// How many partitions there are, or a few more: those that went are counted until the next checkpoint.
    partitions: AtomicUsize,
    /// The process may not have a descriptor for each partition.
    is_short: AtomicBool,
}

impl<E: Env> Room<E> {
    pub(super) fn new(env: E, disk: E::Disk) -> Room<E> {
        Room {
            env,
            disk,
            is_full: false.into(),
            changed: Notify::new(),
            partitions: 0.into(),
            is_short: false.into(),
        }
    }

    /// Whether the disk was full when somebody looked last.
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

    /// Whether so many more bytes of records fit on the disk.
    ///
    /// # Errors
    /// The disk has no room for them: the same call succeeds once there is.
    pub(crate) fn check(&self, bytes: u64) -> Result<(), ErrorCode> {
        let was_full = self.is_full();
        // A full disk counts as full until there is room for more than one request.
        let wanted = if was_full { bytes.max(ROOM_AGAIN_BYTES) } else { bytes };
        let is_full = !self.disk.has_room(wanted.saturating_add(COORDINATORS_BYTES));
        if is_full != was_full && is_full != self.is_full.swap(is_full, Ordering::Relaxed) {
            self.changed.notify_waiters();
            if is_full {
                tracing::error!(
                    "the disk of log.dirs is full, or a limit is reached (see df, df -i, quota and ulimit \
                     -f): writes are rejected until space is freed; reading, deleting and retention \
                     continue"
                );
            } else {
                tracing::warn!("the disk of log.dirs has free space again: accepting writes");
            }
        }
        if is_full { Err(ErrorCode::KafkaStorageError) } else { Ok(()) }
    }

    /// Whether the disk has room for what a coordinator decides.
    pub(crate) fn has_room_for_coordinators(&self) -> bool {
        self.disk.has_room(0)
    }

    /// So many more partitions are about to be here.
    pub(crate) fn expect(&self, more: usize) {
        self.keep_descriptors(more + self.partitions.fetch_add(more, Ordering::Relaxed));
    }

    /// Notes how many partitions there are now.
    pub(super) fn holds(&self, count: usize) {
        self.partitions.store(count, Ordering::Relaxed);
        self.keep_descriptors(count);
    }

    /// Keeps a descriptor back for each partition: one that is written to needs it.
    fn keep_descriptors(&self, count: usize) {
        let is_short = !self.env.keep_descriptors(count);
        if is_short && !self.is_short.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                "{count} partitions may need a file descriptor each, and as many are reserved for \
                 connections: raise the open file limit (ulimit -n, LimitNOFILE), or writes will wait for \
                 each other"
            );
        }
    }

    /// Whether the process may not have a descriptor for each partition: then each gives its own back as soon as it can.
    pub(crate) fn is_short(&self) -> bool {
        self.is_short.load(Ordering::Relaxed)
    }
}
