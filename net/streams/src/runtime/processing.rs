//! A task's turn: the order in which it takes its records, and its other steps.

use std::pin::Pin;

use ottla_base::types::Mono;

use super::{
    calls::Executor,
    outbox::{OUTBOX_MAX_BYTES, Outbox},
    pacing::Pacing,
    task::{Feed, Phase, Task},
};
use crate::{
    BoxError, Error, Result, Schedule, TaskId,
    engine::{Cx, Deferred, Graph, Input, Rules, Staged, Step, millis, placement::Placement},
    error::Recourse,
    store::{Rows, Store},
};

/// Records that a task processes before the worker looks at anything else.
const RECORDS_AT_ONCE: usize = 4_096;

/// What a task shares with the others while it processes.
pub(super) struct Surroundings<'a> {
    pub(super) graph: &'a Graph,
    pub(super) application: &'a str,
    pub(super) rules: &'a Rules,
    pub(super) globals: &'a [Store],
    pub(super) outbox: &'a mut Outbox,
    pub(super) pacing: &'a mut Pacing,
    pub(super) spare_rows: &'a mut Vec<Rows>,
    pub(super) placements: &'a mut [Placement],
    pub(super) staged: Option<Vec<Staged>>,
    pub(super) executor: &'a Executor,
    pub(super) now: Mono,
    pub(super) wall: i64,
}

/// A key in a partition where it does not belong.
pub(super) struct Misplaced {
    pub(super) source: usize,
    pub(super) partition: i32,
    pub(super) offset: i64,
    pub(super) key: Vec<u8>,
}

/// Why a task has stopped processing.
pub(super) enum Pause {
    /// It needs more records, or the results of calls.
    Idle,
    /// It has had its turn.
    Busy,
    /// Its next record waits for earlier ones that other tasks have yet to write.
    Blocked,
    /// A format has to fetch something for the next record of this feed.
    Pending(usize, Pin<Box<dyn Future<Output = Result<(), BoxError>> + Send>>),
    Misplaced(Misplaced),
}

macro_rules! context {
    ($task:ident, $around:ident, $input:expr) => {
        Cx {
            graph: $around.graph,
            rules: $around.rules,
            stores: &mut $task.stores,
            globals: $around.globals,
            output: $around.outbox,
            counters: &mut $task.counters,
            spare_rows: $around.spare_rows,
            times: &mut $task.times,
            placements: $around.placements,
            staged: $around.staged.as_mut(),
            deferred: Deferred::default(),
            wall: $around.wall,
            input: $input,
        }
    };
}

