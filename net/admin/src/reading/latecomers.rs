//! The partitions that a reader could not start with: those without a leader, and those that are added later.

use std::{collections::BTreeSet, time::Duration};

use ottla_client::{Client, Env, cluster_admin::Place, consumer::Position};
use ottla_core::types::Mono;

use super::bounds::{Bounds, Ranges, Start};

/// How often to look for new partitions and new leaders.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// Finds the ranges of partitions that become readable while a reader runs.
#[derive(Debug)]
pub struct Latecomers {
    bounds: Bounds,
    follows: bool,
    started: BTreeSet<Place>,
    waiting: BTreeSet<Place>,
    look_at: Mono,
}

impl Latecomers {
    /// `started` are the partitions that are being read, and `waiting` those whose leader has not responded.
    pub fn new(bounds: Bounds, started: BTreeSet<Place>, waiting: BTreeSet<Place>) -> Latecomers {
        Latecomers { bounds, follows: false, started, waiting, look_at: Mono(0) }
    }

    /// Also finds partitions that are added, which are read from their beginning.
    ///
    /// Producers may reach a leader that returns before the reader does. So a waiting partition that is to be read from its end is
    /// read from its first record at or after `since_ms`, the time at which the reader started.
    pub fn follow(&mut self, since_ms: i64) {
        self.follows = true;
        if self.bounds.from == Start::At(Position::Latest) {
            self.bounds.from = Start::At(Position::Timestamp(since_ms));
        }
    }

    /// Forgets the partitions of a deleted topic. Those of a new topic with its name count as added.
    pub fn forget(&mut self, topic: &str) {
        self.started.retain(|place| place.0 != topic);
        self.waiting.retain(|place| place.0 != topic);
        self.look_at = Mono(0);
    }

    /// The partitions that have been unavailable since the start.
    pub fn waiting(&self) -> &BTreeSet<Place> {
        &self.waiting
    }

    /// Whether to [look](Self::look) now. After `true`, the answer is `false` for a while.
    pub fn is_due(&mut self, now: Mono) -> bool {
        let is_due = (self.follows || !self.waiting.is_empty()) && now >= self.look_at;
        if is_due {
            self.look_at = now + LOOK_EVERY;
        }
        is_due
    }

    /// Returns the ranges of the partitions in `led` that are not being read yet. `led` are those that have a leader.
    ///
    /// A partition whose lookup fails is tried again by the next call. This is cancel-safe.
    pub async fn look<E: Env>(&mut self, client: &Client<E>, led: Vec<Place>) -> Ranges {
        let mut returned = Vec::new();
        let mut added = Vec::new();
        for place in led {
            if self.waiting.contains(&place) {
                returned.push(place);
            } else if self.follows && !self.started.contains(&place) {
                added.push(place);
            }
        }
        let (mut ranges, _) = self.bounds.resolve(client, &returned).await;
        let whole = Bounds { from: Start::At(Position::Earliest), ..self.bounds };
        let (more, _) = whole.resolve(client, &added).await;
        ranges.extend(more);
        for place in ranges.keys() {
            self.waiting.remove(place);
            self.started.insert(place.clone());
        }
        self.look_at = client.env().now() + LOOK_EVERY;
        ranges
    }
}
