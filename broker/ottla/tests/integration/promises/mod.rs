//! Command lines, settings, routes and metrics: all that worked with an earlier release works with this one. The lists in
//! `tests/promises` are complete, so an addition must be recorded too.

mod routes;
mod settings;
mod syntax;

use std::{
    collections::BTreeSet,
    fs,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use ottla_harness::promises::{assert_kept, command_lines, recorded};
use ottla_harness::{Node, get, ottla, port, without_settings};
use regex::Regex;

fn list(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/promises").join(name)
}

/// The text of a file of the repository.
fn source(file: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file);
    fs::read_to_string(path).unwrap_or_else(|e| panic!("{file}: {e}. If it has moved, change this test"))
}

/// The first group of each match of a regular expression.
fn captures(pattern: &str, text: &str) -> BTreeSet<String> {
    Regex::new(pattern).unwrap().captures_iter(text).map(|found| found[1].to_owned()).collect()
}

/// Starts `ottla test`, and returns it with the addresses that it prints.
fn test_cluster() -> (Node, serde_json::Value) {
    let mut command = Command::new(ottla_harness::program());
    without_settings(&mut command);
    command.arg("test").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut cluster = Node::of(command.spawn().unwrap());
    let mut line = String::new();
    BufReader::new(cluster.0.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
    (cluster, serde_json::from_str(&line).expect("a line of JSON"))
}

#[test]
fn command_lines_keep_working() {
    let mut today = command_lines(env!("CARGO_BIN_EXE_ottla"), "ottla");
    // The simulator has a list of its own, and may not be built.
    today.retain(|line| !line.starts_with("ottla chaos"));
    assert_kept(&list("ottla.txt"), "command lines keep working", &today);
}

/// The reference page is generated from a broker that has every metric, and the test `reference::metrics` keeps
/// it current.
#[test]
fn metrics_keep_their_names_types_and_labels() {
    let mut today = BTreeSet::new();
    for row in source("docs/reference/metrics.md").lines().filter(|line| line.starts_with("| `")) {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        let name = cells[1].trim_matches('`');
        today.insert(format!("{name} is a {}", cells[2]));
        let labels = cells[3].split(", ").filter(|label| !label.is_empty());
        today.extend(labels.map(|label| format!("{name} has the label {label}")));
    }
    assert_kept(&list("metrics.txt"), "metrics keep their names, types and labels", &today);
}

#[test]
fn routes_keep_working() {
    let dir = tempfile::tempdir().expect("a directory");
    let (clients, operators) = (port(), port());
    let mut node = Node::start(&[
        format!("log.dirs={}", dir.path().display()),
        format!("listeners=PLAINTEXT://127.0.0.1:{clients}"),
        format!("ottla.http.listener=127.0.0.1:{operators}"),
        "group.initial.rebalance.delay.ms=0".to_owned(),
    ]);
    node.serves();
    // Some series exist only once there are topics, records and groups.
    ottla(clients, &["topic", "create", "orders"], "");
    ottla(clients, &["produce", "orders"], "2 books\n");
    ottla(clients, &["consume", "orders", "-g", "readers"], "");

    let mut today = BTreeSet::new();
    for path in ["/healthz", "/readyz", "/metrics"] {
        let (status, body) = get(operators, "127.0.0.1", path);
        today.insert(format!("GET {path} answers {status}"));
        let samples = body.lines().filter(|line| path == "/metrics" && !line.starts_with('#'));
        let names = samples.filter_map(|line| line.split(['{', ' ']).next()).filter(|name| !name.is_empty());
        today.extend(names.map(|name| format!("GET {path} has {name}")));
    }
    // Which further series a broker has depends on what it has done so far. `metrics.txt` lists them all.
    let promised = recorded(&list("routes.txt"));
    today.retain(|line| promised.contains(line));
    assert_kept(&list("routes.txt"), "routes keep working", &today);
    node.stop();
}
