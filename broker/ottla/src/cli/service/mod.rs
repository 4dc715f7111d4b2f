//! What the long-running commands share: the registry, the console, the mirror and Connect.

mod address;
mod thread;

use std::pin::Pin;

use futures_util::future::select;
use rustix::process::{Resource, Rlimit, Signal, getppid, getrlimit, setrlimit};
use tokio_util::sync::CancellationToken;

pub(super) use self::{
    address::Address,
    thread::{Listeners, ServiceThread, spawn_runtime},
};
use super::{
    Failure, Output,
    log::{Levels, Log, To},
    terminal::interruption,
};

/// A process that runs a service until it is interrupted. Its log is flushed when this is dropped.
pub(super) struct Foreground(Log);

impl Foreground {
    pub(super) fn start(log_format: Output) -> (Foreground, Levels) {
        let (log, levels) = Log::start(log_format);
        raise_descriptor_limit();
        (Foreground(log), levels)
    }

    /// Prints `announcement`, and runs `service` to its end. SIGINT and SIGTERM cancel `stopping`.
    pub(super) async fn run(
        &self,
        announcement: String,
        stopping: &CancellationToken,
        service: Pin<Box<dyn Future<Output = Result<(), Failure>> + '_>>,
    ) -> Result<(), Failure> {
        self.run_after(Some(announcement), stopping, service).await
    }

    /// Works like [`run`](Self::run), for a command whose output is its result.
    pub(super) async fn run_silently(
        &self,
        stopping: &CancellationToken,
        service: Pin<Box<dyn Future<Output = Result<(), Failure>> + '_>>,
    ) -> Result<(), Failure> {
        self.run_after(None, stopping, service).await
    }

    async fn run_after(
        &self,
        announcement: Option<String>,
        stopping: &CancellationToken,
        service: Pin<Box<dyn Future<Output = Result<(), Failure>> + '_>>,
    ) -> Result<(), Failure> {
        // Install the signal handlers first: a supervisor may send a signal as soon as it reads the announcement.
        let interrupted = interruption()?;
        announcement.into_iter().for_each(|line| self.0.say(To::Output, line + "\n"));
        let stop = async {
            interrupted.await;
            stopping.cancel();
            std::future::pending().await
        };
        select(service, Box::pin(stop)).await.factor_first().0
    }

    /// Prints `announcement`, and waits for SIGINT or SIGTERM while a [`ServiceThread`] does the work.
    pub(super) async fn wait(&self, announcement: String) -> Result<(), Failure> {
        let stopping = CancellationToken::new();
        let stopped = async {
            stopping.cancelled().await;
            Ok(())
        };
        self.run(announcement, &stopping, Box::pin(stopped)).await
    }
}

impl Drop for Foreground {
    fn drop(&mut self) {
        self.0.finish();
    }
}

/// Asks for `signal` when the process `parent` ends, where the kernel can tell. Returns whether that process still runs.
pub(super) fn end_with_parent(parent: i32, signal: Signal) -> bool {
    ottla_net::platform::signal_at_parent_death(signal);
    getppid().is_some_and(|now| now.as_raw_nonzero().get() == parent)
}

/// Aborts the process after a panic, which tokio would swallow in a task.
pub(super) fn abort_on_panic() {
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        report(panic);
        std::process::abort();
    }));
}

/// Each partition and each connection takes a descriptor.
pub(super) fn raise_descriptor_limit() {
    let limit = getrlimit(Resource::Nofile);
    // macOS reports no maximum, but may refuse more than its `OPEN_MAX`. If both fail, the current limit
    // stays.
    const OPEN_MAX: u64 = 10_240;
    let set = |current| setrlimit(Resource::Nofile, Rlimit { current, ..limit });
    let _ = set(limit.maximum).or_else(|_| set(limit.current.map(|current| current.max(OPEN_MAX))));
}
