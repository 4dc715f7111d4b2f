//! HEALTH-8: whenever a health check passes, every partition tolerates the failures that its settings promise
//! to tolerate.
//!
//! A check takes several requests, and a fault may strike between them. So it is wrong only if a partition was exposed in
//! the same way from before its first request until after its last response.
//!
//! The evidence is how far each replica has synced, which DISK-1 compares with its device. A replica with
//! corruption that its node has not read yet therefore counts as intact.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_chaos_check::{Subject, Violation};
use ottla_core::{
    collect::CollectTree,
    controller::{Image, PartitionImage, TopicImage},
    share::config::STATE_TOPIC,
    types::{NodeId, Offset, PartitionIndex},
};
use ottla_sim::World;

use crate::{cluster::view::ClusterView, common::hosts::name, plan::Topic};

/// The ways in which partitions are less redundant than their settings promise, each with the time when it
/// began.
#[derive(Default)]
pub(crate) struct Exposures(BTreeMap<String, Duration>);

impl Exposures {
    /// Updates the exposures from the current state of the replicas.
    pub(crate) fn observe(&mut self, world: &World, look: &ClusterView<'_>) {
        let now = world.elapsed();
        let since = |exposure: String| {
            let since = self.0.get(&exposure).copied().unwrap_or(now);
            (exposure, since)
        };
        self.0 = find(world, look).into_iter().map(since).collect_tree();
    }

    /// Verifies a health check that began at `asked` and passed before the last observation.
    ///
    /// # Errors
    /// Returns a violation if an exposure has lasted since before `asked`.
    pub(crate) fn check_passed(&self, asked: Duration) -> Result<(), Violation> {
        let lasting = self.0.iter().find(|(_, since)| **since < asked);
        lasting.map_or(Ok(()), |(exposure, _)| {
            Err(Violation::new(format!("HEALTH-8: health passes, but {exposure}")).about(Subject::Metadata))
        })
    }
}

/// What the metadata promises for a partition.
#[derive(PartialEq)]
struct Promise<'a> {
    /// The replicas, without those that a reassignment is adding.
    assigned: Vec<i32>,
    min_in_sync: usize,
    /// The rack of each broker. Empty unless all have one.
    racks: BTreeMap<i32, &'a str>,
}

impl<'a> Promise<'a> {
    fn of(image: &'a Image, topic: &TopicImage, index: PartitionIndex) -> Option<Promise<'a>> {
        let topic = image.topic_by_id(topic.id)?;
        let partition = topic.partition(index)?;
        let mut assigned = partition.replicas.clone();
        assigned.retain(|node| !partition.adding.contains(node));
        // A topic describes one default, which is that of its partition with the fewest replicas.
        let fewest = topic.partitions.iter().map(|p| p.replicas.len() - p.adding.len()).min()?;
        let given = topic.configs.get("min.insync.replicas").and_then(|value| value.parse().ok());
        let mut min_in_sync = given.unwrap_or(image.default_min_in_sync(fewest) as usize);
        // Kafka's default for these topics is 2, which the operator of a single broker did not choose.
        if [Topic::Transactions.name(), STATE_TOPIC].contains(&topic.name.as_str())
            && image.brokers().count() == 1
        {
            min_in_sync = 1;
        }
        let racks: Option<Vec<_>> =
            image.brokers().map(|broker| Some((broker.node.0, broker.rack.as_deref()?))).collect();
        Some(Promise { assigned, min_in_sync, racks: racks.into_iter().flatten().collect_tree() })
    }

    /// How the promise is broken if only `holders` have the committed records.
    fn breach(&self, holders: &[i32]) -> Option<String> {
        if holders.len() < self.min_in_sync {
            return Some(format!(
                "is on the disks of only {holders:?}, and should be on {}",
                self.min_in_sync
            ));
        }
        let mut sizes: BTreeMap<&str, usize> = BTreeMap::new();
        for rack in self.racks.values() {
            *sizes.entry(*rack).or_default() += 1;
        }
        // The best placement takes one broker of each rack in turn, so its fullest rack has a replica from each round.
        let factor = self.assigned.len();
        let rounds = (1..=factor)
            .find(|rounds| sizes.values().map(|size| *size.min(rounds)).sum::<usize>() >= factor)?;
        let needed = self.min_in_sync.min(factor - rounds);
        let outside =
            |rack: &str| holders.iter().filter(|node| self.racks.get(*node).copied() != Some(rack)).count();
        let rack = sizes.keys().copied().find(|rack| outside(rack) < needed)?;
        Some(format!("is on the disks of {holders:?}, of which fewer than {needed} are outside {rack}"))
    }
}

/// Describes each partition that is exposed now.
fn find(world: &World, look: &ClusterView<'_>) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    let brokers =
        Vec::from_iter(look.views.iter().filter(|view| view.image.broker(view.replica.node).is_some()));
    let Some(newest) = brokers.iter().max_by_key(|view| view.replayed) else { return found };
    // A broker that is starting or stopping responds to clients, but its replicas cannot be inspected.
    let is_hidden = |node: NodeId| {
        let node = node.0 as usize;
        look.up.iter().all(|(up, ..)| *up != node) && world.is_up(&name(node))
    };
    let hidden =
        Vec::from_iter(newest.image.brokers().map(|broker| broker.node).filter(|node| is_hidden(*node)));
    for topic in newest.image.topics() {
        for (index, partition) in topic.indexed() {
            let Some(promise) = Promise::of(&newest.image, topic, index) else { continue };
            let holders = holders(look, topic, index, partition, &hidden);
            let Some(breach) = promise.breach(holders.as_ref().unwrap_or(&promise.assigned)) else {
                continue;
            };
            // Any broker may describe the topics, so a promise counts once all of them know it.
            let is_known =
                brokers.iter().all(|view| Promise::of(&view.image, topic, index).as_ref() == Some(&promise));
            if is_known {
                let epoch = partition.partition_epoch.0;
                found.insert(format!("{}-{index}, in partition epoch {epoch}, {breach}", topic.name));
            }
        }
    }
    found
}

/// The nodes that have synced all committed records of a partition. The `hidden` ones count if they are in sync. `None` if it
/// has no such record, or if its leader has committed by a change that no broker's metadata has yet.
fn holders(
    look: &ClusterView<'_>,
    topic: &TopicImage,
    index: PartitionIndex,
    partition: &PartitionImage,
    hidden: &[NodeId],
) -> Option<Vec<i32>> {
    let mut states = Vec::new();
    for (up, state) in &look.replicas {
        let node = up.0 as i32;
        if state.index == index && state.topic_id == topic.id && partition.replicas.contains(&node) {
            states.push((node, state));
        }
    }
    if states.iter().any(|(_, state)| state.partition_epoch > Some(partition.partition_epoch.0)) {
        return None;
    }
    let committed =
        states.iter().map(|(_, state)| state.high_watermark).max().filter(|end| *end > Offset(0))?;
    let synced = states.iter().filter(|(_, state)| state.kept_end >= committed).map(|(node, _)| *node);
    let trusted = hidden.iter().map(|node| node.0).filter(|node| partition.in_sync.contains(node));
    Some(synced.chain(trusted).collect())
}
