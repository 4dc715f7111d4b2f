//! An object store in memory, for unit tests. Every request completes at once.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::ready,
    ops::Range,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;

use super::{
    ObjectInfo, ObjectStore, Page, Pending, StoreError, StoreErrorKind, Upload, check_key, clip_range,
    folder_prefix,
};
use crate::collect::CollectTree;

/// Small, so that tests need several parts and several pages.
const PART_BYTES: usize = 4096;
const PAGE_OBJECTS: usize = 3;

/// An object store in memory. Clones share their objects.
#[derive(Clone, Debug, Default)]
pub struct MemStore(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// Each object's contents and time of writing.
    objects: BTreeMap<String, (Bytes, i64)>,
    now_ms: i64,
    failure: Option<StoreError>,
    ignores_conditions: bool,
}

impl State {
    fn below<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a String, &'a (Bytes, i64))> {
        self.objects.range(prefix.to_owned()..).take_while(move |(key, _)| key.starts_with(prefix))
    }

    fn put(&mut self, key: &str, body: Bytes) {
        self.objects.insert(key.to_owned(), (body, self.now_ms));
    }
}

impl MemStore {
    /// Makes an empty store.
    pub fn new() -> MemStore {
        MemStore::default()
    }

    /// Returns all keys in ascending order.
    pub fn keys(&self) -> Vec<String> {
        self.state().objects.keys().cloned().collect()
    }

    /// Returns an object's contents.
    pub fn object(&self, key: &str) -> Option<Bytes> {
        self.state().objects.get(key).map(|(body, _)| body.clone())
    }

    /// Writes an object whether or not it exists.
    pub fn overwrite(&self, key: &str, body: Bytes) {
        self.state().put(key, body);
    }

    /// Removes an object.
    pub fn remove(&self, key: &str) {
        self.state().objects.remove(key);
    }

    /// Sets the time of writing of later objects.
    pub fn set_time(&self, now_ms: i64) {
        self.state().now_ms = now_ms;
    }

    /// Makes every request fail without effect, or with `None` work again.
    pub fn fail_with(&self, kind: Option<StoreErrorKind>) {
        self.state().failure = kind.map(|kind| StoreError::new(kind, format!("injected failure: {kind:?}")));
    }

    /// Makes `create` replace an existing object, as some S3-compatible stores do.
    pub fn ignore_conditions(&self, ignores: bool) {
        self.state().ignores_conditions = ignores;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn request<T: Send + 'static>(
        &self,
        apply: impl FnOnce(&mut State) -> Result<T, StoreError>,
    ) -> Pending<'static, T> {
        let mut state = self.state();
        let result = match state.failure.clone() {
            Some(failure) => Err(failure),
            None => apply(&mut state),
        };
        Box::pin(ready(result))
    }
}

impl ObjectStore for MemStore {
    fn create<'a>(&'a self, key: &'a str, body: Vec<Bytes>) -> Pending<'a, ()> {
        self.request(|state| {
            check_key(key)?;
            if state.objects.contains_key(key) && !state.ignores_conditions {
                return Err(StoreError::already_exists(key));
            }
            state.put(key, body.concat().into());
            Ok(())
        })
    }

    fn begin_upload<'a>(&'a self, key: &'a str) -> Pending<'a, Box<dyn Upload>> {
        self.request(|_| {
            check_key(key)?;
            let upload = MemUpload { store: self.clone(), key: key.to_owned(), parts: Vec::new() };
            Ok(Box::new(upload) as Box<dyn Upload>)
        })
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> Pending<'a, Bytes> {
        self.request(|state| {
            check_key(key)?;
            let (body, _) = state.objects.get(key).ok_or_else(|| StoreError::not_found(key))?;
            let range = clip_range(key, range, body.len() as u64)?;
            Ok(body.slice(range.start as usize..range.end as usize))
        })
    }

    fn list<'a>(&'a self, prefix: &'a str, token: Option<&'a str>) -> Pending<'a, Page> {
        self.request(|state| {
            let prefix = folder_prefix(prefix)?;
            let mut rest = state.below(&prefix).filter(|(key, _)| Some(key.as_str()) > token);
            let objects: Vec<ObjectInfo> = (rest.by_ref().take(PAGE_OBJECTS))
                .map(|(key, (body, at))| ObjectInfo {
                    key: key.clone(),
                    size: body.len() as u64,
                    modified_ms: *at,
                })
                .collect();
            let next = rest.next().and(objects.last()).map(|last| last.key.clone());
            Ok(Page { objects, next })
        })
    }

    fn list_folders<'a>(&'a self, prefix: &'a str) -> Pending<'a, Vec<String>> {
        self.request(|state| {
            let prefix = folder_prefix(prefix)?;
            let names: BTreeSet<&str> = state
                .below(&prefix)
                .filter_map(|(key, _)| Some(key[prefix.len()..].split_once('/')?.0))
                .collect_tree();
            Ok(names.into_iter().map(str::to_owned).collect())
        })
    }

    fn delete<'a>(&'a self, key: &'a str) -> Pending<'a, ()> {
        self.request(|state| {
            check_key(key)?;
            state.objects.remove(key);
            Ok(())
        })
    }

    fn part_bytes(&self) -> usize {
        PART_BYTES
    }
}

struct MemUpload {
    store: MemStore,
    key: String,
    parts: Vec<Bytes>,
}

impl Upload for MemUpload {
    fn put_part(&mut self, part: Bytes) -> Pending<'_, ()> {
        self.store.request(|_| {
            self.parts.push(part);
            Ok(())
        })
    }

    fn complete(self: Box<Self>) -> Pending<'static, ()> {
        self.store.request(|state| {
            state.put(&self.key, join_parts(&self.key, &self.parts, PART_BYTES)?);
            Ok(())
        })
    }

    fn abort(self: Box<Self>) -> Pending<'static, ()> {
        self.store.request(|_| Ok(()))
    }
}

/// Joins the parts of an upload as S3 does.
///
/// # Errors
/// There is no part, or one before the last is smaller than `part_bytes`.
pub fn join_parts(key: &str, parts: &[Bytes], part_bytes: usize) -> Result<Bytes, StoreError> {
    match parts.split_last() {
        Some((_, others)) if others.iter().all(|part| part.len() >= part_bytes) => Ok(parts.concat().into()),
        _ => Err(StoreError::new(
            StoreErrorKind::Invalid,
            format!("the upload of {key} has no part, or one before the last is below {part_bytes} bytes"),
        )),
    }
}
