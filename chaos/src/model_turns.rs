//! Gives the models turns between the runs of a search, for as long as they find something new.

use std::collections::BTreeSet;

use ottla_chaos_model::{ALL, Model, Report, SCHEDULE_STEPS};

/// The random schedules of one turn. They take about as long as a run of a small cluster.
const SCHEDULES: u64 = 100;
/// The least and the most runs between two turns of a model.
const GAPS: (u64, u64) = (8, 256);

/// Some random schedules of one model.
#[derive(Clone, Copy)]
pub struct Turn {
    /// The model.
    pub model: &'static Model,
    /// The seed of the first schedule.
    pub seed: u64,
}

impl Turn {
    /// Runs the schedules, until one fails or `is_over` returns true.
    ///
    /// # Errors
    /// The present rules do not let the model reach its initial state.
    pub fn take(self, is_over: &mut dyn FnMut() -> bool) -> Result<Report, String> {
        self.model.sample(&[], self.seed..=self.seed.saturating_add(SCHEDULES - 1), SCHEDULE_STEPS, is_over)
    }
}

struct Share {
    model: &'static Model,
    gap: u64,
    /// The number of runs after which it has its next turn.
    due: u64,
    /// Its coverage probes, each with the orders of magnitude by which a turn has reached it.
    seen: BTreeSet<(&'static str, u32)>,
}

/// A model's turns come half as often after one that has reached nothing new, and at the highest rate again after one that has.
pub struct Turns {
    shares: Vec<Share>,
    runs: u64,
    next_seed: u64,
}

impl Turns {
    /// Searches that begin at different seeds get different schedules. Each model has a turn within the first few runs.
    pub fn new(first_seed: u64) -> Turns {
        let share = |(due, model)| Share { model, gap: GAPS.0, due, seen: BTreeSet::new() };
        let next_seed = first_seed.wrapping_mul(2 * SCHEDULES);
        Turns { shares: (1..).zip(ALL).map(share).collect(), runs: 0, next_seed }
    }

    /// Returns a turn that is due. Otherwise the caller starts a run.
    pub fn next_due(&mut self) -> Option<Turn> {
        let Some(share) = self.shares.iter_mut().find(|share| share.due <= self.runs) else {
            self.runs += 1;
            return None;
        };
        share.due = u64::MAX;
        let seed = self.next_seed;
        self.next_seed = seed.wrapping_add(SCHEDULES);
        Some(Turn { model: share.model, seed })
    }

    /// Learns from a turn that has passed. A model that fails gets no further turn.
    pub fn learn(&mut self, report: &Report) {
        let Some(share) = self.shares.iter_mut().find(|share| share.model.name == report.model) else {
            return;
        };
        let known = share.seen.len();
        share.seen.extend(
            report.probes.iter().filter_map(|(probe, count)| Some((*probe, count.checked_ilog10()?))),
        );
        share.gap = if known < share.seen.len() { GAPS.0 } else { (2 * share.gap).min(GAPS.1) };
        share.due = self.runs + share.gap;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_model_that_finds_nothing_new_gets_ever_fewer_turns() {
        let (mut turns, mut taken_at) = (Turns::new(1), Vec::new());
        let report = ALL[0].sample(&[], 1..=2, SCHEDULE_STEPS, &mut || false).unwrap();
        while turns.runs < 100 {
            if turns.next_due().is_some_and(|turn| turn.model.name == report.model) {
                taken_at.push(turns.runs);
                turns.learn(&report);
            }
        }
        assert_eq!(taken_at, [1, 9, 25, 57]);
    }
}
