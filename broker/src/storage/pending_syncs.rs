//! Tracks the syncs in flight, because a network volume can hang without returning an error.

use std::{collections::BTreeMap, time::Duration};

use ottla_core::{env::Env, types::Mono};
use parking_lot::Mutex;

/// The throughput of a slow disk in bytes per second, which determines the extra time that a large sync is
/// allowed.
const SLOW_DISK_BYTES: u64 = 8 * 1024 * 1024;
/// The cost of syncing one more file, as an equivalent number of bytes.
const FILE_BYTES: u64 = SLOW_DISK_BYTES / 50;
/// The maximum extra time for a sync, so that leadership fails over before producers time out.
const EXTRA_TIME_MAX: Duration = Duration::from_secs(60);

/// The syncs of one directory.
pub(crate) struct PendingSyncs<E> {
    env: E,
    syncs: Mutex<Syncs>,
}

/// A guard for a sync in flight. Drop it when the sync completes or is abandoned.
pub(crate) struct InFlight<'a, E: Env> {
    pending: &'a PendingSyncs<E>,
    number: u64,
}

impl<E: Env> PendingSyncs<E> {
    pub(crate) fn new(env: E) -> PendingSyncs<E> {
        PendingSyncs { env, syncs: Mutex::default() }
    }

    /// Registers a sync of `bytes` bytes across `files` files and directories.
    pub(crate) fn begin(&self, bytes: u64, files: usize) -> InFlight<'_, E> {
        let bytes = bytes + files as u64 * FILE_BYTES;
        let number = self.syncs.lock().begin(bytes, self.env.now());
        InFlight { pending: self, number }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.syncs.lock().bytes.is_empty()
    }

    /// Returns how long the disk has made no progress, minus the time that a slow disk would need for the
    /// pending syncs.
    pub(crate) fn overdue(&self) -> Duration {
        self.syncs.lock().overdue(self.env.now())
    }
}

impl<E: Env> Drop for InFlight<'_, E> {
    fn drop(&mut self) {
        self.pending.syncs.lock().end(self.number, self.pending.env.now());
    }
}

#[derive(Default)]
struct Syncs {
    /// The size of each pending sync, including `FILE_BYTES` per file.
    bytes: BTreeMap<u64, u64>,
    /// The time when a sync last completed, or when one started on an idle disk.
    since: Mono,
}

impl Syncs {
    fn begin(&mut self, bytes: u64, now: Mono) -> u64 {
        if self.bytes.is_empty() {
            self.since = now;
        }
        let number = self.bytes.last_key_value().map_or(0, |(last, _)| last + 1);
        self.bytes.insert(number, bytes);
        number
    }

    fn end(&mut self, number: u64, now: Mono) {
        self.bytes.remove(&number);
        self.since = now;
    }

    fn overdue(&self, now: Mono) -> Duration {
        let more = Duration::from_secs(self.bytes.values().sum::<u64>() / SLOW_DISK_BYTES);
        let waited = if self.bytes.is_empty() { Duration::ZERO } else { now.since(self.since) };
        waited.saturating_sub(more.min(EXTRA_TIME_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Syncs {
        fn is_stuck(&self, now: Mono) -> bool {
            Duration::from_secs(10) <= self.overdue(now)
        }
    }

    #[test]
    fn a_disk_that_is_slow_is_not_stuck() {
        let at = |seconds: u64| Mono::default() + Duration::from_secs(seconds);
        let mut syncs = Syncs::default();
        assert!(!syncs.is_stuck(at(100)), "it was asked nothing");
        let long = syncs.begin(40 * SLOW_DISK_BYTES, at(100));
        let short = syncs.begin(0, at(120));
        assert!(!syncs.is_stuck(at(149)));
        assert!(syncs.is_stuck(at(150)));
        syncs.end(long, at(150));
        assert!(!syncs.is_stuck(at(159)), "the short one had to wait for the long one");
        assert!(syncs.is_stuck(at(160)));
        syncs.end(short, at(160));
        assert!(!syncs.is_stuck(at(300)));
        syncs.begin(u64::MAX, at(300));
        assert!(syncs.is_stuck(at(370)));
    }
}
