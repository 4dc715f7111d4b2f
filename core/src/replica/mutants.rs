//! Bugs that tests inject into the partition leader's commit rule.

use super::Leader;
use crate::{
    planted,
    types::{NodeId, Offset},
};

impl Leader {
    /// Returns [`Leader::committed`], unless a test has injected a bug.
    pub fn committed_or_planted(&self, local_end: Offset) -> Option<Offset> {
        let (committed, ends) = (self.committed(local_end), || self.ends_of(self.maximal_in_sync()));
        planted!("replica/commits-with-too-few": committed = Some(ends().fold(local_end, Offset::min)));
        planted!("replica/one-copy-is-enough": committed =
            committed.map(|_| ends().max().map_or(local_end, |end| end.min(local_end))));
        planted!("replica/proposed-do-not-count": committed =
            committed.map(|_| self.ends_of(self.in_sync.iter().copied().map(NodeId)).fold(local_end, Offset::min)));
        committed
    }
}
