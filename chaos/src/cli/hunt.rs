//! A sweep over seeds.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    process::ExitCode,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use ottla_broker::GroupStats;
use ottla_chaos::{
    Plan, Verdict,
    group::check::Seen,
    report::report,
    run::{FAULT_NAMES, Spent, run},
};
use ottla_core::{
    env::until,
    situations::{FAULTS, Reached, Situation},
};
use ottla_net::env::TokioEnv;
use ottla_sim::world::Counts;
use serde::{Deserialize, Serialize};
use tokio::signal::unix::{SignalKind, signal};

use super::{
    COMMIT, Draw, exit_code, explain, in_parallel, json,
    mutants::replay,
    read, sentence, tell_counts,
    telling::{replay_at_commit, with_origin},
    unlike_the_plan, write,
};

#[derive(Args)]
pub(super) struct Hunt {
    /// How many seeds; with `--state` so many more.
    #[arg(long, default_value_t = 100)]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// Threads.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Begins no seed after so long, as in `10m`.
    #[arg(long, value_parser = humantime::parse_duration)]
    time: Option<Duration>,
    /// Keeps in this file how far it got, and goes on from there if there is one. Seeds that failed before run again first.
    #[arg(long)]
    state: Option<PathBuf>,
    /// Runs this plan with each seed, which changes its schedule and no fault.
    #[arg(long, value_name = "FILE")]
    plan: Option<PathBuf>,
    /// Where the plans of seeds that fail go, and the report of the first.
    #[arg(long, default_value = "target/chaos")]
    failures: PathBuf,
    /// Prints a line of JSON for each seed and one for all, and nothing else.
    #[arg(long)]
    json: bool,
    /// Prints what the code under test has reached, by what was going wrong, and what it has not.
    #[arg(long)]
    coverage: bool,
    #[command(flatten)]
    draw: Draw,
}

/// How often a sweep without a terminal says how far it is.
const PROGRESS_EVERY: Duration = Duration::from_secs(60);

/// The totals of a sweep.
#[derive(Default)]
struct Total {
    counts: Counts,
    groups: GroupStats,
    seen: Seen,
    acknowledged: u64,
    missed: u64,
    softened: u64,
    simulated: f64,
    runs: u64,
    /// The runs of the sweeps that this one continues.
    earlier_runs: u64,
    failed: BTreeMap<u64, String>,
    commands: BTreeMap<u64, String>,
    /// The first seed that failed in this sweep.
    first: Option<u64>,
    /// A signal has ended the sweep.
    was_stopped: bool,
    reached: Reached,
    spent: Spent,
    /// Seeds that are done, beyond the first that is not.
    done: std::collections::BTreeSet<u64>,
}

/// How far a sweep got: what its file holds.
#[derive(Serialize, Deserialize)]
struct State {
    /// All seeds below are done.
    next: u64,
    runs: u64,
    failed: BTreeMap<u64, String>,
    /// The command that explains each failure.
    #[serde(default)]
    commands: BTreeMap<u64, String>,
}

/// Ends a sweep at Ctrl-C or SIGTERM, after the runs that are under way: then it prints its summary. The next one ends the
/// process.
fn stop_when_told(is_over: Arc<AtomicBool>) {
    let wait = move || {
        let told = TokioEnv::run(1, async |_| {
            let kinds = [SignalKind::interrupt(), SignalKind::terminate()];
            let [mut interrupt, mut terminate] = kinds.map(signal);
            let (Ok(interrupt), Ok(terminate)) = (&mut interrupt, &mut terminate) else { return false };
            until(async { interrupt.recv().await.unwrap_or(()) }, terminate.recv()).await;
            is_over.store(true, Ordering::Relaxed);
            eprintln!("stops after the runs that are under way; once more ends it at once");
            until(async { interrupt.recv().await.unwrap_or(()) }, terminate.recv()).await;
            true
        });
        if told {
            std::process::exit(1);
        }
    };
    // Without the thread a signal ends the process.
    let _ = std::thread::Builder::new().name("signals".into()).spawn(wait);
}

