//! Share groups in the group coordinator: their members, their assignments, and the partitions that have state.
//!
//! [`Coordinator`] is the shard of a partition of `__consumer_offsets`. It wraps the [`GroupCoordinator`], which has the other
//! kinds of groups, and sees to it that a name belongs to one kind. It does not call the share coordinator itself: it stores
//! what is due there as [`Work`], which its driver carries out and reports as [`Progress`].

mod assignor;
mod members;
mod messages;
mod offsets;
mod records;
mod restore;
mod step;
mod topics;

use std::collections::{BTreeMap, BTreeSet};

use self::step::{Group, Step};
pub use self::{
    messages::{Answer, Heartbeat, Progress, Request, Work},
    records::Record,
    restore::restored_records,
    topics::{Deletion, Initialization, PARTITIONS_MAX, Start, TOPICS_MAX, Topics},
};
use crate::{
    collect::CollectTree,
    controller::Image,
    errors::ErrorCode,
    group::{
        Counts, GroupCoordinator, log_message,
        messages::{self as base, Beaten, ConsumerDescription, ConsumerMember, Joined, Listed, Refused},
    },
    shard::{Decided, Decision, Now, Shard, Ticket},
    types::{Mono, PartitionId, ProducerId, Timestamp},
};

/// A coordinator of all kinds of groups.
pub struct Coordinator {
    base: GroupCoordinator,
    groups: BTreeMap<String, Group>,
    /// Durable: see [`Record::StateEpoch`].
    last_state_epoch: i32,
    /// The session timeout of a loaded member whose group sets none.
    session_timeout_ms: i32,
    alarms: BTreeSet<(Mono, String)>,
    counts: Counts,
    /// The last rebalance or eviction, in words.
    news: Option<String>,
}

/// What the metrics show of a share group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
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

impl Coordinator {
    /// Returns a coordinator that has replayed nothing yet. `session_timeout_ms` is `group.share.session.timeout.ms`.
    pub fn new(base: GroupCoordinator, session_timeout_ms: i32) -> Coordinator {
        Coordinator {
            base,
            groups: BTreeMap::new(),
            last_state_epoch: 0,
            session_timeout_ms,
            alarms: BTreeSet::new(),
            counts: Counts::default(),
            news: None,
        }
    }

    /// The coordinator of the other kinds of groups.
    pub fn base(&self) -> &GroupCoordinator {
        &self.base
    }

    /// The same, to change its settings.
    pub fn base_mut(&mut self) -> &mut GroupCoordinator {
        &mut self.base
    }

    /// Whether both have the same durable state.
    pub fn stores_the_same_as(&self, other: &Coordinator) -> bool {
        let is_same = |(a, b): (&Group, &Group)| a.stored == b.stored && a.topics == b.topics;
        self.base.durable() == other.base.durable()
            && self.last_state_epoch == other.last_state_epoch
            && self.groups.keys().eq(other.groups.keys())
            && self.groups.values().zip(other.groups.values()).all(is_same)
    }

    /// Returns the counts of events in all groups so far.
    pub fn counts(&self) -> Counts {
        let (own, base) = (self.counts, self.base.counts());
        Counts {
            rebalances: own.rebalances + base.rebalances,
            evictions: own.evictions + base.evictions,
            fenced: own.fenced + base.fenced,
        }
    }

    /// Returns the share groups that need a [`Request::Advance`]: they have work, or their topics have changed.
    pub fn groups_with_work(&self, image: &Image) -> Vec<String> {
        let has_work = |group: &Group| !group.work().is_empty() || group.topics.is_behind(image);
        self.groups.iter().filter(|(_, group)| has_work(group)).map(|(name, _)| name.clone()).collect()
    }

    /// Returns an overview of each share group.
    pub fn overviews(&self) -> Vec<Overview> {
        let overview = |(name, group): (&String, &Group)| Overview {
            name: name.clone(),
            members: group.stored.members.len(),
            partitions: self.partitions(name),
            initializing: group.topics.initializing().count(),
        };
        self.groups.iter().map(overview).collect()
    }

