//! What the tasks of one link share on a broker.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_client::{
    batches::Place,
    link::{
        Details,
        settings::{SHOWN, SOURCE},
    },
    share::admin::ShareOffset,
};
use ottla_core::{
    controller::{
        Image, TopicImage,
        links::{LinkSettings, LinkedTopic},
    },
    env::{Env, until},
    share::state::StoredState,
    types::{Mono, PartitionId, Uuid},
};
use ottla_net::messages::generated::describe_links::response::{
    DescribedLink, DescribedLinkPartition, DescribedLinkTopic,
};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio_util::sync::CancellationToken;

use super::{credentials, keys::KeyComparisons, source::Source};
use crate::controller::Common;
use crate::remote::read::Reads;

/// If the copier does not report within this time, its partitions are left out, and so count as stalled.
const REPORT_WITHIN: Duration = Duration::from_secs(3);
/// The most problems that one task reports.
const PROBLEMS_MAX: usize = 20;
/// The task that reports records which the source has received after a promotion.
pub(super) const LATE_WRITES: &str = "late writes";

/// The offset that the link last gave each group, by topic and partition.
pub(super) type CopiedOffsets = BTreeMap<String, BTreeMap<(String, i32), i64>>;

/// What a link has last copied of a share partition.
pub(super) struct Copied {
    /// The source's summary at that time, if all was copied. The state is read again only when this has changed.
    pub(super) summary: Option<ShareOffset>,
    pub(super) state: StoredState,
}

pub(super) struct Link<E: Env> {
    pub(super) name: String,
    pub(super) settings: LinkSettings,
    pub(super) common: Common<E>,
    pub(super) reads: Arc<Reads<E>>,
    /// The error says why the settings cannot be used.
    pub(super) source: Result<Source<E>, String>,
    pub(super) stopping: CancellationToken,
    /// Wakes the copier.
    pub(super) signal: Arc<Notify>,
    pub(super) has_new_metadata: AtomicBool,
    /// Those who wait for the copier's report.
    pub(super) inquiries: Mutex<Vec<oneshot::Sender<Vec<DescribedLinkPartition>>>>,
    /// The partitions in which a client's comparison has found keys that differ.
    pub(super) doubted: Mutex<BTreeSet<Place>>,
    /// Held while groups are copied.
    pub(super) copied_offsets: tokio::sync::Mutex<CopiedOffsets>,
    /// The same for share groups.
    pub(super) copied_queues: tokio::sync::Mutex<BTreeMap<String, BTreeMap<PartitionId, Copied>>>,
    /// What applications need and the link does not copy, if this broker is in charge.
    pub(super) uncopied: Mutex<Vec<String>>,
    /// When the link began to run here.
    began: Mono,
    /// When the groups that this broker coordinates last had the source's offsets, if they have since then.
    pub(super) offsets_current_at: Mutex<Option<Mono>>,
    /// The users that the source's clients log in as, once this broker has copied ACLs or quotas.
    pub(super) source_users: Mutex<Option<BTreeSet<String>>>,
    /// How the ACLs and quotas here differ from the source's, after they were copied.
    pub(super) access_differences: Mutex<Vec<String>>,
    /// The access that a promotion would bring back, as of the last refresh.
    pub(super) revived: Mutex<Vec<String>>,
    pub(super) comparisons: KeyComparisons,
    /// The topics whose lineage this broker has looked up in the source.
    pub(super) traced: Mutex<BTreeSet<Uuid>>,
    /// During the way back: how far each partition of the source has been read, or the offset of a record from another producer.
    pub(super) watched: Mutex<BTreeMap<Place, Result<i64, i64>>>,
    /// The current problems of each task.
    problems: Mutex<BTreeMap<&'static str, Vec<String>>>,
}

impl<E: Env> Link<E> {
    pub(super) fn new(
        name: &str,
        settings: &LinkSettings,
        common: &Common<E>,
        reads: Arc<Reads<E>>,
    ) -> Arc<Link<E>> {
        let source =
            credentials::open(&common.settings.latest().given, name, settings).and_then(|settings| {
                Source::open(&common.env, name, &settings)
                    .map_err(|why| format!("{why}: correct it with `ottla link alter {name}`"))
            });
        let unusable = source.as_ref().err().cloned();
        let link = Arc::new(Link {
            name: name.into(),
            settings: settings.clone(),
            common: common.clone(),
            reads,
            source,
            stopping: common.stopping.child_token(),
            signal: Arc::default(),
            has_new_metadata: true.into(),
            inquiries: Mutex::default(),
            doubted: Mutex::default(),
            copied_offsets: Default::default(),
            copied_queues: Default::default(),
            uncopied: Mutex::default(),
            began: common.env.now(),
            offsets_current_at: Mutex::default(),
            source_users: Mutex::default(),
            access_differences: Mutex::default(),
            revived: Mutex::default(),
            comparisons: KeyComparisons::default(),
            traced: Mutex::default(),
            watched: Mutex::default(),
            problems: Mutex::default(),
        });
        link.report("settings", Vec::from_iter(unusable));
        link
    }

