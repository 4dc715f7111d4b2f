//! The consumer group protocol (KIP-848). Members report their subscriptions and owned partitions, the
//! coordinator computes a target assignment, and each member converges on it independently through its
//! heartbeats.
//!
//! ```text
//! members, subscriptions, topics ──► group epoch ──► target assignment ──► each member's current assignment
//! ```
//!
//! A change on the left bumps the group epoch. The coordinator computes a target assignment for the new
//! epoch, at most once per assignment interval, and [`reconcile`] moves each member towards its target. All
//! of this state is stored in records. Sessions and revocation deadlines are volatile, and restart when a
//! coordinator loads the group.

pub(super) mod classics;
mod live;
mod members;
mod reconcile;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

pub use live::Live;

use super::{
    GroupConfig, after,
    assignor::{Assignor, Reader},
    messages::{Beaten, Heartbeat, Refused},
    positive,
    records::Record,
    stored::{Change, Current, Places, Resolved, Stored},
};
use crate::{
    acl::{Operation, ResourceType},
    collect::CollectTree,
    controller::Image,
    limits::REGEX_REFRESH_MIN_MS,
    pattern::Pattern,
    planted,
    shard::Now,
    types::{PartitionId, Uuid},
};

/// The broker's settings for consumer groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerConfig {
    /// `group.consumer.session.timeout.ms`.
    pub session_ms: u64,
    /// `group.consumer.heartbeat.interval.ms`.
    pub heartbeat_ms: i32,
    /// `group.consumer.max.size`.
    pub size_max: usize,
    /// `group.consumer.assignors`. The first is the default for members that request none.
    pub assignors: Vec<Assignor>,
    /// `group.consumer.assignment.interval.ms`: shortest time between two target assignments of a group.
    pub assignment_interval_ms: i64,
    /// `group.consumer.migration.policy`.
    pub migration: Migration,
}

/// The directions in which a non-empty group may change protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Migration {
    /// A classic group becomes a consumer group when a consumer protocol member joins.
    pub upgrades: bool,
    /// A consumer group becomes a classic group when its last consumer protocol member leaves and classic
    /// members remain.
    pub downgrades: bool,
}

impl Migration {
    /// Whether no group may have members of both protocols.
    pub fn is_disabled(self) -> bool {
        !self.upgrades && !self.downgrades
    }

    /// Reads the setting; `None` if there is no such policy.
    pub fn of(policy: &str) -> Option<Migration> {
        let (upgrades, downgrades) = match policy.to_ascii_lowercase().as_str() {
            "bidirectional" => (true, true),
            "upgrade" => (true, false),
            "downgrade" => (false, true),
            "disabled" => (false, false),
            _ => return None,
        };
        Some(Migration { upgrades, downgrades })
    }
}

/// A consumer group, borrowed for one step.
pub(super) struct Group<'a> {
    pub(super) name: &'a str,
    pub(super) stored: &'a mut Stored,
    pub(super) live: &'a mut Live,
    pub(super) config: &'a GroupConfig,
    pub(super) now: Now,
    /// The records that the step has emitted so far.
    pub(super) records: &'a mut Vec<Record>,
}

