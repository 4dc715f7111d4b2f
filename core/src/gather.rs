//! An older spelling of `collect` for ordered maps and sets, for programs that still use it.

use std::collections::{BTreeMap, BTreeSet};

/// An ordered map or set of items `T`.
pub trait Ordered<T>: Default {
    /// Adds an item. In a map its value replaces that of an earlier item with the same key.
    fn add(&mut self, item: T);
}

impl<K: Ord, V> Ordered<(K, V)> for BTreeMap<K, V> {
    fn add(&mut self, (key, value): (K, V)) {
        self.insert(key, value);
    }
}

impl<T: Ord> Ordered<T> for BTreeSet<T> {
    fn add(&mut self, item: T) {
        self.insert(item);
    }
}

/// `collect` for ordered maps and sets.
pub trait Gather: Iterator + Sized {
    /// Returns the map or set of all items.
    #[deprecated(note = "use `collect`")]
    fn gather<C: Ordered<Self::Item>>(self) -> C {
        let mut all = C::default();
        for item in self {
            all.add(item);
        }
        all
    }
}

impl<I: Iterator> Gather for I {}
