//! Data that an earlier release stored opens whole, and stays in use. Each archive in `format-1` holds the
//! directories of the nodes of a cluster as the release of storage format 1 left them. The text beside it
//! lists the facts that clients could read there.
//!
//! `OTTLA_STORED_BY=path/to/ottla cargo test -p ottla --test integration stored` has that binary write them again.
//! The module `subsystems` has the archives of later releases.

mod contents;
mod raise;
mod subsystems;

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use contents::{is_deletion, is_load, load, read, retry_last_batch, write};
use ottla_client::{Client, ClientConfig};
use ottla_core::env::Env;
use ottla_harness::{Node, port};
use ottla_net::env::TokioEnv;

/// The binary that writes the archives, where they are to be written.
const WRITER: &str = "OTTLA_STORED_BY";

/// A cluster whose nodes keep their data side by side.
struct Cluster {
    dir: tempfile::TempDir,
    program: String,
    clients: Vec<u16>,
    nodes: Vec<Node>,
}

impl Cluster {
    fn start(program: &str, nodes: usize, dir: tempfile::TempDir) -> Cluster {
        let clients = (0..nodes).map(|_| port()).collect();
        let mut cluster = Cluster { dir, program: program.to_owned(), clients, nodes: Vec::new() };
        cluster.start_nodes();
        cluster
    }

    fn start_nodes(&mut self) {
        self.spawn_nodes(self.clients.len());
        self.nodes.iter_mut().for_each(Node::serves);
    }

    /// Starts the processes of the first nodes, and does not wait for them.
    fn spawn_nodes(&mut self, running: usize) {
        let count = self.clients.len();
        // All controllers move at each start: the settings say where they are now.
        let controllers: Vec<u16> = (0..count).map(|_| port()).collect();
        let voters: Vec<String> =
            controllers.iter().zip(1..).map(|(port, node)| format!("{node}@127.0.0.1:{port}")).collect();
        for (at, clients) in self.clients.iter().enumerate().take(running) {
            let mut settings = vec![
                format!("node.id={}", at + 1),
                format!("log.dirs={}", self.dir.path().join(format!("node-{}", at + 1)).display()),
                "offsets.topic.num.partitions=2".to_owned(),
                "metadata.log.max.record.bytes.between.snapshots=500".to_owned(),
                // The archives grow older than any of this.
                "log.retention.ms=-1".to_owned(),
                "offsets.retention.minutes=2147483647".to_owned(),
                "group.initial.rebalance.delay.ms=0".to_owned(),
            ];
            if count == 1 {
                settings.push(format!("listeners=PLAINTEXT://127.0.0.1:{clients}"));
            } else {
                let own = controllers[at];
                settings.extend([
                    format!("listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{own}"),
                    format!("controller.quorum.voters={}", voters.join(",")),
                    "default.replication.factor=3".to_owned(),
                    "min.insync.replicas=2".to_owned(),
                ]);
            }
            self.nodes.push(Node::start_program(&self.program, &settings));
        }
    }

    fn client(&self, env: &TokioEnv) -> Client<TokioEnv> {
        let addresses: Vec<String> = self.clients.iter().map(|port| format!("127.0.0.1:{port}")).collect();
        Client::new(env.clone(), ClientConfig::new(&addresses.join(",")))
    }

    /// Stops every node, or kills all of them.
    fn end(&mut self, is_killed: bool) {
        if is_killed {
            self.nodes.iter_mut().for_each(|node| node.0.kill().expect("it runs"));
            self.nodes.clear();
        } else {
            std::thread::scope(|scope| {
                self.nodes.drain(..).for_each(|node| drop(scope.spawn(|| node.stop())))
            });
        }
    }

    /// Returns all that clients can read. Tries again while leaders and coordinators are still on their way.
    async fn held(&self, env: &TokioEnv) -> BTreeSet<String> {
        let (client, deadline) = (self.client(env), env.now() + Duration::from_secs(60));
        client.retry(deadline, || read(&client)).await.expect("everything can be read")
    }
}

