//! The types of an Avro schema. `apache-avro` has its own model, which drops details that a registry must keep, refuses
//! schemas that Confluent accepts, and judges compatibility differently.

mod compatibility;
mod defaults;
mod names;
mod parse;
mod print;

use std::{collections::BTreeSet, fmt, ops::Index, sync::Arc};

pub(crate) use self::print::Style;
use crate::{
    Result,
    json::{Json, Object},
    tags::{self, EntityType, Visitor},
};

/// A graph of types, which may have cycles. Index it with a [`TypeId`].
#[derive(Clone)]
pub struct Avro {
    types: Vec<Type>,
    root: TypeId,
    /// The types before this one are primitive, or come from references.
    first_own: TypeId,
}

/// A type within its [`Avro`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TypeId(usize);

/// A type with its attributes.
#[derive(Clone)]
pub struct Type {
    /// How its values are encoded.
    pub kind: Kind,
    /// The attributes that Avro leaves to applications, and `logicalType`.
    pub properties: Object,
    /// The name of a record, an enum or a fixed type.
    pub name: Option<Name>,
    doc: Option<String>,
    aliases: Vec<Name>,
}

/// Avro's types.
#[derive(Clone)]
#[allow(missing_docs)]
pub enum Kind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(TypeId),
    Map(TypeId),
    Union(Vec<TypeId>),
    Fixed(usize),
    Enum { symbols: Vec<String>, default: Option<String> },
    Record { fields: Vec<Field>, is_error: bool },
}

/// A field of a record.
#[derive(Clone)]
pub struct Field {
    /// Its name.
    pub name: String,
    /// Its type.
    pub of: TypeId,
    /// The value that a reader takes if the writer has no such field.
    pub default: Option<Json>,
    /// Its former names.
    pub aliases: Vec<String>,
    doc: Option<String>,
    /// `None` for ascending.
    order: Option<String>,
    properties: Object,
}

/// A full name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    short: String,
    space: Arc<str>,
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.space, if self.space.is_empty() { "" } else { "." }, self.short)
    }
}

impl Kind {
    fn keyword(&self) -> &'static str {
        match self {
            Kind::Null => "null",
            Kind::Boolean => "boolean",
            Kind::Int => "int",
            Kind::Long => "long",
            Kind::Float => "float",
            Kind::Double => "double",
            Kind::Bytes => "bytes",
            Kind::String => "string",
            Kind::Array(_) => "array",
            Kind::Map(_) => "map",
            Kind::Union(_) => "union",
            Kind::Fixed(_) => "fixed",
            Kind::Enum { .. } => "enum",
            Kind::Record { .. } => "record",
        }
    }
}

impl Type {
    /// Whether this named type is a version of `other`: it has that name, or an alias with it.
    pub fn stands_for(&self, other: &Type) -> bool {
        self.name
            .as_ref()
            .zip(other.name.as_ref())
            .is_some_and(|(own, other)| own.short == other.short || self.aliases.contains(other))
    }

    /// The name that tells it from the other branches of a union.
    pub fn label(&self) -> String {
        self.name.as_ref().map_or_else(|| self.kind.keyword().into(), Name::to_string)
    }

    /// The fields of a record; none for other types.
    pub fn fields(&self) -> &[Field] {
        if let Kind::Record { fields, .. } = &self.kind { fields } else { &[] }
    }
}

impl Index<TypeId> for Avro {
    type Output = Type;

    fn index(&self, id: TypeId) -> &Type {
        &self.types[id.0]
    }
}

impl Avro {
    /// The outermost type.
    pub fn root(&self) -> TypeId {
        self.root
    }

    /// The outermost type and all that it contains, each once.
    pub fn used_types(&self) -> impl Iterator<Item = &Type> {
        let mut pending = vec![self.root];
        let mut seen = BTreeSet::new();
        while let Some(id) = pending.pop() {
            if seen.insert(id) {
                match &self[id].kind {
                    Kind::Array(of) | Kind::Map(of) => pending.push(*of),
                    Kind::Union(branches) => pending.extend(branches),
                    _ => pending.extend(self[id].fields().iter().map(|field| field.of)),
                }
            }
        }
        seen.into_iter().map(move |id| &self[id])
    }

    /// A self-contained schema with only what decides the binary encoding. Its types have generated names.
    ///
    /// A map becomes a record with the array `entries` of `key` and `value`. That has the same bytes, and a fixed order even in
    /// a library with hash maps, so equal keys of records go to one partition.
    ///
    /// # Errors
    /// With its references written in, the schema is nested too deeply.
    pub fn encoding(&self) -> Result<Json> {
        self.to_json(Style::Encoding)
    }

    pub(crate) fn retagged(&self, visit: Visitor<'_>) -> Result<String> {
        let mut changed = self.clone();
        for own in &mut changed.types[self.first_own.0..] {
            let name = own.label();
            let Kind::Record { fields, .. } = &mut own.kind else { continue };
            tags::visit_property(&mut own.properties, name.clone(), EntityType::Record, visit);
            for field in fields {
                tags::visit_property(
                    &mut field.properties,
                    format!("{name}.{}", field.name),
                    EntityType::Field,
                    visit,
                );
            }
        }
        Ok(changed.to_json(Style::Stored)?.to_string())
    }
}
