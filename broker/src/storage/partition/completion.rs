//! The state of the task that completes a partition's writes when they do not complete at once.

use std::task::Waker;

#[derive(Default)]
pub(super) struct CompletionTask {
    is_running: bool,
    /// Set while the directory counts the task's write as in flight.
    waker: Option<Waker>,
}

impl CompletionTask {
    pub(super) fn is_running(&self) -> bool {
        self.is_running
    }

    pub(super) fn started(&mut self) {
        self.is_running = true;
    }

    pub(super) fn polled(&mut self, is_done: bool, waker: Option<Waker>) {
        self.is_running &= !is_done;
        self.waker = waker;
    }

    /// Wakes the task when its log goes offline. That drops the write's ticket, which would have woken it.
    pub(super) fn interrupt(&mut self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}
