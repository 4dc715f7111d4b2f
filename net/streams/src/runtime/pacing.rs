//! Sizes transactions so that a quota slows them down, but does not make them time out.
//!
//! A broker takes a write that exceeds the quota, and then serves nothing on that connection for the throttle time. A transaction
//! needs further requests, so it must be small enough for that time to be short, and must not begin during it.

use std::time::Duration;

use ottla_base::types::Mono;

/// The throttle of one transaction may take this fraction of its timeout.
const TIMEOUT_SHARE: u32 = 8;

/// How much input the open transaction may still take.
pub(super) struct Pacing {
    throttle_max: Duration,
    /// The bytes of input records per transaction. It is unlimited until a broker throttles.
    limit: usize,
    taken: usize,
    /// The longest throttle time in the open transaction.
    throttle: Duration,
    throttled_until: Mono,
}

impl Pacing {
    pub(super) fn new(transaction_timeout: Duration) -> Pacing {
        let throttle_max = transaction_timeout / TIMEOUT_SHARE;
        Pacing {
            throttle_max,
            limit: usize::MAX,
            taken: 0,
            throttle: Duration::ZERO,
            throttled_until: Mono(0),
        }
    }

    /// Counts an input record of this size.
    pub(super) fn take(&mut self, bytes: usize) {
        self.taken += bytes;
    }

    /// Whether the transaction must be committed before it takes more.
    pub(super) fn is_full(&self) -> bool {
        self.taken >= self.limit || self.taken > 0 && !self.throttle.is_zero()
    }

    /// Whether records may be processed now.
    pub(super) fn admits(&self, now: Mono) -> bool {
        !self.is_full() && self.throttled_until <= now
    }

    /// Notes the throttle time of a write.
    pub(super) fn note_throttle(&mut self, throttle: Duration, now: Mono) {
        self.throttle = self.throttle.max(throttle);
        self.throttled_until = self.throttled_until.max(now + throttle);
    }

    /// Sizes the next transaction. Returns the throttle time of the one that has ended, if that was too long.
    pub(super) fn end_transaction(&mut self) -> Option<Duration> {
        let (taken, throttle) = (std::mem::take(&mut self.taken), std::mem::take(&mut self.throttle));
        if throttle > self.throttle_max {
            self.limit = ((taken as f64 * self.throttle_max.div_duration_f64(throttle)) as usize).max(1);
            return Some(throttle);
        }
        if throttle.is_zero() && taken >= self.limit {
            self.limit = self.limit.saturating_add(self.limit / 4 + 1);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_throttle_shrinks_the_next_transaction_and_delays_it() {
        let mut pacing = Pacing::new(Duration::from_secs(8));
        pacing.take(2_000_000);
        assert!(pacing.admits(Mono(0)));
        pacing.note_throttle(Duration::from_secs(20), Mono(0));
        assert!(pacing.is_full());
        assert_eq!(pacing.end_transaction(), Some(Duration::from_secs(20)));
        let later = Mono(0) + Duration::from_secs(20);
        assert!(!pacing.admits(Mono(1)) && pacing.admits(later));
        pacing.take(100_000);
        assert!(pacing.is_full());
        assert_eq!(pacing.end_transaction(), None);
        pacing.take(100_000);
        assert!(!pacing.is_full(), "it grows again without a throttle");
    }
}
