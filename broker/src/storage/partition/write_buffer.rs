//! The [tails](ottla_core::log::buffer) of one log directory that wait to be written to their segments.

use std::{
    collections::BTreeMap,
    io,
    ops::{Bound, RangeInclusive},
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering},
    },
};

use ottla_core::{
    env::{Disk, Env, File, disk::Trouble},
    log::buffer::{Buffered, Pool},
    planted,
    types::{Offset, PartitionId},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, RwLock};

use super::Partition;
use crate::storage::buffer_space::BufferSpace;

/// A partition, and the base offset of one of its segments.
pub(in crate::storage) type Key = (PartitionId, Offset);

fn keys_of(partition: PartitionId) -> RangeInclusive<Key> {
    (partition, Offset(i64::MIN))..=(partition, Offset(i64::MAX))
}

/// The write buffer of one directory.
pub(crate) struct WriteBuffer<E: Env> {
    disk: E::Disk,
    pub(in crate::storage) pool: Arc<Pool>,
    pub(in crate::storage) space: BufferSpace<E::Disk>,
    /// Whether appends are buffered. Buffering helps only while the journal is in use.
    is_open: AtomicBool,
    /// Lock order: take this lock after a partition's lock and before a tail's.
    waiting: Mutex<Waiting<E>>,
    /// Shared by all writes, so that [`WriteBuffer::drain`] can wait for them.
    writing: RwLock<()>,
    /// Notified when there is a first tail, or one that should be written now.
    pub(in crate::storage) wake: Notify,
}

struct Waiting<E: Env> {
    tails: BTreeMap<Key, Entry<E>>,
    /// The tails that have grown large.
    due: Vec<Key>,
}

struct Entry<E: Env> {
    buffered: Buffered<E::Disk>,
    partition: Weak<Partition<E>>,
}

impl<E: Env> WriteBuffer<E> {
    pub(in crate::storage) fn new(disk: E::Disk, pool: Arc<Pool>) -> WriteBuffer<E> {
        let waiting = Mutex::new(Waiting { tails: BTreeMap::new(), due: Vec::new() });
        WriteBuffer {
            space: BufferSpace::new(disk.clone(), pool.capacity_bytes() as u64),
            disk,
            pool,
            is_open: false.into(),
            waiting,
            writing: RwLock::new(()),
            wake: Notify::new(),
        }
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting<E>> {
        self.waiting.lock()
    }

    pub(in crate::storage) fn is_open(&self) -> bool {
        self.is_open.load(Ordering::Relaxed)
    }

    pub(in crate::storage) fn set_open(&self, is_open: bool) {
        self.is_open.store(is_open, Ordering::Relaxed);
    }

    /// Whether so much of the pool is used that tails should be written without a pause.
    pub(in crate::storage) fn is_crowded(&self) -> bool {
        self.pool.capacity_bytes() / 4 * 3 < self.pool.used_bytes()
    }

    /// Registers a tail. The caller holds the partition's lock, so its records are not visible until it is
    /// registered.
    pub(in crate::storage) fn add(&self, partition: &Arc<Partition<E>>, buffered: Buffered<E::Disk>) {
        let (key, mut waiting) = ((partition.id(), buffered.segment), self.waiting());
        if buffered.is_due || waiting.tails.is_empty() {
            self.wake.notify_one();
        }
        waiting.due.extend(buffered.is_due.then_some(key));
        waiting.tails.insert(key, Entry { buffered, partition: Arc::downgrade(partition) });
    }

    /// Forgets the tails of a replica that is deleted. On a full disk, they would keep its files open for
    /// ever.
    pub(in crate::storage) fn discard(&self, partition: &Partition<E>) {
        let is_own = |_: &Key, entry: &mut Entry<E>| std::ptr::eq(entry.partition.as_ptr(), partition);
        self.waiting().tails.extract_if(keys_of(partition.id()), is_own).for_each(drop);
    }

    pub(in crate::storage) fn len(&self) -> usize {
        self.waiting().tails.len()
    }

    pub(in crate::storage) fn take_due(&self) -> Vec<Key> {
        std::mem::take(&mut self.waiting().due)
    }

    /// The tail that follows `key`, or the first one.
    pub(in crate::storage) fn next_after(&self, key: Option<Key>) -> Option<Key> {
        let later = (key.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        self.waiting().tails.range(later).next().map(|(key, _)| *key)
    }

    /// Writes a tail to its file, and with `starts_writeback` sends those pages to the device. Writes of one tail may overlap,
    /// because they put the same bytes at the same positions.
    ///
    /// # Errors
    /// The write fails. The tail then stays buffered, and its partition has been notified.
    pub(in crate::storage) async fn write(&self, key: Key, starts_writeback: bool) -> io::Result<()> {
        let _writing = self.writing.read().await;
        let found = self.waiting().tails.get(&key).map(|Entry { buffered, partition }| {
            (buffered.file.clone(), buffered.tail.clone(), partition.clone())
        });
        let Some((file, tail, partition)) = found else { return Ok(()) };
        if let Some((at, bytes)) = tail.contents() {
            let len = bytes.len() as u64;
            let mut written = self.disk.submit(&file, at, &mut vec![bytes.clone()]).await;
            if written.as_ref().is_err_and(|e| Trouble::of(e) == Trouble::Full) && self.space.release() {
                // The other tails should get that space before anything else does.
                self.set_open(false);
                self.wake.notify_one();
                written = self.disk.submit(&file, at, &mut vec![bytes]).await;
            }
            planted!("buffer/drops-what-it-cannot-write", tail.written(at + len););
            if let (Err(e), Some(partition)) = (&written, partition.upgrade()) {
                partition.tail_write_failed(e);
            }
            written?;
            if starts_writeback {
                file.start_writeback(at, len);
            }
            tail.written(at + len);
        }
        let is_empty = |_: &Key, entry: &mut Entry<E>| entry.buffered.tail.start().is_none();
        self.waiting().tails.extract_if(key..=key, is_empty).for_each(drop);
        planted!("buffer/forgets-a-tail-that-grew", self.waiting().tails.remove(&key););
        Ok(())
    }

    /// Writes all records that a partition has buffered so far.
    ///
    /// # Errors
    /// Fails like [`WriteBuffer::write`].
    pub(in crate::storage) async fn write_all_of(&self, partition: PartitionId) -> io::Result<()> {
        let keys: Vec<Key> = self.waiting().tails.range(keys_of(partition)).map(|(key, _)| *key).collect();
        for key in keys {
            self.write(key, false).await?;
        }
        Ok(())
    }

    /// Writes all buffered records of `partitions`, which must not be accepting appends. Also waits for
    /// concurrent writes of their tails, which must not complete after a truncation (BUFFER-2).
    ///
    /// # Errors
    /// Fails like [`WriteBuffer::write`].
    pub(in crate::storage) async fn drain(&self, partitions: &[PartitionId]) -> io::Result<()> {
        for partition in partitions {
            self.write_all_of(*partition).await?;
        }
        drop(self.writing.write().await);
        Ok(())
    }
}
