//! Runs a plan against real processes, with the simulator's clients and history checkers, and those faults
//! that a real machine allows.

mod hosts;
mod nodes;

use std::{
    collections::{BTreeMap, VecDeque},
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_core::{
    env::{Env, until},
    types::Mono,
};
use ottla_net::env::TokioEnv;
use parking_lot::Mutex;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use self::nodes::Nodes;
use crate::{
    checks::comparison::{ClientHistories, compare},
    faults::{action::Action, timeline::timeline},
    plan::{Fault, Plan},
    workloads::{
        group::{self, GroupHistory, REBALANCE},
        operator::{Trimmed, operate},
        producers::{Histories, acknowledged, histories, produce, sent, stuck},
        read_back::read_all,
        readers::{self, Readings},
        target::{TOPIC, Target},
    },
};

/// How a plan is executed on this machine.
#[derive(Clone, Debug)]
pub struct Options {
    /// The `ottla` program.
    pub binary: PathBuf,
    /// The directory for the nodes' data and logs. The run creates and empties its subdirectory `nodes`.
    pub dir: PathBuf,
    /// Runs each node in its own network namespace, so that links can be blocked. Requires root.
    pub hosts: bool,
}

/// The result of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// The violations, as sentences that begin with the names of anomalies.
    pub violations: Vec<String>,
    /// The number of acknowledged records.
    pub acknowledged: u64,
    /// Records that readers saw.
    pub read: u64,
}

/// How long the cluster may take to serve all clients again after the last fault.
const HEAL: Duration = Duration::from_secs(60);

/// Returns the part of a plan that can run against real processes, and how many faults were left out.
///
/// Faults of clocks, disks and power cannot be injected, and links can be blocked only with `hosts`. Tiering
/// needs the simulated object store, and counts as one fault.
pub fn feasible(plan: &Plan, hosts: bool) -> (Plan, usize) {
    let can = |fault: &Fault| match fault {
        Fault::Down { .. }
        | Fault::AllDown { .. }
        | Fault::Pause { .. }
        | Fault::Roll { .. }
        | Fault::Reassign { .. }
        | Fault::ReassignTo { .. }
        | Fault::GiveUp { .. }
        | Fault::Elect
        | Fault::Trim { .. }
        | Fault::Configure { .. }
        | Fault::ConfigureBrokers { .. }
        | Fault::SideTopic { .. }
        | Fault::SideTopics { .. }
        | Fault::RemoveVoter { .. }
        | Fault::MemberDown { .. } => true,
        Fault::Block { .. } | Fault::Isolate { .. } | Fault::Cut { .. } | Fault::Swizzle { .. } => hosts,
        _ => false,
    };
    let mut feasible = plan.clone();
    feasible.events.retain(|event| can(&event.fault) && !event.waits() && event.fault.roles().is_empty());
    feasible.tiering = None;
    let left_out = plan.events.len() - feasible.events.len() + usize::from(plan.tiering.is_some());
    (feasible, left_out)
}

/// Executes a [`feasible`] plan, and calls `on_step` with a description of each step.
///
/// # Errors
/// A process cannot be started, the network cannot be set up, or the plan has an unsupported fault.
pub fn run(plan: &Plan, options: &Options, on_step: impl FnMut(&str)) -> Result<Verdict, String> {
    plan.validate()?;
    if !plan.rules.is_empty() || plan.controller != 0 {
        return Err("a plan's rules and controller exist only in the simulator: use `replay`".into());
    }
    if let Some(scenario) = plan.scenario() {
        return Err(format!("the scenario {scenario} runs only in the simulator: use `replay`"));
    }
    if plan.tiering.is_some() {
        return Err("tiering needs the simulated object store: use --set tiering=None".into());
    }
    TokioEnv::run(1, async |env| {
        let mut live = Live::new(env, plan, options, on_step)?;
        let shutdown_signal = async {
            // If the signal handlers cannot be installed, the run continues to its end.
            let handlers = (signal(SignalKind::terminate()), signal(SignalKind::interrupt()));
            let (Ok(mut terminate), Ok(mut interrupt)) = handlers else {
                return std::future::pending().await;
            };
            let interrupted = async {
                interrupt.recv().await;
            };
            until(interrupted, terminate.recv()).await;
        };
        let verdict = until(shutdown_signal, live.carry_out()).await;
        live.nodes.end();
        verdict.unwrap_or_else(|| Err("the run was interrupted by a signal".into()))
    })
}

