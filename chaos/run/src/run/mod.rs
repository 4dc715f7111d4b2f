//! Executes a plan: starts nodes and clients, injects faults, and runs the continuous and the final checks.

mod assertion;
mod days;
mod draining;
mod monitor;
mod periodic;
mod recovery;
pub mod scenario;
mod tiers;
pub(crate) mod verdict;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_chaos_check::Violation;
use ottla_core::{env, planted, situations};
use ottla_sim::{Crash, World, trace::Lines};

use self::{
    monitor::Monitor,
    scenario::{Counts, ScenarioRun, Workload},
    verdict::{is_late, severity_rank},
};
use crate::{
    check::Misplaced,
    checks::{Checker, comparison::Comparison, watch::SharedWatch},
    cluster::{Cluster, recorder::Recorder},
    common::{settings::links, spec::Spec, spent},
    faults::{Faults, Nemesis, action::Action, store::Store},
    history::Contents,
    journal::Fact,
    plan::{Flush, Oracle, Plan},
    workloads::{
        clients::Clients,
        group::{self, check::Seen},
        producers::{acknowledged, served_at, silence},
        queue::supervisor::Supervisor,
        read_back::read_back,
        readers,
        target::Target,
        transactions,
    },
};

pub use self::{
    assertion::{simulate, with_api_name},
    verdict::Verdict,
};
pub use crate::{cluster::recorder::Observed, common::spent::Spent, faults::action::FAULT_NAMES};

/// How often the invariants are checked.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Runs a plan, and retains the last `keep` lines of its trace.
///
/// A failed assertion in the code under test is reported as a violation. The verdict of such a run has the
/// trace, but no statistics.
///
/// # Panics
/// The plan is [invalid](Plan::validate), or names a [scenario](Plan::scenario), which needs its
/// [`Workload`].
pub fn run(plan: &Plan, keep: usize) -> Verdict {
    run_observed(plan, keep, Recorder::default(), None).0
}

/// Runs a plan, retains its whole trace, and records its replicas and clients. Recording does not change the
/// run.
///
/// # Panics
/// As [`run`].
pub fn observe(plan: &Plan) -> (Verdict, Observed) {
    let recorder = Recorder::on();
    let (verdict, _) = run_observed(plan, usize::MAX, recorder.clone(), None);
    (verdict, recorder.take())
}

