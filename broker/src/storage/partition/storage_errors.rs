//! Storage error handling: when a partition goes offline, and what its clients see.
//!
//! A read that returns corrupt data affects only this replica. If another broker has the records, the replica
//! goes offline as *damaged*, the controller elects another leader, and the replica is rebuilt. A sole
//! replica stays online and returns an error to the reader.
//!
//! A read that fails is first retried for a few seconds, because network storage can fail briefly for all
//! replicas at once.
//!
//! A failed write counts against the whole disk. The partition goes offline as *failing*, and so does its log
//! directory until the broker restarts. If that directory has the metadata, the broker leads nothing
//! meanwhile. If the files of one log were removed, only that replica is lost.
//!
//! A full disk or a shortage of file descriptors does not mean that the disk or the replica is bad. A log
//! that could not be created, opened or written for such a reason is reopened when the shortage ends.

use std::{io, sync::Arc, time::Duration};

use ottla_core::{
    env::{Disk, Env, File, OpenMode, disk::Trouble},
    errors::ErrorCode,
    log::{
        Log,
        lookup::{FoundRecord, LookupError, Slice},
        scrub::Scrub,
    },
    record::BatchView,
    types::{NodeId, Offset},
};

use super::{
    Inner, Partition, alerts::Alerts, journaling::OfflineSegments, read_checks::Checksums, replication::Role,
};

/// The storage errors that a partition has had without going offline.
pub(super) struct StorageErrors {
    alerts: Arc<Alerts>,
    /// The number of errors, including those that were not logged.
    count: u32,
    /// The offset of a failed read that is being retried, and the number of retries so far.
    failed_read: Option<(Offset, u32)>,
    /// An offset that is permanently unreadable here and that no other in-sync replica has.
    lost: Option<Offset>,
    /// The highest offset of the metadata log that could not be read.
    pub(super) corrupt_offset: Option<Offset>,
    /// The offset at which the active segment was last found to have been emptied.
    hole: Option<Offset>,
    /// Set once this replica has refused to truncate acknowledged records that its leader lacked.
    has_refused_truncation: bool,
}

impl StorageErrors {
    pub(super) fn new(alerts: Arc<Alerts>) -> StorageErrors {
        StorageErrors {
            alerts,
            count: 0,
            failed_read: None,
            lost: None,
            corrupt_offset: None,
            hole: None,
            has_refused_truncation: false,
        }
    }

    /// Logs only the first, second, fourth, eighth error and so on, because a client may retry indefinitely.
    pub(super) fn log(&mut self, what: &str) {
        self.count = self.count.saturating_add(1);
        if self.count.is_power_of_two() {
            tracing::error!(name: "replica-io", times = self.count, "{what}");
        }
    }
}

/// The delay before a failed read is retried.
pub(crate) const READ_PAUSE: Duration = Duration::from_secs(1);
/// The number of times a failed read is retried before the replica is abandoned.
const READ_RETRIES: u32 = 5;
/// The number of times opening a log is retried before the replica is abandoned. Network storage may need
/// time to recover.
const OPEN_RETRIES: u32 = 10;

/// The state of a partition whose log cannot be used. Its checkpoint entries keep their last values.
#[derive(Clone, Debug)]
pub(crate) struct Offline {
    /// A description of the failure.
    pub(crate) why: String,
    /// The last recovery point.
    pub(crate) recovery_point: Offset,
    /// The last log start offset.
    pub(crate) log_start: Offset,
    /// The kind of error. A failing disk affects other partitions too, whereas after a resource shortage the
    /// log is reopened.
    pub(crate) trouble: Trouble,
    /// Whether the partition was never created here. A directory with its name then belongs to another
    /// partition.
    pub(crate) is_uncreated: bool,
    /// Whether the disk failed only while creating, opening or truncating the log. Opening it is then
    /// retried.
    pub(crate) may_open: bool,
    /// The number of failed attempts to reopen the log.
    pub(crate) tries: u32,
    /// Whether file permissions prevent opening the log. The disk itself may be healthy.
    pub(crate) is_forbidden: bool,
    /// Advice for the operator, in case no other broker has the partition.
    pub(crate) remedy: &'static str,
    /// Set if the log is offline only because startup deferred opening it.
    pub(crate) deferred: Option<Deferred>,
}

