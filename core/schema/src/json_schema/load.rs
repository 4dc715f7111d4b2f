//! Sorts each schema of a document into a kind, as Confluent's loader does, and checks its keywords.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Additional, Array, Bounds, Kind, Node, NodeId, Object,
    references::{Documents, Place, Resource},
};
use crate::{
    Result, abridged, invalid,
    json::Json,
    limits::{Budget, DEPTH_MAX},
};

/// The keywords that imply a type where none is given.
const KEYWORDS: [(&str, &[&str]); 4] = [
    (
        "array",
        &["items", "prefixItems", "additionalItems", "minItems", "maxItems", "uniqueItems", "contains"],
    ),
    (
        "object",
        &[
            "properties",
            "required",
            "minProperties",
            "maxProperties",
            "dependencies",
            "dependentRequired",
            "dependentSchemas",
            "patternProperties",
            "additionalProperties",
            "propertyNames",
        ],
    ),
    ("number", &["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"]),
    ("string", &["minLength", "maxLength", "pattern", "format"]),
];

struct Loader<'a> {
    documents: Documents<'a>,
    nodes: Vec<Node>,
    /// The node of each schema, by its address. Only looked up, so the order of addresses has no effect.
    known: BTreeMap<*const Json, NodeId>,
    /// Nodes whose kind is still to be found. Chains of references would overflow the stack of a recursive loader.
    pending: Vec<(NodeId, Place<'a>)>,
    /// The resource of the schema that is being loaded.
    resource: Resource<'a>,
    /// From draft 2019-09 on, keywords beside a `$ref` apply too.
    is_modern: bool,
    budget: Budget,
}

pub(super) fn nodes(root: &Json, imports: &[(&str, Json)]) -> Result<Vec<Node>> {
    let mut loader = Loader {
        documents: Documents::new(root, imports)?,
        nodes: Vec::new(),
        known: BTreeMap::new(),
        pending: Vec::new(),
        resource: Resource::new(root, ""),
        is_modern: root.get("$schema").and_then(Json::as_str).is_some_and(|url| url.contains("/draft/20")),
        budget: Budget::default(),
    };
    loader.inner(root);
    while let Some((id, (json, resource))) = loader.pending.pop() {
        loader.resource = resource;
        loader.nodes[id].kind = loader
            .kind(json)
            .map_err(|why| why.within(format_args!("in {}", abridged(&json.to_string(), 100))))?;
    }
    shorten_references(&mut loader.nodes).map(|()| loader.nodes)
}

fn shorten_references(nodes: &mut [Node]) -> Result<()> {
    for id in (0..nodes.len()).rev() {
        let target =
            |id: &NodeId| if let Kind::Reference(target) = nodes[*id].kind { Some(target) } else { None };
        let Some(last) = std::iter::successors(target(&id), target).take(DEPTH_MAX).last() else { continue };
        if target(&last).is_some() {
            return Err(invalid!("a $ref leads only to further ones, in a cycle: let it point to a schema"));
        }
        nodes[id] = Node {
            kind: Kind::Reference(last),
            has_default: nodes[id].has_default || nodes[last].has_default,
        };
    }
    Ok(())
}

fn keyword<'a, T>(
    json: &'a Json,
    key: &str,
    what: &str,
    read: impl FnOnce(&'a Json) -> Option<T>,
) -> Result<Option<T>> {
    json.get(key).map(|value| read(value).ok_or_else(|| invalid!("\"{key}\" must be {what}"))).transpose()
}

fn members<'a>(json: &'a Json, key: &str) -> Result<impl Iterator<Item = (&'a String, &'a Json)> + use<'a>> {
    Ok(keyword(json, key, "an object", Json::as_object)?.into_iter().flatten())
}

fn bounds(json: &Json, keys: &[&'static str]) -> Result<Bounds> {
    let bound = |key: &&'static str| {
        // In draft 4, `exclusiveMinimum` is a flag of `minimum`.
        let source = match (json.get(key), key.strip_prefix("exclusive")) {
            (Some(Json::Bool(false)), Some(_)) => return None,
            (Some(Json::Bool(true)), Some(inclusive)) => inclusive.to_lowercase(),
            _ => key.to_string(),
        };
        Some(keyword(json, &source, "a number", Json::number).transpose()?.map(|value| (*key, value)))
    };
    keys.iter().filter_map(bound).collect()
}

