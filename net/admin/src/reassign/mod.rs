//! Planning and throttling reassignments.

mod ongoing;
mod plan;
pub mod throttle;

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{Client, ClientError, Env, cluster_admin::Place};

pub(crate) use self::ongoing::Ongoing;
pub use self::plan::{Partition, Plan};
use crate::sizes::Sizes;

/// A plan without changes, of the cluster as it will be after the reassignments that are under way.
///
/// # Errors
/// No broker responds, or the controller does not.
pub async fn survey<E: Env>(client: &Client<E>) -> Result<Plan, ClientError> {
    let (brokers, sizes) = (client.describe_cluster().await?.brokers, Sizes::ask(client).await?);
    let moving: BTreeMap<Place, _> = client.reassignments().await?.into_iter().collect();
    let mut partitions = Vec::new();
    for topic in client.describe_topics(None).await?.topics {
        for found in topic.partitions {
            let place = (topic.name.as_deref().unwrap_or_default().to_owned(), found.partition_index);
            let mut before = found.replica_nodes;
            before.retain(|broker| {
                moving.get(&place).is_none_or(|moving| !moving.removing_replicas.contains(broker))
            });
            partitions.push(Partition {
                bytes: sizes.of_partition(&place).unwrap_or(0),
                place,
                after: before.clone(),
                before,
            });
        }
    }
    partitions.sort_by(|a, b| a.place.cmp(&b.place));
    Ok(Plan {
        racks: brokers
            .iter()
            .map(|broker| (broker.broker_id, broker.rack.as_deref().map(str::to_owned)))
            .collect(),
        active: brokers.iter().filter(|broker| !broker.is_fenced).map(|broker| broker.broker_id).collect(),
        partitions,
    })
}

/// The topics of some partitions, each once.
pub fn topics_of<T>(partitions: &[(Place, T)]) -> Vec<String> {
    partitions.iter().map(|((topic, _), _)| topic).collect::<BTreeSet<_>>().into_iter().cloned().collect()
}
