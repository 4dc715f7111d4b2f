//! Random schedules. A seed chooses the bounds, the rate of faults, the length of delays and each step.

use rand_chacha::{
    ChaCha8Rng,
    rand_core::{Rng, SeedableRng},
};

use crate::{
    bounds::{Bound, Bounds},
    machine::{Halt, Machine, Notes, successor},
    report::{Counterexample, Report, property_of},
    schedule::{counterexample, shrink},
};

/// One random schedule to run.
pub(crate) struct Sample<'a> {
    pub(crate) all: &'a [Bound],
    /// The bounds that are not generated.
    pub(crate) settings: &'a [&'a str],
    pub(crate) seed: u64,
    pub(crate) steps: usize,
}

fn below(random: &mut ChaCha8Rng, count: usize) -> usize {
    (random.next_u64() % count as u64) as usize
}

/// Generates bounds until they are consistent, and returns them with the initial state.
fn begin<M: Machine>(sample: &Sample<'_>, random: &mut ChaCha8Rng) -> Result<(Bounds, M), String> {
    let mut why = String::new();
    for _ in 0..1_000 {
        let bounds = Bounds::new(sample.all, sample.settings, |bound| {
            let (least, most) = bound.random;
            least + below(random, usize::from(most - least) + 1) as u8
        })?;
        match M::new(&bounds) {
            Ok(initial) => return Ok((bounds, initial)),
            Err(refusal) => why = refusal,
        }
    }
    Err(why)
}

/// Runs a schedule, and returns its shrunk counterexample if it violates a property.
pub(crate) fn run<M: Machine>(
    report: &mut Report,
    sample: &Sample<'_>,
) -> Result<Option<Counterexample>, String> {
    let random = &mut ChaCha8Rng::seed_from_u64(sample.seed);
    let (bounds, initial) = begin::<M>(sample, random)?;
    let fault_one_in = [3, 6, 12, 24][below(random, 4)];
    let delay_ends_one_in = [1, 3, 9][below(random, 3)];
    let (mut state, mut taken, mut notes) = (initial.clone(), Vec::new(), Notes::default());
    for _ in 0..sample.steps {
        let may_end_delay = below(random, delay_ends_one_in) == 0;
        let (faults, mut others): (Vec<M::Step>, Vec<M::Step>) =
            state.steps().into_iter().partition(|step| state.is_fault(*step));
        if !may_end_delay && !others.iter().all(|step| M::ends_delay(*step)) {
            others.retain(|step| !M::ends_delay(*step));
        }
        let takes_fault = others.is_empty() || !faults.is_empty() && below(random, fault_one_in) == 0;
        let steps = if takes_fault { faults } else { others };
        if steps.is_empty() {
            break;
        }
        let step = steps[below(random, steps.len())];
        let result = successor(&state, step, &mut notes);
        report.count(&notes.reached);
        match result {
            Ok(next) => state = next,
            Err(Halt::Discard) => continue,
            Err(Halt::Violation(violation)) => {
                taken.push(step);
                let steps = shrink(&initial, taken, property_of(&violation));
                let found = counterexample(report.model, &bounds, &initial, &steps);
                return Ok(Some(Counterexample { seed: Some(sample.seed), ..found }));
            }
        }
        taken.push(step);
    }
    Ok(None)
}
