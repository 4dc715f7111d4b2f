//! The keys of a topic.

use super::{Check::*, Key, Kind::*, Subject::*, topic};

/// Ottla's own keys.
#[rustfmt::skip]
pub(in crate::config) const OTTLA: &[Key] = &[
    topic("ottla.validate.compressed", Boolean, "true", Any, &["ottla.validate.compressed"])
        .effect(Records, "Whether the broker decompresses every compressed batch to validate its records, as Kafka does. With \
            `false`, it trusts their headers. That saves CPU, but a faulty producer can then evade the bounds on timestamps, or stop consumers."),
];

/// The only subject name strategy that needs no schema parser.
pub(in crate::config) const TOPIC_NAME_STRATEGY: &str =
    "io.confluent.kafka.serializers.subject.TopicNameStrategy";

/// Confluent's keys. Apache Kafka has none of them, so a topic lists only those that it sets.
#[rustfmt::skip]
pub(in crate::config) const CONFLUENT: &[Key] = &[
    topic("confluent.key.schema.validation", Boolean, "false", Any, &[])
        .effect(Schemas, "Whether the broker rejects a key without a schema id that is registered under the subject `TOPIC-key`. \
            Null keys pass."),
    topic("confluent.key.subject.name.strategy", String, TOPIC_NAME_STRATEGY, Any, &[])
        .effect(Schemas, "How the subject of validated keys is named. Only the default is supported."),
    topic("confluent.value.schema.validation", Boolean, "false", Any, &[])
        .effect(Schemas, "Whether the broker rejects a value without a schema id that is registered under the subject \
            `TOPIC-value`. Tombstones pass."),
    topic("confluent.value.subject.name.strategy", String, TOPIC_NAME_STRATEGY, Any, &[])
        .effect(Schemas, "How the subject of validated values is named. Only the default is supported."),
];

/// Keys that Kafka accepts and does not document.
#[rustfmt::skip]
pub(in crate::config) const INTERNAL: &[Key] = &[
    topic("internal.segment.bytes", Int, "0", Any, &[]),
];

