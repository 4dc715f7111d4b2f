//! An open file of a real disk, and a range of it.

use std::{io, os::unix::fs::FileExt, sync::Arc, time::UNIX_EPOCH};

use bytes::Bytes;
use ottla_base::{
    env::{Chunk, File, Region},
    types::Timestamp,
};

use super::{creation::Handle, room::Claim};
use crate::platform;

/// An open file.
#[derive(Clone, Debug)]
pub struct TokioFile(pub(super) Arc<Handle>, pub(super) Claim, pub(super) Kind);

/// Whether an isolated disk's writer thread writes to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Segment,
    Other,
}

/// A range of a file, which stays open with it.
#[derive(Clone, Debug)]
pub struct TokioRegion {
    pub(super) file: Arc<Handle>,
    pub(super) at: u64,
    pub(super) len: u64,
}

impl Region for TokioRegion {
    fn read_front(&self, buf: &mut [u8]) -> io::Result<Chunk<TokioRegion>> {
        self.file.get()?.read_exact_at(buf, self.at)?;
        let count = buf.len() as u64;
        Ok(Chunk::Region(TokioRegion { at: self.at + count, len: self.len - count, ..self.clone() }))
    }

    fn len(&self) -> u64 {
        self.len
    }

    fn read(&self) -> io::Result<Bytes> {
        let mut bytes = vec![0; self.len as usize];
        self.file.get()?.read_exact_at(&mut bytes, self.at)?;
        Ok(bytes.into())
    }
}

impl File for TokioFile {
    type Region = TokioRegion;

    fn len(&self) -> io::Result<u64> {
        Ok(self.0.get()?.metadata()?.len())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.get()?.set_len(len)
    }

    fn read_at(&self, at: u64, buf: &mut [u8]) -> io::Result<usize> {
        let mut read = 0;
        while read < buf.len() {
            match self.0.get()?.read_at(&mut buf[read..], at + read as u64) {
                Ok(0) => break,
                Ok(n) => read += n,
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) => return Err(e),
            }
        }
        Ok(read)
    }

    fn modified(&self) -> io::Result<Option<Timestamp>> {
        // One before 1970 comes from a clock that was not set.
        let since = self.0.get()?.metadata()?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
        Ok(Some(Timestamp(since.as_millis() as i64)))
    }

    fn begins_with_hole(&self) -> bool {
        let mut first = [0; 16];
        self.read_at(0, &mut first).is_ok_and(|read| read == 16) && first == [0; 16]
    }

    fn reserve(&self, until: u64) -> bool {
        self.0.get().and_then(|file| platform::preallocate(file, until)).is_ok()
    }

    fn region(&self, at: u64, len: u64) -> TokioRegion {
        TokioRegion { file: self.0.clone(), at, len }
    }

    fn made_at(&self) -> Option<u64> {
        let made = self.0.get().ok()?.metadata().ok()?.created().ok()?;
        Some(made.duration_since(std::time::UNIX_EPOCH).ok()?.as_nanos() as u64)
    }

    fn prefetch(&self, at: u64, len: u64) {
        if let Ok(file) = self.0.get() {
            platform::prefetch(file, at, len);
        }
    }

    fn read_cached(&self, at: u64, buf: &mut [u8]) -> bool {
        self.try_read_at(at, buf).is_ok_and(|read| read == buf.len())
    }

    fn try_read_at(&self, at: u64, buf: &mut [u8]) -> io::Result<usize> {
        platform::read_cached(self.0.get()?, at, buf)
    }

    fn write_back(&self) -> io::Result<()> {
        self.0.get()?.sync_data()
    }

    fn start_writeback(&self, at: u64, len: u64) {
        // The last page is included, although the next append changes it. The kernel would write those of all files at once.
        if let Ok(file) = self.0.get() {
            platform::start_writeback(file, at, len);
        }
    }

    fn forget_clean(&self) {
        if let Ok(file) = self.0.get() {
            platform::drop_clean_pages(file);
        }
    }
}
