//! The metadata of a cluster that begins with copies of another cluster's log directories.
//!
//! Copies that were taken one after the other from running nodes differ: each has its own moment. So nobody counts as in
//! sync. The replica with the longest log of the latest leader epoch leads first; it has everything that any copy holds and
//! that was committed, by the rule by which Raft elects (§5.4.1). The others follow it. Its directory counts as absent until
//! its node registers with it: a node that starts without it has nothing.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Image,
    records::{AbsentDirectory, Cluster, Partition, ProducerIds, Record, uuid},
};
use crate::{
    raft::LogEnd,
    types::{BrokerEpoch, ClusterId, LeaderEpoch, PartitionId, PartitionIndex, ProducerId, Uuid},
};

/// Producer ids that were handed out after the metadata was copied, at the most.
pub const PRODUCER_IDS_BETWEEN: i64 = 1_000_000;

/// The first id that the new cluster gives to a producer.
pub fn restored_producer_id(image: &Image) -> ProducerId {
    ProducerId(image.next_producer_id() + PRODUCER_IDS_BETWEEN)
}

/// The largest drawn step over producer ids.
const SKIPPED_MAX: u64 = 1 << 40;

/// Passes over the producer ids that a cluster may have given out after this metadata was copied. A producer that lives through a
/// restore keeps its id, and its records would pass for repetitions of another's with that id. The step is drawn, because one backup
/// may be restored twice.
pub fn skip_producer_ids(image: &Image, random: u64) -> Record {
    Record::ProducerIds(ProducerIds { next: restored_producer_id(image).0 + (random % SKIPPED_MAX) as i64 })
}

/// The log end of each copy of a partition, by partition and node.
pub type Copies = BTreeMap<PartitionId, BTreeMap<i32, LogEnd>>;

/// The identity of a restored cluster.
pub struct NewCluster {
    /// The cluster's id.
    pub id: ClusterId,
    /// Tells it from other clusters with that id.
    pub founder: Uuid,
    /// The broker epoch that marks the restored directories. Every registration in the new cluster has a later one.
    pub epoch: BrokerEpoch,
}

/// Returns the metadata of a new cluster of some nodes, and the partitions that none of them holds a copy of: they begin
/// empty.
///
/// Topics, their settings and the defaults stay. Registrations of brokers go, so that no node of the new cluster learns
/// an address of the old one.
pub fn restore(
    image: &Image,
    cluster: &NewCluster,
    nodes: &BTreeSet<i32>,
    copies: &Copies,
) -> (Image, Vec<(String, PartitionIndex)>) {
    let (mut restored, mut missing) = (Image::default(), Vec::new());
    restored
        .replay(&Record::Cluster(Cluster { id: cluster.id.to_bytes(), founder: cluster.founder.0.to_vec() }));
    for record in image.snapshot() {
        let record = match record {
            Record::RegisterBroker(_) | Record::Cluster(_) => continue,
            Record::Config(config) if super::health::is_about_brokers(&config) => continue,
            Record::ProducerIds(_) => {
                Record::ProducerIds(ProducerIds { next: restored_producer_id(image).0 })
            }
            Record::Partition(partition) => {
                let id =
                    PartitionId { topic: uuid(&partition.topic_id), index: PartitionIndex(partition.index) };
                let held = copies.get(&id);
                if held.is_none_or(BTreeMap::is_empty) {
                    let topic = image.topic_by_id(id.topic).expect("a snapshot names it first");
                    missing.push((topic.name.to_string(), id.index));
                }
                Record::Partition(begin(partition, nodes, held.unwrap_or(&BTreeMap::new()), cluster.epoch))
            }
            Record::Topic(_)
            | Record::TopicConfig(_)
            | Record::Defaults(_)
            | Record::Counters(_)
            | Record::Feature(_)
            | Record::Config(_) => record,
            Record::RemoveTopic(_)
            | Record::PartitionChange(_)
            | Record::BrokerChange(_)
            | Record::UnregisterBroker(_) => unreachable!("a snapshot has no changes"),
        };
        restored.replay(&record);
    }
    (restored, missing)
}

