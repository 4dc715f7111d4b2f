//! The progress of one linked partition, in one leader epoch.
//!
//! Each attempt begins by fetching the partition's last batches again. New ones are appended only if those are unchanged, so
//! the log stays a prefix of the source's. A failure ends the attempt, and the next one repeats the comparison.

use std::{sync::Arc, time::Duration};

use ottla_client::{ClientError, batches::Fetched, link::State};
use ottla_core::{
    controller::{link_changes::ADOPTED, links::LinkedTopic},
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

use crate::storage::partition::{
    Partition,
    linked::{LinkedOffsets, SourceBatches},
};

/// A new leader's high watermark is briefly lower than the old one's. One that stays lower for this long has lost records.
const SHORT_MAX: Duration = Duration::from_secs(5);
/// A partition counts as stalled if its source has been silent for this long, or nothing was committed although it lags.
const QUIET_MAX: Duration = Duration::from_secs(10);
const NO_PROGRESS_MAX: Duration = Duration::from_secs(60);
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

pub(super) struct PartitionCopy<E: Env> {
    pub(super) partition: Arc<Partition<E>>,
    pub(super) epoch: LeaderEpoch,
    link: Arc<str>,
    source_id: Uuid,
    initial_end: Offset,
    /// An operator has accepted the loss of the records from this offset on.
    may_skip_at: Option<Offset>,
    /// The tail, and the log end offset that it belongs to.
    tail: Option<(Tail, Offset)>,
    /// Why the last batch must be found in the source before more is copied. Otherwise one that compaction has changed passes.
    pub(super) suspicion: Option<String>,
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
    /// -1 until the source has responded.
    source_end: Offset,
    /// An end offset of the source that is not committed here yet, and when it was reported.
    goal: Option<(Offset, Mono)>,
    /// When the source last had nothing that is missing here.
    current_at: Mono,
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
            open: Vec::new(),
            checked_open: None,
            suspicion: entry.stopped(partition.index).map(str::to_owned),
            is_verified: false,
            has_skipped: false,
            short_since: None,
            problem: None,
            source_start: Offset(0),
            source_end: Offset(-1),
            goal: None,
            current_at: now,
            progress: (Offset(-1), now),
            copied_bytes: 0,
            uncommitted_bytes: 0,
            partition,
        }
    }

    fn offsets(&self) -> Result<LinkedOffsets, Problem> {
        self.partition.linked_offsets().map_err(failed_here)
    }

    /// Begins an attempt, and returns the offset to fetch.
    pub(super) fn begin(&mut self) -> Result<Offset, Problem> {
        let LinkedOffsets { start, end, .. } = self.offsets()?;
        let tail = match self.tail.take().filter(|(_, of)| *of == end) {
            Some((tail, _)) => tail,
            None => self.read_tail(start, end).map_err(failed_here)?,
        };
        let from = tail.first_offset().unwrap_or(end);
        planted!("link/trusts-the-source": from = end);
        (self.tail, self.is_verified, self.has_skipped) = (Some((tail, end)), false, false);
        (self.open, self.checked_open) = (self.partition.open_transactions(), None);
        Ok(from)
    }

    fn read_tail(&self, start: Offset, end: Offset) -> Result<Tail, ErrorCode> {
        let (mut tail, mut before) = (Tail::default(), end);
        for _ in 0..READ_BACK_MAX {
            if before <= start || tail.is_full() {
                break;
            }
            self.partition.read_some(before + -1, end, 1, |bytes| {
                let batch = BatchView::new(bytes).expect("the batch is whole");
                tail.push_earlier(&batch);
                before = batch.base_offset();
            })?;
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
        Problem { state: State::Diverged, why: problem }
    }

    /// The source ends before this log does.
    fn short(&mut self, end: Offset, now: Mono) -> Problem {
        let ends = format!("it ends at offset {}, and this copy at {end}", self.source_end);
        if now.since(*self.short_since.get_or_insert(now)) < SHORT_MAX && self.suspicion.is_none() {
            return stalled(format!("the source is behind: {ends}"));
        }
        self.diverged(format!("the source has lost records: {ends}"))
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
        let is_new = start <= self.initial_end && self.tail.as_ref().is_some_and(|(tail, _)| tail.is_empty());
        if own.end < start && !is_new && self.may_skip_at != Some(own.end) {
            let why = format!(
                "the source has deleted offsets {} to {} before they were copied. To skip them and delete the earlier records here too, run `ottla link resync {}`; to keep those, promote the topic with --force",
                own.end,
                start + -1,
                self.link
            );
            return Err(Problem { state: State::Overtaken, why });
        }
        (self.has_skipped, self.checked_open) = (own.end < start, None);
        self.open.retain(|first| start <= *first);
        let first = self.tail.as_ref().and_then(|(tail, _)| tail.first_offset()).unwrap_or(own.end);
        Ok(start.max(first))
    }

    /// Compares and appends what was fetched, and returns the offset to fetch next.
    pub(super) fn receive(&mut self, fetched: &Fetched, now: Mono) -> Result<Offset, Problem> {
        self.check_topic(fetched.topic_id)?;
        let (next, source_end) = (Offset(fetched.next_offset()), Offset(fetched.high_watermark));
        self.source_end = source_end;
        self.goal.get_or_insert((source_end, now));
        if let Some(first) = self.checked_open {
            return self.check_open(first, fetched);
        }
        let (end, new) = self.compare(fetched)?;
        if next < end || source_end < end {
            return if source_end <= next { Err(self.short(end, now)) } else { Ok(next) };
        }
        let is_empty = self.tail.as_ref().is_some_and(|(tail, _)| tail.is_empty());
        if let Some(why) = self.suspicion.clone().filter(|why| !(is_empty && why == ADOPTED)) {
            return Err(self.diverged(why));
        }
        if !self.open.is_empty() && may_hide_marker(end, new) {
            let still_open = self.partition.open_transactions();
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
                end: next,
                follow_loss: self.has_skipped,
            })?;
        }
        if let Some(first) = self
            .offsets()?
            .open_since
            .filter(|_| new.is_empty() && next == source_end && fetched.last_stable == source_end.0)
        {
            return Err(self.lacks_marker(first));
        }
        (self.is_verified, self.suspicion, self.short_since, self.problem) = (true, None, None, None);
        self.source_start = Offset(fetched.start);
        Ok(next)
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
            if finding == Finding::Same {
                self.suspicion = None;
            }
        }
        Ok((end, &[]))
    }

    fn append(&mut self, source: &SourceBatches<'_>) -> Result<(), Problem> {
        self.partition.append_linked(self.epoch, source).map_err(failed_here)?;
        if std::mem::take(&mut self.has_skipped) {
            let (link, Partition { topic, index, .. }) = (&self.link, &*self.partition);
            tracing::info!(
                "link {link}: the source no longer has offset {} of {topic}-{index}: continuing at its start",
                source.after
            );
        }
        let (tail, end) = self.tail.as_mut().expect("an attempt begins with a tail");
        batches(source.batches)
            .filter(|(_, batch)| !is_filler(batch))
            .last()
            .inspect(|(_, batch)| tail.push_copied(batch));
        *end = source.end;
        self.copied_bytes += source.batches.len() as u64;
        self.uncommitted_bytes += source.batches.len();
        Ok(())
    }

    /// Takes note of what has been committed. Returns whether that is everything.
    pub(super) fn settle(&mut self, now: Mono) -> bool {
        let Ok(LinkedOffsets { high_watermark, end, .. }) = self.offsets() else { return true };
        if self.is_verified {
            self.partition.follow_source_start(self.source_start);
            if let Some((_, reported_at)) = self.goal.take_if(|(goal, _)| *goal <= high_watermark) {
                self.current_at = reported_at;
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
            (self.current_at, self.progress.1) = (at, at);
        }
    }

    pub(super) fn describe(&self, heard_at: Option<Mono>, now: Mono) -> DescribedLinkPartition {
        let offsets = self.offsets();
        let end = offsets.as_ref().map_or(self.progress.0.max(Offset(0)), |offsets| offsets.high_watermark);
        let silence = now.since(heard_at.unwrap_or(self.progress.1));
        let problem = offsets.as_ref().err().or(self.problem.as_ref()).cloned().or_else(|| {
            if QUIET_MAX < silence {
                return Some(stalled(format!("nothing has arrived from the source for {} s: check the network and the source", silence.as_secs())));
            }
            (end < self.source_end && NO_PROGRESS_MAX < now.since(self.progress.1))
                .then(|| stalled("no record has been committed for a minute: check this cluster with `ottla cluster status`"))
        });
        let state = match &problem {
            Some(problem) => problem.state,
            None if self.is_verified || 0 < self.copied_bytes => State::Following,
            None => State::Starting,
        };
        let is_current = state == State::Following && self.source_end <= end;
        DescribedLinkPartition {
            topic: self.partition.topic.as_str().into(),
            index: self.partition.index.0,
            leader_epoch: self.epoch.0,
            state: state as i8,
            problem: problem.map(|problem| format!("{:.1000}", problem.why).into()).unwrap_or_default(),
            end_offset: end.0,
            source_end_offset: self.source_end.0,
            lag_ms: if is_current { 0 } else { now.since(self.current_at).as_millis() as i64 },
            open_since: offsets.ok().and_then(|offsets| offsets.open_since).map_or(-1, |first| first.0),
            copied_bytes: self.copied_bytes as i64,
        }
    }
}
