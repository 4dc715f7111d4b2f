//! The REST API: the life of a connector, several workers, and secrets.

use std::collections::BTreeMap;

use ottla_client::{Client, ClientConfig, TokioEnv};
use ottla_harness::{port, wait_for};
use serde_json::json;

use super::Site;

#[test]
fn a_connector_is_created_stopped_rewound_and_deleted() {
    let site = Site::start();
    site.append("in", "one\ntwo\n");
    let create = r#"POST /connectors {"name":"a/b c","config":{"connector.class":"FileStreamSource","file":"in","topic":"t","batch.size":5}}"#;
    let rewind = r#"PATCH /connectors/a%2Fb%20c/offsets {"offsets":[{"partition":{"filename":"in"},"offset":{"position":4}}]}"#;
    let check = |steps: &[(&str, u16, &str)]| {
        for (request, status, part) in steps {
            let (own, body) = site.call(request);
            assert!(own == *status && body.to_string().contains(part), "{request}: {own} {body}");
        }
    };
    check(&[
        (create, 201, r#""batch.size":"5""#),
        (create, 409, "already exists"),
        (&create.replace("\"in\"", "\"../in\"").replace("a/b c", "x"), 400, "ottla.connect.file.roots"),
        (
            r#"PUT /connectors/x/config {"connector.class":"FileStreamSink"}"#,
            400,
            "Must configure one of topics or topics.regex",
        ),
        (
            r#"PUT /connector-plugins/FileStreamSource/config/validate {"connector.class":"FileStreamSource","tasks.max":"0"}"#,
            200,
            r#""error_count":3"#,
        ),
        (
            r#"PUT /connectors/x/config {"connector.class":"FileStreamSink","topics":"connect-configs"}"#,
            400,
            "internal topic",
        ),
        ("POST /connectors {", 400, "The request is invalid"),
        ("DELETE /connectors", 405, "Method Not Allowed"),
        ("GET /connectors/x/status", 404, "No status found for connector x"),
        (rewind, 400, "STOPPED state"),
    ]);
    site.expect("/connectors/a%2Fb%20c/offsets", &[r#""position":8"#]);
    site.expect("/connectors/a%2Fb%20c/topics", &[r#"["t"]"#]);
    check(&[
        ("PUT /connectors/a%2Fb%20c/stop", 204, ""),
        ("GET /connectors/a%2Fb%20c/tasks", 200, "[]"),
        (rewind, 200, "altered"),
        ("PUT /connectors/a%2Fb%20c/resume", 202, ""),
    ]);
    assert_eq!(site.records("t", 3, ""), "\"one\"\n\"two\"\n\"two\"\n");
    check(&[("DELETE /connectors/a%2Fb%20c", 204, ""), ("GET /connectors", 200, "[]")]);
    let stored = site.records("connect-configs", 1, "--format key-value");
    for record in [
        "connector-a/b c\t{\"properties\":{",
        "task-a/b c-0\t{\"properties\":{",
        "\"state.v2\":\"STOPPED\"",
        "tasks-fencing-a/b c\t{\"task-count\":1}",
    ] {
        assert!(stored.contains(record), "{record} is not in {stored}");
    }
}

#[test]
fn workers_share_the_tasks_and_take_over() {
    let (site, other) = (Site::start(), port());
    let second = site.worker_at(other);
    let members = || {
        TokioEnv::run(1, async |env| {
            Client::new(env, ClientConfig::new(&format!("127.0.0.1:{}", site.at)))
                .describe_group("connect-cluster")
                .await
        })
    };
    wait_for("both workers", || {
        members()
            .ok()
            .filter(|group| group.members.iter().filter(|member| !member.assigned.is_empty()).count() == 2)
    });
    site.create("out", "connector.class=FileStreamSink topics=t file=out tasks.max=4");
    let running = || {
        let (mut counts, status) =
            (BTreeMap::<String, usize>::new(), site.call("GET /connectors/out/status").1);
        for task in status["tasks"].as_array().unwrap().iter().filter(|task| task["state"] == "RUNNING") {
            *counts.entry(task["worker_id"].as_str().unwrap().into()).or_default() += 1;
        }
        counts
    };
    wait_for("two tasks on each worker", || running().into_values().eq([2, 2]).then_some(()));
    drop(second);
    wait_for("all tasks on one worker", || {
        (running() == [(format!("127.0.0.1:{}", site.http), 4)].into()).then_some(())
    });
}

#[test]
fn no_response_has_a_secret() {
    let site = Site::start();
    site.append("secrets", format!("port={}\nhost=127.0.0.1\nbad=canary", port()));
    let login = "database.hostname=${file:secrets:host} database.port=${file:secrets:port} database.user=u database.password=canary database.dbname=d";
    site.create("pg", &format!("connector.class=PostgresConnector topic.prefix=p {login}"));
    site.expect(
        "/connectors/pg/status",
        &["FAILED", "PostgreSQL at ${file:secrets:host}:${file:secrets:port} is unreachable"],
    );
    let mut config = site.call("GET /connectors/pg/config").1;
    assert_eq!(config["database.password"], "[hidden]");
    config["slot.name"] = json!("other");
    let update = format!("PUT /connectors/pg/config {config}");
    (config["database.port"], config["database.password"]) = (json!("${file:secrets:bad}"), json!("canary"));
    let invalid = [
        format!("PUT /connector-plugins/PostgresConnector/config/validate {config}"),
        format!("PUT /connectors/pg/config {config}"),
    ];
    for request in [
        "GET /connectors?expand=info&expand=status",
        "GET /connectors/pg/tasks",
        &update,
        &invalid[0],
        &invalid[1],
    ] {
        let body = site.call(request).1.to_string();
        assert!(body.contains("${file:secrets:") && !body.contains("canary"), "{request}: {body}");
    }
    let aliases = r#"PUT /connector-plugins/HttpSink/config/validate {"connector.class":"HttpSink","transforms":"${file:secrets:bad}"}"#;
    site.create("out", "connector.class=FileStreamSink topics=t file=out headers=canary consumer.override.security.protocol=${file:secrets:bad}");
    for request in [aliases, "GET /connectors/out/offsets", "GET /connectors/out"] {
        let body = site.call(request).1.to_string();
        assert!(body.contains("${file:secrets:") && !body.contains("canary"), "{request}: {body}");
    }
    let stored = site.records("connect-configs", 1, "");
    assert!(
        stored.lines().any(|line| line.contains("\"other\"") && line.contains("canary")),
        "the update has kept the password: {stored}"
    );
}
