//! Reads JSON by a schema. Numbers stay text until their type is known, so a decimal keeps all its digits.

use std::{borrow::Cow, cell::Cell, fmt};

use base64::prelude::*;
use serde::{Deserialize, Deserializer, de};
use serde_json::value::RawValue;

use super::{Decimals, Dialect, numbers};
use crate::{
    Error, Result,
    data::{Kind, Schema, Value},
    error::shown,
};

const IMPLIED_MAX: usize = 250_000;

#[derive(Deserialize)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

struct Members;

impl<'de> de::Visitor<'de> for Members {
    type Value = Vec<(Cow<'de, str>, &'de str)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: de::MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
        let mut all = Vec::new();
        while let Some((Name(name), raw)) = entries.next_entry::<_, &RawValue>()? {
            all.push((name, raw.get()));
        }
        Ok(all)
    }
}

/// The names of an object in their order, each with the text of its value.
pub(crate) fn members(text: &str) -> serde_json::Result<Vec<(Cow<'_, str>, &str)>> {
    let mut input = serde_json::Deserializer::from_str(text);
    let all = input.deserialize_map(Members)?;
    input.end().map(|()| all)
}

/// Reads JSON without a schema. A number that an int64 or a double cannot hold becomes a string of its digits.
pub(crate) fn read_with_long_numbers(json: &[u8]) -> Option<Value> {
    const DEPTH_MAX: usize = 64;
    fn read(text: &str, depth: usize) -> Option<Value> {
        match text.as_bytes().first().filter(|_| depth < DEPTH_MAX)? {
            b'{' => members(text)
                .ok()?
                .iter()
                .map(|(name, value)| Some((Value::text(&**name), read(value, depth + 1)?)))
                .collect::<Option<_>>()
                .map(Value::Map),
            b'[' => serde_json::from_str::<Vec<&RawValue>>(text)
                .ok()?
                .iter()
                .map(|item| read(item.get(), depth + 1))
                .collect::<Option<_>>()
                .map(Value::Array),
            b'-' | b'0'..=b'9' => {
                Some(Dialect::default().read(None, text).unwrap_or_else(|_| Value::text(text)))
            }
            _ => Dialect::default().read(None, text).ok(),
        }
    }
    read(serde_json::from_slice::<&RawValue>(json).ok()?.get(), 0)
}

impl Dialect {
    /// Reads a value. Where the schema has a string, other JSON is taken as its text.
    ///
    /// # Errors
    /// The text is not JSON, does not fit the schema, or has a field that the schema would lose.
    pub fn read(self, schema: Option<&Schema>, text: &str) -> Result<Value> {
        self.read_within(schema, text, IMPLIED_MAX)
    }

    /// The same with a limit on the values that the text only implies.
    pub(super) fn read_within(
        self,
        schema: Option<&Schema>,
        text: &str,
        implied_max: usize,
    ) -> Result<Value> {
        Reader { dialect: self, budget: implied_max.into() }.read(schema, text)
    }
}

/// Missing fields and defaults let a small record stand for any amount of data, so they are counted.
struct Reader {
    dialect: Dialect,
    budget: Cell<usize>,
}

impl Reader {
    fn imply(&self, value: &Value) -> Result<Value> {
        self.charge(value).map(|()| value.clone())
    }

    fn charge(&self, value: &Value) -> Result<()> {
        self.budget.set(
            self.budget
                .get()
                .checked_sub(1)
                .ok_or_else(|| Error::record("it leaves too many values to defaults"))?,
        );
        match value {
            Value::Array(items) | Value::Struct(items) => items.iter().try_for_each(|item| self.charge(item)),
            Value::Map(entries) => {
                entries.iter().try_for_each(|(key, value)| self.charge(key).and_then(|()| self.charge(value)))
            }
            _ => Ok(()),
        }
    }

