//! The group coordinator, which manages group membership and committed offsets.
//!
//! The coordinator is the shard of one partition of `__consumer_offsets`. The state in [`records`] is
//! durable, and is rebuilt by replaying the log. Parked joins, sessions and timers are volatile, and are
//! reset when a coordinator loads.
//!
//! Members whose sessions expire are evicted in `wake` (`classic.rs`, `consumer/mod.rs`). The scripts in
//! `core/tests/group` show requests and responses line by line.

mod admin;
pub mod assignor;
pub mod classic;
mod committing;
pub mod consumer;
mod fingerprint;
mod last_changes;
pub mod member;
mod membership;
pub mod messages;
mod migration;
pub mod offsets;
pub mod records;
pub mod share;
mod share_messages;
mod share_topics;
pub mod stored;
pub mod streams;
mod streams_model;
pub mod subscription;

use std::collections::{BTreeMap, BTreeSet};

use classic::ClassicGroup;
use consumer::ConsumerConfig;
use messages::{Answer, Refused, Request};
use offsets::{Offsets, OpenOffsets};
use records::{CommittedOffset, Record, StoredGroup};
use stored::Change;

use crate::{
    collect::CollectTree,
    controller::Image,
    errors::ErrorCode,
    planted,
    shard::{Decided, Decision, Now, Shard, Ticket},
    types::{Mono, PartitionIndex, ProducerId, Timestamp, Uuid},
};

/// Why a coordinator refuses a new group.
const FULL: &str = "The coordinator has reached its group limit (ottla.groups.max).";

/// Returns the partition of `__consumer_offsets` that stores a group. Uses Java's string hash of the name, as
/// all Kafka tools do.
pub fn partition_of(group: &str, partitions: i32) -> i32 {
    let hash = group.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
    // `i32::MIN` has no absolute value, and maps to zero.
    hash.checked_abs().unwrap_or(0) % partitions
}

/// The settings of a coordinator.
#[derive(Clone, Debug)]
pub struct GroupConfig {
    /// The maximum number of groups in this coordinator.
    pub groups_max: usize,
    /// `group.max.size`.
    pub size_max: usize,
    /// `group.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay_ms: u64,
    /// `group.min.session.timeout.ms`.
    pub session_min_ms: i32,
    /// `group.max.session.timeout.ms`.
    pub session_max_ms: i32,
    /// `offset.metadata.max.bytes`; Kafka counts UTF-16 units.
    pub metadata_max_bytes: usize,
    /// `offsets.retention.minutes`, in milliseconds.
    pub retention_ms: i64,
    /// `offsets.retention.check.interval.ms`.
    pub check_interval_ms: u64,
    /// The settings of groups of the consumer protocol.
    pub consumer: ConsumerConfig,
    /// `group.share.session.timeout.ms`, for the loaded members of share groups that set no timeout of their own.
    pub share_session_ms: i32,
}

/// The durable state of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stored {
    /// A classic group.
    Classic(StoredGroup),
    /// A consumer group.
    Consumers(Box<stored::Stored>),
    /// A streams group.
    Streams(Box<streams::stored::Stored>),
}

/// The volatile state of a group.
#[derive(Clone, Debug)]
enum Live {
    Classic(Box<ClassicGroup>),
    Consumers(Box<consumer::Live>),
    Streams(Box<streams::Live>),
}

impl Live {
    fn alarm(&self) -> Mono {
        match self {
            Live::Classic(group) => group.alarm(),
            Live::Consumers(live) => live.alarm(),
            Live::Streams(live) => live.alarm(),
        }
    }
}

/// The kind of group that a timer belongs to. A name is not enough: see [`GroupCoordinator::is_share_group`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Timer {
    Share,
    Other,
}

/// Collects the output of a coordinator step.
pub struct Out<'a> {
    /// The records and responses emitted so far.
    pub decision: &'a mut Decision<Record, Answer>,
}

impl Out<'_> {
    fn reply(&mut self, ticket: Ticket, answer: impl Into<Answer>) {
        self.decision.replies.push((ticket, answer.into()));
    }
}

/// Event counters since the coordinator started, for metrics and simulation sweeps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// The number of new generations and target assignment epochs.
    pub rebalances: u64,
    /// The number of members that were evicted after a timeout.
    pub evictions: u64,
    /// The number of requests that were rejected for an unknown or stale member identity.
    pub fenced: u64,
}

