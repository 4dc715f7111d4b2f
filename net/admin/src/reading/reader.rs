//! Fetches ranges of partitions, through changes of leaders, truncated logs and recreated topics.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    mem::take,
    ops::Range,
    time::Duration,
};

use ottla_client::{
    Client, ClientError, Env, ErrorCode, Str, Uuid,
    batches::{BatchReader, Event, Fetched, Place, ReaderConfig},
    offsets::LATEST,
    position::{Continuity, LogPosition},
};
use ottla_core::{env::until, types::Mono};

/// The end of a range that follows new records.
pub const ENDLESS: i64 = i64::MAX;
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// A partition's part of a response.
#[derive(Debug)]
pub struct Part {
    /// The partition.
    pub place: Place,
    /// The offsets that were left to read. The batches may have others.
    pub wanted: Range<i64>,
    /// The batches.
    pub fetched: Fetched,
}

/// A position that a log has lost. It is displayed as what follows the partition's name in a sentence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The position.
    pub from: i64,
    /// Where reading went on.
    pub to: i64,
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Gap { from, to } = self;
        let how = if to < from { "truncated" } else { "trimmed" };
        write!(f, "was {how}, so records may be missing: reading moved from offset {from} to {to}")
    }
}

/// Reads a range of offsets from each of many partitions, without decoding or copying any record.
pub struct Reader<E: Env> {
    client: Client<E>,
    config: ReaderConfig,
    /// How often in a row a partition is tried again. By default there is no limit.
    pub retries_max: u32,
    /// Whether a range waits for the open transactions in it. By default it ends before them.
    pub waits_for_transactions: bool,
    /// The latest gap of each partition.
    pub gaps: BTreeMap<Place, Gap>,
    /// The connections. They are opened on demand.
    batches: Option<BatchReader<E>>,
    ranges: BTreeMap<Place, Range<i64>>,
    /// The partitions that are not fetched before `retry_at`.
    paused: BTreeSet<Place>,
    retry_at: Mono,
    /// How many fetches of a partition have failed in a row, and the last error.
    failures: BTreeMap<Place, (u32, ClientError)>,
    last_fetches: BTreeMap<Place, LastFetch>,
    /// The topics to which the offsets belong.
    topic_ids: BTreeMap<Str, Uuid>,
    recreated: Vec<(Str, Uuid)>,
}

struct LastFetch {
    leader_epoch: i32,
    /// The offsets between the readable end and the high watermark.
    withheld: Range<i64>,
}

impl<E: Env> Reader<E> {
    /// Creates a reader without partitions.
    pub fn new(client: &Client<E>, config: ReaderConfig) -> Reader<E> {
        Reader {
            client: client.clone(),
            config,
            retries_max: u32::MAX,
            waits_for_transactions: false,
            gaps: BTreeMap::new(),
            batches: None,
            ranges: BTreeMap::new(),
            paused: BTreeSet::new(),
            retry_at: Mono(0),
            failures: BTreeMap::new(),
            last_fetches: BTreeMap::new(),
            topic_ids: BTreeMap::new(),
            recreated: Vec::new(),
        }
    }

    /// What is left to read.
    pub fn ranges(&self) -> &BTreeMap<Place, Range<i64>> {
        &self.ranges
    }

    /// The partitions whose last fetch has failed, with the error.
    pub fn failures(&self) -> impl ExactSizeIterator<Item = (&Place, &ClientError)> {
        self.failures.iter().map(|(place, (_, error))| (place, error))
    }

    /// The names and former ids of the topics that were deleted and created again, in the order in which that was noticed.
    pub fn recreated(&self) -> &[(Str, Uuid)] {
        &self.recreated
    }

    /// How many offsets could be read, and have not been.
    pub fn lag(&self) -> i64 {
        let mut lag = 0;
        for (place, range) in &self.ranges {
            lag += self.last_fetches.get(place).map_or(0, |last| (last.withheld.start - range.start).max(0));
        }
        lag
    }

