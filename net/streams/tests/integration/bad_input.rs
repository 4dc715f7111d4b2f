//! Each kind of bad input gets an error that says where it is and what to do.

use std::time::Duration;

use ottla_streams::{Builder, JoinWindow, OnBadRecord, Streams, Topic, Topology};

use crate::site::{Site, assert_says, counting};

/// Copies `in` to `out`, with each record's value as its time.
fn timed() -> Topology {
    let builder = Builder::new();
    let topic =
        Topic::<String, serde_json::Value>::new("in").timestamps(|_, value, _| value.as_i64().unwrap_or(-1));
    builder.stream(topic).to("out");
    builder.build().unwrap()
}

#[test]
fn a_bad_record_stops_the_instance_or_goes_to_the_dead_letters() {
    let site = Site::start(&[]);
    site.create("in", 1);
    site.write("in", "a=1 b=oops c=-5 d=99999999999999 e=9223372036854775807 f=2");
    assert_says(
        site.failure(site.instance(&timed(), site.config("a"))),
        &["topic in, partition 0, offset 1: its value cannot be decoded", "on_bad_record"],
    );
    let mut config = site.config("a");
    config.on_bad_record = OnBadRecord::DeadLetter("dead".into());
    let streams = site.instance(&timed(), config);
    assert_eq!(site.read("out", 2), ["a=1", "f=2"]);
    assert_eq!(site.read("dead", 4), ["b=oops", "c=-5", "d=99999999999999", "e=9223372036854775807"]);
    assert_says(
        site.run("consume dead --format json"),
        &["is negative", "ahead of this machine's clock", "after the year 9999", "__streams.errors.offset"],
    );
    site.stop(streams);
}

#[test]
fn joined_topics_need_equal_partition_counts() {
    let site = Site::start(&[]);
    site.create("left", 1);
    site.create("right", 3);
    let builder = Builder::new();
    let [left, right] = ["left", "right"].map(|topic| builder.stream::<String, String>(topic));
    left.join(&right, "pairs", JoinWindow::within(Duration::ZERO).grace(Duration::ZERO), |left, _| {
        left.clone()
    })
    .to("out");
    assert_says(
        site.failure(site.instance(&builder.build().unwrap(), site.config("a"))),
        &["left=1", "right=3", "repartition"],
    );

    // The group has committed nothing, so it takes the corrected topology.
    let builder = Builder::new();
    let [left, right] = ["left", "right"].map(|topic| builder.stream::<String, String>(topic));
    left.repartition("left", None)
        .join(
            &right,
            "pairs",
            JoinWindow::within(Duration::from_secs(3_600)).grace(Duration::ZERO),
            |left, right| left.clone() + right,
        )
        .to("out");
    site.write("left", "k=a");
    site.write("right", "k=b");
    let _streams = site.instance(&builder.build().unwrap(), site.config("a"));
    assert_eq!(site.read("out", 1), ["k=ab"]);
}

#[test]
fn deleted_records_are_never_passed_over() {
    let site = Site::start(&[]);
    site.create("in", 1);
    site.write("in", "k=v");
    let streams = site.instance(&counting(), site.config("a"));
    site.read("out", 1);
    site.stop(streams);

    site.write("in", "k=v k=v k=v");
    site.runtime.block_on(site.client().delete_records("in", 0, 3)).unwrap();
    assert_says(
        site.failure(site.instance(&counting(), site.config("a"))),
        &["topic in, partition 0, offset 1", "to offset 3 were deleted", "ottla group reset-offsets app"],
    );

    let offsets = site.runtime.block_on(site.client().committed_with_metadata("app", true)).unwrap();
    site.run("group delete app");
    assert_says(
        site.failure(site.instance(&counting(), site.config("a"))),
        &["topic in, partition 0", "has state, but its offsets"],
    );

    site.runtime.block_on(site.client().commit_with_metadata("app", &offsets)).unwrap();
    site.runtime.block_on(site.client().delete_topic("app-counts-changelog")).unwrap();
    for directory in ["a", "b"] {
        let error = site.failure(site.instance(&counting(), site.config(directory)));
        assert_says(
            error,
            &["topic app-counts-changelog, partition 0", "changelog was deleted", "delete the group app"],
        );
    }

    // The remedy that the error names.
    site.runtime.block_on(site.client().delete_group("app")).unwrap();
    let streams = site.instance(&counting(), site.config("a"));
    assert_eq!(site.read("out", 2), ["k=1", "k=1"]);
    site.stop(streams);
}

#[test]
fn a_state_directory_and_a_group_belong_to_one_application() {
    let site = Site::start(&[]);
    site.create("in", 1);
    site.write("in", "k=1");
    let streams = site.instance(&counting(), site.config("a"));
    site.read("out", 1);
    assert_says(
        Streams::start(&counting(), site.client(), site.config("a")).err().unwrap().to_string(),
        &["another instance uses", "Config::storage"],
    );
    site.stop(streams);
    let mut other = site.config("a");
    other.application_id = "other".into();
    assert_says(
        site.failure(site.instance(&counting(), other)),
        &["belongs to the application app, not to other"],
    );
    assert_says(
        site.failure(site.instance(&timed(), site.config("a"))),
        &["Topology updates", "new application id"],
    );
}

#[test]
fn windows_need_a_grace_period() {
    let minute = Duration::from_secs(60);
    let builder = Builder::new();
    builder.stream::<String, String>("in").windowed(ottla_streams::Windows::tumbling(minute)).count("counts");
    assert_says(builder.build().err().unwrap().to_string(), &["counts", "grace()"]);
}
