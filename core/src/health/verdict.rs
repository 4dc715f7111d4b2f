//! What the controller has concluded about a broker, disk or link.

use super::{
    condition::{Condition, Severity},
    directory,
};
use crate::types::NodeId;

/// A broker, one of its disks, or its link to a peer with a higher id.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, prost::Message)]
pub struct Suspect {
    /// The broker's id. For a link, the lower of the two.
    #[prost(int32, tag = "1")]
    pub node: i32,
    /// The id of the log directory, if the suspect is a disk.
    #[prost(string, optional, tag = "2")]
    pub directory: Option<String>,
    /// The higher broker id, if the suspect is a link.
    #[prost(int32, optional, tag = "3")]
    pub peer: Option<i32>,
}

impl Suspect {
    /// A broker as a whole.
    pub fn broker(node: i32) -> Suspect {
        Suspect { node, directory: None, peer: None }
    }

    /// The disk that holds the log directory with the id `directory`.
    pub fn disk(node: i32, directory: &str) -> Suspect {
        Suspect { node, directory: Some(directory.to_owned()), peer: None }
    }

    /// The network link between two brokers, given in either order.
    pub fn link(one: i32, other: i32) -> Suspect {
        Suspect { node: one.min(other), directory: None, peer: Some(one.max(other)) }
    }

    /// Whether it is a whole broker, rather than a disk or a link.
    pub fn is_broker(&self) -> bool {
        self.directory.is_none() && self.peer.is_none()
    }

    /// The ids of the brokers involved: two for a link, otherwise one.
    pub fn nodes(&self) -> impl Iterator<Item = i32> {
        [self.node].into_iter().chain(self.peer)
    }
}

/// What the controller has found wrong with a suspect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
pub enum Symptom {
    /// Operations on a log directory are delayed.
    SlowDisk = 0,
    /// The process is not scheduled in time.
    Starved = 1,
    /// Round trips to other brokers are delayed.
    SlowNetwork = 2,
    /// The suspect has stopped responding.
    Silent = 3,
}

/// What the controller does about a symptom.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
pub enum Action {
    /// Only reported, because no majority of the other brokers is much faster.
    Tolerated = 0,
    /// Only reported, because demotion is turned off.
    Reported = 1,
    /// Leadership is moved away from the suspect where possible.
    Demoted = 2,
    /// Still demoted, although the symptom has ended.
    Recovering = 3,
}

/// The controller's decision about a suspect, with its evidence.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Verdict {
    /// The latest broker epoch among the suspect's brokers. A restart ends the verdict.
    #[prost(int64, tag = "1")]
    pub epoch: i64,
    /// A [`Symptom`], as its wire value.
    #[prost(enumeration = "Symptom", tag = "2")]
    pub symptom: i32,
    /// An [`Action`], as its wire value.
    #[prost(enumeration = "Action", tag = "3")]
    pub action: i32,
    /// The suspect's measured delay, on which the verdict is based.
    #[prost(uint32, tag = "4")]
    pub delay_ms: u32,
    /// An upper bound of the delays of most other brokers, if there are any.
    #[prost(uint32, optional, tag = "5")]
    pub peers_ms: Option<u32>,
    /// The delay is so long that it is a failure even if all brokers have it.
    #[prost(bool, tag = "6")]
    pub is_severe: bool,
}

impl Verdict {
    /// Also true while the suspect is recovering.
    pub fn is_demoted(&self) -> bool {
        matches!(self.action(), Action::Demoted | Action::Recovering)
    }

    /// `path` is that of a suspect disk.
    pub fn condition(&self, suspect: &Suspect, path: &str) -> Condition {
        let node = suspect.node;
        let (subject, name) = match (&suspect.directory, suspect.peer) {
            (Some(_), _) => {
                (directory::subject(NodeId(node), path), format!("the log directory {path} of broker {node}"))
            }
            (_, Some(peer)) => {
                (format!("brokers {node} and {peer}"), format!("the link between brokers {node} and {peer}"))
            }
            _ => (format!("broker {node}"), format!("broker {node}")),
        };
        let (id, state, measure, remedy) = match (self.symptom(), suspect.peer) {
            (Symptom::SlowDisk, _) => (
                "disk-slow",
                "slow",
                "syncs were late by",
                "check the device, its IOPS limit and what else uses it",
            ),
            (Symptom::Starved, _) => (
                "broker-starved",
                "starved of CPU",
                "timers were late by",
                "check its CPU limit, steal time and swapping",
            ),
            (Symptom::SlowNetwork, None) => (
                "broker-slow",
                "slow to respond",
                "pings were late by",
                "check its network for packet loss, and its load",
            ),
            (Symptom::SlowNetwork, Some(_)) => {
                ("link-slow", "slow", "pings were late by", "check the network between them for packet loss")
            }
            (Symptom::Silent, None) => (
                "broker-silent",
                "not responding to other brokers",
                "no response for",
                "check its machine and its network",
            ),
            (Symptom::Silent, Some(_)) => {
                ("link-cut", "cut", "no response for", "check the routes and firewalls between them")
            }
        };
        let peers = self.peers_ms.filter(|_| self.symptom() != Symptom::Silent);
        let peers = peers.map_or(String::new(), |ms| format!(", against up to {ms} ms on other brokers"));
        let (verb, action) = match self.action() {
            Action::Tolerated => ("is", "is not demoted, because too few brokers are faster"),
            Action::Reported => ("is", "is not demoted, because ottla.demotion.enable is false"),
            Action::Demoted => ("is", "is demoted"),
            Action::Recovering => ("was", "stays demoted until it has been well for a while"),
        };
        let cause = format!("{name} {verb} {state} ({measure} {} ms{peers}), and {action}", self.delay_ms);
        let is_mild = self.action() == Action::Tolerated && !self.is_severe;
        Condition::new(id, subject, cause, remedy).with_severity(if is_mild {
            Severity::Warning
        } else {
            Severity::Failure
        })
    }
}
