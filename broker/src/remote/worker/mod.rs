//! A replica's work in the bucket. It runs in rounds, one at a time for each partition, so the leader never has two commits under
//! way, and uploads nothing while it looks for garbage.

mod erased;
mod garbage;
mod retention;
mod rewrite;
mod scrub;
mod takeover;
mod trimmed;
mod uploads;

use std::{sync::Arc, time::Duration};

use ottla_core::{
    config::RemoteConfig,
    env::Env,
    log::{retention::Reason, retention_clock::RetentionTime},
    remote::{Manifest, Pages},
    types::{LeaderEpoch, Mono, Offset},
};
use tokio::sync::{Mutex, Semaphore, SemaphorePermit};

use self::garbage::Sweeps;
use super::{
    access::Access,
    bucket::{BucketError, BucketErrorKind},
    copier::Copier,
    manifests::KnownManifest,
    status::Problem,
};
use crate::{
    controller::Common,
    storage::partition::{Partition, tiering::TierState},
};

/// The most partitions that take their manifest over at once. Readers and new replicas wait for that, so it has its own limit.
const TAKEOVERS_MAX: usize = 16;
/// The most partitions that apply retention or delete objects at once.
const CLEANUPS_MAX: usize = 8;
/// The first and the longest pause after a round that failed.
const RETRY_PAUSES: [Duration; 2] = [Duration::from_millis(500), Duration::from_secs(30)];
/// A failure that usually passes is logged only when it has ended this many rounds in a row.
const QUIET_FAILURES: u32 = 3;

/// What the workers of a broker share.
pub(super) struct Context<E: Env> {
    pub(super) common: Common<E>,
    pub(super) access: Arc<Access<E>>,
    config: RemoteConfig,
    copier: Arc<Copier<E>>,
    takeovers: Semaphore,
    cleanups: Semaphore,
    /// One for each log directory, held during a checkpoint of its log starts.
    checkpointing: Vec<Mutex<()>>,
}

impl<E: Env> Context<E> {
    pub(super) fn new(common: &Common<E>, access: Arc<Access<E>>, config: RemoteConfig) -> Context<E> {
        Context {
            common: common.clone(),
            access,
            config,
            copier: Copier::new(common),
            takeovers: Semaphore::new(TAKEOVERS_MAX),
            cleanups: Semaphore::new(CLEANUPS_MAX),
            checkpointing: common.replicas.dirs.iter().map(|_| Mutex::default()).collect(),
        }
    }
}

async fn acquire(semaphore: &Semaphore) -> SemaphorePermit<'_> {
    semaphore.acquire().await.expect("the semaphore is never closed")
}

/// A run of retention, with the time that it may use.
#[derive(Clone, Copy)]
pub(super) struct RetentionRun(pub(super) Option<RetentionTime>);

/// Why a round ended early.
enum Failure {
    /// The broker stops, the replica's role or log has changed, or the store's check has failed and reports that itself.
    Postponed,
    Bucket(BucketError),
    /// A problem that usually passes.
    Transient(Problem),
    Lasting(Problem),
}

impl From<BucketError> for Failure {
    fn from(error: BucketError) -> Failure {
        Failure::Bucket(error)
    }
}

/// The state of a leader that has taken the manifest over.
struct Writer {
    /// The last manifest that it has committed. No attempt has failed since.
    manifest: Arc<Manifest>,
    /// Whether the topic was tiered or backed up at the takeover. Switching it off retires every entry, and only a takeover starts again.
    is_enabled: bool,
    /// The page with the oldest entries, so that retention needs no request while nothing expires.
    oldest_pages: Pages,
    sweeps: Sweeps,
    trimmed: trimmed::Trimmed,
    /// The bucket must get the whole log again.
    needs_rewrite: bool,
}

impl Writer {
    fn is_for(&self, log: &TierState, is_enabled: bool) -> bool {
        log.leads && self.manifest.fence().epoch == log.epoch && self.is_enabled == is_enabled
    }
}

/// What a replica remembers between its rounds.
#[derive(Default)]
pub(super) struct Worker {
    writer: Option<Writer>,
    /// The topic is not tiered, and the leader of this epoch has found no manifest.
    unused_in: Option<LeaderEpoch>,
    /// The run of retention that has yet to be applied.
    pub(super) retention: Option<RetentionRun>,
    /// The rounds that have failed in a row.
    failures: u32,
    is_logged: bool,
    retry_at: Mono,
    /// The leader epoch at the last look. A new one does not wait for the pause after a failure.
    epoch: LeaderEpoch,
    problem: Option<Problem>,
    /// The records that the last scrub could not upload again.
    loss: Option<scrub::Loss>,
    comparison: takeover::Comparison,
    /// The leader epoch, the leader's log start and its own for which this follower has read the manifest.
    compared_starts: Option<(LeaderEpoch, Offset, Offset)>,
}

