//! Uploads of a real process to a directory, in parts, and the deletion of their objects.

use std::{fs, path::Path};

use ottla_harness::{broker, ottla, wait_for};

/// The sizes of the `.log` files at any depth below `dir`.
fn segment_sizes(dir: &Path) -> Vec<u64> {
    let mut sizes = Vec::new();
    for path in fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()) {
        if path.is_dir() {
            sizes.extend(segment_sizes(&path));
        } else if path.extension().is_some_and(|extension| extension == "log") {
            sizes.extend(path.metadata().ok().map(|metadata| metadata.len()));
        }
    }
    sizes
}

#[test]
fn a_large_segment_is_uploaded_read_back_and_deleted() {
    let (dir, bucket) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let settings = [
        "remote.log.storage.system.enable=true".into(),
        format!("ottla.remote.storage.url=file://{}", bucket.path().display()),
        "ottla.remote.backup.retention.ms=0".into(),
        "log.retention.check.interval.ms=100".into(),
    ];
    let (_node, at) = broker(&dir, &settings);
    let create = "topic create t -p 1 -c remote.storage.enable=true -c file.delete.delay.ms=0 -c compression.type=uncompressed";
    ottla(at, &create.split(' ').collect::<Vec<_>>(), "");
    let lines: String = (0..200).map(|n| format!("{n}{}\n", "x".repeat(100_000))).collect();
    ottla(at, &["produce", "t"], &lines);

    // Local retention closes the active segment, which is larger than a part.
    ottla(at, &["topic", "alter", "t", "--yes", "-c", "local.retention.bytes=0"], "");
    wait_for("an empty local log", || {
        let has_rolled = dir.path().join(format!("t-0/{:020}.log", 200)).exists();
        (has_rolled && segment_sizes(&dir.path().join("t-0")) == [0]).then_some(())
    });
    let uploaded = segment_sizes(bucket.path());
    assert!(matches!(uploaded[..], [(20_000_000..)]), "{uploaded:?}");
    assert!(ottla(at, &["consume", "t"], "") == lines, "the records differ");

    ottla(at, &["topic", "trim", "t", "--before", "200", "--yes"], "");
    wait_for("an empty bucket", || segment_sizes(bucket.path()).is_empty().then_some(()));
}
