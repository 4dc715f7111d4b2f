//! Without transactions, a write to a changelog that arrives after newer ones does not bring old state back.
//!
//! The tests repeat an old record of the changelog, as a delayed request would. A count may be too high, but never too low.

use ottla_harness::{ottla, wait_for};
use ottla_streams::{Guarantee, Streams};

use crate::site::{Site, counting, total, while_running};

const CHANGELOG: &str = "app-counts-changelog";

fn start(site: &Site, directory: &str) -> Streams {
    let mut config = site.config(directory);
    config.guarantee = Guarantee::AtLeastOnce;
    site.instance(&counting(), config)
}

/// The committed count of a key, once the instance has its task.
fn count(site: &Site, streams: &Streams, key: &str) -> i64 {
    let key = key.to_owned();
    let found = || site.runtime.block_on(streams.get::<String, i64>("counts", &key)).ok();
    while_running(streams, "its task", found).unwrap_or(0)
}

/// Writes a record, and waits until it is committed.
fn add(site: &Site, streams: &Streams, key: &str) {
    let before = count(site, streams, key);
    site.write("in", &format!("{key}=v"));
    wait_for("the commit", || (before < count(site, streams, key)).then_some(()));
}

/// Each record of the changelog as a line of JSON, with its count.
fn changelog(site: &Site) -> Vec<(String, i64)> {
    let with_count = |line: &str| {
        let record: serde_json::Value = serde_json::from_str(line).unwrap();
        (format!("{line}\n"), i64::from(record["value"].as_str().unwrap().as_bytes()[7]))
    };
    site.run(&format!("consume {CHANGELOG} --format json")).lines().map(with_count).collect()
}

/// Starts an instance that counts `k` in three commits. Also returns that count.
fn counted(settings: &[&str]) -> (Site, Streams, i64) {
    let site = Site::start(settings);
    site.create("in", 1);
    let streams = start(&site, "first");
    (0..3).for_each(|_| add(&site, &streams, "k"));
    let committed = count(&site, &streams, "k");
    (site, streams, committed)
}

/// Writes the latest record with a lower count again. Returns the number of records before it.
fn write_late(site: &Site, committed: i64) -> u64 {
    let records = changelog(site);
    let (line, _) = records.iter().rfind(|(_, count)| *count < committed).unwrap();
    ottla(site.at, &["produce", CHANGELOG, "--format", "export"], line);
    records.len() as u64
}

fn await_repair(site: &Site, streams: &Streams, committed: i64) {
    while_running(streams, "the repair", || changelog(site).pop().filter(|(_, count)| committed <= *count));
}

#[test]
fn the_next_owner_skips_and_overwrites_it() {
    let (site, first, committed) = counted(&[]);
    site.stop(first);
    write_late(&site, committed);
    let second = start(&site, "second");
    assert_eq!(count(&site, &second, "k"), committed);
    await_repair(&site, &second, committed);
}

#[test]
fn an_owner_overwrites_it_before_its_next_commit() {
    let (site, first, committed) = counted(&[]);
    write_late(&site, committed);
    add(&site, &first, "other");
    site.stop(first);
    assert_eq!(count(&site, &start(&site, "second"), "k"), committed);
}

#[test]
fn an_idle_owner_overwrites_it() {
    let (site, first, committed) = counted(&[]);
    write_late(&site, committed);
    await_repair(&site, &first, committed);
}

#[test]
fn a_standby_that_has_applied_it_restores_in_full() {
    let (site, first, committed) = counted(&["group.streams.num.standby.replicas=1"]);
    let second = start(&site, "second");
    let before = write_late(&site, committed);
    while_running(&second, "the late record", || {
        (before < total(&second, |task| task.restored)).then_some(())
    });
    site.stop(first);
    assert_eq!(count(&site, &second, "k"), committed);
}
