//! Records that cannot be copied, and how a task's status reports them.

use super::Site;
use crate::remedies::{remedies, until_says};

#[test]
fn a_sink_stops_at_records_that_were_trimmed_before_it_read_them() {
    let site = Site::start();
    site.append("first", "0\n1\n");
    site.append("second", "2\n3\n4\n5\n");
    site.run("produce t first --format lines");
    site.create("out", "connector.class=FileStreamSink topics=t file=out value.converter=StringConverter");
    site.expect("/connectors/out/offsets", &[r#""kafka_offset":2"#]);
    site.run("connect stop out");
    site.run("produce t second --format lines");
    site.run("topic trim t --before 4");
    site.run("connect resume out");
    site.expect("/connectors/out/status", &["FAILED", "removed before the sink read them", "t-0 (2 to 3)"]);
    assert_eq!(site.lines("out", 2), "0\n1\n");
    site.run("connect dismiss out");
    assert_eq!(site.lines("out", 4), "0\n1\n4\n5\n");
}

#[test]
fn a_failed_task_fails_health_until_its_connector_is_deleted() {
    let site = Site::start();
    let health = || site.command("health").output().unwrap();
    site.append("input", "not json\n");
    site.run("produce t input --format lines");
    site.create("strict", "connector.class=FileStreamSink topics=t file=strict format=jsonl");
    let report = ottla_harness::wait_for("the condition", || {
        let output = health();
        let text = String::from_utf8(output.stdout).unwrap();
        (!output.status.success() && text.contains("connector-failed: connector strict")).then_some(text)
    });
    assert!(report.contains("offset 0 of t-0") && !report.contains("Attempt"), "{report}");
    let [mut status] = remedies("OttlaConnectTaskFailed", &site.command(""), &[("connector", "strict")]);
    until_says(&mut status, "offset 0 of t-0");
    site.call("DELETE /connectors/strict");
    ottla_harness::wait_for("health", || health().status.success().then_some(()));
}

#[test]
fn a_record_that_is_too_large_for_its_topic_stops_the_source_until_it_may_be_skipped() {
    let site = Site::start();
    site.run("topic create t --config max.message.bytes=100000");
    site.append("in", "before\n");
    site.create("in", "connector.class=FileStreamSource file=in topic=t value.converter=StringConverter");
    site.records("t", 1, "");
    site.append("in", format!("{}\nafter\n", "x".repeat(300_000)));
    site.expect("/connectors/in/status", &["FAILED", "max.message.bytes", "errors.tolerance=all"]);
    site.run("connect update in errors.tolerance=all");
    assert_eq!(site.records("t", 2, ""), "before\nafter\n");
    site.expect("/connectors/in/status", &["bad records skipped: 1", "300000 bytes"]);
}
