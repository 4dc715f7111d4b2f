//! Connect's data model: records whose keys and values may have a schema.

mod decimal;
mod schema;
#[doc(hidden)]
pub mod temporal;
mod text;
mod value;

use std::sync::Arc;

pub use bigdecimal::BigDecimal;
pub use ottla_client::{Bytes, Str};

pub use self::{
    schema::{DATE, DECIMAL, Field, Kind, Schema, SchemaCache, TIME, TIMESTAMP},
    value::Value,
};

/// A value, and its schema if it has one.
#[derive(Clone, Debug, Default, PartialEq)]
#[allow(missing_docs)]
pub struct Data {
    pub schema: Option<Arc<Schema>>,
    pub value: Value,
}

impl Data {
    /// A value with a schema.
    pub fn new(schema: &Arc<Schema>, value: Value) -> Data {
        Data { schema: Some(schema.clone()), value }
    }

    /// A value without one. An object is a [`Value::Map`].
    pub fn schemaless(value: Value) -> Data {
        Data { schema: None, value }
    }

    /// Whether the value is null.
    pub fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    /// The name of the schema, which also identifies a logical type. It is empty if there is none.
    pub fn name(&self) -> &str {
        self.schema.as_ref().and_then(|schema| schema.name.as_deref()).unwrap_or_default()
    }

    /// The members of a struct, or of a map with text keys.
    pub fn fields(&self) -> Option<Vec<(Str, Data)>> {
        match (&self.value, self.schema.as_ref().map(|schema| &schema.kind)) {
            (Value::Struct(values), Some(Kind::Struct(fields))) => Some(
                fields
                    .iter()
                    .zip(values)
                    .map(|(field, value)| (field.name.clone(), Data::new(&field.schema, value.clone())))
                    .collect(),
            ),
            (Value::Map(entries), kind) => {
                let schema = if let Some(Kind::Map(_, values)) = kind { Some(values) } else { None };
                let member = |(key, value): &(Value, Value)| match key {
                    Value::String(name) => {
                        Some((name.clone(), Data { schema: schema.cloned(), value: value.clone() }))
                    }
                    _ => None,
                };
                entries.iter().map(member).collect()
            }
            _ => None,
        }
    }

    /// One member of a struct or a map.
    pub fn field(&self, name: &str) -> Option<Data> {
        match (&self.value, self.schema.as_ref().map(|schema| &schema.kind)) {
            (Value::Struct(values), Some(Kind::Struct(fields))) => {
                let at = fields.iter().position(|field| field.name == name)?;
                Some(Data::new(&fields[at].schema, values.get(at)?.clone()))
            }
            _ => self.fields()?.into_iter().find(|(own, _)| own == name).map(|(_, data)| data),
        }
    }
}

/// A record on its way from a source or to a sink.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Record {
    /// The topic. In a sink, transforms may have changed it.
    pub topic: Str,
    /// A source leaves it out to let the key choose.
    pub partition: Option<i32>,
    /// The offset, in a sink.
    pub offset: Option<i64>,
    /// Milliseconds since 1970. A source leaves it out for the current time.
    pub timestamp: Option<i64>,
    /// The key.
    pub key: Data,
    /// The value. Null without a schema is a tombstone.
    pub value: Data,
    /// The headers.
    pub headers: Vec<(Str, Data)>,
    /// The text of a JSON value with numbers that `value` holds as doubles or as strings, which lose their spelling.
    pub(crate) exact_json: Option<Bytes>,
}

impl Record {
    /// A record without a key.
    pub fn new(topic: impl Into<Str>, value: Data) -> Record {
        Record { topic: topic.into(), value, ..Record::default() }
    }

    /// Sets the key.
    pub fn with_key(self, key: Data) -> Record {
        Record { key, ..self }
    }
}
