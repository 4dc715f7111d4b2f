//! Rates and series, derived from successive samples. They live in memory only.

use std::collections::{BTreeMap, VecDeque};

use ottla_admin::lag::Watch;
use ottla_base::{collect::CollectTree, types::is_internal};
use ottla_client::{cluster_admin::Place, group_admin::Offsets};

use super::Snapshot;
use crate::view::Points;

/// How far back charts reach.
const SPAN_MS: i64 = 15 * 60_000;
/// Consumers commit every 5 s by default, so a shorter window would show bursts.
const RATE_WINDOW_MS: i64 = 10_000;

/// Records per second, over the last samples.
#[derive(Clone, Default)]
pub(crate) struct Rate {
    /// The start of each interval, and its records.
    intervals: VecDeque<(i64, i64)>,
    pub(crate) now: Option<f64>,
}

impl Rate {
    fn add(&mut self, (from_ms, to_ms): (i64, i64), records: i64) {
        self.intervals.push_back((from_ms, records));
        while self.intervals.get(1).is_some_and(|(second, _)| RATE_WINDOW_MS <= to_ms - second) {
            self.intervals.pop_front();
        }
        let (sum, ms) = (
            self.intervals.iter().map(|(_, records)| *records as f64).sum::<f64>(),
            to_ms - self.intervals[0].0,
        );
        self.now = (0 < ms).then(|| sum * 1e3 / ms as f64);
    }
}

#[derive(Clone, Default)]
pub(crate) struct GroupHistory {
    pub(crate) lag: Points,
    pub(crate) read: Rate,
    /// The rate of the partitions that the group has offsets for.
    pub(crate) written: Rate,
    pub(crate) watch: Watch,
}

#[derive(Default)]
pub(crate) struct History {
    pub(crate) written: Points,
    pub(crate) read: Points,
    pub(crate) lag: Points,
    pub(crate) stored: BTreeMap<i32, Points>,
    /// Only the topics that were written to while the monitor has run.
    pub(crate) topics: BTreeMap<String, Rate>,
    /// The rate of all other topics. One of them starts from it, so that its first records are not taken for a higher rate.
    idle: Rate,
    pub(crate) groups: BTreeMap<String, GroupHistory>,
    /// Whether there are two samples to derive rates from.
    pub(crate) has_rates: bool,
}

fn push(points: &mut Points, at_ms: i64, value: f64) {
    // The wall clock may have been set back.
    points.retain(|(at, _)| (at_ms - SPAN_MS..at_ms).contains(at));
    points.push_back((at_ms, value));
}

/// How far an offset has advanced. A partition that is new, unavailable or reset has not.
fn advance(before: &Offsets, now: &Offsets, place: &Place) -> i64 {
    before.get(place).zip(now.get(place)).map_or(0, |(before, now)| now.saturating_sub(*before).max(0))
}

impl GroupHistory {
    fn record(&mut self, name: &str, before: Option<&Snapshot>, now: &Snapshot) {
        let Some(committed) = &now.groups[name].committed else { return };
        if let Some(lag) = now.lag_at_least(name) {
            push(&mut self.lag, now.at_ms, lag as f64);
        }
        match before.and_then(|before| Some((before, before.groups.get(name)?.committed.as_ref()?))) {
            Some((before, earlier)) => {
                let sum = |before, now| {
                    committed.keys().map(|place| advance(before, now, place)).fold(0, i64::saturating_add)
                };
                self.read.add((before.at_ms, now.at_ms), sum(earlier, committed));
                self.written.add((before.at_ms, now.at_ms), sum(&before.ends, &now.ends));
            }
            None => (self.read, self.written, self.watch) = Default::default(),
        }
        let state = &now.groups[name].listed.group_state;
        self.watch.record(now.at_ms, state, committed, &now.last_stable, &now.ends);
    }
}

impl History {
    /// `before` is the previous sample, unless the monitor has just started or has failed.
    pub(super) fn record(&mut self, before: Option<&Snapshot>, now: &Snapshot) {
        self.groups.retain(|name, group| {
            now.groups.contains_key(name) || group.lag.back().is_some_and(|(at, _)| now.at_ms - at < 60_000)
        });
        for name in now.groups.keys() {
            self.groups.entry(name.clone()).or_default().record(name, before, now);
        }
        if let Some(lag) = now.total_lag() {
            push(&mut self.lag, now.at_ms, lag as f64);
        }
        self.stored.retain(|node, _| now.survey.status.brokers.contains_key(node));
        for (node, disk) in &now.sizes.disks {
            push(self.stored.entry(*node).or_default(), now.at_ms, disk.stored as f64);
        }
        self.has_rates = before.is_some();
        let Some(before) = before else {
            (self.topics, self.idle) = Default::default();
            return;
        };
        let mut written: BTreeMap<String, i64> =
            self.topics.keys().map(|topic| (topic.clone(), 0)).collect_tree();
        for (place, records) in now.ends.keys().map(|place| (place, advance(&before.ends, &now.ends, place)))
        {
            if 0 < records {
                *written.entry(place.0.clone()).or_default() += records;
            }
        }
        for (topic, records) in written {
            self.topics
                .entry(topic)
                .or_insert_with(|| self.idle.clone())
                .add((before.at_ms, now.at_ms), records);
        }
        self.idle.add((before.at_ms, now.at_ms), 0);
        self.topics.retain(|_, rate| rate.now.is_some_and(|rate| 0.0 < rate));
        let of_users = self.topics.iter().filter(|(topic, _)| !is_internal(topic));
        push(&mut self.written, now.at_ms, of_users.filter_map(|(_, rate)| rate.now).fold(0.0, |a, b| a + b));
        let current = self.groups.iter().filter(|(name, _)| now.groups.contains_key(*name));
        push(
            &mut self.read,
            now.at_ms,
            current.filter_map(|(_, group)| group.read.now).fold(0.0, |a, b| a + b),
        );
    }

    /// The records per second that a topic gets.
    pub(crate) fn rate_of(&self, topic: &str) -> Option<f64> {
        self.has_rates.then(|| self.topics.get(topic).and_then(|rate| rate.now).unwrap_or(0.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_evens_out_the_commits_of_ten_seconds() {
        let mut rate = Rate::default();
        for second in 0..60 {
            rate.add((second * 1_000, (second + 1) * 1_000), if second % 5 == 4 { 500 } else { 0 });
            assert!(second < 9 || rate.now == Some(100.0), "{second}: {:?}", rate.now);
        }
    }
}
