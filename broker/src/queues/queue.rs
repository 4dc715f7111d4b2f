//! A queue: one group's share partition in one leader epoch, behind a lock, with the requests that wait for it.
//!
//! Every change goes through [`Queue::with`], which afterwards wakes whoever can go on: the queue's task, and the first of the
//! waiting fetches. Only that fetch waits for the log, so a new record wakes one worker however many there are. When it
//! leaves, the next one takes its place.

use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use ottla_core::share::state::Totals;
use ottla_core::{
    env::Env,
    planted,
    share::{
        Refusal,
        config::{BackoffMode, ShareGroupConfig, leaves_letters_to_broker},
        partition::{Acknowledgement, SharePartition, Time, WriteId},
        state::{EpochHistory, ShareKey},
    },
    types::{LeaderEpoch, Mono, Offset},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, oneshot};

use super::read_ahead::ReadAhead;
use super::{
    context::Context,
    counters::GroupCounts,
    decoded::DecodedCache,
    due::DueCounts,
    lease::Lease,
    limits::{SMALL_SIZE, TOTAL_SIZE_MAX},
    refusals::{self, LOADING, NOT_LEADER, NOT_STARTED, RESET, UNLOADED},
};
use crate::{
    common::settings::Settings,
    storage::partition::{Partition, Positions},
};

/// The wall clock counts milliseconds, so the alarm for one due time varies by that much from call to call.
const ALARM_SLACK: Duration = Duration::from_millis(2);

/// A share partition on its leader. Once it has ended it stays so, and the next request loads a new one.
pub(crate) struct Queue<E: Env> {
    pub(super) key: ShareKey,
    pub(crate) log: Arc<Partition<E>>,
    pub(super) epoch: LeaderEpoch,
    /// When its load began.
    pub(crate) created: Mono,
    pub(super) context: Arc<Context<E>>,
    /// Wakes the queue's task.
    pub(super) has_work: Notify,
    /// Notified when records have arrived from the object store.
    pub(super) has_loaded: Arc<Notify>,
    /// Wakes the callers of [`Queue::ready`].
    readiness_changed: Notify,
    state: Mutex<State>,
}

struct State {
    phase: Phase,
    /// The waiting fetches, oldest first.
    waiters: VecDeque<Arc<Notify>>,
    /// The last check that was asked for, and the last that has passed.
    wanted: Check,
    passed: Check,
    /// No fetch acquires records until this check has passed.
    required: Check,
    /// When a request last asked for the queue.
    used: Mono,
    /// Whether a member has asked for the queue. Otherwise the load must not choose the group's start.
    may_start: bool,
}

enum Phase {
    Loading,
    Active(Box<Active>),
    Ended(Refusal),
}

/// The number of a check that the group's offsets were not reset or deleted. Any call to the share coordinator that begins
/// after the check was asked for, and that finds the queue's state epoch, passes it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Check(u64);

/// A loaded queue.
pub(super) struct Active {
    pub(super) machine: SharePartition,
    pub(super) state_epoch: i32,
    /// The epochs of the log, until the first write takes them.
    history: EpochHistory,
    pub(super) counts: Arc<GroupCounts>,
    pub(super) totals: Totals,
    /// Whether a task is reporting a loss.
    pub(super) is_reporting: bool,
    /// When a fetch last looked for records, or the queue was loaded.
    pub(super) fetched_at: Mono,
    /// When the queue's task wakes by itself; 0 while it is busy, because it then looks for work afterwards.
    pub(super) armed: Mono,
    /// Whether a task is storing the changes.
    is_writing: bool,
    /// Whether a task is writing the dead letters, and why its last attempt failed.
    pub(super) writes_letters: bool,
    pub(super) letter_error: Option<String>,
    pub(super) due_counts: DueCounts,
    /// The bytes that the last fetch has got, from which the next one guesses how much to read.
    pub(super) delivered_bytes: u64,
    pub(super) read_ahead: Option<ReadAhead>,
    pub(super) decoded: DecodedCache,
    lease: Lease,
    /// The next read, while that waits for the object store. No fetch is woken for it meanwhile.
    pub(super) pending_read: Option<Offset>,
    /// The acknowledgements that wait for their writes.
    storing: Vec<(WriteId, oneshot::Sender<()>)>,
    source: ConfigSource,
    /// Its part of [`Context::size`].
    size: usize,
}

