//! One flusher per log directory: syncs what waits, all of it in one round, without a timer; and writes
//! the directory's checkpoints.

use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use ottla_core::{
    env::{
        Disk, Env,
        disk::{parent, replace_file},
        until,
    },
    errors::ErrorCode,
    limits::{CHECKPOINT_EVERY_BYTES, CHECKPOINT_PARTITIONS},
    log::{
        SyncSet,
        checkpoint::{self, Offsets},
        unsynced::{UNSYNCED_FILE, Unsynced},
    },
    planted,
    types::{LeaderEpoch, Mono, Offset},
};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::{
    ground::NO_PANIC,
    storage::{
        backlog::{Backlog, Mark},
        partition::{
            Partition,
            traffic::{TopicTraffic, Traffic},
        },
        pending_syncs::PendingSyncs,
        sync_state::SyncState,
    },
};

/// The room that clients' records leave to the logs of coordinators: groups are joined and commit on a full disk, too.
const COORDINATORS_BYTES: u64 = 2 * 1024 * 1024;
/// The room that a full disk must have before records are taken again.
const ROOM_AGAIN_BYTES: u64 = 1024 * 1024;
/// The pause before files are opened again for which there was no descriptor.
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(10);

/// Gives the partitions of a directory; `None` once its broker is no more.
type Registry<E> = Arc<dyn Fn() -> Option<Vec<Arc<Partition<E>>>> + Send + Sync>;

/// The offsets in the directory's checkpoints, by file.
pub(crate) type Inherited = BTreeMap<&'static str, Offsets>;

