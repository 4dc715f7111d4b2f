//! Copies of the log directories of running nodes, with the real binary: they never join the original cluster, and
//! `ottla restore` makes another cluster of them.
#![allow(clippy::disallowed_methods)]

mod nodes;

use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
    process::Command,
};

use nodes::{Node, ottla, port, run};
use ottla_client::{
    Client, ClientConfig,
    producer::{ProducerConfig, ProducerRecord},
    transaction::TransactionalProducer,
};
use ottla_net::env::TokioEnv;

/// The nodes 1 to 3 of a cluster, with ports and directories of their own.
struct Cluster {
    ports: Vec<(u16, u16)>,
    dirs: Vec<String>,
}

impl Cluster {
    fn new(parent: &Path, name: &str) -> Cluster {
        let dir = |node: usize| parent.join(format!("{name}-{node}")).display().to_string();
        Cluster { ports: (0..3).map(|_| (port(), port())).collect(), dirs: (1..=3).map(dir).collect() }
    }

    fn settings(&self, node: usize) -> Vec<String> {
        let (clients, controllers) = self.ports[node - 1];
        let servers: Vec<String> = self.ports.iter().map(|(_, at)| format!("127.0.0.1:{at}")).collect();
        vec![
            format!("node.id={node}"),
            format!("controller.quorum.bootstrap.servers={}", servers.join(",")),
            format!("listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{controllers}"),
            format!("log.dirs={}", self.dirs[node - 1]),
            "default.replication.factor=3".to_owned(),
            "min.insync.replicas=2".to_owned(),
            "offsets.topic.num.partitions=3".to_owned(),
            "broker.heartbeat.interval.ms=200".to_owned(),
        ]
    }

    fn start(&self) -> Vec<Node> {
        let mut nodes: Vec<Node> = (1..=3).map(|node| Node::start(&self.settings(node))).collect();
        nodes.iter_mut().for_each(Node::serves);
        nodes
    }

    /// Runs the command line tool against this cluster, and returns what it says.
    fn ottla(&self, arguments: &[&str], input: &str) -> String {
        nodes::ottla(self.ports[0].0, arguments, input)
    }

    /// The brokers as the cluster sees them, without what changes by itself.
    fn status(&self) -> Vec<(u64, String, String)> {
        let said = self.ottla(&["cluster", "status", "--output", "json"], "");
        let said: serde_json::Value = serde_json::from_str(&said).expect("it is JSON");
        let nodes = said["brokers"].as_array().unwrap_or_else(|| panic!("brokers: {said}"));
        let text = |node: &serde_json::Value, name: &str| node[name].to_string();
        nodes
            .iter()
            .map(|n| (n["node"].as_u64().expect("an id"), text(n, "fenced"), text(n, "address")))
            .collect()
    }
}

fn lines(what: &str, count: usize) -> String {
    (0..count).map(|n| format!("{what}-{n}\n")).collect()
}

/// Copies a directory as `cp -a` does, file by file, while its node may change it.
fn copy(from: &str, to: &str) {
    fs::create_dir_all(to).expect("a directory can be made");
    for entry in fs::read_dir(from).expect("it is there") {
        let path = entry.expect("it can be listed").path();
        let to = format!("{to}/{}", path.file_name().expect("it has a name").to_string_lossy());
        if path.is_dir() {
            copy(&path.display().to_string(), &to);
        } else if let Err(e) = fs::copy(&path, &to) {
            // The node has removed or renamed it since.
            assert_eq!(e.kind(), ErrorKind::NotFound, "{}: {e}", path.display());
        }
    }
}

/// Copies what a directory has and its copy lacks, as the end of a backup does that takes long.
fn copy_the_rest(from: &str, to: &str) {
    for entry in fs::read_dir(from).expect("it is there") {
        let name = entry.expect("it can be listed").file_name().display().to_string();
        let (from, to) = (format!("{from}/{name}"), format!("{to}/{name}"));
        match Path::new(&from).is_dir() {
            true if Path::new(&to).is_dir() => {}
            true => copy(&from, &to),
            false => drop(fs::copy(from, to).expect("it can be copied")),
        }
    }
    // A copy of a running node has no such marker.
    let _ = fs::remove_file(format!("{to}/.kafka_cleanshutdown"));
}

