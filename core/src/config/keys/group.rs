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
    topic("errors.deadletterqueue.copy.record.enable", Boolean, "false", Any, &[])
        .effect(Queues, "Whether a dead letter has the key and value of its record. Otherwise it has only headers that say \
            where the record is."),
    topic("errors.deadletterqueue.topic.name", String, "", Any, &[])
        .effect(Queues, "The topic that gets a dead letter for each record that was rejected or has reached the delivery \
            limit. The name must begin with the broker's `errors.deadletterqueue.topic.name.prefix`. Without the setting, a \
            record that was not rejected gets a letter without a copy in the topic with that prefix and the group's name. If it is set \
            to be empty, there are no dead letters."),
    topic("share.assignment.interval.ms", Int, "1000", AtLeast(0), &["group.share.assignment.interval.ms"])
        .effect(Queues, "In a share group, the minimum time between two computations of the assignment."),
    topic("share.auto.offset.reset", String, "latest", Any, &[])
        .effect(Queues, "Where a share group starts in a partition that it has not read yet: `latest`, `earliest`, or an age \
            such as `by_duration:PT12H`."),
    topic("share.delivery.count.limit", Int, "5", AtLeast(1), &["group.share.delivery.count.limit"])
        .effect(Queues, "The maximum number of deliveries of a record. After the last one, the record is archived, with a dead \
            letter unless those are turned off. The brokers allow 2 to 10, unless `group.share.min.delivery.count.limit` \
            and `group.share.max.delivery.count.limit` say otherwise."),
    topic("share.heartbeat.interval.ms", Int, "5000", AtLeast(1), &["group.share.heartbeat.interval.ms"])
        .effect(Queues, "How often the members of a share group send a heartbeat."),
    topic("share.isolation.level", String, "read_uncommitted", OneOf(&["read_committed", "read_uncommitted"]), &[])
        .effect(Queues, "With `read_committed`, a share group waits for open transactions and skips the records of aborted \
            ones."),
    topic("share.partition.max.record.locks", Int, "2000", AtLeast(100), &["group.share.partition.max.record.locks"])
        .effect(Queues, "The maximum number of records that a share group has in flight in one partition. Further records wait \
            until earlier ones are finished."),
    topic("share.record.lock.duration.ms", Int, "30000", AtLeast(1000), &["group.share.record.lock.duration.ms"])
        .effect(Queues, "How long a member has to acknowledge a record or renew its lock. After that, the record is delivered \
            again."),
    topic("share.renew.acknowledge.enable", Boolean, "true", Any, &[])
        .effect(Queues, "Whether a member may renew its lock on a record that it is still processing."),
    topic("share.session.timeout.ms", Int, "45000", AtLeast(1), &["group.share.session.timeout.ms"])
        .effect(Queues, "A member of a share group that sends no heartbeat for this long is removed."),
    topic("streams.assignment.interval.ms", Int, "1000", AtLeast(0), &["group.streams.assignment.interval.ms"])
        .effect(Groups, "In a streams group, the minimum time between two computations of the assignment."),
    topic("streams.assignor.name", String, "sticky", OneOf(&["sticky"]), &["group.streams.assignors"])
        .effect(Groups, "The assignor of a streams group's tasks. `sticky` is the only one."),
    topic("streams.heartbeat.interval.ms", Int, "5000", AtLeast(1), &["group.streams.heartbeat.interval.ms"])
        .effect(Groups, "How often the members of a streams group send a heartbeat."),
    topic("streams.initial.rebalance.delay.ms", Int, "3000", AtLeast(0), &["group.streams.initial.rebalance.delay.ms"])
        .effect(Groups, "How long an empty streams group waits for more members before its first assignment."),
    topic("streams.num.standby.replicas", Int, "0", AtLeast(0), &["group.streams.num.standby.replicas"])
        .effect(Groups, "In a streams group, how many other instances keep a copy of each task's state."),
    topic("streams.rack.aware.assignment.tags", List, "", Any, &["group.streams.rack.aware.assignment.tags"]),
    topic("streams.session.timeout.ms", Int, "45000", AtLeast(1), &["group.streams.session.timeout.ms"])
        .effect(Groups, "A member of a streams group that sends no heartbeat for this long is removed, and its tasks go to the others."),
];

/// Keys that Kafka has added since 4.4.
#[rustfmt::skip]
pub(in crate::config) const NEWER: &[Key] = &[
    topic("share.release.backoff.max.ms", Int, "60000", AtLeast(0), &["group.share.max.release.backoff.ms"])
        .effect(Queues, "The longest wait of an exponential backoff."),
    topic("share.release.backoff.mode", String, "off", OneOf(&["off", "fixed", "exponential"]), &[])
        .effect(Queues, "Whether a released record waits before its next delivery: not at all, for a fixed time, or for a time \
            that doubles with each delivery."),
    topic("share.release.backoff.ms", Int, "2000", AtLeast(0), &[])
        .effect(Queues, "The wait of a fixed backoff, and the first wait of an exponential one."),
];

/// Ottla's own keys.
#[rustfmt::skip]
pub(in crate::config) const OTTLA: &[Key] = &[
    topic("ottla.share.assign.all.partitions", Boolean, "false", Any, &[])
        .effect(Queues, "Whether each member of a share group gets all partitions of its topics, so that any idle worker can \
            take any record. Beyond 50,000 pairs of a member and a partition, they are spread as usual."),
    topic("ottla.share.delay.header", String, "", Any, &[])
        .effect(Queues, "The name of the header that says when a record is due, in milliseconds since 1970 or as an RFC 3339 \
            time. A share group does not deliver the record before then. If it is empty, no record is delayed."),
    topic("ottla.share.member.max.records", Int, "0", AtLeast(0), &[])
        .effect(Queues, "How many records a member of a share group may hold on each broker. The client's own limit is then \
            exact too, instead of being rounded up to whole batches. With 0, there is no limit."),
    topic("ottla.share.ordered", Boolean, "false", Any, &[])
        .effect(Queues, "Whether a share group delivers a record only once all earlier records of its partition with the same \
            key are finished. It needs format version 7."),
    topic("ottla.share.ordered.block.on.failure", Boolean, "false", Any, &[])
        .effect(Queues, "Whether a record that is rejected or reaches the delivery limit in an ordered group blocks its key until \
            an operator retries or skips it. Otherwise it gets a dead letter, and its key continues."),
    topic("ottla.share.retained.topics", List, "", Any, &[])
        .effect(Queues, "The topics whose retention and compaction wait until this share group has finished a record."),
];
