//! `chaos small`: runs a small simulation with random faults, or with a fault at every step.

use std::{
    collections::BTreeMap,
    process::ExitCode,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

use clap::Args;
use ottla_chaos_small::{Fault, Harm, History, Outcome, Simulation, run, sample};
use serde_json::json;

use super::{
    COMMIT, VERSION, exit_code, in_parallel, invocation, is_over_after, mutants::planted,
    signals::stop_when_told,
};

/// The histories with faults that each seed gets, after the one without.
const VARIANTS: usize = 3;
/// Later failures with the same id are only counted.
const PRINTED_MAX: u64 = 5;

const OF_ONE_SCRIPT: [&str; 7] = ["seed", "fault", "every_step", "first_step", "pairs", "kinds", "trace"];
/// The lines of a trace that show the course of a history.
const OUTLINE: [&str; 4] = ["# script:", "# fault:", "# log:", " crash "];

#[derive(Args)]
pub(super) struct Small {
    /// `directory`: one broker's log directory, with its flusher, buffer and journal. `replicas`: one partition on three brokers.
    simulation: Simulation,
    /// Run only the script of this seed. Without `--fault` or `--every-step`, it has no fault.
    #[arg(long)]
    seed: Option<u64>,
    /// Inject this fault, such as `power@120`. Can be repeated.
    #[arg(long, value_name = "KIND@STEP", requires = "seed")]
    fault: Vec<Fault>,
    /// Run the script once for each of its steps and each kind of fault. A `--fault` is in every run, which gives pairs with it.
    #[arg(long, requires = "seed")]
    every_step: bool,
    /// With `--every-step`, begin at this step.
    #[arg(long, value_name = "STEP", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..), requires = "every_step")]
    first_step: u64,
    /// With `--every-step`, also add a second fault at each of so many steps after the first.
    #[arg(long, value_name = "STEPS", value_parser = clap::value_parser!(u64).range(1..), requires = "every_step")]
    pairs: Option<u64>,
    /// The kinds of fault for `--every-step`: process, power, failed-call, failed-sync, full-disk, space-taken, and for replicas
    /// also pause and isolate. The default is all.
    #[arg(long, value_delimiter = ',', requires = "every_step")]
    kinds: Vec<Harm>,
    /// The first seed. Each runs once without faults, and three times with one or two.
    #[arg(long, default_value_t = 1, conflicts_with_all = OF_ONE_SCRIPT)]
    from: u64,
    /// The number of seeds. The default is 100, or with `--time` as many as fit.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..), conflicts_with_all = OF_ONE_SCRIPT)]
    seeds: Option<u64>,
    /// Start no new history after this time, for example `2m`.
    #[arg(long, value_parser = crate::parse_time_limit)]
    time: Option<Duration>,
    /// Start no new history after this many failures.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    max_failures: Option<u64>,
    /// The number of simulations to run in parallel.
    #[arg(long, default_value_t = 2, value_parser = crate::parse_jobs)]
    jobs: usize,
    /// Print the operations, faults and log lines of the history, and this many lines from the end of its trace.
    #[arg(long, value_name = "LINES", requires = "seed", conflicts_with_all = ["every_step", "json"])]
    trace: Option<usize>,
    /// Print only JSON: one line per failure, then a summary line.
    #[arg(long)]
    json: bool,
}

/// Prints a history that has failed, with the command that runs it again.
pub(super) fn report_failure(history: &History, violation: &str, as_json: bool) {
    let command = format!("{} {}small {history}", invocation(), planted());
    if as_json {
        let faults = Vec::from_iter(history.faults.iter().map(Fault::to_string));
        let (name, seed) = (history.simulation.name(), history.seed);
        println!(
            "{}",
            json!({ "simulation": name, "seed": seed, "faults": faults, "holds": false, "violation": violation, "command": command })
        );
    } else {
        println!("{violation}\n  {command} --trace 60");
    }
}

/// Each history that adds one fault of these kinds to `base`, at one of these steps.
fn with_each(
    base: History,
    kinds: &[Harm],
    steps: impl Iterator<Item = u64>,
) -> impl Iterator<Item = History> {
    steps.flat_map(move |step| Vec::from_iter(kinds.iter().map(|&harm| base.with(Fault { harm, step }))))
}

#[derive(Default)]
struct Totals {
    histories: u64,
    struck: usize,
    /// The number of failures, by id.
    failed: BTreeMap<String, u64>,
}

impl Small {
    pub(super) fn carry_out(&self) -> Result<ExitCode, String> {
        let harms = self.simulation.harms();
        let mut asked = self.kinds.iter().chain(self.fault.iter().map(|fault| &fault.harm));
        if let Some(harm) = asked.find(|harm| !harms.contains(harm)) {
            return Err(format!("{} is a fault of the simulation `replicas`", harm.name()));
        }
        let (is_late, is_told, began) = (is_over_after(self.time), stop_when_told(), Instant::now());
        let (mut totals, mut is_stopped) = (Totals::default(), false);
        let failures = AtomicU64::new(0);
        let mut count = |history: &History, outcome: &Outcome| {
            failures.fetch_add(outcome.violation.is_some().into(), Ordering::Relaxed);
            self.count(&mut totals, history, outcome);
        };
        let mut goes_on = || {
            let has_enough = self.max_failures.is_some_and(|most| failures.load(Ordering::Relaxed) >= most);
            is_stopped = is_late() || is_told() || has_enough;
            !is_stopped
        };
        let (mut first, mut next_step) = (None, None);
        if let Some(seed) = self.seed {
            let base = History { simulation: self.simulation, seed, faults: self.fault.clone() };
            let outcome = first.insert(run(&base, self.trace.map_or(0, |_| usize::MAX)));
            let (earlier, last) =
                outcome.trace.split_at(outcome.trace.len().saturating_sub(self.trace.unwrap_or(0)));
            let outline = earlier.iter().filter(|line| OUTLINE.iter().any(|part| line.contains(part)));
            outline.chain(last).for_each(|line| println!("{line}"));
            if outcome.violation.is_none() && self.first_step > outcome.steps {
                return Err(format!("--first-step: this history has only {} steps", outcome.steps));
            }
            if outcome.violation.is_none() && outcome.struck < base.faults.len() {
                return Err(format!("a fault has not struck: this history has only {} steps", outcome.steps));
            }
            count(&base, outcome);
            if self.every_step && outcome.violation.is_none() {
                let kinds = if self.kinds.is_empty() { harms } else { &self.kinds };
                let with_second = |single: History| {
                    let after = single.faults.last().map_or(0, |fault| fault.step);
                    let steps =
                        after + 1..=after.saturating_add(self.pairs.unwrap_or(0)).min(after + outcome.steps);
                    [single.clone()].into_iter().chain(with_each(single, kinds, steps))
                };
                let histories = with_each(base, kinds, self.first_step..=outcome.steps)
                    .flat_map(with_second)
                    .take_while(|history| {
                        next_step = Some(history.faults[self.fault.len()].step);
                        goes_on()
                    });
                let work = |history| (run(&history, 0), history);
                in_parallel(self.jobs, histories, work, |(outcome, history)| count(&history, &outcome));
            }
        } else {
            let most = self.seeds.unwrap_or(if self.time.is_some() { u64::MAX } else { 100 });
            let seeds = (self.from..=self.from.saturating_add(most - 1)).take_while(|_| goes_on());
            let work = |seed| sample(self.simulation, seed, VARIANTS);
            in_parallel(self.jobs, seeds, work, |results| {
                results.iter().for_each(|(history, outcome)| count(history, outcome));
            });
        }
        let is_skipped = self.every_step && first.as_ref().is_some_and(|first| first.violation.is_some());
        let left_out = match next_step {
            _ if is_skipped => Some("the script fails without a further fault, so none was tried".to_owned()),
            Some(step) if is_stopped => Some(format!("it was stopped: continue with --first-step {step}")),
            _ => is_stopped
                .then(|| "it was stopped before the last seed".to_owned())
                .filter(|_| self.seeds.is_some() || !is_late()),
        };
        self.summarize(&totals, first.as_ref(), left_out, began.elapsed());
        Ok(exit_code(totals.failed.is_empty()))
    }

    fn count(&self, totals: &mut Totals, history: &History, outcome: &Outcome) {
        totals.histories += 1;
        totals.struck += outcome.struck;
        let Some(violation) = &outcome.violation else { return };
        let same =
            totals.failed.entry(violation.split(':').next().unwrap_or_default().to_owned()).or_default();
        *same += 1;
        if self.json || *same <= PRINTED_MAX {
            report_failure(history, violation, self.json);
        }
    }

    fn summarize(&self, totals: &Totals, first: Option<&Outcome>, left_out: Option<String>, took: Duration) {
        let (Totals { histories, struck, .. }, failed) = (totals, totals.failed.values().sum::<u64>());
        let (steps, hash) = first.map(|first| (first.steps, format!("{:016x}", first.trace_hash))).unzip();
        if self.json {
            let summary = json!({
                "commit": *COMMIT, "version": VERSION, "histories": histories, "histories_failed": failed, "faults": struck,
                "steps": steps, "trace_hash": hash, "incomplete": left_out, "real_seconds": took.as_secs_f64(),
            });
            return println!("{summary}");
        }
        if let Some((steps, hash)) = steps.zip(hash) {
            println!("the script has {steps} steps; trace {hash}");
        }
        let noun = if *histories == 1 { "history" } else { "histories" };
        println!("{histories} {noun} in {:.1} s; faults that struck: {struck}", took.as_secs_f64());
        left_out.iter().for_each(|why| println!("incomplete: {why}"));
        let ids = totals.failed.iter().map(|(id, count)| format!("; {count} as {id}"));
        println!("{failed} failed{}", String::from_iter(ids));
    }
}