    /// Keeps the problems of topics across a change of settings, until the source has been looked at again.
    pub(super) fn inherit_problems(&self, earlier: &Link<E>) {
        let problems = earlier.problems.lock().get("topics").cloned();
        self.problems.lock().extend(problems.map(|problems| ("topics", problems)));
    }

    /// Runs a task until the link ends, on the last core, since the first one sends heartbeats.
    pub(super) fn spawn(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let (env, stopping) = (&self.common.env, self.stopping.clone());
        env.spawn_on(env.cores() - 1, name, async move { _ = stopping.run_until_cancelled(task).await });
    }

    pub(super) fn metadata_changed(&self) {
        self.has_new_metadata.store(true, Ordering::Relaxed);
        self.signal.notify_one();
    }

    /// The topics that follow this link.
    pub(super) fn following<'a>(
        &'a self,
        image: &'a Image,
    ) -> impl Iterator<Item = (&'a TopicImage, &'a LinkedTopic)> {
        let entries = image.links().topics_of(&self.name).filter(|(_, entry)| entry.is_following());
        entries.filter_map(|(_, entry)| Some((image.topic_by_id(entry.id())?, entry)))
    }

    /// The entry of the topic with this name, if it follows the link.
    pub(super) fn followed<'i>(&self, image: &'i Image, topic: &str) -> Option<&'i LinkedTopic> {
        let entry = image.links().topic(topic, image.topic(topic)?.id)?;
        (entry.is_following() && entry.link() == Some(&self.name)).then_some(entry)
    }

    /// Whether this broker does what is needed only once: it is the active one with the lowest id.
    pub(super) fn is_in_charge(&self, image: &Image) -> bool {
        image
            .brokers()
            .find(|broker| broker.is_active())
            .is_some_and(|first| first.node == self.common.channel.node)
    }

    /// Replaces the problems of a task, and logs the new ones.
    pub(super) fn report(&self, task: &'static str, mut problems: Vec<String>) {
        problems.truncate(PROBLEMS_MAX);
        let mut all = self.problems.lock();
        let known = all.entry(task).or_default();
        for problem in problems.iter().filter(|problem| !known.contains(problem)) {
            tracing::warn!("link {}: {problem}", self.name);
        }
        *known = problems;
    }

    /// The progress of the partitions that this broker leads.
    pub(super) async fn partitions(&self) -> Vec<DescribedLinkPartition> {
        let (inquiry, report) = oneshot::channel();
        {
            let mut inquiries = self.inquiries.lock();
            inquiries.retain(|earlier| !earlier.is_closed());
            inquiries.push(inquiry);
        }
        self.signal.notify_one();
        until(self.common.env.sleep(REPORT_WITHIN), report).await.and_then(Result::ok).unwrap_or_default()
    }

    pub(super) fn details(&self) -> Details {
        let (image, mut details) = (self.common.replicas.image(), Details::default());
        let current_at = *self.offsets_current_at.lock();
        let age = self.common.env.now().since(current_at.unwrap_or(self.began));
        details.may_be_older = current_at.is_none();
        details.offsets_age = self.following(&image).next().map(|_| age);
        details.revived.clone_from(&self.revived.lock());
        if self.is_in_charge(&image) {
            details.uncopied.clone_from(&self.uncopied.lock());
        }
        details.is_encrypted = credentials::is_encrypted(&self.settings);
        details.has_late_writes = self.problems.lock().get(LATE_WRITES).is_some_and(|all| !all.is_empty());
        let changed = image.links().changed_passwords(&self.name, image.access().users());
        details.changed_passwords.extend(changed.into_iter().map(String::from));
        details.settings.extend(
            SHOWN
                .into_iter()
                .filter_map(|name| Some((name.into(), self.settings.get(name)?.expose().into()))),
        );
        let is_missing = |user: &&String| !image.access().users().contains_key(*user);
        let users = self.source_users.lock();
        let users = users.as_ref().filter(|_| self.is_in_charge(&image));
        details.missing_users = users.map(|users| users.iter().filter(is_missing).cloned().collect());
        if users.is_some() {
            details.access_differences.clone_from(&self.access_differences.lock());
        }
        details
    }

    pub(super) async fn describe(&self) -> DescribedLink {
        let partitions = if self.source.is_ok() { self.partitions().await } else { Vec::new() };
        let image = self.common.replicas.image();
        let topic = |(name, entry): (&str, &LinkedTopic)| {
            let partition_count = image.topic_by_id(entry.id())?.partitions.len() as i32;
            Some(DescribedLinkTopic {
                name: name.into(),
                partition_count,
                is_promoted: !entry.is_following(),
            })
        };
        if image.links().is_done(&self.name) {
            self.problems.lock().retain(|task, _| *task == LATE_WRITES);
        }
        DescribedLink {
            name: self.name.as_str().into(),
            source: self.settings.get(SOURCE).map_or("", |source| source.expose()).into(),
            problems: self
                .problems
                .lock()
                .values()
                .flatten()
                .map(|problem| format!("{problem:.1000}").into())
                .collect(),
            topics: image.links().topics_of(&self.name).filter_map(topic).collect(),
            partitions,
            ..Default::default()
        }
    }
}
