//! The progress of one linked partition, in one leader epoch.
//!
//! Each attempt begins by fetching the partition's last batches again. New ones are appended only if those are unchanged, so
//! the log stays a prefix of the source's. A failure ends the attempt, and the next one repeats the comparison.

use std::{mem::take, sync::Arc, time::Duration};

use ottla_client::{
    ClientError,
    batches::{Fetched, Place},
    link::{KeyReport, SourceEpochs, State},
};
use ottla_core::{
    controller::{
        link_changes::ADOPTED,
        links::{LinkedTopic, Unverified},
    },
    env::Env,
    errors::ErrorCode,
    link::{Finding, Tail},
    planted,
    record::{
        BatchView,
        batch::batches,
        retain::{hides_marker, is_filler},
    },
    types::{LeaderEpoch, Mono, Offset, Uuid},
};
use ottla_net::messages::generated::describe_links::response::DescribedLinkPartition;

use super::{
    key_check::KeyCheck,
    lookups::{Asker, Lookup, Lookups, Reply},
    stop::Stop,
};
use crate::storage::partition::{
    Partition,
    linked::{LinkedOffsets, SourceBatches},
};
use crate::{remote::read::Reads, replication::fetcher::arrival_of};

/// A new leader's high watermark is briefly lower than the old one's. One that stays lower for this long has lost records.
const SHORT_MAX: Duration = Duration::from_secs(5);
/// A new leader of the source may begin earlier than the old one, until it has deleted the same records.
const EARLIER_START_MAX: Duration = Duration::from_secs(20);
/// A partition counts as stalled if its source has been silent for this long, or nothing was committed although it lags.
const QUIET_MAX: Duration = Duration::from_secs(10);
const NO_PROGRESS_MAX: Duration = Duration::from_secs(60);
/// How long the other partitions wait for a batch from the object store. The next attempt finds it in the cache.
const REMOTE_READ_MAX: Duration = Duration::from_millis(200);
/// How many batches are read back to find the tail, fillers included.
const READ_BACK_MAX: usize = 64;

/// Why an attempt has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Problem {
    pub(super) state: State,
    pub(super) why: String,
}

pub(super) fn stalled(why: impl Into<String>) -> Problem {
    Problem { state: State::Stalled, why: why.into() }
}

fn failed_here(code: ErrorCode) -> Problem {
    stalled(match code {
        ErrorCode::CorruptMessage => {
            "a batch of the source is corrupt: repair that replica of the source, or let another one lead"
                .into()
        }
        ErrorCode::OffsetOutOfRange => {
            "the source's offsets jump by more than a link can skip: use `ottla mirror`".into()
        }
        code => format!("this cluster cannot store it: {}", ClientError::Broker(code, String::new())),
    })
}

/// Whether the source's batches from the offset `next` on leave out any that may have been a marker.
fn may_hide_marker(mut next: Offset, source: &[u8]) -> bool {
    batches(source).any(|(_, batch)| {
        std::mem::replace(&mut next, batch.last_offset() + 1) < batch.base_offset() || hides_marker(&batch)
    })
}

/// What is known of the records that a partition had before its link was created.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Adoption {
    /// The source has yet to say whether it was promoted from a copy of them.
    Unknown,
    /// They may include records that the source never had.
    Unproven,
    /// The source had them all.
    Proven,
}

