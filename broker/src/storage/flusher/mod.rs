//! One flusher per log directory: syncs what waits, all of it in one round, without a timer. Rounds with many partitions go
//! through the [`journal`].

mod checkpoints;
mod evidence;
mod journal;
mod local_start;
mod pace;
mod writeback;

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use ottla_core::{
    env::{
        Disk, Env, OpenMode,
        disk::{Trouble, parent, replace_file},
        until,
    },
    errors::ErrorCode,
    log::{
        SyncSet,
        checkpoint::{HIGH_WATERMARK_FILE, Offsets},
        journal::Format,
        unsynced::{UNSYNCED_FILE, Unsynced, cache_id},
    },
    planted,
    types::{LeaderEpoch, Mono, Offset, PartitionId, Uuid},
};
use tokio_util::sync::CancellationToken;

use self::{checkpoints::Checkpoints, evidence::Evidence, journal::Journal, pace::Foreground};
use crate::{
    common::NO_PANIC,
    storage::{
        partition::{Partition, shared::Shared},
        pending_syncs::PendingSyncs,
        sync_state::SyncState,
    },
};

/// The pause before files are opened again for which there was no descriptor.
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(10);

/// The file that [`Flusher::probe`] writes.
pub(crate) const PROBE_FILE: &str = ".ottla-probe";

/// Gives the partitions of a directory; `None` once its broker no longer exists.
type Registry<E> = Arc<dyn Fn() -> Option<Vec<Arc<Partition<E>>>> + Send + Sync>;

/// The offsets in the directory's checkpoints, by file.
pub(crate) type Inherited = BTreeMap<&'static str, Offsets>;

/// The flusher of one directory.
pub(crate) struct Flusher<E: Env> {
    env: E,
    disk: E::Disk,
    sync_state: SyncState<E::Disk>,
    /// The state that the directory's partitions share with it.
    pub(crate) shared: Arc<Shared<E>>,
    /// One checkpoint or cut at a time: two would replace one file.
    turn: tokio::sync::Mutex<()>,
    /// Held from the choice of a sync's files until the disk has it. A later set leaves out what an earlier one has, such as a
    /// directory, and so must not overtake it.
    ordering: tokio::sync::Mutex<()>,
    foreground: Foreground,
    checkpoints: Checkpoints<E>,
    registry: Mutex<Option<Registry<E>>>,
    unsynced: tokio::sync::Mutex<Noted>,
    evidence: Evidence,
    pending: PendingSyncs<E>,
    journal: Journal<E>,
    /// A sync has failed: no later sync proves anything until the process starts again.
    pub(crate) failed: CancellationToken,
}

/// The partitions that acknowledge records before a sync covers them.
#[derive(Default)]
struct Noted {
    /// The content of the file.
    written: Unsynced,
    /// The notes of an earlier process, kept until the controller knows which copies they make doubtful.
    inherited: Unsynced,
}

/// Closes the queues when the flusher ends.
struct End<E: Env>(Arc<Flusher<E>>);

impl<E: Env> Drop for End<E> {
    fn drop(&mut self) {
        self.0.shared.queues.close();
    }
}

impl<E: Env> Flusher<E> {
    /// A flusher for `disk`; it works once [`Flusher::run`] is spawned.
    pub(crate) fn new(
        env: E,
        disk: E::Disk,
        sync_state: SyncState<E::Disk>,
        shared: Arc<Shared<E>>,
    ) -> Arc<Flusher<E>> {
        Arc::new(Flusher {
            pending: PendingSyncs::new(env.clone()),
            journal: Journal::new(),
            shared,
            env,
            disk,
            sync_state,
            turn: tokio::sync::Mutex::new(()),
            ordering: tokio::sync::Mutex::new(()),
            foreground: Foreground::default(),
            checkpoints: Checkpoints::new(),
            registry: Mutex::new(None),
            unsynced: tokio::sync::Mutex::default(),
            evidence: Evidence::default(),
            failed: CancellationToken::new(),
        })
    }

    /// From now on `all` are the partitions of the directory, beside those of which only its checkpoints and its note of
    /// what is unsynced speak.
    pub(crate) fn register(
        &self,
        inherited: Inherited,
        unsynced: Unsynced,
        all: impl Fn() -> Option<Vec<Arc<Partition<E>>>> + Send + Sync + 'static,
    ) {
        self.evidence.hold(inherited.get(HIGH_WATERMARK_FILE).cloned().unwrap_or_default());
        *self.checkpoints.inherited() = inherited;
        let noted = self.unsynced.try_lock();
        *noted.expect("it does not run yet") = Noted { written: unsynced.clone(), inherited: unsynced };
        *self.registry.lock().expect(NO_PANIC) = Some(Arc::new(all));
    }

