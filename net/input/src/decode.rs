//! Recognises compression and text encodings by the first bytes, and removes them.

use std::io::{self, Cursor, Read};

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE};
use encoding_rs_io::DecodeReaderBytesBuilder;

use crate::{Error, Options};

pub(crate) type Source<'a> = Box<dyn Read + 'a>;

/// The memory that an xz file may ask for. `xz -9` needs 65 MiB.
const XZ_MEMORY_MAX_BYTES: u64 = 256 * 1024 * 1024;

/// Returns the input decompressed, and converted to UTF-8 if it has another known encoding.
pub(crate) fn text<'a>(source: Source<'a>, options: &Options) -> Result<Source<'a>, Error> {
    let splits_at_zero = options.delimiter.as_ref().is_some_and(|delimiter| delimiter.contains(&0));
    let (head, source) = peek(decompressed(source)?)?;
    let refuse = |what: &str| {
        Err(Error(format!("the input is {what}. To store its bytes, use --format raw or whole")))
    };
    let encoding = match (&head[..], options.encoding.as_deref()) {
        ([b'P', b'K', 3, 4, ..], _) => {
            return refuse("a ZIP archive or a spreadsheet: unpack it, or save it as CSV");
        }
        ([0xd0, 0xcf, 0x11, 0xe0, ..], _) => return refuse("an Excel workbook: save it as CSV"),
        ([b'P', b'A', b'R', b'1', 0x15, ..] | [b'O', b'b', b'j', 1, ..], _) => {
            return refuse("a Parquet or Avro file: convert it to CSV or JSON Lines");
        }
        ([0x1f, 0x8b, 8, ..] | [b'7', b'z', 0xbc, 0xaf, ..], _) => {
            return refuse("compressed twice, or with 7-Zip: unpack it");
        }
        _ if head.get(256..262) == Some(b"\0ustar") => return refuse("a tar archive: unpack it"),
        ([0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..], _) => {
            return refuse("UTF-32: convert it with `iconv -f UTF-32 -t UTF-8`");
        }
        (_, Some(label)) => Encoding::for_label_no_replacement(label.as_bytes()).ok_or_else(|| {
            Error(format!("--encoding {label} is unknown: use a name such as windows-1252 or utf-16le"))
        })?,
        ([0xff, 0xfe] | [0xff, 0xfe, _, _, ..], None) => UTF_16LE,
        ([0xfe, 0xff] | [0xfe, 0xff, _, _, ..], None) => UTF_16BE,
        ([1..=0xff, 0, 1..=0xff, 0, ..] | [0, 1..=0xff, 0, 1..=0xff, ..], None) if !splits_at_zero => {
            return refuse(
                "binary, or UTF-16 without a byte-order mark: save it as UTF-8, or use --encoding utf-16le or utf-16be",
            );
        }
        _ => return Ok(source),
    };
    if encoding == encoding_rs::UTF_8 {
        return Ok(source);
    }
    let decoder = DecodeReaderBytesBuilder::new().encoding(Some(encoding)).bom_override(true).build(source);
    Ok(Box::new(Strict(decoder, encoding)))
}

/// Fails where the decoder has replaced bytes that are not valid in the encoding.
struct Strict<R>(R, &'static Encoding);

impl<R: Read> Read for Strict<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        if memchr::memmem::find(&buffer[..count], "\u{fffd}".as_bytes()).is_none() {
            return Ok(count);
        }
        Err(io::Error::other(format!(
            "it is not valid {}: use --encoding, or --format raw for bytes",
            self.1.name()
        )))
    }
}

fn decompressed(source: Source<'_>) -> io::Result<Source<'_>> {
    let (head, source) = peek(source)?;
    Ok(match head[..] {
        [0x1f, 0x8b, 8, ..] => Box::new(flate2::read::MultiGzDecoder::new(source)),
        [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50, 0x2a, 0x4d, 0x18, ..] => Box::new(zstd::Decoder::new(source)?),
        [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => {
            let stream = liblzma::stream::Stream::new_stream_decoder(
                XZ_MEMORY_MAX_BYTES,
                liblzma::stream::CONCATENATED,
            )?;
            Box::new(liblzma::read::XzDecoder::new_stream(source, stream))
        }
        [b'B', b'Z', b'h', b'1'..=b'9', b'1', b'A', b'Y', ..] => {
            Box::new(bzip2::read::MultiBzDecoder::new(source))
        }
        [0x04, 0x22, 0x4d, 0x18, ..] => {
            Box::new(Lz4(lz4_flex::frame::FrameDecoder::new(io::BufReader::new(source))))
        }
        _ => source,
    })
}

/// Reads all frames of an LZ4 file. The decoder reports an end after each.
struct Lz4<'a>(lz4_flex::frame::FrameDecoder<io::BufReader<Source<'a>>>);

impl Read for Lz4<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.0.read(buffer)?;
            if 0 < count || buffer.is_empty() || io::BufRead::fill_buf(self.0.get_mut())?.is_empty() {
                return Ok(count);
            }
        }
    }
}

/// Returns the first bytes, and the whole input. It never waits for a second line, which somebody may have yet to type.
fn peek(mut source: Source<'_>) -> io::Result<(Vec<u8>, Source<'_>)> {
    let (mut head, mut buffer) = (Vec::new(), [0; 512]);
    while head.len() < 8 && !head.contains(&b'\n') {
        match source.read(&mut buffer)? {
            0 => return Ok((head.clone(), Box::new(Cursor::new(head)))),
            count => head.extend_from_slice(&buffer[..count]),
        }
    }
    Ok((head.clone(), Box::new(Cursor::new(head).chain(source))))
}