pub(super) struct PartitionCopy<E: Env> {
    pub(super) partition: Arc<Partition<E>>,
    epoch: LeaderEpoch,
    link: Arc<str>,
    source_id: Uuid,
    initial_end: Offset,
    /// An operator has accepted the loss of the records from this offset on.
    may_skip_at: Option<Offset>,
    /// The tail, and the log end offset that it belongs to.
    tail: Option<(Tail, Offset)>,
    /// The epochs, and whether they have changed since they were last passed on.
    source_epochs: SourceEpochs,
    has_new_epochs: bool,
    /// Why the last batch must be found in the source before more is copied. Otherwise one that compaction has changed passes.
    suspicion: Option<String>,
    /// Whether the metadata has a suspicion, or has been asked to store one.
    is_marked_suspect: bool,
    /// The stop that the metadata has, or has been asked to store.
    stop: Option<Stop>,
    adoption: Option<Adoption>,
    keys: KeyCheck,
    /// The lowest offset of the source's groups, once it has been looked up.
    consumed: Option<Option<Offset>>,
    asks_consumed: bool,
    /// What has yet to be asked for.
    lookups: Vec<Lookup>,
    /// It waits for its next attempt.
    pub(super) is_waiting: bool,
    /// This attempt has found the last batch unchanged in the source, or there is none.
    has_found_tail: bool,
    /// This attempt has found some records of the last batch, which compaction has changed.
    has_found_remnant: bool,
    /// This attempt has reached the end of the log without finding a difference.
    is_verified: bool,
    /// This attempt has jumped over records that the source has deleted.
    has_skipped: bool,
    /// The first offsets of the transactions that were open when this attempt began, and the one that is being looked up. See
    /// [`Self::check_open`].
    open: Vec<Offset>,
    checked_open: Option<Offset>,
    short_since: Option<Mono>,
    pub(super) problem: Option<Problem>,
    source_start: Offset,
    /// The source has taken back a deletion that this partition had followed.
    is_source_extended: bool,
    /// See [`LinkedTopic::own_start_max`].
    own_start_max: Offset,
    /// Since when the source has had records that were deleted here because it had deleted them.
    starts_earlier_since: Option<Mono>,
    /// -1 until the source has responded.
    source_end: Offset,
    /// An end offset of the source that is not committed here yet, and the times between which it was reported.
    goal: Option<(Offset, [Mono; 2])>,
    /// The source answers the next fetch after this time. Its response may take much longer to arrive.
    asked_after: Mono,
    /// When the source last had nothing that is missing here. It is unknown until that happens in this leader epoch.
    current_at: Option<Mono>,
    progress: (Offset, Mono),
    copied_bytes: u64,
    /// The bytes that were appended since everything was last committed.
    pub(super) uncommitted_bytes: usize,
}

impl<E: Env> PartitionCopy<E> {
    pub(super) fn new(
        link: Arc<str>,
        partition: Arc<Partition<E>>,
        epoch: LeaderEpoch,
        entry: &LinkedTopic,
        now: Mono,
    ) -> Self {
        PartitionCopy {
            epoch,
            link,
            source_id: entry.source_id(),
            may_skip_at: entry.resync(partition.index).map(|resync| resync.offset),
            initial_end: entry.initial_end(partition.index),
            tail: None,
            source_epochs: SourceEpochs::parse(entry.source_epochs(partition.index)),
            has_new_epochs: false,
            open: Vec::new(),
            checked_open: None,
            suspicion: entry.stopped(partition.index).map(str::to_owned),
            is_marked_suspect: entry.stopped(partition.index).is_some(),
            stop: entry.waiting(partition.index).and_then(Stop::parse),
            adoption: (entry.stopped(partition.index) == Some(ADOPTED)).then_some(Adoption::Unknown),
            keys: KeyCheck::new(entry.unverified(partition.index)),
            consumed: None,
            asks_consumed: false,
            lookups: Vec::new(),
            is_waiting: true,
            has_found_tail: false,
            has_found_remnant: false,
            is_verified: false,
            has_skipped: false,
            short_since: None,
            problem: None,
            source_start: Offset(0),
            is_source_extended: false,
            own_start_max: entry.own_start_max(partition.index),
            starts_earlier_since: None,
            source_end: Offset(-1),
            goal: None,
            asked_after: now,
            current_at: None,
            progress: (Offset(-1), now),
            copied_bytes: 0,
            uncommitted_bytes: 0,
            partition,
        }
    }

    pub(super) fn is_of(&self, partition: &Arc<Partition<E>>, epoch: LeaderEpoch) -> bool {
        self.epoch == epoch && Arc::ptr_eq(&self.partition, partition)
    }

    fn is_compacted(&self) -> bool {
        self.partition.config().is_some_and(|config| config.compact)
    }

