//! Orders the records of a key that has moved to another partition, as keys do when a topic gets more partitions.

use std::collections::BTreeMap;

use bytes::Bytes;

/// Offsets order the records within a partition. Between partitions, only their timestamps can.
#[derive(Default)]
pub(super) struct MovedKeys(BTreeMap<Bytes, Seen>);

struct Seen {
    /// The partition and timestamp of the record that counts.
    partition: i32,
    timestamp: i64,
    /// The other partitions that have the key.
    others: Vec<i32>,
}

impl MovedKeys {
    /// Notes a record, and returns whether it counts. It does not if another partition has had a newer one.
    pub(super) fn admit(&mut self, key: &[u8], partition: i32, timestamp: i64) -> bool {
        let Some(seen) = self.0.get_mut(key) else {
            // A slice would keep the whole fetch response in memory.
            self.0.insert(Bytes::copy_from_slice(key), Seen { partition, timestamp, others: Vec::new() });
            return true;
        };
        let counts = partition == seen.partition || seen.timestamp <= timestamp;
        if partition != seen.partition {
            let outdated = if counts { seen.partition } else { partition };
            seen.others.retain(|other| ![partition, seen.partition].contains(other));
            seen.others.push(outdated);
        }
        if counts {
            (seen.partition, seen.timestamp) = (partition, timestamp);
        }
        counts
    }

    /// The partitions in which a key has been seen.
    pub(super) fn partitions_of(&self, key: &[u8]) -> Vec<i32> {
        self.0.get(key).map(|seen| [&[seen.partition], &seen.others[..]].concat()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_last_write_wins_in_whatever_order_partitions_are_read(
            written_to in prop::collection::vec(0..3i32, 1..12),
            turns in prop::collection::vec(0..3i32, 0..30),
        ) {
            let mut unread: Vec<(i32, i64)> = written_to.iter().copied().zip(0..).collect();
            let (mut keys, mut value) = (MovedKeys::default(), None);
            for partition in turns.into_iter().chain((0..3).cycle().take(36)) {
                if let Some(at) = unread.iter().position(|record| record.0 == partition) {
                    let (_, time) = unread.remove(at);
                    value = if keys.admit(b"key", partition, time) { Some(time) } else { value };
                }
            }
            prop_assert_eq!(value, Some(written_to.len() as i64 - 1));
            let mut seen = keys.partitions_of(b"key");
            seen.sort_unstable();
            prop_assert_eq!(seen, (0..3).filter(|partition| written_to.contains(partition)).collect::<Vec<_>>());
        }
    }
}
