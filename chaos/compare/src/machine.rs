//! How much of the machine a measurement has left idle.

use std::fs;

/// With a smaller idle share, latencies measure the queue for a core.
pub(crate) const SATURATED_BELOW: f64 = 0.1;

/// The idle and the total time of all cores, in ticks.
pub(crate) struct Cores(f64, f64);

impl Cores {
    pub(crate) fn now() -> Cores {
        let stat = fs::read_to_string("/proc/stat").expect("this is Linux");
        let ticks: Vec<f64> = stat.split_whitespace().skip(1).take(8).flat_map(str::parse).collect();
        // A core that waits for a disk is idle too.
        Cores(ticks[3] + ticks[4], ticks.iter().sum())
    }

    /// The idle share since then, from 0 to 1.
    pub(crate) fn idle_since(&self) -> f64 {
        let now = Cores::now();
        (now.0 - self.0) / (now.1 - self.1)
    }
}
