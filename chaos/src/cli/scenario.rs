//! `chaos scenario`: runs the workload and checker of one subsystem for many seeds.

use std::{process::ExitCode, thread};

use clap::Args;
use ottla_chaos_scenarios::{ALL, Counts, Outcome};

use super::invocation;

#[derive(Args)]
pub(super) struct Scenario {
    /// The scenario. Without it, all are listed.
    name: Option<String>,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// The number of seeds.
    #[arg(long, default_value_t = 100)]
    seeds: usize,
    /// Prints this many lines from the end of a failing run's trace.
    #[arg(long, default_value_t = 0, value_name = "LINES")]
    trace: usize,
}

impl Scenario {
    pub(super) fn carry_out(self) -> Result<ExitCode, String> {
        let Some(name) = &self.name else {
            ALL.iter().for_each(|scenario| {
                println!("{}: {}", scenario.name, scenario.about);
                for feature in scenario.features() {
                    println!(
                        "  scenario.{}={}: {}",
                        feature.name,
                        feature.distinct_values().join("|"),
                        feature.about
                    );
                }
                println!("  finds with --plant: {}", scenario.bugs.join(", "));
            });
            return Ok(ExitCode::SUCCESS);
        };
        let scenario = ALL
            .iter()
            .find(|scenario| scenario.name == name)
            .ok_or(format!("there is no scenario {name}: `{} scenario` lists them", invocation()))?;
        let (mut seeds, mut total) = ((self.from..=u64::MAX).take(self.seeds).peekable(), Counts::new());
        while seeds.peek().is_some() {
            let outcomes: Vec<(u64, Outcome)> = thread::scope(|scope| {
                let round = seeds.by_ref().take(thread::available_parallelism().map_or(1, usize::from));
                let runs: Vec<_> =
                    round.map(|seed| scope.spawn(move || (seed, scenario.run(seed, self.trace)))).collect();
                runs.into_iter().map(|run| run.join().expect("a panic is an outcome")).collect()
            });
            for (seed, Outcome { result, trace, .. }) in outcomes {
                match result {
                    Ok(counts) => {
                        counts.into_iter().for_each(|(what, count)| *total.entry(what).or_default() += count)
                    }
                    Err(violation) => {
                        trace.iter().for_each(|line| println!("{line}"));
                        let chaos = format!("{} {}", invocation(), super::mutants::planted());
                        println!(
                            "seed {seed}: {violation}\nreplay: {chaos}scenario {name} --from {seed} --seeds 1 --trace 100000\n\
                             explain: {chaos}explain {seed} --scenario {name}"
                        );
                        return Ok(ExitCode::FAILURE);
                    }
                }
            }
        }
        println!("{name}: {} seeds passed", self.seeds);
        total.iter().for_each(|(what, count)| println!("{count:>10} {what}"));
        Ok(ExitCode::SUCCESS)
    }
}
