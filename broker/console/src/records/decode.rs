//! Shows bytes as what they are: text, JSON, the data of a registered schema, or binary data.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use ottla_client::{Client, Env, Str, consumer::ConsumerRecord};
use ottla_http::StatusCode;
use ottla_serde::{Error, Part, wire::SchemaId};

use super::{
    excerpt::{Clipped, Excerpt},
    json,
};
use crate::{failure::Failure, format, patience::within, services::Services};

const REGISTRY_WITHIN: Duration = Duration::from_secs(2);
/// Any binary data may begin like a schema's id, so there can be any number of unknown ids to remember.
const UNKNOWN_IDS_MAX: usize = 10_000;
/// How long one list may spend on unknown ids of keys, and as long on those of values. A search has no such limit.
const WASTED_MAX: Duration = Duration::from_secs(2);
const IN_LIST_MAX_BYTES: usize = 400;
const WHOLE_MAX_BYTES: usize = 256 << 10;

/// Bytes, ready for a page.
#[derive(Default)]
pub(crate) struct Shown {
    pub(crate) text: String,
    pub(crate) is_cut: bool,
    kind: String,
    size: Option<usize>,
    /// Why it is not decoded by the schema that it seems to name.
    note: Option<String>,
}

/// The text in bytes, of which the end may be missing.
fn text_of(head: &[u8], is_whole: bool) -> Option<&str> {
    let text = match str::from_utf8(head) {
        Err(e) if !is_whole && e.error_len().is_none() => str::from_utf8(&head[..e.valid_up_to()]).ok()?,
        text => text.ok()?,
    };
    let odd = text.bytes().filter(|b| b.is_ascii_control() && !b"\t\r\n\x1b".contains(b)).count();
    (odd * 10 <= text.len() && !text.starts_with('\0')).then_some(text)
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().join(" ")
}

fn hex_dump(bytes: &[u8]) -> String {
    bytes.chunks(16).enumerate().fold(String::new(), |mut dump, (line, bytes)| {
        let letters: String =
            bytes.iter().map(|b| if b.is_ascii_graphic() { char::from(*b) } else { '.' }).collect();
        // Writing to a string cannot fail.
        let _ = writeln!(dump, "{:08x}  {:<47}  {letters}", line * 16, hex(bytes));
        dump
    })
}

impl Shown {
    /// `is_alone` is for a page about one record, which has more room than a list.
    pub(crate) fn plain(part: Option<&Clipped>, is_alone: bool) -> Shown {
        let Some(part) = part else { return Shown { kind: "null".into(), ..Shown::default() } };
        let mut shown = match text_of(&part.head, part.is_whole()) {
            Some(text) => Shown::of_text(text, is_alone),
            None => {
                let head = &part.head[..part.head.len().min(if is_alone { 4_096 } else { 24 })];
                let text = if is_alone { hex_dump(head) } else { hex(head) };
                Shown { text, is_cut: head.len() < part.len, kind: "binary".into(), ..Shown::default() }
            }
        };
        (shown.size, shown.is_cut) = (Some(part.len), shown.is_cut || !part.is_whole());
        shown
    }

    fn of_text(text: &str, is_alone: bool) -> Shown {
        let is_json = || serde_json::from_str::<serde_json::Value>(text).is_ok();
        let indented = if is_alone { json::indented(text).filter(|_| is_json()) } else { None };
        let (kind, text) = indented.as_deref().map_or(("text", text), |indented| ("JSON", indented));
        let end = text.floor_char_boundary(if is_alone { WHOLE_MAX_BYTES } else { IN_LIST_MAX_BYTES });
        Shown { text: text[..end].into(), is_cut: end < text.len(), kind: kind.into(), ..Shown::default() }
    }

    /// Whether a list should add the summary.
    pub(crate) fn is_remarkable(&self) -> bool {
        self.text.is_empty() || self.is_cut || self.kind == "binary"
    }

    /// Its kind and size, as in `binary, 10.0 MiB`.
    pub(crate) fn summary(&self) -> String {
        let size = self.size.map(|size| format!(", {}", format::bytes(size as u64))).unwrap_or_default();
        let note = self.note.as_ref().map(|note| format!(". {}", format::sentence(note))).unwrap_or_default();
        format!("{}{size}{note}", self.kind)
    }
}

fn name(id: SchemaId) -> String {
    match id {
        SchemaId::Id(id) => format!("schema {id}"),
        _ => "a schema's guid".into(),
    }
}

/// The schema that bytes seem to name, at their start or in the header.
pub(super) fn schema_of(bytes: &[u8], header: Option<&[u8]>) -> Option<SchemaId> {
    let named = header.unwrap_or(bytes);
    // `split` would allocate an error for each ordinary record.
    named.first().filter(|first| **first < 2)?;
    SchemaId::split(named).ok().map(|(id, _)| id).filter(|id| !matches!(id, SchemaId::Id(..=0)))
}

/// Why bytes were not decoded.
#[derive(Clone)]
pub(super) struct Undecoded {
    pub(super) why: String,
    /// The registry has failed, so they may well have a schema.
    pub(super) is_temporary: bool,
}

/// Decodes the records of one topic, and remembers which schemas are missing.
pub(crate) struct Decoder<E: Env> {
    client: Client<E>,
    services: Arc<Services<E>>,
    topic: Str,
    known: BTreeSet<SchemaId>,
    unknown: BTreeMap<SchemaId, String>,
    /// Why no further schema is looked up until [`Decoder::retry`].
    outage: Option<Undecoded>,
    /// The time that showing keys, and values, has spent on unknown ids since then.
    wasted: [Duration; 2],
    /// Why the first schema that was not found is missing.
    missing: Option<String>,
}

