//! Committed offsets: commit, fetch, delete, expire.

use std::collections::{BTreeMap, BTreeSet};

use super::records::{CommittedOffset, OffsetKey, Record};
use crate::{
    collect::CollectTree,
    log::retention_clock::Expiry,
    types::{PartitionIndex, ProducerId, Timestamp},
};

/// The offsets of all groups, by group, topic and partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Offsets(BTreeMap<String, Committed>);

/// The offsets of a group.
pub type Committed = BTreeMap<(String, PartitionIndex), CommittedOffset>;

impl Offsets {
    /// Applies an offset commit or a tombstone.
    pub fn replay(&mut self, key: &OffsetKey, value: Option<&CommittedOffset>) {
        let place = (key.topic.clone(), key.partition);
        match value {
            Some(offset) => {
                self.0.entry(key.group.clone()).or_default().insert(place, offset.clone());
            }
            None => {
                if let Some(committed) = self.0.get_mut(&key.group) {
                    committed.remove(&place);
                    if committed.is_empty() {
                        self.0.remove(&key.group);
                    }
                }
            }
        }
    }

    /// The offsets of a group; `None` if it has none.
    pub fn of(&self, group: &str) -> Option<&Committed> {
        self.0.get(group)
    }

    /// The groups that have offsets.
    pub fn groups(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Returns tombstones for the group's offsets that match `ends`.
    pub fn tombstones(
        &self,
        group: &str,
        mut ends: impl FnMut(&str, PartitionIndex, &CommittedOffset) -> bool,
    ) -> Vec<Record> {
        let committed = self.0.get(group).into_iter().flatten();
        let ended = committed.filter(|((topic, partition), offset)| ends(topic, *partition, offset));
        ended
            .map(|((topic, partition), _)| {
                let key = OffsetKey { group: group.to_owned(), topic: topic.clone(), partition: *partition };
                Record::Offset(key, None)
            })
            .collect()
    }

    /// Returns tombstones for all groups' offsets in `topic` that match `ends`. Does not scan other topics.
    pub fn tombstones_in(&self, topic: &str, ends: impl Fn(&CommittedOffset) -> bool) -> Vec<Record> {
        let (first, last) =
            ((topic.to_owned(), PartitionIndex(i32::MIN)), (topic.to_owned(), PartitionIndex(i32::MAX)));
        let mut records = Vec::new();
        for (group, committed) in &self.0 {
            for ((topic, partition), _) in committed.range(&first..=&last).filter(|(_, offset)| ends(offset))
            {
                let key = OffsetKey { group: group.clone(), topic: topic.clone(), partition: *partition };
                records.push(Record::Offset(key, None));
            }
        }
        records
    }

    /// Returns records that lower each committed offset beyond the end of its log to that end. `end_of`
    /// returns a partition's log end offset, if known.
    pub fn beyond(
        &self,
        end_of: impl Fn(&str, PartitionIndex, &CommittedOffset) -> Option<i64>,
    ) -> Vec<Record> {
        let mut records = Vec::new();
        for (group, committed) in &self.0 {
            for ((topic, partition), offset) in committed {
                let end = end_of(topic, *partition, offset).filter(|end| *end < offset.offset);
                records.extend(end.map(|end| {
                    let key = OffsetKey { group: group.clone(), topic: topic.clone(), partition: *partition };
                    Record::Offset(
                        key,
                        Some(CommittedOffset { offset: end, leader_epoch: -1, ..offset.clone() }),
                    )
                }));
            }
        }
        records
    }

    /// Returns tombstones for the group's expired offsets (KIP-211), except in partitions that match `keeps`.
    ///
    /// An expiry time that the client set takes precedence. Otherwise the retention period runs from the commit
    /// or from `base`, the time when the group's members last changed, whichever is later.
    pub fn expired(
        &self,
        group: &str,
        base: Option<Timestamp>,
        keeps: impl Fn(&str, PartitionIndex) -> bool,
        retention_ms: i64,
        expiry: Expiry,
    ) -> Vec<Record> {
        self.tombstones(group, |topic, index, offset| {
            let is_over = match offset.expires {
                Some(expires) => {
                    expiry.is_over(offset.committed, expires.0.saturating_sub(offset.committed.0))
                }
                None => expiry.is_over(offset.committed.max(base.unwrap_or(offset.committed)), retention_ms),
            };
            is_over && !keeps(topic, index)
        })
    }
}

/// Pending transactional offsets. Each takes effect when its transaction commits, unless an offset that is
/// later in the log has been committed by then.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct OpenOffsets {
    /// The offsets by producer, each with a sequence number that gives its order in the log.
    offsets: BTreeMap<ProducerId, BTreeMap<OffsetKey, (u64, CommittedOffset)>>,
    count: u64,
}