/// The startup state that is needed to open a deferred log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deferred {
    pub(super) clean: bool,
    pub(super) compacted_to: Offset,
}

/// A log's entries in the directory's checkpoint files.
#[derive(Clone, Copy, Default)]
pub(crate) struct Checkpointed {
    pub(crate) recovery_point: Offset,
    pub(crate) log_start: Offset,
}

impl Offline {
    /// Creates the state for a log that failed while in use.
    pub(crate) fn new(why: impl Into<String>, trouble: Trouble, known: Checkpointed) -> Offline {
        let Checkpointed { recovery_point, log_start } = known;
        Offline {
            why: why.into(),
            recovery_point,
            log_start,
            trouble,
            is_uncreated: false,
            may_open: false,
            tries: 0,
            is_forbidden: false,
            remedy: "",
            deferred: None,
        }
    }

    /// Whether every attempt to open the log has failed because of file permissions.
    pub(crate) fn stays_forbidden(&self) -> bool {
        self.is_forbidden && OPEN_RETRIES <= self.tries
    }

    /// Creates the state for a log that could not be opened.
    pub(crate) fn unopened(why: impl Into<String>, trouble: Trouble, known: Checkpointed) -> Offline {
        Offline { may_open: trouble == Trouble::Failing, ..Offline::new(why, trouble, known) }
    }
}

impl<E: Env> Partition<E> {
    /// Reports that the partition has or may have lost acknowledged records. Health checks fail until an
    /// operator acknowledges the loss.
    pub(crate) fn report_loss(&self, id: &str, cause: &str) {
        self.shared.node.alerts.note_loss(id, &format!("{}-{}", self.topic, self.index), cause);
    }

    /// Marks an offline replica as damaged, so that it is rebuilt.
    pub(crate) fn mark_damaged(&self) {
        if let Err(offline) = &mut self.lock().log {
            offline.trouble = Trouble::Damaged;
            self.shared.node.alerts.needs_repair.notify_one();
        }
    }

    /// Takes the partition offline after a disk failure.
    pub(crate) fn fail(&self, why: &str) {
        self.lock().fail(why);
    }

    /// Takes the partition offline together with its log directory. With `may_open`, it is reopened when the
    /// directory is back online.
    pub(crate) fn fail_with_dir(&self, why: &str, may_open: bool) {
        let mut inner = self.lock();
        let was_online = inner.log.is_ok();
        inner.fail(why);
        if let Err(offline) = &mut inner.log
            && (was_online || !may_open)
            && offline.trouble != Trouble::Damaged
            && !offline.is_uncreated
        {
            (offline.trouble, offline.may_open) = (Trouble::Failing, may_open);
        }
    }

    /// Takes the partition out of service because it was deleted or reassigned, or is being rebuilt. Clients
    /// get an error that makes them look up the leader.
    pub(crate) fn leave(&self, why: &str) {
        let mut inner = self.lock();
        inner.role = Role::Follower(None);
        inner.fail(why);
        inner.offline_segments = OfflineSegments::none();
        self.shared.buffer.discard(self);
    }

    /// Handles a failed write of buffered records. If the disk is full and the log needs no sync, the records
    /// are still served from memory. Otherwise the log goes offline.
    pub(crate) fn tail_write_failed(self: &Arc<Self>, e: &io::Error) {
        let mut inner = self.lock();
        let Ok(log) = &inner.log else { return };
        if log.needs_sync() || Trouble::of(e) != Trouble::Full {
            return inner.write_failed(e);
        }
        let what = format!("{}: writing failed: {e}; retrying", log.dir());
        inner.errors.log(&what);
        self.written(&inner);
    }

    /// Decides whether this replica retains the acknowledged records, starting at `from`, that its leader
    /// lacks.
    ///
    /// It does so after a clean election (`is_clean`) and from then on. Once the other followers have caught
    /// up with that leader, this may be the last replica that has the records.
    pub(crate) fn refuses_truncation(&self, from: Offset, leader: NodeId, is_clean: bool) -> bool {
        let errors = &mut self.lock().errors;
        if is_clean && !std::mem::replace(&mut errors.has_refused_truncation, true) {
            let cause = format!(
                "broker {leader} leads {}-{} without the acknowledged records from offset {from} on. A follower keeps them until it stops, and its log says how to save them",
                self.topic, self.index
            );
            self.report_loss("leader-lacks-records", &cause);
        }
        if errors.has_refused_truncation {
            errors.log(&format!(
                "{}-{}: its leader, broker {leader}, lacks the acknowledged records from offset {from} on, \
                 possibly because its files were changed manually. This replica keeps them until this \
                 broker stops: save its directory, and stop broker {leader} until this one leads ('When \
                 logs differ' in docs/internals/replication.md)",
                self.topic, self.index
            ));
        }
        errors.has_refused_truncation
    }

