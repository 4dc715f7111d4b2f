//! The partitions of this broker: made, found and removed as the metadata says, each with its role.

mod checkpoints;
mod copy;
mod creating;
mod deferring;
mod delta;
pub(crate) mod health;
mod journal;
mod leftovers;
mod locating;
mod moves;
mod opening;
mod placing;
mod reopening;
mod retention;
mod tiering;
mod topic_id;
pub(crate) mod watching;

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicBool},
};

use hashlink::LinkedHashMap;
use ottla_core::{
    config::is_tiered,
    controller::{Image, PartitionImage, TopicImage, health_view::HealthView},
    env::{Env, disk::Trouble},
    errors::ErrorCode,
    limits::INTERNAL_SEGMENT_MAX_BYTES,
    log::{Log, LogConfig},
    planted,
    replica::Proposal,
    share::config::STATE_TOPIC,
    types::{INTERNAL_TOPICS, LeaderEpoch, NodeId, Offset, PartitionId, PartitionIndex, Uuid, is_internal},
};
use parking_lot::RwLock;

pub(crate) use self::{
    checkpoints::{CLEAN_FILE, Checkpoints, clean_marker, is_clean, log_starts, log_states, remove_marker},
    delta::Delta,
    leftovers::{is_deleted, is_replaced, leftover_name, split},
    topic_id::{is_id_of, stored_id},
};
use self::{moves::Moves, placing::Placer};
use crate::{
    common::{published::Published, settings::Settings},
    storage::{
        log_dir::{Health, LogDir, Unusable},
        partition::{
            Offline, Partition,
            shared::{NodeWide, Shared},
            storage_errors::Checkpointed,
        },
        placement::Placement,
    },
};

/// Topics, or partitions of one, that are made before other tasks get their turn.
const MADE_AT_ONCE: usize = 64;

/// The partitions of a topic that this broker holds, by number.
type Partitions<E> = BTreeMap<PartitionIndex, Arc<Partition<E>>>;

/// The partitions of this broker.
pub(crate) struct ReplicaManager<E: Env> {
    env: E,
    node: NodeId,
    published: Arc<Published<Image>>,
    settings: Arc<Published<Settings>>,
    /// The log directories by their indexes, the primary first.
    pub(crate) dirs: Vec<Arc<LogDir<E>>>,
    pub(crate) unusable: Vec<Unusable>,
    /// For the offline partitions that have no directory.
    nowhere: Arc<Shared<E>>,
    placer: Placer,
    pub(crate) moves: Moves,
    /// The metadata log: checkpointed with the others, but no topic's.
    metadata: Arc<Partition<E>>,
    table: RwLock<Table<E>>,
    /// A task opens again what could not be made or opened.
    pub(crate) opens_again: AtomicBool,
}

/// The parts that all partitions of a broker share.
pub(crate) struct Parts<E: Env> {
    pub(crate) env: E,
    pub(crate) node: NodeId,
    pub(crate) dirs: Vec<Arc<LogDir<E>>>,
    pub(crate) unusable: Vec<Unusable>,
    pub(crate) placement: Placement,
    pub(crate) image: Arc<Published<Image>>,
    pub(crate) settings: Arc<Published<Settings>>,
    pub(crate) metadata: Arc<Partition<E>>,
}

/// Partitions of a topic whose copy a broker does not trust.
#[derive(Default)]
pub(crate) struct Doubted {
    pub(crate) partitions: Vec<i32>,
    /// The partitions among them whose copy is damaged.
    pub(crate) damaged: Vec<i32>,
}

struct Table<E: Env> {
    by_name: BTreeMap<String, Partitions<E>>,
    names: BTreeMap<Uuid, String>,
    /// The same partitions. Fetches look each one up several times, and a search of the trees misses the cache at every level.
    by_id: LinkedHashMap<PartitionId, Arc<Partition<E>>>,
}

/// Kafka's name for a partition's directory.
pub(crate) fn directory(topic: &str, index: PartitionIndex) -> String {
    format!("{topic}-{index}")
}

/// Kafka's name for the file in it that has the topic's id.
pub(crate) const PARTITION_FILE: &str = "partition.metadata";

/// The room that the directory and the files of an empty log take.
const EMPTY_LOG_BYTES: u64 = 16 * 1024;

