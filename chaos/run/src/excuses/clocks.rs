//! The partitions about which a node has decided while its wall clock was wrong.

use std::{collections::BTreeMap, time::Duration};

/// Other nodes may still use a node's wrong time for this long after its clock was corrected.
const REMEMBERED: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(crate) struct Clocks {
    /// The sum of the jumps of each node that has had one.
    errors_ms: BTreeMap<usize, i64>,
    last_jump: Option<Duration>,
    /// The partitions that such a node has led, and those of which it had a replica, each with the end of that effect.
    led: BTreeMap<String, Duration>,
    held: BTreeMap<String, Duration>,
}

impl Clocks {
    pub(crate) fn jump(&mut self, node: usize, by_ms: i64, now: Duration) {
        self.last_jump = Some(now);
        let error_ms = self.errors_ms.entry(node).or_default();
        *error_ms = error_ms.saturating_add(by_ms);
    }

    pub(crate) fn is_wrong(&self, node: usize) -> bool {
        self.errors_ms.get(&node).is_some_and(|error_ms| *error_ms != 0)
    }

    pub(crate) fn was_wrong(&self, node: usize) -> bool {
        self.errors_ms.contains_key(&node)
    }

    pub(crate) fn was_any_wrong(&self) -> bool {
        !self.errors_ms.is_empty()
    }

    pub(crate) fn was_any_wrong_since(&self, since: Duration) -> bool {
        self.errors_ms.values().any(|error_ms| *error_ms != 0)
            || self.last_jump.is_some_and(|at| at + REMEMBERED >= since)
    }

    /// Notes a replica of a node whose clock is wrong.
    pub(crate) fn note_replica(&mut self, partition: String, leads: bool, now: Duration) {
        self.led.extend(leads.then(|| (partition.clone(), now + REMEMBERED)));
        self.held.insert(partition, now + REMEMBERED);
    }

    /// Until when a leader's decisions may have been wrong: retention, timeouts of transactions, and uploads.
    pub(crate) fn led_until(&self, partition: &str) -> Option<Duration> {
        self.led.get(partition).copied()
    }

    /// Until when any replica's decisions may have been wrong: compaction, and the expiry of producers.
    pub(crate) fn held_until(&self, partition: &str) -> Option<Duration> {
        self.held.get(partition).copied()
    }
}
