//! The active controller's commands, with one method for each, using the types of `core`.
//!
//! [`Channel`] has the same methods for a broker's own requests, and routes them to the active controller.
//! Client requests are forwarded unchanged, as in Kafka (`handlers/forwarded.rs`).

pub(crate) mod channel;
mod common;
mod deposed;
pub(crate) mod isolation;
pub(crate) mod placement;
pub(crate) mod reach;
mod supervisor;

use std::{
    collections::BTreeSet,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_core::{
    controller::{
        self, FeatureChange, Image, NewTopic, PartitionImage, Refusal, Sessions, TopicDefaults, TopicImage,
        brokers::{self, Heartbeat, HeartbeatReply, Registration, RemovalConditions},
        elections::{self, Proposal},
        partitions::{Outage, allows_unclean, withdraw},
        records::Record,
        retention_defaults::{self, RetentionValues},
        update_features,
    },
    env::Env,
    errors::ErrorCode,
    limits::PRODUCER_ID_BLOCK,
    types::{BrokerEpoch, LeaderEpoch, Mono, NodeId, PartitionId, Uuid},
};

pub(crate) use self::{
    channel::{Channel, METADATA_KINDS},
    common::Common,
};
use crate::{
    common::{published::Published, settings::Settings},
    quorum::Quorum,
};

/// For how long after its start a controller expects the other voters to register as brokers.
const STARTUP_GRACE: Duration = Duration::from_secs(10);

/// The local controller. Its commands fail unless this node is the active controller.
pub(crate) struct Controller<E: Env> {
    env: E,
    quorum: Arc<Quorum<E>>,
    settings: Arc<Published<Settings>>,
    /// This process has skipped the producer ids that may have been allocated without its knowledge.
    has_skipped: AtomicBool,
    started_at: Mono,
    /// Whether its own disk does. Those of the other nodes are taken to be alike.
    ignores_case: bool,
    pub(crate) supervisor: supervisor::Supervisor<E>,
}

impl<E: Env> Controller<E> {
    pub(crate) fn new(
        env: E,
        quorum: Arc<Quorum<E>>,
        settings: Arc<Published<Settings>>,
        ignores_case: bool,
    ) -> Controller<E> {
        let supervisor = supervisor::Supervisor::new(env.clone(), quorum.clone(), settings.latest());
        Controller {
            started_at: env.now(),
            env,
            quorum,
            settings,
            supervisor,
            ignores_case,
            has_skipped: false.into(),
        }
    }

    /// The settings that this node was started with.
    pub(crate) fn given_config(&self) -> Arc<ottla_core::config::BrokerConfig> {
        self.settings.latest().given.clone()
    }

    /// The default partition count and replication factor for new topics.
    pub(crate) fn defaults(&self) -> TopicDefaults {
        TopicDefaults { ignores_case: self.ignores_case, ..self.settings.latest().topic_defaults }
    }

    /// Runs `read` on the leader's image, and returns the result once that image is committed.
    ///
    /// # Errors
    /// This node is not the controller.
    pub(crate) async fn read<T>(&self, look: impl FnOnce(&Image) -> T) -> Result<T, ErrorCode> {
        self.quorum.command(|image, _, _| (Vec::new(), look(image))).await
    }

    /// Appends the records that `decide` returns, and returns its result once they are committed.
    pub(crate) async fn decide<T>(
        &self,
        decide: impl FnOnce(&Image) -> Result<(Vec<Record>, T), Refusal>,
    ) -> Result<T, Refusal> {
        self.try_command(|image, _, _| decide(image)).await.map_err(write_refusal)?
    }

    /// Runs a [command](Quorum::command) that may be refused, and then writes nothing. The outer error is the quorum's.
    async fn try_command<T, R>(
        &self,
        decide: impl FnOnce(&Image, &mut Sessions, i64) -> Result<(Vec<Record>, T), R>,
    ) -> Result<Result<T, R>, ErrorCode> {
        let decided = self.quorum.command(|image, sessions, end| match decide(image, sessions, end) {
            Ok((records, result)) => (records, Ok(result)),
            Err(refusal) => (Vec::new(), Err(refusal)),
        });
        decided.await
    }

    pub(crate) async fn change_store(&self, change: &controller::store::Change) -> Result<(), Refusal> {
        let settings = self.settings.latest();
        let random = self.env.random_u64();
        self.decide(|image| {
            Ok((change.decide(image, self.defaults(), &settings.config, random, self.env.wall())?, ()))
        })
        .await
    }

    /// Changes the settings of each resource independently. With `validate_only`, nothing is written.
    pub(crate) async fn configure<R>(
        &self,
        resources: &[R],
        validate_only: bool,
        decide: impl Fn(&Image, &R) -> Result<Vec<Record>, Refusal>,
    ) -> Vec<Result<(), Refusal>> {
        let oldest = self.quorum.oldest_voter();
        let decide = |image: &Image, resource: &R| readable(oldest, decide(image, resource)?);
        let decided = self.quorum.command(|image, _, _| {
            let (records, outcomes) = decide_in_order(image, resources, decide);
            (if validate_only { Vec::new() } else { records }, outcomes)
        });
        decided.await.unwrap_or_else(|code| resources.iter().map(|_| controller::refuse(code, "")).collect())
    }

    /// Registers a broker, normally as fenced, and returns its broker epoch.
    ///
    /// # Errors
    /// Another process has the same broker id, or this node is not the controller.
    pub(crate) async fn register(&self, registration: &Registration) -> Result<BrokerEpoch, ErrorCode> {
        let (now, unclean) = (self.env.now(), self.quorum.unclean());
        let decided = self.try_command(|image, sessions, next| {
            brokers::register(image, sessions, now, registration, next, unclean)
        });
        decided.await?.map_err(|Refusal { code, message }| {
            // Do not log a retriable rejection, because the broker retries many times a second.
            if code != ErrorCode::RequestTimedOut {
                tracing::warn!("broker registration rejected: {message}");
            }
            code
        })
    }

    /// Handles a broker's heartbeat, with the retention settings of its file unless its release does not send them.
    ///
    /// # Errors
    /// The broker is not registered in this epoch, or this node is not the controller.
    pub(crate) async fn heartbeat(
        &self,
        beat: &Heartbeat,
        retention: Option<&RetentionValues>,
    ) -> Result<HeartbeatReply, ErrorCode> {
        let (now, unclean) = (self.env.now(), self.quorum.unclean());
        let decided = self.try_command(|image, sessions, end| {
            let (mut records, reply) = brokers::heartbeat(image, sessions, now, beat, end, unclean)?;
            if let Some(stated) = retention {
                records.extend(retention_defaults::update(image, beat.node, stated));
            }
            Ok::<_, ErrorCode>((records, reply))
        });
        decided.await?
    }

    /// Removes a broker from the cluster permanently.
    ///
    /// # Errors
    /// The broker is not registered, a condition does not hold, or this node is not the controller.
    pub(crate) async fn unregister(
        &self,
        node: NodeId,
        conditions: RemovalConditions,
    ) -> Result<(), Refusal> {
        let unclean = self.quorum.unclean();
        let decided = self.try_command(|image, _, _| {
            conditions.check(image, node)?;
            brokers::unregister(image, node, unclean).map(|records| (records, ()))
        });
        decided.await.unwrap_or_else(|code| Err(Refusal { code, message: String::new() }))
    }

    /// Changes the cluster's feature levels atomically. With `only_validates`, nothing is written.
    ///
    /// # Errors
    /// A change is invalid, or this node is not the controller.
    pub(crate) async fn update_features(
        &self,
        changes: &[FeatureChange],
        only_validates: bool,
    ) -> Result<(), Refusal> {
        let oldest = self.quorum.oldest_voter();
        let decided = self.try_command(|image, _, _| {
            let mut records = readable(oldest, update_features(image, changes)?)?;
            records.extend(brokers::repeat_defaults(image, &records));
            if self.settings.latest().quorum.min_in_sync.is_none() {
                records.extend(brokers::unset_min_in_sync(image, &records)?);
            }
            Ok::<_, Refusal>((if only_validates { Vec::new() } else { records }, ()))
        });
        decided.await.unwrap_or_else(|code| Err(Refusal { code, message: String::new() }))
    }

    /// Validates and applies a leader's proposed in-sync sets in order, so that each sees the effect of the
    /// earlier ones. Returns the resulting state of each partition.
    ///
    /// # Errors
    /// The leader is not registered in this epoch, or this node is not the controller.
    pub(crate) async fn propose(
        &self,
        from: NodeId,
        epoch: BrokerEpoch,
        proposals: &[Proposal],
    ) -> Result<Vec<Result<PartitionImage, ErrorCode>>, ErrorCode> {
        let unclean_default = self.quorum.unclean();
        let decided = self.quorum.command(|image, _, _| {
            if image.broker(from).is_none_or(|b| b.epoch != epoch) {
                return (Vec::new(), Err(ErrorCode::StaleBrokerEpoch));
            }
            let (mut image, mut records) = (image.clone(), Vec::new());
            let validate = |proposal: &Proposal| {
                let topic = image.topic_by_id(proposal.topic);
                let unclean = topic.is_some_and(|topic| allows_unclean(topic, unclean_default));
                let (record, result) = elections::decide(&image, from, proposal, unclean);
                if let Some(record) = record {
                    image.replay(&record);
                    records.push(record);
                }
                result?;
                let partition = image.partition(proposal.topic, proposal.index);
                partition.cloned().ok_or(ErrorCode::UnknownTopicOrPartition)
            };
            let outcomes = proposals.iter().map(validate).collect();
            (records, Ok(outcomes))
        });
        decided.await?
    }

    /// Takes a broker out of the in-sync sets of partitions whose log directory it cannot use.
    ///
    /// # Errors
    /// The broker is not registered in this epoch, or this node is not the controller.
    pub(crate) async fn withdraw(
        &self,
        from: NodeId,
        epoch: BrokerEpoch,
        partitions: &BTreeSet<PartitionId>,
        outage: Outage,
    ) -> Result<(), ErrorCode> {
        let unclean_default = self.quorum.unclean();
        let decided =
            self.quorum.command(|image, _, _| match image.broker(from).filter(|b| b.epoch == epoch) {
                Some(_) => (withdraw(image, from, partitions, outage, unclean_default), Ok(())),
                None => (Vec::new(), Err(ErrorCode::StaleBrokerEpoch)),
            });
        decided.await?
    }

    /// Allocates a block of unique producer ids.
    ///
    /// # Errors
    /// The broker is not registered in this epoch, or this node is not the controller.
    pub(crate) async fn producer_ids(
        &self,
        from: NodeId,
        epoch: BrokerEpoch,
    ) -> Result<Range<i64>, ErrorCode> {
        self.skip_producer_ids().await?;
        let decided = self.quorum.command(|image, _, _| {
            if image.broker(from).is_none_or(|b| b.epoch != epoch) {
                return (Vec::new(), Err(ErrorCode::StaleBrokerEpoch));
            }
            let (first, record) = controller::allocate_producer_ids(image);
            (vec![record], Ok(first.0))
        });
        let first = decided.await??;
        Ok(first..first + PRODUCER_ID_BLOCK)
    }

    /// Skips the producer ids that may have been allocated since this log directory was copied.
    ///
    /// Any start but the first may be from a volume snapshot, which is indistinguishable from the original.
    /// Only a single voter needs this, because otherwise the other voters know those ids.
    async fn skip_producer_ids(&self) -> Result<(), ErrorCode> {
        let is_alone = self.quorum.members().voters.len() == 1;
        // A single voter starts a new epoch on every start.
        let is_first_start = self.quorum.leader().0 <= LeaderEpoch(1);
        if is_alone && !is_first_start && !self.has_skipped.load(Ordering::Relaxed) {
            let random = self.env.random_u64();
            let skip = |image: &Image| vec![controller::restore::skip_producer_ids(image, random)];
            self.quorum.command(|image, _, _| (skip(image), ())).await?;
            self.has_skipped.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Waits for the nodes that start together with this one. A topic that is created a moment too early would have fewer
    /// replicas for its whole life.
    async fn await_starting_brokers(&self) {
        let settings = self.settings.latest();
        let is_broker = settings.config.list("process.roles") != ["controller"];
        if !is_broker || settings.topic_defaults.replication_factor.is_some() {
            return;
        }
        let expected = self.quorum.members().voters.len().min(controller::REPLICAS_DEFAULT);
        while self.quorum.image().brokers().count() < expected
            && self.env.now().since(self.started_at) < STARTUP_GRACE
        {
            self.env.sleep(Duration::from_millis(20)).await;
        }
    }

    /// Creates topics and returns their images. With `validate_only`, returns the same images but writes
    /// nothing.
    pub(crate) async fn create_topics(
        &self,
        new: &[(NewTopic, Uuid)],
        validate_only: bool,
    ) -> Vec<Result<TopicImage, Refusal>> {
        if new.is_empty() {
            return Vec::new();
        }
        if new.iter().any(|(new, _)| new.replication_factor == -1 && new.assignments.is_empty()) {
            self.await_starting_brokers().await;
        }
        let decide = |image: &Image| {
            let (records, outcomes) =
                controller::create_topics(image, new, self.defaults(), &self.settings.latest().config);
            let mut preview = image.clone();
            records.iter().for_each(|record| preview.replay(record));
            let created = |((new, _), outcome): (&(NewTopic, Uuid), Result<(), Refusal>)| {
                outcome.map(|()| preview.topic(&new.name).cloned().expect("the topic was just created"))
            };
            let created: Vec<_> = new.iter().zip(outcomes).map(created).collect();
            (if validate_only { Vec::new() } else { records }, created)
        };
        match self.quorum.command(|image, _, _| decide(image)).await {
            Ok(created) => created,
            Err(code) => new.iter().map(|_| Err(write_refusal(code))).collect(),
        }
    }

    /// Deletes topics in one batch. Each is given by its name, or else by its id. Returns each topic, or `None` if there is none.
    ///
    /// # Errors
    /// This node is not the controller.
    pub(crate) async fn delete_topics(
        &self,
        wanted: &[(Option<String>, Uuid)],
    ) -> Result<Vec<Option<TopicImage>>, ErrorCode> {
        let decide = |image: &Image| {
            let mut seen = BTreeSet::new();
            let mut found: Vec<Option<TopicImage>> = Vec::new();
            for (name, id) in wanted {
                let topic = match name {
                    Some(name) => image.topic(name),
                    None => image.topic_by_id(*id),
                };
                found.push(topic.filter(|topic| seen.insert(topic.id)).cloned());
            }
            let topics: Vec<&TopicImage> = found.iter().flatten().collect();
            let mut records: Vec<Record> =
                topics.iter().copied().flat_map(controller::delete_topic).collect();
            records.extend(controller::store::record_deletions(image, &topics, self.env.wall()));
            (records, found)
        };
        self.quorum.command(|image, _, _| decide(image)).await
    }

    /// Increases a topic's partition count to `count`. With `validate_only`, nothing is written.
    ///
    /// # Errors
    /// The request is rejected, with Kafka's error code and message.
    pub(crate) async fn create_partitions(
        &self,
        topic: &str,
        count: i32,
        assignments: Option<&[Vec<i32>]>,
        validate_only: bool,
    ) -> Result<(), Refusal> {
        let decide = |image: &Image| match controller::create_partitions(image, topic, count, assignments) {
            Ok(records) => (if validate_only { Vec::new() } else { records }, Ok(())),
            Err(refusal) => (Vec::new(), Err(refusal)),
        };
        self.quorum.command(|image, _, _| decide(image)).await.map_err(write_refusal)?
    }
}

/// Rejects records that the `oldest` controller does not support, because replaying them would stop it.
fn readable(oldest: Option<(NodeId, i16)>, records: Vec<Record>) -> Result<Vec<Record>, Refusal> {
    match oldest.filter(|(_, level)| controller::version::exceeds(&records, *level)) {
        Some((node, _)) => {
            let why = format!(
                "This change waits until all nodes run this release: controller {node} does not, or is down."
            );
            controller::refuse(ErrorCode::UnsupportedVersion, why)
        }
        None => Ok(records),
    }
}

fn write_refusal(code: ErrorCode) -> Refusal {
    Refusal { code, message: "The metadata log cannot be written.".into() }
}

/// Processes requests in order, each against an image that includes the records of the earlier ones.
fn decide_in_order<P, R: IntoIterator<Item = Record>, T>(
    image: &Image,
    asked: &[P],
    mut decide: impl FnMut(&Image, &P) -> Result<R, T>,
) -> (Vec<Record>, Vec<Result<(), T>>) {
    let (mut image, mut records) = (image.clone(), Vec::new());
    let one = |request: &P| {
        for record in decide(&image, request)? {
            image.replay(&record);
            records.push(record);
        }
        Ok(())
    };
    let outcomes = asked.iter().map(one).collect();
    (records, outcomes)
}
