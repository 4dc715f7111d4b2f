//! What partitions need from the controller and from the source, beside fetches. Requests are collected, so that thousands of
//! partitions take a few round trips, and the copier never waits for one.

use std::{collections::BTreeMap, mem::take, sync::Arc, time::Duration};

use futures_util::future::join3;
use ottla_client::{
    Str,
    batches::Place,
    link::{KeyReport, Operation},
};
use ottla_core::{
    collect::CollectTree,
    controller::links::Unverified,
    env::Env,
    types::{LeaderEpoch, Offset, Uuid},
};
use ottla_net::messages::generated::alter_link::{AlterLinkRequest, request::LinkPartition};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{commands::submit, link::Link, source::Source};
use crate::storage::partition::Partition;

const RETRY_AFTER: Duration = Duration::from_secs(1);
/// The least time between two readings of all groups' offsets.
const GROUPS_EVERY: Duration = Duration::from_secs(3);

/// What a partition asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Lookup {
    /// Stores why it has diverged, so that its next leader knows it too. Without a reason, it matches the source again.
    Suspicion(Option<String>),
    /// Stores why it waits for an operator. An empty text removes that.
    Stop(String),
    /// Stores or removes its mark.
    Mark(Option<Unverified>),
    /// Stores the epochs that its records have in the source.
    Epochs(String),
    /// Whether the source was promoted from a copy of this partition.
    Origin,
    /// The lowest offset of the source's groups.
    Consumed,
    /// A comparison of its keys, with its number. With the flag, it is copied again if it has only missed deletions.
    Keys(u64, bool),
}

pub(super) enum Reply {
    Marked(Unverified),
    /// The offset below which the source has copied this partition's records.
    Origin(Option<Offset>),
    /// `None` if no group has an offset there.
    Consumed(Option<Offset>),
    Keys(u64, Result<KeyReport, String>),
}

/// The partition that asks, in one leader epoch.
#[derive(Clone)]
pub(super) struct Asker<E: Env> {
    pub(super) partition: Arc<Partition<E>>,
    pub(super) epoch: LeaderEpoch,
    pub(super) source_id: Uuid,
}

impl<E: Env> Asker<E> {
    fn on_the_wire(&self, reason: &str) -> LinkPartition {
        LinkPartition {
            topic: self.partition.topic.as_str().into(),
            index: self.partition.index.0,
            leader_epoch: self.epoch.0,
            reason: reason.into(),
            ..Default::default()
        }
    }
}

type Requests<E, T> = BTreeMap<Place, (Asker<E>, T)>;

/// The latest request of each partition.
struct Queue<E: Env, T> {
    pending: Mutex<Requests<E, T>>,
    added: Notify,
}

impl<E: Env, T> Queue<E, T> {
    fn new() -> Self {
        Queue { pending: Mutex::default(), added: Notify::new() }
    }

    fn add(&self, place: &Place, asker: Asker<E>, request: T) {
        self.pending.lock().insert(place.clone(), (asker, request));
        self.added.notify_one();
    }

    async fn take(&self) -> Requests<E, T> {
        loop {
            let pending = take(&mut *self.pending.lock());
            if !pending.is_empty() {
                return pending;
            }
            self.added.notified().await;
        }
    }

    /// Queues requests again after a failure, unless they have been replaced or their epoch is over.
    async fn retry(&self, env: &E, failed: Requests<E, T>) {
        env.sleep(RETRY_AFTER).await;
        let mut pending = self.pending.lock();
        for (place, request) in failed {
            pending.entry(place).or_insert(request);
        }
        pending.retain(|_, (asker, _)| asker.partition.led_epoch() == Some(asker.epoch));
    }
}

pub(super) struct Lookups<'a, E: Env> {
    link: &'a Link<E>,
    source: &'a Source<E>,
    suspicions: Queue<E, String>,
    stops: Queue<E, String>,
    epochs: Queue<E, String>,
    marks: Queue<E, Option<Unverified>>,
    origins: Queue<E, ()>,
    consumed: Queue<E, ()>,
    keys: Queue<E, (u64, bool)>,
    replies: Mutex<Vec<(Place, Asker<E>, Reply)>>,
}

impl<'a, E: Env> Lookups<'a, E> {
    pub(super) fn new(link: &'a Link<E>, source: &'a Source<E>) -> Self {
        let (suspicions, marks, keys) = (Queue::new(), Queue::new(), Queue::new());
        let (epochs, origins, consumed) = (Queue::new(), Queue::new(), Queue::new());
        Lookups {
            link,
            source,
            suspicions,
            stops: Queue::new(),
            epochs,
            marks,
            origins,
            consumed,
            keys,
            replies: Mutex::default(),
        }
    }

    pub(super) fn ask(&self, place: &Place, asker: Asker<E>, lookup: Lookup) {
        match lookup {
            Lookup::Suspicion(reason) => self.suspicions.add(place, asker, reason.unwrap_or_default()),
            Lookup::Stop(stop) => self.stops.add(place, asker, stop),
            Lookup::Epochs(epochs) => self.epochs.add(place, asker, epochs),
            Lookup::Mark(mark) => self.marks.add(place, asker, mark),
            Lookup::Origin => self.origins.add(place, asker, ()),
            Lookup::Consumed => self.consumed.add(place, asker, ()),
            Lookup::Keys(number, may_repair) => self.keys.add(place, asker, (number, may_repair)),
        }
    }

