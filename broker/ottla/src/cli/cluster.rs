//! `ottla cluster`: a local cluster of several processes.

use std::{
    collections::BTreeMap,
    fs::{File, TryLockError},
    io::{ErrorKind, Write as _, stdin, stdout},
    net::TcpListener,
    os::fd::AsFd,
    path::{Path, PathBuf},
    pin::pin,
    process::{Child, Command, Stdio},
    time::Duration,
};

use clap::{Args, Subcommand};
use ottla_admin::{shape::Shape, status::Status};
use ottla_client::Client;
use ottla_core::env::{Env, until};
use ottla_net::env::TokioEnv;
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    process::getpgrp,
    termios::tcgetpgrp,
};
use serde_json::json;

use super::{
    CLUSTER_DIR, Connect, Failure, Output, console, private_file, profiles, registry, secure,
    status::{self, StatusArguments},
    terminal::{interruption, note, print_result},
};

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(super) struct ClusterArguments {
    #[command(subcommand)]
    command: Option<ClusterCommand>,
    #[command(flatten)]
    local: Local,
}

#[derive(Subcommand)]
enum ClusterCommand {
    /// Shows the brokers, their leader and replica counts, and any problems.
    Status(StatusArguments),
    /// Shows the brokers' configuration in force, with the origin of each value.
    Config {
        #[command(flatten)]
        connect: Connect,
        /// The broker to show (default: all active brokers).
        #[arg(long, value_name = "ID")]
        node: Option<i32>,
        /// Also shows the values that are at their defaults.
        #[arg(long)]
        all: bool,
        /// Shows the log levels instead.
        #[arg(long)]
        loggers: bool,
    },
    /// Prints the brokers, racks, voters, replicas and durability settings as JSON, for `ottla chaos rehearse --shape`.
    Shape {
        #[command(flatten)]
        connect: Connect,
    },
    /// Changes settings of running brokers.
    Alter {
        #[command(flatten)]
        connect: Connect,
        /// The broker to change (default: all brokers).
        #[arg(long, value_name = "ID")]
        node: Option<i32>,
        /// A setting, as name=value.
        #[arg(long = "config", short)]
        configs: Vec<String>,
        /// Removes a dynamic setting, restoring the value that the broker was started with.
        #[arg(long = "delete-config", value_name = "NAME")]
        deleted: Vec<String>,
        /// Sets a log level until the next restart, as LEVEL or LOGGER=LEVEL.
        #[arg(long = "log-level", value_name = "LEVEL")]
        log_levels: Vec<String>,
        /// Confirms that a removed setting gives way to a value that keeps fewer records.
        #[arg(long)]
        yes: bool,
    },
    /// Checks that stopping a node leaves the quorum its majority and each partition its min.insync.replicas, if they have a voter or replica to spare.
    CanStop(super::can_stop::CanStopArguments),
    /// Checks an upgrade of the Helm chart against the cluster, and creates its secrets. The chart runs this.
    Prepare(super::kubernetes::prepare::PrepareArguments),
    /// Restarts a stopped node of a local cluster.
    Start {
        /// The node id.
        node: u16,
        /// The local cluster's data directory.
        #[arg(long, default_value = CLUSTER_DIR)]
        dir: PathBuf,
    },
    /// Makes exactly the given brokers hold the replicas: new ones get their share, and the others are drained and unregistered.
    Scale(super::scale::ScaleArguments),
    /// Unregisters a broker that has been shut down permanently.
    Unregister {
        #[command(flatten)]
        connect: Connect,
        /// The node id.
        node: i32,
        /// Confirms it for a node that still has replicas.
        #[arg(long)]
        yes: bool,
    },
    /// Makes this cluster the owner of its object store: after a restore from log directories, or when the store has been emptied,
    /// replaced or taken over.
    AdoptStore {
        #[command(flatten)]
        connect: Connect,
        /// Takes the store from a cluster that is running or was restored later, and discards what that has uploaded.
        #[arg(long)]
        take_over: bool,
    },
    /// Finalizes an upgrade by enabling the newest formats. Nodes cannot be downgraded afterwards.
    Finalize {
        #[command(flatten)]
        connect: Connect,
    },
}

