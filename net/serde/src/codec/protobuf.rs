//! Protobuf by reflection, with its standard JSON mapping. Output has the schema's own field names, and integers as numbers.

use std::collections::BTreeMap;

use prost::Message;
use prost_reflect::{
    Cardinality, DynamicMessage, FileDescriptor, Kind, MessageDescriptor, ReflectMessage, SerializeOptions,
    Value as Dynamic,
};
use serde_json::{Value, json};

use super::Column;
use crate::{Error, Result};

pub(crate) struct ProtobufCodec(pub(super) FileDescriptor);

/// A `required` field without a value, which readers in other languages refuse.
fn missing(value: &Dynamic) -> Option<String> {
    match value {
        Dynamic::List(items) => items.iter().find_map(missing),
        Dynamic::Map(entries) => entries.values().filter_map(missing).min(),
        Dynamic::Message(message) => missing_in(message),
        _ => None,
    }
}

fn missing_in(message: &DynamicMessage) -> Option<String> {
    let own = message
        .descriptor()
        .fields()
        .find(|field| field.cardinality() == Cardinality::Required && !message.has_field(field));
    own.map(|field| field.full_name().into())
        .or_else(|| message.fields().find_map(|(_, value)| missing(value)))
}

const ANY: &str = "google.protobuf.Any";

/// The library limits the depth of one message, but begins again inside each `Any`.
fn is_too_deep(value: &Dynamic, depth: usize) -> bool {
    let unpacked = |any: &DynamicMessage| {
        let of = any
            .descriptor()
            .parent_pool()
            .get_message_by_name(any.get_field_by_number(1)?.as_str()?.rsplit('/').next()?)?;
        DynamicMessage::decode(of, any.get_field_by_number(2)?.as_bytes()?.clone()).ok().map(Dynamic::Message)
    };
    100 < depth
        || match value {
            Dynamic::List(items) => items.iter().any(|item| is_too_deep(item, depth)),
            Dynamic::Map(entries) => entries.values().any(|item| is_too_deep(item, depth)),
            Dynamic::Message(any) if any.descriptor().full_name() == ANY => {
                unpacked(any).is_some_and(|inner| is_too_deep(&inner, depth + 4))
            }
            Dynamic::Message(message) => message
                .fields()
                .map(|(_, inner)| inner)
                .chain(message.extensions().map(|(_, inner)| inner))
                .any(|inner| is_too_deep(inner, depth + 1)),
            _ => false,
        }
}

impl ProtobufCodec {
    fn message(&self, indexes: &[usize]) -> Result<MessageDescriptor> {
        let found = crate::wire::message_at(&self.0, indexes);
        found.ok_or_else(|| Error::data(format_args!("the Protobuf schema has no message at {indexes:?}")))
    }

    /// The name may leave out the package.
    pub(crate) fn indexes(&self, name: &str) -> Result<Vec<usize>> {
        let own = |name: &str| {
            self.0.parent_pool().get_message_by_name(name).filter(|message| message.parent_file() == self.0)
        };
        let Some(message) = own(name).or_else(|| own(&format!("{}.{name}", self.0.package_name()))) else {
            let names: Vec<String> = self.0.messages().map(|message| message.name().into()).collect();
            return Err(Error::schema(format_args!("it has no message {name}, but {}", names.join(", "))));
        };
        // A descriptor's path alternates between field numbers and indexes.
        Ok(message.path().iter().skip(1).step_by(2).map(|at| *at as usize).collect())
    }

    pub(super) fn columns(&self, indexes: &[usize]) -> Result<BTreeMap<String, Column>> {
        let mut columns = BTreeMap::new();
        for field in self.message(indexes)?.fields() {
            let is_text = match field.kind() {
                Kind::Message(wrapper) => matches!(
                    wrapper.full_name(),
                    "google.protobuf.StringValue" | "google.protobuf.BytesValue"
                ),
                kind => matches!(kind, Kind::String | Kind::Bytes),
            };
            columns.extend([field.name(), field.json_name()].map(|name| {
                (
                    name.into(),
                    Column {
                        is_text: is_text && !field.is_list(),
                        is_nullable: field.cardinality() != Cardinality::Required,
                    },
                )
            }));
        }
        Ok(columns)
    }

    pub(super) fn encode(&self, indexes: &[usize], value: &Value, out: &mut Vec<u8>) -> Result<()> {
        let descriptor = self.message(indexes)?;
        let parse = |value: &Value| DynamicMessage::deserialize(descriptor.clone(), value);
        let message = parse(value).map_err(|e| {
            // The library's errors do not say where they are.
            match value
                .as_object()
                .into_iter()
                .flatten()
                .find(|&(name, inner)| parse(&json!({ name: inner })).is_err())
            {
                Some((name, _))
                    if !descriptor
                        .fields()
                        .any(|field| field.name() == name || field.json_name() == name) =>
                {
                    Error::data(format_args!("the schema has no field '{name}'"))
                }
                Some((name, inner)) => Error::data(format_args!("field '{name}': {inner} does not fit: {e}")),
                None => Error::data(e),
            }
        })?;
        match missing_in(&message) {
            Some(name) => Err(Error::data(format_args!("the required field '{name}' has no value"))),
            None => message.encode(out).map_err(Error::data),
        }
    }

    pub(super) fn decode<S: serde::Serializer>(
        &self,
        indexes: &[usize],
        payload: &[u8],
        out: S,
    ) -> Result<S::Ok> {
        const OPTIONS: SerializeOptions = SerializeOptions::new()
            .use_proto_field_name(true)
            .stringify_64_bit_integers(false)
            .skip_default_fields(false);
        let message = DynamicMessage::decode(self.message(indexes)?, payload).map_err(Error::data)?;
        if self.0.parent_pool().get_message_by_name(ANY).is_some()
            && is_too_deep(&Dynamic::Message(message.clone()), 0)
        {
            return Err(Error::data("its Any values are nested too deeply"));
        }
        message.serialize_with_options(out, &OPTIONS).map_err(Error::data)
    }
}
