//! Spreads a checkpoint over time, so that it adds little latency to producers' syncs.
//!
//! The steps are evenly spaced, and wait while the [foreground](crate::storage::foreground) is delayed. Only a checkpoint that
//! would otherwise not end before the next one is needed goes on regardless.

use std::time::Duration;

use ottla_core::{env::Env, types::Mono};

use crate::storage::foreground::Foreground;

/// The longest pause after one partition. Work on few partitions thus ends long before its deadline.
const PAUSE_MAX: Duration = Duration::from_millis(40);
/// A step makes up for no more than this, so that a hold is not followed by a burst.
const LAG_MAX: Duration = Duration::from_millis(10);
/// The work begins once this share of its budget is used at the latest, and ends by the second.
const BUDGET: (f64, f64) = (0.2, 0.8);

/// The schedule of work on a number of partitions.
pub(super) struct Pace {
    partitions: usize,
    done: usize,
    interval: Duration,
    /// When the next partition is due.
    next: Mono,
}

impl Pace {
    pub(super) fn new(partitions: usize, within: Duration, now: Mono) -> Pace {
        let interval = (within / partitions.max(1) as u32).clamp(Duration::from_nanos(1), PAUSE_MAX);
        Pace { partitions, done: 0, interval, next: now }
    }

    /// Returns how long the work takes on a busy disk whose syncs are not delayed.
    pub(super) fn duration(&self) -> Duration {
        self.interval * self.partitions as u32
    }

    /// The share of the partitions whose turn has come.
    pub(super) fn progress(&self) -> f64 {
        if self.done >= self.partitions { 1.0 } else { self.done as f64 / self.partitions as f64 }
    }

    /// Waits until a partition is due, and returns how many are, from 1 to `max`. On an idle disk, all are due. `used` returns
    /// the used share of the time or space within which the work must end.
    pub(super) async fn next<E: Env>(
        &mut self,
        env: &E,
        foreground: &Foreground<E>,
        max: usize,
        used: impl Fn() -> f64,
    ) -> usize {
        loop {
            let (now, held_until) = (env.now(), foreground.held_until());
            let is_unpaced = !foreground.is_busy() || self.done >= self.partitions;
            let due = if is_unpaced { max } else { self.take_due(now, held_until, used()).min(max) };
            if due > 0 {
                self.done += due;
                return due;
            }
            env.sleep_until(self.next.max(held_until).min(now + PAUSE_MAX)).await;
        }
    }

    fn take_due(&mut self, now: Mono, held_until: Mono, used: f64) -> usize {
        let needed = self.partitions as f64 * (used - BUDGET.0) / (BUDGET.1 - BUDGET.0);
        let overdue = (needed.ceil() as usize).saturating_sub(self.done);
        if now < self.next.max(held_until) {
            return overdue;
        }
        let lag = now.since(self.next);
        let due = 1 + (lag.min(LAG_MAX).as_nanos() / self.interval.as_nanos()) as u32;
        self.next = self.next + lag.saturating_sub(LAG_MAX) + self.interval * due;
        overdue.max(due as usize)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Mono {
        Mono(0) + Duration::from_millis(ms)
    }

    #[test]
    fn a_hold_is_not_followed_by_a_burst() {
        let mut pace = Pace::new(1_000, Duration::from_secs(20), at(0));
        let steps = [(0, 0), (10, 0), (20, 0), (40, 500), (500, 500), (505, 500), (510, 500)];
        assert_eq!(steps.map(|(now, held)| pace.take_due(at(now), at(held), 0.0)), [1, 0, 1, 0, 1, 0, 1]);
    }

    #[test]
    fn work_that_is_behind_its_budget_ignores_holds() {
        let mut pace = Pace::new(8, Duration::from_secs(20), at(0));
        assert_eq!([0.2, 0.4, 0.79].map(|used| pace.take_due(at(0), at(500), used)), [0, 3, 8]);
    }
}
