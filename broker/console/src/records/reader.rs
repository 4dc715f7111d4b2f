//! Reads ranges of a topic's partitions as whole batches, without copying their records.

use std::{borrow::Cow, collections::BTreeMap, ops::Range, time::Duration};

use bytes::Bytes;
use ottla_base::{
    env::until,
    limits::DECOMPRESSED_SIZE_MAX_BYTES,
    record::{
        BatchView,
        batch::{self, Record, attributes},
        compression::decompress,
    },
    types::Mono,
};
use ottla_client::{
    Client, ClientError, Env, ErrorCode, Str, Uuid,
    batches::{BatchReader, Event, Fetched, ReaderConfig},
};

/// The end of a range that follows new records.
pub(super) const ENDLESS: i64 = i64::MAX;
const RESPONSE_MAX_BYTES: i32 = 4 << 20;
const RETRIES_MAX: u32 = 4;
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// A batch as it was fetched.
pub(super) struct Batch {
    pub(super) partition: i32,
    /// The offsets that were asked for. The batch may have others.
    pub(super) wanted: Range<i64>,
    pub(super) high_watermark: i64,
    since_ms: i64,
    pub(super) bytes: Bytes,
}

/// A batch whose records can be read.
pub(super) struct Opened {
    plain: Bytes,
    wanted: Range<i64>,
    since_ms: i64,
    base_offset: i64,
    base_timestamp: i64,
    append_time: Option<i64>,
}

/// A record in its batch.
pub(super) struct Found<'a> {
    pub(super) offset: i64,
    pub(super) timestamp: i64,
    pub(super) record: Record<'a>,
}

impl Batch {
    /// The first wanted offset in it.
    pub(super) fn first_offset(&self) -> i64 {
        BatchView::new(&self.bytes).map_or(0, |view| view.base_offset().0).max(self.wanted.start)
    }

    pub(super) fn open(&self) -> Result<Opened, String> {
        let view = BatchView::new(&self.bytes).ok_or("a batch is truncated")?;
        let unreadable =
            |why: &str| format!("the batch at offset {} {why}, and is left out", view.base_offset());
        let codec = view.codec().filter(|_| view.is_intact()).ok_or_else(|| unreadable("is corrupt"))?;
        let plain = match decompress(codec, view.payload(), DECOMPRESSED_SIZE_MAX_BYTES) {
            Ok(Cow::Borrowed(plain)) => self.bytes.slice_ref(plain),
            Ok(Cow::Owned(plain)) => plain.into(),
            Err(_) => return Err(unreadable("cannot be decompressed, or exceeds 64 MiB")),
        };
        Ok(Opened {
            plain,
            wanted: self.wanted.clone(),
            since_ms: self.since_ms,
            base_offset: view.base_offset().0,
            base_timestamp: view.base_timestamp(),
            append_time: (view.attributes() & attributes::LOG_APPEND_TIME != 0).then(|| view.max_timestamp()),
        })
    }
}

impl Opened {
    pub(super) fn records(&self) -> impl Iterator<Item = Found<'_>> + Send {
        let found = batch::records(&self.plain).map(|record| Found {
            offset: self.base_offset.saturating_add(record.offset_delta),
            timestamp: self.append_time.unwrap_or(self.base_timestamp.saturating_add(record.timestamp_delta)),
            record,
        });
        found.filter(|found| self.wanted.contains(&found.offset) && self.since_ms <= found.timestamp)
    }
}

pub(crate) struct Reader<E: Env> {
    pub(super) client: Client<E>,
    pub(super) topic: Str,
    /// The topic to which the offsets belong. If it is zero, any topic of that name is read.
    pub(crate) topic_id: Uuid,
    /// The deleted topics of that name that were being read.
    pub(super) former_ids: Vec<Uuid>,
    config: ReaderConfig,
    /// Older records are left out. A broker's search by time stops at transaction markers too, which have the time of their commit.
    pub(crate) since_ms: i64,
    /// The connections. They are opened on demand.
    batches: Option<BatchReader<E>>,
    /// What is left to read.
    pub(super) ranges: BTreeMap<i32, Range<i64>>,
    failures: BTreeMap<i32, u32>,
    /// Whether a partition is retried until its leader returns.
    pub(super) waits_for_leaders: bool,
    /// The offsets between each partition's readable end and its high watermark, as of its last fetch.
    withheld: BTreeMap<i32, Range<i64>>,
    /// Why partitions are incomplete.
    pub(super) problems: BTreeMap<i32, String>,
    /// A sentence for each partition whose log has lost the position.
    pub(super) gaps: BTreeMap<i32, String>,
}

