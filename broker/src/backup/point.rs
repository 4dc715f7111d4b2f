//! What a restore point stores, and its keys in the bucket.

use super::producers::Producers;
use crate::remote::bucket::{Bucket, BucketError};
use ottla_core::{
    controller::Image,
    env::Env,
    remote::envelope::{self, Kind},
};
use ottla_core::{
    controller::records::Record,
    types::{PartitionId, PartitionIndex, Uuid},
};
use std::collections::BTreeMap;

/// The folder of restore points.
pub(crate) const POINTS: &str = "backup/points/";
/// The folder of catalogs.
pub(crate) const CATALOGS: &str = "backup/catalogs/";

/// The name of a restore point or of a catalog. Names sort by the owner's generation, and then by time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Name {
    pub(crate) generation: u32,
    pub(crate) time_ms: i64,
    /// Keeps two brokers from choosing the same name.
    pub(crate) random: u64,
}

impl Name {
    pub(crate) fn key(&self, folder: &str) -> String {
        format!("{folder}{:010}-{:015}-{:016x}", self.generation, self.time_ms.max(0), self.random)
    }

    /// Returns `None` for a key that is not in `folder`, or that Ottla did not write.
    pub(crate) fn parse(folder: &str, key: &str) -> Option<Name> {
        let mut parts = key.strip_prefix(folder)?.split('-');
        let name = Name {
            generation: parts.next()?.parse().ok()?,
            time_ms: parts.next()?.parse().ok()?,
            random: u64::from_str_radix(parts.next()?, 16).ok()?,
        };
        (name.key(folder) == key).then_some(name)
    }
}

/// The names in the folder of points or of catalogs, oldest first.
pub(crate) async fn names<E: Env>(bucket: &Bucket<E>, folder: &str) -> Result<Vec<Name>, BucketError> {
    let mut names = Vec::from_iter(
        bucket.list(folder).await?.iter().filter_map(|object| Name::parse(folder, &object.key)),
    );
    names.sort_unstable();
    Ok(names)
}

pub(crate) async fn read<E: Env>(bucket: &Bucket<E>, name: Name) -> Result<RestorePoint, BucketError> {
    bucket.get_verified(&name.key(POINTS), |object| envelope::open(Kind::RestorePoint, object)).await
}

/// The state of the uploaded topics at one moment. No transaction has its commit marker below the end of only some partitions.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct RestorePoint {
    /// A time by which everything in the point had happened.
    #[prost(int64, tag = "1")]
    pub(crate) time_ms: i64,
    /// A running cluster writes the next point this much later.
    #[prost(int64, tag = "2")]
    pub(crate) interval_ms: i64,
    /// The key of the catalog, which was read after the positions.
    #[prost(string, tag = "3")]
    pub(crate) catalog: String,
    #[prost(message, required, tag = "4")]
    pub(crate) positions: Positions,
    /// Whether all topics were backed up.
    #[prost(bool, tag = "5")]
    pub(crate) has_all_topics: bool,
}

/// Where partitions and groups stand: those of one broker, or of the whole cluster.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Positions {
    #[prost(message, repeated, tag = "1")]
    pub(crate) partitions: Vec<PartitionPosition>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) groups: Vec<GroupPositions>,
    /// The topics that are not uploaded, and share a transactional producer with one that is, or with a group.
    #[prost(string, repeated, tag = "3")]
    pub(crate) unsaved_transactional: Vec<String>,
    /// What brokers report in order to find those. It is not stored.
    #[prost(message, repeated, tag = "4")]
    pub(crate) producers: Vec<Producers>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct PartitionPosition {
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) topic_id: Vec<u8>,
    #[prost(int32, tag = "2")]
    pub(crate) index: i32,
    /// The log start offset.
    #[prost(int64, tag = "3")]
    pub(crate) start: i64,
    /// The high watermark.
    #[prost(int64, tag = "4")]
    pub(crate) end: i64,
    /// The leader's epoch. A log has the same records below `end` if it reaches `end` and has no later epoch below it.
    #[prost(int32, tag = "5")]
    pub(crate) leader_epoch: i32,
    /// Whether a transaction may have records between `uploaded_end` and `end`.
    #[prost(bool, tag = "6")]
    pub(crate) has_transactions: bool,
    /// The offset up to which the leader knew that records were uploaded.
    #[prost(int64, tag = "7")]
    pub(crate) uploaded_end: i64,
    /// Whether `remote.log.copy.disable` is set. A restore does not wait for such a partition's transactions.
    #[prost(bool, tag = "8")]
    pub(crate) is_paused: bool,
    #[prost(bool, tag = "9")]
    pub(crate) is_compacted: bool,
    /// The manifest cannot restore an end below this offset, because of compaction.
    #[prost(int64, tag = "10")]
    pub(crate) compacted_to: i64,
    #[prost(bool, tag = "11")]
    pub(crate) is_linked: bool,
    /// When the oldest record arrived that is not uploaded. A restore does not use it.
    #[prost(int64, optional, tag = "12")]
    pub(crate) pending_since_ms: Option<i64>,
}

