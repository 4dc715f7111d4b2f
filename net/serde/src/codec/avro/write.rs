//! Encodes a JSON value by an Avro type. A union takes a plain value, or `{"branch": value}` as in Avro's JSON encoding.

use ottla_schema::{
    abridged,
    avro::{Avro, Field, Kind, Type, TypeId},
    json::{Json, Object},
};
use prost::encoding::encode_varint;

use super::logical;
use crate::codec::{
    input::{self, Numbers},
    misfit::{Misfit, shown},
    number,
};

/// The levels of a value, for the encoder and the decoder. A union counts as one.
pub(super) const DEPTH_MAX: usize = 128;
/// The bytes that count as one step when they are copied or scanned.
pub(super) const BYTES_PER_STEP: usize = 16;

/// The work allowed for an input of this size. Nested unions of records can have exponentially many readings, and nested
/// defaults as many values.
pub(super) fn steps_for(bytes: usize) -> usize {
    bytes.saturating_mul(16).saturating_add(4_000_000)
}

/// Whether a union has more than one branch besides null.
pub(super) fn is_ambiguous(types: &Avro, branches: &[TypeId]) -> bool {
    branches.iter().filter(|id| !matches!(types[**id].kind, Kind::Null)).nth(1).is_some()
}

/// The index of the branch with this full or short name.
pub(super) fn branch_named(types: &Avro, branches: &[TypeId], name: &str) -> Option<usize> {
    let labels = || branches.iter().map(|id| types[*id].label());
    labels()
        .position(|label| label == name)
        .or_else(|| labels().position(|label| label.rsplit('.').next() == Some(name)))
}

/// How a value has selected a union's branch.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Choice {
    Plain(usize),
    Named,
}

pub(super) struct Writer<'a> {
    types: &'a Avro,
    numbers: Numbers,
    out: &'a mut Vec<u8>,
    steps: usize,
    steps_max: usize,
    /// In a default, a string has raw bytes even if their logical type is a decimal.
    is_default: bool,
}

type Fitted<T = ()> = Result<T, Misfit>;

fn too_complex() -> Misfit {
    Misfit::because(
        "the value takes too many steps to fit: name its unions' branches, and leave less to defaults",
    )
}

