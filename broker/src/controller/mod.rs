//! The decisions of the active controller: one method for each command, in the types of `core`. [`Channel`]
//! has the same methods for what a broker asks on its own, and finds the controller wherever it is. A client's command travels whole,
//! as in Kafka (`handlers/forwarded.rs`).

pub(crate) mod channel;
mod common;
mod deposed;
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
};

use ottla_core::{
    controller::{
        self, FeatureChange, Image, NewTopic, PartitionImage, Refusal, TopicDefaults, TopicImage,
        brokers::{self, Heartbeat, HeartbeatReply, Registration},
        elections::{self, Proposal},
        partitions::{Outage, allows_unclean, withdraw},
        records::Record,
        update_features,
    },
    env::Env,
    errors::ErrorCode,
    limits::PRODUCER_ID_BLOCK,
    types::{BrokerEpoch, LeaderEpoch, NodeId, PartitionId, Uuid},
};

pub(crate) use self::{
    channel::{Channel, METADATA_KINDS},
    common::Common,
};
use crate::{
    common::{published::Published, settings::Settings},
    quorum::Quorum,
};

/// The controller, if this node is the active one.
pub(crate) struct Controller<E: Env> {
    env: E,
    quorum: Arc<Quorum<E>>,
    settings: Arc<Published<Settings>>,
    /// This process has stepped over the producer ids that it may not know of.
    has_skipped: AtomicBool,
    pub(crate) supervisor: supervisor::Supervisor<E>,
}

impl<E: Env> Controller<E> {
    pub(crate) fn new(env: E, quorum: Arc<Quorum<E>>, settings: Arc<Published<Settings>>) -> Controller<E> {
        let supervisor = supervisor::Supervisor::new(env.clone(), quorum.clone(), settings.latest());
        Controller { env, quorum, settings, supervisor, has_skipped: false.into() }
    }

    /// The settings that this node was started with.
    pub(crate) fn given_config(&self) -> Arc<ottla_core::config::BrokerConfig> {
        self.settings.latest().given.clone()
    }

    /// The partition count and replication factor of topics that do not name their own.
    pub(crate) fn defaults(&self) -> TopicDefaults {
        self.settings.latest().topic_defaults
    }

    /// Reads all that was decided so far, and returns once that is committed.
    ///
    /// # Errors
    /// This node is not the controller.
    pub(crate) async fn look<T>(&self, look: impl FnOnce(&Image) -> T) -> Result<T, ErrorCode> {
        self.quorum.command(|image, _, _| (Vec::new(), look(image))).await
    }

    /// Appends the records that `decide` returns, and returns its result once they are committed.
    pub(crate) async fn decide<T>(
        &self,
        decide: impl FnOnce(&Image) -> Result<(Vec<Record>, T), Refusal>,
    ) -> Result<T, Refusal> {
        let decided = self.quorum.command(|image, _, _| match decide(image) {
            Ok((records, result)) => (records, Ok(result)),
            Err(refusal) => (Vec::new(), Err(refusal)),
        });
        decided.await.map_err(unwritten)?
    }

    pub(crate) async fn change_store(&self, change: &controller::store::Change) -> Result<(), Refusal> {
        let settings = self.settings.latest();
        let random = self.env.random_u64();
        self.decide(|image| Ok((change.decide(image, self.defaults(), &settings.config, random)?, ()))).await
    }

    /// Changes the settings of each resource by itself, or only judges the changes.
    pub(crate) async fn configure<R>(
        &self,
        resources: &[R],
        validate_only: bool,
        decide: impl Fn(&Image, &R) -> Result<Vec<Record>, Refusal>,
    ) -> Vec<Result<(), Refusal>> {
        let oldest = self.quorum.oldest_voter();
        let decide = |image: &Image, resource: &R| readable(oldest, decide(image, resource)?);
        let decided = self.quorum.command(|image, _, _| {
            let (records, outcomes) = in_turn(image, resources, decide);
            (if validate_only { Vec::new() } else { records }, outcomes)
        });
        decided.await.unwrap_or_else(|code| resources.iter().map(|_| controller::refuse(code, "")).collect())
    }

    /// Lets a broker in, fenced; returns its epoch.
    ///
    /// # Errors
    /// Another process has its id, or this node is not the controller.
    pub(crate) async fn register(&self, registration: &Registration) -> Result<BrokerEpoch, ErrorCode> {
        let (now, unclean) = (self.env.now(), self.quorum.unclean());
        let decided = self.quorum.command(|image, sessions, next| {
            match brokers::register(image, sessions, now, registration, next, unclean) {
                Ok((records, epoch)) => (records, Ok(epoch)),
                Err(refusal) => (Vec::new(), Err(refusal)),
            }
        });
        decided.await?.map_err(|Refusal { code, message }| {
            // A broker that is to ask again does, many times a second.
            if code != ErrorCode::RequestTimedOut {
                tracing::warn!("broker registration rejected: {message}");
            }
            code
        })
    }

