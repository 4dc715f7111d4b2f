//! The bucket: an object store with time-outs, retries and checksums, and the documents that Ottla keeps in it.
//!
//! It needs no running broker. Every call ends: it makes a few attempts, each with a time limit. A write that failed with
//! [`BucketErrorKind::Outage`] may still take effect.

mod attempts;
mod counters;
mod documents;
mod error;
mod manifests;
mod owner;
mod presence;
mod segments;
mod takeover;
#[cfg(test)]
mod tests;
mod upload;

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use hashlink::LruCache;
use ottla_core::{
    env::{
        Env,
        objects::{ObjectInfo, ObjectStore, StoreConfig, StoreError, StoreErrorKind},
    },
    remote::{Fence, ObjectId, Page, envelope::Damage},
};
use parking_lot::Mutex;

use self::{attempts::Attempts, counters::Counters};
pub(crate) use self::{
    counters::{Operation, Usage},
    error::{BucketError, BucketErrorKind},
    presence::Listing,
    segments::SCANNED_BLOCKS,
    takeover::Takeover,
};

/// The size of a segment's blocks.
const BLOCK_BYTES: usize = 1 << 20;
/// The entries of a page.
const PAGE_ENTRIES: usize = 256;
/// The pages that stay in memory, about 32 KiB each.
const CACHED_PAGES: usize = 64;

/// The objects below one URL.
pub(crate) struct Bucket<E: Env> {
    env: E,
    store: Arc<dyn ObjectStore>,
    url: String,
    counters: Counters,
    /// Pages by key. They never change, so a cached one is never out of date.
    pages: Mutex<LruCache<String, Arc<Page>>>,
}

impl<E: Env> Bucket<E> {
    /// Wraps a store. `url` names it in errors.
    pub(crate) fn new(env: E, store: Arc<dyn ObjectStore>, url: &str) -> Bucket<E> {
        let pages = Mutex::new(LruCache::new(CACHED_PAGES));
        Bucket { env, store, url: url.to_owned(), counters: Counters::default(), pages }
    }

    /// Opens the configured store, without a request.
    pub(crate) fn open(env: &E, config: &StoreConfig) -> Result<Bucket<E>, BucketError> {
        let store = env.open_object_store(config).map_err(|e| BucketError::unopened(config.url(), &e))?;
        Ok(Bucket::new(env.clone(), store, config.url()))
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// The requests of one kind so far. Every attempt counts.
    pub(crate) fn usage(&self, operation: Operation) -> Usage {
        self.counters.usage(operation)
    }

    /// The size of an upload's parts.
    pub(crate) fn part_bytes(&self) -> usize {
        self.store.part_bytes().max(1)
    }

    /// A simulated store has tiny parts. Blocks and pages shrink with them, so that short logs have several.
    fn block_bytes(&self) -> usize {
        (self.part_bytes() / 4).clamp(1, BLOCK_BYTES)
    }

    fn page_entries(&self) -> usize {
        (self.part_bytes() >> 14).clamp(3, PAGE_ENTRIES)
    }

    fn new_id(&self, fence: Fence) -> ObjectId {
        let id = ObjectId { fence, random: self.env.random_u64() };
        ottla_core::planted!("remote/leaders-share-names": id = {
            ObjectId { fence: Fence::default(), random: self.usage(Operation::Put).requests }
        });
        id
    }

    fn attempts(&self, operation: Operation, bytes: u64) -> Attempts<'_, E> {
        Attempts::new(&self.env, &self.counters, operation, bytes)
    }

    fn failed(&self, operation: Operation, key: &str, error: &StoreError) -> BucketError {
        BucketError::of_request(&self.url, operation.name(), key, error)
    }

    /// The error for an object that fails its checksum or cannot be decoded.
    pub(crate) fn damaged(&self, key: &str, damage: Damage) -> BucketError {
        BucketError::of_damage(&self.url, key, damage)
    }

    /// Writes an object once. Succeeds if the key holds these bytes already, since an attempt whose response was lost may
    /// have written them. Other bytes are a [`BucketErrorKind::Conflict`].
    pub(crate) async fn create(&self, key: &str, body: Vec<Bytes>) -> Result<(), BucketError> {
        if self.create_if_absent(key, &body).await? {
            return Ok(());
        }
        match self.get(key).await {
            Ok(found) if found == body.concat() => Ok(()),
            Err(error) if error.kind() != BucketErrorKind::Missing => Err(error),
            _ => Err(BucketError::conflict(&self.url, key)),
        }
    }

