//! Transforms that add, remove, rename and move fields.

use std::sync::Arc;

use super::{
    PartTransform, add_for_parts, cast, class,
    object::{Object, editing, names, null_setting, replaces_null},
};
use crate::{
    Config, Error, Plugins, Result, Setting, Type,
    data::{Data, Kind, Schema, Str, TIMESTAMP, Value},
};

pub(super) fn register(plugins: &mut Plugins) {
    let text = |name, documentation| Setting::new(name, Type::String, documentation);
    let list = |name, documentation| Setting::new(name, Type::List, documentation);
    add_for_parts(
        plugins,
        "ExtractField",
        vec![
            text("field", "The field that replaces the whole.").required(),
            Setting::choice(
                "field.syntax.version",
                &["V1", "V2"],
                "With V2, `a.b` names a nested field, and backticks quote a name.",
            ),
            null_setting(),
        ],
        extract,
    );
    add_for_parts(
        plugins,
        "Flatten",
        vec![text("delimiter", "What joins the names of nested fields.").default(".")],
        flatten,
    );
    add_for_parts(
        plugins,
        "HeaderFrom",
        vec![
            list("fields", "The fields.").required(),
            list("headers", "Their headers, in the same order.").required(),
            Setting::choice("operation", &["move", "copy"], "Whether the fields are removed.").required(),
            null_setting(),
        ],
        header_from,
    );
    add_for_parts(
        plugins,
        "HoistField",
        vec![text("field", "The field in which the whole is wrapped.").required()],
        |config| {
            let name = Str::from(config.text("field"));
            Ok(Box::new(move |data, _| {
                Object::new(data.schema.is_some(), vec![(name.clone(), data)]).into_data()
            }))
        },
    );
    let inserted = ["topic.field", "partition.field", "offset.field", "timestamp.field", "static.field"]
        .map(|name| text(name, "The name of the new field. A final `!` makes it required."));
    add_for_parts(
        plugins,
        "InsertField",
        inserted
            .into_iter()
            .chain([text("static.value", "The text of `static.field`."), null_setting()])
            .collect(),
        insert,
    );
    add_for_parts(
        plugins,
        "MaskField",
        vec![
            list("fields", "The fields to mask.").required(),
            text("replacement", "What replaces a text or a number, instead of an empty value."),
            null_setting(),
        ],
        mask,
    );
    add_for_parts(
        plugins,
        "ReplaceField",
        vec![
            list("exclude", "The fields to remove."),
            list("include", "The only fields to keep."),
            list("blacklist", "The former name of `exclude`."),
            list("whitelist", "The former name of `include`."),
            list("renames", "Pairs such as `old:new`."),
            null_setting(),
        ],
        replace,
    );
    add_for_parts(
        plugins,
        "SetSchemaMetadata",
        vec![
            text("schema.name", "The new name."),
            Setting::new("schema.version", Type::Int, "The new version."),
        ],
        set_metadata,
    );
    plugins.add_transform(
        &class("ValueToKey"),
        vec![list("fields", "The fields of the value that make the key.").required(), null_setting()],
        |config| {
            let (names, replaces_null) = (names(config, "fields"), replaces_null(config));
            Ok(Box::new(move |record| {
                let value = Object::of(&record.value, replaces_null)?;
                let fields =
                    names.iter().map(|name| Ok((name.clone(), value.get(name)?))).collect::<Result<_>>()?;
                let key = Object::new(record.value.schema.is_some(), fields).into_data()?;
                Ok(Some(record.with_key(key)))
            }))
        },
    );
}

