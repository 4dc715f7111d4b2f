//! Bugs that tests inject into the quorum's commit and majority rules.

use super::Raft;
use crate::{planted, types::Offset};

impl Raft {
    /// Returns `committed`, unless a test has injected a bug.
    pub(super) fn or_injected(&self, committed: Option<Offset>, start: Offset) -> Option<Offset> {
        planted!("raft/commits-alone": committed = self.durable_on(1).filter(|end| start < *end));
        planted!("raft/commits-earlier-epochs": committed = self.durable_on(self.needed()));
        committed
    }

    /// Returns `needed`, unless a test has injected a bug.
    pub(super) fn needed_or_injected(&self, needed: usize) -> usize {
        planted!("raft/needs-no-majority": needed = if self.members.is_formed { (needed - 1).max(1) } else { needed });
        needed
    }
}
