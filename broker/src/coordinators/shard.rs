//! The shard driver. It appends a shard's records to its partition, and sends each reply once all records
//! emitted up to that point are committed.
//!
//! ```text
//! ask ──► handle ──► append ──► replay ──► wait for the high watermark ──► reply
//! ```
//!
//! A request holds the shard's lock from handling to replay, so the next request sees its effects. If an
//! append fails, the shard is dropped. That is safe, because its durable state can be rebuilt from the log.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::BytesMut;
use ottla_core::{
    controller::Image,
    env::{Env, until},
    errors::ErrorCode,
    limits::SHARD_BATCH_MAX_BYTES,
    planted,
    record::{
        BatchBuilder, BatchView, Codec,
        batch::{attributes, records},
        marker::Marker,
    },
    shard::{Decided, Decision, LogRecord, Now, Shard, Ticket, Within},
    types::{LeaderEpoch, Mono, Offset, Timestamp},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, oneshot};
use tokio_util::sync::CancellationToken;

use super::AfterLoad;
use crate::{
    common::{clock::ComparedClock, conditions::COORDINATOR_FAILED},
    controller::Common,
    storage::partition::{Appended, Partition, storage_errors::READ_PAUSE, transactions::TransactionEnd},
};

/// A shard that a broker can drive.
pub(crate) trait Drivable:
    Shard<Record: LogRecord + Send, Request: Send, Reply: Send> + Send + 'static
{
}

impl<S> Drivable for S
where
    S: Shard + Send + 'static,
    S::Record: LogRecord + Send,
    S::Request: Send,
    S::Reply: Send,
{
}

/// A shard and its partition.
pub(crate) struct ShardDriver<E: Env, S: Shard> {
    env: E,
    clock: Arc<ComparedClock>,
    partition: Arc<Partition<E>>,
    /// The leader epoch in which this broker runs the shard.
    epoch: LeaderEpoch,
    state: Mutex<State<S>>,
    /// Wakes the alarm task when the next alarm moves to an earlier time, or the shard is stopped.
    alarm_changed: Notify,
    stopping: CancellationToken,
    /// How long a reply waits for the records before it to be committed.
    commit_timeout: Duration,
    /// The number of times that a non-empty log was replayed.
    loads: AtomicU64,
    /// No other coordinator has committed anything before this time, in nanoseconds of [`Mono`].
    confirmed_at: AtomicU64,
}

enum State<S: Shard> {
    /// The log is being replayed.
    Loading,
    Active(Active<S>),
    /// The shard has stopped, because an append failed or the leadership changed. Its state can be rebuilt
    /// from the log.
    Ended,
    /// The log is corrupt, or contains records that this release cannot read.
    Failed,
}

struct Active<S: Shard> {
    shard: S,
    waiting: BTreeMap<Ticket, oneshot::Sender<PendingReply<S::Reply>>>,
    tickets: u64,
    /// The time until which the alarm task sleeps.
    armed: Mono,
}

/// A pending reply, and the append that must be committed before it is sent.
struct PendingReply<R> {
    reply: R,
    after: Appended,
}

/// How many bytes of the log are replayed between yields. This takes a few milliseconds of CPU time.
const REPLAY_CHUNK_BYTES: u64 = 256 * 1024;
/// The interval between progress messages during a load.
const PROGRESS_EVERY: Duration = Duration::from_secs(1);
/// The backoff after an alarm that could not be handled.
const ALARM_BACKOFF: Duration = Duration::from_millis(100);

/// Why a shard could not serve a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ShardError {
    /// The shard's log is still being replayed, or its leader is not confirmed yet.
    Loading,
    /// Another broker leads the partition, or the log failed here.
    NotCoordinator,
    /// Records cannot be appended, because too few replicas are in sync or the disk is full.
    TooFewInSync,
    /// The records were appended but not committed in time. They may still be committed later.
    CommitTimeout,
    /// The transaction that the records belong to has ended.
    Refused(ErrorCode),
}

/// Whether a batch was rejected because of its transaction's state. Such a batch leaves the log unchanged.
fn is_transaction_error(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::InvalidTxnState | ErrorCode::InvalidProducerEpoch)
}

impl fmt::Display for ShardError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ShardError::Loading => "the coordinator is still loading",
            ShardError::NotCoordinator => "another broker is the coordinator",
            ShardError::TooFewInSync => {
                "too few replicas of the coordinator's log are in sync, or its disk is full"
            }
            ShardError::CommitTimeout => "the coordinator's log was not committed in time",
            ShardError::Refused(_) => "the transaction has ended",
        })
    }
}

