//! Checks each vote and each election of the quorum when it is announced: RAFT-10 to RAFT-13.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_chaos_check::{Subject, Violation};
use ottla_core::{collect::CollectTree, record::batch::batches, types::NodeId};
use ottla_net::messages::generated::{
    begin_quorum_epoch::BeginQuorumEpochRequest,
    vote::{VoteRequest, VoteResponse},
};

use super::{evidence::Evidence, voters::Voters};
use crate::common::{hosts::name, settings::METADATA_LOG};

#[derive(Default)]
pub(super) struct Votes {
    /// The last epoch and the end of a voter's log when a request for its vote was sent, by voter and time.
    log_ends: BTreeMap<(usize, Duration), (i32, i64)>,
    /// The candidate of each voter and epoch, with the number of disks that the run had lost by then.
    given: BTreeMap<(usize, i32), (i32, u64)>,
    /// The epoch, candidate and voter of every vote.
    granted: BTreeSet<(i32, i32, i32)>,
}

/// The last epoch and the end offset of the metadata in a node's files.
fn log_end(evidence: &Evidence<'_>, node: usize) -> Option<(i32, i64)> {
    let (world, node) = (evidence.world, name(node));
    let is_segment = |path: &str| path.starts_with(METADATA_LOG) && path.ends_with(".log");
    let (path, _) = world.files(&node).into_iter().rfind(|(path, size)| is_segment(path) && 0 < *size)?;
    let bytes = world.read_file(&node, &path)?;
    let (_, last) = batches(&bytes).take_while(|(_, batch)| batch.is_intact()).last()?;
    Some((last.leader_epoch().0, last.last_offset().0 + 1))
}

impl Votes {
    /// Checks a request of the node `from` for the vote of `to`. The candidate has voted for itself.
    pub(super) fn on_request(
        &mut self,
        evidence: &Evidence<'_>,
        from: usize,
        to: usize,
        request: &VoteRequest,
    ) -> Result<(), Violation> {
        let ballot = request.topics.first().and_then(|topic| topic.partitions.first());
        let Some(ballot) = ballot.filter(|ballot| !ballot.pre_vote) else { return Ok(()) };
        self.log_ends.extend(log_end(evidence, to).map(|end| ((to, evidence.now), end)));
        self.cast(evidence, from, ballot.replica_epoch, ballot.replica_id)
    }

    /// Checks a voter's response to a request that was sent at the time `requested_at`.
    pub(super) fn on_response(
        &mut self,
        evidence: &Evidence<'_>,
        voter: usize,
        requested_at: Duration,
        request: &VoteRequest,
        response: &VoteResponse,
    ) -> Result<(), Violation> {
        let ballot = request.topics.first().and_then(|topic| topic.partitions.first());
        let vote = response.topics.first().and_then(|topic| topic.partitions.first());
        let Some((ballot, vote)) =
            ballot.zip(vote).filter(|(ballot, vote)| !ballot.pre_vote && vote.vote_granted)
        else {
            return Ok(());
        };
        // The response may belong to another request of the same candidate, so the epoch is taken from the
        // response.
        let (candidate, epoch) = (ballot.replica_id, vote.leader_epoch);
        self.cast(evidence, voter, epoch, candidate)?;
        let is_unchanged =
            evidence.writes.chain(METADATA_LOG, voter).is_some_and(|chain| chain.truncated_at < requested_at);
        let theirs = (ballot.last_offset_epoch, ballot.last_offset);
        match self.log_ends.get(&(voter, requested_at)) {
            Some(own)
                if theirs < *own
                    && epoch == ballot.replica_epoch
                    && is_unchanged
                    && !evidence.excuses.disks.is_damaged(voter, METADATA_LOG) =>
            {
                Err(Violation::new(format!(
                    "RAFT-12: node {voter} votes for b{candidate} in epoch {epoch}, whose log ends at offset {} of epoch {}, although its own ends at offset {} of epoch {}",
                    theirs.1, theirs.0, own.1, own.0
                )).node(voter).about(Subject::Quorum))
            }
            _ => Ok(()),
        }
    }

    fn cast(
        &mut self,
        evidence: &Evidence<'_>,
        voter: usize,
        epoch: i32,
        candidate: i32,
    ) -> Result<(), Violation> {
        self.granted.insert((epoch, candidate, voter as i32));
        let disk_losses = evidence.world.counts().disk_losses;
        if let Some((other, losses)) = self.given.insert((voter, epoch), (candidate, disk_losses))
            && other != candidate
            && losses == disk_losses
        {
            return Err(Violation::new(format!(
                "RAFT-11: node {voter} votes for b{other} and for b{candidate} in epoch {epoch}"
            ))
            .node(voter)
            .about(Subject::Quorum));
        }
        let stored = evidence.stored_vote(voter);
        let is_durable = stored.is_some_and(|stored| {
            epoch < stored.epoch.0 || epoch == stored.epoch.0 && stored.voted_for == Some(NodeId(candidate))
        });
        if is_durable || evidence.excuses.disks.is_damaged(voter, METADATA_LOG) {
            return Ok(());
        }
        Err(Violation::new(format!(
            "RAFT-10: node {voter} votes for b{candidate} in epoch {epoch}, while its device has {stored:?}"
        ))
        .node(voter)
        .about(Subject::Quorum))
    }

    /// Checks a node's announcement that it leads.
    pub(super) fn announced(
        &self,
        voters: &Voters,
        request: &BeginQuorumEpochRequest,
    ) -> Result<(), Violation> {
        let Some(announcement) = request.topics.first().and_then(|topic| topic.partitions.first()) else {
            return Ok(());
        };
        let (leader, epoch) = (announcement.leader_id, announcement.leader_epoch);
        let granted = self.granted.range((epoch, leader, 0)..=(epoch, leader, i32::MAX));
        let granted: BTreeSet<i32> = granted.map(|(.., voter)| *voter).chain([leader]).collect_tree();
        if voters.is_majority(|node, _| granted.contains(&node.0)) {
            return Ok(());
        }
        Err(Violation::new(format!(
            "RAFT-13: node {leader} leads the quorum in epoch {epoch} with only the votes of {granted:?}"
        ))
        .node(leader)
        .about(Subject::Quorum))
    }
}
