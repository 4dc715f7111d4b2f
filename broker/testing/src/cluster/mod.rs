//! The nodes of a test cluster: their processes, behind the proxy, in a temporary directory.

mod addresses;
mod compaction;
mod directory;
pub mod pipe;
mod process;
mod readiness;
mod settings;

use std::{
    collections::BTreeMap,
    io::{self, Write},
    path::Path,
    sync::Arc,
    time::Duration,
};

use futures_util::future::try_join_all;
use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
};
use ottla_client::{Client, ClientConfig};
use ottla_net::env::TokioEnv;
use parking_lot::Mutex;
use rustix::process::Signal;

pub(crate) use self::settings::NODES_MAX;
use self::{
    addresses::{Addresses, LISTENERS},
    directory::Directory,
    pipe::Command,
    process::{Exit, Process},
};
pub use self::{directory::run_janitor, settings::Options};
use crate::proxy::{Listener, Proxy};

/// How long a node may take to start, to stop or to respond. A busy machine needs seconds.
const TIMEOUT: Duration = Duration::from_secs(60);

/// What a node's process is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeState {
    Running,
    Paused,
    Down,
}

/// Why a cluster did not start.
#[derive(Debug)]
pub struct StartError {
    /// The cause, for the user.
    pub message: String,
    /// Whether a node has refused its settings.
    pub is_refusal: bool,
}

/// A handle of the cluster.
///
/// Use it only on the program's main thread: the kernel kills a node when the thread that started it ends.
#[derive(Clone)]
pub struct Cluster(Arc<Shared>);

struct Shared {
    env: TokioEnv,
    options: Options,
    proxy: Proxy,
    directory: Directory,
    addresses: BTreeMap<i32, Addresses>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    nodes: BTreeMap<i32, Node>,
    /// The cluster has served, so a node that fails no longer fails its start.
    has_started: bool,
    /// The nodes that have ended by themselves.
    failures: Vec<(i32, Exit)>,
}

#[derive(Default)]
struct Node {
    process: Option<Arc<Process>>,
    is_paused: bool,
    /// The process has joined the cluster, and reads its pipe.
    is_ready: bool,
    is_disk_full: bool,
}

impl Cluster {
    /// Creates the directory and takes the ports. No node runs yet.
    ///
    /// # Errors
    /// The machine refuses a directory, a port or a process.
    pub fn create(env: &TokioEnv, options: Options) -> Result<Cluster, String> {
        let proxy = Proxy::default();
        let addresses = (1..=options.nodes())
            .map(|node| {
                let port = options.port_of(node);
                match Addresses::take(&proxy, node, port) {
                    Ok(addresses) => Ok((node, addresses)),
                    Err(e) if port != 0 => {
                        Err(format!("cannot listen on 127.0.0.1:{port}: {e}. Choose another --port"))
                    }
                    Err(e) => Err(format!("cannot take a port on 127.0.0.1: {e}")),
                }
            })
            .collect::<Result<BTreeMap<_, _>, _>>()?;
        let directory = Directory::create(env.random_u64())?;
        let nodes = addresses.keys().map(|node| (*node, Node::default())).collect_tree();
        let state = Mutex::new(State { nodes, ..State::default() });
        Ok(Cluster(Arc::new(Shared { env: env.clone(), options, proxy, directory, addresses, state })))
    }

    /// Starts all nodes, and returns when each of them knows that all serve.
    ///
    /// # Errors
    /// A node ends, or the cluster does not form in time.
    pub async fn start_all(&self) -> Result<(), StartError> {
        let started = async {
            try_join_all(self.nodes().into_iter().map(|node| self.start(node))).await?;
            self.call_first_election().await;
            self.until_serving().await
        };
        let result = started.await;
        let mut state = self.0.state.lock();
        match (state.failures.drain(..).next(), result) {
            (Some((node, exit)), _) => {
                Err(StartError { message: exit.describe(node), is_refusal: exit.is_refusal() })
            }
            (None, Err(message)) => Err(StartError { message, is_refusal: false }),
            (None, Ok(())) => Ok(()),
        }?;
        state.has_started = true;
        Ok(())
    }

    /// The value for a client's `bootstrap.servers`.
    pub fn bootstrap(&self) -> String {
        self.advertised(&self.nodes(), Listener::Clients)
    }

