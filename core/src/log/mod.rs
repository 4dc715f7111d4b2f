//! The log of one partition: its segments, indexes, leader epochs and producer state.
//!
//! An append has three steps. [`Log::stage`] assigns offsets and buffers the batch, [`Log::submit`] passes all staged
//! batches to the disk in one write, and [`Log::poll_writes`] completes the writes in order. The log tracks three end
//! offsets (invariant LOG-1):
//!
//! ```text
//! durable end ≤ completed end ≤ log end
//! synced        readable        reserved
//! ```
//!
//! Durable records are in a synced segment, or in the directory's [`journal`]. Readable ones may still be in the
//! write [`buffer`].
//!
//! The log never waits for a write or sync. The disk returns a ticket for each, which the driver awaits.

pub mod aborted;
pub mod buffer;
pub mod checkpoint;
pub mod cold;
pub mod compaction;
mod contents;
pub mod contiguity;
mod dirty_files;
mod durability;
mod fresh_copy;
pub mod index;
pub mod journal;
pub mod late_arrivals;
pub mod layout;
pub mod leader_epochs;
pub mod linked;
pub mod local_start;
pub mod lookup;
mod open_error;
mod placed;
pub mod producer_state;
pub mod recovery;
pub mod retention;
pub mod retention_clock;
pub mod scrub;
pub mod segment;
mod sparse;
pub mod state;
mod syncing;
pub mod truncate;
mod unreplicated;
pub mod unsynced;
pub mod upload;

use std::{
    collections::{BTreeMap, VecDeque},
    future::Future,
    io,
    pin::Pin,
    sync::{Arc, atomic::AtomicI64},
    task::{Context, Poll},
    time::Duration,
};

use bytes::{Bytes, BytesMut};

pub use self::syncing::SyncSet;
use self::{
    aborted::{Aborted, AbortedIndex},
    leader_epochs::LeaderEpochs,
    producer_state::{Ended, IdleProducers, ProducerState},
    retention_clock::RetentionTime,
    segment::{Placed, RollLimits, Segment},
};
use self::{
    dirty_files::DirtyFiles, durability::Durability, fresh_copy::FreshCopy,
    unreplicated::UnreplicatedTransactions,
};
use crate::{
    env::{
        Disk, File, OpenMode,
        disk::{Trouble, begin_write},
    },
    planted,
    record::{BatchView, Codec, Rules, compression::Levels},
    types::{LeaderEpoch, Mono, Offset, Timestamp},
};

/// A partition's settings, in the units that the log uses. A configuration change replaces the whole value.
#[derive(Clone, Debug, PartialEq)]
pub struct LogConfig {
    /// `segment.bytes`.
    pub segment_bytes: u64,
    /// `segment.ms`.
    pub segment_ms: i64,
    /// `segment.jitter.ms`.
    pub segment_jitter_ms: i64,
    /// The compression levels for recompressing batches with the topic's codec.
    pub levels: Levels,
    /// `segment.index.bytes`.
    pub segment_index_bytes: u64,
    /// `index.interval.bytes`.
    pub index_interval_bytes: u64,
    /// `retention.ms`, or `None` for no time limit.
    pub retention_ms: Option<i64>,
    /// `retention.bytes`, or `None` for no size limit.
    pub retention_bytes: Option<u64>,
    /// `compression.type`, or `None` to keep the producer's codec.
    pub codec: Option<Codec>,
    /// `cleanup.policy` has `delete`.
    pub delete: bool,
    /// `cleanup.policy` has `compact`.
    pub compact: bool,
    /// `min.cleanable.dirty.ratio`.
    pub min_cleanable_ratio: f64,
    /// `min.compaction.lag.ms`.
    pub min_compaction_lag_ms: i64,
    /// `max.compaction.lag.ms`.
    pub max_compaction_lag_ms: i64,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
    /// `max.message.bytes`.
    pub max_message_bytes: usize,
    /// `message.timestamp.type` is `LogAppendTime`.
    pub log_append_time: bool,
    /// `message.timestamp.before.max.ms`.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: i64,
    /// `flush.messages`.
    pub flush_messages: u64,
    /// `flush.ms`, or `None` for no time-based flush.
    pub flush_after: Option<Duration>,
    /// `ottla.validate.compressed`.
    pub validate_compressed: bool,
    /// `file.delete.delay.ms`.
    pub file_delete_delay_ms: u64,
}

