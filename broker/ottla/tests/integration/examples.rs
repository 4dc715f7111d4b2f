//! The example programs of `ottla-client`, against the real broker: what they print.

use std::{
    io::{BufRead, BufReader},
    path::Path,
    process::{Command, Stdio},
};

use ottla_harness::{Node, ottla, port, run};
use rustix::process::{Pid, Signal, kill_process};

fn broker(dir: &tempfile::TempDir) -> (Node, u16) {
    let at = port();
    let mut node = Node::start(&[
        format!("log.dirs={}", dir.path().display()),
        format!("listeners=PLAINTEXT://127.0.0.1:{at}"),
    ]);
    node.serves();
    (node, at)
}

fn program(name: &str, at: u16) -> Command {
    let programs = Path::new(env!("CARGO_BIN_EXE_ottla")).parent().expect("a directory").join("examples");
    let mut command = Command::new(programs.join(name));
    command.env("OTTLA_BOOTSTRAP", format!("127.0.0.1:{at}"));
    command
}

#[test]
fn a_worker_that_is_told_to_stop_has_committed_what_is_done() {
    let dir = tempfile::tempdir().expect("a directory");
    let (node, at) = broker(&dir);
    ottla(at, &["produce", "amounts"], "7\nmany\n9\n");
    let mut worker = program("worker", at)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("the example is built");
    let lines = BufReader::new(worker.stdout.take().expect("it is piped")).lines();
    let done: Vec<String> = lines.take(2).map(|line| line.expect("a line")).collect();
    assert_eq!(done, ["done: 7", "done: 9"]);
    kill_process(Pid::from_child(&worker), Signal::INT).expect("it is there");
    assert!(worker.wait().expect("it ends").success());
    assert_eq!(ottla(at, &["consume", "amounts-failed"], "").trim(), "many");
    let again = ottla(at, &["consume", "amounts", "-g", "desk"], "");
    assert_eq!(again, "", "all was committed");
    node.stop();
}

#[test]
fn each_use_of_a_log_has_a_program_that_runs() {
    let dir = tempfile::tempdir().expect("a directory");
    let (node, at) = broker(&dir);
    for (name, says) in [
        ("greetings", "says Some(b\"hello\")"),
        ("activity", "/home: 3"),
        ("messaging", "done: order 5"),
        ("metrics", "1000 measurements"),
        ("change_capture", "Ada Lovelace"),
        ("word_count", "\"be\": 2"),
        ("exactly_once", "3 payments have their receipts"),
    ] {
        let said = run(&mut program(name, at), "");
        assert!(said.contains(says), "{name}: {said}");
    }
    node.stop();
}
