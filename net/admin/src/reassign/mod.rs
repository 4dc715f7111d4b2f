//! Planning and throttling reassignments.

mod ongoing;

pub mod throttle;

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{Client, ClientError, Env, cluster_admin::Place};
use ottla_core::collect::CollectTree;
#[doc(inline)]
pub use ottla_core::controller::planner::{Partition, Plan};

pub(crate) use self::ongoing::Ongoing;

use crate::sizes::Sizes;

/// A plan without changes, of the cluster as it will be after the reassignments that are under way.
///
/// # Errors
/// No broker responds, or the controller does not.
pub async fn survey<E: Env>(client: &Client<E>) -> Result<Plan, ClientError> {
    let (brokers, sizes) = (client.describe_cluster().await?.brokers, Sizes::ask(client).await?);
    let moving: BTreeMap<Place, _> = client.reassignments().await?.into_iter().collect_tree();
    let mut partitions = Vec::new();
    for topic in client.describe_topics(None).await?.topics {
        for found in topic.partitions {
            let place = (topic.name.as_deref().unwrap_or_default().to_owned(), found.partition_index);
            let mut before = found.replica_nodes;
            before.retain(|broker| {
                moving.get(&place).is_none_or(|moving| !moving.removing_replicas.contains(broker))
            });
            let bytes = sizes.of_partition(&place).unwrap_or(0);
            partitions.push(Partition::new(place, bytes, before));
        }
    }
    partitions.sort_by(|a, b| a.place.cmp(&b.place));
    let racks = brokers.iter().map(|broker| (broker.broker_id, broker.rack.as_deref().map(str::to_owned)));
    let active = brokers.iter().filter(|broker| !broker.is_fenced).map(|broker| broker.broker_id);
    let mut plan = Plan::new(racks.collect_tree(), active.collect_tree(), partitions);
    // A tenth is left for the records that arrive meanwhile.
    let known = sizes.disks.iter().filter(|(_, disk)| disk.total > 0);
    plan.free = known.map(|(broker, disk)| (*broker, disk.free - disk.free / 10)).collect_tree();
    for (place, ongoing) in &moving {
        for broker in &ongoing.adding_replicas {
            plan.free
                .entry(*broker)
                .and_modify(|free| *free = free.saturating_sub(sizes.left_to_copy(place, &[*broker])));
        }
    }
    Ok(plan)
}

/// The topics of some partitions, each once.
pub fn topics_of<T>(partitions: &[(Place, T)]) -> Vec<String> {
    partitions
        .iter()
        .map(|((topic, _), _)| topic)
        .collect_tree::<BTreeSet<_>>()
        .into_iter()
        .cloned()
        .collect()
}
