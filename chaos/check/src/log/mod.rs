//! A model of one partition: every record that was ever committed, and what may have been removed since.
//!
//! The model never forgets a record. It defines both what replicas and responses must contain and what they
//! may lack.

mod removal;
mod responses;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash, Hasher},
    time::Duration,
};

use crate::Violation;
use ottla_base::record::{
    BatchView,
    batch::{attributes, records, sequence_after},
    marker::Marker,
    retain::plain,
};

pub use self::{
    removal::{Clock, Rules},
    responses::{Fetched, Response},
};

/// A hash of a record's key, value and headers.
pub fn digest<'a>(
    key: Option<&[u8]>,
    value: Option<&[u8]>,
    headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
) -> u64 {
    let mut hasher = DefaultHasher::new();
    (key, value).hash(&mut hasher);
    headers.for_each(|header| header.hash(&mut hasher));
    hasher.finish()
}

/// The compared fields of a record in a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stored {
    offset: i64,
    epoch: i32,
    timestamp: i64,
    key: Option<u64>,
    digest: u64,
    is_tombstone: bool,
}

/// Decodes the records of a batch. Returns none if the batch cannot be decompressed.
fn stored(batch: &BatchView<'_>) -> Vec<Stored> {
    let has_append_time = batch.attributes() & attributes::LOG_APPEND_TIME != 0;
    let one = |record: ottla_base::record::batch::Record<'_>| Stored {
        offset: batch.base_offset().0 + record.offset_delta,
        epoch: batch.leader_epoch().0,
        timestamp: match has_append_time {
            true => batch.max_timestamp(),
            false => batch.base_timestamp().wrapping_add(record.timestamp_delta),
        },
        key: record.key.map(|key| digest(Some(key), None, std::iter::empty())),
        digest: digest(record.key, record.value, record.headers()),
        is_tombstone: record.value.is_none(),
    };
    records(&plain(batch).unwrap_or_default()).map(one).collect()
}

/// Whether a batch has a record at this offset. Compaction leaves batches that cover offsets without having their records.
pub fn has_record(batch: &BatchView<'_>, offset: i64) -> bool {
    stored(batch).iter().any(|record| record.offset == offset)
}

/// A record's role in a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Plain,
    /// Its transaction has no marker yet.
    Open,
    /// Its transaction has ended with the marker at this offset.
    Ended {
        marker: i64,
        is_committed: bool,
    },
    Marker,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    record: Stored,
    role: Role,
    /// When it was appended, in the run's time.
    written: Duration,
    /// The size of all batches that begin before its own.
    position: u64,
}

impl Entry {
    /// Whether a `read_committed` consumer receives the record.
    fn is_visible(&self) -> bool {
        matches!(self.role, Role::Plain | Role::Ended { is_committed: true, .. })
    }
}

/// The latest batch of a producer.
#[derive(Clone, Copy)]
struct Latest {
    epoch: i16,
    /// `None` after a marker that began its epoch.
    sequence: Option<i32>,
    offset: i64,
    /// When its last records were appended. A marker does not count.
    active_at: Duration,
}

/// The committed records of a partition, from offset 0 on.
pub struct CommittedLog {
    name: String,
    rules: Rules,
    /// The rules that the topic had before, each with the time until which a replica may have applied them.
    former_rules: Vec<(Rules, Duration)>,
    entries: Vec<Entry>,
    bytes: u64,
    /// The highest log start offset that was found to be justified.
    start: i64,
    /// The offset of the last visible record of each key.
    latest: BTreeMap<u64, i64>,
    /// The offsets of each producer's open transaction.
    open: BTreeMap<i64, Vec<i64>>,
    /// The producers whose open transaction has a marker that is written and not yet committed.
    decided: BTreeSet<i64>,
    /// The first offset and the marker of each transaction that has ended, in the order of the markers.
    ended: Vec<(i64, i64)>,
    producers: BTreeMap<i64, Latest>,
    producer_expiry: Duration,
}

impl CommittedLog {
    /// An empty log. `name` is that of its partition, such as `orders-0`.
    pub fn new(name: &str, rules: Rules) -> CommittedLog {
        CommittedLog {
            name: name.to_owned(),
            rules,
            former_rules: Vec::new(),
            entries: Vec::new(),
            bytes: 0,
            start: 0,
            latest: BTreeMap::new(),
            open: BTreeMap::new(),
            decided: BTreeSet::new(),
            ended: Vec::new(),
            producers: BTreeMap::new(),
            producer_expiry: Duration::MAX,
        }
    }

    /// Sets how long a producer must be idle before a broker may expire its state.
    pub fn set_producer_expiry(&mut self, idle: Duration) {
        self.producer_expiry = idle;
    }

    /// The offset after the last committed record.
    pub fn end(&self) -> i64 {
        self.entries.len() as i64
    }

    /// Whether the record at this offset was committed in another leader epoch.
    pub fn has_other_epoch(&self, offset: i64, epoch: i32) -> bool {
        self.entry(offset).is_some_and(|entry| entry.record.epoch != epoch)
    }

    /// The highest producer id in the log.
    pub fn highest_producer(&self) -> Option<i64> {
        self.producers.keys().next_back().copied()
    }

