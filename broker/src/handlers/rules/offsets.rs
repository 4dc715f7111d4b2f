//! Rules for committed offsets.

use ottla_core::{
    acl::{Operation::*, ResourceType::*},
    errors::ErrorCode,
};
use ottla_net::messages::generated::{
    self as m,
    offset_commit::{
        OffsetCommitRequest, OffsetCommitResponse,
        request::OffsetCommitRequestTopic,
        response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic},
    },
    offset_delete::{
        OffsetDeleteRequest,
        request::OffsetDeleteRequestTopic,
        response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic},
    },
    offset_fetch::{
        OffsetFetchRequest, OffsetFetchResponse,
        request::{OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics},
        response::{
            OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
            OffsetFetchResponseTopic, OffsetFetchResponseTopics,
        },
    },
    txn_offset_commit::{
        TxnOffsetCommitRequest, TxnOffsetCommitResponse,
        request::TxnOffsetCommitRequestTopic,
        response::{TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic},
    },
};

use super::{Error, Refusable, Rule, each, prepend, sift};
use crate::handlers::caller::Caller;

/// The first version of OffsetCommit and OffsetFetch that names topics by id.
const TOPIC_IDS: i16 = 10;

refusable! {
    offset_delete: OffsetDeleteRequest => OffsetDeleteResponse {},
}

refusable_entries! {
    OffsetCommitRequest.topics => OffsetCommitResponse.topics: offset_commit_error,
    TxnOffsetCommitRequest.topics => TxnOffsetCommitResponse.topics: txn_offset_commit_error,
}

fn offset_commit_error(entry: &OffsetCommitRequestTopic, error: &Error) -> OffsetCommitResponseTopic {
    let partitions = entry
        .partitions
        .iter()
        .map(|partition| OffsetCommitResponsePartition {
            partition_index: partition.partition_index,
            error_code: error.code,
        })
        .collect();
    OffsetCommitResponseTopic { name: entry.name.clone(), partitions, topic_id: entry.topic_id }
}

impl Rule for OffsetCommitRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require(Read, Group, &self.group_id)?;
        denied.topics = sift(
            &mut self.topics,
            |entry| {
                caller.require_on_topic(
                    Read,
                    &entry.name,
                    (TOPIC_IDS <= caller.version).then_some(entry.topic_id),
                )
            },
            offset_commit_error,
        );
        Ok(())
    }

    fn complete(&self, _: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        prepend(&mut response.topics, denied.topics);
    }
}

fn txn_offset_commit_error(
    entry: &TxnOffsetCommitRequestTopic,
    error: &Error,
) -> TxnOffsetCommitResponseTopic {
    let partitions = entry
        .partitions
        .iter()
        .map(|partition| TxnOffsetCommitResponsePartition {
            partition_index: partition.partition_index,
            error_code: error.code,
        })
        .collect();
    TxnOffsetCommitResponseTopic { name: entry.name.clone(), partitions }
}

impl Rule for TxnOffsetCommitRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require(Write, TransactionalId, &self.transactional_id)?;
        caller.require(Read, Group, &self.group_id)?;
        denied.topics =
            sift(&mut self.topics, |entry| caller.require(Read, Topic, &entry.name), txn_offset_commit_error);
        Ok(())
    }

    fn complete(&self, _: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        prepend(&mut response.topics, denied.topics);
    }
}

fn offset_delete_error(entry: &OffsetDeleteRequestTopic, error: &Error) -> OffsetDeleteResponseTopic {
    let partitions = entry
        .partitions
        .iter()
        .map(|partition| OffsetDeleteResponsePartition {
            partition_index: partition.partition_index,
            error_code: error.code,
        })
        .collect();
    OffsetDeleteResponseTopic { name: entry.name.clone(), partitions }
}

impl Rule for OffsetDeleteRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        caller.require(Delete, Group, &self.group_id)?;
        denied.topics =
            sift(&mut self.topics, |entry| caller.require(Read, Topic, &entry.name), offset_delete_error);
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        if response.error_code != 0 {
            return caller.changed(Group, &self.group_id, "", response.error_code);
        }
        for topic in &response.topics {
            for result in &topic.partitions {
                caller.changed(
                    Group,
                    &self.group_id,
                    &format!("{}-{}", topic.name, result.partition_index),
                    result.error_code,
                );
            }
        }
        prepend(&mut response.topics, denied.topics);
    }
}

fn old_topic_error(entry: &OffsetFetchRequestTopic, error: &Error) -> OffsetFetchResponseTopic {
    let partitions = entry
        .partition_indexes
        .iter()
        .map(|partition| OffsetFetchResponsePartition {
            partition_index: *partition,
            committed_offset: -1,
            error_code: error.code,
            ..Default::default()
        })
        .collect();
    OffsetFetchResponseTopic { name: entry.name.clone(), partitions }
}

fn topic_error(entry: &OffsetFetchRequestTopics, error: &Error) -> OffsetFetchResponseTopics {
    let partitions = entry
        .partition_indexes
        .iter()
        .map(|partition| OffsetFetchResponsePartitions {
            partition_index: *partition,
            committed_offset: -1,
            error_code: error.code,
            ..Default::default()
        })
        .collect();
    OffsetFetchResponseTopics { name: entry.name.clone(), partitions, topic_id: entry.topic_id }
}

fn group_error(entry: &OffsetFetchRequestGroup, error: &Error) -> OffsetFetchResponseGroup {
    OffsetFetchResponseGroup {
        group_id: entry.group_id.clone(),
        error_code: error.code,
        ..Default::default()
    }
}

impl Refusable for OffsetFetchRequest {
    type Response = OffsetFetchResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        Self::Response {
            error_code: error.code,
            topics: each(self.topics.as_deref().unwrap_or_default(), error, old_topic_error),
            groups: each(&self.groups, error, group_error),
            ..Default::default()
        }
    }
}

impl Rule for OffsetFetchRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        if caller.version < 8 {
            // Only the first version reports a group's error in each partition.
            caller
                .require(Describe, Group, &self.group_id)
                .inspect_err(|_| drop(self.topics.take_if(|_| 2 <= caller.version)))?;
            if let Some(topics) = &mut self.topics {
                denied.topics =
                    sift(topics, |topic| caller.require(Describe, Topic, &topic.name), old_topic_error);
            }
        }
        // `denied` gets an entry for each group, in order: with an error, or with its denied topics.
        self.groups.retain_mut(|group| {
            let code = caller.require(Describe, Group, &group.group_id).err().unwrap_or(ErrorCode::None);
            let mut result = group_error(group, &code.into());
            if let (ErrorCode::None, Some(topics)) = (code, &mut group.topics) {
                result.topics = sift(
                    topics,
                    |topic| {
                        caller.require_on_topic(
                            Describe,
                            &topic.name,
                            (TOPIC_IDS <= caller.version).then_some(topic.topic_id),
                        )
                    },
                    topic_error,
                );
            }
            denied.groups.push(result);
            code.is_none()
        });
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        response.topics.retain(|topic| self.topics.is_some() || caller.sees(&topic.name));
        if response.error_code == 0 {
            response.topics.extend(denied.topics);
        }
        let mut handled = std::mem::take(&mut response.groups).into_iter().zip(&self.groups);
        for group in denied.groups {
            if group.error_code != 0 {
                response.groups.push(group);
            } else if let Some((mut result, asked)) = handled.next() {
                result.topics.retain(|topic| asked.topics.is_some() || caller.sees(&topic.name));
                if result.error_code == 0 {
                    result.topics.extend(group.topics);
                }
                response.groups.push(result);
            }
        }
    }
}
