//! Links and mirrors whose source or target is restored from a snapshot of its disk.

use std::{fs, path::Path, process::Command};

use tempfile::TempDir;

use super::{Broker, link::linked, mirror::Mirrored};

fn copy_directory(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").arg(from.join(".")).arg(to).status().unwrap().success());
}

impl Broker {
    fn snapshot(&mut self) -> TempDir {
        self.node = None;
        let snapshot = tempfile::tempdir().unwrap();
        copy_directory(self.data.path(), snapshot.path());
        self.restart();
        snapshot
    }

    /// The partitions get the same leader epochs as they did after the snapshot.
    fn restore(&mut self, snapshot: &TempDir) {
        self.node = None;
        fs::remove_dir_all(self.data.path()).unwrap();
        copy_directory(snapshot.path(), self.data.path());
        self.restart();
    }
}

#[test]
fn a_mirror_stops_if_the_restored_source_has_grown_past_its_position() {
    let mut pair = Mirrored::new("emit.heartbeats.enabled = false");
    pair.a.produce("t", "old");
    let snapshot = pair.a.snapshot();
    pair.a.produce("t", "lost");
    let mirror = pair.start(&["--http", ""]);
    pair.b.has("A.t --read-committed", "old lost");
    mirror.stop();
    pair.a.restore(&snapshot);
    ["new", "newer"].iter().for_each(|word| pair.a.produce("t", word));

    let mirror = pair.start(&["--http", ""]);
    pair.b.says("health", "has others below offset 2");
    pair.b.has("A.t --read-committed", "old lost");
    mirror.stop();
    let _mirror = pair.start(&["--http", "", "--resume", "t"]);
    pair.b.has("A.t --read-committed", "old lost new newer");
}

#[test]
fn a_link_keeps_keys_that_a_restored_and_compacted_source_has_lost() {
    let (mut source, mut target) = linked("t", |source| {
        source.create_compacted("t");
        source.write("t", "a=old");
    });
    let snapshot = source.snapshot();
    source.write("t", "lost=1");
    target.has_table("t", "a=old lost=1");
    target.node = None;
    source.restore(&snapshot);
    source.says("health", "metadata-outdated");
    // Health shows a node's loss before the controller has recorded it.
    let acknowledge =
        || source.command("health --acknowledge metadata-outdated").output().unwrap().status.success();
    ottla_harness::wait_for("the acknowledgement", || acknowledge().then_some(()));
    // Compaction leaves nothing of a batch without a producer id.
    source.write("t --acks 1", "b=first");
    source.write("t", "b=second");
    source.compact_away("t", "b=first");
    target.restart();

    target.says("health", r#"keys differ: 1 only here, such as "lost""#);
    target.has_table("t", "a=old b=second lost=1");
    target.run("link resync old --yes");
    target.has_table("t", "a=old b=second");
}