    /// The last stable offset of a replica with this high watermark.
    pub fn stable_end(&self, high_watermark: i64) -> i64 {
        let undecided = self.ended.iter().rev().take_while(|(_, marker)| high_watermark <= *marker);
        let firsts = self.open.values().map(|offsets| offsets[0]).chain(undecided.map(|(first, _)| *first));
        firsts.fold(high_watermark, i64::min)
    }

    /// Records the markers among batches that replicas have written beyond the committed end.
    ///
    /// A marker decides its transaction even before it is committed: if it is lost, the coordinator writes
    /// the same one again. A replica that has it may therefore act on it.
    pub fn note_uncommitted<'a>(&mut self, batches: impl Iterator<Item = BatchView<'a>>) {
        if !self.open.is_empty() {
            let producers = batches.filter(BatchView::is_control).filter_map(|marker| marker.producer_id());
            self.decided.extend(producers.map(|id| id.0).filter(|id| self.open.contains_key(id)));
        }
    }

    /// Whether a replica may know the outcome of a transaction that is still open here.
    pub fn has_pending_marker(&self) -> bool {
        !self.decided.is_empty()
    }

    /// The first offset of a transaction that has no marker anywhere, and none of whose records was removed.
    fn first_undecided(&self) -> Option<i64> {
        let undecided = self.open.iter().filter(|(producer, _)| !self.decided.contains(producer));
        undecided.map(|(_, offsets)| offsets[0]).filter(|first| self.start <= *first).min()
    }

    fn entry(&self, offset: i64) -> Option<&Entry> {
        self.entries.get(usize::try_from(offset).ok()?)
    }

    /// Appends the next committed batch, which its leader wrote at the time `written`.
    ///
    /// # Errors
    /// The batch lacks records, or its producer should have been refused.
    pub fn append(&mut self, batch: &BatchView<'_>, written: Duration) -> Result<(), Violation> {
        let (base, records) = (self.end(), stored(batch));
        if !records.iter().map(|record| record.offset).eq(base..=batch.last_offset().0) {
            return Err(Violation::new(format!(
                "GAP: the batch of {} at offset {base} lacks some of its records",
                self.name
            ))
            .partition(&self.name)
            .offset(base));
        }
        let producer = batch.producer_id().map(|id| id.0);
        let role = match (batch.is_control(), batch.is_transactional()) {
            (true, _) => Role::Marker,
            (false, true) => Role::Open,
            (false, false) => Role::Plain,
        };
        let position = self.bytes;
        self.bytes += batch.size().unwrap_or_default() as u64;
        self.entries.extend(records.into_iter().map(|record| Entry { record, role, written, position }));
        match (role, producer, Marker::of(batch)) {
            (Role::Open, Some(producer), _) => {
                self.open.entry(producer).or_default().extend(base..=batch.last_offset().0)
            }
            (Role::Marker, Some(producer), Some(Marker { is_committed, .. })) => {
                self.decided.remove(&producer);
                let offsets = self.open.remove(&producer).unwrap_or_default();
                self.ended.extend(offsets.first().map(|first| (*first, base)));
                for offset in offsets {
                    self.entries[offset as usize].role = Role::Ended { marker: base, is_committed };
                    self.note_latest(offset);
                }
            }
            _ => (base..self.end()).for_each(|offset| self.note_latest(offset)),
        }
        producer.map_or(Ok(()), |producer| self.check_sequence(producer, batch, written))
    }

    fn note_latest(&mut self, offset: i64) {
        let entry = self.entries[offset as usize];
        if let Some(key) = entry.record.key.filter(|_| entry.is_visible()) {
            let latest = self.latest.entry(key).or_insert(offset);
            *latest = offset.max(*latest);
        }
    }

    /// Checks that a producer's epoch never decreases, and that its sequence numbers are consecutive within
    /// an epoch.
    fn check_sequence(
        &mut self,
        producer: i64,
        batch: &BatchView<'_>,
        written: Duration,
    ) -> Result<(), Violation> {
        let (epoch, offset, first) = (batch.producer_epoch(), batch.base_offset().0, batch.base_sequence());
        let before = self.producers.get(&producer).copied();
        let carried = before.filter(|before| before.epoch == epoch).and_then(|before| before.sequence);
        let sequence = if batch.is_control() { carried } else { Some(batch.last_sequence()) };
        let active_at = before.filter(|_| batch.is_control()).map_or(written, |before| before.active_at);
        self.producers.insert(producer, Latest { epoch, sequence, offset, active_at });
        let before = before.filter(|before| written.saturating_sub(before.active_at) < self.producer_expiry);
        // A broker drops a producer's state when the producer's last record is removed.
        let Some(before) =
            before.filter(|before| self.rules.remembers_producers && self.start <= before.offset)
        else {
            return Ok(());
        };
        let what = format_args!("{} has a batch of producer {producer} at offset {offset}", self.name);
        match carried.map(|last| sequence_after(last, 1)) {
            _ if epoch < before.epoch => Err(Violation::new(format!(
                "SEQUENCE: {what} in epoch {epoch}, after one in epoch {} at offset {}",
                before.epoch, before.offset
            )).partition(&self.name).offset(offset).offset(before.offset)),
            Some(next) if !batch.is_control() && 0 <= first && first != next => Err(Violation::new(format!(
                "SEQUENCE: {what} with the sequence number {first}, where {next} follows the batch at offset {}",
                before.offset
            )).partition(&self.name).offset(offset).offset(before.offset)),
            _ => Ok(()),
        }
    }
}