    fn offsets(&self) -> Result<LinkedOffsets, Problem> {
        self.partition.link_target().offsets().map_err(failed_here)
    }

    /// Begins an attempt, and returns the offset to fetch.
    pub(super) async fn begin(&mut self, reads: &Arc<Reads<E>>, now: Mono) -> Result<Offset, Problem> {
        (self.is_waiting, self.asked_after) = (false, now);
        let LinkedOffsets { start, end, .. } = self.offsets()?;
        if start == end {
            self.keys.begin_empty(now);
        }
        self.prepare_adoption(start, end)?;
        self.has_new_epochs |= self.source_epochs.truncate(end.0);
        let tail = match self.tail.take().filter(|(_, of)| *of == end) {
            Some((tail, _)) => tail,
            None => self.read_tail(reads, start, end).await.map_err(failed_here)?,
        };
        let from = tail.first_offset().unwrap_or(end);
        planted!("link/trusts-the-source": from = end);
        (self.has_found_tail, self.has_found_remnant) = (from == end, false);
        (self.tail, self.is_verified, self.has_skipped) = (Some((tail, end)), false, false);
        (self.open, self.checked_open) = (self.partition.link_target().open_transactions(), None);
        Ok(from)
    }

    /// Finds out what is needed before the records that the partition had before its link can be judged.
    fn prepare_adoption(&mut self, start: Offset, end: Offset) -> Result<(), Problem> {
        match self.adoption {
            Some(_) if end == Offset(0) => Ok(()),
            Some(Adoption::Unknown) => Err(self.wait_for(Lookup::Origin, State::Starting)),
            // A tombstone that the source has removed since the switch leaves a gap, which is noticed.
            Some(Adoption::Proven) if start == Offset(0) => Ok(()),
            Some(adoption) if self.is_compacted() && self.keys.mark.is_none() => {
                let mark =
                    if adoption == Adoption::Proven { Unverified::CopyAgain } else { Unverified::Stop };
                Err(self.wait_for(Lookup::Mark(Some(mark)), State::Verifying))
            }
            _ => Ok(()),
        }
    }

    /// Ends the attempt until a reply comes.
    fn wait_for(&mut self, lookup: Lookup, state: State) -> Problem {
        self.lookups.push(lookup);
        if state == State::Verifying { self.verifying() } else { Problem { state, why: String::new() } }
    }

    fn verifying(&self) -> Problem {
        let next = self.keys.failure.as_ref().map_or_else(
            || "That is checked once it has caught up, and needs no action".into(),
            |why| format!("The keys cannot be compared now: {why}"),
        );
        let why = format!(
            "the source has compacted records that were not compared, so deleted keys may still exist here. {next}"
        );
        Problem { state: State::Verifying, why }
    }

    /// Notes that an attempt has failed.
    pub(super) fn interrupt(&mut self) {
        self.keys.interrupt();
    }

    /// Has a problem that waits for an operator stored, for the partition's next leader.
    pub(super) fn note_stop(&mut self, &Problem { state, ref why }: &Problem) {
        if let Ok(LinkedOffsets { end, .. }) = self.offsets()
            && self.stop.as_ref().is_none_or(|stop| (stop.state, stop.end) != (state, end))
        {
            let stop = self.stop.insert(Stop { state, end, why: why.clone() });
            self.lookups.push(Lookup::Stop(stop.to_string()));
        }
    }

    /// Has the keys compared, and the partition stopped if they differ. Brokers of 0.2.0 missed tombstones without a mark.
    pub(super) fn doubt_keys(&mut self) {
        if self.keys.mark.is_none() {
            self.lookups.push(Lookup::Mark(Some(Unverified::Stop)));
        }
    }

