//! How much a test does: more in the deep run, and nothing on a machine that lacks what it needs.

use std::io::{Write, stderr};

/// Chooses a count of seeds, rounds or inputs. The deep run sets `DEEP_TESTS=1`.
pub fn by_depth<T>(ordinary: T, deep: T) -> T {
    if std::env::var("DEEP_TESTS").is_ok_and(|value| value == "1") { deep } else { ordinary }
}

/// Reports that the current test cannot run on this machine. `.ci/run` lists such lines in its summary.
pub fn skipped(why: &str) {
    let line = format!("\nSKIPPED: {}: {why}\n", std::thread::current().name().unwrap_or("a test"));
    // The text of `eprintln!` would be dropped when the test passes.
    let _ = stderr().write_all(line.as_bytes());
}
