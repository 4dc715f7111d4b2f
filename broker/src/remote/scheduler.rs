//! Knows the replicas that have work in the bucket, and starts their rounds.
//!
//! A replica is listed if its topic is tiered or backed up, or has been and may have left objects. Without any, there is no timer.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ottla_core::log::retention::Reason;
use ottla_core::{
    env::{Env, until},
    types::{PartitionId, Uuid},
};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{
    manifests::KnownManifest,
    status::Problem,
    worker::{Context, RetentionRun, Worker},
};
use crate::storage::partition::Partition;

/// How often the replicas are looked at. Retention's clock wakes the node at the same ticks.
const TICK: Duration = Duration::from_secs(1);
/// The replicas that are looked at before other tasks get their turn.
const REPLICAS_AT_ONCE: usize = 256;

/// One replica's state. It outlives a replica that is reopened or moved to another directory.
pub(super) struct Replica {
    pub(super) manifest: KnownManifest,
    work: Mutex<Work>,
}

struct Work {
    /// `None` during a round.
    worker: Option<Box<Worker>>,
    /// The latest run of retention that the worker has not been given.
    retention: Option<RetentionRun>,
    problem: Option<Problem>,
    /// Another task has committed the manifest.
    must_reload: bool,
}

impl Replica {
    fn new() -> Arc<Replica> {
        let work = Work { worker: Some(Box::default()), retention: None, problem: None, must_reload: false };
        Arc::new(Replica { manifest: KnownManifest::default(), work: Mutex::new(work) })
    }

    /// Why the last round failed.
    pub(super) fn problem(&self) -> Option<Problem> {
        self.work.lock().problem.clone()
    }

    /// Takes the worker out if it has something to do.
    fn take_due<E: Env>(&self, context: &Context<E>, partition: &Partition<E>) -> Option<Box<Worker>> {
        let mut guard = self.work.lock();
        let work = &mut *guard;
        let worker = work.worker.as_mut()?;
        worker.retention = work.retention.take().or(worker.retention);
        if std::mem::take(&mut work.must_reload) {
            worker.reload();
        }
        let is_due = worker.is_due(context, partition);
        work.problem = worker.problem();
        if is_due { work.worker.take() } else { None }
    }

    fn put_back(&self, worker: Box<Worker>) {
        let mut work = self.work.lock();
        (work.problem, work.worker) = (worker.problem(), Some(worker));
    }

    /// Has the worker read the manifest again.
    pub(super) fn reload(&self) {
        self.work.lock().must_reload = true;
    }

    /// Lets retention and compaction go on without the store. Once all remote records have expired, the ages of the local ones
    /// decide again (KAFKA-19952).
    fn bridge_outage<E: Env>(&self, context: &Context<E>, partition: &Partition<E>) {
        let (is_idle, run) = {
            let work = self.work.lock();
            (work.worker.is_some(), work.retention)
        };
        if is_idle {
            partition.uploads().hold(None);
        }
        if let Some(RetentionRun(Some(time))) = run
            && !partition.follows_link()
            && context.common.channel.quorum.is_recent()
            && let Some(log) =
                partition.tier_state().filter(|log| log.leads && log.log_start < log.local_start)
            && let Some(view) = self.manifest.view(&log)
            && let Some(config) = partition.config()
            && let Some(retention_ms) = config.retention_ms
            && view.manifest.has_all_expired(&config, time)
        {
            partition.advance_log_start(log.epoch, view.end, Reason::Time { retention_ms });
        }
    }
}

pub(super) struct Scheduler<E: Env> {
    pub(super) context: Context<E>,
    replicas: Mutex<BTreeMap<PartitionId, Arc<Replica>>>,
    /// The existing topics that are known to have had objects.
    stored_topics: Mutex<BTreeSet<Uuid>>,
    changed: Notify,
}

