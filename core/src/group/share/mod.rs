//! Share groups in the group coordinator: their members, their assignments, and the partitions that have state.
//!
//! A name belongs to one kind of group. The [`GroupCoordinator`] does not call the share coordinator itself: it stores
//! what is due there as [`Work`], which its driver carries out and reports as [`Progress`].

mod assignor;
mod members;
mod offsets;
mod restore;
mod step;

use std::collections::{BTreeMap, BTreeSet};

pub use self::restore::restored_records;
pub(super) use self::step::Group;
use self::step::Step;
use super::{
    FULL, GroupCoordinator, Out, Timer, log_message,
    messages::{Answer, Beaten, ConsumerDescription, ConsumerMember, Joined, Refused, Request},
};
pub use super::{
    share_messages::{Heartbeat, Progress, Work},
    share_topics::{Deletion, Initialization, PARTITIONS_MAX, Start, TOPICS_MAX, Topics},
};
use crate::{
    collect::CollectTree,
    controller::Image,
    errors::ErrorCode,
    shard::Now,
    types::{Mono, Offset, PartitionId, Uuid},
};

/// What the metrics show of a share group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Overview {
    /// The group's name.
    pub name: String,
    /// The number of its members.
    pub members: usize,
    /// The initialized partitions.
    pub partitions: Vec<PartitionId>,
    /// The number of partitions that wait for their initialization.
    pub initializing: usize,
}

impl GroupCoordinator {
    /// Returns the share groups that need a [`Request::AdvanceShare`]: they have work, or their topics have changed.
    pub fn share_groups_with_work(&self, image: &Image) -> Vec<String> {
        let has_work = |group: &Group| !group.work().is_empty() || group.topics.is_behind(image);
        self.share_groups.iter().filter(|(_, group)| has_work(group)).map(|(name, _)| name.clone()).collect()
    }

    /// Returns an overview of each share group.
    pub fn share_overviews(&self) -> Vec<Overview> {
        let overview = |(name, group): (&String, &Group)| Overview {
            name: name.clone(),
            members: group.stored.members.len(),
            partitions: self.share_partitions(name),
            initializing: group.topics.initializing().count(),
        };
        self.share_groups.iter().map(overview).collect()
    }