/// Starts a node alone with a directory and some settings.
fn serve(at: u16, dir: &str, settings: &[&str]) -> Node {
    let own = [format!("log.dirs={dir}"), format!("listeners=PLAINTEXT://127.0.0.1:{at}")];
    let settings: Vec<String> = own.into_iter().chain(settings.iter().map(|s| (*s).to_owned())).collect();
    let mut node = Node::start(&settings);
    node.serves();
    node
}

#[test]
fn copies_of_running_nodes_do_not_join_their_cluster() {
    let parent = tempfile::tempdir().expect("a directory");
    let (original, copied) = (Cluster::new(parent.path(), "node"), Cluster::new(parent.path(), "copy"));
    let nodes = original.start();
    original.ottla(&["topic", "create", "flights", "-p", "3"], "");
    original.ottla(&["produce", "flights"], &lines("before", 100));
    for (from, to) in original.dirs.iter().zip(&copied.dirs) {
        copy(from, to);
    }
    let (before, quorum) = (original.status(), original.ottla(&["quorum"], ""));

    // With the settings of a cluster of their own, and one with settings that name nobody else.
    let mut copies: Vec<Node> = (1..=3).map(|node| Node::start(&copied.settings(node))).collect();
    let said: Vec<String> = copies.iter_mut().map(Node::refuses).collect();
    let alone = [format!("log.dirs={}", copied.dirs[0]), "listeners=PLAINTEXT://127.0.0.1:0".to_owned()];
    let alone = Node::start(&alone).refuses();
    for (node, said) in [(1, &said[0]), (2, &said[1]), (3, &said[2]), (1, &alone)] {
        let place = format!("runs at 127.0.0.1:{} with a copy", original.ports[node - 1].1);
        assert!(said.contains(&place) && said.contains("ottla restore"), "{said}");
    }

    assert_eq!(original.status(), before);
    let addresses = |said: &str| -> Vec<String> {
        said.split_whitespace().filter(|word| word.contains("127.0.0.1:")).map(str::to_owned).collect()
    };
    assert_eq!(addresses(&original.ottla(&["quorum"], "")), addresses(&quorum));
    original.ottla(&["produce", "flights"], &lines("after", 100));
    assert_eq!(original.ottla(&["consume", "flights"], "").lines().count(), 200);
    nodes.into_iter().for_each(Node::stop);
}

#[test]
fn an_id_that_is_taken_spoils_no_directory() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let nodes = cluster.start();
    let settings = |id: usize| {
        let mut settings = cluster.settings(1);
        settings.extend([
            format!("node.id={id}"),
            "process.roles=broker".to_owned(),
            format!("listeners=PLAINTEXT://127.0.0.1:{}", port()),
            format!("log.dirs={}", parent.path().join("new").display()),
        ]);
        settings
    };
    let said = Node::start(&settings(1)).refuses();
    assert!(said.contains("give this one an id of its own"), "{said}");
    let mut node = Node::start(&settings(4));
    node.serves();
    node.stop();
    let said = Node::start(&settings(5)).refuses();
    assert!(said.contains("belongs to node 4, not 5"), "{said}");
    nodes.into_iter().for_each(Node::stop);
}

/// A node stands still for so long that a copy of it is let in. When it goes on, one of the two ends, and says so.
#[test]
fn a_copy_of_a_node_that_stands_still_is_refused() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let mut nodes: Vec<Node> = (1..=3).map(|node| Node::start(&cluster.settings(node))).collect();
    nodes.iter_mut().for_each(Node::serves);
    cluster.ottla(&["topic", "create", "flights", "-p", "3"], "");
    let signal = |node: &Node, signal| {
        let pid = rustix::process::Pid::from_child(&node.0);
        rustix::process::kill_process(pid, signal).expect("it is there");
    };

    signal(&nodes[2], rustix::process::Signal::STOP);
    let copied = format!("{}-copy", cluster.dirs[2]);
    copy(&cluster.dirs[2], &copied);
    let mut moved = cluster.settings(3);
    moved.push(format!("log.dirs={copied}"));
    moved.push(format!("listeners=PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{}", port(), port()));
    let said = Node::start(&moved).refuses();
    assert!(said.contains("it may stand still"), "{said}");

    signal(&nodes[2], rustix::process::Signal::CONT);
    cluster.ottla(&["produce", "flights"], &lines("after", 100));
    nodes.into_iter().for_each(Node::stop);
}