impl ClusterArguments {
    /// The brokers' addresses, where a running cluster is asked.
    pub(super) fn connect(&mut self) -> Option<&mut Connect> {
        match &mut self.command {
            Some(ClusterCommand::CanStop(arguments)) => Some(&mut arguments.connect),
            Some(ClusterCommand::Status(arguments)) => Some(&mut arguments.connect),
            Some(ClusterCommand::Scale(arguments)) => Some(&mut arguments.connect),
            Some(
                ClusterCommand::Unregister { connect, .. }
                | ClusterCommand::Alter { connect, .. }
                | ClusterCommand::Config { connect, .. }
                | ClusterCommand::Shape { connect }
                | ClusterCommand::AdoptStore { connect, .. }
                | ClusterCommand::Finalize { connect },
            ) => Some(connect),
            Some(ClusterCommand::Start { .. } | ClusterCommand::Prepare(_)) | None => None,
        }
    }
}

/// How long a running cluster has to take notice of a node that is to start.
const NOTICED_WITHIN: Duration = Duration::from_secs(5);
/// A cluster that takes longer to serve says where to look.
const FORMED_WITHIN: Duration = Duration::from_secs(15);
/// Most nodes for which a directory is searched.
const NODES_MAX: u16 = 100;
/// How often a running cluster looks at its nodes.
const EVERY: Duration = Duration::from_millis(500);

/// Where a node keeps its data.
fn directory(dir: &Path, node: u16) -> PathBuf {
    dir.join(format!("node-{node}"))
}

/// The file that has a node's output.
fn log_file(dir: &Path, node: u16) -> PathBuf {
    dir.join(format!("node-{node}.log"))
}

/// The file that asks a running cluster to start a node.
fn request(dir: &Path, node: u16) -> PathBuf {
    dir.join(format!("node-{node}.start"))
}

/// The file that answers why a node is not started.
fn refusal(dir: &Path, node: u16) -> PathBuf {
    dir.join(format!("node-{node}.runs"))
}

/// A cluster on this machine.
#[derive(Args)]
struct Local {
    /// Number of nodes. Each is both a broker and a controller.
    #[arg(long, default_value_t = 3)]
    nodes: u16,
    /// The first node's client port. Other nodes use the following ports; controller ports are 10000 higher.
    #[arg(long, default_value_t = 9092)]
    port: u16,
    /// The data directory, with one subdirectory per node.
    #[arg(long, default_value = CLUSTER_DIR)]
    dir: PathBuf,
    /// A setting for every node, as name=value.
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// Runs the nodes that `ottla secure init --nodes N` has configured in this directory.
    #[arg(long, value_name = "DIR", num_args = 0..=1, default_missing_value = secure::DIR, conflicts_with_all = ["nodes", "port"])]
    secure: Option<PathBuf>,
    /// The console's port (default: 9644 with the default --port, otherwise any free one).
    #[arg(long, value_name = "PORT")]
    console_port: Option<u16>,
    /// This program's path at the start: after an upgrade the kernel names a file that is gone.
    #[arg(skip = std::env::current_exe().unwrap_or_else(|_| "ottla".into()))]
    program: PathBuf,
}