    /// Runs `step` on a share group, and updates the group's timer. The group exists afterwards if it has records.
    fn with_share<T>(
        &mut self,
        name: &str,
        now: Now,
        out: &mut Out<'_>,
        step: impl FnOnce(&mut Step<'_>) -> T,
    ) -> T {
        let (key, mut group) =
            self.share_groups.remove_entry(name).unwrap_or_else(|| (name.to_owned(), Group::default()));
        let before = group.alarm();
        let epoch = group.stored.target_epoch;
        let result = step(&mut Step {
            name,
            group: &mut group,
            now,
            last_state_epoch: &mut self.last_state_epoch,
            records: &mut out.decision.records,
        });
        if epoch < group.stored.target_epoch {
            self.counts.rebalances += 1;
            self.news = Some(log_message(name, format_args!("epoch {} begins", group.stored.target_epoch)));
        }
        let mut after = Mono::NEVER;
        if group.exists() {
            after = group.alarm();
            self.share_groups.insert(key, group);
        }
        self.reschedule(Timer::Share, name, before, after);
        result
    }

    fn find_share(&self, name: &str) -> Result<&Group, Refused> {
        self.share_groups.get(name).ok_or_else(|| self.no_group_of_kind(name, "share"))
    }

    /// Checks that a share group exists, or may be created.
    fn check_share_creation(&self, name: &str) -> Result<(), Refused> {
        if self.share_groups.contains_key(name) || self.groups.contains_key(name) {
            return self.find_share(name).map(drop);
        }
        if self.is_full() {
            return Refused::new(ErrorCode::GroupMaxSizeReached, FULL);
        }
        Ok(())
    }

    pub(super) fn share_heartbeat(
        &mut self,
        now: Now,
        name: &str,
        beat: &Heartbeat,
        out: &mut Out<'_>,
    ) -> Result<Beaten, Refused> {
        match beat.epoch {
            0 => self.check_share_creation(name)?,
            _ => self.find_share(name).map(drop)?,
        }
        let result = self.with_share(name, now, out, |step| step.heartbeat(beat));
        let is_fenced = |refused: &Refused| {
            matches!(refused.code, ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch)
        };
        self.counts.fenced += u64::from(result.as_ref().is_err_and(is_fenced));
        result
    }

    /// Renews a session although the heartbeat cannot be handled now.
    pub(super) fn renew_share_session(&mut self, now: Now, name: &str, beat: &Heartbeat, out: &mut Out<'_>) {
        if self.share_groups.get(name).is_some_and(|group| group.sessions.contains_key(&beat.member)) {
            self.with_share(name, now, out, |step| {
                step.group.renew_session(&beat.member, now, beat.config.session_timeout_ms);
            });
        }
    }

    /// Removes the members whose sessions have ended, and returns their number.
    pub(super) fn wake_share(&mut self, now: Now, name: &str, out: &mut Out<'_>) -> usize {
        self.with_share(name, now, out, |step| step.expire_sessions())
    }

    pub(super) fn alter_share_offsets(
        &mut self,
        now: Now,
        name: &str,
        starts: &BTreeMap<PartitionId, Option<Offset>>,
        image: &Image,
        out: &mut Out<'_>,
    ) -> Result<BTreeSet<Uuid>, Refused> {
        self.check_share_creation(name)?;
        self.with_share(name, now, out, |step| step.alter_offsets(starts, image))
    }

    pub(super) fn delete_share_offsets(
        &mut self,
        now: Now,
        name: &str,
        topics: BTreeSet<Uuid>,
        out: &mut Out<'_>,
    ) -> Result<BTreeSet<Uuid>, Refused> {
        self.find_share(name)?;
        self.with_share(name, now, out, |step| step.delete_offsets(topics))
    }

    pub(super) fn delete_share(
        &mut self,
        now: Now,
        name: &str,
        out: &mut Out<'_>,
    ) -> Result<BTreeSet<Uuid>, Refused> {
        self.with_share(name, now, out, |step| step.delete())
    }

    /// Notes what the driver has done, and returns what is left to do.
    pub(super) fn advance_share(
        &mut self,
        now: Now,
        name: &str,
        progress: &Progress,
        image: &Image,
        out: &mut Out<'_>,
    ) -> Work {
        self.with_share(name, now, out, |step| step.advance(progress, image));
        self.share_work(name)
    }

    pub(super) fn describe_share(&self, name: &str) -> Result<Box<ConsumerDescription>, Refused> {
        let group = self.find_share(name)?;
        let stored = &group.stored;
        let members = stored.members.iter().map(|(id, subscription)| ConsumerMember {
            id: id.clone(),
            subscription: subscription.clone(),
            epoch: stored.current(id).epoch,
            held: stored.current(id).assigned.keys().copied().collect_tree(),
            target: BTreeSet::new(),
        });
        Ok(Box::new(ConsumerDescription {
            state: group.state(),
            epoch: stored.epoch,
            target_epoch: stored.target_epoch,
            assignor: "simple",
            members: members.collect(),
        }))
    }

    pub(super) fn share_partitions(&self, name: &str) -> Vec<PartitionId> {
        let group = self.share_groups.get(name).into_iter();
        group.flat_map(|group| group.topics.initialized().map(|(_, partition)| partition)).collect()
    }

    /// Whether a share group has members.
    pub fn has_share_members(&self, name: &str) -> bool {
        self.share_groups.get(name).is_some_and(|group| !group.stored.members.is_empty())
    }

    pub(super) fn share_work(&self, name: &str) -> Work {
        self.share_groups.get(name).map(Group::work).unwrap_or_default()
    }

    /// Whether a name belongs to a share group. A replica that has missed tombstones may still have one under the name of a
    /// later group of another kind, which must go on working.
    pub(super) fn is_share_group(&self, name: &str) -> bool {
        self.share_groups.contains_key(name) && !self.groups.contains_key(name)
    }

    /// Returns Kafka's answer if a request for another kind of group names a share group. For the requests that are left out,
    /// it is the same as for an unknown group.
    pub(super) fn refuse_other_kind(&self, request: &Request) -> Option<Answer> {
        let not_a = |name: &str, kind: &str| Refused {
            code: ErrorCode::GroupIdNotFound,
            why: format!("Group {name} is not a {kind} group."),
        };
        Some(match request {
            Request::Join(name, _) if self.is_share_group(name) => {
                Answer::Join(Joined::refused(ErrorCode::InconsistentGroupProtocol, ""))
            }
            Request::Commit(commit) if self.is_share_group(&commit.group) => {
                Answer::Commit(vec![ErrorCode::GroupIdNotFound; commit.offsets.len()])
            }
            Request::Describe(name) if self.is_share_group(name) => Answer::Group(Err(true)),
            Request::Consumer(name, _) if self.is_share_group(name) => {
                Answer::Consumer(Err(not_a(name, "consumer")))
            }
            Request::DescribeConsumers(name) if self.is_share_group(name) => {
                Answer::Consumers(Err(not_a(name, "consumer")))
            }
            Request::Streams(name, _) if self.is_share_group(name) => {
                Answer::Streams(Err(not_a(name, "streams")))
            }
            Request::DescribeStreams(name) if self.is_share_group(name) => {
                Answer::StreamsGroup(Err(not_a(name, "streams")))
            }
            _ => return None,
        })
    }

    pub(super) fn replay_share(&mut self, name: &str, change: impl FnOnce(&mut Group)) {
        let group = self.share_groups.entry(name.to_owned()).or_default();
        change(group);
        if !group.exists() {
            self.share_groups.remove(name);
        }
    }

    /// Starts the sessions of the loaded share groups.
    pub(super) fn restore_share_groups(&mut self, now: Now, image: &Image) {
        for (name, group) in &mut self.share_groups {
            group.is_unverified = true;
            let own = image.group_configs(name).get("share.session.timeout.ms");
            let session_ms =
                own.and_then(|ms| ms.trim().parse().ok()).unwrap_or(self.config.share_session_ms);
            // A member's three records may be in two batches, of which only the first was committed.
            let stored = &group.stored;
            let ids = stored.members.keys().chain(stored.targets.keys()).chain(stored.currents.keys());
            for id in ids.cloned().collect::<Vec<_>>() {
                group.renew_session(&id, now, session_ms);
            }
            if group.alarm() != Mono::NEVER {
                self.alarms.insert((group.alarm(), Timer::Share, name.clone()));
            }
        }
    }
}
