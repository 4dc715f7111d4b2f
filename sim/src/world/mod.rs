//! The simulated world: nodes that boot, crash, lose power, pause and restart, and the faults of their disks
//! and links.

mod leap;
pub(crate) mod links;
pub mod observer;
pub(crate) mod speaker;
pub(crate) mod timers;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    future::Future,
    io,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock,
        atomic::{AtomicBool, AtomicI64, Ordering},
    },
    thread,
    time::Duration,
};

use madsim::{
    runtime::{Handle, NodeHandle, Runtime},
    time::TimeHandle,
};
use ottla_base::{collect::CollectTree, env::decision::Decision};

use self::{
    links::{LinkFaults, NetState},
    observer::{Observer, Step},
    speaker::with_process,
    timers::{Timers, run_timers},
};
use crate::{
    bucket::Bucket,
    cache::Task,
    cores::Cores,
    draw::{Draws, Stream},
    image::{DiskFaults, DiskState, is_of},
    trace::{Lines, Trace},
};

pub use crate::crash::{Counts, Crash};

/// One incarnation of a node, from its boot to its crash.
#[derive(Debug)]
pub(crate) struct Life {
    pub(crate) node: Arc<str>,
    pub(crate) incarnation: u64,
    /// The number of power losses of its machine before it booted.
    pub(crate) kernel: u64,
    pub(crate) boot_ns: u64,
    pub(crate) machine: Arc<Machine>,
    pub(crate) cores: Cores,
    ended: AtomicBool,
}

/// A node's clock and random stream, which all its incarnations share.
#[derive(Debug)]
pub(crate) struct Machine {
    /// The clock's drift in parts per million. It is positive if the clock runs fast.
    pub(crate) drift_ppm: i64,
    wall_offset_ms: AtomicI64,
    pub(crate) random: Mutex<Stream>,
}

impl Life {
    /// Fails once the incarnation has ended, so that its operations have no further effect.
    pub(crate) fn check(&self) -> io::Result<()> {
        if self.ended.load(Ordering::Relaxed) { Err(io::Error::other("the node is down")) } else { Ok(()) }
    }
}

pub(crate) struct NodeState {
    incarnation: u64,
    kernel: u64,
    /// Whether the machine runs, with or without its process.
    pub(crate) has_power: bool,
    /// The current incarnation, while the node is up.
    pub(crate) life: Option<Arc<Life>>,
    handle: Option<NodeHandle>,
    machine: Arc<Machine>,
}

pub(crate) struct State {
    pub(crate) nodes: BTreeMap<String, NodeState>,
    pub(crate) disks: BTreeMap<String, DiskState>,
    /// The object stores, by URL.
    pub(crate) buckets: BTreeMap<String, Bucket>,
    pub(crate) net: NetState,
    pub(crate) trace: Trace,
    pub(crate) counts: Counts,
    pub(crate) draws: Draws,
    /// The random stream of each race point.
    pub(crate) races: BTreeMap<&'static str, Stream>,
    /// The random stream that decides which reads miss the page cache, if cold reads are enabled.
    pub(crate) cold_reads: Option<Stream>,
    /// The maximum size of a file. `descriptors` is the number of files for which a process can reserve
    /// descriptors.
    pub(crate) file_max_bytes: u64,
    pub(crate) descriptors: usize,
    /// The number of cores of each process that boots.
    cores: usize,
    /// How often crash images have been generated.
    pub(crate) images: u64,
    /// The trap, with the number of the first trace event after which it is called.
    trap: Option<(u64, Trap)>,
}

/// A callback that runs after a trace event. It receives the name of the event's node, and returns whether it
/// is done.
type Trap = Box<dyn FnMut(&World, &str) -> bool + Send>;

/// A running world. Cloning is cheap.
///
/// Methods that read or damage files take a node's name, or that of one of its disks, such as `b1:data`.
#[derive(Clone)]
pub struct World(Arc<Inner>);

