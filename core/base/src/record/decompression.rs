//! Decompresses records piece by piece into a buffer. Each thread keeps that buffer and the state of its decoders, so that a batch of
//! ordinary size needs no allocation.

use std::{cell::Cell, fmt, io, ops::Range};

use flate2::{Crc, Decompress, FlushDecompress, Status};
use twox_hash::XxHash32;

use super::{Codec, zstandard};

/// The minimum free buffer space that gzip and zstd are given to write into.
const STEP_BYTES: usize = 64 << 10;
/// A larger buffer is freed after its batch. An LZ4 block needs up to 4 MiB, and a part of a record can lie before it.
const REUSED_MAX_BYTES: usize = 8 << 20;

pub(super) const XERIAL_MAGIC: [u8; 8] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0];
const XERIAL_HEADER_BYTES: usize = 16;
const LZ4_MAGIC: [u8; 4] = 0x184D_2204u32.to_le_bytes();
/// The flags of an LZ4 frame.
const LZ4_INDEPENDENT: u8 = 1 << 5;
const LZ4_BLOCK_CHECKSUMS: u8 = 1 << 4;
const LZ4_CONTENT_SIZE: u8 = 1 << 3;
const LZ4_CONTENT_CHECKSUM: u8 = 1 << 2;
/// The bit in a block's length that marks the block as uncompressed.
const LZ4_STORED: u32 = 1 << 31;

/// Why compressed records cannot be read.
#[derive(Debug)]
pub enum DecompressError {
    /// The decompressed records exceed the size limit.
    TooLarge,
    /// The records are not in the codec's format.
    Corrupt(io::Error),
}

impl fmt::Display for DecompressError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DecompressError::TooLarge => write!(f, "the records are larger than the limit when decompressed"),
            DecompressError::Corrupt(e) => write!(f, "the records cannot be decompressed: {e}"),
        }
    }
}

impl std::error::Error for DecompressError {}

type Result<T> = std::result::Result<T, DecompressError>;

fn corrupt(why: impl fmt::Display) -> DecompressError {
    DecompressError::Corrupt(io::Error::other(why.to_string()))
}

fn require(holds: bool, why: &str) -> Result<()> {
    if holds { Ok(()) } else { Err(corrupt(why)) }
}

/// Whether the blocks of an LZ4 frame refer to earlier blocks. Java's clients cannot read such frames
/// ("Dependent block stream is unsupported"), although the format's own tools write them by default.
pub(super) fn has_linked_blocks(lz4: &[u8]) -> bool {
    lz4.starts_with(&LZ4_MAGIC) && lz4.get(LZ4_MAGIC.len()).is_some_and(|flags| flags & LZ4_INDEPENDENT == 0)
}

/// The buffer and decoders that a thread reuses between batches.
#[derive(Default)]
struct Reused {
    bytes: Vec<u8>,
    inflate: Option<Decompress>,
    zstd: zstandard::Decoder,
}

thread_local! {
    static REUSED: Cell<Option<Box<Reused>>> = const { Cell::new(None) };
}

/// The gzip member, or the LZ4 or zstd frame, that is being read. A batch may have several, except with LZ4.
enum Frame {
    Gzip(Crc),
    Lz4 { flags: u8, block_bytes: usize, size: u64, content: XxHash32 },
    Zstd,
}

