//! PostgreSQL's types as Debezium represents them. `read` parses the server's text, and `write` produces it.

pub(crate) mod compare;
mod fit;
mod read;
mod time;
pub(crate) mod write;

use ottla_connect::{
    Config,
    data::{DATE, Field, Kind, Schema, TIME, TIMESTAMP, Value},
};

pub(crate) use self::read::Loss;
use crate::UNAVAILABLE;

const VARIABLE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";
const POINT: &str = "io.debezium.data.geometry.Point";
const BITS: &str = "io.debezium.data.Bits";

/// How the text of a column becomes a value.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Form {
    Bool,
    Int,
    Float32,
    Float64,
    Text,
    /// Text whose trailing spaces do not count.
    Padded,
    /// The text itself as bytes, for a type that is not known.
    Raw,
    Bytea,
    Decimal {
        scale: i64,
    },
    VariableDecimal,
    DecimalText,
    /// An amount, which is then read in the inner form, and the decimal places of its currency.
    Money(Box<Form>, i64),
    Date,
    Time {
        is_micros: bool,
    },
    Timestamp {
        is_micros: bool,
    },
    ZonedTime,
    ZonedTimestamp {
        digits: usize,
    },
    Duration,
    /// The sink pads them to this length.
    Bits {
        length: usize,
    },
    Point,
    Hstore,
    Array(Box<Form>),
}

/// The type of a column.
#[derive(Clone)]
pub(crate) struct Mapping {
    pub(crate) form: Form,
    pub(crate) schema: Schema,
}

fn plain(form: Form, kind: Kind) -> Mapping {
    Mapping { form, schema: Schema::new(kind) }
}

fn named(form: Form, kind: Kind, name: &str) -> Mapping {
    Mapping { form, schema: Schema::logical(kind, &format!("io.debezium.{name}")) }
}

fn structure(form: Form, name: &str, doc: &str, fields: &[(&str, Kind, bool)]) -> Mapping {
    let fields = fields.iter().map(|(name, kind, is_optional)| {
        Field::new(*name, Schema { is_optional: *is_optional, ..Schema::new(kind.clone()) })
    });
    Mapping {
        form,
        schema: Schema { doc: Some(doc.into()), ..Schema::logical(Kind::Struct(fields.collect()), name) },
    }
}

fn decimal(config: &Config, precision: Option<i32>, scale: Option<i64>) -> Mapping {
    match scale {
        _ if config.is("decimal.handling.mode", "double") => plain(Form::Float64, Kind::Float64),
        _ if config.is("decimal.handling.mode", "string") => plain(Form::DecimalText, Kind::String),
        Some(scale) => {
            let schema = precision.iter().fold(Schema::decimal(scale), |schema, digits| {
                schema.with_parameter("connect.decimal.precision", digits)
            });
            Mapping { form: Form::Decimal { scale }, schema }
        }
        None => structure(
            Form::VariableDecimal,
            VARIABLE_DECIMAL,
            "Variable scaled decimal",
            &[("scale", Kind::Int32, false), ("value", Kind::Bytes, false)],
        ),
    }
}

impl Mapping {
    /// The mapping of a base type, by its name and its modifier, which is -1 if there is none. That of
    /// `money` is its decimal places.
    pub(crate) fn of(name: &str, modifier: i32, config: &Config) -> Option<Mapping> {
        let (is_connect, digits) =
            (config.is("time.precision.mode", "connect"), usize::try_from(modifier).unwrap_or(6));
        let connect = |form, kind, name| Mapping { form, schema: Schema::logical(kind, name) };
        Some(match name {
            "bool" => plain(Form::Bool, Kind::Boolean),
            "bit" if modifier == 1 => plain(Form::Bool, Kind::Boolean),
            "int2" => plain(Form::Int, Kind::Int16),
            "int4" => plain(Form::Int, Kind::Int32),
            "int8" | "oid" => plain(Form::Int, Kind::Int64),
            "float4" => plain(Form::Float32, Kind::Float32),
            "float8" => plain(Form::Float64, Kind::Float64),
            // The scale has eleven bits, with a sign.
            "numeric" if 4 <= modifier => decimal(
                config,
                Some((modifier - 4) >> 16),
                Some(i64::from((((modifier - 4) & 0x7ff) ^ 0x400) - 0x400)),
            ),
            "numeric" => decimal(config, None, None),
            "money" => {
                let places = u8::try_from(modifier).unwrap_or(2).into();
                let Mapping { form, schema } = decimal(config, None, Some(places));
                Mapping { form: Form::Money(form.into(), places), schema }
            }
            "bpchar" => plain(Form::Padded, Kind::String),
            "text" | "varchar" | "char" | "name" | "citext" | "inet" | "cidr" | "macaddr" | "macaddr8" => {
                plain(Form::Text, Kind::String)
            }
            "int4range" | "int8range" | "numrange" | "daterange" | "tsrange" | "tstzrange" => {
                plain(Form::Text, Kind::String)
            }
            "bytea" => plain(Form::Bytea, Kind::Bytes),
            "uuid" => named(Form::Text, Kind::String, "data.Uuid"),
            "json" | "jsonb" => named(Form::Text, Kind::String, "data.Json"),
            "hstore" => named(Form::Hstore, Kind::String, "data.Json"),
            "xml" => named(Form::Text, Kind::String, "data.Xml"),
            "ltree" => named(Form::Text, Kind::String, "data.Ltree"),
            "tsvector" => named(Form::Text, Kind::String, "data.Tsvector"),
            "date" if is_connect => connect(Form::Date, Kind::Int32, DATE),
            "date" => named(Form::Date, Kind::Int32, "time.Date"),
            "time" if is_connect => connect(Form::Time { is_micros: false }, Kind::Int32, TIME),
            "time" if digits <= 3 && config.is("time.precision.mode", "adaptive") => {
                named(Form::Time { is_micros: false }, Kind::Int32, "time.Time")
            }
            "time" => named(Form::Time { is_micros: true }, Kind::Int64, "time.MicroTime"),
            "timestamp" if is_connect => {
                connect(Form::Timestamp { is_micros: false }, Kind::Int64, TIMESTAMP)
            }
            "timestamp" if digits <= 3 => {
                named(Form::Timestamp { is_micros: false }, Kind::Int64, "time.Timestamp")
            }
            "timestamp" => named(Form::Timestamp { is_micros: true }, Kind::Int64, "time.MicroTimestamp"),
            "timetz" => named(Form::ZonedTime, Kind::String, "time.ZonedTime"),
            "timestamptz" => named(Form::ZonedTimestamp { digits }, Kind::String, "time.ZonedTimestamp"),
            "interval" if config.is("interval.handling.mode", "string") => {
                named(Form::Text, Kind::String, "time.Interval")
            }
            "interval" => named(Form::Duration, Kind::Int64, "time.MicroDuration"),
            "bit" | "varbit" => Mapping {
                form: Form::Bits { length: u16::try_from(modifier).unwrap_or(1).into() },
                schema: Schema::logical(Kind::Bytes, BITS)
                    .with_parameter("length", if modifier < 0 { i32::MAX } else { modifier }),
            },
            "point" => structure(
                Form::Point,
                POINT,
                "Geometry (POINT)",
                &[
                    ("x", Kind::Float64, false),
                    ("y", Kind::Float64, false),
                    ("wkb", Kind::Bytes, true),
                    ("srid", Kind::Int32, true),
                ],
            ),
            _ => return None,
        })
    }