impl LogConfig {
    /// Returns the validation rules for produced batches.
    pub fn rules(&self) -> Rules {
        Rules {
            size_max_bytes: self.max_message_bytes,
            log_append_time: self.log_append_time,
            before_max_ms: self.timestamp_before_max_ms,
            after_max_ms: self.timestamp_after_max_ms,
            key_required: self.compact,
            deep: self.validate_compressed || self.codec.is_some(),
        }
    }

    /// Whether a record must be synced before it is acknowledged.
    pub fn sync_each(&self) -> bool {
        self.flush_messages == 1
    }

    /// Returns the roll limits of the segment at `base` in `dir`. The jitter is a hash of both, so that a restart does
    /// not change it.
    #[inline]
    fn roll_limits(&self, dir: &str, base: Offset) -> RollLimits {
        // Only sealed segments are compacted, so a segment must roll within `max.compaction.lag.ms`.
        let ms = if self.compact { self.segment_ms.min(self.max_compaction_lag_ms) } else { self.segment_ms };
        let jitter_ms = match self.segment_jitter_ms.min(ms) {
            ..=0 => 0,
            most => twox_hash::XxHash3_64::oneshot_with_seed(base.0 as u64, dir.as_bytes()) % most as u64,
        };
        RollLimits {
            bytes: self.segment_bytes,
            ms: ms - jitter_ms as i64,
            index_bytes: self.segment_index_bytes,
            expires: self.retention_ms.is_some(),
        }
    }
}

/// The log of one partition.
pub struct Log<D: Disk> {
    disk: D,
    dir: String,
    config: Arc<LogConfig>,
    segments: Vec<Segment<D>>,
    log_start: Offset,
    /// The offset in the log's [`local_start`] file, if it has one.
    stored_local_start: Option<Offset>,
    log_end: Offset,
    /// Set while a follower copies the log from its start.
    fresh_copy: Option<FreshCopy>,
    completed_end: Offset,
    durability: Durability,
    /// The offset up to which the log is compacted.
    compacted_to: Offset,
    erased: compaction::Erased,
    epochs: LeaderEpochs,
    epochs_dirty: bool,
    late_arrivals: late_arrivals::LateArrivals,
    /// Whether the epoch file or an index may exist. Recovery trusts them, so every checkpoint must then update them.
    has_derived_files: bool,
    /// No producer snapshot is known to be synced, whatever the recovery point says.
    lacks_snapshot: bool,
    /// Batches of earlier leader epochs were copied by a link; see [`linked`].
    writable_from: LeaderEpoch,
    producers: ProducerState,
    idle_producers: IdleProducers,
    aborted: AbortedIndex,
    unreplicated: UnreplicatedTransactions,
    /// Offsets of the snapshot files, ascending.
    snapshots: Vec<Offset>,
    /// The latest snapshot may not have been synced yet.
    snapshot_dirty: bool,
    staged: Vec<Bytes>,
    staged_at: u64,
    /// The time of the last retention check.
    retention_checked_at: Option<Mono>,
    writes: VecDeque<Write<D::Ticket>>,
    /// A write that fails on a full disk is retried instead of failing the log.
    retries_when_full: bool,
    dirty: DirtyFiles<D>,
    /// Recovery has found no records above the recovery point, and has changed no file.
    is_as_found: bool,
    /// The end of the preallocated space in the active segment, for a log that must stay writable on a full disk.
    reserved: u64,
    /// The end of the last marker or compacted batch that this process has appended.
    dense_from: Offset,
    /// The base of the segment that was read last.
    last_read: AtomicI64,
}

struct Write<T> {
    /// `None` while the write waits to be retried after running out of space.
    ticket: Option<T>,
    end: Offset,
    /// The segment's base offset. `position` is where the write ends in that segment's file.
    segment: Offset,
    position: u64,
    /// The write's start position, and its bytes if it may be retried.
    retry: (u64, Vec<Bytes>),
}

