//! The nodes that this broker reaches: leaders that it follows, and the controller. The broker knows the
//! cluster as it was at its last word with the controller, and clients are told no more than that is worth.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use ottla_core::types::{Mono, NodeId};

use crate::common::NO_PANIC;

/// For how long clients are told that a leader is not available whose connection was lost: another is elected by then, or
/// this broker alone does not reach it.
const LOST_MAX: Duration = Duration::from_secs(1);

/// For how long a broker counts as just fenced. librdkafka looks for new leaders once a second.
const JUST_FENCED: Duration = Duration::from_secs(3);

/// The state of a broker's connections to other nodes.
#[derive(Default)]
pub(crate) struct Reach {
    /// Leaders whose connection was lost and is not there again, and since when.
    lost: Mutex<BTreeMap<NodeId, Mono>>,
    /// When this node learned that each of these brokers was fenced.
    fenced: Mutex<BTreeMap<NodeId, Mono>>,
    /// When the controller answered a heartbeat last, in nanoseconds of [`Mono`].
    pub(super) controller_heard_at: AtomicU64,
    /// Another broker says that this one is fenced: what it led has other leaders.
    pub(super) is_deposed: AtomicBool,
    /// The disk answers no sync: this broker has asked to be fenced, and may not learn who leads instead.
    is_stuck: AtomicBool,
}

impl Reach {
    /// The connection to a leader was lost, or could not be made.
    pub(crate) fn lost_leader(&self, leader: NodeId, now: Mono) {
        self.lost.lock().expect(NO_PANIC).entry(leader).or_insert(now);
    }

    /// A leader is reached, or followed no longer.
    pub(crate) fn found_leader(&self, leader: NodeId) {
        self.lost.lock().expect(NO_PANIC).remove(&leader);
    }

    /// Leaders that were lost a moment ago: a client that asks who leads is told to ask again soon, for another is about to
    /// be elected, or the connection to be made again.
    pub(crate) fn lost_leaders(&self, now: Mono) -> BTreeSet<NodeId> {
        self.lost_within(now, LOST_MAX)
    }

    /// Whether fetching from a leader has failed, and no new connection has been made.
    pub(crate) fn is_lost(&self, leader: NodeId) -> bool {
        self.lost.lock().expect(NO_PANIC).contains_key(&leader)
    }

    /// Leaders that were lost less than `time` ago.
    pub(crate) fn lost_within(&self, now: Mono, time: Duration) -> BTreeSet<NodeId> {
        let lost = self.lost.lock().expect(NO_PANIC);
        lost.iter().filter(|(_, since)| now.since(**since) < time).map(|(leader, _)| *leader).collect()
    }

    /// The controller has fenced a broker.
    pub(crate) fn note_fenced(&self, node: NodeId, now: Mono) {
        self.fenced.lock().expect(NO_PANIC).insert(node, now);
    }

    /// Whether that was a moment ago.
    pub(crate) fn was_just_fenced(&self, node: NodeId, now: Mono) -> bool {
        self.fenced.lock().expect(NO_PANIC).get(&node).is_some_and(|at| now.since(*at) < JUST_FENCED)
    }

    /// The controller has answered a heartbeat.
    pub(crate) fn heard_controller(&self, now: Mono) {
        self.controller_heard_at.store(now.0, Ordering::Relaxed);
        self.is_deposed.store(false, Ordering::Relaxed);
    }

    /// Whether others lead what this broker leads as far as it knows.
    pub(crate) fn is_deposed(&self) -> bool {
        self.is_deposed.load(Ordering::Relaxed) || self.is_stuck()
    }

    /// Whether the primary disk answers no sync.
    pub(crate) fn is_stuck(&self) -> bool {
        self.is_stuck.load(Ordering::Relaxed)
    }

    /// Notes whether the disk answers no sync; says whether that is news.
    pub(crate) fn note_stuck(&self, is_stuck: bool) -> bool {
        self.is_stuck.swap(is_stuck, Ordering::Relaxed) != is_stuck
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_leader_is_hidden_for_a_second() {
        let (reach, leader) = (Reach::default(), NodeId(2));
        let at = |ms: u64| Mono(ms * 1_000_000);
        reach.lost_leader(leader, at(0));
        // Another try has failed: that is no news.
        reach.lost_leader(leader, at(900));
        assert_eq!(reach.lost_leaders(at(999)), BTreeSet::from([leader]));
        assert_eq!(reach.lost_leaders(at(1_000)), BTreeSet::new());
        reach.found_leader(leader);
        reach.lost_leader(leader, at(2_000));
        assert_eq!(reach.lost_leaders(at(2_500)), BTreeSet::from([leader]));
    }
}