    /// Takes an intact replica offline as damaged, so that it is rebuilt.
    pub(crate) fn discard(&self, why: &str) {
        let mut inner = self.lock();
        if inner.log.is_ok() {
            tracing::warn!("{}-{}: {why}; rebuilding this replica from its leader", self.topic, self.index);
            inner.take_offline(why, Trouble::Damaged);
        }
    }

    /// Returns the reason why the log is offline, or `None` if it is online.
    pub(crate) fn offline(&self) -> Option<String> {
        self.lock().log.as_ref().err().map(|offline| offline.why.clone())
    }

    /// Checks that the active segment has not been removed or emptied, because writes to a removed file are
    /// lost. `path` is a buffer.
    pub(crate) fn check_active_segment(&self, disk: &E::Disk, path: &mut String) {
        let (open, bytes) = match self.lock().log.as_ref().map(Log::active_file) {
            Ok((own, open, bytes)) => {
                own.clone_into(path);
                (open, bytes)
            }
            Err(_) => return,
        };
        let has_hole = 0 < bytes && open.as_ref().is_some_and(File::begins_with_hole);
        let file = open.map_or_else(|| disk.open(path, OpenMode::Existing), Ok);
        if !has_hole && file.is_ok_and(|file| disk.holds(path, &file, bytes)) {
            return;
        }
        // Check again under the lock, because the log may have changed. The first check has warmed the cache.
        let mut inner = self.lock();
        let Ok(log) = &inner.log else { return };
        let (found, hole, last) = (log.is_in_place(), log.hole(), log.completed_end() + -1);
        let (what, e) = match found {
            Ok(true) => {
                if let Some(from) = hole.filter(|from| inner.errors.hole.replace(*from) != hole) {
                    inner.found_damaged(from, &io::Error::new(io::ErrorKind::InvalidData, "it was emptied"));
                }
                return;
            }
            Ok(false) => ("its last segment has been modified", io::ErrorKind::NotFound.into()),
            Err(e) => ("opening its last segment failed", e),
        };
        if !inner.has_lost_files(what, &e) && e.kind() == io::ErrorKind::NotFound {
            inner.record_corruption(last, what);
        }
    }

    /// Whether the log is offline.
    pub(crate) fn is_offline(&self) -> bool {
        self.lock().log.is_err()
    }

    /// Whether the replica is damaged, meaning that it could not be opened or read although the disk is not
    /// known to be failing.
    pub(crate) fn is_damaged(&self) -> bool {
        self.lock().log.as_ref().is_err_and(|offline| offline.trouble == Trouble::Damaged)
    }

    /// Returns the offline state if the disk failed, either while opening the log or later.
    pub(crate) fn failing(&self) -> Option<Offline> {
        self.lock().log.as_ref().err().filter(|offline| offline.trouble == Trouble::Failing).cloned()
    }

    /// Whether the partition was never created here. A directory with its name then belongs to another
    /// partition.
    pub(crate) fn is_uncreated(&self) -> bool {
        self.lock().log.as_ref().is_err_and(|offline| offline.is_uncreated)
    }

    /// Returns the offline state if the log could not be created or opened but a retry may succeed.
    pub(crate) fn unopened(&self) -> Option<Offline> {
        let inner = self.lock();
        let offline = inner.log.as_ref().err()?;
        let is_transient = matches!(offline.trouble, Trouble::Exhausted | Trouble::Full) || offline.may_open;
        (is_transient && offline.deferred.is_none()).then(|| offline.clone())
    }

