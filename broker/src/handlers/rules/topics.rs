//! Rules for the administration of topics, and for questions about their logs.

use std::collections::{BTreeMap, BTreeSet};

use ottla_core::{
    acl::{Operation::*, ResourceType::*},
    collect::CollectTree,
    errors::ErrorCode,
    types::{TopicName, Uuid},
};
use ottla_net::{
    messages::generated::{
        create_partitions::{
            CreatePartitionsRequest, CreatePartitionsResponse, request::CreatePartitionsTopic,
            response::CreatePartitionsTopicResult,
        },
        create_topics::{
            CreateTopicsRequest, CreateTopicsResponse, request::CreatableTopic,
            response::CreatableTopicResult,
        },
        delete_records::{
            DeleteRecordsRequest, DeleteRecordsResponse,
            request::DeleteRecordsTopic,
            response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult},
        },
        delete_topics::{
            DeleteTopicsRequest, DeleteTopicsResponse, request::DeleteTopicState,
            response::DeletableTopicResult,
        },
        describe_producers::{
            DescribeProducersRequest, DescribeProducersResponse,
            request::TopicRequest,
            response::{PartitionResponse, TopicResponse},
        },
        list_offsets::{
            ListOffsetsRequest, ListOffsetsResponse,
            request::ListOffsetsTopic,
            response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse},
        },
        offset_for_leader_epoch::{
            OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
            request::OffsetForLeaderTopic,
            response::{EpochEndOffset, OffsetForLeaderTopicResult},
        },
    },
    wire::Str,
};

use super::{Error, Refusable, Rule, each, prepend, sift};
use crate::handlers::caller::Caller;

/// Names that stand more than once.
pub(in crate::handlers) fn repeated<'a>(names: impl Iterator<Item = &'a Str>) -> BTreeSet<Str> {
    let mut seen = BTreeSet::new();
    names.filter(|name| !seen.insert((*name).clone())).cloned().collect_tree()
}

refusable_entries! {
    CreateTopicsRequest.topics => CreateTopicsResponse.topics: create_topics_error,
    CreatePartitionsRequest.topics => CreatePartitionsResponse.results: create_partitions_error,
    DeleteRecordsRequest.topics => DeleteRecordsResponse.topics: delete_records_error,
    ListOffsetsRequest.topics => ListOffsetsResponse.topics: list_offsets_error,
    OffsetForLeaderEpochRequest.topics => OffsetForLeaderEpochResponse.topics: offset_for_leader_epoch_error,
    DescribeProducersRequest.topics => DescribeProducersResponse.topics: describe_producers_error,
}

fn create_topics_error(entry: &CreatableTopic, error: &Error) -> CreatableTopicResult {
    CreatableTopicResult {
        name: entry.name.clone(),
        error_code: error.code,
        error_message: error.message.clone(),
        ..Default::default()
    }
}

impl Rule for CreateTopicsRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        if caller.may_on_cluster(Create) || caller.is_node() {
            return Ok(());
        }
        // The handler refuses a repeated name, whoever sends it.
        let twice = repeated(self.topics.iter().map(|topic| &topic.name));
        denied.topics = sift(
            &mut self.topics,
            |entry| {
                if twice.contains(&entry.name) { Ok(()) } else { caller.require(Create, Topic, &entry.name) }
            },
            create_topics_error,
        );
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        for topic in &mut response.topics {
            if !self.validate_only && topic.error_code != ErrorCode::InvalidRequest.code() {
                caller.changed(Topic, &topic.name, "", topic.error_code);
            }
            if topic.error_code == 0 && !caller.may(DescribeConfigs, Topic, &topic.name) {
                (topic.num_partitions, topic.replication_factor, topic.configs) = (-1, -1, Some(Vec::new()));
                topic.topic_config_error_code = ErrorCode::TopicAuthorizationFailed.code();
            }
        }
        response.topics.extend(denied.topics);
    }
}

fn create_partitions_error(entry: &CreatePartitionsTopic, error: &Error) -> CreatePartitionsTopicResult {
    CreatePartitionsTopicResult {
        name: entry.name.clone(),
        error_code: error.code,
        error_message: error.message.clone(),
    }
}

impl Rule for CreatePartitionsRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        // The handler refuses a repeated name, whoever sends it.
        let twice = repeated(self.topics.iter().map(|topic| &topic.name));
        denied.results = sift(
            &mut self.topics,
            |entry| {
                if twice.contains(&entry.name) { Ok(()) } else { caller.require(Alter, Topic, &entry.name) }
            },
            create_partitions_error,
        );
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        let counts: BTreeMap<&Str, i32> =
            self.topics.iter().map(|topic| (&topic.name, topic.count)).collect_tree();
        for result in response
            .results
            .iter()
            .filter(|result| !self.validate_only && result.error_code != ErrorCode::InvalidRequest.code())
        {
            caller.changed(
                Topic,
                &result.name,
                &format!("{} partitions", counts[&result.name]),
                result.error_code,
            );
        }
        prepend(&mut response.results, denied.results);
    }
}

