//! Retires journal files: syncs the segments that a file covers, and then replaces its header.
//!
//! Normally a checkpoint has synced those segments, at its own pace. All other retirements are urgent.

use std::{
    io,
    ops::Bound,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use ottla_core::{
    env::{Disk, Env},
    invariant, planted,
    types::{Offset, PartitionId},
};

use super::{Journal, passes::Cursor};
use crate::storage::partition::Partition;

/// The number of partitions whose segments are synced per round. Other segment syncs wait for at most one
/// such round.
const SYNCED_AT_ONCE: usize = 64;
/// The pause after a retirement that has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

type Handle<E> = <<E as Env>::Disk as Disk>::File;
type Covered<E> = Vec<(Arc<Partition<E>>, Offset)>;

impl<E: Env> Journal<E> {
    /// Retires the files that no checkpoint will, and tries again after a failure.
    pub(in crate::storage::flusher) async fn run_retirement(&self) {
        loop {
            self.wake_retirement.notified().await;
            while !self.syncer.failed.is_cancelled() {
                let result = self.settle_inherited().await.and(self.retire_sealed().await);
                let task = format!("emptying the journal in {}", self.shared.room.name());
                self.shared.node.conditions.note_write(&task, &result);
                let Err(e) = result else { break };
                tracing::warn!("the journal cannot be emptied: {e}; trying again");
                self.env.sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// Ends the active pass, and returns whether any pass waits for its retirement.
    pub(in crate::storage::flusher) async fn seal(&self) -> bool {
        let _writer = self.writer.lock().await;
        self.passes().seal()
    }

    /// Seals the active pass for a checkpoint, unless the other file is not retired and cannot take over. Returns the sequence
    /// number of the last sealed pass.
    pub(in crate::storage::flusher) async fn rotate(&self) -> u64 {
        let _writer = self.writer.lock().await;
        let mut passes = self.passes();
        if passes.oldest_sealed().is_none() {
            passes.seal();
        }
        self.shared.queues.is_journal_full.store(false, Ordering::Relaxed);
        passes.live.iter().rfind(|pass| pass.is_sealed).map_or(0, |pass| pass.cursor.sequence)
    }

    /// Retires the passes up to this sequence number. After a failure, the background task does.
    pub(in crate::storage::flusher) async fn retire_through(&self, sequence: u64) {
        if self.retire_up_to(sequence).await.is_err() {
            self.retire_soon();
        }
    }

    /// Wakes the background task that retires sealed files.
    pub(in crate::storage::flusher) fn retire_soon(&self) {
        self.wake_retirement.notify_one();
    }

    /// Writes the buffered records of `partitions`. If the journal has entries for any of them, also retires
    /// all of this process's journal files. The caller must prevent new entries: the partitions must be
    /// offline or being truncated.
    ///
    /// # Errors
    /// The disk fails.
    pub(crate) async fn retire_entries_of(&self, partitions: &[PartitionId]) -> io::Result<()> {
        self.shared.buffer.drain(partitions).await?;
        if !partitions.iter().any(|partition| self.covers(*partition)) {
            return Ok(());
        }
        self.seal().await;
        self.retire_sealed().await.inspect_err(|_| self.retire_soon())
    }

    /// Removes all entries of these partitions from the journal, before their logs are truncated or replaced
    /// (JOURNAL-2).
    ///
    /// # Errors
    /// The disk fails or is full.
    pub(crate) async fn release(&self, partitions: &[PartitionId]) -> io::Result<()> {
        self.forget_inherited(partitions).await?;
        self.retire_entries_of(partitions).await
    }

    /// Removes the journal at a clean stop, when all logs are online and synced.
    ///
    /// # Errors
    /// The disk fails.
    pub(crate) async fn remove(&self) -> io::Result<()> {
        self.passes().settings = None;
        self.seal().await;
        self.retire_sealed().await?;
        self.forget_all_inherited().await?;
        let files = std::mem::take(&mut self.passes().files);
        if files.iter().any(Option::is_some) { self.remove_files().await } else { Ok(()) }
    }

    async fn retire_sealed(&self) -> io::Result<()> {
        self.retire_up_to(u64::MAX).await
    }

    async fn retire_up_to(&self, sequence: u64) -> io::Result<()> {
        while self.passes().oldest_sealed().is_some_and(|pass| pass.cursor.sequence <= sequence) {
            self.retire_step().await?;
        }
        Ok(())
    }

    /// Syncs the segments of some partitions of the oldest sealed pass, and retires it after the
    /// last.
    async fn retire_step(&self) -> io::Result<()> {
        let _retiring = self.retiring.lock().await;
        let Some(some) = self.next_to_sync() else { return Ok(()) };
        let mut segments = Vec::new();
        for (partition, end) in &some {
            let files = partition.journaled_files(*end)?;
            if files.is_empty() && !partition.is_offline() {
                continue;
            }
            segments.extend(files);
            planted!("buffer/is-left-out-of-retirement", continue;);
            self.shared.buffer.write_all_of(partition.id()).await?;
        }
        planted!("journal/retires-unsynced-segments", segments.clear(););
        self.sync_files(&segments).await?;
        let Some((file, cursor)) = self.note_synced(&some) else { return Ok(()) };
        if let Some(file) = file {
            self.disk.submit(&file, 0, &mut vec![cursor.format.header(!cursor.salt, 0)]).await?;
            self.sync_files(&[file]).await?;
        }
        // Many partitions take a while to drop, so that happens without the lock.
        let _retired = self.passes().live.pop_front();
        Ok(())
    }

    fn next_to_sync(&self) -> Option<Covered<E>> {
        let passes = self.passes();
        let pass = passes.oldest_sealed()?;
        let rest =
            pass.covered.range((pass.synced.1.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        Some(rest.take(SYNCED_AT_ONCE).map(|(_, covered)| covered.clone()).collect())
    }

    /// Advances the oldest pass. Returns its file and its cursor once all its partitions are synced.
    fn note_synced(&self, some: &Covered<E>) -> Option<(Option<Handle<E>>, Cursor)> {
        let mut passes = self.passes();
        let pass = passes.live.front_mut()?;
        pass.synced = (pass.synced.0 + some.len(), some.last().map(|(last, _)| last.id()).or(pass.synced.1));
        let cursor = (pass.synced.0 == pass.covered.len()).then_some(pass.cursor)?;
        invariant!(
            pass.is_sealed && pass.synced.1 == pass.covered.keys().next_back().copied(),
            "JOURNAL-1: pass {} is retired before the segments of all its partitions are synced",
            cursor.sequence
        );
        Some((passes.files[cursor.file].as_ref().map(|file| file.handle.clone()), cursor))
    }

    async fn sync_files(&self, files: &[Handle<E>]) -> io::Result<()> {
        if files.is_empty() {
            return Ok(());
        }
        self.syncer.sync_or_fail(files, &[]).await
    }
}
