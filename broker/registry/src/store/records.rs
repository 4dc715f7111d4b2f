//! The records of `_schemas`, in Confluent's format.
//!
//! Confluent's registry cannot start on a topic with a `keytype` that it does not know. Records of our own are therefore `NOOP`
//! keys with a further field.

use std::sync::Arc;

use bytes::Bytes;
use ottla_client::table::Change;
use ottla_schema::{Reference, SchemaType};
use serde::{Deserialize, Serialize};

use super::catalog::Version;
use crate::model::{
    content::Content,
    is_unset,
    metadata::Metadata,
    nullable,
    rules::RuleSet,
    settings::{Config, Mode, ModeSetting},
    to_json,
};

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "keytype", rename_all = "SCREAMING_SNAKE_CASE")]
pub(super) enum Key {
    Schema {
        subject: String,
        version: i32,
        #[serde(default)]
        magic: u8,
    },
    Config {
        #[serde(default, deserialize_with = "nullable", skip_serializing_if = "is_unset")]
        subject: String,
        #[serde(default)]
        magic: u8,
    },
    Mode {
        #[serde(default, deserialize_with = "nullable", skip_serializing_if = "is_unset")]
        subject: String,
        #[serde(default)]
        magic: u8,
    },
    DeleteSubject {
        subject: String,
        #[serde(default)]
        magic: u8,
    },
    ClearSubject {
        #[serde(default, deserialize_with = "nullable", skip_serializing_if = "is_unset")]
        subject: String,
        #[serde(default)]
        magic: u8,
    },
    Context {
        tenant: String,
        context: String,
        #[serde(default)]
        magic: u8,
    },
    Noop {
        #[serde(default)]
        magic: u8,
        #[serde(default, skip_serializing_if = "is_unset")]
        ottla: String,
        #[serde(default, skip_serializing_if = "is_unset")]
        context: String,
    },
    Assoc {},
}

impl Key {
    pub(super) fn parse(bytes: &[u8]) -> Result<Key, String> {
        match serde_json::from_slice(bytes).map_err(|e| e.to_string())? {
            Key::Schema { subject, version, magic: 0 | 1 } => Ok(Key::Schema { subject, version, magic: 1 }),
            Key::Schema { magic, .. } => Err(format!("the format version {magic} is unknown")),
            key => Ok(key),
        }
    }

    pub(super) fn schema(subject: &str, version: i32) -> Key {
        Key::Schema { subject: subject.into(), version, magic: 1 }
    }

    pub(super) fn highest_id(context: &str) -> Key {
        Key::Noop { magic: 0, ottla: "ids".into(), context: context.into() }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SchemaValue {
    pub(super) id: i32,
    schema_type: Option<SchemaType>,
    references: Option<Vec<Reference>>,
    metadata: Option<Box<Metadata>>,
    rule_set: Option<Box<RuleSet>>,
    schema: Arc<str>,
    deleted: Option<bool>,
}

impl SchemaValue {
    /// Also returns whether the version is soft-deleted.
    pub(super) fn into_content(self) -> (bool, Content) {
        let SchemaValue { schema_type, references, metadata, rule_set, schema, deleted, .. } = self;
        (
            deleted == Some(true),
            Content {
                schema_type: schema_type.unwrap_or_default(),
                references: references.unwrap_or_default(),
                metadata,
                rule_set,
                schema,
            },
        )
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct HasId {
    pub(super) id: i32,
}

#[derive(Serialize, Deserialize)]
pub(super) struct HasVersion {
    pub(super) version: i32,
}

/// A record whose value repeats the subject of its key.
fn record<T: Serialize>(key: Key, subject: &str, value: Option<T>) -> Change {
    #[derive(Serialize)]
    struct Value<'a, T> {
        #[serde(skip_serializing_if = "is_unset")]
        subject: &'a str,
        #[serde(flatten)]
        rest: T,
    }
    (to_json(&key), value.map(|rest| to_json(&Value { subject, rest })))
}

/// The key with which Confluent's writers, too, find the end of the log.
pub(crate) fn barrier() -> Bytes {
    to_json(&Key::Noop { magic: 0, ottla: String::new(), context: String::new() })
}

pub(crate) fn schema(of: &Version, deleted: bool) -> Change {
    #[derive(Serialize)]
    struct Value<'a> {
        version: i32,
        id: i32,
        #[serde(flatten)]
        content: &'a Content,
        deleted: bool,
    }
    record(
        Key::schema(&of.subject, of.number),
        &of.subject,
        Some(Value { version: of.number, id: of.id, content: &of.content, deleted }),
    )
}

pub(crate) fn tombstone(of: &Version) -> Change {
    (to_json(&Key::schema(&of.subject, of.number)), None)
}

/// Keeps an id from being given again once compaction has removed its records.
pub(crate) fn highest_id(context: &str, id: i32) -> Change {
    record(Key::highest_id(context), "", Some(HasId { id }))
}

pub(crate) fn config(scope: &str, config: Option<&Config>) -> Change {
    record(Key::Config { subject: scope.into(), magic: 0 }, scope, config)
}

pub(crate) fn mode(scope: &str, mode: Option<Mode>) -> Change {
    record(Key::Mode { subject: scope.into(), magic: 0 }, scope, mode.map(|mode| ModeSetting { mode }))
}

pub(crate) fn delete_subject(subject: &str, version: i32) -> Change {
    record(Key::DeleteSubject { subject: subject.into(), magic: 0 }, subject, Some(HasVersion { version }))
}

pub(crate) fn context(context: &str, exists: bool) -> Change {
    #[derive(Serialize)]
    struct Value<'a> {
        tenant: &'a str,
        context: &'a str,
    }
    let tenant = "default";
    record(
        Key::Context { tenant: tenant.into(), context: context.into(), magic: 0 },
        "",
        exists.then_some(Value { tenant, context }),
    )
}
