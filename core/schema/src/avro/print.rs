//! Turns the types back into JSON, with the keys in the order of Avro for Java.

use std::collections::BTreeSet;

use super::{Avro, Field, Kind, Name, TypeId};
use crate::{
    Result,
    json::{Json, Object},
    limits::{Budget, DEPTH_MAX, check_depth},
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Style {
    Stored,
    Normalized,
    /// With the types of references written in.
    Resolved,
    /// Resolved, with sorted aliases.
    Comparable,
    /// See [`Avro::encoding`].
    Encoding,
}

struct Printer<'a> {
    schema: &'a Avro,
    style: Style,
    /// Named types before this one, and those in `defined`, are printed as names.
    first_printed: TypeId,
    defined: BTreeSet<TypeId>,
    budget: Budget,
}

impl Avro {
    fn printer(&self, style: Style, first_printed: TypeId) -> Printer<'_> {
        Printer { schema: self, style, first_printed, defined: BTreeSet::new(), budget: Budget::default() }
    }

    pub(crate) fn to_json(&self, style: Style) -> Result<Json> {
        let first =
            if matches!(style, Style::Stored | Style::Normalized) { self.first_own } else { TypeId(0) };
        self.printer(style, first).any(self.root, "", 0)
    }

    /// One named type, with only the names of the others.
    pub(super) fn definition(&self, id: TypeId) -> Result<Json> {
        self.printer(Style::Comparable, TypeId(usize::MAX)).define(id, "", 0)
    }
}

fn relative(name: &Name, space: &str) -> String {
    if *name.space == *space { name.short.clone() } else { name.to_string() }
}

fn object<const N: usize>(members: [(&str, Json); N]) -> Json {
    Object::from(members.map(|(key, value)| (key.to_owned(), value))).into()
}

fn record<const N: usize>(name: String, fields: [(&str, Json); N]) -> Json {
    let fields = fields.map(|(name, of)| object([("name", name.into()), ("type", of)]));
    object([("type", "record".into()), ("name", Json::String(name)), ("fields", Json::Array(fields.into()))])
}

/// The properties of a valid logical type, which normalization puts first. Confluent's does not know `duration`.
pub(super) fn logical_keys(of: &super::Type) -> &'static [&'static str] {
    let number = |key: &str| of.properties.get(key).map_or(Some(0), Json::number::<u32>);
    let digits_max = if let Kind::Fixed(size) = of.kind {
        ((8.0 * size as f64 - 1.0) * 2f64.log10()) as u32
    } else {
        u32::MAX
    };
    let count = match (of.properties.get("logicalType").and_then(Json::as_str).unwrap_or_default(), &of.kind)
    {
        ("decimal", Kind::Bytes | Kind::Fixed(_)) => match number("precision").zip(number("scale")) {
            Some((precision, scale)) if (scale.max(1)..=digits_max).contains(&precision) => {
                2 + usize::from(0 < scale)
            }
            _ => 0,
        },
        ("date" | "time-millis", Kind::Int)
        | ("uuid", Kind::String | Kind::Fixed(16))
        | ("big-decimal", Kind::Bytes)
        | ("time-micros", Kind::Long) => 1,
        (name, Kind::Long) => matches!(
            name.trim_start_matches("local-"),
            "timestamp-millis" | "timestamp-micros" | "timestamp-nanos"
        )
        .into(),
        _ => 0,
    };
    &["logicalType", "precision", "scale"][..count]
}

fn put(object: &mut Object, key: &str, value: Option<impl Into<Json>>) {
    object.extend(value.map(|value| (key.to_owned(), value.into())));
}

