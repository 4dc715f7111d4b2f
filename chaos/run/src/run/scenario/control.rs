//! What a scenario's workload can ask of its run, and report to it.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fmt,
    ops::Range,
    pin::Pin,
    sync::Arc,
    time::Duration,
};

use ottla_sim::{Crash, SimEnv, World, disk::DiskFaults};
use parking_lot::{Mutex, MutexGuard};

use crate::{
    checks::{scope::TopicChecks, watch::SharedWatch},
    cluster::recorder::Recorder,
    faults::action::Action,
    journal::Fact,
    plan::{Fault, Plan},
    run::CHECK_INTERVAL,
};

/// The node on which a scenario's clients run.
pub(super) const CLIENTS: &str = "clients";

pub(super) type ProcessMain =
    Arc<dyn Fn(SimEnv) -> Pin<Box<dyn Future<Output = Result<(), String>> + Send>> + Send + Sync>;
type Check = Box<dyn FnMut() -> Result<(), String> + Send>;

/// The phase of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    #[default]
    Faults,
    /// The plan's faults are over. The workload may still inject its own.
    Calm,
    Healed,
    Restarted,
    /// The workload has returned.
    Ended,
}

/// A request that the run executes for the workload.
pub(super) enum Request {
    Act(Action),
    Inject(Fault),
    Start(usize, ProcessMain),
    Disk(usize, String, DiskFaults),
    Impair(usize),
    Slow(BTreeSet<usize>),
}

#[derive(Default)]
pub(super) struct State {
    pub(super) phase: Phase,
    /// The phase that the workload waits for.
    pub(super) wanted: Phase,
    pub(super) requests: VecDeque<Request>,
    /// The number of requests that were made. `done` counts those that were executed.
    made: u64,
    pub(super) done: u64,
    pub(super) checks: Vec<Check>,
    pub(super) violation: Option<String>,
    /// Each count, with the time when it was first raised.
    pub(super) counts: BTreeMap<&'static str, (u64, Duration)>,
}

struct Shared {
    env: SimEnv,
    plan: Plan,
    watch: SharedWatch,
    recorder: Recorder,
    state: Mutex<State>,
}

/// A scenario's handle to its run. Cloning is cheap.
///
/// Nodes have the numbers that the plan's faults use: first its brokers, then the [peers](Plan::peers), and
/// then the [processes](Plan::processes).
#[derive(Clone)]
pub struct Control(Arc<Shared>);

impl Control {
    pub(super) fn new(world: &World, plan: &Plan, watch: SharedWatch, recorder: Recorder) -> Control {
        let (env, plan) = (world.boot(CLIENTS), plan.clone());
        Control(Arc::new(Shared { env, plan, watch, recorder, state: Mutex::default() }))
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock()
    }

    /// The simulated world.
    pub fn world(&self) -> &World {
        self.0.env.world()
    }

    /// The environment of the scenario's clients. Its node never crashes, and its clock is right.
    pub fn env(&self) -> &SimEnv {
        &self.0.env
    }

    /// The plan.
    pub fn plan(&self) -> &Plan {
        &self.0.plan
    }

    /// The numbers of the plan's brokers.
    pub fn brokers(&self) -> Range<usize> {
        1..1 + self.plan().nodes
    }

    /// The numbers of the second cluster's brokers. Their ids in that cluster count from 1.
    pub fn peers(&self) -> Range<usize> {
        self.brokers().end..self.brokers().end + self.plan().peers()
    }

    /// The numbers of the subsystem's processes.
    pub fn processes(&self) -> Range<usize> {
        self.peers().end..1 + self.plan().hosts()
    }

    /// `bootstrap.servers` for some brokers or peers.
    pub fn bootstrap(&self, nodes: Range<usize>) -> String {
        nodes.map(|node| format!("{}:9092", self.plan().host(node))).collect::<Vec<_>>().join(",")
    }

    /// Whether the plan's faults are still being injected.
    pub fn has_faults(&self) -> bool {
        self.state().phase == Phase::Faults
    }

    /// Waits until the plan's faults are over. The workload may go on injecting its own.
    pub async fn calm(&self) {
        self.wait_for(|state| Phase::Calm <= state.phase).await;
    }

    /// Declares that the workload injects no more faults, and waits until all have ended and the cluster serves again.
    pub async fn heal(&self) {
        self.advance(Phase::Healed).await;
    }

    /// Cuts the power of all brokers and peers, and waits until the plan's brokers serve again. Processes
    /// keep running.
    pub async fn restart(&self) {
        self.advance(Phase::Restarted).await;
    }

    async fn advance(&self, phase: Phase) {
        self.state().wanted = phase;
        self.wait_for(|state| phase <= state.phase).await;
    }

    async fn wait_for(&self, is_reached: impl Fn(&State) -> bool) {
        while !self.with(&is_reached) {
            self.world().sleep(CHECK_INTERVAL).await;
        }
    }