pub(crate) fn metadata_file(id: Uuid) -> String {
    format!("version: 0\ntopic_id: {id}\n")
}

impl<E: Env> ReplicaManager<E> {
    /// No partitions yet. `checkpoints` are those of the directories.
    pub(crate) fn new(parts: Parts<E>, checkpoints: &[Checkpoints]) -> Arc<Self> {
        let Parts { env, node, dirs, unusable, placement, image, settings, metadata } = parts;
        let table = RwLock::new(Table {
            by_name: BTreeMap::new(),
            names: BTreeMap::new(),
            by_id: LinkedHashMap::new(),
        });
        let (node_wide, disk) = (dirs[0].flusher.shared.node.clone(), dirs[0].disk.clone());
        Arc::new_cyclic(|this: &std::sync::Weak<Self>| {
            for (dir, checkpoints) in dirs.iter().zip(checkpoints) {
                let (this, index) = (this.clone(), dir.index);
                let all = move || this.upgrade().map(|replicas| replicas.all_in(&replicas.dirs[index]));
                dir.flusher.register(checkpoints.inherited(), checkpoints.unsynced.clone(), all);
                dir.flusher.shared.log_states.inherit(checkpoints.states.clone());
                *dir.checkpointed.lock() = checkpoints.names();
            }
            ReplicaManager {
                nowhere: Shared::new(env.clone(), node_wide, None, "log.dirs", disk),
                env,
                node,
                published: image,
                settings,
                dirs,
                unusable,
                placer: Placer::new(placement),
                moves: Moves::default(),
                metadata,
                table,
                opens_again: false.into(),
            }
        })
    }

    /// The directory that has the metadata log.
    pub(crate) fn primary(&self) -> &Arc<LogDir<E>> {
        &self.dirs[0]
    }

    /// The directory of a partition. An offline partition may have none.
    pub(crate) fn dir_of(&self, partition: &Partition<E>) -> Option<&Arc<LogDir<E>>> {
        partition.dir().map(|index| &self.dirs[index])
    }

    /// The state that all partitions share.
    pub(crate) fn node_wide(&self) -> &NodeWide<E> {
        &self.nowhere.node
    }

    /// The partition of a topic's name, if this broker holds it.
    pub(crate) fn find(&self, topic: &str, index: PartitionIndex) -> Option<Arc<Partition<E>>> {
        let table = self.table.read();
        table.by_name.get(topic)?.get(&index).cloned()
    }

    /// How many partitions a topic has; none if there is no such topic.
    pub(crate) fn partition_count(&self, topic: &str) -> usize {
        self.published.latest().topic(topic).map_or(0, |topic| topic.partitions.len())
    }

    /// The partition of a topic's id, if this broker holds it.
    pub(crate) fn find_by_id(&self, id: Uuid, index: PartitionIndex) -> Option<Arc<Partition<E>>> {
        let table = self.table.read();
        table.by_id.get(&PartitionId { topic: id, index }).cloned()
    }

    /// The metadata.
    pub(crate) fn image(&self) -> Arc<Image> {
        self.published.latest()
    }

    /// Whether there is such a partition, here or elsewhere.
    pub(crate) fn exists(&self, topic: &str, index: PartitionIndex) -> bool {
        self.absence(topic, index) != ErrorCode::UnknownTopicOrPartition
    }

    /// Why a partition is not here: another broker holds it, or there is none.
    pub(crate) fn absence(&self, topic: &str, index: PartitionIndex) -> ErrorCode {
        let image = self.published.latest();
        let count = image.topic(topic).map_or(0, |topic| topic.partitions.len());
        match index.place() {
            Some(index) if index < count => ErrorCode::NotLeaderOrFollower,
            _ => ErrorCode::UnknownTopicOrPartition,
        }
    }

    /// The same, by the topic's id.
    pub(crate) fn absence_by_id(&self, id: Uuid, index: PartitionIndex) -> ErrorCode {
        let image = self.published.latest();
        match image.topic_by_id(id) {
            None => ErrorCode::UnknownTopicId,
            Some(_) if image.partition(id, index).is_some() => ErrorCode::NotLeaderOrFollower,
            Some(_) => ErrorCode::UnknownTopicOrPartition,
        }
    }

    /// The ids of the topics of which partitions are here.
    pub(crate) fn topics(&self) -> Vec<Uuid> {
        self.table.read().names.keys().copied().collect()
    }

