//! Group commit through the directory's [journal](ottla_core::log::journal).
//!
//! While many partitions wait for a sync, the flusher writes their new records to the journal ([`commit`]).
//! Partitions that cannot use it *bypass* it: their segments are synced by a second loop, so that they do not
//! delay the others. A checkpoint frees a file for its next use ([`retirement`]). Whenever the journal is unavailable,
//! all partitions bypass it.

mod commit;
mod files;
mod inherited;
mod passes;
mod retirement;

use std::sync::Arc;

use ottla_core::{
    env::Env,
    log::journal::{Format, RecordBuilder},
    types::PartitionId,
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use self::{inherited::Inherited, passes::Passes};
use super::syncer::Syncer;
use crate::{
    common::settings::JournalSettings,
    storage::partition::{Partition, shared::Shared},
};

/// The journal of one directory.
pub(crate) struct Journal<E: Env> {
    env: E,
    disk: E::Disk,
    shared: Arc<Shared<E>>,
    syncer: Arc<Syncer<E>>,
    /// Lock order: take this lock before a partition's lock, never after.
    passes: Mutex<Passes<E>>,
    /// Held from the selection of a record's ranges until their partitions are notified that they are
    /// durable.
    writer: tokio::sync::Mutex<RecordBuilder>,
    /// Held while files are retired.
    retiring: tokio::sync::Mutex<()>,
    wake_retirement: Notify,
    /// `None` until the logs have been recovered.
    inherited: tokio::sync::Mutex<Option<Inherited>>,
    /// The partitions that wait for a sync of their segments.
    bypassed: Mutex<Vec<Arc<Partition<E>>>>,
    wake_bypass: Notify,
}

impl<E: Env> Journal<E> {
    pub(super) fn new(env: E, disk: E::Disk, shared: Arc<Shared<E>>, syncer: Arc<Syncer<E>>) -> Journal<E> {
        Journal {
            env,
            disk,
            shared,
            syncer,
            passes: Mutex::new(Passes::new()),
            writer: tokio::sync::Mutex::default(),
            retiring: tokio::sync::Mutex::default(),
            wake_retirement: Notify::new(),
            inherited: tokio::sync::Mutex::default(),
            bypassed: Mutex::default(),
            wake_bypass: Notify::new(),
        }
    }

    fn passes(&self) -> MutexGuard<'_, Passes<E>> {
        self.passes.lock()
    }

    fn bypass(&self, partition: Arc<Partition<E>>) {
        self.bypassed.lock().push(partition);
        self.wake_bypass.notify_one();
    }

    /// Turns the journal on, or off with `None`.
    pub(crate) fn configure(&self, settings: Option<JournalSettings>, format: Format) {
        let mut passes = self.passes();
        (passes.settings, passes.format) = (settings, format);
    }

    /// Returns the journal's format if a round with this many partitions should use the journal. It is not
    /// used during a descriptor shortage, because each journaled partition holds a descriptor until its
    /// segment is synced.
    pub(super) fn format_for(&self, partitions: usize) -> Option<Format> {
        let mut passes = self.passes();
        let format = passes.unsealed().map_or(passes.format, |pass| pass.cursor.format);
        (!self.shared.is_short() && passes.is_wanted(partitions, self.env.now())).then_some(format)
    }

    /// Waits for partitions that bypass the journal. The caller syncs their segments.
    pub(super) async fn take_bypassed(&self) -> Vec<Arc<Partition<E>>> {
        loop {
            let round = std::mem::take(&mut *self.bypassed.lock());
            if !round.is_empty() {
                return round;
            }
            self.wake_bypass.notified().await;
        }
    }

    pub(super) fn has_entries(&self) -> bool {
        !self.passes().live.is_empty()
    }

    /// How full the active file is, from 0 to 1, if the other one is not retired. Otherwise 0.
    pub(super) fn next_fill(&self) -> f64 {
        self.passes().live.get(1).map_or(0.0, |next| if next.is_sealed { 1.0 } else { next.fill() })
    }

    /// Whether a file of this process may have entries of the partition.
    pub(super) fn covers(&self, partition: PartitionId) -> bool {
        self.passes().covers(partition)
    }
}
