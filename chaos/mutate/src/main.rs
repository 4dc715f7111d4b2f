//! `cargo mutate`: samples generated mutants of the broker, and reports which of them the simulator finds.

mod score;
mod scratch;
mod search;
mod sites;
mod subsystems;
// The scratch copy calls these functions. They are compiled here so that they are linted.
#[allow(dead_code, unreachable_pub)]
mod switch;

use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZero,
    path::PathBuf,
    process::ExitCode,
    sync::{Mutex, mpsc},
    thread,
    time::Duration,
};

use clap::Parser;
use rand_chacha::{
    ChaCha8Rng,
    rand_core::{Rng, SeedableRng},
};

use crate::{
    score::Score,
    scratch::Mutant,
    search::{Outcome, Simulator},
};

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Rewrites a scratch copy of the broker so that each decision can be switched wrong, and searches for a sample of those mutants.
#[derive(Parser)]
#[command(name = "cargo mutate")]
struct Arguments {
    /// The number of mutants.
    #[arg(long, default_value_t = 20)]
    sample: usize,
    /// Chooses the sample, and is the first seed of each search.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Only the mutants of this subsystem, or whose FILE:LINE contains this text.
    #[arg(long, value_name = "TEXT")]
    only: Option<String>,
    /// How long to search for each mutant, on one core.
    #[arg(long, value_parser = humantime::parse_duration, default_value = "1m")]
    time: Duration,
    /// The number of searches at once (default: the number of cores).
    #[arg(long)]
    jobs: Option<NonZero<usize>>,
    /// Lists the sample, and builds nothing.
    #[arg(long)]
    list: bool,
    /// The directory of the scratch copy, its build and the plans that fail.
    #[arg(long, value_name = "DIR", default_value = "target/mutate")]
    work: PathBuf,
}

impl Arguments {
    fn choose(&self, mut mutants: Vec<Mutant>) -> Result<Vec<Mutant>, Failure> {
        if let Some(only) = &self.only {
            mutants.retain(|mutant| mutant.area.subsystem == only || mutant.place.contains(only));
        }
        let (mut random, all) = (ChaCha8Rng::seed_from_u64(self.seed), mutants.len());
        mutants.sort_by_cached_key(|_| random.next_u64());
        mutants.truncate(self.sample);
        eprintln!("{} of {all} mutants", mutants.len());
        if mutants.is_empty() {
            Err("no mutant is chosen: see --only and --sample".into())
        } else {
            Ok(mutants)
        }
    }

    /// Passes each result to `take` as soon as it is there, and stops at the first failure.
    fn in_parallel<T: Send, R: Send>(
        &self,
        items: impl Iterator<Item = T> + Send,
        work: impl Fn(T) -> Result<R, Failure> + Sync,
        mut take: impl FnMut(R),
    ) -> Result<(), Failure> {
        let (items, (sender, results)) = (Mutex::new(items), mpsc::channel());
        let next = || items.lock().ok()?.next();
        let jobs = self.jobs.map_or_else(thread::available_parallelism, Ok)?;
        thread::scope(|scope| {
            for sender in std::iter::repeat_n(sender, jobs.get()) {
                let (next, work) = (&next, &work);
                scope.spawn(move || {
                    std::iter::from_fn(next).try_for_each(|item| sender.send(work(item)).ok())
                });
            }
            results.into_iter().try_for_each(|result| result.map(&mut take))
        })
    }

    fn run(&self) -> Result<(), Failure> {
        let work = std::path::absolute(&self.work)?;
        let sample = self.choose(scratch::prepare(&work)?)?;
        if self.list {
            sample.iter().for_each(|one| println!("{:>6}  {}  {}", one.number, one.place, one.description));
            return Ok(());
        }
        let (program, failures) = (scratch::build(&work)?, work.join("failures"));
        let simulator = Simulator { program, time: self.time, from: self.seed, failures };

        let (mut reached, mut score) = (BTreeMap::new(), Score::default());
        self.in_parallel(
            BTreeSet::from_iter(sample.iter().flat_map(|mutant| mutant.area.plans)).into_iter(),
            |&plans| Ok((plans, simulator.reached(plans, self.time)?)),
            |(plans, mutants)| _ = reached.insert(plans, mutants),
        )?;
        self.in_parallel(
            sample.iter(),
            |mutant| {
                Ok((mutant, simulator.hunt(mutant, |plans| reached[&plans].contains_key(&mutant.number))?))
            },
            |(mutant, outcome)| {
                println!(
                    "{:>6}  {}  {}: {}",
                    mutant.number,
                    mutant.place,
                    mutant.description,
                    in_words(&outcome)
                );
                score.add(mutant.area.subsystem, &outcome);
            },
        )?;
        println!("\n{score}");
        println!(
            "to replay: OTTLA_MUTANT=NUMBER {} replay {}/NUMBER/*.ron",
            simulator.program.display(),
            simulator.failures.display()
        );
        if score.found() == 0 { Err("no mutant was found".into()) } else { Ok(()) }
    }
}

fn in_words(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Found { how, seconds, needs_fault } => {
            format!("found as {how} after {seconds:.0} s{}", if *needs_fault { ", with a fault" } else { "" })
        }
        Outcome::Unseen(changes) => format!("acted unseen, {changes} times or more"),
        Outcome::NeverReached => "never reached".into(),
    }
}

fn main() -> ExitCode {
    match Arguments::parse().run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("mutate: {why}");
            ExitCode::FAILURE
        }
    }
}
