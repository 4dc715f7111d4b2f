//! Asks the leaders of share partitions about them, wherever they are. That also makes them load those.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use ottla_core::{
    env::{Env, until},
    share::state::ShareKey,
    types::{NodeId, PartitionId, PartitionIndex},
};
use ottla_net::messages::{
    ApiKey,
    generated::{
        count_queues::{
            CountQueuesRequest, CountQueuesResponse, request::CountedPartition, response::QueueCounts,
        },
        describe_queues::{
            DescribeQueuesRequest, DescribeQueuesResponse, request::QueueTopic,
            response::DescribedQueuePartition,
        },
    },
};

use super::{describe, table::Table};
use crate::common::peers::ConnectionPurpose;

const WITHIN: Duration = Duration::from_secs(3);

/// A leader of an earlier release has no counts.
pub(crate) type Described = Vec<(ShareKey, DescribedQueuePartition, Option<QueueCounts>)>;

/// Leaves out the partitions whose leaders do not respond in time.
pub(super) async fn ask<E: Env>(table: &Table<E>, keys: &[ShareKey]) -> Described {
    let image = table.context.common.channel.quorum.image();
    let mut by_leader: BTreeMap<NodeId, Vec<ShareKey>> = BTreeMap::new();
    for key in keys {
        if let Some(leader) = image.partition(key.partition.topic, key.partition.index).and_then(|p| p.leader)
        {
            by_leader.entry(leader).or_default().push(key.clone());
        }
    }
    let mut asked = Vec::new();
    for (leader, keys) in by_leader {
        asked.push(ask_one(table, leader, keys));
    }
    join_all(asked).await.concat()
}

async fn ask_one<E: Env>(table: &Table<E>, leader: NodeId, keys: Vec<ShareKey>) -> Described {
    let (common, mut described) = (&table.context.common, Described::new());
    until(common.env.sleep(WITHIN), async {
        if leader == common.channel.node {
            let found = describe::describe_all(table, &keys).await;
            for (key, queue) in keys.iter().zip(found) {
                described.extend(queue.map(|queue| {
                    (key.clone(), queue, describe::count(table, &key.group, key.partition).ok())
                }));
            }
        } else {
            let groups = Vec::from_iter(keys.chunk_by(|a, b| a.group == b.group));
            for keys in groups {
                described.extend(ask_remote(table, leader, keys).await?);
            }
        }
        Some(())
    })
    .await;
    described
}

/// Asks another broker about partitions of one group.
async fn ask_remote<E: Env>(table: &Table<E>, leader: NodeId, keys: &[ShareKey]) -> Option<Described> {
    let (channel, group, purpose) =
        (&table.context.common.channel, &keys[0].group, ConnectionPurpose::Queues);
    let image = channel.quorum.image();
    let topics = Vec::from_iter(keys.iter().filter_map(|key| {
        Some(QueueTopic {
            name: image.topic_by_id(key.partition.topic)?.name.as_str().into(),
            partitions: Some(vec![key.partition.index.0]),
        })
    }));
    let request = DescribeQueuesRequest { group_id: (&**group).into(), topics: Some(topics) };
    let response: DescribeQueuesResponse =
        channel.ask_broker(leader, purpose, ApiKey::DescribeQueues, &request, WITHIN).await.ok()?;
    let (mut described, mut partitions) = (Described::new(), Vec::new());
    for topic in response.topics {
        for queue in topic.partitions {
            let partition = PartitionId { topic: topic.topic_id, index: PartitionIndex(queue.index) };
            partitions.push(CountedPartition { topic_id: topic.topic_id, index: queue.index });
            described.push((ShareKey { group: group.clone(), partition }, queue, None));
        }
    }
    let request = CountQueuesRequest { group_id: request.group_id, partitions };
    let response: CountQueuesResponse =
        channel.ask_broker(leader, purpose, ApiKey::CountQueues, &request, WITHIN).await.unwrap_or_default();
    for (entry, counts) in described.iter_mut().zip(response.partitions) {
        entry.2 = (counts.error_code == 0).then_some(counts);
    }
    Some(described)
}
