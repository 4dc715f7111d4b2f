//! Tags such as `PII` inside a schema's text, by which the rules of Confluent's clients select fields.

use serde::{Deserialize, Serialize};

use crate::json::{Json, Object};

/// What carries a tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum EntityType {
    #[serde(rename = "sr_record", alias = "SR_RECORD")]
    Record,
    #[serde(rename = "sr_field", alias = "SR_FIELD")]
    Field,
}

/// A record or a field.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Entity {
    /// For a field: `namespace.Record.field` in Avro, `Message.field` in Protobuf, `object.property` in JSON Schema.
    pub entity_path: String,
    /// Which of the two it is.
    pub entity_type: EntityType,
}

/// Sees the tags of each entity, and may change them.
pub type Visitor<'a> = &'a mut dyn FnMut(Entity, &mut Vec<String>);

/// Visits tags that are kept in a JSON property, as in Avro and JSON Schema.
pub(crate) fn visit_property(
    properties: &mut Object,
    entity_path: String,
    entity_type: EntityType,
    visit: Visitor<'_>,
) {
    const KEY: &str = "confluent:tags";
    let before = properties.get(KEY).and_then(Json::as_strings).unwrap_or_default();
    let mut tags = before.clone();
    visit(Entity { entity_path, entity_type }, &mut tags);
    if tags != before {
        if tags.is_empty() {
            properties.shift_remove(KEY)
        } else {
            properties.insert(KEY.into(), Json::strings(tags))
        };
    }
}
