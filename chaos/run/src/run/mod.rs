//! Carries a plan out: nodes, clients, what goes wrong, and what must hold meanwhile and in the end.

mod assertion;
mod copies;
mod harm;
mod heal;
mod images;
mod invariants;
pub(crate) mod nemesis;
mod observed;
mod remains;
mod retained;
mod rot;
mod spent;
mod units;
pub(crate) mod verdict;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_broker::{Broker, GroupStats, Running};
use ottla_core::{config::BrokerConfig, env::Env, situations};
use ottla_net::messages::ApiKey;
use ottla_sim::{
    Crash, SimEnv, World, disk::DiskFaults, draw::Stream, media::Disks, net::LinkFaults, trace::Lines,
};
use tokio_util::sync::CancellationToken;

use self::{
    harm::Split,
    invariants::Invariants,
    nemesis::{Action, Trimmed, timeline},
    observed::Observer,
    rot::Rotten,
    verdict::{gravity, is_invariant},
};
use crate::{
    NO_PANIC,
    check::{Misplaced, Removed, check},
    group::{self, GroupHistory, SESSION, check::Seen},
    history::{ClientHistory, Contents, Outcome, Sent},
    plan::{ClientPlan, Fault, Flush, Harm, Oracle, Plan},
    readers::{self, Allowed, Readings},
    transactions::{self, Transactions},
    workload::{
        Histories, ReadBack, TOPIC, Target, acknowledged, histories, produce, read_back, served_at, silence,
    },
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
/// The plan does not [fit together](Plan::validate).
pub fn run(plan: &Plan, keep: usize) -> Verdict {
    run_observed(plan, keep, None)
}

/// Runs a plan, keeps its whole trace, and observes its replicas and clients. The run stays the same.
///
/// # Panics
/// As [`run`].
pub fn observe(plan: &Plan) -> (Verdict, Observed) {
    let observer = Observer::default();
    let verdict = run_observed(plan, usize::MAX, Some(observer.clone()));
    let observed = std::mem::take(&mut *observer.lock().expect(NO_PANIC));
    (verdict, observed)
}

fn run_observed(plan: &Plan, keep: usize, observer: Option<Observer>) -> Verdict {
    plan.validate().expect("a plan that fits together");
    let (seed, plan, lines) = (plan.seed, plan.clone(), Lines::last(keep));
    let place = assertion::Place::default();
    let judged = catch_unwind(AssertUnwindSafe(|| {
        let place = place.clone();
        ottla_sim::run_traced(seed, lines.clone(), move |world| async move {
            place.watch();
            let began = spent::now();
            let mut run = Run { observer, ..Run::new(&world, &plan) };
            let end = run.carry_out().await;
            run.violations.extend(end.err());
            // Among losses, one with an acknowledged offset comes first: a report can follow that record.
            run.violations.sort_by_key(|text| (gravity(text), !text.contains(", acknowledged for ")));
            run.observe_clients();
            let (trace_hash, events) = world.trace_hash();
            Verdict {
                violation: run.violations.first().cloned(),
                violations: std::mem::take(&mut run.violations),
                has_panicked: false,
                trace_hash,
                events,
                events_under_load: run.events_under_load,
                acknowledged: acknowledged(&run.histories),
                silence: silence(&run.histories),
                served_at: served_at(&run.histories),
                read: readers::read_of(&run.readings) + group::read_of(&run.group),
                simulated: world.elapsed(),
                counts: world.counts(),
                groups: run.groups,
                seen: run.seen,
                misplaced: run.misplaced.clone(),
                hit: run.aimed.iter().map(|(node, ..)| *node).collect(),
                missed: run.missed,
                softened: run.softened,
                reached: situations::take(),
                spent: Spent { total: spent::now() - began, ..run.spent },
                trace: world.trace_lines().into_iter().map(named).collect(),
            }
        })
    }));
    judged.unwrap_or_else(|panic| {
        let violation = place.violation(&*panic);
        let trace = lines.to_vec().into_iter().map(named).collect();
        let (trace_hash, events, simulated) = lines.reached();
        Verdict {
            trace_hash,
            events,
            simulated,
            violation: Some(violation.clone()),
            violations: vec![violation],
            has_panicked: true,
            trace,
            ..Verdict::default()
        }
    })
}

/// A node's process.
type Served = Arc<Mutex<Option<Running<SimEnv>>>>;

/// A plan that is being carried out.
struct Run<'a> {
    world: &'a World,
    plan: &'a Plan,
    served: Vec<Served>,
    /// Told to the nodes that start, where they are to stop before they serve.
    starting: Vec<CancellationToken>,
    /// Nodes whose start was refused: their processes end.
    refused: Vec<Arc<AtomicBool>>,
    /// Since when the disks of nodes have failed their metadata logs: their processes end, too.
    ended: Vec<Option<Duration>>,
    /// Nodes that have lost a disk, and have not got their place among the voters again.
    lost: Vec<usize>,
    /// When a node last lost something that it had acknowledged, or may have.
    harmed_at: Duration,
    /// When an operator was last told to let a voter go.
    removal_at: Option<Duration>,
    incarnations: Vec<u64>,
    /// How many faults block each link, or hold each node or member down.
    blocks: BTreeMap<(String, String), u32>,
    downs: Vec<u32>,
    member_downs: Vec<u32>,
    histories: Histories,
    group: GroupHistory,
    groups: GroupStats,
    seen: Seen,
    misplaced: Misplaced,
    invariants: Invariants,
    operator: SimEnv,
    /// The actions that are still to be done, by time.
    timeline: VecDeque<(Duration, Action)>,
    split: Option<Split>,
    /// Nodes that stand still, once for each pause.
    held: Vec<usize>,
    /// Nodes of which a copy was started.
    copied: BTreeSet<usize>,
    /// Bytes that changed on disks and were not repaired.
    rotten: Vec<Rotten>,
    /// Partitions that were led by somebody with a wrong clock: retention may have removed anything.
    misjudged: BTreeSet<i32>,
    /// Nodes that have each other's disks.
    swapped: BTreeSet<[usize; 2]>,
    /// Copies of disks that were made.
    copies: BTreeMap<usize, Disks>,
    /// How far operators had records removed.
    trimmed: Trimmed,
    /// A node that has met a harm at its event.
    trapped: Arc<Mutex<Option<usize>>>,
    /// The nodes that aimed faults have hit, each with its harm and the end of that.
    aimed: Vec<(usize, Harm, Duration)>,
    /// The first violation that a recovered image showed.
    found: Option<String>,
    image_draws: Stream,
    readings: Readings,
    transactions: Transactions,
    events_under_load: u64,
    /// Aimed faults that found nobody.
    missed: u64,
    /// Faults that did less harm than the plan says.
    softened: u64,
    softened_at: Option<Duration>,
    spent: Spent,
    violations: Vec<String>,
    observer: Option<Observer>,
}

