//! CreateTopics, DeleteTopics, CreatePartitions, DeleteRecords.

use std::{
    collections::btree_map::Entry,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ottla_core::{
    collect::CollectTree,
    controller::{NewTopic, Refusal, TopicImage},
    env::{Env, until},
    errors::ErrorCode,
    limits::PARTITIONS_PER_REQUEST_MAX,
    quota::QuotaKind,
    types::{Mono, Offset, PartitionIndex, Uuid, is_internal},
};
use ottla_net::{
    messages::generated::{
        create_partitions::{
            CreatePartitionsRequest, CreatePartitionsResponse, request::CreatePartitionsTopic,
            response::CreatePartitionsTopicResult,
        },
        create_topics::{
            CreateTopicsRequest, CreateTopicsResponse,
            request::CreatableTopic,
            response::{CreatableTopicConfigs, CreatableTopicResult},
        },
        delete_records::{
            DeleteRecordsRequest, DeleteRecordsResponse,
            response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult},
        },
        delete_topics::{DeleteTopicsRequest, DeleteTopicsResponse, response::DeletableTopicResult},
    },
    wire::Str,
};
use tokio_util::sync::CancellationToken;

use super::{
    caller::Caller,
    configs::{Keys, alter::warn_of_settings, topic_configs},
    message,
    offsets::find_here,
    rules::{Error, Refusable, error_of, topics::repeated},
    text,
};
use crate::remote::Remote;
use crate::{
    broker::Broker,
    common::{published::Published, settings::Settings},
    controller::Channel,
    coordinators::groups::Groups,
    quorum::Quorum,
    storage::{partition::Partition, replicas::ReplicaManager},
};

/// How long a deletion waits for the end of what was committed for its topic.
const FORGOTTEN_WITHIN: Duration = Duration::from_secs(1);
/// The most topics that one batch of the metadata log deletes.
const DELETED_AT_ONCE: usize = 10_000;
/// How often a deletion of records looks whether the other replicas have them still.
const DELETED_LOOK: Duration = Duration::from_millis(10);

fn new_topic(topic: &CreatableTopic) -> NewTopic {
    NewTopic {
        name: topic.name.to_string(),
        partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignments: topic.assignments.iter().map(|a| (a.partition_index, a.broker_ids.clone())).collect(),
        configs: topic
            .configs
            .iter()
            .map(|c| (c.name.to_string(), c.value.as_ref().map(Str::to_string)))
            .collect(),
    }
}

/// The parts of a broker that the handlers of topics use.
pub(super) struct TopicApis<'a, E: Env> {
    caller: &'a Caller<'a>,
    env: &'a E,
    settings: &'a Published<Settings>,
    quorum: &'a Quorum<E>,
    channel: &'a Channel<E>,
    replicas: &'a ReplicaManager<E>,
    remote: &'a Remote<E>,
    groups: &'a Arc<Groups<E>>,
    stopping: &'a CancellationToken,
}

impl<'a, E: Env> TopicApis<'a, E> {
    pub(super) fn of(broker: &'a Broker<E>, caller: &'a Caller<'a>) -> Self {
        let Broker { env, settings, quorum, channel, replicas, remote, groups, stopping, .. } = broker;
        TopicApis { caller, env, settings, quorum, channel, replicas, remote, groups, stopping }
    }
}

const OVER_QUOTA: &str = "The quota controller_mutation_rate is exceeded: try again after the throttle time.";