impl<E: Env> Decoder<E> {
    pub(crate) fn new(client: &Client<E>, services: &Arc<Services<E>>, topic: &str) -> Decoder<E> {
        Decoder {
            client: client.clone(),
            services: services.clone(),
            topic: topic.into(),
            known: BTreeSet::new(),
            unknown: BTreeMap::new(),
            outage: None,
            wasted: [Duration::ZERO; 2],
            missing: None,
        }
    }

    /// Why some records can never be decoded, if there were any.
    pub(super) fn missing(&self) -> Option<&str> {
        self.missing.as_deref()
    }

    /// Asks the registry again, even if it has failed before.
    pub(super) fn retry(&mut self) {
        self.outage = None;
        self.wasted = [Duration::ZERO; 2];
    }

    pub(super) async fn json(
        &mut self,
        id: SchemaId,
        part: Part,
        bytes: Bytes,
        header: Option<&[u8]>,
    ) -> Result<Vec<u8>, Undecoded> {
        if !self.known.contains(&id) {
            let unknown =
                self.unknown.get(&id).map(|why| Undecoded { why: why.clone(), is_temporary: false });
            if let Some(undecoded) = unknown.or_else(|| self.outage.clone()) {
                return Err(undecoded);
            }
        }
        let record = ConsumerRecord {
            topic: self.topic.clone(),
            key: Some(bytes.clone()),
            value: Some(bytes),
            headers: header
                .map(|id| (part.header().into(), Some(Bytes::copy_from_slice(id))))
                .into_iter()
                .collect(),
            ..ConsumerRecord::default()
        };
        let decode = async {
            match self.services.schemas(&self.client).await?.1.json(&record, part).await {
                Err(Error::Data(why)) => Ok(Err(format!("the data does not match it: {why}"))),
                decoded => Ok::<_, Failure>(Ok(decoded?.unwrap_or_default())),
            }
        };
        match within(self.client.env(), REGISTRY_WITHIN, "the schema registry", decode).await {
            Ok(decoded) => {
                self.known.insert(id);
                decoded.map_err(|why| Undecoded { why, is_temporary: false })
            }
            Err(Failure { status, message }) => {
                let why: String = match status {
                    StatusCode::NOT_FOUND => "the registry has no such schema".into(),
                    StatusCode::NOT_IMPLEMENTED => "the console knows no schema registry".into(),
                    _ => message,
                };
                let is_temporary = status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED;
                if !is_temporary && self.missing.is_none() {
                    self.missing = Some(why.clone());
                }
                if self.unknown.len() >= UNKNOWN_IDS_MAX {
                    self.unknown.clear();
                }
                if status.is_server_error() {
                    self.outage = Some(Undecoded { why: why.clone(), is_temporary });
                } else {
                    self.unknown.insert(id, why.clone());
                }
                Err(Undecoded { why, is_temporary })
            }
        }
    }

    pub(crate) async fn show(&mut self, record: &Excerpt, part: Part, is_alone: bool) -> Shown {
        let clipped = if part == Part::Key { record.key.as_ref() } else { record.value.as_ref() };
        let header = record.headers.iter().rfind(|(name, _)| name.head == part.header());
        let header = header.and_then(|(_, value)| Some(&value.as_ref()?.head[..]));
        let Some((clipped, id)) =
            clipped.and_then(|clipped| Some((clipped, schema_of(&clipped.head, header)?)))
        else {
            return Shown::plain(clipped, is_alone);
        };
        let side = usize::from(part == Part::Key);
        let began = self.client.env().now();
        let decoded: Result<Vec<u8>, String> = if !clipped.is_whole() {
            Err("only its own page decodes so large a record".into())
        } else if self.wasted[side] > WASTED_MAX && self.outage.is_none() && !self.known.contains(&id) {
            Err("only its own page looks it up, after so many unknown ids".into())
        } else {
            self.json(id, part, clipped.head.clone(), header).await.map_err(|undecoded| undecoded.why)
        };
        if decoded.is_err() {
            self.wasted[side] += self.client.env().now().since(began);
        }
        match decoded {
            Ok(json) => {
                let shown = Shown::of_text(&String::from_utf8_lossy(&json), is_alone);
                Shown { kind: format!("decoded by {}", name(id)), size: Some(clipped.len), ..shown }
            }
            Err(why) => Shown {
                note: Some(format!("it seems to name {}, but {why}", name(id))),
                ..Shown::plain(Some(clipped), is_alone)
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(head: &[u8], len: usize, is_alone: bool) -> (String, String) {
        let shown = Shown::plain(Some(&Clipped { head: Bytes::copy_from_slice(head), len }), is_alone);
        (shown.summary(), shown.text)
    }

    #[test]
    fn bytes_are_shown_as_what_they_are() {
        assert_eq!(shown(b"\xff\x00A", 3, false), ("binary, 3 B".into(), "ff 00 41".into()));
        assert_eq!(shown(&42_i64.to_be_bytes(), 8, false).0, "binary, 8 B");
        assert_eq!(shown(&"aé".as_bytes()[..2], 10 << 20, false), ("text, 10.0 MiB".into(), "a".into()));
        let json = br#"{"z":12345678901234567890123,"a":1.10}"#;
        let (summary, text) = shown(json, json.len(), true);
        assert_eq!(
            (&*summary, &*text.replace([' ', '\n'], "")),
            ("JSON, 38 B", str::from_utf8(json).unwrap())
        );
        assert_eq!(shown(&[b'['; 100_000], 100_000, true).0, "text, 97.7 KiB");
    }
}