impl Task {
    /// Chooses the input whose next record is earliest. It waits for an input that has no record here but has some at the broker, so
    /// that the order does not depend on the timing of fetches.
    fn next_input(&mut self, graph: &Graph) -> Result<Result<usize, Pause>> {
        let (mut earliest, mut is_incomplete): (Option<(i64, bool, usize)>, _) = (None, false);
        // A key of a global table is in several partitions once its topic has gained some, and its later row must come last. A running
        // table has read the earlier rows already.
        let waits = self.id != TaskId::Global || self.phase != Phase::Running;
        for (at, feed) in self.feeds[..self.inputs].iter_mut().enumerate() {
            let Some(source) = feed.source() else { continue };
            if let Some(merge) = &feed.merge {
                is_incomplete |= !merge.is_complete()
                    || feed.next.is_none() && feed.end.is_none_or(|end| merge.fetched() < end);
            } else if feed.next.is_none() {
                if !feed.backlog.fill()? {
                    is_incomplete |= feed.end.is_none_or(|end| feed.backlog.fetched < end) && waits;
                    continue;
                }
                if self.inputs == 1 {
                    return Ok(Ok(at));
                }
                let (time_of, last_row) =
                    (graph.sources[source].time_of.as_ref(), self.times.last_rows[source]);
                let look = |input: Input<'_>| {
                    (time_of.map_or(Step::Done(input.timestamp), |of| of(input, last_row)), input.offset)
                };
                match feed.backlog.with_next(look)?.0 {
                    (Step::Done(time), offset) => feed.next = Some((time, offset)),
                    (Step::Pending(future), _) => return Ok(Err(Pause::Pending(at, future))),
                    (Step::Misplaced(_), _) => unreachable!("finding a time checks no key"),
                }
            }
            let is_stream = !graph.flow.tables.contains(&source);
            earliest = earliest.into_iter().chain(feed.next.map(|(time, _)| (time, is_stream, at))).min();
        }
        Ok(match earliest.filter(|_| !is_incomplete) {
            None => Err(Pause::Idle),
            Some((.., at)) if self.awaits_calls(graph, at) => Err(Pause::Idle),
            Some((.., at)) if !self.is_blocked(at) => Ok(at),
            Some(_) => self.overtaking_input(graph).ok_or(Pause::Blocked),
        })
    }

    /// While the earliest record is blocked, the earliest among the inputs that may overtake all before them.
    fn overtaking_input(&self, graph: &Graph) -> Option<usize> {
        let heads = || {
            self.feeds[..self.inputs].iter().enumerate().filter_map(|(at, feed)| {
                let source = feed.source()?;
                Some((feed.next?.0, !graph.flow.tables.contains(&source), at, source))
            })
        };
        let is_free = |head @ &(.., at, source): &(i64, bool, usize, usize)| {
            let mut blocked = heads().filter(|other| other < head && self.is_blocked(other.2));
            let may_hide_earlier = self.feeds[at].merge.as_ref().is_some_and(|merge| !merge.is_by_time());
            !self.is_blocked(at)
                && !self.awaits_calls(graph, at)
                && (may_hide_earlier || blocked.all(|(.., waiting)| graph.flow.may_overtake(source, waiting)))
        };
        heads().filter(is_free).min().map(|(.., at, _)| at)
    }

    /// Whether an input's next record has to wait for earlier records that are still on their way.
    fn is_blocked(&self, at: usize) -> bool {
        let Some((time, offset)) = self.feeds[at].next else { return false };
        self.feeds[at].barriers.iter().any(|barrier| {
            barrier.time <= time
                && barrier.offset <= offset
                && barrier.ordered_feed.is_none_or(|table| self.feeds[table].next.is_none())
        })
    }

    /// Whether it has to wait for earlier records on the other side of a lookup, whose calls have not ended.
    fn awaits_calls(&self, graph: &Graph, at: usize) -> bool {
        let waits_for = |operator| {
            self.feeds[at]
                .source()
                .is_some_and(|source| graph.flow.waits_for_calls.contains(&(source, operator)))
        };
        self.calls.iter().any(|queue| 0 < queue.len() && waits_for(queue.operator))
    }

    /// Processes records until it has to wait or has had its turn.
    pub(super) fn process(
        &mut self,
        around: &mut Surroundings<'_>,
        is_time_up: &dyn Fn() -> bool,
    ) -> Result<Pause> {
        let (graph, outbox_max_bytes) = (around.graph, around.outbox.bytes + OUTBOX_MAX_BYTES);
        let punctuators = &graph.part(self.id).punctuators;
        if let Some((at, why)) = self.unreadable.take() {
            let reject = |input: Input<'_>| {
                let rejected = context!(self, around, Some(input))
                    .atomically(|cx| cx.reject(format_args!("it cannot be decoded: {why}")));
                (rejected.map_err(|error| error.at(input.topic, input.partition, input.offset)), input.offset)
            };
            let ((rejected, offset), length) = self.feeds[at].current().with_next(reject)?;
            rejected.map_err(|error| self.stop_at(at, offset, error, around.application))?;
            self.pass(at, offset, length, around.now)?;
        }
        let has_merges = self.feeds.iter().any(|feed| feed.merge.is_some());
        let is_paced = self.id != TaskId::Global;
        for count in 1..=RECORDS_AT_ONCE {
            if is_paced && around.pacing.is_full() {
                break;
            }
            if !self.calls.is_empty() && !self.start_calls(around)? {
                return Ok(Pause::Idle);
            }
            let at = match self.next_input(graph)? {
                Ok(at) => at,
                Err(pause) => return Ok(pause),
            };
            if has_merges {
                self.limit_times(graph);
            }
            let feed = &self.feeds[at];
            let (source, partition) = (feed.source().expect("inputs come first"), feed.backlog.place.1);
            let ((step, offset), length) = feed.current().with_next(|input| {
                (context!(self, around, Some(input)).process(source, punctuators), input.offset)
            })?;
            match step.map_err(|error| self.stop_at(at, offset, error, around.application))? {
                Step::Done(()) => self.pass(at, offset, length, around.now)?,
                Step::Pending(future) => return Ok(Pause::Pending(at, future)),
                Step::Misplaced(key) => {
                    return Ok(Pause::Misplaced(Misplaced { source, partition, offset, key }));
                }
            }
            around.pacing.take(if is_paced { length } else { 0 });
            // Slow operators must not hold up commits and heartbeats. The clock is read rarely, so that fast ones do not pay.
            if outbox_max_bytes <= around.outbox.bytes
                || (count.is_power_of_two() || count.is_multiple_of(64)) && is_time_up()
            {
                break;
            }
        }
        Ok(Pause::Busy)
    }

    fn pass(&mut self, at: usize, offset: i64, length: usize, now: Mono) -> Result<()> {
        (self.has_uncommitted, self.active_at) = (true, now);
        self.feeds[at].pass(offset, length)
    }

    /// Leaves an input exactly at a record that has failed, and adds the command that skips it.
    #[cold]
    fn stop_at(&mut self, at: usize, offset: i64, error: Error, application: &str) -> Error {
        // One offset cannot skip a record of one writer.
        let Feed { backlog, merge: None, .. } = &mut self.feeds[at] else { return error };
        backlog.position = offset;
        if error.recourse() != Recourse::Skip || self.id == TaskId::Global {
            return error;
        }
        let ((topic, partition), next) = (&backlog.place, offset + 1);
        error.and(format_args!(
            "The records before it are committed. To skip only this one, stop all instances and run `ottla group reset-offsets {application} --topic {topic} --partition {partition} --to-offset {next} --execute`"
        ))
    }

    /// Makes the calls of newly queued records. Returns whether all queues have room for more.
    pub(super) fn start_calls(&mut self, around: &mut Surroundings<'_>) -> Result<bool> {
        let (graph, mut rows, mut has_room) =
            (around.graph, around.spare_rows.pop().unwrap_or_default(), true);
        for queue in &mut self.calls {
            has_room &= queue.start(graph, &self.stores, around.executor, &mut rows)?;
        }
        around.spare_rows.push(rows);
        self.limit_times(graph);
        Ok(has_room)
    }

    /// Emits the results of the calls that have ended, in the order of their records. Returns whether there may be more.
    pub(super) fn complete_calls(
        &mut self,
        around: &mut Surroundings<'_>,
        is_time_up: &dyn Fn() -> bool,
    ) -> Result<bool> {
        for at in 0..self.calls.len() {
            let store = around.graph.calls[self.calls[at].operator].store;
            while let Some((record, outcome)) = self.calls[at].take_ended() {
                let completed = record
                    .with_input(|input| context!(self, around, input).complete(store, &record, outcome));
                self.has_uncommitted = true;
                if completed.is_err() {
                    // The commit before the instance stops has to report the record as held.
                    self.calls[at].put_back(record);
                }
                completed?;
                self.start_calls(around)?;
                if is_time_up() {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Moves the stream times to their limits, or towards `idle_until`.
    pub(super) fn advance_time(
        &mut self,
        around: &mut Surroundings<'_>,
        idle_until: Option<i64>,
    ) -> Result<()> {
        if self.has_positions() {
            let part = around.graph.part(self.id);
            self.has_uncommitted |= context!(self, around, None).advance_time(part, idle_until)?;
        }
        Ok(())
    }

    /// Takes one step of the backfills of `group_by`. Returns whether there may be more.
    pub(super) fn backfill(&mut self, around: &mut Surroundings<'_>) -> Result<bool> {
        let part = around.graph.part(self.id);
        if part.contributions.is_empty() || !self.has_positions() || around.pacing.is_full() {
            return Ok(false);
        }
        let bytes =
            context!(self, around, None).atomically(|cx| cx.backfill_contributions(part))?.unwrap_or(0);
        around.pacing.take(bytes);
        self.has_uncommitted |= bytes > 0;
        Ok(bytes > 0)
    }

    /// Runs the wall-clock punctuations that are due.
    pub(super) fn punctuate(&mut self, around: &mut Surroundings<'_>) -> Result<()> {
        let (may_commit, now, graph) = (self.has_positions(), around.now, around.graph);
        for (at, due) in self.alarms.iter_mut().filter(|(_, due)| may_commit && *due <= now) {
            let punctuator = &graph.punctuators[*at];
            let (Schedule::WallClock(interval) | Schedule::StreamTime(interval)) = punctuator.schedule;
            let (interval, written) = (millis(interval) as u64, around.outbox.bytes);
            let intervals = now.since(*due).as_millis() as u64 / interval + 1;
            *due = Mono(due.0.saturating_add(intervals.saturating_mul(interval).saturating_mul(1_000_000)));
            context!(self, around, None).atomically(|cx| (punctuator.run)(cx, cx.wall))?;
            self.has_uncommitted |=
                written < around.outbox.bytes || self.stores.iter().any(Store::has_changes);
        }
        Ok(())
    }
}
