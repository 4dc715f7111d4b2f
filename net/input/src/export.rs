//! The lossless format of `ottla consume --format json`: one object per record.
//!
//! Keys, values and headers are strings or null. Bytes that are not UTF-8 appear a second time in base64: as `key_base64`,
//! `value_base64`, or in a header `[name, value, value in base64, name in base64]`.

use std::{
    borrow::Cow,
    io::{self, Write},
};

use base64::{Engine, prelude::BASE64_STANDARD};
use serde::{Deserialize, Serialize};

use crate::{Error, Header, Record, Sink, json::Text, lines::Lines};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(deserialize = "T: Deserialize<'de>"))]
struct Exported<T> {
    #[serde(default = "Vec::new")]
    headers: Vec<Vec<Option<T>>>,
    key: Option<T>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<T>,
    offset: Option<i64>,
    partition: Option<i32>,
    timestamp: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    topic: Option<T>,
    // Required, so that a forgotten field is not a tombstone.
    #[serde(deserialize_with = "Option::deserialize")]
    value: Option<T>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_base64: Option<T>,
}

/// Returns bytes as text, and also in base64 if the text loses some of them.
fn encode(bytes: Option<&[u8]>) -> (Option<Cow<'_, str>>, Option<Cow<'_, str>>) {
    match bytes.map(|bytes| str::from_utf8(bytes).map_err(|_| bytes)).transpose() {
        Ok(text) => (text.map(Cow::from), None),
        Err(bytes) => (Some(String::from_utf8_lossy(bytes)), Some(BASE64_STANDARD.encode(bytes).into())),
    }
}

fn decode<'a>(
    text: Option<&'a Text<'_>>,
    base64: Option<&Text<'_>>,
) -> Result<Option<Cow<'a, [u8]>>, String> {
    match base64 {
        Some(Text(base64)) => {
            Ok(Some(BASE64_STANDARD.decode(&**base64).map_err(|e| format!("invalid base64: {e}"))?.into()))
        }
        None => Ok(text.map(|Text(text)| text.as_bytes().into())),
    }
}

/// Writes a record as one line.
///
/// # Errors
/// The write fails.
pub fn write(out: &mut impl Write, record: &Record<'_>, topic: Option<&str>, offset: i64) -> io::Result<()> {
    let headers = record.headers.iter().map(|&(name, value)| {
        let ((name, name_base64), (value, value_base64)) = (encode(Some(name)), encode(value));
        let mut parts = vec![name, value, value_base64, name_base64];
        parts.truncate(parts.iter().rposition(Option::is_some).map_or(2, |last| 2.max(last + 1)));
        parts
    });
    let ((key, key_base64), (value, value_base64)) = (encode(record.key), encode(record.value));
    let Record { partition, timestamp, .. } = *record;
    let (headers, offset, topic) = (headers.collect(), Some(offset), topic.map(Cow::from));
    let exported =
        Exported { headers, key, key_base64, offset, partition, timestamp, topic, value, value_base64 };
    serde_json::to_writer(&mut *out, &exported)?;
    out.write_all(b"\n")
}

/// Whether a line has all fields of an exported record, and no others.
pub(crate) fn is_exported(line: &[u8]) -> bool {
    let has_all = |fields: std::collections::BTreeMap<String, serde::de::IgnoredAny>| {
        ["headers", "key", "offset", "partition", "timestamp"].iter().all(|name| fields.contains_key(*name))
    };
    serde_json::from_slice::<Exported<Text<'_>>>(line).is_ok()
        && serde_json::from_slice(line).is_ok_and(has_all)
}

pub(crate) fn read(mut lines: Lines<'_>, sink: &mut dyn Sink) -> Result<(), Error> {
    while let Some((line, text)) = lines.next()? {
        if text.trim_ascii().is_empty() {
            continue;
        }
        let wrong = |why: String| {
            Error::at(
                line,
                format!("this is not an exported record: {why}. --format jsonl stores lines unchanged"),
            )
        };
        let found: Exported<Text<'_>> = serde_json::from_slice(text).map_err(|e| wrong(e.to_string()))?;
        let key = decode(found.key.as_ref(), found.key_base64.as_ref()).map_err(wrong)?;
        let value = decode(found.value.as_ref(), found.value_base64.as_ref()).map_err(wrong)?;
        let headers = found.headers.iter().map(|parts| {
            let part = |at: usize| parts.get(at).and_then(Option::as_ref);
            Ok((decode(part(0), part(3))?.ok_or("a header has no name")?, decode(part(1), part(2))?))
        });
        let decoded = headers.collect::<Result<Vec<_>, String>>().map_err(wrong)?;
        let headers: Vec<Header<'_>> =
            decoded.iter().map(|(name, value)| (&**name, value.as_deref())).collect();
        let Exported { timestamp, partition, .. } = found;
        sink.record(Record {
            line,
            key: key.as_deref(),
            value: value.as_deref(),
            timestamp,
            partition,
            headers: &headers,
        })?;
    }
    Ok(())
}
