//! One log directory of a running node.
//!
//! The *primary* directory has the metadata log, and the node cannot go on without it. The others
//! are *secondary*, and may hang or fail alone. Each of those has a thread for its flusher, and callers stop
//! waiting for it once it is offline.

use std::{
    collections::BTreeSet,
    future::poll_fn,
    io,
    path::Path,
    pin::Pin,
    sync::{Arc, atomic::AtomicBool},
    task::Poll,
    time::Duration,
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use ottla_core::{
    env::{Disk, Env, until},
    types::{PartitionIndex, Uuid},
};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};

use super::{
    flusher::Flusher,
    partition::{
        Partition,
        shared::{NodeWide, Shared},
    },
    pending_syncs::PendingSyncs,
    room::DiskSpace,
    sync_state::SyncState,
};

type Job = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Whether a directory can be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Health {
    Online,
    /// The disk does not respond. The directory is used again once it does.
    Stalled,
    /// The directory is offline until the node restarts, for this reason.
    Failed(String),
}

/// A configured directory that could not be opened at startup.
pub(crate) struct Unusable {
    pub(crate) name: String,
    /// Its id, if that could be read.
    pub(crate) id: Option<Uuid>,
    pub(crate) why: String,
}

/// The parameters for starting a `LogDir`.
pub(crate) struct Parts<E: Env> {
    /// 0 for the primary directory.
    pub(crate) index: usize,
    /// The id by which the placement refers to it.
    pub(crate) id: Uuid,
    /// The path as it is configured.
    pub(crate) name: String,
    /// Whether it is in `log.dirs`, rather than only in `metadata.log.dir`.
    pub(crate) takes_replicas: bool,
    /// Whether the node has other directories.
    pub(crate) has_siblings: bool,
    /// Whether it was copied while its broker ran.
    pub(crate) is_copy: bool,
    pub(crate) disk: E::Disk,
    pub(crate) sync_state: SyncState<E::Disk>,
}

/// A directory that was opened. See [`Parts`] for the fields.
pub(crate) struct LogDir<E: Env> {
    env: E,
    pub(crate) index: usize,
    pub(crate) id: Uuid,
    pub(crate) name: String,
    /// The absolute path.
    pub(crate) path: String,
    /// The directory's name in messages.
    pub(crate) label: String,
    pub(crate) takes_replicas: bool,
    pub(super) is_copy: bool,
    pub(crate) disk: E::Disk,
    pub(crate) flusher: Arc<Flusher<E>>,
    /// The partitions that the checkpoint files on disk may still name.
    pub(super) checkpointed: Mutex<BTreeSet<(String, PartitionIndex)>>,
    /// The partitions that were removed while the disk was stalled, and whose files are still there.
    pub(super) pending_deletions: Mutex<Vec<Arc<Partition<E>>>>,
    /// The names of its `-stray` directories, when it was last listed.
    pub(super) strays: Mutex<Vec<String>>,
    /// Set while the primary directory's disk hangs. Only secondary directories go offline when they hang.
    pub(crate) is_hung: AtomicBool,
    /// Held while logs of the directory are compacted.
    pub(crate) compacting: tokio::sync::Mutex<()>,
    health: watch::Sender<Health>,
    /// The checks that wait for the thread of a secondary directory.
    checks: PendingSyncs<E>,
    /// The segment check in flight. It is separate from `checks`, because its completion does not show that
    /// the directory's thread is making progress.
    pub(super) watch: PendingSyncs<E>,
    /// Each [blocking](LogDir::blocking) call holds a clone.
    at_work: Arc<()>,
    /// The job queue of a secondary directory's thread.
    jobs: Option<mpsc::UnboundedSender<Job>>,
    /// The job queue of the background thread, for work that no producer waits for.
    background: mpsc::UnboundedSender<Job>,
}

/// Starts a thread that runs jobs concurrently. It has normal priority, because the jobs take partition
/// locks.
fn start_background(env: &impl Env) -> mpsc::UnboundedSender<Job> {
    let ((sender, mut jobs), mut running) = (mpsc::unbounded_channel::<Job>(), FuturesUnordered::new());
    let run = poll_fn(move |cx| {
        while let Poll::Ready(job) = jobs.poll_recv(cx) {
            let Some(job) = job else { return Poll::Ready(()) };
            running.push(job);
        }
        while let Poll::Ready(Some(())) = running.poll_next_unpin(cx) {}
        Poll::Pending
    });
    env.spawn_apart("writeback", run);
    sender
}

/// Returns the error for work that was abandoned because its directory went offline.
pub(crate) fn went_offline() -> io::Error {
    io::Error::new(io::ErrorKind::Interrupted, "the log directory is offline")
}

impl<E: Env> LogDir<E> {
    /// Starts the directory's flusher.
    pub(crate) fn start(env: &E, node: &Arc<NodeWide<E>>, parts: Parts<E>) -> Arc<LogDir<E>> {
        let Parts { index, id, name, takes_replicas, has_siblings, is_copy, disk, sync_state } = parts;
        let label = if has_siblings { name.clone() } else { "log.dirs".to_owned() };
        let shared = Shared::new(env.clone(), node.clone(), Some(index), &label, disk.clone());
        let jobs = (0 < index).then(|| {
            let ((sender, mut jobs), own) = (mpsc::unbounded_channel::<Job>(), env.clone());
            env.spawn_apart("log-dir", async move {
                while let Some(job) = jobs.recv().await {
                    own.spawn("log-dir-job", job);
                }
            });
            sender
        });
        let dir = Arc::new(LogDir {
            env: env.clone(),
            index,
            id,
            path: disk.volume().map_or_else(|_| name.clone(), |volume| volume.path),
            name,
            label,
            takes_replicas,
            is_copy,
            flusher: Flusher::new(env.clone(), disk.clone(), sync_state, shared),
            disk,
            checkpointed: Mutex::default(),
            pending_deletions: Mutex::default(),
            strays: Mutex::default(),
            is_hung: false.into(),
            compacting: tokio::sync::Mutex::default(),
            health: watch::Sender::new(Health::Online),
            checks: PendingSyncs::new(env.clone()),
            watch: PendingSyncs::new(env.clone()),
            at_work: Arc::default(),
            jobs,
            background: start_background(env),
        });
        dir.spawn("flusher", dir.flusher.clone().run());
        dir.spawn_background(dir.flusher.clone().run_background());
        dir
    }

