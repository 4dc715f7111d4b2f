//! Roles, which a plan may name wherever it names a node. A fault looks its roles up when it begins.
//!
//! A fault stays a small `Copy` value with numbers for its nodes, so a role is stored as a number that no node has.

use std::{fmt, str::FromStr};

use serde::{Deserializer, Serializer, de};

use super::{Fault, Topic, Who};

/// The number of the first role, and how many each kind of role has.
const FIRST: usize = 1 << 28;
const PER_KIND: usize = 1 << 20;
/// The maximum number of followers per partition that the encoding distinguishes.
const FOLLOWERS: usize = 16;

const FORMS: &str = r#"a node is a number, or "controller", "coordinator", "leader", "follower", "follower 1" or "last in sync", the last four perhaps followed by " of history-2""#;

impl Who {
    /// The number that stands for the role in a fault.
    pub fn as_node(self) -> usize {
        let (kind, rest) = match self {
            Who::Controller => (0, 0),
            Who::Coordinator => (1, 0),
            Who::Leader(partition) => (2, partition as usize),
            Who::LastInSync(partition) => (3, partition as usize),
            Who::Follower(partition, n) => (4, partition as usize * FOLLOWERS + n),
        };
        FIRST + kind * PER_KIND + rest
    }

    /// The role that a fault's node stands for, if it is one.
    pub fn of_node(node: usize) -> Option<Who> {
        let (kind, rest) = (node.checked_sub(FIRST)? / PER_KIND, node % PER_KIND);
        Some(match kind {
            0 => Who::Controller,
            1 => Who::Coordinator,
            2 => Who::Leader(rest as i32),
            3 => Who::LastInSync(rest as i32),
            _ => Who::Follower((rest / FOLLOWERS) as i32, rest % FOLLOWERS),
        })
    }

    /// The role's name in a plan's text.
    fn text(self) -> String {
        let topic = Topic::History.name();
        match self {
            Who::Controller => "controller".to_owned(),
            Who::Coordinator => "coordinator".to_owned(),
            Who::Leader(partition) => format!("leader of {topic}-{partition}"),
            Who::LastInSync(partition) => format!("last in sync of {topic}-{partition}"),
            Who::Follower(partition, n) => format!("follower {n} of {topic}-{partition}"),
        }
    }
}

impl FromStr for Who {
    type Err = String;

    fn from_str(text: &str) -> Result<Who, String> {
        let parse = || {
            let (role, partition) = match text.split_once(" of ") {
                Some((role, name)) => (
                    role,
                    Some(name.strip_prefix(Topic::History.name())?.strip_prefix('-')?.parse::<u16>().ok()?),
                ),
                None => (text, None),
            };
            let index = i32::from(partition.unwrap_or(0));
            Some(match role {
                "controller" if partition.is_none() => Who::Controller,
                "coordinator" if partition.is_none() => Who::Coordinator,
                "leader" => Who::Leader(index),
                "last in sync" => Who::LastInSync(index),
                "follower" => Who::Follower(index, 0),
                _ => Who::Follower(
                    index,
                    role.strip_prefix("follower ")?.parse().ok().filter(|n| *n < FOLLOWERS)?,
                ),
            })
        };
        parse().ok_or_else(|| format!("{text:?} is no role: {FORMS}"))
    }
}

pub(super) fn serialize<S: Serializer>(node: &usize, serializer: S) -> Result<S::Ok, S::Error> {
    match Who::of_node(*node) {
        Some(who) => serializer.serialize_str(&who.text()),
        None => serializer.serialize_u64(*node as u64),
    }
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<usize, D::Error> {
    struct NodeOrRole;

    impl de::Visitor<'_> for NodeOrRole {
        type Value = usize;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(f, "a node ({FORMS})")
        }

        fn visit_u64<E: de::Error>(self, node: u64) -> Result<usize, E> {
            usize::try_from(node).ok().filter(|node| *node < FIRST).ok_or_else(|| E::custom(FORMS))
        }

        fn visit_str<E: de::Error>(self, text: &str) -> Result<usize, E> {
            text.parse().map(Who::as_node).map_err(E::custom)
        }
    }

    deserializer.deserialize_any(NodeOrRole)
}

/// Returns the display name of a fault's node or role.
pub(super) fn words(node: usize) -> String {
    Who::of_node(node).map_or_else(|| format!("b{node}"), |who| who.to_string())
}

impl Fault {
    /// The nodes that the fault names. Each may be a [role](Who::of_node).
    pub fn nodes_mut(&mut self) -> Vec<&mut usize> {
        match self {
            Fault::Block { from: one, to: other, .. } | Fault::SwapDisks { node: one, other, .. } => {
                vec![one, other]
            }
            Fault::Down { node, .. }
            | Fault::Pause { node, .. }
            | Fault::Isolate { node, .. }
            | Fault::Reset { node, .. }
            | Fault::Jump { node, .. }
            | Fault::FailedSyncs { node, .. }
            | Fault::FailedWrites { node, .. }
            | Fault::FullDisk { node, .. }
            | Fault::LoseDisk { node, .. }
            | Fault::Damage { node, .. }
            | Fault::RemoveVoter { node, .. }
            | Fault::Cut { node, .. }
            | Fault::StaleDisk { node, .. }
            | Fault::ConfigureBrokers { node, .. }
            | Fault::Copy { node, .. }
            | Fault::WrongClock { node, .. }
            | Fault::FailedReads { node, .. }
            | Fault::Rot { node, .. }
            | Fault::BadSector { node, .. }
            | Fault::SlowSyncs { node, .. }
            | Fault::FrozenDisk { node, .. }
            | Fault::NoRoom { node, .. }
            | Fault::TakenRoom { node, .. }
            | Fault::FailedOnce { node, .. }
            | Fault::Message { node, .. }
            | Fault::NextMessage { node, .. }
            | Fault::Stall { node, .. }
            | Fault::AtStep { node, .. }
            | Fault::FailingDisk { node, .. }
            | Fault::Corrupt { node, .. } => vec![node],
            _ => Vec::new(),
        }
    }

    /// The roles that the fault names in place of nodes.
    pub fn roles(mut self) -> Vec<Who> {
        self.nodes_mut().into_iter().filter_map(|node| Who::of_node(*node)).collect()
    }

    /// Returns the fault with each role replaced by its current node, or `None` if no node has one of the
    /// roles.
    pub fn resolved(mut self, mut find: impl FnMut(Who) -> Option<usize>) -> Option<Fault> {
        for node in self.nodes_mut() {
            if let Some(who) = Who::of_node(*node) {
                *node = find(who)?;
            }
        }
        Some(self)
    }
}