/// Formats a log message about a group. The name is truncated and escaped, because clients can choose any
/// length and characters.
pub(crate) fn log_message(group: &str, what: std::fmt::Arguments<'_>) -> String {
    format!("group {:?}: {what}", &group[..group.floor_char_boundary(255)])
}

fn after(now: Now, ms: u64) -> Mono {
    now.mono + std::time::Duration::from_millis(ms)
}

fn positive(ms: i32) -> u64 {
    u64::try_from(ms).unwrap_or(0)
}

/// The coordinator for the groups in one partition of `__consumer_offsets`.
#[derive(Clone)]
pub struct GroupCoordinator {
    config: GroupConfig,
    streams_config: streams::StreamsConfig,
    /// Durable: groups as they are stored.
    stored: BTreeMap<String, Stored>,
    /// Durable: offsets.
    offsets: Offsets,
    last_changes: last_changes::LastChanges,
    /// Durable: offsets of open transactions.
    open: OpenOffsets,
    groups: BTreeMap<String, Live>,
    /// Share groups, each with its durable and its volatile state.
    share_groups: BTreeMap<String, share::Group>,
    /// Durable: see [`Record::StateEpoch`].
    last_state_epoch: i32,
    alarms: BTreeSet<(Mono, Timer, String)>,
    next_check: Mono,
    /// The last group that the running expiry check has visited.
    checked: Option<String>,
    counts: Counts,
    /// The log message for the latest rebalance or eviction.
    news: Option<String>,
}

impl GroupCoordinator {
    /// A coordinator that has replayed nothing yet.
    pub fn new(config: GroupConfig) -> GroupCoordinator {
        GroupCoordinator {
            config,
            streams_config: streams::StreamsConfig::default(),
            stored: BTreeMap::new(),
            offsets: Offsets::default(),
            last_changes: Default::default(),
            open: OpenOffsets::default(),
            groups: BTreeMap::new(),
            share_groups: BTreeMap::new(),
            last_state_epoch: 0,
            alarms: BTreeSet::new(),
            next_check: Mono::NEVER,
            checked: None,
            counts: Counts::default(),
            news: None,
        }
    }

    /// Whether both have the same durable state, as every replay of the same log must.
    pub fn stores_the_same_as(&self, other: &GroupCoordinator) -> bool {
        let is_same = |(a, b): (&share::Group, &share::Group)| a.stored == b.stored && a.topics == b.topics;
        self.durable() == other.durable()
            && self.last_state_epoch == other.last_state_epoch
            && self.share_groups.keys().eq(other.share_groups.keys())
            && self.share_groups.values().zip(other.share_groups.values()).all(is_same)
    }

    /// Returns the stored classic, consumer and streams groups, and the committed offsets.
    pub fn durable(&self) -> (&BTreeMap<String, Stored>, &Offsets) {
        (&self.stored, &self.offsets)
    }

    /// The topics that offsets are committed for.
    pub fn committed_topics(&self) -> BTreeSet<String> {
        let places = self.offsets.groups().flat_map(|group| self.offsets.of(group).into_iter().flatten());
        places.map(|((topic, _), _)| topic.clone()).collect_tree()
    }

    /// A group of the classic protocol.
    pub fn classic(&self, name: &str) -> Option<&ClassicGroup> {
        match self.groups.get(name)? {
            Live::Classic(group) => Some(group),
            Live::Consumers(_) | Live::Streams(_) => None,
        }
    }

    /// A group of the consumer protocol.
    pub fn consumers(&self, name: &str) -> Option<&stored::Stored> {
        match self.stored.get(name)? {
            Stored::Consumers(stored) => Some(stored),
            Stored::Classic(_) | Stored::Streams(_) => None,
        }
    }

    /// Returns the counts of events so far.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// Returns `GROUP_ID_NOT_FOUND` for a name that no group of this `kind` has.
    fn no_group_of_kind(&self, name: &str, kind: &str) -> Refused {
        let why = match self.groups.contains_key(name) {
            true => format!("Group {name} is not a {kind} group."),
            false => format!("Group {name} not found."),
        };
        Refused { code: ErrorCode::GroupIdNotFound, why }
    }