struct Live<'a, F> {
    env: TokioEnv,
    plan: &'a Plan,
    began: Mono,
    nodes: Nodes,
    downs: Vec<u32>,
    histories: Histories,
    readings: Readings,
    group: GroupHistory,
    members: Vec<CancellationToken>,
    member_downs: Vec<u32>,
    trimmed: Trimmed,
    clients: CancellationToken,
    timeline: VecDeque<(Duration, Action)>,
    on_step: F,
}

impl<'a, F: FnMut(&str)> Live<'a, F> {
    fn new(env: TokioEnv, plan: &'a Plan, options: &Options, on_step: F) -> Result<Live<'a, F>, String> {
        let nodes = Nodes::new(plan, options)?;
        let (began, timeline) = (env.now(), timeline(plan, false));
        Ok(Live {
            env,
            plan,
            began,
            nodes,
            downs: vec![0; plan.nodes + 1],
            histories: histories(&plan.clients),
            readings: Arc::new((0..plan.readers).map(|_| Mutex::default()).collect()),
            group: GroupHistory::default(),
            members: plan.members.iter().map(|_| CancellationToken::new()).collect(),
            member_downs: vec![0; plan.members.len()],
            trimmed: Trimmed::default(),
            clients: CancellationToken::new(),
            timeline,
            on_step,
        })
    }

    fn target(&self) -> Target {
        Target { bootstrap: self.nodes.bootstrap(), ..Target::of(self.plan) }
    }

    fn elapsed(&self) -> Duration {
        self.env.now().since(self.began)
    }

    async fn carry_out(&mut self) -> Result<Verdict, String> {
        for node in 1..=self.plan.nodes {
            self.nodes.start(node)?;
        }
        let stop = Arc::new(AtomicBool::new(false));
        self.start_clients(&stop);
        (0..self.members.len()).for_each(|member| self.start_member(member));
        while let Some((at, action)) = self.timeline.pop_front() {
            self.env.sleep_until(self.began + at).await;
            if let (0, Some(why)) = (acknowledged(&self.histories), self.nodes.first_ended()) {
                return Ok(Verdict { violations: vec![why], ..Verdict::default() });
            }
            let now = self.elapsed().as_secs_f64();
            (self.on_step)(&format!("{now:>8.3} {action:?}"));
            self.act(action)?;
        }
        self.env.sleep_until(self.began + Duration::from_secs(self.plan.seconds)).await;
        self.heal()?;
        let mut verdict = Verdict::default();
        verdict.violations.extend(self.await_service().await.err());
        verdict.violations.extend(self.settle_group().await.err());
        stop.store(true, Ordering::Relaxed);
        self.env.sleep(Duration::from_millis(500)).await;
        self.clients.cancel();
        self.members.iter().for_each(CancellationToken::cancel);
        // Copy the histories, because responses to the producers' later retries must not be checked.
        let known = self.histories.iter().map(|history| Mutex::new(history.lock().clone()));
        let known: Histories = Arc::new(known.collect());
        // Restart all nodes, so that data which was never written to a file is lost.
        for node in 1..=self.plan.nodes {
            self.nodes.kill(node);
            self.nodes.start(node)?;
        }
        match read_all(self.env.clone(), &self.target(), !self.plan.members.is_empty()).await {
            Ok(read) => {
                verdict.violations.extend(read.unreadable.clone());
                let (histories, group, readings) = (&known, &self.group, &self.readings);
                let trimmed = self.trimmed.of(TOPIC);
                // With real clocks and segment boundaries, it is unknown which records retention must keep.
                let young = (0 < self.plan.retained_ms).then(BTreeMap::new);
                let observed = ClientHistories { histories, group, readings, trimmed, young };
                verdict.violations.extend(
                    compare(self.plan, &observed, &read, self.plan).violations.into_iter().map(String::from),
                );
            }
            Err(why) => verdict.violations.push(why),
        }
        verdict.violations.extend(self.nodes.ended());
        verdict.acknowledged = acknowledged(&known);
        verdict.read = self.readings.iter().map(|read| read.lock().len() as u64).sum();
        Ok(verdict)
    }

    fn start_clients(&self, stop: &Arc<AtomicBool>) {
        for (at, client) in self.plan.clients.iter().enumerate() {
            let (env, began) = (self.env.clone(), self.began);
            let elapsed = move || env.now().since(began);
            let (histories, stop) = (self.histories.clone(), stop.clone());
            let client = produce(self.env.clone(), elapsed, *client, at, self.target(), histories, stop);
            self.spawn(&self.clients, client);
        }
        for at in 0..self.plan.readers {
            let reader = readers::read(self.env.clone(), self.target(), at, self.readings.clone());
            self.spawn(&self.clients, reader);
        }
    }

    fn start_member(&mut self, at: usize) {
        self.members[at] = CancellationToken::new();
        let member = group::member_of(
            self.env.clone(),
            &self.target(),
            at,
            self.plan.members[at],
            self.group.clone(),
            None,
        );
        self.spawn(&self.members[at], member);
    }

    fn spawn(&self, until: &CancellationToken, task: impl Future<Output = ()> + Send + 'static) {
        let until = until.clone();
        self.env.spawn("client", async move {
            until.run_until_cancelled(task).await;
        });
    }

    fn act(&mut self, action: Action) -> Result<(), String> {
        match action {
            // Only the process is killed. The machine keeps running, so its page cache survives.
            Action::Down(node, _) => {
                self.downs[node] += 1;
                self.nodes.kill(node);
            }
            Action::Up(node) => {
                self.downs[node] -= 1;
                if self.downs[node] == 0 {
                    self.nodes.start(node)?;
                }
            }
            Action::Stop(node) => self.nodes.terminate(node),
            Action::Hold(node) => self.nodes.pause(node, true),
            Action::Release(node) => self.nodes.pause(node, false),
            Action::Block(from, to) => self.nodes.block(from, to, true)?,
            Action::Unblock(from, to) => self.nodes.block(from, to, false)?,
            Action::BlockClients(links) => self.nodes.block_clients(links, true)?,
            Action::UnblockClients(links) => self.nodes.block_clients(links, false)?,
            Action::Operate(operation) => {
                let (config, trimmed) = (self.target().client_config(), self.trimmed.clone());
                self.spawn(
                    &self.clients,
                    operate(self.env.clone(), config, None, operation, trimmed, |_, _| ()),
                );
            }
            Action::MemberDown(member) => {
                self.member_downs[member] += 1;
                self.members[member].cancel();
            }
            Action::MemberUp(member) => {
                self.member_downs[member] -= 1;
                if self.member_downs[member] == 0 {
                    self.start_member(member);
                }
            }
            other => return Err(format!("{other:?} is not supported for real processes")),
        }
        Ok(())
    }

    fn heal(&mut self) -> Result<(), String> {
        let now = self.elapsed().as_secs_f64();
        (self.on_step)(&format!("{now:>8.3} heal"));
        self.nodes.heal()?;
        for node in 1..=self.plan.nodes {
            self.nodes.pause(node, false);
            if !self.nodes.is_up(node) {
                self.nodes.start(node)?;
            }
        }
        for member in 0..self.members.len() {
            if self.members[member].is_cancelled() {
                self.start_member(member);
            }
        }
        Ok(())
    }

    /// Waits until every producer has a new record acknowledged.
    async fn await_service(&mut self) -> Result<(), String> {
        let until = self.elapsed() + HEAL;
        let marks = sent(&self.histories);
        loop {
            self.env.sleep(Duration::from_millis(200)).await;
            let stuck = stuck(&self.histories, &marks);
            if stuck.is_empty() {
                return Ok(());
            }
            if until < self.elapsed() {
                return Err(format!("STUCK: {HEAL:?} after the last fault {}", stuck.join("; ")));
            }
        }
    }

    /// Waits until all partitions are assigned among the group's members.
    async fn settle_group(&mut self) -> Result<(), String> {
        let up: Vec<usize> = (0..self.members.len()).collect();
        let until = self.elapsed()
            + 3 * (Duration::from_millis(self.plan.group_session_ms) + REBALANCE)
            + Duration::from_secs(10);
        while !up.is_empty() && !group::is_stable(&self.group.lock(), &up, TOPIC, self.plan.partitions) {
            if until < self.elapsed() {
                return Err("UNSTABLE: the members do not share all partitions in time".into());
            }
            self.env.sleep(Duration::from_millis(200)).await;
        }
        Ok(())
    }
}