impl<D: Disk> Log<D> {
    /// Creates an empty log in a new directory. Its first record will have offset `start`.
    ///
    /// # Errors
    /// A disk operation fails.
    pub fn create(
        disk: D,
        dir: &str,
        config: Arc<LogConfig>,
        start: Offset,
        now: Timestamp,
    ) -> io::Result<Log<D>> {
        disk.create_dir(dir)?;
        let segment = Segment::create(&disk, dir, start, now)?;
        segment.close();
        Ok(Log::assemble(disk, dir, config, vec![segment]))
    }

    fn assemble(disk: D, dir: &str, config: Arc<LogConfig>, segments: Vec<Segment<D>>) -> Log<D> {
        let (start, end) = (segments[0].base, segments[segments.len() - 1].end);
        Log {
            disk,
            dir: dir.to_owned(),
            config,
            segments,
            log_start: start,
            stored_local_start: None,
            log_end: end,
            fresh_copy: None,
            completed_end: end,
            durability: Durability::new(start),
            compacted_to: Offset(0),
            erased: Default::default(),
            epochs: LeaderEpochs::default(),
            epochs_dirty: false,
            late_arrivals: Default::default(),
            has_derived_files: false,
            lacks_snapshot: true,
            writable_from: LeaderEpoch(0),
            producers: ProducerState::default(),
            idle_producers: IdleProducers::default(),
            aborted: AbortedIndex::default(),
            unreplicated: UnreplicatedTransactions::default(),
            snapshots: Vec::new(),
            // The process that wrote the last snapshot may have ended before its sync.
            snapshot_dirty: true,
            staged: Vec::new(),
            staged_at: 0,
            retention_checked_at: None,
            writes: VecDeque::new(),
            retries_when_full: false,
            dirty: DirtyFiles::new(),
            is_as_found: false,

            reserved: 0,
            dense_from: Offset(0),
            last_read: AtomicI64::new(-1),
        }
    }

    /// The first offset that clients may read. The segments of a tiered log begin at [`Log::local_start`].
    pub fn log_start(&self) -> Offset {
        self.log_start
    }

    /// The offset that the next record gets.
    pub fn log_end(&self) -> Offset {
        self.log_end
    }

    /// The offset below which all writes have completed.
    pub fn completed_end(&self) -> Offset {
        self.completed_end
    }

    /// The offset below which all records survive a power loss.
    pub fn durable_end(&self) -> Offset {
        self.durability.durable_end()
    }

    /// The offset up to which the last full checkpoint covers the log.
    pub fn recovery_point(&self) -> Offset {
        self.durability.recovery_point()
    }

    /// A counter that increases whenever the log is truncated.
    pub fn generation(&self) -> u64 {
        self.durability.generation()
    }

    /// The leader epochs.
    pub fn epochs(&self) -> &LeaderEpochs {
        &self.epochs
    }

    /// The producer state.
    pub fn producers(&self) -> &ProducerState {
        &self.producers
    }

    /// Returns the last stable offset, below which every transaction has a marker below the high watermark.
    pub fn last_stable(&self, high_watermark: Offset) -> Offset {
        let first =
            self.producers.first_open().into_iter().chain(self.unreplicated.first(high_watermark)).min();
        planted!("transaction/reads-what-is-open": first = None);
        planted!("transaction/reads-one-too-many": first = first.map(|first| first + 1));
        first.map_or(high_watermark, |first| first.min(high_watermark)).max(self.log_start)
    }

    /// Stops tracking the completed transactions whose markers are below `high_watermark`.
    pub fn note_committed(&mut self, high_watermark: Offset) {
        self.unreplicated.advance(high_watermark);
    }

    /// Records that a marker has ended a transaction. `first_open` is the first offset of the oldest open transaction.
    fn transaction_ended(&mut self, ended: Ended, first_open: Option<Offset>) {
        let Ended { producer, first, marker, is_committed } = ended;
        self.unreplicated.add(first, marker);
        if !is_committed {
            let last_stable = first_open.unwrap_or(marker + 1);
            planted!("log/abort-entry-ignores-open-transactions": last_stable = marker + 1);
            self.aborted.push(Aborted { producer, first, last: marker, last_stable });
        }
    }

