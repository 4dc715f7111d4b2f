//! The offset map of a compaction run: the latest offset of each key.

use twox_hash::XxHash3_128;

use crate::{planted, types::Offset};

/// The hash of a key. Producers do not know the seed, so they cannot construct keys that collide.
type Hash = (u64, u64);

/// A key's hash and the offset after its latest record. The offset is 0 in a free slot.
///
/// This is a tuple because `vec!` then gets zeroed pages from the kernel. For a struct it would fill the
/// memory itself, occupying a core and holding the partition's lock while it writes 100 MB.
type Slot = (Hash, i64);

/// Returns the number of slots needed for `keys` keys.
fn slots_for(keys: usize) -> usize {
    (keys / 7 * 8 + 16).next_power_of_two()
}

/// The last offset of each key, in bounded memory.
pub(super) struct OffsetMap {
    seed: u64,
    /// A hash table with linear probing. Its length is a power of two, and an eighth of the slots stay free.
    slots: Vec<Slot>,
    count: usize,
}

impl OffsetMap {
    /// Creates an empty table for `wanted` keys, or for as many as fit in `memory_bytes`.
    pub(super) fn new(seed: u64, wanted: usize, memory_bytes: usize) -> OffsetMap {
        let most = 1usize << (memory_bytes / size_of::<Slot>()).max(16).ilog2();
        OffsetMap { seed, slots: vec![Slot::default(); slots_for(wanted).min(most)], count: 0 }
    }

    /// Returns the slot that holds `key`, or the free slot where it belongs, and the key's hash.
    fn find(&self, key: &[u8]) -> (usize, Hash) {
        let hash = XxHash3_128::oneshot_with_seed(self.seed, key);
        let key = (hash as u64, (hash >> 64) as u64);
        let mut at = key.0 as usize & (self.slots.len() - 1);
        while self.slots[at].1 != 0 && self.slots[at].0 != key {
            at = (at + 1) & (self.slots.len() - 1);
        }
        (at, key)
    }

    /// Whether `keys` more keys fit, even if all of them are new. An empty table grows to fit the first
    /// batch, so that every run makes progress.
    pub(super) fn make_capacity(&mut self, keys: usize) -> bool {
        if self.count == 0 && self.slots.len() < slots_for(keys) {
            self.slots = vec![Slot::default(); slots_for(keys)];
        }
        self.count + keys <= self.slots.len() / 8 * 7
    }

    /// Records the latest offset of `key`. Offsets must ascend. A new key that does not fit is ignored, so
    /// its older records are retained.
    pub(super) fn insert(&mut self, key: &[u8], offset: Offset) {
        let (at, key) = self.find(key);
        if self.slots[at].1 == 0 {
            if self.slots.len() / 8 * 7 <= self.count {
                return;
            }
            self.count += 1;
        }
        self.slots[at] = (key, offset.0 + 1);
    }

    /// Whether a record after `offset` has the same key.
    pub(super) fn is_replaced(&self, key: &[u8], offset: Offset) -> bool {
        let next_offset = self.slots[self.find(key).0].1;
        planted!("compaction/removes-the-last": next_offset = if next_offset == 0 { 0 } else { next_offset + 1 });
        offset.0 + 1 < next_offset
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_found_up_to_the_capacity() {
        let mut latest = OffsetMap::new(3, 1_000, 24 * 100);
        for n in 0..200i64 {
            latest.insert(&(n % 90).to_be_bytes(), Offset(n));
        }
        assert_eq!((latest.count, latest.make_capacity(1)), (56, false));
        for n in 0..56i64 {
            let last = if n < 20 { 180 + n } else { 90 + n };
            let is_replaced = |offset| latest.is_replaced(&n.to_be_bytes(), Offset(offset));
            assert_eq!((is_replaced(last - 1), is_replaced(last)), (true, false), "{n}");
        }
        assert!(!latest.is_replaced(&80i64.to_be_bytes(), Offset(0)), "the key was not inserted");
    }

    #[test]
    fn the_map_grows_to_fit_the_first_batch() {
        let mut latest = OffsetMap::new(3, 10, 24 * 100);
        assert!(latest.make_capacity(1_000));
        (0..1_000i64).for_each(|n| latest.insert(&n.to_be_bytes(), Offset(n)));
        assert!((0..1_000i64).all(|n| latest.is_replaced(&n.to_be_bytes(), Offset(n - 1))));
    }
}
