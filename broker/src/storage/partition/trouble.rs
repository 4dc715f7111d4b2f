//! How a partition handles trouble: whether its log can be used, and who is told.
//!
//! A read that gives what cannot be concerns one copy. Where others have the records this copy goes offline as *damaged*:
//! the controller lets another replica lead, and the copy is fetched again. The only copy stays, and its reader is told.
//! A read that fails is tried again for some seconds first: a disk behind a network fails for a moment, and then for all
//! copies at once. A write that fails concerns the disk: the partition goes offline as *failing*, and the broker leads
//! nothing until it is started again. Where somebody has removed the files of one log, only that copy is gone. A full disk, or
//! a lack of descriptors, is not a verdict on either: a log that could not be made, opened or written for that reason is opened
//! once it can be.

use std::{
    io,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use ottla_core::{
    env::{Env, disk::Trouble},
    errors::ErrorCode,
    log::{
        Log,
        lookup::{FoundRecord, LookupError, Slice},
        scrub::Scrub,
    },
    record::BatchView,
    types::{NodeId, Offset},
};
use tokio::sync::Notify;

use super::{Inner, Partition, replication::Role};

/// The troubles that a partition has met and is still online with.
pub(super) struct Troubles {
    /// Told when a copy is to be looked after while it is served.
    damaged: Arc<Notify>,
    /// How often it was logged, or would have been.
    count: u32,
    /// Where a read has failed that is tried again, and how often it was.
    unread: Option<(Offset, u32)>,
    /// An offset that the disk cannot read, however often it is tried, and no other broker has.
    lost: Option<Offset>,
    /// The last offset of the metadata log that could not be read.
    pub(super) flaw: Option<Offset>,
    /// The segment that was last found emptied.
    hole: Option<Offset>,
    /// A leader lacked acknowledged records that this copy has.
    has_rescued: bool,
}

impl Troubles {
    pub(super) fn new(damaged: Arc<Notify>) -> Troubles {
        Troubles { damaged, count: 0, unread: None, lost: None, flaw: None, hole: None, has_rescued: false }
    }

    /// Logs the first, the second, the fourth, the eighth and so on: a client may ask again and again.
    pub(super) fn log(&mut self, what: &str) {
        self.count = self.count.saturating_add(1);
        if self.count.is_power_of_two() {
            tracing::error!(times = self.count, "{what}");
        }
    }
}

/// The pause before a read that has failed is tried again.
pub(crate) const READ_PAUSE: Duration = Duration::from_secs(1);
/// After how many reads one has its first checksum checked. A reader that meets a wrong one asks for the same batch again and again,
/// and is helped before the next scrub.
const SUMS_EVERY: u32 = 50;
/// How often a read that failed is tried again before the copy is given up.
const READS_AGAIN: u32 = 5;
/// How often opening a log is tried again before the copy is given up: a disk behind a network may take a moment.
const OPENS_AGAIN: u32 = 10;
/// How many reads look at every byte after one could not be sent: they read twice.
const CAREFUL_READS: u32 = 1_000;

/// A partition whose log cannot be used; its checkpoints keep what they said of it.
#[derive(Clone, Debug)]
pub(crate) struct Offline {
    /// The failure, in words.
    pub(crate) why: String,
    /// The last recovery point.
    pub(crate) recovery_point: Offset,
    /// The last log start.
    pub(crate) log_start: Offset,
    /// Why the log cannot be used: a disk that fails will fail others, and where something was missing the log is opened
    /// again.
    pub(crate) trouble: Trouble,
    /// The partition was never made here: a directory of its name is another's.
    pub(crate) is_unmade: bool,
    /// The disk failed when the log was made, opened or cut, and not since: that is tried again.
    pub(crate) may_open: bool,
    /// How often it was.
    pub(crate) tries: u32,
    /// File permissions keep the log from being opened. The disk itself may be sound.
    pub(crate) is_forbidden: bool,
    /// The advice to an operator, if no other broker has the partition.
    pub(crate) way_out: &'static str,
}

/// The lines of a log in the directory's checkpoints.
#[derive(Clone, Copy, Default)]
pub(crate) struct Checkpointed {
    pub(crate) recovery_point: Offset,
    pub(crate) log_start: Offset,
}

impl Offline {
    /// A log that was in use.
    pub(crate) fn new(why: impl Into<String>, trouble: Trouble, known: Checkpointed) -> Offline {
        let Checkpointed { recovery_point, log_start } = known;
        Offline {
            why: why.into(),
            recovery_point,
            log_start,
            trouble,
            is_unmade: false,
            may_open: false,
            tries: 0,
            is_forbidden: false,
            way_out: "",
        }
    }

    /// Whether file permissions have refused all tries to open the log.
    pub(crate) fn stays_forbidden(&self) -> bool {
        self.is_forbidden && OPENS_AGAIN <= self.tries
    }

    /// A log that could not be opened.
    pub(crate) fn unopened(why: impl Into<String>, trouble: Trouble, known: Checkpointed) -> Offline {
        Offline { may_open: trouble == Trouble::Failing, ..Offline::new(why, trouble, known) }
    }
}

impl<E: Env> Partition<E> {
    /// Takes the partition offline: its disk failed.
    pub(crate) fn fail(&self, why: &str) {
        self.lock().fail(why);
    }

    /// Takes the partition out of use: it was deleted, has moved, or is fetched again. Clients are to look for its leader.
    pub(crate) fn leave(&self, why: &str) {
        let mut inner = self.lock();
        inner.role = Role::Follower(None);
        inner.fail(why);
    }

    /// Whether this copy keeps the acknowledged records from `from` on, which its leader lacks. It does after an election
    /// that `is_clean`, and from then on: once others have caught up with that leader, this may be the last copy.
    pub(crate) fn rescues(&self, from: Offset, leader: NodeId, is_clean: bool) -> bool {
        let troubles = &mut self.lock().troubles;
        troubles.has_rescued |= is_clean;
        if troubles.has_rescued {
            troubles.log(&format!(
                "{}-{}: its leader, broker {leader}, lacks the acknowledged records from offset {from} on, as after a change of \
                 its files by hand. This copy keeps them until this broker stops: save its directory, and stop broker {leader} \
                 until this one leads ('When logs differ' in docs/internals/replication.md)",
                self.topic, self.index
            ));
        }
        troubles.has_rescued
    }

    /// Why the log is offline, if it is.
    pub(crate) fn offline(&self) -> Option<String> {
        self.lock().log.as_ref().err().map(|offline| offline.why.clone())
    }

    /// Looks whether the file is in its place that records are appended to: what is written to a removed one is lost.
    pub(crate) fn check_place(&self) {
        let mut inner = self.lock();
        let Ok(log) = &inner.log else { return };
        let (found, hole, last) = (log.is_in_place(), log.hole(), log.completed_end() + -1);
        let (what, e) = match found {
            Ok(true) => {
                if let Some(from) = hole.filter(|from| inner.troubles.hole.replace(*from) != hole) {
                    inner.found_damaged(from, &io::Error::new(io::ErrorKind::InvalidData, "it was emptied"));
                }
                return;
            }
            Ok(false) => ("its last segment is not as it was written", io::ErrorKind::NotFound.into()),
            Err(e) => ("opening its last segment failed", e),
        };
        if !inner.has_lost_files(what, &e) && e.kind() == io::ErrorKind::NotFound {
            inner.note_flaw(last, what);
        }
    }

    /// Whether the log is offline.
    pub(crate) fn is_offline(&self) -> bool {
        self.lock().log.is_err()
    }

    /// Whether the copy is damaged: it could not be opened or read, and the disk is not known to fail.
    pub(crate) fn is_damaged(&self) -> bool {
        self.lock().log.as_ref().is_err_and(|offline| offline.trouble == Trouble::Damaged)
    }

    /// The state of a log whose disk has failed, when it was opened or since.
    pub(crate) fn failing(&self) -> Option<Offline> {
        self.lock().log.as_ref().err().filter(|offline| offline.trouble == Trouble::Failing).cloned()
    }

    /// Whether the partition was never made here, so that a directory of its name is another's.
    pub(crate) fn is_unmade(&self) -> bool {
        self.lock().log.as_ref().is_err_and(|offline| offline.is_unmade)
    }

    /// The state of a log that could not be made or opened, and may be soon.
    pub(crate) fn unopened(&self) -> Option<Offline> {
        let inner = self.lock();
        let offline = inner.log.as_ref().err()?;
        let is_for_now = matches!(offline.trouble, Trouble::Exhausted | Trouble::Full) || offline.may_open;
        is_for_now.then(|| offline.clone())
    }

    /// Notes that the log could not be opened once more. A copy that `others` have is given up after some tries: while its disk
    /// counts as failing, this broker leads nothing, and one bad sector would keep it so.
    pub(crate) fn still_unopened(&self, others: bool) {
        let mut inner = self.lock();
        let Err(offline) = &mut inner.log else { return };
        offline.tries += 1;
        if others && OPENS_AGAIN <= offline.tries {
            let (topic, index, why) = (&self.topic, self.index, &offline.why);
            tracing::error!(
                "{topic}-{index}: {why}; this copy is given up, and fetched again from another broker"
            );
            (offline.trouble, offline.may_open) = (Trouble::Damaged, false);
            inner.troubles.damaged.notify_one();
        }
    }

    /// Looks whether what was found for a reader from `from` lies there undamaged; what is damaged behind the first batch is
    /// left out. Called without the lock, as the disk may have to be waited for.
    ///
    /// # Errors
    /// The first batch is damaged, or the disk cannot read.
    pub(super) fn checked(
        &self,
        from: Offset,
        found: Option<Slice<E::Disk>>,
    ) -> Result<Option<Slice<E::Disk>>, ErrorCode> {
        let Some(mut slice) = found else { return Ok(None) };
        let is_sample = (self.reads.fetch_add(1, Ordering::Relaxed) + 1).is_multiple_of(SUMS_EVERY);
        let is_careful = self
            .careful
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1))
            .is_ok();
        let check = |slice: &mut Slice<E::Disk>| {
            slice.check(from)?;
            if is_careful {
                slice.check_readable()?;
            }
            if is_sample { slice.check_first_sum() } else { Ok(()) }
        };
        if check(&mut slice).is_ok() {
            return Ok(Some(slice));
        }
        // The log may have been cut meanwhile. Under the lock it stays as it is, so one batch is looked at again.
        let mut inner = self.lock();
        let end = inner.log.as_ref().map_err(|_| ErrorCode::KafkaStorageError)?.completed_end();
        let Some(mut slice) = inner.read_to(end, from, 0, true)? else { return Ok(None) };
        match check(&mut slice) {
            Ok(()) => Ok(Some(slice)),
            Err(e) => Err(inner.found_damaged(from, &e)),
        }
    }

    /// Notes that the disk could not read a part of what a reader was sent. A reader that asks again gets what lies before it.
    pub(crate) fn cannot_send(&self, e: &io::Error) {
        self.careful.store(CAREFUL_READS, Ordering::Relaxed);
        let mut inner = self.lock();
        let what = format!("{}: a part of what a reader asked for cannot be read: {e}", inner.dir());
        inner.troubles.log(&what);
    }

    /// Looks at the batch at `from`, which a follower has refused again and again: its checksum may be wrong here.
    pub(crate) fn check_refused(&self, from: Offset) {
        let mut inner = self.lock();
        let Ok(end) = inner.log.as_ref().map(Log::completed_end) else { return };
        if let Ok(Some(mut slice)) = inner.read_to(end, from, 0, true)
            && let Err(e) = slice.check(from).and_then(|()| slice.check_first_sum())
        {
            inner.found_damaged(from, &e);
        }
    }

    /// Checks a batch of a log of our own: nobody else looks at its checksum.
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

    /// Whether a read has failed that is to be tried again.
    pub(crate) fn is_unread(&self) -> bool {
        let inner = self.lock();
        inner.log.is_ok() && inner.troubles.unread.is_some()
    }

    /// Tries a read again that has failed; after some such tries the copy is given up.
    pub(crate) fn read_again(&self) {
        let mut inner = self.lock();
        let (Some((from, tries)), Ok(log)) = (inner.troubles.unread, &inner.log) else { return };
        let end = log.completed_end();
        // Retention or a cut may have removed what was read.
        let from = from.clamp(log.log_start(), end);
        let read = log.read(from, 0, true, end).and_then(|slice| {
            slice.map_or(Ok(()), |mut slice| slice.check(from).and_then(|()| slice.check_readable()))
        });
        let Err(e) = read else {
            tracing::warn!("{}: offset {from}, which could not be read, can be read again", log.dir());
            (inner.troubles.unread, inner.troubles.lost) = (None, None);
            return;
        };
        inner.troubles.unread = Some((from, tries + 1));
        inner.cannot_read(from, &e);
    }

    /// Begins to read a segment through that begins at `from` or later. What cannot be opened now is read the next time.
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

    /// Notes that a segment could not be read through.
    pub(crate) fn scrub_failed(&self, scrub: &Scrub<E::Disk>, e: &io::Error) {
        let mut inner = self.lock();
        if !inner.log.as_ref().is_ok_and(|log| log.generation() == scrub.generation) {
            return;
        }
        if matches!(inner.role, Role::Quorum { .. }) {
            inner.note_flaw(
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

    /// Reports damage in the file at `from`.
    fn found_damaged(&mut self, from: Offset, e: &io::Error) -> ErrorCode {
        let file = self.log.as_ref().map_or_else(|_| String::new(), |log| log.file_of(from));
        self.cannot_read(from, &io::Error::new(e.kind(), format!("{file} is damaged: {e}")))
    }

    /// Whether a part of the log is damaged, and no other broker has it.
    pub(super) fn lacks_records(&self) -> bool {
        let lost = self.troubles.lost;
        self.log.as_ref().is_ok_and(|log| lost.is_some_and(|lost| log.log_start() <= lost))
    }

    /// Reads again what no other broker had: the disk may have failed for a while alone.
    pub(super) fn has_found_records(&mut self) -> bool {
        let (Some(lost), Ok(log)) = (self.troubles.lost, &self.log) else { return false };
        let found = log.read(lost, 0, true, log.completed_end());
        let is_sound = found
            .ok()
            .flatten()
            .is_some_and(|mut slice| slice.check(lost).and_then(|()| slice.check_first_sum()).is_ok());
        if is_sound {
            tracing::warn!("{}: offset {lost}, which could not be read, can be read again", log.dir());
            self.troubles.lost = None;
        }
        is_sound
    }

    /// Whether a write of the metadata log had no room, and is to be made again.
    pub(super) fn lacks_room(&self) -> bool {
        self.log.as_ref().is_ok_and(Log::lacks_room)
    }

    /// Takes the log offline after a write that failed. One that had no room is half done at most: the log is opened again,
    /// and ends where what was written ends.
    pub(super) fn write_failed(&mut self, e: &io::Error) {
        self.give_up_half_done("writing", e);
    }

    /// Gives the log up after a step that cannot be tried again, as it may be half done. Where the disk itself is sound, the log
    /// is opened again.
    fn give_up_half_done(&mut self, doing: &str, e: &io::Error) {
        let why = format!("{doing} failed: {e}");
        if self.has_lost_files(&why, e) {
            return;
        }
        match Trouble::of(e) {
            trouble @ (Trouble::Exhausted | Trouble::Full) if !matches!(self.role, Role::Quorum { .. }) => {
                tracing::error!("{}: {why}; it is opened again", self.dir());
                if let (Trouble::Full, Ok(log)) = (trouble, &self.log) {
                    log.was_refused();
                }
                self.take_offline(&why, trouble);
                self.troubles.damaged.notify_one();
            }
            _ => {
                tracing::error!("{}: {why}; the partition is offline", self.dir());
                self.fail(&why);
            }
        }
    }

    /// Gives the copy up if its files are gone; says whether that is so. The disk itself is sound.
    fn has_lost_files(&mut self, what: &str, e: &io::Error) -> bool {
        let is_lost = e.kind() == io::ErrorKind::NotFound && !matches!(self.role, Role::Quorum { .. });
        if is_lost && self.log.is_ok() {
            tracing::error!(
                "{}: {what}: somebody has removed or changed the files of this log; this copy is given up, and fetched again if another broker \
                 has one",
                self.dir()
            );
            self.take_offline(what, Trouble::Damaged);
            self.troubles.damaged.notify_one();
        }
        is_lost
    }

    pub(super) fn dir(&self) -> &str {
        self.log.as_ref().map_or("a log that is offline", |log| log.dir())
    }

    fn take_offline(&mut self, why: &str, trouble: Trouble) {
        let Ok(log) = &self.log else { return };
        // The log is opened again by what the directory's checkpoints say: a full disk may not have taken the last ones.
        let kept = Checkpointed {
            recovery_point: log.recovery_point().min(self.kept_recovery_point),
            log_start: log.log_start().min(self.kept_start),
        };
        self.log = Err(Offline::new(why, trouble, kept));
        self.waiters.tell_all();
    }

    /// Returns the result of a lookup by time. A batch that cannot be decompressed is its producer's mistake.
    pub(super) fn looked_up(
        &mut self,
        found: Result<Option<FoundRecord>, LookupError>,
    ) -> Result<Option<FoundRecord>, ErrorCode> {
        match found {
            Ok(found) => Ok(found),
            Err(LookupError::Disk(e)) => {
                let start = self.log.as_ref().map_or(Offset(0), |log| log.log_start());
                Err(self.cannot_read(start, &e))
            }
            Err(LookupError::Unreadable(why)) => {
                tracing::warn!("a timestamp cannot be looked up: {why}");
                Err(ErrorCode::UnknownServerError)
            }
        }
    }

    /// Whether another broker has what is committed, and leads or can be elected.
    fn has_other_copy(&self) -> bool {
        match &self.role {
            Role::Leader(leader) => 1 < leader.in_sync().len(),
            Role::Follower(leader) => leader.is_some(),
            Role::Quorum { .. } => false,
        }
    }

    /// Notes that a read has failed, unless it was tried again often enough; says whether it is to be tried again.
    fn is_read_again(&mut self, from: Offset) -> bool {
        let (_, tries) = *self.troubles.unread.get_or_insert_with(|| {
            self.troubles.damaged.notify_one();
            (from, 0)
        });
        tries < READS_AGAIN
    }

    /// Judges a read at or behind `from` that has failed, and says what its client is told.
    pub(super) fn cannot_read(&mut self, from: Offset, e: &io::Error) -> ErrorCode {
        let Ok(log) = &self.log else { return ErrorCode::KafkaStorageError };
        let why = format!("reading from offset {from} on failed: {e}");
        let what = format!("{}: {why}", log.dir());
        let is_quorum = matches!(self.role, Role::Quorum { .. });
        let next = log.behind_first_segment(from);
        let trouble = Trouble::of(e);
        match trouble {
            Trouble::Exhausted | Trouble::Full => self.troubles.log(&what),
            Trouble::Damaged if is_quorum && self.high_watermark <= from => {
                tracing::error!("{what}; the metadata log is offline");
                self.fail(&what);
            }
            // The readers of the metadata log ask again.
            _ if is_quorum => {
                self.note_flaw(from, &why);
                return ErrorCode::KafkaStorageError;
            }
            Trouble::Failing | Trouble::Refused
                if self.troubles.lost != Some(from) && self.is_read_again(from) =>
            {
                self.troubles.log(&format!("{what}; it is tried again"));
            }
            Trouble::Damaged | Trouble::Failing | Trouble::Refused if self.has_other_copy() => {
                tracing::error!("{what}; this copy is given up, and fetched again from another broker");
                self.take_offline(&what, Trouble::Damaged);
                self.troubles.damaged.notify_one();
            }
            Trouble::Damaged | Trouble::Failing | Trouble::Refused => {
                let mut way_out =
                    "no other broker has a copy in sync: what can be read is served. docs/operations/repair.md tells \
                                   what to do with a damaged copy"
                        .to_owned();
                if let Some(next) = next {
                    way_out += &format!(
                        ". If no broker that is down has the records, `ottla topic trim` with --before {next} goes on behind them"
                    );
                }
                (self.troubles.unread, self.troubles.lost) = (None, Some(from));
                self.troubles.log(&format!("{what}; {way_out}"));
            }
        }
        // The one that has the only copy must not have its client ask for ever.
        let is_lost = match trouble {
            Trouble::Damaged => true,
            Trouble::Failing | Trouble::Refused => self.troubles.lost == Some(from),
            Trouble::Exhausted | Trouble::Full => false,
        };
        if is_lost && self.log.is_ok() { ErrorCode::CorruptMessage } else { ErrorCode::KafkaStorageError }
    }

    /// Judges a step that changes files. One that had too little room or too few descriptors can be tried again; after any
    /// other failure the files cannot be trusted, and the partition goes offline.
    pub(super) fn disk_result<T>(&mut self, doing: &str, result: io::Result<T>) -> Result<T, ErrorCode> {
        result.map_err(|e| {
            let what = format!("{}: {doing} failed: {e}", self.dir());
            if self.has_lost_files(&format!("{doing} failed: {e}"), &e) {
                return ErrorCode::KafkaStorageError;
            }
            match Trouble::of(&e) {
                Trouble::Exhausted | Trouble::Full => self.troubles.log(&what),
                Trouble::Damaged | Trouble::Failing | Trouble::Refused => {
                    tracing::error!("{what}; the partition is offline");
                    self.fail(&what);
                }
            }
            ErrorCode::KafkaStorageError
        })
    }

    /// Judges a follower's cut. A cut reads, too, and a disk may fail that for a moment or in one place.
    pub(super) fn cut_result<T>(&mut self, result: io::Result<T>) -> Result<T, ErrorCode> {
        let doing = "cutting the log";
        let e = match result {
            Ok(done) => return Ok(done),
            Err(e) => e,
        };
        let why = format!("{doing} failed: {e}");
        match Trouble::of(&e) {
            Trouble::Damaged if self.has_other_copy() => {
                tracing::error!(
                    "{}: {why}; this copy is given up, and fetched again from another broker",
                    self.dir()
                );
                self.take_offline(&why, Trouble::Damaged);
            }
            Trouble::Failing if self.has_other_copy() && e.kind() != io::ErrorKind::NotFound => {
                tracing::error!("{}: {why}; it is opened again", self.dir());
                self.fail(&why);
                if let Err(offline) = &mut self.log {
                    offline.may_open = true;
                }
            }
            _ => return self.whole_result(doing, Err(e)),
        }
        self.troubles.damaged.notify_one();
        Err(ErrorCode::KafkaStorageError)
    }

    /// Judges a step that cannot be tried again, as it may be half done.
    pub(super) fn whole_result<T>(&mut self, doing: &str, result: io::Result<T>) -> Result<T, ErrorCode> {
        result.map_err(|e| {
            self.give_up_half_done(doing, &e);
            ErrorCode::KafkaStorageError
        })
    }
}
