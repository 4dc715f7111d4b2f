//! Partition reassignment, which moves replicas to other nodes while the partition stays online (KIP-455).
//!
//! During a reassignment the partition has both its old and its new replicas. [`super::partitions`] completes
//! the reassignment once all new replicas are in sync.

use super::{Image, PartitionImage, Refusal, TopicImage, partitions::Change, records::Record, refuse};
use crate::{
    errors::ErrorCode,
    types::{NodeId, PartitionIndex},
};

/// A reassignment in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The nodes that hold the partition now.
    pub replicas: Vec<i32>,
    /// The replicas being added.
    pub adding: Vec<i32>,
    /// The replicas being removed.
    pub removing: Vec<i32>,
}

/// Returns the partition's reassignment, if one is in progress.
pub fn current(partition: &PartitionImage) -> Option<Move> {
    let (adding, removing) = (partition.adding.clone(), partition.removing.clone());
    let is_moving = !adding.is_empty() || !removing.is_empty();
    is_moving.then(|| Move { replicas: partition.replicas.clone(), adding, removing })
}

fn find<'a>(
    image: &'a Image,
    topic: &str,
    index: PartitionIndex,
) -> Result<(&'a TopicImage, usize), Refusal> {
    let Some(found) = image.topic(topic) else {
        return refuse(ErrorCode::UnknownTopicOrPartition, format!("Unable to find a topic named {topic}."));
    };
    match index.place().filter(|at| *at < found.partitions.len()) {
        Some(at) => Ok((found, at)),
        None => {
            refuse(ErrorCode::UnknownTopicOrPartition, format!("Unable to find partition {topic}:{index}."))
        }
    }
}

/// Reassigns a partition to `target`, or cancels its reassignment if `target` is `None`.
///
/// # Errors
/// The partition does not exist, there is no reassignment to cancel, or the resulting assignment is invalid.
pub fn reassign(
    image: &Image,
    topic: &str,
    index: PartitionIndex,
    target: Option<&[i32]>,
    may_change_factor: bool,
) -> Result<Option<Record>, Refusal> {
    let (found, at) = find(image, topic, index)?;
    let partition = &found.partitions[at];
    match target {
        Some(target) => begin(image, found, at, target, may_change_factor),
        None if current(partition).is_none() => refuse(ErrorCode::NoReassignmentInProgress, ""),
        None => cancel(image, found, at),
    }
}

/// Returns the partition's replicas, excluding those that a reassignment is adding.
fn settled(partition: &PartitionImage) -> Vec<i32> {
    partition.replicas.iter().copied().filter(|node| !partition.adding.contains(node)).collect()
}

fn begin(
    image: &Image,
    topic: &TopicImage,
    at: usize,
    target: &[i32],
    may_change_factor: bool,
) -> Result<Option<Record>, Refusal> {
    let partition = &topic.partitions[at];
    let wrong = |why: String| refuse(ErrorCode::InvalidReplicaAssignment, why);
    if target.is_empty() {
        return wrong("The manual partition assignment includes an empty replica list.".into());
    }
    let mut distinct = target.to_vec();
    distinct.sort_unstable();
    distinct.dedup();
    if distinct.len() < target.len() {
        return wrong(format!(
            "The manual partition assignment includes the broker {} more than once.",
            target.iter().find(|node| 1 < target.iter().filter(|n| n == node).count()).unwrap_or(&-1)
        ));
    }
    if let Some(node) = target.iter().find(|node| image.broker(NodeId(**node)).is_none()) {
        return wrong(format!(
            "The manual partition assignment includes broker {node}, but no such broker is registered."
        ));
    }
    let before = settled(partition);
    if !may_change_factor && before.len() != target.len() {
        return refuse(
            ErrorCode::InvalidReplicationFactor,
            format!("The replication factor is changed from {} to {}", before.len(), target.len()),
        );
    }
    let mut change = Change::of(image, topic, at);
    change.adding = target.iter().copied().filter(|node| !before.contains(node)).collect();
    change.removing = before.iter().copied().filter(|node| !target.contains(node)).collect();
    change.replicas = target.iter().chain(&change.removing).copied().collect();
    // Drop the replicas that only the previous reassignment was adding.
    move_to_new_replicas(partition, change)
}

fn cancel(image: &Image, topic: &TopicImage, at: usize) -> Result<Option<Record>, Refusal> {
    let partition = &topic.partitions[at];
    let mut change = Change::of(image, topic, at);
    change.replicas = settled(partition);
    (change.adding, change.removing) = (Vec::new(), Vec::new());
    move_to_new_replicas(partition, change)
}

/// Applies the replica set in `change`, unless that would leave too few replicas with all committed records.
fn move_to_new_replicas(
    partition: &PartitionImage,
    mut change: Change<'_>,
) -> Result<Option<Record>, Refusal> {
    let replicas = change.replicas.clone();
    let absent = partition.absent.iter().map(|absent| &absent.node);
    let complete = partition.in_sync.iter().chain(&partition.eligible).chain(absent);
    let (left, dropped): (Vec<i32>, Vec<i32>) = complete.partition(|node| replicas.contains(node));
    if !dropped.is_empty() && left.len() < change.min_in_sync() {
        let why = format!(
            "The replicas on brokers {dropped:?} would be removed, leaving fewer than min.insync.replicas \
             in sync: wait for the others to catch up, or include these brokers in the assignment."
        );
        return refuse(ErrorCode::InvalidReplicaAssignment, why);
    }
    change.in_sync.retain(|node| replicas.contains(node));
    Ok(change.decide())
}
