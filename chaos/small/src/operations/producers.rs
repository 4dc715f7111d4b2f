//! Writes: plain, idempotent and transactional ones, pipelined ones, and those that a broker must refuse.

use std::collections::BTreeMap;

use bytes::Bytes;
use ottla_client::{ErrorCode, Str};
use ottla_core::{
    limits::PRODUCER_BATCHES_MAX,
    record::{
        BatchBuilder, Codec,
        batch::{attributes, sequence_after},
    },
    types::ProducerId,
};
use ottla_net::messages::{
    ApiKey,
    generated::{
        end_txn::{EndTxnRequest, EndTxnResponse},
        init_producer_id::{InitProducerIdRequest, InitProducerIdResponse},
        produce::{
            ProduceRequest, ProduceResponse,
            request::{PartitionProduceData, TopicProduceData},
        },
    },
};

use super::reads;
use crate::{
    Checked,
    expected::view,
    session::Session,
    shape::TOPIC,
    wire::{Call, Reply, TIMEOUT_MS, To},
};

/// The batches of one request, by partition.
type Batches = BTreeMap<i32, Bytes>;

/// Generates a batch. A header makes each record unique.
fn generate(session: &mut Session<'_>) -> BatchBuilder {
    let codec = if session.one_in(8) { session.pick(&[Codec::Lz4, Codec::Snappy]) } else { Codec::None };
    let mut batch = BatchBuilder::new(codec);
    // The larger sizes exceed what the write buffer takes, what the journal takes, and a third of a segment.
    let large = session.one_in(40).then(|| session.pick(&[20_000, 20_000, 140_000, 400_000]));
    let late_ms = if session.one_in(10) { 5_000 } else { 0 };
    for _ in 0..if large.is_some() { 1 } else { session.between(1, 4) } {
        let timestamp = session.world.true_wall_ms() + session.between(0, 20) - late_ms;
        let value = vec![b'v'; large.unwrap_or(session.pick(&[5, 5, 60, 700]))];
        let value = (!session.one_in(6)).then_some(&value[..]);
        let (key, id) = ([session.pick(b"abcde")], session.draw.bits().to_be_bytes());
        batch.push(timestamp, Some(&key), value, &[(b"id", Some(&id))]);
    }
    batch
}

fn call(
    transactional_id: Option<Str>,
    acks: i16,
    batches: &Batches,
) -> Call<ProduceRequest, ProduceResponse> {
    let data =
        |(index, batch): (&i32, &Bytes)| PartitionProduceData { index: *index, records: Some(batch.clone()) };
    let topic = TopicProduceData {
        name: TOPIC.into(),
        partition_data: batches.iter().map(data).collect(),
        ..Default::default()
    };
    let request = ProduceRequest {
        transactional_id,
        acks,
        timeout_ms: TIMEOUT_MS,
        topic_data: vec![topic],
        ..Default::default()
    };
    Call(ApiKey::Produce, 12, request, |response| {
        let codes = response.responses[0].partition_responses.iter().map(|partition| partition.error_code);
        codes.max().unwrap_or(-1)
    })
}

/// Sends a batch once, and does not wait for its commit. It may be committed at any later time, unless it is refused.
pub(super) async fn send_once(session: &mut Session<'_>, node: usize, acks: i16) -> Option<ErrorCode> {
    let batch = generate(session).build();
    session.expected(0).undecided.push(batch.clone());
    let code = session.wire.try_once(To::Node(node), &call(None, acks, &[(0, batch)].into())).await?.code;
    if matches!(code, ErrorCode::NotEnoughReplicas | ErrorCode::MessageTooLarge) {
        session.expected(0).undecided.pop();
    }
    Some(code)
}