/// Kafka's keys.
#[rustfmt::skip]
pub(in crate::config) const KAFKA: &[Key] = &[
    topic("cleanup.policy", List, "delete", OneOf(&["compact", "delete"]), &["log.cleanup.policy"])
        .effect(Retention, "How old records are removed: `delete` removes segments by age or size, `compact` keeps the latest \
            record of each key, and `compact,delete` does both."),
    topic("compression.gzip.level", Int, "-1", Level, &["compression.gzip.level"])
        .effect(Records, "The level that the broker uses when it recompresses a batch with gzip. -1 selects the codec's \
            default."),
    topic("compression.lz4.level", Int, "9", Between(1, 17), &["compression.lz4.level"]),
    topic("compression.type", String, "producer", OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), &["compression.type"])
        .effect(Records, "The codec of stored batches. `producer` stores them as they arrive; any other value makes the broker \
            recompress those that use a different codec."),
    topic("compression.zstd.level", Int, "3", Between(-131072, 22), &["compression.zstd.level"])
        .effect(Records, "The level that the broker uses when it recompresses a batch with zstd. Higher levels save space and \
            cost more CPU."),
    topic("delete.retention.ms", Long, "86400000", AtLeast(0), &["log.cleaner.delete.retention.ms"])
        .effect(Compaction, "The minimum time that a tombstone stays after compaction first reaches it. A consumer \
            that falls further behind can miss the deletion."),
    topic("errors.deadletterqueue.group.enable", Boolean, "false", Any, &[])
        .effect(Queues, "Whether share groups may write their dead letters to this topic."),
    topic("file.delete.delay.ms", Long, "60000", AtLeast(0), &["log.segment.delete.delay.ms"])
        .effect(Segments, "How long the files of a deleted segment stay on disk before they are removed."),
    topic("flush.messages", Long, "9223372036854775807", AtLeast(1), &["log.flush.interval.messages"])
        .effect(Durability, "The number of records after which a partition is synced to disk. With 1, records are synced before \
            they are acknowledged; with more, a power loss can lose acknowledged records."),
    topic("flush.ms", Long, "9223372036854775807", AtLeast(0), &["log.flush.interval.ms", "log.flush.scheduler.interval.ms"])
        .effect(Durability, "The longest time that a record stays in the page cache before a sync starts. It matters only if \
            `flush.messages` is above 1."),
    topic("follower.replication.throttled.replicas", List, "", Any, &[])
        .effect(Replication, "The replicas that, while catching up, are limited by `follower.replication.throttled.rate`. List \
            them as `partition:broker`, or give `*` for all."),
    topic("index.interval.bytes", Int, "4096", AtLeast(0), &["log.index.interval.bytes"])
        .effect(Segments, "The amount of record data between two index entries. A smaller value makes indexes larger and the \
            scan for an offset shorter."),
    topic("leader.replication.throttled.replicas", List, "", Any, &[])
        .effect(Replication, "The replicas that, as leaders, are limited by `leader.replication.throttled.rate`. List them as \
            `partition:broker`, or give `*` for all."),
    topic("local.retention.bytes", Long, "-2", AtLeast(-2), &["log.local.retention.bytes"])
        .effect(Tiering, "In a tiered topic, the oldest uploaded segments of each replica are deleted from its disk as long \
            as this much data remains there. -2 means `retention.bytes`, and -1 no size limit."),
    topic("local.retention.ms", Long, "-2", AtLeast(-2), &["log.local.retention.ms"])
        .effect(Tiering, "In a tiered topic, an uploaded segment is deleted from the disk once its newest record is older \
            than this. -2 means `retention.ms`, and -1 no time limit."),
    topic("max.compaction.lag.ms", Long, "9223372036854775807", AtLeast(1), &["log.cleaner.max.compaction.lag.ms"])
        .effect(Compaction, "A partition with uncompacted records older than this is compacted whatever its dirty ratio. An \
            idle partition rolls its segment for that."),
    topic("max.decompressed.message.bytes", Int, "2147483639", Between(1, 2147483639), &["max.decompressed.message.bytes"]),
    topic("max.message.bytes", Int, "1048588", AtLeast(0), &["message.max.bytes"])
        .effect(Records, "The maximum size of a record batch, after compression. A larger one is rejected with \
            `MESSAGE_TOO_LARGE`."),
    topic("message.timestamp.after.max.ms", Long, "3600000", AtLeast(0), &["log.message.timestamp.after.max.ms"])
        .effect(Records, "With `CreateTime`, a timestamp further ahead of the broker's clock than this is rejected with \
            `INVALID_TIMESTAMP`."),
    topic("message.timestamp.before.max.ms", Long, "9223372036854775807", AtLeast(0), &["log.message.timestamp.before.max.ms"])
        .effect(Records, "With `CreateTime`, a timestamp further behind the broker's clock than this is rejected with \
            `INVALID_TIMESTAMP`."),
    topic("message.timestamp.type", String, "CreateTime", OneOf(&["CreateTime", "LogAppendTime"]), &["log.message.timestamp.type"])
        .effect(Records, "Whether records keep the producer's timestamp (`CreateTime`) or get the time at which the leader \
            appends them (`LogAppendTime`)."),
    topic("min.cleanable.dirty.ratio", Double, "0.5", Between(0, 1), &["log.cleaner.min.cleanable.ratio"])
        .effect(Compaction, "A partition is compacted when more than this share of its compactable bytes has never been \
            compacted. A lower value saves disk space and costs more I/O."),
    topic("min.compaction.lag.ms", Long, "0", AtLeast(0), &["log.cleaner.min.compaction.lag.ms"])
        .effect(Compaction, "Records younger than this are not compacted, so a consumer that lags by less sees every update."),
    topic("min.insync.replicas", Int, "1", AtLeast(1), &["min.insync.replicas"])
        .effect(Durability, "The number of replicas that must be in sync to commit a record, or all replicas of a partition that \
            has fewer. Below it, `acks=all` writes are rejected and consumers see no new records. Unless set, it is 2 for \
            a partition with three or more replicas."),
    topic("preallocate", Boolean, "false", Any, &["log.preallocate"]),
    topic("remote.copy.lag.bytes", Long, "-1", AtLeast(-1), &["log.remote.copy.lag.bytes"]),
    topic("remote.copy.lag.ms", Long, "0", AtLeast(-1), &["log.remote.copy.lag.ms"]),
    topic("remote.log.copy.disable", Boolean, "false", Any, &[])
        .effect(Tiering, "Stops the uploads of a tiered topic. Its remote records stay readable until retention deletes \
            them. Local retention must then equal the total."),
    topic("remote.log.delete.on.disable", Boolean, "false", Any, &[])
        .effect(Tiering, "Allows `remote.storage.enable` to be switched off, which deletes the records that are only in the \
            object store."),
    topic("remote.storage.enable", Boolean, "false", Any, &[])
        .effect(Tiering, "Whether the topic's closed segments are uploaded to the object store. Compacted and internal \
            topics cannot be tiered."),
    topic("retention.bytes", Long, "-1", Any, &["log.retention.bytes"])
        .effect(Retention, "Under the `delete` policy, the oldest segments of each partition are deleted as long as this much \
            data remains. -1 means no size limit."),
    topic("retention.ms", Long, "604800000", AtLeast(-1), &["log.retention.ms", "log.retention.minutes", "log.retention.hours"])
        .effect(Retention, "Under the `delete` policy, a segment is deleted once its newest record is older than this, by both its \
            timestamp and its arrival. -1 means no time limit."),
    topic("segment.bytes", Int, "1073741824", AtLeast(1048576), &["log.segment.bytes"])
        .effect(Segments, "The size at which a partition rolls a new segment. Retention and compaction work on whole segments, \
            so smaller ones free disk space sooner."),
    topic("segment.index.bytes", Int, "10485760", AtLeast(4), &["log.index.size.max.bytes"])
        .effect(Segments, "The maximum size of a segment's offset index or time index; a full index rolls the segment. Values \
            below 1024 count as 1024."),
    topic("segment.jitter.ms", Long, "0", AtLeast(0), &["log.roll.jitter.ms", "log.roll.jitter.hours"])
        .effect(Segments, "Each segment rolls earlier than `segment.ms` by a varying time of up to this much, so that \
            partitions do not all roll at once."),
    topic("segment.ms", Long, "604800000", AtLeast(1), &["log.roll.ms", "log.roll.hours"])
        .effect(Segments, "A write rolls a new segment if its timestamp is more than this much later than that of the active \
            segment's first batch. A compacted partition also rolls without a write."),
    topic("unclean.leader.election.enable", Boolean, "false", Any, &["unclean.leader.election.enable"])
        .effect(Durability, "Whether an out-of-sync replica may become leader when no replica with all committed records is \
            available. The partition then comes back sooner, but can lose acknowledged records."),
];