impl<E: Env, S: Drivable> ShardDriver<E, S> {
    /// Creates a driver for the partition's shard. It is valid while this broker leads the partition in
    /// `epoch`.
    pub(super) fn new(
        common: &Common<E>,
        partition: Arc<Partition<E>>,
        epoch: LeaderEpoch,
        commit_timeout: Duration,
    ) -> Arc<Self> {
        Arc::new(ShardDriver {
            env: common.env.clone(),
            clock: common.clock.clone(),
            partition,
            epoch,
            state: Mutex::new(State::Loading),
            alarm_changed: Notify::new(),
            stopping: common.stopping.clone(),
            commit_timeout,
            loads: AtomicU64::new(0),
            confirmed_at: AtomicU64::new(0),
        })
    }

    /// Replays the partition's log into `shard`, and then serves requests. Runs `loaded` after loading a
    /// non-empty log.
    pub(super) fn start(
        self: Arc<Self>,
        shard: S,
        image: Arc<Image>,
        loaded: impl FnOnce(Arc<Self>) -> AfterLoad,
    ) {
        let is_empty = self.partition.own_end().is_ok_and(|end| end.base == end.end);
        if is_empty {
            self.activate(shard, &image);
            self.env.clone().spawn("shard-alarms", self.run_alarms());
        } else {
            let (env, after) = (self.env.clone(), loaded(self.clone()));
            // Load logs in parallel, but avoid the first core, which handles votes and heartbeats.
            let core = 1 + self.partition.index.0 as usize % (env.cores() - 1).max(1);
            env.spawn_on(core, "load-shard", async move {
                self.load(shard, image).await;
                after.await;
                self.run_alarms().await;
            });
        }
    }

    /// Returns the leader epoch in which the shard was started.
    pub(crate) fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// How long a reply waits for other replicas.
    pub(super) fn commit_timeout(&self) -> Duration {
        self.commit_timeout
    }

    /// Whether it is known that no other coordinator has committed anything before `since`.
    pub(super) fn is_confirmed(&self, since: Mono) -> bool {
        since.0 <= self.confirmed_at.load(Ordering::Relaxed)
    }

    /// Notes that no other coordinator has committed anything before `at`.
    pub(super) fn note_confirmed(&self, at: Mono) {
        self.confirmed_at.fetch_max(at.0, Ordering::Relaxed);
    }

    /// Stops the shard after the partition's leader or leader epoch has changed. Parked requests fail.
    pub(crate) fn end(&self) {
        let before = std::mem::replace(&mut *self.lock(), State::Ended);
        if matches!(before, State::Failed) {
            self.report_failure(None);
        }
        self.alarm_changed.notify_one();
    }

    /// Raises or clears the condition of a log that cannot be loaded. The shard of a later epoch has its own.
    fn report_failure(&self, cause: Option<String>) {
        let key = format!("{}-{} {}", self.partition.topic, self.partition.index, self.epoch);
        self.partition.node_conditions().set(COORDINATOR_FAILED, &key, cause);
    }

    /// Whether the shard has stopped, so that a new one may be loaded from its log.
    pub(crate) fn is_stopped(&self) -> bool {
        matches!(*self.lock(), State::Ended)
    }

    /// Returns the shard's partition.
    pub(crate) fn partition(&self) -> &Arc<Partition<E>> {
        &self.partition
    }

    /// Sends a request to the shard, and waits for the reply.
    ///
    /// # Errors
    /// See [`ShardError`]. The call also fails if the broker is stopping.
    pub(crate) async fn ask(&self, request: S::Request) -> Result<S::Reply, ShardError> {
        self.ask_with(|_| request).await
    }

