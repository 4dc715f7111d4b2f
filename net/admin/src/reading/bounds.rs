//! Where reading starts and stops in many partitions. Each step sends one request to each leader.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
};

use ottla_client::{
    Client, ClientError, Env, Str,
    cluster_admin::Place,
    consumer::{Consumer, ConsumerConfig, Position},
    offsets::{EARLIEST, LATEST},
};
use ottla_core::collect::CollectTree;

/// For each partition, the first offset to read and the offset before which to stop.
pub type Ranges = BTreeMap<Place, Range<i64>>;

/// Where reading starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// At a position. An offset beyond a partition's end stands for that end.
    At(Position),
    /// This many records before the end.
    Last(u32),
}

/// What to read of each partition.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// Where to start.
    pub from: Start,
    /// The position before which to stop.
    pub until: Position,
    /// Whether the records of open and aborted transactions are left out.
    pub is_committed: bool,
}

impl Bounds {
    /// Looks up the offsets. Partitions for which that fails are left out, and the first error is returned beside the others.
    pub async fn resolve<E: Env>(
        self,
        client: &Client<E>,
        places: &[Place],
    ) -> (Ranges, Option<ClientError>) {
        let mut lookup = Lookup { client, failure: None };
        let all: Ranges = places.iter().map(|place| (place.clone(), 0..i64::MAX)).collect_tree();
        let whole = before(lookup.offset(all, LATEST, false).await);
        let ranges = match self.until {
            Position::Earliest => before(starting_at(whole, 0)),
            Position::Latest => whole,
            Position::Offset(offset) => before(starting_at(whole, offset)),
            Position::Timestamp(ms) => before(lookup.first_at(whole, ms).await),
        };
        let ranges = match self.from {
            Start::At(Position::Earliest) => lookup.offset(ranges, EARLIEST, false).await,
            Start::At(Position::Latest) => lookup.offset(ranges, LATEST, self.is_committed).await,
            Start::At(Position::Offset(offset)) => starting_at(ranges, offset),
            Start::At(Position::Timestamp(ms)) => lookup.first_at(ranges, ms).await,
            Start::Last(count) => {
                let retained = lookup.offset(ranges, EARLIEST, false).await;
                lookup.last(retained, count as usize, self.is_committed).await
            }
        };
        (ranges, lookup.failure)
    }
}

fn consumer<E: Env>(client: &Client<E>, is_committed: bool) -> Consumer<E> {
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    if !is_committed {
        consumer.read_uncommitted();
    }
    consumer
}

fn starting_at(mut ranges: Ranges, offset: i64) -> Ranges {
    for range in ranges.values_mut() {
        range.start = offset.min(range.end);
    }
    ranges
}

/// The offsets that come before each range.
fn before(mut ranges: Ranges) -> Ranges {
    for range in ranges.values_mut() {
        *range = 0..range.start;
    }
    ranges
}

/// Which records of a range to find.
#[derive(Clone, Copy)]
enum Wanted {
    FirstAt(i64),
    Last(usize),
}

/// Each method moves the starts of some ranges, and drops the ranges for which that fails.
struct Lookup<'a, E: Env> {
    client: &'a Client<E>,
    failure: Option<ClientError>,
}

