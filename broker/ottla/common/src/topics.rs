//! What commands ask about topics and partitions.

use std::time::Duration;

use crate::Failure;

/// Whether a topic has a partition: a client would wait for one that may come.
pub fn check_partition(topic: &str, partition: i32, count: usize) -> Result<(), Failure> {
    match usize::try_from(partition) {
        Ok(partition) if partition < count => Ok(()),
        _ => {
            Err(format!("{topic} has no partition {partition}: use 0 to {}", count.saturating_sub(1)).into())
        }
    }
}

/// How long a command waits for a new leader to know where its log ends.
pub const LEADER_WITHIN: Duration = Duration::from_secs(30);
