//! Schemas, and a cache for what is derived from them.

use std::{collections::BTreeMap, sync::Arc};

use super::{Str, Value};
use crate::Result;

/// The logical type of an unscaled number in big-endian bytes, with the parameter `scale`.
pub const DECIMAL: &str = "org.apache.kafka.connect.data.Decimal";
/// The logical type of the days since 1970.
pub const DATE: &str = "org.apache.kafka.connect.data.Date";
/// The logical type of the milliseconds of a day.
pub const TIME: &str = "org.apache.kafka.connect.data.Time";
/// The logical type of the milliseconds since 1970.
pub const TIMESTAMP: &str = "org.apache.kafka.connect.data.Timestamp";

/// Connect's types.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Kind {
    Boolean,
    Int8,
    Int16,
    Int32,
    Int64,
    Float32,
    Float64,
    String,
    Bytes,
    Array(Arc<Schema>),
    /// The schemas of the keys and of the values.
    Map(Arc<Schema>, Arc<Schema>),
    Struct(Vec<Field>),
}

impl Kind {
    /// The type's name in JSON.
    pub fn name(&self) -> &'static str {
        match self {
            Kind::Boolean => "boolean",
            Kind::Int8 => "int8",
            Kind::Int16 => "int16",
            Kind::Int32 => "int32",
            Kind::Int64 => "int64",
            Kind::Float32 => "float",
            Kind::Float64 => "double",
            Kind::String => "string",
            Kind::Bytes => "bytes",
            Kind::Array(_) => "array",
            Kind::Map(..) => "map",
            Kind::Struct(_) => "struct",
        }
    }

    /// The primitive type of a name.
    pub fn primitive(name: &str) -> Option<Kind> {
        Some(match name {
            "boolean" => Kind::Boolean,
            "int8" => Kind::Int8,
            "int16" => Kind::Int16,
            "int32" => Kind::Int32,
            "int64" => Kind::Int64,
            "float" | "float32" => Kind::Float32,
            "double" | "float64" => Kind::Float64,
            "string" => Kind::String,
            "bytes" => Kind::Bytes,
            _ => return None,
        })
    }

    /// Whether this is an integer type that can hold the number.
    pub fn holds(&self, number: i64) -> bool {
        match self {
            Kind::Int8 => i8::try_from(number).is_ok(),
            Kind::Int16 => i16::try_from(number).is_ok(),
            Kind::Int32 => i32::try_from(number).is_ok(),
            kind => *kind == Kind::Int64,
        }
    }
}

/// A field of a struct.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub struct Field {
    pub name: Str,
    pub schema: Arc<Schema>,
}

impl Field {
    /// Creates a field.
    pub fn new(name: impl Into<Str>, schema: impl Into<Arc<Schema>>) -> Field {
        Field { name: name.into(), schema: schema.into() }
    }
}

/// A type with its attributes. Use one `Arc` for all records of a kind: converters cache their work by its address.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs)]
pub struct Schema {
    pub name: Option<String>,
    pub is_optional: bool,
    pub kind: Kind,
    pub version: Option<i32>,
    pub doc: Option<String>,
    pub parameters: Vec<(String, String)>,
    pub default: Option<Value>,
}

/// This lets `Arc` compare addresses first. A default of NaN only makes equal schemas look different.
impl Eq for Schema {}

impl Schema {
    /// A required type without a name.
    pub fn new(kind: Kind) -> Schema {
        Schema {
            kind,
            is_optional: false,
            name: None,
            version: None,
            doc: None,
            parameters: Vec::new(),
            default: None,
        }
    }

    /// A logical type, in version 1.
    pub fn logical(kind: Kind, name: &str) -> Schema {
        Schema { version: Some(1), ..Schema::new(kind).named(name) }
    }

    /// A decimal with so many digits after the point.
    pub fn decimal(scale: i64) -> Schema {
        Schema::logical(Kind::Bytes, DECIMAL).with_parameter("scale", scale)
    }

    /// Allows null.
    pub fn optional(self) -> Schema {
        Schema { is_optional: true, ..self }
    }

    /// Sets the name.
    pub fn named(self, name: impl Into<String>) -> Schema {
        Schema { name: Some(name.into()), ..self }
    }

    /// Adds a parameter.
    pub fn with_parameter(mut self, name: &str, value: impl ToString) -> Schema {
        self.parameters.push((name.into(), value.to_string()));
        self
    }

    /// The value of a parameter.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters.iter().find(|(own, _)| own == name).map(|(_, value)| &**value)
    }

    /// The fields of a struct; none for other types.
    pub fn fields(&self) -> &[Field] {
        if let Kind::Struct(fields) = &self.kind { fields } else { &[] }
    }
}

/// Remembers something for each schema, by its address.
pub struct SchemaCache<T>(BTreeMap<usize, (Arc<Schema>, T)>);

impl<T> Default for SchemaCache<T> {
    fn default() -> Self {
        SchemaCache(BTreeMap::new())
    }
}

impl<T> SchemaCache<T> {
    const ENTRIES_MAX: usize = 1_000;

    /// What is known for a schema, after `make` has supplied it if necessary.
    pub fn get_or(&mut self, schema: &Arc<Schema>, make: impl FnOnce() -> Result<T>) -> Result<&T> {
        let address = Arc::as_ptr(schema).addr();
        if !self.0.contains_key(&address) {
            if Self::ENTRIES_MAX <= self.0.len() {
                self.0.clear();
            }
            // The clone keeps another schema from getting the address.
            self.0.insert(address, (schema.clone(), make()?));
        }
        Ok(&self.0[&address].1)
    }
}
