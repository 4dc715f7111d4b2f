//! The size of each replica, and of each broker's disks.

use std::collections::{BTreeMap, BTreeSet};

use bytesize::ByteSize;
use futures_util::future::join_all;
use ottla_client::{
    Client, ClientError, Env,
    cluster_admin::Place,
    messages::{
        ApiKey,
        generated::describe_log_dirs::{
            DescribeLogDirsRequest, DescribeLogDirsResponse, request::DescribableLogDirTopic,
        },
    },
};

use crate::nodes::{Nodes, active_brokers};

/// A broker's log directories.
#[derive(Clone, Copy, Debug, Default)]
pub struct Disk {
    /// The bytes of the replicas that were asked for.
    pub stored: u64,
    /// The size of the file systems, or 0 if the broker does not report it.
    pub total: u64,
    /// Their free space.
    pub free: u64,
}

/// Bytes by partition and broker. A broker that does not respond is left out.
#[derive(Default)]
pub struct Sizes {
    replicas: BTreeMap<Place, BTreeMap<i32, u64>>,
    /// The disks, by broker.
    pub disks: BTreeMap<i32, Disk>,
    /// The brokers whose log directories are all cordoned.
    pub(crate) cordoned: BTreeSet<i32>,
}

impl Sizes {
    /// Asks every active broker about all replicas.
    ///
    /// # Errors
    /// The brokers cannot be listed.
    pub async fn ask<E: Env>(client: &Client<E>) -> Result<Sizes, ClientError> {
        let active = active_brokers(client).await?;
        Ok(Sizes::of(&Nodes::new(client), &active, None).await)
    }

    /// Asks these brokers about some topics, or about all.
    pub async fn of<E: Env>(
        nodes: &Nodes<E>,
        brokers: &BTreeMap<i32, String>,
        topics: Option<Vec<DescribableLogDirTopic>>,
    ) -> Sizes {
        let request = DescribeLogDirsRequest { topics };
        let mut calls = Vec::new();
        for address in brokers.values() {
            calls.push(nodes.call::<_, DescribeLogDirsResponse>(address, ApiKey::DescribeLogDirs, &request));
        }
        let mut sizes = Sizes::default();
        for (response, broker) in join_all(calls).await.into_iter().zip(brokers.keys()) {
            let directories = response.map(|response| response.results).unwrap_or_default();
            if !directories.is_empty() && directories.iter().all(|directory| directory.is_cordoned) {
                sizes.cordoned.insert(*broker);
            }
            for directory in directories {
                let disk = sizes.disks.entry(*broker).or_default();
                disk.total += directory.total_bytes.max(0) as u64;
                disk.free += directory.usable_bytes.max(0) as u64;
                for topic in &directory.topics {
                    for replica in topic.partitions.iter().filter(|replica| !replica.is_future_key) {
                        let bytes = replica.partition_size.max(0) as u64;
                        let place = (topic.name.to_string(), replica.partition_index);
                        sizes.replicas.entry(place).or_default().insert(*broker, bytes);
                        disk.stored += bytes;
                    }
                }
            }
        }
        sizes
    }

    /// The size of a partition's replica on one broker.
    fn of_replica(&self, place: &Place, broker: i32) -> Option<u64> {
        self.replicas.get(place)?.get(&broker).copied()
    }

    /// The size of the largest replica.
    pub fn of_partition(&self, place: &Place) -> Option<u64> {
        self.replicas.get(place)?.values().copied().max()
    }

    /// The sum over a topic's partitions, if all are known.
    pub fn of_topic(&self, topic: &str, partitions: usize) -> Option<u64> {
        (0..partitions as i32).map(|index| self.of_partition(&(topic.to_owned(), index))).sum()
    }

    /// The bytes that new replicas of a partition still have to copy, if one of the others has reported its size.
    pub fn left_to_copy(&self, place: &Place, adding: &[i32]) -> Option<u64> {
        let whole = self.of_partition(place)?;
        let has_source = self.replicas.get(place)?.keys().any(|broker| !adding.contains(broker));
        let left: u64 =
            adding.iter().map(|broker| whole - self.of_replica(place, *broker).unwrap_or(0)).sum();
        has_source.then_some(left)
    }
}

/// A size for people, or `-` if it is unknown.
pub fn readable(bytes: impl Into<Option<u64>>) -> String {
    bytes.into().map_or("-".into(), |bytes| ByteSize(bytes).to_string())
}

#[cfg(test)]
mod tests {
    use super::Sizes;

    #[test]
    fn what_is_left_to_copy_is_unknown_without_the_size_of_a_source() {
        let place = ("orders".to_owned(), 0);
        let mut sizes = Sizes::default();
        assert_eq!(sizes.left_to_copy(&place, &[2]), None);
        sizes.replicas.entry(place.clone()).or_default().insert(2, 30);
        assert_eq!(sizes.left_to_copy(&place, &[2]), None);
        sizes.replicas.entry(place.clone()).or_default().insert(1, 100);
        assert_eq!(sizes.left_to_copy(&place, &[2]), Some(70));
    }
}
