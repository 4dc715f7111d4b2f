//! Finds out which of a manifest's objects really exist.

use std::{collections::BTreeMap, ops::Range};

use futures_util::future::join_all;
use ottla_core::{
    collect::CollectTree,
    env::Env,
    remote::{
        Entry, Manifest, Page,
        keys::{self, DataKind},
    },
    types::{Offset, PartitionId, PartitionIndex, Uuid},
};

use super::{Bucket, BucketError};

/// The entries that one caller checks at a time.
const CHECKS_AT_ONCE: usize = 8;

/// The objects in a partition's data folder, with their sizes.
pub(crate) struct Listing {
    partition: PartitionId,
    sizes: BTreeMap<String, u64>,
}

impl Listing {
    pub(crate) fn keys(&self) -> impl Iterator<Item = &String> {
        self.sizes.keys()
    }

    pub(crate) fn contains(&self, key: &str) -> bool {
        self.sizes.contains_key(key)
    }

    /// The key of an object of `entry` that is missing or too short.
    pub(crate) fn missing(&self, entry: &Entry) -> Option<String> {
        let objects = [(DataKind::Log, entry.log, entry.bytes), (DataKind::Index, entry.index, 1)];
        objects.into_iter().find_map(|(kind, id, least)| {
            let key = keys::data(self.partition, kind, id);
            self.sizes.get(&key).is_none_or(|size| *size < least).then_some(key)
        })
    }
}

impl<E: Env> Bucket<E> {
    pub(crate) async fn listing(&self, partition: PartitionId) -> Result<Listing, BucketError> {
        let objects = self.list(&keys::data_folder(partition)).await?;
        Ok(Listing {
            partition,
            sizes: objects.into_iter().map(|object| (object.key, object.size)).collect_tree(),
        })
    }

    /// The partitions of a topic that have a folder, in order. Other programs' folders are left out.
    pub(crate) async fn partitions(&self, topic: Uuid) -> Result<Vec<PartitionId>, BucketError> {
        let names = self.list_folders(&keys::topic_folder(topic)).await?;
        let indexes = names.iter().filter_map(|name| {
            name.parse::<i32>().ok().filter(|index| *index >= 0 && index.to_string() == *name)
        });
        let mut partitions =
            Vec::from_iter(indexes.map(|index| PartitionId { topic, index: PartitionIndex(index) }));
        partitions.sort_unstable();
        Ok(partitions)
    }

    /// The entries that overlap `offsets`.
    pub(crate) async fn entries(
        &self,
        manifest: &Manifest,
        offsets: Range<Offset>,
    ) -> Result<Vec<Entry>, BucketError> {
        if offsets.is_empty() {
            return Ok(Vec::new());
        }
        self.resolve(manifest.partition(), |pages| manifest.entries(offsets.clone(), pages)).await
    }

    /// Checks that the store can serve `offsets` now. It reads their pages, their indexes and the last byte of each segment,
    /// past every cache.
    pub(crate) async fn verify(
        &self,
        manifest: &Manifest,
        offsets: Range<Offset>,
    ) -> Result<(), BucketError> {
        let partition = manifest.partition();
        for page in manifest.pages() {
            if page.start < offsets.end && offsets.start < page.end {
                self.get_verified(&keys::data(partition, DataKind::Page, page.id), |object| {
                    Page::decode(page, object)
                })
                .await?;
            }
        }
        for entries in self.entries(manifest, offsets).await?.chunks(CHECKS_AT_ONCE) {
            let checks = Vec::from_iter(entries.iter().map(|entry| self.verify_entry(partition, entry)));
            join_all(checks).await.into_iter().collect::<Result<(), _>>()?;
        }
        Ok(())
    }

    pub(crate) async fn verify_entry(
        &self,
        partition: PartitionId,
        entry: &Entry,
    ) -> Result<(), BucketError> {
        self.index(partition, entry).await?;
        self.get_range(&keys::data(partition, DataKind::Log, entry.log), entry.bytes - 1..entry.bytes)
            .await
            .map(drop)
    }
}
