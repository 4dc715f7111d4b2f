//! Recompression for `compression.type`, which gives every batch of a topic the same codec, whatever its
//! producers use.

use bytes::BytesMut;

use super::{
    BatchError, BatchView, Codec, HEADER_BYTES, LENGTH_OVERHEAD_BYTES,
    builder::seal,
    compression::{Levels, compress_at, decompress},
};
use crate::limits::DECOMPRESSED_SIZE_MAX_BYTES;

/// The bits of a batch's attributes that name its codec.
const CODEC_BITS: i16 = 7;

/// Recompresses a validated batch with `codec`. Returns `None` if the batch already has that codec.
///
/// # Errors
/// The records cannot be decompressed, or the batch becomes larger than `size_max_bytes`.
pub fn recompress(
    batch: &[u8],
    codec: Codec,
    levels: Levels,
    size_max_bytes: usize,
) -> Result<Option<BytesMut>, BatchError> {
    let view = BatchView::new(batch).ok_or(BatchError::Corrupt)?;
    let before = view.codec().ok_or(BatchError::Corrupt)?;
    if before == codec {
        return Ok(None);
    }
    let plain = decompress(before, view.payload(), DECOMPRESSED_SIZE_MAX_BYTES)?;
    let compressed = compress_at(codec, levels, &plain);
    let payload = compressed.as_deref().unwrap_or(&plain);
    let size = HEADER_BYTES + payload.len();
    if size_max_bytes < size {
        return Err(BatchError::TooLarge);
    }
    let mut out = BytesMut::with_capacity(size);
    out.extend_from_slice(&batch[..HEADER_BYTES]);
    out.extend_from_slice(payload);
    let attributes = view.attributes() & !CODEC_BITS | codec as i16;
    out[8..12].copy_from_slice(&((size - LENGTH_OVERHEAD_BYTES) as i32).to_be_bytes());
    out[21..23].copy_from_slice(&attributes.to_be_bytes());
    seal(&mut out);
    Ok(Some(out))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        record::{BatchBuilder, batch::records},
        types::ProducerId,
    };

    #[test]
    fn records_stay_the_same_in_every_other_codec() {
        for (from, to) in Codec::ALL.into_iter().flat_map(|from| Codec::ALL.map(|to| (from, to))) {
            let mut builder = BatchBuilder::new(from);
            builder.producer = Some((ProducerId(7), 3));
            for n in 0..50i64 {
                builder.push(1_000 + n, Some(&n.to_be_bytes()), Some(&[7; 100]), &[(b"h", None)]);
            }
            let batch = builder.build();
            let recompressed =
                recompress(&batch, to, Levels::DEFAULT, usize::MAX).expect("the batch is whole");
            assert_eq!(recompressed.is_none(), from == to);
            let Some(recompressed) = recompressed else { continue };
            let (old, new) = (BatchView::new(&batch).unwrap(), BatchView::new(&recompressed).unwrap());
            assert!(new.is_intact() && new.size() == Some(recompressed.len()) && new.codec() == Some(to));
            assert_eq!(new.producer_id(), old.producer_id());
            let plain = |view: &BatchView<'_>| {
                let codec = view.codec().expect("it has one");
                decompress(codec, view.payload(), usize::MAX).expect("it was compressed so").into_owned()
            };
            assert_eq!(plain(&new), plain(&old));
            assert_eq!(records(&plain(&new)).count(), 50);
            assert_eq!(
                recompress(&batch, to, Levels::DEFAULT, recompressed.len() - 1),
                Err(BatchError::TooLarge)
            );
        }
    }

    #[test]
    fn a_higher_level_gives_a_smaller_batch() {
        let mut builder = crate::record::BatchBuilder::new(Codec::None);
        (0..999).for_each(|n| builder.push(n, None, Some(format!("flight {}", n * n % 97).as_bytes()), &[]));
        let size = |codec, gzip, zstd| {
            recompress(&builder.build(), codec, Levels { gzip, zstd }, usize::MAX).unwrap().unwrap().len()
        };
        assert!(size(Codec::Gzip, 9, 3) < size(Codec::Gzip, 1, 3));
        #[cfg(feature = "libzstd")]
        assert!(size(Codec::Zstd, -1, 19) < size(Codec::Zstd, -1, -5));
    }
}
