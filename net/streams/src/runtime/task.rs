//! One task: its stores, its partitions, and how far it has come.

use std::time::Duration;

use ottla_base::types::{Mono, Uuid};
use ottla_client::{
    batches::{Fetched, Place},
    position::{LogPosition, ReadHistory},
};

use super::{
    calls::CallQueue,
    holding::Holding,
    input::Backlog,
    merge::Merge,
    progress::{Note, Progress, hash},
    tail::Tail,
};
use crate::{
    Result, TaskId, TaskMetrics, TaskState,
    engine::{Counters, Graph, LastRow, StoreId, Subtopology, Times},
    store::{Store, database::Database},
};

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

/// How far an input may go, given what has arrived of a repartition topic for which it waits. A record passes if it is below either bound.
pub(super) struct Barrier {
    pub(super) time: i64,
    pub(super) offset: i64,
    /// That topic's feed, if its records are in the order in which they were read. Its next record then replaces the barrier.
    pub(super) ordered_feed: Option<usize>,
}

/// A partition that a task reads.
pub(super) struct Feed {
    pub(super) purpose: Purpose,
    pub(super) backlog: Backlog,
    /// For a repartition topic that is read in the order of time. It has the records, and `backlog` only the offsets.
    pub(super) merge: Option<Merge>,
    /// The topic and the leader epochs of all that has been fetched or written. Seeking leaves it as it is.
    pub(super) history: ReadHistory,
    /// The last stable offset as of the last fetch, unless the position has been set since.
    pub(super) end: Option<i64>,
    /// Whether an open transaction hid records from that fetch.
    pub(super) has_unstable: bool,
    /// For a store, how far it has to be applied before the task runs.
    pub(super) target: Option<i64>,
    /// For an input, the committed offset.
    pub(super) committed: Option<i64>,
    /// For a merged input, how far its furthest writer was at that commit.
    pub(super) committed_ahead: i64,
    /// For an input, whether that is not what the task has committed last: a tool has set it, or it has been deleted or lost.
    pub(super) is_moved: bool,
    /// For a changelog, the [positions](super::rewinds) of the last commit that was restored.
    pub(super) positions: Vec<u8>,
    /// For a store, when its position was last at the end, by the wall clock.
    pub(super) current_at: i64,
    /// For a store, its topic's `delete.retention.ms`, once that has been looked up.
    pub(super) tombstones_last: Option<i64>,
    /// For a changelog, whether it has committed records after the end that the group's offsets name.
    pub(super) is_ahead: bool,
    /// The time and the offset of the next record, once it has been looked at.
    pub(super) next: Option<(i64, i64)>,
    /// For an input, what its records have to wait for.
    pub(super) barriers: Vec<Barrier>,
    /// For a store, the definition with which its rows were written, if that is known.
    pub(super) definition: Option<String>,
    /// For a changelog that was last committed without a transaction, until the task's next commit.
    pub(super) tail: Option<Tail>,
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
            merge: None,
            history: ReadHistory::new(LogPosition::at(0)),
            end: None,
            has_unstable: false,
            target: None,
            committed: None,
            committed_ahead: 0,
            is_moved: false,
            positions: Vec::new(),
            current_at: 0,
            tombstones_last: None,
            is_ahead: false,
            next: None,
            barriers: Vec::new(),
            definition: None,
            tail: None,
            is_fetching: false,
            retry_at: Mono(0),
            beyond_since: None,
            short_since: None,
        }
    }

    pub(super) fn source(&self) -> Option<usize> {
        match self.purpose {
            Purpose::Input(source) | Purpose::Global(source, _) => Some(source),
            Purpose::Changelog(_) => None,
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
        (self.end, self.next, self.is_fetching) = (None, None, false);
        self.merge = None;
    }

    /// Continues from a position that has yet to be checked.
    pub(super) fn restart_at(&mut self, position: LogPosition) {
        self.seek(position.offset);
        self.history = ReadHistory::new(position);
    }

    /// Has it fetched again after a while.
    pub(super) fn pause(&mut self, now: Mono) {
        (self.is_fetching, self.retry_at) = (false, now + Duration::from_millis(500));
    }

    /// The topic that its position refers to, or zero if that is not known yet.
    pub(super) fn topic_id(&self) -> Uuid {
        self.history.end().topic_id
    }

    /// For an input, the offset from which no record has been committed as processed.
    pub(super) fn committed_until(&self) -> i64 {
        self.committed.unwrap_or(0).max(self.committed_ahead)
    }

    /// Skips to the start of the partition, before anything has been read.
    pub(super) fn skip_to(&mut self, start: i64) {
        let merge = self.merge.take();
        self.seek(start);
        self.merge = merge.map(|merge| Merge::new(&self.backlog.place, &vec![start; merge.len()]));
    }

    pub(super) fn add(&mut self, fetched: &Fetched) -> Result<()> {
        fetched.extend(&mut self.history);
        let Some(merge) = &mut self.merge else {
            self.backlog.add(fetched);
            return Ok(());
        };
        let batches = fetched.visible().map(|(_, batch)| fetched.records.slice_ref(batch));
        merge.add(fetched.offset..fetched.next_offset(), batches)?;
        self.backlog.position = merge.position();
        self.backlog.fetched = merge.next_fetch();
        self.next = merge.next();
        Ok(())
    }

    /// The backlog that begins with the next record.
    pub(super) fn current(&self) -> &Backlog {
        self.merge.as_ref().map_or(&self.backlog, Merge::current)
    }

    /// Takes the next record, which has this offset and length.
    pub(super) fn pass(&mut self, offset: i64, length: usize) -> Result<()> {
        self.next = None;
        let Some(merge) = &mut self.merge else {
            self.backlog.pass(offset, length);
            return Ok(());
        };
        merge.pass(length)?;
        self.backlog.position = merge.position();
        self.next = merge.next();
        Ok(())
    }

    /// The offset before which each record has been taken, or is merged by its time.
    pub(super) fn sorted_until(&self) -> i64 {
        let merge = self.merge.as_ref().filter(|merge| merge.is_by_time());
        merge.map_or(self.backlog.position, Merge::fetched)
    }

    /// For a store, the offset from which it lacks the records.
    pub(super) fn applied(&self) -> i64 {
        self.tail.as_ref().map_or(self.backlog.position, |tail| tail.applied)
    }

    /// Whether the next commit has to overwrite stale records in this changelog.
    pub(super) fn needs_repair(&self) -> bool {
        self.tail.as_ref().is_some_and(|tail| !tail.stale_keys.is_empty())
    }

    pub(super) fn behind(&self) -> u64 {
        (self.end.max(self.target).unwrap_or(0) - self.backlog.position).max(0) as u64
    }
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
    pub(super) times: Times,
    /// Those of its asynchronous operators.
    pub(super) calls: Vec<CallQueue>,
    pub(super) holding: Holding,
    /// When it last took a record, or began to run.
    pub(super) active_at: Mono,
    /// When each wall-clock punctuator is due.
    pub(super) alarms: Vec<(usize, Mono)>,
    /// Whether it has worked since the last commit, and since the last checkpoint.
    pub(super) has_uncommitted: bool,
    pub(super) has_unsaved: bool,
    /// The number of its last commit, and whether it has made that itself since it last started.
    pub(super) last_commit: i64,
    pub(super) has_committed: bool,
    pub(super) is_waiting: bool,
    /// Since when each restoration has found a changelog [ahead](Feed::is_ahead).
    pub(super) ahead_since: Option<Mono>,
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

impl Task {
    pub(super) fn new(
        graph: &Graph,
        id: TaskId,
        phase: Phase,
        feeds: Vec<Feed>,
        database: Option<Database>,
    ) -> Task {
        Task {
            id,
            phase,
            stores: graph.stores.iter().map(|_| Store::new()).collect(),
            database,
            inputs: feeds.iter().filter(|feed| feed.source().is_some()).count(),
            feeds,
            times: Times::new(graph),
            calls: graph.part(id).calls.iter().map(|operator| CallQueue::new(*operator)).collect(),
            holding: Holding::default(),
            active_at: Mono(0),
            alarms: Vec::new(),
            has_uncommitted: false,
            has_unsaved: false,
            last_commit: 0,
            has_committed: false,
            is_waiting: false,
            ahead_since: None,
            unreadable: None,
            counters: Counters::default(),
            restored: 0,
        }
    }

    /// Takes over the times of its last commit.
    pub(super) fn resume_from(&mut self, graph: &Graph, progress: &Progress) {
        let (part, mut times) = (graph.part(self.id), Times::new(graph));
        (times.stream_time, times.latest) =
            (progress.stream_time, progress.number(Note::Task).unwrap_or(progress.stream_time));
        for sink in &part.sinks {
            times.written[*sink] = progress.number(Note::Written(&graph.sinks[*sink].topic)).unwrap_or(-1);
        }
        for (source, topic) in part.sources.iter().map(|at| (*at, &graph.sources[*at].topic)) {
            let row = progress.number(Note::RowTime(topic)).zip(progress.number(Note::RowTimestamp(topic)));
            times.last_rows[source] = row.map(|(time, timestamp)| LastRow { time, timestamp });
        }
        self.times = times;
        self.holding = Holding::resume(graph, &self.positions(), progress);
    }

    /// Sets up the inputs that have several `writers` to merge. One that was merged at the last commit stays so, because its writers'
    /// positions differ.
    pub(super) fn resume_merges(&mut self, progress: &Progress, writers: impl Fn(usize) -> Option<usize>) {
        for feed in &mut self.feeds {
            let Some(source) = feed.source() else { continue };
            let Backlog { place, position, .. } = &feed.backlog;
            let committed = progress.writers.get(&hash(place.0.as_bytes()));
            let committed = committed.filter(|positions| positions.iter().min() == Some(position));
            feed.committed_ahead =
                committed.and_then(|positions| positions.iter().copied().max()).unwrap_or(0);
            let new = || writers(source).map(|count| vec![*position; count + 1]);
            feed.merge = committed.cloned().or_else(new).map(|positions| Merge::new(place, &positions));
        }
    }

    /// Has its changelogs read from where the stores are, or from the committed ends if the stores may have records beyond those.
    pub(super) fn resume_changelogs(&mut self, progress: &Progress) {
        let commit = progress.number(Note::Commit);
        (self.last_commit, self.has_committed) = (commit.unwrap_or(0), false);
        for feed in &mut self.feeds[self.inputs..] {
            let (applied, end) =
                (feed.applied(), progress.changelog(&feed.backlog.place.0).map(|end| end.offset));
            feed.tail = end.zip(commit).map(|(end, commit)| Tail::new(end, commit, applied));
            feed.is_ahead = false;
            // Only what a fetch from now on says about the end of a changelog counts, so it seeks in any case.
            feed.seek(
                end.filter(|_| commit.is_some() || progress.is_exact).map_or(applied, |end| end.min(applied)),
            );
        }
    }

    /// Each input, with its source and its position.
    pub(super) fn positions(&self) -> Vec<(usize, &Place, i64)> {
        self.feeds
            .iter()
            .filter_map(|feed| Some((feed.source()?, &feed.backlog.place, feed.backlog.position)))
            .collect()
    }

    /// Adds its times to what it commits.
    pub(super) fn note_times(&self, graph: &Graph, progress: &mut Progress) -> Result<()> {
        for link in graph.flow.links.iter().flatten().filter(|link| 0 <= self.times.written[link.sink]) {
            // Other records may have overtaken those that wait for their calls, or for stream time.
            let queues = self.calls.iter().filter(|queue| link.calls.contains(&queue.operator));
            let mut written = queues
                .filter_map(CallQueue::oldest)
                .fold(self.times.written[link.sink], |time, record| time.min(record.time));
            for store in &link.delays {
                let (time, latest) = self.stores[*store].times()?;
                written = if time < latest { written.min(time) } else { written };
            }
            progress.set(Note::Written(&graph.sinks[link.sink].topic), 0, written);
        }
        for (source, row) in graph.sources.iter().zip(&self.times.last_rows) {
            let Some(LastRow { time, timestamp }) = *row else { continue };
            progress.set(Note::RowTime(&source.topic), 0, time);
            progress.set(Note::RowTimestamp(&source.topic), 0, timestamp);
        }
        Ok(())
    }

    /// Whether it knows where each input begins, and so has offsets that it could commit.
    pub(super) fn has_positions(&self) -> bool {
        self.feeds[..self.inputs].iter().all(|feed| feed.committed.is_some() || feed.end.is_some())
    }

    /// Undoes what it has done since the last commit. An active task starts again.
    pub(super) fn roll_back(&mut self) {
        self.stores.iter_mut().for_each(Store::roll_back);
        self.feeds[..self.inputs].iter_mut().for_each(|feed| feed.seek(0));
        for feed in &mut self.feeds {
            if let Some(tail) = feed.tail.take() {
                feed.seek(tail.applied);
            }
            ottla_base::planted!("streams/rollback-keeps-the-restore-target", continue;);
            feed.target = None;
        }
        self.calls.iter_mut().for_each(CallQueue::cancel);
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
            late: self.counters.late,
            pending_calls: self.calls.iter().map(|queue| queue.len() as u64).sum(),
            bad: self.counters.bad,
            lag: behind(false),
            restored: self.restored,
            restore_remaining: behind(true),
            state_bytes: self.stores.iter().map(|store| store.bytes() as u64).sum(),
        }
    }
}