    /// The settings.
    pub fn config(&self) -> &Arc<LogConfig> {
        &self.config
    }

    /// Replaces the settings.
    pub fn set_config(&mut self, config: Arc<LogConfig>) {
        self.config = config;
    }

    /// The log's directory.
    pub fn dir(&self) -> &str {
        &self.dir
    }

    /// Whether the active segment's file still exists at its path with all its data. A closed file stays closed.
    ///
    /// # Errors
    /// The file was closed and cannot be opened.
    pub fn is_in_place(&self) -> io::Result<bool> {
        self.segments.last().expect("a log has an active segment").is_in_place(&self.disk)
    }

    /// Returns the active segment's path, its file if that is open, and the file's size, for a check without the log.
    pub fn active_file(&self) -> (&str, Option<D::File>, u64) {
        let active = self.segments.last().expect("a log has an active segment");
        (active.log_path(), active.open_file(), active.file_bytes())
    }

    /// Returns the active segment's base offset if it has lost records because its file was emptied between two writes.
    pub fn hole(&self) -> Option<Offset> {
        self.segments.last().filter(|s| s.has_hole()).map(|s| s.base)
    }

    /// Returns the log's size in bytes, writes in flight included.
    pub fn size_bytes(&self) -> u64 {
        self.segments.iter().map(|s| s.size).sum()
    }

    /// Writes a small file into the log's directory; the next sync covers it.
    ///
    /// # Errors
    /// A disk operation fails.
    pub fn write_aux_file(&mut self, name: &str, contents: Bytes) -> io::Result<()> {
        let path = format!("{}/{name}", self.dir);
        let file = self.disk.open(&path, OpenMode::Truncate)?;
        begin_write(&self.disk, &file, 0, contents)?;
        self.dirty.add_path(path);
        Ok(())
    }

    /// If the active segment is empty, makes the next sync include the directory and the file `name` in it. A segment that was never
    /// written to is not synced, even by a clean stop. The same holds for the file if no checkpoint covers the log, because a crash
    /// may have interrupted its first sync.
    pub fn doubt_creation(&mut self, name: Option<&str>) {
        planted!("log/trusts-unwritten-directory", return;);
        if self.segments.last().is_some_and(|active| active.base == self.log_end) {
            match name {
                Some(name) => self.dirty.add_path(format!("{}/{name}", self.dir)),
                None => self.dirty.mark_entries(),
            }
        } else if let Some(name) = name
            && self.recovery_point() <= self.segments[0].base
        {
            planted!("log/trusts-unsynced-topic-id", return;);
            let path = format!("{}/{name}", self.dir);
            // A file that could not be restored must not fail the log's syncs.
            if !self.disk.open(&path, OpenMode::Existing).is_err_and(|e| e.kind() == io::ErrorKind::NotFound)
            {
                self.dirty.add_path(path);
            }
        }
    }

    /// Records that this node's leader epoch `epoch` begins at the log end offset.
    pub fn begin_epoch(&mut self, epoch: LeaderEpoch) {
        self.epochs_dirty |= self.epochs.assign(epoch, self.log_end);
    }

    /// Ends this node's leadership. An epoch without records is removed, because the next fetched record may belong to
    /// an earlier epoch.
    pub fn end_epoch(&mut self) {
        let before = self.epochs.latest();
        self.epochs.truncate_from_end(self.log_end);
        self.epochs_dirty |= before != self.epochs.latest();
    }