impl OpenOffsets {
    /// Adds an offset from an open transaction.
    pub fn add(&mut self, producer: ProducerId, key: &OffsetKey, offset: &CommittedOffset) {
        self.count += 1;
        self.offsets.entry(producer).or_default().insert(key.clone(), (self.count, offset.clone()));
    }

    /// Discards the pending offsets for `key`, because a later record in the log supersedes them.
    pub fn is_followed(&mut self, key: &OffsetKey) {
        crate::planted!("group/open-offset-overrides-a-later-one", return;);
        self.offsets.values_mut().for_each(|offsets| drop(offsets.remove(key)));
    }

    /// Removes and returns the offsets of a producer whose transaction has ended.
    pub fn end(&mut self, producer: ProducerId, is_committed: bool) -> Vec<(OffsetKey, CommittedOffset)> {
        let mut ended = Vec::new();
        for (key, (place, offset)) in self.offsets.remove(&producer).unwrap_or_default() {
            if is_committed {
                for others in self.offsets.values_mut() {
                    if others.get(&key).is_some_and(|(other, _)| *other < place) {
                        others.remove(&key);
                    }
                }
            }
            ended.push((key, offset));
        }
        ended
    }

    /// Returns tombstones for the pending offsets that match `ends`, in partitions that have no committed
    /// offset.
    pub fn tombstones(
        &self,
        committed: &Offsets,
        ends: impl Fn(&OffsetKey, &CommittedOffset) -> bool,
    ) -> Vec<Record> {
        let open = self.offsets.values().flatten().filter(|(key, (_, offset))| ends(key, offset));
        let keys: BTreeSet<&OffsetKey> = open.map(|(key, _)| key).collect_tree();
        let is_committed = |key: &OffsetKey| {
            committed.of(&key.group).is_some_and(|c| c.contains_key(&(key.topic.clone(), key.partition)))
        };
        let left = keys.into_iter().filter(|key| !is_committed(key));
        left.map(|key| Record::Offset(key.clone(), None)).collect()
    }

    /// Returns the groups that have pending offsets.
    pub fn groups(&self) -> impl Iterator<Item = &str> {
        self.offsets.values().flat_map(BTreeMap::keys).map(|key| key.group.as_str())
    }

    /// Whether an open transaction may change the offset of a partition.
    pub fn has(&self, group: &str, topic: &str, partition: PartitionIndex) -> bool {
        let is_it = |key: &OffsetKey| key.partition == partition && key.topic == topic && key.group == group;
        self.offsets.values().any(|offsets| offsets.keys().any(is_it))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Uuid;

    fn offset(offset: i64) -> CommittedOffset {
        let (metadata, committed) = (String::new(), Timestamp(0));
        CommittedOffset { offset, leader_epoch: -1, metadata, committed, expires: None, topic_id: Uuid::ZERO }
    }

    #[test]
    fn the_latest_in_the_log_counts_whichever_transaction_ends_first() {
        let key = OffsetKey { group: "g".into(), topic: "t".into(), partition: PartitionIndex(0) };
        let [first, second] = [ProducerId(1), ProducerId(2)];
        let mut open = OpenOffsets::default();
        open.add(first, &key, &offset(10));
        open.add(second, &key, &offset(20));
        assert!(open.has("g", "t", PartitionIndex(0)) && !open.has("g", "t", PartitionIndex(1)));
        assert_eq!(open.end(second, true), [(key.clone(), offset(20))]);
        assert_eq!(open.end(first, true), []);
        open.add(first, &key, &offset(30));
        open.is_followed(&key);
        assert_eq!(open.end(first, true), []);
        open.add(first, &key, &offset(40));
        open.add(second, &key, &offset(50));
        open.end(second, false);
        assert_eq!(open.end(first, true), [(key, offset(40))]);
    }
}
