//! The settings of clients that the checkers depend on. They are also part of the simulator's plans.

use ottla_client::group::Protocol;
use serde::{Deserialize, Serialize};

/// The timestamps that a producer gives its records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Timestamps {
    /// The time of sending.
    #[default]
    Now,
    /// No timestamp.
    Absent,
    /// Ten years ago.
    Past,
    /// In ten years.
    Future,
    /// Each record uses one of the other variants.
    Mixed,
}

/// A member of the consumer group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MemberPlan {
    /// The group protocol.
    #[serde(with = "ProtocolText")]
    pub protocol: Protocol,
    /// Whether the member has a `group.instance.id`.
    pub is_static: bool,
    /// Whether the member subscribes with a regular expression, if its protocol supports that.
    pub has_pattern: bool,
    /// Whether the member uses a non-default assignor: round-robin instead of range in the classic protocol,
    /// and range instead of uniform in the consumer protocol.
    pub takes_turns: bool,
    /// Whether a member of a classic group uses the cooperative sticky assignor, and so keeps its partitions
    /// during a rebalance.
    #[serde(default)]
    pub cooperates: bool,
    /// Milliseconds between two heartbeats.
    pub heartbeat_ms: u64,
    /// The maximum time in milliseconds that the member spends processing the records of one poll.
    pub work_ms: u64,
    /// The member commits after one in this many polls that return records.
    pub commits_one_in: u64,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Protocol")]
enum ProtocolText {
    Classic,
    Consumer,
}
