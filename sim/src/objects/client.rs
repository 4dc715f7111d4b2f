//! A node's connection to a simulated bucket.

use std::{ops::Range, sync::Arc, time::Duration};

use bytes::Bytes;
use ottla_base::env::objects::{
    ObjectStore, Page, Pending, StoreError, StoreErrorKind, Upload, check_key, clip_range, folder_prefix,
    mem::join_parts,
};

use super::SimBucket;
use crate::{
    bucket::{Bucket, Class, RequestPlan, Write},
    world::{Life, timers::SimSleep},
};

/// The size of an upload part. It is small so that simulated segments need several parts.
const PART_BYTES: usize = 2048;

#[derive(Clone)]
pub(crate) struct SimStore {
    pub(crate) bucket: SimBucket,
    pub(crate) life: Arc<Life>,
}

impl SimStore {
    /// Starts a request, and returns the send time and the planned outcome.
    fn start(&self, class: Class) -> Result<(u64, RequestPlan), StoreError> {
        self.life.check().map_err(|e| StoreError::new(StoreErrorKind::Unavailable, e.to_string()))?;
        let plan = self.bucket.with(|bucket| bucket.plan_request(&self.life.node, class));
        Ok((self.bucket.world.now_ns(), plan))
    }

    fn wait(&self, sent_ns: u64, time: Duration) -> SimSleep {
        SimSleep::until(&self.bucket.world, sent_ns + time.as_nanos() as u64)
    }

    fn finish<T>(&self, name: &str, key: &str, result: Result<T, StoreError>) -> Result<T, StoreError> {
        let (world, node) = (&self.bucket.world, &*self.life.node);
        match &result {
            Ok(_) => world.trace(node, format_args!("store {name} {key}: done")),
            Err(error) => world.trace(node, format_args!("store {name} {key}: {error}")),
        }
        result
    }

    async fn read<T>(
        &self,
        class: Class,
        key: &str,
        look: impl FnOnce(&mut Bucket) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let (sent_ns, plan) = self.start(class)?;
        let result = match plan.error {
            Some(error) => Err(error),
            None => {
                self.wait(sent_ns, plan.effect.unwrap_or_default()).await;
                self.bucket.with(look)
            }
        };
        self.wait(sent_ns, plan.response).await;
        self.finish(if class == Class::Get { "get" } else { "list" }, key, result)
    }

    async fn write(&self, name: &'static str, key: &str, write: Write) -> Result<(), StoreError> {
        check_key(key)?;
        let (sent_ns, plan) = self.start(Class::Write)?;
        let outcome = plan.effect.map(|effect| {
            let due_ns = sent_ns + effect.as_nanos() as u64;
            self.bucket.with(|bucket| bucket.send(due_ns, self.life.node.clone(), key, write))
        });
        // Trace the send as a separate event, so that a trap can crash the node while the write is in flight.
        self.bucket.world.trace(&self.life.node, format_args!("store {name} {key}: sent"));
        self.wait(sent_ns, plan.response).await;
        let result = match plan.error {
            Some(error) => Err(error),
            None => (self.bucket.with(|_| outcome.and_then(|outcome| outcome.get().cloned())))
                .expect("a write takes effect before its response"),
        };
        self.finish(name, key, result)
    }
}

impl ObjectStore for SimStore {
    fn create<'a>(&'a self, key: &'a str, body: Vec<Bytes>) -> Pending<'a, ()> {
        Box::pin(self.write("create", key, Write::Create(body.concat().into())))
    }

    fn begin_upload<'a>(&'a self, key: &'a str) -> Pending<'a, Box<dyn Upload>> {
        Box::pin(async move {
            let upload = self.bucket.with(Bucket::next_number);
            self.write("begin upload", key, Write::Begin { upload }).await?;
            let upload = SimUpload { store: self.clone(), key: key.to_owned(), upload, parts: Vec::new() };
            Ok(Box::new(upload) as Box<dyn Upload>)
        })
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> Pending<'a, Bytes> {
        Box::pin(async move {
            check_key(key)?;
            self.read(Class::Get, key, |bucket| {
                let body = &bucket.objects.get(key).ok_or_else(|| StoreError::not_found(key))?.body;
                let range = clip_range(key, range, body.len() as u64)?;
                Ok(body.slice(range.start as usize..range.end as usize))
            })
            .await
        })
    }

    fn list<'a>(&'a self, prefix: &'a str, token: Option<&'a str>) -> Pending<'a, Page> {
        Box::pin(async move {
            let prefix = folder_prefix(prefix)?;
            self.read(Class::List, &prefix, |bucket| Ok(bucket.list(&prefix, token.unwrap_or_default())))
                .await
        })
    }

    fn list_folders<'a>(&'a self, prefix: &'a str) -> Pending<'a, Vec<String>> {
        Box::pin(async move {
            let prefix = folder_prefix(prefix)?;
            self.read(Class::List, &prefix, |bucket| Ok(bucket.list_folders(&prefix))).await
        })
    }

    fn delete<'a>(&'a self, key: &'a str) -> Pending<'a, ()> {
        Box::pin(self.write("delete", key, Write::Delete))
    }

    fn part_bytes(&self) -> usize {
        PART_BYTES
    }
}

struct SimUpload {
    store: SimStore,
    key: String,
    upload: u64,
    parts: Vec<Bytes>,
}

impl Upload for SimUpload {
    fn put_part(&mut self, part: Bytes) -> Pending<'_, ()> {
        Box::pin(async move {
            self.store.write("put part", &self.key, Write::Part).await?;
            self.parts.push(part);
            Ok(())
        })
    }

    fn complete(self: Box<Self>) -> Pending<'static, ()> {
        Box::pin(async move {
            let body = join_parts(&self.key, &self.parts, PART_BYTES);
            self.store.write("complete", &self.key, Write::Complete { upload: self.upload, body }).await
        })
    }

    fn abort(self: Box<Self>) -> Pending<'static, ()> {
        Box::pin(
            async move { self.store.write("abort", &self.key, Write::Abort { upload: self.upload }).await },
        )
    }
}
