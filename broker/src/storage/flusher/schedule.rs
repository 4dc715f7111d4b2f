//! The periodic checkpoints: when one begins, and how fast it goes.
//!
//! One visit of each log that was written serves three purposes. It writes the log's buffered batches, syncs its segment so that
//! the journal's file can be retired, and takes its [state](ottla_core::log::state).

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use ottla_core::{
    env::{Env, until},
    limits::{CHECKPOINT_EVERY_BYTES, CHECKPOINT_PARTITIONS},
    types::Mono,
};
use parking_lot::Mutex;

use super::{Flusher, pace::Pace, saturation::Saturation};
use crate::storage::partition::checkpoints::Depth;

/// A checkpoint waits this long for each log that it has to sync, unless the journal or the bound of recovery needs it sooner.
const SYNC_SPACING: Duration = Duration::from_millis(25);
/// Linux writes a dirty page back after this time, together with all others of its age.
const DIRTY_EXPIRY: Duration = Duration::from_secs(30);
/// Producers are throttled once the journal's next file is this full: at the beginning of a checkpoint, and at its end.
const THROTTLED_FILL: (f64, f64) = (0.4, 0.95);
/// A throttled round waits in steps of the first time, and for the second at most, because the disk may hang.
const THROTTLE: (Duration, Duration) = (Duration::from_millis(2), Duration::from_millis(100));

/// What the flusher's other loops need to know of the periodic checkpoints.
#[derive(Default)]
pub(super) struct Schedule(Mutex<State>);

#[derive(Default)]
struct State {
    /// The share of its logs that a running checkpoint has begun with.
    progress: Option<f64>,
    is_frequent: bool,
}

impl Schedule {
    /// Whether a checkpoint is likely to sync a page before the kernel would write it.
    pub(super) fn is_frequent(&self) -> bool {
        self.0.lock().is_frequent
    }
}

impl<E: Env> Flusher<E> {
    /// Checkpoints new records after `interval`, or sooner if there are many.
    pub(crate) async fn run_checkpoints(self: Arc<Self>, interval: Duration) {
        let (mut paced_for, mut saturation) = (Duration::ZERO, Saturation::new(self.env.now()));
        loop {
            let ended = self.env.now();
            let has_states = || self.all().iter().flatten().any(|partition| partition.syncs().has_state());
            if !saturation.is_reported() && !self.journal.has_entries() && !has_states() {
                self.shared.queues.wake_checkpoint.notified().await;
            }
            // Records that arrived during the last checkpoint have already waited for part of the interval.
            let waited = paced_for.saturating_sub(self.env.now().since(ended));
            let woken = self.env.now();
            until(self.env.sleep(interval.saturating_sub(waited)), self.until_many_bytes(woken, waited))
                .await;
            let began = self.env.now();
            let within = waited + began.since(woken);
            saturation.check(&self.shared, began);
            self.schedule.0.lock().is_frequent = within <= DIRTY_EXPIRY;
            self.checkpoint_within(within, interval.max(within), &mut saturation).await;
            paced_for = self.env.now().since(began).min(within);
        }
    }

    /// Waits until the bytes that were written since `waited` before `woken` justify a checkpoint.
    async fn until_many_bytes(&self, woken: Mono, waited: Duration) {
        let (queues, [least, most]) = (&self.shared.queues, CHECKPOINT_EVERY_BYTES);
        while queues.activity() < most && !queues.is_journal_full.load(Ordering::Relaxed) {
            let wake = queues.wake_checkpoint.notified();
            if queues.activity() < least {
                wake.await;
                continue;
            }
            let earliest = woken + (SYNC_SPACING * queues.touched.len() as u32).saturating_sub(waited);
            if until(self.env.sleep_until(earliest), wake).await.is_none() {
                return;
            }
        }
    }

    /// Runs a checkpoint in small steps. It is spread over most of `within`, and ends before `limit` however busy the disk is.
    /// Truncations and other checkpoints can run between the steps.
    async fn checkpoint_within(&self, within: Duration, limit: Duration, saturation: &mut Saturation) {
        let (turn, began) = (self.checkpoint_lock.lock().await, self.env.now());
        let sealed = self.journal.rotate().await;
        // A directory that gets no writes has the time to complete its derived files.
        let touched =
            self.take_touched(if self.shared.queues.activity() == 0 { Depth::Full } else { Depth::Light });
        self.checkpoints.set_uncovered(&touched);
        drop(turn);
        let used = || {
            let of_bytes = self.shared.queues.activity() as f64 / CHECKPOINT_EVERY_BYTES[1] as f64;
            self.env.now().since(began).div_duration_f64(limit).max(of_bytes).max(self.journal.next_fill())
        };
        let mut pace = Pace::new(touched.len(), within * 2 / 3, began);
        let is_written = loop {
            self.schedule.0.lock().progress = Some(pace.progress());
            self.env.race("a checkpoint is under way").await;
            saturation.check(&self.shared, self.env.now());
            let count = pace.next(&self.env, &self.shared.foreground, CHECKPOINT_PARTITIONS, used).await;
            let _turn = self.checkpoint_lock.lock().await;
            if !self.sync_for_checkpoint(&self.checkpoints.take_uncovered(count), Depth::Light).await {
                break false;
            } else if !self.checkpoints.has_uncovered() {
                self.journal.retire_through(sealed).await;
                self.schedule.0.lock().progress = None;
                break self.write_all_files().await;
            }
        };
        if !is_written {
            self.schedule.0.lock().progress = None;
            return self.journal.retire_soon();
        }
        let full = Vec::from_iter(touched.iter().filter(|partition| !partition.syncs().has_state()));
        let (mut pace, mut rest) = (Pace::new(full.len(), within / 8, self.env.now()), full.iter());
        while rest.len() > 0 {
            let count = pace.next(&self.env, &self.shared.foreground, CHECKPOINT_PARTITIONS, used).await;
            rest.by_ref().take(count).for_each(|partition| partition.syncs().drop_snapshots());
        }
    }

    /// Delays a round of the journal while its file fills faster than the checkpoint frees the other. With both files full, each
    /// partition would sync its own segment, which needs far more of the disk.
    pub(super) async fn throttle(&self) {
        let is_ahead = || {
            let (first, last) = THROTTLED_FILL;
            let progress = self.schedule.0.lock().progress;
            progress.is_some_and(|progress| self.journal.next_fill() > first + (last - first) * progress)
        };
        let mut waited = Duration::ZERO;
        while waited < THROTTLE.1 && is_ahead() {
            self.env.sleep(THROTTLE.0).await;
            self.shared.foreground.note_throttled(THROTTLE.0);
            waited += THROTTLE.0;
        }
    }
}
