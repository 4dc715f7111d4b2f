//! How a record names its schema: by a prefix of the key or value, or by the same bytes in a header.

use prost::encoding::{decode_varint, encode_varint};
use prost_reflect::{FileDescriptor, MessageDescriptor};
use uuid::Uuid;

use crate::{Error, Result};

/// The name of a schema in a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum SchemaId {
    /// The byte 0 and four bytes. It is unique within a context.
    Id(i32),
    /// The byte 1 and sixteen bytes.
    Guid(Uuid),
}

impl SchemaId {
    /// Returns the name at the start of `bytes`, and the rest.
    ///
    /// # Errors
    /// The bytes do not begin with one.
    pub fn split(bytes: &[u8]) -> Result<(SchemaId, &[u8])> {
        let found = match bytes {
            [0, rest @ ..] => {
                rest.split_first_chunk().map(|(id, rest)| (SchemaId::Id(i32::from_be_bytes(*id)), rest))
            }
            [1, rest @ ..] => {
                rest.split_first_chunk().map(|(guid, rest)| (SchemaId::Guid(Uuid::from_bytes(*guid)), rest))
            }
            _ => None,
        };
        found.ok_or_else(|| {
            Error::data(
                "it does not begin with a schema id, so it was not written by a registry's serializer",
            )
        })
    }
}

/// The message of a Protobuf file that the indexes in a record name.
pub fn message_at(file: &FileDescriptor, indexes: &[usize]) -> Option<MessageDescriptor> {
    file.messages().nth(*indexes.first()?).and_then(|outermost| {
        indexes[1..].iter().try_fold(outermost, |outer, at| {
            // Some clients count the entries of maps and others do not. No record is such an entry.
            outer
                .child_messages()
                .nth(*at)
                .filter(|inner| !inner.is_map_entry())
                .or_else(|| outer.child_messages().filter(|inner| !inner.is_map_entry()).nth(*at))
        })
    })
}

/// Which message of a Protobuf file follows: a count and the indexes, as zigzag varints. A count of 0 stands for `[0]`.
pub(crate) fn write_indexes(path: &[usize], out: &mut Vec<u8>) {
    let path = if path == [0] { &[] } else { path };
    [path.len()].iter().chain(path).for_each(|number| encode_varint(2 * *number as u64, out));
}

pub(crate) fn read_indexes(bytes: &mut &[u8]) -> Option<Vec<usize>> {
    let mut next =
        || decode_varint(bytes).ok().filter(|number| number % 2 == 0).map(|number| (number / 2) as usize);
    match next()? {
        0 => Some(vec![0]),
        count @ ..=ottla_schema::limits::MESSAGE_DEPTH_MAX => (0..count).map(|_| next()).collect(),
        _ => None,
    }
}
