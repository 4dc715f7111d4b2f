//! The records of `__share_group_state`, in Kafka's format (KIP-932). Ottla's additions are tagged fields.

use super::{
    history::EpochHistory,
    messages::{ShareKey, StoredState},
    ranges::{DeliveryState, StateBatch},
};
use super::{
    runs::{Runs, take_number},
    totals::Totals,
};
use crate::{
    fields::{Fields, put_compact_count, put_i16, put_string},
    record::varint,
    shard::LogRecord,
    types::{LeaderEpoch, Offset, PartitionId, PartitionIndex, Timestamp},
};

const SNAPSHOT: i16 = 0;
const UPDATE: i16 = 1;
const VALUE_VERSION: i16 = 0;
/// Kafka's `DeliveryCompleteCount`.
const FINISHED: u64 = 0;
// Ottla's tags are far above those that Kafka will use.
const SKIPPED: u64 = 10_000;
const INITIAL_START: u64 = 10_001;
const WRITER_EPOCH: u64 = 10_002;
const EPOCH_HISTORY: u64 = 10_003;
const TOTALS: u64 = 10_004;
const PACKED: u64 = 10_005;

/// A record of `__share_group_state`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// The whole state of a share partition. A missing value is a tombstone.
    Snapshot(ShareKey, Option<Snapshot>),
    /// Changes to the state.
    Update(ShareKey, Update),
}

/// The whole state of a share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// Rises with each snapshot of the key.
    pub snapshot_epoch: i32,
    /// The epoch of the last leader that has read the state.
    pub leader_epoch: Option<LeaderEpoch>,
    /// The state.
    pub state: StoredState,
    /// The epochs of the log that the state refers to.
    pub history: EpochHistory,
    /// The start that this state epoch was initialized with.
    pub initial_start: Option<Offset>,
    /// When this state epoch was initialized.
    pub created: Timestamp,
    /// When the snapshot was written.
    pub written: Timestamp,
    /// What has become of the finished offsets.
    pub totals: Totals,
    /// Finished offsets that `state` does not list.
    pub(super) packed: Runs,
}

impl Snapshot {
    pub(super) fn truncate(&mut self, end: Offset) {
        self.state.truncate(end);
        self.packed.remove(end..Offset(i64::MAX));
    }
}

/// Changes to the state of a share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Update {
    /// The epoch of the snapshot that it follows.
    pub snapshot_epoch: i32,
    /// The epoch of the last leader that has read the state.
    pub leader_epoch: Option<LeaderEpoch>,
    /// The first unfinished offset.
    pub start: Option<Offset>,
    /// The changed ranges.
    pub batches: Vec<StateBatch>,
    /// How many offsets were removed from the log before they were finished, in total.
    pub skipped: i64,
    /// The counts that the totals rise to.
    pub totals: Totals,
}

impl LogRecord for Record {
    fn encode(&self) -> (Option<Vec<u8>>, Option<Vec<u8>>) {
        let (kind, key, value) = match self {
            Record::Snapshot(key, snapshot) => (SNAPSHOT, key, snapshot.as_ref().map(encode_snapshot)),
            Record::Update(key, update) => (UPDATE, key, Some(encode_update(update))),
        };
        let mut out = Vec::with_capacity(24 + key.group.len());
        put_i16(&mut out, kind);
        put_string(&mut out, Some(&key.group));
        out.extend(key.partition.topic.0);
        out.extend(key.partition.index.0.to_be_bytes());
        (Some(out), value)
    }

    fn decode(key: Option<&[u8]>, value: Option<&[u8]>) -> Result<Option<Record>, String> {
        let corrupt = || "a record of __share_group_state is corrupt".to_owned();
        let mut fields = Fields { rest: key.ok_or_else(corrupt)?, is_flexible: false };
        let kind = fields.i16().ok_or_else(corrupt)?;
        if kind != SNAPSHOT && kind != UPDATE {
            return Ok(None);
        }
        let key = decode_key(&mut fields).ok_or_else(corrupt)?;
        let record = match (kind, value) {
            (SNAPSHOT, None) => Some(Record::Snapshot(key, None)),
            (SNAPSHOT, Some(value)) => decode_snapshot(value).map(|value| Record::Snapshot(key, Some(value))),
            (_, value) => value.and_then(decode_update).map(|value| Record::Update(key, value)),
        };
        record.map(Some).ok_or_else(corrupt)
    }
}

