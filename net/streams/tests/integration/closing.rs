//! Records that come too late, and windows that close without a later record.

use ottla_streams::{Builder, JoinWindow, Sessions, Stream, TestDriver, Topology, Windows};

use crate::{
    script::{driver_of, ms, pipe, results, taken, write_windows},
    site::{Site, await_processed, murmur2, sorted, total, while_running},
};

#[test]
fn a_late_record_is_counted_once_for_each_window_that_misses_it() {
    let cases = [
        (Windows::tumbling(ms(10)).grace(std::time::Duration::ZERO), 1),
        (Windows::tumbling(ms(10)).grace(ms(100)), 0),
        (Windows::hopping(ms(10), ms(5)).grace(std::time::Duration::ZERO), 2),
    ];
    for (windows, late) in cases {
        let builder = Builder::new();
        builder.stream::<String, String>("in").windowed(windows).count("n");
        let mut driver = driver_of(builder);
        pipe(&mut driver, "in:k=x@100 in:k=x@17").unwrap();
        assert_eq!(driver.late(), late);
    }
}

#[test]
fn sessions_sliding_windows_joins_and_versioned_tables_count_late_records() {
    let topologies: [fn(&Builder); 4] = [
        |builder| {
            drop(
                builder
                    .stream::<String, String>("in")
                    .sessions(Sessions::with_gap(ms(5)).grace(std::time::Duration::ZERO))
                    .count("n"),
            )
        },
        |builder| {
            drop(
                builder
                    .stream::<String, String>("in")
                    .windowed(Windows::sliding(ms(5)).grace(std::time::Duration::ZERO))
                    .count("n"),
            )
        },
        |builder| {
            let [left, right] = ["in", "right"].map(|topic| builder.stream::<String, String>(topic));
            left.join(&right, "j", JoinWindow::within(ms(5)).grace(std::time::Duration::ZERO), |_, _| ());
        },
        |builder| drop(builder.table::<String, String>("in").versioned("t", ms(5))),
    ];
    for (at, add) in topologies.into_iter().enumerate() {
        let builder = Builder::new();
        add(&builder);
        let mut driver = driver_of(builder);
        pipe(&mut driver, "in:k=x@100 in:k=x@17").unwrap();
        assert_eq!(driver.late(), 1, "topology {at}");
    }
}

#[test]
fn a_record_without_a_value_is_dropped_but_not_late() {
    let builder = Builder::new();
    builder.stream::<String, Option<String>>("in").count("n");
    let mut driver = driver_of(builder);
    pipe(&mut driver, "in:k=-@0").unwrap();
    assert_eq!((driver.dropped(), driver.late()), (1, 0));
}

#[test]
fn the_driver_closes_every_kind_of_window_once() {
    type Add = fn(Stream<'_, String, String>);
    let cases: [(Add, &str); 4] = [
        (
            |input| {
                write_windows(
                    &input
                        .windowed(Windows::tumbling(ms(10)).grace(std::time::Duration::ZERO).final_results())
                        .count("n"),
                )
            },
            "k@0..10=2",
        ),
        (
            |input| {
                write_windows(
                    &input
                        .windowed(Windows::tumbling(ms(10)).grace(std::time::Duration::ZERO))
                        .count("n")
                        .suppress_until_closed("s"),
                )
            },
            "k@0..10=2",
        ),
        (
            |input| {
                write_windows(
                    &input
                        .sessions(Sessions::with_gap(ms(5)).grace(std::time::Duration::ZERO).final_results())
                        .count("n"),
                )
            },
            "k@1..3=2",
        ),
        (|input| input.to_table("t").suppress_for("s", ms(10)).to("out"), "k=b"),
    ];
    for (add, expected) in cases {
        let builder = Builder::new();
        add(builder.stream("in"));
        let mut driver = driver_of(builder);
        assert_eq!(results(&mut driver, "in:k=a@1 in:k=b@3"), [""; 0]);
        (0..2).for_each(|_| driver.close_windows().unwrap());
        assert_eq!(taken(&mut driver, "out"), [expected]);
    }
}

#[test]
fn closing_emits_the_unmatched_records_of_a_join() {
    let builder = Builder::new();
    let [left, right] = ["left", "right"].map(|topic| builder.stream::<String, String>(topic));
    left.outer_join(
        &right,
        "j",
        JoinWindow::within(ms(10)).grace(std::time::Duration::ZERO),
        |left, right| left.or(right).cloned(),
    )
    .to("out");
    let mut driver = driver_of(builder);
    assert_eq!(results(&mut driver, "left:a=x@1 right:b=y@2"), [""; 0]);
    driver.close_windows().unwrap();
    assert_eq!(taken(&mut driver, "out"), ["a=x", "b=y"]);
}

/// Counts by key in windows of 10 ms, and then counts those windows in windows of 100 ms. Both emit only final results.
fn two_stages() -> Topology {
    let builder = Builder::new();
    let windows = |size| Windows::tumbling(ms(size)).grace(std::time::Duration::ZERO).final_results();
    let first = builder.stream::<String, String>("in").windowed(windows(10)).count("first");
    write_windows(&first.updates().key_by(|_, _| "all".to_owned()).windowed(windows(100)).count("second"));
    builder.build().unwrap()
}

#[test]
fn the_driver_closes_earlier_windows_before_those_that_they_feed() {
    let mut driver = TestDriver::new(&two_stages());
    pipe(&mut driver, "in:a=x@1 in:a=x@12 in:b=x@13").unwrap();
    driver.close_windows().unwrap();
    assert_eq!(taken(&mut driver, "out"), ["all@0..100=3"]);
}

#[test]
fn an_idle_instance_closes_earlier_windows_before_those_that_they_feed() {
    let site = Site::start(&[]);
    site.create("in", 2);
    let records = [("a", 1), ("a", 12), ("d", 13)];
    site.produce("in", records.map(|(key, time)| (murmur2(key, 2), key.into(), "x".into(), time)));
    let mut config = site.config("a");
    config.close_windows_when_idle = Some(ms(500));
    assert_eq!(site.run_until(&two_stages(), config, 1), ["all@0..100=3"]);
}

#[test]
fn idle_windows_close_only_if_asked_and_later_records_for_them_are_late() {
    let (site, builder) = (Site::start(&[]), Builder::new());
    let input = builder.stream::<String, String>("in");
    write_windows(
        &input
            .windowed(Windows::tumbling(ms(10)).grace(std::time::Duration::ZERO).final_results())
            .count("n"),
    );
    let topology = builder.build().unwrap();
    site.create("in", 2);
    let record = |key: &str, time| (murmur2(key, 2), key.to_owned(), "x".to_owned(), time);
    assert_ne!(murmur2("a", 2), murmur2("d", 2));
    site.produce("in", [record("a", 1), record("d", 2), record("d", 50)]);
    let streams = site.instance(&topology, site.config("a"));
    await_processed(&streams, 3);
    site.stop(streams);
    assert_eq!(site.read("out", 1), ["d@0..10=1"]);

    let mut config = site.config("a");
    config.close_windows_when_idle = Some(ms(100));
    let streams = site.instance(&topology, config);
    assert_eq!(sorted(site.output(&streams, 3)), ["a@0..10=1", "d@0..10=1", "d@50..60=1"]);
    site.produce("in", [record("a", 2)]);
    while_running(&streams, "the late record", || (total(&streams, |task| task.late) == 1).then_some(()));
    assert!(streams.metrics().to_string().contains("ottla_streams_late_records_total"));
    site.stop(streams);
    assert_eq!(site.committed("out").len(), 3);
}
