//! The records that describe the cluster's object store.

use super::Config;
use crate::types::{Timestamp, Uuid};

const BINDING: &str = "binding";
const BACKS_UP_ALL: &str = "backs.up.all";
const STALE_PRODUCERS: &str = "stale.producers.below";
/// The start of a name that ends with a topic's id.
const DELETED: &str = "deleted.";

/// The store that a cluster uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Binding {
    /// A random id, which is also recorded in the store.
    pub store: Uuid,
    /// The generation in which the cluster owns the store.
    pub generation: u32,
    /// That cluster's founder. Metadata from a file backup still has the original's binding.
    pub founder: Uuid,
}

/// Sets a fact about the object store or, without a value, removes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum StoreRecord {
    /// The store that the cluster uses.
    Binding(Option<Binding>),
    /// Whether the store was empty when the cluster began to use it, so that all topics are backed up by default.
    BacksUpAll(bool),
    /// The producer ids below this bound were assigned before a log last resumed from the store.
    StaleProducersBelow(Option<i64>),
    /// The time of a topic's deletion, which permits the removal of its objects.
    Deleted { topic: Uuid, at: Option<Timestamp> },
}

impl StoreRecord {
    /// The resource type of the stored form. A [`Config`] keeps it if a later release has added its name.
    pub const RESOURCE: i32 = 4_000;

    /// Whether the record holds for a restored cluster too, and so belongs in a backup.
    pub fn is_backed_up(self) -> bool {
        matches!(self, StoreRecord::BacksUpAll(_) | StoreRecord::Deleted { .. })
    }

    /// Whether this release has a variant for the name of `config`.
    pub(super) fn is_known(config: &Config) -> bool {
        let name = config.name.as_str();
        config.resource.is_empty()
            && (matches!(name, BINDING | BACKS_UP_ALL | STALE_PRODUCERS) || name.starts_with(DELETED))
    }

    pub(super) fn to_config(self) -> Config {
        let field = |name: &str, value: Option<String>| Config::new(Self::RESOURCE, "", name, value);
        match self {
            StoreRecord::Binding(binding) => {
                field(BINDING, binding.map(|b| format!("{} {} {}", b.store, b.generation, b.founder)))
            }
            StoreRecord::BacksUpAll(is_on) => field(BACKS_UP_ALL, is_on.then(|| "true".to_owned())),
            StoreRecord::StaleProducersBelow(bound) => field(STALE_PRODUCERS, bound.map(|id| id.to_string())),
            StoreRecord::Deleted { topic, at } => {
                field(&format!("{DELETED}{topic}"), at.map(|at| at.0.to_string()))
            }
        }
    }

    pub(super) fn from_config(config: &Config) -> Option<StoreRecord> {
        let number = || config.parse_value(|text| text.parse::<i64>().ok());
        Some(match config.name.as_str() {
            BINDING => StoreRecord::Binding(config.parse_value(parse_binding)?),
            BACKS_UP_ALL => StoreRecord::BacksUpAll(config.value.is_some()),
            STALE_PRODUCERS => StoreRecord::StaleProducersBelow(number()?),
            name => StoreRecord::Deleted {
                topic: name.strip_prefix(DELETED)?.parse().ok()?,
                at: number()?.map(Timestamp),
            },
        })
    }
}

fn parse_binding(text: &str) -> Option<Binding> {
    let mut words = text.split(' ');
    Some(Binding {
        store: words.next()?.parse().ok()?,
        generation: words.next()?.parse().ok()?,
        founder: words.next()?.parse().ok()?,
    })
}
