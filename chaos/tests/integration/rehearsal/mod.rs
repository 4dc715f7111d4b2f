//! `chaos rehearse` on saved shapes.

mod real;

use std::{fs, process::Command};

use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

/// Runs a command that must end with `code`, and returns its output and its errors.
fn chaos(dir: &TempDir, arguments: &[&str], code: i32) -> [String; 2] {
    let _watchdog = ottla_harness::Watchdog::start();
    let ended = Command::new(env!("CARGO_BIN_EXE_chaos")).current_dir(dir).args(arguments).output().unwrap();
    let said = [ended.stdout, ended.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert_eq!(ended.status.code(), Some(code), "{arguments:?}: {said:?}");
    said
}

/// A topic of one partition, whose first replica leads.
fn topic(name: &str, replicas: &[i32], min_in_sync: usize) -> Value {
    let partition = json!({ "index": 0, "replicas": replicas, "leader": replicas[0], "in_sync": replicas });
    json!({ "name": name, "min_in_sync": min_in_sync, "unclean": false, "flush_messages": 1, "partitions": [partition] })
}

fn with(mut value: Value, changes: &[(&str, Value)]) -> Value {
    for (pointer, new) in changes {
        *value.pointer_mut(pointer).unwrap() = new.clone();
    }
    value
}

/// Brokers 1 and 2 are in rack a, 3 and 4 in b, and 5 in c. Each rack has a voter.
fn shape(topics: &[Value]) -> Value {
    let brokers: Vec<Value> =
        (1..).zip(["a", "a", "b", "b", "c"]).map(|(id, rack)| json!({ "id": id, "rack": rack })).collect();
    let quorum = json!({ "voters": [1, 3, 5], "leader": 1, "missing": [] });
    json!({ "is_ottla": true, "session_ms": 2000, "brokers": brokers, "quorum": quorum, "topics": topics, "groups": [] })
}

fn rehearse_in(dir: &TempDir, shape: &Value, more: &[&str], code: i32) -> [String; 2] {
    fs::write(dir.path().join("shape.json"), shape.to_string()).unwrap();
    chaos(dir, &[&["rehearse", "--shape", "shape.json", "--runs", "1"], more].concat(), code)
}

fn report(shape: &Value, more: &[&str], code: i32) -> Value {
    let [report, _] = rehearse_in(&tempdir().unwrap(), shape, &[more, &["--json"]].concat(), code);
    serde_json::from_str(&report).unwrap()
}

fn findings<'a>(report: &'a Value, topic: &str) -> Vec<&'a Value> {
    let all = report["findings"].as_array().unwrap();
    all.iter().filter(|finding| finding["topics"].get(topic).is_some()).collect()
}

fn effects<'a>(report: &'a Value, topic: &str) -> Vec<&'a str> {
    findings(report, topic).into_iter().map(|finding| finding["effect"].as_str().unwrap()).collect()
}

fn assert_confirmed(report: &Value) {
    let findings = report["findings"].as_array().unwrap();
    assert!(findings.iter().all(|finding| finding["remedy_confirmed"] == true), "{report:#}");
}

#[test]
fn a_rack_without_power_stops_badly_placed_topics_and_their_plans_show_it() {
    let topics = [
        topic("spread", &[3, 1, 5], 2),
        topic("alike", &[4, 2, 5], 2),
        topic("one-rack", &[3, 4], 2),
        topic("__consumer_offsets", &[1, 3, 4], 2),
    ];
    let (dir, shape) = (tempdir().unwrap(), with(shape(&topics), &[("/groups", json!(["billing"]))]));
    let [report, _] = rehearse_in(&dir, &shape, &["--fault", "rack b loses power", "--json"], 1);
    let report: Value = serde_json::from_str(&report).unwrap();
    assert_eq!(report["cluster"]["kinds"], 3);
    assert_eq!(effects(&report, "spread"), ["loses_acks_1"], "{report:#}");
    assert_eq!(effects(&report, "one-rack")[0], "stops_reads_and_writes", "{report:#}");
    assert_eq!(effects(&report, "__consumer_offsets"), ["stops_acks_all"], "{report:#}");
    assert_eq!(report["stopped_groups"], json!(["billing"]));
    assert_eq!(findings(&report, "one-rack")[0]["reassignments"], json!(["one-rack-0=3,2,5"]));
    let remedy = |topic: &str| findings(&report, topic)[0]["remedy"].to_string();
    assert!(remedy("one-rack").contains("raises the replication factor from 2 to 3"), "{report:#}");
    assert!(!remedy("__consumer_offsets").contains("replication factor"), "{report:#}");
    assert_confirmed(&report);

    let plan = "target/chaos/rehearsal/1.ron";
    assert!(report["findings"][0]["replay"].as_str().unwrap().ends_with(plan));
    let [verdict, _] = chaos(&dir, &["replay", plan], 1);
    assert!(verdict.starts_with("VIOLATED STOPPED: one-rack-0 serves no reads and no writes"), "{verdict}");
    assert_eq!(chaos(&dir, &["replay", plan], 1)[0], verdict);
    assert!(chaos(&dir, &["shrink", plan], 2)[1].contains("plan of a rehearsal"));
}

