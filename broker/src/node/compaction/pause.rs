//! Pauses compaction while `log.cleaner.backoff.ms` is raised, so that no segment is replaced while a backup copies the files.

use std::time::Duration;

use parking_lot::Mutex;

/// The default of `log.cleaner.backoff.ms`. A longer backoff is a pause, which holds for every log.
pub(super) const USUAL_BACKOFF_MAX: Duration = Duration::from_secs(15);

/// Tells whether a pause has begun since the cleaner's present pass became due.
#[derive(Default)]
pub(crate) struct Pause {
    /// The backoff under which the pass became due. A run on request belongs to no pass.
    scheduled_with: Mutex<Option<Duration>>,
}

impl Pause {
    pub(super) fn begin_pass(&self, backoff: Duration) {
        *self.scheduled_with.lock() = Some(backoff);
    }

    /// Whether the pass must stop, given the latest `backoff`.
    pub(super) fn interrupts(&self, backoff: Duration) -> bool {
        self.scheduled_with.lock().is_some_and(|scheduled| backoff > scheduled.max(USUAL_BACKOFF_MAX))
    }
}
