//! The new cluster's metadata: the catalog's, with the replicas placed on the new nodes.

use crate::backup::point::Catalog;
use std::collections::{BTreeMap, BTreeSet};

use ottla_core::controller::{ConfigChange, Subject, alter_configs};
use ottla_core::{
    collect::{CollectTree, FromItems},
    controller::{
        Image, TopicImage,
        records::{Partition, Record, uuid},
        restore::unused_epoch,
    },
    types::{LeaderEpoch, PartitionId, PartitionIndex, Timestamp},
};

pub(super) fn partitions_of(topic: &TopicImage) -> impl Iterator<Item = PartitionId> {
    topic.indexed().map(move |(index, _)| PartitionId { topic: topic.id, index })
}

/// The nodes that have replicas, or will once their reassignments have finished.
fn nodes_of(image: &Image) -> BTreeSet<i32> {
    let partitions = image.topics().flat_map(|topic| &topic.partitions);
    partitions
        .flat_map(|p| p.replicas.iter().copied().filter(|node| !p.removing.contains(node)))
        .collect_tree()
}

/// The ids of `count` new nodes: the original's if it had as many nodes or brokers.
pub(super) fn default_nodes(image: &Image, catalog: &Catalog, count: usize) -> Vec<i32> {
    let brokers = BTreeSet::from_items(catalog.brokers.iter().copied());
    let all = brokers.iter().chain(&catalog.controllers).copied().collect_tree();
    let original = [all, brokers, nodes_of(image)].into_iter().find(|nodes| nodes.len() == count);
    original.map_or_else(|| (1..).take(count).collect(), Vec::from_iter)
}

/// Those of `nodes` that are only controllers. Nodes keep their roles if they are the original's, and include its brokers.
pub(super) fn controllers(catalog: &Catalog, nodes: &[i32], are_given: bool) -> Vec<i32> {
    let (controllers, others): (Vec<i32>, Vec<i32>) =
        nodes.iter().partition(|node| catalog.controllers.contains(node));
    let are_original = !others.is_empty()
        && others.iter().all(|node| catalog.brokers.contains(node))
        && (are_given || others.len() == catalog.brokers.len());
    if are_original { controllers } else { Vec::new() }
}

/// Stores the original's settings in the metadata, as far as they can change at run time. Returns those, and the others.
pub(super) fn apply_settings(image: &mut Image, catalog: &Catalog) -> [Vec<String>; 2] {
    let mut applied = Vec::new();
    let mut others = Vec::new();
    for (name, value) in &catalog.settings {
        if image.broker_configs(None).contains_key(name) {
            continue;
        }
        match alter_configs(image, Subject::Broker(None), &[(name.clone(), ConfigChange::Set(value.clone()))])
        {
            Ok(records) => {
                records.iter().for_each(|record| image.replay(record));
                applied.push(format!("{name}={value}"));
            }
            Err(_) => others.push(format!("{name}={value}")),
        }
    }
    [applied, others]
}

/// Gives a topic further partitions, up to `last`, on the replicas of its earlier ones.
pub(super) fn add_partitions(image: &mut Image, last: PartitionId) {
    let Some(known) = image.topic_by_id(last.topic).map(|topic| topic.partitions.clone()) else { return };
    for (index, like) in (known.len() as i32..=last.index.0).zip(known.iter().cycle()) {
        let replicas = like.replicas.iter().copied().filter(|node| !like.removing.contains(node)).collect();
        image.replay(&Record::Partition(Partition {
            topic_id: last.topic.0.to_vec(),
            index,
            replicas,
            leader: -1,
            ..Partition::default()
        }));
    }
}

/// Places every partition on `nodes`, without a leader, and in an unused epoch that is later than the one in `used`.
/// Partitions stay where they were if the nodes are the same, which preserves their spread over racks.
pub(super) fn place(
    image: &Image,
    nodes: &[i32],
    used: &BTreeMap<PartitionId, LeaderEpoch>,
    now: Timestamp,
) -> Image {
    let are_same = nodes_of(image) == nodes.iter().copied().collect_tree::<BTreeSet<_>>();
    let (mut placed, mut turn) = (Image::default(), 0);
    for mut record in image.snapshot() {
        if let Record::Partition(partition) = &mut record {
            let Partition { topic_id, index, mut replicas, removing, leader_epoch, partition_epoch, .. } =
                std::mem::take(partition);
            replicas.retain(|node| !removing.contains(node));
            if !are_same {
                let count = replicas.len().clamp(1, nodes.len());
                replicas = nodes.iter().copied().cycle().skip(turn).take(count).collect();
                turn = (turn + 1) % nodes.len();
            }
            let id = PartitionId { topic: uuid(&topic_id), index: PartitionIndex(index) };
            let known = LeaderEpoch(leader_epoch).max(used.get(&id).copied().unwrap_or_default());
            let leader_epoch = unused_epoch(known, now).0;
            *partition = Partition {
                topic_id,
                index,
                replicas,
                leader: -1,
                leader_epoch,
                partition_epoch,
                ..Partition::default()
            };
        }
        placed.replay(&record);
    }
    placed
}
