//! The frame of every object in a bucket other than a segment's batches.
//!
//! ```text
//! offset  size  field
//!      0     4  "OTLA"
//!      4     4  CRC-32C of all that follows
//!      8     1  kind
//!      9     1  version of the body's format
//!     10     …  body, a protobuf message
//! ```

use std::fmt;

use bytes::Bytes;

use crate::record::crc32c;

const MAGIC: [u8; 4] = *b"OTLA";
const VERSION: u8 = 1;
const SUMMED_FROM: usize = 8;

/// What an envelope holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The cluster that may write to the prefix.
    Owner = 1,
    /// A partition's manifest.
    Manifest = 2,
    /// Old entries of a manifest.
    Page = 3,
    /// A segment's index.
    Index = 4,
    /// A restore point.
    RestorePoint = 5,
    /// The metadata and schemas of restore points.
    Catalog = 6,
}

/// Why an object cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Damage {
    /// The bytes do not match their checksum.
    Checksum,
    /// The object is not the one that belongs under its key.
    Misplaced,
    /// The checksum holds, but the content breaks the format's rules.
    Malformed,
    /// A later release wrote the object, in this version of the format.
    Newer(u8),
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Damage::Checksum => f.write_str("its checksum does not match"),
            Damage::Misplaced => f.write_str("it holds the content of another object"),
            Damage::Malformed => f.write_str("its content is malformed"),
            Damage::Newer(version) => {
                write!(f, "it has format version {version}, and this release reads up to {VERSION}")
            }
        }
    }
}

/// Encodes a message as an object.
pub fn seal(kind: Kind, body: &impl prost::Message) -> Bytes {
    frame(kind, &body.encode_to_vec())
}

/// Decodes an object.
///
/// # Errors
/// The object is damaged, of another kind, or of a later release.
pub fn open<M: prost::Message + Default>(kind: Kind, object: &[u8]) -> Result<M, Damage> {
    M::decode(unframe(kind, object)?).map_err(|_| Damage::Malformed)
}

/// The checksum that an object claims, by which another object refers to it.
pub(super) fn checksum(object: &[u8]) -> u32 {
    let field = object.get(MAGIC.len()..).and_then(|rest| rest.first_chunk::<4>());
    field.map_or(0, |field| u32::from_be_bytes(*field))
}

fn frame(kind: Kind, body: &[u8]) -> Bytes {
    let mut object = [&MAGIC[..], &[0; 4], &[kind as u8, VERSION], body].concat();
    let crc = crc32c(&object[SUMMED_FROM..]);
    object[MAGIC.len()..SUMMED_FROM].copy_from_slice(&crc.to_be_bytes());
    object.into()
}

fn unframe(kind: Kind, object: &[u8]) -> Result<&[u8], Damage> {
    let Some(summed @ [found, version, body @ ..]) = object.get(SUMMED_FROM..) else {
        return Err(Damage::Checksum);
    };
    if !object.starts_with(&MAGIC) || crc32c(summed) != checksum(object) {
        return Err(Damage::Checksum);
    }
    if VERSION < *version {
        return Err(Damage::Newer(*version));
    }
    if *found == kind as u8 { Ok(body) } else { Err(Damage::Misplaced) }
}
