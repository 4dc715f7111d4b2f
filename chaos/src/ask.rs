//! Questions about a configuration under faults: what a researcher would write down, as plans.

use std::str::FromStr;

use ottla_sim::{Crash, draw::Draws};

use crate::{
    guarantees::Configuration,
    plan::{Event, Fault, Harm, Plan, Who},
    run::nemesis::aimed,
};

/// The nodes that a fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// Any nodes.
    Any,
    /// The leader of a partition.
    Leader,
    /// A replica that does not lead.
    Follower,
    /// Replicas of one partition, its leader first.
    Replicas,
    /// The active controller.
    Controller,
}

/// Faults of a kind: `2 power`, `all power`, `crash leader`, `1 disk replicas @6`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Faults {
    /// How many nodes meet it; `None` for all.
    pub count: Option<usize>,
    /// The harm that each meets.
    pub harm: Harm,
    /// The role of these nodes.
    pub target: Target,
    /// The second of the run in which the first is hit.
    pub at_s: u64,
}

/// When faults begin, unless they say otherwise.
const AT_S: u64 = 4;
/// The last second in which one may begin.
const LAST_S: u64 = 60;

impl FromStr for Faults {
    type Err = String;

    fn from_str(text: &str) -> Result<Faults, String> {
        let mut faults = Faults { count: Some(1), harm: Harm::Process, target: Target::Any, at_s: AT_S };
        let mut has_harm = false;
        for word in text.split_whitespace() {
            match word {
                "all" => faults.count = None,
                "leader" => faults.target = Target::Leader,
                "follower" => faults.target = Target::Follower,
                "replicas" => faults.target = Target::Replicas,
                "controller" => faults.target = Target::Controller,
                "crash" | "power" | "disk" | "pause" | "isolate" | "cut" => {
                    has_harm = true;
                    faults.harm = match word {
                        "crash" => Harm::Process,
                        "power" => Harm::Power,
                        "disk" => Harm::Disk,
                        "pause" => Harm::Pause,
                        "isolate" => Harm::Isolate,
                        _ => Harm::Cut,
                    };
                }
                _ => match (word.parse(), word.strip_prefix('@').map(str::parse)) {
                    (Ok(count), _) if 0 < count => faults.count = Some(count),
                    (_, Some(Ok(at_s))) if (1..=LAST_S).contains(&at_s) => faults.at_s = at_s,
                    _ => return Err(format!("«{word}»: {GRAMMAR}")),
                },
            }
        }
        if has_harm { Ok(faults) } else { Err(format!("«{text}» names no harm: {GRAMMAR}")) }
    }
}

const GRAMMAR: &str = "give a number or «all», then crash, power, disk, pause, isolate or cut, then leader, follower, replicas \
                       or controller, and @ with a second from 1 to 60; only the harm is needed";

/// A question.
#[derive(Clone, Debug)]
pub struct Question {
    /// 1, or 3 to 9.
    pub nodes: usize,
    /// The configuration, which says what is promised.
    pub configuration: Configuration,
    /// The faults.
    pub faults: Vec<Faults>,
    /// Faults of one kind begin within so many milliseconds.
    pub within_ms: u64,
    /// How long each lasts.
    pub for_ms: u64,
}

impl Question {
    /// A plan that may answer it, with its own choice of nodes and moments.
    ///
    /// # Errors
    /// There are fewer nodes than faults, or the plan does not fit together.
    pub fn plan(&self, seed: u64) -> Result<Plan, String> {
        let mut draw = Draws::new(seed).stream("ask", 0);
        let partition = draw.below(3) as i32;
        let mut events = Vec::new();
        for faults in &self.faults {
            let at_ms = faults.at_s * 1_000 + draw.below(400);
            let Some(count) = faults.count else {
                events.extend(self.all(faults.harm, at_ms)?);
                continue;
            };
            let most = match faults.target {
                Target::Any => self.nodes,
                Target::Replicas => self.nodes.min(3),
                Target::Leader | Target::Follower | Target::Controller => 1,
            };
            if most < count {
                return Err(format!("{count} nodes: at most {most} are {:?}", faults.target));
            }
            let mut nodes: Vec<usize> = (1..=self.nodes).collect();
            for n in 0..count {
                let at_ms = at_ms + draw.below(self.within_ms + 1);
                let node = nodes.swap_remove(draw.below(nodes.len() as u64) as usize);
                let who = match faults.target {
                    Target::Any => {
                        events.push(Event { at_ms, fault: aimed(node, faults.harm, self.for_ms) });
                        continue;
                    }
                    Target::Leader => Who::Leader(partition),
                    Target::Replicas if n == 0 => Who::Leader(partition),
                    Target::Replicas => Who::Follower(partition, n - 1),
                    Target::Follower => Who::Follower(partition, 0),
                    Target::Controller => Who::Controller,
                };
                events
                    .push(Event { at_ms, fault: Fault::At { who, harm: faults.harm, for_ms: self.for_ms } });
            }
        }
        events.sort_by_key(|event| event.at_ms);
        let last_s = events.last().map_or(0, |event| event.at_ms.div_ceil(1_000));
        let seconds = last_s + self.for_ms.div_ceil(1_000) + 4;
        let plan = Plan { nodes: self.nodes, seconds, events, ..self.configuration.plan(seed) };
        plan.validate().map(|()| plan)
    }

    fn all(&self, harm: Harm, at_ms: u64) -> Result<Vec<Event>, String> {
        let how = match harm {
            Harm::Process => Crash::Process,
            Harm::Power => Crash::Power,
            _ => return Err("all nodes can crash or lose power, and nothing else".into()),
        };
        Ok(vec![Event { at_ms, fault: Fault::AllDown { how, for_ms: self.for_ms } }])
    }
}

/// The chance below which a violation lies, at 95 % confidence, that `runs` runs have not shown.
pub fn bound(runs: u64) -> f64 {
    if runs == 0 { 1.0 } else { 1.0 - 0.05_f64.powf(1.0 / runs as f64) }
}
