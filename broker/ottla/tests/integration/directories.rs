//! The effects of a broker on its log directory, and on one that is not its own: the real binary, as an
//! operator starts it.

use std::{
    collections::BTreeMap,
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    path::Path,
    time::Duration,
};

use ottla_client::{
    Client, ClientConfig,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::env::{Env, until};
use ottla_harness::{Node, ottla, port};
use ottla_net::env::TokioEnv;

/// Every file and directory below `dir` by its path, with a file's bytes.
type Tree = BTreeMap<String, Option<Vec<u8>>>;

fn tree(dir: &Path) -> Tree {
    let (mut found, mut dirs) = (Tree::new(), vec![dir.to_owned()]);
    while let Some(inside) = dirs.pop() {
        for entry in fs::read_dir(inside).into_iter().flatten() {
            let path = entry.expect("it can be listed").path();
            let name = path.strip_prefix(dir).expect("it lies there").display().to_string();
            if path.is_dir() {
                found.insert(name, None);
                dirs.push(path);
            } else if let Ok(contents) = fs::read(&path) {
                // A broker that runs may have removed it since it was listed.
                found.insert(name, Some(contents));
            }
        }
    }
    found
}

/// Writes files by their paths, and the directories that they lie in.
fn write(dir: &Path, files: &[(&str, &str)]) {
    for (path, contents) in files {
        let path = dir.join(path);
        fs::create_dir_all(path.parent().expect("it lies in a directory")).expect("it can be made");
        fs::write(path, contents).expect("it can be written");
    }
}

/// The settings of a node alone.
fn alone(dir: &Path, at: u16, more: &[&str]) -> Vec<String> {
    let own = [format!("log.dirs={}", dir.display()), format!("listeners=PLAINTEXT://127.0.0.1:{at}")];
    own.into_iter().chain(more.iter().map(|s| (*s).to_owned())).collect()
}

fn serving(dir: &Path, at: u16) -> Node {
    let mut node = Node::start(&alone(dir, at, &[]));
    node.serves();
    node
}

/// `meta.properties` as Kafka 4.3.1 writes it.
const KAFKA_META: &str = "#\n#Thu Dec 17 21:29:56 UTC 2026\nnode.id=1\ndirectory.id=JnJNUlvCb5T95epDWYxxIA\nversion=1\n\
                          cluster.id=5L6g3nShT-eMCtK--X86sw\n";
const KAFKA_VOTE: &str = r#"{"clusterId":"","leaderId":1,"leaderEpoch":1,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1}],"data_version":0}"#;

#[test]
fn a_directory_of_kafka_is_left_as_it_was() {
    let partition: &[(&str, &str)] = &[
        ("orders-0/00000000000000000000.log", "records"),
        ("orders-0/partition.metadata", "version: 0\ntopic_id: HR6Sptf8Rc2K6XHI1ELYYA"),
        ("recovery-point-offset-checkpoint", "0\n1\norders 0 500\n"),
        (".lock", ""),
    ];
    let with_metadata: &[(&str, &str)] = &[
        ("meta.properties", KAFKA_META),
        ("bootstrap.checkpoint", "features"),
        ("__cluster_metadata-0/quorum-state", KAFKA_VOTE),
        ("__cluster_metadata-0/00000000000000000000.log", "records"),
    ];
    // The others have their metadata in another directory, or in ZooKeeper.
    let of_zookeeper =
        "#\n#Thu Dec 17 21:29:56 UTC 2020\nbroker.id=1\nversion=0\ncluster.id=5L6g3nShT-eMCtK--X86sw\n";
    for files in [with_metadata, &[("meta.properties", KAFKA_META)], &[("meta.properties", of_zookeeper)]] {
        let dir = tempfile::tempdir().expect("a directory");
        write(dir.path(), partition);
        write(dir.path(), files);
        let before = tree(dir.path());
        let said = Node::start(&alone(dir.path(), 0, &[])).refuses();
        assert!(said.contains("belongs to Apache Kafka") && said.contains("ottla link create"), "{said}");
        let mut restore = std::process::Command::new(env!("CARGO_BIN_EXE_ottla"));
        let restored = restore.args(["restore", "--accept-loss", "--dir"]).arg(dir.path()).output();
        assert!(!restored.expect("it runs").status.success());
        let setting = format!("log.dirs={}", dir.path().display());
        let doctor = ottla_harness::tool(0, &["doctor", "--set", &setting]).output().expect("it runs");
        let said = String::from_utf8_lossy(&doctor.stdout);
        assert!(!doctor.status.success() && said.contains("belongs to Apache Kafka"), "{said}");
        assert_eq!(tree(dir.path()), before);
    }
}

#[test]
fn a_refused_start_changes_nothing() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, missing, own) = (parent.path().join("data"), parent.path().join("no/data"), port());
    serving(&dir, own).stop();
    let other = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let taken = other.local_addr().expect("it is bound").port();
    let before = tree(parent.path());
    let at_taken_http = format!("ottla.http.listener=127.0.0.1:{taken}");
    for (dir, at, setting, culprit) in [
        (&dir, own, "node.id=2", "node.id: "),
        (&dir, own, "cluster.id=AAECAwQFBgcICQoLDA0ODw", "cluster.id: "),
        (&dir, taken, "node.id=1", "setting listeners"),
        (&missing, taken, "node.id=1", "setting listeners"),
        (&missing, own, at_taken_http.as_str(), "setting ottla.http.listener"),
        (&dir, own, "cluster.id=mine", "cluster.id: "),
        (&missing, own, "process.roles=broker", "controller.quorum.bootstrap.servers: "),
        (&missing, own, "group.consumer.migration.policy=none", "group.consumer.migration.policy: "),
        (&missing, own, "advertised.listeners=OTHER://127.0.0.1:1", "advertised.listeners: "),
        (&missing, own, "ottla.format.directory=false", "ottla.format.directory=false forbids formatting it"),
    ] {
        let said = Node::start(&alone(dir, at, &[setting])).refuses();
        assert!(said.contains(culprit), "{setting}: {said}");
        assert_eq!(tree(parent.path()), before, "{setting}: {said}");
    }
    let node = serving(&dir, own);
    let said = Node::start(&alone(&dir, own, &[])).refuses();
    assert!(said.contains("in use by another process"), "the port is taken by the same one: {said}");
    node.stop();
}

