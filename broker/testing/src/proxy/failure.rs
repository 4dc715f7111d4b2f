//! Responses that fail a request, with the error in the places where Kafka puts it and where clients therefore look for it.

use std::{collections::BTreeMap, net::SocketAddr};

use bytes::Bytes;
use ottla_base::errors::ErrorCode;
use ottla_net::{
    messages::{ApiKey, generated as m},
    wire::Str,
};

use super::request::Request;

/// A struct of a response, with defaults in the fields that are not given.
macro_rules! part {
    ($name:ident { $($field:ident $(: $value:expr)?),* $(,)? }) => {
        $name { $($field $(: $value)?,)* ..Default::default() }
    };
}

/// The [`Build`] of an API whose response has one error code, and the other fields given here.
macro_rules! whole {
    ($module:ident::$response:ident $(, $field:ident: $value:expr)*) => {
        |r, e| {
            use m::$module::$response;
            Some(r.encode_response(&part!($response { error_code: e.code $(, $field: $value)* })))
        }
    };
}

/// What a response to Metadata says even if it fails. Clients ignore one without brokers.
#[derive(Default)]
pub(super) struct Brokers {
    /// Where clients reach the nodes that are up.
    pub(super) addresses: BTreeMap<i32, SocketAddr>,
    pub(super) cluster_id: Option<Str>,
}

struct Failure<'a> {
    code: i16,
    brokers: &'a Brokers,
}

impl Failure<'_> {
    fn is_any_of(&self, codes: &[ErrorCode]) -> bool {
        codes.iter().any(|code| code.code() == self.code)
    }
}

