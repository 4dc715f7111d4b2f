//! `chaos ask`: what a configuration promises under faults, counted in runs.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use clap::{Args, ValueEnum};
use ottla_chaos::{
    Plan, Verdict,
    ask::{Faults, Question, bound, interval},
    guarantees::Configuration,
    plan::{Flush, Oracle},
    run::run,
};

use super::{
    COMMIT, VERSION, exit_code, explain::explain_plan, in_parallel, mutants::replay, progress_bar, read_text,
    telling::saved, with_fields, write,
};

#[derive(Clone, Copy, ValueEnum)]
enum FlushArgument {
    /// Sync before acknowledging a record (Ottla's default).
    Each,
    /// Sync at the next checkpoint (`checkpoint_ms`), like Kafka's default. The simulated kernel does no background
    /// writeback.
    PageCache,
}

#[derive(Args)]
pub(super) struct Ask {
    /// A fault to inject, such as `2 power`, `crash leader`, `all power` or `2 cut followers @6 8s`. Repeatable.
    ///
    /// The syntax is `COUNT KIND TARGET @SECOND DURATION`, and only KIND is required. COUNT is a number or `all`.
    /// KIND is crash, power, disk, pause, isolate (from nodes and clients) or cut (from other nodes only). TARGET is
    /// leader, followers, replicas (of one partition, leader first) or controller.
    #[arg(long = "fault", required_unless_present = "file", value_name = "FAULTS")]
    faults: Vec<Faults>,
    /// Read faults from a file, one per line. `#` starts a comment.
    #[arg(long = "faults", value_name = "FILE")]
    file: Option<PathBuf>,
    /// The number of nodes: 1, or 3 to 9.
    #[arg(long, default_value_t = 5)]
    nodes: usize,
    /// The replication factor. Defaults to 3, or to 1 on a single node.
    #[arg(long)]
    replicas: Option<usize>,
    /// Override a plan field, for example `--set session_ms=9000 --set clients.idempotent=false`.
    #[arg(long = "set", value_name = "FIELD=VALUE")]
    set: Vec<String>,
    /// The producers' `acks`: 0, 1 or all.
    #[arg(long, default_value = "all", value_parser = acks)]
    acks: i16,
    /// The topic's `min.insync.replicas`.
    #[arg(long = "min-in-sync", default_value_t = 1)]
    min_in_sync: usize,
    /// When records are synced to disk.
    #[arg(long, value_enum, default_value_t = FlushArgument::Each)]
    flush: FlushArgument,
    /// Allow unclean leader elections (`unclean.leader.election.enable`).
    #[arg(long)]
    unclean: bool,
    /// The time window in which one `--fault` hits its nodes, which are all distinct.
    #[arg(long, default_value = "10ms", value_parser = humantime::parse_duration)]
    within: Duration,
    /// How long each fault lasts, unless it has its own duration.
    #[arg(long = "for", default_value = "3s", value_parser = humantime::parse_duration)]
    lasts: Duration,
    /// The number of runs. A run counts only if all its faults take effect.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..1_000_000_000))]
    runs: u64,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// The number of simulations to run in parallel.
    #[arg(long, default_value_t = 2, value_parser = crate::parse_jobs)]
    jobs: usize,
    /// The directory for plans and reports. Files with the same names are overwritten.
    #[arg(long, default_value = "target/chaos")]
    output: PathBuf,
    /// The time limit for shrinking a plan that loses a record.
    #[arg(long, value_parser = humantime::parse_duration, default_value = "40s")]
    shrink: Duration,
    /// Print only JSON: the results, each with the first plan that shows it.
    #[arg(long)]
    json: bool,
}

fn acks(text: &str) -> Result<i16, String> {
    match text {
        "0" => Ok(0),
        "1" => Ok(1),
        "all" | "-1" => Ok(-1),
        _ => Err("expected 0, 1 or all".into()),
    }
}