fn run_observed(
    plan: &Plan,
    keep: usize,
    recorder: Recorder,
    workload: Option<Workload>,
) -> (Verdict, Counts) {
    plan.validate().expect("the plan is valid");
    assert!(
        plan.scenario().is_some() == workload.is_some(),
        "a plan needs a workload exactly when it names a scenario: run it with `ottla_chaos::run`"
    );
    let (seed, mut plan, lines) = (plan.seed, plan.clone(), Lines::last(keep));
    plan.settings.splice(..0, workload.iter().flat_map(|workload| workload.settings.clone()));
    let result = simulate(seed, &lines, move |world| async move {
        let began = spent::now();
        plan.rules.iter().flat_map(|rule| rule.bugs()).for_each(|bug| planted::enable_on_thread(bug));
        let plan = Spec::of(plan);
        let clients = Clients::new(&world, &plan);
        let mut run = Run::new(&world, &plan, &clients, recorder);
        let end = match workload {
            None => run.carry_out().await,
            Some(workload) => {
                let workload = run.add_scenario(workload);
                env::until(workload, Box::pin(run.carry_out())).await.expect("only the run ends")
            }
        };
        run.violations.extend(end.err());
        let may_lose = run.checker.elections().affects_shared() && plan.oracle == Oracle::Promise;
        run.violations.extend(run.checker.queue.as_ref().and_then(|queue| queue.check_deliveries(may_lose)));
        // Among losses, one with an acknowledged offset comes first, because a report can trace that record.
        run.violations.sort_by_key(|text| {
            (severity_rank(text), text.location.offsets.is_empty() || text.location.records.is_empty())
        });
        // Wrong decisions come last, because their consequences are more severe than the decisions
        // themselves.
        run.violations.extend(run.checker.watch.lock().findings.take());
        // The world stops every node after this, which does not belong in the journal.
        run.cluster.recorder.stop();
        let (trace_hash, events) = world.trace_hash();
        let (counts, mut probes) = run.scenario.as_ref().map(ScenarioRun::results).unwrap_or_default();
        probes.extend(run.checker.watch.lock().probes.named());
        probes.extend(run.checker.watch.lock().excuses.probes());
        let verdict = Verdict {
            violation: run.violations.first().cloned(),
            violations: std::mem::take(&mut run.violations),
            has_panicked: false,
            trace_hash,
            events,
            events_under_load: run.stats.events_under_load,
            acknowledged: acknowledged(&run.clients.histories),
            silence: silence(&run.clients.histories),
            served_at: served_at(&run.clients.histories),
            read: readers::read_of(&run.clients.readings)
                + group::read_of(&run.clients.group)
                + clients.queue.as_ref().map_or(0, |queue| queue.board().deliveries.len() as u64),
            simulated: world.elapsed() - run.stats.leaps,
            counts: world.counts(),
            groups: run.cluster.groups,
            seen: run.stats.seen,
            misplaced: run.stats.misplaced.clone(),
            hit: run.faults.strikes.aimed.iter().map(|(node, ..)| *node).collect(),
            missed: run.faults.missed(),
            softened: run.faults.strikes.softened,
            incomplete: run.incomplete(),
            reached: situations::take(),
            probes,
            excused: run.checker.meter.excused.clone(),
            unmodelled: run.checker.models.dropped(),
            spent: Spent { total: spent::now() - began, ..run.checker.spent },
            trace: world.trace_lines().into_iter().map(with_api_name).collect(),
        };
        (verdict, counts)
    });
    result.unwrap_or_else(|violation| {
        let violation = Violation::new(violation);
        let trace = lines.to_vec().into_iter().map(with_api_name).collect();
        let (trace_hash, events, simulated) = lines.reached();
        let verdict = Verdict {
            trace_hash,
            events,
            simulated,
            violation: Some(violation.clone()),
            violations: vec![violation],
            has_panicked: true,
            trace,
            ..Verdict::default()
        };
        (verdict, Counts::new())
    })
}

/// The counts that a verdict reports.
#[derive(Default)]
struct Stats {
    seen: Seen,
    misplaced: Misplaced,
    events_under_load: u64,
    /// The time that has passed in leaps of the clocks.
    leaps: Duration,
    /// The plan asks for a broker to be down during the idle week, but none could be spared.
    lacks_spare: bool,
}

/// A plan that is being executed.
struct Run<'a> {
    world: &'a World,
    plan: &'a Spec,
    clients: &'a Clients<'a>,
    workers: Option<Supervisor>,
    cluster: Cluster<'a>,
    checker: Checker<'a>,
    faults: Faults,
    scenario: Option<ScenarioRun>,
    violations: Vec<Violation>,
    stats: Stats,
}

