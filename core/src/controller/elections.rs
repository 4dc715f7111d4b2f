//! Requested leader elections, and in-sync set changes proposed by partition leaders.

use super::{
    Image, Refusal, TopicImage,
    partitions::{Change, Election},
    records::{PartitionChange, Record},
    refuse,
    routing::Routing,
};
use crate::{
    errors::ErrorCode,
    planted,
    types::{BrokerEpoch, LeaderEpoch, NodeId, PartitionEpoch, PartitionIndex, Uuid},
};

/// A leader's proposal for a new in-sync set (`AlterPartition`).
#[derive(Clone, Debug)]
pub struct Proposal {
    /// The topic.
    pub topic: Uuid,
    /// The partition index.
    pub index: PartitionIndex,
    /// The sender's leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch on which the proposal is based.
    pub partition_epoch: PartitionEpoch,
    /// The proposed in-sync set: each replica with its broker epoch, -1 where that is not known.
    pub in_sync: Vec<(i32, BrokerEpoch)>,
}

/// Validates a proposal from broker `from`, with the checks in Kafka's order. Returns the record to append,
/// or `None` if nothing changes.
///
/// # Errors
/// The proposal is rejected, with the error code that Kafka uses.
pub fn propose(
    image: &Image,
    from: NodeId,
    p: &Proposal,
    unclean: bool,
) -> Result<Option<Record>, ErrorCode> {
    let topic = image.topic_by_id(p.topic).ok_or(ErrorCode::UnknownTopicId)?;
    let at = p.index.place().filter(|at| *at < topic.partitions.len());
    let at = at.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let partition = &topic.partitions[at];
    // A leader with a later epoch than this controller knows must ask another controller.
    if partition.leader_epoch < p.leader_epoch || partition.partition_epoch < p.partition_epoch {
        return Err(ErrorCode::NotController);
    }
    if p.leader_epoch < partition.leader_epoch {
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    if partition.leader != Some(from) {
        return Err(ErrorCode::InvalidRequest);
    }
    let is_stale = p.partition_epoch < partition.partition_epoch;
    planted!("controller/takes-stale-proposals": is_stale = false);
    if is_stale {
        return Err(ErrorCode::InvalidUpdateVersion);
    }
    let in_sync: Vec<i32> = p.in_sync.iter().map(|(node, _)| *node).collect();
    let mut distinct = in_sync.clone();
    distinct.sort_unstable();
    distinct.dedup();
    let is_held = in_sync.iter().all(|node| partition.has_replica(*node));
    if !is_held || !in_sync.contains(&from.0) || distinct.len() < in_sync.len() {
        return Err(ErrorCode::InvalidRequest);
    }
    // A replica cannot join the in-sync set if its broker is fenced (KIP-841), its broker epoch is stale
    // (KIP-903), or it would delay writes.
    let is_eligible = |(node, epoch): &(i32, BrokerEpoch)| {
        image.broker(NodeId(*node)).is_some_and(|b| {
            let (is_active, is_present) = (b.is_active(), *epoch == BrokerEpoch::NONE || *epoch == b.epoch);
            planted!("controller/adds-fenced": is_active = true);
            planted!("controller/adds-earlier-lives": is_present = true);
            let may_join = partition.in_sync.contains(node) || Routing::of(image, topic, at).may_join(*node);
            is_active && is_present && may_join
        })
    };
    if !p.in_sync.iter().all(is_eligible) {
        return Err(ErrorCode::IneligibleReplica);
    }
    let mut change = Change::of(image, topic, at);
    let is_change = in_sync != partition.in_sync;
    change.in_sync = in_sync;
    change.is_unclean_allowed = unclean;
    match change.decide() {
        // The new replica was left out again. Without a new partition epoch, the leader would wait for it
        // indefinitely.
        None if is_change => Err(ErrorCode::IneligibleReplica),
        record => Ok(record),
    }
}

/// Validates a proposal with [`propose`], and returns the record to append together with the result.
///
/// Rejecting a proposal for an ineligible replica increments the partition epoch. The leader stops waiting
/// for that replica, but a duplicate of the proposal may still be in flight. The new epoch makes the
/// duplicate stale, in case it arrives when the replica is eligible again.
pub fn decide(
    image: &Image,
    from: NodeId,
    p: &Proposal,
    unclean: bool,
) -> (Option<Record>, Result<(), ErrorCode>) {
    match propose(image, from, p, unclean) {
        Ok(record) => (record, Ok(())),
        Err(code @ ErrorCode::IneligibleReplica) => {
            let raise = image.partition(p.topic, p.index).map(|partition| {
                Record::PartitionChange(PartitionChange {
                    topic_id: p.topic.0.to_vec(),
                    index: p.index.0,
                    absent: partition.absent.clone(),
                    ..PartitionChange::default()
                })
            });
            planted!("controller/refusal-keeps-the-epoch": raise = None);
            (raise, Err(code))
        }
        Err(code) => (None, Err(code)),
    }
}

/// Runs a requested leader election for one partition.
///
/// # Errors
/// The partition does not exist, needs no election, or has no suitable replica.
pub fn elect(
    image: &Image,
    topic: &str,
    index: PartitionIndex,
    election: Election,
) -> Result<Record, Refusal> {
    let unknown = || "No such partition as ".to_owned() + topic + "-" + &index.to_string();
    let Some(found) = image.topic(topic) else {
        return refuse(ErrorCode::UnknownTopicOrPartition, format!("No such topic as {topic}"));
    };
    let at = index.place().filter(|at| *at < found.partitions.len());
    let Some(at) = at else { return refuse(ErrorCode::UnknownTopicOrPartition, unknown()) };
    let partition = &found.partitions[at];
    let preferred = partition.replicas.first().copied();
    let is_needed = match election {
        Election::Preferred => partition.leader.map(|l| l.0) != preferred,
        Election::Online | Election::Unclean | Election::UncleanBy(_) => partition.leader.is_none(),
    };
    if !is_needed {
        return refuse(ErrorCode::ElectionNotNeeded, "Leader election not needed for topic partition.");
    }
    let mut change = Change::of(image, found, at);
    change.election = election;
    let leads =
        |record: &Record| matches!(record, Record::PartitionChange(c) if c.leader.is_some_and(|l| 0 <= l));
    let is_preferred =
        |record: &Record| matches!(record, Record::PartitionChange(c) if c.leader == preferred);
    match (change.decide(), election) {
        (Some(record), Election::Preferred) if is_preferred(&record) => Ok(record),
        (Some(record), election) if election != Election::Preferred && leads(&record) => Ok(record),
        (_, Election::Preferred) => {
            refuse(ErrorCode::PreferredLeaderNotAvailable, "The preferred leader was not available.")
        }
        _ => refuse(ErrorCode::EligibleLeadersNotAvailable, "No eligible leaders are available."),
    }
}

/// Returns the records that move leadership back to the preferred replicas where possible.
pub fn rebalance(image: &Image) -> Vec<Record> {
    let elect = |topic: &TopicImage, index: usize| {
        let p = &topic.partitions[index];
        let preferred = *p.replicas.first()?;
        let can = p.leader.is_some_and(|l| l.0 != preferred)
            && p.in_sync.contains(&preferred)
            && image.is_active(preferred);
        let mut change = Change::of(image, topic, index);
        change.election = Election::Preferred;
        can.then(|| change.decide())?
    };
    image
        .topics()
        .flat_map(|topic| (0..topic.partitions.len()).filter_map(move |at| elect(topic, at)))
        .collect()
}
