//! The loop that owns an instance's tasks.

use std::{collections::BTreeMap, pin::Pin, sync::Arc, task::Poll, time::Duration};

use futures_util::future::{Either, select};
use ottla_base::{
    env::{Env, until},
    types::Mono,
};
use ottla_client::{
    Client, ClientError, Str,
    batches::{BatchReader, BatchWriter, Place, ReaderConfig},
    member::GroupChannel,
};

use super::{
    Shared,
    calls::Executor,
    directory::Directory,
    outbox::{OUTBOX_MAX_BYTES, Outbox},
    pacing::Pacing,
    partitioning::Partitioning,
    processing::{Pause, Surroundings},
    repartitions::Repartitions,
    task::{Phase, Task},
    topics::Topics,
    upstream::{Observer, Upstream},
};
use crate::{
    BoxError, Error, ErrorKind, OnBadRecord, Result, TaskId,
    engine::{Rules, millis},
    store::{Rows, Store},
};

/// How long all tasks together process before the worker does anything else.
const TURN: Duration = Duration::from_millis(50);
/// How often the topics are looked up, and the changelogs checked for late writes.
const TOPICS_EVERY: Duration = Duration::from_secs(10);
/// How long records are processed with savepoints after the last bad one.
const CAREFUL_FOR: Duration = Duration::from_secs(60);
/// How often repartition topics are truncated, unused files deleted, and uncertain partitioners checked.
const CHORES_EVERY: Duration = Duration::from_secs(30);
/// The longest sleep, after which failed requests are tried again.
const TICK: Duration = Duration::from_millis(100);

/// Why the worker cannot go on as it was.
pub(super) enum Setback {
    Fatal(Error),
    /// Uncommitted work has to be undone, and the tasks start again.
    Retry(ClientError),
}

impl From<Error> for Setback {
    fn from(error: Error) -> Setback {
        Setback::Fatal(error)
    }
}

/// What a format fetches for the next record of a task's feed.
type Fetching = (TaskId, usize, Pin<Box<dyn Future<Output = Result<(), BoxError>> + Send>>);

pub(super) struct Worker<E: Env> {
    pub(super) shared: Arc<Shared>,
    pub(super) env: E,
    pub(super) client: Client<E>,
    pub(super) id: Str,
    pub(super) directory: Option<Directory<E>>,
    /// The cluster that the state belongs to, and the membership in which the brokers last had its id.
    pub(super) cluster: Option<(String, u64)>,
    pub(super) tasks: BTreeMap<TaskId, Task>,
    /// Tasks that were just given up, each with the time when it is closed.
    pub(super) parked: BTreeMap<TaskId, (Task, Mono)>,
    /// The membership that the tasks belong to.
    pub(super) generation: u64,
    pub(super) reader: BatchReader<E>,
    /// The task and the feed of each partition that is being fetched.
    pub(super) fetched: BTreeMap<Place, (TaskId, usize)>,
    /// `None` until it is opened, and after a failure.
    pub(super) writer: Option<BatchWriter<E>>,
    pub(super) group: GroupChannel<E>,
    pub(super) outbox: Outbox,
    pub(super) pacing: Pacing,
    pub(super) repartitions: Repartitions,
    pub(super) topics: Topics,
    pub(super) partitioning: Partitioning,
    pub(super) upstream: Upstream,
    pub(super) observer: Observer,
    /// Whether a task was last committed with other store definitions. Nothing is processed until all have been checked.
    pub(super) is_definition_changed: bool,
    /// Whether all members of the group have been seen to merge by writer.
    pub(super) can_all_merge: bool,
    pub(super) pending: Vec<Fetching>,
    /// When the open transaction is committed.
    pub(super) commit_at: Option<Mono>,
    pub(super) checkpoint_at: Mono,
    /// When tasks are next started, after a failure.
    pub(super) start_at: Mono,
    /// Since when a topic has been missing.
    pub(super) missing_since: Option<Mono>,
    /// When the offsets of idle tasks are next committed.
    pub(super) refresh_at: Mono,
    executor: Executor,
    /// Until when each step can be undone alone, and how many bad records there were when that was set.
    careful_until: Mono,
    bad_records: u64,
    topics_at: Mono,
    chores_at: Mono,
    reported_at: Mono,
    rules: [Rules; 2],
    spare_rows: Vec<Rows>,
}

