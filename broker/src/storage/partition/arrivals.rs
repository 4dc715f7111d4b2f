//! Tracks when records arrived at this replica. Lag in seconds is based on arrival times, because producers
//! can set arbitrary timestamps.

use std::time::Duration;

use ottla_core::types::{Mono, Offset};

const SAMPLES_MAX: usize = 48;
const RESOLUTION_NS: u64 = 1_000_000_000;

/// Samples of the log end offset since the log was opened. Older samples are further apart.
#[derive(Default)]
pub(super) struct Arrivals(Vec<(Offset, Mono)>);

impl Arrivals {
    /// Records the log end offset at `now`. With `reserves`, the second sample allocates the full capacity,
    /// so that later writes do not allocate.
    pub(super) fn note(&mut self, end: Offset, now: Mono, reserves: bool) {
        // The log may have been truncated.
        while self.0.pop_if(|(known, _)| end < *known).is_some() {}
        match &mut self.0[..] {
            [.., (known, _)] if *known == end => {}
            [_, .., (known, at)] if now.0 / RESOLUTION_NS == at.0 / RESOLUTION_NS => {
                (*known, *at) = (end, now)
            }
            _ => {
                if self.0.len() == SAMPLES_MAX {
                    // Drop the sample whose removal causes the smallest relative error in record ages.
                    let loss = |at: &usize| {
                        self.0[at + 1].1.since(self.0[at - 1].1).div_duration_f64(now.since(self.0[at - 1].1))
                    };
                    self.0.remove(
                        (1..SAMPLES_MAX - 1)
                            .min_by(|a, b| loss(a).total_cmp(&loss(b)))
                            .expect("there are samples"),
                    );
                } else if reserves && !self.0.is_empty() {
                    self.0.reserve_exact(SAMPLES_MAX - self.0.len());
                }
                self.0.push((end, now));
            }
        }
    }

    /// An offset below which all records had arrived at least `age` before `now`.
    pub(super) fn older_than(&self, age: Duration, now: Mono) -> Offset {
        self.0.iter().rfind(|(_, at)| age <= now.since(*at)).map_or(Offset(0), |(end, _)| *end)
    }

    /// Whether the record at `offset` is known to have arrived within the last two seconds.
    pub(super) fn is_recent(&self, offset: Offset, now: Mono) -> bool {
        let recent =
            self.0.windows(2).rev().take_while(|pair| now.0.saturating_sub(pair[1].1.0) < RESOLUTION_NS);
        recent.last().is_some_and(|pair| pair[0].0 <= offset)
    }

    /// The time by which the record at `offset` had arrived.
    pub(super) fn of(&self, offset: Offset) -> Option<Mono> {
        self.0.iter().find(|(end, _)| offset < *end).map(|(_, at)| *at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_stay_roughly_right_in_bounded_memory() {
        const DAY: u64 = 86_400;
        let (mut arrivals, second) = (Arrivals::default(), |n: u64| Mono(n * 1_000_000_000));
        (0..=DAY).for_each(|n| arrivals.note(Offset(n as i64 + 1), second(n), true));
        assert_eq!(arrivals.0.len(), SAMPLES_MAX);
        for age in [1, 10, 300, 3_600, 80_000] {
            let found = second(DAY).since(arrivals.of(Offset((DAY - age) as i64)).unwrap()).as_secs();
            assert!(age * 6 / 10 <= found && found <= age, "{found} s for a record of {age} s ago");
        }
    }
}
