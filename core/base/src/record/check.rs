//! How a leader checks a producer's batch, and stamps it, before the batch touches the log.
//!
//! Each record is read, so that the header's largest timestamp is right, and every consumer can decode the batch.

use std::{fmt, ops::ControlFlow};

use super::{
    BatchView, Codec, Record,
    batch::attributes,
    builder,
    decompression::{DecompressError, has_linked_blocks},
    stream::{StreamError, walk},
};
use crate::{errors::ErrorCode, limits::DECOMPRESSED_SIZE_MAX_BYTES, types::Timestamp};

/// The rules of a topic for a batch.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// Kafka's `max.message.bytes`.
    pub size_max_bytes: usize,
    /// Kafka's `message.timestamp.type=LogAppendTime`.
    pub log_append_time: bool,
    /// Kafka's `message.timestamp.before.max.ms`.
    pub before_max_ms: i64,
    /// Kafka's `message.timestamp.after.max.ms`.
    pub after_max_ms: i64,
    /// The topic is compacted: each record needs a key.
    pub key_required: bool,
    /// Compressed records are read too. Otherwise their header is trusted where that is enough.
    pub deep: bool,
}

/// Why a batch was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BatchError {
    /// The batch is larger than the topic allows.
    TooLarge,
    /// The batch's records are larger than [`DECOMPRESSED_SIZE_MAX_BYTES`] when decompressed.
    TooLargeInside,
    /// The batch's checksum or its size is wrong.
    Corrupt,
    /// The batch's header, or the records as a whole, break a rule.
    Invalid(String),
    /// The format has a version that nobody knows.
    Magic(i8),
    /// Records break a rule: the first [`BAD_RECORDS_MAX`] of them.
    Records(Vec<BadRecord>),
    /// The coordinator of the batch's transaction does not confirm that the partition belongs to it.
    Transaction(ErrorCode),
}

/// Most records of a batch that are named when it is refused.
pub const BAD_RECORDS_MAX: usize = 1_000;

/// A record that breaks a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BadRecord {
    /// The record's place in the batch.
    pub index: i32,
    /// The rule.
    pub fault: Fault,
}

/// A rule that a record can break.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The record's offset delta is not its place.
    OffsetDelta,
    /// The record has no key.
    NoKey,
    /// The record's timestamp is out of bounds.
    Timestamp,
}

impl Fault {
    /// A sentence.
    pub fn why(self) -> &'static str {
        match self {
            Fault::OffsetDelta => "The record's offset delta does not count up from 0.",
            Fault::NoKey => "Compacted topic cannot accept message without key.",
            Fault::Timestamp => {
                "The record's timestamp is further from the broker's clock than message.timestamp.before.max.ms or \
                 message.timestamp.after.max.ms of the topic allow."
            }
        }
    }
}

impl BatchError {
    /// Returns the error code for the producer.
    pub fn code(&self) -> ErrorCode {
        match self {
            BatchError::TooLarge | BatchError::TooLargeInside => ErrorCode::MessageTooLarge,
            BatchError::Corrupt | BatchError::Magic(_) => ErrorCode::CorruptMessage,
            BatchError::Invalid(_) => ErrorCode::InvalidRecord,
            BatchError::Records(bad) if bad.iter().any(|r| r.fault == Fault::Timestamp) => {
                ErrorCode::InvalidTimestamp
            }
            BatchError::Records(_) => ErrorCode::InvalidRecord,
            BatchError::Transaction(code) => *code,
        }
    }
}

impl From<DecompressError> for BatchError {
    fn from(why: DecompressError) -> BatchError {
        match why {
            DecompressError::TooLarge => BatchError::TooLargeInside,
            why @ DecompressError::Corrupt(_) => BatchError::Invalid(why.to_string()),
        }
    }
}

