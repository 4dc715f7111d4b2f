//! Which members of a streams group may commit and fetch offsets.

use super::stored::Stored;
use crate::{
    errors::ErrorCode,
    group::messages::{Commit, Identity},
};

impl Stored {
    /// Checks a commit. A member with an earlier epoch may commit for the tasks that it has owned since that
    /// epoch (KIP-1251).
    ///
    /// # Errors
    /// The error code, which applies to all partitions of the commit.
    pub fn may_commit(&self, commit: &Commit) -> Result<(), ErrorCode> {
        let Identity { member, generation: epoch, .. } = &commit.who;
        if *epoch < 0 && self.members.is_empty() {
            return Ok(());
        }
        if !self.members.contains_key(member) {
            return Err(ErrorCode::UnknownMemberId);
        }
        if !commit.knows_epochs {
            return Err(ErrorCode::UnsupportedVersion);
        }
        let current = self.current(member);
        let has_had = |topic: &str, partition: i32| {
            let mut parts = self.topology.iter().flat_map(|topology| &topology.subtopologies);
            let reader = parts.find(|(_, part)| part.inputs().any(|input| input == topic));
            reader
                .and_then(|(id, _)| current.since.get(&(id.clone(), partition)))
                .is_some_and(|since| since <= epoch)
        };
        let is_allowed = *epoch == current.epoch
            || *epoch < current.epoch
                && commit.offsets.iter().all(|(topic, index, _)| has_had(topic, index.0));
        if is_allowed { Ok(()) } else { Err(ErrorCode::StaleMemberEpoch) }
    }

    /// Checks a request for offsets, which need not name a member.
    ///
    /// # Errors
    /// The member is unknown, or in another epoch.
    pub fn may_fetch(&self, member: Option<&str>, epoch: i32) -> Result<(), ErrorCode> {
        match member {
            None if epoch < 0 => Ok(()),
            Some(id) if self.members.contains_key(id) && self.current(id).epoch == epoch => Ok(()),
            Some(id) if self.members.contains_key(id) => Err(ErrorCode::StaleMemberEpoch),
            Some(_) | None => Err(ErrorCode::UnknownMemberId),
        }
    }
}
