//! The queues that a broker has in memory. A queue is loaded by the first request for it, and is removed by its own task.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_core::{
    env::Env,
    share::{Refusal, state::ShareKey},
    types::{LeaderEpoch, Mono, PartitionId},
};
use parking_lot::{Mutex, MutexGuard};

use super::{
    context::Context,
    driver,
    limits::{CROWDED_IDLE_MAX, LOADED_MAX},
    queue::Queue,
    refusals::{self, NOT_LEADER, TOO_MANY},
};
use crate::storage::partition::Partition;

pub(super) struct Table<E: Env> {
    pub(super) context: Arc<Context<E>>,
    /// A queue's lock may be taken under this one.
    loaded: Arc<Mutex<Loaded<E>>>,
}

struct Loaded<E: Env> {
    queues: BTreeMap<(PartitionId, Arc<str>), Arc<Queue<E>>>,
    /// When the table was last searched for idle queues because it was full.
    searched: Mono,
}

impl<E: Env> Loaded<E> {
    fn unload_idle(&mut self, now: Mono, idle_max: Duration) {
        self.queues.retain(|_, queue| {
            queue.unload_if_idle(|used| idle_max <= now.since(used));
            queue.ending().is_none()
        });
    }
}

impl<E: Env> Table<E> {
    pub(super) fn new(context: Arc<Context<E>>) -> Table<E> {
        Table { context, loaded: Arc::new(Mutex::new(Loaded { queues: BTreeMap::new(), searched: Mono(0) })) }
    }

    fn lock(&self) -> MutexGuard<'_, Loaded<E>> {
        self.loaded.lock()
    }

    /// Returns a partition that this broker leads, with its leader epoch.
    pub(super) fn led(&self, id: PartitionId) -> Result<(Arc<Partition<E>>, LeaderEpoch), Refusal> {
        let common = &self.context.common;
        let absence = || refusals::of_log(common.replicas.absence_by_id(id.topic, id.index));
        let log = common.replicas.find_by_id(id.topic, id.index).ok_or_else(absence)?;
        log.note_asked();
        let epoch = log.positions().map_err(refusals::of_log)?.epoch;
        if common.channel.reach.is_deposed() { Err(NOT_LEADER) } else { Ok((log, epoch)) }
    }

    /// Returns a queue, and begins to load it if necessary. `may_start` lets the load choose the group's start.
    pub(super) fn open(&self, key: &ShareKey, may_start: bool) -> Result<Arc<Queue<E>>, Refusal> {
        let (env, entry) = (&self.context.common.env, (key.partition, key.group.clone()));
        let mut loaded = self.lock();
        // Under the lock, or a slow caller would end the queue of a later epoch.
        let (log, epoch) = self.led(key.partition)?;
        if let Some(queue) = loaded.queues.get(&entry) {
            if Arc::ptr_eq(&queue.log, &log) && queue.epoch == epoch && queue.reuse(may_start) {
                return Ok(queue.clone());
            }
            queue.end(NOT_LEADER);
            loaded.queues.remove(&entry);
        }
        if LOADED_MAX <= loaded.queues.len() && CROWDED_IDLE_MAX <= env.now().since(loaded.searched) {
            loaded.searched = env.now();
            loaded.unload_idle(env.now(), CROWDED_IDLE_MAX);
        }
        if LOADED_MAX <= loaded.queues.len() {
            self.context.warn(TOO_MANY.message);
            return Err(TOO_MANY);
        }
        let queue = Arc::new(Queue::new(&self.context, key.clone(), log, epoch, may_start));
        loaded.queues.insert(entry.clone(), queue.clone());
        drop(loaded);
        let (table, driven) = (self.loaded.clone(), queue.clone());
        env.spawn("queue", async move {
            driver::run(&driven).await;
            let mut loaded = table.lock();
            if loaded.queues.get(&entry).is_some_and(|queue| Arc::ptr_eq(queue, &driven)) {
                loaded.queues.remove(&entry);
            }
        });
        Ok(queue)
    }

    /// Returns a queue if it is in memory.
    pub(super) fn get(&self, group: &Arc<str>, partition: PartitionId) -> Option<Arc<Queue<E>>> {
        self.lock().queues.get(&(partition, group.clone())).cloned()
    }

    pub(super) fn all(&self) -> Vec<Arc<Queue<E>>> {
        self.lock().queues.values().cloned().collect()
    }

    /// The queues of all groups on one partition.
    pub(super) fn of_partition(&self, id: PartitionId) -> Vec<Arc<Queue<E>>> {
        let loaded = self.lock();
        let first = (id, Arc::<str>::default());
        let queues = loaded.queues.range(first..).take_while(|((own, _), _)| *own == id);
        queues.map(|(_, queue)| queue.clone()).collect()
    }

    pub(super) fn count(&self) -> usize {
        self.lock().queues.len()
    }

    /// Unloads the queues without locks that nobody has asked for within `idle_max`.
    pub(super) fn unload_idle(&self, idle_max: Duration) {
        self.lock().unload_idle(self.context.common.env.now(), idle_max);
    }
}
