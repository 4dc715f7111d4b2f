//! A model by its name, with the searches that can run on it.

use std::ops::RangeInclusive;

use crate::{
    bounds::{Bound, Bounds},
    exhaustive,
    machine::Machine,
    random::{self, Sample},
    report::{Counterexample, End, Report},
    schedule,
};

type Exhaust = fn(&mut Report, &Bounds, u32, &mut dyn FnMut() -> bool) -> Result<End, String>;
type RunSample = fn(&mut Report, &Sample<'_>) -> Result<Option<Counterexample>, String>;
type Replay = fn(&mut Report, &Bounds, &[&str]) -> Result<End, String>;

/// A production state machine, with its environment and its properties.
///
/// The searches take `settings` of the form `NAME=VALUE`, which override [`Model::bounds`].
pub struct Model {
    /// The name.
    pub name: &'static str,
    /// What it drives, in a line.
    pub about: &'static str,
    /// The numbers that make it finite.
    pub bounds: &'static [Bound],
    /// Settings that switch on what the defaults leave out. Each set is searched by itself, because together they have too many states.
    pub passes: &'static [&'static str],
    probes: &'static [&'static str],
    exhaust: Exhaust,
    sample: RunSample,
    replay: Replay,
}

impl Model {
    pub(crate) const fn of<M: Machine>(
        name: &'static str,
        about: &'static str,
        bounds: &'static [Bound],
        probes: &'static [&'static str],
    ) -> Model {
        Model {
            name,
            about,
            bounds,
            passes: &[],
            probes,
            exhaust: exhaustive::search::<M>,
            sample: random::run::<M>,
            replay: schedule::replay::<M>,
        }
    }

    pub(crate) const fn with_passes(self, passes: &'static [&'static str]) -> Model {
        Model { passes, ..self }
    }

    /// Visits every state within the bounds, unless there are more than `states_max` or `is_over` returns true. A state takes
    /// about 50 bytes. Without `settings`, it first does so for each of the [passes](Model::passes).
    ///
    /// # Errors
    /// The settings are invalid.
    pub fn exhaust(
        &self,
        settings: &[&str],
        states_max: u32,
        is_over: &mut dyn FnMut() -> bool,
    ) -> Result<Report, String> {
        let passes = if settings.is_empty() { self.passes } else { &[] };
        let all =
            Vec::from_iter(passes.iter().map(|pass| pass.split(' ').collect()).chain([settings.to_vec()]));
        let mut total: Option<Report> = None;
        for (done, settings) in (1..).zip(&all) {
            let mut report =
                self.within(settings, |report, bounds| (self.exhaust)(report, bounds, states_max, is_over))?;
            if let Some(earlier) = total.take() {
                report.add_earlier(earlier);
            }
            let report = total.insert(report);
            if matches!(report.end, End::Violation(_) | End::Stopped) {
                report.skipped_passes = all.len() - done;
                if report.end == End::Stopped && report.skipped_passes > 0 {
                    report.depth = 0;
                }
                break;
            }
        }
        Ok(total.expect("there is at least one pass"))
    }

    /// Runs a random schedule of `steps` steps for each seed, until `is_over` returns true. The seed also generates the bounds that
    /// `settings` leave open.
    ///
    /// # Errors
    /// The settings are invalid.
    pub fn sample(
        &self,
        settings: &[&str],
        seeds: RangeInclusive<u64>,
        steps: usize,
        is_over: &mut dyn FnMut() -> bool,
    ) -> Result<Report, String> {
        let mut report = Report::new(self.name, self.probes);
        for seed in seeds {
            if is_over() {
                return Ok(report);
            }
            if let Some(found) =
                (self.sample)(&mut report, &Sample { all: self.bounds, settings, seed, steps })?
            {
                return Ok(Report {
                    bounds: Some(found.bounds.clone()),
                    end: End::Violation(found),
                    ..report
                });
            }
            report.schedules += 1;
        }
        Ok(Report { end: End::Passed, ..report })
    }

    pub(crate) fn replay(&self, settings: &[&str], actions: &[&str]) -> Result<Report, String> {
        self.within(settings, |report, bounds| (self.replay)(report, bounds, actions))
    }

    /// Runs `search` with the default of each bound that `settings` leave open.
    fn within(
        &self,
        settings: &[&str],
        search: impl FnOnce(&mut Report, &Bounds) -> Result<End, String>,
    ) -> Result<Report, String> {
        let bounds = Bounds::new(self.bounds, settings, |bound| bound.default)?;
        let mut report = Report::new(self.name, self.probes);
        let end = search(&mut report, &bounds)?;
        Ok(Report { bounds: Some(bounds), end, ..report })
    }
}
