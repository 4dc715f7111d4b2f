//! The state of a simulated bucket: its objects, the writes in flight, and the outcome of each request.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
    time::Duration,
};

use bytes::Bytes;
use ottla_base::{
    collect::CollectTree,
    env::objects::{ObjectInfo, Page, StoreError, StoreErrorKind},
};

use crate::{
    draw::{Draws, Stream},
    trace::fnv,
};

const PAGE_OBJECTS: usize = 1000;
/// The timeout for a request that gets no response, unless its caller cancels it first.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(120);
const SLOW_MAX: Duration = Duration::from_secs(5);

/// The latency and the random faults of a bucket. Probabilities are per million requests, and 0 by default.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoreFaults {
    /// The normal maximum latency of a request or response. The default is 10 ms.
    pub latency_max: Duration,
    /// The request or its response has a latency of up to 5 s.
    pub slow: u64,
    /// The request fails without effect.
    pub fails: u64,
    /// The request is throttled, without effect.
    pub throttles: u64,
    /// The request takes effect, but its response is lost: the connection breaks, or stays silent for two
    /// minutes.
    pub loses_response: u64,
    /// A write returns an error, but takes effect later.
    pub applies_late: u64,
    /// The longest delay of a late write. The default is 30 s.
    pub late_max: Duration,
    /// The connection breaks in the middle of a read's body.
    pub cuts_body: u64,
    /// A page of a listing has at most two objects, perhaps none.
    pub short_pages: u64,
    /// Listings are ordered folder by folder and include emptied folders, as in SeaweedFS.
    pub lists_like_a_file_system: bool,
    /// `create` replaces an existing object.
    pub ignores_conditions: bool,
}

impl Default for StoreFaults {
    fn default() -> StoreFaults {
        StoreFaults::each(0)
    }
}

impl StoreFaults {
    /// Sets the probability of every fault that S3 can exhibit to `per_million`. Unless that is 0, half of
    /// all listing pages are also short.
    pub fn each(per_million: u64) -> StoreFaults {
        StoreFaults {
            latency_max: Duration::from_millis(10),
            slow: per_million,
            fails: per_million,
            throttles: per_million,
            loses_response: per_million,
            applies_late: per_million,
            late_max: Duration::from_secs(30),
            cuts_body: per_million,
            short_pages: if per_million == 0 { 0 } else { 500_000 },
            lists_like_a_file_system: false,
            ignores_conditions: false,
        }
    }
}

/// A state in which every request fails without effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outage {
    /// Connections are refused.
    Refused,
    /// Requests get no response, and fail after two minutes.
    Silent,
    /// Requests are throttled.
    Throttled,
    /// The access key is rejected.
    Denied,
    /// The bucket does not exist.
    NoBucket,
}

/// Counts of a bucket's requests and faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoreCounts {
    /// Requests that were sent.
    pub requests: u64,
    /// Requests that read an object.
    pub gets: u64,
    /// Requests that failed without effect.
    pub failures: u64,
    /// Requests whose response was lost or truncated.
    pub lost_responses: u64,
    /// Writes that returned an error before they reached the store.
    pub late_writes: u64,
}

/// The effect of a write on its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ChangeKind {
    /// The key was written for the first time.
    Created,
    /// The key was written again after its object had been deleted.
    Recreated,
    /// An object was replaced with other contents.
    Replaced,
    /// An object was deleted.
    Deleted,
}

/// A write that has changed the bucket.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Change {
    /// The time at which the write took effect, by a correct wall clock.
    pub at_ms: i64,
    /// The node that sent the write.
    pub node: Arc<str>,
    /// The object's key.
    pub key: String,
    /// The effect of the write.
    pub kind: ChangeKind,
    /// The contents that were written or deleted.
    pub body: Bytes,
}

pub(crate) struct Object {
    pub(crate) body: Bytes,
    pub(crate) modified_ms: i64,
}

/// The classes of requests that can fail in different ways.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Class {
    Get,
    List,
    Write,
}

/// The planned outcome of a request. Times are relative to when it is sent.
pub(crate) struct RequestPlan {
    /// The time at which the request takes effect, or `None` if it has no effect.
    pub(crate) effect: Option<Duration>,
    /// The time at which the caller gets a result or an error.
    pub(crate) response: Duration,
    /// The error that the caller gets instead of the result.
    pub(crate) error: Option<StoreError>,
}

/// A request that changes the bucket. An upload's parts stay with its client until it completes.
pub(crate) enum Write {
    Create(Bytes),
    Delete,
    Begin { upload: u64 },
    Part,
    Complete { upload: u64, body: Result<Bytes, StoreError> },
    Abort { upload: u64 },
}

