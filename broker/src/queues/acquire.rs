//! A fetch's attempt to acquire records from one queue.

use std::{sync::Arc, time::Duration};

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
    due::DueTimes,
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
}

/// Acquired records, and the whole batches that contain them.
pub(crate) struct Delivery<E: Env> {
    pub(crate) ranges: Vec<Acquired>,
    pub(crate) parts: Vec<Records<E>>,
}

impl<E: Env> Delivery<E> {
    pub(crate) fn records(&self) -> i64 {
        self.ranges.iter().map(|range| range.last - range.first + 1).sum()
    }

    pub(crate) fn bytes(&self) -> u64 {
        let length = |part: &Records<E>| match part {
            Records::Local(slice) => slice.len,
            Records::Remote(bytes) => bytes.len() as u64,
        };
        self.parts.iter().map(length).sum()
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
            if !self.may_deliver()? {
                break;
            }
            let round = self.with(|active, now| self.round(active, now, &demand, loaded))?;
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
        loaded: Option<Offset>,
    ) -> Result<Round<E>, Refusal> {
        let positions = self.positions()?;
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
        let due_times = config.delay_header.as_deref().map(|header| {
            let retention_ms = self.log.config().filter(|log| log.delete).and_then(|log| log.retention_ms);
            DueTimes::new(header, now.wall, retention_ms)
        });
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
        };
        let mut reader = Reader::new(self, bounds, due_times);
        let Demand { session, mode, batch_size, records_max, .. } = *demand;
        let log_start = positions.log_start;
        let fetch = Fetch { member: &session.member, mode, records_max, batch_size, from, log_start };
        let ranges = active.machine.acquire(now, &fetch, &mut |offset| reader.batch_at(offset));
        if let Some(due_times) = &reader.due_times {
            self.report(active, due_times, seen);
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
            let delivery = Delivery { parts: reader.parts(&ranges), ranges };
            active.delivered_bytes = delivery.bytes();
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

    /// Follows the log without a fetch: counts deleted records, and finishes the markers behind the last record. These would
    /// otherwise look like work, and count as lost once retention deletes them.
    pub(super) fn follow_log(&self) -> Result<(), Refusal> {
        self.follow_log_start()?;
        let positions = self.positions()?;
        self.with(|active, now| {
            let end = active.readable_end(&positions);
            let is_near = |from: &Offset| (1..=MARKERS_MAX).contains(&(end - *from));
            let Some(from) = self.next_read(active).filter(is_near) else { return };
            let bounds = Bounds {
                epoch: self.epoch,
                is_stable: active.machine.config().is_read_committed,
                end,
                bytes_max: u64::MAX,
                allows_oversized: true,
                expected_bytes: 0,
                loaded: None,
            };
            let mut reader = Reader::new(self, bounds, None);
            // No member acquires anything, because the first record ends the read.
            let (member, mode, log_start) = (&self.key.group, AcquireMode::RecordLimit, positions.log_start);
            let fetch = Fetch { member, mode, records_max: 1, batch_size: 1, from, log_start };
            active.machine.acquire(now, &fetch, &mut |offset| {
                let batch = reader.batch_at(offset)?;
                let has_records =
                    batch.contents == Contents::Records && !reader.are_markers(batch.first, batch.last);
                (!has_records).then_some(LogBatch { contents: Contents::Empty, ..batch })
            });
        })
    }

    /// Counts and logs the unusable due times of the records from `seen` on, which the queue has seen for the first time.
    fn report(&self, active: &mut Active, due_times: &DueTimes<'_>, seen: Offset) {
        let new = seen..active.machine.end();
        let count = |offsets: &[Offset]| offsets.iter().filter(|offset| new.contains(*offset)).count() as u64;
        let (invalid, beyond_retention) = (count(&due_times.invalid), count(&due_times.beyond_retention));
        active.invalid_due_times += invalid;
        active.due_beyond_retention += beyond_retention;
        active.counts.add_due_times(invalid, beyond_retention);
        if 0 < invalid {
            self.context.warn(&format!(
                "{self} delivers records at once because their delay header holds no time: write \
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