fn name(node: usize) -> String {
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

fn client_name(client: usize) -> String {
    format!("c{client}")
}

fn config(plan: &Plan, node: usize) -> BrokerConfig {
    config_at(plan, node, name)
}

/// The settings of a node where nodes have these hosts.
fn config_at(plan: &Plan, node: usize, host: impl Fn(usize) -> String) -> BrokerConfig {
    let mut config = BrokerConfig::default();
    let place = |node: usize| (format!("{}:9092", host(node)), format!("{}:9093", host(node)));
    for (name, value) in settings(plan, node, place) {
        config.set(name, &value).expect("the plan's settings are legal");
    }
    config.set("log.dirs", "data").expect("a directory");
    config
}

/// The settings of a node but for its directory. A node's place is its address for clients, and that for controllers.
pub(crate) fn settings(
    plan: &Plan,
    node: usize,
    place: impl Fn(usize) -> (String, String),
) -> Vec<(&'static str, String)> {
    let (clients, controllers) = place(node);
    let mut all = Vec::new();
    if 1 < plan.nodes {
        let nodes = 1..=plan.nodes;
        if plan.quorum.is_found {
            let servers: Vec<String> = nodes.map(|n| place(n).1).collect();
            all.push(("controller.quorum.bootstrap.servers", servers.join(",")));
        } else {
            let voters: Vec<String> = nodes.map(|n| format!("{n}@{}", place(n).1)).collect();
            all.push(("controller.quorum.voters", voters.join(",")));
        }
        all.push(("node.id", node.to_string()));
        if 0 < plan.racks {
            all.push(("broker.rack", format!("rack{}", node % plan.racks)));
        }
        all.push(("controller.quorum.auto.join.enable", "true".to_owned()));
        all.push(("listeners", format!("PLAINTEXT://{clients},CONTROLLER://{controllers}")));
        all.push(("broker.session.timeout.ms", plan.session_ms.to_string()));
        all.push(("broker.heartbeat.interval.ms", (plan.session_ms / 4).max(1).to_string()));
    } else {
        all.push(("listeners", format!("PLAINTEXT://{clients}")));
    }
    if plan.events.iter().any(|event| matches!(event.fault, Fault::Rot { .. } | Fault::BadSector { .. })) {
        // Readers find what no checksum covers. All else is found by the scrub, which must come before the end.
        all.push(("ottla.scrub.interval.ms", "5000".to_owned()));
    }
    let flush = if plan.flush == Flush::Each { 1 } else { i64::MAX };
    all.extend([
        ("metadata.log.max.record.bytes.between.snapshots", plan.quorum.snapshot_bytes.to_string()),
        ("metadata.max.retention.bytes", plan.quorum.retention_bytes.to_string()),
        ("ottla.http.listener", String::new()),
        ("min.insync.replicas", plan.min_in_sync.to_string()),
        ("unclean.leader.election.enable", plan.unclean.to_string()),
        ("log.flush.interval.messages", flush.to_string()),
        ("default.replication.factor", plan.replicas().to_string()),
        ("offsets.topic.replication.factor", plan.replicas().to_string()),
        ("offsets.topic.num.partitions", "2".to_owned()),
        ("transaction.state.log.replication.factor", plan.replicas().to_string()),
        ("transaction.state.log.min.isr", plan.min_in_sync.to_string()),
        ("transaction.state.log.num.partitions", "2".to_owned()),
        ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "1000".to_owned()),
        // A client that asks for the topic too early would create it in another shape.
        ("auto.create.topics.enable", "false".to_owned()),
        ("replica.lag.time.max.ms", plan.lag_ms.to_string()),
        ("leader.imbalance.check.interval.seconds", plan.rebalance_s.to_string()),
        ("log.flush.offset.checkpoint.interval.ms", plan.checkpoint_ms.to_string()),
        // Clocks jump by hours: a broker that refuses timestamps for it is right, and is not what is judged.
        ("log.message.timestamp.after.max.ms", "9223372036854775807".to_owned()),
        ("log.segment.bytes", "1048576".to_owned()),
        ("log.retention.check.interval.ms", "1000".to_owned()),
        ("log.index.interval.bytes", "1024".to_owned()),
        // The topics of coordinators are compacted all the time.
        ("log.cleaner.backoff.ms", "500".to_owned()),
        ("log.cleaner.max.compaction.lag.ms", "2000".to_owned()),
        ("log.cleaner.delete.retention.ms", "20000".to_owned()),
        ("group.initial.rebalance.delay.ms", "300".to_owned()),
        ("group.min.session.timeout.ms", "1000".to_owned()),
        ("group.consumer.min.session.timeout.ms", SESSION.as_millis().to_string()),
        ("group.consumer.session.timeout.ms", SESSION.as_millis().to_string()),
        ("group.consumer.heartbeat.interval.ms", "1000".to_owned()),
    ]);
    all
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

/// The history of the clients of a run or a real cluster.
pub(crate) struct Told<'a> {
    pub(crate) histories: &'a Histories,
    pub(crate) group: &'a GroupHistory,
    pub(crate) readings: &'a Readings,
    /// How far operators had records removed.
    pub(crate) trimmed: BTreeMap<i32, i64>,
    /// Where records are removed by time: what must be left, as [`Removed`] has it.
    pub(crate) young: Option<BTreeMap<i32, i64>>,
}

