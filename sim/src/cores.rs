//! The cores of a simulated process, which a disk call can block.
//!
//! All tasks share one real thread, so none can stop in the middle of a poll. A call that blocks therefore takes effect, and its
//! task runs on to its next `await`. From then on, no task of that core runs until the call would have returned.

use std::{
    cell::Cell,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

thread_local! {
    /// The core of the running task, if it has one.
    static CORE: Cell<Option<usize>> = const { Cell::new(None) };
    /// When the blocking call of the running task returns.
    static BLOCKED_UNTIL_NS: Cell<Option<u64>> = const { Cell::new(None) };
}

/// The latest period for which a thread is blocked.
#[derive(Debug, Default)]
pub(crate) struct Hold {
    start_ns: AtomicU64,
    end_ns: AtomicU64,
}

impl Hold {
    pub(crate) fn set(&self, start_ns: u64, end_ns: u64) {
        self.start_ns.store(start_ns, Ordering::Relaxed);
        self.end_ns.store(end_ns, Ordering::Relaxed);
    }

    /// Returns the end of the period, or `None` if the thread was never blocked.
    pub(crate) fn end_ns(&self) -> Option<u64> {
        Some(self.end_ns.load(Ordering::Relaxed)).filter(|end_ns| *end_ns > 0)
    }
}

/// The cores of one process.
#[derive(Debug)]
pub(crate) struct Cores {
    holds: Vec<Hold>,
    /// Clients are disconnected once a core has been blocked for this long.
    limit_ns: AtomicU64,
}

impl Cores {
    pub(crate) fn new(count: usize) -> Cores {
        Cores { holds: (0..count).map(|_| Hold::default()).collect(), limit_ns: AtomicU64::new(u64::MAX) }
    }

    pub(crate) fn set_limit(&self, limit: Option<Duration>) {
        self.limit_ns.store(limit.map_or(u64::MAX, |limit| limit.as_nanos() as u64), Ordering::Relaxed);
    }

    /// Returns when a hold that begins at `start_ns` reaches the limit.
    pub(crate) fn overdue_ns(&self, start_ns: u64) -> u64 {
        start_ns.saturating_add(self.limit_ns.load(Ordering::Relaxed))
    }

    pub(crate) fn count(&self) -> usize {
        self.holds.len()
    }

    /// Returns the hold of a core. The numbers wrap around, as in production.
    pub(crate) fn get(&self, core: usize) -> &Hold {
        &self.holds[core % self.holds.len()]
    }

    /// Returns the longest time for which any currently blocked core has been blocked.
    pub(crate) fn longest_hold(&self, now_ns: u64) -> Duration {
        let blocked = self.holds.iter().filter(|hold| hold.end_ns().is_some_and(|end_ns| now_ns < end_ns));
        let start_ns = blocked.map(|hold| hold.start_ns.load(Ordering::Relaxed)).min();
        Duration::from_nanos(now_ns - start_ns.unwrap_or(now_ns))
    }
}

/// Returns the core of the running task. A process's main task runs on the first.
pub(crate) fn current() -> usize {
    CORE.get().unwrap_or(0)
}

/// Blocks the thread of the running task, from the end of its poll until `end_ns`.
pub(crate) fn block_until(end_ns: u64) {
    BLOCKED_UNTIL_NS.set(BLOCKED_UNTIL_NS.get().max(Some(end_ns)));
}

/// Runs `work` on a core, or on another thread if `core` is `None`. Also returns the time until which `work`
/// has blocked that thread.
pub(crate) fn run_on<T>(core: Option<usize>, work: impl FnOnce() -> T) -> (T, Option<u64>) {
    let outer_core = CORE.replace(core);
    let outer_block = BLOCKED_UNTIL_NS.take();
    let result = work();
    CORE.set(outer_core);
    (result, BLOCKED_UNTIL_NS.replace(outer_block))
}
