//! The requests of a transactional producer, one by one and in either version of the protocol.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_client::{Client, ClientError, ErrorCode, Str, check, connection::Connection};
use ottla_core::{
    env::Env,
    group::partition_of,
    record::{BatchBuilder, Codec, batch::attributes, marker::Marker},
    types::ProducerId,
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            add_partitions_to_txn::{
                AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, request::AddPartitionsToTxnTopic,
            },
            end_txn::{EndTxnRequest, EndTxnResponse},
            find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse},
            init_producer_id::{InitProducerIdRequest, InitProducerIdResponse},
            produce::{
                ProduceRequest, ProduceResponse,
                request::{PartitionProduceData, TopicProduceData},
            },
            write_txn_markers::{
                WriteTxnMarkersRequest, WriteTxnMarkersResponse,
                request::{WritableTxnMarker, WritableTxnMarkerTopic},
            },
        },
    },
    wire::Message,
};

use super::TOPICS;

/// `transaction.timeout.ms`.
pub(super) const TIMEOUT: Duration = Duration::from_secs(2);
/// How long a request is retried. `PAUSE` separates the attempts.
const TRIES_FOR: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(50);

/// A version of the protocol (`transaction.version`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Version {
    /// The client adds partitions, and keeps its epoch (KIP-98).
    One = 1,
    /// A write adds its partition, and each transaction has its own epoch (KIP-890).
    Two = 2,
}

/// A producer id with its epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Identity {
    pub(super) id: ProducerId,
    epoch: i16,
}

/// A record, which is a batch of its own.
pub(super) struct Record {
    pub(super) producer: Identity,
    pub(super) partition: i32,
    pub(super) sequence: i32,
    pub(super) value: String,
}

/// The broker that a request goes to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum To {
    Coordinator,
    Leader(i32),
}

/// The connections of one transactional id.
pub(super) struct Wire<E: Env> {
    pub(super) client: Client<E>,
    pub(super) id: Str,
    pub(super) version: Version,
    /// A request of this epoch received no response, and may still reach its broker.
    pub(super) has_unanswered: bool,
    connections: BTreeMap<To, Arc<Connection<E>>>,
}

impl<E: Env> Wire<E> {
    pub(super) fn new(client: Client<E>, id: &str, version: Version) -> Wire<E> {
        Wire { client, id: Str::from(id), version, has_unanswered: false, connections: BTreeMap::new() }
    }

    /// Initializes a producer for the transactional id. That fences earlier producers, and aborts their open
    /// transaction.
    pub(super) async fn init(&mut self) -> Result<Identity, ClientError> {
        let producer = self.renew(Identity { id: ProducerId(-1), epoch: -1 }).await?;
        self.has_unanswered = false;
        self.client.env().remark(format_args!(
            "transaction: starts a new producer of {}, in epoch {}",
            self.id, producer.epoch
        ));
        Ok(producer)
    }

    /// Asks for the next epoch of a producer, which must not have been replaced (KIP-360).
    pub(super) async fn renew(&mut self, known: Identity) -> Result<Identity, ClientError> {
        let request = InitProducerIdRequest {
            transactional_id: Some(self.id.clone()),
            transaction_timeout_ms: TIMEOUT.as_millis() as i32,
            producer_id: known.id.0,
            producer_epoch: known.epoch,
            ..Default::default()
        };
        let code = |response: &InitProducerIdResponse| response.error_code;
        let response = self.ask(To::Coordinator, ApiKey::InitProducerId, [4, 5], &request, code).await?;
        Ok(Identity { id: ProducerId(response.producer_id), epoch: response.producer_epoch })
    }

