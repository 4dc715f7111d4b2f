//! Writes prepared batches in transactions.
//!
//! It uses the transaction protocol that every Kafka since 0.11 has, in which a producer keeps its epoch. A delayed request
//! could then affect a later transaction. The writer therefore never repeats a write or a commit: after any error its caller
//! opens a new one, which has a new epoch.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::BytesMut;
use ottla_base::{
    env::Env,
    errors::ErrorCode,
    record::{
        BatchView,
        batch::{attributes, sequence_after},
        builder::seal,
    },
    types::ProducerId,
};
use ottla_net::messages::{
    ApiKey,
    generated::{
        add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse},
        add_partitions_to_txn::{
            AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, request::AddPartitionsToTxnTopic,
        },
        end_txn::{EndTxnRequest, EndTxnResponse},
        produce::{
            ProduceRequest, ProduceResponse,
            request::{PartitionProduceData, TopicProduceData},
        },
    },
};

use super::Place;
use crate::{
    Client, ClientError, Str, TokioEnv,
    api::{UpTo, decode},
    check,
    connection::Connection,
    coordinator::{Coordinator, Kind},
    group::Membership,
    member::{Committed, GroupChannel, commits},
    transaction::{begin, offsets_error, offsets_request},
    transactional_id::classic,
};

const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(60);

/// Why a write failed. The writer cannot be used afterwards.
#[derive(Debug)]
pub struct WriteError {
    /// The partitions that were refused. None if the failure is not theirs.
    pub places: Vec<Place>,
    /// The first error.
    pub error: ClientError,
}

impl From<ClientError> for WriteError {
    fn from(error: ClientError) -> WriteError {
        WriteError { places: Vec::new(), error }
    }
}

/// Where a batch was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// Its base offset.
    pub offset: i64,
    /// Its leader epoch, or -1. Only Ottla reports it.
    pub leader_epoch: i32,
}

/// The contents of a produce request, and the positions of its partitions among all that are written.
type Draft = (Vec<usize>, Vec<TopicProduceData>);

struct Transactions<E: Env> {
    id: String,
    coordinator: Coordinator<E>,
    producer: (ProducerId, i16),
    sequences: BTreeMap<Place, i32>,
    /// The partitions of the open transaction.
    enlisted: BTreeSet<Place>,
    /// Whether it has offsets.
    has_offsets: bool,
}

/// Sends batches as they are, except for their producer, sequence numbers and checksum.
pub struct BatchWriter<E: Env = TokioEnv> {
    client: Client<E>,
    transactions: Option<Transactions<E>>,
    /// The longest throttle time since it was last taken.
    throttle: Duration,
}

impl<E: Env> BatchWriter<E> {
    /// Creates a writer. With a transactional id, it fences earlier writers and waits until their transaction has ended.
    ///
    /// # Errors
    /// The coordinator is unavailable or refuses the id, or the cluster has no transactions.
    pub async fn open(
        client: Client<E>,
        transactional_id: Option<&str>,
    ) -> Result<BatchWriter<E>, ClientError> {
        BatchWriter::open_with_timeout(client, transactional_id, TRANSACTION_TIMEOUT).await
    }

    /// The producer id that its batches get, if it is transactional.
    pub fn producer_id(&self) -> Option<ProducerId> {
        self.transactions.as_ref().map(|transactions| transactions.producer.0)
    }

    /// Returns the longest time for which a quota has throttled a write since the last call.
    pub fn take_throttle(&mut self) -> Duration {
        std::mem::take(&mut self.throttle)
    }

    /// Works like [`open`](Self::open), with a transaction timeout other than 60 s.
    ///
    /// # Errors
    /// As [`open`](Self::open), or the timeout exceeds the broker's maximum.
    pub async fn open_with_timeout(
        client: Client<E>,
        transactional_id: Option<&str>,
        timeout: Duration,
    ) -> Result<BatchWriter<E>, ClientError> {
        let Some(id) = transactional_id else {
            return Ok(BatchWriter { client, transactions: None, throttle: Duration::ZERO });
        };
        let mut coordinator = Coordinator::of(client.clone(), Kind::Transaction, id);
        let producer = begin(&mut coordinator, id, timeout, None, client.config().request_timeout).await?;
        let (sequences, enlisted, has_offsets) = Default::default();
        Ok(BatchWriter {
            client,
            throttle: Duration::ZERO,
            transactions: Some(Transactions {
                id: id.into(),
                coordinator,
                producer,
                sequences,
                enlisted,
                has_offsets,
            }),
        })
    }

