//! The durable state of a group of the consumer protocol, and how records change it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::assignor::Assignor;
pub use super::assignor::Places;
use crate::types::{PartitionId, Timestamp};

/// Partitions, each with the member epoch at which it was given out.
pub type Held = BTreeMap<PartitionId, i32>;

/// The epoch of a member that left for a while and keeps its place (KIP-345).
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
    /// The topics that the member names.
    pub topics: BTreeSet<String>,
    /// The regular expression of the topics that the member reads: whole names must match. None if empty.
    pub regex: String,
    /// How long the member may take to give partitions back.
    pub rebalance_timeout_ms: i32,
    /// The assignor that the member wants.
    pub assignor: Option<String>,
    /// The properties that only a member of the classic protocol has; `None` for others.
    pub classic: Option<Classic>,
}

/// The properties that only members of the classic protocol report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Classic {
    /// How long the member may be silent.
    pub session_timeout_ms: i32,
    /// The protocols that the member speaks, best first, each with its metadata.
    pub protocols: Vec<(String, Bytes)>,
}

/// Where a member is on its way to its target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum MemberState {
    /// The member has all partitions that its epoch gives it.
    #[default]
    Stable,
    /// The member has partitions to give back before it goes on.
    Unrevoked,
    /// The member waits for partitions that others have to give back.
    Unreleased,
}

/// The current assignment of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Current {
    /// The member's epoch: 0 if it has just come, [`AWAY`] if it is away.
    pub epoch: i32,
    /// The epoch before, from which the member may still ask if the answer was lost.
    pub previous_epoch: i32,
    /// Where the member is on its way to its target.
    pub state: MemberState,
    /// The partitions that the member may read.
    pub assigned: Held,
    /// The partitions that the member has to give back.
    pub revoking: Held,
}

impl Current {
    /// Whether a partition is in this member's hands.
    pub fn holds(&self, place: &PartitionId) -> bool {
        self.assigned.contains_key(place) || self.revoking.contains_key(place)
    }
}

/// The topics that match a regular expression.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Resolved {
    /// The names of the topics.
    pub topics: BTreeSet<String>,
    /// The version of the image that was searched.
    pub version: i64,
    /// When.
    pub at: Timestamp,
}

/// A part of a group as a record holds it; what is missing is gone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// The group's epoch, and the hash of the topics that it reads.
    Epoch(Option<(i32, i64)>),
    /// A member by its id.
    Member(String, Option<Subscription>),
    /// The epoch of the assignment that members are to get, and when it was made.
    TargetEpoch(Option<(i32, Timestamp)>),
    /// The target assignment of a member.
    Target(String, Option<Places>),
    /// The current assignment of a member.
    Current(String, Option<Current>),
    /// The topics of a regular expression.
    Regex(String, Option<Resolved>),
}

impl Change {
    /// Whether it says that something is gone.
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

/// A group as its records make it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Stored {
    /// The group's epoch. Every change of members, of their subscriptions, or of the topics increases it.
    pub epoch: i32,
    /// The hash of the topics that its members read; 0 if none is there.
    pub hash: i64,
    /// The epoch that the targets were made for.
    pub target_epoch: i32,
    /// When the targets were made; `None` if none were.
    pub target_at: Option<Timestamp>,
    /// The group's members, by id.
    pub members: BTreeMap<String, Subscription>,
    /// The target assignments, by member.
    pub targets: BTreeMap<String, Places>,
    /// The current assignments, by member.
    pub currents: BTreeMap<String, Current>,
    /// The regular expressions that members name.
    pub regexes: BTreeMap<String, Resolved>,
    /// Whether the record of its epoch is there.
    has_epoch: bool,
}

/// The epoch of a group and of its targets before anybody has read anything.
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

/// The current assignment of a member that has just come.
pub(super) static NOTHING: Current = Current {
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
    /// Takes in a record. A record is a state, not a step: what was taken in twice was taken in once.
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

    /// Mends a group of which tombstones were missed: a broker that was away for longer than they are kept still has members that
    /// had left by then. Each instance is left to the member of the latest epoch, and each partition to who got it last.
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
        self.leave_to_the_last();
    }

    fn leave_to_the_last(&mut self) {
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
            last.into_iter().map(|(place, (_, id))| (place, id.to_owned())).collect();
        for (id, current) in &mut self.currents {
            current.assigned.retain(|place, _| owners[place] == *id);
            current.revoking.retain(|place, _| owners[place] == *id);
        }
    }

    /// Whether no record of it is left.
    pub fn is_nothing(&self) -> bool {
        *self == Stored::default()
    }

    /// Returns the changes that end the group: a tombstone for each of its records.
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
        self.currents.get(id).unwrap_or(&NOTHING)
    }

    /// The topics that a member reads.
    pub fn topics_of<'a>(&'a self, member: &'a Subscription) -> impl Iterator<Item = &'a str> {
        let matching = self.regexes.get(&member.regex).into_iter().flat_map(|resolved| &resolved.topics);
        member.topics.iter().chain(matching).map(String::as_str)
    }

    /// The topics that members read.
    pub fn topics(&self) -> BTreeSet<String> {
        let named = self.members.values().flat_map(|member| &member.topics);
        let matching = self.regexes.values().flat_map(|resolved| &resolved.topics);
        named.chain(matching).cloned().collect()
    }

    /// The assignor that most members want; the first of `known` if they want none.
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

    /// Whether a member has all that it is to get.
    pub fn has_arrived(&self, id: &str) -> bool {
        let current = self.current(id);
        current.state == MemberState::Stable && current.epoch == self.target_epoch
    }

    /// Returns the group's state, by Kafka's names.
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
        // One was started again as the same instance.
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