impl<E: Env> Reader<E> {
    pub(crate) fn new(client: &Client<E>, topic: &str, is_committed_only: bool) -> Reader<E> {
        let mut config = ReaderConfig::default();
        // A session would occupy a slot in each broker's cache for every page that is shown.
        (config.read_committed, config.uses_sessions) = (is_committed_only, false);
        config.max_bytes = RESPONSE_MAX_BYTES;
        let (ranges, failures, problems) = Default::default();
        Reader {
            client: client.clone(),
            topic: topic.into(),
            topic_id: Uuid::ZERO,
            former_ids: Vec::new(),
            config,
            since_ms: i64::MIN,
            batches: None,
            ranges,
            failures,
            waits_for_leaders: false,
            withheld: BTreeMap::new(),
            problems,
            gaps: BTreeMap::new(),
        }
    }

    /// Whether a response is about the topic that is being read. A new topic of the same name ends all ranges.
    pub(super) fn accepts(&mut self, id: Uuid) -> bool {
        if id == self.topic_id || id == Uuid::ZERO || self.topic_id == Uuid::ZERO {
            return true;
        }
        // A broker may still know a deleted topic.
        if !self.former_ids.contains(&id) {
            let mut former_ids = self.former_ids.clone();
            former_ids.push(self.topic_id);
            *self = Reader {
                topic_id: id,
                former_ids,
                since_ms: self.since_ms,
                waits_for_leaders: self.waits_for_leaders,
                ..Reader::new(&self.client, &self.topic, self.config.read_committed)
            };
        }
        false
    }

    /// Reads this range of a partition instead of any other. An empty range ends the reading.
    pub(super) fn assign(&mut self, partition: i32, range: Range<i64>) {
        let place = (self.topic.clone(), partition);
        match &mut self.batches {
            Some(batches) if range.is_empty() => batches.unassign(&place),
            Some(batches) => batches.assign(&place, range.start),
            None => {}
        }
        if range.is_empty() {
            self.ranges.remove(&partition);
        } else {
            self.ranges.insert(partition, range);
        }
    }

    /// Closes the connections and frees what was fetched ahead. Reading can go on later.
    pub(super) fn rest(&mut self) {
        self.batches = None;
    }

