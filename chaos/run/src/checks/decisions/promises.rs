//! Checks that a node honours its vote and its proposals, also after a restart or after it has reopened a log: RAFT-11 and REPL-11.

use std::collections::BTreeMap;

use ottla_broker::inspect::{QuorumView, ReplicaState};
use ottla_chaos_check::{Subject, Violation};
use ottla_core::types::{PartitionId, PartitionIndex};
use ottla_net::messages::generated::alter_partition::AlterPartitionRequest;

use super::evidence::{Evidence, name_of};
use crate::{cluster::view::Up, common::settings::METADATA_LOG};

/// An in-sync set that a leader has sent to the controller.
struct Proposal {
    leader_epoch: i32,
    partition_epoch: i32,
    in_sync: Vec<i32>,
}

#[derive(Default)]
pub(super) struct Promises {
    /// The last incarnation of each node whose vote was compared with its device.
    started: BTreeMap<usize, u64>,
    /// The proposals that have had no response, by leader.
    proposals: BTreeMap<usize, BTreeMap<PartitionId, Proposal>>,
}

impl Promises {
    pub(super) fn proposed(&mut self, node: usize, request: &AlterPartitionRequest) {
        for topic in &request.topics {
            for sent in &topic.partitions {
                let id = PartitionId { topic: topic.topic_id, index: PartitionIndex(sent.partition_index) };
                let in_sync = sent.new_isr_with_epochs.iter().map(|replica| replica.broker_id).collect();
                let proposal = Proposal {
                    leader_epoch: sent.leader_epoch,
                    partition_epoch: sent.partition_epoch,
                    in_sync,
                };
                self.proposals.entry(node).or_default().insert(id, proposal);
            }
        }
    }

    /// Records a response to a node's proposals, which may refuse them.
    pub(super) fn on_response(&mut self, node: usize) {
        self.proposals.remove(&node);
    }

    /// Checks a node that serves. When it is first seen, it must know the vote that its device has.
    pub(super) fn check_node(
        &mut self,
        evidence: &Evidence<'_>,
        up: &Up<'_>,
        view: &QuorumView,
    ) -> Result<(), Violation> {
        let &(node, incarnation, running) = up;
        let is_new = self.started.insert(node, incarnation) != Some(incarnation);
        // The controller's own node gets its responses without a message.
        if is_new || view.leader == Some(view.replica.node) {
            self.on_response(node);
        }
        if !is_new || evidence.excuses.disks.is_damaged(node, METADATA_LOG) {
            return Ok(());
        }
        let (epoch, vote) = running.vote();
        match evidence.stored_vote(node) {
            Some(stored)
                if epoch < stored.epoch
                    || epoch == stored.epoch && stored.voted_for.is_some() && stored.voted_for != vote =>
            {
                Err(Violation::new(format!(
                    "RAFT-11: node {node} has started with the vote {vote:?} in epoch {epoch}, and its device has {stored:?}"
                )).node(node).about(Subject::Quorum))
            }
            _ => Ok(()),
        }
    }

    /// Checks a leader. The controller may accept its proposal at any time.
    pub(super) fn check_leader(&self, node: usize, state: &ReplicaState) -> Result<(), Violation> {
        let id = PartitionId { topic: state.topic_id, index: state.index };
        let pending = self.proposals.get(&node).and_then(|own| own.get(&id)).filter(|sent| {
            sent.leader_epoch == state.epoch.0 && Some(sent.partition_epoch) == state.partition_epoch
        });
        match pending
            .and_then(|sent| sent.in_sync.iter().find(|replica| !state.maximal_in_sync.contains(replica)))
        {
            Some(missed) => Err(Violation::new(format!(
                "REPL-11: node {node} has proposed b{missed} as in sync for {}, has had no response, and commits without that replica",
                name_of(state)
            )).node(node).partition(name_of(state))),
            None => Ok(()),
        }
    }
}
