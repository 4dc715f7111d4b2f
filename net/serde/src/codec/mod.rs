//! Converts between JSON and the payloads of the three formats. `message` has the indexes of a Protobuf message.
//!
//! The Avro and Protobuf decoders print while they read and build no tree of values, so the limit on their output also bounds
//! their memory and time.

mod avro;
mod column;
pub(crate) mod input;
mod json;
mod misfit;
mod number;
mod output;
mod protobuf;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use ottla_schema::{Schema, SchemaType, json::Json};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;

use self::{avro::AvroCodec, input::Numbers, json::JsonCodec, protobuf::ProtobufCodec};
pub(crate) use self::{column::Column, output::Style};
use crate::{Error, Result};

pub(crate) enum Codec {
    Avro(AvroCodec),
    Protobuf(ProtobufCodec),
    Json(Box<JsonCodec>),
}

impl Codec {
    pub(crate) fn new(schema: &Schema) -> Result<Codec> {
        Ok(match schema.as_avro() {
            Some(types) => Codec::Avro(AvroCodec::new(types)),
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

    /// With a JSON Schema, members are sorted, so that equal keys of records go to one partition.
    pub(crate) fn encode(&self, message: &[usize], value: &Json, out: &mut Vec<u8>) -> Result<()> {
        match self {
            Codec::Avro(codec) => codec.encode(value, Numbers::Exact, out),
            Codec::Protobuf(codec) => codec.encode(message, value, out),
            Codec::Json(codec) => {
                let mut text = Vec::new();
                input::write_sorted(value, &mut text);
                codec.encode_text(&text, out)
            }
        }
    }

    pub(crate) fn encode_text(&self, message: &[usize], text: &[u8], out: &mut Vec<u8>) -> Result<()> {
        match self {
            // The validator would see only the last of two equal keys.
            Codec::Json(codec) => {
                input::parse_json(text)?;
                codec.encode_text(text, out)
            }
            _ => self.encode(message, &input::parse_json(text)?, out),
        }
    }

    pub(crate) fn encode_value(&self, message: &[usize], value: &Value, out: &mut Vec<u8>) -> Result<()> {
        match self {
            Codec::Avro(codec) => codec.encode(&input::from_value(value), Numbers::Rounded, out),
            Codec::Protobuf(codec) => codec.encode(message, &input::from_value(value), out),
            Codec::Json(codec) => {
                codec.validate(value).and_then(|()| serde_json::to_writer(out, value).map_err(Error::data))
            }
        }
    }

    pub(crate) fn to_typed<T: DeserializeOwned>(&self, message: &[usize], payload: &[u8]) -> Result<T> {
        match self {
            Codec::Json(_) => serde_json::from_slice(payload),
            _ => serde_json::from_slice(&self.to_text(message, payload, Style::Typed)?),
        }
        .map_err(Error::data)
    }

    pub(crate) fn to_text(&self, message: &[usize], payload: &[u8], style: Style) -> Result<Vec<u8>> {
        match self {
            Codec::Avro(codec) => codec.decode(payload, style),
            Codec::Protobuf(codec) => codec.decode(message, payload, style),
            Codec::Json(_) => {
                serde_json::from_str::<IgnoredAny>(str::from_utf8(payload).map_err(Error::data)?)
                    .map_err(Error::data)?;
                // Valid JSON has line breaks only between its tokens.
                Ok(payload.iter().copied().filter(|byte| !matches!(byte, b'\n' | b'\r')).collect())
            }
        }
    }
}
