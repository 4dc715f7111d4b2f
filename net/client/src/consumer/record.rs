//! Records as they come from a partition, and which of them count.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use ottla_base::{
    errors::ErrorCode,
    limits::DECOMPRESSED_SIZE_MAX_BYTES,
    record::{BatchView, batch, compression, marker::Marker},
};
use ottla_net::{messages::generated::fetch::response::AbortedTransaction, wire::Str};

use crate::ClientError;

/// A record read from a partition.
///
/// ```
/// # use ottla_client::consumer::ConsumerRecord;
/// // Format a record with its topic, partition and offset.
/// fn line(payment: &ConsumerRecord) -> String {
///     let text = String::from_utf8_lossy(payment.value.as_deref().unwrap_or_default());
///     format!("{}-{}-{}: {text}", payment.topic, payment.partition, payment.offset)
/// }
/// let value = Some("24.00".into());
/// let payment =
///     ConsumerRecord { topic: "payments".into(), partition: 3, offset: 1042, value, ..ConsumerRecord::default() };
/// assert_eq!(line(&payment), "payments-3-1042: 24.00");
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsumerRecord {
    /// The topic.
    pub topic: Str,
    /// The partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
    /// The epoch of the leader that appended the record.
    pub leader_epoch: i32,
    /// The timestamp, in milliseconds since the Unix epoch.
    pub timestamp: i64,
    /// The key.
    pub key: Option<Bytes>,
    /// The value, or `None` for a tombstone.
    pub value: Option<Bytes>,
    /// The headers.
    pub headers: Vec<(Bytes, Option<Bytes>)>,
}

impl ConsumerRecord {
    /// Returns what to commit after processing this record: its topic and partition, and its offset plus one.
    ///
    /// ```
    /// # use ottla_client::{consumer::ConsumerRecord, group::Commits};
    /// # let orders = [1, 2].map(|offset| ConsumerRecord { topic: "orders".into(), offset, ..ConsumerRecord::default() });
    /// let done: Commits = orders.iter().map(ConsumerRecord::done).collect();
    /// assert_eq!(done[&("orders".to_owned(), 0)], 3);
    /// ```
    pub fn done(&self) -> ((String, i32), i64) {
        ((self.topic.to_string(), self.partition), self.offset + 1)
    }
}

/// A position to read from.
///
/// ```
/// use ottla_client::consumer::Position;
///
/// // Parse `--from start`, `--from end` or `--from 1042`.
/// let position = |from: &str| match from {
///     "start" => Some(Position::Earliest),
///     "end" => Some(Position::Latest),
///     offset => offset.parse().ok().map(Position::Offset),
/// };
/// assert_eq!(position("1042"), Some(Position::Offset(1042)));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Position {
    /// The oldest retained record.
    Earliest,
    /// The end of the partition, so that only new records are read.
    Latest,
    /// The given offset.
    Offset(i64),
    /// The first record at or after this time, in milliseconds since the Unix epoch.
    Timestamp(i64),
}

/// The aborted transactions of an answer: those to come, and the producers whose records do not count now.
pub(crate) struct Aborted {
    to_come: Vec<AbortedTransaction>,
    open: BTreeSet<i64>,
}

impl Aborted {
    pub(crate) fn new(mut to_come: Vec<AbortedTransaction>) -> Aborted {
        to_come.sort_unstable_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));
        Aborted { to_come, open: BTreeSet::new() }
    }

    /// Whether the records of the next batch belong to an aborted transaction.
    pub(crate) fn has(&mut self, batch: &BatchView<'_>) -> bool {
        while let Some(begun) = self.to_come.pop_if(|next| next.first_offset <= batch.last_offset().0) {
            self.open.insert(begun.producer_id);
        }
        let Some(producer) = batch.producer_id() else { return false };
        match Marker::of(batch) {
            Some(marker) => {
                if !marker.is_committed {
                    self.open.remove(&producer.0);
                }
                false
            }
            None => batch.is_transactional() && self.open.contains(&producer.0),
        }
    }
}

/// Appends the records of a batch from the offset `from` on.
pub(crate) fn read_batch(
    topic: &Str,
    partition: i32,
    view: &BatchView<'_>,
    bytes: &Bytes,
    check_crcs: bool,
    from: i64,
    ready: &mut VecDeque<ConsumerRecord>,
) -> Result<(), ClientError> {
    if check_crcs && !view.is_intact() {
        return Err(ClientError::Broker(
            ErrorCode::CorruptMessage,
            format!("{topic}-{partition} at offset {}", view.base_offset()),
        ));
    }
    let unreadable = |code: ErrorCode, why: String| {
        let (base, next) = (view.base_offset(), view.last_offset() + 1);
        ClientError::Broker(
            code,
            format!("the batch at offset {base} of {topic}-{partition} {why}; the next starts at {next}"),
        )
    };
    let codec =
        view.codec().ok_or_else(|| unreadable(ErrorCode::InvalidRecord, "has an unknown codec".into()))?;
    let payload = bytes.slice(ottla_base::record::HEADER_BYTES..);
    let undecodable = |why| match why {
        compression::DecompressError::TooLarge => {
            let limit = DECOMPRESSED_SIZE_MAX_BYTES >> 20;
            unreadable(
                ErrorCode::MessageTooLarge,
                format!("decompresses to more than the limit of {limit} MiB"),
            )
        }
        compression::DecompressError::Corrupt(why) => {
            unreadable(ErrorCode::InvalidRecord, format!("cannot be decompressed: {why}"))
        }
    };
    if view.record_count() == 0 || view.is_control() {
        return Ok(());
    }
    let plain =
        match compression::decompress(codec, &payload, DECOMPRESSED_SIZE_MAX_BYTES).map_err(undecodable)? {
            std::borrow::Cow::Borrowed(_) => payload.clone(),
            std::borrow::Cow::Owned(plain) => Bytes::from(plain),
        };
    let append_time = view.attributes() & batch::attributes::LOG_APPEND_TIME != 0;
    let (before, mut count) = (ready.len(), 0);
    for record in batch::records(&plain) {
        count += 1;
        let offset = view.base_offset().0 + record.offset_delta;
        if offset < from {
            continue;
        }
        let own = |field: Option<&[u8]>| field.map(|f| plain.slice_ref(f));
        let timestamp = if append_time {
            view.max_timestamp()
        } else {
            view.base_timestamp().saturating_add(record.timestamp_delta)
        };
        ready.push_back(ConsumerRecord {
            topic: topic.clone(),
            partition,
            offset,
            leader_epoch: view.leader_epoch().0,
            timestamp,
            key: own(record.key),
            value: own(record.value),
            headers: record.headers().map(|(k, v)| (plain.slice_ref(k), own(v))).collect(),
        });
    }
    if count < view.record_count() {
        ready.truncate(before);
        return Err(unreadable(ErrorCode::InvalidRecord, "has a malformed record".into()));
    }
    Ok(())
}
