//! Bugs of real systems that can be put back on purpose, each with the plans that may find it.
//!
//! The bugs are compiled in only where the crate `fail` has its feature: in tests and benches, and with the
//! feature `mutants`.

mod list;
mod plans;

pub use self::{list::ALL, plans::Plans};
use crate::{plan::Plan, queue_plans, tiering_plans};

/// A bug that can be put back.
#[derive(Clone, Copy, Debug)]
pub struct Mutant {
    /// The bug's name in the code (`planted!`).
    pub name: &'static str,
    /// The origin of the bug (a system, a report or a paper), or its effect.
    pub source: &'static str,
    /// The plans that are tried, unless the bug has [its own](Mutant::plans_from).
    pub plans: Plans,
    /// How many seeds a test gives it; `None` where chance finds it too rarely for a test.
    pub within: Option<usize>,
    /// How the ids of what the test finds begin: the promise that the bug breaks.
    pub breaks: &'static [&'static str],
    /// How the ids begin of what a test passes over on its way there.
    pub besides: &'static [&'static str],
    /// The test with a schedule that finds it, where chance hardly does.
    pub schedule: Option<&'static str>,
}

impl Mutant {
    /// The plans that are tried, from a seed on. A bug of share groups or of tiered storage has a short plan of its own, under each seed's schedule.
    pub fn plans_from(&self, seed: u64) -> impl Iterator<Item = Plan> + use<> {
        let (plans, name) = (self.plans, self.name);
        (seed..).filter_map(move |seed| match name.split_once('/') {
            Some(("share", bug)) => Some(queue_plans::of(bug, seed)),
            Some(("remote", bug)) => Some(tiering_plans::of(bug, seed)),
            _ => plans.of(seed),
        })
    }
}
