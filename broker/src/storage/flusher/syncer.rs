//! The syncs of a log directory, which its flusher and its journal share.

use std::{io, sync::Arc};

use ottla_core::env::{Disk, Env};
use tokio_util::sync::CancellationToken;

use crate::storage::{partition::Partition, pending_syncs::PendingSyncs, sync_state::SyncState};

pub(super) struct Syncer<E: Env> {
    pub(super) state: SyncState<E::Disk>,
    pub(super) pending: PendingSyncs<E>,
    /// Cancelled when a sync fails.
    pub(super) failed: CancellationToken,
}

impl<E: Env> Syncer<E> {
    pub(super) fn new(env: E, state: SyncState<E::Disk>) -> Syncer<E> {
        Syncer { state, pending: PendingSyncs::new(env), failed: CancellationToken::new() }
    }

    /// Syncs files and directories that no partition is waiting for. After an error, the disk counts as failed.
    pub(super) async fn sync_or_fail(
        &self,
        files: &[<E::Disk as Disk>::File],
        dirs: &[&str],
    ) -> io::Result<()> {
        let _under_way = self.pending.begin(0, files.len() + dirs.len());
        self.state.sync(files, dirs).await.inspect_err(|e| self.fail(&[], e))
    }

    /// Takes the partitions that waited for a failed sync offline, and marks the disk as failed.
    pub(super) fn fail(&self, partitions: &[Arc<Partition<E>>], e: &io::Error) {
        partitions.iter().for_each(|partition| partition.fail(&format!("syncing failed: {e}")));
        tracing::error!(name: "sync", "syncing failed: {e}; {} partitions are offline", partitions.len());
        self.failed.cancel();
    }
}
