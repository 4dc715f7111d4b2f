//! A task's redb file. It has a table for each store, and one with the changelog positions that those reflect.

use std::{future::poll_fn, io, ops::Bound, pin::Pin, sync::Arc};

use ottla_base::{
    env::{Disk, OpenMode, disk::Trouble},
    types::Uuid,
};
use ottla_client::position::LogPosition;
use redb::{
    AccessGuard, ReadOnlyTable, ReadableDatabase, ReadableTable, ReadableTableMetadata, TableDefinition,
    TableError,
};

use super::{
    Row, Store,
    backend::{Backend, Pending},
};
use crate::{Error, ErrorKind, Result};

/// redb's own cache is small, because the stores and the operating system have theirs.
const PAGE_CACHE_BYTES: usize = 1 << 20;
/// Rows that a checkpoint writes before it lets other tasks run.
const ROWS_AT_ONCE: usize = 512;

type Bytes = &'static [u8];
/// By store and partition: the topic's id, the next offset, and the wall clock.
const POSITIONS: TableDefinition<'_, (&str, i32), ([u8; 16], i64, i64)> = TableDefinition::new("positions");

/// By store and partition: an offset, and the leader epoch before it. It counts only if [`POSITIONS`] has the same offset, because
/// release 0.3.0 updates only that table.
const EPOCHS: TableDefinition<'_, (&str, i32), (i64, i32)> = TableDefinition::new("epochs");

/// By store: the definition with which its rows were written.
const DEFINITIONS: TableDefinition<'_, &str, &str> = TableDefinition::new("definitions");

/// How far a store has applied one partition of its topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Checkpoint {
    pub(crate) position: LogPosition,
    /// When that was the partition's end, by the wall clock.
    pub(crate) at: i64,
}

/// A store and its positions, for a checkpoint.
pub(crate) struct Saved<'a> {
    pub(crate) name: &'a str,
    pub(crate) store: &'a mut Store,
    pub(crate) positions: Vec<(i32, Checkpoint)>,
    pub(crate) definition: Option<&'a str>,
}

/// Lets other tasks run.
pub(crate) type Pause<'a> = &'a (dyn Fn() -> Pin<Box<dyn Future<Output = ()> + Send>> + Sync);

pub(crate) struct Database {
    redb: redb::Database,
    pending: Arc<dyn Pending>,
    path: Arc<str>,
}

/// The rows of a store as of a checkpoint. A value begins with the row's time.
pub(super) struct Table(ReadOnlyTable<Bytes, Bytes>, Arc<str>);

pub(super) fn row<'a>(stored: &'a AccessGuard<'_, Bytes>) -> Row<'a> {
    let (time, value) = stored.value().split_first_chunk().unwrap_or((&[0; 8], &[]));
    Row { value, time: i64::from_be_bytes(*time) }
}

/// Describes a failure of the state directory.
pub(crate) fn failure(path: &str, error: impl Into<redb::Error>) -> Error {
    let error = error.into();
    let remedy = match &error {
        redb::Error::Io(error) if Trouble::of(error) == Trouble::Full => {
            "the disk is full: free some space, and start the instance again"
        }
        redb::Error::Io(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            "give the process access, or set Config::storage"
        }
        redb::Error::Io(error) if Trouble::of(error) == Trouble::Damaged => {
            "check the disk, and start the instance again, which restores a damaged file from the changelogs"
        }
        _ => "check the disk, or delete the file to restore it from the changelogs",
    };
    Error::new(
        ErrorKind::Storage,
        format!("{path} cannot be used ({error}): {remedy}. No committed state is lost"),
    )
}

fn table_name(store: &str) -> String {
    format!("store/{store}")
}

impl Table {
    pub(super) fn get(&self, key: &[u8]) -> Result<Option<AccessGuard<'_, Bytes>>> {
        self.0.get(key).map_err(|error| failure(&self.1, error))
    }

    pub(super) fn range(
        &self,
        from: &[u8],
        to: Option<&[u8]>,
    ) -> Result<
        impl DoubleEndedIterator<Item = Result<(AccessGuard<'_, Bytes>, AccessGuard<'_, Bytes>)>> + use<'_>,
    > {
        let range = self.0.range((Bound::Included(from), to.map_or(Bound::Unbounded, Bound::Excluded)));
        Ok(range
            .map_err(|error| failure(&self.1, error))?
            .map(|row| row.map_err(|error| failure(&self.1, error))))
    }
}