    /// The temporary directory, with a subdirectory and a log for each node.
    pub fn directory(&self) -> &Path {
        self.0.directory.path()
    }

    /// A new client for a service beside the cluster. Faults on requests do not apply to it.
    pub fn service_client(&self) -> Client<TokioEnv> {
        self.client(&self.nodes())
    }

    /// Kills the nodes and removes the directory. Returns a message for each thing that has gone wrong since the start.
    pub fn end(&self) -> Vec<String> {
        let mut state = self.0.state.lock();
        let processes: Vec<_> = state.nodes.values_mut().filter_map(|node| node.process.take()).collect();
        processes.iter().for_each(|process| process.end_with(Signal::KILL));
        for process in &processes {
            process.reap();
        }
        let failures = state.failures.drain(..).map(|(node, _)| format!("node {node} had ended by itself"));
        failures.chain(self.0.directory.remove().err()).collect()
    }

    pub(crate) fn proxy(&self) -> &Proxy {
        &self.0.proxy
    }

    pub(crate) fn nodes(&self) -> Vec<i32> {
        self.0.addresses.keys().copied().collect()
    }

    /// A node that does not exist counts as down.
    pub(crate) fn state(&self, node: i32) -> NodeState {
        match self.0.state.lock().nodes.get(&node) {
            Some(Node { process: Some(_), is_paused: false, .. }) => NodeState::Running,
            Some(Node { process: Some(_), is_paused: true, .. }) => NodeState::Paused,
            Some(Node { process: None, .. }) | None => NodeState::Down,
        }
    }

    /// A new client that bootstraps from the listeners that these nodes have for each other.
    pub(crate) fn client(&self, nodes: &[i32]) -> Client<TokioEnv> {
        let mut config = ClientConfig::new(&self.advertised(nodes, Listener::Nodes));
        config.client_id = "ottla-test".to_owned();
        Client::new(self.0.env.clone(), config)
    }

    /// Returns once the process listens, also without a quorum.
    pub(crate) async fn start(&self, node: i32) -> Result<(), String> {
        let (process, is_disk_full) = self.spawn(node)?;
        // A node reads its pipe once it serves, so the first response says that it does.
        let ready = process.request(Command::FillDisk { is_full: is_disk_full });
        let cluster = self.clone();
        let own = process.clone();
        self.0.env.spawn("node", async move {
            let serve = async {
                if ready.await.is_ok() {
                    cluster.route(node, &LISTENERS);
                    cluster.change(node, |node| node.is_ready = true);
                }
                std::future::pending().await
            };
            let exit = until(serve, own.run()).await.expect("only the process ends");
            cluster.ended(node, exit);
        });

        // The controller's listener is the last that a node binds.
        let address = self.0.addresses[&node].own(Listener::Controller);
        let listening = async {
            while tokio::net::TcpStream::connect(address).await.is_err() {
                self.0.env.sleep(Duration::from_millis(1)).await;
            }
        };
        self.within(node, "start", until(process.ended(), listening))
            .await?
            .filter(|()| !process.has_ended())
            .ok_or_else(|| format!("node {node} ended while it started"))?;
        // Clients must not write before the node knows that its disk is full.
        self.route(node, if is_disk_full { &[Listener::Nodes, Listener::Controller] } else { &LISTENERS });
        Ok(())
    }

    /// Returns once the process is gone.
    pub(crate) async fn kill(&self, node: i32) -> Result<(), String> {
        let process = self.process(node)?;
        process.end_with(Signal::KILL);
        self.within(node, "end", process.ended()).await
    }

    /// Shuts a node down cleanly, and returns once the process is gone.
    pub(crate) async fn stop(&self, node: i32) -> Result<(), String> {
        let process = self.process(node)?;
        process.end_with(Signal::TERM);
        self.resume(node).await?;
        self.within(node, "stop", process.ended()).await
    }

    /// Returns once all threads of the process have stopped.
    pub(crate) async fn pause(&self, node: i32) -> Result<(), String> {
        let process = self.process(node)?;
        process.signal(Signal::STOP);
        self.change(node, |node| node.is_paused = true);
        let stopped = async {
            while self.state(node) == NodeState::Paused && process.is_running() {
                self.0.env.sleep(Duration::from_millis(1)).await;
            }
        };
        self.within(node, "pause", stopped).await
    }

