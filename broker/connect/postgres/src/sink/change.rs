//! What a record asks for: a change event, a plain row, or a tombstone.

use ottla_connect::{
    Context, Error, Result,
    data::{Data, Kind, Record, Schema, Str, Value},
};

use crate::{quoted, types::is_unavailable};

/// PostgreSQL would silently shorten a longer name.
const NAME_MAX_BYTES: usize = 63;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Insert,
    Upsert,
    Update,
    /// An upsert that lacks some values. An insert would fail on their constraints even if the row exists.
    Patch,
    Delete,
    Truncate,
}

pub(super) struct Change {
    /// Quoted, and perhaps with its schema.
    pub(super) table: String,
    pub(super) action: Action,
    /// The columns, in the record's order.
    pub(super) fields: Vec<(Str, Data)>,
    pub(super) key: Vec<Str>,
}

pub(super) fn identifier(name: &str) -> Result<String> {
    match name.len() {
        1..=NAME_MAX_BYTES if !name.contains('\0') => Ok(quoted(name)),
        _ => Err(Error::record(format_args!(
            "'{}' cannot be a name in PostgreSQL, which allows 1 to {NAME_MAX_BYTES} bytes: rename it with a transform",
            name.chars().take(80).collect::<String>()
        ))),
    }
}

/// Splits the format at its dot before anything from the record is put in, and never reads that as a placeholder.
fn table_name(format: &str, record: &Record, source: Option<&Data>) -> Result<String> {
    let (mut parts, mut rest) = (vec![String::new()], format);
    while let Some(c) = rest.chars().next() {
        let part = parts.last_mut().expect("there is a first part");
        if let Some((placeholder, after)) = rest.strip_prefix("${").and_then(|inside| inside.split_once('}'))
        {
            let from_source =
                placeholder.strip_prefix("source.").map(|name| source.and_then(|source| source.field(name)));
            *part += &match from_source {
                None => record.topic.replace('.', "_"),
                Some(found) => found
                    .ok_or_else(|| {
                        Error::record(format_args!(
                            "only a change event has {placeholder}: change table.name.format"
                        ))
                    })?
                    .to_string(),
            };
            rest = after;
        } else {
            if c == '.' {
                parts.push(String::new())
            } else {
                part.push(c)
            }
            rest = &rest[c.len_utf8()..];
        }
    }
    Ok(parts.iter().map(|part| identifier(part)).collect::<Result<Vec<_>>>()?.join("."))
}

fn key_fields(context: &Context, record: &Record, row: &[(Str, Data)]) -> Result<Vec<(Str, Data)>> {
    let (config, names) = (&context.config, context.config.list("primary.key.fields"));
    let typed = |name: &'static str, kind, value| {
        (Str::from_static(name), Data::new(&Schema::new(kind).into(), value))
    };
    let all = match (&*config.text("primary.key.mode").to_lowercase(), record.key.fields(), &names[..]) {
        ("none", ..) => return Ok(Vec::new()),
        ("kafka", ..) => {
            let (partition, offset) = (record.partition.unwrap_or(0).into(), record.offset.unwrap_or(0));
            return Ok(vec![
                typed("__connect_topic", Kind::String, Value::String(record.topic.clone())),
                typed("__connect_partition", Kind::Int32, Value::Int(partition)),
                typed("__connect_offset", Kind::Int64, Value::Int(offset)),
            ]);
        }
        ("record_value", ..) => row.to_vec(),
        _ if record.key.is_null() => {
            return Err(Error::record(
                "it has no key: give the source table a primary key, or set primary.key.mode=record_value, kafka or none",
            ));
        }
        (_, Some(fields), _) => fields,
        (_, None, [name]) => vec![((*name).into(), record.key.clone())],
        (_, None, _) => {
            return Err(Error::record("its key is a single value: name its column in primary.key.fields"));
        }
    };
    let pick = |name: &&str| {
        all.iter()
            .find(|(own, _)| own == name)
            .cloned()
            .ok_or_else(|| Error::record(format_args!("it lacks the key field '{name}'")))
    };
    let key = if names.is_empty() { all.clone() } else { names.iter().map(pick).collect::<Result<_>>()? };
    if key.is_empty() || key.iter().any(|(_, data)| data.is_null()) {
        Err(Error::record("its key is empty or has a null"))
    } else {
        Ok(key)
    }
}

