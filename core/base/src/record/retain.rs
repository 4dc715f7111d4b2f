//! Removes records from batches, as compaction does. Offsets, sequence numbers and epochs are preserved.

use std::{borrow::Cow, io};

use bytes::Bytes;

use super::{
    BatchView, Codec, HEADER_BYTES, LENGTH_OVERHEAD_BYTES, Record,
    batch::{attributes, records},
    builder::seal,
    compression::{DecompressError, compress, decompress},
    varint,
};
use crate::{
    limits::DECOMPRESSED_SIZE_MAX_BYTES,
    types::{LeaderEpoch, Offset},
};

/// The records of a batch, without compression.
///
/// # Errors
/// The records cannot be decompressed.
pub fn plain<'a>(batch: &BatchView<'a>) -> Result<Cow<'a, [u8]>, DecompressError> {
    let unknown = || DecompressError::Corrupt(io::Error::other("the batch names an unknown codec"));
    let codec = batch.codec().ok_or_else(unknown)?;
    let bound = if codec == Codec::None { usize::MAX } else { DECOMPRESSED_SIZE_MAX_BYTES };
    decompress(codec, batch.payload(), bound)
}

/// The time from which a batch's tombstones, or its transaction marker, may be removed (KIP-534). It is
/// stored in the base timestamp field.
pub fn delete_horizon(batch: &BatchView<'_>) -> Option<i64> {
    (batch.attributes() & attributes::DELETE_HORIZON != 0).then(|| batch.base_timestamp())
}

/// Returns a batch with the records that `keeps` accepts. `plain` holds the batch's uncompressed records.
/// Returns `None` if no record is left, or if there are fewer records than the header declares.
///
/// A new delete `horizon` changes no record's timestamp. An existing one is dropped with the last tombstone,
/// so that the result [hides a deletion](hides_deletion) only if the batch did.
pub fn retain(
    batch: &[u8],
    plain: &[u8],
    horizon: Option<i64>,
    mut keeps: impl FnMut(&Record<'_>) -> bool,
) -> Option<Bytes> {
    let view = BatchView::new(batch)?;
    let (base, mut rest) = (view.base_timestamp(), plain);
    let shift = base.wrapping_sub(horizon.unwrap_or(base));
    let (mut kept, mut count, mut newest) = (Vec::with_capacity(plain.len()), 0, i64::MIN);
    let mut had_tombstone = false;
    let mut has_tombstone = false;
    for _ in 0..view.record_count() {
        let (record, taken) = Record::read(rest)?;
        had_tombstone |= is_tombstone(&record);
        if keeps(&record) {
            has_tombstone |= is_tombstone(&record);
            copy(&mut kept, &rest[..taken], shift)?;
            (count, newest) = (count + 1, newest.max(base.wrapping_add(record.timestamp_delta)));
        }
        rest = &rest[taken..];
    }
    if count == 0 {
        return None;
    }
    let is_stamped = view.attributes() & attributes::LOG_APPEND_TIME != 0;
    let packed = compress(view.codec()?, &kept);
    let was_marked = view.is_sparse() && !had_tombstone;
    let flags = match horizon {
        Some(_) => view.attributes() | attributes::DELETE_HORIZON,
        None if has_tombstone || was_marked => view.attributes(),
        None => view.attributes() & !attributes::DELETE_HORIZON,
    };
    Some(rebuild(
        batch,
        packed.as_deref().unwrap_or(&kept),
        Header {
            attributes: flags,
            base_timestamp: horizon.unwrap_or(base),
            max_timestamp: if is_stamped { view.max_timestamp() } else { newest },
            count,
        },
    ))
}

/// Returns a batch with this header, whose records are the `count` uncompressed ones in `plain`.
///
/// # Panics
/// `header` is too short.
pub fn with_plain_records<'a>(
    header: &[u8],
    plain: impl Iterator<Item = &'a [u8]> + Clone,
    count: i32,
) -> Bytes {
    let view = BatchView::new(header).expect("it is a header");
    let attributes = view.attributes() & !attributes::CODEC;
    let (base_timestamp, max_timestamp) = (view.base_timestamp(), view.max_timestamp());
    rebuild_from_parts(header, plain, Header { attributes, base_timestamp, max_timestamp, count })
}

