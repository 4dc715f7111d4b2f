//! Makes a tiered log's local start durable before the log relies on it. Like truncations, these operations
//! hold the flusher's `turn` lock.

use std::sync::Arc;

use bytes::Bytes;
use ottla_core::{
    env::{Disk, Env},
    errors::ErrorCode,
    log::local_start::LocalStart,
    types::{LeaderEpoch, Offset},
};

use super::Flusher;
use crate::storage::partition::Partition;
use crate::storage::partition::tiering::TierState;

impl<E: Env> Flusher<E> {
    /// Raises the local start to `to`, unless the log has been truncated since `generation`. Returns whether
    /// it did.
    pub(crate) async fn advance_local_start(
        &self,
        partition: &Arc<Partition<E>>,
        to: Offset,
        generation: u64,
    ) -> bool {
        // Recovery must not depend on the segments that will be deleted.
        if !partition.checkpoint_state().covers(to)
            && !self.checkpoint_some(std::slice::from_ref(partition)).await
        {
            return false;
        }
        let Some(next) = partition.local_start_steps().next(to, generation) else { return false };
        let snapshot = next.producers.snapshot().await;
        let _turn = self.checkpoint_lock.lock().await;
        if partition.local_start_steps().next(to, generation).is_none() {
            return false;
        }
        let snapshot = snapshot.inspect_err(|e| {
            let (topic, index) = (&partition.topic, partition.index);
            tracing::warn!(
                "{topic}-{index} keeps its uploaded segments, because its producers cannot be read: {e}"
            );
        });
        let start =
            snapshot.ok().and_then(|snapshot| LocalStart::new(next.log_start, to, next.epochs, &snapshot));
        let Some(start) = start else { return false };
        self.write_local_start(partition, &start).await.is_ok()
            && partition.local_start_steps().advance(&start)
    }

    /// Lowers the log start to that of `start`, unless the log has changed since `seen`. Returns whether it
    /// did.
    pub(crate) async fn lower_log_start(
        &self,
        partition: &Arc<Partition<E>>,
        start: &LocalStart,
        seen: &TierState,
    ) -> bool {
        if !partition.checkpoint_state().covers(start.offset) {
            self.checkpoint_some(std::slice::from_ref(partition)).await;
        }
        let _turn = self.checkpoint_lock.lock().await;
        partition.checkpoint_state().covers(start.offset)
            && partition.local_start_steps().may_lower(start, seen)
            && self.write_local_start(partition, start).await.is_ok()
            && partition.local_start_steps().lower_log_start(start, seen)
    }

    /// Empties the log of a replica that does not lead in `epoch`, and restarts it at `start`, past its
    /// current end.
    ///
    /// # Errors
    /// The partition's role or log has changed, or the disk fails.
    pub(crate) async fn restart_from(
        &self,
        partition: &Arc<Partition<E>>,
        epoch: LeaderEpoch,
        start: &LocalStart,
    ) -> Result<(), ErrorCode> {
        let _turn = self.checkpoint_lock.lock().await;
        if !partition.local_start_steps().may_restart_from(start) {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        let must_write = partition.truncation().begin(epoch, start.offset, false)?;
        let result = self.run_restart(partition, start, must_write).await;
        partition.truncation().end();
        result
    }

    async fn run_restart(
        &self,
        partition: &Arc<Partition<E>>,
        start: &LocalStart,
        must_write: bool,
    ) -> Result<(), ErrorCode> {
        self.journal.release(&[partition.id()]).await.map_err(|_| ErrorCode::KafkaStorageError)?;
        if must_write {
            partition.truncation().may_truncate(self.write_checkpoints().await)?;
        }
        // From here on, a crash leaves the restarted log.
        self.write_local_start(partition, start).await?;
        self.env.race("the local start is durable, and the log has not restarted").await;
        let set = partition.local_start_steps().restart_from(start)?;
        let is_synced = self.sync_one(partition, set).await;
        if is_synced { Ok(()) } else { Err(ErrorCode::KafkaStorageError) }
    }

    /// Replaces the log's local start file. After an error, either the old file remains or the log is
    /// offline.
    async fn write_local_start(
        &self,
        partition: &Arc<Partition<E>>,
        start: &LocalStart,
    ) -> Result<(), ErrorCode> {
        let file = partition.local_start_steps().open_file()?;
        let written = async {
            let under_way = self.syncer.pending.begin(0, 0);
            self.disk.submit(&file, 0, &mut vec![Bytes::from(start.to_file())]).await?;
            drop(under_way);
            self.sync_or_fail(std::slice::from_ref(&file), &[]).await
        };
        let dir = partition.local_start_steps().rename_file(written.await)?;
        self.sync_log_dir(partition, &dir).await
    }

    /// Removes the local start file of a log that was restarted without one. The restart must already be
    /// durable, or the old segments could reappear without the file that records where they begin.
    pub(super) async fn remove_local_start(&self, partition: &Arc<Partition<E>>) -> Result<(), ErrorCode> {
        let dir = partition.local_start_steps().remove_file()?;
        self.sync_log_dir(partition, &dir).await
    }

    async fn sync_log_dir(&self, partition: &Arc<Partition<E>>, dir: &str) -> Result<(), ErrorCode> {
        let synced = self.sync_or_fail(&[], &[dir]).await;
        synced.map_err(|e| {
            partition.fail(&format!("syncing failed: {e}"));
            ErrorCode::KafkaStorageError
        })
    }
}
