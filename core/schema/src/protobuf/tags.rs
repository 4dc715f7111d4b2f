//! Tags and parameters in the options `(confluent.message_meta)` and `(confluent.field_meta)`.

use std::collections::BTreeMap;

use super::{
    Protobuf,
    print::{self, Style},
    syntax::{Options, Value},
};
use crate::tags::{Entity, EntityType, Visitor};

impl Protobuf {
    pub(crate) fn field_parameter(&self, key: &str) -> BTreeMap<String, String> {
        let mut found = BTreeMap::new();
        self.file.top.walk("", &mut |scope, message| {
            for (_, field) in message.all_fields() {
                if let Some(value) = parameter(&field.options, key) {
                    found.insert(format!("{scope}.{}", field.name).trim_start_matches('.').to_owned(), value);
                }
            }
        });
        found
    }

    pub(crate) fn retagged(&self, visit: Visitor<'_>) -> String {
        let (mut file, mut has_changed) = (self.file.clone(), false);
        for outermost in &mut file.top.messages {
            outermost.walk_mut("", &mut |name, message| {
                has_changed |=
                    visit_options(&mut message.options, name[1..].into(), EntityType::Record, visit);
                for field in message.declared() {
                    has_changed |= visit_options(
                        &mut field.options,
                        format!("{}.{}", &name[1..], field.name),
                        EntityType::Field,
                        visit,
                    );
                }
            });
        }
        let import = (false, "confluent/meta.proto".to_owned());
        if has_changed && !file.imports.contains(&import) {
            file.imports.push(import);
        }
        print::file(&file, Style::Stored)
    }
}

/// The values of a member, which a repeated one has either in a list or one by one.
fn members_named<'a>(members: &'a [(String, Value)], name: &str) -> Vec<&'a Value> {
    let mut values = Vec::new();
    for (_, value) in members.iter().filter(|(own, _)| own == name) {
        match value {
            Value::List(items) => values.extend(items),
            _ => values.push(value),
        }
    }
    values
}

fn parameter(options: &[(String, Value)], key: &str) -> Option<String> {
    for meta in members_named(options, "(confluent.field_meta)") {
        let Value::Message(meta) = meta else { continue };
        for entry in members_named(meta, "params") {
            let Value::Message(entry) = entry else { continue };
            let text = |name: &str| texts(members_named(entry, name).pop()?.clone()).pop();
            if text("key").as_deref() == Some(key) {
                return text("value");
            }
        }
    }
    None
}

fn texts(value: Value) -> Vec<String> {
    match value {
        Value::Text(bytes) => vec![String::from_utf8_lossy(&bytes).into()],
        Value::List(items) => items.into_iter().flat_map(texts).collect(),
        _ => Vec::new(),
    }
}

/// Returns whether the tags have changed.
fn visit_options(
    options: &mut Options,
    entity_path: String,
    entity_type: EntityType,
    visit: Visitor<'_>,
) -> bool {
    let key =
        if entity_type == EntityType::Record { "(confluent.message_meta)" } else { "(confluent.field_meta)" };
    // The option is written either as a whole or member by member.
    let members = options.iter().flat_map(|(name, value)| match (name.strip_prefix(key), value) {
        (Some(""), Value::Message(members)) => members.clone(),
        (Some(member), _) => vec![(member.trim_start_matches('.').into(), value.clone())],
        (None, _) => Vec::new(),
    });
    let (before, mut members): (Options, Options) = members.partition(|(name, _)| name == "tags");
    let before: Vec<String> = before.into_iter().flat_map(|(_, value)| texts(value)).collect();
    let mut tags = before.clone();
    visit(Entity { entity_path, entity_type }, &mut tags);
    if tags == before {
        return false;
    }
    members.extend((!tags.is_empty()).then(|| {
        ("tags".into(), Value::List(tags.into_iter().map(|tag| Value::Text(tag.into())).collect()))
    }));
    options.retain(|(name, _)| !name.starts_with(key));
    options.extend((!members.is_empty()).then(|| (key.into(), Value::Message(members))));
    true
}