    /// Passes on what the partition needs now.
    pub(super) fn ask(&mut self, place: &Place, lookups: &Lookups<'_, E>) {
        if self.is_marked_suspect != self.suspicion.is_some() {
            self.is_marked_suspect = self.suspicion.is_some();
            self.lookups.push(Lookup::Suspicion(self.suspicion.clone()));
        }
        planted!("link/forgets-source-epochs", self.has_new_epochs = false);
        if take(&mut self.has_new_epochs) {
            self.lookups.push(Lookup::Epochs(self.source_epochs.to_string()));
        }
        if let Some(number) = self.suspicion.is_none().then(|| self.keys.begin(false)).flatten() {
            self.lookups.push(Lookup::Keys(number, self.keys.mark == Some(Unverified::CopyAgain)));
        }
        for lookup in take(&mut self.lookups) {
            let asker =
                Asker { partition: self.partition.clone(), epoch: self.epoch, source_id: self.source_id };
            lookups.ask(place, asker, lookup);
        }
    }

    fn ask_consumed(&mut self) {
        if !std::mem::replace(&mut self.asks_consumed, true) {
            self.lookups.push(Lookup::Consumed);
        }
    }

    /// Returns whether a paused partition should try again at once.
    pub(super) fn take_reply(&mut self, reply: Reply) -> Result<bool, Problem> {
        match reply {
            Reply::Marked(mark) => self.keys.mark = Some(mark),
            Reply::Origin(copied_end) if self.adoption == Some(Adoption::Unknown) => {
                let is_proven = copied_end == Some(self.offsets()?.end);
                self.adoption = Some(if is_proven { Adoption::Proven } else { Adoption::Unproven });
            }
            Reply::Origin(_) => return Ok(false),
            Reply::Consumed(offset) => {
                let is_news = self.consumed.replace(offset) != Some(offset);
                self.asks_consumed = false;
                if self.lacks_from().is_some() {
                    self.ask_consumed();
                }
                return Ok(is_news);
            }
            Reply::Keys(number, outcome) => {
                let is_complete = self.keys.end(number);
                self.keys.failure = outcome.as_ref().err().cloned();
                return outcome
                    .map_or(Ok(false), |report| self.judge_keys(&report, is_complete).map(|()| true));
            }
        }
        Ok(true)
    }

    fn judge_keys(&mut self, report: &KeyReport, is_complete: bool) -> Result<(), Problem> {
        let is_adopting = self.suspicion.as_deref() == Some(ADOPTED);
        let is_blind = is_adopting && report.equal == 0 && report.target.start < report.source.start;
        if let Some(why) = report.differences().or(is_blind.then(|| ADOPTED.into())) {
            self.keys.difference = Some(why.clone());
            return Err(self.diverged(why));
        }
        if is_adopting {
            self.adoption = Some(Adoption::Proven);
        } else if is_complete && self.suspicion.is_none() {
            self.keys.mark = None;
            self.lookups.push(Lookup::Mark(None));
        }
        Ok(())
    }

    /// Notices records that the source has attached again. A crash can lower its start too, but ends the attempt.
    fn note_source_start(&mut self, start: Offset) {
        if self.is_verified
            && start < self.source_start
            && let Ok(own) = self.offsets()
            && start < own.start
        {
            self.is_source_extended = true;
            let cause = format!(
                "{}-{}: {}",
                self.partition.topic,
                self.partition.index,
                self.lacks_attached(start, own.start)
            );
            self.partition.report_loss("link-incomplete", &cause);
        }
    }

    fn lacks_attached(&self, first: Offset, end: Offset) -> String {
        format!(
            "this cluster has deleted offsets {first} to {}, which the source has got back. Run `ottla link resync {}` to copy \
             the partition again",
            end + -1,
            self.link
        )
    }

    /// This partition's start, if the source has earlier records.
    fn lacks_from(&self) -> Option<Offset> {
        self.offsets()
            .ok()
            .map(|own| own.start)
            .filter(|start| self.is_verified && self.source_start < *start)
    }

