//! Tiered storage: uploads closed segments to an object store, applies retention to both tiers, and reads the remote one.
//!
//! The bucket is the only list of what is uploaded. [`Remote`] gives the rest of the broker that bucket, and each partition's
//! manifest and status. Nothing here delays a start: the store is checked in the background.

mod access;
pub(crate) mod adoption;
mod attach;
pub(crate) mod bucket;
mod copier;
mod deleted_topics;
mod deletion;
mod history;
mod manifests;
pub(crate) mod read;
mod scheduler;
pub(crate) mod status;
mod undelete;
mod worker;

use std::time::Duration;
use std::{collections::BTreeSet, sync::Arc};

use ottla_core::controller::{TopicImage, store::Binding};
use ottla_core::{
    controller::Image,
    env::Env,
    log::retention_clock::RetentionTime,
    remote::{Manifest, keys},
    types::{Offset, Timestamp, Uuid},
};
use tokio::sync::Notify;

pub(crate) use self::attach::Attachment;
use self::history::History;
pub(crate) use self::status::{PartitionStatus, Problem, StoreStatus, View};
use self::{
    access::Access,
    bucket::Bucket,
    deleted_topics::DeletedTopics,
    scheduler::{Replica, Scheduler},
    worker::{Context, RetentionRun},
};
use crate::{
    controller::Common,
    storage::{partition::Partition, replicas::Delta},
};

/// How often a task looks whether a worker has done what it waits for.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A broker's tiered storage.
pub(crate) struct Remote<E: Env> {
    common: Common<E>,

    /// The store, or why this broker has none.
    store: Result<Store<E>, Problem>,
}

struct Store<E: Env> {
    access: Arc<Access<E>>,
    scheduler: Arc<Scheduler<E>>,
    deleted_topics: Arc<DeletedTopics<E>>,
}

impl<E: Env> Remote<E> {
    /// Opens the configured store, without a request.
    pub(crate) fn new(common: &Common<E>) -> Arc<Remote<E>> {
        let config = common.settings.latest().remote.clone();

        let unconfigured = || {
            let fix =
                "set remote.log.storage.system.enable=true and ottla.remote.storage.url, and restart it";
            Problem::new("this broker has no object store", fix)
        };
        let store = config.ok_or_else(unconfigured).and_then(|config| {
            let access = Arc::new(Access::open(&common.env, common.channel.clone(), &config.store)?);
            let deleted_topics = Arc::new(DeletedTopics::new(common, access.clone()));
            let scheduler = Scheduler::new(Context::new(common, access.clone(), config));
            Ok(Store { access, scheduler, deleted_topics })
        });
        Arc::new(Remote { common: common.clone(), store })
    }

    /// Starts the background tasks of a broker that has joined its cluster.
    pub(crate) fn start(&self) {
        let Store { access, scheduler, deleted_topics } = match &self.store {
            Ok(store) => store,
            Err(problem) if self.is_wanted() => {
                return tracing::error!(name: "store-access", "this broker uploads nothing: {problem}");
            }
            Err(_) => return,
        };
        for topic in self.common.replicas.image().topics().filter(|topic| self.uploads(topic)) {
            scheduler.note_stored(topic.id);
        }
        let (access, deleted_topics, told) = (access.clone(), deleted_topics.clone(), scheduler.clone());
        self.spawn("watch-store", async move { access.watch().await });
        self.spawn("schedule-tiering", scheduler.clone().run());
        self.spawn("deleted-topics", async move {
            let found = move |topics: &BTreeSet<Uuid>| told.found(topics);
            deleted_topics.run(&found).await
        });
    }

    fn spawn(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let stopping = self.common.stopping.clone();
        self.common.env.spawn(name, async move {
            stopping.run_until_cancelled(task).await;
        });
    }

    fn store(&self) -> Result<&Store<E>, Problem> {
        self.store.as_ref().map_err(Problem::clone)
    }