impl Worker {
    /// Whether a round has something to do. This makes no request.
    pub(super) fn is_due<E: Env>(&mut self, context: &Context<E>, partition: &Partition<E>) -> bool {
        let (now, is_enabled) = (context.common.env.now(), partition.is_uploaded());
        let Some(log) = partition.tier_state() else { return false };
        self.writer.take_if(|writer| {
            !writer.is_for(&log, is_enabled) || context.access.is_outdated(writer.manifest.fence().generation)
        });
        self.loss.take_if(|loss| !log.leads || !is_enabled || loss.end <= log.log_start);
        let working = self.writer.as_ref().filter(|_| self.failures < QUIET_FAILURES);
        partition
            .uploads()
            .hold(working.and_then(|writer| uploads::hold(context, partition, &writer.manifest)));
        self.unused_in.take_if(|_| is_enabled);
        if std::mem::replace(&mut self.epoch, log.epoch) != log.epoch {
            self.retry_at = now;
        }
        let has_work = match &self.writer {
            Some(writer) => {
                writer.manifest.log_start() != uploads::log_start(partition, &log, &writer.manifest)
                    && is_enabled
                    || writer.needs_rewrite
                    || erased::next_step(partition, &log, &writer.manifest).is_some()
                    || 0 < writer.manifest.segments() && !is_enabled
                    || writer.sweeps.is_due(now)
                    || uploads::is_due(context, partition, &log, &writer.manifest)
            }
            None => self.needs_takeover(&log) || self.uncompared_starts(&log).is_some(),
        };
        if !has_work && self.retention.is_none() {
            self.succeeded(partition);
            return false;
        }
        self.retry_at <= now
    }

    /// A new partition needs no manifest until it has a record. It looks for one once, because later metadata may have had it.
    fn needs_takeover(&self, log: &TierState) -> bool {
        log.leads
            && !(takeover::is_new(log) && self.comparison == takeover::Comparison::Done)
            && self.unused_in != Some(log.epoch)
    }

    /// A leader whose log starts earlier than this follower's may have attached records.
    fn uncompared_starts(&self, log: &TierState) -> Option<(LeaderEpoch, Offset, Offset)> {
        Some((log.epoch, log.leader_start?, log.log_start))
            .filter(|starts| self.compared_starts != Some(*starts))
    }

    /// Why the last round failed, or which records are lost.
    pub(super) fn problem(&self) -> Option<Problem> {
        self.problem.clone().or_else(|| Some(self.loss.as_ref()?.problem.clone()))
    }

    /// Has the next round read the manifest again, which another task has changed.
    pub(super) fn reload(&mut self) {
        self.writer = None;
        self.retry_at = Mono::default();
    }

    /// Runs one round, and returns whether it has left segments for the next.
    pub(super) async fn run<E: Env>(
        &mut self,
        context: &Context<E>,
        partition: &Arc<Partition<E>>,
        known: &KnownManifest,
    ) -> bool {
        let mut round = Round { context, partition, known, worker: &mut *self, has_more: false };
        let result = round.run().await;
        let has_more = round.has_more;
        self.finish(context, partition, result);
        has_more
    }

    fn finish<E: Env>(
        &mut self,
        context: &Context<E>,
        partition: &Partition<E>,
        result: Result<(), Failure>,
    ) {
        // A new leader has taken over, and this broker's metadata does not show that yet.
        let is_replaced = matches!(&result, Err(Failure::Bucket(error))
            if matches!(error.kind(), BucketErrorKind::Conflict | BucketErrorKind::Fenced));
        let (problem, is_quiet) = match result {
            Ok(()) => return self.succeeded(partition),
            Err(Failure::Postponed) => return,
            Err(Failure::Transient(problem)) => (problem, true),
            Err(Failure::Lasting(problem)) => (problem, false),
            Err(Failure::Bucket(error)) => {
                context.access.note(&error);
                use BucketErrorKind::{CorruptLog, Damaged, Missing};
                let is_quiet = !matches!(error.kind(), CorruptLog | Damaged | Missing);
                (error.into(), is_quiet)
            }
        };
        self.failures += 1;
        if !self.is_logged && (!is_quiet || QUIET_FAILURES <= self.failures) {
            self.is_logged = true;
            let text =
                format!("{}-{}: tiered storage has stopped: {problem}", partition.topic, partition.index);
            if is_replaced {
                tracing::warn!("{text}");
            } else {
                tracing::error!(name: "tiering-stopped", "{text}");
            }
        }
        let pause = RETRY_PAUSES[1].min(RETRY_PAUSES[0] * (1u32 << (self.failures - 1).min(10)));
        (self.retry_at, self.problem) = (context.common.env.now() + pause, Some(problem));
    }

