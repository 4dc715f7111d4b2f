//! The Raft leader's duties: tracking the voters' progress, checking the quorum and advancing the high
//! watermark.

use super::{Effect, Progress, Raft, ReplicaKey, Role, majority};
use crate::{
    invariant, planted,
    situations::{Situation, reached},
    types::{LeaderEpoch, Mono, NodeId, Offset},
};

impl Raft {
    pub(super) fn fetched(
        &mut self,
        now: Mono,
        voter: ReplicaKey,
        epoch: LeaderEpoch,
        end: Offset,
        effects: &mut Vec<Effect>,
    ) {
        let is_voter = self.members.voters.has(voter);
        let Role::Leader { voters, .. } = &mut self.role else { return };
        if epoch != self.state.epoch || !is_voter {
            return;
        }
        // Ignore replicas that are not voters. A voter with a new directory has lost its earlier progress.
        let Some(progress) = voters.get_mut(&voter.node) else { return };
        let is_same = progress.directory == voter.directory;
        let end = if is_same { end.max(progress.end) } else { end };
        *progress = Progress { directory: voter.directory, end, heard_at: now, has_fetched: true };
        self.deadline = self.quorum_deadline();
        self.commit(effects);
    }

    /// Returns when the leader loses its quorum unless more fetches arrive. It needs recent contact with a
    /// majority, counting itself if it is a voter.
    pub(super) fn quorum_deadline(&self) -> Mono {
        let Role::Leader { voters, .. } = &self.role else { return Mono::NEVER };
        let needed = majority(self.members.voters.len()) - usize::from(self.is_voter());
        if needed == 0 {
            return Mono::NEVER;
        }
        let mut heard: Vec<Mono> = voters.values().map(|progress| progress.heard_at).collect();
        heard.sort_unstable_by(|a, b| b.cmp(a));
        heard.get(needed - 1).map_or(Mono::NEVER, |at| *at + self.timing.check_quorum())
    }

    pub(super) fn check_quorum(&mut self, now: Mono, random: u64, effects: &mut Vec<Effect>) {
        self.deadline = self.quorum_deadline();
        if self.deadline <= now {
            planted!("raft/checks-no-quorum", self.deadline = now + self.timing.check_quorum(); return;);
            reached(Situation::QuorumLost);
            self.detach(now, random, effects);
        }
    }

    pub(super) fn resign(&mut self, now: Mono, effects: &mut Vec<Effect>) {
        let Role::Leader { voters, .. } = &self.role else { return };
        let mut successors: Vec<(Offset, NodeId)> = voters.iter().map(|(id, p)| (p.end, *id)).collect();
        successors.sort_unstable_by(|a, b| b.cmp(a));
        let successors = successors.into_iter().map(|(_, id)| id).collect();
        effects.push(Effect::EndEpoch(self.state.epoch, successors));
        self.detach(now, u64::MAX, effects);
    }

    /// Commits the entries that are durable on a majority of voters, once they include one from the leader's
    /// own epoch. Until the quorum is formed, all voters are required.
    pub(super) fn commit(&mut self, effects: &mut Vec<Effect>) {
        let Role::Leader { epoch_start: Some(start), .. } = self.role else { return };
        let committed = self.durable_on(self.needed()).filter(|end| start < *end);
        if let Some(end) = self.or_injected(committed, start) {
            invariant!(
                start < end && majority(self.members.voters.len()) <= self.holders_of(end),
                "RAFT-14: offset {end} is committed on {} voters, in an epoch that began at {start}",
                self.holders_of(end)
            );
            self.advance(end.min(self.log.offset), effects);
        }
    }

    /// Counts the voters on which the log is durable up to `end`.
    fn holders_of(&self, end: Offset) -> usize {
        let Role::Leader { voters, .. } = &self.role else { return 0 };
        let others =
            self.others().filter(|other| voters.get(&other.node).is_some_and(|known| end <= known.end));
        others.count() + usize::from(self.is_voter() && end <= self.durable)
    }

    /// Returns the offset up to which the log is durable on at least `count` voters.
    pub(super) fn durable_on(&self, count: usize) -> Option<Offset> {
        let Role::Leader { voters, .. } = &self.role else { return None };
        let own = self.is_voter().then_some(self.durable);
        let mut ends: Vec<Offset> = voters.values().map(|progress| progress.end).chain(own).collect();
        ends.sort_unstable_by(|a, b| b.cmp(a));
        ends.get(count - 1).copied()
    }

    pub(super) fn advance(&mut self, high_watermark: Offset, effects: &mut Vec<Effect>) {
        if self.high_watermark < high_watermark {
            self.high_watermark = high_watermark;
            self.backoff = std::time::Duration::ZERO;
            effects.push(Effect::Commit(high_watermark));
        }
    }
}
