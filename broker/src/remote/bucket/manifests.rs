//! Loads and commits manifests and their pages.

use std::sync::Arc;

use ottla_core::{
    collect::FromItems,
    env::Env,
    remote::{
        Lookup, Manifest, ObjectId, Page, PageRef, Pages,
        envelope::Damage,
        keys::{self, DataKind},
    },
    types::PartitionId,
};
use ottla_core::{remote::Entry, types::Offset};

use super::{Bucket, BucketError};

impl<E: Env> Bucket<E> {
    /// A partition's newest manifest; `None` if it has none.
    pub(crate) async fn manifest(&self, partition: PartitionId) -> Result<Option<Manifest>, BucketError> {
        let decode = |version: u64, object: &[u8]| {
            let manifest = Manifest::decode(partition, object)?;
            if manifest.version() == version { Ok(manifest) } else { Err(Damage::Misplaced) }
        };
        self.load_document(&keys::manifest_folder(partition), decode).await
    }

    /// A copy that [`Manifest::superseded`] names, as the successor of the `newest` manifest.
    pub(crate) async fn superseded(&self, newest: &Manifest, id: ObjectId) -> Result<Manifest, BucketError> {
        let partition = newest.partition();
        let key = keys::data(partition, DataKind::Superseded, id);
        let copy = self.get_verified(&key, |object| Manifest::decode(partition, object)).await?;
        self.resolve(partition, |pages| copy.succeeding(newest, pages)).await
    }

    /// Commits a manifest as the version after the one that it was derived from, and returns it as committed.
    ///
    /// After an error the manifest may be committed all the same, now or later, so nothing that it lists may be deleted.
    /// [`Bucket::take_over`] settles that.
    pub(crate) async fn commit(&self, manifest: Manifest) -> Result<Manifest, BucketError> {
        let (partition, fence, version) = (manifest.partition(), manifest.fence(), manifest.version() + 1);
        let mut manifest = manifest.with_version(version);
        while let Some((page, object)) = manifest.spill(self.page_entries(), || self.new_id(fence)) {
            self.create(&keys::data(partition, DataKind::Page, page.id), vec![object]).await?;
        }
        self.commit_document(&keys::manifest_folder(partition), version, manifest.encode()).await?;
        Ok(manifest)
    }

    /// Calls a method of a partition's manifest, and loads the pages that it asks for.
    pub(crate) async fn resolve<T>(
        &self,
        partition: PartitionId,
        mut lookup: impl FnMut(&Pages) -> Lookup<T> + Send,
    ) -> Result<T, BucketError> {
        let mut pages = Pages::new();
        loop {
            let wanted = match lookup(&pages) {
                Ok(found) => return Ok(found),
                Err(wanted) => wanted,
            };
            let page = self.page(partition, &wanted).await?;
            pages.insert(wanted.id, page);
        }
    }

    /// The entry that holds `offset`, if it is a single block and can be found without a request.
    pub(crate) fn small_entry_at(&self, manifest: &Manifest, offset: Offset) -> Option<Entry> {
        let entry = manifest.entry_at(offset, &Pages::new()).unwrap_or_else(|wanted| {
            let page =
                self.pages.lock().get(&keys::data(manifest.partition(), DataKind::Page, wanted.id))?.clone();
            manifest.entry_at(offset, &Pages::from_items([(wanted.id, page)])).ok()?
        });
        entry.filter(|entry| entry.bytes <= self.block_bytes() as u64)
    }

    /// A page, from the cache if it is there.
    pub(crate) async fn page(
        &self,
        partition: PartitionId,
        page: &PageRef,
    ) -> Result<Arc<Page>, BucketError> {
        let key = keys::data(partition, DataKind::Page, page.id);
        let cached = self.pages.lock().get(&key).cloned();
        if let Some(cached) = cached {
            return Ok(cached);
        }
        let loaded = Arc::new(self.get_verified(&key, |object| Page::decode(page, object)).await?);
        self.pages.lock().insert(key, loaded.clone());
        Ok(loaded)
    }
}
