//! Visits the records of a batch while they are decompressed, so that only a part of them is in memory at a time.

use std::ops::ControlFlow;

use super::{
    Codec, Record,
    decompression::{DecompressError, Decompressor},
    varint,
};

/// The maximum size of the varint that encodes a record's length.
const VARINT_MAX_BYTES: usize = 10;

/// Why the records cannot be read.
#[derive(Debug)]
pub enum StreamError {
    /// A record is not well formed.
    Malformed,
    /// The records cannot be decompressed.
    Decompress(DecompressError),
}

impl From<DecompressError> for StreamError {
    fn from(why: DecompressError) -> StreamError {
        StreamError::Decompress(why)
    }
}

/// Calls `visit` for each record, until it returns `Break`. The number of decompressed bytes is subtracted
/// from `budget`.
///
/// # Errors
/// The records exceed the budget, or cannot be read.
#[inline]
pub fn walk(
    codec: Codec,
    payload: &[u8],
    budget: &mut usize,
    mut visit: impl FnMut(&Record<'_>) -> ControlFlow<()>,
) -> Result<(), StreamError> {
    let mut source =
        (codec != Codec::None).then(|| Decompressor::new(codec, payload, *budget)).transpose()?;
    let outcome = loop {
        let has_more = match source.as_mut().map_or(Ok(false), Decompressor::fill) {
            Ok(has_more) => has_more,
            Err(why) => break Err(why.into()),
        };
        let all = source.as_ref().map_or(payload, Decompressor::unread);
        let (mut rest, mut flow) = (all, ControlFlow::Continue(()));
        while flow.is_continue()
            && let Some((record, taken)) = Record::read(rest)
        {
            (rest, flow) = (&rest[taken..], visit(&record));
        }
        if flow.is_break() || !has_more && rest.is_empty() {
            break Ok(());
        } else if !has_more || !is_incomplete(rest) {
            break Err(StreamError::Malformed);
        }
        let consumed = all.len() - rest.len();
        source.iter_mut().for_each(|source| source.consume(consumed));
    };
    *budget = budget.saturating_sub(source.map_or(0, |source| source.total()));
    outcome
}

/// Whether `bytes` could be the beginning of a record whose rest has not been decompressed yet.
fn is_incomplete(bytes: &[u8]) -> bool {
    varint::read(bytes)
        .map_or(bytes.len() < VARINT_MAX_BYTES, |(length, prefix)| length > (bytes.len() - prefix) as i64)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::record::{BatchBuilder, BatchView, batch::records, compression::compress};

    fn summary(record: &Record<'_>) -> (i64, Option<usize>, Option<usize>) {
        (record.timestamp_delta, record.key.map(<[u8]>::len), record.value.map(<[u8]>::len))
    }

    type Field = Option<Vec<u8>>;
    /// A timestamp, a key, a value, headers.
    type Parts = (i64, Field, Field, Vec<(Vec<u8>, Field)>);

    fn plain(records: &[Parts]) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Codec::None);
        for (time, key, value, headers) in records {
            let headers: Vec<_> = headers.iter().map(|(k, v)| (&k[..], v.as_deref())).collect();
            builder.push(*time, key.as_deref(), value.as_deref(), &headers);
        }
        BatchView::new(&builder.build()).map(|view| view.payload().to_vec()).unwrap_or_default()
    }

    proptest! {
        #[test]
        fn a_stream_is_read_as_a_slice_is(
            parts in prop::collection::vec(any::<Parts>(), 1..6),
            changes in prop::collection::vec(any::<(prop::sample::Index, u8)>(), 0..3),
            codec in prop::sample::select(&Codec::ALL[..]),
            times in prop::sample::select(&[1, 1, 1, 700][..]),
        ) {
            let mut plain = plain(&parts).repeat(times);
            for (at, byte) in &changes {
                let at = at.index(plain.len());
                plain[at] = *byte;
            }
            let (packed, mut found) = (compress(codec, &plain).unwrap_or(plain.clone()), Vec::new());
            let outcome = walk(codec, &packed, &mut plain.len(), |record| {
                found.push(summary(record));
                ControlFlow::Continue(())
            });
            prop_assert_eq!(found, Vec::from_iter(records(&plain).map(|record| summary(&record))));
            let mut rest = &plain[..];
            while let Some((_, taken)) = Record::read(rest) {
                rest = &rest[taken..];
            }
            prop_assert_eq!(outcome.is_ok(), rest.is_empty());
        }
    }

    #[test]
    fn large_records_count_against_the_budget() {
        let big = Some(vec![7; 500_000]);
        let plain = plain(&[(5, None, big.clone(), Vec::new()), (6, big, None, Vec::new())]);
        for (codec, packed) in
            Codec::ALL.into_iter().filter_map(|codec| Some((codec, compress(codec, &plain)?)))
        {
            let mut budget = 2 * plain.len() - 1;
            let mut read = || walk(codec, &packed, &mut budget, |_| ControlFlow::Continue(()));
            assert!(read().is_ok(), "{codec:?}");
            assert!(matches!(read(), Err(StreamError::Decompress(DecompressError::TooLarge))), "{codec:?}");
        }
    }
}
