//! Sessions of brokers: which ones send heartbeats, since when, and from where. The log has none of this.

use std::{collections::BTreeMap, time::Duration};

use super::{BrokerImage, Image, clocks::ahead_of_median};
use crate::types::{BrokerEpoch, Mono, NodeId, Timestamp, Uuid};

/// How long a broker has for its next heartbeat after its connection was lost, beside [`GRACE_ROUND_TRIPS`].
pub const LOST_CONNECTION_GRACE: Duration = Duration::from_millis(60);
/// A new connection takes a round trip, what both sides know another, the heartbeat a third; one is to spare.
const GRACE_ROUND_TRIPS: u32 = 4;
/// The part of a session that the moment never exceeds: a request that had to wait for a commit tells no round trip.
const GRACE_SHARE: u32 = 9;
/// The round trip of a broker whose release does not send it.
const ROUND_TRIP_OTHERWISE: Duration = Duration::from_millis(50);

/// A broker that is heard of.
#[derive(Clone, Copy, Debug)]
pub struct Heartbeat {
    /// The broker's id.
    pub node: NodeId,
    /// The broker epoch.
    pub epoch: BrokerEpoch,
    /// How far it has the metadata.
    pub metadata_offset: i64,
    /// The broker wants to be, or to stay, fenced.
    pub wants_fence: bool,
    /// The broker wants to stop.
    pub wants_shutdown: bool,
    /// The broker's disk is full.
    pub is_disk_full: bool,
    /// The broker's wall clock, if its release sends it.
    pub wall: Option<Timestamp>,
    /// How far its wall clock has jumped ahead, in milliseconds, as far as it does not believe that.
    pub doubted_ms: i64,
    /// How long its last request to the controller took, if its release sends it.
    pub round_trip: Option<Duration>,
    /// The newest kind of metadata record that the broker reads; 0 for releases that do not say.
    pub newest_kind: i32,
    /// The connection on which the heartbeat came, 0 within the controller's own process.
    pub connection: u64,
}

/// The last heartbeat of a broker, or its registration.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Session {
    pub(super) epoch: BrokerEpoch,
    pub(super) deadline: Mono,
    /// `None` until this controller has heard from the broker itself.
    heard_at: Option<Mono>,
    /// The connection on which that was.
    connection: u64,
    round_trip: Duration,
    metadata_offset: i64,
    /// The offset up to which all other active brokers must have the metadata before this one may stop.
    pub(super) stops_after: Option<i64>,
    /// How far its wall clock was ahead of this controller's monotonic one when the last heartbeat came.
    wall_ahead_ms: Option<i64>,
    /// How much of that it does not believe.
    doubted_ms: i64,
    /// Another process that asked for this broker's id, and when it did first.
    rival: Option<(Uuid, Mono)>,
}

impl Session {
    fn new(epoch: BrokerEpoch, deadline: Mono) -> Session {
        Session {
            epoch,
            deadline,
            heard_at: None,
            connection: 0,
            round_trip: ROUND_TRIP_OTHERWISE,
            metadata_offset: -1,
            stops_after: None,
            wall_ahead_ms: None,
            doubted_ms: 0,
            rival: None,
        }
    }
}

/// Whether the process that registered with an id before still runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Earlier {
    /// The process has ended, as far as the controller can know.
    Ended,
    /// The process may have ended, or its next heartbeat is not due yet.
    Unknown,
    /// The process has sent a heartbeat since the other process asked.
    Lives,
}

/// The sessions of all brokers. They begin again with each controller.
#[derive(Clone, Debug, Hash)]
pub struct Sessions {
    timeout: Duration,
    brokers: BTreeMap<NodeId, Session>,
}

impl Sessions {
    /// Gives every broker of the image the time of a session for its first heartbeat.
    pub fn new(image: &Image, timeout: Duration, now: Mono) -> Sessions {
        let begin = |b: &BrokerImage| (b.node, Session::new(b.epoch, now + timeout));
        Sessions { timeout, brokers: image.brokers().map(begin).collect() }
    }

    /// Ends the session of the controller before this one: its connection was lost long enough ago for others to elect
    /// another.
    pub fn is_gone(&mut self, node: NodeId, now: Mono) {
        if let Some(session) = self.brokers.get_mut(&node) {
            session.deadline = now;
        }
    }

    /// Gives a broker a moment for another heartbeat after a connection of it was lost. Only the connection of the last
    /// heartbeat counts: a broker that has opened another may close the one before, or the network may drop that late.
    pub fn lost(&mut self, node: NodeId, connection: u64, now: Mono) {
        if let Some(session) = self.brokers.get_mut(&node).filter(|s| s.connection == connection) {
            let grace = LOST_CONNECTION_GRACE + session.round_trip * GRACE_ROUND_TRIPS;
            session.deadline = session.deadline.min(now + grace.min(self.timeout / GRACE_SHARE));
        }
    }

