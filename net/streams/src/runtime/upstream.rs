//! Learns how far the tasks before each repartition topic have come.
//!
//! An instance takes *snapshots*: it reads the group's committed offsets, and then the ends of the partitions. Whatever was
//! committed in the first step is before those ends. So once a task has read a repartition topic up to its end in a snapshot, it
//! knows a [`Mark`] for the records that are still to come.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{collect::CollectTree, env::Env, types::Mono};
use ottla_client::{Client, ClientError, batches::Place, offsets::LATEST};
use tokio::sync::oneshot;

use super::{
    progress::{Note, Progress},
    topics::Topics,
};
use crate::{
    TaskId,
    engine::{Graph, StoreId, flow::Link},
};

/// How often snapshots are taken while stream time waits for them, and while records do.
pub(super) const SNAPSHOT_EVERY: Duration = Duration::from_millis(200);
pub(super) const SNAPSHOT_EVERY_WHEN_BLOCKED: Duration = Duration::from_millis(40);
/// Older snapshots are thinned out beyond this number.
const SNAPSHOTS_MAX: usize = 128;

/// The latest record time of this instance's stores, and of its tasks as `None`.
pub(super) type LatestTimes = BTreeMap<(TaskId, Option<StoreId>), i64>;

/// What is known about the records of a repartition topic after some offset.
#[derive(Clone, Copy)]
pub(super) struct Mark {
    /// They are not earlier than this, unless they were out of order in their input.
    pub(super) time: i64,
    /// None of them comes from input that existed at this moment.
    pub(super) settled_at: Option<Mono>,
}

impl Mark {
    const UNKNOWN: Mark = Mark { time: -1, settled_at: None };
    pub(super) const COMPLETE: Mark = Mark { time: i64::MAX, settled_at: Some(Mono::NEVER) };

    pub(super) fn and(self, other: Mark) -> Mark {
        Mark { time: self.time.min(other.time), settled_at: self.settled_at.min(other.settled_at) }
    }
}

/// What the cluster has responded.
pub(super) struct Report {
    committed: BTreeMap<Place, (i64, Progress)>,
    /// When the ends were asked for.
    at: Mono,
    ends: BTreeMap<Place, i64>,
}

impl Report {
    pub(super) async fn fetch<E: Env>(
        client: &Client<E>,
        group: &str,
        places: &[Place],
    ) -> Result<Report, ClientError> {
        let committed = client.committed_with_metadata(group, false).await?.into_iter().map(
            |((topic, partition), (offset, text))| {
                (
                    (topic.into(), partition),
                    (offset.max(0), Progress::parse(&text).unwrap_or(Progress::unknown())),
                )
            },
        );
        let (committed, at) = (committed.collect_tree(), client.env().now());
        Ok(Report { committed, at, ends: client.list_offsets(places, LATEST).await? })
    }
}

/// Takes one snapshot at a time, beside the worker.
#[derive(Default)]
pub(super) struct Observer {
    pub(super) running: Option<(LatestTimes, oneshot::Receiver<Result<Report, String>>)>,
    pub(super) started_at: Mono,
    pub(super) failing_since: Option<Mono>,
}

struct Snapshot {
    at: Mono,
    ends: BTreeMap<Place, i64>,
    /// By source: the mark at these ends, and the latest time that any task has written.
    links: BTreeMap<usize, (Mark, i64)>,
    latest: LatestTimes,
}

/// The snapshots so far, from the oldest.
pub(super) struct Upstream {
    snapshots: Vec<Snapshot>,
    /// How far a task without records is assumed to be behind the others.
    skew: Duration,
}

impl Upstream {
    pub(super) fn new(skew: Duration) -> Upstream {
        Upstream { snapshots: Vec::new(), skew }
    }

    /// The latest snapshot whose end of a partition a position has reached.
    fn reached(&self, place: &Place, position: i64) -> Option<&Snapshot> {
        self.snapshots.iter().rfind(|snapshot| snapshot.ends.get(place).is_none_or(|end| *end <= position))
    }

    /// The latest snapshot that is at least the skew older than the moment at which a mark was settled.
    fn before(&self, mark: Mark) -> Option<&Snapshot> {
        self.snapshots.iter().rfind(|snapshot| Some(snapshot.at + self.skew) <= mark.settled_at)
    }

