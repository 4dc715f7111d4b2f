//! Names as Avro and Protobuf allow them, and the attributes in which Avro and JSON Schema keep what only Connect knows.

use std::sync::Arc;

use ottla_connect::{
    Error, Result,
    data::{Field, Kind, Schema},
};
use ottla_schema::json::{Json, Object};

pub(crate) fn identifier(name: &str) -> String {
    let plain = name.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    if plain.starts_with(|c: char| !c.is_ascii_digit()) { plain } else { format!("_{plain}") }
}

/// The same schema with such names for its fields. Values need no change, because a struct's are in the order of its fields.
pub(crate) fn with_identifiers(schema: &Schema) -> Schema {
    let inner = |schema: &Arc<Schema>| Arc::new(with_identifiers(schema));
    let kind = match &schema.kind {
        Kind::Array(of) => Kind::Array(inner(of)),
        Kind::Map(keys, values) => Kind::Map(inner(keys), inner(values)),
        Kind::Struct(fields) => Kind::Struct(
            fields.iter().map(|field| Field::new(identifier(&field.name), inner(&field.schema))).collect(),
        ),
        kind => kind.clone(),
    };
    Schema { kind, ..schema.clone() }
}

pub(crate) fn object<const N: usize>(members: [(&str, Json); N]) -> Object {
    members.into_iter().map(|(name, value)| (name.into(), value)).collect()
}

pub(crate) fn number(value: impl ToString) -> Json {
    Json::Number(value.to_string())
}

pub(crate) fn require_text_keys(keys: &Schema) -> Result<()> {
    (keys.kind == Kind::String)
        .then_some(())
        .ok_or_else(|| Error::record("a map with other keys than strings is not supported"))
}

/// `name` is the attribute for the schema's name.
pub(crate) fn write_attributes(schema: &Schema, name: &str, out: &mut Object) {
    out.extend(schema.name.as_deref().map(|own| (name.into(), own.into())));
    out.extend(schema.version.map(|version| ("connect.version".into(), number(version))));
    let parameters: Object =
        schema.parameters.iter().map(|(name, value)| (name.clone(), (&**value).into())).collect();
    out.extend((!parameters.is_empty()).then(|| ("connect.parameters".into(), parameters.into())));
}

pub(crate) fn read_attributes(mut schema: Schema, name: &str, given: &Object) -> Schema {
    schema.name = given.get(name).and_then(Json::as_str).map(String::from).or(schema.name);
    schema.version = given.get("connect.version").and_then(Json::number).or(schema.version);
    if let Some(Json::Object(parameters)) = given.get("connect.parameters") {
        schema.parameters = parameters
            .iter()
            .filter_map(|(name, value)| Some((name.clone(), value.as_str()?.into())))
            .collect();
    }
    schema
}