    /// How many offsets open transactions hide.
    pub fn withheld(&self) -> i64 {
        let known = self.last_fetches.values().map(|last| &last.withheld).filter(|range| range.start >= 0);
        known.map(|range| (range.end - range.start).max(0)).sum()
    }

    /// Whether an id is that of the topic that is being read. The first id counts. A new one ends all ranges of the topic.
    pub fn accepts(&mut self, topic: &Str, id: Uuid) -> bool {
        if id == Uuid::ZERO {
            return true;
        }
        let known = *self.topic_ids.entry(topic.clone()).or_insert(id);
        // A broker may still know a deleted topic.
        if known != id && self.recreated.iter().all(|(_, former)| *former != id) {
            self.topic_ids.insert(topic.clone(), id);
            self.recreated.push((topic.clone(), known));
            self.ranges.retain(|place, _| place.0 != *topic);
            self.failures.retain(|place, _| place.0 != *topic);
            self.last_fetches.retain(|place, _| place.0 != *topic);
            self.gaps.retain(|place, _| place.0 != *topic);
            self.rest();
        }
        known == id
    }

    /// Reads this range of a partition instead of any other. An empty range ends the reading.
    pub fn assign(&mut self, place: &Place, range: Range<i64>) {
        self.paused.remove(place);
        match &mut self.batches {
            Some(batches) if range.is_empty() => batches.unassign(place),
            Some(batches) => batches.assign(place, range.start),
            None => {}
        }
        if range.is_empty() {
            self.ranges.remove(place);
        } else {
            self.ranges.insert(place.clone(), range);
        }
    }

    /// Notes that a range cannot be read. It is tried again after a pause, if the error and `retries_max` allow that.
    pub fn fail(&mut self, place: &Place, range: Range<i64>, error: ClientError) {
        let count = self.failures.get(place).map_or(1, |(count, _)| count.saturating_add(1));
        self.assign(place, 0..0);
        if error.is_retriable() && count <= self.retries_max {
            if self.paused.is_empty() {
                self.retry_at = self.client.env().now() + RETRY_PAUSE;
            }
            self.paused.insert(place.clone());
            self.ranges.insert(place.clone(), range);
        }
        self.failures.insert(place.clone(), (count, error));
    }

    /// Closes the connections and frees what was fetched ahead. Reading can go on later.
    pub fn rest(&mut self) {
        self.batches = None;
    }

    /// The parts of the next response, of which there may be none. Returns `None` after the deadline, or when all is read.
    pub async fn next(&mut self, deadline: Mono) -> Option<Vec<Part>> {
        let env = self.client.env().clone();
        if self.ranges.is_empty() || env.now() >= deadline {
            return None;
        }
        if self.batches.is_none() {
            self.paused = self.ranges.keys().cloned().collect();
            self.retry_at = Mono(0);
        }
        let batches = self.batches.get_or_insert_with(|| BatchReader::new(self.client.clone(), self.config));
        if env.now() >= self.retry_at {
            for place in take(&mut self.paused) {
                batches.assign(&place, self.ranges[&place].start);
            }
        }
        let wake_at = if self.paused.is_empty() { deadline } else { deadline.min(self.retry_at) };
        let mut events = until(env.sleep_until(wake_at), batches.poll()).await.unwrap_or_default();
        // Requests rotate their partitions. The output of a short topic should not depend on that.
        events.sort_by(|a, b| a.0.cmp(&b.0));
        let mut parts = Vec::new();
        for (place, event) in events {
            let Some(wanted) = self.ranges.get(&place).cloned() else { continue };
            match self.receive(&place, &wanted, event).await {
                Ok(fetched) => {
                    self.failures.remove(&place);
                    parts.extend(fetched.map(|fetched| Part { place, wanted, fetched }));
                }
                Err(error) if self.ranges.contains_key(&place) => self.fail(&place, wanted, error),
                // The topic was created again.
                Err(_) => {}
            }
        }
        if let Some(batches) = self.batches.as_mut().filter(|_| !self.ranges.is_empty()) {
            batches.send();
        }
        Some(parts)
    }