    /// For how long a sync or a write is overdue: a volume behind a network can hang without an error.
    pub(crate) fn overdue(&self) -> Duration {
        let of_syncs = self.pending.overdue().min(self.disk.since_last_sync().unwrap_or(Duration::MAX));
        of_syncs.max(self.shared.writes.as_ref().map_or(Duration::ZERO, PendingSyncs::overdue))
    }

    /// Writes and syncs a file, and returns whether the disk works. A full one does.
    pub(crate) async fn probe(&self) -> bool {
        let _under_way = self.pending.begin(0, 0);
        let written = async {
            let file = self.disk.open(PROBE_FILE, OpenMode::Create)?;
            self.disk.submit(&file, 0, &mut vec![Bytes::from_static(b"\n")]).await.map(|()| file)
        };
        match written.await {
            Ok(file) => self.sync_or_fail(&[file], &[]).await.is_ok(),
            Err(e) if matches!(Trouble::of(&e), Trouble::Full | Trouble::Exhausted) => {
                self.sync_or_fail(&[], &[]).await.is_ok()
            }
            Err(e) => {
                self.sync_failed(&[], &e);
                false
            }
        }
    }

    /// Times a sync, unless one is under way. A directory that is out of the write path may have no others.
    pub(crate) async fn time_probe(&self) {
        if !self.pending.is_idle() {
            return;
        }
        let began = self.env.now();
        let _under_way = self.pending.begin(0, 0);
        // A write that is only a measurement is no reason to take the directory offline.
        let Ok(file) = self.disk.open(PROBE_FILE, OpenMode::Create) else { return };
        let is_written = self.disk.submit(&file, 0, &mut vec![Bytes::from_static(b"\n")]).await.is_ok();
        if is_written && self.sync_or_fail(&[file], &[]).await.is_ok() {
            self.shared.sync_times.observe(self.env.now().since(began), 0, 1);
        }
    }

    /// Syncs files and directories that no partition is waiting for.
    ///
    /// # Errors
    /// The sync fails, and the disk counts as failed from now on.
    pub(crate) async fn sync_or_fail(
        &self,
        files: &[<E::Disk as Disk>::File],
        dirs: &[&str],
    ) -> io::Result<()> {
        let _under_way = self.pending.begin(0, files.len() + dirs.len());
        self.sync_state.sync(files, dirs).await.inspect_err(|e| self.sync_failed(&[], e))
    }

    /// Lets checkpoints replace the [`evidence`] of lost records. The controller must know the suspect replicas by now.
    pub(crate) fn release_evidence(&self) {
        self.evidence.release();
    }

    /// The controller knows which partitions are in doubt: what was noted by earlier processes says nothing more.
    pub(crate) async fn settled_doubts(&self) {
        let inherited = std::mem::take(&mut self.unsynced.lock().await.inherited);
        // Otherwise the next crash would make replicas suspect again that have caught up by then.
        if inherited != Unsynced::default() {
            self.note_unsynced().await;
        }
    }

