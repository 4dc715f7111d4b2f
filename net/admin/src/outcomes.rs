//! Changes that the cluster accepts or refuses for each partition separately.

use std::sync::Arc;

use ottla_client::{
    ClientError, ErrorCode,
    cluster_admin::{Outcome, Place},
};
use parking_lot::Mutex;

use crate::operation::{Error, Plan, Report, Step};

/// The cluster as a resource of the audit log.
pub(crate) const CLUSTER: &str = "Cluster:kafka-cluster";

/// Reads a partition's name, such as `orders-0`.
pub(crate) fn place(text: &str) -> Result<Place, Error> {
    let parsed =
        text.rsplit_once('-').and_then(|(topic, index)| Some((topic.to_owned(), index.parse().ok()?)));
    parsed.ok_or_else(|| Error::invalid(format!("{text}: give it as topic-partition")))
}

/// The reverse of [`place`].
pub(crate) fn name_of((topic, index): &Place) -> String {
    format!("{topic}-{index}")
}

/// A change of several partitions.
pub struct PartitionPlan<T = Report> {
    /// Applying it fails if any partition is refused.
    pub plan: Plan<T>,
    /// Filled by applying the plan, also if that fails.
    pub outcomes: Outcomes,
}

/// What became of each partition of a change.
#[derive(Clone, Default)]
pub struct Outcomes(Arc<Mutex<Vec<Outcome>>>);

impl Outcomes {
    /// Takes them out. There are none if the change has failed as a whole, or had nothing to do.
    pub fn take(&self) -> Vec<Outcome> {
        std::mem::take(&mut *self.0.lock())
    }

    /// Stores the outcomes, and returns a step for each changed partition. Fails if one was refused.
    pub(crate) fn record(&self, outcomes: Vec<Outcome>, verb: &'static str) -> Result<Vec<Step>, Error> {
        let mut steps = Vec::new();
        let mut refused = Vec::new();
        for (place, outcome) in &outcomes {
            match outcome {
                Ok(()) => steps.push(Step { verb, name: name_of(place) }),
                // A partition whose preferred replica leads is as it was wanted.
                Err(ClientError::Broker(ErrorCode::ElectionNotNeeded, _)) => {}
                Err(why) => refused.push((name_of(place), why.clone())),
            }
        }
        let total = outcomes.len();
        *self.0.lock() = outcomes;
        let Some((name, why)) = refused.first() else { return Ok(steps) };
        let message = format!("{} of {total} were refused, such as {name}: {why}", refused.len());
        Err(Error::from(why.clone()).worded(message).after(steps))
    }
}
