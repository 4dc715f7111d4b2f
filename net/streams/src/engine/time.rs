//! The stream time of a task and of its operators.
//!
//! An operator's stream time is the latest record time that it has seen, but at most a limit. The runtime sets the limit where
//! earlier records may still be on their way: in other tasks before a repartitioning, or in asynchronous calls.

use super::{Cx, Graph, Schedule, StoreId, Subtopology, millis};
use crate::{
    Result,
    store::{Store, View},
};

/// The clock of a store's stream time.
pub(crate) const STREAM_TIME: usize = 0;
/// The clock of the latest record time that it has seen.
const LATEST: usize = 3;
/// Rows that are written within this many milliseconds of their own time count as live.
const LIVE_WITHIN: i64 = 3_600_000;

/// The latest row of a table whose times come from its contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LastRow {
    pub(crate) time: i64,
    pub(crate) timestamp: i64,
}

impl LastRow {
    /// The time of a later deletion, which has only its Kafka timestamp. Among historical rows that timestamp is far in the future,
    /// and would make all following rows late.
    pub(crate) fn time_of_deletion(self, timestamp: i64) -> i64 {
        let delay = self.timestamp.saturating_sub(self.time);
        let is_record_time = timestamp.abs_diff(self.time) < timestamp.abs_diff(self.timestamp);
        let time = match delay {
            ..=LIVE_WITHIN => timestamp.saturating_sub(delay.max(0)),
            _ if is_record_time => timestamp,
            _ => self.time,
        };
        time.max(self.time)
    }
}

/// The times that a task keeps outside its stores. Each is -1 until there is one.
#[derive(Clone)]
pub(crate) struct Times {
    /// What processors see, and what punctuation follows.
    pub(crate) stream_time: i64,
    /// The latest time among the task's records.
    pub(crate) latest: i64,
    /// The limit of `stream_time`.
    pub(crate) limit: i64,
    /// The limit of each store's stream time.
    pub(crate) limits: Vec<i64>,
    /// For each store, the time after which its [history](super::history) is needed.
    pub(crate) history_limits: Vec<i64>,
    /// For each store that may have a history, a time before which it has no entry.
    pub(crate) history_from: Vec<Option<i64>>,
    /// The latest time that has been written to each sink.
    pub(crate) written: Vec<i64>,
    /// Indexed by source.
    pub(crate) last_rows: Vec<Option<LastRow>>,
}

impl Times {
    /// Those of a task without records and without limits.
    pub(crate) fn new(graph: &Graph) -> Times {
        Times {
            stream_time: -1,
            latest: -1,
            limit: i64::MAX,
            limits: vec![i64::MAX; graph.stores.len()],
            history_limits: vec![i64::MAX; graph.stores.len()],
            history_from: graph.flow.histories.iter().map(|readers| readers.as_ref().map(|_| 0)).collect(),
            written: vec![-1; graph.sinks.len()],
            last_rows: vec![None; graph.sources.len()],
        }
    }

    /// Notes the time of an input record.
    #[inline]
    pub(crate) fn observe(&mut self, time: i64) {
        self.latest = self.latest.max(time);
        self.stream_time = self.stream_time.max(self.latest.min(self.limit));
    }
}

impl Store {
    /// The stream time of a store that has one, and the latest record time that it has seen.
    pub(crate) fn times(&self) -> Result<(i64, i64)> {
        let clocks = self.clocks_in(View::Latest)?;
        // Release 0.2.0 has stored only the stream time.
        Ok((clocks[STREAM_TIME], clocks[if clocks[LATEST] < 0 { STREAM_TIME } else { LATEST }]))
    }
}

impl Cx<'_> {
    /// Notes that a record has reached a store's operator, and returns that store's stream time.
    #[inline]
    pub(crate) fn observe(&mut self, store: StoreId, time: i64) -> Result<i64> {
        let clocks = self.stores[store].clocks()?;
        clocks[LATEST] = clocks[LATEST].max(time);
        clocks[STREAM_TIME] = clocks[STREAM_TIME].max(clocks[LATEST].min(self.times.limits[store]));
        Ok(clocks[STREAM_TIME])
    }

    /// Moves each stream time as far as its limit now allows, emits what becomes due, and expires histories. Returns whether
    /// anything has changed.
    ///
    /// With `idle_until`, it goes on towards that time, but no further than is needed to close what is open.
    pub(crate) fn advance_time(&mut self, part: &Subtopology, idle_until: Option<i64>) -> Result<bool> {
        let (graph, before) = (self.graph, self.times.stream_time);
        // An operator's time stands still until those before it have emitted what is due, or that would be late.
        let limits: Vec<i64> = part
            .timers
            .iter()
            .map(|at| std::mem::replace(&mut self.times.limits[graph.timers[*at].store], -1))
            .collect();
        let mut has_moved = false;
        for (timer, limit) in part.timers.iter().map(|at| &graph.timers[*at]).zip(limits) {
            self.times.limits[timer.store] = limit;
            let (time, latest) = self.stores[timer.store].times()?;
            let idle = timer.closer.as_ref().zip(idle_until).filter(|_| 0 <= latest);
            let idle = idle.map_or(-1, |(closer, until)| until.min(latest + closer.open_for));
            let now = latest.min(limit).max(idle);
            if time < now {
                has_moved = true;
                self.atomically(|cx| {
                    let clocks = cx.stores[timer.store].clocks()?;
                    (clocks[STREAM_TIME], clocks[LATEST]) = (now, latest);
                    timer.closer.as_ref().map_or(Ok(()), |closer| (closer.run)(cx, now))
                })?;
            }
        }
        for store in &part.stores {
            has_moved |= self.expire_history(*store)?;
        }
        has_moved |= self.expire_contributions(part)?;
        if before < self.times.latest.min(self.times.limit) {
            has_moved = true;
            self.atomically(|cx| {
                cx.times.observe(-1);
                cx.punctuate_since(before, &part.punctuators)
            })?;
        }
        Ok(has_moved)
    }

    /// Runs the punctuations that have become due since the task's stream time was `before`.
    #[inline]
    pub(super) fn punctuate_since(&mut self, before: i64, punctuators: &[usize]) -> Result<()> {
        let (graph, now) = (self.graph, self.times.stream_time);
        for punctuator in punctuators.iter().map(|at| &graph.punctuators[*at]) {
            if let Schedule::StreamTime(interval) = punctuator.schedule
                && before.div_euclid(millis(interval)) < now.div_euclid(millis(interval))
            {
                // The record's own results come first.
                self.run_deferred()?;
                self.detached(|cx| (punctuator.run)(cx, now))?;
            }
        }
        Ok(())
    }
}
