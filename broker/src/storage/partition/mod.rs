//! A partition on this broker: its log, its replication role and the tasks that wait on it.
//!
//! One lock guards this state, and is never held across an await. Appends, reads and write completions run
//! under the lock. Syncs run in the log directory's flusher, which takes the partition from a queue in
//! [`shared`]. Role changes are in [`replication`].
//!
//! [`Partition`] itself appends and reads. Other tasks borrow it through a type that has only their own
//! operations, such as [`Partition::as_leader`], [`Partition::as_follower`], [`Partition::truncation`] and
//! [`Partition::compaction`]. These types hold no lock, so the role may change between two calls.
//!
//! A record is *persisted* once this replica may acknowledge it. By default that is when it has been synced.
//! If the topic does not sync every write, and the directory lists the partition as unsynced, a completed
//! write is enough.

pub(crate) mod alerts;
mod arrivals;
mod checkpoint_state;
pub(super) mod checkpoints;
mod cold;
mod compaction;
mod completeness;
mod completion;
mod deferred;
mod flush_marks;
mod follower;
mod journaling;
mod leader;
pub(crate) mod linked;
mod manifest_check;
mod metadata_log;
mod moving;
mod mutants;
mod queue_hold;
mod read_checks;
mod remote_start;
pub(crate) mod replication;
mod retention;
pub(crate) mod shared;
mod state;
pub(crate) mod storage_errors;
pub(crate) mod subscriptions;
mod suspensions;
pub(crate) mod tiering;
pub(crate) mod traffic;
pub(crate) mod transactions;
mod truncation;
mod unsynced;
mod uploads;
mod validated;
mod waiters;
pub(super) mod write_buffer;

use std::{
    future::poll_fn,
    io,
    sync::{Arc, atomic::AtomicBool},
    task::{Context, Poll, Waker},
};

use bytes::{Bytes, BytesMut};
use ottla_core::{
    env::{Env, disk::Trouble},
    errors::ErrorCode,
    limits::UNSYNCED_SEGMENTS_MAX,
    log::{
        Log, LogConfig,
        aborted::Aborted,
        leader_epochs::LeaderEpochs,
        lookup::{Candidate, FoundRecord, LookupError, Searched, Slice},
        producer_state::Verdict,
    },
    record::BatchView,
    situations::{Situation, reached},
    types::{LeaderEpoch, Offset, PartitionId, PartitionIndex, Timestamp, TopicName, Uuid},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

pub use self::state::ReplicaState;
pub(crate) use self::storage_errors::Offline;
use self::{
    replication::Role,
    shared::Shared,
    storage_errors::{Checkpointed, StorageErrors},
    tiering::Tiering,
    traffic::{Traffic, Written},
    transactions::VerificationGuards,
    waiters::{Reached, Waiters},
};
use crate::common::error::DISK_FULL_BACKOFF;

/// A partition of a topic, as this broker serves it.
pub(crate) struct Partition<E: Env> {
    /// The topic's name.
    pub topic: TopicName,
    /// The topic's id.
    pub topic_id: Uuid,
    /// The partition's index in its topic.
    pub index: PartitionIndex,
    env: E,
    shared: Arc<Shared<E>>,
    marks: flush_marks::FlushMarks,
    read_checks: read_checks::ReadChecks,
    pub(crate) validated: validated::ValidatedFields,
    /// Set until a client first asks for a partition whose opening was deferred.
    is_unasked: AtomicBool,
    pub(crate) traffic: Traffic,
    inner: Mutex<Inner<E>>,
}

struct Inner<E: Env> {
    arrivals: arrivals::Arrivals,
    /// The log, or the reason why it is offline.
    log: Result<Log<E::Disk>, Offline>,
    offline_segments: journaling::OfflineSegments<E::Disk>,
    epoch: LeaderEpoch,
    /// The first epoch of this broker's uninterrupted leadership. Everything it has appended since is still
    /// in the log.
    leads_since: LeaderEpoch,
    role: Role,
    high_watermark: Offset,
    /// The highest high watermark that has been durable here. Only the metadata log tracks it, because that
    /// log's high watermark starts at 0 in each process.
    ever_committed: Option<Offset>,
    waiters: Waiters,
    completion: completion::CompletionTask,
    /// A wrapping count of writes, used to time one write in sixteen.
    writes: u8,
    suspensions: suspensions::Suspensions,
    truncation: truncation::Truncation,
    /// How often the high watermark was lowered ahead of a truncation.
    uncommits: u32,
    queue_hold: queue_hold::QueueHold,
    /// Whether the directory lists this partition as one that acknowledges unsynced records.
    is_listed_unsynced: bool,
    /// The end offset of the records that counted as persisted without a sync under the topic's earlier settings.
    relaxed_end: Offset,
    /// The offsets in the directory's checkpoint files.
    checkpointed: Checkpointed,
    verified: VerificationGuards,
    errors: StorageErrors,
    tiering: Tiering,
    completeness: completeness::Completeness,
    /// The number of periodic checkpoints that have begun since the log got a state.
    state_age: u8,
}

/// A producer's batch that is waiting to be appended.
pub(crate) struct Incoming {
    /// The validated batch.
    pub(crate) batch: BytesMut,
    pub(crate) slot: Slot,
    /// Whether all in-sync replicas must have the batch before it is acknowledged, or only this one.
    pub(crate) acks_all: bool,
    /// The verification guard, which proves that the coordinator knows the transaction that this batch
    /// begins.
    pub(crate) guard: Option<u64>,
    /// The result of the append.
    pub(crate) result: Result<Appended, ErrorCode>,
}

/// The position of an appended batch. For a duplicate, this is the position of the original.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Appended {
    /// The batch's first offset.
    pub(crate) base: Offset,
    /// The offset that the high watermark must reach.
    pub(crate) end: Offset,
    /// The leader epoch at the time of the append.
    pub(crate) epoch: LeaderEpoch,
    /// The log start offset at the time of the append.
    pub(crate) log_start: Offset,
    /// The append time if the topic uses `LogAppendTime`, otherwise -1. A duplicate has the original's
    /// timestamp.
    pub(crate) append_time: i64,
}

