//! The beginning of a record, copied out of its batch so that a page of large records needs little memory.

use bytes::Bytes;

use super::reader::Found;

const HEADERS_MAX: usize = 200;

/// A key, a value, or a header's name or value.
#[derive(Clone)]
pub(crate) struct Clipped {
    pub(crate) head: Bytes,
    pub(crate) len: usize,
}

impl Clipped {
    fn new(bytes: &[u8], most: usize) -> Clipped {
        Clipped { head: Bytes::copy_from_slice(&bytes[..bytes.len().min(most)]), len: bytes.len() }
    }

    pub(super) fn is_whole(&self) -> bool {
        self.head.len() == self.len
    }
}

#[derive(Clone)]
pub(crate) struct Excerpt {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) timestamp: i64,
    pub(crate) key: Option<Clipped>,
    pub(crate) value: Option<Clipped>,
    /// The first headers.
    pub(crate) headers: Vec<(Clipped, Option<Clipped>)>,
    pub(crate) header_count: usize,
}

impl Excerpt {
    /// Takes up to `most` bytes each of the key, of the value, and of the headers together.
    pub(super) fn of(
        partition: i32,
        Found { offset, timestamp, record }: &Found<'_>,
        most: usize,
    ) -> Excerpt {
        let header_count = record.headers().count();
        let share = (most / (2 * header_count.clamp(1, HEADERS_MAX))).max(32);
        let header = |(name, value): (&[u8], Option<&[u8]>)| {
            (Clipped::new(name, share), value.map(|value| Clipped::new(value, share)))
        };
        let [key, value] = [record.key, record.value].map(|part| part.map(|bytes| Clipped::new(bytes, most)));
        let headers = record.headers().take(HEADERS_MAX.min(most / 64)).map(header).collect();
        Excerpt { partition, offset: *offset, timestamp: *timestamp, key, value, headers, header_count }
    }
}
