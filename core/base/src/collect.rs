//! Builds a `BTreeMap` or `BTreeSet` by insertion.
//!
//! `collect()` sorts the items first. That compiles about 10 KB of sorting code for each type of item in each crate, which was a
//! tenth of the program. The results are equal: of two values with one key, the later stays.

use std::collections::{BTreeMap, BTreeSet};

/// Like [`FromIterator`], without the sort.
pub trait FromItems<T> {
    /// Inserts the items in their order.
    fn from_items(items: impl IntoIterator<Item = T>) -> Self;
}

impl<K: Ord, V> FromItems<(K, V)> for BTreeMap<K, V> {
    fn from_items(items: impl IntoIterator<Item = (K, V)>) -> Self {
        let mut map = BTreeMap::new();
        map.extend(items);
        map
    }
}

impl<T: Ord> FromItems<T> for BTreeSet<T> {
    fn from_items(items: impl IntoIterator<Item = T>) -> Self {
        let mut set = BTreeSet::new();
        set.extend(items);
        set
    }
}

/// Adds [`CollectTree::collect_tree`] to iterators.
pub trait CollectTree: Iterator + Sized {
    /// Like [`Iterator::collect`], without the sort.
    fn collect_tree<C: FromItems<Self::Item>>(self) -> C {
        C::from_items(self)
    }
}

impl<I: Iterator> CollectTree for I {}