fn delete_topics_error(entry: &DeleteTopicState, error: &Error) -> DeletableTopicResult {
    DeletableTopicResult {
        name: entry.name.clone(),
        topic_id: entry.topic_id,
        error_code: error.code,
        error_message: error.message.clone(),
    }
}

fn delete_named_error(entry: &Str, error: &Error) -> DeletableTopicResult {
    DeletableTopicResult {
        name: Some(entry.clone()),
        error_code: error.code,
        error_message: error.message.clone(),
        ..Default::default()
    }
}

impl Refusable for DeleteTopicsRequest {
    type Response = DeleteTopicsResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        let mut responses = each(&self.topic_names, error, delete_named_error);
        responses.extend(each(&self.topics, error, delete_topics_error));
        Self::Response { responses, ..Default::default() }
    }
}

impl Rule for DeleteTopicsRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        if caller.may_on_cluster(Delete) {
            return Ok(());
        }
        let by_name = |name: &Str| {
            caller.require(Delete, Topic, name).map_err(|code| {
                if caller.sees(name) && caller.image().topic(name).is_none() {
                    ErrorCode::UnknownTopicOrPartition
                } else {
                    code
                }
            })?;
            caller.require(Describe, Topic, name)
        };
        denied.responses = sift(&mut self.topic_names, by_name, delete_named_error);
        denied.responses.extend(sift(
            &mut self.topics,
            |topic| match (&topic.name, topic.topic_id != Uuid::ZERO) {
                (Some(name), false) => by_name(name),
                (None, true) => caller.require_on_topic(Delete, "", Some(topic.topic_id)),
                _ => Err(ErrorCode::InvalidRequest),
            },
            delete_topics_error,
        ));
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        for result in &response.responses {
            let name = result.name.as_ref().map_or_else(|| result.topic_id.to_string(), Str::to_string);
            caller.changed(Topic, &name, "", result.error_code);
        }
        response.responses.extend(denied.responses);
    }
}

fn delete_records_error(entry: &DeleteRecordsTopic, error: &Error) -> DeleteRecordsTopicResult {
    let partitions = entry
        .partitions
        .iter()
        .map(|partition| DeleteRecordsPartitionResult {
            partition_index: partition.partition_index,
            error_code: error.code,
            low_watermark: -1,
        })
        .collect();
    DeleteRecordsTopicResult { name: entry.name.clone(), partitions }
}

impl Rule for DeleteRecordsRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        self.topics.retain(|topic| !topic.partitions.is_empty());
        denied.topics =
            sift(&mut self.topics, |entry| caller.require(Delete, Topic, &entry.name), delete_records_error);
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        for topic in &response.topics {
            for result in &topic.partitions {
                caller.changed(
                    Topic,
                    &topic.name,
                    &format!("partition {} before offset {}", result.partition_index, result.low_watermark),
                    result.error_code,
                );
            }
        }
        response.topics.extend(denied.topics);
    }
}

fn list_offsets_error(entry: &ListOffsetsTopic, error: &Error) -> ListOffsetsTopicResponse {
    let partitions = entry
        .partitions
        .iter()
        .map(|partition| ListOffsetsPartitionResponse {
            partition_index: partition.partition_index,
            error_code: error.code,
            ..Default::default()
        })
        .collect();
    ListOffsetsTopicResponse { name: entry.name.clone(), partitions }
}

impl Rule for ListOffsetsRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        if caller.is_node() {
            return Ok(());
        }
        denied.topics =
            sift(&mut self.topics, |entry| caller.require(Describe, Topic, &entry.name), list_offsets_error);
        Ok(())
    }

    fn complete(&self, _: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        response.topics.extend(denied.topics);
    }
}

fn offset_for_leader_epoch_error(entry: &OffsetForLeaderTopic, error: &Error) -> OffsetForLeaderTopicResult {
    let partitions = entry
        .partitions
        .iter()
        .map(|partition| EpochEndOffset {
            partition: partition.partition,
            error_code: error.code,
            ..Default::default()
        })
        .collect();
    OffsetForLeaderTopicResult { topic: entry.topic.clone(), partitions }
}

impl Rule for OffsetForLeaderEpochRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        if caller.may_on_cluster(ClusterAction) {
            return Ok(());
        }
        denied.topics = sift(
            &mut self.topics,
            |entry| caller.require(Describe, Topic, &entry.topic),
            offset_for_leader_epoch_error,
        );
        Ok(())
    }

    fn complete(&self, _: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        response.topics.extend(denied.topics);
    }
}

fn describe_producers_error(entry: &TopicRequest, error: &Error) -> TopicResponse {
    let partitions = entry
        .partition_indexes
        .iter()
        .map(|partition| PartitionResponse {
            partition_index: *partition,
            error_code: error.code,
            error_message: error.message.clone(),
            ..Default::default()
        })
        .collect();
    TopicResponse { name: entry.name.clone(), partitions }
}

impl Rule for DescribeProducersRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        denied.topics = sift(
            &mut self.topics,
            |entry| TopicName::new(&entry.name).map_or(Ok(()), |_| caller.require(Read, Topic, &entry.name)),
            describe_producers_error,
        );
        Ok(())
    }

    fn complete(&self, _: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        response.topics.extend(denied.topics);
    }
}
