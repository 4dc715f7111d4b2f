//! Rules for producer ids and transactions.

use ottla_core::{
    acl::{Operation::*, ResourceType::*},
    errors::ErrorCode,
};
use ottla_net::{
    messages::generated::{
        self as m,
        add_partitions_to_txn::{
            AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
            request::AddPartitionsToTxnTopic,
            response::{AddPartitionsToTxnPartitionResult, AddPartitionsToTxnTopicResult},
        },
        describe_transactions::{
            DescribeTransactionsRequest, DescribeTransactionsResponse, response::TransactionState,
        },
        init_producer_id::InitProducerIdRequest,
        list_transactions::ListTransactionsRequest,
        write_txn_markers::{
            WriteTxnMarkersRequest, WriteTxnMarkersResponse,
            request::{WritableTxnMarker, WritableTxnMarkerTopic},
            response::{
                WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
            },
        },
    },
    wire::Str,
};

use super::{Error, Refusable, Rule, each, sift};
use crate::handlers::caller::Caller;

refusable! {
    add_offsets_to_txn: AddOffsetsToTxnRequest => AddOffsetsToTxnResponse {},
    end_txn: EndTxnRequest => EndTxnResponse {},
    init_producer_id: InitProducerIdRequest => InitProducerIdResponse { ; producer_epoch: -1 },
    list_transactions: ListTransactionsRequest => ListTransactionsResponse {},
}

refusable_entries! {
    DescribeTransactionsRequest.transactional_ids => DescribeTransactionsResponse.transaction_states: describe_transactions_error,
}

whole! {
    add_offsets_to_txn: AddOffsetsToTxnRequest => |request, caller| {
        caller.require(Write, TransactionalId, &request.transactional_id)?;
        caller.require(Read, Group, &request.group_id)
    },
    end_txn: EndTxnRequest => |request, caller| caller.require(Write, TransactionalId, &request.transactional_id),
}

impl Rule for InitProducerIdRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        match &self.transactional_id {
            Some(id) => caller.require(Write, TransactionalId, id),
            None if caller.image().access().acls().allows_any(&caller.origin.requester, Write, Topic) => {
                Ok(())
            }
            None => caller.require_on_cluster(IdempotentWrite),
        }
    }
}

impl Rule for ListTransactionsRequest {
    fn admit(&mut self, _: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        response
            .transaction_states
            .retain(|state| caller.may(Describe, TransactionalId, &state.transactional_id));
    }
}

fn describe_transactions_error(entry: &Str, error: &Error) -> TransactionState {
    TransactionState { transactional_id: entry.clone(), error_code: error.code, ..Default::default() }
}

impl Rule for DescribeTransactionsRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        denied.transaction_states = sift(
            &mut self.transactional_ids,
            |entry| caller.require(Describe, TransactionalId, entry),
            describe_transactions_error,
        );
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        for state in &mut response.transaction_states {
            state.topics.retain(|topic| caller.sees(&topic.topic));
        }
        response.transaction_states.extend(denied.transaction_states);
    }
}

fn add_partitions_to_txn_error(
    entry: &AddPartitionsToTxnTopic,
    error: &Error,
) -> AddPartitionsToTxnTopicResult {
    let partitions = entry
        .partitions
        .iter()
        .map(|partition| AddPartitionsToTxnPartitionResult {
            partition_index: *partition,
            partition_error_code: error.code,
        })
        .collect();
    AddPartitionsToTxnTopicResult { name: entry.name.clone(), results_by_partition: partitions }
}

impl Refusable for AddPartitionsToTxnRequest {
    type Response = AddPartitionsToTxnResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        Self::Response {
            results_by_topic_v3_and_below: each(
                &self.v3_and_below_topics,
                error,
                add_partitions_to_txn_error,
            ),
            error_code: error.code,
            ..Default::default()
        }
    }
}

/// The partitions are added all or none, so the handler checks the topics together with their existence.
impl Rule for AddPartitionsToTxnRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        // Later versions come from brokers, which have authorized the producer.
        if 4 <= caller.version {
            caller.require_any_node()
        } else {
            caller.require(Write, TransactionalId, &self.v3_and_below_transactional_id)
        }
    }
}

fn marked_topic_error(entry: &WritableTxnMarkerTopic, error: &Error) -> WritableTxnMarkerTopicResult {
    let partitions = entry
        .partition_indexes
        .iter()
        .map(|partition| WritableTxnMarkerPartitionResult {
            partition_index: *partition,
            error_code: error.code,
        })
        .collect();
    WritableTxnMarkerTopicResult { name: entry.name.clone(), partitions }
}

fn write_txn_markers_error(entry: &WritableTxnMarker, error: &Error) -> WritableTxnMarkerResult {
    WritableTxnMarkerResult {
        producer_id: entry.producer_id,
        topics: each(&entry.topics, error, marked_topic_error),
    }
}

impl Refusable for WriteTxnMarkersRequest {
    type Response = WriteTxnMarkersResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        Self::Response { markers: each(&self.markers, error, write_txn_markers_error) }
    }
}

impl Rule for WriteTxnMarkersRequest {
    fn admit(&mut self, caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
        // An operator aborts a hanging transaction with this request.
        if caller.may_on_cluster(Alter) { Ok(()) } else { caller.require_any_node() }
    }

    fn complete(&self, caller: &Caller<'_>, _: Self::Response, response: &mut Self::Response) {
        if caller.is_node() {
            return;
        }
        for marker in &response.markers {
            for topic in &marker.topics {
                for result in &topic.partitions {
                    caller.changed(
                        Topic,
                        &topic.name,
                        &format!(
                            "transaction of producer {} in partition {}",
                            marker.producer_id, result.partition_index
                        ),
                        result.error_code,
                    );
                }
            }
        }
    }
}
