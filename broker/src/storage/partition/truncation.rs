//! The state of a follower's truncation: lower the checkpoint, truncate the log, and sync.
//!
//! A truncation does not begin while a role change is pending. A role change waits for one that has begun.

use ottla_core::types::Offset;

#[derive(Default)]
pub(super) struct Truncation {
    is_running: bool,
    /// The directory's checkpoint may hold a later recovery point than the log's own. This outlasts an
    /// abandoned truncation.
    is_above_checkpoint: bool,
    /// The log start offset to checkpoint while the log is about to be emptied and restarted.
    restart_at: Option<Offset>,
}

impl Truncation {
    /// Returns whether a checkpoint must be written first.
    pub(super) fn begin(&mut self, restart_at: Option<Offset>, lowers_recovery_point: bool) -> bool {
        self.is_running = true;
        self.restart_at = restart_at;
        self.is_above_checkpoint |= lowers_recovery_point;
        self.is_above_checkpoint || restart_at.is_some()
    }

    pub(super) fn checkpoint_written(&mut self) {
        self.is_above_checkpoint = false;
    }

    pub(super) fn log_truncated(&mut self) {
        self.restart_at = None;
    }

    /// The truncation has been synced or abandoned.
    pub(super) fn end(&mut self) {
        self.is_running = false;
        self.restart_at = None;
    }

    pub(super) fn is_running(&self) -> bool {
        self.is_running
    }

    pub(super) fn restart_at(&self) -> Option<Offset> {
        self.restart_at
    }
}
