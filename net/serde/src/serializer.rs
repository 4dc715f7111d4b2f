//! Encodes values by one registered schema.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use ottla_client::Env;
use ottla_schema::{
    Schema,
    json::{Json, Object},
};
use serde::Serialize;
use serde_json::{Map, Value};

use crate::{
    Definition, Error, Registered, RegistryClient, Result,
    codec::{Codec, Column, input},
    wire,
};

/// Encodes values by one schema. Once it is created, it no longer needs the registry.
#[derive(Clone)]
pub struct Serializer {
    id: i32,
    pub(crate) codec: Arc<Codec>,
    /// The indexes of the Protobuf message.
    message: Vec<usize>,
    pub(crate) columns: Arc<BTreeMap<String, Column>>,
}

impl Serializer {
    /// Registers a schema unless the subject has it. By convention, the subject is `TOPIC-value` or `TOPIC-key`.
    pub async fn register<E: Env>(
        registry: &RegistryClient<E>,
        subject: &str,
        definition: &Definition,
    ) -> Result<Serializer> {
        Serializer::of(registry, &registry.register(subject, definition).await?).await
    }

    /// Uses the version of a subject that is the latest now.
    pub async fn latest<E: Env>(registry: &RegistryClient<E>, subject: &str) -> Result<Serializer> {
        Serializer::of(registry, &registry.latest(subject).await?).await
    }

    /// Uses a given version.
    ///
    /// # Errors
    /// Among others: the schema has rules for writers. Ignoring one could store a field that is meant to be encrypted.
    pub async fn of<E: Env>(registry: &RegistryClient<E>, version: &Registered) -> Result<Serializer> {
        let groups = ["domainRules", "encodingRules"]
            .map(|group| version.definition.rule_set.as_ref()?[group].as_array());
        if let Some(rule) = groups
            .iter()
            .flatten()
            .copied()
            .flatten()
            .find(|rule| rule["disabled"] != true && rule["mode"] != "READ")
        {
            return Err(Error::schema(format_args!(
                "it has the rule {}, which only Confluent's clients run",
                rule["name"]
            )));
        }
        Serializer::new(version.id, &registry.resolve(version).await?)
    }

    /// Uses a schema whose id is known.
    pub fn new(id: i32, schema: &Schema) -> Result<Serializer> {
        let codec = Codec::new(schema)?;
        Ok(Serializer { id, columns: codec.columns(&[0])?.into(), codec: codec.into(), message: vec![0] })
    }

    /// Selects a message of a Protobuf file by its name. The default is the first.
    pub fn message(self, name: &str) -> Result<Serializer> {
        let message = self.codec.protobuf()?.indexes(name)?;
        Ok(Serializer { columns: self.codec.columns(&message)?.into(), message, ..self })
    }

    /// Encodes a key, which is JSON or else plain text. If the schema is a record with one field, as in Debezium's topics, the
    /// key may also be that field's value.
    #[doc(hidden)]
    pub fn serialize_key(&self, text: &str) -> Result<Bytes> {
        let plain = Json::from(text);
        let json = crate::parse_json(text.as_bytes());
        let whole = match &json {
            Ok(json) => self.serialize_exact(json).or_else(|e| self.serialize_exact(&plain).or(Err(e))),
            Err(_) => self.serialize_exact(&plain),
        };
        match self.only_field() {
            Some(field) if whole.is_err() && !matches!(json, Ok(Json::Object(_))) => {
                self.serialize_exact_row(Object::from([(field.into(), plain)]))
            }
            _ => whole,
        }
    }

    /// The id that the records carry.
    pub fn id(&self) -> i32 {
        self.id
    }

    /// Whether the outermost record, message or object has this field.
    pub fn has_field(&self, name: &str) -> bool {
        self.columns.contains_key(name)
    }

    /// The name of the field of the outermost record, message or object, if it has exactly one.
    pub fn only_field(&self) -> Option<&str> {
        let mut names = self.columns.iter().filter(|(_, column)| !column.is_alias).map(|(name, _)| &**name);
        names.next().filter(|_| names.next().is_none())
    }

    pub(crate) fn prefix(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(128);
        out.push(0);
        out.extend(self.id.to_be_bytes());
        if let Codec::Protobuf(_) = *self.codec {
            wire::write_indexes(&self.message, &mut out);
        }
        out
    }

    /// Encodes a value. As in JSON, a float that is not finite counts as null.
    ///
    /// # Errors
    /// The value does not fit the schema, or has a field that the schema would lose.
    pub fn serialize<T: Serialize + ?Sized>(&self, value: &T) -> Result<Bytes> {
        self.serialize_json(&serde_json::to_value(value).map_err(Error::data)?)
    }

    /// The same for a value that is JSON already.
    pub fn serialize_json(&self, value: &Value) -> Result<Bytes> {
        let mut out = self.prefix();
        self.codec.encode_value(&self.message, value, &mut out).map(|()| out.into())
    }

    /// The same for JSON text, whose numbers keep all their digits. With a JSON Schema the text is stored as it is.
    pub fn serialize_text(&self, text: &[u8]) -> Result<Bytes> {
        if let Codec::Protobuf(_) = *self.codec {
            return self.serialize_exact(&input::parse_json(text)?);
        }
        let mut out = self.prefix();
        self.codec.encode_text(&self.message, text, &mut out).map(|()| out.into())
    }

    /// The same for a value from [`parse_json`](crate::parse_json), whose numbers keep all their digits. In both, the member
    /// `@message` selects a Protobuf message.
    pub fn serialize_exact(&self, value: &Json) -> Result<Bytes> {
        if let Codec::Protobuf(codec) = &*self.codec
            && let Some((name, rest)) = codec.named_message(value)
        {
            return Serializer { message: codec.indexes(name)?, ..self.clone() }.serialize_exact(&rest);
        }
        let mut out = self.prefix();
        self.codec.encode(&self.message, value, &mut out).map(|()| out.into())
    }

    /// Encodes a row of a table, whose cells are text. Each is read as the type of its field, and an empty one is null.
    pub fn serialize_row(&self, row: Map<String, Value>) -> Result<Bytes> {
        self.serialize_exact_row(
            row.into_iter().map(|(name, cell)| (name, input::from_value(&cell))).collect(),
        )
    }

    /// The same for a row from [`parse_json`](crate::parse_json).
    pub fn serialize_exact_row(&self, mut row: Object) -> Result<Bytes> {
        let parsed = row.iter().filter(|(name, _)| self.columns.get(*name).is_some_and(|own| !own.is_text));
        input::check_parts(parsed.filter_map(|(_, cell)| cell.as_str()).map(input::parts).sum())?;
        row.retain(|name, cell| self.columns.get(name).is_none_or(|column| column.convert(cell)));
        self.serialize_exact(&row.into())
    }

    /// Encodes a message that `prost` has generated from this schema. It is not checked against the schema.
    pub fn serialize_prost(&self, message: &impl prost::Message) -> Result<Bytes> {
        let mut out = self.codec.protobuf().map(|_| self.prefix())?;
        message.encode(&mut out).map(|()| out.into()).map_err(Error::data)
    }
}
