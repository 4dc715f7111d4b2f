//! The size of each replica on its broker's disk.

use std::collections::BTreeMap;

use bytesize::ByteSize;
use ottla_client::{Client, ClientError, cluster_admin::Place};
use ottla_net::{
    env::TokioEnv,
    messages::{
        ApiKey,
        generated::describe_log_dirs::{DescribeLogDirsRequest, DescribeLogDirsResponse},
    },
};

use super::{client_at, status::address};

/// Bytes by partition and broker. A broker that does not respond is left out.
#[derive(Default)]
pub(super) struct Sizes(BTreeMap<Place, BTreeMap<i32, u64>>);

impl Sizes {
    pub(super) async fn ask(client: &Client<TokioEnv>) -> Result<Sizes, ClientError> {
        let mut sizes = Sizes::default();
        for broker in client.describe_cluster().await?.brokers.iter().filter(|broker| !broker.is_fenced) {
            let (node, request) =
                (client_at(client, &address(broker)), DescribeLogDirsRequest { topics: None });
            let Ok(DescribeLogDirsResponse { results, .. }) =
                node.call(ApiKey::DescribeLogDirs, &request).await
            else {
                continue;
            };
            for topic in results.iter().flat_map(|directory| &directory.topics) {
                for replica in topic.partitions.iter().filter(|replica| !replica.is_future_key) {
                    let of_partition =
                        sizes.0.entry((topic.name.to_string(), replica.partition_index)).or_default();
                    of_partition.insert(broker.broker_id, replica.partition_size.max(0) as u64);
                }
            }
        }
        Ok(sizes)
    }

    pub(super) fn of_replica(&self, place: &Place, broker: i32) -> Option<u64> {
        self.0.get(place)?.get(&broker).copied()
    }

    /// The size of the largest replica.
    pub(super) fn of_partition(&self, place: &Place) -> Option<u64> {
        self.0.get(place)?.values().copied().max()
    }

    /// The sum over a topic's partitions, if all are known.
    pub(super) fn of_topic(&self, topic: &str, partitions: usize) -> Option<u64> {
        (0..partitions as i32).map(|index| self.of_partition(&(topic.to_owned(), index))).sum()
    }
}

/// A size for people, or `-` if it is unknown.
pub(super) fn readable(bytes: impl Into<Option<u64>>) -> String {
    bytes.into().map_or("-".into(), |bytes| ByteSize(bytes).to_string())
}
