//! `SimpleHeaderConverter`: writes text, and infers a type when it reads.

use std::sync::Arc;

use super::Converter;
use crate::{
    Result,
    data::{Bytes, DATE, Data, Kind, Schema, Str, TIMESTAMP, Value},
    json::Dialect,
};

pub(crate) const CLASS: &str = "org.apache.kafka.connect.storage.SimpleHeaderConverter";

pub(crate) struct HeaderConverter {
    string: Arc<Schema>,
}

impl Default for HeaderConverter {
    fn default() -> HeaderConverter {
        HeaderConverter { string: Schema::new(Kind::String).into() }
    }
}

fn infer(text: &str) -> Option<Data> {
    let of = |schema: Schema, value| Some(Data { schema: Some(schema.into()), value });
    if text.starts_with(['{', '[']) {
        return Dialect::default().read(None, text).ok().map(Data::schemaless);
    }
    if let Ok(value) = text.parse() {
        return of(Schema::new(Kind::Boolean), Value::Bool(value));
    }
    if let Ok(number) = text.parse() {
        let kind = [Kind::Int8, Kind::Int16, Kind::Int32, Kind::Int64]
            .into_iter()
            .find(|kind| kind.holds(number))?;
        return of(Schema::new(kind), Value::Int(number));
    }
    if let Some(number) = text.parse::<f64>().ok().filter(|number| number.is_finite()) {
        return of(
            Schema::new(if f64::from(number as f32) == number { Kind::Float32 } else { Kind::Float64 }),
            Value::Float(number),
        );
    }
    match text.len() {
        10 => of(
            Schema::logical(Kind::Int32, DATE),
            Value::Int(format!("{text}T00:00Z").parse::<jiff::Timestamp>().ok()?.as_second() / 86_400),
        ),
        24 => of(
            Schema::logical(Kind::Int64, TIMESTAMP),
            Value::Int(text.parse::<jiff::Timestamp>().ok()?.as_millisecond()),
        ),
        _ => None,
    }
}

impl Converter for HeaderConverter {
    fn encode(&mut self, data: &Data) -> Result<Option<Bytes>> {
        Ok(Some(match &data.value {
            Value::Null => return Ok(None),
            Value::String(text) => text.as_bytes().clone(),
            Value::Array(_) | Value::Map(_) | Value::Struct(_) => {
                let mut json = Vec::new();
                Dialect::NUMERIC.write_data(data, &mut json)?;
                json.into()
            }
            _ => data.to_string().into(),
        }))
    }

    /// A type is inferred only if it would be written as the same text, so `007` stays a string.
    fn decode(&mut self, bytes: &Bytes) -> Result<Data> {
        let Ok(text) = Str::try_from(bytes.clone()) else {
            return Ok(Data::schemaless(Value::Bytes(bytes.clone())));
        };
        let inferred = infer(&text).filter(|data| data.schema.is_none() || data.to_string() == *text);
        Ok(inferred.unwrap_or_else(|| Data::new(&self.string, Value::String(text))))
    }
}
