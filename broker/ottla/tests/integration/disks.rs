//! Several log directories, with the real binary and the commands of an operator.

use std::{
    fs,
    path::{Path, PathBuf},
};

use ottla_admin::{log_dirs, nodes::Nodes};
use ottla_client::{Client, ClientConfig, TokioEnv};
use ottla_harness::{Node, ottla, port, refused, run, tool, wait_for};
use serde_json::Value;

use crate::remedies::{remedies, until_says, until_served};

const RECORDS: usize = 120;

struct Machine {
    root: tempfile::TempDir,
    port: u16,
}

impl Machine {
    fn new() -> Machine {
        Machine { root: tempfile::tempdir().unwrap(), port: port() }
    }

    fn path(&self, dir: &str) -> String {
        self.root.path().join(dir).display().to_string()
    }

    fn start(&self, dirs: &[&str], more: &[&str]) -> Node {
        let dirs = Vec::from_iter(dirs.iter().map(|dir| self.path(dir))).join(",");
        let own = [format!("log.dirs={dirs}"), format!("listeners=PLAINTEXT://127.0.0.1:{}", self.port)];
        Node::start(&Vec::from_iter(own.into_iter().chain(more.iter().map(|setting| (*setting).to_owned()))))
    }

    fn serve(&self, dirs: &[&str], more: &[&str]) -> Node {
        let mut node = self.start(dirs, more);
        node.serves();
        node
    }

    fn run(&self, arguments: &[&str]) -> String {
        ottla(self.port, arguments, "")
    }

    fn fill(&self, topic: &str) {
        self.run(&["topic", "create", topic, "-p", "6"]);
        ottla(
            self.port,
            &["produce", topic, "-k", "="],
            &String::from_iter((0..RECORDS).map(|n| format!("{n}={n}\n"))),
        );
    }

    fn assert_whole(&self, topic: &str) {
        let mut read: Vec<usize> =
            self.run(&["consume", topic]).lines().map(|line| line.parse().unwrap()).collect();
        read.sort_unstable();
        assert_eq!(read, Vec::from_iter(0..RECORDS));
    }

    /// The replicas of each directory; `None` for one that is offline.
    fn counts(&self) -> Vec<Option<usize>> {
        let dirs: Vec<Value> =
            serde_json::from_str(&self.run(&["reassign", "dirs", "list", "--output", "json"])).unwrap();
        dirs.iter()
            .map(|dir| (dir["offline"] == false).then(|| dir["replicas"].as_array().unwrap().len()))
            .collect()
    }
}

fn copy(from: &str, to: &str) {
    assert!(std::process::Command::new("cp").args(["-a", from, to]).status().unwrap().success());
}

fn logs(dir: &str) -> Vec<PathBuf> {
    let is_log = |path: &PathBuf| path.join("partition.metadata").exists() && path.extension().is_none();
    fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).filter(is_log).collect()
}

#[test]
fn a_disk_is_added_drained_and_removed() {
    let machine = Machine::new();
    let node = machine.serve(&["a"], &[]);
    machine.fill("old");
    node.stop();
    // The order of the list does not matter.
    let node = machine.serve(&["b", "a"], &[]);
    machine.run(&["reassign", "dirs", "move", "1", &format!("old-0={}", machine.path("b")), "--wait"]);
    machine.run(&["reassign", "dirs", "cordon", "1", &machine.path("a")]);
    machine.fill("new");
    assert_eq!(machine.counts(), [Some(5), Some(7)]);
    let (_, said) = refused(&mut tool(machine.port, &["reassign", "dirs", "drain", "1", &machine.path("b")]));
    assert!(said.contains("cordoned, offline or too full"), "{said}");
    // A drain that the broker has abandoned leaves the same state as this cordon.
    let (_, said) = refused(&mut tool(machine.port, &["reassign", "dirs", "wait", "1"]));
    assert!(said.contains("a drain is not complete") && said.contains("Do not remove it"), "{said}");
    drop(node);

    let node = machine.serve(&["a", "b"], &[]);
    machine.run(&["reassign", "dirs", "uncordon", "1", &machine.path("a")]);
    machine.run(&["reassign", "dirs", "drain", "1", &machine.path("b"), "--throttle", "10MB", "--wait"]);
    assert!(machine.run(&["reassign", "dirs", "wait", "1"]).contains("no move is under way"));
    assert_eq!(logs(&machine.path("b")), Vec::<PathBuf>::new());
    node.stop();
    let node = machine.serve(&["a"], &[]);
    ["old", "new"].into_iter().for_each(|topic| machine.assert_whole(topic));
    node.stop();
}

