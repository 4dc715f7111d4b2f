//! Schemas, records with a schema, and connectors.

use std::process::Stdio;

use ottla_harness::{Node, port, tool, wait_for};

use super::{Site, Visited};

fn assert_shows(page: &Visited, status: u16, text: &str) {
    assert!(page.status == status && page.text().contains(text), "{}: {}", page.status, page.text());
}

#[test]
fn schemas_evolve_and_encode_keys() {
    let registry = format!("http://127.0.0.1:{}", port());
    let listeners = format!("schema.registry.listeners={registry}");
    let site = Site::start(&[
        &listeners,
        "offsets.topic.num.partitions=1",
        "transaction.state.log.num.partitions=1",
    ]);
    wait_for("the registry", || (site.get("schemas").status == 200).then_some(()));
    let register = |subject: &str, schema: &str, references: &str| {
        let fields = [("subject", subject), ("type", "AVRO"), ("schema", schema), ("references", references)];
        assert_shows(&site.change("register-schema", &fields), 200, "Registered the schema");
    };

    // The form for the next version has the text and the references of the latest.
    register("id", r#"{"type":"record","name":"Id","fields":[{"name":"number","type":"long"}]}"#, "");
    register("order", r#"{"type":"record","name":"Order","fields":[{"name":"buyer","type":"Id"}]}"#, "Id=id");
    let form = site.get("register-schema?subject=order&from=latest");
    assert_shows(&form, 200, "\"buyer\"");
    assert_shows(&form, 200, "Id=id:1");

    // A deletion does not take a version that its confirmation did not count.
    let confirmation = site.get("delete-subject?subject=order");
    assert_shows(&confirmation, 200, "soft-deletes 1 version");
    register("order", r#"{"type":"record","name":"Order","fields":[]}"#, "");
    assert_shows(&site.submit(&confirmation, &[]), 409, "versions of order have changed");
    assert_shows(&site.change("delete-subject?subject=order", &[]), 200, "Deleted the subject order");

    // A tombstone has the key that the topic's producers write.
    site.ottla(&["topic", "create", "accounts", "-p", "1"], "");
    register("accounts-key", r#""long""#, "");
    site.ottla(&["produce", "accounts", "--key", "7", "--key-schema", "--registry", &registry], "open\n");
    let tombstone = site.change("produce?topic=accounts", &[("key", "7"), ("format", "null")]);
    assert_shows(&tombstone, 200, "--key-schema");
    let consume = ["consume", "accounts", "--format", "key-value", "--key-schema", "--registry", &registry];
    let records = site.ottla(&consume, "");
    assert_eq!(records.lines().filter(|line| line.starts_with("7\t")).count(), 2, "{records}");
    assert_shows(&site.change("produce?topic=accounts", &[("key", "seven")]), 400, "does not fit");
    let as_text = site.change("produce?topic=accounts", &[("key", "seven"), ("key_format", "text")]);
    assert_shows(&as_text, 200, "at offset 2");

    let internal = site.change("produce?topic=__consumer_offsets", &[("value", "x")]);
    assert_shows(&internal, 400, "only the brokers write to");
}

#[test]
fn a_restart_says_that_a_connector_stays_paused() {
    let url = format!("http://127.0.0.1:{}", port());
    let site = Site::start(&[
        &format!("ottla.console.connect.url={url}"),
        "offsets.topic.num.partitions=1",
        "transaction.state.log.num.partitions=1",
        "group.initial.rebalance.delay.ms=0",
    ]);
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join("lines.txt"), "one\n").unwrap();
    let file = "offset.storage.partitions=1\nstatus.storage.partitions=1\nottla.connect.file.roots=.\n";
    std::fs::write(home.path().join("worker.properties"), file).unwrap();
    let mut command = tool(site.at, &["connect", "worker.properties", "--url", &url]);
    let _worker =
        Node::of(command.current_dir(&home).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    wait_for("the worker", || (site.get("connectors").status == 200).then_some(()));
    let wait_until = |state: &str| {
        wait_for(state, || site.ottla(&["connect", "list", "--url", &url], "").contains(state).then_some(()))
    };

    let settings = "# A comment\nconnector.class=FileStreamSource\nfile=lines.txt\ntopic=lines";
    let created = site.change("create-connector", &[("connector", "lines"), ("settings", settings)]);
    assert_shows(&created, 200, "Created the connector lines");
    wait_until("RUNNING");
    assert_shows(
        &site.change("restart-connector?connector=lines", &[]),
        200,
        "Restarted the connector lines",
    );

    assert_shows(&site.change("pause-connector?connector=lines", &[]), 200, "Paused the connector lines");
    wait_until("PAUSED");
    let restarted = site.change("restart-connector?connector=lines", &[]);
    assert_shows(&restarted, 200, "The connector lines stays paused");
    assert!(!restarted.text().contains("Restarted"), "{}", restarted.text());

    // A deletion rests on the settings.
    let confirmation = site.get("delete-connector?connector=lines");
    site.ottla(&["connect", "update", "lines", "topic=other", "--url", &url], "");
    assert_shows(&site.submit(&confirmation, &[]), 409, "other settings");
}
