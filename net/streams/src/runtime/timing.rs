//! Applies what is known of [other tasks](super::upstream) to a task: the limits of its stream times, the barriers of its lookups, and
//! whether it is idle.

use std::time::Duration;

use ottla_base::types::Mono;

use super::{
    calls::CallQueue,
    merge::Merge,
    task::{Barrier, Feed, Task},
    topics::Topics,
    upstream::{LatestTimes, Mark, SNAPSHOT_EVERY, Upstream},
};
use crate::{
    Config, Result, TaskId,
    engine::{
        Graph, StoreId,
        flow::{Gate, HistoryReaders},
        millis,
    },
};

/// The steps in which the clock closes windows. Each takes a commit.
const IDLE_STEP_MS: i64 = 1_000;

/// The offset of a feed at which a mark is taken.
type Position = fn(&Feed) -> i64;

const TAKEN: Position = |feed| feed.backlog.position;
const FETCHED: Position = |feed| feed.merge.as_ref().map_or(feed.backlog.position, Merge::fetched);

impl Task {
    /// The position of the input of a source that is no pattern.
    fn feed_of(&self, source: usize) -> Option<usize> {
        self.feeds.iter().position(|feed| feed.source() == Some(source))
    }

    fn mark(&self, upstream: &Upstream, source: usize, position: Position) -> Mark {
        let feed = self.feed_of(source).map(|at| &self.feeds[at]);
        feed.map_or(Mark::COMPLETE, |feed| upstream.mark(source, &feed.backlog.place, position(feed)))
    }

    /// The mark at a source's `position`, behind some asynchronous operators. A record that waits for its call has not passed them yet.
    fn mark_after_calls(
        &self,
        graph: &Graph,
        upstream: &Upstream,
        source: usize,
        position: Position,
        calls: &[usize],
    ) -> Mark {
        let Some(feed) = self.feed_of(source).map(|at| &self.feeds[at]) else { return Mark::COMPLETE };
        let queues = self.calls.iter().filter(|queue| calls.contains(&queue.operator));
        let held = queues.map(|queue| queue.held_from(graph, &feed.backlog.place, position(feed)));
        upstream.mark(source, &feed.backlog.place, held.fold(position(feed), i64::min))
    }

    /// The time up to which no record that is still to come needs the history of a table.
    fn history_limit(&self, graph: &Graph, upstream: &Upstream, readers: &HistoryReaders) -> i64 {
        let of_feed = |feed: &Feed| {
            let source = feed.source().filter(|source| readers.sources.contains(source))?;
            Some(match graph.flow.links[source] {
                Some(_) => {
                    let mark = self.mark_after_calls(graph, upstream, source, TAKEN, &readers.calls);
                    upstream.changes_seen(mark, self.id)
                }
                None if feed.end.is_some() && feed.behind() == 0 => i64::MAX,
                None => feed.next.map_or(-1, |(time, _)| time),
            })
        };
        let queues = self.calls.iter().filter(|queue| readers.calls.contains(&queue.operator));
        let called = queues.filter_map(CallQueue::oldest).map(|record| record.time);
        self.feeds.iter().filter_map(of_feed).chain(called).min().unwrap_or(i64::MAX)
    }

    /// Sets its limits and barriers for one turn.
    pub(super) fn follow_upstream(&mut self, graph: &Graph, topics: &Topics, upstream: &Upstream) {
        let TaskId::Of(part, _) = self.id else { return };
        let limit = |task: &Task, gate: &Gate, store: Option<StoreId>| {
            let links = gate.links.iter().filter(|link| gate.is_merged || !topics.is_ordered(graph, **link));
            let mark = |link: &usize| {
                // The rows of a suppressed table are right only if its stream time follows each record at once.
                let is_prompt = graph.flow.suppressed.contains(link) && !graph.flow.is_held_back(*link);
                let position: Position = if is_prompt { Feed::sorted_until } else { TAKEN };
                task.mark_after_calls(graph, upstream, *link, position, &gate.calls)
            };
            links.map(|link| upstream.limit(mark(link), task.id, store)).min().unwrap_or(i64::MAX)
        };
        for store in graph.subtopologies[part].timers.iter().map(|timer| graph.timers[*timer].store) {
            self.holding.upstream_limits.0[store] = limit(self, &graph.flow.gates[store], Some(store));
        }
        for store in &graph.subtopologies[part].stores {
            if let Some(readers) = &graph.flow.histories[*store] {
                self.times.history_limits[*store] = self.history_limit(graph, upstream, readers);
            }
        }
        self.holding.upstream_limits.1 = limit(self, &graph.flow.task_gates[part], None);
        self.limit_times(graph);
        for at in 0..self.inputs {
            let links = self.feeds[at].source().into_iter().flat_map(|source| graph.flow.waits_of(source));
            let barrier = |link: usize| {
                // Merged inputs that waited for each other's records to be taken would do so for ever.
                let position = if self.feeds[at].merge.is_some() { FETCHED } else { Feed::sorted_until };
                let mark = self.mark(upstream, link, position);
                let after_skew = graph.flow.suppressed.contains(&link);
                Barrier {
                    time: mark.time,
                    offset: upstream.end_when_settled(mark, &self.feeds[at].backlog.place, after_skew),
                    ordered_feed: self.feed_of(link).filter(|_| topics.is_ordered(graph, link)),
                }
            };
            self.feeds[at].barriers = links.map(barrier).collect();
        }
    }

