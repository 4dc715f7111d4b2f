//! An operator that panics names its record, and the record is undone entirely.

use ottla_streams::{Builder, OnBadRecord, Sessions, TestDriver, Topology, Windows};

use crate::{
    script::{driver_of, fragile, ms, pipe, results, taken, write_windows},
    site::{Site, assert_says, counting},
};

fn dead_letters() -> OnBadRecord {
    OnBadRecord::DeadLetter("dead".into())
}

/// Counts `in` into `out`, and only then panics at the value `boom`.
fn count_then_panic() -> Topology {
    let builder = Builder::new();
    let input = builder.stream::<String, String>("in");
    input.count("n").map_values(|_, count| count.to_string()).to("out");
    input.inspect(|_, value| drop(fragile(value)));
    builder.build().unwrap()
}

#[test]
fn a_panic_names_its_record() {
    let mut driver = TestDriver::new(&count_then_panic());
    assert_says(
        pipe(&mut driver, "in:k=a@0 in:k=boom@1").unwrap_err().to_string(),
        &["topic in, partition 0, offset 1: an operator has panicked: it went boom", "on_bad_record"],
    );
    assert_eq!(results(&mut driver, "in:k=b@2"), ["k=1", "k=2"]);
}

#[test]
fn a_record_that_is_passed_over_leaves_no_state_and_no_output() {
    for (policy, dead) in [(OnBadRecord::Skip, &[][..]), (dead_letters(), &["k=boom", "new=boom"])] {
        let mut driver = TestDriver::new(&count_then_panic()).on_bad_record(policy);
        assert_eq!(results(&mut driver, "in:k=a@0 in:k=boom@1 in:new=boom@1 in:k=b@2"), ["k=1", "k=2"]);
        assert_eq!(driver.get::<_, i64>("n", &"new".to_owned()), Ok(None));
        assert_eq!(taken(&mut driver, "dead"), dead);
    }
}

#[test]
fn a_panic_restores_the_sessions_that_its_record_has_merged() {
    for policy in [OnBadRecord::Stop, OnBadRecord::Skip, dead_letters()] {
        let builder = Builder::new();
        let sessions =
            builder.stream::<String, String>("in").sessions(Sessions::with_gap(ms(5)).grace(ms(50)));
        write_windows(&sessions.reduce("s", |all, value| all + value).map_values(|_, all| fragile(all)));
        let mut driver = driver_of(builder).on_bad_record(policy.clone());
        assert_eq!(results(&mut driver, "in:k=a@0 in:k=b@10"), ["k@0..0=a", "k@10..10=b"]);
        assert_eq!(pipe(&mut driver, "in:k=boom@5").is_err(), policy == OnBadRecord::Stop);
        assert_eq!(results(&mut driver, "in:k=c@5"), ["k@0..0=-", "k@10..10=-", "k@0..10=abc"]);
    }
}

/// Emits the text of each key and window of 10 ms when it closes. `at_input` and `at_result` see those values.
fn final_texts(
    policy: OnBadRecord,
    at_input: fn(&str) -> String,
    at_result: fn(&str) -> String,
) -> TestDriver {
    let builder = Builder::new();
    let input = builder.stream::<String, String>("in");
    let texts = input
        .windowed(Windows::tumbling(ms(10)).grace(std::time::Duration::ZERO).final_results())
        .reduce("w", |all, value| all + value);
    write_windows(&texts);
    texts.updates().inspect(move |_, text| drop(at_result(text)));
    input.inspect(move |_, value| drop(at_input(value)));
    driver_of(builder).on_bad_record(policy)
}

#[test]
fn a_record_that_is_passed_over_closes_no_window() {
    let mut driver = final_texts(OnBadRecord::Skip, fragile, str::to_owned);
    assert_eq!(results(&mut driver, "in:k=a@1 in:k=boom@99 in:k=b@2 in:k=c@11"), ["k@0..10=ab"]);
}

#[test]
fn a_delayed_result_that_panics_is_skipped_alone() {
    let mut driver = final_texts(OnBadRecord::Skip, str::to_owned, fragile);
    assert_eq!(
        results(&mut driver, "in:a=x@1 in:b=boom@2 in:c=y@3 in:b=closer@11 in:a=z@21"),
        ["a@0..10=x", "c@0..10=y", "b@10..20=closer"]
    );
}

#[test]
fn a_delayed_result_that_panics_does_not_make_the_closing_record_a_dead_letter() {
    for policy in [OnBadRecord::Stop, dead_letters()] {
        let mut driver = final_texts(policy, str::to_owned, fragile);
        let error = pipe(&mut driver, "in:a=x@1 in:b=boom@2 in:b=closer@11").unwrap_err();
        assert_says(error.to_string(), &["it went boom", "A delayed result has no input record"]);
        assert_eq!(driver.take_records(), []);
    }
}

#[test]
fn an_instance_stops_at_a_panic_or_writes_a_dead_letter() {
    let site = Site::start(&[]);
    site.create("in", 1);
    site.write("in", "k=a k=boom k=b new=boom k=c");
    assert_says(
        site.failure(site.instance(&count_then_panic(), site.config("a"))),
        &["topic in, partition 0, offset 1: an operator has panicked: it went boom"],
    );
    assert_eq!(site.read("out", 1), ["k=1"]);

    let mut config = site.config("a");
    config.on_bad_record = dead_letters();
    assert_eq!(site.run_until(&count_then_panic(), config, 3), ["k=1", "k=2", "k=3"]);
    assert_eq!(site.read("dead", 2), ["k=boom", "new=boom"]);
    assert_says(site.run("consume dead --format json"), &["it went boom", "__streams.errors.offset"]);

    // The changelog has nothing of those records either.
    site.write("in", "new=a k=d");
    assert_eq!(site.run_until(&count_then_panic(), site.config("b"), 5)[3..], ["new=1", "k=4"]);
}

#[test]
fn the_command_in_the_error_skips_only_the_bad_record() {
    let (site, builder) = (Site::start(&[]), Builder::new());
    let numbers = builder.stream::<String, String>("in").try_map_values(|_, text| text.parse::<i64>());
    numbers.reduce("sum", |sum, number| sum + number).map_values(|_, sum| sum.to_string()).to("out");
    let topology = builder.build().unwrap();
    site.create("in", 1);
    site.write("in", "k=10 k=100 k=bad k=worse k=1000");
    for offset in [2, 3] {
        let error = site.failure(site.instance(&topology, site.config("a")));
        assert!(error.starts_with(&format!("topic in, partition 0, offset {offset}: ")), "{error}");
        site.run(error.split("`ottla ").nth(1).expect(&error).split('`').next().unwrap());
    }
    assert_eq!(site.run_until(&topology, site.config("a"), 3), ["k=10", "k=110", "k=1110"]);
}

#[test]
fn offsets_that_were_moved_back_stop_the_instance() {
    let site = Site::start(&[]);
    site.create("in", 1);
    site.write("in", "k=1 k=2 k=3");
    site.run_until(&counting(), site.config("a"), 3);
    site.run("group reset-offsets app --topic in --to-offset 1 --execute");
    // The first has the state in its file, and the second restores it.
    for directory in ["a", "b"] {
        let error = site.failure(site.instance(&counting(), site.config(directory)));
        assert_says(error, &["topic in, partition 0", "moved back", "--to-offset 3"]);
    }
    site.run("group reset-offsets app --topic in --to-offset 3 --execute");
    site.write("in", "k=4");
    assert_eq!(site.run_until(&counting(), site.config("a"), 4), ["k=1", "k=2", "k=3", "k=4"]);
}
