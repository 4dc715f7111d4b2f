//! Spreads background work over time, so that it adds little latency to producers' syncs.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use ottla_core::{env::Env, types::Mono};

/// The longest pause after one partition. Work on few partitions thus ends long before its deadline.
const PAUSE_MAX: Duration = Duration::from_millis(40);
/// A disk is idle once this long has passed since the last wait for a sync.
const IDLE_AFTER: Duration = Duration::from_millis(200);

/// When producers last waited for a sync.
#[derive(Default)]
pub(super) struct Foreground {
    busy_until: AtomicU64,
}

impl Foreground {
    pub(super) fn note(&self, now: Mono) {
        self.busy_until.store((now + IDLE_AFTER).0, Ordering::Relaxed);
    }

    fn is_busy(&self, now: Mono) -> bool {
        now.0 < self.busy_until.load(Ordering::Relaxed)
    }
}

/// The schedule of work on a number of partitions.
pub(super) struct Pace {
    interval: Duration,
    /// When the next partition is due.
    next: Mono,
}

impl Pace {
    pub(super) fn new(partitions: usize, within: Duration, now: Mono) -> Pace {
        let interval = (within / partitions.max(1) as u32).clamp(Duration::from_nanos(1), PAUSE_MAX);
        Pace { interval, next: now }
    }

    /// Returns how long the work on this many partitions takes while the disk is busy.
    pub(super) fn duration_of(&self, partitions: usize) -> Duration {
        self.interval * partitions as u32
    }

    /// Waits until a partition is due, and returns how many are, from 1 to `max`. On an idle disk, all are
    /// due.
    pub(super) async fn next(&mut self, env: &impl Env, foreground: &Foreground, max: usize) -> usize {
        if !foreground.is_busy(env.now()) {
            return max;
        }
        if env.now() < self.next {
            env.sleep_until(self.next).await;
        }
        self.take_due(env.now(), max)
    }

    fn take_due(&mut self, now: Mono, max: usize) -> usize {
        let due = max.min(1 + (now.since(self.next).as_nanos() / self.interval.as_nanos()) as usize);
        self.next = self.next + self.interval * due as u32;
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_grow_only_while_the_work_is_behind() {
        let at = |ms| Mono(0) + Duration::from_millis(ms);
        let mut pace = Pace::new(1_000, Duration::from_secs(10), at(0));
        assert_eq!([0, 10, 45, 500, 500].map(|ms| pace.take_due(at(ms), 32)), [1, 1, 3, 32, 14]);
        assert_eq!(pace.next, at(510));
    }
}
