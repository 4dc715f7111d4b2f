//! The first half of a load: finds the blocks that hold an offset, and the aborted transactions that overlap them.

use std::{collections::btree_map, ops::Range, sync::Arc};

use ottla_core::{
    env::Env,
    planted,
    remote::{Block, Entry, SegmentIndex, keys},
    types::{Offset, PartitionId},
};
use tokio::sync::Notify;

use super::{
    Reads,
    cache::{Aborts, Known},
    download::Download,
    failures::{LoadError, Target},
    object_at,
};
use crate::{
    remote::{View, bucket::Bucket},
    storage::partition::Partition,
};

/// The loads that may wait. A reader beyond them stays pending, and starts its own later.
const WAITING_MAX: usize = 4_096;

/// What is to be loaded.
#[derive(Clone, Copy)]
pub(super) struct Demand {
    pub(super) target: Target,
    /// The bytes that the reader asks for at a time.
    pub(super) max_bytes: u64,
    /// For read-ahead, the offset of the reader's chunk.
    pub(super) ahead: Option<Offset>,
    /// The bytes in sequence before it, for when the chunk before it is not planned yet.
    pub(super) streak: u64,
}

impl<E: Env> Reads<E> {
    /// Begins a load unless the same one is under way, and returns whether it has. `signal` is notified once its chunk is in the
    /// cache or planned, or the load has failed.
    pub(super) fn start(
        self: &Arc<Self>,
        partition: &Arc<Partition<E>>,
        demand: Demand,
        signal: Option<&Arc<Notify>>,
    ) -> bool {
        let (key, planned) = ((partition.id(), demand.target), self.cache.lock().planned());
        {
            let mut planning = self.planning.lock();
            let has_room = planning.len() + planned < WAITING_MAX;
            match planning.entry(key) {
                btree_map::Entry::Occupied(mut waiters) => {
                    waiters.get_mut().add(signal);
                    return false;
                }
                btree_map::Entry::Vacant(place) if has_room => place.insert(Default::default()).add(signal),
                btree_map::Entry::Vacant(_) => return false,
            }
        }
        let (reads, partition) = (self.clone(), partition.clone());
        self.common.env.spawn("remote-read", async move {
            reads.common.stopping.run_until_cancelled(reads.load(&partition, demand)).await;
        });
        true
    }

    async fn load(self: &Arc<Self>, partition: &Arc<Partition<E>>, demand: Demand) {
        let planned = self.plan(partition, demand).await;
        if let Err(error) = &planned {
            self.fail(partition, demand.target, error);
        }
        self.planning.lock().remove(&(partition.id(), demand.target));
        let Ok(Some(download)) = planned else { return };
        // The reader may not look again before its window has run empty.
        if let Some(offset) = demand.ahead
            && let Some(view) = self.remote.view(partition)
            && let Some(reader) = self.find(&view.manifest, offset, None)
        {
            let end = view.end.min(partition.local_start());
            self.read_ahead(partition, &view.manifest, &reader, demand.target.is_stable, end);
        }
        self.download(partition, download).await;
    }

    /// Enters the chunk into the cache, and returns its download unless it has one already.
    async fn plan(
        &self,
        partition: &Arc<Partition<E>>,
        demand: Demand,
    ) -> Result<Option<Download>, LoadError> {
        let _permit = self.plan_permits.acquire().await;
        let (Target { from, is_stable }, id) = (demand.target, partition.id());
        let (bucket, view) = (self.bucket()?, self.view_to(partition, from + 1).await?);
        let manifest = &*view.manifest;
        let entry = bucket.resolve(id, |pages| manifest.entry_at(from, pages)).await?;
        let (entry, object) = entry.zip(object_at(manifest, from)).ok_or_else(|| self.lacks(id, from))?;
        let index = self.index(id, &entry).await?;
        let first = index.block_at(from).ok_or_else(|| self.lacks(id, from))?;
        let start = index.blocks[first].start.max(entry.start);
        let before = self.find(manifest, start + -1, None).filter(|before| before.end == start);
        let streak = before.map_or(demand.streak, |before| before.streak.saturating_add(before.bytes));
        let count = blocks_for(&index.blocks[first..], self.chunk_bytes(streak, demand.max_bytes), view.end);
        // These come first, so that loading their indexes cannot evict the chunk.
        let offsets = start..index.block_end(first + count - 1);
        let aborts = if is_stable { Some(Arc::new(self.aborts(partition, offsets).await?)) } else { None };
        if entry.is_gap {
            let (topic, number) = (&partition.topic, partition.index);
            let lost = format!(
                "a reader of {topic}-{number} passes over offsets {} to {}, whose records an unclean election has lost",
                entry.start,
                entry.end + -1
            );
            self.common.metrics.warn_once(&lost, self.common.env.now());
        }
        let (key, blocks) = ((object, start), first..first + count);
        let known =
            Known { key, end: index.block_end(blocks.end - 1), bytes: 0, streak, aborts, chunk: None };
        match self.enter(known, from, &index.blocks[blocks]) {
            Ok(blocks) => Ok(Some(Download {
                key,
                target: demand.target,
                log: entry.log,
                arrived_at: entry.arrived_at,
                blocks,
            })),
            Err(other) => self.complete(partition, &other, demand.target).await.map(|()| None),
        }
    }

