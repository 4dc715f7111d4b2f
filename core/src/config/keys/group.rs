//! The keys of a consumer group.

use super::{Check::*, Key, Kind::*, Subject::*, topic};

/// Kafka's keys.
#[rustfmt::skip]
pub(in crate::config) const KAFKA: &[Key] = &[
    topic("consumer.assignment.interval.ms", Int, "1000", AtLeast(0), &["group.consumer.assignment.interval.ms"])
        .effect(Groups, "In the consumer protocol, the minimum time between two computations of a group's assignment. Changes \
            within that time are handled together."),
    topic("consumer.heartbeat.interval.ms", Int, "5000", AtLeast(1), &["group.consumer.heartbeat.interval.ms"])
        .effect(Groups, "In the consumer protocol, how often members send a heartbeat. They learn of a new assignment from \
            its response."),
    topic("consumer.session.timeout.ms", Int, "45000", AtLeast(1), &["group.consumer.session.timeout.ms"])
        .effect(Groups, "In the consumer protocol, a member that sends no heartbeat for this long is removed, and its \
            partitions go to the other members."),
];
