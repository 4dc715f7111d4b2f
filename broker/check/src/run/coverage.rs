//! Which brokers a check reaches, and which have not returned by its end.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
};
use ottla_net::messages::generated::metadata::MetadataResponse;

use super::{RETRY_AFTER, Run};

/// How long replicas get to catch up at the end.
const CATCH_UP_WITHIN: Duration = Duration::from_secs(10);

/// The number of partitions with which each broker leads one. Leaders are spread over the racks first.
pub(super) fn partitions_for(metadata: &MetadataResponse) -> i32 {
    let mut racks = BTreeMap::new();
    metadata.brokers.iter().for_each(|broker| *racks.entry(broker.rack.as_deref()).or_insert(0) += 1);
    racks.len() as i32 * racks.into_values().max().unwrap_or(0)
}

/// Says which brokers the result does not vouch for.
pub(super) async fn gaps<E: Env>(run: &Run<'_, E>) -> Option<String> {
    let client = run.new_client();
    let topics = run.resources.topics();
    let mut latest = None;
    let in_sync = async {
        loop {
            if let Ok(metadata) = client.describe_topics(Some(&topics[..])).await
                && lagging(latest.insert(metadata)).is_empty()
            {
                return;
            }
            run.env().sleep(RETRY_AFTER).await;
        }
    };
    until(run.operator.give_up.cancelled(), until(run.env().sleep(CATCH_UP_WITHIN), in_sync)).await;
    let Some(metadata) = latest else { return Some("it is unknown whether all replicas are in sync".into()) };
    let live: BTreeSet<i32> = metadata.brokers.iter().map(|broker| broker.node_id).collect_tree();
    let mut gaps = Vec::new();
    for (broker, count) in lagging(&metadata) {
        let state = if live.contains(&broker) { "has not caught up" } else { "has not returned" };
        gaps.push(format!("broker {broker} {state} (replicas out of sync: {count})"));
    }
    let partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
    let used: BTreeSet<i32> =
        partitions.flat_map(|partition| partition.replica_nodes.iter().copied()).collect_tree();
    gaps.extend(
        live.difference(&used).map(|broker| format!("broker {broker} has no replica of the check's topics")),
    );
    // Only newer clusters list the brokers that are down.
    if let Some(Ok(cluster)) = until(run.env().sleep(CATCH_UP_WITHIN), client.describe_cluster()).await {
        let unused =
            cluster.brokers.iter().filter(|broker| broker.is_fenced && !used.contains(&broker.broker_id));
        gaps.extend(unused.map(|broker| format!("broker {} is down, and was not checked", broker.broker_id)));
    }
    (!gaps.is_empty()).then(|| gaps.join("; "))
}

/// The number of replicas that are out of sync, by broker.
fn lagging(metadata: &MetadataResponse) -> BTreeMap<i32, usize> {
    let mut counts = BTreeMap::new();
    for partition in metadata.topics.iter().flat_map(|topic| &topic.partitions) {
        for broker in partition.replica_nodes.iter().filter(|broker| !partition.isr_nodes.contains(broker)) {
            *counts.entry(*broker).or_default() += 1;
        }
    }
    counts
}
