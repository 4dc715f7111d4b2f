//! Which partitions of a fetch session need to be looked at, so that a fetch costs as much as has changed.
//!
//! A partition is *quiet* if its consumer has read all that it may, or its follower is in sync and has the whole log. It is left
//! out until the client names it, or it reports a change. Every look authorizes its partition, so no record escapes an ACL.
//!
//! All partitions are still looked at whenever the [`Reader`] changes, and from time to time. For a follower, that renews the time
//! at which it was last caught up.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use ottla_core::{
    controller::Image,
    types::{BrokerEpoch, Mono},
};

use crate::storage::partition::subscriptions::Changes;

/// Who fetches, with all that decides the answer for a quiet partition.
#[derive(Clone, Debug)]
pub(crate) enum Reader {
    /// A follower whose registration this broker knows.
    Follower(BrokerEpoch),
    /// The metadata has the ACLs, so a revocation shows in a consumer's next fetch.
    Consumer { metadata: Weak<Image>, isolation_level: i8 },
}

impl PartialEq for Reader {
    fn eq(&self, other: &Reader) -> bool {
        match (self, other) {
            (Reader::Follower(own), Reader::Follower(other)) => own == other,
            (
                Reader::Consumer { metadata, isolation_level },
                Reader::Consumer { metadata: m, isolation_level: i },
            ) => metadata.ptr_eq(m) && isolation_level == i,
            _ => false,
        }
    }
}

/// A fetch that may leave out quiet partitions.
#[derive(Clone, Debug)]
pub(crate) struct Tracked {
    pub(crate) reader: Reader,
    /// The longest time between two fetches that look at all partitions.
    pub(crate) scan_interval: Duration,
}

/// The tracking of one session, whose partitions have keys of the type `K`.
#[derive(Debug)]
pub(super) struct Tracking<K> {
    pub(super) changes: Arc<Changes>,
    /// The partitions that are not quiet, and got no records in the last response. The next fetch looks at them first.
    pub(super) unserved: Vec<K>,
    /// The partitions that got records, or that the client has named. They come after those that have changed, so that a
    /// backlog does not delay the records of others.
    pub(super) served: Vec<K>,
    /// When all partitions were last looked at, and for whom.
    scanned: Option<(Mono, Reader)>,
    /// Whether the last fetch has reached its response. Otherwise these lists lack its partitions.
    is_answered: bool,
}

impl<K> Tracking<K> {
    pub(super) fn new() -> Tracking<K> {
        Tracking {
            changes: Arc::default(),
            unserved: Vec::new(),
            served: Vec::new(),
            scanned: None,
            is_answered: false,
        }
    }

    /// Begins a fetch, and returns whether it must look at all partitions.
    pub(super) fn begin(&mut self, fetch: Option<&Tracked>, now: Mono) -> bool {
        let is_recent = self.scanned.as_ref().zip(fetch).is_some_and(|((at, reader), fetch)| {
            *reader == fetch.reader && now.since(*at) < fetch.scan_interval
        });
        let must_scan = !(std::mem::take(&mut self.is_answered) && is_recent);
        if must_scan {
            self.scanned = fetch.map(|fetch| (now, fetch.reader.clone()));
        }
        must_scan
    }

    /// Ends a fetch, after which these partitions are not quiet. Each comes with whether it got records.
    pub(super) fn end(&mut self, unsettled: impl Iterator<Item = (K, bool)>) {
        for (key, is_served) in unsettled {
            let list = if is_served { &mut self.served } else { &mut self.unserved };
            list.push(key);
        }
        self.is_answered = true;
    }
}
