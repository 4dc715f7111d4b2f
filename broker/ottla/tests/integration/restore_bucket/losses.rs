//! A restore brings back, or names, everything that the original had.

use super::*;

#[test]
fn settings_compacted_topics_and_a_later_partition_come_back() {
    let site = Site::new();
    let settings = [
        "ottla.remote.backup.all.topics=true",
        "log.retention.hours=9999",
        "ottla.remote.backup.interval.ms=3600000",
    ];
    let (node, at) = site.start_with("old", "bucket", &settings[..2]);
    create(at, "orders");
    command(at, "topic create table -c cleanup.policy=compact");
    ottla(at, &["produce", "table", "--key-separator", "="], "key=row\n");
    site.await_upload(&["table"]);
    drop(node);
    let (node, at) = site.start_with("old", "bucket", &settings);
    command(at, "topic alter orders -p 2");
    ottla(at, &["produce", "orders", "--partition", "1"], "later\n");
    evict(at, "orders");
    drop(node);
    let plan = run(&mut site.restore("new", &["--take-over"]), "");
    assert!(plan.contains("log.retention.ms=35996400000") && !plan.contains("loss:"), "{plan}");
    let (_node, at) = site.start("new", "bucket");
    assert_eq!([command(at, "consume table"), command(at, "consume orders")], ["row\n", "later\n"]);
    assert!(command(at, "topic config orders").contains("35996400000"));
}

#[test]
fn transactions_of_a_topic_without_a_backup_are_named() {
    let site = Site::new();
    let (node, at) = site.start_with("old", "bucket", &["ottla.remote.backup.all.topics=false"]);
    create(at, "orders");
    ottla(at, &["produce", "state", "--transaction"], "lost\n");
    command(at, "topic create bills");
    commit(at, "torn");
    site.await_upload(&["orders"]);
    drop(node);
    let (_, said) = refused(&mut site.restore("new", &["--take-over"]));
    assert!(said.contains("transactions: bills.") && said.contains("--accept-loss"), "{said}");
}

#[test]
fn a_topic_that_is_trimmed_before_its_upload_holds_no_transaction_back() {
    let site = Site::new();
    let (node, at) = site.start_with("old", "bucket", &["ottla.remote.upload.max.delay.ms=600000"]);
    for topic in ["work", "orders"] {
        create(at, topic);
        ottla(at, &["produce", topic, "--transaction"], "first\n");
    }
    await_health(at, "all is well");
    site.await_point();
    let until = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis().to_string();
    command(at, "topic trim work --before 2");
    // Deleting a topic uploads its rest.
    command(at, "topic delete work orders");
    drop(node);
    run(&mut site.restore("new", &["--take-over", "--until", &until]), "");
    let (_node, at) = site.start("new", "bucket");
    assert_eq!(command(at, "consume orders --read-committed"), "first\n");
}

#[test]
fn a_paused_topic_counts_for_the_age_of_a_whole_backup() {
    let site = Site::new();
    let (_node, at) = site.start_with("data", "bucket", &["ottla.remote.backup.all.topics=true"]);
    create(at, "orders");
    command(at, "topic alter orders -c remote.log.copy.disable=true");
    site.await_point();
    ottla(at, &["produce", "orders"], "held back\n");
    wait_for("an old backup", || {
        let said = command(at, "health");
        let seconds: u32 = said.split("restored whole is ").nth(1)?.split('s').next()?.parse().ok()?;
        (seconds >= 5).then_some(())
    });
}

#[test]
fn a_topic_that_was_compacted_serves_no_erased_value_from_its_backup() {
    let site = Site::new();
    let (_node, at) = site.start_with(
        "data",
        "bucket",
        &["ottla.remote.backup.all.topics=true", "log.cleaner.backoff.ms=100"],
    );
    command(
        at,
        "topic create table -c cleanup.policy=compact -c segment.ms=100 -c min.cleanable.dirty.ratio=0",
    );
    let write = |row| ottla(at, &["produce", "table", "--key-separator", "="], row);
    write("key=secret\n");
    site.await_upload(&["table"]);
    wait_for("compaction", || {
        write("key=erased\n");
        (!command(at, "consume table").contains("secret")).then_some(())
    });
    command(at, "topic alter table -c cleanup.policy=delete -c remote.storage.enable=true");
    evict(at, "table");
    let read = command(at, "consume table");
    assert!(read.contains("erased") && !read.contains("secret"), "{read}");
}
