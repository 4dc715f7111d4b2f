//! The start offsets and lag of a share group.

use ottla_core::{
    env::Env,
    errors::ErrorCode,
    share::state::{Reply, ShareKey, StoredState, Summary},
    types::{Offset, PartitionId},
};

use crate::{
    controller::Common,
    coordinators::{
        log_ends::{Purpose, log_ends},
        share_state::{StateClient, call::Call},
    },
};

/// A group's position in a partition.
pub(crate) struct Position {
    pub(crate) summary: Summary,
    /// The number of unfinished offsets still in the log, or `None` while the group has no start offset.
    pub(crate) lag: Option<i64>,
}

/// Returns the position of each key, in order.
pub(super) async fn positions<E: Env>(
    common: &Common<E>,
    states: &StateClient<E>,
    keys: &[ShareKey],
) -> Vec<Result<Position, ErrorCode>> {
    let (mut calls, mut started) = (Vec::with_capacity(keys.len()), Vec::<PartitionId>::new());
    for key in keys {
        calls.push((key.clone(), Call::Summarize));
    }
    let outcomes = states.ask(calls).await;
    for (key, outcome) in keys.iter().zip(&outcomes) {
        if matches!(outcome, Ok(Reply::Summary(summary)) if summary.start.is_some()) {
            started.push(key.partition);
        }
    }
    started.sort();
    started.dedup();
    // Read the end offsets after the group's start offsets, so that no end is before its start.
    let ends = log_ends(common, &started, Purpose::Lag).await;
    // The stored start offset follows the log start offset only while the leader has the queue in memory, so
    // fetch the log start too. Skip leaders that have just failed.
    started.retain(|partition| ends[partition].is_ok());
    let log_starts = log_ends(common, &started, Purpose::Retained).await;
    let (mut positions, mut reads, mut trimmed) = (Vec::with_capacity(keys.len()), Vec::new(), Vec::new());
    for (key, outcome) in keys.iter().zip(outcomes) {
        let at = positions.len();
        positions.push(match outcome {
            Ok(Reply::Summary(summary)) => match summary.start {
                Some(start) => ends[&key.partition].and_then(|end| {
                    let (first, end) = (start.max(log_starts[&key.partition]?.offset), end.offset);
                    // Only the full state shows which finished records are still in the log. Reading it with
                    // the last reader's epoch fences no leader.
                    if start < first && summary.finished.is_some_and(|finished| 0 < finished) {
                        reads.push((key.clone(), Call::Read(summary.leader_epoch.unwrap_or_default())));
                        trimmed.push((at, first, end));
                    }
                    let lag = summary.finished.map(|finished| (end - first).saturating_sub(finished).max(0));
                    Ok(Position { summary, lag })
                }),
                None => Ok(Position { summary, lag: None }),
            },
            Ok(_) => Err(ErrorCode::UnknownServerError),
            Err(refusal) => Err(refusal.code),
        });
    }
    for ((at, first, end), outcome) in trimmed.into_iter().zip(states.ask(reads).await) {
        match (&mut positions[at], outcome) {
            (Ok(position), Ok(Reply::State(state, ..)))
                if state.state_epoch == position.summary.state_epoch =>
            {
                position.lag = Some(unfinished(&state, first, end));
            }
            // The coordinator has failed, or the state's epoch has changed in the meantime. Clients retry on
            // this code.
            (position, _) => *position = Err(ErrorCode::CoordinatorNotAvailable),
        }
    }
    positions
}

/// Counts the unfinished offsets from `first` up to `end`.
fn unfinished(state: &StoredState, first: Offset, end: Offset) -> i64 {
    let first = state.start.map_or(first, |start| start.max(first));
    let finished = state.batches.iter().filter(|batch| batch.state.is_finished());
    let finished: i64 = finished.map(|batch| (end.min(batch.last + 1) - batch.first.max(first)).max(0)).sum();
    (end - first - finished).max(0)
}
