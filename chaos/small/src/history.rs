//! What decides a run: the simulation, the seed of its script, and its faults.

use std::{fmt, str::FromStr};

use ottla_sim::draw::Draws;

/// The part of the system that a history runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Simulation {
    /// A standalone broker's log directory, with its flusher, buffer and journal.
    Directory,
    /// The replicas of one partition on three brokers, with their controller.
    Replicas,
}

impl Simulation {
    /// All simulations.
    pub const ALL: [Simulation; 2] = [Simulation::Directory, Simulation::Replicas];

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Simulation::Directory => "directory",
            Simulation::Replicas => "replicas",
        }
    }

    /// The faults that make sense in it.
    pub fn harms(self) -> &'static [Harm] {
        match self {
            Simulation::Directory => &Harm::ALL[..6],
            Simulation::Replicas => &Harm::ALL,
        }
    }
}

impl FromStr for Simulation {
    type Err = String;

    fn from_str(name: &str) -> Result<Simulation, String> {
        named(&Simulation::ALL, Simulation::name, name)
    }
}

fn named<T: Copy>(all: &[T], name_of: fn(T) -> &'static str, name: &str) -> Result<T, String> {
    let names = || Vec::from_iter(all.iter().copied().map(name_of)).join(", ");
    all.iter().copied().find(|one| name_of(*one) == name).ok_or_else(|| format!("choose one of {}", names()))
}

/// What a fault does to the node that has just taken a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    /// Its process crashes.
    Process,
    /// It loses power.
    Power,
    /// Its next read, write or change of a name fails. It is restarted soon after.
    FailedCall,
    /// Its syncs fail. It is restarted soon after.
    FailedSync,
    /// Its disk has no free space for a while.
    FullDisk,
    /// Its writes fail for a while, although the disk has reported free space.
    SpaceTaken,
    /// Its process stands still for a while.
    Pause,
    /// It is cut off from the other nodes for a while.
    Isolate,
}

impl Harm {
    const ALL: [Harm; 8] = [
        Harm::Process,
        Harm::Power,
        Harm::FailedCall,
        Harm::FailedSync,
        Harm::FullDisk,
        Harm::SpaceTaken,
        Harm::Pause,
        Harm::Isolate,
    ];

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Harm::Process => "process",
            Harm::Power => "power",
            Harm::FailedCall => "failed-call",
            Harm::FailedSync => "failed-sync",
            Harm::FullDisk => "full-disk",
            Harm::SpaceTaken => "space-taken",
            Harm::Pause => "pause",
            Harm::Isolate => "isolate",
        }
    }
}

impl FromStr for Harm {
    type Err = String;

    fn from_str(name: &str) -> Result<Harm, String> {
        named(&Harm::ALL, Harm::name, name)
    }
}

/// A fault, written as `power@120`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fault {
    /// What it does.
    pub harm: Harm,
    /// The step after which it strikes. Steps count from 1, over all nodes.
    pub step: u64,
}

impl FromStr for Fault {
    type Err = String;

    fn from_str(text: &str) -> Result<Fault, String> {
        let (harm, step) = text.split_once('@').ok_or("write KIND@STEP, as in power@120")?;
        let step = step.parse().ok().filter(|step| *step > 0).ok_or("a step is a number from 1 on")?;
        Ok(Fault { harm: harm.parse()?, step })
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.harm.name(), self.step)
    }
}

/// One run. The same history on the same commit always gives the same trace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History {
    /// What it runs.
    pub simulation: Simulation,
    /// Chooses the settings, the script and the schedule.
    pub seed: u64,
    /// In any order.
    pub faults: Vec<Fault>,
}

impl History {
    /// The history of a seed without faults.
    pub(crate) fn new(simulation: Simulation, seed: u64) -> History {
        History { simulation, seed, faults: Vec::new() }
    }

    /// The same script with one more fault.
    pub fn with(&self, fault: Fault) -> History {
        History { faults: [&self.faults[..], &[fault]].concat(), ..*self }
    }

    /// The same script with one or two random faults among its `steps` steps. The second mostly hits the recovery from the first.
    pub(crate) fn variants(&self, steps: u64) -> impl Iterator<Item = History> + use<> {
        const RECOVERY_STEPS: u64 = 60;
        /// The first two kinds are chosen more often.
        const CRASHES: u64 = 2;
        let (base, mut draw) = (self.clone(), Draws::new(self.seed).stream("faults", 0));
        let harms = self.simulation.harms();
        std::iter::repeat_with(move || {
            let mut step = draw.range(1, steps.max(1));
            let mut history = base.clone();
            for _ in 0..draw.range(1, 2) {
                let kinds = [CRASHES, harms.len() as u64][draw.below(2) as usize];
                let harm = harms[draw.below(kinds) as usize];
                history.faults.push(Fault { harm, step });
                let gap_max = if draw.below(4) == 0 { steps.max(1) } else { RECOVERY_STEPS };
                step += draw.range(1, gap_max);
            }
            history
        })
    }
}

/// The arguments of `chaos small` that run it again.
impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} --seed {}", self.simulation.name(), self.seed)?;
        self.faults.iter().try_for_each(|fault| write!(f, " --fault {fault}"))
    }
}
