//! A simulated object store with no stronger guarantees than S3.
//!
//! A world has one bucket for each URL, which all nodes share and no crash affects. Requests and responses
//! both have latency, and a request takes effect atomically. A write that has been sent takes effect even if
//! its node crashes or stops waiting. [`StoreFaults`] configures the random faults, and [`SimBucket`]
//! provides the other controls and the state that checkers inspect.

mod client;

use bytes::Bytes;
pub(crate) use client::SimStore;
use ottla_base::env::objects::mem::MemStore;

pub use crate::bucket::{Change, ChangeKind, Outage, StoreCounts, StoreFaults};
use crate::{bucket::Bucket, world::World};

/// The name of the store in the trace.
const STORE: &str = "store";

/// A handle to control and inspect one bucket. Inspection takes no simulated time, consumes no randomness and
/// adds nothing to the trace.
#[derive(Clone)]
pub struct SimBucket {
    world: World,
    url: String,
}

impl World {
    /// Returns the bucket that nodes reach by opening `url`. It starts empty, with latency but without
    /// faults.
    pub fn bucket(&self, url: &str) -> SimBucket {
        SimBucket { world: self.clone(), url: url.trim_end_matches('/').to_owned() }
    }
}

impl SimBucket {
    /// Calls `f` after applying the writes that are due.
    fn with<T>(&self, f: impl FnOnce(&mut Bucket) -> T) -> T {
        let (now_ns, now_ms) = (self.world.now_ns(), self.world.true_wall_ms());
        let mut state = self.world.state();
        let draws = state.draws;
        let bucket = state.buckets.entry(self.url.clone()).or_insert_with(|| Bucket::new(draws, &self.url));
        bucket.advance(now_ns, now_ms);
        f(bucket)
    }

    /// Sets the latency and the random faults of later requests.
    pub fn set_faults(&self, faults: StoreFaults) {
        self.with(|bucket| bucket.faults = faults);
        self.world.trace(STORE, format_args!("{faults:?}"));
    }

    /// Starts an outage for all nodes, or ends it if `outage` is `None`. Writes in flight still take effect.
    pub fn set_outage(&self, outage: Option<Outage>) {
        self.with(|bucket| bucket.outage = outage);
        self.world.trace(STORE, format_args!("outage: {outage:?}"));
    }

    /// Starts or ends an outage for one node. The outage persists across the node's restarts.
    pub fn set_outage_of(&self, node: &str, outage: Option<Outage>) {
        self.with(|bucket| match outage {
            Some(outage) => bucket.node_outages.insert(node.to_owned(), outage),
            None => bucket.node_outages.remove(node),
        });
        self.world.trace(STORE, format_args!("outage for {node}: {outage:?}"));
    }

    /// Ends all outages and random faults. Corrupt objects stay corrupt, and late writes still take effect.
    pub fn heal(&self) {
        self.with(|bucket| {
            bucket.faults = StoreFaults::default();
            bucket.outage = None;
            bucket.node_outages.clear();
        });
        self.world.trace(STORE, format_args!("healed"));
    }

    /// Corrupts the byte at position `at` of an object. Returns whether that byte exists.
    pub fn corrupt(&self, key: &str, at: u64) -> bool {
        let mut body = self.object(key).unwrap_or_default().to_vec();
        let Some(byte) = body.get_mut(at as usize) else { return false };
        *byte ^= 0x55;
        self.overwrite(key, body.into());
        true
    }

    /// Writes an object, as an operator might. This is not recorded in [`SimBucket::history`].
    pub fn overwrite(&self, key: &str, body: Bytes) {
        self.with(|bucket| bucket.set(key, Some(body)));
        self.world.trace(STORE, format_args!("{key} is overwritten"));
    }

    /// Removes an object and returns its contents. This is not recorded in [`SimBucket::history`].
    pub fn remove(&self, key: &str) -> Option<Bytes> {
        let body = self.with(|bucket| bucket.set(key, None));
        self.world.trace(STORE, format_args!("{key} is removed"));
        body
    }

    /// Returns an object's contents.
    pub fn object(&self, key: &str) -> Option<Bytes> {
        self.with(|bucket| bucket.objects.get(key).map(|object| object.body.clone()))
    }

    /// Returns the objects whose keys start with `prefix`, in ascending order.
    pub fn objects(&self, prefix: &str) -> Vec<(String, Bytes)> {
        self.with(|bucket| {
            bucket.below(prefix).map(|(key, object)| (key.clone(), object.body.clone())).collect()
        })
    }

    /// Returns a copy of the bucket as a store that responds at once and never fails.
    pub fn snapshot(&self) -> MemStore {
        let copy = MemStore::new();
        self.with(|bucket| {
            for (key, object) in &bucket.objects {
                copy.set_time(object.modified_ms);
                copy.overwrite(key, object.body.clone());
            }
        });
        copy
    }

    /// Returns the changes that nodes have made, in order, without the first `skip`.
    pub fn history(&self, skip: usize) -> Vec<Change> {
        self.with(|bucket| bucket.history.get(skip..).unwrap_or_default().to_vec())
    }

    /// Returns the keys whose object a node has replaced with other contents.
    pub fn overwritten(&self) -> Vec<String> {
        self.with(|bucket| {
            let replaced = bucket.history.iter().filter(|change| change.kind == ChangeKind::Replaced);
            replaced.map(|change| change.key.clone()).collect()
        })
    }

    /// Returns the keys of the uploads that were begun, but neither completed nor aborted.
    pub fn open_uploads(&self) -> Vec<String> {
        self.with(|bucket| bucket.uploads.values().map(|(key, _)| key.clone()).collect())
    }

    /// Returns the number of writes that have been sent but have not yet taken effect.
    pub fn writes_under_way(&self) -> usize {
        self.with(|bucket| bucket.in_flight.len())
    }

    /// Returns the counts so far.
    pub fn counts(&self) -> StoreCounts {
        self.with(|bucket| bucket.counts)
    }
}
