//! Retires journal files: syncs the segments that a file covers, and then replaces its header.

use std::{io, ops::Bound, sync::Arc, time::Duration};

use ottla_core::{
    env::{Disk, Env},
    invariant, planted,
    types::{Offset, PartitionId},
};

use super::{Journal, passes::Cursor};
use crate::storage::{flusher::pace::Pace, partition::Partition};

/// The number of partitions whose segments are synced per round. Other segment syncs wait for at most one
/// such round.
const SYNCED_AT_ONCE: usize = 64;
/// The longest time over which a retirement is spread.
const RETIRED_WITHIN: Duration = Duration::from_secs(30);
/// A retirement should end before the next pass is this full.
const RETIRED_AT_FILL: f64 = 0.8;
/// The pause after a retirement that has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

type Handle<E> = <<E as Env>::Disk as Disk>::File;
type Covered<E> = Vec<(Arc<Partition<E>>, Offset)>;

impl<E: Env> Journal<E> {
    /// Retires files as they are sealed.
    pub(in crate::storage::flusher) async fn run_retirement(&self) {
        loop {
            self.wake_retirement.notified().await;
            while !self.syncer.failed.is_cancelled() {
                let result = self.settle_inherited().await.and(self.retire_paced().await);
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

    /// Seals the active pass and schedules its retirement, unless the other file is still being retired and
    /// cannot take over.
    pub(in crate::storage::flusher) async fn rotate(&self) {
        let _writer = self.writer.lock().await;
        let mut passes = self.passes();
        if passes.oldest_sealed().is_none() && passes.seal() {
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
        while self.passes().oldest_sealed().is_some() {
            self.retire_step(SYNCED_AT_ONCE).await?;
        }
        Ok(())
    }

    /// Retires the sealed files gradually. Each retirement is spread over half the time that its file took to
    /// fill, or less if the next file fills faster.
    async fn retire_paced(&self) -> io::Result<()> {
        while let Some((sequence, mut pace)) = self.plan_retirement() {
            while let Some(overdue) = self.overdue_partitions(sequence) {
                let count = match overdue {
                    0 => pace.next(&self.env, &self.syncer.foreground, SYNCED_AT_ONCE).await,
                    _ => overdue.min(SYNCED_AT_ONCE),
                };
                self.retire_step(count).await?;
            }
        }
        Ok(())
    }

    /// Returns the sequence number of the next pass to retire, and the pace for it.
    fn plan_retirement(&self) -> Option<(u64, Pace)> {
        let (passes, now) = (self.passes(), self.env.now());
        let pass = passes.oldest_sealed()?;
        // Extrapolate the fill time, because a checkpoint may have sealed the pass long before it was full.
        let within = (now.since(pass.began).div_f64(pass.fill().clamp(0.001, 1.0)) / 2).min(RETIRED_WITHIN);
        Some((pass.cursor.sequence, Pace::new(pass.covered.len(), within, now)))
    }

    /// Returns by how many partitions the retirement of this pass lags behind the next pass, or `None` once
    /// it is retired.
    fn overdue_partitions(&self, sequence: u64) -> Option<usize> {
        let passes = self.passes();
        let pass = passes.oldest_sealed().filter(|pass| pass.cursor.sequence == sequence)?;
        // The file is lost, so the records of this pass are not durable until their segments are synced.
        if passes.files[pass.cursor.file].is_none() {
            return Some(usize::MAX);
        }
        let fill = passes.live.get(1).map_or(0.0, |next| if next.is_sealed { 1.0 } else { next.fill() });
        Some(((pass.covered.len() as f64 * fill / RETIRED_AT_FILL) as usize).saturating_sub(pass.synced.0))
    }

    /// Syncs the segments of up to `count` partitions of the oldest sealed pass, and retires it after the
    /// last.
    async fn retire_step(&self, count: usize) -> io::Result<()> {
        let _retiring = self.retiring.lock().await;
        let Some(some) = self.next_to_sync(count) else { return Ok(()) };
        let mut segments = Vec::new();
        for (partition, end) in &some {
            segments.extend(partition.journaled_files(*end)?);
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

    fn next_to_sync(&self, count: usize) -> Option<Covered<E>> {
        let passes = self.passes();
        let pass = passes.oldest_sealed()?;
        let rest =
            pass.covered.range((pass.synced.1.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        Some(rest.take(count).map(|(_, covered)| covered.clone()).collect())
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
