//! Lists the offsets of many partitions, with one request for each leader.

use std::collections::BTreeMap;

use ottla_base::{collect::CollectTree, env::Env, errors::ErrorCode};
use ottla_net::messages::{
    ApiKey,
    generated::{
        list_offsets::{
            ListOffsetsRequest, ListOffsetsResponse,
            request::{ListOffsetsPartition, ListOffsetsTopic},
        },
        offset_for_leader_epoch::{
            OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
            request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
        },
    },
};

use crate::{Client, ClientError, check, connection::Connection, outlined::outlined, topic_partition::Place};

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
        outlined(async move {
            let mut topics: Vec<&str> = places.iter().map(|place| &*place.0).collect();
            topics.dedup();
            self.ask_for(&topics, false).await?;
            let mut by_leader = BTreeMap::new();
            for place in places {
                let (connection, _) = self.leader(&place.0, place.1).await?;
                by_leader
                    .entry(connection.address().to_owned())
                    .or_insert((connection, Vec::new()))
                    .1
                    .push(place.clone());
            }
            let mut offsets = BTreeMap::new();
            for (connection, places) in by_leader.into_values() {
                for (offset, place) in list_at(&connection, &places, timestamp).await?.into_iter().zip(places)
                {
                    offsets.insert(place, offset?);
                }
            }
            Ok(offsets)
        })
        .await
    }

    /// Returns the offset at which a leader epoch ends in a partition's log. A reader that has read further in that epoch has
    /// records that the partition has lost.
    ///
    /// # Errors
    /// The leader cannot be reached, or does not know the epoch.
    pub async fn end_of_epoch(&self, place: &Place, leader_epoch: i32) -> Result<i64, ClientError> {
        self.forget(&place.0);
        let partitions =
            vec![OffsetForLeaderPartition { partition: place.1, leader_epoch, ..Default::default() }];
        let request = OffsetForLeaderEpochRequest {
            replica_id: -1,
            topics: vec![OffsetForLeaderTopic { topic: place.0.clone(), partitions }],
        };
        let (leader, _) = self.leader(&place.0, place.1).await?;
        let response: OffsetForLeaderEpochResponse =
            leader.call(ApiKey::OffsetForLeaderEpoch, &request).await?;
        let result =
            response.topics.first().and_then(|topic| topic.partitions.first()).ok_or(ClientError::Decode)?;
        check(result.error_code, None)?;
        let unknown = ClientError::Broker(
            ErrorCode::UnknownLeaderEpoch,
            format!("{}-{} has no epoch {leader_epoch}", place.0, place.1),
        );
        Some(result.end_offset).filter(|end| 0 <= *end).ok_or(unknown)
    }
}

/// Asks one broker, and returns the result for each partition in order.
pub(crate) async fn list_at<E: Env>(
    connection: &Connection<E>,
    places: &[Place],
    timestamp: i64,
) -> Result<Vec<Result<i64, ClientError>>, ClientError> {
    let partition =
        |place: &Place| ListOffsetsPartition { partition_index: place.1, timestamp, ..Default::default() };
    let topic = |run: &[Place]| ListOffsetsTopic {
        name: run[0].0.clone(),
        partitions: run.iter().map(partition).collect(),
    };
    let topics = places.chunk_by(|a, b| a.0 == b.0).map(topic).collect();
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    let response: ListOffsetsResponse = connection.call(ApiKey::ListOffsets, &request).await?;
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
