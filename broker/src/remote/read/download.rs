//! The second half of a load: waits for memory and for the rate limit, gets the blocks with one request, and verifies them.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use ottla_core::{
    env::{Env, until},
    remote::{
        Block, ObjectId,
        envelope::Damage,
        keys::{self, DataKind},
    },
    throttle::Throttle,
    types::{PartitionId, Timestamp},
};
use tokio::sync::{Mutex, Notify, Semaphore, oneshot};

use super::{
    Reads,
    cache::ChunkKey,
    chunk::Chunk,
    failures::{LoadError, Target},
};
use crate::{remote::bucket::BucketErrorKind, storage::partition::Partition};

/// The requests for records that a broker has under way.
const AT_ONCE: usize = 32;
/// How often the first waiting download looks whether a claim has ended, or the rate allows it.
const PAUSE: Duration = Duration::from_millis(100);
/// How often a waiting download checks that it still has a reader.
const INTEREST_INTERVAL: Duration = Duration::from_secs(1);
/// Up to this size, verifying takes less time than handing it to a thread.
const VERIFIED_IN_PLACE_MAX_BYTES: usize = 64 << 10;

/// A chunk that the cache has as planned.
pub(super) struct Download {
    pub(super) key: ChunkKey,
    /// The read that it was planned for.
    pub(super) target: Target,
    pub(super) log: ObjectId,
    pub(super) arrived_at: Option<Timestamp>,
    /// There is at least one.
    pub(super) blocks: Vec<Block>,
}

/// Admits downloads in the order of their arrival.
pub(super) struct Downloads {
    permits: Semaphore,
    /// Held by the download whose turn it is.
    turn: Mutex<Throttle>,
    has_room: Notify,
}

impl Downloads {
    pub(super) fn new() -> Downloads {
        Downloads { permits: Semaphore::new(AT_ONCE), turn: Mutex::default(), has_room: Notify::new() }
    }

    pub(super) fn room_freed(&self) {
        self.has_room.notify_one();
    }
}

impl<E: Env> Reads<E> {
    pub(super) async fn download(&self, partition: &Arc<Partition<E>>, download: Download) {
        let Download { key, target, log, arrived_at, blocks } = download;
        let bytes: u64 = blocks.iter().map(|block| block.bytes).sum();
        let admitted = async {
            let permit = self.downloads.permits.acquire().await;
            self.admit(bytes).await;
            permit
        };
        let Some(_permit) = until(self.abandoned(key), admitted).await else { return };
        let mut result = self.get(partition.id(), log, &blocks).await;
        result.iter_mut().for_each(|chunk| chunk.arrived_at = arrived_at);
        // Before the readers are woken, who look for it.
        match &result {
            Ok(chunk) => self.failures.lock().clear(partition.id(), key.1..chunk.end(), target.is_stable),
            Err(error) => self.fail(partition, target, error),
        }
        self.cache.lock().finish(key, result.ok(), self.common.env.now());
        self.downloads.room_freed();
    }

    /// Returns once no reader wants a waiting chunk any more, which is then no longer planned. Otherwise a client that keeps
    /// seeking would fill the line faster than claims end.
    async fn abandoned(&self, key: ChunkKey) {
        loop {
            self.common.env.sleep(INTEREST_INTERVAL).await;
            if !self.cache.lock().keep_if_wanted(key) {
                return;
            }
        }
    }

    /// Waits until the rate allows `bytes`, and reserves them in the cache.
    async fn admit(&self, bytes: u64) {
        let (env, mut throttle) = (&self.common.env, self.downloads.turn.lock().await);
        while self.rate().is_some_and(|rate| throttle.is_exceeded(env.now(), rate)) {
            env.sleep(PAUSE).await;
        }
        while !self.reserve(bytes) {
            until(env.sleep(PAUSE), self.downloads.has_room.notified()).await;
        }
        if let Some(rate) = self.rate() {
            throttle.count(env.now(), bytes, rate);
        }
    }

    fn reserve(&self, bytes: u64) -> bool {
        let capacity = self.capacity();
        self.cache.lock().reserve(bytes, capacity, self.common.env.now())
    }

    /// Returns the blocks before the first damaged one. The first block counts as damaged only if it is wrong twice.
    async fn get(&self, partition: PartitionId, log: ObjectId, blocks: &[Block]) -> Result<Chunk, LoadError> {
        let (bucket, key) = (self.bucket()?, keys::data(partition, DataKind::Log, log));
        for blocks in [blocks, &blocks[..1]] {
            let range = blocks[0].position..blocks[blocks.len() - 1].range().end;
            let bytes = match bucket.get_range(&key, range).await {
                Ok(bytes) => bytes,
                // An object that is too short may still have the first block.
                Err(e) if e.kind() == BucketErrorKind::Damaged && 1 < blocks.len() => continue,
                Err(e) => return Err(e.into()),
            };
            if let Some(chunk) = self.verify(bytes, blocks.to_vec()).await {
                return Ok(chunk);
            }
        }
        Err(bucket.damaged(&key, Damage::Checksum).into())
    }

    async fn verify(&self, bytes: Bytes, blocks: Vec<Block>) -> Option<Chunk> {
        if bytes.len() <= VERIFIED_IN_PLACE_MAX_BYTES {
            return Chunk::verify(bytes, &blocks);
        }
        let (sender, verified) = oneshot::channel();
        // The receiver is gone only if the broker stops.
        self.common.env.spawn_apart("verify", async move { _ = sender.send(Chunk::verify(bytes, &blocks)) });
        verified.await.ok().flatten()
    }
}
