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
    directory::Directory,
    outbox::{OUTBOX_MAX_BYTES, Outbox},
    task::{Pause, Phase, Surroundings, Task},
};
use crate::{
    BoxError, Error, OnBadRecord, Result, TaskId,
    engine::{Rules, millis},
    store::Rows,
};

/// How long all tasks together process before the worker does anything else.
const TURN: Duration = Duration::from_millis(50);
/// How often partition counts are looked up, repartition topics truncated and unused files deleted.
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
    /// The partition count of each topic that is read or written.
    pub(super) partitions: BTreeMap<String, i32>,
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
            checkpoint_at: env.now() + config.checkpoint_interval,
            chores_at: env.now() + CHORES_EVERY,
            rules: [rules, of_globals],
            tasks: BTreeMap::new(),
            parked: BTreeMap::new(),
            generation: 0,
            fetched: BTreeMap::new(),
            writer: None,
            partitions: BTreeMap::new(),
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
            (Ok(()), !result.as_ref().is_err_and(|error| error.kind() == crate::ErrorKind::Storage));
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
        let (began, is_busy) = (self.env.now(), self.process()?);
        let (now, is_crowded) = (self.env.now(), self.shared.config.cache_bytes < self.cached_bytes());
        if self.commit_at.is_none() && self.tasks.values().any(Task::needs_commit) {
            self.commit_at = Some(began + self.shared.config.commit_interval);
        }
        self.arrange_fetches();
        if is_crowded || self.commit_at.is_some_and(|at| at <= now) {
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
        }
        self.close_parked(now).await?;
        let queries = std::mem::take(&mut *self.shared.queries.lock());
        queries.into_iter().for_each(|query| query(&self.tasks));
        if self.reported_at + TICK <= now {
            self.report();
        }
        self.wait(is_busy).await
    }

    /// Gives each task a turn. Returns whether one has more to do.
    fn process(&mut self) -> Result<bool> {
        let (mut global, now, mut is_busy) = (self.tasks.remove(&TaskId::Global), self.env.now(), false);
        let (graph, wall, outbox, spare_rows) =
            (&*self.shared.topology.0, self.env.wall().0, &mut self.outbox, &mut self.spare_rows);
        let share = TURN / self.tasks.len().max(1) as u32;
        let mut turn = |task: &mut Task, rules, globals| -> Result<()> {
            let around = &mut Surroundings { graph, rules, globals, outbox, spare_rows, wall };
            let end = self.env.now() + share;
            match task.process(around, &|| end <= self.env.now())? {
                Pause::Idle => {}
                Pause::Busy => is_busy = true,
                Pause::Pending(feed, future) => {
                    task.is_waiting = true;
                    self.pending.push((task.id, feed, future));
                }
            }
            task.punctuate(around, now)
        };
        if let Some(task) = global.as_mut().filter(|task| !task.is_waiting) {
            turn(task, &self.rules[1], &[])?;
            task.settle_global(wall);
        }
        let has_globals =
            global.as_ref().map_or(graph.global.stores.is_empty(), |task| task.phase == Phase::Running);
        let globals = global.as_ref().map_or(&[][..], |task| &task.stores);
        let mut running = self
            .tasks
            .values_mut()
            .filter(|task| has_globals && task.phase == Phase::Running && !task.is_waiting);
        let result = running.try_for_each(|task| turn(task, &self.rules[0], globals));
        self.tasks.extend(global.map(|task| (task.id, task)));
        result.map(|()| is_busy)
    }

    /// Takes in what has arrived. Unless there is work left, it waits for that.
    async fn wait(&mut self, is_busy: bool) -> Result<(), Setback> {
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
            .chain(self.commit_at)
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
