//! Reads ranges of a topic's partitions as whole batches, without copying their records.

use std::{borrow::Cow, collections::BTreeMap, ops::Range};

use bytes::Bytes;
use ottla_admin::reading::{self, Part};
use ottla_base::{
    limits::DECOMPRESSED_SIZE_MAX_BYTES,
    record::{
        BatchView,
        batch::{self, Record, attributes},
        compression::decompress,
    },
    types::Mono,
};
use ottla_client::{Client, Env, Str, Uuid, batches::ReaderConfig};

const RESPONSE_MAX_BYTES: i32 = 4 << 20;
const RETRIES_MAX: u32 = 4;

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

/// Reads one topic, and words what is missing.
pub(crate) struct Reader<E: Env> {
    pub(super) client: Client<E>,
    pub(super) topic: Str,
    /// Older records are left out. A broker's search by time stops at transaction markers too, which have the time of their commit.
    pub(crate) since_ms: i64,
    pub(super) fetcher: reading::Reader<E>,
    /// Why partitions are incomplete, apart from fetches that fail.
    pub(super) problems: BTreeMap<i32, String>,
}

impl<E: Env> Reader<E> {
    pub(crate) fn new(client: &Client<E>, topic: &str, is_committed_only: bool) -> Reader<E> {
        let mut config = ReaderConfig::default();
        config.read_committed = is_committed_only;
        // A session would occupy a slot in each broker's cache for every page that is shown.
        config.uses_sessions = false;
        config.max_bytes = RESPONSE_MAX_BYTES;
        let mut fetcher = reading::Reader::new(client, config);
        fetcher.retries_max = RETRIES_MAX;
        Reader {
            client: client.clone(),
            topic: topic.into(),
            since_ms: i64::MIN,
            fetcher,
            problems: BTreeMap::new(),
        }
    }

    /// Whether an id is that of the topic that is being read. The first id counts. A new one ends all ranges.
    pub(crate) fn accepts(&mut self, id: Uuid) -> bool {
        self.fetcher.accepts(&self.topic, id)
    }

    /// Reads this range of a partition instead of any other. An empty range ends the reading.
    pub(super) fn assign(&mut self, partition: i32, range: Range<i64>) {
        self.fetcher.assign(&(self.topic.clone(), partition), range);
    }

    /// The batches of the next response. Returns `None` after the deadline, or when all is read.
    pub(super) async fn next(&mut self, deadline: Mono) -> Option<Vec<Batch>> {
        let mut found = Vec::new();
        for Part { place, wanted, fetched } in self.fetcher.next(deadline).await? {
            let visible = fetched.visible().filter(|(view, _)| view.base_offset().0 < wanted.end);
            found.extend(visible.map(|(_, bytes)| Batch {
                partition: place.1,
                wanted: wanted.clone(),
                high_watermark: fetched.high_watermark,
                since_ms: self.since_ms,
                bytes: fetched.records.slice_ref(bytes),
            }));
        }
        Some(found)
    }

    /// Whether a partition's range has not been read to its end.
    pub(super) fn is_unfinished(&self, partition: i32) -> bool {
        self.fetcher.ranges().contains_key(&(self.topic.clone(), partition))
            || self.fetcher.failures().any(|(place, _)| place.1 == partition)
    }

    /// Notes that a partition's leader does not respond.
    pub(crate) fn lacks(&mut self, partition: i32) {
        self.problems.entry(partition).or_insert("the leader does not respond".into());
    }

    /// Says how many records open transactions hide, if any.
    pub(crate) fn hidden(&self) -> Option<String> {
        let offsets = self.fetcher.withheld();
        (offsets > 0).then(|| {
            let records = crate::format::counted(offsets, "record");
            format!("An open transaction hides up to {records}: choose “Include uncommitted” to see them")
        })
    }

    /// A sentence for each cause.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems = self.problems.clone();
        problems.extend(self.fetcher.failures().map(|(place, error)| (place.1, error.to_string())));
        let mut by_cause: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        problems.iter().for_each(|(partition, why)| by_cause.entry(why).or_default().push(*partition));
        let sentence = |(why, partitions): (&str, Vec<i32>)| match &partitions[..] {
            [one] => format!("Partition {one} is incomplete: {why}"),
            many => format!("Partitions {} are incomplete: {why}", crate::format::list(many)),
        };
        by_cause.into_iter().take(10).map(sentence).collect()
    }
}