    /// When the next active broker is to be fenced unless it sends a heartbeat.
    pub fn deadline(&self, image: &Image) -> Mono {
        let active = image.brokers().filter(|b| !b.is_fenced).map(|b| b.node);
        active.filter_map(|node| Some(self.brokers.get(&node)?.deadline)).min().unwrap_or(Mono::NEVER)
    }

    /// Brokers that are to be fenced.
    pub fn overdue(&self, image: &Image, now: Mono) -> Vec<NodeId> {
        let is_overdue = |node: &NodeId| self.brokers.get(node).is_none_or(|session| session.deadline <= now);
        image.brokers().filter(|b| !b.is_fenced).map(|b| b.node).filter(is_overdue).collect()
    }

    /// Begins the session of a broker that registers.
    pub(super) fn begin(&mut self, node: NodeId, epoch: BrokerEpoch, connection: u64, now: Mono) {
        let session = Session::new(epoch, now + self.timeout);
        self.brokers.insert(node, Session { heard_at: Some(now), connection, ..session });
    }

    /// Notes the connection on which a broker asks. Returns whether the broker has used a later one since: then its request
    /// was on the way for long, and what it says may not be so any more.
    pub(super) fn is_overtaken(&mut self, node: NodeId, connection: u64) -> bool {
        let Some(session) = self.brokers.get_mut(&node) else { return false };
        let is_overtaken = connection < session.connection;
        session.connection = session.connection.max(connection);
        is_overtaken
    }

    /// Takes a heartbeat; returns the session.
    pub(super) fn hear(&mut self, beat: &Heartbeat, now: Mono) -> &mut Session {
        let session = self.brokers.entry(beat.node).or_insert(Session::new(beat.epoch, now));
        if session.epoch != beat.epoch {
            *session = Session::new(beat.epoch, now);
        }
        session.deadline = now + self.timeout;
        session.heard_at = Some(now);
        session.connection = beat.connection;
        session.round_trip = beat.round_trip.unwrap_or(ROUND_TRIP_OTHERWISE);
        session.metadata_offset = session.metadata_offset.max(beat.metadata_offset);
        session.wall_ahead_ms = beat.wall.map(|wall| wall.0.saturating_sub((now.0 / 1_000_000) as i64));
        session.doubted_ms = beat.doubted_ms;
        session
    }

    /// Judges the process that a broker's id belongs to, when another asks for the id.
    ///
    /// The end of a process ends its connection, which [`Sessions::lost`] tells. A machine that lost its power ends none:
    /// two heartbeats at the least are missing after half of the session. A new controller that has had no
    /// heartbeat yet waits for one for a whole session, unless `is_successor` says that the other process has taken the
    /// earlier one's place.
    pub(super) fn earlier(&mut self, node: NodeId, other: Uuid, is_successor: bool, now: Mono) -> Earlier {
        let timeout = self.timeout;
        let Some(session) = self.brokers.get_mut(&node) else { return Earlier::Ended };
        let is_silent = match session.heard_at {
            Some(at) => at + timeout / 2 <= now,
            None => is_successor,
        };
        if session.deadline <= now || is_silent {
            return Earlier::Ended;
        }
        let asked_at = match session.rival {
            Some((rival, at)) if rival == other => at,
            _ => now,
        };
        session.rival = Some((other, asked_at));
        if session.heard_at.is_some_and(|at| asked_at < at) { Earlier::Lives } else { Earlier::Unknown }
    }

    /// Returns how far a broker's wall clock is ahead of the median of all brokers that sent a heartbeat within their
    /// session.
    pub(super) fn clock_skew_ms(&self, node: NodeId, now: Mono) -> Option<i64> {
        let own = self.brokers.get(&node)?.wall_ahead_ms?;
        let alive = self.brokers.values().filter(|session| now < session.deadline);
        ahead_of_median(own, alive.filter_map(|session| session.wall_ahead_ms).collect())
    }

    /// Returns the least that another broker doubts of its clock, of those that sent one within their session.
    pub(super) fn doubted_ms(&self, node: NodeId, now: Mono) -> Option<i64> {
        let others = self.brokers.iter().filter(|(other, session)| **other != node && now < session.deadline);
        others.filter(|(_, s)| s.wall_ahead_ms.is_some()).map(|(_, session)| session.doubted_ms).min()
    }

    /// How far all active brokers have the metadata, but for one.
    pub(super) fn known_to_others(&self, image: &Image, but: NodeId) -> i64 {
        let others = image.brokers().filter(|b| b.is_active() && b.node != but);
        others.map(|b| self.brokers.get(&b.node).map_or(-1, |s| s.metadata_offset)).min().unwrap_or(i64::MAX)
    }
}
