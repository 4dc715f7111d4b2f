//! One task: its stores, its partitions, and the order in which it takes their records.

use std::pin::Pin;

use ottla_base::types::{Mono, Uuid};
use ottla_client::batches::Place;

use super::{
    input::Backlog,
    outbox::{OUTBOX_MAX_BYTES, Outbox},
    progress::Progress,
};
use crate::{
    BoxError, Result, Schedule, TaskId, TaskMetrics, TaskState,
    engine::{Counters, Cx, Graph, Rules, Step, StoreId, Subtopology, millis},
    store::{Rows, Store, database::Database},
};

/// Records that a task processes before the worker looks at anything else.
const RECORDS_AT_ONCE: usize = 4_096;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// It is active, and needs its committed offsets.
    Starting,
    /// It applies its changelogs up to where they ended at that commit.
    Restoring(Progress),
    Running,
    Standby,
}

/// What a partition is read for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The input of a source.
    Input(usize),
    Changelog(StoreId),
    /// The source and the store of a global table.
    Global(usize, StoreId),
}

/// A partition that a task reads.
pub(super) struct Feed {
    pub(super) purpose: Purpose,
    pub(super) backlog: Backlog,
    /// The topic that the position refers to, or zero if that is not known yet.
    pub(super) topic_id: Uuid,
    /// The last stable offset as of the last fetch, unless the position has been set since.
    pub(super) end: Option<i64>,
    /// For a store, how far it has to be applied before the task runs.
    pub(super) target: Option<i64>,
    /// For an input, the committed offset.
    pub(super) committed: Option<i64>,
    /// For a store, when its position was last at the end, by the wall clock.
    pub(super) current_at: i64,
    /// The time of the next record, once it has been looked at.
    pub(super) next_time: Option<i64>,
    pub(super) is_fetching: bool,
    pub(super) retry_at: Mono,
    /// Since when the broker has said that the position is beyond the end.
    pub(super) beyond_since: Option<Mono>,
    /// Since when it has said that the partition ends before the target.
    pub(super) short_since: Option<Mono>,
}

impl Feed {
    pub(super) fn new(purpose: Purpose, place: Place) -> Feed {
        Feed {
            purpose,
            backlog: Backlog::new(place, 0),
            topic_id: Uuid::ZERO,
            end: None,
            target: None,
            committed: None,
            current_at: 0,
            next_time: None,
            is_fetching: false,
            retry_at: Mono(0),
            beyond_since: None,
            short_since: None,
        }
    }

    pub(super) fn store(&self) -> Option<StoreId> {
        match self.purpose {
            Purpose::Changelog(store) | Purpose::Global(_, store) => Some(store),
            Purpose::Input(_) => None,
        }
    }

    pub(super) fn seek(&mut self, position: i64) {
        self.backlog.seek(position);
        (self.end, self.next_time, self.is_fetching) = (None, None, false);
    }

    fn behind(&self) -> u64 {
        (self.end.max(self.target).unwrap_or(0) - self.backlog.position).max(0) as u64
    }
}

/// What a task shares with the others while it processes.
pub(super) struct Surroundings<'a> {
    pub(super) graph: &'a Graph,
    pub(super) rules: &'a Rules,
    pub(super) globals: &'a [Store],
    pub(super) outbox: &'a mut Outbox,
    pub(super) spare_rows: &'a mut Vec<Rows>,
    pub(super) wall: i64,
}

/// Why a task has stopped processing.
pub(super) enum Pause {
    /// It needs more records.
    Idle,
    /// It has had its turn.
    Busy,
    /// A format has to fetch something for the next record of this feed.
    Pending(usize, Pin<Box<dyn Future<Output = Result<(), BoxError>> + Send>>),
}

pub(super) struct Task {
    pub(super) id: TaskId,
    pub(super) phase: Phase,
    /// Indexed by store id. Those of other subtopologies stay empty.
    pub(super) stores: Vec<Store>,
    pub(super) database: Option<Database>,
    /// Its inputs come first.
    pub(super) feeds: Vec<Feed>,
    pub(super) inputs: usize,
    pub(super) stream_time: i64,
    /// When each wall-clock punctuator is due.
    pub(super) alarms: Vec<(usize, Mono)>,
    /// Whether it has worked since the last commit, and since the last checkpoint.
    pub(super) has_uncommitted: bool,
    pub(super) has_unsaved: bool,
    pub(super) is_waiting: bool,
    /// The feed whose next record a format has failed to fetch for, and why.
    pub(super) unreadable: Option<(usize, String)>,
    pub(super) counters: Counters,
    pub(super) restored: u64,
}

impl Graph {
    pub(super) fn part(&self, task: TaskId) -> &Subtopology {
        match task {
            TaskId::Global => &self.global,
            TaskId::Of(id, _) => &self.subtopologies[id],
        }
    }
}

macro_rules! context {
    ($task:ident, $around:ident, $rules:expr, $input:expr) => {
        Cx {
            graph: $around.graph,
            rules: $rules,
            stores: &mut $task.stores,
            globals: $around.globals,
            output: $around.outbox,
            counters: &mut $task.counters,
            spare_rows: $around.spare_rows,
            stream_time: &mut $task.stream_time,
            wall: $around.wall,
            input: $input,
        }
    };
}

impl Task {
    /// Whether it knows where each input begins, and so has offsets that it could commit.
    pub(super) fn has_positions(&self) -> bool {
        self.feeds[..self.inputs].iter().all(|feed| feed.committed.is_some() || feed.end.is_some())
    }

