//! The index of an uploaded segment: its blocks, its aborted transactions and the producers at its end.

use std::ops::Range;

use bytes::Bytes;

use super::{
    entry::{Entry, EpochStart},
    envelope::{self, Damage, Kind},
};
use crate::{
    log::aborted::Aborted,
    record::crc32c,
    types::{Offset, ProducerId},
};

/// Whole batches of a `.log` that are read and verified together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Block {
    /// The first batch's base offset.
    pub start: Offset,
    /// The position in the `.log`.
    pub position: u64,
    /// The size.
    pub bytes: u64,
    /// The largest timestamp of the batches.
    pub max_timestamp: i64,
    /// The CRC-32C of all its bytes. Unlike the batches' own, it covers their offsets and epochs.
    pub crc: u32,
}

impl Block {
    /// The block's bytes in the `.log`.
    pub fn range(&self) -> Range<u64> {
        self.position..self.position + self.bytes
    }

    /// Whether these are the block's bytes.
    pub fn matches(&self, bytes: &[u8]) -> bool {
        bytes.len() as u64 == self.bytes && crc32c(bytes) == self.crc
    }
}

/// The content of an `.index`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentIndex {
    /// The blocks, without holes from position 0. There is at least one.
    pub blocks: Vec<Block>,
    /// The offset after the last batch.
    pub end: Offset,
    /// The aborted transactions whose markers the segment holds, by marker offset.
    pub aborted: Vec<Aborted>,
    /// The producer snapshot at `end`.
    pub producers: Vec<u8>,
    pub(super) epochs: Vec<EpochStart>,
}

impl SegmentIndex {
    /// The first batch's base offset.
    pub fn start(&self) -> Offset {
        self.blocks.first().map_or(self.end, |block| block.start)
    }

    /// The size of the batches.
    pub fn bytes(&self) -> u64 {
        self.blocks.last().map_or(0, |block| block.range().end)
    }

    /// The number of the block that holds `offset`.
    pub fn block_at(&self, offset: Offset) -> Option<usize> {
        let after = self.blocks.partition_point(|block| block.start <= offset);
        after.checked_sub(1).filter(|_| offset < self.end)
    }

    /// The offset after the last batch of the block with this number.
    pub fn block_end(&self, number: usize) -> Offset {
        self.blocks.get(number + 1).map_or(self.end, |next| next.start)
    }

    /// The number of the first block that ends after `from` and has a timestamp of at least `timestamp`.
    pub fn block_by_time(&self, timestamp: i64, from: Offset) -> Option<usize> {
        (self.block_at(from.max(self.start()))?..self.blocks.len())
            .find(|number| timestamp <= self.blocks[*number].max_timestamp)
    }

    /// The aborted transactions that overlap these offsets.
    pub fn aborted_in(&self, offsets: Range<Offset>) -> impl Iterator<Item = Aborted> {
        self.aborted.iter().copied().filter(move |t| offsets.start <= t.last && t.first < offsets.end)
    }

    /// Roughly the memory that the index takes, in bytes.
    pub fn memory_bytes(&self) -> usize {
        size_of::<SegmentIndex>()
            + size_of_val(&self.blocks[..])
            + size_of_val(&self.aborted[..])
            + size_of_val(&self.epochs[..])
            + self.producers.capacity()
    }

    /// Encodes the index.
    pub fn encode(&self) -> Bytes {
        let block = |block: &Block| StoredBlock {
            start: block.start.0,
            bytes: block.bytes,
            max_timestamp: block.max_timestamp,
            crc: block.crc,
        };
        let aborted = |t: &Aborted| StoredAborted {
            producer: t.producer.0,
            first: t.first.0,
            last: t.last.0,
            last_stable: t.last_stable.0,
        };
        let stored = StoredIndex {
            blocks: self.blocks.iter().map(block).collect(),
            end: self.end.0,
            aborted: self.aborted.iter().map(aborted).collect(),
            producers: self.producers.clone(),
            epochs: self.epochs.clone(),
        };
        envelope::seal(Kind::Index, &stored)
    }

    /// Decodes the index of `entry`.
    ///
    /// # Errors
    /// The object is damaged, or is another one.
    pub fn decode(entry: &Entry, object: &[u8]) -> Result<SegmentIndex, Damage> {
        let stored: StoredIndex = envelope::open(Kind::Index, object)?;
        if envelope::checksum(object) != entry.index_crc {
            return Err(Damage::Misplaced);
        }
        let mut end = 0u64;
        let block = |stored: &StoredBlock| {
            let StoredBlock { start, bytes, max_timestamp, crc } = *stored;
            let position = end;
            end = end.saturating_add(bytes);
            Block { start: Offset(start), position, bytes, max_timestamp, crc }
        };
        let blocks: Vec<Block> = stored.blocks.iter().map(block).collect();
        if blocks.is_empty() || end != entry.bytes || stored.end != entry.end.0 {
            return Err(Damage::Malformed);
        }
        let aborted = |t: &StoredAborted| Aborted {
            producer: ProducerId(t.producer),
            first: Offset(t.first),
            last: Offset(t.last),
            last_stable: Offset(t.last_stable),
        };
        let aborted = stored.aborted.iter().map(aborted).collect();
        Ok(SegmentIndex {
            blocks,
            end: entry.end,
            aborted,
            producers: stored.producers,
            epochs: stored.epochs,
        })
    }
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct StoredBlock {
    #[prost(int64, tag = "1")]
    start: i64,
    #[prost(uint64, tag = "2")]
    bytes: u64,
    #[prost(sint64, tag = "3")]
    max_timestamp: i64,
    #[prost(fixed32, tag = "4")]
    crc: u32,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct StoredAborted {
    #[prost(int64, tag = "1")]
    producer: i64,
    #[prost(int64, tag = "2")]
    first: i64,
    #[prost(int64, tag = "3")]
    last: i64,
    #[prost(int64, tag = "4")]
    last_stable: i64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct StoredIndex {
    #[prost(message, repeated, tag = "1")]
    blocks: Vec<StoredBlock>,
    #[prost(int64, tag = "2")]
    end: i64,
    #[prost(message, repeated, tag = "3")]
    aborted: Vec<StoredAborted>,
    #[prost(bytes = "vec", tag = "4")]
    producers: Vec<u8>,
    #[prost(message, repeated, tag = "5")]
    epochs: Vec<EpochStart>,
}