    /// Enters a chunk of those `blocks` that no later chunk has, and returns them. Fails with the chunk that holds `from` already.
    fn enter(&self, mut known: Known, from: Offset, blocks: &[Block]) -> Result<Vec<Block>, Known> {
        let ((object, start), mut cache) = (known.key, self.cache.lock());
        if let Some(other) = cache.find(object, from, self.common.env.now(), None) {
            return Err(other);
        }
        known.end = known.end.min(cache.next_start(object, start).unwrap_or(known.end));
        let blocks = &blocks[..blocks.partition_point(|block| block.start < known.end)];
        known.bytes = blocks.iter().map(|block| block.bytes).sum();
        cache.plan(known);
        Ok(blocks.to_vec())
    }

    /// Gives a chunk that another load has planned what this one needs.
    async fn complete(
        &self,
        partition: &Arc<Partition<E>>,
        known: &Known,
        target: Target,
    ) -> Result<(), LoadError> {
        let offsets = known.key.1..known.end;
        if target.is_stable {
            let aborts = Arc::new(self.aborts(partition, offsets.clone()).await?);
            self.cache.lock().set_aborts(known.key, aborts);
        }
        if known.chunk.is_some() {
            self.failures.lock().clear(partition.id(), offsets, target.is_stable);
        }
        Ok(())
    }

    /// Collects the aborted transactions that overlap `offsets`. Their markers may be in any later segment of either tier.
    async fn aborts(
        &self,
        partition: &Arc<Partition<E>>,
        offsets: Range<Offset>,
    ) -> Result<Aborts, LoadError> {
        let changed = || {
            "its log is offline or has just changed; this passes unless the broker's log says otherwise"
                .to_owned()
        };
        // The local ones come first. A marker that leaves the disk meanwhile is then below the local start that follows.
        let before = partition.tier_state().ok_or_else(changed)?;
        let mut transactions = partition.aborted_between(offsets.start, offsets.end);
        let after = partition
            .tier_state()
            .filter(|after| after.generation == before.generation)
            .ok_or_else(changed)?;
        let (id, local_start) = (partition.id(), after.local_start);
        let view = self.view_to(partition, local_start).await?;
        let entries =
            self.bucket()?.resolve(id, |pages| view.manifest.entries_with_aborts(offsets.clone(), pages));
        let mut entries = entries.await?;
        entries.retain(|entry| entry.start < local_start);
        planted!("remote/names-only-local-aborts": entries = Vec::new());
        for entry in &entries {
            let index = self.index(id, entry).await?;
            transactions.extend(index.aborted_in(offsets.clone()).filter(|t| t.last < view.end));
        }
        transactions.sort_unstable_by_key(|t| (t.last, t.producer.0, t.first));
        transactions.dedup_by_key(|t| (t.last, t.producer.0, t.first));
        Ok(Aborts { epoch: before.epoch, stable_end: before.last_stable, transactions })
    }

    pub(super) fn bucket(&self) -> Result<&Arc<Bucket<E>>, String> {
        self.remote.bucket().map_err(|problem| problem.to_string())
    }

    /// A manifest that agrees with the local log up to `end` at least.
    pub(super) async fn view_to(&self, partition: &Arc<Partition<E>>, end: Offset) -> Result<View, String> {
        if let Some(view) = self.remote.view(partition).filter(|view| end <= view.end) {
            return Ok(view);
        }
        let view = self.remote.refreshed(partition).await.map_err(|problem| problem.to_string())?;
        if end <= view.end { Ok(view) } else { Err(self.lacks(partition.id(), end + -1)) }
    }

    /// An entry's index, without its producer snapshot.
    pub(super) async fn index(
        &self,
        partition: PartitionId,
        entry: &Entry,
    ) -> Result<Arc<SegmentIndex>, LoadError> {
        let (object, env) = ((partition, entry.index), &self.common.env);
        let cached = self.cache.lock().index(object, env.now());
        if let Some(index) = cached {
            return Ok(index);
        }
        let mut index = self.bucket()?.index(partition, entry).await?;
        index.producers = Vec::new();
        let (index, capacity) = (Arc::new(index), self.capacity());
        self.cache.lock().add_index(object, &index, capacity, env.now());
        Ok(index)
    }

    fn lacks(&self, partition: PartitionId, offset: Offset) -> String {
        let url = self.remote.bucket().map_or("", |bucket| bucket.url());
        format!(
            "the manifest in {url}/{} does not list offset {offset} of this log; if that lasts, set ottla.remote.storage.url \
             back or put the objects back, or give up those records with `ottla topic trim`",
            keys::manifest_folder(partition)
        )
    }
}

/// How many of these blocks reach `bytes`: at least one, and no further one from `end` on.
fn blocks_for(blocks: &[Block], bytes: u64, end: Offset) -> usize {
    let position = blocks[0].position;
    blocks.partition_point(|block| block.position - position < bytes && block.start < end).max(1)
}