/// A drill beside the original wrote into the original's partition.
#[test]
fn a_copy_with_a_link_to_a_partition_is_not_restored() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, elsewhere, at) = (parent.path().join("data"), parent.path().join("elsewhere"), port());
    let node = serving(&dir, at);
    ottla(at, &["produce", "orders"], "one\n");
    node.stop();
    fs::rename(dir.join("orders-0"), &elsewhere).expect("it is there");
    std::os::unix::fs::symlink(&elsewhere, dir.join("orders-0")).expect("the name is free");
    let before = tree(parent.path());
    let told = ottla_harness::tool(at, &["restore", "--dir"]).arg(&dir).output().expect("it runs");
    assert!(String::from_utf8_lossy(&told.stderr).contains("orders-0 is a link"), "{told:?}");
    assert_eq!(tree(parent.path()), before);
}

/// A producer that lived through a restore shared its id with a new one, and its records passed for repetitions.
#[test]
fn each_restore_of_a_backup_gives_other_producer_ids() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, at) = (parent.path().join("data"), port());
    let first_id = |dir: &Path| {
        let node = serving(dir, at);
        ottla(at, &["produce", "orders"], "one\n");
        let id = TokioEnv::run(1, async |env| {
            let client = Client::new(env, ClientConfig::new(&format!("127.0.0.1:{at}")));
            let producers = client.describe_producers("orders", 0).await.expect("it is led");
            producers.iter().map(|producer| producer.producer_id).max()
        });
        node.stop();
        id.expect("the command is an idempotent producer")
    };
    first_id(&dir);
    let backup = tree(&dir);
    let mut ids = vec![first_id(&dir)];
    // A snapshot of the volume looks like the original, so that a plain start must not count on from its last block either.
    assert!(1_000_000 < ids[0], "{ids:?}");
    for (name, uses_command) in [("a", false), ("b", false), ("c", true), ("d", true)] {
        let copy = parent.path().join(name);
        for (path, bytes) in
            backup.iter().filter_map(|(path, bytes)| Some((copy.join(path), bytes.as_ref()?)))
        {
            fs::create_dir_all(path.parent().expect("it lies in a directory")).expect("it can be made");
            fs::write(path, bytes).expect("it can be written");
        }
        if uses_command {
            write(&copy, &[("notes-2026", "a file with the name of a partition")]);
            ottla(at, &["restore", "--dir", &copy.display().to_string()], "");
        }
        let id = first_id(&copy);
        assert!(!ids.contains(&id), "{id} was given before: {ids:?}");
        ids.push(id);
    }
}

