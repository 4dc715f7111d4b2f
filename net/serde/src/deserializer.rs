//! Decodes records by the schemas that they name.

use std::sync::Arc;

use hashlink::LruCache;
use ottla_client::{Env, Str, TokioEnv, consumer::ConsumerRecord};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;

use crate::{
    Error, RegistryClient, Result,
    aliases::Aliases,
    codec::{Codec, Style},
    wire::{self, SchemaId},
};

const CACHED_MAX: usize = 1_000;

/// The key or the value of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs)]
pub enum Part {
    Key,
    Value,
}

impl Part {
    /// The conventional subject of this part of a topic.
    pub fn subject(self, topic: &str) -> String {
        format!("{topic}-{}", if self == Part::Key { "key" } else { "value" })
    }

    /// The header in which newer serializers may name the schema.
    pub fn header(self) -> &'static str {
        if self == Part::Key { "__key_schema_id" } else { "__value_schema_id" }
    }
}

/// The topic is part of the key, since it selects the context of an id.
type Cache<T> = Mutex<LruCache<(Str, Part, SchemaId), Arc<T>>>;

/// Decodes records of any topic and format. It fetches each schema once. A null key or value gives `None`.
pub struct Deserializer<E: Env = TokioEnv> {
    registry: RegistryClient<E>,
    codecs: Cache<Codec>,
    aliases: Cache<Aliases>,
}

struct Opened<'a> {
    id: SchemaId,
    codec: Arc<Codec>,
    message: Vec<usize>,
    payload: &'a [u8],
}

impl<E: Env> Deserializer<E> {
    /// Creates a deserializer that knows no schema yet.
    pub fn new(registry: RegistryClient<E>) -> Deserializer<E> {
        Deserializer {
            registry,
            codecs: LruCache::new(CACHED_MAX).into(),
            aliases: LruCache::new(CACHED_MAX).into(),
        }
    }

    /// Decodes a record's value.
    pub async fn value<T: DeserializeOwned>(&self, record: &ConsumerRecord) -> Result<Option<T>> {
        self.typed(record, Part::Value).await
    }

    /// Decodes a record's key.
    pub async fn key<T: DeserializeOwned>(&self, record: &ConsumerRecord) -> Result<Option<T>> {
        self.typed(record, Part::Key).await
    }

    async fn typed<T: DeserializeOwned>(&self, record: &ConsumerRecord, part: Part) -> Result<Option<T>> {
        let Some(opened) = self.open(record, part).await? else { return Ok(None) };
        self.decode(&record.topic, part, opened).await.map(Some)
    }

    async fn decode<T: DeserializeOwned>(&self, topic: &Str, part: Part, opened: Opened<'_>) -> Result<T> {
        let Opened { id, codec, message, payload } = opened;
        let Codec::Avro(avro) = &*codec else { return codec.to_typed(&message, payload) };
        let key = (topic.clone(), part, id);
        let known = self.aliases.lock().get(&key).cloned();
        let aliases = match known {
            Some(known) => known,
            None => {
                let latest = match self.registry.latest(&part.subject(topic)).await {
                    Ok(latest) => Some(self.registry.resolve(&latest).await?),
                    // The schema may be registered under another subject, or the user may read only ids.
                    Err(e @ Error::Registry(..)) if !e.is_retriable() => None,
                    Err(e) => return Err(e),
                };
                let aliases =
                    Arc::new(Aliases::new(avro.types(), latest.as_ref().and_then(|own| own.as_avro())));
                self.aliases.lock().insert(key, aliases.clone());
                aliases
            }
        };
        if aliases.is_empty() {
            return codec.to_typed(&message, payload);
        }
        T::deserialize(aliases.apply(codec.to_typed(&message, payload)?)).map_err(Error::data)
    }

