//! One or three nodes of either product, started from the same configuration file.

use std::{
    fs::{self, File},
    net::TcpStream,
    path::{Path, PathBuf},
    process::Command,
};

use ottla_harness::{
    Node, Server, ask, batch, directory, kafka, plain::SEGMENT_BYTES, port, produce, wait_for,
    without_settings,
};
use ottla_security::authority::Certified;
use tempfile::TempDir;

/// The heap and the collector of `kafka-server-start.sh`. Compiler threads must not end, or their CPU time would vanish.
const JVM: &str = "-Xmx1G -Xms1G -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 \
                   -XX:+ExplicitGCInvokesConcurrent -XX:MaxInlineLevel=15 -XX:-UseDynamicNumberOfCompilerThreads \
                   --enable-native-access=ALL-UNNAMED";

#[derive(Clone)]
pub(crate) enum Product {
    /// The folder of the jars.
    Kafka(PathBuf),
    /// The program.
    Ottla(PathBuf),
}

impl Product {
    pub(crate) fn name(&self) -> String {
        match self {
            Product::Kafka(_) => format!("Kafka {}", kafka::KAFKA),
            Product::Ottla(program) => program.file_name().unwrap_or_default().display().to_string(),
        }
    }

    fn start(&self, address: String, dir: TempDir) -> Server {
        let file = dir.path().join("server.properties");
        let mut command;
        match self {
            Product::Kafka(jars) => {
                if !dir.path().join("data").exists() {
                    kafka::format(jars, &file).expect("Kafka formats its directory");
                }
                command = Command::new("java");
                command.args(JVM.split_whitespace()).arg("-cp").arg(jars.join("*")).arg("kafka.Kafka");
            }
            Product::Ottla(program) => {
                command = Command::new(program);
                without_settings(&mut command);
                command.args(["serve", "--set", "ottla.http.listener=", "--config"]);
            }
        }
        let log = File::create(dir.path().join("log")).expect("the directory is writable");
        command.arg(file).stdout(log.try_clone().expect("a second handle")).stderr(log);
        Server::of(Node::of(command.spawn().expect("the node starts")), address, dir)
    }
}

/// When a topic acknowledges a write.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flushing {
    /// Ottla syncs each write, and Kafka does not.
    Default,
    Synced,
    PageCache,
}

pub(crate) struct Deployment {
    product: Product,
    /// The `ottla` that creates and deletes topics.
    tool: PathBuf,
    /// Node `n` is at index `n - 1`.
    pub(crate) nodes: Vec<Server>,
    pub(crate) tls_address: Option<String>,
}

impl Deployment {
    /// Starts nodes that acknowledge from the page cache, as Kafka does by default. A single node with a certificate
    /// also has a TLS listener.
    pub(crate) fn start(
        product: &Product,
        count: usize,
        tool: &Path,
        certified: Option<&Certified>,
    ) -> Deployment {
        let settings =
            [format!("log.flush.interval.messages={}", i64::MAX), "offsets.topic.num.partitions=1".into()];
        Deployment::start_with(product, count, tool, certified, &settings)
    }

    /// Starts nodes whose internal topics have the product's default partitions and flushing.
    pub(crate) fn start_with_defaults(product: &Product, count: usize, tool: &Path) -> Deployment {
        Deployment::start_with(product, count, tool, None, &[])
    }

    fn start_with(
        product: &Product,
        count: usize,
        tool: &Path,
        certified: Option<&Certified>,
        settings: &[String],
    ) -> Deployment {
        let tls_address = certified.map(|_| format!("127.0.0.1:{}", port()));
        let tls_listener =
            tls_address.as_ref().map(|address| format!(",SSL://{address}")).unwrap_or_default();
        let controllers: Vec<u16> = (0..count).map(|_| port()).collect();
        let voters: Vec<String> =
            (1..).zip(&controllers).map(|(id, port)| format!("{id}@127.0.0.1:{port}")).collect();
        let start = |(id, controller)| {
            let (dir, address) = (directory(), format!("127.0.0.1:{}", port()));
            let mut lines = vec![
                format!("node.id={id}"),
                format!("controller.quorum.voters={}", voters.join(",")),
                format!("listeners=PLAINTEXT://{address},CONTROLLER://127.0.0.1:{controller}{tls_listener}"),
                format!("log.dirs={}", dir.path().join("data").display()),
                format!("default.replication.factor={count}"),
                format!("min.insync.replicas={}", count.min(2)),
                format!("log.segment.bytes={SEGMENT_BYTES}"),
                "process.roles=broker,controller".into(),
                "controller.listener.names=CONTROLLER".into(),
                "auto.create.topics.enable=false".into(),
                "log.retention.check.interval.ms=30000".into(),
                // Each round begins with an empty disk.
                "log.segment.delete.delay.ms=100".into(),
                "log.initial.task.delay.ms=100".into(),
            ];
            lines.extend_from_slice(settings);
            if let Some(certified) = certified {
                let store = dir.path().join("node.pem");
                fs::write(&store, [certified.key.expose().as_str(), &certified.certificate].concat())
                    .expect("the directory is writable");
                lines.extend([
                    format!("ssl.keystore.location={}", store.display()),
                    "ssl.keystore.type=PEM".into(),
                    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL".into(),
                ]);
            }
            fs::write(dir.path().join("server.properties"), lines.join("\n"))
                .expect("the directory is writable");
            product.start(address, dir)
        };
        let nodes: Vec<Server> = (1..).zip(&controllers).map(start).collect();
        for node in &nodes {
            wait_for("a node to listen", || TcpStream::connect(&node.address).ok());
        }
        Deployment { product: product.clone(), tool: tool.to_owned(), nodes, tls_address }
    }