fn archive_of(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stored/format-1").join(format!("{name}.tar.gz"))
}

fn text_of(name: &str) -> PathBuf {
    archive_of(name).with_file_name(format!("{name}.txt"))
}

fn tar(how: &[&str], name: &str, dir: &Path, what: &[&str]) {
    let mut command = Command::new("tar");
    command.args(how).arg(archive_of(name)).arg("-C").arg(dir).args(what);
    assert!(command.status().expect("tar is installed").success(), "{name}");
}

/// Has a binary write an archive: of nodes that were stopped, or killed while records arrived.
fn store(program: &str, name: &str, nodes: usize, is_killed: bool) {
    let mut cluster = Cluster::start(program, nodes, tempfile::tempdir().expect("a directory"));
    let held = TokioEnv::run(1, async |env| {
        let client = cluster.client(&env);
        write(&client, "first", nodes as i16).await.expect("it is written");
        let held = cluster.held(&env).await;
        if is_killed { &held | &load(&client, || cluster.end(true)).await } else { held }
    });
    cluster.end(false);
    let lines: Vec<String> = held.into_iter().collect();
    fs::write(text_of(name), lines.join("\n") + "\n").expect("it can be written");
    tar(&["-I", "gzip -9", "-cf"], name, cluster.dir.path(), &["."]);
}

/// Starts today's binary on a copy of an archive, reads everything, writes more, and reads again after a restart.
fn opens_whole(name: &str, nodes: usize, is_killed: bool) {
    if let Ok(program) = std::env::var(WRITER) {
        store(&program, name, nodes, is_killed);
    }
    let dir = tempfile::tempdir().expect("a directory");
    tar(&["-xzf"], name, dir.path(), &[]);
    let text = fs::read_to_string(text_of(name)).expect("it says what is stored");
    // Only the leader has written a new start when the deletion is acknowledged. Another one that leads after a restart may
    // show the records again, as in Kafka.
    let is_certain = |fact: &String| nodes == 1 || !is_deletion(fact);
    let stored: BTreeSet<String> = text.lines().map(str::to_owned).filter(is_certain).collect();

    let mut cluster = Cluster::start(env!("CARGO_BIN_EXE_ottla"), nodes, dir);
    let written: BTreeSet<String> = TokioEnv::run(1, async |env| {
        let mut held = cluster.held(&env).await;
        assert_holds(&held, &stored, name);
        held.retain(is_certain);
        // Records that were on their way when the nodes were killed may be there too.
        let more: Vec<&String> =
            held.difference(&stored).filter(|fact| !is_killed || !is_load(fact)).collect();
        assert!(more.is_empty(), "{name} holds what was never stored: {more:#?}");
        let client = cluster.client(&env);
        retry_last_batch(&client).await.expect("a producer goes on where it was");
        write(&client, "second", nodes as i16).await.expect("more is written");
        cluster.held(&env).await.into_iter().filter(is_certain).collect()
    });
    let records = |held: &BTreeSet<String>| held.iter().filter(|line| line.contains(" at ")).count();
    assert!(records(&stored) < records(&written), "{name}: nothing more was written");
    cluster.end(false);
    cluster.start_nodes();
    let held = TokioEnv::run(1, async |env| cluster.held(&env).await);
    assert_holds(&held, &written, name);
    cluster.end(false);
}

fn assert_holds(held: &BTreeSet<String>, stored: &BTreeSet<String>, name: &str) {
    let lost: Vec<&String> = stored.difference(held).collect();
    assert!(lost.is_empty(), "the promise that stored data opens whole is broken. {name} lacks {lost:#?}");
}

#[test]
fn one_node_that_was_stopped_opens_whole() {
    opens_whole("one-stopped", 1, false);
}

#[test]
fn one_node_that_was_killed_opens_whole() {
    opens_whole("one-killed", 1, true);
}

#[test]
fn three_nodes_that_were_stopped_open_whole() {
    opens_whole("three-stopped", 3, false);
}

#[test]
fn three_nodes_that_were_killed_open_whole() {
    opens_whole("three-killed", 3, true);
}
