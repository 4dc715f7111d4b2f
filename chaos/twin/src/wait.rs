//! Polling for what a broker does in its own time.

use std::{
    thread,
    time::{Duration, Instant},
};

/// The pause while a broker or one of its coordinators starts.
pub(crate) const SLOWLY: Duration = Duration::from_millis(50);
/// The pause between the steps of a case.
pub(crate) const QUICKLY: Duration = Duration::from_millis(5);

/// Polls until a condition holds, and returns whether it did `within` the limit.
pub(crate) fn wait_until(within: Duration, pause: Duration, mut holds: impl FnMut() -> bool) -> bool {
    let deadline = Instant::now() + within;
    while !holds() {
        if Instant::now() > deadline {
            return false;
        }
        thread::sleep(pause);
    }
    true
}