#[test]
fn a_start_says_that_it_begins_with_no_data() {
    let parent = tempfile::tempdir().expect("a directory");
    let dir = parent.path().join("data");
    let greeting = |node: &mut Node| {
        let mut out = BufReader::new(node.0.stdout.take().expect("it is piped"));
        let mut line = String::new();
        out.read_line(&mut line).expect("it is text");
        line
    };
    let mut node = Node::start(&alone(&dir, port(), &[]));
    let first = greeting(&mut node);
    assert!(first.contains("(formatted now, for a new cluster)"), "{first}");
    let mut log = node.0.stderr.take().expect("it is piped");
    node.stop();
    let mut said = String::new();
    log.read_to_string(&mut said).expect("it is text");
    assert!(said.contains("WARN") && said.contains("has no data: formatting it for a new cluster"), "{said}");
    let mut node = Node::start(&alone(&dir, port(), &["ottla.format.directory=false"]));
    let second = greeting(&mut node);
    assert!(second.contains("ottla serves") && !second.contains("formatted"), "{second}");
    node.stop();
}

/// The marker of its clean stop vouched for checkpoints from before the crash, and the segments behind them were set aside.
#[test]
fn a_run_as_a_controller_alone_leaves_a_crash_to_be_recovered() {
    let dir = tempfile::tempdir().expect("a directory");
    let (at, controller) = (port(), format!("127.0.0.1:{}", port()));
    let start = |roles: &str, clients: &str| {
        let mut node = Node::start(&[
            "node.id=1".to_owned(),
            format!("process.roles={roles}"),
            format!("controller.quorum.voters=1@{controller}"),
            format!("listeners={clients}CONTROLLER://{controller}"),
            format!("log.dirs={}", dir.path().display()),
        ]);
        node.serves();
        node
    };
    let as_broker = || start("broker,controller", &format!("PLAINTEXT://127.0.0.1:{at},"));
    let node = as_broker();
    ottla(at, &["topic", "create", "orders", "--config", "segment.bytes=1048576"], "");
    ottla(at, &["produce", "orders"], "first\n");
    node.stop();
    let node = as_broker();
    ottla(at, &["produce", "orders"], &format!("{}\n", "x".repeat(1000)).repeat(3000));
    drop(node);
    start("controller", "").stop();
    let node = as_broker();
    assert_eq!(ottla(at, &["consume", "orders"], "").lines().count(), 3001);
    node.stop();
}

