//! Where each key of some records was written last.

use twox_hash::XxHash3_128;

use crate::{planted, types::Offset};

/// The hash of a key. Writers do not know the seed, so they cannot make two keys that are taken for one.
type Hash = (u64, u64);

/// A key, and the offset behind its last record; 0 where a place is free. `vec!` takes zeroed pages from the kernel for a tuple,
/// but would fill them for a struct: that holds a core, and the partition's lock, for as long as 100 MB take.
type Place = (Hash, i64);

/// How many places so many keys need.
fn places_for(keys: usize) -> usize {
    (keys / 7 * 8 + 16).next_power_of_two()
}

/// The last offset of each key, in bounded memory.
pub(super) struct Latest {
    seed: u64,
    /// A power of two of them, an eighth of which stay free. A key lies at the place that its hash names, or behind it.
    places: Vec<Place>,
    count: usize,
}

impl Latest {
    /// An empty table for `wanted` keys, or for as many as fit into `memory_bytes`.
    pub(super) fn new(seed: u64, wanted: usize, memory_bytes: usize) -> Latest {
        let most = 1usize << (memory_bytes / size_of::<Place>()).max(16).ilog2();
        Latest { seed, places: vec![Place::default(); places_for(wanted).min(most)], count: 0 }
    }

    /// Where a key lies, or would lie.
    fn find(&self, key: &[u8]) -> (usize, Hash) {
        let hash = XxHash3_128::oneshot_with_seed(self.seed, key);
        let key = (hash as u64, (hash >> 64) as u64);
        let mut at = key.0 as usize & (self.places.len() - 1);
        while self.places[at].1 != 0 && self.places[at].0 != key {
            at = (at + 1) & (self.places.len() - 1);
        }
        (at, key)
    }

    /// Whether so many more keys find room, even if all of them are new. Those of the first batch always do, so that a run gets
    /// on.
    pub(super) fn finds_room(&mut self, keys: usize) -> bool {
        if self.count == 0 && self.places.len() < places_for(keys) {
            self.places = vec![Place::default(); places_for(keys)];
        }
        self.count + keys <= self.places.len() / 8 * 7
    }

    /// Notes a key; offsets ascend. One that finds no room has replaced nothing.
    pub(super) fn note(&mut self, key: &[u8], offset: Offset) {
        let (at, key) = self.find(key);
        if self.places[at].1 == 0 {
            if self.places.len() / 8 * 7 <= self.count {
                return;
            }
            self.count += 1;
        }
        self.places[at] = (key, offset.0 + 1);
    }

    /// Whether a later record has the key.
    pub(super) fn is_replaced(&self, key: &[u8], offset: Offset) -> bool {
        let behind = self.places[self.find(key).0].1;
        planted!("compaction/removes-the-last": behind = if behind == 0 { 0 } else { behind + 1 });
        offset.0 + 1 < behind
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_found_as_long_as_there_is_room() {
        let mut latest = Latest::new(3, 1_000, 24 * 100);
        for n in 0..200i64 {
            latest.note(&(n % 90).to_be_bytes(), Offset(n));
        }
        assert_eq!((latest.count, latest.finds_room(1)), (56, false));
        for n in 0..56i64 {
            let last = if n < 20 { 180 + n } else { 90 + n };
            let is_replaced = |offset| latest.is_replaced(&n.to_be_bytes(), Offset(offset));
            assert_eq!((is_replaced(last - 1), is_replaced(last)), (true, false), "{n}");
        }
        assert!(!latest.is_replaced(&80i64.to_be_bytes(), Offset(0)), "it was not noted");
    }

    #[test]
    fn a_first_batch_finds_room_for_all_its_keys() {
        let mut latest = Latest::new(3, 10, 24 * 100);
        assert!(latest.finds_room(1_000));
        (0..1_000i64).for_each(|n| latest.note(&n.to_be_bytes(), Offset(n)));
        assert!((0..1_000i64).all(|n| latest.is_replaced(&n.to_be_bytes(), Offset(n - 1))));
    }
}