/// The flusher of one directory.
pub(crate) struct Flusher<E: Env> {
    env: E,
    disk: E::Disk,
    sync_state: SyncState<E::Disk>,
    /// Partitions that wait for a sync.
    dirty: Backlog<Arc<Partition<E>>>,
    /// Partitions that the last checkpoint does not cover.
    touched: Backlog<Arc<Partition<E>>>,
    wake: Notify,
    wake_checkpoint: Notify,
    /// Records synced since the last checkpoint, in bytes.
    synced_bytes: AtomicU64,
    /// Partitions that have records, and of which no checkpoint says so.
    young: Backlog<Arc<Partition<E>>>,
    wake_young: Notify,
    /// Partitions that are to be synced by then.
    aging: Backlog<(Mono, Arc<Partition<E>>)>,
    wake_aging: Notify,
    /// A high watermark has risen that the log alone does not tell.
    has_risen: AtomicBool,
    wake_risen: Notify,
    /// One checkpoint or cut at a time: two would replace one file.
    turn: tokio::sync::Mutex<()>,
    /// How often both checkpoints were begun to be rewritten.
    rewrites: AtomicU64,
    /// The latest of these that is durable.
    rewritten: AtomicU64,
    registry: Mutex<Option<Registry<E>>>,
    /// Offsets from an earlier process's checkpoints, for partitions that were not opened yet.
    inherited: Mutex<Inherited>,
    /// The marks of compactions that the directory has; `None` before they are first written.
    compacted: Mutex<Option<Offsets>>,
    unsynced: tokio::sync::Mutex<Noted>,
    /// A partition could not open what is to be synced.
    is_exhausted: AtomicBool,
    /// The disk has no room for records.
    is_full: AtomicBool,
    /// How many partitions there are, or a few more: those that went are counted until the next checkpoint.
    partitions: AtomicUsize,
    /// The process may not have a descriptor for each partition.
    is_short: AtomicBool,
    pending: PendingSyncs<E>,
    /// Told when a copy turns out to be damaged while it is served.
    pub(crate) damaged: Arc<Notify>,
    /// The traffic of all partitions together.
    pub(crate) traffic: Traffic,
    /// The same by topic, as of the last look at it.
    pub(crate) topic_traffic: Mutex<TopicTraffic>,
    /// A sync has failed: none proves anything any more until the process starts again.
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

/// Drops the queued partitions when the flusher ends: they hold it, and it holds them.
struct End<E: Env>(Arc<Flusher<E>>);

impl<E: Env> Drop for End<E> {
    fn drop(&mut self) {
        let flusher = &self.0;
        drop((flusher.dirty.close(), flusher.touched.close(), flusher.young.close(), flusher.aging.close()));
    }
}

impl<E: Env> Flusher<E> {
    /// A flusher for `disk`; it works once [`Flusher::run`] is spawned.
    pub(crate) fn new(env: E, disk: E::Disk, sync_state: SyncState<E::Disk>) -> Arc<Flusher<E>> {
        Arc::new(Flusher {
            pending: PendingSyncs::new(env.clone()),
            env,
            disk,
            sync_state,
            dirty: Backlog::new(),
            touched: Backlog::new(),
            wake: Notify::new(),
            wake_checkpoint: Notify::new(),
            synced_bytes: AtomicU64::new(0),
            young: Backlog::new(),
            wake_young: Notify::new(),
            aging: Backlog::new(),
            wake_aging: Notify::new(),
            has_risen: false.into(),
            wake_risen: Notify::new(),
            turn: tokio::sync::Mutex::new(()),
            rewrites: 0.into(),
            rewritten: 0.into(),
            registry: Mutex::new(None),
            inherited: Mutex::default(),
            compacted: Mutex::default(),
            unsynced: tokio::sync::Mutex::default(),
            is_exhausted: false.into(),
            is_full: false.into(),
            partitions: 0.into(),
            is_short: false.into(),
            damaged: Arc::default(),
            traffic: Traffic::default(),
            topic_traffic: Mutex::default(),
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
        *self.inherited.lock().expect(NO_PANIC) = inherited;
        let noted = self.unsynced.try_lock();
        *noted.expect("it does not run yet") = Noted { written: unsynced.clone(), inherited: unsynced };
        *self.registry.lock().expect(NO_PANIC) = Some(Arc::new(all));
    }

    /// Removes the lines of these partitions from the checkpoints of earlier processes: new partitions get their names. Says
    /// whether that is durable.
    pub(crate) async fn forget(&self, gone: &[(String, i32)]) -> bool {
        let mut is_named = false;
        for offsets in self.inherited.lock().expect(NO_PANIC).values_mut() {
            for partition in gone {
                is_named |= offsets.remove(partition).is_some();
            }
        }
        !is_named || self.rewrite(self.rewrites()).await
    }

    /// All partitions are opened: what earlier checkpoints say of others says nothing.
    pub(crate) fn opened_all(&self) {
        self.inherited.lock().expect(NO_PANIC).clear();
        self.count_partitions();
    }

    /// So many more partitions are about to be here.
    pub(crate) fn expect(&self, more: usize) {
        self.keep_descriptors(more + self.partitions.fetch_add(more, Ordering::Relaxed));
    }

    fn count_partitions(&self) {
        let count = self.all().map_or(0, |all| all.len());
        self.partitions.store(count, Ordering::Relaxed);
        self.keep_descriptors(count);
    }

    /// Keeps a descriptor back for each partition: one that is written to needs it.
    fn keep_descriptors(&self, count: usize) {
        let is_short = !self.env.keep_descriptors(count);
        if is_short && !self.is_short.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                "{count} partitions may need a descriptor each, and as many are left to connections: raise the limit of \
                 open files (ulimit -n, LimitNOFILE), or writes will wait for each other"
            );
        }
    }

    /// Whether the process may not have a descriptor for each partition: then each gives its own back as soon as it can.
    pub(crate) fn is_short(&self) -> bool {
        self.is_short.load(Ordering::Relaxed)
    }

    /// Whether the disk has not answered a sync for long: a volume behind a network can hang without an error.
    pub(crate) fn is_stuck(&self) -> bool {
        self.pending.is_stuck()
    }

    /// Whether the disk was full when somebody looked last.
    pub(crate) fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    /// Whether so many more bytes of records fit on the disk.
    ///
    /// # Errors
    /// The disk has no room for them: the same call succeeds once there is.
    pub(crate) fn check_room(&self, bytes: u64) -> Result<(), ErrorCode> {
        let was_full = self.is_full();
        // A full disk counts as full until there is room for more than one request.
        let wanted = if was_full { bytes.max(ROOM_AGAIN_BYTES) } else { bytes };
        let is_full = !self.disk.has_room(wanted.saturating_add(COORDINATORS_BYTES));
        if is_full != was_full && is_full != self.is_full.swap(is_full, Ordering::Relaxed) {
            if is_full {
                tracing::error!(
                    "the disk of log.dirs is full, or a limit is reached (see df, df -i, quota and ulimit -f): records are \
                     refused until there is room; reading, deleting and retention go on"
                );
            } else {
                tracing::warn!("the disk of log.dirs has room again: records are taken");
            }
        }
        if is_full { Err(ErrorCode::KafkaStorageError) } else { Ok(()) }
    }

