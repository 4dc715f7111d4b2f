//! One partition: its log behind a short lock, its part in replication, and who waits for it.
//!
//! The lock is never held across an await. Appending, reading and completing happen under it; syncs happen
//! in the directory's flusher, which finds the partition in a queue of [`shared`]. What a leader does for its followers, and a follower with
//! what it fetched, is in [`replication`].

mod checkpoints;
mod compaction;
mod flaws;
mod mutants;
pub(crate) mod replication;
mod retention;
pub(crate) mod shared;
mod state;
pub(crate) mod traffic;
pub(crate) mod transactions;
pub(crate) mod trouble;
mod unsynced;
mod waiters;

use std::{
    future::poll_fn,
    io,
    sync::{Arc, Mutex, MutexGuard, atomic::AtomicU32},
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
        lookup::{Candidate, FoundRecord, LookupError, Searched, Slice},
        producer_state::Verdict,
    },
    record::BatchView,
    situations::{Situation, reached},
    types::{LeaderEpoch, Offset, PartitionId, PartitionIndex, Timestamp, TopicName, Uuid},
};
use tokio::sync::Notify;

pub use self::state::ReplicaState;
pub(crate) use self::trouble::Offline;
use self::{
    replication::Role,
    shared::Shared,
    traffic::{Traffic, Written},
    transactions::Verified,
    trouble::Troubles,
    waiters::{Reached, Waiters},
};
use crate::{common::error::ROOM_PAUSE, storage::backlog::Mark};

/// A partition of a topic, as this broker serves it.
pub(crate) struct Partition<E: Env> {
    /// The topic.
    pub topic: TopicName,
    /// The topic's id.
    pub topic_id: Uuid,
    /// The partition's number.
    pub index: PartitionIndex,
    env: E,
    shared: Arc<Shared<E>>,
    /// Set while the partition waits for the flusher.
    queued: Mark,
    /// Set while the partition waits for the next checkpoint.
    touched: Mark,
    /// Set while the partition waits for its first checkpoint.
    young: Mark,
    /// Set while the partition waits for a sync that is due after `flush.ms`.
    aging: Mark,
    /// How often it was read.
    reads: AtomicU32,
    /// How many of the next reads look at every byte, because the disk could not read one.
    careful: AtomicU32,
    pub(crate) traffic: Traffic,
    inner: Mutex<Inner<E>>,
}

struct Inner<E: Env> {
    /// The log, unless the disk failed it.
    log: Result<Log<E::Disk>, Offline>,
    epoch: LeaderEpoch,
    /// The first of the epochs in which this broker has led without an end: what it appended since is in the log.
    leads_since: LeaderEpoch,
    role: Role,
    high_watermark: Offset,
    /// Of the metadata log, whose high watermark begins at 0 in each process: the highest one that was durable here.
    ever_committed: Option<Offset>,
    waiters: Waiters,
    /// A task completes writes that are in flight.
    completing: bool,
    /// Counts writes round and round: one in sixteen is timed.
    writes: u8,
    /// The role is about to change: no record is appended meanwhile.
    is_changing: bool,
    /// The log is being cut: its role changes only after that.
    is_cutting: bool,
    /// The directory's checkpoint may name a later recovery point than the log's.
    is_above_checkpoint: bool,
    /// The node stops: no further record is appended, since the last checkpoint would not cover it.
    is_finished: bool,
    /// Where the log is about to begin from scratch.
    begins_at: Option<Offset>,
    /// The directory says that this partition acknowledges what no sync has covered.
    is_noted: bool,
    /// Where the log starts by the directory's checkpoint: a crash takes nothing of that back.
    kept_start: Offset,
    /// The recovery point as the directory's checkpoint has it.
    kept_recovery_point: Offset,
    verified: Verified,
    troubles: Troubles,
}

/// A producer's batch on its way into the log.
pub(crate) struct Incoming {
    /// The batch, checked.
    pub(crate) batch: BytesMut,
    pub(crate) slot: Slot,
    /// Whether all in-sync replicas must have the batch before it is acknowledged, or only this one.
    pub(crate) for_all: bool,
    /// Proves that the batch begins a transaction that its coordinator knows.
    pub(crate) guard: Option<u64>,
    /// The result of the append.
    pub(crate) result: Result<Appended, ErrorCode>,
}

