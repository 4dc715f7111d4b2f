//! Applies what the quorum commits: replicas get their parts, followers their leaders, coordinators their partitions.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use ottla_core::{
    config::{self, ALL_TOPICS},
    controller::{Image, PartitionImage, records::Record, retention_defaults, store},
    env::Env,
    log::recovery::Report,
    planted,
    types::NodeId,
};

use crate::{
    broker::Broker,
    common::{StartError, conditions::SETTING_IGNORED},
    quorum::image::Committed,
    storage::{
        partition::Partition,
        replicas::{Checkpoints, Delta},
    },
};

/// The pause before a partition is opened again for which there was no room or no descriptor.
const OPEN_PAUSE: Duration = Duration::from_secs(1);
/// The longest that a partition stays offline after its disk has recovered.
const OPEN_PAUSE_MAX: Duration = Duration::from_secs(30);

/// Whether the settings of a share group, or the broker's defaults and bounds for them, may have changed.
fn may_change_queues(committed: &Committed) -> bool {
    let Committed::Records(records) = committed else { return true };
    records.iter().any(|record| match record {
        Record::Config(change) => !change.is_about_brokers() || change.name.starts_with("group.share."),
        Record::Topic(_)
        | Record::TopicConfig(_)
        | Record::RemoveTopic(_)
        | Record::Partition(_)
        | Record::PartitionChange(_)
        | Record::Access(_) => false,
        _ => true,
    })
}

impl<E: Env> Broker<E> {
    /// Applies what is committed for as long as the node lives.
    pub(crate) async fn run_metadata(self: Arc<Self>) {
        loop {
            let Some(committed) = self.stopping.run_until_cancelled(self.quorum.next_committed()).await
            else {
                return;
            };
            match committed {
                Ok((committed, end)) => {
                    let image = self.quorum.image();
                    self.security.leases.update(self.quorum.published(), self.env.now());
                    self.usage.update(image.access().quotas());
                    self.note_fenced(&committed);
                    if self.stop_if_displaced(&image) {
                        return;
                    }
                    self.env.race("replayed, and not taken in").await;
                    let mut taken_in = self.taken_in.lock().await;
                    if let Some(before) = &*taken_in {
                        self.take_in(&committed, before, &image).await;
                        *taken_in = Some(image);
                    }
                    drop(taken_in);
                    self.quorum.mark_applied(end);
                    self.snapshot_metadata().await;
                }
                Err(why) => {
                    tracing::error!(name: "metadata-log", "{why}; this node no longer applies metadata");
                    self.stopping.cancel();
                    self.quorum.ended.cancel();
                    return;
                }
            }
        }
    }

    fn note_fenced(&self, committed: &Committed) {
        let Committed::Records(records) = committed else { return };
        for record in records {
            if let Record::BrokerChange(change) = record
                && change.is_fenced == Some(true)
            {
                self.channel.reach.note_fenced(NodeId(change.node), self.env.now());
            }
        }
    }

    /// Opens what an image of the metadata gives to this broker; nothing has a part in anything yet.
    ///
    /// # Errors
    /// The log directory cannot be read.
    pub(crate) async fn open_replicas(
        &self,
        checkpoints: &mut [Checkpoints],
    ) -> Result<(Arc<Image>, Report), StartError> {
        let _turn = self.taken_in.lock().await;
        let image = self.quorum.image();
        self.take_in_settings(&image);
        let report = self.replicas.open_all(&image, checkpoints).await?;
        Ok((image, report))
    }

    /// Gives what was opened by an image its part, and applies what has followed and follows from then on.
    pub(crate) async fn serve_replicas(self: &Arc<Self>, opened: &Image) {
        let mut taken_in = self.taken_in.lock().await;
        let image = self.quorum.image();
        self.take_in_settings(&image);
        let since = Delta::whole(self.replicas.topics(), opened, &image);
        let changed = self.replicas.apply(&since, &image).await;
        self.settle(&changed, &image);
        self.queues.reconfigure();
        *taken_in = Some(image);
    }

    /// Begins a damaged copy from scratch, if it still is to be fetched from this leader and the controller knows that it is
    /// damaged: until then it may count as in sync. Says whether it did.
    pub(crate) async fn rebuild_replica(
        self: &Arc<Self>,
        damaged: &Arc<Partition<E>>,
        leader: NodeId,
    ) -> bool {
        let taken_in = self.taken_in.lock().await;
        let Some(image) = &*taken_in else { return false };
        let Some(topic) = image.topic_by_id(damaged.topic_id) else { return false };
        let is_told = |p: &PartitionImage| {
            planted!("broker/doubts-nothing", return p.has_replica(self.node.0););
            p.damaged.contains(&self.node.0)
        };
        let held = image.partition(topic.id, damaged.index);
        let is_due = held.is_some_and(|p| p.leader == Some(leader) && is_told(p));
        if is_due && let Some(rebuilt) = self.replicas.rebuild_replica(image, topic, damaged).await {
            self.settle(&[rebuilt], image);
            return true;
        }
        false
    }

