//! The state that all partitions of a directory share: its room, their traffic, and the queues in which they wait for its
//! flusher. Partitions enter the queues, and the flusher takes them out.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use ottla_core::{env::Env, limits::CHECKPOINT_EVERY_BYTES, types::Mono};
use tokio::sync::Notify;

use super::{
    Partition,
    traffic::{TopicTraffic, Traffic},
};
use crate::{
    common::metrics::DiskTimes,
    storage::{
        backlog::{Backlog, Mark},
        room::Room,
    },
};

/// The shared state of one directory.
pub(crate) struct Shared<E: Env> {
    pub(crate) room: Room<E>,
    pub(crate) times: DiskTimes,
    pub(crate) queues: Queues<E>,
    /// Told when a copy turns out to be damaged while it is served.
    pub(crate) damaged: Arc<Notify>,
    /// The traffic of all partitions together.
    pub(crate) traffic: Traffic,
    /// The same by topic, as of the last look at it.
    pub(crate) topic_traffic: Mutex<TopicTraffic>,
}

impl<E: Env> Shared<E> {
    pub(in crate::storage) fn new(env: E, disk: E::Disk) -> Arc<Shared<E>> {
        Arc::new(Shared {
            room: Room::new(env.clone(), disk),
            queues: Queues::new(env),
            damaged: Arc::default(),
            times: DiskTimes::default(),
            traffic: Traffic::default(),
            topic_traffic: Mutex::default(),
        })
    }
}

/// The work that waits for the flusher.
pub(crate) struct Queues<E: Env> {
    env: E,
    /// Partitions that wait for a sync.
    pub(in crate::storage) dirty: Backlog<Arc<Partition<E>>>,
    pub(in crate::storage) wake: Notify,
    /// A partition could not open what is to be synced.
    pub(in crate::storage) is_exhausted: AtomicBool,
    /// Partitions that the last checkpoint does not cover.
    pub(in crate::storage) touched: Backlog<Arc<Partition<E>>>,
    pub(in crate::storage) wake_checkpoint: Notify,
    /// Records synced since the last checkpoint, in bytes.
    pub(in crate::storage) synced_bytes: AtomicU64,
    /// Partitions that have records, and of which no checkpoint says so.
    pub(in crate::storage) young: Backlog<Arc<Partition<E>>>,
    pub(in crate::storage) wake_young: Notify,
    /// Partitions that are to be synced by then.
    pub(in crate::storage) aging: Backlog<(Mono, Arc<Partition<E>>)>,
    pub(in crate::storage) wake_aging: Notify,
    /// A high watermark has risen that the log alone does not tell.
    pub(in crate::storage) has_risen: AtomicBool,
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
            synced_bytes: 0.into(),
            young: Backlog::new(),
            wake_young: Notify::new(),
            aging: Backlog::new(),
            wake_aging: Notify::new(),
            has_risen: false.into(),
            wake_risen: Notify::new(),
        }
    }

    /// Queues a partition for the next round, unless its mark says that it waits already.
    pub(super) fn enqueue(&self, mark: &Mark, partition: &Arc<Partition<E>>) {
        if 0 < self.dirty.enter(mark, || partition.clone()) {
            self.wake.notify_one();
        }
    }

    /// The same, after a pause: the process has no descriptor for what is to be synced.
    pub(super) fn enqueue_later(&self, mark: &Mark, partition: &Arc<Partition<E>>) {
        self.is_exhausted.store(true, Ordering::Relaxed);
        self.enqueue(mark, partition);
    }

    /// Lets a partition be synced after a while, unless its mark says that it will be.
    pub(super) fn ages(&self, mark: &Mark, partition: &Arc<Partition<E>>, after: Duration) {
        if 0 < self.aging.enter(mark, || (self.env.now() + after, partition.clone())) {
            self.wake_aging.notify_one();
        }
    }

    /// Notes a partition for the next checkpoint, unless its mark says that it is noted already.
    pub(super) fn touch(&self, mark: &Mark, partition: &Arc<Partition<E>>) {
        if self.touched.enter(mark, || partition.clone()) == 1 {
            self.wake_checkpoint.notify_one();
        }
    }

    /// Notes a partition that has its first records, unless its mark says that it is noted already.
    pub(super) fn begins(&self, mark: &Mark, partition: &Arc<Partition<E>>) {
        if 0 < self.young.enter(mark, || partition.clone()) {
            self.wake_young.notify_one();
        }
    }

    /// The high watermark of a partition with several replicas has risen.
    pub(super) fn rises(&self) {
        if !self.has_risen.load(Ordering::Relaxed) && !self.has_risen.swap(true, Ordering::Relaxed) {
            self.wake_risen.notify_one();
        }
    }

    /// Counts bytes that recovery would have to read.
    pub(crate) fn count(&self, bytes: u64) {
        let before = self.synced_bytes.fetch_add(bytes, Ordering::Relaxed);
        if before < CHECKPOINT_EVERY_BYTES && CHECKPOINT_EVERY_BYTES <= before + bytes {
            self.wake_checkpoint.notify_one();
        }
    }

    /// Drops the queued partitions, and takes no more: they hold the queues, and the queues hold them.
    pub(in crate::storage) fn close(&self) {
        drop((self.dirty.close(), self.touched.close(), self.young.close(), self.aging.close()));
    }
}
