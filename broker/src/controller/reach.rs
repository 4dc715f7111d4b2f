//! Tracks whether this broker can reach the controller and the leaders that it follows.
//!
//! A broker's metadata is only as current as its last contact with the controller. This state keeps it from
//! directing clients to leaders that are probably stale.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    time::Duration,
};

use ottla_core::{
    collect::CollectTree,
    types::{Mono, NodeId},
};
use parking_lot::Mutex;

/// How long a leader is reported to clients as unavailable after the connection to it is lost. By then either
/// a new leader is elected, or only this broker cannot reach the old one.
const LOST_MAX: Duration = Duration::from_secs(1);

/// How long a broker counts as recently fenced. librdkafka looks for new leaders once a second.
const JUST_FENCED: Duration = Duration::from_secs(3);

/// The state of a broker's connections to other nodes.
#[derive(Default)]
pub(crate) struct Connectivity {
    /// The leaders that are currently disconnected, with the time at which each connection was lost.
    lost: Mutex<BTreeMap<NodeId, Mono>>,
    /// When this node learned that each of these brokers was fenced.
    fenced: Mutex<BTreeMap<NodeId, Mono>>,
    /// The time of the last heartbeat response, in nanoseconds of [`Mono`].
    pub(super) controller_heard_at: AtomicU64,
    /// Another broker has reported this one as fenced, so its partitions have new leaders.
    pub(super) is_deposed: AtomicBool,
    /// Disk syncs are hanging. This broker has asked to be fenced, and may be unable to learn the new
    /// leaders.
    is_stuck: AtomicBool,
}

impl Connectivity {
    /// Records that the connection to `leader` was lost or could not be established.
    pub(crate) fn lost_leader(&self, leader: NodeId, now: Mono) {
        self.lost.lock().entry(leader).or_insert(now);
    }

    /// Records that `leader` is reachable again, or is no longer followed.
    pub(crate) fn found_leader(&self, leader: NodeId) {
        self.lost.lock().remove(&leader);
    }

    /// Returns the leaders lost within `LOST_MAX`. Clients that look them up are asked to retry, because an
    /// election or a reconnection is imminent.
    pub(crate) fn lost_leaders(&self, now: Mono) -> BTreeSet<NodeId> {
        self.lost_within(now, LOST_MAX)
    }

    /// Whether fetching from a leader has failed, and no new connection has been made.
    pub(crate) fn is_lost(&self, leader: NodeId) -> bool {
        self.lost.lock().contains_key(&leader)
    }

    /// Leaders that were lost less than `time` ago.
    pub(crate) fn lost_within(&self, now: Mono, time: Duration) -> BTreeSet<NodeId> {
        let lost = self.lost.lock();
        lost.iter().filter(|(_, since)| now.since(**since) < time).map(|(leader, _)| *leader).collect_tree()
    }

    /// Records that the controller has fenced `node`.
    pub(crate) fn note_fenced(&self, node: NodeId, now: Mono) {
        self.fenced.lock().insert(node, now);
    }

    /// Whether `node` was fenced within `JUST_FENCED`.
    pub(crate) fn was_just_fenced(&self, node: NodeId, now: Mono) -> bool {
        self.fenced.lock().get(&node).is_some_and(|at| now.since(*at) < JUST_FENCED)
    }

    /// Records a heartbeat response from the controller.
    pub(crate) fn record_heartbeat_response(&self, now: Mono) {
        self.controller_heard_at.store(now.0, Ordering::Relaxed);
        self.is_deposed.store(false, Ordering::Relaxed);
    }

    /// Whether other brokers have taken over the partitions that the local metadata assigns to this leader.
    #[inline]
    pub(crate) fn is_deposed(&self) -> bool {
        self.is_deposed.load(Ordering::Relaxed) || self.is_stuck()
    }

    /// Whether syncs on the primary disk are hanging.
    pub(crate) fn is_stuck(&self) -> bool {
        self.is_stuck.load(Ordering::Relaxed)
    }

    /// Records whether disk syncs are hanging. Returns whether that state changed.
    pub(crate) fn note_stuck(&self, is_stuck: bool) -> bool {
        self.is_stuck.swap(is_stuck, Ordering::Relaxed) != is_stuck
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_leader_is_hidden_for_a_second() {
        let (reach, leader) = (Connectivity::default(), NodeId(2));
        let at = |ms: u64| Mono(ms * 1_000_000);
        reach.lost_leader(leader, at(0));
        // A second failure does not restart the timer.
        reach.lost_leader(leader, at(900));
        assert_eq!(reach.lost_leaders(at(999)), BTreeSet::from([leader]));
        assert_eq!(reach.lost_leaders(at(1_000)), BTreeSet::new());
        reach.found_leader(leader);
        reach.lost_leader(leader, at(2_000));
        assert_eq!(reach.lost_leaders(at(2_500)), BTreeSet::from([leader]));
    }
}