    /// Runs `step` on a classic group, and updates the group's timer.
    fn with<T>(&mut self, name: &str, step: impl FnOnce(&GroupConfig, &mut ClassicGroup) -> T) -> Option<T> {
        let Some(Live::Classic(group)) = self.groups.get_mut(name) else { return None };
        let (before, generation) = (group.alarm(), group.generation());
        let result = step(&self.config, group);
        if generation < group.generation() {
            self.counts.rebalances += 1;
            self.news = Some(log_message(name, format_args!("generation {} begins", group.generation())));
        }
        let after = group.alarm();
        self.reschedule(Timer::Other, name, before, after);
        Some(result)
    }

    /// Runs `step` on a consumer group, and updates the group's timer.
    fn with_consumers<T>(
        &mut self,
        name: &str,
        now: Now,
        out: &mut Out<'_>,
        step: impl FnOnce(&mut consumer::Group<'_>) -> T,
    ) -> Option<T> {
        let Some(Live::Consumers(live)) = self.groups.get_mut(name) else { return None };
        let Some(Stored::Consumers(stored)) = self.stored.get_mut(name) else { return None };
        let (before, epoch) = (live.alarm(), stored.target_epoch);
        let records = &mut out.decision.records;
        let mut group = consumer::Group { name, stored, live, config: &self.config, now, records };
        let result = step(&mut group);
        if epoch < stored.target_epoch {
            self.counts.rebalances += 1;
            self.news = Some(log_message(name, format_args!("epoch {} begins", stored.target_epoch)));
        }
        let after = live.alarm();
        self.reschedule(Timer::Other, name, before, after);
        Some(result)
    }

    fn reschedule(&mut self, timer: Timer, name: &str, before: Mono, after: Mono) {
        if before != after {
            self.alarms.remove(&(before, timer, name.to_owned()));
            if after != Mono::NEVER {
                self.alarms.insert((after, timer, name.to_owned()));
            }
        }
    }

    /// Installs a new group, and cancels the timer of any previous group with that name.
    fn begin(&mut self, name: &str, live: Live) {
        let after = live.alarm();
        let before = self.groups.insert(name.to_owned(), live).map_or(Mono::NEVER, |group| group.alarm());
        self.reschedule(Timer::Other, name, before, after);
    }
}

impl GroupCoordinator {
    fn replay_consumers(&mut self, name: &str, change: &Change) {
        let known = self.stored.get_mut(name);
        match (known, change.is_tombstone()) {
            (Some(Stored::Consumers(stored)), _) => {
                stored.replay(change);
                if stored.is_nothing() {
                    self.stored.remove(name);
                }
            }
            // The tombstone belongs to a group that no longer exists.
            (Some(Stored::Classic(_) | Stored::Streams(_)) | None, true) => {}
            (Some(Stored::Classic(_) | Stored::Streams(_)) | None, false) => {
                let mut stored = Box::new(stored::Stored::default());
                stored.replay(change);
                self.stored.insert(name.to_owned(), Stored::Consumers(stored));
            }
        }
    }
}

impl Shard for GroupCoordinator {
    type Request = Request;
    type Reply = Answer;
    type Record = Record;

    fn only_reads(&self, request: &Request) -> bool {
        match request {
            Request::Fetch(_)
            | Request::Describe(_)
            | Request::DescribeConsumers(_)
            | Request::DescribeStreams(_)
            | Request::DescribeShare(_)
            | Request::SharePartitions(_)
            | Request::List => true,
            // In a consumer group, a classic heartbeat may bump the epoch, which writes a record.
            Request::Heartbeat(group, ..) => !matches!(self.groups.get(group), Some(Live::Consumers(_))),
            Request::Join(..)
            | Request::Sync(..)
            | Request::Consumer(..)
            | Request::Streams(..)
            | Request::Share(..)
            | Request::AlterShareOffsets(..)
            | Request::DeleteShareOffsets(..)
            | Request::AdvanceShare(..)
            | Request::Leave(..)
            | Request::Commit(_)
            | Request::DeleteOffsets(..)
            | Request::Delete(_)
            | Request::TopicDeleted(..)
            | Request::LogsEnd(_) => false,
        }
    }

