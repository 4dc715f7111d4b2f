//! Wrong rules for what is committed, which tests plant.

use super::Leader;
use crate::{
    planted,
    types::{NodeId, Offset},
};

impl Leader {
    /// [`Leader::committed`], unless a bug is planted in its place.
    pub fn committed_or_planted(&self, kept: Offset) -> Option<Offset> {
        let (committed, ends) = (self.committed(kept), || self.ends_of(self.maximal_in_sync()));
        planted!("replica/commits-with-too-few": committed = Some(ends().fold(kept, Offset::min)));
        planted!("replica/one-copy-is-enough": committed =
            committed.map(|_| ends().max().map_or(kept, |end| end.min(kept))));
        planted!("replica/proposed-do-not-count": committed =
            committed.map(|_| self.ends_of(self.in_sync.iter().copied().map(NodeId)).fold(kept, Offset::min)));
        committed
    }
}
