//! Damage in the metadata log or its snapshots that this node has replayed already. The image in memory has all that it said: a
//! new snapshot takes the place of what is damaged, and nodes that lack that part fetch the snapshot.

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

/// The pause between two tries: a node that waits for the snapshot asks all the time.
const PAUSE: Duration = Duration::from_secs(1);

/// The damage that waits for a new snapshot, beside what the partition knows of the log.
#[derive(Default)]
pub(super) struct Mending {
    /// The task that applies metadata is to look at the damage.
    pub(super) is_asked: AtomicBool,
    /// A snapshot is damaged.
    pub(super) has_flawed_snapshot: AtomicBool,
    tried_at: Mutex<Option<Mono>>,
}

impl Mending {
    pub(super) fn new(has_flawed_snapshot: bool) -> Mending {
        Mending { has_flawed_snapshot: has_flawed_snapshot.into(), ..Mending::default() }
    }
}

impl<E: Env> Quorum<E> {
    /// Wakes the task that applies metadata, if damage was found.
    pub(crate) fn mend_soon(&self) {
        if self.partition.corrupt_offset().is_some()
            || self.mending.has_flawed_snapshot.load(Ordering::SeqCst)
        {
            self.mending.is_asked.store(true, Ordering::SeqCst);
            self.committed.notify_one();
        }
    }

    /// Whether a snapshot that ends at `replayed` would take the place of damage.
    pub(super) fn needs_mending(&self, replayed: Offset) -> bool {
        let tried_at = *self.mending.tried_at.lock().expect(NO_PANIC);
        // The damaged segment goes once the log starts behind it. The last one does so only while nothing follows the snapshot.
        let is_of_use = |flaw| flaw < replayed && (self.log_start() <= flaw || self.ends().0 == replayed);
        tried_at.is_none_or(|at| PAUSE <= self.env.now().since(at))
            && (self.partition.corrupt_offset().is_some_and(is_of_use)
                || self.mending.has_flawed_snapshot.load(Ordering::SeqCst))
    }

    /// Lets the log start behind the snapshot that was written for that; says whether it does.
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
