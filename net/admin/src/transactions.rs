//! Finds hanging transactions in a whole cluster.

use std::collections::BTreeMap;

use ottla_client::{
    ClientError, Env,
    messages::{
        ApiKey,
        generated::{
            describe_producers::{
                DescribeProducersRequest, DescribeProducersResponse, request::TopicRequest,
            },
            metadata::{MetadataResponse, response::MetadataResponseTopic},
        },
    },
    transaction_admin::Hanging,
};

use crate::nodes::Nodes;

fn led_by(node: i32, topic: &MetadataResponseTopic) -> TopicRequest {
    let led = topic.partitions.iter().filter(|partition| partition.leader_id == node);
    TopicRequest {
        name: topic.name.clone().unwrap_or_default(),
        partition_indexes: led.map(|partition| partition.partition_index).collect(),
    }
}

/// The open transactions that no coordinator will end, in the partitions that these brokers lead.
///
/// # Errors
/// A broker or a coordinator does not respond.
pub async fn hanging<E: Env>(
    nodes: &Nodes<E>,
    brokers: &BTreeMap<i32, String>,
    metadata: &MetadataResponse,
) -> Result<Vec<Hanging>, ClientError> {
    let mut found = Vec::new();
    for (node, address) in brokers {
        for topics in metadata.topics.chunks(200) {
            let request = DescribeProducersRequest {
                topics: topics.iter().map(|topic| led_by(*node, topic)).collect(),
            };
            let response: DescribeProducersResponse =
                nodes.call(address, ApiKey::DescribeProducers, &request).await?;
            for topic in &response.topics {
                for partition in &topic.partitions {
                    if partition.active_producers.iter().any(|one| 0 <= one.current_txn_start_offset) {
                        let index = partition.partition_index;
                        found.extend(nodes.client.hanging_transactions(&topic.name, index).await?);
                    }
                }
            }
        }
    }
    Ok(found)
}

/// What a hanging transaction does, for a report of the cluster's health.
pub fn harm(Hanging { topic, partition, from, .. }: &Hanging) -> String {
    format!("a hanging transaction blocks read_committed consumers of {topic}-{partition} at offset {from}")
}