    /// Writes each partition's batches in order, and returns where they are, in the same arrangement. A batch must have a
    /// record for each of its offsets. The first write after a commit begins a transaction.
    ///
    /// # Errors
    /// A broker refuses a batch or does not respond. Any of the batches may have been written.
    pub async fn write(
        &mut self,
        writes: Vec<(Place, Vec<BytesMut>)>,
    ) -> Result<Vec<Vec<Appended>>, WriteError> {
        let mut leaders: Vec<Arc<Connection<E>>> = Vec::new();
        for (place, _) in &writes {
            let leader = self.client.leader(&place.0, place.1).await;
            leaders.push(leader.map_err(|error| WriteError { places: vec![place.clone()], error })?.0);
        }
        let (places, batches): (Vec<Place>, Vec<_>) = writes.into_iter().unzip();
        if let Some(transactions) = &mut self.transactions {
            transactions.enlist(&self.client, &places).await?;
        }
        // A request has one batch of each partition, so they are sent in rounds.
        let mut requests: BTreeMap<(usize, &str), Draft> = BTreeMap::new();
        for (at, (place, batches)) in places.iter().zip(batches).enumerate() {
            for (round, mut batch) in batches.into_iter().enumerate() {
                self.stamp(place, &mut batch)?;
                let (members, topics) = requests.entry((round, leaders[at].address())).or_default();
                if topics.last().is_none_or(|topic| topic.name != place.0) {
                    topics.push(TopicProduceData { name: place.0.clone(), ..Default::default() });
                }
                let data = PartitionProduceData { index: place.1, records: Some(batch.freeze()) };
                topics.last_mut().expect("it was just added").partition_data.push(data);
                members.push(at);
            }
        }
        // Without sequence numbers, a batch could overtake an earlier one that is refused.
        let window = if self.transactions.is_some() { 32 } else { 1 };
        let (mut offsets, mut requests) = (vec![Vec::new(); places.len()], requests.into_values().peekable());
        let within = self.client.config().request_timeout;
        while requests.peek().is_some() {
            let mut pending = Vec::new();
            for (members, topic_data) in requests.by_ref().take(window) {
                let transactional_id =
                    self.transactions.as_ref().map(|transactions| transactions.id.as_str().into());
                let request = ProduceRequest {
                    transactional_id,
                    acks: -1,
                    timeout_ms: within.as_millis() as i32,
                    topic_data,
                    wants_epochs: true,
                };
                let leader = &leaders[members[0]];
                let version = leader.version(ApiKey::Produce)?.min(classic::PRODUCE_VERSION);
                pending.extend(
                    leader
                        .post(ApiKey::Produce, version, &request, true)?
                        .map(|frame| (members, version, frame)),
                );
            }
            for (members, version, frame) in pending {
                let leader = &leaders[members[0]];
                let Some(frame) = leader.wait(self.client.env().now() + within, frame).await else {
                    leader.close();
                    return Err(ClientError::Timeout.into());
                };
                let response: ProduceResponse =
                    decode(ApiKey::Produce, version, frame.map_err(|_| ClientError::Disconnected)?)?;
                leader.throttled(response.throttle_time_ms);
                self.throttle =
                    self.throttle.max(Duration::from_millis(response.throttle_time_ms.max(0) as u64));
                let written = self.written(&response)?;
                for at in members {
                    offsets[at].push(*written.get(&places[at]).ok_or(ClientError::Decode)?);
                }
            }
        }
        Ok(offsets)
    }

    fn written(&self, response: &ProduceResponse) -> Result<BTreeMap<Place, Appended>, WriteError> {
        let (mut offsets, mut failure) = (BTreeMap::new(), None::<WriteError>);
        for topic in &response.responses {
            for partition in &topic.partition_responses {
                let place = (topic.name.clone(), partition.index);
                match check(partition.error_code, partition.error_message.as_ref()) {
                    Ok(()) => {
                        let leader_epoch = partition.current_leader.leader_epoch;
                        offsets.insert(place, Appended { offset: partition.base_offset, leader_epoch });
                    }
                    Err(error) => {
                        self.client.forget(&topic.name);
                        failure.get_or_insert(error.into()).places.push(place);
                    }
                }
            }
        }
        failure.map_or(Ok(offsets), Err)
    }

