//! The time of a request, split into Kafka's phases.

use std::time::Duration;

use ottla_core::types::Mono;
use ottla_net::messages::ApiKey;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};

/// The phases in their order: waiting behind earlier requests of the connection; work on the core; waiting for the disk, other
/// nodes or new records; the delay of a quota; writing the response.
pub const PHASES: [&str; 5] = ["queue", "local", "remote", "throttle", "send"];

/// A request that was answered.
#[derive(Clone, Copy, Debug)]
pub struct Timed<'a> {
    /// The request's API.
    pub key: ApiKey,
    /// The number that the client gave the request.
    pub correlation_id: i32,
    /// The client's id.
    pub client: &'a str,
    /// The client's address.
    pub host: &'a str,
    /// The time of each of the [`PHASES`].
    pub phases: [Duration; PHASES.len()],
}

/// A histogram from 50 µs to 13 s.
pub(crate) fn latencies() -> Histogram {
    Histogram::new(exponential_buckets(0.000_05, 4.0, 10))
}

/// Produce and Fetch are timed once in so long on a connection: reading the clock for each would cost more than they do.
const SAMPLE_EVERY: Duration = Duration::from_millis(2);

/// Times one request of a connection at a time.
#[derive(Default)]
pub(crate) struct Stopwatch {
    /// When the connection last received bytes.
    pub(crate) arrived: Mono,
    next_sample: Mono,
    lap: Option<Lap>,
}

/// The request that is being timed.
struct Lap {
    key: ApiKey,
    correlation_id: i32,
    throttle_ms: i32,
    arrived: Mono,
    began: Mono,
    /// The begin, plus the work so far.
    worked: Option<Mono>,
    answered: Option<Mono>,
}

impl Stopwatch {
    /// Begins to time a request if it is its turn; says whether it is.
    #[inline]
    pub(crate) fn begin(&mut self, key: ApiKey, correlation_id: i32, throttle_ms: i32, now: Mono) -> bool {
        let is_frequent = matches!(key, ApiKey::Produce | ApiKey::Fetch);
        if is_frequent && now < self.next_sample || self.lap.is_some() {
            return false;
        }
        if is_frequent {
            self.next_sample = now + SAMPLE_EVERY;
        }
        let arrived = self.arrived.min(now);
        self.lap =
            Some(Lap { key, correlation_id, throttle_ms, arrived, began: now, worked: None, answered: None });
        true
    }

    /// The core has done its part without a pause, as for a produce request that is appended.
    pub(crate) fn appended(&mut self, now: impl FnOnce() -> Mono) {
        if let Some(lap) = &mut self.lap {
            lap.worked.get_or_insert_with(now);
        }
    }

    /// The core has worked for so long in all.
    pub(crate) fn worked(&mut self, time: Duration) {
        if let Some(lap) = &mut self.lap {
            lap.worked = Some(lap.began + time);
        }
    }

    /// The response is ready.
    pub(crate) fn answered(&mut self, now: Mono) {
        if let Some(lap) = &mut self.lap {
            lap.answered.get_or_insert(now);
        }
    }

    /// All responses are sent: returns the timed request if it is among them.
    pub(crate) fn sent(&mut self, now: impl FnOnce() -> Mono) -> Option<Timed<'static>> {
        let Lap { key, correlation_id, throttle_ms, arrived, began, worked, answered } =
            self.lap.take_if(|lap| lap.answered.is_some())?;
        let (worked, answered) = (worked.unwrap_or(began), answered?);
        let throttle = Duration::from_millis(throttle_ms.max(0) as u64);
        let phases = [
            began.since(arrived),
            worked.since(began),
            answered.since(worked),
            throttle,
            now().since(answered),
        ];
        Some(Timed { key, correlation_id, client: "", host: "", phases })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_phases_add_up_and_frequent_requests_are_sampled() {
        let mut watch = Stopwatch { arrived: Mono(10), ..Stopwatch::default() };
        assert!(watch.begin(ApiKey::Produce, 7, 0, Mono(11)));
        [13, 14].into_iter().for_each(|at| watch.appended(|| Mono(at)));
        assert!(watch.sent(|| Mono(15)).is_none());
        watch.answered(Mono(16));
        assert_eq!(watch.sent(|| Mono(20)).unwrap().phases.map(|time| time.as_nanos()), [1, 2, 3, 0, 4]);
        assert!(!watch.begin(ApiKey::Produce, 8, 0, Mono(21)));
        assert!(watch.begin(ApiKey::Metadata, 9, 0, Mono(22)));
    }
}
