//! Reduces the delays of a disk, a link or a process to two numbers that a single spike does not change.

use std::time::Duration;

/// The number of samples that a meter keeps. Each covers a second in which something was measured.
const SAMPLES: usize = 8;

/// A delay is usual if so many of them reach it.
const USUAL: usize = 5;

/// A suspect's usual delay is compared with the high delays of its peers. If all slow down at about the same time,
/// the high ones rise first, so the first to cross the limit is no outlier.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Latency {
    /// The delay that `USUAL` of the recent samples reach or exceed.
    #[prost(uint32, tag = "1")]
    pub usual_ms: u32,
    /// The second largest sample.
    #[prost(uint32, tag = "2")]
    pub high_ms: u32,
}

/// Measures the delay of operations, as a sliding window with one sample for each second that had any.
#[derive(Clone, Debug, Default)]
pub struct Meter {
    /// The sums of the present second, in microseconds: of the durations, and of each multiplied by its delay.
    total: u128,
    weighted: u128,
    /// The latest first.
    samples_ms: [u32; SAMPLES],
}

impl Meter {
    /// Records an operation that `took` so long, of which `expected` is no delay.
    ///
    /// It is weighted by its duration. A plain mean would hide a stall of 0.8 s among the quick operations that follow.
    pub fn record(&mut self, took: Duration, expected: Duration) {
        self.total += took.as_micros().max(1);
        self.weighted += took.as_micros() * took.saturating_sub(expected).as_micros();
    }

    /// Ends a second. It adds a sample only if something was recorded.
    pub fn end_second(&mut self) {
        if let Some(mean) = std::mem::take(&mut self.weighted).checked_div(std::mem::take(&mut self.total)) {
            self.samples_ms.rotate_right(1);
            self.samples_ms[0] = u32::try_from(mean / 1_000).unwrap_or(u32::MAX);
        }
    }

    /// Summarizes the window of samples. The present second is not included.
    pub fn latency(&self) -> Latency {
        let mut sorted = self.samples_ms;
        sorted.sort_unstable();
        Latency { usual_ms: sorted[SAMPLES - USUAL], high_ms: sorted[SAMPLES - 2] }
    }

    /// Whether more samples are needed even without traffic, to confirm a delay or to notice its end.
    pub fn is_suspicious(&self, limit_ms: u32) -> bool {
        self.samples_ms[0].max(self.latency().high_ms) >= limit_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(meter: &mut Meter, stall_ms: u64) -> Latency {
        meter.record(Duration::from_millis(stall_ms), Duration::ZERO);
        (stall_ms..1_000).for_each(|_| meter.record(Duration::from_millis(1), Duration::ZERO));
        meter.end_second();
        meter.latency()
    }

    #[test]
    fn a_stall_counts_once_it_recurs() {
        let mut meter = Meter::default();
        let seen =
            [800; 5].map(|stall_ms| second(&mut meter, stall_ms)).map(|seen| (seen.usual_ms, seen.high_ms));
        assert_eq!(seen, [(0, 0), (0, 640), (0, 640), (0, 640), (640, 640)]);
        (0..100).for_each(|_| meter.end_second());
        assert!(meter.is_suspicious(100), "seconds without operations show no recovery");
        assert_eq!([0; 4].map(|stall_ms| second(&mut meter, stall_ms).usual_ms), [640, 640, 640, 0]);
    }
}