#[test]
fn a_moving_replica_is_always_listed_in_its_target() {
    let machine = Machine::new();
    let node = machine.serve(&["a", "b"], &[]);
    machine.fill("t");
    let address = format!("127.0.0.1:{}", machine.port);
    TokioEnv::run(1, async |env| {
        let nodes = Nodes::new(&Client::new(env, ClientConfig::new(&address)));
        for target in ["a", "b", "a", "b"].map(|dir| machine.path(dir)) {
            let moves = Vec::from_iter((0..6).map(|index| (("t".to_owned(), index), target.clone())));
            let outcomes = log_dirs::move_replicas(&nodes, &address, &moves).await.unwrap();
            assert!(outcomes.iter().all(|(_, outcome)| outcome.is_ok()), "{outcomes:?}");
            loop {
                let dirs = log_dirs::describe(&nodes, &address).await.unwrap();
                let dir = dirs.iter().find(|dir| dir.path == target).unwrap();
                let is_listed = |place| dir.replicas.contains_key(place) || dir.incoming.contains_key(place);
                assert!(moves.iter().all(|(place, _)| is_listed(place)), "{dir:?}");
                if dir.incoming.is_empty() {
                    break;
                }
            }
        }
    });
    node.stop();
}

#[test]
fn the_partitions_of_a_lost_disk_wait_for_it() {
    let machine = Machine::new();
    let node = machine.serve(&["a", "b"], &[]);
    machine.fill("t");
    assert_eq!(machine.counts(), [Some(3), Some(3)]);
    fs::rename(machine.path("b"), machine.path("away")).unwrap();
    wait_for("the directory to go offline", || (machine.counts() == [Some(3), None]).then_some(()));
    let [mut health, mut status] = remedies("OttlaDiskFails", &tool(machine.port, &[]), &[]);
    until_says(&mut health, &format!("disk-failed: broker 1 {}", machine.path("b")));
    let said = run(&mut status, "");
    assert!(said.contains(&format!("{} of broker 1 is offline", machine.path("b"))), "{said}");
    machine.fill("later");
    node.stop();

    // An empty mount point does not make the partitions start empty.
    let node = machine.serve(&["a", "b"], &[]);
    assert_eq!(machine.counts(), [Some(9), Some(0), None]);
    node.stop();
    let node = machine.serve(&["a", "away"], &[]);
    ["t", "later"].into_iter().for_each(|topic| machine.assert_whole(topic));
    node.stop();
}

#[test]
fn directories_that_do_not_belong_together_are_refused() {
    let machine = Machine::new();
    machine.serve(&["a", "b"], &[]).stop();
    machine.serve(&["other-a", "other-b"], &[]).stop();
    copy(&machine.path("b"), &machine.path("copy"));
    for (dirs, culprit) in [
        (&["a", "a"][..], "is listed twice"),
        (&["a", "a/inner"], "is inside"),
        (&["b"], "lacks the metadata"),
        (&["empty", "b"], "no directory has the node's metadata"),
        (&["a", "other-a"], "have a node's metadata"),
        (&["a", "other-b"], "another cluster"),
        (&["a", "b", "copy"], "the same directory.id"),
    ] {
        let said = machine.start(dirs, &[]).refuses();
        assert!(said.contains(culprit), "{dirs:?}: {said}");
    }
    let at = format!("127.0.0.1:{}", port());
    let sole = [
        format!("controller.quorum.voters=1@{at}"),
        format!("listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://{at}"),
    ];
    let said = machine.start(&["empty", "b"], &[&sole[0], &sole[1]]).refuses();
    assert!(said.contains("mount that disk"), "{said}");
    assert!(!Path::new(&machine.path("empty")).exists());
}

#[test]
fn a_backup_of_several_directories_is_restored() {
    let machine = Machine::new();
    let node = machine.serve(&["a", "b"], &[]);
    machine.fill("t");
    let [a, b] = ["a", "b"].map(|dir| machine.path(&format!("backup-{dir}")));
    node.stop();
    copy(&machine.path("a"), &a);
    copy(&machine.path("b"), &b);
    let (_, said) = refused(&mut tool(machine.port, &["restore", "--dir", &a]));
    assert!(said.contains("of which no copy is specified"), "{said}");
    machine.run(&["restore", "--dir", &b, "--dir", &a]);
    assert!(machine.start(&["backup-a", "b"], &[]).refuses().contains("another cluster"));
    let node = machine.serve(&["backup-a", "backup-b"], &[]);
    machine.assert_whole("t");
    node.stop();
}

#[test]
fn records_are_read_after_they_have_left_the_page_cache() {
    let machine = Machine::new();
    let node = machine.serve(&["a", "b"], &[]);
    machine.fill("t");
    for log in ["a", "b"].into_iter().flat_map(|dir| logs(&machine.path(dir))) {
        let segment = log.join(format!("{:020}.log", 0));
        fs::File::open(&segment).unwrap().sync_all().unwrap();
        let evict = [&format!("if={}", segment.display()), "iflag=nocache", "count=0", "status=none"];
        assert!(std::process::Command::new("dd").args(evict).status().unwrap().success());
    }
    machine.assert_whole("t");
    node.stop();
}

