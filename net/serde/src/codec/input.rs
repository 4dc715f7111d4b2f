//! The values that encoders take. `serde_json::Value` rounds a number to 64 bits, so they take [`Json`], which keeps its text.

use ottla_schema::json::{Json, Object};
use serde::de::IgnoredAny;
use serde_json::Value;

use crate::{Error, Result};

/// Above the deepest value that Avro and Protobuf accept.
const DEPTH_MAX: usize = 256;
/// A parsed value takes up to 50 times the memory of its text. This keeps it to a few hundred megabytes.
const PARTS_MAX: usize = 4 << 20;
/// The parts that an array or an object counts as, for its allocations.
const CONTAINER_PARTS: usize = 8;

/// Where the numbers of a value come from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Numbers {
    /// From text.
    Exact,
    /// From `f64`, unless they are integers.
    Rounded,
}

/// Parses JSON for [`Serializer::serialize_exact`](crate::Serializer::serialize_exact). Numbers stay as they are written.
///
/// # Errors
/// The text is not JSON, has a key twice in one object, is nested deeper than 256 levels, or has millions of parts.
pub fn parse_json(text: &[u8]) -> Result<Json> {
    let text = str::from_utf8(text).map_err(not_json)?;
    serde_json::from_str::<IgnoredAny>(text).map_err(not_json)?;
    // An array or an object takes two bytes, so a shorter text cannot exceed the limit.
    if text.len() > 2 * PARTS_MAX / CONTAINER_PARTS {
        check_parts(parts(text))?;
    }
    Tokens(text).value(0)
}

/// About the number of names and values in a JSON text.
pub(crate) fn parts(text: &str) -> usize {
    let mut count = 0;
    let mut is_in_string = false;
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' => _ = bytes.next(),
            b',' | b':' if !is_in_string => count += 1,
            b'[' | b'{' if !is_in_string => count += CONTAINER_PARTS,
            _ => {}
        }
    }
    count
}

pub(crate) fn check_parts(count: usize) -> Result<()> {
    if count > PARTS_MAX {
        return Err(Error::data(format_args!(
            "the value has {count} parts, counting an array or object as {CONTAINER_PARTS}, but the limit is {PARTS_MAX}: \
             split it into several records"
        )));
    }
    Ok(())
}

pub(super) fn not_json(why: impl std::fmt::Display) -> Error {
    Error::data(format_args!("the value is not JSON: {why}"))
}

/// The rest of a text that is known to be valid JSON.
struct Tokens<'a>(&'a str);

impl<'a> Tokens<'a> {
    /// Returns the first byte of the next value or closing bracket.
    fn peek(&mut self) -> u8 {
        self.0 = self.0.trim_start_matches([' ', '\t', '\n', '\r', ',', ':']);
        self.0.as_bytes()[0]
    }

    fn take(&mut self, length: usize) -> &'a str {
        let (token, rest) = self.0.split_at(length);
        self.0 = rest;
        token
    }

    fn string(&mut self) -> Result<String> {
        let (bytes, mut end, mut has_escapes) = (self.0.as_bytes(), 1, false);
        while bytes[end] != b'"' {
            has_escapes |= bytes[end] == b'\\';
            end += if bytes[end] == b'\\' { 2 } else { 1 };
        }
        let token = self.take(end + 1);
        if has_escapes { serde_json::from_str(token).map_err(not_json) } else { Ok(token[1..end].into()) }
    }

    fn value(&mut self, depth: usize) -> Result<Json> {
        if DEPTH_MAX < depth {
            return Err(Error::data(format_args!("the value is nested deeper than {DEPTH_MAX} levels")));
        }
        Ok(match self.peek() {
            b'"' => Json::String(self.string()?),
            b'[' => {
                let mut items = Vec::new();
                self.take(1);
                while self.peek() != b']' {
                    items.push(self.value(depth + 1)?);
                }
                self.take(1);
                Json::Array(items)
            }
            b'{' => {
                let mut members = Object::new();
                self.take(1);
                while self.peek() != b'}' {
                    let name = self.string()?;
                    if members.contains_key(&name) {
                        return Err(Error::data(format_args!("an object has the key '{name}' twice")));
                    }
                    members.insert(name, self.value(depth + 1)?);
                }
                self.take(1);
                members.into()
            }
            _ => {
                let end = self.0.find([' ', '\t', '\n', '\r', ',', ']', '}']).unwrap_or(self.0.len());
                match self.take(end) {
                    "null" => Json::Null,
                    "true" => Json::Bool(true),
                    "false" => Json::Bool(false),
                    number => Json::Number(number.into()),
                }
            }
        })
    }
}

pub(crate) fn from_value(value: &Value) -> Json {
    match value {
        Value::Null => Json::Null,
        Value::Bool(value) => Json::Bool(*value),
        Value::Number(number) => Json::Number(number.to_string()),
        Value::String(text) => Json::String(text.clone()),
        Value::Array(items) => Json::Array(items.iter().map(from_value).collect()),
        Value::Object(members) => {
            members.iter().map(|(name, value)| (name.clone(), from_value(value))).collect::<Object>().into()
        }
    }
}

/// The members of an object, ordered by name, so that equal maps have equal bytes.
pub(super) fn by_name(members: &Object) -> Vec<(&String, &Json)> {
    let mut entries: Vec<_> = members.iter().collect();
    entries.sort_unstable_by_key(|(name, _)| *name);
    entries
}

/// Prints a value with the members of all objects ordered by name.
pub(super) fn write_sorted(value: &Json, out: &mut Vec<u8>) {
    match value {
        Json::Null => out.extend_from_slice(b"null"),
        Json::Bool(value) => out.extend_from_slice(if *value { "true" } else { "false" }.as_bytes()),
        Json::Number(text) => out.extend_from_slice(text.as_bytes()),
        Json::String(text) => write_string(text, out),
        Json::Array(items) => {
            out.push(b'[');
            for (at, item) in items.iter().enumerate() {
                if at > 0 {
                    out.push(b',');
                }
                write_sorted(item, out);
            }
            out.push(b']');
        }
        Json::Object(members) => {
            out.push(b'{');
            for (at, (name, member)) in by_name(members).into_iter().enumerate() {
                if at > 0 {
                    out.push(b',');
                }
                write_string(name, out);
                out.push(b':');
                write_sorted(member, out);
            }
            out.push(b'}');
        }
    }
}

fn write_string(text: &str, out: &mut Vec<u8>) {
    if text.bytes().any(|byte| matches!(byte, b'"' | b'\\' | 0..=0x1f)) {
        out.extend_from_slice(Json::from(text).to_string().as_bytes());
    } else {
        out.push(b'"');
        out.extend_from_slice(text.as_bytes());
        out.push(b'"');
    }
}

/// About the length of a value as text.
pub(super) fn size(value: &Json) -> usize {
    2 + match value {
        Json::Null | Json::Bool(_) => 2,
        Json::Number(text) | Json::String(text) => text.len(),
        Json::Array(items) => items.iter().map(size).sum(),
        Json::Object(members) => members.iter().map(|(name, value)| name.len() + size(value)).sum(),
    }
}