    /// Records another failed attempt to open the log.
    ///
    /// If other brokers have the partition (`others`), the replica is abandoned after [`OPEN_RETRIES`]
    /// attempts. A broker leads no partitions while its disk counts as failing, and one bad sector would
    /// otherwise keep it in that state.
    pub(crate) fn still_unopened(&self, others: bool) {
        let mut inner = self.lock();
        let Err(offline) = &mut inner.log else { return };
        offline.tries += 1;
        if others && OPEN_RETRIES <= offline.tries {
            let (topic, index, why) = (&self.topic, self.index, &offline.why);
            tracing::error!(
                name: "rebuild-replica",
                "{topic}-{index}: {why}; rebuilding this replica from another broker"
            );
            (offline.trouble, offline.may_open) = (Trouble::Damaged, false);
            inner.errors.alerts.needs_repair.notify_one();
        }
    }

    /// Validates a slice that was read at `from`, and shortens it to exclude any corruption after the first
    /// batch. Call this without the lock, because it may block on the disk.
    ///
    /// # Errors
    /// The first batch is damaged, or a disk read fails.
    pub(super) fn checked(
        &self,
        from: Offset,
        found: Option<Slice<E::Disk>>,
        checksums: Checksums,
    ) -> Result<Option<Slice<E::Disk>>, ErrorCode> {
        let Some(mut slice) = found else { return Ok(None) };
        let verifies = self.read_checks.must_verify(checksums);
        if !verifies && checksums == Checksums::JustAppended {
            return Ok(Some(slice));
        }
        let check =
            |slice: &mut Slice<E::Disk>| if verifies { slice.verify(from) } else { slice.check(from) };
        if check(&mut slice).is_ok() {
            return Ok(Some(slice));
        }
        // The log may have been truncated meanwhile. Check the first batch again under the lock, where the
        // log cannot change.
        let mut inner = self.lock();
        let end = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?.completed_end();
        let Some(mut slice) = inner.read_to(end, from, 0, true)? else { return Ok(None) };
        match check(&mut slice) {
            Ok(()) => Ok(Some(slice)),
            Err(e) => Err(inner.found_damaged(from, &e)),
        }
    }

    /// Records a disk read error that occurred while sending a response. When the reader retries, it gets the
    /// records before the unreadable part.
    pub(crate) fn cannot_send(&self, e: &io::Error) {
        self.read_checks.read_failed();
        let mut inner = self.lock();
        let what = format!("{}: part of the requested data cannot be read: {e}", inner.dir());
        inner.errors.log(&what);
    }

    /// Verifies the batch at `from` after a follower has rejected it repeatedly, because it may be corrupt on
    /// this disk.
    pub(crate) fn check_refused(&self, from: Offset) {
        let mut inner = self.lock();
        let Ok(end) = inner.log.as_ref().map(Log::completed_end) else { return };
        if let Ok(Some(mut slice)) = inner.read_to(end, from, 0, true)
            && let Err(e) = slice.verify(from)
        {
            inner.found_damaged(from, &e);
        }
    }

    /// Verifies the checksum of a batch from an internal log, since there is no client that would do so.
    ///
    /// # Errors
    /// The batch is damaged.
    pub(super) fn check_own(&self, batch: &BatchView<'_>) -> Result<(), ErrorCode> {
        if batch.is_intact() {
            return Ok(());
        }
        let (from, damaged) = (batch.base_offset(), "the checksum of a batch is wrong");
        Err(self.lock().cannot_read(from, &io::Error::new(io::ErrorKind::InvalidData, damaged)))
    }

    /// Whether a part of the log is damaged, and no other broker has it.
    pub(crate) fn lacks_records(&self) -> bool {
        self.lock().lacks_records()
    }

    /// Whether a failed read is waiting to be retried.
    pub(crate) fn has_read_to_retry(&self) -> bool {
        let inner = self.lock();
        inner.log.is_ok() && inner.errors.failed_read.is_some()
    }

    /// Retries a failed read. After [`READ_RETRIES`] attempts, the failure is treated as permanent.
    pub(crate) fn retry_read(&self) {
        let mut inner = self.lock();
        let (Some((from, tries)), Ok(log)) = (inner.errors.failed_read, &inner.log) else { return };
        let end = log.completed_end();
        // Retention or truncation may have removed the offset meanwhile.
        let from = from.clamp(log.local_start(), end);
        let read = log
            .read(from, 0, true, end)
            .and_then(|slice| slice.map_or(Ok(()), |mut slice| slice.verify(from)));
        let Err(e) = read else {
            tracing::warn!("{}: offset {from}, which could not be read, can be read again", log.dir());
            (inner.errors.failed_read, inner.errors.lost) = (None, None);
            return;
        };
        inner.errors.failed_read = Some((from, tries + 1));
        inner.cannot_read(from, &e);
    }