impl Hunt {
    pub(super) fn carry_out(self) -> Result<ExitCode, String> {
        if self.draw.set.iter().any(|set| set.starts_with("seed=")) {
            return Err("--set seed: a sweep sets the seed itself; use --from".into());
        }
        let given = self.plan.as_deref().map(|file| self.draw.read(file)).transpose()?;
        let plan_of = |seed| match &given {
            Some(plan) => self.draw.change(Plan { seed, ..plan.clone() }),
            None => self.draw.plan(seed),
        };
        // Draw the first plan now, so that a wrong `--set` is refused at once.
        plan_of(self.from)?;
        let mut total = Total::default();
        let mut from = self.from;
        if let Some(state) = self.read_state()? {
            if 1 < from && from < state.next {
                eprintln!("chaos: the state goes on at seed {}, not at --from", state.next);
            }
            from = state.next.max(from);
            total.commands = state.commands;
            (total.earlier_runs, total.failed) = (state.runs, state.failed);
        }
        let end = from.saturating_add(self.seeds);
        let again: Vec<u64> = total.failed.range(..from).map(|(seed, _)| *seed).collect();
        let count = (end - from).saturating_add(again.len() as u64);
        if count == 0 || self.time == Some(Duration::ZERO) {
            return Err(
                "no seed would run: --seeds and --time must be above 0, and --from below 2^64 - 1".into()
            );
        }
        // A sweep that cannot keep its state would repeat the same seeds each night.
        self.write_state(&total, from)?;
        let bar = if self.json { ProgressBar::hidden() } else { ProgressBar::new(count) };
        let style = ProgressStyle::with_template("{bar:30} {pos}/{len} seeds, {per_sec}, {msg}, {eta} left");
        bar.set_style(style.expect("a legal template"));
        let (began, mut refused) = (Instant::now(), None);
        let mut told = began;
        let is_over = Arc::new(AtomicBool::new(false));
        stop_when_told(is_over.clone());
        let is_time = || self.time.is_some_and(|time| time <= began.elapsed());
        let seeds =
            again.into_iter().chain(from..end).take_while(|_| !is_over.load(Ordering::Relaxed) && !is_time());
        let work = |seed| {
            let plan = plan_of(seed).map_err(|why| format!("seed {seed}: {why}"))?;
            let verdict = run(&plan, 0);
            Ok((plan, verdict))
        };
        in_parallel(self.jobs, seeds, work, |done: Result<(Plan, Verdict), String>| match done {
            Ok((plan, verdict)) => {
                self.take(&mut total, from, &plan, &verdict, &bar);
                let speed = total.simulated / began.elapsed().as_secs_f64();
                bar.set_message(format!("{speed:.0} simulated s/s, {} failed", total.failed.len()));
                bar.inc(1);
                if bar.is_hidden() && PROGRESS_EVERY <= told.elapsed() {
                    told = Instant::now();
                    eprintln!("{} seeds, {}", total.runs, bar.message());
                }
            }
            // A setting that fits one plan may not fit another.
            Err(why) => {
                refused = Some(why);
                is_over.store(true, Ordering::Relaxed);
            }
        });
        bar.finish_and_clear();

        total.was_stopped = is_over.load(Ordering::Relaxed);
        if total.runs == 0 {
            refused.get_or_insert("no seed has run: give more --time".into());
        } else if self.time.is_some() && total.runs == count {
            eprintln!("chaos: all {count} seeds ran within --time: more --seeds would use the rest");
        }
        self.tell(&total, began.elapsed().as_secs_f64());
        if let Some(Err(why)) = total.first.map(|seed| self.report(seed)) {
            eprintln!("chaos: there is no report: {why}");
        }
        refused.map_or(Ok(exit_code(total.failed.is_empty())), Err)
    }

    fn file(&self, seed: u64, ending: &str) -> PathBuf {
        // The plan that is varied may be a failure of an earlier sweep.
        let plan = self.failures.join(format!("{seed}.ron")).canonicalize().ok();
        let is_given =
            self.plan.as_ref().is_some_and(|given| plan.is_some() && given.canonicalize().ok() == plan);
        self.failures.join(format!("{seed}{}.{ending}", if is_given { ".varied" } else { "" }))
    }

    /// Writes the report of the first failure: whoever looks at it later may have no machine to run it again.
    fn report(&self, seed: u64) -> Result<(), String> {
        let (plan, page) = (self.file(seed, "ron"), self.file(seed, "html"));
        write(&page, &report(&read(&plan)?, &replay_at_commit(&plan)).html)?;
        eprintln!("the report of the first failure: {}", page.display());
        Ok(())
    }

    fn read_state(&self) -> Result<Option<State>, String> {
        let Some(file) = self.state.as_ref().filter(|file| file.exists()) else { return Ok(None) };
        let text = std::fs::read_to_string(file).map_err(|e| format!("{}: {e}", file.display()))?;
        if text.trim().is_empty() {
            return Ok(None);
        }
        serde_json::from_str(&text)
            .map(Some)
            .map_err(|e| format!("{} is no state of a sweep ({e}): remove it to start anew", file.display()))
    }

