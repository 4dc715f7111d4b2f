//! An open file that may grow, shrink or be replaced.

use std::{fs::File, io, os::unix::fs::FileExt, path::Path};

use super::{
    roots::is_same,
    source::{Offset, Output},
};
use crate::{Error, Result};

/// How many of a file's first bytes its checksum covers.
pub(super) const CHECKED_BYTES: u64 = 1_024;

/// Why a file cannot be followed any further.
#[derive(Clone, Copy)]
pub(super) enum Ending {
    Shrunk,
    Replaced,
}

pub(super) struct Tail<'a> {
    file: File,
    pub(super) name: &'a str,
}

pub(super) fn checksum(file: &File, position: u64) -> io::Result<u32> {
    let mut start = vec![0; position.min(CHECKED_BYTES) as usize];
    file.read_exact_at(&mut start, 0).map(|()| crc32fast::hash(&start))
}

impl Tail<'_> {
    pub(super) fn new(file: File, name: &str) -> Tail<'_> {
        Tail { file, name }
    }

    pub(super) fn file(&self) -> &File {
        &self.file
    }

    fn failure(&self, e: io::Error) -> Error {
        Error::task(format_args!("cannot read {}: {e}", self.name))
    }

    pub(super) fn len(&self) -> Result<u64> {
        self.file.metadata().map(|found| found.len()).map_err(|e| self.failure(e))
    }

    pub(super) fn read_at(&self, buffer: &mut [u8], position: u64) -> Result<usize> {
        self.file.read_at(buffer, position).map_err(|e| self.failure(e))
    }

    /// Whether the file no longer begins with what the offset has seen.
    pub(super) fn has_changed(&self, offset: &Offset) -> Result<Option<Ending>> {
        Ok(match offset.checksum {
            _ if self.len()? < offset.position => Some(Ending::Shrunk),
            Some(known) if checksum(&self.file, offset.position).ok() != Some(known) => {
                Some(Ending::Replaced)
            }
            _ => None,
        })
    }

    /// Pauses at the end of the file, which is at `position`. A file that was rotated is read until it stops growing.
    pub(super) fn wait(&self, output: &mut Output, position: u64) -> Result<Option<Ending>> {
        let was_rotated = Path::new(self.name).exists() && !is_same(&self.file, Path::new(self.name));
        output.wait(Some(&self.file))?;
        Ok(match self.len()? {
            length if length < position => Some(Ending::Shrunk),
            length if length == position && was_rotated => Some(Ending::Replaced),
            _ => self.has_changed(&output.offset)?,
        })
    }
}
