//! The write buffer's memory: a bounded pool of fixed-size pages.

use std::{
    collections::VecDeque,
    sync::{Mutex, MutexGuard},
};

use bytes::BytesMut;

pub(super) const PAGE_BYTES: usize = 4096;
/// The size of the blocks from which pages are allocated. Above 32 MiB, glibc maps an allocation separately,
/// so that only its used part is resident and freeing it returns the memory to the system.
const BLOCK_BYTES: usize = 33 << 20;
/// A pool up to this size allocates its whole capacity as a single block.
const SMALL_BYTES: usize = 1 << 20;

/// The pages that the tails of one node share.
#[derive(Debug)]
pub struct Pool {
    capacity_bytes: usize,
    pages: Mutex<Pages>,
}

#[derive(Debug, Default)]
struct Pages {
    /// The unused remainder of the newest block.
    block: BytesMut,
    free: Vec<BytesMut>,
    in_use: usize,
}

impl Pool {
    /// Creates a pool. No memory is allocated until first use.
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

    /// The size at which a tail is written. A cloud volume counts up to 256 KiB as one write.
    pub fn due_bytes(&self) -> usize {
        (self.capacity_bytes / 4).clamp(64 << 10, 256 << 10)
    }

    /// The total size of the pages in use by tails.
    pub fn used_bytes(&self) -> usize {
        self.pages().in_use * PAGE_BYTES
    }

    /// Frees all memory, unless a page is in use.
    pub fn release(&self) {
        let mut pages = self.pages();
        let released = (pages.in_use == 0).then(|| std::mem::take(&mut *pages));
        drop(pages);
        drop(released);
    }

    /// Appends `count` empty pages to `to`. Returns `false` if that would exceed the pool's capacity.
    pub(super) fn allocate(&self, count: usize, to: &mut VecDeque<BytesMut>) -> bool {
        let Pages { block, free, in_use } = &mut *self.pages();
        if self.capacity_bytes < (*in_use + count) * PAGE_BYTES {
            return false;
        }
        *in_use += count;
        let mut split_page = || {
            if block.capacity() < PAGE_BYTES {
                let is_small = self.capacity_bytes <= SMALL_BYTES;
                *block = BytesMut::with_capacity(if is_small { self.capacity_bytes } else { BLOCK_BYTES });
            }
            let rest = block.split_off(PAGE_BYTES);
            std::mem::replace(block, rest)
        };
        to.extend((0..count).map(|_| free.pop().unwrap_or_else(&mut split_page)));
        true
    }

    pub(super) fn free(&self, returned: impl Iterator<Item = BytesMut>) {
        let mut pages = self.pages();
        for mut page in returned {
            page.clear();
            pages.free.push(page);
            pages.in_use -= 1;
        }
    }
}
