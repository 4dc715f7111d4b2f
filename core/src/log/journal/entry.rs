//! A journal entry found during recovery.

use std::io;

use bytes::Bytes;

use super::{FILES, PENDING_FILE};
use crate::{
    env::{Disk, File, OpenMode},
    types::LeaderEpoch,
};

/// All files that can have entries.
pub(super) const ALL_FILES: [&str; 3] = [PENDING_FILE, FILES[0], FILES[1]];

/// Consecutive batches of one log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The leader epoch of the preceding batch, if replay must verify it.
    pub(super) previous_epoch: Option<LeaderEpoch>,
    /// Whether the entry may fail to continue its log without that being an error, because its file may be
    /// retired or earlier entries may be lost.
    pub(super) is_uncertain: bool,
    pub(super) batches: Batches,
}

/// The location of an entry's batches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Batches {
    /// The batches are in memory. The box keeps the far more common `Stored` entries small.
    Loaded(Box<Bytes>),
    /// The batches are in a journal file. `file` is an index into [`ALL_FILES`].
    Stored { file: u8, position: u64, len: u32 },
}

impl Entry {
    pub(super) fn loaded(&self) -> Option<&Bytes> {
        match &self.batches {
            Batches::Loaded(bytes) => Some(bytes),
            Batches::Stored { .. } => None,
        }
    }
}

/// Reads the batches of entries, and opens each file at most once.
pub(super) struct EntryReader<D: Disk> {
    disk: D,
    files: [Option<D::File>; ALL_FILES.len()],
}

impl<D: Disk> EntryReader<D> {
    pub(super) fn new(disk: &D) -> EntryReader<D> {
        EntryReader { disk: disk.clone(), files: Default::default() }
    }

    pub(super) fn read(&mut self, entry: &Entry) -> io::Result<Bytes> {
        let (index, position, len) = match &entry.batches {
            Batches::Loaded(bytes) => return Ok(Bytes::clone(bytes)),
            Batches::Stored { file, position, len } => (usize::from(*file), *position, *len as usize),
        };
        let file = match &mut self.files[index] {
            Some(file) => file,
            closed => closed.insert(self.disk.open(ALL_FILES[index], OpenMode::Existing)?),
        };
        let mut bytes = vec![0; len];
        if file.read_at(position, &mut bytes)? < len {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(bytes.into())
    }
}
