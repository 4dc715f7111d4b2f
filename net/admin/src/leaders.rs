//! The offsets of many partitions, for a view that must not wait. Unlike `Client::find_offsets`, this asks for no metadata, and
//! leaves out the partitions of a leader that is known to hang or responds late.

use std::collections::BTreeMap;

use futures_util::future::{join, join_all};
use ottla_client::{
    Env, Str,
    group_admin::Offsets,
    messages::{
        ApiKey,
        generated::{list_offsets::ListOffsetsResponse, metadata::response::MetadataResponseTopic},
    },
    offsets::{EARLIEST, LATEST, request},
};

use crate::nodes::Nodes;

/// Some topics, and the brokers that may be asked about them.
pub struct Leaders<'a, E: Env> {
    /// The connections to the brokers.
    pub nodes: &'a Nodes<E>,
    /// The addresses of the brokers, by id.
    pub brokers: &'a BTreeMap<i32, String>,
    /// The topics, with the leaders of their partitions.
    pub topics: &'a [MetadataResponseTopic],
}

impl<E: Env> Leaders<'_, E> {
    fn led_by(&self, node: i32) -> Vec<(Str, i32)> {
        let mut places = Vec::new();
        for topic in self.topics {
            let led = topic.partitions.iter().filter(|partition| partition.leader_id == node);
            places.extend(led.map(|led| (topic.name.clone().unwrap_or_default(), led.partition_index)));
        }
        places
    }

    /// Sends one request to each leader. The arguments are those of `Client::find_offsets`.
    pub async fn offsets(&self, timestamp: i64, is_committed: bool) -> Offsets {
        let mut calls = Vec::new();
        for (node, address) in self.brokers {
            let request = request(&self.led_by(*node), timestamp, is_committed);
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
        join(self.offsets(EARLIEST, false), self.offsets(LATEST, false)).await
    }

    /// The starts, the last stable offsets and the ends. A last stable offset is below its end only if a transaction is open.
    pub async fn stable_bounds(&self) -> (Offsets, Offsets, Offsets) {
        let (starts, ends) = self.bounds().await;
        // In the other order, a record that arrives between the requests would look like an open transaction.
        let mut stable = self.offsets(LATEST, true).await;
        for (place, offset) in &mut stable {
            *offset = ends.get(place).map_or(*offset, |end| (*end).min(*offset));
        }
        (starts, stable, ends)
    }
}
