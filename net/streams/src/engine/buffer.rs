//! Scratch space for keys and values, which is reused so that a record costs no allocation.

use std::{
    cell::RefCell,
    ops::{Deref, DerefMut},
};

/// A buffer that has grown beyond this is freed instead.
const KEPT_MAX_BYTES: usize = 64 << 10;

thread_local! {
    static FREE: RefCell<Vec<Vec<u8>>> = const { RefCell::new(Vec::new()) };
}

/// An empty vector from the thread's pool, which it returns to when dropped.
pub(crate) struct Buffer(Vec<u8>);

impl Buffer {
    pub(crate) fn new() -> Buffer {
        Buffer(FREE.with_borrow_mut(Vec::pop).unwrap_or_default())
    }

    pub(crate) fn of(bytes: &[u8]) -> Buffer {
        Buffer::new().with(bytes)
    }

    pub(crate) fn with(mut self, bytes: &[u8]) -> Buffer {
        self.0.extend_from_slice(bytes);
        self
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        if self.0.capacity() <= KEPT_MAX_BYTES {
            self.0.clear();
            FREE.with_borrow_mut(|free| free.push(std::mem::take(&mut self.0)));
        }
    }
}

impl Deref for Buffer {
    type Target = Vec<u8>;

    #[inline]
    fn deref(&self) -> &Vec<u8> {
        &self.0
    }
}

impl DerefMut for Buffer {
    #[inline]
    fn deref_mut(&mut self) -> &mut Vec<u8> {
        &mut self.0
    }
}
