//! The status of queues, for DescribeQueues and the metrics.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use ottla_core::types::PartitionId;
use ottla_core::{
    env::{Env, until},
    record::BatchView,
    share::{Refusal, partition::Status, state::ShareKey},
    types::{Offset, Timestamp},
};
use ottla_net::messages::generated::count_queues::response::QueueCounts;
use ottla_net::{messages::generated::describe_queues::response::DescribedQueuePartition, wire::Str};

use super::{
    due::DueTimes,
    queue::{Check, Queue},
    refusals::{self, LOADING, NO_STATE, NOT_STARTED},
    table::Table,
};

/// The one limit that a healthy queue reaches whenever it is busy.
pub(crate) const AT_LOCK_LIMIT: &str =
    "share.partition.max.record.locks is reached: new records follow as the oldest are finished.";
/// The blocked records whose offsets a description has.
const BLOCKED_LISTED_MAX: usize = 1_000;
/// The partitions that are described at a time.
const AT_ONCE: usize = 500;
/// How long a description waits for a record from the object store.
const READ_WITHIN: Duration = Duration::from_secs(1);

/// Describes share partitions, in order. One for which the group has no state gives `None`.
pub(super) async fn describe_all<E: Env>(
    table: &Table<E>,
    keys: &[ShareKey],
) -> Vec<Option<DescribedQueuePartition>> {
    let mut described = Vec::with_capacity(keys.len());
    for keys in keys.chunks(AT_ONCE) {
        let mut pending = Vec::with_capacity(keys.len());
        for key in keys {
            pending.push(describe(table, key));
        }
        for (key, result) in keys.iter().zip(join_all(pending).await) {
            let empty = DescribedQueuePartition { index: key.partition.index.0, ..Default::default() };
            described.push(match result {
                Ok(status) => Some(status),
                Err(NO_STATE) => None,
                Err(NOT_STARTED) => Some(empty),
                Err(Refusal { code, message }) => Some(DescribedQueuePartition {
                    error_code: code.code(),
                    error_message: Some(Str::from_static(message)),
                    ..empty
                }),
            });
        }
    }
    described
}

/// Returns a queue with the present state, after it has followed its log and stored the result.
pub(super) async fn open_current<E: Env>(table: &Table<E>, key: &ShareKey) -> Result<Arc<Queue<E>>, Refusal> {
    let context = &table.context;
    table.led(key.partition)?;
    // Unlike a check by the queue, this holds up no write, and loads nothing for a partition that the group does not use.
    let stored = context.states.state_epoch(key).await;
    let stored = stored.map_err(|code| refusals::of_coordinator(code, NO_STATE))?.ok_or(NO_STATE)?;
    let mut queue = table.open(key, false)?;
    if queue.with(|active, _| active.state_epoch != stored).unwrap_or(false) {
        // The queue may also be newer than that answer.
        let _ = ready(&queue, queue.check()).await;
        queue = table.open(key, false)?;
    }
    ready(&queue, Check::default()).await?;
    queue.catch_up_with_log().await?;
    // The lag, which tools ask for next, is computed from the stored state.
    queue.flush().await?;
    Ok(queue)
}

/// Counts the offsets of a queue that is loaded.
pub(super) fn count<E: Env>(
    table: &Table<E>,
    group: &Arc<str>,
    partition: PartitionId,
) -> Result<QueueCounts, Refusal> {
    let queue = table.get(group, partition).ok_or(LOADING)?;
    let compacted_to = queue.log.checkpoint_state().compacted_to;
    queue.with(|active, now| {
        active.take_counters();
        let (positions, status, totals) =
            (queue.positions()?, active.machine.status(now.wall), active.totals);
        let is_fetched = now.mono.since(active.fetched_at)
            < 3 * Duration::from_millis(active.machine.config().lock_duration_ms as u64);
        Ok(QueueCounts {
            error_code: 0,
            unfinished: positions.high_watermark.max(status.end) - status.start - status.finished,
            accepted: totals.accepted,
            dead_lettered: totals.dead_lettered,
            rejected: totals.rejected,
            exhausted: totals.exhausted,
            removed: status.skipped,
            compacted: totals.compacted,
            letters_dropped: totals.letters_dropped,
            without_job: totals.without_job,
            has_unreported_loss: active.has_unreported_loss(),
            is_compacted_ahead: compacted_to > status.start
                && queue.log.config().is_some_and(|config| config.compact),
            is_fetched: is_fetched && active.fetched_at > queue.created,
            is_neglected: !is_fetched
                && status.in_flight == 0
                && queue.next_read(active).is_some_and(|from| from < active.readable_end(&positions)),
        })
    })?
}

