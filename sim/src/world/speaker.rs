//! Remarks and log lines by code that has no environment, such as a logger.

use std::{cell::RefCell, fmt, future::poll_fn, sync::Arc};

use super::{
    Life, World,
    observer::{LogLine, Step},
};
use crate::cache::Task;

type Speaker = Arc<(World, Arc<Life>)>;

thread_local! {
    /// The process whose task runs.
    static SPEAKER: RefCell<Option<Speaker>> = const { RefCell::new(None) };
}

/// A process that has ended may still run until it is killed. Nobody hears it then.
fn speaker() -> Option<Speaker> {
    SPEAKER.with_borrow(Clone::clone).filter(|speaker| speaker.0.is_free() && speaker.1.check().is_ok())
}

/// Adds a remark of the node whose task runs ([`World::remark`]). Outside a task it does nothing.
pub fn remark(remark: fmt::Arguments<'_>) {
    if let Some((world, life)) = speaker().as_deref() {
        world.remark(&life.node, remark);
    }
}

/// Reports a log line of the node whose task runs to the world's observer. Outside a task it does nothing.
pub fn log(line: &LogLine) {
    if let Some((world, life)) = speaker().as_deref() {
        world.observe(&life.node, Step::Log(line));
    }
}

/// Lets a task speak for its process.
pub(crate) fn speaking(world: World, life: Arc<Life>, mut task: Task) -> Task {
    let speaker = Arc::new((world, life));
    Box::pin(poll_fn(move |context| {
        SPEAKER.set(Some(speaker.clone()));
        let _turn = Turn;
        task.as_mut().poll(context)
    }))
}

/// Ends a node's turn, after a panic too.
struct Turn;

impl Drop for Turn {
    fn drop(&mut self) {
        SPEAKER.take();
    }
}