impl<E: Env> TopicApis<'_, E> {
    /// Counts partitions against the caller's quota, unless that is exceeded already (KIP-599). Versions before `strict_from`
    /// do not know the error, and are only delayed.
    fn is_within_quota(&self, partitions: usize, strict_from: i16) -> bool {
        let charge = |count: usize| {
            self.caller.origin.meters.charge(QuotaKind::Mutation, count as f64, || self.env.now())
        };
        (partitions == 0 || self.caller.version < strict_from || charge(0).is_zero())
            .then(|| charge(partitions))
            .is_some()
    }

    pub(super) async fn create_topics(
        &self,
        request: &CreateTopicsRequest,
        version: i16,
    ) -> CreateTopicsResponse {
        let refused = |name: &Str, refusal: Refusal| CreatableTopicResult {
            name: name.clone(),
            error_code: refusal.code.code(),
            error_message: message(refusal.message),
            ..CreatableTopicResult::default()
        };
        let twice = repeated(request.topics.iter().map(|t| &t.name));
        // Kafka's controller is late for all of them, unless there is nothing for it to do.
        if request.timeout_ms <= 0 && request.topics.iter().any(|t| !twice.contains(&t.name)) {
            return request.refused(&ErrorCode::RequestTimedOut.into());
        }
        let mut topics = Vec::new();
        for name in &twice {
            let refusal =
                Refusal { code: ErrorCode::InvalidRequest, message: "Duplicate topic name.".into() };
            topics.push(refused(name, refusal));
        }
        // The limit is the request's: past it no topic is made.
        let asked = request.topics.iter().filter(|t| !twice.contains(&t.name));
        let asked: usize = asked.map(|topic| self.partitions_asked(topic)).sum();
        if PARTITIONS_PER_REQUEST_MAX < asked {
            let message = format!(
                "Excessively large number of partitions per request: {asked}, at most {PARTITIONS_PER_REQUEST_MAX}"
            );
            return request.refused(&Refusal { code: ErrorCode::PolicyViolation, message }.into());
        }
        let (mut wanted, throttled): (Vec<&CreatableTopic>, Vec<_>) =
            request.topics.iter().filter(|t| !twice.contains(&t.name)).partition(|topic| {
                request.validate_only
                    || self.quorum.image().topic(&topic.name).is_some()
                    || self.is_within_quota(self.partitions_asked(topic), 6)
            });
        topics.extend(throttled.iter().map(|topic| {
            refused(
                &topic.name,
                Refusal { code: ErrorCode::ThrottlingQuotaExceeded, message: OVER_QUOTA.into() },
            )
        }));
        let settings = self.settings.latest();
        wanted.retain(|topic| {
            let checked = topic.configs.iter().try_for_each(|config| {
                let value = config.value.as_deref().unwrap_or_default();
                crate::schema_ids::check_setting(&settings.config, &topic.name, &config.name, value)
            });
            checked.map_err(|refusal| topics.push(refused(&topic.name, refusal))).is_ok()
        });
        let new: Vec<(NewTopic, Uuid)> =
            wanted.iter().map(|t| (new_topic(t), Uuid::from_random(|| self.env.random_u64()))).collect();
        let created = self.channel.local.create_topics(&new, request.validate_only).await;
        for ((new, _), _) in
            new.iter().zip(&created).filter(|(_, outcome)| outcome.is_ok() && !request.validate_only)
        {
            warn_of_settings(&new.name, new.configs.iter().map(|(name, _)| name.as_str()));
        }
        for (topic, outcome) in wanted.iter().zip(created) {
            topics.push(match outcome {
                Ok(created) => self.created(&created, version),
                Err(refusal) => refused(&topic.name, refusal),
            });
        }
        CreateTopicsResponse { topics, ..Default::default() }
    }

    fn created(&self, topic: &TopicImage, version: i16) -> CreatableTopicResult {
        let config = |c: &super::configs::Entry| CreatableTopicConfigs {
            name: Str::from(c.name.clone()),
            value: text(c.value.clone()),
            read_only: false,
            config_source: c.source as i8,
            is_sensitive: false,
        };
        CreatableTopicResult {
            name: Str::from(topic.name.to_string()),
            topic_id: topic.id,
            error_message: None,
            num_partitions: topic.partitions.len() as i32,
            replication_factor: topic.partitions.first().map_or(-1, |p| p.replicas.len() as i16),
            configs: (5 <= version).then(|| {
                topic_configs(&self.settings.latest(), &self.quorum.image(), topic, &Keys::default())
                    .iter()
                    .map(config)
                    .collect()
            }),
            ..CreatableTopicResult::default()
        }
    }

    fn partitions_asked(&self, topic: &CreatableTopic) -> usize {
        match (topic.assignments.len(), topic.num_partitions) {
            (0, -1) => self.channel.local.defaults().partitions as usize,
            (0, count) => count.max(0) as usize,
            (assigned, _) => assigned,
        }
    }

    pub(super) async fn delete_topics(
        &self,
        request: &DeleteTopicsRequest,
        version: i16,
    ) -> DeleteTopicsResponse {
        let asked: Vec<(Option<Str>, Uuid)> = if version < 6 {
            request.topic_names.iter().map(|name| (Some(name.clone()), Uuid::ZERO)).collect()
        } else {
            request.topics.iter().map(|t| (t.name.clone(), t.topic_id)).collect()
        };
        let mut count: BTreeMap<&(Option<Str>, Uuid), usize> = BTreeMap::new();
        asked.iter().for_each(|one| *count.entry(one).or_default() += 1);
        let is_legal =
            |one: &(Option<Str>, Uuid)| one.0.is_some() == (one.1 == Uuid::ZERO) && count[one] == 1;
        // Kafka's controller is late for all of them, unless there is nothing for it to do.
        if request.timeout_ms <= 0 && asked.iter().any(is_legal) {
            return request.refused(&ErrorCode::RequestTimedOut.into());
        }
        let mut responses: Vec<DeletableTopicResult> = Vec::new();
        let mut answered = BTreeSet::new();
        // The indexes of the responses whose topics the controller is to delete.
        let mut pending = Vec::new();
        let doubly = self.named_doubly(asked.iter().filter(|one| is_legal(one)));
        for one in &asked {
            let is_named_once = one.0.is_some() == (one.1 == Uuid::ZERO);
            if is_named_once && !answered.insert(one) || one.0.is_none() && doubly.contains(&one.1) {
                continue;
            }
            let (name, id) = one;
            let mut result = DeletableTopicResult { name: name.clone(), topic_id: *id, ..Default::default() };
            let outcome = match (name, *id) {
                (Some(_), id) if id != Uuid::ZERO => {
                    Err((ErrorCode::InvalidRequest, "You may not specify both topic name and topic id."))
                }
                (None, Uuid::ZERO) => {
                    Err((ErrorCode::InvalidRequest, "Neither topic name nor id were specified."))
                }
                _ if 1 < count[one] => Err((
                    ErrorCode::InvalidRequest,
                    if name.is_some() { "Duplicate topic name." } else { "Duplicate topic id." },
                )),
                (Some(name), _)
                    if self.quorum.image().topic(name).is_some_and(|t| doubly.contains(&t.id)) =>
                {
                    result.topic_id = self.quorum.image().topic(name).map_or(Uuid::ZERO, |t| t.id);
                    Err((
                        ErrorCode::InvalidRequest,
                        "The provided topic name maps to an ID that was already supplied.",
                    ))
                }
                _ if !self.settings.latest().deletes_topics => {
                    Err((ErrorCode::TopicDeletionDisabled, "Topic deletion is disabled."))
                }
                _ => self.charge_deletion(name.as_ref(), *id),
            };
            match outcome {
                Ok(()) => pending.push(responses.len()),
                Err((code, why)) => (result.error_code, result.error_message) = (code.code(), message(why)),
            }
            responses.push(result);
        }
        for some in pending.chunks(DELETED_AT_ONCE) {
            self.delete_pending(some, &mut responses).await;
        }
        DeleteTopicsResponse { responses, ..Default::default() }
    }

    /// Topics that are named by their name and by their id: they are not deleted.
    fn named_doubly<'a>(
        &self,
        asked: impl Iterator<Item = &'a (Option<Str>, Uuid)> + Clone,
    ) -> BTreeSet<Uuid> {
        let image = self.quorum.image();
        let ids: BTreeSet<Uuid> = asked.clone().filter(|one| one.0.is_none()).map(|one| one.1).collect_tree();
        let named = asked.filter_map(|one| Some(image.topic(one.0.as_deref()?)?.id));
        named.filter(|id| ids.contains(id)).collect_tree()
    }

    fn charge_deletion(&self, name: Option<&Str>, id: Uuid) -> Result<(), (ErrorCode, &'static str)> {
        let image = self.quorum.image();
        let partitions = name
            .map_or(image.topic_by_id(id), |name| image.topic(name))
            .map_or(0, |topic| topic.partitions.len());
        if self.is_within_quota(partitions, 5) {
            Ok(())
        } else {
            Err((ErrorCode::ThrottlingQuotaExceeded, OVER_QUOTA))
        }
    }

    /// Deletes the topics that the `responses` with the indexes `pending` name, and completes those responses.
    async fn delete_pending(&self, pending: &[usize], responses: &mut [DeletableTopicResult]) {
        let mut wanted = Vec::new();
        for at in pending {
            wanted.push((responses[*at].name.as_ref().map(Str::to_string), responses[*at].topic_id));
        }
        let outcome = self.channel.local.delete_topics(&wanted).await;
        let mut deleted: Vec<(String, Uuid)> = Vec::new();
        for (n, at) in pending.iter().enumerate() {
            let result = &mut responses[*at];
            let (code, why) = match outcome.as_ref().map(|found| found[n].as_ref()) {
                Ok(Some(topic)) => {
                    (result.name, result.topic_id) = (text(topic.name.as_str()), topic.id);
                    deleted.push((topic.name.to_string(), topic.id));
                    continue;
                }
                Ok(None) if result.name.is_some() => {
                    (ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition.")
                }
                Ok(None) => (ErrorCode::UnknownTopicId, "This server does not host this topic ID."),
                Err(code) => (*code, "The metadata log cannot be written."),
            };
            (result.error_code, result.error_message) = (code.code(), message(why));
        }
        if deleted.is_empty() {
            return;
        }
        // A coordinator that waits for other replicas goes on by itself.
        let groups = Arc::clone(self.groups);
        let forgotten = async move {
            for (name, id) in deleted {
                groups.clone().delete_topic_offsets(name, id).await;
            }
        };
        until(self.env.sleep(FORGOTTEN_WITHIN), forgotten).await;
    }

    pub(super) async fn create_partitions(
        &self,
        request: &CreatePartitionsRequest,
    ) -> CreatePartitionsResponse {
        let twice = repeated(request.topics.iter().map(|t| &t.name));
        // Kafka's controller is late for all of them, unless there is nothing for it to do.
        if request.timeout_ms <= 0 && request.topics.iter().any(|t| !twice.contains(&t.name)) {
            return request.refused(&ErrorCode::RequestTimedOut.into());
        }
        let mut results = Vec::new();
        for name in &twice {
            let (error_code, error_message) =
                (ErrorCode::InvalidRequest.code(), message("Duplicate topic name."));
            results.push(CreatePartitionsTopicResult { name: name.clone(), error_code, error_message });
        }
        for topic in request.topics.iter().filter(|t| !twice.contains(&t.name)) {
            let Error { code, message } = error_of(self.grow(topic, request.validate_only).await);
            results.push(CreatePartitionsTopicResult {
                name: topic.name.clone(),
                error_code: code,
                error_message: message,
            });
        }
        CreatePartitionsResponse { results, ..Default::default() }
    }

    async fn grow(&self, topic: &CreatePartitionsTopic, validate_only: bool) -> Result<(), Refusal> {
        let given: Option<Vec<Vec<i32>>> =
            topic.assignments.as_ref().map(|a| a.iter().map(|a| a.broker_ids.clone()).collect());
        let assignments = given.as_deref();
        let added = self
            .quorum
            .image()
            .topic(&topic.name)
            .map_or(0, |known| (topic.count.max(0) as usize).saturating_sub(known.partitions.len()));
        if !validate_only && added <= PARTITIONS_PER_REQUEST_MAX && !self.is_within_quota(added, 3) {
            return Err(Refusal { code: ErrorCode::ThrottlingQuotaExceeded, message: OVER_QUOTA.into() });
        }
        self.channel.local.create_partitions(&topic.name, topic.count, assignments, validate_only).await
    }

    /// Deletes records here, and answers once the other replicas have deleted them too: one that leads next must not bring
    /// them back.
    pub(super) async fn delete_records(&self, request: &DeleteRecordsRequest) -> DeleteRecordsResponse {
        let (mut moved, mut topics) = (Vec::new(), Vec::new());
        // A partition that stands more than once counts once, with its last offset.
        let mut wanted: Vec<(&Str, Vec<(i32, i64)>)> = Vec::new();
        let (mut topic_at, mut partition_at) = (BTreeMap::new(), BTreeMap::new());
        for topic in &request.topics {
            for p in &topic.partitions {
                let at = *topic_at.entry(&topic.name).or_insert_with(|| {
                    wanted.push((&topic.name, Vec::new()));
                    wanted.len() - 1
                });
                let partitions = &mut wanted[at].1;
                let place = *partition_at.entry((at, p.partition_index)).or_insert_with(|| {
                    partitions.push((p.partition_index, p.offset));
                    partitions.len() - 1
                });
                partitions[place].1 = p.offset;
            }
        }
        for (name, wanted) in wanted {
            let mut partitions = Vec::new();
            for (index, offset) in wanted {
                let result = self.delete_partition_records(name, PartitionIndex(index), Offset(offset));
                let (low_watermark, error_code) = match result {
                    Err(code) => (-1, code.code()),
                    Ok((partition, start)) => {
                        moved.push((topics.len(), partitions.len(), partition, start));
                        (start.0, 0)
                    }
                };
                partitions.push(DeleteRecordsPartitionResult {
                    partition_index: index,
                    low_watermark,
                    error_code,
                });
            }
            topics.push(DeleteRecordsTopicResult { name: name.clone(), partitions });
        }
        // A start that a crash could move back would bring deleted records back.
        let mut are_kept = BTreeMap::new();
        for dir in moved
            .iter()
            .filter_map(|(_, _, partition, _)| self.replicas.dir_of(partition))
            .collect::<Vec<_>>()
        {
            if let Entry::Vacant(entry) = are_kept.entry(Some(dir.index)) {
                entry.insert(self.replicas.checkpoint_starts(dir).await);
            }
        }
        let within = Duration::from_millis(request.timeout_ms.max(0) as u64);
        let deadline = self.env.now() + within;
        for (topic, at, partition, start) in moved {
            let deleted = match are_kept.get(&partition.dir()) == Some(&true)
                && partition.checkpoint_state().has_stored_start(start)
            {
                true => self.deleted_everywhere(&partition, start, deadline).await,
                false => Err(ErrorCode::KafkaStorageError),
            };
            if let Err(code) = deleted {
                let answer = &mut topics[topic].partitions[at];
                (answer.low_watermark, answer.error_code) = (-1, code.code());
            }
        }
        DeleteRecordsResponse { topics, ..Default::default() }
    }

    /// Waits until every replica whose broker lives has deleted what lies below `start`.
    async fn deleted_everywhere(
        &self,
        partition: &Partition<E>,
        start: Offset,
        deadline: Mono,
    ) -> Result<(), ErrorCode> {
        loop {
            let image = self.quorum.image();
            let lives = |node| image.broker(node).is_some_and(|broker| broker.is_active());
            if partition.as_leader().is_deleted_below(start, lives)?
                && !self.remote.would_attach_below(partition, start)
            {
                return Ok(());
            }
            if deadline <= self.env.now() || self.stopping.is_cancelled() {
                return Err(ErrorCode::RequestTimedOut);
            }
            self.env.sleep(DELETED_LOOK).await;
        }
    }

    fn delete_partition_records(
        &self,
        topic: &str,
        index: PartitionIndex,
        offset: Offset,
    ) -> Result<(Arc<Partition<E>>, Offset), ErrorCode> {
        let partition = find_here(self.channel, self.replicas, topic, index)?;
        // An operator lets a log that nobody can read go on behind its damage.
        let is_damaged = partition.lacks_records();
        if is_internal(topic) && !is_damaged {
            return Err(ErrorCode::InvalidTopicException);
        }
        let config = partition.config().ok_or(ErrorCode::KafkaStorageError)?;
        if config.compact && !config.delete && !is_damaged {
            return Err(ErrorCode::PolicyViolation);
        }
        let start = partition.delete_records(offset.0)?;
        Ok((partition, start))
    }
}