/// The compressed bytes that are left.
struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8]> {
        self.0.split_off(..count).ok_or_else(|| corrupt("they are truncated"))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        Ok(self.take(N)?.try_into().expect("take returned N bytes"))
    }

    fn u32(&mut self) -> Result<u32> {
        self.array().map(u32::from_le_bytes)
    }

    /// Reads the header of RFC 1952.
    fn gzip_header(&mut self) -> Result<Frame> {
        let [0x1f, 0x8b, 8, flags @ ..32, ..] = self.array::<10>()? else {
            return Err(corrupt("invalid gzip header"));
        };
        if flags & 4 != 0 {
            let extra = u16::from_le_bytes(self.array()?);
            self.take(extra.into())?;
        }
        // The name and the comment.
        for _ in 0..(flags & 24).count_ones() {
            self.take(self.0.iter().take_while(|byte| **byte != 0).count() + 1)?;
        }
        self.take(usize::from(flags & 2))?;
        Ok(Frame::Gzip(Crc::new()))
    }

    /// Reads the header of an LZ4 frame. The library's frame reader is not used, because it would allocate
    /// and clear a block for each batch, and copy it twice.
    fn lz4_header(&mut self) -> Result<Frame> {
        require(self.array()? == LZ4_MAGIC, "not an LZ4 frame")?;
        let (header, [flags, sizes]) = (self.0, self.array()?);
        require(flags & 0xc3 == 0x40 && sizes & 0xcf == 0x40, "the LZ4 frame has unsupported flags")?;
        let size = if flags & LZ4_CONTENT_SIZE != 0 { u64::from_le_bytes(self.array()?) } else { 0 };
        let checksum = XxHash32::oneshot(0, &header[..header.len() - self.0.len()]).to_le_bytes()[1];
        require(self.array()? == [checksum], "the LZ4 header has a wrong checksum")?;
        Ok(Frame::Lz4 {
            flags,
            block_bytes: 256 << (2 * (sizes >> 4)),
            size,
            content: XxHash32::with_seed(0),
        })
    }
}

/// Reads the records of one batch.
pub(super) struct Decompressor<'a> {
    codec: Codec,
    input: Input<'a>,
    frame: Option<Frame>,
    /// Snappy data is either one raw block, or several length-prefixed blocks as Java's xerial library writes
    /// them.
    is_xerial: bool,
    reused: Option<Box<Reused>>,
    /// The part of the buffer that has not been consumed.
    unread: Range<usize>,
    total: usize,
    bound: usize,
}

