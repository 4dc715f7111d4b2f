//! Reports a disk that is too slow for its load.

use std::time::Duration;

use ottla_core::{env::Env, types::Mono};

use crate::{
    common::conditions::DISK_SATURATED,
    storage::{foreground::Totals, partition::shared::Shared},
};

/// The shortest time that is judged.
const WINDOW: Duration = Duration::from_secs(10);
/// A disk that is slow with fewer bytes a second is sick and not overloaded. The controller's verdicts cover that.
const LOAD_MIN_BYTES_PER_S: f64 = 2e6;
/// Producers who always wait for syncs that take this long are limited by the disk, even if that has become its usual time.
const SLOW_SYNC: Duration = Duration::from_millis(10);

/// The condition lasts this long after the disk was last too slow, because the load of a checkpoint comes and goes.
const CLEARED_AFTER: Duration = Duration::from_secs(60);

/// Whether a directory is reported.
pub(super) struct Saturation {
    /// When its load was last judged.
    since: Mono,
    reported_until: Option<Mono>,
}

impl Saturation {
    pub(super) fn new(now: Mono) -> Saturation {
        Saturation { since: now, reported_until: None }
    }

    pub(super) fn is_reported(&self) -> bool {
        self.reported_until.is_some()
    }

    /// Raises or clears the condition. Call this before each periodic checkpoint and between its steps, since a checkpoint takes
    /// minutes on such a disk.
    pub(super) fn check<E: Env>(&mut self, shared: &Shared<E>, now: Mono) {
        let elapsed = now.since(self.since);
        if elapsed < WINDOW {
            return;
        }
        self.since = now;
        let name = shared.room.name();
        if let Some(figures) = figures(shared.foreground.take_totals(), shared.queues.touched.len(), elapsed)
        {
            // The figures stay those of the beginning, because each change is written to the metadata log.
            if self.reported_until.replace(now + CLEARED_AFTER).is_none() {
                let cause = format!("the disk of {name} is too slow for its load: {figures}");
                shared.node.conditions.set(DISK_SATURATED, name, Some(cause));
            }
        } else if self.reported_until.take_if(|until| *until <= now).is_some() {
            shared.node.conditions.set(DISK_SATURATED, name, None);
        }
    }
}

/// Describes the load if producers were delayed for most of the time.
fn figures(totals: Totals, partitions: usize, elapsed: Duration) -> Option<String> {
    let rate = totals.bytes as f64 / elapsed.as_secs_f64();
    let mean = totals.took / totals.syncs.max(1);
    let is_always_busy = mean >= SLOW_SYNC && totals.took >= elapsed * 4 / 5;
    let delayed =
        if is_always_busy { totals.took.max(totals.delay) } else { totals.delay }.div_duration_f64(elapsed);
    (rate >= LOAD_MIN_BYTES_PER_S && delayed >= 0.5).then(|| {
        format!(
            "it writes {:.0} MB/s for {partitions} partitions, a sync takes {} ms on average, and producers are delayed {:.0}% of the time",
            rate / 1e6,
            mean.as_millis(),
            100.0 * delayed.min(1.0)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(syncs: u32, took_s: u64, delay_s: u64, bytes: u64) -> Option<String> {
        let seconds = Duration::from_secs;
        figures(Totals { syncs, took: seconds(took_s), delay: seconds(delay_s), bytes }, 1_000, seconds(20))
    }

    #[test]
    fn only_lasting_delays_under_load_are_reported() {
        assert_eq!(
            of(200, 14, 13, 2_400_000_000).unwrap(),
            "it writes 120 MB/s for 1000 partitions, a sync takes 70 ms on average, and producers are delayed 65% of the time"
        );
        assert_eq!((of(200, 14, 9, 2_400_000_000), of(200, 18, 17, 1_000_000)), (None, None));
    }

    #[test]
    fn a_disk_that_is_always_busy_is_reported_unless_its_syncs_are_quick() {
        assert!(of(1_000, 19, 0, 200_000_000).is_some());
        assert_eq!(of(10_000, 19, 0, 200_000_000), None);
    }
}
