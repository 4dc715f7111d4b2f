//! The controller's commands about the leaders and replicas of partitions.

use ottla_core::{
    controller::{
        Image, Refusal, elections::elect, partitions::Election, reassign::reassign, records::Record,
    },
    env::Env,
    errors::ErrorCode,
};

use super::Controller;

/// A request about one partition.
pub(crate) struct Wanted<'a, T> {
    pub(crate) topic: &'a str,
    pub(crate) index: i32,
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

    /// Moves partitions to other replicas; `None` cancels a move.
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

/// Decides about one after the other, each by what the ones before it have decided.
fn in_turn<P, T>(
    image: &Image,
    places: &[P],
    mut decide: impl FnMut(&Image, &P) -> Result<Option<Record>, T>,
) -> (Vec<Record>, Vec<Result<(), T>>) {
    let (mut image, mut records) = (image.clone(), Vec::new());
    let one = |place: &P| {
        let record = decide(&image, place)?;
        if let Some(record) = record {
            image.replay(&record);
            records.push(record);
        }
        Ok(())
    };
    let outcomes = places.iter().map(one).collect();
    (records, outcomes)
}
