//! The reasons for which a partition's log must not change in some way.
//!
//! They are independent, so any can hold together: a move ends with a role change, and shutdown can interrupt
//! both.
//!
//! | While | Appends | Truncation | Compaction | A new local start |
//! |---|---|---|---|---|
//! | a role change is pending | no | none begins | yes | yes |
//! | the log is copied to another directory | yes | yes | no | no |
//! | the broker shuts down | no | yes | yes | no |

#[derive(Default)]
pub(super) struct Suspensions {
    is_changing_role: bool,
    is_moving: bool,
    is_shutting_down: bool,
}

impl Suspensions {
    pub(super) fn begin_role_change(&mut self) {
        self.is_changing_role = true;
    }

    pub(super) fn end_role_change(&mut self) {
        self.is_changing_role = false;
    }

    pub(super) fn set_moving(&mut self, is_moving: bool) {
        self.is_moving = is_moving;
    }

    /// This is permanent, because the final checkpoint would not cover later changes.
    pub(super) fn shut_down(&mut self) {
        self.is_shutting_down = true;
    }

    pub(super) fn is_changing_role(&self) -> bool {
        self.is_changing_role
    }

    pub(super) fn may_append(&self) -> bool {
        !self.is_changing_role && !self.is_shutting_down
    }

    /// Compaction would replace files that are being copied.
    pub(super) fn may_compact(&self) -> bool {
        !self.is_moving
    }

    pub(super) fn may_change_start(&self) -> bool {
        !self.is_moving && !self.is_shutting_down
    }
}
