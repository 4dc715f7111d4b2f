//! Writes a directory's checkpoint files: recovery points, log states, log start offsets, high watermarks and compacted
//! offsets.
//!
//! A log gets its first checkpoint a second after its first records. The [`schedule`](super::schedule) has the later ones. While
//! producers use the disk, both kinds are [paced](super::pace).

use std::{
    collections::BTreeSet,
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use ottla_core::{
    env::{
        Disk, Env, OpenMode,
        disk::{finish_replacement, replace_file},
    },
    limits::CHECKPOINT_PARTITIONS,
    log::{
        checkpoint::{self, Offsets},
        state::{self, LOG_STATES_FILE, LogStates},
    },
    types::{Offset, PartitionIndex},
};
use parking_lot::{Mutex, MutexGuard};

use super::{Flusher, Inherited, pace::Pace};
use crate::storage::{
    original,
    partition::{
        Partition,
        checkpoints::{Depth, WRITEBACK_BYTES},
    },
};

/// The delay between a log's first records and its first checkpoint.
const FIRST_CHECKPOINT_DELAY: Duration = Duration::from_secs(1);
/// The maximum time over which a round of first checkpoints is spread.
const FIRST_CHECKPOINT_SPREAD_MAX: Duration = Duration::from_secs(30);
/// The pause after a first checkpoint or a high watermark checkpoint, as a multiple of the time that it took.
const DISK_SHARE: u32 = 10;
/// The pause between two pieces of the states' file. It is short, because truncations wait for the write.
const STATES_PAUSE: Duration = Duration::from_millis(5);
/// The number of partitions per checkpoint round during a file descriptor shortage. It is small because
/// appends need descriptors too.
const PARTITIONS_WHEN_SHORT: usize = 4;

/// The state of a directory's checkpoint files.
pub(super) struct Checkpoints<E: Env> {
    /// The number of times a rewrite of all files has started.
    rewrites: AtomicU64,
    /// The sequence number of the latest durable rewrite.
    rewritten: AtomicU64,
    /// Offsets from an earlier process's checkpoints, for partitions that were not opened yet.
    inherited: Mutex<Inherited>,
    /// The compacted offsets in the file; `None` before they are first written.
    compacted: Mutex<Option<Offsets>>,
    /// The partitions that a paced checkpoint has yet to cover. Any other checkpoint takes them over.
    uncovered: Mutex<Vec<Arc<Partition<E>>>>,
}

impl<E: Env> Checkpoints<E> {
    pub(super) fn new() -> Checkpoints<E> {
        let (inherited, compacted, uncovered) = Default::default();
        Checkpoints { rewrites: 0.into(), rewritten: 0.into(), inherited, compacted, uncovered }
    }

    pub(super) fn inherited(&self) -> MutexGuard<'_, Inherited> {
        self.inherited.lock()
    }

    pub(super) fn set_uncovered(&self, partitions: &[Arc<Partition<E>>]) {
        *self.uncovered.lock() = partitions.to_vec();
    }

    pub(super) fn has_uncovered(&self) -> bool {
        !self.uncovered.lock().is_empty()
    }

    pub(super) fn take_uncovered(&self, count: usize) -> Vec<Arc<Partition<E>>> {
        let mut uncovered = self.uncovered.lock();
        let kept = uncovered.len().saturating_sub(count);
        uncovered.split_off(kept)
    }
}

impl<E: Env> Flusher<E> {
    /// Removes the inherited checkpoint entries of these partitions, so that new partitions can reuse their
    /// names. Returns whether the removal is durable.
    pub(crate) async fn forget(&self, gone: &[(String, PartitionIndex)]) -> bool {
        self.evidence.forget(gone);
        let mut is_named = false;
        for offsets in self.checkpoints.inherited().values_mut() {
            for partition in gone {
                is_named |= offsets.remove(partition).is_some();
            }
        }
        !is_named || self.rewrite(self.rewrites()).await
    }