    /// Makes a batch this producer's next one.
    fn stamp(&mut self, place: &Place, batch: &mut [u8]) -> Result<(), ClientError> {
        let view =
            BatchView::new(batch).ok_or(ClientError::Misuse("a batch is shorter than its header".into()))?;
        let (mut flags, mut producer, mut sequence) =
            (view.attributes() & attributes::CODEC, (ProducerId(-1), -1), -1);
        if let Some(transactions) = &mut self.transactions {
            let next = transactions.sequences.entry(place.clone()).or_default();
            (flags, producer, sequence) = (flags | attributes::TRANSACTIONAL, transactions.producer, *next);
            *next = sequence_after(sequence, view.record_count());
        }
        batch[..8].fill(0);
        batch[12..16].fill(0xff);
        batch[21..23].copy_from_slice(&flags.to_be_bytes());
        batch[43..51].copy_from_slice(&producer.0.0.to_be_bytes());
        batch[51..53].copy_from_slice(&producer.1.to_be_bytes());
        batch[53..57].copy_from_slice(&sequence.to_be_bytes());
        seal(batch);
        Ok(())
    }

    /// Adds a group's offsets to the open transaction. A writer without transactions commits them at once.
    ///
    /// # Errors
    /// A coordinator is unavailable, or the member has lost these partitions.
    pub async fn send_offsets(
        &mut self,
        group: &mut GroupChannel<E>,
        member: &Membership,
        offsets: &[(Place, Committed)],
    ) -> Result<(), ClientError> {
        let Some(Transactions { id, coordinator, producer, has_offsets, .. }) = &mut self.transactions else {
            return group.commit(member, offsets).await;
        };
        *has_offsets = true;
        let (transactional_id, group_id) = (Str::from(id.as_str()), Str::from(member.group.as_str()));
        let (producer_id, producer_epoch, within) = (producer.0.0, producer.1, coordinator.within());
        let request = AddOffsetsToTxnRequest { transactional_id, producer_id, producer_epoch, group_id };
        let code = |response: &AddOffsetsToTxnResponse| response.error_code;
        coordinator.ask_with_retries(UpTo(ApiKey::AddOffsetsToTxn, 3), &request, within, code).await?;
        let request = offsets_request(id, *producer, member, commits(offsets));
        check(offsets_error(&group.0.ask(classic::OFFSETS, &request, within, offsets_error).await?), None)
    }

    /// Commits what was written since the last commit.
    ///
    /// # Errors
    /// The transaction may or may not have been committed. That is decided once the next writer is open.
    pub async fn commit(&mut self) -> Result<(), ClientError> {
        let Some(Transactions { id, coordinator, producer, enlisted, has_offsets, .. }) =
            self.transactions.as_mut().filter(|open| open.has_offsets || !open.enlisted.is_empty())
        else {
            return Ok(());
        };
        enlisted.clear();
        *has_offsets = false;
        let request = EndTxnRequest {
            transactional_id: id.as_str().into(),
            producer_id: producer.0.0,
            producer_epoch: producer.1,
            committed: true,
        };
        let code = |response: &EndTxnResponse| response.error_code;
        check(code(&coordinator.ask(classic::END, &request, coordinator.within(), code).await?), None)
    }
}

impl<E: Env> Transactions<E> {
    async fn enlist(&mut self, client: &Client<E>, places: &[Place]) -> Result<(), WriteError> {
        let new: Vec<&Place> = places.iter().filter(|place| self.enlisted.insert((*place).clone())).collect();
        if new.is_empty() {
            return Ok(());
        }
        let topic = |run: &[&Place]| AddPartitionsToTxnTopic {
            name: run[0].0.clone(),
            partitions: run.iter().map(|place| place.1).collect(),
        };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.id.as_str().into(),
            v3_and_below_producer_id: self.producer.0.0,
            v3_and_below_producer_epoch: self.producer.1,
            v3_and_below_topics: new.chunk_by(|a, b| a.0 == b.0).map(topic).collect(),
            ..Default::default()
        };
        let refused = parking_lot::Mutex::new(Vec::new());
        let code = |response: &AddPartitionsToTxnResponse| {
            let results = response.results_by_topic_v3_and_below.iter().flat_map(|topic| {
                topic
                    .results_by_partition
                    .iter()
                    .map(|result| ((topic.name.clone(), result.partition_index), result.partition_error_code))
            });
            let (places, codes): (Vec<Place>, Vec<i16>) = results
                .filter(|(_, code)| ![0, ErrorCode::OperationNotAttempted.code()].contains(code))
                .unzip();
            *refused.lock() = places;
            codes.first().copied().unwrap_or(0)
        };
        let (api, within) = (UpTo(ApiKey::AddPartitionsToTxn, 3), client.config().request_timeout);
        match self.coordinator.ask_with_retries(api, &request, within, code).await {
            Err(
                error @ ClientError::Broker(
                    ErrorCode::TopicAuthorizationFailed | ErrorCode::UnknownTopicOrPartition,
                    _,
                ),
            ) => Err(WriteError { places: refused.into_inner(), error }),
            added => Ok(added.map(drop)?),
        }
    }
}