    /// The problem of a partition that has deleted records before it followed, if a group of the source still needs them.
    fn incomplete(&self, now: Mono) -> Option<Problem> {
        let (start, link) = (self.lacks_from()?, &self.link);
        if self.is_source_extended
            || self.starts_earlier_since.is_some_and(|since| now.since(since) > EARLIER_START_MAX)
        {
            return Some(Problem {
                state: State::Incomplete,
                why: self.lacks_attached(self.source_start, start),
            });
        }
        let Some(consumed) = self.consumed else {
            return Some(Problem { state: State::Starting, why: String::new() });
        };
        let first = consumed.filter(|consumed| *consumed < start)?.max(self.source_start);
        let why = format!(
            "this cluster has deleted offsets {first} to {}, which a group of the source has yet to read. Let it read them, or \
             run `ottla link resync {link}` to copy the partition again",
            start + -1
        );
        Some(Problem { state: State::Incomplete, why })
    }

    async fn read_tail(&self, reads: &Arc<Reads<E>>, start: Offset, end: Offset) -> Result<Tail, ErrorCode> {
        let (mut tail, mut before) = (Tail::default(), end);
        for _ in 0..READ_BACK_MAX {
            if before <= start || tail.is_full() {
                break;
            }
            let bytes = reads.read_some(&self.partition, before + -1..end, 1, REMOTE_READ_MAX).await?;
            let batch = BatchView::new(&bytes).ok_or(ErrorCode::KafkaStorageError)?;
            tail.push_earlier(&batch);
            before = batch.base_offset();
        }
        Ok(tail)
    }

    fn check_topic(&self, id: Uuid) -> Result<(), Problem> {
        if [id, Uuid::ZERO].contains(&self.source_id) {
            return Ok(());
        }
        let (link, topic) = (&self.link, &self.partition.topic);
        let why = format!(
            "the source's topic was deleted and created again. To copy the new one, run `ottla topic delete {topic}` here; to keep the old records, `ottla link promote {link} --force --topics {topic}`"
        );
        Err(Problem { state: State::Recreated, why })
    }

    fn diverged(&mut self, why: String) -> Problem {
        let (link, topic) = (&self.link, &self.partition.topic);
        let problem = format!(
            "{why}. To delete the records here that the source lacks, run `ottla link resync {link}`; to keep them, `ottla link promote {link} --force --topics {topic}`"
        );
        self.suspicion = Some(why);
        // The mark also has a resync copy the partition again.
        if self.keys.mark != Some(Unverified::Stop) && (self.keys.mark.is_some() || self.is_compacted()) {
            self.lookups.push(Lookup::Mark(Some(Unverified::Stop)));
        }
        Problem { state: State::Diverged, why: problem }
    }

    /// The source ends before this log does.
    fn short(&mut self, end: Offset, now: Mono) -> Problem {
        let ends = format!("it ends at offset {}, and this copy at {end}", self.source_end);
        let is_brief = now.since(*self.short_since.get_or_insert(now)) < SHORT_MAX;
        match self.suspicion.clone() {
            None if is_brief => stalled(format!("the source is behind: {ends}")),
            Some(why) if is_brief && why != ADOPTED => self.diverged(why),
            _ => self.diverged(format!("the source has lost records: {ends}")),
        }
    }

    /// Handles a position outside the source's log, and returns the offset to fetch instead.
    pub(super) fn out_of_range(
        &mut self,
        topic_id: Uuid,
        start: Offset,
        source_end: Offset,
        now: Mono,
    ) -> Result<Offset, Problem> {
        self.check_topic(topic_id)?;
        self.source_end = source_end;
        let own = self.offsets()?;
        if source_end < own.end {
            return Err(self.short(own.end, now));
        }
        let is_empty = self.tail.as_ref().is_some_and(|(tail, _)| tail.is_empty());
        let is_proven = self.adoption == Some(Adoption::Proven);
        let is_new = start <= self.initial_end && (is_empty || is_proven);
        // No consumer that fails over misses such records. Kafka Streams deletes them from its repartition topics.
        let is_consumed = self.consumed.flatten().is_some_and(|offset| start <= offset);
        if own.end < start && !is_new && !is_consumed && self.may_skip_at != Some(own.end) {
            if self.suspicion.is_none() || is_proven {
                self.ask_consumed();
                if self.consumed.is_none() {
                    return Err(stalled(
                        "the source has deleted records that were not copied, and its groups are being read",
                    ));
                }
            }
            let why = format!(
                "the source has deleted offsets {} to {} before they were copied. To skip them and delete the earlier records here too, run `ottla link resync {}`; to keep those, promote the topic with --force",
                own.end,
                start + -1,
                self.link
            );
            return Err(Problem { state: State::Overtaken, why });
        }
        (self.has_skipped, self.checked_open) = (own.end < start, None);
        if own.end <= start {
            // All records here are about to be deleted.
            self.keys.begin_empty(now);
            self.has_found_tail = true;
        }
        self.open.retain(|first| start <= *first);
        let first = self.tail.as_ref().and_then(|(tail, _)| tail.first_offset()).unwrap_or(own.end);
        Ok(start.max(first))
    }