    /// Like `ask`, but builds the request under the shard's lock.
    ///
    /// # Errors
    /// As [`ShardDriver::ask`].
    pub(crate) async fn ask_with(&self, make: impl FnOnce(&S) -> S::Request) -> Result<S::Reply, ShardError> {
        let (waiter, reply) = oneshot::channel();
        self.step(|active, now, can_append, decision| {
            let request = make(&active.shard);
            if !can_append && !active.shard.only_reads(&request) {
                active.shard.put_off(now, &request);
                return Err(ShardError::TooFewInSync);
            }
            active.tickets += 1;
            let ticket = Ticket(active.tickets);
            active.waiting.insert(ticket, waiter);
            active.shard.handle(now, ticket, request, decision);
            Ok(())
        })?;
        let stopped = Err(ShardError::NotCoordinator);
        let Some(Ok(PendingReply { reply, after })) = self.stopping.run_until_cancelled(reply).await else {
            return stopped;
        };
        planted!("shard/replies-before-commit", return Ok(reply););
        match until(self.env.sleep(self.commit_timeout), self.partition.committed(&after)).await {
            Some(Ok(())) => {}
            Some(Err(_)) => return Err(ShardError::NotCoordinator),
            None => return Err(ShardError::CommitTimeout),
        }
        self.env.race("a coordinator's change is committed, and not told").await;
        Ok(reply)
    }

    /// Appends a transaction marker and applies it to the shard. Returns the marker's position, or the log
    /// end if the marker is a duplicate.
    ///
    /// # Errors
    /// The shard is not active on this broker, or the marker is stale.
    pub(crate) fn end_transaction(&self, ending: &TransactionEnd) -> Result<Appended, ErrorCode> {
        let mut state = self.lock();
        let active = match &mut *state {
            State::Loading => return Err(ErrorCode::CoordinatorLoadInProgress),
            State::Ended | State::Failed => return Err(ErrorCode::NotLeaderOrFollower),
            State::Active(active) => active,
        };
        let appended = self.partition.append_marker(ending, Some(self.epoch), self.env.wall())?;
        active.shard.transaction_ended(ending.producer, ending.marker.is_committed);
        Ok(appended)
    }

    /// Returns the number of times that a non-empty log was replayed.
    pub(crate) fn loads(&self) -> u64 {
        self.loads.load(Ordering::Relaxed)
    }

    /// Changes the shard's configuration. Its durable state changes only by records.
    pub(crate) fn configure(&self, change: impl FnOnce(&mut S)) {
        if let State::Active(active) = &mut *self.lock() {
            change(&mut active.shard);
        }
    }

    /// Inspects the shard's current state, including uncommitted changes. For metrics and checks.
    pub(crate) fn inspect<T>(&self, look: impl FnOnce(&S) -> T) -> Option<T> {
        match &*self.lock() {
            State::Active(active) => Some(look(&active.shard)),
            State::Loading | State::Ended | State::Failed => None,
        }
    }

    /// Waits until the whole log is committed, replays it into `fresh`, and calls `compare` with the active
    /// shard and `fresh`. Returns `None` if the shard is not active or the log cannot be read.
    pub(crate) async fn replayed<T>(&self, mut fresh: S, compare: impl FnOnce(&S, &S) -> T) -> Option<T> {
        loop {
            let end = self.partition.own_end().ok()?;
            self.partition.committed(&end).await.ok()?;
            let state = self.lock();
            let State::Active(active) = &*state else { return None };
            if self.partition.own_end().ok()? == end {
                let mut from = Offset(0);
                while self.read_into(&mut fresh, &mut from).ok()?.ok()? {}
                return Some(compare(&active.shard, &fresh));
            }
        }
    }

    /// Replays the next chunk of the log, starting at `from`, and advances `from`. Returns whether more
    /// remains. The outer error is a failed read, and the inner error is a record that cannot be decoded.
    fn read_into(&self, shard: &mut S, from: &mut Offset) -> Result<Result<bool, String>, ErrorCode> {
        let mut unreadable = Ok(());
        let positions = self.partition.positions()?;
        let (begin, end) = (positions.log_start.max(*from), positions.high_watermark);
        *from = self.partition.read_some(begin, end, REPLAY_CHUNK_BYTES, |batch| {
            if unreadable.is_ok() {
                unreadable = replay_batch(shard, batch);
            }
        })?;
        Ok(unreadable.map(|()| *from < end))
    }