impl<E: Env> Worker<E> {
    pub(super) fn new(
        shared: Arc<Shared>,
        client: Client<E>,
        id: Str,
        directory: Option<Directory<E>>,
    ) -> Worker<E> {
        let (env, config) = (client.env().clone(), &shared.config);
        let mut reading = ReaderConfig::default();
        (reading.read_committed, reading.max_wait) = (true, Duration::from_millis(200));
        (reading.max_bytes, reading.partition_max_bytes) = (2 << 20, 512 << 10);
        let rules = Rules {
            on_bad_record: config.on_bad_record.clone(),
            ahead_max: millis(config.max_timestamp_ahead),
        };
        // Every instance reads a global table, so none of them writes its bad records to the dead-letter topic.
        let of_globals = Rules {
            on_bad_record: if rules.on_bad_record == OnBadRecord::Stop {
                OnBadRecord::Stop
            } else {
                OnBadRecord::Skip
            },
            ..rules
        };
        Worker {
            reader: BatchReader::new(client.clone(), reading),
            group: GroupChannel::new(client.clone(), &config.application_id),
            outbox: Outbox::new(config.codec, &[]),
            pacing: Pacing::new(config.transaction_timeout),
            repartitions: Repartitions::default(),
            checkpoint_at: env.now() + config.checkpoint_interval,
            chores_at: env.now() + CHORES_EVERY,
            rules: [rules, of_globals],
            tasks: BTreeMap::new(),
            parked: BTreeMap::new(),
            generation: 0,
            fetched: BTreeMap::new(),
            writer: None,
            topics: Topics::default(),
            partitioning: Partitioning::default(),
            upstream: Upstream::new(config.max_partition_skew),
            observer: Observer::default(),
            is_definition_changed: false,
            can_all_merge: false,
            executor: Executor::new(&shared),
            careful_until: Mono(0),
            bad_records: 0,
            topics_at: env.now() + TOPICS_EVERY,
            pending: Vec::new(),
            commit_at: None,
            start_at: Mono(0),
            missing_since: None,
            reported_at: Mono(0),
            refresh_at: Mono(0),
            spare_rows: Vec::new(),
            shared,
            env,
            client,
            id,
            directory,
            cluster: None,
        }
    }

    /// Works until it is asked to stop, or fails.
    pub(super) async fn run(mut self) -> Result<()> {
        let mut warned_at = None;
        let result = loop {
            let is_stopping = self.shared.standing.lock().is_stopping;
            match if is_stopping { self.commit().await } else { self.turn().await } {
                Err(Setback::Fatal(error)) => break Err(error),
                Err(Setback::Retry(error)) => {
                    if warned_at.is_none_or(|at| Duration::from_secs(10) <= self.env.now().since(at)) {
                        tracing::warn!(
                            "{} continues from its last commit: {error}",
                            self.shared.config.application_id
                        );
                        warned_at = Some(self.env.now());
                    }
                    self.roll_back();
                    self.start_at = self.env.now() + TICK;
                }
                Ok(()) => {}
            }
            if is_stopping {
                break Ok(());
            }
        };
        if result.is_err() {
            self.roll_back();
            // Opening a writer aborts the transaction, which would otherwise hold up readers until it times out.
            until(self.env.sleep(Duration::from_secs(2)), self.open_writer()).await;
        }
        let (mut closed, can_save) =
            (Ok(()), !result.as_ref().is_err_and(|error| error.kind() == ErrorKind::Storage));
        for id in self.tasks.keys().copied().filter(|_| can_save).collect::<Vec<_>>() {
            closed = closed.and(self.park(id).await);
        }
        closed = closed.and(self.close_parked(Mono::NEVER).await);
        self.tasks.clear();
        self.report();
        result.and(closed)
    }

