//! InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn, EndTxn, WriteTxnMarkers, and what tools ask about transactions.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use ottla_core::{
    acl::Operation,
    env::Env,
    errors::ErrorCode,
    group::partition_of,
    pattern::Pattern,
    record::marker::Marker,
    transaction::{Answer, Partitions, Request, Speaker, Status},
    types::{PartitionIndex, ProducerId, Timestamp, TopicName, is_internal},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse},
            add_partitions_to_txn::{
                AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
                request::AddPartitionsToTxnTopic,
                response::{
                    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult,
                    AddPartitionsToTxnTopicResult,
                },
            },
            describe_producers::{
                DescribeProducersRequest, DescribeProducersResponse,
                response::{PartitionResponse, ProducerState, TopicResponse},
            },
            describe_transactions::{
                DescribeTransactionsRequest, DescribeTransactionsResponse,
                response::{TopicData, TransactionState},
            },
            end_txn::{EndTxnRequest, EndTxnResponse},
            init_producer_id::{InitProducerIdRequest, InitProducerIdResponse},
            list_transactions::{
                ListTransactionsRequest, ListTransactionsResponse, response::TransactionState as Listed,
            },
            write_txn_markers::{
                WriteTxnMarkersRequest, WriteTxnMarkersResponse, request::WritableTxnMarker,
            },
        },
    },
    wire::Str,
};

use super::{caller::Caller, codes::of_coordinator, message, offsets::find_here, rules::Refusable};
use crate::handlers::response_size::ResponseSize;
use crate::{
    broker::Broker,
    common::{
        published::Published,
        settings::{OFFSETS_TOPIC, Settings},
    },
    controller::Channel,
    coordinators::{
        groups::Groups,
        producer_ids::ProducerIds,
        shard::ShardError,
        transactions::{IMPLICIT, Transactions},
    },
    storage::{partition::transactions::TransactionEnd, replicas::ReplicaManager},
};

/// The first version that knows PRODUCER_FENCED: those before it are told INVALID_PRODUCER_EPOCH.
fn fenced(code: ErrorCode, version: i16, first: i16) -> ErrorCode {
    match code {
        ErrorCode::ProducerFenced if version < first => ErrorCode::InvalidProducerEpoch,
        code => code,
    }
}

/// The version of the protocol of a client that ends its transactions with this version of EndTxn.
fn protocol_of(end_txn: i16) -> i16 {
    if 5 <= end_txn { 2 } else { 0 }
}

/// The partition that has a group's offsets.
pub(super) fn offsets_partition<E: Env>(replicas: &ReplicaManager<E>, group: &str) -> Option<Partitions> {
    let count = replicas.partition_count(OFFSETS_TOPIC) as i32;
    (0 < count)
        .then(|| [(OFFSETS_TOPIC.to_owned(), [PartitionIndex(partition_of(group, count))].into())].into())
}

/// The parts of a broker that the handlers of transactions use.
pub(super) struct TransactionApis<'a, E: Env> {
    env: &'a E,
    settings: &'a Published<Settings>,
    channel: &'a Channel<E>,
    replicas: &'a ReplicaManager<E>,
    groups: &'a Arc<Groups<E>>,
    transactions: &'a Arc<Transactions<E>>,
    producer_ids: &'a ProducerIds<E>,
}

impl<'a, E: Env> TransactionApis<'a, E> {
    pub(super) fn of(broker: &'a Broker<E>) -> Self {
        let Broker { env, settings, channel, replicas, groups, transactions, producer_ids, .. } = broker;
        TransactionApis { env, settings, channel, replicas, groups, transactions, producer_ids }
    }
}

