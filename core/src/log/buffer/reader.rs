//! Reads a segment from its file and the write buffer.

use std::{io, sync::Arc};

use super::tail::Tail;
use crate::env::File;

/// A segment's file together with its tail.
#[derive(Clone)]
pub(in crate::log) struct SegmentReader<F> {
    pub(in crate::log) file: F,
    pub(in crate::log) tail: Option<Arc<Tail>>,
    /// Whether a read may block on the device. If not, it fails like [`File::try_read_at`].
    pub(in crate::log) may_block: bool,
}

impl<F: File> SegmentReader<F> {
    /// Works like [`File::read_at`].
    pub(in crate::log) fn read_at(&self, at: u64, buf: &mut [u8]) -> io::Result<usize> {
        let Some(tail) = &self.tail else { return self.read_file(at, buf) };
        let buffered = tail.read(at, buf);
        let read = if buffered.start == 0 { 0 } else { self.read_file(at, &mut buf[..buffered.start])? };
        Ok(if read == buffered.start { buffered.end } else { read })
    }

    fn read_file(&self, at: u64, buf: &mut [u8]) -> io::Result<usize> {
        if self.may_block {
            return self.file.read_at(at, buf);
        }
        let mut read = 0;
        while read < buf.len()
            && let more @ 1.. = self.file.try_read_at(at + read as u64, &mut buf[read..])?
        {
            read += more;
        }
        Ok(read)
    }

    /// The file position of the first buffered byte, if there is one.
    pub(in crate::log) fn buffered_from(&self) -> Option<u64> {
        self.tail.as_ref()?.start()
    }
}
