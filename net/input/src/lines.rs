//! Splits an input at line endings or at a delimiter, in bounded memory, without waiting for more than the next line.

use std::ops::Range;

use memchr::{memchr2, memmem::Finder};

use crate::{Error, decode::Source};

const READ_BYTES: usize = 128 * 1024;
/// Some editors start a file with it, so concatenated files have it in later lines too.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

pub(crate) struct Lines<'a> {
    source: Source<'a>,
    buffer: Vec<u8>,
    /// The part of the buffer that was read and not yet returned.
    unread: Range<usize>,
    /// Without it, lines end with LF, CRLF or CR.
    delimiter: Option<Finder<'static>>,
    /// The last line ended with CR, so an LF that follows belongs to that ending.
    is_after_cr: bool,
    is_at_end: bool,
    number: u64,
    max_bytes: usize,
}

impl<'a> Lines<'a> {
    pub(crate) fn new(source: Source<'a>, max_bytes: usize) -> Lines<'a> {
        Lines {
            source,
            buffer: Vec::new(),
            unread: 0..0,
            delimiter: None,
            is_after_cr: false,
            is_at_end: false,
            number: 0,
            max_bytes,
        }
    }

    pub(crate) fn ending_at(self, delimiter: &[u8]) -> Lines<'a> {
        Lines { delimiter: Some(Finder::new(delimiter).into_owned()), ..self }
    }

    /// The number of the last line returned.
    pub(crate) fn number(&self) -> u64 {
        self.number
    }

    /// Returns the next line, with its number and without its ending.
    pub(crate) fn next(&mut self) -> Result<Option<(u64, &[u8])>, Error> {
        if std::mem::take(&mut self.is_after_cr) && (!self.unread.is_empty() || self.fill()?) {
            self.unread.start += usize::from(self.buffer[self.unread.start] == b'\n');
        }
        let (length, ending) = self.find_end(0)?;
        let start = self.unread.start;
        self.unread.start += length + ending;
        let mut line = &self.buffer[start..start + length];
        if self.delimiter.is_none() {
            self.is_after_cr = ending == 1 && self.buffer[start + length] == b'\r';
            line = without_mark(line);
        }
        if line.is_empty() && ending == 0 {
            return Ok(None);
        }
        self.number += 1;
        Ok(Some((self.number, line)))
    }

    /// Returns the next line that is not blank, and leaves it unread.
    pub(crate) fn peek(&mut self) -> Result<&[u8], Error> {
        let mut from = 0;
        loop {
            let (end, ending) = self.find_end(from)?;
            let line = self.unread.start + from..self.unread.start + end;
            if ending == 0 || !without_mark(&self.buffer[line.clone()]).trim_ascii().is_empty() {
                return Ok(without_mark(&self.buffer[line]).trim_ascii());
            }
            from = end + ending;
        }
    }

    /// Returns the bytes of up to `count` lines, and leaves them unread. Long lines make it fewer.
    pub(crate) fn sample(&mut self, count: usize) -> Result<&[u8], Error> {
        let mut length = 0;
        for _ in 0..count {
            let (end, ending) = self.find_end(length)?;
            length = end + ending;
            if ending == 0 || self.max_bytes / 8 < length {
                break;
            }
        }
        let sample = &self.buffer[self.unread.clone()][..length];
        Ok(sample.strip_prefix(b"\n").filter(|_| self.is_after_cr).unwrap_or(sample))
    }

    /// Finds the first ending at or after `from` in the unread bytes: its place, and its length, which is 0 at the end.
    fn find_end(&mut self, mut from: usize) -> Result<(usize, usize), Error> {
        let ending = self.delimiter.as_ref().map_or(1, |delimiter| delimiter.needle().len());
        loop {
            let rest = &self.buffer[self.unread.start + from..self.unread.end];
            let found = self
                .delimiter
                .as_ref()
                .map_or_else(|| memchr2(b'\n', b'\r', rest), |delimiter| delimiter.find(rest));
            if self.max_bytes < from + found.unwrap_or(rest.len()) {
                let why = format!(
                    "it is longer than the limit of {} bytes: check the line endings, or use --delimiter",
                    self.max_bytes
                );
                return Err(Error::at(self.number + 1, why));
            }
            if let Some(at) = found {
                return Ok((from + at, ending));
            }
            from += rest.len().saturating_sub(ending - 1);
            if !self.fill()? {
                return Ok((self.unread.len(), 0));
            }
        }
    }

    /// Reads once more; false at the end.
    fn fill(&mut self) -> Result<bool, Error> {
        if !self.is_at_end {
            if 0 < self.unread.start {
                self.buffer.copy_within(self.unread.clone(), 0);
            }
            let length = self.unread.len();
            self.buffer.resize(self.buffer.len().max(length + READ_BYTES), 0);
            let count = self.source.read(&mut self.buffer[length..])?;
            (self.unread, self.is_at_end) = (0..length + count, count == 0);
        }
        Ok(!self.is_at_end)
    }
}

fn without_mark(line: &[u8]) -> &[u8] {
    line.strip_prefix(BYTE_ORDER_MARK).unwrap_or(line)
}