    /// Adds entries to future checkpoints for a partition that is about to move to this directory. An offset
    /// of 0 removes the entry.
    pub(crate) fn set_incoming_entries(
        &self,
        partition: &(String, PartitionIndex),
        lines: [(&'static str, Offset); 4],
    ) {
        self.shared.log_states.withdraw(partition);
        let mut inherited = self.checkpoints.inherited();
        for (file, offset) in lines {
            let offsets = inherited.entry(file).or_default();
            offsets.remove(partition);
            offsets.extend((offset != Offset(0)).then(|| (partition.clone(), offset)));
        }
    }

    /// Drops the inherited checkpoint entries, which are obsolete once all partitions have been opened.
    pub(crate) fn opened_all(&self) {
        self.checkpoints.inherited().clear();
        self.count_partitions();
    }

    fn count_partitions(&self) {
        let count = self.all().map_or(0, |all| all.len());
        self.shared.node.descriptors.count(self.shared.dir, |_| count);
    }

    /// Checkpoints each log's recovery point soon after its first append. Without that entry, a log whose
    /// files are missing at the next startup would be mistaken for a new one. A partition that leaves the
    /// list of unsynced partitions is queued here too, to have that list rewritten.
    pub(crate) async fn run_first_checkpoints(self: Arc<Self>) {
        let mut has_files = false;
        loop {
            self.shared.queues.wake_young.notified().await;
            // Wait, so that one checkpoint covers all logs that get their first records at about the same
            // time.
            self.env.sleep(FIRST_CHECKPOINT_DELAY).await;
            let young = self.shared.queues.awaiting_first_checkpoint.take();
            let started = self.env.now();
            let mut pace = Pace::new(young.len(), FIRST_CHECKPOINT_SPREAD_MAX, started);
            let used = || self.env.now().since(started).div_duration_f64(2 * FIRST_CHECKPOINT_SPREAD_MAX);
            let (mut rest, mut worked) = (&young[..], Duration::ZERO);
            if pace.duration() > FIRST_CHECKPOINT_DELAY {
                // Until the recovery points are written, the high watermarks show that the logs have records.
                self.checkpoint_high_watermarks().await;
            }
            while !rest.is_empty() {
                let count = pace.next(&self.env, &self.shared.foreground, CHECKPOINT_PARTITIONS, used).await;
                let some;
                (some, rest) = rest.split_at(count.min(rest.len()));
                let (_turn, began) = (self.checkpoint_lock.lock().await, self.env.now());
                // After a failure, the partitions are queued again.
                if self.sync_for_checkpoint(some, Depth::Full).await && rest.is_empty() {
                    let _ = self.write_recovery_points().await;
                    // If either file is missing, startup treats it as lost and checks every log before
                    // serving.
                    has_files = has_files
                        || self.write_starts().await.is_ok() && self.write_high_watermarks().await.is_ok();
                }
                worked += self.env.now().since(began);
            }
            young.iter().for_each(|partition| partition.syncs().end_first_checkpoint());
            self.note_unsynced().await;
            // Leave disk bandwidth for other work.
            self.env.sleep(DISK_SHARE * worked).await;
        }
    }

    /// Syncs `partitions` and checkpoints their recovery points. Returns whether the checkpoint is durable.
    ///
    /// A partition that could not open or write its files keeps its earlier recovery point. A caller that
    /// depends on an offset must therefore ask [`Partition::checkpoint_state`] whether it is covered.
    pub(crate) async fn checkpoint_some(&self, partitions: &[Arc<Partition<E>>]) -> bool {
        let _turn = self.checkpoint_lock.lock().await;
        self.sync_for_checkpoint(partitions, Depth::Full).await && self.write_recovery_points().await.is_ok()
    }

    /// Periodically checkpoints the high watermarks while they advance. After a crash, a partition can serve
    /// records up to the checkpointed offset even before enough replicas are back in sync.
    pub(crate) async fn run_high_watermarks(self: Arc<Self>, interval: Duration) {
        loop {
            self.shared.queues.wake_risen.notified().await;
            self.env.sleep(interval).await;
            self.shared.queues.has_high_watermark_advanced.store(false, Ordering::Relaxed);
            let began = self.env.now();
            self.checkpoint_high_watermarks().await;
            self.env.sleep(DISK_SHARE * self.env.now().since(began)).await;
        }
    }

    /// Checkpoints the high watermarks. If the write fails, the next checkpoint includes them.
    pub(crate) async fn checkpoint_high_watermarks(&self) {
        let _turn = self.checkpoint_lock.lock().await;
        let _ = self.write_high_watermarks().await;
        self.renew_original().await;
    }

    async fn renew_original(&self) {
        let _under_way = self.syncer.pending.begin(0, 0);
        let _ = original::renew(&self.disk).await;
    }

    /// Syncs all written records and their indexes, and checkpoints the new recovery points. The result is
    /// that of [`Flusher::checkpoint_some`].
    pub(crate) async fn checkpoint(&self) -> bool {
        let _turn = self.checkpoint_lock.lock().await;
        let touched = self.take_touched(Depth::Full);
        // Once the checkpoint has synced the logs, retiring the journal needs no further segment syncs.
        let has_journal = self.journal.seal().await;
        let is_covered = self.sync_for_checkpoint(&touched, Depth::Full).await;
        if has_journal {
            self.journal.retire_soon();
        }
        let is_written = is_covered && self.write_all_files().await;
        if is_written {
            touched.iter().for_each(|p| p.syncs().drop_snapshots());
        }
        is_written
    }

    /// Begins a checkpoint, and returns the partitions that it has to cover.
    pub(super) fn take_touched(&self, depth: Depth) -> Vec<Arc<Partition<E>>> {
        self.all().iter().flatten().for_each(|partition| partition.syncs().age_state(depth));
        self.shared.queues.bytes_since_checkpoint.store(0, Ordering::Relaxed);
        self.count_partitions();
        let (mut touched, mut seen) = (self.checkpoints.take_uncovered(usize::MAX), BTreeSet::new());
        touched.extend(self.shared.queues.touched.take());
        // A partition that was checkpointed individually may have been queued more than once.
        touched.retain(|partition| seen.insert(Arc::as_ptr(partition).addr()));
        touched
    }

    /// Ends a checkpoint, and returns whether its recovery points are durable.
    pub(super) async fn write_all_files(&self) -> bool {
        let written = self.write_checkpoints().await;
        // If this write fails, recovery reads more.
        if let Ok(points) = self.recovery_points() {
            let _ = self.write_states(&points, true).await;
        }
        // If this write fails, the next checkpoint includes the high watermarks.
        let _ = self.write_high_watermarks().await;
        self.note_unsynced().await;
        self.renew_original().await;
        written.is_ok()
    }

    /// Syncs the records and indexes of `partitions`, and returns whether the syncs succeeded. Works in
    /// rounds, to limit the number of open files and to let producers' syncs run in between.
    pub(super) async fn sync_for_checkpoint(&self, partitions: &[Arc<Partition<E>>], depth: Depth) -> bool {
        // Probe the disk first. Indexes are written under the partition locks, so a hung disk would block the
        // serving threads too.
        let mut are_synced = self.shared.writes.is_none() || partitions.is_empty() || self.probe().await;
        let at_once = if self.shared.is_short() { PARTITIONS_WHEN_SHORT } else { CHECKPOINT_PARTITIONS };
        for some in partitions.chunks(at_once) {
            let mut left = some.to_vec();
            while !left.is_empty() {
                let ordering = self.ordering.lock().await;
                let sets: Vec<_> = left.iter().map(|p| p.syncs().checkpoint_set(depth)).collect();
                let has_more: Vec<bool> =
                    sets.iter().map(|set| set.as_ref().is_some_and(|set| set.is_partial)).collect();
                let is_synced = self.sync(&left, sets, ordering).await;
                are_synced &= is_synced;
                let mut has_more = has_more.into_iter();
                left.retain(|_| has_more.next() == Some(true) && is_synced);
            }
        }
        are_synced
    }

    /// Returns the number of rewrites started so far, to be passed to [`rewrite`](Flusher::rewrite).
    pub(crate) fn rewrites(&self) -> u64 {
        self.checkpoints.rewrites.load(Ordering::Relaxed)
    }

    /// Rewrites all checkpoint files without the partitions that no longer exist, and returns whether the
    /// files are durable. Does nothing if a rewrite with a sequence number above `since` has already
    /// succeeded.
    pub(crate) async fn rewrite(&self, since: u64) -> bool {
        let _turn = self.checkpoint_lock.lock().await;
        if since < self.checkpoints.rewritten.load(Ordering::Relaxed) {
            return true;
        }
        let this = self.checkpoints.rewrites.fetch_add(1, Ordering::Relaxed) + 1;
        let is_written = self.write_checkpoints().await.is_ok() && self.write_high_watermarks().await.is_ok();
        if is_written {
            self.checkpoints.rewritten.store(this, Ordering::Relaxed);
        }
        is_written
    }

    /// Checkpoints the log start offsets and returns whether they are durable.
    ///
    /// If a log starts past its checkpointed recovery point, the recovery point is advanced first. A log that
    /// could not be synced keeps its old checkpointed start offset. A small log that is about to lose its
    /// segment gets its first producer snapshot.
    pub(crate) async fn checkpoint_starts(&self) -> bool {
        let _turn = self.checkpoint_lock.lock().await;
        let mut beyond = self.all().unwrap_or_default();
        beyond.retain(|partition| {
            let state = partition.checkpoint_state();
            state.starts_beyond_checkpoint() || state.needs_snapshot
        });
        let are_covered = beyond.is_empty()
            || self.sync_for_checkpoint(&beyond, Depth::Full).await
                && self.write_recovery_points().await.is_ok();
        are_covered && self.write_starts().await.is_ok()
    }

    async fn write_starts(&self) -> io::Result<()> {
        let all = self.all().unwrap_or_default().into_iter();
        let starts: Vec<_> = all.map(|p| (p.checkpoint_state().start_to_store(), p)).collect();
        self.write_checkpoint(checkpoint::LOG_START_FILE, |p| p.checkpoint_state().start_to_store()).await?;
        starts
            .iter()
            .for_each(|(start, partition)| partition.note_checkpointed(|stored| stored.log_start = *start));
        Ok(())
    }

    async fn write_recovery_points(&self) -> io::Result<()> {
        let all = self.all().unwrap_or_default().into_iter();
        let points: Vec<_> = all.map(|p| (p.checkpoint_state().recovery_point, p)).collect();
        let offsets = self.recovery_points()?;
        self.write_states(&offsets, false).await?;
        self.write_offsets(checkpoint::RECOVERY_POINT_FILE, &offsets).await?;
        points.iter().for_each(|(point, partition)| {
            partition.note_checkpointed(|stored| stored.recovery_point = *point)
        });
        Ok(())
    }

    fn recovery_points(&self) -> io::Result<Offsets> {
        self.checkpointed(checkpoint::RECOVERY_POINT_FILE, |p| p.checkpoint_state().recovery_point)
    }

    /// Writes the states of the logs, if the recovery `points` need that or the file `should_be_current`.
    async fn write_states(&self, points: &Offsets, should_be_current: bool) -> io::Result<()> {
        let Some((states, rewrite)) = self.shared.log_states.before_storing(points, should_be_current) else {
            return Ok(());
        };
        self.write_file(LOG_STATES_FILE, self.replace_states(states)).await.map(|()| rewrite.done())
    }

    /// The file can have megabytes, so it is written in pieces.
    async fn replace_states(&self, states: LogStates) -> io::Result<()> {
        let (mut rest, mut at) = (Bytes::from(state::to_file(states)), 0);
        let file = self.disk.open(&format!("{LOG_STATES_FILE}.tmp"), OpenMode::Truncate)?;
        while !rest.is_empty() {
            let piece = rest.split_to(rest.len().min(WRITEBACK_BYTES as usize));
            let len = piece.len() as u64;
            self.disk.submit(&file, at, &mut vec![piece]).await?;
            if !rest.is_empty() && self.shared.foreground.is_busy() {
                self.write_back(file.clone(), at, len).await;
                self.env.sleep(STATES_PAUSE).await;
            }
            at += len;
        }
        finish_replacement(&self.disk, LOG_STATES_FILE, file).await
    }

    /// Checkpoints the compacted offsets, recovery points and log start offsets. The compacted offsets are
    /// included so that records appended after a truncation or reset do not count as compacted.
    pub(super) async fn write_checkpoints(&self) -> io::Result<()> {
        self.write_compacted().await?;
        self.write_recovery_points().await?;
        self.write_starts().await
    }

    /// Checkpoints the offsets up to which the logs are compacted.
    pub(crate) async fn checkpoint_compacted(&self) {
        let _turn = self.checkpoint_lock.lock().await;
        // If this write fails, the next checkpoint includes the offsets.
        let _ = self.write_compacted().await;
    }

    async fn write_compacted(&self) -> io::Result<()> {
        let marks = self.checkpointed(checkpoint::COMPACTED_FILE, |p| p.checkpoint_state().compacted_to)?;
        if self.checkpoints.compacted.lock().as_ref() == Some(&marks) {
            return Ok(());
        }
        self.write_offsets(checkpoint::COMPACTED_FILE, &marks).await?;
        *self.checkpoints.compacted.lock() = Some(marks);
        Ok(())
    }

    pub(super) async fn write_high_watermarks(&self) -> io::Result<()> {
        let offset = |partition: &Partition<E>| {
            let held = self.evidence.high_watermark(partition.topic.as_str(), partition.index);
            partition.durable_high_watermark().max(held)
        };
        self.write_checkpoint(checkpoint::HIGH_WATERMARK_FILE, offset).await
    }

    async fn write_checkpoint(
        &self,
        file: &'static str,
        offset: impl Fn(&Partition<E>) -> Offset,
    ) -> io::Result<()> {
        let offsets = self.checkpointed(file, offset)?;
        self.write_offsets(file, &offsets).await
    }

    /// Returns the entries to write to the checkpoint `file`.
    fn checkpointed(
        &self,
        file: &'static str,
        offset: impl Fn(&Partition<E>) -> Offset,
    ) -> io::Result<Offsets> {
        let mut offsets = self.checkpoints.inherited().get(file).cloned().unwrap_or_default();
        // Once the broker has stopped, its partitions' offsets are unavailable, so leave the file unchanged.
        let all = self.all().ok_or_else(|| io::Error::other("the broker has stopped"))?;
        for partition in all {
            let key = || partition.checkpoint_key();
            match offset(&partition) {
                Offset(0) if offsets.is_empty() => None,
                Offset(0) => offsets.remove(&key()),
                at => offsets.insert(key(), at),
            };
        }
        Ok(offsets)
    }

    async fn write_offsets(&self, file: &'static str, offsets: &Offsets) -> io::Result<()> {
        self.write_file(file, replace_file(&self.disk, file, checkpoint::print(offsets).into())).await
    }

    /// Awaits the `write` of a checkpoint file, and reports its failure.
    async fn write_file(&self, file: &str, write: impl Future<Output = io::Result<()>>) -> io::Result<()> {
        let _under_way = self.syncer.pending.begin(0, 0);
        let written = write.await;
        if let Err(e) = &written {
            tracing::error!(name: "write-file", "writing {file} failed: {e}");
        }
        let task = format!("writing {file} in {}", self.shared.room.name());
        self.shared.node.conditions.note_write(&task, &written);
        written
    }
}
