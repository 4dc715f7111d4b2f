//! `cargo build` and `cargo chaos` reuse what the tests have built, which needs the same features of every library.

use std::{collections::BTreeSet, process::Command};

/// Each package of a build, with its features.
fn packages(selection: &[&str]) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--offline", "--prefix=none", "--format={p} {f}"]).args(selection);
    let output = cargo.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout)
        .unwrap()
        .lines()
        .map(|line| line.trim_end_matches(" (*)").to_owned())
        .collect()
}

#[test]
fn the_programs_need_no_library_with_other_features_than_the_tests() {
    let tested = packages(&["--workspace"]);
    for program in ["ottla", "ottla-chaos"] {
        let own = packages(&["--package", program, "--edges=no-dev"]);
        let counterparts = |package: &String| {
            let name = format!("{} ", package.split(' ').next().unwrap());
            let others = tested.iter().filter(|other| other.starts_with(&name));
            format!("{package}, but the tests have {:?}", Vec::from_iter(others))
        };
        let differences = Vec::from_iter(own.difference(&tested).map(counterparts));
        assert!(differences.is_empty(), "add these features to {program}:\n{}", differences.join("\n"));
    }
}
