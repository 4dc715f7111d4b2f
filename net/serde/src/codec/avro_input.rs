//! Fits a JSON value to an Avro type. A union takes a plain value, or `{"branch": value}` as in Avro's JSON encoding.

use apache_avro::types::Value as Datum;
use ottla_schema::{
    abridged,
    avro::{Avro, Field, Kind, TypeId},
};
use serde_json::{Map, Value};

use super::logical;
use crate::Error;

/// The levels of a value. A union counts as one, and a map as three.
pub(super) const DEPTH_MAX: usize = 128;
/// Nested unions of records can have exponentially many readings, and nested defaults as many values.
const GUESSES_MAX: usize = 4_000_000;

pub(super) struct Input<'a> {
    types: &'a Avro,
    depth: usize,
    guesses: usize,
    /// In a default, a string has raw bytes even if their logical type is a decimal.
    is_default: bool,
}

/// Without a reason, the value simply has another type. Unions try many, so that case allocates nothing.
#[derive(Default)]
struct Misfit {
    /// Innermost first.
    path: Vec<String>,
    reason: Option<String>,
}

type Fitted = Result<Datum, Misfit>;

fn because(reason: String) -> Misfit {
    Misfit { path: Vec::new(), reason: Some(reason) }
}

fn float(value: &Value) -> Option<f64> {
    value.as_f64().or_else(|| {
        value.as_str().filter(|text| matches!(*text, "NaN" | "Infinity" | "-Infinity"))?.parse().ok()
    })
}

/// Takes `5.0` too, as long as a float is exact.
fn integer(value: &Value) -> Option<i64> {
    value.as_i64().or_else(|| {
        value
            .as_f64()
            .filter(|number| number.fract() == 0.0 && number.abs() < 2f64.powi(53))
            .map(|number| number as i64)
    })
}

