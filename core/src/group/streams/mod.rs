//! Streams groups (KIP-1071). Members send their topology, and the coordinator assigns its tasks.
//!
//! ```text
//! members, topology, topics ──► group epoch ──► target assignment ──► each member's current assignment
//! ```
//!
//! The epochs work as in the [consumer protocol](super::consumer). The unit of work is a task, which one
//! member runs and others may keep a standby copy of.

pub mod assignor;
mod commits;
mod group;
mod live;
mod reconcile;

use group::Group;
pub use live::Live;
use messages::{Beaten, Description, Heartbeat};
use stored::{Change, Stored};

pub use super::streams_model::{messages, stored, topology};
use super::{FULL, GroupCoordinator, Out, Timer, log_message, messages::Refused};
use crate::{controller::Image, errors::ErrorCode, limits::STREAMS_TOPOLOGY_MAX_BYTES, shard::Now};

/// The broker's settings for streams groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamsConfig {
    /// `group.streams.session.timeout.ms`.
    pub session_ms: i64,
    /// `group.streams.heartbeat.interval.ms`.
    pub heartbeat_ms: i32,
    /// `group.streams.max.size`.
    pub size_max: usize,
    /// `group.streams.num.standby.replicas`.
    pub standbys: usize,
    /// `group.streams.initial.rebalance.delay.ms`.
    pub initial_delay_ms: i64,
    /// `group.streams.assignment.interval.ms`.
    pub assignment_interval_ms: i64,
}

impl Default for StreamsConfig {
    fn default() -> StreamsConfig {
        StreamsConfig {
            session_ms: 45_000,
            heartbeat_ms: 5_000,
            size_max: i32::MAX as usize,
            standbys: 0,
            initial_delay_ms: 3_000,
            assignment_interval_ms: 1_000,
        }
    }
}

impl StreamsConfig {
    /// Returns these settings with the group-level overrides applied.
    pub(super) fn of(self, group: &str, image: &Image) -> StreamsConfig {
        let own = |name: &str| image.group_configs(group).get(name)?.trim().parse::<i32>().ok();
        StreamsConfig {
            session_ms: own("streams.session.timeout.ms").map_or(self.session_ms, i64::from),
            heartbeat_ms: own("streams.heartbeat.interval.ms").unwrap_or(self.heartbeat_ms),
            standbys: own("streams.num.standby.replicas").map_or(self.standbys, |count| count as usize),
            initial_delay_ms: own("streams.initial.rebalance.delay.ms")
                .map_or(self.initial_delay_ms, i64::from),
            assignment_interval_ms: own("streams.assignment.interval.ms")
                .map_or(self.assignment_interval_ms, i64::from),
            ..self
        }
    }
}

impl GroupCoordinator {
    /// Sets the defaults of streams groups, also for those that exist.
    pub fn set_streams_config(&mut self, config: StreamsConfig) {
        self.streams_config = config;
    }

    /// A streams group.
    pub fn streams(&self, name: &str) -> Option<&Stored> {
        match self.stored.get(name)? {
            super::Stored::Streams(stored) => Some(stored),
            super::Stored::Classic(_) | super::Stored::Consumers(_) => None,
        }
    }