#[test]
fn only_what_is_needless_is_removed() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, at) = (parent.path(), port());
    let node = serving(dir, at);
    for topic in ["orders", "gone"] {
        ottla(at, &["produce", topic], "one\ntwo\n");
    }
    node.stop();
    let before = tree(dir);
    let node = serving(dir, at);
    ottla(at, &["topic", "delete", "gone"], "");
    node.stop();
    // A topic that was deleted before the last stop comes back from a backup.
    let bring_back = |prefix: &str| {
        for (name, contents) in before.iter().filter(|(name, _)| name.starts_with(prefix)) {
            match contents {
                None => fs::create_dir(dir.join(name)).expect("it is gone"),
                Some(bytes) => fs::write(dir.join(name), bytes).expect("it can be written"),
            }
        }
    };
    let strays =
        || tree(dir).into_keys().filter(|name| name.starts_with("gone-0") && name.contains("-stray"));
    for knows_last_stop in [true, false] {
        bring_back("gone-0");
        if !knows_last_stop {
            fs::remove_file(dir.join("replication-offset-checkpoint")).expect("it is there");
        }
        serving(dir, at).stop();
        assert!(
            strays().any(|name| name.ends_with("-stray/00000000000000000000.log")),
            "{:?}",
            tree(dir).keys()
        );
        let aside = strays().next().expect("the directory stands before its files");
        fs::remove_dir_all(dir.join(aside)).expect("it is there");
    }
    let foreign: &[(&str, &str)] = &[
        ("backup-20261217/00000000000000000000.log", "a copy"),
        ("notes/to-delete", "a note"),
        ("notes-delete/a", "a note"),
        ("orders-0.old-delete/a", "a note"),
    ];
    write(dir, foreign);
    let unknown = ("lost-0/partition.metadata", "version: 0\ntopic_id: HR6Sptf8Rc2K6XHI1ELYYA\n");
    write(dir, &[unknown, ("lost-0/00000000000000000000.log", "records")]);
    // A broker that was down when its topic was deleted has served without that, and finds the topic at its next start.
    bring_back("gone-0");
    bring_back("replication-offset-checkpoint");
    let own = fs::read_to_string(dir.join("gone-0/partition.metadata")).expect("it is back");
    write(dir, &[("saved-20261217/partition.metadata", &own), ("saved-20261217/notes", "the last copy")]);
    write(dir, &[("gone-1.HR6Sptf8Rc2K6XHI1ELYYA-delete/00000000000000000000.log", "records")]);

    let node = serving(dir, at);
    let is_gone = || !tree(dir).keys().any(|name| name.starts_with("gone"));
    TokioEnv::run(1, async |env| {
        while !is_gone() {
            env.sleep(Duration::from_millis(1)).await;
        }
    });
    let now = tree(dir);
    for (path, contents) in foreign {
        assert_eq!(now.get(*path), Some(&Some(contents.as_bytes().to_vec())), "{path}");
    }
    assert!(
        now.keys().any(|name| name.starts_with("saved-") && name.ends_with("-stray/notes")),
        "{:?}",
        now.keys()
    );
    let strays: Vec<&String> = now.keys().filter(|name| name.starts_with("lost-0")).collect();
    assert!(strays.len() == 3 && strays[0].ends_with("-stray"), "{strays:?}");
    assert_eq!(ottla(at, &["consume", "orders"], ""), "one\ntwo\n");
    // A topic that takes the name of somebody's directory gets an empty log.
    ottla(at, &["topic", "create", "backup", "-p", "1"], "");
    fs::create_dir(dir.join("later-0")).expect("nobody has it");
    write(dir, &[("later-0/00000000000000000000.log", "somebody's")]);
    ottla(at, &["produce", "later"], "three\n");
    assert_eq!(ottla(at, &["consume", "later"], ""), "three\n");
    let kept = tree(dir);
    let is_kept = |(name, contents): (&String, &Option<Vec<u8>>)| {
        name.starts_with("later-0.") && contents.as_deref() == Some(&b"somebody's"[..])
    };
    assert!(kept.iter().any(is_kept), "{:?}", kept.keys());
    node.stop();
}

#[test]
fn a_directory_without_its_checkpoints_opens_whole() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, at) = (parent.path(), port());
    // Each record has a segment of its own, and the metadata begins behind a snapshot soon.
    let settings = alone(
        dir,
        at,
        &[
            "log.roll.ms=1",
            "log.retention.check.interval.ms=5",
            "metadata.log.segment.ms=1",
            "metadata.log.max.record.bytes.between.snapshots=1",
            "metadata.max.retention.bytes=1",
        ],
    );
    let mut node = Node::start(&settings);
    node.serves();
    ottla(at, &["topic", "create", "orders", "-p", "1", "-c", "retention.bytes=1"], "");
    for line in ["one\n", "two\n", "three\n"] {
        ottla(at, &["produce", "orders"], line);
    }
    let first = dir.join("__cluster_metadata-0/00000000000000000000.log");
    let segments = || {
        let names =
            fs::read_dir(dir.join("orders-0")).expect("it is there").flatten().map(|file| file.file_name());
        names.filter(|name| name.to_string_lossy().ends_with(".log")).count()
    };
    for n in 0.. {
        if !first.exists() && segments() == 1 {
            break;
        }
        ottla(at, &["topic", "create", &format!("other-{n}"), "-p", "1"], "");
    }
    let topics = ottla(at, &["topic", "list"], "");
    drop(node);
    for file in ["recovery-point-offset-checkpoint", "log-start-offset-checkpoint"] {
        fs::remove_file(dir.join(file)).expect("every directory has it");
    }

    let node = serving(dir, at);
    assert_eq!(ottla(at, &["topic", "list"], ""), topics);
    assert_eq!(ottla(at, &["consume", "orders"], ""), "three\n");
    let strays: Vec<String> = tree(dir).into_keys().filter(|name| name.contains("stray")).collect();
    assert!(strays.is_empty(), "{strays:?}");
    node.stop();
}

