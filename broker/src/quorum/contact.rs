//! Tracks whether this node's metadata is recent. A node that was paused or partitioned must not delete
//! records based on settings that have since changed.

use std::{collections::BTreeSet, ops::Range, time::Duration};

use ottla_core::{
    collect::CollectTree,
    env::Env,
    types::{Mono, NodeId},
};

use super::{Quorum, follow::WAIT_MAX};

/// The silence after which contact with the quorum is in doubt: three long polls.
const SILENCE_MAX: Duration = WAIT_MAX.saturating_mul(3);

impl<E: Env> Quorum<E> {
    /// The longest gap between messages for which a leader and a follower still count as in contact.
    fn contact_gap_max(&self) -> Duration {
        self.settings.timing.fetch_timeout + WAIT_MAX
    }

    /// The maximum staleness of the metadata on a node where it [is recent](Quorum::is_recent).
    pub(crate) fn staleness_max(&self) -> Duration {
        4 * self.contact_gap_max()
    }

    /// Records a response from the leader, or a fetch from a voter.
    pub(super) fn note_contact(&self) {
        let now = self.env.now();
        let mut state = self.state.lock();
        state.contact.last_at = now;
        let recent = &mut state.contact.recent;
        let start = match &*recent {
            // The first contact needs no delay, because a starting node catches up before it serves.
            None => now,
            Some(Range { start, end }) if now < *end => *start,
            // The first messages after a pause may be old ones from a socket buffer. Wait long enough for a
            // deposed leader to step down.
            Some(_) => now + 3 * self.contact_gap_max(),
        };
        *recent = Some(start..now + self.contact_gap_max());
    }

    /// Returns the time from which this node counts as cut off from the quorum, unless it hears from it again.
    pub(crate) fn contact_ends(&self) -> Mono {
        if self.controller.is_active() && self.members().voters.len() == 1 {
            return Mono::NEVER;
        }
        let last_at = self.state.lock().contact.last_at;
        last_at + SILENCE_MAX
    }

    /// Records the time of contact with the quorum leader. A leader also calls this when it steps down.
    pub(super) fn record_leader_contact(&self) {
        self.state.lock().contact.heard_at = Some(self.env.now());
    }

    /// Returns the time since this node last heard from a leader or was the leader, or `None` if neither has
    /// happened.
    pub(crate) fn time_since_leader_contact(&self) -> Option<Duration> {
        self.state.lock().contact.heard_at.map(|at| self.env.now().since(at))
    }

    /// Returns the brokers that may have stopped. For the leader, those have missed a fetch. For a node that does not hear from a
    /// leader, it may be any.
    pub(crate) fn unheard_brokers(&self) -> BTreeSet<NodeId> {
        let is_recent = |ago: Duration| ago < 2 * WAIT_MAX;
        let leads = self.leader().1 == Some(self.node);
        if !leads && self.time_since_leader_contact().is_none_or(is_recent) {
            return BTreeSet::new();
        }
        let image = self.image();
        let mut unheard: BTreeSet<NodeId> = image.brokers().map(|broker| broker.node).collect_tree();
        let (voters, observers) = self.progress();
        for heard in voters.iter().chain(&observers).filter(|one| one.fetched_ago.is_some_and(is_recent)) {
            unheard.remove(&heard.replica.node);
        }
        unheard
    }

    /// Returns why this node cannot take over from another yet: its metadata is stale, or it should be a
    /// voter and is not.
    pub(crate) fn why_behind(&self) -> Option<String> {
        let members = self.members();
        let has_vote = members.voters.has(self.replica()) && members.at.is_none_or(|at| at < self.ends().1);
        if !self.has_caught_up() || !self.is_recent() {
            Some("the metadata is not up to date".to_owned())
        } else if self.settings.joins && !has_vote {
            Some("waiting to become a voter".to_owned())
        } else {
            self.lost_vote().or_else(|| self.missing_vote())
        }
    }

    /// Whether this node has applied all metadata that was committed more than a few seconds ago.
    pub(crate) fn is_recent(&self) -> bool {
        let decides_alone = self.controller.is_active() && self.members().voters.len() == 1;
        let recent = self.state.lock().contact.recent.clone();
        decides_alone
            || recent.is_some_and(|recent| recent.contains(&self.env.now()))
                && self.ends().1 <= self.applied()
    }
}
