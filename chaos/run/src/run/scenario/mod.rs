//! Runs the workload of a subsystem's scenario beside a plan's brokers, under the plan's faults and the cluster's checks.

mod brokers;
mod control;
mod hosts;

use std::{collections::BTreeMap, pin::Pin, time::Duration};

use ottla_core::collect::CollectTree;
use ottla_sim::{Crash, disk::DiskFaults};

use self::{
    control::{CLIENTS, Phase, Request},
    hosts::Host,
};
use super::{CHECK_INTERVAL, Run, run_observed, verdict::Verdict};
use crate::{
    checks::invariants::Invariants,
    cluster::{
        recorder::{Observed, Recorder},
        view::ClusterView,
    },
    common::hosts::name,
    excuses::Elections,
    faults::action::Action,
    journal::Fact,
    plan::{Oracle, Plan},
};

pub use self::{brokers::Brokers, control::Control};
pub use crate::checks::scope::TopicChecks;

/// No workload takes longer than this after the plan's faults. Each has shorter deadlines of its own.
const WORKLOAD_MAX: Duration = Duration::from_secs(900);

/// How often each thing of interest has happened in a run.
pub type Counts = BTreeMap<&'static str, u64>;
/// The workload of a scenario, with its checks. Its error is a violation, as for [`Control::fail`].
pub type Main = Pin<Box<dyn Future<Output = Result<(), String>>>>;

/// What a scenario adds to a plan.
pub struct Workload {
    pub(crate) settings: Vec<(String, String)>,
    main: Box<dyn FnOnce(Control) -> Main + Send>,
    is_alone: bool,
}

impl Workload {
    /// `settings` are those of all brokers and peers, and the plan's override them. `{node}` in a value stands for the node's id.
    pub fn new(
        settings: Vec<(String, String)>,
        main: impl FnOnce(Control) -> Main + Send + 'static,
    ) -> Workload {
        Workload { settings, main: Box::new(main), is_alone: false }
    }

    /// Tests only the workload, which is faster. The plan's own clients do not run, the cluster is not checked, and the run ends
    /// without a restart.
    #[must_use]
    pub fn alone(self) -> Workload {
        Workload { is_alone: true, ..self }
    }

    /// Runs a plan with this workload, as [`run`](super::run) does without one.
    ///
    /// # Panics
    /// The plan is invalid, or names no scenario.
    pub fn run(self, plan: &Plan, keep: usize) -> (Verdict, Counts) {
        run_observed(plan, keep, Recorder::default(), Some(self))
    }

    /// Runs a plan with this workload, as [`observe`](super::observe) does without one.
    ///
    /// # Panics
    /// As [`Workload::run`].
    pub fn observe(self, plan: &Plan) -> (Verdict, Observed) {
        let recorder = Recorder::on();
        let (verdict, _) = run_observed(plan, usize::MAX, recorder.clone(), Some(self));
        (verdict, recorder.take())
    }
}

/// A run's side of its scenario.
pub(crate) struct ScenarioRun {
    control: Control,
    /// The nodes after the plan's brokers.
    hosts: Vec<Host>,
    /// The invariants of the second cluster.
    invariants: Invariants,
    /// When the plan's faults ended.
    calm_since: Option<Duration>,
}

impl Drop for ScenarioRun {
    /// Drops the pending requests and the checks. They may hold the control, and that reference cycle would
    /// leak the world.
    fn drop(&mut self) {
        if !std::thread::panicking() {
            let mut state = self.control.state();
            let held = (std::mem::take(&mut state.requests), std::mem::take(&mut state.checks));
            drop(state);
            drop(held);
        }
    }
}

impl ScenarioRun {
    /// The counts, and a coverage probe for each.
    pub(crate) fn results(&self) -> (Counts, BTreeMap<String, Duration>) {
        let (state, scenario) = (self.control.state(), self.control.plan().scenario().unwrap_or_default());
        let counts = state.counts.iter().map(|(what, (count, _))| (*what, *count));
        let probes = state.counts.iter().map(|(what, (_, at))| (format!("{scenario}: {what}"), *at));
        (counts.collect_tree(), probes.collect_tree())
    }