/// Checks that each batch is where the response says, and returns those offsets.
fn acknowledge(
    session: &mut Session<'_>,
    batches: &Batches,
    reply: &Reply<ProduceResponse>,
) -> Checked<Vec<i64>> {
    let (monitor, mut offsets) = (session.monitor, Vec::new());
    for ((index, sent), told) in batches.iter().zip(&reply.response.responses[0].partition_responses) {
        let (expected, base) = (session.expected(*index), told.base_offset);
        expected.advance(monitor, reply.node, base + i64::from(view(sent).record_count()))?;
        let mut copies =
            expected.batches.iter().rev().take(8).filter(|(_, stored)| expected.is_same(&stored.bytes, sent));
        let may_repeat = reply.is_retry && view(sent).producer_id().is_none();
        let is_there =
            expected.batches.get(&base).is_some_and(|stored| expected.is_same(&stored.bytes, sent));
        if !is_there || told.index != *index {
            return Err(format!(
                "CHANGED: {} has another batch at offset {base} than was acknowledged",
                expected.name
            ));
        }
        if let Some((other, _)) = copies.find(|(other, _)| **other != base && !may_repeat) {
            return Err(format!(
                "REPEATED: {} has the batch of offset {base} at offset {other} too",
                expected.name
            ));
        }
        expected.undecided.retain(|other| other != sent);
        let (name, last) =
            (&session.partitions[*index as usize].name, base + i64::from(view(sent).last_offset_delta()));
        session.world.remark(
            "client",
            format_args!("script: node {} acknowledges offsets {base} to {last} of {name}", reply.node),
        );
        offsets.push(base);
    }
    Ok(offsets)
}

pub(super) struct Producer {
    pub(super) id: i64,
    pub(super) epoch: i16,
    pub(super) transactional_id: Option<Str>,
    /// By partition, the acknowledged batches of this epoch with their offsets.
    sent: BTreeMap<i32, Vec<(Bytes, i64)>>,
    sequences: BTreeMap<i32, i32>,
}