    pub(super) fn take_replies(&self) -> Vec<(Place, Asker<E>, Reply)> {
        take(&mut *self.replies.lock())
    }

    fn reply(&self, place: Place, asker: Asker<E>, reply: Reply) {
        self.replies.lock().push((place, asker, reply));
        self.link.signal.notify_one();
    }

    /// Serves the requests for ever.
    pub(super) async fn run(&self) {
        let of_source = join3(self.find_origins(), self.find_consumed(), self.compare_keys());
        let texts = join3(
            self.store(Operation::NoteStop, &self.stops),
            self.store(Operation::Mark, &self.suspicions),
            self.store(Operation::NoteEpochs, &self.epochs),
        );
        join3(texts, self.store_marks(), of_source).await;
    }

    async fn submit(&self, operation: Operation, partitions: Vec<LinkPartition>) -> Result<(), String> {
        submit(&self.link.common, &AlterLinkRequest { partitions, ..operation.request(&self.link.name) })
            .await
    }

    async fn store(&self, operation: Operation, queue: &Queue<E, String>) {
        loop {
            let asked = queue.take().await;
            let partitions = asked.values().map(|(asker, text)| asker.on_the_wire(text)).collect();
            if self.submit(operation, partitions).await.is_err() {
                queue.retry(&self.link.common.env, asked).await;
            }
        }
    }

    async fn store_marks(&self) {
        loop {
            let asked = self.marks.take().await;
            let partitions = asked
                .values()
                .map(|(asker, mark)| asker.on_the_wire(mark.map_or("", Unverified::name)))
                .collect();
            if self.submit(Operation::MarkUnverified, partitions).await.is_ok() {
                for (place, (asker, mark)) in &asked {
                    mark.inspect(|mark| self.reply(place.clone(), asker.clone(), Reply::Marked(*mark)));
                }
            } else {
                self.marks.retry(&self.link.common.env, asked).await;
            }
        }
    }

    /// A partition asks again if it gets no reply.
    async fn find_origins(&self) {
        loop {
            let asked = self.origins.take().await;
            let mut topics: Vec<Str> = asked.keys().map(|(topic, _)| topic.clone()).collect();
            topics.dedup();
            let mut calls = Vec::new();
            for topic in &topics {
                calls.push(self.source.client.topic_origin(topic));
            }
            let found: BTreeMap<_, _> =
                topics.iter().zip(futures_util::future::join_all(calls).await).collect_tree();
            for (place, (asker, ())) in asked {
                let end = match &found[&place.0] {
                    Ok(origin) => origin
                        .as_ref()
                        .and_then(|origin| origin.copied_end(asker.partition.topic_id, place.1)),
                    Err(e) if e.is_retriable() => continue,
                    Err(_) => None,
                };
                self.reply(place, asker, Reply::Origin(end.map(Offset)));
            }
        }
    }

    async fn find_consumed(&self) {
        let env = &self.link.common.env;
        loop {
            let asked = self.consumed.take().await;
            let lowest =
                async { self.source.client.lowest_committed(&self.source.groups().await?.names).await };
            let lowest = match lowest.await {
                Err(e) if e.is_retriable() => {
                    self.consumed.retry(env, asked).await;
                    continue;
                }
                // The link reports groups that it may not read. Nothing is known to be consumed then.
                lowest => lowest.unwrap_or_default(),
            };
            for (place, (asker, ())) in asked {
                let offset = lowest.get(&(place.0.to_string(), place.1)).copied().map(Offset);
                self.reply(place, asker, Reply::Consumed(offset));
            }
            env.sleep(GROUPS_EVERY).await;
        }
    }

    async fn compare_keys(&self) {
        loop {
            let mut has_failed = false;
            for (place, (asker, (number, may_repair))) in self.keys.take().await {
                if let Some(outcome) = self.compare_and_repair(&asker, may_repair).await.transpose() {
                    has_failed |= outcome.is_err();
                    self.reply(place, asker, Reply::Keys(number, outcome));
                }
            }
            if has_failed {
                self.link.common.env.sleep(RETRY_AFTER).await;
            }
        }
    }

    /// Returns no report if the partition is copied again, which ends its epoch.
    async fn compare_and_repair(
        &self,
        asker: &Asker<E>,
        may_repair: bool,
    ) -> Result<Option<KeyReport>, String> {
        let Asker { partition, epoch, source_id } = asker;
        if partition.led_epoch() != Some(*epoch) {
            return Err("its leader is changing".into());
        }
        let compared =
            self.link.comparisons.run(self.source, (partition, *source_id), Offset(i64::MAX), true).await;
        let report = compared.map_err(|(_, why)| why)?;
        if report.source.end < report.target.end {
            return Err("the source is behind".into());
        }
        let Some(why) =
            report.differences().filter(|_| may_repair && report.only_in_source + report.changed == 0)
        else {
            return Ok(Some(report));
        };
        self.submit(Operation::CopyAgain, vec![asker.on_the_wire("")]).await?;
        let (link, Partition { topic, index, .. }) = (&self.link.name, &**partition);
        tracing::warn!("link {link}: {topic}-{index} has missed deletions, and is copied again: {why}");
        Ok(None)
    }
}