    /// Runs `step` on a streams group, and updates the group's timer.
    fn with_streams<T>(
        &mut self,
        name: &str,
        config: StreamsConfig,
        now: Now,
        out: &mut Out<'_>,
        step: impl FnOnce(&mut Group<'_>) -> T,
    ) -> Option<T> {
        let Some(super::Live::Streams(live)) = self.groups.get_mut(name) else { return None };
        let Some(super::Stored::Streams(stored)) = self.stored.get_mut(name) else { return None };
        let (before, epoch) = (live.alarm(), stored.target_epoch());
        let result = step(&mut Group { name, stored, live, config, now, records: &mut out.decision.records });
        if epoch < stored.target_epoch() {
            self.counts.rebalances += 1;
            self.news = Some(log_message(name, format_args!("epoch {} begins", stored.target_epoch())));
        }
        let after = live.alarm();
        self.reschedule(Timer::Other, name, before, after);
        Some(result)
    }

    pub(super) fn streams_heartbeat(
        &mut self,
        now: Now,
        name: &str,
        beat: &Heartbeat,
        out: &mut Out<'_>,
    ) -> Result<Beaten, Refused> {
        let config = self.streams_config.of(name, &beat.image);
        if let Some(result) = self.with_streams(name, config, now, out, |group| group.heartbeat(beat)) {
            let is_fenced = |refused: &Refused| {
                matches!(refused.code, ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch)
            };
            self.counts.fenced += u64::from(result.as_ref().is_err_and(is_fenced));
            return result;
        }
        // An empty classic group becomes a streams group, with its offsets.
        if beat.epoch != 0 || !self.is_empty(name) || self.consumers(name).is_some() {
            return Err(self.no_group_of_kind(name, "streams"));
        }
        if self.is_full() && !self.groups.contains_key(name) {
            return Refused::new(ErrorCode::GroupMaxSizeReached, FULL);
        }
        let (mut stored, mut live, mut records) =
            (Box::<Stored>::default(), Box::<Live>::default(), self.tombstones(name));
        let beaten = Group { name, stored: &mut stored, live: &mut live, config, now, records: &mut records }
            .heartbeat(beat)?;
        out.decision.records.append(&mut records);
        if let Some(super::Live::Classic(group)) = self.groups.get_mut(name) {
            group.fail_parked_requests(out);
        }
        // As in Kafka, the first member's endpoint does not count as a change.
        live.endpoints_epoch = 0;
        self.stored.insert(name.to_owned(), super::Stored::Streams(stored));
        self.begin(name, super::Live::Streams(live));
        Ok(Beaten { endpoints_epoch: 0, ..beaten })
    }

    /// Renews a session although the heartbeat cannot be handled now.
    pub(super) fn renew_streams_session(
        &mut self,
        now: Now,
        name: &str,
        beat: &Heartbeat,
        out: &mut Out<'_>,
    ) {
        self.with_streams(name, self.streams_config.of(name, &beat.image), now, out, |group| {
            group.renew_session(&beat.member)
        });
    }

    pub(super) fn wake_streams(&mut self, now: Now, name: &str, out: &mut Out<'_>) -> Option<usize> {
        self.with_streams(name, self.streams_config, now, out, |group| group.wake())
    }

    pub(super) fn describe_streams(&self, name: &str) -> Result<Box<Description>, Refused> {
        let (Some(stored), Some(super::Live::Streams(live))) = (self.streams(name), self.groups.get(name))
        else {
            return Err(self.no_group_of_kind(name, "streams"));
        };
        let members = stored.members.iter().map(|(id, member)| {
            let tasks = [stored.target_of(id), &stored.current(id).assigned]
                .map(|tasks| tasks.active.len() + tasks.standby.len());
            group::bytes(id, member) + 8 * (tasks[0] + tasks[1])
        });
        let bytes = STREAMS_TOPOLOGY_MAX_BYTES + members.sum::<usize>();
        Ok(Box::new(Description {
            bytes,
            stored: stored.clone(),
            layout: live.derived.as_ref().map(|derived| derived.layout.clone()),
        }))
    }

    pub(super) fn replay_streams(&mut self, name: &str, change: &Change) {
        if let Some(super::Stored::Streams(stored)) = self.stored.get_mut(name) {
            stored.replay(change);
            if stored.is_nothing() {
                self.stored.remove(name);
            }
            return;
        }
        let mut stored = Box::<Stored>::default();
        stored.replay(change);
        // A tombstone must not delete a group of another type that now has the name.
        if !stored.is_nothing() {
            self.stored.insert(name.to_owned(), super::Stored::Streams(stored));
        }
    }
}
