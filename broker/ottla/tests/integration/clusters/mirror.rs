//! `ottla mirror`.

use std::process::Stdio;

use ottla_harness::{Node, cluster::Cluster, get, port, program, refused, tool, wait_for};

use super::Broker;

pub(super) struct Mirrored {
    pub(super) a: Broker,
    pub(super) b: Broker,
    pub(super) file: tempfile::NamedTempFile,
}

impl Mirrored {
    pub(super) fn new(more: &str) -> Mirrored {
        let (a, b, file) = (Broker::start(), Broker::start(), tempfile::NamedTempFile::new().unwrap());
        let text = format!(
            "clusters = A, B\nA.bootstrap.servers = {}\nB.bootstrap.servers = {}\nA->B.enabled = true\n\
             refresh.topics.interval.seconds = 1\nsync.topic.configs.interval.seconds = 1\n{more}",
            a.address(),
            b.address()
        );
        std::fs::write(&file, text).unwrap();
        Mirrored { a, b, file }
    }

    pub(super) fn command(&self, arguments: &[&str]) -> std::process::Command {
        let mut command = std::process::Command::new(program());
        command.arg("mirror").arg(self.file.path()).args(arguments);
        command
    }

    pub(super) fn start(&self, arguments: &[&str]) -> Node {
        Node::of(self.command(arguments).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap())
    }
}

