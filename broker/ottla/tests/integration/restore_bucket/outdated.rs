//! Restored metadata is older than the data, and so decides about no deletion.

use std::{process::Command, thread::sleep, time::Duration};

use ottla_harness::{ottla, program, refused, run, tool, wait_for};

use super::{Site, await_health, command, create, files, lines};

const SHORT_GRACE: [&str; 1] = ["ottla.remote.backup.retention.ms=1000"];

fn copy(site: &Site, from: &str, to: &str) {
    run(Command::new("cp").arg("-r").arg(site.path(from)).arg(site.path(to)), "");
}

#[test]
fn a_topic_that_is_newer_than_the_backup_stays_in_the_bucket_until_it_is_attached() {
    let site = Site::new();
    let (node, at) = site.start_with("data", "bucket", &SHORT_GRACE);
    create(at, "old");
    await_health(at, "all is well");
    node.stop();
    copy(&site, "data", "copy");
    let (node, at) = site.start_with("data", "bucket", &SHORT_GRACE);
    create(at, "new");
    ottla(at, &["produce", "new"], &lines(0..50));
    site.await_upload(&["new"]);
    node.stop();

    let (_node, at) = site.start_with("copy", "bucket", &SHORT_GRACE);
    await_health(at, "metadata-outdated");
    // Health shows a node's loss before the controller has recorded it.
    let acknowledge =
        || tool(at, &["health", "--acknowledge", "metadata-outdated"]).output().unwrap().status.success();
    wait_for("the acknowledgement", || acknowledge().then_some(()));
    await_health(at, "has no record of deleting, 1 in all: new");
    assert_eq!(files(&site.path("bucket/deleted")), [] as [std::path::PathBuf; 0]);
    // No deletion has recorded where the topic ended.
    let (_, said) = refused(&mut tool(at, &["topic", "attach", "new"]));
    assert!(said.contains("records may be missing"), "{said}");
    wait_for("the records", || (command(at, "consume new") == lines(0..50)).then_some(()));
}

#[test]
fn a_restore_takes_no_store_unasked_and_pauses_an_old_retention() {
    let site = Site::new();
    let (node, at) = site.start("data", "bucket");
    command(at, "topic create orders --config retention.ms=3000");
    ottla(at, &["produce", "orders"], &lines(0..10));
    node.stop();
    copy(&site, "data", "copy");
    let settings =
        format!("remote.log.storage.system.enable=true\nottla.remote.storage.url={}\n", site.url("bucket"));
    std::fs::write(site.path("settings"), settings).unwrap();
    let restore = || {
        let mut command = Command::new(program());
        command.arg("restore").arg("--dir").arg(site.path("copy")).arg("--config").arg(site.path("settings"));
        command
    };
    let before = files(&site.path("bucket"));
    for mut drill in [restore(), site.restore("drill", &[])] {
        let (_, said) = refused(&mut drill);
        assert!(said.contains("--take-over"), "{said}");
    }
    assert_eq!(files(&site.path("bucket")), before);

    run(restore().arg("--take-over"), "");
    let (_node, at) = site.start("copy", "bucket");
    assert!(refused(&mut tool(at, &["health"])).0 != 0);
    // Retention runs five times a second.
    sleep(Duration::from_secs(4));
    assert_eq!(command(at, "consume orders"), lines(0..10));
    command(at, "health --acknowledge metadata-outdated");
    wait_for("retention", || command(at, "consume orders").is_empty().then_some(()));
}

#[test]
fn a_new_store_backs_up_all_topics_and_health_names_those_without_a_backup() {
    let site = Site::new();
    let (node, at) = site.start("data", "bucket");
    ottla(at, &["produce", "plain"], &lines(0..10));
    await_health(at, "can be restored whole");
    site.await_upload(&["plain"]);
    std::fs::create_dir(site.path("beside")).unwrap();
    run(&mut site.restore("drill", &["--to", &site.url("beside")]), "");
    command(at, "cluster alter --config ottla.remote.backup.all.topics=false");
    await_health(at, "lacks the records of 1 topic (plain)");
    node.stop();

    let (_node, at) = site.start("drill", "beside");
    wait_for("the records", || (command(at, "consume plain") == lines(0..10)).then_some(()));
}
