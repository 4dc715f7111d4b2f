//! A producer whose sequence numbers wrap around every few batches, in the last epoch.
//!
//! A partition accepts any first sequence number from a producer that it does not know (KIP-360). The committed log checks
//! that the numbers follow each other, so it also finds a retry that is stored twice.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use ottla_client::{Client, ClientError, ErrorCode, Str, check, connection::Connection};
use ottla_core::{
    env::Env,
    record::{BatchBuilder, Codec, batch::sequence_after},
    types::{ProducerId, Uuid},
};
use ottla_net::messages::{
    ApiKey,
    generated::{
        init_producer_id::{InitProducerIdRequest, InitProducerIdResponse},
        produce::{
            ProduceRequest, ProduceResponse,
            request::{PartitionProduceData, TopicProduceData},
        },
    },
};
use ottla_sim::SimEnv;

use super::{TOPIC, create_topic, producers::Source, random_below};
use crate::{
    plan::SharedPlan,
    workloads::{notebook::Notebook, queue::Queue, sticky::leader_of, target::Target},
};

/// The label of its records. As with the other producers without transactions, it begins with `s`.
pub(super) const NAME: &str = "swrap";

/// The number of records written under one producer id. The sequence number wraps within the first half of
/// them.
const RECORDS_PER_ID: u64 = 16;
const PAUSE: Duration = Duration::from_millis(200);

struct WrappingProducer {
    client: Client<SimEnv>,
    source: Source,
    notebook: Notebook,
    partition: i32,
    /// The connection to the leader and the topic's id, until a request fails.
    leader: Option<(Arc<Connection<SimEnv>>, Uuid)>,
}

/// Produces to one partition until its node goes down.
pub(super) async fn produce(
    client: Client<SimEnv>,
    plan: SharedPlan,
    queue: Option<Queue>,
    to: Target,
    notebook: Notebook,
) {
    let env = client.env().clone();
    create_topic(&client, &plan, queue.as_ref(), &to).await;
    // A partition that has lost the last batch, or has forgotten the producer and stored a late duplicate, rejects the next one.
    let must_accept =
        to.keeps_acknowledged && to.remembers_producers && !plan.deletes() && !to.changes_cleanup;
    let source = Source::new(&env, plan, queue, &notebook);
    let partition = random_below(&env, plan.partitions as u64) as i32;
    let mut producer = WrappingProducer { client, source, notebook, partition, leader: None };
    loop {
        match producer.write_under_new_id().await {
            Ok(()) => env.trace(format_args!("sequence numbers have wrapped")),
            Err(ClientError::Broker(ErrorCode::OutOfOrderSequenceNumber, _)) if must_accept => {
                producer.notebook.found(format!(
                    "SEQUENCE: {TOPIC}-{partition} rejects the next batch of a producer whose sequence numbers wrap"
                ));
            }
            Err(_) => env.sleep(PAUSE).await,
        }
    }
}

impl WrappingProducer {
    async fn write_under_new_id(&mut self) -> Result<(), ClientError> {
        let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
        let response: InitProducerIdResponse = self.client.call(ApiKey::InitProducerId, &request).await?;
        check(response.error_code, None)?;
        let first = i32::MAX - random_below(self.client.env(), RECORDS_PER_ID / 2) as i32;
        let mut count = 0;
        while count < RECORDS_PER_ID as i32 {
            let mut records = self.source.next().await;
            records.retain(|(record, _)| record.partition == Some(self.partition));
            if records.is_empty() {
                continue;
            }
            let mut batch = BatchBuilder::new(Codec::None);
            batch.producer = Some((ProducerId(response.producer_id), i16::MAX));
            batch.base_sequence = sequence_after(first, count);
            for (record, _) in &records {
                let headers: Vec<_> =
                    record.headers.iter().map(|(name, value)| (&name[..], value.as_deref())).collect();
                let timestamp = record.timestamp.expect("the source sets a timestamp");
                batch.push(timestamp, record.key.as_deref(), record.value.as_deref(), &headers);
            }
            count += batch.count();
            let base_offset = self.send(batch.build()).await?;
            for (offset, (_, expected)) in (base_offset..).zip(records) {
                self.notebook.received(TOPIC, self.partition, None, expected.acknowledged_at(offset));
            }
        }
        Ok(())
    }

    /// Sends a batch until the response is final, and returns its first offset.
    async fn send(&mut self, batch: Bytes) -> Result<i64, ClientError> {
        loop {
            match self.send_once(batch.clone()).await {
                Err(e) if e.is_retriable() => {
                    if let Some((connection, _)) = self.leader.take() {
                        connection.close();
                    }
                    self.client.env().sleep(PAUSE).await;
                }
                result => return result,
            }
        }
    }

    async fn send_once(&mut self, batch: Bytes) -> Result<i64, ClientError> {
        let (connection, topic_id) = match self.leader.take() {
            Some(leader) => leader,
            None => self.connect().await?,
        };
        self.leader = Some((connection.clone(), topic_id));
        let partition_data = vec![PartitionProduceData { index: self.partition, records: Some(batch) }];
        let request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: self.client.config().request_timeout.as_millis() as i32,
            topic_data: vec![TopicProduceData { name: Str::from(TOPIC), topic_id, partition_data }],
            ..Default::default()
        };
        let response: ProduceResponse = connection.call(ApiKey::Produce, &request).await?;
        let result = &response.responses[0].partition_responses[0];
        check(result.error_code, None)?;
        Ok(result.base_offset)
    }

    async fn connect(&mut self) -> Result<(Arc<Connection<SimEnv>>, Uuid), ClientError> {
        let metadata = self.client.describe_topics(Some(&[TOPIC])).await?;
        let (address, topic_id) = leader_of(&metadata, self.partition)?;
        Ok((self.client.connection_to(&address).await?, topic_id))
    }
}
