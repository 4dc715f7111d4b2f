//! What commands ask about topics and partitions, and how they explain a failure.

use std::time::Duration;

use ottla_client::{ClientError, ErrorCode};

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

/// Names a topic that does not exist, or cannot.
pub fn missing(name: &str, e: ClientError) -> String {
    match e {
        ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _) => {
            format!("there is no topic {name}: see `ottla topic list`")
        }
        ClientError::Broker(ErrorCode::InvalidTopicException, _) => {
            format!(
                "'{name}' is not a valid topic name: use letters, digits, '.', '_' and '-', at most \
                 249 characters"
            )
        }
        ClientError::Broker(ErrorCode::CorruptMessage, _) => format!(
            "{e}: {name} has damaged data. If another replica is in sync, the broker rebuilds this one \
             from it: try again in a few minutes. Otherwise see the broker's log"
        ),
        e => e.to_string(),
    }
}