    /// Compares and appends what was fetched, and returns the offset to fetch next.
    pub(super) fn receive(&mut self, fetched: &Fetched, now: Mono) -> Result<Offset, Problem> {
        self.check_topic(fetched.topic_id)?;
        let (next, source_end) = (Offset(fetched.next_offset()), Offset(fetched.high_watermark));
        self.source_end = source_end;
        self.goal.take_if(|(goal, _)| source_end < *goal);
        self.goal.get_or_insert((source_end, [self.asked_after, now]));
        self.asked_after = now;
        if let Some(why) = self.keys.difference.clone() {
            return Err(self.diverged(why));
        }
        if let Some(first) = self.checked_open {
            return self.check_open(first, fetched);
        }
        let (end, new) = self.compare(fetched)?;
        if next < end || source_end < end {
            return if source_end <= next { Err(self.short(end, now)) } else { Ok(next) };
        }
        self.check_suspicion()?;
        self.check_markers(end, new)?;
        if !self.has_found_tail || fetched.has_gap(end.0.max(fetched.start)) {
            let lasts = self.partition.config().map_or(0, |config| config.delete_retention_ms.max(0) as u64);
            // If nothing is left of the last batch, the source may have lost it, and keys that it lacks may exist only here.
            let had_all =
                self.has_found_tail || self.has_found_remnant || self.adoption == Some(Adoption::Proven);
            let mark = if had_all { Unverified::CopyAgain } else { Unverified::Stop };
            let is_admitted = self.keys.admits_gap(now, Duration::from_millis(lasts));
            if !is_admitted || !had_all && self.keys.mark == Some(Unverified::CopyAgain) {
                return Err(self.wait_for(Lookup::Mark(Some(mark)), State::Verifying));
            }
            self.has_found_tail = true;
        }
        if !self.open.is_empty() && may_hide_marker(end, new) {
            let still_open = self.partition.link_target().open_transactions();
            self.open.retain(|first| still_open.contains(first));
            self.checked_open = self.open.last().copied();
            if let Some(first) = self.checked_open {
                return Ok(first);
            }
        }
        // An empty response may just have had no room for this partition, and its next batch may begin before `next`.
        if end < next && (!new.is_empty() || source_end <= next) {
            self.append(&SourceBatches {
                after: end,
                batches: new,
                arrival: fetched.arrived_ms.and_then(|at_ms| arrival_of(at_ms, &fetched.late_range)),
                end: next,
                follow_loss: self.has_skipped,
            })?;
        }
        // The last stable offset is never below the log start, so an empty source may still have an open transaction.
        let has_none_open = fetched.last_stable == source_end.0 && fetched.start < source_end.0;
        if let Some(first) =
            self.offsets()?.open_since.filter(|_| new.is_empty() && next == source_end && has_none_open)
        {
            return Err(self.lacks_marker(first));
        }
        self.note_source_start(Offset(fetched.start));
        (self.is_verified, self.suspicion, self.short_since, self.problem) = (true, None, None, None);
        (self.source_start, self.adoption) = (Offset(fetched.start), None);
        self.lookups.extend(self.stop.take().map(|_| Lookup::Stop(String::new())));
        let starts_earlier = self.lacks_from().is_some_and(|start| start > self.own_start_max);
        self.starts_earlier_since = starts_earlier.then(|| self.starts_earlier_since.unwrap_or(now));
        if self.lacks_from().is_some() {
            self.ask_consumed();
        } else {
            (self.consumed, self.is_source_extended) = (None, false);
        }
        Ok(next)
    }