fn is_tombstone(record: &Record<'_>) -> bool {
    record.key.is_some() && record.value.is_none()
}

/// Returns the batch without its records. The header remains, because it preserves the producer's id and last
/// sequence number.
///
/// # Panics
/// `batch` is shorter than a header.
pub fn emptied(batch: &[u8]) -> Bytes {
    let view = BatchView::new(batch).expect("it has a header");
    let attributes = view.attributes() & attributes::TRANSACTIONAL;
    let base_timestamp = if hides_deletion(&view) { HIDES_DELETION } else { HIDES_NOTHING };
    let max_timestamp = view.max_timestamp();
    rebuild(batch, &[], Header { attributes, base_timestamp, max_timestamp, count: 0 })
}

/// Marks a sparse batch as one that [hides a deletion](hides_deletion), because an expired tombstone was
/// removed from it.
///
/// # Panics
/// `batch` is shorter than a header.
pub fn mark_removed_tombstone(batch: &[u8]) -> Bytes {
    let view = BatchView::new(batch).expect("it has a header");
    let count = view.record_count();
    let (attributes, base_timestamp) = match count {
        0 => (view.attributes(), HIDES_DELETION),
        // The base timestamp is still the horizon that has passed.
        _ => (view.attributes() | attributes::DELETE_HORIZON, view.base_timestamp()),
    };
    let header = Header { attributes, base_timestamp, max_timestamp: view.max_timestamp(), count };
    rebuild(batch, &batch[HEADER_BYTES..], header)
}

/// The offset of a batch's first record, or the offset after the batch if it has none.
pub fn first_record_offset(batch: &BatchView<'_>) -> Offset {
    if batch.record_count() == 0 {
        return batch.last_offset() + 1;
    }
    let first_delta = || Some(Record::read(&plain(batch).ok()?)?.0.offset_delta);
    batch.base_offset() + if batch.is_sparse() { first_delta().unwrap_or(0) } else { 0 }
}

/// Returns a data batch without its records below `start`. Returns `None` if it has none there, or if they cannot be read.
pub fn trimmed(batch: &[u8], start: Offset) -> Option<Bytes> {
    let view = BatchView::new(batch).filter(|view| !view.is_control() && 0 < view.record_count())?;
    if view.last_offset() < start {
        return Some(emptied(batch));
    }
    if start <= view.base_offset() || start <= first_record_offset(&view) {
        return None;
    }
    let plain = plain(&view).ok()?;
    let mut dropped = 0;
    let rest = retain(batch, &plain, None, |record| {
        let is_kept = start <= view.base_offset() + record.offset_delta;
        dropped += i32::from(!is_kept);
        is_kept
    });
    rest.or_else(|| (dropped == view.record_count()).then(|| emptied(batch)))
}

/// The base timestamp of an empty batch that replaces neither a marker nor an expired tombstone. Release
/// 0.3.0 writes -1 into a filler, and leaves the delete horizon in any other batch from which it removes an
/// expired tombstone.
const HIDES_NOTHING: i64 = -2;
/// The base timestamp of an empty batch that may replace an expired tombstone.
const HIDES_DELETION: i64 = -1;

/// A range of offsets in one leader epoch whose records have been removed.
#[derive(Clone, Copy, Debug)]
pub struct Gap {
    /// The first offset.
    pub first: Offset,
    /// The last offset.
    pub last: Offset,
    /// The leader epoch of the offsets.
    pub epoch: LeaderEpoch,
    /// Whether one of the records may have been a transaction marker.
    pub hides_marker: bool,
    /// Whether one of the records may have been a marker, or a tombstone that no later record with its key
    /// had superseded.
    pub hides_deletion: bool,
    /// Whether the first batch had no timestamp. At the start of a segment, this determines how the segment's
    /// age is measured.
    pub begins_untimed: bool,
}

impl Gap {
    /// Returns the gap that removing `batch` leaves.
    pub fn of(batch: &BatchView<'_>) -> Gap {
        Gap {
            first: batch.base_offset(),
            last: batch.last_offset(),
            epoch: batch.leader_epoch(),
            hides_marker: batch.is_control() || hides_marker(batch),
            hides_deletion: batch.is_control() || hides_deletion(batch),
            begins_untimed: batch.max_timestamp() < 0,
        }
    }

