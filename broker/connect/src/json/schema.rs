//! Schemas in the format of Kafka's `JsonConverter`.

use std::sync::Arc;

use serde_json::value::RawValue;

use super::{
    Dialect, members,
    write::{close, put},
};
use crate::{
    Error, Result,
    data::{Field, Kind, Schema},
    error::shown,
};

const DEPTH_MAX: usize = 64;
/// How many values one default may take from others.
const IMPLIED_MAX: usize = 32;

/// The members have Kafka's order, because the bytes of a key decide its partition.
pub(crate) fn write_schema(
    schema: &Schema,
    field: Option<&str>,
    dialect: Dialect,
    out: &mut Vec<u8>,
) -> Result<()> {
    let member = |out: &mut Vec<u8>, name: &str| out.extend(format!(",\"{name}\":").bytes());
    out.extend(format!("{{\"type\":\"{}\"", schema.kind.name()).bytes());
    match &schema.kind {
        Kind::Array(items) => {
            member(out, "items");
            write_schema(items, None, dialect, out)?;
        }
        Kind::Map(keys, values) => {
            for (name, inner) in [("keys", keys), ("values", values)] {
                member(out, name);
                write_schema(inner, None, dialect, out)?;
            }
        }
        Kind::Struct(fields) => {
            member(out, "fields");
            out.push(b'[');
            for field in fields {
                write_schema(&field.schema, Some(&field.name), dialect, out)?;
                out.push(b',');
            }
            close(out, b']');
        }
        _ => {}
    }
    let attributes = [
        ("optional", Some(schema.is_optional.into())),
        ("name", schema.name.as_deref().map(Into::into)),
        ("version", schema.version.map(Into::into)),
        ("doc", schema.doc.as_deref().map(serde_json::Value::from)),
    ];
    for (name, value) in attributes.iter().filter_map(|(name, value)| Some((name, value.as_ref()?))) {
        member(out, name);
        put(out, value);
    }
    if !schema.parameters.is_empty() {
        member(out, "parameters");
        out.push(b'{');
        for (name, value) in &schema.parameters {
            put(out, name);
            out.push(b':');
            put(out, value);
            out.push(b',');
        }
        close(out, b'}');
    }
    if let Some(default) = &schema.default {
        member(out, "default");
        dialect.write(Some(schema), default, out)?;
    }
    if let Some(name) = field {
        member(out, "field");
        put(out, name);
    }
    out.push(b'}');
    Ok(())
}

pub(crate) fn read_schema(text: &str) -> Result<Arc<Schema>> {
    read_field(text, 0)
        .map(|field| field.schema)
        .map_err(|why| Error::record(format_args!("its schema is invalid: {why}")))
}

fn read_field(text: &str, depth: usize) -> Result<Field, Box<dyn std::error::Error>> {
    if DEPTH_MAX < depth {
        return Err(format!("it is nested deeper than {DEPTH_MAX} levels").into());
    }
    let all = members(text)?;
    let raw = |name: &str| all.iter().find(|(own, _)| own == name).map_or("null", |(_, text)| *text);
    let string = |name| serde_json::from_str::<Option<String>>(raw(name));
    let inner = |name| read_field(raw(name), depth + 1).map(|field| field.schema);
    let kind = match &*string("type")?.unwrap_or_default() {
        "array" => Kind::Array(inner("items")?),
        "map" => Kind::Map(inner("keys")?, inner("values")?),
        "struct" => {
            let fields: Vec<&RawValue> = serde_json::from_str(raw("fields"))?;
            Kind::Struct(
                fields.iter().map(|field| read_field(field.get(), depth + 1)).collect::<Result<_, _>>()?,
            )
        }
        name => Kind::primitive(name).ok_or_else(|| format!("there is no type '{}'", shown(name)))?,
    };
    let mut schema = Schema {
        is_optional: raw("optional") == "true",
        name: string("name")?,
        version: serde_json::from_str(raw("version"))?,
        doc: string("doc")?,
        ..Schema::new(kind)
    };
    for (name, value) in members(raw("parameters")).unwrap_or_default() {
        schema.parameters.push((name.into(), serde_json::from_str(value)?));
    }
    if raw("default") != "null" {
        schema.default = Some(Dialect::default().read_within(Some(&schema), raw("default"), IMPLIED_MAX)?);
    }
    Ok(Field::new(string("field")?.unwrap_or_default(), schema))
}
