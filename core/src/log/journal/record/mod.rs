//! The encoding of journal files: a header, and records that hold entries.
//!
//! Files are overwritten in place, so that a sync changes no file system metadata. Each pass over a file has
//! a random *salt*, which is stored in the header and in every record. The salt distinguishes them from the
//! leftovers of earlier passes, and from any bytes that a producer has put into a batch.

pub(super) mod parity;

use std::{io, ops};

use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::range::Range;
use crate::{
    env::{Disk, File},
    record::crc32c,
    types::{LeaderEpoch, PartitionId, PartitionIndex, Uuid},
};

/// Records are padded to a multiple of this size, so that no write touches a page with an earlier record.
pub const BLOCK_BYTES: usize = 4096;
/// A record is complete once it has reached this size. Its last entry may exceed it.
pub const RECORD_BYTES: usize = 4 << 20;
/// The size of a record's head: checksum, body length and salt.
const HEAD_BYTES: usize = 16;
/// The size of an entry's head: topic id, partition, leader epoch and length.
const ENTRY_HEAD_BYTES: usize = 28;

/// The layout of a journal file. The discriminant is the version in the file's header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// The layout of format versions 3 to 5, without parity blocks.
    Plain = 1,
    /// The header and each record are followed by a parity block.
    Parity = 2,
}

impl Format {
    /// Encodes a file header. Overwriting it with a header that has a different salt retires the file.
    pub fn header(self, salt: u64, sequence: u64) -> Bytes {
        let mut record = RecordBuilder::default();
        record.begin();
        record.0.put_u32(self as u32);
        record.0.put_u64(sequence);
        record.finish_in(self, salt)
    }

    /// The position of a file's first record.
    pub fn header_bytes(self) -> u64 {
        self.stored_bytes(HEAD_BYTES)
    }

    /// Returns the size on disk of a record of `len` bytes.
    pub(super) fn stored_bytes(self, len: usize) -> u64 {
        ((len.div_ceil(BLOCK_BYTES) + usize::from(self == Format::Parity)) * BLOCK_BYTES) as u64
    }
}

/// Builds records, one at a time, in a buffer that it reuses.
#[derive(Debug, Default)]
pub struct RecordBuilder(BytesMut);

impl RecordBuilder {
    /// Adds an entry with the batches of `range`, which it reads from the write buffer or their segment.
    ///
    /// # Errors
    /// The segment cannot be read. The record is then unchanged.
    pub fn push<D: Disk>(&mut self, partition: PartitionId, range: &Range<D>) -> io::Result<()> {
        let before = self.0.len();
        self.push_head(partition, range.follows, range.len());
        let start = self.0.len();
        self.0.resize(start + range.len(), 0);
        range.read(&mut self.0[start..]).inspect_err(|_| self.0.truncate(before))
    }

    pub(super) fn push_batches(
        &mut self,
        partition: PartitionId,
        follows: Option<LeaderEpoch>,
        batches: &[u8],
    ) {
        self.push_head(partition, follows, batches.len());
        self.0.extend_from_slice(batches);
    }

    fn push_head(&mut self, partition: PartitionId, follows: Option<LeaderEpoch>, len: usize) {
        self.begin();
        self.0.extend_from_slice(&partition.topic.0);
        self.0.put_i32(partition.index.0);
        self.0.put_i32(follows.map_or(-1, |epoch| epoch.0));
        self.0.put_u32(len as u32);
    }

    fn begin(&mut self) {
        self.0.resize(self.0.len().max(HEAD_BYTES), 0);
    }

    pub(super) fn is_full(&self) -> bool {
        RECORD_BYTES <= self.0.len()
    }

    /// Returns the record, padded to whole blocks, and begins the next one.
    pub fn finish(&mut self, salt: u64) -> Bytes {
        self.finish_in(Format::Plain, salt)
    }

    /// Like `finish`, but for a file in the given `format`.
    pub fn finish_in(&mut self, format: Format, salt: u64) -> Bytes {
        self.begin();
        let body_len = (self.0.len() - HEAD_BYTES) as u32;
        self.0[4..8].copy_from_slice(&body_len.to_be_bytes());
        self.0[8..HEAD_BYTES].copy_from_slice(&salt.to_be_bytes());
        let sum = crc32c(&self.0[4..]);
        self.0[..4].copy_from_slice(&sum.to_be_bytes());
        self.0.resize(self.0.len().next_multiple_of(BLOCK_BYTES), 0);
        if format == Format::Parity {
            let parity = parity::of(&self.0);
            self.0.extend_from_slice(&parity);
        }
        self.0.split().freeze()
    }
}

