//! Reads and writes whole record batches, for programs that copy partitions between clusters.
//!
//! A [`BatchReader`] returns the bytes that brokers send, without decoding any record. It retries nothing: after a failure the
//! partition is unassigned, so that its caller can check what the new leader has before it goes on. A [`BatchWriter`] sends
//! batches in transactions, and retries nothing either.

pub mod keys;
mod reader;
mod scan;
mod session;
mod writer;

use std::{collections::VecDeque, time::Duration};

use bytes::Bytes;
use ottla_base::{
    record::{BatchView, batch::batches},
    types::Uuid,
};
use ottla_net::messages::generated::fetch::response::AbortedTransaction;

pub use self::{
    reader::BatchReader,
    scan::{Chunk, Scan, Scanner},
    writer::{Appended, BatchWriter, WriteError},
};
pub use crate::topic_partition::Place;
use crate::{
    ClientError,
    consumer::{
        ConsumerRecord,
        record::{Aborted, read_batch},
    },
    position::ReadHistory,
};

/// Configuration of a [`BatchReader`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct ReaderConfig {
    /// Reads only up to the last stable offset, and learns which transactions were aborted.
    pub read_committed: bool,
    /// Has each broker keep a fetch session, which makes idle partitions cheap. Turn it off for a reader that is soon dropped.
    /// Default: true.
    pub uses_sessions: bool,
    /// How long a broker waits for records. Default: 500 ms.
    pub max_wait: Duration,
    /// The size of a response, which one large batch may exceed. Default: 8 MiB.
    pub max_bytes: i32,
    /// The same for each partition. Default: 1 MiB.
    pub partition_max_bytes: i32,
}

impl Default for ReaderConfig {
    fn default() -> ReaderConfig {
        ReaderConfig {
            read_committed: false,
            uses_sessions: true,
            max_wait: Duration::from_millis(500),
            max_bytes: 8 << 20,
            partition_max_bytes: 1 << 20,
        }
    }
}

/// What a [`BatchReader`] has learnt about a partition.
#[derive(Debug)]
pub enum Event {
    /// The leader has responded. That happens once after each assignment, and then whenever the partition changes.
    Fetched(Fetched),
    /// The position is outside the log. The partition stays assigned, so the caller must seek or unassign.
    OutOfRange {
        /// The id of the topic, or zero if the cluster has no topic ids.
        topic_id: Uuid,
        /// The epoch of the leader that responded, or -1 if the cluster reports none.
        leader_epoch: i32,
        /// The log start offset.
        start: i64,
        /// The high watermark.
        end: i64,
    },
    /// The partition cannot be read now, and is no longer assigned.
    Failed(ClientError),
}

/// A partition's part of a fetch response.
#[derive(Debug)]
#[non_exhaustive]
pub struct Fetched {
    /// The id of the topic, or zero if the cluster has no topic ids.
    pub topic_id: Uuid,
    /// The epoch of the leader that responded, or -1 if the cluster reports none.
    pub leader_epoch: i32,
    /// The position that was fetched. The first batch may begin before it.
    pub offset: i64,
    /// Whole batches in format version 2, possibly none. Their checksums have not been checked.
    pub records: Bytes,
    /// The log start offset.
    pub start: i64,
    /// The high watermark.
    pub high_watermark: i64,
    /// The last stable offset.
    pub last_stable: i64,
    /// The time by which the records had first arrived, in milliseconds since 1970. Only Ottla reports it, and only if some
    /// records were older than that by their timestamps.
    pub arrived_ms: Option<i64>,
    /// The offsets to which that time applies, and when the first of them had arrived.
    pub late_range: ottla_net::messages::generated::fetch::response::LateRange,
    aborted: Vec<AbortedTransaction>,
}

impl Fetched {
    /// The offset after the last batch, where the next fetch continues.
    pub fn next_offset(&self) -> i64 {
        batches(&self.records)
            .last()
            .map_or(self.offset, |(_, batch)| self.offset.max(batch.last_offset().0 + 1))
    }

    /// Adds the response to a history for which it [needs no check](ReadHistory::needs_check).
    pub fn extend(&self, history: &mut ReadHistory) {
        history.note_response(self.topic_id, self.leader_epoch, self.high_watermark);
        for (_, batch) in batches(&self.records) {
            history.advance(batch.leader_epoch().0, batch.last_offset().0 + 1);
        }
    }

    /// Whether compaction has removed any record from the offset `from` up to the end of these batches.
    pub fn has_gap(&self, from: i64) -> bool {
        let mut next = from;
        batches(&self.records).filter(|(_, batch)| from <= batch.last_offset().0).any(|(_, batch)| {
            std::mem::replace(&mut next, batch.last_offset().0 + 1) < batch.base_offset().0
                || batch.is_sparse()
        })
    }

    /// The batches that a consumer would read, each with its bytes: no markers, no empty batches and, with
    /// [`ReaderConfig::read_committed`], none of an aborted transaction.
    pub fn visible(&self) -> impl Iterator<Item = (BatchView<'_>, &[u8])> {
        visible(&self.records, self.aborted.clone())
    }

    /// Appends the records that a consumer would read from the batches that begin before the offset `end`.
    ///
    /// # Errors
    /// A batch is corrupt or cannot be decompressed. The records before it have been appended.
    #[doc(hidden)]
    pub fn decode(
        &self,
        place: &Place,
        end: i64,
        records: &mut VecDeque<ConsumerRecord>,
    ) -> Result<(), ClientError> {
        let mut aborted = Aborted::new(self.aborted.clone());

        for (start, view) in batches(&self.records).take_while(|(_, view)| view.base_offset().0 < end) {
            if !aborted.has(&view) {
                let bytes = self.records.slice(start..start + view.size().ok_or(ClientError::Decode)?);
                read_batch(&place.0, place.1, &view, &bytes, true, self.offset, records)?;
            }
        }
        Ok(())
    }
}

/// Works like [`Fetched::visible`], for the records and aborted transactions of any fetch response.
pub fn visible(
    records: &[u8],
    aborted: Vec<AbortedTransaction>,
) -> impl Iterator<Item = (BatchView<'_>, &[u8])> {
    let mut aborted = Aborted::new(aborted);
    batches(records)
        .filter(move |(_, batch)| !aborted.has(batch) && !batch.is_control() && 0 < batch.record_count())
        .filter_map(|(at, batch)| Some((batch, &records[at..at + batch.size()?])))
}