/// One wrong digit removed the records below it, and from all copies once that broker led.
#[test]
fn a_wrong_log_start_removes_no_records() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, at) = (parent.path(), port());
    let node = serving(dir, at);
    ottla(at, &["topic", "create", "orders", "-p", "1"], "");
    ottla(at, &["produce", "orders"], "deleted\none\ntwo\nthree\n");
    ottla(at, &["topic", "trim", "orders", "--before", "1"], "");
    node.stop();
    let file = dir.join("log-start-offset-checkpoint");
    for (right, wrong) in [("orders 0 1", "orders 0 3"), ("orders# 0 1", "orders# 0 9")] {
        let text = fs::read_to_string(&file).expect("a checkpoint");
        assert!(text.contains(right), "{text}");
        fs::write(&file, text.replace(right, wrong)).expect("it is written");
        let node = serving(dir, at);
        assert_eq!(ottla(at, &["consume", "orders"], ""), "one\ntwo\nthree\n", "{wrong}");
        node.stop();
    }
}

/// The directory passed for an earlier topic's. An empty log took its place, and the other replicas cut theirs to match.
#[test]
fn a_wrong_character_in_a_topics_id_costs_no_records() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, at) = (parent.path(), port());
    let node = serving(dir, at);
    ottla(at, &["produce", "orders"], "kept\n");
    node.stop();
    let file = dir.join("orders-0/partition.metadata");
    let right = fs::read(&file).expect("each partition has it");
    let (mut wrong, within) = (right.clone(), right.len() - 10);
    wrong[within] = if right[within] == b'A' { b'z' } else { b'A' };
    fs::write(&file, wrong).expect("it is written");
    let node = serving(dir, at);
    assert_eq!(ottla(at, &["consume", "orders"], ""), "kept\n");
    node.stop();
    assert_eq!(fs::read(&file).expect("it is there"), right);
}

/// The node waited for ever for a majority of controllers.
#[test]
fn a_single_node_with_a_wrong_directory_id_is_told_the_right_one() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, at) = (parent.path(), port());
    serving(dir, at).stop();
    let text = fs::read_to_string(dir.join("meta.properties")).expect("it is there");
    let right = text.lines().find(|line| line.starts_with("directory.id=")).expect("it has one");
    write(dir, &[("meta.properties", &text.replace(right, "directory.id=JnJNUlvCb5T95epDWYxxIA"))]);
    let said = Node::start(&alone(dir, at, &[])).refuses();
    assert!(said.contains(right), "{said}");
    write(dir, &[("meta.properties", &text)]);
    serving(dir, at).stop();
}

#[test]
fn metadata_from_a_backup_is_made_to_agree_with_the_logs() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, at) = (parent.path().join("data"), port());
    let metadata = dir.join("__cluster_metadata-0");
    let write = |line: &str| {
        let node = serving(&dir, at);
        ottla(at, &["produce", "orders", "-p", "0"], line);
        node.stop();
    };
    write("one\n");
    let backup = tree(&metadata);
    // Each start begins a leader epoch of which the backup knows nothing.
    ["two\n", "three\n", "four\n"].into_iter().for_each(write);
    fs::remove_dir_all(&metadata).expect("it is there");
    assert!(Node::start(&alone(&dir, at, &[])).refuses().contains("ottla restore"));
    fs::create_dir(&metadata).expect("it is gone");
    for (name, contents) in backup {
        fs::write(metadata.join(name), contents.expect("a file")).expect("it can be written");
    }
    assert!(Node::start(&alone(&dir, at, &[])).refuses().contains("ottla restore"));

    ottla_harness::run(
        std::process::Command::new(env!("CARGO_BIN_EXE_ottla")).args(["restore", "--dir"]).arg(&dir),
        "",
    );
    let node = serving(&dir, at);
    ottla(at, &["produce", "orders", "-p", "0"], "five\n");
    // The process is killed: what it wrote is checked at the next start.
    drop(node);
    let node = serving(&dir, at);
    assert_eq!(ottla(at, &["consume", "orders"], ""), "one\ntwo\nthree\nfour\nfive\n");
    node.stop();
}