pub(super) async fn main(env: TokioEnv, arguments: ClusterArguments, output: Output) -> Result<(), Failure> {
    if arguments.command.is_none()
        && let Ok(other) = std::env::var("OTTLA_BOOTSTRAP")
        && !other.contains(&format!(":{}", arguments.local.port))
    {
        note(format_args!(
            "starting a local cluster; for the one at {other} (OTTLA_BOOTSTRAP), run `ottla cluster status`"
        ));
    }
    match arguments.command {
        Some(ClusterCommand::Status(arguments)) => status::main(&env, &arguments, output).await,
        Some(ClusterCommand::Config { connect, node, all, loggers }) => {
            super::configuration::print_brokers(&connect.client(&env).await?, node, all, loggers, output)
                .await
        }
        Some(ClusterCommand::Shape { connect }) => {
            let shape = Shape::read(&connect.client(&env).await?).await?;
            let text = match output {
                Output::Text => serde_json::to_string_pretty(&shape)?,
                Output::Json => serde_json::to_string(&shape)?,
            };
            Ok(writeln!(stdout(), "{text}")?)
        }
        Some(ClusterCommand::Alter { connect, node, configs, deleted, log_levels, yes }) => {
            let client = connect.client(&env).await?;
            super::settings::alter(&client, node, &configs, &deleted, &log_levels, yes, output).await
        }
        Some(ClusterCommand::Scale(arguments)) => super::scale::main(&env, &arguments, output).await,
        Some(ClusterCommand::CanStop(arguments)) => super::can_stop::main(&env, &arguments, output).await,
        Some(ClusterCommand::Prepare(arguments)) => super::kubernetes::prepare::main(&env, &arguments).await,
        Some(ClusterCommand::Start { node, dir }) => start_again(&env, node, &dir).await,
        Some(ClusterCommand::AdoptStore { connect, take_over }) => {
            super::store::adopt(&connect.client(&env).await?, take_over, output).await
        }
        Some(ClusterCommand::Finalize { connect }) => {
            let plan = ottla_admin::upgrade::finalize(&connect.client(&env).await?);
            let (name, level) = super::consent::apply(plan, false, output).await?;
            print_result(output, format!("the cluster has {name} {level}"), json!({ name: level }))
        }
        Some(ClusterCommand::Unregister { connect, node, yes }) => {
            let plan = ottla_admin::membership::unregister(&connect.client(&env).await?, node).await?;
            super::consent::apply(plan, yes, output).await?;
            let text = format!("node {node} is no longer a broker of this cluster");
            print_result(output, text, json!({ "unregistered": node }))
        }
        None => arguments.local.run(&env).await,
    }
}

/// Asks the process that runs a local cluster to start a node.
async fn start_again(env: &TokioEnv, node: u16, dir: &Path) -> Result<(), Failure> {
    // A node whose directory was removed comes back with an empty one.
    if dir.exists() && !directory(dir, node).exists() && !log_file(dir, node).exists() {
        return Err(format!("--dir: {} has no node {node}", dir.display()).into());
    }
    let (request, refusal) = (request(dir, node), refusal(dir, node));
    let deadline = env.now() + NOTICED_WITHIN;
    // An earlier command that was given up may have left its answer.
    let _ = std::fs::remove_file(&refusal);
    std::fs::write(&request, "").map_err(|e| match e.kind() {
        ErrorKind::NotFound => {
            format!(
                "no cluster is running in {}: start one with `ottla cluster`, or specify its --dir",
                dir.display()
            )
        }
        _ => format!("--dir: {}: {e}", dir.display()),
    })?;
    while request.exists() {
        if deadline < env.now() {
            std::fs::remove_file(&request)?;
            return Err(format!(
                "no cluster with node {node} is running in {}: start it with `ottla cluster`",
                dir.display()
            )
            .into());
        }
        env.sleep(Duration::from_millis(20)).await;
    }
    if let Ok(why) = std::fs::read_to_string(&refusal) {
        std::fs::remove_file(&refusal)?;
        return Err(why.into());
    }
    writeln!(
        stdout(),
        "node {node} is running and catching up: wait for it with `ottla cluster status --wait 30`"
    )?;
    Ok(())
}

/// Takes the directory of a local cluster, until the file is closed: two clusters in one would write to each other's logs.
fn lock(dir: &Path) -> Result<File, Failure> {
    let told = |why: String| format!("--dir: {}: {why}", dir.display());
    // Make no directory of that name: a user who removes it later may remove a home.
    if dir.to_string_lossy().starts_with('~') && !dir.exists() {
        return Err(told("the shell did not expand ~ (it does not after =): use the full path".into()).into());
    }
    if dir.join("meta.properties").exists() && !directory(dir, 1).exists() {
        return Err(told(
            "this is a single node's directory: run it with `ottla serve`, or use another --dir".into(),
        )
        .into());
    }
    std::fs::create_dir_all(dir).map_err(|e| told(e.to_string()))?;
    let lock = File::create(dir.join("cluster.lock")).map_err(|e| told(e.to_string()))?;
    match lock.try_lock() {
        Err(TryLockError::WouldBlock) => {
            Err(told("another `ottla cluster` is running there: stop it, or use another --dir".into()).into())
        }
        // A file system without locks tells nobody.
        Ok(()) | Err(TryLockError::Error(_)) => Ok(lock),
    }
}

