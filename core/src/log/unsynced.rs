//! The partitions that may have acknowledged records that no sync has covered.
//!
//! A topic with page-cache flush acknowledges records once they are written, and a power loss may take them.
//! A replica that comes back from one must not pass for complete. So a file of the log directory names each
//! partition, durably, before its first such acknowledgement. The file also notes the kernel's boot and the
//! mount: a process that is started again under the same ones finds everything in the page cache.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message as _;

use crate::{
    env::{Disk, Env},
    framed::{frame, unframe},
    types::{PartitionId, PartitionIndex, Uuid},
};

/// The file's name.
pub const UNSYNCED_FILE: &str = ".ottla-unsynced";

/// Names the page cache of a disk: the boot, told apart by the mount. A volume that has failed is mounted again without a boot.
pub fn cache_id(env: &impl Env, disk: &impl Disk) -> Uuid {
    Uuid((u128::from_be_bytes(env.boot_id().0) ^ u128::from(disk.mount_id())).to_be_bytes())
}

/// The contents of the file: the partitions, and the [`cache_id`] under which each was noted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Unsynced(BTreeMap<PartitionId, Uuid>);

#[derive(Clone, PartialEq, prost::Message)]
struct Stored {
    #[prost(message, repeated, tag = "1")]
    partitions: Vec<StoredPlace>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct StoredPlace {
    #[prost(bytes = "vec", tag = "1")]
    topic_id: Vec<u8>,
    #[prost(int32, tag = "2")]
    index: i32,
    #[prost(bytes = "vec", tag = "3")]
    boot: Vec<u8>,
}

impl Unsynced {
    /// Notes a partition.
    pub fn insert(&mut self, place: PartitionId, cache: Uuid) {
        self.0.insert(place, cache);
    }

    /// The partitions that may lack something in the page cache of this [`cache_id`]: all that were noted under another one, and
    /// the others where the page cache cannot be believed.
    pub fn in_doubt(&self, cache: Uuid, cache_in_doubt: bool) -> BTreeSet<PartitionId> {
        self.0
            .iter()
            .filter(|(_, noted)| cache_in_doubt || **noted != cache)
            .map(|(place, _)| *place)
            .collect()
    }

    /// The file's bytes, framed.
    pub fn to_file(&self) -> Vec<u8> {
        let stored = |(PartitionId { topic, index }, boot): (&PartitionId, &Uuid)| StoredPlace {
            topic_id: topic.0.to_vec(),
            index: index.0,
            boot: boot.0.to_vec(),
        };
        frame(&Stored { partitions: self.0.iter().map(stored).collect() }.encode_to_vec())
    }

    /// Reads the file; `None` if it is damaged.
    pub fn from_file(bytes: &[u8]) -> Option<Unsynced> {
        let stored = Stored::decode(unframe(bytes)?).ok()?;
        let read = |p: StoredPlace| {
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
    fn what_was_noted_under_another_kernel_is_in_doubt() {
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
