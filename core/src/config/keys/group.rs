//! The keys of a group.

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
    topic("streams.assignment.interval.ms", Int, "1000", AtLeast(0), &["group.streams.assignment.interval.ms"])
        .effect(Groups, "In a streams group, the minimum time between two computations of the assignment."),
    topic("streams.heartbeat.interval.ms", Int, "5000", AtLeast(1), &["group.streams.heartbeat.interval.ms"])
        .effect(Groups, "How often the members of a streams group send a heartbeat."),
    topic("streams.initial.rebalance.delay.ms", Int, "3000", AtLeast(0), &["group.streams.initial.rebalance.delay.ms"])
        .effect(Groups, "How long an empty streams group waits for more members before its first assignment."),
    topic("streams.num.standby.replicas", Int, "0", AtLeast(0), &["group.streams.num.standby.replicas"])
        .effect(Groups, "In a streams group, how many other instances keep a copy of each task's state."),
    topic("streams.session.timeout.ms", Int, "45000", AtLeast(1), &["group.streams.session.timeout.ms"])
        .effect(Groups, "A member of a streams group that sends no heartbeat for this long is removed, and its tasks go to the others."),
];