/// A restored node took its own listener, which the cluster knew by another name, for an original that stands still.
#[test]
fn a_copy_may_give_its_address_another_name() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let mut nodes = cluster.start();
    drop(nodes.pop());
    let copied = format!("{}-copy", cluster.dirs[2]);
    copy(&cluster.dirs[2], &copied);
    let (mut settings, (clients, controllers)) = (cluster.settings(3), cluster.ports[2]);
    settings.push(format!("log.dirs={copied}"));
    settings.push(format!("listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://0.0.0.0:{controllers}"));
    settings.push(format!(
        "advertised.listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://localhost:{controllers}"
    ));
    let mut node = Node::start(&settings);
    node.serves();
    node.stop();
    nodes.into_iter().for_each(Node::stop);
}

#[test]
fn a_backup_of_a_running_cluster_is_restored_beside_it() {
    let parent = tempfile::tempdir().expect("a directory");
    let (original, copies) = (Cluster::new(parent.path(), "node"), Cluster::new(parent.path(), "other").dirs);
    let nodes = original.start();
    original.ottla(&["topic", "create", "flights", "-p", "3", "-c", "retention.ms=123456789"], "");
    original.ottla(&["produce", "flights"], &lines("before", 2_000));
    original.ottla(&["consume", "flights", "-g", "readers", "-n", "500"], "");
    // Leaders of later epochs, which the files of the copies know and the checkpoints do not.
    nodes.into_iter().for_each(Node::stop);
    let nodes = original.start();

    // Copied one after the other, under load.
    std::thread::scope(|scope| {
        let load = scope.spawn(|| {
            (0..20).for_each(|_| drop(original.ottla(&["produce", "flights"], &lines("during", 500))))
        });
        for (from, to) in original.dirs.iter().zip(&copies) {
            copy(from, to);
        }
        load.join().expect("every record is acknowledged");
    });
    let before = original.status();
    let restore = |dirs: &[String]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        command.arg("restore").arg("--dir").args(dirs);
        command
    };
    let refused = restore(&original.dirs).output().expect("the binary is built");
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && said.contains("is in use by another process"), "{said}");
    run(&mut restore(&copies), "");

    // Choose the ports of the restored cluster only now: other processes could have taken them before.
    let other = Cluster::new(parent.path(), "other");
    let restored = other.start();
    let read = |cluster: &Cluster| -> Vec<String> {
        let mut read: Vec<String> =
            cluster.ottla(&["consume", "flights"], "").lines().map(str::to_owned).collect();
        read.sort();
        read
    };
    let found = read(&other);
    let kept = found.iter().filter(|line| line.starts_with("before-")).count();
    assert_eq!(kept, 2_000, "all that was acknowledged before the copy began");
    let topic = other.ottla(&["topic", "describe", "flights"], "");
    assert!(topic.contains("123456789"), "{topic}");
    let left = other.ottla(&["consume", "flights", "-g", "readers"], "").lines().count();
    assert_eq!(left, found.len() - 500, "the group goes on where it was");

    // Both serve, and neither knows of the other.
    other.ottla(&["produce", "flights"], &lines("restored", 100));
    assert_eq!(read(&other).len(), found.len() + 100);
    assert_eq!(read(&original).len(), 12_000);
    assert_eq!(original.status(), before);
    let ids =
        [&original, &other].map(|c| c.ottla(&["cluster", "status"], "").lines().next().map(str::to_owned));
    assert_ne!(ids[0], ids[1]);
    restored.into_iter().chain(nodes).for_each(Node::stop);
}