    /// Whether the disk has room for what a coordinator decides.
    pub(crate) fn has_room_for_coordinators(&self) -> bool {
        self.disk.has_room(0)
    }

    /// The controller knows which partitions are in doubt: what was noted by earlier processes says nothing more.
    pub(crate) async fn settled_doubts(&self) {
        self.unsynced.lock().await.inherited = Unsynced::default();
    }

    /// Notes, durably, which partitions acknowledge what no sync has covered; from then on they may.
    async fn note_unsynced(&self) {
        let mut noted = self.unsynced.lock().await;
        let Some(all) = self.all() else { return };
        let (mut unsynced, mut others) = (noted.inherited.clone(), Vec::new());
        for partition in all.into_iter().filter(|p| p.is_unsynced()) {
            unsynced.insert((partition.topic_id, partition.index), self.env.boot_id());
            others.push(partition);
        }
        if unsynced != noted.written {
            if let Err(e) = replace_file(&self.disk, UNSYNCED_FILE, unsynced.to_file().into()).await {
                tracing::error!("writing {UNSYNCED_FILE} failed: {e}; everything is synced meanwhile");
                return;
            }
            noted.written = unsynced;
        }
        others.iter().for_each(|partition| partition.noted());
    }

    fn all(&self) -> Option<Vec<Arc<Partition<E>>>> {
        let registry = self.registry.lock().expect(NO_PANIC).clone();
        registry.and_then(|all| all())
    }

    /// Cuts a partition's log at `to`, or begins it anew there, in the steps that `core::log::truncate` names.
    ///
    /// # Errors
    /// The partition does not follow in `epoch`, or the disk fails.
    pub(crate) async fn cut(
        &self,
        partition: &Arc<Partition<E>>,
        epoch: LeaderEpoch,
        to: Offset,
        anew: bool,
    ) -> Result<(), ErrorCode> {
        let _turn = self.turn.lock().await;
        let must_write = partition.begin_cut(epoch, to, anew)?;
        let result = self.cut_begun(partition, epoch, to, anew, must_write).await;
        partition.end_cut();
        result
    }

    async fn cut_begun(
        &self,
        partition: &Arc<Partition<E>>,
        epoch: LeaderEpoch,
        to: Offset,
        anew: bool,
        must_write: bool,
    ) -> Result<(), ErrorCode> {
        if must_write {
            partition.may_cut(self.write_checkpoints().await)?;
        }
        let start = partition.checkpoint_offsets().1;
        let set = partition.cut(epoch, to, anew, self.env.wall())?;
        let is_synced = self.sync(std::slice::from_ref(partition), vec![Some(set)]).await;
        // Records that come below the old start must not count as removed after a crash.
        let is_below = partition.checkpoint_offsets().1 < start;
        let is_told = !is_below || self.write_checkpoints().await.is_ok();
        if is_synced && is_told { Ok(()) } else { Err(ErrorCode::KafkaStorageError) }
    }

    /// Queues a partition for the next round, unless its mark says that it waits already.
    pub(crate) fn enqueue(&self, mark: &Mark, partition: &Arc<Partition<E>>) {
        if 0 < self.dirty.enter(mark, || partition.clone()) {
            self.wake.notify_one();
        }
    }

    /// The same, after a pause: the process has no descriptor for what is to be synced.
    pub(crate) fn enqueue_later(&self, mark: &Mark, partition: &Arc<Partition<E>>) {
        self.is_exhausted.store(true, Ordering::Relaxed);
        self.enqueue(mark, partition);
    }

    /// Lets a partition be synced after a while, unless its mark says that it will be.
    pub(crate) fn ages(&self, mark: &Mark, partition: &Arc<Partition<E>>, after: Duration) {
        if 0 < self.aging.enter(mark, || (self.env.now() + after, partition.clone())) {
            self.wake_aging.notify_one();
        }
    }

    /// Queues partitions whose records have waited for a sync as long as `flush.ms` lets them.
    pub(crate) async fn run_aging(self: Arc<Self>) {
        let mut waiting: Vec<(Mono, Arc<Partition<E>>)> = Vec::new();
        loop {
            let woken = self.wake_aging.notified();
            match waiting.iter().map(|(due, _)| *due).min() {
                Some(due) => _ = until(self.env.sleep_until(due), woken).await,
                None => woken.await,
            }
            waiting.extend(self.aging.take());
            let now = self.env.now();
            waiting.extract_if(.., |(due, _)| *due <= now).for_each(|(_, partition)| partition.has_aged());
        }
    }

