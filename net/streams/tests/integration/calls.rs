//! Operators that call an asynchronous function.

use std::{
    future::{Ready, pending, ready},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use ottla_streams::{Builder, Calls, OnBadRecord, Shared, TestDriver, TestRecord, Topology, Windows};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::{
    script::{driver_of, fragile, ms, pipe, results, taken, write_windows},
    site::{Site, assert_says, await_processed, murmur2, sorted, total, while_running},
};

const NEVER: Duration = Duration::from_secs(3_600);

fn ok<T>(value: T) -> Ready<Result<T, String>> {
    ready(Ok(value))
}

/// Copies `in` to `out` through a call.
fn calling<F>(calls: Calls, call: impl Fn(String, String) -> F + Shared) -> Topology
where
    F: Future<Output = Result<String, String>> + Send + 'static,
{
    let builder = Builder::new();
    builder.stream::<String, String>("in").map_values_async("calls", calls, call).to("out");
    builder.build().unwrap()
}

/// Fails, panics or never ends, as the value says.
async fn unreliable(_: String, value: String) -> Result<String, String> {
    match value.as_str() {
        "fail" => Err("the service refuses".into()),
        "hang" => pending().await,
        _ => Ok(fragile(&value)),
    }
}

#[test]
fn each_operator_does_what_its_synchronous_relative_does() {
    let (builder, calls) = (Builder::new(), Calls::new(4, NEVER));
    builder
        .stream::<String, String>("in")
        .filter_async("a", calls, |_, value| ok(value != "no"))
        .flat_map_values_async("b", calls, |_, value| ok([value.clone(), value + "2"]))
        .map_values_async("c", calls, |_, value| ok(value.to_uppercase()))
        .inspect_async("d", calls, |_, _| ok(()))
        .map_async("e", calls, |key, value| ok((value, key)))
        .flat_map_async("f", calls, |key, value| ok([(key, value.clone()), (value, "back".to_owned())]))
        .to("out");
    assert_eq!(results(&mut driver_of(builder), "in:k=no@0 in:k=v@0"), ["V=k", "k=back", "V2=k", "k=back"]);
}

#[test]
fn a_result_has_the_time_and_the_headers_of_its_record() {
    let mut driver = TestDriver::new(&calling(Calls::new(1, NEVER), |_, value| ok(value)));
    let mut record = TestRecord::new("in", "k".to_owned(), "v".to_owned(), 42).unwrap();
    record.headers.push(("trace".into(), Some(b"7".into())));
    driver.pipe_record(record.clone()).unwrap();
    record.topic = "out".into();
    assert_eq!(driver.take_records(), [record]);
}

#[test]
fn a_call_that_fails_panics_or_times_out_makes_its_record_a_bad_one() {
    let topology = calling(Calls::new(1, ms(10)), unreliable);
    for (value, says) in [("fail", "the service refuses"), ("boom", "it went boom"), ("hang", "timed out")] {
        let records = format!("in:k=a@0 in:k={value}@0 in:k=b@0");
        let mut driver = TestDriver::new(&topology);
        assert_says(
            pipe(&mut driver, &records).unwrap_err().to_string(),
            &["topic in, partition 0, offset 1", says],
        );

        let mut driver = TestDriver::new(&topology).on_bad_record(OnBadRecord::DeadLetter("dead".into()));
        assert_eq!(results(&mut driver, &records), ["k=a", "k=b"]);
        assert_eq!(taken(&mut driver, "dead"), [format!("k={value}")]);
    }
}

#[test]
fn calls_need_a_limit_and_a_timeout() {
    for calls in [Calls::new(0, NEVER), Calls::new(1, Duration::ZERO), Calls::new(usize::MAX, Duration::MAX)]
    {
        let builder = Builder::new();
        builder.stream::<String, String>("in").map_values_async("calls", calls, unreliable);
        assert_says(builder.build().unwrap_err().to_string(), &["the calls of calls need a limit"]);
    }
}

#[test]
fn an_instance_fills_its_limit_and_keeps_the_order_of_each_key() {
    const LIMIT: usize = 6;
    // The calls that are running, the most that ever were, and what lets them end.
    let shared = Arc::new((Mutex::new(Vec::new()), AtomicUsize::new(0), Semaphore::new(0)));
    let state = shared.clone();
    let topology = calling(Calls::new(LIMIT, NEVER), move |key, value| {
        let state = state.clone();
        async move {
            let (running, most, gate) = &*state;
            {
                let mut running = running.lock();
                assert!(!running.contains(&key), "two calls of {key} overlap");
                running.push(key.clone());
                most.fetch_max(running.len(), SeqCst);
            }
            drop(gate.acquire().await);
            // Later calls tend to end first.
            tokio::time::sleep(ms(4 - value.parse::<u64>().unwrap() % 5)).await;
            running.lock().retain(|other| *other != key);
            Ok(value)
        }
    });
    let site = Site::start(&[]);
    site.create("in", 2);
    let records = Vec::from_iter((0..300).map(|n| (format!("k{}", n / 2 % 13), n.to_string())));
    site.produce("in", records.iter().map(|(key, value)| (murmur2(key, 2), key.clone(), value.clone(), 1)));
    let streams = site.instance(&topology, site.config("a"));
    while_running(&streams, "the limit", || (LIMIT <= shared.1.load(SeqCst)).then_some(()));
    shared.2.close();
    let (mut output, mut expected) = (
        site.output(&streams, 300),
        Vec::from_iter(records.iter().map(|(key, value)| format!("{key}={value}"))),
    );
    for records in [&mut output, &mut expected] {
        records.sort_by_key(|record| record.split('=').next().map(String::from));
    }
    assert_eq!((output, shared.1.load(SeqCst)), (expected, LIMIT));
}

#[test]
fn overlapping_calls_of_one_key_give_their_results_in_order() {
    let barrier = Arc::new(tokio::sync::Barrier::new(3));
    let topology = calling(Calls::new(3, NEVER).overlapping_keys(), move |_, value| {
        let barrier = barrier.clone();
        async move {
            barrier.wait().await;
            tokio::time::sleep(ms(value.parse().unwrap())).await;
            Ok(value)
        }
    });
    let site = Site::start(&[]);
    site.create("in", 1);
    site.write("in", "k=40 k=20 k=0");
    assert_eq!(site.run_until(&topology, site.config("a"), 3), ["k=40", "k=20", "k=0"]);
}

#[test]
fn an_instance_stops_at_a_call_that_times_out_or_writes_a_dead_letter() {
    let (site, topology) = (Site::start(&[]), calling(Calls::new(4, ms(100)), unreliable));
    site.create("in", 1);
    site.write("in", "k=a k=hang k=fail k=boom k=b");
    assert_says(
        site.failure(site.instance(&topology, site.config("a"))),
        &["topic in, partition 0, offset 1", "timed out after 100ms"],
    );
    let mut config = site.config("a");
    config.on_bad_record = OnBadRecord::DeadLetter("dead".into());
    assert_eq!(site.run_until(&topology, config, 2), ["k=a", "k=b"]);
    assert_eq!(site.read("dead", 3), ["k=hang", "k=fail", "k=boom"]);
}

#[test]
fn pending_calls_are_made_again_after_a_restart() {
    for directory in ["a", "fresh"] {
        let (site, calls) = (Site::start(&[]), Calls::new(4, NEVER));
        site.create("in", 1);
        site.write("in", "k=a k=hang j=b");
        let streams = site.instance(&calling(calls, unreliable), site.config("a"));
        assert_eq!(site.output(&streams, 1), ["k=a"]);
        while_running(&streams, "the calls", || {
            (total(&streams, |task| task.pending_calls) == 2).then_some(())
        });
        site.stop(streams);
        site.write("in", "k=c");
        let output = site.run_until(&calling(calls, |_, value| ok(value)), site.config(directory), 4);
        assert_eq!(output, ["k=a", "k=hang", "j=b", "k=c"]);
    }
}

#[test]
fn a_slow_call_is_not_late_for_the_windows_after_a_repartitioning() {
    let (site, builder, gate) = (Site::start(&[]), Builder::new(), Arc::new(Semaphore::new(0)));
    let waiting = gate.clone();
    let called =
        builder.stream::<String, String>("in").map_async("calls", Calls::new(4, NEVER), move |_, value| {
            let gate = waiting.clone();
            async move {
                if value == "slow" {
                    drop(gate.acquire().await);
                }
                ok(("all".to_owned(), value)).await
            }
        });
    write_windows(&called.windowed(Windows::tumbling(ms(10)).grace(Duration::ZERO)).count("n"));
    site.create("in", 2);
    site.produce("in", [(0, "a".into(), "slow".into(), 1), (1, "b".into(), "quick".into(), 500)]);
    let mut config = site.config("a");
    config.max_partition_skew = Duration::ZERO;
    let streams = site.instance(&builder.build().unwrap(), config);
    await_processed(&streams, 3);
    site.output(&streams, 1);
    gate.close();
    assert_eq!(sorted(site.output(&streams, 2)), ["all@0..10=1", "all@500..510=1"]);
}
