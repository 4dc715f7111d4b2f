//! A file source whose file is replaced by one that begins with the same kilobyte, or is rotated under its writer.

use std::{fs, thread, time::Duration};

use serde_json::Value as Json;

use super::Site;

const COLUMNS: usize = 60;

/// Writes the file `name` under another name first, so that a task never sees a part of it.
fn replace(site: &Site, name: &str, text: &str) {
    site.append("next", text);
    fs::rename(site.home.path().join("next"), site.home.path().join(name)).unwrap();
}

/// A table whose header alone has more than a kilobyte.
fn wide_table(ids: &[u32]) -> String {
    let header = String::from_iter((0..COLUMNS).map(|n| format!(",temperature_of_sensor_{n}")));
    let rows = String::from_iter(ids.iter().map(|id| format!("{id}{}\n", ",0".repeat(COLUMNS))));
    format!("id{header}\n{rows}")
}

/// Rows of equal length, of which 200 take more than a kilobyte.
fn narrow_table(ids: impl Iterator<Item = u32>) -> String {
    format!("id,v\n{}", String::from_iter(ids.map(|id| format!("{id:04},value\n"))))
}

/// Waits for so many records of the topic `rows`, and returns their ids.
fn ids(site: &Site, count: usize) -> Vec<u32> {
    let id = |line: &str| line.parse::<Json>().unwrap()["id"].as_str().unwrap().parse::<u32>().unwrap();
    site.records("rows", count, "").lines().map(id).collect()
}

#[test]
fn a_new_export_with_the_same_long_header_is_read_from_its_start() {
    let site = Site::start();
    replace(&site, "t.csv", &wide_table(&[10, 11]));
    site.create(
        "in",
        "connector.class=FileStreamSource file=t.csv topic=rows format=csv file.replaced=reread",
    );
    assert_eq!(ids(&site, 2), [10, 11]);
    site.run("connect stop in");
    replace(&site, "t.csv", &wide_table(&[20, 21, 22]));
    site.run("connect resume in");
    assert_eq!(ids(&site, 5), [10, 11, 20, 21, 22]);
}

#[test]
fn a_row_that_is_inserted_after_the_first_kilobyte_is_noticed() {
    let site = Site::start();
    replace(&site, "t.csv", &narrow_table((0..400).filter(|id| *id != 200)));
    site.create("in", "connector.class=FileStreamSource file=t.csv topic=rows format=csv");
    let before = ids(&site, 399);
    site.run("connect stop in");
    replace(&site, "t.csv", &narrow_table(0..400));
    site.run("connect resume in");
    site.expect("/connectors/in/status", &["FAILED", "rotated or replaced", "file.replaced=reread"]);
    site.run("connect update in file.replaced=reread");
    assert_eq!(ids(&site, 799), [before, Vec::from_iter(0..400)].concat());
}

#[test]
fn a_rotated_log_is_read_until_its_writer_has_moved_on() {
    let site = Site::start();
    site.append("app.log", "before\n");
    site.create(
        "in",
        "connector.class=FileStreamSource file=app.log topic=log value.converter=StringConverter file.replaced=reread",
    );
    site.records("log", 1, "");
    fs::rename(site.home.path().join("app.log"), site.home.path().join("app.log.1")).unwrap();
    site.append("app.log", "new\n");
    // The delay is the input here. The source allows a writer five times as long.
    thread::sleep(Duration::from_secs(1));
    site.append("app.log.1", "late\n");
    assert_eq!(site.records("log", 3, ""), "before\nlate\nnew\n");
}
