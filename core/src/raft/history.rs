//! The voters at each offset of the log.

use super::{Membership, VoterSet, control::Control};
use crate::types::Offset;

/// The voters at each offset of a log, and the offset at which the quorum was formed.
#[derive(Clone, Debug, Default)]
pub struct VoterHistory {
    /// The membership before the first entry of `sets`.
    first: Membership,
    sets: Vec<(Offset, VoterSet)>,
    formed_at: Option<Offset>,
}

impl VoterHistory {
    /// Starts a history with the membership from the configuration or a snapshot.
    pub fn new(first: Membership) -> VoterHistory {
        VoterHistory { first, ..VoterHistory::default() }
    }

    /// Applies an appended control record. Returns whether it affects the membership.
    pub fn note(&mut self, at: Offset, control: &Control) -> bool {
        match control {
            Control::Voters(voters) => self.sets.push((at, voters.clone())),
            Control::Formed if self.formed_at.is_none() => self.formed_at = Some(at),
            _ => return false,
        }
        true
    }

    /// Discards the changes at or after `to`, where the log was truncated.
    pub fn cut(&mut self, to: Offset) {
        self.sets.retain(|(at, _)| *at < to);
        self.formed_at = self.formed_at.filter(|at| *at < to);
    }

    /// Returns the membership according to the records below `end`.
    pub fn up_to(&self, end: Offset) -> Membership {
        let count = self.sets.partition_point(|(at, _)| *at < end);
        let is_formed = self.first.is_formed || self.formed_at.is_some_and(|at| at < end);
        let set = |place: usize| self.sets.get(place);
        match count.checked_sub(1).and_then(set) {
            Some((at, voters)) => {
                let before = count.checked_sub(2).and_then(set).map_or(&self.first.voters, |(_, set)| set);
                Membership { voters: voters.clone(), at: Some(*at), before: before.clone(), is_formed }
            }
            None => Membership { is_formed, ..self.first.clone() },
        }
    }

    /// Returns the membership according to the whole log.
    pub fn latest(&self) -> Membership {
        self.up_to(Offset(i64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        raft::Voter,
        types::{NodeId, Uuid},
    };

    fn set(ids: &[(i32, u8)]) -> VoterSet {
        let voter = |(id, dir): &(i32, u8)| {
            (NodeId(*id), Voter { directory: Uuid([*dir; 16]), endpoints: Vec::new() })
        };
        ids.iter().map(voter).collect()
    }

    #[test]
    fn truncation_restores_the_earlier_membership() {
        let given = Membership { voters: set(&[(1, 0), (2, 0)]), ..Membership::default() };
        let mut history = VoterHistory::new(given.clone());
        assert!(!history.note(Offset(0), &Control::LeaderChange { leader: NodeId(1), voters: Vec::new() }));
        assert!(history.note(Offset(1), &Control::Voters(set(&[(1, 1), (2, 2)]))));
        assert!(history.note(Offset(2), &Control::Formed));
        assert!(history.note(Offset(9), &Control::Voters(set(&[(1, 1)]))));
        let latest = history.latest();
        assert_eq!((latest.at, latest.is_formed, latest.voters.len()), (Some(Offset(9)), true, 1));
        assert_eq!((latest.before.len(), history.up_to(Offset(9)).at), (2, Some(Offset(1))));
        history.cut(Offset(2));
        let latest = history.latest();
        assert_eq!((latest.at, latest.is_formed), (Some(Offset(1)), false));
        history.cut(Offset(1));
        assert_eq!(history.latest(), given);
    }
}
