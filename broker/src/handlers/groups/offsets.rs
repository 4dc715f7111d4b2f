//! OffsetCommit, TxnOffsetCommit, OffsetFetch, OffsetDelete.

use std::collections::BTreeMap;

use ottla_core::{
    env::Env,
    errors::ErrorCode,
    group::{
        messages::{Answer, Commit, Fetch, Identity, Request},
        records::CommittedOffset,
    },
    shard::Within,
    transaction::Speaker,
    types::{Mono, PartitionIndex, ProducerId, Timestamp, Uuid},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            offset_commit::{
                OffsetCommitRequest, OffsetCommitResponse,
                request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
                response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic},
            },
            offset_delete::{
                OffsetDeleteRequest, OffsetDeleteResponse,
                response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic},
            },
            offset_fetch::{
                OffsetFetchRequest, OffsetFetchResponse,
                request::OffsetFetchRequestGroup,
                response::{
                    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
                    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
                },
            },
            txn_offset_commit::{
                TxnOffsetCommitRequest, TxnOffsetCommitResponse,
                request::TxnOffsetCommitRequestPartition,
                response::{TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic},
            },
        },
    },
    wire::Str,
};

use super::{GroupApis, kept, unanswered};
use crate::handlers::response_size::ResponseSize;
use crate::{common::settings::OFFSETS_TOPIC, handlers::transactions::offsets_partition};

/// The first version that names topics by their ids.
const TOPIC_IDS: i16 = 10;

/// The offset that was committed for a partition, if any.
struct Fetched {
    index: i32,
    offset: Option<CommittedOffset>,
    error: ErrorCode,
}

/// The group whose offsets are fetched, and the member that fetches them.
struct Asker<'a> {
    group: &'a Str,
    member: Option<String>,
    epoch: i32,
    /// When a request for stable offsets came: it gets none that an open transaction may change, or that were out of date then.
    stable_at: Option<Mono>,
}

impl Asker<'_> {
    /// Returns an asker that does not claim to be a member.
    fn of(group: &Str, stable_at: Option<Mono>) -> Asker<'_> {
        Asker { group, member: None, epoch: -1, stable_at }
    }
}

/// A topic of an answer.
type Found = (Str, Vec<Fetched>);

/// A topic of an answer: its name, its id where versions have one, and its partitions.
struct Topic<P> {
    name: Str,
    id: Uuid,
    partitions: Vec<P>,
}

/// The topics of an answer while they are gathered: of what is refused at once, each topic stands once.
struct Topics<P> {
    topics: Vec<Topic<P>>,
    places: BTreeMap<(Str, Uuid), usize>,
    are_named_by_id: bool,
}

impl<P> Topics<P> {
    fn new(are_named_by_id: bool) -> Topics<P> {
        Topics { topics: Vec::new(), places: BTreeMap::new(), are_named_by_id }
    }

    fn of(&mut self, name: &Str, id: Uuid) -> &mut Vec<P> {
        let key = if self.are_named_by_id { (Str::new(), id) } else { (name.clone(), Uuid::ZERO) };
        let topics = &mut self.topics;
        let at = *self.places.entry(key).or_insert_with(|| {
            topics.push(Topic { name: name.clone(), id, partitions: Vec::new() });
            topics.len() - 1
        });
        &mut self.topics[at].partitions
    }

    /// Adds the coordinator's answer to the topics that were refused before. If none was, the answer stays in
    /// the order of the request.
    fn merge(mut self, more: Vec<Topic<P>>) -> Vec<Topic<P>> {
        if self.topics.is_empty() {
            return more;
        }
        for topic in more {
            self.of(&topic.name, topic.id).extend(topic.partitions);
        }
        self.topics
    }
}

/// The partitions of a topic whose offsets are asked for.
#[derive(Clone)]
struct Wanted {
    name: Str,
    indexes: Vec<i32>,
}

