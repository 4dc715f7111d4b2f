//! The members and states of a classic group.

use bytes::Bytes;

use crate::{shard::Ticket, types::Mono};

/// The state of a classic group, named as in Kafka.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum State {
    /// The group has no members.
    Empty,
    /// The group is waiting for members to join.
    PreparingRebalance,
    /// The group is waiting for the leader's assignment.
    CompletingRebalance,
    /// The assignment for this generation is in effect.
    Stable,
}

impl State {
    /// Returns the name that admin tools show.
    pub fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::PreparingRebalance => "PreparingRebalance",
            State::CompletingRebalance => "CompletingRebalance",
            State::Stable => "Stable",
        }
    }
}

/// The size of a protocol in memory without its name and its metadata, in bytes.
pub(super) const PROTOCOL_BYTES: usize = size_of::<(String, Bytes)>();

/// A member of a classic group.
#[derive(Clone, Debug, Hash)]
pub struct Member {
    /// The member's `group.instance.id`.
    pub instance: Option<String>,
    /// The client's `client.id`.
    pub client_id: String,
    /// The client's host.
    pub client_host: String,
    pub(super) rebalance_timeout_ms: i32,
    pub(super) session_timeout_ms: i32,
    pub(super) protocols: Vec<(String, Bytes)>,
    /// The member's assignment.
    pub assignment: Bytes,
    pub(super) joining: Option<Ticket>,
    pub(super) syncing: Option<Ticket>,
    /// Whether the member is still waiting for the response to its first join.
    pub(super) is_new: bool,
    /// When the member's session expires, unless it is renewed.
    pub(super) due: Mono,
    /// The member's position in the join order.
    pub(super) arrival: u64,
}

impl Member {
    /// Returns the member's metadata for a protocol.
    pub fn metadata(&self, protocol: &str) -> Bytes {
        self.protocols.iter().find(|(name, _)| name == protocol).map_or_else(Bytes::new, |(_, m)| m.clone())
    }

    /// Returns the memory that the coordinator keeps for the member, in bytes.
    pub(super) fn bytes(&self) -> usize {
        let protocols =
            self.protocols.iter().map(|(name, metadata)| PROTOCOL_BYTES + name.len() + metadata.len());
        let names =
            self.client_id.len() + self.client_host.len() + self.instance.as_ref().map_or(0, String::len);
        size_of::<Member>() + names + protocols.sum::<usize>() + self.assignment.len()
    }

    /// Whether the member's session can expire. A member that is waiting for a join or sync response counts
    /// as alive, unless it is new.
    pub(super) fn can_expire(&self) -> bool {
        self.is_new || self.joining.is_none() && self.syncing.is_none()
    }
}
