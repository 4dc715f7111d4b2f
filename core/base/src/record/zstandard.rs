//! Zstandard by one of two libraries. The feature `libzstd` chooses the reference library in C, which is faster and compresses
//! better. Without it, a program needs no C compiler.

#[cfg(feature = "libzstd")]
pub(super) use in_c::{Decoder, compress, decoder};
#[cfg(not(feature = "libzstd"))]
pub(super) use in_rust::{Decoder, compress, decoder};

/// The largest window that zstd reads by default, and with it Kafka's clients.
const WINDOW_LOG_MAX: u32 = 27;

#[cfg(feature = "libzstd")]
mod in_c {
    use std::io;

    pub(in crate::record) type Decoder<'a> = zstd::Decoder<'a, &'a [u8]>;

    pub(in crate::record) fn compress(plain: &[u8], level: i32) -> Vec<u8> {
        // With the size known, a high level takes no more memory than the batch needs.
        zstd::bulk::compress(plain, level).expect("writing to memory does not fail")
    }

    pub(in crate::record) fn decoder(payload: &[u8]) -> io::Result<Decoder<'_>> {
        let mut decoder = zstd::Decoder::with_buffer(payload)?;
        decoder.window_log_max(super::WINDOW_LOG_MAX)?;
        Ok(decoder)
    }
}

#[cfg(any(test, not(feature = "libzstd")))]
mod in_rust {
    use std::io::{self, Read};

    use ruzstd::{
        decoding::{FrameDecoder, StreamingDecoder},
        encoding::{CompressionLevel, compress_to_vec},
    };

    /// Reads one frame after the other: the library ends with the first.
    pub(in crate::record) struct Decoder<'a>(Box<StreamingDecoder<&'a [u8], FrameDecoder>>);

    pub(in crate::record) fn compress(plain: &[u8], _level: i32) -> Vec<u8> {
        compress_to_vec(plain, CompressionLevel::Fastest)
    }

    pub(in crate::record) fn decoder(payload: &[u8]) -> io::Result<Decoder<'_>> {
        let frame = StreamingDecoder::new_with_max_window_size(payload, 1 << super::WINDOW_LOG_MAX);
        Ok(Decoder(Box::new(frame.map_err(io::Error::other)?)))
    }

    impl Read for Decoder<'_> {
        fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
            loop {
                let (read, rest) = (self.0.read(out)?, *self.0.get_ref());
                if 0 < read || out.is_empty() || rest.is_empty() {
                    return Ok(read);
                }
                *self = decoder(rest)?;
            }
        }
    }
}

#[cfg(all(test, feature = "libzstd"))]
mod tests {
    use std::io::{self, Read, Write};

    use proptest::prelude::*;

    use super::*;

    /// The results of the library in C and of the one in Rust; `None` is a refusal.
    fn read_by_both(payload: &[u8]) -> [Option<Vec<u8>>; 2] {
        fn all(decoder: io::Result<impl Read>) -> Option<Vec<u8>> {
            let mut plain = Vec::new();
            decoder.ok()?.read_to_end(&mut plain).ok().map(|_| plain)
        }
        [all(in_c::decoder(payload)), all(in_rust::decoder(payload))]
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