    fn read(&self, schema: Option<&Schema>, text: &str) -> Result<Value> {
        let Some(schema) = schema else {
            let value = serde_json::from_str(text)
                .map_err(|e| Error::record(format_args!("it is not valid JSON ({e})")))?;
            return match numbers::has_float(&value).then(|| numbers::first_rounded(text)).flatten() {
                Some(number) => Err(Error::record(format_args!(
                    "the number {} would be rounded, because without a schema it is read as a double: write it as a string, or give it a decimal schema",
                    shown(number)
                ))),
                None => Ok(value),
            };
        };
        let text = text.trim();
        let misfit =
            || Error::record(format_args!("expected {}, but found {}", schema.kind.name(), shown(text)));
        let string = || serde_json::from_str::<Name<'_>>(text).ok().map(|name| name.0);
        let list = |text| serde_json::from_str::<Vec<&RawValue>>(text).map_err(|_| misfit());
        if text == "null" {
            return match &schema.default {
                Some(default) if self.dialect.replaces_null || !schema.is_optional => self.imply(default),
                _ if schema.is_optional => Ok(Value::Null),
                _ => Err(misfit()),
            };
        }
        let value = match &schema.kind {
            Kind::Boolean => text.parse().ok().map(Value::Bool),
            Kind::Int8 | Kind::Int16 | Kind::Int32 | Kind::Int64 => text
                .strip_suffix(".0")
                .unwrap_or(text)
                .parse()
                .ok()
                .filter(|number| schema.kind.holds(*number))
                .map(Value::Int),
            Kind::Float32 => {
                text.trim_matches('"').parse::<f32>().ok().map(|number| Value::Float(number.into()))
            }
            Kind::Float64 => text.trim_matches('"').parse().ok().map(Value::Float),
            Kind::String => Some(Value::text(string().as_deref().unwrap_or(text))),
            Kind::Bytes => match (string(), schema.scale()) {
                (None, scale) => scale.and_then(|scale| Value::decimal(text, scale)),
                (Some(digits), Some(scale)) if self.dialect.decimals == Decimals::Text => {
                    Value::decimal(&digits, scale)
                }
                (Some(text), _) if self.dialect.has_latin1_bytes => {
                    text.chars().map(|c| u8::try_from(c).ok()).collect::<Option<_>>().map(Value::Bytes)
                }
                (Some(text), _) => {
                    BASE64_STANDARD.decode(&*text).ok().map(|bytes| Value::Bytes(bytes.into()))
                }
            },
            Kind::Array(of) => Some(Value::Array(
                list(text)?.iter().map(|item| self.read(Some(of), item.get())).collect::<Result<_>>()?,
            )),
            Kind::Map(keys, values) => {
                let entry =
                    |key: &str, value| Ok((self.read(Some(keys), key)?, self.read(Some(values), value)?));
                let entries: Result<_> = match members(text) {
                    Ok(all) if keys.kind == Kind::String => all
                        .iter()
                        .map(|(key, value)| Ok((Value::text(&**key), self.read(Some(values), value)?)))
                        .collect(),
                    Ok(all) => all.iter().map(|(key, value)| entry(key, value)).collect(),
                    Err(_) => list(text)?
                        .iter()
                        .map(|pair| match list(pair.get())?[..] {
                            [key, value] => entry(key.get(), value.get()),
                            _ => Err(misfit()),
                        })
                        .collect(),
                };
                Some(Value::Map(entries?))
            }
            Kind::Struct(_) => Some(self.read_struct(schema, members(text).map_err(|_| misfit())?)?),
        };
        value.ok_or_else(misfit)
    }

    fn read_struct(&self, schema: &Schema, mut members: Vec<(Cow<'_, str>, &str)>) -> Result<Value> {
        // Members are usually in the order of the fields, so each is then found at the end.
        members.reverse();
        let mut values = Vec::with_capacity(schema.fields().len());
        for field in schema.fields() {
            let given =
                members.iter().rposition(|(name, _)| **name == *field.name).map(|at| members.remove(at).1);
            values.push(match (given, &field.schema.default) {
                (None, Some(default)) => self.imply(default)?,
                (None, None) if field.schema.is_optional => self.imply(&Value::Null)?,
                _ => self
                    .read(Some(&field.schema), given.unwrap_or("null"))
                    .map_err(|e| e.within(format_args!("field '{}'", field.name)))?,
            });
        }
        match members.last() {
            Some((name, _)) => Err(Error::record(format_args!("its schema has no field '{}'", shown(name)))),
            None => Ok(Value::Struct(values)),
        }
    }
}