#[test]
fn a_long_name_can_be_used_again() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, at, name) = (parent.path(), port(), "t".repeat(249));
    let node = serving(dir, at);
    ottla(at, &["topic", "create", &name, "-p", "2"], "");
    ottla(at, &["produce", &name], "old\n");
    ottla(at, &["topic", "delete", &name], "");
    ottla(at, &["topic", "create", &name, "-p", "2"], "");
    ottla(at, &["produce", &name], "new\n");
    node.stop();
    let node = serving(dir, at);
    assert_eq!(ottla(at, &["consume", &name], ""), "new\n");
    node.stop();
}

#[test]
fn a_closed_log_stops_no_broker() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, at) = (parent.path(), port());
    let mut node = serving(dir, at);
    drop(node.0.stderr.take());
    let mut stream = TcpStream::connect(("127.0.0.1", at)).expect("it listens");
    stream.write_all(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n").expect("it reads");
    // The broker logs a warning as it closes the connection.
    let ended = stream.read_to_end(&mut Vec::new());
    assert!(ended.is_ok() || ended.is_err_and(|e| e.kind() == std::io::ErrorKind::ConnectionReset));
    ottla(at, &["produce", "orders"], "one\n");
    node.stop();
    let mut refused = Node::start(&alone(dir, at, &["node.id=2"]));
    drop(refused.0.stderr.take());
    assert_eq!(refused.0.wait().expect("it ends").code(), Some(2), "it ends as it does with a reader");
}

/// Whether a broker acknowledges a record soon.
fn acknowledges(at: u16, value: &'static str) -> bool {
    TokioEnv::run(1, async |env| {
        let client = Client::new(env, ClientConfig::new(&format!("127.0.0.1:{at}")));
        let config =
            ProducerConfig { delivery_timeout: Duration::from_millis(500), ..ProducerConfig::default() };
        let record =
            ProducerRecord { topic: "orders".into(), value: Some(value.into()), ..ProducerRecord::default() };
        Producer::create(client, config).expect("it can be").deliver(record).await.is_ok()
    })
}

#[test]
fn a_lost_directory_takes_no_records() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, aside, at) = (parent.path().join("data"), parent.path().join("aside"), port());
    for replaced in [false, true] {
        let mut node = serving(&dir, at);
        ottla(at, &["produce", "orders"], "kept\n");
        fs::rename(&dir, &aside).expect("it is there");
        if replaced {
            fs::create_dir(&dir).expect("it is gone");
        }
        assert!(!acknowledges(at, "lost"), "the record is in a directory that is gone");
        let said = node.refuses();
        assert!(said.contains("log.dirs") && said.contains("deleted, replaced or unmounted"), "{said}");
        assert_eq!(tree(&dir), Tree::new(), "nothing was written to what took its place");
        if replaced {
            fs::remove_dir(&dir).expect("it is empty");
        }
        fs::rename(&aside, &dir).expect("it is there");
    }
    let node = serving(&dir, at);
    // Records that were not acknowledged may be there too.
    let stored = ottla(at, &["consume", "orders"], "");
    assert_eq!(stored.lines().filter(|line| *line == "kept").count(), 2, "{stored}");
    node.stop();
}

