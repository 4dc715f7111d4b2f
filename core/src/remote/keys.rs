//! The names of a bucket's objects, relative to its URL.
//!
//! ```text
//! probe
//! owner/VERSION
//! owner/store-ID
//! topics/TOPIC-ID/PARTITION/manifest/VERSION
//! topics/TOPIC-ID/PARTITION/data/GENERATION-EPOCH-RANDOM.{log,index,page,manifest}
//! ```

use std::fmt;

use crate::types::{LeaderEpoch, PartitionId, Uuid};

/// The object with which a node tests conditional writes.
pub const PROBE: &str = "probe";
/// The folder of the owner's versions.
pub const OWNER: &str = "owner/";
/// The folder that has one folder for each topic id.
pub const TOPICS: &str = "topics/";
/// The folder of restore points and their catalogs.
pub const BACKUP: &str = "backup/";

/// The right to write a partition's manifest. A higher fence excludes all lower ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fence {
    /// The owner's generation.
    pub generation: u32,
    /// The writer's leader epoch.
    pub epoch: LeaderEpoch,
}

/// The name of an immutable object within its partition. Every attempt to write one takes a new name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectId {
    /// The writer's fence, which shows when an object that no manifest lists can no longer be committed.
    pub fence: Fence,
    /// Random bits.
    pub random: u64,
}

impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{:016x}", self.fence.generation, self.fence.epoch, self.random)
    }
}

/// What an object in a partition's data folder holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DataKind {
    /// A segment's batches.
    Log,
    /// A segment's index.
    Index,
    /// Old entries of the manifest.
    Page,
    /// The manifest as it was before a truncation.
    Superseded,
}

impl DataKind {
    const ALL: [DataKind; 4] = [DataKind::Log, DataKind::Index, DataKind::Page, DataKind::Superseded];

    fn extension(self) -> &'static str {
        match self {
            DataKind::Log => "log",
            DataKind::Index => "index",
            DataKind::Page => "page",
            DataKind::Superseded => "manifest",
        }
    }
}

/// The folder of a topic, which has one folder for each partition.
pub fn topic_folder(topic: Uuid) -> String {
    format!("{TOPICS}{topic}/")
}

/// The folder of all of a partition's objects.
pub fn partition_folder(partition: PartitionId) -> String {
    format!("{TOPICS}{}/{}/", partition.topic, partition.index)
}

/// The folder of the versions of a partition's manifest.
pub fn manifest_folder(partition: PartitionId) -> String {
    partition_folder(partition) + "manifest/"
}

/// The folder of a partition's segments and pages.
pub fn data_folder(partition: PartitionId) -> String {
    partition_folder(partition) + "data/"
}

/// The key of an object in a partition's data folder.
pub fn data(partition: PartitionId, kind: DataKind, id: ObjectId) -> String {
    format!("{}{id}.{}", data_folder(partition), kind.extension())
}

/// Reads a key that [`data`] gives for this partition; `None` for any other key.
pub fn parse_data(partition: PartitionId, key: &str) -> Option<(DataKind, ObjectId)> {
    let (name, extension) = key.rsplit_once('/')?.1.split_once('.')?;
    let kind = DataKind::ALL.into_iter().find(|kind| kind.extension() == extension)?;
    let mut parts = name.split('-');
    let generation = parts.next()?.parse().ok()?;
    let epoch = LeaderEpoch(parts.next()?.parse().ok()?);
    let random = u64::from_str_radix(parts.next()?, 16).ok()?;
    let id = ObjectId { fence: Fence { generation, epoch }, random };
    (data(partition, kind, id) == key).then_some((kind, id))
}

/// The key of one version of the document in `folder`.
pub fn version(folder: &str, number: u64) -> String {
    format!("{folder}{number:020}")
}

/// Reads a key that [`version`] gives for this folder; `None` for any other key.
pub fn parse_version(folder: &str, key: &str) -> Option<u64> {
    let number = key.strip_prefix(folder)?.parse().ok()?;
    (version(folder, number) == key).then_some(number)
}

/// The key of the empty object that gives a store its id.
pub fn store_id(id: Uuid) -> String {
    format!("{OWNER}store-{id}")
}

/// Reads a key that [`store_id`] gives.
pub fn parse_store_id(key: &str) -> Option<Uuid> {
    key.strip_prefix(OWNER)?.strip_prefix("store-")?.parse().ok()
}
