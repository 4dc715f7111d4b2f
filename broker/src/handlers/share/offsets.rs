//! DescribeShareGroupOffsets, AlterShareGroupOffsets, DeleteShareGroupOffsets.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use ottla_core::{
    collect::CollectTree,
    controller::Image,
    env::Env,
    errors::ErrorCode,
    group::{
        messages::{Answer, Refused, Request},
        share::Work,
    },
    share::state::ShareKey,
    types::{PartitionId, PartitionIndex, Uuid},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            alter_share_group_offsets::{
                AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse,
                response::{
                    AlterShareGroupOffsetsResponsePartition as AlteredPartition,
                    AlterShareGroupOffsetsResponseTopic as AlteredTopic,
                },
            },
            delete_share_group_offsets::{
                DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse,
                response::DeleteShareGroupOffsetsResponseTopic as DeletedTopic,
            },
            describe_share_group_offsets::{
                DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse,
                request::DescribeShareGroupOffsetsRequestGroup as AskedGroup,
                response::{
                    DescribeShareGroupOffsetsResponseGroup as DescribedGroup,
                    DescribeShareGroupOffsetsResponsePartition as DescribedPartition,
                    DescribeShareGroupOffsetsResponseTopic as DescribedTopic,
                },
            },
        },
    },
    wire::Str,
};

use super::groups::ShareGroupApis;
use crate::handlers::response_size::{ResponseSize, TOO_LARGE};
use crate::{
    coordinators::{
        share_groups::positions::Position,
        share_state::wire::{decode_start, encode_start},
    },
    handlers::{
        groups::refused,
        message,
        rules::{Error, Refusable},
    },
};

const UNKNOWN: &str = "This server does not host this topic-partition.";
const UNFINISHED: &str =
    "The share coordinator is not available. The change is stored, and takes effect when it is back.";

