//! The records of links to other clusters.

use std::fmt;

use super::Config;
use crate::secret::Secret;

pub(super) const LINK: i32 = 2_000;
const LINKED_TOPIC: i32 = 2_001;
pub(super) const COPIED_ACCESS: i32 = 2_002;

/// A change to a link or to a topic that follows one. `Display` and `Debug` leave out the values of settings.
///
/// Settings and fields are text, because releases add them without a new format version, and a node must
/// preserve those that it does not know.
#[derive(Clone, PartialEq)]
#[allow(missing_docs)]
pub enum LinkRecord {
    /// Sets or removes a setting of a link.
    Setting { link: String, name: String, value: Option<Secret> },
    /// Sets or removes a field of a linked topic.
    TopicField { topic: String, name: String, value: Option<String> },
    /// Records whether a link has copied the ACL or quota with this key.
    CopiedAccess { link: String, key: String, is_copied: bool },
}

impl LinkRecord {
    pub(super) fn to_config(&self) -> Config {
        match self {
            LinkRecord::Setting { link, name, value } => {
                Config::new(LINK, link, name, value.as_ref().map(|value| value.expose().clone()))
            }
            LinkRecord::TopicField { topic, name, value } => {
                Config::new(LINKED_TOPIC, topic, name, value.clone())
            }
            LinkRecord::CopiedAccess { link, key, is_copied } => {
                Config::new(COPIED_ACCESS, link, key, is_copied.then(String::new))
            }
        }
    }

    pub(super) fn from_config(config: &Config) -> Option<LinkRecord> {
        let Config { resource_type, resource, name, value } = config.clone();
        Some(match resource_type {
            LINK => LinkRecord::Setting { link: resource, name, value: value.map(Secret::new) },
            LINKED_TOPIC => LinkRecord::TopicField { topic: resource, name, value },
            COPIED_ACCESS => {
                LinkRecord::CopiedAccess { link: resource, key: name, is_copied: value.is_some() }
            }
            _ => return None,
        })
    }
}

impl fmt::Display for LinkRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LinkRecord::Setting { link, name, value: Some(_) } => write!(f, "{name} of link {link} is set"),
            LinkRecord::TopicField { topic, name, value: Some(value) } => {
                write!(f, "linked topic {topic} has {name}={value}")
            }
            LinkRecord::CopiedAccess { link, key, is_copied: true } => {
                write!(f, "link {link} has copied {key}")
            }
            LinkRecord::Setting { link: owner, name, value: None }
            | LinkRecord::TopicField { topic: owner, name, value: None }
            | LinkRecord::CopiedAccess { link: owner, key: name, is_copied: false } => {
                write!(f, "{name} of {owner} is removed")
            }
        }
    }
}

impl fmt::Debug for LinkRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