    /// Stops a partition whose last batch had to be found in the source, and was not.
    fn check_suspicion(&mut self) -> Result<(), Problem> {
        let Some(why) = self.suspicion.clone() else { return Ok(()) };
        if why == ADOPTED {
            if self.adoption == Some(Adoption::Proven)
                || self.tail.as_ref().is_some_and(|(tail, _)| tail.is_empty())
            {
                return Ok(());
            }
            // Compaction may have changed the batch. Nothing is appended before the keys are known to be the source's.
            if self.keys.mark.is_some() {
                self.lookups.extend(self.keys.begin(true).map(|number| Lookup::Keys(number, false)));
                return Err(self.verifying());
            }
        }
        Err(self.diverged(why))
    }

    /// Stalls before a gap that can only be markers. Ottla 0.2.0 leaves out those that end a segment, if a fetch begins there.
    fn check_markers(&self, end: Offset, new: &[u8]) -> Result<(), Problem> {
        let gap = batches(new).next().map_or(0, |(_, batch)| batch.base_offset() - end);
        if gap <= 0
            || self.has_skipped
            || self.is_compacted()
            || (self.partition.link_target().open_transactions().len() as i64) < gap
        {
            return Ok(());
        }
        Err(stalled(format!(
            "the source has left out offset {end}, which may end a transaction. If it is Ottla 0.2.0, upgrade it; otherwise use `ottla mirror`"
        )))
    }

    fn lacks_marker(&mut self, first: Offset) -> Problem {
        self.diverged(format!("compaction in the source may have removed the marker of the transaction that is open here since offset {first}"))
    }

    /// Checks that the source still has the first batch of a transaction that is open here. Compaction removes a marker only
    /// after all records of its transaction. Without the marker, the producer's next one would decide about those records.
    fn check_open(&mut self, first: Offset, fetched: &Fetched) -> Result<Offset, Problem> {
        match batches(&fetched.records).next() {
            None => Ok(first),
            Some((_, batch)) if batch.base_offset() == first && 0 < batch.record_count() => {
                self.open.pop();
                self.checked_open = None;
                Ok(self.offsets()?.end)
            }
            Some(_) => Err(self.lacks_marker(first)),
        }
    }