#[test]
fn a_restart_is_judged_by_the_replicas_that_are_in_sync_now() {
    let short =
        |name, in_sync: Value| with(topic(name, &[2, 3, 5], 2), &[("/partitions/0/in_sync", in_sync)]);
    let topics = [
        topic("whole", &[2, 3, 5], 2),
        short("behind", json!([2, 3])),
        with(short("unclean", json!([2])), &[("/min_in_sync", json!(1)), ("/unclean", json!(true))]),
        with(short("clean", json!([2])), &[("/min_in_sync", json!(1))]),
        with(topic("fenced", &[2, 4, 5], 2), &[("/partitions/0/in_sync", json!([2, 5]))]),
    ];
    let shape = with(shape(&topics), &[("/brokers/3", json!({ "id": 4, "rack": "b", "is_fenced": true }))]);
    let report = report(&shape, &["--fault", "restart broker 2", "--acks", "all"], 1);
    assert_eq!(report["unaffected"], json!(["whole"]), "{report:#}");
    assert_eq!(effects(&report, "behind"), ["stops_acks_all"]);
    assert_eq!(effects(&report, "fenced"), ["stops_acks_all"]);
    assert_eq!(effects(&report, "clean"), ["stops_reads_and_writes"]);
    assert_eq!(effects(&report, "unclean"), ["loses_records"]);
    assert_confirmed(&report);
}

#[test]
fn a_controlled_shutdown_can_lose_only_what_acks_1_has_acknowledged() {
    let shape = shape(&[topic("on-a-broker", &[2, 3, 5], 2), topic("on-a-voter", &[3, 1, 5], 2)]);
    for (fault, topic) in [("restart broker 2", "on-a-broker"), ("restart broker 3", "on-a-voter")] {
        let report = report(&shape, &["--fault", fault], 1);
        assert_eq!(report["can_lose"], json!([topic]), "{report:#}");
        assert_eq!(effects(&report, topic), ["loses_acks_1"]);
    }
    let [text, _] =
        rehearse_in(&tempdir().unwrap(), &shape, &["--fault", "restart broker 2", "--acks", "all"], 0);
    assert!(text.ends_with("nothing stops, and no acknowledged record is lost\n"), "{text}");
}

#[test]
fn a_lost_disk_and_a_lost_page_cache_lose_records() {
    let cached = with(topic("cached", &[3, 4], 1), &[("/flush_messages", json!(i64::MAX))]);
    let topics = [topic("single", &[2], 1), topic("synced", &[3, 4], 1), cached];
    let faults =
        ["--fault", "broker 2 loses its disk", "--fault", "brokers 3 and 4 lose power", "--acks", "all"];
    let report = report(&with(shape(&topics), &[("/is_ottla", json!(false))]), &faults, 1);
    assert_eq!(report["can_lose"], json!(["cached", "single"]), "{report:#}");
    assert_eq!(effects(&report, "single")[0], "loses_records");
    assert_eq!(findings(&report, "cached")[0]["remedy"], json!(["set flush.messages=1"]));
    assert!(report["kafka_differences"].to_string().contains("page cache"));
    assert_confirmed(&report);
}

#[test]
fn what_cannot_be_read_is_unknown_until_it_is_supplied() {
    let topics =
        [topic("spread", &[3, 1, 5], 2), with(topic("closed", &[1, 2], 1), &[("/unclean", Value::Null)])];
    let shape = with(shape(&topics), &[("/quorum", json!({ "voters": [101, 102, 103], "leader": 101 }))]);
    let fault = ["--fault", "rack b is cut off", "--acks", "all"];
    let [text, _] = rehearse_in(&tempdir().unwrap(), &shape, &fault, 3);
    assert!(text.contains("--rack 101=RACK") && text.contains("--assume"), "{text}");
    assert!(text.contains("undecided   closed, spread") && !text.contains("unaffected"), "{text}");

    let supplied = ["--assume", "unclean.leader.election.enable=false", "--rack", "101=a", "--rack", "102=b"];
    let asked =
        |last, code| report(&shape, &[&fault[..], &supplied[..], &["--rack", last][..]].concat(), code);
    assert_eq!(asked("103=c", 0)["unaffected"], json!(["closed", "spread"]));
    let report = asked("103=b", 1);
    assert_eq!(report["findings"][0]["effect"], "quorum_stops", "{report:#}");
    assert_eq!((&report["stopped"], &report["unaffected"]), (&json!(["spread"]), &json!(["closed"])));
    assert_confirmed(&report);
}

