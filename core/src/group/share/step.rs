//! A share group, and the context in which one step changes it.

use std::{collections::BTreeMap, time::Duration};

use super::{PARTITIONS_MAX, TOPICS_MAX, Topics, Work};
use crate::{
    errors::ErrorCode,
    group::{
        messages::Refused,
        records::Record,
        stored::{Change, Stored},
    },
    shard::Now,
    types::Mono,
};

/// A share group.
#[derive(Clone, Debug, Default)]
pub(in crate::group) struct Group {
    /// Durable: the members and their assignments, in the types of the consumer protocol.
    pub(in crate::group) stored: Stored,
    /// Durable.
    pub(in crate::group) topics: Topics,
    /// When each member is removed, unless it sends a heartbeat.
    pub(super) sessions: BTreeMap<String, Mono>,
    /// The version of the cluster's topics that the group's epoch accounts for. `None` after a change of `topics`.
    pub(super) checked_at: Option<u64>,
    /// The group was loaded, and nobody has checked since that its partitions have state.
    pub(super) is_unverified: bool,
    /// The setting that the group's epoch accounts for.
    pub(super) assigns_all: bool,
}

impl Group {
    pub(super) fn exists(&self) -> bool {
        !self.stored.is_nothing() || self.topics != Topics::default()
    }

    /// The group's state, by Kafka's names.
    pub(in crate::group) fn state(&self) -> &'static str {
        match (self.topics.is_group_deleted, self.stored.members.is_empty()) {
            (true, _) => "Dead",
            (false, true) => "Empty",
            (false, false) => "Stable",
        }
    }

    pub(super) fn alarm(&self) -> Mono {
        self.sessions.values().min().copied().unwrap_or(Mono::NEVER)
    }

    pub(super) fn renew_session(&mut self, member: &str, now: Now, timeout_ms: i32) {
        self.sessions.insert(member.to_owned(), now.mono + Duration::from_millis(timeout_ms.max(0) as u64));
    }

    pub(super) fn work(&self) -> Work {
        let mut work = Work {
            initialize: self.topics.initializing().collect(),
            delete: self.topics.deleting.iter().map(|(id, due)| (*id, due.clone())).collect(),
            verify: Vec::new(),
        };
        if self.is_unverified && !self.stored.members.is_empty() {
            work.verify.extend(self.topics.initialized().map(|(_, partition)| partition));
        }
        work
    }
}

/// A group during a step. Each change takes effect at once, and becomes a record of the step.
pub(super) struct Step<'a> {
    pub(super) name: &'a str,
    pub(super) group: &'a mut Group,
    pub(super) now: Now,
    /// Durable: see [`Record::StateEpoch`].
    pub(super) last_state_epoch: &'a mut i32,
    pub(super) records: &'a mut Vec<Record>,
}

impl Step<'_> {
    pub(super) fn change(&mut self, change: Change) {
        self.group.stored.replay(&change);
        self.records.push(Record::ShareMembers(self.name.to_owned(), change));
    }

    /// The epoch for this step's changes of state. Kafka takes the group's epoch, which repeats after the group is deleted.
    pub(super) fn next_state_epoch(&self) -> i32 {
        self.last_state_epoch.saturating_add(1).max(self.group.stored.epoch)
    }

    pub(super) fn set_topics(&mut self, topics: Topics) {
        if topics == self.group.topics {
            return;
        }
        if let Some(epoch) = topics.last_state_epoch().filter(|epoch| *self.last_state_epoch < *epoch) {
            *self.last_state_epoch = epoch;
            self.records.push(Record::StateEpoch(epoch));
        }
        self.records.push(Record::ShareTopics(self.name.to_owned(), topics.clone()));
        self.group.topics = topics;
        self.group.checked_at = None;
    }

    /// Refuses a request that would add to a group while it is being deleted. Clients retry at this code.
    pub(super) fn check_alive(&self) -> Result<(), Refused> {
        if self.group.topics.is_group_deleted {
            let why = format!("Share group {} is being deleted: try again.", self.name);
            return Refused::new(ErrorCode::CoordinatorLoadInProgress, why);
        }
        Ok(())
    }
}

pub(super) fn check_limits(topics: &Topics) -> Result<(), Refused> {
    if topics.is_within_limits() {
        return Ok(());
    }
    let why = format!(
        "A share group can have {TOPICS_MAX} topics and {PARTITIONS_MAX} partitions: use several groups, or delete its \
         offsets of topics that it no longer consumes."
    );
    Refused::new(ErrorCode::GroupMaxSizeReached, why)
}