/// Receives the result of a write when it takes effect.
pub(crate) type Outcome = Arc<OnceLock<Result<(), StoreError>>>;

pub(crate) struct InFlightWrite {
    node: Arc<str>,
    key: String,
    write: Write,
    outcome: Outcome,
}

pub(crate) struct Bucket {
    pub(crate) objects: BTreeMap<String, Object>,
    /// The key and the starting time of each open upload.
    pub(crate) uploads: BTreeMap<u64, (String, i64)>,
    /// The writes in flight, ordered by due time and then by send order.
    pub(crate) in_flight: BTreeMap<(u64, u64), InFlightWrite>,
    pub(crate) history: Vec<Change>,
    pub(crate) faults: StoreFaults,
    pub(crate) outage: Option<Outage>,
    pub(crate) node_outages: BTreeMap<String, Outage>,
    pub(crate) counts: StoreCounts,
    ever_written: BTreeSet<String>,
    last_number: u64,
    random: Stream,
    now_ms: i64,
}

impl Bucket {
    pub(crate) fn new(draws: Draws, url: &str) -> Bucket {
        Bucket {
            objects: BTreeMap::new(),
            uploads: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            history: Vec::new(),
            faults: StoreFaults::default(),
            outage: None,
            node_outages: BTreeMap::new(),
            counts: StoreCounts::default(),
            ever_written: BTreeSet::new(),
            last_number: 0,
            random: draws.long_stream("object store", fnv(url.as_bytes())),
            now_ms: 0,
        }
    }

    /// Returns a number that no earlier call has returned.
    pub(crate) fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    fn up_to(&mut self, most: Duration) -> Duration {
        Duration::from_micros(self.random.range(1, (most.as_micros() as u64).max(1)))
    }

    fn latency(&mut self) -> Duration {
        let most = if self.random.chance(self.faults.slow) { SLOW_MAX } else { self.faults.latency_max };
        self.up_to(most)
    }

    /// Decides what happens to a request that `node` sends now.
    pub(crate) fn plan_request(&mut self, node: &str, class: Class) -> RequestPlan {
        use StoreErrorKind::{Denied, NoBucket, Throttled, Unavailable};
        self.counts.requests += 1;
        self.counts.gets += u64::from(class == Class::Get);
        let faults = self.faults;
        let arrival = self.latency();
        let response = arrival + self.latency();
        let failure = |effect, response, kind, message: &str| RequestPlan {
            effect,
            response,
            error: Some(StoreError::new(kind, message)),
        };
        let outage = (self.node_outages.get(node).copied().or(self.outage))
            .or_else(|| self.random.chance(faults.fails).then_some(Outage::Refused))
            .or_else(|| self.random.chance(faults.throttles).then_some(Outage::Throttled));
        if let Some(outage) = outage {
            self.counts.failures += 1;
            return match outage {
                Outage::Refused => failure(None, response, Unavailable, "the store refused the connection"),
                Outage::Silent => failure(None, RESPONSE_TIMEOUT, Unavailable, "the store did not respond"),
                Outage::Throttled => failure(None, response, Throttled, "the store asks for fewer requests"),
                Outage::Denied => failure(None, response, Denied, "the store rejected the access key"),
                Outage::NoBucket => failure(None, response, NoBucket, "the bucket does not exist"),
            };
        }
        if class == Class::Write && self.random.chance(faults.applies_late) {
            self.counts.late_writes += 1;
            // Half of the late writes take effect soon enough to race with the first retry.
            let most = if self.random.chance(500_000) { faults.late_max / 100 } else { faults.late_max };
            return failure(
                Some(response + self.up_to(most)),
                response,
                Unavailable,
                "the request timed out",
            );
        }
        if class == Class::Get && self.random.chance(faults.cuts_body) {
            self.counts.lost_responses += 1;
            return failure(Some(arrival), response, Unavailable, "the response's body ended early");
        }
        if self.random.chance(faults.loses_response) {
            self.counts.lost_responses += 1;
            let response =
                if self.random.chance(250_000) { RESPONSE_TIMEOUT.max(response) } else { response };
            return failure(Some(arrival), response, Unavailable, "the response was lost");
        }
        RequestPlan { effect: Some(arrival), response, error: None }
    }

    /// Schedules a write to take effect at `due_ns`.
    pub(crate) fn send(&mut self, due_ns: u64, node: Arc<str>, key: &str, write: Write) -> Outcome {
        let (number, outcome) = (self.next_number(), Outcome::default());
        let in_flight = InFlightWrite { node, key: key.to_owned(), write, outcome: outcome.clone() };
        self.in_flight.insert((due_ns, number), in_flight);
        outcome
    }

