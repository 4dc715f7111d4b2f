//! `ottla link`.

use super::Broker;
use crate::remedies::{remedies, until_says, until_served};

pub(super) fn linked(topics: &str, prepare: impl FnOnce(&Broker)) -> (Broker, Broker) {
    let (source, target) = (Broker::start(), Broker::start());
    prepare(&source);
    target.run(&format!("link create old --source {} --topics {topics}", source.address()));
    (source, target)
}

#[test]
fn topics_and_groups_move_with_their_offsets_and_go_back_by_the_same_command() {
    let (source, mut target) = linked("orders,new.*", |source| {
        source.run("topic create orders --config retention.ms=-1 --config flush.messages=9");
        source.produce("orders", "a b c");
        source.delete_records("orders", 1);
        source.run("consume orders -g readers -n 1");
    });
    target.restart();
    ottla_harness::run(&mut source.command("produce orders --transaction"), "d\n");
    source.run("topic create newer --partitions 2");
    target.has("orders", "b c d");
    let exported = |broker: &Broker| broker.run("consume orders -o json");
    assert_eq!(exported(&target), exported(&source));
    let described = target.run("topic describe orders");
    assert!(described.contains("retention.ms") && !described.contains("flush.messages"), "{described}");
    target.says("health", "link old: 3 partitions, 0 records");
    assert!(target.run("link verify old").ends_with("3 partitions are equal\n"));

    std::fs::write(target.data.path().join("input"), "x\n").unwrap();
    let refusal = target.refuses(&format!("produce orders {}/input", target.data.path().display()));
    assert!(refusal.contains("read-only until `ottla link promote`"), "{refusal}");
    assert!(target.refuses("topic alter orders --partitions 2").contains("follows a link"));
    let second = target.refuses(&format!("link create again --source {} --topics orders", source.address()));
    assert!(second.contains("already follows the link old"), "{second}");

    assert_eq!(target.run("link promote old"), "promoted 2 topics: newer, orders\n");
    target.produce("orders", "e");
    assert_eq!(target.run("consume orders -g readers -n 3"), "c\nd\ne\n");
    target.run("link remove old");
    target.restart();

    source.run(&format!("link create back --source {} --topics orders", target.address()));
    source.has("orders", "b c d e");
    source.run("link promote back");
    source.produce("orders", "f");
    assert_eq!(source.run("consume orders -g readers -n 1"), "f\n");
}

#[test]
fn a_cluster_that_went_on_alone_stops_until_the_operator_gives_its_records_up() {
    let (source, target) = linked("t", |source| source.produce("t", "a"));
    target.has("t", "a");
    target.run("link promote old --force");
    source.produce("t", "lost lost");
    target.produce("t", "b c d");
    source.commit("readers", "t", 3, 0);
    target.commit("readers", "t", 2, 1);
    source.run(&format!("link create back --source {} --topics t", target.address()));
    source.says("health", "other records from offset 1 or earlier: it ends at offset 4, and this copy at 3");
    assert!(source.refuses("link verify back").contains("t-0 differs from the source at offset 1"));
    assert!(source.refuses("link resync back").contains("t-0 deletes 2 records from offset 1 on"));
    source.has("t", "a lost lost");
    source.run("link resync back --yes");
    source.has("t", "a b c d");
    source.says("health", "all is well");
    source.run("link promote back");
    assert_eq!(source.run("consume t -g readers -n 1"), "c\n");
}

#[test]
fn each_mishap_of_the_source_is_named_and_other_topics_go_on() {
    let topics = ["kept", "trimmed", "replaced"];
    let (mut source, mut target) =
        linked(&topics.join(","), |source| topics.iter().for_each(|topic| source.produce(topic, "a")));
    topics.iter().for_each(|topic| target.has(topic, "a"));
    target.node = None;
    source.produce("trimmed", "b c d");
    source.delete_records("trimmed", 3);
    source.run("topic delete replaced --yes");
    source.produce("replaced", "x y");
    target.restart();
    source.produce("kept", "b");
    target.has("kept", "a b");
    target.says("link status", "trimmed-0: the source has deleted offsets 1 to 2 before they were copied");
    target.says("link status", "replaced-0: the source's topic was deleted and created again");
    assert!(target.refuses("link promote old --timeout 1").contains("nothing was promoted"));
    target.has("trimmed", "a");

    // A new leader that cannot ask the source still reports the stops, and does not take its lag for small.
    ottla_harness::wait_for("the stops to be stored", || {
        let log =
            std::fs::read(target.data.path().join("__cluster_metadata-0/00000000000000000000.log")).unwrap();
        let text = String::from_utf8_lossy(&log);
        (text.contains("before they were copied") && text.contains("created again")).then_some(())
    });
    source.node = None;
    target.restart();
    for series in [
        r#"partitions_stopped{link="old",topic="trimmed"} 1"#,
        r#"partitions_stopped{link="old",topic="replaced"} 1"#,
        r#"partitions_stalled{link="old",topic="kept"} 1"#,
        r#"lag_seconds{link="old",topic="kept"} NaN"#,
    ] {
        until_served(target.http, &format!("ottla_link_{series}"));
    }
    for (alert, cause) in [
        ("OttlaLinkStopped", "the source has deleted offsets 1 to 2"),
        ("OttlaLinkStalled", "is unreachable"),
        ("OttlaLinkIsBehind", "SECONDS"),
    ] {
        let [mut status] = remedies(alert, &ottla_harness::tool(target.at, &[]), &[("link", "old")]);
        until_says(&mut status, cause);
    }
    source.restart();
    until_served(target.http, r#"ottla_link_lag_seconds{link="old",topic="kept"} 0"#);

    target.run("link resync old --yes");
    target.run("topic delete replaced --yes");
    target.has("trimmed", "d");
    target.has("replaced", "x y");
    target.says("health", "all is well");
    source.node = None;
    target.says("health", &format!("the source {} is unreachable", source.address()));
}

#[test]
fn a_link_that_cannot_work_is_not_created() {
    let (source, target) = (Broker::start(), Broker::start());
    source.produce("t", "theirs");
    target.produce("t", "ours");
    for (address, topics, why) in [
        (format!("127.0.0.1:{}", ottla_harness::port()), "t", "is unreachable"),
        (source.address(), "missing", "missing: the source has no such topic"),
        (source.address(), "*", "neither a name nor a regular expression"),
        (source.address(), "t", "has its own topic t, with other records"),
        (target.address(), "t", "The source is this cluster"),
    ] {
        let refusal = target.refuses(&format!("link create old --source {address} --topics {topics}"));
        assert!(refusal.contains(why), "{refusal}");
    }
    assert_eq!(target.run("link status -o json"), "[]\n");
    target.produce("t", "more");
}

#[test]
fn a_link_back_is_created_although_no_common_record_is_left() {
    let (source, target) = linked("t", |source| source.produce("t", "a"));
    target.has("t", "a");
    target.run("link promote old --force");
    source.produce("t", "lost");
    target.produce("t", "new");
    target.delete_records("t", 1);
    source.run(&format!("link create back --source {} --topics t", target.address()));
    source.says("link status", "stopped");
    source.run("link resync back --yes");
    source.has("t", "new");
}

#[test]
fn a_link_back_is_refused_while_the_first_one_follows() {
    let (source, target) = linked("t", |source| source.produce("t", "a"));
    target.has("t", "a");
    let said = source.refuses(&format!("link create back --source {} --topics t", target.address()));
    assert!(said.contains("follows a link from this cluster"), "{said}");
}
