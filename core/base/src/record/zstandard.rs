//! Zstandard by one of two libraries. The feature `libzstd` chooses the reference library in C, which is faster and compresses
//! better. Without it, a program needs no C compiler.

#[cfg(feature = "libzstd")]
pub(super) use in_c::{Decoder, compress};
#[cfg(not(feature = "libzstd"))]
pub(super) use in_rust::{Decoder, compress};
// A feature cannot remove a dependency, and cargo warns of one that is unused.
#[cfg(feature = "libzstd")]
use ruzstd as _;

/// The largest window that zstd reads by default, and with it Kafka's clients.
const WINDOW_LOG_MAX: u32 = 27;

#[cfg(feature = "libzstd")]
mod in_c {
    use std::io;

    use zstd::zstd_safe::{DCtx, DParameter, InBuffer, OutBuffer, ResetDirective, get_error_name};

    /// Reads one frame at a time.
    #[derive(Default)]
    pub(in crate::record) struct Decoder(Option<DCtx<'static>>);

    pub(in crate::record) fn compress(plain: &[u8], level: i32) -> Vec<u8> {
        // With the size known, a high level takes no more memory than the batch needs.
        zstd::bulk::compress(plain, level).expect("writing to memory does not fail")
    }

    fn failed(code: usize) -> io::Error {
        io::Error::other(get_error_name(code))
    }

    impl Decoder {
        pub(in crate::record) fn begin(&mut self, _input: &mut &[u8]) -> io::Result<()> {
            let context = self.0.get_or_insert_with(DCtx::create);
            context.reset(ResetDirective::SessionOnly).map_err(failed)?;
            context.set_parameter(DParameter::WindowLogMax(super::WINDOW_LOG_MAX)).map(drop).map_err(failed)
        }

        /// Decompresses into `out`. Returns the number of bytes written, and whether the frame has ended.
        pub(in crate::record) fn read(
            &mut self,
            input: &mut &[u8],
            out: &mut [u8],
        ) -> io::Result<(usize, bool)> {
            let (mut from, mut to) = (InBuffer::around(input), OutBuffer::around(out));
            let context = self.0.as_mut().expect("a frame has begun");
            let left = context.decompress_stream(&mut to, &mut from).map_err(failed)?;
            if left > 0 && from.pos() + to.pos() == 0 {
                return Err(io::Error::other("they are truncated"));
            }
            *input = &input[from.pos()..];
            Ok((to.pos(), left == 0))
        }

        /// The decoder's memory use in bytes.
        pub(in crate::record) fn bytes(&self) -> usize {
            self.0.as_ref().map_or(0, DCtx::sizeof)
        }
    }
}

#[cfg(any(test, not(feature = "libzstd")))]
mod in_rust {
    use std::io::{self, Read};

    use ruzstd::{
        decoding::{BlockDecodingStrategy, FrameDecoder},
        encoding::{CompressionLevel, compress_to_vec},
    };

    #[derive(Default)]
    pub(in crate::record) struct Decoder(Option<FrameDecoder>);

    pub(in crate::record) fn compress(plain: &[u8], _level: i32) -> Vec<u8> {
        compress_to_vec(plain, CompressionLevel::Fastest)
    }

    impl Decoder {
        pub(in crate::record) fn begin(&mut self, input: &mut &[u8]) -> io::Result<()> {
            let frame = self.0.insert(FrameDecoder::new());
            frame.set_max_window_size(1 << super::WINDOW_LOG_MAX);
            frame.init(input).map_err(io::Error::other)
        }

        pub(in crate::record) fn read(
            &mut self,
            input: &mut &[u8],
            out: &mut [u8],
        ) -> io::Result<(usize, bool)> {
            let frame = self.0.as_mut().expect("a frame has begun");
            if frame.can_collect() == 0 && !frame.is_finished() {
                frame.decode_blocks(input, BlockDecodingStrategy::UptoBlocks(1)).map_err(io::Error::other)?;
            }
            let read = (frame.read(out)?, frame.is_finished() && frame.can_collect() == 0);
            // The library does not report its memory use, so the decoder is dropped after each frame.
            self.0.take_if(|_| read.1);
            Ok(read)
        }

        pub(in crate::record) fn bytes(&self) -> usize {
            if self.0.is_some() { usize::MAX } else { 0 }
        }
    }
}

#[cfg(all(test, feature = "libzstd"))]
mod tests {
    use std::io::Write;

    use proptest::prelude::*;

    use super::*;

    /// Decompresses with the C library and with the Rust library. `None` means that the library rejected the
    /// input.
    fn read_by_both(payload: &[u8]) -> [Option<Vec<u8>>; 2] {
        macro_rules! read_by {
            ($library:ident) => {
                (|| {
                    let (mut decoder, mut input, mut plain) =
                        ($library::Decoder::default(), payload, Vec::new());
                    let (mut out, mut has_ended) = ([0; 4096], true);
                    while !has_ended || !input.is_empty() {
                        if has_ended {
                            decoder.begin(&mut input).ok()?;
                        }
                        let count;
                        (count, has_ended) = decoder.read(&mut input, &mut out).ok()?;
                        plain.extend(&out[..count]);
                    }
                    (decoder.bytes() < usize::MAX).then_some(plain)
                })()
            };
        }
        [read_by!(in_c), read_by!(in_rust)]
    }

    proptest! {
        #[test]
        fn each_library_reads_the_frames_of_both(word in prop::collection::vec(0..8u8, 0..2_000), times in 1..80usize) {
            let plain = word.repeat(times);
            let frames = [in_c::compress(&plain, 3), in_rust::compress(&plain, 3)].concat();
            prop_assert_eq!(read_by_both(&frames), [(); 2].map(|()| Some(plain.repeat(2))));
            prop_assert_eq!(read_by_both(&frames[..frames.len() - 1]), [None, None]);
        }
    }

    /// Java's clients compress as a stream, which at level 22 declares the largest window.
    #[test]
    fn windows_are_read_up_to_the_limit_of_kafkas_clients() {
        for (window_log, is_read) in [(27, true), (28, false)] {
            let mut encoder = zstd::Encoder::new(Vec::new(), 1).unwrap();
            encoder.window_log(window_log).unwrap();
            encoder.write_all(b"hello").unwrap();
            encoder.flush().unwrap();
            let expected = is_read.then(|| b"hello".to_vec());
            assert_eq!(read_by_both(&encoder.finish().unwrap()), [expected.clone(), expected]);
        }
    }
}
