//! JSON Schema, drafts 4 to 2020-12, as far as compatibility depends on it.

mod combined;
mod compatibility;
mod containers;
mod load;
mod references;

use std::collections::{BTreeMap, BTreeSet};

use serde::de::IgnoredAny;

use crate::{
    Import, Invalid, Result, invalid,
    json::Json,
    limits,
    tags::{self, EntityType, Visitor},
};

pub(crate) struct JsonSchema {
    pub(crate) source: Json,
    /// The root is the first. A stored schema can be looked up even if it cannot be compared, as with a remote reference.
    nodes: Result<Vec<Node>>,
}

type NodeId = usize;

pub(crate) struct Node {
    kind: Kind,
    has_default: bool,
}

enum Kind {
    Any,
    Nothing,
    Null,
    Boolean,
    String {
        bounds: Bounds,
        pattern: Option<String>,
    },
    Number {
        bounds: Bounds,
        is_integer: bool,
        multiple_of: Option<f64>,
    },
    Object(Box<Object>),
    Array(Box<Array>),
    Enum(BTreeSet<String>),
    Const(String),
    Not(NodeId),
    /// `if`, which is not compared.
    Conditional,
    /// `oneOf`, `anyOf` or `allOf`, with its distinct branches.
    Combined(&'static str, Vec<NodeId>),
    /// Its target is not a reference.
    Reference(NodeId),
}

/// Keywords such as `maxLength` with their values.
type Bounds = Vec<(&'static str, f64)>;

/// What an object or a tuple allows beyond the members that it lists.
#[derive(Clone, Copy, PartialEq)]
enum Additional {
    Any,
    Forbidden,
    Matching(NodeId),
}

struct Object {
    bounds: Bounds,
    properties: BTreeMap<String, NodeId>,
    patterns: Vec<(String, NodeId)>,
    additional: Additional,
    required: BTreeSet<String>,
    dependent_required: BTreeMap<String, BTreeSet<String>>,
    dependent_schemas: BTreeMap<String, NodeId>,
}

struct Array {
    bounds: Bounds,
    items: Option<NodeId>,
    tuple: Vec<NodeId>,
    additional: Additional,
    is_unique: bool,
}

impl Kind {
    fn label(&self) -> &'static str {
        match self {
            Kind::Any => "any type",
            Kind::Nothing => "false",
            Kind::Null => "null",
            Kind::Boolean => "boolean",
            Kind::String { .. } => "string",
            Kind::Number { is_integer: true, .. } => "integer",
            Kind::Number { .. } => "number",
            Kind::Object(_) => "object",
            Kind::Array(_) => "array",
            Kind::Enum(_) => "enum",
            Kind::Const(_) => "const",
            Kind::Not(_) => "not",
            Kind::Conditional => "if",
            Kind::Combined(keyword, _) => keyword,
            Kind::Reference(_) => "$ref",
        }
    }
}

impl JsonSchema {
    pub(crate) fn parse(text: &str, imports: &[Import]) -> Result<JsonSchema> {
        // Confluent ignores whatever follows the first value.
        let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
        let end = if let Some(Ok(_)) = values.next() { values.byte_offset() } else { text.len() };
        let source: Json = text[..end].parse()?;
        if !matches!(source, Json::Object(_) | Json::Bool(_)) {
            return Err(invalid!("a JSON Schema is an object, true or false"));
        }
        let parse = |import: &Import| {
            import
                .text
                .parse()
                .map_err(|why: Invalid| why.within(format_args!("the reference {}", import.name)))
        };
        let imports =
            imports.iter().map(|import| Ok((&*import.name, parse(import)?))).collect::<Result<Vec<_>>>()?;
        Ok(JsonSchema { nodes: load::nodes(&source, &imports), source })
    }

    pub(crate) fn nodes(&self) -> Result<&[Node]> {
        self.nodes.as_deref().map_err(Invalid::clone)
    }

    pub(crate) fn retagged(&self, visit: Visitor<'_>) -> Result<String> {
        let mut changed = self.source.clone();
        visit_tags(&mut changed, "", visit).map(|()| changed.to_string())
    }
}

/// `prefix` is empty or ends with a dot.
fn visit_tags(schema: &mut Json, prefix: &str, visit: Visitor<'_>) -> Result<()> {
    let Json::Object(members) = schema else { return Ok(()) };
    limits::check_name(prefix)?;
    if members.contains_key("properties") {
        tags::visit_property(members, format!("{prefix}object"), EntityType::Record, visit);
    }
    for (key, value) in members.iter_mut() {
        match (key.as_str(), value) {
            ("properties" | "definitions" | "$defs", Json::Object(named)) => {
                for (name, inner) in named.iter_mut() {
                    let path = format!("{prefix}{}.{name}", if key == "properties" { "object" } else { key });
                    if let ("properties", Json::Object(field)) = (key.as_str(), &mut *inner) {
                        tags::visit_property(field, path.clone(), EntityType::Field, visit);
                    }
                    visit_tags(inner, &(path + "."), visit)?;
                }
            }
            ("items", inner) => visit_tags(inner, &format!("{prefix}array."), visit)?,
            ("oneOf" | "anyOf" | "allOf", Json::Array(branches)) => {
                for (at, inner) in branches.iter_mut().enumerate() {
                    visit_tags(inner, &format!("{prefix}{}.{at}.", key.to_lowercase()), visit)?;
                }
            }
            _ => {}
        }
    }
    Ok(())
}
