//! A plan against real processes.

use std::{path::PathBuf, process::ExitCode};

use clap::Args;
use ottla_chaos::{
    Plan,
    live::{self, Options},
};

use super::{exit_code, identity::started_by, read};

#[derive(Args)]
pub(super) struct Live {
    /// The plan file. Without it, a three-node plan is generated from the seed.
    #[arg(long)]
    plan: Option<PathBuf>,
    /// The seed from which the plan is generated.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The path of the `ottla` binary. `ottla chaos` uses itself instead of the default. [default: target/release/ottla]
    #[arg(long)]
    binary: Option<PathBuf>,
    /// The directory for the nodes' data and log output.
    #[arg(long, default_value = "target/chaos/live")]
    dir: PathBuf,
    /// Run each node in its own network namespace, so that links can be blocked. Requires root and iproute2.
    #[arg(long)]
    hosts: bool,
    /// Print the plan without running it.
    #[arg(long)]
    print: bool,
}

impl Live {
    pub(super) fn carry_out(&self) -> Result<ExitCode, String> {
        let drawn = match &self.plan {
            Some(file) => read(file)?,
            None => (self.seed..).map(Plan::cluster).find(|plan| plan.nodes == 3).expect("there is one"),
        };
        let (plan, left_out) = live::feasible(&drawn, self.hosts);
        if self.print {
            print!("{plan}");
            return Ok(ExitCode::SUCCESS);
        }
        let binary = self.binary.clone().or_else(started_by).unwrap_or_else(|| "target/release/ottla".into());
        if !binary.exists() {
            let binary = binary.display();
            return Err(format!(
                "{binary} does not exist: give --binary the path of `ottla`, or build it with cargo build --release"
            ));
        }
        for event in drawn.events.iter().filter(|event| !plan.events.contains(event)) {
            println!("left out: {:?} at {} ms", event.fault, event.at_ms);
        }
        if drawn.tiering.is_some() {
            println!("left out: tiering");
        }
        let (dir, hosts) = (self.dir.clone(), self.hosts);
        let verdict = live::run(&plan, &Options { binary, dir, hosts }, |step| println!("{step}"))?;
        println!(
            "{} faults done, {left_out} left out that nobody can do to {}; {} acknowledged, {} seen by readers",
            plan.events.len(),
            if hosts { "hosts" } else { "processes" },
            verdict.acknowledged,
            verdict.read
        );
        verdict.violations.iter().for_each(|violation| println!("VIOLATED {violation}"));
        if verdict.violations.is_empty() {
            println!("holds");
        }
        Ok(exit_code(verdict.violations.is_empty()))
    }
}
