//! Lets idle time pass in one step.

use std::time::Duration;

use super::World;

/// The time that a receiver gets to process a segment before a leap.
const PROCESSING_NS: u64 = 100_000;
/// If the network never becomes quiet, the leap happens anyway after this many milliseconds.
const WAIT_MAX_MS: u64 = 5_000;

impl World {
    /// Advances the monotonic and wall clocks of all nodes by `time`, without running anything in between.
    /// Every timer that falls into the leap fires at its end, as if all machines had been suspended together.
    ///
    /// First waits until no segment is in flight, because a heartbeat that took a day would make its sender's
    /// clock look wrong.
    pub async fn leap(&self, time: Duration) {
        for _ in 0..WAIT_MAX_MS {
            if self.is_network_quiet() {
                break;
            }
            self.sleep(Duration::from_millis(1)).await;
        }
        self.trace("plan", format_args!("all clocks leap by {time:?}"));
        self.0.time.advance(time);
    }

    fn is_network_quiet(&self) -> bool {
        let since_ns = self.now_ns().saturating_sub(PROCESSING_NS);
        let state = self.state();
        state.net.pipes.iter().all(|pipe| !(since_ns..u64::MAX).contains(&pipe.lock().last_arrival_ns))
    }
}