/// Directories that were copied to their nodes after the restore all counted as in doubt. A node that started without its own led,
/// and the others cut their logs to nothing.
#[test]
fn restored_directories_are_copied_to_their_nodes_and_one_comes_late() {
    let parent = tempfile::tempdir().expect("a directory");
    let original = Cluster::new(parent.path(), "node");
    let nodes = original.start();
    original.ottla(&["topic", "create", "flights", "-p", "3"], "");
    original.ottla(&["produce", "flights"], &lines("before", 300));
    nodes.into_iter().for_each(Node::stop);
    run(Command::new(env!("CARGO_BIN_EXE_ottla")).args(["restore", "--dir"]).args(&original.dirs), "");

    let restored = Cluster::new(parent.path(), "restored");
    (1..3).for_each(|at| copy(&original.dirs[at], &restored.dirs[at]));
    let mut nodes = restored.start();
    nodes.remove(0).stop();
    fs::remove_dir_all(&restored.dirs[0]).expect("the start has made it");
    copy(&original.dirs[0], &restored.dirs[0]);
    for name in ["flights-1", "recovery-point-offset-checkpoint"] {
        let (place, aside) = (Path::new(&restored.dirs[0]).join(name), parent.path().join(name));
        fs::rename(&place, &aside).expect("it is there");
        let said = Node::start(&restored.settings(1)).refuses();
        assert!(said.contains(&format!("lacks {name}")), "{said}");
        fs::rename(&aside, &place).expect("it is there");
    }
    nodes.push(Node::start(&restored.settings(1)));
    nodes[2].serves();
    restored.ottla(&["produce", "flights"], &lines("after", 30));
    assert_eq!(restored.ottla(&["consume", "flights"], "").lines().count(), 330);
    nodes.into_iter().for_each(Node::stop);
}

/// A controller with a new disk was ready before it voted again. An operator went on to the next disk, and the quorum was lost.
#[test]
fn disks_of_controllers_are_replaced_in_turn() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let start = |node: usize| {
        let mut settings = cluster.settings(node);
        let listener = format!("listeners=CONTROLLER://127.0.0.1:{}", cluster.ports[node - 1].1);
        settings.extend(
            ["process.roles=controller", "controller.quorum.auto.join.enable=true", &listener]
                .map(str::to_owned),
        );
        Node::start(&settings)
    };
    let mut nodes: Vec<Node> = (1..=3).map(start).collect();
    nodes.iter_mut().for_each(Node::serves);
    for node in [1, 2, 3, 1] {
        nodes.remove(0).stop();
        fs::remove_dir_all(&cluster.dirs[node - 1]).expect("it is there");
        nodes.push(start(node));
        nodes[2].serves();
    }
    nodes.into_iter().for_each(Node::stop);
}

#[test]
fn damage_is_not_restored_unasked() {
    // The version of a batch's format is wrong in the last segment, and one before the last is cut short.
    damage_is_not_restored("log.roll.hours=168", |log, batch| log[batch + 16] = 99);
    damage_is_not_restored("log.roll.ms=1", |log, batch| log.truncate(batch + 30));
}

fn damage_is_not_restored(roll: &str, damage: impl FnOnce(&mut Vec<u8>, usize)) {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, at) = (parent.path().join("data").display().to_string(), port());
    let settings =
        [format!("log.dirs={dir}"), format!("listeners=PLAINTEXT://127.0.0.1:{at}"), roll.to_owned()];
    let serve = || {
        let mut node = Node::start(&settings);
        node.serves();
        node
    };
    let node = serve();
    for what in ["first", "second", "third"] {
        ottla(at, &["produce", "flights"], &lines(what, 10));
    }
    node.stop();
    let files =
        fs::read_dir(format!("{dir}/flights-0")).expect("a log").map(|file| file.expect("a file").path());
    let has =
        |file: &PathBuf| fs::read(file).expect("it is there").windows(8).any(|window| window == b"second-0");
    let file =
        files.filter(|file| file.extension().is_some_and(|e| e == "log")).find(has).expect("a segment");
    let mut log = fs::read(&file).expect("it is there");
    let size = |log: &[u8], at: usize| {
        12 + u32::from_be_bytes(log[at + 8..at + 12].try_into().expect("four bytes")) as usize
    };
    let mut batch = 0;
    while !log[batch..batch + size(&log, batch)].windows(8).any(|window| window == b"second-0") {
        batch += size(&log, batch);
    }
    damage(&mut log, batch);
    fs::write(&file, log).expect("it is ours");

    let restore = |more: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        command.args(["restore", "--dir", &dir]).args(more);
        command
    };
    let refused = restore(&[]).output().expect("the binary is built");
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(
        !refused.status.success() && said.contains("flights-0") && said.contains("--accept-loss"),
        "{said}"
    );
    let said = run(&mut restore(&["--accept-loss"]), "");
    assert!(said.contains("flights-0 ends at offset 10, before its damage"), "{said}");
    let node = serve();
    assert_eq!(ottla(at, &["consume", "flights"], ""), lines("first", 10));
    node.stop();
}

