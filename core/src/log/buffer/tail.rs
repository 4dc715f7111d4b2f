//! The batches at the end of a segment that are not in its file yet.

use std::{
    collections::VecDeque,
    ops::Range,
    sync::{Arc, Mutex, MutexGuard},
};

use bytes::{Bytes, BytesMut};

use super::pool::{PAGE_BYTES, Pool};
use crate::{
    log::placed::Placed,
    record::{BatchView, HEADER_BYTES},
    types::Offset,
};

/// A segment's buffered batches. Readers and the writer share it without the log's lock, and it outlives a
/// log that fails.
#[derive(Debug)]
pub struct Tail {
    pool: Arc<Pool>,
    state: Mutex<State>,
}

/// The contents of a tail. All positions are byte positions in the segment's file.
#[derive(Debug, Default)]
struct State {
    /// The buffered data. Every page but the last is full.
    pages: VecDeque<BytesMut>,
    /// The position of the first page.
    origin: u64,
    /// The range not yet written to the file. It consists of whole batches.
    range: Range<u64>,
    /// The position of the last batch, which most reads ask for.
    last: u64,
}

impl State {
    /// Returns the bytes from position `at` onwards, as one slice per page.
    fn parts(&self, at: u64) -> impl Iterator<Item = &[u8]> {
        let skipped = (at - self.origin) as usize;
        let mut within = skipped % PAGE_BYTES;
        self.pages.range(skipped / PAGE_BYTES..).map(move |page| &page[std::mem::take(&mut within)..])
    }

    fn copy(&self, at: u64, mut buf: &mut [u8]) {
        let mut parts = self.parts(at);
        while !buf.is_empty() {
            let part = parts.next().expect("the range is buffered");
            let (front, rest) = buf.split_at_mut(part.len().min(buf.len()));
            front.copy_from_slice(&part[..front.len()]);
            buf = rest;
        }
    }

    fn batch_at(&self, position: u64) -> Placed {
        let mut header = [0; HEADER_BYTES];
        self.copy(position, &mut header);
        let view = BatchView::new(&header).expect("the header is complete");
        Placed::of(&view, position, view.size().expect("the batch was validated"))
    }

    fn append(&mut self, mut batch: &[u8]) {
        self.last = self.range.end;
        while !batch.is_empty() {
            let page = &mut self.pages[(self.range.end - self.origin) as usize / PAGE_BYTES];
            let (front, rest) = batch.split_at(batch.len().min(PAGE_BYTES - page.len()));
            page.extend_from_slice(front);
            (batch, self.range.end) = (rest, self.range.end + front.len() as u64);
        }
    }
}

impl Tail {
    pub(super) fn new(pool: Arc<Pool>) -> Tail {
        Tail { pool, state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no thread panics with the lock")
    }

    /// Appends `batches` at position `at` and returns the tail's previous size. Returns `None` if the tail
    /// has already reached `max_bytes`, or the pool is exhausted.
    pub(super) fn push(&self, at: u64, batches: &[Bytes], max_bytes: usize) -> Option<usize> {
        let state = &mut *self.state();
        if state.range.is_empty() {
            (state.origin, state.range) = (at, at..at);
        }
        assert_eq!(state.range.end, at, "a tail has no gaps");
        let before = (at - state.range.start) as usize;
        let needed = (at - state.origin) as usize + batches.iter().map(Bytes::len).sum::<usize>();
        let missing = needed.div_ceil(PAGE_BYTES) - state.pages.len();
        if max_bytes <= before || 0 < missing && !self.pool.allocate(missing, &mut state.pages) {
            return None;
        }
        batches.iter().for_each(|batch| state.append(batch));
        Some(before)
    }

    /// The position of the first buffered byte, if there is one.
    pub fn start(&self) -> Option<u64> {
        self.state().range.clone().next()
    }

    /// The first buffered batch.
    pub(in crate::log) fn first(&self) -> Option<Placed> {
        let state = self.state();
        (!state.range.is_empty()).then(|| state.batch_at(state.range.start))
    }

    /// Finds the buffered batch that contains `offset`. `floor` returns the position of that batch or an
    /// earlier one.
    pub(in crate::log) fn find(&self, offset: Offset, floor: impl FnOnce() -> u64) -> Option<Placed> {
        let state = Some(self.state()).filter(|state| !state.range.is_empty())?;
        let mut batch = Some(state.batch_at(state.last)).filter(|last| offset <= last.last_offset)?;
        if offset < batch.base_offset {
            batch = state.batch_at(floor().max(state.range.start));
        }
        while batch.last_offset < offset {
            batch = state.batch_at(batch.position + batch.size);
        }
        (batch.base_offset <= offset).then_some(batch)
    }

    /// Copies the buffered part of a read at position `at` into `buf`, and returns the range of `buf` that
    /// was filled. The bytes before that range are in the file.
    pub(super) fn read(&self, at: u64, buf: &mut [u8]) -> Range<usize> {
        let state = self.state();
        let (from, to) = (at.max(state.range.start), state.range.end.min(at + buf.len() as u64));
        if to <= from {
            return buf.len()..buf.len();
        }
        let place = (from - at) as usize..(to - at) as usize;
        state.copy(from, &mut buf[place.clone()]);
        place
    }

    /// Returns a copy of the buffered bytes with their position, if there are any.
    pub fn contents(&self) -> Option<(u64, Bytes)> {
        let state = Some(self.state()).filter(|state| !state.range.is_empty())?;
        let mut bytes = Vec::with_capacity((state.range.end - state.range.start) as usize);
        state.parts(state.range.start).for_each(|part| bytes.extend_from_slice(part));
        Some((state.range.start, bytes.into()))
    }

    /// Records that the file has all bytes below position `end`, and frees their pages.
    pub fn written(&self, end: u64) {
        let State { pages, origin, range, .. } = &mut *self.state();
        range.start = end.clamp(range.start, range.end);
        let count =
            if range.is_empty() { pages.len() } else { (range.start - *origin) as usize / PAGE_BYTES };
        if 0 < count {
            self.pool.free(pages.drain(..count));
            *origin += (count * PAGE_BYTES) as u64;
        }
    }
}

impl Drop for Tail {
    fn drop(&mut self) {
        if let Ok(state) = self.state.get_mut() {
            self.pool.free(state.pages.drain(..));
        }
    }
}
