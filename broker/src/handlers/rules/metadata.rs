//! Rules for metadata. Listings are paged and may create topics, so their handlers ask the caller about each topic.

use ottla_core::{
    acl::{CLUSTER, Operation::*, ResourceType::*},
    errors::ErrorCode,
};
use ottla_net::messages::generated::{
    self as m,
    describe_cluster::DescribeClusterRequest,
    describe_topic_partitions::{
        DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, request::TopicRequest,
        response::DescribeTopicPartitionsResponseTopic,
    },
    metadata::{
        MetadataRequest, MetadataResponse, request::MetadataRequestTopic, response::MetadataResponseTopic,
    },
};

use super::{Error, Refusable, Rule, each};
use crate::{common::topology::ListenerType, handlers::caller::Caller};

refusable! {
    api_versions: ApiVersionsRequest => ApiVersionsResponse {},
    describe_cluster: DescribeClusterRequest => DescribeClusterResponse { error_message },
}

refusable_entries! {
    DescribeTopicPartitionsRequest.topics => DescribeTopicPartitionsResponse.topics: describe_topic_partitions_error,
}

whole! {
    api_versions: ApiVersionsRequest => |_, _| Ok(()),
    describe_topic_partitions: DescribeTopicPartitionsRequest => |_, _| Ok(()),
    metadata: MetadataRequest => |_, _| Ok(()),
}

impl Rule for DescribeClusterRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        if caller.origin.listener_type != ListenerType::Controllers || caller.is_node() {
            Ok(())
        } else {
            caller.require_on_cluster(Describe)
        }
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        if self.include_cluster_authorized_operations && response.error_code == 0 {
            response.cluster_authorized_operations = caller.operations(Cluster, CLUSTER);
        }
    }
}

fn metadata_error(entry: &MetadataRequestTopic, error: &Error) -> MetadataResponseTopic {
    MetadataResponseTopic {
        name: Some(entry.name.clone().unwrap_or_default()),
        topic_id: entry.topic_id,
        error_code: error.code,
        ..Default::default()
    }
}

impl Refusable for MetadataRequest {
    type Response = MetadataResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        Self::Response {
            error_code: error.code,
            topics: each(self.topics.as_deref().unwrap_or_default(), error, metadata_error),
            ..Default::default()
        }
    }
}

fn describe_topic_partitions_error(
    entry: &TopicRequest,
    error: &Error,
) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic {
        name: Some(entry.name.clone()),
        error_code: error.code,
        ..Default::default()
    }
}
