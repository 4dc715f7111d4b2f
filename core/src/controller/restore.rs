//! Builds the metadata of a cluster that is restored from copies of another cluster's log directories.
//!
//! Running nodes are copied at different times, so no replica counts as in sync. The first leader is the
//! replica with the longest log in the latest leader epoch, and the others follow it. By Raft's election rule
//! (§5.4.1), it has every committed record that is in any of the copies. Its directory counts as absent until
//! the node registers with it, because a node that starts without that directory has no records.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Image,
    records::{AbsentDirectory, Cluster, Partition, ProducerIds, Record, uuid},
};
use crate::{
    raft::LogEnd,
    types::{BrokerEpoch, ClusterId, LeaderEpoch, PartitionId, PartitionIndex, ProducerId, Timestamp, Uuid},
};

/// The assumed maximum number of producer ids allocated after the metadata was copied.
pub const PRODUCER_IDS_BETWEEN: i64 = 1_000_000;

/// The first id that the new cluster gives to a producer.
pub fn restored_producer_id(image: &Image) -> ProducerId {
    ProducerId(image.next_producer_id() + PRODUCER_IDS_BETWEEN)
}

/// The upper bound of the random number of producer ids to skip.
const SKIPPED_MAX: u64 = 1 << 40;

/// Skips the producer ids that may have been allocated after this metadata was copied.
///
/// A producer that outlives a restore keeps its id. If another producer got the same id, their records could
/// be mistaken for duplicates. The number skipped is random, because one backup may be restored twice.
pub fn skip_producer_ids(image: &Image, random: u64) -> Record {
    Record::ProducerIds(ProducerIds { next: restored_producer_id(image).0 + (random % SKIPPED_MAX) as i64 })
}

/// The time of leader epoch 0 by [`unused_epoch`]: the start of 2020, in seconds.
const EPOCH_ORIGIN_S: i64 = 1_577_836_800;
/// A clock that gives a later epoch is wrong, and would leave too few for elections.
const CLOCK_EPOCH_MAX: i64 = 2_000_000_000;
/// The epochs that are skipped if the clock is of no use.
const EPOCHS_SKIPPED: i32 = 1_000;

/// Returns a leader epoch after `known` that the partition has not had in the time that a restore has lost.
///
/// Readers recognize lost records by their epochs, so those must not be used again. No backup says how many there were, and one
/// backup may be restored twice. The seconds since 2020 are beyond them all, unless a partition has had an election every second.
pub fn unused_epoch(known: LeaderEpoch, now: Timestamp) -> LeaderEpoch {
    let by_clock = now.0 / 1_000 - EPOCH_ORIGIN_S;
    let is_usable = (i64::from(known.0) + 1..CLOCK_EPOCH_MAX).contains(&by_clock);
    let epoch = if is_usable { by_clock as i32 } else { known.0 + EPOCHS_SKIPPED };
    crate::planted!("restore/reuses-epochs": epoch = known.0 + 1);
    LeaderEpoch(epoch)
}

/// The log end of each copied replica, by partition and node.
pub type Copies = BTreeMap<PartitionId, BTreeMap<i32, LogEnd>>;

/// The identity of a restored cluster.
pub struct NewCluster {
    /// The cluster's id.
    pub id: ClusterId,
    /// Distinguishes the cluster from others with the same id.
    pub founder: Uuid,
    /// The broker epoch that marks the restored directories. Every registration in the new cluster has a
    /// later one.
    pub epoch: BrokerEpoch,
    /// The time from which partitions get an [`unused_epoch`], unless the metadata has such epochs already.
    pub renews_epochs_at: Option<Timestamp>,
}

/// Returns the metadata for a new cluster of `nodes`, and the partitions that start empty because none of the
/// nodes has a copy.
///
/// Topics, their settings and the defaults are preserved. Broker registrations are dropped, so that the new
/// cluster never learns the old cluster's addresses.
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
            Record::Health(health) if health.is_about_brokers() => continue,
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
                Record::Partition(begin(partition, nodes, held.unwrap_or(&BTreeMap::new()), cluster))
            }
            Record::Topic(_)
            | Record::TopicConfig(_)
            | Record::Defaults(_)
            | Record::Counters(_)
            | Record::Feature(_)
            | Record::Config(_)
            | Record::Access(_)
            | Record::Link(_)
            | Record::Health(_)
            | Record::Store(_)
            | Record::Retention(_) => record,
            Record::RemoveTopic(_)
            | Record::PartitionChange(_)
            | Record::BrokerChange(_)
            | Record::UnregisterBroker(_) => unreachable!("a snapshot has no changes"),
        };
        restored.replay(&record);
    }
    (restored, missing)
}