/// How a consumer reads.
#[derive(Clone, Copy)]
pub(crate) struct ReadMode {
    /// It reads only up to the last stable offset, and also gets the aborted transactions that overlap the result.
    pub(crate) is_stable: bool,
    /// Ranges without a record are passed over, markers included, because some clients repeat such a fetch for ever.
    pub(crate) needs_record: bool,
}

/// The outcome of a client's read.
pub(crate) struct Read<E: Env> {
    pub(crate) positions: Positions,
    pub(crate) slice: Option<Slice<E::Disk>>,
    pub(crate) aborted: Vec<Aborted>,
}

/// A consistent snapshot of the offsets that a reader sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Positions {
    pub(crate) log_start: Offset,
    /// The records from the log start up to here are only in the object store.
    pub(crate) local_start: Offset,
    pub(crate) high_watermark: Offset,
    /// The last stable offset. Every transaction below it has ended.
    pub(crate) last_stable: Offset,
    pub(crate) epoch: LeaderEpoch,
    /// Whether the high watermark has reached the start of this leader's epoch. If so, it is at least as high
    /// as any that an earlier leader reported (KIP-207).
    pub(crate) is_current: bool,
}

/// The position of a batch among the requests of its connection.
#[derive(Clone, Copy)]
pub(crate) struct Slot {
    /// The number of the request.
    pub(crate) request: usize,
    /// The position of the partition in the request.
    pub(crate) part: usize,
}

impl<E: Env> Partition<E> {
    pub(crate) fn id(&self) -> PartitionId {
        PartitionId { topic: self.topic_id, index: self.index }
    }

    /// The index of the partition's log directory. An offline partition may have none.
    pub(crate) fn dir(&self) -> Option<usize> {
        self.shared.dir
    }

    /// Whether the disk of that directory was full when it was last checked.
    pub(crate) fn is_disk_full(&self) -> bool {
        self.shared.room.is_full()
    }

    /// Creates a partition that has no leader yet, from a log that has been opened and synced.
    /// `high_watermark` is the last known value.
    pub(crate) fn new(
        env: E,
        shared: Arc<Shared<E>>,
        topic: TopicName,
        topic_id: Uuid,
        index: PartitionIndex,
        log: Result<Log<E::Disk>, Offline>,
        high_watermark: Offset,
    ) -> Arc<Partition<E>> {
        let mut inner = Inner {
            arrivals: Default::default(),
            log,
            offline_segments: journaling::OfflineSegments::none(),
            epoch: LeaderEpoch(-1),
            leads_since: LeaderEpoch(-1),
            role: Role::Follower(None),
            high_watermark,
            ever_committed: None,
            waiters: Waiters::default(),
            completion: Default::default(),
            writes: 0,
            suspensions: Default::default(),
            truncation: Default::default(),
            uncommits: 0,
            queue_hold: queue_hold::QueueHold::default(),
            is_listed_unsynced: false,
            relaxed_end: Offset(0),
            checkpointed: Checkpointed::default(),
            verified: VerificationGuards::default(),
            errors: StorageErrors::new(shared.node.alerts.clone()),
            tiering: Tiering::default(),
            completeness: Default::default(),
            state_age: 0,
        };
        if let Ok(log) = &inner.log {
            inner.checkpointed =
                Checkpointed { recovery_point: log.recovery_point(), log_start: log.log_start() };
            inner.arrivals.note(log.log_end(), env.now(), false);
            inner.high_watermark = high_watermark.clamp(log.local_start(), log.log_end());
        }
        let partition = Arc::new(Partition {
            topic,
            topic_id,
            index,
            env,
            shared,
            marks: flush_marks::FlushMarks::new(),
            read_checks: Default::default(),
            validated: Default::default(),
            is_unasked: inner.log.as_ref().is_err_and(|offline| offline.deferred.is_some()).into(),
            traffic: Traffic::default(),
            inner: Mutex::new(inner),
        });
        // Make the next checkpoint cover the records that recovery has replayed.
        partition.written(&partition.lock());
        partition
    }