fn checked_pattern(pattern: &str) -> Result<String> {
    use fancy_regex::{Error, Expr, ParseError};
    const PATTERN_MAX_BYTES: usize = 32 << 10;
    if PATTERN_MAX_BYTES < pattern.len() {
        return Err(invalid!("a pattern is longer than the limit of {PATTERN_MAX_BYTES} bytes"));
    }
    match Expr::parse_tree(pattern) {
        // Dialects differ in their escapes, and it is the clients that apply the pattern.
        Ok(_)
        | Err(Error::ParseError(_, ParseError::InvalidEscape(_) | ParseError::InvalidCodepointValue)) => {
            Ok(pattern.into())
        }
        Err(e) => Err(invalid!("the pattern '{pattern}' is not a regular expression: {e}")),
    }
}

impl<'a> Loader<'a> {
    fn add(&mut self, kind: Kind) -> NodeId {
        self.nodes.push(Node { kind, has_default: false });
        self.nodes.len() - 1
    }

    fn node(&mut self, place: Place<'a>) -> NodeId {
        *self.known.entry(place.0).or_insert_with(|| {
            self.nodes.push(Node { kind: Kind::Any, has_default: place.0.get("default").is_some() });
            self.pending.push((self.nodes.len() - 1, place));
            self.nodes.len() - 1
        })
    }

    fn inner(&mut self, json: &'a Json) -> NodeId {
        self.node((json, self.resource.enter(json)))
    }

    fn kind(&mut self, json: &'a Json) -> Result<Kind> {
        match json {
            Json::Bool(allows) => return Ok(if *allows { Kind::Any } else { Kind::Nothing }),
            Json::Object(_) => {}
            _ => return Err(invalid!("a schema must be an object, true or false")),
        }
        let mut parts = Vec::new();
        if let Some(reference) = keyword(json, "$ref", "a string", Json::as_str)? {
            let target = Kind::Reference(self.node(self.documents.resolve(reference, &self.resource)?));
            if !self.is_modern {
                return Ok(target);
            }
            parts.push(target);
        }
        let spelled = |value: &Json| value.sorted().to_string();
        parts.extend(
            keyword(json, "enum", "a list", Json::as_array)?
                .map(|values| Kind::Enum(values.iter().map(spelled).collect())),
        );
        parts.extend(json.get("const").map(|value| Kind::Const(spelled(value))));
        parts.extend(json.get("not").map(|inner| Kind::Not(self.inner(inner))));
        for key in ["allOf", "anyOf", "oneOf"] {
            let Some(branches) = keyword(json, key, "a list", Json::as_array)? else { continue };
            let mut seen = BTreeSet::new();
            parts.push(Kind::Combined(
                key,
                branches
                    .iter()
                    .filter(|branch| seen.insert(spelled(branch)))
                    .map(|branch| self.inner(branch))
                    .collect(),
            ));
            self.budget.spend(seen.iter().map(|text| text.len() / 8).sum())?;
        }
        parts.extend(self.types(json)?);
        parts.extend(["if", "then", "else"].iter().find_map(|key| json.get(key)).map(|_| Kind::Conditional));
        // These are not compared, but they have to be valid.
        let others =
            ["if", "then", "else", "contains", "propertyNames", "unevaluatedItems", "unevaluatedProperties"]
                .into_iter()
                .filter_map(|key| json.get(key));
        for inner in others {
            self.inner(inner);
        }
        Ok(match parts.len() {
            0 | 1 => parts.pop().unwrap_or(Kind::Any),
            _ => Kind::Combined("allOf", parts.into_iter().map(|part| self.add(part)).collect()),
        })
    }