    /// The batches of the next response. Returns `None` at the deadline, or when all is read.
    pub(super) async fn next(&mut self, deadline: Mono) -> Option<Vec<Batch>> {
        let env = self.client.env().clone();
        if self.ranges.is_empty() || deadline <= env.now() {
            return None;
        }
        let batches = self.batches.get_or_insert_with(|| {
            let mut batches = BatchReader::new(self.client.clone(), self.config);
            self.ranges
                .iter()
                .for_each(|(index, range)| batches.assign(&(self.topic.clone(), *index), range.start));
            batches
        });
        let (mut found, mut has_failed) = (Vec::new(), false);
        let events = until(env.sleep_until(deadline), batches.poll()).await?;
        for ((_, partition), mut event) in events {
            let Some(range) = self.ranges.get(&partition).cloned() else { continue };
            let id = match &event {
                Event::Fetched(fetched) => fetched.topic_id,
                Event::OutOfRange { topic_id, .. } => *topic_id,
                Event::Failed(_) => Uuid::ZERO,
            };
            if !self.accepts(id) {
                if self.ranges.is_empty() {
                    return None;
                }
                event = Event::Failed(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, String::new()));
            }
            match event {
                Event::Fetched(fetched) => self.take(partition, range, &fetched, &mut found),
                // Retention or a truncation has removed the position.
                Event::OutOfRange { start, end, .. } => {
                    let last = if range.end == ENDLESS { ENDLESS } else { range.end.min(end) };
                    let next = range.start.max(start).min(end);
                    let how = if next < range.start { "truncated" } else { "trimmed" };
                    let gap = format!(
                        "Partition {partition} was {how}, so records may be missing: reading moved from offset {} to {next}",
                        range.start
                    );
                    self.gaps.insert(partition, gap);
                    self.assign(partition, next..last);
                }
                Event::Failed(why) => {
                    self.fail(partition, range, &why);
                    has_failed = true;
                }
            }
        }
        if has_failed && found.is_empty() {
            env.sleep(RETRY_PAUSE).await;
        }
        if let Some(batches) = self.batches.as_mut().filter(|_| !self.ranges.is_empty()) {
            batches.send();
        }
        Some(found)
    }

    fn take(&mut self, partition: i32, range: Range<i64>, fetched: &Fetched, found: &mut Vec<Batch>) {
        if self.failures.remove(&partition).is_some() {
            self.problems.remove(&partition);
        }
        let visible = fetched.visible().filter(|(view, _)| view.base_offset().0 < range.end);
        found.extend(visible.map(|(_, bytes)| Batch {
            partition,
            wanted: range.clone(),
            high_watermark: fetched.high_watermark,
            since_ms: self.since_ms,
            bytes: fetched.records.slice_ref(bytes),
        }));
        let readable = if self.config.read_committed { fetched.last_stable } else { fetched.high_watermark };
        self.withheld.insert(partition, readable..fetched.high_watermark);
        let rest =
            fetched.next_offset()..if range.end == ENDLESS { ENDLESS } else { range.end.min(readable) };
        match &mut self.batches {
            Some(batches) if !rest.is_empty() => {
                batches.seek(&(self.topic.clone(), partition), rest.start);
                self.ranges.insert(partition, rest);
            }
            _ => self.assign(partition, 0..0),
        }
    }

    fn fail(&mut self, partition: i32, range: Range<i64>, why: &ClientError) {
        let failures = self.failures.entry(partition).or_default();
        *failures += 1;
        let goes_on = why.is_retriable() && (*failures <= RETRIES_MAX || self.waits_for_leaders);
        self.problems.insert(partition, why.to_string());
        self.assign(partition, if goes_on { range } else { 0..0 });
    }

    /// Whether the last fetch of a partition has failed.
    pub(super) fn has_failed(&self, partition: i32) -> bool {
        self.failures.contains_key(&partition)
    }

    /// Notes that a partition's leader does not respond.
    pub(crate) fn lacks(&mut self, partition: i32) {
        self.problems.entry(partition).or_insert("the leader does not respond".into());
    }

    /// How many offsets could be read, and have not been.
    pub(super) fn lag(&self) -> i64 {
        let mut lag = 0;
        for (partition, range) in &self.ranges {
            lag += self.withheld.get(partition).map_or(0, |withheld| (withheld.start - range.start).max(0));
        }
        lag
    }

    /// Says how many records open transactions hide, if any.
    pub(crate) fn hidden(&self) -> Option<String> {
        let known = self.withheld.values().filter(|range| range.start >= 0);
        let offsets: i64 = known.map(|range| (range.end - range.start).max(0)).sum();
        (offsets > 0).then(|| {
            let records = crate::format::counted(offsets, "record");
            format!("An open transaction hides up to {records}: choose “Include uncommitted” to see them")
        })
    }

    /// A sentence for each cause.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut by_cause: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        self.problems.iter().for_each(|(partition, why)| by_cause.entry(why).or_default().push(*partition));
        let sentence = |(why, partitions): (&str, Vec<i32>)| match &partitions[..] {
            [one] => format!("Partition {one} is incomplete: {why}"),
            many => format!("Partitions {} are incomplete: {why}", crate::format::list(many)),
        };
        by_cause.into_iter().take(10).map(sentence).collect()
    }
}
