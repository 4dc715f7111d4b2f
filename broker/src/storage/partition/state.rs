//! A snapshot of a replica's state, for the simulator's checkers.

use ottla_core::{
    env::Env,
    types::{BrokerEpoch, LeaderEpoch, Offset, PartitionIndex, TopicName, Uuid},
};

use super::{Partition, replication::Role};

/// A snapshot of a replica's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaState {
    /// The topic's id.
    pub topic_id: Uuid,
    /// The topic's name.
    pub topic: TopicName,
    /// The partition's index in its topic.
    pub index: PartitionIndex,
    /// The latest leader epoch that the replica knows.
    pub epoch: LeaderEpoch,
    /// Whether the replica is the leader.
    pub leads: bool,
    /// Counts the truncations since the log was opened. One that removes committed records counts twice: when
    /// it lowers the high watermark, and when it removes them.
    pub cuts: u64,
    /// Whether the log is being truncated, or restarted at another offset.
    pub is_truncating: bool,
    /// The log start offset.
    pub log_start: Offset,
    /// The log end offset.
    pub log_end: Offset,
    /// The end offset of the completed writes, which can be read.
    pub readable_end: Offset,
    /// The end offset of the records that the replica may acknowledge. They are synced or, if the topic did
    /// not sync every write when they arrived, at least written.
    pub kept_end: Offset,
    /// The replica's high watermark.
    pub high_watermark: Offset,
    /// On a leader, the in-sync replicas together with any proposed additions.
    pub maximal_in_sync: Vec<i32>,
    /// On a leader, the replicas in its pending proposal, each with its broker epoch.
    pub proposed: Vec<(i32, BrokerEpoch)>,
    /// On a leader, the partition epoch in use. It may be older than the one in the node's replayed metadata.
    pub partition_epoch: Option<i32>,
    /// On a leader, the `min.insync.replicas` in use.
    pub min_in_sync: Option<usize>,
}

impl<E: Env> Partition<E> {
    /// Returns the partition's state as seen from outside; `None` while its log is offline.
    pub(crate) fn state(&self) -> Option<ReplicaState> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok()?;
        let leader = match &inner.role {
            Role::Leader(leader) => Some(leader),
            Role::Follower(_) | Role::Quorum { .. } => None,
        };
        let maximal_in_sync = leader.iter().flat_map(|l| l.maximal_in_sync()).map(|node| node.0).collect();
        Some(ReplicaState {
            topic_id: self.topic_id,
            topic: self.topic.clone(),
            index: self.index,
            epoch: inner.epoch,
            leads: inner.leads(),
            cuts: log.generation() + u64::from(inner.uncommits),
            is_truncating: inner.truncation.is_running(),
            log_start: log.log_start(),
            log_end: log.log_end(),
            readable_end: log.completed_end(),
            kept_end: inner.persisted_end(),
            high_watermark: inner.high_watermark,
            maximal_in_sync,
            proposed: leader.and_then(|l| l.proposal()).map(|proposal| proposal.in_sync).unwrap_or_default(),
            partition_epoch: leader.map(|l| l.partition_epoch().0),
            min_in_sync: leader.map(|l| l.min_in_sync()),
        })
    }
}