impl<E: Env> ShareGroupApis<'_, E> {
    pub(in crate::handlers) async fn describe_offsets(
        &self,
        request: &DescribeShareGroupOffsetsRequest,
    ) -> DescribeShareGroupOffsetsResponse {
        let mut response = DescribeShareGroupOffsetsResponse::default();
        let mut size = ResponseSize::default();
        for asked in &request.groups {
            let found = match size.is_full() {
                true => refused(ErrorCode::MessageTooLarge, TOO_LARGE),
                false => self.offsets_of(asked).await,
            };
            let mut group = DescribedGroup { group_id: asked.group_id.clone(), ..Default::default() };
            match found.map_err(Error::from) {
                Ok(topics) => group.topics = topics,
                Err(error) => (group.error_code, group.error_message) = (error.code, error.message),
            }
            for topic in &group.topics {
                size.add(size_of_val(topic) + topic.topic_name.len() + size_of_val(&topic.partitions[..]));
            }
            response.groups.push(group);
        }
        response
    }

    async fn offsets_of(&self, asked: &AskedGroup) -> Result<Vec<DescribedTopic>, Refused> {
        self.check_served()?;
        let (name, image) = (&*asked.group_id, self.quorum.image());
        let mut topics = Vec::new();
        match &asked.topics {
            Some(named) => {
                for topic in named {
                    let id = image.topic(&topic.topic_name).map_or(Uuid::ZERO, |found| found.id);
                    topics.push(without_offsets(topic.topic_name.clone(), id, &topic.partitions));
                }
                // As in Kafka, unknown topics come last.
                topics.sort_by_key(|topic| topic.topic_id == Uuid::ZERO);
            }
            None => {
                let request = Request::SharePartitions(name.to_owned());
                if let Answer::SharePartitions(all) =
                    self.ask(ApiKey::DescribeShareGroupOffsets, name, request).await?
                {
                    topics = by_topic(&all, &image);
                }
            }
        }
        let (group, mut known) = (Arc::<str>::from(name), BTreeSet::new());
        for topic in &topics {
            for partition in &topic.partitions {
                let id =
                    PartitionId { topic: topic.topic_id, index: PartitionIndex(partition.partition_index) };
                if !name.is_empty() && image.partition(id.topic, id.index).is_some() {
                    known.insert(id);
                }
            }
        }
        let keys: Vec<ShareKey> =
            known.iter().map(|id| ShareKey { group: group.clone(), partition: *id }).collect();
        let positions = self.share_groups.positions(&keys).await;
        let positions: BTreeMap<PartitionId, Result<Position, ErrorCode>> =
            known.into_iter().zip(positions).collect_tree();
        for topic in &mut topics {
            for partition in &mut topic.partitions {
                let id =
                    PartitionId { topic: topic.topic_id, index: PartitionIndex(partition.partition_index) };
                match positions.get(&id) {
                    Some(Ok(Position { summary, lag })) => {
                        partition.start_offset = encode_start(summary.start);
                        partition.leader_epoch = summary.leader_epoch.unwrap_or_default().0;
                        partition.lag = lag.unwrap_or(-1);
                    }
                    // Kafka reports an unavailable share coordinator as a partition without a start.
                    Some(Err(code)) => {
                        partition.error_code = code.code();
                        partition.error_message =
                            message("The partition's leader or share coordinator is not available.");
                    }
                    None => {}
                }
            }
        }
        Ok(topics)
    }

    pub(in crate::handlers) async fn alter_offsets(
        &self,
        request: &AlterShareGroupOffsetsRequest,
    ) -> AlterShareGroupOffsetsResponse {
        let (image, mut starts, mut responses) = (self.quorum.image(), BTreeMap::new(), Vec::new());
        for topic in &request.topics {
            let topic_id = image.topic(&topic.topic_name).map_or(Uuid::ZERO, |found| found.id);
            let mut partitions = Vec::new();
            for asked in &topic.partitions {
                let index = PartitionIndex(asked.partition_index);
                let (code, error_message) = if image.partition(topic_id, index).is_none() {
                    (ErrorCode::UnknownTopicOrPartition, message(UNKNOWN))
                } else if asked.start_offset < -1 {
                    let why =
                        "The start offset must be 0 or more, or -1 for the group's share.auto.offset.reset.";
                    (ErrorCode::InvalidRequest, message(why))
                } else {
                    starts.insert(PartitionId { topic: topic_id, index }, decode_start(asked.start_offset));
                    (ErrorCode::None, None)
                };
                partitions.push(AlteredPartition {
                    partition_index: index.0,
                    error_code: code.code(),
                    error_message,
                });
            }
            responses.push(AlteredTopic { topic_name: topic.topic_name.clone(), topic_id, partitions });
        }
        let group = &*request.group_id;
        let asked = Request::AlterShareOffsets(group.to_owned(), starts.clone(), image);
        let is_done =
            |work: &Work| !work.initialize.iter().any(|(partition, _)| starts.contains_key(partition));
        match self.change(ApiKey::AlterShareGroupOffsets, group, asked, &is_done).await {
            Ok(_) => AlterShareGroupOffsetsResponse { responses, ..Default::default() },
            Err(refused) => request.refused(&refused.into()),
        }
    }

    pub(in crate::handlers) async fn delete_offsets(
        &self,
        request: &DeleteShareGroupOffsetsRequest,
    ) -> DeleteShareGroupOffsetsResponse {
        let (group, image) = (&*request.group_id, self.quorum.image());
        let ids: BTreeSet<Uuid> =
            request.topics.iter().filter_map(|topic| Some(image.topic(&topic.topic_name)?.id)).collect_tree();
        let asked = Request::DeleteShareOffsets(group.to_owned(), ids.clone());
        let is_done = |work: &Work| !work.delete.iter().any(|(topic, _)| ids.contains(topic));
        let mut response = DeleteShareGroupOffsetsResponse::default();
        let deleted = match self.change(ApiKey::DeleteShareGroupOffsets, group, asked, &is_done).await {
            Ok(deleted) => deleted,
            Err(refused) => return request.refused(&refused.into()),
        };
        for topic in &request.topics {
            let (topic_id, why) = match image.topic(&topic.topic_name) {
                Some(found) if deleted.contains(&found.id) => (found.id, None),
                Some(_) => (Uuid::ZERO, Some("There is no offset information to delete.")),
                None => (Uuid::ZERO, Some(UNKNOWN)),
            };
            response.responses.push(DeletedTopic {
                topic_name: topic.topic_name.clone(),
                topic_id,
                error_code: why.map_or(0, |_| ErrorCode::UnknownTopicOrPartition.code()),
                error_message: why.and_then(message),
            });
        }
        response.responses.sort_by_key(|topic| topic.error_code != 0);
        response
    }

    /// Stores a change in the group coordinator, and waits until the share coordinator has it too. Returns its topics.
    async fn change(
        &self,
        api: ApiKey,
        group: &str,
        request: Request,
        is_done: &(dyn Fn(&Work) -> bool + Sync),
    ) -> Result<BTreeSet<Uuid>, Refused> {
        self.check_served()?;
        if group.is_empty() {
            return refused(ErrorCode::InvalidGroupId, "The group id is invalid.");
        }
        let answer = self.ask(api, group, request).await;
        let topics = match answer {
            Ok(Answer::Accepted(accepted)) => accepted?,
            Ok(_) => return refused(ErrorCode::UnknownServerError, ""),
            Err(refused) => {
                // The change may still be committed.
                self.groups.may_have_work.notify_one();
                return Err(refused);
            }
        };
        let within = 2 * self.settings.latest().share.write_timeout;
        if topics.is_empty() || self.share_groups.wait(group, within, is_done).await {
            return Ok(topics);
        }
        refused(ErrorCode::CoordinatorNotAvailable, UNFINISHED)
    }
}

fn without_offsets(topic_name: Str, topic_id: Uuid, indexes: &[i32]) -> DescribedTopic {
    let partition =
        |index: &i32| DescribedPartition { partition_index: *index, start_offset: -1, ..Default::default() };
    DescribedTopic { topic_name, topic_id, partitions: indexes.iter().map(partition).collect() }
}

/// Groups partitions that are in order, and leaves out deleted topics.
fn by_topic(partitions: &[PartitionId], image: &Image) -> Vec<DescribedTopic> {
    let topic = |run: &[PartitionId]| {
        let found = image.topic_by_id(run[0].topic)?;
        let indexes: Vec<i32> = run.iter().map(|partition| partition.index.0).collect();
        Some(without_offsets(Str::from(found.name.as_str()), found.id, &indexes))
    };
    partitions.chunk_by(|a, b| a.topic == b.topic).filter_map(topic).collect()
}