impl Change {
    /// Returns `None` for a record that asks for nothing.
    pub(super) fn of(context: &Context, record: &Record) -> Result<Option<Change>> {
        let (config, value, format) =
            (&context.config, &record.value, context.config.text("table.name.format"));
        let is_event = value.name().ends_with("Envelope")
            || value.schema.is_none()
                && ["op", "before", "after", "source"].iter().all(|name| value.field(name).is_some());
        let [op, source] = ["op", "source"].map(|name| is_event.then(|| value.field(name)).flatten());
        let (op, is_by_key) =
            (op.as_ref().and_then(|op| op.value.as_str()), config.is("primary.key.mode", "record_key"));
        let (is_delete, can_delete) =
            (op == Some("d") || value.is_null(), is_by_key || config.is("primary.key.mode", "record_value"));
        let skipped = match op {
            // Such a tombstone cannot name its row or its table. After a delete event, it need not.
            None if is_delete && (!is_by_key || format.contains("${source.")) => return Ok(None),
            Some("t") if !config.flag("truncate.enabled") => {
                Some("a truncate event was skipped, because truncate.enabled is false")
            }
            Some("u") if !can_delete => {
                return Err(Error::record("an update needs a key: change primary.key.mode"));
            }
            _ if is_delete && !config.flag("delete.enabled") => return Ok(None),
            _ if is_delete && !can_delete => {
                return Err(Error::record(
                    "a delete needs a key: change primary.key.mode, or set delete.enabled=false",
                ));
            }
            _ => None,
        };
        if let Some(warning) = skipped {
            context.warn("truncate", Some(warning.into()));
            return Ok(None);
        }
        if is_event && value.schema.is_none() {
            context.warn("schemas", Some("the change events have no schemas, so decimals and times are stored as they are encoded: enable schemas in both connectors".into()));
        }
        let table = table_name(format, record, source.as_ref())?;
        if op == Some("t") {
            return Ok(Some(Change { table, action: Action::Truncate, fields: Vec::new(), key: Vec::new() }));
        }
        let row = if is_event {
            value.field(if is_delete { "before" } else { "after" }).unwrap_or_default()
        } else {
            value.clone()
        };
        let not_a_row = || {
            Error::record(format_args!(
                "its value is {}, not a struct or a JSON object: check value.converter",
                row.value.describe()
            ))
        };
        let mut fields = row.fields().or(is_delete.then(Vec::new)).ok_or_else(not_a_row)?;
        let (key, count) = (key_fields(context, record, &fields)?, fields.len());
        fields.retain(|(_, data)| !is_delete && !is_unavailable(&data.value));
        let action = match &*config.text("insert.mode").to_lowercase() {
            _ if is_delete => Action::Delete,
            "insert" => Action::Insert,
            "update" => Action::Update,
            _ if fields.len() < count => Action::Patch,
            _ => Action::Upsert,
        };
        let missing: Vec<_> =
            key.iter().filter(|(name, _)| fields.iter().all(|(own, _)| own != name)).cloned().collect();
        fields.splice(..0, missing);
        let mut names: Vec<_> = fields.iter().map(|(name, _)| name).collect();
        names.sort();
        if names.is_empty() || names.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err(Error::record("it has no field, or two with the same name"));
        }
        Ok(Some(Change { table, action, key: key.into_iter().map(|(name, _)| name).collect(), fields }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_cannot_choose_the_schema_or_end_the_name() {
        let source =
            Data::schemaless(Value::Map(vec![(Value::text("table"), Value::text("a\".b; ${topic}"))]));
        let name = |format| table_name(format, &Record::new("x.y", Data::default()), Some(&source));
        assert_eq!(name("copy.${source.table}").unwrap(), r#""copy"."a"".b; ${topic}""#);
        assert_eq!(name("${topic}").unwrap(), r#""x_y""#);
        assert!(name(&"${topic}".repeat(22)).is_err());
    }
}
