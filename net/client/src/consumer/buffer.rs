//! The records that a consumer has fetched and not yet returned.

use std::collections::{BTreeMap, VecDeque};

use super::{ConsumerRecord, Key};

/// Holds records by partition, so that finding a position or dropping a partition does not depend on how many there are.
#[derive(Default)]
pub(super) struct Buffer {
    /// No queue is empty.
    queues: BTreeMap<Key, VecDeque<ConsumerRecord>>,
    /// The partitions in the order of their arrival. It may still name some that were discarded.
    order: VecDeque<Key>,
}

impl Buffer {
    pub(super) fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }

    /// Appends records of one partition.
    pub(super) fn push(&mut self, key: Key, mut records: VecDeque<ConsumerRecord>) {
        if let Some(queue) = self.queues.get_mut(&key) {
            queue.append(&mut records);
        } else if !records.is_empty() {
            self.order.push_back(key.clone());
            self.queues.insert(key, records);
        }
    }

    /// The next record of a partition.
    pub(super) fn first(&self, key: &Key) -> Option<&ConsumerRecord> {
        self.queues.get(key)?.front()
    }

    pub(super) fn discard(&mut self, key: &Key) {
        self.queues.remove(key);
    }

    /// Removes up to `max` records from the front.
    pub(super) fn take(&mut self, max: usize) -> Vec<ConsumerRecord> {
        let mut taken: Vec<ConsumerRecord> = Vec::new();
        while let Some(key) = self.order.front() {
            let wanted = max - taken.len();
            if let Some(queue) = self.queues.get_mut(key).filter(|queue| queue.len() > wanted) {
                taken.extend(queue.drain(..wanted));
                break;
            }
            let whole: Vec<ConsumerRecord> = self.queues.remove(key).unwrap_or_default().into();
            if taken.is_empty() {
                taken = whole;
            } else {
                taken.extend(whole);
            }
            self.order.pop_front();
        }
        taken
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_leave_in_their_order_of_arrival_and_each_partition_knows_its_next() {
        let key = |partition: i32| ("t".to_owned(), partition);
        let mut buffer = Buffer::default();
        for (partition, offsets) in [(2, 0..3), (0, 5..7), (3, 9..9), (1, 7..9)] {
            let record = |offset| ConsumerRecord { partition, offset, ..ConsumerRecord::default() };
            buffer.push(key(partition), offsets.map(record).collect());
        }
        let offsets = |records: Vec<ConsumerRecord>| records.iter().map(|r| r.offset).collect::<Vec<_>>();
        assert_eq!(offsets(buffer.take(2)), [0, 1]);
        let next = [0, 1, 2, 3].map(|partition| buffer.first(&key(partition)).map(|record| record.offset));
        assert_eq!(next, [Some(5), Some(7), Some(2), None]);
        buffer.discard(&key(0));
        assert_eq!(offsets(buffer.take(2)), [2, 7]);
        assert_eq!(offsets(buffer.take(usize::MAX)), [8]);
        assert!(buffer.is_empty());
    }
}