impl<E: Env> Lookup<'_, E> {
    /// Moves to the offset that the leader reports for a timestamp, or to the end if it has none.
    async fn offset(&mut self, ranges: Ranges, timestamp: i64, is_committed: bool) -> Ranges {
        let places: Vec<(Str, i32)> =
            ranges.keys().map(|place| (Str::from(place.0.as_str()), place.1)).collect();
        let found = self.client.find_offsets(&places, timestamp, is_committed).await;
        let mut moved = Ranges::new();
        for ((place, range), offset) in ranges.into_iter().zip(found) {
            match offset {
                Ok(offset) => {
                    let start = if offset < 0 { range.end } else { offset };
                    moved.insert(place, start..range.end);
                }
                Err(e) => {
                    self.failure.get_or_insert(e);
                }
            }
        }
        moved
    }

    /// Moves to the first record at or after a time, or else to the end. A broker's own search also stops at transaction markers,
    /// which have the time of their commit.
    async fn first_at(&mut self, ranges: Ranges, ms: i64) -> Ranges {
        let mut ranges = self.offset(ranges, ms, false).await;
        let Some(found) = self.read(ranges.clone(), Wanted::FirstAt(ms), false).await else {
            return Ranges::new();
        };
        for (place, range) in &mut ranges {
            range.start = found.get(place).and_then(|offsets| offsets.front().copied()).unwrap_or(range.end);
        }
        ranges
    }

    /// Moves to the first of the last `count` records. Transaction markers and compaction leave offsets without a record, so this
    /// reads backwards in growing steps.
    async fn last(&mut self, mut ranges: Ranges, count: usize, is_committed: bool) -> Ranges {
        if count == 0 {
            return starting_at(ranges, i64::MAX);
        }
        // The offsets of each partition that are yet to be read, and how many records it lacks.
        let mut left: BTreeMap<Place, (Range<i64>, usize)> =
            ranges.iter().map(|(place, range)| (place.clone(), (range.clone(), count))).collect_tree();
        let mut step = count as i64;
        loop {
            left.retain(|_, (unread, lacking)| *lacking > 0 && unread.end - unread.start >= *lacking as i64);
            if left.is_empty() {
                return ranges;
            }
            let mut steps = Ranges::new();
            for (place, (unread, _)) in &mut left {
                let start = unread.start.max(unread.end - step);
                steps.insert(place.clone(), start..unread.end);
                unread.end = start;
            }
            let Some(found) = self.read(steps, Wanted::Last(count), is_committed).await else {
                return Ranges::new();
            };
            for (place, offsets) in found {
                if let (Some((_, lacking)), Some(range)) = (left.get_mut(&place), ranges.get_mut(&place)) {
                    if offsets.len() >= *lacking {
                        range.start = offsets[offsets.len() - *lacking];
                    }
                    *lacking = lacking.saturating_sub(offsets.len());
                }
            }
            step = step.saturating_mul(4);
        }
    }

    async fn read(&mut self, ranges: Ranges, wanted: Wanted, is_committed: bool) -> Option<Offsets> {
        let found = read(consumer(self.client, is_committed), ranges, wanted).await;
        if self.failure.is_none() {
            self.failure = found.as_ref().err().cloned();
        }
        found.ok()
    }
}

type Offsets = BTreeMap<Place, VecDeque<i64>>;

/// Returns the offsets of the wanted records in each range.
async fn read<E: Env>(
    mut consumer: Consumer<E>,
    mut ranges: Ranges,
    wanted: Wanted,
) -> Result<Offsets, ClientError> {
    ranges.retain(|_, range| range.start < range.end);
    for (place, range) in &ranges {
        consumer.assign(&place.0, place.1, Position::Offset(range.start)).await?;
    }
    let mut found = Offsets::new();
    while !ranges.is_empty() {
        let records = consumer.poll().await?;
        for run in records.chunk_by(|a, b| a.partition == b.partition && a.topic == b.topic) {
            let place = (run[0].topic.to_string(), run[0].partition);
            let end = ranges.get(&place).map_or(0, |range| range.end);
            let mut inside = run.iter().filter(|record| record.offset < end);
            match wanted {
                Wanted::FirstAt(ms) => {
                    if let Some(record) = inside.find(|record| record.timestamp >= ms) {
                        found.entry(place).or_default().push_back(record.offset);
                    }
                }
                Wanted::Last(count) => {
                    let offsets = found.entry(place).or_default();
                    offsets.extend(inside.map(|record| record.offset));
                    offsets.drain(..offsets.len().saturating_sub(count));
                }
            }
        }
        ranges.retain(|place, range| {
            let is_done = (matches!(wanted, Wanted::FirstAt(_)) && found.contains_key(place))
                || consumer.position(&place.0, place.1).is_none_or(|at| at >= range.end)
                || consumer.lag(&place.0, place.1) == Some(0);
            if is_done {
                consumer.unassign_one(&place.0, place.1);
            }
            !is_done
        });
    }
    Ok(found)
}