impl<'a> Run<'a> {
    fn new(world: &'a World, plan: &'a Spec, clients: &'a Clients<'a>, recorder: Recorder) -> Run<'a> {
        let cluster = Cluster::new(world, plan, recorder.clone());
        let watch = SharedWatch::new(plan, &cluster);
        let faults = Faults::new(world, plan, clients.names(), &recorder);
        world.set_observer(Arc::new(Monitor::new(plan, watch.clone(), faults.aims.clone(), &cluster)));
        let workers = clients
            .queue
            .clone()
            .map(|queue| Supervisor::new(world, queue, Target::of(plan), &clients.notebook));
        Run {
            world,
            plan,
            clients,
            workers,
            cluster,
            checker: Checker::new(world, plan, clients, watch),
            faults,
            scenario: None,
            violations: Vec::new(),
            stats: Stats::default(),
        }
    }

    fn nemesis(&mut self) -> Nemesis<'_, 'a> {
        let Run { world, plan, clients, cluster, checker, faults, .. } = self;
        Nemesis { world, plan, clients, cluster, checker, faults }
    }

    /// The parts of the plan that were skipped or not completed.
    fn incomplete(&self) -> Vec<String> {
        let mut parts = self.faults.chain.incomplete.clone();
        if self.plan.days.is_some() && self.plan.idle_week().is_none() {
            parts.push("the idle week does not fit this plan".to_owned());
        }
        if self.stats.lacks_spare {
            parts.push("no broker was away for the idle week, because the cluster needs each".to_owned());
        }
        parts
    }

    async fn act(&mut self, action: Action) {
        if !matches!(action, Action::Try(..) | Action::Begin(_)) {
            self.nemesis().announce(action).await;
        }
        if !self.act_on_host(action).await {
            self.nemesis().apply(action).await;
        }
    }

    async fn carry_out(&mut self) -> Result<(), Violation> {
        let (world, plan) = (self.world, self.plan);
        self.nemesis().arm_event_fault();
        world.set_link_faults(links(plan));
        world.set_cores(plan.machine.cores);
        if plan.machine.cold_reads {
            world.enable_cold_reads();
        }
        if plan.machine.file_bytes > 0 {
            world.limit_file_size(plan.machine.file_bytes);
        }
        if plan.machine.descriptors > 0 {
            world.limit_descriptors(plan.machine.descriptors);
        }
        self.cluster.form().await;
        self.nemesis().advance_script();
        let stop = Arc::new(AtomicBool::new(false));
        let tests_cluster = !self.checker.watch.lock().scope.is_off;
        if tests_cluster {
            self.clients.boot(&stop);
        }
        (0..plan.members.len()).for_each(|at| self.clients.boot_member(at));
        self.workers.iter_mut().for_each(Supervisor::start);
        let end = self
            .faults
            .store
            .iter()
            .map(Store::outage_end)
            .fold(Duration::from_secs(plan.seconds), Duration::max);
        loop {
            // An action may add to the timeline, and a fault may have triggered on a node's step during the
            // last action.
            self.nemesis().complete_triggered();
            match self.faults.timeline.front().map(|(at, _)| *at) {
                Some(at) if at <= world.elapsed() => {
                    let (_, action) = self.faults.timeline.pop_front().expect("the timeline is not empty");
                    self.act(action).await;
                }
                Some(at) => self.watch_until(at).await?,
                None if world.elapsed() < end => self.watch_until(end).await?,
                None if !self.scenario_may_inject() && self.faults.chain.is_over() => break,
                None => self.watch_until(world.elapsed() + CHECK_INTERVAL).await?,
            }
        }
        self.stats.events_under_load = world.trace_hash().1;
        self.nemesis().heal().await;
        if !tests_cluster {
            return Ok(self.recover_scenario().await?);
        }
        let progress = self.checker.progress();
        let serves = self.await_service().await;
        self.continue_if_late(serves)?;
        self.recover_scenario().await?;
        let settled = self.settle_group().await;
        self.continue_if_late(settled)?;
        if self.violations.is_empty() {
            let caught_up = self.await_catch_up(&progress).await;
            self.continue_if_late(caught_up)?;
        }
        if self.violations.is_empty() {
            let drained = self.drain_queue().await;
            self.continue_if_late(drained)?;
        }
        self.workers.iter_mut().for_each(Supervisor::stop);
        stop.store(true, Ordering::Relaxed);
        self.watch_until(world.elapsed() + Duration::from_millis(500)).await?;
        // Stop the clients first, because their later retries are not part of the checked history.
        for client in self.clients.names() {
            world.crash(&client, Crash::Process).await;
        }
        self.look()?;
        self.settle_tiers().await?;
        // A historical rule may lose records in any restart, and that loss would be taken for the result of the plan's faults.
        if plan.rules.is_empty() {
            self.restart_all().await?;
        }
        let before = spent::now();
        let reading = read_back(world, &Target::of(plan), !plan.members.is_empty());
        let read = self
            .await_result(reading, 600, "STUCK: the records cannot be read back within ten minutes")
            .await?;
        if plan.oracle == Oracle::Everything {
            let lost = self.checker.on_no_disk(read.as_ref().map_or(&Contents::new(), |read| &read.contents));
            self.stats.misplaced.lost += lost.len() as u64;
            self.violations.extend(lost.into_iter().next());
        }
        let mut read = read?;
        read.group_log.extend(self.checker.invariants.group_log());
        self.violations.extend(read.unreadable.clone().map(Violation::new));
        self.finish_scenario().await?;

        // Transactions have no guarantees if an elected leader may lack committed records.
        if 0 < plan.writers()
            && (!self.checker.elections().affects_writers() || plan.oracle == Oracle::Everything)
        {
            let finishing = transactions::finish(world, Target::of(plan), plan.transactional);
            let found = self
                .await_result(
                    finishing,
                    180,
                    "STUCK: committed records cannot be copied within three minutes",
                )
                .await?;
            let result =
                found.and_then(|found| transactions::check::check(&self.clients.transactions.lock(), &found));
            self.violations.extend(result.err());
        }
        let of_queue = self.check_queue().await?;
        self.violations.extend(of_queue);
        // The final restart may have given leadership to a node whose clock is wrong.
        self.checker.note_clocks(&self.cluster);
        if plan.oracle == Oracle::Promise {
            self.violations.extend(self.checker.models.finish().err());
        }
        let Comparison { violations: found, seen, .. } = self.checker.compare_histories(&read);
        self.stats.seen = seen;
        self.checker.spent.checking += spent::now() - before;
        self.clients
            .histories
            .iter()
            .for_each(|history| self.stats.misplaced.count(&history.lock(), &read.contents));
        self.violations.extend(found);
        if self.violations.is_empty() {
            self.violations.extend(self.checker.check_reported_losses(&self.cluster, &read.contents));
        }
        let of_restore = self.check_restore().await?;
        self.violations.extend(of_restore);
        if let Some(days) = plan.idle_week().filter(|_| self.violations.is_empty()) {
            Box::pin(self.pass_days(days)).await?;
        }
        Ok(())
    }

    /// Restarts all nodes, so that the final checks see only what was stored.
    async fn restart_all(&mut self) -> Result<(), Violation> {
        let (world, plan) = (self.world, self.plan);
        world.remark("plan", format_args!("end: restarts all nodes"));
        self.cluster.record("plan", Fact::FinalRestart);
        self.cluster.outages.is_final_restart = self.violations.is_empty();
        // If the configuration flushes every record, cut the power, so that all data which is not durable is
        // lost.
        let how = if plan.flush == Flush::Each { Crash::Power } else { Crash::Process };
        for node in 1..=plan.nodes {
            self.nemesis().down(node, how).await;
        }
        let found = self.checker.found.take();
        self.stop_or_continue(found.map_or(Ok(()), Err))?;
        (1..=plan.nodes).for_each(|node| self.cluster.boot(node));
        Ok(())
    }

    /// Records a liveness violation and continues, because the records may reveal a more severe one. Any
    /// other violation goes to `stop_or_continue`.
    fn continue_if_late(&mut self, result: Result<(), Violation>) -> Result<(), Violation> {
        if result.as_ref().is_err_and(|violation| !is_late(violation)) {
            return self.stop_or_continue(result);
        }
        self.violations.extend(result.err().map(|violation| violation.at(self.world.elapsed())));
        Ok(())
    }

    /// Ends the run at a violation. With [`Oracle::Everything`], records the violation and continues instead.
    fn stop_or_continue(&mut self, result: Result<(), Violation>) -> Result<(), Violation> {
        match self.plan.oracle {
            Oracle::Promise => result,
            Oracle::Everything => {
                self.violations.extend(result.err());
                Ok(())
            }
        }
    }
}