/// A backup takes time: offsets that were copied last lay beyond the records that were copied first, and the group skipped as
/// many new ones.
#[test]
fn groups_of_a_copy_go_on_where_its_records_end() {
    let parent = tempfile::tempdir().expect("a directory");
    let dir = |name: &str| parent.path().join(name).display().to_string();
    let at = port();
    let serve =
        |dir: &str| serve(at, dir, &["offsets.topic.num.partitions=2", "group.initial.rebalance.delay.ms=0"]);
    let node = serve(&dir("data"));
    let consume = || ottla(at, &["consume", "flights", "-g", "board"], "");
    ottla(at, &["produce", "flights"], &lines("copied", 10));
    assert_eq!(consume(), lines("copied", 10));
    node.stop();
    for to in ["started", "restored"] {
        copy(&dir("data/flights-0"), &dir(&format!("{to}/flights-0")));
    }
    let node = serve(&dir("data"));
    ottla(at, &["produce", "flights"], &lines("later", 10));
    assert_eq!(consume(), lines("later", 10));
    node.stop();
    for to in ["started", "restored"] {
        copy_the_rest(&dir("data"), &dir(to));
    }
    let mut restore = Command::new(env!("CARGO_BIN_EXE_ottla"));
    let said = run(restore.args(["restore", "--dir", &dir("restored")]), "");
    assert!(said.contains("offsets of groups were copied later"), "{said}");
    for copied in ["started", "restored"] {
        let node = serve(&dir(copied));
        ottla(at, &["produce", "flights"], &lines("new", 20));
        assert_eq!(consume(), lines("new", 20), "{copied}");
        node.stop();
    }
}

/// The log of a coordinator was copied before those that its producers write to. These knew later epochs, and took new records for
/// old ones: they were acknowledged, committed and not stored.
#[test]
fn transactions_of_a_copy_are_stored() {
    let parent = tempfile::tempdir().expect("a directory");
    let dir = |name: &str| parent.path().join(name).display().to_string();
    let at = port();
    let serve = |dir: &str| serve(at, dir, &["transaction.state.log.num.partitions=1"]);
    let sell = |orders: &[&str]| {
        TokioEnv::run(1, async |env| {
            let client = Client::new(env, ClientConfig::new(&format!("127.0.0.1:{at}")));
            let created = TransactionalProducer::create(client, "shop", ProducerConfig::default()).await;
            let mut shop = created.expect("there is a coordinator");
            for order in orders {
                shop.begin().expect("none is open");
                shop.send(ProducerRecord::new("orders", order.to_string())).await.expect("it is taken");
                shop.commit().await.expect("it is stored");
            }
        });
    };
    let node = serve(&dir("data"));
    sell(&["first"]);
    node.stop();
    for to in ["started", "restored"] {
        copy(&dir("data/__transaction_state-0"), &dir(&format!("{to}/__transaction_state-0")));
    }
    let node = serve(&dir("data"));
    sell(&["second", "third", "fourth"]);
    node.stop();
    for to in ["started", "restored"] {
        copy_the_rest(&dir("data"), &dir(to));
    }
    let mut restore = Command::new(env!("CARGO_BIN_EXE_ottla"));
    run(restore.args(["restore", "--dir", &dir("restored")]), "");
    for copied in ["started", "restored"] {
        let node = serve(&dir(copied));
        sell(&["fifth", "sixth"]);
        let stored = ottla(at, &["consume", "orders"], "");
        assert_eq!(stored, "first\nsecond\nthird\nfourth\nfifth\nsixth\n", "{copied}");
        node.stop();
    }
}