impl Printer<'_> {
    fn any(&mut self, id: TypeId, space: &str, depth: usize) -> Result<Json> {
        check_depth(depth, DEPTH_MAX)?;
        let own = &self.schema[id];
        match (&own.name, &own.kind) {
            (Some(name), _) if id < self.first_printed || !self.defined.insert(id) => {
                Ok(Json::String(self.name(id, name, space)))
            }
            (_, Kind::Union(branches)) => branches
                .iter()
                .map(|id| self.any(*id, space, depth + 1))
                .collect::<Result<_>>()
                .map(Json::Array),
            (_, Kind::Map(values)) if self.style == Style::Encoding => {
                let entry = record(
                    format!("E{}", id.0),
                    [("key", "string".into()), ("value", self.any(*values, space, depth + 1)?)],
                );
                // The outer record adds no bytes, and keeps the map apart from an array in the same union.
                Ok(record(
                    format!("T{}", id.0),
                    [("entries", object([("type", "array".into()), ("items", entry)]))],
                ))
            }
            _ => self.define(id, space, depth),
        }
    }

    fn name(&self, id: TypeId, name: &Name, space: &str) -> String {
        if self.style == Style::Encoding { format!("T{}", id.0) } else { relative(name, space) }
    }

    fn define(&mut self, id: TypeId, enclosing: &str, depth: usize) -> Result<Json> {
        let (own, mut object) = (&self.schema[id], Object::new());
        let (is_full, is_normalized) = (self.style != Style::Encoding, self.style == Style::Normalized);
        let is_error = matches!(own.kind, Kind::Record { is_error: true, .. }) && is_full && !is_normalized;
        put(&mut object, "type", Some(if is_error { "error" } else { own.kind.keyword() }));
        // Confluent's normalization lets a type without a namespace inherit one.
        let space = own
            .name
            .as_ref()
            .map(|name| &*name.space)
            .filter(|space| !(is_normalized && space.is_empty()))
            .unwrap_or(enclosing);
        put(
            &mut object,
            "name",
            own.name.as_ref().map(|name| Json::String(self.name(id, name, &name.space))),
        );
        put(&mut object, "namespace", (is_full && space != enclosing).then_some(space));
        put(
            &mut object,
            "doc",
            own.doc.as_deref().filter(|doc| is_full && !(is_normalized && doc.is_empty())),
        );
        match &own.kind {
            Kind::Array(items) => put(&mut object, "items", Some(self.any(*items, space, depth + 1)?)),
            Kind::Map(values) => put(&mut object, "values", Some(self.any(*values, space, depth + 1)?)),
            Kind::Fixed(size) => put(&mut object, "size", Some(Json::Number(size.to_string()))),
            Kind::Enum { symbols, default } => {
                put(&mut object, "symbols", Some(Json::strings(symbols)));
                put(&mut object, "default", default.as_deref());
            }
            Kind::Record { fields, .. } => {
                let fields =
                    fields.iter().map(|field| self.field(field, space, depth + 2)).collect::<Result<_>>()?;
                put(&mut object, "fields", Some(Json::Array(fields)));
            }
            _ => {}
        }
        if is_full {
            self.properties(&mut object, &own.properties, logical_keys(own));
            self.aliases(&mut object, &own.aliases, |alias| relative(alias, space));
        }
        Ok(if object.len() == 1 { own.kind.keyword().into() } else { object.into() })
    }

    fn field(&mut self, field: &Field, space: &str, depth: usize) -> Result<Json> {
        let mut object = Object::new();
        put(&mut object, "name", Some(&*field.name));
        put(&mut object, "type", Some(self.any(field.of, space, depth + 1)?));
        let default = match (&field.default, self.style) {
            (_, Style::Encoding) => return Ok(object.into()),
            (Some(default), Style::Normalized) => self
                .schema
                .normalized_default(default, field.of, &mut self.budget)?
                .map(|value| value.sorted()),
            (default, _) => default.clone(),
        };
        put(&mut object, "doc", field.doc.as_deref());
        put(&mut object, "default", default);
        put(&mut object, "order", field.order.as_deref());
        self.aliases(&mut object, &field.aliases, String::clone);
        self.properties(&mut object, &field.properties, &[]);
        Ok(object.into())
    }

    fn properties(&self, object: &mut Object, properties: &Object, first: &[&str]) {
        let mut properties = properties.clone();
        if self.style == Style::Normalized {
            properties.sort_by_cached_key(|key, _| (!first.contains(&key.as_str()), key.clone()));
            properties.values_mut().for_each(|value| *value = value.sorted());
        }
        object.extend(properties);
    }

    fn aliases<T: ToString>(&self, object: &mut Object, aliases: &[T], spell: impl Fn(&T) -> String) {
        let mut aliases: Vec<&T> = aliases.iter().collect();
        if matches!(self.style, Style::Normalized | Style::Comparable) {
            aliases.sort_by_key(|alias| alias.to_string());
        }
        let spelled: indexmap::IndexSet<String> = aliases.into_iter().map(spell).collect();
        put(object, "aliases", (!spelled.is_empty()).then(|| Json::strings(spelled)));
    }
}