    /// Returns a filler: an empty batch that covers the offsets, so that they are not mistaken for lost data.
    pub fn filler(self) -> Bytes {
        let Gap { first, last, epoch, hides_marker, hides_deletion, begins_untimed } = self;
        let mut header = [0; HEADER_BYTES];
        header[..8].copy_from_slice(&first.0.to_be_bytes());
        header[12..16].copy_from_slice(&epoch.0.to_be_bytes());
        header[16] = 2;
        header[23..27].copy_from_slice(&((last - first) as i32).to_be_bytes());
        // The producer id, producer epoch and sequence number are all -1. The maximum timestamp is 0 or -1,
        // so that any record is newer.
        header[43..57].fill(0xff);
        let base_timestamp = match (hides_marker, hides_deletion) {
            (true, _) => 0,
            (false, true) => HIDES_DELETION,
            (false, false) => HIDES_NOTHING,
        };
        let max_timestamp = if begins_untimed { -1 } else { 0 };
        rebuild(&header, &[], Header { attributes: 0, base_timestamp, max_timestamp, count: 0 })
    }
}

/// Whether a batch is a filler, which has no records and no producer, and only covers offsets.
pub fn is_filler(batch: &BatchView<'_>) -> bool {
    batch.record_count() == 0 && batch.producer_id().is_none() && !batch.is_control()
}

/// Whether a batch is a filler that may replace a marker. This is true of all fillers written by earlier
/// releases.
pub fn hides_marker(batch: &BatchView<'_>) -> bool {
    is_filler(batch) && batch.base_timestamp() == 0
}

/// Whether compaction may have removed a marker or an expired tombstone from the offsets of a batch.
///
/// A tombstone expires only in a batch with a delete horizon, and all of that batch's tombstones expire together. Every release
/// leaves the horizon in place then. So a batch with records hides one only if it has a horizon and no tombstone.
pub fn hides_deletion(batch: &BatchView<'_>) -> bool {
    if batch.record_count() == 0 {
        return batch.base_timestamp() != HIDES_NOTHING;
    }
    let has_tombstone =
        || plain(batch).is_ok_and(|plain| records(&plain).any(|record| is_tombstone(&record)));
    batch.is_sparse() && delete_horizon(batch).is_some() && !has_tombstone()
}

/// The fields of a header that change with its records.
struct Header {
    attributes: i16,
    base_timestamp: i64,
    max_timestamp: i64,
    count: i32,
}

fn rebuild(batch: &[u8], payload: &[u8], header: Header) -> Bytes {
    rebuild_from_parts(batch, std::iter::once(payload), header)
}

fn rebuild_from_parts<'a>(
    batch: &[u8],
    payload: impl Iterator<Item = &'a [u8]> + Clone,
    header: Header,
) -> Bytes {
    let mut out = Vec::with_capacity(HEADER_BYTES + payload.clone().map(<[u8]>::len).sum::<usize>());
    out.extend_from_slice(&batch[..HEADER_BYTES]);
    payload.for_each(|part| out.extend_from_slice(part));
    let length = (out.len() - LENGTH_OVERHEAD_BYTES) as i32;
    out[8..12].copy_from_slice(&length.to_be_bytes());
    out[21..23].copy_from_slice(&header.attributes.to_be_bytes());
    out[27..35].copy_from_slice(&header.base_timestamp.to_be_bytes());
    out[35..43].copy_from_slice(&header.max_timestamp.to_be_bytes());
    out[57..61].copy_from_slice(&header.count.to_be_bytes());
    seal(&mut out);
    out.into()
}

