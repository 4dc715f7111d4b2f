//! The controller's commands for leader election and partition reassignment.

use ottla_core::{
    controller::{Image, Refusal, elections::elect, partitions::Election, reassign::reassign},
    env::Env,
    errors::ErrorCode,
    limits::{PARTITIONS_MAX, TOPIC_NAME_MAX_BYTES},
    types::PartitionIndex,
};

use super::{Controller, decide_in_order};

/// A request about one partition.
pub(crate) struct PartitionRequest<'a, T> {
    pub(crate) topic: &'a str,
    pub(crate) index: PartitionIndex,
    pub(crate) change: T,
}

/// The outcome for each partition; an error if this node is not the controller, or the partitions are too many.
type Outcomes = Result<Vec<Result<(), Refusal>>, ErrorCode>;

/// Each partition can get a message of its own, so a request may not name more than a cluster can have.
fn check_count(count: usize) -> Result<(), ErrorCode> {
    if count > PARTITIONS_MAX { Err(ErrorCode::PolicyViolation) } else { Ok(()) }
}

/// Truncates a name that is too long for a topic, because those messages quote it. It stays too long.
fn truncated(topic: &str) -> &str {
    &topic[..topic.ceil_char_boundary(TOPIC_NAME_MAX_BYTES + 1)]
}

impl<E: Env> Controller<E> {
    /// Elects leaders.
    pub(crate) async fn elect(&self, wanted: &[PartitionRequest<'_, Election>]) -> Outcomes {
        check_count(wanted.len())?;
        let decide = |image: &Image| {
            decide_in_order(image, wanted, |image, w| {
                elect(image, truncated(w.topic), w.index, w.change).map(Some)
            })
        };
        self.quorum.command(|image, _, _| decide(image)).await
    }

    /// Reassigns partitions. A target of `None` cancels the reassignment in progress.
    pub(crate) async fn reassign(
        &self,
        wanted: &[PartitionRequest<'_, Option<&[i32]>>],
        may_change_count: bool,
    ) -> Outcomes {
        check_count(wanted.len())?;
        let decide = |image: &Image| {
            decide_in_order(image, wanted, |image, w| {
                reassign(image, truncated(w.topic), w.index, w.change, may_change_count)
            })
        };
        self.quorum.command(|image, _, _| decide(image)).await
    }
}
