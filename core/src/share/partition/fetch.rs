//! What goes into an acquisition, and what comes out.

use std::sync::Arc;

use crate::types::{Offset, Timestamp};

/// How `MaxRecords` is meant (KIP-1206).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcquireMode {
    /// Mode 0: it is rounded up to whole batches.
    BatchOptimized,
    /// Mode 1: it is exact.
    RecordLimit,
}

/// A member's fetch from one partition.
#[derive(Clone, Copy, Debug)]
pub struct Fetch<'a> {
    /// The member's id.
    pub member: &'a Arc<str>,
    /// How `records_max` is meant.
    pub mode: AcquireMode,
    /// What is left of the request's `MaxRecords`.
    pub records_max: i32,
    /// The request's `BatchSize`. In mode 0, a new acquired range begins at the first batch after so many records.
    pub batch_size: i32,
    /// The offset that the log was read from, as `next_read` gave it. Offsets from here on that are in no batch are taken
    /// for removed by compaction, and are finished.
    pub from: Offset,
    /// The log start offset, taken after the read.
    pub log_start: Offset,
}

/// What a [`Fetch`] must observe besides its limits.
#[derive(Clone, Copy, Debug, Default)]
pub struct FetchRules {
    /// The response has records of another partition, so it cannot take a last delivery.
    pub follows_records: bool,
    /// The member [confirms](super::CONFIRM) redeliveries. One that ends without that does not count.
    pub confirms: bool,
    /// Nothing is acquired: the fetch passes delayed and missing records, and ends before the first that could be delivered.
    pub only_looks: bool,
}

/// Stands for a due time that cannot be read. Its record gets a dead letter instead of a delivery.
pub const INVALID_DUE_TIME: Timestamp = Timestamp(i64::MAX);

/// A batch that the driver has read from the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogBatch {
    /// The base offset.
    pub first: Offset,
    /// The last offset, inclusive.
    pub last: Offset,
    /// What the batch holds.
    pub contents: Contents,
    /// The records that have a due time, in the order of their offsets. Empty unless the group has a delay header.
    pub due: Vec<(Offset, Timestamp)>,
    /// The records' keys.
    pub keys: Keys,
}

/// The keys of a batch's records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Keys {
    /// No record has one, or the batch ends before [`keys_needed_from`](super::SharePartition::keys_needed_from).
    None,
    /// The records that have a key, in the order of their offsets, each with its key's hash.
    Hashes(Arc<[(Offset, u64)]>),
    /// The records cannot be decoded. They are delivered one at a time, after all earlier records and before all later ones.
    Unreadable,
}

/// What a batch holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contents {
    /// Records, or a transaction marker. As in Kafka, a marker is acquired like a record, and the client reports a gap.
    Records,
    /// Records of an aborted transaction, for a group that reads only committed ones. They are archived.
    Aborted,
    /// No record, because compaction has removed them all. The offsets are archived.
    Empty,
}

/// Records that a member now holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acquired {
    /// The first offset.
    pub first: Offset,
    /// The last offset, inclusive.
    pub last: Offset,
    /// The number of this delivery, from 1.
    pub delivery_count: i16,
}