    /// Starts to scrub the next segment that begins at or after `from`. A segment that cannot be opened now
    /// is left for the next scrub.
    pub(crate) fn scrub(&self, from: Offset) -> Option<Scrub<E::Disk>> {
        let mut inner = self.lock();
        let log = inner.log.as_ref().ok()?;
        let from = from.max(log.first_base());
        let is_missing = |e: &io::Error| e.kind() == io::ErrorKind::NotFound;
        log.scrub(from).unwrap_or_else(|e| {
            if is_missing(&e) {
                inner.cannot_read(from, &e);
            }
            None
        })
    }

    /// Handles an error that occurred while scrubbing a segment.
    pub(crate) fn scrub_failed(&self, scrub: &Scrub<E::Disk>, e: &io::Error) {
        let mut inner = self.lock();
        if !inner.log.as_ref().is_ok_and(|log| log.generation() == scrub.generation) {
            return;
        }
        if matches!(inner.role, Role::Quorum { .. }) {
            inner.record_corruption(
                scrub.next(),
                &format!("offset {} or a later one cannot be read: {e}", scrub.next()),
            );
        } else {
            inner.cannot_read(scrub.next(), e);
        }
    }
}

impl<E: Env> Inner<E> {
    pub(super) fn fail(&mut self, why: &str) {
        self.take_offline(why, Trouble::Failing);
    }

    /// Reports corruption in the segment that contains `from`.
    fn found_damaged(&mut self, from: Offset, e: &io::Error) -> ErrorCode {
        let file = self.log.as_ref().map_or_else(|_| String::new(), |log| log.file_of(from));
        self.cannot_read(from, &io::Error::new(e.kind(), format!("{file} is damaged: {e}")))
    }

    /// Whether a part of the log is damaged, and no other broker has it.
    pub(super) fn lacks_records(&self) -> bool {
        let lost = self.errors.lost;
        self.log.as_ref().is_ok_and(|log| lost.is_some_and(|lost| log.local_start() <= lost))
    }

    /// Rereads the offset that was considered lost and returns whether it is readable now. The disk failure
    /// may have been temporary.
    pub(super) fn has_found_records(&mut self) -> bool {
        let (Some(lost), Ok(log)) = (self.errors.lost, &self.log) else { return false };
        let found = log.read(lost, 0, true, log.completed_end());
        let is_sound = found.ok().flatten().is_some_and(|mut slice| slice.verify(lost).is_ok());
        if is_sound {
            tracing::warn!("{}: offset {lost}, which could not be read, can be read again", log.dir());
            self.errors.lost = None;
        }
        is_sound
    }

    /// Whether a write to the metadata log is waiting for disk space.
    pub(super) fn lacks_space(&self) -> bool {
        self.log.as_ref().is_ok_and(Log::is_out_of_space)
    }

    /// Takes the log offline after a failed write. A write that ran out of disk space may be partial, so the
    /// log is reopened and then ends after the last complete batch.
    pub(super) fn write_failed(&mut self, e: &io::Error) {
        self.fail_unretriable("writing", e);
    }

    /// Takes the log offline after an operation that may be half done and so cannot be retried. If the disk
    /// itself is healthy, the log is reopened later.
    fn fail_unretriable(&mut self, doing: &str, e: &io::Error) {
        let why = format!("{doing} failed: {e}");
        if self.has_lost_files(&why, e) {
            return;
        }
        match Trouble::of(e) {
            trouble @ (Trouble::Exhausted | Trouble::Full) if !matches!(self.role, Role::Quorum { .. }) => {
                tracing::error!(name: "replica-io", "{}: {why}; reopening the log", self.dir());
                if let (Trouble::Full, Ok(log)) = (trouble, &self.log) {
                    log.was_refused();
                }
                self.take_offline(&why, trouble);
                self.errors.alerts.needs_repair.notify_one();
            }
            _ => {
                tracing::error!(name: "replica-io", "{}: {why}; the partition is offline", self.dir());
                self.fail(&why);
            }
        }
    }

