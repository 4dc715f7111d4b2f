//! The voter sets and leaders of the quorum, as any node has written them to its metadata log.

use std::collections::BTreeMap;

use ottla_core::{
    raft::{
        Voter, VoterSet,
        control::{Control, controls_of},
    },
    record::batch::batches,
    types::{LeaderEpoch, NodeId},
};

#[derive(Default)]
pub(super) struct Voters {
    /// Every set, committed or not. A node may act on any of them.
    sets: Vec<VoterSet>,
    leaders: BTreeMap<LeaderEpoch, NodeId>,
}

impl Voters {
    /// Records a write to a segment of the metadata log.
    pub(super) fn written(&mut self, bytes: &[u8]) {
        for (_, batch) in batches(bytes) {
            for (_, control) in controls_of(&batch).unwrap_or_default() {
                match control {
                    Control::Voters(set) => self.add(&set),
                    Control::LeaderChange { leader, .. } => {
                        self.leaders.insert(batch.leader_epoch(), leader);
                    }
                    _ => {}
                }
            }
        }
    }

    pub(super) fn add(&mut self, set: &VoterSet) {
        if !self.sets.contains(set) {
            self.sets.push(set.clone());
        }
    }

    pub(super) fn leader(&self, epoch: LeaderEpoch) -> Option<NodeId> {
        self.leaders.get(&epoch).copied()
    }

    /// Whether the voters that `counts` are a majority of some set. Anything counts before the first set is written.
    pub(super) fn is_majority(&self, counts: impl Fn(NodeId, &Voter) -> bool) -> bool {
        let has_majority =
            |set: &VoterSet| set.len() / 2 < set.iter().filter(|(node, voter)| counts(*node, voter)).count();
        self.sets.is_empty() || self.sets.iter().any(has_majority)
    }
}
