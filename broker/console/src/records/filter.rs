//! Which records a search wants. Patterns run in linear time, and their size is limited.

use bytes::Bytes;
use ottla_base::record::batch::Record;
use ottla_client::Env;
use ottla_serde::Part;
use regex::bytes::{Regex, RegexBuilder};

use super::{
    decode::{Decoder, schema_of},
    json,
};
use crate::{failure::Failure, params::Params};

const PATTERN_MAX_BYTES: usize = 1 << 20;

pub(crate) struct Filter {
    /// The whole key.
    key: Option<Vec<u8>>,
    /// What the key, the value or a header contains.
    pattern: Option<Regex>,
    /// The pattern is a single word, which indenting JSON neither creates nor breaks.
    is_word: bool,
}

/// The key and the value as JSON, where they have a schema.
type Decoded = [Option<Vec<u8>>; 2];

fn header<'a>(record: &Record<'a>, part: Part) -> Option<&'a [u8]> {
    record.headers().filter(|(name, _)| *name == part.header().as_bytes()).last()?.1
}

impl Filter {
    pub(crate) fn new(params: &Params) -> Result<Filter, Failure> {
        let (text, is_regex) = (params.get("text"), params.has("regex"));
        let build = || {
            let mut builder = RegexBuilder::new(&if is_regex { text.into() } else { regex::escape(text) });
            builder.case_insensitive(!is_regex).size_limit(PATTERN_MAX_BYTES).build().map_err(|why| {
                let why = why.to_string();
                Failure::invalid(format!(
                    "the pattern is invalid: {}",
                    why.rsplit("error: ").next().unwrap_or_default()
                ))
            })
        };
        let key = params.has("key").then(|| params.get("key").into());
        let is_word = text.chars().all(|c| c.is_alphanumeric() || "-_@".contains(c));
        Ok(Filter { key, pattern: params.has("text").then(build).transpose()?, is_word })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.key.is_none() && self.pattern.is_none()
    }

    /// The parts that have to be decoded before they are compared.
    fn encoded<'a>(&self, record: &Record<'a>) -> [Option<(Part, &'a [u8])>; 2] {
        let parts = [
            (Part::Key, record.key.filter(|_| !self.is_empty())),
            (Part::Value, record.value.filter(|_| self.pattern.is_some())),
        ];
        parts.map(|(part, bytes)| {
            Some((part, bytes.filter(|bytes| schema_of(bytes, header(record, part)).is_some())?))
        })
    }

    /// Whether a record matches, unless that depends on a schema. This is the path of most records.
    pub(super) fn decides(&self, record: &Record<'_>) -> Option<bool> {
        self.encoded(record).iter().all(Option::is_none).then(|| self.compare(record, &[None, None]))
    }

    /// Whether a record matches, after decoding. What has no schema after all is compared as bytes. The error says why the registry
    /// cannot tell now.
    pub(super) async fn matches<E: Env>(
        &self,
        record: &Record<'_>,
        decoder: &mut Decoder<E>,
    ) -> Result<bool, String> {
        let mut outage = None;
        let mut decoded = Decoded::default();
        for (at, encoded) in self.encoded(record).into_iter().enumerate() {
            if let Some((part, bytes)) = encoded
                && let Some(id) = schema_of(bytes, header(record, part))
            {
                match decoder.json(id, part, Bytes::copy_from_slice(bytes), header(record, part)).await {
                    Ok(text) => decoded[at] = Some(text),
                    Err(undecoded) if undecoded.is_temporary => outage = Some(undecoded.why),
                    Err(_) => {}
                }
            }
        }
        if self.compare(record, &decoded) { Ok(true) } else { outage.map_or(Ok(false), Err) }
    }

    /// Whether the pattern occurs in the bytes as they are stored, or as a record's page shows them.
    fn occurs(&self, pattern: &Regex, bytes: &[u8]) -> bool {
        if pattern.is_match(bytes) {
            return true;
        }
        let is_json = matches!(bytes.trim_ascii_start().first(), Some(b'{' | b'['));
        if !is_json || (self.is_word && !bytes.contains(&b'\\')) {
            return false;
        }
        let shown = str::from_utf8(bytes).ok().and_then(json::indented);
        shown.is_some_and(|shown| pattern.is_match(shown.as_bytes()))
    }

    fn compare(&self, record: &Record<'_>, [key, value]: &Decoded) -> bool {
        let is_key = |wanted: &[u8]| {
            let unquoted = key.as_deref().and_then(|json| json.strip_prefix(b"\"")?.strip_suffix(b"\""));
            [record.key, key.as_deref(), unquoted].contains(&Some(wanted))
        };
        let contains = |pattern: &Regex| {
            let headers = record.headers().flat_map(|(name, value)| [Some(name), value]);
            let parts = [value.as_deref().or(record.value), key.as_deref().or(record.key)];
            parts.into_iter().chain(headers).flatten().any(|bytes| self.occurs(pattern, bytes))
        };
        self.key.as_deref().is_none_or(is_key) && self.pattern.as_ref().is_none_or(contains)
    }
}
