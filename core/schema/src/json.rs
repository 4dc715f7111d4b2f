//! JSON that keeps the order of its keys and the digits of its numbers, because both decide a schema's identity.

use std::fmt;

use indexmap::IndexMap;
use jsonc_parser::{CollectOptions, ParseOptions, ast};

use crate::{
    Result, invalid,
    limits::{DEPTH_MAX, check_depth},
};

/// The members of an object, in the order given.
pub type Object = IndexMap<String, Json>;

/// A JSON value. It prints without white space.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs)]
pub enum Json {
    Null,
    Bool(bool),
    Number(String),
    String(String),
    Array(Vec<Json>),
    Object(Box<Object>),
}

/// The Java type through which Confluent passes a number with a fraction or an exponent. It decides the spelling.
#[derive(Clone, Copy)]
pub(crate) enum Numbers {
    Double,
    BigDecimal,
}

impl Json {
    /// Parses JSON, which may have comments.
    pub(crate) fn parse(text: &str, numbers: Numbers) -> Result<Json> {
        let options = ParseOptions {
            allow_comments: true,
            allow_loose_object_property_names: false,
            allow_trailing_commas: false,
            allow_missing_commas: false,
            allow_single_quoted_strings: false,
            allow_hexadecimal_numbers: false,
            allow_unary_plus_numbers: false,
            allow_bare_decimal_point_numbers: false,
            allow_non_finite_numbers: false,
            allow_extended_string_escapes: false,
        };
        let parsed = jsonc_parser::parse_to_ast(text, &CollectOptions::default(), &options).map_err(|e| {
            match e.kind() {
                jsonc_parser::errors::ParseErrorKind::NestingDepthExceeded => {
                    check_depth(usize::MAX, DEPTH_MAX).expect_err("it is too deep")
                }
                _ => invalid!("the schema is not JSON: {e}"),
            }
        })?;
        Json::convert(parsed.value.ok_or_else(|| invalid!("the schema is empty"))?, numbers, 0)
    }

    fn convert(value: ast::Value<'_>, numbers: Numbers, depth: usize) -> Result<Json> {
        check_depth(depth, DEPTH_MAX)?;
        let inner = |value| Json::convert(value, numbers, depth + 1);
        Ok(match value {
            ast::Value::NullKeyword(_) => Json::Null,
            ast::Value::BooleanLit(literal) => Json::Bool(literal.value),
            ast::Value::StringLit(literal) => Json::String(literal.value.into()),
            ast::Value::NumberLit(literal) => Json::Number(
                numbers
                    .spell(literal.value)
                    .ok_or_else(|| invalid!("the number {} is out of range", literal.value))?,
            ),
            ast::Value::Array(array) => {
                Json::Array(array.elements.into_iter().map(inner).collect::<Result<_>>()?)
            }
            ast::Value::Object(object) => {
                let members = object
                    .properties
                    .into_iter()
                    .map(|member| Ok((member.name.into_string(), inner(member.value)?)));
                members.collect::<Result<Object>>()?.into()
            }
        })
    }

    /// A member of an object.
    pub fn get(&self, key: &str) -> Option<&Json> {
        self.as_object()?.get(key)
    }

    /// The text of a string.
    pub fn as_str(&self) -> Option<&str> {
        if let Json::String(text) = self { Some(text) } else { None }
    }

    /// A number, if it fits the type.
    pub fn number<T: std::str::FromStr>(&self) -> Option<T> {
        if let Json::Number(text) = self { text.parse().ok() } else { None }
    }

    pub(crate) fn as_array(&self) -> Option<&[Json]> {
        if let Json::Array(items) = self { Some(items) } else { None }
    }

    pub(crate) fn as_object(&self) -> Option<&Object> {
        if let Json::Object(members) = self { Some(members) } else { None }
    }

    pub(crate) fn as_strings(&self) -> Option<Vec<String>> {
        self.as_array()?.iter().map(|item| item.as_str().map(str::to_owned)).collect()
    }

    pub(crate) fn strings(items: impl IntoIterator<Item = impl AsRef<str>>) -> Json {
        Json::Array(items.into_iter().map(|item| item.as_ref().into()).collect())
    }

    /// The same value with the keys of all objects in order.
    pub(crate) fn sorted(&self) -> Json {
        match self {
            Json::Array(items) => Json::Array(items.iter().map(Json::sorted).collect()),
            Json::Object(members) => {
                let mut members: Object =
                    members.iter().map(|(key, value)| (key.clone(), value.sorted())).collect();
                members.sort_keys();
                members.into()
            }
            other => other.clone(),
        }
    }

    /// Converts to `serde_json`'s form.
    pub fn to_value(&self) -> serde_json::Value {
        match self {
            Json::Null => serde_json::Value::Null,
            Json::Bool(value) => (*value).into(),
            Json::Number(text) => text.parse().unwrap_or_default(),
            Json::String(text) => text.as_str().into(),
            Json::Array(items) => items.iter().map(Json::to_value).collect(),
            Json::Object(members) => {
                members.iter().map(|(key, value)| (key.clone(), value.to_value())).collect()
            }
        }
    }

