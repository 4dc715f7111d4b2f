//! S3, Google Cloud Storage and Azure, through `object_store` with its retries switched off.

mod azure;
mod errors;
mod google;
mod http;
mod s3;
mod session;

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use object_store::{
    GetOptions, GetRange, ObjectStoreExt as _, PutMode, PutPayload,
    list::{PaginatedListOptions, PaginatedListResult},
    multipart::PartId,
    path::Path,
};
use ottla_base::env::objects::{
    ObjectInfo, ObjectStore, Page, Pending, StoreConfig, StoreError, StoreErrorKind, Upload, check_key,
    folder_prefix,
};

use self::session::{Service, Session};
use crate::{PART_BYTES, worker::Worker};

/// Looks up an environment variable.
type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

#[derive(Clone)]
pub(crate) struct CloudStore {
    worker: Worker,
    client: Arc<Client>,
}

/// Makes requests on the worker's thread.
struct Client {
    session: Session,
    url: String,
    /// Empty, or a folder and a slash.
    prefix: String,
}

impl CloudStore {
    pub(crate) fn new(
        worker: Worker,
        config: &StoreConfig,
        bucket: &str,
        prefix: &str,
    ) -> Result<CloudStore, String> {
        let session = Session::open(config, bucket)?;
        let prefix = folder_prefix(prefix).map_err(|e| e.to_string())?;
        Ok(CloudStore { worker, client: Arc::new(Client { session, url: config.url().to_owned(), prefix }) })
    }

    /// Runs a request for the object `key` on the worker's thread.
    fn request<T: Send + 'static, F: Future<Output = object_store::Result<T>> + Send + 'static>(
        &self,
        verb: &'static str,
        key: &str,
        send: impl FnOnce(Arc<dyn Service>, Path) -> F + Send + 'static,
    ) -> Pending<'static, T> {
        let (client, key) = (self.client.clone(), key.to_owned());
        self.worker.run(async move {
            let path = client.path_of(&key)?;
            send(client.session.log_in().await?, path).await.map_err(|e| client.explain(verb, &key, &e))
        })
    }
}

impl Client {
    fn path_of(&self, key: &str) -> Result<Path, StoreError> {
        check_key(key)?;
        let key = format!("{}{key}", self.prefix);
        check_key(&key)?;
        Path::parse(key).map_err(|e| StoreError::new(StoreErrorKind::Invalid, e.to_string()))
    }

    fn explain(&self, verb: &str, key: &str, error: &object_store::Error) -> StoreError {
        errors::explain(&format!("cannot {verb} {}/{key}", self.url), error)
    }

    /// Lists one page below `folder`, which is empty or ends with a slash.
    async fn list(
        &self,
        folder: &str,
        options: PaginatedListOptions,
    ) -> Result<PaginatedListResult, StoreError> {
        let service = self.session.log_in().await?;
        let prefix = format!("{}{folder}", self.prefix);
        let prefix = Some(prefix.as_str()).filter(|prefix| !prefix.is_empty());
        service.list_paginated(prefix, options).await.map_err(|e| self.explain("list", folder, &e))
    }

    /// Returns the part of `path` below `folder`. The empty object by which some tools mark the folder itself has none.
    fn below<'a>(&self, folder: &str, path: &'a Path) -> Option<&'a str> {
        let path: &str = path.as_ref();
        path.strip_prefix(&self.prefix)?.strip_prefix(folder)
    }
}

impl ObjectStore for CloudStore {
    fn create<'a>(&'a self, key: &'a str, body: Vec<Bytes>) -> Pending<'a, ()> {
        let body: PutPayload = body.into_iter().filter(|part| !part.is_empty()).collect();
        self.request("write", key, move |service, path| async move {
            service.put_opts(&path, body, PutMode::Create.into()).await.map(drop)
        })
    }

