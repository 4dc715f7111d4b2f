//! Builds a segment's index from its bytes, and checks every batch on the way.

use std::fmt;

use super::{
    entry::EpochStart,
    index::{Block, SegmentIndex},
};
use crate::{
    log::aborted::Aborted,
    record::{BatchView, Crc32c, HEADER_BYTES, batch::SUMMED_FROM},
    types::Offset,
};

/// The bytes at this position of a segment are no intact batch, or not the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BadBatch {
    /// The position among the bytes that were pushed.
    pub position: u64,
    /// The offset at which the batch should begin, unless it is the first.
    pub offset: Option<Offset>,
}

impl fmt::Display for BadBatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.offset {
            Some(offset) => write!(f, "the batch at offset {offset} is corrupt or incomplete"),
            None => f.write_str("the first batch is corrupt or incomplete"),
        }
    }
}

/// A batch whose header has been read.
struct OpenBatch {
    missing_bytes: usize,
    claimed_crc: u32,
    crc: Crc32c,
    end: Offset,
}

/// Builds a [`SegmentIndex`] from pieces of any size. It must not be used after an error.
pub struct IndexBuilder {
    checks_crcs: bool,
    block_bytes: u64,
    blocks: Vec<Block>,
    epochs: Vec<EpochStart>,
    /// The block that is being filled, and the checksum of its bytes so far.
    block: Option<(Block, Crc32c)>,
    /// The beginning of the next batch's header.
    header: Vec<u8>,
    batch: Option<OpenBatch>,
    /// The position and the offset after the last whole batch.
    position: u64,
    end: Option<Offset>,
}

impl IndexBuilder {
    /// Starts an index whose blocks end with the first batch that reaches `block_bytes`.
    pub fn new(block_bytes: usize) -> IndexBuilder {
        IndexBuilder {
            checks_crcs: true,
            block_bytes: block_bytes as u64,
            blocks: Vec::new(),
            epochs: Vec::new(),
            block: None,
            header: Vec::with_capacity(HEADER_BYTES),
            batch: None,
            position: 0,
            end: None,
        }
    }

    /// Leaves out the batches' checksums, for a caller that has just verified them.
    pub fn trust_checksums(&mut self) {
        self.checks_crcs = false;
    }

    /// Takes the segment's next bytes.
    ///
    /// # Errors
    /// A batch is corrupt, or does not begin where the one before it ends.
    pub fn push(&mut self, mut bytes: &[u8]) -> Result<(), BadBatch> {
        loop {
            if self.batch.is_none() {
                let (taken, rest) = bytes.split_at(bytes.len().min(HEADER_BYTES - self.header.len()));
                self.header.extend_from_slice(taken);
                bytes = rest;
                if self.header.len() < HEADER_BYTES {
                    return Ok(());
                }
                self.begin_batch().ok_or_else(|| self.bad_batch())?;
            }
            let (Some(batch), Some((block, block_crc))) = (&mut self.batch, &mut self.block) else {
                unreachable!("a batch begins a block if there is none")
            };
            let (taken, rest) = bytes.split_at(bytes.len().min(batch.missing_bytes));
            if self.checks_crcs {
                batch.crc.add(taken);
            }
            block_crc.add(taken);
            batch.missing_bytes -= taken.len();
            bytes = rest;
            if 0 < batch.missing_bytes {
                return Ok(());
            }
            if self.checks_crcs && batch.crc.sum() != batch.claimed_crc {
                return Err(self.bad_batch());
            }
            (self.position, self.end) = (block.range().end, Some(batch.end));
            self.batch = None;
            if self.block_bytes <= block.bytes {
                self.close_block();
            }
        }
    }

    /// Completes the index with the producer snapshot at the segment's end. Of `aborted`, it retains the transactions
    /// whose markers are in the segment.
    ///
    /// # Errors
    /// There is no batch, or the last is incomplete.
    pub fn finish(mut self, mut aborted: Vec<Aborted>, producers: Vec<u8>) -> Result<SegmentIndex, BadBatch> {
        let is_whole = self.batch.is_none() && self.header.is_empty();
        let end = self.end.filter(|_| is_whole).ok_or_else(|| self.bad_batch())?;
        self.close_block();
        let offsets = self.blocks[0].start..end;
        aborted.retain(|transaction| offsets.contains(&transaction.last));
        Ok(SegmentIndex { blocks: self.blocks, end, aborted, producers, epochs: self.epochs })
    }

    fn begin_batch(&mut self) -> Option<()> {
        let header = BatchView::new(&self.header)?;
        let (size, start, epoch) = (header.size()?, header.base_offset(), header.leader_epoch().0);
        let end = Offset(start.0.checked_add(i64::from(header.last_offset_delta()) + 1)?);
        let follows = self.end.is_none_or(|previous| previous == start)
            && self.epochs.last().is_none_or(|previous| previous.epoch <= epoch);
        if !follows || header.magic() != 2 || end <= start {
            return None;
        }
        if self.epochs.last().is_none_or(|previous| previous.epoch < epoch) {
            self.epochs.push(EpochStart { epoch, start: start.0 });
        }
        let position = self.position;
        let (block, block_crc) = self.block.get_or_insert_with(|| {
            (Block { start, position, bytes: 0, max_timestamp: -1, crc: 0 }, Crc32c::default())
        });
        block.bytes += size as u64;
        block.max_timestamp = block.max_timestamp.max(header.max_timestamp());
        block_crc.add(&self.header);
        let mut crc = Crc32c::default();
        crc.add(&self.header[SUMMED_FROM..]);
        self.batch =
            Some(OpenBatch { missing_bytes: size - HEADER_BYTES, claimed_crc: header.crc(), crc, end });
        self.header.clear();
        Some(())
    }

    fn close_block(&mut self) {
        self.blocks.extend(self.block.take().map(|(block, crc)| Block { crc: crc.sum(), ..block }));
    }

    fn bad_batch(&self) -> BadBatch {
        BadBatch { position: self.position, offset: self.end }
    }
}
