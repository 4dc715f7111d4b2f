//! The lines of a history, and their JSON form.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

/// The version of the format.
pub(crate) const VERSION: u32 = 1;

/// The number of a line, from 1.
pub(crate) type LineNumber = u32;

/// A line of a history.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Line<'a> {
    pub(crate) line: LineNumber,
    /// Milliseconds since the Unix epoch.
    pub(crate) time: u64,
    #[serde(flatten)]
    pub(crate) event: Event<'a>,
}

/// What a line says. docs/reference/history.md describes each type.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Event<'a> {
    Start {
        version: u32,
    },
    Producer {
        client: &'a str,
        idempotent: bool,
        #[serde(skip_serializing_if = "Option::is_none")]
        acks: Option<i16>,
    },
    Send {
        client: &'a str,
        topic: &'a str,
        partition: i32,
        value: &'a str,
        #[serde(skip_serializing_if = "Option::is_none")]
        transaction: Option<&'a str>,
    },
    CommitTransaction {
        transaction: &'a str,
    },
    AbortTransaction {
        transaction: &'a str,
    },
    CommitOffset {
        client: &'a str,
        group: &'a str,
        topic: &'a str,
        partition: i32,
        offset: i64,
    },
    FetchOffset {
        client: &'a str,
        group: &'a str,
        topic: &'a str,
        partition: i32,
    },
    Ok {
        request: LineNumber,
        #[serde(skip_serializing_if = "Option::is_none")]
        offset: Option<i64>,
    },
    Failed {
        request: LineNumber,
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<&'a str>,
    },
    Unknown {
        request: LineNumber,
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<&'a str>,
    },
    Assign {
        client: &'a str,
    },
    Read {
        client: &'a str,
        #[serde(skip_serializing_if = "Option::is_none")]
        group: Option<&'a str>,
        topic: &'a str,
        partition: i32,
        offset: i64,
        value: &'a str,
    },
    Stored {
        topic: &'a str,
        partition: i32,
        offset: i64,
        value: &'a str,
    },
    Scanned {
        topic: &'a str,
        partition: i32,
        #[serde(skip_serializing_if = "Option::is_none")]
        start: Option<i64>,
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<&'a str>,
    },
    End {
        #[serde(skip_serializing_if = "Option::is_none")]
        note: Option<&'a str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<&'a str>,
    },
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Type {
    Start,
    Producer,
    Send,
    CommitTransaction,
    AbortTransaction,
    CommitOffset,
    FetchOffset,
    Ok,
    Failed,
    Unknown,
    Assign,
    Read,
    Stored,
    Scanned,
    End,
}

/// A string that is borrowed from its line, unless it has escapes. Serde would copy an `Option<Cow<str>>`.
#[derive(Deserialize)]
#[serde(transparent)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

/// The fields of a line of any type. Deserializing an [`Event`] directly would buffer each line twice.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a JSON object")]
pub(crate) struct Fields<'a> {
    line: LineNumber,
    time: u64,
    #[serde(rename = "type")]
    kind: Type,
    version: Option<u32>,
    #[serde(borrow)]
    client: Option<Text<'a>>,
    idempotent: Option<bool>,
    acks: Option<i16>,
    #[serde(borrow)]
    group: Option<Text<'a>>,
    #[serde(borrow)]
    topic: Option<Text<'a>>,
    partition: Option<i32>,
    offset: Option<i64>,
    #[serde(borrow)]
    value: Option<Text<'a>>,
    #[serde(borrow)]
    transaction: Option<Text<'a>>,
    request: Option<LineNumber>,
    start: Option<i64>,
    #[serde(borrow)]
    error: Option<Text<'a>>,
    #[serde(borrow)]
    note: Option<Text<'a>>,
}

fn text<'a>(field: &'a Option<Text<'_>>) -> Option<&'a str> {
    field.as_ref().map(|text| &*text.0)
}

