//! The state of a broker that has had to wait for the cluster's format version to be raised.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

/// A waiting broker accepts connections before it has opened its logs, so that an operator can remove a node that is gone.
#[derive(Default)]
pub(crate) struct FormatWait {
    is_restricting: AtomicBool,
    reason: Mutex<Option<String>>,
}

impl FormatWait {
    /// Records why the broker waits, and restricts requests. Returns whether the reason has changed.
    pub(crate) fn wait_for(&self, reason: &str) -> bool {
        self.is_restricting.store(true, Ordering::SeqCst);
        self.reason.lock().replace(reason.to_owned()).as_deref() != Some(reason)
    }

    /// Records that the format version has been raised. Requests stay restricted while the logs are opened.
    pub(crate) fn end(&self) {
        *self.reason.lock() = None;
    }

    /// Lifts the restriction, once the logs are open.
    pub(crate) fn admit_clients(&self) {
        self.is_restricting.store(false, Ordering::SeqCst);
    }

    /// Whether clients may send only the requests that `Api::is_for_upgrade` lists.
    pub(crate) fn is_restricting(&self) -> bool {
        self.is_restricting.load(Ordering::SeqCst)
    }

    /// Why the broker waits, if it does.
    pub(crate) fn reason(&self) -> Option<String> {
        self.reason.lock().clone()
    }
}