    /// Every partition, in the order of names and numbers.
    pub(crate) fn all(&self) -> Vec<Arc<Partition<E>>> {
        self.filter_map(|partition| Some(partition.clone()))
    }

    /// Returns what `view` makes of each partition, in the same order.
    pub(crate) fn filter_map<T>(&self, view: impl Fn(&Arc<Partition<E>>) -> Option<T>) -> Vec<T> {
        let table = self.table.read();
        let mut views = Vec::with_capacity(table.by_name.values().map(BTreeMap::len).sum());
        table.by_name.values().for_each(|partitions| views.extend(partitions.values().filter_map(&view)));
        views
    }

    /// The partitions of internal topics that `is_wanted` takes.
    pub(crate) fn internal(&self, is_wanted: impl Fn(&Partition<E>) -> bool) -> Vec<Arc<Partition<E>>> {
        let table = self.table.read();
        let all =
            INTERNAL_TOPICS.iter().filter_map(|topic| table.by_name.get(*topic)).flat_map(BTreeMap::values);
        all.filter(|partition| is_wanted(partition)).cloned().collect()
    }

    /// The settings of a topic's logs.
    fn log_config(&self, topic: &TopicImage) -> Arc<LogConfig> {
        let mut config = self.settings.latest().config.log_config(&topic.configs);
        if config.compact && is_tiered(&topic.configs) {
            // The policy can only be this broker's default. The object store has the records as they were written.
            Arc::make_mut(&mut config).compact = false;
        }
        if HealthView::of(&self.image()).pauses_deletion() {
            let config = Arc::make_mut(&mut config);
            (config.retention_ms, config.retention_bytes) = (None, None);
        }
        let is_share_state = topic.name.as_str() == STATE_TOPIC;
        if is_share_state {
            // Only its coordinator knows which records are still needed, so the broker's defaults do not apply.
            let config = Arc::make_mut(&mut config);
            (config.compact, config.retention_ms, config.retention_bytes) = (false, None, None);
        }
        if is_share_state || config.compact && is_internal(topic.name.as_str()) {
            Arc::make_mut(&mut config).segment_bytes = config.segment_bytes.min(INTERNAL_SEGMENT_MAX_BYTES);
        }
        config
    }

    /// The partitions that are offline. This costs nothing while there are none.
    pub(crate) fn offline(&self) -> Vec<Arc<Partition<E>>> {
        let search = || self.filter_map(|partition| partition.is_offline().then(|| partition.clone()));
        self.node_wide().alerts.offline(search)
    }

    /// The partitions of one directory, with the metadata log if it is there: what its checkpoints name.
    pub(crate) fn all_in(&self, dir: &LogDir<E>) -> Vec<Arc<Partition<E>>> {
        let mut all = self.filter_map(|partition| dir.holds(partition).then(|| partition.clone()));
        all.extend(dir.is_primary().then(|| self.metadata.clone()));
        all
    }

    fn partition(
        &self,
        dir: Option<&LogDir<E>>,
        (topic, index): (&TopicImage, PartitionIndex),
        log: Result<Log<E::Disk>, Offline>,
        high_watermark: Offset,
    ) -> Arc<Partition<E>> {
        let shared = dir.map_or(&self.nowhere, |dir| &dir.flusher.shared).clone();
        let partition = Partition::new(
            self.env.clone(),
            shared,
            topic.name.clone(),
            topic.id,
            index,
            log,
            high_watermark,
        );
        partition.validated.configure(topic);
        self.configure_tiering(topic, std::iter::once(&partition));
        partition
    }

    /// Adds partitions of a topic, or replaces those with the same indexes.
    fn insert(&self, topic: &TopicImage, partitions: Vec<Arc<Partition<E>>>) {
        let mut has_offline = false;
        for partition in &partitions {
            // Its directory may have gone offline since the log was opened, without it.
            if let Some(health) =
                self.dir_of(partition).map(|dir| dir.health()).filter(|health| *health != Health::Online)
            {
                partition.fail_with_dir("its log directory is offline", health == Health::Stalled);
            }
            has_offline |= partition.is_offline();
            // From now on any checkpoint may name it.
            if let Some(dir) = self.dir_of(partition) {
                dir.checkpointed.lock().insert((topic.name.to_string(), partition.index));
            }
        }
        let mut table = self.table.write();
        table.names.insert(topic.id, topic.name.to_string());
        table.by_id.extend(partitions.iter().map(|partition| (partition.id(), partition.clone())));
        let by_index = partitions.into_iter().map(|partition| (partition.index, partition));
        table.by_name.entry(topic.name.to_string()).or_default().extend(by_index);
        drop(table);
        if has_offline {
            self.node_wide().alerts.note_offline();
        }
    }

