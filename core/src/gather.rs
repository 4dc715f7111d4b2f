//! Builds ordered maps and sets from iterators.
//!
//! `collect` sorts the items first, and so compiles a sort for each place that calls it. These sorts were a tenth of the
//! program's code. [`Gather::gather`] inserts the items one by one, with the same result.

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
    fn gather<C: Ordered<Self::Item>>(self) -> C {
        let mut all = C::default();
        for item in self {
            all.add(item);
        }
        all
    }
}

impl<I: Iterator> Gather for I {}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_result_is_that_of_collect(items: Vec<(u8, u8)>) {
            let items = || items.iter().copied();
            prop_assert_eq!(items().gather::<BTreeMap<_, _>>(), items().collect());
            prop_assert_eq!(items().gather::<BTreeSet<_>>(), items().collect());
        }
    }
}