/// Where a batch lies, or lay already.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Appended {
    /// The batch's first offset.
    pub(crate) base: Offset,
    /// The offset that the high watermark must reach.
    pub(crate) end: Offset,
    /// The epoch it was appended in.
    pub(crate) epoch: LeaderEpoch,
    /// The log's start at that time.
    pub(crate) log_start: Offset,
    /// The time of the append where the topic stamps its records with it, otherwise -1.
    pub(crate) append_time: i64,
}

/// The outcome of a client's read.
pub(crate) struct Read<E: Env> {
    pub(crate) positions: Positions,
    pub(crate) slice: Option<Slice<E::Disk>>,
    pub(crate) aborted: Vec<Aborted>,
}

/// The positions that a reader sees, all of one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Positions {
    pub(crate) log_start: Offset,
    pub(crate) high_watermark: Offset,
    /// Up to where every transaction has ended.
    pub(crate) last_stable: Offset,
    pub(crate) epoch: LeaderEpoch,
    /// The high watermark has reached the epoch in which this node leads: it is no earlier than any that was told
    /// before (KIP-207).
    pub(crate) is_current: bool,
}

/// The place of a batch among the requests of its connection.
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

    /// A partition that follows nobody yet, with its log opened and synced; `high_watermark` as far as it is known.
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
            log,
            epoch: LeaderEpoch(-1),
            leads_since: LeaderEpoch(-1),
            role: Role::Follower(None),
            high_watermark,
            ever_committed: None,
            waiters: Waiters::default(),
            completing: false,
            writes: 0,
            is_changing: false,
            is_cutting: false,
            is_above_checkpoint: false,
            is_finished: false,
            begins_at: None,
            is_noted: false,
            kept_start: Offset(0),
            kept_recovery_point: Offset(0),
            verified: Verified::default(),
            troubles: Troubles::new(shared.damaged.clone()),
        };
        if let Ok(log) = &inner.log {
            (inner.kept_start, inner.kept_recovery_point) = (log.log_start(), log.recovery_point());
            inner.high_watermark = high_watermark.clamp(log.log_start(), log.log_end());
        }
        let partition = Arc::new(Partition {
            topic,
            topic_id,
            index,
            env,
            shared,
            queued: Mark::new(),
            touched: Mark::new(),
            young: Mark::new(),
            aging: Mark::new(),
            reads: 0.into(),
            careful: 0.into(),
            traffic: Traffic::default(),
            inner: Mutex::new(inner),
        });
        // Let the next checkpoint cover the records that recovery has read again.
        partition.written(&partition.lock());
        partition
    }

    fn lock(&self) -> MutexGuard<'_, Inner<E>> {
        self.inner.lock().expect("a panic under a partition's lock ends the process")
    }

    /// The topic's settings for the log; `None` while the log is offline.
    pub(crate) fn config(&self) -> Option<Arc<LogConfig>> {
        self.lock().log.as_ref().ok().map(|log| log.config().clone())
    }

    /// Appends batches in one write, and tells `signal` once what was not yet kept is. Each batch's result
    /// is left in it.
    pub(crate) fn append(self: &Arc<Self>, batches: &mut [Incoming], now: Timestamp, signal: &Arc<Notify>) {
        let bytes = batches.iter().map(|incoming| incoming.batch.len() as u64).sum();
        let mut room = self.shared.room.check(bytes);
        let mut inner = self.lock();
        let epoch = inner.epoch;
        let mut wait_for = [None; 2];
        for incoming in batches.iter_mut() {
            let batch = std::mem::take(&mut incoming.batch);
            let size = batch.len() as u64;
            let may_append = inner.may_append(incoming.for_all).and(room);
            incoming.result = may_append.and_then(|()| inner.stage(batch, epoch, now, incoming.guard));
            // A smaller batch may fit where this one needs a new segment, and must not pass it.
            if incoming.result == Err(ErrorCode::KafkaStorageError) {
                room = Err(ErrorCode::KafkaStorageError);
            }
            let appended = incoming.result.as_ref().ok();
            self.was_written(
                appended
                    .map(|appended| Written { records: (appended.end - appended.base) as u64, bytes: size }),
            );
            if let Ok(appended) = &incoming.result {
                let wait_for = &mut wait_for[usize::from(incoming.for_all)];
                *wait_for = (*wait_for).max(Some(appended.end));
            }
        }
        self.submit(&mut inner);
        self.count(&inner, bytes);
        let kept = inner.kept();
        if let Some(at) = wait_for[0].filter(|at| kept < *at) {
            inner.waiters.wait(Reached::Kept, at, signal);
        }
        if let Some(at) = wait_for[1].filter(|at| inner.high_watermark < *at) {
            inner.waiters.wait(Reached::Committed, at, signal);
        }
    }

    /// Counts written bytes towards the next checkpoint. Those that no producer wants to be synced count for a quarter: each sync
    /// takes the disk from others.
    fn count(&self, inner: &Inner<E>, bytes: u64) {
        let is_synced = inner.log.as_ref().is_ok_and(|log| log.config().sync_each());
        self.shared.queues.count(if is_synced { bytes } else { bytes / 4 });
    }

    /// Whether something of our own could be appended in an epoch.
    ///
    /// # Errors
    /// Another broker leads, the epoch is over, or the log is offline; or, as `NotEnoughReplicas`, too few
    /// replicas are in sync, or the disk is full.
    pub(crate) fn check_append(&self, epoch: LeaderEpoch) -> Result<(), ErrorCode> {
        let inner = self.lock();
        if inner.epoch != epoch {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        inner.may_append(true)?;
        // Without room nothing is appended, and what the coordinator knows can be read.
        if self.shared.room.has_room_for_coordinators() { Ok(()) } else { Err(ErrorCode::NotEnoughReplicas) }
    }

    /// Appends one batch of our own in an epoch that this broker leads, with offsets and checksum still to be set;
    /// returns where it ends.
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

    /// Raises the high watermark to what is committed. Where others have a copy, a checkpoint is to tell how far.
    fn advance(&self, inner: &mut Inner<E>) {
        let before = inner.high_watermark;
        inner.advance();
        if before < inner.high_watermark
            && let Role::Leader(leader) = &inner.role
            && leader.has_followers()
        {
            self.shared.queues.rises();
        }
    }

    /// Writes what was staged; completes it at once if the disk did, and tells the flusher.
    fn submit(self: &Arc<Self>, inner: &mut Inner<E>) {
        let began = (inner.writes == 0).then(|| self.env.now());
        inner.writes = (inner.writes + 1) % 16;
        let submitted = match &mut inner.log {
            Ok(log) => log.submit(),
            Err(_) => return,
        };
        if let Some(began) = began {
            self.shared.times.write.observe(self.env.now().since(began).as_secs_f64());
        }
        match submitted {
            Err(e) => inner.write_failed(&e),
            Ok(()) if inner.completing => {}
            Ok(()) => match inner.complete(&mut Context::from_waker(Waker::noop())) {
                Poll::Ready(()) => self.written(inner),
                Poll::Pending => {
                    inner.completing = true;
                    let partition = self.clone();
                    self.env.spawn("complete-writes", async move { partition.complete_later().await });
                }
            },
        }
    }

    async fn complete_later(self: Arc<Self>) {
        loop {
            let lacks_room = poll_fn(|cx| {
                let mut inner = self.lock();
                let done = inner.complete(cx);
                if done.is_ready() {
                    inner.completing = false;
                }
                self.written(&inner);
                let lacks_room = inner.lacks_room();
                if lacks_room { Poll::Ready(true) } else { done.map(|()| false) }
            })
            .await;
            if !lacks_room {
                return;
            }
            self.env.sleep(ROOM_PAUSE).await;
            if let Ok(log) = &mut self.lock().log {
                // Without a descriptor it still waits.
                let _ = log.write_again();
            }
        }
    }

    /// Queues for the flusher and the next checkpoint if there is reason to.
    fn written(self: &Arc<Self>, inner: &Inner<E>) {
        let Ok(log) = &inner.log else { return };
        // Writes that wait for room are not there to be synced.
        let end = if log.lacks_room() { log.completed_end() } else { log.log_end() };
        let unsynced = (end - log.durable_end()) as u64;
        let is_due =
            log.config().flush_messages <= unsynced || UNSYNCED_SEGMENTS_MAX <= log.unsynced_segments();
        if is_due || !inner.is_noted && 0 < unsynced {
            self.shared.queues.enqueue(&self.queued, self);
        } else if 0 < unsynced
            && let Some(after) = log.config().flush_after
        {
            self.shared.queues.ages(&self.aging, self, after);
        }
        if log.recovery_point() < log.log_end() {
            self.shared.queues.touch(&self.touched, self);
            // Without a line that says that it has records, a log whose files are gone or empty would pass for a new one.
            if log.log_start() < log.log_end() && inner.kept_recovery_point <= log.log_start() {
                self.shared.queues.begins(&self.young, self);
            }
        }
    }

    /// Returns the result of an append. `None` means that the batch is not kept yet: here or, if it is
    /// `for_all`, on all in-sync replicas.
    pub(crate) fn outcome(&self, appended: &Appended, for_all: bool) -> Option<ErrorCode> {
        self.lock().outcome(appended, for_all)
    }

    /// Tells `signal` once the high watermark has passed where it stands now, or the partition fails.
    pub(crate) fn wait_for_data(&self, signal: &Arc<Notify>) {
        let mut inner = self.lock();
        let at = inner.high_watermark + 1;
        inner.waiters.wait(Reached::Committed, at, signal);
    }

    /// The log's end, as something of our own that is appended up to there.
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

    /// The positions of this moment.
    ///
    /// # Errors
    /// The log is offline, or another broker leads.
    pub(crate) fn positions(&self) -> Result<Positions, ErrorCode> {
        self.lock().led()
    }

    /// Reads from `from` up to the high watermark, as the leader; or up to the last stable offset, and then the aborted
    /// transactions that have records in what was read.
    ///
    /// # Errors
    /// The log is offline, another broker leads, `from` lies outside of the log, or the disk cannot read.
    pub(crate) fn read(
        &self,
        from: Offset,
        max_bytes: u64,
        at_least_one: bool,
        is_stable: bool,
    ) -> Result<Read<E>, ErrorCode> {
        self.read_by(Inner::led, from, max_bytes, at_least_one, is_stable)
    }

    /// Reads as [`Partition::read`] does, also while this broker follows.
    ///
    /// # Errors
    /// The log is offline, or lacks the offset: only the leader knows whether that is out of range.
    pub(crate) fn read_copy(
        &self,
        from: Offset,
        max_bytes: u64,
        at_least_one: bool,
        is_stable: bool,
    ) -> Result<Read<E>, ErrorCode> {
        match self.read_by(Inner::copied, from, max_bytes, at_least_one, is_stable) {
            Err(ErrorCode::OffsetOutOfRange) => Err(ErrorCode::NotLeaderOrFollower),
            read => read,
        }
    }

    fn read_by(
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
        // Kafka leaves gaps where Ottla has empty batches. Some clients never get past a response that has only those.
        if slice.as_ref().is_some_and(|slice| slice.begins_empty) {
            let behind = inner.log.as_ref().expect("it has positions").behind_empty(from, limit);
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
        drop(inner);
        let mut slice = self.checked(from, slice)?;
        slice.iter_mut().for_each(Slice::end_before_empty_run);
        Ok(Read { positions, slice, aborted })
    }

    /// A partition that was read gives its descriptor back at once where there are fewer than partitions.
    fn close_read(&self, inner: &Inner<E>) {
        if self.shared.room.is_short()
            && let Ok(log) = &inner.log
        {
            log.close_read();
        }
    }

    /// The latest timestamp of the batch that has an offset, if it can be read.
    pub(crate) fn time_at(&self, offset: i64) -> Option<i64> {
        self.lock().log.as_ref().ok()?.time_at(Offset(offset)).ok().flatten().filter(|time| 0 <= *time)
    }

    /// Looks from `from` on for the first record at or after `timestamp` that consumers may see.
    ///
    /// # Errors
    /// The log is offline, another broker leads, or the disk cannot read.
    pub(crate) fn search_time(
        &self,
        timestamp: i64,
        from: Offset,
    ) -> Result<Option<Searched<E::Disk>>, ErrorCode> {
        let mut inner = self.lock();
        let positions = inner.led()?;
        let log = inner.log.as_ref().expect("it has positions");
        let searched = log.search_time(timestamp, from, positions.high_watermark);
        searched.map_err(|e| inner.cannot_read(from, &e))
    }

    /// The batch with the largest timestamp.
    ///
    /// # Errors
    /// As [`Partition::search_time`].
    pub(crate) fn search_latest(&self) -> Result<Option<Candidate<E::Disk>>, ErrorCode> {
        let mut inner = self.lock();
        let positions = inner.led()?;
        let searched = inner.log.as_ref().expect("it has positions").search_latest();
        searched.map_err(|e| inner.cannot_read(positions.log_start, &e))
    }

    /// Returns the record that was found in a batch searched without the lock.
    ///
    /// # Errors
    /// As [`Partition::search_time`], or nobody can decompress the batch.
    pub(crate) fn searched(
        &self,
        found: Result<Option<FoundRecord>, LookupError>,
    ) -> Result<Option<FoundRecord>, ErrorCode> {
        let mut inner = self.lock();
        // A log that is no longer led here may have been cut meanwhile: that is not a failure of the disk.
        inner.led()?;
        inner.looked_up(found)
    }

    /// Where the largest epoch at most `epoch` ends.
    ///
    /// # Errors
    /// The log is offline.
    pub(crate) fn end_of_epoch(
        &self,
        epoch: LeaderEpoch,
    ) -> Result<Option<(LeaderEpoch, Offset)>, ErrorCode> {
        let inner = self.lock();
        inner.led()?;
        let log = inner.log.as_ref().expect("it has positions");
        Ok(log.epochs().end_of(epoch, log.log_end()))
    }

    /// Ends the appends for good: the next checkpoint is the last.
    pub(crate) fn finish(self: &Arc<Self>) {
        let mut inner = self.lock();
        inner.is_finished = true;
        let is_longer = inner.log.as_mut().is_ok_and(Log::finish);
        drop(inner);
        if is_longer {
            self.shared.queues.touch(&self.touched, self);
        }
    }

    /// The leader epoch in which this copy has its part.
    pub(crate) fn epoch(&self) -> LeaderEpoch {
        self.lock().epoch
    }

    /// Where this copy ends, and the epoch of its last record; `None` if it is offline.
    pub(crate) fn copy_end(&self) -> Option<(LeaderEpoch, Offset)> {
        let inner = self.lock();
        let log = inner.log.as_ref().ok()?;
        Some((log.epochs().latest().unwrap_or(LeaderEpoch(-1)), log.log_end()))
    }

    /// The epoch of the record at `offset`.
    pub(crate) fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.lock().log.as_ref().ok()?.epochs().epoch_at(offset)
    }

    /// The batches of the log up to the high watermark, one after the other. For logs of our own.
    ///
    /// # Errors
    /// The log is offline, or the disk cannot read.
    pub(crate) fn read_all(&self, visit: impl FnMut(&Bytes)) -> Result<(), ErrorCode> {
        let positions = self.lock().positions()?;
        self.read_between(positions.log_start, positions.high_watermark, visit)
    }

    /// The batches between two offsets, one after the other; they lie there, whichever node leads. For logs of our own.
    ///
    /// # Errors
    /// The log is offline or lacks them, or the disk cannot read.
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

    /// The same for so many bytes at most, but one batch at least; returns the offset behind them.
    ///
    /// # Errors
    /// As [`Partition::read_between`].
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
            // Committed records may still be on their way to the disk here.
            let written = inner.log.as_ref().map_or(from, Log::completed_end);
            let slice = inner.read_to(to.min(written), from, max_bytes, true)?;
            self.close_read(&inner);
            slice
        };
        let Some(slice) = self.checked(from, slice)? else { return Err(ErrorCode::KafkaStorageError) };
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

