//! Copies that lack acknowledged records: the metadata of the directories says which copies had everything.

use std::collections::BTreeSet;

use ottla_core::{
    controller::{Image, PartitionImage, records::AbsentDirectory, restore::Copies},
    raft::LogEnd,
    types::{BrokerEpoch, NodeId, PartitionId, PartitionIndex, Timestamp},
};

use super::NAMED_MAX;
use crate::common::StartError;

/// The metadata of one directory, as of the moment at which the directory was copied.
pub(super) struct Seen {
    pub(super) node: i32,
    /// The broker epoch that the directory was served in last.
    pub(super) epoch: BrokerEpoch,
    pub(super) end: LogEnd,
    /// The time of the last record.
    pub(super) last: Timestamp,
    pub(super) image: Image,
}

impl Seen {
    /// Whether a node had every acknowledged record of a partition at that moment.
    fn trusts(&self, node: i32, place: PartitionId) -> bool {
        self.image.partition(place.topic, place.index).is_some_and(|p| has_everything(p, node))
    }
}

fn has_everything(partition: &PartitionImage, node: i32) -> bool {
    partition.in_sync.contains(&node) || partition.eligible.contains(&node)
}

/// Refuses to begin with copies that lack acknowledged records, unless the operator accepts that; returns what an operator is
/// told otherwise.
///
/// A copy has everything if its node was in sync by the newest metadata, and by the metadata that was copied with it. If a
/// partition moved while the directories were copied, one after the other, the copy of its earlier holder has everything that
/// was acknowledged before the first directory was copied. The directory of the new holder tells who that was.
///
/// A directory is an old backup if its broker was started again since and has served: nothing tells what it has acknowledged
/// then.
///
/// # Errors
/// No directory has such a copy of some partition.
pub(super) fn check(
    newest: &Image,
    copies: &Copies,
    seen: &[Seen],
    accepts_loss: bool,
) -> Result<Option<String>, StartError> {
    let (mut names, mut elsewhere, mut old) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    let is_old = |own: &Seen| {
        let served = newest.broker(NodeId(own.node)).map(|broker| broker.active_epoch);
        own.epoch != BrokerEpoch::NONE && Some(own.epoch) < served
    };
    for topic in newest.topics() {
        for (index, partition) in topic.partitions.iter().enumerate() {
            let place = PartitionId { topic: topic.id, index: PartitionIndex(index as i32) };
            let Some(held) = copies.get(&place).filter(|held| !held.is_empty()) else { continue };
            let of = |node: i32| seen.iter().find(|seen| seen.node == node);
            let is_whole = |node: &i32| {
                let Some(own) = of(*node) else { return has_everything(partition, *node) };
                let is_back =
                    |absent: &AbsentDirectory| absent.node == *node && absent.was_served_in(own.epoch);
                has_everything(partition, *node) && own.trusts(*node, place) && !is_old(own)
                    || partition.absent.iter().any(is_back)
            };
            let holders: Vec<i32> =
                partition.replicas.iter().copied().filter(|node| has_everything(partition, *node)).collect();
            let has_moved = |node: &i32| {
                let told = holders.iter().filter(|holder| *holder != node).filter_map(|holder| of(*holder));
                let own = of(*node).map(|own| own.end);
                told.into_iter().any(|seen| Some(seen.end) <= own && seen.trusts(*node, place))
            };
            if !held.keys().any(|node| is_whole(node) || has_moved(node)) {
                names.push(format!("{}-{index}", topic.name));
                old.extend(holders.iter().filter(|node| of(**node).is_some_and(is_old)));
                elsewhere.extend(holders.into_iter().filter(|node| of(*node).is_none()));
            }
        }
    }
    if names.is_empty() {
        return Ok(None);
    }
    let more = if names.len() <= NAMED_MAX { "" } else { ", …" };
    let named =
        format!("{} partitions ({}{more})", names.len(), names[..names.len().min(NAMED_MAX)].join(", "));
    if accepts_loss {
        return Ok(Some(format!(
            "{named} may lack acknowledged records: no directory has an in-sync replica"
        )));
    }
    let list = |nodes: BTreeSet<i32>| nodes.iter().map(i32::to_string).collect::<Vec<_>>().join(", ");
    let way_out = if !elsewhere.is_empty() {
        format!("Specify the directories of nodes {} too, which were in sync", list(elsewhere))
    } else if !old.is_empty() {
        format!("Take later backups of nodes {}: they have run since these were made", list(old))
    } else {
        "They may have been reassigned while the nodes were copied: take another backup".to_owned()
    };
    Err(StartError::Refused(format!(
        "{named} would lack acknowledged records: no directory here has an in-sync replica. {way_out}, or \
         accept the loss with --accept-loss"
    )))
}
