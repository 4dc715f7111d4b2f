//! The voters: nodes, each with the log directory that it votes by (KIP-853).
//!
//! A voter whose disk is lost is another one: what it had acknowledged and voted for is gone. So a voter is a node and
//! a directory, and the log says which. A cluster that is new knows its nodes only, by its settings; it is *formed* in
//! two steps, before anything is committed without one of them:
//!
//! 1. Once all have fetched, the leader writes down the voters with their directories. Until the second step, whoever
//!    leads was elected by all, and what commits is on the disks of all.
//! 2. Once all have that, the leader writes down that the quorum is formed. From then on a majority commits.
//!
//! So whoever votes or stands knows the directories of all, but for those that were never there.

use std::collections::BTreeMap;

use crate::types::{NodeId, Offset, Uuid};

/// A node with its log directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReplicaKey {
    /// The node.
    pub node: NodeId,
    /// The directory; zero where it is not known.
    pub directory: Uuid,
}

/// Where a voter's controller listens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoterEndpoint {
    /// The listener's name.
    pub listener: String,
    /// The host.
    pub host: String,
    /// The port.
    pub port: u16,
}

impl VoterEndpoint {
    /// Host and port; an IPv6 host stands in brackets.
    pub fn address(&self) -> String {
        crate::env::net::join_address(&self.host, self.port)
    }
}

/// A voter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Voter {
    /// The voter's log directory; zero stands for any.
    pub directory: Uuid,
    /// Where its controller listens; nowhere if nobody else is to reach it.
    pub endpoints: Vec<VoterEndpoint>,
}

/// The voters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VoterSet(BTreeMap<NodeId, Voter>);

impl VoterSet {
    /// Whether this replica is one of them.
    pub fn has(&self, replica: ReplicaKey) -> bool {
        self.get(replica.node).is_some_and(|v| v.directory == Uuid::ZERO || v.directory == replica.directory)
    }

    /// The voter of a node.
    pub fn get(&self, node: NodeId) -> Option<&Voter> {
        self.0.get(&node)
    }

    /// How many they are.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The voters, in the order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &Voter)> {
        self.0.iter().map(|(node, voter)| (*node, voter))
    }

    /// Returns the nodes of the voters, ascending.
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

    /// Whether at most one replica is in only one of the two: then each majority of one meets each of the other.
    pub fn is_next_to(&self, other: &VoterSet) -> bool {
        let key = |(node, voter): (NodeId, &Voter)| ReplicaKey { node, directory: voter.directory };
        let lacks = |a: &VoterSet, b: &VoterSet| a.iter().map(key).filter(|replica| !b.has(*replica)).count();
        lacks(self, other) + lacks(other, self) <= 1
    }
}

impl FromIterator<(NodeId, Voter)> for VoterSet {
    fn from_iter<I: IntoIterator<Item = (NodeId, Voter)>>(voters: I) -> VoterSet {
        VoterSet(voters.into_iter().collect())
    }
}

/// The voters in force, and where the log says so.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    /// The voters.
    pub voters: VoterSet,
    /// The offset of the record that names them; `None` if only the settings do.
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
        assert!(voters.has(key(2, 7)), "whichever it has");
        assert!(!voters.has(key(3, 3)));
        assert!(voters.is_next_to(&set(&[(1, 1), (2, 7)])));
        assert!(set(&[(1, 1), (2, 2)]).is_next_to(&set(&[(1, 1)])));
        assert!(!set(&[(1, 1), (2, 2)]).is_next_to(&set(&[(1, 1), (2, 9)])), "majorities that do not meet");
    }
}
