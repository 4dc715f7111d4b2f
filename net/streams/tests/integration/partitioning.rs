//! Input from any partitioner gives the full result, or the instance stops with the remedy.

use std::time::Duration;

use ottla_streams::{Builder, Partitioner, Streams, Topic, Topology};

use crate::site::{
    Placed, Site, assert_says, await_processed, await_tasks, counting, murmur2, sorted, while_running,
};

const KEYS: usize = 200;
const REMEDY: &str = "Call Stream::repartition or Table::repartition";

/// Chooses the partition of a key, given the partition count.
type Rule = fn(&str, i32) -> i32;

/// The default of librdkafka.
fn crc32(key: &str, partitions: i32) -> i32 {
    (crc32fast::hash(key.as_bytes()) % partitions as u32) as i32
}

/// A rule that the library does not detect.
fn by_number(key: &str, partitions: i32) -> i32 {
    key[1..].parse::<i32>().unwrap() % partitions
}

/// The planes `N0`, `N1` and so on, with their models.
fn planes(rule: Rule, partitions: i32) -> impl Iterator<Item = Placed> {
    (0..KEYS).map(move |n| (rule(&format!("N{n}"), partitions), format!("N{n}"), format!("M{n}"), 1))
}

/// One flight of each plane, which is its value. Its key is that plane too if `prefix` is `N`.
fn flights(rule: Rule, prefix: char) -> impl Iterator<Item = Placed> {
    (0..KEYS).map(move |n| (rule(&format!("{prefix}{n}"), 4), format!("{prefix}{n}"), format!("N{n}"), 2))
}

/// Each flight with the model of its plane.
fn full_result(prefix: char) -> Vec<String> {
    sorted((0..KEYS).map(|n| format!("{prefix}{n}=M{n}")))
}

fn site_with(topics: &[&str]) -> Site {
    let site = Site::start(&[]);
    topics.iter().for_each(|topic| site.create(topic, 4));
    site
}

fn loaded(planes_by: Rule, flights_by: Rule, prefix: char) -> Site {
    let site = site_with(&["planes", "flights"]);
    site.produce("planes", planes(planes_by, 4));
    site.produce("flights", flights(flights_by, prefix));
    site
}

fn join() -> Topology {
    let builder = Builder::new();
    let planes = builder.table::<String, String>("planes");
    builder.stream::<String, String>("flights").join_table(&planes, "j", |_, model| model.clone()).to("out");
    builder.build().unwrap()
}

fn rekeyed_join(planes: impl Into<Topic<String, String>>) -> Topology {
    let builder = Builder::new();
    let flights = builder.stream::<String, String>("flights").key_by(|_, plane| plane.clone());
    flights.join_table(&builder.table(planes), "j", |_, model| model.clone()).to("out");
    builder.build().unwrap()
}

#[track_caller]
fn assert_counted(site: &Site, streams: &Streams, count: i64) {
    for (_, key, ..) in planes(murmur2, 4) {
        let found = || site.runtime.block_on(streams.get::<String, i64>("counts", &key)).unwrap();
        // A consumer can see a commit before the instance has learnt of it.
        while_running(streams, &key, || (found() == Some(count)).then_some(()));
    }
}

#[test]
fn a_join_of_topics_from_two_partitioners_stops_and_its_remedy_works() {
    let site = loaded(crc32, murmur2, 'N');
    assert_says(
        site.failure(site.instance(&join(), site.config("a"))),
        &["flights is written with Java's", "planes is written with librdkafka's", REMEDY],
    );
    assert_eq!(site.committed("out"), [""; 0]);

    let builder = Builder::new();
    let planes = builder.table::<String, String>("planes").repartition("planes", None);
    builder.stream::<String, String>("flights").join_table(&planes, "j", |_, model| model.clone()).to("out");
    assert_eq!(sorted(site.run_until(&builder.build().unwrap(), site.config("a"), KEYS)), full_result('N'));
}

