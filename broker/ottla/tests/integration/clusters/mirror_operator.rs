//! A mirror whose topics are compacted, trimmed, deleted or configured by an operator.

use super::mirror::Mirrored;

#[test]
fn a_missed_tombstone_is_repaired_and_consumed_repartition_records_are_skipped() {
    let pair = Mirrored::new("emit.heartbeats.enabled = false");
    let Mirrored { a, b, .. } = &pair;
    a.create_compacted("table");
    a.write("table", "deleted=1 live=1");
    a.produce("app-repartition", "a");
    let mirror = pair.start(&["--http", ""]);
    b.has_table("A.table", "deleted=1 live=1");
    b.has("A.app-repartition --read-committed", "a");
    mirror.stop();

    a.write("table", "deleted=-");
    a.compact_away("table", "deleted=1 deleted=-");
    a.produce("app-repartition", "b c d");
    a.commit("app", "app-repartition", 3, 0);
    a.delete_records("app-repartition", 3);
    let _mirror = pair.start(&["--http", ""]);
    b.has_table("A.table", "live=1");
    b.has("A.app-repartition", "a d");
    b.says("health", "all is well");
}

#[test]
fn a_group_does_not_inherit_its_offset_in_a_copy_that_was_deleted() {
    let pair = Mirrored::new(
        "emit.heartbeats.enabled = false\nsync.group.offsets.enabled = true\n\
         sync.group.offsets.interval.seconds = 1",
    );
    let Mirrored { a, b, .. } = &pair;
    a.produce("t", "a b c");
    a.commit("readers", "t", 3, 0);
    let _mirror = pair.start(&["--http", ""]);
    b.has_offset("readers", "A.t", 3);

    // The new copy lacks these records, so its offsets differ from the old one's.
    a.delete_records("t", 3);
    b.run("topic delete A.t --yes");
    a.produce("t", "d e f g h");
    b.has("A.t --read-committed", "d e f g h");
    // The new copy can begin with a transaction that the mirror aborted when it noticed the change.
    let first = b.run("consume A.t --read-committed -n 1 --template %o");
    b.has_offset("readers", "A.t", first.trim().parse().unwrap());
    assert_eq!(b.run("consume A.t --read-committed -g readers -n 5"), "d\ne\nf\ng\nh\n");
}

#[test]
fn a_timestamp_limit_is_copied_and_a_stricter_one_is_reported_with_its_remedy() {
    let pair = Mirrored::new("emit.heartbeats.enabled = false");
    let Mirrored { a, b, .. } = &pair;
    a.run("topic create future --config message.timestamp.after.max.ms=9000000000000");
    // The year 2200.
    a.produce("future --timestamp 7258118400000", "a");
    b.run("topic create A.past --config message.timestamp.before.max.ms=1000");
    a.produce("past --timestamp=-1h", "b");
    let _mirror = pair.start(&["--http", ""]);
    b.has("A.future --read-committed", "a");
    let [mut health] = crate::remedies::remedies("OttlaMirrorStalled", &ottla_harness::tool(b.at, &[]), &[]);
    let cause = "raise message.timestamp.after.max.ms or message.timestamp.before.max.ms on the copy";
    crate::remedies::until_says(&mut health, cause);
    assert_eq!(b.run("consume A.past"), "");
}

#[test]
fn a_copy_does_not_get_the_retention_of_a_source_that_was_created_again() {
    let pair = Mirrored::new("emit.heartbeats.enabled = false");
    let Mirrored { a, b, .. } = &pair;
    ["t", "u"].iter().for_each(|topic| a.produce(topic, "old"));
    let mirror = pair.start(&["--http", ""]);
    ["A.t", "A.u"].iter().for_each(|copy| b.has(&format!("{copy} --read-committed"), "old"));
    mirror.stop();
    a.run("topic delete t --yes");
    a.run("topic create t --config retention.ms=999000000");
    a.run("topic alter u --config retention.ms=999000000");
    let _mirror = pair.start(&["--http", ""]);
    // Topics are configured in the order of their names.
    b.says("topic describe A.u", "999000000");
    assert!(!b.run("topic describe A.t").contains("999000000"));
    b.says("health", "was deleted and created again");
}

#[test]
fn a_copy_keeps_what_its_source_keeps_or_its_loss_outlasts_a_restart() {
    let pair = Mirrored::new("emit.heartbeats.enabled = false");
    let Mirrored { a, b, .. } = &pair;
    a.run("cluster alter -c log.retention.ms=999000000");
    a.run("topic create purged --config retention.ms=3600000");
    a.create_compacted("table");
    a.write("table", "k=1");
    ["inherits", "purged"].iter().for_each(|topic| a.produce(topic, "a b"));
    let mirror = pair.start(&["--http", ""]);
    ["A.inherits", "A.purged"].iter().for_each(|copy| b.has(&format!("{copy} --read-committed"), "a b"));
    b.has_table("A.table", "k=1");
    assert!(b.run("topic describe A.inherits").contains("999000000"));

    // This stands for the copy's retention, which has acted just before it is raised.
    b.delete_records("A.purged", 1);
    a.run("topic alter purged --delete-config retention.ms");
    a.run("topic alter table --config cleanup.policy=delete --yes");
    b.says("health", "A.purged may lack records that its source keeps");
    b.says("topic describe A.purged", "999000000");
    b.says("topic describe A.table", "cleanup.policy=delete");
    mirror.stop();
    let _mirror = pair.start(&["--http", "", "--resume", "purged"]);
    b.says("health", "A.table may lack");
    b.run("topic delete A.table --yes");
    b.says("health", "all is well");
}

#[test]
fn a_position_of_mirror_maker_counts_only_if_the_copy_has_its_last_record() {
    let pair = Mirrored::new("emit.heartbeats.enabled = false");
    let Mirrored { a, b, .. } = &pair;
    b.run("topic create mm2-offsets.A.internal --config cleanup.policy=compact");
    for (topic, copied) in [("same", "a b"), ("recreated", "x y")] {
        a.produce(topic, "a b c");
        b.produce(&format!("A.{topic}"), copied);
        let key = format!(r#"["MirrorSourceConnector",{{"cluster":"A","partition":0,"topic":"{topic}"}}]"#);
        b.write("mm2-offsets.A.internal", &format!(r#"{key}={{"offset":1}}"#));
    }
    let _mirror = pair.start(&["--http", ""]);
    b.has("A.same --read-committed", "a b c");
    b.says("health", "recreated-0: the source's topic was deleted and created again");
    b.has("A.recreated", "x y");
}
