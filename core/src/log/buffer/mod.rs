//! The write buffer keeps recent small batches in memory, so that their segments can be written later and in
//! larger pieces.
//!
//! A segment's buffered bytes are its [`Tail`], whose pages come from the node's [`Pool`]. They can be read
//! like any completed write, and the [journal](super::journal) makes them durable. They are lost when the
//! process exits, so the caller must write a tail to its file before syncing the segment (BUFFER-1), and
//! before truncating or reopening the log (BUFFER-2).

mod pool;
mod reader;
mod tail;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;

pub(super) use self::reader::SegmentReader;
pub use self::{pool::Pool, tail::Tail};
use super::Log;
use crate::{
    env::{Disk, File},
    types::Offset,
};

/// The largest append that is buffered. Above this size, an immediate write is cheaper than an extra copy.
const APPEND_MAX_BYTES: usize = 16 * 1024;
/// The tail size at which the next append writes the tail itself, because the background writer has fallen
/// behind.
const TAIL_MAX_BYTES: usize = 1 << 20;

/// A tail that has become non-empty or due for writing, and the file that it belongs to.
pub struct Buffered<D: Disk> {
    /// The segment's base offset.
    pub segment: Offset,
    /// The segment's file.
    pub file: D::File,
    /// The bytes not yet written to the file.
    pub tail: Arc<Tail>,
    /// Whether the tail has reached [`Pool::due_bytes`].
    pub is_due: bool,
}

impl<D: Disk> Log<D> {
    /// Moves the staged batches to the active segment's tail, if they are small, they are eligible for the
    /// journal, and the pool has enough free pages. Otherwise they stay staged for [`Log::submit`].
    ///
    /// Returns the tail if the background writer must be notified, because the tail was empty or is now due.
    pub fn buffer_staged(&mut self, pool: &Arc<Pool>) -> Option<Buffered<D>> {
        let (bytes, active) = (self.staged.iter().map(Bytes::len).sum(), self.segments.last_mut()?);
        let is_small = (1..=APPEND_MAX_BYTES).contains(&bytes);
        if !is_small || self.durability.unjournaled().0 <= active.base || !self.writes.is_empty() {
            return None;
        }
        let file = active.file(&self.disk).ok()?;
        let tail = active.tail.get_or_insert_with(|| Arc::new(Tail::new(pool.clone())));
        let before = tail.push(self.staged_at, &self.staged, TAIL_MAX_BYTES)?;
        file.note_buffered(self.staged_at, &self.staged);
        self.staged.clear();
        (active.readable, self.completed_end) = (active.size, self.log_end);
        let is_due = before < pool.due_bytes() && pool.due_bytes() <= before + bytes;
        (before == 0 || is_due).then(|| Buffered { segment: active.base, file, tail: tail.clone(), is_due })
    }

    /// Whether a segment that begins below `end` has buffered bytes that are not yet in its file.
    pub fn has_buffered_below(&self, end: Offset) -> bool {
        let mut unsynced =
            self.segments.iter().rev().take_while(|segment| self.durability.synced_end() < segment.end);
        unsynced.any(|segment| segment.base < end && segment.buffered_from().is_some())
    }

    /// Prepends the active segment's tail to the staged batches, so that writing them leaves no hole in the
    /// file.
    pub(super) fn stage_tail(&mut self) {
        // If a write is in flight, it already includes the tail.
        let tail = self.segments.last().and_then(|active| active.tail.as_ref());
        if let Some((at, bytes)) = tail.filter(|_| self.writes.is_empty()).and_then(|tail| tail.contents()) {
            crate::planted!("buffer/is-overtaken", return;);
            self.staged.insert(0, bytes);
            self.staged_at = at;
        }
    }
}