/// The answers, each with the violations that say no.
const ANSWERS: [(&str, &[&str]); 4] = [
    ("loss", &["LOST", "READ AND LOST", "CHANGED", "REMOVED", "MISSED", "INCONSISTENT", "END FELL"]),
    ("disorder", &["GAP", "FABRICATED", "NONMONOTONIC", REORDERED]),
    ("repetition", &[REPEATED]),
    ("unavailability", UNAVAILABLE),
];
/// The violations of a run in which service does not return.
const UNAVAILABLE: &[&str] = &["STUCK", "UNREADABLE"];
/// These two are counted for every producer, though only an idempotent one is promised to be free of them.
const REPEATED: &str = "REPEATED";
const REORDERED: &str = "REORDERED";
/// Seeds that are tried for one in which all faults hit, at most.
const TRIES: u64 = 4;

#[derive(Default)]
struct Seen {
    runs: u64,
    missed: u64,
    /// Runs with a partition that cannot be read in the end: whether it has its records is not known.
    unreadable: u64,
    /// For each answer how many runs say no, and the first plan that does.
    violated: [(u64, Option<Plan>); ANSWERS.len()],
    other: Option<(u64, String)>,
    /// The ids of the violations of each seed.
    outcomes: BTreeMap<u64, Vec<String>>,
    /// The number of lost records of each seed with a loss.
    lost: BTreeMap<u64, u64>,
    /// The longest silence of each run in which service returned.
    silences: Vec<Duration>,
}

impl Seen {
    fn take(&mut self, plan: Plan, verdict: &Verdict) {
        // Faults that precede all records prove nothing about them.
        let last_fault = Duration::from_millis(plan.events.last().map_or(u64::MAX, |event| event.at_ms));
        let is_early = verdict.violation.is_none() && verdict.served_at.is_none_or(|at| last_fault < at);
        let is_empty = verdict.acknowledged == 0 && !verdict.has_panicked;
        if verdict.missed + verdict.softened != 0 || is_early || is_empty {
            self.missed += 1;
            return;
        }
        self.runs += 1;
        let id = |text: &str| text.split(':').next().unwrap_or_default().to_owned();
        let mut ids: Vec<String> = verdict.violations.iter().map(|text| id(text)).collect();
        ids.extend((0 < verdict.misplaced.repeated).then(|| REPEATED.to_owned()));
        ids.extend((0 < verdict.misplaced.reordered).then(|| REORDERED.to_owned()));
        if !verdict.has_panicked && !ids.iter().any(|id| UNAVAILABLE.contains(&&**id)) {
            self.silences.push(verdict.silence);
        }
        self.unreadable += u64::from(ids.iter().any(|id| id == "UNREADABLE") || verdict.has_panicked);
        if ids.iter().any(|id| ANSWERS[0].1.contains(&&**id)) {
            self.lost.insert(plan.seed, verdict.misplaced.lost);
        }
        self.outcomes.insert(plan.seed, ids.clone());
        for ((count, first), (_, known)) in self.violated.iter_mut().zip(ANSWERS) {
            if ids.iter().any(|id| known.contains(&&**id)) {
                *count += 1;
                // The answer does not depend on which thread was faster.
                if first.as_ref().is_none_or(|first| plan.seed < first.seed) {
                    *first = Some(plan.clone());
                }
            }
        }
        let is_known =
            |id: &String| id.starts_with(REPEATED) || ANSWERS.iter().any(|(_, known)| known.contains(&&**id));
        if let Some(at) = ids.iter().position(|id| !is_known(id))
            && self.other.as_ref().is_none_or(|(seed, _)| plan.seed < *seed)
        {
            self.other = Some((plan.seed, verdict.violations[at].clone()));
        }
    }
}

impl Ask {
    /// The faults of the command line and of the file.
    fn all_faults(&self) -> Result<Vec<Faults>, String> {
        let mut all = self.faults.clone();
        let Some(file) = &self.file else { return Ok(all) };
        let text = read_text(file)?;
        for (at, line) in text.lines().enumerate() {
            let line = line.split('#').next().unwrap_or_default().trim();
            if !line.is_empty() {
                all.push(line.parse().map_err(|e| format!("{}, line {}: {e}", file.display(), at + 1))?);
            }
        }
        if all.is_empty() { Err(format!("{} names no fault", file.display())) } else { Ok(all) }
    }