    fn succeeded<E: Env>(&mut self, partition: &Partition<E>) {
        if std::mem::take(&mut self.is_logged) {
            tracing::info!("{}-{}: tiered storage has no problem any more", partition.topic, partition.index);
        }
        (self.failures, self.problem) = (0, None);
    }
}

/// One round of a worker.
struct Round<'a, E: Env> {
    context: &'a Context<E>,
    partition: &'a Arc<Partition<E>>,
    known: &'a KnownManifest,
    worker: &'a mut Worker,
    /// The round has committed as many segments as one commit takes.
    has_more: bool,
}

impl<E: Env> Round<'_, E> {
    async fn run(&mut self) -> Result<(), Failure> {
        if self.worker.writer.is_none() && self.worker.needs_takeover(&self.log()?) {
            self.take_over().await?;
        }
        if self.worker.writer.is_none() {
            self.follow_attachment().await?;
            if let Some(run) = self.worker.retention {
                self.retain_locally(run).await?;
            }
            self.worker.retention = None;
            return Ok(());
        }
        self.track_erased().await?;
        // A segment that cannot be uploaded must not stop retention, and an object that cannot be deleted must not stop uploads.
        let uploaded = self.upload().await;
        let cleaned = self.clean_up().await;
        let swept = self.sweep_if_due().await;
        uploaded.and(cleaned).and(swept)
    }

    async fn clean_up(&mut self) -> Result<(), Failure> {
        let run = self.worker.retention;
        let expired = match run {
            Some(run) => self.expire(run).await,
            None => Ok(()),
        };
        self.commit_log_start().await?;
        if let Some(run) = run {
            self.retain_locally(run).await?;
            self.note_unrestorable()?;
            self.purge().await?;
            self.rewrite_if_due()?;
            self.erase_trimmed().await?;
        }
        expired?;
        self.worker.retention = None;
        Ok(())
    }

    fn log(&self) -> Result<TierState, Failure> {
        let log = self.partition.tier_state().filter(|_| !self.context.common.stopping.is_cancelled());
        log.ok_or(Failure::Postponed)
    }

    /// Returns the log and the committed manifest, if this broker still leads as it did at the takeover.
    fn leading(&self) -> Result<(TierState, Arc<Manifest>), Failure> {
        let log = self.log()?;
        let writer =
            self.worker.writer.as_ref().filter(|writer| writer.is_for(&log, self.partition.is_uploaded()));
        Ok((log, writer.ok_or(Failure::Postponed)?.manifest.clone()))
    }

    fn writer(&mut self) -> Result<&mut Writer, Failure> {
        self.worker.writer.as_mut().ok_or(Failure::Postponed)
    }

    /// Checks that this cluster still owns the prefix, in the generation of the takeover.
    async fn check_owner(&mut self) -> Result<(), Failure> {
        let generation = self.context.access.writable().await.map_err(|_| Failure::Postponed)?;
        self.worker.writer.take_if(|writer| writer.manifest.fence().generation != generation);
        self.writer().map(|_| ())
    }

    /// Commits a manifest that was derived from the last one. A commit that failed may still take effect, so only a new takeover
    /// tells what the bucket has.
    async fn commit(&mut self, next: Manifest) -> Result<(), Failure> {
        self.check_owner().await?;
        let mut writer = self.worker.writer.take().ok_or(Failure::Postponed)?;
        writer.manifest = Arc::new(self.context.access.bucket.commit(next).await?);
        let now = self.context.common.env.now();
        self.partition.uploads().hold(uploads::hold(self.context, self.partition, &writer.manifest));
        self.known.set_committed(writer.manifest.clone(), now);
        self.worker.writer = Some(writer);
        Ok(())
    }

    /// Makes the log start of the manifest and that of the log the higher of the two. Without tiering, retires all entries.
    async fn commit_log_start(&mut self) -> Result<(), Failure> {
        let ((log, manifest), context) = (self.leading()?, self.context);
        let is_enabled = self.writer()?.is_enabled;
        if is_enabled && log.log_start < manifest.log_start() {
            // This replica has missed a deletion. If its high watermark is still lower, a later round does this.
            self.partition.advance_log_start(log.epoch, manifest.log_start(), Reason::Leader);
        }
        let start =
            if is_enabled { uploads::log_start(self.partition, &log, &manifest) } else { manifest.end() };
        if start <= manifest.log_start() {
            return Ok(());
        }
        let _permit = acquire(&context.cleanups).await;
        let next = self.with_log_start(&manifest, start).await?;
        self.commit(next).await
    }

    async fn with_log_start(&self, manifest: &Manifest, start: Offset) -> Result<Manifest, BucketError> {
        let Context { common, access, .. } = self.context;
        let now = common.clock.wall(&common.env);
        access.bucket.resolve(manifest.partition(), |pages| manifest.with_log_start(start, now, pages)).await
    }
}
