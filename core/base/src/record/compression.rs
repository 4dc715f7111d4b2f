//! The four codecs behind one pair of functions.

use std::{borrow::Cow, cell::Cell, io::Write};

use flate2::{Compress, Compression, FlushCompress, Status};

pub use super::decompression::DecompressError;
use super::{
    Codec,
    decompression::{Decompressor, XERIAL_MAGIC},
    zstandard,
};

const XERIAL_BLOCK_BYTES: usize = 32 * 1024;
/// The least room that is made for gzip's output.
const FIRST_BYTES: usize = 256;
const GZIP_WINDOW_BITS: u8 = 15;

/// Compresses records; `None` where the codec leaves them as they are.
pub fn compress(codec: Codec, plain: &[u8]) -> Option<Vec<u8>> {
    compress_at(codec, Levels::DEFAULT, plain)
}

/// How hard the codecs try that have levels (KIP-390).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Levels {
    /// `compression.gzip.level`; -1 is the library's default.
    pub gzip: i32,
    /// `compression.zstd.level`.
    pub zstd: i32,
}

impl Levels {
    /// Kafka's defaults.
    pub const DEFAULT: Levels = Levels { gzip: -1, zstd: 3 };
}

/// Compresses as [`compress`] does, at the codec's level.
pub fn compress_at(codec: Codec, levels: Levels, plain: &[u8]) -> Option<Vec<u8>> {
    let memory = "writing to memory does not fail";
    match codec {
        Codec::None => None,
        Codec::Gzip => Some(gzip(plain, levels.gzip.try_into().map(Compression::new).unwrap_or_default())),
        Codec::Snappy => {
            let mut out = XERIAL_MAGIC.to_vec();
            out.extend([0, 0, 0, 1, 0, 0, 0, 1]);
            let mut encoder = snap::raw::Encoder::new();
            for block in plain.chunks(XERIAL_BLOCK_BYTES) {
                let block = encoder.compress_vec(block).expect("a block is shorter than 4 GiB");
                out.extend((block.len() as i32).to_be_bytes());
                out.extend(block);
            }
            Some(out)
        }
        Codec::Lz4 => {
            let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
            encoder.write_all(plain).expect(memory);
            Some(encoder.finish().expect(memory))
        }
        Codec::Zstd => Some(zstandard::compress(plain, levels.zstd)),
    }
}

fn gzip(plain: &[u8], level: Compression) -> Vec<u8> {
    thread_local! {
        /// Making a compressor takes longer than compressing a small batch.
        static LAST: Cell<Option<(Compression, Compress)>> = const { Cell::new(None) };
    }
    let mut gzip = match LAST.take() {
        Some((last, gzip)) if last == level => gzip,
        _ => Compress::new_gzip(level, GZIP_WINDOW_BITS),
    };
    let (mut packed, mut status) = (Vec::new(), Status::Ok);
    while status != Status::StreamEnd {
        packed.reserve(FIRST_BYTES + plain.len() / 4);
        let rest = &plain[gzip.total_in() as usize..];
        status =
            gzip.compress_vec(rest, &mut packed, FlushCompress::Finish).expect("any bytes can be compressed");
    }
    gzip.reset();
    LAST.set(Some((level, gzip)));
    packed
}

/// Decompresses records of at most `bound` bytes.
///
/// # Errors
/// The records are larger, or not in the codec's format.
pub fn decompress(codec: Codec, payload: &[u8], bound: usize) -> Result<Cow<'_, [u8]>, DecompressError> {
    if codec == Codec::None {
        return Ok(Cow::Borrowed(payload));
    }
    let mut source = Decompressor::new(codec, payload, bound)?;
    while source.fill()? {}
    Ok(Cow::Owned(source.unread().to_vec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bomb_is_refused() {
        let zeros = vec![0; 1 << 20];
        for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
            let bomb = compress(codec, &zeros).unwrap();
            assert!(matches!(decompress(codec, &bomb, 1 << 19), Err(DecompressError::TooLarge)), "{codec:?}");
            assert_eq!(decompress(codec, &bomb, 1 << 20).unwrap(), zeros, "{codec:?}");
        }
    }

    #[test]
    fn gzip_packs_a_batch_alike_whatever_came_before() {
        let noise =
            (0..30_000u64).flat_map(|n| twox_hash::XxHash3_64::oneshot(&n.to_be_bytes()).to_be_bytes());
        let batches = [b"abc".repeat(100), noise.collect(), Vec::new(), b"abc".repeat(50_000)];
        for gzip in [-1, 1, 9] {
            let pack = |plain: &Vec<u8>| compress_at(Codec::Gzip, Levels { gzip, zstd: 0 }, plain).unwrap();
            for (plain, packed) in batches.iter().zip(batches.each_ref().map(pack)) {
                assert_eq!(decompress(Codec::Gzip, &packed, usize::MAX).unwrap(), &plain[..]);
                assert_eq!(pack(plain), packed);
            }
        }
    }

    #[test]
    fn snappy_is_read_in_both_forms() {
        let raw = snap::raw::Encoder::new().compress_vec(b"hello").unwrap();
        assert_eq!(decompress(Codec::Snappy, &raw, 100).unwrap(), &b"hello"[..]);
        let lies = [&XERIAL_MAGIC[..], &[0, 0, 0, 1, 0, 0, 0, 1, 0x7f, 0xff, 0xff, 0xff]].concat();
        assert!(matches!(decompress(Codec::Snappy, &lies, 100), Err(DecompressError::Corrupt(_))));
    }
}