type Build = fn(&Request, &Failure<'_>) -> Option<Bytes>;

pub(super) fn is_supported(api: ApiKey) -> bool {
    builder(api).is_some()
}

/// The frame of a response that fails `request`; `None` if the request is malformed, or its response has no place for the error.
pub(super) fn response(request: &Request, code: ErrorCode, brokers: &Brokers) -> Option<Bytes> {
    builder(request.api)?(request, &Failure { code: code.code(), brokers })
}

fn builder(api: ApiKey) -> Option<Build> {
    let build: Build = match api {
        ApiKey::Produce => produce,
        ApiKey::Fetch => fetch,
        ApiKey::ListOffsets => list_offsets,
        ApiKey::OffsetForLeaderEpoch => offset_for_leader_epoch,
        ApiKey::Metadata => metadata,
        ApiKey::DescribeCluster => {
            whole!(describe_cluster::DescribeClusterResponse, error_message: message())
        }
        ApiKey::DescribeTopicPartitions => describe_topic_partitions,

        ApiKey::FindCoordinator => find_coordinator,
        ApiKey::JoinGroup => join_group,
        ApiKey::SyncGroup => whole!(sync_group::SyncGroupResponse),
        ApiKey::Heartbeat => whole!(heartbeat::HeartbeatResponse),
        ApiKey::LeaveGroup => whole!(leave_group::LeaveGroupResponse),
        ApiKey::ConsumerGroupHeartbeat => {
            whole!(consumer_group_heartbeat::ConsumerGroupHeartbeatResponse, error_message: message())
        }
        ApiKey::StreamsGroupHeartbeat => {
            whole!(streams_group_heartbeat::StreamsGroupHeartbeatResponse, error_message: message())
        }
        ApiKey::OffsetCommit => offset_commit,
        ApiKey::OffsetFetch => offset_fetch,
        ApiKey::OffsetDelete => whole!(offset_delete::OffsetDeleteResponse),
        ApiKey::ListGroups => whole!(list_groups::ListGroupsResponse),
        ApiKey::DescribeGroups => describe_groups,
        ApiKey::ConsumerGroupDescribe => consumer_group_describe,
        ApiKey::DeleteGroups => delete_groups,

        ApiKey::InitProducerId => whole!(init_producer_id::InitProducerIdResponse, producer_epoch: -1),
        ApiKey::AddPartitionsToTxn => add_partitions_to_txn,
        ApiKey::AddOffsetsToTxn => whole!(add_offsets_to_txn::AddOffsetsToTxnResponse),
        ApiKey::TxnOffsetCommit => txn_offset_commit,
        ApiKey::EndTxn => whole!(end_txn::EndTxnResponse),
        ApiKey::ListTransactions => whole!(list_transactions::ListTransactionsResponse),
        ApiKey::DescribeTransactions => describe_transactions,

        ApiKey::CreateTopics => create_topics,
        ApiKey::DeleteTopics => delete_topics,
        ApiKey::CreatePartitions => create_partitions,
        ApiKey::DeleteRecords => delete_records,
        ApiKey::DescribeConfigs => describe_configs,
        ApiKey::AlterConfigs => alter_configs,
        ApiKey::IncrementalAlterConfigs => incremental_alter_configs,
        _ => return None,
    };
    Some(build)
}

fn message() -> Option<Str> {
    Some(Str::from_static("This error was injected by `ottla test`."))
}

fn each<T, R>(entries: &[T], respond: impl Fn(&T) -> R) -> Vec<R> {
    entries.iter().map(respond).collect()
}

fn produce(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::produce::{request::*, response::*};
    let responses = each(&r.body::<ProduceRequest>()?.topic_data, |t| TopicProduceResponse {
        name: t.name.clone(),
        topic_id: t.topic_id,
        partition_responses: each(&t.partition_data, |p| PartitionProduceResponse {
            index: p.index,
            error_code: e.code,
            error_message: message(),
            base_offset: -1,
            ..Default::default()
        }),
    });
    Some(r.encode_response(&part!(ProduceResponse { responses })))
}

/// The response has the session id 0, which ends the session. The client's next fetch is then a full one, so it does not matter
/// whether the node has seen this one.
fn fetch(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use ErrorCode::{FetchSessionIdNotFound, FetchSessionTopicIdError, InvalidFetchSessionEpoch};
    use m::fetch::response::*;
    if e.is_any_of(&[FetchSessionIdNotFound, InvalidFetchSessionEpoch, FetchSessionTopicIdError]) {
        return (7 <= r.version).then(|| r.encode_response(&part!(FetchResponse { error_code: e.code })));
    }
    let responses = each(&r.fetched, |(topic, partitions)| FetchableTopicResponse {
        topic: topic.name.clone(),
        topic_id: topic.id,
        partitions: each(partitions, |index| {
            part!(PartitionData { partition_index: *index, error_code: e.code, high_watermark: -1 })
        }),
    });
    (!responses.is_empty()).then(|| r.encode_response(&part!(FetchResponse { responses })))
}

fn list_offsets(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::list_offsets::{request::*, response::*};
    let topics = each(&r.body::<ListOffsetsRequest>()?.topics, |t| ListOffsetsTopicResponse {
        name: t.name.clone(),
        partitions: each(&t.partitions, |p| {
            part!(ListOffsetsPartitionResponse { partition_index: p.partition_index, error_code: e.code })
        }),
    });
    Some(r.encode_response(&part!(ListOffsetsResponse { topics })))
}

fn offset_for_leader_epoch(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::offset_for_leader_epoch::{request::*, response::*};
    let topics = each(&r.body::<OffsetForLeaderEpochRequest>()?.topics, |t| OffsetForLeaderTopicResult {
        topic: t.topic.clone(),
        partitions: each(&t.partitions, |p| {
            part!(EpochEndOffset { partition: p.partition, error_code: e.code })
        }),
    });
    Some(r.encode_response(&part!(OffsetForLeaderEpochResponse { topics })))
}

fn metadata(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::metadata::{request::*, response::*};
    // The only error that clients look for at the top level (KIP-1102).
    if e.is_any_of(&[ErrorCode::RebootstrapRequired]) {
        return (13 <= r.version).then(|| r.encode_response(&part!(MetadataResponse { error_code: e.code })));
    }
    let asked = r.body::<MetadataRequest>()?.topics.filter(|topics| !topics.is_empty())?;
    let topics = each(&asked, |t| {
        part!(MetadataResponseTopic { name: t.name.clone(), topic_id: t.topic_id, error_code: e.code })
    });
    let brokers = e.brokers.addresses.iter().map(|(node, address)| MetadataResponseBroker {
        node_id: *node,
        host: address.ip().to_string().into(),
        port: address.port().into(),
        rack: None,
    });
    let (brokers, cluster_id) = (brokers.collect(), e.brokers.cluster_id.clone());
    Some(r.encode_response(&part!(MetadataResponse { topics, brokers, cluster_id, controller_id: r.node })))
}

fn describe_topic_partitions(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::describe_topic_partitions::{request::*, response::*};
    let topics = each(&r.body::<DescribeTopicPartitionsRequest>()?.topics, |t| {
        part!(DescribeTopicPartitionsResponseTopic { name: Some(t.name.clone()), error_code: e.code })
    });
    (!topics.is_empty()).then(|| r.encode_response(&part!(DescribeTopicPartitionsResponse { topics })))
}

fn find_coordinator(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::find_coordinator::{request::*, response::*};
    let (error_code, node_id, port) = (e.code, -1, -1);
    let coordinators = each(&r.body::<FindCoordinatorRequest>()?.coordinator_keys, |key| {
        part!(Coordinator { key: key.clone(), node_id, port, error_code, error_message: message() })
    });
    let error_message = message();
    Some(r.encode_response(&part!(FindCoordinatorResponse {
        coordinators,
        node_id,
        port,
        error_code,
        error_message
    })))
}

fn join_group(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::join_group::{request::*, response::*};
    // Some clients adopt the member id of a response that has an error.
    let member_id = r.body::<JoinGroupRequest>()?.member_id;
    Some(r.encode_response(&part!(JoinGroupResponse { error_code: e.code, member_id })))
}

fn offset_commit(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::offset_commit::{request::*, response::*};
    let topics = each(&r.body::<OffsetCommitRequest>()?.topics, |t| OffsetCommitResponseTopic {
        name: t.name.clone(),
        topic_id: t.topic_id,
        partitions: each(&t.partitions, |p| OffsetCommitResponsePartition {
            partition_index: p.partition_index,
            error_code: e.code,
        }),
    });
    Some(r.encode_response(&part!(OffsetCommitResponse { topics })))
}

/// Most errors concern the group. Those of a topic or a partition are reported there, as all were before version 2.
fn offset_fetch(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use ErrorCode::{
        TopicAuthorizationFailed, UnknownTopicId, UnknownTopicOrPartition, UnstableOffsetCommit,
    };
    use m::offset_fetch::{request::*, response::*};
    let (body, error_code) = (r.body::<OffsetFetchRequest>()?, e.code);
    let of_partitions =
        [UnstableOffsetCommit, UnknownTopicOrPartition, UnknownTopicId, TopicAuthorizationFailed];
    if 2 <= r.version && !e.is_any_of(&of_partitions) {
        let groups = each(&body.groups, |g| {
            part!(OffsetFetchResponseGroup { group_id: g.group_id.clone(), error_code })
        });
        return Some(r.encode_response(&part!(OffsetFetchResponse { groups, error_code })));
    }
    let topics = each(body.topics.as_deref().unwrap_or_default(), |t| OffsetFetchResponseTopic {
        name: t.name.clone(),
        partitions: each(&t.partition_indexes, |index| {
            part!(OffsetFetchResponsePartition { partition_index: *index, committed_offset: -1, error_code })
        }),
    });
    let groups = each(&body.groups, |g| OffsetFetchResponseGroup {
        group_id: g.group_id.clone(),
        error_code: 0,
        topics: each(g.topics.as_deref().unwrap_or_default(), |t| OffsetFetchResponseTopics {
            name: t.name.clone(),
            topic_id: t.topic_id,
            partitions: each(&t.partition_indexes, |index| {
                part!(OffsetFetchResponsePartitions {
                    partition_index: *index,
                    committed_offset: -1,
                    error_code
                })
            }),
        }),
    });
    let has_error = !topics.is_empty() || groups.iter().any(|group| !group.topics.is_empty());
    has_error.then(|| r.encode_response(&part!(OffsetFetchResponse { topics, groups })))
}

fn describe_groups(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::describe_groups::{request::*, response::*};
    let groups = each(&r.body::<DescribeGroupsRequest>()?.groups, |id| {
        part!(DescribedGroup { group_id: id.clone(), error_code: e.code, error_message: message() })
    });
    Some(r.encode_response(&part!(DescribeGroupsResponse { groups })))
}

fn consumer_group_describe(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::consumer_group_describe::{request::*, response::*};
    let groups = each(&r.body::<ConsumerGroupDescribeRequest>()?.group_ids, |id| {
        part!(DescribedGroup { group_id: id.clone(), error_code: e.code, error_message: message() })
    });
    Some(r.encode_response(&part!(ConsumerGroupDescribeResponse { groups })))
}

fn delete_groups(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::delete_groups::{request::*, response::*};
    let results = each(&r.body::<DeleteGroupsRequest>()?.groups_names, |id| DeletableGroupResult {
        group_id: id.clone(),
        error_code: e.code,
    });
    Some(r.encode_response(&part!(DeleteGroupsResponse { results })))
}

/// Clients use versions up to 3, which have errors only for partitions. Later ones have an error for the whole.
fn add_partitions_to_txn(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::add_partitions_to_txn::{request::*, response::*};
    let asked = r.body::<AddPartitionsToTxnRequest>()?.v3_and_below_topics;
    let results_by_topic_v3_and_below = each(&asked, |t| AddPartitionsToTxnTopicResult {
        name: t.name.clone(),
        results_by_partition: each(&t.partitions, |index| AddPartitionsToTxnPartitionResult {
            partition_index: *index,
            partition_error_code: e.code,
        }),
    });
    let error_code = e.code;
    Some(r.encode_response(&part!(AddPartitionsToTxnResponse { results_by_topic_v3_and_below, error_code })))
}

fn txn_offset_commit(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::txn_offset_commit::{request::*, response::*};
    let topics = each(&r.body::<TxnOffsetCommitRequest>()?.topics, |t| TxnOffsetCommitResponseTopic {
        name: t.name.clone(),
        partitions: each(&t.partitions, |p| TxnOffsetCommitResponsePartition {
            partition_index: p.partition_index,
            error_code: e.code,
        }),
    });
    Some(r.encode_response(&part!(TxnOffsetCommitResponse { topics })))
}

fn describe_transactions(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::describe_transactions::{request::*, response::*};
    let transaction_states = each(&r.body::<DescribeTransactionsRequest>()?.transactional_ids, |id| {
        part!(TransactionState { transactional_id: id.clone(), error_code: e.code })
    });
    Some(r.encode_response(&part!(DescribeTransactionsResponse { transaction_states })))
}

fn create_topics(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::create_topics::{request::*, response::*};
    let topics = each(&r.body::<CreateTopicsRequest>()?.topics, |t| {
        part!(CreatableTopicResult { name: t.name.clone(), error_code: e.code, error_message: message() })
    });
    Some(r.encode_response(&part!(CreateTopicsResponse { topics })))
}

fn delete_topics(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::delete_topics::{request::*, response::*};
    let body: DeleteTopicsRequest = r.body()?;
    let failed = || part!(DeletableTopicResult { error_code: e.code, error_message: message() });
    let mut responses =
        each(&body.topic_names, |name| DeletableTopicResult { name: Some(name.clone()), ..failed() });
    responses.extend(each(&body.topics, |t| DeletableTopicResult {
        name: t.name.clone(),
        topic_id: t.topic_id,
        ..failed()
    }));
    Some(r.encode_response(&part!(DeleteTopicsResponse { responses })))
}

fn create_partitions(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::create_partitions::{request::*, response::*};
    let results = each(&r.body::<CreatePartitionsRequest>()?.topics, |t| CreatePartitionsTopicResult {
        name: t.name.clone(),
        error_code: e.code,
        error_message: message(),
    });
    Some(r.encode_response(&part!(CreatePartitionsResponse { results })))
}

fn delete_records(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::delete_records::{request::*, response::*};
    let topics = each(&r.body::<DeleteRecordsRequest>()?.topics, |t| DeleteRecordsTopicResult {
        name: t.name.clone(),
        partitions: each(&t.partitions, |p| DeleteRecordsPartitionResult {
            partition_index: p.partition_index,
            low_watermark: -1,
            error_code: e.code,
        }),
    });
    Some(r.encode_response(&part!(DeleteRecordsResponse { topics })))
}

fn describe_configs(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::describe_configs::{request::*, response::*};
    let results = each(&r.body::<DescribeConfigsRequest>()?.resources, |resource| DescribeConfigsResult {
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.clone(),
        error_code: e.code,
        error_message: message(),
        configs: Vec::new(),
    });
    Some(r.encode_response(&part!(DescribeConfigsResponse { results })))
}

fn alter_configs(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::alter_configs::{request::*, response::*};
    let responses =
        each(&r.body::<AlterConfigsRequest>()?.resources, |resource| AlterConfigsResourceResponse {
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.clone(),
            error_code: e.code,
            error_message: message(),
        });
    Some(r.encode_response(&part!(AlterConfigsResponse { responses })))
}

fn incremental_alter_configs(r: &Request, e: &Failure<'_>) -> Option<Bytes> {
    use m::incremental_alter_configs::{request::*, response::*};
    let body: IncrementalAlterConfigsRequest = r.body()?;
    let responses = each(&body.resources, |resource| AlterConfigsResourceResponse {
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.clone(),
        error_code: e.code,
        error_message: message(),
    });
    Some(r.encode_response(&part!(IncrementalAlterConfigsResponse { responses })))
}