/// A partition that moved while the nodes were copied lay in no copy under its name.
#[test]
fn a_partition_that_moved_during_a_backup_is_restored() {
    let parent = tempfile::tempdir().expect("a directory");
    let (original, copies) = (Cluster::new(parent.path(), "node"), Cluster::new(parent.path(), "other").dirs);
    let nodes = original.start();
    original.ottla(&["topic", "create", "moved", "-p", "1", "-r", "1"], "");
    original.ottla(&["produce", "moved"], &lines("kept", 100));
    let holder = || {
        let said = original.ottla(&["topic", "describe", "moved", "--output", "json"], "");
        let said: serde_json::Value = serde_json::from_str(&said).expect("it is JSON");
        (said["partitions"][0]["replicas"].clone(), said["partitions"][0]["leader"].as_u64().expect("an id"))
    };
    let from = holder().1 as usize;
    let to = from % 3 + 1;
    // Copy the new holder before the move, and the old one after it.
    copy(&original.dirs[to - 1], &copies[to - 1]);
    original.ottla(&["reassign", "move", &format!("moved-0={to}")], "");
    while holder() != (serde_json::json!([to]), to as u64) {
        std::thread::yield_now();
    }
    for node in (1..=3).filter(|node| *node != to) {
        copy(&original.dirs[node - 1], &copies[node - 1]);
    }
    let mut restore = Command::new(env!("CARGO_BIN_EXE_ottla"));
    let said = run(restore.args(["restore", "--dir"]).args(&copies), "");
    assert!(said.contains("moved-0 is used again"), "{said}");
    let other = Cluster::new(parent.path(), "other");
    let restored = other.start();
    assert_eq!(other.ottla(&["consume", "moved"], ""), lines("kept", 100));
    restored.into_iter().chain(nodes).for_each(Node::stop);
}

/// A copy was served at once, without what its original had acknowledged since.
#[test]
fn a_copy_leads_no_partition_that_its_original_alone_held() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let mut nodes = cluster.start();
    cluster.ottla(&["topic", "create", "alone", "-p", "1", "-r", "1"], "");
    let partition = || {
        let said = cluster.ottla(&["topic", "describe", "alone", "--output", "json"], "");
        let said: serde_json::Value = serde_json::from_str(&said).expect("it is JSON");
        said["partitions"][0].clone()
    };
    let holder = partition()["replicas"][0].as_u64().expect("an id") as usize;
    cluster.ottla(&["produce", "alone"], &lines("earlier", 10));
    let copied = format!("{}-copy", cluster.dirs[holder - 1]);
    copy(&cluster.dirs[holder - 1], &copied);
    cluster.ottla(&["produce", "alone"], &lines("later", 10));
    nodes.remove(holder - 1).stop();

    let mut settings = cluster.settings(holder);
    settings.push(format!("log.dirs={copied}"));
    let mut node = Node::start(&settings);
    node.serves();
    assert_eq!(partition()["leader"], -1);
    node.stop();
    let mut node = Node::start(&cluster.settings(holder));
    node.serves();
    assert_eq!(cluster.ottla(&["consume", "alone"], ""), lines("earlier", 10) + &lines("later", 10));
    nodes.push(node);
    nodes.into_iter().for_each(Node::stop);
}

/// A backup that was made while the node was stopped kept its vote. It elected a node that lacked what the other two had
/// acknowledged since, and the last good copy was cut.
#[test]
fn an_old_copy_of_a_stopped_node_has_no_vote() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let mut nodes = cluster.start();
    cluster.ottla(&["topic", "create", "t", "-p", "1"], "");
    cluster.ottla(&["produce", "t"], &lines("earlier", 10));
    nodes.remove(1).stop();
    let backup = format!("{}-backup", cluster.dirs[1]);
    copy(&cluster.dirs[1], &backup);
    // A copy of a node that has not run since is as good as the original.
    fs::rename(&cluster.dirs[1], format!("{}-lost", cluster.dirs[1])).expect("it is there");
    copy(&backup, &cluster.dirs[1]);
    let second = || {
        let mut node = Node::start(&cluster.settings(2));
        node.serves();
        node
    };
    nodes.insert(1, second());
    cluster.ottla(&["cluster", "status", "--wait", "60"], "");
    assert!(!cluster.ottla(&["quorum"], "").contains("observer"), "it votes");
    // The third node misses what the others acknowledge.
    drop(nodes.pop());
    cluster.ottla(&["produce", "t"], &lines("later", 10));
    nodes.clear();

    fs::remove_dir_all(&cluster.dirs[1]).expect("it is there");
    copy(&backup, &cluster.dirs[1]);
    let mut others: Vec<Node> = [1, 3].map(|node| Node::start(&cluster.settings(node))).into();
    let said = Node::start(&cluster.settings(2)).refuses();
    assert!(said.contains("has run since this copy"), "{said}");
    others.push(second());
    others.iter_mut().take(2).for_each(Node::serves);
    assert_eq!(cluster.ottla(&["consume", "t"], ""), lines("earlier", 10) + &lines("later", 10));
    others.into_iter().for_each(Node::stop);
}