impl Local {
    fn check_ports(&self, node: u16) -> Result<(), Failure> {
        for (port, of) in [(self.client_port(node), ""), (self.controller_port(node), "'s controller")] {
            TcpListener::bind(("127.0.0.1", port)).map_err(|e| {
                format!(
                    "port {port} of node {node}{of} is unavailable ({e}): stop the process using it, \
                     or use another --port"
                )
            })?;
        }
        Ok(())
    }

    fn client_port(&self, node: u16) -> u16 {
        self.port + node - 1
    }

    fn controller_port(&self, node: u16) -> u16 {
        self.client_port(node) + 10_000
    }

    /// Starts a node as a process of its own; what it says goes to a file.
    fn start(&self, node: u16) -> Result<Child, Failure> {
        let dir = directory(&self.dir, node);
        std::fs::create_dir_all(&dir).map_err(|e| format!("--dir: {}: {e}", dir.display()))?;
        let log = log_file(&self.dir, node);
        // The last log may say why the node has ended. A first start has none.
        let _ = std::fs::rename(&log, log.with_extension("log.1"));
        let log = File::create(log)?;
        let voters: Vec<String> =
            (1..=self.nodes).map(|n| format!("{n}@127.0.0.1:{}", self.controller_port(n))).collect();
        let replicas = self.nodes.min(3);
        let mut settings = vec![
            format!("node.id={node}"),
            format!("log.dirs={}", dir.display()),
            format!("default.replication.factor={replicas}"),
            format!("min.insync.replicas={}", replicas.min(2)),
            "ottla.http.listener=".to_owned(),
        ];
        let mut command = Command::new(&self.program);
        command.arg("serve").arg("--ends-with").arg(std::process::id().to_string());
        if let Some(secure) = &self.secure {
            command.arg(secure.join(format!("node-{node}.properties")));
        } else {
            let clients = self.client_port(node);
            let controllers = self.controller_port(node);
            settings.push(format!("controller.quorum.voters={}", voters.join(",")));
            settings.push(format!(
                "listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{controllers}"
            ));
        }
        for setting in settings.iter().chain(&self.settings) {
            command.arg("--set").arg(setting);
        }
        // This process serves the registry.
        command.arg("--set").arg(format!("{}=", registry::LISTENERS));
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        Ok(command.spawn()?)
    }

    /// Takes the nodes and ports of a secured cluster from the properties of its services, and returns those.
    fn adopt_secured(&mut self) -> Result<BTreeMap<String, String>, Failure> {
        let Some(dir) = &self.secure else { return Ok(BTreeMap::new()) };
        const ADVICE: &str = "run `ottla secure init --nodes 3` first";
        // A directory from an earlier release has only the administrator's.
        let own = Some(dir.join(super::secure::SERVICES_FILE)).filter(|file| file.exists());
        let login = private_file::read_properties(&own.unwrap_or(dir.join(super::secure::ADMIN_FILE)))
            .map_err(|why| format!("{why}: {ADVICE}"))?;
        let servers = login.get(profiles::SERVERS).map_or("", String::as_str).split(',');
        let ports: Option<Vec<u16>> =
            servers.map(|server| server.strip_prefix("127.0.0.1:")?.parse().ok()).collect();
        let ports = ports
            .ok_or_else(|| format!("--secure: {} is not for a local cluster: {ADVICE}", dir.display()))?;
        (self.nodes, self.port) = (ports.len() as u16, ports[0]);
        Ok(login)
    }

