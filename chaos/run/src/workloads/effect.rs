//! The effects of an operator's requests.

use ottla_client::cluster_admin::Place;

/// The setting with which a drain keeps new replicas off a broker.
pub(crate) const CORDONED: &str = "cordoned.log.dirs";

/// What a confirmed request has done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    Created { topic: String, partitions: usize, replicas: usize },
    Grown { topic: String, partitions: usize },
    Deleted(String),
    Configured { topic: String, name: &'static str, value: String },
    BrokersConfigured { node: Option<i32>, name: &'static str, value: String },
    Reassigned(Place, Vec<i32>),
    Cancelled(Place),
    Replicated(Place, usize),
    Drained(i32),
    CreatedAfterDrain { topic: String, drained: i32 },
    Reset { topic: String, name: &'static str },
    Finalized(i16),
    PreferredElected(Place),
    Unregistered(i32),
    VoterAdded(i32),
    VoterRemoved(i32),
    Trimmed(Place, i64),
}
