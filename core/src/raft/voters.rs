//! The voter set, in which a voter is identified by its node id and directory id (KIP-853).
//!
//! A node that loses its disk also loses its votes and acknowledged entries, so it must count as a different
//! voter. The log therefore records each voter's directory id. A new cluster knows only the configured node
//! ids, and its quorum is *formed* in two steps:
//!
//! 1. Once all voters have fetched, the leader appends the voter set with their directory ids. Until step 2,
//!    elections and commits require all voters.
//! 2. Once all voters have that record, the leader appends a record that marks the quorum as formed. From
//!    then on, a majority is enough.
//!
//! Every voter and candidate therefore knows all the directory ids, unless it has never been part of the
//! quorum.

use std::collections::BTreeMap;

use crate::{
    collect::CollectTree,
    types::{NodeId, Offset, Uuid},
};

/// A node with its log directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplicaKey {
    /// The node.
    pub node: NodeId,
    /// The directory id, or zero if it is unknown.
    pub directory: Uuid,
}

/// Where a voter's controller listens.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct VoterEndpoint {
    /// The listener's name.
    pub listener: String,
    /// The host.
    pub host: String,
    /// The port.
    pub port: u16,
}

impl VoterEndpoint {
    /// Returns `host:port`, with an IPv6 host in brackets.
    pub fn address(&self) -> String {
        crate::env::net::join_address(&self.host, self.port)
    }
}

/// A voter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Voter {
    /// The voter's directory id. Zero matches any directory.
    pub directory: Uuid,
    /// The endpoints of the voter's controller. Empty if no other node needs to reach it.
    pub endpoints: Vec<VoterEndpoint>,
}

/// The voters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct VoterSet(BTreeMap<NodeId, Voter>);

impl VoterSet {
    /// Whether `replica` is a voter.
    pub fn has(&self, replica: ReplicaKey) -> bool {
        self.get(replica.node).is_some_and(|v| v.directory == Uuid::ZERO || v.directory == replica.directory)
    }

    /// Returns the voter with this node id.
    pub fn get(&self, node: NodeId) -> Option<&Voter> {
        self.0.get(&node)
    }

    /// The number of voters.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the set has no voters.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The voters, in the order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &Voter)> {
        self.0.iter().map(|(node, voter)| (*node, voter))
    }

    /// Returns the voters' node ids in ascending order.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.0.keys().copied()
    }

    /// Where a voter's controller listens.
    pub fn address(&self, node: NodeId) -> Option<String> {
        self.get(node)?.endpoints.first().map(VoterEndpoint::address)
    }

    /// Returns the set with a voter added, or replaced if its node is in the set.
    #[must_use]
    pub fn with(&self, node: NodeId, voter: Voter) -> VoterSet {
        let mut voters = self.clone();
        voters.0.insert(node, voter);
        voters
    }

    /// Returns the set without a node.
    #[must_use]
    pub fn without(&self, node: NodeId) -> VoterSet {
        let mut voters = self.clone();
        voters.0.remove(&node);
        voters
    }

    /// Whether the sets differ by at most one replica, so that every majority of one overlaps every majority
    /// of the other.
    pub fn differs_by_at_most_one(&self, other: &VoterSet) -> bool {
        let key = |(node, voter): (NodeId, &Voter)| ReplicaKey { node, directory: voter.directory };
        let lacks = |a: &VoterSet, b: &VoterSet| a.iter().map(key).filter(|replica| !b.has(*replica)).count();
        lacks(self, other) + lacks(other, self) <= 1
    }
}

impl FromIterator<(NodeId, Voter)> for VoterSet {
    fn from_iter<I: IntoIterator<Item = (NodeId, Voter)>>(voters: I) -> VoterSet {
        VoterSet(voters.into_iter().collect_tree())
    }
}

/// The current voter set, and the record that established it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Membership {
    /// The voters.
    pub voters: VoterSet,
    /// The offset of the voters record, or `None` if the set comes from the configuration.
    pub at: Option<Offset>,
    /// The voters before that record.
    pub before: VoterSet,
    /// The quorum is formed.
    pub is_formed: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(ids: &[(i32, u8)]) -> VoterSet {
        let voter = |(id, dir): &(i32, u8)| {
            (NodeId(*id), Voter { directory: Uuid([*dir; 16]), endpoints: Vec::new() })
        };
        ids.iter().map(voter).collect()
    }

    #[test]
    fn a_voter_is_a_node_and_its_directory() {
        let voters = set(&[(1, 1), (2, 0)]);
        let key = |node, dir| ReplicaKey { node: NodeId(node), directory: Uuid([dir; 16]) };
        assert!(voters.has(key(1, 1)) && !voters.has(key(1, 9)));
        assert!(voters.has(key(2, 7)), "a zero directory id matches any");
        assert!(!voters.has(key(3, 3)));
        assert!(voters.differs_by_at_most_one(&set(&[(1, 1), (2, 7)])));
        assert!(set(&[(1, 1), (2, 2)]).differs_by_at_most_one(&set(&[(1, 1)])));
        assert!(
            !set(&[(1, 1), (2, 2)]).differs_by_at_most_one(&set(&[(1, 1), (2, 9)])),
            "the majorities need not overlap"
        );
    }
}
