//! Translates between Connect's schemas and JSON Schema.

use ottla_connect::{
    Result,
    data::{Field, Kind, Schema},
};
use ottla_schema::json::{Json, Object};

use crate::{
    DEPTH_MAX,
    names::{number, object, read_attributes, require_text_keys, write_attributes},
};

pub(crate) fn write(schema: &Schema) -> Result<String> {
    translate(schema).map(|out| Json::from(out).to_string())
}

fn translate(schema: &Schema) -> Result<Object> {
    let typed = |name: &str, connect: &str| object([("type", name.into()), ("connect.type", connect.into())]);
    let mut out = match &schema.kind {
        Kind::Boolean | Kind::String => object([("type", schema.kind.name().into())]),
        Kind::Int8 | Kind::Int16 | Kind::Int32 | Kind::Int64 => typed("integer", schema.kind.name()),
        Kind::Float32 => typed("number", "float32"),
        Kind::Float64 => typed("number", "float64"),
        Kind::Bytes => typed("string", "bytes"),
        Kind::Array(items) => object([("type", "array".into()), ("items", translate(items)?.into())]),
        Kind::Map(keys, values) => {
            require_text_keys(keys)?;
            object([
                ("type", "object".into()),
                ("connect.type", "map".into()),
                ("additionalProperties", translate(values)?.into()),
            ])
        }
        Kind::Struct(fields) => {
            let property = |(index, field): (usize, &Field)| {
                let mut own = translate(&field.schema)?;
                own.insert("connect.index".into(), number(index));
                Ok((field.name.to_string(), own.into()))
            };
            let properties: Object = fields.iter().enumerate().map(property).collect::<Result<_>>()?;
            // Only a closed object can gain a property and stay backward compatible.
            object([
                ("type", "object".into()),
                ("properties", properties.into()),
                ("additionalProperties", Json::Bool(false)),
            ])
        }
    };
    write_attributes(schema, "title", &mut out);
    Ok(if schema.is_optional {
        object([("oneOf", Json::Array(vec![object([("type", "null".into())]).into(), out.into()]))])
    } else {
        out
    })
}

/// Returns `None` unless Connect's types can describe every value that the schema allows. Its records then have no schema.
pub(crate) fn read(given: &Json, depth: usize) -> Option<Schema> {
    let Json::Object(members) = given else { return None };
    let (inner, text) = (|given| read(given, depth + 1), |name| given.get(name).and_then(Json::as_str));
    let is_null = |branch: &&Json| branch.get("type").unwrap_or(branch).as_str() == Some("null");
    let only = |branches: &'_ [Json]| {
        branches
            .iter()
            .position(|branch| !is_null(&branch))
            .filter(|_| branches.len() == 2 && branches.iter().any(|branch| is_null(&branch)))
    };
    let (name, is_optional) = match (given.get("oneOf"), given.get("type")) {
        _ if DEPTH_MAX < depth
            || ["$ref", "anyOf", "allOf", "patternProperties"]
                .iter()
                .any(|key| members.contains_key(*key)) =>
        {
            return None;
        }
        (Some(Json::Array(branches)), _) => return inner(&branches[only(branches)?]).map(Schema::optional),
        (_, Some(Json::Array(names))) => (names[only(names)?].as_str()?, true),
        (_, name) => (name?.as_str()?, false),
    };
    let is_from_connect =
        |properties: &Object| properties.values().all(|property| property.get("connect.index").is_some());
    let kind = match (name, text("connect.type").and_then(Kind::primitive), given.get("properties")) {
        (_, Some(kind), _) => kind,
        ("boolean" | "string", ..) => Kind::primitive(name)?,
        ("integer", ..) => Kind::Int64,
        ("number", ..) => Kind::Float64,
        ("array", ..) => Kind::Array(inner(given.get("items")?)?.into()),
        ("object", _, None) => {
            Kind::Map(Schema::new(Kind::String).into(), inner(given.get("additionalProperties")?)?.into())
        }
        ("object", _, Some(Json::Object(properties)))
            if is_from_connect(properties)
                || matches!(given.get("additionalProperties"), Some(Json::Bool(false))) =>
        {
            let mut sorted: Vec<_> = properties.iter().collect();
            sorted.sort_by_key(|(_, property)| property.get("connect.index").and_then(Json::number::<usize>));
            let is_required = |name: &str| {
                is_from_connect(properties)
                    || matches!(given.get("required"), Some(Json::Array(names)) if names.iter().any(|own| own.as_str() == Some(name)))
            };
            let field = |(name, property): (&String, _)| {
                inner(property).map(|schema| {
                    Field::new(&**name, if is_required(name) { schema } else { schema.optional() })
                })
            };
            Kind::Struct(sorted.into_iter().map(field).collect::<Option<_>>()?)
        }
        _ => return None,
    };
    Some(read_attributes(Schema { is_optional, ..Schema::new(kind) }, "title", members))
}