#[test]
fn two_clusters_copy_each_other_without_an_echo() {
    let pair = Mirrored::new(
        "B->A.enabled = true\nsync.group.offsets.enabled = true\nsync.group.offsets.interval.seconds = 1",
    );
    let (Mirrored { a, b, .. }, http) = (&pair, port());
    a.run("topic create orders --config retention.ms=-1");
    a.produce("orders", "a1 a2");
    b.produce("orders", "b1");
    a.run("consume orders -g readers -n 2");
    let mirror = pair.start(&["--http", &format!("127.0.0.1:{http}")]);
    b.has("A.orders", "a1 a2");
    a.has("B.orders", "b1");
    b.says("group describe readers", "A.orders");
    b.says("health", "mirror A->B: 2 partitions, 0 records");
    assert!(
        get(http, "localhost", "/metrics").1.contains(r#"ottla_mirror_partitions{source="A",target="B"} 2"#)
    );
    crate::remedies::until_served(http, r#"ottla_mirror_lag_seconds{source="A",target="B"} 0"#);
    assert_eq!(get(http, "localhost", "/healthz").0, "200");
    mirror.stop();

    a.produce("orders", "a3");
    a.run("topic alter orders --partitions 2 --config retention.ms=999000000");
    let _mirror = pair.start(&["--http", ""]);
    b.has("A.orders", "a1 a2 a3");
    assert_eq!(b.run("consume A.orders -g readers -n 1"), "a3\n");
    b.says("topic describe A.orders", "999000000");
    b.says("health", "mirror A->B: 3 partitions");
    assert!(!a.run("topic list").contains("B.A."));
}

#[test]
fn each_mishap_is_named_and_other_topics_go_on() {
    let pair =
        Mirrored::new("config.properties.exclude = max.message.bytes\nemit.heartbeats.enabled = false");
    let (Mirrored { a, b, file }, topics) = (&pair, ["kept", "large", "replaced", "trimmed"]);
    let status = format!("mirror {} --status", file.path().display());
    b.says(&status, "it has never run");
    b.run("topic create A.large --config max.message.bytes=1000");
    topics.iter().for_each(|topic| a.produce(topic, "a"));
    let mirror = pair.start(&["--http", ""]);
    topics.iter().for_each(|topic| b.has(&format!("A.{topic}"), "a"));
    mirror.stop();

    let large = "x".repeat(2_000);
    a.produce("large", &format!("b {large} c"));
    a.produce("trimmed", "b c d");
    a.delete_records("trimmed", 3);
    a.run("topic delete replaced --yes");
    a.produce("replaced", "x y");
    a.produce("kept", "b");
    let mirror = pair.start(&["--http", ""]);
    b.has("A.kept", "a b");
    b.has("A.large", "a b");
    b.says(&status, "large-0: the record at offset 2 needs 2070 bytes, and A.large allows 1000");
    b.says(&status, "trimmed-0: the source has deleted offsets 1 to 2 before they were copied");
    b.says(&status, "replaced-0: the source's topic was deleted and created again");
    assert!(b.refuses("health").contains("mirror A->B: "));
    mirror.stop();
    assert!(b.refuses("health").contains("mirror A->B: it was stopped"));

    b.run("topic alter A.large --config max.message.bytes=9000");
    let mirror = pair.start(&["--http", "", "--resume", "trimmed,replaced"]);
    b.has("A.large", &format!("a b {large} c"));
    b.has("A.trimmed", "a d");
    b.has("A.replaced", "a x y");
    b.says("health", "all is well");
    drop(mirror);
    b.says("health", "it has not reported since");
}

#[test]
fn positions_that_would_expire_or_are_gone_are_reported() {
    let pair = Mirrored::new("emit.heartbeats.enabled = false");
    let Mirrored { a, b, file } = &pair;
    let status = format!("mirror {} --status", file.path().display());
    let refusal = "mm2-offsets.A.internal has cleanup.policy=delete, so its records would expire";
    b.run("topic create mm2-offsets.A.internal");
    a.produce("orders", "a");
    let _mirror = pair.start(&["--http", ""]);
    b.says(&status, refusal);
    assert_eq!(b.run("consume A.orders"), "");

    b.run("topic alter mm2-offsets.A.internal --config cleanup.policy=compact");
    b.has("A.orders", "a");
    b.says("health", "all is well");
    b.run("topic alter mm2-offsets.A.internal --config cleanup.policy=delete --yes");
    b.says(&status, refusal);
    b.run("topic delete mm2-offsets.A.internal --yes");
    b.says(&status, "mm2-offsets.A.internal was deleted or replaced");
}

#[test]
fn one_cluster_under_two_names_is_refused() {
    let pair = Mirrored::new("");
    let (_, why) = refused(&mut pair.command(&[
        "--http",
        "",
        "--set",
        &format!("B.bootstrap.servers=localhost:{}", pair.a.at),
    ]));
    assert!(why.contains("both names lead to the same cluster"), "{why}");
}

#[test]
fn the_way_back_from_a_link_copies_what_was_written_since_even_after_late_writes() {
    let pair = Mirrored::new(
        "replication.policy.class = IdentityReplicationPolicy\nottla.start.at = target.end\ntopics = exact,late",
    );
    let (Mirrored { a: new, b: old, .. }, topics) = (&pair, ["exact", "late"]);
    for (topic, words) in topics.iter().flat_map(|topic| [(topic, "a b"), (topic, "c")]) {
        old.produce(topic, words);
    }
    new.run(&format!("link create old --source {} --topics exact,late", old.address()));
    new.run("link promote old");
    old.produce("late", "straggler straggler");
    topics.iter().for_each(|topic| new.produce(topic, "d e f"));
    let _mirror = pair.start(&["--http", ""]);
    old.has("exact", "a b c d e f");
    old.has("late", "a b c straggler straggler d e f");
}

#[test]
fn a_copy_gets_three_replicas_by_default() {
    let (source, target) = (Broker::start(), Cluster::start(&[]));
    source.produce("orders", "a1");
    let file = tempfile::NamedTempFile::new().unwrap();
    let text = format!(
        "clusters = A, B\nA.bootstrap.servers = {}\nB.bootstrap.servers = {}\nA->B.enabled = true\n",
        source.address(),
        target.bootstrap()
    );
    std::fs::write(&file, text).unwrap();
    let mut command = std::process::Command::new(program());
    command.arg("mirror").arg(file.path()).args(["--http", ""]);
    let _mirror = Node::of(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    let described: serde_json::Value = wait_for("the copy", || {
        let output =
            tool(target.ports[0].0, &["topic", "describe", "A.orders", "-o", "json"]).output().unwrap();
        output.status.success().then(|| serde_json::from_slice(&output.stdout).unwrap())
    });
    assert_eq!(described["partitions"][0]["replicas"].as_array().map(Vec::len), Some(3), "{described}");
}
