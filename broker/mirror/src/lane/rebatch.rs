//! Turns fetched batches into batches that a producer may send.
//!
//! Most are sent as they are, without being decompressed. One is rebuilt if compaction has left gaps in it, part of it was
//! copied before, the broker has set its timestamps, or it is too large for the target. Small ones are merged, because each
//! takes a request of its own.

use bytes::BytesMut;
use ottla_base::record::{
    BatchBuilder, BatchView, Codec,
    batch::{attributes, records},
    retain::plain,
};

const SMALL_BYTES: usize = 4 << 10;
const MERGED_MAX_BYTES: usize = 64 << 10;

/// A batch for the target.
pub(super) struct Prepared {
    pub(super) bytes: BytesMut,
    /// The offsets of its first and last record in the source.
    pub(super) first: i64,
    pub(super) last: i64,
    pub(super) count: i32,
    /// Some records in between, each with its offset in the source and its position in the batch.
    pub(super) marks: Vec<(i64, i64)>,
}

/// A record that cannot be copied.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// Its offset, and the size of a batch with it alone.
    TooLarge(i64, usize),
    /// The offset from which its batch was to be copied.
    Unreadable(i64),
}

struct Rebatcher {
    max_bytes: usize,
    mark_every: i64,
    marks: Vec<(i64, i64)>,
    prepared: Vec<Prepared>,
    builder: BatchBuilder,
    /// The source offsets of the builder's first and last record.
    offsets: (i64, i64),
}