impl<'a> Decompressor<'a> {
    /// Starts to read the compressed `payload`, which may expand to at most `bound` bytes.
    pub(super) fn new(codec: Codec, payload: &'a [u8], bound: usize) -> Result<Decompressor<'a>> {
        let (mut input, is_xerial) =
            (Input(payload), codec == Codec::Snappy && payload.starts_with(&XERIAL_MAGIC));
        require(!payload.is_empty(), "they are empty")?;
        input.take(if is_xerial { XERIAL_HEADER_BYTES } else { 0 })?;
        let reused = Some(REUSED.take().unwrap_or_default());
        Ok(Decompressor { codec, input, frame: None, is_xerial, reused, unread: 0..0, total: 0, bound })
    }

    /// The bytes that have been decompressed, and not consumed.
    pub(super) fn unread(&self) -> &[u8] {
        self.reused.as_ref().map_or(&[], |reused| &reused.bytes[self.unread.clone()])
    }

    pub(super) fn consume(&mut self, count: usize) {
        self.unread.start += count;
    }

    /// The number of bytes that have been decompressed.
    pub(super) fn total(&self) -> usize {
        self.total
    }

    /// Adds to the unread bytes. Returns `false` at the end.
    pub(super) fn fill(&mut self) -> Result<bool> {
        let mut reused = self.reused.take().expect("the buffers are present until the drop");
        if self.unread.start > 0 {
            reused.bytes.copy_within(self.unread.clone(), 0);
            self.unread = 0..self.unread.len();
        }
        let (before, mut outcome) = (self.total, Ok(()));
        while outcome.is_ok() && self.total == before && (self.frame.is_some() || !self.input.0.is_empty()) {
            outcome = self.step(&mut reused);
        }
        self.reused = Some(reused);
        outcome.map(|()| self.total > before)
    }

    fn add(&mut self, count: usize) -> Result<()> {
        (self.unread.end, self.total) = (self.unread.end + count, self.total + count);
        if self.total > self.bound { Err(DecompressError::TooLarge) } else { Ok(()) }
    }

    /// Reads a header, or decompresses a piece.
    fn step(&mut self, Reused { bytes, inflate, zstd }: &mut Reused) -> Result<()> {
        let end = self.unread.end;
        match (self.frame.take(), self.codec) {
            (None, Codec::Gzip) => {
                inflate.get_or_insert_with(|| Decompress::new(false)).reset(false);
                self.frame = Some(self.input.gzip_header()?);
            }
            (None, Codec::Lz4) => self.frame = Some(self.input.lz4_header()?),
            (None, Codec::Zstd) => {
                zstd.begin(&mut self.input.0).map_err(DecompressError::Corrupt)?;
                self.frame = Some(Frame::Zstd);
            }
            (None, _) => self.snappy_block(bytes)?,
            (Some(Frame::Gzip(crc)), _) => {
                self.inflate(
                    inflate.as_mut().expect("reading the header created the inflater"),
                    crc,
                    free_space(bytes, end, STEP_BYTES),
                )?;
            }
            (Some(Frame::Zstd), _) => {
                let read = zstd.read(&mut self.input.0, free_space(bytes, end, STEP_BYTES));
                let (count, has_ended) = read.map_err(DecompressError::Corrupt)?;
                self.frame = (!has_ended).then_some(Frame::Zstd);
                self.add(count)?;
            }
            (Some(Frame::Lz4 { flags, block_bytes, size, mut content }), _) => {
                let start = self.total;
                while let Some(block) = self.lz4_block(bytes, flags, block_bytes, self.total - start)? {
                    if flags & LZ4_CONTENT_CHECKSUM != 0 {
                        std::hash::Hasher::write(&mut content, &bytes[block.clone()]);
                    }
                    // Linked blocks need the earlier ones in the buffer, so their frame is read at once.
                    if flags & LZ4_INDEPENDENT != 0 {
                        let size = size.wrapping_sub(block.len() as u64);
                        self.frame = Some(Frame::Lz4 { flags, block_bytes, size, content });
                        return Ok(());
                    }
                }
                let has_size = flags & LZ4_CONTENT_SIZE == 0 || size == (self.total - start) as u64;
                let is_intact = flags & LZ4_CONTENT_CHECKSUM == 0 || self.input.u32()? == content.finish_32();
                require(has_size && is_intact, "the LZ4 frame has a wrong size or checksum")?;
                require(
                    self.input.0.is_empty(),
                    "Java's consumers would not read what follows the LZ4 frame",
                )?;
            }
        }
        Ok(())
    }

    fn inflate(&mut self, inflate: &mut Decompress, mut crc: Crc, out: &mut [u8]) -> Result<()> {
        let (read, written) = (inflate.total_in(), inflate.total_out());
        let status = inflate.decompress(self.input.0, out, FlushDecompress::None).map_err(corrupt)?;
        let (read, written) =
            ((inflate.total_in() - read) as usize, (inflate.total_out() - written) as usize);
        self.input.take(read)?;
        crc.update(&out[..written]);
        self.add(written)?;
        if status == Status::StreamEnd {
            let trailer = (self.input.u32()?, self.input.u32()?);
            return require(trailer == (crc.sum(), crc.amount()), "the gzip stream has a wrong checksum");
        }
        self.frame = Some(Frame::Gzip(crc));
        require(read + written > 0, "they are truncated")
    }

    fn snappy_block(&mut self, bytes: &mut Vec<u8>) -> Result<()> {
        let length =
            if self.is_xerial { self.input.u32()?.swap_bytes() as usize } else { self.input.0.len() };
        let (block, end) = (self.input.take(length)?, self.unread.end);
        let length = snap::raw::decompress_len(block).map_err(corrupt)?;
        if length > self.bound - self.total {
            return Err(DecompressError::TooLarge);
        }
        // Snappy expands three bytes to at most 64, so a larger declared length is invalid.
        require(length / 22 <= block.len(), "a block declares a wrong length")?;
        let written =
            snap::raw::Decoder::new().decompress(block, free_space(bytes, end, length)).map_err(corrupt)?;
        self.add(written)
    }

    /// Decompresses the next block and returns its range in the buffer, or `None` at the end of the frame.
    /// The block may refer to the last `earlier` bytes.
    fn lz4_block(
        &mut self,
        bytes: &mut Vec<u8>,
        flags: u8,
        max: usize,
        earlier: usize,
    ) -> Result<Option<Range<usize>>> {
        let (head @ 1.., end) = (self.input.u32()?, self.unread.end) else { return Ok(None) };
        let block = self.input.take((head & !LZ4_STORED) as usize)?;
        require(block.len() <= max, "an LZ4 block is too long")?;
        let is_intact = flags & LZ4_BLOCK_CHECKSUMS == 0 || self.input.u32()? == XxHash32::oneshot(0, block);
        require(is_intact, "an LZ4 block has a wrong checksum")?;
        // A byte adds at most 255 to the length of a match.
        let max = max.min(255 * block.len());
        free_space(bytes, end, max);
        let (before, out) = bytes[..end + max].split_at_mut(end);
        let written = match (head & LZ4_STORED, earlier) {
            (0, 0) => lz4_flex::block::decompress_into(block, out).map_err(corrupt)?,
            (0, _) => lz4_flex::block::decompress_into_with_dict(block, out, &before[end - earlier..])
                .map_err(corrupt)?,
            _ => {
                out[..block.len()].copy_from_slice(block);
                block.len()
            }
        };
        self.add(written).map(|()| Some(end..end + written))
    }
}

/// Returns at least `count` bytes of free space after `end`, growing the buffer if necessary. The slice is
/// not much longer, so that the written bytes stay in the CPU cache.
fn free_space(bytes: &mut Vec<u8>, end: usize, count: usize) -> &mut [u8] {
    let until = end + count.max(2 * STEP_BYTES);
    if bytes.len() < until {
        bytes.resize(until, 0);
    }
    &mut bytes[end..until]
}

impl Drop for Decompressor<'_> {
    fn drop(&mut self) {
        let is_small = |reused: &Reused| {
            reused.bytes.capacity() <= REUSED_MAX_BYTES && reused.zstd.bytes() <= 2 * REUSED_MAX_BYTES
        };
        REUSED.set(self.reused.take().filter(|reused| is_small(reused)));
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};

