//! A token bucket that may go into debt: a request is served whole, and its client then waits until the debt is paid.

use std::time::Duration;

use crate::types::Mono;

/// The longest delay that the protocol can report.
const DELAY_MAX: Duration = Duration::from_millis(i32::MAX as u64);

/// The recent usage of one quota.
#[derive(Clone, Debug, Default)]
pub struct Bucket {
    rate: f64,
    burst: f64,
    used: f64,
    at: Mono,
}

impl Bucket {
    /// Allows `rate` units per second from now on. An idle client saves up the units of one `window`.
    pub fn limit(&mut self, rate: f64, window: Duration, now: Mono) {
        self.charge(0.0, now);
        // What a higher limit allowed is not a debt under a lower one.
        let debt = (self.used - self.burst).max(0.0);
        (self.rate, self.burst) = (rate, rate * window.as_secs_f64());
        self.used = self.used.min(self.burst + debt);
    }

    /// The units that an idle client may use at once.
    pub fn burst(&self) -> f64 {
        self.burst
    }

    /// Uses `amount` units, or returns them if it is negative. The result is the time until the bucket is out of debt.
    pub fn charge(&mut self, amount: f64, now: Mono) -> Duration {
        let now = now.max(self.at);
        self.used = (self.used - self.rate * now.since(self.at).as_secs_f64()).max(0.0) + amount;
        self.at = now;
        if self.used <= self.burst {
            return Duration::ZERO;
        }
        Duration::try_from_secs_f64((self.used - self.burst) / self.rate).unwrap_or(DELAY_MAX).min(DELAY_MAX)
    }

    /// Whether the bucket is as good as new.
    pub fn is_unused(&mut self, now: Mono) -> bool {
        self.charge(0.0, now);
        self.used <= 0.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOW: Duration = Duration::from_secs(10);

    #[test]
    fn a_client_that_waits_gets_the_burst_and_then_the_rate() {
        let (mut bucket, mut now) = (Bucket::default(), Mono(0));
        bucket.limit(100.0, WINDOW, now);
        for _ in 0..200 {
            now = now + bucket.charge(50.0, now);
        }
        assert_eq!(now.since(Mono(0)), Duration::from_secs(90));
        bucket.limit(1.0, WINDOW, now);
        assert_eq!(bucket.charge(1.0, now), Duration::from_secs(1));
    }

    #[test]
    fn cve_2026_111496_extreme_rates_and_times_saturate() {
        for (rate, expected) in [(0.0, DELAY_MAX), (f64::MIN_POSITIVE, DELAY_MAX), (f64::MAX, Duration::ZERO)]
        {
            let mut bucket = Bucket::default();
            bucket.limit(rate, WINDOW, Mono(0));
            assert_eq!(bucket.charge(1e18, Mono::NEVER), expected);
        }
    }
}
