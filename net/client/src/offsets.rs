//! Lists the offsets of many partitions, with one request for each leader.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use ottla_base::{collect::CollectTree, env::Env, errors::ErrorCode};
use ottla_net::messages::{
    ApiKey,
    generated::list_offsets::{
        ListOffsetsRequest, ListOffsetsResponse,
        request::{ListOffsetsPartition, ListOffsetsTopic},
    },
};

use crate::{
    Client, ClientError, check, connection::Connection, metadata::about, outlined::outlined,
    topic_partition::Place,
};

/// The timestamp that stands for the high watermark.
pub const LATEST: i64 = -1;
/// The timestamp that stands for the log start offset.
pub const EARLIEST: i64 = -2;

impl<E: Env> Client<E> {
    /// Works like [`Client::list_offset`] for many partitions.
    ///
    /// # Errors
    /// A partition does not exist, or its leader cannot be reached.
    pub async fn list_offsets(
        &self,
        places: &[Place],
        timestamp: i64,
    ) -> Result<BTreeMap<Place, i64>, ClientError> {
        let found = self.find_offsets(places, timestamp, false).await;
        let mut offsets = BTreeMap::new();
        for (place, offset) in places.iter().zip(found) {
            offsets.insert(place.clone(), offset?);
        }
        Ok(offsets)
    }

    /// Works like [`Client::list_offsets`], but returns a result for each partition, in their order. With `is_committed`, a
    /// partition ends where its first open transaction begins.
    pub async fn find_offsets(
        &self,
        places: &[Place],
        timestamp: i64,
        is_committed: bool,
    ) -> Vec<Result<i64, ClientError>> {
        if places.is_empty() {
            return Vec::new();
        }
        outlined(async move {
            let mut topics: Vec<&str> = places.iter().map(|place| &*place.0).collect();
            topics.sort_unstable();
            topics.dedup();
            let question = about(topics.iter().copied(), false);
            let metadata = match self.ask_metadata(question).await {
                Ok(metadata) => metadata,
                Err(e) => return vec![Err(e); places.len()],
            };
            let mut refused = BTreeMap::new();
            for topic in &metadata.topics {
                if let Err(e) = check(topic.error_code, topic.name.as_ref()) {
                    refused.insert(topic.name.clone().unwrap_or_default(), e);
                }
            }
            let mut by_leader: BTreeMap<i32, Vec<Place>> = BTreeMap::new();
            let mut found: BTreeMap<Place, Result<i64, ClientError>> = BTreeMap::new();
            for place in places {
                let failed = |code| ClientError::Broker(code, format!("{}-{}", place.0, place.1));
                let error = match (refused.get(&place.0), self.leadership(&place.0, place.1)) {
                    (Some(e), _) => e.clone(),
                    (None, Some((leader, _))) if leader >= 0 => {
                        by_leader.entry(leader).or_default().push(place.clone());
                        continue;
                    }
                    (None, Some(_)) => failed(ErrorCode::LeaderNotAvailable),
                    (None, None) => failed(ErrorCode::UnknownTopicOrPartition),
                };
                found.insert(place.clone(), Err(error));
            }
            let mut calls = Vec::new();
            for led in by_leader.values() {
                calls.push(self.list_at_leader(led, timestamp, is_committed));
            }
            let responses = join_all(calls).await;
            for (led, response) in by_leader.values().zip(responses) {
                let offsets = response.unwrap_or_else(|e| vec![Err(e); led.len()]);
                for (place, offset) in led.iter().zip(offsets) {
                    found.insert(place.clone(), self.doubt(&place.0, offset));
                }
            }
            places.iter().map(|place| found[place].clone()).collect::<Vec<_>>()
        })
        .await
    }

    /// `led` are one or more partitions with the same leader.
    async fn list_at_leader(
        &self,
        led: &[Place],
        timestamp: i64,
        is_committed: bool,
    ) -> Result<Vec<Result<i64, ClientError>>, ClientError> {
        let (connection, _) = self.leader(&led[0].0, led[0].1).await?;
        let mut request = request(led, timestamp, is_committed);
        // With the epoch, a leader that is behind the client refuses instead of reporting an old end.
        for topic in &mut request.topics {
            for asked in &mut topic.partitions {
                let leadership = self.leadership(&topic.name, asked.partition_index);
                asked.current_leader_epoch = leadership.map_or(-1, |(_, epoch)| epoch);
            }
        }
        exchange(&connection, led, &request).await
    }
}

/// Asks one broker, and returns the result for each partition in order.
pub(crate) async fn list_at<E: Env>(
    connection: &Connection<E>,
    places: &[Place],
    timestamp: i64,
) -> Result<Vec<Result<i64, ClientError>>, ClientError> {
    exchange(connection, places, &request(places, timestamp, false)).await
}

/// The request to the leader of these partitions. Those of a topic must be next to each other.
#[doc(hidden)]
pub fn request(places: &[Place], timestamp: i64, is_committed: bool) -> ListOffsetsRequest {
    let partition =
        |place: &Place| ListOffsetsPartition { partition_index: place.1, timestamp, ..Default::default() };
    let topic = |run: &[Place]| ListOffsetsTopic {
        name: run[0].0.clone(),
        partitions: run.iter().map(partition).collect(),
    };
    let topics = places.chunk_by(|a, b| a.0 == b.0).map(topic).collect();
    ListOffsetsRequest { replica_id: -1, isolation_level: is_committed.into(), topics, ..Default::default() }
}

async fn exchange<E: Env>(
    connection: &Connection<E>,
    places: &[Place],
    request: &ListOffsetsRequest,
) -> Result<Vec<Result<i64, ClientError>>, ClientError> {
    let response: ListOffsetsResponse = connection.call(ApiKey::ListOffsets, request).await?;
    let results: BTreeMap<Place, _> = response
        .topics
        .iter()
        .flat_map(|topic| {
            topic.partitions.iter().map(|result| ((topic.name.clone(), result.partition_index), result))
        })
        .collect_tree();
    let offset = |place: &Place| {
        let result = results.get(place).ok_or(ClientError::Decode)?;
        check(result.error_code, None).map(|()| result.offset)
    };
    Ok(places.iter().map(offset).collect())
}
