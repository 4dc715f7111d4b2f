//! Small values for the broker settings that `table.rs` cannot vary: extreme values, and settings that must
//! change together.

/// Broker settings with small limits and short durations. The settings in one row are applied together.
pub(super) const LIMITS: &[&[(&str, &[&str])]] = &[
    &[("max.incremental.fetch.session.cache.slots", &["0", "1", "3"])],
    &[("replica.fetch.wait.max.ms", &["50", "200"]), ("replica.socket.timeout.ms", &["1500", "5000"])],
    &[("replica.high.watermark.checkpoint.interval.ms", &["50", "500"])],
    &[("log.index.interval.bytes", &["0", "100"])],
    &[("log.index.size.max.bytes", &["120", "1024"])],
    &[
        ("metadata.log.segment.ms", &["300", "2000"]),
        ("metadata.log.max.snapshot.interval.ms", &["500", "3000"]),
    ],
    &[("offsets.topic.num.partitions", &["1", "3"]), ("transaction.state.log.num.partitions", &["1", "3"])],
    &[("connections.max.idle.ms", &["3000", "8000"])],
    &[
        ("producer.id.expiration.ms", &["3000", "8000"]),
        ("producer.id.expiration.check.interval.ms", &["500"]),
    ],
    &[
        ("transactional.id.expiration.ms", &["2000", "6000"]),
        ("transaction.remove.expired.transaction.cleanup.interval.ms", &["500"]),
    ],
    &[("log.cleaner.delete.retention.ms", &["4000", "8000"])],
    &[("ottla.scrub.interval.ms", &["3000"])],
    &[("ottla.validate.compressed", &["false"])],
    &[
        ("group.initial.rebalance.delay.ms", &["0", "1500"]),
        ("group.consumer.assignment.interval.ms", &["0", "200"]),
    ],
];

/// Like [`LIMITS`], for settings that would starve a cluster with slow links, or under the load of a long
/// plan.
pub(super) const LIMITS_OF_FAST_LINKS: &[&[(&str, &[&str])]] = &[
    &[("replica.fetch.max.bytes", &["1", "1000"])],
    &[("replica.fetch.response.max.bytes", &["1", "3000"])],
    &[("fetch.max.bytes", &["1024", "5000"])],
    &[("controller.quorum.election.timeout.ms", &["300"]), ("controller.quorum.fetch.timeout.ms", &["700"])],
    &[("leader.replication.throttled.rate", &["30000"]), ("follower.replication.throttled.rate", &["30000"])],
];

/// Whether the values of this setting are listed here.
pub(super) fn has(name: &str) -> bool {
    LIMITS.iter().chain(LIMITS_OF_FAST_LINKS).copied().flatten().any(|(listed, _)| *listed == name)
}
