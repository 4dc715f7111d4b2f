//! The messages between `ottla test` and a node, which has a socket as its standard input. Each is a line of JSON.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// What a node is asked to do. It reads requests in order, from the moment at which it serves.
#[derive(Debug, Serialize, Deserialize)]
pub struct Request {
    /// Repeated in the response.
    pub id: u64,
    /// What to do.
    pub command: Command,
}

/// What cannot be done to a node from outside.
#[derive(Debug, Serialize, Deserialize)]
pub enum Command {
    /// Makes the disk count as full, or ends that.
    FillDisk {
        /// Whether it is full from now on.
        is_full: bool,
    },
    /// Compacts a replica, and responds with the offset up to which it is compacted.
    Compact {
        /// The topic's name.
        topic: String,
        /// The partition's index.
        partition: i32,
        /// The offset to reach. The default is the replica's log end offset.
        end: Option<i64>,
        /// How long to wait for the records to be committed.
        timeout: Duration,
    },
}

/// The outcome of a request: an offset if the command has one, or why it failed.
pub type Outcome = Result<Option<i64>, String>;

/// The id of a request, and its outcome.
pub type Response = (u64, Outcome);

/// A message as it is sent.
pub fn line(message: &impl Serialize) -> String {
    serde_json::to_string(message).expect("a message is plain data") + "\n"
}
