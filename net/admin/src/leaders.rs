//! The offsets of many partitions. A partition whose leader does not respond is left out, so that it hides no others.

use std::collections::BTreeMap;

use futures_util::future::{join, join_all};
use ottla_client::{
    Env,
    group_admin::Offsets,
    messages::{
        ApiKey,
        generated::{
            list_offsets::{
                ListOffsetsRequest, ListOffsetsResponse,
                request::{ListOffsetsPartition, ListOffsetsTopic},
            },
            metadata::response::MetadataResponseTopic,
        },
    },
    offsets::{EARLIEST, LATEST},
};

use crate::nodes::Nodes;

/// Which offset to find.
#[derive(Clone, Copy)]
pub enum At {
    /// The log start offset.
    Start,
    /// The high watermark.
    End,
    /// Where the first open transaction begins, or else the end.
    LastStable,
    /// The first record at or after a time. A partition without one reports -1.
    Time(i64),
}

/// Some topics, and the brokers that may be asked about them.
pub struct Leaders<'a, E: Env> {
    /// The connections to the brokers.
    pub nodes: &'a Nodes<E>,
    /// The addresses of the brokers, by id.
    pub brokers: &'a BTreeMap<i32, String>,
    /// The topics, with the leaders of their partitions.
    pub topics: &'a [MetadataResponseTopic],
}

fn request(topics: &[MetadataResponseTopic], leader: i32, at: At) -> ListOffsetsRequest {
    let timestamp = match at {
        At::Start => EARLIEST,
        At::End | At::LastStable => LATEST,
        At::Time(ms) => ms,
    };
    let of_topic = |topic: &MetadataResponseTopic| {
        let led = topic.partitions.iter().filter(|partition| partition.leader_id == leader);
        let partitions: Vec<_> = led
            .map(|led| ListOffsetsPartition {
                partition_index: led.partition_index,
                timestamp,
                ..Default::default()
            })
            .collect();
        (!partitions.is_empty())
            .then(|| ListOffsetsTopic { name: topic.name.clone().unwrap_or_default(), partitions })
    };
    let (isolation_level, topics) =
        (i8::from(matches!(at, At::LastStable)), topics.iter().filter_map(of_topic).collect());
    ListOffsetsRequest { replica_id: -1, isolation_level, topics, ..Default::default() }
}

impl<E: Env> Leaders<'_, E> {
    /// Sends one request to each leader.
    pub async fn offsets(&self, at: At) -> Offsets {
        let mut calls = Vec::new();
        for (node, address) in self.brokers {
            let request = request(self.topics, *node, at);
            if !request.topics.is_empty() {
                calls.push(async move {
                    self.nodes.call::<_, ListOffsetsResponse>(address, ApiKey::ListOffsets, &request).await
                });
            }
        }
        let mut offsets = Offsets::new();
        for topic in join_all(calls).await.into_iter().flatten().flat_map(|response| response.topics) {
            let found = topic.partitions.iter().filter(|partition| partition.error_code == 0);
            offsets
                .extend(found.map(|partition| {
                    ((topic.name.to_string(), partition.partition_index), partition.offset)
                }));
        }
        offsets
    }

    /// The starts and the ends.
    pub async fn bounds(&self) -> (Offsets, Offsets) {
        join(self.offsets(At::Start), self.offsets(At::End)).await
    }

    /// The starts, the last stable offsets and the ends. A last stable offset is below its end only if a transaction is open.
    pub async fn stable_bounds(&self) -> (Offsets, Offsets, Offsets) {
        let (starts, ends) = self.bounds().await;
        // In the other order, a record that arrives between the requests would look like an open transaction.
        let mut stable = self.offsets(At::LastStable).await;
        for (place, offset) in &mut stable {
            *offset = ends.get(place).map_or(*offset, |end| (*end).min(*offset));
        }
        (starts, stable, ends)
    }
}
