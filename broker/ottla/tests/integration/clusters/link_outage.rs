//! A link whose source compacts or deletes records while the target is down.

use super::link::linked;

#[test]
fn a_missed_tombstone_is_repaired_while_following_and_found_by_verify_after_a_forced_promotion() {
    let topics = ["following", "promoted"];
    let (mut source, mut target) = linked(&topics.join(","), |source| {
        for topic in topics {
            source.create_compacted(topic);
            source.write(topic, "deleted=1 live=1");
        }
    });
    topics.iter().for_each(|topic| target.has_table(topic, "deleted=1 live=1"));
    target.node = None;
    for topic in topics {
        source.write(topic, "deleted=-");
        source.compact_away(topic, "deleted=1 deleted=-");
    }
    source.node = None;
    target.restart();
    target.says("link status", "promoted");
    target.run("link promote old --force --topics promoted");
    source.restart();

    target.has_table("following", "live=1");
    target.says("health", "all is well");
    target.says("link verify old --topics following", "1 partition is equal");

    target.has_table("promoted", "deleted=1 live=1");
    let refusal = target.refuses("link verify old --topics promoted");
    assert!(refusal.contains(r#"keys differ: 1 only here, such as "deleted" at offset 0"#), "{refusal}");
}

#[test]
fn deleted_records_are_skipped_only_if_every_group_of_the_source_has_read_them() {
    let topics = ["app-repartition", "unread"];
    let (source, mut target) =
        linked(&topics.join(","), |source| topics.iter().for_each(|topic| source.produce(topic, "a")));
    topics.iter().for_each(|topic| target.has(topic, "a"));
    target.node = None;
    source.commit("slow", "unread", 2, 0);
    for topic in topics {
        source.produce(topic, "b c d");
        source.commit("app", topic, 3, 0);
        source.delete_records(topic, 3);
    }
    target.restart();

    target.has_offset("app", "app-repartition", 3);
    target.has("app-repartition", "d");
    let status = target.says("link status", "unread-0: the source has deleted offsets 1 to 2");
    assert!(!status.contains("app-repartition-0"), "{status}");
    target.has("unread", "a");
}

#[test]
fn records_are_not_compacted_by_a_policy_that_the_source_has_dropped() {
    let (source, target) = linked("t", |source| source.create_compacted("t"));
    source.run("topic alter t --config cleanup.policy=delete");
    ["k=1", "k=2", "k=3"].iter().for_each(|pair| source.write("t", pair));
    target.has("t", "1 2 3");
    // The cleaner has had its turns once it has compacted a topic of the target's own.
    target.create_compacted("own");
    target.write("own", "k=1 k=2");
    target.compact_away("own", "k=1");
    target.run("link promote old");
    target.has("t", "1 2 3");
}

#[test]
fn the_target_refuses_to_compact_a_topic_that_follows() {
    let (_source, target) = linked("t", |source| source.produce("t", "a"));
    let refusal = target.refuses("topic alter t --config cleanup.policy=compact");
    assert!(refusal.contains("change cleanup.policy in the source"), "{refusal}");
}

#[test]
fn a_marker_that_is_alone_in_its_segment_is_copied() {
    let (source, mut target) = linked("t", |source| _ = source.run("topic create t --config segment.ms=1"));
    target.node = None;
    for word in ["a\n", "b\n"] {
        ottla_harness::run(&mut source.command("produce t --transaction"), word);
    }
    source.produce("t", "c");
    target.restart();
    target.has("t --read-committed", "a b c");
    assert!(target.run("link verify old").ends_with("1 partition is equal\n"));
}
