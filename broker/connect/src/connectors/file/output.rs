//! The reading thread's side of a file source: it collects records, and hands them to the task in chunks.

use std::{
    fs::File,
    sync::mpsc::{self, RecvTimeoutError},
    time::Duration,
};

use super::offset::{CHECKED_BYTES, Offset, Prefix, checksum};
use crate::{Context, Error, Result, SourceBatch};

/// How often the thread looks at a file that it has read to its end.
const LOOK_EVERY: Duration = Duration::from_millis(250);
const CHUNK_MAX_BYTES: usize = 1 << 20;

pub(super) struct Chunk {
    pub(super) batch: SourceBatch,
    pub(super) offset: Option<Offset>,
}

pub(super) struct Output {
    pub(super) context: Context,
    /// Where the file continues after the records so far.
    pub(super) offset: Offset,
    sent: Offset,
    /// The part of the file that the records handed over have come from.
    pub(super) prefix: Prefix,
    /// The line on which the last record of CSV or JSON Lines begins.
    pub(super) line: Option<u64>,
    pub(super) batch: SourceBatch,
    bytes: usize,
    records_max: usize,
    chunks: tokio::sync::mpsc::Sender<Result<Chunk>>,
    alive: mpsc::Receiver<()>,
}

impl Output {
    pub(super) fn new(
        context: Context,
        offset: Offset,
        chunks: tokio::sync::mpsc::Sender<Result<Chunk>>,
        alive: mpsc::Receiver<()>,
    ) -> Result<Output> {
        let records_max = context.config.number("batch.size")?;
        let (sent, batch) = (offset.clone(), SourceBatch::default());
        Ok(Output {
            context,
            offset,
            sent,
            prefix: Prefix::default(),
            line: None,
            batch,
            bytes: 0,
            records_max,
            chunks,
            alive,
        })
    }

    /// Begins a new file.
    pub(super) fn rewind(&mut self) {
        (self.offset, self.prefix, self.line) = Default::default();
    }

    /// Extends the offset's checksums to the records so far. They cover no later row, so that one can be corrected in the file.
    fn check_through(&mut self, file: &File) -> std::io::Result<()> {
        match self.line {
            Some(line) => self.prefix.extend(file, u64::MAX, line)?,
            None => self.prefix.extend(file, self.offset.position, u64::MAX)?,
        }
        let content = self.prefix.content();
        self.offset.position = self.offset.position.max(content.0);
        self.offset.content = Some(content);
        if self.offset.checksum.is_none() || self.sent.position < CHECKED_BYTES {
            self.offset.checksum = Some(checksum(file, self.offset.position)?);
        }
        Ok(())
    }

    /// Fails the task, unless that is gone.
    pub(super) fn fail(self, error: Error) {
        _ = self.chunks.blocking_send(Err(error));
    }

    /// Counts what was added to the batch, and hands it over if it is full.
    pub(super) fn added(&mut self, file: &File, bytes: usize) -> Result<()> {
        self.bytes += bytes;
        if self.batch.records.len() + self.batch.rejected.len() < self.records_max
            && self.bytes < CHUNK_MAX_BYTES
        {
            Ok(())
        } else {
            self.flush(Some(file), true)
        }
    }

    pub(super) fn flush(&mut self, file: Option<&File>, is_full: bool) -> Result<()> {
        if let Some(file) = file.filter(|_| self.offset != self.sent) {
            // A file that has shrunk meanwhile is reported by the next check.
            _ = self.check_through(file);
        }
        let offset = (self.offset != self.sent).then(|| self.offset.clone());
        (self.sent, self.bytes) = (self.offset.clone(), 0);
        self.chunks
            .blocking_send(Ok(Chunk {
                batch: SourceBatch { has_more: is_full, ..std::mem::take(&mut self.batch) },
                offset,
            }))
            .map_err(|_| Error::task("the task has ended"))
    }

    /// Hands over what has been read, and pauses.
    pub(super) fn wait(&mut self, file: Option<&File>) -> Result<()> {
        self.flush(file, false)?;
        match self.alive.recv_timeout(LOOK_EVERY) {
            Err(RecvTimeoutError::Timeout) => Ok(()),
            _ => Err(Error::task("the task has ended")),
        }
    }
}
