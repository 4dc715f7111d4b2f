//! The example programs. `.ci/streams` also runs `flights` under faults, beside Kafka Streams.

#[path = "../../examples/flights/topology.rs"]
mod flights;

use std::{path::Path, process::Command};

use ottla_harness::Node;
use ottla_streams::TestDriver;

use crate::site::Site;

fn start(site: &Site, name: &str, arguments: &[&str]) -> Node {
    let mut command = Command::new(Path::new(ottla_harness::program()).with_file_name("examples").join(name));
    Node::of(
        command
            .arg(format!("127.0.0.1:{}", site.at))
            .args(arguments)
            .current_dir(&site.dir)
            .spawn()
            .expect("the example is built"),
    )
}

#[test]
fn count_by_key_goes_on_after_a_kill() {
    // Only the identity in the state directory can return the task before the test's limit.
    let site = Site::start(&["group.streams.session.timeout.ms=3600000"]);
    site.create("in", 1);
    site.write("in", "a=x b=x a=x");
    let first = start(&site, "count_by_key", &["in", "out"]);
    assert_eq!(site.read("out", 3), ["a=1", "b=1", "a=2"]);
    drop(first);
    site.write("in", "a=x");
    let second = start(&site, "count_by_key", &["in", "out"]);
    assert_eq!(site.read("out", 4), ["a=1", "b=1", "a=2", "a=3"]);
    second.stop();
    assert!(site.dir.path().join("count-in.state/0_0.redb").exists());
}

#[test]
fn count_words_counts_words() {
    let site = Site::start(&[]);
    ottla_harness::ottla(site.at, &["produce", "lines"], "To be or not\nto be\n");
    let _running = start(&site, "count_words", &[]);
    assert_eq!(site.read("word-counts", 6), ["to=1", "be=1", "or=1", "not=1", "to=2", "be=2"]);
}

#[test]
fn a_flight_gets_the_weather_of_its_hour() {
    const HOUR: i64 = 3_600_000;
    let mut driver = TestDriver::new(&flights::topology().unwrap());
    let mut pipe = |topic: &str, row: String, time| driver.pipe(topic, "EWR".to_owned(), row, time).unwrap();
    let flight = |number| format!("2013,1,1,517,515,2,830,819,11,UA,{number},N14228,EWR,IAH,227,1400,5,15,-");
    pipe("flights", flight(1), HOUR + 15);
    pipe("flights", flight(2), 2 * HOUR);
    for hour in [1, 100] {
        pipe("weather", "EWR,2013,1,1,1,39,26,59,270,10,NA,0.2,1012,9,-".into(), hour * HOUR);
    }
    pipe("flights", flight(3), 100 * HOUR);
    let mut read = |topic| {
        Vec::from_iter(
            driver
                .read::<String, String>(topic)
                .unwrap()
                .into_iter()
                .map(|(key, value)| format!("{key}={value}")),
        )
    };
    assert_eq!(
        read("flights-weather"),
        ["EWR=UA1,IAH,2,0.2,9", "EWR=UA2,IAH,2,NA,NA", "EWR=UA3,IAH,2,0.2,9"]
    );
    assert_eq!(read("rainy-departures"), ["EWR@0=1"]);
}
