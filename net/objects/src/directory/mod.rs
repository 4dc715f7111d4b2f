//! A directory as an object store. Each object is the file whose path is its key.

mod files;

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use ottla_base::env::objects::{ObjectStore, Page, Pending, StoreError, StoreErrorKind, Upload};
use parking_lot::Mutex;

use self::files::{Root, Staged};
use crate::{PART_BYTES, worker::Worker};

#[derive(Clone)]
pub(crate) struct DirectoryStore {
    worker: Worker,
    root: Arc<Root>,
}

impl DirectoryStore {
    pub(crate) fn new(worker: Worker, path: &str) -> DirectoryStore {
        DirectoryStore { worker, root: Arc::new(Root::new(path)) }
    }

    fn run<T: Send + 'static>(
        &self,
        key: &str,
        work: impl FnOnce(&Root, &str) -> Result<T, StoreError> + Send + 'static,
    ) -> Pending<'static, T> {
        let (root, key) = (self.root.clone(), key.to_owned());
        self.worker.run_blocking(move || work(&root, &key))
    }
}

impl ObjectStore for DirectoryStore {
    fn create<'a>(&'a self, key: &'a str, body: Vec<Bytes>) -> Pending<'a, ()> {
        self.run(key, move |root, key| {
            let (staged, mut size) = (root.stage(key)?, 0);
            for part in &body {
                root.write_at(key, &staged, part, size)?;
                size += part.len() as u64;
            }
            root.publish(key, &staged, size, false)
        })
    }

    fn begin_upload<'a>(&'a self, key: &'a str) -> Pending<'a, Box<dyn Upload>> {
        let store = self.clone();
        self.run(key, move |root, key| {
            let file = Arc::new(Mutex::new(UploadFile { staged: Some(root.stage(key)?), last_call: 0 }));
            Ok(Box::new(DirectoryUpload { store, key: key.to_owned(), file, size: None, calls: 0 })
                as Box<dyn Upload>)
        })
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> Pending<'a, Bytes> {
        self.run(key, move |root, key| root.read(key, range))
    }

    fn list<'a>(&'a self, prefix: &'a str, token: Option<&'a str>) -> Pending<'a, Page> {
        let after = token.unwrap_or_default().to_owned();
        self.run(prefix, move |root, prefix| root.list(prefix, &after))
    }

    fn list_folders<'a>(&'a self, prefix: &'a str) -> Pending<'a, Vec<String>> {
        self.run(prefix, Root::list_folders)
    }

    fn delete<'a>(&'a self, key: &'a str) -> Pending<'a, ()> {
        self.run(key, Root::delete)
    }

    fn part_bytes(&self) -> usize {
        PART_BYTES
    }
}

struct DirectoryUpload {
    store: DirectoryStore,
    key: String,
    file: Arc<Mutex<UploadFile>>,
    /// The bytes of all parts that have been put; `None` before the first.
    size: Option<u64>,
    calls: u64,
}

struct UploadFile {
    /// `None` once the upload has ended.
    staged: Option<Staged>,
    /// The latest call that has written. An earlier one that its caller has given up must not write after it.
    last_call: u64,
}

impl Upload for DirectoryUpload {
    fn put_part(&mut self, part: Bytes) -> Pending<'_, ()> {
        self.put_pieces(vec![part])
    }

    fn put_pieces(&mut self, pieces: Vec<Bytes>) -> Pending<'_, ()> {
        self.calls += 1;
        let (file, call, at, len) = (
            self.file.clone(),
            self.calls,
            self.size.unwrap_or(0),
            pieces.iter().map(|piece| piece.len() as u64).sum::<u64>(),
        );
        let write = self.store.run(&self.key, move |root, key| {
            let mut file = file.lock();
            file.last_call = file.last_call.max(call);
            match &file.staged {
                Some(staged) if file.last_call == call => pieces
                    .iter()
                    .try_fold(at, |at, piece| {
                        root.write_at(key, staged, piece, at).map(|()| at + piece.len() as u64)
                    })
                    .map(drop),
                _ => Ok(()),
            }
        });
        Box::pin(async move {
            write.await?;
            self.size = Some(at + len);
            Ok(())
        })
    }

    fn complete(self: Box<Self>) -> Pending<'static, ()> {
        self.store.clone().run(&self.key.clone(), move |root, key| {
            let staged = self.file.lock().staged.take();
            match (staged, self.size) {
                (Some(staged), Some(size)) => root.publish(key, &staged, size, true),
                _ => {
                    Err(StoreError::new(StoreErrorKind::Invalid, format!("the upload of {key} has no part")))
                }
            }
        })
    }

    fn abort(self: Box<Self>) -> Pending<'static, ()> {
        self.store.worker.clone().run_blocking(move || {
            self.file.lock().staged = None;
            Ok(())
        })
    }
}

impl Drop for DirectoryUpload {
    fn drop(&mut self) {
        // Removing the file may block.
        let file = self.file.clone();
        self.store.worker.spawn_blocking(Box::new(move || file.lock().staged = None));
    }
}