    /// Decodes the bytes of a key or value of this topic, which begin with their schema's id.
    ///
    /// # Errors
    /// The schema cannot be fetched, or the bytes do not match it or `T`.
    pub async fn bytes<T: DeserializeOwned>(&self, topic: &Str, part: Part, bytes: &[u8]) -> Result<T> {
        self.decode(topic, part, self.open_bytes(topic, part, bytes, None).await?).await
    }

    /// Decodes to one line of JSON, with the fields in the schema's order. [`Serializer::serialize_text`](crate::Serializer::serialize_text)
    /// encodes it to the same value again: an Avro union names its branch if the plain value would select another.
    ///
    /// The output is limited by the size of the record. Protobuf's default values are left out if they would exceed the limit.
    pub async fn json(&self, record: &ConsumerRecord, part: Part) -> Result<Option<Vec<u8>>> {
        let Some(Opened { codec, message, payload, .. }) = self.open(record, part).await? else {
            return Ok(None);
        };
        let text = codec.to_text(&message, payload, Style::Text)?;
        match &*codec {
            Codec::Protobuf(codec) => codec.name_message(&message, text).map(Some),
            _ => Ok(Some(text)),
        }
    }

    /// Like [`json`](Self::json), after the record's schema and the indexes of its Protobuf message. Default values are
    /// never left out.
    pub async fn json_with_schema(
        &self,
        record: &ConsumerRecord,
        part: Part,
    ) -> Result<Option<(SchemaId, Vec<usize>, Vec<u8>)>> {
        let Some(Opened { id, codec, message, payload }) = self.open(record, part).await? else {
            return Ok(None);
        };
        codec.to_text(&message, payload, Style::Complete).map(|json| Some((id, message, json)))
    }

    /// Decodes Protobuf to a type that `prost` has generated.
    pub async fn prost<M: prost::Message + Default>(
        &self,
        record: &ConsumerRecord,
        part: Part,
    ) -> Result<Option<M>> {
        self.open(record, part)
            .await?
            .map(|opened| {
                opened.codec.protobuf().and_then(|_| M::decode(opened.payload).map_err(Error::data))
            })
            .transpose()
    }

    async fn open<'a>(&self, record: &'a ConsumerRecord, part: Part) -> Result<Option<Opened<'a>>> {
        let Some(bytes) = (if part == Part::Key { &record.key } else { &record.value }) else {
            return Ok(None);
        };
        let header = record
            .headers
            .iter()
            .rfind(|(name, _)| name == part.header())
            .and_then(|(_, value)| value.as_ref());
        self.open_bytes(&record.topic, part, bytes, header.map(|header| &header[..])).await.map(Some)
    }

    async fn open_bytes<'a>(
        &self,
        topic: &Str,
        part: Part,
        bytes: &'a [u8],
        header: Option<&'a [u8]>,
    ) -> Result<Opened<'a>> {
        let (id, mut rest) = SchemaId::split(header.unwrap_or(bytes))?;
        let codec = self.codec(topic, part, id).await?;
        let message = match *codec {
            Codec::Protobuf(_) => wire::read_indexes(&mut rest)
                .ok_or_else(|| Error::data("the indexes of its Protobuf message are malformed"))?,
            _ => Vec::new(),
        };
        Ok(Opened { id, codec, message, payload: if header.is_some() { bytes } else { rest } })
    }

    async fn codec(&self, topic: &Str, part: Part, id: SchemaId) -> Result<Arc<Codec>> {
        let key = (topic.clone(), part, id);
        if let Some(known) = self.codecs.lock().get(&key) {
            return Ok(known.clone());
        }
        let found = self.registry.by_id(id, &part.subject(topic)).await.map_err(|e| match (e, id) {
            (Error::Registry(code, why), SchemaId::Id(id)) => {
                Error::Registry(code, format!("id {id}: {why}"))
            }
            (e, _) => e,
        })?;
        let codec = Arc::new(Codec::new(&self.registry.resolve(&found).await?)?);
        self.codecs.lock().insert(key, codec.clone());
        Ok(codec)
    }
}
