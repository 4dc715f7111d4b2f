//! Whether this node's metadata is recent. A node that was paused or cut off must remove no records by settings that were
//! changed meanwhile.

use std::{ops::Range, time::Duration};

use ottla_core::env::Env;

use super::{Quorum, follow::WAIT_MAX};

impl<E: Env> Quorum<E> {
    /// The longest silence between a leader and a follower that is no break.
    fn silence_max(&self) -> Duration {
        self.settings.timing.fetch_timeout + WAIT_MAX
    }

    /// How far the metadata of a node may be behind although it [is recent](Quorum::is_recent).
    pub(crate) fn staleness_max(&self) -> Duration {
        4 * self.silence_max()
    }

    /// Notes an answer of the leader, or a fetch of a voter.
    pub(super) fn note_contact(&self) {
        let (recent, now) = (&mut self.state.lock().contact.recent, self.env.now());
        let start = match &*recent {
            // A start catches up before it serves.
            None => now,
            Some(Range { start, end }) if now < *end => *start,
            // The first messages after a pause may have waited in a socket. A deposed leader steps down within this time.
            Some(_) => now + 3 * self.silence_max(),
        };
        *recent = Some(start..now + self.silence_max());
    }

    /// Why this node cannot stand in for another yet: its metadata is old, or it lacks a vote that it should have.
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

    /// Whether this node has applied what was committed until some seconds ago.
    pub(crate) fn is_recent(&self) -> bool {
        let decides_alone = self.is_active() && self.members().voters.len() == 1;
        let recent = self.state.lock().contact.recent.clone();
        decides_alone
            || recent.is_some_and(|recent| recent.contains(&self.env.now()))
                && self.ends().1 <= self.applied()
    }
}