    /// The partitions whose copy here cannot be trusted: it may lack what was acknowledged, or is damaged. Where the disk
    /// fails the copy may have everything: the broker does not lead, but may once the disk works again.
    pub(crate) fn in_doubt(&self, checkpoints: &[Checkpoints]) -> BTreeMap<Uuid, Doubted> {
        let mut in_doubt: BTreeMap<Uuid, Doubted> = BTreeMap::new();
        planted!("broker/doubts-nothing", return in_doubt;);
        for partition in self.all() {
            let is_damaged = partition.is_damaged();
            if is_damaged {
                self.report_if_sole(&partition);
            }
            let may_lack =
                partition.dir().is_some_and(|dir| self.may_lack_records(&partition, &checkpoints[dir]));
            if is_damaged || may_lack {
                let of_topic = in_doubt.entry(partition.topic_id).or_default();
                of_topic.partitions.push(partition.index.0);
                of_topic.damaged.extend(is_damaged.then_some(partition.index.0));
            }
        }
        in_doubt
    }

    fn may_lack_records(&self, partition: &Partition<E>, checkpoints: &Checkpoints) -> bool {
        // A copy of the directory may be older than what the original has acknowledged.
        let committed = checkpoints.high_watermark(partition.topic.as_str(), partition.index);
        let is_cut = partition.ends_before(committed, || self.is_being_rebuilt(partition));
        let is_old = checkpoints.is_copy || checkpoints.was_used_elsewhere || is_cut;
        let is_replicated = || {
            self.image().partition(partition.topic_id, partition.index).is_some_and(|p| 1 < p.replicas.len())
        };
        let is_suspect = checkpoints.suspects.contains(&partition.id());
        if (is_cut || is_suspect && !checkpoints.clean) && !checkpoints.is_copy && !is_replicated() {
            self.report_sole_suspect(partition, is_cut);
        }
        is_old && is_replicated() || is_suspect
    }

    /// Reports that the only replica of a partition has been truncated, or else may have been.
    fn report_sole_suspect(&self, partition: &Partition<E>, is_cut: bool) {
        let (id, what) = match is_cut {
            true => (
                "log-truncated",
                "ends before an offset that it had reached, because its file was damaged or truncated",
            ),
            false => (
                "unsynced-records",
                "may lack the records that were not synced, or only in a damaged journal, when its broker or disk failed",
            ),
        };
        partition.report_loss(
            id,
            &format!(
                "the only replica of {}-{}, on broker {}, {what}",
                partition.topic, partition.index, self.node
            ),
        );
    }

    /// Truncates a log as [`Flusher::truncate`](crate::storage::flusher::Flusher::truncate) does.
    ///
    /// # Errors
    /// The partition does not follow in `epoch`, or its disk fails.
    pub(crate) async fn truncate(
        &self,
        partition: &Arc<Partition<E>>,
        epoch: LeaderEpoch,
        to: Offset,
        reset: bool,
    ) -> Result<(), ErrorCode> {
        let dir = self.dir_of(partition).ok_or(ErrorCode::KafkaStorageError)?;
        let (flusher, partition) = (dir.flusher.clone(), partition.clone());
        let truncated = dir.call(async move { flusher.truncate(&partition, epoch, to, reset).await });
        truncated.await.unwrap_or(Err(ErrorCode::KafkaStorageError))
    }

