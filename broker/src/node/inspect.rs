//! Views of a node from outside, for simulation, tests and the operator's tools.

use std::{collections::BTreeMap, sync::Arc};

use bytes::{Bytes, BytesMut};
use ottla_core::env::net::join_address;
use ottla_core::{
    config::BrokerConfig,
    controller::Image,
    env::{Disk, Env},
    errors::ErrorCode,
    log::{Log, unsynced::cache_id},
    raft::{Membership, ReplicaKey},
    record::batch,
    types::{LeaderEpoch, NodeId, Offset, PartitionId, PartitionIndex, Uuid},
};

pub use crate::storage::partition::ReplicaState;
use crate::{
    common::StartError,
    node::{Running, survey::configured},
    storage::{
        partition::Partition,
        replicas::{Checkpoints, directory},
        sync_state::SyncState,
    },
};

/// The log of one partition after recovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveredLog {
    /// Where it starts.
    pub start: Offset,
    /// Where it ends.
    pub end: Offset,
    /// The log's batches.
    pub batches: Vec<Bytes>,
}

/// Recovers the logs of some partitions, by topic name and id, as a start does, whatever the cluster is; those that have no
/// directory are left out. What recovery cuts is cut.
///
/// # Errors
/// The directory or a log cannot be opened: the sentence of the start that would be refused, or of the log that would be
/// offline.
pub async fn recover<E: Env>(
    env: &E,
    config: &BrokerConfig,
    partitions: &[(String, PartitionId)],
) -> Result<BTreeMap<(String, PartitionIndex), RecoveredLog>, String> {
    let mut recovered = BTreeMap::new();
    for dir in configured(config).map_err(|refused| refused.to_string())? {
        recovered.append(&mut recover_dir(env, config, &dir.name, partitions).await?);
    }
    Ok(recovered)
}

async fn recover_dir<E: Env>(
    env: &E,
    config: &BrokerConfig,
    dir: &str,
    partitions: &[(String, PartitionId)],
) -> Result<BTreeMap<(String, PartitionIndex), RecoveredLog>, String> {
    let failed = |doing: &str| {
        let doing = doing.to_owned();
        move |e| StartError::disk(&doing, e).to_string()
    };
    let disk = env.open_disk(dir).map_err(failed("opening log.dirs"))?;
    let (_, believed) = SyncState::open(&disk).map_err(failed("opening the sync state"))?;
    let checkpoints = Checkpoints::read(&disk, !believed, cache_id(env, &disk), true)
        .map_err(|refused| refused.to_string())?;
    let journal = checkpoints.read_journal(&disk).map_err(failed("reading the journal"))?;
    if let Some(damage) = journal.damage() {
        return Err(damage.to_owned());
    }
    let mut recovered = BTreeMap::new();
    for (topic, id) in partitions {
        let dir = directory(topic, id.index);
        if disk.list(&dir).is_err() {
            continue;
        }
        let known = checkpoints.known(topic, id.index);
        let config = config.log_config(&BTreeMap::new());
        let opened = Log::open(disk.clone(), &dir, config, known, env.wall());
        let (mut log, mut report) = opened.map_err(|e| format!("{dir} is offline: {e}"))?;
        log.replay(journal.entries(*id), known.log_start, &mut report, env.wall())
            .await
            .map_err(failed("replaying the journal"))?;
        let set = log.sync_set().map_err(failed("opening a segment"))?;
        let dirs: Vec<&str> = set.dirs.iter().map(String::as_str).collect();
        disk.sync(&set.files, &dirs).await.map_err(failed("syncing what was recovered"))?;
        let batches = read(&log).map_err(failed("reading what was recovered"))?;
        let (start, end) = (log.log_start(), log.log_end());
        recovered.insert((topic.clone(), id.index), RecoveredLog { start, end, batches });
    }
    Ok(recovered)
}

