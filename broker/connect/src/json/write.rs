//! Writes a value as JSON, and checks it against its schema on the way.

use base64::prelude::*;
use serde::Serialize;

use super::{Decimals, Dialect};
use crate::{
    Error, Result,
    data::{Data, Kind, Schema, Value},
};

pub(super) fn put(out: &mut Vec<u8>, value: &(impl Serialize + ?Sized)) {
    serde_json::to_writer(out, value).expect("memory accepts any primitive");
}

/// Ends a list in which each item is followed by a comma.
pub(super) fn close(out: &mut Vec<u8>, bracket: u8) {
    out.pop_if(|last| *last == b',');
    out.push(bracket);
}

/// Appends valid JSON without the white space between its tokens.
pub(crate) fn write_compact(json: &[u8], out: &mut Vec<u8>) {
    let mut is_in_string = false;
    let mut is_escaped = false;
    for &byte in json {
        if is_in_string || !byte.is_ascii_whitespace() {
            out.push(byte);
        }
        is_in_string ^= byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
    }
}

impl Dialect {
    /// Appends a value to `out`.
    ///
    /// # Errors
    /// The value does not fit the schema.
    pub fn write(self, schema: Option<&Schema>, value: &Value, out: &mut Vec<u8>) -> Result<()> {
        match (value, schema.map(|schema| &schema.kind)) {
            (Value::Null, _) => match schema {
                Some(Schema { default: Some(default), is_optional, .. })
                    if (self.replaces_null || !is_optional) && *default != Value::Null =>
                {
                    self.write(schema, default, out)?
                }
                Some(Schema { is_optional: false, .. }) => {
                    return Err(Error::record("the value is null, but its schema requires one"));
                }
                _ => out.extend_from_slice(b"null"),
            },
            (Value::Bool(value), None | Some(Kind::Boolean)) => put(out, value),
            (Value::Int(number), kind) if kind.is_none_or(|kind| kind.holds(*number)) => put(out, number),
            (Value::Float(number), None | Some(Kind::Float32 | Kind::Float64)) if !number.is_finite() => {
                put(out, &number.to_string().replace("inf", "Infinity"))
            }
            (Value::Float(number), Some(Kind::Float32)) => put(out, &(*number as f32)),
            (Value::Float(number), None | Some(Kind::Float64)) => put(out, number),
            (Value::String(text), None | Some(Kind::String)) => put(out, &**text),
            (Value::Bytes(bytes), None | Some(Kind::Bytes)) => {
                match schema.filter(|_| self.decimals != Decimals::Base64).and_then(Schema::scale) {
                    Some(scale) => {
                        let digits = value
                            .to_decimal(scale)
                            .ok_or_else(|| Error::record("the decimal has too many digits"))?
                            .to_plain_string();
                        if self.decimals == Decimals::Text {
                            put(out, &digits)
                        } else {
                            out.extend(digits.bytes())
                        }
                    }
                    None if self.has_latin1_bytes => {
                        put(out, &bytes.iter().copied().map(char::from).collect::<String>())
                    }
                    None => put(out, &BASE64_STANDARD.encode(bytes)),
                }
            }
            (Value::Array(items), None) => self.write_array(None, items, out)?,
            (Value::Array(items), Some(Kind::Array(of))) => self.write_array(Some(of), items, out)?,
            (Value::Map(entries), None) => self.write_map([None; 2], entries, out)?,
            (Value::Map(entries), Some(Kind::Map(keys, values))) => {
                self.write_map([Some(keys), Some(values)], entries, out)?
            }
            (Value::Struct(values), Some(Kind::Struct(fields))) if fields.len() == values.len() => {
                out.push(b'{');
                for (field, value) in fields.iter().zip(values) {
                    put(out, &*field.name);
                    out.push(b':');
                    self.write(Some(&field.schema), value, out)
                        .map_err(|e| e.within(format_args!("field '{}'", field.name)))?;
                    out.push(b',');
                }
                close(out, b'}');
            }
            (value, kind) => {
                let kind = kind.map_or("missing", Kind::name);
                return Err(Error::record(format_args!(
                    "the value is {} that does not fit its schema ({kind})",
                    value.describe()
                )));
            }
        }
        Ok(())
    }

    /// Appends a value by its own schema.
    pub(crate) fn write_data(self, data: &Data, out: &mut Vec<u8>) -> Result<()> {
        self.write(data.schema.as_deref(), &data.value, out)
    }

    fn write_array(self, of: Option<&Schema>, items: &[Value], out: &mut Vec<u8>) -> Result<()> {
        out.push(b'[');
        for item in items {
            self.write(of, item, out)?;
            out.push(b',');
        }
        close(out, b']');
        Ok(())
    }

    /// A map with other keys than strings is an array of pairs.
    fn write_map(
        self,
        [keys, values]: [Option<&Schema>; 2],
        entries: &[(Value, Value)],
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let is_object = keys.is_none_or(|keys| keys.kind == Kind::String)
            && entries.iter().all(|(key, _)| key.as_str().is_some());
        let [open, before, between, after, end] =
            if is_object { ["{", "", ":", ",", "}"] } else { ["[", "[", ",", "],", "]"] }.map(str::as_bytes);
        out.extend_from_slice(open);
        for (key, value) in entries {
            out.extend_from_slice(before);
            self.write(keys, key, out)?;
            out.extend_from_slice(between);
            self.write(values, value, out)?;
            out.extend_from_slice(after);
        }
        close(out, end[0]);
        Ok(())
    }
}
