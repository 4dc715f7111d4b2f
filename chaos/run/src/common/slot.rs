//! Passes the result of a node's task to the run.

use std::sync::{Arc, Mutex};

use crate::NO_PANIC;

pub(crate) type Slot<T> = Arc<Mutex<Option<T>>>;

/// Where a task leaves its result, and how it is taken from there.
pub(crate) fn slot<T>() -> (Slot<T>, impl FnMut() -> Option<T>) {
    let slot: Slot<T> = Slot::default();
    let taken = slot.clone();
    (slot, move || taken.lock().expect(NO_PANIC).take())
}
