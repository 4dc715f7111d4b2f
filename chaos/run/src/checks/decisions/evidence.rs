//! What a check can consult at the moment of a decision: devices, earlier writes, and the state of running nodes.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use ottla_broker::{
    Running,
    inspect::{QuorumView, ReplicaState},
};
use ottla_core::{
    controller::{Image, records::QuorumState},
    raft::ElectionState,
    types::{PartitionId, PartitionIndex, Uuid},
};
use ottla_sim::{SimEnv, World, durability::Durability};
use parking_lot::Mutex;

use crate::{
    checks::{
        scope::Scope,
        writes::{Chain, Writes, Written},
    },
    common::{hosts::name, settings::METADATA_LOG},
    excuses::Excuses,
};

/// The brokers by node id. The references are weak because the world owns its observer, and each broker refers to the world.
#[derive(Default)]
pub(crate) struct Brokers(Vec<Weak<Mutex<Option<Running<SimEnv>>>>>);

impl Brokers {
    pub(crate) fn new<'a>(served: impl Iterator<Item = &'a Arc<Mutex<Option<Running<SimEnv>>>>>) -> Brokers {
        Brokers(served.map(Arc::downgrade).collect())
    }

    /// Inspects a node, if it is serving.
    pub(crate) fn with<T>(&self, node: usize, inspect_node: impl FnOnce(&Running<SimEnv>) -> T) -> Option<T> {
        let served = self.0.get(node)?.upgrade()?;
        let running = served.try_lock()?;
        running.as_ref().map(inspect_node)
    }
}

pub(super) struct Evidence<'a> {
    pub(super) world: &'a World,
    pub(super) now: Duration,
    pub(super) writes: &'a Writes,
    pub(super) excuses: &'a Excuses,
    pub(super) scope: &'a Scope,
    pub(super) brokers: &'a Brokers,
    /// The newest committed metadata at the last periodic check.
    pub(super) image: &'a Image,
}

/// The name of a replica's partition, which is also that of its directory.
pub(super) fn name_of(state: &ReplicaState) -> String {
    format!("{}-{}", state.topic, state.index)
}

impl Evidence<'_> {
    pub(super) fn serves(&self, node: usize) -> bool {
        self.brokers.with(node, |_| ()).is_some()
    }

    pub(super) fn quorum(&self, node: usize) -> Option<QuorumView> {
        self.brokers.with(node, Running::quorum)
    }

    /// The state of a replica whose topic is checked. The node's current task must not hold that replica's lock.
    pub(super) fn replica(&self, node: usize, id: PartitionId) -> Option<ReplicaState> {
        let state = self.brokers.with(node, |running| running.replica(id.topic, id.index))??;
        self.scope.is_checked(state.topic.as_str()).then_some(state)
    }

    /// The state of a replica whose topic is checked, if the replica is the leader.
    pub(super) fn leader(&self, node: usize, id: PartitionId) -> Option<ReplicaState> {
        self.replica(node, id).filter(|state| state.leads)
    }

    /// Identifies a partition of a message, which has either its topic's id or its name.
    pub(super) fn partition(&self, topic: Uuid, name: &str, index: i32) -> Option<PartitionId> {
        let topic = if topic == Uuid::ZERO { self.image.topic(name)?.id } else { topic };
        Some(PartitionId { topic, index: PartitionIndex(index) })
    }

    /// The epoch and vote that a node's device has.
    pub(super) fn stored_vote(&self, node: usize) -> Option<ElectionState> {
        QuorumState::from_file(
            &self.world.durable_file(&name(node), &format!("{METADATA_LOG}/quorum-state"))?,
        )
    }

    /// Whether a power loss could remove a batch from a node's disk.
    pub(super) fn is_volatile(&self, chain: &Chain, written: &Written) -> bool {
        chain.journaled < written.end()
            && match written.durability(self.world) {
                Durability::Durable | Durability::Replaced => false,
                Durability::Unsynced => {
                    !self.writes.journals.has(self.world, &written.place.disk, &written.bytes)
                }
                Durability::Unnamed => true,
            }
    }
}