/// Takes a field that the line's type requires.
fn required<T>(field: &mut Option<T>, name: &str) -> Result<T, String> {
    field.take().ok_or_else(|| format!("this type of line needs the field `{name}`"))
}

impl Fields<'_> {
    /// Checks that the fields are those of the line's type.
    pub(crate) fn to_line(&self) -> Result<Line<'_>, String> {
        let Fields {
            mut version,
            mut idempotent,
            mut acks,
            mut partition,
            mut offset,
            mut request,
            mut start,
            ..
        } = *self;
        let [mut client, mut group, mut topic, mut value, mut transaction, mut error] =
            [&self.client, &self.group, &self.topic, &self.value, &self.transaction, &self.error].map(text);
        let mut note = text(&self.note);
        let event = match self.kind {
            Type::Start => Event::Start { version: required(&mut version, "version")? },
            Type::Producer => Event::Producer {
                client: required(&mut client, "client")?,
                idempotent: required(&mut idempotent, "idempotent")?,
                acks: acks.take(),
            },
            Type::Send => Event::Send {
                client: required(&mut client, "client")?,
                topic: required(&mut topic, "topic")?,
                partition: required(&mut partition, "partition")?,
                value: required(&mut value, "value")?,
                transaction: transaction.take(),
            },
            Type::CommitTransaction => {
                Event::CommitTransaction { transaction: required(&mut transaction, "transaction")? }
            }
            Type::AbortTransaction => {
                Event::AbortTransaction { transaction: required(&mut transaction, "transaction")? }
            }
            Type::CommitOffset => Event::CommitOffset {
                client: required(&mut client, "client")?,
                group: required(&mut group, "group")?,
                topic: required(&mut topic, "topic")?,
                partition: required(&mut partition, "partition")?,
                offset: required(&mut offset, "offset")?,
            },
            Type::FetchOffset => Event::FetchOffset {
                client: required(&mut client, "client")?,
                group: required(&mut group, "group")?,
                topic: required(&mut topic, "topic")?,
                partition: required(&mut partition, "partition")?,
            },
            Type::Ok => Event::Ok { request: required(&mut request, "request")?, offset: offset.take() },
            Type::Failed => {
                Event::Failed { request: required(&mut request, "request")?, error: error.take() }
            }
            Type::Unknown => {
                Event::Unknown { request: required(&mut request, "request")?, error: error.take() }
            }
            Type::Assign => Event::Assign { client: required(&mut client, "client")? },
            Type::Read => Event::Read {
                client: required(&mut client, "client")?,
                group: group.take(),
                topic: required(&mut topic, "topic")?,
                partition: required(&mut partition, "partition")?,
                offset: required(&mut offset, "offset")?,
                value: required(&mut value, "value")?,
            },
            Type::Stored => Event::Stored {
                topic: required(&mut topic, "topic")?,
                partition: required(&mut partition, "partition")?,
                offset: required(&mut offset, "offset")?,
                value: required(&mut value, "value")?,
            },
            Type::Scanned => Event::Scanned {
                topic: required(&mut topic, "topic")?,
                partition: required(&mut partition, "partition")?,
                start: start.take(),
                error: error.take(),
            },
            Type::End => Event::End { error: error.take(), note: note.take() },
        };
        let unused = [
            ("version", version.is_some()),
            ("client", client.is_some()),
            ("idempotent", idempotent.is_some()),
            ("acks", acks.is_some()),
            ("group", group.is_some()),
            ("topic", topic.is_some()),
            ("partition", partition.is_some()),
            ("offset", offset.is_some()),
            ("value", value.is_some()),
            ("transaction", transaction.is_some()),
            ("request", request.is_some()),
            ("start", start.is_some()),
            ("error", error.is_some()),
            ("note", note.is_some()),
        ];
        match unused.iter().find(|(_, is_present)| *is_present) {
            Some((name, _)) => Err(format!("this type of line has no field `{name}`")),
            None => Ok(Line { line: self.line, time: self.time, event }),
        }
    }
}