#[test]
fn a_large_cluster_is_reduced_to_its_kinds_of_partition() {
    let racks = ["a", "b", "c"];
    let brokers: Vec<Value> = (0..30_usize).map(|id| json!({ "id": id, "rack": racks[id % 3] })).collect();
    let topic_of = |number: i32| {
        // Every third broker is in the same rack.
        let step = if number == 7 { 3 } else { 1 };
        let partition = |index: i32| {
            let replicas = [0, 1, 2].map(|replica| (number + index + replica * step) % 30);
            json!({ "index": index, "replicas": replicas, "leader": replicas[0], "in_sync": replicas })
        };
        let partitions: Vec<Value> = (0..100).map(partition).collect();
        with(topic(&format!("t{number}"), &[0], 2), &[("/partitions", Value::Array(partitions))])
    };
    let topics: Vec<Value> = (0..100).map(topic_of).collect();
    let shape = with(shape(&topics), &[("/brokers", Value::Array(brokers))]);
    let report = report(&shape, &["--fault", "rack b loses power", "--acks", "all"], 1);
    assert_eq!((&report["cluster"]["partitions"], &report["cluster"]["kinds"]), (&json!(10_000), &json!(4)));
    assert_eq!(report["stopped"], json!(["t7"]));
    assert_eq!(report["findings"][0]["reassignments"].as_array().unwrap().len(), 34);
    assert_confirmed(&report);
}

#[test]
fn a_broker_that_does_not_respond_leaves_the_answer_open() {
    let silent = json!({ "id": 3, "rack": "b", "is_silent": true });
    let shape = with(shape(&[topic("orders", &[2, 3, 5], 2)]), &[("/brokers/2", silent)]);
    let asked = |more: &[&str], code| {
        report(&shape, &[&["--fault", "restart broker 2", "--acks", "all"][..], more].concat(), code)
    };
    assert_eq!(asked(&[], 3)["undecided"], json!(["orders"]));
    assert_eq!(asked(&["--trust-silent-brokers"], 0)["unaffected"], json!(["orders"]));
    assert_eq!(asked(&["--fault", "broker 3 hangs"], 1)["stopped"], json!(["orders"]));
}

#[test]
fn a_reassignment_is_judged_by_its_old_replicas_and_remedied_for_its_new_ones() {
    let moving = |name: &str, from: i32, to: i32| {
        let partition = json!({
            "index": 0, "replicas": [to, from], "leader": from, "in_sync": [from], "adding": [to], "removing": [from]
        });
        with(topic(name, &[from], 2), &[("/partitions/0", partition)])
    };
    let mut shape = shape(&[moving("elsewhere", 1, 4), moving("leaving", 2, 4)]);
    shape["reassigning"] = json!(["elsewhere-0", "leaving-0"]);
    let arguments = ["--fault", "restart broker 2", "--acks", "all", "--assume", "min.insync.replicas=3"];
    let report = report(&shape, &arguments, 1);
    assert_eq!(report["unaffected"], json!(["elsewhere"]), "{report:#}");
    let remedy = json!(["first let the reassignment finish, with all replicas in sync"]);
    assert_eq!(findings(&report, "leaving")[0]["remedy"], remedy, "{report:#}");
    assert_confirmed(&report);
    let notes = report["notes"].to_string();
    assert!(notes.contains("elsewhere-0, leaving-0") && notes.contains("--assume was not used"), "{notes}");
}

#[test]
fn mistakes_are_named() {
    let (dir, good) = (tempdir().unwrap(), shape(&[topic("orders", &[1, 3, 5], 2)]));
    for (arguments, wanted) in [
        (&["--fault", "rack d loses power"][..], "The racks are a, b, c"),
        (&["--fault", "restart broker 7"], "The nodes are 1, 2, 3, 4, 5"),
        (&["--fault", "broker 2 melts"], "\"melts\" is not a fault"),
        (&["--fault", "2 power"], "does not say who is hit"),
        (&["--fault", "crash broker 2 8s"], "no count, time or duration"),
        (&["--fault", "all power", "--rack", "9=a"], "there is no node 9"),
        (&["--fault", "all power", "--assume", "retention.ms=1"], "use min.insync.replicas=N"),
        (&["--fault", "all power", "--voters", "some"], "give node ids"),
    ] {
        let [_, error] = rehearse_in(&dir, &good, arguments, 2);
        assert!(error.contains(wanted), "{error}");
    }
    for (pointer, value, wanted) in [
        ("/topics/0/partitions/0/replicas", json!([1, 3, 9]), "distinct brokers"),
        (
            "/topics/0/partitions/0",
            json!({ "index": 0, "replicas": [1], "leader": 1, "in_sync": [1], "adding": [1] }),
            "some of its replicas, but not all",
        ),
        ("/quorum/missing", json!([3, 5]), "a majority of the voters is down"),
        ("/brokers", json!(7), "is not a shape"),
    ] {
        let [_, error] =
            rehearse_in(&dir, &with(good.clone(), &[(pointer, value)]), &["--fault", "all power"], 2);
        assert!(error.contains(wanted), "{error}");
    }
}
