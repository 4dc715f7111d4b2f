//! Reads the records of a partition from whichever tier has them.
//!
//! ```text
//! Fetch, queues ──► Reads::read ──► the local log
//!                        │ below the local start
//!                      cache ◄── download (get, verify) ◄── plan (manifest, index, aborted transactions)
//! ```
//!
//! A read never waits. It finds its chunk in the cache, or starts to load it and is pending, or has just failed to load it and
//! fails. A chunk carries all that a read needs, so a reader that is woken depends on nothing else in the cache.
//!
//! None of the locks here is held while another is taken.

mod ahead;
mod cache;
mod chunk;
mod download;
mod failures;
mod lookups;
mod plan;
mod records;
mod status;
mod waiters;

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    log::late_arrivals::Arrival,
    record::batch::batches,
    remote::{Manifest, Pages},
    types::{Offset, PartitionId},
};
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};

pub(crate) use self::records::{ReadRequest, Records, TieredRead};
use self::{
    cache::{Cache, Known, Object},
    download::Downloads,
    failures::{Failures, Target, UNREADABLE},
    plan::Demand,
    status::Counters,
    waiters::Waiters,
};
use super::Remote;
use crate::{
    controller::Common,
    storage::partition::{Partition, Positions, ReadMode},
};

/// How often a read goes on behind batches without records.
const SKIPS_MAX: usize = 64;
/// A reader that waits looks again after this long, in case its load was not started because too many were waiting.
const LOOK_AGAIN: Duration = Duration::from_secs(1);
/// The loads that read manifests and indexes at a time.
const PLANS_AT_ONCE: usize = 32;

/// The remote reads of a broker.
pub(crate) struct Reads<E: Env> {
    common: Common<E>,
    remote: Arc<Remote<E>>,
    cache: Mutex<Cache>,
    /// The loads whose chunk is not known yet.
    planning: Mutex<BTreeMap<(PartitionId, Target), Waiters>>,
    plan_permits: Semaphore,
    downloads: Downloads,
    failures: Mutex<Failures>,
    counters: Counters,
}

impl<E: Env> Reads<E> {
    pub(crate) fn new(common: &Common<E>, remote: Arc<Remote<E>>) -> Arc<Reads<E>> {
        Arc::new(Reads {
            common: common.clone(),
            remote,
            cache: Mutex::default(),
            planning: Mutex::default(),
            plan_permits: Semaphore::new(PLANS_AT_ONCE),
            downloads: Downloads::new(),
            failures: Mutex::default(),
            counters: Counters::default(),
        })
    }

    /// Reads like [`Partition::read`], from either tier. If the read is pending, `signal` is notified when another is worthwhile.
    ///
    /// # Errors
    /// Those of a local read, `CORRUPT_MESSAGE` for a corrupt object, or `KAFKA_STORAGE_ERROR` if the object store cannot
    /// supply the records for another reason.
    pub(crate) fn read(
        self: &Arc<Self>,
        partition: &Arc<Partition<E>>,
        request: ReadRequest,
        signal: Option<&Arc<Notify>>,
    ) -> Result<TieredRead<E>, ErrorCode> {
        let mut read = self.read_once(partition, request, signal)?;
        // Some clients never get past a response without records, so give them what follows if it is at hand.
        for _ in 0..SKIPS_MAX {
            let Some(Records::Remote(bytes)) = &read.records else { break };
            let Some(from) = end_without_records(bytes, request.mode) else { break };
            match self.read_once(partition, ReadRequest { from, ..request }, None) {
                Ok(later) if later.records.is_some() => read = later,
                _ => break,
            }
        }
        Ok(read)
    }

