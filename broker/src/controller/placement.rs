//! The controller's commands for leader election and partition reassignment.

use ottla_core::{
    controller::{Image, Refusal, elections::elect, partitions::Election, reassign::reassign},
    env::Env,
    errors::ErrorCode,
    types::PartitionIndex,
};

use super::{Controller, decide_in_order};

/// A request about one partition.
pub(crate) struct PartitionRequest<'a, T> {
    pub(crate) topic: &'a str,
    pub(crate) index: PartitionIndex,
    pub(crate) change: T,
}

/// The outcome for each partition; an error if this node is not the controller.
type Outcomes = Result<Vec<Result<(), Refusal>>, ErrorCode>;

impl<E: Env> Controller<E> {
    /// Elects leaders.
    pub(crate) async fn elect(&self, wanted: &[PartitionRequest<'_, Election>]) -> Outcomes {
        let decide = |image: &Image| {
            decide_in_order(image, wanted, |image, w| elect(image, w.topic, w.index, w.change).map(Some))
        };
        self.quorum.command(|image, _, _| decide(image)).await
    }

    /// Reassigns partitions. A target of `None` cancels the reassignment in progress.
    pub(crate) async fn reassign(
        &self,
        wanted: &[PartitionRequest<'_, Option<&[i32]>>],
        may_change_count: bool,
    ) -> Outcomes {
        let decide = |image: &Image| {
            decide_in_order(image, wanted, |image, w| {
                reassign(image, w.topic, w.index, w.change, may_change_count)
            })
        };
        self.quorum.command(|image, _, _| decide(image)).await
    }
}