    /// Gives a partition its part by the image.
    async fn take_role(
        &self,
        image: &Image,
        topic: &TopicImage,
        index: PartitionIndex,
        unanswered: Option<Proposal>,
    ) -> Option<Arc<Partition<E>>> {
        let partition = topic.partition(index)?;
        let here = self.find(topic.name.as_str(), index)?;
        let settled = partition.replicas.len() - partition.adding.len();
        planted!(
            "replica/cuts-at-high-watermark",
            if let Some((epoch, high_watermark)) = here.planted_resign(self.node, partition).await {
                let _ = self.truncate(&here, epoch, high_watermark, false).await;
            }
        );
        here.set_writable_from(image.links().writable_from(topic, index));
        let resync = image.links().topic(topic.name.as_str(), topic.id).and_then(|entry| entry.resync(index));
        if let Some(resync) =
            resync.filter(|resync| partition.leader == Some(self.node) && here.awaits_truncation(*resync))
            && !self.truncate_for_link(&here, partition, resync.offset).await
        {
            return Some(here);
        }
        here.take_role(self.node, partition, image.min_in_sync(topic, settled), unanswered).await;
        for broker in partition.damaged.iter().filter_map(|node| image.broker(NodeId(*node))) {
            here.as_leader().note_damage(broker.node, broker.epoch);
        }
        Some(here)
    }

    /// Truncates a linked partition before this broker leads it, as an operator has decided. Only a follower truncates, so the
    /// partition spends the epoch before `image` as one. Returns whether that has succeeded.
    async fn truncate_for_link(&self, here: &Arc<Partition<E>>, image: &PartitionImage, to: Offset) -> bool {
        let epoch = here.epoch().max(LeaderEpoch(image.leader_epoch.0 - 1));
        here.become_leaderless(
            self.node,
            &PartitionImage { leader: None, leader_epoch: epoch, ..image.clone() },
        )
        .await;
        tracing::warn!(
            "truncating {}-{} to offset {to}, from where its link copies again",
            here.topic,
            here.index
        );
        let truncated = self.truncate(here, epoch, here.truncation().target(to), false).await;
        truncated
            .inspect_err(|code| {
                tracing::error!(
                    name: "truncate-replica",
                    "{}-{} cannot be truncated ({code}): restart this broker",
                    here.topic,
                    here.index
                )
            })
            .is_ok()
    }

    /// Begins a damaged copy from scratch, with nothing in it; returns what is there from now on. The caller lets one change in at
    /// a time.
    pub(crate) async fn rebuild_replica(
        self: &Arc<Self>,
        image: &Arc<Image>,
        topic: &TopicImage,
        damaged: &Arc<Partition<E>>,
    ) -> Option<Arc<Partition<E>>> {
        let (name, index) = (topic.name.as_str(), damaged.index);
        self.find(name, index)
            .filter(|here| Arc::ptr_eq(here, damaged) && (here.is_damaged() || self.is_missing(here)))?;
        // The damaged replica is retained, and should have all its records.
        if let Some(dir) = self.dir_of(damaged) {
            dir.responds().await.then_some(())?;
            dir.unless_offline(dir.flusher.journal.retire_entries_of(&[damaged.id()])).await?.ok()?;
        }
        if topic.partition(index)?.leader.is_some_and(|leader| leader != self.node) {
            tracing::warn!("rebuilding {name}-{index} from its leader");
        }
        self.take_out(topic, index).inspect(|partition| self.replace(partition));
        let assigned = self.assign(|| vec![damaged.id()]).await;
        self.create_missing(image, topic, &assigned).await;
        self.take_role(image, topic, index, None).await
    }

    /// Applies what has changed and led to this image; returns the partitions whose part may be another, and those that
    /// are no longer here.
    /// The caller lets one change in at a time.
    pub(crate) async fn apply(self: &Arc<Self>, delta: &Delta, image: &Arc<Image>) -> Vec<Arc<Partition<E>>> {
        self.configure_flushers(image);
        self.probe_before_removals(delta, image).await;
        let mut changed: Vec<_> = delta.removed.iter().flat_map(|id| self.remove_topic(*id)).collect();
        let touched = delta.touched.keys().filter_map(|id| image.topic_by_id(*id));
        let assigned = self.assign(|| touched.flat_map(|topic| self.missing(topic)).collect()).await;
        self.expect_roles(delta, image);
        for (n, (id, indexes)) in (1usize..).zip(&delta.touched) {
            self.pause_after_many(n).await;
            let Some(topic) = image.topic_by_id(*id) else { continue };
            let is_touched =
                |index: PartitionIndex| indexes.as_ref().is_none_or(|some| some.contains(&index));
            let numbers = topic.indexed().map(|(index, _)| index);
            for index in numbers.clone().filter(|index| is_touched(*index)) {
                let is_mine = topic.partitions[index.0 as usize].has_replica(self.node.0);
                let is_here = self.find(topic.name.as_str(), index).is_some();
                if is_here && !is_mine {
                    changed.extend(self.remove_partition(topic, index));
                }
            }
            self.create_missing(image, topic, &assigned).await;
            self.configure(topic);
            for index in numbers.filter(|index| is_touched(*index)) {
                changed.extend(self.take_role(image, topic, index, None).await);
            }
        }
        changed
    }

