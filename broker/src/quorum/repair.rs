//! Repairs corruption in parts of the metadata log and its snapshots that this node has already replayed.
//!
//! The in-memory image still has their contents, so a new snapshot can replace the corrupt data. Nodes that
//! need that part of the log fetch the snapshot instead.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use ottla_core::{
    env::Env,
    types::{Mono, Offset},
};
use parking_lot::Mutex;

use super::Quorum;

/// The minimum time between repair attempts, because a node that needs the snapshot requests it continuously.
const PAUSE: Duration = Duration::from_secs(1);

/// The state of pending repairs. Corruption in the log itself is tracked by the partition.
#[derive(Default)]
pub(super) struct Repair {
    /// The task that applies metadata should check whether a repair is needed.
    is_requested: AtomicBool,
    /// A snapshot is corrupt.
    has_corrupt_snapshot: AtomicBool,
    tried_at: Mutex<Option<Mono>>,
}

impl Repair {
    pub(super) fn new(has_corrupt_snapshot: bool) -> Repair {
        Repair { has_corrupt_snapshot: has_corrupt_snapshot.into(), ..Repair::default() }
    }

    /// Whether a repair was requested since the last call.
    pub(super) fn take_request(&self) -> bool {
        self.is_requested.swap(false, Ordering::SeqCst)
    }

    /// Records that a snapshot is corrupt, and returns whether that is new.
    pub(super) fn mark_snapshot_corrupt(&self) -> bool {
        !self.has_corrupt_snapshot.swap(true, Ordering::SeqCst)
    }
}

impl<E: Env> Quorum<E> {
    /// Wakes the task that applies metadata if corruption was found.
    pub(crate) fn schedule_repair(&self) {
        if self.partition.as_metadata_log().corrupt_offset().is_some()
            || self.repair.has_corrupt_snapshot.load(Ordering::SeqCst)
        {
            self.repair.is_requested.store(true, Ordering::SeqCst);
            self.committed.notify_one();
        }
    }

    /// Whether a snapshot that ends at `replayed` would replace corrupt data.
    pub(super) fn needs_repair(&self, replayed: Offset) -> bool {
        let tried_at = *self.repair.tried_at.lock();
        // A corrupt segment is deleted once the log start offset has passed it. For the last segment, that
        // requires the snapshot to reach the end of the log.
        let is_replaced =
            |corrupt| corrupt < replayed && (self.log_start() <= corrupt || self.ends().0 == replayed);
        tried_at.is_none_or(|at| PAUSE <= self.env.now().since(at))
            && (self.partition.as_metadata_log().corrupt_offset().is_some_and(is_replaced)
                || self.repair.has_corrupt_snapshot.load(Ordering::SeqCst))
    }

    /// Completes a repair by advancing the log start offset to the end of the new snapshot. Returns `false`
    /// if no snapshot was written.
    pub(super) fn finish_repair(&self, snapshot: Option<Offset>) -> bool {
        *self.repair.tried_at.lock() = Some(self.env.now());
        let Some(end) = snapshot else { return false };
        self.repair.has_corrupt_snapshot.store(false, Ordering::SeqCst);
        self.partition.as_metadata_log().advance_start(end);
        self.env.trace(format_args!("repairs the metadata log up to {end}"));
        tracing::warn!(
            "the metadata up to offset {end} was rewritten from memory to replace unreadable data"
        );
        true
    }
}
