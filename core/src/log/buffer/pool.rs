//! The memory of the write buffer: pages of one size, up to a limit.

use std::{
    collections::VecDeque,
    sync::{Mutex, MutexGuard},
};

use bytes::BytesMut;

pub(super) const PAGE_BYTES: usize = 4096;
/// Pages are cut from blocks of this size. Above 32 MiB, glibc maps an allocation separately, so that only its used part is
/// resident and freeing it returns the memory to the system.
const BLOCK_BYTES: usize = 33 << 20;
/// A pool up to this size has one block of its own size.
const SMALL_BYTES: usize = 1 << 20;

/// The pages that the tails of one node share.
#[derive(Debug)]
pub struct Pool {
    capacity_bytes: usize,
    pages: Mutex<Pages>,
}

#[derive(Debug, Default)]
struct Pages {
    /// The unused rest of the newest block.
    block: BytesMut,
    free: Vec<BytesMut>,
    lent: usize,
}

impl Pool {
    /// Creates a pool that has no memory until it is used.
    pub fn new(capacity_bytes: usize) -> Pool {
        Pool { capacity_bytes, pages: Mutex::default() }
    }

    fn pages(&self) -> MutexGuard<'_, Pages> {
        self.pages.lock().expect("no thread panics with the lock")
    }

    /// The limit of [`Pool::used_bytes`].
    pub fn capacity_bytes(&self) -> usize {
        self.capacity_bytes
    }

    /// The size of the pages that tails hold.
    pub fn used_bytes(&self) -> usize {
        self.pages().lent * PAGE_BYTES
    }

    /// Frees all memory, unless a page is in use.
    pub fn release(&self) {
        let mut pages = self.pages();
        let released = (pages.lent == 0).then(|| std::mem::take(&mut *pages));
        drop(pages);
        drop(released);
    }

    /// Appends `count` empty pages to `to`, and returns whether it had so many.
    pub(super) fn lend(&self, count: usize, to: &mut VecDeque<BytesMut>) -> bool {
        let Pages { block, free, lent } = &mut *self.pages();
        if self.capacity_bytes < (*lent + count) * PAGE_BYTES {
            return false;
        }
        *lent += count;
        let mut cut = || {
            if block.capacity() < PAGE_BYTES {
                let is_small = self.capacity_bytes <= SMALL_BYTES;
                *block = BytesMut::with_capacity(if is_small { self.capacity_bytes } else { BLOCK_BYTES });
            }
            let rest = block.split_off(PAGE_BYTES);
            std::mem::replace(block, rest)
        };
        to.extend((0..count).map(|_| free.pop().unwrap_or_else(&mut cut)));
        true
    }

    pub(super) fn take_back(&self, returned: impl Iterator<Item = BytesMut>) {
        let mut pages = self.pages();
        for mut page in returned {
            page.clear();
            pages.free.push(page);
            pages.lent -= 1;
        }
    }
}
