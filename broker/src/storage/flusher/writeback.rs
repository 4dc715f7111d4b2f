//! Writes the [buffer](crate::storage::partition::write_buffer) to the segments at an even rate.
//!
//! A sweep visits the tails in turn. Writing each tail at a fixed age would cause bursts, because a workload
//! starts on all partitions at once.

use std::{io, time::Duration};

use ottla_core::{
    env::{Env, until},
    types::Mono,
};

use super::Flusher;
use crate::storage::partition::write_buffer::Key;

/// The duration of one sweep.
const SWEEP: Duration = Duration::from_secs(10);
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
                let interval = SWEEP / sweep.tails as u32;
                let is_urgent = !buffer.space.is_held(self.env.now());
                ottla_core::planted!("buffer/holds-page-cache-topics": is_urgent = false);
                match self.write_step(&mut sweep, interval, is_urgent).await {
                    Ok(()) => {
                        _ = until(self.env.sleep(interval.clamp(PAUSE.0, PAUSE.1)), buffer.wake.notified())
                            .await
                    }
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
        self.shared.buffer.write(key).await
    }
}
