//! The file connectors, and what they do when a file changes under them.

use std::fs;

use ottla_harness::wait_for;

use super::Site;

#[test]
fn lines_arrive_once_through_a_kill_and_a_replaced_file_is_reported() {
    let mut site = Site::start();
    site.create(
        "in",
        "connector.class=FileStreamSource file=app.log topic=log value.converter=StringConverter",
    );
    site.expect("/connectors/in/status", &["app.log does not exist yet"]);
    site.append("app.log", "one\r\ntwo\nthr");
    assert_eq!(site.records("log", 2, ""), "one\ntwo\n");
    site.restart();
    site.append("app.log", "ee\n");
    assert_eq!(site.records("log", 3, ""), "one\ntwo\nthree\n");

    // The new file is longer, so only its contents give it away.
    fs::rename(site.home.path().join("app.log"), site.home.path().join("app.log.1")).unwrap();
    site.append("app.log.1", "four\n");
    site.append("app.log", "the first line of the new file\n");
    site.expect(
        "/connectors/in/status",
        &["FAILED", "rotated or replaced", "file.replaced=reread", "The next one is at"],
    );
    site.run("connect update in file.replaced=reread");
    assert_eq!(site.records("log", 5, ""), "one\ntwo\nthree\nfour\nthe first line of the new file\n");
    fs::write(site.home.path().join("app.log"), "short\n").unwrap();
    assert!(site.records("log", 6, "").ends_with("new file\nshort\n"));
    site.expect("/connectors/in/status", &["RUNNING", "has shrunk"]);
}

#[test]
fn a_table_is_followed_up_to_its_first_bad_row() {
    let mut site = Site::start();
    site.append("t.csv", "\u{feff}id;name\r\n1;\"a;\nb\"\r\n");
    site.create(
        "in",
        "connector.class=FileStreamSource file=t.csv topic=rows format=csv key.field=id integer.fields=id",
    );
    assert_eq!(site.records("rows", 1, "--format key-value"), "1\t{\"id\":1,\"name\":\"a;\\nb\"}\n");
    site.append("t.csv", "2;half");
    site.expect("/connectors/in/status", &["no line break yet"]);
    site.restart();
    site.append("t.csv", " and half\r\nx;d\r\n");
    site.expect("/connectors/in/status", &["FAILED", "t.csv: line 5", "not a number"]);
    assert_eq!(
        site.records("rows", 2, "").lines().skip(1).collect::<Vec<_>>(),
        [r#"{"id":2,"name":"half and half"}"#]
    );

    let path = site.home.path().join("t.csv");
    let corrected = fs::read_to_string(&path).unwrap().replace("x;d\r\n", "3;d\r\n4\r\n5;e\r\n");
    fs::write(path, corrected).unwrap();
    site.expect("/connectors/in/status", &["t.csv: line 6", "errors.tolerance=all"]);
    site.run("connect update in errors.tolerance=all errors.deadletterqueue.topic.name=dead");
    let rows = site.records("rows", 4, "--format key-value");
    assert!(rows.lines().map(|row| &row[..1]).eq(["1", "2", "3", "5"]), "{rows}");
    assert_eq!(site.records("dead", 1, ""), "4\n");
}

#[test]
fn a_bad_record_stops_only_its_task_until_it_may_be_a_dead_letter() {
    let site = Site::start();
    site.append("input", "{\"a\":1}\nnot json\n{\"a\":2}\n");
    site.run("produce t input --format lines");
    site.create("strict", "connector.class=FileStreamSink topics=t file=strict format=jsonl");
    site.create(
        "text",
        "connector.class=FileStreamSink topics.regex=[t] file=text value.converter=StringConverter",
    );
    site.expect("/connectors/strict/status", &["FAILED", "offset 1 of t-0", "errors.tolerance=all"]);
    wait_for("a second attempt", || {
        (!site.expect("/connectors/strict/status", &["Attempt"]).contains("Attempt 1 ")).then_some(())
    });
    assert_eq!(site.lines("text", 3), "{\"a\":1}\nnot json\n{\"a\":2}\n");
    site.run("connect update strict errors.tolerance=all errors.deadletterqueue.topic.name=dead");
    // The attempts that failed have not repeated the first record.
    assert_eq!(site.lines("strict", 2), "{\"a\":1}\n{\"a\":2}\n");
    let letter = site.records("dead", 1, "-o json");
    for part in ["not json", "__connect.errors.offset", "VALUE_CONVERTER", "not valid JSON"] {
        assert!(letter.contains(part), "{part} is not in {letter}");
    }
    site.expect("/connectors/strict/status", &["bad records sent to dead: 1"]);
}
