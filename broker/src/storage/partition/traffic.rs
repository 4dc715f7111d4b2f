//! Counters of the produce and fetch traffic of partitions and topics.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering},
};

use ottla_core::types::PartitionId;

/// The traffic since the broker began to host the partition.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    /// Records that were appended, and the size of their batches.
    written: [AtomicU64; 2],
    /// Produce requests, and those that were refused.
    writes: [AtomicU64; 2],
    read_bytes: AtomicU64,
    /// Fetch requests, and those that were refused.
    reads: [AtomicU64; 2],
}

/// A snapshot of the traffic counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TrafficCounts {
    pub(crate) records: u64,
    pub(crate) written_bytes: u64,
    pub(crate) writes: u64,
    pub(crate) refused_writes: u64,
    pub(crate) read_bytes: u64,
    pub(crate) reads: u64,
    pub(crate) refused_reads: u64,
}

impl std::ops::AddAssign for TrafficCounts {
    fn add_assign(&mut self, other: TrafficCounts) {
        self.records += other.records;
        self.written_bytes += other.written_bytes;
        self.writes += other.writes;
        self.refused_writes += other.refused_writes;
        self.read_bytes += other.read_bytes;
        self.reads += other.reads;
        self.refused_reads += other.refused_reads;
    }
}

impl TrafficCounts {
    /// Returns the increase since `before`. If the counters were reset because the partition left this broker
    /// and came back, returns their full values.
    fn since(self, before: TrafficCounts) -> TrafficCounts {
        let rest = |now: u64, before: u64| now.checked_sub(before);
        let since = || {
            Some(TrafficCounts {
                records: rest(self.records, before.records)?,
                written_bytes: rest(self.written_bytes, before.written_bytes)?,
                writes: rest(self.writes, before.writes)?,
                refused_writes: rest(self.refused_writes, before.refused_writes)?,
                read_bytes: rest(self.read_bytes, before.read_bytes)?,
                reads: rest(self.reads, before.reads)?,
                refused_reads: rest(self.refused_reads, before.refused_reads)?,
            })
        };
        since().unwrap_or(self)
    }
}

/// The traffic of each topic. The totals never decrease when a partition is reassigned, because monitoring
/// systems treat a decrease as a counter reset and would count the remainder twice.
#[derive(Debug, Default)]
pub(crate) struct TopicTraffic {
    seen: BTreeMap<PartitionId, TrafficCounts>,
    topics: BTreeMap<String, TrafficCounts>,
}

impl TopicTraffic {
    /// Adds a partition's traffic since the previous call to its topic's totals.
    pub(crate) fn update(&mut self, topic: &str, partition: PartitionId, counts: TrafficCounts) {
        let before = self.seen.insert(partition, counts).unwrap_or_default();
        if !self.topics.contains_key(topic) {
            self.topics.insert(topic.to_owned(), TrafficCounts::default());
        }
        *self.topics.get_mut(topic).expect("the topic was just inserted") += counts.since(before);
    }

    /// Forgets topics and partitions that no longer exist.
    pub(crate) fn retain(&mut self, is_topic: impl Fn(&str) -> bool, is_held: impl Fn(&PartitionId) -> bool) {
        self.topics.retain(|topic, _| is_topic(topic));
        self.seen.retain(|partition, _| is_held(partition));
    }

    pub(crate) fn topics(&self) -> impl Iterator<Item = (&String, &TrafficCounts)> {
        self.topics.iter()
    }
}

fn add(counter: &AtomicU64, count: u64) {
    counter.fetch_add(count, Ordering::Relaxed);
}

/// The record count and size of an appended batch.
#[derive(Clone, Copy)]
pub(super) struct Written {
    pub(super) records: u64,
    pub(super) bytes: u64,
}

impl Traffic {
    /// Counts a produce request. `appended` is `None` if the batch was rejected.
    pub(super) fn wrote(&self, appended: Option<Written>) {
        add(&self.writes[0], 1);
        match appended {
            Some(Written { records, bytes }) => {
                add(&self.written[0], records);
                add(&self.written[1], bytes);
            }
            None => add(&self.writes[1], 1),
        }
    }

    fn read(&self, bytes: Option<u64>) {
        add(&self.reads[0], 1);
        match bytes {
            Some(bytes) => add(&self.read_bytes, bytes),
            None => add(&self.reads[1], 1),
        }
    }

    pub(crate) fn counts(&self) -> TrafficCounts {
        let now = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        TrafficCounts {
            records: now(&self.written[0]),
            written_bytes: now(&self.written[1]),
            writes: now(&self.writes[0]),
            refused_writes: now(&self.writes[1]),
            read_bytes: now(&self.read_bytes),
            reads: now(&self.reads[0]),
            refused_reads: now(&self.reads[1]),
        }
    }
}

impl<E: ottla_core::env::Env> super::Partition<E> {
    /// Counts a consumer's fetch of this partition. `bytes` is `None` if the fetch was rejected.
    pub(crate) fn was_read(&self, bytes: Option<u64>) {
        if bytes.is_none() {
            self.note_asked();
        }
        self.traffic.read(bytes);
        self.shared.node.traffic.read(bytes);
    }

    pub(super) fn was_written(&self, appended: Option<Written>) {
        self.traffic.wrote(appended);
        self.shared.node.traffic.wrote(appended);
    }
}

#[cfg(test)]
mod tests {
    use ottla_core::types::PartitionIndex;

    use super::*;

    #[test]
    fn topic_counters_never_decrease() {
        let (mut traffic, all) =
            (TopicTraffic::default(), |records| TrafficCounts { records, ..Default::default() });
        let [first, second] =
            [0, 1].map(|index| PartitionId { topic: Default::default(), index: PartitionIndex(index) });
        traffic.update("t", first, all(10));
        traffic.update("t", second, all(5));
        // The first partition is reassigned to another broker, and comes back with its counters reset.
        traffic.retain(|_| true, |partition| *partition == second);
        traffic.update("t", second, all(7));
        traffic.update("t", first, all(1));
        assert_eq!(traffic.topics().map(|(_, counts)| counts.records).collect::<Vec<_>>(), [18]);
        traffic.retain(|_| false, |_| false);
        assert_eq!(traffic.topics().count(), 0);
    }
}