#[test]
fn many_logs_are_opened_in_the_background_and_stay_small() {
    let (machine, lazy) = (Machine::new(), ["ottla.lazy.partitions=2"]);
    let node = machine.serve(&["a"], &lazy);
    machine.fill("t");
    node.stop();
    for log in logs(&machine.path("a")).iter().filter(|log| !log.ends_with("__cluster_metadata-0")) {
        assert_eq!(
            fs::read_dir(log).unwrap().count(),
            2,
            "{log:?} has more than its segment and its topic's id"
        );
    }
    // First after a clean stop, then after a kill.
    for _ in 0..2 {
        let _node = machine.serve(&["a"], &lazy);
        machine.assert_whole("t");
    }
}

#[test]
fn a_loss_fails_health_until_it_is_acknowledged() {
    let machine = Machine::new();
    let node = machine.serve(&["a", "b"], &[]);
    machine.fill("t");
    refused(&mut tool(machine.port, &["elect", "--empty", "t-0"]));
    machine.assert_whole("t");
    node.stop();

    fs::remove_dir_all(machine.path("b")).unwrap();
    let ids = || {
        let health = tool(machine.port, &["health", "--output", "json"]).output().unwrap();
        let json: Value = serde_json::from_slice(&health.stdout).unwrap();
        let conditions = json["conditions"].as_array().into_iter().flatten();
        let ids = Vec::from_iter(conditions.map(|one| one["id"].as_str().unwrap().to_owned()));
        assert_eq!(health.status.success(), ids.is_empty(), "{json}");
        ids
    };
    let node = machine.serve(&["a", "b"], &[]);
    wait_for("the missing disk", || ids().contains(&"disk-absent".into()).then_some(()));
    assert!(refused(&mut tool(machine.port, &["elect", "--empty"])).1.contains("--yes"));
    machine.run(&["elect", "--empty", "--yes"]);
    wait_for("the losses", || (ids() == ["partition-abandoned"; 3]).then_some(()));
    drop(node);

    let node = machine.serve(&["a", "b"], &[]);
    wait_for("the losses after a restart", || (ids() == ["partition-abandoned"; 3]).then_some(()));
    let [mut health, mut acknowledge] =
        remedies("OttlaDataLost", &tool(machine.port, &[]), &[("id", "partition-abandoned")]);
    until_says(&mut health, "partition-abandoned (loss): partition t-");
    run(&mut acknowledge, "");
    wait_for("health to pass", || ids().is_empty().then_some(()));
    node.stop();
}

#[test]
fn a_drain_right_after_a_start_empties_the_directory() {
    let machine = Machine::new();
    let lazy = ["ottla.lazy.partitions=2"];
    let node = machine.serve(&["a", "b"], &lazy);
    machine.run(&["topic", "create", "many", "-p", "100"]);
    machine.fill("t");
    node.stop();
    let node = machine.serve(&["a", "b"], &lazy);
    machine.run(&["reassign", "dirs", "drain", "1", &machine.path("b"), "--wait"]);
    assert_eq!(logs(&machine.path("b")), Vec::<PathBuf>::new());
    machine.assert_whole("t");
    node.stop();
}

#[test]
fn the_metadata_is_in_the_directory_that_the_setting_names() {
    let machine = Machine::new();
    machine.serve(&["a", "b"], &[&format!("metadata.log.dir={}", machine.path("b"))]).stop();
    let has_metadata = |dir| Path::new(&machine.path(dir)).join("__cluster_metadata-0").exists();
    assert_eq!(["a", "b"].map(has_metadata), [false, true]);
}

#[test]
fn a_damaged_sole_replica_is_a_loss() {
    let machine = Machine::new();
    let node = machine.serve(&["a"], &[]);
    machine.fill("t");
    node.stop();
    fs::remove_dir_all(machine.path("a/t-0")).unwrap();
    let http = port();
    let node = machine.serve(&["a"], &[&format!("ottla.http.listener=127.0.0.1:{http}")]);
    let [mut health, mut acknowledge] = remedies("OttlaPartitionsDamaged", &tool(machine.port, &[]), &[]);
    let said = String::from_utf8(health.output().unwrap().stdout).unwrap();
    assert!(said.contains("records-corrupt (loss): partition t-0"), "{said}");
    until_served(http, r#"ottla_condition{id="records-corrupt",subject="partition t-0""#);
    run(&mut acknowledge, "");
    node.stop();
}