fn encode_snapshot(snapshot: &Snapshot) -> Vec<u8> {
    let Snapshot {
        snapshot_epoch,
        leader_epoch,
        state,
        history,
        initial_start,
        created,
        written,
        totals,
        packed,
    } = snapshot;
    let StoredState { state_epoch, start, batches, skipped, writer_epoch } = state;
    let mut out = Vec::with_capacity(80 + 20 * batches.len());
    put_i16(&mut out, VALUE_VERSION);
    out.extend(snapshot_epoch.to_be_bytes());
    out.extend(state_epoch.to_be_bytes());
    put_position(&mut out, *leader_epoch, *start);
    out.extend(created.0.to_be_bytes());
    out.extend(written.0.to_be_bytes());
    put_batches(&mut out, batches);
    let finished: i64 = batches.iter().filter(|b| b.state.is_finished()).map(|b| b.last - b.first + 1).sum();
    let finished = start.and(i32::try_from(finished + packed.offsets()).ok()).map(i32::to_be_bytes);
    let skipped = (*skipped != 0).then(|| skipped.to_be_bytes());
    let initial_start = initial_start.map(|start| start.0.to_be_bytes());
    let writer_epoch = writer_epoch.map(|epoch| epoch.0.to_be_bytes());
    let history = (!history.is_empty()).then(|| encode_history(history));
    let (totals, packed) = (encode_totals(totals), (!packed.is_empty()).then(|| packed.encode()));
    let are_present = [
        finished.is_some(),
        skipped.is_some(),
        initial_start.is_some(),
        writer_epoch.is_some(),
        history.is_some(),
        totals.is_some(),
        packed.is_some(),
    ];
    out.push(are_present.into_iter().map(u8::from).sum());
    put_tag(&mut out, FINISHED, finished);
    put_tag(&mut out, SKIPPED, skipped);
    put_tag(&mut out, INITIAL_START, initial_start);
    put_tag(&mut out, WRITER_EPOCH, writer_epoch);
    put_tag(&mut out, EPOCH_HISTORY, history);
    put_tag(&mut out, TOTALS, totals);
    put_tag(&mut out, PACKED, packed);
    out
}

fn encode_totals(totals: &Totals) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    totals.values().for_each(|count| varint::write_unsigned(&mut out, count as u64));
    (!out.is_empty()).then_some(out)
}

fn encode_history(history: &EpochHistory) -> Vec<u8> {
    let mut out = Vec::new();
    for (epoch, start) in history.entries() {
        put_position(&mut out, Some(*epoch), Some(*start));
    }
    out
}

fn encode_update(update: &Update) -> Vec<u8> {
    let Update { snapshot_epoch, leader_epoch, start, batches, skipped, totals } = update;
    let mut out = Vec::with_capacity(40 + 20 * batches.len());
    put_i16(&mut out, VALUE_VERSION);
    out.extend(snapshot_epoch.to_be_bytes());
    put_position(&mut out, *leader_epoch, *start);
    put_batches(&mut out, batches);
    let skipped = (*skipped != 0).then(|| skipped.to_be_bytes());
    let totals = encode_totals(totals);
    out.push(u8::from(skipped.is_some()) + u8::from(totals.is_some()));
    put_tag(&mut out, SKIPPED, skipped);
    put_tag(&mut out, TOTALS, totals);
    out
}

fn put_position(out: &mut Vec<u8>, leader_epoch: Option<LeaderEpoch>, start: Option<Offset>) {
    out.extend(leader_epoch.map_or(-1, |epoch| epoch.0).to_be_bytes());
    out.extend(start.map_or(-1, |start| start.0).to_be_bytes());
}

fn put_batches(out: &mut Vec<u8>, batches: &[StateBatch]) {
    put_compact_count(out, batches.len());
    for StateBatch { first, last, state, delivery_count } in batches {
        out.extend(first.0.to_be_bytes());
        out.extend(last.0.to_be_bytes());
        out.push(*state as u8);
        put_i16(out, *delivery_count);
        // No tagged fields.
        out.push(0);
    }
}

