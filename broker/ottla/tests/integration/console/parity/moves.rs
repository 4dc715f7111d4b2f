//! The changes that need several brokers, on two clusters of three nodes.

use std::{net::TcpStream, process::Stdio};

use ottla_harness::{Node, cluster::Cluster, ottla, port, run, tool, wait_for};
use serde_json::Value;

use super::{NEED_SEVERAL_BROKERS, shown_command, side::bash};
use crate::console::change;

/// Waits until every node says that the partition has these replicas and this leader.
fn await_placement(cluster: &Cluster, replicas: &[i32], leader: i32) {
    for (at, _) in &cluster.ports {
        wait_for(&format!("the replicas {replicas:?} with the leader {leader}"), || {
            let output = tool(*at, &["topic", "describe", "a-0", "-o", "json"]).output().unwrap();
            let topic: Value = serde_json::from_slice(&output.stdout).ok()?;
            let partition = &topic["partitions"][0];
            let mut found: Vec<i32> = serde_json::from_value(partition["replicas"].clone()).ok()?;
            // Only the first place has a meaning.
            found.get_mut(1..)?.sort_unstable();
            (found == replicas && partition["leader"] == leader).then_some(())
        });
    }
}

#[test]
fn a_shown_command_moves_what_the_console_moved() {
    let clusters = [Cluster::start(&[]), Cluster::start(&[])];
    let [by_console, by_command] = [clusters[0].ports[0].0, clusters[1].ports[0].0];
    let http = port();
    let mut console = tool(by_console, &["console", "--listen", &format!("127.0.0.1:{http}")]);
    let _console = Node::of(console.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    wait_for("the console", || TcpStream::connect(("127.0.0.1", http)).ok());

    let prepare = |script: &str| {
        for at in [by_console, by_command] {
            run(&mut bash(at, script), "");
        }
    };
    let expect = |replicas: &[i32], leader: i32| {
        for cluster in &clusters {
            await_placement(cluster, replicas, leader);
        }
    };
    // The topic's name looks like that of a partition.
    let make = |route: &str| {
        let page = change(http, route, &[("topic", "a-0"), ("partition", "0"), ("brokers", "2, 1")]);
        let line = shown_command(&page).replace(&format!(":{by_console}"), &format!(":{by_command}"));
        run(&mut bash(by_command, &line), "");
    };
    let [reassign, cancel, elect] = NEED_SEVERAL_BROKERS;

    prepare(
        "ottla topic create a-0 -p 1 --replication-factor 2; ottla reassign move a-0-0=1,2 --wait; ottla elect",
    );
    expect(&[1, 2], 1);
    make(reassign);
    expect(&[2, 1], 1);
    make(elect);
    expect(&[2, 1], 2);

    prepare(
        "head -c 4000000 /dev/urandom | base64 -w 100000 | ottla produce a-0
         ottla reassign move a-0-0=2,1,3 --throttle 1KB",
    );
    expect(&[2, 1, 3], 2);
    make(cancel);
    expect(&[2, 1], 2);
    assert_eq!(ottla(by_console, &["reassign", "list"], ""), ottla(by_command, &["reassign", "list"], ""));
}