async fn describe<E: Env>(table: &Table<E>, key: &ShareKey) -> Result<DescribedQueuePartition, Refusal> {
    let (context, queue) = (&table.context, open_current(table, key).await?);
    let positions = queue.positions()?;
    let (mut described, first_due, end) = queue.with(|active, now| {
        let status = active.machine.status(now.wall);
        let limit = limit_reached(&status, queue.may_grow(active));
        let described = DescribedQueuePartition {
            index: key.partition.index.0,
            start_offset: status.start.0,
            in_flight: status.in_flight,
            awaiting_retry: status.awaiting_retry,
            redelivered: status.redelivered,
            not_due: status.delayed,
            archiving: status.archiving,
            dead_letter_error: active.letter_error.clone().filter(|_| 0 < status.archiving).map(Str::from),
            removed_unfinished: status.skipped + active.totals.compacted,
            next_due_timestamp: status.next_due.map_or(-1, |due| due.0),
            invalid_due_times: active.due_counts.invalid as i64,
            due_beyond_retention: active.due_counts.beyond_retention as i64,
            limit_reached: limit
                .filter(|_| status.end < active.readable_end(&positions))
                .map(Str::from_static),
            is_ordered: active.machine.config().is_ordered,
            waiting_for_key: status.waiting_for_key,
            blocked: status.blocked,
            blocked_offsets: active
                .machine
                .blocked()
                .take(BLOCKED_LISTED_MAX)
                .map(|offset| offset.0)
                .collect(),
            ..Default::default()
        };
        (described, status.first_due, active.readable_end(&positions))
    })?;
    let oldest = if first_due < end { waiting_since(&queue, first_due).await } else { None };
    // Records that are not due have not waited for a worker yet.
    let now_ms = context.now().wall.0;
    described.oldest_timestamp =
        oldest.map(|since| since.min(now_ms)).or((0 < described.not_due).then_some(now_ms)).unwrap_or(-1);
    Ok(described)
}

/// When the record at `offset` arrived, or when it is due if that is later.
async fn waiting_since<E: Env>(queue: &Queue<E>, offset: Offset) -> Option<i64> {
    queue.log.load(offset, 0).await;
    let mut since = queue.context.reads.arrival_of(&queue.log, offset.0)?;
    if let Some(header) = &queue.config().delay_header {
        let mut due_times = DueTimes::new(header, Timestamp(since), None);
        let offsets = offset..queue.positions().ok()?.high_watermark;
        let bytes =
            Box::pin(queue.context.reads.read_some(&queue.log, offsets, 0, READ_WITHIN)).await.ok()?;
        let later = BatchView::new(&bytes).map(|batch| due_times.of(&batch)).unwrap_or_default();
        since = later.iter().find(|(at, _)| *at == offset).map_or(since, |(_, due)| due.0);
    }
    Some(since)
}

async fn ready<E: Env>(queue: &Queue<E>, check: Check) -> Result<(), Refusal> {
    let common = &queue.context.common;
    let timeout = common.env.sleep(common.settings.latest().share.write_timeout);
    until(timeout, queue.ready(check)).await.unwrap_or(Err(LOADING))
}

fn limit_reached(status: &Status, may_grow: bool) -> Option<&'static str> {
    if status.is_at_order_limit {
        Some(
            "The window of the ordered queue is full: other keys' records follow as those that wait are finished.",
        )
    } else if status.is_at_range_limit {
        Some(
            "The partition has too many separate ranges of waiting records: new ones follow as those are finished.",
        )
    } else if status.is_at_lock_limit {
        Some(AT_LOCK_LIMIT)
    } else {
        (!may_grow).then_some("The queues of this broker hold too many ranges and locks: add brokers.")
    }
}