fn extract(config: &Config) -> Result<PartTransform> {
    let (mut path, mut is_quoted, replaces_null) = (vec![String::new()], false, replaces_null(config));
    let is_nested = config.is("field.syntax.version", "V2");
    for c in config.text("field").chars() {
        match c {
            '`' if is_nested => is_quoted = !is_quoted,
            '.' if is_nested && !is_quoted => path.push(String::new()),
            c => path.last_mut().expect("the path has a step").push(c),
        }
    }
    Ok(Box::new(move |data, _| {
        path.iter().try_fold(data, |data, step| match &data.schema {
            Some(schema) if data.is_null() => {
                let field = schema.fields().iter().find(|field| field.name == **step);
                Ok(Data {
                    schema: field.map(|field| Schema::clone(&field.schema).optional().into()),
                    value: Value::Null,
                })
            }
            None if data.is_null() => Ok(data),
            _ => Object::of(&data, replaces_null)?.get(step),
        })
    }))
}

/// Collects the leaves below `data`. Those of an optional struct become optional, and are there even if it is null.
fn leaves(name: &str, delimiter: &str, data: Data, is_optional: bool, out: &mut Vec<(Str, Data)>) {
    let inner = match (&data.schema, &data.value) {
        (None, Value::Map(_)) | (_, Value::Struct(_)) => data.fields(),
        (Some(schema), Value::Null) if let Kind::Struct(fields) = &schema.kind => Some(
            fields.iter().map(|field| (field.name.clone(), Data::new(&field.schema, Value::Null))).collect(),
        ),
        _ => None,
    };
    let Some(inner) = inner else {
        let schema = data
            .schema
            .map(|schema| if is_optional { Schema::clone(&schema).optional().into() } else { schema });
        return out.push((name.into(), Data { schema, value: data.value }));
    };
    let is_optional = is_optional || data.schema.is_some_and(|schema| schema.is_optional);
    for (own, field) in inner {
        leaves(&format!("{name}{delimiter}{own}"), delimiter, field, is_optional, out);
    }
}

fn flatten(config: &Config) -> Result<PartTransform> {
    let delimiter = config.text("delimiter").to_owned();
    Ok(Box::new(move |data, _| {
        let Some(mut object) = (!data.is_null()).then(|| Object::of(&data, true)).transpose()? else {
            return Ok(data);
        };
        let is_optional = data.schema.is_some_and(|schema| schema.is_optional);
        for (name, field) in std::mem::take(&mut object.fields) {
            leaves(&name, &delimiter, field, is_optional, &mut object.fields);
        }
        object.into_data()
    }))
}

fn header_from(config: &Config) -> Result<PartTransform> {
    let (fields, headers, moves, replaces_null) = (
        names(config, "fields"),
        names(config, "headers"),
        config.is("operation", "move"),
        replaces_null(config),
    );
    if fields.len() != headers.len() {
        return Err(Error::task("`fields` and `headers` must have the same number of items"));
    }
    Ok(Box::new(move |data, record| {
        let mut object = Object::of(&data, replaces_null)?;
        for (field, header) in fields.iter().zip(&headers) {
            record.headers.push((header.clone(), object.get(field)?));
        }
        object.fields.retain(|(name, _)| !fields.contains(name));
        if moves { object.into_data() } else { Ok(data) }
    }))
}

fn insert(config: &Config) -> Result<PartTransform> {
    let field = |setting: &str, schema: Schema| {
        let name = config.get(setting)?;
        let schema = if name.ends_with('!') { schema } else { schema.optional() };
        Some((Str::from(name.strip_suffix(['!', '?']).unwrap_or(name)), Arc::new(schema)))
    };
    let fields = [
        field("topic.field", Schema::new(Kind::String)),
        field("partition.field", Schema::new(Kind::Int32)),
        field("offset.field", Schema::new(Kind::Int64)),
        field("timestamp.field", Schema::logical(Kind::Int64, TIMESTAMP)),
        field("static.field", Schema::new(Kind::String)),
    ];
    let constant = config.given("static.value").map(Value::text);
    if fields.iter().all(Option::is_none) || fields[4].is_some() && constant.is_none() {
        return Err(Error::task("name a field to insert; static.field also needs static.value"));
    }
    editing(config, move |object, record| {
        if fields[2].is_some() && record.offset.is_none() {
            return Err(Error::record("only the records of a sink have an offset: remove offset.field"));
        }
        let values = [
            Some(Value::String(record.topic.clone())),
            record.partition.map(|index| Value::Int(index.into())),
            record.offset.map(Value::Int),
            record.timestamp.map(Value::Int),
            constant.clone(),
        ];
        for (field, value) in fields.iter().zip(values) {
            // Only a struct has a field for what the record lacks.
            if let Some((name, schema)) = field.as_ref().filter(|_| value.is_some() || object.has_schema()) {
                object.set(name, Data::new(schema, value.unwrap_or_default()));
            }
        }
        Ok(())
    })
}