    fn lock(&self) -> MutexGuard<'_, Inner<E>> {
        self.inner.lock()
    }

    /// Returns the topic's log settings, or `None` while the log is offline.
    pub(crate) fn config(&self) -> Option<Arc<LogConfig>> {
        self.lock().log.as_ref().ok().map(|log| log.config().clone())
    }

    /// Appends `batches` in one write and stores each outcome in its `result`.
    ///
    /// If a batch cannot be acknowledged yet, `signal` is notified when it can. For `acks=1` that is after
    /// the local write and, by default, its sync. For `acks=all` it is when the high watermark has passed the
    /// batch.
    pub(crate) fn append(self: &Arc<Self>, batches: &mut [Incoming], now: Timestamp, signal: &Arc<Notify>) {
        let bytes = batches.iter().map(|incoming| incoming.batch.len() as u64).sum();
        let mut room = self.shared.room.check(bytes);
        let mut inner = self.lock();
        let epoch = inner.epoch;
        let mut wait_for = [None; 2];
        for incoming in batches.iter_mut() {
            let batch = std::mem::take(&mut incoming.batch);
            let size = batch.len() as u64;
            let may_append = inner.check_writable().and(inner.may_append(incoming.acks_all)).and(room);
            incoming.result = may_append.and_then(|()| inner.stage(batch, epoch, now, incoming.guard));
            // Reject the remaining batches too. A smaller one might fit where this one needed a new segment,
            // and would overtake it.
            if incoming.result == Err(ErrorCode::KafkaStorageError) {
                room = Err(ErrorCode::KafkaStorageError);
            }
            let appended = incoming.result.as_ref().ok();
            self.was_written(
                appended
                    .map(|appended| Written { records: (appended.end - appended.base) as u64, bytes: size }),
            );
            if let Ok(appended) = &incoming.result {
                let wait_for = &mut wait_for[usize::from(incoming.acks_all)];
                *wait_for = (*wait_for).max(Some(appended.end));
            }
        }
        self.submit(&mut inner);
        self.count(&inner, bytes);
        let persisted = inner.persisted_end();
        if let Some(at) = wait_for[0].filter(|at| persisted < *at) {
            inner.waiters.wait(Reached::Persisted, at, signal);
        }
        if let Some(at) = wait_for[1].filter(|at| inner.high_watermark < *at) {
            inner.waiters.wait(Reached::Committed, at, signal);
        }
    }

    /// Counts written bytes towards the next checkpoint. Topics that do not sync every write count for a
    /// quarter, because each sync takes disk time from other partitions.
    fn count(&self, inner: &Inner<E>, bytes: u64) {
        let is_synced = inner.log.as_ref().is_ok_and(|log| log.config().sync_each());
        self.shared.queues.count(if is_synced { bytes } else { bytes / 4 });
    }

    /// Checks that the broker could append a batch of its own in `epoch`.
    ///
    /// # Errors
    /// Fails if another broker leads, the epoch is over or the log is offline. Returns `NotEnoughReplicas` if
    /// too few replicas are in sync or the disk is full.
    pub(crate) fn check_append(&self, epoch: LeaderEpoch) -> Result<(), ErrorCode> {
        let inner = self.lock();
        if inner.epoch != epoch {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        inner.may_append(true)?;
        // A full disk only blocks appends. The coordinator's state can still be read.
        if self.shared.room.has_space_for_coordinators() { Ok(()) } else { Err(ErrorCode::NotEnoughReplicas) }
    }

    /// Appends a batch that the broker built itself, as the leader of `epoch`, and returns its position. The
    /// append sets the batch's offsets and checksum.
    pub(crate) fn append_own(
        self: &Arc<Self>,
        batch: BytesMut,
        epoch: LeaderEpoch,
        now: Timestamp,
        guard: Option<u64>,
    ) -> Result<Appended, ErrorCode> {
        let mut inner = self.lock();
        if inner.epoch != epoch {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        inner.may_append(true)?;
        let appended = inner.stage(batch, epoch, now, guard);
        self.submit(&mut inner);
        appended
    }

    /// Advances the high watermark. If the partition has followers, also schedules a checkpoint of the new
    /// value.
    fn advance(&self, inner: &mut Inner<E>) {
        let before = inner.high_watermark;
        inner.advance();
        if before < inner.high_watermark
            && let Role::Leader(leader) = &inner.role
            && leader.has_followers()
        {
            self.shared.queues.high_watermark_advanced();
        }
    }

    /// Submits the staged batches to the disk and notifies the flusher. A write that does not finish
    /// immediately is completed by a background task.
    fn submit(self: &Arc<Self>, inner: &mut Inner<E>) {
        if let Ok(log) = &inner.log {
            inner.arrivals.note(
                log.log_end(),
                self.env.now(),
                !self.shared.node.descriptors.exceeds_lazy_threshold(),
            );
        }
        let began = (inner.writes == 0).then(|| self.env.now());
        inner.writes = (inner.writes + 1) % 16;
        // A partition that acknowledges unsynced records must get them into the page cache first (BUFFER-3).
        let buffer = &self.shared.buffer;
        let may_buffer = buffer.is_open() && inner.may_journal() && !inner.is_listed_unsynced;
        ottla_core::planted!("buffer/holds-page-cache-topics": may_buffer = may_buffer || inner.is_listed_unsynced);
        let Ok(log) = &mut inner.log else { return };
        if may_buffer && let Some(buffered) = log.buffer_staged(&buffer.pool) {
            buffer.add(self, buffered);
        }
        let submitted = log.submit();
        if let Some(began) = began {
            self.shared.node.times.write.observe(self.env.now().since(began).as_secs_f64());
        }
        match submitted {
            Err(e) => inner.write_failed(&e),
            Ok(()) => self.complete_writes(inner),
        }
    }

    /// Starts a new segment with `roll`, outside of an append. Logs an error and returns `None` if that fails.
    fn start_segment(
        self: &Arc<Self>,
        inner: &mut Inner<E>,
        roll: impl FnOnce(&mut Log<E::Disk>) -> io::Result<()>,
    ) -> Option<()> {
        let log = inner.log.as_mut().ok()?;
        let rolled = roll(log);
        log.close_idle();
        if log.is_writing() {
            self.complete_writes(inner);
        }
        inner.disk_result("starting a segment", rolled).ok()
    }

    /// Completes the writes in flight, now or in a background task.
    fn complete_writes(self: &Arc<Self>, inner: &mut Inner<E>) {
        if inner.completion.is_running() {
            return;
        }
        match inner.complete(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(()) => self.written(inner),
            Poll::Pending => {
                inner.completion.started();
                let partition = self.clone();
                self.env.spawn("complete-writes", async move { partition.complete_later().await });
            }
        }
    }

    async fn complete_later(self: Arc<Self>) {
        // The task runs while writes keep arriving, so each poll restarts the stall timer.
        let mut _in_flight = None;
        loop {
            let lacks_space = poll_fn(|cx| {
                let mut inner = self.lock();
                let done = inner.complete(cx);
                _in_flight = self
                    .shared
                    .writes
                    .as_ref()
                    .filter(|_| done.is_pending())
                    .map(|writes| writes.begin(0, 0));
                inner.completion.polled(done.is_ready(), _in_flight.as_ref().map(|_| cx.waker().clone()));
                self.written(&inner);
                let lacks_space = inner.lacks_space();
                if lacks_space { Poll::Ready(true) } else { done.map(|()| false) }
            })
            .await;
            if !lacks_space {
                return;
            }
            self.env.sleep(DISK_FULL_BACKOFF).await;
            if let Ok(log) = &mut self.lock().log {
                // If no file descriptor is available, the write waits for the next attempt.
                let _ = log.retry_write();
            }
        }
    }

    /// Queues the partition for a sync and for the next checkpoint, if it needs them.
    fn written(self: &Arc<Self>, inner: &Inner<E>) {
        let Ok(log) = &inner.log else { return };
        // Writes that are waiting for disk space cannot be synced yet.
        let end = if log.is_out_of_space() { log.completed_end() } else { log.log_end() };
        // The journal takes only completed writes, and on an isolated disk each is in flight for a moment.
        let end = if self.shared.writes.is_some() { log.completed_end() } else { end };
        let unsynced = (end - log.durable_end()) as u64;
        let is_due =
            log.config().flush_messages <= unsynced || UNSYNCED_SEGMENTS_MAX <= log.unsynced_segments();
        if is_due || !inner.is_listed_unsynced && 0 < unsynced {
            self.marks.request_sync(self);
        } else if 0 < unsynced
            && let Some(after) = log.config().flush_after
        {
            self.marks.request_sync_after(self, after);
        }
        let needs_no_sync = inner.is_listed_unsynced || unsynced == 0;
        if needs_no_sync && log.has_dirty(checkpoints::WRITEBACK_BYTES) && self.shared.foreground.is_busy() {
            self.marks.request_writeback(self);
        }
        if log.checkpointed_end() < log.log_end() {
            self.marks.request_checkpoint(self);
        }
        if log.recovery_point() < log.log_end() {
            // Until a checkpoint shows that the log has records, recovery would mistake missing or empty
            // files for a new log.
            if log.local_start() < log.log_end() && inner.checkpointed.recovery_point <= log.local_start() {
                self.marks.request_first_checkpoint(self);
            }
        }
    }

    /// Returns the result of an append, or `None` while the batch is not yet persisted locally or, with
    /// `acks_all`, on all in-sync replicas.
    pub(crate) fn outcome(&self, appended: &Appended, acks_all: bool) -> Option<ErrorCode> {
        self.lock().outcome(appended, acks_all)
    }

    /// Notifies `signal` when the high watermark advances or the partition fails.
    pub(crate) fn wait_for_data(&self, signal: &Arc<Notify>) {
        let mut inner = self.lock();
        let at = inner.high_watermark + 1;
        inner.waiters.wait(Reached::Committed, at, signal);
    }

    /// Describes the whole log as one append, so that the caller can wait for all of it to be committed.
    ///
    /// # Errors
    /// The log is offline.
    pub(crate) fn own_end(&self) -> Result<Appended, ErrorCode> {
        let inner = self.lock();
        let log = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?;
        let (end, log_start) = (log.log_end(), log.log_start());
        Ok(Appended { base: log_start, end, epoch: inner.epoch, log_start, append_time: -1 })
    }

    /// Waits until an append is committed.
    ///
    /// # Errors
    /// The log failed, or the epoch of the append is over.
    pub(crate) async fn committed(&self, appended: &Appended) -> Result<(), ErrorCode> {
        let signal = Arc::new(Notify::new());
        loop {
            {
                let mut inner = self.lock();
                match inner.outcome(appended, true) {
                    Some(ErrorCode::None) => return Ok(()),
                    Some(code) => return Err(code),
                    None => inner.waiters.wait(Reached::Committed, appended.end, &signal),
                }
            }
            signal.notified().await;
        }
    }

    /// Returns the partition's current offsets.
    ///
    /// # Errors
    /// The log is offline, or another broker leads.
    pub(crate) fn positions(&self) -> Result<Positions, ErrorCode> {
        self.lock().leader_positions()
    }

    /// Returns the offsets up to which [`Partition::read_replica`] reads.
    ///
    /// # Errors
    /// The log is offline, or its role is changing.
    pub(crate) fn replica_positions(&self) -> Result<Positions, ErrorCode> {
        self.lock().replica_positions()
    }

    /// Reads from `from` up to the high watermark, as the leader.
    ///
    /// # Errors
    /// The log is offline, another broker leads, `from` lies outside of the log, or a disk read fails.
    /// An offset that is only in the object store gives `OffsetMovedToTieredStorage`.
    pub(crate) fn read(
        &self,
        from: Offset,
        max_bytes: u64,
        at_least_one: bool,
        mode: ReadMode,
    ) -> Result<Read<E>, ErrorCode> {
        self.read_by(Inner::leader_positions, from, max_bytes, at_least_one, mode)
    }

    /// Reads like [`Partition::read`], but also works on a follower.
    ///
    /// # Errors
    /// The log is offline or does not contain the offset. The latter is reported as `NotLeaderOrFollower`,
    /// because only the leader knows whether an offset is out of range.
    pub(crate) fn read_replica(
        &self,
        from: Offset,
        max_bytes: u64,
        at_least_one: bool,
        mode: ReadMode,
    ) -> Result<Read<E>, ErrorCode> {
        match self.read_by(Inner::replica_positions, from, max_bytes, at_least_one, mode) {
            Err(ErrorCode::OffsetOutOfRange) => Err(ErrorCode::NotLeaderOrFollower),
            read => read,
        }
    }

    fn read_by(
        &self,
        positions: fn(&Inner<E>) -> Result<Positions, ErrorCode>,
        from: Offset,
        max_bytes: u64,
        at_least_one: bool,
        mode: ReadMode,
    ) -> Result<Read<E>, ErrorCode> {
        const RANGES_MAX: usize = 64;
        let mut read = self.read_range(positions, from, max_bytes, at_least_one, mode.is_stable)?;
        for _ in 0..if mode.needs_record { RANGES_MAX } else { 0 } {
            // After an error the range is sent as it is, and sending it reports the error.
            let Some(Ok(Some(next))) = read.slice.as_ref().map(|slice| slice.exhausted(from)) else { break };
            read = self.read_range(positions, next, max_bytes, at_least_one, mode.is_stable)?;
        }
        read.slice.iter_mut().for_each(Slice::omit_empty_runs);
        Ok(read)
    }

    fn read_range(
        &self,
        positions: fn(&Inner<E>) -> Result<Positions, ErrorCode>,
        mut from: Offset,
        max_bytes: u64,
        at_least_one: bool,
        is_stable: bool,
    ) -> Result<Read<E>, ErrorCode> {
        let mut inner = self.lock();
        let positions = positions(&inner)?;
        let limit = if is_stable { positions.last_stable } else { positions.high_watermark };
        let mut slice = inner.read_to(limit, from, max_bytes, at_least_one)?;
        // Skip leading empty batches. Kafka leaves gaps instead, and some clients never get past a response
        // that contains only empty batches.
        if slice.as_ref().is_some_and(|slice| slice.begins_empty) {
            let behind = inner.log.as_ref().expect("it has positions").skip_empty_batches(from, limit);
            from = behind.map_err(|e| inner.cannot_read(from, &e))?;
            slice = inner.read_to(limit, from, max_bytes, at_least_one)?;
        }
        let log = inner.log.as_ref().expect("it has positions");
        let aborted = match &slice {
            Some(slice) if is_stable => log.aborted_in(from, slice),
            _ => Ok(Vec::new()),
        };
        self.close_read(&inner);
        let aborted = aborted.map_err(|e| inner.cannot_read(from, &e))?;
        let is_recent = || inner.arrivals.is_recent(from, self.env.now());
        let checksums = match slice.as_ref().filter(|_| is_recent()) {
            Some(slice) if slice.is_dense && slice.len >= read_checks::LONG_BYTES => {
                read_checks::Checksums::JustAppended
            }
            Some(_) => read_checks::Checksums::JustVerified,
            None => read_checks::Checksums::Unverified,
        };
        drop(inner);
        let slice = self.checked(from, slice, checksums)?;
        Ok(Read { positions, slice, aborted })
    }

    /// Releases the file descriptor right after a read if there are fewer descriptors than partitions.
    fn close_read(&self, inner: &Inner<E>) {
        if self.shared.is_short()
            && let Ok(log) = &inner.log
        {
            log.close_read();
        }
    }

    /// Estimates when the first record from `offset` on arrived in the cluster, in milliseconds since 1970; aborted records do not count.
    pub(crate) fn arrival_of(&self, offset: i64) -> Option<i64> {
        let inner = self.lock();
        let wall = |at| Timestamp(self.env.wall().0 - self.env.now().since(at).as_millis() as i64);
        let seen_at = |offset| inner.arrivals.of(offset).map(wall);
        Some(inner.log.as_ref().ok()?.next_visible(Offset(offset), seen_at).ok()??.1?.0)
    }

    /// Searches for the first committed record at or after `timestamp`, starting at offset `from`.
    ///
    /// # Errors
    /// The log is offline, another broker leads, or a disk read fails.
    pub(crate) fn search_time(
        &self,
        timestamp: i64,
        from: Offset,
    ) -> Result<Option<Searched<E::Disk>>, ErrorCode> {
        let mut inner = self.lock();
        let positions = inner.leader_positions()?;
        let log = inner.log.as_ref().expect("it has positions");
        let searched = log.search_time(timestamp, from, positions.high_watermark);
        searched.map_err(|e| inner.cannot_read(from, &e))
    }

    /// Finds the batch with the largest timestamp.
    ///
    /// # Errors
    /// Fails like [`Partition::search_time`].
    pub(crate) fn search_latest(&self) -> Result<Option<Candidate<E::Disk>>, ErrorCode> {
        let mut inner = self.lock();
        let positions = inner.leader_positions()?;
        let searched = inner.log.as_ref().expect("it has positions").search_latest();
        searched.map_err(|e| inner.cannot_read(positions.local_start, &e))
    }

    /// Finishes a timestamp lookup whose batch was searched without holding the lock.
    ///
    /// # Errors
    /// Fails like [`Partition::search_time`], or if the batch cannot be decompressed.
    pub(crate) fn searched(
        &self,
        found: Result<Option<FoundRecord>, LookupError>,
    ) -> Result<Option<FoundRecord>, ErrorCode> {
        let mut inner = self.lock();
        // If this broker has lost leadership, the log may have been truncated during the search. That must
        // not be treated as a disk failure.
        inner.leader_positions()?;
        if let Err(LookupError::Unreadable(why)) = &found {
            tracing::warn!("{}-{}: a timestamp cannot be looked up: {why}", self.topic, self.index);
        }
        inner.looked_up(found)
    }

    /// Returns the latest leader epoch that is not after `epoch`, and its end offset.
    ///
    /// # Errors
    /// The log is offline, or another broker leads.
    pub(crate) fn end_of_epoch(
        &self,
        epoch: LeaderEpoch,
    ) -> Result<Option<(LeaderEpoch, Offset)>, ErrorCode> {
        let inner = self.lock();
        inner.leader_positions()?;
        let log = inner.log.as_ref().expect("it has positions");
        Ok(log.epochs().end_of(epoch, log.log_end()))
    }

    /// Returns the log's leader epochs and its end offset.
    ///
    /// # Errors
    /// The log is offline, or another broker leads.
    pub(crate) fn leader_epochs(&self) -> Result<(LeaderEpochs, Offset), ErrorCode> {
        let inner = self.lock();
        inner.leader_positions()?;
        let log = inner.log.as_ref().expect("it has positions");
        Ok((log.epochs().clone(), log.log_end()))
    }

    /// Stops appends permanently, so that the next checkpoint is the final one.
    pub(crate) fn finish(self: &Arc<Self>) {
        let mut inner = self.lock();
        inner.suspensions.shut_down();
        let is_light = self.shared.node.descriptors.exceeds_lazy_threshold();
        let is_longer = inner.log.as_mut().is_ok_and(|log| !(is_light && log.is_bare()) && log.finish());
        drop(inner);
        if is_longer {
            self.marks.request_checkpoint(self);
        }
    }

    /// Returns the leader epoch of this replica's current role.
    pub(crate) fn epoch(&self) -> LeaderEpoch {
        self.lock().epoch
    }

    /// Returns this replica's latest leader epoch and log end offset, or `None` if it is offline.
    pub(crate) fn replica_end(&self) -> Option<(LeaderEpoch, Offset)> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok()?;
        Some((log.epochs().latest().unwrap_or(LeaderEpoch(-1)), log.log_end()))
    }

    /// Returns the leader epoch of the record at `offset`.
    pub(crate) fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.lock().log.as_ref().ok()?.epochs().epoch_at(offset)
    }

    /// Visits the batches of an internal log in order, up to the high watermark.
    ///
    /// # Errors
    /// The log is offline, or a disk read fails.
    pub(crate) fn read_all(&self, visit: impl FnMut(&Bytes)) -> Result<(), ErrorCode> {
        let positions = self.lock().positions()?;
        self.read_between(positions.log_start, positions.high_watermark, visit)
    }

    /// Visits the batches of an internal log between two offsets, in order. This node need not be the leader.
    ///
    /// # Errors
    /// The log is offline or does not contain the range, or a disk read fails.
    pub(crate) fn read_between(
        &self,
        mut from: Offset,
        to: Offset,
        mut visit: impl FnMut(&Bytes),
    ) -> Result<(), ErrorCode> {
        while from < to {
            from = self.read_some(from, to, 1 << 20, &mut visit)?;
        }
        Ok(())
    }

    /// Works like [`Partition::read_between`], but reads at most `max_bytes`, and always at least one batch.
    /// Returns the offset after the last batch.
    ///
    /// # Errors
    /// Fails like [`Partition::read_between`].
    pub(crate) fn read_some(
        &self,
        mut from: Offset,
        to: Offset,
        max_bytes: u64,
        mut visit: impl FnMut(&Bytes),
    ) -> Result<Offset, ErrorCode> {
        if to <= from {
            return Ok(from);
        }
        let slice = {
            let mut inner = self.lock();
            // The local write of committed records may still be in flight.
            let written = inner.log.as_ref().map_or(from, Log::completed_end);
            let slice = inner.read_to(to.min(written), from, max_bytes, true)?;
            self.close_read(&inner);
            slice
        };
        let Some(slice) = self.checked(from, slice, read_checks::Checksums::LeftToReader)? else {
            return Err(ErrorCode::KafkaStorageError);
        };
        let mut bytes = BytesMut::new();
        slice.read_into(&mut bytes).map_err(|_| ErrorCode::KafkaStorageError)?;
        let bytes = bytes.freeze();
        for (at, batch) in ottla_core::record::batch::batches(&bytes) {
            self.check_own(&batch)?;
            from = batch.last_offset() + 1;
            visit(&bytes.slice(at..at + batch.size().expect("it is whole")));
        }
        Ok(from)
    }
}

