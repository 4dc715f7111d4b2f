//! Loads a queue: reads its state, fits that to the log, and chooses the group's start if it has none.

use ottla_core::share::state::Totals;
use ottla_core::{
    env::Env,
    limits::LOOKUP_VAIN_MAX_BYTES,
    log::leader_epochs::LeaderEpochs,
    planted,
    share::{
        Refusal,
        config::OffsetReset,
        partition::SharePartition,
        state::{EpochHistory, StateWrite, StoredState},
    },
    types::Offset,
};

use super::{
    lease::SUCCESSOR_WAIT,
    queue::Queue,
    refusals::{self, NO_STATE, RESET},
};

/// The leader's log at the time of the load.
struct LeaderLog {
    epochs: LeaderEpochs,
    start: Offset,
    end: Offset,
}

impl LeaderLog {
    fn of<E: Env>(queue: &Queue<E>) -> Result<LeaderLog, Refusal> {
        let (epochs, end) = queue.log.leader_epochs().map_err(refusals::of_log)?;
        // This fails if the queue's epoch has ended meanwhile.
        let start = queue.positions()?.log_start;
        Ok(LeaderLog { epochs, start, end })
    }

    fn history(&self) -> EpochHistory {
        self.epochs.entries().iter().copied().collect()
    }
}

pub(super) async fn load<E: Env>(queue: &Queue<E>) -> Result<(), Refusal> {
    let (check, _) = queue.next_check();
    let read = queue.context.states.read(&queue.key, queue.epoch).await;
    let (mut stored, history, totals) = read.map_err(|code| refusals::of_coordinator(code, NO_STATE))?;
    if queue.config().is_ordered && stored.writer_epoch.is_some_and(|writer| writer != queue.epoch) {
        queue.context.common.env.sleep(SUCCESSOR_WAIT).await;
    }
    let log = LeaderLog::of(queue)?;
    let start = match stored.start {
        Some(start) => {
            fit_to_log(queue, &log, &mut stored, &history, start).await?;
            start
        }
        None => {
            let config = queue.config();
            if !(queue.is_retained(&config) && config.offset_reset == OffsetReset::Earliest) {
                queue.require_member()?;
            }
            choose_start(queue).await?
        }
    };
    let (log_start, follows_link) = (queue.positions()?.log_start, queue.follows_link());
    queue.activate(stored.state_epoch, log.history(), totals, |config| {
        // A start that is chosen only now has not lost the records that were deleted meanwhile.
        let mut machine = SharePartition::load(config, queue.epoch, &stored, start.max(log_start));
        if !follows_link {
            machine.advance_log_start(log_start);
        }
        machine
    });
    queue.pass(check);
    Ok(())
}

/// Truncates the state where it refers to records that the log has lost, as after an unclean election. Otherwise the new records
/// at those offsets would count as finished.
async fn fit_to_log<E: Env>(
    queue: &Queue<E>,
    log: &LeaderLog,
    stored: &mut StoredState,
    history: &EpochHistory,
    start: Offset,
) -> Result<(), Refusal> {
    let (common_end, is_certain) = match stored.writer_epoch {
        Some(writer) if queue.epoch <= writer => return Ok(()),
        Some(writer) => {
            let common = history.common_prefix(writer, &log.epochs, log.end);
            (common.end, common.is_certain || stored.end().min(Some(common.end)) <= Some(log.start))
        }
        None if log.end < start => {
            queue.context.warn(&format!(
                "{queue} starts at offset {start}, beyond the log's end, and gets no record below that: \
                 reset its offsets if this is not intended"
            ));
            return Ok(());
        }
        None => (log.end, true),
    };
    if !is_certain {
        tracing::warn!(
            "{queue} cannot verify its position after a change of leader: if that election was unclean, \
             reset the group's offsets, or it may skip records below offset {common_end}"
        );
    }
    let lost_end = stored.end().filter(|end| common_end < *end);
    planted!("share/keeps-state-of-lost-records": lost_end = None);
    // A state that no leader has written is written now, so that later leaders know which log its start refers to.
    if lost_end.is_none() && is_certain && stored.writer_epoch.is_some() {
        return Ok(());
    }
    let write = StateWrite {
        state_epoch: stored.state_epoch,
        leader_epoch: queue.epoch,
        start: stored.start,
        batches: Vec::new(),
        skipped: stored.skipped,
        truncate_to: lost_end.map(|_| common_end),
    };
    let written = queue.context.states.write(&queue.key, write, log.history(), Totals::default()).await;
    written.map_err(|code| refusals::of_coordinator(code, RESET))?;
    if let Some(lost_end) = lost_end {
        tracing::warn!(
            "{queue} had reached offset {lost_end}, but the log has lost its records from offset \
             {common_end} on: the group gets the records that have those offsets now"
        );
        stored.truncate(common_end);
    }
    Ok(())
}

/// Returns the offset that `share.auto.offset.reset` points to.
async fn choose_start<E: Env>(queue: &Queue<E>) -> Result<Offset, Refusal> {
    let (config, positions) = (queue.config(), queue.positions()?);
    let end = if config.is_read_committed { positions.last_stable } else { positions.high_watermark };
    match config.offset_reset {
        OffsetReset::Latest => Ok(end),
        OffsetReset::ByDuration(age_ms) => {
            let timestamp = queue.context.now().wall.0.saturating_sub(age_ms).max(0);
            let (reads, mut vain_bytes) = (&queue.context.reads, LOOKUP_VAIN_MAX_BYTES);
            let found = reads.find_timestamp(&queue.log, timestamp, &mut vain_bytes).await;
            Ok(found.map_err(refusals::of_log)?.map_or(end, |record| record.offset.min(end)))
        }
        _ => Ok(positions.log_start),
    }
}
