//! The comparison refuses bad arguments before it downloads or starts anything. This test also makes `cargo test` build the
//! program, which the deep run then starts.

use std::process::Command;

use ottla_harness::refused;

#[test]
fn bad_arguments_are_refused_with_their_cause() {
    for (arguments, expected) in [
        (["--ottla", "./missing"], "give its path with --ottla"),
        (["--lines", "missing.csv"], "missing.csv: No such file"),
        (["--lines", "/dev/null"], "the file has no lines"),
    ] {
        let (_, message) = refused(Command::new(env!("CARGO_BIN_EXE_ottla-compare")).args(arguments));
        assert!(message.contains(expected), "{arguments:?}: {message}");
    }
}