    /// Expires producers that have been idle for `expiration_ms`, including time in which the broker was down.
    pub fn expire_producers(&mut self, time: RetentionTime, expiration_ms: i64) {
        let (segments, disk) = (&self.segments, &self.disk);
        // Cache each segment's age, because many producers have their last batch in the same segment.
        let mut known: BTreeMap<Offset, i64> = BTreeMap::new();
        let idle_ms = |last: Offset| {
            let Some(segment) = segments.get(segments.partition_point(|s| s.end <= last)) else { return 0 };
            *known.entry(segment.base).or_insert_with(|| {
                let stored = segment.stored_before(disk).ok().flatten();
                stored.map_or(0, |at| time.age_ms(time.stored_ms(at.0, false, None)).max(0))
            })
        };
        self.producers.expire(&mut self.idle_producers, time.now(), expiration_ms, idle_ms);
    }

    fn active(&mut self) -> &mut Segment<D> {
        self.segments.last_mut().expect("a log has an active segment")
    }

    /// Assigns the next offsets to a validated batch and buffers it for the next [`Log::submit`]. Sets the base offset
    /// and leader epoch, which the checksum does not cover, and returns the base offset.
    ///
    /// # Errors
    /// The active segment cannot be opened, or a new segment cannot be created.
    ///
    /// # Panics
    /// `batch` is not one whole batch.
    pub fn stage(&mut self, mut batch: BytesMut, epoch: LeaderEpoch, now: Timestamp) -> io::Result<Offset> {
        let base = self.log_end;
        batch[..8].copy_from_slice(&base.0.to_be_bytes());
        batch[12..16].copy_from_slice(&epoch.0.to_be_bytes());
        let is_late =
            BatchView::new(&batch).is_some_and(|view| late_arrivals::is_late(view.max_timestamp(), now));
        self.place(batch.freeze(), now)?;
        if is_late {
            self.note_late_arrival(base, late_arrivals::Arrival::at(now));
        }
        Ok(base)
    }

    /// Stages a batch whose offsets and leader epoch are already set.
    fn place(&mut self, batch: Bytes, now: Timestamp) -> io::Result<()> {
        let view = BatchView::new(&batch).expect("the batch was validated");
        let mut placed = Placed::of(&view, self.active().size, batch.len());
        assert!(self.log_end <= placed.base_offset, "LOG-3");
        // Open the file first, so that the log is unchanged if no file descriptor is available.
        self.segments.last().expect("a log has an active segment").open_to_append(&self.disk)?;
        let base = self.active().base;
        let mut limits = self.config.roll_limits(&self.dir, base);
        limits.bytes = limits.bytes.min(self.disk.file_max_bytes());
        if self.active().is_full(&placed, now, &limits) {
            // A write that is retried needs a file that exists.
            if self.retries_when_full { self.roll(now) } else { self.roll_for_append(now) }?;
            placed.position = 0;
        }
        if self.staged.is_empty() {
            self.staged_at = placed.position;
        }
        let is_new_epoch = self.epochs.assign(placed.leader_epoch, placed.base_offset);
        planted!("log/fetched-epochs-are-not-checkpointed": is_new_epoch = false);
        self.epochs_dirty |= is_new_epoch;
        if let Some(ended) = self.producers.note_in(&view, self.writable_from) {
            self.transaction_ended(ended, self.producers.first_open());
        }
        let interval = self.config.index_interval_bytes;
        self.active().note(&placed, interval);
        let retention_checked_at = self.retention_checked_at;
        let active = self.active();
        (active.written_at, active.written_after) = (Some(now), retention_checked_at);
        self.log_end = placed.last_offset + 1;
        if !placed.has_records || view.is_control() || view.is_sparse() {
            self.dense_from = self.log_end;
        }
        self.durability.appended(placed.size);
        self.staged.push(batch);
        Ok(())
    }

    /// Submits all staged batches to the disk in one write.
    ///
    /// # Errors
    /// The active segment's file cannot be opened.
    pub fn submit(&mut self) -> io::Result<()> {
        if self.staged.is_empty() { Ok(()) } else { self.submit_with_tail() }
    }

