//! The reassignments that are under way. Metadata lists a partition's old and new replicas together, but only the old ones limit
//! its `min.insync.replicas`.

use std::collections::BTreeMap;

use ottla_client::{
    Client, ClientError, Env,
    messages::generated::{
        list_partition_reassignments::response::OngoingPartitionReassignment,
        metadata::{MetadataResponse, response::MetadataResponsePartition},
    },
};

/// The reassignments, by topic and partition.
#[derive(Default)]
pub struct Ongoing(BTreeMap<String, BTreeMap<i32, OngoingPartitionReassignment>>);

impl Ongoing {
    /// Asks the controller, unless all replicas are in sync: a reassignment has ended by then.
    pub(crate) async fn ask<E: Env>(
        client: &Client<E>,
        metadata: &MetadataResponse,
    ) -> Result<Ongoing, ClientError> {
        Ok(Ongoing::new(if lacks_replicas(metadata) { client.reassignments().await? } else { Vec::new() }))
    }

    /// Takes the result of [`Client::reassignments`].
    pub fn new(reassignments: Vec<((String, i32), OngoingPartitionReassignment)>) -> Ongoing {
        let mut ongoing = Ongoing::default();
        for ((topic, index), reassignment) in reassignments {
            ongoing.0.entry(topic).or_default().insert(index, reassignment);
        }
        ongoing
    }

    /// The reassignment of a partition, unless it has begun or changed since the partition was described.
    pub(crate) fn of(
        &self,
        topic: &str,
        partition: &MetadataResponsePartition,
    ) -> Option<&OngoingPartitionReassignment> {
        let (found, described) =
            (self.0.get(topic)?.get(&partition.partition_index)?, &partition.replica_nodes);
        let is_same =
            found.replicas.len() == described.len() && found.replicas.iter().all(|id| described.contains(id));
        is_same.then_some(found)
    }

    /// Whether a partition has replicas that are not in sync, and its reassignment adds all of them.
    pub(crate) fn lacks_only_new(&self, topic: &str, partition: &MetadataResponsePartition) -> bool {
        let Some(found) = self.of(topic, partition) else { return false };
        let mut lacking = partition.replica_nodes.iter().filter(|node| !partition.isr_nodes.contains(node));
        partition.isr_nodes.len() < partition.replica_nodes.len()
            && lacking.all(|node| found.adding_replicas.contains(node))
    }

    /// The number of replicas that a partition had before its reassignment, if it has one.
    pub fn replicas_before(&self, topic: &str, partition: &MetadataResponsePartition) -> usize {
        let adding = self.of(topic, partition).map_or(0, |found| found.adding_replicas.len());
        partition.replica_nodes.len().saturating_sub(adding)
    }

    /// The brokers that a partition can rely on. A reassignment may never end, so those that it is adding are left out.
    pub(crate) fn existing(&self, topic: &str, partition: &MetadataResponsePartition) -> Vec<i32> {
        let adding = self.of(topic, partition).map_or(&[][..], |found| &found.adding_replicas[..]);
        ottla_core::planted!("health/counts-new-replicas", return partition.replica_nodes.clone(););
        partition.replica_nodes.iter().copied().filter(|node| !adding.contains(node)).collect()
    }
}

fn lacks_replicas(metadata: &MetadataResponse) -> bool {
    let mut partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.any(|partition| partition.isr_nodes.len() < partition.replica_nodes.len())
}