impl PartitionPosition {
    pub(crate) fn id(&self) -> PartitionId {
        partition_id(&self.topic_id, self.index)
    }
}

/// A group's positions in tiered topics. A share group can have several of these, one from each share coordinator.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct GroupPositions {
    #[prost(string, tag = "1")]
    pub(crate) group: String,
    #[prost(bool, tag = "2")]
    pub(crate) is_share_group: bool,
    #[prost(message, repeated, tag = "3")]
    pub(crate) offsets: Vec<GroupOffset>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct GroupOffset {
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) topic_id: Vec<u8>,
    #[prost(int32, tag = "2")]
    pub(crate) index: i32,
    /// The committed offset, or a share group's first unfinished record. It can be beyond the partition's `end`.
    #[prost(int64, tag = "3")]
    pub(crate) offset: i64,
    #[prost(string, tag = "4")]
    pub(crate) metadata: String,
    /// The later offsets that a share group has finished, as varints.
    #[prost(bytes = "vec", tag = "5")]
    pub(crate) finished: Vec<u8>,
}

impl GroupOffset {
    pub(crate) fn id(&self) -> PartitionId {
        partition_id(&self.topic_id, self.index)
    }
}

/// The part of a restore point that rarely changes, and that many points share.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Catalog {
    /// An encoded snapshot of the metadata, without brokers, links and passwords.
    #[prost(bytes = "vec", repeated, tag = "1")]
    pub(crate) metadata: Vec<Vec<u8>>,
    /// The names of the links that were left out.
    #[prost(string, repeated, tag = "2")]
    pub(crate) links: Vec<String>,
    /// The name of the schema registry's topic, which is empty if the topic does not exist.
    #[prost(string, tag = "3")]
    pub(crate) schemas_topic: String,
    /// The latest record of each key in that topic, in the order of their offsets.
    #[prost(message, repeated, tag = "4")]
    pub(crate) schemas: Vec<SchemaRecord>,
    /// The names of the broker settings that were left out because they are passwords.
    #[prost(string, repeated, tag = "5")]
    pub(crate) passwords: Vec<String>,
    /// The nodes that were only controllers.
    #[prost(int32, repeated, tag = "6")]
    pub(crate) controllers: Vec<i32>,
    #[prost(int32, repeated, tag = "7")]
    pub(crate) brokers: Vec<i32>,
    /// The writer's settings that decide about data and access.
    #[prost(btree_map = "string, string", tag = "8")]
    pub(crate) settings: BTreeMap<String, String>,
    /// The ids of the topics that are about to be deleted, and whose records have all been uploaded.
    #[prost(bytes = "vec", repeated, tag = "9")]
    pub(crate) flushed_topics: Vec<Vec<u8>>,
}

impl Catalog {
    pub(crate) async fn read<E: Env>(bucket: &Bucket<E>, key: &str) -> Result<Catalog, BucketError> {
        bucket.get_verified(key, |object| envelope::open(Kind::Catalog, object)).await
    }

    /// # Errors
    /// A later release has written a record.
    pub(crate) fn image(&self) -> Result<Image, String> {
        let mut image = Image::default();
        for bytes in &self.metadata {
            image.replay(&Record::decode(bytes)?);
        }
        Ok(image)
    }
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct SchemaRecord {
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) key: Vec<u8>,
    /// `None` for a tombstone.
    #[prost(bytes = "vec", optional, tag = "2")]
    pub(crate) value: Option<Vec<u8>>,
    #[prost(int64, tag = "3")]
    pub(crate) timestamp: i64,
}

/// An id of the wrong length becomes the zero id, which no topic has.
fn partition_id(topic_id: &[u8], index: i32) -> PartitionId {
    PartitionId { topic: Uuid(topic_id.try_into().unwrap_or_default()), index: PartitionIndex(index) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_sort_like_their_names_and_foreign_keys_are_ignored() {
        let names = [(0, 999), (0, 1_000), (1, 5)].map(|(generation, time_ms)| Name {
            generation,
            time_ms,
            random: 7,
        });
        let keys = names.map(|name| name.key(POINTS));
        assert!(keys.is_sorted());
        assert_eq!(keys.each_ref().map(|key| Name::parse(POINTS, key)), names.map(Some));
        for key in ["backup/points/1-2-3", "backup/points/notes.txt", &format!("{}-copy", keys[0])] {
            assert_eq!(Name::parse(POINTS, key), None);
        }
    }
}