struct Inner {
    state: Mutex<State>,
    timers: Timers,
    handle: Handle,
    time: TimeHandle,
    /// Whether the lines of the trace are retained, and not only hashed.
    retains_trace: bool,
    observer: OnceLock<Arc<dyn Observer>>,
}

/// The madsim node whose task wakes the tasks with expired timers.
const TIMEKEEPER: &str = "timekeeper";
/// The initial wall-clock time, 2026-01-01, to which each node adds its own offset.
const EPOCH_MS: i64 = 1_767_225_600_000;

/// Runs `main` on a new thread, in a new world whose randomness comes from `seed`. Retains the last `keep`
/// lines of the trace.
///
/// # Panics
/// `main` panics, or a reference to the world outlives the run, which would leak the run's memory.
pub fn run<T, F>(seed: u64, keep: usize, main: impl FnOnce(World) -> F + Send + 'static) -> T
where
    F: Future<Output = T> + 'static,
    T: Send + 'static,
{
    run_traced(seed, Lines::last(keep), main)
}

/// Runs as [`run`] does, and writes the trace to `lines`.
///
/// # Panics
/// As [`run`].
pub fn run_traced<T, F>(seed: u64, lines: Lines, main: impl FnOnce(World) -> F + Send + 'static) -> T
where
    F: Future<Output = T> + 'static,
    T: Send + 'static,
{
    let body = move || {
        // The runtime seeds the hash keys of this thread, so it comes first.
        let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
        let (result, left) = seeded_tokio(seed, || {
            let handle = runtime.handle().clone();
            runtime.block_on(async move {
                let world = World::new(seed, lines, handle);
                let result = main(world.clone()).await;
                world.shut_down().await;
                (result, Arc::downgrade(&world.0))
            })
        });
        drop(runtime);
        assert_eq!(left.strong_count(), 0, "a reference to the world outlives its run");
        result
    };
    let thread = thread::Builder::new()
        .name(format!("seed-{seed}"))
        .stack_size(8 << 20)
        .spawn(body)
        .expect("a thread");
    match thread.join() {
        Ok(result) => result,
        Err(panic) => std::panic::resume_unwind(panic),
    }
}

/// Runs `f` inside a tokio runtime with a seeded random generator, because tokio's channels use that
/// generator.
fn seeded_tokio<T>(seed: u64, f: impl FnOnce() -> T) -> T {
    let seed = tokio::runtime::RngSeed::from_bytes(&seed.to_le_bytes());
    let runtime = tokio::runtime::Builder::new_current_thread().rng_seed(seed).build().expect("a runtime");
    let handle = runtime.handle().clone();
    let result = runtime.block_on(tokio::task::unconstrained(async move { f() }));
    assert_eq!(handle.metrics().num_alive_tasks(), 0, "tokio::spawn was used under simulation");
    result
}

impl World {
    fn new(seed: u64, lines: Lines, handle: Handle) -> World {
        let retains_trace = 0 < lines.most;
        let draws = Draws::new(seed);
        let state = State {
            nodes: BTreeMap::new(),
            disks: BTreeMap::new(),
            buckets: BTreeMap::new(),
            net: NetState::new(draws),
            trace: Trace::keeping(lines),
            counts: Counts::default(),
            draws,
            races: BTreeMap::new(),
            cold_reads: None,
            file_max_bytes: u64::MAX,
            descriptors: usize::MAX,
            cores: 1,
            images: 0,
            trap: None,
        };
        let time = TimeHandle::current();
        let (state, timers) = (Mutex::new(state), Timers::new(&time));
        let world =
            World(Arc::new(Inner { state, timers, handle, time, retains_trace, observer: OnceLock::new() }));
        let keeper = world.0.handle.create_node().name(TIMEKEEPER).build();
        drop(keeper.spawn(run_timers(world.clone())));
        world
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().expect("a run ends with its first panic")
    }

    /// Whether the state is unlocked, which means that no caller on this thread's stack holds it.
    pub(crate) fn is_free(&self) -> bool {
        self.0.state.try_lock().is_ok()
    }

    pub(crate) fn timers(&self) -> &Timers {
        &self.0.timers
    }

    /// Simulated time since the beginning.
    pub fn elapsed(&self) -> Duration {
        self.0.time.elapsed()
    }

    pub(crate) fn now_ns(&self) -> u64 {
        self.0.time.elapsed().as_nanos() as u64
    }

    /// Returns a node's wall-clock time, including its drift and any injected jumps.
    pub(crate) fn wall_ms(&self, machine: &Machine) -> i64 {
        let elapsed_ms = (self.now_ns() / 1_000_000) as i64;
        EPOCH_MS
            + elapsed_ms
            + elapsed_ms * machine.drift_ppm / 1_000_000
            + machine.wall_offset_ms.load(Ordering::Relaxed)
    }

    /// The time that a correct wall clock shows, in milliseconds since 1970.
    pub fn true_wall_ms(&self) -> i64 {
        EPOCH_MS + (self.now_ns() / 1_000_000) as i64
    }

    /// Lets `observer` see every step from now on. Set it before the first connection is made.
    ///
    /// # Panics
    /// The world has an observer already.
    pub fn set_observer(&self, observer: Arc<dyn Observer>) {
        assert!(self.0.observer.set(observer).is_ok(), "a world has one observer");
    }

    pub(crate) fn observer(&self) -> Option<&dyn Observer> {
        self.0.observer.get().map(Arc::as_ref)
    }

    /// Reports a step. The caller holds no lock of the world.
    pub(crate) fn observe(&self, node: &str, step: Step<'_>) {
        if let Some(observer) = self.observer() {
            observer.step(self, node, step);
        }
    }

    /// Waits until `time` of simulated time has passed.
    pub async fn sleep(&self, time: Duration) {
        madsim::time::sleep(time).await;
    }

    /// Returns the random stream named `domain`, for the code that runs a plan.
    pub fn draws(&self, domain: &'static str) -> Stream {
        self.state().draws.stream(domain, 0)
    }

    /// Adds an event to the trace.
    pub fn trace(&self, node: &str, event: fmt::Arguments<'_>) {
        let (now, mut state) = (self.now_ns(), self.state());
        state.trace.add(now, node, event);
        self.run_trap(state, node);
    }

    /// Adds a frequent event to the trace. Its `numbers` identify it in the hash, and `words` is called only
    /// if the trace is retained.
    pub(crate) fn trace_numbers(&self, node: &str, numbers: &[u64], words: impl FnOnce() -> String) {
        let words = if self.0.retains_trace { words() } else { String::new() };
        let (now, mut state) = (self.now_ns(), self.state());
        state.trace.add_numbers(now, node, numbers, &words);
        self.run_trap(state, node);
    }

    fn run_trap(&self, mut state: MutexGuard<'_, State>, node: &str) {
        let events = state.trace.events();
        if let Some((number, mut trap)) = state.trap.take_if(|(number, _)| *number <= events) {
            drop(state);
            if !trap(self, node) {
                self.state().trap = Some((number, trap));
            }
        }
    }

    /// Adds an annotation to the trace, if the trace is retained. An annotation is not an event, so it does
    /// not affect the hash.
    pub fn remark(&self, node: &str, remark: fmt::Arguments<'_>) {
        if self.0.retains_trace {
            let now = self.now_ns();
            self.state().trace.remark(now, node, remark);
        }
    }

    /// Adds a decision to the trace as an annotation, and reports it to the observer. Does nothing unless the
    /// trace is retained.
    pub(crate) fn decided(&self, node: &str, decision: &Decision<'_>) {
        if self.0.retains_trace {
            self.remark(node, format_args!("{}: {}", decision.subject, decision.words));
            self.observe(node, Step::Decision(decision));
        }
    }

    /// Appends `words` to the last trace line that contains `event`.
    pub(crate) fn amend(&self, event: &str, words: fmt::Arguments<'_>) {
        if self.0.retains_trace {
            self.state().trace.lines.amend(event, words);
        }
    }

    /// Calls `trap` right after the event with this number or a later one, before that event's node
    /// continues. The trap gets the node's name, and is called at each further event until it returns `true`.
    /// A world has one trap at a time.
    pub fn at_event(&self, number: u64, trap: impl FnMut(&World, &str) -> bool + Send + 'static) {
        self.state().trap = Some((number, Box::new(trap)));
    }

    /// Makes all further disk and network operations of a node fail without effect. Peers are not notified.
    /// Call [`World::crash`] to take the node down.
    pub fn freeze(&self, name: &str) {
        let (now, mut state) = (self.now_ns(), self.state());
        if let Some(life) = state.nodes.get(name).and_then(|node| node.life.as_ref()) {
            life.ended.store(true, Ordering::Relaxed);
        }
        for (_, disk) in state.disks.iter_mut().filter(|(path, _)| is_of(path, name)) {
            disk.freeze(now);
        }
    }

    /// Returns the counts so far.
    pub fn counts(&self) -> Counts {
        self.state().counts
    }

    /// The trace's hash and number of events so far.
    pub fn trace_hash(&self) -> (u64, u64) {
        let state = self.state();
        (state.trace.hash(), state.trace.events())
    }

    /// The retained lines of the trace.
    pub fn trace_lines(&self) -> Vec<String> {
        self.state().trace.lines.to_vec()
    }

    /// Begins the next incarnation of a node.
    pub(crate) fn begin_life(&self, name: &str) -> Arc<Life> {
        let handle = self.0.handle.create_node().name(name).build();
        let now = self.now_ns();
        let mut state = self.state();
        let draws = state.draws;
        let cores = Cores::new(state.cores);
        let entity = crate::trace::fnv(name.as_bytes());
        let node = state.nodes.entry(name.to_owned()).or_insert_with(|| NodeState {
            incarnation: 0,
            kernel: 0,
            has_power: true,
            life: None,
            handle: None,
            machine: Arc::new(Machine {
                drift_ppm: (draws.bits("drift", entity, 0) % 401) as i64 - 200,
                wall_offset_ms: AtomicI64::new((draws.bits("offset", entity, 0) % 2001) as i64 - 1000),
                random: Mutex::new(draws.long_stream("node", entity)),
            }),
        });
        assert!(node.life.is_none(), "{name} is up");
        node.incarnation += 1;
        (node.handle, node.has_power) = (Some(handle), true);
        let incarnation = node.incarnation;
        let life = Arc::new(Life {
            node: name.into(),
            incarnation,
            kernel: node.kernel,
            boot_ns: now,
            machine: node.machine.clone(),
            cores,
            ended: AtomicBool::new(false),
        });
        node.life = Some(life.clone());
        state.trace.add(now, name, format_args!("boot incarnation={incarnation}"));
        drop(state);
        self.observe(name, Step::Boot);
        life
    }

    /// Starts a task on a node that is up.
    ///
    /// # Panics
    /// The node is down.
    pub fn spawn<F>(&self, name: &str, task: F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let life = self.state().nodes[name].life.clone().expect("the node is up");
        self.spawn_of(&life, Box::pin(task));
    }

    /// Spawns a task on the node of `life`, regardless of the caller's node, so that the task ends with that
    /// process.
    pub(crate) fn spawn_of(&self, life: &Arc<Life>, task: Task) {
        let handle = {
            let state = self.state();
            let own = state.nodes.get(&*life.node);
            own.filter(|n| n.life.as_ref().is_some_and(|l| Arc::ptr_eq(l, life)))
                .and_then(|n| n.handle.clone())
        };
        let is_observed = self.0.retains_trace || self.observer().is_some();
        let task = if is_observed { with_process(self.clone(), life.clone(), task) } else { task };
        match handle {
            Some(handle) => drop(handle.spawn(task)),
            None => drop(madsim::task::spawn(task)),
        }
    }

    /// Whether a node is up.
    pub fn is_up(&self, name: &str) -> bool {
        self.state().nodes.get(name).is_some_and(|n| n.life.is_some())
    }

    /// Takes a node down. Its tasks have no effect from this moment on.
    pub async fn crash(&self, name: &str, how: Crash) {
        let (now, mut losses) = (self.now_ns(), Vec::new());
        let handle = {
            let mut state = self.state();
            let state = &mut *state;
            let node = state.nodes.get_mut(name).expect("the node was booted");
            if let Some(life) = node.life.take() {
                life.ended.store(true, Ordering::Relaxed);
            }
            node.incarnation += 1;
            match how {
                Crash::Process => state.counts.process_crashes += 1,
                Crash::Power => {
                    node.kernel += 1;
                    node.has_power = false;
                    state.counts.power_losses += 1;
                }
            }
            state.trace.add(now, name, format_args!("crash {how:?}"));
            for (path, disk) in state.disks.iter_mut().filter(|(path, _)| is_of(path, name)) {
                let before = self.0.retains_trace.then(|| disk.clone());
                disk.crash(how, now, &mut state.counts);
                for loss in before.iter().flat_map(|before| crate::written::losses(before, disk)) {
                    state.trace.remark(now, name, format_args!("{loss}"));
                    losses.push(loss);
                }
                state.trace.add(now, name, format_args!("disk {path} {}", disk.digest()));
            }
            state.net.crash(name, how, now);
            state.nodes.get_mut(name).and_then(|n| n.handle.take())
        };
        self.observe(name, Step::Crash(how));
        for loss in &losses {
            self.observe(name, Step::Loss { path: &loss.path, from: loss.from });
        }
        if let Some(handle) = handle {
            // A paused node cannot be killed: its tasks would be dropped under the executor's lock.
            self.0.handle.resume(handle.id());
            self.0.handle.kill(handle.id());
        }
        self.sleep(Duration::from_millis(1)).await;
    }

    /// Replaces all disks of a node by empty ones.
    ///
    /// # Panics
    /// The node is up.
    pub fn lose_disks(&self, name: &str) {
        assert!(!self.is_up(name), "{name} must be down before it loses its disks");
        let now = self.now_ns();
        let mut state = self.state();
        state.disks.retain(|path, _| !is_of(path, name));
        state.counts.disk_losses += 1;
        state.trace.add(now, name, format_args!("its disks are lost"));
    }

    /// Suspends a node's tasks for `time`, while the other nodes keep running.
    pub async fn pause(&self, name: &str, time: Duration) {
        self.trace(name, format_args!("pause {time:?}"));
        self.hold(name);
        self.sleep(time).await;
        self.release(name);
    }

    /// Suspends a node's tasks until it is released, or crashes.
    pub fn hold(&self, name: &str) {
        let id = {
            let mut state = self.state();
            state.counts.pauses += 1;
            state.nodes.get(name).and_then(|n| n.handle.as_ref()).map(NodeHandle::id)
        };
        if let Some(id) = id {
            self.0.handle.pause(id);
        }
    }

    /// Resumes a node's tasks.
    pub fn release(&self, name: &str) {
        let id = self.state().nodes.get(name).and_then(|n| n.handle.as_ref()).map(NodeHandle::id);
        if let Some(id) = id {
            self.0.handle.resume(id);
        }
    }

    /// Sets a node's wall clock forward or back.
    pub fn jump_clock(&self, name: &str, by_ms: i64) {
        {
            let mut state = self.state();
            state.counts.clock_jumps += 1;
            let node = state.nodes.get(name).expect("the node was booted");
            node.machine.wall_offset_ms.fetch_add(by_ms, Ordering::Relaxed);
        }
        self.trace(name, format_args!("clock jumps by {by_ms} ms"));
    }

    /// Sets how a node's disks fail from now on.
    pub fn set_disk_faults(&self, name: &str, faults: DiskFaults) {
        let mut state = self.state();
        for (_, disk) in state.disks.iter_mut().filter(|(path, _)| is_of(path, name)) {
            disk.faults = faults;
        }
    }

    /// Sets how one of a node's disks fails from now on. Does nothing if the node has never opened `dir`.
    pub fn set_faults_of_disk(&self, name: &str, dir: &str, faults: DiskFaults) {
        if let Some(disk) = self.state().disks.get_mut(&format!("{name}:{dir}")) {
            disk.faults = faults;
        }
    }

    /// Makes loads into the page cache take time from now on. Some cache lookups then miss even for recently
    /// used data.
    pub fn enable_cold_reads(&self) {
        let mut state = self.state();
        state.cold_reads = Some(state.draws.long_stream("cold reads", 0));
    }

    /// Sets the number of cores, at least one, of each process that boots from now on.
    pub fn set_cores(&self, cores: usize) {
        self.state().cores = cores.max(1);
    }

    /// Returns the longest time for which a disk has been blocking one of a node's cores, or zero if none is blocked.
    pub fn blocked_for(&self, name: &str) -> Duration {
        let life = self.state().nodes.get(name).and_then(|node| node.life.clone());
        life.map_or(Duration::ZERO, |life| life.cores.longest_hold(self.now_ns()))
    }

    /// From now on no file may grow beyond this size, as with `ulimit -f`.
    pub fn limit_file_size(&self, bytes: u64) {
        self.state().file_max_bytes = bytes;
    }

    /// Limits the number of files for which a process can reserve descriptors from now on. Opening more still
    /// succeeds.
    pub fn limit_descriptors(&self, files: usize) {
        self.state().descriptors = files;
    }

    /// Corrupts a byte of a file, in the cache and on the device. Returns whether that byte exists.
    pub fn corrupt(&self, name: &str, path: &str, at: u64) -> bool {
        self.disks_of(name, |disk| disk.corrupt(path, at))
    }

    /// Overwrites a range of a file with zeros, in the cache and on the device. Returns whether the file
    /// exists.
    pub fn zero(&self, name: &str, path: &str, at: u64, len: usize) -> bool {
        self.disks_of(name, |disk| disk.zero(path, at as usize, len))
    }

    /// Makes the sector that holds byte `at` of a file unreadable until it is rewritten. Returns whether that
    /// byte exists.
    pub fn break_sector(&self, name: &str, path: &str, at: u64) -> bool {
        self.disks_of(name, |disk| disk.break_sector(path, at))
    }

    /// Whether the sector that holds byte `at` of a file is unreadable.
    pub fn is_broken(&self, name: &str, path: &str, at: u64) -> bool {
        self.disks_of(name, |disk| disk.is_broken(path, at))
    }

    fn disks_of(&self, name: &str, any: impl FnMut(&mut DiskState) -> bool) -> bool {
        let mut state = self.state();
        let own = state.disks.iter_mut().filter(|(disk, _)| is_of(disk, name));
        own.map(|(_, disk)| disk).any(any)
    }

    /// Returns the byte at position `at` of a file's cached image.
    pub fn byte_of(&self, name: &str, path: &str, at: u64) -> Option<u8> {
        let state = self.state();
        let mut disks = state.disks.iter().filter(|(disk, _)| is_of(disk, name));
        disks.find_map(|(_, disk)| disk.byte(path, at))
    }

    /// How many milliseconds a node's wall clock is ahead of the correct time.
    pub fn clock_error_ms(&self, name: &str) -> i64 {
        let state = self.state();
        let elapsed_ms = (self.now_ns() / 1_000_000) as i64;
        state.nodes.get(name).map_or(0, |node| self.wall_ms(&node.machine) - EPOCH_MS - elapsed_ms)
    }

    /// Truncates a file to zero bytes, in the cache and on the device, while its node is down. Returns
    /// whether the file exists.
    pub fn empty_file(&self, name: &str, path: &str) -> bool {
        let now = self.now_ns();
        let mut state = self.state();
        let mut disks = state.disks.iter_mut().filter(|(disk, _)| is_of(disk, name));
        let found = disks.any(|(_, disk)| disk.empty(path));
        state.trace.add(now, name, format_args!("{path} is emptied: {found}"));
        found
    }

    /// Removes a directory from a node's disks, as an operator might by mistake. Returns whether it existed.
    pub fn lose_dir(&self, name: &str, path: &str) -> bool {
        let now = self.now_ns();
        let mut state = self.state();
        let mut disks = state.disks.iter_mut().filter(|(disk, _)| is_of(disk, name));
        let found = disks.any(|(_, disk)| disk.lose_dir(path));
        state.trace.add(now, name, format_args!("{path} is removed: {found}"));
        found
    }

    /// Returns the cached contents of a file on a node's disks, or `None` if there is no such file.
    pub fn read_file(&self, name: &str, path: &str) -> Option<Vec<u8>> {
        let state = self.state();
        let mut disks = state.disks.iter().filter(|(disk, _)| is_of(disk, name));
        disks.find_map(|(_, disk)| disk.read(path))
    }

    /// The space used on a node's disks, including unlinked files that have not been freed yet.
    pub fn used_bytes(&self, name: &str) -> u64 {
        let state = self.state();
        state.disks.iter().filter(|(disk, _)| is_of(disk, name)).map(|(_, disk)| disk.used_bytes()).sum()
    }

    /// The files of a node's disks with their sizes.
    pub fn files(&self, name: &str) -> Vec<(String, u64)> {
        let state = self.state();
        state.disks.iter().filter(|(disk, _)| is_of(disk, name)).flat_map(|(_, disk)| disk.files()).collect()
    }

    /// Sets the latency and the losses of all links.
    pub fn set_link_faults(&self, faults: LinkFaults) {
        self.state().net.faults = faults;
    }

    /// Blocks or unblocks the traffic from `from` to `to`.
    pub fn block(&self, from: &str, to: &str, blocked: bool) {
        let now = self.now_ns();
        {
            let mut state = self.state();
            if blocked {
                state.counts.network_faults += 1;
            }
            state.net.block(from, to, blocked, now);
        }
        self.trace(from, format_args!("link to {to} {}", if blocked { "blocked" } else { "healed" }));
    }

    /// Sets the space that other programs use on one of a node's disks.
    #[doc(hidden)]
    pub fn take_space(&self, name: &str, dir: &str, bytes: u64) {
        if let Some(disk) = self.state().disks.get_mut(&format!("{name}:{dir}")) {
            disk.foreign_bytes = bytes;
        }
    }

    /// Sets the probability, per million, that a segment from `from` to `to` is lost and retransmitted.
    #[doc(hidden)]
    pub fn set_loss(&self, from: &str, to: &str, loss: u64) {
        self.state().net.set_loss(from, to, loss);
        self.trace(from, format_args!("link to {to} loses {loss} in a million"));
    }

    /// Resets every connection of a node.
    pub fn reset_connections(&self, name: &str) {
        let now = self.now_ns();
        let reset = {
            let mut state = self.state();
            let reset = state.net.reset(name, now);
            state.counts.network_faults += reset;
            reset
        };
        self.trace(name, format_args!("{reset} connections reset"));
    }

    /// The names of all nodes that were ever up.
    pub fn nodes(&self) -> BTreeSet<String> {
        self.state().nodes.keys().cloned().collect_tree()
    }

    /// Ends every node, so that their tasks are freed with the run.
    async fn shut_down(&self) {
        for name in self.nodes() {
            if self.is_up(&name) {
                self.crash(&name, Crash::Process).await;
            }
        }
        self.0.handle.kill(TIMEKEEPER);
        self.0.timers.clear();
        self.sleep(Duration::from_millis(1)).await;
        let mut state = self.state();
        state.net.clear();
        state.disks.clear();
    }
}
