//! The models. In each, the budgets of faults are part of the state, and count down.

mod controller;
mod groups;
mod metadata;
mod offsets;
mod queue;
mod raft;
mod replicas;
mod shards;
mod transactions;

use crate::model::Model;

/// All models.
pub const ALL: &[Model] = &[
    raft::MODEL,
    controller::MODEL,
    replicas::MODEL,
    groups::CLASSIC,
    groups::CONSUMER,
    offsets::MODEL,
    transactions::VERSION_2,
    transactions::VERSION_1,
    queue::MODEL,
];
