//! The durable state of a group of the consumer protocol, and how records change it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::assignor::Assignor;
pub use super::assignor::Places;
use crate::{
    collect::CollectTree,
    types::{PartitionId, Timestamp},
};

/// Partitions, each with the member epoch at which it was assigned.
pub type Held = BTreeMap<PartitionId, i32>;

/// The epoch of a static member that has left temporarily and keeps its assignment (KIP-345).
pub const AWAY: i32 = -2;

/// The properties that a member reports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Subscription {
    /// The member's `group.instance.id`.
    pub instance: Option<String>,
    /// The member's rack.
    pub rack: Option<String>,
    /// The client's `client.id`.
    pub client_id: String,
    /// The client's host.
    pub client_host: String,
    /// The subscribed topic names.
    pub topics: BTreeSet<String>,
    /// The subscribed regular expression, which must match a whole topic name. Empty if there is none.
    pub regex: String,
    /// How long the member may take to revoke partitions.
    pub rebalance_timeout_ms: i32,
    /// The requested assignor.
    pub assignor: Option<String>,
    /// The properties that only a member of the classic protocol has; `None` for others.
    pub classic: Option<Classic>,
}

/// The properties that only members of the classic protocol report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Classic {
    /// How long the member may go without a heartbeat.
    pub session_timeout_ms: i32,
    /// The protocols that the member supports, in order of preference, each with its metadata.
    pub protocols: Vec<(String, Bytes)>,
}

/// The reconciliation state of a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum MemberState {
    /// The member owns all the partitions that are assigned to it in its epoch.
    #[default]
    Stable,
    /// The member must revoke partitions before it advances to the next epoch.
    Unrevoked,
    /// The member is waiting for partitions that other members must revoke.
    Unreleased,
}

/// The current assignment of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Current {
    /// The member's epoch: 0 if it has just joined, or [`AWAY`] if it has left temporarily.
    pub epoch: i32,
    /// The previous epoch, which the member may still send if a response was lost.
    pub previous_epoch: i32,
    /// The member's reconciliation state.
    pub state: MemberState,
    /// The partitions that the member may read.
    pub assigned: Held,
    /// The partitions that the member must revoke.
    pub revoking: Held,
}

impl Current {
    /// Whether the member owns a partition, either assigned or pending revocation.
    pub fn holds(&self, place: &PartitionId) -> bool {
        self.assigned.contains_key(place) || self.revoking.contains_key(place)
    }
}

/// The topics that match a regular expression.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Resolved {
    /// The names of the topics.
    pub topics: BTreeSet<String>,
    /// The metadata version against which the expression was resolved.
    pub version: i64,
    /// When the expression was resolved.
    pub at: Timestamp,
}

/// A change to one part of a group, stored as one record. `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// The group epoch, and the hash of the subscribed topics.
    Epoch(Option<(i32, i64)>),
    /// A member by its id.
    Member(String, Option<Subscription>),
    /// The epoch of the target assignment, and when it was computed.
    TargetEpoch(Option<(i32, Timestamp)>),
    /// The target assignment of a member.
    Target(String, Option<Places>),
    /// The current assignment of a member.
    Current(String, Option<Current>),
    /// The topics of a regular expression.
    Regex(String, Option<Resolved>),
}

impl Change {
    /// Whether the change is a deletion.
    pub fn is_tombstone(&self) -> bool {
        match self {
            Change::Epoch(value) => value.is_none(),
            Change::Member(_, value) => value.is_none(),
            Change::TargetEpoch(value) => value.is_none(),
            Change::Target(_, value) => value.is_none(),
            Change::Current(_, value) => value.is_none(),
            Change::Regex(_, value) => value.is_none(),
        }
    }
}

/// The durable state of a consumer group, built by replaying its records.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Stored {
    /// The group's epoch. Every change of members, of their subscriptions, or of the topics increases it.
    pub epoch: i32,
    /// The hash of the subscribed topics, or 0 if none of them exists.
    pub hash: i64,
    /// The group epoch for which the target assignment was computed.
    pub target_epoch: i32,
    /// When the target assignment was computed, or `None` if there is none.
    pub target_at: Option<Timestamp>,
    /// The group's members, by id.
    pub members: BTreeMap<String, Subscription>,
    /// The target assignments, by member.
    pub targets: BTreeMap<String, Places>,
    /// The current assignments, by member.
    pub currents: BTreeMap<String, Current>,
    /// The resolved topics of each subscribed regular expression.
    pub regexes: BTreeMap<String, Resolved>,
    /// Whether the group epoch record exists.
    has_epoch: bool,
}