/// Appends a record to `out`, adding `shift` to its timestamp delta because the batch's base timestamp has
/// changed.
fn copy(out: &mut Vec<u8>, record: &[u8], shift: i64) -> Option<()> {
    if shift == 0 {
        out.extend_from_slice(record);
        return Some(());
    }
    let (length, prefix) = varint::read(record)?;
    // The attributes are one byte.
    let (delta, taken) = varint::read(&record[prefix + 1..])?;
    let moved = delta.wrapping_add(shift);
    varint::write(out, length + varint::len(moved) as i64 - taken as i64);
    out.push(record[prefix]);
    varint::write(out, moved);
    out.extend_from_slice(&record[prefix + 1 + taken..]);
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{record::BatchBuilder, types::ProducerId};

    #[test]
    fn retained_records_keep_offsets_timestamps_and_headers() {
        for codec in Codec::ALL {
            let mut builder = BatchBuilder::new(codec);
            (builder.producer, builder.base_sequence) = (Some((ProducerId(7), 3)), 40);
            for n in 0..50i64 {
                builder.push(1_000 - n, Some(&n.to_be_bytes()), Some(&[7; 100]), &[(b"h", None)]);
            }
            let batch = builder.build();
            let view = BatchView::new(&batch).unwrap();
            let all = plain(&view).unwrap();
            for horizon in [None, Some(1 << 40)] {
                let less = retain(&batch, &all, horizon, |record| record.offset_delta % 7 == 3).unwrap();
                let kept = BatchView::new(&less).unwrap();
                assert!(kept.is_intact() && kept.size() == Some(less.len()) && kept.codec() == Some(codec));
                assert_eq!((kept.last_offset(), kept.last_sequence()), (view.last_offset(), 89));
                assert_eq!((kept.record_count(), kept.max_timestamp()), (7, 997));
                assert_eq!(delete_horizon(&kept), horizon);
                let plain = plain(&kept).unwrap();
                for (record, n) in records(&plain).zip((3..50i64).step_by(7)) {
                    assert_eq!(record.offset_delta, n);
                    assert_eq!(kept.base_timestamp() + record.timestamp_delta, 1_000 - n);
                    assert_eq!(record.key, Some(&n.to_be_bytes()[..]));
                    assert_eq!(record.headers().collect::<Vec<_>>(), [(&b"h"[..], None)]);
                }
            }
            assert_eq!(retain(&batch, &all, None, |_| false), None);
            assert_eq!(retain(&batch, &all[..all.len() - 1], None, |_| true), None, "a record is missing");
            let empty = emptied(&batch);
            let empty = BatchView::new(&empty).unwrap();
            assert!(empty.is_intact() && empty.record_count() == 0 && empty.last_sequence() == 89);
        }
    }

    #[test]
    fn only_an_expired_tombstone_leaves_a_batch_that_hides_a_deletion() {
        let hides = |batch: &[u8]| hides_deletion(&BatchView::new(batch).unwrap());
        let keep_from = |batch: &[u8], first: i64, horizon: Option<i64>| {
            retain(batch, &batch[HEADER_BYTES..], horizon, |record| record.offset_delta >= first).unwrap()
        };
        let mut builder = BatchBuilder::new(Codec::None);
        (builder.producer, builder.base_sequence) = (Some((ProducerId(7), 3)), 40);
        for n in 0..4i64 {
            builder.push(n, Some(&n.to_be_bytes()), (n != 1).then_some(&b"value"[..]), &[]);
        }
        let whole = builder.build();
        let waiting = keep_from(&whole, 1, Some(99));
        let superseded = keep_from(&waiting, 2, None);
        let expired = mark_removed_tombstone(&superseded);
        assert!(!hides(&whole));
        // This is also what release 0.3.0 makes of the batch: it leaves the attributes and the horizon as they were.
        assert_eq!(expired[21..23], waiting[21..23]);
        assert_eq!(delete_horizon(&BatchView::new(&expired).unwrap()), Some(99));
        for (batch, expected) in [(waiting, false), (superseded, false), (expired, true)] {
            assert_eq!(hides(&batch), expected);
            assert_eq!(hides(&keep_from(&batch, 3, None)), expected);
            assert_eq!(hides(&trimmed(&batch, Offset(3)).unwrap()), expected);
            assert_eq!(hides(&emptied(&emptied(&batch))), expected);
            assert!(hides(&mark_removed_tombstone(&emptied(&batch))));
        }
    }

    #[test]
    fn a_filler_only_covers_offsets() {
        let bytes = Gap {
            first: Offset(5),
            last: Offset(90),
            epoch: LeaderEpoch(3),
            hides_marker: false,
            hides_deletion: false,
            begins_untimed: false,
        }
        .filler();
        let view = BatchView::new(&bytes).unwrap();
        assert!(view.is_intact() && is_filler(&view) && view.magic() == 2);
        assert_eq!((view.base_offset(), view.last_offset()), (Offset(5), Offset(90)));
        assert_eq!((view.leader_epoch(), view.base_sequence()), (LeaderEpoch(3), -1));
    }
}