    async fn run(mut self, env: &TokioEnv) -> Result<(), Failure> {
        let properties = self.adopt_secured()?;
        if self.nodes == 0 || u16::MAX - 10_000 < self.port.saturating_add(self.nodes) {
            return Err(format!(
                "--nodes and --port: specify at least 1 node and ports below {}",
                u16::MAX - 10_000
            )
            .into());
        }
        let interrupted = interruption()?;
        // Nodes that find each other half started say little of the cause.
        (1..=self.nodes).try_for_each(|node| self.check_ports(node))?;
        let _lock = lock(&self.dir)?;
        // The nodes that are left out have votes: without them there may be no majority.
        let dir = self.dir.display();
        match (1..=NODES_MAX).rev().find(|n| directory(&self.dir, *n).join("meta.properties").exists()) {
            Some(made) if self.nodes < made => {
                return Err(
                    format!("--dir: {dir} has {made} nodes: use --nodes {made}, or another --dir").into()
                );
            }
            Some(made) if made < self.nodes => {
                writeln!(
                    stdout(),
                    "{dir} grows from {made} to {} nodes; make the new nodes voters with `ottla quorum add`",
                    self.nodes
                )?;
            }
            Some(_) | None => {}
        }
        let addresses: Vec<String> =
            (1..=self.nodes).map(|node| format!("127.0.0.1:{}", self.client_port(node))).collect();
        let connect = Connect { bootstrap: addresses.join(","), properties, ..Connect::default() };
        let client = connect.unchecked_client(env)?;
        ottla_security::tls::Reloader::default().watch("ottla cluster", client.security().tls()).spawn(env);
        let registry =
            registry::local::start(&client, &connect.properties, &self.settings, self.secure.as_deref())
                .await?;
        let console = console::local::start(console::local::LocalCluster {
            client: &client,
            properties: &connect.properties,
            settings: &self.settings,
            dir: &self.dir,
            secure: self.secure.as_deref(),
            registry: registry.as_ref().map(|registry| &*registry.urls),
            port: self.console_port,
        })
        .await?;
        let services: Vec<String> =
            (registry.iter().map(|registry| format!("the schema registry is at {}", registry.urls)))
                .chain(console.iter().map(|console| format!("the console is at {}", console.url)))
                .collect();
        let mut nodes = Nodes(BTreeMap::new());
        for node in 1..=self.nodes {
            nodes.0.insert(node, self.start(node)?);
        }
        let ended =
            until(interrupted, self.watch(env, &client, &connect.bootstrap, &services, &mut nodes)).await;
        nodes.stop(env).await;
        ended.unwrap_or(Ok(()))
    }

    /// The last words of a node that has ended; `None` if it was killed.
    fn last_words(&self, node: u16) -> Option<String> {
        let log = log_file(&self.dir, node);
        let said = std::fs::read_to_string(&log).unwrap_or_default();
        let last = said.lines().rev().find_map(|line| line.strip_prefix("ottla: "));
        last.map(|last| format!("{last} (see {})", log.display()))
    }

    /// Starts the nodes again that somebody has asked for, each by `ottla cluster start`, all by a key; says whether there
    /// were any.
    fn start_asked(&self, nodes: &mut Nodes, is_key_pressed: bool) -> Result<bool, Failure> {
        let mut is_any = false;
        for node in 1..=self.nodes {
            let request = request(&self.dir, node);
            let is_asked = request.exists();
            match nodes.0.get(&node) {
                Some(running) if is_asked => {
                    let why =
                        format!("node {node} is already running as process {}: stop it first", running.id());
                    std::fs::write(refusal(&self.dir, node), why)?;
                }
                None if is_asked || is_key_pressed => {
                    match self.check_ports(node).and_then(|()| self.start(node)) {
                        Ok(process) => {
                            writeln!(stdout(), "node {node} is process {}", process.id())?;
                            nodes.0.insert(node, process);
                        }
                        // The other nodes serve on.
                        Err(e) => {
                            let why = format!("node {node} failed to start: {e}");
                            writeln!(stdout(), "{why}")?;
                            // On a full disk the line above tells it.
                            let _ = std::fs::write(refusal(&self.dir, node), why);
                        }
                    }
                    is_any = true;
                }
                _ => {}
            }
            if is_asked {
                std::fs::remove_file(request)?;
            }
        }
        Ok(is_any)
    }

    /// Tells of nodes that have ended, and starts those that somebody has asked for; says whether anything was told.
    fn look_after(&self, nodes: &mut Nodes, is_shown: bool) -> Result<bool, Failure> {
        if !self.dir.exists() {
            return Err(format!("{} was removed, with the data of all nodes", self.dir.display()).into());
        }
        let mut is_told = false;
        while let Some(node) = nodes.ended()? {
            let last_words = self.last_words(node);
            // The other nodes have the settings that this node has refused.
            let is_refused = !is_shown && last_words.is_some();
            let why = last_words.unwrap_or_else(|| "it was killed".to_owned());
            if is_refused || nodes.0.is_empty() {
                return Err(format!("node {node} has exited: {why}").into());
            }
            let key = if is_in_foreground(stdin()) { "Enter or " } else { "" };
            writeln!(
                stdout(),
                "node {node} has exited: {why}. {key}`ottla cluster start {node}` restarts it"
            )?;
            is_told = true;
        }
        Ok(self.start_asked(nodes, is_line_typed())? || is_told)
    }