    /// The mark of a source's partition at a position. That of another application's topic has no time.
    pub(super) fn mark(&self, source: usize, place: &Place, position: i64) -> Mark {
        self.reached(place, position).map_or(Mark::UNKNOWN, |snapshot| match snapshot.links.get(&source) {
            Some((mark, _)) => *mark,
            None => Mark { time: i64::MAX, settled_at: Some(snapshot.at) },
        })
    }

    /// How far a mark lets a store's stream time go. What has waited for the skew without anything earlier arriving is let go too.
    pub(super) fn limit(&self, mark: Mark, task: TaskId, store: Option<StoreId>) -> i64 {
        let waited = self.before(mark).and_then(|snapshot| snapshot.latest.get(&(task, store)));
        mark.time.max(waited.copied().unwrap_or(-1))
    }

    fn when_settled(&self, mark: Mark) -> Option<&Snapshot> {
        self.snapshots.iter().rfind(|snapshot| Some(snapshot.at) <= mark.settled_at)
    }

    /// Where a partition ended when a mark was settled. With `after_skew`, that is the skew earlier, so that stream time has followed.
    pub(super) fn end_when_settled(&self, mark: Mark, place: &Place, after_skew: bool) -> i64 {
        let snapshot = if after_skew { self.before(mark) } else { self.when_settled(mark) };
        snapshot.and_then(|snapshot| snapshot.ends.get(place)).copied().unwrap_or(0)
    }

    /// The time up to which the records after a mark see all changes of a task's tables: they are later, or were written later.
    pub(super) fn changes_seen(&self, mark: Mark, task: TaskId) -> i64 {
        let latest = self.when_settled(mark).and_then(|snapshot| snapshot.latest.get(&(task, None)));
        mark.time.max(latest.copied().unwrap_or(-1))
    }

    pub(super) fn add(
        &mut self,
        graph: &Graph,
        topics: &Topics,
        Report { committed, at, ends }: Report,
        latest: LatestTimes,
    ) {
        self.snapshots.push(Snapshot { at, ends, links: BTreeMap::new(), latest });
        // A repartition topic comes after those that feed it.
        for (source, link) in graph.flow.links.iter().enumerate() {
            let Some(link) = link else { continue };
            let state = self.state_of(graph, topics, source, link, &committed);
            self.snapshots.last_mut().expect("it was just added").links.insert(source, state);
        }
        if SNAPSHOTS_MAX < self.snapshots.len() {
            // The gaps grow with the age, so that a task which is far behind still reaches a snapshot now and then.
            let crowding = |middle: &usize| {
                let [before, after] = [middle - 1, middle + 1].map(|at| self.snapshots[at].at);
                after.since(before).as_nanos() * 1_000_000 / (at.since(before).as_nanos() + 1)
            };
            let densest = (1..self.snapshots.len() - 1).min_by_key(crowding).expect("there are many");
            self.snapshots.remove(densest);
        }
    }

    /// The mark of a repartition topic in the newest snapshot, which is that of its slowest task, and the latest time written to it.
    fn state_of(
        &self,
        graph: &Graph,
        topics: &Topics,
        source: usize,
        link: &Link,
        committed: &BTreeMap<Place, (i64, Progress)>,
    ) -> (Mark, i64) {
        let (topic, mut all, mut latest) = (&graph.sinks[link.sink].topic, Mark::COMPLETE, -1);
        for task in 0..topics.writers(graph, source) {
            let (mut read, mut written) = (Mark::COMPLETE, -1);
            for source in &link.feeders {
                for place in topics.places(graph, *source, task) {
                    let position = committed.get(&place).map_or(0, |(offset, progress)| {
                        written = progress.number(Note::Written(topic)).unwrap_or(-1).max(written);
                        progress.number(Note::Held(topic, &place)).unwrap_or(*offset)
                    });
                    let mark = self.mark(*source, &place, position);
                    // The order in another application's topic is its own, so only what was written bounds it.
                    let time = if graph.flow.links[*source].is_some() { mark.time } else { i64::MAX };
                    read = read.and(Mark { time, ..mark });
                }
            }
            let others = self.before(read).and_then(|snapshot| Some(snapshot.links.get(&source)?.1));
            all = all.and(Mark { time: written.min(read.time).max(others.unwrap_or(-1)), ..read });
            latest = latest.max(written);
        }
        (all, latest)
    }
}
