//! Parses the text that PostgreSQL sends for a value.

use std::{iter::Peekable, str::Chars};

use bytes::Bytes;
use ottla_connect::data::{BigDecimal, Value};

use super::{
    Form,
    time::{self, DAY, INFINITE_DAYS, INFINITE_MICROS, INFINITE_MILLIS, INFINITIES},
};

/// An item of an array or of an `hstore`. The inner `None` is `NULL`.
fn item(chars: &mut Peekable<Chars<'_>>) -> Option<Option<String>> {
    if chars.next_if_eq(&'"').is_none() {
        let text: String = std::iter::from_fn(|| chars.next_if(|c| *c != ',')).collect();
        // A brace begins another dimension.
        return (!text.starts_with('{')).then(|| Some(text).filter(|text| text != "NULL"));
    }
    let mut text = String::new();
    loop {
        match chars.next()? {
            '"' => return Some(Some(text)),
            '\\' => text.push(chars.next()?),
            c => text.push(c),
        }
    }
}

fn array(of: &Form, text: &str) -> Option<Value> {
    // Bounds that do not begin at 1 come first, as in `[0:1]={1,2}`.
    let (mut chars, mut items) =
        (text[text.find('{')? + 1..].strip_suffix('}')?.chars().peekable(), Vec::new());
    while chars.peek().is_some() {
        items.push(item(&mut chars)?.map_or(Some(Value::Null), |text| of.read(text.into()))?);
        chars.next();
    }
    Some(Value::Array(items))
}

fn hstore(text: &str) -> Option<Value> {
    let (mut chars, mut object) = (text.chars().peekable(), serde_json::Map::new());
    while chars.peek().is_some() {
        let key = item(&mut chars)??;
        chars.nth(1);
        object.insert(key, item(&mut chars)?.into());
        chars.nth(1);
    }
    Some(Value::text(serde_json::Value::from(object).to_string()))
}

fn point(text: &str) -> Option<Value> {
    let (x, y) = text.trim_matches(['(', ')']).split_once(',')?;
    let (x, y): (f64, f64) = (x.parse().ok()?, y.parse().ok()?);
    let well_known = [&[1, 1, 0, 0, 0][..], &x.to_le_bytes(), &y.to_le_bytes()].concat();
    Some(Value::Struct(vec![Value::Float(x), Value::Float(y), Value::Bytes(well_known.into()), Value::Null]))
}

/// The number that the bits stand for, in little-endian bytes.
fn bits(text: &str) -> Value {
    let bytes = text.trim_start_matches('0').as_bytes().rchunks(8);
    Value::Bytes(bytes.map(|digits| digits.iter().fold(0, |byte, digit| byte << 1 | digit & 1)).collect())
}

impl Form {
    /// Returns `None` if the type cannot represent the value, and null for a decimal that is not finite. Text shares the
    /// memory of `bytes`.
    pub(crate) fn read(&self, bytes: Bytes) -> Option<Value> {
        if *self == Form::Text {
            return bytes.try_into().ok().map(Value::String);
        }
        let text = str::from_utf8(&bytes).ok()?;
        let infinite =
            |numbers: [i64; 2]| INFINITIES.iter().position(|name| *name == text).map(|at| numbers[at]);
        let special = || {
            [("NaN", "NAN"), ("Infinity", "POSITIVE_INFINITY"), ("-Infinity", "NEGATIVE_INFINITY")]
                .into_iter()
                .find(|(own, _)| *own == text)
        };
        Some(match self {
            Form::Bool => Value::Bool(matches!(text, "t" | "1")),
            Form::Int => Value::Int(text.parse().ok()?),
            Form::Float32 => Value::Float(text.parse::<f32>().ok()?.into()),
            Form::Float64 => Value::Float(text.parse().ok()?),
            Form::Text | Form::Raw => Value::Bytes(bytes.clone()),
            Form::Bytea => {
                let pairs = text.strip_prefix("\\x")?.as_bytes().chunks(2);
                Value::Bytes(
                    pairs
                        .map(|pair| u8::from_str_radix(str::from_utf8(pair).ok()?, 16).ok())
                        .collect::<Option<_>>()?,
                )
            }
            Form::Decimal { .. } | Form::VariableDecimal if special().is_some() => Value::Null,
            Form::Decimal { scale } => Value::decimal(text, *scale)?,
            Form::VariableDecimal => {
                let scale = text.parse::<BigDecimal>().ok()?.normalized().fractional_digit_count().max(0);
                Value::Struct(vec![Value::Int(scale), Value::decimal(text, scale)?])
            }
            Form::DecimalText => Value::text(special().map_or(text, |(_, name)| name)),
            Form::Money(inner) => inner.read(text.replace(['$', ','], "").into())?,
            Form::Date => Value::Int(infinite(INFINITE_DAYS).or_else(|| Some(time::timestamp(text)? / DAY))?),
            Form::Time { is_micros } => Value::Int(time::time(text)? / if *is_micros { 1 } else { 1_000 }),
            Form::Timestamp { is_micros: true } => {
                Value::Int(infinite(INFINITE_MICROS).or_else(|| time::timestamp(text))?)
            }
            Form::Timestamp { is_micros: false } => Value::Int(
                infinite(INFINITE_MILLIS).or_else(|| Some(time::timestamp(text)?.div_euclid(1_000)))?,
            ),
            Form::ZonedTime => Value::text(time::format_time(time::time(text)?.rem_euclid(DAY), 0) + "Z"),
            Form::ZonedTimestamp { .. } if INFINITIES.contains(&text) => Value::text(text),
            Form::ZonedTimestamp { digits } => {
                Value::text(time::format_iso(time::timestamp(text)?, *digits)?)
            }
            Form::Duration => Value::Int(time::duration(text)?),
            Form::Bits => bits(text),
            Form::Point => point(text)?,
            Form::Hstore => hstore(text)?,
            Form::Array(of) => array(of, text)?,
        })
    }
}