/// The initial group epoch and target assignment epoch.
const FIRST_EPOCH: i32 = 1;

impl Default for Stored {
    fn default() -> Self {
        Stored {
            epoch: FIRST_EPOCH,
            hash: 0,
            target_epoch: FIRST_EPOCH,
            target_at: None,
            members: BTreeMap::new(),
            targets: BTreeMap::new(),
            currents: BTreeMap::new(),
            regexes: BTreeMap::new(),
            has_epoch: false,
        }
    }
}

/// The current assignment of a member that has just joined.
pub(super) static EMPTY_ASSIGNMENT: Current = Current {
    epoch: 0,
    previous_epoch: 0,
    state: MemberState::Stable,
    assigned: Held::new(),
    revoking: Held::new(),
};

fn put<T: Clone>(map: &mut BTreeMap<String, T>, key: &str, value: Option<&T>) {
    match value {
        Some(value) => map.insert(key.to_owned(), value.clone()),
        None => map.remove(key),
    };
}

impl Stored {
    /// Applies a record. This is idempotent, because a record holds a full value rather than a delta.
    pub fn replay(&mut self, change: &Change) {
        match change {
            Change::Epoch(value) => {
                (self.epoch, self.hash) = value.unwrap_or((FIRST_EPOCH, 0));
                self.has_epoch = value.is_some();
            }
            Change::TargetEpoch(value) => {
                self.target_epoch = value.map_or(FIRST_EPOCH, |(epoch, _)| epoch);
                self.target_at = value.map(|(_, at)| at);
            }
            Change::Member(id, value) => put(&mut self.members, id, value.as_ref()),
            Change::Target(id, value) => put(&mut self.targets, id, value.as_ref()),
            Change::Current(id, value) => put(&mut self.currents, id, value.as_ref()),
            Change::Regex(regex, value) => put(&mut self.regexes, regex, value.as_ref()),
        }
    }

    /// Repairs a group whose log is missing tombstones.
    ///
    /// A broker that was offline for longer than the tombstone retention still has members that left in the
    /// meantime. Each instance id goes to the member with the highest epoch, and each partition to the member
    /// that was assigned it last.
    pub fn mend(&mut self) {
        self.target_epoch = self.target_epoch.min(self.epoch);
        let mut latest: BTreeMap<&str, (i32, &str)> = BTreeMap::new();
        let mut gone: Vec<String> = Vec::new();
        for (id, member) in &self.members {
            let Some(instance) = &member.instance else { continue };
            let own = (self.current(id).epoch, id.as_str());
            if let Some(other) = latest.insert(instance, own) {
                let (older, newer) = if own < other { (own, other) } else { (other, own) };
                latest.insert(instance, newer);
                gone.push(older.1.to_owned());
            }
        }
        for id in gone {
            member_tombstones(&id).iter().for_each(|change| self.replay(change));
        }
        self.resolve_duplicate_owners();
    }

    fn resolve_duplicate_owners(&mut self) {
        let mut last: BTreeMap<PartitionId, (i32, &str)> = BTreeMap::new();
        let mut is_shared = false;
        for (id, current) in &self.currents {
            for (place, epoch) in current.assigned.iter().chain(&current.revoking) {
                let owner = last.entry(*place).or_insert((*epoch, id));
                is_shared |= owner.1 != id;
                *owner = (*owner).max((*epoch, id));
            }
        }
        if !is_shared {
            return;
        }
        let owners: BTreeMap<PartitionId, String> =
            last.into_iter().map(|(place, (_, id))| (place, id.to_owned())).collect_tree();
        for (id, current) in &mut self.currents {
            current.assigned.retain(|place, _| owners[place] == *id);
            current.revoking.retain(|place, _| owners[place] == *id);
        }
    }

    /// Whether all of the group's records have been deleted.
    pub fn is_nothing(&self) -> bool {
        *self == Stored::default()
    }

