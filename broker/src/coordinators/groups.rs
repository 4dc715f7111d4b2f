//! Runs the group coordinators on the partitions of `__consumer_offsets`.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_core::{
    env::Env,
    errors::ErrorCode,
    group::{GroupCoordinator, messages::Request},
    types::{Mono, PartitionIndex, Uuid},
};
use tokio::sync::Notify;

use super::{
    Coordinators,
    shard::{ShardDriver, ShardError},
    witnesses,
};
use crate::{
    common::settings::OFFSETS_TOPIC,
    controller::Common,
    storage::{
        partition::{Appended, Partition, transactions::TransactionEnd},
        replicas::ReplicaManager,
    },
};

/// How many coordinators delete a topic's offsets before the task yields.
const SHARDS_AT_ONCE: u32 = 8;
/// The pause before a coordinator that could not append is asked again to delete a topic's offsets.
const DELETION_BACKOFF: Duration = Duration::from_secs(5);

/// A coordinator of the groups of one partition.
pub(crate) type GroupDriver<E> = ShardDriver<E, GroupCoordinator>;

/// The group coordinators that this broker runs.
pub(crate) struct Groups<E: Env> {
    common: Common<E>,
    coordinators: Coordinators<E, GroupCoordinator>,
    /// Notified when share groups may have work without a running task: after a coordinator has loaded, or
    /// the topics have changed.
    pub(crate) may_have_work: Arc<Notify>,
    /// Set while committed offsets beyond the log ends are being corrected after a restore from a backup.
    /// Consumers must not resume from those offsets.
    is_restoring: AtomicBool,
}

/// Group event counters of a broker, since its current coordinators started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupStats {
    /// The number of new generations and target assignment epochs.
    pub rebalances: u64,
    /// The number of members that were evicted after a timeout.
    pub evictions: u64,
    /// The number of requests that were rejected for an unknown or stale member identity.
    pub fenced: u64,
    /// The number of coordinators that have replayed a non-empty log.
    pub loads: u64,
}

impl std::ops::AddAssign for GroupStats {
    fn add_assign(&mut self, other: GroupStats) {
        self.rebalances += other.rebalances;
        self.evictions += other.evictions;
        self.fenced += other.fenced;
        self.loads += other.loads;
    }
}

impl<E: Env> Groups<E> {
    /// Creates the set with no coordinator running yet.
    pub(crate) fn new(common: &Common<E>) -> Arc<Groups<E>> {
        let (settings, replicas) = (common.settings.clone(), common.replicas.clone());
        let may_have_work = Arc::new(Notify::new());
        let (env, loaded) = (common.env.clone(), may_have_work.clone());
        let coordinators = Coordinators::new(
            common,
            OFFSETS_TOPIC,
            common.settings.latest().groups.commit_timeout,
            move || {
                let settings = settings.latest();
                let groups = &settings.groups;
                let mut coordinator = GroupCoordinator::new(groups.config.clone());
                coordinator.set_streams_config(groups.streams);
                coordinator
            },
            move |driver| {
                let (env, replicas, loaded) = (env.clone(), replicas.clone(), loaded.clone());
                Box::pin(async move {
                    loaded.notify_one();
                    delete_orphaned_offsets(&env, replicas, &driver);
                })
            },
        );
        Arc::new(Groups { common: common.clone(), coordinators, may_have_work, is_restoring: false.into() })
    }

    /// Sets whether offsets are being corrected.
    pub(crate) fn set_restoring(&self, is_restoring: bool) {
        self.is_restoring.store(is_restoring, Ordering::Relaxed);
    }

