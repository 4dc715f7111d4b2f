//! The durable state of a streams group, and how records change it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::topology::Topology;
use crate::{collect::CollectTree, group::stored::MemberState, types::Timestamp};

/// A subtopology's id and a partition.
pub type Task = (String, i32);

/// Tasks by the role that a member has for them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tasks {
    /// The tasks that the member runs.
    pub active: BTreeSet<Task>,
    /// The tasks whose state the member replicates.
    pub standby: BTreeSet<Task>,
}

impl Tasks {
    /// Whether there is no task in any role.
    pub fn is_empty(&self) -> bool {
        self.active.is_empty() && self.standby.is_empty()
    }

    /// Whether the task is present in any role.
    pub fn contains(&self, task: &Task) -> bool {
        self.active.contains(task) || self.standby.contains(task)
    }
}

/// The properties that a member reports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// The member's rack.
    pub rack: Option<String>,
    /// The client's `client.id`.
    pub client_id: String,
    /// The client's host.
    pub client_host: String,
    /// How long the member may take to revoke tasks.
    pub rebalance_timeout_ms: i32,
    /// The epoch of the member's topology.
    pub topology_epoch: i32,
    /// The instance of the application. Its members share a state directory.
    pub process: String,
    /// The host and port at which the instance serves queries.
    pub endpoint: Option<(String, u16)>,
    /// The member's `client.tag.*` settings.
    pub tags: BTreeMap<String, String>,
}

/// The current assignment of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Current {
    /// The member's epoch.
    pub epoch: i32,
    /// The previous epoch, which the member may still send if a response was lost.
    pub previous_epoch: i32,
    /// The member's reconciliation state.
    pub state: MemberState,
    /// The tasks that are assigned to the member.
    pub assigned: Tasks,
    /// The tasks that the member must revoke.
    pub revoking: Tasks,
    /// The epoch at which each active task was assigned, including tasks pending revocation.
    pub since: BTreeMap<Task, i32>,
}

/// The group epoch, and the inputs that bump it when they change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Epoch {
    /// The group epoch.
    pub number: i32,
    /// The hash of the topology's topics.
    pub hash: i64,
    /// The topology's epoch if all of its topics exist, else -1.
    pub validated: i32,
    /// `streams.num.standby.replicas`.
    pub standbys: usize,
}

/// A change to one part of a group, stored as one record. `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// The group's epoch.
    Epoch(Option<Epoch>),
    /// The topology.
    Topology(Option<Arc<Topology>>),
    /// A member, by its id.
    Member(String, Option<Member>),
    /// The group epoch for which the targets were computed, and when.
    TargetEpoch(Option<(i32, Timestamp)>),
    /// The target assignment of a member.
    Target(String, Option<Tasks>),
    /// The current assignment of a member.
    Current(String, Option<Current>),
}

/// The epoch of a group and of its targets before its first member.
const FIRST_EPOCH: i32 = 1;

/// The durable state of a streams group, built by replaying its records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stored {
    /// The group's epoch.
    pub epoch: Option<Epoch>,
    /// The topology.
    pub topology: Option<Arc<Topology>>,
    /// The members, by id.
    pub members: BTreeMap<String, Member>,
    /// The group epoch for which the targets were computed, and when.
    pub target: Option<(i32, Timestamp)>,
    /// The target assignments, by member.
    pub targets: BTreeMap<String, Tasks>,
    /// The current assignments, by member.
    pub currents: BTreeMap<String, Current>,
}

static NO_TASKS: Tasks = Tasks { active: BTreeSet::new(), standby: BTreeSet::new() };
static JUST_JOINED: Current = Current {
    epoch: 0,
    previous_epoch: 0,
    state: MemberState::Stable,
    assigned: Tasks { active: BTreeSet::new(), standby: BTreeSet::new() },
    revoking: Tasks { active: BTreeSet::new(), standby: BTreeSet::new() },
    since: BTreeMap::new(),
};

/// The changes that remove a member.
pub(in crate::group) fn member_tombstones(id: &str) -> [Change; 3] {
    [Change::Current(id.into(), None), Change::Target(id.into(), None), Change::Member(id.into(), None)]
}

impl Stored {
    /// Applies a record.
    pub fn replay(&mut self, change: &Change) {
        fn put<T: Clone>(map: &mut BTreeMap<String, T>, id: &str, value: &Option<T>) {
            match value {
                Some(value) => map.insert(id.to_owned(), value.clone()),
                None => map.remove(id),
            };
        }
        match change {
            Change::Epoch(epoch) => self.epoch = *epoch,
            Change::Topology(topology) => self.topology.clone_from(topology),
            Change::TargetEpoch(target) => self.target = *target,
            Change::Member(id, member) => put(&mut self.members, id, member),
            Change::Target(id, tasks) => put(&mut self.targets, id, tasks),
            Change::Current(id, current) => put(&mut self.currents, id, current),
        }
    }

    /// Whether all of the group's records have been deleted.
    pub fn is_nothing(&self) -> bool {
        *self == Stored::default()
    }

    /// The changes that delete the group.
    pub fn tombstones(&self) -> Vec<Change> {
        let ids: BTreeSet<&String> =
            self.members.keys().chain(self.targets.keys()).chain(self.currents.keys()).collect_tree();
        let own = [Change::TargetEpoch(None), Change::Epoch(None), Change::Topology(None)];
        ids.into_iter().flat_map(|id| member_tombstones(id)).chain(own).collect()
    }

    /// The group epoch.
    pub fn group_epoch(&self) -> i32 {
        self.epoch.map_or(FIRST_EPOCH, |epoch| epoch.number)
    }

    /// The group epoch for which the targets were computed.
    pub fn target_epoch(&self) -> i32 {
        self.target.map_or(FIRST_EPOCH, |(epoch, _)| epoch)
    }

    /// The target assignment of a member.
    pub fn target_of(&self, id: &str) -> &Tasks {
        self.targets.get(id).unwrap_or(&NO_TASKS)
    }

    /// The current assignment of a member.
    pub fn current(&self, id: &str) -> &Current {
        self.currents.get(id).unwrap_or(&JUST_JOINED)
    }

    /// Whether a member has reached its target.
    pub fn has_arrived(&self, id: &str) -> bool {
        let current = self.current(id);
        current.state == MemberState::Stable && current.epoch == self.target_epoch()
    }

    /// Returns Kafka's name for the group's state.
    pub fn state(&self) -> &'static str {
        match () {
            () if self.members.is_empty() => "Empty",
            () if self.epoch.is_none_or(|epoch| epoch.validated < 0) => "NotReady",
            () if self.target_epoch() < self.group_epoch() => "Assigning",
            () if !self.members.keys().all(|id| self.has_arrived(id)) => "Reconciling",
            () => "Stable",
        }
    }

    /// The topics that members read.
    pub fn topics(&self) -> BTreeSet<String> {
        let parts = self
            .topology
            .iter()
            .filter(|_| !self.members.is_empty())
            .flat_map(|all| all.subtopologies.values());
        parts.flat_map(|part| part.inputs()).map(str::to_owned).collect_tree()
    }
}
