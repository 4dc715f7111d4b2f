//! Turns the text of JSON into a value with a schema that is inferred from it.

use crate::{
    Error, Result,
    data::{Data, Field, Kind, Schema, Value},
    json::Dialect,
};

/// The schema that fits all of `values`, or `None` if they are all null. A struct is named by its `path`.
fn infer(path: &str, values: &[&Value], keeps_nulls: bool) -> Result<Option<Schema>> {
    let values = Vec::from_iter(values.iter().copied().filter(|value| **value != Value::Null));
    let all = |is: fn(&Value) -> bool| values.iter().all(|value| is(value));
    let kind = if values.is_empty() {
        return Ok(None);
    } else if all(|value| matches!(value, Value::Bool(_))) {
        Kind::Boolean
    } else if all(|value| matches!(value, Value::Int(number) if Kind::Int32.holds(*number))) {
        Kind::Int32
    } else if all(|value| matches!(value, Value::Int(_))) {
        Kind::Int64
    } else if all(|value| {
        matches!(value, Value::Float(_)) || matches!(value, Value::Int(n) if n.unsigned_abs() < 1 << 53)
    }) {
        Kind::Float64
    } else if all(|value| matches!(value, Value::String(_))) {
        Kind::String
    } else if all(|value| matches!(value, Value::Array(_))) {
        let items =
            values.iter().flat_map(|value| if let Value::Array(items) = value { &items[..] } else { &[] });
        let of = infer(path, &Vec::from_iter(items), keeps_nulls)?;
        Kind::Array(of.unwrap_or_else(|| Schema::new(Kind::String).optional()).into())
    } else if all(|value| matches!(value, Value::Map(_))) {
        return Ok(Some(
            Schema::new(Kind::Struct(infer_fields(path, &values, keeps_nulls)?)).named(path).optional(),
        ));
    } else {
        return Err(Error::record("an array has items of different types"));
    };
    Ok(Some(Schema::new(kind).optional()))
}

fn infer_fields(path: &str, objects: &[&Value], keeps_nulls: bool) -> Result<Vec<Field>> {
    let mut members: Vec<(&str, Vec<&Value>)> = Vec::new();
    for (name, value) in
        objects.iter().flat_map(|value| if let Value::Map(entries) = value { &entries[..] } else { &[] })
    {
        let name = name.as_str().unwrap_or_default();
        match members.iter_mut().find(|(own, _)| *own == name) {
            Some((_, values)) => values.push(value),
            None => members.push((name, vec![value])),
        }
    }
    let mut fields = Vec::new();
    for (name, values) in members {
        let schema = infer(&format!("{path}.{name}"), &values, keeps_nulls)?
            .or(keeps_nulls.then(|| Schema::new(Kind::Bytes).optional()));
        fields.extend(schema.map(|schema| Field::new(name, schema)));
    }
    Ok(fields)
}

fn conform(value: Value, schema: &Schema) -> Value {
    match (value, &schema.kind) {
        (Value::Int(number), Kind::Float64) => Value::Float(number as f64),
        (Value::Array(items), Kind::Array(of)) => {
            Value::Array(items.into_iter().map(|item| conform(item, of)).collect())
        }
        (Value::Map(mut entries), Kind::Struct(fields)) => {
            let mut take = |field: &Field| {
                let found = entries.iter_mut().rfind(|(name, _)| name.as_str() == Some(&*field.name));
                found.map_or(Value::Null, |(_, value)| conform(std::mem::take(value), &field.schema))
            };
            Value::Struct(fields.iter().map(&mut take).collect())
        }
        (value, _) => value,
    }
}

/// A member that is null has no type. It is left out, or with `keeps_nulls` becomes optional bytes.
pub(super) fn expand(json: &str, keeps_nulls: bool) -> Result<Data> {
    let value = Dialect::default().read(None, json)?;
    Ok(match infer("payload", &[&value], keeps_nulls)? {
        Some(schema) => Data { value: conform(value, &schema), schema: Some(schema.into()) },
        None => Data::default(),
    })
}
