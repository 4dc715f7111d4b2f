//! The committed metadata and the settings, as they are now for everybody in this process.

use std::sync::Arc;

use parking_lot::RwLock;

/// The latest of something that is only ever replaced whole.
#[derive(Default)]
pub(crate) struct Published<T>(RwLock<Arc<T>>);

impl<T> Published<T> {
    pub(crate) fn new(first: T) -> Published<T> {
        Published(RwLock::new(Arc::new(first)))
    }

    /// As it is by now.
    pub(crate) fn latest(&self) -> Arc<T> {
        self.0.read().clone()
    }

    /// From now on it is this.
    pub(crate) fn publish(&self, next: Arc<T>) {
        *self.0.write() = next;
    }
}
