//! Tells the program of which commit its runs are.
#![allow(clippy::disallowed_methods)]

use std::{fs, path::PathBuf, process::Command};

fn main() {
    let told = Command::new("git").args(["describe", "--always", "--dirty"]).output().ok();
    let commit =
        told.filter(|told| told.status.success()).and_then(|told| String::from_utf8(told.stdout).ok());
    println!("cargo::rustc-env=SIMULATES_COMMIT={}", commit.as_deref().unwrap_or("unknown").trim());
    // Only a change that can alter a run is worth minutes of building.
    let own = fs::read_dir("src").into_iter().flatten().flatten().map(|entry| entry.path());
    let below =
        ["core", "net", "net/client", "sim", "broker"].map(|name| PathBuf::from(format!("../{name}/src")));
    for path in own.filter(|path| !path.ends_with("cli")).chain(below).chain(["../Cargo.lock".into()]) {
        println!("cargo::rerun-if-changed={}", path.display());
    }
}
