//! Values as text, in the form that Kafka Connect's `StringConverter` and file sink write.

use std::fmt::{self, Write};

use base64::prelude::*;

use super::{DATE, Data, Kind, Schema, TIME, TIMESTAMP, Value};

impl fmt::Display for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_text(f, self.schema.as_deref(), &self.value)
    }
}

/// Java writes an exponent outside of this range, and always a fraction.
fn write_float(out: &mut dyn Write, number: f64, is_single: bool) -> fmt::Result {
    let is_plain = number == 0.0 || !number.is_finite() || (1e-3..1e7).contains(&number.abs());
    let text = match (is_single, is_plain) {
        (true, true) => format!("{:?}", number as f32),
        (false, true) => format!("{number:?}"),
        (true, false) => format!("{:E}", number as f32),
        (false, false) => format!("{number:E}"),
    };
    out.write_str(&if text.contains('.') {
        text
    } else {
        text.replace('E', ".0E").replace("inf", "Infinity")
    })
}

fn time(name: &str, number: i64) -> Option<String> {
    let (millis, format) = match name {
        DATE => (number.checked_mul(86_400_000)?, "%Y-%m-%d"),
        TIME => (number, "%H:%M:%S%.3fZ"),
        TIMESTAMP => (number, "%Y-%m-%dT%H:%M:%S%.3fZ"),
        _ => return None,
    };
    Some(jiff::Timestamp::from_millisecond(millis).ok()?.strftime(format).to_string())
}

fn write_text(out: &mut dyn Write, schema: Option<&Schema>, value: &Value) -> fmt::Result {
    let kind = schema.map(|schema| &schema.kind);
    let separator = |at: usize, text| if at == 0 { "" } else { text };
    match value {
        Value::Null => out.write_str("null"),
        Value::Bool(value) => write!(out, "{value}"),
        Value::Int(number) => match schema.and_then(|schema| time(schema.name.as_ref()?, *number)) {
            Some(text) => out.write_str(&text),
            None => write!(out, "{number}"),
        },
        Value::Float(number) => write_float(out, *number, kind == Some(&Kind::Float32)),
        Value::String(text) => out.write_str(text),
        Value::Bytes(bytes) => {
            out.write_str(&match schema.and_then(|schema| value.to_decimal(schema.scale()?)) {
                Some(number) => number.to_plain_string(),
                None => BASE64_STANDARD.encode(bytes),
            })
        }
        Value::Array(items) => {
            let of = if let Some(Kind::Array(of)) = kind { Some(&**of) } else { None };
            out.write_char('[')?;
            for (at, item) in items.iter().enumerate() {
                out.write_str(separator(at, ", "))?;
                write_text(out, of, item)?;
            }
            out.write_char(']')
        }
        Value::Map(entries) => {
            let (keys, values) = if let Some(Kind::Map(keys, values)) = kind {
                (Some(&**keys), Some(&**values))
            } else {
                (None, None)
            };
            out.write_char('{')?;
            for (at, (key, value)) in entries.iter().enumerate() {
                out.write_str(separator(at, ", "))?;
                write_text(out, keys, key)?;
                out.write_char('=')?;
                write_text(out, values, value)?;
            }
            out.write_char('}')
        }
        Value::Struct(values) => {
            out.write_str("Struct{")?;
            let fields = schema.map_or(&[][..], Schema::fields).iter().zip(values);
            for (at, (field, value)) in fields.filter(|(_, value)| **value != Value::Null).enumerate() {
                write!(out, "{}{}=", separator(at, ","), field.name)?;
                write_text(out, Some(&field.schema), value)?;
            }
            out.write_char('}')
        }
    }
}