    /// Whether the settings name a store, or ask for a backup that needs one.
    fn is_wanted(&self) -> bool {
        let settings = self.common.settings.latest();
        settings.remote.is_some()
            || settings
                .config
                .get("ottla.remote.backup.all.topics")
                .is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Whether a topic is tiered or backed up.
    pub(crate) fn uploads(&self, topic: &TopicImage) -> bool {
        self.common.settings.latest().config.uploads_topic(topic.name.as_str(), &topic.configs)
    }

    pub(crate) fn history<'a>(
        &'a self,
        partition: &'a Arc<Partition<E>>,
        manifest: &'a Manifest,
    ) -> Result<History<'a, E>, Problem> {
        Ok(History { common: &self.common, bucket: self.bucket()?, partition, manifest })
    }

    /// Uploads the committed records of those `partitions` that this broker leads. Returns whether all were in time.
    pub(crate) async fn flush(&self, mut partitions: Vec<Arc<Partition<E>>>, within: Duration) -> bool {
        let Ok(store) = &self.store else { return true };
        partitions.retain(|partition| partition.is_uploaded() && !partition.tiering().is_copy_disabled);
        let mut waiting = Vec::from_iter(
            partitions
                .into_iter()
                .filter(|partition| partition.led_epoch().is_some())
                .map(|partition| (partition.uploads().request(), partition)),
        );
        let deadline = self.common.env.now() + within;
        loop {
            waiting.retain(|(end, partition)| {
                end.0 > 0
                    && partition.led_epoch().is_some()
                    && self.view(partition).is_none_or(|view| !view.is_own || view.manifest.end() < *end)
            });
            if waiting.is_empty() || store.access.is_failing() || self.common.env.now() >= deadline {
                return waiting.is_empty();
            }
            store.scheduler.wake();
            self.common.env.sleep(POLL_INTERVAL).await;
        }
    }

    /// Whether a later leader would attach records below `start` again, because the manifest has yet to give them up.
    pub(crate) fn would_attach_below(&self, partition: &Partition<E>, start: Offset) -> bool {
        partition.is_tiered()
            && self.view(partition).is_some_and(|view| {
                view.manifest.log_start() < start && start.0 <= view.manifest.annotations.attached_below
            })
    }

    /// The bucket, for reading.
    pub(crate) fn bucket(&self) -> Result<&Arc<Bucket<E>>, Problem> {
        Ok(&self.store()?.access.bucket)
    }

    /// The bucket, if the store honours conditional writes and a recent check has found that this cluster owns it.
    pub(crate) async fn writable(&self) -> Result<&Arc<Bucket<E>>, Problem> {
        let access = &self.store()?.access;
        access.writable().await?;
        Ok(&access.bucket)
    }

    /// The generation in which this cluster owns the bucket, or last owned it.
    pub(crate) async fn generation(&self) -> Result<u32, Problem> {
        let access = &self.store()?.access;
        access.generation().await
    }

    /// The state of the store; `None` if none is configured.
    pub(crate) fn store_status(&self) -> Option<StoreStatus> {
        self.is_wanted().then(|| match &self.store {
            Ok(store) => store.access.status(),
            Err(problem) => {
                StoreStatus { is_fenced: false, is_unchecked: false, problem: Some(problem.clone()) }
            }
        })
    }

    fn find(&self, partition: &Partition<E>) -> Option<Arc<Replica>> {
        self.store.as_ref().ok()?.scheduler.find(partition.id())
    }

    /// The latest manifest that this broker has read or committed, compared with the log. This makes no request.
    pub(crate) fn view(&self, partition: &Partition<E>) -> Option<View> {
        self.find(partition)?.manifest.view(&partition.tier_state()?)
    }

    /// Reads a partition's newest manifest of this cluster's generation, whatever the local log has.
    pub(crate) async fn newest_manifest(
        &self,
        partition: &Partition<E>,
    ) -> Result<Option<Arc<Manifest>>, Problem> {
        manifests::load(&self.store()?.access, partition.id()).await
    }

    /// Reads the manifest again in the background, and then notifies `signal`, also after a failure. Callers share the loads, which
    /// are paced.
    pub(crate) fn refresh(self: &Arc<Self>, partition: &Arc<Partition<E>>, signal: &Arc<Notify>) {
        let Ok(store) = &self.store else { return signal.notify_one() };
        let replica =
            store.scheduler.find(partition.id()).unwrap_or_else(|| store.scheduler.replica(partition.id()));
        let Some(at) = replica.manifest.wait(signal) else { return };
        let (this, partition) = (self.clone(), partition.clone());
        self.common.env.spawn("load-manifest", async move {
            this.common.env.sleep_until(at).await;
            let loaded = this.load(&partition, &replica).await;
            replica.manifest.end_load(loaded.err(), this.common.env.now());
        });
    }

    async fn load(&self, partition: &Partition<E>, replica: &Replica) -> Result<(), Problem> {
        if self.view(partition).is_some_and(|view| view.is_own) {
            return Ok(());
        }
        let (access, began) = (&self.store()?.access, self.common.env.now());
        let manifest = manifests::load(access, partition.id()).await?;
        let is_missing = manifest.is_none();
        replica.manifest.set_loaded(manifest, began, partition.epoch());
        if is_missing && partition.tier_state().is_some_and(|log| log.log_start < log.local_start) {
            return Err(self.no_manifest(partition));
        }
        Ok(())
    }

    fn no_manifest(&self, partition: &Partition<E>) -> Problem {
        let url = self.bucket().map_or("the object store", |bucket| bucket.url());
        Problem::new(
            format!("there is no manifest in {url}/{}", keys::manifest_folder(partition.id())),
            "check that ottla.remote.storage.url is the same on all brokers and has not changed, or put the objects back",
        )
    }

    /// Does the same as [`Remote::refresh`], and waits for the result.
    pub(crate) async fn refreshed(self: &Arc<Self>, partition: &Arc<Partition<E>>) -> Result<View, Problem> {
        self.store()?;
        let signal = Arc::new(Notify::new());
        self.refresh(partition, &signal);
        signal.notified().await;
        match self.find(partition).and_then(|replica| replica.manifest.problem(self.common.env.now())) {
            Some(problem) => Err(problem),
            None => self.view(partition).ok_or_else(|| self.no_manifest(partition)),
        }
    }

    /// What keeps a replica from using the store. A problem of the whole store comes first.
    pub(crate) fn problem(&self, partition: &Partition<E>) -> Option<Problem> {
        let of_store = self.store().map_or_else(Some, |store| store.access.status().problem);
        of_store.or_else(|| {
            let replica = self.find(partition)?;
            replica.problem().or_else(|| replica.manifest.problem(self.common.env.now()))
        })
    }

    /// The state of a replica; `None` if it is offline or its topic is neither tiered nor backed up.
    pub(crate) async fn status(&self, partition: &Partition<E>) -> Option<PartitionStatus> {
        let log = partition.tier_state().filter(|_| partition.is_uploaded())?;
        let view = self.find(partition).and_then(|replica| replica.manifest.view(&log));
        let uploaded_end = view.as_ref().map(|view| view.end).filter(|end| log.log_start < *end);
        let pending = uploaded_end.map_or(log.local_start, |end| end.max(log.local_start));
        let pending = Some(pending).filter(|from| log.leads && *from < log.log_end);
        let oldest_pending = match pending {
            Some(from) => self.arrival(partition, from).await,
            None => None,
        };
        Some(PartitionStatus {
            leads: log.leads,
            local_bytes: log.local_bytes,
            local_start: log.local_start,
            remote_bytes: view.as_ref().map_or(0, |view| view.manifest.bytes()),
            remote_segments: view.as_ref().map_or(0, |view| view.manifest.segments()),
            uploaded_end,
            oldest_pending,
            problem: self.problem(partition).or_else(|| {
                let manifest = view?.manifest;
                self.recent_loss(&manifest).or_else(|| self.erased_records(&manifest, log.log_start))
            }),
        })
    }

    /// Reports a gap for as long as a restore can go back to before it.
    fn recent_loss(&self, manifest: &Manifest) -> Option<Problem> {
        let (lost, at) = manifest.last_gap()?;
        let fix = "`ottla restore --until` may still find them; this is reported for ottla.remote.backup.retention.ms";
        let cause = format!(
            "unclean elections have lost offsets {} to {}, which consumers skip",
            lost.start,
            lost.end + -1
        );
        self.is_within_backup_retention(at).then(|| Problem::new(cause, fix))
    }

    /// Reports erased records that are served again. The report ends by itself, because an operator may choose to keep them.
    fn erased_records(&self, manifest: &Manifest, log_start: Offset) -> Option<Problem> {
        let below = manifest.annotations.serves_erased_below;
        let since = Timestamp(manifest.annotations.serves_erased_since);
        (log_start.0 < below && self.is_within_backup_retention(since)).then(|| {
            Problem::new(
                format!("consumers may get records that compaction had erased, below offset {below}"),
                "`ottla topic trim` removes all records below it; this is reported for ottla.remote.backup.retention.ms",
            )
        })
    }

    fn is_within_backup_retention(&self, at: Timestamp) -> bool {
        let retention = self.common.settings.latest().remote.as_ref().map(|remote| remote.backup_retention);
        retention.is_some_and(|span| !self.common.clock.expiry().is_over(at, span.as_millis() as i64))
    }

    /// When a record arrived. For one from before this process, the time of its file is the closer bound.
    async fn arrival(&self, partition: &Partition<E>, offset: Offset) -> Option<Timestamp> {
        partition.load(offset, 0).await;
        let env = &self.common.env;
        let noted = partition
            .uploads()
            .waiting_since(offset)
            .map(|at| env.wall().0 - env.now().since(at).as_millis() as i64);
        noted.into_iter().chain(partition.arrival_of(offset.0)).min().map(Timestamp)
    }

    /// Notes which topics are tiered, before the replicas are settled, and which have been deleted. A snapshot may hide a topic
    /// that was tiered and has been deleted or switched off since.
    pub(crate) fn take_in(&self, delta: &Delta, image: &Image, is_snapshot: bool) {
        let Ok(store) = &self.store else { return };
        if let Some(binding) = Binding::own(image) {
            store.access.note_binding(binding);
        }
        let touched = delta.touched.keys().filter_map(|id| image.topic_by_id(*id));
        touched.filter(|topic| self.uploads(topic)).for_each(|topic| store.scheduler.note_stored(topic.id));
        let stored = delta.removed.iter().filter(|id| store.scheduler.forget(**id)).count();
        let may_be_attached = !delta.touched.is_empty() && store.deleted_topics.has_unknown();
        if 0 < stored || is_snapshot || may_be_attached {
            store.deleted_topics.wake();
        }
    }

    /// Looks at the replicas whose role or settings may have changed.
    pub(crate) fn settle(&self, changed: &[Arc<Partition<E>>]) {
        if let Ok(store) = &self.store {
            store.scheduler.settle(changed);
        }
    }

    /// Applies retention in the background. Without a `time`, nothing is removed for its age.
    pub(crate) fn retain(&self, time: Option<RetentionTime>) {
        if let Ok(store) = &self.store {
            store.scheduler.retain(RetentionRun(time));
            store.deleted_topics.wake_if_due();
        }
    }
}
