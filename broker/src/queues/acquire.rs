//! A fetch's attempt to acquire records from one queue.

use std::{ops::Range, sync::Arc, time::Duration};

use ottla_core::share::{config::ShareGroupConfig, partition::FetchRules};
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    planted,
    share::{
        Refusal,
        limits::RANGES_MAX,
        partition::{
            AcknowledgeType, Acknowledgement, AcquireMode, Acquired, Contents, Fetch, LogBatch, Time,
        },
        sessions::{SessionId, SessionKey},
    },
    types::Offset,
};
use tokio::sync::Notify;

use super::{
    counters::GroupCounts,
    due::{DueCounts, DueTimes},
    queue::{Active, Queue},
    reader::{Bounds, Obstacle, Reader},
    refusals,
};
use crate::{remote::read::Records, storage::partition::ReadMode};

/// How often one attempt reads on behind batches that had nothing to deliver.
const ROUNDS_MAX: usize = 64;
/// How much is loaded into the page cache at a time.
const LOAD_BYTES: u64 = 2 << 20;
/// A read that waits for the object store is tried again after this long in any case.
const PENDING_MAX: Duration = Duration::from_secs(1);

/// How long a description searches for the next job.
const CATCH_UP_MAX: Duration = Duration::from_secs(1);
/// A queue that is at most this many offsets from the log's end may have nothing but markers left.
const MARKERS_MAX: i64 = 16;

/// What a fetch still wants.
#[derive(Clone, Copy)]
pub(crate) struct Demand<'a> {
    pub(crate) session: &'a SessionKey,
    pub(crate) session_id: SessionId,
    pub(crate) mode: AcquireMode,
    pub(crate) batch_size: i32,
    pub(crate) records_max: i32,
    pub(crate) bytes_max: u64,
    /// Whether the response has no records so far.
    pub(crate) is_first: bool,
    /// Whether the member confirms redeliveries.
    pub(crate) confirms: bool,
}

/// Acquired records, and batches that contain them.
pub(crate) struct Delivery<E: Env> {
    pub(crate) ranges: Vec<Acquired>,
    pub(crate) parts: Vec<Records<E>>,
    /// It is a record's last delivery, which no other record may join.
    pub(crate) is_last: bool,
}

impl<E: Env> Delivery<E> {
    pub(crate) fn records(&self) -> i64 {
        self.ranges.iter().map(|range| range.last - range.first + 1).sum()
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.parts.iter().map(Records::len).sum()
    }
}

/// The result of an attempt.
pub(crate) enum Attempt<E: Env> {
    Delivered(Delivery<E>),
    /// The fetch may wait.
    Nothing,
    /// Waiting would not help this fetch: its session is closed, or the next batch does not fit.
    Over,
}

enum Round<E: Env> {
    Done(Attempt<E>),
    /// The batches had nothing to deliver, and there may be more.
    Again,
    Cold(Offset),
    /// The read has begun to wait for the object store.
    Pending,
}

impl<E: Env> Queue<E> {
    /// Acquires records, without waiting for any.
    ///
    /// # Errors
    /// The queue has ended, or its log cannot be read.
    pub(crate) async fn acquire(self: &Arc<Self>, demand: Demand<'_>) -> Result<Attempt<E>, Refusal> {
        let mut loaded = None;
        for _ in 0..ROUNDS_MAX {
            let Some(waiters) = self.may_deliver()? else { break };
            let round = self.with(|active, now| self.round(active, now, &demand, waiters, loaded))?;
            loaded = if let Ok(Round::Cold(from)) = round { Some(from) } else { None };
            match round {
                Ok(Round::Done(attempt)) => return Ok(attempt),
                Ok(Round::Again) => self.context.common.env.yield_now().await,
                Ok(Round::Cold(from)) => Box::pin(self.log.load(from, LOAD_BYTES)).await,
                Ok(Round::Pending) => {
                    self.wake_when_loaded();
                    break;
                }
                Err(why) => {
                    if self.positions().is_err() {
                        self.end(why);
                    }
                    return Err(why);
                }
            }
        }
        Ok(Attempt::Nothing)
    }

    /// Lets the first waiting fetch look again once the object store has responded.
    fn wake_when_loaded(self: &Arc<Self>) {
        let queue = self.clone();
        self.context.common.env.spawn("load-for-queue", async move {
            until(queue.context.common.env.sleep(PENDING_MAX), queue.has_loaded.notified()).await;
            // A queue that has ended has woken its fetches.
            let _ = queue.with(|active, _| active.pending_read = None);
        });
    }

