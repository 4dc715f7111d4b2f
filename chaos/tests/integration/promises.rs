//! Command lines of `chaos` and plan files that worked with an earlier release work with this one. The plan
//! files in `promises` are of the day of storage format 1 and have every field and every fault of it; they
//! are never changed.

use std::{path::Path, process::Command};

use ottla_chaos::Plan;

use crate::run;

#[test]
fn command_lines_keep_working() {
    let list = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/promises/chaos.txt");
    let today = ottla_harness::promises::command_lines(env!("CARGO_BIN_EXE_chaos"), "chaos");
    ottla_harness::promises::assert_kept(&list, "command lines keep working", &today);
}

#[test]
fn the_readmes_run_holds() {
    let readme = include_str!("../../../README.md");
    assert!(readme.contains("$ cargo chaos run --seed 7 | tail -1 | cut -d ';' -f 1\nholds\n"));
    let told = Command::new(env!("CARGO_BIN_EXE_chaos")).args(["run", "--seed", "7"]).output();
    let told = String::from_utf8(told.expect("the binary is built").stdout).expect("it is text");
    assert!(told.lines().last().is_some_and(|last| last.starts_with("holds;")), "{told}");
}

/// Names and numbers, in their order.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_' && c != '-').filter(|word| !word.is_empty())
}

#[test]
fn plan_files_keep_working() {
    for (name, text) in [
        ("alone.ron", include_str!("../promises/alone.ron")),
        ("group.ron", include_str!("../promises/group.ron")),
        ("topic.ron", include_str!("../promises/topic.ron")),
    ] {
        let broken = "the promise that plan files keep working is broken";
        let plan = Plan::parse(text).unwrap_or_else(|e| panic!("{broken}: {name}: {e}"));
        // New words may stand between the old ones; each old word must be read as before.
        let printed = plan.to_string();
        let mut today = words(&printed);
        let lost = words(text).find(|word| !today.any(|other| other == *word));
        assert_eq!(lost, None, "{broken}: {name} has a word that is read as something else");
        assert_eq!(run(&plan, 0).violation, None, "{name}");
    }
}