    /// Returns the changes that delete the group: a tombstone for each of its records.
    pub fn tombstones(&self) -> Vec<Change> {
        let members = self.members.keys().flat_map(|id| member_tombstones(id));
        let regexes = self.regexes.keys().map(|regex| Change::Regex(regex.clone(), None));
        let own =
            [(self.target_at.is_some(), Change::TargetEpoch(None)), (self.has_epoch, Change::Epoch(None))];
        let own = own.into_iter().filter(|(is_kept, _)| *is_kept).map(|(_, change)| change);
        members.chain(regexes).chain(own).collect()
    }

    /// Returns the current assignment of a member.
    pub fn current(&self, id: &str) -> &Current {
        self.currents.get(id).unwrap_or(&EMPTY_ASSIGNMENT)
    }

    /// Returns the topics that a member subscribes to, by name or by regular expression.
    pub fn topics_of<'a>(&'a self, member: &'a Subscription) -> impl Iterator<Item = &'a str> {
        let matching = self.regexes.get(&member.regex).into_iter().flat_map(|resolved| &resolved.topics);
        member.topics.iter().chain(matching).map(String::as_str)
    }

    /// Returns the topics that any member subscribes to.
    pub fn topics(&self) -> BTreeSet<String> {
        let named = self.members.values().flat_map(|member| &member.topics);
        let matching = self.regexes.values().flat_map(|resolved| &resolved.topics);
        named.chain(matching).cloned().collect_tree()
    }

    /// Returns the assignor that most members request, or the first of `known` if they request none.
    ///
    /// # Panics
    /// `known` is empty.
    pub fn assignor(&self, known: &[Assignor]) -> Assignor {
        let mut votes: BTreeMap<Assignor, usize> = BTreeMap::new();
        for wanted in self.members.values().filter_map(|member| member.assignor.as_deref()) {
            let found = known.iter().find(|assignor| assignor.name() == wanted);
            found.into_iter().for_each(|assignor| *votes.entry(*assignor).or_default() += 1);
        }
        let best = votes.into_iter().rev().max_by_key(|(_, votes)| *votes);
        best.map_or(known[0], |(assignor, _)| assignor)
    }

    /// Whether a member has reached its target assignment.
    pub fn has_arrived(&self, id: &str) -> bool {
        let current = self.current(id);
        current.state == MemberState::Stable && current.epoch == self.target_epoch
    }

    /// Returns Kafka's name for the group's state.
    pub fn state(&self) -> &'static str {
        match () {
            () if self.members.is_empty() => "Empty",
            () if self.target_epoch < self.epoch => "Assigning",
            () if self.members.keys().all(|id| self.has_arrived(id)) => "Stable",
            () => "Reconciling",
        }
    }
}

/// Returns the tombstones of a member.
pub(crate) fn member_tombstones(id: &str) -> [Change; 3] {
    let id = || id.to_owned();
    [Change::Current(id(), None), Change::Target(id(), None), Change::Member(id(), None)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::PartitionIndex;
    use crate::types::Uuid;

    #[test]
    fn a_member_that_had_left_gives_way_to_the_next() {
        let place = |index| PartitionId { topic: Uuid([7; 16]), index };
        let held = |places: &[(i32, i32)]| {
            places.iter().map(|(index, epoch)| (place(PartitionIndex(*index)), *epoch)).collect()
        };
        let mut stored = Stored::default();
        let ghost = Current { assigned: held(&[(0, 3), (1, 3), (2, 3)]), ..Current::default() };
        let heir = Current { assigned: held(&[(0, 5)]), revoking: held(&[(1, 4)]), ..Current::default() };
        stored.replay(&Change::Current("a".into(), Some(ghost)));
        stored.replay(&Change::Current("b".into(), Some(heir.clone())));
        // A static member was restarted, so two members have the same instance id.
        for (id, epoch) in [("c", 5), ("d", 4)] {
            let member = Subscription { instance: Some("i".into()), ..Subscription::default() };
            stored.replay(&Change::Member(id.into(), Some(member)));
            stored.replay(&Change::Current(id.into(), Some(Current { epoch, ..Current::default() })));
        }
        stored.mend();
        assert_eq!(stored.currents["a"].assigned, held(&[(2, 3)]));
        assert_eq!(stored.currents["b"], heir);
        assert!(stored.members.keys().eq(["c"]) && !stored.currents.contains_key("d"));
    }
}
