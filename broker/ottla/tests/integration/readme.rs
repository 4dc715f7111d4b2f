//! The README's lines, in their order, in one shell.

use std::{
    env, fs,
    os::unix::fs::PermissionsExt,
    path::Path,
    process::{Command, Stdio},
};

use ottla_core::config::BrokerConfig;
use ottla_harness::{neighbouring_ports, without_settings};

const README: &str = include_str!("../../../../README.md");

/// The contents of the README's blocks in a language, in their order.
fn blocks(language: &str) -> Vec<&'static str> {
    let found = ottla_harness::manual::blocks(README, language);
    assert!(!found.is_empty(), "the README has {language}");
    found
}

/// Stands in for cargo, which would build for minutes: it installs the program that the test was built with.
const CARGO: &str = r#"#!/bin/sh
bin=$(dirname "$0")
case "$*" in
"install --locked --path broker/ottla") ln -s "$OTTLA" "$bin/ottla" ;;
"uninstall ottla") rm "$bin/ottla" ;;
"test --workspace") ;;
*) echo "cargo $*: what is that?" >&2; exit 1 ;;
esac
"#;

#[test]
fn the_lines_run_in_their_order() {
    assert!(Path::new(env!("CARGO_MANIFEST_DIR")).ends_with("broker/ottla"));
    let home = tempfile::tempdir().expect("a directory");
    let bin = home.path().join("bin");
    fs::create_dir(&bin).expect("it is empty");
    fs::write(bin.join("cargo"), CARGO).expect("it can be written");
    fs::set_permissions(bin.join("cargo"), fs::Permissions::from_mode(0o755)).expect("it is ours");

    // Another broker may run here: these ones have other ports.
    let port = neighbouring_ports();
    let cluster = "ottla cluster --nodes 3";
    let lines = blocks("sh").concat();
    // A job stands for the broker's own terminal, and a signal for Ctrl-C there.
    let broker = " && ottla\n";
    assert!(lines.contains(broker) && lines.contains(cluster));
    let lines = lines
        .replace(broker, "\nottla &\n")
        .replace(cluster, &format!("kill %ottla && wait\n{cluster} --port {port}"));
    let mut shell = Command::new("bash");
    without_settings(&mut shell);
    // A line that fails ends the shell, and its jobs with it.
    let script = format!("trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT\n{lines}");
    shell.args(["-e", "-u", "-x", "-o", "pipefail", "-c", &script]).current_dir(home.path());
    let path = env::var("PATH").expect("there is one");
    shell.env("PATH", format!("{}:{path}", bin.display())).env("OTTLA", env!("CARGO_BIN_EXE_ottla"));
    shell.env("OTTLA_LISTENERS", format!("PLAINTEXT://127.0.0.1:{port}")).env("OTTLA_HTTP_LISTENER", "");
    shell.env("OTTLA_BOOTSTRAP", format!("127.0.0.1:{port}"));
    let done = shell.stdin(Stdio::null()).output().expect("bash is there");
    let said = String::from_utf8_lossy(&done.stdout);
    assert!(done.status.success(), "{said}\n{}", String::from_utf8_lossy(&done.stderr));

    let mut said = said.lines();
    let shown = blocks("text").into_iter().filter(|block| !block.starts_with('$'));
    for line in shown.flat_map(str::lines) {
        assert!(said.any(|other| other == line), "the README promises '{line}'");
    }
    assert_eq!(fs::read_dir(home.path()).expect("it is there").count(), 1, "nothing is left but bin");
}

#[test]
fn the_settings_are_accepted() {
    for block in blocks("properties") {
        let file = Some(("README.md", block.as_bytes()));
        let read = BrokerConfig::read(file, [], &[], &|_| Err(std::io::ErrorKind::Unsupported.into()));
        assert_eq!((read.mistakes, read.warnings), (Vec::new(), Vec::new()));
    }
}
