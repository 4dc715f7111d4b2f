//! The settings, probe and hook with which a node runs in a pod.

use ottla_harness::{Node, get, ottla, port, refused, tool};
use tempfile::TempDir;

fn settings(dir: &TempDir, clients: u16, more: &[&str]) -> Vec<String> {
    let own =
        [format!("log.dirs={}", dir.path().display()), format!("listeners=PLAINTEXT://127.0.0.1:{clients}")];
    own.into_iter().chain(more.iter().map(|setting| (*setting).to_owned())).collect()
}

#[test]
fn a_single_node_catches_up_and_can_stop() {
    let (dir, clients, http) = (tempfile::tempdir().expect("a directory"), port(), port());
    let listener = format!("ottla.http.listener=127.0.0.1:{http}");
    let mut node = Node::start(&settings(&dir, clients, &["node.id=0", &listener]));
    node.serves();
    // The node's watchdog bounds the wait.
    while get(http, "localhost", "/readyz?caught-up").0 != "200" {
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
    assert_eq!(get(http, "localhost", "/readyz?caughtup").0, "400");

    ottla(clients, &["topic", "create", "t"], "");
    let mut hook = tool(clients, &["cluster", "can-stop", "--wait", "60s"]);
    let said = ottla_harness::run(hook.env("OTTLA_NODE_ID", "0"), "");
    assert!(said.starts_with("node 0 can stop\nbut the quorum has only 1 voter"), "{said}");
    let unknown = tool(clients, &["cluster", "can-stop", "7", "--wait", "60s"]).output().expect("it runs");
    let said = String::from_utf8_lossy(&unknown.stderr);
    assert!(!unknown.status.success() && said.contains("has no node 7"), "{said}");
    node.stop();
    let (_, said) =
        refused(&mut tool(clients, &["cluster", "can-stop", "0", "--wait", "1h", "--outage-timeout", "0s"]));
    assert!(said.contains("state is unknown"), "{said}");

    // A node that has its data needs no permission to form a cluster.
    let mut node =
        Node::start(&settings(&dir, clients, &["node.id=0", &listener, "ottla.form.cluster=false"]));
    node.serves();
    node.stop();
}

#[test]
fn settings_that_cannot_work_are_refused() {
    for (setting, expected) in [
        ("ottla.form.cluster=false", "has no cluster to join"),
        ("process.roles=auto", "auto needs controller.quorum.voters"),
        ("ottla.kubernetes.node=$(NODE)", "is not the name of a node"),
    ] {
        let dir = tempfile::tempdir().expect("a directory");
        let said = Node::start(&settings(&dir, port(), &[setting])).refuses();
        assert!(said.contains(expected), "{said}");
    }
}
