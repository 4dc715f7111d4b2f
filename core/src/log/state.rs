//! Light checkpoints, which sync a log's segment and write none of its derived files.
//!
//! A full checkpoint writes and syncs two indexes, a producer snapshot and a directory for each log. A light one returns
//! what those files would have gained as a [`LogState`], and the caller stores the states of all logs in one file. The
//! recovery point stays where it is. A state extends exactly that recovery point: with it, recovery begins at the state's
//! end, and reports corruption below it. Without it, recovery derives the same from the segment.
//!
//! A stored state must be gone before its log is truncated (LOG-12).

use std::{collections::BTreeMap, io};

use bytes::Bytes;
use prost::Message as _;

use super::{
    Log, SyncSet,
    index::{Entry, IndexTail},
    late_arrivals::Arrival,
};
use crate::{
    collect::CollectTree,
    env::Disk,
    framed::{frame, unframe},
    planted,
    types::{Offset, PartitionIndex, Uuid},
};

/// The file with the states of a directory's logs.
pub const LOG_STATES_FILE: &str = "log-state-checkpoint";

/// The size of the largest state. Every checkpoint writes all states again, so above this a full checkpoint is cheaper.
const STATE_MAX_BYTES: usize = 16 * 1024;

/// What recovery needs to begin at the end of a light checkpoint.
#[derive(Clone, PartialEq, prost::Message)]
pub struct LogState {
    #[prost(int64, tag = "1")]
    recovery_point: i64,
    #[prost(int64, tag = "2")]
    end: i64,
    /// An encoded [`Derived`].
    #[prost(bytes = "bytes", tag = "3")]
    derived: Bytes,
}

impl LogState {
    /// The recovery point that it extends.
    pub fn recovery_point(&self) -> Offset {
        Offset(self.recovery_point)
    }

    /// The offset below which the log's segments are durable.
    pub fn end(&self) -> Offset {
        Offset(self.end)
    }

    pub(super) fn derived(&self) -> Option<Derived> {
        Derived::decode(self.derived.clone()).ok()
    }
}

/// What the derived files lack, up to the end of a state.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Derived {
    /// The base offset of the segment that was active.
    #[prost(int64, tag = "1")]
    pub(super) base: i64,
    #[prost(uint64, tag = "2")]
    pub(super) size: u64,
    #[prost(message, required, tag = "3")]
    pub(super) offsets: IndexTail,
    #[prost(message, required, tag = "4")]
    pub(super) times: IndexTail,
    /// The text of the epoch file.
    #[prost(string, tag = "5")]
    pub(super) epochs: String,
    #[prost(message, repeated, tag = "6")]
    pub(super) late_arrivals: Vec<Arrival>,
    /// The contents of a snapshot file.
    #[prost(bytes = "bytes", tag = "7")]
    pub(super) producers: Bytes,
}

impl<D: Disk> Log<D> {
    /// The offset up to which the last checkpoint of this process, light or full, covers the log.
    pub fn checkpointed_end(&self) -> Offset {
        self.durability.checkpointed_end()
    }

    /// Returns the files to sync for a light checkpoint, with the state that may then be stored. Returns `None` if the log needs
    /// a full checkpoint: it has had none, a segment has been sealed since, or its state is large.
    ///
    /// # Errors
    /// A disk operation fails.
    pub fn light_checkpoint_set(&mut self) -> io::Result<Option<SyncSet<D>>> {
        let Some(state) = self.state() else { return Ok(None) };
        // Recovery takes the aborted transactions below the producer snapshot from their file.
        self.persist_aborted()?;
        let set = self.sync_set()?;
        planted!("checkpoint/syncs-no-segment": set = SyncSet { files: Vec::new(), ..set });
        Ok(Some(SyncSet { state: Some(state), ..set }))
    }

    fn state(&self) -> Option<LogState> {
        let (point, active) = (self.recovery_point(), self.segments.last()?);
        if point < active.base || point <= self.local_start() || point == self.log_end {
            return None;
        }
        let covered = point - active.base;
        let offsets = active.offsets.partition_point(|entry| entry.key() < covered);
        // The entry for the largest timestamp below the recovery point may have been added after its checkpoint.
        let times =
            active.times.partition_point(|entry| i64::from(entry.relative) < covered).saturating_sub(1);
        // An entry takes at least two bytes, and a producer more than forty.
        if STATE_MAX_BYTES < 2 * (active.offsets.count() - offsets) + 40 * self.producers.len() {
            return None;
        }
        let derived = Derived {
            base: active.base.0,
            size: active.size,
            offsets: active.offsets.tail(offsets),
            times: active.times.tail(times),
            epochs: self.epochs.print(),
            late_arrivals: self.late_arrivals.all().to_vec(),
            producers: self.producers.snapshot(&self.aborted.summary(&self.segments)).into(),
        };
        planted!("checkpoint/omits-time-entries": derived = Derived { times: IndexTail::default(), ..derived });
        let derived = Some(derived.encode_to_vec()).filter(|bytes| bytes.len() <= STATE_MAX_BYTES)?;
        Some(LogState { recovery_point: point.0, end: self.log_end.0, derived: derived.into() })
    }
}

/// The contents of [`LOG_STATES_FILE`]: a topic id and a state, by topic name and partition.
pub type LogStates = BTreeMap<(String, PartitionIndex), (Uuid, LogState)>;

#[derive(Clone, PartialEq, prost::Message)]
struct Stored {
    #[prost(message, repeated, tag = "1")]
    logs: Vec<StoredLog>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct StoredLog {
    #[prost(string, tag = "1")]
    topic: String,
    #[prost(int32, tag = "2")]
    partition: i32,
    #[prost(bytes = "vec", tag = "3")]
    topic_id: Vec<u8>,
    #[prost(message, required, tag = "4")]
    state: LogState,
}

/// Encodes [`LOG_STATES_FILE`].
pub fn to_file(states: LogStates) -> Vec<u8> {
    let log = |((topic, index), (id, state)): ((String, PartitionIndex), (Uuid, LogState))| StoredLog {
        topic,
        partition: index.0,
        topic_id: id.0.to_vec(),
        state,
    };
    frame(&Stored { logs: states.into_iter().map(log).collect() }.encode_to_vec())
}

/// Decodes [`LOG_STATES_FILE`]. Returns `None` if it is corrupt.
pub fn from_file(bytes: &[u8]) -> Option<LogStates> {
    let entry = |log: StoredLog| {
        Some(((log.topic, PartitionIndex(log.partition)), (Uuid(log.topic_id.try_into().ok()?), log.state)))
    };
    let entries: Option<Vec<_>> = Stored::decode(unframe(bytes)?).ok()?.logs.into_iter().map(entry).collect();
    Some(entries?.into_iter().collect_tree())
}