    pub(crate) fn is_primary(&self) -> bool {
        self.index == 0
    }

    /// Whether `path` names this directory.
    pub(crate) fn is_at(&self, path: &str) -> bool {
        [&self.name, &self.path].into_iter().any(|own| Path::new(own) == Path::new(path))
    }

    pub(crate) fn holds(&self, partition: &Partition<E>) -> bool {
        partition.dir() == Some(self.index)
    }

    pub(crate) fn room(&self) -> &DiskSpace<E> {
        &self.flusher.shared.room
    }

    pub(crate) fn health(&self) -> Health {
        self.health.borrow().clone()
    }

    pub(crate) fn is_online(&self) -> bool {
        *self.health.borrow() == Health::Online
    }

    /// Changes the health of a secondary directory. The caller takes its partitions offline.
    pub(crate) fn set_health(&self, health: Health) {
        match &health {
            Health::Online => tracing::warn!("the log directory {} responds again", self.name),
            Health::Stalled => tracing::error!(
                name: "disk-stalled",
                "the disk of {} has not completed a sync in time (ottla.disk.stall.ms): its partitions are offline on this \
                 broker until it responds",
                self.name
            ),
            Health::Failed(why) => log_offline(&self.name, why),
        }
        self.health.send_replace(health);
    }

    /// Starts a task that uses the disk.
    pub(crate) fn spawn(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        match &self.jobs {
            Some(jobs) => drop(jobs.send(Box::pin(task))),
            None => self.env.spawn(name, task),
        }
    }

    /// Starts a task that may wait for the disk, and that no producer waits for.
    pub(crate) fn spawn_background(&self, task: impl Future<Output = ()> + Send + 'static) {
        drop(self.background.send(Box::pin(task)));
    }

    /// Runs `work` on a thread that serves no connections. Returns `None` if the directory is offline or goes
    /// offline. Work that has already been submitted is not cancelled.
    pub(crate) async fn call<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        self.unless_offline(self.call_anyway(work)).await?
    }

    /// Runs `work` like `call`, but regardless of the directory's health.
    pub(crate) async fn call_anyway<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let (sender, result) = oneshot::channel();
        let job = Box::pin(async move { drop(sender.send(work.await)) });
        drop(self.jobs.as_ref().unwrap_or(&self.background).send(job));
        result.await.ok()
    }

    /// Runs a quick check on the directory's thread. It is overdue if the disk blocks that thread.
    pub(crate) async fn check<T: Send + 'static>(&self, check: fn(&E::Disk) -> Option<T>) -> Option<T> {
        let (_under_way, disk) = (self.checks.begin(0, 0), self.disk.clone());
        self.call_anyway(async move { check(&disk) }).await?
    }

    /// Returns how long a disk operation has been overdue.
    pub(crate) fn overdue(&self) -> Duration {
        self.flusher.overdue().max(self.checks.overdue()).max(self.watch.overdue())
    }

    /// Runs blocking disk I/O on another thread.
    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&E::Disk) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (disk, at_work) = (self.disk.clone(), self.at_work.clone());
        let work = move || {
            let _at_work = at_work;
            work(&disk)
        };
        self.unless_offline(self.disk.run_blocking(work)).await.ok_or_else(went_offline)?
    }

    /// Whether any `blocking` call is running. An abandoned call must finish before the logs are reopened.
    pub(crate) fn has_blocking_calls(&self) -> bool {
        1 < Arc::strong_count(&self.at_work)
    }

    /// Waits for `work`, and drops it if the directory is offline or goes offline. Dropping is safe because
    /// the partitions are later reopened from their files, which discards any incomplete in-memory state.
    pub(crate) async fn unless_offline<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        if self.is_primary() {
            return Some(work.await);
        }
        let mut health = self.health.subscribe();
        let is_online = *health.borrow_and_update() == Health::Online;
        if is_online { until(async { drop(health.changed().await) }, work).await } else { None }
    }

    /// Writes all checkpoint files again, and returns whether they are durable.
    pub(crate) async fn rewrite_checkpoints(&self) -> bool {
        let flusher = self.flusher.clone();
        self.call(async move { flusher.rewrite(flusher.rewrites()).await }).await == Some(true)
    }

    /// Whether the disk currently responds. Check this before using the disk on a serving thread, which a
    /// hung disk would block. The primary directory is assumed to respond.
    pub(crate) async fn responds(&self) -> bool {
        let flusher = self.flusher.clone();
        self.is_primary() || self.call(async move { flusher.probe().await }).await == Some(true)
    }
}

/// Logs that a directory is offline until the node restarts.
pub(crate) fn log_offline(name: &str, why: &str) {
    tracing::error!(
        name: "directory-offline",
        "the log directory {name} is offline: {why}. The other directories are not affected. Repair or replace its disk, and \
         restart this broker (docs/operations/disks.md)"
    );
}
