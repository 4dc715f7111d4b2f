//! Small simulations: one log directory, or the replicas of one partition, in real broker processes.
//!
//! One client runs a short script and repeats each request until it has a definite response, so the model of the logs is exact.
//! A [`History`] adds faults at numbered steps of the brokers. `docs/internals/simulator.md` describes the steps and checks.

mod checks;
mod expected;
mod harms;
mod history;
mod monitor;
mod nodes;
mod operations;
mod session;
mod shape;
mod states;
mod wire;

use std::{collections::BTreeSet, sync::Arc};

use ottla_chaos_run::run::{simulate, with_api_name};
use ottla_core::{env::until, situations};
use ottla_sim::{World, trace::Lines};

pub use self::{
    history::{Fault, Harm, History, Simulation},
    monitor::Probe,
};
use self::{monitor::Monitor, nodes::Nodes, session::Session, shape::Shape};

/// The violation, which begins with its id.
type Checked<T = ()> = Result<T, String>;

/// The result of a history.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The first check that has failed.
    pub violation: Option<String>,
    /// The number of steps at which a fault could have struck.
    pub steps: u64,
    /// The number of faults that have struck. The others came after the last step.
    pub struck: usize,
    /// The coverage probes that it has reached.
    pub probes: BTreeSet<Probe>,
    /// The hash of the whole trace.
    pub trace_hash: u64,
    /// The last lines of the trace.
    pub trace: Vec<String>,
}

/// Runs a history, and keeps the last `keep` lines of its trace.
pub fn run(history: &History, keep: usize) -> Outcome {
    let (lines, own) = (Lines::last(keep), history.clone());
    let outcome = simulate(history.seed, &lines, move |world| run_in(world, own));
    let outcome = outcome.unwrap_or_else(|violation| Outcome {
        violation: Some(violation),
        trace_hash: lines.reached().0,
        trace: lines.to_vec(),
        ..Outcome::default()
    });
    Outcome { trace: outcome.trace.into_iter().map(with_api_name).collect(), ..outcome }
}

/// Runs a seed's script without faults and, if that passes, so many times with random ones.
pub fn sample(simulation: Simulation, seed: u64, variants: usize) -> Vec<(History, Outcome)> {
    let base = History::new(simulation, seed);
    let first = run(&base, 0);
    let variants = base.variants(first.steps).take(if first.violation.is_none() { variants } else { 0 });
    let others = variants.map(|history| (history.clone(), run(&history, 0)));
    [(base, first)].into_iter().chain(others).collect()
}

async fn run_in(world: World, history: History) -> Outcome {
    let shape = Shape::generate(history.simulation, &mut world.draws("shape"));
    let (events, receivers) = harms::channels(shape.nodes);
    let monitor = Arc::new(Monitor::new(&shape, &history.faults, events));
    world.set_observer(monitor.clone());
    let nodes = Nodes::new(&world, &shape, &monitor);
    let script = Box::pin(operations::run_script(Session::new(&world, &shape, &nodes, &monitor)));
    let checked = until(nodes.supervise(receivers), script).await.expect("only the script ends");
    let mut seen = monitor.lock();
    let marked = situations::take().into_iter().enumerate().filter(|(_, counts)| counts[0] > 0);
    seen.probes.extend(marked.map(|(at, _)| Probe::Situation(at)));
    Outcome {
        violation: seen.violation.take().or(checked.err()),
        steps: seen.steps,
        struck: seen.struck,
        probes: std::mem::take(&mut seen.probes),
        trace_hash: world.trace_hash().0,
        trace: world.trace_lines(),
    }
}