    /// Compares the batches that this log has already. Returns its end, and the other batches.
    fn compare<'a>(&mut self, fetched: &'a Fetched) -> Result<(Offset, &'a [u8]), Problem> {
        let (tail, end) = self.tail.as_mut().expect("an attempt begins with a tail");
        let end = *end;
        for (at, batch) in batches(&fetched.records) {
            if end <= batch.base_offset() || is_filler(&batch) && end <= batch.last_offset() {
                return Ok((end, &fetched.records[at..]));
            }
            let finding = if is_filler(&batch) { Finding::Unknown } else { tail.compare(&batch) };
            if finding == Finding::Different || end <= batch.last_offset() {
                let (offset, source_end) = (batch.base_offset(), self.source_end);
                return Err(self.diverged(format!(
                    "the source has other records from offset {offset} or earlier: it ends at offset {source_end}, and this copy at {end}"
                )));
            }
            self.has_found_remnant |= 0 < batch.record_count() && batch.last_offset() + 1 == end;
            if finding == Finding::Same {
                (self.suspicion, self.has_found_tail) = (None, true);
                // The previous leader may have failed before it could store the epoch.
                self.has_new_epochs |= self.source_epochs.note(batch.leader_epoch().0, batch.base_offset().0);
            }
        }
        Ok((end, &[]))
    }

    fn append(&mut self, source: &SourceBatches<'_>) -> Result<(), Problem> {
        self.partition.link_target().append(self.epoch, source).map_err(failed_here)?;
        if take(&mut self.has_skipped) {
            let (link, Partition { topic, index, .. }) = (&self.link, &*self.partition);
            tracing::info!(
                "link {link}: the source no longer has offset {} of {topic}-{index}: continuing at its start",
                source.after
            );
        }
        let (tail, end) = self.tail.as_mut().expect("an attempt begins with a tail");
        let copied = batches(source.batches).map(|(_, batch)| batch).filter(|batch| !is_filler(batch));
        let note = |batch: &BatchView<'_>| {
            self.has_new_epochs |= self.source_epochs.note(batch.leader_epoch().0, batch.base_offset().0);
        };
        copied.inspect(note).last().inspect(|batch| tail.push_copied(batch));
        *end = source.end;
        self.copied_bytes += source.batches.len() as u64;
        self.uncommitted_bytes += source.batches.len();
        Ok(())
    }

    /// Takes note of what has been committed. Returns whether that is everything.
    pub(super) fn settle(&mut self, now: Mono) -> bool {
        let Ok(LinkedOffsets { high_watermark, end, .. }) = self.offsets() else { return true };
        if self.is_verified {
            self.partition.link_target().follow_source_start(self.source_start);
            if let Some((_, [asked_after, reported_at])) =
                self.goal.take_if(|(goal, _)| *goal <= high_watermark)
            {
                self.current_at = Some(reported_at);
                self.keys.catch_up(asked_after);
            }
        }
        if self.progress.0 != high_watermark || self.source_end <= high_watermark {
            self.progress = (high_watermark, now);
        }
        if high_watermark == end {
            self.uncommitted_bytes = 0;
        }
        high_watermark == end
    }

    /// Notes that the source has confirmed its end offset. It does not mention a partition that has not changed.
    pub(super) fn confirm(&mut self, heard_at: Option<Mono>) {
        if let Some(at) = heard_at.filter(|_| self.is_verified && self.source_end <= self.progress.0) {
            (self.current_at, self.progress.1) = (Some(at), at);
        }
    }

    pub(super) fn describe(&self, heard_at: Option<Mono>, now: Mono) -> DescribedLinkPartition {
        let offsets = self.offsets();
        let end = offsets.as_ref().map_or(self.progress.0.max(Offset(0)), |offsets| offsets.high_watermark);
        let silence = now.since(heard_at.unwrap_or(self.progress.1));
        let problem = offsets.as_ref().err().or(self.problem.as_ref()).cloned().or_else(|| {
            if QUIET_MAX < silence {
                return Some(stalled(format!("nothing has arrived from the source for {} s: check the network, the source and its quotas", silence.as_secs())));
            }
            (end < self.source_end && NO_PROGRESS_MAX < now.since(self.progress.1))
                .then(|| stalled("no record has been committed for a minute: check this cluster with `ottla cluster status`"))
        });
        // A new leader that cannot ask the source reports the stop that its predecessor found.
        let stop = self.stop.as_ref().filter(|stop| offsets.as_ref().is_ok_and(|own| own.end == stop.end));
        let problem = problem.map(|problem| match stop {
            Some(stop) if problem.state == State::Stalled => {
                Problem { state: stop.state, why: stop.why.clone() }
            }
            _ => problem,
        });
        let is_current =
            problem.is_none() && self.source_end <= end && (self.is_verified || 0 < self.copied_bytes);
        let problem =
            problem.or_else(|| self.incomplete(now)).or_else(|| self.keys.mark.map(|_| self.verifying()));
        let state = match &problem {
            Some(problem) => problem.state,
            None if self.is_verified || 0 < self.copied_bytes => State::Following,
            None => State::Starting,
        };
        DescribedLinkPartition {
            topic: self.partition.topic.as_str().into(),
            index: self.partition.index.0,
            leader_epoch: self.epoch.0,
            state: state as i8,
            problem: problem.map(|problem| format!("{:.1000}", problem.why).into()).unwrap_or_default(),
            end_offset: end.0,
            source_end_offset: self.source_end.0,
            lag_ms: if is_current {
                0
            } else {
                self.current_at.map_or(-1, |at| now.since(at).as_millis() as i64)
            },
            open_since: offsets.ok().and_then(|offsets| offsets.open_since).map_or(-1, |first| first.0),
            copied_bytes: self.copied_bytes as i64,
        }
    }
}
