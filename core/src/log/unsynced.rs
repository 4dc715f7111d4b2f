//! Tracks the partitions that may have acknowledged records before syncing them.
//!
//! A topic that relies on the page cache acknowledges records as soon as they are written, so a power loss
//! can lose them. The replica must not be considered complete afterwards. Each such partition is therefore
//! recorded durably in a file in the log directory before its first unsynced acknowledgement.
//!
//! The file also records the boot and mount ids. If both are unchanged after a restart, the page cache still
//! has all the records.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message as _;

use crate::{
    collect::CollectTree,
    env::{Disk, Env},
    framed::{frame, unframe},
    types::{PartitionId, PartitionIndex, Uuid},
};

/// The file's name.
pub const UNSYNCED_FILE: &str = ".ottla-unsynced";

/// Identifies a disk's page cache by the boot id and mount id. The mount id is needed because a failed volume
/// can be remounted without a reboot.
pub fn cache_id(env: &impl Env, disk: &impl Disk) -> Uuid {
    Uuid((u128::from_be_bytes(env.boot_id().0) ^ u128::from(disk.mount_id())).to_be_bytes())
}

/// The contents of the file: the partitions, and the [`cache_id`] under which each was recorded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Unsynced(BTreeMap<PartitionId, Uuid>);

#[derive(Clone, PartialEq, prost::Message)]
struct Stored {
    #[prost(message, repeated, tag = "1")]
    partitions: Vec<StoredPartition>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct StoredPartition {
    #[prost(bytes = "vec", tag = "1")]
    topic_id: Vec<u8>,
    #[prost(int32, tag = "2")]
    index: i32,
    #[prost(bytes = "vec", tag = "3")]
    boot: Vec<u8>,
}

impl Unsynced {
    /// Records a partition under the given [`cache_id`].
    pub fn insert(&mut self, partition: PartitionId, cache: Uuid) {
        self.0.insert(partition, cache);
    }

    /// Returns the partitions that may have lost records: those recorded under a different [`cache_id`], or
    /// all of them if the page cache cannot be trusted.
    pub fn in_doubt(&self, cache: Uuid, cache_in_doubt: bool) -> BTreeSet<PartitionId> {
        self.0
            .iter()
            .filter(|(_, noted)| cache_in_doubt || **noted != cache)
            .map(|(partition, _)| *partition)
            .collect_tree()
    }

    /// Encodes and frames the file's contents.
    pub fn to_file(&self) -> Vec<u8> {
        let stored = |(PartitionId { topic, index }, boot): (&PartitionId, &Uuid)| StoredPartition {
            topic_id: topic.0.to_vec(),
            index: index.0,
            boot: boot.0.to_vec(),
        };
        frame(&Stored { partitions: self.0.iter().map(stored).collect() }.encode_to_vec())
    }

    /// Decodes the file, or returns `None` if it is corrupt.
    pub fn from_file(bytes: &[u8]) -> Option<Unsynced> {
        let stored = Stored::decode(unframe(bytes)?).ok()?;
        let read = |p: StoredPartition| {
            let (topic, boot) = (p.topic_id.try_into().ok()?, p.boot.try_into().ok()?);
            Some((PartitionId { topic: Uuid(topic), index: PartitionIndex(p.index) }, Uuid(boot)))
        };
        stored.partitions.into_iter().map(read).collect::<Option<_>>().map(Unsynced)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_from_another_boot_are_suspect() {
        let (now, before) = (Uuid([1; 16]), Uuid([2; 16]));
        let [kept, lost] =
            [0, 3].map(|index| PartitionId { topic: Uuid([7; 16]), index: PartitionIndex(index) });
        let mut noted = Unsynced::default();
        noted.insert(kept, now);
        noted.insert(lost, before);
        let file = noted.to_file();
        assert_eq!(Unsynced::from_file(&file), Some(noted.clone()));
        assert_eq!(noted.in_doubt(now, false), [lost].into());
        assert_eq!(noted.in_doubt(now, true), [kept, lost].into());
        for at in 0..file.len() {
            let mut damaged = file.clone();
            damaged[at] ^= 1;
            assert_eq!(Unsynced::from_file(&damaged), None);
        }
    }
}