    /// The mapping of any other type: its text, which Debezium's `include.unknown.datatypes` asks for as bytes.
    pub(crate) fn unknown(as_bytes: bool) -> Mapping {
        if as_bytes { plain(Form::Raw, Kind::Bytes) } else { plain(Form::Text, Kind::String) }
    }

    pub(crate) fn is_padded(&self) -> bool {
        self.form == Form::Padded || matches!(&self.form, Form::Array(of) if **of == Form::Padded)
    }

    pub(crate) fn enumeration(labels: &[String]) -> Mapping {
        let Mapping { form, schema } = named(Form::Text, Kind::String, "data.Enum");
        Mapping { form, schema: schema.with_parameter("allowed", labels.join(",")) }
    }

    pub(crate) fn array(self) -> Mapping {
        plain(Form::Array(self.form.into()), Kind::Array(self.schema.optional().into()))
    }

    /// What a required column has in the old row of a delete, where PostgreSQL sends only the key.
    pub(crate) fn zero(&self) -> Value {
        match self.form {
            Form::ZonedTimestamp { .. } => Value::text("1970-01-01T00:00:00Z"),
            Form::ZonedTime => Value::text("00:00:00Z"),
            _ => zero(&self.schema),
        }
    }
}

fn zero(schema: &Schema) -> Value {
    match &schema.kind {
        _ if schema.is_optional => Value::Null,
        Kind::Boolean => Value::Bool(false),
        Kind::Float32 | Kind::Float64 => Value::Float(0.0),
        Kind::String => Value::text(""),
        Kind::Bytes => Value::Bytes(vec![0; usize::from(schema.scale().is_some())].into()),
        Kind::Array(_) => Value::Array(Vec::new()),
        Kind::Struct(_) if schema.name.as_deref() == Some(VARIABLE_DECIMAL) => {
            Value::Struct(vec![Value::Int(0), Value::Bytes(vec![0].into())])
        }
        Kind::Struct(fields) => Value::Struct(fields.iter().map(|field| zero(&field.schema)).collect()),
        _ => Value::Int(0),
    }
}

/// The placeholder for an unchanged value of a type, if the type has one.
pub(crate) fn unavailable(schema: &Schema) -> Option<Value> {
    let numbers = |make: fn(u8) -> Value| Value::Array(UNAVAILABLE.bytes().map(make).collect());
    Some(match &schema.kind {
        Kind::String => Value::text(ottla_connect::data::Str::from_static(UNAVAILABLE)),
        Kind::Bytes => Value::Bytes(UNAVAILABLE.into()),
        Kind::Array(of) if matches!(of.kind, Kind::Int16 | Kind::Int32 | Kind::Int64) => {
            numbers(|byte| Value::Int(byte.into()))
        }
        Kind::Array(of) if matches!(of.kind, Kind::Float32 | Kind::Float64) => {
            numbers(|byte| Value::Float(byte.into()))
        }
        Kind::Array(of) => Value::Array(vec![unavailable(of)?]),
        _ => return None,
    })
}

/// Whether a value is such a placeholder. Without a schema, bytes are in Base64.
pub(crate) fn is_unavailable(value: &Value) -> bool {
    match value {
        Value::String(text) => [UNAVAILABLE, "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="].contains(&&**text),
        Value::Bytes(bytes) => bytes == UNAVAILABLE,
        Value::Array(items) if let [only] = &items[..] => is_unavailable(only),
        Value::Array(items) => {
            items.len() == UNAVAILABLE.len()
                && items
                    .iter()
                    .zip(UNAVAILABLE.bytes())
                    .all(|(item, byte)| [Value::Int(byte.into()), Value::Float(byte.into())].contains(item))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests;
