//! How keys and values become bytes.

mod composite;
mod finite;
mod json;
mod lost_field;
mod sample;
mod shape;

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
pub use json::Json;
use serde::{Deserialize, Serialize};

use crate::BoxError;

/// A type that can be a key or a value in topics and stores.
///
/// Equal keys must have equal bytes. Strings, byte arrays and numbers are encoded as by Kafka's Java serializers. `Option<T>`
/// reads null as `None`, and `()` ignores whatever is there. For a struct, implement [`Json`].
pub trait Data: Clone + Send + Sync + 'static {
    /// How many bytes at the end of a key do not count for its partition.
    #[doc(hidden)]
    const WINDOW_BYTES: usize = 0;

    /// Appends its bytes. This is not called if it [is null](Self::is_null).
    ///
    /// # Errors
    /// It has no encoding.
    fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError>;

    /// Reads it from bytes.
    ///
    /// # Errors
    /// The bytes are no such value.
    fn decode(bytes: &[u8]) -> Result<Self, BoxError>;

    /// Reads a record or a stored row, or a part of one. A record may have fields that the type ignores, but a row must lose none.
    #[doc(hidden)]
    #[inline]
    fn decode_part(bytes: &[u8], _is_stored: bool) -> Result<Self, BoxError> {
        Self::decode(bytes)
    }

    /// The value that null stands for, if there is one.
    fn null() -> Option<Self> {
        None
    }

    /// Whether it is written as null.
    fn is_null(&self) -> bool {
        false
    }

    /// Names the encoding. A store is refused if it was written under another name, because its rows would be misread.
    ///
    /// The default is the type's name without its modules. Return the old name after renaming a type.
    fn encoding_name() -> String {
        let paths = std::any::type_name::<Self>().split_inclusive(['<', ',', '(', '[', ';']);
        paths.filter_map(|path| path.trim_start().rsplit("::").next()).collect()
    }
}

macro_rules! byte_strings {
    ($($type:ty: $name:literal, $decode:expr),*) => {$(
        impl Data for $type {
            #[inline]
            fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
                out.extend_from_slice(self[..].as_ref());
                Ok(())
            }

            #[inline]
            fn decode(bytes: &[u8]) -> Result<$type, BoxError> {
                $decode(bytes) }

fn encoding_name() -> String { $name.into() }
        }
    )*};
}

byte_strings!(
    String: "string", |bytes| Ok(std::str::from_utf8(bytes)?.to_owned()),
    Arc<str>: "string", |bytes| Ok(std::str::from_utf8(bytes)?.into()),
    Vec<u8>: "bytes", |bytes: &[u8]| Ok(bytes.to_vec()),
    Bytes: "bytes", |bytes| Ok(Bytes::copy_from_slice(bytes))
);

macro_rules! numbers {
    ($($type:ty),*) => {$(
        impl Data for $type {
            #[inline]
            fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
                out.extend_from_slice(&self.to_be_bytes());
                Ok(())
            }

            #[inline]
            fn decode(bytes: &[u8]) -> Result<$type, BoxError> {
                let wrong = |_| format!("{} takes {} bytes, not {}", stringify!($type), size_of::<$type>(), bytes.len());
                Ok(<$type>::from_be_bytes(bytes.try_into().map_err(wrong)?))
            }
        }
    )*};
}

numbers!(i8, i16, i32, i64, i128, u16, u32, u64, u128, f32, f64);

/// Implements `Data` through another type's encoding.
macro_rules! encoded_as {
    ($($type:ty: $other:ty, $name:literal, $to:expr, $from:expr;)*) => {$(
        impl Data for $type {
            fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
                <$other>::encode(&$to(*self), out)
            }

            fn decode(bytes: &[u8]) -> Result<$type, BoxError> {
                Ok($from(<$other>::decode(bytes)?).ok_or(concat!("it is out of range for ", stringify!($type)))?)
            }

            fn encoding_name() -> String {
                $name.into()
            }
        }
    )*};
}

encoded_as!(
    bool: i8, "bool", i8::from, |byte| (0..=1).contains(&byte).then_some(byte == 1);
    char: u32, "char", u32::from, char::from_u32;
    usize: u64, "u64", |size| size as u64, |size| usize::try_from(size).ok();
    isize: i64, "i64", |size| size as i64, |size| isize::try_from(size).ok();
    Duration: u128, "duration", |time: Duration| time.as_nanos(), |nanos: u128| {
        Some(Duration::new((nanos / 1_000_000_000).try_into().ok()?, (nanos % 1_000_000_000) as u32))
    };
);

impl<const N: usize> Data for [u8; N] {
    fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
        out.extend_from_slice(self);
        Ok(())
    }

    fn decode(bytes: &[u8]) -> Result<[u8; N], BoxError> {
        Ok(bytes.try_into().map_err(|_| format!("the array takes {N} bytes, not {}", bytes.len()))?)
    }

    fn encoding_name() -> String {
        format!("{N} bytes")
    }
}

impl Data for () {
    fn encode(&self, _: &mut Vec<u8>) -> Result<(), BoxError> {
        Ok(())
    }

    fn decode(_: &[u8]) -> Result<(), BoxError> {
        Ok(())
    }

    fn null() -> Option<()> {
        Some(())
    }

    fn is_null(&self) -> bool {
        true
    }
}

impl<T: Data> Data for Option<T> {
    const WINDOW_BYTES: usize = T::WINDOW_BYTES;

    fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
        self.as_ref().map_or(Ok(()), |value| value.encode(out))
    }

    fn decode(bytes: &[u8]) -> Result<Self, BoxError> {
        Self::decode_part(bytes, false)
    }

    fn decode_part(bytes: &[u8], is_stored: bool) -> Result<Self, BoxError> {
        T::decode_part(bytes, is_stored).map(Some)
    }

    fn null() -> Option<Option<T>> {
        Some(None)
    }

    fn is_null(&self) -> bool {
        self.as_ref().is_none_or(T::is_null)
    }

    fn encoding_name() -> String {
        T::encoding_name()
    }
}

/// A key in a window of time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Windowed<K> {
    /// The key of the records.
    pub key: K,
    /// The window's start, in milliseconds since 1970.
    pub start: i64,
    /// Its end: exclusive for tumbling and hopping windows, and inclusive for sliding windows and sessions.
    pub end: i64,
}

/// The key, the end and the start, as Java encodes a session. It goes to the partition of the plain key.
impl<K: Data> Data for Windowed<K> {
    const WINDOW_BYTES: usize = K::WINDOW_BYTES + 16;

    fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
        self.key.encode(out)?;
        self.end.encode(out)?;
        self.start.encode(out)
    }

    fn decode(bytes: &[u8]) -> Result<Self, BoxError> {
        Self::decode_part(bytes, false)
    }

    fn decode_part(bytes: &[u8], is_stored: bool) -> Result<Self, BoxError> {
        let (key, times) = bytes.split_last_chunk::<16>().ok_or("a windowed key takes at least 16 bytes")?;
        Ok(Windowed {
            key: K::decode_part(key, is_stored)?,
            end: i64::decode(&times[..8])?,
            start: i64::decode(&times[8..])?,
        })
    }

    fn encoding_name() -> String {
        format!("windowed {}", K::encoding_name())
    }
}

pub(crate) fn decode_nullable<T: Data>(bytes: Option<&[u8]>, is_stored: bool) -> Result<T, BoxError> {
    match bytes {
        Some(bytes) => T::decode_part(bytes, is_stored),
        None => T::null().ok_or_else(|| "it is null, which needs an Option as its type".into()),
    }
}