/// All batches of a log.
fn read<D: Disk>(log: &Log<D>) -> std::io::Result<Vec<Bytes>> {
    let (mut from, mut batches) = (log.local_start(), Vec::new());
    while let Some(slice) = log.read(from, 1 << 20, true, log.log_end())? {
        let mut bytes = BytesMut::new();
        slice.read_into(&mut bytes)?;
        let bytes = bytes.freeze();
        for (at, batch) in batch::batches(&bytes) {
            from = batch.last_offset() + 1;
            batches.push(bytes.slice(at..at + batch.size().expect("it is whole")));
        }
    }
    Ok(batches)
}

/// A node's part in the quorum at one moment.
#[derive(Clone, Debug)]
pub struct QuorumView {
    /// The latest epoch that it knows.
    pub epoch: LeaderEpoch,
    /// The leader of that epoch, as far as the node knows it.
    pub leader: Option<NodeId>,
    /// The epoch in which it is the active controller, if it is.
    pub controls: Option<LeaderEpoch>,
    /// The offset below which all metadata is in the node's image.
    pub replayed: Offset,
    /// The node's image.
    pub image: Arc<Image>,
    /// The voters by the node's log.
    pub members: Arc<Membership>,
    /// Itself, with its directory.
    pub replica: ReplicaKey,
}

impl<E: Env> Running<E> {
    /// Returns the states of the replicas that are not offline.
    pub fn replicas(&self) -> Vec<ReplicaState> {
        self.broker.replicas.filter_map(|partition| partition.state())
    }

    /// Returns the state of one replica, unless the node lacks it or it is offline.
    pub fn replica(&self, topic_id: Uuid, index: PartitionIndex) -> Option<ReplicaState> {
        self.broker.replicas.find_by_id(topic_id, index)?.state()
    }

    /// Whether the cluster has no other node.
    pub fn is_alone(&self) -> bool {
        self.broker.quorum.image().brokers().count() <= 1 && self.broker.quorum.members().voters.len() <= 1
    }

    /// The advertised addresses of one listener on all brokers, this node's first.
    pub fn bootstrap(&self, listener: &str) -> Vec<String> {
        let image = self.broker.quorum.image();
        let mut brokers: Vec<_> = image.brokers().collect();
        brokers.sort_by_key(|broker| broker.node != self.broker.node);
        brokers
            .iter()
            .filter_map(|broker| broker.endpoint(listener))
            .map(|at| join_address(&at.host, at.port))
            .collect()
    }

    /// The broker epoch that it is registered in.
    pub fn broker_epoch(&self) -> i64 {
        self.broker.channel.epoch().0
    }

    /// Returns the node's part in the quorum.
    pub fn quorum(&self) -> QuorumView {
        let (epoch, leader) = self.broker.quorum.leader();
        let (replayed, image) = self.broker.quorum.replayed();
        let (controls, members) = (self.broker.quorum.controller.epoch(), self.broker.quorum.members());
        let replica = self.broker.quorum.replica();
        QuorumView { epoch, leader, controls, replayed, image, members, replica }
    }

    /// Returns the latest epoch of the quorum that the node knows, and its vote in that epoch.
    pub fn vote(&self) -> (LeaderEpoch, Option<NodeId>) {
        self.broker.quorum.epoch_and_vote()
    }

    /// Returns the first offset on a replica's disk. It is the log start offset unless earlier records are only in the object store.
    pub fn local_start(&self, topic_id: Uuid, index: PartitionIndex) -> Option<Offset> {
        self.broker.replicas.find_by_id(topic_id, index).map(|partition| partition.local_start())
    }

    /// Shows `visit` the batches of a replica between two offsets that lie there.
    ///
    /// # Errors
    /// The replica is offline, or lacks them.
    pub fn read_replica(
        &self,
        topic_id: Uuid,
        index: PartitionIndex,
        from: Offset,
        to: Offset,
        visit: impl FnMut(&Bytes),
    ) -> Result<(), ErrorCode> {
        let partition = self.broker.replicas.find_by_id(topic_id, index);
        let partition: Arc<Partition<E>> = partition.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        partition.read_between(from, to, visit)
    }
}