    fn put_off(&mut self, now: Now, request: &Request) {
        let decision = &mut Decision::default();
        let (group, member) = match request {
            Request::Streams(group, beat) => {
                return self.renew_streams_session(now, group, beat, &mut Out { decision });
            }
            Request::Share(group, beat) => {
                return self.renew_share_session(now, group, beat, &mut Out { decision });
            }
            Request::Consumer(group, beat) => (group, &beat.member),
            Request::Heartbeat(group, who, _) => (group, &who.member),
            Request::Join(..)
            | Request::Sync(..)
            | Request::Leave(..)
            | Request::Commit(_)
            | Request::Fetch(_)
            | Request::DeleteOffsets(..)
            | Request::Describe(_)
            | Request::DescribeConsumers(_)
            | Request::DescribeStreams(_)
            | Request::DescribeShare(_)
            | Request::SharePartitions(_)
            | Request::AlterShareOffsets(..)
            | Request::DeleteShareOffsets(..)
            | Request::AdvanceShare(..)
            | Request::Delete(_)
            | Request::List
            | Request::TopicDeleted(..)
            | Request::LogsEnd(_) => return,
        };
        self.with_consumers(group, now, &mut Out { decision }, |group| group.renew_session_if_member(member));
        assert!(decision.records.is_empty(), "renewing a session emits no records");
    }

    fn handle(&mut self, now: Now, ticket: Ticket, request: Request, decision: &mut Decided<Self>) {
        let out = &mut Out { decision };
        if let Some(refusal) = self.refuse_other_kind(&request) {
            return out.reply(ticket, refusal);
        }
        let answer = match request {
            Request::Join(group, join) => return self.join(now, ticket, group, join, out),
            Request::Sync(group, sync) => return self.sync(now, ticket, &group, sync, out),
            Request::Consumer(group, beat) => {
                Answer::Consumer(self.consumer_heartbeat(now, &group, &beat, out))
            }
            Request::Heartbeat(group, who, image) => {
                Answer::Heartbeat(self.heartbeat(now, &group, &who, &image, out))
            }
            Request::Leave(group, members) => self.leave(now, &group, &members, out),
            Request::Commit(commit) => self.commit(now, commit, out),
            Request::Fetch(fetch) => self.fetch(fetch),
            Request::DeleteOffsets(group, places) => self.delete_offsets(&group, &places, out),
            Request::Describe(group) => Answer::Group(self.describe(&group)),
            Request::DescribeConsumers(group) => Answer::Consumers(self.describe_consumers(&group)),
            Request::Streams(group, beat) => {
                Answer::Streams(self.streams_heartbeat(now, &group, &beat, out).map(Box::new))
            }
            Request::DescribeStreams(group) => Answer::StreamsGroup(self.describe_streams(&group)),
            Request::Share(group, beat) => {
                let result = self.share_heartbeat(now, &group, &beat, out);
                Answer::Share(result, !self.share_work(&group).is_empty())
            }
            Request::DescribeShare(group) => Answer::ShareGroup(self.describe_share(&group)),
            Request::SharePartitions(group) => Answer::SharePartitions(self.share_partitions(&group)),
            Request::AlterShareOffsets(group, starts, image) => {
                Answer::Accepted(self.alter_share_offsets(now, &group, &starts, &image, out))
            }
            Request::DeleteShareOffsets(group, topics) => {
                Answer::Accepted(self.delete_share_offsets(now, &group, topics, out))
            }
            Request::AdvanceShare(group, progress, image) => {
                Answer::Work(self.advance_share(now, &group, &progress, &image, out))
            }
            Request::Delete(group) if self.is_share_group(&group) => {
                Answer::Accepted(self.delete_share(now, &group, out))
            }
            Request::Delete(group) => Answer::Delete(self.delete(&group, out)),
            Request::List => Answer::Groups(self.list()),
            Request::TopicDeleted(topic, id) => {
                let is_its = |offset: &CommittedOffset| {
                    id.is_none_or(|id| offset.topic_id == Uuid::ZERO || offset.topic_id == id)
                };
                out.decision.records.extend(self.offsets.tombstones_in(&topic, is_its));
                let is_open = |key: &records::OffsetKey, offset: &_| key.topic == topic && is_its(offset);
                out.decision.records.extend(self.open.tombstones(&self.offsets, is_open));
                Answer::Done
            }
            Request::LogsEnd(ends) => {
                let end_of = |topic: &str, partition: PartitionIndex, _: &_| {
                    ends.get(&(topic.to_owned(), partition)).copied()
                };
                out.decision.records.extend(self.offsets.beyond(end_of));
                Answer::Done
            }
        };
        out.reply(ticket, answer);
    }

    fn take_news(&mut self) -> Option<String> {
        self.news.take()
    }

    fn next_alarm(&self) -> Mono {
        self.alarms.first().map_or(Mono::NEVER, |(at, ..)| *at).min(self.next_check)
    }

