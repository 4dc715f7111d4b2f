//! The stored position in a file.

use std::{fs::File, io, os::unix::fs::FileExt};

use serde::{Deserialize, Serialize};

/// How many of a file's first bytes its checksum covers.
pub(super) const CHECKED_BYTES: u64 = 1_024;

/// How far a file has been read.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Offset {
    /// In bytes. For CSV and JSON Lines it counts only as far as the checksum reaches.
    pub(super) position: u64,
    /// How many records of CSV or JSON Lines there were. A new task parses the file from its start, and skips them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) records: Option<u64>,
    /// The CRC-32 of the file's first bytes, which tells a new file from the old one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) checksum: Option<u32>,
}

pub(super) fn checksum(file: &File, position: u64) -> io::Result<u32> {
    let mut start = vec![0; position.min(CHECKED_BYTES) as usize];
    file.read_exact_at(&mut start, 0).map(|()| crc32fast::hash(&start))
}
