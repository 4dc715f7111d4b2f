//! The copy of one partition: where it stands, and whether the source still has what was read.

use std::time::Duration;

use ottla_base::{
    record::{
        BatchView,
        batch::batches,
        retain::{delete_horizon, is_filler},
    },
    types::Mono,
};
use ottla_client::{Uuid, batches::Fetched};

use super::rebatch::{Obstacle, Prepared, rebatch};
use crate::{
    config::FlowConfig,
    flow::Topic,
    formats::{OffsetSync, Position, may_be_same},
};

/// Why a partition cannot go on from its position without skipping or repeating records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Loss {
    Recreated,
    /// The source starts at this offset.
    Overtaken(i64),
    /// The source ends at this offset, or has other records below the position.
    Truncated(i64),
    /// The source has another batch than was read, in the same leader epoch.
    Replaced,
    /// The last batch that was read is compacted away, so the source has to say where its leader epoch ends.
    Unconfirmed(i32),
}

impl Loss {
    pub(super) fn describe(self, next: i64) -> String {
        match self {
            Loss::Recreated => "the source's topic was deleted and created again. To copy the new one alone, delete the copy. To append its records to the copy".into(),
            Loss::Replaced => format!(
                "the source has lost records that were copied, and has others below offset {next}, as after a restore. To copy it afresh, delete the copy. To append all its records to the copy"
            ),
            Loss::Unconfirmed(_) => "the source may have lost records that were copied. To go on".into(),
            Loss::Overtaken(start) => format!("the source has deleted offsets {next} to {} before they were copied. To skip them", start - 1),
            Loss::Truncated(end) if next <= end => format!(
                "the source has lost records that were copied, and has others below offset {next}. To go on with the records that it has instead"
            ),
            Loss::Truncated(end) => format!(
                "the source has lost records that were copied: it ends at offset {end}, and the copy has reached {next}. To go on with the records that it has instead"
            ),
        }
    }
}

/// The checksum of a batch that compaction has not rewritten.
fn original_crc(batch: &BatchView<'_>) -> Option<u32> {
    let is_whole = i64::from(batch.record_count()) == i64::from(batch.last_offset_delta()) + 1;
    (is_whole && delete_horizon(batch).is_none()).then(|| batch.crc())
}

pub(super) struct Partition {
    pub(super) topic: Topic,
    pub(super) position: Position,
    /// The source was never asked for it, so the partition begins wherever the source starts.
    pub(super) is_new: bool,
    /// An open transaction of the source keeps its later records from being read.
    pub(super) is_blocked: bool,
    /// The source's high watermark.
    pub(super) source_end: Option<i64>,
    /// An end offset that has not been reached yet, and the times between which it was reported.
    goal: Option<(i64, [Mono; 2])>,
    /// The source answers the next fetch after this time. Its response may take much longer to arrive.
    asked_after: Mono,
    /// When it last had all that the source had, or when it began here.
    current_at: Mono,
    /// It has caught up since it began here. Until then, its lag in time is only a lower bound.
    pub(super) was_current: bool,
    /// The offset of the copy's next record, unless another producer writes to it or a transaction is aborted.
    pub(super) copy_end: Option<i64>,
    /// The source offset of the last offset sync.
    synced: Option<i64>,
    /// When the copy was empty or had all that the source had, if it has gone on without a failure since.
    pub(super) complete_at: Option<Mono>,
    /// It has reached an end offset of the source since it last passed a gap.
    pub(super) has_caught_up: bool,
    /// What the comparison of its keys has found, if an operator has to decide.
    pub(super) stale_keys: Option<String>,
    /// Why the last comparison has failed, and when.
    pub(super) failed_check: Option<(String, Mono)>,
}

impl Partition {
    /// The position is given the id of the copy.
    pub(super) fn new(topic: Topic, stored: Option<Position>, copy_id: Uuid, now: Mono) -> Partition {
        let mut position = stored.unwrap_or_default();
        position.lineage.target_id = copy_id;
        Partition {
            topic,
            position,
            complete_at: None,
            has_caught_up: false,
            stale_keys: None,
            failed_check: None,
            is_new: stored.is_none(),
            is_blocked: false,
            source_end: None,
            goal: None,
            asked_after: now,
            current_at: now,
            was_current: false,
            copy_end: None,
            synced: None,
        }
    }

    /// Where a fetch begins after any interruption: at the last batch that was read, so that its leader epoch can be checked.
    pub(super) fn first_offset(&self) -> i64 {
        self.position.next - i64::from(self.position.epoch.is_some() && 0 < self.position.next)
    }

    fn check_topic(&self, id: Uuid) -> Result<(), Loss> {
        if may_be_same(id, self.position.lineage.source_id) { Ok(()) } else { Err(Loss::Recreated) }
    }

    /// Handles a position outside the source's log, and returns the offset to fetch instead.
    pub(super) fn out_of_range(&mut self, topic_id: Uuid, start: i64, end: i64) -> Result<i64, Loss> {
        self.check_topic(topic_id)?;
        self.source_end = Some(end);
        if self.is_new {
            self.position.next = start;
        }
        match self.position.next {
            next if next < start => Err(Loss::Overtaken(start)),
            next if end < next => Err(Loss::Truncated(end)),
            next => Ok(next),
        }
    }