/// Returns a partition's initial state, before any broker of the new cluster has registered.
fn begin(
    partition: Partition,
    nodes: &BTreeSet<i32>,
    held: &BTreeMap<i32, LogEnd>,
    cluster: &NewCluster,
) -> Partition {
    let best = held.values().max().copied();
    let holders: Vec<i32> =
        held.iter().filter(|(_, end)| Some(**end) == best).map(|(node, _)| *node).collect();
    let is_whole = partition.replicas.iter().all(|node| nodes.contains(node));
    let mut replicas: Vec<i32> = partition.replicas.into_iter().filter(|node| nodes.contains(node)).collect();
    // The most complete log may be on a node that a reassignment was adding or removing.
    replicas.extend(holders.iter().filter(|node| !replicas.contains(node)).copied().collect::<Vec<_>>());
    if replicas.is_empty() {
        replicas.extend(nodes.first());
    }
    let latest = best.map_or(LeaderEpoch(0), |end| end.epoch).max(LeaderEpoch(partition.leader_epoch));
    let awaited = |&node: &i32| AbsentDirectory {
        node,
        active_epoch: cluster.epoch.0,
        last_epoch: cluster.epoch.0,
        ..Default::default()
    };
    Partition {
        in_sync: Vec::new(),
        // If no node has a copy, there are no records to lose, so an empty replica is eligible.
        eligible: if holders.is_empty() { vec![replicas[0]] } else { Vec::new() },
        // A reassignment continues only if all of its nodes are in the new cluster.
        adding: if is_whole { partition.adding } else { Vec::new() },
        removing: if is_whole { partition.removing } else { Vec::new() },
        damaged: Vec::new(),
        absent: holders.iter().map(awaited).collect(),
        leader: -1,
        leader_epoch: cluster.renews_epochs_at.map_or(latest, |now| unused_epoch(latest, now)).0,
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
    fn a_second_restore_of_one_backup_skips_the_epochs_of_the_first() {
        let at =
            |seconds: i64| unused_epoch(LeaderEpoch(4), Timestamp(1_800_000_000_000 + 1_000 * seconds)).0;
        assert!(at(0) > 1_000_000 && at(60) > at(0) + 50);
        assert_eq!(at(i32::MAX.into()), 4 + EPOCHS_SKIPPED, "the clock is wrong");
    }

    #[test]
    fn the_copy_that_holds_most_leads_first_and_no_address_stays() {
        let mut image = Image::default();
        let name = "retention.ms".to_owned();
        let records = [
            Record::Defaults(Defaults { min_in_sync: 2, unclean: false }),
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
        let cluster = NewCluster {
            id: Uuid([2; 16]).into(),
            founder: Uuid([4; 16]),
            epoch: BrokerEpoch(90),
            renews_epochs_at: Some(Timestamp(0)),
        };
        let (restored, missing) = restore(&image, &cluster, &[1, 2].into(), &copies);

        assert_eq!(restored.cluster_id(), Some(Uuid([2; 16]).into()));
        assert_eq!((restored.brokers().count(), restored.default_min_in_sync(3)), (0, 2));
        assert!(image.next_producer_id() < restored.next_producer_id());
        let topic = restored.topic("t").expect("it stays");
        assert_eq!((topic.id, topic.configs.get(&name).map(String::as_str)), (TOPIC, Some("5")));
        let told: Vec<_> = topic
            .partitions
            .iter()
            .map(|p| (&p.replicas[..], &p.in_sync[..], &p.eligible[..], p.leader, p.leader_epoch.0))
            .collect();
        let none: &[i32] = &[];
        assert_eq!(told[0], (&[1, 2][..], none, none, None, 5 + EPOCHS_SKIPPED));
        assert_eq!(told[1], (&[2, 1][..], none, none, None, 4 + EPOCHS_SKIPPED));
        assert_eq!(told[2], (&[1][..], none, &[1][..], None, 4 + EPOCHS_SKIPPED));
        let awaited = |index: usize| -> Vec<i32> {
            let absent = topic.partitions[index].absent.iter();
            absent.filter(|absent| absent.was_served_in(cluster.epoch)).map(|absent| absent.node).collect()
        };
        assert_eq!([awaited(0), awaited(1), awaited(2)], [vec![2], vec![1, 2], vec![]]);
        assert_eq!(missing, [("t".to_owned(), PartitionIndex(2))]);
    }
}