    async fn take_in(self: &Arc<Self>, committed: &Committed, before: &Image, image: &Arc<Image>) {
        let (delta, changes_brokers) = match committed {
            Committed::Records(records) => {
                let is_of_broker = |record: &Record| match record {
                    Record::Health(health) => health.is_about_brokers(),
                    _ => matches!(record, Record::BrokerChange(_) | Record::RegisterBroker(_)),
                };
                (Delta::of(records, image), records.iter().any(is_of_broker))
            }
            Committed::Image => (Delta::whole(self.replicas.topics(), before, image), true),
        };
        self.take_in_settings(image);
        self.name_changes(&delta, before, image);
        self.remote.take_in(&delta, image, matches!(committed, Committed::Image));
        let changed = self.replicas.apply(&delta, image).await;
        for partition in &changed {
            self.follow_late_damage_report(partition, before, image);
            // A leader that counted on a broker as not eligible may count on it now.
            self.in_sync.propose(partition);
        }
        self.settle(&changed, image);
        if may_change_queues(committed) {
            self.queues.reconfigure();
        }
        if changes_brokers {
            self.health.metadata_changed.notify_one();
            self.replicas.all().iter().for_each(|partition| self.in_sync.propose(partition));
        }
        if before.topics_version() != image.topics_version() {
            self.groups.may_have_work.notify_one();
        }
        for topic in delta.removed.iter().filter_map(|id| before.topic_by_id(*id)) {
            if image.topic(topic.name.as_str()).is_none() {
                self.env.spawn(
                    "forget-offsets",
                    self.groups.clone().delete_topic_offsets(topic.name.to_string(), topic.id),
                );
            }
        }
    }

    /// Rebuilds a replica once more if the controller marks it as damaged after it was rebuilt, because a copy of the report arrived
    /// late. The leader ignores a marked replica until it fetches from the log start.
    ///
    /// It also reports a damaged replica again that has lost its mark. A fetch from before the damage does that if the log is empty.
    fn follow_late_damage_report(&self, partition: &Partition<E>, before: &Image, image: &Image) {
        planted!("broker/ignores-late-damage-report", return;);
        let is_marked = |image: &Image| {
            image
                .partition(partition.topic_id, partition.index)
                .is_some_and(|p| p.damaged.contains(&self.node.0))
        };
        let is_about_this_process = image.broker(self.node).is_some_and(|b| b.epoch == self.channel.epoch());
        if is_about_this_process && is_marked(image) && !is_marked(before) {
            partition.discard("the controller has marked it as damaged");
        } else if is_marked(before) && !is_marked(image) && partition.is_damaged() {
            self.replicas.node_wide().alerts.needs_repair.notify_one();
        }
    }

    /// Publishes the settings that count from now on, if the metadata changes any.
    fn take_in_settings(&self, image: &Image) {
        super::warnings::report_ineffective_settings(self, image);
        let settings = self.settings.latest();
        let [all, own] = [None, Some(self.node)].map(|node| image.broker_configs(node));
        let mut of_cluster = retention_defaults::overrides(image, self.node, &settings.given);
        let is_set = settings.given.given(ALL_TOPICS).is_some()
            || [all, own].iter().any(|set| set.contains_key(ALL_TOPICS));
        if store::backs_up_all(image) && settings.remote.is_some() && !is_set {
            of_cluster.insert(ALL_TOPICS.to_owned(), "true".to_owned());
        }
        if settings.changes.each_ref() == [all, own] && settings.of_cluster == of_cluster {
            return;
        }
        let is_first = settings.changes.iter().all(std::collections::BTreeMap::is_empty);
        let next = settings.changed([all.clone(), own.clone()]).with_cluster(of_cluster);
        for (name, value) in
            next.config.all_given().filter(|(name, value)| settings.config.get(name) != Some(value))
        {
            if next.of_cluster.contains_key(name) {
                tracing::info!(
                    "{name} is '{value}' from now on: the cluster's value overrides this broker's"
                );
                continue;
            }
            let value = config::printable(name, value);
            let effect = if config::has_effect(name) { "" } else { ", which has no effect in this release" };
            let node = if own.contains_key(name) { format!("--node {} ", self.node) } else { String::new() };
            match settings.config.given(name).filter(|_| is_first).map(|given| config::printable(name, given))
            {
                Some(given) => tracing::warn!(
                    "{name} is {value}, a dynamic setting that overrides the startup value {given}: remove \
                     it with `ottla cluster alter {node}--delete-config {name}`"
                ),
                None => tracing::info!("{name} is {value} from now on{effect}"),
            }
        }
        for (name, _) in settings.config.all_given().filter(|(name, _)| next.config.given(name).is_none()) {
            let value = next.config.get(name).unwrap_or("none");
            tracing::info!("{name} has its default again: {value}");
        }
        let is_listed =
            |entry: &&String| *entry == "*" || self.replicas.dirs.iter().any(|dir| dir.is_at(entry));
        for entry in next
            .disks
            .cordoned
            .iter()
            .filter(|entry| !is_listed(entry) && !settings.disks.cordoned.contains(entry))
        {
            tracing::warn!(
                "cordoned.log.dirs: {entry} is not a log directory of this broker: use a path from log.dirs"
            );
        }
        let unknown = next.disks.cordoned.iter().find(|entry| !is_listed(entry));
        let unknown = unknown.map(|entry| format!("cordoned.log.dirs has {entry}, which is not in log.dirs"));
        let ignored = next.ignored.first().map(|why| format!("a setting is ignored ({why})"));
        self.replicas.node_wide().conditions.set(SETTING_IGNORED, "", ignored.or(unknown));
        self.security.use_stores(&next.config);
        self.settings.publish(Arc::new(next));
        self.groups.apply_settings();
    }

