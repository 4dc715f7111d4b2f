//! The controller's commands for leader election and partition reassignment.

use ottla_core::{
    controller::{Image, Refusal, elections::elect, partitions::Election, reassign::reassign},
    env::Env,
    errors::ErrorCode,
    types::PartitionIndex,
};

use super::{Controller, in_turn};

/// A request about one partition.
pub(crate) struct Wanted<'a, T> {
    pub(crate) topic: &'a str,
    pub(crate) index: PartitionIndex,
    pub(crate) wish: T,
}

/// The outcome for each partition; an error if this node is not the controller.
type Outcomes = Result<Vec<Result<(), Refusal>>, ErrorCode>;

impl<E: Env> Controller<E> {
    /// Elects leaders.
    pub(crate) async fn elect(&self, wanted: &[Wanted<'_, Election>]) -> Outcomes {
        let decide = |image: &Image| {
            in_turn(image, wanted, |image, w| elect(image, w.topic, w.index, w.wish).map(Some))
        };
        self.quorum.command(|image, _, _| decide(image)).await
    }

    /// Reassigns partitions. A target of `None` cancels the reassignment in progress.
    pub(crate) async fn reassign(
        &self,
        wanted: &[Wanted<'_, Option<&[i32]>>],
        may_change_count: bool,
    ) -> Outcomes {
        let decide = |image: &Image| {
            in_turn(image, wanted, |image, w| reassign(image, w.topic, w.index, w.wish, may_change_count))
        };
        self.quorum.command(|image, _, _| decide(image)).await
    }
}
