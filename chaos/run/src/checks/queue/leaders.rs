//! What the leaders of a queue's partitions knew at each time, as far as the checks of deliveries depend on it.

use std::{collections::BTreeMap, time::Duration};

use ottla_chaos_check::queue::{Delivery, Origin};
use ottla_core::collect::CollectTree;

use crate::{cluster::view::ClusterView, workloads::queue::TOPIC};

/// The origin of a delivery by a node that could not be observed, as while it starts or stops.
const UNKNOWN: Origin = Origin { memory: None, is_outdated: true, log_start: 0, highest_log_start: i64::MAX };

/// A state that a replica reached between two periodic checks.
struct Change {
    after: Duration,
    by: Duration,
    origin: Origin,
}

/// The highest values that any replica of a partition was seen with.
#[derive(Clone, Copy, Default)]
pub(super) struct Highest {
    epoch: i32,
    pub(super) log_start: i64,
    pub(super) log_end: i64,
}

#[derive(Default)]
pub(super) struct Leaders {
    looked: Duration,
    /// By node and partition.
    changes: BTreeMap<(usize, i32), Vec<Change>>,
    /// A number for each node, incarnation and count of loads.
    memories: BTreeMap<(usize, u64, u64), u64>,
    pub(super) highest: BTreeMap<i32, Highest>,
}

impl Leaders {
    pub(super) fn note(&mut self, now: Duration, look: &ClusterView<'_>) {
        let replicas = || look.replicas.iter().filter(|(_, state)| state.topic.as_str() == TOPIC);
        for (_, state) in replicas() {
            let highest = self.highest.entry(state.index.0).or_default();
            *highest = Highest {
                epoch: highest.epoch.max(state.epoch.0),
                log_start: highest.log_start.max(state.log_start.0),
                log_end: highest.log_end.max(state.log_end.0),
            };
        }
        let mut seen: BTreeMap<_, _> = self.changes.keys().map(|key| (*key, UNKNOWN)).collect_tree();
        for ((node, incarnation, running), state) in replicas() {
            let next = self.memories.len() as u64;
            let origin = Origin {
                memory: Some(
                    *self.memories.entry((*node, *incarnation, running.queue_loads())).or_insert(next),
                ),
                is_outdated: state.leads && state.epoch.0 < self.highest[&state.index.0].epoch,
                log_start: state.log_start.0,
                highest_log_start: self.highest[&state.index.0].log_start,
            };
            seen.insert((*node, state.index.0), origin);
        }
        for (key, origin) in seen {
            let first = || vec![Change { after: Duration::ZERO, by: Duration::ZERO, origin: UNKNOWN }];
            let changes = self.changes.entry(key).or_insert_with(first);
            if changes.last().is_some_and(|last| last.origin != origin) {
                changes.push(Change { after: self.looked, by: now, origin });
            }
        }
        self.looked = now;
    }

    /// Returns what holds for all states that the leader may have had when it acquired the record.
    pub(super) fn origin(&self, delivery: &Delivery) -> Origin {
        let Some(changes) = self.changes.get(&(delivery.leader, delivery.place.partition)) else {
            return UNKNOWN;
        };
        let first = changes.partition_point(|change| change.by < delivery.requested).saturating_sub(1);
        let during = changes[first..].iter().take_while(|change| change.after <= delivery.received);
        let common = |a: Origin, b: Origin| Origin {
            memory: a.memory.filter(|_| a.memory == b.memory),
            is_outdated: a.is_outdated || b.is_outdated,
            log_start: a.log_start.min(b.log_start),
            highest_log_start: a.highest_log_start.max(b.highest_log_start),
        };
        during.map(|change| change.origin).reduce(common).unwrap_or(UNKNOWN)
    }
}
