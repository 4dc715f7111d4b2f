//! Tiered topics, and the restore of a cluster from its bucket.

use std::fs;

use ottla_harness::wait_for;

use super::site::{Site, TIERING, assert_row, for_each_archive};

/// The first offset of the topic `tiered` on the node's disk.
fn local_start(site: &Site) -> Option<usize> {
    let offset = site.json("topic describe tiered")["tiers"]["partitions"][0]["local_start"].as_u64();
    offset.map(|offset| offset as usize)
}

/// Asserts that the old records come from the bucket, and that a new one goes there.
fn assert_tiered(site: &mut Site) {
    let end = site.inputs["topics"]["tiered"]["partitions"][0].as_array().unwrap().len();
    site.assert_records("tiered");
    assert_eq!(wait_for("the tiers", || local_start(site)), end);
    assert_eq!(site.lines("consume tiered-ledger --read-uncommitted"), ["aborted", "committed"]);
    assert_eq!(site.lines("consume tiered-ledger --read-committed"), ["committed"]);
    assert_eq!(site.committed("tiered-readers", "tiered"), site.inputs["tiered_offset"].as_i64());

    site.append("tiered", 0);
    wait_for("the upload", || (local_start(site) == Some(end + 1)).then_some(()));
    site.assert_records("tiered");
}

#[test]
fn tiered_topics_are_read_from_the_bucket_and_upload_more() {
    for_each_archive(TIERING, |site| {
        site.start();
        assert_tiered(site);
    });
}

#[test]
fn a_cluster_is_restored_from_the_bucket_alone() {
    for_each_archive(TIERING, |site| {
        for disk in ["disk-1", "disk-2"] {
            fs::remove_dir_all(site.path(disk)).unwrap();
        }
        // From 0.3.0 on, a restore point names the topics with transactions that are not tiered.
        site.run(&format!("restore --from {} --dir restored --take-over --accept-loss", site.bucket_url()));
        let registry = format!("schema.registry.listeners=http://127.0.0.1:{}", site.registry);
        site.start_with(&["log.dirs=restored".to_owned(), registry]);
        assert_tiered(site);

        assert_row(&site.run("topic config codecs"), &["max.message.bytes", "2000000"]);
        let alice =
            format!("-b 127.0.0.1:{} --command-config alice-SCRAM-SHA-512.properties", site.main.sasl);
        // Its topic is not tiered, so it comes back empty.
        assert_eq!(site.run(&format!("consume plain {alice}")), "");
        let schema = &site.inputs["schemas"][0];
        let subject = schema["subject"].as_str().unwrap();
        assert_eq!(site.json(&format!("schema get {subject} --version 1"))["id"], schema["id"]);
    });
}