    /// Returns the names of the assignors that members may request.
    pub(crate) fn assignors(&self) -> Vec<&'static str> {
        let settings = self.common.settings.latest();
        settings.groups.config.consumer.assignors.iter().map(|assignor| assignor.name()).collect()
    }

    /// The coordinators that this broker runs now.
    pub(crate) fn running(&self) -> Vec<Arc<GroupDriver<E>>> {
        self.coordinators.running()
    }

    /// Sums the counters of the running coordinators.
    pub(crate) fn stats(&self) -> GroupStats {
        let mut stats = GroupStats::default();
        for driver in self.coordinators.running() {
            let counts = driver.inspect(GroupCoordinator::counts).unwrap_or_default();
            stats.rebalances += counts.rebalances;
            stats.evictions += counts.evictions;
            stats.fenced += counts.fenced;
            stats.loads += driver.loads();
        }
        stats
    }

    /// Compares each coordinator with the replay of its log.
    ///
    /// # Errors
    /// A coordinator differs from its log.
    pub(crate) async fn verify(&self) -> Result<(), String> {
        self.coordinators.verify(GroupCoordinator::stores_the_same_as).await
    }

    /// Starts and returns the coordinators of all partitions that this broker leads, if the topic exists. New
    /// coordinators replay their logs.
    pub(crate) fn start_all(&self) -> Vec<Arc<GroupDriver<E>>> {
        self.coordinators.start_all()
    }

    /// Returns the coordinator of a group.
    ///
    /// # Errors
    /// The topic does not exist yet, another broker leads the partition, or offsets are being corrected.
    pub(crate) fn coordinator(&self, group: &str) -> Result<Arc<GroupDriver<E>>, ShardError> {
        match self.is_restoring.load(Ordering::Relaxed) && !self.common.channel.reach.is_deposed() {
            true => Err(ShardError::Loading),
            false => self.coordinators.of(group).inspect(|driver| self.prepare(driver)),
        }
    }

    /// Applies changed settings to all coordinators. Offsets also expire in one that gets no request.
    pub(crate) fn apply_settings(&self) {
        self.coordinators.running().iter().for_each(|driver| self.prepare(driver));
    }

    /// Applies the dynamic settings to a coordinator, and logs a warning if it has reached its group limit.
    fn prepare(&self, driver: &GroupDriver<E>) {
        let (settings, mut is_full) = (self.common.settings.latest(), false);
        driver.configure(|coordinator| {
            coordinator.set_assignment_interval(settings.groups.config.consumer.assignment_interval_ms);
            coordinator.set_streams_config(settings.groups.streams);
            coordinator.set_offsets_retention(settings.groups.config.retention_ms);
            is_full = coordinator.is_full();
        });
        if is_full {
            let share = settings.groups.config.groups_max;
            let why = format!(
                "a partition of {OFFSETS_TOPIC} has reached its share of ottla.groups.max ({share}) and refuses new groups: delete unused groups, or raise the limit"
            );
            self.common.metrics.warn_once(&why, self.common.env.now());
        }
    }

    /// Returns the coordinator of a group, after confirming that it has everything that was committed before
    /// `since`.
    ///
    /// # Errors
    /// As [`Groups::coordinator`], or the other replicas do not confirm its leadership.
    pub(crate) async fn confirmed(
        &self,
        group: &str,
        since: Mono,
    ) -> Result<Arc<GroupDriver<E>>, ShardError> {
        let driver = self.coordinator(group)?;
        witnesses::confirm(&self.common, &driver, since).await?;
        Ok(driver)
    }

    /// Appends a transaction marker to a partition of `__consumer_offsets`.
    ///
    /// # Errors
    /// The coordinator is not active on this broker, or the marker is stale.
    pub(crate) fn end_transaction(
        &self,
        index: PartitionIndex,
        ending: &TransactionEnd,
    ) -> Result<Appended, ErrorCode> {
        let driver = self.coordinators.at(index).map_err(|_| ErrorCode::NotLeaderOrFollower)?;
        driver.end_transaction(ending)
    }

    /// Starts the coordinators of the changed partitions that this broker now leads, and stops those of the
    /// others.
    pub(crate) fn settle(&self, changed: &[Arc<Partition<E>>]) {
        self.coordinators.on_leadership_change(changed);
    }

    /// Returns a message that names the setting which prevents the topic's creation, if the topic is needed
    /// and missing.
    pub(crate) fn creation_error(&self) -> Option<String> {
        self.coordinators.creation_error()
    }

    /// Creates the internal topic if it does not exist.
    ///
    /// # Errors
    /// The reason why the topic cannot be created.
    pub(crate) async fn ensure_topic(&self) -> Result<(), String> {
        let settings = self.common.settings.latest();
        self.coordinators.ensure_topic(&settings.groups.topic).await
    }

    /// Lowers committed offsets to the log end offsets after a restore. The offsets may have been backed up
    /// later than the records.
    pub(crate) async fn correct_offsets(self: Arc<Self>) {
        let mut ends = BTreeMap::new();
        for partition in self.common.replicas.all() {
            if let Ok((end, _)) = partition.ends() {
                ends.insert((partition.topic.to_string(), partition.index), end.0);
            }
        }
        let repair = move |driver: Arc<GroupDriver<E>>| {
            let request = Request::LogsEnd(ends.clone());
            async move { driver.ask(request).await.map(drop) }
        };
        self.coordinators.repair_all(repair).await;
        self.set_restoring(false);
    }

    /// Deletes the offsets that groups have committed for a deleted topic.
    pub(crate) async fn delete_topic_offsets(self: Arc<Self>, topic: String, id: Uuid) {
        let deletions = self.start_all().into_iter().map(|driver| (driver, topic.clone())).collect();
        delete_offsets(self.common.env.clone(), deletions, Some(id), |_| true).await;
    }
}

/// Deletes the committed offsets of topics that no longer exist. They are left behind if a broker stops
/// between deleting a topic and deleting its offsets, and must not apply to a new topic with the same name.
fn delete_orphaned_offsets<E: Env>(env: &E, replicas: Arc<ReplicaManager<E>>, driver: &Arc<GroupDriver<E>>) {
    let topics = driver.inspect(GroupCoordinator::committed_topics).unwrap_or_default();
    let is_deleted = move |topic: &str| replicas.partition_count(topic) == 0;
    let orphaned = topics.into_iter().filter(|topic| is_deleted(topic));
    let deletions = Vec::from_iter(orphaned.map(|topic| (driver.clone(), topic)));
    if !deletions.is_empty() {
        env.spawn("forget-offsets", delete_offsets(env.clone(), deletions, None, is_deleted));
    }
}

/// Makes each coordinator delete the offsets of a topic. One that cannot append is asked again. One that is loading, or
/// its successor, finds the offsets by itself.
async fn delete_offsets<E: Env>(
    env: E,
    mut deletions: Vec<(Arc<GroupDriver<E>>, String)>,
    id: Option<Uuid>,
    is_deleted: impl Fn(&str) -> bool,
) {
    loop {
        for (n, (driver, topic)) in (1u32..).zip(std::mem::take(&mut deletions)) {
            // Yield, because thousands of topics may be deleted at once, each with its own task.
            if n.is_multiple_of(SHARDS_AT_ONCE) {
                env.yield_now().await;
            }
            if is_deleted(&topic)
                && let Err(ShardError::TooFewInSync) =
                    driver.ask(Request::TopicDeleted(topic.clone(), id)).await
            {
                deletions.push((driver, topic));
            }
        }
        if deletions.is_empty() {
            return;
        }
        env.sleep(DELETION_BACKOFF).await;
    }
}
