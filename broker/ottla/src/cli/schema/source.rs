//! A schema in a file, with its type and references.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use clap::Args;
use ottla_core::config::decode_text;
use ottla_schema::{json::Json, limits::TEXT_MAX_BYTES};
use ottla_serde::{Definition, Reference, SchemaType};

#[derive(Args)]
pub(super) struct Source {
    /// The subject: TOPIC-value for the values of a topic, and TOPIC-key for its keys.
    pub(super) subject: String,
    /// The schema, or - for standard input.
    file: PathBuf,
    /// avro, protobuf or json (default: by the file's extension and content).
    #[arg(long = "type", value_name = "TYPE", value_parser = |name: &str| name.to_uppercase().parse::<SchemaType>())]
    kind: Option<SchemaType>,
    /// A registered schema that this one uses, by its type name, import path or $ref; can be repeated.
    #[arg(long = "reference", value_name = "NAME=SUBJECT[:VERSION]", value_parser = reference)]
    references: Vec<Reference>,
}

fn reference(text: &str) -> Result<Reference, &'static str> {
    let (name, target) = text.split_once('=').ok_or("expected NAME=SUBJECT or NAME=SUBJECT:VERSION")?;
    let versioned =
        target.rsplit_once(':').and_then(|(subject, version)| Some((subject, version.parse().ok()?)));
    let (subject, version) = versioned.unwrap_or((target.trim_end_matches(":latest"), -1));
    Ok(Reference { name: name.into(), subject: subject.into(), version })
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
        Ok(count) if count <= most => Ok(decode_text(&bytes)),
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
        definition.references = self.references.clone();
        Ok(definition)
    }
}
