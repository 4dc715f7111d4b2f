//! A schema in a file, with its type and references.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use clap::Args;
use ottla_admin::schemas::reference;
use ottla_core::config::decode_text;
use ottla_schema::{json::Json, limits::TEXT_MAX_BYTES};
use ottla_serde::{Definition, Reference, SchemaType};
use serde_json::{Map, Value};

#[derive(Args)]
pub(super) struct Source {
    /// The subject: TOPIC-value for the values of a topic, and TOPIC-key for its keys.
    pub(super) subject: String,
    /// The schema, or - for standard input.
    pub(super) file: PathBuf,
    /// avro, protobuf or json (default: by the file's extension and content).
    #[arg(long = "type", value_name = "TYPE", value_parser = |name: &str| name.to_uppercase().parse::<SchemaType>())]
    kind: Option<SchemaType>,
    /// A registered schema that this one uses, by its type name, import path or $ref; can be repeated.
    #[arg(long = "reference", value_name = "NAME=SUBJECT[:VERSION]", value_parser = reference)]
    references: Vec<Reference>,
    /// A directory with imported .proto files, searched before the file's own; can be repeated.
    #[arg(short = 'I', long = "proto-path", alias = "proto_path", value_name = "DIR")]
    pub(super) proto_paths: Vec<PathBuf>,
    /// A JSON file with the schema's "properties", "tags" and "sensitive".
    #[arg(long, value_name = "FILE")]
    metadata: Option<PathBuf>,
    /// A JSON file with the schema's "domainRules", "migrationRules" and "encodingRules".
    #[arg(long, value_name = "FILE")]
    rules: Option<PathBuf>,
}

/// Reads a JSON object. Other keys than `known` are refused, since a registry would ignore them.
fn read_object(file: &Path, known: &[&str]) -> Result<Value, String> {
    let object: Map<String, Value> = serde_json::from_str(&read_text(file, TEXT_MAX_BYTES)?)
        .map_err(|e| format!("{}: expected a JSON object: {e}", file.display()))?;
    if let Some(key) = object.keys().find(|key| !known.contains(&key.as_str())) {
        return Err(format!("{}: the key \"{key}\" is unknown: use {}", file.display(), known.join(", ")));
    }
    Ok(object.into())
}

/// Reads a file, or standard input for `-`.
pub(super) fn read_text(file: &Path, most: usize) -> Result<String, String> {
    let mut bytes = Vec::new();
    let source: io::Result<Box<dyn Read>> = if file == "-" {
        Ok(Box::new(io::stdin()))
    } else {
        File::open(file).map(|file| Box::new(file) as _)
    };
    match source.and_then(|source| source.take(most as u64 + 1).read_to_end(&mut bytes)) {
        Ok(count) if count <= most => decode_text(&bytes).map_err(|why| format!("{}: {why}", file.display())),
        Ok(_) => Err(format!("{}: the file exceeds the limit of {most} bytes", file.display())),
        Err(e) => Err(format!("{}: {e}", file.display())),
    }
}

/// Avro schemas are often saved as `.json` too.
fn detect(file: &Path, text: &str) -> Option<SchemaType> {
    const KEYWORDS: [&str; 11] = [
        "type",
        "properties",
        "items",
        "$ref",
        "$defs",
        "definitions",
        "enum",
        "const",
        "allOf",
        "anyOf",
        "oneOf",
    ];
    let extension = file.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    Some(match (&*extension, text.parse::<Json>()) {
        ("proto", _) => SchemaType::Protobuf,
        ("avsc", _) | (_, Ok(Json::String(_) | Json::Array(_))) => SchemaType::Avro,
        (_, Ok(json)) => match json.get("type").and_then(Json::as_str) {
            _ if json.get("$schema").is_some() => SchemaType::Json,
            // Any object is a valid JSON Schema, including one that was meant as something else.
            None if KEYWORDS.iter().all(|key| json.get(key).is_none()) => return None,
            None | Some("object" | "integer" | "number") => SchemaType::Json,
            Some("string" | "boolean" | "null" | "array")
                if extension == "json" && !text.contains("\"record\"") =>
            {
                SchemaType::Json
            }
            Some(_) => SchemaType::Avro,
        },
        (_, Err(_)) if extension == "json" || text.trim_start().starts_with(['{', '[', '"']) => {
            SchemaType::Avro
        }
        (_, Err(_)) => SchemaType::Protobuf,
    })
}

impl Source {
    pub(super) fn read(&self) -> Result<Definition, String> {
        let text = read_text(&self.file, TEXT_MAX_BYTES)?;
        // A registry would take an empty schema for the latest one.
        if text.trim().is_empty() {
            return Err(format!("{}: the file is empty", self.file.display()));
        }
        let kind = self.kind.or_else(|| detect(&self.file, &text)).ok_or_else(|| {
            format!(
                "{}: this JSON has no \"type\": give the bare schema, or use --type json",
                self.file.display()
            )
        })?;
        let mut definition = Definition::new(kind, &text);
        if kind != SchemaType::Protobuf && !self.proto_paths.is_empty() {
            return Err(format!(
                "--proto-path is for Protobuf, but {} is {kind}: use --reference",
                self.file.display()
            ));
        }
        let read = |file: &Option<PathBuf>, known: &[&str]| {
            file.as_deref().map(|file| read_object(file, known)).transpose()
        };
        definition.references = self.references.clone();
        definition.metadata = read(&self.metadata, &["properties", "tags", "sensitive"])?;
        definition.rule_set =
            read(&self.rules, &["domainRules", "migrationRules", "encodingRules", "enableAt"])?;
        Ok(definition)
    }
}