#[test]
fn topics_from_librdkafka_are_joined() {
    let site = loaded(crc32, crc32, 'N');
    assert_eq!(sorted(site.run_until(&join(), site.config("a"), KEYS)), full_result('N'));
}

#[test]
fn a_rekeyed_stream_finds_a_table_from_librdkafka_also_after_a_restart() {
    let site = loaded(crc32, crc32, 'F');
    assert_eq!(sorted(site.run_until(&rekeyed_join("planes"), site.config("a"), KEYS)), full_result('N'));
    site.produce("flights", flights(crc32, 'F'));
    let twice = sorted([full_result('N'), full_result('N')].concat());
    assert_eq!(sorted(site.run_until(&rekeyed_join("planes"), site.config("b"), 2 * KEYS)), twice);
}

#[test]
fn a_foreign_key_join_works_with_any_two_default_partitioners() {
    let rules: [(Rule, Rule); 3] = [(crc32, crc32), (crc32, murmur2), (murmur2, crc32)];
    for (planes_by, flights_by) in rules {
        let (site, builder) = (loaded(planes_by, flights_by, 'F'), Builder::new());
        let [flights, planes] = ["flights", "planes"].map(|topic| builder.table::<String, String>(topic));
        flights
            .join_by(&planes, "j", |plane| Some(plane.clone()), |_, model| model.clone())
            .updates()
            .to("out");
        let output = site.run_until(&builder.build().unwrap(), site.config("a"), KEYS);
        assert_eq!(sorted(output), full_result('F'));
    }
}

#[test]
fn the_partitioner_of_input_that_arrives_after_the_start_is_detected() {
    let site = site_with(&["planes", "flights"]);
    let streams = site.instance(&rekeyed_join("planes"), site.config("a"));
    await_tasks(&streams, 8);
    site.produce("planes", planes(crc32, 4));
    await_processed(&streams, KEYS as u64);
    site.produce("flights", flights(crc32, 'F'));
    assert_eq!(sorted(site.output(&streams, KEYS)), full_result('N'));
}

#[test]
fn a_second_partitioner_that_appears_later_stops_the_instance() {
    let site = site_with(&["planes", "flights"]);
    site.produce("planes", planes(crc32, 4));
    let streams = site.instance(&join(), site.config("a"));
    await_processed(&streams, KEYS as u64);
    site.produce("flights", flights(murmur2, 'N'));
    assert_says(site.failure(streams), &["flights is written with Java's", REMEDY]);
}

#[test]
fn a_rekeyed_stream_finds_a_table_from_another_partitioner_only_if_that_is_declared() {
    let site = loaded(by_number, murmur2, 'F');
    assert_says(
        site.failure(site.instance(&rekeyed_join("planes"), site.config("a"))),
        &["an unknown one", REMEDY, "Topic::partitioner"],
    );
    let declared = Partitioner::Custom(|key, count| by_number(str::from_utf8(key).unwrap(), count));
    let topology = rekeyed_join(Topic::new("planes").partitioner(declared));
    assert_eq!(sorted(site.run_until(&topology, site.config("a"), KEYS)), full_result('N'));
}

#[test]
fn a_query_finds_every_key_whatever_has_placed_it() {
    for rule in [crc32, by_number] {
        let site = site_with(&["in"]);
        site.produce("in", planes(rule, 4).chain(planes(rule, 4)));
        let streams = site.instance(&counting(), site.config("a"));
        site.output(&streams, 2 * KEYS);
        assert_counted(&site, &streams, 2);
        site.stop(streams);

        // Now there is no unread record from which to tell the partitioner.
        let streams = site.instance(&counting(), site.config("b"));
        let waiting = streams.waiting(Duration::from_secs(120));
        for (_, key, ..) in planes(rule, 4) {
            assert_eq!(site.runtime.block_on(waiting.get("counts", &key)), Ok(Some(2i64)), "{key}");
        }
    }
}