    /// Makes every start regard these replicas as suspect, until the controller knows of them.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub(crate) async fn note_suspects(&self, partitions: &[PartitionId]) -> io::Result<()> {
        let mut noted = self.unsynced.lock().await;
        // No page cache has this id.
        partitions.iter().for_each(|partition| noted.inherited.insert(*partition, Uuid([0xff; 16])));
        replace_file(&self.disk, UNSYNCED_FILE, noted.inherited.to_file().into()).await?;
        noted.written = noted.inherited.clone();
        Ok(())
    }

    /// Notes, durably, which partitions acknowledge what no sync has covered; from then on they may.
    async fn note_unsynced(&self) {
        if self.evidence.is_held() {
            return;
        }
        let mut noted = self.unsynced.lock().await;
        let Some(all) = self.all() else { return };
        let (mut unsynced, mut others) = (noted.inherited.clone(), Vec::new());
        for partition in all.into_iter().filter(|p| p.is_unsynced()) {
            unsynced.insert(partition.id(), cache_id(&self.env, &self.disk));
            others.push(partition);
        }
        if unsynced != noted.written {
            let _under_way = self.pending.begin(0, 0);
            if let Err(e) = replace_file(&self.disk, UNSYNCED_FILE, unsynced.to_file().into()).await {
                tracing::error!(
                    name: "write-file",
                    "writing {UNSYNCED_FILE} failed: {e}; syncing all writes until it succeeds"
                );
                return;
            }
            noted.written = unsynced;
        }
        others.iter().for_each(|partition| partition.set_listed_unsynced());
    }

    fn all(&self) -> Option<Vec<Arc<Partition<E>>>> {
        let registry = self.registry.lock().expect(NO_PANIC).clone();
        registry.and_then(|all| all())
    }

    /// Cuts a partition's log at `to`, or begins it from scratch there, in the steps that `core::log::truncate` names.
    ///
    /// # Errors
    /// The partition does not follow in `epoch`, or the disk fails.
    pub(crate) async fn truncate(
        &self,
        partition: &Arc<Partition<E>>,
        epoch: LeaderEpoch,
        to: Offset,
        reset: bool,
    ) -> Result<(), ErrorCode> {
        let _turn = self.turn.lock().await;
        let to = partition.truncation_target(to);
        let must_write = partition.begin_truncation(epoch, to, reset)?;
        self.env.remark(format_args!(
            "{}-{}: truncates its log to offset {to}",
            partition.topic, partition.index
        ));
        let result = self.run_truncation(partition, epoch, to, reset, must_write).await;
        partition.end_truncation();
        result
    }

    /// Passes on the result of writing a checkpoint. A broker that has stopped writes none, which is no fault of its disk.
    fn unless_stopped(&self, written: std::io::Result<()>) -> Result<std::io::Result<()>, ErrorCode> {
        if written.is_err() && self.all().is_none() {
            Err(ErrorCode::NotLeaderOrFollower)
        } else {
            Ok(written)
        }
    }

    async fn run_truncation(
        &self,
        partition: &Arc<Partition<E>>,
        epoch: LeaderEpoch,
        to: Offset,
        reset: bool,
        must_write: bool,
    ) -> Result<(), ErrorCode> {
        let released = Some(partition.id());
        planted!("journal/outlives-truncation", let _ = self.shared.buffer.drain(released.as_slice()).await;);
        planted!("journal/outlives-truncation": released = None);
        if let Err(e) = self.release_journal(released.as_slice()).await {
            let (topic, index) = (&partition.topic, partition.index);
            tracing::warn!(
                "{topic}-{index} is not truncated yet, because the journal cannot be emptied: {e}"
            );
            return Err(ErrorCode::KafkaStorageError);
        }
        if partition.uncommit(to, reset) {
            partition.may_truncate_committed(self.unless_stopped(self.write_high_watermarks().await)?)?;
        }
        if must_write {
            partition.may_truncate(self.unless_stopped(self.write_checkpoints().await)?)?;
        }
        self.env.race("a truncation is prepared, and not done").await;
        let start = partition.checkpoint_state().log_start;
        let had_local_start = partition.has_local_start();
        let set = partition.truncate(epoch, to, reset, self.env.wall())?;
        let is_synced = self.sync_one(partition, set).await;
        if is_synced && had_local_start && !partition.has_local_start() {
            self.remove_local_start(partition).await?;
        }
        // Records that come below the old start must not count as removed after a crash.
        let is_below = partition.checkpoint_state().log_start < start;
        let is_told = !is_below || self.write_checkpoints().await.is_ok();
        if is_synced && is_told { Ok(()) } else { Err(ErrorCode::KafkaStorageError) }
    }

    /// Queues partitions whose records have waited for a sync as long as `flush.ms` lets them.
    pub(crate) async fn run_aging(self: Arc<Self>) {
        let mut waiting: Vec<(Mono, Arc<Partition<E>>)> = Vec::new();
        loop {
            let woken = self.shared.queues.wake_aging.notified();
            match waiting.iter().map(|(due, _)| *due).min() {
                Some(due) => _ = until(self.env.sleep_until(due), woken).await,
                None => woken.await,
            }
            waiting.extend(self.shared.queues.aging.take());
            let now = self.env.now();
            waiting.extract_if(.., |(due, _)| *due <= now).for_each(|(_, partition)| partition.has_aged());
        }
    }

    /// Syncs what was opened.
    ///
    /// # Errors
    /// The disk fails.
    pub(crate) async fn sync_opened(
        &self,
        files: &[<E::Disk as Disk>::File],
        dirs: &[&str],
    ) -> io::Result<()> {
        let _under_way = self.pending.begin(0, files.len() + dirs.len());
        self.sync_state.sync(files, dirs).await
    }

    /// Notes that the recovered records are durable: the page cache can be trusted from now on.
    pub(crate) async fn believe_cache(&self) -> io::Result<()> {
        self.sync_state.believe().await
    }

    /// Syncs for as long as the node lives, which may end before the first turn.
    pub(crate) fn run(self: Arc<Self>) -> impl Future<Output = ()> + Send {
        let end = End(self);
        async move {
            let flusher = &end.0;
            // Neither loop ends.
            until(flusher.run_bypass(), flusher.flush()).await;
        }
    }

    /// Writes the buffer and retires journal files for as long as the node lives.
    pub(crate) async fn run_background(self: Arc<Self>) {
        until(self.run_writeback(), self.run_retirement()).await;
    }

    async fn flush(&self) {
        loop {
            let round = self.shared.queues.dirty.take();
            if round.is_empty() {
                self.shared.queues.wake.notified().await;
                continue;
            }
            self.foreground.note(self.env.now());
            let format = self.journal_for(round.len());
            // Only a journal with parity may have the only copy of records while the machine runs.
            self.shared
                .buffer
                .set_open(format == Some(Format::Parity) && self.shared.buffer.space.is_held(self.env.now()));
            if format.is_some() {
                self.journal_round(round).await;
            } else {
                self.sync_round(&round).await;
            }
        }
    }

    /// Syncs the segments of these partitions.
    async fn sync_round(&self, round: &[Arc<Partition<E>>]) {
        // A checkpoint that hangs holds the lock.
        let _under_way = self.pending.begin(0, 0);
        let ordering = self.ordering.lock().await;
        let sets: Vec<_> = round.iter().map(|p| p.sync_set()).collect();
        let is_synced = self.sync(round, sets, ordering).await;
        if is_synced && round.iter().any(|p| p.awaits_unsynced_listing()) {
            self.note_unsynced().await;
        }
        if self.shared.queues.is_exhausted.swap(false, Ordering::Relaxed) {
            self.env.sleep(EXHAUSTED_PAUSE).await;
        }
    }

    /// Syncs a log that was just truncated or restarted.
    async fn sync_one(&self, partition: &Arc<Partition<E>>, set: SyncSet<E::Disk>) -> bool {
        self.sync(std::slice::from_ref(partition), vec![Some(set)], self.ordering.lock().await).await
    }

    /// Writes what the partitions have buffered (BUFFER-1). Returns the indexes of those for which that has failed.
    async fn write_buffered(&self, partitions: &[Arc<Partition<E>>]) -> Vec<usize> {
        let (_under_way, mut failed) =
            (self.shared.writes.as_ref().map(|writes| writes.begin(0, 0)), Vec::new());
        planted!("buffer/is-left-out-of-syncs", return failed;);
        for (at, partition) in partitions.iter().enumerate() {
            failed.extend(self.shared.buffer.write_all_of(partition.id()).await.is_err().then_some(at));
        }
        failed
    }

    /// Syncs the sets of partitions in one round and tells each; a failed sync is final for all of them.
    async fn sync(
        &self,
        partitions: &[Arc<Partition<E>>],
        mut sets: Vec<Option<SyncSet<E::Disk>>>,
        ordering: tokio::sync::MutexGuard<'_, ()>,
    ) -> bool {
        let unwritten = self.write_buffered(partitions).await;
        let found = || sets.iter().flatten();
        let files: Vec<_> = found().flat_map(|s| s.files.iter().cloned()).collect();
        let mut dirs: Vec<&str> = found().flat_map(|s| s.dirs.iter().map(String::as_str)).collect();
        dirs.sort_unstable();
        dirs.dedup();
        planted!("flusher/syncs-no-directories", dirs.clear(););
        let bytes = found().map(|set| set.bytes).sum();
        let under_way = self.pending.begin(bytes, files.len() + dirs.len());
        let began = self.env.now();
        let mut result = {
            let sync = self.sync_state.begin_sync(&files, &dirs);
            drop(ordering);
            sync.await
        };
        self.shared.sync_times.observe(self.env.now().since(began), bytes, files.len() + dirs.len());
        drop(under_way);
        planted!("flusher/believes-failed-syncs", result = Ok(()););
        let renames: Vec<_> = found().flat_map(|s| &s.renames).collect();
        if result.is_ok() && !renames.is_empty() {
            result = self.rename(&renames).await;
        }
        self.env.race("synced, and not told").await;
        // A producer that is answered may write again at once: each set gives its descriptors back with its answer.
        drop(files);
        if let Err(e) = &result {
            self.sync_failed(partitions, e);
            return false;
        }
        // Like a partition that could not open its files, these are not told, and stay queued.
        unwritten.into_iter().for_each(|at| sets[at] = None);
        for (partition, set) in partitions.iter().zip(sets) {
            if let Some(set) = set {
                partition.synced(&set);
            }
        }
        true
    }

    /// Takes the partitions that waited for a failed sync offline, and marks the disk as failed.
    fn sync_failed(&self, partitions: &[Arc<Partition<E>>], e: &io::Error) {
        partitions.iter().for_each(|partition| partition.fail(&format!("syncing failed: {e}")));
        tracing::error!(name: "sync", "syncing failed: {e}; {} partitions are offline", partitions.len());
        self.failed.cancel();
    }

    /// Gives files their names, now that their contents are durable.
    async fn rename(&self, renames: &[&(String, String)]) -> io::Result<()> {
        for (from, to) in renames {
            match self.disk.rename(from, to) {
                // The partition was deleted meanwhile.
                Err(e) if e.kind() == io::ErrorKind::NotFound => {}
                result => result?,
            }
        }
        let dirs: Vec<&str> = renames.iter().map(|(_, to)| parent(to)).collect();
        self.sync_state.sync(&[], &dirs).await
    }
}