    /// Prepares the new records of a response, and moves the position past them.
    pub(super) fn receive(
        &mut self,
        fetched: &Fetched,
        config: &FlowConfig,
        now: Mono,
    ) -> Result<(Vec<Prepared>, Option<Obstacle>), Loss> {
        self.check_topic(fetched.topic_id)?;
        let Position { next, epoch, .. } = self.position;
        let again = batches(&fetched.records)
            .next()
            .filter(|(_, batch)| batch.base_offset().0 < next && !is_filler(batch));
        if fetched.high_watermark < next
            || epoch.zip(again).is_some_and(|(epoch, (_, batch))| epoch != batch.leader_epoch().0)
        {
            return Err(Loss::Truncated(fetched.high_watermark));
        }
        let crcs = self
            .position
            .batch_crc
            .filter(|_| epoch.is_some())
            .zip(again.and_then(|(_, batch)| original_crc(&batch)));
        if crcs.is_some_and(|(read, present)| read != present) {
            return Err(Loss::Replaced);
        }
        let first_epoch = batches(&fetched.records).next().map(|(_, batch)| batch.leader_epoch().0);
        if let Some(epoch) = epoch.filter(|epoch| {
            fetched.offset < next && again.is_none() && first_epoch.is_some_and(|first| first != *epoch)
        }) {
            return Err(Loss::Unconfirmed(epoch));
        }
        if self.is_new && !self.position.has_extras {
            self.complete_at = Some(self.asked_after);
        }
        if fetched.has_gap(next) {
            self.pass_gap(now);
        }
        let (prepared, obstacle) = rebatch(
            &fetched.visible().collect::<Vec<_>>(),
            next,
            self.topic.batch_max_bytes,
            config.offset_lag_max,
        );
        let reached = match obstacle {
            Some(Obstacle::TooLarge(offset, _) | Obstacle::Unreadable(offset)) => offset,
            None => next.max(fetched.next_offset()),
        };
        if next < reached {
            let last = batches(&fetched.records)
                .find(|(_, batch)| (batch.base_offset().0..=batch.last_offset().0).contains(&(reached - 1)));
            let epoch = last.map(|(_, batch)| batch.leader_epoch().0);
            let batch_crc = last.and_then(|(_, batch)| original_crc(&batch));
            self.position = Position { next: reached, epoch, batch_crc, ..self.position };
        }
        (self.position.lineage.source_id, self.is_new) = (fetched.topic_id, false);
        let end = fetched.high_watermark;
        self.is_blocked = config.read_committed && fetched.last_stable <= reached && reached < end;
        if self.source_end.replace(end).is_some_and(|known| known <= next) {
            (self.current_at, self.was_current) = (now, true);
        }
        self.goal.take_if(|(goal, _)| end < *goal);
        self.goal.get_or_insert((end, [self.asked_after, now]));
        self.asked_after = now;
        if let Some((_, [asked_after, reported_at])) = self.goal.take_if(|(goal, _)| *goal <= reached) {
            (self.current_at, self.has_caught_up, self.complete_at) = (reported_at, true, Some(asked_after));
            self.was_current = true;
        }
        Ok((prepared, obstacle))
    }

    /// Notes that compaction has removed records before they were copied. A reader that begins with nothing or everything, and
    /// takes less time than tombstones last, still sees those of all its keys.
    fn pass_gap(&mut self, now: Mono) {
        let lasts = self.topic.tombstones_last.unwrap_or(Duration::MAX);
        let is_harmless = self.complete_at.is_some_and(|began| now.since(began) < lasts / 2);
        ottla_base::planted!("mirror/misses-tombstones": is_harmless = true);
        if !is_harmless {
            (self.position.is_unverified, self.has_caught_up) = (true, false);
        }
    }

    /// What the status says about its keys, if they may be wrong.
    pub(super) fn key_problem(&self) -> Option<String> {
        if !self.position.is_unverified {
            return None;
        }
        let next = self.failed_check.as_ref().map_or_else(
            || "That is checked once it has caught up, and needs no action".into(),
            |(why, _)| format!("The keys cannot be compared now: {why}"),
        );
        let waiting = || {
            format!(
                "the source has compacted records that were not copied, so deleted keys may still exist in the copy. {next}"
            )
        };
        Some(self.stale_keys.clone().unwrap_or_else(waiting))
    }

    /// Notes where a batch was written, and returns the offset syncs that are due.
    pub(super) fn written(&mut self, batch: &Prepared, base: i64, lag_max: i64) -> Vec<OffsetSync> {
        let last = OffsetSync { source: batch.last, target: base + i64::from(batch.count) - 1 };
        self.copy_end = Some(last.target + 1);
        let first = self.position.last.replace(last).is_none().then_some((batch.first, 0));
        let inner = first
            .iter()
            .chain(&batch.marks)
            .map(|(source, index)| OffsetSync { source: *source, target: base + index });
        let is_due = self.synced.is_none_or(|synced| lag_max <= last.source - synced);
        inner.chain(is_due.then(|| self.unsynced()).flatten()).collect()
    }

    /// The sync for the last record, unless it has been returned before.
    pub(super) fn unsynced(&mut self) -> Option<OffsetSync> {
        self.position.last.filter(|last| self.synced.replace(last.source) != Some(last.source))
    }

    /// The lag in records and time. `heard_at` is when the source last responded.
    pub(super) fn lag(&mut self, heard_at: Option<Mono>, now: Mono) -> (i64, Duration) {
        let records = self.source_end.map(|end| (end - self.position.next).max(0));
        match heard_at.filter(|_| records == Some(0)) {
            Some(heard_at) => {
                (self.current_at, self.was_current) = (heard_at, true);
                (0, Duration::ZERO)
            }
            None => (records.unwrap_or(0), now.since(self.current_at)),
        }
    }
}
