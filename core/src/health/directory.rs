//! The state of a log directory.

use super::condition::Condition;
use crate::types::NodeId;

/// The id of a broker's primary directory. Its own id changes when it is restored from a backup.
pub const PRIMARY: &str = "primary";

/// The health of a log directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
pub enum DirState {
    /// It is in use, with no known problem.
    Online = 0,
    /// Some of its logs have not been opened since the start.
    Opening = 1,
    /// Only the controller decides this, by comparing brokers.
    Slow = 2,
    /// Its disk has run out of space, so it rejects writes.
    Full = 3,
    /// Its disk does not respond.
    Hung = 4,
    /// It has returned an error, and is not used until the broker restarts.
    Failed = 5,
    /// The broker was started without it.
    Absent = 6,
    /// Some of its replicas are damaged.
    Suspect = 7,
}

impl DirState {
    /// The state as one lowercase word, for display.
    pub fn name(self) -> &'static str {
        match self {
            DirState::Online => "online",
            DirState::Opening => "opening",
            DirState::Slow => "slow",
            DirState::Full => "full",
            DirState::Hung => "hung",
            DirState::Failed => "failed",
            DirState::Absent => "absent",
            DirState::Suspect => "suspect",
        }
    }

    /// Whether none of its replicas can be read.
    pub fn is_offline(self) -> bool {
        matches!(self, DirState::Hung | DirState::Failed | DirState::Absent)
    }
}

/// A log directory and its health, as its broker reports them.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Directory {
    /// Its `directory.id`, or [`PRIMARY`].
    #[prost(string, tag = "1")]
    pub id: String,
    /// Its location in the broker's file system.
    #[prost(string, tag = "2")]
    pub path: String,
    /// A [`DirState`], as its wire value.
    #[prost(enumeration = "DirState", tag = "3")]
    pub state: i32,
    /// The error of a directory that is failed or suspect, or some replicas of an absent one.
    #[prost(string, tag = "4")]
    pub detail: String,
}

/// The subject of the conditions of a directory.
pub fn subject(node: NodeId, path: &str) -> String {
    format!("broker {node} {path}")
}

impl Directory {
    /// The cause and remedy of its state. `None` if it is online, or slow, which a verdict describes.
    pub fn condition(&self, node: NodeId) -> Option<Condition> {
        let Directory { path, detail, .. } = self;
        let name = format!("the log directory {path} of broker {node}");
        let (cause, remedy) = match self.state() {
            // The controller's verdict has the evidence.
            DirState::Online | DirState::Slow => return None,
            DirState::Opening => {
                (format!("{name} is still opening its logs after a start"), "check again soon")
            }
            DirState::Full => (
                format!("the disk of broker {node} is full, so {path} rejects writes"),
                "enlarge the disk, lower the retention of its topics, or move replicas away",
            ),
            DirState::Hung => (
                format!("{name} is offline, because its disk does not respond"),
                "check the device and the kernel's log. The directory is used again once it responds",
            ),
            DirState::Failed => (
                format!("{name} is offline ({detail})"),
                "repair or replace its disk, and restart the broker (docs/operations/disks.md)",
            ),
            DirState::Absent => (
                format!("{name} is missing, with replicas that are not rebuilt, such as {detail}"),
                "mount its disk, list it in log.dirs and restart the broker. If it is lost, `ottla elect --empty` gives up \
                 the partitions that no other broker has",
            ),
            DirState::Suspect => (
                format!("{name} has damaged replicas ({detail})"),
                "see 'A partition is damaged' in docs/operations/repair.md if this persists",
            ),
        };
        Some(Condition::new(&format!("disk-{}", self.state().name()), subject(node, path), cause, remedy))
    }
}