    fn begin_upload<'a>(&'a self, key: &'a str) -> Pending<'a, Box<dyn Upload>> {
        Box::pin(async move {
            let id = self
                .request("write", key, |service, path| async move { service.create_multipart(&path).await })
                .await?;
            Ok(Box::new(CloudUpload { store: self.clone(), key: key.to_owned(), id, parts: Vec::new() })
                as Box<dyn Upload>)
        })
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> Pending<'a, Bytes> {
        if range.as_ref().is_some_and(|range| range.is_empty()) {
            let error =
                StoreError::new(StoreErrorKind::Invalid, format!("the range to read of {key} is empty"));
            return Box::pin(std::future::ready(Err(error)));
        }
        self.request("read", key, move |service, path| async move {
            let options = GetOptions { range: range.map(GetRange::Bounded), ..GetOptions::default() };
            service.get_opts(&path, options).await?.bytes().await
        })
    }

    fn list<'a>(&'a self, prefix: &'a str, token: Option<&'a str>) -> Pending<'a, Page> {
        let (client, folder, page_token) =
            (self.client.clone(), folder_prefix(prefix), token.map(str::to_owned));
        self.worker.run(async move {
            let folder = folder?;
            let page =
                client.list(&folder, PaginatedListOptions { page_token, ..Default::default() }).await?;
            let objects = page.result.objects.iter().filter_map(|object| {
                Some(ObjectInfo {
                    key: format!("{folder}{}", client.below(&folder, &object.location)?),
                    size: object.size,
                    modified_ms: object.last_modified.timestamp_millis(),
                })
            });
            Ok(Page { objects: objects.collect(), next: page.page_token.filter(|token| !token.is_empty()) })
        })
    }

    fn list_folders<'a>(&'a self, prefix: &'a str) -> Pending<'a, Vec<String>> {
        let (client, folder) = (self.client.clone(), folder_prefix(prefix));
        self.worker.run(async move {
            let (folder, mut names, mut page_token) = (folder?, Vec::<String>::new(), None);
            loop {
                let options =
                    PaginatedListOptions { page_token, delimiter: Some("/".into()), ..Default::default() };
                let page = client.list(&folder, options).await?;
                for path in &page.result.common_prefixes {
                    names.extend(client.below(&folder, path).map(str::to_owned));
                }
                page_token = page.page_token.filter(|token| !token.is_empty());
                if page_token.is_none() {
                    names.sort_unstable();
                    names.dedup();
                    return Ok(names);
                }
            }
        })
    }

    fn delete<'a>(&'a self, key: &'a str) -> Pending<'a, ()> {
        Box::pin(async move {
            match self
                .request("delete", key, |service, path| async move { service.delete(&path).await })
                .await
            {
                Err(error) if error.kind() == StoreErrorKind::NotFound => Ok(()),
                result => result,
            }
        })
    }

    fn part_bytes(&self) -> usize {
        PART_BYTES
    }
}

struct CloudUpload {
    store: CloudStore,
    key: String,
    id: String,
    parts: Vec<PartId>,
}

impl Upload for CloudUpload {
    fn put_part(&mut self, part: Bytes) -> Pending<'_, ()> {
        self.put_pieces(vec![part])
    }

    fn put_pieces(&mut self, pieces: Vec<Bytes>) -> Pending<'_, ()> {
        let (id, index) = (self.id.clone(), self.parts.len());
        let put = self.store.request("write", &self.key, move |service, path| async move {
            service.put_part(&path, &id, index, pieces.into_iter().collect()).await
        });
        Box::pin(async move {
            let part = put.await?;
            self.parts.push(part);
            Ok(())
        })
    }

    fn complete(self: Box<Self>) -> Pending<'static, ()> {
        let CloudUpload { store, key, id, parts } = *self;
        if parts.is_empty() {
            let error = StoreError::new(StoreErrorKind::Invalid, format!("the upload of {key} has no part"));
            return Box::pin(std::future::ready(Err(error)));
        }
        store.request("write", &key, move |service, path| async move {
            service.complete_multipart(&path, &id, parts).await.map(drop)
        })
    }

    fn abort(self: Box<Self>) -> Pending<'static, ()> {
        let CloudUpload { store, key, id, .. } = *self;
        store.request("abort the upload of", &key, move |service, path| async move {
            service.abort_multipart(&path, &id).await
        })
    }
}