impl Group<'_> {
    /// Applies a change to the durable state, so that the rest of the step sees it, and emits it as a record.
    pub(super) fn change(&mut self, change: Change) {
        self.live.update_indexes(self.stored, &change);
        self.stored.replay(&change);
        self.records.push(Record::Consumers(self.name.to_owned(), change));
    }

    /// Handles a heartbeat from a joining or existing member.
    pub(super) fn heartbeat(&mut self, beat: &Heartbeat) -> Result<Beaten, Refused> {
        let id = &beat.member;
        let before = self.step(beat)?;
        let current = self.stored.current(id);
        let is_full_request = beat.rebalance_timeout_ms != -1
            && (beat.topics.is_some() || beat.regex.is_some())
            && beat.owned.is_some();
        let sends_assignment = beat.epoch == 0 || is_full_request || before.assigned != current.assigned;
        Ok(Beaten {
            member: id.clone(),
            epoch: current.epoch,
            interval_ms: self
                .group_override("consumer.heartbeat.interval.ms")
                .unwrap_or(self.config.consumer.heartbeat_ms),
            assignment: sends_assignment.then(|| current.assigned.keys().copied().collect_tree()),
        })
    }

    /// Returns the group-level override of `setting`, if any.
    fn group_override<T: std::str::FromStr>(&self, setting: &str) -> Option<T> {
        self.live.image.as_ref()?.group_configs(self.name).get(setting)?.parse().ok()
    }

    /// Admits the member, updates the group epoch and target assignment, and reconciles the member. Returns
    /// its assignment from before the reconciliation.
    fn step(&mut self, beat: &Heartbeat) -> Result<Current, Refused> {
        let id = &beat.member;
        // Counting the members' preferences takes time, and most heartbeats state none.
        let assignors = &self.config.consumer.assignors;
        let assignor_before = beat.assignor.as_ref().map(|_| self.stored.assignor(assignors));
        let subscription_changed = self.admit(beat)?;
        let assignor_changed =
            assignor_before.is_some_and(|before| before != self.stored.assignor(assignors));
        self.live.image = Some(beat.image.clone());
        let until = self.session_end(id);
        self.live.renew_session(id, until);
        if self.stored.members.get(id).is_some_and(|member| !member.regex.is_empty())
            && (subscription_changed || self.live.subscriber.is_none())
        {
            self.live.subscriber = Some(beat.requester.clone().map(Box::new));
        }
        self.update_group_epoch(subscription_changed || assignor_changed, &beat.image);
        self.assign(&beat.image);
        let before = self.stored.current(id).clone();
        self.reconcile(beat, subscription_changed);
        Ok(before)
    }

    /// Bumps the group epoch if a subscription, the assignor or the metadata of a subscribed topic has
    /// changed.
    fn update_group_epoch(&mut self, subscription_changed: bool, image: &Image) {
        let version = image.topics_version();
        let found_others = self.resolve_regexes(image);
        if self.live.hashed_version == Some(version) && !subscription_changed && !found_others {
            return;
        }
        let hash = self.hash(image);
        if hash != self.stored.hash || subscription_changed || found_others {
            self.change(Change::Epoch(Some((self.stored.epoch + 1, hash))));
        }
        self.live.hashed_version = Some(version);
    }

    /// Resolves regular expressions to topics. A new expression is resolved immediately, and known ones at
    /// most once per `REGEX_REFRESH_MIN_MS`. Returns whether any result changed.
    fn resolve_regexes(&mut self, image: &Image) -> bool {
        let version = image.topics_version();
        // After a failover, wait for a member that subscribes with a regular expression. Any other member may
        // be authorized to see more topics.
        let Some(subscriber) = &self.live.subscriber else { return false };
        let acls = image.access().acls();
        let is_visible = |name: &str| {
            subscriber.as_ref().is_none_or(|who| {
                acls.decide(who, Operation::Describe, ResourceType::Topic, name).is_allowed()
            })
        };
        let has_other_acls = subscriber.is_some() && !self.live.searched_acls.ptr_eq(&Arc::downgrade(acls));
        let is_due = (self.live.resolved.0 != Some(version) || has_other_acls)
            && self.live.resolved.1 <= self.now.mono;
        let are_known = self.live.regexes.keys().all(|regex| self.stored.regexes.contains_key(regex));
        if are_known && !is_due {
            return false;
        }
        let mut found = Vec::new();
        for regex in self.live.regexes.keys() {
            let known = self.stored.regexes.get(regex);
            if known.is_some() && !is_due {
                continue;
            }
            // The expression was valid when it was stored, but that release may have supported more syntax.
            let Ok(pattern) = Pattern::new(regex) else { continue };
            let names = image.topics().map(|topic| topic.name.as_str());
            let topics = names
                .filter(|name| pattern.matches(name) && is_visible(name))
                .map(str::to_owned)
                .collect_tree();
            if known.is_none_or(|known| known.topics != topics) {
                let (version, at) = (version as i64, self.now.wall);
                found.push((regex.clone(), Resolved { topics, version, at }));
            }
        }
        if is_due {
            self.live.searched_acls = Arc::downgrade(acls);
            self.live.resolved = (Some(version), after(self.now, REGEX_REFRESH_MIN_MS));
        }
        let found_others = !found.is_empty();
        found.into_iter().for_each(|(regex, resolved)| self.change(Change::Regex(regex, Some(resolved))));
        found_others
    }

    /// Hashes the ids and partition counts of the subscribed topics. Returns 0 if none of them exists.
    fn hash(&self, image: &Image) -> i64 {
        let mut bytes = Vec::new();
        for topic in image.topics() {
            let name = topic.name.as_str();
            let matches = || self.stored.regexes.values().any(|resolved| resolved.topics.contains(name));
            if self.live.names.contains_key(name) || matches() {
                bytes.extend(topic.id.0);
                bytes.extend((topic.partitions.len() as u32).to_be_bytes());
            }
        }
        match bytes.is_empty() {
            true => 0,
            false => twox_hash::XxHash3_64::oneshot(&bytes) as i64,
        }
    }

    /// Computes the target assignment for the group epoch, unless it is up to date or the assignment interval
    /// has not elapsed.
    fn assign(&mut self, image: &Image) {
        // The range starts at zero, so that a clock that was set back does not delay the assignment.
        let interval = self.group_override("consumer.assignment.interval.ms");
        let interval = 0..interval.unwrap_or(self.config.consumer.assignment_interval_ms);
        let is_early = self.stored.target_at.is_some_and(|at| interval.contains(&(self.now.wall.0 - at.0)));
        if self.stored.epoch <= self.stored.target_epoch || is_early {
            return;
        }
        let ids = |names: &BTreeSet<String>| -> Arc<BTreeSet<Uuid>> {
            Arc::new(names.iter().filter_map(|name| image.topic(name)).map(|topic| topic.id).collect_tree())
        };
        let nothing = Arc::new(BTreeSet::new());
        let matching: BTreeMap<&str, Arc<BTreeSet<Uuid>>> = self
            .stored
            .regexes
            .iter()
            .map(|(regex, resolved)| (regex.as_str(), ids(&resolved.topics)))
            .collect_tree();
        let mut read = BTreeSet::new();
        let mut readers = Vec::with_capacity(self.stored.members.len());
        for (id, member) in &self.stored.members {
            let named = if member.topics.is_empty() { nothing.clone() } else { ids(&member.topics) };
            read.extend(named.iter().copied());
            readers.push(Reader {
                id: id.clone(),
                instance: member.instance.clone(),
                named,
                matching: matching.get(member.regex.as_str()).unwrap_or(&nothing).clone(),
                had: self.stored.targets.get(id).cloned().unwrap_or_default(),
            });
        }
        read.extend(matching.values().flat_map(|topics| topics.iter().copied()));
        let count = |id: Uuid| image.topic_by_id(id).map(|topic| (id, topic.partitions.len() as i32));
        let topics = read.into_iter().filter_map(count).collect_tree();
        let targets = self.stored.assignor(&self.config.consumer.assignors).assign(&readers, &topics);
        for (reader, target) in readers.into_iter().zip(targets) {
            if self.stored.targets.get(&reader.id) != Some(&target) {
                self.change(Change::Target(reader.id, Some(target)));
            }
        }
        self.change(Change::TargetEpoch(Some((self.stored.epoch, self.now.wall))));
    }

    /// Moves a member towards its target.
    fn reconcile(&mut self, beat: &Heartbeat, subscription_changed: bool) {
        let (id, no_target) = (&beat.member, Places::new());
        let is_new = !self.stored.currents.contains_key(id);
        if self.stored.has_arrived(id) && !subscription_changed && !is_new {
            return;
        }
        let current = self.stored.current(id);
        let names = self.stored.topics_of(&self.stored.members[id]);
        let read: BTreeSet<Uuid> =
            names.filter_map(|name| beat.image.topic(name)).map(|topic| topic.id).collect_tree();
        let goal = reconcile::Goal {
            epoch: self.stored.target_epoch,
            target: self.stored.targets.get(id).unwrap_or(&no_target),
            owned: beat.owned.as_ref(),
            has_other_topics: subscription_changed,
        };
        let is_taken = |place: &PartitionId| {
            planted!("group/waits-for-nobody", return false;);
            self.live.held.contains(place) && !current.holds(place)
        };
        let next = reconcile::step(current, &goal, is_taken, |topic| read.contains(topic));
        assert!(next.epoch <= self.stored.epoch, "GROUP-1: {id} of {} would have {next:?}", self.name);
        let restarts_deadline = next.revoking != current.revoking;
        if *current != next || is_new {
            self.change(Change::Current(id.clone(), Some(next)));
        }
        self.watch_revocation(id, restarts_deadline);
    }

    /// Gives a member its rebalance timeout to revoke partitions. The timeout restarts when the set of
    /// partitions to revoke changes.
    fn watch_revocation(&mut self, id: &str, restarts_deadline: bool) {
        if restarts_deadline {
            self.live.revocations.remove(id);
        }
        if self.stored.current(id).revoking.is_empty() {
            return;
        }
        let timeout_ms = positive(self.stored.members[id].rebalance_timeout_ms);
        let until = after(self.now, timeout_ms);
        self.live.revocations.entry(id.to_owned()).or_insert(until);
        self.live.alarm = self.live.alarm.min(until);
    }

    /// Evicts members whose session or revocation deadline has passed, and returns their number.
    pub(super) fn wake(&mut self) -> usize {
        let now = self.now.mono;
        let due = self.live.sessions.iter().chain(&self.live.revocations);
        let gone: BTreeSet<String> =
            due.filter(|(_, at)| **at <= now).map(|(id, _)| id.clone()).collect_tree();
        gone.iter().for_each(|id| self.remove(id));
        self.live.rearm();
        gone.len()
    }
}