    fn read_once(
        self: &Arc<Self>,
        partition: &Arc<Partition<E>>,
        request: ReadRequest,
        signal: Option<&Arc<Notify>>,
    ) -> Result<TieredRead<E>, ErrorCode> {
        let ReadRequest { from, max_bytes, at_least_one, mode, allows_follower } = request;
        let local = match allows_follower {
            true => partition.read_replica(from, max_bytes, at_least_one, mode),
            false => partition.read(from, max_bytes, at_least_one, mode),
        };
        match local {
            Err(ErrorCode::OffsetMovedToTieredStorage) => {
                self.read_remote(partition, request, Offset(i64::MAX), signal)
            }
            local => local.map(TieredRead::from),
        }
    }

    /// Reads from the cache, up to `end` at most.
    fn read_remote(
        self: &Arc<Self>,
        partition: &Arc<Partition<E>>,
        request: ReadRequest,
        end: Offset,
        signal: Option<&Arc<Notify>>,
    ) -> Result<TieredRead<E>, ErrorCode> {
        let ReadRequest { from, max_bytes, at_least_one, mode: ReadMode { is_stable, .. }, .. } = request;
        let positions = positions_for(partition, request)?;
        let limit = end.min(if is_stable { positions.last_stable } else { positions.high_watermark });
        if limit <= from || max_bytes == 0 && !at_least_one {
            return Ok(TieredRead::empty(positions, false));
        }
        let target = Target { from, is_stable };
        let view = self.remote.view(partition).filter(|view| from < view.end);
        let known = view.as_ref().and_then(|view| self.find(&view.manifest, from, signal));
        let (Some(view), Some(known)) = (view, known) else {
            return self
                .miss(partition, target, max_bytes, signal)
                .map(|()| TieredRead::empty(positions, true));
        };
        self.read_ahead(partition, &view.manifest, &known, is_stable, view.end.min(positions.local_start));
        let Some(chunk) = &known.chunk else { return Ok(TieredRead::empty(positions, true)) };
        let aborts = known.aborts.as_ref().filter(|aborts| is_stable && aborts.epoch == positions.epoch);
        let aborts = aborts.filter(|aborts| from < aborts.stable_end);
        if is_stable && aborts.is_none() {
            return self
                .miss(partition, target, max_bytes, signal)
                .map(|()| TieredRead::empty(positions, true));
        }
        let limit = aborts.map_or(limit, |aborts| limit.min(aborts.stable_end)).min(view.end);
        let Some(excerpt) = chunk.excerpt(from, limit, max_bytes, at_least_one) else {
            return Ok(TieredRead::empty(positions, false));
        };
        self.counters.hits.fetch_add(1, Relaxed);
        if excerpt.end == known.end && self.cache.lock().release(known.key) {
            self.downloads.room_freed();
        }
        // An abort that ended before `from` would make the consumer drop its producer's next transaction.
        let transactions = aborts.into_iter().flat_map(|aborts| &aborts.transactions);
        ottla_core::planted!("remote/names-aborts-before-the-fetch": from = known.key.1);
        let aborted = transactions.filter(|t| from <= t.last && t.first < excerpt.end).copied().collect();
        Ok(TieredRead {
            positions,
            records: Some(Records::Remote(excerpt.bytes)),
            arrival: chunk.arrived_at.map(Arrival::at),
            aborted,
            is_pending: false,
        })
    }

    /// Starts a load, unless the same one has just failed.
    fn miss(
        self: &Arc<Self>,
        partition: &Arc<Partition<E>>,
        target: Target,
        max_bytes: u64,
        signal: Option<&Arc<Notify>>,
    ) -> Result<(), ErrorCode> {
        if let Some(code) = self.fresh_failure(partition.id(), target) {
            return Err(code);
        }
        if self.start(partition, Demand { target, max_bytes, ahead: None, streak: 0 }, signal) {
            self.counters.misses.fetch_add(1, Relaxed);
        }
        Ok(())
    }

    fn fresh_failure(&self, partition: PartitionId, target: Target) -> Option<ErrorCode> {
        self.failures.lock().fresh(partition, target, self.common.env.now())
    }

