//! Converts between JSON values and the payloads of the three formats. `message` has the indexes of a Protobuf message.

mod avro;
mod avro_input;
mod json;
mod logical;
mod protobuf;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use ottla_schema::{Schema, SchemaType};
use serde::{Serialize, de::IgnoredAny};
use serde_json::Value;

use self::{avro::AvroCodec, json::JsonCodec, protobuf::ProtobufCodec};
use crate::{Error, Result};

pub(crate) enum Codec {
    Avro(AvroCodec),
    Protobuf(ProtobufCodec),
    Json(Box<JsonCodec>),
}

/// How the text in a table's cell becomes the value of a field.
pub(crate) struct Column {
    is_text: bool,
    is_nullable: bool,
}

impl Column {
    /// Returns false if the field is to be left out, so that its default applies.
    pub(crate) fn convert(&self, cell: &mut Value) -> bool {
        match cell.as_str() {
            Some("") if self.is_nullable => *cell = Value::Null,
            Some(text) if !self.is_text => *cell = literal(text.trim()),
            _ => {}
        }
        self.is_nullable || !cell.is_null()
    }
}

/// Text that is no other value stays text: it may be a date, and otherwise the encoder reports it.
fn literal(text: &str) -> Value {
    if text.is_empty() {
        return Value::Null;
    }
    let float = || text.parse::<f64>().ok().filter(|number| number.is_finite()).map(Value::from);
    // A float would round such a number, so it stays text.
    if text.parse::<i64>().is_err()
        && text.parse::<u64>().is_err()
        && !text.contains(['e', 'E'])
        && text.parse::<f64>().is_ok_and(|number| 2f64.powi(53) <= number.abs())
    {
        return text.into();
    }
    let boolean = || text.to_ascii_lowercase().parse::<bool>().ok().map(Value::from);
    text.parse::<i64>()
        .ok()
        .map(Value::from)
        .or_else(|| text.parse().ok())
        .or_else(float)
        .or_else(boolean)
        .unwrap_or_else(|| text.into())
}

impl Codec {
    pub(crate) fn new(schema: &Schema) -> Result<Codec> {
        Ok(match schema.as_avro() {
            Some(types) => Codec::Avro(AvroCodec::new(types)?),
            None if schema.kind() == SchemaType::Json => Codec::Json(JsonCodec::new(schema)?.into()),
            None => Codec::Protobuf(ProtobufCodec(schema.descriptor().map_err(Error::schema)?)),
        })
    }

    pub(crate) fn protobuf(&self) -> Result<&ProtobufCodec> {
        if let Codec::Protobuf(codec) = self {
            Ok(codec)
        } else {
            Err(Error::schema("it is not Protobuf, so it has no messages"))
        }
    }

    pub(crate) fn columns(&self, message: &[usize]) -> Result<BTreeMap<String, Column>> {
        match self {
            Codec::Avro(codec) => Ok(codec.columns()),
            Codec::Protobuf(codec) => codec.columns(message),
            Codec::Json(codec) => Ok(codec.columns()),
        }
    }

    pub(crate) fn encode(&self, message: &[usize], value: &Value, out: &mut Vec<u8>) -> Result<()> {
        match self {
            Codec::Avro(codec) => codec.encode(value, out),
            Codec::Protobuf(codec) => codec.encode(message, value, out),
            Codec::Json(codec) => codec.encode(value, out),
        }
    }

    /// Avro's bytes become lists of numbers, as `Vec<u8>` expects.
    pub(crate) fn to_value(&self, message: &[usize], payload: &[u8]) -> Result<Value> {
        match self {
            Codec::Avro(codec) => {
                serde_json::to_value(codec.view(&codec.decode(payload)?, false)).map_err(Error::data)
            }
            Codec::Protobuf(codec) => codec.decode(message, payload, serde_json::value::Serializer),
            Codec::Json(_) => serde_json::from_slice(payload).map_err(Error::data),
        }
    }

    /// Avro's bytes become strings, as in Avro's own JSON encoding.
    pub(crate) fn to_text(&self, message: &[usize], payload: &[u8]) -> Result<Vec<u8>> {
        let mut text = serde_json::Serializer::new(Vec::with_capacity(256));
        match self {
            Codec::Avro(codec) => {
                codec.view(&codec.decode(payload)?, true).serialize(&mut text).map_err(Error::data)?
            }
            Codec::Protobuf(codec) => codec.decode(message, payload, &mut text)?,
            Codec::Json(_) => {
                serde_json::from_str::<IgnoredAny>(str::from_utf8(payload).map_err(Error::data)?)
                    .map_err(Error::data)?;
                // Valid JSON has line breaks only between its tokens.
                return Ok(payload.iter().copied().filter(|byte| !matches!(byte, b'\n' | b'\r')).collect());
            }
        }
        Ok(text.into_inner())
    }
}