    /// Applies the writes that are due. This needs no background task, because a write cannot be observed
    /// until the bucket is next accessed.
    pub(crate) fn advance(&mut self, now_ns: u64, now_ms: i64) {
        while let Some(entry) = self.in_flight.first_entry().filter(|entry| entry.key().0 <= now_ns) {
            let ((due_ns, _), InFlightWrite { node, key, write, outcome }) = entry.remove_entry();
            self.now_ms = now_ms - (now_ns / 1_000_000 - due_ns / 1_000_000) as i64;
            let result = self.apply(node, key, write);
            outcome.get_or_init(|| result);
        }
        self.now_ms = now_ms;
    }

    fn apply(&mut self, node: Arc<str>, key: String, write: Write) -> Result<(), StoreError> {
        match write {
            Write::Create(_) if self.objects.contains_key(&key) && !self.faults.ignores_conditions => {
                return Err(StoreError::already_exists(&key));
            }
            Write::Create(body) => self.put(node, key, body, self.now_ms),
            Write::Delete => {
                if let Some(Object { body, .. }) = self.objects.remove(&key) {
                    self.history.push(Change {
                        at_ms: self.now_ms,
                        node,
                        key,
                        kind: ChangeKind::Deleted,
                        body,
                    });
                }
            }
            Write::Begin { upload } => {
                self.uploads.insert(upload, (key, self.now_ms));
            }
            Write::Part => {}
            Write::Complete { upload, body } => {
                let body = body?;
                let (_, began_ms) = self.uploads.remove(&upload).expect("a client ends its upload once");
                self.put(node, key, body, began_ms);
            }
            Write::Abort { upload } => {
                self.uploads.remove(&upload);
            }
        }
        Ok(())
    }

    fn put(&mut self, node: Arc<str>, key: String, body: Bytes, modified_ms: i64) {
        let is_first = self.ever_written.insert(key.clone());
        let object = Object { body: body.clone(), modified_ms: whole_seconds(modified_ms) };
        let kind = match self.objects.insert(key.clone(), object) {
            Some(old) if old.body == body => return,
            Some(_) => ChangeKind::Replaced,
            None if is_first => ChangeKind::Created,
            None => ChangeKind::Recreated,
        };
        self.history.push(Change { at_ms: self.now_ms, node, key, kind, body });
    }

    /// Writes or removes an object without a record in the history, and returns the old contents.
    pub(crate) fn set(&mut self, key: &str, body: Option<Bytes>) -> Option<Bytes> {
        let old = self.objects.remove(key);
        if let Some(body) = body {
            let modified_ms = old.as_ref().map_or(whole_seconds(self.now_ms), |old| old.modified_ms);
            self.ever_written.insert(key.to_owned());
            self.objects.insert(key.to_owned(), Object { body, modified_ms });
        }
        old.map(|old| old.body)
    }

    pub(crate) fn below<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a String, &'a Object)> {
        self.objects.range(prefix.to_owned()..).take_while(move |(key, _)| key.starts_with(prefix))
    }

    /// Returns the page after the key `after`, which is empty for the first page.
    pub(crate) fn list(&mut self, prefix: &str, after: &str) -> Page {
        let is_short = self.random.chance(self.faults.short_pages);
        let most = if is_short { self.random.below(3) as usize } else { PAGE_OBJECTS };
        let by_folder = self.faults.lists_like_a_file_system;
        let order = |a: &str, b: &str| if by_folder { a.split('/').cmp(b.split('/')) } else { a.cmp(b) };
        let mut rest: Vec<_> = self.below(prefix).filter(|(key, _)| order(key, after).is_gt()).collect();
        rest.sort_by(|(a, _), (b, _)| order(a, b));
        let objects: Vec<ObjectInfo> = (rest.iter().take(most))
            .map(|(key, object)| ObjectInfo {
                key: (*key).clone(),
                size: object.body.len() as u64,
                modified_ms: object.modified_ms,
            })
            .collect();
        let next =
            (most < rest.len()).then(|| objects.last().map_or(after, |last| last.key.as_str()).to_owned());
        Page { objects, next }
    }

    pub(crate) fn list_folders(&self, prefix: &str) -> Vec<String> {
        let keys = self
            .ever_written
            .range(prefix.to_owned()..)
            .map_while(|key| Some((key, key.strip_prefix(prefix)?)));
        let shown =
            keys.filter(|(key, _)| self.faults.lists_like_a_file_system || self.objects.contains_key(*key));
        let names: BTreeSet<&str> =
            shown.filter_map(|(_, rest)| Some(rest.split_once('/')?.0)).collect_tree();
        names.into_iter().map(str::to_owned).collect()
    }
}

fn whole_seconds(ms: i64) -> i64 {
    ms - ms % 1000
}