    use lz4_flex::frame::{BlockMode, BlockSize, FrameDecoder, FrameEncoder, FrameInfo};
    use proptest::prelude::*;

    use crate::record::{Codec, compression::decompress};

    fn read_all(mut decoder: impl Read) -> Option<Vec<u8>> {
        let mut plain = Vec::new();
        decoder.read_to_end(&mut plain).ok().map(|_| plain)
    }

    proptest! {
           #[test]
           fn frames_are_read_as_their_libraries_read_them(
               word in prop::collection::vec(any::<u8>(), 1..3_000),
               times in 1..60usize,
               options in any::<[bool; 5]>(),
               change in any::<(prop::sample::Index, u8)>(),
           ) {
               let plain = word.repeat(times);
               let info = FrameInfo::new()
                   .block_size(if options[0] { BlockSize::Max64KB } else { BlockSize::Max4MB })
                   .block_mode(if options[1] { BlockMode::Linked } else { BlockMode::Independent })
                   .block_checksums(options[2])
                   .content_checksum(options[3])
                   .content_size(options[4].then_some(plain.len() as u64));
               let mut lz4 = FrameEncoder::with_frame_info(info, Vec::new());
               lz4.write_all(&plain).unwrap();
               let mut gzip = flate2::GzBuilder::new();
               gzip = if options[0] { gzip.filename("name") } else { gzip };
               gzip = if options[1] { gzip.comment("comment") } else { gzip };
               gzip = if options[2] { gzip.extra([1, 0, 2]) } else { gzip };
               let mut gzip = gzip.write(Vec::new(), flate2::Compression::fast());
               gzip.write_all(&plain).unwrap();
               for (codec, mut frame) in [(Codec::Lz4, lz4.finish().unwrap()), (Codec::Gzip, gzip.finish().unwrap())] {
                   let ours = |payload: &[u8]| decompress(codec, payload, 1 << 24).ok().map(Vec::from);
                   prop_assert_eq!(ours(&frame), Some(plain.clone()));
    prop_assert_eq!(ours(&frame.repeat(2)), (codec == Codec::Gzip).then(|| plain.repeat(2)));
                   prop_assert_eq!(ours(&frame[..change.0.index(frame.len())]), None);
                   let at = change.0.index(frame.len());
                   frame[at] ^= change.1;
                   let theirs = match codec {
                       Codec::Lz4 => read_all(FrameDecoder::new(&frame[..])),
                       _ => read_all(flate2::bufread::MultiGzDecoder::new(&frame[..])),
                   };
                   prop_assert!(ours(&frame).is_none_or(|ours| Some(ours) == theirs));
               }
           }
       }
}
