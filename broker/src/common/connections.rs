//! The open connections, and whether another one is let in.
//!
//! The 64 connections beyond the limits are for nodes, and for clients that ask for metadata or change settings and are idle for less
//! than 5 s. Of the 32 descriptors that are kept for nodes, half serve brokers that share their listener with clients.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_core::{quota::Bucket, types::Mono};
use parking_lot::Mutex;

use super::{metrics::Metrics, published::Published, settings::Settings};

/// The open connections of a node.
pub(crate) struct Connections {
    settings: Arc<Published<Settings>>,
    metrics: Arc<Metrics>,
    counts: Mutex<Counts>,
}

#[derive(Default)]
struct Counts {
    /// How many there are, by the peer's host.
    by_host: BTreeMap<String, usize>,
    /// The same by the listener's name.
    by_listener: BTreeMap<String, usize>,
    /// The connections beyond a limit among them.
    extra: usize,
    last_id: u64,
    /// The rate of new connections of each listener, and under the empty name that of all.
    rates: BTreeMap<String, Bucket>,
}

/// Connections beyond `max.connections` for nodes that share a listener with clients, and for operators.
const EXTRA_MAX: usize = 64;

/// How a connection is let in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// There is room.
    Free,
    /// A limit is reached: the connection has to show that it is a node's or an operator's.
    Extra,
    /// There are too many.
    Refused,
}

impl Connections {
    pub(crate) fn new(settings: Arc<Published<Settings>>, metrics: Arc<Metrics>) -> Connections {
        Connections { settings, metrics, counts: Mutex::default() }
    }

    /// Lets a connection in, unless there are too many or descriptors are short: that keeps clients out, and no node.
    /// At a limit, `evict` may make room by closing an unauthenticated connection, of the host and the listener if it is given them.
    pub(crate) fn admit(
        &self,
        host: &str,
        listener: &str,
        is_for_nodes: bool,
        is_on_reserve: bool,
        evict: impl Fn(Option<&str>, Option<&str>) -> bool,
    ) -> Admission {
        let mut counts = self.counts.lock();
        let all: usize = counts.by_host.values().sum();
        let mine = counts.by_host.get(host).copied().unwrap_or_default();
        let limits = &self.settings.latest().connections;
        let own_max = limits.count_by_host_max.get(host);
        if !is_for_nodes && own_max == Some(&0) {
            return Admission::Refused;
        }
        let is_host_full = !is_for_nodes && *own_max.unwrap_or(&limits.count_per_host_max) <= mine;
        let is_listener_full = limits
            .count_by_listener_max
            .get(listener)
            .is_some_and(|most| most <= counts.by_listener.get(listener).unwrap_or(&0));
        let is_node_full = !is_for_nodes && (is_on_reserve || limits.count_max <= all);
        let is_full = (is_listener_full || is_host_full || is_node_full)
            && !evict(is_host_full.then_some(host), is_listener_full.then_some(listener));
        let admission = match is_full {
            false => Admission::Free,
            true if counts.extra < EXTRA_MAX => Admission::Extra,
            true => return Admission::Refused,
        };
        counts.extra += usize::from(is_full);
        counts.by_host.insert(host.to_owned(), mine + 1);
        *counts.by_listener.entry(listener.to_owned()).or_default() += 1;
        self.metrics.connections.inc();
        admission
    }

    /// Whether a listener or the node has as many connections as it may.
    pub(crate) fn is_at_limit(&self, listener: &str) -> bool {
        let limits = &self.settings.latest().connections;
        let open = &self.counts.lock().by_listener;
        open.values().sum::<usize>() >= limits.count_max
            || limits.count_by_listener_max.get(listener).is_some_and(|most| open.get(listener) >= Some(most))
    }

    /// Counts a new connection against the rates, and returns how long its listener has to pause.
    pub(crate) fn pause(&self, listener: &str, is_for_nodes: bool, saved: Duration, now: Mono) -> Duration {
        let (limits, mut counts) = (&self.settings.latest().connections, self.counts.lock());
        let rates = [
            (listener, limits.rate_by_listener_max.get(listener)),
            ("", (!is_for_nodes).then_some(&limits.rate_max)),
        ];
        rates
            .into_iter()
            .filter_map(|(name, rate)| {
                let bucket = counts.rates.entry(name.into()).or_default();
                bucket.limit(*rate? as f64, saved, now);
                Some(bucket.charge(1.0, now))
            })
            .max()
            .unwrap_or_default()
    }

    /// A number that no other connection to this node has.
    pub(crate) fn next_id(&self) -> u64 {
        let mut counts = self.counts.lock();
        counts.last_id += 1;
        counts.last_id
    }

    /// A connection beyond the limit is a node's, and stays.
    pub(crate) fn keep_extra(&self) {
        self.counts.lock().extra -= 1;
    }

    /// The number of open connections, by the listener's name.
    pub(crate) fn by_listener(&self) -> BTreeMap<String, usize> {
        self.counts.lock().by_listener.clone()
    }

    /// A connection has ended.
    pub(crate) fn leave(&self, host: &str, listener: &str, is_extra: bool) {
        let mut counts = self.counts.lock();
        if let Some(count) = counts.by_listener.get_mut(listener) {
            *count -= 1;
        }
        counts.extra -= usize::from(is_extra);
        if let Some(mine) = counts.by_host.get_mut(host) {
            self.metrics.connections.dec();
            *mine -= 1;
            if *mine == 0 {
                counts.by_host.remove(host);
            }
        }
    }
}