/// Judges what clients were told, and what is there in the end.
pub(crate) fn judge(plan: &Plan, told: &Told<'_>, read: &ReadBack) -> (Vec<String>, Seen) {
    let (mut found, mut seen) = (Vec::new(), Seen::default());
    // Where the offsets topic may lose what was committed, nothing is promised of groups.
    match group::check::check(&told.group.lock().expect(NO_PANIC), &read.kept, &plan.members) {
        Ok(all) => seen = all,
        Err(_) if plan.unclean && plan.oracle == Oracle::Promise => {}
        Err(violation) => found.push(violation),
    }
    let promised = |(history, client): (&Mutex<ClientHistory>, &ClientPlan)| {
        let mut history = history.lock().expect(NO_PANIC).clone();
        // Records that one replica alone has acknowledged may be lost with it; records with acks=0 may be
        // lost on their way.
        let may_lose = client.acks == 0 || plan.unclean || client.acks == 1 && 1 < plan.nodes;
        if may_lose && plan.oracle == Oracle::Promise {
            let is_told = |sent: &&mut Sent| matches!(sent.outcome, Outcome::Acknowledged(_));
            history.records.iter_mut().filter(is_told).for_each(|sent| sent.outcome = Outcome::Unknown);
            history.idempotent &= !plan.unclean;
        }
        history
    };
    let mut clients: Vec<ClientHistory> = told.histories.iter().zip(&plan.clients).map(promised).collect();
    // A partition that nobody can read is not known to have lost anything.
    clients.retain(|client| read.contents.contains_key(&client.partition));
    let removed = Removed {
        anywhere: 0 < plan.retained_bytes + plan.retained_ms,
        below: told.trimmed.clone(),
        young: told.young.clone(),
    };
    found.extend(check(&clients, &read.contents, &removed));
    let readings = told.readings.iter().map(|reading| reading.lock().expect(NO_PANIC).clone());
    let allowed = Allowed {
        removed: removed.anywhere || !removed.below.is_empty(),
        lost: plan.unclean && plan.oracle == Oracle::Promise,
    };
    found.extend(readers::check(&readings.collect::<Vec<_>>(), &read.contents, allowed));
    (found, seen)
}