    pub(crate) fn name(&self) -> String {
        self.product.name()
    }

    /// The read and write calls of all nodes so far, as `/proc/PID/io` counts them.
    pub(crate) fn io_calls(&self) -> f64 {
        let counts: String = self.nodes.iter().map(|node| node.proc("io")).collect();
        counts
            .lines()
            .filter_map(|line| line.strip_prefix("sysc")?.split(' ').nth(1)?.parse::<f64>().ok())
            .sum()
    }

    /// The CPU seconds of all nodes so far. It is coarser than [`Deployment::cost`], but includes the threads that have ended.
    pub(crate) fn total_cpu(&self) -> f64 {
        let ticks = |stat: String| -> f64 {
            let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
            fields.skip(11).take(2).flat_map(str::parse::<f64>).sum()
        };
        self.nodes.iter().map(|node| ticks(node.proc("stat"))).sum::<f64>() / 100.0
    }

    pub(crate) fn is_kafka(&self) -> bool {
        matches!(self.product, Product::Kafka(_))
    }

    pub(crate) fn bootstrap(&self) -> String {
        self.nodes.iter().map(|node| node.address.as_str()).collect::<Vec<_>>().join(",")
    }

    /// The CPU seconds that all nodes use during `work`.
    pub(crate) fn cost(&self, work: impl FnOnce()) -> f64 {
        let cpu = || self.nodes.iter().map(Server::cpu).sum::<f64>();
        let before = cpu();
        work();
        cpu() - before
    }

    /// Starts the node at this index again after it was killed.
    pub(crate) fn restart(&mut self, at: usize) {
        let dead = self.nodes.remove(at);
        self.nodes.insert(at, self.product.start(dead.address.clone(), dead.into_directory()));
    }

    /// Creates the topic `bench` with one record in each partition, and returns the leader of the last partition.
    pub(crate) fn create_topic(&self, partitions: i32, flushing: Flushing) -> &Server {
        self.create_topic_with(partitions, flushing, &[])
    }

    /// Does the same with these topic settings.
    pub(crate) fn create_topic_with(
        &self,
        partitions: i32,
        flushing: Flushing,
        settings: &[&str],
    ) -> &Server {
        let syncs = flushing == Flushing::Synced || flushing == Flushing::Default && !self.is_kafka();
        let settings = settings.iter().copied().chain(syncs.then_some("flush.messages=1"));
        let options = Vec::from_iter(settings.flat_map(|setting| ["--config", setting]));
        self.topic(&[&["create", "bench", "-p", &partitions.to_string()], &options[..]].concat());
        let record = batch(100, 0).0;
        let mut streams: Vec<TcpStream> = self.nodes.iter().map(Server::connect).collect();
        let mut leader = 0;
        for request in (0..partitions).map(|partition| produce(partition, &record)) {
            leader = wait_for("a leader", || {
                streams.iter_mut().position(|to| ask(to, &request)[23..25] == [0, 0])
            });
        }
        &self.nodes[leader]
    }

    /// Deletes the topic, and waits until its files are gone, so that the next measurement does not pay for them.
    pub(crate) fn delete_topic(&self) {
        self.topic(&["delete", "bench"]);
        for node in &self.nodes {
            wait_for("the topic's files to go", || {
                let mut entries = fs::read_dir(data_of(node)).ok()?.flatten();
                entries.all(|entry| !entry.file_name().to_string_lossy().starts_with("bench")).then_some(())
            });
        }
    }

    /// Runs a command of `ottla`, and returns its result if it succeeds.
    pub(crate) fn json(&self, arguments: &[&str]) -> Option<serde_json::Value> {
        let output =
            Command::new(&self.tool).args(arguments).args(["-b", &self.bootstrap(), "-o", "json"]).output();
        serde_json::from_slice(&output.ok().filter(|output| output.status.success())?.stdout).ok()
    }

    pub(crate) fn topic(&self, arguments: &[&str]) {
        let mut command = Command::new(&self.tool);
        command.args(["topic", "-b", &self.bootstrap()]).args(arguments);
        wait_for(&format!("{command:?}"), || command.output().ok().filter(|output| output.status.success()));
    }
}

/// The log directory of a node.
pub(crate) fn data_of(node: &Server) -> PathBuf {
    node.dir.as_ref().expect("a running node has a directory").path().join("data")
}