/// The node ended at the next change of metadata, and did not start again.
#[test]
fn a_metadata_log_that_is_removed_or_emptied_under_its_node_is_written_again() {
    for is_removed in [true, false] {
        let (dir, at) = (tempfile::tempdir().expect("a directory"), port());
        let mut node = serving(dir.path(), at);
        ottla(at, &["produce", "orders"], "kept\n");
        let log = dir.path().join("__cluster_metadata-0/00000000000000000000.log");
        if is_removed { fs::remove_file(log) } else { fs::write(log, "") }.expect("it is there");
        let mut said =
            BufReader::new(node.0.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
        assert!(said.any(|line| line.contains("was rewritten from memory")));
        // A checkpoint later, a new segment takes the next record.
        let is_new = |name: &String| name.ends_with(".log") && name != "00000000000000000000.log";
        while !tree(&dir.path().join("__cluster_metadata-0")).keys().any(is_new) {
            assert!(node.0.try_wait().expect("it is a child").is_none(), "the node has ended");
        }
        ottla(at, &["produce", "later"], "kept\n");
        node.stop();
        let node = serving(dir.path(), at);
        assert_eq!(["orders", "later"].map(|topic| ottla(at, &["consume", topic], "")), ["kept\n"; 2]);
        node.stop();
    }
}

#[test]
fn a_broker_whose_files_are_deleted_ends() {
    let parent = tempfile::tempdir().expect("a directory");
    let mut node = serving(parent.path(), port());
    fs::remove_file(parent.path().join("meta.properties")).expect("it is there");
    let said = node.refuses();
    assert!(said.contains("log.dirs") && said.contains("the files of the directory were deleted"), "{said}");
}

#[test]
fn a_controller_that_loses_its_directory_is_fenced() {
    let parent = tempfile::tempdir().expect("a directory");
    let ports: Vec<(u16, u16)> = (0..3).map(|_| (port(), port())).collect();
    let voters: Vec<String> =
        ports.iter().zip(1..).map(|((_, at), n)| format!("{n}@127.0.0.1:{at}")).collect();
    let dir = |n: i32| parent.path().join(format!("n{n}"));
    let mut nodes: Vec<Node> = (1..=3)
        .map(|n| {
            let (clients, controllers) = ports[n as usize - 1];
            Node::start(&[
                format!("node.id={n}"),
                format!("controller.quorum.voters={}", voters.join(",")),
                format!("listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{controllers}"),
                format!("log.dirs={}", dir(n).display()),
                "min.insync.replicas=2".to_owned(),
            ])
        })
        .collect();
    nodes.iter_mut().for_each(Node::serves);
    let controller = TokioEnv::run(1, async |env| {
        let addresses: Vec<String> = ports.iter().map(|(at, _)| format!("127.0.0.1:{at}")).collect();
        let client = Client::new(env.clone(), ClientConfig::new(&addresses.join(",")));
        client.create_topic("orders", 1, 3, &[]).await.expect("it is made");
        let controller =
            client.describe_quorum().await.expect("it is told").topics[0].partitions[0].leader_id;
        fs::rename(dir(controller), parent.path().join("aside")).expect("it is there");
        let fenced = async {
            // During the election a broker may not know the controller.
            while !client.describe_cluster().await.is_ok_and(|cluster| {
                cluster.brokers.iter().any(|broker| broker.broker_id == controller && broker.is_fenced)
            }) {
                env.sleep(Duration::from_millis(20)).await;
            }
        };
        until(env.sleep(Duration::from_secs(60)), fenced).await.expect("it is fenced");
        let record = ProducerRecord {
            topic: "orders".into(),
            value: Some("kept by two".into()),
            ..ProducerRecord::default()
        };
        let producer = Producer::create(client, ProducerConfig::default()).expect("it can be");
        producer.deliver(record).await.expect("two others are in sync");
        controller
    });
    assert!(!dir(controller).exists(), "nothing was written to its place");
    // The node runs until an operator stops it: a restart by a supervisor would format an empty directory.
    nodes.remove(controller as usize - 1).stop();
}

#[test]
fn a_copy_of_a_running_directory_serves_what_it_has() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, copy, at) = (parent.path().join("data"), parent.path().join("copy"), port());
    // A checkpoint follows each write at once.
    let settings = alone(&dir, at, &["log.flush.offset.checkpoint.interval.ms=1"]);
    let mut node = Node::start(&settings);
    node.serves();
    ottla(at, &["produce", "orders"], "one\ntwo\n");
    let checkpoint = dir.join("recovery-point-offset-checkpoint");
    let is_covered = |end: &str| {
        let line = format!("\norders 0 {end}\n");
        // The file is replaced while it is read here.
        fs::read_to_string(&checkpoint).is_ok_and(|text| text.contains(&line))
    };
    TokioEnv::run(1, async |env| {
        while !is_covered("2") {
            env.sleep(Duration::from_millis(1)).await;
        }
    });
    // The logs are copied first, the checkpoints after more was written: as `tar --sort=name` does it.
    let early = tree(&dir);
    ottla(at, &["produce", "orders"], "three\n");
    ottla(at, &["produce", "later"], "four\n");
    TokioEnv::run(1, async |env| {
        while !is_covered("3") {
            env.sleep(Duration::from_millis(1)).await;
        }
    });
    let late = tree(&dir);
    fs::create_dir(&copy).expect("it is new");
    for (name, contents) in late.iter().filter(|(name, _)| !name.contains('/') || name.starts_with("later-0"))
    {
        match contents {
            None => fs::create_dir_all(copy.join(name)).expect("it can be made"),
            Some(bytes) => fs::write(copy.join(name), bytes).expect("it can be written"),
        }
    }
    for (name, contents) in early.iter().filter(|(name, _)| name.contains('/')) {
        fs::write(copy.join(name), contents.as_ref().expect("a file")).expect("it can be written");
    }
    node.stop();

    let mut node = Node::start(&alone(&copy, at, &[]));
    node.serves();
    assert_eq!(ottla(at, &["consume", "orders"], ""), "one\ntwo\n");
    ottla(at, &["produce", "orders"], "another\n");
    let mut log = node.0.stderr.take().expect("it is piped");
    node.stop();
    let mut said = String::new();
    log.read_to_string(&mut said).expect("it is text");
    assert!(said.contains("orders-0 ends at offset 2: it was copied while"), "{said}");
    assert!(said.contains("later-0 was renamed to later-0."), "{said}");
    let node = serving(&copy, at);
    assert_eq!(ottla(at, &["consume", "orders"], ""), "one\ntwo\nanother\n");
    node.stop();

    // In an original the same is damage.
    let log = dir.join("orders-0/00000000000000000000.log");
    let whole = fs::read(&log).expect("it is there");
    fs::remove_file(dir.join(".kafka_cleanshutdown")).expect("it was stopped");
    fs::write(&log, &whole[..whole.len() - 1]).expect("it can be written");
    let mut node = Node::start(&alone(&dir, at, &[]));
    node.serves();
    let mut log = node.0.stderr.take().expect("it is piped");
    drop(node);
    log.read_to_string(&mut said).expect("it is text");
    assert!(
        said.contains("orders-0 is offline") && said.contains("recovery-point-offset-checkpoint"),
        "{said}"
    );
}