    /// The kind that `type` names, and those that other keywords imply.
    fn types(&mut self, json: &'a Json) -> Result<Vec<Kind>> {
        let names = keyword(json, "type", "a name or a list of names", |given| {
            given.as_strings().or_else(|| Some(vec![given.as_str()?.into()]))
        })?;
        let names: BTreeSet<String> = names.into_iter().flatten().collect();
        let mut kinds = names.iter().map(|name| self.typed(json, name)).collect::<Result<Vec<_>>>()?;
        if let Some(Json::Array(_)) = json.get("type") {
            kinds = vec![Kind::Combined("anyOf", kinds.into_iter().map(|kind| self.add(kind)).collect())];
        }
        for (name, keys) in KEYWORDS {
            if names.is_empty() && keys.iter().any(|key| json.get(key).is_some()) {
                kinds.push(self.typed(json, name)?);
            }
        }
        Ok(kinds)
    }

    fn typed(&mut self, json: &'a Json, name: &str) -> Result<Kind> {
        Ok(match name {
            "null" => Kind::Null,
            "boolean" => Kind::Boolean,
            "string" => Kind::String {
                bounds: bounds(json, &["maxLength", "minLength"])?,
                pattern: keyword(json, "pattern", "a string", Json::as_str)?
                    .map(checked_pattern)
                    .transpose()?,
            },
            "number" | "integer" => Kind::Number {
                bounds: bounds(json, &["maximum", "minimum", "exclusiveMaximum", "exclusiveMinimum"])?,
                is_integer: name == "integer",
                multiple_of: keyword(json, "multipleOf", "a number", Json::number)?,
            },
            "object" => Kind::Object(self.object(json)?.into()),
            "array" => Kind::Array(self.array(json)?.into()),
            _ => {
                return Err(invalid!(
                    "the type '{name}' is unknown: use object, array, string, number, integer, boolean or null"
                ));
            }
        })
    }

    fn additional(&mut self, json: Option<&'a Json>) -> Additional {
        match json {
            None | Some(Json::Bool(true)) => Additional::Any,
            Some(Json::Bool(false)) => Additional::Forbidden,
            Some(schema) => Additional::Matching(self.inner(schema)),
        }
    }

    fn object(&mut self, json: &'a Json) -> Result<Object> {
        let (mut dependent_required, mut dependent_schemas) = (BTreeMap::new(), BTreeMap::new());
        for (name, value) in members(json, "dependencies")?
            .chain(members(json, "dependentRequired")?)
            .chain(members(json, "dependentSchemas")?)
        {
            match value.as_strings() {
                Some(names) => dependent_required.extend([(name.clone(), names.into_iter().collect())]),
                None => dependent_schemas.extend([(name.clone(), self.inner(value))]),
            }
        }
        Ok(Object {
            bounds: bounds(json, &["maxProperties", "minProperties"])?,
            properties: members(json, "properties")?
                .map(|(name, inner)| (name.clone(), self.inner(inner)))
                .collect(),
            patterns: members(json, "patternProperties")?
                .map(|(pattern, inner)| Ok((checked_pattern(pattern)?, self.inner(inner))))
                .collect::<Result<_>>()?,
            additional: self.additional(json.get("additionalProperties")),
            required: keyword(json, "required", "a list of names", Json::as_strings)?
                .into_iter()
                .flatten()
                .collect(),
            dependent_required,
            dependent_schemas,
        })
    }

    fn array(&mut self, json: &'a Json) -> Result<Array> {
        let (items, tuple, additional) =
            match (keyword(json, "prefixItems", "a list", Json::as_array)?, json.get("items")) {
                (Some(tuple), rest) => (None, tuple, rest),
                (None, Some(Json::Array(tuple))) => (None, &tuple[..], json.get("additionalItems")),
                (None, items) => (items, &[][..], json.get("additionalItems")),
            };
        Ok(Array {
            bounds: bounds(json, &["maxItems", "minItems"])?,
            items: items.map(|inner| self.inner(inner)),
            tuple: tuple.iter().map(|inner| self.inner(inner)).collect(),
            additional: self.additional(additional),
            is_unique: json.get("uniqueItems") == Some(&Json::Bool(true)),
        })
    }
}