impl Input<'_> {
    pub(super) fn convert(types: &Avro, value: &Value) -> Result<Datum, Error> {
        Input { types, depth: 0, guesses: 0, is_default: false }.inner("", types.root(), value).map_err(
            |Misfit { path, reason }| {
                let (path, reason): (Vec<_>, _) =
                    (path.into_iter().rev().skip(1).collect(), reason.unwrap_or_default());
                Error::data(if path.is_empty() {
                    reason
                } else {
                    format!("field '{}': {reason}", path.join("."))
                })
            },
        )
    }

    fn describe(&self, of: TypeId) -> String {
        let own = &self.types[of];
        match &own.kind {
            Kind::Union(branches) => {
                branches.iter().map(|id| self.describe(*id)).collect::<Vec<_>>().join(" or ")
            }
            Kind::Enum { symbols, .. } => format!("one of {}", abridged(&symbols.join(", "), 200)),
            _ => logical::describe(own).unwrap_or_else(|| own.label()),
        }
    }

    fn inner(&mut self, step: impl ToString, of: TypeId, value: &Value) -> Fitted {
        self.fit(of, value).map_err(|mut misfit| {
            misfit.reason.get_or_insert_with(|| {
                format!("expected {}, but found {}", self.describe(of), abridged(&value.to_string(), 80))
            });
            misfit.path.push(step.to_string());
            misfit
        })
    }

    fn fit(&mut self, of: TypeId, value: &Value) -> Fitted {
        if DEPTH_MAX <= self.depth || GUESSES_MAX < self.guesses {
            return Err(because(format!(
                "the value is too complex, or nested deeper than {DEPTH_MAX} levels"
            )));
        }
        self.depth += 1;
        let fitted = match (&self.types[of].kind, value) {
            (Kind::Union(branches), _) => self.union(branches, value),
            (Kind::Record { fields, .. }, Value::Object(members)) => self.record(fields, members),
            (Kind::Array(of), Value::Array(items)) => items
                .iter()
                .enumerate()
                .map(|(at, item)| self.inner(at, *of, item))
                .collect::<Result<_, _>>()
                .map(Datum::Array),
            (Kind::Map(of), Value::Object(members)) => self.map(*of, members),
            _ => self.scalar(of, value).ok_or_else(Misfit::default),
        };
        self.depth -= 1;
        fitted
    }

    /// See [`Avro::encoding`] for the form.
    fn map(&mut self, of: TypeId, members: &Map<String, Value>) -> Fitted {
        self.depth += 2;
        let entry = |(key, item): (&String, _)| {
            Ok(Datum::Record(vec![
                ("key".into(), Datum::String(key.clone())),
                ("value".into(), self.inner(key, of, item)?),
            ]))
        };
        let entries = members.iter().map(entry).collect::<Result<_, _>>();
        self.depth -= 2;
        Ok(Datum::Record(vec![("entries".into(), Datum::Array(entries?))]))
    }

    fn scalar(&self, of: TypeId, value: &Value) -> Option<Datum> {
        let own = &self.types[of];
        let number = || {
            integer(value)
                .filter(|number| self.is_default || !logical::is_misread(own, *number))
                .or_else(|| logical::time(own, value.as_str()?))
        };
        let bytes = || match value {
            Value::Array(items) => items.iter().map(|item| item.as_u64()?.try_into().ok()).collect(),
            _ if !self.is_default && logical::has_text(own) => logical::text_to_bytes(own, value),
            _ => value.as_str()?.chars().map(|c| c.try_into().ok()).collect(),
        };
        Some(match &own.kind {
            Kind::Null if value.is_null() => Datum::Null,
            Kind::Boolean => Datum::Boolean(value.as_bool()?),
            Kind::Int => Datum::Int(number()?.try_into().ok()?),
            Kind::Long => Datum::Long(number()?),
            Kind::Float => Datum::Float(
                float(value).filter(|wide| wide.is_finite() == (*wide as f32).is_finite())? as f32,
            ),
            Kind::Double => Datum::Double(float(value)?),
            Kind::String => Datum::String(value.as_str()?.into()),
            Kind::Bytes => Datum::Bytes(bytes()?),
            Kind::Fixed(size) => Datum::Fixed(*size, bytes().filter(|bytes| bytes.len() == *size)?),
            Kind::Enum { symbols, .. } => {
                Datum::Enum(symbols.iter().position(|symbol| value == symbol)? as u32, value.as_str()?.into())
            }
            _ => return None,
        })
    }

    fn union(&mut self, branches: &[TypeId], value: &Value) -> Fitted {
        let (types, is_default) = (self.types, self.is_default);
        // A branch that holds the value exactly is better than one that would round or reinterpret it.
        let rank = |of: TypeId| match (&types[of].kind, value) {
            _ if is_default => 0,
            (Kind::Float | Kind::Bytes | Kind::Fixed(_), _) => 2,
            (Kind::Int | Kind::Long, _) => u8::from(!value.is_i64()),
            (Kind::Double, _) => u8::from(!value.is_f64()),
            _ => 0,
        };
        let all = || (0..).zip(branches.iter().copied());
        let plain = (0..3)
            .flat_map(|wanted| all().filter(move |(_, of)| rank(*of) == wanted))
            .map(|(at, of)| (at, of, value));
        let wrapped =
            value.as_object().filter(|members| members.len() == 1).into_iter().flatten().filter_map(
                |(name, inner)| {
                    let short = || all().find(|(_, of)| types[*of].label().rsplit('.').next() == Some(name));
                    all()
                        .find(|(_, of)| types[*of].label() == *name)
                        .or_else(short)
                        .map(|(at, of)| (at, of, inner))
                },
            );
        let mut closest = Misfit::default();
        for (at, of, value) in plain.chain(wrapped) {
            match self.fit(of, value) {
                Ok(datum) => return Ok(Datum::Union(at, datum.into())),
                Err(misfit) if misfit.reason.is_some() => {
                    self.guesses += 16;
                    closest = std::cmp::max_by_key(closest, misfit, |misfit| misfit.path.len());
                }
                Err(_) => {}
            }
        }
        Err(closest)
    }

    fn record(&mut self, fields: &[Field], members: &Map<String, Value>) -> Fitted {
        let given = |field: &Field| {
            [&field.name].into_iter().chain(&field.aliases).find_map(|name| members.get_key_value(name))
        };
        let (mut values, mut used, mut missing) = (Vec::with_capacity(fields.len()), 0, None);
        for field in fields {
            let datum = match (given(field), &field.default) {
                (Some((_, value)), _) => self.inner(&field.name, field.of, value).inspect(|_| used += 1)?,
                (None, Some(default)) => {
                    let was_default = std::mem::replace(&mut self.is_default, true);
                    let fitted = self.inner(&field.name, field.of, &default.to_value());
                    (self.is_default, self.guesses) = (was_default, self.guesses + 1);
                    fitted?
                }
                (None, None) => self
                    .fit(field.of, &Value::Null)
                    .inspect_err(|_| missing = missing.or(Some(&field.name)))
                    .unwrap_or(Datum::Null),
            };
            values.push((field.name.clone(), datum));
        }
        let is_unknown = |key: &&String| !fields.iter().filter_map(given).any(|(used, _)| used == *key);
        match (
            missing,
            (used < members.len() && !self.is_default).then(|| members.keys().find(is_unknown)).flatten(),
        ) {
            (None, None) => Ok(Datum::Record(values)),
            (Some(name), None) => Err(because(format!("the field '{name}' has no value and no default"))),
            (None, Some(key)) => Err(because(format!("the schema has no field '{key}'"))),
            (Some(name), Some(key)) => {
                Err(because(format!("the schema needs the field '{name}', and has no field '{key}'")))
            }
        }
    }
}
