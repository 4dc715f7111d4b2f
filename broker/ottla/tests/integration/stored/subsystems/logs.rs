//! Segments, indexes, compacted logs, producers' state, the journal, and several log directories.

use std::{collections::BTreeMap, fs, path::Path};

use ottla_client::TokioEnv;
use ottla_harness::wait_for;

use super::site::{ANY, JOURNAL, Site, assert_row, for_each_archive};
use crate::stored::contents::retry_last_batch;

/// The topics whose records the script has noted, with their partition counts.
fn noted_topics(site: &Site) -> Vec<(String, usize)> {
    let topics = site.inputs["topics"].as_object().unwrap();
    topics.iter().map(|(name, topic)| (name.clone(), topic["partitions"].as_array().unwrap().len())).collect()
}

#[test]
fn topics_have_their_records_and_take_more_after_finalizing() {
    for_each_archive(ANY, |site| {
        site.start();
        for (topic, _) in noted_topics(site) {
            site.assert_records(&topic);
            let table = site.run(&format!("topic config {topic}"));
            for (name, value) in site.inputs["topics"][&topic]["settings"].as_object().unwrap() {
                assert_row(&table, &[name, value.as_str().unwrap()]);
            }
        }
        assert!(!site.run("topic list").contains("deleted"));
        // The script's timestamps are 1,700,000,000,000 plus the offset of each batch.
        assert_eq!(site.run("consume segments --from @1700000000045 -n 1 --template %o"), "50");

        site.run("cluster finalize");
        for (topic, partitions) in noted_topics(site) {
            site.append(&topic, partitions - 1);
        }
        site.start();
        for (topic, _) in noted_topics(site) {
            site.assert_records(&topic);
        }
    });
}

#[test]
fn an_idempotent_producer_goes_on() {
    for_each_archive(ANY, |site| {
        site.start();
        TokioEnv::run(1, async |env| retry_last_batch(&site.client(env)).await).unwrap();
    });
}

/// The latest value of each key of the compacted topic, without the records that only fill its segments.
fn table(site: &Site) -> BTreeMap<String, String> {
    let mut rows = BTreeMap::new();
    for line in site.lines(r"consume table --null null --template %k=%v\n") {
        let (key, value) = line.split_once('=').unwrap();
        rows.insert(key.to_owned(), value.to_owned());
    }
    rows.retain(|key, value| key != "padding" && value != "null");
    rows
}

#[test]
fn a_compacted_topic_has_its_keys_and_is_compacted_again() {
    for_each_archive(ANY, |site| {
        site.start();
        let mut expected: BTreeMap<String, String> =
            serde_json::from_value(site.inputs["table"].clone()).unwrap();
        assert_eq!(table(site), expected);
        assert_eq!(site.run("consume table --key a"), "latest\n");

        site.feed("produce table --key c", "new\n");
        expected.insert("c".to_owned(), "new".to_owned());
        site.feed("produce table --key padding", &format!("{}\n", "x".repeat(30_000)).repeat(50));
        wait_for("the compaction", || (site.run("consume table --key c") == "new\n").then_some(()));
        assert_eq!(table(site), expected);
    });
}

/// Whether a file directly in `dir` has this text.
fn has_text(dir: &Path, text: &str) -> bool {
    let mut files = fs::read_dir(dir).into_iter().flatten().map(|entry| entry.unwrap().path());
    files.any(|file| fs::read(file).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(text)))
}

#[test]
fn the_journal_is_replayed() {
    for_each_archive(JOURNAL, |site| {
        for partition in 0..4 {
            let name = format!("journaled-{partition}");
            let disk = ["disk-1", "disk-2"].map(|disk| site.path(disk));
            let disk = disk.iter().find(|disk| disk.join(&name).exists()).unwrap();
            assert!(has_text(&disk.join(&name), "synced") && !has_text(&disk.join(&name), "journal-only"));
            assert!(has_text(disk, "journal-only"), "the journal of {} has the records", disk.display());
        }
        site.start();
        site.assert_records("journaled");
    });
}

#[test]
fn replicas_stay_in_their_log_directories_and_can_move() {
    for_each_archive(JOURNAL, |site| {
        site.start();
        let disks = ["disk-1", "disk-2"].map(|disk| site.path(disk));
        let places = |replica: &str| disks.each_ref().map(|disk| disk.join(replica).exists());
        assert_eq!(places("segments-0"), [true, false]);
        assert_eq!(places("plain-0"), [false, true]);
        site.assert_records("plain");

        let target = disks[0].canonicalize().unwrap();
        site.run(&format!("reassign dirs move 1 plain={} --wait", target.display()));
        assert!(places("plain-0")[0]);
        site.start();
        site.assert_records("plain");
    });
}
