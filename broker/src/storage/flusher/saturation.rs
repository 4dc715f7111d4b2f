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

/// The load of a directory since it was last judged.
pub(super) struct Saturation {
    since: Mono,
    bytes: u64,
    is_reported: bool,
}

impl Saturation {
    pub(super) fn new(now: Mono) -> Saturation {
        Saturation { since: now, bytes: 0, is_reported: false }
    }

    pub(super) fn is_reported(&self) -> bool {
        self.is_reported
    }

    /// Raises or clears the condition. Call this before each periodic checkpoint.
    pub(super) fn check<E: Env>(&mut self, shared: &Shared<E>, now: Mono) {
        self.bytes += shared.queues.activity();
        let elapsed = now.since(self.since);
        if elapsed < WINDOW {
            return;
        }
        let figures =
            figures(shared.foreground.take_totals(), self.bytes, shared.queues.touched.len(), elapsed);
        let is_reported = figures.is_some();
        // The figures stay those of the beginning, because each change is written to the metadata log.
        if is_reported != self.is_reported {
            let name = shared.room.name();
            let cause =
                figures.map(|figures| format!("the disk of {name} is too slow for its load: {figures}"));
            shared.node.conditions.set(DISK_SATURATED, name, cause);
        }
        *self = Saturation { since: now, bytes: 0, is_reported };
    }
}

/// Describes the load if producers were delayed for most of the time.
fn figures(totals: Totals, bytes: u64, partitions: usize, elapsed: Duration) -> Option<String> {
    let (rate, delayed) = (bytes as f64 / elapsed.as_secs_f64(), totals.delay.div_duration_f64(elapsed));
    (rate >= LOAD_MIN_BYTES_PER_S && delayed >= 0.5).then(|| {
        format!(
            "it writes {:.0} MB/s for {partitions} partitions, a sync takes {} ms on average, and producers are delayed {:.0}% of the time",
            rate / 1e6,
            (totals.took / totals.syncs.max(1)).as_millis(),
            100.0 * delayed.min(1.0)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lasting_delays_under_load_are_reported() {
        let seconds = Duration::from_secs;
        let of = |delay, bytes| {
            figures(
                Totals { syncs: 200, took: seconds(18), delay: seconds(delay) },
                bytes,
                1_000,
                seconds(20),
            )
        };
        assert_eq!(
            of(17, 2_400_000_000).unwrap(),
            "it writes 120 MB/s for 1000 partitions, a sync takes 90 ms on average, and producers are delayed 85% of the time"
        );
        assert_eq!((of(9, 2_400_000_000), of(17, 1_000_000)), (None, None));
    }
}