/// A broker led nothing any more after a topic's directory was removed by hand.
#[test]
fn a_log_that_is_removed_by_hand_is_fetched_again() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let nodes = cluster.start();
    cluster.ottla(&["topic", "create", "t", "-p", "3"], "");
    cluster.ottla(&["produce", "t"], &lines("earlier", 30));
    for partition in 0..3 {
        fs::remove_dir_all(format!("{}/t-{partition}", cluster.dirs[0])).expect("it is there");
    }
    let log = format!("{}/t-0/00000000000000000000.log", cluster.dirs[0]);
    while !Path::new(&log).exists() {
        cluster.ottla(&["produce", "t"], &lines("meanwhile", 1));
    }
    cluster.ottla(&["cluster", "status", "--wait", "60"], "");
    let said = cluster.ottla(&["consume", "t"], "");
    assert_eq!(said.lines().filter(|line| line.starts_with("earlier")).count(), 30);
    nodes.into_iter().for_each(Node::stop);
}

/// Copies that were out of use, or not in sync, were taken without a word, and lacked what was acknowledged since.
#[test]
fn copies_that_lack_acknowledged_records_are_not_restored_unasked() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let nodes = cluster.start();
    let restore = |dirs: &[&String], more: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        command.args(["restore", "--dir"]).args(dirs).args(more);
        command
    };
    cluster.ottla(&["topic", "create", "moved", "-p", "1", "-r", "1"], "");
    let holder = || {
        let said = cluster.ottla(&["topic", "describe", "moved", "--output", "json"], "");
        let said: serde_json::Value = serde_json::from_str(&said).expect("it is JSON");
        said["partitions"][0]["replicas"].clone()
    };
    let moves_to = |node: i32| {
        if holder() == serde_json::json!([node]) {
            return;
        }
        cluster.ottla(&["reassign", "move", &format!("moved-0={node}")], "");
        while holder() != serde_json::json!([node]) {
            std::thread::yield_now();
        }
    };
    moves_to(1);
    cluster.ottla(&["produce", "moved"], &lines("earlier", 10));
    moves_to(2);
    cluster.ottla(&["produce", "moved"], &lines("later", 10));
    nodes.into_iter().for_each(Node::stop);
    // The only copy is an old backup: its node has served since.
    let old = format!("{}-old", cluster.dirs[1]);
    copy(&cluster.dirs[1], &old);
    let nodes = cluster.start();
    cluster.ottla(&["produce", "moved"], &lines("newest", 10));
    nodes.into_iter().for_each(Node::stop);
    let refused = restore(&[&cluster.dirs[0], &old, &cluster.dirs[2]], &[]).output().expect("it is built");
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && said.contains("later backups of nodes 2"), "{said}");
    // The disk of the node that has the records is lost.
    let left = [&cluster.dirs[0], &cluster.dirs[2]];
    let refused = restore(&left, &[]).output().expect("the binary is built");
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && said.contains("moved-0") && said.contains("nodes 2 too"), "{said}");
    let all: Vec<&String> = cluster.dirs.iter().collect();
    run(&mut restore(&all, &[]), "");
    let restored = cluster.start();
    let all = ["earlier", "later", "newest"].map(|what| lines(what, 10)).concat();
    assert_eq!(cluster.ottla(&["consume", "moved"], ""), all);
    restored.into_iter().for_each(Node::stop);
}