    /// Abandons the replica if its files are missing, and returns whether they are. This does not count as a
    /// disk failure.
    fn has_lost_files(&mut self, what: &str, e: &io::Error) -> bool {
        let is_lost = e.kind() == io::ErrorKind::NotFound && !matches!(self.role, Role::Quorum { .. });
        if is_lost && self.log.is_ok() {
            tracing::error!(
                name: "files-lost",
                "{}: {what}: the files of this log were removed or changed externally; this replica will \
                 be rebuilt if another broker has one",
                self.dir()
            );
            self.take_offline(what, Trouble::Damaged);
            self.errors.alerts.needs_repair.notify_one();
        }
        is_lost
    }

    pub(super) fn dir(&self) -> &str {
        self.log.as_ref().map_or("a log that is offline", |log| log.dir())
    }

    pub(super) fn take_offline(&mut self, why: &str, trouble: Trouble) {
        let Ok(log) = &self.log else { return };
        // A restart that fails may have removed the segments without advancing the log's own start.
        let log_start = self.truncation.restart_at().unwrap_or(log.log_start());
        // Reopening must use the offsets in the checkpoint files, because a full disk may have rejected newer
        // ones.
        let checkpointed = Checkpointed {
            recovery_point: log.recovery_point().min(self.checkpointed.recovery_point),
            log_start: log_start.min(self.checkpointed.log_start),
        };
        // This cannot fail: a log keeps these files open.
        self.offline_segments = OfflineSegments::of(log);
        ottla_core::planted!("journal/forgets-offline-logs", self.offline_segments = OfflineSegments::none(););
        self.log = Err(Offline::new(why, trouble, checkpointed));
        self.errors.alerts.note_offline();
        self.completion.interrupt();
        self.waiters.notify_all();
    }

    /// Converts the result of a timestamp lookup. A batch that cannot be decompressed is the producer's
    /// fault, not a storage error.
    pub(super) fn looked_up(
        &mut self,
        found: Result<Option<FoundRecord>, LookupError>,
    ) -> Result<Option<FoundRecord>, ErrorCode> {
        match found {
            Ok(found) => Ok(found),
            Err(LookupError::Disk(e)) => {
                let start = self.log.as_ref().map_or(Offset(0), |log| log.local_start());
                Err(self.cannot_read(start, &e))
            }
            Err(LookupError::Unreadable(_)) => Err(ErrorCode::UnknownServerError),
        }
    }

    /// Whether another broker has all committed records, and is the leader or can be elected.
    fn has_other_replica(&self) -> bool {
        match &self.role {
            Role::Leader(leader) => 1 < leader.in_sync().len(),
            Role::Follower(leader) => leader.is_some(),
            Role::Quorum { .. } => false,
        }
    }

    /// Schedules a retry of a failed read, unless one is pending. Returns whether any retries remain.
    fn schedule_read_retry(&mut self, from: Offset) -> bool {
        let (_, tries) = *self.errors.failed_read.get_or_insert_with(|| {
            self.errors.alerts.needs_repair.notify_one();
            (from, 0)
        });
        tries < READ_RETRIES
    }