    /// Says which partitions this broker leads from now on, and in which of its own others are in sync: one of each kind, and
    /// how many there are.
    fn name_changes(&self, delta: &Delta, before: &Image, image: &Image) {
        let (mut led, mut in_sync) = ((0, String::new()), (0, String::new()));
        for (id, indexes) in &delta.touched {
            let Some(topic) = image.topic_by_id(*id) else { continue };
            for (index, now) in topic.indexed() {
                let is_touched = indexes.as_ref().is_none_or(|some| some.contains(&index));
                if !is_touched || now.leader != Some(self.node) {
                    continue;
                }
                let then = before.partition(*id, index);
                let (count, first) = match then.filter(|then| then.leader == now.leader) {
                    None => &mut led,
                    Some(then) if then.in_sync != now.in_sync => &mut in_sync,
                    Some(_) => continue,
                };
                if *count == 0 {
                    *first = format!("{}-{index}, in sync on the nodes {:?}", topic.name, now.in_sync);
                }
                *count += 1;
            }
        }
        for ((count, first), what) in
            [(led, "this broker became the leader of partitions"), (in_sync, "the in-sync replicas changed")]
        {
            if 0 < count {
                tracing::info!(count, "{what}: {first}");
            }
        }
    }

    /// Writes a snapshot of the metadata if it is time, and removes what is behind the log's start by then.
    pub(crate) async fn snapshot_metadata(&self) {
        if self.quorum.snapshot_if_due().await
            && self.replicas.checkpoint_starts(self.replicas.primary()).await
        {
            self.quorum.drop_snapshots();
            // A damaged segment that a power loss brought back would keep this node from starting. The flusher acts on a failure.
            let dir = format!("{}-0", ottla_core::types::METADATA_TOPIC);
            let _ = self.replicas.primary().flusher.sync_or_fail(&[], &[&dir]).await;
        }
    }

    /// Lets followers fetch from the leaders that they have now, and coordinators begin and end.
    pub(super) fn settle(self: &Arc<Self>, changed: &[Arc<Partition<E>>], image: &Image) {
        self.settle_replicas(changed, image);
        self.links.settle(image);
    }

    /// Does that without telling the links.
    pub(super) fn settle_replicas(self: &Arc<Self>, changed: &[Arc<Partition<E>>], image: &Image) {
        for partition in changed {
            // A partition that this broker no longer holds has no leader to fetch from.
            let held = image.partition(partition.topic_id, partition.index);
            let held = held.filter(|p| p.has_replica(self.node.0));
            let leader = held.and_then(|p| p.leader).filter(|leader| *leader != self.node);
            self.fetchers.assign(partition, leader);
        }
        self.groups.settle(changed);
        self.transactions.settle(changed);
        self.share_states.shards.settle(changed);
        self.queues.settle(changed);
        self.remote.settle(changed);
        self.begin_to_open(changed);
    }

    /// Lets a task open what lacked room or descriptors, if there is such a partition and no such task.
    pub(crate) fn begin_to_open(self: &Arc<Self>, partitions: &[Arc<Partition<E>>]) {
        let is_unopened = partitions.iter().any(|partition| partition.unopened().is_some());
        if is_unopened && !self.replicas.opens_again.swap(true, Ordering::Relaxed) {
            self.env.spawn("open-again", self.clone().open_again());
        }
    }

    /// Tries to make and open what lacked room or descriptors, until everything is there.
    async fn open_again(self: Arc<Self>) {
        let mut pause = OPEN_PAUSE;
        loop {
            if self.stopping.run_until_cancelled(self.env.sleep(pause)).await.is_none() {
                return;
            }
            let taken_in = self.taken_in.lock().await;
            let Some(image) = &*taken_in else { continue };
            let began = self.env.now();
            let opened = self.replicas.reopen_offline(image).await;
            // An attempt holds up metadata changes, so slow failures are retried less often. A slow success says nothing
            // about the next attempt: the disk has recovered.
            let wasted = if opened.is_empty() { self.env.now().since(began) } else { Duration::ZERO };
            pause = (10 * wasted).clamp(OPEN_PAUSE, OPEN_PAUSE_MAX);
            self.settle(&opened, image);
            opened.iter().for_each(|partition| self.in_sync.enqueue(partition));
            // A partition that goes offline from here on gets a task of its own.
            self.replicas.opens_again.store(false, Ordering::Relaxed);
            let is_unopened = self.replicas.offline().iter().any(|partition| partition.unopened().is_some());
            if !is_unopened || self.replicas.opens_again.swap(true, Ordering::Relaxed) {
                return;
            }
        }
    }
}