fn masked(data: &Data, replacement: Option<&str>) -> Result<Value> {
    let kind = data.schema.as_ref().map(|schema| &schema.kind);
    let scale = data.schema.as_ref().and_then(|schema| schema.scale());
    let replace = |text: &str, fallback: &Kind| {
        cast::cast(&Data::schemaless(Value::text(text)), kind.unwrap_or(fallback))
    };
    Ok(match (&data.value, replacement) {
        (Value::Null, _) => Value::Null,
        (Value::String(_), text) => Value::text(text.unwrap_or_default()),
        (Value::Int(_), text) => replace(text.unwrap_or("0"), &Kind::Int64)?,
        (Value::Float(_), text) => replace(text.unwrap_or("0"), &Kind::Float64)?,
        (_, text) if let Some(value) = scale.and_then(|scale| Value::decimal(text.unwrap_or("0"), scale)) => {
            value
        }
        (Value::Bool(_), None) => Value::Bool(false),
        (Value::Bytes(_), None) => Value::Bytes(Default::default()),
        (Value::Array(_), None) => Value::Array(Vec::new()),
        (Value::Map(_), None) => Value::Map(Vec::new()),
        (value, _) => {
            return Err(Error::record(format_args!(
                "{} cannot be masked that way: remove the field with ReplaceField",
                value.describe()
            )));
        }
    })
}

fn mask(config: &Config) -> Result<PartTransform> {
    let (names, replacement) = (names(config, "fields"), config.get("replacement").map(str::to_owned));
    editing(config, move |object, _| {
        for (name, data) in object.fields.iter_mut().filter(|(name, _)| names.contains(name)) {
            data.value =
                masked(data, replacement.as_deref()).map_err(|e| e.within(format_args!("field '{name}'")))?;
        }
        Ok(())
    })
}

fn replace(config: &Config) -> Result<PartTransform> {
    let [exclude, include] = [["exclude", "blacklist"], ["include", "whitelist"]]
        .map(|both| both.map(|setting| names(config, setting)).concat());
    let rename = |pair: &str| {
        pair.split_once(':')
            .map(|(old, new)| (Str::from(old), Str::from(new)))
            .ok_or_else(|| format!("renames: write old:new, not {pair}"))
    };
    let renames: Vec<_> = config.list("renames").into_iter().map(rename).collect::<Result<_, _>>()?;
    editing(config, move |object, _| {
        object
            .fields
            .retain(|(name, _)| !exclude.contains(name) && (include.is_empty() || include.contains(name)));
        for (name, _) in &mut object.fields {
            if let Some((_, new)) = renames.iter().find(|(old, _)| old == name) {
                name.clone_from(new);
            }
        }
        Ok(())
    })
}

fn set_metadata(config: &Config) -> Result<PartTransform> {
    let (name, version) = (config.get("schema.name").map(str::to_owned), config.optional("schema.version")?);
    if name.is_none() && version.is_none() {
        return Err(Error::task("set schema.name or schema.version"));
    }
    Ok(Box::new(move |data, _| match &data.schema {
        Some(old) => {
            let schema = Schema {
                name: name.clone().or_else(|| old.name.clone()),
                version: version.or(old.version),
                ..Schema::clone(old)
            };
            Ok(Data { schema: Some(schema.into()), ..data })
        }
        None if data.is_null() => Ok(data),
        None => Err(Error::record("the record has no schema")),
    }))
}