    /// Moves a partition's position, and returns the batches if they continue what was read.
    async fn receive(
        &mut self,
        place: &Place,
        wanted: &Range<i64>,
        event: Event,
    ) -> Result<Option<Fetched>, ClientError> {
        let refused = |code: ErrorCode| ClientError::Broker(code, String::new());
        let log = match event {
            Event::Failed(error) => return Err(error),
            Event::Fetched(Fetched { topic_id, .. }) | Event::OutOfRange { topic_id, .. }
                if !self.accepts(&place.0, topic_id) =>
            {
                return Err(refused(ErrorCode::UnknownTopicOrPartition));
            }
            Event::Fetched(fetched) => {
                let former = self.last_fetches.get(place).map_or(-1, |last| last.leader_epoch);
                let mut common_end = wanted.start;
                if wanted.end == ENDLESS && former >= 0 && fetched.leader_epoch > former {
                    let reached = LogPosition { leader_epoch: former, ..LogPosition::at(wanted.start) };
                    common_end = self.common_end(place, reached).await?;
                }
                let rest = self.note_fetch(place, wanted, &fetched);
                if common_end >= wanted.start {
                    self.advance(place, rest);
                    return Ok(Some(fetched));
                }
                0..common_end
            }
            Event::OutOfRange { start, end, .. } if wanted.start <= end => start..end,
            // A leader that does not know of its successor may lack the position too. It refuses this request.
            Event::OutOfRange { start, .. } => {
                let mut ends = self.client.find_offsets(std::slice::from_ref(place), LATEST, false).await;
                start..ends.pop().ok_or(ClientError::Decode)??
            }
        };
        let next = wanted.start.max(log.start).min(log.end);
        if next == wanted.start {
            return Err(refused(ErrorCode::NotLeaderOrFollower));
        }
        self.gaps.insert(place.clone(), Gap { from: wanted.start, to: next });
        self.assign(place, next..if wanted.end == ENDLESS { ENDLESS } else { wanted.end.min(log.end) });
        Ok(None)
    }

    /// The offset up to which a new leader has what was read. A log that was truncated and has grown beyond a position accepts
    /// that position, so only this shows the truncation.
    async fn common_end(&self, place: &Place, reached: LogPosition) -> Result<i64, ClientError> {
        match self.client.try_check_positions_afresh(&[(place.clone(), reached)]).await.remove(0) {
            Ok(Continuity::Diverged(position)) => Ok(position.offset),
            Err(error) if error.is_retriable() => Err(error),
            _ => Ok(reached.offset),
        }
    }

    /// Remembers the state of a partition, and returns what is left to read after these batches.
    fn note_fetch(&mut self, place: &Place, wanted: &Range<i64>, fetched: &Fetched) -> Range<i64> {
        let readable = if self.config.read_committed { fetched.last_stable } else { fetched.high_watermark };
        let last =
            LastFetch { leader_epoch: fetched.leader_epoch, withheld: readable..fetched.high_watermark };
        self.last_fetches.insert(place.clone(), last);
        let waits = self.waits_for_transactions || wanted.end == ENDLESS;
        fetched.next_offset()..if waits { wanted.end } else { wanted.end.min(readable) }
    }

    /// Works like [`Reader::assign`] after a response, without looking up the leader again.
    fn advance(&mut self, place: &Place, rest: Range<i64>) {
        match &mut self.batches {
            Some(batches) if !rest.is_empty() => {
                batches.seek(place, rest.start);
                self.ranges.insert(place.clone(), rest);
            }
            _ => self.assign(place, rest),
        }
    }
}
