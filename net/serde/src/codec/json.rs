//! JSON, validated by `jsonschema` when it is written.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use jsonschema::{Draft, Retrieve, Uri, Validator};
use ottla_schema::{Schema, json::Json};
use serde_json::Value;

use super::Column;
use crate::{Error, Result};

/// How many `$ref`s and branches are followed to find the type of a column.
const PARTS_MAX: usize = 64;

pub(crate) struct JsonCodec {
    root: Value,
    imports: Imports,
    /// Readers never need it.
    validator: OnceLock<Result<Validator>>,
}

/// The referenced schemas by name. Nothing else is ever retrieved.
#[derive(Clone)]
struct Imports(Arc<[(String, Value)]>);

impl Imports {
    fn find(&self, url: &str) -> Option<&Value> {
        let url = percent_encoding::percent_decode_str(url).decode_utf8_lossy();
        let is_named = |name: &str| {
            url.strip_suffix(name.trim_start_matches(['.', '/']))
                .is_some_and(|base| base.is_empty() || base.ends_with('/'))
        };
        self.0
            .iter()
            .filter(|(name, schema)| is_named(name) || schema["$id"] == *url)
            .max_by_key(|(name, _)| name.len())
            .map(|(_, schema)| schema)
    }
}

impl Retrieve for Imports {
    fn retrieve(&self, url: &Uri<String>) -> Result<Value, Box<dyn std::error::Error + Send + Sync>> {
        Ok(self.find(url.as_str()).ok_or("it is not among the schema's references")?.clone())
    }
}

/// As in Confluent's clients, a schema of no known draft is of draft 7.
fn document(text: &str) -> Result<Value> {
    let mut schema = text.parse::<Json>().map_err(Error::schema)?.to_value();
    if schema.is_object() && Draft::Unknown.detect(&schema) == Draft::Unknown {
        schema["$schema"] = "http://json-schema.org/draft-07/schema#".into();
    }
    Ok(schema)
}

impl JsonCodec {
    pub(super) fn new(schema: &Schema) -> Result<JsonCodec> {
        let imports = schema
            .imports()
            .iter()
            .map(|import| Ok((import.name.clone(), document(&import.text)?)))
            .collect::<Result<_>>()?;
        Ok(JsonCodec {
            root: document(schema.text())?,
            imports: Imports(imports),
            validator: OnceLock::new(),
        })
    }

    pub(super) fn encode(&self, value: &Value, out: &mut Vec<u8>) -> Result<()> {
        let build = || {
            jsonschema::options()
                .with_base_uri("registry://schemas/")
                .with_retriever(self.imports.clone())
                .build(&self.root)
                .map_err(Error::schema)
        };
        self.validator.get_or_init(build).as_ref().map_err(Error::clone)?.validate(value).map_err(
            |e| match e.instance_path().to_string().strip_prefix('/') {
                Some(path) => Error::data(format_args!("field '{}': {e}", path.replace('/', "."))),
                None => Error::data(e),
            },
        )?;
        serde_json::to_writer(out, value).map_err(Error::data)
    }

    /// A schema, its branches and the targets of their references, each with its document.
    fn parts<'a>(&'a self, document: &'a Value, schema: &'a Value) -> Vec<(&'a Value, &'a Value)> {
        let mut parts = vec![(document, schema)];
        for at in 0..PARTS_MAX {
            let Some(&(document, schema)) = parts.get(at) else { break };
            parts.extend(
                ["allOf", "anyOf", "oneOf"]
                    .iter()
                    .filter_map(|key| schema[key].as_array())
                    .flatten()
                    .map(|branch| (document, branch)),
            );
            parts.extend(schema["$ref"].as_str().and_then(|reference| {
                let (url, pointer) = reference.split_once('#').unwrap_or((reference, ""));
                let document = if url.is_empty() { document } else { self.imports.find(url)? };
                Some((document, document.pointer(pointer)?))
            }));
        }
        parts
    }

    fn column(&self, document: &Value, property: &Value) -> Column {
        let mut types = BTreeSet::new();
        for (_, part) in self.parts(document, property) {
            types.extend(
                part["type"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .chain([&part["type"]])
                    .filter_map(Value::as_str),
            );
            types.extend(part["enum"].as_array().into_iter().flatten().chain(part.get("const")).map(
                |value| match value {
                    Value::Null => "null",
                    Value::String(_) => "string",
                    _ => "other",
                },
            ));
        }
        Column { is_text: types.is_empty() || types.contains("string"), is_nullable: types.contains("null") }
    }

    pub(super) fn columns(&self) -> BTreeMap<String, Column> {
        let objects = self
            .parts(&self.root, &self.root)
            .into_iter()
            .filter_map(|(document, part)| Some((document, part["properties"].as_object()?)));
        objects
            .flat_map(|(document, properties)| {
                properties.iter().map(|(name, property)| (name.clone(), self.column(document, property)))
            })
            .collect()
    }
}
