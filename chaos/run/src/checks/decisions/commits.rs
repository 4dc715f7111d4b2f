//! Checks each high watermark of the metadata log when a leader first reveals it: RAFT-14.

use std::collections::BTreeMap;

use ottla_chaos_check::{Subject, Violation};
use ottla_core::{
    raft::Voter,
    types::{NodeId, Uuid},
};
use ottla_net::messages::generated::fetch::request::FetchPartition;

use super::{evidence::Evidence, voters::Voters};
use crate::common::settings::METADATA_LOG;

#[derive(Default)]
pub(super) struct Commits {
    /// The highest fetch offset that follows a record of the leader's own epoch, by that epoch, node and
    /// directory.
    confirmed: BTreeMap<(i32, i32, Uuid), i64>,
    /// The highest high watermark that any leader has sent.
    revealed: i64,
}

impl Commits {
    pub(super) fn fetched(&mut self, follower: i32, fetch: &FetchPartition) {
        if fetch.last_fetched_epoch == fetch.current_leader_epoch {
            let key = (fetch.current_leader_epoch, follower, fetch.replica_directory_id);
            let end = self.confirmed.entry(key).or_default();
            *end = fetch.fetch_offset.max(*end);
        }
    }

    /// Checks the high watermark of a fetch response. If no node has sent such a high one before, this leader cannot have
    /// learned it from another, so it has committed that offset itself.
    pub(super) fn reveal(
        &mut self,
        evidence: &Evidence<'_>,
        voters: &Voters,
        leader: usize,
        end: i64,
    ) -> Result<(), Violation> {
        if end <= self.revealed {
            return Ok(());
        }
        self.revealed = end;
        let Some(chain) = evidence.writes.chain(METADATA_LOG, leader) else { return Ok(()) };
        let Some(last) = chain.covering(end - 1) else { return Ok(()) };
        let (own, epoch) = (NodeId(leader as i32), last.batch().leader_epoch());
        let what = format_args!(
            "RAFT-14: node {leader} has committed the metadata up to offset {end} of epoch {epoch}"
        );
        let wrong = |text: String| {
            Violation::new(text).node(leader).partition(METADATA_LOG).offset(end - 1).about(Subject::Quorum)
        };
        if let Some(author) = voters.leader(epoch).filter(|author| *author != own) {
            return Err(wrong(format!(
                "{what}, which is that of b{author}, without a later record of its own"
            )));
        }
        let has_own =
            evidence.excuses.disks.is_damaged(leader, METADATA_LOG) || !evidence.is_volatile(chain, last);
        let confirmed: Vec<(i32, Uuid)> = self
            .confirmed
            .range((epoch.0, 0, Uuid::ZERO)..(epoch.0 + 1, 0, Uuid::ZERO))
            .filter(|(_, confirmed)| end <= **confirmed)
            .map(|((_, node, directory), _)| (*node, *directory))
            .collect();
        let has = |node: NodeId, voter: &Voter| {
            let is_voter = |(id, directory): &(i32, Uuid)| {
                *id == node.0 && [Uuid::ZERO, *directory].contains(&voter.directory)
            };
            if node == own { has_own } else { confirmed.iter().any(is_voter) }
        };
        if voters.is_majority(has) {
            return Ok(());
        }
        let nodes: Vec<i32> = confirmed.iter().map(|(node, _)| *node).collect();
        let device = if has_own { "has" } else { "lacks" };
        Err(wrong(format!(
            "{what}, which only the nodes {nodes:?} have confirmed, and which its own device {device}"
        )))
    }
}
