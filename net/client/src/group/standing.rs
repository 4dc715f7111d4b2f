//! What a heartbeat of either protocol needs, and what it reports.

use std::time::Duration;

use ottla_base::types::Mono;

/// The answer to a heartbeat.
pub(super) struct Beaten {
    /// The coordinator asks for something.
    pub(super) is_asked: bool,
    /// The member's generation from now on.
    pub(super) generation: i32,
}

/// A member as its task knows it.
#[derive(Clone, Default)]
pub(super) struct Standing {
    pub(super) member: String,
    pub(super) generation: i32,
    /// The member is in the generation.
    pub(super) is_in: bool,
    pub(super) beaten_at: Mono,
    /// After so long without a heartbeat the next one is due.
    pub(super) interval: Duration,
    pub(super) polled_at: Mono,
    pub(super) is_dropped: bool,
}
