//! Measures the syncs that producers wait for, so that background work can yield to them.
//!
//! A sync that takes much longer than usual shows that the device has a queue. It *holds* all background work of the directory
//! for a multiple of that delay.

use std::{
    sync::atomic::{AtomicU64, AtomicUsize, Ordering},
    time::Duration,
};

use ottla_core::{env::Env, types::Mono};
use parking_lot::Mutex;

/// A disk is idle once this long has passed since the last sync.
const IDLE_AFTER: Duration = Duration::from_millis(200);
/// A sync is delayed by what it takes beyond twice the usual time, this margin, and the time for its bytes.
const MARGIN: Duration = Duration::from_millis(1);
const BYTE_NANOS: u64 = 2;
/// The usual time is within this range, so that a lasting overload does not become usual.
const USUAL: (Duration, Duration) = (Duration::from_micros(100), Duration::from_millis(20));
const HOLD_PER_DELAY: u32 = 4;
/// The longest hold, and the time after it in which there is none. An overloaded disk thus still compacts and deletes.
const HOLD_MAX: Duration = Duration::from_millis(750);
const HOLD_PAUSE: Duration = Duration::from_millis(250);

/// The producers' use of one directory.
pub(crate) struct Foreground<E> {
    env: E,
    in_flight: AtomicUsize,
    busy_until: AtomicU64,
    delays: Mutex<Delays>,
}

/// A sync in flight.
pub(crate) struct Measured<'a, E: Env> {
    foreground: &'a Foreground<E>,
    began: Mono,
    pub(super) bytes: u64,
}

/// The syncs since the last call of [`Foreground::take_totals`].
#[derive(Clone, Copy, Default)]
pub(crate) struct Totals {
    pub(crate) syncs: u32,
    pub(crate) took: Duration,
    pub(crate) delay: Duration,
    pub(crate) bytes: u64,
}

#[derive(Default)]
struct Delays {
    /// About the tenth percentile of recent syncs.
    usual: Option<Duration>,
    hold: std::ops::Range<Mono>,
    totals: Totals,
}

impl Delays {
    fn observe(&mut self, now: Mono, took: Duration, bytes: u64) {
        let usual = self.usual.unwrap_or(took);
        let next = if took < usual { usual - usual / 100 } else { usual + usual / 1_000 };
        self.usual = Some(next.min(2 * took).clamp(USUAL.0, USUAL.1));
        let delay = took.saturating_sub(2 * usual + MARGIN + Duration::from_nanos(bytes * BYTE_NANOS));
        self.totals.syncs = self.totals.syncs.saturating_add(1);
        self.totals.took += took;
        self.totals.delay += delay;
        self.totals.bytes += bytes;
        let was_longest = self.hold.end == self.hold.start + HOLD_MAX;
        if delay.is_zero() || was_longest && now < self.hold.end + HOLD_PAUSE {
            return;
        }
        let start = if now < self.hold.end { self.hold.start } else { now };
        self.hold = start..(now + HOLD_PER_DELAY * delay).max(self.hold.end).min(start + HOLD_MAX);
    }
}

impl<E: Env> Foreground<E> {
    pub(super) fn new(env: E) -> Foreground<E> {
        Foreground { env, in_flight: 0.into(), busy_until: 0.into(), delays: Mutex::default() }
    }

    /// Measures a sync of `bytes` until the result is dropped.
    pub(super) fn begin(&self, bytes: u64) -> Measured<'_, E> {
        self.in_flight.fetch_add(1, Ordering::Relaxed);
        Measured { foreground: self, began: self.env.now(), bytes }
    }

    /// Counts time for which the flusher has made producers wait.
    pub(super) fn note_throttled(&self, waited: Duration) {
        self.delays.lock().totals.delay += waited;
    }

    /// Whether producers have waited for a sync of late.
    pub(super) fn is_busy(&self) -> bool {
        self.in_flight.load(Ordering::Relaxed) > 0
            || self.env.now().0 < self.busy_until.load(Ordering::Relaxed)
    }

    /// The end of the latest hold.
    pub(super) fn held_until(&self) -> Mono {
        self.delays.lock().hold.end
    }

    /// Waits for the end of a hold. Background work calls this between its steps.
    pub(crate) async fn give_way(&self) {
        let latest = self.env.now() + HOLD_MAX;
        while let end = self.held_until().min(latest)
            && self.env.now() < end
        {
            self.env.sleep_until(end).await;
        }
    }

    pub(super) fn take_totals(&self) -> Totals {
        std::mem::take(&mut self.delays.lock().totals)
    }
}

impl<E: Env> Drop for Measured<'_, E> {
    fn drop(&mut self) {
        let (foreground, now) = (self.foreground, self.foreground.env.now());
        foreground.delays.lock().observe(now, now.since(self.began), self.bytes);
        foreground.busy_until.store((now + IDLE_AFTER).0, Ordering::Relaxed);
        foreground.in_flight.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The share of the time for which syncs of this many milliseconds hold the background, on a disk that usually takes one.
    fn held_percent(took_ms: impl Fn(u64) -> u64) -> u64 {
        let (mut delays, ms) = (Delays::default(), Duration::from_millis);
        delays.observe(Mono(0), ms(1), 0);
        let is_held = |at: &u64| {
            let now = Mono(0) + ms(*at);
            if at.is_multiple_of(20) {
                delays.observe(now, ms(took_ms(*at)), 0);
            }
            now < delays.hold.end
        };
        (1..=10_000).filter(is_held).count() as u64 / 100
    }

    #[test]
    fn background_work_is_held_by_delays_but_never_starved() {
        assert_eq!(held_percent(|_| 2), 0);
        assert_eq!(held_percent(|at| if at % 1_000 == 500 { 29 } else { 1 }), 10);
        assert_eq!(held_percent(|_| 200), 75);
    }
}
