//! `ottla cluster`, as the first page shows it: a node that is killed leaves the others serving, and starts again.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::TcpListener,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use ottla_harness::neighbouring_ports;

const OTTLA: &str = env!("CARGO_BIN_EXE_ottla");

/// The process of a local cluster, which ends with the test; its nodes end with it.
struct Local(Child);

impl Drop for Local {
    fn drop(&mut self) {
        let pid = rustix::process::Pid::from_child(&self.0);
        // One that has ended already is fine.
        let _ = rustix::process::kill_process(pid, rustix::process::Signal::TERM);
        let _ = self.0.wait();
    }
}

fn ottla(arguments: &[&str], bootstrap: &str, input: &str) -> String {
    let mut command = Command::new(OTTLA);
    command.args(arguments).env("OTTLA_BOOTSTRAP", bootstrap);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the binary is built");
    child.stdin.take().expect("it is piped").write_all(input.as_bytes()).expect("it reads");
    let told = child.wait_with_output().expect("it ends");
    assert!(told.status.success(), "{arguments:?}: {told:?}");
    String::from_utf8(told.stdout).expect("it is text")
}

/// The process of a node: the child of `parent` that was told this id.
fn node_of(parent: u32, node: u16) -> rustix::process::Pid {
    let threads = fs::read_dir(format!("/proc/{parent}/task")).expect("it runs");
    let children =
        |thread: fs::DirEntry| fs::read_to_string(thread.path().join("children")).unwrap_or_default();
    let children: String = threads.flatten().map(children).collect();
    let is_it = |pid: &i32| {
        let command = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        command.split('\0').any(|argument| argument == format!("node.id={node}"))
    };
    let pid = children.split_whitespace().filter_map(|pid| pid.parse().ok()).find(is_it);
    pid.and_then(rustix::process::Pid::from_raw).expect("the node runs")
}

#[test]
fn a_killed_node_leaves_the_others_serving_and_starts_again() {
    let (parent, first) = (tempfile::tempdir().expect("a directory"), neighbouring_ports());
    let dir = parent.path().join("cluster").display().to_string();
    let local = Command::new(OTTLA)
        .args(["cluster", "--nodes", "3", "--dir", &dir, "--port", &first.to_string()])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn();
    let mut local = Local(local.expect("the binary is built"));
    let mut said = BufReader::new(local.0.stdout.take().expect("it is piped")).lines();
    let mut hear = |text: &str| {
        let line = said.by_ref().map_while(Result::ok).find(|line| line.contains(text));
        assert!(line.is_some(), "it ended without '{text}'");
    };
    hear("3 nodes serve Kafka clients on ");
    let bootstrap: Vec<String> = (first..first + 3).map(|port| format!("127.0.0.1:{port}")).collect();
    let bootstrap = bootstrap.join(",");
    ottla(&["produce", "orders"], &bootstrap, "one\n");
    // Waits until nothing is amiss; then one look is enough.
    for wait in ["60", "0"] {
        ottla(&["cluster", "status", "--wait", wait], &bootstrap, "");
    }

    // Each node has one of the partitions.
    ottla(&["topic", "create", "single", "-p", "3", "-r", "1"], &bootstrap, "");
    for partition in ["0", "1", "2"] {
        ottla(&["produce", "single", "-p", partition], &bootstrap, "part\n");
    }

    let started_twice = Command::new(OTTLA)
        .args(["cluster", "--dir", &dir, "--port", &first.to_string()])
        .output()
        .expect("the binary is built");
    let complaint = String::from_utf8_lossy(&started_twice.stderr).into_owned();
    assert!(!started_twice.status.success() && complaint.contains("is unavailable"), "{complaint}");

    let killed = node_of(local.0.id(), 2);
    rustix::process::kill_process(killed, rustix::process::Signal::KILL).expect("it is there");
    hear("node 2 has exited");
    ottla(&["produce", "orders"], &bootstrap, "two\n");
    assert_eq!(ottla(&["consume", "orders"], &bootstrap, ""), "one\ntwo\n");

    let status = ottla(&["cluster", "status"], &bootstrap, "");
    assert!(status.contains("without a leader: single-"), "{status}");

    assert!(ottla(&["topic", "describe", "single"], &bootstrap, "").contains("not in sync: [2]"));
    let log = |node| std::fs::read_to_string(format!("{dir}/node-{node}.log")).expect("each has a log");
    assert!([1, 3].map(log).concat().contains("this broker became the leader of partitions"));
    let refused =
        ottla_harness::tool(first, &["reassign", "drain", "9"]).output().expect("the binary is built");
    assert!(!refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("broker 9"));

    // Partitions of the other nodes are read.
    for of_group in [&[][..], &["-g", "classic"], &["-g", "consumer", "--group-protocol", "consumer"]] {
        let read = ottla(&[&["consume", "single", "-n", "2"], of_group].concat(), &bootstrap, "");
        assert_eq!(read, "part\npart\n", "{of_group:?}");
    }

    let taken = TcpListener::bind(("127.0.0.1", first + 1)).expect("its node is dead");
    let refused =
        Command::new(OTTLA).args(["cluster", "start", "2", "--dir", &dir]).output().expect("it runs");
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && said.contains("is unavailable"), "{said}");
    drop(taken);
    ottla(&["cluster", "start", "2", "--dir", &dir], &bootstrap, "");
    assert_ne!(node_of(local.0.id(), 2), killed);

    // A leader of the quorum can remove itself.
    let leader = || {
        let quorum = ottla(&["quorum", "--output", "json"], &bootstrap, "");
        let quorum: serde_json::Value = serde_json::from_str(&quorum).expect("it is JSON");
        quorum["leader"].to_string()
    };
    let removed = leader();
    let remove = || {
        let mut command = Command::new(OTTLA);
        command.args(["quorum", "remove", &removed]).env("OTTLA_BOOTSTRAP", &bootstrap);
        command.output().expect("the binary is built")
    };
    // Without the leader both others are needed, and the leader has to hear first of the one that was started again.
    let began = Instant::now();
    let told = loop {
        let told = remove();
        let is_refused = String::from_utf8_lossy(&told.stderr).contains("no reachable majority");
        if !is_refused || Duration::from_secs(60) < began.elapsed() {
            break told;
        }
    };
    assert!(told.status.success(), "{told:?}");
    assert_ne!(leader(), removed);
}
