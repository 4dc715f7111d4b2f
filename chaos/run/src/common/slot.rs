//! Passes the result of a node's task to the run.

use std::sync::Arc;

use parking_lot::Mutex;

pub(crate) type Slot<T> = Arc<Mutex<Option<T>>>;

/// Returns a slot in which a task stores its result, and a function that takes the result out.
pub(crate) fn slot<T>() -> (Slot<T>, impl FnMut() -> Option<T>) {
    let slot: Slot<T> = Slot::default();
    let taken = slot.clone();
    (slot, move || taken.lock().take())
}