impl<'a> Writer<'a> {
    pub(super) fn new(
        types: &'a Avro,
        numbers: Numbers,
        steps_max: usize,
        out: &'a mut Vec<u8>,
    ) -> Writer<'a> {
        Writer { types, numbers, out, steps: 0, steps_max, is_default: false }
    }

    pub(super) fn steps(&self) -> usize {
        self.steps
    }

    pub(super) fn root(&mut self, value: &Json) -> Fitted {
        let root = self.types.root();
        let fitted = match self.types[root].kind {
            // Confluent's serializers write a top-level `bytes` without its length.
            Kind::Bytes => self
                .bytes(&self.types[root], value)
                .map(|bytes| self.out.extend(bytes))
                .ok_or_else(Misfit::default),
            _ => self.fit(root, value, 0),
        };
        if self.steps_max < self.steps {
            return Err(too_complex());
        }
        fitted.map_err(|misfit| self.explain(misfit, root, value))
    }

    fn describe(&self, of: TypeId) -> String {
        let own = &self.types[of];
        match &own.kind {
            Kind::Union(branches) => {
                branches.iter().take(40).map(|id| self.describe(*id)).collect::<Vec<_>>().join(" or ")
            }
            Kind::Enum { symbols, .. } => {
                format!("one of {}", abridged(&symbols[..symbols.len().min(200)].join(", "), 200))
            }
            _ => logical::describe(own).unwrap_or_else(|| own.label()),
        }
    }

    fn explain(&mut self, misfit: Misfit, of: TypeId, value: &Json) -> Misfit {
        misfit.or_because(|| {
            self.steps += 16 + input::size(value) / BYTES_PER_STEP;
            let expected = self.describe(of);
            let is_rounded = matches!(value, Json::Number(text) if number::is_whole(text))
                && expected.split(" or ").any(|name| matches!(name, "float" | "double"));
            let advice = if is_rounded { ", which it would round: add .0 to allow that" } else { "" };
            format!("expected {expected}, but found {}{advice}", shown(value))
        })
    }

    fn inner(&mut self, step: impl ToString, of: TypeId, value: &Json, depth: usize) -> Fitted {
        self.fit(of, value, depth + 1).map_err(|misfit| self.explain(misfit, of, value).within(step))
    }

    fn long(&mut self, number: i64) {
        encode_varint(((number << 1) ^ (number >> 63)) as u64, self.out);
    }

    fn with_length(&mut self, bytes: &[u8]) {
        self.long(bytes.len() as i64);
        self.out.extend_from_slice(bytes);
    }

    fn fit(&mut self, of: TypeId, value: &Json, depth: usize) -> Fitted {
        self.steps += 1;
        if self.steps_max < self.steps {
            return Err(too_complex());
        }
        if DEPTH_MAX <= depth {
            return Err(Misfit::because(format_args!("the value is nested deeper than {DEPTH_MAX} levels")));
        }
        let own = &self.types[of];
        match (&own.kind, value) {
            (Kind::Union(branches), _) => self.union(branches, value, depth).map(drop),
            (Kind::Record { fields, .. }, Json::Object(members)) => self.record(fields, members, depth),
            (Kind::Array(of), Json::Array(items)) => {
                self.block(items.iter().enumerate(), |this, (at, item)| this.inner(at, *of, item, depth))
            }
            (Kind::Map(of), Json::Object(members)) => {
                self.steps += members.len();
                self.block(input::by_name(members).into_iter(), |this, (key, item)| {
                    this.steps += key.len() / BYTES_PER_STEP;
                    this.with_length(key.as_bytes());
                    this.inner(key, *of, item, depth)
                })
            }
            _ => self.scalar(own, value).ok_or_else(Misfit::default),
        }
    }

    /// Writes the items of an array or a map as one block.
    fn block<T>(
        &mut self,
        mut items: impl ExactSizeIterator<Item = T>,
        write: impl Fn(&mut Self, T) -> Fitted,
    ) -> Fitted {
        if 0 < items.len() {
            self.long(items.len() as i64);
        }
        items.try_for_each(|item| write(self, item))?;
        self.long(0);
        Ok(())
    }

    /// The text of a number, unless it may have been rounded on its way here.
    fn digits<'v>(&self, value: &'v Json) -> Option<&'v str> {
        let Json::Number(text) = value else { return None };
        let is_short =
            || number::decimal(text).is_some_and(|n| n.normalized().digits() <= f64::DIGITS.into());
        (self.numbers == Numbers::Exact || self.is_default || number::is_whole(text) || is_short())
            .then_some(text)
    }

    fn integer(&self, own: &Type, value: &Json) -> Option<i64> {
        match value {
            Json::String(text) => logical::time(own, text),
            _ => number::integer(self.digits(value)?)
                .filter(|n| self.is_default || !logical::is_misread(own, *n)),
        }
    }

    fn float<F: number::Float>(&self, value: &Json) -> Option<F> {
        match value {
            Json::Number(text) if self.is_default => number::nearest(text),
            Json::Number(text) => number::float(text),
            Json::String(text) if matches!(&**text, "NaN" | "Infinity" | "-Infinity") => text.parse().ok(),
            _ => None,
        }
    }

    fn bytes(&self, own: &Type, value: &Json) -> Option<Vec<u8>> {
        match value {
            Json::Array(items) => items.iter().map(Json::number).collect(),
            _ if self.is_default || !logical::has_text(own) => {
                value.as_str()?.chars().map(|c| c.try_into().ok()).collect()
            }
            Json::String(text) => logical::text_to_bytes(own, text),
            _ if logical::is_decimal(own) => logical::text_to_bytes(own, self.digits(value)?),
            _ => None,
        }
    }

    fn scalar(&mut self, own: &Type, value: &Json) -> Option<()> {
        self.steps += match (&own.kind, value) {
            (Kind::Null | Kind::Boolean | Kind::Record { .. }, _) => 0,
            (Kind::Enum { symbols, .. }, Json::String(_)) => symbols.len() / 256,
            (_, Json::String(text) | Json::Number(text)) => text.len() / BYTES_PER_STEP,
            (Kind::Bytes | Kind::Fixed(_), Json::Array(items)) => items.len() / 4,
            _ => 0,
        };
        match (&own.kind, value) {
            (Kind::Null, Json::Null) => {}
            (Kind::Boolean, Json::Bool(value)) => self.out.push(u8::from(*value)),
            (Kind::Int, _) => self.long(i32::try_from(self.integer(own, value)?).ok()?.into()),
            (Kind::Long, _) => self.long(self.integer(own, value)?),
            (Kind::Float, _) => self.float::<f32>(value).map(|float| self.out.extend(float.to_le_bytes()))?,
            (Kind::Double, _) => {
                self.float::<f64>(value).map(|float| self.out.extend(float.to_le_bytes()))?
            }
            (Kind::String, Json::String(text)) if self.is_default || logical::fits_string(own, text) => {
                self.with_length(text.as_bytes())
            }
            (Kind::Bytes, _) => self.with_length(&self.bytes(own, value)?),
            (Kind::Fixed(size), _) => {
                let bytes = self.bytes(own, value).filter(|bytes| bytes.len() == *size)?;
                self.steps += size / BYTES_PER_STEP;
                self.out.extend(bytes);
            }
            (Kind::Enum { symbols, .. }, Json::String(text)) => {
                self.long(symbols.iter().position(|symbol| symbol == text)? as i64)
            }
            _ => return None,
        }
        Some(())
    }

    /// `{"bytes": "a"}` may also be the plain value of a map or a record. It names a branch if the value inside needs that,
    /// because alone it would select another. The decoder names a branch in exactly that case, so both agree.
    pub(super) fn union(&mut self, branches: &[TypeId], value: &Json, depth: usize) -> Fitted<Choice> {
        let (start, has_rivals) = (self.out.len(), !self.is_default && is_ambiguous(self.types, branches));
        let plain = self.plain(branches, value, has_rivals, depth);
        let named = match value {
            Json::Object(members) if members.len() == 1 && (has_rivals || plain.is_err()) => {
                let (name, inner) = members.first().expect("the object has a member");
                self.steps += branches.len() / 4;
                branch_named(self.types, branches, name).map(|at| (at, inner))
            }
            _ => None,
        };
        let Some((at, inner)) = named else { return plain };
        if let Err(closest) = plain {
            return self
                .branch(branches, at, inner, depth)
                .map(|()| Choice::Named)
                .map_err(|own| closest.closer(own));
        }
        let end = self.out.len();
        let needs_name = self.union(branches, inner, depth).is_ok_and(|choice| choice != Choice::Plain(at));
        self.out.truncate(end);
        if needs_name && self.branch(branches, at, inner, depth).is_ok() {
            self.out.drain(start..end);
            return Ok(Choice::Named);
        }
        plain
    }

    /// A branch that holds the value exactly is better than one that would reinterpret or round it.
    fn plain(&mut self, branches: &[TypeId], value: &Json, has_rivals: bool, depth: usize) -> Fitted<Choice> {
        let types = self.types;
        let rank = |of: TypeId| match (&types[of].kind, value) {
            _ if !has_rivals => 0,
            (Kind::Float, Json::Number(text)) if !number::survives::<f32>(text) => 4,
            (Kind::Double, Json::Number(text)) if !number::survives::<f64>(text) => 3,
            (Kind::Float | Kind::Bytes | Kind::Fixed(_), _) => 2,
            (Kind::Int | Kind::Long, Json::Number(text)) => u8::from(!number::is_whole(text)),
            (Kind::Double, Json::Number(text)) => u8::from(number::is_whole(text)),
            (Kind::Int | Kind::Long | Kind::Double, _) => 1,
            _ => 0,
        };
        let mut closest = Misfit::default();
        for wanted in 0..=4 {
            for at in (0..branches.len()).filter(|at| rank(branches[*at]) == wanted) {
                match self.branch(branches, at, value, depth) {
                    Ok(()) => return Ok(Choice::Plain(at)),
                    Err(misfit) => closest = closest.closer(misfit),
                }
            }
        }
        Err(closest)
    }

    /// Writes nothing if the value does not fit.
    fn branch(&mut self, branches: &[TypeId], at: usize, value: &Json, depth: usize) -> Fitted {
        let start = self.out.len();
        self.long(at as i64);
        self.fit(branches[at], value, depth + 1).inspect_err(|_| self.out.truncate(start))
    }

    /// The names are compared before any value, so that a union does not descend into records that cannot fit.
    fn record(&mut self, fields: &[Field], members: &Object, depth: usize) -> Fitted {
        let position = |(at, field): (usize, &Field)| {
            // Members are usually in the order of the fields, and a comparison is cheaper than a hash.
            if members.get_index(at).is_some_and(|(name, _)| *name == field.name) {
                return Some(at);
            }
            [&field.name].into_iter().chain(&field.aliases).find_map(|name| members.get_index_of(name))
        };
        let (given, mut is_used): (Vec<_>, _) =
            (fields.iter().enumerate().map(position).collect(), vec![false; members.len()]);
        given.iter().flatten().for_each(|at| is_used[*at] = true);
        self.steps += (fields.len() + members.len()) / BYTES_PER_STEP;
        let is_nullable = |field: &Field| match &self.types[field.of].kind {
            Kind::Union(branches) => branches.iter().any(|id| matches!(self.types[*id].kind, Kind::Null)),
            kind => matches!(kind, Kind::Null),
        };
        let missing = fields
            .iter()
            .zip(&given)
            .find(|(field, at)| at.is_none() && field.default.is_none() && !is_nullable(field))
            .map(|(field, _)| &field.name);
        let unknown = members
            .keys()
            .zip(is_used)
            .find(|(_, is_used)| !is_used && !self.is_default)
            .map(|(key, _)| abridged(key, 200));
        match (missing, unknown) {
            (None, None) => Ok(()),
            (Some(name), None) => Err(format!("the field '{name}' has no value and no default")),
            (None, Some(key)) => Err(format!("the schema has no field '{key}'")),
            (Some(name), Some(key)) => {
                Err(format!("the schema needs the field '{name}', and has no field '{key}'"))
            }
        }
        .map_err(Misfit::because)?;
        for (field, at) in fields.iter().zip(given) {
            let value = at.map(|at| &members[at]).or(field.default.as_ref()).unwrap_or(&Json::Null);
            let was_default = self.is_default;
            self.is_default |= at.is_none();
            let fitted = self.inner(&field.name, field.of, value, depth);
            self.is_default = was_default;
            fitted?;
        }
        Ok(())
    }
}
