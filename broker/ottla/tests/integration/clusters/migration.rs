//! `ottla link compare` and `reverse`, and what a promotion refuses. A second broker stands in for Kafka.

use std::process::Stdio;

use ottla_harness::Node;
use serde_json::{Value, json};

use super::link::linked;

#[test]
fn a_promotion_waits_for_active_groups_and_later_writes_fail_the_status() {
    let (source, target) = linked(".*", |source| source.produce("orders", "a b"));
    let _member =
        Node::of(source.command("consume orders -g billing -f").stdout(Stdio::null()).spawn().unwrap());
    target.says("link compare old", "groups (blocks a promotion): the group billing still reads orders");
    let refusal = target.refuses("link promote old --timeout 1");
    assert!(refusal.contains("nothing was promoted: the group billing still reads orders"), "{refusal}");

    target.run("link alter old --exclude-groups billing --exclude-topics private.*");
    target.says("link compare old", "the group billing reads orders, and is left out");
    source.produce("private", "x");
    assert!(target.run("link compare old").contains("private is left out"));
    assert_eq!(target.run("link promote old"), "promoted 1 topic: orders\n");
    target.run("link status");

    source.produce("orders", "late");
    target.says(
        "link status",
        "orders-0 has received records at the source after its promotion, from offset 2",
    );
    assert!(target.refuses("link status").contains("has received records after the promotion"));
    assert!(target.refuses("health").contains("after its promotion"));
}

#[test]
fn inherited_limits_are_copied_and_a_default_that_keeps_less_is_refused() {
    let (_source, target) = linked("t", |source| {
        source.run("cluster alter -c log.retention.ms=-1 -c log.message.timestamp.after.max.ms=999999999");
        source.produce("t", "a");
    });
    let refusal = target.refuses("link promote old");
    let remedy = refusal.split('`').nth(1).unwrap().strip_prefix("ottla ").unwrap();
    assert_eq!(remedy, "cluster alter -c log.retention.ms=-1", "{refusal}");
    target.run(remedy);
    let compared: Value = serde_json::from_str(&target.run("link compare old -o json")).unwrap();
    let names = Vec::from_iter(compared["differences"].as_array().unwrap().iter().map(|one| &one["name"]));
    assert_eq!(names, ["log.message.timestamp.after.max.ms"], "{compared}");
    target.run("link promote old");
    ottla_harness::run(&mut target.command("produce t --timestamp=+24h"), "tomorrow\n");
}

#[test]
fn what_was_promoted_returns_with_its_names_timestamps_and_groups() {
    const ODD_NAMES: [&str; 3] = ["stock.replica", "devices.heartbeats", "app-counts-changelog"];
    let (source, target) = linked(".*", |source| {
        source.run("topic create audit -c message.timestamp.type=LogAppendTime");
        ["orders", "audit", "stays"]
            .iter()
            .chain(&ODD_NAMES)
            .for_each(|topic| source.produce(topic, "a b c"));
        source.commit("nightly", "orders", 1, -1);
    });
    assert!(target.refuses("link reverse old").contains("no topic of old has been promoted"));
    target.run(&format!("link promote old --topics orders,audit,{}", ODD_NAMES.join(",")));
    // This group has not moved, and works off its backlog in the source.
    source.commit("nightly", "orders", 3, -1);
    for word in ["d", "e", "f", "g"] {
        ottla_harness::run(&mut target.command("produce orders --transaction"), &format!("{word}\n"));
    }
    ["audit", "born"].iter().chain(&ODD_NAMES).for_each(|topic| target.produce(topic, "new"));
    target.run("consume orders -g connect-warehouse -n 5");
    target.run("consume orders -g app -n 7");
    target.run("consume stays -g app -n 2");

    let returned: Value = serde_json::from_str(&target.run("link reverse old -o json")).unwrap();
    assert_eq!(returned["groups"].as_array().unwrap().len(), 3, "{returned}");
    assert_eq!((&returned["delete_state"], &returned["notes"]), (&json!(["app"]), &json!([])));
    for topic in ["orders", "audit", "born"].iter().chain(&ODD_NAMES) {
        let line = format!("consume {topic} --read-committed --template %T:%v,");
        assert_eq!(source.run(&line), target.run(&line), "{topic}");
    }
    assert!(source.run("topic describe audit").contains("LogAppendTime"));
    source.produce("orders", "h");
    let next = |group| source.run(&format!("consume orders --read-committed -g {group} -n 1"));
    assert_eq!(["nightly", "connect-warehouse", "app"].map(next), ["d\n", "f\n", "h\n"]);
    assert_eq!(source.run("consume stays -g app -n 1"), "c\n");
    source.run("health");
    assert_eq!(target.run("link promote old"), "promoted 1 topic: stays\n");
    target.run("health");
}

#[test]
fn late_writes_are_found_during_the_way_back_and_old_records_return() {
    let (source, target) = linked(".*", |source| {
        source.run("topic create orders -c message.timestamp.before.max.ms=1000");
        source.produce("again", "a");
    });
    target.run("link promote old");
    target.produce("orders", "a");
    target.run("topic delete again");
    target.produce("again", "b");
    assert!(
        target.refuses("link reverse old").contains("again was created here, and the source has another")
    );
    target.run("link alter old --exclude-topics again");

    let _follower =
        Node::of(target.command("link reverse old --follow").stderr(Stdio::null()).spawn().unwrap());
    source.says("consume orders --read-committed", "a");
    target.run("link status");
    source.produce("orders", "late");
    target.says(
        "link status",
        "orders-0 has received records at the source after its promotion, from offset 2",
    );
}
