//! The formats in which an object has one schema for all its records. `ottla-connect-schemas` has their writers.

use crate::{
    Result,
    data::{Schema, Value},
};

/// A format with its compression.
#[derive(Clone, Copy, PartialEq)]
#[allow(missing_docs)]
pub enum Container {
    Avro(Codec),
    Parquet(Codec),
}

/// `Deflate` is gzip in Parquet.
#[derive(Clone, Copy, PartialEq)]
#[allow(missing_docs)]
pub enum Codec {
    None,
    Deflate,
    Snappy,
    Zstd,
}

/// An object that is being filled.
pub trait FileWriter: Send + Sync {
    /// Adds a value that fits the schema, and returns about how much memory it takes. After an error, nothing has changed.
    fn push(&mut self, value: &Value) -> Result<usize>;

    /// Compresses the values, and returns the object.
    fn finish(self: Box<Self>) -> Result<Vec<u8>>;
}

pub(super) type NewFile = fn(Container, &Schema) -> Result<Box<dyn FileWriter>>;

impl Container {
    /// The extensions are those of Confluent's sink.
    pub(super) fn extension(self) -> &'static str {
        match self {
            Container::Avro(_) => ".avro",
            Container::Parquet(Codec::None) => ".parquet",
            Container::Parquet(Codec::Deflate) => ".gz.parquet",
            Container::Parquet(Codec::Snappy) => ".snappy.parquet",
            Container::Parquet(Codec::Zstd) => ".zstd.parquet",
        }
    }
}