    async fn turn(&mut self) -> Result<(), Setback> {
        self.follow_assignment().await?;
        if self.start_at <= self.env.now() {
            self.start_tasks().await?;
        }
        self.check_repartitions().await?;
        // A query that asks for a survey is answered after one.
        let (queries, is_wanted) = (
            std::mem::take(&mut *self.shared.queries.lock()),
            std::mem::take(&mut self.shared.standing.lock().wants_partitioners),
        );
        self.survey(is_wanted).await?;
        queries.into_iter().for_each(|query| query(&self.tasks));
        self.take_snapshot();
        let began = self.env.now();
        let (is_busy, is_blocked) = match self.process() {
            Ok(state) => state,
            Err(error) => return self.fail(error, began < self.careful_until).await,
        };
        self.extend_care();
        let observe_at = self.observe_upstream(is_blocked)?;
        let (now, is_crowded) = (self.env.now(), self.shared.config.cache_bytes < self.cached_bytes());
        if self.commit_at.is_none() && self.tasks.values().any(Task::needs_commit) {
            self.commit_at = Some(began + self.shared.config.commit_interval);
        }
        self.arrange_fetches();
        // The commit waits for the survey.
        if self.partitioning.misplaced.is_some() {
            return self.wait(is_busy, observe_at).await;
        }
        if is_crowded || self.pacing.is_full() || self.commit_at.is_some_and(|at| at <= now) {
            self.commit().await?;
        } else if OUTBOX_MAX_BYTES <= self.outbox.bytes {
            self.flush().await?;
        }
        if self.commit_at.is_none() && (is_crowded || self.checkpoint_at <= now) {
            self.checkpoint().await?;
        }
        if self.commit_at.is_none() && self.chores_at <= now {
            self.chores_at = now + CHORES_EVERY;
            self.do_chores().await?;
            self.survey(true).await?;
        }
        if self.commit_at.is_none() && self.topics_at <= now {
            self.topics_at = now + TOPICS_EVERY;
            self.refresh_topics().await?;
            self.check_changelogs().await?;
        }
        self.close_parked(now).await?;
        if self.reported_at + TICK <= now {
            self.report();
        }
        self.wait(is_busy, observe_at).await
    }

    /// Keeps the savepoints for a while after the latest bad record.
    fn extend_care(&mut self) {
        let (bad_records, now) = (self.tasks.values().map(|task| task.counters.bad).sum(), self.env.now());
        if std::mem::replace(&mut self.bad_records, bad_records) < bad_records && now < self.careful_until {
            self.careful_until = self.careful_until.max(now + CAREFUL_FOR);
        }
    }

    /// Gives each task a turn. Returns whether one has more to do, and whether one waits for other tasks.
    fn process(&mut self) -> Result<(bool, bool)> {
        let (mut global, shared) = (self.tasks.remove(&TaskId::Global), self.shared.clone());
        let (graph, now, wall) = (&*shared.topology.0, self.env.now(), self.env.wall().0);
        let (share, is_careful) = (TURN / self.tasks.len().max(1) as u32, now < self.careful_until);
        self.is_definition_changed &=
            self.tasks.values().any(|task| matches!(task.phase, Phase::Starting | Phase::Restoring(_)));
        let may_run = self.partitioning.is_ready(graph)
            && !self.is_definition_changed
            && self.repartitions.are_checked()
            && self.pacing.admits(now);
        let (mut is_busy, mut is_blocked, mut misplaced) = (false, false, None);
        let mut turn = |task: &mut Task, rules: &Rules, globals: &[Store]| -> Result<()> {
            if let TaskId::Of(_, number) = task.id {
                self.outbox.set_writer(number);
            }
            let around = &mut Surroundings {
                graph,
                application: &shared.config.application_id,
                rules,
                globals,
                outbox: &mut self.outbox,
                pacing: &mut self.pacing,
                spare_rows: &mut self.spare_rows,
                placements: &mut self.partitioning.placements,
                // The global tables are never rolled back.
                staged: (is_careful || task.id == TaskId::Global).then(Vec::new),
                executor: &self.executor,
                now,
                wall,
            };
            let end = self.env.now() + share;
            let is_time_up = &|| end <= self.env.now();
            task.start_calls(around)?;
            task.follow_upstream(graph, &self.topics, &self.upstream);
            task.advance_time(around, task.idle_until(graph, &shared.config, &self.upstream, now, wall))?;
            is_busy |= task.backfill(around)?;
            is_busy |= task.complete_calls(around, is_time_up)?;
            match task.process(around, is_time_up)? {
                Pause::Idle => {}
                Pause::Busy => is_busy = true,
                Pause::Blocked => is_blocked = true,
                Pause::Pending(feed, future) => {
                    task.is_waiting = true;
                    self.pending.push((task.id, feed, future));
                }
                Pause::Misplaced(key) => (misplaced, is_busy) = (Some(key), true),
            }
            task.punctuate(around)?;
            task.start_calls(around).map(drop)
        };
        let mut result = Ok(());
        if let Some(task) = global.as_mut().filter(|task| !task.is_waiting) {
            result = turn(task, &self.rules[1], &[]);
            task.settle_global(|place| self.reader.heard_at(place).map(|at| wall - millis(now.since(at))));
        }
        let has_globals =
            global.as_ref().map_or(graph.global.stores.is_empty(), |task| task.phase == Phase::Running);
        let globals = global.as_ref().map_or(&[][..], |task| &task.stores);
        let mut running = self
            .tasks
            .values_mut()
            .filter(|task| may_run && has_globals && task.phase == Phase::Running && !task.is_waiting);
        let result = result.and_then(|()| running.try_for_each(|task| turn(task, &self.rules[0], globals)));
        self.tasks.extend(global.map(|task| (task.id, task)));
        misplaced.into_iter().for_each(|key| self.partitioning.report(key));
        result.map(|()| (is_busy, is_blocked))
    }