impl<E: Env> GroupApis<'_, E> {
    pub(in crate::handlers) async fn offset_commit(
        &self,
        request: &OffsetCommitRequest,
        version: i16,
    ) -> OffsetCommitResponse {
        let wall = self.clock.wall(self.env);
        let mut refused = Topics::new(TOPIC_IDS <= version);
        let (mut offsets, mut asked) = (Vec::new(), Vec::new());
        for topic in &request.topics {
            let refuse = |index: i32, code: ErrorCode| OffsetCommitResponsePartition {
                partition_index: index,
                error_code: code.code(),
            };
            let (name, id) = match self.committed_topic(topic, version) {
                Ok(known) => known,
                Err(code) => {
                    let refusals = topic.partitions.iter().map(|p| refuse(p.partition_index, code));
                    refused.of(&topic.name, topic.topic_id).extend(refusals);
                    continue;
                }
            };
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for partition in &topic.partitions {
                let index = partition.partition_index;
                if !self.replicas.exists(&name, PartitionIndex(index)) {
                    let refusal = refuse(index, ErrorCode::UnknownTopicOrPartition);
                    refused.of(&topic.name, topic.topic_id).push(refusal);
                    continue;
                }
                let offset = committed(partition, id, request.retention_time_ms, wall, version);
                offsets.push((name.clone(), PartitionIndex(index), offset));
                partitions.push(refuse(index, ErrorCode::None));
            }
            if !partitions.is_empty() {
                asked.push(Topic { name: topic.name.clone(), id: topic.topic_id, partitions });
            }
        }
        if !offsets.is_empty() {
            let codes = self.commit(request, offsets, version).await;
            let partitions = asked.iter_mut().flat_map(|t| &mut t.partitions);
            partitions.zip(codes).for_each(|(partition, code)| partition.error_code = code.code());
        }
        let topic =
            |Topic { name, id, partitions }| OffsetCommitResponseTopic { name, topic_id: id, partitions };
        let topics = refused.merge(asked).into_iter().map(topic).collect();
        OffsetCommitResponse { topics, ..Default::default() }
    }

    async fn commit(
        &self,
        request: &OffsetCommitRequest,
        offsets: Vec<(String, PartitionIndex, CommittedOffset)>,
        version: i16,
    ) -> Vec<ErrorCode> {
        let who = Identity {
            member: request.member_id.to_string(),
            instance: kept(&request.group_instance_id),
            generation: request.generation_id_or_member_epoch,
        };
        let (count, group) = (offsets.len(), request.group_id.to_string());
        let knows_epochs = 9 <= version;
        let asked = Request::Commit(Commit { group, who, offsets, knows_epochs, within: None });
        match self.ask_group(&request.group_id, asked).await {
            Ok(Answer::Commit(codes)) => codes,
            other => vec![unanswered(ApiKey::OffsetCommit, other); count],
        }
    }

    pub(in crate::handlers) async fn txn_offset_commit(
        &self,
        request: &TxnOffsetCommitRequest,
        version: i16,
    ) -> TxnOffsetCommitResponse {
        let (wall, image) = (self.clock.wall(self.env), self.quorum.image());
        let mut refused = Topics::new(false);
        let (mut offsets, mut asked) = (Vec::new(), Vec::new());
        for topic in &request.topics {
            let refuse = |partition: &TxnOffsetCommitRequestPartition| TxnOffsetCommitResponsePartition {
                partition_index: partition.partition_index,
                error_code: ErrorCode::UnknownTopicOrPartition.code(),
            };
            let Some(id) = image.topic(&topic.name).map(|topic| topic.id) else {
                refused.of(&topic.name, Uuid::ZERO).extend(topic.partitions.iter().map(refuse));
                continue;
            };
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for partition in &topic.partitions {
                let partition_index = partition.partition_index;
                if !self.replicas.exists(&topic.name, PartitionIndex(partition_index)) {
                    refused.of(&topic.name, Uuid::ZERO).push(refuse(partition));
                    continue;
                }
                let offset = CommittedOffset {
                    offset: partition.committed_offset,
                    leader_epoch: partition.committed_leader_epoch,
                    metadata: kept(&partition.committed_metadata).unwrap_or_default(),
                    committed: wall,
                    expires: None,
                    topic_id: id,
                };
                offsets.push((topic.name.to_string(), PartitionIndex(partition_index), offset));
                partitions.push(TxnOffsetCommitResponsePartition { partition_index, error_code: 0 });
            }
            if !partitions.is_empty() {
                asked.push(Topic { name: topic.name.clone(), id: Uuid::ZERO, partitions });
            }
        }
        if !offsets.is_empty() {
            let count = offsets.len();
            let codes = self.commit_within(request, offsets, version).await;
            let mut codes = codes.unwrap_or_else(|code| vec![code; count]).into_iter();
            for (partition, code) in asked.iter_mut().flat_map(|t| &mut t.partitions).zip(&mut codes) {
                partition.error_code = match code {
                    // Codes that clients of this API know.
                    ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
                    ErrorCode::StaleMemberEpoch | ErrorCode::GroupIdNotFound => ErrorCode::IllegalGeneration,
                    code => code,
                }
                .code();
            }
        }
        let topic = |Topic { name, partitions, .. }| TxnOffsetCommitResponseTopic { name, partitions };
        let topics = refused.merge(asked).into_iter().map(topic).collect();
        TxnOffsetCommitResponse { topics, ..Default::default() }
    }

    /// Commits offsets that count once their transaction is committed.
    async fn commit_within(
        &self,
        request: &TxnOffsetCommitRequest,
        offsets: Vec<(String, PartitionIndex, CommittedOffset)>,
        version: i16,
    ) -> Result<Vec<ErrorCode>, ErrorCode> {
        let (producer, epoch) = (ProducerId(request.producer_id), request.producer_epoch);
        if request.group_id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        if request.transactional_id.is_empty() {
            return Err(ErrorCode::InvalidRequest);
        }
        let partitions =
            offsets_partition(self.replicas, &request.group_id).ok_or(ErrorCode::CoordinatorNotAvailable)?;
        let index = partitions.values().flatten().next().copied().unwrap_or_default();
        let log = self.replicas.find(OFFSETS_TOPIC, index).ok_or(ErrorCode::NotCoordinator)?;
        let guard = log.guard(producer, epoch);
        if guard.is_some() {
            let speaker = Speaker { id: request.transactional_id.to_string(), producer, epoch };
            let missing = self.transactions.verify_or_add(&speaker, &partitions, 5 <= version).await;
            if !missing.as_ref().is_ok_and(|missing| missing.is_empty()) {
                log.release(producer, epoch, guard);
                return Err(missing.err().unwrap_or(ErrorCode::InvalidTxnState));
            }
        }
        let who = Identity {
            member: request.member_id.to_string(),
            instance: kept(&request.group_instance_id),
            generation: request.generation_id_or_member_epoch,
        };
        let (group, within) = (request.group_id.to_string(), Some(Within { producer, epoch, guard }));
        let commit = Commit { group, who, offsets, knows_epochs: true, within };
        match self.ask_group(&request.group_id, Request::Commit(commit)).await {
            Ok(Answer::Commit(codes)) => Ok(codes),
            other => Err(unanswered(ApiKey::TxnOffsetCommit, other)),
        }
    }

    /// The name and the id of a topic that is committed for.
    fn committed_topic(
        &self,
        topic: &OffsetCommitRequestTopic,
        version: i16,
    ) -> Result<(String, Uuid), ErrorCode> {
        let image = self.quorum.image();
        let found = match version {
            ..TOPIC_IDS => image.topic(&topic.name).ok_or(ErrorCode::UnknownTopicOrPartition),
            _ => image.topic_by_id(topic.topic_id).ok_or(ErrorCode::UnknownTopicId),
        };
        found.map(|found| (found.name.to_string(), found.id))
    }

    pub(in crate::handlers) async fn offset_fetch(
        &self,
        request: &OffsetFetchRequest,
        version: i16,
    ) -> OffsetFetchResponse {
        let mut response = OffsetFetchResponse::default();
        let stable_at = request.require_stable.then(|| self.env.now());
        if version < 8 {
            let wanted: Option<Vec<Wanted>> = request.topics.as_ref().map(|topics| {
                topics
                    .iter()
                    .map(|t| Wanted { name: t.name.clone(), indexes: t.partition_indexes.clone() })
                    .collect()
            });
            let asker = Asker::of(&request.group_id, stable_at);
            let found = match self.committed_offsets(asker, wanted.clone()).await {
                Ok(found) => found,
                // The first version has no other place for an error.
                Err(code) if version < 2 => wanted.into_iter().flatten().map(|w| nowhere(w, code)).collect(),
                Err(code) => {
                    response.error_code = code.code();
                    return response;
                }
            };
            let topic = |(name, partitions): Found| OffsetFetchResponseTopic {
                name,
                partitions: partitions.into_iter().map(old_partition).collect(),
            };
            response.topics = found.into_iter().map(topic).collect();
            return response;
        }
        let mut size = ResponseSize::default();
        for group in &request.groups {
            if size.is_full() {
                let (group_id, error_code) = (group.group_id.clone(), ErrorCode::MessageTooLarge.code());
                response.groups.push(OffsetFetchResponseGroup { group_id, error_code, ..Default::default() });
                continue;
            }
            let answered = self.offset_fetch_group(group, stable_at, version).await;
            for topic in &answered.topics {
                let metadata: usize =
                    topic.partitions.iter().map(|p| p.metadata.as_ref().map_or(0, |m| m.len())).sum();
                size.add(
                    size_of_val(topic) + topic.name.len() + size_of_val(&topic.partitions[..]) + metadata,
                );
            }
            response.groups.push(answered);
        }
        response
    }

    async fn offset_fetch_group(
        &self,
        group: &OffsetFetchRequestGroup,
        stable_at: Option<Mono>,
        version: i16,
    ) -> OffsetFetchResponseGroup {
        let mut response =
            OffsetFetchResponseGroup { group_id: group.group_id.clone(), ..Default::default() };
        let mut unknown = Vec::new();
        let wanted = group.topics.as_ref().map(|topics| {
            let image = self.quorum.image();
            let mut wanted = Vec::with_capacity(topics.len());
            for topic in topics {
                let name = match image.topic_by_id(topic.topic_id) {
                    _ if version < TOPIC_IDS => topic.name.clone(),
                    Some(found) => Str::from(found.name.to_string()),
                    None => {
                        let entry =
                            Wanted { name: topic.name.clone(), indexes: topic.partition_indexes.clone() };
                        unknown.push((topic.topic_id, nowhere(entry, ErrorCode::UnknownTopicId)));
                        continue;
                    }
                };
                wanted.push(Wanted { name, indexes: topic.partition_indexes.clone() });
            }
            wanted
        });
        let (member, epoch) = (kept(&group.member_id), group.member_epoch);
        let asker = Asker { group: &group.group_id, member, epoch, stable_at };
        let found = match self.committed_offsets(asker, wanted).await {
            Ok(found) => found,
            Err(code) => {
                response.error_code = code.code();
                return response;
            }
        };
        let image = self.quorum.image();
        let id = |name: &Str| match version {
            ..TOPIC_IDS => Some(Uuid::ZERO),
            // Offsets of a topic that no longer exists cannot be named.
            _ => image.topic(name).map(|t| t.id),
        };
        let known = found.into_iter().filter_map(|found| Some((id(&found.0)?, found)));
        let topic = |(topic_id, (name, partitions)): (Uuid, Found)| OffsetFetchResponseTopics {
            name,
            topic_id,
            partitions: partitions.into_iter().map(partition).collect(),
        };
        response.topics = known.chain(unknown).map(topic).collect();
        response
    }

    /// The offsets of a group: those that are wanted, in their order, or all.
    async fn committed_offsets(
        &self,
        asker: Asker<'_>,
        wanted: Option<Vec<Wanted>>,
    ) -> Result<Vec<Found>, ErrorCode> {
        let places = wanted.as_ref().map(|wanted| {
            let each = |Wanted { name: topic, indexes }: &Wanted| {
                indexes.iter().map(|index| (topic.to_string(), PartitionIndex(*index))).collect::<Vec<_>>()
            };
            wanted.iter().flat_map(each).collect()
        });
        let Asker { group, member, epoch, stable_at } = asker;
        let coordinator = match stable_at {
            Some(since) => self.groups.confirmed(group, since).await,
            None => self.groups.coordinator(group),
        };
        let coordinator = coordinator.map_err(|why| unanswered(ApiKey::OffsetFetch, Err(why)))?;
        let fetch = Fetch { group: group.to_string(), member, epoch, places, is_stable: stable_at.is_some() };
        let found = match coordinator.ask(Request::Fetch(fetch)).await {
            Ok(Answer::Offsets(found)) => found?,
            other => return Err(unanswered(ApiKey::OffsetFetch, other)),
        };
        // Another topic had the name when these were committed: the new one is not to be read from there.
        let image = self.quorum.image();
        let is_current = |topic: &str, offset: &CommittedOffset| {
            offset.topic_id == Uuid::ZERO || image.topic(topic).is_none_or(|now| now.id == offset.topic_id)
        };
        let found = found.into_iter().map(|(topic, index, told)| {
            let told = told.map(|offset| offset.filter(|offset| is_current(&topic, offset)));
            (topic, index, told)
        });
        let fetched = |index, told: Result<Option<CommittedOffset>, ErrorCode>| match told {
            Ok(offset) => Fetched { index, offset, error: ErrorCode::None },
            Err(error) => Fetched { index, offset: None, error },
        };
        let Some(wanted) = wanted else {
            let mut all: Vec<Found> = Vec::new();
            for (topic, index, offset) in found.filter(|(.., told)| *told != Ok(None)) {
                match all.last_mut() {
                    Some((last, partitions)) if **last == topic => partitions.push(fetched(index.0, offset)),
                    _ => all.push((Str::from(topic), vec![fetched(index.0, offset)])),
                }
            }
            return Ok(all);
        };
        let mut found = found;
        let topic = |Wanted { name, indexes }| {
            let partitions = found.by_ref().take(indexes.len());
            (name, partitions.map(|(_, index, offset)| fetched(index.0, offset)).collect())
        };
        Ok(wanted.into_iter().map(topic).collect())
    }

    pub(in crate::handlers) async fn offset_delete(
        &self,
        request: &OffsetDeleteRequest,
    ) -> OffsetDeleteResponse {
        let mut refused = Topics::new(false);
        let (mut places, mut asked) = (Vec::new(), Vec::new());
        for topic in &request.topics {
            let refuse = |index: i32, code: ErrorCode| OffsetDeleteResponsePartition {
                partition_index: index,
                error_code: code.code(),
            };
            let unknown = ErrorCode::UnknownTopicOrPartition;
            if self.replicas.partition_count(&topic.name) == 0 {
                let refusals = topic.partitions.iter().map(|p| refuse(p.partition_index, unknown));
                refused.of(&topic.name, Uuid::ZERO).extend(refusals);
                continue;
            }
            let mut partitions = Vec::new();
            for index in topic.partitions.iter().map(|p| p.partition_index) {
                if !self.replicas.exists(&topic.name, PartitionIndex(index)) {
                    refused.of(&topic.name, Uuid::ZERO).push(refuse(index, unknown));
                    continue;
                }
                places.push((topic.name.to_string(), PartitionIndex(index)));
                partitions.push(refuse(index, ErrorCode::None));
            }
            if !partitions.is_empty() {
                asked.push(Topic { name: topic.name.clone(), id: Uuid::ZERO, partitions });
            }
        }
        let delete = Request::DeleteOffsets(request.group_id.to_string(), places);
        let refusal = match self.ask_group(&request.group_id, delete).await {
            Ok(Answer::DeleteOffsets(ErrorCode::None, codes)) => {
                let partitions = asked.iter_mut().flat_map(|t| &mut t.partitions);
                partitions.zip(codes).for_each(|(partition, code)| partition.error_code = code.code());
                let topic = |Topic { name, partitions, .. }| OffsetDeleteResponseTopic { name, partitions };
                let topics = refused.merge(asked).into_iter().map(topic).collect();
                return OffsetDeleteResponse { topics, ..Default::default() };
            }
            Ok(Answer::DeleteOffsets(code, _)) => code,
            other => unanswered(ApiKey::OffsetDelete, other),
        };
        OffsetDeleteResponse { error_code: refusal.code(), ..OffsetDeleteResponse::default() }
    }
}