    /// Submits the active segment's buffered and staged batches, if it has any.
    fn submit_with_tail(&mut self) -> io::Result<()> {
        let segment = self.segments.last().expect("a log has an active segment");
        let file = segment.file(&self.disk)?;
        let (base, position) = (segment.base, segment.size);
        self.stage_tail();
        if self.staged.is_empty() {
            return Ok(());
        }
        let retry = if self.retries_when_full { self.staged.clone() } else { Vec::new() };
        let until = position + PREALLOCATE_BYTES;
        if self.retries_when_full && self.reserved < until - PREALLOCATE_BYTES / 2 && file.reserve(until) {
            self.reserved = until;
        }
        let ticket = Some(self.disk.submit(&file, self.staged_at, &mut self.staged));
        let retry = (self.staged_at, retry);
        self.writes.push_back(Write { ticket, end: self.log_end, segment: base, position, retry });
        Ok(())
    }

    /// Notifies the disk that a write ran out of space although the disk had reported enough.
    pub fn was_refused(&self) {
        self.disk.was_refused();
    }

    /// Makes writes that fail on a full disk wait for a retry. See [`Log::is_out_of_space`].
    pub fn retry_when_full(&mut self) {
        self.retries_when_full = true;
    }

    /// Whether a write has run out of space and is waiting for [`Log::retry_write`].
    pub fn is_out_of_space(&self) -> bool {
        self.writes.front().is_some_and(|write| write.ticket.is_none())
    }

    /// Retries the write that ran out of space. Later writes are unaffected.
    ///
    /// # Errors
    /// The segment's file cannot be opened.
    pub fn retry_write(&mut self) -> io::Result<()> {
        let Some(write) = self.writes.front_mut().filter(|write| write.ticket.is_none()) else {
            return Ok(());
        };
        let segment =
            self.segments.iter().rfind(|s| s.base == write.segment).expect("the write's segment exists");
        let (at, bytes) = &write.retry;
        self.durability.write_retried();
        write.ticket = Some(self.disk.submit(&segment.file(&self.disk)?, *at, &mut bytes.clone()));
        Ok(())
    }

    /// Completes writes in submission order. Returns `Ready` once none is in flight.
    ///
    /// # Errors
    /// A write failed. The log is then unusable, unless [`Log::is_out_of_space`] returns true.
    pub fn poll_writes(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while let Some(write) = self.writes.front_mut() {
            let Some(ticket) = &mut write.ticket else {
                return Poll::Ready(Err(io::ErrorKind::StorageFull.into()));
            };
            match Pin::new(ticket).poll(cx) {
                Poll::Pending => return Poll::Pending,
                Poll::Ready(Err(e)) => {
                    let is_transient = matches!(Trouble::of(&e), Trouble::Full | Trouble::Exhausted);
                    if is_transient && !write.retry.1.is_empty() {
                        write.ticket = None;
                    }
                    return Poll::Ready(Err(e));
                }
                Poll::Ready(Ok(())) => {
                    self.completed_end = write.end;
                    let (base, position) = (write.segment, write.position);
                    if let Some(segment) = self.segments.iter_mut().rev().find(|s| s.base == base) {
                        segment.readable = position;
                        segment.tail.iter().for_each(|tail| tail.written(position));
                    }
                    self.writes.pop_front();
                }
            }
        }
        self.check();
        Poll::Ready(Ok(()))
    }

    /// Starts a new segment if the active one has records below `offset`, so that they can be compacted. Does nothing while a
    /// write is in progress. Call [`Log::poll_writes`] afterwards.
    ///
    /// # Errors
    /// The new segment cannot be created.
    pub fn roll_below(&mut self, offset: Offset, now: Timestamp) -> io::Result<()> {
        let is_idle = self.staged.is_empty() && self.writes.is_empty();
        let active = self.active();
        if is_idle && 0 < active.size && active.base < offset { self.roll(now) } else { Ok(()) }
    }

    /// Submits the active segment's last batches, including buffered ones: a file backup that has the next segment must find
    /// this one complete.
    fn finish_active(&mut self) -> io::Result<()> {
        // With nothing to write, the file is not opened: it may have been removed.
        if !self.staged.is_empty() || self.active().buffered_from().is_some() {
            self.submit_with_tail()?;
        }
        self.active().index_max_timestamp();
        Ok(())
    }

