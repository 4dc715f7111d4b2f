//! Gives the models and the small simulations turns between the runs of a search, for as long as they find something new.

use std::collections::BTreeSet;

use ottla_chaos_model::{ALL, Counterexample, End, Model, SCHEDULE_STEPS};
use ottla_chaos_small::{History, Simulation};

/// The random schedules of a model's turn. They take about as long as a run of a small cluster.
const SCHEDULES: u64 = 100;
/// The seeds of a small simulation's turn. Each runs once without faults, and once with them.
const SEEDS: u64 = 10;

/// What takes a turn.
#[derive(Clone, Copy)]
pub enum Searcher {
    /// A model, with random schedules.
    Model(&'static Model),
    /// A small simulation, with random faults.
    Small(Simulation),
}

impl Searcher {
    /// The least and the most runs between two of its turns.
    fn gaps(self) -> (u64, u64) {
        match self {
            Searcher::Model(_) => (4, 256),
            Searcher::Small(_) => (1, 8),
        }
    }
}

/// A coverage probe.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Probe {
    /// That of a model, with the order of magnitude by which a turn has reached it.
    Model(&'static str, u32),
    Small(ottla_chaos_small::Probe),
}

/// Some schedules of one model, or some histories of one small simulation.
#[derive(Clone, Copy)]
pub struct Turn {
    /// What runs.
    pub searcher: Searcher,
    /// The first seed.
    pub seed: u64,
    share: usize,
}

/// What a turn has covered.
#[derive(Default)]
pub struct Covered {
    /// The schedules of a model.
    pub schedules: u64,
    /// The histories of a small simulation.
    pub histories: u64,
    /// What has ended the turn early.
    pub failure: Option<Failure>,
    probes: BTreeSet<Probe>,
}

/// What a turn has found.
pub enum Failure {
    /// A model's counterexample, or why the present rules do not let it reach its initial state.
    Model(&'static str, Result<Counterexample, String>),
    /// A history with its violation.
    Small(History, String),
}

impl Turn {
    /// Runs until something fails or `is_over` returns true.
    pub fn take(self, is_over: &mut dyn FnMut() -> bool) -> Covered {
        let seeds = |count: u64| self.seed..=self.seed.saturating_add(count - 1);
        let mut covered = Covered::default();
        match self.searcher {
            Searcher::Model(model) => match model.sample(&[], seeds(SCHEDULES), SCHEDULE_STEPS, is_over) {
                Err(why) => covered.failure = Some(Failure::Model(model.name, Err(why))),
                Ok(report) => {
                    let reached =
                        |(probe, count): (_, u64)| Some(Probe::Model(probe, count.checked_ilog10()?));
                    covered.probes.extend(report.probes.into_iter().filter_map(reached));
                    covered.schedules = report.schedules;
                    if let End::Violation(found) = report.end {
                        covered.schedules += 1;
                        covered.failure = Some(Failure::Model(model.name, Ok(found)));
                    }
                }
            },
            Searcher::Small(simulation) => {
                let seeds = seeds(SEEDS).take_while(|_| !is_over());
                for (history, outcome) in
                    seeds.flat_map(|seed| ottla_chaos_small::sample(simulation, seed, 1))
                {
                    covered.probes.extend(outcome.probes.into_iter().map(Probe::Small));
                    covered.histories += 1;
                    if let Some(violation) = outcome.violation {
                        covered.failure = Some(Failure::Small(history, violation));
                        break;
                    }
                }
            }
        }
        covered
    }
}

struct Share {
    searcher: Searcher,
    gap: u64,
    /// The number of runs after which it has its next turn.
    due: u64,
    seen: BTreeSet<Probe>,
}

/// A searcher's turns come half as often after one that has reached nothing new, and at the highest rate again after one that has.
pub struct Turns {
    shares: Vec<Share>,
    runs: u64,
    next_seed: u64,
}

impl Turns {
    /// Searches that begin at different seeds get different turns. Each searcher has one before the fourth run.
    pub fn new(first_seed: u64) -> Turns {
        let small = Simulation::ALL.map(|simulation| (1, Searcher::Small(simulation)));
        let models =
            [1, 1, 2, 2, 2].into_iter().chain(std::iter::repeat(3)).zip(ALL.iter().map(Searcher::Model));
        let share = |(due, searcher): (u64, Searcher)| Share {
            searcher,
            gap: searcher.gaps().0,
            due,
            seen: BTreeSet::new(),
        };
        let shares = small.into_iter().chain(models).map(share).collect();
        Turns { shares, runs: 0, next_seed: first_seed.wrapping_mul(10 * SCHEDULES) }
    }

    /// Returns a turn that is due. Otherwise the caller starts a run.
    pub fn next_due(&mut self) -> Option<Turn> {
        let Some(at) = self.shares.iter().position(|share| share.due <= self.runs) else {
            self.runs += 1;
            return None;
        };
        self.shares[at].due = u64::MAX;
        let seed = self.next_seed;
        self.next_seed = seed.wrapping_add(SCHEDULES);
        Some(Turn { searcher: self.shares[at].searcher, seed, share: at })
    }

    /// Learns from a turn that has passed. A searcher that fails gets no further turn.
    pub fn learn(&mut self, turn: Turn, covered: &Covered) {
        let share = &mut self.shares[turn.share];
        let ((least, most), known) = (share.searcher.gaps(), share.seen.len());
        share.seen.extend(&covered.probes);
        share.gap = if known < share.seen.len() { least } else { (2 * share.gap).min(most) };
        share.due = self.runs + share.gap;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_searcher_that_finds_nothing_new_gets_ever_fewer_turns() {
        let (mut turns, mut taken_at) = (Turns::new(1), Vec::new());
        let covered = Covered { probes: [Probe::Model("the same", 0)].into(), ..Covered::default() };
        while turns.runs < 100 {
            let is_first =
                |turn: &Turn| matches!(turn.searcher, Searcher::Model(model) if model.name == ALL[0].name);
            if let Some(turn) = turns.next_due().filter(is_first) {
                taken_at.push(turns.runs);
                turns.learn(turn, &covered);
            }
        }
        assert_eq!(taken_at, [1, 5, 13, 29, 61]);
    }
}