    fn lock(&self) -> MutexGuard<'_, State<S>> {
        self.state.lock()
    }

    fn now(&self) -> Now {
        Now { mono: self.env.now(), wall: self.clock.wall(&self.env), expiry: self.clock.expiry() }
    }

    /// Runs one step of the shard, and appends its records. The flag passed to `act` says whether appends are
    /// possible. While too few replicas are in sync, `act` must not emit records.
    fn step(
        &self,
        act: impl FnOnce(&mut Active<S>, Now, bool, &mut Decided<S>) -> Result<(), ShardError>,
    ) -> Result<(), ShardError> {
        let mut state = self.lock();
        let active = match &mut *state {
            State::Loading => return Err(ShardError::Loading),
            State::Ended | State::Failed => return Err(ShardError::NotCoordinator),
            State::Active(active) => active,
        };
        let can_append = match self.partition.check_append(self.epoch) {
            Ok(()) => true,
            Err(ErrorCode::NotEnoughReplicas) => false,
            Err(_) => return Err(ShardError::NotCoordinator),
        };
        let mut decision = Decision::default();
        act(active, self.now(), can_append, &mut decision)?;
        let after = match self.append(&decision.records, decision.within) {
            Ok(after) => after,
            // The transaction has ended meanwhile: nothing was appended, and the request is refused.
            Err(code) if decision.within.is_some() && is_transaction_error(code) => {
                decision.replies.iter().for_each(|(ticket, _)| _ = active.waiting.remove(ticket));
                return Err(ShardError::Refused(code));
            }
            Err(code) => {
                tracing::error!(
                    name: "coordinator-append",
                    "{}-{}: cannot append the coordinator's records: {code}; unloading the coordinator",
                    self.partition.topic,
                    self.partition.index
                );
                *state = State::Ended;
                return Err(ShardError::NotCoordinator);
            }
        };
        if !decision.records.is_empty() {
            active.shard.replays_from(after.base);
            active.shard.replays_at(self.now().wall);
        }
        for record in &decision.records {
            record.remark(|words| self.env.remark(words));
            match decision.within {
                None => active.shard.replay(record),
                Some(within) => active.shard.replay_within(within.producer, record),
            }
        }
        if let Some(news) = active.shard.take_news() {
            tracing::info!("{news}");
            self.env.remark(format_args!("coordinator: decides: {news}"));
        }
        for (ticket, reply) in decision.replies {
            // If the client has stopped waiting, the reply is dropped, and the client may retry.
            if let Some(waiter) = active.waiting.remove(&ticket) {
                let _ = waiter.send(PendingReply { reply, after });
            }
        }
        let next = active.shard.next_alarm();
        if next < active.armed {
            active.armed = next;
            self.alarm_changed.notify_one();
        }
        Ok(())
    }

    /// Appends the records, as one batch if they fit. Returns their base offset, and the end offset that must
    /// be committed to cover all of them.
    fn append(&self, decided: &[S::Record], within: Option<Within>) -> Result<Appended, ErrorCode> {
        if decided.is_empty() {
            return self.partition.own_end();
        }
        let wall = self.env.wall();
        let begin = || {
            let mut builder = BatchBuilder::new(Codec::None);
            if let Some(within) = within {
                builder.flags = attributes::TRANSACTIONAL;
                builder.producer = Some((within.producer, within.epoch));
            }
            builder
        };
        let guard = within.and_then(|within| within.guard);
        let (mut builder, mut bytes, mut first, mut last) = (begin(), 0, None, None);
        for record in decided {
            let (key, value) = record.encode();
            let size = key.as_ref().map_or(0, Vec::len) + value.as_ref().map_or(0, Vec::len);
            if 0 < bytes && SHARD_BATCH_MAX_BYTES < bytes + size {
                let full = std::mem::replace(&mut builder, begin());
                let batch = BytesMut::from(&full.build()[..]);
                last = Some(self.partition.append_own(batch, self.epoch, wall, guard)?);
                first = first.or(last);
                bytes = 0;
            }
            builder.push(wall.0, key.as_deref(), value.as_deref(), &[]);
            bytes += size;
        }
        if 0 < bytes {
            let batch = BytesMut::from(&builder.build()[..]);
            last = Some(self.partition.append_own(batch, self.epoch, wall, guard)?);
        }
        let last: Appended = last.ok_or(ErrorCode::UnknownServerError)?;
        Ok(Appended { base: first.unwrap_or(last).base, ..last })
    }

    fn activate(&self, mut shard: S, image: &Image) {
        shard.loaded(self.now(), image);
        let armed = shard.next_alarm();
        let mut state = self.lock();
        // The shard may have been stopped while it was loading.
        if matches!(*state, State::Loading) {
            *state = State::Active(Active { shard, waiting: BTreeMap::new(), tickets: 0, armed });
        }
    }

    /// Replays the log up to the local log end offset. This leader will commit all those records, so it waits
    /// for that first.
    async fn load(&self, mut shard: S, image: Arc<Image>) {
        let own_end = self.partition.own_end();
        planted!("shard/loads-to-a-stale-high-watermark": own_end = own_end.map(|own| Appended { end: self.partition.last_high_watermark(), ..own }));
        let committed = match own_end {
            Ok(end) => self.partition.committed(&end).await,
            Err(code) => Err(code),
        };
        if let Err(code) = committed {
            tracing::info!("{}-{} is not loaded: {code}", self.partition.topic, self.partition.index);
            return self.end();
        }
        let (mut from, mut logged_at) = (Offset(0), self.env.now());
        let read = loop {
            if PROGRESS_EVERY <= self.env.now().since(logged_at) {
                logged_at = self.env.now();
                let (topic, index, end) =
                    (&self.partition.topic, self.partition.index, self.partition.last_high_watermark());
                tracing::info!("{topic}-{index}: the coordinator has loaded up to offset {from} of {end}");
            }
            self.partition.load(from, REPLAY_CHUNK_BYTES).await;
            match self.read_into(&mut shard, &mut from) {
                // Yield to the heartbeats and client requests on this core.
                Ok(Ok(true)) => self.env.yield_now().await,
                Ok(read) => break read.map(|_| ()),
                // Another broker leads the partition, this replica is offline, or the broker is stopping.
                Err(code) if self.partition.positions().is_err() || self.stopping.is_cancelled() => {
                    tracing::info!("{}-{} is not loaded: {code}", self.partition.topic, self.partition.index);
                    return self.end();
                }
                // Retry, because a transient disk error must not stop the coordinator.
                Err(_) => self.env.sleep(READ_PAUSE).await,
            }
        };
        if let Err(why) = read {
            tracing::error!(
                name: "coordinator-load",
                "{}-{} cannot be loaded: {why}", self.partition.topic, self.partition.index
            );
            let mut state = self.lock();
            if !matches!(*state, State::Ended) {
                *state = State::Failed;
                let name = format!("{}-{}", self.partition.topic, self.partition.index);
                self.report_failure(Some(format!("the coordinator of {name} cannot be loaded ({why})")));
            }
            return;
        }
        self.loads.fetch_add(1, Ordering::Relaxed);
        self.activate(shard, &image);
    }

    async fn run_alarms(self: Arc<Self>) {
        loop {
            let armed = match &mut *self.lock() {
                State::Active(active) => {
                    active.armed = active.shard.next_alarm();
                    active.armed
                }
                State::Loading | State::Ended | State::Failed => return,
            };
            let alarm_changed = self.stopping.run_until_cancelled(self.alarm_changed.notified());
            let told = match armed {
                Mono::NEVER => Some(alarm_changed.await),
                armed => until(self.env.sleep_until(armed), alarm_changed).await,
            };
            match told {
                Some(None) => return,
                Some(Some(())) => {}
                None => {
                    let fired = self.step(|active, now, can_append, decision| {
                        if !can_append {
                            return Err(ShardError::TooFewInSync);
                        }
                        active.shard.alarm(now, decision);
                        Ok(())
                    });
                    if fired.is_err() {
                        // Either the shard has stopped, which the next iteration detects, or appends are not
                        // possible now.
                        let pause = self.env.sleep(ALARM_BACKOFF);
                        self.stopping.run_until_cancelled(pause).await;
                    }
                    // Several alarms may be due, so let other tasks run between them.
                    self.env.yield_now().await;
                }
            }
        }
    }
}

fn replay_batch<S: Shard>(shard: &mut S, batch: &[u8]) -> Result<(), String>
where
    S::Record: LogRecord,
{
    let view = BatchView::new(batch).ok_or("a batch is truncated")?;
    shard.replays_from(view.base_offset());
    shard.replays_at(Timestamp(view.max_timestamp()));
    if view.is_control() {
        if let Some((producer, marker)) = view.producer_id().zip(Marker::of(&view)) {
            shard.transaction_ended(producer, marker.is_committed);
        }
        return Ok(());
    }
    let within = view.producer_id().filter(|_| view.is_transactional());
    if view.codec() != Some(Codec::None) {
        return Err("a batch is compressed, which Ottla's coordinators never do".into());
    }
    for record in records(view.payload()) {
        if let Some(record) = S::Record::decode(record.key, record.value)? {
            match within {
                None => shard.replay(&record),
                Some(producer) => shard.replay_within(producer, &record),
            }
        }
    }
    Ok(())
}
