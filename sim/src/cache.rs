//! Which parts of a file the page cache has, and which tasks must not wait for the others.

use std::{cell::Cell, future::poll_fn, ops::Range};

/// A boxed task: the executor is compiled once for all of them.
pub(crate) type Task = std::pin::Pin<Box<dyn Future<Output = ()> + Send>>;

/// The kernel reads ahead and evicts in runs. These are of one size here.
const RUN_BYTES: u64 = 256 * 1024;
/// A run of a clean file is evicted once it has not been used for so long.
const EVICTED_AFTER_NS: u64 = 3_000_000_000;

/// Where the running code would run in production.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Thread {
    /// It is a checker's, and leaves the cache as it is.
    Outside,
    /// In the task of this name, on a thread that serves connections.
    Serving(&'static str),
    /// On a thread that may wait for a disk.
    Background,
}

thread_local! {
    static THREAD: Cell<Thread> = const { Cell::new(Thread::Outside) };
}

/// Restores the thread of the caller, after a panic too.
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

/// Until when each run of a file stays cached.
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
