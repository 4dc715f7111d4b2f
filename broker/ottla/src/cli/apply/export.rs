//! Writes the file that describes a cluster.

use std::collections::BTreeMap;

use ottla_admin::apply::{Protection, RESOURCE_KEYS, State, is_throttle};
use ottla_client::acl::{Acl, Operation, PatternType, Permission, WILDCARD};
use ottla_core::collect::CollectTree;
use serde_json::{Value, json};

use super::file::ENTITY_KEYS;

/// The keys of one item, in the order in which they are written.
type Item = Vec<(&'static str, Value)>;

pub(super) struct Export([(&'static str, Vec<Item>); 4]);

impl Export {
    /// Leaves out what is protected, so the result applies with every `--delete` and changes nothing.
    pub(super) fn of(state: &State, protection: &Protection<'_>) -> Export {
        let mut topics = Vec::new();
        for (name, topic) in state.topics.iter().filter(|(name, topic)| !protection.covers_topic(name, topic))
        {
            let mut item = vec![("name", json!(name)), ("partitions", json!(topic.replicas.len()))];
            let factor =
                topic.replicas.first().filter(|first| topic.replicas.iter().all(|count| count == *first));
            item.extend(factor.map(|factor| ("replicationFactor", json!(factor))));
            let config: BTreeMap<_, _> =
                topic.overrides.iter().filter(|(key, _)| !is_throttle(key)).collect_tree();
            item.extend((!config.is_empty()).then(|| ("config", json!(config))));
            topics.push(item);
        }
        let users = state.users.keys().filter(|name| !protection.covers_user(name));
        let mut grants: BTreeMap<Acl, Vec<String>> = BTreeMap::new();
        for acl in state.acls.iter().filter(|acl| !protection.covers_acl(acl)) {
            let key = Acl { operation: Operation::All, ..acl.clone() };
            grants.entry(key).or_default().push(acl.operation.to_string());
        }
        let mut grants = Vec::from_iter(grants);
        grants.sort_by(|(a, _), (b, _)| a.principal.cmp(&b.principal));
        let mut quotas = Vec::new();
        for (entity, rates) in state.quotas.iter().filter(|(entity, _)| !protection.covers_quota(entity)) {
            let mut item = Item::new();
            for (kind, named, default) in ENTITY_KEYS {
                let component = entity.components().find(|(found, _)| *found == kind);
                item.extend(
                    component
                        .map(|(_, name)| name.map_or((default, json!(true)), |name| (named, json!(name)))),
                );
            }
            item.push(("rates", rates.iter().map(|(kind, rate)| (kind.key(), rate.to_string())).collect()));
            quotas.push(item);
        }
        Export([
            ("topics", topics),
            ("users", users.map(|name| vec![("name", json!(name))]).collect()),
            ("acls", grants.iter().map(|(acl, operations)| grant(acl, operations)).collect()),
            ("quotas", quotas),
        ])
    }

    pub(super) fn to_json(&self) -> Value {
        let object = |item: &Item| item.iter().cloned().collect::<Value>();
        self.0
            .iter()
            .map(|(section, items)| (*section, items.iter().map(object).collect::<Value>()))
            .collect()
    }

    pub(super) fn to_yaml(&self) -> String {
        let mut text = String::new();
        for (section, items) in &self.0 {
            text += &format!("{section}:{}\n", if items.is_empty() { " []" } else { "" });
            for (at, (key, value)) in items.iter().flat_map(|item| item.iter().enumerate()) {
                text += &format!("  {} {key}:", if at == 0 { '-' } else { ' ' });
                match value.as_object() {
                    Some(entries) => {
                        text.extend(
                            entries
                                .iter()
                                .map(|(key, value)| format!("\n      {}: {}", word(key), inline(value))),
                        );
                    }
                    None => text += &format!(" {}", inline(value)),
                }
                text.push('\n');
            }
        }
        text
    }
}

fn grant(acl: &Acl, operations: &[String]) -> Item {
    let mut item = vec![("principal", json!(acl.principal))];
    item.extend((acl.permission == Permission::Deny).then(|| ("permission", json!("deny"))));
    item.push(("operations", json!(operations)));
    item.push(match RESOURCE_KEYS.iter().find(|(kind, _)| *kind == acl.resource_type) {
        Some((_, key)) => (*key, json!([acl.name])),
        None => ("cluster", json!(true)),
    });
    item.extend((acl.pattern_type == PatternType::Prefixed).then_some(("prefixed", json!(true))));
    item.extend((acl.host != WILDCARD).then(|| ("host", json!(acl.host))));
    item
}

fn inline(value: &Value) -> String {
    match value {
        Value::String(text) => word(text),
        Value::Array(items) => format!("[{}]", items.iter().map(inline).collect::<Vec<_>>().join(", ")),
        other => other.to_string(),
    }
}

/// Quotes a text unless every version of YAML takes it for a string, so that tools such as Helm do not change it either.
fn word(text: &str) -> String {
    const SPECIAL: [&str; 9] = ["null", "true", "false", "yes", "no", "on", "off", "y", "n"];
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
        && !SPECIAL.contains(&text.to_ascii_lowercase().as_str());
    if is_plain { text.to_owned() } else { json!(text).to_string() }
}
