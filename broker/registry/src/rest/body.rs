//! The JSON bodies of requests.

use std::collections::BTreeSet;

use ottla_schema::{
    Reference,
    limits::{ELEMENTS_MAX, elements},
    tags::Entity,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Map, Value};

use crate::{
    error::{Code, Result, refuse},
    model::{metadata::Metadata, nullable, rules::RuleSet},
};

/// A schema to register, look up or check.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Submission {
    #[serde(deserialize_with = "nullable")]
    pub(crate) schema: String,
    pub(crate) schema_type: Option<String>,
    #[serde(deserialize_with = "nullable")]
    pub(crate) references: Vec<Reference>,
    pub(crate) metadata: Option<Box<Metadata>>,
    pub(crate) rule_set: Option<Box<RuleSet>>,
    /// A negative one counts as absent.
    pub(crate) id: Option<i32>,
    /// 0 if absent, -1 for the next.
    #[serde(deserialize_with = "nullable")]
    pub(crate) version: i32,
    #[serde(deserialize_with = "nullable")]
    pub(crate) propagate_schema_tags: bool,
    #[serde(deserialize_with = "nullable")]
    pub(crate) schema_tags_to_add: Vec<Tags>,
    #[serde(deserialize_with = "nullable")]
    pub(crate) schema_tags_to_remove: Vec<Tags>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Tags {
    pub(crate) schema_entity: Entity,
    pub(crate) tags: Vec<String>,
}

/// A new version that differs from an existing one in tags, metadata or rules.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Retagging {
    pub(crate) new_version: Option<i32>,
    pub(crate) metadata: Option<Box<Metadata>>,
    pub(crate) rule_set: Option<Box<RuleSet>>,
    pub(crate) rules_to_merge: Option<Box<RuleSet>>,
    #[serde(deserialize_with = "nullable")]
    pub(crate) rules_to_remove: BTreeSet<String>,
    #[serde(deserialize_with = "nullable")]
    pub(crate) tags_to_add: Vec<Tags>,
    #[serde(deserialize_with = "nullable")]
    pub(crate) tags_to_remove: Vec<Tags>,
}

pub(crate) fn object(body: &[u8]) -> Result<Map<String, Value>> {
    if 2 * ELEMENTS_MAX < elements(body) {
        refuse!(BadRequest, "the body has too many elements: the limit for a schema is {ELEMENTS_MAX}");
    }
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body).trim_ascii();
    match if body.is_empty() { Ok(Value::Null) } else { serde_json::from_slice(body) } {
        Ok(Value::Object(members)) => Ok(members),
        Ok(Value::Null) => refuse!(Unprocessable, "this request needs a JSON object as its body"),
        Ok(_) => refuse!(BadRequest, "the body must be a JSON object"),
        Err(e) => refuse!(BadRequest, "the body is not JSON of at most 128 levels: {e}"),
    }
}

pub(crate) fn typed<T: DeserializeOwned>(mut members: Map<String, Value>) -> Result<T> {
    if members.get("schema").is_some_and(|schema| schema.is_object() || schema.is_array()) {
        refuse!(
            BadRequest,
            "\"schema\" must be a string that holds the schema's text, with its quotes escaped"
        );
    }
    members.iter_mut().for_each(|(key, value)| coerce(key, value));
    serde_json::from_value(members.into())
        .map_err(|e| Code::BadRequest.because(format_args!("the body has a wrong field: {e}")))
}

/// Confluent takes a number for a string, and the reverse.
fn coerce(key: &str, value: &mut Value) {
    match (key, &mut *value) {
        ("schema", Value::Number(_) | Value::Bool(_)) => *value = value.to_string().into(),
        ("id" | "version" | "newVersion" | "normalize" | "validateFields", Value::String(text)) => {
            if let Ok(parsed @ (Value::Number(_) | Value::Bool(_))) = text.parse() {
                *value = parsed;
            }
        }
        ("properties" | "params", Value::Object(texts)) => {
            texts.values_mut().for_each(|text| coerce("schema", text))
        }
        (_, Value::Object(members)) => members.iter_mut().for_each(|(key, value)| coerce(key, value)),
        (_, Value::Array(items)) => items.iter_mut().for_each(|item| coerce("", item)),
        _ => {}
    }
}
