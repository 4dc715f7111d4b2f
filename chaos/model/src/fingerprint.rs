//! 128-bit fingerprints of states, and parts of a state that are copied and hashed only when they change.

use std::{
    cell::Cell,
    hash::{Hash, Hasher},
    ops::{Deref, DerefMut},
    rc::Rc,
};

use twox_hash::XxHash3_128;

/// Collects what a value feeds to its hasher.
struct Collected(Vec<u8>);

impl Hasher for Collected {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    fn finish(&self) -> u64 {
        XxHash3_128::oneshot(&self.0) as u64
    }
}

pub(crate) fn fingerprint(value: &impl Hash) -> u128 {
    let mut bytes = Collected(Vec::with_capacity(1_024));
    value.hash(&mut bytes);
    XxHash3_128::oneshot(&bytes.0)
}

/// A part of a state. Its successors share it, and its fingerprint, until one of them borrows it mutably.
#[derive(Clone)]
pub(crate) struct Shared<T>(Rc<(T, Cell<Option<u128>>)>);

impl<T> Shared<T> {
    pub(crate) fn new(value: T) -> Shared<T> {
        Shared(Rc::new((value, Cell::new(None))))
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        let (value, _) = &*self.0;
        value
    }
}

impl<T: Clone> DerefMut for Shared<T> {
    fn deref_mut(&mut self) -> &mut T {
        let (value, known) = Rc::make_mut(&mut self.0);
        known.set(None);
        value
    }
}

impl<T: Hash> Hash for Shared<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let (value, known) = &*self.0;
        let print = known.get().unwrap_or_else(|| fingerprint(value));
        known.set(Some(print));
        state.write_u128(print);
    }
}