impl fmt::Display for BatchError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BatchError::TooLarge => write!(f, "The batch is larger than the topic's max.message.bytes."),
            BatchError::TooLargeInside => write!(
                f,
                "The records of the batch are larger than {DECOMPRESSED_SIZE_MAX_BYTES} bytes when decompressed."
            ),
            BatchError::Corrupt => write!(f, "The batch is corrupt: its checksum or its size is wrong."),
            BatchError::Invalid(why) => f.write_str(why),
            BatchError::Magic(magic) => write!(f, "Invalid magic found in record: {magic}"),
            BatchError::Records(_) => {
                write!(f, "One or more records have been rejected due to invalid record")
            }
            BatchError::Transaction(code) => write!(
                f,
                "The transaction coordinator could not verify that this partition is part of the \
                 transaction: {code}."
            ),
        }
    }
}

/// The least that any format's record has behind its length: less is Kafka's CORRUPT_MESSAGE.
const LEGACY_RECORD_BYTES_MIN: i32 = 14;

/// The first batch of a producer's bytes, of whatever format; `None` if they hold no whole one.
///
/// # Errors
/// The batch's length cannot be, or its format never existed.
pub fn first_batch(records: &[u8]) -> Result<Option<BatchView<'_>>, BatchError> {
    let Some(length) = records.get(8..12) else { return Ok(None) };
    if i32::from_be_bytes(length.try_into().expect("four bytes")) < LEGACY_RECORD_BYTES_MIN {
        return Err(BatchError::Corrupt);
    }
    let Some(magic) = records.get(16).map(|byte| *byte as i8) else { return Ok(None) };
    if !(0..=2).contains(&magic) {
        return Err(BatchError::Magic(magic));
    }
    let is_whole = |view: &BatchView<'_>| view.size().is_some_and(|size| size <= records.len());
    Ok(BatchView::new(records).filter(is_whole))
}

/// Checks the producer's bytes before any rule of the topic: they must be exactly one batch of format 2.
///
/// # Errors
/// [`BatchError::Invalid`] for no batch, several, or an old format; or the errors of [`first_batch`].
#[inline]
pub fn single_batch(records: &[u8]) -> Result<BatchView<'_>, BatchError> {
    let invalid = |why: &str| Err(BatchError::Invalid(why.to_owned()));
    match first_batch(records)? {
        Some(view) if view.magic() != 2 => {
            invalid("Produce requests are only allowed to contain record batches with magic version 2")
        }
        Some(view) if view.size() == Some(records.len()) => Ok(view),
        _ => invalid("Produce requests must have exactly one record batch per partition"),
    }
}

/// Checks a batch against its topic's rules and stamps it where the topic sets timestamps. The bytes that it decompresses are added
/// to `decompressed`.
///
/// `batch` holds exactly one batch ([`single_batch`] has passed). `now` is the wall clock.
///
/// # Errors
/// The first rule that it breaks; `batch` is then unchanged.
pub fn check(
    batch: &mut [u8],
    rules: &Rules,
    now: Timestamp,
    decompressed: &mut usize,
) -> Result<(), BatchError> {
    check_each(batch, rules, now, decompressed, |_, _| ())
}

/// Works like [`check`], and also shows each record that it reads to `visit`, with its index.
///
/// # Errors
/// Those of [`check`].
pub fn check_each(
    batch: &mut [u8],
    rules: &Rules,
    now: Timestamp,
    decompressed: &mut usize,
    visit: impl FnMut(i32, &Record<'_>),
) -> Result<(), BatchError> {
    let (view, codec) = check_envelope(batch, rules)?;
    // Sarama up to 1.45.0 leaves the largest timestamp to the broker.
    let lacks_max = view.max_timestamp() < view.base_timestamp();
    let max_timestamp = if codec == Codec::None || rules.deep || rules.key_required || lacks_max {
        check_records(&view, codec, rules, now, decompressed, visit)?
    } else if [view.base_timestamp(), view.max_timestamp()].iter().all(|time| is_in_bounds(*time, rules, now))
    {
        view.max_timestamp()
    } else {
        return Err(BatchError::Records(vec![BadRecord { index: 0, fault: Fault::Timestamp }]));
    };
    stamp(batch, rules, now, max_timestamp);
    Ok(())
}

/// Checks all but the records.
#[inline]
fn check_envelope<'a>(batch: &'a [u8], rules: &Rules) -> Result<(BatchView<'a>, Codec), BatchError> {
    let view = BatchView::new(batch).ok_or(BatchError::Corrupt)?;
    if view.base_offset().0 != 0 {
        return Err(BatchError::Invalid(format!(
            "The baseOffset of the record batch should be 0, but it is {}",
            view.base_offset()
        )));
    }
    if rules.size_max_bytes < batch.len() {
        return Err(BatchError::TooLarge);
    }
    if !view.is_intact() {
        return Err(BatchError::Corrupt);
    }
    check_header(&view)?;
    let codec = view
        .codec()
        .ok_or_else(|| BatchError::Invalid("The batch names an unknown compression codec.".into()))?;
    Ok((view, codec))
}

