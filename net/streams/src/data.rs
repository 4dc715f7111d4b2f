//! How keys and values become bytes.

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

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

    /// The value that null stands for, if there is one.
    fn null() -> Option<Self> {
        None
    }

    /// Whether it is written as null.
    fn is_null(&self) -> bool {
        false
    }
}

/// Makes a serde type [`Data`], encoded as JSON: `impl Json for Order {}`.
pub trait Json: Serialize + DeserializeOwned + Clone + Send + Sync + 'static {}

impl Json for serde_json::Value {}

impl<T: Json> Data for T {
    fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
        Ok(serde_json::to_writer(out, self)?)
    }

    fn decode(bytes: &[u8]) -> Result<T, BoxError> {
        Ok(serde_json::from_slice(bytes)?)
    }
}

macro_rules! byte_strings {
    ($($type:ty: $decode:expr),*) => {$(
        impl Data for $type {
            #[inline]
            fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
                out.extend_from_slice(self.as_ref());
                Ok(())
            }

            #[inline]
            fn decode(bytes: &[u8]) -> Result<$type, BoxError> {
                $decode(bytes)
            }
        }
    )*};
}

byte_strings!(
    String: |bytes| Ok(std::str::from_utf8(bytes)?.to_owned()),
    Vec<u8>: |bytes: &[u8]| Ok(bytes.to_vec()),
    Bytes: |bytes| Ok(Bytes::copy_from_slice(bytes))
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

numbers!(i16, i32, i64, u16, u32, u64, f32, f64);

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

    fn decode(bytes: &[u8]) -> Result<Option<T>, BoxError> {
        T::decode(bytes).map(Some)
    }

    fn null() -> Option<Option<T>> {
        Some(None)
    }

    fn is_null(&self) -> bool {
        self.as_ref().is_none_or(T::is_null)
    }
}

/// Each part follows its length in four bytes, which is -1 for null.
impl<A: Data, B: Data> Data for (A, B) {
    fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
        fn part(value: &impl Data, out: &mut Vec<u8>) -> Result<(), BoxError> {
            let at = out.len();
            out.extend((-1i32).to_be_bytes());
            if !value.is_null() {
                value.encode(out)?;
                let length = i32::try_from(out.len() - at - 4)?;
                out[at..at + 4].copy_from_slice(&length.to_be_bytes());
            }
            Ok(())
        }
        part(&self.0, out).and_then(|()| part(&self.1, out))
    }

    fn decode(mut bytes: &[u8]) -> Result<(A, B), BoxError> {
        fn part<T: Data>(bytes: &mut &[u8]) -> Result<T, BoxError> {
            let length = i32::decode(bytes.split_off(..4).ok_or("a pair is truncated")?)?;
            let part = usize::try_from(length)
                .ok()
                .map(|length| bytes.split_off(..length).ok_or("a pair is truncated"));
            decode_nullable(part.transpose()?)
        }
        Ok((part(&mut bytes)?, part(&mut bytes)?))
    }
}

/// A key in a window of time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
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

    fn decode(bytes: &[u8]) -> Result<Windowed<K>, BoxError> {
        let (key, times) = bytes.split_last_chunk::<16>().ok_or("a windowed key takes at least 16 bytes")?;
        Ok(Windowed {
            key: K::decode(key)?,
            end: i64::decode(&times[..8])?,
            start: i64::decode(&times[8..])?,
        })
    }
}

pub(crate) fn decode_nullable<T: Data>(bytes: Option<&[u8]>) -> Result<T, BoxError> {
    match bytes {
        Some(bytes) => T::decode(bytes),
        None => T::null().ok_or_else(|| "it is null, which needs an Option as its type".into()),
    }
}