    pub(super) fn carry_out(self) -> Result<ExitCode, String> {
        let set = |field: &str| {
            self.set.iter().rev().find_map(|set| set.strip_prefix(field)?.parse::<usize>().ok())
        };
        if set("seed=").is_some() {
            return Err("--set seed: each run needs a seed of its own; use --from".into());
        }
        let nodes = set("nodes=").unwrap_or(self.nodes);
        let question = Question {
            targets: set("partitions=").unwrap_or(3).clamp(1, 3) as u64,
            nodes,
            replicas: set("replicas=").or(self.replicas).unwrap_or(nodes.min(3)),
            configuration: Configuration {
                acks: self.acks,
                min_in_sync: self.min_in_sync,
                unclean: self.unclean,
                flush: match self.flush {
                    FlushArgument::Each => Flush::Each,
                    FlushArgument::PageCache => Flush::PageCache,
                },
            },
            faults: self.all_faults()?,
            within_ms: self.within.as_millis() as u64,
            for_ms: self.lasts.as_millis() as u64,
        };
        let plan_of = |seed| with_fields(&question.plan(seed)?, &self.set);
        // A question that makes no sense is refused at once.
        let first = plan_of(self.from)?;
        if first.oracle == Oracle::Promise {
            eprintln!("chaos: with oracle=Promise only the loss of promised records counts");
        }
        if 0 < first.retained_bytes + first.retained_ms {
            eprintln!("chaos: the loss of a record is not seen once retention has removed its offset");
        }
        let example = self.output.join("ask.ron");
        write(&example, &saved(&first))?;
        let bar = progress_bar(self.runs, "runs");
        let mut seen = Seen::default();
        let mut next = self.from;
        while seen.runs < self.runs && next < self.from.saturating_add(TRIES * self.runs) {
            let seeds = next..next.saturating_add(self.runs - seen.runs);
            next = seeds.end;
            let work = |seed| plan_of(seed).map(|plan| (run(&plan, 0), plan));
            in_parallel(self.jobs, seeds, work, |done| {
                if let Ok((verdict, plan)) = done {
                    match question.has_hit_twice(plan.seed, &verdict.hit) {
                        true => seen.missed += 1,
                        false => seen.take(plan, &verdict),
                    }
                    bar.set_position(seen.runs);
                }
            });
        }
        bar.finish_and_clear();
        if seen.runs == 0 {
            return Err(format!(
                "in each of {} runs a fault had no target, was weakened by oracle=Promise, or came before \
                 the first records: schedule it for another time",
                seen.missed
            ));
        }
        let first = plan_of(*seen.outcomes.keys().next().expect("a run counts"))?;
        write(&example, &saved(&first))?;
        let holds = seen.violated.iter().all(|(count, _)| *count == 0) && seen.other.is_none();
        seen.silences.sort_unstable();
        if self.json {
            println!("{}", json(&seen, &first));
            return Ok(exit_code(holds));
        }
        tell(&seen, &self.output)?;
        if first.clients.iter().all(|client| client.acks == 0) {
            println!("{:<15} with acks=0 a record counts as acknowledged once it is sent", "");
        }
        println!("{:<15} {}", "settings", first.settings_in_words());
        println!("{:<15} {}", "the first run", replay(&example));
        first.events.iter().for_each(|event| println!("{:<15} {event}", ""));
        let (_, loss) = &seen.violated[0];
        if let Some(plan) = loss {
            println!("\nthe smallest plan that loses a record:");
            // The exit status is the answer to the question, not that of this plan.
            let _ = explain_plan(plan, &format!("ask-{}", plan.seed), &self.output, self.jobs, self.shrink)?;
        }
        Ok(exit_code(holds))
    }
}