/// Whether an operation failed only for lack of file descriptors, memory or disk space, so that a retry can
/// succeed.
fn is_exhausted<T>(result: &io::Result<T>) -> bool {
    result.as_ref().is_err_and(|e| matches!(Trouble::of(e), Trouble::Exhausted | Trouble::Full))
}

impl<E: Env> Inner<E> {
    fn outcome(&self, appended: &Appended, acks_all: bool) -> Option<ErrorCode> {
        let is_deposed = appended.epoch < self.leads_since || !self.leads();
        ottla_core::planted!("replica/acknowledges-as-a-follower": is_deposed = is_deposed && !matches!(self.role, Role::Follower(_)));
        match &self.log {
            _ if is_deposed => Some(ErrorCode::NotLeaderOrFollower),
            Err(_) => Some(ErrorCode::KafkaStorageError),
            Ok(_) => {
                let reached = if acks_all { self.high_watermark } else { self.persisted_end() };
                (appended.end <= reached).then_some(ErrorCode::None)
            }
        }
    }

    fn positions(&self) -> Result<Positions, ErrorCode> {
        let log = self.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?;
        let is_current = match &self.role {
            Role::Leader(leader) => leader.epoch_start() <= self.high_watermark,
            Role::Quorum { .. } | Role::Follower(_) => true,
        };
        ottla_core::planted!("replica/tells-a-stale-latest-offset": is_current = true);
        let (log_start, high_watermark, epoch) = (log.log_start(), self.high_watermark, self.epoch);
        let last_stable = log.last_stable(high_watermark);
        Ok(Positions {
            log_start,
            local_start: log.local_start(),
            high_watermark,
            last_stable,
            epoch,
            is_current,
        })
    }