impl<'a> Run<'a> {
    fn new(world: &'a World, plan: &'a Plan) -> Run<'a> {
        Run {
            world,
            plan,
            served: (0..=plan.nodes).map(|_| Served::default()).collect(),
            starting: vec![CancellationToken::new(); plan.nodes + 1],
            refused: (0..=plan.nodes).map(|_| Arc::default()).collect(),
            ended: vec![None; plan.nodes + 1],
            lost: Vec::new(),
            harmed_at: Duration::ZERO,
            removal_at: None,
            incarnations: vec![0; plan.nodes + 1],
            blocks: BTreeMap::new(),
            downs: vec![0; plan.nodes + 1],
            member_downs: vec![0; plan.members.len()],
            histories: histories(&plan.clients),
            group: GroupHistory::default(),
            groups: GroupStats::default(),
            seen: Seen::default(),
            misplaced: Misplaced::default(),
            invariants: Invariants::of(plan.unclean),
            operator: world.boot(OPERATOR),
            timeline: timeline(plan),
            split: None,
            held: Vec::new(),
            copied: BTreeSet::new(),
            rotten: Vec::new(),
            misjudged: BTreeSet::new(),
            swapped: BTreeSet::new(),
            copies: BTreeMap::new(),
            trimmed: Trimmed::default(),
            trapped: Arc::default(),
            aimed: Vec::new(),
            found: None,
            image_draws: world.draws("image"),
            readings: Arc::new((0..plan.readers).map(|_| Mutex::default()).collect()),
            transactions: Transactions::default(),
            events_under_load: 0,
            missed: 0,
            softened: 0,
            softened_at: None,
            spent: Spent::default(),
            violations: Vec::new(),
            observer: None,
        }
    }

    fn clients(&self) -> Vec<String> {
        let producers = (0..self.plan.clients.len()).map(client_name);
        let readers = (0..self.plan.readers).map(reader_name);
        let members = (0..self.plan.members.len()).map(member_name);
        producers.chain(readers).chain(members).chain(transactional_names(self.plan)).collect()
    }

    async fn carry_out(&mut self) -> Result<(), String> {
        let (world, plan) = (self.world, self.plan);
        self.set_trap();
        world.set_link_faults(links(plan));
        (1..=plan.nodes).for_each(|node| self.boot(node));
        let stop = Arc::new(AtomicBool::new(false));
        self.boot_clients(&stop);
        (0..plan.members.len()).for_each(|at| self.boot_member(at));
        let end = Duration::from_secs(plan.seconds);
        loop {
            // An action may add to the timeline.
            match self.timeline.front().map(|(at, _)| *at) {
                Some(at) if at <= world.elapsed() => {
                    let (_, action) = self.timeline.pop_front().expect("it was seen");
                    self.act(action).await;
                }
                Some(at) => self.watch_until(at).await?,
                None if world.elapsed() < end => self.watch_until(end).await?,
                None => break,
            }
        }
        self.events_under_load = world.trace_hash().1;
        self.heal().await;
        let serves = self.serves_again().await;
        self.goes_on_late(serves)?;
        let settled = self.settle_group().await;
        self.goes_on_late(settled)?;
        stop.store(true, Ordering::Relaxed);
        self.watch_until(world.elapsed() + Duration::from_millis(500)).await?;
        // The clients end first: what they would send again is no part of what is judged.
        for client in self.clients() {
            world.crash(&client, Crash::Process).await;
        }
        world.remark("plan", format_args!("end: restarts all nodes"));
        // Cut the power where records are promised to be on disk: all data on no medium is lost.
        let how = if plan.flush == Flush::Each { Crash::Power } else { Crash::Process };
        for node in 1..=plan.nodes {
            self.down(node, how).await;
        }
        let found = self.found.take();
        self.goes_on(found.map_or(Ok(()), Err))?;
        (1..=plan.nodes).for_each(|node| self.boot(node));
        let before = spent::now();
        let read = read_back(world, &Target::of(plan), !plan.members.is_empty()).await;
        if plan.oracle == Oracle::Everything {
            let lost = self.on_no_disk(read.as_ref().map_or(&Contents::new(), |read| &read.contents));
            self.misplaced.lost += lost.len() as u64;
            self.violations.extend(lost.into_iter().next());
        }
        let mut read = read?;
        read.kept.generations.extend(self.invariants.generations());
        self.violations.extend(read.unreadable.clone());

        // Where a leader may lack what was committed, nothing is promised of transactions.
        if 0 < plan.writers() && (!plan.unclean || plan.oracle == Oracle::Everything) {
            let bootstrap = Target::of(plan).bootstrap;
            let judged = transactions::judge(world, bootstrap, plan.transactional, &self.transactions).await;
            self.violations.extend(judged.err());
        }
        // The last restart may have let a node lead whose clock is wrong.
        self.note_clocks();
        let trimmed = self.trimmed.lock().expect(NO_PANIC).clone();
        let (histories, group, readings) = (&self.histories, &self.group, &self.readings);
        let young = self.young();
        let (found, seen) = judge(plan, &Told { histories, group, readings, trimmed, young }, &read);
        self.seen = seen;
        self.spent.judging += spent::now() - before;
        self.histories
            .iter()
            .for_each(|history| self.misplaced.count(&history.lock().expect(NO_PANIC), &read.contents));
        self.violations.extend(found);
        Ok(())
    }

    /// Notes that the cluster did not serve in time, and goes on: the records may show something graver.
    fn goes_on_late(&mut self, result: Result<(), String>) -> Result<(), String> {
        if result.as_ref().is_err_and(|violation| is_invariant(violation)) {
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
            let step = if self.split.is_some() { Duration::from_millis(1) } else { LOOK };
            self.world.sleep((at - self.world.elapsed()).min(step)).await;
            let before = spent::now();
            let looked = self.look();
            self.spent.invariants += spent::now() - before;
            looked?;
            self.spring();
            self.start_again().await;
            self.ask_again().await;
        }
        Ok(())
    }

    fn look(&mut self) -> Result<(), String> {
        self.observe();
        self.note_clocks();
        self.forget_repaired();
        self.check_copies()?;
        let found = self.found.take();
        self.goes_on(found.map_or(Ok(()), Err))?;
        if self.plan.oracle == Oracle::Everything {
            // Invariants need not hold under faults that the configuration does not cover.
            return Ok(());
        }
        let guards: Vec<_> = self.served.iter().map(|served| served.lock().expect(NO_PANIC)).collect();
        let up: Vec<_> = guards
            .iter()
            .enumerate()
            .filter_map(|(node, running)| Some((node, self.incarnations[node], running.as_ref()?)))
            .collect();
        self.invariants.check(&up)
    }

    /// A supervisor starts processes again that have ended.
    async fn start_again(&mut self) {
        for node in 1..=self.plan.nodes {
            let has_lost =
                self.served[node].lock().expect(NO_PANIC).as_ref().is_some_and(Running::has_lost_metadata);
            let since = self.ended[node].unwrap_or(self.world.elapsed());
            self.ended[node] = has_lost.then_some(since);
            // A disk that fails for a moment is not mended by the start.
            let is_due = has_lost && RESTART_AFTER <= self.world.elapsed() - since;
            if is_due {
                self.refused[node].store(true, Ordering::Relaxed);
            }
            if self.refused[node].swap(false, Ordering::Relaxed) && self.world.is_up(&name(node)) {
                self.world.remark(&name(node), format_args!("supervisor: starts the ended process again"));
                self.down(node, Crash::Process).await;
                self.boot(node);
            }
        }
    }

    fn boot(&mut self, node: usize) {
        let env = self.world.boot(&name(node));
        self.incarnations[node] += 1;
        let (config, served) = (config(self.plan, node), self.served[node].clone());
        self.refused[node] = Arc::default();
        let refused = self.refused[node].clone();
        self.starting[node] = CancellationToken::new();
        let told = self.starting[node].clone();
        self.world.spawn(&name(node), async move {
            match Broker::start_unless(env.clone(), config, &told).await {
                Ok(Some(running)) => {
                    env.trace(format_args!("serves on {:?}", running.addresses));
                    *served.lock().expect(NO_PANIC) = Some(running);
                }
                Ok(None) => env.trace(format_args!("stops before it serves")),
                Err(e) => {
                    env.trace(format_args!("did not start: {e}"));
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
            let (histories, stop) = (self.histories.clone(), stop.clone());
            let elapsed = move || time.elapsed();
            let client = produce(env, elapsed, *client, at, target.clone(), histories, stop);
            world.spawn(&client_name(at), client);
        }
        for at in 0..plan.readers {
            let env = world.boot(&reader_name(at));
            let (bootstrap, readings) = (target.bootstrap.clone(), self.readings.clone());
            world.spawn(&reader_name(at), readers::read(env, bootstrap, plan.partitions, at, readings));
        }
        for (at, client) in transactional_names(plan).iter().enumerate() {
            let (env, stop) = (world.boot(client), stop.clone());
            let transactions = self.transactions.clone();
            if at < plan.transactional {
                world.spawn(client, transactions::write(env, target.clone(), at, transactions, stop));
            } else if at < plan.writers() {
                world.spawn(client, transactions::zombie::write(env, target.clone(), at, transactions, stop));
            } else {
                world.spawn(client, transactions::copy(env, target.bootstrap.clone(), Some(stop)));
            }
        }
    }

    fn boot_member(&self, at: usize) {
        let env = self.world.boot(&member_name(at));
        let (bootstrap, plan) = (Target::of(self.plan).bootstrap, self.plan.members[at]);
        let member =
            group::member(env, bootstrap, TOPIC, at, plan, self.plan.drops_futures, self.group.clone());
        self.world.spawn(&member_name(at), member);
    }

    async fn down(&mut self, node: usize, how: Crash) {
        if how == Crash::Power {
            let before = spent::now();
            self.recover_images(node).await;
            self.spent.images += spent::now() - before;
        }
        let running = self.served[node].lock().expect(NO_PANIC).take();
        if let Some(running) = &running {
            self.groups += running.group_stats();
        }
        if self.world.is_up(&name(node)) {
            self.world.crash(&name(node), how).await;
        }
        self.world.set_disk_faults(&name(node), DiskFaults::default());
    }
}
