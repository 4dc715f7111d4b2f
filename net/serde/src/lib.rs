//! Serializers for Avro, Protobuf and JSON Schema in Confluent's wire format, and a client for the schema registry of Ottla or
//! of Confluent.
//!
//! ```no_run
//! use ottla_client::{consumer::ConsumerRecord, producer::ProducerRecord};
//! use ottla_serde::{Definition, Deserializer, RegistryClient, SchemaType, Serializer};
//!
//! #[derive(serde::Serialize, serde::Deserialize)]
//! struct Flight {
//!     carrier: String,
//! }
//!
//! # async fn example(received: ConsumerRecord) -> Result<(), ottla_serde::Error> {
//! let registry = RegistryClient::to("http://127.0.0.1:8081")?;
//! let schema = r#"{"type":"record","name":"Flight","fields":[{"name":"carrier","type":"string"}]}"#;
//! let serializer = Serializer::register(&registry, "flights-value", &Definition::new(SchemaType::Avro, schema)).await?;
//! let record = ProducerRecord::new("flights", serializer.serialize(&Flight { carrier: "UA".into() })?);
//!
//! let flight: Option<Flight> = Deserializer::new(registry).value(&received).await?;
//! # Ok(()) }
//! ```
//!
//! Values pass through serde's JSON data model, so one Rust type serves all three formats. A record is decoded by the schema that
//! it was written with; `#[serde(default)]` and `#[serde(alias)]` adapt a type to older versions.

mod aliases;
mod client;
mod codec;
mod connection;
mod deserializer;
mod rows;
mod serializer;
pub mod wire;

use std::fmt;

pub use client::{Definition, Registered, RegistryClient, escaped};
pub use codec::input::parse_json;
pub use deserializer::{Deserializer, Part};
pub use ottla_http::Method;
pub use ottla_schema::{Reference, SchemaType};
#[doc(hidden)]
pub use rows::RowSerializer;
pub use serializer::Serializer;

/// Why a call has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// A setting is invalid.
    Config(String),
    /// No registry has responded.
    Unreachable(String),
    /// The registry has refused, with Confluent's error code. 40901 means that a schema is incompatible.
    Registry(u32, String),
    /// The schema cannot be used for data.
    Schema(String),
    /// A value does not fit its schema.
    Data(String),
}

impl Error {
    /// Whether the same call may succeed later.
    pub fn is_retriable(&self) -> bool {
        matches!(self, Error::Unreachable(_) | Error::Registry(429 | 500..600 | 50_000..60_000, _))
    }

    fn data(why: impl fmt::Display) -> Error {
        Error::Data(ottla_schema::abridged(&why.to_string(), 600))
    }

    fn schema(why: impl fmt::Display) -> Error {
        Error::Schema(why.to_string())
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Config(why) | Error::Data(why) => f.write_str(why),
            Error::Unreachable(why) => write!(f, "no schema registry can be reached: {why}"),
            Error::Registry(code, why) => write!(f, "{why} [{code}]"),
            Error::Schema(why) => write!(f, "the schema cannot be used: {why}"),
        }
    }
}

impl std::error::Error for Error {}

type Result<T, E = Error> = std::result::Result<T, E>;
