//! Writes the [buffer](crate::storage::partition::write_buffer) to the segments, and those to the device, at an even rate.
//!
//! A sweep visits the tails in turn. Writing each tail at a fixed age would cause bursts, because a workload
//! starts on all partitions at once. While producers use the disk, the sweep is slow unless the buffer is crowded, so that a tail
//! grows until its memory is needed or a checkpoint takes it.

use std::{io, time::Duration};

use ottla_core::{
    env::{Disk, Env, File, until},
    types::Mono,
};

use super::Flusher;
use crate::storage::partition::{checkpoints::WRITEBACK_BYTES, write_buffer::Key};

/// The duration of one sweep.
const SWEEP: Duration = Duration::from_secs(10);
/// The shortest time between two tails of a sweep on a busy disk.
const BUSY_INTERVAL: Duration = Duration::from_millis(200);
/// The pause after a piece of a segment is sent to the device. A longer queue would build up before any sync shows it.
const PIECE_PAUSE: Duration = Duration::from_millis(1);
/// The shortest and the longest pause between two steps.
const PAUSE: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));
/// The buffer's memory is freed after the buffer has been empty for this long.
const RELEASE_AFTER: Duration = Duration::from_secs(5);

/// The progress of a sweep.
struct Sweep {
    last: Option<Key>,
    /// The peak number of tails during this sweep. The rate is based on the peak, so that the sweep does not
    /// slow down as the buffer drains.
    tails: usize,
    /// The time up to which the scheduled writes are complete.
    done_until: Mono,
}

impl<E: Env> Flusher<E> {
    /// Sends unsynced records from the page cache to the device until the node stops. Otherwise the kernel or a checkpoint would send
    /// them all at once, ahead of the producers' syncs.
    pub(super) async fn run_device_writeback(&self) {
        loop {
            self.shared.queues.wake_writeback.notified().await;
            for partition in self.shared.queues.writeback.take() {
                self.shared.foreground.give_way().await;
                if let Some((file, at)) = partition.syncs().take_dirty() {
                    self.write_back(file, at, WRITEBACK_BYTES).await;
                }
            }
        }
    }

    /// Sends a piece of a file to the device, and pauses.
    pub(super) async fn write_back(&self, file: <E::Disk as Disk>::File, at: u64, len: u64) {
        file.start_writeback(at, len);
        drop(file);
        self.env.sleep(PIECE_PAUSE).await;
    }

    /// Writes tails to their segments until the node stops.
    pub(super) async fn run_writeback(&self) {
        let buffer = &self.shared.buffer;
        loop {
            if until(self.env.sleep(RELEASE_AFTER), buffer.wake.notified()).await.is_none() {
                buffer.pool.release();
                buffer.wake.notified().await;
            }
            let mut sweep = Sweep { last: None, tails: 0, done_until: self.env.now() };
            while let tails @ 1.. = buffer.len() {
                sweep.tails = sweep.tails.max(tails);
                let (interval, is_busy) = (SWEEP / sweep.tails as u32, self.shared.foreground.is_busy());
                let pause = interval.clamp(PAUSE.0, PAUSE.1);
                let interval = if is_busy { interval.max(BUSY_INTERVAL) } else { interval };
                let is_urgent = !buffer.space.is_held(self.env.now());
                ottla_core::planted!("buffer/holds-page-cache-topics": is_urgent = false);
                match self.write_step(&mut sweep, interval, is_urgent).await {
                    Ok(()) => _ = until(self.env.sleep(pause), buffer.wake.notified()).await,
                    Err(_) => self.env.sleep(PAUSE.1).await,
                }
            }
        }
    }

    /// Writes the large tails, and then one tail of the sweep for each `interval` that has passed.
    async fn write_step(&self, sweep: &mut Sweep, interval: Duration, is_urgent: bool) -> io::Result<()> {
        let (buffer, now) = (&self.shared.buffer, self.env.now());
        for key in buffer.take_due() {
            self.write_tail(key).await?;
        }
        // Do not catch up in a burst after a period with fewer tails or a hung disk.
        if 4 * interval.max(PAUSE.0) < now.since(sweep.done_until) {
            sweep.done_until = now;
        }
        for _ in 0..sweep.tails {
            if sweep.done_until + interval <= now {
                sweep.done_until = sweep.done_until + interval;
            } else if !is_urgent && !buffer.is_crowded() {
                break;
            }
            sweep.last = buffer.next_after(sweep.last).or_else(|| {
                sweep.tails = 0;
                buffer.next_after(None)
            });
            let Some(key) = sweep.last else { break };
            self.write_tail(key).await?;
        }
        Ok(())
    }

    async fn write_tail(&self, key: Key) -> io::Result<()> {
        // Another task of this thread may have been handed a lock that producers need.
        self.env.yield_now().await;
        let _under_way = self.shared.writes.as_ref().map(|writes| writes.begin(0, 0));
        // Pages that stay dirty for a while reach the device in larger pieces.
        let foreground = &self.shared.foreground;
        let can_wait =
            foreground.is_busy() && (self.schedule.is_frequent() || self.env.now() < foreground.held_until());
        self.shared.buffer.write(key, !can_wait).await
    }
}
