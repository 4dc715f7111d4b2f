//! Retires journal files: syncs the segments that a file covers, and then replaces its header.

use std::{io, sync::Arc, time::Duration};

use ottla_core::{
    env::{Disk, Env},
    planted,
    types::{Offset, PartitionId},
};

use super::passes::Cursor;
use crate::storage::{flusher::Flusher, partition::Partition};

/// The partitions whose segments are synced at once. Other syncs of segments wait for one such round at most.
const SYNCED_AT_ONCE: usize = 64;
/// The pause after a retirement that has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

type Handle<E> = <<E as Env>::Disk as Disk>::File;
type Covered<E> = Vec<(Arc<Partition<E>>, Offset)>;

impl<E: Env> Flusher<E> {
    /// Retires files as they are sealed.
    pub(in crate::storage::flusher) async fn run_retirement(&self) {
        loop {
            self.journal.wake_retirement.notified().await;
            while !self.failed.is_cancelled()
                && let Err(e) = self.settle_inherited().await.and(self.retire_sealed().await)
            {
                tracing::warn!("the journal cannot be emptied: {e}; trying again");
                self.env.sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// Ends the active pass, and returns whether any pass waits for its retirement.
    pub(in crate::storage::flusher) async fn seal_journal(&self) -> bool {
        let _writer = self.journal.writer.lock().await;
        self.journal.passes().seal()
    }

    /// Has the sealed files retired in the background.
    pub(in crate::storage::flusher) fn retire_journal_soon(&self) {
        self.journal.wake_retirement.notify_one();
    }

    /// Retires all files that this process has written, if they have entries of one of these partitions. The caller must
    /// prevent new entries: the partitions are being truncated, or are offline.
    ///
    /// # Errors
    /// The disk fails.
    pub(crate) async fn retire_journal_of(&self, partitions: &[PartitionId]) -> io::Result<()> {
        if !partitions.iter().any(|partition| self.journal.passes().covers(*partition)) {
            return Ok(());
        }
        self.seal_journal().await;
        self.retire_sealed().await.inspect_err(|_| self.retire_journal_soon())
    }

    /// Removes all entries of these partitions from the journal, before their logs are truncated or replaced (JOURNAL-2).
    ///
    /// # Errors
    /// The disk fails or is full.
    pub(crate) async fn release_journal(&self, partitions: &[PartitionId]) -> io::Result<()> {
        self.forget_inherited(partitions).await?;
        self.retire_journal_of(partitions).await
    }

    /// Removes the journal at a clean stop, when all logs are online and synced.
    ///
    /// # Errors
    /// The disk fails.
    pub(crate) async fn remove_journal(&self) -> io::Result<()> {
        self.journal.passes().settings = None;
        self.seal_journal().await;
        self.retire_sealed().await?;
        self.forget_all_inherited().await?;
        let files = std::mem::take(&mut self.journal.passes().files);
        if files.iter().any(Option::is_some) { self.remove_journal_files().await } else { Ok(()) }
    }

    async fn retire_sealed(&self) -> io::Result<()> {
        let _retiring = self.journal.retiring.lock().await;
        while let Some((file, cursor, covered)) = self.oldest_sealed() {
            planted!("journal/retires-unsynced-segments": covered = Vec::new());
            for some in covered.chunks(SYNCED_AT_ONCE) {
                let mut segments = Vec::new();
                for (partition, end) in some {
                    segments.extend(partition.journaled_files(*end)?);
                }
                self.sync_files(&segments).await?;
            }
            if let Some(file) = file {
                self.disk.submit(&file, 0, &mut vec![cursor.format.header(!cursor.salt, 0)]).await?;
                self.sync_files(&[file]).await?;
            }
            self.journal.passes().live.pop_front();
        }
        Ok(())
    }

    /// Returns the file and the partitions of the oldest pass, if that is sealed.
    fn oldest_sealed(&self) -> Option<(Option<Handle<E>>, Cursor, Covered<E>)> {
        let passes = self.journal.passes();
        let pass = passes.live.front().filter(|pass| pass.is_sealed)?;
        let file = passes.files[pass.cursor.file].as_ref().map(|file| file.handle.clone());
        Some((file, pass.cursor, pass.covered.values().cloned().collect()))
    }

    async fn sync_files(&self, files: &[Handle<E>]) -> io::Result<()> {
        if files.is_empty() {
            return Ok(());
        }
        self.sync_or_fail(files, &[]).await
    }
}