fn check_header(view: &BatchView<'_>) -> Result<(), BatchError> {
    let invalid = |why: String| Err(BatchError::Invalid(why));
    let (count, last) = (view.record_count(), view.last_offset_delta());
    if last < 0 {
        return invalid(format!("Batch has an invalid offset range: [0, {last}]"));
    }
    if i64::from(last) + 1 != i64::from(count) {
        return invalid(format!("Inconsistent batch offset range [0, {last}] and count of records {count}"));
    }
    if view.is_control() {
        return invalid("Clients are not allowed to write control records".into());
    }
    if view.producer_id().is_some() && view.base_sequence() < 0 {
        return invalid(format!(
            "Invalid sequence number {} in record batch with producerId",
            view.base_sequence()
        ));
    }
    Ok(())
}

/// Reads the records, and returns their largest timestamp.
fn check_records(
    view: &BatchView<'_>,
    codec: Codec,
    rules: &Rules,
    now: Timestamp,
    decompressed: &mut usize,
    mut visit: impl FnMut(i32, &Record<'_>),
) -> Result<i64, BatchError> {
    let invalid = |why: &str| Err(BatchError::Invalid(why.into()));
    if codec == Codec::Lz4 && has_linked_blocks(view.payload()) {
        return invalid(
            "The blocks of the LZ4 frame are linked: Java's consumers read independent blocks only",
        );
    }
    let (count, base_timestamp, mut budget) =
        (view.record_count(), view.base_timestamp(), DECOMPRESSED_SIZE_MAX_BYTES);
    let (mut index, mut max_timestamp, mut bad, mut has_more) = (0, i64::MIN, Vec::new(), false);
    let outcome = walk(codec, view.payload(), &mut budget, |record| {
        if index == count {
            has_more = true;
            return ControlFlow::Break(());
        }
        visit(index, record);
        let timestamp = base_timestamp.saturating_add(record.timestamp_delta);
        max_timestamp = max_timestamp.max(timestamp);
        let fault = if record.offset_delta != i64::from(index) {
            Some(Fault::OffsetDelta)
        } else if rules.key_required && record.key.is_none() {
            Some(Fault::NoKey)
        } else {
            (!is_in_bounds(timestamp, rules, now)).then_some(Fault::Timestamp)
        };
        if let Some(fault) = fault.filter(|_| bad.len() < BAD_RECORDS_MAX) {
            bad.push(BadRecord { index, fault });
        }
        index += 1;
        ControlFlow::Continue(())
    });
    *decompressed += DECOMPRESSED_SIZE_MAX_BYTES - budget;
    match outcome {
        Err(StreamError::Decompress(why)) => Err(why.into()),
        _ if index < count => invalid(&format!("Record {index} of the batch is malformed")),
        _ if !bad.is_empty() => Err(BatchError::Records(bad)),
        Ok(()) if !has_more => Ok(max_timestamp),
        _ => invalid("Incorrect declared batch size, records still remaining in file"),
    }
}

#[inline]
fn is_in_bounds(timestamp: i64, rules: &Rules, now: Timestamp) -> bool {
    // As Kafka's, it wraps: a timestamp at the far end of the past is one of the future.
    let age_ms = now.0.wrapping_sub(timestamp);
    rules.log_append_time
        || timestamp == -1
        || age_ms <= rules.before_max_ms && age_ms.saturating_neg() <= rules.after_max_ms
}

/// Sets the timestamp type and the largest timestamp, and the checksum if either changed.
fn stamp(batch: &mut [u8], rules: &Rules, now: Timestamp, max_timestamp: i64) {
    let view = BatchView::new(batch).expect("it was checked");
    let old = (view.attributes(), view.max_timestamp());
    let new = if rules.log_append_time {
        (old.0 | attributes::LOG_APPEND_TIME, now.0)
    } else {
        (old.0 & !attributes::LOG_APPEND_TIME, max_timestamp)
    };
    if old != new {
        batch[21..23].copy_from_slice(&new.0.to_be_bytes());
        batch[35..43].copy_from_slice(&new.1.to_be_bytes());
        builder::seal(batch);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{BatchBuilder, HEADER_BYTES};

    const RULES: Rules = Rules {
        size_max_bytes: 1000,
        log_append_time: false,
        before_max_ms: i64::MAX,
        after_max_ms: 3_600_000,
        key_required: false,
        deep: true,
    };
    const NOW: Timestamp = Timestamp(1_000_000_000);

    fn check(batch: &mut [u8], rules: &Rules, now: Timestamp) -> Result<(), BatchError> {
        super::check(batch, rules, now, &mut 0)
    }

    fn batch(codec: Codec, timestamps: &[i64]) -> Vec<u8> {
        let mut builder = BatchBuilder::new(codec);
        for timestamp in timestamps {
            builder.push(*timestamp, None, Some(b"v"), &[]);
        }
        builder.build().to_vec()
    }

    /// Checks a batch after `spoil` changed it and its checksum was made right again.
    fn verdict(spoil: impl FnOnce(&mut Vec<u8>)) -> Result<(), BatchError> {
        let mut bytes = batch(Codec::None, &[NOW.0, NOW.0 + 1]);
        spoil(&mut bytes);
        builder::seal(&mut bytes);
        check(&mut bytes, &RULES, NOW)
    }

    #[test]
    fn what_lies_is_refused_with_kafkas_code() {
        let code = |spoil: fn(&mut Vec<u8>)| verdict(spoil).map_err(|e| e.code());
        assert_eq!(code(|_| ()), Ok(()));
        assert_eq!(code(|b| b[57..61].copy_from_slice(&3i32.to_be_bytes())), Err(ErrorCode::InvalidRecord));
        assert_eq!(
            code(|b| b[57..61].copy_from_slice(&i32::MAX.to_be_bytes())),
            Err(ErrorCode::InvalidRecord)
        );
        assert_eq!(
            code(|b| b[23..27].copy_from_slice(&(-1i32).to_be_bytes())),
            Err(ErrorCode::InvalidRecord)
        );
        assert_eq!(code(|b| b[7] = 77), Err(ErrorCode::InvalidRecord));
        assert_eq!(code(|b| b[22] = 7), Err(ErrorCode::InvalidRecord));
        assert_eq!(code(|b| b[22] |= 0x20), Err(ErrorCode::InvalidRecord));
        assert_eq!(code(|b| b[43..51].copy_from_slice(&5i64.to_be_bytes())), Err(ErrorCode::InvalidRecord));
        assert_eq!(code(|b| b[61] = 2), Err(ErrorCode::InvalidRecord));
        assert_eq!(code(|b| b.resize(1001, 0)), Err(ErrorCode::MessageTooLarge));
        let mut bytes = batch(Codec::None, &[1]);
        bytes[62] ^= 1;
        assert_eq!(check(&mut bytes, &RULES, NOW), Err(BatchError::Corrupt));
    }

    #[test]
    fn a_compressed_batch_without_its_largest_timestamp_gets_it() {
        let whole = batch(Codec::Gzip, &[NOW.0, NOW.0 + 7, NOW.0 + 1]);
        let mut bytes = whole.clone();
        bytes[35..43].copy_from_slice(&(-1i64).to_be_bytes());
        builder::seal(&mut bytes);
        assert_eq!(check(&mut bytes, &RULES, NOW), Ok(()));
        assert_eq!(bytes, whole);
    }

    #[test]
    fn a_fresh_record_between_old_ones_counts_in_a_compressed_batch() {
        let old = NOW.0 - 864_000_000;
        let whole = batch(Codec::Gzip, &[old, NOW.0, old]);
        let mut bytes = whole.clone();
        bytes[35..43].copy_from_slice(&old.to_be_bytes());
        builder::seal(&mut bytes);
        assert_eq!(check(&mut bytes, &RULES, NOW), Ok(()));
        assert_eq!(bytes, whole);
    }

    #[test]
    fn a_compressed_batch_is_checked_like_a_plain_one() {
        let rules = Rules { before_max_ms: 1_000, ..RULES };
        for codec in Codec::ALL {
            let old = check(&mut batch(codec, &[NOW.0, NOW.0 - 1_001, NOW.0]), &rules, NOW);
            assert_eq!(old, Err(BatchError::Records(vec![BadRecord { index: 1, fault: Fault::Timestamp }])));
            let whole = batch(codec, &[NOW.0 - 9, NOW.0, NOW.0 - 5]);
            let mut bytes = whole.clone();
            bytes[35..43].copy_from_slice(&(NOW.0 - 5).to_be_bytes());
            builder::seal(&mut bytes);
            assert_eq!((check(&mut bytes, &rules, NOW), &bytes), (Ok(()), &whole));
            bytes.pop();
            let size = bytes.len() as i32 - 12;
            bytes[8..12].copy_from_slice(&size.to_be_bytes());
            builder::seal(&mut bytes);
            assert_eq!(check(&mut bytes, &rules, NOW).map_err(|e| e.code()), Err(ErrorCode::InvalidRecord));
        }
    }

    #[test]
    fn lz4_blocks_that_refer_to_each_other_are_refused() {
        use std::io::Write;

        use lz4_flex::frame::{BlockMode, FrameEncoder, FrameInfo};
        let plain = batch(Codec::None, &[NOW.0]);
        let mut verdicts = Vec::new();
        for mode in [BlockMode::Independent, BlockMode::Linked] {
            let mut encoder = FrameEncoder::with_frame_info(FrameInfo::new().block_mode(mode), Vec::new());
            encoder.write_all(&plain[HEADER_BYTES..]).unwrap();
            let mut bytes = [&plain[..HEADER_BYTES], &encoder.finish().unwrap()].concat();
            let size = bytes.len() as i32 - 12;
            bytes[8..12].copy_from_slice(&size.to_be_bytes());
            bytes[22] |= 3;
            builder::seal(&mut bytes);

            verdicts.push(
                check(&mut bytes, &RULES, NOW).map_err(|e| (e.code(), e.to_string().contains("linked"))),
            );
        }
        assert_eq!(verdicts, [Ok(()), Err((ErrorCode::InvalidRecord, true))]);
    }

    #[test]
    fn timestamps_are_bounded_and_minus_one_passes() {
        let code = |codec, t| check(&mut batch(codec, &[t]), &RULES, NOW).map_err(|e| e.code());
        for codec in [Codec::None, Codec::Lz4] {
            assert_eq!(code(codec, -1), Ok(()));
            assert_eq!(code(codec, NOW.0 + 3_600_000), Ok(()));
            assert_eq!(code(codec, NOW.0 + 3_600_001), Err(ErrorCode::InvalidTimestamp));
            assert_eq!(code(codec, i64::MAX), Err(ErrorCode::InvalidTimestamp));
        }
    }

    #[test]
    fn a_max_timestamp_that_lies_is_put_right_and_the_append_time_is_set() {
        let mut bytes = batch(Codec::None, &[5, 9, 7]);
        bytes[35..43].copy_from_slice(&NOW.0.to_be_bytes());
        builder::seal(&mut bytes);
        check(&mut bytes, &RULES, NOW).unwrap();
        assert_eq!(BatchView::new(&bytes).unwrap().max_timestamp(), 9);
        check(&mut bytes, &Rules { log_append_time: true, ..RULES }, NOW).unwrap();
        let view = BatchView::new(&bytes).unwrap();
        assert_eq!((view.base_timestamp(), view.max_timestamp()), (5, NOW.0));
        assert!(view.is_intact() && view.attributes() & attributes::LOG_APPEND_TIME != 0);
    }
}
