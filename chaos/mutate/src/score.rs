//! Counts the outcomes by subsystem.

use std::{collections::BTreeMap, fmt};

use crate::search::Outcome;

#[derive(Clone, Copy, Default)]
struct Counts {
    found: usize,
    with_fault: usize,
    unseen: usize,
    never_reached: usize,
}

#[derive(Default)]
pub(crate) struct Score {
    subsystems: BTreeMap<&'static str, Counts>,
    total: Counts,
}

impl Score {
    pub(crate) fn add(&mut self, subsystem: &'static str, outcome: &Outcome) {
        for counts in [self.subsystems.entry(subsystem).or_default(), &mut self.total] {
            match outcome {
                Outcome::Found { needs_fault, .. } => {
                    counts.found += 1;
                    counts.with_fault += usize::from(*needs_fault);
                }
                Outcome::Unseen(_) => counts.unseen += 1,
                Outcome::NeverReached => counts.never_reached += 1,
            }
        }
    }

    pub(crate) fn found(&self) -> usize {
        self.total.found
    }
}

impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "SUBSYSTEM     FOUND  NEEDED-A-FAULT  ACTED-UNSEEN  NEVER-REACHED")?;
        for (name, Counts { found, with_fault, unseen, never_reached }) in
            self.subsystems.iter().chain([(&"all", &self.total)])
        {
            writeln!(f, "{name:<12}  {found:>5}  {with_fault:>14}  {unseen:>12}  {never_reached:>13}")?;
        }
        Ok(())
    }
}
