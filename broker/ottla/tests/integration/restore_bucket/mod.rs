//! Restoring from the bucket and repairing it, with a directory as the store.

mod attach;
mod losses;
mod outdated;
mod repairs;

use std::{
    fs,
    ops::Range,
    path::{Path, PathBuf},
    process::Command,
    time::{SystemTime, UNIX_EPOCH},
};

use ottla_client::{
    Client, ClientConfig,
    producer::{ProducerConfig, ProducerRecord},
    transaction::TransactionalProducer,
};
use ottla_harness::{Node, ottla, port, program, refused, run, wait_for};
use ottla_net::env::TokioEnv;
use serde_json::Value;

const TIERED: [&str; 2] = ["--config", "remote.storage.enable=true"];

/// A directory for stores and log directories.
struct Site(tempfile::TempDir);

impl Site {
    fn new() -> Site {
        Site(tempfile::tempdir().expect("a directory"))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn url(&self, store: &str) -> String {
        format!("file://{}", self.path(store).display())
    }

    fn start(&self, dir: &str, store: &str) -> (Node, u16) {
        self.start_with(dir, store, &[])
    }

    fn start_with(&self, dir: &str, store: &str, more: &[&str]) -> (Node, u16) {
        fs::create_dir_all(self.path(store)).expect("the store's directory");
        let at = port();
        let mut settings = vec![
            format!("log.dirs={}", self.path(dir).display()),
            format!("listeners=PLAINTEXT://127.0.0.1:{at}"),
            format!("ottla.remote.storage.url={}", self.url(store)),
            "remote.log.storage.system.enable=true".to_owned(),
            "ottla.remote.upload.max.delay.ms=100".to_owned(),
            "ottla.remote.backup.interval.ms=500".to_owned(),
            "offsets.topic.num.partitions=2".to_owned(),
            "transaction.state.log.num.partitions=1".to_owned(),
            "share.coordinator.state.topic.num.partitions=1".to_owned(),
            "group.initial.rebalance.delay.ms=0".to_owned(),
            "log.retention.check.interval.ms=200".to_owned(),
        ];
        settings.retain(|usual| !more.iter().any(|own| own.split('=').next() == usual.split('=').next()));
        settings.extend(more.iter().map(|own| own.to_string()));
        let mut node = Node::start(&settings);
        node.serves();
        (node, at)
    }

    fn restore(&self, dir: &str, more: &[&str]) -> Command {
        let mut command = Command::new(program());
        command.args(["restore", "--from", &self.url("bucket"), "--dir"]).arg(self.path(dir)).args(more);
        command
    }

    /// Waits for a restore point that began after this call.
    fn await_point(&self) {
        let count = || files(&self.path("bucket/backup/points")).len();
        let before = count();
        wait_for("two more restore points", || (before + 2 <= count()).then_some(()));
    }

    /// Waits until these topics are uploaded, and a restore point knows their ends.
    fn await_upload(&self, topics: &[&str]) {
        self.await_point();
        wait_for("the upload", || {
            // A paused topic may lack records.
            let plan = run(&mut self.restore("unused", &["--dry-run", "--accept-loss", "-o", "json"]), "");
            let plan: Value = serde_json::from_str(&plan).expect("JSON");
            let mut all = plan["topics"].as_array().expect("topics").iter();
            let is_whole = |topic: &Value| topic["not_uploaded"] == 0;
            all.all(|topic| topics.iter().all(|name| topic["name"] != *name) || is_whole(topic)).then_some(())
        });
        assert!(!self.path("unused").exists());
    }
}

/// The finished objects below a directory.
fn files(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let visible =
        paths.filter(|path| !path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.')));
    let mut all: Vec<PathBuf> =
        visible.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect();
    all.sort();
    all
}

fn lines(numbers: Range<u32>) -> String {
    numbers.map(|number| format!("{number}\n")).collect()
}

/// Runs a command whose words have no spaces.
fn command(at: u16, line: &str) -> String {
    ottla(at, &Vec::from_iter(line.split(' ')), "")
}

/// Waits until `ottla health` says this.
fn await_health(at: u16, text: &str) {
    wait_for(text, || {
        let said = Command::new(program())
            .args(["health", "-b", &format!("127.0.0.1:{at}")])
            .output()
            .expect("it runs");
        String::from_utf8_lossy(&said.stdout).contains(text).then_some(())
    });
}

/// Has the topic's records leave the disk.
fn evict(at: u16, topic: &str) {
    command(at, &format!("topic alter {topic} -c local.retention.bytes=0"));
    await_eviction(at, topic);
}

fn await_eviction(at: u16, topic: &str) {
    wait_for("an empty disk", || {
        command(at, &format!("topic describe {topic}")).contains("tiers: 0 B local").then_some(())
    });
}

/// Commits one transaction in the topics `orders` and `bills`.
fn commit(at: u16, value: &'static str) {
    TokioEnv::run(1, async |env| {
        let client = Client::new(env, ClientConfig::new(&format!("127.0.0.1:{at}")));
        let producer = TransactionalProducer::create(client, "shop", ProducerConfig::default());
        let mut producer = producer.await.expect("it begins");
        producer.begin().expect("nothing is open");
        for topic in ["orders", "bills"] {
            producer.post(ProducerRecord::new(topic, value)).await.await.expect("it is stored");
        }
        producer.commit().await.expect("it commits");
    });
    // The markers are written after the commit's response.
    for topic in ["orders", "bills"] {
        wait_for("the marker", || {
            ottla(at, &["consume", topic, "--read-committed"], "").contains(value).then_some(())
        });
    }
}

fn create(at: u16, topic: &str) {
    ottla(at, &[&["topic", "create", topic, "-p", "1"][..], &TIERED].concat(), "");
}

#[test]
fn a_lost_cluster_comes_back_with_its_topics_and_groups() {
    let site = Site::new();
    let (node, at) = site.start_with("old", "bucket", &["ottla.remote.backup.all.topics=false"]);
    create(at, "orders");
    ottla(at, &["topic", "create", "scratch", "--config", "retention.ms=123456"], "");
    ottla(at, &["produce", "scratch"], "gone\n");
    ottla(at, &["produce", "orders"], &lines(0..100));
    assert_eq!(
        ottla(at, &["consume", "orders", "-g", "billing", "--from", "beginning", "-n", "40"], ""),
        lines(0..40)
    );
    ottla(at, &["group", "alter", "workers", "--config", "share.auto.offset.reset=earliest"], "");
    assert_eq!(ottla(at, &["consume", "orders", "--share", "workers", "-f", "-n", "100"], ""), lines(0..100));
    ottla(at, &["produce", "orders"], &lines(100..120));
    site.await_upload(&["orders"]);
    let (_, said) = refused(&mut site.restore("old", &["--take-over"]));
    assert!(said.contains("is not empty"), "{said}");
    drop(node);

    let plan = run(&mut site.restore("new", &["--take-over"]), "");
    assert!(plan.contains("Groups: billing, workers") && plan.contains("group offsets: scratch"), "{plan}");
    let (_node, at) = site.start("new", "bucket");
    ottla(at, &["produce", "orders"], &lines(120..130));
    assert_eq!(ottla(at, &["consume", "orders"], ""), lines(0..130));
    assert_eq!(ottla(at, &["consume", "orders", "-g", "billing", "-n", "90"], ""), lines(40..130));
    assert_eq!(
        ottla(at, &["consume", "orders", "--share", "workers", "-f", "-n", "30"], ""),
        lines(100..130)
    );
    assert_eq!(ottla(at, &["consume", "scratch"], ""), "");
    assert!(ottla(at, &["topic", "describe", "scratch"], "").contains("123456"));
    // The new cluster owns the prefix, and uploads to it.
    site.await_upload(&["orders"]);
}

#[test]
fn an_earlier_time_brings_a_deleted_topic_back() {
    let site = Site::new();
    let (node, at) = site.start("old", "bucket");
    create(at, "orders");
    ottla(at, &["produce", "orders"], &lines(0..50));
    site.await_upload(&["orders"]);
    let until = SystemTime::now().duration_since(UNIX_EPOCH).expect("a clock").as_millis().to_string();
    site.await_point();
    ottla(at, &["produce", "orders"], &lines(50..60));
    ottla(at, &["topic", "trim", "orders", "--before", "30"], "");
    site.await_upload(&["orders"]);
    ottla(at, &["topic", "delete", "orders"], "");
    site.await_point();
    drop(node);

    let (_, said) = refused(&mut site.restore("new", &["--until", &until]));
    assert!(said.contains("--take-over"), "{said}");
    let original = files(&site.path("bucket"));
    fs::create_dir(site.path("copy")).expect("the store's directory");
    run(&mut site.restore("beside", &["--until", &until, "--to", &site.url("copy")]), "");
    assert_eq!(files(&site.path("bucket")), original);
    let (_, said) = refused(&mut site.restore("new", &["--to", &site.url("copy")]));
    assert!(said.contains("is in use"), "{said}");

    let logs: Vec<_> =
        original.iter().filter(|path| path.extension().is_some_and(|ending| ending == "log")).collect();
    logs.iter().for_each(|path| fs::rename(path, path.with_extension("away")).expect("it moves"));
    let (_, said) = refused(&mut site.restore("new", &["--until", &until, "--take-over"]));
    assert!(said.contains("orders-0") && said.contains("--accept-loss"), "{said}");
    logs.iter().for_each(|path| fs::rename(path.with_extension("away"), path).expect("it moves"));

    run(&mut site.restore("new", &["--until", &until, "--take-over"]), "");
    for (dir, store) in [("beside", "copy"), ("new", "bucket")] {
        let (_node, at) = site.start(dir, store);
        ottla(at, &["produce", "orders"], "next\n");
        assert_eq!(ottla(at, &["consume", "orders"], ""), lines(0..50) + "next\n");
    }
}

#[test]
fn a_transaction_that_one_topic_has_not_uploaded_is_hidden_in_both() {
    let site = Site::new();
    let (node, at) = site.start("old", "bucket");
    create(at, "orders");
    create(at, "bills");
    // A topic whose uploads are paused must not hold the others' transactions back.
    create(at, "paused");
    ottla(at, &["topic", "alter", "paused", "--config", "remote.log.copy.disable=true"], "");
    site.await_point();
    ottla(at, &["produce", "paused", "--transaction"], "never uploaded\n");
    commit(at, "whole");
    site.await_upload(&["orders", "bills"]);
    // A file in the place of its folder stops the uploads of one topic.
    let described = ottla(at, &["topic", "describe", "bills"], "");
    let id = described.split_whitespace().skip_while(|word| *word != "id").nth(1).expect("the topic's id");
    let data = site.path(&format!("bucket/topics/{id}/0/data"));
    fs::rename(&data, site.path("away")).and_then(|()| fs::write(&data, "")).expect("the folder is replaced");
    commit(at, "torn");
    let is_uploaded = || ottla(at, &["topic", "describe", "orders"], "").contains("all records are uploaded");
    wait_for("the upload", || is_uploaded().then_some(()));
    site.await_point();
    drop(node);
    fs::remove_file(&data).and_then(|()| fs::rename(site.path("away"), &data)).expect("the folder is back");

    let (_, refusal) = refused(&mut site.restore("new", &["--take-over"]));
    assert!(refusal.contains("bills-0") && refusal.contains("--accept-loss"), "{refusal}");
    let plan = run(&mut site.restore("new", &["--take-over", "--accept-loss"]), "");
    assert!(
        plan.contains("rest of their transactions: paused-0") && plan.contains("lack records of bills-0"),
        "{plan}"
    );
    let (_node, at) = site.start("new", "bucket");
    assert_eq!(ottla(at, &["consume", "orders", "--read-uncommitted"], ""), "whole\ntorn\n");
    for topic in ["orders", "bills"] {
        ottla(at, &["produce", topic, "--transaction"], "next\n");
        let read = || {
            Some(ottla(at, &["consume", topic, "--read-committed"], "")).filter(|all| all.contains("next"))
        };
        assert_eq!(wait_for("the marker", read), "whole\nnext\n");
    }
}
