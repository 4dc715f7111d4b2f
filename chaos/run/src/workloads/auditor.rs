//! A client that queries any replica for records and offsets, at random offsets and with random limits.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_chaos_check::log::{Fetched, Response};
use ottla_client::{Client, ClientError, Str, Uuid, check, connection::Connection};
use ottla_core::{
    env::{Env, until},
    record::batch::batches,
};
use ottla_net::messages::{
    ApiKey,
    generated::{
        fetch::{
            FetchRequest, FetchResponse,
            request::{FetchPartition, FetchTopic},
            response::PartitionData,
        },
        list_offsets::{
            ListOffsetsRequest, ListOffsetsResponse,
            request::{ListOffsetsPartition, ListOffsetsTopic},
        },
        metadata::MetadataResponse,
        offset_for_leader_epoch::{
            OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
            request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
        },
    },
};
use ottla_sim::SimEnv;

use super::{notebook::Notebook, operator::SIDE_TOPIC, target::Target};
use crate::plan::Topic;

/// The number of requests between two metadata refreshes. Stale metadata leads to former leaders, which is
/// intended.
const REQUESTS_PER_REFRESH: usize = 20;
const PAUSE: Duration = Duration::from_millis(40);
/// How long to wait for a response, in addition to the latency of slow links.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(700);
/// How long a fetch waits for remote records.
const REMOTE_WAIT_MS: i32 = 200;

/// A replica, as the metadata describes it.
struct Replica {
    topic: Str,
    topic_id: Uuid,
    index: i32,
    epoch: i32,
    node: usize,
    address: String,
    rack: Str,
}

/// What earlier responses have shown about a partition.
#[derive(Clone, Copy, Default)]
struct Known {
    start: i64,
    end: i64,
    timestamp: i64,
}

struct Auditor {
    client: Client<SimEnv>,
    notebook: Notebook,
    connections: BTreeMap<usize, Arc<Connection<SimEnv>>>,
    known: BTreeMap<(Str, i32), Known>,
    /// With tiering, a response has no records while they are being read from the object store.
    is_tiered: bool,
}

/// Sends random queries until its node goes down.
pub(crate) async fn audit(env: SimEnv, to: Target, notebook: Notebook) {
    let client = Client::new(env.clone(), to.client_config());
    let is_tiered = to.tiering.is_some();
    let mut auditor =
        Auditor { client, notebook, connections: BTreeMap::new(), known: BTreeMap::new(), is_tiered };
    loop {
        let metadata = auditor.client.describe_topics(None).await.unwrap_or_default();
        for _ in 0..REQUESTS_PER_REFRESH {
            env.sleep(PAUSE).await;
            let is_fetch = auditor.random_below(3) != 0;
            let Some(replica) = auditor.choose(&metadata, is_fetch) else { continue };
            let asked =
                until(env.sleep(RESPONSE_TIMEOUT + 6 * to.latency), auditor.ask(&replica, is_fetch)).await;
            match asked {
                Some(Ok(response)) => {
                    auditor.notebook.received(&replica.topic, replica.index, Some(replica.node), response);
                    auditor.notebook.succeeded();
                }
                Some(Err(ClientError::Broker(..))) => {}
                Some(Err(_)) | None => {
                    auditor.connections.remove(&replica.node).iter().for_each(|old| old.close())
                }
            }
        }
    }
}

impl Auditor {
    fn random_below(&self, below: usize) -> usize {
        (self.client.env().random_u64() % below.max(1) as u64) as usize
    }

    /// Chooses a partition, most often of the shared topic, and its leader or, for a fetch, any replica.
    fn choose(&self, metadata: &MetadataResponse, is_fetch: bool) -> Option<Replica> {
        let named = metadata.topics.iter().filter_map(|topic| Some((topic.name.as_ref()?, topic)));
        let lasting = named.filter(|(name, _)| !name.starts_with(SIDE_TOPIC));
        let weight = |name: &str| if name == Topic::Shared.name() { 6 } else { 1 };
        let topics: Vec<_> = lasting.flat_map(|named| std::iter::repeat_n(named, weight(named.0))).collect();
        let (name, topic) = *topics.get(self.random_below(topics.len()))?;
        let partition = topic.partitions.get(self.random_below(topic.partitions.len()))?;
        let node = match is_fetch && self.random_below(2) == 0 {
            true => *partition.replica_nodes.get(self.random_below(partition.replica_nodes.len()))?,
            false => partition.leader_id,
        };
        let broker = metadata.brokers.iter().find(|broker| broker.node_id == node)?;
        Some(Replica {
            topic: name.clone(),
            topic_id: topic.topic_id,
            index: partition.partition_index,
            epoch: partition.leader_epoch,
            node: node as usize,
            address: format!("{}:{}", broker.host, broker.port),
            rack: broker.rack.clone().unwrap_or_default(),
        })
    }