    /// Handles the failure of an operator. Unless its step could be undone, the records are processed again with savepoints.
    async fn fail(&mut self, error: Error, was_careful: bool) -> Result<(), Setback> {
        if error.kind() != ErrorKind::Record {
            return Err(error.into());
        }
        if !was_careful {
            tracing::warn!(
                "the records since the last commit are processed again, to isolate this failure: {error}"
            );
            let calls = self.shared.topology.0.calls.iter().map(|operator| operator.timeout).max();
            self.careful_until = self.env.now() + CAREFUL_FOR + calls.unwrap_or_default() * 2;
            self.roll_back();
            return Ok(());
        }
        self.commit().await?;
        Err(error.into())
    }

    /// Takes in what has arrived. Unless there is work left, it waits for that.
    async fn wait(&mut self, is_busy: bool, at_latest: Option<Mono>) -> Result<(), Setback> {
        self.env.yield_now().await;
        let now = self.env.now();
        let alarms = self
            .tasks
            .values()
            .filter(|task| task.phase == Phase::Running && !task.is_waiting)
            .flat_map(|task| &task.alarms);
        let wake_at = alarms
            .map(|(_, at)| *at)
            .filter(|at| now < *at)
            .chain(self.commit_at.filter(|_| self.partitioning.misplaced.is_none()))
            .chain(at_latest)
            .fold(now + TICK, Mono::min);
        let (pending, shared) = (&mut self.pending, self.shared.clone());
        let fetched = std::future::poll_fn(|cx| {
            let mut polled = pending
                .iter_mut()
                .enumerate()
                .map(|(at, (.., future))| future.as_mut().poll(cx).map(|result| (at, result)));
            polled.find(Poll::is_ready).unwrap_or(Poll::Pending)
        });
        let woken = async {
            if !is_busy {
                until(self.env.sleep_until(wake_at), shared.wakes_worker.notified()).await;
            }
        };
        let arrived =
            match select(std::pin::pin!(self.reader.poll()), select(fetched, std::pin::pin!(woken))).await {
                Either::Left((events, _)) => Either::Left(events),
                Either::Right((Either::Left((fetched, _)), _)) => Either::Right(fetched),
                Either::Right((Either::Right(_), _)) => return Ok(()),
            };
        match arrived {
            Either::Left(events) => {
                for (place, event) in events {
                    self.take_event(&place, event).await?;
                }
            }
            Either::Right((at, result)) => {
                let (id, feed, _) = self.pending.swap_remove(at);
                let task = self.tasks.get_mut(&id).expect("a task's futures end with it");
                (task.is_waiting, task.unreadable) = (false, result.err().map(|why| (feed, why.to_string())));
            }
        }
        Ok(())
    }

    fn report(&mut self) {
        self.reported_at = self.env.now();
        self.shared.metrics.lock().tasks = self.tasks.values().map(Task::metrics).collect();
    }
}