    fn alarm(&mut self, now: Now, decision: &mut Decided<Self>) {
        let out = &mut Out { decision };
        // Handle one group at a time. The driver appends its records before it calls again.
        let due = self.alarms.first().filter(|(at, ..)| *at <= now.mono).cloned();
        if let Some((_, timer, name)) = due {
            let gone = match self.groups.get(&name) {
                _ if timer == Timer::Share => Some(self.wake_share(now, &name, out)),
                Some(Live::Consumers(_)) => {
                    let before = self.before(&name);
                    let gone = self.with_consumers(&name, now, out, |group| group.wake());
                    self.downgrade(now, &name, before, out);
                    gone
                }
                Some(Live::Streams(_)) => self.wake_streams(now, &name, out),
                Some(Live::Classic(_)) | None => {
                    self.with(&name, |config, group| group.wake(config, now, out))
                }
            };
            if let Some(gone @ 1..) = gone {
                self.counts.evictions += gone as u64;
                self.news =
                    Some(log_message(&name, format_args!("a time-out removes {gone} of its members")));
            }
        } else if self.next_check <= now.mono {
            self.expire_next_group(now, out);
        }
    }

    fn replays_at(&mut self, time: Timestamp) {
        self.last_changes.replays_at(time);
    }

    fn replay(&mut self, record: &Record) {
        match record {
            Record::Group(name, Some(group)) => {
                self.stored.insert(name.clone(), Stored::Classic(group.clone()));
            }
            Record::Group(name, None) => {
                // The name may now belong to a group of another type.
                if matches!(self.stored.get(name), Some(Stored::Classic(_))) {
                    self.stored.remove(name);
                }
            }
            Record::Consumers(name, change) => self.replay_consumers(name, change),
            Record::Streams(name, change) => self.replay_streams(name, change),
            Record::ShareMembers(name, change) => {
                self.replay_share(name, |group| group.stored.replay(change))
            }
            Record::ShareTopics(name, topics) => {
                self.replay_share(name, |group| group.topics.clone_from(topics))
            }
            Record::StateEpoch(epoch) => self.last_state_epoch = *epoch,
            Record::Offset(key, value) => {
                self.open.is_followed(key);
                self.offsets.replay(key, value.as_ref());
            }
        }
        if let Record::Group(name, _) | Record::Consumers(name, _) | Record::Streams(name, _) = record {
            self.last_changes.note(name, self.stored.contains_key(name));
        }
    }

    fn replay_within(&mut self, producer: ProducerId, record: &Record) {
        if let Record::Offset(key, Some(offset)) = record {
            self.open.add(producer, key, offset);
        }
    }

    fn transaction_ended(&mut self, producer: ProducerId, is_committed: bool) {
        let ended = self.open.end(producer, is_committed);
        planted!("group/commits-aborted-offsets": is_committed = true);
        for (key, offset) in ended.into_iter().filter(|_| is_committed) {
            self.offsets.replay(&key, Some(&offset));
        }
    }

    fn loaded(&mut self, now: Now, image: &Image) {
        self.next_check = now.mono + std::time::Duration::from_millis(self.config.check_interval_ms);
        for (name, stored) in &mut self.stored {
            let live = match stored {
                Stored::Classic(stored) => Live::Classic(Box::new(ClassicGroup::restore(name, stored, now))),
                Stored::Streams(stored) => Live::Streams(Box::new(streams::Live::restore(
                    stored,
                    self.streams_config.of(name, image).session_ms,
                    now,
                ))),
                Stored::Consumers(stored) => {
                    stored.mend();
                    let own = image.group_configs(name).get("consumer.session.timeout.ms");
                    let session_ms =
                        own.and_then(|ms| ms.parse().ok()).unwrap_or(self.config.consumer.session_ms);
                    Live::Consumers(Box::new(consumer::Live::restore(stored, session_ms, now)))
                }
            };
            if live.alarm() != Mono::NEVER {
                self.alarms.insert((live.alarm(), Timer::Other, name.clone()));
            }
            self.groups.insert(name.clone(), live);
        }
        for name in self.offsets.groups().chain(self.open.groups()) {
            let fresh = || Live::Classic(Box::new(ClassicGroup::new(name, now)));
            self.groups.entry(name.to_owned()).or_insert_with(fresh);
        }
        self.restore_share_groups(now, image);
    }
}
