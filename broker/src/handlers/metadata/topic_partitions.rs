//! DescribeTopicPartitions: topics a page at a time, in the order of their names (KIP-966).

use std::collections::BTreeSet;

use ottla_core::{
    acl::{Operation, ResourceType},
    collect::CollectTree,
    controller::{PartitionImage, TopicImage},
    env::Env,
    errors::ErrorCode,
    types::{PartitionIndex, TopicName, Uuid, is_internal},
};
use ottla_net::{
    messages::generated::describe_topic_partitions::{
        DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
        response::{
            Cursor, DescribeTopicPartitionsResponsePartition as Partition,
            DescribeTopicPartitionsResponseTopic as Topic,
        },
    },
    wire::Str,
};

use super::{MetadataApis, View};
use crate::handlers::{rules::Refusable, text};

impl<E: Env> MetadataApis<'_, E> {
    pub(in crate::handlers) fn describe_topic_partitions(
        &self,
        request: &DescribeTopicPartitionsRequest,
        listener: &str,
    ) -> DescribeTopicPartitionsResponse {
        let mut response = DescribeTopicPartitionsResponse::default();
        let image = self.quorum.image();
        let hidden = self.channel.reach.lost_leaders(self.env.now());
        let view = View { image: &image, hidden: &hidden, listener, version: i16::MAX };
        let cursor = request.cursor.as_ref();
        let begins_at = cursor.map_or("", |cursor| &*cursor.topic_name);
        let named: BTreeSet<&str> =
            request.topics.iter().map(|topic| &*topic.name).filter(|name| begins_at <= *name).collect_tree();
        let is_misplaced = cursor.is_some_and(|cursor| {
            cursor.partition_index < 0 || !request.topics.is_empty() && !named.contains(&*cursor.topic_name)
        });
        if is_misplaced {
            return request.refused(&ErrorCode::InvalidRequest.into());
        }
        let largest = self.settings.latest().described_partitions_max;
        let mut room = i64::from(request.response_partition_limit).min(largest).max(1) as usize;
        let all = image.topics().map(|topic| topic.name.as_str()).filter(|name| begins_at <= *name);
        let (names, denied): (Vec<&str>, Vec<&str>) = if request.topics.is_empty() {
            (all.filter(|name| self.caller.sees(name)).collect(), Vec::new())
        } else {
            named
                .into_iter()
                .partition(|name| self.caller.require(Operation::Describe, ResourceType::Topic, name).is_ok())
        };
        for name in names {
            let next =
                |partition_index| Some(Cursor { topic_name: Str::from(name.to_owned()), partition_index });
            if room == 0 {
                response.next_cursor = next(0);
                break;
            }
            let topic_authorized_operations = self.caller.operations(ResourceType::Topic, name);
            let Some(topic) = image.topic(name) else {
                let is_valid = TopicName::new(name).is_ok();
                let code = if is_valid {
                    ErrorCode::UnknownTopicOrPartition
                } else {
                    ErrorCode::InvalidTopicException
                };
                response.topics.push(Topic {
                    is_internal: is_internal(name),
                    topic_authorized_operations,
                    ..failed(code, &Str::from(name.to_owned()))
                });
                continue;
            };
            let first =
                cursor.filter(|cursor| *cursor.topic_name == *name).map_or(0, |c| c.partition_index as usize);
            let partitions: Vec<Partition> = topic
                .partitions
                .iter()
                .enumerate()
                .skip(first)
                .take(room)
                .map(|(at, p)| partition(&view, topic.id, at, p))
                .collect();
            room -= partitions.len();
            let reached = first + partitions.len();
            response.topics.push(described(topic, partitions, topic_authorized_operations));
            if reached < topic.partitions.len() {
                response.next_cursor = next(reached as i32);
                break;
            }
        }
        response
            .topics
            .extend(denied.into_iter().map(|name| failed(ErrorCode::TopicAuthorizationFailed, &name.into())));
        response
    }
}

fn described(topic: &TopicImage, partitions: Vec<Partition>, topic_authorized_operations: i32) -> Topic {
    Topic {
        error_code: 0,
        name: text(topic.name.as_str()),
        topic_id: topic.id,
        is_internal: is_internal(topic.name.as_str()),
        partitions,
        topic_authorized_operations,
    }
}

fn failed(code: ErrorCode, name: &Str) -> Topic {
    Topic { error_code: code.code(), name: Some(name.clone()), ..Default::default() }
}

fn partition(view: &View<'_>, topic: Uuid, index: usize, p: &PartitionImage) -> Partition {
    let told = view.partition(index, p);
    Partition {
        // Unlike Metadata, this API has no error for a missing leader.
        error_code: ErrorCode::None.code(),
        partition_index: told.partition_index,
        leader_id: told.leader_id,
        leader_epoch: told.leader_epoch,
        replica_nodes: told.replica_nodes,
        isr_nodes: told.isr_nodes,
        eligible_leader_replicas: Some(p.eligible.clone()),
        last_known_elr: Some(
            view.image.last_leader(topic, PartitionIndex(index as i32)).iter().map(|node| node.0).collect(),
        ),
        offline_replicas: told.offline_replicas,
    }
}