    /// Returns whether the store reported that it wrote the object.
    async fn create_if_absent(&self, key: &str, body: &[Bytes]) -> Result<bool, BucketError> {
        let mut attempts = self.attempts(Operation::Put, body.iter().map(|piece| piece.len() as u64).sum());
        loop {
            match attempts.run(self.store.create(key, body.to_vec())).await {
                None => {}
                Some(Ok(())) => return Ok(true),
                Some(Err(error)) if error.kind() == StoreErrorKind::AlreadyExists => return Ok(false),
                Some(Err(error)) => return Err(self.failed(Operation::Put, key, &error)),
            }
        }
    }

    /// Reads a whole object, unverified.
    pub(crate) async fn get(&self, key: &str) -> Result<Bytes, BucketError> {
        self.read(key, None).await.map_err(|error| self.failed(Operation::Get, key, &error))
    }

    /// Reads exactly this range, unverified. An object that ends earlier is damaged.
    pub(crate) async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BucketError> {
        let is_whole = |bytes: &Bytes| bytes.len() as u64 == range.end - range.start;
        let mut result = self.read(key, Some(range.clone())).await;
        if result.as_ref().is_ok_and(|bytes| !is_whole(bytes)) {
            result = self.read(key, Some(range.clone())).await;
        }
        let why = match result {
            Ok(bytes) if is_whole(&bytes) => return Ok(bytes),
            Ok(bytes) => {
                format!("it ends at byte {}, before {}", range.start + bytes.len() as u64, range.end)
            }
            // Many refusals share this kind. It is about the range only if the object's start can be read.
            Err(error) if error.kind() == StoreErrorKind::Invalid && self.is_readable(key).await => {
                error.to_string()
            }
            Err(error) => return Err(self.failed(Operation::Get, key, &error)),
        };
        Err(BucketError::damaged(&self.url, key, &why))
    }

    async fn is_readable(&self, key: &str) -> bool {
        // An empty object has no first byte.
        self.read(key, Some(0..1)).await.is_ok() || self.read(key, None).await.is_ok()
    }

    /// Reads and decodes a whole object. It counts as damaged only if a second read is wrong too.
    pub(crate) async fn get_verified<T>(
        &self,
        key: &str,
        decode: impl Fn(&[u8]) -> Result<T, Damage> + Send + Sync,
    ) -> Result<T, BucketError> {
        let first = self.get(key).await?;
        if let Ok(decoded) = decode(&first) {
            return Ok(decoded);
        }
        let second = self.get(key).await?;
        decode(&second).map_err(|damage| self.damaged(key, damage))
    }

    async fn read(&self, key: &str, range: Option<Range<u64>>) -> Result<Bytes, StoreError> {
        let mut attempts = self.attempts(Operation::Get, range.as_ref().map_or(0, |r| r.end - r.start));
        loop {
            if let Some(result) = attempts.run(self.store.get(key, range.clone())).await {
                return result.inspect(|bytes| self.counters.add_bytes(Operation::Get, bytes.len() as u64));
            }
        }
    }

    /// Lists all objects at any depth below a folder.
    pub(crate) async fn list(&self, folder: &str) -> Result<Vec<ObjectInfo>, BucketError> {
        let (mut objects, mut token) = (Vec::new(), None::<String>);
        loop {
            let mut attempts = self.attempts(Operation::List, 0);
            let page = loop {
                if let Some(result) = attempts.run(self.store.list(folder, token.as_deref())).await {
                    break result.map_err(|error| self.failed(Operation::List, folder, &error))?;
                }
            };
            objects.extend(page.objects);
            token = page.next;
            if token.is_none() {
                return Ok(objects);
            }
        }
    }

    /// Returns the names of the folders directly below a folder. Some may be empty.
    pub(crate) async fn list_folders(&self, folder: &str) -> Result<Vec<String>, BucketError> {
        let mut attempts = self.attempts(Operation::List, 0);
        loop {
            if let Some(result) = attempts.run(self.store.list_folders(folder)).await {
                return result.map_err(|error| self.failed(Operation::List, folder, &error));
            }
        }
    }

    /// Deletes an object. A missing key is no error.
    pub(crate) async fn delete(&self, key: &str) -> Result<(), BucketError> {
        let mut attempts = self.attempts(Operation::Delete, 0);
        loop {
            if let Some(result) = attempts.run(self.store.delete(key)).await {
                return result.map_err(|error| self.failed(Operation::Delete, key, &error));
            }
        }
    }
}