    /// Writes one item a line if there is an `indent`.
    fn write(&self, f: &mut fmt::Formatter<'_>, indent: Option<usize>) -> fmt::Result {
        let (brackets, items): (_, Vec<(Option<&String>, &Json)>) = match self {
            Json::Null => return f.write_str("null"),
            Json::Bool(value) => return write!(f, "{value}"),
            Json::Number(text) => return f.write_str(text),
            Json::String(text) => return write_string(f, text),
            Json::Array(items) => (["[", "]"], items.iter().map(|item| (None, item)).collect()),
            Json::Object(members) => {
                (["{", "}"], members.iter().map(|(key, value)| (Some(key), value)).collect())
            }
        };
        let indent = indent.filter(|_| !items.is_empty());
        let inner = indent.map(|indent| indent + 2);
        let new_line = |f: &mut fmt::Formatter<'_>, indent: Option<usize>| {
            indent.map_or(Ok(()), |indent| write!(f, "\n{:indent$}", ""))
        };
        f.write_str(brackets[0])?;
        for (at, (key, value)) in items.into_iter().enumerate() {
            f.write_str(if at == 0 { "" } else { "," })?;
            new_line(f, inner)?;
            if let Some(key) = key {
                write_string(f, key)?;
                f.write_str(if indent.is_some() { ": " } else { ":" })?;
            }
            value.write(f, inner)?;
        }
        new_line(f, indent)?;
        f.write_str(brackets[1])
    }
}

/// Escapes as Java's Jackson does, with upper-case digits.
fn write_string(f: &mut fmt::Formatter<'_>, mut text: &str) -> fmt::Result {
    f.write_str("\"")?;
    while let Some(at) = text.bytes().position(|byte| byte < b' ' || byte == b'"' || byte == b'\\') {
        f.write_str(&text[..at])?;
        match text.as_bytes()[at] {
            8 => f.write_str("\\b"),
            12 => f.write_str("\\f"),
            byte @ (b'"' | b'\\' | b'\n' | b'\r' | b'\t') => write!(f, "{}", byte.escape_ascii()),
            byte => write!(f, "\\u{byte:04X}"),
        }?;
        text = &text[at + 1..];
    }
    write!(f, "{text}\"")
}

/// `{:#}` indents.
impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f, f.alternate().then_some(0))
    }
}

impl std::str::FromStr for Json {
    type Err = crate::Invalid;

    fn from_str(text: &str) -> Result<Json> {
        Json::parse(text, Numbers::BigDecimal)
    }
}

impl From<&str> for Json {
    fn from(text: &str) -> Json {
        Json::String(text.into())
    }
}

impl From<Object> for Json {
    fn from(members: Object) -> Json {
        Json::Object(Box::new(members))
    }
}

impl Numbers {
    fn spell(self, text: &str) -> Option<String> {
        match self {
            _ if !text.contains(['.', 'e', 'E']) => Some(if text == "-0" { "0" } else { text }.into()),
            Numbers::Double => text.parse().ok().and_then(java_double),
            Numbers::BigDecimal => java_decimal(text),
        }
    }
}

/// The spelling of `Double.toString`.
pub(crate) fn java_double(value: f64) -> Option<String> {
    if value == 0.0 || (1e-3..1e7).contains(&value.abs()) {
        return Some(format!("{value:?}"));
    }
    let text = format!("{value:E}");
    value.is_finite().then(|| if text.contains('.') { text } else { text.replace('E', ".0E") })
}

/// The spelling of `BigDecimal.toString`.
fn java_decimal(text: &str) -> Option<String> {
    let (mantissa, exponent) =
        text.trim_start_matches('-').split_once(['e', 'E']).unwrap_or((text.trim_start_matches('-'), "0"));
    let scale = mantissa.split_once('.').map_or(0, |(_, fraction)| fraction.len() as i64)
        - i64::from(exponent.parse::<i16>().ok()?);
    let digits = format!("{:0>1}", mantissa.replace('.', "").trim_start_matches('0'));
    let sign = if text.starts_with('-') && digits != "0" { "-" } else { "" };
    let adjusted = i16::try_from(digits.len() as i64 - 1 - scale).ok()?;
    let with_point = |(whole, fraction): (&str, &str)| {
        format!("{sign}{whole}{}{fraction}", if fraction.is_empty() { "" } else { "." })
    };
    Some(match adjusted {
        -6..0 => with_point(("0", &("0".repeat((-1 - adjusted) as usize) + &digits))),
        0.. if 0 <= scale => with_point(digits.split_at(adjusted as usize + 1)),
        _ => format!("{}E{adjusted:+}", with_point(digits.split_at(1))),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_spelled_as_in_java() {
        let given = "[1e2,1.50,0.001,0.0000001,-12.5e1,1e7,0.0]";
        assert_eq!(
            Json::parse(given, Numbers::Double).unwrap().to_string(),
            "[100.0,1.5,0.001,1.0E-7,-125.0,1.0E7,0.0]"
        );
        assert_eq!(
            Json::parse(given, Numbers::BigDecimal).unwrap().to_string(),
            "[1E+2,1.50,0.001,1E-7,-125,1E+7,0.0]"
        );
    }
}
