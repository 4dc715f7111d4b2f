//! A chunk: consecutive blocks of one segment that were downloaded together and verified.

use bytes::Bytes;
use ottla_core::{
    planted,
    record::batch::batches,
    remote::Block,
    types::{Offset, Timestamp},
};

/// Where a batch ends.
#[derive(Clone, Copy)]
struct BatchEnd {
    offset: Offset,
    position: usize,
}

/// Verified batches. Readers get slices of the downloaded buffer.
pub(super) struct Chunk {
    bytes: Bytes,
    /// It has at least one.
    batches: Vec<BatchEnd>,
    /// The `arrived_at` of its manifest entry.
    pub(super) arrived_at: Option<Timestamp>,
}

/// Whole batches of a chunk.
pub(super) struct Excerpt {
    pub(super) bytes: Bytes,
    /// The offset after the last of them.
    pub(super) end: Offset,
}

impl Chunk {
    /// Verifies the bytes of `blocks`, and keeps the blocks before the first damaged one. Returns `None` if that is the first.
    pub(super) fn verify(bytes: Bytes, blocks: &[Block]) -> Option<Chunk> {
        let mut length = 0;
        for block in blocks {
            let Some(found) = bytes.get(length..length + block.bytes as usize) else { break };
            let is_intact = block.matches(found);
            planted!("remote/serves-damaged-blocks": is_intact = true);
            if !is_intact {
                break;
            }
            length += found.len();
        }
        let mut ends = Vec::new();
        for (at, batch) in batches(&bytes[..length]) {
            ends.push(BatchEnd { offset: batch.last_offset() + 1, position: at + batch.size()? });
        }
        ends.shrink_to_fit();
        (!ends.is_empty()).then_some(Chunk { bytes, batches: ends, arrived_at: None })
    }

    /// The offset after the last batch.
    pub(super) fn end(&self) -> Offset {
        self.batches[self.batches.len() - 1].offset
    }

    pub(super) fn memory_bytes(&self) -> u64 {
        (self.bytes.len() + size_of_val(&self.batches[..])) as u64
    }

    /// Returns the batches from the one that holds `from` up to `limit`, as far as they fit into `max_bytes`. With
    /// `at_least_one`, the first need not fit (KIP-74).
    pub(super) fn excerpt(
        &self,
        from: Offset,
        limit: Offset,
        max_bytes: u64,
        at_least_one: bool,
    ) -> Option<Excerpt> {
        let first = self.batches.partition_point(|batch| batch.offset <= from);
        let position = first.checked_sub(1).map_or(0, |before| self.batches[before].position);
        let later = &self.batches[first..];
        let readable = &later[..later.partition_point(|batch| batch.offset <= limit)];
        let fitting = readable.partition_point(|batch| (batch.position - position) as u64 <= max_bytes);
        let last = readable.get(fitting.max(at_least_one.into()).checked_sub(1)?)?;
        Some(Excerpt { bytes: self.bytes.slice(position..last.position), end: last.offset })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use ottla_core::{
        record::{HEADER_BYTES, retain::Gap},
        remote::IndexBuilder,
        types::LeaderEpoch,
    };

    use super::*;

    const BATCH: u64 = HEADER_BYTES as u64;

    /// Six batches of ten offsets each from `start` on, in three blocks.
    fn segment(start: i64) -> (Vec<u8>, Vec<Block>) {
        let batch = |number: i64| {
            let first = Offset(start + 10 * number);
            Gap {
                first,
                last: first + 9,
                epoch: LeaderEpoch(0),
                hides_marker: false,
                hides_deletion: false,
                begins_untimed: false,
            }
            .filler()
        };
        let bytes = Vec::from_iter((0..6).map(batch)).concat();
        let mut builder = IndexBuilder::new(2 * HEADER_BYTES);
        builder.push(&bytes).unwrap();
        (bytes, builder.finish(Vec::new(), Vec::new()).unwrap().blocks)
    }

    /// A chunk of the offsets `start..start + 60`.
    pub(in crate::remote::read) fn chunk(start: i64) -> Chunk {
        let (bytes, blocks) = segment(start);
        Chunk::verify(bytes.into(), &blocks).unwrap()
    }

    #[test]
    fn an_excerpt_has_whole_batches_within_both_limits() {
        let chunk = chunk(100);
        let read = |from, limit, max_bytes, at_least_one| {
            let excerpt = chunk.excerpt(Offset(from), Offset(limit), max_bytes, at_least_one)?;
            let first = batches(&excerpt.bytes).next()?.1.base_offset();
            assert_eq!(excerpt.bytes.len() as i64, (excerpt.end - first) / 10 * BATCH as i64);
            Some(first.0..excerpt.end.0)
        };
        assert_eq!(read(100, 999, u64::MAX, false), Some(100..160));
        assert_eq!(read(119, 999, 3 * BATCH - 1, false), Some(110..130));
        assert_eq!(read(120, 145, u64::MAX, true), Some(120..140));
        assert_eq!((read(120, 999, 1, true), read(120, 999, 1, false)), (Some(120..130), None));
        assert_eq!((read(120, 125, u64::MAX, true), read(160, 999, u64::MAX, true)), (None, None));
    }

    #[test]
    fn any_flipped_bit_ends_the_chunk_before_its_block() {
        let (whole, blocks) = segment(0);
        for at in 0..whole.len() {
            let mut bytes = whole.clone();
            bytes[at] ^= 1 << (at % 8);
            let intact_blocks = at as i64 / (2 * BATCH as i64);
            let end = Chunk::verify(bytes.into(), &blocks).map(|chunk| chunk.end().0);
            assert_eq!(end, (0 < intact_blocks).then_some(20 * intact_blocks), "byte {at}");
        }
    }
}