    pub(crate) async fn resume(&self, node: i32) -> Result<(), String> {
        self.process(node)?.signal(Signal::CONT);
        self.change(node, |node| node.is_paused = false);
        Ok(())
    }

    /// A full disk outlasts a restart. A node that cannot respond now learns of the change as soon as it serves.
    pub(crate) async fn fill_disk(&self, node: i32, is_full: bool) -> Result<(), String> {
        self.check(node)?;
        let (process, can_respond) = self.change(node, |node| {
            node.is_disk_full = is_full;
            (node.process.clone(), node.is_ready && !node.is_paused)
        });
        let response = process.map(|process| process.request(Command::FillDisk { is_full }));
        if let Some(response) = response.filter(|_| can_respond) {
            // If the process ends instead, the next one is told at its start.
            let _ = self.within(node, "respond", response).await?;
        }
        Ok(())
    }

    fn check(&self, node: i32) -> Result<(), String> {
        match self.0.options.nodes() {
            count if (1..=count).contains(&node) => Ok(()),
            1 => Err(format!("there is no node {node}: the cluster has only node 1")),
            count => Err(format!("there is no node {node}: the cluster has nodes 1 to {count}")),
        }
    }

    fn change<T>(&self, node: i32, change: impl FnOnce(&mut Node) -> T) -> T {
        change(self.0.state.lock().nodes.get_mut(&node).expect("the node id was checked"))
    }

    fn process(&self, node: i32) -> Result<Arc<Process>, String> {
        self.check(node)?;
        self.change(node, |node| node.process.clone()).ok_or_else(|| format!("node {node} is down"))
    }

    /// Returns the new process, and whether its disk is full.
    fn spawn(&self, node: i32) -> Result<(Arc<Process>, bool), String> {
        self.check(node)?;
        if self.state(node) != NodeState::Down {
            return Err(format!("node {node} is not down"));
        }
        let Shared { options, directory, addresses, .. } = &*self.0;
        let settings = options.of_node(node, addresses, &directory.log_dir(node));
        let peers = addresses.values().flat_map(|peer| {
            [Listener::Nodes, Listener::Controller].map(|listener| peer.advertised(listener))
        });
        addresses[&node].prepare_start();
        let process = Process::spawn(&settings, peers, directory, node)
            .map(Arc::new)
            .map_err(|e| format!("cannot start node {node}: {e}"))?;

        Ok(self.change(node, |node| {
            node.process = Some(process.clone());
            (process, node.is_disk_full)
        }))
    }

    /// Notes that a node's process is gone, and reports it if nobody had asked for that.
    fn ended(&self, node: i32, exit: Exit) {
        LISTENERS.into_iter().for_each(|listener| self.0.proxy.route(node, listener, None));
        self.change(node, |node| *node = Node { is_disk_full: node.is_disk_full, ..Node::default() });
        if exit.is_expected {
            return;
        }
        let mut state = self.0.state.lock();
        if state.has_started {
            report(&exit.describe(node));
        }
        state.failures.push((node, exit));
    }

    fn route(&self, node: i32, listeners: &[Listener]) {
        for listener in listeners {
            self.0.proxy.route(node, *listener, Some(self.0.addresses[&node].own(*listener)));
        }
    }

    /// The proxy's addresses for a listener of these nodes, separated by commas.
    fn advertised(&self, nodes: &[i32], listener: Listener) -> String {
        let known = nodes.iter().filter_map(|node| self.0.addresses.get(node));
        known.map(|addresses| addresses.advertised(listener).to_string()).collect::<Vec<_>>().join(",")
    }

    async fn within<T>(&self, node: i32, verb: &str, work: impl Future<Output = T>) -> Result<T, String> {
        let late = || format!("node {node} did not {verb} within {} s", TIMEOUT.as_secs());
        until(self.0.env.sleep(TIMEOUT), work).await.ok_or_else(late)
    }
}

/// Writes to standard error, whose reader may be gone.
fn report(message: &str) {
    let _ = writeln!(io::stderr(), "ottla test: {message}");
}
