//! Converters for strings, bytes, and single numbers in big-endian bytes.

use std::sync::Arc;

use super::Converter;
use crate::{
    Error, Plugins, Result, Setting,
    data::{Bytes, Data, Kind, Schema, Value},
};

/// A converter for one primitive type.
struct Plain(Arc<Schema>);

pub(super) fn register(plugins: &mut Plugins) {
    for (class, kind) in [
        ("storage.String", Kind::String),
        ("converters.ByteArray", Kind::Bytes),
        ("converters.Boolean", Kind::Boolean),
        ("converters.Short", Kind::Int16),
        ("converters.Integer", Kind::Int32),
        ("converters.Long", Kind::Int64),
        ("converters.Float", Kind::Float32),
        ("converters.Double", Kind::Float64),
    ] {
        let encoding = (kind == Kind::String)
            .then(|| Setting::choice("converter.encoding", &["UTF-8", "UTF8"], "Only UTF-8 is supported."));
        let schema = Arc::new(Schema::new(kind).optional());
        plugins.add_converter(
            &format!("org.apache.kafka.connect.{class}Converter"),
            Vec::from_iter(encoding),
            move |_| Ok(Plain(schema.clone())),
        );
    }
}

impl Converter for Plain {
    fn encode(&mut self, data: &Data) -> Result<Option<Bytes>> {
        let copy = Bytes::copy_from_slice;
        Ok(Some(match (&self.0.kind, &data.value) {
            (_, Value::Null) => return Ok(None),
            (Kind::String, Value::String(text)) => text.as_bytes().clone(),
            (Kind::String, _) => data.to_string().into(),
            (Kind::Bytes, Value::Bytes(bytes)) => bytes.clone(),
            (Kind::Boolean, Value::Bool(value)) => copy(&[u8::from(*value)]),
            (Kind::Int16, Value::Int(number)) if Kind::Int16.holds(*number) => {
                copy(&number.to_be_bytes()[6..])
            }
            (Kind::Int32, Value::Int(number)) if Kind::Int32.holds(*number) => {
                copy(&number.to_be_bytes()[4..])
            }
            (Kind::Int64, Value::Int(number)) => copy(&number.to_be_bytes()),
            (Kind::Float32, Value::Float(number)) => copy(&(*number as f32).to_be_bytes()),
            (Kind::Float64, Value::Float(number)) => copy(&number.to_be_bytes()),
            (kind, value) => {
                return Err(Error::record(format_args!(
                    "it is {} that does not fit {}: choose another converter",
                    value.describe(),
                    kind.name()
                )));
            }
        }))
    }

    fn decode(&mut self, bytes: &Bytes) -> Result<Data> {
        let (kind, all) = (&self.0.kind, &bytes[..]);
        let value =
            match kind {
                Kind::String => Some(Value::String(bytes.clone().try_into().map_err(|_| {
                    Error::record("it is not UTF-8: use ByteArrayConverter for binary data")
                })?)),
                Kind::Boolean => matches!(all, [0 | 1]).then(|| Value::Bool(all[0] == 1)),
                Kind::Int16 => all.try_into().ok().map(|all| Value::Int(i16::from_be_bytes(all).into())),
                Kind::Int32 => all.try_into().ok().map(|all| Value::Int(i32::from_be_bytes(all).into())),
                Kind::Int64 => all.try_into().ok().map(|all| Value::Int(i64::from_be_bytes(all))),
                Kind::Float32 => all.try_into().ok().map(|all| Value::Float(f32::from_be_bytes(all).into())),
                Kind::Float64 => all.try_into().ok().map(|all| Value::Float(f64::from_be_bytes(all))),
                _ => Some(Value::Bytes(bytes.clone())),
            };
        let why = || {
            format!(
                "its {} bytes are no {}: choose the converter that it was written with",
                all.len(),
                kind.name()
            )
        };
        Ok(Data::new(&self.0, value.ok_or_else(|| Error::Record(why()))?))
    }
}
