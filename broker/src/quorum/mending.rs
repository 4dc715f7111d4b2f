//! Repairs corruption in parts of the metadata log and its snapshots that this node has already replayed.
//!
//! The in-memory image still has their contents, so a new snapshot can replace the corrupt data. Nodes that
//! need that part of the log fetch the snapshot instead.

use std::{
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_core::{
    env::Env,
    types::{Mono, Offset},
};

use super::Quorum;
use crate::common::NO_PANIC;

/// The minimum time between repair attempts, because a node that needs the snapshot requests it continuously.
const PAUSE: Duration = Duration::from_secs(1);

/// The state of pending repairs. Corruption in the log itself is tracked by the partition.
#[derive(Default)]
pub(super) struct Mending {
    /// The task that applies metadata should check whether a repair is needed.
    pub(super) is_asked: AtomicBool,
    /// A snapshot is corrupt.
    pub(super) has_flawed_snapshot: AtomicBool,
    tried_at: Mutex<Option<Mono>>,
}

impl Mending {
    pub(super) fn new(has_flawed_snapshot: bool) -> Mending {
        Mending { has_flawed_snapshot: has_flawed_snapshot.into(), ..Mending::default() }
    }
}

impl<E: Env> Quorum<E> {
    /// Wakes the task that applies metadata if corruption was found.
    pub(crate) fn mend_soon(&self) {
        if self.partition.corrupt_offset().is_some()
            || self.mending.has_flawed_snapshot.load(Ordering::SeqCst)
        {
            self.mending.is_asked.store(true, Ordering::SeqCst);
            self.committed.notify_one();
        }
    }

    /// Whether a snapshot that ends at `replayed` would replace corrupt data.
    pub(super) fn needs_mending(&self, replayed: Offset) -> bool {
        let tried_at = *self.mending.tried_at.lock().expect(NO_PANIC);
        // A corrupt segment is deleted once the log start offset has passed it. For the last segment, that
        // requires the snapshot to reach the end of the log.
        let is_of_use = |flaw| flaw < replayed && (self.log_start() <= flaw || self.ends().0 == replayed);
        tried_at.is_none_or(|at| PAUSE <= self.env.now().since(at))
            && (self.partition.corrupt_offset().is_some_and(is_of_use)
                || self.mending.has_flawed_snapshot.load(Ordering::SeqCst))
    }

    /// Completes a repair by advancing the log start offset to the end of the new snapshot. Returns `false`
    /// if no snapshot was written.
    pub(super) fn mend(&self, snapshot: Option<Offset>) -> bool {
        *self.mending.tried_at.lock().expect(NO_PANIC) = Some(self.env.now());
        let Some(end) = snapshot else { return false };
        self.mending.has_flawed_snapshot.store(false, Ordering::SeqCst);
        self.partition.advance_start(end);
        self.env.trace(format_args!("mends the metadata log up to {end}"));
        tracing::warn!(
            "the metadata up to offset {end} was rewritten from memory to replace unreadable data"
        );
        true
    }
}
