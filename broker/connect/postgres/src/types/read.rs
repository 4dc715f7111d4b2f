//! Parses the text that PostgreSQL sends for a value.

use std::{iter::Peekable, str::Chars};

use bytes::Bytes;
use ottla_connect::data::{BigDecimal, Value};

use super::{
    Form,
    time::{self, DAY, INFINITE_DAYS, INFINITE_MICROS, INFINITE_MILLIS, INFINITIES},
};

/// What an event loses of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Loss {
    Nothing,
    /// Only how an equal value is written: the trailing zeros of a number.
    Notation,
    /// A part of it, as Debezium's events do: the months of an interval, a time's zone, leading zeros of bits, an array's bounds.
    Detail,
    /// The event has another value: null, the nearest time, or a flat array.
    Value,
}

/// An item of an array or of an `hstore`. The inner `None` is `NULL`.
fn item(chars: &mut Peekable<Chars<'_>>) -> Option<Option<String>> {
    if chars.next_if_eq(&'"').is_none() {
        let text: String = std::iter::from_fn(|| chars.next_if(|c| !matches!(c, ',' | '}'))).collect();
        return Some(Some(text).filter(|text| text != "NULL"));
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

/// The items of an array in all its dimensions, and the text without them: its bounds, braces and commas.
pub(super) fn items(text: &str) -> Option<(Vec<Option<String>>, String)> {
    // Bounds that do not begin at 1 come first, as in `[0:1]={1,2}`.
    let (bounds, rest) = text.split_at(text.find('{')?);
    let (mut chars, mut items, mut frame) = (rest.chars().peekable(), Vec::new(), bounds.to_owned());
    while chars.peek().is_some() {
        match chars.next_if(|c| matches!(c, '{' | '}' | ',')) {
            Some(mark) => frame.push(mark),
            None => items.push(item(&mut chars)?),
        }
    }
    Some((items, frame))
}

fn array(of: &Form, text: &str, loss: &mut Loss) -> Option<Value> {
    let (items, frame) = items(text)?;
    if frame.contains("{{") {
        *loss = Loss::Value;
    } else if frame.starts_with('[') {
        *loss = Loss::Detail.max(*loss);
    }
    Some(Value::Array(
        items.into_iter().map(|item| item.map_or(Value::Null, |text| of.read(&text.into(), loss))).collect(),
    ))
}

pub(super) fn hstore(text: &str) -> Option<Value> {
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
    /// Raises `loss` if the result is not the whole value. Text shares the memory of `bytes`.
    pub(crate) fn read(&self, bytes: &Bytes, loss: &mut Loss) -> Value {
        self.parse(bytes, loss).unwrap_or_else(|| {
            *loss = Loss::Value;
            Value::Null
        })
    }

    fn parse(&self, bytes: &Bytes, loss: &mut Loss) -> Option<Value> {
        if matches!(self, Form::Text | Form::Padded) {
            return bytes.clone().try_into().ok().map(Value::String);
        }
        let text = str::from_utf8(bytes).ok()?;
        let infinite =
            |numbers: [i64; 2]| INFINITIES.iter().position(|name| *name == text).map(|at| numbers[at]);
        let special = || {
            [("NaN", "NAN"), ("Infinity", "POSITIVE_INFINITY"), ("-Infinity", "NEGATIVE_INFINITY")]
                .into_iter()
                .find(|(own, _)| *own == text)
        };
        let mut lose = |is_lost: bool, what: Loss| *loss = if is_lost { what.max(*loss) } else { *loss };
        Some(match self {
            Form::Bool => Value::Bool(matches!(text, "t" | "1")),
            Form::Int => Value::Int(text.parse().ok()?),
            Form::Float32 => Value::Float(text.parse::<f32>().ok()?.into()),
            Form::Float64 => Value::Float(text.parse().ok()?),
            Form::Text | Form::Padded | Form::Raw => Value::Bytes(bytes.clone()),
            Form::Bytea => Value::Bytes(hex::decode(text.strip_prefix("\\x")?).ok()?.into()),
            Form::Decimal { .. } | Form::VariableDecimal if special().is_some() => return None,
            Form::Decimal { scale } => Value::decimal(text, *scale)?,
            Form::VariableDecimal => {
                let scale = text.parse::<BigDecimal>().ok()?.normalized().fractional_digit_count().max(0);
                lose(text.ends_with('0') && text.contains('.'), Loss::Notation);
                Value::Struct(vec![Value::Int(scale), Value::decimal(text, scale)?])
            }
            Form::DecimalText => Value::text(special().map_or(text, |(_, name)| name)),
            // The locale C prints the stored integer as dollars and cents, whatever the database's currency
            // is.
            Form::Money(inner, places) if text.contains('$') => {
                let units: i64 = text.replace(['$', ',', '.'], "").parse().ok()?;
                inner.parse(&BigDecimal::new(units.into(), *places).to_plain_string().into(), loss)?
            }
            Form::Money(inner, _) => inner.parse(bytes, loss)?,
            Form::Date => Value::Int(
                infinite(INFINITE_DAYS)
                    .or_else(|| (time::timestamp(text)? / i128::from(DAY)).try_into().ok())?,
            ),
            Form::Time { is_micros } => Value::Int(time::time(text)? / if *is_micros { 1 } else { 1_000 }),
            Form::Timestamp { is_micros: true } if let Some(number) = infinite(INFINITE_MICROS) => {
                Value::Int(number)
            }
            // PostgreSQL counts from 2000, so its last 30 years do not fit.
            Form::Timestamp { is_micros: true } => {
                let (micros, latest) = (time::timestamp(text)?, i128::from(i64::MAX - 1));
                lose(latest < micros, Loss::Value);
                Value::Int(micros.min(latest) as i64)
            }
            Form::Timestamp { is_micros: false } => Value::Int(
                infinite(INFINITE_MILLIS)
                    .or_else(|| time::timestamp(text)?.div_euclid(1_000).try_into().ok())?,
            ),
            Form::ZonedTime => {
                lose(!text.ends_with("+00") || text.starts_with("24"), Loss::Detail);
                Value::text(time::format_time(time::time(text)?.rem_euclid(DAY), 0) + "Z")
            }
            Form::ZonedTimestamp { .. } if INFINITIES.contains(&text) => Value::text(text),
            Form::ZonedTimestamp { digits } => {
                Value::text(time::format_iso(time::timestamp(text)?, *digits)?)
            }
            Form::Duration => {
                lose(!text.starts_with("PT"), Loss::Detail);
                Value::Int(time::duration(text)?)
            }
            Form::Bits { length } => {
                lose(text.len() != text.trim_start_matches('0').len().max(*length), Loss::Detail);
                bits(text)
            }
            Form::Point => point(text)?,
            Form::Hstore => hstore(text)?,
            Form::Array(of) => array(of, text, loss)?,
        })
    }
}