    /// Reads and acquires under the queue's lock, so that no two fetches read the same batches in vain.
    fn round(
        &self,
        active: &mut Active,
        now: Time,
        demand: &Demand<'_>,
        waiters: usize,
        loaded: Option<Offset>,
    ) -> Result<Round<E>, Refusal> {
        let positions = self.positions()?;
        active.fetched_at = now.mono;
        active.machine.advance_log_start(positions.log_start);
        let (end, seen) = (active.readable_end(&positions), active.machine.end());
        let Some(from) = self.next_read(active).filter(|from| *from < end) else {
            if seen < end && (RANGES_MAX <= active.machine.size() || !self.may_grow(active)) {
                self.context.warn(&format!(
                    "{self} delivers no new records, because too many records wait for their due time, a retry \
                     or a dead letter: use more partitions, or a topic of their own for delayed records"
                ));
            }
            return Ok(Round::Done(Attempt::Nothing));
        };
        // A session is removed before its records are released, and the release needs this queue's lock.
        let is_open = self.context.sessions().is_open(demand.session, demand.session_id);
        planted!("share/acquires-after-close": is_open = true);
        if !is_open {
            return Ok(Round::Done(Attempt::Over));
        }
        let config = active.machine.config().clone();
        let due_times = self.due_times(&config, now);
        let is_stable = config.is_read_committed;
        planted!("share/reads-past-last-stable": is_stable = is_stable && from < positions.last_stable);
        let bounds = Bounds {
            epoch: self.epoch,
            is_stable,
            end: if self.may_grow(active) { end } else { end.min(seen) },
            bytes_max: demand.bytes_max,
            allows_oversized: demand.is_first,
            expected_bytes: active.delivered_bytes,
            loaded,
            keys_from: active.machine.keys_needed_from(),
        };
        active.decoded.drop_below(active.machine.start());
        let mut reader = Reader::new(self, bounds, due_times, &mut active.decoded);
        reader.resume(active.read_ahead.take());
        let Demand { session, mut mode, batch_size, mut records_max, .. } = *demand;
        if let Some(share) = active.machine.fair_share(&session.member, waiters, end) {
            (mode, records_max) = (AcquireMode::RecordLimit, records_max.min(share));
        }
        let log_start = positions.log_start;
        let fetch = Fetch { member: &session.member, mode, records_max, batch_size, from, log_start };
        let mut rules = FetchRules::default();
        (rules.follows_records, rules.confirms) = (!demand.is_first, demand.confirms);
        let ranges = active.machine.acquire(now, &fetch, rules, &mut |offset| reader.batch_at(offset));
        if let Some(due_times) = &reader.due_times {
            self.report(&mut active.due_counts, &active.counts, due_times, seen..active.machine.end());
        }
        // librdkafka does not acknowledge markers that come without a record. Their locks would stop the queue.
        if !ranges.is_empty() && ranges.iter().all(|range| reader.are_markers(range.first, range.last)) {
            let types = &[AcknowledgeType::Gap as i8];
            let gaps: Vec<_> = ranges
                .iter()
                .map(|range| Acknowledgement { first: range.first, last: range.last, types })
                .collect();
            active.machine.acknowledge(now.mono, &session.member, &gaps, false, 0)?;
            return Ok(Round::Again);
        }
        if !ranges.is_empty() {
            let delivery = Delivery {
                parts: reader.parts(&ranges),
                is_last: ranges[0].delivery_count >= config.delivery_count_limit,
                ranges,
            };
            active.delivered_bytes = delivery.bytes();
            active.read_ahead = reader.take_ahead(delivery.ranges[delivery.ranges.len() - 1].last + 1);
            return Ok(Round::Done(Attempt::Delivered(delivery)));
        }
        match reader.obstacle {
            Some(Obstacle::Cold(from)) => Ok(Round::Cold(from)),
            Some(Obstacle::Pending) => {
                match active.pending_read.replace(active.machine.next_read().unwrap_or(from)) {
                    None => Ok(Round::Pending),
                    Some(_) => Ok(Round::Done(Attempt::Nothing)),
                }
            }
            // The records were deleted just now.
            Some(Obstacle::Failed(ErrorCode::OffsetOutOfRange)) => Ok(Round::Again),
            Some(Obstacle::Failed(code)) => Err(refusals::of_log(code)),
            None if active.machine.next_read() != Some(from) => Ok(Round::Again),
            None => Ok(Round::Done(Attempt::Over)),
        }
    }

