//! What is never deleted, although the file does not list it.

use std::collections::BTreeMap;

use ottla_client::{
    acl::Acl,
    quota::{Entity, Selector},
};
use ottla_security::sasl::Jaas;

use super::{
    file::{File, can_express},
    state::{State, Topic},
};
use crate::topics::risks::has_connect_suffix;

/// The login of a single node's registry, and of `ottla cluster --secure`. Elsewhere a registry has its node's certificate.
pub const SERVICES_USER: &str = "ottla-services";
/// Of Kafka Streams and of mirrors.
const INTERNAL_SUFFIXES: [&str; 6] = [
    "-changelog",
    "-repartition",
    "-subscription-registration-topic",
    "-subscription-response-topic",
    ".internal",
    ".heartbeats",
];

#[derive(Default)]
pub(super) struct UnlistedTopics<'a> {
    pub(super) deletable: Vec<&'a str>,
    /// Those whose names suggest that a mirror, Connect, a registry or a streams application owns them.
    pub(super) spared: Vec<&'a str>,
}

/// A guess, which may only prevent the topic's deletion.
fn looks_internal(name: &str, topic: &Topic) -> bool {
    // The names of Connect's topics can be chosen, but the topics must be compacted.
    let is_compacted = topic.overrides.get("cleanup.policy").is_some_and(|policy| policy == "compact");
    let is_of_connect = (is_compacted || name.contains("connect")) && has_connect_suffix(name);
    is_of_connect
        || name == "heartbeats"
        || name.starts_with('_')
        || name.starts_with("mm2-")
        || INTERNAL_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
}

/// The source cluster that a mirror's own topic names. The topic stays when the mirror is turned off.
fn mirror_source(name: &str) -> Option<&str> {
    let name = name.strip_suffix(".internal")?;
    name.strip_prefix("mm2-offsets.").or(name.strip_suffix(".checkpoints"))
}

/// What a file neither exports nor deletes.
#[allow(missing_docs)]
pub struct Protection<'a> {
    pub file: &'a File,
    /// The user who runs the command, if that is known.
    pub caller: Option<&'a str>,
}

impl Protection<'_> {
    /// Whether it protects a topic.
    pub fn covers_topic(&self, name: &str, topic: &Topic) -> bool {
        topic.is_managed || self.file.ignored_topics.matches(name)
    }

    /// The topics that the file neither lists nor protects.
    pub(super) fn unlisted_topics<'a>(&self, state: &'a State) -> UnlistedTopics<'a> {
        let sources: Vec<&str> = state.topics.keys().filter_map(|name| mirror_source(name)).collect();
        let mut found = UnlistedTopics::default();
        for (name, topic) in &state.topics {
            if self.file.topics.contains_key(name) || self.covers_topic(name, topic) {
                continue;
            }
            let is_copy = sources
                .iter()
                .any(|source| name.strip_prefix(source).is_some_and(|rest| rest.starts_with('.')));
            if is_copy || looks_internal(name, topic) {
                found.spared.push(name)
            } else {
                found.deletable.push(name)
            }
        }
        found
    }

    /// Whether it protects a user.
    pub fn covers_user(&self, name: &str) -> bool {
        self.caller == Some(name) || name == SERVICES_USER || self.file.ignored_users.matches(name)
    }

    /// Whether it protects an ACL.
    pub fn covers_acl(&self, acl: &Acl) -> bool {
        !can_express(acl)
            || acl.principal.starts_with("Group:") && self.file.ignored_users.matches(&acl.principal)
            || acl.principal.strip_prefix("User:").is_some_and(|name| self.covers_user(name))
    }

    /// Whether it protects the quotas of an entity.
    pub fn covers_quota(&self, entity: &Entity) -> bool {
        matches!(&entity.user, Selector::Named(name) if self.covers_user(name))
    }
}

/// The user of these client properties. With a certificate or a token, only the broker knows it.
pub fn caller(properties: &BTreeMap<String, String>) -> Option<String> {
    let get = |key: &str| properties.get(key).map_or("", |value| value.trim());
    if !get("security.protocol").to_uppercase().starts_with("SASL") {
        let has_certificate = properties.keys().any(|key| key.starts_with("ssl.key"));
        return (!has_certificate).then(|| "ANONYMOUS".to_owned());
    }
    let jaas: Jaas = get("sasl.jaas.config").parse().unwrap_or_default();
    properties.get("sasl.username").map(String::as_str).or(jaas.get("username")).map(str::to_owned)
}
