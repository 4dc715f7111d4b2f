//! Finds the key of a row, by `primary.key.mode`.

use ottla_connect::{
    Error, Result,
    data::{Data, Kind, Record, Schema, Str, Value},
};

use super::options::{Class, KeyMode, Options};

pub(super) type Fields = [(Str, Data)];

fn coordinates(options: &Options, record: &Record) -> Vec<(Str, Data)> {
    let names = match &options.key_fields[..] {
        [topic, partition, offset] if options.class == Class::Confluent => [&**topic, partition, offset],
        _ => ["__connect_topic", "__connect_partition", "__connect_offset"],
    };
    let values = [
        (Kind::String, Value::String(record.topic.clone())),
        (Kind::Int32, Value::Int(record.partition.unwrap_or(0).into())),
        (Kind::Int64, Value::Int(record.offset.unwrap_or(0))),
    ];
    let field =
        |(name, (kind, value)): (&str, _)| (Str::from(name), Data::new(&Schema::new(kind).into(), value));
    names.into_iter().zip(values).map(field).collect()
}

pub(super) fn of(options: &Options, record: &Record, row: &Fields) -> Result<Vec<(Str, Data)>> {
    let pick = |all: &Fields| {
        let find = |name: &String| {
            let found = all.iter().rfind(|(own, _)| **own == **name).cloned();
            found.ok_or_else(|| Error::record(format_args!("it lacks the key field '{name}'")))
        };
        match &options.key_fields[..] {
            [] if all.is_empty() => Err(Error::record("its key is empty")),
            [] => Ok(all.to_vec()),
            names => names.iter().map(find).collect(),
        }
    };
    match (options.key_mode, &options.key_fields[..]) {
        (KeyMode::None, _) => Ok(Vec::new()),
        (KeyMode::Kafka, _) => Ok(coordinates(options, record)),
        (KeyMode::RecordValue, _) => pick(row),
        (KeyMode::RecordHeader, _) => {
            let is_own =
                |name: &str| ["__ottla.", "__debezium."].iter().any(|prefix| name.starts_with(prefix));
            pick(&Vec::from_iter(record.headers.iter().filter(|(name, _)| !is_own(name)).cloned()))
        }
        _ if record.key.is_null() => Err(Error::record(
            "it has no key: give the source table a primary key, or set primary.key.mode=record_value, kafka or none",
        )),
        _ if let Some(fields) = record.key.fields() => pick(&fields),
        (_, [name]) => Ok(vec![((&**name).into(), record.key.clone())]),
        _ => Err(Error::record("its key is a single value: name its column in primary.key.fields")),
    }
}

/// Whether `fields` has all of `primary.key.fields`.
pub(super) fn is_in(options: &Options, fields: &Fields) -> bool {
    !options.key_fields.is_empty()
        && options.key_fields.iter().all(|name| fields.iter().any(|(own, _)| **own == **name))
}

/// Whether a value can be what the source puts into an old row for a column that PostgreSQL has not sent.
fn may_be_filler(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) | Value::Int(0) => true,
        Value::Float(number) => *number == 0.0,
        // The last is a zero in Base64.
        Value::String(text) => ["", "1970-01-01T00:00:00Z", "00:00:00Z", "AA=="].contains(&&**text),
        Value::Bytes(bytes) => bytes.iter().all(|byte| *byte == 0),
        Value::Array(items) => items.is_empty(),
        Value::Struct(parts) => parts.iter().all(may_be_filler),
        Value::Map(entries) => entries.iter().all(|(_, part)| may_be_filler(part)),
        _ => false,
    }
}

/// Whether an event tells the key that its row had before.
///
/// The old row has real values only for the event's own key, unless the table has `REPLICA IDENTITY FULL`. One real value in
/// another column shows that it has.
pub(super) fn is_known(options: &Options, record: &Record, before: &Fields) -> bool {
    if options.key_mode != KeyMode::RecordValue {
        return true;
    }
    let in_key = record.key.fields().unwrap_or_default();
    let is_real =
        |(name, data): &(Str, Data)| !may_be_filler(&data.value) && in_key.iter().all(|(own, _)| own != name);
    // Without the record's key, any column may be part of it.
    let is_wanted = |(name, _): &&(Str, Data)| options.key_fields.iter().any(|own| **own == **name);
    is_in(options, &in_key)
        || if in_key.is_empty() {
            !before.is_empty() && before.iter().filter(is_wanted).all(is_real)
        } else {
            before.iter().any(is_real)
        }
}