impl Database {
    /// Opens or creates the file `name`, and verifies all its checksums. One that is corrupt is replaced, because the changelogs have its rows.
    pub(crate) fn open<D: Disk>(disk: &D, directory: &str, name: &str) -> Result<Database> {
        let path: Arc<str> = format!("{directory}/{name}").into();
        let open = |mode| -> Result<Database, redb::Error> {
            let (backend, pending) = Backend::new(disk, disk.open(name, mode)?)?;
            let mut builder = redb::Builder::new();
            builder.set_cache_size(PAGE_CACHE_BYTES).set_check_integrity_on_open(true);
            let redb = builder.create_with_backend(backend)?;
            Ok(Database { redb, pending, path: path.clone() })
        };
        let opened = open(OpenMode::Create).or_else(|error| match &error {
            redb::Error::Io(cause) if Trouble::of(cause) != Trouble::Damaged => Err(error),
            _ => {
                tracing::warn!("{path} is corrupt, so its state is restored from the changelogs: {error}");
                disk.remove(name)?;
                open(OpenMode::Create)
            }
        });
        opened.map_err(|error| failure(&path, error))
    }

    /// The position of a store in a partition, if it has been saved.
    pub(crate) fn checkpoint(&self, store: &str, partition: i32) -> Result<Option<Checkpoint>> {
        let read = || -> Result<_, redb::Error> {
            let transaction = self.redb.begin_read()?;
            let found = match transaction.open_table(POSITIONS) {
                Err(TableError::TableDoesNotExist(_)) => None,
                table => table?.get((store, partition))?.map(|found| found.value()),
            };
            let Some((id, offset, at)) = found else { return Ok(None) };
            let epoch = match transaction.open_table(EPOCHS) {
                Err(TableError::TableDoesNotExist(_)) => None,
                table => table?.get((store, partition))?.map(|found| found.value()),
            };
            let leader_epoch = epoch.filter(|(of, _)| *of == offset).map_or(-1, |(_, epoch)| epoch);
            Ok(Some(Checkpoint { position: LogPosition { topic_id: Uuid(id), leader_epoch, offset }, at }))
        };
        read().map_err(|error| failure(&self.path, error))
    }

    /// The definition with which a store's rows were written, if it has been saved.
    pub(crate) fn definition(&self, store: &str) -> Result<Option<String>> {
        let read = || -> Result<_, redb::Error> {
            match self.redb.begin_read()?.open_table(DEFINITIONS) {
                Err(TableError::TableDoesNotExist(_)) => Ok(None),
                table => Ok(table?.get(store)?.map(|found| found.value().to_owned())),
            }
        };
        read().map_err(|error| failure(&self.path, error))
    }

    /// Has a store read what its cache lacks from the last checkpoint.
    pub(crate) fn attach(&self, name: &str, store: &mut Store) -> Result<()> {
        let read = || -> Result<_, redb::Error> {
            match self.redb.begin_read()?.open_table(TableDefinition::<Bytes, Bytes>::new(&table_name(name)))
            {
                Err(TableError::TableDoesNotExist(_)) => Ok(None),
                Ok(table) => Ok((!table.is_empty()?).then_some(table)),
                Err(error) => Err(error.into()),
            }
        };
        store.table =
            read().map_err(|error| failure(&self.path, error))?.map(|table| Table(table, self.path.clone()));
        Ok(())
    }

    /// Empties a store's cache, after a checkpoint.
    pub(crate) fn evict(&self, name: &str, store: &mut Store) -> Result<()> {
        assert!(!store.has_unsaved && store.undo.is_empty(), "only saved rows are evicted");
        (store.cache, store.undo, store.bytes) = Default::default();
        self.attach(name, store)
    }

