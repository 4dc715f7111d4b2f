//! How long the syncs of one log directory take.

use std::time::Duration;

use ottla_core::health::meter::Meter;
use parking_lot::Mutex;
use prometheus_client::metrics::histogram::Histogram;

/// The time that a healthy but slow disk needs per byte, and per file after the first. Only time beyond this
/// counts as a delay.
const BYTE_NANOS: u64 = 40;
const FILE_TIME: Duration = Duration::from_millis(5);

pub(crate) struct SyncTimes {
    histogram: Histogram,
    meter: Mutex<Meter>,
}

impl SyncTimes {
    pub(super) fn new(histogram: Histogram) -> SyncTimes {
        SyncTimes { histogram, meter: Mutex::default() }
    }

    pub(crate) fn observe(&self, took: Duration, bytes: u64, files: usize) {
        self.histogram.observe(took.as_secs_f64());
        self.meter.lock().record(
            took,
            Duration::from_nanos(bytes * BYTE_NANOS) + FILE_TIME * files.saturating_sub(1) as u32,
        );
    }

    /// Ends the meter's current one-second interval, and returns its state.
    pub(crate) fn end_second(&self) -> Meter {
        let mut meter = self.meter.lock();
        meter.end_second();
        meter.clone()
    }
}