/// rsync without `--delete` leaves the marker of the clean stop that the older copy was made after.
#[test]
fn a_backup_that_was_made_anew_over_an_older_one_is_whole() {
    let parent = tempfile::tempdir().expect("a directory");
    let dir = |name: &str| parent.path().join(name).display().to_string();
    let at = port();
    let serve = |dir: &str| {
        let mut node =
            Node::start(&[format!("log.dirs={dir}"), format!("listeners=PLAINTEXT://127.0.0.1:{at}")]);
        node.serves();
        node
    };
    let node = serve(&dir("data"));
    ottla(at, &["produce", "flights"], &lines("older", 10));
    node.stop();
    copy(&dir("data"), &dir("backup"));
    assert!(Path::new(&dir("backup/.kafka_cleanshutdown")).exists());
    let node = serve(&dir("data"));
    ottla(at, &["produce", "flights"], &lines("newer", 10));
    copy(&dir("data"), &dir("backup"));
    ottla(at, &["produce", "flights"], &lines("later", 10));
    drop(node);
    let node = serve(&dir("backup"));
    assert_eq!(ottla(at, &["consume", "flights"], ""), lines("older", 10) + &lines("newer", 10));
    node.stop();
}

/// The data was moved to another disk, and later somebody started the node with the old settings.
#[test]
fn an_old_directory_does_not_vote_after_its_data_was_moved() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let mut nodes = cluster.start();
    nodes.pop().expect("there are three").stop();
    let moved = format!("{}-moved", cluster.dirs[2]);
    copy(&cluster.dirs[2], &moved);
    let mut settings = cluster.settings(3);
    settings.push(format!("log.dirs={moved}"));
    let mut third = Node::start(&settings);
    third.serves();
    nodes.pop().expect("there are two").stop();
    // Only the nodes 1 and 3 know of this topic.
    cluster.ottla(&["topic", "create", "later", "-p", "1"], "");
    cluster.ottla(&["produce", "later"], &lines("later", 350));
    third.stop();
    nodes.pop().expect("there is one").stop();

    let mut old = Node::start(&cluster.settings(3));
    let mut second = Node::start(&cluster.settings(2));
    let said = old.refuses();
    assert!(said.contains("node 3 has run with another log directory"), "{said}");
    let said = Node::start(&cluster.settings(3)).refuses();
    assert!(said.contains("node 3 has run with another log directory"), "a second start is no other: {said}");
    let mut first = Node::start(&cluster.settings(1));
    first.serves();
    second.serves();
    assert_eq!(cluster.ottla(&["consume", "later"], "").lines().count(), 350);
    [first, second].into_iter().for_each(Node::stop);
}

#[test]
fn a_controller_on_an_old_directory_takes_no_metadata_from_a_broker() {
    let parent = tempfile::tempdir().expect("a directory");
    let (clients, controllers) = (port(), port());
    let dir = |name: &str| parent.path().join(name).display().to_string();
    let start = |id: u8, role: &str, listener: String, name: &str| {
        Node::start(&[
            format!("node.id={id}"),
            format!("process.roles={role}"),
            format!("controller.quorum.voters=1@127.0.0.1:{controllers}"),
            format!("listeners={listener}"),
            format!("log.dirs={}", dir(name)),
        ])
    };
    let controller = |name| start(1, "controller", format!("CONTROLLER://127.0.0.1:{controllers}"), name);
    let broker = || start(2, "broker", format!("PLAINTEXT://127.0.0.1:{clients}"), "broker");
    let with_both = |work: &dyn Fn()| {
        let (controller, mut broker) = (controller("latest"), broker());
        broker.serves();
        work();
        broker.stop();
        controller.stop();
    };
    with_both(&|| ());
    copy(&dir("latest"), &dir("old"));
    with_both(&|| {
        ottla(clients, &["topic", "create", "flights", "-p", "1"], "");
        ottla(clients, &["produce", "flights"], "UA 1545\n");
    });

    let old = controller("old");
    // A service manager starts the broker again and again.
    for _ in 0..3 {
        let said = broker().refuses();
        assert!(said.contains("Start node 1 with its latest log directory"), "{said}");
    }
    old.stop();
    with_both(&|| assert_eq!(ottla(clients, &["consume", "flights"], ""), "UA 1545\n"));
}
