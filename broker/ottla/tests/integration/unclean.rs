//! An unclean election on real processes: the longest copy that is left leads.

use std::{fs, path::Path};

use ottla_harness::{Node, neighbouring_ports, run, tool};
use serde_json::Value;

use crate::remedies::{remedies, until_says};

/// Starts a node of three whose directories lie in `dir`.
fn start(dir: &Path, first: u16, node: u16) -> Node {
    let controller = |node: u16| format!("127.0.0.1:{}", first + node - 1 + 10_000);
    let mut started = Node::start(&[
        format!("node.id={node}"),
        format!("log.dirs={}", dir.join(node.to_string()).display()),
        format!("listeners=PLAINTEXT://127.0.0.1:{},CONTROLLER://{}", first + node - 1, controller(node)),
        format!("controller.quorum.bootstrap.servers={}", [1, 2, 3].map(controller).join(",")),
        "controller.quorum.auto.join.enable=true".to_owned(),
        "min.insync.replicas=1".to_owned(),
    ]);
    started.serves();
    started
}

/// The first copy in the order of replicas was lost with its disk, the second one ended early. Both were elected once, and the
/// longest copy was cut.
#[test]
fn the_longest_copy_leads() {
    let (dir, at) = (tempfile::tempdir().expect("a directory"), neighbouring_ports());
    let path = dir.path();
    let mut nodes: Vec<Option<Node>> = std::thread::scope(|scope| {
        let starting = [1, 2, 3].map(|node| scope.spawn(move || start(path, at, node)));
        starting.into_iter().map(|node| node.join().ok()).collect()
    });
    let all = [0, 1, 2].map(|node| format!("127.0.0.1:{}", at + node)).join(",");
    let ask = |arguments: &[&str], input: &str| {
        let mut command = tool(at, arguments);
        run(command.env("OTTLA_BOOTSTRAP", &all), input)
    };
    ask(&["cluster", "status", "--wait", "30"], "");
    ask(&["topic", "create", "pay", "--partitions", "1"], "");
    ask(&["cluster", "status", "--wait", "30"], "");
    let described: Value = serde_json::from_str(&ask(&["topic", "describe", "pay", "--output", "json"], ""))
        .expect("it is JSON");
    let replicas: Vec<usize> = described["partitions"][0]["replicas"]
        .as_array()
        .expect("replicas")
        .iter()
        .map(|node| node.as_u64().expect("a number") as usize)
        .collect();
    let [lost, short, long] = replicas[..] else { panic!("three replicas: {described}") };
    ask(&["produce", "pay"], "1\n2\n");
    nodes[short - 1].take().expect("it runs").stop();
    ask(&["produce", "pay"], "3\n");
    nodes[long - 1].take().expect("it runs").stop();
    drop(nodes[lost - 1].take());
    fs::remove_dir_all(path.join(lost.to_string())).expect("its disk is lost");
    let again: Vec<Node> = std::thread::scope(|scope| {
        let starting = [1, 2, 3].map(|node| scope.spawn(move || start(path, at, node)));
        starting.into_iter().map(|node| node.join().expect("it starts")).collect()
    });
    // Once the node with the new directory is in, nobody leads.
    let has_leader = || !ask(&["topic", "describe", "pay", "--output", "json"], "").contains("\"leader\":-1");
    assert!((0..600).any(|_| !has_leader()), "no copy has everything");
    ask(&["elect", "--unclean", "pay-0"], "");
    assert_eq!(ask(&["consume", "pay"], ""), "1\n2\n3\n");
    let [mut health, mut acknowledge] = remedies("OttlaUncleanElection", &tool(at, &[]), &[]);
    until_says(&mut health, "unclean-election (loss)");
    run(&mut acknowledge, "");
    drop(again);
}