    /// Handles a broker's heartbeat.
    ///
    /// # Errors
    /// The broker is not registered in this epoch, or this node is not the controller.
    pub(crate) async fn heartbeat(&self, beat: &Heartbeat) -> Result<HeartbeatReply, ErrorCode> {
        let (now, unclean) = (self.env.now(), self.quorum.unclean());
        let decided = self.quorum.command(|image, sessions, end| {
            match brokers::heartbeat(image, sessions, now, beat, end, unclean) {
                Ok((records, reply)) => (records, Ok(reply)),
                Err(code) => (Vec::new(), Err(code)),
            }
        });
        decided.await?
    }

    /// Lets a broker go for good.
    ///
    /// # Errors
    /// The broker is not registered, or this node is not the controller.
    pub(crate) async fn unregister(&self, node: NodeId) -> Result<(), Refusal> {
        let unclean = self.quorum.unclean();
        let decided = self.quorum.command(|image, _, _| match brokers::unregister(image, node, unclean) {
            Ok(records) => (records, Ok(())),
            Err(refusal) => (Vec::new(), Err(refusal)),
        });
        decided.await.unwrap_or_else(|code| Err(Refusal { code, message: String::new() }))
    }

    /// Changes features of the cluster, all or none; or says whether they could be changed.
    ///
    /// # Errors
    /// One cannot be changed so, or this node is not the controller.
    pub(crate) async fn update_features(
        &self,
        changes: &[FeatureChange],
        only_validates: bool,
    ) -> Result<(), Refusal> {
        let oldest = self.quorum.oldest_voter();
        let decide = |image: &Image| readable(oldest, update_features(image, changes)?);
        let decided = self.quorum.command(|image, _, _| match decide(image) {
            Ok(_) if only_validates => (Vec::new(), Ok(())),
            Ok(records) => (records, Ok(())),
            Err(refusal) => (Vec::new(), Err(refusal)),
        });
        decided.await.unwrap_or_else(|code| Err(Refusal { code, message: String::new() }))
    }

    /// Judges what a leader proposes, each by what the ones before it have decided; returns each partition as it is then.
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
            let judge = |proposal: &Proposal| {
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
            let outcomes = proposals.iter().map(judge).collect();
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

    /// A block of producer ids that nobody else gets.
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

    /// Steps over the producer ids that the original of this directory may have given out. Each start but the first may be from
    /// a snapshot of the volume, which looks like the original. Where other controllers vote, they know those ids.
    async fn skip_producer_ids(&self) -> Result<(), ErrorCode> {
        let is_alone = self.quorum.members().voters.len() == 1;
        // An only voter begins an epoch at each start.
        let is_first_start = self.quorum.leader().0 <= LeaderEpoch(1);
        if is_alone && !is_first_start && !self.has_skipped.load(Ordering::Relaxed) {
            let random = self.env.random_u64();
            let skip = |image: &Image| vec![controller::restore::skip_producer_ids(image, random)];
            self.quorum.command(|image, _, _| (skip(image), ())).await?;
            self.has_skipped.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Makes topics, or only judges them; returns each as it is, or would be.
    pub(crate) async fn create_topics(
        &self,
        new: &[(NewTopic, Uuid)],
        validate_only: bool,
    ) -> Vec<Result<TopicImage, Refusal>> {
        if new.is_empty() {
            return Vec::new();
        }
        let decide = |image: &Image| {
            let (records, outcomes) =
                controller::create_topics_with(image, new, self.defaults(), &self.settings.latest().config);
            let mut preview = image.clone();
            records.iter().for_each(|record| preview.replay(record));
            let created = |((new, _), outcome): (&(NewTopic, Uuid), Result<(), Refusal>)| {
                outcome.map(|()| preview.topic(&new.name).cloned().expect("it was just made"))
            };
            let created: Vec<_> = new.iter().zip(outcomes).map(created).collect();
            (if validate_only { Vec::new() } else { records }, created)
        };
        match self.quorum.command(|image, _, _| decide(image)).await {
            Ok(created) => created,
            Err(code) => new.iter().map(|_| Err(unwritten(code))).collect(),
        }
    }

    /// Deletes the topic that `find` finds; `None` if there is none.
    ///
    /// # Errors
    /// This node is not the controller.
    pub(crate) async fn delete_topic(
        &self,
        find: impl FnOnce(&Image) -> Option<&TopicImage>,
    ) -> Result<Option<TopicImage>, ErrorCode> {
        let decide = |image: &Image| {
            let found = find(image).cloned();
            (found.iter().flat_map(controller::delete_topic).collect(), found)
        };
        self.quorum.command(|image, _, _| decide(image)).await
    }

    /// Gives a topic more partitions, or only judges that.
    ///
    /// # Errors
    /// Kafka's code and sentence.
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
        self.quorum.command(|image, _, _| decide(image)).await.map_err(unwritten)?
    }
}

/// Refuses records at which the `oldest` controller would stop.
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

fn unwritten(code: ErrorCode) -> Refusal {
    Refusal { code, message: "The metadata log cannot be written.".into() }
}

/// Decides about one after the other, each by what the ones before it have decided.
fn in_turn<P, R: IntoIterator<Item = Record>, T>(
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
