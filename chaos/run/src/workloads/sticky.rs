//! A producer that finds its leader as librdkafka does in the worst case.
//!
//! Ottla's client asks other brokers when one does not respond, which hides a broker that leaves its
//! producers waiting. This producer waits for each response, and requests metadata from the broker that it is
//! connected to.

use std::{sync::Arc, time::Duration};

use ottla_client::{ClientConfig, ClientError, ErrorCode, Str, check, connection::Connection};
use ottla_core::{
    env::Env,
    record::{BatchBuilder, Codec},
    types::Uuid,
};
use ottla_net::messages::{
    ApiKey,
    generated::{
        metadata::{MetadataRequest, MetadataResponse, request::MetadataRequestTopic},
        produce::{
            ProduceRequest, ProduceResponse,
            request::{PartitionProduceData, TopicProduceData},
        },
    },
};

use super::target::{TOPIC, Target};

/// The default `request.timeout.ms` of Kafka's clients.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Writes to one partition of the history topic with `acks=all`, and never retries a record.
pub(super) struct StickyProducer<E: Env> {
    env: E,
    config: ClientConfig,
    partition: i32,
    /// The only connection, with its address.
    connection: Option<(String, Arc<Connection<E>>)>,
    /// The leader's address and the topic's id, until a write fails.
    leader: Option<(String, Uuid)>,
    /// Selects the next bootstrap address.
    turn: usize,
}

impl<E: Env> StickyProducer<E> {
    pub(super) fn new(env: E, to: &Target, partition: i32) -> StickyProducer<E> {
        let config = ClientConfig { request_timeout: TIMEOUT, ..to.client_config() };
        StickyProducer { env, config, partition, connection: None, leader: None, turn: 0 }
    }

    /// Writes a record, and returns its offset.
    pub(super) async fn send(&mut self, value: &[u8]) -> Result<i64, ClientError> {
        let (address, topic_id) = match self.leader.take() {
            Some(leader) => leader,
            None => self.find_leader().await?,
        };
        let connection = self.connect(&address).await?;
        let mut batch = BatchBuilder::new(Codec::None);
        batch.push(self.env.wall().0, None, Some(value), &[]);
        let partition_data =
            vec![PartitionProduceData { index: self.partition, records: Some(batch.build()) }];
        let request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: TIMEOUT.as_millis() as i32,
            topic_data: vec![TopicProduceData { name: Str::from(TOPIC), topic_id, partition_data }],
            ..Default::default()
        };
        let response: ProduceResponse = connection.call(ApiKey::Produce, &request).await?;
        let result = &response.responses[0].partition_responses[0];
        check(result.error_code, None)?;
        self.leader = Some((address, topic_id));
        Ok(result.base_offset)
    }

    async fn find_leader(&mut self) -> Result<(String, Uuid), ClientError> {
        let address = match &self.connection {
            Some((address, connection)) if !connection.is_closed() => address.clone(),
            _ => {
                self.turn += 1;
                self.config.bootstrap[self.turn % self.config.bootstrap.len()].clone()
            }
        };
        let topic = MetadataRequestTopic { name: Some(Str::from(TOPIC)), ..Default::default() };
        let request = MetadataRequest {
            topics: Some(vec![topic]),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        let connection = self.connect(&address).await?;
        let response: MetadataResponse = connection.call(ApiKey::Metadata, &request).await?;
        leader_of(&response, self.partition)
    }

    async fn connect(&mut self, address: &str) -> Result<Arc<Connection<E>>, ClientError> {
        if let Some((known, connection)) = &self.connection {
            if known == address && !connection.is_closed() {
                return Ok(connection.clone());
            }
            connection.close();
        }
        let connection = Connection::open(&self.env, address, &self.config).await?;
        self.connection = Some((address.to_owned(), connection.clone()));
        Ok(connection)
    }
}

/// Returns the address of a partition's leader and the id of its topic, from the metadata of that one topic.
pub(super) fn leader_of(metadata: &MetadataResponse, index: i32) -> Result<(String, Uuid), ClientError> {
    let leader = metadata.topics.first().and_then(|topic| {
        let partition = topic.partitions.iter().find(|p| p.partition_index == index)?;
        let broker = metadata.brokers.iter().find(|b| b.node_id == partition.leader_id)?;
        Some((format!("{}:{}", broker.host, broker.port), topic.topic_id))
    });
    leader.ok_or(ClientError::Broker(ErrorCode::LeaderNotAvailable, String::new()))
}
