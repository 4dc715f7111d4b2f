//! Runs in which an operator changes things between faults. The seed chooses the actions.
//!
//! After each one, the operator follows the remedies that the status names until it is healthy and has no lag. The copy must
//! then agree with the [`model`].

mod actions;
pub(super) mod link;
pub(super) mod mirror;
mod model;
mod workload;

/// The number of actions in a run.
const STEPS: usize = 5;
