//! JSON Lines. Each line is validated and stored as it is written.

use std::{borrow::Cow, collections::BTreeMap};

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::{Error, NOT_UTF8, Options, Record, Sink, lines::Lines, shown};

/// A JSON string, borrowed unless it has escapes.
#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Text<'a>(#[serde(borrow)] pub(crate) Cow<'a, str>);

pub(crate) fn read(mut lines: Lines<'_>, options: &Options, sink: &mut dyn Sink) -> Result<(), Error> {
    while let Some((line, text)) = lines.next()? {
        let text = str::from_utf8(text.trim_ascii()).map_err(|_| Error::at(line, NOT_UTF8))?;
        if text.is_empty() {
            continue;
        }
        match parse(line, text, options) {
            Ok((key, timestamp)) => sink.record(Record {
                line,
                key: key.as_deref().map(str::as_bytes),
                value: options.unless_null(text.as_bytes()),
                timestamp,
                ..Record::default()
            })?,
            Err(e) => sink.invalid(line, text.as_bytes(), e)?,
        }
    }
    Ok(())
}

/// Validates a line, and returns its key and its timestamp.
fn parse<'a>(
    line: u64,
    text: &'a str,
    options: &Options,
) -> Result<(Option<Cow<'a, str>>, Option<i64>), Error> {
    let json: &RawValue = serde_json::from_str(text).map_err(|e| {
            let advice = "Write one value per line, as `jq -c .` does, or `jq -c '.[]'` for an array; or use --format lines or whole";
            Error::at(
                line,
                format!("{} is not valid JSON at column {}. {advice}", shown(text.as_bytes()), e.column()),
            )
        })?;
    if options.format.is_none() && text.starts_with('[') {
        let why = "this is a JSON array: split it with `jq -c '.[]'`, or use --format jsonl to store it as one record";
        return Err(Error::at(line, why));
    }
    let named = |name: &Option<String>, flag: &str| {
        let Some(name) = name else { return Ok(None) };
        let missing =
            || Error::at(line, format!("{} has no field '{name}' ({flag})", shown(text.as_bytes())));
        field(json, name).map(scalar).ok_or_else(missing)
    };
    let key = named(&options.key_field, "--key-field")?;
    let time = named(&options.timestamp_field, "--timestamp-field")?;
    let time = options
        .timestamp_field
        .as_ref()
        .map(|_| options.time_format.parse(time.as_deref().unwrap_or("null")));
    Ok((key, time.transpose().map_err(|why| Error::at(line, why))?))
}

/// Finds a field by its name, or else by a path with dots.
fn field<'a>(json: &'a RawValue, name: &str) -> Option<&'a RawValue> {
    let object: BTreeMap<Text<'a>, &'a RawValue> = serde_json::from_str(json.get()).ok()?;
    let get = |name: &str| object.get(&Text(name.into())).copied();
    get(name).or_else(|| name.split_once('.').and_then(|(outer, inner)| field(get(outer)?, inner)))
}

/// A string without its quotes, `None` for null, and anything else as written, so that a long number keeps its digits.
fn scalar(json: &RawValue) -> Option<Cow<'_, str>> {
    match json.get() {
        "null" => None,
        text if text.starts_with('"') => {
            Some(serde_json::from_str(text).map_or(text.into(), |Text(text)| text))
        }
        text => Some(text.into()),
    }
}