fn put_tag(out: &mut Vec<u8>, tag: u64, value: Option<impl AsRef<[u8]>>) {
    if let Some(value) = value {
        varint::write_unsigned(out, tag);
        varint::write_unsigned(out, value.as_ref().len() as u64);
        out.extend(value.as_ref());
    }
}

fn decode_key(fields: &mut Fields<'_>) -> Option<ShareKey> {
    let group = fields.string()?.into();
    let partition = PartitionId { topic: fields.uuid()?, index: PartitionIndex(fields.i32()?) };
    Some(ShareKey { group, partition })
}

fn decode_snapshot(value: &[u8]) -> Option<Snapshot> {
    let (_, mut fields) = Fields::of_value(value, VALUE_VERSION, VALUE_VERSION)?;
    let (snapshot_epoch, state_epoch) = (fields.i32()?, fields.i32()?);
    let (leader_epoch, start) = decode_position(&mut fields)?;
    let (created, written) = (Timestamp(fields.i64()?), Timestamp(fields.i64()?));
    let batches = decode_batches(&mut fields)?;
    let Tags { skipped, initial_start, writer_epoch, history, totals, packed } = decode_tags(&mut fields)?;
    let state = StoredState { state_epoch, start, batches, skipped, writer_epoch };
    Some(Snapshot {
        snapshot_epoch,
        leader_epoch,
        state,
        history,
        initial_start,
        created,
        written,
        totals,
        packed,
    })
}

fn decode_update(value: &[u8]) -> Option<Update> {
    let (_, mut fields) = Fields::of_value(value, VALUE_VERSION, VALUE_VERSION)?;
    let snapshot_epoch = fields.i32()?;
    let (leader_epoch, start) = decode_position(&mut fields)?;
    let batches = decode_batches(&mut fields)?;
    let Tags { skipped, totals, .. } = decode_tags(&mut fields)?;
    Some(Update { snapshot_epoch, leader_epoch, start, batches, skipped, totals })
}

fn decode_position(fields: &mut Fields<'_>) -> Option<(Option<LeaderEpoch>, Option<Offset>)> {
    let (epoch, start) = (fields.i32()?, fields.i64()?);
    Some(((0 <= epoch).then_some(LeaderEpoch(epoch)), (0 <= start).then_some(Offset(start))))
}

fn decode_batches(fields: &mut Fields<'_>) -> Option<Vec<StateBatch>> {
    let count = fields.count()?;
    let decode = |_| {
        let (first, last) = (Offset(fields.i64()?), Offset(fields.i64()?));
        let (state, delivery_count) = (DeliveryState::of(fields.i8()?)?, fields.i16()?);
        fields.tags()?;
        Some(StateBatch { first, last, state, delivery_count }).filter(StateBatch::is_valid)
    };
    (0..count).map(decode).collect()
}

fn decode_history(bytes: &[u8]) -> Option<EpochHistory> {
    let decode = |rest| {
        let mut fields = Fields { rest, is_flexible: false };
        Some((LeaderEpoch(fields.i32()?), Offset(fields.i64()?)))
    };
    bytes.chunks(size_of::<i32>() + size_of::<i64>()).map(decode).collect()
}

#[derive(Default)]
struct Tags {
    skipped: i64,
    initial_start: Option<Offset>,
    writer_epoch: Option<LeaderEpoch>,
    history: EpochHistory,
    totals: Totals,
    packed: Runs,
}

fn decode_tags(fields: &mut Fields<'_>) -> Option<Tags> {
    let mut tags = Tags::default();
    for (tag, mut bytes) in fields.tags()? {
        match tag {
            SKIPPED => tags.skipped = i64::from_be_bytes(bytes.try_into().ok()?),
            INITIAL_START => tags.initial_start = Some(Offset(i64::from_be_bytes(bytes.try_into().ok()?))),
            WRITER_EPOCH => tags.writer_epoch = Some(LeaderEpoch(i32::from_be_bytes(bytes.try_into().ok()?))),
            EPOCH_HISTORY => tags.history = decode_history(bytes)?,
            TOTALS => tags.totals = tags.totals.raised_to(std::iter::from_fn(|| take_number(&mut bytes))),
            PACKED => tags.packed = Runs::decode(bytes)?,
            _ => {}
        }
    }
    Some(tags)
}