impl Producer {
    pub(super) async fn init(session: &mut Session<'_>, transactional_id: Option<Str>) -> Checked<Producer> {
        let to = if transactional_id.is_some() { To::TransactionCoordinator } else { To::AnyBroker };
        let request = InitProducerIdRequest {
            transactional_id: transactional_id.clone(),
            transaction_timeout_ms: i32::MAX,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        let call =
            Call(ApiKey::InitProducerId, 5, request, |response: &InitProducerIdResponse| response.error_code);
        let told = session.wire.succeed(to, &call).await?.response;
        let (sent, sequences) = Default::default();
        Ok(Producer { id: told.producer_id, epoch: told.producer_epoch, transactional_id, sent, sequences })
    }

    fn enter(&mut self, id: i64, epoch: i16) {
        (self.id, self.epoch) = (id, epoch);
        self.sent.clear();
        self.sequences.clear();
    }

    fn stamp(&self, mut batch: BatchBuilder, epoch: i16, sequence: i32) -> Bytes {
        batch.flags = if self.transactional_id.is_some() { attributes::TRANSACTIONAL } else { 0 };
        (batch.producer, batch.base_sequence) = (Some((ProducerId(self.id), epoch)), sequence);
        batch.build()
    }

    fn next_batch(&mut self, session: &mut Session<'_>, index: i32) -> Bytes {
        // An unknown producer may begin anywhere, which makes its sequence numbers wrap around soon.
        let begins_late = self.transactional_id.is_none() && self.epoch == 0 && session.one_in(4);
        let (batch, first) = (generate(session), if begins_late { i32::MAX - 3 } else { 0 });
        let sequence = *self.sequences.get(&index).unwrap_or(&first);
        self.sequences.insert(index, sequence_after(sequence, batch.count()));
        self.stamp(batch, self.epoch, sequence)
    }

    /// The batches that every replica of a partition must know of, the last one first.
    fn remembered(&self, session: &Session<'_>, index: i32) -> Vec<(Bytes, i64)> {
        let (sent, trimmed) =
            (self.sent.get(&index).into_iter().flatten(), session.partitions[index as usize].trimmed);
        sent.rev()
            .take_while(|(_, base)| *base >= trimmed && session.shape.remembers_producers())
            .cloned()
            .collect()
    }

    /// Sends the requests at once, and repeats those that fail in order.
    async fn write(&mut self, session: &mut Session<'_>, requests: &[Batches]) -> Checked {
        let offsets = write(session, self.transactional_id.clone(), requests).await?;
        for ((index, batch), base) in requests.iter().flatten().zip(offsets) {
            self.sent.entry(*index).or_default().push((batch.clone(), base));
        }
        Ok(())
    }

    /// Ends the open transaction, and waits for its markers in the topic.
    pub(super) async fn end_transaction(&mut self, session: &mut Session<'_>, committed: bool) -> Checked {
        let transactional_id = self.transactional_id.clone().unwrap_or_default();
        for index in self.sent.keys() {
            session.expected(*index).outcomes.insert(self.id, committed);
        }
        let request =
            EndTxnRequest { transactional_id, producer_id: self.id, producer_epoch: self.epoch, committed };
        let call = Call(ApiKey::EndTxn, 5, request, |response: &EndTxnResponse| response.error_code);
        let told = session.wire.succeed(To::TransactionCoordinator, &call).await?.response;
        for &index in self.sent.keys() {
            reads::await_end(session, index, "a marker", |expected| !expected.open.contains_key(&self.id))
                .await?;
        }
        self.enter(told.producer_id, told.producer_epoch);
        Ok(())
    }
}

async fn write(
    session: &mut Session<'_>,
    transactional_id: Option<Str>,
    requests: &[Batches],
) -> Checked<Vec<i64>> {
    let acks = if !session.shape.is_replicated() && transactional_id.is_none() && session.one_in(3) {
        1
    } else {
        -1
    };
    for (index, batch) in requests.iter().flatten() {
        session.expected(*index).undecided.push(batch.clone());
    }
    let calls = Vec::from_iter(requests.iter().map(|batches| call(transactional_id.clone(), acks, batches)));
    let mut first = Vec::new();
    if calls.len() > 1 {
        first = session.wire.pipeline(To::Leader(0), &Vec::from_iter(&calls)).await;
    }
    let (mut first, mut offsets) = (first.into_iter(), Vec::new());
    for (batches, call) in requests.iter().zip(&calls) {
        let reply = match first.next().flatten().filter(|reply| reply.code == ErrorCode::None) {
            Some(reply) => reply,
            None => session.wire.succeed(To::Leader(0), call).await?,
        };
        offsets.extend(acknowledge(session, batches, &reply)?);
    }
    Ok(offsets)
}

fn some_partitions(session: &mut Session<'_>) -> Vec<i32> {
    if session.one_in(2) { vec![session.any_partition()] } else { (0..session.shape.partitions).collect() }
}

/// Two idempotent producers and two transactional ones. Each starts when it is first used.
#[derive(Default)]
pub(super) struct Producers([Option<Producer>; 4]);

impl Producers {
    async fn any(&mut self, session: &mut Session<'_>, is_transactional: bool) -> Checked<&mut Producer> {
        let at = session.pick(&[0, 0, 1]) + 2 * usize::from(is_transactional);
        let producer = match self.0[at].take() {
            Some(producer) => producer,
            None => Producer::init(session, is_transactional.then(|| format!("writer-{at}").into())).await?,
        };
        Ok(self.0[at].insert(producer))
    }

    pub(super) async fn produce(&mut self, session: &mut Session<'_>) -> Checked {
        let indexes = some_partitions(session).into_iter();
        // Among replicas, the first attempt of a repeated batch could be appended at any later time.
        if !session.shape.is_replicated() && session.one_in(3) {
            let batches = indexes.map(|index| (index, generate(session).build())).collect();
            return write(session, None, &[batches]).await.map(drop);
        }
        let producer = self.any(session, false).await?;
        let batches = indexes.map(|index| (index, producer.next_batch(session, index))).collect();
        producer.write(session, &[batches]).await
    }