/// Whether only a descriptor, memory or room was missing: the same succeeds later.
fn is_exhausted<T>(result: &io::Result<T>) -> bool {
    result.as_ref().is_err_and(|e| matches!(Trouble::of(e), Trouble::Exhausted | Trouble::Full))
}

impl<E: Env> Inner<E> {
    fn outcome(&self, appended: &Appended, for_all: bool) -> Option<ErrorCode> {
        match &self.log {
            _ if appended.epoch < self.leads_since || !self.leads() => Some(ErrorCode::NotLeaderOrFollower),
            Err(_) => Some(ErrorCode::KafkaStorageError),
            Ok(_) => {
                let reached = if for_all { self.high_watermark } else { self.kept() };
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
        let (log_start, high_watermark, epoch) = (log.log_start(), self.high_watermark, self.epoch);
        let last_stable = log.last_stable(high_watermark);
        Ok(Positions { log_start, high_watermark, last_stable, epoch, is_current })
    }

    /// The positions, if this broker leads.
    fn led(&self) -> Result<Positions, ErrorCode> {
        let positions = self.positions()?;
        if self.leads() { Ok(positions) } else { Err(ErrorCode::NotLeaderOrFollower) }
    }

    /// The positions of a copy that has written all that it knows to be committed.
    fn copied(&self) -> Result<Positions, ErrorCode> {
        let is_written = self.log.as_ref().is_ok_and(|log| self.high_watermark <= log.completed_end());
        if is_written && !self.is_changing { self.positions() } else { Err(ErrorCode::NotLeaderOrFollower) }
    }

    /// Returns the end of the records that are kept here. Records are kept once they are synced. If the topic
    /// wants no sync and the directory notes that, they are kept once they are written.
    fn kept(&self) -> Offset {
        self.or_planted(match &self.log {
            Ok(log) if self.is_noted && !log.config().sync_each() => log.completed_end(),
            Ok(log) => log.durable_end(),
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
        let slice = log.read(from, max_bytes, at_least_one, limit);
        slice.map_err(|e| self.cannot_read(from, &e))
    }

    /// Judges a batch's sequence and reserves its offsets.
    fn stage(
        &mut self,
        batch: BytesMut,
        epoch: LeaderEpoch,
        now: Timestamp,
        guard: Option<u64>,
    ) -> Result<Appended, ErrorCode> {
        let log = self.log.as_mut().map_err(|_| ErrorCode::KafkaStorageError)?;
        let log_start = log.log_start();
        let append_time = if log.config().log_append_time { now.0 } else { -1 };
        let view = BatchView::new(&batch).expect("it was checked");
        match log.producers().judge(&view) {
            Verdict::Refuse(code) => Err(code),
            Verdict::Append if !self.verified.may_append(&view, log.producers(), guard) => {
                Err(ErrorCode::InvalidTxnState)
            }
            Verdict::Duplicate(known) => {
                // Kafka tells a duplicate's time whatever the topic's timestamps are.
                let append_time = known.timestamp;
                Ok(Appended {
                    base: known.base_offset(),
                    end: known.last_offset + 1,
                    epoch,
                    log_start,
                    append_time,
                })
            }
            Verdict::Append => {
                let staged = log.stage(batch, epoch, now);
                let end = log.log_end();
                let base = self.disk_result("making a segment", staged)?;
                Ok(Appended { base, end, epoch, log_start, append_time })
            }
        }
    }

    /// Completes writes; the high watermark follows.
    fn complete(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Ok(log) = &mut self.log else { return Poll::Ready(()) };
        let done = match log.poll_writes(cx) {
            Poll::Ready(Err(e)) if self.lacks_room() => {
                let what = format!("{}: writing failed: {e}; it is tried again", self.dir());
                self.troubles.log(&what);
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

    /// Raises the high watermark to what is committed, and tells who waits.
    fn advance(&mut self) {
        let Ok(log) = &self.log else { return };
        let (kept, completed) = (self.kept(), log.completed_end());
        self.waiters.tell(Reached::Written, completed);
        self.waiters.tell(Reached::Kept, kept);
        if let Role::Leader(leader) = &self.role
            && let Some(committed) = leader.committed_or_planted(kept)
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
            self.waiters.tell(Reached::Committed, to);
        }
    }
}