    /// Handles a failed read at or after `from`, and returns the error code for the client.
    pub(super) fn cannot_read(&mut self, from: Offset, e: &io::Error) -> ErrorCode {
        let Ok(log) = &self.log else { return ErrorCode::KafkaStorageError };
        let why = format!("reading from offset {from} on failed: {e}");
        let what = format!("{}: {why}", log.dir());
        let is_quorum = matches!(self.role, Role::Quorum { .. });
        let next = log.after_first_segment(from);
        let trouble = Trouble::of(e);
        match trouble {
            Trouble::Exhausted | Trouble::Full => self.errors.log(&what),
            Trouble::Damaged if is_quorum && self.high_watermark <= from => {
                tracing::error!(name: "metadata-log", "{what}; the metadata log is offline");
                self.fail(&what);
            }
            // Readers of the metadata log retry by themselves.
            _ if is_quorum => {
                self.record_corruption(from, &why);
                return ErrorCode::KafkaStorageError;
            }
            Trouble::Failing | Trouble::Refused
                if self.errors.lost != Some(from) && self.schedule_read_retry(from) =>
            {
                self.errors.log(&format!("{what}; retrying"));
            }
            Trouble::Damaged | Trouble::Failing | Trouble::Refused if self.has_other_replica() => {
                tracing::error!(
                    name: "rebuild-replica",
                    "{what}; rebuilding this replica from another broker"
                );
                self.take_offline(&what, Trouble::Damaged);
                self.errors.alerts.needs_repair.notify_one();
            }
            Trouble::Damaged | Trouble::Failing | Trouble::Refused => {
                let mut remedy =
                    "no other broker has an in-sync replica: the readable records are still served. See \
                     docs/operations/repair.md to repair a damaged replica"
                        .to_owned();
                if let Some(next) = next {
                    remedy += &format!(
                        ". If no broker that is down has the records, `ottla topic trim` with --before \
                         {next} deletes everything up to the next readable offset"
                    );
                }
                if self.errors.lost.is_none() {
                    if trouble == Trouble::Damaged
                        && matches!(&self.role, Role::Leader(leader) if !leader.has_followers())
                    {
                        let cause = format!(
                            "the only replica of {} is corrupt at or after offset {from}, and its broker's log says how to skip that",
                            self.dir()
                        );
                        self.errors.alerts.note_loss("records-corrupt", self.dir(), &cause);
                    }
                    // Reset the rate limit, which the retries have used up, so that the message with the
                    // remedy is logged.
                    self.errors.count = 0;
                }
                (self.errors.failed_read, self.errors.lost) = (None, Some(from));
                self.errors.log(&format!("{what}; {remedy}"));
            }
        }
        // If the only replica has lost the records, report corruption so that the client does not retry
        // forever.
        let is_lost = match trouble {
            Trouble::Damaged => true,
            Trouble::Failing | Trouble::Refused => self.errors.lost == Some(from),
            Trouble::Exhausted | Trouble::Full => false,
        };
        if is_lost && self.log.is_ok() { ErrorCode::CorruptMessage } else { ErrorCode::KafkaStorageError }
    }

    /// Handles the result of an operation that changes files. It can be retried after a shortage of disk
    /// space or file descriptors. After any other failure the files cannot be trusted, and the partition goes
    /// offline.
    pub(super) fn disk_result<T>(&mut self, doing: &str, result: io::Result<T>) -> Result<T, ErrorCode> {
        result.map_err(|e| {
            let what = format!("{}: {doing} failed: {e}", self.dir());
            if self.has_lost_files(&format!("{doing} failed: {e}"), &e) {
                return ErrorCode::KafkaStorageError;
            }
            match Trouble::of(&e) {
                Trouble::Exhausted | Trouble::Full => self.errors.log(&what),
                Trouble::Damaged | Trouble::Failing | Trouble::Refused => {
                    tracing::error!(name: "replica-offline", "{what}; the partition is offline");
                    self.fail(&what);
                }
            }
            ErrorCode::KafkaStorageError
        })
    }

    /// Handles the result of a follower's truncation. Truncation also reads, so a failure may be temporary or
    /// confined to one sector.
    pub(super) fn truncation_result<T>(&mut self, result: io::Result<T>) -> Result<T, ErrorCode> {
        let doing = "truncating the log";
        let e = match result {
            Ok(done) => return Ok(done),
            Err(e) => e,
        };
        let why = format!("{doing} failed: {e}");
        match Trouble::of(&e) {
            Trouble::Damaged if self.has_other_replica() => {
                tracing::error!(
                    name: "rebuild-replica",
                    "{}: {why}; rebuilding this replica from another broker", self.dir()
                );
                self.take_offline(&why, Trouble::Damaged);
            }
            Trouble::Failing if self.has_other_replica() && e.kind() != io::ErrorKind::NotFound => {
                tracing::error!(name: "replica-io", "{}: {why}; reopening the log", self.dir());
                self.fail(&why);
                if let Err(offline) = &mut self.log {
                    offline.may_open = true;
                }
            }
            _ => return self.unretriable_result(doing, Err(e)),
        }
        self.errors.alerts.needs_repair.notify_one();
        Err(ErrorCode::KafkaStorageError)
    }

    /// Handles the result of an operation that cannot be retried, because a failure may leave it half done.
    pub(super) fn unretriable_result<T>(
        &mut self,
        doing: &str,
        result: io::Result<T>,
    ) -> Result<T, ErrorCode> {
        result.map_err(|e| {
            self.fail_unretriable(doing, &e);
            ErrorCode::KafkaStorageError
        })
    }
}
