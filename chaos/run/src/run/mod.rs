//! Carries a plan out: nodes, clients, what goes wrong, and what must hold meanwhile and in the end.

mod assertion;
mod catch_up;
mod copies;
mod deadlines;
mod decisions;
mod harm;
mod heal;
mod images;
mod invariants;
mod judge;
mod model;
mod monitor;
pub(crate) mod nemesis;
mod observed;
mod periodic;
mod postponed;
mod processes;
mod queue;
mod remains;
mod retained;
mod rot;
pub mod scenario;
mod service;
pub(crate) mod settings;
mod spent;
mod state;
mod tiering;
mod units;
pub(crate) mod verdict;

use std::{
    collections::{BTreeSet, VecDeque},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_core::{env, situations};
use ottla_net::messages::ApiKey;
use ottla_sim::{Crash, SimEnv, World, draw::Stream, net::LinkFaults, trace::Lines};

use self::{
    deadlines::Deadlines,
    decisions::Brokers,
    invariants::Invariants,
    model::Models,
    monitor::Monitor,
    nemesis::{Action, timeline},
    observed::{Changes, Recorder},
    queue::QueueRun,
    scenario::{Counts, ScenarioRun, Workload},
    service::Service,
    settings::{config, config_at, remembers_producers},
    state::{Clients, Losses, Outages, Process, Stats, Strikes},
    tiering::TieringRun,
    verdict::{gravity, is_late},
};
pub(crate) use self::{
    judge::{Told, judge},
    settings::settings,
};
use crate::{
    NO_PANIC, group,
    history::Contents,
    journal::Fact,
    logs::LOGGER,
    notebook::Notebook,
    plan::{Flush, Oracle, Plan},
    readers, transactions,
    workload::{TOPIC, Target, acknowledged, read_back, served_at, silence},
};

pub use nemesis::FAULT_NAMES;
pub use observed::{Moment, Observed};
pub use spent::Spent;
pub use verdict::Verdict;

/// How often the invariants are looked at.
pub const LOOK: Duration = Duration::from_millis(10);
/// The operator's node.
const OPERATOR: &str = "operator";

/// Runs a plan; the last `keep` lines of the trace are kept. A broken assertion of the code under test is a violation like
/// others; only the trace is told of such a run.
///
/// # Panics
/// The plan does not [fit together](Plan::validate), or is of a [scenario](Plan::scenario): that needs its [`Workload`].
pub fn run(plan: &Plan, keep: usize) -> Verdict {
    run_observed(plan, keep, Recorder::default(), None).0
}

/// Runs a plan, keeps its whole trace, and observes its replicas and clients. The run stays the same.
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
    plan.validate().expect("a plan that fits together");
    assert!(
        plan.scenario().is_some() == workload.is_some(),
        "a plan has a workload if, and only if, it is of a scenario: run it with `ottla_chaos::run`"
    );
    let (seed, mut plan, lines) = (plan.seed, plan.clone(), Lines::last(keep));
    plan.settings.splice(..0, workload.iter().flat_map(|workload| workload.settings.clone()));
    let (place, logger) = (assertion::Place::default(), &*LOGGER);
    let judged = catch_unwind(AssertUnwindSafe(|| {
        let place = place.clone();
        ottla_sim::run_traced(seed, lines.clone(), move |world| async move {
            place.watch();
            let _logger = tracing::dispatcher::set_default(logger);
            let began = spent::now();
            let mut run = Run::new(&world, &plan, recorder);
            let end = match workload {
                None => run.carry_out().await,
                Some(workload) => {
                    let workload = run.add_scenario(workload);
                    env::until(workload, Box::pin(run.carry_out())).await.expect("only the run ends")
                }
            };
            run.violations.extend(end.err());
            run.violations.extend(run.queue.as_ref().and_then(|queue| queue.check_deliveries(&plan)));
            // Among losses, one with an acknowledged offset comes first: a report can follow that record.
            run.violations.sort_by_key(|text| (gravity(text), !text.contains(", acknowledged for ")));
            // What a wrong decision has led to is graver than the decision.
            run.violations.extend(run.monitor.watch().findings.take());
            run.observe_clients();
            // The world ends every node after this.
            run.recorder.stop();
            let (trace_hash, events) = world.trace_hash();
            let (counts, mut probes) = run.scenario.as_ref().map(ScenarioRun::results).unwrap_or_default();
            probes.extend(run.monitor.watch().probes.named());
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
                    + run.queue.as_ref().map_or(0, |run| run.queue.board().deliveries.len() as u64),
                simulated: world.elapsed(),
                counts: world.counts(),
                groups: run.stats.groups,
                seen: run.stats.seen,
                misplaced: run.stats.misplaced.clone(),
                hit: run.strikes.aimed.iter().map(|(node, ..)| *node).collect(),
                missed: run.strikes.missed,
                softened: run.strikes.softened,
                reached: situations::take(),
                probes,
                unmodelled: run.models.dropped(),
                spent: Spent { total: spent::now() - began, ..run.stats.spent },
                trace: world.trace_lines().into_iter().map(named).collect(),
            };
            (verdict, counts)
        })
    }));
    judged.unwrap_or_else(|panic| {
        let violation = place.violation(&*panic);
        let trace = lines.to_vec().into_iter().map(named).collect();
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

/// A plan that is being carried out.
struct Run<'a> {
    world: &'a World,
    plan: &'a Plan,
    /// By node id. The first is unused.
    nodes: Vec<Process>,
    operator: SimEnv,
    clients: Clients,
    notebook: Notebook,
    queue: Option<QueueRun>,
    tiering: Option<TieringRun>,
    scenario: Option<ScenarioRun>,
    /// The actions that are still to be done, by time.
    timeline: VecDeque<(Duration, Action)>,
    outages: Outages,
    losses: Losses,
    strikes: Strikes,
    /// The faults are over.
    has_healed: bool,
    /// Partitions that were led by somebody with a wrong clock: retention may have removed anything.
    misjudged: BTreeSet<i32>,
    /// The first violation that a recovered image showed.
    found: Option<String>,
    image_draws: Stream,
    monitor: Arc<Monitor>,
    invariants: Invariants,
    models: Models,
    service: Service,
    deadlines: Deadlines,
    violations: Vec<String>,
    stats: Stats,
    recorder: Recorder,
    changes: Changes,
}

pub(crate) fn name(node: usize) -> String {
    format!("b{node}")
}

fn member_name(member: usize) -> String {
    format!("m{member}")
}

fn reader_name(reader: usize) -> String {
    format!("r{reader}")
}

/// The clients that write transactions, and the one that copies them.
fn transactional_names(plan: &Plan) -> Vec<String> {
    let copier = (0 < plan.writers()).then(|| "copier".to_owned());
    (0..plan.writers()).map(|at| format!("t{at}")).chain(copier).collect()
}

fn auditor_name(auditor: usize) -> String {
    format!("a{auditor}")
}

fn client_name(client: usize) -> String {
    format!("c{client}")
}

/// A line of the trace, with the name of the API that a request is for: the simulated network knows only its key.
fn named(line: String) -> String {
    let key = |rest: &str| rest.split(' ').next()?.parse::<i16>().ok();
    let Some((before, rest)) = line.split_once(": api ") else { return line };
    match ApiKey::ALL.iter().find(|api| key(rest) == Some(**api as i16)) {
        Some(api) => {
            format!("{before}: {}{}", api.spec().name, rest.trim_start_matches(|c: char| c.is_ascii_digit()))
        }
        None => line,
    }
}

/// How links are while faults go on.
fn links(plan: &Plan) -> LinkFaults {
    let loss = 1_000_000_u64.checked_div(plan.lost_one_in).unwrap_or(0);
    LinkFaults { latency_max_us: 1_000 * plan.latency_ms, loss, ..LinkFaults::default() }
}

impl<'a> Run<'a> {
    fn new(world: &'a World, plan: &'a Plan, recorder: Recorder) -> Run<'a> {
        let monitor = Arc::new(Monitor::new(world, plan, recorder.clone()));
        let nodes: Vec<Process> = (0..=plan.nodes).map(|_| Process::default()).collect();
        monitor.watch().decisions.brokers = Brokers::new(nodes.iter().map(|node| &node.served));
        world.set_observer(monitor.clone());
        let notebook = Notebook::new(world);
        Run {
            world,
            plan,
            nodes,
            operator: world.boot(OPERATOR),
            clients: Clients::of(plan),
            timeline: timeline(plan, plan.postpones),
            outages: Outages { member_downs: vec![0; plan.members.len()], ..Outages::default() },
            losses: Losses::default(),
            strikes: Strikes::default(),
            has_healed: false,
            misjudged: BTreeSet::new(),
            found: None,
            image_draws: world.draws("image"),
            queue: QueueRun::of(world, plan, &notebook),
            tiering: TieringRun::of(world, plan),
            scenario: None,
            notebook,
            monitor,
            invariants: Invariants::of(plan.unclean),
            models: Models::new(config(plan, 1)),
            service: Service::default(),
            deadlines: Deadlines::new(plan),
            violations: Vec::new(),
            stats: Stats::default(),
            recorder,
            changes: Changes::default(),
        }
    }

    async fn carry_out(&mut self) -> Result<(), String> {
        let (world, plan) = (self.world, self.plan);
        self.set_trap();
        world.set_link_faults(links(plan));
        (1..=plan.nodes).for_each(|node| self.boot(node));
        let stop = Arc::new(AtomicBool::new(false));
        let tests_cluster = !self.monitor.watch().scope.is_off;
        if tests_cluster {
            self.boot_clients(&stop);
        }
        (0..plan.members.len()).for_each(|at| self.boot_member(at));
        self.queue.iter_mut().for_each(|queue| queue.supervisor.start());
        let end = self
            .tiering
            .iter()
            .map(TieringRun::outage_end)
            .fold(Duration::from_secs(plan.seconds), Duration::max);
        loop {
            // An action may add to the timeline, and a step during one may have met its fault.
            self.spring();
            match self.timeline.front().map(|(at, _)| *at) {
                Some(at) if at <= world.elapsed() => {
                    let (_, action) = self.timeline.pop_front().expect("it was seen");
                    self.act(action).await;
                }
                Some(at) => self.watch_until(at).await?,
                None if world.elapsed() < end => self.watch_until(end).await?,
                None if !self.scenario_goes_on() => break,
                None => self.watch_until(world.elapsed() + LOOK).await?,
            }
        }
        self.stats.events_under_load = world.trace_hash().1;
        self.heal().await;
        if !tests_cluster {
            return self.recover_scenario().await;
        }
        let progress = self.progress();
        let serves = self.serves_again().await;
        self.goes_on_late(serves)?;
        self.recover_scenario().await?;
        let settled = self.settle_group().await;
        self.goes_on_late(settled)?;
        if self.violations.is_empty() {
            let caught_up = self.catches_up(&progress).await;
            self.goes_on_late(caught_up)?;
        }
        if self.violations.is_empty() {
            let drained = self.drain_queue().await;
            self.goes_on_late(drained)?;
        }
        self.queue.iter_mut().for_each(|queue| queue.supervisor.stop());
        stop.store(true, Ordering::Relaxed);
        self.watch_until(world.elapsed() + Duration::from_millis(500)).await?;
        // The clients end first: what they would send again is no part of what is judged.
        for client in self.clients() {
            world.crash(&client, Crash::Process).await;
        }
        self.look()?;
        self.settle_tiers().await?;
        world.remark("plan", format_args!("end: restarts all nodes"));
        self.record("plan", Fact::FinalRestart);
        // Cut the power where records are promised to be on disk: all data on no medium is lost.
        let how = if plan.flush == Flush::Each { Crash::Power } else { Crash::Process };
        for node in 1..=plan.nodes {
            self.down(node, how).await;
        }
        let found = self.found.take();
        self.goes_on(found.map_or(Ok(()), Err))?;
        (1..=plan.nodes).for_each(|node| self.boot(node));
        let before = spent::now();
        let reading = read_back(world, &Target::of(plan), !plan.members.is_empty());
        let read = self
            .await_result(reading, 600, "STUCK: the records cannot be read back within ten minutes")
            .await?;
        if plan.oracle == Oracle::Everything {
            let lost = self.on_no_disk(read.as_ref().map_or(&Contents::new(), |read| &read.contents));
            self.stats.misplaced.lost += lost.len() as u64;
            self.violations.extend(lost.into_iter().next());
        }
        let mut read = read?;
        read.kept.generations.extend(self.invariants.generations());
        self.violations.extend(read.unreadable.clone());
        self.finish_scenario().await?;

        // Where a leader may lack what was committed, nothing is promised of transactions.
        if 0 < plan.writers() && (!plan.unclean || plan.oracle == Oracle::Everything) {
            let finishing = transactions::finish(world, Target::of(plan), plan.transactional);
            let found = self
                .await_result(
                    finishing,
                    180,
                    "STUCK: committed records cannot be copied within three minutes",
                )
                .await?;
            let judged = found.and_then(|found| {
                transactions::check::check(&self.clients.transactions.lock().expect(NO_PANIC), &found)
            });
            self.violations.extend(judged.err());
        }
        let of_queue = self.check_queue().await?;
        self.violations.extend(of_queue);
        // The last restart may have let a node lead whose clock is wrong.
        self.note_clocks();
        if plan.oracle == Oracle::Promise {
            self.violations.extend(self.models.finish().err());
        }
        let trimmed = self.clients.trimmed.of(TOPIC);
        let (histories, group, readings) =
            (&self.clients.histories, &self.clients.group, &self.clients.readings);
        let young = self.young();
        let (mut found, seen) = judge(plan, &Told { histories, group, readings, trimmed, young }, &read);
        if self.tiering.as_ref().is_some_and(TieringRun::has_gap) {
            found.retain(|violation| !violation.starts_with("GAP"));
        }
        self.stats.seen = seen;
        self.stats.spent.judging += spent::now() - before;
        self.clients
            .histories
            .iter()
            .for_each(|history| self.stats.misplaced.count(&history.lock().expect(NO_PANIC), &read.contents));
        self.violations.extend(found);
        let of_restore = self.check_restore().await?;
        self.violations.extend(of_restore);
        Ok(())
    }

    /// Notes that the cluster did not serve in time, and goes on: the records may show something graver.
    fn goes_on_late(&mut self, result: Result<(), String>) -> Result<(), String> {
        if result.as_ref().is_err_and(|violation| !is_late(violation)) {
            return self.goes_on(result);
        }
        self.violations.extend(result.err());
        Ok(())
    }

    /// Ends the run at a broken promise. With [`Oracle::Everything`] the run notes the violation and goes on.
    fn goes_on(&mut self, result: Result<(), String>) -> Result<(), String> {
        match self.plan.oracle {
            Oracle::Promise => result,
            Oracle::Everything => {
                self.violations.extend(result.err());
                Ok(())
            }
        }
    }
}