    /// Shows how the cluster stands, again and again on a terminal, once elsewhere. The others serve on when a node ends.
    async fn watch(
        &self,
        env: &TokioEnv,
        client: &Client<TokioEnv>,
        bootstrap: &str,
        services: &[String],
        nodes: &mut Nodes,
    ) -> Result<(), Failure> {
        let (mut lines, mut shown) = (0, false);
        let mut late_at = Some(env.now() + FORMED_WITHIN);
        loop {
            env.sleep(EVERY).await;
            // A cluster without a majority takes long to answer: the nodes are looked after meanwhile.
            let mut asking = pin!(Status::ask(client));
            let asked = loop {
                if self.look_after(nodes, shown)? {
                    lines = 0;
                }
                if !shown && late_at.take_if(|at| *at <= env.now()).is_some() {
                    let log = log_file(&self.dir, 1);
                    writeln!(
                        std::io::stderr(),
                        "the nodes are not ready yet: see the first warning in {}",
                        log.display()
                    )?;
                }
                if let Some(asked) = until(env.sleep(EVERY), asking.as_mut()).await {
                    break asked;
                }
            };
            let is_watched = is_in_foreground(stdout());
            if !is_watched {
                lines = 0;
            }
            let Ok((status, _)) = asked else { continue };
            let is_worth_showing = if shown { is_watched } else { nodes.0.len() <= status.active() };
            if !is_worth_showing {
                continue;
            }
            if !shown {
                let (count, dir) = (nodes.0.len(), self.dir.display());
                writeln!(
                    stdout(),
                    "{count} {} Kafka clients on {bootstrap}, data and logs in {dir}",
                    if count == 1 { "node serves" } else { "nodes serve" }
                )?;
                let processes: Vec<String> = nodes
                    .0
                    .iter()
                    .map(|(node, child)| format!("node {node} is process {}", child.id()))
                    .collect();
                writeln!(stdout(), "{}", processes.join(", "))?;
                services.iter().try_for_each(|line| writeln!(stdout(), "{line}"))?;
                shown = true;
            }
            let text = status::text(&status);
            if 0 < lines {
                write!(stdout(), "\x1b[{lines}A\x1b[J")?;
            }
            write!(stdout(), "{text}")?;
            stdout().flush()?;
            lines = text.lines().count();
        }
    }
}

/// Whether this is a terminal, and this process not one of its jobs in the background: such a job draws over what is typed
/// there, and is stopped if it reads.
fn is_in_foreground(terminal: impl AsFd) -> bool {
    tcgetpgrp(terminal).is_ok_and(|foreground| foreground == getpgrp())
}

/// Whether somebody has typed a line, which is taken.
fn is_line_typed() -> bool {
    let input = stdin();
    let is_ready = || poll(&mut [PollFd::new(&input, PollFlags::IN)], Some(&Timespec::default()));
    is_in_foreground(&input)
        && is_ready().is_ok_and(|ready| 0 < ready)
        && input.read_line(&mut String::new()).is_ok_and(|length| 0 < length)
}

/// The nodes' processes; they end with this one.
struct Nodes(BTreeMap<u16, Child>);

impl Nodes {
    /// Takes out a node that has ended.
    fn ended(&mut self) -> Result<Option<u16>, Failure> {
        for (node, child) in &mut self.0 {
            if child.try_wait()?.is_some() {
                let node = *node;
                self.0.remove(&node);
                return Ok(Some(node));
            }
        }
        Ok(None)
    }

    /// Stops them cleanly, one after the other.
    async fn stop(&mut self, env: &TokioEnv) {
        for child in self.0.values_mut() {
            let pid = rustix::process::Pid::from_child(child);
            // One that has ended already is fine.
            let _ = rustix::process::kill_process(pid, rustix::process::Signal::TERM);
            for _ in 0..200 {
                if !matches!(child.try_wait(), Ok(None)) {
                    break;
                }
                env.sleep(Duration::from_millis(50)).await;
            }
        }
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        for child in self.0.values_mut() {
            // Nodes that were stopped have ended already.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