/// A file system that takes `Orders-0` and `orders-0` for one name, as those of other systems do: here by a link.
#[test]
fn topics_whose_names_differ_in_case_share_no_directory() {
    let dir = tempfile::tempdir().expect("a directory");
    let at = port();
    let mut node = serving(dir.path(), at);
    ottla(at, &["produce", "Orders"], "kept\n");
    std::os::unix::fs::symlink(dir.path().join("Orders-0"), dir.path().join("orders-0")).expect("a link");
    ottla(at, &["topic", "create", "orders"], "");
    assert_eq!(ottla(at, &["consume", "Orders", "-n", "1"], ""), "kept\n");
    node.stop();
    node = serving(dir.path(), at);
    assert_eq!(ottla(at, &["consume", "Orders", "-n", "1"], ""), "kept\n");
    ottla(at, &["produce", "Orders"], "more\n");
    ottla(at, &["topic", "delete", "orders"], "");
    assert_eq!(ottla(at, &["consume", "Orders", "-n", "2"], ""), "kept\nmore\n");
    node.stop();
}

/// Checkpoint lines without their directory would make the new topic count as damaged.
#[test]
fn an_earlier_topics_directory_stays_until_its_checkpoint_lines_are_gone() {
    let parent = tempfile::tempdir().expect("a directory");
    let (dir, at) = (parent.path(), port());
    let node = serving(dir, at);
    ottla(at, &["produce", "orders"], "old\n");
    node.stop();
    write(dir, &[("orders-0/partition.metadata", "version: 0\ntopic_id: HR6Sptf8Rc2K6XHI1ELYYA\n")]);
    let has_stray = || tree(dir).keys().any(|name| name.ends_with("-stray"));

    // The checkpoint cannot be replaced while a directory has the name of its temporary file.
    let obstacle = dir.join("recovery-point-offset-checkpoint.tmp");
    fs::create_dir(&obstacle).expect("the name is free");
    drop(serving(dir, at));
    assert!(!has_stray());

    fs::remove_dir(obstacle).expect("it is there");
    let node = serving(dir, at);
    assert!(has_stray());
    ottla(at, &["produce", "orders"], "new\n");
    assert_eq!(ottla(at, &["consume", "orders"], ""), "new\n");
    node.stop();
}