fn committed(
    partition: &OffsetCommitRequestPartition,
    topic_id: Uuid,
    retention_ms: i64,
    wall: Timestamp,
    version: i16,
) -> CommittedOffset {
    let expires =
        (version <= 4 && retention_ms != -1).then(|| Timestamp(wall.0.saturating_add(retention_ms)));
    CommittedOffset {
        offset: partition.committed_offset,
        leader_epoch: partition.committed_leader_epoch,
        metadata: kept(&partition.committed_metadata).unwrap_or_default(),
        committed: wall,
        expires,
        topic_id,
    }
}

/// A topic that cannot be looked up.
fn nowhere(Wanted { name, indexes }: Wanted, error: ErrorCode) -> Found {
    (name, indexes.into_iter().map(|index| Fetched { index, offset: None, error }).collect())
}

/// Offset, epoch and metadata as they are told; where nothing was committed too.
fn fields(offset: Option<CommittedOffset>) -> (i64, i32, Option<Str>) {
    offset.map_or((-1, -1, Some(Str::new())), |o| (o.offset, o.leader_epoch, Some(Str::from(o.metadata))))
}

fn old_partition(fetched: Fetched) -> OffsetFetchResponsePartition {
    let (committed_offset, committed_leader_epoch, metadata) = fields(fetched.offset);
    OffsetFetchResponsePartition {
        partition_index: fetched.index,
        committed_offset,
        committed_leader_epoch,
        metadata,
        error_code: fetched.error.code(),
    }
}

fn partition(fetched: Fetched) -> OffsetFetchResponsePartitions {
    let (committed_offset, committed_leader_epoch, metadata) = fields(fetched.offset);
    OffsetFetchResponsePartitions {
        partition_index: fetched.index,
        committed_offset,
        committed_leader_epoch,
        metadata,
        error_code: fetched.error.code(),
    }
}