/// Returns the first block of a file without parity blocks. Recovery replays files in the order of their
/// `sequence`.
pub fn header(salt: u64, sequence: u64) -> Bytes {
    Format::Plain.header(salt, sequence)
}

/// The fields before a record's body.
#[derive(Clone, Copy)]
pub(super) struct Head {
    sum: u32,
    /// The length of the head and the body.
    pub(super) len: usize,
    pub(super) salt: u64,
}

impl Head {
    pub(super) fn parse(bytes: &[u8]) -> Option<Head> {
        let mut head = bytes.get(..HEAD_BYTES)?;
        Some(Head { sum: head.get_u32(), len: HEAD_BYTES + head.get_u32() as usize, salt: head.get_u64() })
    }

    pub(super) fn blocks(self) -> usize {
        self.len.div_ceil(BLOCK_BYTES)
    }

    /// Whether the record at the start of `bytes` has this checksum.
    pub(super) fn matches(self, bytes: &[u8]) -> bool {
        bytes.get(4..self.len).is_some_and(|summed| crc32c(summed) == self.sum)
    }
}

/// An entry's partition, the leader epoch of the preceding batch, and the byte range of the entry's batches
/// in the record.
type Located = (PartitionId, Option<LeaderEpoch>, ops::Range<usize>);

/// A record whose checksum is correct.
pub(super) struct Record {
    pub(super) salt: u64,
    /// The head and the body.
    pub(super) bytes: Vec<u8>,
}

impl Record {
    /// Reads the record at `position` in a file of `size` bytes. Returns `None` if there is no valid record,
    /// or if `salt` is given and does not match.
    pub(super) fn read(
        file: &impl File,
        size: u64,
        position: u64,
        salt: Option<u64>,
    ) -> io::Result<Option<Record>> {
        let mut bytes = vec![0; HEAD_BYTES];
        let read = file.read_at(position, &mut bytes)?;
        let head = Head::parse(&bytes[..read]).filter(|head| salt.is_none_or(|salt| salt == head.salt));
        let Some(head) = head.filter(|head| position + head.len as u64 <= size) else { return Ok(None) };
        bytes.resize(head.len, 0);
        let is_valid = file.read_at(position, &mut bytes)? == head.len && head.matches(&bytes);
        Ok(is_valid.then_some(Record { salt: head.salt, bytes }))
    }

    /// Whether `block` could be the first block of a record with this `salt`.
    pub(super) fn has_salt(block: &[u8], salt: u64) -> bool {
        Head::parse(block).is_some_and(|head| head.salt == salt)
    }

    /// Parses the record as a file header. Returns its format and sequence number, or `None` if it is not a
    /// header of a known version.
    pub(super) fn as_header(&self) -> Option<(Format, u64)> {
        let mut body = &self.bytes[HEAD_BYTES..];
        let (version, sequence) = (body.try_get_u32().ok()?, body.try_get_u64().ok()?);
        let format = [Format::Plain, Format::Parity].into_iter().find(|format| *format as u32 == version)?;
        body.is_empty().then_some((format, sequence))
    }

    /// Returns the entries, or `None` if the body is malformed.
    pub(super) fn entries(&self) -> Option<Vec<Located>> {
        let (mut body, mut entries) = (&self.bytes[HEAD_BYTES..], Vec::new());
        while ENTRY_HEAD_BYTES <= body.len() {
            let topic = Uuid(body.get_u128().to_be_bytes());
            let (index, follows, len) =
                (PartitionIndex(body.get_i32()), body.get_i32(), body.get_u32() as usize);
            let start = self.bytes.len() - body.len();
            body = body.get(len..)?;
            let follows = (0 <= follows).then_some(LeaderEpoch(follows));
            entries.push((PartitionId { topic, index }, follows, start..start + len));
        }
        body.is_empty().then_some(entries)
    }
}
