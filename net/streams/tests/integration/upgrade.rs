//! State that release 0.2.0 has written keeps working.

use ottla_base::record::crc32c;
use ottla_client::Str;
use ottla_streams::{Builder, JoinWindow, Sessions, TestDriver, Topology, Windows};

use crate::{
    script::{ms, pipe, results, write_windows},
    site::{Site, assert_says, await_tasks, total},
};

/// What release 0.2.0 has written to the changelogs for `BEFORE`, as `ottla consume TOPIC --read-committed --format json` prints it,
/// with the topic added to each line.
const CHANGELOGS: &str = include_str!("../cases/changelogs-0.2.0.jsonl");
pub(crate) const BEFORE: &str = "in:k=left@1 in:j=left@3 in:k=row@22 in:j=left@24 in:k=left@25";
/// The first record is late only if the stream times are restored.
pub(crate) const AFTER: &str = "in:k=left@2 in:k=row@26 in:j=left@27 in:k=left@28 in:z=left@99";

/// Has a store of each layout. Its tumbling windows have the length `size`.
pub(crate) fn every_store(size: u64) -> Topology {
    let builder = Builder::new();
    let input = builder.stream::<String, String>("in");
    let (left, right) = input.branch(|_, value| value == "left");
    input.count("count").suppress_for("held", ms(10)).map_values(|_, count| count.to_string()).to("out");
    write_windows(
        &input
            .windowed(Windows::tumbling(ms(size)).grace(std::time::Duration::ZERO).final_results())
            .count("tumbling"),
    );
    write_windows(&input.windowed(Windows::sliding(ms(5)).grace(std::time::Duration::ZERO)).count("sliding"));
    write_windows(
        &input.sessions(Sessions::with_gap(ms(5)).grace(std::time::Duration::ZERO)).count("sessions"),
    );
    left.left_join(
        &right,
        "pairs",
        JoinWindow::within(ms(5)).grace(std::time::Duration::ZERO),
        |_, right| format!("pair {right:?}"),
    )
    .to("out");
    let versions = right.to_table("rows").versioned("versions", ms(100));
    left.left_join_table(&versions, "lookup", |_, row| format!("lookup {row:?}")).to("out");
    builder.build().unwrap()
}

pub(crate) fn write(site: &Site, records: &str) {
    site.produce(
        "in",
        records.split(' ').map(|record| {
            let parts = Vec::from_iter(record.split([':', '=', '@']));
            (0, parts[1].into(), parts[2].into(), parts[3].parse().unwrap())
        }),
    );
}

/// A broker as release 0.2.0 leaves it after `BEFORE`.
fn old_site() -> Site {
    let site = Site::start(&[]);
    let client = site.client();
    site.create("in", 1);
    write(&site, BEFORE);
    let topic_of = |line: &str| {
        serde_json::from_str::<serde_json::Value>(line).unwrap()["topic"].as_str().unwrap().to_owned()
    };
    let (lines, mut progress) = (Vec::from_iter(CHANGELOGS.lines()), "ottla1 25 exact".to_owned());
    for records in lines.chunk_by(|a, b| topic_of(a) == topic_of(b)) {
        let topic = topic_of(records[0]);
        site.create(&topic, 1);
        ottla_harness::ottla(
            site.at,
            &["produce", &topic, "--format", "export"],
            &(records.join("\n") + "\n"),
        );
        let id = site.runtime.block_on(client.describe_topics(Some(&[&topic]))).unwrap().topics[0].topic_id;
        progress += &format!(" {:x}:{:x}:{}", crc32c(topic.as_bytes()), crc32c(&id.0), records.len());
    }
    let offsets = [(("in".to_owned(), 0), (BEFORE.split(' ').count() as i64, Str::from(progress)))];
    site.runtime.block_on(client.commit_with_metadata("app", &offsets.into())).unwrap();
    site
}

/// What `AFTER` gives without an upgrade in between.
fn expected() -> Vec<String> {
    let mut driver = TestDriver::new(&every_store(10));
    pipe(&mut driver, BEFORE).unwrap();
    driver.take_records();
    results(&mut driver, AFTER).iter().map(|record| record.trim_end_matches('-').to_owned()).collect()
}

#[test]
fn old_changelogs_are_restored_and_then_get_a_definition() {
    let (site, expected) = (old_site(), expected());
    write(&site, AFTER);
    assert_eq!(site.run_until(&every_store(10), site.config("a"), expected.len()), expected);
    let error = site.failure(site.instance(&every_store(20), site.config("fresh")));
    assert_says(error, &["the store tumbling was written as"]);
}

#[test]
fn an_old_state_file_is_used_without_a_restore() {
    let (site, expected) = (old_site(), expected());
    let streams = site.instance(&every_store(10), site.config("a"));
    await_tasks(&streams, 1);
    site.stop(streams);

    // The file now has the old rows, and differs from that of release 0.2.0 by one table.
    let file = redb::Database::open(site.dir.path().join("a/0_0.redb")).unwrap();
    let transaction = file.begin_write().unwrap();
    assert!(transaction.delete_table(redb::TableDefinition::<&str, &str>::new("definitions")).unwrap());
    transaction.commit().unwrap();
    drop(file);

    write(&site, AFTER);
    let streams = site.instance(&every_store(10), site.config("a"));
    assert_eq!(site.output(&streams, expected.len()), expected);
    await_tasks(&streams, 1);
    assert_eq!(total(&streams, |task| task.restored), 0);
}
