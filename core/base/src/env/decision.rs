//! The decisions that a node reports to the simulator, which explains failures with them.

use std::fmt;

use crate::types::{LeaderEpoch, NodeId, Offset, PartitionIndex};

/// A decision of one of a node's state machines.
#[derive(Clone, Copy, Debug)]
pub struct Decision<'a> {
    /// What the decision is about.
    pub subject: Subject<'a>,
    /// The decision's effect.
    pub effect: Effect,
    /// The other node whose message or state has caused it.
    pub peer: Option<NodeId>,
    /// A description of the decision, as the rest of a sentence whose subject is the node.
    pub words: fmt::Arguments<'a>,
}

/// What a [`Decision`] is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject<'a> {
    /// A partition, by its topic's name.
    Partition(&'a str, PartitionIndex),
    /// A broker's registration or health.
    Broker(NodeId),
    /// The election and the log of the controllers.
    Quorum,
    /// Any other metadata.
    Metadata,
}

impl fmt::Display for Subject<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Partition(topic, index) => write!(f, "{topic}-{index}"),
            Subject::Broker(node) => write!(f, "broker {node}"),
            Subject::Quorum => f.write_str("quorum"),
            Subject::Metadata => f.write_str("metadata"),
        }
    }
}

/// What a [`Decision`] does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It changes only the node's own state, at once.
    Local,
    /// The node leads the quorum, because of the votes in this epoch.
    Leads(LeaderEpoch),
    /// The node votes for its peer, or for itself, in this epoch.
    Votes(LeaderEpoch),
    /// It is part of the batch of the metadata log at this offset and epoch, and counts only once that is committed.
    Appends(Offset, LeaderEpoch),
    /// The metadata below this offset is committed.
    Commits(Offset),
    /// The node asks the controller for a change.
    Proposes,
}
