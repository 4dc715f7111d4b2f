//! Percentiles of latencies.

use std::time::{Duration, Instant};

/// The p50 and p99, in milliseconds.
pub(crate) fn percentiles(mut times: Vec<Duration>) -> [f64; 2] {
    times.sort();
    [50, 99].map(|percent| times[times.len() * percent / 100].as_secs_f64() * 1e3)
}

/// The p50 and p99 of `count` calls.
pub(crate) fn of_calls(count: usize, mut call: impl FnMut()) -> [f64; 2] {
    let timed = |_| {
        let began = Instant::now();
        call();
        began.elapsed()
    };
    percentiles((0..count).map(timed).collect())
}

/// One figure of each round, for each product.
pub(crate) fn column<const N: usize>(results: &[Vec<[f64; N]>], at: usize) -> Vec<Vec<f64>> {
    results.iter().map(|rounds| rounds.iter().map(|round| round[at]).collect()).collect()
}