    fn with<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(&self.state())
    }

    /// Queues a request, and returns its sequence number.
    fn request(&self, request: Request) -> u64 {
        let mut state = self.state();
        state.requests.push_back(request);
        state.made += 1;
        state.made
    }

    async fn carry_out(&self, request: Request) {
        let number = self.request(request);
        self.wait_for(|state| number <= state.done).await;
    }

    fn assert_unhealed(&self) {
        assert!(self.with(|state| state.wanted < Phase::Healed), "a scenario injects no fault after `heal`");
    }

    /// Runs `main` as a process, and restarts it after each crash or when it returns `Ok`. It replaces a
    /// running process.
    ///
    /// An error from `main` is a violation, unless a fault has hit the process. Its disk and network fail
    /// just before an aimed crash, so it must not panic on their errors.
    pub fn start<F>(&self, process: usize, main: impl Fn(SimEnv) -> F + Send + Sync + 'static)
    where
        F: Future<Output = Result<(), String>> + Send + 'static,
    {
        assert!(self.processes().contains(&process), "node {process} is not a process");
        let main: ProcessMain = Arc::new(move |env| Box::pin(main(env)));
        self.request(Request::Start(process, main));
    }

    /// Begins a fault now, as if it were in the plan. Panics after [`heal`](Self::heal).
    pub fn inject(&self, fault: Fault) {
        self.assert_unhealed();
        self.request(Request::Inject(fault));
    }

    /// Takes a node down until [`boot`](Self::boot). After [`heal`](Self::heal), which boots the plan's
    /// brokers, the node must be a process.
    pub async fn crash(&self, node: usize, how: Crash) {
        if !self.processes().contains(&node) {
            self.assert_unhealed();
        }
        self.carry_out(Request::Act(Action::Down(node, how))).await;
    }

    /// Ends one [`crash`](Self::crash). The node stays down while a fault of the plan holds it down too.
    pub async fn boot(&self, node: usize) {
        self.carry_out(Request::Act(Action::Up(node))).await;
    }

    /// Partitions the network between the two clusters, or ends one such partition.
    pub fn separate(&self, is_partitioned: bool) {
        for (broker, peer) in self.brokers().flat_map(|broker| self.peers().map(move |peer| (broker, peer))) {
            for (from, to) in [(broker, peer), (peer, broker)] {
                self.request(Request::Act(if is_partitioned {
                    Action::Block(from, to)
                } else {
                    Action::Unblock(from, to)
                }));
            }
        }
    }

    /// Sets the faults of one log directory of a broker, until its next crash, and clears the faults of its
    /// other directories.
    pub async fn set_faults_of_disk(&self, broker: usize, dir: &str, faults: DiskFaults) {
        self.assert_unhealed();
        self.carry_out(Request::Disk(broker, dir.to_owned(), faults)).await;
    }

    /// Counts a broker as one with a failing disk, until its next crash. No progress is required of it.
    pub async fn impair(&self, broker: usize) {
        self.carry_out(Request::Impair(broker)).await;
    }

    /// Counts exactly these brokers as slow. No progress is required of them.
    pub async fn set_slow(&self, brokers: BTreeSet<usize>) {
        self.carry_out(Request::Slow(brokers)).await;
    }

    /// Whether writes or syncs of a broker's disks may have failed since the time `since`.
    pub fn had_failed_writes(&self, broker: usize, since: Duration) -> bool {
        self.0.watch.lock().excuses.disks.had_failed_writes(broker, since)
    }

    /// Chooses the cluster's checks for a topic, in both clusters. Call it before the topic is created.
    pub fn check_topic(&self, topic: &str, checks: TopicChecks) {
        self.0.watch.lock().scope.set(topic, checks);
    }

    /// From now on, brokers may log ERROR lines that contain this text.
    pub fn excuse_error(&self, part: &'static str) {
        self.0.watch.lock().errors.expected.insert(part);
    }

    /// Runs a check whenever the invariants are checked. Its error is a violation.
    pub fn check_throughout(&self, check: impl FnMut() -> Result<(), String> + Send + 'static) {
        self.state().checks.push(Box::new(check));
    }

    /// Ends the run with a violation: an id such as `REG-1` or `STUCK`, a colon, and a sentence.
    pub fn fail(&self, violation: String) {
        let id = violation.split_once(": ").map_or("", |(id, _)| id);
        let has_id = id.starts_with(|sign: char| sign.is_ascii_uppercase())
            && id
                .chars()
                .all(|sign| sign.is_ascii_uppercase() || sign.is_ascii_digit() || " -".contains(sign));
        let violation = if has_id { violation } else { format!("SCENARIO: {violation}") };
        self.state().violation.get_or_insert(violation);
    }

    /// Adds to a count of things that have happened. Each count above 0 is also a coverage probe for the guided search.
    pub fn count(&self, what: &'static str, more: u64) {
        if 0 < more {
            let now = self.world().elapsed();
            self.state().counts.entry(what).or_insert((0, now)).0 += more;
        }
    }

    /// Describes a step of a host for the trace and for `explain`, as in "registers a schema". This does not
    /// change the run.
    pub fn note(&self, host: &str, words: fmt::Arguments<'_>) {
        self.world().remark(host, format_args!("note: {words}"));
        self.record(host, || Fact::Noted(words.to_string()));
    }

    /// Adds evidence for `explain` to the journal. `fact` is called only if the run has a journal, so it must not change the run.
    pub fn record(&self, host: &str, fact: impl FnOnce() -> Fact) {
        self.0.recorder.record(self.world().elapsed(), host, fact);
    }
}
