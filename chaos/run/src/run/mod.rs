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
mod postponed;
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

use ottla_broker::{Broker, Running};
use ottla_core::{
    env::{self, Env},
    situations,
};
use ottla_net::messages::ApiKey;
use ottla_sim::{Crash, SimEnv, World, draw::Stream, net::LinkFaults, trace::Lines};
use tokio_util::sync::CancellationToken;

use self::{
    deadlines::Deadlines,
    decisions::Brokers,
    invariants::{Invariants, Look},
    model::{Context, Models},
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
    NO_PANIC, auditor, group,
    history::Contents,
    journal::Fact,
    logs::LOGGER,
    notebook::Notebook,
    plan::{Flush, Oracle, Plan},
    readers, shared, transactions,
    workload::{TOPIC, Target, acknowledged, produce, read_back, served_at, silence},
};

pub use nemesis::FAULT_NAMES;
pub use observed::{Moment, Observed};
pub use spent::Spent;
pub use verdict::Verdict;

/// How often the invariants are looked at.
pub const LOOK: Duration = Duration::from_millis(10);
/// How long a supervisor waits before it starts a process again whose disk has failed: faults of disks go on for a second.
const RESTART_AFTER: Duration = Duration::from_secs(2);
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

    fn clients(&self) -> Vec<String> {
        let producers = (0..self.plan.clients.len()).map(client_name);
        let readers = (0..self.plan.readers).map(reader_name);
        let members = (0..self.plan.members.len()).map(member_name);
        let shared = self.plan.shared.iter().flat_map(shared::names).flatten();
        let others = transactional_names(self.plan)
            .into_iter()
            .chain((0..self.plan.auditors).map(auditor_name))
            .chain(shared)
            .chain(self.queue.iter().flat_map(|queue| queue.supervisor.names()))
            .chain(self.tiering.iter().flat_map(TieringRun::names));
        producers.chain(readers).chain(members).chain(others).collect()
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

    /// Watches the cluster until a task has its result, or for so many seconds: then the result is the violation `late`.
    async fn await_result<T>(
        &mut self,
        mut result: impl FnMut() -> Option<Result<T, String>>,
        seconds: u64,
        late: &str,
    ) -> Result<Result<T, String>, String> {
        let until = self.world.elapsed() + Duration::from_secs(seconds);
        while self.world.elapsed() < until {
            if let Some(result) = result() {
                return Ok(result);
            }
            self.watch_until(self.world.elapsed() + LOOK).await?;
        }
        Ok(Err(late.to_owned()))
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

    /// Lets time pass until then, or until something is to be done; looks at the invariants all the while.
    async fn watch_until(&mut self, at: Duration) -> Result<(), String> {
        while self.world.elapsed() < at {
            if self.timeline.front().is_some_and(|(at, _)| *at <= self.world.elapsed()) {
                break;
            }
            // A vote that is told before it is on disk is there some milliseconds later.
            let step = if self.outages.split.is_some() { Duration::from_millis(1) } else { LOOK };
            self.world.sleep((at - self.world.elapsed()).min(step)).await;
            let before = spent::now();
            let looked = self.look();
            self.stats.spent.invariants += spent::now() - before;
            looked?;
            self.spring();
            self.start_again().await;
            self.ask_again().await;
            self.serve_scenario().await;
            self.tiering.iter_mut().for_each(|tiering| tiering.advance(self.world));
            if let Some(queue) = &mut self.queue {
                queue.supervisor.supervise().await;
            }
        }
        Ok(())
    }

    fn look(&mut self) -> Result<(), String> {
        self.observe_outcomes();
        self.note_clocks();
        self.forget_repaired();
        self.check_copies()?;
        let found = self.found.take();
        self.goes_on(found.map_or(Ok(()), Err))?;
        self.check_nodes()?;
        self.check_scenario()?;
        if !self.monitor.watch().scope.is_off {
            self.check_deadlines();
        }
        self.check_service()
    }

    /// Checks the nodes that serve against each other and against the models.
    fn check_nodes(&mut self) -> Result<(), String> {
        let (world, plan) = (self.world, self.plan);
        // Invariants need not hold under faults that the configuration does not cover.
        let is_checked = plan.oracle == Oracle::Promise;
        if !is_checked && !self.recorder.is_on() && self.queue.is_none() {
            return Ok(());
        }
        let guards: Vec<_> = self.nodes.iter().map(|node| node.served.lock().expect(NO_PANIC)).collect();
        let up: Vec<_> = guards
            .iter()
            .enumerate()
            .filter_map(|(node, running)| Some((node, self.nodes[node].incarnation, running.as_ref()?)))
            .collect();
        self.losses
            .refusals
            .iter_mut()
            .filter(|(node, _)| guards[**node].is_some())
            .for_each(|(_, refusals)| *refusals = 0);
        if self.monitor.watch().scope.is_off {
            return Ok(());
        }
        let mut look = Look::at(&up);
        self.changes.note(world.elapsed(), &look, &self.recorder, &mut self.monitor.watch().probes);
        self.queue.iter_mut().for_each(|queue| queue.observe(world.elapsed(), &look));
        if !is_checked {
            return Ok(());
        }
        self.monitor.watch().scope.leave_out(&mut look.replicas);
        self.monitor.watch().check_leaders(world, &look);
        self.invariants.check(&look)?;
        let watch = &mut *self.monitor.watch();
        if watch.scope.has_several_disks {
            return watch.errors.unexpected.take().map_or(Ok(()), Err);
        }
        let mut context = Context { world, plan, look: &look, watch, trimmed: &self.clients.trimmed };
        self.tiering
            .iter_mut()
            .try_for_each(|tiering| tiering.check(&mut context, self.models.has_wrong_clocks))?;
        self.models.check(&mut context, &mut self.notebook.notes())?;
        self.queue.iter_mut().for_each(|queue| queue.classify(world, &self.models, &mut watch.share_state));
        watch.errors.unexpected.take().map_or(Ok(()), Err)
    }

    /// A supervisor starts processes again that have ended.
    async fn start_again(&mut self) {
        for node in 1..=self.plan.nodes {
            let has_lost = self.nodes[node]
                .served
                .lock()
                .expect(NO_PANIC)
                .as_ref()
                .is_some_and(Running::has_lost_metadata);
            let since = self.nodes[node].ended.unwrap_or(self.world.elapsed());
            self.nodes[node].ended = has_lost.then_some(since);
            // A disk that fails for a moment is not mended by the start.
            let is_due = has_lost && RESTART_AFTER <= self.world.elapsed() - since;
            if is_due {
                self.nodes[node].refused.store(true, Ordering::Relaxed);
            }
            if self.nodes[node].refused.swap(false, Ordering::Relaxed) && self.world.is_up(&name(node)) {
                self.world.remark(&name(node), format_args!("supervisor: starts the ended process again"));
                self.down(node, Crash::Process).await;
                self.replace_if_refused(node);
                self.boot(node);
            }
        }
    }

    fn boot(&mut self, node: usize) {
        let env = self.world.boot(&name(node));
        self.nodes[node].incarnation += 1;
        let (config, served) = (config(self.plan, node), self.nodes[node].served.clone());
        self.nodes[node].refused = Arc::default();
        let refused = self.nodes[node].refused.clone();
        self.nodes[node].starting = CancellationToken::new();
        let (told, recorder) = (self.nodes[node].starting.clone(), self.recorder.clone());
        self.world.spawn(&name(node), async move {
            match Broker::start_unless(env.clone(), config, &told).await {
                Ok(Some(running)) => {
                    env.trace(format_args!("serves on {:?}", running.addresses));
                    recorder.record(env.world().elapsed(), &name(node), || Fact::Serves);
                    *served.lock().expect(NO_PANIC) = Some(running);
                }
                Ok(None) => env.trace(format_args!("stops before it serves")),
                Err(e) => {
                    env.trace(format_args!("did not start: {e}"));
                    recorder.record(env.world().elapsed(), &name(node), || Fact::Refused(e.to_string()));
                    env.sleep(Duration::from_millis(200)).await;
                    refused.store(true, Ordering::Relaxed);
                }
            }
            // The node serves until it goes down.
            std::future::pending::<()>().await;
        });
    }

    fn boot_clients(&self, stop: &Arc<AtomicBool>) {
        let (world, plan, target) = (self.world, self.plan, Target::of(self.plan));
        for (at, client) in plan.clients.iter().enumerate() {
            let (env, time) = (world.boot(&client_name(at)), world.clone());
            let (histories, stop) = (self.clients.histories.clone(), stop.clone());
            let elapsed = move || time.elapsed();
            let client = produce(env, elapsed, *client, at, target.clone(), histories, stop);
            world.spawn(&client_name(at), client);
        }
        for at in 0..plan.readers {
            let env = world.boot(&reader_name(at));
            world.spawn(
                &reader_name(at),
                readers::read(env, target.clone(), at, self.clients.readings.clone()),
            );
        }
        for name in (0..plan.auditors).map(auditor_name) {
            let auditor = auditor::audit(world.boot(&name), target.clone(), self.notebook.of(&name));
            world.spawn(&name, auditor);
        }
        self.tiering.iter().for_each(|tiering| tiering.start(world, &target, &self.notebook));
        let queue = self.queue.as_ref().map(|run| &run.queue);
        plan.shared
            .into_iter()
            .for_each(|shared| shared::boot(world, shared, queue, &target, &self.notebook));
        for (at, client) in transactional_names(plan).iter().enumerate() {
            let (env, stop) = (world.boot(client), stop.clone());
            let transactions = self.clients.transactions.clone();
            if at < plan.transactional {
                world.spawn(client, transactions::write(env, target.clone(), at, transactions, stop));
            } else if at < plan.writers() {
                let renews = plan.transactional < at;
                world.spawn(
                    client,
                    transactions::zombie::write(env, target.clone(), at, renews, transactions, stop),
                );
            } else {
                world.spawn(client, transactions::copy(env, target.clone(), Some(stop)));
            }
        }
    }

    fn boot_member(&self, at: usize) {
        let env = self.world.boot(&member_name(at));
        let member = group::member_of(
            env,
            &Target::of(self.plan),
            at,
            self.plan.members[at],
            self.clients.group.clone(),
            Some(self.notebook.clone()),
        );
        self.world.spawn(&member_name(at), member);
    }

    async fn down(&mut self, node: usize, how: Crash) {
        if how == Crash::Power {
            let before = spent::now();
            self.recover_images(node).await;
            self.stats.spent.images += spent::now() - before;
        }
        let running = self.nodes[node].served.lock().expect(NO_PANIC).take();
        if let Some(running) = &running {
            self.stats.groups += running.group_stats();
        }
        if self.world.is_up(&name(node)) {
            self.world.crash(&name(node), how).await;
        }
        self.monitor.watch().errors.restarted(node);
        self.set_disk_faults(node, self.losses.failing.get(&node).copied().unwrap_or_default());
    }
}
