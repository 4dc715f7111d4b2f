//! Topologies with the output that Kafka Streams 4.3.1 gives, or that this library gives on purpose instead.

#[path = "../../examples/interpret/steps.rs"]
mod steps;

use serde_json::Value;

fn replay(cases: &str) {
    assert!(!cases.is_empty());
    for case in cases.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()) {
        assert_eq!(Value::from(steps::run(&case).unwrap()), case["outputs"], "{}", case["about"]);
    }
}

/// Those in which `.ci/streams` has found a difference, and one or more for each operator.
#[test]
fn the_output_is_that_of_kafka_streams() {
    replay(include_str!("../cases/equal.jsonl"));
}

/// Each of these also has the output of Kafka Streams, as `theirs`.
#[test]
fn faults_of_kafka_streams_are_not_copied() {
    replay(include_str!("../cases/different.jsonl"));
}
