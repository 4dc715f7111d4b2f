//! The claims that coordinators make in their messages. The model later looks for each one in the
//! coordinator's committed log.

use std::{collections::BTreeSet, time::Duration};

use bytes::Bytes;
use ottla_core::types::{PartitionId, Uuid};
use ottla_net::messages::{Request, Response};

use super::{evidence::Evidence, members::assignment};
use crate::plan::Topic;

/// A statement of a group coordinator about one group.
pub(crate) enum OfGroup {
    /// An offset is stored. `generation` is negative if no member has committed it.
    Offset { topic: String, index: i32, offset: i64, member: String, generation: i32 },
    /// An offset is the group's present one.
    Fetched { topic: String, index: i32, offset: i64 },
    /// A member of the classic protocol has this assignment.
    Synced { member: String, generation: i32, assignment: Bytes },
    /// A member of the consumer protocol has this epoch, and at least these partitions.
    Assigned { member: String, epoch: i32, partitions: BTreeSet<PartitionId> },
}

/// A statement of a transaction coordinator about a producer id and epoch.
#[derive(Clone, Copy)]
pub(crate) enum OfProducer {
    Started,
    /// The transaction of this epoch has an outcome.
    Ended {
        commits: bool,
    },
    /// A marker of this epoch is due.
    Marked {
        commits: bool,
    },
}

pub(crate) enum Subject {
    Group(String, OfGroup),
    Producer(i64, i16, OfProducer),
}

impl Subject {
    /// The topic whose log must have the statement.
    pub(crate) fn topic(&self) -> Topic {
        match self {
            Subject::Group(..) => Topic::Offsets,
            Subject::Producer(..) => Topic::Transactions,
        }
    }
}

pub(crate) struct Statement {
    pub(crate) node: usize,
    pub(crate) subject: Subject,
    /// When the request was sent, and when the statement was.
    pub(crate) requested_at: Duration,
    pub(crate) at: Duration,
    /// The node's high watermark at that time in each partition of the topic that it led.
    high_watermarks: Vec<Option<i64>>,
}

impl Statement {
    pub(super) fn new(
        evidence: &Evidence<'_>,
        node: usize,
        requested_at: Duration,
        subject: Subject,
    ) -> Option<Statement> {
        let topic = evidence.image.topic(subject.topic().name())?;
        let of =
            |index| Some(evidence.leader(node, PartitionId { topic: topic.id, index })?.high_watermark.0);
        let high_watermarks = topic.indexed().map(|(index, _)| of(index)).collect();
        Some(Statement { node, subject, requested_at, at: evidence.now, high_watermarks })
    }

    /// Whether the node may have committed this offset of a partition when it made the statement.
    pub(crate) fn may_rely_on(&self, partition: i32, offset: i64) -> bool {
        self.high_watermarks.get(partition as usize).copied().flatten().is_none_or(|end| offset < end)
    }
}

/// The name of a topic in a message, which has either that or its id.
fn topic_name<'a>(evidence: &'a Evidence<'_>, id: Uuid, name: &'a str) -> Option<&'a str> {
    if id == Uuid::ZERO { Some(name) } else { Some(evidence.image.topic_by_id(id)?.name.as_str()) }
}

/// The statements of a successful response.
pub(super) fn subjects(evidence: &Evidence<'_>, request: &Request, response: &Response) -> Vec<Subject> {
    let mut subjects = Vec::new();
    match (request, response) {
        (Request::OffsetCommit(request), Response::OffsetCommit(response)) => {
            for topic in &request.topics {
                let name = topic_name(evidence, topic.topic_id, &topic.name);
                let results = response
                    .topics
                    .iter()
                    .filter(|of| of.name == topic.name && of.topic_id == topic.topic_id);
                let stored = results.flat_map(|of| &of.partitions).filter(|result| result.error_code == 0);
                subjects.extend(stored.filter_map(|result| {
                    let sent = topic
                        .partitions
                        .iter()
                        .rfind(|sent| sent.partition_index == result.partition_index)?;
                    let offset = OfGroup::Offset {
                        topic: name?.to_owned(),
                        index: sent.partition_index,
                        offset: sent.committed_offset,
                        member: request.member_id.to_string(),
                        generation: request.generation_id_or_member_epoch,
                    };
                    Some(Subject::Group(request.group_id.to_string(), offset))
                }));
            }
        }
        (Request::TxnOffsetCommit(request), Response::TxnOffsetCommit(response)) => {
            for topic in &request.topics {
                let results = response.topics.iter().filter(|of| of.name == topic.name);
                let stored = results.flat_map(|of| &of.partitions).filter(|result| result.error_code == 0);
                subjects.extend(stored.filter_map(|result| {
                    let sent = topic
                        .partitions
                        .iter()
                        .rfind(|sent| sent.partition_index == result.partition_index)?;
                    let offset = OfGroup::Offset {
                        topic: topic.name.to_string(),
                        index: sent.partition_index,
                        offset: sent.committed_offset,
                        member: request.member_id.to_string(),
                        generation: request.generation_id_or_member_epoch,
                    };
                    Some(Subject::Group(request.group_id.to_string(), offset))
                }));
            }
        }
        (Request::OffsetFetch(request), Response::OffsetFetch(response)) => {
            let mut fetched = |group: &str, topic: &str, index: i32, offset: i64| {
                let claim = OfGroup::Fetched { topic: topic.to_owned(), index, offset };
                subjects.extend((0 <= offset).then(|| Subject::Group(group.to_owned(), claim)));
            };
            // Up to version 7, a request is for one group.
            for topic in &response.topics {
                for result in &topic.partitions {
                    fetched(&request.group_id, &topic.name, result.partition_index, result.committed_offset);
                }
            }
            for group in &response.groups {
                for topic in &group.topics {
                    let Some(name) = topic_name(evidence, topic.topic_id, &topic.name) else { continue };
                    for result in &topic.partitions {
                        fetched(&group.group_id, name, result.partition_index, result.committed_offset);
                    }
                }
            }
        }
        (Request::SyncGroup(request), Response::SyncGroup(response)) if response.error_code == 0 => {
            let (member, assignment) = (request.member_id.to_string(), response.assignment.clone());
            let synced = OfGroup::Synced { member, generation: request.generation_id, assignment };
            subjects.push(Subject::Group(request.group_id.to_string(), synced));
        }
        (Request::ConsumerGroupHeartbeat(request), Response::ConsumerGroupHeartbeat(response))
            if response.error_code == 0 && 0 < response.member_epoch =>
        {
            let member = response.member_id.as_ref().unwrap_or(&request.member_id).to_string();
            let partitions = assignment(response).unwrap_or_default();
            let assigned = OfGroup::Assigned { member, epoch: response.member_epoch, partitions };
            subjects.push(Subject::Group(request.group_id.to_string(), assigned));
        }
        (Request::InitProducerId(request), Response::InitProducerId(response))
            if response.error_code == 0 && request.transactional_id.is_some() =>
        {
            subjects.push(Subject::Producer(
                response.producer_id,
                response.producer_epoch,
                OfProducer::Started,
            ));
        }
        (Request::EndTxn(request), Response::EndTxn(response)) if response.error_code == 0 => {
            let ended = OfProducer::Ended { commits: request.committed };
            subjects.push(Subject::Producer(request.producer_id, request.producer_epoch, ended));
        }
        _ => {}
    }
    subjects
}
