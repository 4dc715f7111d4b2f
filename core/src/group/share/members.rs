//! Heartbeats and sessions of a share group's members.
//!
//! ```text
//! members, subscriptions, initialized partitions ──► group epoch ──► target assignment ──► each member's assignment
//! ```
//!
//! A partition may have several members, so nobody waits for another to give one up.

use std::collections::BTreeSet;

use super::assignor::assign_all;
use super::{
    Heartbeat, Start, Topics,
    assignor::{Subscriber, assign},
    step::{Step, check_limits},
};
use crate::{
    collect::CollectTree,
    errors::ErrorCode,
    group::{
        messages::{Beaten, Refused},
        stored::{Change, Current, Places, Subscription, member_tombstones},
    },
    limits::GROUP_MAX_BYTES,
    share::config::OffsetReset,
    types::PartitionId,
};

impl Step<'_> {
    /// Handles a heartbeat. One that is refused changes nothing.
    pub(super) fn heartbeat(&mut self, beat: &Heartbeat) -> Result<Beaten, Refused> {
        let id = &beat.member;
        self.check_member(beat)?;
        if beat.epoch < 0 {
            self.remove(id);
            return Ok(Beaten { member: id.clone(), epoch: beat.epoch, interval_ms: 0, assignment: None });
        }
        let known = self.group.stored.members.get(id);
        let member = updated(known, beat);
        let (is_changed, has_other_topics) =
            (known != Some(&member), known.is_none_or(|known| known.topics != member.topics));
        if is_changed {
            self.check_size(id, &member)?;
        }
        let version = beat.image.topics_version();
        let needs_check = has_other_topics || self.group.checked_at != Some(version);
        if needs_check {
            let topics = self.topics_with(&member, beat)?;
            self.set_topics(topics);
        }
        if is_changed {
            self.change(Change::Member(id.clone(), Some(member)));
        }
        if needs_check {
            let (stored, hash) = (&self.group.stored, self.hash());
            let is_assigned = stored.target_epoch < stored.epoch
                || stored.targets.values().flatten().copied().collect_tree::<Places>() == self.assignable();
            if has_other_topics || hash != stored.hash || !is_assigned {
                self.change(Change::Epoch(Some((stored.epoch + 1, hash))));
            }
            self.group.checked_at = Some(version);
        }
        if std::mem::replace(&mut self.group.assigns_all, beat.config.assigns_all) != beat.config.assigns_all
        {
            self.change(Change::Epoch(Some((self.group.stored.epoch + 1, self.hash()))));
        }
        self.assign(beat.config.assignment_interval_ms);
        let has_missed_response = beat.epoch != self.group.stored.current(id).epoch;
        let has_other_partitions = self.reconcile(id, has_other_topics);
        self.group.renew_session(id, self.now, beat.config.session_timeout_ms);
        let current = self.group.stored.current(id);
        let is_sent = beat.epoch == 0 || beat.topics.is_some() || has_other_partitions || has_missed_response;
        Ok(Beaten {
            member: id.clone(),
            epoch: current.epoch,
            interval_ms: beat.config.heartbeat_interval_ms,
            assignment: is_sent.then(|| current.assigned.keys().copied().collect_tree()),
        })
    }

    /// Removes the members whose sessions have ended, and returns their number.
    pub(super) fn expire_sessions(&mut self) -> usize {
        let ended = self.group.sessions.iter().filter(|(_, end)| **end <= self.now.mono);
        let ended: Vec<String> = ended.map(|(id, _)| id.clone()).collect();
        ended.iter().for_each(|id| self.remove(id));
        ended.len()
    }

    fn remove(&mut self, id: &str) {
        self.group.sessions.remove(id);
        member_tombstones(id).into_iter().for_each(|change| self.change(change));
        self.change(Change::Epoch(Some((self.group.stored.epoch + 1, self.hash()))));
    }

    fn check_member(&self, beat: &Heartbeat) -> Result<(), Refused> {
        let (stored, id, epoch) = (&self.group.stored, &beat.member, beat.epoch);
        if !stored.members.contains_key(id) {
            if 0 <= epoch && beat.members_max <= stored.members.len() {
                let most = beat.members_max;
                let why = format!(
                    "The share group has reached its maximum capacity of {most} members (group.share.max.size)."
                );
                return Refused::new(ErrorCode::GroupMaxSizeReached, why);
            }
            if epoch != 0 {
                let why = format!("Member {id} is not a member of group {}.", self.name);
                return Refused::new(ErrorCode::UnknownMemberId, why);
            }
            return self.check_alive();
        }
        let current = stored.current(id);
        if epoch <= 0 || epoch == current.epoch || epoch == current.previous_epoch {
            return Ok(());
        }
        let why = format!(
            "The member has epoch {epoch}, but the group coordinator expects {}: it must abandon all its partitions and \
             rejoin.",
            current.epoch
        );
        Refused::new(ErrorCode::FencedMemberEpoch, why)
    }

    fn check_size(&self, id: &str, member: &Subscription) -> Result<(), Refused> {
        let others = self.group.stored.members.iter().filter(|(other, _)| *other != id);
        if bytes(id, member) + others.map(|(id, member)| bytes(id, member)).sum::<usize>() <= GROUP_MAX_BYTES
        {
            return Ok(());
        }
        let why = format!(
            "The members' subscriptions would exceed {GROUP_MAX_BYTES} bytes: subscribe to fewer topics."
        );
        Refused::new(ErrorCode::GroupMaxSizeReached, why)
    }

    /// The names of the topics that members subscribe to.
    fn subscribed(&self) -> BTreeSet<&str> {
        self.group
            .stored
            .members
            .values()
            .flat_map(|member| &member.topics)
            .map(String::as_str)
            .collect_tree()
    }

    /// Returns the group's topics with the deletions and initializations that are due once `member` is stored.
    fn topics_with(&self, member: &Subscription, beat: &Heartbeat) -> Result<Topics, Refused> {
        let (image, state_epoch, before) = (&beat.image, self.next_state_epoch(), self.subscribed());
        let mut topics = self.group.topics.clone();
        topics.follow(image, state_epoch);
        let others = self.group.stored.members.iter().filter(|(id, _)| **id != beat.member);
        let names: BTreeSet<&String> =
            others.flat_map(|(_, other)| &other.topics).chain(&member.topics).collect_tree();
        let reset =
            if beat.config.offset_reset == OffsetReset::Latest { Start::Latest } else { Start::Unset };
        let mut has_grown = false;
        for found in names.into_iter().filter_map(|name| image.topic(name)) {
            // The group was waiting for a topic that it subscribes to without state, so none of its records is old.
            let is_awaited = before.contains(found.name.as_str());
            let topic = topics.entry(found, image);
            for (index, _) in found.indexed() {
                if !topic.has(index) {
                    let is_new = is_awaited || topic.first_count <= index.0;
                    topic.initialize(index, state_epoch, if is_new { Start::Beginning } else { reset });
                    has_grown = true;
                }
            }
        }
        if has_grown {
            check_limits(&topics)?;
        }
        Ok(topics)
    }

    /// The hash of the subscribed topics that exist, with their partition counts; 0 if there is none.
    fn hash(&self) -> i64 {
        let (names, mut bytes) = (self.subscribed(), Vec::new());
        for (id, topic) in
            self.group.topics.active.iter().filter(|(_, topic)| names.contains(topic.name.as_str()))
        {
            bytes.extend(id.0);
            bytes.extend((topic.count() as u32).to_be_bytes());
        }
        if bytes.is_empty() { 0 } else { twox_hash::XxHash3_64::oneshot(&bytes) as i64 }
    }

    /// The initialized partitions of the subscribed topics.
    fn assignable(&self) -> Places {
        let names = self.subscribed();
        let initialized = self.group.topics.initialized();
        initialized.filter(|(name, _)| names.contains(name)).map(|(_, partition)| partition).collect_tree()
    }

    /// Computes the targets for the group's epoch, unless they exist or the last ones are too recent.
    fn assign(&mut self, interval_ms: i32) {
        let (stored, topics, none) = (&self.group.stored, &self.group.topics, Places::new());
        // A clock that was set back makes nobody wait.
        let interval = 0..i64::from(interval_ms);
        let is_early = stored.target_at.is_some_and(|at| interval.contains(&(self.now.wall.0 - at.0)));
        if stored.epoch <= stored.target_epoch || is_early {
            return;
        }
        let mut members = Vec::with_capacity(stored.members.len());
        for (id, member) in &stored.members {
            let subscribed = topics.active.iter().filter(|(_, topic)| member.topics.contains(&topic.name));
            let had = stored.targets.get(id).unwrap_or(&none);
            members.push(Subscriber { topics: subscribed.map(|(id, _)| *id).collect_tree(), had });
        }
        let assign = if self.group.assigns_all { assign_all } else { assign };
        let targets = stored.members.keys().zip(assign(&members, &self.assignable()));
        let changed = targets.filter(|(id, target)| stored.targets.get(*id) != Some(target));
        let mut changes: Vec<Change> =
            changed.map(|(id, target)| Change::Target(id.clone(), Some(target))).collect();
        changes.push(Change::TargetEpoch(Some((stored.epoch, self.now.wall))));
        changes.into_iter().for_each(|change| self.change(change));
    }

    /// Gives a member its target, without the topics that it has left. Returns whether its partitions have changed.
    fn reconcile(&mut self, id: &str, has_other_topics: bool) -> bool {
        let (stored, topics) = (&self.group.stored, &self.group.topics);
        let current = stored.current(id);
        if current.epoch == stored.target_epoch && !has_other_topics {
            return false;
        }
        let names = &stored.members[id].topics;
        let is_subscribed = |partition: &&PartitionId| {
            topics.active.get(&partition.topic).is_some_and(|topic| names.contains(&topic.name))
        };
        let target = stored.targets.get(id).into_iter().flatten().filter(is_subscribed);
        let next = Current {
            epoch: stored.target_epoch,
            previous_epoch: if current.epoch == stored.target_epoch {
                current.previous_epoch
            } else {
                current.epoch
            },
            assigned: target.map(|partition| (*partition, 0)).collect_tree(),
            ..Current::default()
        };
        let has_other_partitions = next.assigned != current.assigned;
        if next != *current {
            self.change(Change::Current(id.to_owned(), Some(next)));
        }
        has_other_partitions
    }
}

/// Returns a member's properties after a heartbeat.
fn updated(known: Option<&Subscription>, beat: &Heartbeat) -> Subscription {
    let mut member = known.cloned().unwrap_or_default();
    member.client_id.clone_from(&beat.client_id);
    member.client_host.clone_from(&beat.client_host);
    member.rack = beat.rack.clone().or(member.rack);
    if let Some(topics) = &beat.topics {
        member.topics.clone_from(topics);
    }
    member
}

/// About how much memory a member takes, without its partitions.
fn bytes(id: &str, member: &Subscription) -> usize {
    let texts = member.topics.iter().chain(&member.rack).chain([&member.client_id, &member.client_host]);
    // The id is the key of four maps.
    size_of::<Subscription>()
        + 4 * id.len()
        + texts.map(|text| size_of::<String>() + text.len()).sum::<usize>()
}