    /// Adds a record's partition to the transaction. Only version 1 requires that of the client.
    pub(super) async fn add(&mut self, record: &Record) -> Result<(), ClientError> {
        if self.version == Version::Two {
            return Ok(());
        }
        let topic =
            AddPartitionsToTxnTopic { name: Str::from(TOPICS[0]), partitions: vec![record.partition] };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.id.clone(),
            v3_and_below_producer_id: record.producer.id.0,
            v3_and_below_producer_epoch: record.producer.epoch,
            v3_and_below_topics: vec![topic],
            ..Default::default()
        };
        let code = |response: &AddPartitionsToTxnResponse| {
            response.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
        };
        self.ask(To::Coordinator, ApiKey::AddPartitionsToTxn, [3, 3], &request, code).await.map(drop)
    }

    /// Writes a record, and returns its offset.
    pub(super) async fn produce(&mut self, record: &Record) -> Result<i64, ClientError> {
        let mut batch = BatchBuilder::new(Codec::None);
        batch.flags = attributes::TRANSACTIONAL;
        batch.producer = Some((record.producer.id, record.producer.epoch));
        batch.base_sequence = record.sequence;
        batch.push(self.client.env().wall().0, None, Some(record.value.as_bytes()), &[]);
        let partition_data =
            vec![PartitionProduceData { index: record.partition, records: Some(batch.build()) }];
        let request = ProduceRequest {
            transactional_id: Some(self.id.clone()),
            acks: -1,
            timeout_ms: TIMEOUT.as_millis() as i32,
            topic_data: vec![TopicProduceData {
                name: Str::from(TOPICS[0]),
                partition_data,
                ..Default::default()
            }],
            ..Default::default()
        };
        let code = |response: &ProduceResponse| response.responses[0].partition_responses[0].error_code;
        let response =
            self.ask(To::Leader(record.partition), ApiKey::Produce, [11, 12], &request, code).await?;
        Ok(response.responses[0].partition_responses[0].base_offset)
    }

    /// Ends a transaction, and returns the producer of the next one.
    pub(super) async fn end(&mut self, producer: Identity, commits: bool) -> Result<Identity, ClientError> {
        let request = EndTxnRequest {
            transactional_id: self.id.clone(),
            producer_id: producer.id.0,
            producer_epoch: producer.epoch,
            committed: commits,
        };
        let code = |response: &EndTxnResponse| response.error_code;
        let response = self.ask(To::Coordinator, ApiKey::EndTxn, [4, 5], &request, code).await?;
        Ok(match self.version {
            Version::One => producer,
            Version::Two => Identity { id: ProducerId(response.producer_id), epoch: response.producer_epoch },
        })
    }

    /// Returns an epoch that the coordinator has reached.
    pub(super) async fn coordinator_epoch(&self) -> Result<i32, ClientError> {
        let response = self.client.refresh(&["__transaction_state"]).await?;
        let partitions = response.topics.first().map_or(&[][..], |topic| &topic.partitions);
        let index = partition_of(&self.id, partitions.len().max(1) as i32);
        Ok(partitions.iter().find(|p| p.partition_index == index).map_or(0, |p| p.leader_epoch))
    }

    /// Sends a marker, as a coordinator does.
    pub(super) async fn mark(
        &mut self,
        producer: Identity,
        partition: i32,
        marker: Marker,
    ) -> Result<(), ClientError> {
        let marker = WritableTxnMarker {
            producer_id: producer.id.0,
            producer_epoch: producer.epoch,
            transaction_result: marker.is_committed,
            topics: vec![WritableTxnMarkerTopic {
                name: Str::from(TOPICS[0]),
                partition_indexes: vec![partition],
            }],
            coordinator_epoch: marker.coordinator_epoch,
            transaction_version: self.version as i8,
        };
        let request = WriteTxnMarkersRequest { markers: vec![marker] };
        let code =
            |response: &WriteTxnMarkersResponse| response.markers[0].topics[0].partitions[0].error_code;
        self.ask(To::Leader(partition), ApiKey::WriteTxnMarkers, [1, 2], &request, code).await.map(drop)
    }

    /// Sends a request, and retries it for up to `TRIES_FOR` while the error is retriable. `versions` has the
    /// API's version for each version of the transaction protocol.
    async fn ask<Q: Message, A: Message>(
        &mut self,
        to: To,
        api: ApiKey,
        versions: [i16; 2],
        request: &Q,
        code: impl Fn(&A) -> i16,
    ) -> Result<A, ClientError> {
        let (version, deadline) = (versions[self.version as usize - 1], self.client.env().now() + TRIES_FOR);
        loop {
            let asked = async { self.connect(to).await?.call_version(api, version, request).await }.await;
            let result = asked.and_then(|response| check(code(&response), None).map(|()| response));
            if let Err(e) = &result {
                self.client.env().remark(format_args!("transaction: fails with {}: {e}", api.spec().name));
            }
            let e = match result {
                Err(e) if e.is_retriable() => e,
                result => return result,
            };
            if !matches!(e, ClientError::Broker(ErrorCode::ConcurrentTransactions, _)) {
                self.has_unanswered = true;
                self.connections.remove(&to).iter().for_each(|connection| connection.close());
                self.client.env().sleep(4 * PAUSE).await;
            }
            if deadline <= self.client.env().now() {
                return Err(e);
            }
            self.client.env().sleep(PAUSE).await;
        }
    }

    async fn connect(&mut self, to: To) -> Result<Arc<Connection<E>>, ClientError> {
        if let Some(connection) = self.connections.get(&to) {
            return Ok(connection.clone());
        }
        let address = match to {
            To::Coordinator => {
                let coordinator_keys = vec![self.id.clone()];
                let request = FindCoordinatorRequest { key_type: 1, coordinator_keys, ..Default::default() };
                let response: FindCoordinatorResponse =
                    self.client.call(ApiKey::FindCoordinator, &request).await?;
                let found = &response.coordinators[0];
                check(found.error_code, None)?;
                format!("{}:{}", found.host, found.port)
            }
            To::Leader(index) => {
                let response = self.client.refresh(&TOPICS[..1]).await?;
                let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                let leader = partitions.find(|p| p.partition_index == index).map(|p| p.leader_id);
                let found = response.brokers.iter().find(|broker| Some(broker.node_id) == leader);
                let found = found.ok_or(ClientError::Broker(ErrorCode::LeaderNotAvailable, String::new()))?;
                format!("{}:{}", found.host, found.port)
            }
        };
        let connection = Connection::open(self.client.env(), &address, self.client.config()).await?;
        self.connections.insert(to, connection.clone());
        Ok(connection)
    }
}
