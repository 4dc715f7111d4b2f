//! Remarks by code that has no environment, such as a logger.

use std::{cell::RefCell, fmt, future::poll_fn, sync::Arc};

use crate::world::{Task, World};

thread_local! {
    /// The node whose task runs, in a world that keeps its trace.
    static SPEAKER: RefCell<Option<(World, Arc<str>)>> = const { RefCell::new(None) };
}

/// Adds a remark of the node whose task runs ([`World::remark`]). Outside a task it does nothing.
pub fn remark(remark: fmt::Arguments<'_>) {
    if let Some((world, node)) = SPEAKER.with_borrow(Clone::clone).filter(|(world, _)| world.is_free()) {
        world.remark(&node, remark);
    }
}

/// Lets a task speak for its node.
pub(crate) fn speaking(world: World, node: Arc<str>, mut task: Task) -> Task {
    Box::pin(poll_fn(move |context| {
        SPEAKER.set(Some((world.clone(), node.clone())));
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