impl<E: Env> Scheduler<E> {
    pub(super) fn new(context: Context<E>) -> Arc<Scheduler<E>> {
        Arc::new(Scheduler {
            context,
            replicas: Mutex::default(),
            stored_topics: Mutex::default(),
            changed: Notify::new(),
        })
    }

    pub(super) fn find(&self, partition: PartitionId) -> Option<Arc<Replica>> {
        self.replicas.lock().get(&partition).cloned()
    }

    /// Has the replicas looked at before the next tick.
    pub(super) fn wake(&self) {
        self.changed.notify_one();
    }

    /// Returns a replica's state, and lists the replica if it is not yet.
    pub(super) fn replica(&self, partition: PartitionId) -> Arc<Replica> {
        let replica = self.replicas.lock().entry(partition).or_insert_with(Replica::new).clone();
        self.changed.notify_one();
        replica
    }

    /// Looks at replicas whose role or settings may have changed.
    pub(super) fn settle(&self, changed: &[Arc<Partition<E>>]) {
        for partition in changed {
            let has_objects = self.stored_topics.lock().contains(&partition.topic_id);
            if has_objects || partition.is_uploaded() {
                self.replica(partition.id());
            }
        }
    }

    /// Notes that a topic may have objects, even if it is not tiered any more.
    pub(super) fn note_stored(&self, topic: Uuid) {
        self.stored_topics.lock().insert(topic);
    }

    /// Forgets a deleted topic, and returns whether it may have objects.
    pub(super) fn forget(&self, topic: Uuid) -> bool {
        self.stored_topics.lock().remove(&topic)
    }

    /// Takes the topics that the bucket has folders of.
    pub(super) fn found(&self, topics: &BTreeSet<Uuid>) {
        let replicas = &self.context.common.replicas;
        let image = replicas.image();
        self.stored_topics.lock().extend(topics.iter().filter(|id| image.topic_by_id(**id).is_some()));
        let stored =
            |partition: &Arc<Partition<E>>| topics.contains(&partition.topic_id).then(|| partition.clone());
        self.settle(&replicas.filter_map(stored));
    }

    /// Gives a run of retention to every replica.
    pub(super) fn retain(&self, run: RetentionRun) {
        let replicas = self.replicas.lock();
        replicas.values().for_each(|replica| replica.work.lock().retention = Some(run));
        if !replicas.is_empty() {
            self.changed.notify_one();
        }
    }

    /// Starts the rounds that are due. Never returns.
    pub(super) async fn run(self: Arc<Self>) {
        let env = &self.context.common.env;
        loop {
            let all: Vec<_> =
                self.replicas.lock().iter().map(|(id, replica)| (*id, replica.clone())).collect();
            if all.is_empty() {
                self.changed.notified().await;
                continue;
            }
            for (count, (id, replica)) in (1usize..).zip(all) {
                self.start_if_due(id, replica);
                if count.is_multiple_of(REPLICAS_AT_ONCE) {
                    env.yield_now().await;
                }
            }
            until(env.next_tick(TICK), self.changed.notified()).await;
        }
    }

    fn start_if_due(self: &Arc<Self>, id: PartitionId, replica: Arc<Replica>) {
        let common = &self.context.common;
        let Some(partition) = common.replicas.find_by_id(id.topic, id.index) else {
            // If the replica comes back, a round that is still under way must not get a second worker beside it.
            let mut replicas = self.replicas.lock();
            if replica.work.lock().worker.is_some()
                && common.replicas.find_by_id(id.topic, id.index).is_none()
            {
                replicas.remove(&id);
            }
            return;
        };
        if self.context.access.is_failing() {
            return replica.bridge_outage(&self.context, &partition);
        }
        let Some(mut worker) = replica.take_due(&self.context, &partition) else { return };
        let this = self.clone();
        common.env.spawn("tiering", async move {
            let context = &this.context;
            while worker.run(context, &partition, &replica.manifest).await {
                let mut work = replica.work.lock();
                worker.retention = work.retention.take().or(worker.retention);
                work.problem = worker.problem();
            }
            replica.put_back(worker);
        });
    }
}
