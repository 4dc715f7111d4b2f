//! Topics with the types and formats of their records.

use std::{pin::Pin, sync::Arc};

use crate::{BoxError, Data, Partitioner, data::decode_nullable};

/// Why a [`Format`] has not decoded a record.
pub enum DecodeError {
    /// The record is bad: [`OnBadRecord`](crate::OnBadRecord) applies.
    Invalid(BoxError),
    /// Something has to be fetched first, such as a schema. The record is decoded again when this future has succeeded. If it
    /// fails, the record is bad.
    Pending(Pin<Box<dyn Future<Output = Result<(), BoxError>> + Send>>),
}

/// An encoding of keys or values in one topic, other than that of [`Data`].
pub trait Format<T>: Send + Sync + 'static {
    /// Reads a key or value, which may be null.
    ///
    /// # Errors
    /// The bytes are no such value, or cannot be read yet.
    fn decode(&self, bytes: Option<&[u8]>) -> Result<T, DecodeError>;

    /// Appends its bytes. Returns false to write null instead.
    ///
    /// # Errors
    /// It has no encoding.
    fn encode(&self, value: &T, out: &mut Vec<u8>) -> Result<bool, BoxError>;
}

/// The format that a type has as [`Data`].
#[derive(Clone, Copy, Debug)]
pub struct Plain;

impl<T: Data> Format<T> for Plain {
    fn decode(&self, bytes: Option<&[u8]>) -> Result<T, DecodeError> {
        decode_nullable(bytes, false).map_err(DecodeError::Invalid)
    }

    fn encode(&self, value: &T, out: &mut Vec<u8>) -> Result<bool, BoxError> {
        if value.is_null() { Ok(false) } else { value.encode(out).map(|()| true) }
    }
}

/// Reads a null value as a deletion, and any other by the table's format.
pub(crate) struct Deletable<V>(pub(crate) Arc<dyn Format<V>>);

impl<V: 'static> Format<Option<V>> for Deletable<V> {
    fn decode(&self, bytes: Option<&[u8]>) -> Result<Option<V>, DecodeError> {
        bytes.map(|bytes| self.0.decode(Some(bytes))).transpose()
    }

    fn encode(&self, value: &Option<V>, out: &mut Vec<u8>) -> Result<bool, BoxError> {
        value.as_ref().map_or(Ok(false), |value| self.0.encode(value, out))
    }
}

pub(crate) type Extractor<K, V> = Arc<dyn Fn(&K, &V, i64) -> i64 + Send + Sync>;

/// A topic to read or write. Where keys and values are [`Data`], its name will do instead.
pub struct Topic<K, V> {
    pub(crate) name: String,
    pub(crate) key: Arc<dyn Format<K>>,
    pub(crate) value: Arc<dyn Format<V>>,
    pub(crate) timestamps: Option<Extractor<K, V>>,
    /// Whether keys are in the partitions that their bytes as `Data` would give them.
    pub(crate) has_plain_keys: bool,
    pub(crate) window_bytes: usize,
    pub(crate) partitioner: Option<Partitioner>,
    /// Whether a null value is a deletion that `timestamps` cannot give a time.
    pub(crate) has_untimed_deletions: bool,
}

impl<K: Data, V: Data> Topic<K, V> {
    /// A topic whose keys and values are encoded as [`Data`].
    pub fn new(name: &str) -> Topic<K, V> {
        Topic::with_value_format(name, Plain)
    }
}

impl<K: Data, V> Topic<K, V> {
    /// A topic whose values have a format of their own.
    pub fn with_value_format(name: &str, value: impl Format<V>) -> Topic<K, V> {
        Topic {
            has_plain_keys: true,
            window_bytes: K::WINDOW_BYTES,
            ..Topic::with_formats(name, Plain, value)
        }
    }
}

impl<K, V> Topic<K, V> {
    /// A topic whose keys have one too. Its records are repartitioned before any operation by key.
    pub fn with_formats(name: &str, key: impl Format<K>, value: impl Format<V>) -> Topic<K, V> {
        let (key, value) = (Arc::new(key), Arc::new(value));
        Topic {
            name: name.into(),
            key,
            value,
            timestamps: None,
            has_plain_keys: false,
            window_bytes: 0,
            partitioner: None,
            has_untimed_deletions: false,
        }
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Takes each record's time from its contents when reading. The function gets the key, the value and the Kafka timestamp,
    /// and returns milliseconds since 1970. A table's deletion has no contents, so its time follows that of the rows before it.
    pub fn timestamps(self, of: impl Fn(&K, &V, i64) -> i64 + Send + Sync + 'static) -> Topic<K, V> {
        Topic { timestamps: Some(Arc::new(of)), ..self }
    }

    /// Declares how keys are spread over the partitions.
    ///
    /// For an input, the default is to detect Java's or librdkafka's default partitioner from the records. For an output, it is
    /// [`Partitioner::Murmur2`].
    pub fn partitioner(self, partitioner: Partitioner) -> Topic<K, V> {
        Topic { partitioner: Some(partitioner), ..self }
    }
}

impl<K: 'static, V: 'static> Topic<K, V> {
    /// The same topic as the changes of a table.
    pub(crate) fn with_deletions(self) -> Topic<K, Option<V>> {
        let Topic { name, key, value, timestamps, has_plain_keys, window_bytes, partitioner, .. } = self;
        let has_untimed_deletions = timestamps.is_some();
        let timestamps = timestamps.map(|of| -> Extractor<K, Option<V>> {
            Arc::new(move |key, value, time| value.as_ref().map_or(time, |value| of(key, value, time)))
        });
        Topic {
            name,
            key,
            value: Arc::new(Deletable(value)),
            timestamps,
            has_plain_keys,
            window_bytes,
            partitioner,
            has_untimed_deletions,
        }
    }
}

impl<K, V> Clone for Topic<K, V> {
    fn clone(&self) -> Topic<K, V> {
        Topic {
            name: self.name.clone(),
            key: self.key.clone(),
            value: self.value.clone(),
            timestamps: self.timestamps.clone(),
            ..*self
        }
    }
}

impl<K: Data, V: Data> From<&str> for Topic<K, V> {
    fn from(name: &str) -> Topic<K, V> {
        Topic::new(name)
    }
}

impl<K: Data, V: Data> From<&String> for Topic<K, V> {
    fn from(name: &String) -> Topic<K, V> {
        Topic::new(name)
    }
}

impl<K: Data, V: Data> From<String> for Topic<K, V> {
    fn from(name: String) -> Topic<K, V> {
        Topic::new(&name)
    }
}

impl<K, V> From<&Topic<K, V>> for Topic<K, V> {
    fn from(topic: &Topic<K, V>) -> Topic<K, V> {
        topic.clone()
    }
}