    fn find(&self, manifest: &Manifest, offset: Offset, signal: Option<&Arc<Notify>>) -> Option<Known> {
        let object = object_at(manifest, offset)?;
        self.cache.lock().find(object, offset, self.common.env.now(), signal)
    }

    /// Returns whole batches from the start of `offsets`, empty ones too: at least one, and otherwise at most `max_bytes`.
    ///
    /// # Errors
    /// Fails like [`Partition::read_some`] and [`Reads::read`], also if the time runs out.
    pub(crate) async fn read_some(
        self: &Arc<Self>,
        partition: &Arc<Partition<E>>,
        offsets: Range<Offset>,
        max_bytes: u64,
        within: Duration,
    ) -> Result<Bytes, ErrorCode> {
        let (from, mut local) = (offsets.start, BytesMut::new());
        partition.load(from, max_bytes).await;
        match partition.read_some(from, offsets.end, max_bytes, |batch| local.extend_from_slice(batch)) {
            Err(ErrorCode::OffsetMovedToTieredStorage) => {}
            result => return result.map(|_| local.freeze()),
        }
        let mode = ReadMode { is_stable: false, needs_record: false };
        let request = ReadRequest { from, max_bytes, at_least_one: true, mode, allows_follower: false };
        let read = self
            .wait(within, |signal| self.read_remote(partition, request, offsets.end, Some(signal)))
            .await?;
        match read.records {
            Some(Records::Remote(bytes)) => Ok(bytes),
            _ => Err(UNREADABLE),
        }
    }

    async fn wait(
        &self,
        within: Duration,
        read: impl Fn(&Arc<Notify>) -> Result<TieredRead<E>, ErrorCode>,
    ) -> Result<TieredRead<E>, ErrorCode> {
        let (env, signal) = (&self.common.env, Arc::new(Notify::new()));
        let deadline = env.now() + within;
        loop {
            match read(&signal)? {
                read if !read.is_pending => return Ok(read),
                _ if deadline <= env.now() || self.common.stopping.is_cancelled() => return Err(UNREADABLE),
                _ => {}
            }
            until(env.sleep_until(deadline.min(env.now() + LOOK_AGAIN)), signal.notified()).await;
        }
    }

    /// The cache's capacity in bytes.
    fn capacity(&self) -> u64 {
        self.common.settings.latest().remote.as_ref().map_or(0, |remote| remote.cache_bytes)
    }

    /// The limit on downloads, in bytes per second.
    fn rate(&self) -> Option<u64> {
        self.common.settings.latest().remote.as_ref()?.fetch_bytes_per_s
    }
}

/// Returns a partition's offsets, provided that the request's offset has not been deleted since the local read.
fn positions_for<E: Env>(partition: &Partition<E>, request: ReadRequest) -> Result<Positions, ErrorCode> {
    let positions =
        if request.allows_follower { partition.replica_positions()? } else { partition.positions()? };
    match (request.from < positions.log_start, request.allows_follower) {
        (false, _) => Ok(positions),
        (true, false) => Err(ErrorCode::OffsetOutOfRange),
        (true, true) => Err(ErrorCode::NotLeaderOrFollower),
    }
}

/// The object by which the cache knows an offset. It can be told without loading a page.
fn object_at(manifest: &Manifest, offset: Offset) -> Option<Object> {
    let id = match manifest.entry_at(offset, &Pages::new()) {
        Ok(entry) => entry?.index,
        Err(page) => page.id,
    };
    Some((manifest.partition(), id))
}

/// The offset after these batches, if they have nothing for a reader in this mode.
fn end_without_records(bytes: &[u8], mode: ReadMode) -> Option<Offset> {
    let mut end = None;
    for (_, batch) in batches(bytes) {
        if 0 < batch.record_count() && !(mode.needs_record && batch.is_control()) {
            return None;
        }
        end = Some(batch.last_offset() + 1);
    }
    end
}