/// A partition as it stands before any broker of the new cluster has registered.
fn begin(
    partition: Partition,
    nodes: &BTreeSet<i32>,
    held: &BTreeMap<i32, LogEnd>,
    epoch: BrokerEpoch,
) -> Partition {
    let best = held.values().max().copied();
    let holders: Vec<i32> =
        held.iter().filter(|(_, end)| Some(**end) == best).map(|(node, _)| *node).collect();
    let is_whole = partition.replicas.iter().all(|node| nodes.contains(node));
    let mut replicas: Vec<i32> = partition.replicas.into_iter().filter(|node| nodes.contains(node)).collect();
    // The copy of a node that was about to get the partition, or to lose it, may be the best one.
    replicas.extend(holders.iter().filter(|node| !replicas.contains(node)).copied().collect::<Vec<_>>());
    if replicas.is_empty() {
        replicas.extend(nodes.first());
    }
    let latest = best.map_or(LeaderEpoch(0), |end| end.epoch);
    let awaited = |&node: &i32| AbsentDirectory {
        node,
        active_epoch: epoch.0,
        last_epoch: epoch.0,
        ..Default::default()
    };
    Partition {
        in_sync: Vec::new(),
        // An empty log has everything that a partition without copies has.
        eligible: if holders.is_empty() { vec![replicas[0]] } else { Vec::new() },
        // A move goes on if all of its nodes are there.
        adding: if is_whole { partition.adding } else { Vec::new() },
        removing: if is_whole { partition.removing } else { Vec::new() },
        damaged: Vec::new(),
        absent: holders.iter().map(awaited).collect(),
        leader: -1,
        // The first leader begins the next epoch: no copy has records of it.
        leader_epoch: partition.leader_epoch.max(latest.0),
        partition_epoch: partition.partition_epoch + 1,
        topic_id: partition.topic_id,
        index: partition.index,
        replicas,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        controller::records::{Defaults, RegisterBroker, Topic, TopicConfig},
        types::Offset,
    };

    const TOPIC: Uuid = Uuid([7; 16]);

    fn partition(index: i32, replicas: &[i32]) -> Record {
        Record::Partition(Partition {
            topic_id: TOPIC.0.to_vec(),
            index,
            replicas: replicas.to_vec(),
            in_sync: replicas.to_vec(),
            leader: replicas[0],
            leader_epoch: 4,
            ..Partition::default()
        })
    }

    fn end(epoch: i32, offset: i64) -> LogEnd {
        LogEnd { epoch: LeaderEpoch(epoch), offset: Offset(offset) }
    }

    #[test]
    fn the_copy_that_holds_most_leads_first_and_no_address_stays() {
        let mut image = Image::default();
        let name = "retention.ms".to_owned();
        let records = [
            Record::Defaults(Defaults { min_in_sync: 2 }),
            Record::Cluster(Cluster { id: vec![1; 16], founder: vec![3; 16] }),
            Record::RegisterBroker(RegisterBroker {
                node: 1,
                incarnation: vec![1; 16],
                ..Default::default()
            }),
            Record::Topic(Topic { id: TOPIC.0.to_vec(), name: "t".to_owned() }),
            Record::TopicConfig(TopicConfig {
                topic_id: TOPIC.0.to_vec(),
                name: name.clone(),
                value: Some("5".to_owned()),
            }),
            partition(0, &[1, 2, 3]),
            partition(1, &[2, 3, 1]),
            partition(2, &[3]),
        ];
        records.iter().for_each(|record| image.replay(record));
        // Node 1 was copied before node 2, and has a tail of an epoch that node 2 knows to be over.
        let copies = Copies::from([
            (
                PartitionId { topic: TOPIC, index: PartitionIndex(0) },
                [(1, end(4, 900)), (2, end(5, 800))].into(),
            ),
            (
                PartitionId { topic: TOPIC, index: PartitionIndex(1) },
                [(1, end(4, 70)), (2, end(4, 70))].into(),
            ),
        ]);
        let cluster = NewCluster { id: Uuid([2; 16]).into(), founder: Uuid([4; 16]), epoch: BrokerEpoch(90) };
        let (restored, missing) = restore(&image, &cluster, &[1, 2].into(), &copies);

        assert_eq!(restored.cluster_id(), Some(Uuid([2; 16]).into()));
        assert_eq!((restored.brokers().count(), restored.default_min_in_sync()), (0, 2));
        assert!(image.next_producer_id() < restored.next_producer_id());
        let topic = restored.topic("t").expect("it stays");
        assert_eq!((topic.id, topic.configs.get(&name).map(String::as_str)), (TOPIC, Some("5")));
        let told: Vec<_> = topic
            .partitions
            .iter()
            .map(|p| (&p.replicas[..], &p.in_sync[..], &p.eligible[..], p.leader, p.leader_epoch.0))
            .collect();
        let none: &[i32] = &[];
        assert_eq!(told[0], (&[1, 2][..], none, none, None, 5));
        assert_eq!(told[1], (&[2, 1][..], none, none, None, 4));
        assert_eq!(told[2], (&[1][..], none, &[1][..], None, 4));
        let awaited = |index: usize| -> Vec<i32> {
            let absent = topic.partitions[index].absent.iter();
            absent.filter(|absent| absent.was_served_in(cluster.epoch)).map(|absent| absent.node).collect()
        };
        assert_eq!([awaited(0), awaited(1), awaited(2)], [vec![2], vec![1, 2], vec![]]);
        assert_eq!(missing, [("t".to_owned(), PartitionIndex(2))]);
    }
}
