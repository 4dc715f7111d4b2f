//! The copy of one partition: where it stands, and whether the source still has what was read.

use std::time::Duration;

use ottla_base::{
    record::{batch::batches, retain::is_filler},
    types::Mono,
};
use ottla_client::{Uuid, batches::Fetched};

use super::rebatch::{Obstacle, Prepared, rebatch};
use crate::{
    config::FlowConfig,
    flow::Topic,
    formats::{OffsetSync, Position},
};

/// Why a partition cannot go on from its position without skipping or repeating records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Loss {
    Recreated,
    /// The source starts at this offset.
    Overtaken(i64),
    /// The source ends at this offset, or has other records below the position.
    Truncated(i64),
}

impl Loss {
    pub(super) fn describe(self, next: i64) -> String {
        match self {
            Loss::Recreated => "the source's topic was deleted and created again. To append the new one's records to the copy".into(),
            Loss::Overtaken(start) => format!("the source has deleted offsets {next} to {} before they were copied. To skip them", start - 1),
            Loss::Truncated(end) => format!(
                "the source has lost records that were copied: it ends at offset {end}, and the copy has reached {next}. To go on with the records that it has instead"
            ),
        }
    }
}

pub(super) struct Partition {
    pub(super) topic: Topic,
    pub(super) position: Position,
    /// The source was never asked for it, so the partition begins wherever the source starts.
    pub(super) is_new: bool,
    /// An open transaction of the source keeps its later records from being read.
    pub(super) is_blocked: bool,
    /// The source's high watermark.
    source_end: Option<i64>,
    /// An end offset that has not been reached yet, and when it was reported.
    goal: Option<(i64, Mono)>,
    current_at: Mono,
    /// The source offset of the last offset sync.
    synced: Option<i64>,
}

impl Partition {
    pub(super) fn new(topic: Topic, stored: Option<Position>, now: Mono) -> Partition {
        Partition {
            topic,
            position: stored.unwrap_or_default(),
            is_new: stored.is_none(),
            is_blocked: false,
            source_end: None,
            goal: None,
            current_at: now,
            synced: None,
        }
    }

    /// Where a fetch begins after any interruption: at the last batch that was read, so that its leader epoch can be checked.
    pub(super) fn first_offset(&self) -> i64 {
        self.position.next - i64::from(self.position.epoch.is_some() && 0 < self.position.next)
    }

    fn check_topic(&self, id: Uuid) -> Result<(), Loss> {
        if [id, Uuid::ZERO].contains(&self.position.topic_id) { Ok(()) } else { Err(Loss::Recreated) }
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
            self.position = Position { next: reached, epoch, ..self.position };
        }
        (self.position.topic_id, self.is_new) = (fetched.topic_id, false);
        let end = fetched.high_watermark;
        self.is_blocked = config.read_committed && fetched.last_stable <= reached && reached < end;
        if self.source_end.replace(end).is_some_and(|known| known <= next) {
            self.current_at = now;
        }
        self.goal.get_or_insert((end, now));
        self.goal
            .take_if(|(goal, _)| *goal <= reached)
            .inspect(|(_, reported_at)| self.current_at = *reported_at);
        Ok((prepared, obstacle))
    }

    /// Notes where a batch was written, and returns the offset syncs that are due.
    pub(super) fn written(&mut self, batch: &Prepared, base: i64, lag_max: i64) -> Vec<OffsetSync> {
        let last = OffsetSync { source: batch.last, target: base + i64::from(batch.count) - 1 };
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
                self.current_at = heard_at;
                (0, Duration::ZERO)
            }
            None => (records.unwrap_or(0), now.since(self.current_at)),
        }
    }
}