impl<E: Env> TransactionApis<'_, E> {
    pub(super) async fn init_producer_id(
        &self,
        request: &InitProducerIdRequest,
        version: i16,
    ) -> InitProducerIdResponse {
        let mut response = InitProducerIdResponse::default();
        let known =
            (request.producer_id != -1).then_some((ProducerId(request.producer_id), request.producer_epoch));
        let longest_ms = self.settings.latest().transactions.config.timeout_max_ms;
        let result = match request.transactional_id.as_deref() {
            // An epoch is one of a producer id, and the other way round.
            _ if (request.producer_id == -1) != (request.producer_epoch == -1) => {
                Err(ErrorCode::InvalidRequest)
            }
            None => self.producer_ids.next().await.map(|id| (id, 0)),
            Some("") => Err(ErrorCode::InvalidRequest),
            // Whether its coordinator is here or not.
            Some(_) if !(1..=longest_ms).contains(&request.transaction_timeout_ms) => {
                Err(ErrorCode::InvalidTransactionTimeout)
            }
            Some(id) => {
                let timeout_ms = request.transaction_timeout_ms;
                let make = |fresh| Request::Begin { id: id.to_owned(), timeout_ms, known, fresh };
                let identified = async {
                    if known.is_none() {
                        self.transactions.renew_if_stale(id).await?;
                    }
                    self.transactions.identify(id, make).await
                };
                identified.await.unwrap_or_else(|why| Err(of_coordinator(ApiKey::InitProducerId, why)))
            }
        };
        (response.producer_id, response.producer_epoch) = (-1, -1);
        match result {
            Ok((id, epoch)) => (response.producer_id, response.producer_epoch) = (id.0, epoch),
            Err(code) => response.error_code = fenced(code, version, 4).code(),
        }
        response
    }

    pub(super) async fn add_partitions_to_txn(
        &self,
        request: &AddPartitionsToTxnRequest,
        caller: &Caller<'_>,
    ) -> AddPartitionsToTxnResponse {
        let version = caller.version;
        let mut response = AddPartitionsToTxnResponse::default();
        if version < 4 {
            let speaker = Speaker {
                id: request.v3_and_below_transactional_id.to_string(),
                producer: ProducerId(request.v3_and_below_producer_id),
                epoch: request.v3_and_below_producer_epoch,
            };
            let topics = &request.v3_and_below_topics;
            response.results_by_topic_v3_and_below =
                self.add_partitions(speaker, topics, false, caller).await;
            return response;
        }
        for transaction in &request.transactions {
            let speaker = Speaker {
                id: transaction.transactional_id.to_string(),
                producer: ProducerId(transaction.producer_id),
                epoch: transaction.producer_epoch,
            };
            let topics = &transaction.topics;
            let results = self.add_partitions(speaker, topics, transaction.verify_only, caller).await;
            response.results_by_transaction.push(AddPartitionsToTxnResult {
                transactional_id: transaction.transactional_id.clone(),
                topic_results: results,
            });
        }
        response
    }

    async fn add_partitions(
        &self,
        speaker: Speaker,
        topics: &[AddPartitionsToTxnTopic],
        verifies: bool,
        caller: &Caller<'_>,
    ) -> Vec<AddPartitionsToTxnTopicResult> {
        let version = caller.version;
        let refused = if verifies { None } else { self.refused_partitions(topics, caller) };
        let asked = match &refused {
            // All or nothing.
            Some(_) => Err(ErrorCode::OperationNotAttempted),
            None if speaker.id.is_empty() => Err(ErrorCode::InvalidRequest),
            None => {
                let (id, partitions) = (speaker.id.clone(), partitions_of(topics));
                let request = match verifies {
                    true => Request::Verify(speaker, partitions),
                    false => Request::Add(speaker, partitions, if 4 <= version { IMPLICIT } else { 0 }),
                };
                self.ask_transaction(&id, request).await
            }
        };
        let code = |topic: &str, index: PartitionIndex| match &asked {
            Err(code) => {
                let own = refused.as_ref().and_then(|refused| refused.get(&(topic.to_owned(), index)));
                fenced(own.copied().unwrap_or(*code), version, 2)
            }
            Ok(Answer::Added(Err(code)) | Answer::Missing(Err(code))) => fenced(*code, version, 2),
            Ok(Answer::Missing(Ok(left))) if left.get(topic).is_some_and(|of| of.contains(&index)) => {
                ErrorCode::TransactionAbortable
            }
            Ok(_) => ErrorCode::None,
        };
        let result = |topic: &str, index: PartitionIndex| AddPartitionsToTxnPartitionResult {
            partition_index: index.0,
            partition_error_code: code(topic, index).code(),
        };
        if refused.is_none() {
            let answer = |topic: &AddPartitionsToTxnTopic| AddPartitionsToTxnTopicResult {
                name: topic.name.clone(),
                results_by_partition: topic
                    .partitions
                    .iter()
                    .map(|index| result(&topic.name, PartitionIndex(*index)))
                    .collect(),
            };
            return topics.iter().map(answer).collect();
        }
        // As in Kafka, a refusal names each partition once, and no topic without any.
        let mut results: Vec<AddPartitionsToTxnTopicResult> = Vec::new();
        let (mut answered, mut places) = (BTreeSet::new(), BTreeMap::new());
        for topic in topics {
            for index in &topic.partitions {
                if !answered.insert((topic.name.clone(), PartitionIndex(*index))) {
                    continue;
                }
                let place = *places.entry(&topic.name).or_insert(results.len());
                if place == results.len() {
                    let (name, results_by_partition) = (topic.name.clone(), Vec::new());
                    results.push(AddPartitionsToTxnTopicResult { name, results_by_partition });
                }
                results[place].results_by_partition.push(result(&topic.name, PartitionIndex(*index)));
            }
        }
        results
    }

    /// The partitions that cannot be added to a transaction, and why; `None` if all can.
    fn refused_partitions(
        &self,
        topics: &[AddPartitionsToTxnTopic],
        caller: &Caller<'_>,
    ) -> Option<BTreeMap<(String, PartitionIndex), ErrorCode>> {
        let version = caller.version;
        let mut refused = BTreeMap::new();
        for topic in topics {
            for index in &topic.partitions {
                let code = if version < 4
                    && let Err(code) = caller.require_on_topic(Operation::Write, &topic.name, None)
                {
                    code
                } else if !self.replicas.exists(&topic.name, PartitionIndex(*index)) {
                    ErrorCode::UnknownTopicOrPartition
                } else if version < 4 && is_internal(&topic.name) {
                    // Offsets are added by brokers and by AddOffsetsToTxn.
                    ErrorCode::InvalidTopicException
                } else {
                    continue;
                };
                refused.insert((topic.name.to_string(), PartitionIndex(*index)), code);
            }
        }
        Some(refused).filter(|refused| !refused.is_empty())
    }

    async fn ask_transaction(&self, id: &str, request: Request) -> Result<Answer, ErrorCode> {
        let asked = self.transactions.ask(id, request).await;
        asked.map_err(|why| of_coordinator(ApiKey::AddPartitionsToTxn, why))
    }

    pub(super) async fn add_offsets_to_txn(
        &self,
        request: &AddOffsetsToTxnRequest,
        version: i16,
    ) -> AddOffsetsToTxnResponse {
        let speaker = Speaker {
            id: request.transactional_id.to_string(),
            producer: ProducerId(request.producer_id),
            epoch: request.producer_epoch,
        };
        // A producer may send offsets before any client has looked for a group's coordinator.
        let made = self.groups.ensure_topic().await;
        let added = match made.ok().and(offsets_partition(self.replicas, &request.group_id)) {
            _ if speaker.id.is_empty() => Err(ErrorCode::InvalidRequest),
            None => Err(ErrorCode::CoordinatorNotAvailable),
            Some(partitions) => {
                self.ask_transaction(&request.transactional_id, Request::Add(speaker, partitions, 0)).await
            }
        };
        let code = match added {
            Err(code) | Ok(Answer::Added(Err(code))) => fenced(code, version, 2),
            Ok(_) => ErrorCode::None,
        };
        AddOffsetsToTxnResponse { error_code: code.code(), ..Default::default() }
    }

    pub(super) async fn end_txn(&self, request: &EndTxnRequest, version: i16) -> EndTxnResponse {
        let id = &request.transactional_id;
        let speaker = || Speaker {
            id: id.to_string(),
            producer: ProducerId(request.producer_id),
            epoch: request.producer_epoch,
        };
        let make = |fresh| Request::End(speaker(), request.committed, protocol_of(version), fresh);
        let ended = match id.is_empty() {
            true => Err(ErrorCode::InvalidRequest),
            false => {
                let identified = self.transactions.identify(id, make).await;
                identified.unwrap_or_else(|why| Err(of_coordinator(ApiKey::EndTxn, why)))
            }
        };
        let mut response = EndTxnResponse { producer_id: -1, producer_epoch: -1, ..Default::default() };
        match ended {
            Ok((producer, epoch)) => (response.producer_id, response.producer_epoch) = (producer.0, epoch),
            Err(code) => response.error_code = fenced(code, version, 2).code(),
        }
        response
    }

    pub(super) async fn write_txn_markers(
        &self,
        request: &WriteTxnMarkersRequest,
    ) -> WriteTxnMarkersResponse {
        let marker = |asked: &WritableTxnMarker| {
            let marker =
                Marker { is_committed: asked.transaction_result, coordinator_epoch: asked.coordinator_epoch };
            let ending = TransactionEnd {
                producer: ProducerId(asked.producer_id),
                epoch: asked.producer_epoch,
                marker,
                version: asked.transaction_version,
            };
            let places = asked.topics.iter().flat_map(|t| {
                t.partition_indexes.iter().map(|index| (t.name.to_string(), PartitionIndex(*index)))
            });
            (ending, places.collect())
        };
        let markers: Vec<(TransactionEnd, Vec<(String, PartitionIndex)>)> =
            request.markers.iter().map(marker).collect();
        let results = self.transactions.markers.write_local(&markers).await;
        let mut response = request.refused(&ErrorCode::None.into());
        for (marker, results) in response.markers.iter_mut().zip(results) {
            let partitions = marker.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            for (partition, result) in partitions.zip(results) {
                partition.error_code = result.err().map_or(0, ErrorCode::code);
            }
        }
        response
    }

    pub(super) async fn describe_transactions(
        &self,
        request: &DescribeTransactionsRequest,
    ) -> DescribeTransactionsResponse {
        let mut response = DescribeTransactionsResponse::default();
        let mut size = ResponseSize::default();
        for id in &request.transactional_ids {
            let mut state = TransactionState { transactional_id: id.clone(), ..Default::default() };
            let described = if id.is_empty() {
                Err(ErrorCode::InvalidRequest)
            } else if size.is_full() {
                Err(ErrorCode::MessageTooLarge)
            } else {
                let asked = self.transactions.ask(id, Request::Describe(id.to_string())).await;
                asked.map_err(|why| of_coordinator(ApiKey::DescribeTransactions, why))
            };
            match described {
                Ok(Answer::Described(Some(known))) => {
                    state.transaction_state = Str::from_static(known.status.name());
                    state.transaction_timeout_ms = known.timeout_ms;
                    state.transaction_start_time_ms = known.started.0;
                    (state.producer_id, state.producer_epoch) = (known.producer.0, known.epoch);
                    let topic = |(topic, partitions): (String, BTreeSet<PartitionIndex>)| TopicData {
                        topic: Str::from(topic),
                        partitions: partitions.iter().map(|index| index.0).collect(),
                    };
                    state.topics = known.partitions.into_iter().map(topic).collect();
                }
                Ok(_) => state.error_code = ErrorCode::TransactionalIdNotFound.code(),
                Err(code) => state.error_code = code.code(),
            }
            for topic in &state.topics {
                size.add(size_of_val(topic) + topic.topic.len() + size_of_val(&topic.partitions[..]));
            }
            response.transaction_states.push(state);
        }
        response
    }

    pub(super) async fn list_transactions(
        &self,
        request: &ListTransactionsRequest,
    ) -> ListTransactionsResponse {
        let mut response = ListTransactionsResponse::default();
        let pattern = request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty());
        let Ok(pattern) = pattern.map(Pattern::new).transpose() else {
            return request.refused(&ErrorCode::InvalidRegularExpression.into());
        };
        let is_state = |name: &&Str| Status::ALL.iter().any(|status| status.name() == &***name);
        let (states, unknown): (BTreeSet<&Str>, BTreeSet<&Str>) =
            request.state_filters.iter().partition(is_state);
        response.unknown_state_filters = unknown.into_iter().cloned().collect();
        if states.is_empty() && !request.state_filters.is_empty() {
            return response;
        }
        let now = self.env.wall();
        for driver in self.transactions.start_all() {
            let listed = match driver.ask(Request::List).await {
                Ok(Answer::Listed(listed)) => listed,
                // A list without these would let their transactions pass for hanging.
                unanswered => {
                    let code = match unanswered {
                        Err(ShardError::Loading) => ErrorCode::CoordinatorLoadInProgress,
                        _ => ErrorCode::CoordinatorNotAvailable,
                    };
                    return ListTransactionsResponse { error_code: code.code(), ..Default::default() };
                }
            };
            for (id, known) in listed {
                let is_wanted = (states.is_empty()
                    || states.iter().any(|name| &***name == known.status.name()))
                    && (request.producer_id_filters.is_empty()
                        || request.producer_id_filters.contains(&known.producer.0))
                    && (request.duration_filter < 0
                        || has_lasted(known.started, now, request.duration_filter))
                    && pattern.as_ref().is_none_or(|pattern| pattern.matches(&id));
                if is_wanted {
                    response.transaction_states.push(Listed {
                        transactional_id: Str::from(id),
                        producer_id: known.producer.0,
                        transaction_state: Str::from_static(known.status.name()),
                    });
                }
            }
        }
        response
    }

    pub(super) fn describe_producers(&self, request: &DescribeProducersRequest) -> DescribeProducersResponse {
        let mut size = ResponseSize::default();
        let mut describe = |topic: &Str, index: PartitionIndex| {
            let mut response = PartitionResponse { partition_index: index.0, ..Default::default() };
            if size.is_full() {
                response.error_code = ErrorCode::MessageTooLarge.code();
                return response;
            }
            let found = match TopicName::new(topic) {
                Ok(_) => {
                    if self.replicas.partition_count(topic) == 0 {
                        response.error_message = message(format!("There is no topic {topic}."));
                    }
                    find_here(self.channel, self.replicas, topic, index)
                }
                Err(why) => {
                    response.error_message = message(why);
                    Err(ErrorCode::InvalidTopicException)
                }
            };
            match found.and_then(|partition| partition.producers()) {
                Ok(producers) => {
                    let active = producers.into_iter().map(|producer| ProducerState {
                        producer_id: producer.id.0,
                        producer_epoch: producer.epoch.into(),
                        last_sequence: producer.last_sequence,
                        last_timestamp: producer.last_timestamp,
                        coordinator_epoch: producer.coordinator_epoch,
                        current_txn_start_offset: producer.open_since.map_or(-1, |first| first.0),
                    });
                    response.active_producers = active.collect();
                }
                Err(code) => response.error_code = code.code(),
            }
            size.add_encoded(ApiKey::DescribeProducers, &response);
            response
        };
        let topics = request.topics.iter().map(|topic| TopicResponse {
            name: topic.name.clone(),
            partitions: topic
                .partition_indexes
                .iter()
                .map(|index| describe(&topic.name, PartitionIndex(*index)))
                .collect(),
        });
        DescribeProducersResponse { topics: topics.collect(), ..Default::default() }
    }
}

fn partitions_of(topics: &[AddPartitionsToTxnTopic]) -> Partitions {
    let mut partitions = Partitions::new();
    for topic in topics {
        partitions
            .entry(topic.name.to_string())
            .or_default()
            .extend(topic.partitions.iter().copied().map(PartitionIndex));
    }
    partitions
}

/// Whether a transaction began so long ago; as in Kafka, one that has not begun did.
fn has_lasted(started: Timestamp, now: Timestamp, ms: i64) -> bool {
    ms < now.0.saturating_sub(started.0)
}
