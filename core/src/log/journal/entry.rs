//! An entry of the journal, as recovery has found it.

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
    /// The leader epoch of the batch before them, if it is to be checked.
    pub(super) follows: Option<LeaderEpoch>,
    /// Set if the entry need not continue its log, because its file may be retired or earlier entries may be lost.
    pub(super) is_uncertain: bool,
    pub(super) batches: Batches,
}

/// Where an entry's batches are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Batches {
    /// Boxed, to keep the many entries of the other kind small.
    Loaded(Box<Bytes>),
    /// A range of the file with this index in [`ALL_FILES`].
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
