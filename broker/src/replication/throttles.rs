//! Reassignment throttles. One limits what this broker sends to replicas that are catching up, and the other
//! limits what it fetches.

use std::sync::Arc;

use ottla_core::{
    env::Env,
    throttle::{Throttle, is_listed},
    types::PartitionId,
};
use parking_lot::Mutex;

use crate::{
    common::{
        published::Published,
        settings::{ReplicationSettings, Settings},
    },
    controller::{Channel, Common},
};

/// The replication throttle of the leader side or the follower side.
pub(crate) struct ReplicaThrottle<E: Env> {
    env: E,
    channel: Arc<Channel<E>>,
    settings: Arc<Published<Settings>>,
    /// The name of the topic setting that lists the throttled replicas.
    list: &'static str,
    rate: fn(&ReplicationSettings) -> Option<u64>,
    passed: Mutex<Throttle>,
}

impl<E: Env> ReplicaThrottle<E> {
    /// Creates the throttle for the bytes that this broker sends as a leader.
    pub(crate) fn of_leader(common: &Common<E>) -> ReplicaThrottle<E> {
        Self::new(common, "leader.replication.throttled.replicas", |settings| settings.leader_bytes_per_s)
    }

    /// Creates the throttle for the bytes that this broker fetches as a follower.
    pub(crate) fn of_follower(common: &Common<E>) -> ReplicaThrottle<E> {
        Self::new(common, "follower.replication.throttled.replicas", |settings| settings.follower_bytes_per_s)
    }

    fn new(common: &Common<E>, list: &'static str, rate: fn(&ReplicationSettings) -> Option<u64>) -> Self {
        let Common { env, channel, settings, .. } = common.clone();
        ReplicaThrottle { env, channel, settings, list, rate, passed: Mutex::default() }
    }

    fn rate(&self) -> Option<u64> {
        let settings = self.settings.latest();
        (self.rate)(&settings.replication).or(settings.balancer.map(|balancer| balancer.bytes_per_s))
    }

    /// Whether a rate is set, and the topic lists this broker's replica of the partition. While the balancer
    /// is on, all reassignments are throttled.
    pub(crate) fn applies_to(&self, partition: PartitionId) -> bool {
        self.rate().is_some() && {
            let image = self.channel.quorum.image();
            let list = image.topic_by_id(partition.topic).and_then(|topic| topic.configs.get(self.list));
            let settings = self.settings.latest();
            let is_moving = image
                .partition(partition.topic, partition.index)
                .is_some_and(|known| !known.adding.is_empty());
            let is_listed = list.is_some_and(|list| is_listed(list, partition.index, self.channel.node));
            is_listed && (self.rate)(&settings.replication).is_some()
                || is_moving && settings.balancer.is_some()
        }
    }

    /// Whether throttled replicas must wait.
    pub(crate) fn is_exceeded(&self) -> bool {
        self.rate().is_some_and(|rate| self.passed.lock().is_exceeded(self.env.now(), rate))
    }

    /// Counts bytes of throttled replicas.
    pub(crate) fn count(&self, bytes: u64) {
        if let Some(rate) = self.rate() {
            self.passed.lock().count(self.env.now(), bytes, rate);
        }
    }
}