#[test]
fn a_key_in_two_partitions_stops_a_count() {
    for rule in [murmur2, by_number] {
        let site = site_with(&["in"]);
        site.produce("in", planes(rule, 4).chain([((rule("N7", 4) + 1) % 4, "N7".into(), "M7".into(), 1)]));
        assert_says(
            site.failure(site.instance(&counting(), site.config("a"))),
            &["is also in partition", REMEDY],
        );
        assert_eq!(site.committed("out"), [""; 0]);
    }
}

#[test]
fn a_key_that_turns_up_in_a_second_partition_is_not_counted_again_from_one() {
    let site = site_with(&["in"]);
    site.produce("in", planes(murmur2, 4));
    let streams = site.instance(&counting(), site.config("a"));
    site.output(&streams, KEYS);
    let partition = (murmur2("N7", 4) + 1) % 4;
    site.produce("in", [(partition, "N7".into(), "M7".into(), 1)]);
    assert_says(site.failure(streams), &[&format!("topic in, partition {partition}, offset"), REMEDY]);
    assert_eq!(site.committed("out").len(), KEYS);
}

#[test]
fn an_added_partition_stops_a_count_before_it_commits_a_wrong_result() {
    for rule in [murmur2, crc32, by_number] {
        let site = Site::start(&[]);
        site.create("in", 2);
        site.produce("in", planes(rule, 2));
        let streams = site.instance(&counting(), site.config("a"));
        site.output(&streams, KEYS);
        site.runtime.block_on(site.client().create_partitions("in", 3)).unwrap();
        site.produce("in", planes(rule, 3));
        let errors = [site.failure(streams), site.failure(site.instance(&counting(), site.config("a")))];
        let output = site.committed("out");
        assert_eq!(output.iter().filter(|record| record.ends_with("=1")).count(), KEYS, "{output:?}");
        errors.into_iter().for_each(|error| assert_says(error, &["number of partitions", "repartition"]));
    }
}

#[test]
fn a_partition_that_is_added_to_a_table_stops_a_join_before_it_commits_an_outdated_row() {
    let site = loaded(murmur2, murmur2, 'N');
    let streams = site.instance(&join(), site.config("a"));
    site.output(&streams, KEYS);
    site.runtime.block_on(site.client().create_partitions("planes", 5)).unwrap();
    // No task reads the new partition, so no key shows the change.
    let moved = planes(murmur2, 5).filter(|(partition, ..)| *partition == 4);
    site.produce("planes", moved.map(|(partition, key, ..)| (partition, key, "newer".into(), 1)));
    site.produce("flights", flights(murmur2, 'N'));
    assert_says(site.failure(streams), &["number of partitions", "repartition"]);
    assert_eq!(site.committed("out").len(), KEYS);
}

#[test]
fn a_key_that_moves_under_an_unknown_partitioner_stops_the_instance() {
    let site = Site::start(&[]);
    site.create("in", 4);
    site.produce("in", planes(by_number, 4));
    let streams = site.instance(&counting(), site.config("a"));
    site.output(&streams, KEYS);
    site.produce("in", [(1, "N0".into(), "again".into(), 2)]);
    assert_says(site.failure(streams), &["partition 1, offset 50", "partition 0", REMEDY]);
    assert_eq!(site.committed("out").len(), KEYS);
}

#[test]
fn a_global_table_has_the_later_row_of_a_key_in_two_partitions() {
    let site = Site::start(&[]);
    site.create("in", 1);
    site.create("rows", 2);
    let rows = [(1, "a", "old", 1), (0, "b", "old", 2), (0, "a", "new", 3), (1, "b", "new", 4)];
    site.produce("rows", rows.map(|(partition, key, row, time)| (partition, key.into(), row.into(), time)));
    site.write("in", "a=x b=x");
    let builder = Builder::new();
    let rows = builder.global_table::<String, String>("rows");
    let input = builder.stream::<String, String>("in");
    input.join_global(&rows, |key, _| Some(key.clone()), |_, row| row.clone()).to("out");
    assert_eq!(site.run_until(&builder.build().unwrap(), site.config("a"), 2), ["a=new", "b=new"]);
}
