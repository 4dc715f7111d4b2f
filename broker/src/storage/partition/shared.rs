//! The state that partitions share: counters across the node, and each log directory's free space and flusher
//! queues. Partitions add themselves to the queues, and the flusher drains them.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use ottla_core::{
    config::BrokerConfig,
    env::{Disk, Env},
    limits::CHECKPOINT_EVERY_BYTES,
    log::buffer::Pool,
    types::Mono,
};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{
    Partition,
    alerts::Alerts,
    traffic::{TopicTraffic, Traffic},
    write_buffer::WriteBuffer,
};
use crate::{
    common::{conditions::NodeConditions, metrics::DiskTimes},
    storage::{
        backlog::{Backlog, Mark},
        descriptors::Descriptors,
        foreground::Foreground,
        log_states::LogStateTable,
        pending_syncs::PendingSyncs,
        room::DiskSpace,
        sync_times::SyncTimes,
    },
};

/// The state that the partitions of all directories share.
pub(crate) struct NodeWide<E: Env> {
    pub(crate) descriptors: Descriptors<E>,
    /// The memory of the write buffers.
    pub(crate) pool: Arc<Pool>,
    pub(crate) times: DiskTimes,
    pub(crate) alerts: Arc<Alerts>,
    pub(crate) conditions: Arc<NodeConditions>,
    /// The traffic of all partitions together.
    pub(crate) traffic: Traffic,
    /// The traffic of each topic, as of the last metrics scrape.
    pub(crate) topic_traffic: Mutex<TopicTraffic>,
}

impl<E: Env> NodeWide<E> {
    pub(crate) fn new(env: E, config: &BrokerConfig, has_several_dirs: bool) -> Arc<NodeWide<E>> {
        let conditions = Arc::<NodeConditions>::default();
        Arc::new(NodeWide {
            descriptors: Descriptors::new(
                env,
                config.number("ottla.lazy.partitions") as usize,
                conditions.clone(),
            ),
            pool: Arc::new(Pool::new(config.number("ottla.journal.buffer.bytes") as usize)),
            times: DiskTimes::new(has_several_dirs),
            alerts: Arc::default(),
            conditions,
            traffic: Traffic::default(),
            topic_traffic: Mutex::default(),
        })
    }
}

impl<E: Env> Partition<E> {
    /// The conditions of the node that has this replica.
    pub(crate) fn node_conditions(&self) -> &NodeConditions {
        &self.shared.node.conditions
    }
}

/// The shared state of one directory.
pub(crate) struct Shared<E: Env> {
    /// The directory's index. It is `None` for the offline partitions that have no directory.
    pub(crate) dir: Option<usize>,
    pub(crate) node: Arc<NodeWide<E>>,
    pub(crate) room: DiskSpace<E>,
    pub(crate) queues: Queues<E>,
    pub(crate) sync_times: SyncTimes,
    pub(crate) foreground: Foreground<E>,
    pub(in crate::storage) log_states: LogStateTable,
    pub(in crate::storage) buffer: WriteBuffer<E>,
    /// The writes in flight, if the disk is [isolated](Env::open_isolated_disk).
    pub(in crate::storage) writes: Option<PendingSyncs<E>>,
}

impl<E: Env> Shared<E> {
    /// Creates the state of a directory. `name` identifies the directory in messages.
    pub(in crate::storage) fn new(
        env: E,
        node: Arc<NodeWide<E>>,
        dir: Option<usize>,
        name: &str,
        disk: E::Disk,
    ) -> Arc<Shared<E>> {
        let writes = dir.is_some_and(|dir| 0 < dir).then(|| PendingSyncs::new(env.clone()));
        let buffer = WriteBuffer::new(disk.clone(), node.pool.clone());
        let path = dir.map(|_| disk.volume().map_or_else(|_| name.to_owned(), |volume| volume.path));
        let sync_times = SyncTimes::new(node.times.of_syncs(path));
        Arc::new(Shared {
            sync_times,
            foreground: Foreground::new(env.clone()),
            log_states: LogStateTable::default(),
            buffer,
            dir,
            node,
            room: DiskSpace::new(name, disk),
            queues: Queues::new(env),
            writes,
        })
    }

    /// See [`Descriptors::is_short`].
    pub(crate) fn is_short(&self) -> bool {
        self.node.descriptors.is_short()
    }
}

