//! One interface to the three schema languages.

use std::collections::BTreeMap;

use prost_reflect::FileDescriptor;

use crate::{
    Direction, Import, Policy, Problem, Result, SchemaType,
    avro::{Avro, Style},
    comparison::Findings,
    invalid,
    json::Json,
    json_schema::JsonSchema,
    limits::{ELEMENTS_MAX, TEXT_MAX_BYTES, elements},
    protobuf::Protobuf,
    tags::Visitor,
};

/// A parsed schema with all that it refers to.
pub struct Schema {
    model: Model,
    text: String,
    imports: Vec<Import>,
}

enum Model {
    Avro(Avro),
    Protobuf(Box<Protobuf>),
    Json(JsonSchema),
}

impl Schema {
    /// Parses a schema. `imports` has all direct and indirect references, each after those that it uses itself. A Protobuf
    /// schema may also be the Base64 of a `FileDescriptorProto`.
    ///
    /// # Errors
    /// The schema is malformed, exceeds a [limit](crate::limits), or uses something that is not among the imports.
    pub fn parse(kind: SchemaType, text: &str, imports: &[Import]) -> Result<Schema> {
        if TEXT_MAX_BYTES < text.len() + imports.iter().map(|import| import.text.len()).sum::<usize>() {
            return Err(invalid!("the schema and its references exceed the limit of {TEXT_MAX_BYTES} bytes"));
        }
        if ELEMENTS_MAX
            < imports
                .iter()
                .map(|import| &*import.text)
                .chain([text])
                .map(|text| elements(text.as_bytes()))
                .sum()
        {
            return Err(invalid!(
                "the schema and its references exceed the limit of {ELEMENTS_MAX} elements"
            ));
        }
        let text = text.trim_start_matches('\u{feff}');
        if text.trim().is_empty() {
            return Err(invalid!("the schema is empty"));
        }
        let model = match kind {
            SchemaType::Avro => Model::Avro(Avro::parse(text, imports)?),
            SchemaType::Protobuf => Model::Protobuf(Protobuf::parse(text, imports)?.into()),
            SchemaType::Json => Model::Json(JsonSchema::parse(text, imports)?),
        };
        let text = match &model {
            Model::Avro(avro) => avro.to_json(Style::Stored)?.to_string(),
            Model::Protobuf(protobuf) => protobuf.text(),
            Model::Json(json) => json.source.to_string(),
        };
        Ok(Schema { model, text, imports: imports.to_vec() })
    }

    /// Applies the checks that only new schemas have to pass.
    ///
    /// # Errors
    /// An Avro name is invalid or a default does not fit its field, a Protobuf type is unknown, or a JSON Schema is invalid.
    pub fn validate(&self) -> Result<()> {
        match &self.model {
            Model::Avro(avro) => avro.check_names().and_then(|()| avro.check_defaults()),
            Model::Protobuf(protobuf) => protobuf.check_types(),
            Model::Json(json) => json.nodes().map(drop),
        }
    }

    /// The schema's language.
    pub fn kind(&self) -> SchemaType {
        match self.model {
            Model::Avro(_) => SchemaType::Avro,
            Model::Protobuf(_) => SchemaType::Protobuf,
            Model::Json(_) => SchemaType::Json,
        }
    }

    /// The text that a registry stores.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// What the schema was parsed with.
    pub fn imports(&self) -> &[Import] {
        &self.imports
    }

    /// The schema with everything sorted whose order has no meaning.
    ///
    /// # Errors
    /// The schema is not [valid](Self::validate).
    pub fn normalized(&self) -> Result<Schema> {
        let text = match &self.model {
            Model::Avro(avro) => avro.to_json(Style::Normalized)?.to_string(),
            Model::Protobuf(protobuf) => protobuf.normalized()?,
            Model::Json(json) => json.source.sorted().to_string(),
        };
        Schema::parse(self.kind(), &text, &self.imports)
    }