    /// The scenario's hosts, which an isolated node cannot reach either.
    pub(crate) fn names(&self) -> impl Iterator<Item = String> + '_ {
        self.hosts.iter().map(|host| host.name.clone()).chain([CLIENTS.to_owned()])
    }

    fn check_workload(&self) -> Result<(), String> {
        // A check may use the control, so its lock must not be held while the checks run.
        let mut checks = std::mem::take(&mut self.control.state().checks);
        if let Err(violation) = checks.iter_mut().try_for_each(|check| check()) {
            self.control.fail(violation);
        }
        let mut state = self.control.state();
        state.checks.append(&mut checks);
        state.violation.take().map_or(Ok(()), Err)
    }
}

impl Run<'_> {
    /// Adds a scenario to the run, and returns the future that drives its workload. That future never ends.
    pub(crate) fn add_scenario(&mut self, workload: Workload) -> Pin<Box<dyn Future<Output = ()>>> {
        let control =
            Control::new(self.world, self.plan, self.checker.watch.clone(), self.cluster.recorder.clone());
        let hosts =
            (self.plan.nodes + 1..=self.plan.hosts.len()).map(|node| Host::new(self.plan, node)).collect();
        let invariants = Invariants::default();
        self.checker.watch.lock().scope.is_off = workload.is_alone;
        self.scenario = Some(ScenarioRun { control: control.clone(), hosts, invariants, calm_since: None });
        self.faults.other_hosts.extend(self.scenario.iter().flat_map(ScenarioRun::names));
        Box::pin(async move {
            if let Err(violation) = (workload.main)(control.clone()).await {
                control.fail(violation);
            }
            control.state().wanted = Phase::Ended;
            std::future::pending::<()>().await;
        })
    }

    /// Executes the workload's requests, and starts the processes that are due.
    pub(crate) async fn serve_scenario(&mut self) {
        let Some(control) = self.scenario.as_ref().map(|scenario| scenario.control.clone()) else { return };
        let requests = std::mem::take(&mut control.state().requests);
        for request in requests {
            match request {
                Request::Act(action) => Box::pin(self.act(action)).await,
                Request::Inject(fault) => {
                    let now_ms = self.world.elapsed().as_millis() as u64;
                    self.nemesis().inject(now_ms, fault);
                }
                Request::Start(node, main) => self.host(node).replace(main),
                Request::Disk(node, dir, faults) => {
                    // This call records which checks the faults relax. The next two restrict the faults to
                    // one directory.
                    self.nemesis().set_disk_faults(node, faults);
                    self.world.set_disk_faults(&name(node), DiskFaults::default());
                    self.world.set_faults_of_disk(&name(node), &dir, faults);
                }
                Request::Slow(nodes) => {
                    self.checker.disturb(&Vec::from_iter(&nodes | &self.cluster.outages.slow));
                    self.cluster.outages.slow = nodes;
                }
                Request::Impair(node) => self.checker.watch.lock().excuses.disks.exchange(node),
            }
            control.state().done += 1;
        }
        for host in self.scenario.iter_mut().flat_map(|scenario| &mut scenario.hosts) {
            host.supervise(&control).await;
        }
    }

    fn host(&mut self, node: usize) -> &mut Host {
        let scenario = self.scenario.as_mut().expect("only a scenario has further nodes");
        &mut scenario.hosts[node - self.plan.nodes - 1]
    }

    /// Applies an action that targets a peer or a process. Returns `false` for any other action.
    pub(crate) async fn act_on_host(&mut self, action: Action) -> bool {
        let Some(control) = self.scenario.as_ref().map(|scenario| scenario.control.clone()) else {
            return false;
        };
        let (world, plan) = (self.world, self.plan);
        match action {
            Action::Down(node, how) if plan.nodes < node => self.host(node).down(world, how).await,
            Action::Up(node) if plan.nodes < node => self.host(node).up(&control),
            Action::LoseDisk(node) if plan.nodes < node => {
                self.host(node).down(world, Crash::Power).await;
                // No check determines whether the second cluster would survive the loss.
                if control.peers().contains(&node) {
                    self.nemesis().soften();
                } else {
                    world.lose_disks(&plan.host(node));
                    self.cluster.record(&plan.host(node), Fact::DiskLost);
                }
            }
            Action::Hold(node) | Action::Release(node) if plan.nodes < node => {
                let is_paused = matches!(action, Action::Hold(_));
                self.cluster.record(&plan.host(node), Fact::Held(is_paused));
                self.host(node).pause(world, is_paused);
            }
            Action::Block(from, to) | Action::Unblock(from, to) if plan.nodes < from.max(to) => {
                self.cluster.block(&plan.host(from), &plan.host(to), matches!(action, Action::Block(..)));
            }
            Action::Reset(node) if plan.nodes < node => world.reset_connections(&plan.host(node)),
            Action::Jump(node, by_ms) if plan.nodes < node => {
                // A machine has no clock before its first start.
                if self.host(node).incarnation == 0 {
                    self.nemesis().miss();
                } else {
                    world.jump_clock(&plan.host(node), by_ms);
                }
            }
            _ => return false,
        }
        true
    }

    /// Checks the workload's own rules, and the invariants of the second cluster.
    pub(crate) fn check_scenario(&mut self) -> Result<(), String> {
        let Some(scenario) = &mut self.scenario else { return Ok(()) };
        scenario.check_workload()?;
        if scenario.calm_since.is_some_and(|since| since + WORKLOAD_MAX < self.world.elapsed())
            && scenario.control.state().wanted < Phase::Ended
        {
            return Err(format!(
                "STUCK: the workload has not ended {WORKLOAD_MAX:?} after the plan's faults"
            ));
        }
        let peers = &scenario.hosts[..self.plan.peers()];
        if peers.is_empty() || self.plan.oracle == Oracle::Everything {
            return Ok(());
        }
        let guards: Vec<_> = peers.iter().map(|peer| peer.served.lock()).collect();
        let up: Vec<_> = guards
            .iter()
            .enumerate()
            .filter_map(|(at, running)| Some((at + 1, peers[at].incarnation, running.as_ref()?)))
            .collect();
        let mut look = ClusterView::at(&up);
        self.checker.watch.lock().scope.leave_out(&mut look.replicas);
        scenario
            .invariants
            .check(&look, &Elections::default())
            .map_err(|violation| format!("{violation} (among the peers)"))
    }

    /// Notifies the workload that the plan's faults are over, and returns whether it may still inject its own.
    pub(crate) fn scenario_may_inject(&mut self) -> bool {
        let Some(scenario) = &mut self.scenario else { return false };
        if scenario.calm_since.is_none() {
            scenario.calm_since = Some(self.world.elapsed());
            self.faults.strikes.missed.extend(self.faults.aims.lock().disarm());
            self.world.at_event(u64::MAX, |_, _| true);
        }
        let mut state = scenario.control.state();
        state.phase = Phase::Calm;
        state.wanted < Phase::Healed || !state.requests.is_empty()
    }

    /// Lets the workload check the healed cluster.
    pub(crate) async fn recover_scenario(&mut self) -> Result<(), String> {
        self.follow_scenario(Phase::Healed).await
    }

    /// Cuts the power of the peers too, and lets the workload check what has survived.
    pub(crate) async fn finish_scenario(&mut self) -> Result<(), String> {
        let Some(control) = self.scenario.as_ref().map(|scenario| scenario.control.clone()) else {
            return Ok(());
        };
        let is_running = control.state().wanted < Phase::Ended;
        if is_running {
            let world = self.world;
            for peer in control.peers() {
                self.host(peer).down(world, Crash::Power).await;
            }
            control.peers().for_each(|peer| self.host(peer).up(&control));
        }
        self.follow_scenario(Phase::Restarted).await
    }

    /// Begins a phase, and watches the cluster until the workload is done with it.
    async fn follow_scenario(&mut self, phase: Phase) -> Result<(), String> {
        let Some(control) = self.scenario.as_ref().map(|scenario| scenario.control.clone()) else {
            return Ok(());
        };
        control.state().phase = phase;
        let is_running = || control.state().wanted <= phase;
        while is_running() {
            self.watch_until(self.world.elapsed() + CHECK_INTERVAL).await?;
        }
        self.check_scenario()
    }
}