    /// Returns the current offsets if this broker is the leader.
    fn leader_positions(&self) -> Result<Positions, ErrorCode> {
        let positions = self.positions()?;
        if self.leads() { Ok(positions) } else { Err(ErrorCode::NotLeaderOrFollower) }
    }

    /// Returns the current offsets of a leader or follower, provided that it has written everything below its
    /// high watermark and no role change is pending.
    fn replica_positions(&self) -> Result<Positions, ErrorCode> {
        let is_written = self.log.as_ref().is_ok_and(|log| self.high_watermark <= log.completed_end());
        if is_written && !self.suspensions.is_changing_role() {
            self.positions()
        } else {
            Err(ErrorCode::NotLeaderOrFollower)
        }
    }

    /// Returns the end offset of the persisted records. That is normally the synced end. It is the written
    /// end if the topic does not sync every write and the directory lists the partition as unsynced.
    ///
    /// A change of settings does not lower it, because a waiter is notified of an offset only once.
    fn persisted_end(&self) -> Offset {
        self.or_planted(match &self.log {
            Ok(log) if self.is_listed_unsynced && !log.config().sync_each() => log.completed_end(),
            Ok(log) => log.durable_end().max(self.relaxed_end),
            Err(_) => Offset(0),
        })
    }

    fn read_to(
        &mut self,
        limit: Offset,
        from: Offset,
        max_bytes: u64,
        at_least_one: bool,
    ) -> Result<Option<Slice<E::Disk>>, ErrorCode> {
        let log = self.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?;
        if from < log.log_start() || log.log_end() < from {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        if from < log.local_start() {
            return Err(ErrorCode::OffsetMovedToTieredStorage);
        }
        let slice = log.read(from, max_bytes, at_least_one, limit);
        slice.map_err(|e| self.cannot_read(from, &e))
    }

    /// Validates a batch's sequence number and reserves its offsets.
    fn stage(
        &mut self,
        batch: BytesMut,
        epoch: LeaderEpoch,
        now: Timestamp,
        guard: Option<u64>,
    ) -> Result<Appended, ErrorCode> {
        let log = self.log.as_mut().map_err(|_| ErrorCode::KafkaStorageError)?;
        let log_start = log.log_start();
        let view = BatchView::new(&batch).expect("the batch was checked");
        // The batch was stamped when it was checked, which may be a moment before `now`.
        let append_time = if log.config().log_append_time { view.max_timestamp() } else { -1 };
        match log.producers().judge(&view) {
            Verdict::Refuse(code) => Err(code),
            Verdict::Append if !self.verified.may_append(&view, log.producers(), guard) => {
                Err(ErrorCode::InvalidTxnState)
            }
            Verdict::Duplicate(known) => {
                // Kafka returns the timestamp of a duplicate regardless of the topic's timestamp type.
                let append_time = known.timestamp;
                let end = known.last_offset + 1;
                ottla_core::planted!("producer/acknowledges-duplicates-early": end = known.last_offset);
                Ok(Appended { base: known.base_offset(), end, epoch, log_start, append_time })
            }
            Verdict::Append => {
                let staged = log.stage(batch, epoch, now);
                let end = log.log_end();
                let base = self.disk_result("making a segment", staged)?;
                Ok(Appended { base, end, epoch, log_start, append_time })
            }
        }
    }

    /// Polls the writes in flight, then advances the high watermark.
    fn complete(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Ok(log) = &mut self.log else { return Poll::Ready(()) };
        let done = match log.poll_writes(cx) {
            Poll::Ready(Err(e)) if self.lacks_space() => {
                let what = format!("{}: writing failed: {e}; retrying", self.dir());
                self.errors.log(&what);
                Poll::Pending
            }
            Poll::Ready(Err(e)) => {
                self.write_failed(&e);
                return Poll::Ready(());
            }
            Poll::Ready(Ok(())) => Poll::Ready(()),
            Poll::Pending => Poll::Pending,
        };
        self.advance();
        done
    }

    /// Advances the high watermark to the committed offset and notifies the waiting tasks.
    fn advance(&mut self) {
        let Ok(log) = &self.log else { return };
        let (persisted, completed) = (self.persisted_end(), log.completed_end());
        self.waiters.notify(Reached::Written, completed);
        self.waiters.notify(Reached::Persisted, persisted);
        if let Role::Leader(leader) = &self.role
            && let Some(committed) = leader.committed_or_planted(persisted)
        {
            if self.high_watermark < committed && leader.proposal().is_some() {
                reached(Situation::CommitsUnderProposal);
            }
            self.raise_high_watermark(committed);
        }
    }

    fn raise_high_watermark(&mut self, to: Offset) {
        if self.high_watermark < to {
            self.high_watermark = to;
            if let Ok(log) = &mut self.log {
                log.note_committed(to);
            }
            self.waiters.notify(Reached::Committed, to);
        }
    }
}
