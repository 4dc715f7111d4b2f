//! `ottla apply` against a secured node.

use std::fs;

use ottla_harness::refused;
use serde_json::Value;

use super::node::{Secured, command};

const FILE: &str = "
topics:
  - name: orders
    partitions: 2
    config: {retention.ms: 86400000}
users:
  - {name: billing, passwordFile: password}
acls:
  - {principal: billing, producer: true, topics: [orders]}
quotas:
  - {user: billing, rates: {producer_byte_rate: 10MB}}
";
const DELETE: &str = "--delete topics,configs,users,acls,quotas";

#[test]
fn a_cluster_follows_a_file_and_loses_only_what_was_asked_for() {
    let node = Secured::start(&[]);
    let write = |file: &str, text: &str| fs::write(node.path(file), text).unwrap();
    write("password", "first-secret\n");

    // The broker's objection to one topic stops the whole plan.
    write("bad.yaml", &FILE.replace("users:", "  - {name: other, config: {retention.msec: 1}}\nusers:"));
    let why = node.refuses("apply bad.yaml --execute --wait 60s");
    assert!(
        why.contains("Did you mean retention.ms in line 6?") && why.contains("nothing was changed"),
        "{why}"
    );

    write("cluster.yaml", FILE);
    assert_eq!(refused(&mut command(node.dir.path(), "apply cluster.yaml --check --wait 60s")).0, 3);
    node.run("topic create old _private");
    let said = node.run("apply cluster.yaml --execute --wait 60s");
    assert!(said.ends_with("made 4 changes\n"), "{said}");
    assert_eq!(node.run("apply cluster.yaml --check --wait 60s"), "nothing to do\n");

    write("password", "second-secret\n");
    let said = node.run("apply cluster.yaml --execute --wait 60s");
    assert_eq!(said, "alter user billing: new password\nmade 1 change\n");

    write("exported.yaml", &node.run("apply --export"));
    assert_eq!(node.run(&format!("apply exported.yaml {DELETE} --check --wait 60s")), "nothing to do\n");

    write("empty.yaml", "");
    assert!(
        node.refuses(&format!("apply empty.yaml {DELETE} --execute --wait 60s")).contains("--allow-empty")
    );
    let said = node.run(&format!("apply empty.yaml {DELETE} --execute --allow-empty --wait 60s -o json"));
    let report: Value = serde_json::from_str(&said).unwrap();
    let changes = report["changes"].as_array().unwrap();
    assert!(
        changes.iter().all(|change| change["action"] == "delete" && change["status"] == "done"),
        "{said}"
    );
    let names: Vec<&str> = changes.iter().map(|change| change["name"].as_str().unwrap()).collect();
    assert_eq!(
        names,
        ["billing", "Allow User:billing to Write Topic orders", "old", "orders", "user=billing"]
    );
    assert!(node.run("topic list").contains("_private") && node.run("user list").contains("admin"));
}

#[test]
fn a_rollback_keeps_passwords_and_records_and_what_leaves_the_file_is_revoked() {
    let node = Secured::start(&[]);
    let write = |file: &str, text: &str| fs::write(node.path(file), text).unwrap();
    let file = |retention: &str| {
        format!(
            "topics: [{{name: orders, config: {{retention.ms: {retention}, min.compaction.lag.ms: {retention}}}}}]\nusers: [{{name: billing, passwordFile: password}}]\n\
             acls: [{{principal: billing, producer: true, topics: [orders]}}]\n"
        )
    };
    write("password", "second-secret\n");
    write("new.yaml", &file("2000"));
    node.run("apply new.yaml --execute --wait 60s");
    node.run("acl allow by-hand --operation read --topic orders");

    write("password", "first-secret\n");
    write("old.yaml", &file("1000"));
    assert!(node.run("apply old.yaml --execute --rollback").ends_with("nothing to do\n"));

    write("empty.yaml", "topics: [{name: orders}]\n");
    node.run("apply empty.yaml --execute --previous new.yaml");
    let (users, acls) = (node.run("user list"), node.run("acl list"));
    assert!(
        !users.contains("billing") && !acls.contains("billing") && acls.contains("by-hand"),
        "{users}{acls}"
    );

    node.run("acl deny intruder --operation read --topic orders");
    node.run("apply new.yaml --execute --rollback --delete acls");
    let acls = node.run("acl list");
    assert!(!acls.contains("billing") && acls.contains("intruder"), "{acls}");
}
