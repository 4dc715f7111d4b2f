//! Converters turn keys and values into the bytes of a topic, and back.

pub(crate) mod header;
mod json;
mod plain;

use async_trait::async_trait;
use ottla_client::consumer::ConsumerRecord;

use crate::{
    Plugins, Result,
    data::{Bytes, Data},
};

pub(crate) const JSON: &str = "org.apache.kafka.connect.json.JsonConverter";

/// A setting that the worker gives to each converter of a task: the id of its cluster.
pub const CLUSTER_ID: &str = "ottla.cluster.id";

/// The key or the value of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Part {
    Key,
    Value,
}

impl Part {
    /// This part of a record.
    pub fn of(self, record: &ConsumerRecord) -> Option<&Bytes> {
        if self == Part::Key { record.key.as_ref() } else { record.value.as_ref() }
    }
}

/// A converter that needs no other service.
pub trait Converter: Send {
    /// `None` stands for a null key or value.
    fn encode(&mut self, data: &Data) -> Result<Option<Bytes>>;

    /// It is not called for a null key or value.
    fn decode(&mut self, bytes: &Bytes) -> Result<Data>;
}

/// A converter that may have to wait, as for a schema registry. If that is unavailable, it must not return
/// [`Error::Record`](crate::Error::Record), or good records would be skipped.
#[async_trait]
pub trait RemoteConverter: Send {
    /// `None` stands for a null key or value.
    async fn encode(&mut self, topic: &str, data: &Data) -> Result<Option<Bytes>>;

    /// Decodes the part of the record for which the converter was made. It is not called if that is null.
    async fn decode(&mut self, record: &ConsumerRecord) -> Result<Data>;
}

/// Either kind. Only a remote one costs a boxed future for each record.
pub(crate) enum AnyConverter {
    Local(Box<dyn Converter>),
    Remote(Box<dyn RemoteConverter>),
}

impl AnyConverter {
    pub(crate) async fn encode(&mut self, topic: &str, data: &Data) -> Result<Option<Bytes>> {
        match self {
            AnyConverter::Local(converter) => converter.encode(data),
            AnyConverter::Remote(converter) => converter.encode(topic, data).await,
        }
    }

    pub(crate) async fn decode(&mut self, record: &ConsumerRecord, part: Part) -> Result<Data> {
        match (self, part.of(record)) {
            (_, None) => Ok(Data::default()),
            (AnyConverter::Local(converter), Some(bytes)) => converter.decode(bytes),
            (AnyConverter::Remote(converter), _) => converter.decode(record).await,
        }
    }
}

pub(crate) fn register(plugins: &mut Plugins) {
    plugins.add_converter(JSON, json::settings(), json::JsonConverter::new);
    plugins.add_converter(header::CLASS, Vec::new(), |_| Ok(header::HeaderConverter::default()));
    plain::register(plugins);
}
