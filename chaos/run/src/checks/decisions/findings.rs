//! The violations that do not end a run, so that it can show what a wrong decision leads to.

use std::time::Duration;

use ottla_sim::World;

/// The first violation of each id, in the order in which they were found.
#[derive(Default)]
pub(crate) struct Findings(Vec<String>);

impl Findings {
    /// Records the result of a check of something that has just happened.
    pub(crate) fn note(&mut self, world: &World, result: Result<(), String>) {
        if let Err(violation) = result {
            self.add(world, world.elapsed(), &violation);
        }
    }

    /// Records a violation that happened at the time `at`.
    pub(crate) fn add(&mut self, world: &World, at: Duration, violation: &str) {
        let id = violation.split(':').next();
        if self.0.iter().all(|known| known.split(':').next() != id) {
            let text = format!("{violation} (at {:.4} s)", at.as_secs_f64());
            world.remark("plan", format_args!("check: {text}"));
            self.0.push(text);
        }
    }

    pub(crate) fn take(&mut self) -> Vec<String> {
        std::mem::take(&mut self.0)
    }
}