    /// Finds out whether the secondary directories respond from which `delta` removes partitions.
    async fn probe_before_removals(&self, delta: &Delta, image: &Image) {
        let is_removed = |partition: &Partition<E>| {
            image.partition(partition.topic_id, partition.index).is_none_or(|p| !p.has_replica(self.node.0))
        };
        for dir in &self.dirs[1..] {
            let loses_some = {
                let table = self.table.read();
                let topics = delta.removed.iter().chain(delta.touched.keys());
                let held = topics.filter_map(|id| table.by_name.get(table.names.get(id)?));
                held.flat_map(BTreeMap::values).any(|partition| dir.holds(partition) && is_removed(partition))
            };
            if loses_some {
                dir.responds().await;
            }
        }
    }

    /// Lets heartbeats go out while thousands of directories are made.
    async fn pause_after_many(&self, done: usize) {
        if done.is_multiple_of(MADE_AT_ONCE) {
            self.env.yield_now().await;
        }
    }

    /// Stops appends to all partitions that are about to get another part.
    fn expect_roles(&self, delta: &Delta, image: &Image) {
        for (id, indexes) in &delta.touched {
            let Some(topic) = image.topic_by_id(*id) else { continue };
            for (index, partition) in topic.indexed() {
                let is_touched = indexes.as_ref().is_none_or(|some| some.contains(&index));
                let is_mine = is_touched && partition.has_replica(self.node.0);
                if let Some(here) = is_mine.then(|| self.find(topic.name.as_str(), index)).flatten() {
                    here.expect_role(self.node, partition);
                }
            }
        }
    }

    fn configure(&self, topic: &TopicImage) {
        let config = self.log_config(topic);
        let table = self.table.read();
        let partitions = table.by_name.get(topic.name.as_str()).into_iter().flat_map(BTreeMap::values);
        self.configure_tiering(topic, partitions.clone());
        for partition in partitions {
            partition.set_config(config.clone());
            partition.validated.configure(topic);
        }
    }

    /// The partitions of a topic that this broker is to hold, and does not yet.
    fn missing(&self, topic: &TopicImage) -> Vec<PartitionId> {
        let indexes = self.assigned_partitions(topic).map(|(index, _)| index);
        let missing = indexes.filter(|index| self.find(topic.name.as_str(), *index).is_none());
        missing.map(|index| PartitionId { topic: topic.id, index }).collect()
    }

    fn remove_topic(&self, id: Uuid) -> Vec<Arc<Partition<E>>> {
        let gone = {
            let mut table = self.table.write();
            let gone =
                table.names.remove(&id).and_then(|name| table.by_name.remove(&name)).unwrap_or_default();
            gone.values().for_each(|partition| _ = table.by_id.remove(&partition.id()));
            gone
        };
        gone.values().for_each(|partition| self.discard(partition, "the topic was deleted"));
        gone.into_values().collect()
    }

    fn remove_partition(&self, topic: &TopicImage, index: PartitionIndex) -> Option<Arc<Partition<E>>> {
        let gone = self.take_out(topic, index);
        gone.inspect(|partition| self.discard(partition, "the partition was reassigned to other brokers"))
    }

    fn take_out(&self, topic: &TopicImage, index: PartitionIndex) -> Option<Arc<Partition<E>>> {
        let mut table = self.table.write();
        let gone = table.by_name.get_mut(topic.name.as_str())?.remove(&index)?;
        table.by_id.remove(&gone.id());
        Some(gone)
    }
}

/// A partition that cannot be made yet.
fn unforgotten() -> Offline {
    let why = "the checkpoints cannot be written, or the journal cannot be emptied, and they still refer to an \
               earlier partition with the same name";
    uncreated(why)
}

fn uncreated(why: &str) -> Offline {
    Offline { is_uncreated: true, ..Offline::new(why, Trouble::Full, Checkpointed::default()) }
}