    /// The text in the format `resolved` (Avro), `serialized` or `ignore_extensions` (Protobuf). `None` for other formats.
    pub fn formatted(&self, format: &str) -> Option<Result<String>> {
        Some(match (&self.model, format) {
            (Model::Avro(avro), "resolved") => avro.to_json(Style::Resolved).map(|json| json.to_string()),
            (Model::Protobuf(protobuf), "serialized") => protobuf.serialized(),
            (Model::Protobuf(protobuf), "ignore_extensions") => Ok(protobuf.without_extensions()),
            _ => return None,
        })
    }

    /// A text that is equal for two schemas of one type if a registry takes them for the same.
    pub fn identity(&self) -> String {
        let resolved = self.as_avro().and_then(|avro| avro.to_json(Style::Comparable).ok());
        resolved.map_or_else(|| self.text.clone(), |json| json.sorted().to_string())
    }

    /// The reasons why this schema cannot follow `old`. There are at most 25.
    pub fn check(&self, old: &Schema, direction: Direction, policy: Policy) -> Vec<Problem> {
        let (reader, writer) = if direction == Direction::Backward { (self, old) } else { (old, self) };
        let findings = match (&reader.model, &writer.model) {
            (Model::Avro(reader), Model::Avro(writer)) => reader.reads(writer),
            (Model::Protobuf(reader), Model::Protobuf(writer)) => Ok(reader.reads(writer, direction)),
            (Model::Json(reader), Model::Json(writer)) => reader.reads(writer, policy),
            _ => {
                Ok(Findings::one("SCHEMA_TYPE_CHANGED", reader.kind().to_string(), writer.kind().to_string()))
            }
        };
        let findings = findings.unwrap_or_else(|why| Findings::one("NOT_COMPARABLE", why.to_string(), ""));
        findings.0.into_iter().map(|finding| Problem::new(finding, self.kind(), direction)).collect()
    }

    /// The names of the fields of the outermost record, messages or object.
    pub fn field_names(&self) -> Vec<&str> {
        match &self.model {
            Model::Avro(avro) => avro[avro.root()].fields().iter().map(|field| &*field.name).collect(),
            Model::Protobuf(protobuf) => protobuf.field_names(),
            Model::Json(json) => json
                .source
                .get("properties")
                .and_then(Json::as_object)
                .into_iter()
                .flatten()
                .map(|(name, _)| &**name)
                .collect(),
        }
    }

    /// The values that one of the `params` in `(confluent.field_meta)` has, by the full names of the Protobuf fields that have it.
    pub fn field_parameter(&self, key: &str) -> BTreeMap<String, String> {
        match &self.model {
            Model::Protobuf(protobuf) => protobuf.field_parameter(key),
            _ => BTreeMap::new(),
        }
    }

    /// Shows `visit` the tags of each record and field, and returns the schema's text with its changes.
    ///
    /// # Errors
    /// The result exceeds a limit.
    pub fn retagged(&self, visit: Visitor<'_>) -> Result<String> {
        match &self.model {
            Model::Avro(avro) => avro.retagged(visit),
            Model::Protobuf(protobuf) => Ok(protobuf.retagged(visit)),
            Model::Json(json) => json.retagged(visit),
        }
    }

    /// The types of an Avro schema.
    pub fn as_avro(&self) -> Option<&Avro> {
        if let Model::Avro(avro) = &self.model { Some(avro) } else { None }
    }

    /// Compiles a Protobuf schema for reading and writing records, without its options. A file's dependencies include the
    /// public imports of its imports. Ask [`has_presence`](crate::has_presence) about the presence of fields.
    ///
    /// # Errors
    /// The schema has another type, or a mistake that registries accept, such as a field number that is used twice.
    pub fn descriptor(&self) -> Result<FileDescriptor> {
        match &self.model {
            Model::Protobuf(protobuf) => protobuf.descriptor(),
            _ => Err(invalid!("a schema of type {} has no descriptor", self.kind())),
        }
    }
}