    fn due_times<'a>(&self, config: &'a ShareGroupConfig, now: Time) -> Option<DueTimes<'a>> {
        let header = config.delay_header.as_deref()?;
        let expires = !self.is_retained(config);
        Some(DueTimes::new(
            header,
            now.wall,
            self.log.config().filter(|log| log.delete && expires).and_then(|log| log.retention_ms),
        ))
    }

    /// Follows the log without a fetch: counts deleted records, and passes markers and compacted and waiting records up to the next
    /// job. These would otherwise look like work. Returns where to go on, if it has not reached that job.
    pub(super) fn follow_log(&self) -> Result<Option<Offset>, Refusal> {
        if self.follows_link() {
            return Ok(None);
        }
        self.follow_log_start()?;
        let positions = self.positions()?;
        self.with(|active, now| {
            let (config, end, seen) =
                (active.machine.config().clone(), active.readable_end(&positions), active.machine.end());
            active.read_ahead = None;
            active.decoded.clear();
            let may_pass_many = config.delay_header.is_some()
                || config.is_ordered
                || config.is_read_committed
                || self.log.config().is_some_and(|log| log.compact);
            let from = self
                .next_read(active)
                .filter(|from| *from < end && (may_pass_many || end - *from <= MARKERS_MAX))?;
            let bounds = Bounds {
                epoch: self.epoch,
                is_stable: config.is_read_committed,
                end,
                bytes_max: u64::MAX,
                allows_oversized: true,
                expected_bytes: 0,
                loaded: None,
                keys_from: active.machine.keys_needed_from(),
            };
            let mut reader = Reader::new(self, bounds, self.due_times(&config, now), &mut active.decoded);
            let (member, mode, log_start) = (&self.key.group, AcquireMode::RecordLimit, positions.log_start);
            let fetch = Fetch { member, mode, records_max: 1, batch_size: 1, from, log_start };
            let rules = FetchRules { only_looks: true, ..FetchRules::default() };
            active.machine.acquire(now, &fetch, rules, &mut |offset| {
                let batch = reader.batch_at(offset)?;
                Some(if reader.are_markers(batch.first, batch.last) {
                    LogBatch { contents: Contents::Aborted, ..batch }
                } else {
                    batch
                })
            });
            if let Some(due_times) = &reader.due_times {
                self.report(&mut active.due_counts, &active.counts, due_times, seen..active.machine.end());
            }
            active
                .machine
                .next_read()
                .filter(|next| *next != from || matches!(reader.obstacle, Some(Obstacle::Cold(_))))
        })
    }

    /// Repeats [`Queue::follow_log`] until it is done, or for a limited time.
    pub(super) async fn catch_up_with_log(&self) -> Result<(), Refusal> {
        let env = &self.context.common.env;
        let (deadline, mut last) = (env.now() + CATCH_UP_MAX, None);
        while let Some(from) = self.follow_log()?
            && env.now() < deadline
            && last.replace(from) != Some(from)
        {
            Box::pin(self.log.load(from, LOAD_BYTES)).await;
            env.yield_now().await;
        }
        Ok(())
    }

    /// Counts and logs the unusable due times of the `new` records, which the queue has seen for the first time.
    fn report(&self, own: &mut DueCounts, group: &GroupCounts, due_times: &DueTimes<'_>, new: Range<Offset>) {
        let count = |offsets: &[Offset]| offsets.iter().filter(|offset| new.contains(*offset)).count() as u64;
        let (invalid, beyond_retention) = (count(&due_times.invalid), count(&due_times.beyond_retention));
        own.invalid += invalid;
        own.beyond_retention += beyond_retention;
        group.add_due_times(invalid, beyond_retention);
        if 0 < invalid {
            self.context.warn(&format!(
                "{self} has records whose delay header holds no time, and gives them dead letters: write \
                 milliseconds since 1970, or RFC 3339"
            ));
        }
        if 0 < beyond_retention {
            self.context.warn(&format!(
                "{self} has records that retention may delete before they are due: raise the topic's retention.ms"
            ));
        }
    }

    /// Returns how many bytes a fetch could read, up to `enough`. If that is less, `signal` is notified when the log grows.
    pub(crate) fn readable_bytes(&self, enough: u64, signal: &Arc<Notify>) -> u64 {
        let next = self.with(|active, _| (self.next_read(active), active.machine.config().is_read_committed));
        // Whatever else keeps the fetch from reading is found by its attempt to acquire.
        let Ok((Some(from), is_stable)) = next else { return enough };
        self.log.wait_for_data(signal);
        if self.log.is_cold(from, enough) {
            return enough;
        }
        match self.log.read(from, enough, true, ReadMode { is_stable, needs_record: false }) {
            Ok(read) => read.slice.map_or(0, |slice| if slice.has_more() { enough } else { slice.len }),
            Err(_) => enough,
        }
    }
}
