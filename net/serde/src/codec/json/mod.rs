//! JSON, validated by `jsonschema` when it is written.

mod complexity;
mod lenient;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use jsonschema::{Draft, PatternOptions, Registry, Retrieve, Uri, Validator};
use ottla_schema::{Schema, json::Json};
use serde_json::Value;

use super::{
    column::Column,
    input::{not_json, write_sorted},
};
use crate::{Error, Result};

/// How many `$ref`s and branches are followed to find the type of a column.
const PARTS_MAX: usize = 64;
/// The memory of all compiled patterns of a schema, and as much again for their caches.
const PATTERNS_MAX_BYTES: usize = 128 << 20;
/// What the library allows each pattern by default.
const PATTERN_MAX_BYTES: usize = 10 << 20;
/// References are relative to it.
const BASE_URL: &str = "registry://schemas/";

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
    lenient::rewrite(&mut schema, Draft::Draft7);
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

    fn build_validator(&self) -> Result<Validator> {
        complexity::check_size(self.imports.0.iter().map(|(_, schema)| schema).chain([&self.root]))?;
        let draft = Draft::Draft7.detect(&self.root);
        let registry = Registry::new()
            .add(BASE_URL, draft.create_resource_ref(&self.root))
            .and_then(|builder| {
                let builder = builder.retriever(self.imports.clone()).draft(draft);
                builder.retrieve_known_draft_meta_schemas(true).skip_ignored_conditionals().prepare()
            })
            .map_err(Error::schema)?;
        let patterns = complexity::check_references(&registry, BASE_URL, &self.root, draft)?;
        let mut options = jsonschema::options().with_base_uri(BASE_URL).with_retriever(self.imports.clone());
        let share = PATTERNS_MAX_BYTES / patterns.max(1);
        if share < PATTERN_MAX_BYTES {
            options = options
                .with_pattern_options(PatternOptions::fancy_regex().size_limit(share).dfa_size_limit(share));
        }
        options.build(&self.root).map_err(|e| {
            // The meta-schema sees the schema as an instance, and the compiler sees it as a schema.
            let paths = [e.instance_path(), e.schema_path()].map(ToString::to_string);
            let why = ottla_schema::abridged(&e.to_string(), 400);
            match paths.iter().find(|path| !path.is_empty()) {
                Some(path) => Error::schema(format_args!("at {path}: {why}")),
                None => Error::schema(why),
            }
        })
    }

    pub(super) fn validate(&self, value: &Value) -> Result<()> {
        let validator =
            self.validator.get_or_init(|| self.build_validator()).as_ref().map_err(Error::clone)?;
        validator.validate(value).map_err(|e| match e.instance_path().to_string().strip_prefix('/') {
            Some(path) => Error::data(format_args!("field '{}': {e}", path.replace('/', "."))),
            None => Error::data(e),
        })
    }

    /// Stores the text as it is, with all its digits.
    pub(super) fn encode_text(&self, text: &[u8], out: &mut Vec<u8>) -> Result<()> {
        self.validate(&serde_json::from_slice(text).map_err(not_json)?)?;
        out.extend_from_slice(text.trim_ascii());
        Ok(())
    }

    /// Encodes a valid object of scalars whose members are ordered by name. `instance` is the previous one, whose memory is reused.
    pub(crate) fn encode_flat(&self, row: &Json, instance: &mut Value, out: &mut Vec<u8>) -> Option<()> {
        let Json::Object(members) = row else { return None };
        if !instance.as_object().is_some_and(|previous| previous.keys().eq(members.keys())) {
            *instance = Value::Object(members.keys().map(|name| (name.clone(), Value::Null)).collect());
        }
        for (member, value) in members.values().zip(instance.as_object_mut()?.values_mut()) {
            match (member, value) {
                (Json::Array(_) | Json::Object(_), _) => return None,
                (Json::String(text), Value::String(previous)) => previous.clone_from(text),
                (Json::Number(text), value) => *value = Value::Number(text.parse().ok()?),
                (other, value) => *value = other.to_value(),
            }
        }
        self.validate(instance).ok()?;
        write_sorted(row, out);
        Some(())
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
        let (mut types, mut can_be_empty) = (BTreeSet::new(), None);
        for (_, part) in self.parts(document, property) {
            let mut listed =
                part["enum"].as_array().into_iter().flatten().chain(part.get("const")).peekable();
            if listed.peek().is_some() {
                can_be_empty = Some(listed.any(|value| value == "") || can_be_empty == Some(true));
            } else if part["type"] == "string" {
                can_be_empty = Some(true);
            }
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
        let is_text = types.is_empty() || types.contains("string");
        let can_be_empty = is_text && can_be_empty != Some(false);
        Column { is_text, can_be_empty, is_nullable: types.contains("null"), is_alias: false }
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