    /// Lets `step` work on a share group. The group exists afterwards if it has records.
    fn with<T>(
        &mut self,
        name: &str,
        now: Now,
        out: &mut Decided<Self>,
        step: impl FnOnce(&mut Step<'_>) -> T,
    ) -> T {
        let (name, mut group) =
            self.groups.remove_entry(name).unwrap_or_else(|| (name.to_owned(), Group::default()));
        self.alarms.remove(&(group.alarm(), name.clone()));
        let (epoch, last_state_epoch) = (group.stored.target_epoch, &mut self.last_state_epoch);
        let result = step(&mut Step {
            name: &name,
            group: &mut group,
            now,
            last_state_epoch,
            records: &mut out.records,
        });
        if epoch < group.stored.target_epoch {
            self.counts.rebalances += 1;
            self.news = Some(log_message(&name, format_args!("epoch {} begins", group.stored.target_epoch)));
        }
        if group.exists() {
            if group.alarm() != Mono::NEVER {
                self.alarms.insert((group.alarm(), name.clone()));
            }
            self.groups.insert(name, group);
        }
        self.base.set_share_groups(self.groups.len());
        result
    }

    /// Lets the other kinds of groups take a step.
    fn with_base(
        &mut self,
        out: &mut Decided<Self>,
        step: impl FnOnce(&mut GroupCoordinator, &mut Decided<GroupCoordinator>),
    ) {
        let mut decision = Decision::default();
        step(&mut self.base, &mut decision);
        out.within = decision.within;
        out.records.extend(decision.records.into_iter().map(Record::Base));
        out.replies
            .extend(decision.replies.into_iter().map(|(ticket, answer)| (ticket, Answer::Base(answer))));
    }

    fn find(&self, name: &str) -> Result<&Group, Refused> {
        self.groups.get(name).ok_or_else(|| {
            let what = if self.base.has_group(name) { "is not a share group" } else { "not found" };
            Refused { code: ErrorCode::GroupIdNotFound, why: format!("Group {name} {what}.") }
        })
    }

    /// Checks that a share group exists, or may be created.
    fn check_creation(&self, name: &str) -> Result<(), Refused> {
        if self.groups.contains_key(name) || self.base.has_group(name) {
            return self.find(name).map(drop);
        }
        if self.base.is_full() {
            let why = "The coordinator has reached its group limit (ottla.groups.max).";
            return Refused::new(ErrorCode::GroupMaxSizeReached, why);
        }
        Ok(())
    }

    fn heartbeat(
        &mut self,
        name: &str,
        beat: &Heartbeat,
        now: Now,
        out: &mut Decided<Self>,
    ) -> Result<Beaten, Refused> {
        match beat.epoch {
            0 => self.check_creation(name)?,
            _ => self.find(name).map(drop)?,
        }
        let result = self.with(name, now, out, |step| step.heartbeat(beat));
        let is_fenced = |refused: &Refused| {
            matches!(refused.code, ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch)
        };
        self.counts.fenced += u64::from(result.as_ref().is_err_and(is_fenced));
        result
    }

    fn describe(&self, name: &str) -> Result<Box<ConsumerDescription>, Refused> {
        let group = self.find(name)?;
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

    fn partitions(&self, name: &str) -> Vec<PartitionId> {
        let group = self.groups.get(name).into_iter();
        group.flat_map(|group| group.topics.initialized().map(|(_, partition)| partition)).collect()
    }

    fn work(&self, name: &str) -> Work {
        self.groups.get(name).map(Group::work).unwrap_or_default()
    }

    /// Whether a name belongs to a share group. A replica that has missed tombstones may still have one under the name of a
    /// later group of another kind, which must go on working.
    fn is_share_group(&self, name: &str) -> bool {
        self.groups.contains_key(name) && !self.base.has_group(name)
    }

    /// Returns Kafka's answer if a request for another kind of group names a share group. For the requests that are left out,
    /// it is the same as for an unknown group.
    fn refuse_other_kind(&self, request: &base::Request) -> Option<base::Answer> {
        use base::{Answer as A, Request as R};
        let not_a = |name: &str, kind: &str| Refused {
            code: ErrorCode::GroupIdNotFound,
            why: format!("Group {name} is not a {kind} group."),
        };
        Some(match request {
            R::Join(name, _) if self.is_share_group(name) => {
                A::Join(Joined::refused(ErrorCode::InconsistentGroupProtocol, ""))
            }
            R::Commit(commit) if self.is_share_group(&commit.group) => {
                A::Commit(vec![ErrorCode::GroupIdNotFound; commit.offsets.len()])
            }
            R::Describe(name) if self.is_share_group(name) => A::Group(Err(true)),
            R::Consumer(name, _) if self.is_share_group(name) => A::Consumer(Err(not_a(name, "consumer"))),
            R::DescribeConsumers(name) if self.is_share_group(name) => {
                A::Consumers(Err(not_a(name, "consumer")))
            }
            R::Streams(name, _) if self.is_share_group(name) => A::Streams(Err(not_a(name, "streams"))),
            R::DescribeStreams(name) if self.is_share_group(name) => {
                A::StreamsGroup(Err(not_a(name, "streams")))
            }
            _ => return None,
        })
    }

    fn handle_base(&mut self, now: Now, ticket: Ticket, request: base::Request, out: &mut Decided<Self>) {
        if let Some(answer) = self.refuse_other_kind(&request) {
            return out.replies.push((ticket, Answer::Base(answer)));
        }
        self.with_base(out, |base, decision| base.handle(now, ticket, request, decision));
        if let Some((_, Answer::Base(base::Answer::Groups(listed)))) = out.replies.last_mut() {
            listed.extend(self.groups.iter().map(|(name, group)| Listed {
                group: name.clone(),
                protocol_type: "share".to_owned(),
                state: group.state(),
                kind: "share",
            }));
        }
    }

    fn replay_into(&mut self, name: &str, change: impl FnOnce(&mut Group)) {
        let group = self.groups.entry(name.to_owned()).or_default();
        change(group);
        if !group.exists() {
            self.groups.remove(name);
        }
    }
}

impl Shard for Coordinator {
    type Request = Request;
    type Reply = Answer;
    type Record = Record;

    fn only_reads(&self, request: &Request) -> bool {
        match request {
            Request::Base(request) => self.base.only_reads(request),
            Request::Describe(_) | Request::Partitions(_) => true,
            Request::Heartbeat(..)
            | Request::AlterOffsets(..)
            | Request::DeleteOffsets(..)
            | Request::Delete(_)
            | Request::Advance(..) => false,
        }
    }

    fn put_off(&mut self, now: Now, request: &Request) {
        if let Request::Base(request) = request {
            self.base.put_off(now, request);
        } else if let Request::Heartbeat(name, beat) = request
            && self.groups.get(name).is_some_and(|group| group.sessions.contains_key(&beat.member))
        {
            self.with(name, now, &mut Decision::default(), |step| {
                step.group.renew_session(&beat.member, now, beat.config.session_timeout_ms);
            });
        }
    }

    fn handle(&mut self, now: Now, ticket: Ticket, request: Request, out: &mut Decided<Self>) {
        let answer = match request {
            Request::Base(request) => return self.handle_base(now, ticket, request, out),
            Request::Heartbeat(name, beat) => {
                let result = self.heartbeat(&name, &beat, now, out);
                Answer::Heartbeat(result, !self.work(&name).is_empty())
            }
            Request::Describe(name) => Answer::Description(self.describe(&name)),
            Request::Partitions(name) => Answer::Partitions(self.partitions(&name)),
            Request::AlterOffsets(name, starts, image) => Answer::Accepted(
                self.check_creation(&name)
                    .and_then(|()| self.with(&name, now, out, |step| step.alter_offsets(&starts, &image))),
            ),
            Request::DeleteOffsets(name, topics) => {
                let found = self.find(&name).map(drop);
                Answer::Accepted(
                    found.and_then(|()| self.with(&name, now, out, |step| step.delete_offsets(topics))),
                )
            }
            Request::Delete(name) if self.is_share_group(&name) => {
                Answer::Accepted(self.with(&name, now, out, |step| step.delete()))
            }
            Request::Delete(name) => return self.handle_base(now, ticket, base::Request::Delete(name), out),
            Request::Advance(name, progress, image) => {
                self.with(&name, now, out, |step| step.advance(&progress, &image));
                Answer::Work(self.work(&name))
            }
        };
        out.replies.push((ticket, answer));
    }

    fn take_news(&mut self) -> Option<String> {
        self.news.take().or_else(|| self.base.take_news())
    }

    fn next_alarm(&self) -> Mono {
        self.alarms.first().map_or(Mono::NEVER, |(at, _)| *at).min(self.base.next_alarm())
    }

    fn alarm(&mut self, now: Now, out: &mut Decided<Self>) {
        let Some((_, name)) = self.alarms.first().filter(|(at, _)| *at <= now.mono).cloned() else {
            return self.with_base(out, |base, decision| base.alarm(now, decision));
        };
        let removed = self.with(&name, now, out, |step| step.expire_sessions());
        self.counts.evictions += removed as u64;
        self.news = Some(log_message(&name, format_args!("a time-out removes {removed} of its members")));
    }

    fn replays_at(&mut self, time: Timestamp) {
        self.base.replays_at(time);
    }

    fn replay(&mut self, record: &Record) {
        match record {
            Record::Base(record) => self.base.replay(record),
            Record::Members(name, change) => self.replay_into(name, |group| group.stored.replay(change)),
            Record::Topics(name, topics) => self.replay_into(name, |group| group.topics.clone_from(topics)),
            Record::StateEpoch(epoch) => self.last_state_epoch = *epoch,
        }
    }

    fn replay_within(&mut self, producer: ProducerId, record: &Record) {
        if let Record::Base(record) = record {
            self.base.replay_within(producer, record);
        }
    }

    fn transaction_ended(&mut self, producer: ProducerId, is_committed: bool) {
        self.base.transaction_ended(producer, is_committed);
    }

    fn loaded(&mut self, now: Now) {
        let image = self.base.loading_image();
        self.base.loaded(now);
        self.base.set_share_groups(self.groups.len());
        for (name, group) in &mut self.groups {
            group.is_unverified = true;
            let own = image.group_configs(name).get("share.session.timeout.ms");
            let session_ms = own.and_then(|ms| ms.trim().parse().ok()).unwrap_or(self.session_timeout_ms);
            // A member's three records may be in two batches, of which only the first was committed.
            let stored = &group.stored;
            let ids = stored.members.keys().chain(stored.targets.keys()).chain(stored.currents.keys());
            for id in ids.cloned().collect::<Vec<_>>() {
                group.renew_session(&id, now, session_ms);
            }
            if group.alarm() != Mono::NEVER {
                self.alarms.insert((group.alarm(), name.clone()));
            }
        }
    }
}
