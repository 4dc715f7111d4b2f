//! Trace annotations and log lines from code that has no access to an environment, such as a logger.

use std::{cell::RefCell, fmt, future::poll_fn, sync::Arc};

use super::{
    Life, World,
    observer::{LogLine, Step},
};
use crate::cache::Task;

type CurrentProcess = Arc<(World, Arc<Life>)>;

thread_local! {
    /// The process that owns the running task.
    static CURRENT_PROCESS: RefCell<Option<CurrentProcess>> = const { RefCell::new(None) };
}

/// Returns the current process. A process that has ended may still run until it is killed, but its output is
/// discarded.
fn current_process() -> Option<CurrentProcess> {
    CURRENT_PROCESS
        .with_borrow(Clone::clone)
        .filter(|process| process.0.is_free() && process.1.check().is_ok())
}

/// Adds a trace annotation for the running task's node ([`World::remark`]). Does nothing outside a task.
pub fn remark(remark: fmt::Arguments<'_>) {
    if let Some((world, life)) = current_process().as_deref() {
        world.remark(&life.node, remark);
    }
}

/// Reports a log line from the running task's node to the world's observer. Does nothing outside a task.
pub fn log(line: &LogLine) {
    if let Some((world, life)) = current_process().as_deref() {
        world.observe(&life.node, Step::Log(line));
    }
}

/// Wraps `task` so that its trace annotations and log lines are attributed to its process.
pub(crate) fn with_process(world: World, life: Arc<Life>, mut task: Task) -> Task {
    let process = Arc::new((world, life));
    Box::pin(poll_fn(move |context| {
        CURRENT_PROCESS.set(Some(process.clone()));
        let _guard = ProcessGuard;
        task.as_mut().poll(context)
    }))
}

/// A guard that clears the current process after a poll, even if the task panics.
struct ProcessGuard;

impl Drop for ProcessGuard {
    fn drop(&mut self) {
        CURRENT_PROCESS.take();
    }
}
