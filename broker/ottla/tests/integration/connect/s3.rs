//! The S3 sink on a directory. Its crashes and competing tasks are in the simulator's scenario `s3-sink`.

use std::{fs, path::Path, process::Command};

use ottla_harness::wait_for;
use serde_json::json;

use super::Site;

/// The settings of a sink of the topic `t` that writes to the directory `lake`.
fn sink(site: &Site, more: &str) -> String {
    let lake = site.home.path().join("lake");
    fs::create_dir_all(&lake).unwrap();
    format!(
        "connector.class=io.confluent.connect.s3.S3SinkConnector topics=t store.url=file://{} {more}",
        lake.display()
    )
}

/// Waits for an object below `lake/topics`, and returns its text.
fn object(site: &Site, key: &str) -> String {
    let path = site.home.path().join("lake/topics").join(key);
    let bytes = wait_for(key, || fs::read(&path).ok());
    let unzip = || Command::new("gzip").arg("-dc").arg(&path).output().unwrap().stdout;
    String::from_utf8(if key.ends_with(".gz") { unzip() } else { bytes }).unwrap()
}

fn produce(site: &Site, lines: &str, flags: &str) {
    fs::write(site.home.path().join("input"), lines).unwrap();
    site.run(&format!("produce t input --format lines {flags}"));
}

fn count_files(path: &Path) -> usize {
    fs::read_dir(path).map_or(1, |entries| entries.map(|entry| count_files(&entry.unwrap().path())).sum())
}

#[test]
fn records_are_written_once_through_a_crash_and_a_recreated_topic() {
    let mut site = Site::start();
    produce(&site, "0\n1\n2\n", "");
    site.create("lake", &sink(&site, "flush.size=2"));
    assert_eq!(object(&site, "t/partition=0/t+0+0000000000.json"), "0\n1\n");
    // The third record is only in memory, so the group has not passed it.
    site.expect("/connectors/lake/offsets", &[r#""kafka_offset":2"#]);
    site.restart();
    produce(&site, "3\n", "");
    assert_eq!(object(&site, "t/partition=0/t+0+0000000002.json"), "2\n3\n");

    site.run("topic delete t --yes");
    site.run("topic create t");
    produce(&site, "10\n11\n", "");
    assert_eq!(object(&site, "t/partition=0/t+0+0000000000+2.json"), "10\n11\n");
    site.expect("/connectors/lake/status", &["names end with +2"]);
    assert_eq!(count_files(&site.home.path().join("lake/topics/t")), 3);

    site.create("other", &sink(&site, "flush.size=1"));
    site.expect("/connectors/other/status", &["FAILED", "belong to the connector lake"]);
}

#[test]
fn csv_is_cut_by_field_and_schedule_and_bad_input_is_named() {
    let site = Site::start();
    let lines = "a={\"city\":\"A/B\",\"n\":1}\nb={\"city\":\"C\",\"n\":2}\nc=-\nd={\"n\":3}\n";
    produce(&site, lines, "--key-separator = --null -");
    let settings = "flush.size=100 rotate.schedule.interval.ms=200 format.class=CsvFormat s3.compression.type=gzip \
        partitioner.class=FieldPartitioner partition.field.name=city store.kafka.keys=true \
        behavior.on.null.values=ignore errors.tolerance=all errors.deadletterqueue.topic.name=rejected";
    site.create("lake", &sink(&site, settings));
    assert_eq!(object(&site, "t/city=A%2FB/t+0+0000000000.csv.gz"), "city,n\nA/B,1\n");
    assert_eq!(object(&site, "t/city=C/t+0+0000000001.keys.json.gz"), "\"b\"\n");
    assert_eq!(site.records("rejected", 1, ""), "{\"n\":3}\n");

    site.run("connect stop lake");
    let (status, body) = site.call("DELETE /connectors/lake/offsets");
    assert!(status == 400 && body.to_string().contains("topics.dir"), "{body}");

    let outside = tempfile::tempdir().unwrap();
    let url = |path: &Path| format!("file://{}", path.display());
    let inside = url(&site.home.path().join("lake"));
    for (name, value, why) in [
        ("s3.acl.canned", "private".to_owned(), "s3.acl.canned is not supported"),
        ("store.url", url(outside.path()), "ottla.connect.file.roots"),
    ] {
        let mut config =
            json!({"connector.class": "S3Sink", "topics": "t", "flush.size": "1", "store.url": inside});
        config[name] = json!(value);
        let (status, body) = site.call(&format!("PUT /connectors/bad/config {config}"));
        assert!(status == 400 && body.to_string().contains(why), "{body}");
    }
    std::os::unix::fs::symlink(outside.path(), site.home.path().join("lake/link")).unwrap();
    site.create("linked", &sink(&site, "flush.size=1 topics.dir=link"));
    site.expect("/connectors/linked/status", &["FAILED", "ottla.connect.file.roots"]);
    assert_eq!(count_files(outside.path()), 0);
}

#[test]
fn times_without_a_zone_and_long_numbers_are_written() {
    let site = Site::start();
    let lines = [
        r#""2026-01-31T09:00:00.123456","id":18446744073709551615"#,
        r#""2026-01-31","pi":[3.141592653589793238]"#,
        r#"1769850000000.0,"price":1.10,"count":100000000000000000000"#,
    ]
    .map(|rest| format!("{{\"timestamp\":{rest}}}\n"))
    .concat();
    produce(&site, &lines, "");
    let settings = "flush.size=3 partitioner.class=DailyPartitioner timestamp.extractor=RecordField s3.part.size=5242880 partition.duration.ms=1";
    site.create("lake", &sink(&site, settings));
    assert_eq!(object(&site, "t/year=2026/month=01/day=31/t+0+0000000000.json"), lines);
    site.expect("/connectors/lake/status", &["RUNNING", "partition.duration.ms"]);
}
