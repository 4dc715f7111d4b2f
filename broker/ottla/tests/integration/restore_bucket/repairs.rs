//! A running cluster and a store that loses objects, fails or changes its owner. The simulator's scenario `backup` has more.

use ottla_harness::tool;

use super::*;
use crate::remedies::{remedies, until_says};

fn segments(site: &Site) -> Vec<PathBuf> {
    files(&site.path("bucket/topics"))
        .into_iter()
        .filter(|path| path.extension().is_some_and(|ending| ending == "log"))
        .collect()
}

#[test]
fn an_emptied_store_is_reported_and_filled_again_once_adopted() {
    let site = Site::new();
    let (node, at) = site.start("data", "bucket");
    create(at, "orders");
    ottla(at, &["produce", "orders"], &lines(0..100));
    node.stop();
    fs::remove_dir_all(site.path("bucket")).unwrap();
    let (_node, at) = site.start("data", "bucket");
    await_health(at, "is not this cluster's store");
    command(at, "cluster adopt-store");
    evict(at, "orders");
    await_health(at, "all is well");
    assert_eq!(command(at, "consume orders"), lines(0..100));
}

#[test]
fn a_missing_object_is_uploaded_again_or_reported_without_a_reader() {
    let site = Site::new();
    let (_node, at) = site.start_with("data", "bucket", &["ottla.remote.scrub.interval.ms=1000"]);
    create(at, "orders");
    ottla(at, &["produce", "orders"], &lines(0..100));
    site.await_upload(&["orders"]);
    fs::remove_file(&segments(&site)[0]).unwrap();
    evict(at, "orders");
    let object = &segments(&site)[0];
    fs::rename(object, site.path("away")).unwrap();
    await_health(at, "cannot be read");
    fs::rename(site.path("away"), object).unwrap();
    await_health(at, "all is well");
    assert_eq!(command(at, "consume orders"), lines(0..100));
}

#[test]
fn a_wrong_retention_and_a_deletion_are_undone_before_any_upload_was_due() {
    let site = Site::new();
    let slow = ["ottla.remote.upload.max.delay.ms=600000"];
    let (node, at) = site.start_with("data", "bucket", &slow);
    create(at, "orders");
    ottla(at, &["produce", "orders"], &lines(0..100));
    await_health(at, "all is well");
    command(at, "topic alter orders -c retention.ms=1");
    wait_for("retention", || command(at, "consume orders").is_empty().then_some(()));
    let (_, said) = refused(Command::new(program()).args([
        "topic",
        "attach",
        "orders",
        "-b",
        &format!("127.0.0.1:{at}"),
    ]));
    assert!(said.contains("records may be missing"), "{said}");
    command(at, "topic alter orders -c retention.ms=-1");
    ottla(at, &["produce", "orders"], &lines(100..110));
    assert_eq!(command(at, "topic attach orders"), "orders-0: attached offsets 0 to 99\n");
    assert_eq!(command(at, "consume orders"), lines(0..110));
    // A restart must not attach them again.
    command(at, "topic trim orders --before 30");
    drop(node);
    let (_node, at) = site.start_with("data", "bucket", &slow);
    await_health(at, "all is well");
    ottla(at, &["produce", "orders"], &lines(110..120));
    command(at, "topic delete orders");
    create(at, "orders");
    command(at, "topic attach orders --as earlier");
    assert_eq!(command(at, "consume earlier"), lines(30..120));
    assert_eq!(command(at, "consume orders"), "");
}

#[test]
fn a_running_cluster_is_not_fenced_unasked_and_can_take_its_store_back() {
    let site = Site::new();
    let (node, at) = site.start("data", "bucket");
    create(at, "orders");
    ottla(at, &["produce", "orders"], &lines(0..100));
    evict(at, "orders");
    site.await_point();
    let (_, said) = refused(&mut site.restore("drill", &[]));
    assert!(said.contains("--take-over"), "{said}");
    node.stop();
    run(&mut site.restore("drill", &["--take-over"]), "");
    let (drill, at) = site.start("drill", "bucket");
    ottla(at, &["produce", "orders"], "drill\n");
    drill.stop();
    let (_node, at) = site.start("data", "bucket");
    await_health(at, "belongs to");
    command(at, "cluster adopt-store --take-over");
    await_health(at, "all is well");
    assert_eq!(command(at, "consume orders"), lines(0..100));
}

#[test]
fn an_outage_stops_neither_retention_nor_an_empty_partition() {
    let site = Site::new();
    let (node, at) = site.start("data", "bucket");
    create(at, "orders");
    create(at, "empty");
    ottla(at, &["produce", "orders"], "uploaded\n");
    evict(at, "orders");
    fs::rename(site.path("bucket"), site.path("away")).unwrap();
    ottla(at, &["produce", "orders"], "local\n");
    for alert in ["OttlaObjectStoreFailing", "OttlaCondition"] {
        let [mut health] = remedies(alert, &tool(at, &[]), &[]);
        until_says(&mut health, "cannot use the object store");
    }
    command(at, "topic alter orders -c retention.ms=1");
    await_eviction(at, "orders");
    node.stop();
    let (_node, at) = site.start("data", "bucket");
    ottla(at, &["produce", "empty"], "taken\n");
    assert_eq!(command(at, "consume empty"), "taken\n");
}

#[test]
fn the_remedy_for_failing_restore_points_names_the_cause() {
    let site = Site::new();
    let (_node, at) = site.start("data", "bucket");
    create(at, "orders");
    site.await_point();
    // The broker may create the directory again in between.
    let points = site.path("bucket/backup/points");
    wait_for("a file in its place", || {
        fs::remove_dir_all(&points).and_then(|()| fs::write(&points, "")).ok()
    });
    let [mut health] = remedies("OttlaRestorePointsFailing", &tool(at, &[]), &[]);
    until_says(&mut health, "no restore point can be written");
}

#[test]
fn a_timestamp_in_the_future_keeps_nothing_on_the_disk() {
    let site = Site::new();
    let (_node, at) = site.start("data", "bucket");
    create(at, "orders");
    command(at, "topic alter orders -c local.retention.ms=100");
    let line = format!(
        "{{\"at\":{}}}\n",
        SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() + 3_000_000
    );
    ottla(at, &["produce", "orders", "--format", "jsonl", "--timestamp-field", "at"], &line);
    await_eviction(at, "orders");
    assert_eq!(command(at, "consume orders"), line);
}
