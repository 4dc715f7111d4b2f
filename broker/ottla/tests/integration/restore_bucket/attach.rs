//! Uploaded history that comes back into a running cluster, and what is said about the rest.

use super::*;

#[test]
fn records_that_a_deleted_topic_had_not_uploaded_are_named() {
    let site = Site::new();
    let (_node, at) = site.start("data", "bucket");
    create(at, "orders");
    ottla(at, &["produce", "orders"], &lines(0..100));
    site.await_upload(&["orders"]);
    command(at, "topic alter orders -c remote.log.copy.disable=true");
    ottla(at, &["produce", "orders"], &lines(100..150));
    command(at, "topic delete orders");
    let (_, said) = refused(Command::new(program()).args([
        "topic",
        "attach",
        "orders",
        "-b",
        &format!("127.0.0.1:{at}"),
    ]));
    assert!(said.contains("records may be missing"), "{said}");
    assert_eq!(command(at, "consume orders"), lines(0..100));
}

#[test]
fn a_transaction_that_was_open_at_the_deletion_is_a_loss() {
    let site = Site::new();
    let (_node, at) = site.start("data", "bucket");
    create(at, "orders");
    TokioEnv::run(1, async |env| {
        let client = Client::new(env, ClientConfig::new(&format!("127.0.0.1:{at}")));
        let mut producer =
            TransactionalProducer::create(client, "shop", ProducerConfig::default()).await.unwrap();
        producer.begin().unwrap();
        producer.post(ProducerRecord::new("orders", "open")).await.await.unwrap();
        command(at, "topic delete orders");
        command(at, "topic attach orders");
        await_health(at, "transactions-aborted");
    });
}

#[test]
fn a_standby_reports_attached_records_and_gets_them_with_a_resync() {
    let site = Site::new();
    let (_source, at) = site.start("data", "bucket");
    let (_standby, standby) = site.start("standby", "other");
    create(at, "orders");
    ottla(at, &["produce", "orders"], &lines(0..100));
    command(standby, &format!("link create east --source 127.0.0.1:{at} --topics orders"));
    let await_copy = |numbers: Range<u32>| {
        wait_for("the copy", || (command(standby, "consume orders") == lines(numbers.clone())).then_some(()))
    };
    await_copy(0..100);
    command(at, "topic trim orders --before 60");
    await_copy(60..100);
    command(at, "topic attach orders");
    await_health(standby, "link-incomplete");
    wait_for("the state", || {
        let status = Command::new(program())
            .args(["link", "status", "east", "-b", &format!("127.0.0.1:{standby}")])
            .output()
            .unwrap();
        String::from_utf8_lossy(&status.stdout).contains("incomplete").then_some(())
    });
    command(standby, "link resync east --yes");
    await_copy(0..100);
}

#[test]
fn a_partition_that_an_old_copy_lacks_continues_once_it_is_added_again() {
    let site = Site::new();
    let (node, at) = site.start("data", "bucket");
    create(at, "orders");
    await_health(at, "all is well");
    node.stop();
    run(Command::new("cp").arg("-r").arg(site.path("data")).arg(site.path("copy")), "");
    let (node, at) = site.start("data", "bucket");
    command(at, "topic alter orders --partitions 2");
    ottla(at, &["produce", "orders", "--partition", "1"], &lines(0..50));
    site.await_point();
    node.stop();
    let (_node, at) = site.start("copy", "bucket");
    command(at, "topic alter orders --partitions 2");
    wait_for("the records", || (command(at, "consume orders") == lines(0..50)).then_some(()));
}

#[test]
fn a_standby_that_was_stopped_during_an_attachment_reports_it() {
    let site = Site::new();
    let (_source, at) = site.start("data", "bucket");
    let (node, standby) = site.start("standby", "other");
    create(at, "orders");
    ottla(at, &["produce", "orders"], &lines(0..100));
    command(at, "topic trim orders --before 60");
    command(standby, &format!("link create east --source 127.0.0.1:{at} --topics orders"));
    wait_for("the copy", || (command(standby, "consume orders") == lines(60..100)).then_some(()));
    node.stop();
    command(at, "topic attach orders");
    let (_node, standby) = site.start("standby", "other");
    await_health(standby, "which the source has got back");
}