    /// Deletes a store's rows and positions.
    pub(crate) async fn wipe(&self, name: &str) -> Result<()> {
        let write = || -> Result<(), redb::Error> {
            let transaction = self.begin()?;
            transaction.delete_table(TableDefinition::<Bytes, Bytes>::new(&table_name(name)))?;
            transaction.open_table(POSITIONS)?.retain(|(store, _), _| store != name)?;
            transaction.open_table(DEFINITIONS)?.remove(name)?;
            Ok(transaction.commit()?)
        };
        write().map_err(|error| failure(&self.path, error))?;
        self.drain().await
    }

    fn begin(&self) -> Result<redb::WriteTransaction, redb::Error> {
        let mut transaction = self.redb.begin_write()?;
        // Otherwise, opening the file after a crash has to rebuild its record of free pages.
        transaction.set_quick_repair(true);
        Ok(transaction)
    }

    /// Waits until the file has all that was written to it.
    pub(crate) async fn drain(&self) -> Result<()> {
        poll_fn(|cx| self.pending.drain(cx)).await.map_err(|error| failure(&self.path, error))
    }

    /// Writes the committed rows and the positions in one transaction. No store may have uncommitted rows.
    pub(crate) async fn save(&self, stores: &mut [Saved<'_>], pause: Pause<'_>) -> Result<()> {
        let failed = |error: redb::Error| failure(&self.path, error);
        let (transaction, mut value) = (self.begin().map_err(failed)?, Vec::new());
        for Saved { name, store, positions, definition } in &mut *stores {
            assert!(store.undo.is_empty(), "only committed rows are saved");
            let (table, has_unsaved, mut entries) =
                (table_name(name), store.has_unsaved, store.cache.iter_mut());
            while has_unsaved && 0 < entries.len() {
                let mut write = || -> Result<(), redb::Error> {
                    let mut table = transaction.open_table(TableDefinition::<Bytes, Bytes>::new(&table))?;
                    for (key, entry) in
                        entries.by_ref().filter(|(_, entry)| entry.is_unsaved).take(ROWS_AT_ONCE)
                    {
                        value.clear();
                        value.extend_from_slice(&entry.time.to_be_bytes());
                        value.extend_from_slice(&entry.value);
                        drop(if entry.exists {
                            table.insert(&key[..], &value[..])?
                        } else {
                            table.remove(&key[..])?
                        });
                        (entry.is_unsaved, entry.is_on_disk) = (false, entry.exists);
                    }
                    Ok(())
                };
                write().map_err(failed)?;
                self.drain().await?;
                pause().await;
            }
            let mut write = || -> Result<(), redb::Error> {
                let mut table = transaction.open_table(POSITIONS)?;
                let mut epochs = transaction.open_table(EPOCHS)?;
                for (partition, Checkpoint { position, at }) in &*positions {
                    table.insert((*name, *partition), (position.topic_id.0, position.offset, *at))?;
                    epochs.insert((*name, *partition), (position.offset, position.leader_epoch))?;
                }
                if let Some(definition) = definition {
                    transaction.open_table(DEFINITIONS)?.insert(*name, *definition)?;
                }
                Ok(())
            };
            write().map_err(failed)?;
        }
        transaction.commit().map_err(|error| failed(error.into()))?;
        self.drain().await?;
        for Saved { name, store, .. } in stores {
            if std::mem::take(&mut store.has_unsaved) {
                store.cache.retain(|key, entry| {
                    store.bytes -= if entry.exists { 0 } else { entry.bytes(key) };
                    entry.exists
                });
            }
            // Even a store that has not changed moves on, because redb cannot reuse pages while an older snapshot is open.
            if store.table.is_some() {
                self.attach(name, store)?;
            }
        }
        Ok(())
    }

    /// Closes the file, after its stores have been dropped.
    pub(crate) async fn close(self) -> Result<()> {
        let Database { redb, pending, path } = self;
        drop(redb);
        poll_fn(|cx| pending.drain(cx)).await.map_err(|error| failure(&path, error))
    }
}
