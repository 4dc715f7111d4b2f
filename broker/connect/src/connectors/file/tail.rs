//! An open file that may grow, shrink or be replaced.

use std::{cell::Cell, fs::File, io, os::unix::fs::FileExt, path::Path};

use super::{
    offset::{Offset, checksum},
    output::Output,
    roots::is_same,
};
use crate::{Error, Result};

/// A writer needs a moment to reopen its log after a rotation. This is five seconds.
const ROTATED_AFTER_WAITS: u32 = 20;

/// Why a file cannot be followed any further.
#[derive(Clone, Copy)]
pub(super) enum Ending {
    Shrunk,
    /// It has other contents.
    Replaced,
    /// Another file has its name, and it has been read to its end.
    Rotated,
}

pub(super) struct Tail<'a> {
    file: File,
    pub(super) name: &'a str,
    /// For how many waits the file has been rotated without growing.
    quiet_waits: Cell<u32>,
}

impl Tail<'_> {
    pub(super) fn new(file: File, name: &str) -> Tail<'_> {
        Tail { file, name, quiet_waits: Cell::new(0) }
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

    /// Whether nothing was written for a few seconds.
    pub(super) fn is_quiet(&self) -> bool {
        self.file
            .metadata()
            .and_then(|found| found.modified())
            .is_ok_and(|time| time.elapsed().is_ok_and(|age| 2 <= age.as_secs()))
    }

    /// Whether it begins like gzip, xz, zstd, bzip2 or LZ4.
    pub(super) fn is_compressed(&self) -> Result<bool> {
        let mut start = [0; 4];
        self.read_at(&mut start, 0)?;
        Ok(matches!(
            start,
            [0x1f, 0x8b, ..]
                | [0xfd, b'7', b'z', b'X']
                | [0x28, 0xb5, 0x2f, 0xfd]
                | [b'B', b'Z', b'h', b'1'..=b'9']
                | [4, 0x22, 0x4d, 0x18]
        ))
    }

    /// The position after the last line ending, or `from` if none follows that.
    pub(super) fn end_of_lines(&self, from: u64) -> Result<u64> {
        let (mut block, mut end, mut mark) = ([0; 8 << 10], self.len()?, [0; 2]);
        self.read_at(&mut mark, 0)?;
        // In little-endian UTF-16, a zero follows the byte of a line ending.
        let width = if mark == [0xff, 0xfe] || mark[0] != 0 && mark[1] == 0 && 1 < end { 2 } else { 1 };
        end -= end % width;
        while from < end {
            let start = from.max(end.saturating_sub(block.len() as u64));
            let count = self.read_at(&mut block[..(end - start) as usize], start)?;
            let is_ending = |unit: &[u8]| matches!(unit, [b'\n' | b'\r'] | [b'\n' | b'\r', 0]);
            if let Some(at) = block[..count].chunks(width as usize).rposition(is_ending) {
                return Ok(start + (at as u64 + 1) * width);
            }
            end = start;
        }
        Ok(from)
    }

    /// Checks all that an earlier task has read, and returns why the file cannot be continued.
    pub(super) fn resume(&self, output: &mut Output) -> Result<Option<Ending>> {
        let (stored, position) = (output.offset.content, output.offset.position);
        let stored = stored.filter(|(length, _)| *length <= position);
        let length = stored.map_or(position, |(length, _)| length);
        output.prefix.extend(&self.file, length, u64::MAX).map_err(|e| self.failure(e))?;
        let differs = stored.is_some_and(|stored| stored != output.prefix.content());
        Ok(self.has_changed(output)?.or(differs.then_some(Ending::Replaced)))
    }

    /// Checks the start of the file, and the bytes before the offset.
    fn has_changed(&self, output: &Output) -> Result<Option<Ending>> {
        let Offset { position, checksum: known, .. } = output.offset;
        let has_same_start = known.is_none_or(|known| checksum(&self.file, position).ok() == Some(known));
        Ok(if self.len()? < position {
            Some(Ending::Shrunk)
        } else {
            (!has_same_start || !output.prefix.has_same_end(&self.file)).then_some(Ending::Replaced)
        })
    }

    /// Pauses at the end of the file, which is at `position`. A file that was rotated is read until it stops growing.
    pub(super) fn wait(&self, output: &mut Output, position: u64) -> Result<Option<Ending>> {
        let was_rotated = Path::new(self.name).exists() && !is_same(&self.file, Path::new(self.name));
        output.wait(Some(&self.file))?;
        let length = self.len()?;
        let is_quiet = was_rotated && length == position;
        self.quiet_waits.set(if is_quiet { self.quiet_waits.get() + 1 } else { 0 });
        Ok(if length < position {
            Some(Ending::Shrunk)
        } else if ROTATED_AFTER_WAITS <= self.quiet_waits.get() {
            Some(Ending::Rotated)
        } else {
            self.has_changed(output)?
        })
    }
}