    /// Sets the limits of stream time: those from other tasks, the time of each call that other records can overtake, and that of the
    /// next record of each merged input.
    pub(super) fn limit_times(&mut self, graph: &Graph) {
        let TaskId::Of(part, _) = self.id else { return };
        let limit = |gate: &Gate, upstream: i64| {
            let queues = self.calls.iter().filter(|queue| gate.bypassed_calls.contains(&queue.operator));
            let called = queues.filter_map(CallQueue::oldest).map(|record| record.time);
            let merged = self.feeds[..self.inputs].iter().filter_map(|feed| {
                let merge = feed.merge.as_ref()?;
                gate.links.contains(&feed.source()?).then(|| merge.earliest())
            });
            called.chain(merged).fold(upstream, i64::min)
        };
        let (of_stores, of_task) = &self.holding.upstream_limits;
        for store in &graph.subtopologies[part].stores {
            self.times.limits[*store] = limit(&graph.flow.gates[*store], of_stores[*store]);
        }
        self.times.limit = limit(&graph.flow.task_gates[part], *of_task);
    }

    /// The time up to which the clock closes its windows, if it is idle.
    pub(super) fn idle_until(
        &self,
        graph: &Graph,
        config: &Config,
        upstream: &Upstream,
        now: Mono,
        wall: i64,
    ) -> Option<i64> {
        let (timeout, inputs) = (config.close_windows_when_idle?, &self.feeds[..self.inputs]);
        let links = || {
            inputs
                .iter()
                .filter_map(|feed| Some((feed.source()?, graph.flow.links[feed.source()?].as_ref()?)))
        };
        // Windows upstream close first, and their results take a while to arrive.
        let stages = links().map(|(_, link)| link.delaying_stages).max().unwrap_or(0);
        let wait = timeout + (timeout + config.max_partition_skew + Duration::from_secs(2)) * stages;
        let is_idle = self.active_at + wait <= now
            && inputs.iter().all(|feed| feed.end.is_some() && feed.behind() == 0 && !feed.has_unstable)
            && self.calls.iter().all(|queue| queue.len() == 0)
            && links().all(|(source, _)| {
                let settled_at = self.mark(upstream, source, TAKEN).settled_at;
                Some(self.active_at + wait) <= settled_at
                    && Some(now) <= settled_at.map(|at| at + SNAPSHOT_EVERY * 5)
            });
        is_idle.then(|| (wall - millis(wait)) / IDLE_STEP_MS * IDLE_STEP_MS)
    }

    /// Adds its latest record times to `latest`. Returns whether a stream time could move, or a history expire, if it knew more
    /// of other tasks.
    pub(super) fn awaits_snapshot(
        &self,
        graph: &Graph,
        closes_idle: bool,
        latest: &mut LatestTimes,
    ) -> Result<bool> {
        let part = graph.part(self.id);
        if part.sources.iter().all(|source| graph.flow.links[*source].is_none()) {
            return Ok(false);
        }
        latest.insert((self.id, None), self.times.latest);
        let mut is_held = self.times.stream_time < self.times.latest
            || self.feeds.iter().any(|feed| feed.merge.is_some() && feed.behind() > 0)
            || part.stores.iter().any(|store| self.times.history_from[*store].is_some());
        for timer in part.timers.iter().map(|at| &graph.timers[*at]) {
            let (time, last) = self.stores[timer.store].times()?;
            latest.insert((self.id, Some(timer.store)), last);
            let open_for = timer
                .closer
                .as_ref()
                .filter(|_| closes_idle && 0 <= last)
                .map_or(0, |closer| closer.open_for);
            is_held |= time < last + open_for;
        }
        Ok(is_held)
    }
}