/// Prepares the records from offset `from` on, up to the first that cannot be copied.
pub(super) fn rebatch(
    batches: &[(BatchView<'_>, &[u8])],
    from: i64,
    max_bytes: usize,
    mark_every: i64,
) -> (Vec<Prepared>, Option<Obstacle>) {
    let mut rebatcher = Rebatcher {
        max_bytes,
        mark_every,
        marks: Vec::new(),
        prepared: Vec::new(),
        builder: BatchBuilder::new(Codec::None),
        offsets: (0, 0),
    };
    let mut new = batches.iter().filter(|(batch, _)| from <= batch.last_offset().0);
    let added = new.try_for_each(|(batch, bytes)| rebatcher.add(batch, bytes, from, batches.len() == 1));
    let obstacle = rebatcher.flush().and(added).err();
    (rebatcher.prepared, obstacle)
}

impl Rebatcher {
    fn add(
        &mut self,
        batch: &BatchView<'_>,
        bytes: &[u8],
        from: i64,
        is_alone: bool,
    ) -> Result<(), Obstacle> {
        let (first, last, count) = (batch.base_offset().0, batch.last_offset().0, batch.record_count());
        let unreadable = || Obstacle::Unreadable(from.max(first));
        // The target gets a new checksum, which would hide any corruption.
        let codec = batch.codec().filter(|_| batch.is_intact()).ok_or_else(unreadable)?;
        let is_whole = from <= first && i64::from(count) == last - first + 1;
        let has_own_times =
            batch.attributes() & (attributes::LOG_APPEND_TIME | attributes::DELETE_HORIZON) == 0;
        if is_whole
            && has_own_times
            && bytes.len() <= self.max_bytes
            && (is_alone || SMALL_BYTES <= bytes.len())
        {
            self.flush()?;
            let marks = (self.mark_every..count.into())
                .step_by(self.mark_every as usize)
                .map(|index| (first + index, index))
                .collect();
            self.prepared.push(Prepared { bytes: bytes.into(), first, last, count, marks });
            return Ok(());
        }
        let payload = plain(batch)
            .ok()
            .filter(|payload| records(payload).count() == count as usize)
            .ok_or_else(unreadable)?;
        // Compression can make a batch a little larger.
        let (limit, mut headers) = (MERGED_MAX_BYTES.min(self.max_bytes / 10 * 8), Vec::new());
        for record in records(&payload).filter(|record| from <= first + record.offset_delta) {
            headers.clear();
            headers.extend(record.headers());
            if self.builder.codec != codec
                || limit < self.builder.size() + BatchBuilder::size_of(record.key, record.value, &headers)
            {
                self.flush()?;
                self.builder.codec = codec;
            }
            let timestamp = match batch.attributes() & attributes::LOG_APPEND_TIME {
                0 => batch.base_timestamp().wrapping_add(record.timestamp_delta),
                _ => batch.max_timestamp(),
            };
            let offset = first + record.offset_delta;
            self.offsets = (if self.builder.count() == 0 { offset } else { self.offsets.0 }, offset);
            let index = i64::from(self.builder.count());
            if index == (self.marks.len() as i64 + 1) * self.mark_every {
                self.marks.push((offset, index));
            }
            self.builder.push(timestamp, record.key, record.value, &headers);
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), Obstacle> {
        if self.builder.count() == 0 {
            return Ok(());
        }
        let empty = BatchBuilder::new(self.builder.codec);
        let (builder, (first, last)) = (std::mem::replace(&mut self.builder, empty), self.offsets);
        let bytes = builder.build();
        if self.max_bytes < bytes.len() {
            return Err(Obstacle::TooLarge(first, bytes.len()));
        }
        self.prepared.push(Prepared {
            bytes: bytes.into(),
            first,
            last,
            count: builder.count(),
            marks: std::mem::take(&mut self.marks),
        });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use ottla_base::{record::retain::retain, types::Offset};
    use proptest::prelude::*;

    use super::*;

    /// The timestamp of each record is its offset.
    fn batch(base: i64, codec: Codec, sizes: &[usize]) -> Bytes {
        let mut builder = BatchBuilder::new(codec);
        builder.base_offset = Offset(base);
        for (offset, size) in (base..).zip(sizes) {
            builder.push(
                offset,
                Some(&offset.to_be_bytes()),
                Some(&vec![offset as u8; *size]),
                &[(b"h", None)],
            );
        }
        builder.build()
    }

    fn contents(batch: &[u8]) -> Vec<(i64, Vec<u8>, usize)> {
        let view = BatchView::new(batch).unwrap();
        let fields = |record: ottla_base::record::Record<'_>| {
            (
                view.base_timestamp() + record.timestamp_delta,
                [record.key.unwrap(), record.value.unwrap()].concat(),
                record.headers().count(),
            )
        };
        records(&plain(&view).unwrap()).map(fields).collect()
    }

    fn run(batches: &[Bytes], from: i64, max_bytes: usize) -> (Vec<Prepared>, Option<Obstacle>) {
        rebatch(
            &batches.iter().map(|bytes| (BatchView::new(bytes).unwrap(), &bytes[..])).collect::<Vec<_>>(),
            from,
            max_bytes,
            2,
        )
    }

    proptest! {
        #[test]
        fn every_record_from_the_position_on_is_prepared_once(
            shapes in prop::collection::vec((prop::collection::vec(0..3_000usize, 1..6), 0..5usize, any::<bool>()), 1..8),
            from in 0..10i64,
            max_bytes in 4_000..20_000usize,
        ) {
            let (mut batches, mut base) = (Vec::new(), 0);
            for (sizes, codec, is_compacted) in &shapes {
                let whole = batch(base, Codec::ALL[*codec], sizes);
                let payload = plain(&BatchView::new(&whole).unwrap()).unwrap().into_owned();
                batches.push(if *is_compacted { retain(&whole, &payload, Some(99), |record| record.offset_delta != 1).unwrap() } else { whole });
                base += sizes.len() as i64;
            }
            let (prepared, obstacle) = run(&batches, from, max_bytes);
            prop_assert_eq!(obstacle, None);
            let expected: Vec<_> = batches.iter().flat_map(|batch| contents(batch)).filter(|record| from <= record.0).collect();
            prop_assert_eq!(prepared.iter().flat_map(|batch| contents(&batch.bytes)).collect::<Vec<_>>(), expected);
            for batch in prepared {
                let records = contents(&batch.bytes);
                prop_assert!(batch.bytes.len() <= max_bytes);
                let marked: Vec<_> = (0..).zip(&records).skip(2).step_by(2).map(|(index, record)| (record.0, index)).collect();
                prop_assert_eq!(&batch.marks, &marked);
                prop_assert_eq!((batch.first, batch.last), (records[0].0, records[records.len() - 1].0));
                prop_assert_eq!(BatchView::new(&batch.bytes).unwrap().last_offset_delta() + 1, batch.count);
            }
        }
    }

    #[test]
    fn a_large_batch_passes_unchanged_and_an_obstacle_keeps_what_is_before_it() {
        let batches = [batch(0, Codec::None, &[5_000]), batch(1, Codec::None, &[10, 9_000, 10])];
        let (prepared, obstacle) = run(&batches, 0, 8_000);
        assert_eq!((&prepared[0].bytes[..], prepared.len(), prepared[1].last), (&batches[0][..], 2, 1));
        assert!(matches!(obstacle, Some(Obstacle::TooLarge(2, 9_000..))));

        let mut corrupt = batches[1].to_vec();
        corrupt[100] ^= 1;
        assert_eq!(run(&[batches[0].clone(), corrupt.into()], 0, 1 << 20).1, Some(Obstacle::Unreadable(1)));
    }
}
