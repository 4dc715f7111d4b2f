//! The stored position in a file, and the checksums that tell whether the file is still the same.

use std::{fs::File, io, os::unix::fs::FileExt};

use serde::{Deserialize, Serialize};

/// How many bytes a quick check reads, at the start of a file and before the position.
pub(super) const CHECKED_BYTES: u64 = 1_024;
const BLOCK_BYTES: usize = 64 << 10;

/// How far a file has been read.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Offset {
    /// In bytes. For CSV and JSON Lines it is the end of the line on which the last record begins.
    pub(super) position: u64,
    /// How many records of CSV or JSON Lines there were. A new task parses the file from its start, and skips them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) records: Option<u64>,
    /// The CRC-32 of the file's first bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) checksum: Option<u32>,
    /// A length and the CRC-32 of so many bytes: all that were read. It has its own length, because an operator may change the
    /// position.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) content: Option<(u64, u32)>,
}

fn checksum_at(file: &File, from: u64, to: u64) -> io::Result<u32> {
    let mut bytes = vec![0; (to - from) as usize];
    file.read_exact_at(&mut bytes, from).map(|()| crc32fast::hash(&bytes))
}

pub(super) fn checksum(file: &File, position: u64) -> io::Result<u32> {
    checksum_at(file, 0, position.min(CHECKED_BYTES))
}

/// The checksum of a growing part at the start of a file.
#[derive(Default)]
pub(super) struct Prefix {
    length: u64,
    /// The line breaks in it.
    lines: u64,
    hasher: crc32fast::Hasher,
    /// The checksum of its last bytes.
    end: u32,
}

impl Prefix {
    /// Extends it until it has `length` bytes or `lines` lines, or the file ends.
    pub(super) fn extend(&mut self, file: &File, length: u64, lines: u64) -> io::Result<()> {
        let (mut block, before) = (Vec::new(), self.length);
        while self.length < length && self.lines < lines {
            block.resize((length - self.length).min(BLOCK_BYTES as u64) as usize, 0);
            let mut count = file.read_at(&mut block, self.length)?;
            for at in memchr::memchr_iter(b'\n', &block[..count]) {
                self.lines += 1;
                if self.lines == lines {
                    count = at + 1;
                    break;
                }
            }
            if count == 0 {
                break;
            }
            self.hasher.update(&block[..count]);
            self.length += count as u64;
        }
        if before < self.length {
            self.end = self.end_in(file)?;
        }
        Ok(())
    }

    fn end_in(&self, file: &File) -> io::Result<u32> {
        checksum_at(file, self.length.saturating_sub(CHECKED_BYTES), self.length)
    }

    /// Whether the file still has its last bytes in their place.
    pub(super) fn has_same_end(&self, file: &File) -> bool {
        self.end_in(file).is_ok_and(|end| end == self.end)
    }

    pub(super) fn content(&self) -> (u64, u32) {
        (self.length, self.hasher.clone().finalize())
    }
}