fn json(seen: &Seen, first: &Plan) -> serde_json::Value {
    let mut told = serde_json::json!({
        "commit": *COMMIT,
        "version": VERSION,
        "command": std::env::args().skip(1).collect::<Vec<_>>(),
        "plan": first.to_string(),
        "runs": seen.runs,
        "runs_left_out": seen.missed,
        "runs_unreadable": seen.unreadable,
        "silences_seconds": seen.silences.iter().map(Duration::as_secs_f64).collect::<Vec<_>>(),
        "also": seen.other,
        "seeds": seen.outcomes,
        "records_lost": seen.lost,
    });
    for ((count, first), (name, _)) in seen.violated.iter().zip(ANSWERS) {
        told[name] = serde_json::json!({
            "runs": count,
            "chance_within": (0 < *count).then(|| interval(*count, seen.runs)),
            "chance_below": (*count + seen.unreadable == 0).then(|| bound(seen.runs)),
            "plan": first.as_ref().map(Plan::to_string),
        });
    }
    told
}

fn tell(seen: &Seen, output: &Path) -> Result<(), String> {
    println!(
        "{} runs in which all faults hit{}",
        seen.runs,
        match seen.missed {
            0 => String::new(),
            missed => format!(
                ", and {missed} in which some found nobody new or no records yet, or were weakened (a later @ may help)"
            ),
        }
    );
    let read = seen.runs - seen.unreadable;
    let bound = format!("less than {:.1} % of such runs show any (95 % confidence)", 100.0 * bound(read));
    let why = if seen.other.is_some() {
        "a partition or the quorum stays without a leader, or an assertion fails"
    } else {
        "a partition or the quorum stays without a leader"
    };
    let none = match seen.unreadable {
        0 => format!("none; {bound}"),
        _ if read == 0 => format!("not known: in each run {why}"),
        // A bound would leave out the very runs that are likely to lose.
        unread => {
            format!("none in {read} runs; not known in {unread}, in which {why}")
        }
    };
    for ((count, first), (name, _)) in seen.violated.iter().zip(ANSWERS) {
        match first {
            None => println!("{name:<15} {none}"),
            Some(plan) => {
                let file = output.join(format!("ask-{name}.ron"));
                write(&file, &saved(plan))?;
                let [low, high] = interval(*count, seen.runs).map(|chance| 100.0 * chance);
                println!(
                    "{name:<15} in {count} of {} runs ({low:.1} to {high:.1} % at 95 % confidence), first with seed {}: {}",
                    seen.runs,
                    plan.seed,
                    replay(&file)
                );
            }
        }
    }
    let mut lost: Vec<u64> = seen.lost.values().copied().collect();
    lost.sort_unstable();
    if let Some(most) = lost.last() {
        println!(
            "{:<15} {} in the median run with a loss, {most} at most",
            "records lost",
            lost[(lost.len() - 1) / 2].midpoint(lost[lost.len() / 2])
        );
    }
    let is_stranded = |ids: &&Vec<String>| {
        ids.iter().any(|id| id == "UNREADABLE") && !ids.iter().any(|id| ANSWERS[0].1.contains(&&**id))
    };
    if let count @ 1.. = seen.outcomes.values().filter(is_stranded).count() {
        println!(
            "{:<15} in {count} runs each record is on some disk, but not served: an unclean election may lose it",
            "stranded"
        );
    }
    if let Some((seed, violation)) = &seen.other {
        println!("{:<15} {violation}, with seed {seed}", "also");
    }
    println!("{:<15} {}", "silence", silence(&seen.silences, seen.violated[3].0));
    Ok(())
}

/// Tells for how long producers got no acknowledgement, by the sorted silences that ended.
fn silence(ended: &[Duration], unavailable: u64) -> String {
    let none = if unavailable == 0 { "not known" } else { "service does not return in any run" };
    let Some(longest) = ended.last() else { return none.to_owned() };
    let endless = match unavailable {
        0 => String::new(),
        count => format!("service does not return in {count} runs; in the others "),
    };
    format!(
        "{endless}{:.1} s in the median run, {:.1} s at most: the longest time in which a producer got no acknowledgement",
        (ended[(ended.len() - 1) / 2] + ended[ended.len() / 2]).as_secs_f64() / 2.0,
        longest.as_secs_f64()
    )
}
