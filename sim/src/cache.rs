//! Tracks which parts of a file are in the page cache, and which tasks must not block on a cache miss.

use std::{cell::Cell, future::poll_fn, ops::Range};

/// A task, boxed so that the executor is compiled only once for all task types.
pub(crate) type Task = std::pin::Pin<Box<dyn Future<Output = ()> + Send>>;

/// The unit of caching. The kernel reads ahead and evicts runs of pages, which have a fixed size in this
/// model.
const RUN_BYTES: u64 = 256 * 1024;
/// The idle time after which a run of a clean file is evicted.
const EVICTED_AFTER_NS: u64 = 3_000_000_000;

/// The kind of thread on which the current code would run in production.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Thread {
    /// Code that bypasses the cache model, such as a checker. Its reads do not affect the cache.
    Outside,
    /// A thread that serves connections, running the named task.
    Serving(&'static str),
    /// A thread that may block on disk I/O.
    Background,
}

thread_local! {
    static THREAD: Cell<Thread> = const { Cell::new(Thread::Outside) };
}

/// A guard that restores the caller's `Thread`, even after a panic.
struct Restore(Thread);

impl Drop for Restore {
    fn drop(&mut self) {
        THREAD.set(self.0);
    }
}

impl Thread {
    pub(crate) fn current() -> Thread {
        THREAD.get()
    }

    pub(crate) fn run<T>(self, work: impl FnOnce() -> T) -> T {
        let _restore = Restore(THREAD.replace(self));
        work()
    }

    pub(crate) fn host(self, mut task: Task) -> Task {
        Box::pin(poll_fn(move |context| self.run(|| task.as_mut().poll(context))))
    }
}

/// The eviction time of each run of a file.
#[derive(Clone, Debug, Default)]
pub(crate) struct Residency(Vec<u64>);

fn runs(bytes: Range<u64>) -> Range<usize> {
    if bytes.is_empty() {
        0..0
    } else {
        (bytes.start / RUN_BYTES) as usize..bytes.end.div_ceil(RUN_BYTES) as usize
    }
}

impl Residency {
    pub(crate) fn has(&self, bytes: Range<u64>, now_ns: u64) -> bool {
        runs(bytes).all(|run| self.0.get(run).is_some_and(|until| now_ns < *until))
    }

    pub(crate) fn touch(&mut self, bytes: Range<u64>, now_ns: u64) {
        let runs = runs(bytes);
        self.0.resize(self.0.len().max(runs.end), 0);
        self.0[runs].fill(now_ns + EVICTED_AFTER_NS);
    }
}
