//! A mirror with `ottla.start.at = target.end`, which returns to a link's source after the promotion.

use std::process::Stdio;

use ottla_harness::Node;

use super::{Broker, mirror::Mirrored};

/// Cluster A has followed these topics of B, and has promoted them. The mirror's file leads from A to B.
fn promoted(topics: &str, prepare: impl FnOnce(&Broker)) -> Mirrored {
    let pair = Mirrored::new(&format!(
        "replication.policy.class = IdentityReplicationPolicy\nottla.start.at = target.end\ntopics = {topics}\n\
         emit.heartbeats.enabled = false\nsync.group.offsets.enabled = true\nsync.group.offsets.interval.seconds = 1"
    ));
    prepare(&pair.b);
    pair.a.run(&format!("link create old --source {} --topics {topics}", pair.b.address()));
    pair.a.run("link promote old");
    pair
}

#[test]
fn a_compacted_batch_at_the_offsets_of_late_writes_is_copied_with_a_warning() {
    let pair = promoted("t", |old| {
        old.create_compacted("t");
        old.write("t", "a=shared");
    });
    let Mirrored { a: new, b: old, .. } = &pair;
    old.write("t", "x=late y=late");
    new.write("t", "b=new c=first");
    new.write("t", "c=second");
    new.compact_away("t", "c=first");

    let (log, mut command) = (tempfile::NamedTempFile::new().unwrap(), pair.command(&["--http", ""]));
    let _mirror = Node::of(command.stdout(Stdio::null()).stderr(log.reopen().unwrap()).spawn().unwrap());
    old.has_table("t", "a=shared b=new c=second x=late y=late");
    let logged = std::fs::read_to_string(&log).unwrap();
    assert!(logged.contains("t-0 may have records of its own from offset 1 on"), "{logged}");
}

#[test]
fn groups_of_any_protocol_return_without_passing_records_that_they_have_not_read() {
    let pair = promoted("exact,late", |old| {
        old.produce("exact", "a b");
        old.produce("late", "a b");
        old.commit("behind", "late", 2, 0);
    });
    let Mirrored { a: new, b: old, .. } = &pair;
    new.produce("exact", "c d");
    new.create_streams_group("app", "exact");
    new.commit("app", "exact", 4, -1);
    let groups = new.run("group list");
    assert!(groups.contains("streams"), "{groups}");
    old.produce("late", "uncopied");
    old.commit("current", "late", 3, 0);
    new.produce("late", "c d");
    ["behind", "current"].iter().for_each(|group| new.commit(group, "late", 4, -1));

    let _mirror = pair.start(&["--http", ""]);
    old.has_offset("app", "exact", 4);
    // Both groups are translated in the same round.
    old.has_offset("current", "late", 5);
    assert_eq!(old.offsets(&["behind".into()], "late"), [Some(2)]);
    assert_eq!(old.run("consume late -g behind -n 3"), "uncopied\nc\nd\n");
}

#[test]
fn the_original_topic_keeps_its_settings_and_consumed_records_are_skipped() {
    let pair = promoted("configured,trimmed", |old| {
        old.run("topic create configured --config flush.messages=1");
        old.produce("trimmed", "a");
    });
    let Mirrored { a: new, b: old, .. } = &pair;
    new.run("topic alter configured --config segment.ms=999000000");
    new.produce("trimmed", "b c d");
    new.commit("app", "trimmed", 3, -1);
    new.delete_records("trimmed", 3);

    let _mirror = pair.start(&["--http", ""]);
    // One request makes all changes to a topic.
    let described = old.says("topic describe configured", "999000000");
    assert!(described.contains("flush.messages"), "{described}");
    let inherited = ["cleanup.policy", "max.message.bytes", "retention."];
    assert!(inherited.iter().all(|name| !described.contains(name)), "{described}");
    old.has("trimmed", "a d");
    old.says("health", "all is well");
}

#[test]
fn groups_do_not_pass_the_records_of_a_producer_that_writes_while_the_mirror_runs() {
    let pair = promoted("t", |old| old.produce("t", "a"));
    let Mirrored { a: new, b: old, .. } = &pair;
    let _mirror = pair.start(&["--http", ""]);
    new.produce("t", "b");
    old.has("t --read-committed", "a b");
    old.produce("t", "late");
    new.produce("t", "c");
    old.has("t --read-committed", "a b late c");
    new.commit("app", "t", 3, -1);
    old.has_offset("app", "t", 1);
}

#[test]
fn a_group_that_needs_records_which_the_original_topic_has_deleted_is_reported() {
    let pair = promoted("t", |old| old.produce("t", "a b c"));
    let Mirrored { a: new, b: old, .. } = &pair;
    old.delete_records("t", 2);
    new.commit("slow", "t", 1, -1);
    let _mirror = pair.start(&["--http", ""]);
    old.says("health", "the group slow would skip records");
    new.commit("slow", "t", 2, -1);
    old.says("health", "all is well");
}

#[test]
fn a_topic_that_still_follows_the_link_is_not_copied_back() {
    let pair = Mirrored::new(
        "replication.policy.class = IdentityReplicationPolicy\nottla.start.at = target.end\nemit.heartbeats.enabled = false",
    );
    let Mirrored { a: new, b: old, .. } = &pair;
    ["moved", "following"].iter().for_each(|topic| old.produce(topic, "a"));
    new.run(&format!("link create old --source {} --topics moved,following", old.address()));
    new.run("link promote old --topics moved");
    let _mirror = pair.start(&["--http", ""]);
    old.says("health", "following would be copied in a loop");
    old.produce("following", "b");
    new.has("following", "a b");
    new.produce("moved", "b");
    old.has("moved --read-committed", "a b");
    old.has("following", "a b");
}
