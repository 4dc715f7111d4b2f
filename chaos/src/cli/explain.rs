//! `chaos explain`: from a seed or a plan that fails to the cause.

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    time::{Duration, Instant},
};

use clap::Args;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use ottla_chaos::{
    Plan,
    explain::explain,
    report::{Kind, Page, Step, report},
    shrink::Shrinker,
};

use super::{
    Draw, FIRST_PANIC, exit_code, invocation, keep_failure, mutants, quoted, telling::replay_at_commit, write,
};

#[derive(Args)]
pub(super) struct Explain {
    /// The failing seed or plan file.
    #[arg(value_name = "SEED|FILE")]
    what: String,
    /// The directory for the reduced plan and the report.
    #[arg(long, default_value = "target/chaos")]
    output: PathBuf,
    /// The time limit for shrinking the plan.
    #[arg(long, value_parser = humantime::parse_duration, default_value = "40s")]
    time: Duration,
    /// The number of simulations to run in parallel.
    #[arg(long, default_value_t = 2, value_parser = crate::parse_jobs)]
    jobs: usize,
    #[command(flatten)]
    draw: Draw,
}

/// How many schedules are tried for each smaller plan.
const SCHEDULES: u64 = 4;
/// Lines of the record's life that are printed.
const LIFE_LINES: usize = 24;

impl Explain {
    pub(super) fn carry_out(&self) -> Result<ExitCode, String> {
        let (plan, name) = match self.what.parse::<u64>() {
            Ok(seed) => (self.draw.plan(seed)?, self.draw.name(seed)),
            Err(_) => {
                let file = PathBuf::from(&self.what);
                let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
                (self.draw.change(self.draw.read(&file)?)?, name)
            }
        };
        explain_plan(&plan, &name, &self.output, self.jobs, self.time)
    }
}

/// Explains a plan; what is written has this name.
pub(super) fn explain_plan(
    plan: &Plan,
    name: &str,
    output: &Path,
    jobs: usize,
    time: Duration,
) -> Result<ExitCode, String> {
    // The violation names the file and line of a failed assertion. `replay` prints its backtrace.
    FIRST_PANIC.get_or_init(|| ());
    let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stdout());
    bar.set_style(ProgressStyle::with_template("{spinner} {elapsed} {msg}").expect("a legal template"));
    bar.enable_steady_tick(Duration::from_millis(200));
    bar.set_message("runs the plan");
    let Some(mut shrinker) = Shrinker::new(plan, SCHEDULES, jobs) else {
        bar.finish_and_clear();
        println!("holds: no promise is broken, with {}", plan.settings_in_words());
        let page = report(plan, "");
        if let Some(first) = &page.verdict.misplaced.first {
            println!("allowed:  without idempotence, {first}");
        }
        tell_faults(plan, &page);
        page.finding.iter().for_each(|finding| println!("because:  {finding}"));
        if page.culprit.offset.is_some() {
            tell_life(&page);
        }
        return Ok(exit_code(true));
    };
    if bar.is_hidden() && !time.is_zero() {
        eprintln!("the plan fails; looking for a smaller one for up to {time:?}");
    }

    shrinker.accept_first_decision();
    let until = Instant::now() + time;
    shrinker.stop_once(move || until <= Instant::now());
    while shrinker.step(|what| bar.set_message(format!("looks for a smaller plan: {what}"))) {}
    let (small, is_cut_short) = (shrinker.plan(), until <= Instant::now());
    let at = |ending: &str| output.join(format!("{name}.{ending}"));
    let (file, page_file) = (at("small.ron"), at("html"));
    bar.suspend(|| keep_failure(&file, small, shrinker.violation()))?;
    bar.set_message("writes the report");
    let page = report(small, &replay_at_commit(&file));
    write(&page_file, &page.html)?;
    bar.finish_and_clear();
    explain(small, &page).iter().for_each(|line| println!("{line}"));
    println!(
        "plan:     {} of {} faults; nodes: {}, clients: {}",
        small.events.len(),
        plan.events.len(),
        small.nodes,
        small.clients.len() + small.members.len()
    );
    tell_faults(small, &page);
    tell_life(&page);
    if is_cut_short {
        println!(
            "smaller:  the time is up, and a smaller plan may fail too: {} --output {}",
            command(&file),
            quoted(output)
        );
    }
    println!("report:   {}", page_file.display());
    println!("again:    {}", mutants::replay(&file));
    Ok(exit_code(false))
}

/// Prints the faults of the plan, and what became of them.
fn tell_faults(plan: &Plan, page: &Page) {
    let late = |at_ms| if page.end < 1_000 * at_ms { " (the run has ended by then)" } else { "" };
    let planned = plan
        .events
        .iter()
        .map(|event| (1_000 * event.at_ms, format!("{}{}", plan.in_words(event), late(event.at_ms))));
    let mut lines: Vec<_> =
        planned.chain(page.deviations.iter().map(|step| (step.at, format!("  {step}")))).collect();
    lines.sort_by_key(|(at, _)| *at);
    lines.dedup_by(|a, b| a.1 == b.1 && a.1.starts_with(' '));
    lines.iter().for_each(|(_, line)| println!("          {line}"));
    if 0 < plan.lost_one_in {
        println!(
            "          all the time one in {} segments is lost, and comes up to a second late",
            plan.lost_one_in
        );
    }
}

/// Prints the steps around the guilty ones, or else around the record's first. Of like steps in a row one stands for all.
fn tell_life(page: &Page) {
    let is_guilty = |step: &Step| page.guilty.contains(step);
    // Steps of one node and kind that differ only in their numbers.
    let likeness = |step: &Step| (step.node.clone(), step.what.replace(|c: char| c.is_ascii_digit(), ""));
    let mut life: Vec<&Step> = page.life.iter().collect();
    life.dedup_by(|next, first| {
        !is_guilty(next) && next.kind != Kind::Decision && likeness(next) == likeness(first)
    });
    let Some(last) = life.len().checked_sub(1) else { return };
    let mut centres: Vec<usize> = (0..=last).filter(|at| is_guilty(life[*at])).collect();
    centres.extend(life.iter().position(|step| step.kind == Kind::Disk));
    // Without a cause, the steps just before the violation are the evidence.
    centres.extend(
        page.guilty.is_empty().then(|| life.iter().rposition(|step| step.kind != Kind::End)).flatten(),
    );
    let mut shown: Vec<usize> = (0..=last).collect();
    shown.sort_by_key(|at| centres.iter().map(|centre| centre.abs_diff(*at)).min().unwrap_or(last - at));
    shown.truncate(LIFE_LINES);
    shown.sort_unstable();
    println!("life of {} (a log is seen up to 10 ms late):", page.subject);
    for (line, at) in shown.iter().enumerate() {
        if 0 < line && shown[line - 1] + 1 < *at {
            println!("          …");
        }
        println!("        {} {}", if is_guilty(life[*at]) { '>' } else { ' ' }, life[*at]);
    }
    if shown.len() < page.life.len() {
        println!("          … the report has all {} steps", page.life.len());
    }
}

/// The command that explains a seed or a plan as this process has found it.
pub(super) fn command(plan: &Path) -> String {
    format!("{} {}explain {}", invocation(), mutants::planted(), quoted(plan))
}