    /// Notes a partition for the next checkpoint, unless its mark says that it is noted already.
    pub(crate) fn touch(&self, mark: &Mark, partition: &Arc<Partition<E>>) {
        if self.touched.enter(mark, || partition.clone()) == 1 {
            self.wake_checkpoint.notify_one();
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
        self.sync_state.sync(files, dirs).await
    }

    /// Notes that the recovered records are durable: the page cache can be trusted from now on.
    pub(crate) async fn believe_cache(&self) -> io::Result<()> {
        self.sync_state.believe().await
    }

    /// Syncs for as long as the node lives, which may end before the first turn.
    pub(crate) fn run(self: Arc<Self>) -> impl Future<Output = ()> + Send {
        let end = End(self);
        async move { end.0.flush().await }
    }

    async fn flush(&self) {
        loop {
            let round = self.dirty.take();
            if round.is_empty() {
                self.wake.notified().await;
                continue;
            }
            let sets: Vec<_> = round.iter().map(|p| p.sync_set()).collect();
            let is_synced = self.sync(&round, sets).await;
            if is_synced && round.iter().any(|p| p.waits_for_note()) {
                self.note_unsynced().await;
            }
            if self.is_exhausted.swap(false, Ordering::Relaxed) {
                self.env.sleep(EXHAUSTED_PAUSE).await;
            }
        }
    }

    /// Syncs the sets of partitions in one round and tells each; a failed sync is final for all of them.
    async fn sync(&self, partitions: &[Arc<Partition<E>>], sets: Vec<Option<SyncSet<E::Disk>>>) -> bool {
        let found = || sets.iter().flatten();
        let files: Vec<_> = found().flat_map(|s| s.files.iter().cloned()).collect();
        let mut dirs: Vec<&str> = found().flat_map(|s| s.dirs.iter().map(String::as_str)).collect();
        dirs.sort_unstable();
        dirs.dedup();
        planted!("flusher/syncs-no-directories", dirs.clear(););
        let under_way = self.pending.begin(found().map(|set| set.bytes).sum(), files.len() + dirs.len());
        let mut result = self.sync_state.sync(&files, &dirs).await;
        drop(under_way);
        planted!("flusher/believes-failed-syncs", result = Ok(()););
        let renames: Vec<_> = found().flat_map(|s| &s.renames).collect();
        if result.is_ok() && !renames.is_empty() {
            result = self.rename(&renames).await;
        }
        self.env.race("synced, and not told").await;
        for (partition, set) in partitions.iter().zip(&sets) {
            match (&result, set) {
                (Ok(()), Some(set)) => partition.synced(set),
                (Ok(()), None) => {}
                (Err(e), _) => partition.fail(&format!("syncing failed: {e}")),
            }
        }
        if let Err(e) = &result {
            tracing::error!("syncing failed: {e}; {} partitions are offline", partitions.len());
            self.failed.cancel();
        }
        result.is_ok()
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

    /// Writes a checkpoint whenever there is something to write and `interval` has passed, or much was
    /// written.
    pub(crate) async fn run_checkpoints(self: Arc<Self>, interval: Duration) {
        loop {
            self.wake_checkpoint.notified().await;
            until(self.env.sleep(interval), async {
                while self.synced_bytes.load(Ordering::Relaxed) < CHECKPOINT_EVERY_BYTES {
                    self.wake_checkpoint.notified().await;
                }
            })
            .await;
            self.checkpoint().await;
        }
    }

    /// Notes a partition that has its first records, unless its mark says that it is noted already.
    pub(crate) fn begins(&self, mark: &Mark, partition: &Arc<Partition<E>>) {
        if 0 < self.young.enter(mark, || partition.clone()) {
            self.wake_young.notify_one();
        }
    }

    /// Lets the checkpoint of recovery points name logs soon after their first records: if their files were gone at the next
    /// start, they would pass for new ones.
    pub(crate) async fn run_first_checkpoints(self: Arc<Self>) {
        loop {
            self.wake_young.notified().await;
            // One checkpoint is enough for all that begin at about the same time.
            self.env.sleep(YOUNG_PAUSE).await;
            let (young, began) = (self.young.take(), self.env.now());
            self.name(&young).await;
            young.iter().for_each(|partition| partition.tried_to_name());
            // The disk is there for others, too.
            self.env.sleep(DISK_SHARE * self.env.now().since(began)).await;
        }
    }

    /// Syncs young partitions, and names them in the checkpoint.
    async fn name(&self, young: &[Arc<Partition<E>>]) {
        let _turn = self.turn.lock().await;
        if !self.cover(young).await {
            return;
        }
        // After a failure the partitions are noted again.
        let _ = self.write_recovery_points().await;
    }

    /// The high watermark of a partition with several replicas has risen.
    pub(crate) fn rises(&self) {
        if !self.has_risen.load(Ordering::Relaxed) && !self.has_risen.swap(true, Ordering::Relaxed) {
            self.wake_risen.notify_one();
        }
    }

    /// Writes the high watermarks down while they rise. After a crash, a partition serves its records up to there before enough
    /// of its replicas are in sync again.
    pub(crate) async fn run_high_watermarks(self: Arc<Self>, interval: Duration) {
        loop {
            self.wake_risen.notified().await;
            self.env.sleep(interval).await;
            self.has_risen.store(false, Ordering::Relaxed);
            let began = self.env.now();
            self.checkpoint_high_watermarks().await;
            self.env.sleep(DISK_SHARE * self.env.now().since(began)).await;
        }
    }

    /// Writes the high watermarks down. If that fails, the next checkpoint has them.
    pub(crate) async fn checkpoint_high_watermarks(&self) {
        let _turn = self.turn.lock().await;
        let _ = self.write_high_watermarks().await;
    }

    /// Counts bytes that recovery would have to read.
    pub(crate) fn count(&self, bytes: u64) {
        let before = self.synced_bytes.fetch_add(bytes, Ordering::Relaxed);
        if before < CHECKPOINT_EVERY_BYTES && CHECKPOINT_EVERY_BYTES <= before + bytes {
            self.wake_checkpoint.notify_one();
        }
    }

    /// Makes all that was written durable with its indexes, and writes down that recovery may begin there.
    pub(crate) async fn checkpoint(&self) -> bool {
        let _turn = self.turn.lock().await;
        self.synced_bytes.store(0, Ordering::Relaxed);
        self.count_partitions();
        let touched = self.touched.take();
        if !self.cover(&touched).await {
            return false;
        }
        let kept = self.write_checkpoints().await;
        if kept.is_ok() {
            touched.iter().for_each(|p| p.drop_snapshots());
        }
        // The next checkpoint has it if this one fails.
        let _ = self.write_high_watermarks().await;
        self.note_unsynced().await;
        kept.is_ok()
    }

    /// Makes all that partitions have written durable with its indexes; says whether it is. Each round holds few
    /// descriptors, and what producers wait for is synced between two.
    async fn cover(&self, partitions: &[Arc<Partition<E>>]) -> bool {
        let mut are_synced = true;
        for some in partitions.chunks(CHECKPOINT_PARTITIONS) {
            let mut left = some.to_vec();
            while !left.is_empty() {
                let sets: Vec<_> = left.iter().map(|p| p.checkpoint_set()).collect();
                let goes_on: Vec<bool> =
                    sets.iter().map(|set| set.as_ref().is_some_and(|set| set.is_partial)).collect();
                let is_synced = self.sync(&left, sets).await;
                are_synced &= is_synced;
                let mut goes_on = goes_on.into_iter();
                left.retain(|_| goes_on.next() == Some(true) && is_synced);
            }
        }
        are_synced
    }

    /// How often all checkpoints were begun to be rewritten: what [`rewrite`](Flusher::rewrite) takes.
    pub(crate) fn rewrites(&self) -> u64 {
        self.rewrites.load(Ordering::Relaxed)
    }

    /// Rewrites all checkpoints without partitions that are no more, unless that has begun since so many times; says
    /// whether they are durable.
    pub(crate) async fn rewrite(&self, since: u64) -> bool {
        let _turn = self.turn.lock().await;
        if since < self.rewritten.load(Ordering::Relaxed) {
            return true;
        }
        let this = self.rewrites.fetch_add(1, Ordering::Relaxed) + 1;
        let is_written = self.write_checkpoints().await.is_ok() && self.write_high_watermarks().await.is_ok();
        if is_written {
            self.rewritten.store(this, Ordering::Relaxed);
        }
        is_written
    }

    /// Writes the log start offsets down, after the recovery points of logs that start behind theirs; says whether they are
    /// durable. A log that could not be covered keeps its old one.
    pub(crate) async fn checkpoint_starts(&self) -> bool {
        let _turn = self.turn.lock().await;
        let mut beyond = self.all().unwrap_or_default();
        beyond.retain(|partition| partition.starts_beyond_checkpoint());
        let are_covered =
            beyond.is_empty() || self.cover(&beyond).await && self.write_recovery_points().await.is_ok();
        are_covered && self.write_starts().await.is_ok()
    }

    async fn write_starts(&self) -> io::Result<()> {
        let all = self.all().unwrap_or_default().into_iter();
        let starts: Vec<_> = all.map(|p| (p.start_to_keep(), p)).collect();
        self.write_checkpoint(checkpoint::LOG_START_FILE, Partition::start_to_keep).await?;
        starts.iter().for_each(|(start, partition)| partition.start_kept(*start));
        Ok(())
    }

    async fn write_recovery_points(&self) -> io::Result<()> {
        let all = self.all().unwrap_or_default().into_iter();
        let points: Vec<_> = all.map(|p| (p.checkpoint_offsets().0, p)).collect();
        self.write_checkpoint(checkpoint::RECOVERY_POINT_FILE, |p| p.checkpoint_offsets().0).await?;
        points.iter().for_each(|(point, partition)| partition.recovery_point_kept(*point));
        Ok(())
    }

    /// Writes down where recovery begins, where the logs start, and how far they are compacted: what a log loses by a cut, or by
    /// beginning anew, must not count as compacted in what follows.
    async fn write_checkpoints(&self) -> io::Result<()> {
        self.write_compacted().await?;
        self.write_recovery_points().await?;
        self.write_starts().await
    }

    /// Writes down how far the logs are compacted.
    pub(crate) async fn checkpoint_compacted(&self) {
        let _turn = self.turn.lock().await;
        // The next checkpoint has it if this one fails.
        let _ = self.write_compacted().await;
    }

    async fn write_compacted(&self) -> io::Result<()> {
        let marks = self.checkpointed(checkpoint::COMPACTED_FILE, Partition::compacted_to)?;
        if self.compacted.lock().expect(NO_PANIC).as_ref() == Some(&marks) {
            return Ok(());
        }
        self.write_offsets(checkpoint::COMPACTED_FILE, &marks).await?;
        *self.compacted.lock().expect(NO_PANIC) = Some(marks);
        Ok(())
    }

    async fn write_high_watermarks(&self) -> io::Result<()> {
        self.write_checkpoint(checkpoint::HIGH_WATERMARK_FILE, Partition::durable_high_watermark).await
    }

    async fn write_checkpoint(
        &self,
        file: &'static str,
        offset: impl Fn(&Partition<E>) -> Offset,
    ) -> io::Result<()> {
        let offsets = self.checkpointed(file, offset)?;
        self.write_offsets(file, &offsets).await
    }

    /// Returns the lines that a checkpoint is to have.
    fn checkpointed(
        &self,
        file: &'static str,
        offset: impl Fn(&Partition<E>) -> Offset,
    ) -> io::Result<Offsets> {
        let mut offsets = self.inherited.lock().expect(NO_PANIC).get(file).cloned().unwrap_or_default();
        // Of partitions that nobody knows any more nothing could be said: what stands there stays.
        let all = self.all().ok_or_else(|| io::Error::other("the broker has ended"))?;
        for partition in all {
            let key = (partition.topic.to_string(), partition.index);
            match offset(&partition) {
                Offset(0) => offsets.remove(&key),
                at => offsets.insert(key, at),
            };
        }
        Ok(offsets)
    }

    async fn write_offsets(&self, file: &'static str, offsets: &Offsets) -> io::Result<()> {
        let written = replace_file(&self.disk, file, checkpoint::print(offsets).into()).await;
        if let Err(e) = &written {
            tracing::error!("writing {file} failed: {e}");
        }
        written
    }
}

/// How long a log with its first records waits for a checkpoint.
const YOUNG_PAUSE: Duration = Duration::from_secs(1);
/// For how many times as long as such a checkpoint or one of high watermarks took, none is written.
const DISK_SHARE: u32 = 10;