    /// Chooses the input whose next record is earliest. It waits for an input that has no record here but has some at the broker, so
    /// that the order does not depend on the timing of fetches.
    fn next_input(&mut self, graph: &Graph) -> Result<Result<usize, Pause>> {
        let mut earliest: Option<(i64, usize)> = None;
        for (at, feed) in self.feeds[..self.inputs].iter_mut().enumerate() {
            let (Purpose::Input(source) | Purpose::Global(source, _)) = feed.purpose else { continue };
            if feed.next_time.is_none() {
                if !feed.backlog.fill()? {
                    match feed.end.is_none_or(|end| feed.backlog.fetched < end) && self.id != TaskId::Global {
                        true => return Ok(Err(Pause::Idle)),
                        false => continue,
                    }
                }
                if self.inputs == 1 || self.id == TaskId::Global {
                    return Ok(Ok(at));
                }
                let time_of = graph.sources[source].time_of.as_ref();
                match feed
                    .backlog
                    .with_next(|input| time_of.map_or(Step::Done(input.timestamp), |time_of| time_of(input)))?
                    .0
                {
                    Step::Done(time) => feed.next_time = Some(time),
                    Step::Pending(future) => return Ok(Err(Pause::Pending(at, future))),
                }
            }
            earliest = earliest.into_iter().chain(feed.next_time.map(|time| (time, at))).min();
        }
        Ok(earliest.map(|(_, at)| at).ok_or(Pause::Idle))
    }

    /// Processes records until it has to wait or has had its turn.
    pub(super) fn process(
        &mut self,
        around: &mut Surroundings<'_>,
        is_time_up: &dyn Fn() -> bool,
    ) -> Result<Pause> {
        let (punctuators, outbox_max_bytes) =
            (&around.graph.part(self.id).punctuators, around.outbox.bytes + OUTBOX_MAX_BYTES);
        if let Some((at, why)) = self.unreadable.take() {
            let backlog = &mut self.feeds[at].backlog;
            let reject = |input: crate::engine::Input<'_>| {
                let rejected = context!(self, around, around.rules, Some(input))
                    .reject(format_args!("it cannot be decoded: {why}"));
                rejected
                    .map(|()| input.offset)
                    .map_err(|error| error.at(input.topic, input.partition, input.offset))
            };
            let (offset, length) = backlog.with_next(reject)?;
            backlog.pass(offset?, length);
            (self.has_uncommitted, self.feeds[at].next_time) = (true, None);
        }
        for count in 1..=RECORDS_AT_ONCE {
            let at = match self.next_input(around.graph)? {
                Ok(at) => at,
                Err(pause) => return Ok(pause),
            };
            let feed = &mut self.feeds[at];
            let (Purpose::Input(source) | Purpose::Global(source, _)) = feed.purpose else {
                unreachable!("inputs come first")
            };
            let ((step, offset), length) = feed.backlog.with_next(|input| {
                (context!(self, around, around.rules, Some(input)).process(source, punctuators), input.offset)
            })?;
            if let Step::Pending(future) = step? {
                return Ok(Pause::Pending(at, future));
            }
            feed.backlog.pass(offset, length);
            (self.has_uncommitted, feed.next_time) = (true, None);
            // Slow operators must not hold up commits and heartbeats. The clock is read rarely, so that fast ones do not pay.
            if outbox_max_bytes <= around.outbox.bytes
                || (count.is_power_of_two() || count.is_multiple_of(64)) && is_time_up()
            {
                break;
            }
        }
        Ok(Pause::Busy)
    }

    /// Runs the wall-clock punctuations that are due.
    pub(super) fn punctuate(&mut self, around: &mut Surroundings<'_>, now: Mono) -> Result<()> {
        let may_commit = self.has_positions();
        for (at, due) in self.alarms.iter_mut().filter(|(_, due)| may_commit && *due <= now) {
            let punctuator = &around.graph.punctuators[*at];
            let (Schedule::WallClock(interval) | Schedule::StreamTime(interval)) = punctuator.schedule;
            let (interval, written) = (millis(interval) as u64, around.outbox.bytes);
            *due = Mono(
                due.0.saturating_add(
                    (now.since(*due).as_millis() as u64 / interval + 1)
                        .saturating_mul(interval)
                        .saturating_mul(1_000_000),
                ),
            );
            let wall = around.wall;
            (punctuator.run)(&mut context!(self, around, around.rules, None), wall)?;
            self.has_uncommitted |=
                written < around.outbox.bytes || self.stores.iter().any(Store::has_changes);
        }
        Ok(())
    }

    /// Undoes what it has done since the last commit. An active task starts again.
    pub(super) fn roll_back(&mut self) {
        self.stores.iter_mut().for_each(Store::roll_back);
        self.feeds[..self.inputs].iter_mut().for_each(|feed| feed.seek(0));
        self.feeds.iter_mut().for_each(|feed| feed.target = None);
        (self.has_uncommitted, self.is_waiting, self.unreadable) = (false, false, None);
        if self.phase != Phase::Standby {
            self.phase = Phase::Starting;
        }
    }

    pub(super) fn metrics(&self) -> TaskMetrics {
        let behind = |is_store: bool| {
            self.feeds.iter().filter(|feed| feed.store().is_some() == is_store).map(Feed::behind).sum()
        };
        TaskMetrics {
            id: self.id,
            state: match self.phase {
                Phase::Starting | Phase::Restoring(_) => TaskState::Restoring,
                Phase::Running => TaskState::Running,
                Phase::Standby => TaskState::Standby,
            },
            processed: self.counters.processed,
            dropped: self.counters.dropped,
            bad: self.counters.bad,
            lag: behind(false),
            restored: self.restored,
            restore_remaining: behind(true),
            state_bytes: self.stores.iter().map(|store| store.bytes() as u64).sum(),
        }
    }
}