/// What a group's settings were computed from.
struct ConfigSource {
    settings: Arc<Settings>,
    overrides: BTreeMap<String, String>,
}

impl ConfigSource {
    fn config(&self) -> Arc<ShareGroupConfig> {
        let mut config = ShareGroupConfig::with_overrides(&self.settings.share, &self.overrides);
        config.packs_ranges = true;
        config.has_default_letters = leaves_letters_to_broker(&self.overrides);
        Arc::new(config)
    }
}

/// Acknowledgements that are applied, and may not be stored yet.
pub(crate) struct Storing<E: Env> {
    queue: Arc<Queue<E>>,
    stored: Option<oneshot::Receiver<()>>,
}

/// A fetch's place among those that wait for a queue. Dropping it makes room for the next.
pub(crate) struct Waiting<E: Env> {
    queue: Arc<Queue<E>>,
    signal: Arc<Notify>,
}

impl<E: Env> Queue<E> {
    pub(super) fn new(
        context: &Arc<Context<E>>,
        key: ShareKey,
        log: Arc<Partition<E>>,
        epoch: LeaderEpoch,
        may_start: bool,
    ) -> Queue<E> {
        let (created, none) = (context.common.env.now(), Check::default());
        let state = State {
            phase: Phase::Loading,
            waiters: VecDeque::new(),
            wanted: none,
            passed: none,
            required: none,
            used: created,
            may_start,
        };
        Queue {
            key,
            log,
            epoch,
            created,
            context: context.clone(),
            has_work: Notify::new(),
            has_loaded: Arc::default(),
            readiness_changed: Notify::new(),
            state: Mutex::new(state),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Notes a request, and returns whether the queue can serve it.
    pub(super) fn reuse(&self, may_start: bool) -> bool {
        let mut state = self.lock();
        state.used = self.context.common.env.now();
        state.may_start |= may_start;
        !matches!(state.phase, Phase::Ended(_))
    }

    /// Ends the queue unless a member has asked for it.
    pub(super) fn require_member(&self) -> Result<(), Refusal> {
        let mut state = self.lock();
        if state.may_start {
            return Ok(());
        }
        self.end_locked(&mut state, NOT_STARTED);
        Err(NOT_STARTED)
    }

    /// Begins to serve with the machine that `load` builds from the group's settings.
    pub(super) fn activate(
        &self,
        state_epoch: i32,
        history: EpochHistory,
        totals: Totals,
        load: impl FnOnce(Arc<ShareGroupConfig>) -> SharePartition,
    ) {
        let mut state = self.lock();
        if !matches!(state.phase, Phase::Loading) {
            return;
        }
        // Under the lock, so that a change of the settings is either seen here or applied afterwards.
        let source = self.config_source();
        self.context.loads.fetch_add(1, Relaxed);
        state.phase = Phase::Active(Box::new(Active {
            machine: load(source.config()),
            state_epoch,
            history,
            counts: self.context.counts.of(&self.key.group),
            totals,
            is_reporting: false,
            fetched_at: self.created,
            armed: Mono(0),
            is_writing: false,
            writes_letters: false,
            letter_error: None,
            due_counts: DueCounts::default(),
            delivered_bytes: 0,
            read_ahead: None,
            decoded: DecodedCache::new(&self.context.decoded_bytes),
            lease: Lease::default(),
            pending_read: None,
            storing: Vec::new(),
            source,
            size: 0,
        }));
    }

    fn config_source(&self) -> ConfigSource {
        let common = &self.context.common;
        let overrides = common.channel.quorum.image().group_configs(&self.key.group).clone();
        ConfigSource { settings: common.settings.latest(), overrides }
    }

    /// Returns the group's settings, without the cost of computing them if the queue is loaded.
    pub(crate) fn config(&self) -> Arc<ShareGroupConfig> {
        match &self.lock().phase {
            Phase::Active(active) => active.machine.config().clone(),
            Phase::Loading | Phase::Ended(_) => self.config_source().config(),
        }
    }

    /// Whether retention and compaction wait for this queue.
    pub(super) fn is_retained(&self, config: &ShareGroupConfig) -> bool {
        config.retained_topics.iter().any(|topic| topic == self.log.topic.as_str())
    }

    /// The number of records that a member holds.
    pub(crate) fn held_by(&self, member: &str) -> i64 {
        if let Phase::Active(active) = &self.lock().phase { active.machine.held_by(member) } else { 0 }
    }

    /// For how long a member has kept keys of an ordered queue from going on, if it does.
    pub(crate) fn keys_held_for(&self, member: &str, now: Mono) -> Option<Duration> {
        let Phase::Active(active) = &self.lock().phase else { return None };
        active.machine.config().is_ordered.then(|| active.machine.held_for(member, now))?
    }

    /// Takes the group's settings from the latest metadata, if they have changed.
    pub(super) fn reconfigure(&self) {
        let mut state = self.lock();
        let Phase::Active(active) = &mut state.phase else { return };
        let common = &self.context.common;
        let is_current = Arc::ptr_eq(&active.source.settings, &common.settings.latest())
            && active.source.overrides == *common.channel.quorum.image().group_configs(&self.key.group);
        if !is_current {
            active.source = self.config_source();
            active.machine.configure(active.source.config());
            // Another isolation level may hide its batches.
            active.decoded.clear();
            self.settle(&mut state, self.context.now());
        }
    }

    /// Discards the queue, with its locks and whatever is not stored, and fails those that wait for it.
    pub(super) fn end(&self, why: Refusal) {
        self.end_locked(&mut self.lock(), why);
    }

    fn end_locked(&self, state: &mut State, why: Refusal) {
        match &state.phase {
            Phase::Ended(_) => return,
            Phase::Active(active) => _ = self.context.size.fetch_sub(active.size, Relaxed),
            Phase::Loading => {}
        }
        state.phase = Phase::Ended(why);
        state.waiters.iter().for_each(|waiter| waiter.notify_one());
        self.readiness_changed.notify_waiters();
        self.has_work.notify_one();
    }

    /// Why the queue has ended, if it has.
    pub(crate) fn ending(&self) -> Option<Refusal> {
        if let Phase::Ended(why) = self.lock().phase { Some(why) } else { None }
    }

    /// Ends the queue if that loses nothing but backoffs, and `is_old` accepts the time of its last request.
    pub(super) fn unload_if_idle(&self, is_old: impl FnOnce(Mono) -> bool) {
        let mut state = self.lock();
        let is_idle = matches!(&state.phase, Phase::Active(active) if active.machine.is_idle());
        if is_idle && state.waiters.is_empty() && is_old(state.used) {
            self.end_locked(&mut state, UNLOADED);
        }
    }

    /// Lets `change` work on the loaded queue, after the locks, backoffs and delays that are over have ended.
    pub(super) fn with<T>(&self, change: impl FnOnce(&mut Active, Time) -> T) -> Result<T, Refusal> {
        let mut state = self.lock();
        let active = match &mut state.phase {
            Phase::Active(active) => active,
            Phase::Loading => return Err(LOADING),
            Phase::Ended(why) => return Err(*why),
        };
        let now = self.context.now();
        active.machine.alarm(now);
        let result = change(active, now);
        self.settle(&mut state, now);
        Ok(result)
    }

    fn settle(&self, state: &mut State, now: Time) {
        let Phase::Active(active) = &mut state.phase else { return };
        active.take_counters();
        let size = active.machine.size();
        if size != active.size {
            // The difference wraps around if the queue has shrunk.
            self.context.size.fetch_add(size.wrapping_sub(active.size), Relaxed);
            active.size = size;
        }
        let stored = active.machine.stored();
        for (_, waiter) in active.storing.extract_if(.., |(write, _)| *write <= stored) {
            // The client may have left.
            let _ = waiter.send(());
        }
        let has_letters = active.machine.has_dead_letters() && !active.writes_letters;
        let has_write = active.machine.has_write() && !active.is_writing;
        let is_due = has_write
            || has_letters
            || active.needs_report()
            || active.machine.next_alarm(now) + ALARM_SLACK < active.armed;
        if is_due && Mono(0) < active.armed {
            active.armed = Mono(0);
            self.has_work.notify_one();
        }
        self.wake_first(state);
    }

    /// Wakes the first waiting fetch if there is something to read, and otherwise lets the log wake it.
    fn wake_first(&self, state: &State) {
        let (Some(first), Phase::Active(active)) = (state.waiters.front(), &state.phase) else { return };
        let Some(from) = self.next_read(active).filter(|_| state.required <= state.passed) else { return };
        if active.pending_read == Some(from) {
            return;
        }
        // Before the look at the log, so that no record is missed.
        self.log.wait_for_data(first);
        if !self.positions().is_ok_and(|positions| active.readable_end(&positions) <= from) {
            first.notify_one();
        }
    }

    /// Where a fetch would read, if the limits allow it to acquire anything.
    pub(super) fn next_read(&self, active: &Active) -> Option<Offset> {
        active.machine.next_read().filter(|from| *from < active.machine.end() || self.may_grow(active))
    }

    /// Whether the broker has the memory for new records of this queue.
    pub(super) fn may_grow(&self, active: &Active) -> bool {
        active.size < SMALL_SIZE || self.context.size.load(Relaxed) < TOTAL_SIZE_MAX
    }

    /// Returns the log's offsets, as long as this broker leads it in the queue's epoch.
    pub(super) fn positions(&self) -> Result<Positions, Refusal> {
        let positions = self.log.positions().map_err(refusals::of_log)?;
        if positions.epoch == self.epoch { Ok(positions) } else { Err(NOT_LEADER) }
    }

    /// Whether its topic follows a link. That deletes what the source has finished, possibly before it has copied the progress.
    pub(super) fn follows_link(&self) -> bool {
        let (image, id) = (self.context.common.channel.quorum.image(), self.key.partition.topic);
        let entry = image.topic_by_id(id).and_then(|topic| image.links().topic(topic.name.as_str(), id));
        entry.is_some_and(|entry| entry.is_following())
    }

    /// Counts the records that were deleted from the log since the last look.
    pub(super) fn follow_log_start(&self) -> Result<(), Refusal> {
        let positions = self.positions().inspect_err(|why| self.end(*why))?;
        self.with(|active, _| active.machine.advance_log_start(positions.log_start))
    }

    /// Asks for a check that the group's offsets were not reset or deleted until now.
    pub(crate) fn check(&self) -> Check {
        let mut state = self.lock();
        planted!("share/keeps-state-after-reset", return state.passed;);
        state.wanted.0 += 1;
        self.has_work.notify_one();
        state.wanted
    }

    /// Keeps all fetches from acquiring until `check` has passed, because the one that asked for it waits no longer.
    pub(crate) fn require(&self, check: Check) {
        let mut state = self.lock();
        state.required = state.required.max(check);
    }

    /// The check that a call to the share coordinator would pass if it began now, and whether anybody waits for it.
    pub(super) fn next_check(&self) -> (Check, bool) {
        let state = self.lock();
        (state.wanted, state.passed < state.wanted)
    }

    /// Notes a call to the share coordinator that has succeeded.
    pub(super) fn pass(&self, check: Check) {
        let mut state = self.lock();
        let was_blocked = state.passed < state.required;
        state.passed = state.passed.max(check);
        if was_blocked {
            self.wake_first(&state);
        }
        self.readiness_changed.notify_waiters();
    }

    /// Whether the queue is loaded, its start is stored, and `check` has passed.
    ///
    /// # Errors
    /// The queue has ended.
    pub(crate) fn is_ready(&self, check: Check) -> Result<bool, Refusal> {
        let state = self.lock();
        match &state.phase {
            Phase::Loading => Ok(false),
            Phase::Active(active) => Ok(active.machine.is_ready() && check <= state.passed),
            Phase::Ended(why) => Err(*why),
        }
    }

    /// Returns how many fetches wait, if a fetch may acquire records.
    pub(super) fn may_deliver(&self) -> Result<Option<usize>, Refusal> {
        let (required, waiters) = {
            let state = self.lock();
            (state.required, state.waiters.len())
        };
        Ok(self.is_ready(required)?.then_some(waiters))
    }

    /// Waits until [`Queue::is_ready`]. A check has no time limit of its own.
    pub(crate) async fn ready(&self, check: Check) -> Result<(), Refusal> {
        loop {
            let changed = self.readiness_changed.notified();
            if self.is_ready(check)? {
                return Ok(());
            }
            changed.await;
        }
    }

    /// Joins the waiting fetches. `signal` is notified when this one is the first and there is something to read, and when the
    /// queue ends.
    pub(crate) fn wait(self: &Arc<Self>, signal: &Arc<Notify>) -> Waiting<E> {
        let mut state = self.lock();
        state.waiters.push_back(signal.clone());
        if matches!(state.phase, Phase::Ended(_)) {
            signal.notify_one();
        } else if state.waiters.len() == 1 {
            self.wake_first(&state);
        }
        Waiting { queue: self.clone(), signal: signal.clone() }
    }

    /// Applies all of a member's acknowledgements, or none.
    ///
    /// # Errors
    /// The acknowledgements are invalid, or the queue is not loaded.
    pub(crate) fn acknowledge(
        self: &Arc<Self>,
        member: &str,
        batches: &[Acknowledgement<'_>],
        is_renewal: bool,
    ) -> Result<Storing<E>, Refusal> {
        let (stored, starts_writer) = self.with(|active, now| -> Result<_, Refusal> {
            // A random number costs a system call.
            let has_backoff = active.machine.config().backoff_mode != BackoffMode::Off;
            let random = if has_backoff { self.context.common.env.random_u64() } else { 0 };
            let write = active.machine.acknowledge(now.mono, member, batches, is_renewal, random)?;
            Ok((active.await_write(write), active.claim_write()))
        })??;
        if starts_writer {
            self.start_writer();
        }
        Ok(Storing { queue: self.clone(), stored })
    }

    /// Returns what must be stored before the records that were just acquired may be sent. Only an ordered queue has to wait.
    pub(crate) fn confirm_order(self: &Arc<Self>) -> Option<Storing<E>> {
        let (stored, starts_writer) = {
            let Phase::Active(active) = &mut self.lock().phase else { return None };
            let mut write = active.machine.write_before_delivery()?;
            if !active.lease.is_held(self.context.common.env.now()) {
                active.machine.request_write();
                write = active.machine.latest_write();
            }
            (active.await_write(write)?, active.claim_write())
        };
        if starts_writer {
            self.start_writer();
        }
        Some(Storing { queue: self.clone(), stored: Some(stored) })
    }

    /// Waits until the changes so far are stored.
    pub(super) async fn flush(self: &Arc<Self>) -> Result<(), Refusal> {
        let stored = self.with(|active, _| active.await_write(active.machine.latest_write()))?;
        Storing { queue: self.clone(), stored }.stored().await
    }

    /// Stores the changes until there are none left. The task runs on the caller's core, so that an acknowledgement wakes no
    /// other thread, and outlives a client that leaves.
    pub(super) fn start_writer(self: &Arc<Self>) {
        let queue = self.clone();
        self.context.common.env.spawn("store-queue", async move {
            if let Err(why) = queue.write_all().await {
                queue.end(why);
            }
        });
    }

    /// One write is under way at a time, and the changes that are made meanwhile share the next.
    async fn write_all(&self) -> Result<(), Refusal> {
        let mut stored = None;
        loop {
            let (check, _) = self.next_check();
            let began = self.context.common.env.now();
            let next = self.with(|active, _| {
                if let Some((id, _, began)) = stored {
                    active.machine.write_stored(id);
                    active.lease.renew(began);
                }
                active.is_writing = active.machine.has_write();
                active.take_counters();
                active
                    .machine
                    .take_write()
                    .map(|(id, write)| (id, write, std::mem::take(&mut active.history), active.totals))
            })?;
            if let Some((_, check, _)) = stored {
                self.pass(check);
            }
            let Some((id, write, history, totals)) = next else { return Ok(()) };
            let written = self.context.states.write(&self.key, write, history, totals).await;
            written.map_err(|code| refusals::of_coordinator(code, RESET))?;
            stored = Some((id, check, began));
        }
    }
}

impl Active {
    pub(super) fn take_counters(&mut self) {
        let counters = self.machine.take_counters();
        self.counts.add(&counters);
        counters.add_to(&mut self.totals);
    }

    pub(super) fn has_unreported_loss(&self) -> bool {
        self.totals.lost(self.machine.skipped()) > self.totals.reported
    }

    pub(super) fn needs_report(&self) -> bool {
        !self.is_reporting && self.has_unreported_loss()
    }

    /// Returns what completes when `write` is stored, unless it is already.
    fn await_write(&mut self, write: WriteId) -> Option<oneshot::Receiver<()>> {
        (self.machine.stored() < write).then(|| {
            let (waiter, stored) = oneshot::channel();
            self.storing.push((write, waiter));
            stored
        })
    }

    /// Returns whether the caller must start the writer, because there are changes and none is running.
    pub(super) fn claim_write(&mut self) -> bool {
        self.machine.has_write() && !std::mem::replace(&mut self.is_writing, true)
    }

    /// The offset below which the group may read.
    pub(super) fn readable_end(&self, positions: &Positions) -> Offset {
        let is_stable = self.machine.config().is_read_committed;
        planted!("share/reads-past-last-stable": is_stable = false);
        if is_stable { positions.last_stable } else { positions.high_watermark }
    }
}

impl<E: Env> Storing<E> {
    /// Waits until the share coordinator has stored the acknowledgements.
    ///
    /// # Errors
    /// The queue has ended. They may be stored all the same.
    pub(crate) async fn stored(self) -> Result<(), Refusal> {
        let Some(stored) = self.stored else { return Ok(()) };
        stored.await.map_err(|_| self.queue.ending().unwrap_or(UNLOADED))
    }
}

impl<E: Env> Waiting<E> {
    /// Whether it is this fetch's turn to look at the queue.
    pub(crate) fn has_turn(&self) -> bool {
        let state = self.queue.lock();
        matches!(state.phase, Phase::Ended(_))
            || state.waiters.front().is_some_and(|first| Arc::ptr_eq(first, &self.signal))
    }
}

impl<E: Env> Drop for Waiting<E> {
    fn drop(&mut self) {
        let mut state = self.queue.state.lock();
        let place = state.waiters.iter().position(|waiter| Arc::ptr_eq(waiter, &self.signal));
        let Some(place) = place else { return };
        state.waiters.remove(place);
        if place == 0 {
            self.queue.wake_first(&state);
        }
    }
}

impl<E: Env> fmt::Display for Queue<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the share group {:?} in {}-{}", self.key.group, self.log.topic, self.log.index)
    }
}