    /// Starts a new segment. That may submit a write to the old one, which [`Log::poll_writes`] completes.
    fn roll(&mut self, now: Timestamp) -> io::Result<()> {
        self.finish_active()?;
        self.persist_aborted()?;
        self.write_snapshot()?;
        let segment = Segment::create(&self.disk, &self.dir, self.log_end, now)?;
        self.segments.push(segment);
        self.dirty.mark_entries();
        self.reserved = 0;
        Ok(())
    }

    /// Does the same without waiting for the disk. The write that follows reports it if the files cannot be created.
    fn roll_for_append(&mut self, now: Timestamp) -> io::Result<()> {
        planted!("log/rolls-on-the-serving-thread", return self.roll(now););
        self.finish_active()?;
        // The next checkpoint writes these entries, but opens all their files at once.
        if self
            .segments
            .iter()
            .rev()
            .nth(UNWRITTEN_TXNINDEXES_MAX)
            .is_some_and(|s| self.durability.recovery_point() < s.end)
        {
            self.persist_aborted()?;
        }
        let (base, is_new) = (self.log_end, self.snapshots.last() != Some(&self.log_end));
        let snapshot = is_new.then(|| self.producers.snapshot(&self.aborted.summary(&self.segments)));
        let snapshot_path = segment::path(&self.dir, base, "snapshot");
        let file = self.disk.create_later(&segment::path(&self.dir, base, "log"), move |disk| {
            let Some(snapshot) = snapshot else { return Ok(()) };
            begin_write(disk, &disk.open(&snapshot_path, OpenMode::Truncate)?, 0, snapshot.into())
        });
        if file.is_err() && is_new {
            // A truncation would not remove a snapshot that the log does not know of.
            let _ = self.disk.remove(&segment::path(&self.dir, base, "snapshot"));
        }
        let file = file?;
        self.snapshots.extend(is_new.then_some(base));
        self.snapshot_dirty |= is_new;
        self.segments.push(Segment::empty(file, &self.dir, base, now));
        self.dirty.mark_entries();
        self.reserved = 0;
        Ok(())
    }

    /// Writes new entries of the aborted transaction index and adds the files to the next sync.
    fn persist_aborted(&mut self) -> io::Result<()> {
        let segments = &self.segments;
        let written = self.aborted.persist(&self.disk, &self.dir, |offset| base_of(segments, offset))?;
        written.into_iter().for_each(|file| self.dirty.add_file(file));
        Ok(())
    }

    /// Writes a snapshot of the producers at the log's end; returns the file if it must be synced.
    fn write_snapshot(&mut self) -> io::Result<Option<D::File>> {
        let path = segment::path(&self.dir, self.log_end, "snapshot");
        if self.snapshots.last() == Some(&self.log_end) {
            return self.snapshot_dirty.then(|| self.disk.open(&path, OpenMode::Existing)).transpose();
        }
        let file = self.disk.open(&path, OpenMode::Truncate)?;
        let snapshot = self.producers.snapshot(&self.aborted.summary(&self.segments));
        begin_write(&self.disk, &file, 0, snapshot.into())?;
        self.snapshots.push(self.log_end);
        self.snapshot_dirty = true;
        self.dirty.mark_entries();
        Ok(Some(file))
    }

    fn check(&self) {
        assert!(self.local_start() <= self.log_end, "LOG-1");

        assert!(self.completed_end <= self.log_end, "LOG-1");
        self.durability.check(self.completed_end);
    }
}

/// Returns the base offset of the segment that contains `offset`.
fn base_of<D: Disk>(segments: &[Segment<D>], offset: Offset) -> Offset {
    segments[segments.partition_point(|s| s.base <= offset).saturating_sub(1)].base
}

/// A roll leaves the aborted transactions of so many segments to the next checkpoint.
const UNWRITTEN_TXNINDEXES_MAX: usize = 2;

/// The space preallocated for a log that must stay writable on a full disk.
const PREALLOCATE_BYTES: u64 = 1024 * 1024;

/// The name of a partition's leader epoch file, as in Kafka.
pub const EPOCHS_FILE: &str = "leader-epoch-checkpoint";

#[cfg(test)]
mod tests;
