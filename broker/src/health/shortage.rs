//! Remembers that clients were turned away, because they then cannot ask this node why.

use std::time::Duration;

use ottla_core::{
    health::Condition,
    types::{Mono, NodeId},
};
use parking_lot::Mutex;

/// A shortage lasts at least so long after the last connection that it has affected.
const LASTS: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Resource {
    Descriptors,
    Connections,
}

#[derive(Clone, Copy)]
struct Episode {
    resource: Resource,
    last_at: Mono,
    /// The number of connections at which it occurs, until a client gets in again.
    limit: Option<i64>,
}

#[derive(Default)]
pub(crate) struct Shortage(Mutex<Option<Episode>>);

impl Shortage {
    /// Notes what a new connection has lacked, if anything, while so many others were open.
    pub(crate) fn note(&self, lacked: Option<Resource>, open: i64, now: Mono) {
        let mut episode = self.0.lock();
        let limit = episode.and_then(|episode| episode.limit).map_or(open, |limit| limit.min(open));
        *episode = match lacked {
            Some(resource) => Some(Episode { resource, last_at: now, limit: Some(limit) }),
            None => episode.map(|episode| Episode { limit: None, ..episode }),
        };
    }

    pub(super) fn condition(&self, node: NodeId, open: i64, now: Mono) -> Option<Condition> {
        let mut episode = self.0.lock();
        episode.take_if(|episode| {
            now.since(episode.last_at) > LASTS && episode.limit.is_none_or(|limit| open < limit)
        });
        let (id, what, limit) = match (*episode)?.resource {
            Resource::Descriptors => (
                "descriptors-exhausted",
                "is out of file descriptors",
                "its open file limit (ulimit -n, LimitNOFILE)",
            ),
            Resource::Connections => ("connections-exhausted", "has reached max.connections", "that setting"),
        };
        let remedy = format!("raise {limit}, or find the clients that leak connections");
        Some(Condition::new(
            id,
            format!("broker {node}"),
            format!("broker {node} {what}, and refuses new connections"),
            remedy,
        ))
    }
}