    /// Adds the verdict of a seed.
    fn take(&self, total: &mut Total, from: u64, plan: &Plan, verdict: &Verdict, bar: &ProgressBar) {
        let seed = plan.seed;
        total.runs += 1;
        // A seed that runs again counts once.
        total.earlier_runs = total.earlier_runs.saturating_sub((seed < from).into());
        total.counts += verdict.counts;
        total.groups += verdict.groups;
        total.seen.generations += verdict.seen.generations;
        total.seen.commits += verdict.seen.commits;
        total.acknowledged += verdict.acknowledged;
        total.missed += verdict.missed;
        total.softened += verdict.softened;
        total.spent += verdict.spent;
        total.simulated += verdict.simulated.as_secs_f64();
        total.reached.resize(Situation::ALL.len(), Default::default());
        for (total, reached) in total.reached.iter_mut().zip(&verdict.reached) {
            total.iter_mut().zip(reached).for_each(|(total, count)| *total = total.saturating_add(*count));
        }
        let file = self.file(seed, "ron");
        let again = match &self.plan {
            Some(given) => format!("{}{} --set seed={seed}", explain::command(given), self.draw.sets()),
            None => self.draw.explain(seed),
        };
        if self.json {
            let mut told = json(plan, verdict);
            told["command"] = again.clone().into();
            println!("{told}");
        }
        if let Some(violation) = &verdict.violation {
            total.failed.insert(seed, violation.clone());
            total.commands.insert(seed, again.clone());
            total.first = total.first.or(Some(seed));
            if let Err(e) = write(&file, &with_origin(plan, violation)) {
                eprintln!("chaos: {e}");
            }
            if !self.json {
                let told = format!("seed {seed}: {}\n  {}", sentence(verdict), replay(&file));
                // Where there is no terminal, the bar prints nothing.
                if bar.is_hidden() { println!("{told}") } else { bar.println(told) }
            }
            // A log of CI may be all that is left: a seed and a commit are enough for any machine.
            bar.suspend(|| eprintln!("seed {seed} fails: {again}  # at commit {}", *COMMIT));
        } else if total.failed.remove(&seed).is_some() {
            let other = total.commands.remove(&seed).filter(|command| *command != again);
            let other =
                other.map_or(String::new(), |command| format!(", but with other options: try {command}"));
            bar.suspend(|| eprintln!("seed {seed} failed in an earlier sweep, and holds now{other}"));
        }
        total.done.insert(seed);
        if let Err(e) = self.write_state(total, from) {
            eprintln!("chaos: {e}");
        }
    }

    fn write_state(&self, total: &Total, from: u64) -> Result<(), String> {
        let Some(file) = &self.state else { return Ok(()) };
        let next = (from..).find(|seed| !total.done.contains(seed)).unwrap_or(u64::MAX);
        let state = State {
            next,
            runs: total.earlier_runs + total.runs,
            failed: total.failed.clone(),
            commands: total.commands.clone(),
        };
        let text = serde_json::to_string(&state).expect("numbers and texts");
        write(file, &text)
    }

    fn tell(&self, total: &Total, real: f64) {
        let Total { runs, acknowledged, simulated, .. } = total;
        let speed = simulated / real;
        if self.json {
            let sentences = Situation::ALL.iter().map(|(_, sentence)| sentence);
            let counts = total.reached.iter().map(|counts| counts[..FAULT_NAMES.len()].to_vec());
            let told = serde_json::json!({
                "stopped": total.was_stopped,
                "coverage": self.coverage.then(|| sentences.zip(counts).collect::<BTreeMap<_, _>>()),
                "seeds": total.earlier_runs + runs, "failed": total.failed, "acknowledged": acknowledged,
                "simulated_seconds": simulated, "real_seconds": real, "commit": *COMMIT,
                "faults_missed": total.missed, "faults_softened": total.softened,
                "command": std::env::args().skip(1).collect::<Vec<_>>(),
            });
            println!("{told}");
            return;
        }
        println!(
            "{runs} seeds in {real:.1} s: {acknowledged} acknowledged, {simulated:.0} simulated seconds, {speed:.0} a second"
        );
        if 0 < total.earlier_runs {
            println!("{} seeds with those of earlier sweeps", total.earlier_runs + runs);
        }
        println!("{}", total.spent);
        tell_counts("world", &total.counts);
        tell_counts("coordinators", &total.groups);
        tell_counts("members", &total.seen);
        unlike_the_plan(total.missed, total.softened).iter().for_each(|told| println!("{told}"));
        self.tell_reached(&total.reached);
        let mut kinds = BTreeMap::new();
        for (seed, violation) in &total.failed {
            kinds
                .entry(violation.split(':').next().unwrap_or_default())
                .or_insert((0, total.commands.get(seed)))
                .0 += 1;
        }
        for (id, (count, command)) in kinds {
            println!("{count} × {id}: {}", command.map_or("in an earlier sweep", |command| command));
        }
        let first = total
            .failed
            .keys()
            .next()
            .map_or(String::new(), |seed| format!("; the first: {}", replay(&self.file(*seed, "ron"))));
        println!("{} failed{first}", total.failed.len());
    }

    fn tell_reached(&self, reached: &Reached) {
        if self.coverage {
            println!("reached, while");
            FAULT_NAMES.iter().enumerate().for_each(|(at, name)| println!("  {:>2}: {name}", at));
            let columns: String = (0..FAULT_NAMES.len()).map(|at| format!("{at:>8}")).collect();
            println!("{:<72}{columns}", "");
            for ((_, sentence), counts) in Situation::ALL.iter().zip(reached) {
                let counts: String = counts[..FAULT_NAMES.len()].iter().map(|n| format!("{n:>8}")).collect();
                println!("{sentence:<72}{counts}");
            }
        }
        let is_unreached = |counts: &[u32; FAULTS]| counts.iter().all(|count| *count == 0);
        let missing = Situation::ALL.iter().zip(reached).filter(|(_, counts)| is_unreached(counts));
        if self.coverage {
            missing.for_each(|((_, sentence), _)| println!("never reached: {sentence}"));
        } else {
            println!(
                "{} of {} situations were never reached: --coverage names them",
                missing.count(),
                reached.len()
            );
        }
    }
}