/// The work that waits for the flusher.
pub(crate) struct Queues<E: Env> {
    env: E,
    /// Partitions that wait for a sync.
    pub(in crate::storage) dirty: Backlog<Arc<Partition<E>>>,
    pub(in crate::storage) wake: Notify,
    /// Set when a partition lacked the resources to open the files that it needs to sync.
    pub(in crate::storage) is_exhausted: AtomicBool,
    /// Partitions that the last checkpoint does not cover.
    pub(in crate::storage) touched: Backlog<Arc<Partition<E>>>,
    pub(in crate::storage) wake_checkpoint: Notify,
    /// The bytes of the journal and the logs since the last checkpoint began, the latter as weighted by `Partition::count`.
    pub(in crate::storage) bytes_since_checkpoint: AtomicU64,
    /// Set when a file of the journal is full, and so waits for a checkpoint.
    pub(in crate::storage) is_journal_full: AtomicBool,
    /// Partitions with enough unsynced bytes in the page cache for a write to the device.
    pub(in crate::storage) writeback: Backlog<Arc<Partition<E>>>,
    pub(in crate::storage) wake_writeback: Notify,
    /// Partitions whose first records are not covered by any checkpoint yet.
    pub(in crate::storage) awaiting_first_checkpoint: Backlog<Arc<Partition<E>>>,
    pub(in crate::storage) wake_young: Notify,
    /// Partitions that wait for a `flush.ms` sync, each with its deadline.
    pub(in crate::storage) flush_deadlines: Backlog<(Mono, Arc<Partition<E>>)>,
    pub(in crate::storage) wake_aging: Notify,
    /// Set when a high watermark has advanced that recovery could not derive from the local log.
    pub(in crate::storage) has_high_watermark_advanced: AtomicBool,
    pub(in crate::storage) wake_risen: Notify,
}

impl<E: Env> Queues<E> {
    fn new(env: E) -> Queues<E> {
        Queues {
            env,
            dirty: Backlog::new(),
            wake: Notify::new(),
            is_exhausted: false.into(),
            touched: Backlog::new(),
            wake_checkpoint: Notify::new(),
            bytes_since_checkpoint: 0.into(),
            is_journal_full: false.into(),
            writeback: Backlog::new(),
            wake_writeback: Notify::new(),
            awaiting_first_checkpoint: Backlog::new(),
            wake_young: Notify::new(),
            flush_deadlines: Backlog::new(),
            wake_aging: Notify::new(),
            has_high_watermark_advanced: false.into(),
            wake_risen: Notify::new(),
        }
    }

    /// Queues a partition for the next sync round, unless it is already queued.
    pub(super) fn enqueue(&self, mark: &Mark, partition: &Arc<Partition<E>>) {
        if 0 < self.dirty.enqueue(mark, || partition.clone()) {
            self.wake.notify_one();
        }
    }

    /// Queues a partition for a sync after a pause, because the process has run out of file descriptors.
    pub(super) fn enqueue_later(&self, mark: &Mark, partition: &Arc<Partition<E>>) {
        self.is_exhausted.store(true, Ordering::Relaxed);
        self.enqueue(mark, partition);
    }

    /// Schedules a sync of the partition after the given delay, unless one is already scheduled.
    pub(super) fn enqueue_after(&self, mark: &Mark, partition: &Arc<Partition<E>>, after: Duration) {
        if 0 < self.flush_deadlines.enqueue(mark, || (self.env.now() + after, partition.clone())) {
            self.wake_aging.notify_one();
        }
    }

    /// Queues a partition for the next checkpoint, unless it is already queued.
    pub(super) fn touch(&self, mark: &Mark, partition: &Arc<Partition<E>>) {
        if self.touched.enqueue(mark, || partition.clone()) == 1 {
            self.wake_checkpoint.notify_one();
        }
    }

    /// Queues a partition for its first checkpoint, unless it is already queued.
    pub(super) fn enqueue_first_checkpoint(&self, mark: &Mark, partition: &Arc<Partition<E>>) {
        if 0 < self.awaiting_first_checkpoint.enqueue(mark, || partition.clone()) {
            self.wake_young.notify_one();
        }
    }

    pub(super) fn enqueue_writeback(&self, mark: &Mark, partition: &Arc<Partition<E>>) {
        if self.writeback.enqueue(mark, || partition.clone()) == 1 {
            self.wake_writeback.notify_one();
        }
    }

    /// Notifies the flusher that the high watermark of a replicated partition has advanced.
    pub(super) fn high_watermark_advanced(&self) {
        if !self.has_high_watermark_advanced.load(Ordering::Relaxed)
            && !self.has_high_watermark_advanced.swap(true, Ordering::Relaxed)
        {
            self.wake_risen.notify_one();
        }
    }

    /// Counts bytes that recovery would have to read.
    pub(crate) fn count(&self, bytes: u64) {
        let before = self.bytes_since_checkpoint.fetch_add(bytes, Ordering::Relaxed);
        if CHECKPOINT_EVERY_BYTES.iter().any(|limit| (before + 1..=before + bytes).contains(limit)) {
            self.wake_checkpoint.notify_one();
        }
    }

    /// The [counted](Queues::count) bytes since the last checkpoint began. The number changes with every append.
    pub(crate) fn activity(&self) -> u64 {
        self.bytes_since_checkpoint.load(Ordering::Relaxed)
    }

    /// Empties and closes the queues. This breaks the reference cycle between the queues and their
    /// partitions.
    pub(in crate::storage) fn close(&self) {
        drop((
            self.dirty.close(),
            self.touched.close(),
            self.writeback.close(),
            self.awaiting_first_checkpoint.close(),
            self.flush_deadlines.close(),
        ));
    }
}