    async fn ask(&mut self, replica: &Replica, is_fetch: bool) -> Result<Response, ClientError> {
        let connection = match self.connections.get(&replica.node) {
            Some(connection) => connection.clone(),
            None => self.client.connection_to(&replica.address).await?,
        };
        self.connections.insert(replica.node, connection.clone());
        let place = (replica.topic.clone(), replica.index);
        let mut known = self.known.get(&place).copied().unwrap_or_default();
        if is_fetch {
            let fetched = self.fetch(&connection, replica, known).await;
            // After a failure, move the start forward: an offset below the log start would be refused for
            // ever.
            known.start = if fetched.is_ok() { known.start } else { (known.start + known.end) / 2 };
            if let Ok(fetched) = &fetched {
                let last = batches(&fetched.records)
                    .map(|(_, batch)| batch.max_timestamp())
                    .filter(|time| 0 < *time)
                    .last();
                known = Known {
                    start: fetched.log_start,
                    end: fetched.high_watermark,
                    timestamp: last.unwrap_or(known.timestamp),
                };
            }
            self.known.insert(place, known);
            return fetched.map(Response::Fetched);
        }
        let end = list_offset(&connection, replica, -1).await?;
        self.known.insert(place, Known { end, ..known });
        let timestamp = match self.random_below(8) {
            0 | 1 => {
                let epoch = self.random_below(replica.epoch.max(0) as usize + 1) as i32;
                return Ok(Response::EpochEnd {
                    epoch,
                    end,
                    offset: end_of_epoch(&connection, replica, epoch).await?,
                });
            }
            2 => -3,
            _ => (known.timestamp + [-200, -1, 0, 0, 1, 200][self.random_below(6)]).max(0),
        };
        Ok(Response::Found { timestamp, end, offset: list_offset(&connection, replica, timestamp).await? })
    }

    async fn fetch(
        &self,
        connection: &Connection<SimEnv>,
        replica: &Replica,
        known: Known,
    ) -> Result<Fetched, ClientError> {
        let from = match self.random_below(4) {
            0 => known.start,
            1 => known.end - self.random_below(4) as i64,
            _ => known.start + self.random_below((known.end - known.start).max(0) as usize) as i64,
        };
        let (from, is_stable) = (from.max(0), self.random_below(2) == 0);
        let partition = FetchPartition {
            partition: replica.index,
            current_leader_epoch: -1,
            fetch_offset: from,
            last_fetched_epoch: -1,
            partition_max_bytes: [1, 300, 1_000, 4_000][self.random_below(4)],
            ..Default::default()
        };
        let may_be_remote = self.is_tiered && !replica.topic.starts_with("__");
        let (min_bytes, max_wait_ms) = if may_be_remote { (1, REMOTE_WAIT_MS) } else { (0, 0) };
        let request = FetchRequest {
            replica_id: -1,
            min_bytes,
            max_wait_ms,
            max_bytes: i32::MAX,
            isolation_level: is_stable.into(),
            session_epoch: -1,
            rack_id: replica.rack.clone(),
            topics: vec![FetchTopic {
                topic: replica.topic.clone(),
                topic_id: replica.topic_id,
                partitions: vec![partition],
            }],
            ..Default::default()
        };
        let version = [11, 12, connection.version(ApiKey::Fetch)?][self.random_below(3)];
        let response: FetchResponse = connection.call_version(ApiKey::Fetch, version, &request).await?;
        check(response.error_code, None)?;
        let data = response
            .responses
            .into_iter()
            .flat_map(|topic| topic.partitions)
            .next()
            .ok_or(ClientError::Decode)?;
        check(data.error_code, None)?;
        let limit = if is_stable { data.last_stable_offset } else { data.high_watermark };
        let is_pending =
            may_be_remote && from < limit && data.records.as_ref().is_none_or(|records| records.is_empty());
        if 0 <= data.preferred_read_replica || is_pending {
            return Err(ClientError::Broker(ottla_client::ErrorCode::ReplicaNotAvailable, String::new()));
        }
        Ok(fetched_from(from, is_stable, &data))
    }
}

async fn list_offset(
    connection: &Connection<SimEnv>,
    replica: &Replica,
    timestamp: i64,
) -> Result<i64, ClientError> {
    let partition = ListOffsetsPartition {
        partition_index: replica.index,
        current_leader_epoch: replica.epoch,
        timestamp,
        ..Default::default()
    };
    let topics = vec![ListOffsetsTopic { name: replica.topic.clone(), partitions: vec![partition] }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    let response: ListOffsetsResponse = connection.call(ApiKey::ListOffsets, &request).await?;
    let found =
        response.topics.first().and_then(|topic| topic.partitions.first()).ok_or(ClientError::Decode)?;
    check(found.error_code, None).map(|()| found.offset)
}

async fn end_of_epoch(
    connection: &Connection<SimEnv>,
    replica: &Replica,
    epoch: i32,
) -> Result<i64, ClientError> {
    let partition = OffsetForLeaderPartition {
        partition: replica.index,
        current_leader_epoch: replica.epoch,
        leader_epoch: epoch,
    };
    let topics = vec![OffsetForLeaderTopic { topic: replica.topic.clone(), partitions: vec![partition] }];
    let request = OffsetForLeaderEpochRequest { replica_id: -1, topics };
    let response: OffsetForLeaderEpochResponse =
        connection.call(ApiKey::OffsetForLeaderEpoch, &request).await?;
    let found =
        response.topics.first().and_then(|topic| topic.partitions.first()).ok_or(ClientError::Decode)?;
    check(found.error_code, None).map(|()| found.end_offset)
}

/// Converts a partition's response to a fetch from offset `from` into what the checkers take.
pub fn fetched_from(from: i64, is_stable: bool, data: &PartitionData) -> Fetched {
    let aborted = data.aborted_transactions.iter().flatten();
    Fetched {
        from,
        is_stable,
        log_start: data.log_start_offset,
        last_stable: data.last_stable_offset,
        high_watermark: data.high_watermark,
        aborted: aborted.map(|of| (of.producer_id, of.first_offset)).collect(),
        records: data.records.clone().unwrap_or_default(),
    }
}