    pub(super) async fn burst(&mut self, session: &mut Session<'_>) -> Checked {
        let (producer, index) = (self.any(session, false).await?, session.any_partition());
        // A broker takes any sequence number of an unknown producer, so it would not notice that a batch is missing.
        let most = if producer.remembered(session, index).is_empty() { 1 } else { PRODUCER_BATCHES_MAX };
        let count = session.between(1, most as i64);
        let requests =
            Vec::from_iter((0..count).map(|_| [(index, producer.next_batch(session, index))].into()));
        producer.write(session, &requests).await
    }

    pub(super) async fn continue_transaction(&mut self, session: &mut Session<'_>) -> Checked {
        let producer = self.any(session, true).await?;
        if !producer.sent.is_empty() && session.one_in(2) {
            let committed = session.one_in(2);
            return producer.end_transaction(session, committed).await;
        }
        let index = session.any_partition();
        if !producer.sent.contains_key(&index) && session.one_in(6) {
            // Before version 12, a producer must add the partition to its transaction first.
            let batches = [(index, producer.stamp(generate(session), producer.epoch, 0))].into();
            let Call(api, _, request, code) = call(producer.transactional_id.clone(), -1, &batches);
            let reply = session.wire.ask(To::SlowLeader(index), &Call(api, 11, request, code)).await?;
            reply.expect(ErrorCode::TransactionAbortable, "a write outside of its transaction")?;
        }
        let indexes = some_partitions(session).into_iter();
        let batches = indexes.map(|index| (index, producer.next_batch(session, index))).collect();
        producer.write(session, &[batches]).await
    }

    pub(super) async fn end_transactions(&mut self, session: &mut Session<'_>) -> Checked {
        for producer in self.0[2..].iter_mut().flatten().filter(|producer| !producer.sent.is_empty()) {
            let committed = session.one_in(2);
            producer.end_transaction(session, committed).await?;
        }
        Ok(())
    }

    /// Repeats a batch, or sends one with a wrong sequence number or epoch. Nothing is appended.
    pub(super) async fn send_wrong_sequence(&mut self, session: &mut Session<'_>) -> Checked {
        let (producer, index) = (self.any(session, false).await?, session.any_partition());
        let remembered = producer.remembered(session, index);
        let Some((last, _)) = remembered.first() else { return self.produce(session).await };
        let (epoch, next) = (producer.epoch, producer.sequences[&index]);
        let out_of_order = ErrorCode::OutOfOrderSequenceNumber;
        let (what, batch, code) = match session.between(0, 6) {
            0 => ("a gap", producer.stamp(generate(session), epoch, sequence_after(next, 1)), out_of_order),
            1 => (
                "a new epoch without sequence 0",
                producer.stamp(generate(session), epoch + 1, 1),
                out_of_order,
            ),
            2 => {
                let mut longer = generate(session);
                (0..4).for_each(|_| longer.push(session.world.true_wall_ms(), Some(b"a"), None, &[]));
                (
                    "a longer repetition",
                    producer.stamp(longer, epoch, view(last).base_sequence()),
                    out_of_order,
                )
            }
            3 => {
                let old = producer.stamp(generate(session), epoch, next);
                producer.enter(producer.id, epoch + 1);
                let batches = [(index, producer.next_batch(session, index))].into();
                producer.write(session, &[batches]).await?;
                ("an earlier epoch", old, ErrorCode::InvalidProducerEpoch)
            }
            _ => {
                let back =
                    session.between(0, remembered.len().min(PRODUCER_BATCHES_MAX + 1) as i64 - 1) as usize;
                let (batch, base) = remembered[back].clone();
                if back < PRODUCER_BATCHES_MAX {
                    let batches = [(index, batch)].into();
                    let reply = session.wire.succeed(To::Leader(index), &call(None, -1, &batches)).await?;
                    return match acknowledge(session, &batches, &reply)?[..] {
                        [told] if told == base => Ok(()),
                        _ => Err(format!("REPEATED: the batch at offset {base} is acknowledged at another")),
                    };
                }
                ("a forgotten batch", batch, out_of_order)
            }
        };
        session
            .wire
            .ask(To::Leader(index), &call(None, -1, &[(index, batch)].into()))
            .await?
            .expect(code, what)?;
        Ok(())
    }
}
